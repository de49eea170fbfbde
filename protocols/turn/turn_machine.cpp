// See internal/turn_machine.hpp.
#include "hanse/protocols/turn/internal/turn_machine.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/routing/callee_end.hpp"
#include "hanse/protocols/turn/internal/message_balance.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr time_ms suspect_jitter_ms = 200; ///< so that one engine's crashes are not counted for the others' inputs
constexpr time_ms members_poll_ms = 20;    ///< how often an engine looks whether its node is ready
constexpr std::size_t sibling_requests_max = 256; ///< their senders repeat the others

/// Whether the input stands for a message that the engine has skipped or postponed.
bool is_stored_message(const turn_input& input) {
  if (input.source != input_source::due_row) return input.source == input_source::skipped_row;
  const auto name = engine_state::timer_name(input.name);
  const auto of_object = parse_object_timer(name);
  return of_object && of_object->part == object_part::retry;
}

/// Returns whose share a dead letter takes: that of its sender's node or its topic. A timer takes none.
identity holder_of(const turn_input& input, const identity& engine) {
  if (input.is_event(engine)) return input.in.message.destination;
  return input.in.message.id != 0 ? input.in.peer : identity{};
}

} // namespace

// --- starting and stopping ---

turn_machine::turn_machine(turn_config config, turn_rows rows, random_source& random, time_us now)
    : config_(std::move(config)), random_(random), now_us_(now), rows_(std::move(rows)) {}

expected<unit> turn_machine::load() {
  HANSE_TRY(const auto header, rows_.get(row_key(row_kind::header)));
  HANSE_TRY(header_, decode_engine_header(header));
  HANSE_CHECK(keys_.load());
  HANSE_CHECK(watermarks_.load());
  HANSE_CHECK(moves_.load());
  HANSE_TRY(const auto has_gone_back, doubts_.load(config_.has_gone_back, moves_.resharding()));
  if (has_gone_back) commits_.require(now_us_);
  HANSE_CHECK(sender_.load());
  reopen_keys();
  return inputs_.load();
}

/// A stored request is still open when all others are in doubt, so its repetitions wait for its answer.
void turn_machine::reopen_keys() {
  keys_.close_all();
  sender_.callers().for_each_request([this](const envelope& request) { keys_.reopen(request); });
}

void turn_machine::describe(engine_entry& entry) {
  entry.is_durable = true;
  moves_.set_rules(entry.access.get());
  entry.streams = watermarks_.streams(config_.engine, now());
  is_actor_ = std::exchange(entry.reads_call_headers, true); // they have the numbers of messages
  const auto& protocol = entry.protocols.empty() ? actors_protocol() : entry.protocols[0];
  access_.describe(entry);
  own_message_.message = note_to(config_.engine, config_.engine, protocol, {}).message;
  own_message_.peer = config_.node;
}

void turn_machine::start() {
  is_started_ = true;
  tick();
}

void turn_machine::pause() {
  if (is_closed()) return;
  phase_ = run_phase::paused;
  for (const auto& input : std::exchange(inputs_.all(), {})) // the senders of reliable messages repeat them
    if (!input.in.delivery) turn_away(input.in);
  flush();
}

/// Refuses a request as the node does once the engine has left. So the caller's node looks for the engine again.
void turn_machine::turn_away(const inbound& in) {
  if (in.message.kind != message_kind::ask) return;
  sender_.after_commit(
      refusal_of(config_.node, in.message, {errc::wrong_recipient, "the engine is leaving this node"}));
}

void turn_machine::close() {
  if (is_closed()) return;
  const bool has_changes = commits_.is_required() || !rows_.next.empty();
  shut();
  if (has_changes) submit();
}

void turn_machine::halt(const error& why) {
  if (is_closed()) return;
  shut();
  failure_ = why;
  if (why.code != errc::cancelled) ready_.effects.emplace_back(turn_halt{why});
}

void turn_machine::finish(turn_action done) {
  if (is_closed()) {
    ready_.effects.emplace_back(std::move(done));
    return;
  }
  at_end_.push_back(std::move(done));
  if (phase_ != run_phase::open) return;
  phase_ = run_phase::ending;
  is_started_ = true;
  while (inputs_.front()) refuse_at_end(inputs_.pop());
  inputs_.forget_events();
  tick();
}

/// Timers stay stored, and are due again if the engine is revived.
void turn_machine::refuse_at_end(turn_input input) {
  const auto& in = input.in;
  if (input.source == input_source::due_row) inputs_.timer_was_set(input.made_ms);
  if (!in.delivery) return refuse(in, {errc::engine_down, "the engine has ended"});
  if (input.is_answer || input.is_from_sibling || !is_settled_without_turn(input))
    sender_.after_commit(handled{*in.delivery, errc::engine_down});
}

bool turn_machine::revive(std::uint64_t quota_bytes) {
  if (phase_ != run_phase::ending || turn_) return false;
  phase_ = run_phase::open;
  is_started_ = false;
  replace_host(quota_bytes);
  reopen_keys();
  return true;
}

void turn_machine::replace_host(std::uint64_t quota_bytes) {
  failures_ = 0;
  notice_.reset();
  state_.set_quota(quota_bytes);
}

void turn_machine::shut() {
  phase_ = run_phase::closed;
  maintenance_.clear();
  inputs_.all().clear();
  inputs_.forget_events();
  sender_.close();
  if (turn_) sender_.discard(std::exchange(turn_->outputs, {}));
  for (auto& done : std::exchange(at_end_, {})) ready_.effects.emplace_back(std::move(done));
  ready_.wakes = true;
}

/// Halts the engine if its own rows could not be read.
bool turn_machine::survives(const expected<unit>& read) {
  if (!read) halt(read.error());
  if (rows_.failure().code != errc::none) halt(rows_.failure());
  return !is_closed();
}

bool turn_machine::may_begin() const {
  return is_started_ && phase_ == run_phase::open && !commits_.is_full() && !is_disk_behind_ && !is_node_unheard_;
}

bool turn_machine::may_work() const {
  return may_begin() || (turn_ && is_started_ && !is_closed());
}

// --- inputs and outputs ---

void turn_machine::push(std::vector<inbound> messages) {
  if (is_closed()) return;
  for (auto& in : messages) {
    if (phase_ == run_phase::paused && !in.delivery)
      turn_away(in);
    else if (!in.delivery && takes_word_at_once(in))
      continue;
    else if (in.count != 1)
      for (auto& one : singles_of(std::move(in))) inputs_.add(std::move(one), now());
    else
      inputs_.add(std::move(in), now());
  }
  while (phase_ == run_phase::ending && inputs_.front()) refuse_at_end(inputs_.pop());
  ready_.wakes = true;
}

std::uint64_t turn_machine::push(const turn_event& event) {
  if (is_closed() || is_ending()) return 0;
  ready_.wakes = true;
  const auto missed = inputs_.add(event, own_message_);
  if (!missed) halt(missed.error());
  return missed ? *missed : 0;
}

void turn_machine::committed(bool is_durable) {
  if (!is_durable) halt({errc::cancelled, "the node's store has failed"}); // the store has reported it
  ready_.wakes |= suspect_ == suspect::committing;
  if (suspect_ == suspect::committing) suspect_ = suspect::none;
  rows_.end_commit();
  auto waiting = commits_.committed();
  ready_.effects.reserve(waiting.size() + 2); // also for the next commit, and for the caller's wake-up
  flush();                                    // the disk works while the effects are performed
  for (auto& item : waiting) sender_.release(std::move(item));
}

void turn_machine::tick() {
  if (is_started_) sender_.tick();
  if (is_started_ && phase_ == run_phase::open) {
    for (auto& notice : sender_.callers().tick(now())) ready_.effects.emplace_back(std::move(notice));
    inputs_.tell_of_work(config_.engine, turn_ && turn_->input ? &*turn_->input : nullptr, now(), ready_.effects);
    auto inquiries = waits_.inquire();
    if (!inquiries) return halt(inquiries.error());
    for (auto& inquiry : *inquiries) {
      inquiry.message.source = config_.engine;
      ready_.effects.emplace_back(std::move(inquiry));
    }
    auto doubts = is_node_unheard_ ? std::vector<post>{} : doubts_.ask();
    if (!doubts) return halt(doubts.error());
    for (auto& doubt : *doubts) ready_.effects.emplace_back(std::move(doubt));
    for (auto& request : sender_.causes().ask(now())) ready_.effects.emplace_back(std::move(request));
    if (moves_.begin_sweep()) maintenance_.emplace_back([](turn_machine& m) { return m.moves_.sweep(); });
  }
  flush();
  woken_ms_ = now();
  ready_.wakes = true;
}

turn_ready turn_machine::take_ready() {
  if (rows_.failure().code != errc::none) halt(rows_.failure());
  do_maintenance();
  if (phase_ == run_phase::ending && !turn_) sender_.outbox()->give_up_requests();
  if (phase_ == run_phase::ending && !turn_ && sender_.outbox()->is_empty() && commits_.is_empty()) {
    has_delivered_ = rows_.next.empty();
    if (has_delivered_) shut();
    if (!has_delivered_) submit();
  }
  inputs_.release_followers(ready_.effects);
  audit();
  return {std::move(ready_.effects), std::move(ready_.discarded), std::exchange(ready_.wakes, false)};
}

/// A machine that pauses or closes drops its queues, and leaves their counters as they are.
void turn_machine::audit() {
  if (!audits_are_on || is_closed()) return;
  assert_that(turn_ || rows_.turn.empty(), "no write of a turn outlives the turn");
  assert_that(suspect_ == suspect::none || !commits_.is_empty(), "a suspect input waits for a commit that will come");
  if (phase_ != run_phase::paused) inputs_.audit();
  sender_.outbox().audit_if_due();
}

time_ms turn_machine::next_timer() const {
  if (is_closed() || !is_started_) return UINT64_MAX;
  auto due = std::min(commits_.next_timer(), sender_.outbox().next_timer());
  if (!is_actor_ && commits_.is_required() && !commits_.is_under_way()) due = std::min(due, batch_end_us() / 1000 + 1);
  if (phase_ == run_phase::open) {
    due = std::min(due, std::min(sender_.callers().next_timer(), inputs_.next_notices_ms()));
    due = std::min(due, std::min(waits_.next_inquiry_ms(), moves_.next_sweep_ms()));
    due = std::min(due, sender_.causes().next_timer());
    if (!is_node_unheard_) due = std::min(due, doubts_.next_timer());
  }
  if (access_.lacks_members() || is_node_unheard_) due = std::min(due, woken_ms_ + members_poll_ms);
  for (const auto at : {inputs_.next_due_ms(), inputs_.next_retry_ms(), suspect_ms_})
    if (at > woken_ms_) due = std::min(due, at);
  return due;
}

expected<unit> turn_machine::run_between_turns(std::function<expected<unit>(turn_machine&)> task) {
  if (phase_ != run_phase::open) return error{errc::engine_down, "the engine has stopped"};
  maintenance_.push_back(std::move(task));
  return ok();
}

void turn_machine::do_maintenance() {
  if (turn_ || maintenance_.empty()) return;
  while (!maintenance_.empty()) {
    const auto task = std::move(maintenance_.front());
    maintenance_.pop_front();
    turn_ = open_turn{};
    turn_->is_maintenance = true;
    const auto done = task(*this);
    if (done && survives(ok())) {
      end_turn();
      continue;
    }
    sender_.discard(std::exchange(turn_, std::nullopt)->outputs);
    undo_writes();
    if (survives(ok())) ready_.effects.emplace_back(turn_report{"operation_failed", done.error()});
  }
  ready_.wakes = true;
  if (!may_begin()) flush(); // otherwise the continuations share the commit
}

// --- beginning a turn ---

bool turn_machine::begin() {
  if (turn_ || phase_ != run_phase::open) return false;
  turn_ = open_turn{};
  turn_->is_start = !is_actor_ || !is_started_;
  turn_->is_for_host = true;
  return true;
}

std::optional<inbound> turn_machine::begin_next(std::uint64_t before) {
  while (!turn_ && may_begin() && survives(inputs_.add_due_timers(own_message_, now()))) {
    if (notice_ && sender_.dead().take_notice_due())
      survives(inputs_.add_notice(own_message_, *notice_, header_.last_number));
    inputs_.add_due_events(now());
    survives(inputs_.add_skipped());
    auto* input = inputs_.front();
    if (!input || input->arrival >= before) break;
    const bool awaits_members = access_.lacks_members() && (input->event_bytes != 0 || is_stored_message(*input));
    if (awaits_members || !is_cleared(*input)) break;
    if (auto in = begin_with(inputs_.pop())) return in;
  }
  if (before == UINT64_MAX) flush();
  return std::nullopt;
}

/// Returns false while the try of a suspect input is on its way to the disk.
bool turn_machine::is_cleared(turn_input& input) {
  if (suspect_ != suspect::none) return false;
  if (input.is_from_sibling && !moves_.is_sibling(input.in.message.source)) return true;
  if (!inputs_.is_suspect(input) || inputs_.tries(input) >= turn_tries_max) return true;
  if (input.in.delivery && (input.is_answer || watermarks_.screen(input.in, input.position, now()))) return true;
  if (sender_.causes().lacks_cause(input.in, now())) return true; // it gets no turn
  if (inputs_.tries(input) > 0 && suspect_ms_ == 0) suspect_ms_ = now() + random_.below(suspect_jitter_ms);
  if (now() < suspect_ms_) return false;
  inputs_.count_try(input, now());
  suspect_ = suspect::counted;
  commits_.require(now_us_);
  flush();
  return false;
}

/// Tells the sender of a reliable message what has become of it, if it is a repetition or cannot be taken now.
bool turn_machine::is_settled_without_turn(const turn_input& input) {
  const auto& in = input.in;
  auto result = watermarks_.screen(in, input.position, now());
  const bool is_durable_call = static_cast<bool>(input.call_id);
  if (is_durable_call && result == errc::replayed) { // its answer is stored
    sender_.after_commit(acceptance_of(config_.engine, in.message));
    result = errc::none;
  }
  if (is_durable_call && !result) { // it gets a stored answer even if its turn fails
    const auto any_answer = acceptance_of(config_.engine, in.message);
    if (!sender_.outbox()->check_quota({&any_answer}, {in.message.source})) result = errc::table_full;
  }
  if (!result && sender_.causes().lacks_cause(in, now())) result = errc::cancelled; // its sender repeats it
  if (!result && input.lacks_pieces) {                                              // its sender repeats it
    inputs_.forget_tries(input.name);
    result = errc::cancelled;
  }
  if (result) sender_.after_commit(handled{*in.delivery, *result});
  return result.has_value();
}

/// The sender learns nothing of whether the answer was awaited, unless it asks with `doubt_about`.
void turn_machine::take_stored_answer(const inbound& in) {
  if (in.delivery && sender_.causes().lacks_cause(in, now()))
    return sender_.after_commit(handled{*in.delivery, errc::cancelled});
  sender_.causes().absorb(in, now());
  turn_ = open_turn{};
  if (const auto answer = read_stored_answer(in.message)) {
    const auto taken = waits_.take_outcome(answer->first, in.message.source, answer->second);
    if (!taken) return halt(taken.error());
  } else if (const auto call = read_call(in.message.body.view()); call && call->arguments.empty()) {
    const auto waits = waits_.waits_for(call->header.question);
    if (!waits) return halt(waits.error());
    auto word = notice_about(in.message.source, call->header.question,
                             *waits ? durable_call_notice::inquiry : durable_call_notice::unwanted);
    word.message.source = config_.engine;
    send(std::move(word));
  }
  if (in.delivery) turn_->outputs.emplace_back(handled{*in.delivery, errc::none});
  end_turn();
}

/// A notice that follows its durable call to another engine needs quota, like any message.
void turn_machine::take_notice() {
  auto done = answer_notice(*turn_->input);
  if (!objects_.has_turn()) {
    if (survives(done) && survives(finish_handling())) end_turn();
    return;
  }
  if (done) done = commit();
  if (!done) abort(done.error(), false);
}

/// Only a withdrawal is stored, because it is the durable call's answer. The other replies repeat what the rows say.
expected<unit> turn_machine::answer_notice(const turn_input& notice) {
  const auto& asker = notice.in.message.source;
  const auto& asked = notice.in.message.destination;
  const auto reply = [&](const question_outcome& outcome, bool is_stored) {
    auto p = stored_answer(moves_.is_sibling(asked) ? asked : config_.engine, asker, notice.call_id, outcome);
    p.reliable = is_stored;
    send(std::move(p));
    return ok();
  };
  if (const bool is_wanted = notice.notice == durable_call_notice::inquiry;
      is_wanted || notice.notice == durable_call_notice::unwanted) {
    HANSE_TRY(const auto doubted, doubts_.settle(asker, notice.call_id, is_wanted));
    if (doubted || !is_wanted) return doubted ? try_again(*doubted) : ok();
  }
  const bool is_numbered = notice.in.was_kept ? notice.in.message.stream.has_value() : notice.position.number != 0;
  const auto what = is_numbered ? notice.notice : durable_call_notice::inquiry;
  if (!notice.call_id || sender_.outbox()->has_answer(asker, notice.call_id)) return ok();
  const auto withdraw = [&](std::uint64_t stored_number) {
    if (!doubts_.may_have_forgotten(std::min(stored_number, notice.call_id.conversation)))
      return reply({withdrawal()}, true);
    return reply({fault_of({errc::in_doubt, "the engine was restored, and may have had the durable call before"})},
                 true);
  };
  if (what == durable_call_notice::placeholder) return withdraw(UINT64_MAX);
  HANSE_TRY(const auto kept, find_kept_call(rows_, asker, notice.call_id));
  const bool is_awaited = what != durable_call_notice::parting;
  if (!kept) {
    HANSE_TRY(const auto has_gone, moves_.follow_call(notice.call_id));
    if (has_gone || !is_awaited) return ok();
    HANSE_TRY(const auto given, sender_.given().recollect(asker, notice.call_id));
    return given ? reply(*given, false) : ok();
  }
  if (what == durable_call_notice::inquiry) return ok();
  const auto of_object = parse_object_row(kept->row);
  if (of_object && of_object->part == object_part::promise)
    return is_awaited
               ? reply({fault_of({errc::in_doubt, "the durable call was handled, but has no answer yet"})}, false)
               : ok();
  if (of_object && !is_awaited) {
    HANSE_TRY(const auto may_be_untried, objects_.may_be_untried(*of_object));
    if (may_be_untried) return set_unawaited(state_, *kept);
  }
  HANSE_CHECK(of_object ? objects_.take_back(of_object->key, *kept) : erase_kept_message(state_, *kept));
  return withdraw(kept->number);
}

expected<unit> turn_machine::try_again(const kept_message& call) {
  if (const auto of_object = parse_object_row(call.row)) return objects_.go_on(of_object->key);
  inputs_.note_skipped(0);
  return ok();
}

expected<unit> turn_machine::end_waiting(const std::vector<identity>& retired,
                                         const std::vector<missing_cause>& at_router) {
  HANSE_TRY(const auto calls, doubts_.end_waiting());
  for (const auto& call : calls) HANSE_CHECK(try_again(call));
  for (const auto& receiver : retired) sender_.give_up_on(receiver);
  for (const auto& absent : missing_causes()) {
    sender_.causes().waive(absent.cause_from, now());
    ready_.effects.emplace_back(turn_report{"order_given_up", {}, false, absent.cause_from});
  }
  for (const auto& absent : at_router) sender_.causes().waive(absent.cause_from, now());
  if (!rows_.next.empty()) commits_.require(now_us_);
  return ok();
}

/// Ends the open turn and returns true if its durable call is from a backup, and its asker has not confirmed it.
bool turn_machine::is_doubted() {
  const auto& input = *turn_->input;
  const auto doubt =
      input.in.was_kept ? doubts_.about(input.in.message.source, input.call_id) : restore_doubts::doubt::none;
  if (!doubt) halt(doubt.error());
  if (!doubt || *doubt == restore_doubts::doubt::none) return !doubt;
  if (*doubt == restore_doubts::doubt::unwanted) {
    const error why{errc::in_doubt, "the engine was restored, and the caller has not said that it still waits. It may "
                                    "have been told that the durable call was withdrawn, or handled"};
    doubts_.forget(input.in.message.source, input.call_id);
    turn_->input->outcome = request_outcome::in_doubt;
    keep_as_dead_letter(why);
    reject(turn_result::failed, why);
    return true;
  }
  turn_->is_skipped = input.source == input_source::skipped_row;
  if (!turn_->is_skipped) objects_.leave_postponed();
  if (survives(finish_handling())) end_turn();
  return true;
}

/// Takes the words that may come from an engine that is no sibling. They need no turn, and their senders may wait.
bool turn_machine::takes_word_at_once(const inbound& in) {
  if (in.message.kind != message_kind::tell || in.message.protocol.name != actors_protocol().name) return false;
  const auto call = read_call(in.message.body.view());
  const auto part =
      call && is_sibling_message(in.message, call->header) ? read_sibling_part(in.message) : errc::bad_type;
  if (part && is_about_causes(part->of.word)) {
    // The answer waits for the commit of the watermarks that it tells of.
    if (auto answer = sender_.causes().hear(in.message.source, *part)) sender_.after_commit(*std::move(answer));
    if (!rows_.next.empty()) commits_.suggest(now());
    return true;
  }
  if (!part || part->of.word != sibling_message_kind::owners_wanted) return false;
  if (phase_ == run_phase::open && maintenance_.size() < sibling_requests_max)
    maintenance_.emplace_back([from = in.message.source](turn_machine& m) { return m.moves_.repeat_claims(from); });
  return true;
}

expected<inbound> turn_machine::for_handlers(const inbound& original, const admission&) const {
  auto in = original;
  if (moves_.is_sibling(in.message.destination)) in.message.destination = config_.engine;
  // The gateway reports the result of a kept message. The id tells this turn from that of an earlier timer.
  if (is_actor_ && kind_of_turn() == input_kind::timer && !is_object_message(in.message)) {
    in.was_kept = true;
    if (in.message.id == 0) in.message.id = turn_->input->arrival;
  }
  if (is_actor_) return in;
  if (in.message.protocol.name == actors_protocol().name)
    return error{errc::unsupported_protocol, "only a C++ engine takes this message"};
  if (const auto call = read_call(in.message.body.view()); call && call->header.transfer)
    return error{errc::not_found, "the pieces of this large message are gone; send it again"};
  HANSE_CHECK(remove_call_header(in.message));
  return in;
}

/// Returns the message for the handler, unless the machine has dealt with the input itself.
std::optional<inbound> turn_machine::begin_with(turn_input&& input) {
  if (input.is_answer) {
    take_stored_answer(input.in);
    return std::nullopt;
  }
  if (input.is_from_sibling && is_refused_as_sibling(input)) return std::nullopt;
  if (input.in.delivery && is_settled_without_turn(input)) return std::nullopt;
  sender_.causes().absorb(input.in, now());
  if (!input.is_counted && inputs_.tries(input) >= turn_tries_max) {
    input.outcome = request_outcome::failed;
    if (open_with(std::move(input)))
      reject(turn_result::failed, {errc::engine_error, "its process ended each time that the engine handled it"});
    return std::nullopt;
  }
  if (!open_with(std::move(input))) return std::nullopt;
  if (turn_->input->notice != durable_call_notice::none) {
    take_notice();
    return std::nullopt;
  }
  if (is_doubted()) return std::nullopt;
  const auto decided = access_.judge(*turn_->input);
  if (!decided) {
    refuse_access(decided.why);
    return std::nullopt;
  }
  auto in = for_handlers(turn_->input->in, decided.admitted());
  if (!in) {
    set_outcome(request_outcome::unhandled);
    abort(in.error(), false);
  }
  if (!in || !is_first_with_its_key()) return std::nullopt;
  turn_->is_for_host = true;
  return *std::move(in);
}

/// Takes an input's message from the rows that have it, if it is a timer or was skipped. Returns false if they have no
/// message any more.
expected<bool> turn_machine::consume_source(turn_input& input) {
  if (input.is_retried) return is_unhandled(rows_, input.in.message.destination, input.place());
  if (!input.cursor.empty()) rows_.turn[input.cursor] = encode_array(input.seq);
  if (input.source == input_source::queue) return true;
  if (input.source == input_source::skipped_row) {
    HANSE_TRY(const auto stored, rows_.get(input.name));
    if (stored.empty()) return false;
    HANSE_TRY(auto kept, read_kept_message(rows_, input.name, stored));
    if (is_object_message(kept.in.message) && moves_.check_alive(kept.in.message.body.view()).code() == errc::stale) {
      HANSE_CHECK(erase_kept_message(state_, kept));
      return false;
    }
    input.take_stored(std::move(kept.in), config_.engine);
    return true;
  }
  const auto name = engine_state::timer_name(input.name);
  HANSE_TRY(const auto timer, state_.read_timer(name));
  if (timer.due_ms != input.made_ms) return false; // it was cancelled or replaced
  HANSE_CHECK(state_.cancel_timer(name));
  std::optional in{own_message_};
  in->message.body = timer.body;
  if (const auto of_object = parse_object_timer(name)) {
    HANSE_TRY(in, objects_.fire(*of_object, timer.body.view(), own_message_));
    if (in && of_object->part == object_part::conversation)
      traces_.resume(from_sortable(of_object->rest), *turn_, in->message);
  }
  if (!in) return false;
  input.take_stored(*std::move(in), config_.engine);
  return true;
}

/// A stranger leaves no watermark. The repetition of a sibling's message is confirmed, whatever has happened since.
bool turn_machine::is_refused_as_sibling(const turn_input& input) {
  const auto& in = input.in;
  const auto refusal = moves_.screen(in.message);
  if (!refusal) halt(refusal.error());
  if (!refusal || !*refusal || !in.delivery) return !refusal || *refusal;
  if (!moves_.is_sibling(in.message.source) || !is_settled_without_turn(input))
    sender_.after_commit(handled{*in.delivery, **refusal});
  return true;
}

/// Takes the message of a sibling. Returns true, with an open turn, if that has carried a message for an object.
bool turn_machine::open_with_carried(turn_input&& input) {
  auto carried = moves_.take(input.in.message);
  if (!survives(ok())) return false;
  if (!carried) {
    undo_writes();
    sender_.discard(std::exchange(turn_->outputs, {}));
    turn_->result = carried.code();
    ready_.effects.emplace_back(turn_report{"message_refused", carried.error(), true, input.in.message.source});
  }
  auto& opened = turn_->input.emplace(std::move(input));
  if (!carried || !*carried) {
    sender_.fit_promised_answers(*turn_, {});
    end_turn();
    return false;
  }
  opened.take_carried(**std::move(carried), config_.engine);
  objects_.begin_turn(&opened.in);
  return true;
}

/// Opens a turn that consumes the input. Returns false, with no turn open, if the input has no message.
bool turn_machine::open_with(turn_input&& input) {
  assert_that(!turn_, "an engine has one turn at a time");
  turn_ = open_turn{};
  if (input.is_from_sibling) return open_with_carried(std::move(input));
  const auto has_message = consume_source(input);
  if (!has_message) halt(has_message.error());
  if (!has_message) return false;
  if (*has_message) {
    turn_->input = std::move(input);
    objects_.begin_turn(&turn_->input->in);
    return true;
  }
  inputs_.forget_tries(input.name);
  if (survives(objects_.finish_turn())) end_turn();
  return false;
}

/// Of a refused event, only its place is kept. If the engine stored it or got a gap for it, any publisher could fill
/// the engine's quota, or the places of the messages that are set aside.
void turn_machine::refuse_access(const error& why) {
  const auto& input = *turn_->input;
  if (!input.is_event(config_.engine)) return reject(turn_result::declined, why);
  const auto& event = input.in.message;
  const auto which = (input.seq != 0 ? "event " + std::to_string(input.seq) : "an event") + " in the topic " +
                     to_short_string(event.destination) + ": ";
  ready_.effects.emplace_back(turn_report{"event_refused", {why.code, which + why.detail}, false, event.source});
  const bool may_be_retried = why.code == errc::permission_denied || input.is_retried;
  if (may_be_retried && input.in.was_kept) return reject(turn_result::failed, why); // it has its quota already
  if (may_be_retried && input.kind == input_kind::event) record_event(unhandled_cause::refused, why);
  if (survives(finish_handling())) end_turn();
}

void turn_machine::record_event(unhandled_cause cause, const error& why) {
  const auto& event = *turn_->input;
  turn_->is_recorded = true;
  survives(note_unhandled(rows_, header_, event.in.message.destination, event.place(), cause, why, now_us_));
}

/// A wrong date must not make the engine forget what it has handled, or a repetition would take effect again.
time_ms turn_machine::expiry_ms() const {
  return now() - std::min(now(), config_.clock_lead_ms ? config_.clock_lead_ms() : 0);
}

/// Ends the open turn and returns false if its request repeats an idempotency key.
bool turn_machine::is_first_with_its_key() {
  const auto& request = turn_->input->in.message;
  const bool is_for_domain = request.destination != config_.engine && !moves_.is_sibling(request.destination);
  if (!request.idempotency_key() || is_for_domain) return true;
  const auto known = keys_.check(turn_->input->in, expiry_ms());
  turn_->holds_key = known && known->may_run;
  if (turn_->holds_key) return true;
  if (!known) {
    answer_turn(sender_.refusal_for(request, known.error()));
  } else if (known->answer) {
    auto p = reply_to(config_.engine, request, known->answer->body);
    p.message.kind = known->answer->kind;
    answer_turn(std::move(p));
  }
  if (survives(finish_handling())) end_turn();
  return false;
}

// --- in a turn ---

expected<unit> turn_machine::check_turn() const {
  if (is_closed()) return error{errc::cancelled, "the engine has stopped"};
  if (!turn_) return error{errc::permission_denied, "only the engine's constructor and handlers may use its store"};
  return ok();
}

/// Fails once the open turn can never commit. The turn must then take no more memory.
expected<unit> turn_machine::check_turn_size(std::size_t more_bytes) {
  if (!turn_->is_for_host) return ok();
  if (const auto most = turn_bytes_max(config_.limits);
      turn_->excess.code == errc::none && turn_->sent_bytes + state_.added_bytes() + more_bytes > most)
    turn_->excess = {errc::too_long, "the turn stores and sends more than the " + std::to_string(most) +
                                         " bytes that the node's memory allows; do a part and set a timer for the "
                                         "rest, or raise limits.memory_bytes"};
  if (turn_->excess.code != errc::none) return turn_->excess;
  return ok();
}

expected<const turn_rows*> turn_machine::rows() const {
  HANSE_CHECK(check_turn());
  return &rows_;
}

expected<bytes> turn_machine::get(std::string_view key) {
  HANSE_CHECK(check_turn());
  return state_.get(key);
}

expected<unit> turn_machine::put(std::string_view key, bytes value) {
  HANSE_CHECK(check_turn());
  HANSE_CHECK(check_turn_size(value.size()));
  return state_.put(key, std::move(value));
}

expected<unit> turn_machine::set_timer(std::string_view name, time_ms delay_ms, byte_view body) {
  HANSE_CHECK(check_turn());
  HANSE_CHECK(engine_state::check_entry(name, body.size(), body_size_max));
  HANSE_CHECK(state_.check_quota_for_timer(name, body.size()));
  HANSE_CHECK(check_turn_size(body.size()));
  return timers_.set(name, delay_ms, body);
}

expected<unit> turn_machine::cancel_timer(std::string_view name) {
  HANSE_CHECK(check_turn());
  return parse_object_timer(name) ? ok() : state_.cancel_timer(name); // the engine has no timer of such a name
}

expected<bool> turn_machine::subscribe(const identity& topic, time_ms since_ms) {
  HANSE_CHECK(check_turn());
  if (moves_.resharding())
    return error{errc::permission_denied,
                 "an engine that shares its keys cannot subscribe, because an object that moves "
                 "could get an event twice; let another engine subscribe and send the messages"};
  return inputs_.subscribe(topic, since_ms);
}

expected<unit> turn_machine::unsubscribe(const identity& topic) {
  HANSE_CHECK(check_turn());
  return inputs_.unsubscribe(topic);
}

expected<turn_inputs*> turn_machine::inputs() {
  HANSE_CHECK(check_turn());
  return &inputs_;
}

void turn_machine::put_off_event() {
  if (check_turn() && turn_->input) inputs_.put_off(undo_without_handler(), now() + outbox_retry_max_ms);
}

expected<unit> turn_machine::put_child(const identity& child, const child_row& row) {
  HANSE_CHECK(check_turn());
  rows_.turn[child_key(child)] = encode(row);
  return ok();
}

expected<std::optional<child_row>> turn_machine::child(const identity& child) const {
  HANSE_CHECK(check_turn());
  HANSE_TRY(const auto stored, rows_.get(child_key(child)));
  if (stored.empty()) return std::optional<child_row>{};
  HANSE_TRY(auto row, decode_child_row(stored));
  return std::optional{std::move(row)};
}

expected<turn_objects*> turn_machine::objects() {
  HANSE_CHECK(check_turn());
  return &objects_;
}

expected<bool> turn_machine::skip() {
  HANSE_CHECK(check_turn());
  turn_->is_skipped = true;
  const auto& input = turn_->input;
  if (!input || input->kind == input_kind::unreliable) return false;
  if (input->source == input_source::skipped_row) return true;
  const auto number = header_.next_number(now_us_);
  HANSE_CHECK(keep_message(state_, row_key(row_kind::skipped), number, input->in));
  if (state_.has_outgrown_quota()) return state_.beyond_quota("a skipped message");
  inputs_.note_skipped(number);
  return true;
}

void turn_machine::send(post message) {
  if (!check_turn()) return sender_.discard({std::move(message)});
  if (const auto fine = sender_.prepare(message); !fine) turn_->spoiled = fine.error();
  if (turn_->is_for_host && turn_->excess.code == errc::none)
    if (const auto fits = sender_.count(*turn_, message); !fits) turn_->excess = fits.error();
  if (!check_turn_size(0)) return sender_.discard({std::move(message)});
  traces_.add_to_trace(message, *turn_);
  turn_->outputs.emplace_back(std::move(message));
}

void turn_machine::send_first(post message, std::string_view key) {
  send(std::move(message));
  if (!check_turn() || turn_->excess.code != errc::none) return;
  std::rotate(turn_->outputs.begin(), turn_->outputs.end() - 1, turn_->outputs.end());
  turn_->key = key;
}

void turn_machine::defer(turn_action action) {
  (check_turn() ? turn_->outputs : ready_.discarded).emplace_back(std::move(action));
}

void turn_machine::set_result(const stream_ref& message, errc result) {
  if (turn_ && turn_->input && turn_->input->in.delivery == message) turn_->result = result;
}

void turn_machine::set_unreadable(const error& why, bool is_named_event) {
  if (!check_turn() || !turn_->input) return;
  const auto kind = kind_of_turn();
  const bool has_caller = kind == input_kind::unreliable || kind == input_kind::reliable; // it learns of the error
  if (!has_caller || turn_->input->in.was_kept)
    set_aside(is_named_event ? turn_result::failed : turn_result::declined, why);
}

/// The promise of an earlier turn may bring such an error, too.
void turn_machine::set_refused(const envelope& stored, const error& why) {
  const auto* open = check_turn() ? message() : nullptr;
  if (!open || open->source != stored.source || objects_.keeps_message()) return;
  if (stored.id == open->id || (open->id == 0 && stored.id == turn_->input->arrival))
    set_aside(turn_result::declined, why);
}

void turn_machine::spoil(error why) {
  if (turn_) turn_->spoiled = std::move(why);
}

void turn_machine::set_outcome(std::optional<request_outcome> outcome) {
  if (!turn_ || !turn_->input) return;
  turn_->has_outcome = true;
  turn_->input->outcome = outcome;
}

expected<unit> turn_machine::drop_holdings(const identity& holder) {
  const error why{errc::cancelled, "an operator has dropped the messages of this node"};
  HANSE_TRY(const auto kept_bytes, state_.held_by(holder));
  if (kept_bytes != 0) HANSE_CHECK(objects_.drop_postponed(holder, why));
  for (std::uint64_t after = 0; kept_bytes != 0;) {
    HANSE_TRY(const auto kept, next_kept_message(rows_, row_key(row_kind::skipped), after));
    if (!kept) break;
    after = kept->number;
    if (kept->in.peer != holder) continue;
    objects_.refuse(kept->in.message, why);
    HANSE_CHECK(erase_kept_message(state_, *kept));
  }
  if (kept_bytes != 0) HANSE_CHECK(sender_.dead().drop_all_of(holder));
  HANSE_CHECK(keys_.drop(holder));
  while (watermarks_.forget_oldest(holder, now())) continue;
  sender_.drop(holder);
  return ok();
}

// --- ending a turn ---

expected<unit> turn_machine::commit() {
  survives(ok());
  HANSE_CHECK(check_turn());
  if (turn_->spoiled.code != errc::none) return turn_->spoiled;
  if (turn_->dead_letter_fault) HANSE_CHECK(check_quota_for_dead_letter());
  HANSE_CHECK(finish_handling());
  if (turn_->excess.code != errc::none) return turn_->excess;
  const auto quota = sender_.check_quota(*turn_);
  turn_->lacks_quota = quota.code() == errc::table_full;
  HANSE_CHECK(quota);
  turn_->is_handled = true;
  if (turn_->input) failures_ = 0;
  if (!turn_->is_skipped) inputs_.unskip();
  // The handler has returned, so the input is cleared by a commit of its own. If the turn's commit fails in each
  // incarnation, as on a full disk, the input is not blamed for it.
  if (turn_->input && turn_->input->is_counted && inputs_.tries(*turn_->input) > 1) {
    inputs_.forget_tries(turn_->input->name);
    commits_.require(now_us_);
    flush();
  }
  end_turn();
  return ok();
}

/// Erases the stored message or the record of the event that the open turn has handled, unless the turn has put it
/// aside again.
expected<unit> turn_machine::finish_handling() {
  HANSE_CHECK(objects_.finish_turn());
  HANSE_CHECK(moves_.finish_turn());
  const auto& input = turn_->input;
  if (input && input->is_retried && !turn_->is_recorded)
    return note_handled(rows_, input->in.message.destination, input->place());
  if (!input || input->source != input_source::skipped_row || turn_->is_skipped) return ok();
  return erase_kept_message(state_, {input->name, from_sortable(input->name.substr(1)), input->in});
}

void turn_machine::end_turn() {
  assert_that(turn_.has_value(), "only an open turn ends");
  auto caused_by = sender_.cause_of(*turn_);
  if (!turn_->outputs.empty()) caused_by.key = objects_.key_of_turn();
  if (!caused_by.key) caused_by.key = turn_->key;
  auto ended = std::move(*turn_);
  turn_.reset();
  const bool is_kept =
      objects_.keeps_message() || (ended.is_skipped && ended.input && ended.input->kind != input_kind::unreliable);
  const bool is_only_copy = ended.input && fates_of(ended.input->kind).declined == fate::dead_letter;
  assert_that(!is_only_copy || ended.result == errc::none || ended.dead_letter_fault,
              "an only copy that fails is a dead letter");
  for (const auto& request : objects_.answered_with_keys()) keys_.reopen(request); // only the object may know of it
  if (ended.holds_key) {
    const auto& in = ended.input->in;
    const bool will_come_again = is_kept && !objects_.has_promised();
    if (!survives(will_come_again ? keys_.note_waiting(in, now()) : keys_.note_run(in, objects_.key_of_turn(), now())))
      return sender_.discard(std::move(ended.outputs));
    commits_.require(now_us_);
  }
  message_exits exits{.has_taken_effect =
                          ended.is_handled && !ended.dead_letter_fault && (!is_kept || objects_.has_promised()),
                      .is_kept = is_kept,
                      .passed_on = moves_.passed_on()};
  if (ended.dead_letter_fault) {
    auto& message = ended.input->in.message;
    if (moves_.is_sibling(message.destination)) message.destination = config_.engine;
    sender_.give_up(message, *ended.dead_letter_fault, holder_of(*ended.input, config_.engine));
    exits.dead_letter = header_.last_number;
  }
  if (audits_are_on) audit_balance(rows_, ended, exits);
  objects_.end_turn();
  moves_.end_turn();
  const auto* delivered_input = ended.input && ended.input->delivered().delivery ? &ended.input->delivered() : nullptr;
  const auto is_reliable = [](const turn_effect& output) {
    const auto* p = std::get_if<post>(&output);
    return p && p->reliable;
  };
  if (delivered_input || !rows_.turn.empty() || std::ranges::any_of(ended.outputs, is_reliable))
    commits_.require(now_us_, rows_.end_turn());
  state_.end_turn(true);
  if (ended.input) inputs_.forget_tries(ended.input->name);
  if (delivered_input) {
    // A durable sender would take such a code for the network's, repeat the message, and hear that it was handled.
    if (ended.input->position.number != 0 && may_pass(ended.result)) ended.result = errc::engine_error;
    if (ended.input->carrier) ended.result = errc::none; // this engine keeps a carried message that fails
    watermarks_.advance(*delivered_input, ended.input->position, ended.result, now());
  }
  traces_.note_waits(ended);
  sender_.send_outputs(ended, is_kept, caused_by);
  if (delivered_input) sender_.after_commit(handled{*delivered_input->delivery, ended.result});
  if (phase_ != run_phase::open || !is_actor_ || commits_.is_old(now_us_)) flush();
}

void turn_machine::undo_writes() {
  objects_.end_turn();
  moves_.end_turn();
  rows_.undo_turn();
  state_.end_turn(false);
}

/// A sibling or a topic keeps its message while the sender's share is full. Other dead letters have their quota.
expected<unit> turn_machine::check_quota_for_dead_letter() const {
  const auto& in = turn_->input->in;
  const auto size = static_cast<std::size_t>(kept_cost(in.message));
  if (kind_of_turn() == input_kind::stored_event) return state_.check_share({in.message.destination, false}, size);
  return kind_of_turn() == input_kind::forwarded ? state_.check_share(in.sender_node, size) : ok();
}

/// Nobody repeats an event, so the engine tries it for as long as a durable sender tries a message.
turn_result turn_machine::result_of_turn(const error& why, bool may_retry) const {
  const auto& input = *turn_->input;
  const auto kind = kind_of_turn();
  const auto since_ms = input.source == input_source::skipped_row ? input.made_ms : input.put_off_ms;
  const bool may_wait = holds_up_topic(kind) ? since_ms == 0 || now() < since_ms + outbox_patience_ms
                                             : kind != input_kind::postponed_request || !turn_->is_asker_full;
  if (may_wait && (turn_->lacks_quota || moves_.is_too_early())) return turn_result::outbox_full;
  if (may_wait && why.code == errc::table_full && !state_.exceeds_whole_quota()) return turn_result::quota_full;
  if (may_retry && inputs_.tries(input) + (input.is_counted ? 0 : 1) < turn_tries_max) return turn_result::threw;
  const auto result = !may_retry && turn_->is_declined_with(why) ? turn_result::declined : turn_result::failed;
  const bool needs_quota = may_wait && fate_of(kind, result) == fate::dead_letter;
  return needs_quota && !check_quota_for_dead_letter() ? turn_result::quota_full : result;
}

/// Undoing an object's turn does not restart the engine, because the object has all its state in rows.
void turn_machine::abort(const error& why, bool may_retry) {
  if (!turn_) return;
  const auto result = turn_->input ? result_of_turn(why, may_retry) : turn_result::failed;
  const auto holder = objects_.key_to_hold(why, may_retry);
  const auto next = turn_->input ? fate_of(kind_of_turn(), result, holder.has_value()) : fate::done;
  const auto object = objects_.key_of_turn();
  const bool restarts = !objects_.has_turn();
  has_lacked_quota_ =
      turn_->lacks_quota || moves_.is_too_early() || (next == fate::wait && holds_up_topic(kind_of_turn()));
  auto undone = *std::exchange(turn_, std::nullopt);
  auto& input = undone.input;
  if (input && !undone.has_outcome) {
    const bool lacks_any_capacity = why.code == errc::table_full || why.code == errc::rate_limited;
    input->outcome = lacks_any_capacity ? request_outcome::unhandled : request_outcome::failed;
  }
  undo_writes();
  sender_.discard(std::move(undone.outputs));
  if (!survives(ok())) return;
  // Callers in Python routinely ask a program's engine for a description in C++, and take this error for an answer.
  const bool is_routine = why.code == errc::unsupported_protocol && !is_actor_ && input &&
                          input->kind == input_kind::unreliable && input->in.message.kind == message_kind::ask;
  if (!is_routine) ready_.effects.emplace_back(turn_report{"turn_undone", why});
  if (restarts) {
    if (is_actor_ && !is_ending()) is_started_ = false; // until its next actor is hosted
    if (!input) ++failures_;
    reopen_keys();
    sender_.outbox()->give_up_unanswered_requests();
  }
  // A program declines a request by undoing its turn. That is its answer, as an error is that a C++ handler returns.
  // But an error that may pass asks the caller to try again, and the undone turn makes that safe.
  const bool is_answer = result == turn_result::declined && input->outcome == request_outcome::failed &&
                         next != fate::hold && !may_pass(why.code) && why.code != errc::rate_limited;
  if (is_answer && undone.holds_key && !survives(keys_.note_run(input->in, object, now()))) return;
  if (input && input->carrier) input->restore_carrier();
  if (input) meet(next, *std::move(input), result, holder.value_or(""), why);
  flush();
  ready_.wakes = true;
}

void turn_machine::meet(fate next, turn_input input, turn_result result, const std::string& object, const error& why) {
  switch (next) {
  case fate::done:
    return;
  case fate::wait:
    return wait_for_quota(std::move(input));
  case fate::try_again:
    if (!input.is_counted) inputs_.count_try(input, now());
    input.is_counted = false;
    return inputs_.put_back(std::move(input));
  case fate::hold:
    return hold(std::move(input), object, why);
  case fate::reject:
  case fate::dead_letter:
    if (input.kind == input_kind::unreliable) return refuse(input.in, why, input.outcome);
    if (open_with(std::move(input))) reject(result, why);
  }
}

/// A timer fires again, and a sender repeats its message. The cursor stays before an event, so that comes again after
/// a crash, too.
void turn_machine::wait_for_quota(turn_input input) {
  inputs_.forget_tries(input.name);
  if (const auto& delivery = input.delivered().delivery)
    return sender_.after_commit(handled{*delivery, errc::table_full});
  if (input.source != input_source::due_row) {
    input.is_counted = false;
    if (input.put_off_ms == 0) input.put_off_ms = now();
    return inputs_.put_off(std::move(input), now() + outbox_retry_max_ms);
  }
  const auto name = engine_state::timer_name(input.name);
  turn_ = open_turn{};
  const auto stored = state_.read_timer(name);
  if (survives(stored ? timers_.set(name, outbox_retry_max_ms, stored->body.view()) : stored.error())) end_turn();
}

/// Returns the input of the open turn.
turn_input turn_machine::undo_without_handler() {
  auto undone = *std::exchange(turn_, std::nullopt);
  undo_writes();
  sender_.discard(std::move(undone.outputs));
  return *std::move(undone.input);
}

/// Lets an object try its failed turn again later. Without quota for that, an event waits, and any other input is set
/// aside.
void turn_machine::hold(turn_input input, const std::string& key, const error& why) {
  if (!open_with(std::move(input)) || !is_first_with_its_key()) return;
  if (const auto held = objects_.hold(key, why); !held) {
    const bool may_wait = holds_up_topic(kind_of_turn()) || !check_quota_for_dead_letter();
    if (may_wait && result_of_turn(held.error(), false) == turn_result::quota_full)
      return wait_for_quota(undo_without_handler());
    return reject(turn_result::failed, why);
  }
  if (survives(finish_handling())) end_turn();
}

/// Ends the open turn without a handler.
void turn_machine::reject(turn_result result, const error& why) {
  set_aside(result, why);
  if (const auto& m = turn_->input->in.message; m.kind == message_kind::ask)
    answer_turn(sender_.refusal_for(m, {why.code, "the message was rejected: " + why.detail}, turn_->input->outcome));
  else
    turn_->result = why.code;
  if (survives(finish_handling())) end_turn();
}

/// Lists the input of the open turn for the operator. Each confirmed input that does not take effect comes here, and
/// the table decides whether `end_turn` keeps it as a dead letter.
void turn_machine::set_aside(turn_result result, const error& why) {
  const auto& input = *turn_->input;
  const bool has_met_no_handler = input.is_event(config_.engine) && input.outcome == request_outcome::unhandled;
  // The gateway of a C++ engine applies the rules of the handlers that have no name.
  if (input.kind == input_kind::event && has_met_no_handler && why.code == errc::permission_denied)
    return record_event(unhandled_cause::refused, why);
  ready_.effects.emplace_back(turn_report{"message_set_aside", why, true});
  if (input.kind == input_kind::event)
    return record_event(result == turn_result::declined ? unhandled_cause::declined : unhandled_cause::failed, why);
  sender_.dead().note_failed(input.in.message, why, now());
  // A stored event has lost its place in the log, so only a dead letter lets a later handler have it.
  if (has_met_no_handler || fate_of(kind_of_turn(), result) == fate::dead_letter) keep_as_dead_letter(why);
}

void turn_machine::keep_as_dead_letter(const error& why) {
  const auto& input = *turn_->input;
  // If the row of the share cannot be read, `survives` halts the engine.
  if (!turn_->dead_letter_fault)
    static_cast<void>(state_.change_share(holder_of(input, config_.engine), kept_cost(input.in.message)));
  turn_->dead_letter_fault = fault_of(why);
}

/// Answers the request of a turn that has no handler.
void turn_machine::answer_turn(post p) {
  p.reliable = turn_->has_reliable_request() && sender_.outbox()->check_quota({&p}, sender_.cause_of(*turn_));
  turn_->outputs.emplace_back(std::move(p));
}

void turn_machine::send_between_turns(post message) {
  // An actor to which the open turn has delegated its request may answer before that turn ends.
  if (turn_ && turn_->is_answered_by(message)) return send(std::move(message));
  if (is_closed() || !sender_.prepare(message)) return;
  sender_.send_without_turn(std::move(message));
  flush();
}

void turn_machine::note_large_answer(const envelope& request) {
  if (turn_)
    turn_->large_answers.emplace_back(request.source, request.id);
  else if (!is_closed())
    sender_.outbox()->note_large_answer(request.source, request.id);
}

void turn_machine::refuse(const inbound& in, const error& why, std::optional<request_outcome> outcome) {
  if (in.message.kind == message_kind::ask) sender_.send(sender_.refusal_for(in.message, why, outcome));
}

// --- dead letters ---

expected<unit> turn_machine::on_dead_letter(byte_view body) {
  HANSE_CHECK(check_turn());
  notice_ = shared_bytes::copy_of(body);
  sender_.dead().set_notice_due();
  return ok();
}

expected<dead_letter> turn_machine::read_dead_letter(std::uint64_t number, bool sends_again) {
  auto found = sender_.dead().read(number);
  if (found.code() == errc::not_found) found = sender_.dead().read_skipped_event(number, own_message_.message);
  HANSE_TRY(auto kept, std::move(found));
  if (sends_again && kept.is_for_object()) HANSE_CHECK(moves_.check_alive(kept.message.message.body.view()));
  return kept;
}

/// A message that the engine had for itself comes like a skipped one. So it keeps its sender, and may have any size.
expected<unit> turn_machine::take_dead_letter(std::uint64_t number, bool sends_again) {
  HANSE_CHECK(check_turn());
  HANSE_TRY(auto kept, read_dead_letter(number, sends_again));
  HANSE_CHECK(sender_.dead().erase(kept));
  if (sends_again && (kept.is_for_object() || kept.node)) {
    inbound in{.message = kept.message.message, .peer = kept.node ? kept.node : config_.node};
    if (kept.is_event()) in.peer = {};
    if (kept.is_for_object() || kept.is_event()) in.message.id = 0;
    HANSE_CHECK(keep_message(state_, row_key(row_kind::skipped), header_.next_number(now_us_), in));
    inputs_.note_skipped(0);
  } else if (sends_again) {
    send(std::move(kept.message));
  }
  return ok();
}

expected<unit> turn_machine::take_dead_letter_between_turns(std::uint64_t number, bool sends_again) {
  if (phase_ != run_phase::open) return error{errc::cancelled, "the engine has stopped"};
  HANSE_TRY(auto kept, read_dead_letter(number, sends_again));
  if (kept.node || (sends_again && kept.is_for_object()))
    return run_between_turns(
        [number, sends_again](turn_machine& m) { return m.take_dead_letter(number, sends_again); });
  if (sends_again) {
    HANSE_CHECK(sender_.prepare(kept.message));
    HANSE_CHECK(sender_.outbox()->check_quota({&kept.message}, {}));
    sender_.send(std::move(kept.message));
  }
  sender_.dead().erase_between_turns(kept);
  commits_.require(now_us_);
  flush();
  return ok();
}

// --- commits ---

void turn_machine::flush() {
  if (!is_closed() && commits_.may_submit(now()) && now_us_ >= batch_end_us()) submit();
}

/// Until then, the finished turns of a program wait for the queued ones.
time_us turn_machine::batch_end_us() const {
  return !is_actor_ && may_begin() && inputs_.queued() > 0 ? commits_.program_batch_end(inputs_.queued()) : 0;
}

void turn_machine::submit() {
  assert_that(is_closed() || !commits_.is_under_way(), "a commit begins only when the last one has ended");
  const auto passed_ms = expiry_ms();
  static_cast<void>(keys_.sweep(passed_ms));
  static_cast<void>(sender_.given().trim(passed_ms)); // if the disk cannot be read, `survives` halts the engine
  watermarks_.write(passed_ms);
  rows_.next[row_key(row_kind::header)] = encode(header_);
  ready_.effects.emplace_back(turn_commit{rows_.begin_commit()});
  ready_.wakes |= commits_.is_full(); // no turn could begin, and the host may have stopped asking
  commits_.submit();
  if (suspect_ == suspect::counted) suspect_ = suspect::committing;
}

} // namespace hanse::internal
