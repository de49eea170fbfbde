// Holds the effects of finished turns until these turns are durable. At most one commit of an engine is under way. The
// turns that end meanwhile share the next one.
#pragma once

#include "hanse/protocols/turn/turn_ready.hpp"
#include "hanse/protocols/wire/message_clock.hpp"

#include <variant>

namespace hanse::internal {

inline constexpr std::size_t uncommitted_effects_max = 8192; ///< then turns wait for the disk
inline constexpr time_us batch_age_max_us = 2000; ///< finished turns wait this long for queued ones to share a commit
/// The same for each queued turn of a program, whose turns are slow, and the most for all. Longer: the first answers
/// of a backlog come later. Shorter: fewer turns share a commit, and fewer answers a signature.
inline constexpr time_us program_batch_us = 500, program_batch_max_us = 20'000;
inline constexpr time_ms lazy_write_ms = 1000; ///< settled messages are erased by then; a crash before repeats them

/// Not thread-safe.
class commit_queue {
public:
  /// An effect, or the number of a message that the outbox releases.
  using item = std::variant<turn_effect, std::uint64_t>;

  explicit commit_queue(limit uncommitted_bytes) : bytes_max_(std::move(uncommitted_bytes)) {}

  /// Something of `size` bytes has changed that later effects depend on.
  void require(time_us now, std::size_t size = 0) {
    if (!began_us_) began_us_ = now;
    next_bytes_ += size;
  }

  /// Something has changed that nothing depends on.
  void suggest(time_ms now) { lazy_ms_ = std::min(lazy_ms_, now + lazy_write_ms); }

  /// Whether a new effect has to wait. If so, pass it to `hold`.
  bool holds() const noexcept { return began_us_ || is_awaited_; }
  void hold(item&& later) { (began_us_ ? next_ : committing_).push_back(std::move(later)); }

  bool is_required() const noexcept { return began_us_.has_value(); }
  bool is_under_way() const noexcept { return under_way_ != 0; }
  bool is_empty() const noexcept { return !began_us_ && under_way_ == 0; }
  bool is_full() const { return bytes_max_.is_reached_by(next_bytes_) || next_.size() >= uncommitted_effects_max; }
  bool is_old(time_us now) const noexcept { return began_us_ && now >= *began_us_ + batch_age_max_us; }
  time_us program_batch_end(std::size_t queued) const noexcept {
    return began_us_.value_or(0) + std::min<time_us>(queued * program_batch_us, program_batch_max_us);
  }
  bool may_submit(time_ms now) const noexcept { return under_way_ == 0 && (began_us_ || lazy_ms_ <= now); }
  time_ms next_timer() const noexcept { return under_way_ == 0 ? lazy_ms_ : UINT64_MAX; }

  /// The next commit begins.
  void submit() {
    committing_ = std::exchange(next_, {});
    is_awaited_ = std::exchange(began_us_, std::nullopt).has_value();
    next_bytes_ = 0;
    lazy_ms_ = UINT64_MAX;
    ++under_way_;
  }

  /// A commit has ended. Returns what has waited for it.
  std::vector<item> committed() {
    --under_way_;
    is_awaited_ = false;
    return std::exchange(committing_, {});
  }

  /// Forgets the next commit, and returns all that waits.
  std::vector<item> clear() {
    std::ranges::move(std::exchange(next_, {}), std::back_inserter(committing_));
    began_us_.reset();
    return std::exchange(committing_, {});
  }

private:
  limit bytes_max_;
  std::vector<item> next_;
  std::vector<item> committing_;
  std::optional<time_us> began_us_; ///< since when the next commit is required
  std::size_t next_bytes_ = 0;
  std::size_t under_way_ = 0; ///< 2 if the last commit of a closed engine follows another
  bool is_awaited_ = false;   ///< the commit under way was required
  time_ms lazy_ms_ = UINT64_MAX;
};

} // namespace hanse::internal
