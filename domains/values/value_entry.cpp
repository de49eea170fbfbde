// See internal/value_entry.hpp.
#include "hanse/domains/values/internal/value_entry.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/crypto/sha256.hpp"
#include "hanse/crypto/signatures/internal/merkle.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

// An entry is `[key, author, stamp, [seen, …], nil / value, nil / original, signature bin 64]`. Without a value, it is
// the *tombstone* of an erasure. The author signs the BLAKE2b-256 of `hanse-value-v1`, the domain, and the entry
// without its last 64 bytes. The first 16 bytes of that hash are the entry's id.
//
// An entry with a *shared* signature is `[entry bin, count, index, salt bin 16, [sibling bin 32, …]]`. The inner entry
// ends with the signature of a batch of such hashes, and the other fields prove its place there (signature.hpp). So
// each entry can still travel and be replaced alone.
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

constexpr auto shared_entry_fields = [](auto& inner, auto& proof, const auto& f) {
  f(field(inner, value_entry_size_max), proof.count, proof.index, proof.salt, list_of(proof.path, batch_path_max));
};

constexpr std::byte shared_entry_head{0x95}; // an array of five

/// Returns the inner entry, and fills in all of `proof`.
expected<byte_view> unwrap_entry(byte_view wire, batch_proof& proof) {
  byte_view inner;
  msgpack_reader in{wire};
  shared_entry_fields(inner, proof, [&in](auto&&... fields) { read_array(in, fields...); });
  HANSE_CHECK(in.finish());
  if (inner.size() < signature_size || proof.index >= proof.count ||
      proof.path.size() != merkle_path_length(proof.count, proof.index))
    return error{errc::bad_value, "the proof of a value's entry"};
  std::ranges::copy(inner.last(signature_size), proof.signature.begin());
  return inner;
}

/// Sets all fields of `e` but its id, and returns the entry within `e.wire` that ends with the signature.
expected<byte_view> parse_entry(byte_view wire, value_entry& e) {
  e.wire.assign(wire.begin(), wire.end());
  byte_view inner = e.wire;
  const bool is_shared = !inner.empty() && inner.front() == shared_entry_head;
  if (batch_proof proof; is_shared) {
    HANSE_TRY(inner, unwrap_entry(inner, proof));
  }
  e.signature = is_shared ? entry_signature::shared : entry_signature::own;
  e.size = inner.size();
  e.seen.clear();
  msgpack_reader in{inner};
  signature_bytes signature;
  const auto key = [&e](msgpack_reader& reader) { e.key = reader.text(map_text_max); };
  entry_fields(e, e.author, signature, key, [&in](auto&&... fields) { read_array(in, fields...); });
  HANSE_CHECK(in.finish());
  const bool is_ordered =
      std::ranges::is_sorted(e.seen, std::greater{}) && (e.seen.empty() || e.seen.front().stamp < e.stamp);
  if (e.key.empty() || !is_ordered) return error{errc::bad_value, "an entry of a value"};
  return inner;
}

void set_own_wire(value_entry& e, byte_view wire) {
  const bool is_sound = parse_entry(wire, e).has_value();
  assert_that(is_sound, "a node writes only entries that it can read");
}

bytes with_signature(const value_entry& draft, const signature_bytes& signature) {
  auto wire = to_bytes(draft.wire);
  std::ranges::copy(signature, wire.end() - signature_size);
  return wire;
}

void sign_alone(const key_pair& author, const value_draft& draft) {
  set_own_wire(*draft.entry, with_signature(*draft.entry, sign_single(author, draft.hash)));
}

/// The signature is the last field, and covers everything before its bytes.
digest statement_hash(const identity& domain, byte_view wire) {
  return blake2b_256({as_byte_view("hanse-value-v1"), domain.wire(), wire.first(wire.size() - signature_size)});
}

std::shared_ptr<value_entry> make_entry_in(std::pmr::memory_resource* memory) {
  return std::allocate_shared<value_entry>(std::pmr::polymorphic_allocator<>{memory}, memory);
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

value_draft draft_entry(const identity& domain, const identity& author, const value_statement& statement,
                        std::pmr::memory_resource* memory) {
  bytes wire;
  const signature_bytes blank{};
  entry_fields(statement, author, blank, statement.key,
               [&wire](const auto&... fields) { wire = encode_array(fields...); });
  value_draft draft{make_entry_in(memory), statement_hash(domain, wire)};
  set_own_wire(*draft.entry, wire);
  draft.entry->id = shortened(draft.hash);
  draft.entry->signature = entry_signature::missing;
  return draft;
}

void sign_drafts(const key_pair& author, std::span<const value_draft> drafts, random_source& random) {
  if (drafts.size() == 1) return sign_alone(author, drafts.front());
  std::vector<digest> hashes;
  for (const auto& draft : drafts) hashes.push_back(draft.hash);
  const auto batch = sign_batch(author, hashes, random);
  const merkle_tree tree{hashes, batch.salts};
  const auto count = static_cast<std::uint32_t>(drafts.size());
  for (std::uint32_t i = 0; i < count; ++i) {
    auto& entry = *drafts[i].entry;
    const auto inner = with_signature(entry, batch.signature);
    const batch_proof proof{count, i, batch.salts[i], tree.path(i)};
    shared_entry_fields(inner, proof, [&](const auto&... fields) { set_own_wire(entry, encode_array(fields...)); });
  }
}

value_ptr sign_entry(const identity& domain, const key_pair& author, const value_statement& statement) {
  const auto draft = draft_entry(domain, author.identity(), statement);
  sign_alone(author, draft);
  return draft.entry;
}

expected<value_ptr> read_entry(const identity& domain, byte_view wire, std::pmr::memory_resource* memory) {
  if (wire.size() > value_entry_size_max) return error{errc::too_long, "an entry of a value"};
  auto e = make_entry_in(memory);
  HANSE_TRY(const auto inner, parse_entry(wire, *e));
  e->id = shortened(statement_hash(domain, inner));
  return value_ptr{std::move(e)};
}

bool entry_verifier::accepts(const value_entry& entry) {
  const byte_view wire = entry.wire;
  batch_proof proof;
  if (entry.signature != entry_signature::shared) {
    std::ranges::copy(wire.last(signature_size), proof.signature.begin());
    return verify_single(entry.author, statement_hash(domain_, wire), proof.signature);
  }
  const auto inner = unwrap_entry(wire, proof);
  if (!inner) return false;
  const auto hash = statement_hash(domain_, *inner);
  const auto root = merkle_root_of(merkle_leaf(proof.salt, hash), proof.count, proof.index, proof.path);
  // The batch's name covers all that its signature does, so whatever passes here passes at every other member.
  const auto batch = sha256({entry.author.wire(), root.view(), proof.signature, encode_array(proof.count)});
  if (batches_.contains(batch)) return true;
  if (!verify_proof(entry.author, hash, proof)) return false;
  if (batches_.size() >= verified_batches_max) batches_.clear();
  batches_.insert(batch);
  return true;
}

seen_list seen_in(const value_list& entries, const identity& author) {
  std::vector<seen_entry> all;
  for (const auto& e : entries) {
    all.push_back(e->as_seen());
    all.insert(all.end(), e->seen.begin(), e->seen.end());
  }
  std::sort(all.begin(), all.end(), std::greater<>{});
  seen_list newest;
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
