// See object_turn.hpp, `conversation` in ../objects.hpp, and `hold_failed_objects` in ../durable.hpp.
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/engine/bodies/body_loader.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/signed_bodies.hpp"
#include "hanse/actors/objects.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"

namespace hanse {
namespace {

using internal::turn_machine;
using internal::turn_objects;

[[noreturn]] void refuse_outside_of_turn() {
  throw store_error{{errc::permission_denied, "objects exist only in the turns of a durable engine; let the "
                                              "constructor of the engine's state take a durable_context"}};
}

internal::turn_mailbox& mailbox_of_turn() {
  auto* mailbox = internal::turn_mailbox::current();
  if (!mailbox) refuse_outside_of_turn();
  return *mailbox;
}

/// `work` takes the objects and the machine of the engine, by default that of this thread's turn.
template <class Work>
void use_objects(const Work& work, durable_engine* engine = internal::current_turn()) {
  if (!engine) refuse_outside_of_turn();
  const auto machine = engine->machine();
  const auto objects = machine->objects();
  const auto done = objects ? work(**objects, *machine) : objects.error();
  if (!done) throw store_error{done.error()};
}

/// Returns the one value in a body.
bytes encoded_state(const std::string& key, expected<bytes> body) {
  if (!body) throw store_error{{body.code(), "the state of the object \"" + key + "\": " + body.error().detail}};
  body->erase(body->begin());
  return *std::move(body);
}

std::string_view handler_name_in(caf::type_id_list arguments) {
  return internal::short_name(compat::type_name(arguments[0]));
}

/// A class puts a container into a box, which has another id and the same name.
bool is_same_type(caf::type_id_t a, caf::type_id_t b) {
  return a == b || compat::type_name(a) == compat::type_name(b);
}

bool takes_answers(const internal::object_signature& handler, std::span<const caf::type_id_t> answers) {
  if (!handler.takes_list)
    return std::equal(answers.begin(), answers.end(), handler.answers.begin(), handler.answers.end(), is_same_type);
  return std::ranges::all_of(answers, [&](caf::type_id_t type) { return is_same_type(type, handler.answers[0]); });
}

/// Checks that a handler takes a message of the object to itself, so that a mistake shows in the turn that makes it.
void check_own_call(const internal::own_call& call, std::span<const caf::type_id_t> answers) {
  if (!call.arguments) throw store_error{call.arguments.error()};
  for (const auto& handler : mailbox_of_turn().object_handlers)
    if (handler.signature.arguments.compare(call.types) == 0 && takes_answers(handler.signature, answers)) return;
  auto wanted = "object<…>&, " + internal::names_of(call.types, ", ");
  for (const auto type : answers.first(std::min<std::size_t>(answers.size(), 4)))
    wanted += ", expected<" + std::string{type == caf::type_id_v<caf::unit_t> ? "unit" : compat::type_name(type)} + '>';
  throw store_error{{errc::schema_mismatch,
                     "no handler of the engine takes (" + wanted + "); a class lists it in HANSE_CONTINUATIONS"}};
}

time_ms delay_in_ms(std::chrono::milliseconds delay) {
  return delay.count() > 0 ? static_cast<time_ms>(delay.count()) : 0;
}

} // namespace

void durable_context::hold_failed_objects() const {
  use_objects([](turn_objects& objects, turn_machine&) { return objects.hold_failed(); }, &*engine_);
}

// --- workflows ---

conversation conversation::within(std::chrono::milliseconds timeout) && {
  plan_.timeout_ms = delay_in_ms(timeout);
  return std::move(*this);
}

conversation conversation::safe_to_repeat() && {
  for (auto& call : plan_.questions) call.is_safe_to_repeat = true;
  return std::move(*this);
}

void conversation::add(const identity& to, const engine_interface& interface, const caf::message& message) {
  const auto is_for_it = [&](const handler_types& h) { return h.arguments.compare(message.types()) == 0; };
  const auto& handler = *std::ranges::find_if(interface.handlers, is_for_it);
  if (handler.results.size() > 1)
    throw store_error{{errc::schema_mismatch, "an object cannot ask for several results; let the handler " +
                                                  std::string{handler_name_in(handler.arguments)} +
                                                  " return a struct"}};
  auto arguments = internal::for_handler(encode_message(message), message.types(), interface.handlers, false);
  if (!arguments) throw store_error{arguments.error()};
  plan_.questions.push_back({to, *parse_protocol_id(interface.protocol), *std::move(arguments), handler.name});
  answers_.push_back(handler.results.empty() ? caf::type_id_v<caf::unit_t> : handler.results[0]);
}

void conversation::add(conversation other) {
  if (other.plan_.enough || other.plan_.timeout_ms != conversation_timeout_ms)
    throw store_error{
        {errc::bad_value, "`enough` and `within` apply to all durable calls of a wait, not to some of them"}};
  std::ranges::move(other.plan_.questions, std::back_inserter(plan_.questions));
  answers_.insert(answers_.end(), other.answers_.begin(), other.answers_.end());
}

void conversation::begin(internal::own_call continuation) {
  turn_->ask(std::move(plan_), answers_, std::move(continuation));
}

} // namespace hanse

namespace hanse::internal {

error error_of_outcome(const question_outcome& outcome, const error& unreadable) {
  if (outcome.fault) return to_hanse(to_caf(*outcome.fault));
  return {errc::in_doubt, "the durable call was handled, but its answer cannot be read: " + to_string(unreadable)};
}

caf::error error_for_caller(const error& why) {
  return to_caf(why);
}

// --- an object's own messages ---

void set_object_handlers(std::vector<object_handler> handlers) {
  auto& mailbox = mailbox_of_turn();
  std::vector<durable_engine::state_reader> readers;
  for (const auto& h : handlers) readers.insert(readers.end(), {h.read_new_state, h.read_earlier_state});
  std::erase(readers, nullptr);
  if (auto* engine = internal::current_turn()) engine->set_state_readers(std::move(readers));
  mailbox.object_handlers = std::move(handlers);
}

void run_object_message(std::span<const object_handler> handlers, byte_view wire) {
  const auto message = decode_object_message(wire);
  if (!message) throw store_error{message.error()};
  std::string why = "the engine has no such handler any more";
  for (const auto& [signature, run, read_new_state, read_earlier_state] : handlers) {
    if (handler_name_in(signature.arguments) != message->handler) continue;
    const bool has_its_outcomes = signature.takes_list || signature.answers.size() == message->outcomes.size();
    const auto done = has_its_outcomes ? run(*message) : error{errc::schema_mismatch, "it takes other outcomes"};
    if (done) return;
    why = to_string(done.error());
  }
  throw store_error{{errc::schema_mismatch,
                     "the object \"" + message->key + "\" cannot go on with \"" + message->handler + "\": " + why}};
}

void decline_own_message(const caf::error& why) {
  use_objects([&why](turn_objects&, turn_machine& machine) {
    if (const auto* message = machine.message()) machine.set_refused(*message, to_hanse(why));
    return ok();
  });
}

// --- promises ---

namespace {

void keep_promise(stored_promise& promise, const question_outcome& outcome, const std::string& types = {}) {
  if (promise.number == 0) return;
  use_objects([&](turn_objects& objects, turn_machine&) {
    return objects.answer(promise.key, promise.number, outcome, types);
  });
  promise = {};
}

} // namespace

void stored_promise::send(const expected<bytes>& results, caf::type_id_list types) {
  if (!results) throw store_error{results.error()};
  keep_promise(*this, {std::nullopt, *results}, names_of(types, ";"));
}

void stored_promise::fail(const error& why) {
  fail_in_caf(to_caf(why));
}

void stored_promise::fail_in_caf(const caf::error& why) {
  if (!why) throw store_error{{errc::bad_value, "a promise cannot fail with an empty error"}};
  keep_promise(*this, {from_caf(why)});
}

// --- the turn ---

object_turn::object_turn(std::string key, std::optional<caf::type_id_list> results)
    : key_(std::move(key)), results_(results) {}

bool object_turn::open(const state_reader& read, const state_writer& write, const state_reader& upgrade) {
  std::optional<bytes> stored;
  use_objects([&](turn_objects&, turn_machine& machine) -> expected<unit> {
    HANSE_TRY(stored, machine.moves().open(key_));
    return ok();
  });
  if (!stored) {
    keep_message();
    return false;
  }
  if (!stored->empty()) {
    stored->insert(stored->begin(), std::byte{0x91});
    const auto done = read_without_loss(*stored, read, upgrade ? nullptr : &unknown_);
    if (!done && !(upgrade && read_without_loss(*stored, upgrade)))
      throw store_error{{errc::schema_mismatch, "the stored state of the object \"" + key_ +
                                                    "\" does not fit its type: " + to_string(done.error()) +
                                                    "; go back to the earlier type, or let upgrade_stored take it"}};
    stored_body_ = *std::move(stored);
  }
  state_before_ = encoded_state(key_, write()); // another version of the type may have stored other bytes
  return true;
}

void object_turn::close(const state_writer& write) {
  auto state = is_done_ ? std::nullopt : std::optional{encoded_state(key_, write())};
  if (state == state_before_) state.reset();
  if (state && !stored_body_.empty()) {
    auto whole = with_unknown_fields(*std::move(state), byte_view{stored_body_}.subspan(1), unknown_);
    if (!whole)
      throw store_error{{whole.code(), "the stored state of the object \"" + key_ + "\": " + whole.error().detail +
                                           "; run the version that has written it, or let upgrade_stored take it"}};
    state = *std::move(whole);
  }
  use_objects([&](turn_objects& objects, turn_machine&) { return objects.close(std::move(state)); });
}

void object_turn::throw_unanswered() const {
  throw store_error{{errc::engine_error, "the handler of the object \"" + key_ +
                                             "\" has no answer; return one, or call answer_later or postpone"}};
}

void object_turn::keep_message() {
  keeps_message_ = true;
  mailbox_of_turn().keep_request();
}

request_outcome object_turn::outcome_of_question(std::size_t index) const {
  if (index >= outcomes_.size())
    throw store_error{
        {errc::not_found, "this turn has the outcomes of " + std::to_string(outcomes_.size()) + " durable calls"}};
  const auto& fault = outcomes_[index].fault;
  return fault ? outcome_of(*fault) : request_outcome::answered;
}

void object_turn::done() {
  use_objects([](turn_objects& objects, turn_machine&) { return objects.done(); });
  is_done_ = true;
}

void object_turn::postpone(bool in_line) {
  use_objects([in_line](turn_objects& objects, turn_machine&) { return objects.postpone(in_line); });
  keep_message();
}

stored_promise object_turn::promise(caf::type_id_list results) {
  if (results_ && !std::ranges::equal(*results_, results, is_same_type))
    throw store_error{{errc::schema_mismatch, "the caller expects answer_later<" + names_of(*results_, ", ") + '>'}};
  stored_promise made{key_};
  use_objects([&](turn_objects& objects, const turn_machine& machine) -> expected<unit> {
    if (const auto* m = machine.message(); m && question_in(m->body.view()))
      return error{errc::permission_denied, "an answer that the caller wants signed cannot be given later"};
    HANSE_TRY(made.number, objects.promise());
    return ok();
  });
  keep_message();
  return made.number != 0 ? made : stored_promise{};
}

void object_turn::set_timer(std::string_view name, std::chrono::milliseconds delay, own_call message) {
  check_own_call(message, {});
  use_objects([&](turn_objects& objects, turn_machine&) {
    return objects.set_timer(name, delay_in_ms(delay), std::string{handler_name_in(message.types)},
                             *std::move(message.arguments));
  });
}

void object_turn::cancel_timer(std::string_view name) {
  use_objects([&](turn_objects& objects, turn_machine&) { return objects.cancel_timer(name); });
}

void object_turn::ask(conversation_plan plan, std::span<const caf::type_id_t> answers, own_call continuation) {
  check_own_call(continuation, answers);
  plan.handler = handler_name_in(continuation.types);
  plan.arguments = *std::move(continuation.arguments);
  use_objects([&](turn_objects& objects, turn_machine&) { return objects.ask(std::move(plan)); });
}

} // namespace hanse::internal
