// Durable objects: one for each key, inside one durable engine. An object has a typed state and timers, asks other
// engines, and goes on when they have answered, whatever has crashed meanwhile. docs/guide/objects.md explains it.
//
// Everything here throws `store_error` when it fails. That undoes the turn, and leaves all other objects alone.
#pragma once

#include "hanse/actors/durable.hpp"
#include "hanse/actors/durable/object_turn.hpp"

namespace hanse {

/// The right to answer a caller once, in any later turn of the engine. Keep it in the state of the object. If the
/// object is done first, the caller gets `in_doubt`. A method of a class that answers later names it as its result.
template <class... Results>
class promise {
public:
  promise() = default;

  /// Whether a caller waits. If none does, as for a one-way message or after `send`, answering does nothing.
  explicit operator bool() const noexcept { return stored_.number != 0; }

  void send(const Results&... results) {
    stored_.send(encode_body(results...), caf::make_type_id_list<internal::named_t<Results>...>());
  }
  void fail(const error& why) { stored_.fail(why); }
  void fail(const std::same_as<caf::error> auto& why) { stored_.fail_in_caf(why); }

  template <class Inspector>
  friend bool inspect(Inspector& f, promise& x) {
    return f.object(x).fields(f.field("key", x.stored_.key), f.field("number", x.stored_.number));
  }

private:
  template <class State>
  friend class object;
  explicit promise(internal::stored_promise stored) : stored_(std::move(stored)) {}

  internal::stored_promise stored_;
};

/// Questions that an object is about to ask. Nothing is sent before `then`.
class [[nodiscard]] conversation {
public:
  /// Sets how long the object waits, instead of seven days. A question that is still open then is withdrawn. Its
  /// outcome is `cancelled` if no handler has taken it, and `in_doubt` if one has, or if the asked engine is silent.
  conversation within(std::chrono::milliseconds timeout) &&;

  /// Declares that these calls do no harm if they are handled several times. After an exception, a doubt or an error
  /// that may pass, each is then sent again with growing pauses, until it has another outcome or the wait is over.
  conversation safe_to_repeat() &&;

  /// Names the handler that runs exactly once when the wait is over. After the object and this message, it takes an
  /// `expected` for each question, or a vector of them. Throws `schema_mismatch` if there is no such handler.
  template <class Atom, class... Ts>
  void then(Atom, const Ts&... arguments) && {
    begin(internal::own_call_of<Atom, internal::sent_t<Ts>...>(arguments...));
  }

  /// The same for a class, which lists the method in HANSE_CONTINUATIONS: `then<&orders::settle>()`.
  template <auto Method, class... Ts>
  void then(const Ts&... arguments) && {
    begin(internal::own_call_to<Method>(std::index_sequence_for<Ts...>{}, arguments...));
  }

private:
  template <class State>
  friend class object;
  explicit conversation(internal::object_turn& turn) : turn_(&turn) {}

  void add(const identity& to, const engine_interface& interface, const caf::message& message);
  void add(conversation other);
  void begin(internal::own_call continuation);

  internal::object_turn* turn_;
  internal::conversation_plan plan_;
  std::vector<caf::type_id_t> answers_;
};

/// The first argument of an object's handlers. It is valid until the handler returns. The `State` of a new object is
/// default-constructed. It is any type that can be sent, and is stored when a handler has changed it. Stored fields
/// that it does not know are kept. If it has a function `static State upgrade_stored(Earlier)`, that gets each stored
/// state which the type cannot read whole.
template <class State>
class object {
public:
  object(internal::object_turn& turn, State& state) : turn_(turn), state_(state) {}
  object(const object&) = delete;
  object& operator=(const object&) = delete;

  const std::string& key() const noexcept { return turn_.key(); }
  State& operator*() const noexcept { return state_; }
  State* operator->() const noexcept { return &state_; }

  /// Erases the object with its timers and conversations when the handler returns. The next message makes a new one.
  void done() { turn_.done(); }

  /// Keeps the message, and handles it again after the object's state has changed, before any newer message. What the
  /// handler returns now is ignored.
  void postpone() { turn_.postpone(false); }

  /// As `postpone`, but the message is not tried again while an earlier one waits in line. So a change of the state
  /// costs the same however many wait, as they do for a lock.
  void wait_in_line() { turn_.postpone(true); }

  /// Takes the right to answer the message. What the handler returns now is ignored.
  template <class... Results>
  [[nodiscard]] promise<Results...> answer_later() {
    return promise<Results...>{turn_.promise(caf::make_type_id_list<internal::named_t<Results>...>())};
  }

  /// Sends the object this message, without its key, once after `delay`. Replaces the timer of the same name.
  template <class Atom, class... Ts>
  void set_timer(std::string_view name, std::chrono::milliseconds delay, Atom, const Ts&... arguments) {
    turn_.set_timer(name, delay, internal::own_call_of<Atom, internal::sent_t<Ts>...>(arguments...));
  }
  template <auto Method, class... Ts>
  void set_timer(std::string_view name, std::chrono::milliseconds delay, const Ts&... arguments) {
    turn_.set_timer(name, delay, internal::own_call_to<Method>(std::index_sequence_for<Ts...>{}, arguments...));
  }
  void cancel_timer(std::string_view name) { turn_.cancel_timer(name); }

  /// In a continuation, returns the outcome of one of its questions. Throws `not_found` if there is no such question.
  request_outcome outcome_of_question(std::size_t index) const { return turn_.outcome_of_question(index); }

  /// Prepares a reliable request to any engine, which may be this one.
  template <class Interface, class... Ts>
  conversation ask(const identity& engine, const Ts&... message) {
    static_assert(internal::has_signature_v<typename Interface::signatures, internal::sent_t<Ts>...>,
                  "the interface has no handler for exactly these types; a message to an object has its key after the "
                  "atom");
    conversation one{turn_};
    one.add(engine, interface_of<Interface>(), caf::make_message(internal::sent_t<Ts>(message)...));
    return one;
  }

  /// The same for a method of an interface: `ask<&supply::take>(stock, "tea", 1)`.
  template <auto Method, class... Ts>
    requires internal::takes_arguments<Method, const Ts&...>
  conversation ask(const identity& engine, const Ts&... arguments) {
    conversation one{turn_};
    one.add(engine, interface_of<internal::owner_of<Method>>(), internal::method_at<Method>::message(arguments...));
    return one;
  }

  /// Prepares the same request to each engine in a list of identities, or in a map such as `context.peers()`.
  template <class Interface, class Engines, class... Ts>
  conversation ask_each(const Engines& engines, const Ts&... message) {
    conversation each{turn_};
    for (const auto& engine : engines) each.add(ask<Interface>(internal::identity_in(engine), message...));
    return each;
  }
  template <auto Method, class Engines, class... Ts>
    requires internal::takes_arguments<Method, const Ts&...>
  conversation ask_each(const Engines& engines, const Ts&... arguments) {
    conversation each{turn_};
    for (const auto& engine : engines) each.add(ask<Method>(internal::identity_in(engine), arguments...));
    return each;
  }

  /// Waits until each question has an answer or an error.
  template <std::same_as<conversation>... Questions>
  conversation all(Questions... questions) {
    conversation joined{turn_};
    (joined.add(std::move(questions)), ...);
    return joined;
  }
  conversation all(std::vector<conversation> questions) {
    conversation joined{turn_};
    for (auto& question : questions) joined.add(std::move(question));
    return joined;
  }

  /// Waits until `count` questions have answers that are no errors, or until too many have failed for that.
  template <class... Questions>
  conversation enough(std::size_t count, Questions... questions) {
    auto joined = all(std::move(questions)...);
    joined.plan_.enough = count;
    return joined;
  }

private:
  internal::object_turn& turn_;
  State& state_;
};

/// Returns the engine that has the object with this key, among a list of identities or a map such as
/// `context.peers()`. All callers with the same engines get the same one. Adding an engine changes the result only for
/// the keys that it takes over; `spread_keys` in object_data.hpp moves their objects. Without engines, the identity is
/// empty.
template <class Engines>
identity engine_for(std::string_view key, const Engines& engines) {
  std::vector<identity> all;
  for (const auto& engine : engines) all.push_back(internal::identity_in(engine));
  return internal::rendezvous(key, all);
}

} // namespace hanse

#include "hanse/actors/durable/object_handlers.hpp"

namespace hanse {

/// Makes the behavior of a durable engine with objects, in its `make_behavior`.
///
/// A handler `(object<State>&, atom, arguments…)` takes the message `(atom, std::string key, arguments…)` of the
/// interface. If the interface has no such message, only the object's own timers and conversations reach the handler.
/// A handler without an object is an ordinary one.
template <class Interface, class... Handlers>
typename Interface::behavior_type object_behavior(Handlers... handlers) {
  using table = internal::object_handlers<Interface, Handlers...>;
  static_cast<void>(table::is_described);
  return table::make(std::make_shared<std::tuple<Handlers...>>(std::move(handlers)...),
                     typename Interface::signatures{});
}

} // namespace hanse
