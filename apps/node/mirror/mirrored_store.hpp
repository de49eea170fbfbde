// Puts a mirror in PostgreSQL in front of a node's database.
#pragma once

#include "hanse/actors/base/log.hpp"
#include "hanse/actors/store/record_store.hpp"
#include "hanse/crypto/keys.hpp"
#include "hanse/node/mirror/mirror_status.hpp"

namespace hanse::app {

struct mirror_options {
  std::string address; ///< empty: the node has no mirror
  key_pair key;        ///< the node's
  std::shared_ptr<mirror_status> status;
  log_sink log;
  std::function<void(const error&)> on_fenced; ///< called from another thread
};

/// Makes `local` and the mirror equal, and returns a store whose `write` waits until both have the records. Without an
/// address, it returns `local`. Errors: `io_error` (the server is away), and `bad_config` or those of
/// mirror_tables::look if the node must not run with this mirror, or without one.
expected<std::shared_ptr<record_store>> with_mirror(std::shared_ptr<record_store> local, mirror_options options);

} // namespace hanse::app
