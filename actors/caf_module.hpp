// Hanse in a program that begins with CAF_MAIN. `CAF_MAIN(caf::id_block::mine, hanse::caf_module)` registers Hanse's
// type ids, and adds the options `hanse.*` to CAF's command line and configuration file. CAF 0.18 reads the command
// line before it loads modules, so there the constructor of the program's configuration calls
// `load<hanse::caf_module>()`.
#pragma once

#include "hanse/actors/node.hpp"

#include <caf/actor_system_config.hpp>
#include <caf/exec_main.hpp>

namespace hanse {

/// The program starts and stops the node itself, because CAF stops its modules only after all actors have ended.
struct caf_module {
  static void add_module_options(caf::actor_system_config& config);

  /// Returns `defaults` with the options `hanse.*` that were given. Errors: `bad_config`.
  static expected<node_options> options(const caf::actor_system& system, node_options defaults = {});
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
