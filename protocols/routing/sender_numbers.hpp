// Recognises the repetitions of durable senders for an engine that is not durable. A durable engine does that itself.
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/wire/call_header.hpp"

#include <map>

namespace hanse::internal {

inline constexpr std::size_t numbered_senders_max = 4096; ///< durable senders whose repetitions are recognised

/// Returns what the sender of a one-way message learns of its handler's error. It gets only a code, and would take one
/// like `queue_full` to mean that the message was not handled.
inline errc result_of_handler(errc code) {
  return may_pass(code) ? errc::engine_error : code;
}

/// When the table is full, it forgets the sender that has been silent for the longest time.
class sender_numbers {
public:
  /// Returns the result for the sender if the engine must not get this message. Otherwise, remembers its number.
  std::optional<errc> screen(const inbound& in, const outbox_position& position) {
    if (position.number == 0 || !in.delivery) return std::nullopt;
    auto& last = hear(in.message.source).number;
    const auto result = screen_number(in.message.kind, position, last);
    if (!result) last = position.number;
    return result;
  }

private:
  struct last_message {
    std::uint64_t number = 0;
    std::uint64_t heard = 0; ///< its key in `senders_by_age_`
  };

  /// Makes a sender the newest one.
  last_message& hear(const identity& sender) {
    auto& last = last_numbers_[sender];
    if (last.heard != 0 && last.heard == heard_) return last;
    senders_by_age_.erase(last.heard);
    last.heard = ++heard_;
    senders_by_age_.emplace(last.heard, sender);
    if (last_numbers_.size() > numbered_senders_max)
      last_numbers_.erase(senders_by_age_.extract(senders_by_age_.begin()).mapped());
    return last;
  }

  std::map<identity, last_message> last_numbers_; ///< by sender
  std::map<std::uint64_t, identity> senders_by_age_;
  std::uint64_t heard_ = 0;
};

} // namespace hanse::internal
