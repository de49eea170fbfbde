// Hanse in a program that begins with CAF_MAIN. `CAF_MAIN(caf::id_block::mine, hanse::caf_module)` registers Hanse's
// type ids, and adds the options `hanse.*` to CAF's command line and configuration file. CAF 0.18 reads the command
// line before it loads modules, so there the constructor of the program's configuration calls
// `load<hanse::caf_module>()`.
#pragma once

#include "hanse/actors/node.hpp"

#include <caf/actor_system_config.hpp>
#include <caf/exec_main.hpp>

#include <set>

namespace hanse {

/// Adds only the options. The program starts and stops its node itself.
struct caf_module {
  static void add_module_options(caf::actor_system_config& config);

  /// Returns `defaults` with the options `hanse.*` that were given. Errors: `bad_config`.
  static expected<node_options> options(const caf::actor_system& system, node_options defaults = {});
};

/// Takes the place of caf::io::middleman, in CAF_MAIN or in `config.load<hanse::remoting>()`. All remote handles then
/// keep CAF's rule: what was sent has arrived in order, or the monitor fires. It includes `caf_module`. Load only one
/// of the two remotings. See docs/guide/middleman.md.
///
/// The functions below are those of the middleman, for the peers that the setting `hanse.own-peers` names. They use the
/// node that the program has started, and otherwise `own_node`. Thread-safe. They wait, but a handler may call them.
class remoting final : public caf::actor_system::networking_module {
public:
  using signatures = std::set<std::string>;

  /// Returns null if the system has not loaded it.
  static remoting* of(const caf::actor_system& system);

  /// Returns the module's own node. The first call starts it with the options `hanse.*`, and the module stops it when
  /// the program's actors have ended. Errors: those of node::start, and `already_exists` if the program has a node.
  expected<node*> own_node();

  /// Listens at the address `in`, or at all. Port 0 takes a free one. Returns the port, which is always reusable.
  caf::expected<std::uint16_t> open(std::uint16_t port, const char* in = nullptr, bool /* reuse */ = false) {
    return open_port(nullptr, {}, port, in ? in : "");
  }
  caf::expected<void> close(std::uint16_t port);

  template <class Handle>
  caf::expected<std::uint16_t> publish(const Handle& whom, std::uint16_t port, const char* in = nullptr,
                                       bool /* reuse */ = false) {
    const auto actor = caf::actor_cast<caf::strong_actor_ptr>(whom);
    if (!actor) return caf::make_error(caf::sec::cannot_publish_invalid_actor);
    if constexpr (requires { typename Handle::signatures; })
      return open_port(actor, system_.message_types<Handle>(), port, in ? in : "");
    else
      return open_port(actor, {}, port, in ? in : "");
  }

  /// Closes this port of the actor, or with 0 all of them. Sessions go on, but cannot outlive a broken connection.
  template <class Handle>
  caf::expected<void> unpublish(const Handle& whom, std::uint16_t port = 0) {
    return unpublish(caf::actor_cast<caf::actor_addr>(whom), port);
  }
  caf::expected<void> unpublish(const caf::actor_addr& whom, std::uint16_t port);

  caf::expected<caf::node_id> connect(const std::string& host, std::uint16_t port);

  template <class Handle = caf::actor>
  caf::expected<Handle> remote_actor(const std::string& host, std::uint16_t port) {
    return cast<Handle>(find_published(host, port, system_.message_types<Handle>()));
  }

  /// Returns the actor that has this name in the node's registry. Null if there is none, or the node is unreachable.
  caf::strong_actor_ptr remote_lookup(const std::string& name, const caf::node_id& node);

  /// Spawns an actor of a type that the node's configuration has added with `add_actor_type`.
  template <class Handle>
  caf::expected<Handle> remote_spawn(const caf::node_id& node, const std::string& name, caf::message arguments,
                                     caf::timespan timeout = std::chrono::minutes{1}) {
    return cast<Handle>(spawn_at(node, name, std::move(arguments), system_.message_types<Handle>(), timeout));
  }

  /// Returns an actor that takes the requests of caf::io::middleman_actor, for handlers that must not wait. Its
  /// connects run side by side, and a stop cancels them.
  caf::actor actor_handle();

  std::uint16_t prometheus_scraping_port() const noexcept; ///< 0 unless `caf.middleman.prometheus-http` has opened one

  // --- for node::start and CAF ---

  expected<unit> prepare(node_tuning& tuning);
  void add_node(const std::shared_ptr<node_core>& core);

  static void init_global_meta_objects() { hanse::init_global_meta_objects(); }
  static void add_module_options(caf::actor_system_config& config);
  static void check_abi_compatibility(const auto&) {}
  static remoting* make(caf::actor_system& system, const auto&...) { return new remoting{system}; }
  ~remoting() override;

  void start() override;
  void stop() override;
  void init(caf::actor_system_config&) override;
  id_t id() const override { return middleman; }
  void* subtype_ptr() override; ///< throws, because CAF would take the result for its own middleman
  void monitor(const caf::node_id& node, const caf::actor_addr& observer) override;
  void demonitor(const caf::node_id& node, const caf::actor_addr& observer) override;

private:
  struct state;

  template <class Handle>
  static caf::expected<Handle> cast(caf::expected<caf::strong_actor_ptr> found) {
    if (!found) return std::move(found.error());
    return caf::actor_cast<Handle>(std::move(*found));
  }

  explicit remoting(caf::actor_system& system);
  caf::expected<std::uint16_t> open_port(const caf::strong_actor_ptr& actor, signatures interface, std::uint16_t port,
                                         const std::string& in);
  caf::expected<caf::strong_actor_ptr> find_published(const std::string& host, std::uint16_t port,
                                                      const signatures& wanted);
  caf::expected<caf::strong_actor_ptr> spawn_at(const caf::node_id& node, const std::string& name,
                                                caf::message arguments, const signatures& wanted,
                                                caf::timespan timeout);

  caf::actor_system& system_;
  const std::unique_ptr<state> state_;
};

/// Takes the place of `system.middleman()`. Throws std::logic_error if the system has not loaded hanse::remoting.
remoting& middleman(caf::actor_system& system);

} // namespace hanse

/// The free functions of `caf::io` and `caf::openssl`, for a system with hanse::remoting. Write `hanse_io::publish` in
/// place of `caf::io::publish`. A namespace `hanse::io` would make `io` ambiguous in programs that use the namespaces
/// `caf` and `hanse`.
namespace hanse_io {

template <class Handle>
caf::expected<std::uint16_t> publish(const Handle& whom, std::uint16_t port, const char* in = nullptr,
                                     bool reuse = false) {
  if (!whom) return caf::make_error(caf::sec::cannot_publish_invalid_actor);
  return hanse::middleman(whom.home_system()).publish(whom, port, in, reuse);
}

template <class Handle>
caf::expected<void> unpublish(const Handle& whom, std::uint16_t port = 0) {
  if (!whom) return caf::make_error(caf::sec::invalid_argument);
  return hanse::middleman(whom.home_system()).unpublish(whom, port);
}

inline caf::expected<std::uint16_t> open(caf::actor_system& system, std::uint16_t port, const char* in = nullptr,
                                         bool reuse = false) {
  return hanse::middleman(system).open(port, in, reuse);
}

inline caf::expected<void> close(caf::actor_system& system, std::uint16_t port) {
  return hanse::middleman(system).close(port);
}

inline caf::expected<caf::node_id> connect(caf::actor_system& system, const std::string& host, std::uint16_t port) {
  return hanse::middleman(system).connect(host, port);
}

template <class Handle = caf::actor>
caf::expected<Handle> remote_actor(caf::actor_system& system, const std::string& host, std::uint16_t port) {
  return hanse::middleman(system).remote_actor<Handle>(host, port);
}

} // namespace hanse_io

// CAF has a fixed place for each of its own modules, and none for others. So these functions load ours without one.
template <>
inline caf::actor_system_config& caf::actor_system_config::load<hanse::caf_module>(HANSE_CAF_LOAD_PARAMETERS) {
  hanse::caf_module::add_module_options(*this);
  return *this;
}

template <>
inline void caf::exec_main_init_meta_objects_single<hanse::caf_module>() {
  hanse::init_global_meta_objects();
}

template <>
inline void caf::exec_main_load_module<hanse::caf_module>(caf::actor_system_config& config) {
  config.load<hanse::caf_module>();
}
