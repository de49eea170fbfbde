// The commands that publish and print the events of topics. Events are JSON lists as the node takes them.
#pragma once

#include "hanse/program/commands/command.hpp"

namespace hanse::app {

inline constexpr std::size_t events_at_once_max = 4096; ///< in a request or an answer; docs/reference/control.md

/// Returns whether a node has refused a request because it is of a release that does not know `key`.
inline bool is_unknown_key(const error& e, const std::string& key) {
  return e.detail.find(key + ": unknown key") != std::string::npos;
}

command_adder add_pub_command, add_sub_command;

} // namespace hanse::app
