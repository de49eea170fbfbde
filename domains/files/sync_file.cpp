// See internal/sync_file.hpp.
#include "hanse/domains/files/internal/sync_file.hpp"

#include "hanse/crypto/encryption/sealed_box.hpp"
#include "hanse/crypto/signatures/signature.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

// A file is a sequence of frames. Each has the magic `\x89hanse-news-1\n`, a length in four bytes, a body, and the
// body's BLAKE2b hash. After damage, a reader goes on at the next magic. The first body has the seed of the file's key,
// in one sealed box for each member, so the file is useless without it. Each other body is a *part*, sealed for that
// key in pieces of 512 KiB: `[domain, writer, number, kind, subject, [item, …]]`, followed by the writer's signature.
// Parts are numbered, so a missing one is noticed.
//
//   kind  subject                   items
//   0                               the writer's heads of the blocklace, and a summary of its values. In a successor's
//                                     file with all members and values, its advert and those of its predecessors follow
//   1                               hashes of the statements about topics that it has, and the records of log replicas
//   2     a topic                   its cursor, and the cursors before and after its holes; nothing if it does not keep
//                                     the topic
//   3                               blocks and values
//   4                               statements about topics
//   5     a topic                   events
//   6     the root of some content  its blocks
//   7                               none; the file ends here

namespace hanse::internal {

namespace {

constexpr std::string_view sync_file_magic = "\x89hanse-news-1\n"; // begins each frame, so a reader finds the next one
constexpr std::size_t frame_head_size = sync_file_magic.size() + 4;
constexpr std::size_t frame_hash_size = digest::size_bytes;
constexpr std::size_t boxed_bytes_max = std::size_t{512} * 1024;
constexpr std::size_t file_seed_size = 32;
constexpr std::size_t part_items_max = 262'144;
constexpr std::size_t read_ahead_bytes = std::size_t{64} * 1024;
constexpr std::size_t part_signature_size = std::tuple_size_v<signature_bytes>;

digest part_statement(const identity& file, byte_view plain) {
  return blake2b_256({as_byte_view("hanse-news-part-v1"), file.wire(), plain});
}

} // namespace

sync_file_writer::sync_file_writer(const identity& domain, key_pair own, random_source& random, sync_file_sink sink)
    : domain_(domain), own_(std::move(own)), file_key_(key_pair::generate(random)), random_(random),
      sink_(std::move(sink)) {}

expected<unit> sync_file_writer::write_frame(byte_view body) {
  auto frame = to_bytes(sync_file_magic);
  for (int shift = 24; shift >= 0; shift -= 8) frame.push_back(static_cast<std::byte>(body.size() >> shift));
  append(frame, body);
  append(frame, blake2b_256(body).view());
  size_ += frame.size();
  return sink_(frame);
}

expected<unit> sync_file_writer::begin(const std::vector<identity>& readers) {
  bytes boxes;
  for (const auto& reader : readers) {
    HANSE_TRY(const auto box, file_key_.with_seed([&](auto seed) { return seal(reader, seed, random_); }));
    append(boxes, box);
  }
  return write_frame(boxes);
}

expected<unit> sync_file_writer::add(const sync_part& part) {
  auto plain = encode_array(domain_, own_.identity(), parts_++, part.kind, part.subject, part.items);
  if (plain.size() > sync_part_size_max / 2 || part.items.size() > part_items_max)
    return error{errc::too_long, "a part of the file"};
  append(plain, sign_single(own_, part_statement(file_key_.identity(), plain)));
  bytes boxes;
  for (byte_view rest = plain; !rest.empty(); rest = rest.subspan(std::min(rest.size(), boxed_bytes_max))) {
    HANSE_TRY(const auto box, seal(file_key_.identity(), rest.first(std::min(rest.size(), boxed_bytes_max)), random_));
    append(boxes, box);
  }
  return write_frame(boxes);
}

/// Returns false if the file ends before the buffer has that size.
expected<bool> sync_file_reader::fill(std::size_t size) {
  while (buffer_.size() < size) {
    const auto had = buffer_.size();
    buffer_.resize(had + read_ahead_bytes);
    HANSE_TRY(const auto got, source_(std::span{buffer_}.subspan(had)));
    buffer_.resize(had + got);
    if (got == 0) return false;
  }
  return true;
}

expected<std::optional<bytes>> sync_file_reader::next_frame() {
  const auto drop = [this](std::size_t size) {
    buffer_.erase(buffer_.begin(), buffer_.begin() + static_cast<std::ptrdiff_t>(size));
  };
  for (;;) {
    HANSE_TRY(const auto has_head, fill(frame_head_size));
    if (!has_head) return std::optional<bytes>{};
    if (const auto at = as_text(buffer_).find(sync_file_magic); at != 0) {
      if (!file_key_) return std::optional<bytes>{};
      drop(std::min(at, buffer_.size() + 1 - sync_file_magic.size()));
      continue;
    }
    std::size_t size = 0;
    for (auto i = sync_file_magic.size(); i < frame_head_size; ++i)
      size = size << 8 | std::to_integer<std::size_t>(buffer_[i]);
    HANSE_TRY(const auto is_whole, size > sync_part_size_max ? false : fill(frame_head_size + size + frame_hash_size));
    const auto rest = byte_view{buffer_}.subspan(frame_head_size);
    if (is_whole && equal(blake2b_256(rest.first(size)).view(), rest.subspan(size, frame_hash_size))) {
      std::optional body{to_bytes(rest.first(size))};
      drop(frame_head_size + size + frame_hash_size);
      return body;
    }
    drop(1);
  }
}

expected<unit> sync_file_reader::open_key() {
  HANSE_TRY(const auto boxes, next_frame());
  if (!boxes) return error{errc::bad_type, "it is no file of `hanse domain export`, or its beginning is damaged"};
  constexpr auto box_size = file_seed_size + sealed_box_overhead;
  for (byte_view rest = *boxes; rest.size() >= box_size; rest = rest.subspan(box_size))
    if (const auto seed = open(own_, rest.first(box_size))) {
      file_key_ = key_pair::from_seed(std::span{*seed}.first<file_seed_size>());
      return ok();
    }
  return error{errc::permission_denied,
               "its writer did not count this node among the members; read it at an older member"};
}

expected<sync_part> sync_file_reader::open_part(byte_view frame) {
  bytes plain;
  constexpr auto box_size = boxed_bytes_max + sealed_box_overhead;
  for (; !frame.empty() && file_key_; frame = frame.subspan(std::min(frame.size(), box_size))) {
    HANSE_TRY(const auto piece, open(*file_key_, frame.first(std::min(frame.size(), box_size))));
    append(plain, piece);
  }
  if (plain.size() < part_signature_size) return errc::truncated;
  const auto signed_part = byte_view{plain}.first(plain.size() - part_signature_size);
  signature_bytes signature;
  std::copy(plain.end() - part_signature_size, plain.end(), signature.begin());
  identity domain, writer;
  std::uint64_t number = 0;
  sync_part part;
  msgpack_reader in{signed_part, sync_part_size_max};
  read_array(in, domain, writer, number, field(part.kind, sync_part_kind::end),
             field(part.subject, identity::size_bytes), list_of(part.items, part_items_max, sync_part_size_max));
  HANSE_CHECK(in.finish());
  if (!verify_single(writer, part_statement(file_key_->identity(), signed_part), signature)) return errc::bad_signature;
  if (number < parts_ || (writer_ && (writer != writer_ || domain != domain_))) return errc::bad_value;
  damaged_ += number - std::exchange(parts_, number + 1);
  domain_ = domain;
  writer_ = writer;
  return part;
}

expected<std::optional<sync_part>> sync_file_reader::next() {
  if (!file_key_) HANSE_CHECK(open_key());
  while (!has_ended_) {
    HANSE_TRY(const auto frame, next_frame());
    if (!frame) break;
    auto part = open_part(*frame);
    if (!part) continue; // the number of the next sound part shows that one is missing
    has_ended_ = part->kind == sync_part_kind::end;
    if (!has_ended_) return std::optional{*std::move(part)};
  }
  return std::optional<sync_part>{};
}

} // namespace hanse::internal
