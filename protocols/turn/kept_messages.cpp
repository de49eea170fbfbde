// See internal/kept_messages.hpp. The stored envelope has the row's number as its id, which overflow_rows.hpp needs.
#include "hanse/protocols/turn/internal/kept_messages.hpp"

#include "hanse/protocols/turn/internal/overflow_rows.hpp"
#include "hanse/protocols/turn/internal/stored_answers.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr std::size_t kept_overhead_bytes = 512; ///< about what the rows of a message take beside its body

std::string kept_call_prefix(const identity& asker, const question_id& call_id) {
  return row_key(row_kind::index, as_text(asker.wire()), sortable(call_id.conversation), sortable(call_id.index));
}

/// Returns no key unless the message is a durable call.
std::string kept_call_row(const envelope& message, const std::string& row) {
  if (message.kind != message_kind::ask) return {};
  const auto call = read_call(message.body.view());
  const auto call_id = call ? arrived_call_of(message, call->header) : question_id{};
  return call_id ? kept_call_prefix(message.source, call_id) + row : std::string{};
}

} // namespace

std::int64_t kept_cost(const envelope& message) {
  return static_cast<std::int64_t>(kept_overhead_bytes + message.body.size());
}

expected<unit> keep_message(engine_state& state, const std::string& prefix, std::uint64_t number, const inbound& in) {
  HANSE_CHECK(state.check_share(in.sender_node, static_cast<std::size_t>(kept_cost(in.message))));
  auto message = in.message;
  const auto id = std::exchange(message.id, number);
  if (message.stream) message.stream->deps.clear();
  for (auto& [key, value] : overflow_rows_of(message)) state.replace(std::move(key), 0, std::move(value));
  const auto node = in.peer ? std::optional{in.peer} : std::nullopt;
  auto row = prefix + sortable(number);
  if (auto found_by = kept_call_row(message, row); !found_by.empty())
    state.replace(std::move(found_by), 0, encode_array());
  state.replace(std::move(row), 0, encode_array(id, node, hanse::encode(head_of(std::move(message)))));
  return state.change_share(in.peer, kept_cost(in.message));
}

expected<kept_message> read_kept_message(const turn_rows& rows, std::string row, byte_view value) {
  message_id id = 0;
  std::optional<identity> node;
  shared_bytes wire;
  msgpack_reader in{value};
  read_array(in, id, node, field(wire, envelope_size_max));
  HANSE_CHECK(in.finish());
  HANSE_TRY(auto head, decode_envelope(wire));
  kept_message kept{std::move(row), head.id, {}};
  HANSE_TRY(kept.in.message, with_overflow(std::move(head), rows));
  kept.in.message.id = id;
  kept.in.peer = node.value_or(identity{});
  kept.in.was_kept = true;
  return kept;
}

expected<std::optional<kept_message>> next_kept_message(const turn_rows& rows, const std::string& prefix,
                                                        std::uint64_t after) {
  HANSE_TRY(auto found, rows.scan(prefix, prefix + sortable(after + 1), 1));
  if (found.empty()) return std::optional<kept_message>{};
  HANSE_TRY(auto kept, read_kept_message(rows, std::move(found.front().first), found.front().second));
  return std::optional{std::move(kept)};
}

expected<std::optional<kept_message>> find_kept_call(const turn_rows& rows, const identity& asker,
                                                     const question_id& call_id) {
  const auto prefix = kept_call_prefix(asker, call_id);
  HANSE_TRY(const auto found, rows.scan(prefix, {}, 1));
  if (found.empty()) return std::optional<kept_message>{};
  auto row = found.front().first.substr(prefix.size());
  HANSE_TRY(const auto stored, rows.get(row));
  if (stored.empty()) return std::optional<kept_message>{}; // the engine has run on a node of 0.5 meanwhile
  HANSE_TRY(auto kept, read_kept_message(rows, std::move(row), stored));
  return std::optional{std::move(kept)};
}

expected<unit> set_unawaited(engine_state& state, const kept_message& call) {
  const auto row = kept_call_row(call.in.message, call.row);
  return row.empty() ? ok() : state.overwrite(row, encode_array(true));
}

expected<bool> is_unawaited(const turn_rows& rows, const kept_message& kept) {
  const auto row = kept_call_row(kept.in.message, kept.row);
  if (row.empty()) return false;
  HANSE_TRY(const auto stored, rows.get(row));
  return stored == encode_array(true);
}

expected<unit> erase_kept_message(engine_state& state, const kept_message& kept) {
  auto stored = kept.in.message;
  stored.id = kept.number;
  for (auto& row : overflow_keys_of(stored)) HANSE_CHECK(state.write(std::move(row), {}));
  HANSE_CHECK(state.write(kept.row, {}));
  if (auto found_by = kept_call_row(stored, kept.row); !found_by.empty())
    HANSE_CHECK(state.write(std::move(found_by), {}));
  return state.change_share(kept.in.peer, -kept_cost(kept.in.message));
}

inbound without_arguments(const inbound& request) {
  inbound bare{request.message};
  const auto& body = request.message.body;
  const auto header_size = body.size() - split_call(body.view()).arguments.size();
  bare.message.body = shared_bytes::copy_of(body.view().first(header_size));
  bare.peer = request.peer;
  bare.sender_node = request.sender_node;
  return bare;
}

} // namespace hanse::internal
