// See internal/frame_quota.hpp.
#include "hanse/actors/transport/internal/frame_quota.hpp"

#include "hanse/protocols/wire/limit.hpp"

namespace hanse::internal {

void frame_quota::reserve(claim wanted) {
  const std::lock_guard guard{mutex_};
  grant_waiting(waiting_.emplace_back(std::move(wanted)).link);
}

void frame_quota::release(std::uint64_t link) {
  const std::lock_guard guard{mutex_};
  if (const auto granted = granted_.extract(link))
    used_bytes_ -= granted.mapped();
  else
    waiting_.remove_if([link](const claim& c) { return c.link == link; });
  grant_waiting(link);
}

bool frame_quota::is_granted(std::uint64_t link) const {
  const std::lock_guard guard{mutex_};
  return granted_.contains(link);
}

bool frame_quota::is_short_of(std::size_t size) const {
  const std::lock_guard guard{mutex_};
  return !fits_share(size_bytes_, used_bytes_, 0, size, false);
}

/// Only an established peer passes a stranger that waits. Otherwise, short frames could keep a long one out for ever.
void frame_quota::grant_waiting(std::uint64_t running_link) {
  bool has_passed = false;
  for (auto c = waiting_.begin(); c != waiting_.end();) {
    if ((c->is_established || !has_passed) && fits_share(size_bytes_, used_bytes_, 0, c->size, c->is_established)) {
      used_bytes_ += c->size;
      granted_.emplace(c->link, c->size);
      if (c->link != running_link) c->wake();
      c = waiting_.erase(c);
    } else if (c->is_established) {
      return;
    } else {
      has_passed = true;
      ++c;
    }
  }
}

} // namespace hanse::internal
