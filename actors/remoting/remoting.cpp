// The module that takes the place of CAF's middleman. See caf_module.hpp.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/caf_module.hpp"
#include "hanse/actors/caf_private/internal/hooked_thread.hpp"
#include "hanse/actors/caf_private/internal/own_threads.hpp"
#include "hanse/actors/caf_private/internal/type_registration.hpp"
#include "hanse/actors/engine/handles/handle_table.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"
#include "hanse/actors/engine/sessions/session_table.hpp"
#include "hanse/actors/remoting/internal/first_contact.hpp"
#include "hanse/actors/remoting/internal/metrics_page.hpp"
#include "hanse/actors/remoting/internal/node_monitors.hpp"
#include "hanse/actors/remoting/internal/settings.hpp"
#include "hanse/actors/remoting/internal/spawn_server.hpp"

#include <caf/actor_registry.hpp>
#include <pthread.h>

namespace hanse {
namespace {

/// CAF gives out only its own modules.
struct loaded_remotings {
  internal::checked_mutex mutex;
  std::vector<remoting*> all HANSE_GUARDED_BY(mutex);

  static loaded_remotings& get() {
    static loaded_remotings loaded;
    return loaded;
  }
};

/// A node of the actor system, with what it offers to its own peers.
struct served_node {
  std::shared_ptr<node_core> core;
  std::shared_ptr<internal::port_table> ports;
  caf::actor spawn_server;
};

struct published_actor {
  caf::node_id node;
  caf::strong_actor_ptr actor;
  remoting::signatures signatures;
};

caf::error as_caf_error(caf::sec code, const std::string& what, const error& why) {
  return caf::make_error(code, what + ": " + to_string(why));
}

caf::result<void> result_of(const caf::expected<void>& done) {
  return done ? caf::result<void>{} : caf::result<void>{done.error()};
}

/// Asks a spawn server, and waits for its answer.
template <class... Results, class... Ts>
caf::expected<std::tuple<Results...>> ask_spawn_server(const caf::actor& spawn_server, caf::timespan timeout,
                                                       Ts&&... xs) {
  caf::expected<std::tuple<Results...>> answer{caf::make_error(caf::sec::unexpected_response)};
  const caf::scoped_actor self{spawn_server->home_system(), true};
  compat::request(self.ptr(), spawn_server, timeout, std::forward<Ts>(xs)...)
      .receive([&answer](Results&... results) { answer = std::tuple{std::move(results)...}; },
               [&answer](caf::error& why) { answer = std::move(why); });
  return answer;
}

} // namespace

struct remoting::state {
  explicit state(remoting& module) : module(module) {}

  /// Returns the nodes that still run, the oldest first.
  std::vector<served_node> running() {
    std::vector<served_node> found;
    const internal::mutex_lock guard{mutex};
    std::erase_if(nodes, [](const entry& e) { return e.core.expired(); });
    for (const auto& [weak, ports, spawn_server] : nodes)
      if (const auto core = weak.lock(); core && !core->posts->is_closed())
        found.push_back({core, ports, caf::actor_cast<caf::actor>(spawn_server)});
    return found;
  }

  /// Returns the node that the functions of the middleman use.
  expected<served_node> serving() {
    if (const auto own = module.own_node(); !own && own.code() != errc::already_exists) return own.error();
    auto all = running();
    if (all.empty()) return error{errc::cancelled, "the node has stopped"};
    if (!all.front().spawn_server)
      return error{errc::bad_config, "only the peers of an own system are reached by host and port. Write a secret "
                                     "with `(umask 077; openssl rand -hex 32 > FILE)`, and give all of the system's "
                                     "processes --hanse.own-peers=secret-file:FILE"};
    return std::move(all.front());
  }

  /// Returns the representative of a remote node, and the local node that has it. Both are empty if it has gone.
  std::pair<served_node, caf::strong_actor_ptr> representative_of(const caf::node_id& node) {
    for (const auto& own : running())
      if (auto handle = own.core->handles->proxy_of_node(node)) return {own, std::move(handle)};
    return {};
  }

  expected<caf::actor> spawn_server_of(const caf::node_id& node) {
    const auto [own, representative] = representative_of(node);
    if (!representative) return error{errc::unreachable, "the node has gone, or has restarted"};
    return internal::spawn_server_of(*own.core, internal::remote_actor::of(representative)->where.at);
  }

  caf::expected<published_actor> published_at(const std::string& host, std::uint16_t port) {
    std::uint16_t accepted_at = 0;
    const auto find_spawn_server = [&]() -> expected<caf::actor> {
      HANSE_TRY(const auto own, serving());
      const auto has_stopped = [&] { return is_stopping || own.core->posts->is_closed(); };
      HANSE_TRY(const auto contact, internal::make_first_contact(host, port, has_stopped));
      const auto& peer = contact.node;
      accepted_at = contact.accepted_at;
      if (peer == own.core->services->self) return own.spawn_server;
      return internal::spawn_server_of(*own.core, peer, internal::tls_address_of(host, port));
    };
    const auto ask = [&](bool& is_in_doubt) -> caf::expected<published_actor> {
      const auto spawn_server = find_spawn_server();
      if (!spawn_server)
        return as_caf_error(caf::sec::cannot_connect_to_node, "cannot connect to " + host + ':' + std::to_string(port),
                            spawn_server.error());
      auto found = ask_spawn_server<caf::strong_actor_ptr, signatures>(*spawn_server, caf::infinite,
                                                                       caf::connect_atom_v, accepted_at);
      is_in_doubt = !found;
      if (!found) return std::move(found.error());
      return published_actor{spawn_server->node(), std::move(std::get<0>(*found)), std::move(std::get<1>(*found))};
    };
    // The session may be one with the peer's last life, whose end this node has not noticed before.
    bool is_in_doubt = false;
    auto found = ask(is_in_doubt);
    return is_in_doubt ? ask(is_in_doubt) : found;
  }

  caf::behavior like_middleman_actor(caf::event_based_actor* self);
  caf::actor start_waiter();

  struct entry {
    std::weak_ptr<node_core> core;
    std::shared_ptr<internal::port_table> ports;
    caf::actor_addr spawn_server;
  };

  remoting& module;
  const std::shared_ptr<internal::node_monitors> monitors = std::make_shared<internal::node_monitors>();
  std::unique_ptr<internal::metrics_page> metrics;
  std::atomic<bool> is_stopping{false};
  internal::checked_mutex start_mutex;
  std::unique_ptr<node> own HANSE_GUARDED_BY(start_mutex);
  internal::checked_mutex mutex;
  std::vector<entry> nodes HANSE_GUARDED_BY(mutex);
  caf::actor handle HANSE_GUARDED_BY(mutex);
  std::vector<caf::actor_addr> waiters HANSE_GUARDED_BY(mutex); ///< see start_waiter
};

// --- the life of the module ---

remoting::remoting(caf::actor_system& system) : system_(system), state_(std::make_unique<state>(*this)) {
  auto& loaded = loaded_remotings::get();
  const internal::mutex_lock guard{loaded.mutex};
  init_global_meta_objects();
  internal::stand_in_for_io_types();
  loaded.all.push_back(this);
}

remoting::~remoting() {
  auto& loaded = loaded_remotings::get();
  const internal::mutex_lock guard{loaded.mutex};
  std::erase(loaded.all, this);
}

remoting* remoting::of(const caf::actor_system& system) {
  auto& loaded = loaded_remotings::get();
  const internal::mutex_lock guard{loaded.mutex};
  const auto found = std::ranges::find(loaded.all, &system, [](const remoting* r) { return &r->system_; });
  return found == loaded.all.end() ? nullptr : *found;
}

remoting& middleman(caf::actor_system& system) {
  auto* const loaded = remoting::of(system);
  if (!loaded) throw std::logic_error{"this actor system has not loaded hanse::remoting; add it to CAF_MAIN"};
  return *loaded;
}

void* remoting::subtype_ptr() {
  throw std::logic_error{"this actor system has hanse::remoting in place of CAF's middleman; use "
                         "hanse::middleman(system)"};
}

void remoting::add_module_options(caf::actor_system_config& config) {
  caf_module::add_module_options(config);
  internal::add_remoting_options(config);
}

void remoting::init(caf::actor_system_config&) {
  internal::name_process(system_);
}

void remoting::start() {
  const auto options = caf_module::options(system_);
  const auto log = [level = options ? options->log : log_level::warning](log_level of_line, std::string_view event,
                                                                         const log_fields& fields) {
    if (of_line <= level) make_logfmt_sink(stderr)(of_line, event, fields);
  };
  for (const auto& name : internal::ignored_settings(system_))
    log(log_level::warning, "setting_ignored", {{"name", name}});
  if (auto page = internal::metrics_page::open(system_))
    state_->metrics = *std::move(page);
  else
    log(log_level::error, "metrics_not_served", {{"reason", to_string(page.error())}});
}

/// CAF calls it when the program's actors have ended. It does not count those of the module's node.
void remoting::stop() {
  state_->is_stopping = true;
  const caf::scoped_actor self{system_, true};
  internal::mutex_lock guard{state_->mutex};
  const auto handle = std::exchange(state_->handle, nullptr);
  guard.unlock();
  if (handle) {
    self->send_exit(handle, caf::exit_reason::user_shutdown);
    self->wait_for(handle);
  }
  state_->metrics.reset();
  internal::mutex_lock starting{state_->start_mutex};
  const auto own = std::move(state_->own);
  starting.unlock();
  if (own) own->stop(); // that ends the sessions, and with them the waits for answers
  guard.lock();
  const auto waiters = std::exchange(state_->waiters, {});
  guard.unlock();
  for (const auto& waiter : waiters)
    if (const auto alive = caf::actor_cast<caf::actor>(waiter)) self->wait_for(alive);
}

std::uint16_t remoting::prometheus_scraping_port() const noexcept {
  return state_->metrics ? state_->metrics->port() : 0;
}

// --- its nodes ---

expected<node*> remoting::own_node() {
  const internal::mutex_lock guard{state_->start_mutex};
  if (state_->own) return state_->own.get();
  if (state_->is_stopping) return error{errc::cancelled, "the actor system stops"};
  if (!state_->running().empty())
    return error{errc::already_exists, "the program has started a node itself; use that one"};
  HANSE_TRY(auto options, caf_module::options(system_));
  auto tuning = std::make_shared<node_tuning>();
  tuning->environment.threads = std::make_shared<internal::own_threads>(system_, true);
  options.tuning = std::move(tuning);
  // node::start refuses to wait in a handler. Here that is safe, because the node needs none of CAF's workers.
  const auto start = [&] {
    pthread_setname_np(pthread_self(), "hanse.start"); // a thread inherits the name by which a worker is recognised
    const internal::hooked_thread hooked{system_};
    return node::start(system_, std::move(options));
  };
  auto started = std::async(std::launch::async, start).get();
  HANSE_TRY(state_->own, std::move(started));
  return state_->own.get();
}

expected<unit> remoting::prepare(node_tuning& tuning) {
  HANSE_CHECK(internal::apply_remoting_settings(system_, tuning));
  if (auto& environment = tuning.environment; !environment.threads && !environment.run_actors)
    environment.threads = std::make_shared<internal::own_threads>(system_, false);
  return ok();
}

void remoting::add_node(const std::shared_ptr<node_core>& core) {
  auto ports = std::make_shared<internal::port_table>();
  auto& sessions = *core->sessions;
  const auto spawn_server = sessions.has_own_system() ? internal::start_spawn_server(*core, ports) : caf::actor{};
  sessions.set_spawn_server(caf::actor_cast<caf::strong_actor_ptr>(spawn_server));
  const internal::mutex_lock guard{state_->mutex};
  state_->nodes.push_back({core, std::move(ports), spawn_server.address()});
}

void remoting::monitor(const caf::node_id& node, const caf::actor_addr& observer) {
  if (node != system_.node()) state_->monitors->add(node, state_->representative_of(node).second, observer);
}

void remoting::demonitor(const caf::node_id& node, const caf::actor_addr& observer) {
  state_->monitors->remove(node, observer);
}

// --- the functions of the middleman ---

caf::expected<std::uint16_t> remoting::open_port(const caf::strong_actor_ptr& actor, signatures interface,
                                                 std::uint16_t port, const std::string& in) {
  const auto own = state_->serving();
  const auto actual = own ? own->ports->open(*own->core, in, port, {actor, std::move(interface), {}}) : own.error();
  if (actual) return *actual;
  return as_caf_error(caf::sec::cannot_open_port, "cannot open the port " + std::to_string(port), actual.error());
}

caf::expected<void> remoting::close(std::uint16_t port) {
  for (const auto& own : state_->running())
    if (own.ports->close(*own.core, [port](std::uint16_t number, const auto&) { return number == port; })) return {};
  return caf::make_error(caf::sec::cannot_close_invalid_port);
}

caf::expected<void> remoting::unpublish(const caf::actor_addr& whom, std::uint16_t port) {
  const auto is_meant = [&](std::uint16_t number, const internal::open_port& open) {
    return open.actor && open.actor->address() == whom && (port == 0 || port == number);
  };
  for (const auto& own : state_->running())
    if (own.ports->close(*own.core, is_meant)) return {};
  return caf::make_error(caf::sec::no_actor_published_at_port);
}

caf::expected<caf::node_id> remoting::connect(const std::string& host, std::uint16_t port) {
  auto found = state_->published_at(host, port);
  if (!found) return std::move(found.error());
  return std::move(found->node);
}

caf::expected<caf::strong_actor_ptr> remoting::find_published(const std::string& host, std::uint16_t port,
                                                              const signatures& wanted) {
  auto found = state_->published_at(host, port);
  if (!found) return std::move(found.error());
  const auto where = host + ':' + std::to_string(port);
  if (!found->actor) return caf::make_error(caf::sec::no_actor_published_at_port, "no actor is published at " + where);
  if (system_.assignable(found->signatures, wanted)) return std::move(found->actor);
  return caf::make_error(caf::sec::unexpected_actor_messaging_interface,
                         "the actor at " + where + " has the interface " + caf::deep_to_string(found->signatures) +
                             ", and not " + caf::deep_to_string(wanted));
}

caf::strong_actor_ptr remoting::remote_lookup(const std::string& name, const caf::node_id& node) {
  if (node == system_.node()) return system_.registry().get(name);
  const auto spawn_server = state_->spawn_server_of(node);
  if (!spawn_server) return nullptr;
  auto found = ask_spawn_server<caf::strong_actor_ptr>(*spawn_server, caf::infinite, caf::registry_lookup_atom_v, name);
  return found ? std::get<0>(std::move(*found)) : nullptr;
}

caf::expected<caf::strong_actor_ptr> remoting::spawn_at(const caf::node_id& node, const std::string& name,
                                                        caf::message arguments, const signatures& wanted,
                                                        caf::timespan timeout) {
  if (!node || name.empty()) return caf::make_error(caf::sec::invalid_argument);
  if (node == system_.node()) return system_.spawn<caf::strong_actor_ptr>(name, arguments, nullptr, true, &wanted);
  const auto spawn_server = state_->spawn_server_of(node);
  if (!spawn_server)
    return as_caf_error(caf::sec::no_route_to_receiving_node, "cannot spawn at that node", spawn_server.error());
  auto spawned = ask_spawn_server<caf::strong_actor_ptr>(*spawn_server, timeout, caf::spawn_atom_v, name,
                                                         std::move(arguments), wanted);
  if (!spawned) return std::move(spawned.error());
  return std::get<0>(std::move(*spawned));
}

caf::actor remoting::actor_handle() {
  const internal::mutex_lock guard{state_->mutex};
  if (!state_->handle)
    state_->handle = system_.spawn<caf::detached + caf::hidden>(
        [this](caf::event_based_actor* self) { return state_->like_middleman_actor(self); });
  return state_->handle;
}

/// Returns an actor that answers one request in a thread of its own, so that its wait for another node delays no other.
caf::actor remoting::state::start_waiter() {
  const auto behavior = [this](caf::event_based_actor* self) -> caf::behavior {
    return {[this, self](caf::connect_atom, const std::string& host,
                         std::uint16_t port) -> caf::result<caf::node_id, caf::strong_actor_ptr, signatures> {
              self->quit();
              auto found = published_at(host, port);
              if (!found) return std::move(found.error());
              return {std::move(found->node), std::move(found->actor), std::move(found->signatures)};
            },
            [this, self](caf::spawn_atom, const caf::node_id& node, const std::string& name, caf::message& arguments,
                         const signatures& wanted) -> caf::result<caf::strong_actor_ptr> {
              self->quit();
              return module.spawn_at(node, name, std::move(arguments), wanted, std::chrono::minutes{1});
            }};
  };
  auto waiter = module.system_.spawn<caf::detached + caf::hidden>(behavior);
  const internal::mutex_lock guard{mutex};
  std::erase_if(waiters, [](const caf::actor_addr& a) { return !caf::actor_cast<caf::strong_actor_ptr>(a); });
  waiters.push_back(waiter.address());
  return waiter;
}

/// The actor has a thread of its own, and waits there only for its own node.
caf::behavior remoting::state::like_middleman_actor(caf::event_based_actor* self) {
  compat::ignore_stray_errors(self);
  // As in CAF, requests for one host and port share a connect. A node admits only so many handshakes at a time.
  using endpoint = std::pair<std::string, std::uint16_t>;
  const auto pending = std::make_shared<std::map<endpoint, std::vector<caf::response_promise>>>();
  const auto answer_all = [pending](const endpoint& at, const auto&... answer) {
    auto asked = pending->extract(at);
    for (auto& promise : asked.mapped()) promise.deliver(answer...);
  };
  const auto connect = [this, self, pending, answer_all](caf::connect_atom, const std::string& host,
                                                         std::uint16_t port) {
    const endpoint at{host, port};
    auto& promises = (*pending)[at];
    promises.push_back(self->make_response_promise());
    if (promises.size() > 1) return;
    compat::request(self, start_waiter(), caf::infinite, caf::connect_atom_v, host, port)
        .then([at, answer_all](const caf::node_id& node, const caf::strong_actor_ptr& actor,
                               const signatures& interface) { answer_all(at, node, actor, interface); },
              [at, answer_all](const caf::error& why) { answer_all(at, why); });
  };
  return {[this](caf::publish_atom, std::uint16_t port, const caf::strong_actor_ptr& actor, signatures& interface,
                 const std::string& in, bool) -> caf::result<std::uint16_t> {
            return module.open_port(actor, std::move(interface), port, in);
          },
          [this](caf::open_atom, std::uint16_t port, const std::string& in, bool) -> caf::result<std::uint16_t> {
            return module.open_port(nullptr, {}, port, in);
          },
          connect,
          [this](caf::unpublish_atom, const caf::actor_addr& whom, std::uint16_t port) -> caf::result<void> {
            return result_of(module.unpublish(whom, port));
          },
          [this](caf::close_atom, std::uint16_t port) -> caf::result<void> { return result_of(module.close(port)); },
          [this, self](caf::spawn_atom, const caf::node_id& node, const std::string& name, caf::message& arguments,
                       const signatures& wanted) {
            self->make_response_promise().delegate(start_waiter(), caf::spawn_atom_v, node, name, std::move(arguments),
                                                   wanted);
          },
          [](caf::delete_atom, const std::string&, std::uint16_t) {}}; // it has no cache of connections to purge
}

} // namespace hanse
