// See internal/expiry_clock.hpp.
#include "hanse/actors/base/internal/expiry_clock.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>
#include <cstdlib>

namespace hanse::internal {

namespace {

constexpr time_ms expiry_look_ms = 1000; ///< shorter: the peers are counted more often
/// How often the count is stored. Longer: after a reboot, a node without peers is further behind its clock.
constexpr time_ms expiry_record_ms = 3'600'000;

} // namespace

expected<unit> expiry_clock::restore(byte_view record) {
  const std::lock_guard guard{mutex_};
  msgpack_reader in{record};
  read_array(in, counted_ms_, uptime_ms_, doubted_ms_, doubted_since_ms_);
  return in.finish();
}

void expiry_clock::resume_at(time_ms then, const reading& at) {
  const std::lock_guard guard{mutex_};
  counted_ms_ = then;
  uptime_ms_ = at.uptime_ms;
}

/// A link repeats its last measurement after this node's clock has jumped. That would seem to confirm the jump, so
/// only a new result counts.
void expiry_clock::note_peer(const identity& peer, std::int64_t ahead_ms, const reading& at) {
  const std::lock_guard guard{mutex_};
  const auto known = peers_.find(peer);
  if (known != peers_.end() && std::abs(known->second.ahead_ms - ahead_ms) < std::int64_t{clock_skew_max_ms / 4})
    return;
  peers_[peer] = {ahead_ms, static_cast<std::int64_t>(at.now) + ahead_ms - static_cast<std::int64_t>(at.uptime_ms)};
  looked_ms_.reset();
}

void expiry_clock::forget_peer(const identity& peer) {
  const std::lock_guard guard{mutex_};
  peers_.erase(peer);
}

time_ms expiry_clock::lead_ms(const reading& at) {
  const std::lock_guard guard{mutex_};
  if (looked_ms_ && at.now < *looked_ms_ + expiry_look_ms) return lead_ms_;
  looked_ms_ = at.now;
  advance(at);
  const auto before_ms = std::exchange(lead_ms_, at.now - counted_ms_);
  if ((before_ms == 0) != (lead_ms_ == 0)) recorded_ms_.reset();
  return lead_ms_;
}

/// A machine that has booted again has been up at least for the difference of the uptimes, so the count is never ahead.
void expiry_clock::advance(const reading& at) {
  const auto passed_ms = at.uptime_ms - std::min(at.uptime_ms, uptime_ms_);
  counted_ms_ = counted_ms_ == 0 ? at.now : std::min(at.now, counted_ms_ + passed_ms);
  uptime_ms_ = at.uptime_ms;
  std::size_t agreeing = 0, objecting = 0;
  time_ms latest_objection_ms = 1;
  for (const auto& [peer, clock] : peers_) {
    if (!nodes_->is_established(peer)) continue;
    const auto theirs =
        static_cast<time_ms>(std::max<std::int64_t>(clock.boot_ms + static_cast<std::int64_t>(at.uptime_ms), 1));
    if (theirs + clock_skew_max_ms < at.now) {
      ++objecting;
      latest_objection_ms = std::max(latest_objection_ms, theirs);
    } else if (theirs <= at.now + clock_skew_max_ms) {
      ++agreeing;
    }
  }
  const bool is_confirmed = agreeing > objecting, is_contradicted = objecting != 0 && !is_confirmed;
  if (is_contradicted) counted_ms_ = std::min(counted_ms_, latest_objection_ms);
  // Only the lead that has lasted for the whole probation is believed, and not a later jump.
  doubted_ms_ = is_contradicted ? 0 : std::min(doubted_ms_, at.now - counted_ms_);
  if (counted_ms_ >= doubted_since_ms_ + clock_probation_ms) counted_ms_ += std::exchange(doubted_ms_, 0);
  if (is_confirmed || at.now <= counted_ms_ + clock_skew_max_ms) counted_ms_ = at.now;
  if (doubted_ms_ != 0 && counted_ms_ != at.now) return;
  doubted_ms_ = at.now - counted_ms_;
  doubted_since_ms_ = counted_ms_;
}

std::optional<bytes> expiry_clock::take_record() {
  const std::lock_guard guard{mutex_};
  if (recorded_ms_ && counted_ms_ < *recorded_ms_ + expiry_record_ms) return std::nullopt;
  recorded_ms_ = counted_ms_;
  return encode_array(counted_ms_, uptime_ms_, doubted_ms_, doubted_since_ms_);
}

} // namespace hanse::internal
