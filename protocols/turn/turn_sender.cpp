// See internal/turn_sender.hpp.
#include "hanse/protocols/turn/internal/turn_sender.hpp"

#include "hanse/protocols/routing/callee_end.hpp"
#include "hanse/protocols/turn/internal/overflow_rows.hpp"

namespace hanse::internal {
namespace {

/// Makes an answer say that it exceeds the quota.
void replace_by_doubt(post& answer, const error& why) {
  auto& e = answer.message;
  const auto stored =
      is_answer_kind(e) ? expected<std::pair<question_id, question_outcome>>{errc::bad_type} : read_stored_answer(e);
  e.kind = message_kind::fault;
  e.body = shared_bytes{hanse::encode(lost_answer(why))};
  if (stored) answer = as_stored_answer(answer, stored->first);
}

bool is_promised_answer(const post& p, const open_turn& turn) {
  return is_any_answer(p.message) && !turn.is_answered_by(p);
}

/// Whether the turn fails if the outbox has no quota for this message.
bool needs_outbox_quota(const post& p, const open_turn& turn) {
  return p.reliable && !p.is_broadcast && !is_promised_answer(p, turn) && !is_notice(p.message);
}

error beyond_empty_outbox(const capacity& limits) {
  return {errc::too_long, "the turn sends more than even an empty outbox takes, which is about " +
                              std::to_string(limits.unsent_bytes.size() / 2) +
                              " bytes for one receiver, with 1 KiB extra for each message; send a part, and set a "
                              "timer for the rest"};
}

} // namespace

expected<unit> turn_sender::load() {
  HANSE_CHECK(callers_.load());
  HANSE_CHECK(given_.load(now()));
  HANSE_CHECK(causes_.load(now()));
  return outbox_->load();
}

void turn_sender::close() {
  for (const auto& p : outbox_->clear()) forget(p);
  for (auto& item : m_.commits.clear())
    if (auto* effect = std::get_if<turn_effect>(&item)) m_.ready.discarded.push_back(std::move(*effect));
}

// --- what a turn sends ---

turn_cause turn_sender::cause_of(const open_turn& turn) const {
  if (turn.is_start) return {m_.config.engine}; // or a dead receiver could keep the engine from starting
  if (!turn.input) return {};
  const auto& in = turn.input->in;
  turn_cause c;
  if (turn.input->position.number != 0 || !turn.input->cursor.empty()) c.payer = turn.input->delivered().message.source;
  if (const auto& node = in.sender_node.node ? in.sender_node.node : in.peer; node && node != m_.config.node)
    c.node = {node, m_.config.limits.unsent_bytes.is_established(node)};
  return c;
}

/// Each engine of this node has a share of its own.
account turn_sender::account_of_asker(const identity& asker) const {
  const auto from = m_.watermarks.node_of(asker);
  if (!from || from == m_.config.node) return {asker, true};
  return {from, m_.config.limits.unsent_bytes.is_established(from)};
}

expected<unit> turn_sender::prepare(post& p) const {
  if (!p.reliable) return ok();
  auto& e = p.message;
  if (!is_relayed(e)) e.source = m_.config.engine;
  e.id = 1;
  if (!e.destination || !is_protocol_name(e.protocol.name))
    return error{errc::bad_value, "a reliable message needs a destination and a protocol"};
  if (is_answer_kind(e)) return check(e);
  const bool may_go_in_pieces = !split_call(e.body.view()).header.empty();
  if (const auto size_max = may_go_in_pieces ? unsent_size_max(m_.config.limits) : body_size_max;
      e.body.size() + outbox_position_size_max > size_max)
    return error{errc::too_long, "this message of a durable engine may have " + std::to_string(size_max) +
                                     " bytes; send larger data as content"};
  return check(head_of(e));
}

expected<unit> turn_sender::count(open_turn& turn, const post& p) {
  if (p.is_broadcast) turn.sent_bytes += unsent_overhead_bytes + p.message.body.size();
  if (!needs_outbox_quota(p, turn)) return ok();
  const auto& limits = m_.config.limits;
  turn.sent_bytes += unsent_overhead_bytes + p.message.body.size();
  if (turn.sent_bytes <= limits.unsent_bytes.size() / 8) return ok(); // each share of an empty outbox is larger
  const auto caused_by = cause_of(turn);
  if (!turn.trial) {
    trial_limits_ = capacity{.unsent_bytes = limits.unsent_bytes.size(),
                             .unsent_reserve_bytes = limits.unsent_reserve_bytes.size()};
    turn.trial = std::make_unique<turn_outbox>(m_.rows, m_.header, now(), *trial_limits_,
                                               [this](const identity& asker) { return account_of_asker(asker); });
    for (const auto& output : turn.outputs)
      if (const auto* earlier = std::get_if<post>(&output); earlier && needs_outbox_quota(*earlier, turn))
        turn.trial->charge_on_trial(*earlier, caused_by);
  }
  if (!turn.trial->charge_on_trial(p, caused_by)) return beyond_empty_outbox(limits);
  return ok();
}

expected<unit> turn_sender::check_quota(open_turn& turn) {
  std::vector<const post*> stored;
  for (const auto& output : turn.outputs)
    if (const auto* p = std::get_if<post>(&output); p && needs_outbox_quota(*p, turn)) stored.push_back(p);
  const auto is_call = [](const post* p) { return !is_answer_kind(p->message); };
  const auto caused_by = cause_of(turn);
  if (std::ranges::any_of(stored, is_call)) HANSE_CHECK(dead_.check_quota_for_calls(caused_by.node));
  post doubt; // stands for the answer that `end_turn` stores if the turn has given none
  if (stored.empty() && turn.has_reliable_request()) {
    doubt.message.kind = message_kind::fault;
    doubt.message.destination = turn.input->in.message.source;
    stored.push_back(&doubt);
  }
  auto quota = stored.empty() ? ok() : outbox_->check_quota(stored, caused_by);
  if (!quota && turn.input && turn.input->in.was_kept) {
    // A postponed request never waits for quota for its own answer. That would block the object's later messages.
    const auto others = std::erase_if(stored, [&](const post* p) { return p != &doubt && !turn.is_answered_by(*p); });
    if (others == 0 && stored.size() == 1 && stored.front()->message.body.size() <= unsent_overhead_bytes)
      quota = ok(); // a refusal would take as much
    else
      turn.is_asker_full = !outbox_->check_quota(stored, caused_by);
  }
  // A trial does not see the limit on the number of messages, which all outboxes of the node share.
  if (!quota && outbox_->is_empty() && m_.config.limits.unsent_messages.used() == 0)
    return beyond_empty_outbox(m_.config.limits);
  if (quota) fit_promised_answers(turn, std::move(stored));
  return quota;
}

void turn_sender::fit_promised_answers(open_turn& turn, std::vector<const post*> others) {
  for (auto& output : turn.outputs) {
    auto* p = std::get_if<post>(&output);
    if (!p || !p->reliable || p->message.body.size() <= unsent_overhead_bytes || !is_promised_answer(*p, turn))
      continue;
    others.push_back(p);
    const auto quota = outbox_->check_quota(others, cause_of(turn));
    if (quota) continue;
    others.pop_back();
    replace_by_doubt(*p, quota.error());
  }
}

void turn_sender::send_outputs(open_turn& ended, bool is_kept, const turn_cause& caused_by) {
  if (ended.input && ended.input->in.message.kind == message_kind::ask) end_request(ended, is_kept, caused_by);
  for (const auto& [caller, request] : ended.large_answers) outbox_->note_large_answer(caller, request);
  for (auto& output : ended.outputs) {
    if (auto* p = std::get_if<post>(&output))
      send(std::move(*p), caused_by);
    else
      after_commit(std::move(output));
  }
}

/// Makes sure that the request of a turn gets an answer, whatever happens after the turn.
void turn_sender::end_request(open_turn& ended, bool is_kept, const turn_cause& caused_by) {
  const auto& in = ended.input->in;
  const auto& call_id = ended.input->call_id;
  const bool is_carried = m_.moves.is_sibling(in.message.destination);
  const auto is_its_answer = [&ended](const turn_effect& output) {
    const auto* p = std::get_if<post>(&output);
    return p && ended.is_answered_by(*p) && !is_working_notice(p->message);
  };
  if (is_carried && !is_kept && std::ranges::none_of(ended.outputs, is_its_answer)) {
    auto doubt = refusal_for(in.message,
                             {errc::in_doubt, "the request was handled, but its key has moved, and an answer "
                                              "of this size comes only from " +
                                                  to_string(m_.config.engine)},
                             request_outcome::in_doubt);
    doubt.reliable = ended.has_reliable_request();
    ended.outputs.emplace_back(std::move(doubt));
  }
  bool is_answered = false;
  for (auto& output : ended.outputs) {
    if (!is_its_answer(output)) continue;
    auto& p = std::get<post>(output);
    is_answered = true;
    if (is_carried) p.message.source = in.message.destination;
    if (call_id) p = as_stored_answer(p, call_id);
  }
  if (is_kept && !call_id && !is_carried) callers_.add(in, now());
  if (!is_kept && !is_answered && ended.has_reliable_request())
    outbox_->expect_answer(in.message, call_id, caused_by, m_.now_us);
  if (call_id && in.delivery) ended.outputs.emplace_back(acceptance_of(m_.config.engine, in.message));
}

void turn_sender::discard(std::vector<turn_effect> outputs) {
  for (auto& output : outputs) {
    if (const auto* p = std::get_if<post>(&output)) forget(*p);
    m_.ready.discarded.push_back(std::move(output));
  }
}

/// Lets the handle that sent a message forget it, because its actor has ended.
void turn_sender::forget(const post& p) {
  if (!p.reply_to) return;
  answer outcome;
  outcome.token = p.token;
  if (p.message.kind == message_kind::ask)
    outcome.fault = {errc::cancelled, "its engine has restarted or stopped", 0, {}, request_outcome::in_doubt};
  m_.ready.effects.emplace_back(turn_outcome{p.reply_to, std::move(outcome)});
}

// --- single messages ---

post turn_sender::refusal_for(const envelope& request, const error& why, std::optional<request_outcome> outcome) const {
  auto fault = why.code == errc::engine_error ? m_.config.exception : fault_of(why);
  fault.detail = why.detail;
  fault.outcome = outcome;
  return failure_of(m_.config.engine, request, fault);
}

/// Whether a sibling must send this answer, because the caller has sent the request to that sibling.
bool turn_sender::is_relayed(const envelope& e) const {
  return m_.moves.is_sibling(e.source) && is_any_answer(e);
}

void turn_sender::answer_repetitions(const post& answer, const turn_cause& caused_by) {
  const auto repetitions = m_.keys.answered(answer.message); // if the disk cannot be read, the machine halts
  if (!repetitions || !*repetitions) return;
  m_.commits.require(m_.now_us, answer.message.body.size());
  for (const auto request : **repetitions) {
    auto again = answer;
    again.message.source = m_.config.engine;
    again.message.in_reply_to = request;
    again.reliable = outbox_->expects_answer(again.message.destination, request);
    send(std::move(again), caused_by);
  }
}

void turn_sender::send(post&& p, const turn_cause& caused_by) {
  if (is_answer_kind(p.message)) answer_repetitions(p, caused_by);
  if (is_relayed(p.message)) {
    for (auto& part : m_.moves.relay(p)) send(std::move(part), caused_by);
    return;
  }
  if (is_answer_kind(p.message)) callers_.answered(p.message);
  if (!p.reliable) return after_commit(std::move(p));
  m_.commits.require(m_.now_us, p.message.body.size());
  after_commit(outbox_->add(std::move(p), caused_by, m_.now_us));
}

void turn_sender::send_without_turn(post p) {
  if (const auto quota = p.reliable && is_answer_kind(p.message) ? outbox_->check_quota({&p}, {}) : ok(); !quota)
    replace_by_doubt(p, quota.error()); // it takes the place of the doubt that is stored for the request
  send(std::move(p));
}

void turn_sender::after_commit(commit_queue::item&& later) {
  if (m_.commits.holds())
    m_.commits.hold(std::move(later));
  else
    release(std::move(later));
}

void turn_sender::release(commit_queue::item&& item) {
  if (auto* effect = std::get_if<turn_effect>(&item)) return m_.ready.effects.push_back(std::move(*effect));
  outbox_effects effects;
  outbox_->release(std::get<std::uint64_t>(item), now(), effects);
  follow(std::move(effects));
}

// --- the outbox ---

void turn_sender::settle(std::vector<answer> outcomes) {
  outbox_effects effects;
  for (auto& outcome : outcomes) outbox_->settle(std::move(outcome), now(), effects);
  follow(std::move(effects));
}

void turn_sender::tick() {
  outbox_effects effects;
  outbox_->tick(now(), effects);
  follow(std::move(effects));
}

void turn_sender::drop(const identity& holder) {
  outbox_effects effects;
  outbox_->drop(holder, now(), effects);
  m_.commits.require(m_.now_us);
  follow(std::move(effects));
}

void turn_sender::give_up_on(const identity& retired) {
  outbox_effects effects;
  outbox_->give_up_on(retired, now(), effects);
  follow(std::move(effects));
}

/// A resharding and the notices about a durable call go on whatever is missing, because others may wait for them.
void turn_sender::name_causes(post& p) {
  auto causes = causes_.causes_of(p.token, p.message.destination);
  if (causes.empty() || is_notice(p.message)) return;
  if (is_answer_kind(p.message)) return causes_.watch_unnamed(causes); // its caller stores nothing of it
  const auto call = read_call(p.message.body.view());
  if (!call || is_sibling_message(p.message, call->header)) return;
  for (const auto& cause : causes) causes_.note_follower(p.message.destination, cause);
  p.causes = std::move(causes);
}

void turn_sender::watch_unnamed(const std::vector<lasting_cause>& unnamed) {
  causes_.watch_unnamed(unnamed.empty() ? causes_.causes_of(UINT64_MAX, {}) : unnamed);
  report_late_causes();
}

void turn_sender::report_late_causes() {
  for (const auto& receiver : causes_.take_late(now()))
    m_.ready.effects.emplace_back(turn_report{"cause_is_late", {}, false, receiver});
}

void turn_sender::follow(outbox_effects&& effects) {
  if (effects.failure.code != errc::none) return m_.halt(effects.failure);
  for (auto& p : effects.posts) {
    name_causes(p);
    p.reply_to = m_.config.outcomes;
    m_.ready.effects.emplace_back(std::move(p));
  }
  for (auto& report : effects.reports) m_.ready.effects.emplace_back(std::move(report));
  if (causes_.watches_any()) report_late_causes();
  bool has_dead_letters = false;
  for (auto& ended : effects.ended) {
    m_.commits.suggest(now());
    if (ended.is_dead_letter && ended.cause && !ended.is_dropped) dead_.blame(ended.cause, ended.message.message);
    if (ended.call_id) {
      end_durable_call(std::move(ended));
      continue;
    }
    auto& [p, outcome, is_dead_letter, call_id, is_dropped, cause, answered] = ended;
    const bool is_remembered = !outcome.fault && answered && account_of_asker(p.message.destination).established;
    if (const auto done = is_remembered ? given_.remember(p.message, answered, now()) : ok(); !done)
      return m_.halt(done.error());
    if (is_dead_letter) {
      give_up_sent(p.message, *outcome.fault, is_dropped);
      after_commit(p.message.id);
      has_dead_letters = true;
    }
    outcome.token = p.token;
    if (p.reply_to) m_.ready.effects.emplace_back(turn_outcome{std::move(p.reply_to), std::move(outcome)});
  }
  if (has_dead_letters) m_.flush();
}

/// Gives a durable call's workflow the outcome, unless a stored answer follows. A call that was not delivered
/// is kept as a dead letter if no workflow waits for it.
void turn_sender::end_durable_call(ended_message&& ended) {
  const auto& [fault, reply] = std::tie(ended.outcome.fault, ended.outcome.body);
  auto outcome = fault ? question_outcome{*fault} : outcome_of_reply(reply.view());
  if (!fault) m_.waits.note_reply(ended.message.message.destination, reply.view());
  if (!outcome) return outbox_->erase_rows(ended.message.message);
  m_.add_maintenance([this, id = ended.call_id, request = std::move(ended.message.message),
                      outcome = *std::move(outcome), is_dead_letter = ended.is_dead_letter,
                      is_dropped = ended.is_dropped]() -> expected<unit> {
    HANSE_TRY(const auto is_heard, m_.waits.take_outcome(id, request.destination, outcome));
    outbox_->erase_rows(request);
    if (!is_dead_letter) return ok();
    if (!is_heard) give_up_sent(request, *outcome.fault, is_dropped);
    m_.commits.require(m_.now_us);
    after_commit(request.id);
    return ok();
  });
}

/// An operator drops messages to free quota, so these must not fill the engine's quota instead.
void turn_sender::give_up_sent(const envelope& message, const fault_body& why, bool is_dropped) {
  if (!is_dropped || m_.state.stays_half_free(message.body.size())) return give_up(message, why);
  m_.commits.require(m_.now_us);
  m_.ready.effects.emplace_back(
      turn_report{"message_given_up",
                  {why.code, why.detail + "; the quota is too full to keep it as a dead letter"},
                  true,
                  message.destination});
}

void turn_sender::give_up(envelope message, fault_body why, const identity& holder) {
  m_.ready.effects.emplace_back(turn_report{"message_given_up", {why.code, why.detail}, true, message.destination});
  m_.commits.require(m_.now_us, dead_.keep(std::move(message), std::move(why), holder, m_.now_us));
  m_.ready.wakes = true;
}

} // namespace hanse::internal
