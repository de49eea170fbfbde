// Loads plug-ins (shared objects) into a program. plugin.hpp is for the plug-ins. A plug-in is code of
// this process with all its rights, so only load code that you would also link.
#pragma once

#include "hanse/actors/engine/engine_registry.hpp"

#include <filesystem>

namespace hanse {

inline constexpr std::size_t plugin_file_max = 256u << 20; ///< bytes; far above plug-ins with debug information

/// Loads the plug-in at `file`, checks it, and registers its message types with CAF. Call it after
/// hanse::init_global_meta_objects and before the first actor_system, as CAF demands. Every node that starts later has
/// its transports, policies and protocols. Plug-ins are never unloaded; loading one again does nothing. Errors, which
/// all name the file: `not_found`, `io_error`, `bad_config` (no plug-in, or its type ids are taken), `bad_version`
/// (built for another Hanse, CAF or compiler; none of its code has run).
expected<unit> load_plugin(const std::filesystem::path& file);

/// Adds the engine types of all loaded plug-ins. Errors: those of engine_registry::add, with the name of the file.
expected<unit> add_plugin_engines(engine_registry& registry);

namespace internal {
/// Adds the transports and protocols of all loaded plug-ins to the options of a node, and fills in the routing policies
/// that these name. Errors: those of the plug-ins; `bad_config` if no plug-in has a policy.
expected<unit> add_plugin_parts(node_options& options);
} // namespace internal

/// Compares the stamp of a plug-in with this program's. Error: `bad_version`, which names the first difference and what
/// to do. For load_plugin and its test.
expected<unit> check_plugin_stamp(std::string_view stamp);

/// This program's stamp: "key=value" lines.
std::string_view program_stamp() noexcept;

} // namespace hanse
