// Imports the states of objects without overwriting what has happened since their export (remembered_exports.hpp).
#pragma once

#include "hanse/actors/object_data.hpp"

#include <map>

namespace hanse::app {

struct imported_state {
  object_state next;
  std::string digest; ///< of the state as it was exported; empty unless the export has added it to the line
};

/// Writes all states in one turn, or none. Errors: those of `write_object_states`, `schema_mismatch` if the engine
/// cannot read a state with its own types, and unless it `is_forced`, `stale` if an object has changed since its
/// export, or may have. `age_ms` says how long ago their file was written; 0: unknown.
expected<unit> import_states(node& n, const identity& engine, std::vector<imported_state> states, time_ms age_ms,
                             bool is_forced);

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
