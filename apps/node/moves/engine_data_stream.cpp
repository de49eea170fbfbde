#include "hanse/node/moves/engine_data_stream.hpp"

#include "hanse/node/objects/remembered_exports.hpp"

namespace hanse::app {

namespace {

constexpr std::size_t data_page_bytes = 512 * 1024;   ///< a page ends after this size; each costs its writer a commit
constexpr std::size_t data_page_bytes_max = 64 << 20; ///< more than a page with the largest row
constexpr std::size_t data_page_prefix_bytes = 4;
constexpr std::size_t keys_per_data_page = 128; ///< each may have an answer of 4 KiB

digest first_page_hash(const identity& engine, std::uint64_t version) {
  return blake2b_256({engine.wire(), as_byte_view(std::to_string(version))});
}

error damaged_engine_data() {
  return {errc::bad_checksum, "the engine's data is damaged"};
}

} // namespace

engine_data_reader::engine_data_reader(node& host, const identity& engine, std::uint64_t version, streamed_rows kind)
    : host_(&host), engine_(engine), kind_(kind), hash_(first_page_hash(engine, version)) {}

expected<bytes> engine_data_reader::next(std::size_t size_max) {
  while (unsent_.size() < size_max && !has_ended_) HANSE_CHECK(read_page());
  const auto end = unsent_.begin() + static_cast<std::ptrdiff_t>(std::min(size_max, unsent_.size()));
  bytes part{unsent_.begin(), end};
  unsent_.erase(unsent_.begin(), end);
  return part;
}

expected<std::vector<key_value_write>> engine_data_reader::next_rows() {
  if (kind_ == streamed_rows::data) {
    if (has_read_rows_) return next_export_rows(*host_, engine_, last_);
    HANSE_TRY(auto rows, read_engine_data(*host_, engine_, last_, data_page_bytes));
    has_read_rows_ = rows.empty();
    return has_read_rows_ ? next_export_rows(*host_, engine_, {}) : rows;
  }
  if (!unread_keys_) {
    HANSE_TRY(unread_keys_, read_idempotency_keys(*host_, engine_));
  }
  std::vector<key_value_write> rows;
  for (; rows.size() < keys_per_data_page && !unread_keys_->empty(); unread_keys_->pop_back())
    rows.push_back(std::move(unread_keys_->back()));
  return rows;
}

expected<unit> engine_data_reader::read_page() {
  HANSE_TRY(auto rows, next_rows());
  msgpack_writer page;
  page.array(rows.size());
  for (const auto& r : rows) {
    page.array(2);
    page.blob(r.key);
    page.blob(*r.value);
  }
  hash_ = blake2b_256({hash_.view(), page.view()});
  for (auto i = data_page_prefix_bytes; i-- > 0;) unsent_.push_back(static_cast<std::byte>(page.size() >> (8 * i)));
  append(unsent_, page.view());
  append(unsent_, hash_.view());
  has_ended_ = rows.empty();
  if (!has_ended_) last_ = std::move(rows.back().key);
  return ok();
}

engine_data_writer::engine_data_writer(node& host, const identity& engine, std::uint64_t version, streamed_rows kind)
    : host_(&host), engine_(engine), kind_(kind), hash_(first_page_hash(engine, version)) {}

expected<unit> engine_data_writer::add(byte_view part) {
  append(unwritten_, part);
  while (!has_ended_ && unwritten_.size() >= data_page_prefix_bytes) {
    std::size_t size = 0;
    for (std::size_t i = 0; i < data_page_prefix_bytes; ++i)
      size = size << 8 | std::to_integer<std::size_t>(unwritten_[i]);
    if (size > data_page_bytes_max) return damaged_engine_data();
    const auto rest = byte_view{unwritten_}.subspan(data_page_prefix_bytes);
    if (rest.size() < size + digest::size_bytes) break;
    HANSE_CHECK(write_page(rest.first(size), rest.subspan(size, digest::size_bytes)));
    unwritten_ = to_bytes(rest.subspan(size + digest::size_bytes));
  }
  if (has_ended_ && !unwritten_.empty()) return damaged_engine_data();
  return ok();
}

expected<unit> engine_data_writer::write_page(byte_view page, byte_view hash) {
  hash_ = blake2b_256({hash_.view(), page});
  if (!equal(hash, hash_.view())) return damaged_engine_data();
  msgpack_reader in{page, data_page_bytes_max};
  std::vector<key_value_write> rows;
  for (auto count = in.array(page.size()); count > 0 && in.good(); --count) {
    in.array_exactly(2);
    auto& r = rows.emplace_back();
    r.key = to_bytes(in.blob(page.size()));
    r.value = to_bytes(in.blob(page.size()));
  }
  if (!in.finish()) return damaged_engine_data();
  has_ended_ = rows.empty();
  if (has_ended_) return ok();
  if (kind_ == streamed_rows::idempotency_keys) return write_idempotency_keys(*host_, engine_, std::move(rows));
  HANSE_CHECK(take_export_rows(*host_, engine_, rows));
  return write_engine_data(*host_, engine_, std::move(rows));
}

expected<unit> engine_data_writer::finish() const {
  if (!has_ended_) return error{errc::truncated, "the engine's data is incomplete; copy it again"};
  return ok();
}

expected<bool> has_engine_data(node& host, const identity& engine) {
  const auto first = read_engine_data(host, engine, {}, 1);
  if (!first && first.error() != errc::bad_checksum) return first.error();
  return !first || !first->empty();
}

} // namespace hanse::app
