// Durable engines: state, timers and reliable messages that survive a crash. An engine is durable if its constructor
// takes a durable_context. docs/guide/durable.md explains it.
//
// Each run of a handler is a turn. Its writes, timers, messages and answer commit together, or not at all. Nothing that
// it sends through Hanse's handles leaves before the commit. If it throws, the turn is undone, and the engine's state
// is constructed again.
#pragma once

#include "hanse/actors/durable/turn_actor.hpp"
#include "hanse/actors/node.hpp"
#include "hanse/protocols/turn/given_up_message.hpp"

#include <deque>
#include <stdexcept>
#include <typeinfo>

namespace hanse {

/// Thrown by a store and by timers. If the handler does not catch it, the turn is undone and the caller gets `why`.
struct store_error : std::runtime_error {
  explicit store_error(error e) : std::runtime_error(to_string(e)), why(std::move(e)) {}
  error why;
};

/// Returns a key that sorts by its number: "log/00000000000000000007" for ("log/", 7).
std::string numbered_key(std::string_view prefix, std::uint64_t number);

template <class T>
class store_scan;

/// The values of one engine, by key. A value is any type that can be sent. Use the store in the engine's constructor
/// and handlers only. Cheap to copy.
class engine_store {
public:
  explicit engine_store(std::shared_ptr<durable_engine> engine) : engine_(std::move(engine)) {}

  /// Returns the value of a key, if it has one. Throws `schema_mismatch` if the value is no T.
  template <class T>
  std::optional<T> get(std::string_view key) const {
    const auto body = read(key);
    if (body.empty()) return std::nullopt;
    return decode<T>(key, body);
  }

  /// Returns the value of a key, or `otherwise`.
  template <class T>
  T get(std::string_view key, T otherwise) const {
    return get<T>(key).value_or(std::move(otherwise));
  }

  /// Sets the value of a key. Throws `table_full` beyond the engine's quota, `too_long`, `bad_value` (the key is not
  /// UTF-8), and `schema_mismatch` (the type cannot be encoded). If the engine has read this key as a T and skipped
  /// fields of a later version, these stay, or the put throws `schema_mismatch`. To drop them, erase the key first.
  template <class T>
  void put(std::string_view key, const T& value) const {
    note_writing_type(key, typeid(T));
    if constexpr (std::is_convertible_v<const T&, std::string_view>)
      write(key, encode_body(std::string{std::string_view{value}}));
    else
      write_fitted(key, [&value] { return encode_body(value); });
  }

  void erase(std::string_view key) const;

  /// Returns the keys that begin with `prefix` and their values, in the order of their bytes, starting at `from`:
  ///   for (const auto& [key, entry] : store.scan<log_entry>("log/")) …
  template <class T>
  store_scan<T> scan(std::string_view prefix = {}, std::string_view from = {}) const {
    return {*this, std::string{prefix}, std::string{from}};
  }

private:
  template <class T>
  friend class store_scan;
  using page = std::deque<std::pair<std::string, bytes>>;
  using loader = std::function<bool(caf::deserializer&, std::size_t&)>;

  template <class T>
  static loader loader_of(T& value) {
    return [&value](caf::deserializer& f, std::size_t&) { return f.apply(value); };
  }

  template <class T>
  T decode(std::string_view key, byte_view body) const {
    if (T whole{}; load_whole(key, body, typeid(T), loader_of(whole))) return whole;
    T part{};
    load_part(key, body, typeid(T), loader_of(part));
    return part;
  }
  bool load_whole(std::string_view key, byte_view body, const std::type_info& type, const loader& load) const;
  void load_part(std::string_view key, byte_view body, const std::type_info& type, const loader& load) const;
  void note_writing_type(std::string_view key, const std::type_info& type) const;
  bytes read(std::string_view key) const;
  page read_page(std::string_view prefix, std::string_view from) const;
  void write(std::string_view key, const expected<bytes>& body) const;
  void write_fitted(std::string_view key, const std::function<expected<bytes>()>& encode) const;

  std::shared_ptr<durable_engine> engine_;
};

/// A range for one loop. It reads a few values at a time, so it may or may not show what the loop writes further on.
template <class T>
class store_scan {
public:
  store_scan(engine_store store, std::string prefix, std::string from)
      : store_(std::move(store)), prefix_(std::move(prefix)), page_(store_.read_page(prefix_, from)) {}

  struct iterator {
    store_scan* scan;

    std::pair<std::string, T> operator*() const { return scan->front(); }
    void operator++() const { scan->pop_front(); }
    bool operator==(std::default_sentinel_t) const { return scan->page_.empty(); }
  };
  iterator begin() { return {this}; }
  std::default_sentinel_t end() const { return {}; }

private:
  std::pair<std::string, T> front() const {
    const auto& [key, body] = page_.front();
    return {key, store_.decode<T>(key, body)};
  }
  void pop_front() {
    if (page_.size() > 1) return page_.pop_front();
    page_ = store_.read_page(prefix_, page_.front().first + '\0');
  }

  engine_store store_;
  std::string prefix_;
  engine_store::page page_;
};

/// The context that the constructor of a durable engine takes.
class durable_context : public engine_context {
public:
  durable_context(internal::durable_parts parts); // NOLINT: implicit, so that node.hpp needs no durable_context

  engine_store store() const { return engine_store{engine_}; }

  /// Sends the engine this message of its interface once, after `delay`, or when it next runs after that. Replaces the
  /// timer of the same name. The message's `caller` is the engine. Throws like `put`.
  template <class... Ts>
  void set_timer(std::string_view name, std::chrono::milliseconds delay, Ts&&... message) const {
    start_timer(name, delay, caf::make_message(std::forward<Ts>(message)...));
  }

  /// The same for a class, whose interface has the method: `set_timer<&account::deposit>("interest", 24h, amount)`.
  template <auto Method, class... Ts>
    requires internal::takes_arguments<Method, Ts...>
  void set_timer(std::string_view name, std::chrono::milliseconds delay, Ts&&... arguments) const {
    start_timer(name, delay, internal::method_at<Method>::message(std::forward<Ts>(arguments)...));
  }

  /// The timer does not fire after this, even if it is due already.
  void cancel_timer(std::string_view name) const;

  /// If the handler of an object throws, the engine tries the message again with growing pauses instead of setting it
  /// aside. The key's later messages wait meanwhile, and other keys go on. Call it at each start.
  void hold_failed_objects() const;

  /// Lets the engine get this message of its interface after messages were given up, also if that happened before this
  /// start. One message may stand for several. Call it at each start. Throws `schema_mismatch`.
  template <class... Ts>
  void on_given_up(Ts&&... message) const {
    set_notice(caf::make_message(std::forward<Ts>(message)...));
  }
  template <auto Method, class... Ts>
    requires internal::takes_arguments<Method, Ts...>
  void on_given_up(Ts&&... arguments) const {
    set_notice(internal::method_at<Method>::message(std::forward<Ts>(arguments)...));
  }

  /// Returns the next few given-up messages whose numbers are above `after`, oldest first. Returns none at the end.
  std::vector<given_up_message> given_up(std::uint64_t after = 0) const;

  /// Sends a given-up message as a new one. If it was in doubt, it may now be handled twice. Throws `not_found`.
  void send_again(std::uint64_t number) const;

  /// Erases a given-up message. Throws `not_found`.
  void drop_given_up(std::uint64_t number) const;

  /// Ends a durable engine that this one has spawned, when the turn has committed. The child first delivers what it has
  /// committed, and then its data and that of its own children is erased. Throws `not_found`.
  void erase_child(const identity& child) const;

private:
  bytes own_body(const std::string& what, const caf::message& message) const;
  void set_notice(const caf::message& message) const;
  void start_timer(std::string_view name, std::chrono::milliseconds delay, const caf::message& message) const;

  std::shared_ptr<durable_engine> engine_;
  std::span<const handler_types> handlers_;
};

namespace internal {

using durable_factory = std::function<caf::strong_actor_ptr(caf::actor_system&, const durable_context&)>;

/// Hosts the actor that `make` spawns, and spawns another after each failed turn, at most `restarts` times.
expected<hosted<caf::strong_actor_ptr>> host_durable(const std::shared_ptr<node_core>& core, hosting how,
                                                     std::uint32_t restarts, engine_options options,
                                                     const engine_interface& interface, durable_factory make);

template <class Interface, class State, class... Args>
expected<hosted<Interface>> spawn_durable(const std::shared_ptr<node_core>& core, hosting how, std::uint32_t restarts,
                                          engine_options options, Args... args) {
  static_assert((std::is_copy_constructible_v<Args> && ...),
                "a durable engine is constructed again after a failed turn, so its arguments must be copyable");
  const auto make = [args...](caf::actor_system& system, const durable_context& context) {
    return spawn_with_state<state_actor<State, turn_actor<typename actor_t<Interface>::impl>>>(system, context,
                                                                                               Args(args)...);
  };
  return as_typed<Interface>(
      core, host_durable(core, how, restarts, std::move(options), interface_served<Interface, State>(), make));
}

} // namespace internal
} // namespace hanse
