// The options that restrict how a message travels; protocols/routing/routing.hpp says what they mean.
#pragma once

#include "hanse/control/requests/routing.hpp"

#include <CLI/CLI.hpp>

namespace hanse::app {

/// Adds --timeout, and an option for each preference but `key`.
template <std::unsigned_integral Timeout>
void add_routing_options(CLI::App& command, routing_preferences& p, Timeout& timeout_ms) {
  command.add_option("--timeout", timeout_ms, "Milliseconds that the message may take")
      ->capture_default_str()
      ->check(CLI::Range(1, 3'600'000));
  auto* within = command.add_option("--within", p.within, "Only to members of this domain");
  command.add_flag("--local", p.local, "Only to this node")->excludes(within);
  command
      .add_option<std::uint8_t, std::uint32_t>("--trust-min", p.trust_min,
                                               "Only over nodes with at least this trust, 0 to 255")
      ->check(CLI::Range(0, 255));
  command.add_option("--rtt-max", p.rtt_max_ms, "Only to nodes with a shorter round trip, in milliseconds")
      ->check(CLI::Range(1, 3'600'000));
  auto* ordered = command.add_flag("--ordered", p.ordered, "Only over transports that keep the order");
  command
      .add_flag("--unordered", p.unordered,
                "The order does not matter; with --unreliable, the message may travel as a datagram")
      ->excludes(ordered);
  command.add_flag("--unreliable", p.unreliable, "The message may get lost");
  command.add_flag("--any-security", p.any_security, "Also allow transports without forward secrecy, such as spools");
}

} // namespace hanse::app
