// Keeps causal order between durable engines for as long as their messages last.
//
// The dependencies of a stream (protocols/unicast) are in memory, and end with each try. So a durable engine also names
// its *causes* by their numbers: the undelivered messages of its own outbox, and the causes of the messages that it has
// taken. A durable receiver compares those that are addressed to it with its watermarks. It turns a message away while
// a cause is missing, and the sender repeats the message. That is rare, because the router holds such a message for a
// while (reliable_unicast.hpp).
//
// A cause that is learned after a message was sent may itself follow that message. So the engine stores its past as it
// was at each message: a row holds for the messages with higher numbers, up to the next such row.
//
// Only the sender of a cause knows that it has given the cause up. So the engine asks it, and then also the receiver,
// and forgets a cause when either says that it is settled. The router answers for an engine that was deleted.
//
// A plain engine has neither watermarks nor an outbox, so a message to it, or about it, cannot name a lasting cause.
// The order then rests on the dependencies of the stream, which cover only the cause's first try. The engine watches
// such *unnamed* causes, and reports the order as abandoned if one of them needs more than that.
#pragma once

#include "hanse/protocols/turn/internal/sender_watermarks.hpp"
#include "hanse/protocols/turn/internal/sibling_messages.hpp"
#include "hanse/protocols/turn/internal/turn_outbox.hpp"

namespace hanse::internal {

/// More than a message can carry, so that the router reports an order that is abandoned.
inline constexpr std::size_t kept_causes_max = 2 * causal_deps_max;

/// Returns what a deleted engine would answer if this message asks it how far causes are settled: all of them are.
std::optional<envelope> answer_of_deleted_engine(const envelope& request);

/// Not thread-safe. It writes to `rows.next`. All arguments of the constructor must outlive it.
class turn_causes {
public:
  turn_causes(const identity& engine, turn_rows& rows, const engine_header& header, const sender_watermarks& watermarks,
              const turn_outbox& outbox)
      : engine_(engine), rows_(rows), header_(header), watermarks_(watermarks), outbox_(outbox) {}

  expected<unit> load(time_ms now);

  // --- as receiver ---
  bool has_come(const lasting_cause& cause, time_ms now) const;
  bool lacks_cause(const inbound& in, time_ms now);
  void absorb(const inbound& in, time_ms now); ///< before the turn that takes it sends anything
  std::vector<missing_cause> missing(time_ms now) const;
  void waive(const identity& sender, time_ms now); ///< no message waits for what that engine has sent so far

  // --- as sender ---
  std::vector<lasting_cause> causes_of(std::uint64_t number, const identity& destination) const;
  std::vector<missing_cause> awaited() const; ///< the unsettled causes of the first message to each receiver
  void watch_unnamed(const std::vector<lasting_cause>& unnamed);

  /// Returns the receivers of the unnamed causes that are late, and stops watching those.
  std::vector<identity> take_late(time_ms now);
  bool watches_any() const noexcept { return !unnamed_.empty(); }

  /// A *follower* has been told of an undelivered message of this engine, or has asked about one. So the follower's own
  /// messages to that receiver may wait. The engine keeps a few followers in memory, only to name them to an operator.
  void note_follower(const identity& engine, const lasting_cause& cause);
  std::vector<identity> followers_at(const identity& receiver) const;

  // --- what is settled ---
  std::vector<post> ask(time_ms now);
  time_ms next_timer() const noexcept { return pasts_.empty() ? UINT64_MAX : ask_ms_; }
  /// Takes the words `causes_wanted` and `causes`. Returns the answer to the first.
  std::optional<post> hear(const identity& from, const sibling_part& part);

private:
  using causes = std::vector<lasting_cause>;
  struct absence {
    missing_cause what;
    std::uint64_t number = 0;
    time_ms seen_ms = 0;
  };

  bool is_waived(const lasting_cause& cause) const;
  std::uint64_t settled_part_of(const lasting_cause& cause) const;
  void forget(const std::function<bool(const lasting_cause&)>& is_settled);
  post word_to(const identity& engine, sibling_message_kind word, const causes& about) const;

  const identity& engine_;
  turn_rows& rows_;
  const engine_header& header_;
  const sender_watermarks& watermarks_;
  const turn_outbox& outbox_;
  std::map<std::uint64_t, causes> pasts_; ///< by the engine's last number before them; none is empty
  causes waived_;                         ///< by an operator
  causes unnamed_;
  causes followed_;                      ///< messages of this engine, with a follower in place of their source
  std::map<identity, absence> absences_; ///< by the sender of the cause
  time_ms ask_ms_ = 0, pause_ms_ = 0;
};

} // namespace hanse::internal
