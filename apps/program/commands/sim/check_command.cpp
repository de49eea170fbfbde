#include "hanse/program/commands/sim/check_command.hpp"

#include "hanse/program/base/text_file.hpp"
#include "hanse/program/base/text_table.hpp"
#include "hanse/program/control/json_document.hpp"
#include "hanse/sim/checks/jepsen.hpp"
#include "hanse/sim/checks/linearizability.hpp"

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <limits>
#include <sstream>

namespace hanse::app {
namespace {

constexpr std::size_t history_bytes_max = std::size_t{1} << 30;

struct check_arguments {
  std::string file, model, initial, jepsen;
  std::vector<std::string> renamed;
  std::uint32_t seconds = 60;

  sim::history_keys keys() const {
    return model == "map" ? sim::history_keys::first_argument : sim::history_keys::none;
  }
};

/// Reads one line that the step `load` wrote. A call that ended with an error may still have taken effect, unless the
/// line says that it failed.
expected<sim::recorded_call> call_of_line(const std::string& text) {
  HANSE_TRY(const auto document, json_document::parse(text, {}, history_bytes_max));
  const auto member = [&](const char* key) {
    const auto& line = document.root();
    return line.is_object() && line.contains(key) ? line[key] : nlohmann::json{};
  };
  const auto is_time = [](const nlohmann::json& value) {
    return value.is_number_unsigned() && value.get<std::uint64_t>() <= std::numeric_limits<std::int64_t>::max() / 2;
  };
  const auto body = member("body"), reply = member("reply"), problem = member("error"), outcome = member("outcome");
  if (!is_time(member("at_us")) || !is_time(member("took_us")))
    return error{errc::bad_value, "a call needs at_us and took_us, in whole microseconds"};
  if (!body.is_array() || body.empty() || !body[0].is_string())
    return error{errc::bad_value, "the body of a call is a list that begins with the name of an operation"};
  if (!outcome.is_null() && outcome != "ok" && outcome != "failed" && outcome != "unknown")
    return error{errc::bad_value, "the outcome of a call is ok, failed or unknown"};
  sim::recorded_call call{.client = field(document.root(), "from"), .operation = body[0].get<std::string>()};
  for (std::size_t i = 1; i < body.size(); ++i) call.arguments.push_back(to_line(body[i]));
  call.result = to_line(reply.is_array() && reply.size() == 1 ? reply[0] : reply);
  if (outcome == "failed")
    call.outcome = sim::call_outcome::failed;
  else if (outcome == "unknown" || !(problem.is_null() || problem == ""))
    call.outcome = sim::call_outcome::unknown;
  call.sent_us = member("at_us").get<std::int64_t>();
  call.answered_us = call.sent_us + member("took_us").get<std::int64_t>();
  call.due_us = is_time(member("due_us")) ? member("due_us").get<std::int64_t>() : call.sent_us;
  return call;
}

expected<sim::call_history> read_call_lines(const std::string& text) {
  sim::call_history history;
  std::istringstream lines{text};
  std::size_t number = 1;
  for (std::string line; std::getline(lines, line); ++number) {
    if (line.find_first_not_of(" \t\r") == line.npos) continue;
    auto call = call_of_line(line);
    if (!call) return error{errc::bad_value, "line " + std::to_string(number) + ": " + call.error().detail};
    history.push_back(*std::move(call));
  }
  return history;
}

expected<sim::call_history> read_call_history(const check_arguments& a) {
  HANSE_TRY(const auto text, read_text_file(a.file, history_bytes_max));
  const auto first_key = text.find_first_not_of("{ \t\r\n");
  const bool is_json = first_key != text.npos && text[first_key] == '"';
  HANSE_TRY(auto history, is_json ? read_call_lines(text) : sim::read_jepsen(text, a.keys()));
  if (std::ranges::count(history, sim::call_outcome::ok, &sim::recorded_call::outcome) == 0)
    return error{errc::bad_value,
                 "none of its " + std::to_string(history.size()) + " calls was answered, so there is nothing to check"};
  for (auto& call : history) {
    const auto renames = [&](const std::string& pair) { return pair.starts_with(call.operation + '='); };
    if (const auto pair = std::ranges::find_if(a.renamed, renames); pair != a.renamed.end())
      call.operation = pair->substr(call.operation.size() + 1);
  }
  return history;
}

std::optional<sim::object_model> chosen_model(const check_arguments& a) {
  const auto initial = json_document::parse(!a.initial.empty() ? a.initial : a.model == "counter" ? "0" : "null", {});
  if (!initial) return {};
  const auto& value = initial->root();
  if (a.model == "register") return sim::register_model(to_line(value));
  if (a.model == "map") return sim::map_model(to_line(value));
  if (!value.is_number_integer() || std::to_string(value.get<std::int64_t>()) != to_line(value)) return {};
  return sim::counter_model(value.get<std::int64_t>());
}

std::string call_in_words(const sim::recorded_call& call) {
  auto text = call.client + ": " + call.operation;
  for (const auto& argument : call.arguments) text += ' ' + argument;
  return text + " returned " + call.result + " (sent at " + std::to_string(call.sent_us) + ", answered at " +
         std::to_string(call.answered_us) + ")";
}

void print_verdict(command_context& c, const sim::call_history& history, const sim::linearizability_report& report) {
  const auto count = [&](sim::call_outcome kind) {
    return std::ranges::count(history, kind, &sim::recorded_call::outcome);
  };
  const bool holds = report.verdict == sim::linearizable::yes, broken = report.verdict == sim::linearizable::no;
  const std::string verdict = holds ? "linearizable" : broken ? "not linearizable" : "unknown";
  const auto answered = count(sim::call_outcome::ok), failed = count(sim::call_outcome::failed),
             unknown = count(sim::call_outcome::unknown);
  nlohmann::json result{{"verdict", verdict}, {"answered", answered}, {"failed", failed}, {"unknown", unknown}};
  if (broken) result["culprit"] = report.culprit + 1;
  c.print(result, [&] {
    c.out << verdict << ": " << history.size() << " calls (" << answered << " answered, " << failed << " failed, "
          << unknown << " of unknown outcome)\n";
    if (broken)
      c.out << "No order explains call " << report.culprit + 1 << ", by "
            << printable(call_in_words(history[report.culprit])) << "\n";
    else if (!holds)
      c.out << "The search ran out of time or memory. Give it more --seconds, or record fewer calls at once.\n";
  });
  if (!holds) c.exit_code = exit_failed;
}

void check_history_file(command_context& c, const check_arguments& a) {
  const auto model = chosen_model(a);
  if (!model) return c.usage_error("--initial takes a JSON value, and for a counter an integer");
  for (const auto& pair : a.renamed)
    if (pair.find('=') == pair.npos) return c.usage_error("--rename takes OLD=NEW, such as put=write");
  const auto history = read_call_history(a);
  if (!history) return c.fail("read " + a.file, history.error());
  if (!a.jepsen.empty())
    if (const auto written = replace_file(a.jepsen, sim::write_jepsen(*history, a.keys())); !written)
      return c.fail("write the history", written.error());
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{a.seconds};
  const auto report =
      sim::check_linearizable(*history, *model, {.stop = [&] { return std::chrono::steady_clock::now() >= deadline; }});
  if (!report) return c.fail("check " + a.file, report.error());
  print_verdict(c, *history, *report);
}

} // namespace

void add_check_command(CLI::App& sim, command_context& context) {
  auto* command = sim.add_subcommand("check", "Say whether a history of calls is linearizable");
  auto a = std::make_shared<check_arguments>();
  command->add_option("HISTORY", a->file, "What the step load wrote, or a history of Jepsen")->required();
  command->add_option("--model", a->model, "What the calls went to")
      ->required()
      ->check(CLI::IsMember({"register", "map", "counter"}));
  command->add_option("--initial", a->initial,
                      "The value before any write, as JSON; by default null, or 0 for a counter");
  command->add_option("--rename", a->renamed, "OLD=NEW: take an operation for one of the model, such as put=write")
      ->allow_extra_args(false);
  command->add_option("--seconds", a->seconds, "How long to search at most")->capture_default_str();
  command->add_option("--jepsen", a->jepsen, "Also write the history to this file, in Jepsen's form");
  command->footer("Exit status 1 if the history is not linearizable, or if that is unknown.\n\n"
                  "Example:\n  hanse sim check history.jsonl --model map");
  command->callback([&context, a] { check_history_file(context, *a); });
}

} // namespace hanse::app
