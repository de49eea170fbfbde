// The calls to a plain engine in a program. They wait here while the program does not read, and their callers hear that
// the engine is working. docs/reference/clients.md describes the lines.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/engine/gateways/sender_numbers.hpp"
#include "hanse/control/requests/programs.hpp"
#include "hanse/node/commands/origin_teller.hpp"
#include "hanse/protocols/routing/open_calls.hpp"

#include <deque>

namespace hanse::app {

inline constexpr std::size_t client_calls_max = 4096;        ///< unanswered calls of one node to the program
inline constexpr std::size_t client_own_calls_max = 65'536;  ///< unanswered calls of the program
inline constexpr std::size_t client_line_bytes = 128 * 1024; ///< a line to the program ends after bodies of this size

/// Thread-safe. No function waits for the program, so the router's thread may call `add`.
class program_calls {
public:
  /// `as_msgpack`: the form of the bodies that the program gets. `access` is null without rules.
  program_calls(const node_core& core, const key_pair& key, bool as_msgpack,
                std::shared_ptr<const engine_access> access);

  /// Returns whether `next_line` has calls now, and had none before.
  bool add(std::vector<inbound> messages);

  /// Returns the next calls for the program. The list is empty if none wait.
  std::vector<call_for_program> next_line();
  bool has_waiting();

  /// Takes the members `begun`, `started` and `answers` of a line.
  void take(line_of_program& line);

  void tick();

  /// The program has gone, or its engine was stopped.
  void end();
  bool has_ended() const noexcept { return has_ended_; }

private:
  struct program_call : internal::open_call {
    bool needs_outcome = false;
    bool is_charged = false; ///< to `open_shares_`
    bool is_written = false;
    bool has_header = false;
  };
  struct waiting_call {
    inbound in;
    std::uint64_t id = 0; ///< 0: it needs no answer
    bool is_marked = false;
    std::shared_ptr<void> room = {}; ///< of a message that has come in pieces
  };
  class step;

  void add_call(step& s, inbound in);
  expected<std::shared_ptr<void>> join(inbound& in, const call_header& header) const;
  void take_answer(step& s, answer_of_program& item);
  void take_begun(std::uint64_t count);
  void take_started(step& s, std::uint64_t id);
  std::optional<program_call> close(std::uint64_t id);
  void fail(step& s, program_call call, const fault_body& fault) const;

  caf::actor_system& system_;
  const std::shared_ptr<internal::proxy_context> proxies_;
  const services_ptr services_;
  const std::shared_ptr<post_queue> posts_;
  const key_pair key_;
  const identity id_;
  const bool as_msgpack_;
  const std::shared_ptr<const engine_access> access_;
  std::atomic<bool> has_ended_ = false;

  std::mutex mutex_; ///< guards the members below
  std::deque<waiting_call> waiting_;
  internal::open_calls<program_call> open_;
  quota<> open_shares_{2 * client_calls_max};                       ///< of the unreliable calls in `open_`
  std::deque<std::pair<std::uint64_t, std::uint64_t>> checkpoints_; ///< a call's id, and its number for `reach`
  std::deque<credit_ptr> unbegun_; ///< of the last calls without an id that were written
  std::uint64_t last_id_ = 0, one_way_calls_ = 0;
  bool reports_begun_ = false;
  internal::sender_numbers numbers_;
  time_ms next_tick_ms_ = 0;
  origin_teller origins_;
  identity last_caller_;
  std::string last_caller_text_;
};

} // namespace hanse::app
