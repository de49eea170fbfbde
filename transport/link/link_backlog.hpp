// Follows how far the peer of a link has read, and whether a backlog moves. The link asks for a receipt behind what it
// sends (link::ask_receipt), which every peer returns. A trickle of small messages needs no receipts.
//
// This is the one record of *progress* that the time limits above a link read. It holds only what has arrived at one of
// the two ends. Bytes that the system has buffered are no progress, and neither are heartbeats. A peer's report that
// it waits for the rest of a frame counts, too: the peer runs and can be heard, so the frame only waits for its turn.
#pragma once

#include "hanse/protocols/wire/path.hpp"

#include <vector>

namespace hanse::internal {

/// A receipt is asked for after so many bytes. Larger: a slow link repeats more small messages.
inline constexpr std::size_t receipt_bytes_min = 4096;
inline constexpr time_ms receipt_gap_ms = 10;    ///< between two requests for receipts; smaller: more packets
inline constexpr std::size_t receipts_max = 512; ///< that are awaited
inline constexpr time_ms backlog_age_ms = 1000;  ///< messages that are unread for this long are a backlog

/// A peer has this time for a receipt, and one ms more for each byte before it. After that, its backlog is forgotten,
/// so that a peer that withholds receipts stops no timer.
inline constexpr time_ms receipt_overdue_ms = 60'000;

/// A receipt comes only behind a whole frame, which may take minutes. So the receiver of a slow frame sends pings of
/// this value.
inline constexpr std::uint64_t frame_report_ping = 0;
inline constexpr std::uint64_t frame_report_receipt = UINT64_MAX - 1; ///< how link_effects shows such a ping
/// A frame is slow after the first time, and is reported at the second interval. Both are below the time that a stop
/// waits. Shorter: the reports and their answers take more of a slow line.
inline constexpr time_ms slow_frame_ms = 250, frame_report_gap_ms = 750;
/// The interval of the reports while a frame stands still, until link_config::frame_ms ends the link.
inline constexpr time_ms stalled_frame_report_ms = 1000;
inline constexpr std::uint64_t frame_report_bytes_min = 512; ///< more than any heartbeat has

/// How long a node that stops waits for a silent peer, beyond some round trips, once the system has all its bytes.
inline constexpr time_ms stop_silence_ms = 500;

class link_backlog {
public:
  /// Counts a payload whose oldest message was given to the link at `posted_ms`.
  void sent(std::size_t size, time_ms posted_ms);

  /// Returns the number of a receipt to ask for now, or 0. It differs from all numbers of send_window.
  /// `is_last`: nothing more may be sent, so the request must not wait for further payloads.
  std::uint64_t receipt_to_ask(time_ms now, bool is_last = false);

  /// The peer has read everything before this receipt. Numbers that are not awaited are ignored.
  void confirmed(std::uint64_t receipt, time_ms now);

  /// Messages have arrived from the peer. `is_bulk`: they belong to a large payload.
  void heard(bool is_bulk, time_ms now);

  /// Counts bytes that have arrived and leave a frame incomplete. Returns whether to send frame_report_ping now.
  bool frame_grew(std::uint64_t size, time_ms now);
  void frame_ended() noexcept { report_at_ms_ = 0; }

  /// Tells the backlog about the messages that the link has not sent yet. UINT64_MAX: there are none.
  void set_waiting(std::size_t size, time_ms oldest_ms);

  void sample_round_trip(time_ms round_trip_ms);

  /// Forgets the receipts if the first one is overdue.
  void tick(time_ms now);

  path_state state() const;

private:
  struct part {
    std::uint64_t size = 0;
    time_ms posted_ms = UINT64_MAX; ///< of its oldest message
    time_ms asked_ms = 0;
  };

  time_ms first_began_ms() const { return std::max(awaited_.front().asked_ms, confirmed_ms_); }
  void remove_first(std::size_t count);

  std::vector<part> awaited_; ///< each ends with a request for a receipt
  part open_;                 ///< sent after the last request
  part waiting_;
  std::uint64_t awaited_bytes_ = 0;
  std::uint64_t first_receipt_ = std::uint64_t{1} << 63; ///< the number of the first part in `awaited_`
  time_ms asked_ms_ = 0, confirmed_ms_ = 0, progress_ms_ = 0;
  time_ms report_at_ms_ = 0;           ///< of the frame that is arriving; 0: there is none
  std::uint64_t unreported_bytes_ = 0; ///< of that frame
  time_ms round_trip_ms_ = UINT64_MAX;
  std::uint64_t carried_bytes_ = 0, carried_ms_ = 0; ///< of recent parts
};

} // namespace hanse::internal
