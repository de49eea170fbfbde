// All that leaves a durable engine. A message waits for the commit of its turn, and a reliable one then stays in the
// outbox until its receiver confirms it, or it becomes a dead letter.
#pragma once

#include "hanse/protocols/turn/internal/commit_queue.hpp"
#include "hanse/protocols/turn/internal/dead_letter_rows.hpp"
#include "hanse/protocols/turn/internal/delivered_answers.hpp"
#include "hanse/protocols/turn/internal/key_moves.hpp"
#include "hanse/protocols/turn/internal/open_turn.hpp"
#include "hanse/protocols/turn/internal/sender_watermarks.hpp"
#include "hanse/protocols/turn/internal/turn_causes.hpp"
#include "hanse/protocols/turn/internal/waiting_callers.hpp"

namespace hanse::internal {

/// Not thread-safe.
class turn_sender {
public:
  /// The parts of the turn_machine that it works with.
  struct parts {
    const turn_config& config;
    const time_us& now_us;
    turn_rows& rows;
    engine_header& header;
    engine_state& state;
    const sender_watermarks& watermarks;
    idempotency_rows& keys;
    key_moves& moves;
    workflows& waits;
    commit_queue& commits;
    turn_ready& ready;
    std::function<void(const error&)> halt;
    std::function<void()> flush;
    std::function<void(std::function<expected<unit>()>)> add_maintenance;
  };

  explicit turn_sender(parts of_machine) : m_(std::move(of_machine)) {}
  turn_sender(const turn_sender&) = delete;
  turn_sender& operator=(const turn_sender&) = delete;

  expected<unit> load();
  void close(); ///< forgets all that has not left; the stored messages stay on the disk

  audited_outbox& outbox() noexcept { return outbox_; }
  const turn_outbox& outbox() const noexcept { return *outbox_; }
  waiting_callers& callers() noexcept { return callers_; }
  const waiting_callers& callers() const noexcept { return callers_; }
  turn_causes& causes() noexcept { return causes_; }
  const turn_causes& causes() const noexcept { return causes_; }
  delivered_answers& given() noexcept { return given_; }
  dead_letters& dead() noexcept { return dead_; }

  // --- what a turn sends ---

  turn_cause cause_of(const open_turn& turn) const;
  expected<unit> prepare(post& p) const; ///< checks that a reliable message can be stored

  /// Counts a message before it joins the outputs of a turn. Error: `too_long` if even an empty outbox would not take
  /// the turn's messages.
  expected<unit> count(open_turn& turn, const post& p);

  /// Errors: `table_full` if the outbox has no quota for the turn's messages now, `too_long` if it never will have.
  expected<unit> check_quota(open_turn& turn);

  /// The turn of one caller must not fail because another one takes no answers. The asker had quota when it got its
  /// promise, so a small answer is stored in any case. A large one without quota beside `others` gives way to a doubt.
  void fit_promised_answers(open_turn& turn, std::vector<const post*> others);

  /// Sends the outputs of a turn that has ended. `is_kept`: a later turn or another engine answers its request.
  void send_outputs(open_turn& ended, bool is_kept, const turn_cause& caused_by);
  void discard(std::vector<turn_effect> outputs);

  // --- single messages ---

  post refusal_for(const envelope& request, const error& why,
                   std::optional<request_outcome> outcome = request_outcome::unhandled) const;
  void send(post&& p, const turn_cause& caused_by = {});
  void send_without_turn(post p); ///< an answer without quota gives way to a doubt
  void after_commit(commit_queue::item&& later);
  void release(commit_queue::item&& item);

  // --- the outbox ---

  void settle(std::vector<answer> outcomes);
  void tick();
  void drop(const identity& holder);
  void give_up_on(const identity& retired);
  void watch_unnamed(const std::vector<lasting_cause>& unnamed); ///< see turn_causes.hpp

  /// Adds a dead letter to the next commit. `holder` is charged for it, if the engine had confirmed the message.
  void give_up(envelope message, fault_body why, const identity& holder = {});

private:
  time_ms now() const noexcept { return m_.now_us / 1000; }
  account account_of_asker(const identity& asker) const;
  bool is_relayed(const envelope& e) const;
  void end_request(open_turn& ended, bool is_kept, const turn_cause& caused_by);
  void answer_repetitions(const post& answer, const turn_cause& caused_by);
  void name_causes(post& p);
  void report_late_causes();
  void follow(outbox_effects&& effects);
  void end_durable_call(ended_message&& ended);
  void give_up_sent(const envelope& message, const fault_body& why, bool is_dropped);
  void forget(const post& p);

  parts m_;
  audited_outbox outbox_{m_.rows, m_.header, now(), m_.config.limits,
                         [this](const identity& asker) { return account_of_asker(asker); }};
  std::optional<capacity> trial_limits_; ///< without the node's books, so that a trial leaves no trace in them
  turn_causes causes_{m_.config.engine, m_.rows, m_.header, m_.watermarks, *outbox_};
  waiting_callers callers_{m_.rows, m_.config.limits.waiting_callers};
  delivered_answers given_{m_.rows, m_.config.quota_bytes};
  dead_letters dead_{m_.rows, m_.header, m_.state};
};

} // namespace hanse::internal
