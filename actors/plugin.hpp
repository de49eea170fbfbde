// Include this in one file of a plug-in (a shared object with engines, transports, policies or protocols), and
// write HANSE_ENGINES or HANSE_PLUGIN there. plugin_loader.hpp loads plug-ins. docs/guide/plugins.md explains both.
#pragma once

#include "hanse/actors/engine/engine_registry.hpp"
#include "hanse/build_stamp.hpp"

#include <array>
#include <caf/config.hpp>
#include <caf/init_global_meta_objects.hpp>
#include <span>

namespace hanse {

class dissemination_registry;
class storage_registry;

/// What a plug-in can add: engine types, as to any engine_registry, and parts of a node.
struct plugin_registry : engine_registry {
  std::vector<std::shared_ptr<basic_transport>>& transports; ///< transport/transport.hpp
  std::vector<routing_policy>& policies;                     ///< a node's configuration chooses among them by name
  dissemination_registry& dissemination;                     ///< protocols/dissemination/dissemination.hpp
  storage_registry& storage;                                 ///< domains/storage/storage_protocol.hpp
};

struct plugin_type_block {
  caf::type_id_t first_id;
  caf::type_id_t end_id;    ///< one past the last
  void (*register_types)(); ///< called once, before the first actor_system
};

/// The entry point of a plug-in, under the symbol `hanse_plugin`. Its layout is part of the stamp.
struct plugin_entry {
  std::span<const plugin_type_block> type_blocks;
  /// Called for each node, and for each engine_registry.
  expected<unit> (*register_parts)(plugin_registry&);
};

/// For a plug-in with several type-id blocks. Give it an alias for HANSE_PLUGIN, because of its commas.
template <class... Blocks>
struct type_ids {};

/// For a plug-in without a block of type ids: HANSE_PLUGIN(hanse::no_type_ids, …).
using no_type_ids = type_ids<>;

template <class... Blocks>
constexpr std::array<plugin_type_block, sizeof...(Blocks)> plugin_type_blocks(type_ids<Blocks...>) {
  return {plugin_type_block{Blocks::begin, Blocks::end, [] { caf::init_global_meta_objects<Blocks>(); }}...};
}

template <class Block>
constexpr auto plugin_type_blocks(Block) {
  return plugin_type_blocks(type_ids<Block>{});
}

/// Adds each class under the name of its protocol, as "raft" for "raft/1.0".
template <class... Classes>
expected<unit> add_engines(engine_registry& registry) {
  const auto type_of = [](std::string_view protocol) { return std::string{protocol.substr(0, protocol.find('/'))}; };
  auto added = ok();
  static_cast<void>(((added = registry.add<Classes>(type_of(interface_of<Classes>().protocol))) && ...));
  return added;
}

} // namespace hanse

#define HANSE_STAMP_TEXT_(x) #x
#define HANSE_STAMP_TEXT(x) HANSE_STAMP_TEXT_(x)

#if defined(_GLIBCXX_RELEASE)
#define HANSE_STAMP_LIBRARY                                                                                            \
  "libstdc++ " HANSE_STAMP_TEXT(_GLIBCXX_RELEASE) " abi " HANSE_STAMP_TEXT(_GLIBCXX_USE_CXX11_ABI)
#else
#define HANSE_STAMP_LIBRARY "libc++ " HANSE_STAMP_TEXT(_LIBCPP_VERSION)
#endif

#if defined(_GLIBCXX_DEBUG)
#define HANSE_STAMP_CHECKS "debug containers"
#elif defined(__SANITIZE_ADDRESS__)
#define HANSE_STAMP_CHECKS "address sanitizer"
#elif defined(__SANITIZE_THREAD__)
#define HANSE_STAMP_CHECKS "thread sanitizer"
#else
#define HANSE_STAMP_CHECKS "none"
#endif

/// Marks the stamp in the file. The loader reads it before any code of the plug-in runs.
#define HANSE_STAMP_MARK "hanse-plugin-stamp-1\n"

/// What a plug-in and the program must have in common, as "key=value" lines.
#define HANSE_STAMP_LINE(key, value) key "=" value "\n"
#define HANSE_STAMP_LINES                                                                                              \
  HANSE_STAMP_LINE("hanse", HANSE_BUILD_VERSION)                                                                       \
  HANSE_STAMP_LINE("headers", HANSE_BUILD_HEADERS)                                                                     \
  HANSE_STAMP_LINE("caf", HANSE_STAMP_TEXT(CAF_VERSION))                                                               \
  HANSE_STAMP_LINE("type_ids", HANSE_STAMP_TEXT(HANSE_TYPE_ID_START))                                                  \
  HANSE_STAMP_LINE("compiler_abi", HANSE_STAMP_TEXT(__GXX_ABI_VERSION))                                                \
  HANSE_STAMP_LINE("library", HANSE_STAMP_LIBRARY)                                                                     \
  HANSE_STAMP_LINE("checks", HANSE_STAMP_CHECKS)

/// Makes a shared object a plug-in. Use it once, in the global namespace. `block` is the CAF type-id block of its
/// message types, or a `type_ids`. The other argument is a callable without captures that takes a `plugin_registry&`
/// (or only an `engine_registry&`), adds to it and returns `expected<unit>`.
#define HANSE_PLUGIN(block, ...)                                                                                       \
  static constexpr auto hanse_plugin_types = hanse::plugin_type_blocks(block{});                                       \
  extern "C" {                                                                                                         \
  extern const char hanse_plugin_stamp[];                                                                              \
  [[gnu::used]] const char hanse_plugin_stamp[] = HANSE_STAMP_MARK HANSE_STAMP_LINES;                                  \
  extern const hanse::plugin_entry hanse_plugin;                                                                       \
  [[gnu::used]] const hanse::plugin_entry hanse_plugin{                                                                \
      hanse_plugin_types, [](hanse::plugin_registry& hanse_registry) -> hanse::expected<hanse::unit> {                 \
        return (__VA_ARGS__)(hanse_registry);                                                                          \
      }};                                                                                                              \
  }

/// Makes a shared object a plug-in that has these classes: `HANSE_ENGINES(raft::server)`. Use it like HANSE_PLUGIN.
#define HANSE_ENGINES(...) HANSE_PLUGIN(hanse::no_type_ids, hanse::add_engines<__VA_ARGS__>)
