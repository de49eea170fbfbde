// The reliable messages and answers that committed turns of one engine have sent, and that have no outcome yet. They
// are stored, and sent again after a restart, or after a failure that may pass.
//
// Each message has a number, and names the one before it that is still unsettled at the same destination. So a receiver
// needs only the last number to refuse repetitions and to keep the order. Answers need no number, because a caller
// takes only the first one.
//
// Each destination has a queue with a window of its own. After a failure the window is one message, so a dead receiver
// takes up next to nothing of what the router has for all. After a full queue, the window grows from there again.
//
// A withdrawn durable call that may have arrived leaves a placeholder with its number (stored_answers.hpp). So its
// receiver can tell whether it has had the call, and never takes a late copy.
//
// All outboxes of a node share a little memory for bodies. Further bodies stay on the disk until they are sent.
//
// The engine chooses where its calls go, so a call takes the share of its destination. An answer takes the share of
// the asker's node, because a node can ask in the names of any number of engines. A node can also make the engine call
// any number of destinations. Once it has caused more than its share, its messages leave a quarter to the others.
//
// A broadcast takes no share of the outbox, so no turn fails because of a broadcast. Instead, each destination has a
// bound on its broadcasts, and beyond that bound the outbox drops the oldest. A broadcast is no cause of later
// messages, and never becomes a dead letter.
#pragma once

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/turn/internal/stored_answers.hpp"
#include "hanse/protocols/turn/internal/turn_rows.hpp"
#include "hanse/protocols/turn/turn_ready.hpp"
#include "hanse/protocols/wire/message_clock.hpp"

#include <set>

namespace hanse::internal {

inline constexpr time_ms outbox_retry_min_ms = 50, outbox_retry_max_ms = 5000; ///< the pause doubles with each failure
inline constexpr time_ms outbox_grace_ms = 600'000;         ///< after a start, overdue messages are tried for so long
inline constexpr std::size_t outbox_position_size_max = 32; ///< bytes that numbering adds to a body
inline constexpr std::size_t queue_places_at_first = 512;

bool is_answer_kind(const envelope& e);

/// Whether the message is an answer of any form, also one to the durable call of an object.
bool is_any_answer(const envelope& e);

/// The largest body of a reliable message, which is smaller under a small bound on memory.
std::size_t unsent_size_max(const capacity& limits);

/// What one turn may add to the store and send, in bytes. Only a bound on memory limits that.
std::size_t turn_bytes_max(const capacity& limits);

/// Who has caused the messages of a turn.
struct turn_cause {
  identity payer = {};                 ///< the sender whose share of the reserve they may use, if any
  account node = {};                   ///< none: this node
  std::optional<std::string> key = {}; ///< of the object that sends them
};

/// A message that is not sent again.
struct ended_message {
  post message; ///< as it was added; its id is its number
  answer outcome;
  bool is_dead_letter = false; ///< if so, call `release` when the next commit is durable
  question_id call_id = {};    ///< a durable call stays stored until `erase_rows`, which commits with its outcome
  bool is_dropped = false;     ///< by an operator
  identity cause = {};         ///< the other node that has caused it
  question_id answered = {};   ///< set if it is a stored answer
};

struct outbox_effects {
  std::vector<post> posts; ///< their outcomes go to `settle`
  std::vector<ended_message> ended;
  std::vector<turn_report> reports;
  std::size_t read_bytes = 0; ///< of the bodies that were read from the disk for these
  error failure = {};         ///< a stored body cannot be read, so the engine must stop
};

/// Not thread-safe.
class turn_outbox {
public:
  /// Returns the party that is charged for the answers to an asker.
  using asker_lookup = std::function<account(const identity& asker)>;

  /// It writes to `rows.next`. `limits` must outlive it.
  turn_outbox(turn_rows& rows, engine_header& header, time_ms started_ms, const capacity& limits,
              asker_lookup account_of)
      : rows_(rows), header_(header), started_ms_(started_ms), account_of_(std::move(account_of)), limits_(limits),
        outbox_shares_(limits.unsent_bytes), reserve_(limits.unsent_reserve_bytes) {}
  turn_outbox(const turn_outbox&) = delete;
  turn_outbox& operator=(const turn_outbox&) = delete;
  ~turn_outbox() { clear(); }

  /// Loads what is stored. It is due at once. Errors: those of the disk, and `too_long` beyond `unsent_size_max`.
  expected<unit> load();

  /// Error: `table_full`.
  expected<unit> check_quota(const std::vector<const post*>& messages, const turn_cause& cause);

  /// Charges the next message of a turn as `check_quota` would, but never gives the charge back. Returns false if the
  /// message does not fit. Precondition: this outbox is only a trial, and stores no message.
  bool charge_on_trial(const post& message, const turn_cause& cause);

  /// Stores a message, and returns its number for `release`.
  std::uint64_t add(post&& message, const turn_cause& cause, time_us now);

  /// Stores the answer that a request gets if its engine never gives one. `add` replaces it.
  void expect_answer(const envelope& request, const question_id& call_id, const turn_cause& cause, time_us now);
  bool expects_answer(const identity& caller, message_id request) const;
  void note_large_answer(const identity& caller, message_id request); ///< see `turn_machine::note_large_answer`

  bool has_durable_call(const identity& asked, const question_id& call_id) const;
  bool is_failing(const identity& destination) const; ///< the last try to reach it has failed
  bool has_answer(const identity& asker, const question_id& call_id) const;
  std::size_t count_to(const identity& destination) const;
  std::vector<identity> destinations() const;

  std::uint64_t first_call_to(const identity& destination) const; ///< its number; UINT64_MAX: there is none

  /// Whether a message is undelivered, and is not on its first way to its receiver.
  bool is_held_up(std::uint64_t number) const;

  /// Whether a message has a number whose time is above `after`, and at most `until`.
  bool has_number_in(std::uint64_t after, std::uint64_t until) const;

  /// Returns the last call before `number` to each engine but `except`. It looks at no more than `most` queues.
  std::vector<lasting_cause> calls_before(std::uint64_t number, const identity& except, std::size_t most) const;

  bool has_sibling_messages_to(const identity& sibling) const;

  /// Whether calls or notices from before the start are undelivered. The disk does not say which objects sent them.
  bool has_loaded_calls() const noexcept { return loaded_calls_ != 0; }

  /// Whether calls or notices of this object may be undelivered.
  bool has_calls_of(std::string_view key) const { return senders_.contains(key) || has_loaded_calls(); }

  /// Returns the first key, starting at `from`, whose object has sent an undelivered call since the start.
  std::optional<std::string> next_sender(std::string_view from) const;

  /// Sends a durable call no more, and frees its quota. Returns whether it may have arrived. If it turns out later that
  /// it has not, it ends with `withdrawal`. Errors: those of the disk.
  expected<bool> withdraw(const identity& asked, const question_id& call_id);

  /// Erases the rows of a message that has ended.
  void erase_rows(const envelope& message);

  /// The engine has forgotten its open requests, so their stored answers are due.
  void give_up_unanswered_requests();
  void give_up_requests(); ///< also those whose large answer is under way

  /// The commit that adds this message, or gives it up, is durable.
  void release(std::uint64_t number, time_ms now, outbox_effects& out);

  void settle(answer outcome, time_ms now, outbox_effects& out);
  void tick(time_ms now, outbox_effects& out);
  time_ms next_timer() const { return retries_.empty() ? UINT64_MAX : retries_.begin()->first; }

  /// Gives up the committed messages for which `holder` is charged. One call reads at most a window of bodies from the
  /// disk, so some messages may remain for a later call.
  void drop(const identity& holder, time_ms now, outbox_effects& out);

  /// Gives up all messages for an engine whose key was retired. One that is under way ends when that try has failed.
  void give_up_on(const identity& destination, time_ms now, outbox_effects& out);

  bool is_empty() const noexcept { return unsent_.empty(); }
  std::size_t size() const noexcept { return unsent_.size(); }

  /// Forgets all messages, which stay stored, and returns them.
  std::vector<post> clear();

  void audit(); ///< see crypto/internal/assertions.hpp

private:
  enum class stage : std::uint8_t { held, waiting, under_way, dead_letter };
  enum class role : std::uint8_t { call, answer, recall };
  struct durable_call_part {
    identity peer;
    question_id call_id;
    role is = role::call;
    friend auto operator<=>(const durable_call_part&, const durable_call_part&) = default;
  };
  struct charge {
    quota<>* to = nullptr; ///< null if a message that must be stored has exceeded all shares
    identity user = {};
    std::size_t size = 0;
    identity cause = {}; ///< the node that has caused a call
  };
  struct caused_calls {
    std::size_t count = 0, size = 0;
  };
  struct unsent {
    post message; ///< `sent_ms` is when its turn ended
    charge paid = {};
    account holder = {}; ///< in the limits of all outboxes
    std::size_t body_size = 0;
    bool is_on_disk = false; ///< `message` has only the header of its body
    bool is_numbered = true; ///< it is no answer of any form
    stage at = stage::held;
    time_ms tried_ms = 0;         ///< when its last try began
    bool may_be_handled = false;  ///< an earlier copy may have reached its receiver
    std::size_t window_bytes = 0; ///< what it takes of its queue's window while it is under way
    std::size_t piece_bytes = 0;  ///< the same for `sent_piece_bytes`
    bool is_dropped = false;      ///< by an operator
    bool has_cause_row = false;
    bool is_for_sibling = false; ///< it may have the only copy of an object
    bool is_loaded_call = false;
    std::optional<std::map<std::string, std::size_t, std::less<>>::iterator> sender = {};
    bool is_needless = false; ///< a recall whose durable call has never arrived
    /// A placeholder remains the durable call until the last copy of that has an outcome.
    std::optional<durable_call_part> part = {};
  };
  struct open_answer {
    std::uint64_t number = 0; ///< of the answer that is stored in its place
    question_id call_id = {};
    bool is_under_way = false; ///< the real answer is, in pieces
  };
  struct queue_totals {
    std::size_t size = 0, calls = 0, waiting = 0, window_bytes = 0, dead_letters = 0;
  };
  /// A range of broadcasts that is not reported yet.
  struct dropped_broadcasts {
    std::uint64_t count = 0;
    time_ms first_ms = 0, last_ms = 0; ///< when their turns ended
    error why = {};                    ///< of the last one
  };
  /// The messages to one destination.
  struct destination_queue {
    std::set<std::uint64_t> calls; ///< all but answers and broadcasts
    std::set<std::uint64_t> broadcasts;
    std::size_t broadcast_bytes = 0;
    dropped_broadcasts dropped = {};
    std::optional<time_ms> refused_ms = {}; ///< since when the destination has not admitted broadcasts
    std::set<std::uint64_t> waiting;
    std::size_t size = 0, sibling_messages = 0, window_bytes = 0;
    std::size_t places = queue_places_at_first; ///< for small messages in the window; each success adds one
    std::size_t dead_letters = 0;               ///< until that has committed, later messages must not overtake these
    time_ms pause_ms = 0;                       ///< 0 unless the last outcome was a failure that may pass
    std::optional<time_ms> retry_ms;
    queue_totals audited = {}; ///< zero except during an audit
    bool is_retired = false;   ///< see `give_up_on`
  };

  account holder_of(const identity& destination, bool is_call) const;
  charge find_quota(const post& p, const account& holder, bool is_call, const turn_cause& cause, bool may_use_reserve);
  void take(const charge& cost);
  bool exceeds_share(const account& node, std::size_t size) const;
  void give_back(const charge& cost);
  void give_back(const unsent& gone);
  bool has_quota_for_pieces(const unsent& u) const;
  void leave_window(unsent& u);
  post whole(const unsent& u, outbox_effects& out) const;
  void insert(post&& message, const turn_cause& cause);
  void pay_for(unsent& u, const turn_cause& cause);
  void forget_part(unsent& u);
  void erase(std::uint64_t number);
  void wait(std::uint64_t number, time_ms until);
  bool is_overdue(const envelope& e, time_ms now) const;
  void pump(const identity& destination, time_ms now, outbox_effects& out);
  void shed_broadcasts(const identity& destination, outbox_effects& out);
  void note_end_of_broadcast(const unsent& u, const answer& outcome, bool is_delivered, outbox_effects& out);
  void transmit(std::uint64_t number, time_ms now, outbox_effects& out);
  void end(std::uint64_t number, answer outcome, bool is_delivered, outbox_effects& out);

  turn_rows& rows_;
  engine_header& header_;
  const time_ms started_ms_;
  const asker_lookup account_of_;
  const capacity& limits_;
  std::map<std::uint64_t, unsent> unsent_;
  std::map<identity, destination_queue> queues_;
  std::set<std::pair<time_ms, identity>> retries_; ///< the queues that have a `retry_ms`
  std::map<std::pair<identity, message_id>, open_answer> open_requests_;
  std::map<durable_call_part, std::uint64_t> parts_;        ///< their numbers
  std::map<identity, caused_calls> caused_;                 ///< by node
  std::map<std::string, std::size_t, std::less<>> senders_; ///< by the key of the object that has sent them
  std::size_t loaded_calls_ = 0;
  quota<> outbox_shares_, reserve_;
};

/// Owns an outbox, and audits it only if it may have changed. Every access that is not const counts as a change.
class audited_outbox {
public:
  template <class... Arguments>
  explicit audited_outbox(turn_rows& rows, Arguments&&... xs) : outbox_(rows, std::forward<Arguments>(xs)...) {}

  const turn_outbox& operator*() const noexcept { return outbox_; }
  const turn_outbox* operator->() const noexcept { return &outbox_; }
  turn_outbox* operator->() noexcept {
    is_audited_ = false;
    return &outbox_;
  }

  void audit_if_due() {
    if (is_audited_ || !is_audit_due(outbox_.size())) return;
    outbox_.audit();
    is_audited_ = true;
  }

private:
  turn_outbox outbox_;
  bool is_audited_ = true;
};

} // namespace hanse::internal
