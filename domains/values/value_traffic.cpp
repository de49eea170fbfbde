// The messages of shared_values. New entries go to all members at once, or from neighbour to neighbour. A pull finds
// the rest.
#include "hanse/domains/values/internal/shared_values.hpp"

#include <algorithm>

// A node verifies each entry before it uses it, with one exception. An introducer may set any value anyway, so a large
// answer of one counts at once, and is verified in the background. Shared signatures are too cheap for that to matter.
//
// If the clocks of all members were ahead and have been set back, the domain already holds entries from the future.
// These entries keep their timestamps, and each node dates its new writes after the latest timestamp that it holds. A
// node that lacks such an entry accepts it from an introducer, provided that the timestamp is at most ten years ahead.

namespace hanse::internal {

namespace {

constexpr std::size_t unchecked_max = 2'000'000; // beyond that, entries are verified as they arrive

} // namespace

/// A node that awaits the values of an older instance claims to have none, so that newcomers wait for them, too.
void shared_values::send_summary(const identity& to, bool is_reply) {
  const auto since_ms = awaits_older_ && since_ms_ > founded_ms_ ? no_values : since_ms_;
  const bool wants_reply = !is_current() || awaited_.contains(to);
  out_.emplace_back(peer_message{to, encode(values_summary{root(), since_ms, is_reply, wants_reply})});
}

void shared_values::send_ask(values_ask ask, time_ms now) {
  ask.now = std::max(now, reach_ms_);
  out_.emplace_back(peer_message{pull_->peer, encode(ask)});
}

void shared_values::compare(const identity& peer) {
  if (is_started_ && map_.has_entries() && map_.is_member(peer)) send_summary(peer, false);
}

void shared_values::compare_later(const identity& peer) {
  if (waiting_peers_.size() < value_peers_waiting_max) waiting_peers_.insert(peer);
}

void shared_values::compare_with_waiting() {
  for (const auto& peer : std::exchange(waiting_peers_, {})) compare(peer);
}

void shared_values::caught_up(time_ms peer_since_ms) {
  if (peer_since_ms == no_values) return;
  since_ms_ = std::min(since_ms_, peer_since_ms);
  is_in_doubt_ = false;
  newcomers_.clear();
}

expected<unit> shared_values::receive(const identity& from, byte_view body, time_ms now) {
  HANSE_TRY(const auto message, decode_value_message(body));
  if (!map_.has_entries()) return ok(); // the advert is still on its way
  sign_drafts();
  if (const auto* summary = std::get_if<values_summary>(&message)) {
    on(from, *summary, now);
    return ok();
  }
  if (const auto* ask = std::get_if<values_ask>(&message)) return on(from, *ask, now);
  const auto* answer = std::get_if<values_answer>(&message);
  const bool is_pulled = answer != nullptr && pull_ && pull_->peer == from;
  const bool is_vouched = is_pulled && map_.level_of(from) <= level_introducer;
  HANSE_TRY(const auto got,
            take_entries(from, answer ? answer->entries : std::get<values_update>(message).entries, is_vouched, now));
  if (!got.knows_authors) compare_later(from); // when the next blocks have come
  if (is_pulled && pull_->take(*answer, now)) {
    pull_->is_complete &= got.knows_authors;
    go_on_pulling(now);
  }
  return ok();
}

/// A summary may have waited in its sender's queue while this node was down. So only a pull ends a member's doubt.
void shared_values::on(const identity& from, const values_summary& summary, time_ms now) {
  const bool is_equal = summary.root == root();
  const bool may_be_stale = is_in_doubt_ && has_joined();
  if (may_be_stale && summary.since_ms == no_values && map_.is_member(from))
    newcomers_.insert(from);
  else
    newcomers_.erase(from);
  if (is_equal) {
    early_ = 0;
    shared_ms_ = std::max(shared_ms_, reach_ms_);
    if (!may_be_stale) caught_up(summary.since_ms);
  }
  if (!summary.is_reply && (!is_equal || summary.wants_reply)) send_summary(from, true);
  // An awaited member may have the same values and more blocks. These arrive while the pull goes on.
  if (is_equal && !may_be_stale && !awaited_.contains(from)) return;
  if (pull_ && !pull_->is_stuck(now)) return compare_later(from);
  constexpr unsigned asks_bits = 20;
  auto unknown = summary;
  if (is_equal) unknown.root.front() ^= std::byte{1};
  pull_.emplace(from, unknown, ++pulls_ << asks_bits, now);
  go_on_pulling(now);
}

expected<unit> shared_values::on(const identity& from, const values_ask& ask, time_ms now) {
  if (std::exchange(served_second_, now / 1000) != now / 1000) served_.clear();
  auto& served = served_[from];
  if (served > value_served_bytes_per_s) return error{errc::rate_limited, "it asks for too many values"};
  value_list early;
  auto wanted = ask;
  if (map_.level_of(own_.identity()) <= level_introducer) wanted.now = std::max(ask.now, shared_ms_);
  auto body = encode(answer_ask(table_, wanted, early));
  served += std::max(body.size(), ask.page_bytes);
  out_.emplace_back(peer_message{from, std::move(body)});
  std::erase_if(early, [this](const value_ptr& e) { return e->author != own_.identity(); });
  if (!early.empty()) refused_ = std::move(early);
  return ok();
}

/// Without `from`, the entries go on to all members. `is_vouched`: they are the answer of an introducer, which can set
/// any value anyway. So their dates count on its word, and a large page is verified afterwards.
expected<shared_values::intake> shared_values::take_entries(const identity& from, const std::vector<byte_view>& wires,
                                                            bool is_vouched, time_ms now) {
  const bool trusts = is_vouched && wires.size() > value_leaf_entries;
  intake got;
  for (const auto wire : wires) {
    HANSE_TRY(const auto entry, read_entry(domain_, wire, table_.memory()));
    const auto& author = entry->author;
    if (!table_.authors().contains(author) && !map_.accepts_entries_of(author)) {
      const bool is_known = map_.is_member(author) || map_.was_member(author);
      got.knows_authors &= is_known;
      got.left += is_known ? 0 : 1;
      continue;
    }
    if (!table_.would_keep(entry, now)) continue;
    const auto dated_ms = entry->stamp / stamp_of(1);
    const bool is_ahead = is_early(*entry, std::max(now, reach_ms_));
    const bool waits = is_ahead && (!is_vouched || dated_ms > now + value_setback_max_ms);
    if (waits || !fits_share(*entry, now)) {
      ++got.left;
      if (waits) got.ahead_ms = std::max(got.ahead_ms, dated_ms - now);
      continue;
    }
    const bool is_shared = entry->signature == entry_signature::shared;
    if (trusts && !is_shared && unchecked_.size() < unchecked_max)
      unchecked_.push_back(entry);
    else if (!verifier_.accepts(*entry))
      return error{errc::bad_signature, "an entry of a value"};
    ++got.taken;
    if (is_ahead) reach_ms_ = shared_ms_ = dated_ms;
    table_.add(entry, now);
    sync_.changed(now);
    if (!from || !sync_.overlay().neighbours.empty()) add_update(entry, from);
    give_way(entry->key, now);
  }
  return got;
}

expected<news_count> shared_values::take_from_file(const std::vector<byte_view>& wires, time_ms now) {
  HANSE_TRY(const auto got, take_entries({}, wires, false, now));
  return news_count{got};
}

void shared_values::go_on_pulling(time_ms now) {
  if (auto ask = pull_->next_ask(table_, now)) return send_ask(*std::move(ask), now);
  const auto peer = pull_->peer;
  const bool is_complete = pull_->is_complete && (has_joined() || pull_->early == 0);
  early_ = pull_->early;
  if (is_complete) {
    caught_up(pull_->since_ms);
    awaited_.erase(peer);
  }
  waiting_peers_.erase(peer); // or two members that differ for good would never pause
  end_pull();
  if (!is_complete) {
    compare_later(peer);
    sync_.changed(now);
  }
}

/// Asks only one of the waiting peers, so that the list gets shorter.
void shared_values::end_pull() {
  pull_.reset();
  if (!waiting_peers_.empty()) compare(waiting_peers_.extract(waiting_peers_.begin()).value());
}

void shared_values::add_update(const value_ptr& entry, const identity& from) {
  update_bytes_ += entry->wire.size();
  if (update_bytes_ <= value_update_bytes_max) updates_.push_back({entry, from});
}

void shared_values::send_updates(time_ms now) {
  const auto& neighbours = sync_.overlay().neighbours;
  const auto is_own = [](const pending_update& item) { return !item.from; };
  if (update_bytes_ == 0 || (now < rounds_.next() && std::none_of(updates_.begin(), updates_.end(), is_own))) return;
  if (!neighbours.empty()) rounds_.note_round(now);
  const bool is_too_much = std::exchange(update_bytes_, 0) > value_update_bytes_max;
  auto items = std::exchange(updates_, {});
  std::erase_if(items, [this](const pending_update& item) { return !table_.contains(item.entry); });
  for (const auto& to : sync_.near_peers()) {
    const bool is_neighbour = std::binary_search(neighbours.begin(), neighbours.end(), to);
    values_update update;
    for (const auto& item : items)
      if (is_own(item) || (is_neighbour && item.from != to && item.entry->author != to))
        update.entries.push_back(item.entry->wire);
    if (is_too_much)
      compare(to);
    else if (!update.entries.empty() && map_.is_member(to))
      out_.emplace_back(peer_message{to, encode(update)});
  }
}

} // namespace hanse::internal
