// Checks that a history is linearizable: that one object, which takes each call at one instant between its sending and
// its answer, could have given the same answers (M. Herlihy and J. Wing, 1990). A model says how that object behaves.
#pragma once

#include "hanse/crypto/error.hpp"
#include "hanse/lab/checks/history.hpp"

#include <functional>
#include <optional>

namespace hanse::sim {

/// What a model knows about a call without looking at the object.
struct call_scope {
  std::string key = {};   ///< Calls with different keys go to independent objects, which are checked side by side.
  bool read_only = false; ///< The call never changes the state. Saying so makes the search faster.
};

/// The sequential behaviour of an object. Its state is any text; equal states should have equal texts.
struct object_model {
  std::string initial = {};

  /// Returns the state after `call`, or nothing if the object would have given another result. If the call's outcome is
  /// unknown, any result is right. Must not depend on the call's client or times.
  std::function<std::optional<std::string>(const std::string& state, const recorded_call& call)> step = {};

  /// Optional. Returns an error for a call that the model does not know.
  std::function<expected<call_scope>(const recorded_call& call)> scope = {};
};

/// One value: `read`, `write VALUE` and `cas OLD NEW`. A `cas` returns `false` if it found another value than OLD.
object_model register_model(std::string initial = "null");

/// A register for each key: `read KEY`, `write KEY VALUE` and `cas KEY OLD NEW`.
object_model map_model(std::string initial = "null");

/// A 64-bit integer: `read` and `add NUMBER`. If `add` returns an integer, that is the new value.
object_model counter_model(std::int64_t initial = 0);

struct search_budget {
  /// Positions of the search that are kept for one key, about 200 bytes each. With more, harder histories are decided.
  std::size_t positions_max = 5'000'000;
  std::function<bool()> stop = {}; ///< is asked now and then; ends the search if it returns true
};

enum class linearizable : std::uint8_t { yes, no, unknown };

struct linearizability_report {
  linearizable verdict = linearizable::yes; ///< `unknown` if the budget ran out
  /// If the verdict is `no`: the index of the first call whose answer no order of the calls explains.
  std::size_t culprit = 0;
};

/// Searches an order of the calls that fits their times and the model. Errors: `bad_value` for a call that was answered
/// before it was sent, and those of `model.scope`.
expected<linearizability_report> check_linearizable(const call_history& history, const object_model& model,
                                                    const search_budget& budget = {});

} // namespace hanse::sim
