#include "hanse/program/commands/sim/check_command.hpp"

#include "hanse/common/base/text_file.hpp"
#include "hanse/common/base/text_table.hpp"
#include "hanse/common/json/json_document.hpp"
#include "hanse/lab/record/history_check.hpp"

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include <sstream>

namespace hanse::app {
namespace {

constexpr std::size_t history_bytes_max = std::size_t{1} << 30;

struct check_arguments : history_check {
  std::string file;
  std::vector<std::string> renames; ///< OLD=NEW
};

expected<sim::call_history> read_call_lines(const std::string& text) {
  sim::call_history history;
  std::istringstream lines{text};
  std::size_t number = 1;
  for (std::string line; std::getline(lines, line); ++number) {
    if (line.find_first_not_of(" \t\r") == line.npos) continue;
    const auto document = json_document::parse(line, {}, history_bytes_max);
    auto call = document ? call_of_line(document->root()) : document.error();
    if (!call) return error{errc::bad_value, "line " + std::to_string(number) + ": " + call.error().detail};
    history.push_back(*std::move(call));
  }
  return history;
}

expected<sim::call_history> read_call_history(const check_arguments& a) try {
  HANSE_TRY(const auto text, read_text_file(a.file, history_bytes_max));
  const auto first_key = text.find_first_not_of("{ \t\r\n");
  const bool is_json = first_key != text.npos && text[first_key] == '"';
  return is_json ? read_call_lines(text) : sim::read_jepsen(text, a.keys());
} catch (const std::bad_alloc&) {
  return error{errc::too_long, a.file + ": too large for the memory of this process"};
}

void print_verdict(command_context& c, const sim::call_history& history, const sim::linearizability_report& report,
                   const history_check& check) {
  const bool holds = report.verdict == sim::linearizable::yes, broken = report.verdict == sim::linearizable::no;
  const std::string verdict = holds ? "linearizable" : broken ? "not linearizable" : "unknown";
  nlohmann::json result{{"verdict", verdict},
                        {"answered", count_calls(history, sim::call_outcome::ok)},
                        {"failed", count_calls(history, sim::call_outcome::failed)},
                        {"unknown", count_calls(history, sim::call_outcome::unknown)}};
  if (broken) result["culprit"] = report.culprit + 1;
  c.print(result, [&] {
    c.out << verdict << ": " << outcomes_in_words(history) << "\n";
    if (broken)
      c.out << "No order explains call " << report.culprit + 1 << ", by "
            << printable(call_in_words(history[report.culprit])) << "\n"
            << contradiction_in_words(check.contradiction(history, report.culprit));
    else if (!holds)
      c.out << "The search ran out of time or memory. Give it more --seconds, or record fewer calls at once.\n";
  });
  if (!holds) c.exit_code = exit_failed;
}

void check_history_file(command_context& c, check_arguments a) {
  if (!a.chosen_model()) return c.usage_error("--initial takes a JSON value, and for a counter an integer");
  for (const auto& pair : a.renames) {
    const auto equals = pair.find('=');
    if (equals == pair.npos) return c.usage_error("--rename takes OLD=NEW, such as put=write");
    a.renamed.emplace(pair.substr(0, equals), pair.substr(equals + 1));
  }
  auto history = read_call_history(a);
  if (!history) return c.fail("read " + a.file, history.error());
  const auto prepared = a.prepare(*history);
  const auto report = prepared ? a.judge(*history) : prepared.error();
  if (!report) return c.fail("check " + a.file, report.error());
  print_verdict(c, *history, *report, a);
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
  command->add_option("--rename", a->renames, "OLD=NEW: take an operation for one of the model, such as put=write")
      ->allow_extra_args(false);
  command->add_option("--seconds", a->seconds, "How long to search at most")->capture_default_str();
  command->add_option("--jepsen", a->jepsen, "Also write the history to this file, in Jepsen's form");
  command->footer("Exit status 1 if the history is not linearizable, or if that is unknown.\n\n"
                  "Example:\n  hanse sim check history.jsonl --model map");
  command->callback([&context, a] { check_history_file(context, *a); });
}

} // namespace hanse::app
