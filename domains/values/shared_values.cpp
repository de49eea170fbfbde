// Writes, rights and rows. The messages are in value_traffic.cpp.
#include "hanse/domains/values/internal/shared_values.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

// An entry counts if the permission `record` allows its author's power, or the level with which the author has left.
// The entries of other authors stay on the disk, and count again if their author regains the right.
//
// If a new advert narrows `record`, the earlier permission still decides which entries count until an introducer
// repeats that advert in a second Configure. An introducer does so by itself when it has the current values.
//
// Before a node takes the right to write from an author, it signs that author's values again, with the next stamp. Such
// an entry names its *original* as a `seen`, and whatever replaces the original replaces it, too. If an author dated an
// entry too far ahead, it signs the entry again with the present date. The new entry names the old one as its original.

namespace hanse::internal {

namespace {

constexpr time_ms value_day_ms = 86'400'000;
constexpr time_ms fading_ms = 3'000;        // longer: cancelled values show for longer; shorter: others may flicker
constexpr time_ms fading_max_ms = 60'000;   // while a pull goes on
constexpr time_ms checking_pause_ms = 100;  // so verifying takes about a fifth of a processor
constexpr time_ms older_values_ms = 10'000; // until the values of an older instance must have begun to arrive
constexpr std::size_t checked_at_once = 256;
constexpr std::size_t rows_at_once = 1024;

/// A flush reports changes up to this size, where each counts `change_overhead_bytes` more. After a start, all values
/// are changes, and they may not fit into memory at once.
constexpr std::size_t reported_bytes_max = 1 << 20, change_overhead_bytes = 512;

std::optional<short_hash> hash_of_value(const std::optional<bytes>& value) {
  return value.transform([](byte_view data) { return shortened(blake2b_256({data})); });
}

value_stamp latest_stamp(const value_list& entries) {
  value_stamp latest = 0;
  for (const auto& e : entries) latest = std::max(latest, e->stamp);
  return latest;
}

/// A successor inherits a value of the old form without a date.
bool is_from_old_form(const value_ptr& entry) {
  return entry->value && entry->original.value_or(entry->as_seen()).stamp == 1;
}

/// Whether its author has signed the entry again with an earlier date; see `date_anew`.
bool has_new_date(const value_entry& entry) {
  return entry.original && entry.original->stamp > entry.stamp;
}

} // namespace

shared_values::shared_values(const identity& domain, key_pair own, const membership_map& map, lace_sync& sync,
                             random_source& random, const lattice_config& config)
    : domain_(domain), own_(std::move(own)), map_(map), sync_(sync), random_(random),
      table_(domain, config.clock_lead_ms, config.value_memory), verifier_(domain),
      rounds_(lace_sync_config{}.forward_ms) {
  table_.on_change = [this](std::string_view key) {
    if (!before_.contains(key)) before_.emplace(key, hash_of_value(value_of(key)));
  };
}

// --- rows ---

/// The row whose key is just the domain has the state. Blocks have eight bytes more.
bool shared_values::owns_row(byte_view key) noexcept {
  return key.size() == identity::size_bytes || key.size() > 2 * identity::size_bytes;
}

expected<unit> shared_values::restore(byte_view key, byte_view value) {
  if (key.size() > identity::size_bytes) {
    HANSE_TRY(auto entry, read_entry(domain_, value, table_.memory()));
    restored_.push_back(std::move(entry));
    return ok();
  }
  msgpack_reader in{value};
  read_array(in, stored_state_.first, stored_state_.second);
  HANSE_CHECK(in.finish());
  since_ms_ = stored_state_.first;
  return ok();
}

void shared_values::start(time_ms now) {
  is_started_ = true;
  doubted_ms_ = now;
  sweeps_at_ = now + value_day_ms;
  if (stored_state_.second) unchecked_ = restored_;
  for (auto& e : std::exchange(restored_, {})) dormant_[e->author].push_back(std::move(e));
  follow_map(false, now);
  reach_ms_ = latest_ms();
  shared_ms_ = latest_ms(own_.identity());
}

time_ms shared_values::latest_ms(const identity& except) const {
  value_stamp latest = 0;
  table_.for_each([&](const value_list& entries) {
    for (const auto& e : entries)
      if (e->author != except) latest = std::max(latest, e->stamp);
  });
  return latest / stamp_of(1);
}

void shared_values::flush_rows(membership_effects& out) {
  auto writes = table_.take_writes();
  const std::pair state{since_ms_, !unchecked_.empty()};
  if (map_.has_entries() && state != stored_state_) {
    const auto at = state.second ? writes.begin() : writes.end(); // a crash in between must not hide unchecked rows
    writes.insert(at, {to_bytes(domain_.wire()), encode_array(state.first, state.second)});
    stored_state_ = state;
  }
  for (std::size_t i = 0; i < writes.size(); ++i) {
    if (i % rows_at_once == 0) out.emplace_back(lace_persist{});
    std::get<lace_persist>(out.back()).writes.push_back(std::move(writes[i]));
  }
}

void shared_values::flush(time_ms now, membership_effects& out) {
  if (!is_started_) return;
  if (!refused_.empty() && !pull_ && (has_compared() || are_all_others_newcomers())) date_refused_anew(now);
  sign_drafts();
  flush_rows(out);
  send_updates(now);
  for (auto& effect : std::exchange(out_, {})) out.push_back(std::move(effect));
  for (std::size_t size = 0; size < reported_bytes_max && !before_.empty(); before_.erase(before_.begin())) {
    const auto& [key, before] = *before_.begin();
    auto value = value_of(key);
    size += change_overhead_bytes + (value ? value->size() : 0);
    if (value.has_value() != before.has_value() || hash_of_value(value) != before)
      out.emplace_back(value_changed{std::string{key}, std::move(value)});
  }
}

// --- values ---

value_list shared_values::entries_of(std::string_view key) const {
  auto all = table_.find(key);
  if (const auto more = fading_.find(key); more != fading_.end())
    all.insert(all.end(), more->second.begin(), more->second.end());
  return all;
}

std::optional<bytes> shared_values::value_of(std::string_view key) const {
  const auto entries = entries_of(key);
  if (entries.empty()) return map_.value_of(key);
  const auto winner = winner_of(entries);
  return winner ? std::optional{to_bytes(*winner->value)} : std::nullopt;
}

std::size_t shared_values::share_of(const identity& author, time_ms now) const {
  if (map_.level_of(author) <= level_introducer || map_.may(author, domain_action::expel)) return SIZE_MAX;
  const auto days = (now - std::min({now, map_.admitted_ms(author)})) / value_day_ms;
  const auto slack = author == own_.identity() ? 0 : 2; // for the clocks
  return value_share_bytes + (days + slack) * value_share_growth_bytes;
}

/// An entry that is no larger than the one that it replaces always fits.
bool shared_values::fits_share(const value_entry& entry, time_ms now) const {
  const auto used = table_.bytes_of(entry.author) + charge_of(entry);
  if (used <= value_share_bytes) return true;
  const auto earlier = table_.find(entry.key, entry.author);
  const auto freed = earlier ? charge_of(*earlier) : 0;
  return charge_of(entry) <= freed || used - freed <= share_of(entry.author, now);
}

/// Adds an entry of this node that replaces others. It is dated just after them, unless the statement is later.
void shared_values::sign(value_statement statement, const value_list& replaced, time_ms now) {
  statement.stamp = std::max(statement.stamp, latest_stamp(replaced) + 1);
  statement.seen = seen_in(replaced, own_.identity());
  const value_ptr entry = drafts_.emplace_back(draft_entry(domain_, own_.identity(), statement, table_.memory())).entry;
  table_.add(entry, now);
  add_update(entry, {});
}

/// Turns this node's values that others have replaced into tombstones, which replace nothing new.
void shared_values::shrink_replaced(time_ms now) {
  value_list own;
  table_.for_each([&](const value_list& entries) {
    for (const auto& e : entries)
      if (e->author == own_.identity() && e->value && is_replaced(*e, entries)) own.push_back(e);
  });
  for (const auto& e : own) sign({e->key}, {e}, now);
}

expected<unit> shared_values::write(const std::string& key, const std::optional<bytes>& value, time_ms now) {
  const auto& self = own_.identity();
  if (!map_.may(self, domain_action::record))
    return error{errc::permission_denied, "this node's level lacks the permission \"record\""};
  const auto has_quota = [&] {
    const auto earlier = table_.find(key, self);
    const auto needed = value_entry_size_max + value_overhead_bytes;
    const bool shrinks = earlier && earlier->value && (!value || value->size() <= earlier->value->size());
    return shrinks || table_.bytes_of(self) + needed <= share_of(self, now);
  };
  if (!has_quota()) shrink_replaced(now);
  if (!has_quota())
    return error{errc::table_full, "this node's values fill its share of " + std::to_string(share_of(self, now) >> 20) +
                                       " MiB, which grows by 1 MiB a day; erase some, or store large ones as content"};
  sign({.key = key, .stamp = stamp_of(now), .value = value}, entries_of(key), now);
  sync_.changed(now);
  return ok();
}

/// Signs what some entries say together. The date stays, so a later write that this node has not seen still wins.
void shared_values::sign_again(const value_list& entries, const value_ptr& winner, time_ms now) {
  const auto key = entries.front()->key;
  if (!winner) return sign({key}, entries, now);
  // Other members have refused the original of an entry with a new date, so their writes would never replace it.
  const auto original = winner->original && !has_new_date(*winner) ? *winner->original : winner->as_seen();
  sign({.key = key, .value = winner->value, .original = original}, entries, now);
}

void shared_values::sign_drafts() {
  constexpr std::size_t batch_min = 4; // smaller: proofs take space although they save little time
  for (std::span rest{drafts_}; !rest.empty();) {
    const auto count = rest.size() >= batch_min ? std::min(rest.size(), value_batch_max) : 1;
    internal::sign_drafts(own_, rest.first(count), random_);
    rest = rest.subspan(count);
  }
  drafts_.clear();
}

bool shared_values::carries_for(const identity& author) const {
  const auto& self = own_.identity();
  return (author == self || map_.level_of(self) <= level_introducer) && map_.may(author, domain_action::record);
}

void shared_values::take_over(const shared_values& predecessor, bool is_late, time_ms now) {
  predecessor.table_.for_each([&](const value_list& theirs) {
    auto all = entries_of(theirs.front()->key);
    const auto known = all.size();
    for (const auto& e : theirs) {
      const bool is_wanted = !is_late || (carries_for(e->author) && !is_replaced(*e, theirs));
      const auto repeats_it = [&e](const value_ptr& here) { return here->original && here->original == e->original; };
      if (is_wanted && !is_replaced(*e, all) && std::none_of(all.begin(), all.end(), repeats_it)) all.push_back(e);
    }
    if (all.size() == known) return;
    auto rivals = all; // in the predecessor, even an erasure beats the value that a key has from the old form
    if (predecessor.map_.value_of(theirs.front()->key)) std::erase_if(rivals, is_from_old_form);
    sign_again(all, winner_of(rivals), now);
  });
  if (!is_late)
    for (const auto& [key, value] : predecessor.map_.registers())
      if (!predecessor.decides(key) && !decides(key)) sign({.key = key, .value = value}, {}, now);
  if (update_bytes_ > 0) sync_.changed(now);
}

void shared_values::repeat(const std::string& key, const std::optional<bytes>& value, time_ms written_ms, time_ms now) {
  const auto here = entries_of(key);
  const auto stamp = stamp_of(std::min(written_ms, now));
  if (value_of(key) == value || latest_stamp(here) >= stamp) return;
  sign({.key = key, .stamp = stamp, .value = value}, here, now);
  sync_.changed(now);
}

/// Signs an entry of this node again with the present date. Others have refused it, because this node's clock was
/// ahead.
void shared_values::date_anew(const value_ptr& own, time_ms now) {
  const auto stamp = std::max(stamp_of(now), own->seen.empty() ? 0 : own->seen.front().stamp + 1);
  if (stamp > stamp_of(now + value_lead_ms)) return;
  const auto original = own->original.value_or(own->as_seen());
  const auto entry = sign_entry(domain_, own_, {own->key, stamp, own->seen, own->value, original});
  table_.remove(own);
  table_.add(entry, now);
  add_update(entry, {});
  give_way(own->key, now);
}

/// Withdraws this node's entry for the key if `date_anew` has dated it, and it hides another member's value. The true
/// date of such an entry is unknown, so the other value may be the later one.
void shared_values::give_way(std::string_view key, time_ms now) {
  const auto own = table_.find(key, own_.identity());
  if (!own || !has_new_date(*own)) return;
  const auto& all = table_.find(key);
  const auto is_rival = [&](const value_ptr& e) { return e != own && e->value && !is_replaced(*e, all); };
  if (winner_of(all) != own || std::none_of(all.begin(), all.end(), is_rival)) return;
  const auto tombstone = sign_entry(domain_, own_, {key, own->stamp + 1, own->seen});
  table_.add(tombstone, now);
  add_update(tombstone, {});
}

/// Newcomers wait until this node has corrected its early entries. If it waited for their values first, none would go
/// on.
bool shared_values::are_all_others_newcomers() const {
  return std::ranges::all_of(map_.member_ids(), [this](const identity& member) {
    return member == own_.identity() || newcomers_.contains(member);
  });
}

/// An entry that other members may have keeps its date, because it would replace its own new version.
void shared_values::date_refused_anew(time_ms now) {
  const auto present = std::max(now, shared_ms_);
  auto refused = std::exchange(refused_, {});
  std::erase_if(refused, [&](const value_ptr& e) { return !is_early(*e, present) || !table_.contains(e); });
  for (const auto& e : refused) date_anew(e, now);
  if (!refused.empty()) reach_ms_ = std::min(reach_ms_, latest_ms());
}

// --- authority ---

void shared_values::silence(const std::set<identity>& authors, bool adopts, time_ms now) {
  if (adopts) {
    std::vector<value_list> affected;
    table_.for_each([&](const value_list& entries) {
      const auto matters = [&](const value_ptr& e) { return authors.contains(e->author) && !is_replaced(*e, entries); };
      if (std::any_of(entries.begin(), entries.end(), matters)) affected.push_back(entries);
    });
    for (const auto& entries : affected) sign_again(entries, winner_of(entries), now);
  }
  if (fading_.empty()) fades_at_ = now + fading_ms;
  for (const auto& author : authors) {
    dormant_[author] = table_.take_out(author);
    if (!adopts)
      for (const auto& e : dormant_[author]) fading_[std::pmr::string{e->key}].push_back(e);
  }
}

void shared_values::end_fading() {
  for (const auto& [key, entries] : fading_) table_.on_change(key);
  fading_.clear();
}

void shared_values::follow_map(bool is_own_block, time_ms now) {
  if (!is_started_) return;
  const auto& self = own_.identity();
  if (const auto founded = map_.founded_ms(); founded < std::exchange(founded_ms_, founded)) {
    awaits_older_ = true;
    doubted_ms_ = now;
  }
  std::set<identity> silenced;
  for (const auto& [author, size] : table_.authors())
    if (!map_.accepts_entries_of(author)) silenced.insert(author);
  if (!silenced.empty()) silence(silenced, is_own_block && map_.accepts_entries_of(self), now);
  std::erase_if(dormant_, [&](const auto& author) {
    if (!map_.accepts_entries_of(author.first)) return false;
    for (const auto& e : author.second) table_.add(e, now, true);
    return true;
  });
  if (!pull_) compare_with_waiting();
}

void shared_values::doubt(time_ms now) {
  is_in_doubt_ = true;
  doubted_ms_ = now;
  if (pull_) pull_->is_complete = false;
}

void shared_values::assume_current() {
  caught_up(map_.founded_ms());
}

bool shared_values::is_catching_up(time_ms timeout_ms, time_ms now) const {
  const bool is_pulling = pull_ && !pull_->is_stuck(now);
  return map_.has_entries() && !is_current() && (is_pulling || now < doubted_ms_ + timeout_ms);
}

void shared_values::await(const identity& member, time_ms until) {
  if (!map_.has_entries()) return;
  awaited_.insert(member);
  awaited_until_ = until;
}

bool shared_values::awaits_members(time_ms now) const {
  return now < awaited_until_ && std::ranges::any_of(awaited_, [this](const auto& m) { return map_.is_member(m); });
}

// --- time ---

void shared_values::check_some(time_ms now) {
  checks_at_ = now + checking_pause_ms;
  for (std::size_t i = 0; i < checked_at_once && !unchecked_.empty(); ++i) {
    const auto entry = std::move(unchecked_.back());
    unchecked_.pop_back();
    if (verifier_.accepts(*entry)) continue;
    table_.remove(entry);
    if (const auto asleep = dormant_.find(entry->author); asleep != dormant_.end())
      if (std::erase(asleep->second, entry) != 0) table_.erase_row(*entry);
    out_.emplace_back(lace_refused{{}, {errc::bad_signature, "an introducer has passed on a forged value"}});
  }
}

void shared_values::tick(time_ms now) {
  if (pull_ && now >= pull_->asks_again_at()) {
    if (auto ask = pull_->ask_again(now))
      send_ask(*std::move(ask), now);
    else
      end_pull();
  }
  awaits_older_ = awaits_older_ && is_catching_up(older_values_ms, now);
  if (!fading_.empty() && now >= fades_at_ + (pull_ ? fading_max_ms : 0)) end_fading();
  if (!unchecked_.empty() && !pull_ && now >= checks_at_) check_some(now);
  if (now >= sweeps_at_) {
    sweeps_at_ = now + value_day_ms;
    table_.sweep(now);
  }
}

std::optional<time_ms> shared_values::next_timer() const {
  if (has_unreported_changes()) return 0;
  time_ms at = pull_ ? pull_->asks_again_at() : UINT64_MAX;
  if (!fading_.empty() && !pull_) at = std::min(at, fades_at_);
  if (!unchecked_.empty() && !pull_) at = std::min(at, checks_at_);
  if (update_bytes_ > 0) at = std::min(at, rounds_.next());
  return at == UINT64_MAX ? std::nullopt : std::optional{at};
}

} // namespace hanse::internal
