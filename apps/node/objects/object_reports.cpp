// See object_reports.hpp.
#include "hanse/node/objects/object_reports.hpp"

#include "hanse/node/objects/failed_messages.hpp"
#include "hanse/node/objects/remembered_exports.hpp"
#include "hanse/text/json/body_text.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr std::size_t objects_per_page = 128;           ///< their list fits a message to an operator's node
constexpr std::size_t workflows_per_page = 6;           ///< likewise, although each may wait for a thousand engines
constexpr std::size_t state_bytes_per_page = 64 * 1024; ///< then a page takes no further state

waiting_workflow describe_workflow(const waiting_conversation& c) {
  return {c.number, c.since_ms, c.timeout_at_ms, c.key, c.handler, c.waits_for, c.unreached};
}

/// C++ stores a struct as the list of its fields. A part that does not fit its type stays as it is.
json with_field_names(json value, const json& type) {
  if (!value.is_array() || !type.is_object()) return value;
  if (type.contains("list"))
    for (auto& item : value) item = with_field_names(std::move(item), type["list"]);
  if (type.contains("map"))
    for (auto& pair : value) pair = with_field_names(std::move(pair), {{"tuple", type["map"]}});
  if (type.contains("tuple"))
    for (std::size_t i = 0; i < std::min(value.size(), type["tuple"].size()); ++i)
      value[i] = with_field_names(std::move(value[i]), type["tuple"][i]);
  if (!type.contains("fields") || type["fields"].size() < value.size()) return value;
  auto named = json::object();
  for (std::size_t i = 0; i < value.size(); ++i) {
    const auto& field = type["fields"][i];
    named[field["name"].get<std::string>()] = with_field_names(value[i], field["type"]);
  }
  return named.size() == value.size() ? named : value;
}

std::vector<unanswered_message> describe_kept(const std::vector<stored_object::message>& messages) {
  std::vector<unanswered_message> list;
  for (const auto& m : messages) list.push_back({m.sender, m.since_ms});
  return list;
}

} // namespace

expected<engine_objects_request::reply> list_objects(node& n, const identity& engine, const page_of_objects& r) {
  HANSE_TRY(const auto keys, object_keys(n, engine, r.prefix, r.after ? *r.after + '\1' : "", objects_per_page));
  engine_objects_request::reply answer{keys};
  if (keys.size() == objects_per_page) answer.continue_after = keys.back();
  return answer;
}

expected<engine_states_request::reply> list_object_states(node& n, const identity& engine,
                                                          const engine_states_request& r) {
  HANSE_TRY(const auto keys, object_keys(n, engine, r.prefix, r.after ? *r.after + '\1' : "", objects_per_page));
  engine_states_request::reply answer;
  std::vector<object_state> page;
  std::size_t size = 0, count = 0;
  for (; count < keys.size() && size < state_bytes_per_page; ++count) {
    HANSE_TRY(const auto stored, read_object_state(n, engine, keys[count]));
    if (stored.empty()) continue;
    HANSE_TRY(auto state, body_to_json(stored));
    answer.states.push_back({keys[count], std::move(state)});
    if (r.digests)
      answer.states.back().digest = to_bytes(as_byte_view(digest_of_state(stored)));
    else
      page.push_back({keys[count], stored});
    size += stored.size();
  }
  note_exported(n, engine, page, !r.after);
  if (count < keys.size() || count == objects_per_page) answer.continue_after = keys[count - 1];
  return answer;
}

expected<engine_waiting_request::reply> list_conversations(node& n, const identity& engine, std::uint64_t after) {
  HANSE_TRY(const auto waiting, waiting_conversations(n, engine, after, workflows_per_page));
  engine_waiting_request::reply answer;
  for (const auto& c : waiting) answer.conversations.push_back(describe_workflow(c));
  if (waiting.size() == workflows_per_page) answer.continue_after = waiting.back().number;
  return answer;
}

expected<engine_object_request::reply> show_object(node& n, const identity& engine, const engine_object_request& r) {
  HANSE_TRY(const auto found, read_object(n, engine, r.key));
  engine_object_request::reply answer{.key = r.key,
                                      .since_ms = found.since_ms,
                                      .promised = describe_kept(found.promised),
                                      .postponed = describe_kept(found.postponed)};
  if (!found.state.empty()) {
    HANSE_TRY(answer.state, body_to_json(found.state));
    if (!found.state_type.empty()) answer.named_state = with_field_names(answer.state, json::parse(found.state_type));
  }
  if (found.failed) answer.failed = describe_failed(*found.failed);
  for (const auto& t : found.timers) answer.timers.push_back({t.name, t.handler, t.due_ms});
  for (const auto& c : found.conversations) answer.conversations.push_back(describe_workflow(c));
  if (r.erase) {
    HANSE_CHECK(erase_object(n, engine, r.key));
    answer.erased = true;
  } else if (r.end_waiting) {
    std::size_t ended = 0;
    for (const auto& c : found.conversations) {
      const auto done = end_conversation(n, engine, c.number);
      if (done.code() != errc::not_found) HANSE_CHECK(done);
      ended += done ? 1 : 0;
    }
    answer.ended = ended;
  }
  return answer;
}

} // namespace hanse::app
