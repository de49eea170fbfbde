// The messages between the logs of a topic. A reader says what it has, and gets what comes next, so the node that
// answers remembers nothing. Layout: ../log_message.cpp.
#pragma once

#include "hanse/domains/history/internal/topic_log.hpp"

#include <variant>

namespace hanse::internal {

inline constexpr std::size_t log_page_bytes_min = 16 * 1024, log_page_bytes_max = 512 * 1024;
inline constexpr std::size_t log_answer_bytes_max = 700 * 1024; ///< of one parcel and a part of its large body
inline constexpr std::size_t log_obstacles_max = 4096;          ///< in one answer; so many may be only the first ones
inline constexpr std::size_t log_receipts_max = 256;

/// An answer repeats this part of its request.
struct log_request_tag {
  std::uint64_t reader = 0; ///< 0: the log itself
  std::uint64_t number = 0;
};

/// Asks for the next entries.
struct log_ask {
  log_request_tag ticket;
  topic_cursor from = {};
  std::uint32_t page_bytes = 0;         ///< 0: it wants only the receipts
  std::uint32_t body_offset = 0;        ///< the asker has so much of the next large body
  bool may_skip = false;                ///< instead of many events, it takes the ranges that replicas have
  std::vector<chain_key> receipts = {}; ///< it wants to know how far these chains are stored
  time_ms free_until_ms = any_date_ms;  ///< see topic_log.hpp
};

/// The numbers are sent.
enum class log_medium : std::uint8_t { memory = 0, disk = 1, replica = 2 };

struct log_answer {
  log_request_tag ticket;
  log_page page = {};
  std::uint32_t body_size = 0, body_offset = 0; ///< if the only entry has a part of a large body
  bool is_skip = false;                         ///< it is no page; the obstacles are ranges that replicas have
  log_medium medium = log_medium::memory;
  std::vector<chain_mark> receipts = {};
};

/// As the `history` of a log_start_ask, release 0.10 asks with this which events had arrived by `began_ms`. The date of
/// the answer's cursor repeats that time.
inline constexpr std::uint64_t log_arrivals_wanted = UINT32_MAX;

/// Asks where a subscription begins. Two measures of its age cover both a slow network and a clock that is ahead.
struct log_start_ask {
  log_request_tag ticket;
  std::uint64_t history = 0;
  time_ms began_ms = 0, waited_ms = 0;
};

struct log_start_answer {
  log_request_tag ticket;
  bool is_known = false;
  topic_cursor start = {};
};

/// Says that the sender has this event, which the dissemination may not have brought.
struct log_notice {
  chain_mark watermark;
};

/// The sender goes for good, and asks the receiver to copy its log, even if the receiver does not use the topic.
struct log_custody_request {
  chain_mark watermark;
};

using log_message = std::variant<log_ask, log_answer, log_start_ask, log_start_answer, log_notice, log_custody_request>;

bytes encode(const log_message& message);

/// Cursors come without their topic. Errors: those of msgpack_reader, `bad_type`, `bad_version`, `bad_value`,
/// `not_canonical`.
expected<log_message> decode_log_message(byte_view wire);

} // namespace hanse::internal
