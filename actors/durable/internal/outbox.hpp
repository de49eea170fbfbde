// The reliable messages and answers that committed turns of one engine have sent, and that have no outcome yet. They
// are stored, and sent again after a restart, or after a failure that may pass.
//
// Each message has a number, and names the one before it that is still unsettled at the same destination. So a receiver
// needs only the last number to refuse repetitions and to keep the order. Answers need no number, because a caller
// takes only the first one.
#pragma once

#include "hanse/actors/durable/durable_engine.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"

namespace hanse::internal {

inline constexpr time_ms outbox_retry_min_ms = 50, outbox_retry_max_ms = 5000; ///< the pause doubles with each failure
inline constexpr std::size_t outbox_position_size_max = 32;                    ///< bytes that numbering adds to a body

/// Takes time and returns posts, whose outcomes go to `settle` by their tokens. Not thread-safe.
class outbox {
public:
  /// It writes to `rows.next`.
  outbox(engine_rows& rows, engine_header& header) : rows_(rows), header_(header) {}

  /// Loads what is stored. It is due at once.
  expected<unit> load();

  /// Errors: `table_full`.
  expected<unit> check_room(const std::vector<const post*>& messages);

  /// Stores a message, and returns its number for `release`.
  std::uint64_t add(post message, time_us now);

  /// Stores the answer that a request gets if its engine never gives one. `add` replaces it.
  void expect_answer(const envelope& request, time_us now);

  /// The engine has forgotten its open requests, so their stored answers are due.
  void give_up_requests();

  /// A message has committed. Returns it, unless it has to wait behind one that failed.
  std::optional<post> release(std::uint64_t number);

  /// Takes the outcome of a post. Returns the message as it was added, if it has ended.
  std::optional<post> settle(answer& outcome, time_ms now);

  /// Forgets all messages, which stay stored, and returns them.
  std::vector<post> clear();

  std::vector<post> take_due(time_ms now);
  std::optional<time_ms> next_timer() const;

private:
  enum class stage : std::uint8_t { held, under_way, waiting };
  struct unsent {
    post message; ///< `sent_ms` is when its turn ended
    stage at = stage::held;
    std::size_t charge = 0;
  };
  /// The messages to one destination.
  struct lane {
    std::set<std::uint64_t> calls; ///< all but answers
    std::set<std::uint64_t> waiting;
    std::size_t size = 0;
    time_ms pause_ms = 0;
  };

  void insert(std::uint64_t number, post message);
  post erase(std::uint64_t number);
  void wait(std::uint64_t number, time_ms until);
  post transmit(std::uint64_t number);

  engine_rows& rows_;
  engine_header& header_;
  std::map<std::uint64_t, unsent> unsent_;
  std::map<identity, lane> lanes_;
  std::map<identity, time_ms> retries_;                                    ///< by lane
  std::map<std::pair<identity, message_id>, std::uint64_t> open_requests_; ///< the numbers of their stored answers
  quota<> outbox_shares_{unsent_bytes_max};
};

} // namespace hanse::internal
