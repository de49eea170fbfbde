// Keeps `config.load<caf::io::middleman>()` working, which every program for Hanse 0.1 calls. Hanse itself no longer
// uses CAF's module io. If your CAF has that module, the call registers its types and loads it; otherwise it does
// nothing.
#pragma once

#include <caf/actor_system_config.hpp>

#if __has_include(<caf/io/middleman.hpp>)
#include <caf/io/middleman.hpp>

namespace hanse::internal {
/// Another name for the module, by which the specialisation below reaches CAF's own `load`.
struct caf_middleman : caf::io::middleman {};
} // namespace hanse::internal
#endif

template <>
#if __has_include(<caf/version.hpp>) // CAF 1.0 and later
inline caf::actor_system_config& caf::actor_system_config::load<caf::io::middleman>(caf::version::abi_token) {
#else
inline caf::actor_system_config& caf::actor_system_config::load<caf::io::middleman>() {
#endif
#if __has_include(<caf/io/middleman.hpp>)
  caf::io::middleman::init_global_meta_objects();
  load<hanse::internal::caf_middleman>();
#endif
  return *this;
}
