// See internal/settings.hpp.
#include "hanse/actors/remoting/internal/settings.hpp"
#include "hanse/actors/base/locks.hpp"

#include <caf/config_option_adder.hpp>

#include <map>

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

/// Keeps secrets out of CAF's configuration, which --dump-config prints. The configuration gets a placeholder for each.
/// CAF gives an option's conversion no state of its own, so there is one table for the process. Thread-safe.
class hidden_entries {
public:
  static hidden_entries& of_process() {
    static hidden_entries table;
    return table;
  }

  /// Hides all but identities and the names of files, because a secret may lack its prefix.
  std::string hide(std::string entry) {
    const mutex_lock guard{mutex_};
    if (entry.starts_with("secret-file:") || identity::parse(entry) || by_placeholder_.contains(entry)) return entry;
    const auto placeholder = "<hidden " + std::to_string(by_placeholder_.size() + 1) + '>';
    by_placeholder_.emplace(placeholder, std::move(entry));
    return placeholder;
  }

  std::string reveal(const std::string& entry) {
    const mutex_lock guard{mutex_};
    const auto found = by_placeholder_.find(entry);
    return found == by_placeholder_.end() ? entry : found->second;
  }

private:
  checked_mutex mutex_;
  std::map<std::string, std::string> by_placeholder_ HANSE_GUARDED_BY(mutex_);
};

/// Takes a value of any type, because CAF would print one that it refuses. own_system::parse checks the entries.
caf::error hide_own_secrets(void*, caf::config_value& given) {
  auto list = caf::get_as<std::vector<std::string>>(given);
  const auto* one = caf::get_if<std::string>(&given);
  auto entries = list ? std::move(*list) : std::vector{one ? *one : to_string(given)};
  for (auto& entry : entries) entry = hidden_entries::of_process().hide(std::move(entry));
  return given.assign(entries);
}

} // namespace

void add_remoting_options(caf::actor_system_config& config) {
  if (config.custom_options().qualified_name_lookup("hanse", "own-peers")) return; // it was loaded before
  static const caf::config_option::meta_state meta{hide_own_secrets, [](const void*) { return caf::config_value{}; },
                                                   caf::config_value::mapped_type_name<std::vector<std::string>>()};
  config.custom_options().add(caf::config_option{
      "hanse", "own-peers", "the peers of this program's own system: secret-file:PATH, or identities of nodes", &meta});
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
      .add<std::string>("address", "the address of that port; 127.0.0.1 by default, empty: all")
      .add<bool>("reuse-address", "has no effect, because the port is always reusable");
}

expected<unit> apply_remoting_settings(const caf::actor_system& system, node_tuning& tuning) {
  given_settings given{system};
  if (tuning.own_peers.empty()) given.take_secret("hanse.own-peers", tuning.own_peers);
  for (auto& entry : tuning.own_peers) entry = hidden_entries::of_process().reveal(entry);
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
