#include "hanse/actors/node.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/internal/change_signal.hpp"
#include "hanse/actors/base/internal/node_age.hpp"
#include "hanse/actors/base/internal/supervision.hpp"
#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/caf_module.hpp"
#include "hanse/actors/caf_private/internal/hidden_fields.hpp"
#include "hanse/actors/caf_private/internal/node_metrics.hpp"
#include "hanse/actors/caf_private/internal/own_threads.hpp"
#include "hanse/actors/caf_private/internal/type_registration.hpp"
#include "hanse/actors/carriers/internal/builtin_transports.hpp"
#include "hanse/actors/domains/internal/expelled_nodes.hpp"
#include "hanse/actors/durable/internal/children.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/engine/bodies/capability_type.hpp"
#include "hanse/actors/engine/bodies/handler_lookup.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/gateways/engine_rules.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/actors/engine/internal/engine_catalog.hpp"
#include "hanse/actors/engine/plugin_loader.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/engine/sessions/own_system.hpp"
#include "hanse/actors/engine/sessions/session_table.hpp"
#include "hanse/actors/lan/internal/lan_beacon.hpp"
#include "hanse/actors/parts/internal/part_owner.hpp"
#include "hanse/actors/parts/internal/start_checks.hpp"
#include "hanse/actors/router/router_shell.hpp"
#include "hanse/actors/store/internal/disk_reserve.hpp"
#include "hanse/actors/store/store_shell.hpp"
#include "hanse/actors/transport/transport_shell.hpp"
#include "hanse/crypto/encryption/mac.hpp"
#include "hanse/protocols/routing/engine_address.hpp"
#include "hanse/protocols/routing/peer_book.hpp"
#include "hanse/protocols/turn/internal/turn_causes.hpp"
#include "hanse/transport/router/release.hpp"
#include "hanse/transport/router/start_notices.hpp"

#include <caf/init_global_meta_objects.hpp>

namespace hanse {

using internal::ask;

namespace {

/// This node's own advert before this start. The next version must be higher, even if the clock was set back meanwhile.
node_advert last_advert(const std::vector<record>& adverts, const identity& self) {
  advert_store mine;
  for (const auto& r : adverts)
    if (r.key.size() > 1 && std::ranges::equal(byte_view{r.key}.subspan(1), self.wire()))
      (void)mine.restore(r.key, r.value); // the router reports what cannot be restored
  const auto* advert = mine.node(self);
  return advert ? advert->value : node_advert{};
}

/// The advert stores the incarnation. One that is older than the last start from a backup is left from that backup.
internal::incarnation incarnation_after(const node_advert& last, time_ms copied_ms, bool is_copy,
                                        random_source& random) {
  const auto before = internal::incarnation::in(last.protocols);
  if (!is_copy && before.began_ms() >= copied_ms) return before;
  auto next = before.next(copied_ms, random.next_u64());
  next.is_new = is_copy;
  return next;
}

bool is_wildcard(const std::string& address, const internal::node_transports& transports) {
  const auto parsed = parse_transport_address(address, transports.known);
  return parsed && parsed->form == address_form::host_port && classify(*parsed) == address_range::unusable;
}

/// The port 0 means the port of the last start if that is free, because other nodes remember it.
expected<std::string> listen_as_before(const internal::node_transports& transports, const node_core& core,
                                       const std::string& address, const node_advert& last) {
  if (address.ends_with(":0"))
    for (const auto& earlier : last.addresses)
      if (earlier.address.starts_with(address.substr(0, address.size() - 1)))
        if (auto again = transports.listen(core, earlier.address)) return again;
  return transports.listen(core, address);
}

/// CAF's deterministic fixtures have a clock of their own, and run actors only when their test says so.
bool runs_by_itself(caf::actor_system& system) {
  const auto before = caf::actor_clock::clock_type::now();
  const auto told = system.clock().now();
  return before <= told && told <= caf::actor_clock::clock_type::now();
}

/// Sends a message from outside of any actor. If the caller is a fiber, the answer also wakes it.
std::future<answer> post_to(const node_core& core, post p) {
  auto promise = std::make_shared<std::promise<answer>>();
  auto future = promise->get_future();
  const auto* fibers = internal::fibers_of_thread;
  const auto settle = [promise, wake = fibers ? fibers->waker() : nullptr](answer outcome) {
    promise->set_value(std::move(outcome));
    if (wake) wake();
  };
  auto sink = core.system.spawn([settle](caf::event_based_actor* self) -> caf::behavior {
    return {[settle, self](std::vector<answer>& answers) {
      settle(std::move(answers.front()));
      self->quit();
    }};
  });
  compat::on_termination(sink, [settle](const caf::error& unanswered) { // for example, because the router has ended
    if (!unanswered) return;
    answer none;
    none.fault = fault_body{errc::cancelled, "the node has let go of the message without an answer", 0, {}};
    settle(std::move(none));
  });
  p.reply_to = caf::actor_cast<caf::strong_actor_ptr>(sink);
  compat::anon_send(core.router, std::vector<post>{std::move(p)});
  return future;
}

/// The router writes it, and the gateways of all engines read it.
class shared_peer_book final : public peer_book {
public:
  using peer_book::peer_book;

private:
  void lock() const override { mutex_.lock(); }
  void unlock() const override { mutex_.unlock(); }

  mutable std::mutex mutex_;
};

/// Prepares what the rules of engines depend on. The router learns the configured peers here, because calls may arrive
/// before they are added.
expected<unit> set_default_rule(node_core& core, const node_options& options, peer_book::node_test also_knows,
                                directory_options& directory) {
  core.default_callers = options.default_callers;
  core.has_default_rule = !core.default_callers || !core.default_callers->is_anybody;
  const auto is_own = [weak = core.weak_from_this()](const identity& node) {
    const auto alive = weak.lock();
    return alive && alive->sessions && alive->sessions->is_own(node);
  };
  directory.peers = core.peers = std::make_shared<shared_peer_book>(is_own, std::move(also_knows));
  HANSE_CHECK(internal::access_of(core, {})); // it may name an unknown group
  for (const auto& ticket : options.peers)
    if (const auto advert = parse_ticket(ticket)) directory.listed_peers.push_back(advert->value.node);
  return ok();
}

/// Gives a core what engines and their handles need, and nothing else; see node_tuning::stand_in_router.
expected<unit> start_without_parts(node_core& core, node_options options, node_tuning tuning) {
  core.key = options.key ? *options.key : core.make_passing_key(*tuning.environment.random);
  core.advert.value.node = core.key->identity();
  core.advert.value.name = std::move(options.name);
  core.services = std::make_shared<node_services>(core.system, core.key->identity(), options.log,
                                                  std::move(options.sink), std::move(tuning.environment));
  core.durable = std::make_shared<internal::durable_engines>(tuning.store, core.services->capacity().uncommitted_bytes);
  core.store = internal::spawn_on<store_actor, store_actor::stateful_impl<store_shell>>(nullptr, core.system,
                                                                                        tuning.store, core.services);
  core.router = caf::actor_cast<router_actor>(tuning.stand_in_router(core));
  core.posts = std::make_shared<post_queue>(std::make_shared<router_actor>(core.router));
  core.catalog = std::make_shared<internal::engine_catalog>();
  return internal::start_handles(core, {}, options.limits.memory_bytes, true);
}

} // namespace

void init_global_meta_objects() {
  caf::core::init_global_meta_objects();
  internal::register_types<caf::id_block::hanse_types>();
  internal::register_types<caf::id_block::hanse>();
  internal::register_capability_type();
}

expected<unit> node_core::check_whole(const std::string& what) const {
  if (refuse_without_parts) return refuse_without_parts(what);
  return ok();
}

caf::strong_actor_ptr node_core::local(const identity& engine) const {
  internal::mutex_lock guard{mutex_};
  auto i = locals_.find(engine);
  return i == locals_.end() ? nullptr : i->second.lock();
}

void node_core::set_local(const identity& engine, const caf::strong_actor_ptr& handle) {
  internal::mutex_lock guard{mutex_};
  locals_[engine] = caf::actor_cast<caf::weak_actor_ptr>(handle);
}

void node_core::forget_local(const identity& engine, const caf::strong_actor_ptr& handle) const {
  internal::mutex_lock guard{mutex_};
  const auto i = locals_.find(engine);
  if (i == locals_.end() || i->second.get() != handle.get()) return;
  locals_.erase(i);
  passing_.erase(engine);
}

bool node_core::is_durable(const identity& engine) const {
  return durable->find(engine) != nullptr;
}

key_pair node_core::make_passing_key(random_source& random) const {
  auto made = key_pair::generate(random);
  internal::mutex_lock guard{mutex_};
  passing_.insert(made.identity());
  return made;
}

key_pair node_core::derive_key(std::string_view purpose, std::string_view name) const {
  const auto secret = key->with_seed([purpose](auto seed) { return mac_key::derive(purpose, seed); });
  return key_pair::from_seed(mac(secret, {as_byte_view(name)}));
}

bool node_core::is_passing(const identity& id) const {
  internal::mutex_lock guard{mutex_};
  return passing_.contains(id);
}

std::vector<caf::strong_actor_ptr> node_core::locals() const {
  internal::mutex_lock guard{mutex_};
  std::vector<caf::strong_actor_ptr> all;
  for (const auto& [id, engine] : locals_)
    if (auto alive = engine.lock()) all.push_back(std::move(alive));
  return all;
}

void node_core::own(const caf::strong_actor_ptr& actor) const {
  internal::mutex_lock guard{mutex_};
  if (owned_.size() == owned_.capacity()) {
    std::erase_if(owned_, [](const auto& a) { return compat::handle_count(a) == 0; });
    owned_.reserve(2 * owned_.size() + 16);
  }
  owned_.push_back(caf::actor_cast<caf::weak_actor_ptr>(actor));
}

void node_core::add_user(std::shared_ptr<void> user) {
  internal::mutex_lock guard{mutex_};
  users_.push_back(std::move(user));
}

void node_core::release_users() {
  internal::mutex_lock guard{mutex_};
  const auto all = std::exchange(users_, {});
  guard.unlock(); // their destructors use the node
}

void node_core::end_owned() {
  if (durable) durable->close_all();
  if (proxies) proxies->close();
  internal::mutex_lock guard{mutex_};
  const auto all = std::exchange(owned_, {});
  guard.unlock();
  for (const auto& a : all) {
    const auto actor = a.lock();
    if (!actor) continue;
    if (auto* proxy = dynamic_cast<caf::actor_proxy*>(actor->get()))
      proxy->kill_proxy(nullptr, to_caf(error{errc::cancelled, "the node stopped"}));
    else // not urgent: it handles what it has got before
      compat::deliver(actor, nullptr, caf::make_message_id(),
                      caf::make_message(caf::exit_msg{actor->address(), caf::exit_reason::user_shutdown}), nullptr);
  }
}

void internal::end(const node_core& core, const caf::strong_actor_ptr& actor) {
  caf::scoped_actor self{core.system};
  auto has_ended = std::make_shared<std::atomic<bool>>(false);
  compat::on_termination(actor, [has_ended](const caf::error&) { *has_ended = true; });
  compat::anon_send(caf::actor_cast<carrier_actor>(actor), stop_atom_v);
  core.services->run_actors([has_ended] { return has_ended->load(); });
  self->wait_for(caf::actor_cast<caf::actor>(actor));
}

std::shared_ptr<mem_network> make_mem_network() {
  return std::make_shared<mem_network>();
}

caf::actor_system& internal::system_of(const node_core& core) noexcept {
  return core.system;
}

key_pair internal::new_key(const node_core& core) {
  return core.make_passing_key(core.services->random());
}

expected<std::unique_ptr<node>> node::start(caf::actor_system& system, node_options options) {
  if (!internal::functions_of(caf::type_id_v<tick_atom>))
    return error{errc::bad_config, "Hanse's type ids are not registered; call hanse::init_global_meta_objects() before "
                                   "the actor_system is made, or write CAF_MAIN(hanse::caf_module)"};
  auto core = std::make_shared<node_core>(system);
  auto tuning = options.tuning ? *options.tuning : node_tuning{};
  if (!tuning.environment.random) tuning.environment.random = std::make_shared<system_random>();
  if (tuning.stand_in_router) {
    const auto on_start = std::move(options.on_start);
    HANSE_CHECK(start_without_parts(*core, std::move(options), std::move(tuning)));
    std::unique_ptr<node> started{new node{core}};
    if (on_start) HANSE_CHECK(on_start(*started));
    return started;
  }
  HANSE_CHECK(internal::add_plugin_parts(options));
  HANSE_CHECK(internal::apply_limits(options, tuning));
  HANSE_CHECK(internal::add_relay_tickets(options, tuning));
  internal::add_lan_listeners(options.lan, options.listen);
  HANSE_TRY(auto transports,
            internal::node_transports::make(internal::builtin_transports_for(options, tuning), options, tuning));
  for (const auto& address : options.listen)
    if (is_wildcard(address, transports) && options.advertise.empty() && options.lan.empty())
      return error{errc::bad_config, address + " listens on all addresses, which nobody can dial; say in \"advertise\" "
                                               "which address others use"};
  HANSE_CHECK(internal::open_data_dir(options, tuning));
  auto parts = internal::part_owner::make(core, options, transports, tuning.store || !options.data_dir.empty());
  core->key = options.key ? *options.key : core->make_passing_key(*tuning.environment.random);
  auto self = core->key->identity();
  auto* const loaded = remoting::of(system);
  if (loaded) HANSE_CHECK(loaded->prepare(tuning));
  const auto threads = tuning.environment.threads;
  const auto stop_threads = [](internal::own_threads* unused) { unused->stop(); };
  std::unique_ptr<internal::own_threads, decltype(stop_threads)> until_node_exists{threads.get()};
  HANSE_TRY(auto own, internal::own_system::parse(tuning.own_peers));
  if (!options.sink) options.sink = make_logfmt_sink(stderr);
  core->changes = std::make_shared<internal::change_signal>();
  core->services = std::make_shared<node_services>(system, self, options.log, std::move(options.sink),
                                                   std::move(tuning.environment));
  core->services->on_fatal = std::move(options.on_fatal);
  if (options.limits.memory_bytes != 0) core->services->unsent_answer_bytes_max = options.limits.memory_bytes / 4;
  const auto withdraw = [](internal::node_metrics* metrics) { metrics->withdraw(); };
  std::unique_ptr<internal::node_metrics, decltype(withdraw)> unless_started{&core->services->counters.metrics()};

  if (!core->services->is_simulated() && !runs_by_itself(system))
    return error{errc::bad_config, "a node waits for its actors, and CAF's deterministic fixture does not run them; "
                                   "test nodes in a hanse::test::world"};
  core->memory_bytes = options.limits.memory_bytes;
  core->replaces_middleman = tuning.replaces_middleman || loaded;
  directory_options directory; // before the data is migrated, because the default rule may name an unknown group
  directory.groups = core->groups = std::move(options.groups);
  HANSE_CHECK(set_default_rule(*core, options, std::move(tuning.also_knows), directory));

  using store_impl = store_actor::stateful_impl<store_shell>;
  auto db = tuning.store;
  const bool waits_for_disk = !db && !options.data_dir.empty();
  if (waits_for_disk) {
    const auto check = [&] { return internal::check_before_migration(*core, options, tuning, transports); };
    HANSE_TRY(auto opened, database::open(std::filesystem::path{options.data_dir} / "node.db", check));
    db = std::make_shared<database>(std::move(opened));
    internal::disk_reserve{options.data_dir}.allow();
  }
  const auto spawn_store = [&](const std::shared_ptr<record_store>& of) {
    return waits_for_disk
               ? internal::spawn_on<store_actor, store_impl, caf::detached>(threads, system, of, core->services)
               : internal::spawn_on<store_actor, store_impl>(threads, system, of, core->services);
  };
  if (db && tuning.add_mirror) {
    HANSE_TRY(const auto used, tuning.add_mirror(db, core->services));
    core->has_mirror = used != db;
    if (core->has_mirror) core->clock_store = spawn_store(db);
    db = used;
  }
  core->durable = std::make_shared<internal::durable_engines>(db, core->services->capacity().uncommitted_bytes);
  core->store = spawn_store(db);
  HANSE_TRY(auto stored, ask<std::vector<record>>(*core, core->store, load_atom_v, std::string{advert_table}));
  const auto last = last_advert(stored, self);
  const auto version = next_advert_version(last.version, core->services->now_ms());
  HANSE_TRY(const auto clock, ask<std::vector<record>>(*core, core->store, load_atom_v, std::string{clock_table}));
  const auto changes = adopt_copy(clock, core->services->now_us());
  if (!changes.empty()) HANSE_CHECK(ask<unit>(*core, core->store, write_atom_v, changes));
  const auto incarnation = incarnation_after(last, internal::copied_ms(changes.empty() ? clock : changes),
                                             !changes.empty(), core->services->random());
  core->services->set_incarnation(incarnation);
  HANSE_TRY(auto age, internal::restore_age(*core, last.version, version, !changes.empty()));
  core->catalog = std::make_shared<internal::engine_catalog>();
  HANSE_CHECK(internal::load_name_bindings(*core));
  HANSE_CHECK(internal::load_expelled_nodes(*core));
  for (const auto table : router_tables) {
    if (table == advert_table) continue;
    HANSE_TRY(auto more, ask<std::vector<record>>(*core, core->store, load_atom_v, std::string{table}));
    std::ranges::move(more, std::back_inserter(stored));
  }

  transport_options t;
  tuning.link.ours.protocols.push_back(inner_proofs_protocol);
  tuning.link.ours.protocols.push_back(whole_batches_protocol);
  tuning.link.ours.protocols.push_back(delegations_protocol);
  tuning.link.ours.protocols.push_back(wide_streams_protocol);
  if (core->services->machine().reads_blake3) tuning.link.ours.protocols.push_back(blake3_protocol);
  HANSE_TRY(t.sessions, tuning.sessions ? std::move(tuning.sessions) : tls_sessions(*core->key));
  auto pool = std::move(tuning.pool);
  pool.self = self;
  pool.addresses.schemes.clear();
  pool.addresses.transports = transports.known;
  for (const auto& traits : transports.known) // the schemes of carriers are added when these start
    if (traits.is_stream && tuning.schemes.contains(traits.scheme)) pool.addresses.schemes.emplace(traits.scheme);
  auto reached_at = options.advertise.empty() ? options.listen : options.advertise;
  reached_at.insert(reached_at.end(), options.advertise_too.begin(), options.advertise_too.end());
  const auto is_local = [&transports](const std::string& address) { return !transports.is_public(address); };
  std::erase_if(reached_at, is_local);
  core->data_dir = options.data_dir;
  core->allow_private =
      options.allow_private.value_or(!options.lan.empty() || are_private(reached_at, transports.known));
  pool.addresses.private_ranges = core->allow_private;
  const auto link_timeout_ms = tuning.link.dead_ms;
  t.link = std::move(tuning.link);
  t.link.self = self;
  HANSE_TRY(t.link.ours.id_floor, internal::floor_since_start(*core));
  t.key = core->key;
  t.memory_bytes = options.limits.memory_bytes;
  t.replaces_middleman = core->replaces_middleman;
  t.wires = options.memory ? options.memory->wires : nullptr;
  transports.spawn_hosts(core, t.link.ours.id_floor);
  t.transports = transports;

  auto router = std::make_shared<router_actor>();
  directory.trust = std::move(options.trust);
  directory.share_adverts = tuning.share_adverts;
  directory.flooded_nodes = options.limits.flooded_nodes;
  directory.order_through_others = options.order_through_others;
  directory.ends_at_loss = directory.has_sessions = core->replaces_middleman;
  directory.answer_for_deleted = internal::answer_of_deleted_engine;
  directory.has_disk = db != nullptr;
  directory.incarnation = incarnation;
  directory.created_ms = last.node ? 0 : core->services->now_ms();
  directory.addresses = pool.addresses;
  directory.schemes = std::move(tuning.schemes);
  directory.policies = internal::with_logged_exceptions(std::move(options.routing), core->services);
  if (tuning.adjust_directory) tuning.adjust_directory(directory);
  core->posts = std::make_shared<post_queue>(router);
  core->transport = internal::spawn_on<transport_actor, transport_actor::stateful_impl<transport_shell>>(
      threads, system, core->services, std::move(t), router);
  core->router = internal::spawn_on<router_actor, router_actor::stateful_impl<router_shell>>(
      threads, system, core->services, *core->key, std::move(directory), std::move(pool), stored, core->posts,
      core->transport, core->store, core);
  *router = core->router; // before its first message
  std::unique_ptr<node> result{new node{core}};
  (void)until_node_exists.release();
  result->settings_ = {options.data_dir, options.listen, options.limits};
  result->parts_ = std::move(parts);
  result->parts_->own(transports);
  HANSE_CHECK(internal::start_handles(*core, std::move(own), options.limits.memory_bytes, false));
  if (core->sessions) core->sessions->set_link_timeout(link_timeout_ms);
  if (loaded) loaded->add_node(core);

  node_advert advert{self,
                     version,
                     {},
                     {node_protocol(), monitor_protocol(), unicast_protocol(), internal::release_protocol()},
                     options.name};
  advert.protocols.insert(advert.protocols.end(), options.speaks.begin(), options.speaks.end());
  if (tuning.share_adverts && advert.protocols.size() < protocol_count_max)
    advert.protocols.push_back(lookup_protocol());
  incarnation.add_to(advert.protocols);
  std::vector<std::string> listening;
  for (auto& address : options.listen) {
    HANSE_TRY(listening.emplace_back(), listen_as_before(transports, *core, address, last));
    if (!is_wildcard(address, transports)) advert.addresses.push_back({listening.back(), 1});
  }
  if (!options.advertise.empty()) {
    advert.addresses.clear();
    for (auto& a : options.advertise) advert.addresses.push_back({a, 1});
  }
  for (auto& a : options.advertise_too) advert.addresses.push_back({a, 1});
  std::erase_if(advert.addresses, [&](const weighted_address& a) { return is_local(a.address); });
  if (!options.relay.tickets.empty() && options.advertise.empty()) internal::drop_loopback_addresses(advert.addresses);
  advert.addresses = internal::without_zones(std::move(advert.addresses));
  if (auto fine = check(advert); !fine) return error{errc::bad_config, "the node's advert: " + to_string(fine.error())};
  core->advert = sign(advert, *core->key);
  HANSE_CHECK(ask<unit>(*core, core->router, advertise_atom_v, std::vector<bytes>{core->advert.wire}));
  // Waits until the advert is durable. Otherwise, a ticket could have a higher version than the advert after a crash.
  HANSE_CHECK(ask<unit>(*core, core->store, write_atom_v, std::move(age)));
  HANSE_CHECK(transports.start(*result, false));
  // Keeps the links to nodes that the operator has added before this start, too.
  HANSE_TRY(auto known, result->peers());
  for (auto& p : known)
    if (p.pinned) compat::anon_send(core->router, keep_link_atom_v, p.id, std::string{});
  compat::anon_send(core->router, start_notices(self, std::move(known)));
  HANSE_CHECK(result->parts_->start(*result));
  if (!options.lan.empty() && !core->services->is_simulated()) {
    HANSE_TRY(auto beacon, internal::start_lan_beacon(core, options.lan, listening));
    result->keep_until_stop(std::move(beacon));
  }
  (void)unless_started.release();
  return result;
}

node::~node() {
  stop();
  core_->release_users(); // those that have come after the stop
  if (parts_) parts_->release();
}

bool node::stop() {
  if (std::exchange(stopped_, true)) return !core_->services->has_lost_at_stop();
  if (!parts_) { // see node_tuning::stand_in_router
    compat::anon_send(core_->router, stop_atom_v);
    core_->end_owned();
    caf::anon_send_exit(core_->store, caf::exit_reason::user_shutdown);
    return true;
  }
  core_->release_users();
  parts_->stop_topics();
  internal::end(*core_, caf::actor_cast<caf::strong_actor_ptr>(core_->router));
  core_->end_owned(); // also those that the router does not know of
  parts_->stop_others();
  internal::end(*core_, caf::actor_cast<caf::strong_actor_ptr>(core_->transport));
  internal::end(*core_, caf::actor_cast<caf::strong_actor_ptr>(core_->store));
  if (core_->clock_store) internal::end(*core_, caf::actor_cast<caf::strong_actor_ptr>(core_->clock_store));
  core_->services->counters.metrics().withdraw();
  if (const auto& threads = core_->services->threads()) threads->stop();
  return !core_->services->has_lost_at_stop();
}

void node::keep_until_stop(std::shared_ptr<void> user) {
  core_->add_user(std::move(user));
}

const identity& node::id() const noexcept {
  return core_->services->self;
}

node_services& node::services() const noexcept {
  return *core_->services;
}

const node_advert& node::advert() const noexcept {
  return core_->advert.value;
}

std::string node::ticket() const {
  return to_ticket(core_->advert);
}

expected<identity> internal::add_peer(const node_core& core, std::string_view ticket, bool is_listed) {
  HANSE_TRY(auto advert, parse_ticket(ticket));
  const auto& peer = advert.value.node;
  if (peer == core.services->self) return error{errc::bad_value, "this is the node's own ticket"};
  HANSE_CHECK(check_may_wait());
  compat::anon_send(core.router, put_atom_v, peer, is_listed); // the next answer shows that this is done
  HANSE_CHECK(ask<std::uint64_t>(core, core.router, learn_atom_v, identity{}, std::vector<bytes>{advert.wire}));
  compat::anon_send(core.router, keep_link_atom_v, peer, std::string{});
  return peer;
}

expected<identity> node::add(std::string_view ticket) {
  std::string given{ticket};
  if (const auto known = identity::parse(ticket)) {
    HANSE_TRY(const auto adverts, ask<std::vector<bytes>>(*core_, core_->router, get_advert_atom_v, *known));
    if (adverts.empty())
      return error{errc::not_found,
                   "no node " + to_short_string(*known) +
                       " has been connected to this one; give the ticket that `hanse node status` prints there"};
    HANSE_TRY(const auto advert, decode_node_advert(adverts.front()));
    given = to_ticket(advert);
  }
  HANSE_TRY(const auto peer, internal::add_peer(*core_, given, false));
  HANSE_CHECK(internal::set_expelled(*core_, peer, false));
  return peer;
}

expected<unit> node::forget(const identity& peer) {
  HANSE_CHECK(ask<unit>(*core_, core_->router, remove_atom_v, peer, false));
  return ask<unit>(*core_, core_->store, write_atom_v, std::vector<record>{}); // a crash must not bring the peer back
}

expected<std::string> node::address_of(const identity& engine) const {
  const auto& addresses = advert().addresses;
  if (addresses.empty())
    return error{errc::not_found, "this node has no address that others could dial; give it one with the option "
                                  "--hanse.listen or with node_options::listen"};
  return to_text(engine_address{engine, id(), internal::address_for_strangers(addresses)});
}

expected<identity> internal::dial_engine(const node_core& core, std::string_view address) {
  HANSE_TRY(auto where, parse_engine_address(address));
  core.handles->note_host(where.engine, where.node);
  if (where.node == core.services->self) return where.engine;
  core.proxies->dials.begin(where.engine, where.node);
  compat::anon_send(core.router, keep_link_atom_v, where.node, where.at);
  return where.engine;
}

expected<std::vector<std::pair<identity, bytes>>> internal::ask_group(const node_core& core, const identity& group,
                                                                      std::string_view protocol, expected<bytes> body,
                                                                      std::uint32_t ttl_ms) {
  if (!body) return body.error();
  HANSE_TRY(auto spoken, parse_protocol_id(protocol));
  auto p = note_to(core.services->self, group, spoken, shared_bytes{std::move(*body)}, ttl_ms);
  p.message.kind = message_kind::ask;
  HANSE_CHECK(check_may_wait());
  auto answered = post_to(core, std::move(p));
  core.services->run_actors(
      [&answered] { return answered.wait_for(std::chrono::seconds{0}) == std::future_status::ready; });
  const auto a = answered.get();
  if (a.fault) return error{a.fault->code, a.fault->detail};
  std::vector<std::pair<identity, bytes>> all;
  for (const auto& one : a.all) all.emplace_back(one.from, to_bytes(one.body.view()));
  return all;
}

void internal::run_in(const caf::strong_actor_ptr& self, std::function<void()> work) {
  // CAF 1.2 never destroys the function of an action that throws.
  auto action = caf::make_action([work = std::move(work)]() mutable { std::exchange(work, {})(); });
  compat::deliver(self, nullptr, caf::make_message_id(), caf::make_message(std::move(action)), nullptr);
}

void internal::run_in_background(caf::actor_system& system, std::function<void()> work) {
  system.spawn<caf::detached>([work = std::move(work)](caf::event_based_actor*) { work(); });
}

expected<identity> internal::host_engine(const std::shared_ptr<node_core>& shared, const caf::strong_actor_ptr& engine,
                                         const engine_interface& interface, engine_options options, hosting how,
                                         std::function<caf::strong_actor_ptr()> again,
                                         const std::shared_ptr<durable_engine>& durable,
                                         std::shared_ptr<const engine_access> inherited) {
  auto& core = *shared;
  if (!options.key) options.key = new_key(core);
  if (options.protocols.empty()) options.protocols = internal::protocols_of(interface);
  const auto id = options.key->identity();
  engine_advert advert{id, core.services->self, 1, options.protocols, options.name};
  if (durable) advert.protocols.push_back(durable_protocol());
  if (auto fine = check(advert); !fine)
    return error{errc::bad_config, "the engine's advert: " + to_string(fine.error())};
  HANSE_TRY(const auto unsafe, internal::check_types(interface.handlers));
  const auto is_ours = [](const protocol_id& p) { return p.name.starts_with("hanse."); };
  if (!unsafe.empty() &&
      std::ranges::none_of(options.protocols, is_ours)) // the engine may have handlers that only local actors use
    core.services->log(log_level::warning, "types_cannot_travel", {{"engine", options.name}, {"types", unsafe}});
  HANSE_TRY(auto access, how == hosting::waits ? access_with_earlier_rules(core, options, interface.handlers)
                                               : access_of(core, {options.callers, options.handler_callers}, id,
                                                           options.serves, interface.handlers));
  if (inherited) access = std::move(inherited);
  engine_entry e{id,
                 options.name,
                 options.type,
                 *options.key,
                 std::move(options.protocols),
                 make_gateway(core, engine, interface.handlers, id,
                              {options.supervisors, how == hosting::leased, durable, options.key, access,
                               options.refuses_late_requests}),
                 engine,
                 options.advert_version,
                 std::move(options.serves)};
  e.is_leased = how == hosting::leased;
  e.reads_call_headers = true;
  e.figures = figures_behind(e.gateway.as<caf::strong_actor_ptr>());
  e.access = access;
  e.supervisors = std::move(options.supervisors);
  if (durable) durable->describe(e);
  if (again)
    e.restart = [core = std::weak_ptr{shared}, id, gateway = e.gateway, again = std::move(again),
                 durable]() -> receiver {
      const auto alive = core.lock();
      const auto unhosted = alive ? begin_hosting(alive->system) : nullptr;
      const auto next = alive ? again() : nullptr;
      if (!next) return {};
      alive->services->log(log_level::warning, "engine_restarted", {{"engine", to_short_string(id)}});
      alive->set_local(id, next);
      compat::deliver(gateway.as<caf::strong_actor_ptr>(), nullptr, caf::make_message_id(), caf::make_message(next),
                      nullptr);
      if (durable) durable->machine()->start();
      return next;
    };
  if (how == hosting::waits)
    HANSE_CHECK(tell_router(core, add_engine_atom_v, std::move(e)));
  else
    compat::anon_send(core.router, add_engine_atom_v, std::move(e));
  core.set_local(id, engine);
  core.catalog->add_name(core, options.name, id);
  if (auto* turn = internal::current_turn(); turn && how == hosting::returns_at_once)
    adopt_child(*turn, shared, id, options.name, engine, durable);
  else if (durable)
    durable->machine()->start();
  return id;
}

expected<engine_entry> node::release(const identity& engine, bool moves) {
  auto reason = moves ? error{} : error{errc::engine_down, "stopped"};
  const auto durable = core_->durable->find(engine);
  if (durable) HANSE_CHECK(internal::drain(*core_, *durable));
  auto entry = ask<engine_entry>(*core_, core_->router, remove_engine_atom_v, engine, reason);
  if (entry) core_->forget_local(engine, entry->engine.as<caf::strong_actor_ptr>());
  if (!durable) return entry;
  durable->machine()->close();
  HANSE_CHECK(internal::drain(*core_, *durable));
  return entry;
}

expected<unit> node::register_service(const std::string& protocol, const service_actor& service) {
  return ask<unit>(*core_, core_->router, add_service_atom_v, protocol,
                   caf::actor_cast<caf::strong_actor_ptr>(service));
}

expected<unit> node::register_carrier(const std::string& scheme, const carrier_actor& carrier) {
  return ask<unit>(*core_, core_->router, add_carrier_atom_v, scheme, caf::actor_cast<caf::strong_actor_ptr>(carrier));
}

answer_future node::send(post p) {
  if (!p.message.source) p.message.source = id();
  return post_to(*core_, std::move(p));
}

expected<std::vector<peer_info>> node::peers() {
  return ask<std::vector<peer_info>>(*core_, core_->router, list_peers_atom_v);
}

expected<std::vector<engine_info>> node::engines() {
  return ask<std::vector<engine_info>>(*core_, core_->router, list_engines_atom_v, id());
}

expected<std::vector<engine_entry>> node::local_engines() {
  return ask<std::vector<engine_entry>>(*core_, core_->router, list_hosted_atom_v);
}

expected<route_explanation> node::why(const identity& destination, const routing_preferences& routing,
                                      const transport_preferences& transport, std::uint32_t ttl_ms,
                                      const protocol_id& protocol) {
  return ask<route_explanation>(*core_, core_->router, explain_atom_v,
                                route_request{destination, routing, transport, 0, 0, ttl_ms, 0, {}, protocol});
}

expected<unit> node::set_trust(const identity& id, std::uint8_t trust) {
  return ask<unit>(*core_, core_->router, set_trust_atom_v, id, trust);
}

} // namespace hanse
