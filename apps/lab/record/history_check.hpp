// Reads the lines of a history and judges it, for `hanse sim check` and for the step `check_history`.
#pragma once

#include "hanse/lab/checks/jepsen.hpp"
#include "hanse/lab/checks/linearizability.hpp"
#include "hanse/lab/record/verdict.hpp"

#include <map>
#include <nlohmann/json_fwd.hpp>

namespace hanse::app {

/// Reads one line that the step `load` wrote. A call that ended with an error may still have taken effect, unless the
/// line says that it failed. Error: `bad_value`.
expected<sim::recorded_call> call_of_line(const nlohmann::json& line);

/// Times from a file are shown unchanged, because their unit is unknown. Times from a run are shown in ms.
enum class call_times : std::uint8_t { of_file, of_run };

/// Returns "node2: read "k" returned 1 (sent at 2000, answered at 2400)".
std::string call_in_words(const sim::recorded_call& call, call_times times = call_times::of_file);

/// Returns "4 calls (3 answered, 0 failed, 1 of unknown outcome)".
std::string outcomes_in_words(const sim::call_history& history);

std::size_t count_calls(const sim::call_history& history, sim::call_outcome outcome);

/// Returns the same JSON text for a value that a step sends and for what an engine makes of it.
std::string comparable(const std::string& value);

/// Returns whether an answer has the value that a step expects. Like a declared type, it accepts "0x…" for bytes,
/// "hk1…" for an identity, and a list of pairs for a map.
bool is_as_expected(const nlohmann::json& answer, const nlohmann::json& expect);

/// How to judge a history.
struct history_check {
  std::string model;                          ///< "register", "map" or "counter"
  std::string initial;                        ///< the first value as JSON; empty: that of the model
  std::map<std::string, std::string> renamed; ///< the model's names of operations, by their names in the history
  std::string jepsen;                         ///< a file that gets the history in Jepsen's form; empty: none
  std::uint32_t seconds = 60;                 ///< of real time for the search

  sim::history_keys keys() const {
    return model == "map" ? sim::history_keys::first_argument : sim::history_keys::none;
  }

  /// Returns nothing if `initial` does not fit the model.
  std::optional<sim::object_model> chosen_model() const;

  /// Renames the operations and writes the file `jepsen`. A history without an answer is no evidence.
  judged<unit> prepare(sim::call_history& history) const;

  /// Searches until the time is up or `is_cancelled` returns true. Precondition: `chosen_model` returns a model.
  /// It cannot run if the model does not know a call.
  judged<sim::linearizability_report> judge(const sim::call_history& recorded,
                                            const std::function<bool()>& is_cancelled = {}) const;

  /// Returns the few calls that contradict each other, after `judge` has named `culprit`. Returns only that call if it
  /// is wrong by itself, or if there are too many.
  sim::call_history contradiction(const sim::call_history& history, std::size_t culprit) const;
};

/// Returns a line for each call of a contradiction. Returns nothing for a single call.
std::string contradiction_in_words(const sim::call_history& calls, call_times times = call_times::of_file);

} // namespace hanse::app
