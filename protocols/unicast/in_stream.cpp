// One reliable stream at its receiver, and its durable record.
// Record: key = source ‖ destination; value = [1, epoch, mark, retain_until_ms, [mark - seq…], [[seq, code]…]].

#include "hanse/protocols/unicast/internal/in_stream.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>
#include <cassert>

namespace hanse::internal {

namespace {

constexpr std::uint64_t record_version = 1;
constexpr std::size_t record_size_max = 8192;
constexpr auto record_error_fields = [](auto& e, const auto& f) { f(e.seq, e.code); };

} // namespace

bytes encode_record_key(const stream_key& key) {
  bytes out;
  out.reserve(2 * identity::size_bytes);
  append(out, key.source.wire());
  append(out, key.destination.wire());
  return out;
}

expected<stream_key> decode_record_key(byte_view key) {
  if (key.size() != 2 * identity::size_bytes) return errc::bad_value;
  HANSE_TRY(const auto source, identity::decode_unchecked(key.first(identity::size_bytes)));
  HANSE_TRY(const auto destination, identity::decode_unchecked(key.subspan(identity::size_bytes)));
  return stream_key{source, destination};
}

bytes encode_record(const stream_record& r) {
  std::vector<std::uint64_t> below; // the mark: small numbers, mostly one byte each
  for (const auto seq : r.open) below.push_back(r.mark - seq);
  auto out = msgpack_writer::with_capacity(40 + 2 * below.size() + 8 * r.errors.size()); // enough for most records
  write_array(out, record_version, r.epoch, r.mark, r.retain_until_ms, below,
              list_of(r.errors, stream_window_max, record_error_fields));
  return std::move(out).take();
}

expected<stream_record> decode_record(byte_view value) {
  msgpack_reader in{value, record_size_max};
  read_head(in, 6, record_version);
  stream_record r;
  std::vector<std::uint64_t> below;
  read_values(in, r.epoch, r.mark, field(r.retain_until_ms, UINT64_MAX),
              list_of(below, stream_window_max, stream_window_max - 1),
              list_of(r.errors, stream_window_max, record_error_fields));
  HANSE_CHECK(in.finish());
  for (const auto b : below) r.open.push_back(b < r.mark ? r.mark - b : 0);
  const auto is_bad = [&r](const settled_error& e) {
    return e.seq > r.mark || r.mark - e.seq >= stream_window_max || e.code == errc::none;
  };
  if (std::ranges::count(r.open, 0U) != 0 || std::ranges::any_of(r.errors, is_bad) || !ascends(r.open) ||
      !ascends(r.errors, &settled_error::seq))
    return errc::bad_value;
  return r;
}

in_state in_stream::state(std::uint64_t seq) const noexcept {
  if (seq <= settled) return in_state::settled;
  const auto slot = in_window(seq) ? slots_[seq % stream_window_max] : in_state::none;
  return slot == in_state::none && pending.contains(seq) ? in_state::held : slot;
}

void in_stream::settle(std::uint64_t seq, errc code) {
  assert_that(in_window(seq), "a stream settles only messages in its window");
  set_state(seq, in_state::settled);
  if (code != errc::none) {
    const auto at = std::lower_bound(errors.begin(), errors.end(), seq,
                                     [](const settled_error& e, std::uint64_t s) { return e.seq < s; });
    if (at == errors.end() || at->seq != seq) errors.insert(at, {seq, code});
  }
  while (slots_[(settled + 1) % stream_window_max] == in_state::settled) {
    ++settled;
    set_state(settled, in_state::none); // the slot now belongs to seq settled + stream_window_max
  }
}

void in_stream::restart(std::uint64_t new_epoch) {
  assert_that(new_epoch > epoch && pending.empty(), "a stream begins a later epoch, and holds nothing of the last");
  for (auto seq = settled + 1; seq < next; ++seq)
    if (state(seq) == in_state::delivered || state(seq) == in_state::marking)
      old_open.emplace(std::pair{epoch, seq}, cost(seq));
  epoch = new_epoch;
  next = needed_next = 1;
  settled = 0;
  highest = 0;
  errors.clear();
  slots_.fill(in_state::none);
  wake_at = 0;
  began = false;
}

void in_stream::restore(const stream_record& r) {
  epoch = durable_epoch = r.epoch;
  next = durable_next = r.mark + 1;
  settled = highest = r.mark;
  retain_until_ms = r.retain_until_ms;
  errors = r.errors;
  for (const auto seq : r.open) errors.push_back({seq, errc::in_doubt});
  std::sort(errors.begin(), errors.end(), [](const auto& a, const auto& b) { return a.seq < b.seq; });
  began = true;
}

stream_record in_stream::record() const {
  stream_record r{epoch, next - 1, retain_until_ms, {}, {}};
  for (auto seq = settled + 1; seq < next; ++seq)
    if (state(seq) != in_state::settled) r.open.push_back(seq);
  for (const auto& e : errors)
    if (e.seq <= r.mark && r.mark - e.seq < stream_window_max) r.errors.push_back(e);
  return r;
}

unicast_ack in_stream::make_ack() const {
  assert(errors.size() <= stream_window_max);
  const auto last = std::max(highest, next - 1);
  const bool has_old_errors = !errors.empty() && errors.front().seq + stream_window_max / 2 <= last;
  unicast_ack a{epoch, settled, {}, {}, errors, !began || has_old_errors};
  const auto span = last > settled ? std::min(last - settled, stream_window_max) : 0;
  for (std::uint64_t i = 0; i < span; ++i) {
    const auto s = state(settled + 1 + i);
    if (s == in_state::settled) {
      a.settled_later.resize(i + 1);
      a.settled_later[i] = true;
    }
    if (s != in_state::none) {
      a.held.resize(i + 1);
      a.held[i] = true;
    }
  }
  return a;
}

bool in_stream::idle() const noexcept {
  return pending.empty() && old_open.empty() && settled + 1 == next && ack_at == 0 && !ack_queued && !dirty_queued;
}

} // namespace hanse::internal
