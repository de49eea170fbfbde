// Divides a node's space for events among the logs of the topics that it does not keep. The largest logs lose their
// oldest events first, so a quiet topic keeps its history.
#pragma once

#include "hanse/crypto/identity.hpp"

#include <map>
#include <vector>

namespace hanse::internal {

/// Not thread-safe.
class log_budget {
public:
  explicit log_budget(std::uint64_t bound_bytes) : bound_bytes_(bound_bytes), share_bytes_(bound_bytes) {}

  /// Takes the size of a log; 0 forgets it. Returns whether the share has changed.
  bool note_size(const identity& topic, std::uint64_t size_bytes);

  /// How large each log may be.
  std::uint64_t share_bytes() const noexcept { return share_bytes_; }
  bool exceeds_share(const identity& topic) const { return sizes_.contains(topic) && sizes_.at(topic) > share_bytes_; }
  bool has_events(const identity& topic) const { return sizes_.contains(topic); }

private:
  std::uint64_t fair_share() const;

  const std::uint64_t bound_bytes_;
  std::uint64_t share_bytes_;
  std::uint64_t total_bytes_ = 0, shared_at_bytes_ = 0; ///< now, and when the share was computed
  std::map<identity, std::uint64_t> sizes_;
};

} // namespace hanse::internal
