// Finds the static variables that plug-ins change during a simulation. All simulated nodes share such a variable, and
// it survives their crashes, so a run may pass that would fail with processes.
//
// A symbol table does not say whether a variable is constant. So a variable counts only if its bytes change after its
// initialisation. This misses thread-local variables, changes that are only on the heap, and what a stripped plug-in
// does not export.
#pragma once

#include "hanse/control/tasks/tasks.hpp"

#include <string>
#include <vector>

namespace hanse::app {

/// Watches the plug-ins that the process has loaded. Precondition: the thread has a `virtual_time`.
class plugin_statics {
public:
  plugin_statics();
  ~plugin_statics() { is_over_ = true; }

  /// Returns a warning for each plug-in that has changed its own variables since this object was made.
  std::vector<std::string> warnings() const;

  struct variable {
    std::string plugin, symbol;
    const char* bytes = nullptr;
    std::size_t size = 0;
    const char* guard = nullptr;             ///< is 0 until the variable is initialised; null if it always is
    std::optional<std::uint64_t> first = {}; ///< the hash of its first value
  };

private:
  /// Remembers the value of each variable that has been initialised since the last call.
  void take_first_values();

  std::vector<variable> variables_;
  std::vector<variable*> uninitialised_;
  bool is_over_ = false;
  std::optional<task> watcher_; ///< only if a function has a variable that its first call initialises
};

} // namespace hanse::app
