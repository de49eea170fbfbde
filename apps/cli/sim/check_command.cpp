#include "hanse/cli/sim/check_command.hpp"

#include "hanse/lab/checks/jepsen.hpp"
#include "hanse/lab/record/history_check.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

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

/// Returns a history for each test in the file.
expected<std::vector<sim::call_history>> read_call_histories(const check_arguments& a) try {
  HANSE_TRY(const auto text, read_text_file(a.file, history_bytes_max));
  const auto first_key = text.find_first_not_of("{ \t\r\n");
  if (first_key == text.npos || text[first_key] != '"') return sim::read_jepsen_tests(text, a.keys());
  std::vector<sim::call_history> one(1);
  HANSE_TRY(one.front(), read_call_lines(text));
  return one;
} catch (const std::bad_alloc&) {
  return error{errc::too_long, a.file + ": too large for the memory of this process"};
}

/// The verdict on a history, for programs and for people.
struct history_verdict {
  nlohmann::json result;
  std::string text;
};

/// If tests differ, the verdict that comes later in this list counts.
constexpr std::array history_verdicts{"linearizable", "inconclusive", "unknown", "not linearizable"};

history_verdict verdict_with_counts(const std::string& verdict, const sim::call_history& history) {
  return {{{"verdict", verdict},
           {"answered", count_calls(history, sim::call_outcome::ok)},
           {"failed", count_calls(history, sim::call_outcome::failed)},
           {"unknown", count_calls(history, sim::call_outcome::unknown)}},
          verdict + ": " + outcomes_in_words(history) + '\n'};
}

judged<history_verdict> judge_history(sim::call_history& history, const history_check& check) {
  HANSE_CHECK(check.prepare(history));
  HANSE_TRY(const auto report, check.judge(history));
  if (report.verdict == sim::linearizable::yes) return verdict_with_counts("linearizable", history);
  if (report.verdict != sim::linearizable::no) {
    auto unknown = verdict_with_counts("unknown", history);
    unknown.text += "The search ran out of time or memory. Give it more --seconds, or record fewer calls at once.\n";
    return unknown;
  }
  auto broken = verdict_with_counts("not linearizable", history);
  broken.result["culprit"] = report.culprit + 1;
  broken.text += "No order explains call " + std::to_string(report.culprit + 1) + ", by " +
                 printable(call_in_words(history[report.culprit])) + '\n' +
                 contradiction_in_words(check.contradiction(history, report.culprit));
  return broken;
}

/// Judges each test by itself. A test without evidence must not hide the failure of a later one.
judged<history_verdict> judge_tests(std::vector<sim::call_history>& tests, const history_check& check) {
  auto all = verdict_with_counts("linearizable", {});
  all.text.clear();
  const auto rank = [](const history_verdict& v) {
    return std::ranges::find(history_verdicts, v.result.at("verdict").get<std::string>());
  };
  for (std::size_t i = 0; i < tests.size(); ++i) {
    const auto name = "test " + std::to_string(i + 1) + " of " + std::to_string(tests.size()) + ": ";
    const auto judgement = judge_history(tests[i], check);
    if (judgement.kind() > verdict_kind::no_evidence) return error{judgement.code(), name + judgement.error().detail};
    auto one = judgement ? *judgement : verdict_with_counts("inconclusive", tests[i]);
    if (!judgement) one.text = judgement.error().detail + '\n';
    if (rank(one) > rank(all)) all.result["verdict"] = one.result["verdict"];
    for (const auto* count : {"answered", "failed", "unknown"})
      all.result[count] = all.result[count].get<std::size_t>() + one.result[count].get<std::size_t>();
    all.result["tests"].push_back(one.result);
    all.text += name + one.text;
  }
  return all;
}

void check_history_file(command_context& c, check_arguments a) {
  if (!a.chosen_model()) return c.usage_error("--initial takes a JSON value, and for a counter an integer");
  for (const auto& pair : a.renames) {
    const auto equals = pair.find('=');
    if (equals == pair.npos) return c.usage_error("--rename takes OLD=NEW, such as put=write");
    a.renamed.emplace(pair.substr(0, equals), pair.substr(equals + 1));
  }
  auto tests = read_call_histories(a);
  if (!tests) return c.fail("read " + a.file, tests.error());
  if (tests->size() > 1 && !a.jepsen.empty())
    return c.usage_error("--jepsen writes one history, but " + a.file + " has " + std::to_string(tests->size()) +
                         " tests; split the file");
  const auto verdict = tests->size() == 1 ? judge_history(tests->front(), a) : judge_tests(*tests, a);
  if (!verdict) return c.fail("check " + a.file, verdict.error());
  c.print(verdict->result, [&] { c.out << verdict->text; });
  if (verdict->result.at("verdict") != "linearizable") c.exit_code = exit_failed;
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
