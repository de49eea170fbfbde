// Runs a Python program beside a simulated node, in lock-step: either the simulation or the program runs, and the
// program takes no virtual time. Its requests reach the node's own commands, as those at the client socket do.
// apps/python/hanse/sim/lockstep.py is the other side, and describes the lines.
#pragma once

#include "hanse/control/line_channel.hpp"
#include "hanse/lab/platforms/platform.hpp"
#include "hanse/lab/record/verdict.hpp"

#include <deque>

namespace hanse::test {
class machine_clock;
class world;
} // namespace hanse::test

namespace hanse::app {

/// Where a program runs. All that it refers to must outlive the program.
struct program_place {
  test::world& world;
  control_backend& backend;
  std::string node; ///< or twin
  std::filesystem::path directory;
  std::function<time_ms()> wall_ms; ///< reads the node's clock
  std::uint64_t hash_seed = 0;
  bool needs_field_names = false; ///< because faults of this run aim at fields
  const stop_event* abort = nullptr;
  bool may_fail = false; ///< the scenario allows it to raise exceptions and to end
  std::function<void(const check_verdict&)> on_failure;
  std::function<void(const std::string&)> note;    ///< for the report
  std::function<void(std::string)> draw;           ///< a row of the picture
  std::function<std::uint64_t()> writes_left;      ///< see world_stage
  std::function<void(std::uint64_t)> count_writes; ///< the same
};

/// Needs a `virtual_time`.
class simulated_program {
public:
  simulated_program(program_place place, const program_launch& launch);

  /// Kills the program, and waits for the end of its requests.
  ~simulated_program();

  /// Kills the program, and notes an exception that it has not taken. No virtual time passes.
  void kill();

  /// Whether the program hosts the engine that the scenario names.
  bool is_ready() const noexcept { return is_ready_; }

  const std::string engine;

private:
  /// A request under way.
  struct channel {
    std::deque<nlohmann::json> input; ///< lines that the request has not taken yet
    error cancelled;                  ///< why the request should end, if it should
    identity engine;                  ///< that it hosts, if any
    std::optional<task> worker;
  };
  using channel_id = std::pair<std::uint64_t, std::uint64_t>; ///< the connection, and the number in it

  judged<unit> run(const program_launch& launch);
  judged<steady_time> step();
  std::string step_line() const;
  void take(std::uint64_t connection, nlohmann::json line);
  void answer(const channel_id& id, channel& c, const nlohmann::json& request, bool hosts_the_engine);
  void learn_names(const nlohmann::json& names);
  void write(std::uint64_t connection, const nlohmann::json& message);

  const program_place place_;
  virtual_time& time_ = *virtual_time::current();
  std::optional<line_channel> lines_;
  int socket_ = -1;    ///< that of `lines_`
  std::string output_; ///< for the program's next step
  const test::machine_clock& clock_;
  bool has_begun_ = false, is_ready_ = false, is_killed_ = false;
  bool has_crashed_ = false; ///< within a handler; its node follows
  std::map<channel_id, channel> channels_;
  std::optional<task> steps_;
};

} // namespace hanse::app
