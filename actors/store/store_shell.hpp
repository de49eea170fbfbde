// The actor that owns the node's database. It answers a write after its commit. All writes that arrive during a commit
// share the next one, so a flood of writes delays others by one commit at most. It has a thread of its own, because a
// commit waits for the disk. An I/O error stops the node.
#pragma once

#include "hanse/actors/base/interfaces.hpp"
#include "hanse/actors/base/services.hpp"
#include "hanse/actors/store/database.hpp"

#include <caf/stateful_actor.hpp>
#include <caf/typed_response_promise.hpp>

namespace hanse {

class store_shell {
public:
  using pointer = store_actor::pointer;
  static inline const char* name = "hanse.store";

  /// Without a database, writes are accepted but not stored, for nodes without durable state.
  store_shell(pointer self, std::shared_ptr<record_store> db, services_ptr services);

  store_actor::behavior_type make_behavior();

private:
  void commit();
  expected<std::vector<record>> load(const std::string& table);

  pointer self_;
  std::shared_ptr<record_store> db_;
  services_ptr services_;
  std::vector<record> pending_;
  std::vector<caf::typed_response_promise<void>> waiting_;
};

} // namespace hanse
