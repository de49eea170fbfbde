// See internal/settings.hpp.
#include "hanse/actors/remoting/internal/settings.hpp"

#include <caf/config_option_adder.hpp>

namespace hanse::internal {
namespace {

/// The longest silence that CAF's middleman accepts by default. It checks its timeout of 30 s at each heartbeat, every
/// 10 s.
constexpr time_ms middleman_silence_ms = 40'000;

void set_timeout(link_config& link, time_ms silence_ms) {
  link.dead_ms = silence_ms;
  link.ping_ms = std::min(link.ping_ms, link.dead_ms / 3);
  // A peer that stands still neither reads, nor finishes the frame that it has begun.
  link.stall_ms = std::max(link.stall_ms, link.dead_ms);
  link.frame_ms = std::max(link.frame_ms, link.dead_ms);
}

} // namespace

void add_remoting_options(caf::actor_system_config& config) {
  if (config.custom_options().qualified_name_lookup("hanse", "own-peers")) return; // it was loaded before
  add_unchecked_option<std::vector<std::string>>(
      config, "own-peers",
      "the peers of this program's own system: identities of nodes, secret:TEXT or secret-file:PATH");
  const compat::string_view_type ignored{"ignored by hanse::remoting"};
  caf::config_option_adder{config.custom_options(), "caf.middleman"}
      .add<caf::timespan>("connection-timeout", "a connection breaks after so long a silence; 0: after a day")
      .add<caf::timespan>("heartbeat-interval", ignored)
      .add<std::vector<std::string>>("app-identifiers", ignored)
      .add<std::string>("network-backend", ignored)
      .add<bool>("enable-automatic-connections", ignored)
      .add<bool>("attach-utility-actors", ignored)
      .add<bool>("manual-multiplexing", ignored)
      .add<std::size_t>("max-consecutive-reads", ignored)
      .add<std::size_t>("workers", ignored);
  caf::config_option_adder{config.custom_options(), "caf.middleman.prometheus-http"}
      .add<std::uint16_t>("port", "the port at which Prometheus reads /metrics")
      .add<std::string>("address", "the address of that port; empty: all")
      .add<bool>("reuse-address", "has no effect, because the port is always reusable");
}

expected<unit> apply_remoting_settings(const caf::actor_system& system, node_tuning& tuning) {
  given_settings given{system};
  if (tuning.own_peers.empty()) given.take("hanse.own-peers", tuning.own_peers);
  auto& link = tuning.link;
  if (caf::timespan timeout; given.take("caf.middleman.connection-timeout", timeout)) {
    using namespace std::chrono_literals;
    if (timeout != 0s && timeout < 100ms)
      return error{errc::bad_config, "caf.middleman.connection-timeout: expected at least 100 ms, or 0"};
    set_timeout(link, static_cast<time_ms>((timeout == 0s ? 24h : std::min<caf::timespan>(timeout, 24h)) / 1ms));
  } else if (link.dead_ms == link_config{}.dead_ms) { // otherwise, the program has chosen its heartbeat
    set_timeout(link, middleman_silence_ms);
  }
  return given.check();
}

std::vector<std::string> ignored_settings(const caf::actor_system& system) {
  std::vector<std::string> names;
  if (const auto* given = caf::get_if<caf::settings>(&caf::content(system.config()), "caf.middleman"))
    for (const auto& [name, value] : *given)
      if (name != "connection-timeout" && name != "prometheus-http") names.push_back("caf.middleman." + name);
  return names;
}

} // namespace hanse::internal
