// Imports the states of objects without overwriting what has happened since their export (remembered_exports.hpp).
#pragma once

#include "hanse/actors/object_data.hpp"

#include <filesystem>
#include <map>

namespace hanse::app {

struct imported_state {
  object_state next;
  std::string digest; ///< of the state as it was exported; empty unless the export has added it to the line
};

/// What the operator must know about an import that has succeeded.
struct import_warnings {
  std::filesystem::path replaced; ///< has the states that it has replaced without a digest's check, if there are any
  std::string misfit;             ///< says which state the engine's types do not fit, if there is one
};

/// Writes all states in one turn, or none. `age_ms` says how long ago their file was written; 0: unknown.
/// Errors: those of `write_object_states`, and `io_error`. Unless it `is_forced`, also `stale` if an object has changed
/// since its export, and `schema_mismatch` if a state that fits the engine's types would give way to one that does not.
expected<import_warnings> import_states(node& n, const identity& engine, std::vector<imported_state> states,
                                        time_ms age_ms, bool is_forced);

void forget_replaced_states(node& n, const identity& engine);

/// The imports whose last parts have yet to come. Not thread-safe.
class unfinished_imports {
public:
  /// Returns the number that the next part names.
  std::uint64_t keep(const identity& engine, std::vector<imported_state> states, time_ms now);

  /// Returns no states for the number 0. Error: `stale`.
  expected<std::vector<imported_state>> take(const identity& engine, std::uint64_t number, time_ms now);

private:
  struct earlier_parts {
    identity engine;
    time_ms kept_ms = 0;
    std::vector<imported_state> states;
  };

  std::map<std::uint64_t, earlier_parts> imports_;
  std::uint64_t last_number_ = 0;
};

} // namespace hanse::app
