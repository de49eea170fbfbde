#include "hanse/lab/record/history_check.hpp"

#include "hanse/crypto/identity.hpp"
#include "hanse/lab/search/contradiction.hpp"
#include "hanse/text/json/body_text.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/json/json_field.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <limits>
#include <nlohmann/json.hpp>

namespace hanse::app {
namespace {

nlohmann::json pairs_of(const nlohmann::json& object) {
  if (object.contains("$map")) return object["$map"];
  auto pairs = nlohmann::json::array();
  for (const auto& [key, item] : object.items()) pairs.push_back(nlohmann::json::array({key, item}));
  return pairs;
}

/// Returns one form for the values that a declared type converts into each other. A map becomes its pairs, an
/// identity "hk1…", and other bytes "0x…".
nlohmann::json as_returned(nlohmann::json value) {
  if (value.contains("$identity")) return value["$identity"];
  if (value.contains("$bytes")) value = "0x" + field(value, "$bytes");
  if (value.is_object() && !spelt_float(value)) value = pairs_of(value);
  if (value.is_array())
    for (auto& item : value) item = as_returned(std::move(item));
  const auto* text = value.get_ptr<const std::string*>();
  if (!text || !text->starts_with("0x")) return value;
  const auto data = from_hex(std::string_view{*text}.substr(2));
  if (!data) return value;
  const auto id = identity::decode(*data);
  return id ? to_string(*id) : "0x" + to_hex(*data);
}

sim::call_history comparable_calls(sim::call_history history) {
  for (auto& call : history) {
    for (auto& argument : call.arguments) argument = comparable(argument);
    call.result = comparable(call.result);
  }
  return history;
}

check_verdict inconclusive(const std::string& why) {
  return no_evidence(why + ", so there is nothing to check");
}

/// Refuses a linearizable history with writes, unless one of them has succeeded and some answer could have shown that.
judged<unit> check_evidence(const sim::call_history& history, const sim::object_model& model) {
  bool has_tried = false, has_written = false, has_looked = false;
  for (const auto& call : history) {
    has_tried = has_tried || call.operation != "read";
    if (call.outcome != sim::call_outcome::ok) continue;
    const auto after = model.step(model.initial, call); // nothing if the answer shows that the value has changed
    has_written = has_written || call.operation == "write" || after != model.initial;
    has_looked = has_looked || call.operation == "read" || !after || !model.step(*after, call);
  }
  if (has_tried && !has_written) return inconclusive("no write has succeeded in " + outcomes_in_words(history));
  if (!has_looked) return inconclusive("no read was answered in " + outcomes_in_words(history));
  return ok();
}

} // namespace

std::string comparable(const std::string& value) {
  if (value.find('{') == value.npos && value.find("0x") == value.npos) return value;
  const auto parsed = parse_json(value);
  return parsed ? to_line(as_returned(*parsed)) : value;
}

bool is_as_expected(const nlohmann::json& answer, const nlohmann::json& expect) {
  if (answer.contains("$bytes")) return as_returned(answer) == as_returned(expect);
  if (answer.is_object() && expect.is_array()) return is_as_expected(pairs_of(answer), expect);
  if (!answer.is_structured() || answer.type() != expect.type() || answer.size() != expect.size())
    return answer == expect;
  for (auto got = answer.begin(), wanted = expect.begin(); got != answer.end(); ++got, ++wanted)
    if ((answer.is_object() && got.key() != wanted.key()) || !is_as_expected(*got, *wanted)) return false;
  return true;
}

expected<sim::recorded_call> call_of_line(const nlohmann::json& line) {
  const auto member = [&](const char* key) {
    return line.is_object() && line.contains(key) ? line[key] : nlohmann::json{};
  };
  const auto is_time = [](const nlohmann::json& value) {
    return value.is_number_integer() && value.get<std::uint64_t>() <= std::numeric_limits<std::int64_t>::max() / 2;
  };
  const auto body = member("body"), reply = member("reply"), problem = member("error"), outcome = member("outcome");
  if (!is_time(member("at_us")) || !is_time(member("took_us")))
    return error{errc::bad_value, "a call needs at_us and took_us, in whole microseconds"};
  if (!body.is_array() || body.empty() || !body[0].is_string())
    return error{errc::bad_value, "the body of a call is a list that begins with the name of an operation"};
  if (!outcome.is_null() && outcome != "ok" && outcome != "failed" && outcome != "unknown")
    return error{errc::bad_value, "the outcome of a call is ok, failed or unknown"};
  sim::recorded_call call{.client = field(line, "from"), .operation = body[0].get<std::string>()};
  for (std::size_t i = 1; i < body.size(); ++i) call.arguments.push_back(to_line(body[i]));
  const bool is_nothing = reply.is_array() && reply.empty(); // as a handler in Python returns None
  call.result = is_nothing ? "null" : to_line(reply.is_array() && reply.size() == 1 ? reply[0] : reply);
  if (outcome == "failed")
    call.outcome = sim::call_outcome::failed;
  else if (outcome == "unknown" || !(problem.is_null() || problem == ""))
    call.outcome = sim::call_outcome::unknown;
  call.sent_us = member("at_us").get<std::int64_t>();
  call.answered_us = call.sent_us + member("took_us").get<std::int64_t>();
  call.due_us = is_time(member("due_us")) ? member("due_us").get<std::int64_t>() : call.sent_us;
  return call;
}

std::string call_in_words(const sim::recorded_call& call, call_times times) {
  const auto time = [&](std::int64_t at) {
    return times == call_times::of_run ? decimal_text(static_cast<double>(at) / 1000, 3) + " ms" : std::to_string(at);
  };
  auto text = call.client + ": " + call.operation;
  for (const auto& argument : call.arguments) text += ' ' + argument;
  return text + " returned " + call.result + " (sent at " + time(call.sent_us) + ", answered at " +
         time(call.answered_us) + ")";
}

std::size_t count_calls(const sim::call_history& history, sim::call_outcome outcome) {
  return static_cast<std::size_t>(std::ranges::count(history, outcome, &sim::recorded_call::outcome));
}

std::string outcomes_in_words(const sim::call_history& history) {
  const auto count = [&](sim::call_outcome outcome) { return std::to_string(count_calls(history, outcome)); };
  return std::to_string(history.size()) + " calls (" + count(sim::call_outcome::ok) + " answered, " +
         count(sim::call_outcome::failed) + " failed, " + count(sim::call_outcome::unknown) + " of unknown outcome)";
}

std::optional<sim::object_model> history_check::chosen_model() const {
  const auto first = json_document::parse(!initial.empty() ? initial : model == "counter" ? "0" : "null", {});
  if (!first) return {};
  const auto& value = first->root();
  if (model == "register") return sim::register_model(comparable(to_line(value)));
  if (model == "map") return sim::map_model(comparable(to_line(value)));
  if (!value.is_number_integer() || std::to_string(value.get<std::int64_t>()) != to_line(value)) return {};
  return sim::counter_model(value.get<std::int64_t>());
}

judged<unit> history_check::prepare(sim::call_history& history) const {
  if (count_calls(history, sim::call_outcome::ok) == 0)
    return inconclusive("none of its " + std::to_string(history.size()) + " calls was answered");
  for (auto& call : history)
    if (const auto name = renamed.find(call.operation); name != renamed.end()) call.operation = name->second;
  const auto written = jepsen.empty() ? ok() : replace_file(jepsen, sim::write_jepsen(history, keys()));
  if (!written) return could_not_run(written.error());
  return ok();
}

judged<sim::linearizability_report> history_check::judge(const sim::call_history& recorded,
                                                         const std::function<bool()>& is_cancelled) const {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{seconds};
  const auto stop = [&] { return std::chrono::steady_clock::now() >= deadline || (is_cancelled && is_cancelled()); };
  const auto history = comparable_calls(recorded);
  const auto object = *chosen_model();
  const auto report = sim::check_linearizable(history, object, {.stop = stop});
  if (!report) return could_not_run(report.error());
  if (report->verdict == sim::linearizable::yes) HANSE_CHECK(check_evidence(history, object));
  return report;
}

sim::call_history history_check::contradiction(const sim::call_history& history, std::size_t culprit) const {
  constexpr std::size_t shown_max = 12; // more do not fit on a screen
  const auto numbers = sim::contradicting_calls(comparable_calls(history), *chosen_model(), culprit);
  if (numbers.size() < 2 || numbers.size() > shown_max) return {history[culprit]};
  sim::call_history calls;
  for (const auto i : numbers) calls.push_back(history[i]);
  return calls;
}

std::string contradiction_in_words(const sim::call_history& calls, call_times times) {
  if (calls.size() < 2) return {};
  std::string text = "These answers contradict each other:\n";
  for (const auto& call : calls) text += "  " + printable(call_in_words(call, times), 200) + '\n';
  return text;
}

} // namespace hanse::app
