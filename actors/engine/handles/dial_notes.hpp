// Why the addresses that a program has given to `connect` cannot be dialled. The router only knows that it has no
// advert of the engine, and its errors would say just that.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/crypto/identity.hpp"

#include <caf/error.hpp>

#include <map>
#include <set>

namespace hanse::internal {

/// Thread-safe.
class dial_notes {
public:
  void begin(const identity& engine, const identity& node);
  void end(const identity& node); ///< it has a link

  /// Returns true for the first failure since `begin`.
  bool note_failure(const identity& node, const std::string& address, const error& why);

  /// If an error says that the engine cannot be reached, returns it with the failure of the last dial.
  caf::error explain(const identity& engine, caf::error why);

  /// The program has reached this node by a host and a port, and has never named its identity. So another identity at
  /// that address is no mistake: a server without a stored key gets a new one at each start.
  void note_unnamed(const identity& node);
  bool is_unnamed(const identity& node);

private:
  checked_mutex mutex_;
  std::map<identity, identity> hosts_ HANSE_GUARDED_BY(mutex_);
  std::map<identity, std::string> failures_ HANSE_GUARDED_BY(mutex_); ///< by node; empty: none so far
  std::set<identity> unnamed_ HANSE_GUARDED_BY(mutex_);
};

} // namespace hanse::internal
