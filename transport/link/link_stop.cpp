#include "hanse/transport/link/link_stop.hpp"

#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/transport/link/link_backlog.hpp"

namespace hanse::internal {

bool is_perishable(const envelope& e, std::size_t count) {
  if (e.stream || (e.kind != message_kind::tell && e.kind != message_kind::reply)) return false;
  if (!e.protocol.name.starts_with("hanse.")) return true;
  return e.kind == message_kind::tell && e.protocol.name == actors_protocol().name && is_call(e, count);
}

void pause_probe::begin(time_ms now) noexcept {
  due_ms_ = std::min(due_ms_, now + stop_probe_ms);
}

bool pause_probe::tick(peer_machine machine, time_ms round_trip_ms, time_ms now) noexcept {
  due_ms_ = now + stop_probe_ms;
  if (asked_ms_ == UINT64_MAX) {
    asked_ms_ = now;
    return true;
  }
  if (now >= asked_ms_ + stop_silence_ms + round_trip_ms) note_silence(machine, now);
  return false;
}

void pause_probe::note_silence(peer_machine machine, time_ms now) noexcept {
  if (machine == peer_machine::acknowledges || machine == peer_machine::has_all) paused_ms_ = now;
}

} // namespace hanse::internal
