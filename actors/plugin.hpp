// Include this in one file of a plug-in (a shared object with engines, transports, policies or protocols), and
// write HANSE_PLUGIN there. plugin_loader.hpp loads plug-ins. docs/guide/plugins.md explains both.
#pragma once

#include "hanse/actors/engine/engine_registry.hpp"
#include "hanse/build_stamp.hpp"

#include <caf/config.hpp>
#include <caf/init_global_meta_objects.hpp>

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

/// The entry point of a plug-in, under the symbol `hanse_plugin`. Its layout is part of the stamp.
struct plugin_entry {
  caf::type_id_t first_type_id; ///< of the plug-in's own block
  caf::type_id_t end_type_id;   ///< one past its last; equal to the first: it has none
  void (*register_types)();     ///< called once, before the first actor_system
  /// Called for each node, and for each engine_registry.
  expected<unit> (*register_parts)(plugin_registry&);
};

/// For a plug-in without own message types: HANSE_PLUGIN(hanse::no_type_ids, …).
struct no_type_ids {
  static constexpr caf::type_id_t begin = 0, end = 0;
};

template <class Block>
void register_plugin_types() {
  if constexpr (Block::begin != Block::end) caf::init_global_meta_objects<Block>();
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
/// message types. The other argument is a callable without captures that takes a `plugin_registry&` (or only an
/// `engine_registry&`), adds to it and returns `expected<unit>`.
#define HANSE_PLUGIN(block, ...)                                                                                       \
  extern "C" {                                                                                                         \
  extern const char hanse_plugin_stamp[];                                                                              \
  [[gnu::used]] const char hanse_plugin_stamp[] = HANSE_STAMP_MARK HANSE_STAMP_LINES;                                  \
  extern const hanse::plugin_entry hanse_plugin;                                                                       \
  [[gnu::used]] const hanse::plugin_entry hanse_plugin{                                                                \
      block::begin, block::end, &hanse::register_plugin_types<block>,                                                  \
      [](hanse::plugin_registry& hanse_registry) -> hanse::expected<hanse::unit> {                                     \
        return (__VA_ARGS__)(hanse_registry);                                                                          \
      }};                                                                                                              \
  }
