// The part of ../objects.hpp that does not depend on a program's types, and so is compiled only once.
#pragma once

#include "hanse/actors/classes/methods.hpp"
#include "hanse/protocols/turn/object_message.hpp"

namespace hanse::internal {

/// The type that a value has in a message.
template <class T>
using sent_t = std::conditional_t<std::is_convertible_v<const T&, std::string_view>, std::string, T>;

template <class Signature, class... Ts>
inline constexpr bool is_signature_for_v = false;
template <class Result, class... Ts>
inline constexpr bool is_signature_for_v<Result(Ts...), Ts...> = true;

template <class Signatures, class... Ts>
inline constexpr bool has_signature_v = false;
template <template <class...> class List, class... Signatures, class... Ts>
inline constexpr bool has_signature_v<List<Signatures...>, Ts...> = (is_signature_for_v<Signatures, Ts...> || ...);

inline const identity& identity_in(const identity& engine) noexcept {
  return engine;
}
template <class Name>
const identity& identity_in(const std::pair<Name, identity>& peer) noexcept {
  return peer.second;
}

/// A message of an object to itself.
struct own_call {
  caf::type_id_list types; ///< with the atom
  expected<bytes> arguments;
};

template <class Atom, class... Ts>
own_call own_call_of(const Ts&... arguments) {
  static_assert((caf::has_type_id_v<Atom> && ... && caf::has_type_id_v<Ts>),
                "a type in this message has no type id: add it to a CAF_BEGIN_TYPE_ID_BLOCK");
  return {ids_of<Atom, Ts...>(), encode_body(arguments...)};
}

/// The same for a method, whose first parameters after the object take these arguments.
template <auto Method, std::size_t... Places, class... Ts>
own_call own_call_to(std::index_sequence<Places...>, const Ts&... arguments) {
  using parameters = typename function_parts<decltype(Method)>::after_object;
  return own_call_of<atom<method_name_v<Method>>>(to_element<std::tuple_element_t<Places, parameters>>(arguments)...);
}

/// What a handler of an object takes after the object.
struct object_signature {
  caf::type_id_list arguments; ///< with the atom, and without the key
  caf::type_id_list answers;   ///< the T of each expected<T>; caf::unit_t stands for no result
  bool takes_list = false;     ///< of its one kind of answer
};

struct object_handler {
  object_signature signature;

  /// Runs the handler. Fails, before it has opened the object, if the message's arguments do not fit.
  std::function<expected<unit>(const object_message&)> run;

  bool (*read_new_state)(caf::deserializer&) = nullptr;     ///< for a description of its type
  bool (*read_earlier_state)(caf::deserializer&) = nullptr; ///< what `upgrade_stored` takes
};

/// Gives the actor whose `make_behavior` this thread runs the handlers for its objects' own messages.
void set_object_handlers(std::vector<object_handler> handlers);

/// Runs the handler that an object_message names. Throws `schema_mismatch` if there is none.
void run_object_message(std::span<const object_handler> handlers, byte_view message);

/// Returns the error that a continuation gets for a fault, or for results of other types than the interface has.
error error_of_outcome(const question_outcome& outcome, const error& unreadable = {});

caf::error error_for_caller(const error& why);

struct stored_promise {
  std::string key;
  std::uint64_t number = 0;

  void send(const expected<bytes>& results, caf::type_id_list types);
  void fail(const error& why);
  void fail_in_caf(const caf::error& why);
};

/// The turn of one object. Its functions throw `store_error`.
class object_turn {
public:
  using state_reader = std::function<bool(caf::deserializer&, std::size_t&)>;
  using state_writer = std::function<expected<bytes>()>;

  /// `results`: what the caller expects, if the message has one.
  object_turn(std::string key, std::optional<caf::type_id_list> results);

  /// Returns false if the handler must not run, because its message waits or has gone to another engine. `upgrade` gets
  /// a stored state that `read` cannot read whole.
  bool open(const state_reader& read, const state_writer& write, const state_reader& upgrade = {});
  void close(const state_writer& write);

  const std::string& key() const noexcept { return key_; }
  bool keeps_message() const noexcept { return keeps_message_; }
  [[noreturn]] void throw_unanswered() const;

  void set_outcomes(std::span<const question_outcome> outcomes) noexcept { outcomes_ = outcomes; }
  request_outcome outcome_of_question(std::size_t index) const;

  void done();
  void postpone(bool in_line);
  stored_promise promise(caf::type_id_list results);
  void set_timer(std::string_view name, std::chrono::milliseconds delay, own_call message);
  void cancel_timer(std::string_view name);
  void ask(conversation_plan plan, std::span<const caf::type_id_t> answers, own_call continuation);

private:
  void keep_message();

  const std::string key_;
  const std::optional<caf::type_id_list> results_;
  std::span<const question_outcome> outcomes_;
  bytes state_before_;
  bytes stored_body_;
  skipped_fields unknown_;
  bool keeps_message_ = false, is_done_ = false;
};

} // namespace hanse::internal
