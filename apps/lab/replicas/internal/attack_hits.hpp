// Notes the messages that one action hits, to state the action again by their handlers and positions.
#pragma once

#include "hanse/lab/faults/replica_faults.hpp"
#include "hanse/lab/replicas/internal/message_fields.hpp"

namespace hanse::test {

/// Returns whether a message has all the values that `where` demands.
bool is_at(const std::vector<sim::field_test>& where, const message_fields& fields);

class attack_hits {
public:
  /// `change` is null unless the action has changed the message.
  void add(const sim::interception& a, const std::string& handler, std::uint32_t receiver, const message_fields& fields,
           const changed_message* change = nullptr);

  std::uint64_t count() const noexcept { return count_; }

  /// Returns an action for each message that `a` has hit, by its handler, receiver and position. If these are many,
  /// it joins those of one handler. Returns `a` itself if they would still be too many or too long.
  std::vector<sim::interception> restate(const sim::interception& a) const;

private:
  std::vector<sim::interception> singles_; ///< each hits one handler at one receiver and one position
  std::uint64_t count_ = 0;
  bool is_too_varied_ = false;
};

} // namespace hanse::test
