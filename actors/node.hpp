// A node inside a CAF program. It hosts engines, calls remote ones, and takes part in domains. This header is enough
// for engines; for domains, topics and content, include <hanse/hanse.hpp>.
//
// from: apps/examples/first_engine.cpp use
//  hanse::expected<std::string> say_hello(caf::actor_system& system) {
//    HANSE_TRY(auto here, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
//    HANSE_TRY(auto there, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
//    HANSE_CHECK(here->add(there->ticket()));
//    HANSE_CHECK(there->add(here->ticket()));
//    HANSE_TRY(auto engine, there->spawn_engine<greeter>({.name = "greeter"}));
//    return here->remote<greeter>(engine.id).greet("world").get();
//  }
#pragma once

#include "hanse/actors/base/service_actors.hpp"
#include "hanse/actors/caf_private/sliced_actor.hpp"
#include "hanse/actors/caf_private/state_actor.hpp"
#include "hanse/actors/classes/class_state.hpp"
#include "hanse/actors/domain_options.hpp"
#include "hanse/actors/engine/deadlines.hpp"
#include "hanse/actors/engine/event_field.hpp"
#include "hanse/actors/engine/interface.hpp"
#include "hanse/actors/node_options.hpp"
#include "hanse/crypto/keys.hpp"
#include "hanse/crypto/signatures/composite.hpp"
#include "hanse/protocols/routing/caller_set.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <caf/stateful_actor.hpp>

#include <map>

namespace hanse {

// These types are defined in actors/base/node_core.hpp and actors/base/messages.hpp. Include them where you use one.
class durable_context;
class durable_engine;
class engine_access;
class engine_context;
class node_services;
struct answer_future;
struct engine_entry;
struct engine_info;
struct node_advert;
struct node_core;
struct node_parts;
struct peer_info;
struct post;
struct route_explanation;

// These are defined in actors/signed.hpp, with the functions that return them.
template <class T>
class signed_value;
template <class T>
class certificate;
template <class T>
class sealed;
template <class Result>
struct answer_to;
class signer_group;

// These are defined in actors/committee.hpp.
class basic_committee;
template <class Interface>
class committee;

/// Registers the type ids of CAF's core module and of Hanse. Call it once, before the first actor_system. Programs
/// register their own blocks of type ids themselves.
void init_global_meta_objects();

/// Makes a network in memory. Nodes that share it in `node_options::memory` reach each other by mem:// addresses.
std::shared_ptr<mem_network> make_mem_network();

namespace internal {
/// The peers of an engine. Simulated engines with the same peers share one list.
struct peer_list {
  explicit peer_list(std::map<std::string, identity> peers);

  std::map<std::string, identity> by_name;
  std::vector<std::string> names;   ///< ascending
  std::vector<identity> identities; ///< in the order of `names`
};
} // namespace internal

struct engine_options {
  std::string name = {};                      ///< for people and commands, at most 64 bytes
  std::optional<key_pair> key = {};           ///< none: a fresh one, but a durable engine gets that of its name
  std::vector<protocol_id> protocols = {};    ///< empty: that of HANSE_PROTOCOL
  std::string type = {};                      ///< its type in an engine_registry
  std::uint64_t advert_version = 0;           ///< of an engine that moved here: its last version
  std::vector<identity> serves = {};          ///< domains whose messages it takes
  std::vector<identity> supervisors = {};     ///< engines or nodes that may end it, by `send_exit`, a link or an error
  std::map<std::string, identity> peers = {}; ///< other engines by name, for engine_context::peers
  std::uint64_t store_quota_bytes = 1ULL << 30; ///< of a durable engine's keys, values and timers
  /// Who may call the engine. Others get `permission_denied`, and do not see its name and protocols. None: the callers
  /// of the engine that spawns it, or else node_options::default_callers.
  std::optional<caller_set> callers = {};
  /// Narrows that for single handlers. A handler is named by its first type, without namespaces and "_atom".
  std::map<std::string, caller_set> handler_callers = {};
  /// A request that could not be answered before its caller's deadline fails with `expired`, and is not handled. The
  /// state of an engine can choose this, too: `static constexpr bool refuses_late_requests = true;`
  bool refuses_late_requests = false;
  /// Lets a durable engine start although its data ends with this run: on a node without a `data_dir`, or with neither
  /// a name nor a key. Simulated nodes always allow that.
  bool may_lose_data = false;
  std::string parent_name = {};                                 ///< engine_context::spawn_engine sets it
  std::shared_ptr<const internal::peer_list> shared_peers = {}; ///< the simulator sets it in place of `peers`
  engine_interface interface = {};                              ///< spawn_engine sets it
};

/// The answer of one member of a group. It has no signature to show to others; `certify` returns one.
template <class Result>
struct signed_answer {
  identity from; ///< the member that sent it, as this node has verified
  Result value;
};

/// Engines that appeared or disappeared, for `discover`.
struct engine_news {
  std::vector<identity> come, gone;
};

/// An engine that was just hosted.
template <class Interface>
struct hosted {
  handle_t<Interface> handle;
  identity id;
};

/// A flag that knows whether the program has set it, because its default depends on who uses it.
class optional_flag {
public:
  constexpr optional_flag() = default;
  constexpr optional_flag(bool value) : value_(value), is_set_(true) {} // NOLINT: implicit, so that it reads as a bool
  constexpr operator bool() const noexcept { return value_; }           // NOLINT: likewise
  constexpr bool is_set() const noexcept { return is_set_; }

private:
  bool value_ = false, is_set_ = false;
};

struct remote_options {
  std::optional<protocol_id> protocol = {}; ///< none: that of HANSE_PROTOCOL
  /// In order, handled once, and its outcome is known or `in_doubt`. It is the default only for a durable_context.
  optional_flag reliable = {};
  std::uint32_t ttl_ms = ttl_default_ms; ///< for a message on its way; an engine may work longer
  /// If not 0, a request whose outcome is unknown can be sent again with the same key: the engine handles it once, and
  /// each copy gets the same answer. A key belongs to its caller, which must be the same after a restart: an engine
  /// with a `key`, or a node with a `data_dir` or a `key`. The request of any other caller fails with `bad_config`.
  std::uint64_t idempotency_key = 0;
  routing_preferences routing = {};
  transport_preferences transport = {};
  bool traced = false;
  /// The sender of a one-way message that fails gets the caf::error, which ends a CAF actor that does not handle it.
  /// Otherwise the node logs a warning.
  bool reports_failures = false;
  /// Whether `ttl_ms` stands still while a slow link makes progress. None: only with the default `ttl_ms`.
  std::optional<bool> is_patient = {};
  /// For requests to a group or a domain that are safe to repeat: if a member is late or lost, the next one gets the
  /// request, too. Such a request cannot be `reliable`.
  bool hedged = false;
  /// A durable engine never waits or fails because of these one-way messages. It drops the oldest ones for a receiver
  /// that is too far behind. committee::broadcast sets this.
  bool broadcasts = false;
  friend bool operator==(const remote_options&, const remote_options&) = default;
};

/// The sender of a message. Remote senders are identified by their signature, not by what the message says.
struct caller_info {
  identity id;   ///< the engine that sent it, or the node; of an event: its publisher
  identity node; ///< the node that hosts it; none for an event of an engine that several nodes claim to host
};

/// A node as a member of a domain.
struct member_info {
  identity node;
  /// What the node calls itself. If another member has the same name, both get "#" and their identity after it.
  std::string name;
  std::uint8_t level = 0; ///< from 0 for the owner to 254
};

namespace internal {
class part_owner;
caf::actor_system& system_of(const node_core& core) noexcept;
key_pair new_key(const node_core& core);
caf::strong_actor_ptr remote_handle(const node_core& core, const engine_interface& interface, const identity& source,
                                    const identity& destination, const remote_options& options);
caller_info caller_of(const caf::strong_actor_ptr& sender, const caf::strong_actor_ptr& self);
/// Like node::add. A peer that `is_listed` in the configuration stays known only until the node stops.
expected<identity> add_peer(const node_core& core, std::string_view ticket, bool is_listed);
expected<identity> dial_engine(const node_core& core, std::string_view address);
expected<std::vector<std::pair<identity, bytes>>> ask_group(const node_core& core, const identity& group,
                                                            std::string_view protocol, expected<bytes> body,
                                                            std::uint32_t ttl_ms);
expected<unit> discover(const node_core& core, std::string_view protocol, const identity& domain,
                        const caf::strong_actor_ptr& self, std::function<void(const engine_news&)> tell);

/// Runs `work` in the actor `self`, like a message handler. Thread-safe.
void run_in(const caf::strong_actor_ptr& self, std::function<void()> work);
enum class progress { sent, handled };
void when(progress point, const caf::strong_actor_ptr& self, const caf::strong_actor_ptr& receiver,
          std::function<void(const caf::error&)> then);
void run_in_background(caf::actor_system& system, std::function<void()> work);

enum class hosting {
  waits, ///< until the engine is advertised
  returns_at_once,
  leased ///< the same; the engine ends when no other node holds a handle to it
};
expected<identity> host_engine(const std::shared_ptr<node_core>& core, const caf::strong_actor_ptr& engine,
                               const engine_interface& interface, engine_options options, hosting how,
                               std::function<caf::strong_actor_ptr()> again = {},
                               const std::shared_ptr<durable_engine>& durable = {},
                               std::shared_ptr<const engine_access> inherited = {});
template <class Interface, class State, class... Args>
expected<hosted<Interface>> spawn_engine(const std::shared_ptr<node_core>& core, hosting how, engine_options options,
                                         Args&&... args);
template <class Interface, class State, class... Args>
expected<hosted<Interface>> supervise_engine(const std::shared_ptr<node_core>& core, std::uint32_t restarts,
                                             engine_options options, const Args&... args);

/// Spawns an engine's actor. The options have a key.
using plain_factory = std::function<caf::strong_actor_ptr(const std::shared_ptr<node_core>&, const engine_options&)>;

/// Hosts the actor that `make` spawns, and spawns another after each exception of a handler, at most `restarts` times.
expected<hosted<caf::strong_actor_ptr>> host_plain(const std::shared_ptr<node_core>& core, hosting how,
                                                   std::uint32_t restarts, engine_options options,
                                                   const engine_interface& interface, plain_factory make);

template <class Interface>
expected<hosted<Interface>> as_typed(const std::shared_ptr<node_core>& core,
                                     const expected<hosted<caf::strong_actor_ptr>>& made) {
  if (!made) return made.error();
  return hosted<Interface>{handle_cast<Interface>(made->handle, core, {}, made->id), made->id};
}

/// Call it before you spawn an engine's actor, and keep the result until the engine is hosted. Events for the actor
/// wait meanwhile, so that none passes before the engine's rules are known.
[[nodiscard]] std::shared_ptr<void> begin_hosting(caf::actor_system& system);

/// Takes the lists of HANSE_FOR_SIBLINGS and HANSE_FOR_MEMBERS.
void add_stated_rules(engine_options& options, std::string_view for_siblings, std::string_view for_members);

/// Adds what `State` says about itself to the options of its engine.
template <class Interface, class State>
void complete_options(engine_options& options) {
  options.interface = interface_of<Interface>();
  add_stated_rules(options, handlers_for_siblings<State>(), handlers_for_members<State>());
  if constexpr (requires { State::refuses_late_requests; })
    options.refuses_late_requests |= State::refuses_late_requests;
}

// Durable engines are defined in <hanse/actors/durable.hpp>.
struct durable_parts;
template <class Interface, class State, class... Args>
expected<hosted<Interface>> spawn_durable(const std::shared_ptr<node_core>& core, hosting how, std::uint32_t restarts,
                                          engine_options options, Args... args);
} // namespace internal

/// The sender of the message that `self` handles now. An actor of this process that is no engine counts as the node
/// that hosts `self`. None for an anonymous send, or if `self` is no engine.
template <class Self>
caller_info caller(Self* self) {
  return internal::caller_of(self->current_sender(), caf::actor_cast<caf::strong_actor_ptr>(self));
}

/// The same for the running handler of a class, also after it has waited. None in a task that the engine has started.
caller_info caller();

/// Lets an actor use a call that waits. Runs `call` in another thread, then `then` with the result in the actor `self`.
///   hanse::in_background(self, [&n] { return n.engines(); }, [this](auto engines) { … });
template <class Self, class Call, class Then>
void in_background(Self* self, Call call, Then then) {
  internal::run_in_background(self->home_system(), [to = caf::actor_cast<caf::strong_actor_ptr>(self),
                                                    call = std::move(call), then = std::move(then)]() mutable {
    auto result = std::make_shared<decltype(call())>(call());
    internal::run_in(to, [result, then]() mutable { then(std::move(*result)); });
  });
}

/// Slows down a fast sender without blocking it. Runs `then` in the event-based actor `self` when `receiver` has
/// handled all that `self` has sent through this handle so far. The error is empty, or says why that is unknown.
template <class Self, class Handle>
void when_handled(Self* self, const Handle& receiver, std::function<void(const caf::error&)> then) {
  internal::when(internal::progress::handled, caf::actor_cast<caf::strong_actor_ptr>(self),
                 caf::actor_cast<caf::strong_actor_ptr>(receiver), std::move(then));
}

/// The same without a round trip. Runs `then` when the one-way messages so far have left this node, or have failed. The
/// node lets them leave only as fast as the link and the receiver take them. The error says that the node has stopped,
/// or that the handle has ended with its receiver.
template <class Self, class Handle>
void when_sent(Self* self, const Handle& receiver, std::function<void(const caf::error&)> then) {
  internal::when(internal::progress::sent, caf::actor_cast<caf::strong_actor_ptr>(self),
                 caf::actor_cast<caf::strong_actor_ptr>(receiver), std::move(then));
}

namespace internal {
pending<unit> until(progress point, const caf::strong_actor_ptr& receiver);
} // namespace internal

/// The forms of these three for a task: `co_await hanse::when_sent(handle)`. If the function of `in_background` throws,
/// the result is `engine_error`.
template <class Handle>
pending<unit> when_handled(const Handle& receiver) {
  return internal::until(internal::progress::handled, internal::untyped(receiver));
}
template <class Handle>
pending<unit> when_sent(const Handle& receiver) {
  return internal::until(internal::progress::sent, internal::untyped(receiver));
}
template <class Call, class T = internal::value_t<typename internal::result_of<std::invoke_result_t<Call&>>::type>>
pending<T> in_background(Call call) {
  const auto later = std::make_shared<typename pending<T>::state>();
  const auto run = [call = std::move(call)]() mutable -> expected<T> {
    try {
      if constexpr (std::is_void_v<decltype(call())>) {
        call();
        return unit{};
      } else {
        return call();
      }
    } catch (...) {
      return internal::error_of_exception("the function of in_background");
    }
  };
  in_background(&internal::running_engine("in_background"), run,
                [later](expected<T> done) { static_cast<void>(later->finish(std::move(done))); });
  return pending<T>{later};
}

#pragma GCC diagnostic push // both compilers accept C++26's reasons for deleted functions
#pragma GCC diagnostic ignored "-Wc++26-extensions"

/// Declares the forms of a function that make the compiler name a mistake at the line of its caller.
#define HANSE_REFUSE_MISTAKES_(function, ...)                                                                          \
  template <class Interface, class State = Interface, class... Args>                                                   \
    requires(!internal::can_construct<Interface, State, Args...>)                                                      \
  expected<hosted<Interface>> function(__VA_ARGS__, Args&&...) const = delete (                                        \
      "no constructor of this class takes these arguments; it may take an engine_context or a durable_context first"); \
  template <class Interface, class State = Interface, class... Args>                                                   \
    requires internal::can_construct<Interface, State, Args...> &&                                                     \
                 (!internal::keeps_turns_whole<Interface, State, Args...>)                                             \
  expected<hosted<Interface>> function(__VA_ARGS__, Args&&...) const = delete (                                        \
      "a handler of a durable engine is one turn, and cannot be a coroutine: a crash would lose the rest of it. "      \
      "Write a workflow (docs/guide/objects.md), or return a hanse::deferred")

/// An engine's identity, its tasks, and handles in its name. The constructor of a class can take it as its first
/// argument, and that of a typed actor's state as its second.
class engine_context {
public:
  engine_context(std::shared_ptr<node_core> core, identity self) : core_(std::move(core)), self_(self) {}
  engine_context(std::shared_ptr<node_core> core, const engine_options& options); ///< they must have a key

  const identity& self() const noexcept { return self_; }
  const identity& node() const noexcept;
  const std::string& node_name() const noexcept;

  /// Other engines by name, as engine_options::peers or the configuration lists them.
  const std::map<std::string, identity>& peers() const noexcept;

  /// The names of `peers` in ascending order, for choosing one by its number.
  const std::vector<std::string>& peer_names() const noexcept;

  /// The node's clock, in milliseconds since the Unix epoch. It never goes back, and it is virtual in a simulation.
  time_ms now_ms() const;

  /// The system's cryptographic randomness. In a simulation, it follows from the seed.
  random_source& random() const noexcept;

  /// Reports what the engine has done to the node's log (level `info`), metrics and traces:
  ///   context.event("leader", {{"term", 7}});
  /// A durable engine reports it when the turn has committed.
  void event(std::string name, std::vector<event_field> fields = {}) const;

  /// The level of a caller's node in a domain of this node, from 0 for the owner to 254. It is 255 if the node is no
  /// member, or is not known (see caller_info).
  std::uint8_t level_of(const caller_info& who, const identity& domain) const;

  /// Returns the caller's node as a member of a domain of this node. The domain is given by its identity or its name.
  /// Errors: `permission_denied` (the caller's node is no member), `not_found`, `bad_value` (several domains have this
  /// name).
  expected<member_info> member_of(const caller_info& who, const identity& domain) const;
  expected<member_info> member_of(const caller_info& who, std::string_view domain) const;

  /// Lets an engine, or a node with all its engines, call these handlers although the default rule refuses it. Use it
  /// for a callback. It replaces the earlier grant to that party, so an empty list ends the grant. A grant never goes
  /// beyond a stated rule. The grants of a durable engine outlast a restart.
  /// Errors: `bad_value` (the engine has no such handler), `table_full`.
  expected<unit> grant(const identity& party, std::vector<std::string> handlers) const;

  /// The next four need <hanse/actors/signed.hpp>. They use the engine's key, like the free functions of that header.
  template <class T>
  signed_value<T> sign(const T& value, std::string_view context) const;
  template <class T>
  expected<sealed<T>> seal(const T& value, const identity& recipient, std::string_view context) const;
  template <class T>
  expected<T> open(const sealed<T>& box, std::string_view context) const;

  /// Like node::certify, but returns at once. The result continues in the actor `self`.
  template <class Result, class Interface, class... Ts>
  pending<certificate<answer_to<Result>>> certify(caf::local_actor* self, const signer_group& group,
                                                  const Ts&... xs) const;

  /// The same for a class: `co_await context.certify<&oracle::price>(group, "tea")`.
  template <auto Method, class... Ts>
    requires internal::takes_arguments<Method, Ts...>
  pending<certificate<answer_to<typename internal::method_at<Method>::result>>> certify(const signer_group& group,
                                                                                        Ts&&... xs) const;

  /// Starts a task of the engine's own, such as a loop. It runs until it first waits, or begins when the constructor
  /// has returned. The node logs an error that it returns, and an exception counts like that of a handler. In a durable
  /// engine, each further step is a turn, and a crash or an undone turn ends the task. Only a class has tasks.
  template <class T>
  void start(task<T> work) const {
    tasks().start(internal::run_alone(std::move(work)));
  }

  /// Ends the engine after the present handler. Its monitors get the reason.
  void quit(const error& why = {}) const;

  /// Returns a handle to an engine on any node, which sees this engine as the caller.
  template <class Interface>
  handle_t<Interface> remote(const identity& destination, const remote_options& options = {}) const {
    return internal::handle_cast<Interface>(handle_to(interface_of<Interface>(), destination, options), core_, self_,
                                            destination);
  }

  /// Returns a handle to the engine with this name on the same node. An engine of the node's configuration need not
  /// have started yet. Errors: `not_found`, `bad_value` (several engines have this name).
  template <class Interface>
  expected<handle_t<Interface>> local(const std::string& name, const remote_options& options = {}) const {
    HANSE_TRY(const auto engine, local_called(name));
    return remote<Interface>(engine, options);
  }

  /// Returns a handle to one of `peers`. In a scenario, their names are those of their nodes. Error: `not_found`.
  template <class Interface>
  expected<handle_t<Interface>> peer(const std::string& name, const remote_options& options = {}) const {
    HANSE_TRY(const auto engine, peer_called(name));
    return remote<Interface>(engine, options);
  }

  /// Returns a handle to the other engine of this node's stack or configuration that has all methods of `Interface`. It
  /// need not have started yet. Throws std::invalid_argument if there is none, or more than one.
  template <class Interface>
  handle_t<Interface> sibling(const remote_options& options = {}) const {
    const auto found = find_siblings(interface_of<Interface>(), options, true);
    return remote<Interface>(found.front().first, found.front().second);
  }

  /// The same for any number of such engines.
  template <class Interface>
  std::vector<handle_t<Interface>> siblings(const remote_options& options = {}) const {
    std::vector<handle_t<Interface>> all;
    for (const auto& [engine, own] : find_siblings(interface_of<Interface>(), options, false))
      all.push_back(remote<Interface>(engine, own));
    return all;
  }

  /// Returns this engine and its `peers` as a committee in which less than a third may be faulty. If this engine lacks
  /// the interface, it returns the committee of the sibling that has it, and throws like `sibling`.
  /// The next three need <hanse/actors/committee.hpp>.
  template <class Interface>
  hanse::committee<Interface> committee(const remote_options& options = {}) const;

  /// Returns the committee of any group, such as one with weights, or that of a new epoch.
  template <class Interface>
  hanse::committee<Interface> committee(const signer_group& group, const remote_options& options = {}) const;

  /// Opens the handlers in HANSE_FOR_MEMBERS to these members, in place of the earlier ones. A durable engine calls it
  /// again at each start.
  void admit(const basic_committee& next) const;

  /// Broadcasts a one-way message from the actor `self` to each of `peers`; see committee::broadcast.
  template <class Interface, class Self, class... Ts>
  void send_to_peers(Self* self, remote_options options, const Ts&... message) const {
    options.broadcasts = true;
    for (const auto& [name, peer] : peers()) compat::send(self, remote<Interface>(peer, options), message...);
  }

  /// Like node::spawn_engine, but returns at once, because actors must not wait. Other nodes hear of the new engine a
  /// little later. It inherits those rules of this engine that `options` does not set. Errors: `bad_config`.
  template <class Interface, class State = Interface, class... Args>
    requires internal::can_spawn<Interface, State, Args...>
  expected<hosted<Interface>> spawn_engine(engine_options options, Args&&... args) const {
    pass_rules_on(options, interface_of<Interface>());
    return internal::spawn_engine<Interface, internal::state_t<Interface, State, Args...>>(
        core_, internal::hosting::returns_at_once, std::move(options), std::forward<Args>(args)...);
  }
  HANSE_REFUSE_MISTAKES_(spawn_engine, engine_options);

  /// Tells `self` which engines that speak `protocol` ("approver/1") run on this node or on connected nodes, now and
  /// after each change, until `self` ends. `domain`: only engines on its members. Errors: `bad_value`.
  template <class Self>
  expected<unit> discover(Self* self, std::string_view protocol, std::function<void(const engine_news&)> tell,
                          const identity& domain = {}) const {
    return internal::discover(*core_, protocol, domain, caf::actor_cast<caf::strong_actor_ptr>(self), std::move(tell));
  }

  /// These do the same as those of the node, but return at once. The result continues in the actor `self`, and so do
  /// the operations of the domain and its topics. They need <hanse/hanse.hpp>. If the engine calls one of them in its
  /// constructor or in `make_behavior`, its handlers wait until a callback has run.
  pending<async_domain> create_domain(caf::local_actor* self, const std::string& name,
                                      const create_options& options = {}) const;
  pending<async_domain> join(caf::local_actor* self, const std::string& ticket, const join_options& options = {}) const;
  pending<async_domain> domain(caf::local_actor* self, const std::string& name) const;

  /// The forms of these four for the running engine. If a task that the constructor has started awaits a domain, the
  /// engine's handlers wait until the node is in that domain.
  pending<async_domain> create_domain(const std::string& name, const create_options& options = {}) const;
  pending<async_domain> join(const std::string& ticket, const join_options& options = {}) const;
  pending<async_domain> domain(const std::string& name) const;
  expected<unit> discover(std::string_view protocol, std::function<void(const engine_news&)> tell,
                          const identity& domain = {}) const {
    return discover(&internal::running_engine("discover"), protocol, std::move(tell), domain);
  }

private:
  friend class basic_committee;
  friend class durable_context;
  friend class internal::task_set;
  struct profile;

  internal::task_set& tasks() const;
  std::string name_in_log() const;
  std::vector<std::pair<identity, remote_options>> find_siblings(const engine_interface& interface,
                                                                 const remote_options& options, bool needs_one) const;
  signer_group find_committee(const engine_interface& interface, remote_options& options) const;
  caf::strong_actor_ptr handle_to(const engine_interface& interface, const identity& destination,
                                  const remote_options& options) const;
  expected<key_pair> key() const;
  expected<identity> local_called(const std::string& name) const;
  expected<identity> peer_called(const std::string& name) const;
  void pass_rules_on(engine_options& child, const engine_interface& interface) const;

  std::shared_ptr<node_core> core_;
  identity self_;
  std::shared_ptr<const profile> profile_; ///< null if the context was made without options
  std::weak_ptr<internal::task_set> tasks_;
  bool is_durable_ = false;
};

namespace internal {
/// What a durable_context is made from.
struct durable_parts {
  engine_context context;
  std::shared_ptr<durable_engine> engine;
  std::span<const handler_types> handlers;
};

/// Whether the constructor of `State` takes this context, and then these arguments.
template <class Interface, class State, class Context, class... Args>
inline constexpr bool takes_v =
    std::is_constructible_v<State, typename actor_t<Interface>::template stateful_impl<State>*, Context, Args...>;

template <class Interface, class State, class... Args>
inline constexpr bool is_durable_v =
    !takes_v<Interface, State, engine_context, Args...> && takes_v<Interface, State, durable_parts, Args...>;
} // namespace internal

/// The options of a running node that its operators need to know.
struct node_settings {
  std::string data_dir;
  std::vector<std::string> listen;
  limit_settings limits;
};

/// A running node. It owns its engines, links, domains, topics and content, and stops them in the right order.
/// Thread-safe. The functions below wait for answers, so actors must not call them, except `remote`, `id` and `system`,
/// which never wait. An engine uses its engine_context.
class node {
public:
  /// Starts a node. Returns when it listens. Errors: `bad_config`, `already_exists` (address in use), `io_error`.
  static expected<std::unique_ptr<node>> start(caf::actor_system& system, node_options options);

  ~node();
  node(const node&) = delete;
  node& operator=(const node&) = delete;

  /// Stops cleanly: gives engines up to 2 s to finish their reliable messages, delivers what they have sent and
  /// answered, makes streams and adverts durable, and closes links. It waits for a slow or paused peer, but not for a
  /// dead one. Engines that the node has spawned end when they have handled their messages; actors that it hosts go on.
  /// Returns false if messages or answers may be lost, which the node has then logged. Idempotent.
  bool stop();

  const identity& id() const noexcept;
  caf::actor_system& system() const noexcept { return internal::system_of(*core_); }
  node_services& services() const noexcept;
  const node_advert& advert() const noexcept;
  const node_settings& settings() const noexcept { return settings_; }

  /// Keeps an object that uses this node. `stop` releases it first, while the node still works.
  void keep_until_stop(std::shared_ptr<void> user);

  /// The addresses that other nodes dial, as text to copy and paste.
  std::string ticket() const;

  /// Adds a node by its ticket, keeps a link to it, and returns its identity. That node may then call the engines here
  /// that have no `callers`. With a `data_dir`, this outlasts a restart. Errors: those of parse_ticket.
  expected<identity> add(std::string_view ticket);

  /// Undoes `add`. Errors: `not_found` (the node was not added), `bad_config` (it is in node_options::peers).
  expected<unit> forget(const identity& peer);

  /// Creates a domain that this node owns and introduces newcomers to. The same node and name give the same domain, so
  /// a program can call this at every start; it then also publishes the node's new addresses. For a domain that a
  /// group owns, use a domain_draft.
  /// Errors: `bad_value`, `too_long` (the name has at most 64 bytes), `table_full`.
  expected<domain_handle> create_domain(const std::string& name, const create_options& options = {});

  /// Joins a domain by its ticket or an invitation, and returns when this node is a member. With a `data_dir`, it stays
  /// one after a restart. It is no error to join again. Errors: `bad_proof` (the key), `bad_config` (a key for an open
  /// domain), `permission_denied`, `timed_out`, those of parse_invitation.
  expected<domain_handle> join(const std::string& ticket, const join_options& options = {});

  /// Returns a domain that this node is in, by its name or its identity as text.
  /// Errors: `not_found`, `bad_value` (several have this name).
  expected<domain_handle> domain(const std::string& name);

  /// The key that owns the domain of `create_domain(name)`, for signing its checkpoints and other configurations. It
  /// is derived from the node's key.
  key_pair owner_key(const std::string& name) const;

  /// Returns the parts behind the handles (node_parts.hpp), and starts them if necessary. Errors: `io_error`.
  expected<node_parts> parts();

  /// Starts an engine: `spawn_engine<stock>(options, args…)`, or `spawn_engine<bank, slow_bank>` for a class that
  /// implements another's interface. The constructor takes (args…) or (engine_context, args…). With a durable_context
  /// in that place, the engine is durable (durable.hpp). If `Interface` is a caf::typed_actor, `State` is its state,
  /// whose constructor takes the actor's pointer first.
  /// Errors: `engine_error` (the constructor threw), `bad_config`, `already_exists`.
  template <class Interface, class State = Interface, class... Args>
    requires internal::can_spawn<Interface, State, Args...>
  expected<hosted<Interface>> spawn_engine(engine_options options, Args&&... args) {
    return internal::spawn_engine<Interface, internal::state_t<Interface, State, Args...>>(
        core_, internal::hosting::waits, std::move(options), std::forward<Args>(args)...);
  }
  HANSE_REFUSE_MISTAKES_(spawn_engine, engine_options);

  /// Like spawn_engine, but starts the engine again when a handler throws, at most `restarts` times. It keeps its
  /// identity, and its arguments are copied. After that it is down, and actors that monitor it get the reason.
  template <class Interface, class State = Interface, class... Args>
    requires internal::can_spawn<Interface, State, const Args&...>
  expected<hosted<Interface>> supervise_engine(std::uint32_t restarts, engine_options options, const Args&... args) {
    return internal::supervise_engine<Interface, internal::state_t<Interface, State, const Args&...>>(
        core_, restarts, std::move(options), args...);
  }
  HANSE_REFUSE_MISTAKES_(supervise_engine, std::uint32_t, engine_options);

  /// Makes a running typed actor reachable from other nodes. Returns when it is advertised.
  template <class Interface>
  expected<hosted<Interface>> host(Interface handle, engine_options options = {}) {
    auto id = internal::host_engine(core_, caf::actor_cast<caf::strong_actor_ptr>(handle), interface_of<Interface>(),
                                    std::move(options), internal::hosting::waits);
    if (!id) return id.error();
    return hosted<Interface>{std::move(handle), *id};
  }

  /// Returns a typed handle to an engine on any node. `source` is the local engine that sends; none: the node. Never
  /// waits. If the engine does not exist, requests fail. Without options, an engine of this node is reached directly.
  template <class Interface>
  handle_t<Interface> remote(const identity& destination, const remote_options& options = {},
                             const identity& source = {}) const {
    return internal::handle_cast<Interface>(
        internal::remote_handle(*core_, interface_of<Interface>(), source ? source : id(), destination, options), core_,
        source, destination);
  }

  /// Returns an address by which others reach an engine of this node: "hengine1…", at most 200 characters. Errors:
  /// `not_found` (this node has no address), `too_long` (an address of more than 48 characters).
  expected<std::string> address_of(const identity& engine) const;

  /// Dials the node of such an address. Returns a handle to the engine. Errors: those of parse_engine_address.
  template <class Interface>
  expected<handle_t<Interface>> connect(std::string_view address, const remote_options& options = {}) const {
    auto engine = internal::dial_engine(*core_, address);
    if (!engine) return engine.error();
    return remote<Interface>(*engine, options);
  }

  /// Asks each member of a group, and waits until enough of them have signed the same answer to this question. Needs
  /// <hanse/actors/signed.hpp>. Errors: `threshold_not_met`, and `timed_out` after 30 s. Both say what the members did.
  template <class Result, class Interface, class... Ts>
  expected<certificate<answer_to<Result>>> certify(const signer_group& group, const Ts&... xs);
  template <auto Method, class... Ts>
    requires internal::takes_arguments<Method, Ts...>
  expected<certificate<answer_to<typename internal::method_at<Method>::result>>> certify(const signer_group& group,
                                                                                         Ts&&... xs);

  /// Asks a group, and waits for the answers of as many members as its threshold needs, whether they agree or not. A
  /// handle from `remote` only gives the first answer. Errors: those of the request.
  template <class Result, class Interface, class... Ts>
  expected<std::vector<signed_answer<Result>>> ask_members(const identity& group, const Ts&... xs) {
    return ask_members_with<Result>(group, interface_of<Interface>().protocol, encode_body(xs...));
  }
  template <auto Method, class... Ts>
    requires internal::takes_arguments<Method, Ts...>
  auto ask_members(const identity& group, Ts&&... xs) {
    return ask_members_with<typename internal::method_at<Method>::result>(
        group, interface_of<internal::owner_of<Method>>().protocol,
        encode_message(internal::method_at<Method>::message(std::forward<Ts>(xs)...)));
  }

  /// Removes an engine from this node. Its actor stops unless the program holds a handle to it. With `moves`, its
  /// advert stays until the engine's next node advertises it. A durable engine commits its last turns first, and its
  /// data stays. Errors: `not_found`.
  expected<engine_entry> release(const identity& engine, bool moves);

  /// Sends one message with an encoded body, in the name of `post.message.source` (none: the node).
  answer_future send(post p);

  /// Passes messages to this node with that protocol name to `service`, which replaces the earlier one. It stops with
  /// the node. Errors: `bad_value`, `already_exists` (the router's own protocols), `table_full`.
  expected<unit> register_service(const std::string& protocol, const service_actor& service);

  /// Passes messages that travel by that scheme (transport/pool/ways.hpp) to `carrier`, which replaces the earlier one.
  /// The node tells the carrier to stop when it stops. Errors: `bad_value`.
  expected<unit> register_carrier(const std::string& scheme, const carrier_actor& carrier);

  /// The node's own actors, for services: they send through the router, and keep durable state in the store.
  const std::shared_ptr<node_core>& core() const noexcept { return core_; }

  expected<std::vector<peer_info>> peers();
  expected<std::vector<engine_info>> engines();
  expected<std::vector<engine_entry>> local_engines();

  /// Says where a message would go now. For a domain, that depends on the message's `protocol`.
  expected<route_explanation> why(const identity& destination, const routing_preferences& routing = {},
                                  const transport_preferences& transport = {}, std::uint32_t ttl_ms = ttl_default_ms,
                                  const protocol_id& protocol = {});
  expected<unit> set_trust(const identity& id, std::uint8_t trust);

private:
  explicit node(std::shared_ptr<node_core> core) : core_(std::move(core)) {}

  template <class Result>
  expected<std::vector<signed_answer<Result>>> ask_members_with(const identity& group, std::string_view protocol,
                                                                expected<bytes> question) {
    HANSE_TRY(const auto answers, internal::ask_group(*core_, group, protocol, std::move(question), ttl_default_ms));
    std::vector<signed_answer<Result>> result;
    for (const auto& [from, body] : answers) {
      HANSE_TRY(auto value, decode_body<Result>(body));
      result.push_back({from, std::get<0>(std::move(value))});
    }
    return result;
  }

  std::shared_ptr<node_core> core_;
  std::shared_ptr<internal::part_owner> parts_;
  bool stopped_ = false;
  node_settings settings_;
};

#undef HANSE_REFUSE_MISTAKES_
#pragma GCC diagnostic pop

namespace internal {
/// Spawns the actor of a plain engine. A state that takes CAF's `stateful_pointer` needs CAF's own actor.
template <class Interface, class State, class... Args>
caf::strong_actor_ptr spawn_plain_actor(caf::actor_system& system, Args&&... args) {
  using base = typename actor_t<Interface>::impl;
  using cafs = typename actor_t<Interface>::template stateful_impl<State>;
  constexpr bool needs_cafs =
      !std::is_constructible_v<State, base*, Args&&...> && std::is_constructible_v<State, cafs*, Args&&...>;
  using impl = sliced_actor<std::conditional_t<needs_cafs, cafs, state_actor<State, base>>>;
  return spawn_with_state<impl>(system, std::forward<Args>(args)...);
}

/// The same, with an engine_context if `State` takes one. Throws what its constructor throws.
template <class Interface, class State, class... Args>
caf::strong_actor_ptr spawn_state(const std::shared_ptr<node_core>& core, const engine_options& options,
                                  Args&&... args) {
  auto& system = system_of(*core);
  if constexpr (takes_v<Interface, State, engine_context, Args&&...>)
    return spawn_plain_actor<Interface, State>(system, engine_context{core, options}, std::forward<Args>(args)...);
  else
    return spawn_plain_actor<Interface, State>(system, std::forward<Args>(args)...);
}
} // namespace internal

template <class Interface, class State, class... Args>
expected<hosted<Interface>> internal::spawn_engine(const std::shared_ptr<node_core>& core, hosting how,
                                                   engine_options options, Args&&... args) {
  complete_options<Interface, State>(options);
  if constexpr (is_durable_v<Interface, State, Args&&...>) {
    return spawn_durable<Interface, State>(core, how, UINT32_MAX, std::move(options), std::forward<Args>(args)...);
  } else {
    const auto make_once = [&](const std::shared_ptr<node_core>& at, const engine_options& complete) {
      return spawn_state<Interface, State>(at, complete, std::forward<Args>(args)...);
    };
    return as_typed<Interface>(
        core, host_plain(core, how, 0, std::move(options), interface_served<Interface, State>(), make_once));
  }
}

template <class Interface, class State, class... Args>
expected<hosted<Interface>> internal::supervise_engine(const std::shared_ptr<node_core>& core, std::uint32_t restarts,
                                                       engine_options options, const Args&... args) {
  complete_options<Interface, State>(options);
  if constexpr (is_durable_v<Interface, State, const Args&...>) {
    return spawn_durable<Interface, State>(core, hosting::waits, restarts, std::move(options), args...);
  } else {
    const auto make = [args...](const std::shared_ptr<node_core>& at, const engine_options& complete) {
      return spawn_state<Interface, State>(at, complete, args...);
    };
    return as_typed<Interface>(core, host_plain(core, hosting::waits, restarts, std::move(options),
                                                interface_served<Interface, State>(), make));
  }
}

} // namespace hanse
