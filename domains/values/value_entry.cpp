// See internal/value_entry.hpp.
#include "hanse/domains/values/internal/value_entry.hpp"

#include "hanse/crypto/signatures/signature.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

// An entry is `[key, author, stamp, [seen, …], nil / value, nil / original, signature bin 64]`. Without a value, it is
// the *tombstone* of an erasure. The author signs the BLAKE2b-256 of `hanse-value-v1`, the domain, and the entry
// without its last 64 bytes. The first 16 bytes of that hash are the entry's id.
//
// The *stamp* is the author's time in microseconds, or just above the stamps of the entries that the author has seen.
//
// An entry replaces the earlier entries of its author, and those that `seen` names. Each `seen` is
// `[stamp, the first 8 bytes of an author's key as a number]`, and names the newest replaced entry of another author.
// There are at most 8, descending. A full list also stands for all older entries.
//
// A key has the value with the largest (stamp, id) that no entry replaces. A node keeps the newest entry of each of the
// last 8 authors of a key. So an erasure removes a value that it has not seen only if eight other authors have written
// later. A replaced entry goes when the entry that replaces it is 30 days old.

namespace hanse::internal {

namespace {

constexpr std::size_t signature_size = std::tuple_size_v<signature_bytes>;

constexpr auto seen_fields = [](auto& s, const auto& f) { f(s.stamp, field(s.author, UINT64_MAX)); };

constexpr auto entry_fields = [](auto& e, auto& author, auto& signature, const auto& key, const auto& f) {
  f(key, author, e.stamp, list_of(e.seen, value_authors_max, seen_fields), field(e.value, map_value_max),
    field(e.original, seen_fields), signature);
};

/// The signature is the last field, and covers everything before its bytes.
digest statement_hash(const identity& domain, byte_view wire) {
  return blake2b_256({as_byte_view("hanse-value-v1"), domain.wire(), wire.first(wire.size() - signature_size)});
}

std::uint64_t short_name(const identity& author) {
  return leading_number(author.bytes());
}

} // namespace

short_hash shortened(const digest& hash) {
  short_hash result;
  std::copy_n(hash.bytes.begin(), result.size(), result.begin());
  return result;
}

std::uint64_t leading_number(byte_view data) {
  std::uint64_t number = 0;
  for (const auto b : data.first(sizeof number)) number = number << 8 | std::to_integer<std::uint64_t>(b);
  return number;
}

seen_entry value_entry::as_seen() const {
  return {stamp, short_name(author)};
}

bool value_entry::has_seen(const seen_entry& other) const {
  if (other.author == short_name(author)) return other.stamp < stamp;
  if (seen.size() == value_authors_max && other.stamp < seen.back().stamp) return true;
  return std::any_of(seen.begin(), seen.end(),
                     [&other](const seen_entry& s) { return s.author == other.author && s.stamp >= other.stamp; });
}

bool value_entry::replaces(const value_entry& other) const {
  return has_seen(other.as_seen()) || (other.original && other.original != original && has_seen(*other.original));
}

value_ptr sign_entry(const identity& domain, const key_pair& author, const value_statement& statement) {
  bytes wire;
  const signature_bytes blank{};
  entry_fields(statement, author.identity(), blank, statement.key,
               [&wire](const auto&... fields) { wire = encode_array(fields...); });
  const auto signature = sign_single(author, statement_hash(domain, wire));
  std::copy(signature.begin(), signature.end(), wire.end() - signature_size);
  auto entry = read_entry(domain, wire);
  assert(entry);
  return *std::move(entry);
}

expected<value_ptr> read_entry(const identity& domain, byte_view wire) {
  if (wire.size() > value_entry_size_max) return error{errc::too_long, "an entry of a value"};
  auto e = std::make_shared<value_entry>();
  e->wire = shared_bytes::copy_of(wire);
  msgpack_reader in{e->wire.view()};
  signature_bytes signature;
  const auto key = [&e](msgpack_reader& reader) { e->key = reader.text(map_text_max); };
  entry_fields(*e, e->author, signature, key, [&in](auto&&... fields) { read_array(in, fields...); });
  HANSE_CHECK(in.finish());
  const bool is_ordered = std::is_sorted(e->seen.begin(), e->seen.end(), std::greater<>{}) &&
                          (e->seen.empty() || e->seen.front().stamp < e->stamp);
  if (e->key.empty() || !is_ordered) return error{errc::bad_value, "an entry of a value"};
  e->id = shortened(statement_hash(domain, wire));
  return value_ptr{std::move(e)};
}

bool has_good_signature(const identity& domain, const value_entry& entry) {
  const auto wire = entry.wire.view();
  signature_bytes signature;
  std::copy(wire.end() - signature_size, wire.end(), signature.begin());
  return verify_single(entry.author, statement_hash(domain, wire), signature);
}

std::vector<seen_entry> seen_in(const value_list& entries, const identity& author) {
  std::vector<seen_entry> all;
  for (const auto& e : entries) {
    all.push_back(e->as_seen());
    all.insert(all.end(), e->seen.begin(), e->seen.end());
  }
  std::sort(all.begin(), all.end(), std::greater<>{});
  std::vector<seen_entry> newest;
  for (const auto& s : all) {
    const bool is_listed = std::any_of(newest.begin(), newest.end(), [&s](auto n) { return n.author == s.author; });
    if (!is_listed && s.author != short_name(author) && newest.size() < value_authors_max) newest.push_back(s);
  }
  return newest;
}

bool is_replaced(const value_entry& entry, const value_list& entries) {
  return std::any_of(entries.begin(), entries.end(), [&entry](const value_ptr& e) { return e->replaces(entry); });
}

value_ptr winner_of(const value_list& entries) {
  value_ptr winner;
  for (const auto& e : entries)
    if (e->value && (!winner || e->is_later_than(*winner)) && !is_replaced(*e, entries)) winner = e;
  return winner;
}

} // namespace hanse::internal
