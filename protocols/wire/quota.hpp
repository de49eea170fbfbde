// How remote parties share limited resources: places in a table, bytes that wait, tries per minute. Everything that a
// remote party can make this node keep or do is charged to a quota, so that nobody can use up what the others need.
// test/tidy/bounds.txt lists all containers of remote data, and the quota or constant that bounds each.
#pragma once

#include "hanse/protocols/wire/capacity.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <algorithm>
#include <map>
#include <optional>

namespace hanse {

namespace internal {

/// How much each user holds. A user that holds nothing has no entry.
template <class User>
class held_amounts {
public:
  const std::map<User, std::size_t>& all() const noexcept { return held_; }

  std::size_t of(const User& who) const {
    const auto i = held_.find(who);
    return i == held_.end() ? 0 : i->second;
  }

  void add(const User& who, std::size_t amount) {
    auto i = held_.lower_bound(who);
    if (i == held_.end() || i->first != who) {
      if (spare_) spare_.key() = who;
      i = spare_ ? held_.insert(i, std::move(spare_)) : held_.emplace_hint(i, who, 0);
    }
    i->second += amount;
  }

  /// Returns false, and changes nothing, if `who` holds less than `amount`.
  bool remove(const User& who, std::size_t amount) {
    const auto i = held_.find(who);
    if (i == held_.end() || i->second < amount) return false;
    if ((i->second -= amount) == 0) spare_ = held_.extract(i);
    return true;
  }

  void clear() noexcept { held_.clear(); }

private:
  std::map<User, std::size_t> held_;
  /// The entry that last fell to 0. It saves an allocation for a user that takes and gives back in turn.
  typename decltype(held_)::node_type spare_;
};

} // namespace internal

/// Divides a total among its users, by the rule of `internal::fits_share`. If the total is a limit of a node, its book
/// shows what each identity holds, and says which of them are established.
template <class User = identity>
class quota {
public:
  /// `each`: the limit for one user, however much is free.
  explicit quota(internal::limit room, std::size_t each = SIZE_MAX) : room_(std::move(room)), each_(each) {}

  quota(const quota& other) : room_(other.room_), each_(other.each_) {
    for (const auto& [who, amount] : other.held_.all()) restore(who, amount);
  }

  quota& operator=(quota other) noexcept {
    std::swap(room_, other.room_);
    std::swap(each_, other.each_);
    std::swap(used_, other.used_);
    std::swap(held_, other.held_);
    return *this;
  }

  ~quota() { clear(); }

  /// Whether `take` would succeed. `established` is for a caller that knows it better than the book.
  bool has_room(const User& who, std::size_t amount = 1, std::optional<bool> established = {}) const {
    const bool is_charged = who != User{};
    const auto own = is_charged ? held(who) : 0;
    const auto fits = [&](bool with_reserve) {
      return internal::fits_share(room_.size(), used_, own, amount, with_reserve);
    };
    const auto may_use_reserve = [&] { return !is_charged || (established ? *established : is_established(who)); };
    if (is_charged && own + amount > each_) return false;
    if (fits(false) || (fits(true) && may_use_reserve())) return true;
    room_.note_reached();
    return false;
  }

  /// Charges `amount` to `who`. Returns false, and charges nothing, if that exceeds its share.
  bool take(const User& who, std::size_t amount = 1, std::optional<bool> established = {}) {
    if (!has_room(who, amount, established)) return false;
    restore(who, amount);
    return true;
  }

  /// Charges what was stored in an earlier life, even beyond the share.
  void restore(const User& who, std::size_t amount = 1) {
    used_ += amount;
    held_.add(who, amount);
    if constexpr (has_book) room_.charge(who, amount);
  }

  /// Precondition: `who` holds at least `amount`.
  void give_back(const User& who, std::size_t amount = 1) {
    if constexpr (has_book) room_.give_back(who, amount);
    used_ -= amount;
    held_.remove(who, amount);
  }

  void clear() {
    if constexpr (has_book)
      for (const auto& [who, amount] : held_.all()) room_.give_back(who, amount);
    held_.clear();
    used_ = 0;
  }

  std::size_t used() const noexcept { return used_; }
  std::size_t held(const User& who) const { return held_.of(who); }

  /// Returns the user that holds the most, or none. It takes linear time.
  User largest_user() const {
    const auto most = std::ranges::max_element(held_.all(), {}, [](const auto& user) { return user.second; });
    return most == held_.all().end() ? User{} : most->first;
  }

  /// For an error: names the user that holds the most.
  std::string largest_user_in_words() const {
    const auto holder = largest_user();
    return holder ? ", most of them for " + to_short_string(holder) + " (see `hanse node holders`)" : "";
  }

private:
  static constexpr bool has_book = std::is_same_v<User, identity>;

  bool is_established([[maybe_unused]] const User& who) const {
    if constexpr (has_book) return room_.is_established(who);
    return true;
  }

  internal::limit room_;
  std::size_t each_;
  std::size_t used_ = 0;
  internal::held_amounts<User> held_;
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
  /// `nodes` says which peers may use the reserved quarter. Without it, `take` lets all of them.
  explicit rate_limiter(const rate_limit& limit = {}, internal::standings_ptr nodes = {})
      : window_ms_(limit.window_ms), tries_(limit.together, limit.per_peer), nodes_(std::move(nodes)) {}

  /// Counts a try of `who`, or `amount` bytes of it. Returns 0 if it is within the limits. Otherwise it is not counted,
  /// and the result is the time in ms until the next window.
  std::uint64_t take(const identity& who, time_ms now, std::size_t amount = 1) {
    return take_for({who, !nodes_ || nodes_->is_established(who)}, now, amount);
  }

  /// The same, for a caller that knows whether the peer is established.
  std::uint64_t take_for(const account& who, time_ms now, std::size_t amount = 1) {
    if (now >= began_ + window_ms_) {
      began_ = now;
      tries_.clear();
    }
    return tries_.take(who.node, amount, who.established) ? 0 : began_ + window_ms_ - now;
  }

private:
  std::uint64_t window_ms_;
  time_ms began_ = 0;
  quota<> tries_;
  internal::standings_ptr nodes_;
};

} // namespace hanse
