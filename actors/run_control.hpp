// Gives a plug-in one object for each simulated run, which all its engines share and which sees the whole network. Such
// a control sets engines up, observes them or checks them, as in PeerSim. docs/guide/plugins.md has an example.
#pragma once

#include "hanse/actors/engine/event_field.hpp"
#include "hanse/crypto/error.hpp"
#include "hanse/crypto/random.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace hanse {

/// An event that an engine has reported with engine_context::event.
struct engine_event {
  std::size_t number = 0; ///< names it in `run_view::expect`
  std::string node, engine, name;
  std::map<std::string, std::string> fields;
};

/// What a control knows of its run. The simulator runs one thing at a time, so a control needs no lock.
class run_view {
public:
  virtual ~run_view() = default;

  /// The names of all nodes, in the order of the scenario.
  virtual const std::vector<std::string>& nodes() const = 0;

  /// A node is alive from when its engines have started until it stops or crashes. A paused node is alive. The order
  /// of the list changes whenever a node ends.
  virtual const std::vector<std::string>& alive() const = 0;
  virtual bool is_alive(const std::string& node) const = 0;

  /// The virtual time since the run began.
  virtual std::uint64_t elapsed_ms() const = 0;

  /// Follows from the seed. Drawing from it changes no other random choice of the run.
  virtual random_source& random() = 0;

  /// Calls `action` after this virtual time, unless the run ends before.
  virtual void after(std::uint64_t delay_ms, std::function<void()> action) = 0;

  /// Reports an event for the scenario's figures and steps, as engine_context::event does. It belongs to no node.
  virtual void event(const std::string& name, const std::vector<event_field>& fields = {}) = 0;

  /// Fails the run unless `holds`. The story and the picture of the failure begin at the `blamed` events. `what` must
  /// be the same for each failure of one check, because the search shrinks a run for as long as it stays the same.
  virtual void expect(bool holds, const std::string& what, const std::vector<std::size_t>& blamed = {}) = 0;
};

/// The base of a control. Its constructor takes a `run_view&`, which lasts as long as the control. A control outlives
/// the engines of its run. If one of these functions or an action of `run_view::after` throws, the run fails.
class run_control {
public:
  virtual ~run_control() = default;

  /// These are called right after `run_view::alive` has changed.
  virtual void node_started(const std::string& /*node*/) {}
  virtual void node_ended(const std::string& /*node*/) {}

  /// Is called for each event of an engine that is not faulty.
  virtual void reported(const engine_event&) {}
};

namespace internal {

class run_controls {
public:
  using factory = std::unique_ptr<run_control> (*)(run_view&);

  /// Returns the control that `make` has made in this run, and calls `make` if there is none yet.
  virtual run_control& find_or_make(factory make) = 0;

protected:
  ~run_controls() = default;
};

/// Null unless a scenario is being simulated. Plug-ins use the program's copy.
[[gnu::visibility("default")]] inline run_controls* current_run_controls = nullptr;

/// Its address stands for the type. It is hidden, because two plug-ins may have different types of one name.
template <class Control>
[[gnu::visibility("hidden")]] std::unique_ptr<run_control> make_control(run_view& run) {
  return std::make_unique<Control>(run);
}

} // namespace internal

/// Returns the run's one object of this type, and makes it at the first call. Error: `bad_config` unless a scenario is
/// being simulated, because real nodes share no memory.
template <class Control>
[[gnu::visibility("hidden")]] expected<Control*> control_of() {
  if (!internal::current_run_controls)
    return error{errc::bad_config, "this engine needs a control, which only a simulated scenario has; run the scenario "
                                   "with `hanse sim`"};
  return static_cast<Control*>(&internal::current_run_controls->find_or_make(&internal::make_control<Control>));
}

} // namespace hanse
