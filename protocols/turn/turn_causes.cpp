// See internal/turn_causes.hpp. A row, and the payload of a word, is a list of [source, destination, number].
#include "hanse/protocols/turn/internal/turn_causes.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse::internal {
namespace {

constexpr time_ms cause_pause_min_ms = 1000, cause_pause_max_ms = 30'000; ///< between two rounds of requests
constexpr time_ms absence_memory_ms = 4 * outbox_retry_max_ms; ///< a sender that still waits has tried again by then

/// An engine cannot see the tries of another engine's message. It asks twice within this time, and takes a cause that
/// is still unsettled for one that has to be repeated. Shorter: more reports of orders that have held.
constexpr time_ms first_try_max_ms = 3 * cause_pause_min_ms;

constexpr auto lasting_cause_fields = [](auto& c, const auto& f) { f(c.source, c.destination, c.number); };

bytes encode_causes(const std::vector<lasting_cause>& all) {
  return encode_array(list_of(all, kept_causes_max, lasting_cause_fields));
}

expected<std::vector<lasting_cause>> decode_causes(byte_view encoded) {
  std::vector<lasting_cause> all;
  msgpack_reader in{encoded};
  read_array(in, list_of(all, kept_causes_max, lasting_cause_fields));
  HANSE_CHECK(in.finish());
  return all;
}

/// The row of the waived causes. Earlier releases refuse an engine with an unknown kind of row, so these are among the
/// rows of `cause`, with a byte that begins no number.
std::string pasts_prefix() {
  return row_key(row_kind::cause, "\xff");
}

std::string past_row(std::uint64_t last_number) {
  return pasts_prefix() + sortable(last_number);
}

/// An outbox delivers in order to each destination, so a number stands for all earlier ones of its queue.
bool covers(const lasting_cause& later, const lasting_cause& cause) {
  return later.source == cause.source && later.destination == cause.destination &&
         !rising_number::is_later(cause.number, later.number);
}

/// Returns whether the list has changed.
bool add_cause(std::vector<lasting_cause>& all, const lasting_cause& cause) {
  if (std::ranges::any_of(all, [&](const auto& known) { return covers(known, cause); })) return false;
  std::erase_if(all, [&](const auto& known) { return covers(cause, known); });
  if (all.size() == kept_causes_max) return false;
  all.push_back(cause);
  return true;
}

/// Its sender has given it up by now. An honest one is not from the future either.
bool is_out_of_time(const lasting_cause& cause, time_ms now) {
  const auto sent_ms = rising_number::time_of(cause.number) / 1000;
  return sent_ms + outbox_patience_ms <= now || sent_ms > now + outbox_patience_ms;
}

} // namespace

std::optional<envelope> answer_of_deleted_engine(const envelope& request) {
  const auto call = read_call(request.body.view());
  const auto part = call && is_sibling_message(request, call->header) ? read_sibling_part(request) : errc::bad_type;
  if (!part || part->of.word != sibling_message_kind::causes_wanted) return std::nullopt;
  auto answer =
      sibling_posts(request.destination, request.source, {sibling_message_kind::causes}, 0, part->payload).front();
  answer.message.id = request.id;
  answer.message.sent_ms = request.sent_ms;
  return std::move(answer.message);
}

expected<unit> turn_causes::load(time_ms now) {
  HANSE_TRY(const auto stored, rows_.scan(pasts_prefix()));
  for (const auto& [row, value] : stored) {
    auto& list = row == pasts_prefix() ? waived_ : pasts_[from_sortable(row.substr(pasts_prefix().size()))];
    HANSE_TRY(list, decode_causes(value));
  }
  ask_ms_ = now + cause_pause_min_ms;
  return ok();
}

// --- as receiver ---

bool turn_causes::is_waived(const lasting_cause& cause) const {
  return std::ranges::any_of(waived_, [&cause](const auto& waived) { return covers(waived, cause); });
}

bool turn_causes::has_come(const lasting_cause& cause, time_ms now) const {
  return !rising_number::is_later(cause.number, watermarks_.number_of(cause.source)) || is_out_of_time(cause, now) ||
         is_waived(cause);
}

bool turn_causes::lacks_cause(const inbound& in, time_ms now) {
  if (!in.message.stream) return false;
  for (const auto& dep : in.message.stream->deps) {
    const auto cause = lasting_cause::in(dep);
    if (!cause || cause->destination != engine_ || has_come(*cause, now)) continue;
    std::erase_if(absences_, [&](const auto& entry) {
      const auto& [source, known] = entry;
      return known.seen_ms + absence_memory_ms <= now || has_come({source, engine_, known.number}, now);
    });
    // Strangers leave half of the list, so that they cannot hide others from the operator.
    if (absences_.contains(cause->source) ||
        absences_.size() < kept_causes_max / (in.sender_node.established ? 1 : 2)) {
      const absence first{{engine_, in.message.source, cause->source, now}};
      auto& known = absences_.try_emplace(cause->source, first).first->second;
      known.number = std::max(known.number, cause->number);
      known.seen_ms = now;
    }
    return true;
  }
  return false;
}

void turn_causes::absorb(const inbound& in, time_ms now) {
  if (!in.message.stream) return;
  // Its sender waits no longer, although the cause may never have come.
  std::erase_if(absences_, [&in](const auto& entry) { return entry.second.what.waiter == in.message.source; });
  std::optional<causes> past;
  bool has_changed = false;
  for (const auto& dep : in.message.stream->deps) {
    const auto cause = lasting_cause::in(dep);
    // The outbox knows better what has become of this engine's own messages.
    if (!cause || cause->destination == engine_ || cause->source == engine_ || is_out_of_time(*cause, now)) continue;
    if (!past) past = pasts_.empty() ? causes{} : pasts_.rbegin()->second;
    has_changed |= add_cause(*past, *cause);
  }
  if (!has_changed) return;
  // A request that comes too soon is wasted, because most causes arrive within a round trip.
  ask_ms_ = pasts_.empty() ? now + cause_pause_min_ms : std::min(ask_ms_, now + cause_pause_min_ms);
  pause_ms_ = 0;
  auto place = header_.last_number;
  if (!pasts_.empty()) // a past that no undelivered message has is replaced
    if (const auto last = pasts_.rbegin()->first; !outbox_.has_number_in(last, UINT64_MAX)) place = last;
  rows_.next[past_row(place)] = encode_causes(*past);
  pasts_[place] = *std::move(past);
}

std::vector<missing_cause> turn_causes::missing(time_ms now) const {
  std::vector<missing_cause> all;
  for (const auto& [source, known] : absences_)
    if (now < known.seen_ms + absence_memory_ms && !has_come({source, engine_, known.number}, now))
      all.push_back(known.what);
  return all;
}

void turn_causes::waive(const identity& sender, time_ms now) {
  const auto known = absences_.find(sender); // its clock may be ahead
  const auto until_us =
      std::max(1000 * now, known == absences_.end() ? 0 : rising_number::time_of(known->second.number));
  if (waived_.size() == kept_causes_max) waived_.erase(waived_.begin());
  add_cause(waived_, {sender, engine_, rising_number::with_restores(until_us, rising_number::restores_max)});
  rows_.next[pasts_prefix()] = encode_causes(waived_);
}

// --- as sender ---

std::vector<lasting_cause> turn_causes::causes_of(std::uint64_t number, const identity& destination) const {
  auto all = outbox_.calls_before(number, destination, kept_causes_max);
  if (const auto next = pasts_.lower_bound(rising_number::time_of(number)); next != pasts_.begin())
    std::ranges::copy(std::prev(next)->second, std::back_inserter(all));
  return all;
}

std::vector<missing_cause> turn_causes::awaited() const {
  std::vector<missing_cause> all;
  if (pasts_.empty()) return all;
  for (const auto& receiver : outbox_.destinations()) {
    const auto first = outbox_.first_call_to(receiver);
    if (first == UINT64_MAX) continue;
    for (const auto& cause : causes_of(first, receiver))
      if (cause.destination == receiver && all.size() < kept_causes_max)
        all.push_back({receiver, engine_, cause.source, rising_number::time_of(first) / 1000, true});
  }
  return all;
}

void turn_causes::watch_unnamed(const std::vector<lasting_cause>& unnamed) {
  for (const auto& cause : unnamed) {
    if (std::ranges::any_of(unnamed_, [&cause](const auto& known) { return covers(known, cause); })) continue;
    // The last cause of a queue stands for the earlier ones. The first one stays, too, or else a busy queue would never
    // have a cause that grows old.
    const auto is_earlier = [&cause](const auto& known) { return covers(cause, known); };
    if (const auto first = std::ranges::find_if(unnamed_, is_earlier); first != unnamed_.end())
      unnamed_.erase(std::remove_if(std::next(first), unnamed_.end(), is_earlier), unnamed_.end());
    if (unnamed_.size() < 2 * kept_causes_max) unnamed_.push_back(cause);
  }
}

std::vector<identity> turn_causes::take_late(time_ms now) {
  std::vector<identity> receivers;
  std::erase_if(unnamed_, [&](const lasting_cause& cause) {
    const bool is_own = cause.source == engine_;
    if (is_own && outbox_.first_call_to(cause.destination) > cause.number) return true;
    const bool is_late = is_own ? outbox_.is_held_up(cause.number)
                                : now >= rising_number::time_of(cause.number) / 1000 + first_try_max_ms;
    if (is_late) receivers.push_back(cause.destination);
    return is_late;
  });
  return receivers;
}

void turn_causes::note_follower(const identity& engine, const lasting_cause& cause) {
  if (cause.source != engine_) return;
  const auto is_delivered = [this](const auto& known) {
    return outbox_.first_call_to(known.destination) > known.number;
  };
  if (followed_.size() == kept_causes_max) std::erase_if(followed_, is_delivered);
  add_cause(followed_, {engine, cause.destination, cause.number});
}

std::vector<identity> turn_causes::followers_at(const identity& receiver) const {
  std::vector<identity> engines;
  for (const auto& [engine, destination, number] : followed_)
    if (destination == receiver && outbox_.first_call_to(receiver) <= number) engines.push_back(engine);
  return engines;
}

// --- what is settled ---

post turn_causes::word_to(const identity& engine, sibling_message_kind word, const causes& about) const {
  return sibling_posts(engine_, engine, {word}, 0, encode_causes(about)).front();
}

std::vector<post> turn_causes::ask(time_ms now) {
  std::vector<post> requests;
  if (now < next_timer()) return requests;
  forget([now](const lasting_cause& cause) { return is_out_of_time(cause, now); });
  if (pasts_.empty()) return requests;
  std::map<identity, causes> by_engine;
  causes all; // the last past has all causes, except those that a restart has brought back
  for (const auto& [last_number, past] : pasts_)
    for (const auto& cause : past) add_cause(all, cause);
  for (const auto& cause : all) {
    by_engine[cause.source].push_back(cause);
    if (now >= rising_number::time_of(cause.number) / 1000 + 2 * cause_pause_min_ms) // its sender may be gone
      by_engine[cause.destination].push_back(cause);
  }
  for (const auto& [engine, some] : by_engine)
    requests.push_back(word_to(engine, sibling_message_kind::causes_wanted, some));
  pause_ms_ = std::clamp(2 * pause_ms_, cause_pause_min_ms, cause_pause_max_ms);
  ask_ms_ = now + pause_ms_;
  return requests;
}

/// Returns the number up to which this engine knows that the queue of the cause is settled.
std::uint64_t turn_causes::settled_part_of(const lasting_cause& cause) const {
  if (cause.source == engine_) return std::min(cause.number, outbox_.first_call_to(cause.destination) - 1);
  if (cause.destination != engine_) return 0;
  return is_waived(cause) ? cause.number : std::min(cause.number, watermarks_.number_of(cause.source));
}

std::optional<post> turn_causes::hear(const identity& from, const sibling_part& part) {
  auto about = decode_causes(part.payload);
  if (!about) return std::nullopt;
  if (part.of.word == sibling_message_kind::causes_wanted) {
    for (auto& cause : *about) {
      const auto settled = settled_part_of(cause);
      if (settled != cause.number) note_follower(from, cause);
      cause.number = settled;
    }
    return word_to(from, sibling_message_kind::causes, *about);
  }
  std::erase_if(*about, [&from](const auto& said) { return said.source != from && said.destination != from; });
  forget([&](const lasting_cause& cause) {
    return std::ranges::any_of(*about, [&cause](const auto& settled) { return covers(settled, cause); });
  });
  return std::nullopt;
}

/// Also erases the pasts that no message has any more. A row that only shrinks stays as it is: after a restart, the
/// engine asks again.
void turn_causes::forget(const std::function<bool(const lasting_cause&)>& is_settled) {
  std::erase_if(unnamed_, is_settled);
  for (auto past = pasts_.begin(); past != pasts_.end();) {
    std::erase_if(past->second, is_settled);
    const auto next = std::next(past);
    if (past->second.empty() || (next != pasts_.end() && !outbox_.has_number_in(past->first, next->first))) {
      rows_.next[past_row(past->first)] = {};
      pasts_.erase(past);
    }
    past = next;
  }
}

} // namespace hanse::internal
