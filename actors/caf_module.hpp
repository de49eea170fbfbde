// Hanse in a program that begins with CAF_MAIN. `CAF_MAIN(caf::id_block::mine, hanse::caf_module)` registers Hanse's
// type ids, and adds the options `hanse.*` to CAF's command line and configuration file. CAF 0.18 reads the command
// line before it loads modules, so there the constructor of the program's configuration calls
// `load<hanse::caf_module>()`.
#pragma once

#include "hanse/actors/node.hpp"

#include <caf/actor_system_config.hpp>
#include <caf/exec_main.hpp>

#include <map>
#include <mutex>

namespace hanse {

namespace internal {
class handle_table;
}

/// The program starts and stops the node itself, because CAF stops its modules only after all actors have ended.
struct caf_module {
  static void add_module_options(caf::actor_system_config& config);

  /// Returns `defaults` with the options `hanse.*` that were given. Errors: `bad_config`.
  static expected<node_options> options(const caf::actor_system& system, node_options defaults = {});
};

/// Takes the place of caf::io::middleman, in CAF_MAIN or in `config.load<hanse::remoting>()`. All remote handles then
/// keep CAF's rule: what was sent has arrived, or the monitor fires. It includes `caf_module`. Load only one of the two
/// remotings. See docs/guide/middleman.md.
class remoting final : public caf::actor_system::networking_module {
public:
  /// Returns null if the system has not loaded it.
  static remoting* of(const caf::actor_system& system);

  // --- for node::start and CAF ---

  void add_node(const std::shared_ptr<internal::handle_table>& handles);

  static void init_global_meta_objects() { hanse::init_global_meta_objects(); }
  static void add_module_options(caf::actor_system_config& config) { caf_module::add_module_options(config); }
  static void check_abi_compatibility(const auto&) {}
  static remoting* make(caf::actor_system& system, const auto&...) { return new remoting{system}; }
  ~remoting() override;

  void start() override {}
  void stop() override {}
  void init(caf::actor_system_config&) override {}
  id_t id() const override { return middleman; }
  void* subtype_ptr() override; ///< throws, because CAF would take the result for its own middleman
  void monitor(const caf::node_id& node, const caf::actor_addr& observer) override;
  void demonitor(const caf::node_id& node, const caf::actor_addr& observer) override;

private:
  explicit remoting(caf::actor_system& system);
  caf::strong_actor_ptr representative_of(const caf::node_id& node);
  void report_down(const caf::node_id& node, const caf::error& reason);

  caf::actor_system& system_;
  std::mutex mutex_; ///< guards the members below
  std::vector<std::weak_ptr<internal::handle_table>> nodes_;
  std::map<caf::node_id, std::vector<caf::actor_addr>> observers_;
};

} // namespace hanse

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
