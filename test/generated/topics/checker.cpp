// Compares what a reader has got with what it is owed.
#include "generated/topics/story.hpp"

#include <algorithm>

namespace generated_topics {
namespace {

constexpr std::size_t overhead_bytes = 1024; ///< more than an event takes in a log beside its body

bool covers(const hanse::chain_range& range, const hanse::chain_mark& place) {
  return range.chain == place.chain && range.first <= place.seq && place.seq <= range.last;
}

std::map<std::size_t, std::uint64_t> bytes_by_topic(const story& past) {
  std::map<std::size_t, std::uint64_t> topic_bytes;
  for (const auto& e : past.events) topic_bytes[e.topic] += e.size + overhead_bytes;
  return topic_bytes;
}

bool covers(const hanse::topic_retention& retention, const event& e, std::uint64_t topic_bytes, time_ms now_ms) {
  return now_ms - e.at_ms < retention.age_ms && topic_bytes <= retention.size_bytes;
}

class trial {
public:
  trial(const story& past, const reading& reader, const std::vector<keeper_log>& keepers, time_ms now_ms)
      : past_(past), reader_(reader), keepers_(keepers), now_ms_(now_ms) {
    for (std::uint64_t number = 0; number < past.events.size(); ++number) {
      if (past.events[number].topic != reader.topic) continue;
      all_.push_back(number);
      topic_bytes_ += past.events[number].size + overhead_bytes;
    }
  }

  std::optional<breach> run() && {
    for (std::size_t position = 0; position < reader_.items.size(); ++position)
      reader_.items[position].gap ? check_gap(position) : check_delivery(position);
    check_order();
    check_beginning();
    check_completeness();
    return std::move(found_);
  }

private:
  void require(bool holds, const char* promise, const item& subject, const std::string& more = {}) {
    if (!holds && !found_) found_ = breach{promise, reader_.name + ", " + in_words(subject) + more};
  }

  void check_delivery(std::size_t position) {
    const auto& x = reader_.items[position];
    const auto& e = past_.events.at(x.number);
    require(e.topic == reader_.topic, "an event stays in its topic", x);
    require(e.result != outcome::refused, "an event that was refused or undone never appears", x);
    require(delivered_.emplace(x.number, position).second || e.may_repeat, "no event comes twice", x);
    require(!in_gaps_.contains(x.number) || e.may_repeat, "no event comes after its gap", x);
  }

  void check_gap(std::size_t position) {
    const auto& x = reader_.items[position];
    const auto& lost = x.gap->lost;
    for (const auto& earlier : gaps_)
      require(earlier.chain != lost.chain || earlier.last < lost.first, "the gaps of a chain ascend", x);
    gaps_.push_back(lost);
    if (x.gap->reason == hanse::gap_reason::expired) first_expired_ = std::min(first_expired_, position);
    auto& room = room_[lost.chain.publisher];
    room += lost.last - lost.first + 1;
    const auto is_at_unheard_keeper = [&](std::uint64_t number) { // a node cannot wait for such a keeper
      return std::ranges::any_of(
          keepers_, [&](const keeper_log& k) { return x.unheard.contains(k.node) && k.events.contains(number); });
    };
    for (const auto number : all_) {
      const auto& e = past_.events[number];
      const auto which = ", event " + std::to_string(number);
      for (const auto& place : e.places) {
        const bool has_come = delivered_.contains(number) && !e.may_repeat;
        require(!has_come || place.chain != lost.chain || place.seq < lost.first, "a gap comes in its place", x, which);
        if (!covers(lost, place)) continue;
        in_gaps_.insert(number);
        room -= std::min<std::uint64_t>(room, 1);
        if (e.may_repeat) continue; // a keeper may have its other copy
        if (is_at_unheard_keeper(number)) continue;
        require(may_be_gone(e), "only retention or a lost disk makes a gap", x, which);
        require(!reader_.insists || e.may_vanish || !e.is_promised || e.may_expire,
                "a reader that insists gets what the longest retention covers", x, which);
        if (e.may_vanish) continue; // no keeper had it for a while, and one may have got it from a tail since
        for (const auto& keeper : keepers_) {
          const bool had_it =
              keeper.known_ms < x.at_ms && keeper.events.contains(number) && !keeper.filled.contains(number);
          require(!had_it || exceeds(e, keeper.least), "no gap covers an event that a living keeper has", x,
                  which + " at " + keeper.node);
        }
      }
    }
    const auto is_excuse = [&](std::uint64_t number) {
      return may_be_gone(past_.events[number]) || is_at_unheard_keeper(number);
    };
    require(past_.has_lost_data || std::any_of(all_.begin(), all_.end(), is_excuse),
            "only retention or a lost disk makes a gap", x);
  }

  void check_order() {
    for (const auto& [number, position] : delivered_) {
      const auto& e = past_.events[number];
      if (e.may_repeat) continue; // the restored node has forgotten its causes
      if (position > first_expired_ && past_.keeping_nodes.size() > 1) continue; // no keeper may know the order
      for (const auto cause : e.after) {
        const auto found = delivered_.find(cause);
        if (found != delivered_.end() && found->second > position && !past_.events[cause].may_repeat)
          require(false, "an event comes after its causes", {number}, ", cause " + std::to_string(cause));
      }
    }
  }

  /// A reader with a history of N gets N earlier events. More can come only if its node did not have them yet.
  /// With N > 0, another node may count them, so that holds for the keepers, too.
  void check_beginning() {
    if (reader_.history == whole_history) return;
    std::uint64_t old = 0, earlier = 0, available = 0;
    for (const auto number : all_) {
      const auto& e = past_.events[number];
      const bool has_come = delivered_.contains(number);
      if (has_come && reader_.old.contains(number) && !e.may_repeat && (reader_.history == 0 || !may_be_gone(e)))
        require(++old <= reader_.history, "a history is no longer than the reader has asked for", {number});
      const bool has_vanished_since = e.may_vanish && reader_.had.contains(number) && !is_kept(number);
      if (number < reader_.first_new && (has_come || in_gaps_.contains(number) || has_vanished_since)) ++earlier;
      if (number < reader_.first_near && e.result == outcome::confirmed && !may_be_gone(e)) ++available;
    }
    for (const auto& [publisher, room] : room_) earlier += room;
    if (earlier < std::min<std::uint64_t>(reader_.history, available) && !found_ && reader_.began_ms > past_.kept_ms)
      found_ = breach{"a history is as long as the reader has asked for",
                      reader_.name + " has " + std::to_string(earlier) + " of " + std::to_string(reader_.history)};
  }

  /// An event that no reader has ever got has no known place. Any free place in a gap of its publisher will do.
  void check_completeness() {
    for (const auto number : all_) {
      const auto& e = past_.events[number];
      if (delivered_.contains(number) || in_gaps_.contains(number) || !is_owed(number)) continue;
      auto& room = room_[e.publisher];
      const bool fits = (e.places.empty() || e.may_repeat) && room > 0 && may_be_gone(e);
      require(fits, "each event is delivered or reported", {number});
      if (fits) --room;
    }
  }

  bool is_kept(std::uint64_t number) const {
    return std::any_of(keepers_.begin(), keepers_.end(),
                       [number](const keeper_log& keeper) { return keeper.events.contains(number); });
  }

  bool is_owed(std::uint64_t number) const {
    const auto& e = past_.events[number];
    if (!e.is_promised && reader_.began_ms <= past_.kept_ms) return false;
    if (is_between_deliveries(e)) return true;
    if (!is_kept(number) && (e.result != outcome::confirmed || e.may_vanish || !e.is_promised)) return false;
    if (reader_.history == whole_history || number >= reader_.first_new) return true;
    return !e.may_repeat && std::any_of(e.after.begin(), e.after.end(), [&](std::uint64_t cause) {
      const auto& earlier = past_.events[cause];
      return earlier.publisher == e.publisher && !earlier.may_repeat && delivered_.contains(cause);
    });
  }

  /// Returns whether the reader has passed an event of the same chain on both sides. The beginning counts as one.
  bool is_between_deliveries(const event& e) const {
    if (e.places.size() != 1 || e.may_repeat) return false;
    const auto& own = *e.places.begin();
    bool has_earlier = reader_.history == whole_history, has_later = false;
    for (const auto& [number, position] : delivered_)
      for (const auto& place : past_.events[number].places)
        if (place.chain == own.chain && !past_.events[number].may_repeat)
          (place.seq < own.seq ? has_earlier : has_later) = true;
    return has_earlier && has_later;
  }

  bool may_be_gone(const event& e) const { return e.may_vanish || !e.is_promised || exceeds(e, past_.least); }

  /// A keeper that has got such an event late may still have it, but readers do not wait for that keeper.
  bool exceeds(const event& e, const hanse::topic_retention& retention) const {
    return !covers(retention, e, topic_bytes_, now_ms_);
  }

  const story& past_;
  const reading& reader_;
  const std::vector<keeper_log>& keepers_;
  const time_ms now_ms_;
  std::vector<std::uint64_t> all_; ///< the events of the topic
  std::uint64_t topic_bytes_ = 0;
  std::map<std::uint64_t, std::size_t> delivered_; ///< the position of each event among the items
  numbers in_gaps_;
  std::size_t first_expired_ = SIZE_MAX; ///< the position of the first such gap
  std::vector<hanse::chain_range> gaps_;
  std::map<hanse::identity, std::uint64_t> room_; ///< places in gaps at which no event is known, by publisher
  std::optional<breach> found_;
};

} // namespace

std::string in_words(const item& x) {
  if (!x.gap) return "event " + std::to_string(x.number);
  const auto& lost = x.gap->lost;
  return "the gap " + to_short_string(lost.chain.publisher) + ' ' + std::to_string(lost.chain.epoch) + '.' +
         std::to_string(lost.first) + '-' + std::to_string(lost.last) + " (" + std::string{to_string(x.gap->reason)} +
         ')';
}

void note_expiries(story& past, const std::vector<hanse::topic_retention>& promised, time_ms now_ms) {
  auto topic_bytes = bytes_by_topic(past);
  for (auto& e : past.events) {
    const auto covers_it = [&](const auto& retention) { return covers(retention, e, topic_bytes[e.topic], now_ms); };
    e.may_expire |= e.has_lost_holder ? !covers_it(past.least) : std::ranges::none_of(promised, covers_it);
  }
}

std::optional<breach> check_reader(const story& past, const reading& reader, const std::vector<keeper_log>& keepers,
                                   time_ms now_ms) {
  return trial{past, reader, keepers, now_ms}.run();
}

std::optional<breach> check_keeper(const story& past, const keeper_log& keeper, const hanse::topic_retention& retention,
                                   const numbers& held, time_ms now_ms) {
  auto topic_bytes = bytes_by_topic(past);
  for (std::uint64_t number = 0; number < past.events.size(); ++number) {
    const auto& e = past.events[number];
    if (keeper.events.contains(number) || !covers(retention, e, topic_bytes[e.topic], now_ms)) continue;
    const auto detail = keeper.node + " lacks event " + std::to_string(number);
    if (held.contains(number))
      return breach{"a keeper has all that its retention covers and that any node has", detail};
    if (e.result == outcome::confirmed && e.is_promised && !e.may_be_lost && !e.may_expire)
      return breach{"no node drops the last copy of an event that a retention covers", detail};
  }
  return std::nullopt;
}

std::optional<breach> check_expiry(const story& past, const std::string& node, const hanse::topic_retention& retention,
                                   const numbers& stored, const numbers& expired) {
  std::map<std::size_t, std::uint64_t> body_bytes; // by topic
  for (const auto number : stored) {
    const auto& e = past.events.at(number);
    const auto detail = node + " still has event " + std::to_string(number);
    if (expired.contains(number) && !e.may_repeat) return breach{"an event expires when its age is over", detail};
    if ((body_bytes[e.topic] += e.size) > retention.size_bytes) return breach{"a log keeps to its size", detail};
  }
  return std::nullopt;
}

} // namespace generated_topics
