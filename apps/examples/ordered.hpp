// What connects an ordering engine, such as raft.hpp or jolteon.hpp, with its siblings.
#pragma once

#include <hanse/engine.hpp>

// [interfaces]
/// Brings commands into an order that is the same at all nodes. A change of leader can lose a
/// command, so the sender repeats the command, and the consumer skips copies.
struct ordering {
  static constexpr auto protocol = "ordering/1.0";
  void order(const std::string& command);
  HANSE_METHODS(order)
};

/// Takes the commands in that order.
struct consumer {
  static constexpr auto protocol = "consumer/1.0";
  void deliver(const std::string& command);
  HANSE_METHODS(deliver)
};
// [interfaces]
