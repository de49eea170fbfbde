// See internal/packed_objects.hpp. A message is [id, node, envelope without a body, body, number, is_unawaited]. An
// object is [born, state, [[name, due_ms, message]…], promised, waiting].
#include "hanse/protocols/turn/internal/packed_objects.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr std::size_t packed_parts_max = codec_tokens_max / 8; ///< timers and messages of one object

constexpr auto packed_timer_fields = [](auto& t, const auto& f) {
  f(field(t.name, object_key_size_max), t.due_ms, field(t.message, body_size_max));
};

std::vector<bytes> encode_each(const std::vector<carried_message>& messages) {
  std::vector<bytes> encoded;
  encoded.reserve(messages.size());
  for (const auto& m : messages) encoded.push_back(encode(m));
  return encoded;
}

expected<std::vector<carried_message>> decode_each(const std::vector<byte_view>& encoded) {
  std::vector<carried_message> messages;
  for (const auto wire : encoded) {
    HANSE_TRY(messages.emplace_back(), decode_carried_message(wire));
  }
  return messages;
}

std::string timer_rows_of(std::string_view key) {
  return row_key(row_kind::timer, object_timer_prefix(key));
}

} // namespace

bytes encode(const carried_message& carried) {
  auto head = carried.in.message;
  const auto id = std::exchange(head.id, 1);
  const auto body = std::exchange(head.body, {});
  if (head.stream) head.stream->deps.clear();
  const auto node = carried.in.peer ? std::optional{carried.in.peer} : std::nullopt;
  return encode_array(id, node, hanse::encode(head), body, carried.number, carried.is_unawaited);
}

expected<carried_message> decode_carried_message(byte_view wire) {
  carried_message carried;
  message_id id = 0;
  std::optional<identity> node;
  shared_bytes head, body;
  msgpack_reader in{wire, SIZE_MAX};
  read_array(in, id, node, field(head, envelope_size_max), field(body, wire.size()), carried.number,
             carried.is_unawaited);
  HANSE_CHECK(in.finish());
  HANSE_TRY(carried.in.message, decode_envelope(head));
  carried.in.message.id = id;
  carried.in.message.body = std::move(body);
  carried.in.peer = node.value_or(identity{});
  carried.in.was_kept = true;
  return carried;
}

bytes encode(const packed_object& o) {
  return encode_array(o.born, o.state, list_of(o.timers, packed_parts_max, packed_timer_fields),
                      encode_each(o.promised), encode_each(o.waiting));
}

expected<packed_object> decode_packed_object(byte_view wire) {
  packed_object o;
  std::vector<byte_view> promised, waiting;
  msgpack_reader in{wire, SIZE_MAX};
  read_array(in, o.born, field(o.state, body_size_max), list_of(o.timers, packed_parts_max, packed_timer_fields),
             list_of(promised, packed_parts_max, wire.size()), list_of(waiting, packed_parts_max, wire.size()));
  HANSE_CHECK(in.finish());
  HANSE_TRY(o.promised, decode_each(promised));
  HANSE_TRY(o.waiting, decode_each(waiting));
  return o;
}

expected<bool> object_packer::has_workflow(std::string_view key) const {
  HANSE_TRY(const auto first,
            rows_.scan(row_key(row_kind::timer, object_timer(key, object_part::conversation)), {}, 1));
  return !first.empty();
}

expected<std::optional<packed_object>> object_packer::pack(std::string_view key, std::size_t size_max) const {
  HANSE_TRY(const auto stored, rows_.get(object_row(key, object_part::head)));
  HANSE_TRY(auto head, decode_object_head(stored));
  packed_object o{head.born, std::move(head.state)};
  auto size = o.state.size();
  const auto fits = [&] {
    return size <= size_max && o.timers.size() + o.promised.size() + o.waiting.size() <= packed_parts_max;
  };
  const auto timers = row_key(row_kind::timer, object_timer(key, object_part::timer));
  for (std::string from; fits();) {
    HANSE_TRY(const auto next, rows_.scan(timers, from, 1));
    if (next.empty()) break;
    const auto& [row, value] = next.front();
    HANSE_TRY(auto timer, engine_state::decode_timer(value));
    o.timers.push_back({row.substr(timers.size()), timer.due_ms, std::move(timer.body)});
    size += row.size() + value.size();
    from = row + '\0';
  }
  for (std::uint64_t after = 0; fits();) {
    HANSE_TRY(auto kept, next_kept_message(rows_, object_row(key, object_part::promise), after));
    if (!kept) break;
    after = kept->number;
    size += static_cast<std::size_t>(kept_cost(kept->in.message));
    o.promised.push_back({std::move(kept->in), after});
  }
  for (std::uint64_t after = 0; fits();) {
    HANSE_TRY(auto kept, next_waiting_message(rows_, key, after));
    if (!kept) break;
    after = kept->number;
    HANSE_TRY(const auto is_cancelled, objects_.is_cancelled(key, *kept));
    HANSE_TRY(const auto has_no_asker, is_unawaited(rows_, *kept));
    size += static_cast<std::size_t>(kept_cost(kept->in.message));
    if (!is_cancelled) o.waiting.push_back({std::move(kept->in), 0, has_no_asker});
  }
  return fits() ? std::optional{std::move(o)} : std::nullopt;
}

expected<std::vector<carried_message>> object_packer::take_waiting(std::string_view key) {
  for (std::vector<carried_message> taken;;) {
    HANSE_TRY(auto kept, next_waiting_message(rows_, key, 0));
    if (!kept) return taken;
    HANSE_TRY(const auto has_no_asker, is_unawaited(rows_, *kept));
    HANSE_CHECK(objects_.take_back(key, *kept));
    taken.push_back({std::move(kept->in), 0, has_no_asker});
  }
}

expected<unit> object_packer::erase(std::string_view key) {
  HANSE_CHECK(take_waiting(key));
  for (std::uint64_t after = 0;;) {
    HANSE_TRY(const auto kept, next_kept_message(rows_, object_row(key, object_part::promise), after));
    if (!kept) break;
    after = kept->number;
    HANSE_CHECK(erase_kept_message(state_, *kept));
  }
  HANSE_TRY(const auto timers, rows_.scan(timer_rows_of(key)));
  for (const auto& timer : timers) HANSE_CHECK(state_.cancel_timer(std::string_view{timer.first}.substr(1)));
  return state_.write(object_row(key, object_part::head), {});
}

expected<unit> object_packer::unpack(std::string_view key, const packed_object& o) {
  HANSE_TRY(const auto later, o.waiting.empty() ? std::vector<carried_message>{} : take_waiting(key));
  HANSE_TRY(const auto stored, rows_.get(object_row(key, object_part::head)));
  HANSE_TRY(const auto here, decode_object_head(stored));
  state_.replace(object_row(key, object_part::head), stored.size(),
                 encode(object_head{o.born, here.postponed, o.state}));
  header_.last_number = std::max(header_.last_number, o.born); // its successor must differ from it
  for (const auto& [name, due_ms, message] : o.timers)
    HANSE_CHECK(timers_.set_at(object_timer(key, object_part::timer, name), due_ms, message.view()));
  for (const auto& promise : o.promised) {
    HANSE_CHECK(keep_message(state_, object_row(key, object_part::promise), promise.number, promise.in));
    header_.last_number = std::max(header_.last_number, promise.number);
  }
  for (const auto* messages : {&o.waiting, &later})
    for (const auto& m : *messages) HANSE_CHECK(objects_.put_back(key, m.in, m.is_unawaited));
  return ok();
}

} // namespace hanse::internal
