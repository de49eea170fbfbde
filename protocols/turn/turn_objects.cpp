// See internal/turn_objects.hpp.
#include "hanse/protocols/turn/internal/turn_objects.hpp"

#include "hanse/protocols/turn/internal/overflow_rows.hpp"
#include "hanse/protocols/turn/internal/resharding_state.hpp"
#include "hanse/protocols/turn/internal/stored_answers.hpp"
#include "hanse/protocols/turn/internal/turn_outbox.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

expected<unit> check_object_text(std::string_view text, const char* what) {
  if (text.size() > object_key_size_max)
    return error{errc::too_long, std::string{what} + " has at most " + std::to_string(object_key_size_max) + " bytes"};
  if (!is_utf8(text) || text.find('\0') != text.npos)
    return error{errc::bad_value,
                 std::string{what} + " is text in UTF-8 without a zero; write binary data in hexadecimal"};
  return ok();
}

error uncounted_message() {
  return {errc::internal, "the object has more postponed messages than it has counted"};
}

post late_answer_to(const envelope& request, const question_outcome& outcome, const std::string& types) {
  const auto call = read_call(request.body.view());
  auto body = outcome.fault ? encode_with_outcome(*outcome.fault) : bytes{};
  if (!outcome.fault && call && call->header.types) body = hanse::encode(call_header{.types = types});
  append(body, outcome.results);
  auto p = reply_to(request.destination, request, shared_bytes{std::move(body)});
  if (outcome.fault) p.message.kind = message_kind::fault;
  p.reliable = request.stream.has_value();
  const auto call_id = call ? arrived_call_of(request, call->header) : question_id{};
  return call_id ? as_stored_answer(p, call_id) : p;
}

const identity& sender_of(const inbound& in) {
  return in.peer ? in.peer : in.message.source;
}

std::optional<kept_message> earlier_of(std::optional<kept_message> a, std::optional<kept_message> b) {
  return a && (!b || a->number < b->number) ? std::move(a) : std::move(b);
}

/// Returns the answer that a deleted engine owes because of this row, if it owes one.
expected<std::optional<post>> last_answer_in(const turn_rows& rows, const std::string& row, bytes value) {
  if (row.starts_with(row_key(row_kind::unsent))) {
    HANSE_TRY(auto head, decode_envelope(shared_bytes{std::move(value)}));
    if (!is_any_answer(head)) return std::optional<post>{};
    post unsent;
    HANSE_TRY(unsent.message, with_overflow(std::move(head), rows));
    return std::optional{std::move(unsent)};
  }
  const auto of_object = parse_object_row(row);
  const bool is_promised = of_object && of_object->part == object_part::promise;
  if (!is_promised && !is_row_of_waiting_message(row)) return std::optional<post>{};
  HANSE_TRY(const auto kept, read_kept_message(rows, row, value));
  if (kept.in.message.kind != message_kind::ask) return std::optional<post>{};
  const auto why = is_promised ? error{errc::in_doubt, "an operator has deleted the engine before it answered"}
                               : error{errc::cancelled, "an operator has deleted the engine"};
  return std::optional{late_answer_to(kept.in.message, {fault_of(why)}, {})};
}

} // namespace

expected<std::optional<kept_message>> next_waiting_message(const turn_rows& rows, std::string_view key,
                                                           std::uint64_t after) {
  HANSE_TRY(auto postponed, next_kept_message(rows, object_row(key, object_part::postponed), after));
  HANSE_TRY(auto in_line, next_kept_message(rows, object_row(key, object_part::in_line), after));
  return earlier_of(std::move(postponed), std::move(in_line));
}

expected<unit> for_each_last_answer(const turn_rows& rows, const identity& engine,
                                    const std::function<expected<unit>(post)>& send) {
  constexpr std::size_t rows_at_once = 64;
  for (const auto kind : {row_kind::unsent, row_kind::skipped, row_kind::ordered, row_kind::object})
    for (std::string from;;) {
      HANSE_TRY(auto page, rows.scan(row_key(kind), from, rows_at_once));
      if (page.empty()) break;
      from = page.back().first + '\0';
      for (auto& [row, value] : page) {
        HANSE_TRY(auto last, last_answer_in(rows, row, std::move(value)));
        if (!last) continue;
        last->message.source = engine;
        last->reliable = false;
        HANSE_CHECK(send(*std::move(last)));
      }
    }
  return ok();
}

// --- an object's own row ---

expected<turn_objects::open_object> turn_objects::load(std::string_view key) const {
  HANSE_TRY(const auto stored, rows_.get(object_row(key, object_part::head)));
  HANSE_TRY(auto head, decode_object_head(stored));
  return open_object{std::string{key}, std::move(head), stored.size()};
}

void turn_objects::store(const open_object& object) {
  state_.replace(object_row(object.key, object_part::head), object.stored_size, encode(object.head));
}

expected<std::optional<bytes>> turn_objects::open(std::string_view key, bool may_wait) {
  turn_.is_for_object = true; // even if its key is refused
  HANSE_CHECK(check_object_text(key, "the key of an object"));
  if (turn_.object) return error{errc::permission_denied, "a turn works on one object; send the other one a message"};
  HANSE_TRY(turn_.object, load(key));
  HANSE_TRY(const auto is_behind, must_wait(*turn_.object));
  if (!is_behind || !may_wait) return std::optional{turn_.object->head.state};
  HANSE_CHECK(postpone());
  HANSE_CHECK(close(std::nullopt));
  return std::optional<bytes>{};
}

expected<std::optional<bytes>> turn_objects::peek(std::string_view key) const {
  HANSE_CHECK(check_object_text(key, "the key of an object"));
  HANSE_TRY(auto object, load(key));
  HANSE_TRY(const auto is_behind, must_wait(object));
  if (is_behind) return std::optional<bytes>{};
  return std::optional{std::move(object.head.state)};
}

/// Whether the turn's message must wait behind postponed ones. It must if the object is trying those again, and was
/// interrupted by a crash, a full outbox or a failed turn.
expected<bool> turn_objects::must_wait(const open_object& object) const {
  if (object.head.postponed == 0 || turn_.retried || !turn_.message) return false;
  HANSE_TRY(const auto retry, state_.read_timer(object_timer(object.key, object_part::retry)));
  return retry.due_ms != 0;
}

/// Returns the open object, which exists from now on.
expected<turn_objects::open_object*> turn_objects::living() {
  if (!turn_.object || turn_.object->is_closed)
    return error{errc::permission_denied, "only the handler that has got an object may use it"};
  auto& object = *turn_.object;
  if (object.is_done) return error{errc::permission_denied, "the object \"" + object.key + "\" is done"};
  object.is_dirty |= object.head.born == 0;
  if (object.head.born == 0) object.head.born = header_.next_number(now_us_);
  return &object;
}

expected<unit> turn_objects::done() {
  if (turn_.is_postponed) return error{errc::permission_denied, "a turn that postpones cannot end its object"};
  if (turn_.object && turn_.object->is_done) return ok();
  const bool is_new = turn_.object && turn_.object->head.born == 0;
  HANSE_TRY(auto* object, living());
  object->is_done = true;
  if (is_new) object->head.born = 0;
  return ok();
}

expected<unit> turn_objects::close(std::optional<bytes> state) {
  if (!turn_.object || turn_.object->is_closed) return error{errc::permission_denied, "no object is open"};
  auto& object = *turn_.object;
  const bool has_changed = object.is_done ? object.head.born != 0 : state.has_value();
  if (object.is_done) {
    HANSE_CHECK(erase_belongings(object));
  } else if (state) {
    if (state->size() > body_size_max)
      return error{errc::too_long, "the state of the object \"" + object.key + "\" has " +
                                       std::to_string(state->size()) + " bytes and may have " +
                                       std::to_string(body_size_max) + "; split it over several objects"};
    HANSE_CHECK(living());
    object.head.state = *std::move(state);
  }
  if (has_changed || object.is_dirty) store(object);
  object.is_closed = true;
  // If a turn that postpones counted as a change, its message could be tried for ever.
  if (has_changed && object.head.postponed > 0 && !turn_.is_postponed) HANSE_CHECK(retry_postponed(object.key, 0));
  if (turn_.has_no_limits || turn_.has_let_go || !state_.has_outgrown_quota()) return ok();
  return state_.beyond_quota("the object \"" + object.key + '"');
}

/// Postponed messages stay, and go to the object's successor.
expected<unit> turn_objects::erase_belongings(open_object& object) {
  const auto had_belongings = std::exchange(object.head, {0, object.head.postponed}).born != 0;
  if (!had_belongings) return ok();
  HANSE_TRY(const auto timers, rows_.scan(row_key(row_kind::timer, object_timer_prefix(object.key))));
  for (const auto& [row, value] : timers) {
    const auto name = std::string_view{row}.substr(1);
    const auto timer = parse_object_timer(name);
    if (timer && timer->part == object_part::conversation) HANSE_CHECK(waits_.abandon(from_sortable(timer->rest)));
    HANSE_CHECK(state_.cancel_timer(name));
  }
  const auto prefix = object_row(object.key, object_part::promise);
  HANSE_TRY(const auto promises, rows_.scan(prefix));
  if (promises.empty()) return ok();
  const question_outcome broken{fault_of({errc::in_doubt, "the object has ended without answering"})};
  for (const auto& [row, value] : promises)
    HANSE_CHECK(answer(object.key, from_sortable(row.substr(prefix.size())), broken));
  return ok();
}

expected<unit> turn_objects::erase(std::string_view key) {
  HANSE_TRY(auto object, load(key));
  if (object.stored_size == 0) return error{errc::not_found, "there is no object \"" + std::string{key} + '"'};
  HANSE_CHECK(erase_belongings(object));
  // After a restore, the key's new engine may have a copy of each postponed request.
  HANSE_TRY(const auto transfer, read_key_transfer(rows_, key));
  const auto code = transfer && header_.was_restored ? errc::in_doubt : errc::cancelled;
  const question_outcome refusal{fault_of({code, "an operator has erased the object"})};
  for (; object.head.postponed > 0; --object.head.postponed) {
    HANSE_TRY(const auto kept, next_waiting_message(rows_, key, 0));
    if (!kept) return error{errc::internal, "the object has fewer postponed messages than it has counted"};
    if (kept->in.message.kind == message_kind::ask) send_(late_answer_to(kept->in.message, refusal, {}));
    HANSE_CHECK(erase_postponed(key, *kept));
  }
  store(object);
  return ok();
}

expected<unit> turn_objects::set_state(std::string_view key, bytes state) {
  HANSE_CHECK(check_object_text(key, "the key of an object"));
  HANSE_TRY(turn_.object, load(key));
  auto done = close(std::move(state));
  turn_ = {};
  return done;
}

expected<unit> turn_objects::drop_postponed(const identity& node, const error& why) {
  constexpr std::size_t rows_at_once = 64;
  const auto count_of_node = object_row({}, object_part::postponed_by, as_text(node.wire())).substr(1);
  for (std::string from;;) {
    HANSE_TRY(const auto page, rows_.scan(row_key(row_kind::object), from, rows_at_once));
    if (page.empty()) return ok();
    from = page.back().first + '\0';
    for (const auto& [row, value] : page) {
      const auto key_end = row.find('\0');
      if (row.substr(key_end) != count_of_node) continue;
      const auto key = row.substr(1, key_end - 1);
      for (std::uint64_t after = 0;;) {
        HANSE_TRY(const auto kept, next_waiting_message(rows_, key, after));
        if (!kept) break;
        after = kept->number;
        if (kept->in.peer != node) continue;
        refuse(kept->in.message, why);
        HANSE_CHECK(take_back(key, *kept));
      }
    }
  }
}

void turn_objects::refuse(const envelope& kept, const error& why) const {
  if (kept.kind != message_kind::ask) return;
  auto refusal = late_answer_to(kept, {fault_of(why)}, {});
  refusal.reliable = false; // a stored one would take quota again
  send_(std::move(refusal));
}

/// A repetition with an idempotency key may still wait for the answer.
bool turn_objects::refuse_if_late(const envelope& kept, time_ms since_ms) const {
  if (kept.kind != message_kind::ask || kept.idempotency_key() || !ttl_is_deadline(kept)) return false;
  const auto deadline_ms =
      std::min(since_ms + kept.ttl_ms, kept.expires_ms() + static_cast<time_ms>(clock_difference_min_ms));
  if (now_us_ / 1000 < deadline_ms) return false;
  refuse(kept, {errc::expired, "the request was postponed beyond its deadline"});
  return true;
}

// --- timers and workflows ---

object_message turn_objects::message_of(const open_object& object, std::string handler, bytes arguments) const {
  assert(object.head.born != 0);
  return {object.key, std::move(handler), std::move(arguments), {}, object.head.born};
}

expected<unit> turn_objects::set_timer(std::string_view name, time_ms delay_ms, std::string handler, bytes arguments) {
  HANSE_CHECK(check_object_text(name, "the name of a timer"));
  HANSE_CHECK(check_object_text(handler, "the name of a handler"));
  HANSE_TRY(const auto* object, living());
  auto message = message_of(*object, std::move(handler), std::move(arguments));
  message.timer = name;
  if (object->head.postponed > 0) HANSE_CHECK(cancel_timer(name));
  return timers_.set(object_timer(object->key, object_part::timer, name), delay_ms, encode(message));
}

expected<unit> turn_objects::cancel_timer(std::string_view name) {
  if (!turn_.object) return error{errc::permission_denied, "no object is open"};
  const auto& object = *turn_.object;
  if (object.head.postponed > 0) HANSE_CHECK(state_.write(object_row(object.key, object_part::timer, name), {}));
  return state_.cancel_timer(object_timer(object.key, object_part::timer, name));
}

expected<unit> turn_objects::ask(conversation_plan plan) {
  HANSE_CHECK(check_object_text(plan.handler, "the name of a handler"));
  HANSE_TRY(const auto* object, living());
  const auto continuation = message_of(*object, std::move(plan.handler), std::move(plan.arguments));
  HANSE_TRY(auto calls, waits_.begin(header_.next_number(now_us_), std::move(plan), continuation));
  for (auto& call : calls) send_(std::move(call));
  return ok();
}

expected<std::optional<inbound>> turn_objects::fire(const object_row_name& timer, byte_view body, const inbound& own) {
  if (timer.part == object_part::retry) return next_postponed(timer.key, body);
  auto in = own;
  in.message.protocol = object_protocol();
  in.message.body = shared_bytes::copy_of(body);
  if (timer.part != object_part::conversation) return std::optional{std::move(in)};
  HANSE_TRY(auto outcomes, waits_.finish(from_sortable(timer.rest), body));
  if (!outcomes) return std::optional<inbound>{};
  HANSE_TRY(auto message, decode_object_message(body));
  message.outcomes = *std::move(outcomes);
  in.message.body = shared_bytes{encode(message)};
  return std::optional{std::move(in)};
}

expected<unit> turn_objects::check_alive(byte_view wire) const {
  HANSE_TRY(const auto message, decode_object_message(wire));
  HANSE_TRY(const auto object, load(message.key));
  if (object.head.born == message.born) return ok();
  return error{errc::stale, "the object \"" + message.key + "\" has ended since; drop the message"};
}

// --- promises ---

expected<std::uint64_t> turn_objects::promise() {
  if (!turn_.message) return error{errc::permission_denied, "only a message through Hanse's handles can be kept"};
  if (keeps_message()) return error{errc::permission_denied, "the turn has promised or postponed its answer already"};
  HANSE_TRY(const auto* object, living());
  turn_.is_promised = true;
  if (turn_.message->message.kind != message_kind::ask) return std::uint64_t{0};
  const auto number = turn_.reserved_promise != 0 ? turn_.reserved_promise : header_.next_number(now_us_);
  HANSE_CHECK(
      keep_message(state_, object_row(object->key, object_part::promise), number, without_arguments(*turn_.message)));
  return number;
}

expected<std::uint64_t> turn_objects::reserve_promise() {
  if (!turn_.message) return error{errc::permission_denied, "only a message through Hanse's handles can be kept"};
  const auto& in = *turn_.message;
  if (in.message.kind != message_kind::ask) return std::uint64_t{0};
  HANSE_CHECK(state_.check_share(in.sender_node, static_cast<std::size_t>(kept_cost(in.message))));
  turn_.reserved_promise = header_.next_number(now_us_);
  return turn_.reserved_promise;
}

expected<unit> turn_objects::answer(std::string_view key, std::uint64_t promise, const question_outcome& outcome,
                                    const std::string& types) {
  const auto row = object_row(key, object_part::promise, sortable(promise));
  HANSE_TRY(const auto stored, rows_.get(row));
  if (stored.empty())
    return error{errc::not_found, "this promise of the object \"" + std::string{key} + "\" is answered already"};
  if (outcome.results.size() > stored_answer_size_max)
    return error{errc::too_long, "a promised answer has at most " + std::to_string(stored_answer_size_max) + " bytes"};
  HANSE_TRY(const auto request, read_kept_message(rows_, row, stored));
  HANSE_CHECK(erase_kept_message(state_, request));
  if (request.in.message.idempotency_key()) turn_.answered_with_keys.push_back(request.in.message);
  send_(late_answer_to(request.in.message, outcome, types));
  return ok();
}

// --- postponed messages ---

expected<unit> turn_objects::postpone(bool in_line) {
  if (!turn_.message) return error{errc::permission_denied, "only a message through Hanse's handles can be kept"};
  if (keeps_message()) return error{errc::permission_denied, "the turn has promised or postponed its answer already"};
  if (!turn_.object || turn_.object->is_closed || turn_.object->is_done)
    return error{errc::permission_denied, "only an object that is not done can postpone a message"};
  const auto part = in_line ? object_part::in_line : object_part::postponed;
  const auto prefix = object_row(turn_.object->key, part);
  if (turn_.retried) {
    HANSE_TRY(turn_.is_withdrawn, is_unawaited(rows_, *turn_.retried));
  }
  if (!turn_.retried) {
    HANSE_CHECK(keep_postponed(*turn_.object, part));
  } else if (!turn_.is_withdrawn && !turn_.retried->row.starts_with(prefix)) {
    HANSE_CHECK(erase_kept_message(state_, *turn_.retried));
    HANSE_CHECK(keep_message(state_, prefix, turn_.retried->number, turn_.retried->in));
  }
  turn_.is_postponed = true;
  return ok();
}

/// It reads all that the object has postponed, so an engine does it at most once a second.
expected<unit> turn_objects::erase_expired(open_object& object) {
  const auto now = now_us_ / 1000;
  if (now < expired_erased_ms_ + 1000) return ok();
  expired_erased_ms_ = now;
  for (std::uint64_t after = 0;;) {
    HANSE_TRY(const auto kept, next_waiting_message(rows_, object.key, after));
    if (!kept) return ok();
    after = kept->number;
    if (!refuse_if_late(kept->in.message, kept->number / 1000)) continue;
    HANSE_CHECK(erase_postponed(object.key, *kept));
    --object.head.postponed;
    object.is_dirty = true;
  }
}

/// Fails if the object has no quota to postpone the message. If the key is held, the error is `table_full`,
/// so that a durable sender repeats the message and keeps its order. Otherwise it is `rate_limited`, because the
/// sender's next message may be the one that the object waits for.
///
/// An event without quota holds up its whole topic. So a held key takes events beyond its limit, until half of the
/// engine's quota is used.
expected<unit> turn_objects::claim_quota(open_object& object, const inbound& in) {
  const bool is_established = !in.sender_node.node || in.sender_node.established;
  const auto fits = [&](std::uint32_t held) {
    return fits_share(postponed_max_.size(), object.head.postponed, held, 1, is_established);
  };
  HANSE_TRY(auto held, count_postponed(object.key, sender_of(in), 0));
  if (fits(held)) return ok();
  postponed_max_.note_reached();
  HANSE_CHECK(erase_expired(object));
  HANSE_TRY(held, count_postponed(object.key, sender_of(in), 0));
  if (fits(held)) return ok();
  HANSE_TRY(const auto failed, read_failed_turn(rows_, object.key));
  if (failed && !in.peer && state_.stays_half_free(in.message.body.size())) return ok();
  HANSE_TRY(const auto retry, state_.read_timer(object_timer(object.key, object_part::retry)));
  return error{failed || retry.due_ms != 0 ? errc::table_full : errc::rate_limited,
               "too many messages wait for the object \"" + object.key + "\", " + std::to_string(held) + " of " +
                   std::to_string(object.head.postponed) + " from the node " + to_short_string(sender_of(in)) +
                   "; try again later"};
}

/// Returns the number of the message.
expected<std::uint64_t> turn_objects::keep_postponed(open_object& object, object_part part) {
  auto in = *turn_.message;
  if (turn_.has_no_limits) in.sender_node = {};
  if (!turn_.is_own && !turn_.has_no_limits) HANSE_CHECK(claim_quota(object, in));
  HANSE_TRY(const auto kept, add_postponed(object, part, std::move(in)));
  return kept.number;
}

expected<kept_message> turn_objects::add_postponed(open_object& object, object_part part, inbound in) {
  const auto number = header_.next_number(now_us_);
  const auto prefix = object_row(object.key, part);
  HANSE_CHECK(keep_message(state_, prefix, number, in));
  HANSE_CHECK(count_postponed(object.key, sender_of(in), +1));
  if (is_object_message(in.message)) {
    HANSE_TRY(const auto own, decode_object_message(in.message.body.view()));
    if (own.timer)
      HANSE_CHECK(state_.overwrite(object_row(object.key, object_part::timer, *own.timer), encode_array(number)));
  }
  ++object.head.postponed;
  object.is_dirty = true;
  return kept_message{prefix + sortable(number), number, std::move(in)};
}

/// Returns the number of postponed messages from one node, after the change.
expected<std::uint32_t> turn_objects::count_postponed(std::string_view key, const identity& sender, int change) {
  auto row = object_row(key, object_part::postponed_by, as_text(sender.wire()));
  HANSE_TRY(const auto stored, rows_.get(row));
  HANSE_TRY(const auto before, only_number_in(stored));
  if (before == 0 && change < 0) return uncounted_message();
  const auto count = static_cast<std::uint32_t>(static_cast<std::int64_t>(before) + change);
  if (change != 0) state_.replace(std::move(row), stored.size(), count == 0 ? bytes{} : encode_array(count));
  return count;
}

expected<unit> turn_objects::retry_postponed(std::string_view key, std::uint64_t after) {
  return timers_.set_at_once(object_timer(key, object_part::retry), encode_array(after));
}

/// The line waits for its first message. If that was tried and is still there, none of the others is tried.
expected<std::optional<kept_message>> turn_objects::next_to_try(std::string_view key, std::uint64_t after) const {
  HANSE_TRY(const auto failed, read_failed_turn(rows_, key));
  if (failed) return next_waiting_message(rows_, key, failed->number - 1);
  HANSE_TRY(auto postponed, next_kept_message(rows_, object_row(key, object_part::postponed), after));
  HANSE_TRY(auto first_in_line, next_kept_message(rows_, object_row(key, object_part::in_line), 0));
  if (first_in_line && first_in_line->number <= after) first_in_line.reset();
  return earlier_of(std::move(postponed), std::move(first_in_line));
}

expected<std::optional<inbound>> turn_objects::next_postponed(std::string_view key, byte_view cursor) {
  HANSE_TRY(const auto after, only_number_in(cursor));
  HANSE_TRY(turn_.retried, next_to_try(key, after));
  if (!turn_.retried) return std::optional<inbound>{};
  turn_.retried_key = key;
  HANSE_CHECK(retry_postponed(key, turn_.retried->number));
  const auto& in = turn_.retried->in;
  if (refuse_if_late(in.message, turn_.retried->number / 1000)) return std::optional<inbound>{};
  HANSE_TRY(const auto is_void, is_cancelled(key, *turn_.retried));
  return is_void ? std::nullopt : std::optional{in};
}

expected<bool> turn_objects::is_cancelled(std::string_view key, const kept_message& kept) const {
  if (!is_object_message(kept.in.message)) return false;
  HANSE_TRY(const auto message, decode_object_message(kept.in.message.body.view()));
  HANSE_TRY(const auto object, load(key));
  HANSE_TRY(const auto timer_row, row_of_postponed_timer(kept));
  return object.head.born != message.born || (message.timer && timer_row.empty());
}

/// Returns no row if the message is not that of a timer, or the timer was cancelled or set again since.
expected<std::string> turn_objects::row_of_postponed_timer(const kept_message& kept) const {
  if (!is_object_message(kept.in.message)) return std::string{};
  HANSE_TRY(const auto message, decode_object_message(kept.in.message.body.view()));
  if (!message.timer) return std::string{};
  auto row = object_row(message.key, object_part::timer, *message.timer);
  HANSE_TRY(const auto stored, rows_.get(row));
  HANSE_TRY(const auto number, only_number_in(stored));
  return number == kept.number ? std::move(row) : std::string{};
}

expected<unit> turn_objects::erase_postponed(std::string_view key, const kept_message& kept) {
  HANSE_TRY(auto timer_row, row_of_postponed_timer(kept));
  if (!timer_row.empty()) HANSE_CHECK(state_.write(std::move(timer_row), {}));
  HANSE_CHECK(count_postponed(key, sender_of(kept.in), -1));
  HANSE_CHECK(release(key, kept.number));
  HANSE_CHECK(erase_kept_message(state_, kept));
  const bool is_tried = turn_.retried && turn_.retried->number == kept.number;
  if (is_tried || !kept.row.starts_with(object_row(key, object_part::in_line))) return ok();
  HANSE_TRY(const auto failed, read_failed_turn(rows_, key));
  return failed ? ok() : retry_postponed(key, 0); // the next in line may not have to wait
}

expected<bool> turn_objects::may_be_untried(const object_row_name& kept) const {
  if (kept.part != object_part::postponed) return false;
  HANSE_TRY(const auto retry, state_.read_timer(object_timer(kept.key, object_part::retry)));
  return retry.due_ms != 0;
}

expected<unit> turn_objects::take_back(std::string_view key, const kept_message& kept) {
  HANSE_CHECK(erase_postponed(key, kept));
  HANSE_TRY(auto object, load(key));
  if (object.head.postponed == 0) return uncounted_message();
  --object.head.postponed;
  store(object);
  return ok();
}

expected<unit> turn_objects::finish_turn() {
  if (turn_.object && !turn_.object->is_closed)
    return error{errc::permission_denied, "the turn has not stored its object"};
  if (!turn_.retried || turn_.has_failed) return ok();
  if (turn_.is_withdrawn)
    send_(late_answer_to(turn_.retried->in.message, {withdrawal()}, {}));
  else if (turn_.is_postponed)
    return release(turn_.retried_key, turn_.retried->number);
  HANSE_CHECK(take_back(turn_.retried_key, *turn_.retried));
  turn_.retried.reset();
  return ok();
}

// --- keys that move ---

std::optional<std::string> turn_objects::key_of_turn() const {
  if (turn_.retried) return turn_.retried_key;
  return turn_.object ? std::optional{turn_.object->key} : std::nullopt;
}

expected<bool> turn_objects::let_go() {
  turn_.has_let_go = true;
  return turn_.retried ? is_unawaited(rows_, *turn_.retried) : false;
}

expected<unit> turn_objects::hold_back(std::string_view key, time_ms delay_ms) {
  return timers_.set(object_timer(key, object_part::retry), delay_ms, encode_array(0U));
}

expected<unit> turn_objects::go_on(std::string_view key) {
  HANSE_TRY(const auto object, load(key));
  if (object.head.postponed > 0) return retry_postponed(key, 0);
  return state_.cancel_timer(object_timer(key, object_part::retry));
}

expected<unit> turn_objects::put_back(std::string_view key, const inbound& in, bool is_unawaited) {
  HANSE_TRY(auto object, load(key));
  HANSE_TRY(const auto kept, add_postponed(object, object_part::postponed, in));
  store(object);
  return is_unawaited ? set_unawaited(state_, kept) : ok();
}

// --- failed turns ---

expected<unit> turn_objects::hold_failed() {
  constexpr std::size_t tried_at_once = 4096; // the others keep their pauses
  if (std::exchange(holds_failed_, true)) return ok();
  HANSE_TRY(const auto earlier, scan_failed_turns(rows_, 0, tried_at_once));
  for (const auto& failed : earlier) {
    const bool would_end_each_start = failed.tries >= turn_tries_max && failed.why.detail == program_ended_detail;
    if (!would_end_each_start) HANSE_CHECK(retry_postponed(failed.key, 0));
  }
  return ok();
}

std::optional<std::string> turn_objects::key_to_hold(const error& why, bool is_unforeseen) const {
  const bool is_misfit = turn_.object && why.code == errc::schema_mismatch;
  if (!holds_failed_ || !turn_.message || !(is_unforeseen || turn_.is_own || is_misfit)) return std::nullopt;
  if (auto key = key_of_turn()) return key;
  const auto own = turn_.is_own ? decode_object_message(turn_.message->message.body.view()) : errc::not_found;
  return own ? std::optional{own->key} : std::nullopt;
}

expected<unit> turn_objects::hold(const std::string& key, const error& why) {
  HANSE_TRY(const auto earlier, read_failed_turn(rows_, key));
  failed_turn failed{key, turn_.retried ? turn_.retried->number : 0, earlier ? earlier->tries + 1 : 1, fault_of(why)};
  if (!turn_.retried) {
    if (!turn_.is_own && state_.exceeds_quota()) return errc::table_full;
    HANSE_TRY(auto object, load(key));
    const auto number = keep_postponed(object, object_part::postponed);
    if (object.is_dirty) store(object);
    HANSE_TRY(failed.number, number);
  }
  turn_.is_postponed = turn_.has_failed = true;
  if (earlier && earlier->number != failed.number) return ok(); // it could not even wait behind that one
  HANSE_CHECK(write_failed_turn(state_, failed));
  return hold_back(key, failed.pause_ms());
}

/// Lets the key's other messages go on, if this one has held them.
expected<unit> turn_objects::release(std::string_view key, std::uint64_t number) {
  HANSE_TRY(const auto failed, read_failed_turn(rows_, key));
  if (!failed || failed->number != number) return ok();
  HANSE_CHECK(erase_failed_turn(state_, *failed));
  return retry_postponed(key, 0);
}

expected<unit> turn_objects::decide_on_failed(std::uint64_t number, bool tries_again) {
  HANSE_TRY(const auto found, scan_failed_turns(rows_, number - 1, 1));
  if (found.empty() || found.front().number != number)
    return error{errc::not_found, "no dead letter has the number " + std::to_string(number)};
  const auto& key = found.front().key;
  if (tries_again) return retry_postponed(key, 0);
  HANSE_TRY(const auto kept, next_waiting_message(rows_, key, number - 1));
  if (!kept) return uncounted_message();
  const auto& why = found.front().why;
  if (kept->in.message.kind == message_kind::ask)
    send_(late_answer_to(kept->in.message,
                         {fault_of({errc::cancelled, "an operator has dropped it after it failed: " + why.detail})},
                         {}));
  return take_back(key, *kept);
}

} // namespace hanse::internal
