// Engine types by name, for nodes that are made from a configuration. Programs may call node::spawn_engine instead.
#pragma once

#include "hanse/actors/node.hpp"
#include "hanse/actors/stack.hpp"

namespace hanse {

inline constexpr std::size_t engine_types_max = 1024;

namespace internal {
/// Returns a body with the JSON value as its one argument. Error: `bad_config`.
expected<bytes> body_of_json(std::string_view text);

/// Returns the JSON text with 2000 in place of 2000.0.
std::string with_whole_numbers(std::string_view text);
} // namespace internal

/// Reads a JSON object into a struct by the names of its fields. A key may be missing if its field is optional or has a
/// `.fallback`. Error: `bad_config`, which names an unknown or missing key.
template <class Parameters>
expected<Parameters> read_parameters(std::string_view json) {
  HANSE_TRY(const auto body, internal::body_of_json(json));
  Parameters parameters{};
  const auto load = [&parameters](caf::deserializer& f, std::size_t&) { return f.apply(parameters); };
  auto read = internal::read_setting(body, load);
  if (!read) {
    HANSE_TRY(const auto with_integers, internal::body_of_json(internal::with_whole_numbers(json)));
    read = internal::read_setting(with_integers, load);
  }
  if (!read) return error{errc::bad_config, "the parameters " + std::string{json} + ": " + read.error().detail};
  return parameters;
}

/// Maps type names to functions that spawn engines. Not thread-safe during changes.
class engine_registry {
public:
  /// Spawns an engine on `n`; `parameters` is the text of a JSON object. Errors: `bad_config`, those of spawn_engine.
  using factory = std::function<expected<identity>(node& n, engine_options options, const std::string& parameters)>;

  /// Adds an engine type. Errors: `already_exists`, `table_full`.
  expected<unit> add(std::string type, factory make);

  /// Registers `State` under `type`. Its constructor is one for node::spawn_engine, and may take a std::string with
  /// the parameters last. An optional `static expected<unit> check(const std::string& parameters)` checks them.
  /// If `State` has a type `parameters`, the constructor takes that instead of the text; see read_parameters.
  template <class Interface, class State = Interface>
  expected<unit> add(std::string type) {
    if (!factories_.contains(type)) {
      interfaces_.emplace(type, interface_of<Interface>());
      checks_.emplace(type, check_parameters<Interface, State>);
    }
    return add(std::move(type),
               [](node& n, engine_options options, const std::string& parameters) -> expected<identity> {
                 if constexpr (takes_typed<Interface, State>) {
                   HANSE_TRY(auto typed, read_parameters<typename State::parameters>(parameters));
                   return id_of(n.spawn_engine<Interface, State>(std::move(options), std::move(typed)));
                 } else if constexpr (takes_text<Interface, State>) {
                   return id_of(n.spawn_engine<Interface, State>(std::move(options), parameters));
                 } else {
                   return id_of(n.spawn_engine<Interface, State>(std::move(options)));
                 }
               });
  }

  /// Checks a type and its parameters, and spawns nothing. Errors: `not_found` (the detail lists the types),
  /// `bad_config`, those of `State::check`.
  expected<unit> check(const std::string& type, const std::string& parameters) const;

  /// Spawns an engine of the type. Errors: the same, and those of the factory.
  expected<identity> spawn(node& n, const std::string& type, engine_options options,
                           const std::string& parameters = "{}") const;

  /// Spawns the engines of a stack. The peers of each are the engines of its name in `members`, which include those of
  /// this node. `key_of` returns the key for a name. Errors: `bad_config`, and the same.
  expected<unit> spawn(node& n, const stack& engines, const stack_members& members,
                       const std::function<key_pair(const std::string&)>& key_of) const;

  /// The registered types, ascending.
  std::vector<std::string> types() const;

  /// The interface of each type that was added with one.
  const std::map<std::string, engine_interface>& interfaces() const noexcept { return interfaces_; }
  engine_interface interface_of_type(const std::string& type) const {
    return interfaces_.contains(type) ? interfaces_.at(type) : engine_interface{};
  }

private:
  template <class Interface, class State, class Parameters>
  static consteval bool takes() {
    if constexpr (internal::class_interface<Interface>) // a struct must not get the text in a member of its own
      return internal::constructible_with<State, Parameters> &&
             !(std::is_aggregate_v<State> && std::is_same_v<Parameters, std::string>);
    else
      return internal::takes_v<Interface, State, engine_context, Parameters> ||
             internal::is_durable_v<Interface, State, Parameters>;
  }
  template <class Interface, class State>
  static constexpr bool takes_text = takes<Interface, State, std::string>();
  template <class Interface, class State>
  static constexpr bool takes_typed =
      !takes_text<Interface, State> && requires { requires takes<Interface, State, typename State::parameters>(); };

  template <class Interface, class State>
  static expected<unit> check_parameters([[maybe_unused]] const std::string& parameters) {
    if constexpr (requires { State::check(parameters); }) HANSE_CHECK(State::check(parameters));
    if constexpr (takes_typed<Interface, State>) HANSE_CHECK(read_parameters<typename State::parameters>(parameters));
    return ok();
  }

  template <class Interface>
  static expected<identity> id_of(expected<hosted<Interface>> made) {
    if (!made) return made.error();
    return made->id;
  }

  std::map<std::string, factory> factories_;
  std::map<std::string, engine_interface> interfaces_;
  std::map<std::string, expected<unit> (*)(const std::string&)> checks_;
};

} // namespace hanse
