// domain_overlay: bulletins and status entries. Updates go to all neighbours at once. Two members find what one of them
// has missed by a hello with the hash of all entries, then a summary of the entries, and then the updates.
#include "hanse/domains/overlay/domain_overlay.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse {

namespace {

constexpr std::size_t overlay_mark_bytes = 64;               ///< without its bulletin, at most
constexpr std::size_t overlay_pushed_bytes_max = 8 * 1024;   ///< neighbours fetch larger updates, so each arrives once
constexpr std::size_t overlay_gossip_bytes_max = 256 * 1024; ///< a message ends with the entry that exceeds this

} // namespace

void domain_overlay::set_roster(bytes roster) {
  auto& own = members_.at(self_);
  if (equal(own.roster.view(), roster)) return;
  own.roster = shared_bytes{std::move(roster)};
  needs_bulletin_ = true;
}

const digest& domain_overlay::state() {
  if (state_) return *state_;
  msgpack_writer all;
  for (const auto& [node, m] : members_)
    if (m.version != 0 || m.is_away) internal::write_values(all, node, m.version, m.is_away);
  return state_.emplace(blake2b_256({as_byte_view("hanse-overlay-v1"), all.view()}));
}

// --- from other members ---

expected<unit> domain_overlay::receive(const identity& from, const overlay_message& message, time_ms now) {
  if (from == self_ || !members_.contains(from)) return error{errc::permission_denied, "not a member of the domain"};
  if (const auto* news = std::get_if<overlay_news>(&message)) return on(from, *news, now);
  if (const auto* summary = std::get_if<overlay_summary>(&message))
    on(from, *summary, now);
  else if (const auto* request = std::get_if<overlay_dial_request>(&message))
    on(from, *request, now);
  else
    on(from, std::get<overlay_hello>(message));
  return ok();
}

void domain_overlay::on(const identity& from, const overlay_hello& hello) {
  const bool was_neighbour = is_neighbour(from);
  if (!hello.is_chosen)
    guests_.erase(from);
  else if (guests_.size() < config_.guests_max && links_.contains(from))
    guests_.insert(from);
  has_changed_ |= is_neighbour(from) != was_neighbour;
  if (hello.state != state()) differing_[from] = hello.state;
}

void domain_overlay::on(const identity& from, const overlay_summary& summary, time_ms now) {
  if (answered_.take(from, now, overlay_mark_bytes * summary.marks.size()) > 0) return;
  std::vector<overlay_mark> lacking;
  for (const auto& mark : summary.marks) {
    const auto known = members_.find(mark.member);
    if (known == members_.end()) {
      ahead_.insert(from);
      continue;
    }
    const auto& m = known->second;
    const std::pair ours{m.version, m.is_away}, theirs{mark.version, mark.is_away};
    if (ours < theirs) differing_[from] = {};
    if (ours <= theirs) continue;
    const bool lacks_bulletin = m.version > mark.version;
    if (lacks_bulletin && answered_.take(from, now, m.signed_bulletin.size()) > 0) {
      greet(from); // it asks again for the rest
      break;
    }
    lacking.push_back({mark.member, m.version, m.is_away, lacks_bulletin ? m.signed_bulletin : bytes{}});
  }
  send_news(from, std::move(lacking));
}

expected<unit> domain_overlay::on(const identity& from, const overlay_news& news, time_ms now) {
  for (const auto& mark : news.marks) HANSE_CHECK(take(from, mark, now));
  return ok();
}

expected<unit> domain_overlay::take(const identity& from, const overlay_mark& mark, time_ms now) {
  const auto known = members_.find(mark.member);
  if (known == members_.end()) {
    ahead_.insert(from);
    return ok();
  }
  auto& m = known->second;
  if (mark.version > m.version && mark.version <= now + advert_ahead_max_ms && !mark.signed_bulletin.empty()) {
    HANSE_TRY(auto b, decode_bulletin(mark.signed_bulletin));
    if (b.domain != domain_ || b.member != mark.member || b.version != mark.version)
      return error{errc::wrong_signer, "a bulletin does not belong to its mark"};
    if (mark.member == self_) { // of an earlier incarnation, whose clock was ahead
      own_version_floor_ = std::max(own_version_floor_, b.version);
      needs_bulletin_ = true;
      return ok();
    }
    if (m.is_away || m.has_failed) must_choose_ = true;
    m.version = b.version;
    m.signed_bulletin = mark.signed_bulletin;
    m.roster = shared_bytes{std::move(b.roster)};
    m.is_away = m.has_failed = false;
    note_follows(m, true, m.version);
    add_news(mark.member, from);
  }
  if (!mark.is_away || mark.version != m.version || m.is_away) return ok();
  if (mark.member == self_) {
    needs_bulletin_ = true;
    return ok();
  }
  m.is_away = must_choose_ = true;
  add_news(mark.member, from);
  return ok();
}

// --- to other members ---

void domain_overlay::add_news(const identity& subject, const identity& from) {
  news_[subject] = from;
  state_.reset();
  has_changed_ = true;
}

void domain_overlay::spread_news(time_ms now) {
  if (std::exchange(needs_bulletin_, false)) {
    auto& own = members_.at(self_);
    own.version = own_version_floor_ = internal::rising_number::after(own_version_floor_, now);
    own.signed_bulletin = sign_bulletin({domain_, self_, own.version, to_bytes(own.roster.view())}, own_);
    add_news(self_, self_);
  }
  if (news_.empty()) return;
  rounds_.note_round(now);
  compare_at_ = now + config_.busy_ms;
  std::size_t size = 0;
  for (const auto& [subject, from] : news_) size += overlay_mark_bytes + members_.at(subject).signed_bulletin.size();
  for (const auto& to : neighbours()) {
    if (size > overlay_pushed_bytes_max) {
      greet(to);
      continue;
    }
    std::vector<overlay_mark> marks;
    for (const auto& [subject, from] : news_)
      if (const auto& m = members_.at(subject); from != to)
        marks.push_back({subject, m.version, m.is_away, m.signed_bulletin});
    send_news(to, std::move(marks));
  }
  news_.clear();
}

void domain_overlay::send_news(const identity& to, std::vector<overlay_mark> marks) {
  for (auto next = marks.begin(); next != marks.end();) {
    overlay_news news{domain_, {}};
    for (std::size_t size = 0; next != marks.end() && size < overlay_gossip_bytes_max; ++next) {
      size += overlay_mark_bytes + next->signed_bulletin.size();
      news.marks.push_back(std::move(*next));
    }
    send_.push_back({to, encode(overlay_message{std::move(news)})});
  }
}

/// Asks one member at a time, because the first answer usually settles the differences with the others, too.
void domain_overlay::pull(time_ms now) {
  std::erase_if(differing_, [this](const auto& d) { return d.second == state(); });
  if (differing_.empty()) return;
  const auto any = std::next(differing_.begin(), static_cast<std::ptrdiff_t>(random_.below(differing_.size())));
  const auto from = differing_.extract(any).key();
  pull_at_ = now + config_.gather_ms;
  for (auto next = members_.begin(); next != members_.end();) {
    overlay_summary summary{domain_, {}};
    for (; next != members_.end() && summary.marks.size() < overlay_marks_max; ++next)
      summary.marks.push_back({next->first, next->second.version, next->second.is_away});
    send_.push_back({from, encode(overlay_message{std::move(summary)})});
  }
}

} // namespace hanse
