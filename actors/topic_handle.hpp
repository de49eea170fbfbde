// A topic of a domain: publish typed messages, and subscribe an actor or functions to them. The domain's `topic`
// returns this handle. docs/reference/topics.md has the guarantees.
//
// from: apps/examples/group_chat.cpp room
//  const auto room = domain.topic<chat_events>("room");
//  HANSE_CHECK(room.subscribe(show, {.history = 20}));
//  HANSE_CHECK(room.publish<&chat_events::say>(name, ticket.empty() ? "opened the room" : "joined"));
#pragma once

#include "hanse/actors/node.hpp"
#include "hanse/actors/pending.hpp"
#include "hanse/protocols/topics/topic_cursor.hpp"

namespace hanse {

struct subscribe_options {
  std::uint32_t history = 0; ///< how many earlier events come first; topic_history_max: all
  /// Called in the subscriber with the number of events that it will never get, because no node has them any more.
  std::function<void(std::uint64_t missed)> on_gap = {};
  /// Continues after this cursor, instead of `history`. A durable engine that has a cursor of its own ignores it.
  std::optional<topic_cursor> cursor = {};
  /// Called in the subscriber for each gap, in its place among the events. Unless the subscriber is durable, an event
  /// that fits no handler or that its rules refuse is a gap, too.
  std::function<void(const topic_gap&)> on_lost = {};
  /// Called in the subscriber after each event and gap, with the cursor to store. Durable engines need none.
  std::function<void(const topic_cursor&)> on_cursor = {};
  /// How long this subscriber waits for an absent keeper that may have missing events. They then become a gap for it
  /// alone. 0: there is no timeout.
  time_ms keeper_timeout_ms = 0;
  /// Waits for every absent log replica that may have missing events. If false, a replica that has read a sync file
  /// speaks for those that it has not met since. Clear it only if some replicas are only ever reached by files.
  bool wait_for_replicas = true;
};

namespace internal {
struct domain_state;
struct topic_state;
std::shared_ptr<topic_state> open_topic(const domain_state& domain, const std::string& name);
std::shared_ptr<topic_state> open_topic(const domain_state& domain, const identity& id);

/// The part of a topic's handle that does not depend on its interface.
template <class Mode>
class untyped_topic {
public:
  template <class T>
  using result = typename Mode::template result<T>;

  untyped_topic(std::shared_ptr<topic_state> state, Mode mode) : state_(std::move(state)), mode_(std::move(mode)) {}

  const identity& id() const noexcept;

  /// Stores the topic's events at this node for all members, also after a restart. Without a retention, an earlier one
  /// stays. Errors: `table_full`, `not_found`, `bad_value`, `permission_denied` (ending the last replica would drop
  /// its old events, and `force` is false).
  result<unit> keep(bool wanted = true, bool force = false) const;
  result<unit> keep(const topic_retention& retention) const;

protected:
  result<unit> publish_body(expected<bytes> body) const;
  result<subscription> subscribe_actor(const caf::strong_actor_ptr& subscriber, std::span<const handler_types> handlers,
                                       subscribe_options options) const;
  caf::actor_system& system() const noexcept;

private:
  std::shared_ptr<topic_state> state_;
  Mode mode_;
};

extern template class untyped_topic<blocking>;
extern template class untyped_topic<non_blocking>;

/// Has an `encode` for each message of an interface, so that arguments convert as in a call of the handler.
template <class Signature>
struct event_encoder;
template <class Result, class... Args>
struct event_encoder<Result(Args...)> {
  static expected<bytes> encode(std::span<const handler_types> handlers, const Args&... args) {
    return for_handler(encode_body(args...), caf::make_type_id_list<Args...>(), handlers);
  }
};
template <template <class...> class List, class... Signatures>
struct event_encoder<List<Signatures...>> : event_encoder<Signatures>... {
  using event_encoder<Signatures>::encode...;
};

/// Returns a CAF handler that passes the arguments of an interface's only method to a function.
template <class Function, literal Name, class... Arguments>
auto as_only_method(caf::scheduled_actor& self, Function take, method_list<stub<method<Name, void, Arguments...>>>) {
  return [&self, take](atom<Name>, element_t<Arguments>&... xs) mutable {
    const engine_scope running{self}; // for hanse::caller
    take(from_element(xs)...);
  };
}
} // namespace internal

/// Use it as `topic_handle<Interface>` or `async_topic<Interface>`. Cheap to copy.
template <class Interface, class Mode>
class basic_topic : public internal::untyped_topic<Mode> {
public:
  template <class T>
  using result = typename Mode::template result<T>;
  using internal::untyped_topic<Mode>::untyped_topic;

  /// Publishes a message of `Interface`, and returns when it is in this node's log. The
  /// publisher is the calling engine if the topic's advert lists it, and otherwise the node.
  /// Errors: `permission_denied`, `too_long`, `queue_full`, `in_doubt`.
  template <class... Args>
  result<unit> publish(const Args&... args) const {
    using encoder = internal::event_encoder<typename actor_t<Interface>::signatures>;
    return this->publish_body(encoder::encode(handlers_of<Interface>(), args...));
  }

  /// The same for a method of a class: `publish<&news::headline>("hello")`.
  template <auto Method, class... Args>
    requires std::same_as<internal::owner_of<Method>, Interface> && internal::takes_arguments<Method, Args...>
  result<unit> publish(Args&&... args) const {
    const auto event = internal::method_at<Method>::message(std::forward<Args>(args)...);
    return this->publish_body(internal::for_handler(encode_message(event), event.types(), handlers_of<Interface>()));
  }

  /// Sends the events to `subscriber` until it ends. Returns when it will get all that are published from now on.
  /// hanse::caller names an event's publisher. A durable engine waits
  /// without a timeout.
  /// Errors: `table_full`, `timed_out`.
  result<subscription> subscribe(const handle_t<Interface>& subscriber, subscribe_options options = {}) const {
    return this->subscribe_actor(internal::untyped(subscriber), handlers_of<Interface>(), std::move(options));
  }

  /// Subscribes the running engine, whose class has the methods of `Interface` among those of its own interface:
  /// `co_await news.subscribe(*this)`. The class lists them in HANSE_EVENTS, which closes them to calls. If such a
  /// method waits, the topic's next event waits for it.
  template <class Class>
    requires std::same_as<Mode, non_blocking> && internal::class_interface<Interface> &&
             (!std::convertible_to<Class&, handle_t<Interface>>) && (!std::is_pointer_v<Class>)
  result<subscription> subscribe(Class&, subscribe_options options = {}) const {
    if constexpr (requires { Class::protocol; })
      static_assert(std::convertible_to<actor_t<Class>, actor_t<Interface>>,
                    "the methods of this class lack one of the topic's, or have it with other parameters");
    static_assert(internal::are_event_methods<Class, internal::pointers_t<Interface, Class>>,
                  "list the topic's methods in HANSE_EVENTS(…), too; otherwise, a caller could pose as a publisher");
    return this->subscribe_actor(internal::running_engine("subscribe").ctrl(), handlers_of<Interface>(),
                                 std::move(options));
  }

  /// Subscribes a new actor that has this function as its handler, if `Interface` has one message. It must not wait.
  template <class Handler, class = decltype(&Handler::operator())>
  result<subscription> subscribe(Handler handler, subscribe_options options = {}) const {
    static_assert(std::is_same_v<Mode, blocking>, "an actor subscribes itself: subscribe(self)");
    using actor = actor_t<Interface>;
    const auto reader = this->system().spawn([handler](typename actor::pointer self) -> typename actor::behavior_type {
      if constexpr (internal::class_interface<Interface>)
        return {internal::as_only_method(*self, handler, typename internal::methods_of<Interface>::list{})};
      else
        return {handler};
    });
    return subscribe(caf::actor_cast<actor>(reader), std::move(options));
  }
};

template <class Interface>
using topic_handle = basic_topic<Interface, blocking>;
template <class Interface>
using async_topic = basic_topic<Interface, non_blocking>;

} // namespace hanse
