// The calls to a plain engine in a program. They wait here while the program does not read, and their callers hear that
// the engine is working. docs/reference/clients.md describes the lines.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/node/clients/program_engine.hpp"
#include "hanse/node/commands/origin_teller.hpp"

#include <deque>

namespace hanse::app {

inline constexpr std::size_t client_calls_max = 4096;        ///< unanswered calls of one node to the program
inline constexpr std::size_t client_own_calls_max = 65'536;  ///< unanswered calls of the program
inline constexpr std::size_t client_line_bytes = 128 * 1024; ///< a line to the program ends after bodies of this size

/// Thread-safe. No function waits for the program, so the router's thread may call `add` and `end`.
class program_calls {
public:
  /// `as_msgpack`: the form of the bodies that the program gets.
  program_calls(node& host, std::shared_ptr<program_port> port, bool as_msgpack)
      : host_(host), port_(std::move(port)), as_msgpack_(as_msgpack) {}

  /// Prepares for a new program. `wake` is called when `next_line` has calls and had none before, and at the `end`.
  void attach(handler_names handlers, std::function<void()> wake);

  void add(std::vector<inbound> messages);

  /// Returns the next calls for the program. The list is empty if none wait.
  std::vector<call_for_program> next_line();

  bool has_large_call(); ///< whether the next line has a call that has come in pieces

  /// Takes the members `begun`, `started` and `answers` of a line.
  void take(line_of_program& line);

  /// Gives the program no more calls. Returns the number of those that it has not finished.
  std::size_t hold();
  void resume();

  /// The program has gone. The calls that it had end, and the others wait for the next program.
  void detach();

  /// The engine has ended, and so do all its calls.
  void end();
  bool has_ended() const noexcept { return has_ended_; }

private:
  struct waiting_call {
    inbound in;
    std::uint64_t id = 0; ///< 0: it needs no answer
    bool is_marked = false;
  };

  void add_call(inbound in, compat::host_type* host) HANSE_REQUIRES(mutex_);
  void take_answer(answer_of_program& item, compat::host_type* host) HANSE_REQUIRES(mutex_);
  void take_begun(std::uint64_t count) HANSE_REQUIRES(mutex_);
  void take_started(std::uint64_t id) HANSE_REQUIRES(mutex_);
  std::optional<internal::open_request> close(std::uint64_t id, request_outcome outcome) HANSE_REQUIRES(mutex_);
  void give_back_share(const internal::open_request& r) HANSE_REQUIRES(mutex_);
  void abandon_up_to(std::uint64_t last) HANSE_REQUIRES(mutex_);

  node& host_;
  const std::shared_ptr<program_port> port_;
  const bool as_msgpack_;
  std::atomic<bool> has_ended_ = false;

  internal::checked_mutex mutex_;
  std::deque<waiting_call> waiting_ HANSE_GUARDED_BY(mutex_);
  quota<> open_shares_ HANSE_GUARDED_BY(mutex_){2 * client_calls_max}; ///< of the open calls that are unreliable
  std::deque<std::pair<std::uint64_t, std::uint64_t>>
      checkpoints_ HANSE_GUARDED_BY(mutex_); ///< a call's id, and its number for `reach`
  std::uint64_t last_written_ HANSE_GUARDED_BY(mutex_) = 0;
  identity last_caller_ HANSE_GUARDED_BY(mutex_);
  std::string last_caller_text_ HANSE_GUARDED_BY(mutex_);

  /// What begins anew with each program.
  struct of_program {
    handler_names handlers;
    std::function<void()> wake;
    std::optional<origin_teller> origins;
    std::deque<credit_ptr> unbegun; ///< of the last calls without an id that were written
    std::uint64_t one_way_calls = 0;
    bool reports_begun = false, is_held = false;
  } program_ HANSE_GUARDED_BY(mutex_);
};

} // namespace hanse::app
