// See internal/sender_watermarks.hpp. A row is [stream record, number, node].
#include "hanse/protocols/turn/internal/sender_watermarks.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr time_ms watermark_sweep_ms = 60'000;
constexpr time_ms watermark_search_pause_ms = 1000; ///< between two searches for watermarks that may go early
constexpr std::size_t watermarks_forgotten_at_once = 1024;
constexpr std::size_t watermark_overhead_bytes = 64; ///< the most that a row has beside its stream record

std::string watermark_row(const identity& sender) {
  return row_key(row_kind::watermark, as_text(sender.wire()));
}

} // namespace

expected<unit> sender_watermarks::load() {
  HANSE_TRY(const auto stored, rows_.scan(row_key(row_kind::watermark)));
  for (const auto& [key, value] : stored) {
    HANSE_TRY(const auto sender, identity::decode_unchecked(as_byte_view(key).subspan(1)));
    auto& watermark = watermarks_[sender];
    byte_view stream;
    std::optional<identity> node;
    msgpack_reader in{value};
    read_array(in, field(stream, codec_size_max), watermark.number, node);
    HANSE_CHECK(in.finish());
    HANSE_TRY(watermark.stream, decode_record(stream));
    watermark.node = node.value_or(identity{});
    watermark_shares_.restore(watermark.node);
  }
  return ok();
}

std::vector<key_value_write> sender_watermarks::streams(const identity& engine, time_ms now) const {
  std::vector<key_value_write> records;
  for (const auto& [sender, watermark] : watermarks_)
    if (watermark.stream.retain_until_ms > now)
      records.push_back({encode_record_key({sender, engine}), encode_record(watermark.stream)});
  return records;
}

/// If the row cannot be read, the engine halts, and so nothing is handled twice.
std::uint64_t sender_watermarks::forgotten_number(const identity& node) const {
  const auto stored = rows_.get(row_key(row_kind::forgotten, as_text(node.wire())));
  if (!stored || stored->empty()) return 0;
  msgpack_reader in{*stored};
  in.array_exactly(1);
  return in.unsigned_integer();
}

/// Erases the oldest watermarks of a node whose share is full. Returns whether another one fits.
bool sender_watermarks::free_quota(const account& node, time_ms now) {
  const auto has_quota = [&] { return watermark_shares_.has_room(node.node, 1, node.established); };
  if (has_quota() || now < eviction_ms_) return has_quota();
  eviction_ms_ = now + watermark_search_pause_ms;
  return forget_oldest(node.node, now) && has_quota();
}

bool sender_watermarks::forget_oldest(const identity& node, time_ms now) {
  std::vector<std::pair<std::uint64_t, identity>> idle;
  for (const auto& [sender, watermark] : watermarks_)
    if (watermark.node == node && watermark.stream.retain_until_ms <= now && !changed_.contains(sender))
      idle.emplace_back(rising_number::time_of(watermark.number), sender);
  if (idle.empty()) return false;
  std::ranges::sort(idle);
  idle.resize(std::min(idle.size(), watermarks_forgotten_at_once));
  const auto highest = std::max(forgotten_number(node), idle.back().first);
  rows_.next[row_key(row_kind::forgotten, as_text(node.wire()))] = encode_array(highest);
  for (const auto& [number, sender] : idle) {
    watermarks_.erase(sender);
    watermark_shares_.give_back(node);
    rows_.next[watermark_row(sender)] = {};
  }
  return true;
}

std::optional<errc> sender_watermarks::screen(const inbound& in, const outbox_position& position, time_ms now) {
  screened_ = {in.message.source, in.sender_node.node};
  const auto known = watermarks_.find(in.message.source);
  if (known == watermarks_.end() && !free_quota(in.sender_node, now)) return errc::table_full;
  if (position.number != 0) {
    const auto last = known == watermarks_.end() ? 0 : known->second.number;
    const auto sent_us = rising_number::time_of(position.number);
    const bool is_beyond_memory =
        sent_us / 1000 + durable_memory_ms <= now || (last == 0 && sent_us <= forgotten_number(in.sender_node.node));
    if (is_beyond_memory && (last == 0 || !rising_number::is_later(position.number, last))) return errc::in_doubt;
    return screen_number(in.message.kind, position, last);
  }
  if (known == watermarks_.end()) return std::nullopt;
  const auto& stream = known->second.stream;
  if (in.delivery->epoch < stream.epoch && in.message.sent_ms < stream.retain_until_ms) return errc::in_doubt;
  if (in.delivery->epoch != stream.epoch || in.delivery->seq > stream.mark) return std::nullopt;
  const auto failed = std::ranges::find(stream.errors, in.delivery->seq, &settled_error::seq);
  return failed == stream.errors.end() ? errc::none : failed->code;
}

void sender_watermarks::advance(const inbound& in, const outbox_position& position, errc result, time_ms now) {
  const auto [known, is_new] = watermarks_.try_emplace(in.message.source);
  auto& watermark = known->second;
  if (is_new) {
    watermark.node = in.sender_node.node;
    watermark_shares_.restore(watermark.node);
  }
  auto& stream = watermark.stream;
  if (stream.epoch != in.delivery->epoch) stream = {in.delivery->epoch, 0, stream.retain_until_ms, {}, {}};
  // The messages in between were answers, or were refused. A stream that is restored must not confirm the latter.
  const auto seq = in.delivery->seq;
  const auto oldest = seq - std::min(seq, stream_window_max) + 1;
  for (auto skipped = std::max(stream.mark + 1, oldest); skipped < seq; ++skipped)
    stream.errors.push_back({skipped, errc::in_doubt});
  if (result != errc::none && seq > stream.mark) stream.errors.push_back({seq, result});
  stream.errors.erase(stream.errors.begin(), std::ranges::lower_bound(stream.errors, oldest, {}, &settled_error::seq));
  stream.mark = std::max(stream.mark, seq);
  stream.retain_until_ms = std::max(stream.retain_until_ms, std::max(now, in.message.expires_ms()) + clock_skew_max_ms);
  if (rising_number::is_later(position.number, watermark.number)) watermark.number = position.number;
  changed_.insert(in.message.source);
}

std::uint64_t sender_watermarks::number_of(const identity& sender) const {
  const auto known = watermarks_.find(sender);
  return known == watermarks_.end() ? 0 : known->second.number;
}

identity sender_watermarks::node_of(const identity& sender) const {
  if (sender == screened_.first) return screened_.second;
  const auto known = watermarks_.find(sender);
  return known == watermarks_.end() ? identity{} : known->second.node;
}

void sender_watermarks::write(time_ms now) {
  for (const auto& sender : std::exchange(changed_, {})) {
    const auto& watermark = watermarks_.at(sender);
    const auto stream = encode_record(watermark.stream);
    auto out = msgpack_writer::with_capacity(stream.size() + watermark_overhead_bytes);
    write_array(out, stream, watermark.number, watermark.node ? std::optional{watermark.node} : std::nullopt);
    rows_.next[watermark_row(sender)] = std::move(out).take();
  }
  if (now < sweep_ms_) return;
  sweep_ms_ = now + watermark_sweep_ms;
  std::erase_if(watermarks_, [&](const auto& entry) {
    const auto& watermark = entry.second;
    if (now < watermark.stream.retain_until_ms + (watermark.number != 0 ? durable_memory_ms : 0)) return false;
    watermark_shares_.give_back(watermark.node);
    rows_.next[watermark_row(entry.first)] = {};
    return true;
  });
}

} // namespace hanse::internal
