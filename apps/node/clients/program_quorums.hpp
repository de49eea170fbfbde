// The requests of a program's engine to quorums. The node runs them as it does for C++, and asks the program only
// whether it accepts an answer.
#pragma once

#include "hanse/actors/operation.hpp"
#include "hanse/control/requests/programs.hpp"

namespace hanse::app {

/// Use it in the engine's actor.
class program_quorums {
public:
  /// `write` gives the program an answer.
  program_quorums(const node& host, bool as_msgpack, std::function<void(answer_for_program)> write)
      : host_(host), as_msgpack_(as_msgpack), write_(std::move(write)) {}

  /// `request` has all but its destination, and its token is the call's id.
  void start(const caf::strong_actor_ptr& actor, const post& request, const quorum_of_program& wanted);
  void take(const verdict_of_program& verdict);
  void clear() { open_.clear(); }

private:
  struct open_quorum {
    std::weak_ptr<internal::quorum_run> run = {};
    bool needs_equal = false;
    std::map<identity, bytes> results = {};
  };

  void count(std::uint64_t id, const identity& member, bool is_accepted);
  void end(std::uint64_t id, const expected<std::vector<identity>>& members);
  answer_for_program answer_with(std::uint64_t id, const expected<bytes>& results) const;

  const node& host_;
  const bool as_msgpack_;
  const std::function<void(answer_for_program)> write_;
  std::map<std::uint64_t, open_quorum> open_;
};

} // namespace hanse::app
