// How remote parties share limited resources: places in a table, bytes that wait, tries per minute. Everything that a
// remote party can make this node keep or do is charged to a quota, so that nobody can use up what the others need.
// test/tidy/bounds.txt lists all containers of remote data, and the quota or constant that bounds each.
#pragma once

#include "hanse/protocols/wire/envelope.hpp"

#include <algorithm>
#include <map>

namespace hanse {

/// The node that is charged for what it makes this node keep. None: this node itself, which only the total limits.
struct account {
  identity node = {};
  bool established = false; ///< known to the operator or by a common domain: it may use the reserve
};

namespace internal {
/// Whether a user that has `held` of what is `used` may take `amount` more. Nobody may hold more than is still free: a
/// single user gets at most half, two get a third each, and there is always something left for a newcomer. A quarter is
/// reserved for established users.
inline bool fits_share(std::size_t room, std::size_t used, std::size_t held, std::size_t amount, bool established) {
  if (!established) room -= room / 4;
  return used <= room && amount <= room - used && held <= room - used - amount;
}
} // namespace internal

/// Divides a total among its users, by the rule of `fits_share`.
template <class User = identity>
class quota {
public:
  /// `each`: the limit for one user, however much is free.
  explicit quota(std::size_t room, std::size_t each = SIZE_MAX) : room_(room), each_(each) {}

  /// Whether `take` would succeed.
  bool has_room(const User& who, std::size_t amount = 1, bool established = true) const {
    if (who == User{}) return internal::fits_share(room_, used_, 0, amount, true);
    const auto own = held(who);
    return internal::fits_share(room_, used_, own, amount, established) && own + amount <= each_;
  }

  /// Charges `amount` to `who`. Returns false, and charges nothing, if that exceeds its share.
  bool take(const User& who, std::size_t amount = 1, bool established = true) {
    if (!has_room(who, amount, established)) return false;
    restore(who, amount);
    return true;
  }

  /// Charges what was stored in an earlier life, even beyond the share.
  void restore(const User& who, std::size_t amount = 1) {
    used_ += amount;
    held_[who] += amount;
  }

  /// Precondition: `who` holds at least `amount`.
  void give_back(const User& who, std::size_t amount = 1) {
    const auto i = held_.find(who);
    used_ -= amount;
    if ((i->second -= amount) == 0) held_.erase(i);
  }

  void clear() {
    held_.clear();
    used_ = 0;
  }

  std::size_t used() const noexcept { return used_; }
  std::size_t held(const User& who) const {
    const auto i = held_.find(who);
    return i == held_.end() ? 0 : i->second;
  }

  /// Returns the user that holds the most, or none. It takes linear time.
  User largest_user() const {
    const auto most = std::ranges::max_element(held_, {}, [](const auto& user) { return user.second; });
    return most == held_.end() ? User{} : most->first;
  }

private:
  std::size_t room_, each_;
  std::size_t used_ = 0;
  std::map<User, std::size_t> held_; ///< never 0
};

struct rate_limit {
  std::size_t per_peer = 5;
  std::size_t together = 600;
  std::uint64_t window_ms = 60'000;
};

/// Limits how often one peer, and all together, may do something in a window of time: a quota that is cleared for each
/// window.
class rate_limiter {
public:
  explicit rate_limiter(const rate_limit& limit = {})
      : window_ms_(limit.window_ms), tries_(limit.together, limit.per_peer) {}

  /// Counts a try of `who`, or `amount` bytes of it. Returns 0 if it is within the limits. Otherwise it is not counted,
  /// and the result is the time in ms until the next window.
  std::uint64_t take(const identity& who, time_ms now, std::size_t amount = 1) {
    if (now >= began_ + window_ms_) {
      began_ = now;
      tries_.clear();
    }
    return tries_.take(who, amount) ? 0 : began_ + window_ms_ - now;
  }

private:
  std::uint64_t window_ms_;
  time_ms began_ = 0;
  quota<> tries_;
};

} // namespace hanse
