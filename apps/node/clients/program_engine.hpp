// An engine that a program at a socket implements. It can pass from one program to the next while it runs.
#pragma once

#include "hanse/actors/port.hpp"
#include "hanse/control/control_backend.hpp"
#include "hanse/control/requests/programs.hpp"
#include "hanse/control/tasks/tasks.hpp"

namespace hanse::app {

/// How long a successor waits for a program that finishes none of its calls. Those calls then end in doubt.
inline constexpr std::chrono::seconds handover_timeout{5};

/// Passes an engine from the thread of one program to that of its successor. Thread-safe.
class handover {
public:
  // For the successor.
  bool ask() noexcept { return change(stage::runs, stage::asked); }      ///< false: it is ending, or has a successor
  bool withdraw() noexcept { return change(stage::asked, stage::runs); } ///< false: the present program is leaving
  bool take() noexcept { return change(stage::given, stage::runs); }

  // For the present program.
  bool is_asked() const noexcept { return stage_ == stage::asked; }
  bool has_ended() const noexcept { return stage_ == stage::ended; }
  bool leave() noexcept { return change(stage::asked, stage::leaving) || stage_ == stage::leaving; }
  void give() noexcept { stage_ = stage::given; }

  /// Returns false if the engine has a successor. Call `give` then.
  bool end() noexcept {
    while (!leave())
      if (change(stage::runs, stage::ended)) return true;
    return false;
  }

private:
  enum class stage : std::uint8_t { runs, asked, leaving, given, ended };
  bool change(stage from, stage to) noexcept { return stage_.compare_exchange_strong(from, to); }

  std::atomic<stage> stage_ = stage::runs;
};

/// The thread of a program calls `attach` and `run`, and then `detach` or `end`.
class program_engine {
public:
  program_engine(std::shared_ptr<program_port> port, bool as_msgpack) : port(std::move(port)), as_msgpack(as_msgpack) {}
  virtual ~program_engine() = default;

  /// Gives the engine to the router, and to this program.
  virtual expected<unit> attach(const control_request& program, const host_engine_request& request,
                                engine_entry entry) = 0;

  /// Takes the program's lines until it disconnects or writes nonsense, or the engine is stopped. If a successor has
  /// asked, it returns when the program has finished the calls that it has.
  virtual error run() = 0;

  virtual void detach() = 0; ///< lets the engine's calls wait for the next `attach`
  virtual void end(bool is_node_ending) = 0;

  const std::shared_ptr<program_port> port;
  const bool as_msgpack; ///< the form of the bodies that its programs get
  handover successor;
  std::atomic<bool> has_started = false; ///< the present program has been ready for calls
};

inline error engine_stopped() {
  return {errc::cancelled, "the engine was stopped"};
}

/// The names of the handlers that a program has declared.
using handler_names = std::set<std::string, std::less<>>;

/// Returns the name under which a call counts. The first argument of other calls may be a secret.
std::string_view handler_of(const envelope& call, const handler_names& declared);

} // namespace hanse::app
