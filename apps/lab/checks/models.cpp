// The models of linearizability.hpp: a register, a map and a counter.
#include "hanse/lab/checks/linearizability.hpp"

#include <charconv>

namespace hanse::sim {

namespace {

bool is_call_of(const recorded_call& call, std::string_view operation, std::size_t arguments) {
  return call.operation == operation && call.arguments.size() == arguments;
}

error call_outside_model(const recorded_call& call, const std::string& known) {
  return {errc::bad_value, "the model knows " + known + ", but not \"" + call.operation + "\" with " +
                               std::to_string(call.arguments.size()) +
                               " arguments; in a scenario, \"ignore\" leaves such calls out"};
}

std::optional<std::string> state_if(bool fits, const std::string& state) {
  return fits ? std::optional{state} : std::nullopt;
}

/// Looks at the last arguments only, so it also serves one key of a map.
std::optional<std::string> register_step(const std::string& state, const recorded_call& call) {
  const bool any_result = call.outcome == call_outcome::unknown;
  if (call.operation == "read") return state_if(any_result || call.result == state, state);
  if (call.operation == "write") return call.arguments.back();
  const bool swaps = state == call.arguments[call.arguments.size() - 2];
  return state_if(any_result || swaps == (call.result != "false"), swaps ? call.arguments.back() : state);
}

expected<call_scope> register_scope(const recorded_call& call, std::size_t keys) {
  if (!is_call_of(call, "read", keys) && !is_call_of(call, "write", keys + 1) && !is_call_of(call, "cas", keys + 2))
    return call_outside_model(call, keys ? "read KEY, write KEY VALUE and cas KEY OLD NEW"
                                         : "read, write VALUE and cas OLD NEW");
  const bool refused_cas = call.operation == "cas" && call.outcome == call_outcome::ok && call.result == "false";
  return call_scope{keys ? call.arguments.front() : "", call.operation == "read" || refused_cas};
}

std::optional<std::int64_t> counter_value(const std::string& text) {
  std::int64_t value = 0;
  const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (failure != std::errc{} || end != text.data() + text.size()) return {};
  return value;
}

std::optional<std::string> counter_step(const std::string& state, const recorded_call& call) {
  if (call.operation == "read") return register_step(state, call);
  const auto wrapping = [](const std::string& text) { return static_cast<std::uint64_t>(*counter_value(text)); };
  const auto sum = std::to_string(static_cast<std::int64_t>(wrapping(state) + wrapping(call.arguments.front())));
  return state_if(call.outcome == call_outcome::unknown || !counter_value(call.result) || call.result == sum, sum);
}

expected<call_scope> counter_scope(const recorded_call& call) {
  if (is_call_of(call, "read", 0)) return call_scope{.read_only = true};
  if (!is_call_of(call, "add", 1)) return call_outside_model(call, "read and add NUMBER");
  if (!counter_value(call.arguments.front())) return error{errc::bad_value, call.arguments.front() + " is no integer"};
  return call_scope{};
}

} // namespace

object_model register_model(std::string initial) {
  return {std::move(initial), register_step, [](const recorded_call& call) { return register_scope(call, 0); }};
}

object_model map_model(std::string initial) {
  return {std::move(initial), register_step, [](const recorded_call& call) { return register_scope(call, 1); }};
}

object_model counter_model(std::int64_t initial) {
  return {std::to_string(initial), counter_step, counter_scope};
}

} // namespace hanse::sim
