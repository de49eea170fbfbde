// Keeps the controls that plug-ins ask for during one simulated run, and tells them which nodes are alive.
#pragma once

#include "hanse/actors/base/log.hpp"
#include "hanse/actors/run_control.hpp"
#include "hanse/lab/world/world.hpp"

#include <unordered_map>

namespace hanse::app {

class engine_reports;

/// Must outlive the world, because the destructors of engines may use their controls.
class plugin_controls final : run_view, hanse::internal::run_controls {
public:
  /// `nodes` must outlive the object.
  plugin_controls(const std::vector<std::string>& nodes, std::uint64_t seed);
  ~plugin_controls();

  /// The controls have timers and events only between these two calls.
  void attach(test::world& world, engine_reports& reports);
  void detach() { world_ = nullptr; }

  std::uint64_t checks() const noexcept { return checks_; } ///< how often controls have called `expect`

  void node_started(const std::string& node);
  void node_ended(const std::string& node); ///< does nothing unless the node is alive

private:
  const std::vector<std::string>& nodes() const override { return nodes_; }
  const std::vector<std::string>& alive() const override { return alive_; }
  bool is_alive(const std::string& node) const override { return places_.contains(node); }
  std::uint64_t elapsed_ms() const override { return world_ ? world_->now_ms() : 0; }
  random_source& random() override { return random_; }
  void after(std::uint64_t delay_ms, std::function<void()> action) override;
  void event(const std::string& name, const std::vector<event_field>& fields) override;
  void expect(bool holds, const std::string& what, const std::vector<std::size_t>& blamed) override;
  run_control& find_or_make(factory make) override;

  void tell_all(void (run_control::*change)(const std::string&), const std::string& node);
  void run_guarded(const std::function<void()>& action) const;

  const std::vector<std::string>& nodes_;
  seeded_random random_;
  test::world* world_ = nullptr;
  engine_reports* reports_ = nullptr;
  std::size_t events_ = 0; ///< in the journal
  std::uint64_t checks_ = 0;
  std::vector<std::string> alive_;
  std::unordered_map<std::string, std::size_t> places_; ///< in `alive_`
  std::vector<std::pair<factory, std::unique_ptr<run_control>>> controls_;
};

} // namespace hanse::app
