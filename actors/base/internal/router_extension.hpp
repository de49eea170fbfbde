// A part of a node that sends and holds messages of its own beside the router, and runs in the router's thread.
#pragma once

#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse::internal {

class router_extension {
public:
  virtual ~router_extension() = default;

  virtual void attach(router& of_node) = 0; ///< the router must exist until `close`
  virtual std::vector<post> take_posts(compat::host_type* host) = 0;
  virtual void lose(const std::vector<engine_gone>& ends, compat::host_type* host) = 0;
  virtual void engine_added(const engine_entry& engine) = 0;
  virtual void engine_restarted(const identity& engine, compat::host_type* host) = 0;
  virtual void engine_removed(const identity& engine, compat::host_type* host) = 0;
  virtual bool is_busy() = 0; ///< a stop would lose something
  virtual void close(compat::host_type* host) = 0;
};

} // namespace hanse::internal
