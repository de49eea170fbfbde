// Keeps the controls that plug-ins ask for during one simulated run, and tells them which nodes are alive.
#pragma once

#include "hanse/actors/base/log.hpp"
#include "hanse/actors/run_control.hpp"
#include "hanse/lab/world/world.hpp"

#include <unordered_map>

namespace hanse::app {

/// Must outlive the world, because the destructors of engines may use their controls.
class plugin_controls final : run_view, hanse::internal::run_controls {
public:
  struct hooks {
    test::world* world = nullptr;
    std::function<void(const log_fields&)> report_event = {}; ///< gets the fields of a log entry "engine_event"
    std::function<void(const std::string&)> fail = {};
  };

  /// `nodes` must outlive the object.
  plugin_controls(const std::vector<std::string>& nodes, std::uint64_t seed);
  ~plugin_controls();

  /// The controls have timers and events only between these two calls.
  void attach(hooks to) { run_ = std::move(to); }
  void detach() { run_ = {}; }

  void node_started(const std::string& node);
  void node_ended(const std::string& node); ///< does nothing unless the node is alive

private:
  const std::vector<std::string>& nodes() const override { return nodes_; }
  const std::vector<std::string>& alive() const override { return alive_; }
  bool is_alive(const std::string& node) const override { return places_.contains(node); }
  std::uint64_t elapsed_ms() const override { return run_.world ? run_.world->now_ms() : 0; }
  random_source& random() override { return random_; }
  void after(std::uint64_t delay_ms, std::function<void()> action) override;
  void event(const std::string& name, const std::vector<event_field>& fields) override;
  run_control& find_or_make(factory make) override;

  void tell_all(void (run_control::*change)(const std::string&), const std::string& node);
  void run_guarded(const std::function<void()>& action) const;

  const std::vector<std::string>& nodes_;
  seeded_random random_;
  hooks run_;
  std::vector<std::string> alive_;
  std::unordered_map<std::string, std::size_t> places_; ///< in `alive_`
  std::vector<std::pair<factory, std::unique_ptr<run_control>>> controls_;
};

} // namespace hanse::app
