// The memory that a bounded node has for frames which have arrived in part.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <mutex>

namespace hanse::internal {

/// A link reserves the whole of a long frame before it reads on. If links paid only for what has arrived, half-read
/// frames could fill the quota, and none of them would ever end. Thread-safe.
class frame_quota {
public:
  struct claim {
    std::uint64_t link = 0;
    std::size_t size = 0;
    bool is_established = false; ///< the peer may use the reserved quarter
    std::function<void()> wake;  ///< is called if the claim is granted later; it must only send a message
  };

  explicit frame_quota(std::size_t size_bytes) : size_bytes_(size_bytes) {}

  /// Grants the claim, or queues it. A link has one claim at a time.
  void reserve(claim wanted);

  /// Ends the claim of a link, and grants the next ones.
  void release(std::uint64_t link);

  bool is_granted(std::uint64_t link) const;

  /// Whether a frame of this size might have to wait.
  bool is_short_of(std::size_t size) const;

private:
  void grant_waiting(std::uint64_t running_link);

  const std::size_t size_bytes_;
  mutable std::mutex mutex_; ///< guards the members below
  std::size_t used_bytes_ = 0;
  std::map<std::uint64_t, std::size_t> granted_;
  std::list<claim> waiting_; ///< in the order of their arrival
};

} // namespace hanse::internal
