// See internal/large_buffers.hpp.
#include "hanse/crypto/internal/large_buffers.hpp"

#include <algorithm>
#include <mutex>
#include <utility>

namespace hanse::internal {
namespace {

class spare_buffers {
public:
  /// It is never destroyed, because a thread may free a buffer while the process ends.
  static spare_buffers& of_process() {
    static auto* const spares = new spare_buffers;
    return *spares;
  }

  /// Returns the newest buffer that fits, because that is most likely in the cache. Empty if there is none.
  bytes take(std::size_t capacity) {
    if (capacity < large_buffer_min) return {};
    const auto fits = [=](const bytes& b) {
      return b.capacity() >= capacity && b.capacity() <= capacity + capacity / 4;
    };
    const std::lock_guard guard{mutex_};
    const auto found = std::find_if(all_.rbegin(), all_.rend(), fits);
    if (found == all_.rend()) return {};
    auto buffer = std::move(*found);
    all_.erase(std::next(found).base());
    bytes_ -= buffer.capacity();
    return buffer;
  }

  /// The oldest buffers make way, so that the sizes follow the traffic.
  void keep(bytes buffer) noexcept {
    if (buffer.capacity() < large_buffer_min || buffer.capacity() > spare_buffer_bytes_max) return;
    const std::lock_guard guard{mutex_};
    for (bytes_ += buffer.capacity(); bytes_ > spare_buffer_bytes_max; all_.erase(all_.begin()))
      bytes_ -= all_.front().capacity();
    all_.push_back(std::move(buffer));
  }

  void clear() noexcept {
    const std::lock_guard guard{mutex_};
    all_.clear();
    bytes_ = 0;
  }

private:
  spare_buffers() { all_.reserve(spare_buffer_bytes_max / large_buffer_min); } // so that `keep` never allocates

  std::mutex mutex_; ///< guards the members below
  std::vector<bytes> all_;
  std::size_t bytes_ = 0;
};

struct reused_buffer {
  explicit reused_buffer(bytes buffer) : buffer(std::move(buffer)) {}
  ~reused_buffer() { spare_buffers::of_process().keep(std::move(buffer)); }
  reused_buffer(const reused_buffer&) = delete;
  reused_buffer& operator=(const reused_buffer&) = delete;

  bytes buffer;
};

} // namespace

void grow_buffer(bytes& buffer, std::size_t used, std::size_t capacity) {
  auto& spares = spare_buffers::of_process();
  auto larger = spares.take(capacity);
  larger.reserve(capacity);
  if (const auto kept = byte_view{buffer}.first(used); larger.size() >= used)
    copy_bytes(kept, larger.data());
  else
    larger.assign(kept.data(), kept.data() + used);
  spares.keep(std::exchange(buffer, std::move(larger)));
}

std::shared_ptr<bytes> share_buffer(bytes buffer) {
  const auto owner = std::make_shared<reused_buffer>(std::move(buffer));
  return {owner, &owner->buffer};
}

void free_spare_buffers() noexcept {
  spare_buffers::of_process().clear();
}

} // namespace hanse::internal
