// Turns the handlers of `object_behavior` into those of a typed actor. Include ../objects.hpp instead.
#pragma once

#include "hanse/actors/durable/object_turn.hpp"

namespace hanse {
template <class State>
class object;
} // namespace hanse

namespace hanse::internal {

/// Reads a parameter of a continuation from the outcomes. `index` counts such parameters.
template <class Parameter>
struct outcome_parameter {
  static constexpr bool is_one = false, is_list = false;
};

template <class T>
struct outcome_parameter<expected<T>> {
  static constexpr bool is_one = true, is_list = false;
  using answer = std::conditional_t<std::is_same_v<T, unit>, caf::unit_t, named_t<T>>;

  static expected<T> read(const std::vector<question_outcome>& outcomes, std::size_t index) {
    const auto& outcome = outcomes[index];
    if (outcome.fault) return error_of_outcome(outcome);
    if constexpr (std::is_same_v<T, unit>) {
      return unit{};
    } else {
      auto results = decode_body<T>(outcome.results);
      if (!results) return error_of_outcome(outcome, results.error());
      return std::get<0>(*std::move(results));
    }
  }
};

template <class T>
struct outcome_parameter<std::vector<expected<T>>> {
  static constexpr bool is_one = false, is_list = true;
  using answer = typename outcome_parameter<expected<T>>::answer;

  static std::vector<expected<T>> read(const std::vector<question_outcome>& outcomes, std::size_t) {
    std::vector<expected<T>> all;
    all.reserve(outcomes.size());
    for (std::size_t i = 0; i < outcomes.size(); ++i) all.push_back(outcome_parameter<expected<T>>::read(outcomes, i));
    return all;
  }
};

template <class Result, class Value>
Result as_caf_result(Value value) {
  return Result{std::move(value)};
}

template <class Result, class T>
Result as_caf_result(expected<T> value) {
  if (!value) return Result{error_for_caller(value.error())};
  if constexpr (std::is_same_v<T, unit>)
    return Result{};
  else
    return Result{*std::move(value)};
}

/// Returns the error in what a handler has returned, if there is one.
template <class T>
caf::error error_in_result([[maybe_unused]] const T& result) {
  if constexpr (std::is_same_v<T, error>)
    return result.code == errc::none ? caf::error{} : error_for_caller(result);
  else if constexpr (std::is_same_v<T, caf::error> || (std::is_enum_v<T> && std::is_constructible_v<caf::error, T>))
    return caf::error{result};
  else
    return {};
}

template <class T>
caf::error error_in_result(const expected<T>& result) {
  return result ? caf::error{} : error_for_caller(result.error());
}

template <class T>
caf::error error_in_result(const caf::expected<T>& result) {
  return result ? caf::error{} : result.error();
}

template <class... Ts>
caf::error error_in_result(const caf::result<Ts...>& result) {
  using std::get_if; // CAF 0.18 has its own variant
  const auto* why = get_if<caf::error>(&result.get_data());
  return why ? *why : caf::error{};
}

/// Makes a dead letter of the timer or continuation of the open turn.
void decline_own_message(const caf::error& why);

/// Reads a state as its earlier type, and converts it.
template <class State, class Earlier>
object_turn::state_reader upgrading_reader(State& value, State (*upgrade)(Earlier)) {
  return [&value, upgrade](caf::deserializer& f, std::size_t&) {
    std::decay_t<Earlier> earlier{};
    if (!f.apply(earlier)) return false;
    value = upgrade(std::move(earlier));
    return true;
  };
}

/// An ordinary handler, which takes these types.
template <class... Parameters>
struct handler_form {
  using state = void;

  template <class Signature>
  static constexpr bool fits = is_signature_for_v<Signature, Parameters...>;
  template <class Signatures>
  static constexpr bool is_in = has_signature_v<Signatures, Parameters...>;

  template <class Handler, class Signature>
  static auto for_caf(const std::shared_ptr<Handler>& handler, Signature*) {
    return *handler;
  }
};

/// The handler of an object.
template <class State, class Atom, class... Parameters>
struct handler_form<object<State>, Atom, Parameters...> {
  using state = State;

  template <class Signature>
  static constexpr bool fits = is_signature_for_v<Signature, Atom, std::string, Parameters...>;
  template <class Signatures>
  static constexpr bool is_in = has_signature_v<Signatures, Atom, std::string, Parameters...>;

  template <class Handler, class... Rs, class... As>
  static auto for_caf(const std::shared_ptr<Handler>& handler, caf::result<Rs...> (*signature)(As...)) {
    using result = caf::result<Rs...>;
    const auto results = types_of(signature).results;
    return [handler, results](Atom atom, const std::string& key, Parameters&... arguments) -> result {
      object_turn turn{key, results};
      std::optional<result> answer;
      run(turn, [&](object<State>& o) {
        if constexpr (!std::is_void_v<decltype((*handler)(o, atom, arguments...))>) {
          answer.emplace(as_caf_result<result>((*handler)(o, atom, arguments...)));
        } else {
          (*handler)(o, atom, arguments...);
          if constexpr (std::is_same_v<result, caf::result<void>>) answer.emplace();
        }
        if (!answer && !turn.keeps_message()) turn.throw_unanswered();
      });
      if (turn.keeps_message()) return caf::delegated<Rs...>{};
      return *std::move(answer);
    };
  }

  static object_signature signature() {
    return signature_of(std::make_index_sequence<plain>{}, std::make_index_sequence<outcomes>{});
  }

  static bool read_earlier_state([[maybe_unused]] caf::deserializer& f) {
    if constexpr (requires { State::upgrade_stored; }) {
      State value{};
      std::size_t count = 0;
      return upgrading_reader(value, State::upgrade_stored)(f, count);
    }
    return false;
  }

  static bool read_new_state(caf::deserializer& f) {
    State value{};
    return f.apply(value);
  }

  template <class Handler>
  static expected<unit> run_own(Handler& handler, const object_message& message) {
    return run_own_with(handler, message, std::make_index_sequence<plain>{}, std::make_index_sequence<outcomes>{});
  }

private:
  template <std::size_t I>
  using parameter = std::tuple_element_t<I, std::tuple<Parameters...>>;

  static constexpr std::size_t lists = (std::size_t{0} + ... + outcome_parameter<Parameters>::is_list);
  static constexpr std::size_t outcomes = (lists + ... + outcome_parameter<Parameters>::is_one);
  static constexpr std::size_t plain = sizeof...(Parameters) - outcomes;
  static_assert(lists == 0 || outcomes == 1, "a continuation takes an expected for each call, or one vector");

  template <class Body>
  static void run(object_turn& turn, const Body& body) {
    State value{};
    const auto write = [&value] { return encode_body(value); };
    const auto read = [&value](caf::deserializer& f, std::size_t&) { return f.apply(value); };
    object_turn::state_reader upgrade;
    if constexpr (requires { State::upgrade_stored; }) upgrade = upgrading_reader(value, State::upgrade_stored);
    if (!turn.open(read, write, upgrade)) return;
    object<State> o{turn, value};
    body(o);
    turn.close(write);
  }

  template <std::size_t... I, std::size_t... K>
  static object_signature signature_of(std::index_sequence<I...>, std::index_sequence<K...>) {
    static_assert((caf::has_type_id_v<Atom> && ... && caf::has_type_id_v<parameter<I>>),
                  "an object's handler takes an atom and types that have type ids, and its outcomes after them");
    return {ids_of<Atom, parameter<I>...>(), ids_of<typename outcome_parameter<parameter<plain + K>>::answer...>(),
            lists != 0};
  }

  template <class Handler, std::size_t... I, std::size_t... K>
  static expected<unit> run_own_with(Handler& handler, const object_message& message, std::index_sequence<I...>,
                                     std::index_sequence<K...>) {
    auto arguments = decode_body<parameter<I>...>(message.arguments);
    if (!arguments) return arguments.error();
    object_turn turn{message.key, std::nullopt};
    turn.set_outcomes(message.outcomes);
    caf::error why;
    run(turn, [&](object<State>& o) {
      const auto call = [&]() -> decltype(auto) {
        return handler(o, Atom{}, std::get<I>(*arguments)...,
                       outcome_parameter<parameter<plain + K>>::read(message.outcomes, K)...);
      };
      if constexpr (std::is_void_v<decltype(call())>)
        call();
      else
        why = internal::error_in_result(call());
    });
    if (why) decline_own_message(why);
    return ok();
  }
};

template <class Lambda, class Result, class... Parameters>
handler_form<std::decay_t<Parameters>...> form_of_call(Result (Lambda::*)(Parameters...) const);
template <class Lambda, class Result, class... Parameters>
handler_form<std::decay_t<Parameters>...> form_of_call(Result (Lambda::*)(Parameters...));

template <class Handler>
using form_of = decltype(form_of_call(&Handler::operator()));

template <class Interface, class... Handlers>
class object_handlers {
public:
  template <template <class...> class List, class... Signatures>
  static typename Interface::behavior_type make(const std::shared_ptr<std::tuple<Handlers...>>& all,
                                                List<Signatures...>) {
    static_assert((agrees_with_all<typename form_of<Handlers>::state> && ...),
                  "the objects of one engine have one type of state, because a key names only one object");
    static_assert(((has_object<Handlers> || is_public<Handlers>) && ...),
                  "a handler without an object fits no message of the interface");
    std::vector<object_handler> own;
    std::apply([&](auto&... handlers) { (add_own(own, std::shared_ptr<Handlers>{all, &handlers}), ...); }, *all);
    set_object_handlers(std::move(own));
    return typename Interface::behavior_type{for_signature<Signatures>(all)...};
  }

private:
  template <class Handler>
  static constexpr bool has_object = !std::is_void_v<typename form_of<Handler>::state>;
  template <class Handler>
  static constexpr bool is_public = form_of<Handler>::template is_in<typename Interface::signatures>;
  template <class State>
  static constexpr bool agrees_with_all =
      std::is_void_v<State> ||
      ((!has_object<Handlers> || std::is_same_v<State, typename form_of<Handlers>::state>) && ...);

  template <class Signature>
  static constexpr std::size_t index_for() {
    constexpr std::array<bool, sizeof...(Handlers)> fits{form_of<Handlers>::template fits<Signature>...};
    std::size_t index = 0;
    while (index < fits.size() && !fits[index]) ++index;
    return index;
  }

  template <class Signature>
  static auto for_signature(const std::shared_ptr<std::tuple<Handlers...>>& all) {
    constexpr auto index = index_for<Signature>();
    static_assert(index < sizeof...(Handlers),
                  "a message of the interface has no handler: result(atom, std::string key, arguments...) needs a "
                  "handler (object<State>&, atom, arguments...)");
    using handler = std::tuple_element_t<index, std::tuple<Handlers...>>;
    return form_of<handler>::for_caf(std::shared_ptr<handler>{all, &std::get<index>(*all)},
                                     static_cast<Signature*>(nullptr));
  }

  template <class Handler>
  static void add_own(std::vector<object_handler>& own, const std::shared_ptr<Handler>& handler) {
    if constexpr (has_object<Handler>)
      own.push_back({form_of<Handler>::signature(),
                     [handler](const object_message& m) { return form_of<Handler>::run_own(*handler, m); },
                     form_of<Handler>::read_new_state, form_of<Handler>::read_earlier_state});
  }

  template <class Handler>
  static void add_if_private(std::vector<handler_types>& continuations) {
    if constexpr (has_object<Handler> && !is_public<Handler>) {
      const auto signature = form_of<Handler>::signature();
      continuations.push_back({signature.arguments, signature.answers});
    }
  }

  template <template <class...> class List, class... Signatures>
  static bool describe(List<Signatures...>) {
    const std::array<handler_types, sizeof...(Signatures)> interface{types_of(static_cast<Signatures*>(nullptr))...};
    std::vector<handler_types> continuations;
    (add_if_private<Handlers>(continuations), ...);
    return add_continuations(interface, continuations);
  }

public:
  static inline const bool is_described = describe(typename Interface::signatures{});
};

} // namespace hanse::internal
