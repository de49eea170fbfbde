// See internal/value_table.hpp.
#include "hanse/domains/values/internal/value_table.hpp"

#include <algorithm>

// The *place* of a key is the first 64 bits of the BLAKE2b-256 of `hanse-value-place-v1`, the domain and the key. A
// *range* is `first, depth`: the places that begin with `depth` hexadecimal digits of `first`. Hashes are cut to 16
// bytes, and that of an empty range is zeros. A range with at most 16 entries hashes `hanse-value-leaf-v1` and their
// ids, by place and key, the latest first. A larger one hashes `hanse-value-range-v1` and the hashes of its 16 parts.

namespace hanse::internal {

namespace {

bool has(const value_list& entries, const value_ptr& entry) {
  return std::find(entries.begin(), entries.end(), entry) != entries.end();
}

/// Returns the entries that stay, latest first.
value_list pruned(value_list all, time_ms now) {
  std::stable_sort(all.begin(), all.end(), [](const auto& a, const auto& b) { return a->is_later_than(*b); });
  value_list kept;
  for (const auto& e : all) {
    const auto ends_it = [&](const value_ptr& later) {
      return later->author == e->author ||
             (later->stamp + stamp_of(value_undo_ms) < stamp_of(now) && later->replaces(*e));
    };
    if (kept.size() < value_authors_max && std::none_of(kept.begin(), kept.end(), ends_it)) kept.push_back(e);
  }
  return kept;
}

value_list with(value_list entries, const value_ptr& entry) {
  entries.push_back(entry);
  return entries;
}

} // namespace

value_range value_range::around(std::uint64_t place, std::uint8_t depth) {
  return {depth == 0 ? 0 : place & UINT64_MAX << (64 - 4 * depth), depth};
}

std::array<value_range, 16> value_range::parts() const {
  assert(depth < depth_max);
  std::array<value_range, 16> all;
  for (std::uint64_t digit = 0; digit < all.size(); ++digit)
    all.at(digit) = {first | digit << (60 - 4 * depth), static_cast<std::uint8_t>(depth + 1)};
  return all;
}

value_table::position value_table::position_of(std::string_view key) const {
  const auto hash = blake2b_256({as_byte_view("hanse-value-place-v1"), domain_.wire(), as_byte_view(key)});
  return {leading_number(hash.view()), std::pmr::string{key}};
}

/// The place comes first, so that a newcomer writes its rows in their order.
bytes value_table::row_of(const position& at, const value_entry& entry) const {
  auto row = to_bytes(domain_.wire());
  for (int shift = 56; shift >= 0; shift -= 8) row.push_back(static_cast<std::byte>(at.first >> shift));
  append(row, entry.author.wire());
  append(row, as_byte_view(entry.key));
  return row;
}

std::vector<key_value_write> value_table::take_writes() {
  std::vector<key_value_write> all;
  for (auto& [row, entry] : std::exchange(writes_, {})) {
    assert(!entry || entry->signature != entry_signature::missing);
    all.push_back({std::move(row), entry ? std::optional{to_bytes(entry->wire)} : std::nullopt});
  }
  return all;
}

void value_table::replace(const position& at, value_list next, bool erases_rows) {
  on_change(at.second);
  const auto slot = slots_.try_emplace(at).first;
  for (const auto& e : next)
    if (!has(slot->second, e)) authors_[e->author] += charge_of(*e);
  for (const auto& e : slot->second) {
    if (has(next, e)) continue;
    const auto author = authors_.find(e->author);
    assert(author != authors_.end() && author->second >= charge_of(*e));
    author->second -= charge_of(*e);
    if (author->second == 0) authors_.erase(author);
    const auto takes_its_row = [&e](const value_ptr& other) { return other->author == e->author; };
    if (erases_rows && std::none_of(next.begin(), next.end(), takes_its_row)) erase_row(*e);
  }
  slot->second = std::move(next);
  if (slot->second.empty()) slots_.erase(slot);
  for (std::uint8_t depth = 0; depth <= value_range::depth_max && !hashes_.empty(); ++depth)
    hashes_.erase(value_range::around(at.first, depth));
}

time_ms value_table::expiry_time(time_ms now) const {
  return now - std::min(now, clock_lead_ms_ ? clock_lead_ms_() : 0);
}

bool value_table::would_keep(const value_ptr& entry, time_ms now) const {
  return has(pruned(with(find(entry->key), entry), expiry_time(now)), entry);
}

void value_table::add(const value_ptr& entry, time_ms now, bool is_stored) {
  const auto at = position_of(entry->key);
  const auto slot = slots_.find(at);
  auto next = slot == slots_.end() ? value_list{entry} : pruned(with(slot->second, entry), expiry_time(now));
  if (has(next, entry)) {
    replace(at, std::move(next), true);
    if (!is_stored) writes_.emplace_back(row_of(at, *entry), entry);
  } else if (is_stored && !find(entry->key, entry->author)) {
    erase_row(*entry);
  }
}

void value_table::remove(const value_ptr& entry) {
  auto next = find(entry->key);
  if (std::erase(next, entry) != 0) replace(position_of(entry->key), std::move(next), true);
}

void value_table::sweep(time_ms now) {
  const auto passed = expiry_time(now);
  for (const auto& [at, entries] : slots_) { // the latest entry stays, so no slot goes
    if (entries.size() == 1) continue;
    if (auto next = pruned(entries, passed); next != entries) replace(at, std::move(next), true);
  }
}

value_list value_table::take_out(const identity& author) {
  value_list taken;
  for (const auto& [at, entries] : slots_)
    for (const auto& e : entries)
      if (e->author == author) taken.push_back(e);
  for (const auto& e : taken) {
    auto next = find(e->key);
    std::erase(next, e);
    replace(position_of(e->key), std::move(next), false);
  }
  return taken;
}

const value_list& value_table::find(std::string_view key) const {
  static const value_list none;
  const auto slot = slots_.empty() ? slots_.end() : slots_.find(position_of(key));
  return slot == slots_.end() ? none : slot->second;
}

value_ptr value_table::find(std::string_view key, const identity& author) const {
  for (const auto& e : find(key))
    if (e->author == author) return e;
  return nullptr;
}

void value_table::for_each(const std::function<void(const value_list&)>& visit) const {
  for (const auto& [at, entries] : slots_) visit(entries);
}

std::size_t value_table::bytes_of(const identity& author) const {
  const auto found = authors_.find(author);
  return found == authors_.end() ? 0 : found->second;
}

std::optional<value_list> value_table::leaf(const value_range& range, std::size_t count) const {
  value_list all;
  for (auto i = slots_.lower_bound({range.first, {}}); i != slots_.end() && i->first.first <= range.last(); ++i) {
    if (all.size() + i->second.size() <= count)
      all.insert(all.end(), i->second.begin(), i->second.end());
    else if (range.depth < value_range::depth_max)
      return std::nullopt;
  }
  return all;
}

short_hash value_table::hash_of(const value_range& range) const {
  if (const auto known = hashes_.find(range); known != hashes_.end()) return known->second;
  const auto entries = leaf(range);
  bytes parts;
  if (entries && entries->empty()) return {};
  if (entries) {
    for (const auto& e : *entries) append(parts, e->id);
    return shortened(blake2b_256({as_byte_view("hanse-value-leaf-v1"), parts}));
  }
  for (const auto& part : range.parts()) append(parts, hash_of(part));
  return hashes_[range] = shortened(blake2b_256({as_byte_view("hanse-value-range-v1"), parts}));
}

} // namespace hanse::internal
