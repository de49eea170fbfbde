// See handle_table.hpp.
#include "hanse/actors/engine/handles/handle_table.hpp"

#include "hanse/actors/base/internal/sinks.hpp"
#include "hanse/actors/caf_private/internal/hidden_fields.hpp"
#include "hanse/actors/engine/bodies/error_encoding.hpp"
#include "hanse/actors/engine/handles/local_engines.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"
#include "hanse/transport/router/router_scope.hpp"
#include "hanse/transport/router/watch_table.hpp"

#include <caf/actor_registry.hpp>
#include <caf/uri.hpp>

namespace hanse::internal {
namespace {

/// A search for unused proxies looks at no more than this many entries for each proxy that was asked for.
constexpr std::size_t entries_searched_per_request = 64;
/// See handle_rules::sweeps_early. Shorter: more requests still wait for their answers.
constexpr time_ms second_sweep_ms = 20;

std::uint64_t next_epoch() {
  static std::atomic<std::uint64_t> last{0};
  return ++last;
}

remote_actor& as_remote(const caf::strong_actor_ptr& handle) {
  return *static_cast<remote_actor*>(handle->get());
}

/// Whether it has a monitor or a link. None if that is changing right now.
std::optional<bool> is_observed(const caf::strong_actor_ptr& handle) {
  const auto count = as_remote(handle).attachments();
  if (!count) return std::nullopt;
  return *count > as_remote(handle).registry_attachments;
}

/// Whether an engine of this process has one of these handlers with other type ids, as a class of another plug-in has.
/// Such an engine understands only encoded messages.
bool has_other_ids(const caf::strong_actor_ptr& engine, std::span<const handler_types> wanted) {
  const auto own = engine_info_of(engine).handlers;
  return own.data() != wanted.data() && std::ranges::any_of(wanted, [&](const handler_types& h) {
           const auto is_same = [&](const auto& x) { return x.arguments == h.arguments && x.results == h.results; };
           const auto is_alike = [&](const auto& x) { return (x.name & UINT32_MAX) == (h.name & UINT32_MAX); };
           return std::ranges::none_of(own, is_same) && std::ranges::any_of(own, is_alike);
         });
}

bool is_live(const caf::strong_actor_ptr& handle) {
  return !as_remote(handle).has_ended() && !as_remote(handle).is_ending;
}

caf::node_id node_id_named(const std::string& name) {
  return caf::make_node_id(*caf::make_uri("hanse:" + name));
}

template <class Entry, class F>
void for_each_live(const Entry& e, F f) {
  for (const auto* group : {&e.shared, &e.with_options})
    for (const auto& [source, handle] : *group)
      if (is_live(handle)) f(handle);
}

} // namespace

bool handle_table::entry::is_current(const caf::strong_actor_ptr& handle) const {
  return is_live(handle) && (!host || (is_live(host) && handle->id() == id && handle->node() == node));
}

bool handle_table::entry::had_other_home(const std::optional<actor_home>& home) const {
  return home && home_node && (home->id != id || home->process != node);
}

void handle_table::entry_index::add(const key& k, const entry& e) {
  actors.emplace(e.id, e.node, k);
  if (!e.host && !k.claimed_by && !k.address.ref) nodes.emplace(e.node, k);
  if (e.host && e.home_node) homes[{e.node, e.home_node, as_remote(e.host).serial}].insert(k);
}

void handle_table::entry_index::remove(const key& k, const entry& e) {
  actors.erase({e.id, e.node, k});
  nodes.erase({e.node, k});
  const auto home = e.host ? homes.find({e.node, e.home_node, as_remote(e.host).serial}) : homes.end();
  if (home == homes.end()) return;
  home->second.erase(k);
  if (home->second.empty()) homes.erase(home);
}

const handle_table::entry_index& handle_table::index() {
  if (index_) return *index_;
  index_ = std::make_unique<entry_index>();
  for (const auto& [k, e] : remotes_) index_->add(k, e);
  return *index_;
}

handle_table::entry_map::iterator handle_table::erase(entry_map::iterator listed) {
  if (index_) index_->remove(listed->first, listed->second);
  return remotes_.erase(listed);
}

handle_table::handle_table(proxy_context& context, node_core& core, handle_rules rules)
    : context_(context), system_(core.system), core_(core.weak_from_this()), services_(core.services),
      router_(core.router), rules_(std::move(rules)), epoch_(next_epoch()), renewed_ms_(services_->now_ms()) {}

// --- from addresses to handles ---

expected<caf::strong_actor_ptr> handle_table::handle_of(const actor_address& address, const engine_interface* interface,
                                                        const identity& source, const remote_options& options,
                                                        const identity& peer, lineage named, handle_origin origin) {
  const bool is_plain = options == remote_options{};
  const usage use{source, without_own(std::move(named))};
  caf::actor_id same_as = 0;
  if (const auto core = core_.lock()) {
    caf::strong_actor_ptr own;
    if (address.ref && address.at == services_->self) own = actor_of(address.ref);
    if (is_plain && !address.ref) own = core->local(address.at);
    // What a durable engine sends or answers must wait for its commit, so it never takes the direct way.
    if (own && !core->is_durable(source) && !core->is_durable(address.at)) {
      if (!use.second && !(interface && has_other_ids(own, interface->handlers))) {
        services_->has_direct_handles = true;
        return own;
      }
      same_as = own->id();
    }
  }
  origin.needs_router |= same_as != 0 || is_durable(source);
  caf::strong_actor_ptr handle;
  handles dropped;
  {
    const table_lock guard{mutex_};
    if (const auto known = remotes_.find({address});
        is_plain && known != remotes_.end() && !known->second.had_other_home(home_of({address}, origin)))
      for (auto [i, end] = known->second.shared.equal_range(use); i != end && !handle; ++i)
        if (known->second.is_current(i->second) && (same_as == 0 || i->second->id() == same_as) &&
            context_.channels->fits(as_remote(i->second), origin))
          handle = i->second;
    if (!handle && !has_capacity_for(peer, dropped))
      return error{errc::table_full, "too many handles are still in use" + remote_shares_.largest_user_in_words()};
    if (!handle) handle = add(guard, {address}, use, options, peer, origin, same_as);
  }
  hold_now(handle);
  as_remote(handle).note_arrival();
  if (interface) as_remote(handle).learn(*interface);
  return handle;
}

void handle_table::hold_now(const caf::strong_actor_ptr& sender) {
  const auto& address = as_remote(sender).where;
  const mutex_lock guard{mutex_};
  const auto known = remotes_.find({address});
  if (known == remotes_.end() || known->second.is_held) return;
  references_by_node holds;
  begin_holding(address, known->second, holds);
  tell(call_kind::hold, holds);
}

caf::strong_actor_ptr handle_table::sender_of(std::optional<actor_address> address, const caller_info& who,
                                              const identity& receiver, const caf::weak_actor_ptr& gateway,
                                              const provenance& from, connection* came_in) {
  if (address && !address->at) address->at = who.id;
  const usage use{receiver, address ? without_own(from.of(address->at)) : lineage{}};
  const bool is_proven = address && proves_sender(*address, who, use.second);
  const key k{address.value_or(actor_address{}), is_proven ? identity{} : who.id};
  const auto origin = handle_origin::of_message(came_in);
  handles dropped;
  const table_lock guard{mutex_};
  if (const auto known = remotes_.find(k); known != remotes_.end() && !known->second.had_other_home(home_of(k, origin)))
    for (auto [i, end] = known->second.shared.equal_range(use); i != end; ++i)
      if (known->second.is_current(i->second) && context_.channels->fits(as_remote(i->second), origin) &&
          as_remote(i->second).speak_for(who, gateway))
        return i->second;
  const auto& peer = who.node ? who.node : who.id;
  if (has_capacity_for(peer, dropped) && rules_.ends_at_loss && address == actor_address{who.id}) hosts_[who.id] = peer;
  auto sender = add(guard, k, use, {}, peer, origin);
  as_remote(sender).speak_for(who, gateway);
  return sender;
}

/// Whether the sender that a message names may be equal to that actor's handles. A reference is proof that the signer
/// knows the actor. With hanse::remoting that is not enough, because programs grant rights by a sender's `node()`.
bool handle_table::proves_sender(const actor_address& sender, const caller_info& who, const lineage& named) const {
  if (sender.at == who.id) return true;
  if (!rules_.ends_at_loss) return static_cast<bool>(sender.ref);
  auto& channels = *context_.channels;
  if (!named && channels.is_own(who.node)) return true;
  if (!sender.ref) return false;
  if (sender.at == who.node || (!named && who.node == services_->self)) return true;
  return sender.at != services_->self && !channels.has_own_peers();
}

/// The program can sign for all its engines anyway.
lineage handle_table::without_own(lineage named) const {
  if (!named) return {};
  const auto core = core_.lock();
  std::erase_if(named.namers, [&](const party& namer) {
    if (namer.node != services_->self) return context_.channels->is_own(namer.node);
    return namer.id == namer.node || (core && core->local(namer.id));
  });
  return named ? named : lineage{};
}

void handle_table::note_host(const identity& engine, const identity& node) {
  if (!rules_.ends_at_loss) return;
  const mutex_lock guard{mutex_};
  hosts_[engine] = node;
  context_.plan_sweep();
}

/// Returns none for a local `node()`. An engine whose node is not known stands for that node.
identity handle_table::host_of(const actor_address& address) const {
  if (!rules_.ends_at_loss || address.at == services_->self) return {};
  for (const auto* hosts : {&hosts_, &earlier_hosts_})
    if (const auto host = hosts->find(address.at); host != hosts->end()) return host->second;
  return address.at;
}

std::optional<actor_home> handle_table::home_of(const key& k, const handle_origin& origin) const {
  auto home = origin.came_in && !k.claimed_by ? origin.came_in->home_of(k.address) : std::nullopt;
  // A proxy with the id of another node's actor in this process would take that actor's place in CAF's registry.
  return home && home->process == system_.node() && home->node != services_->self ? std::nullopt : home;
}

/// Returns the `node()` of a sender of which only the signer is known.
caf::node_id handle_table::node_of_unproven(const identity& signer) const {
  if (!rules_.ends_at_loss || signer == services_->self) return system_.node();
  const auto core = core_.lock();
  return core && core->local(signer) ? system_.node() : node_id_named(to_string(signer));
}

/// Gives an entry the id and the `node()` of its next proxies.
void handle_table::identify(const table_lock& lock, const key& k, entry& e, const identity& peer,
                            const std::optional<actor_home>& home) {
  const auto& [at, ref] = k.address;
  const bool is_here = at == services_->self;
  const auto own = is_here && !k.claimed_by ? references_.actor_of(ref) : nullptr; // it has come back as a sender
  e.id = own ? own->id() : system_.next_actor_id() + (rules_.ends_at_loss ? first_alias : 0);
  e.node = system_.node();
  e.host = nullptr;
  e.home_node = own ? at : identity{};
  if (own || !rules_.ends_at_loss) return;
  if (home && !ref) hosts_[at] = home->node;
  find_host(lock, k, e, peer);
  if (home) {
    e.id = home->id;
    e.node = home->process;
    e.home_node = home->node;
  } else if (k.claimed_by && (!at || e.node == system_.node() || context_.channels->has_own_peers())) {
    e.node = node_of_unproven(peer);
  } else if (is_here && ref) { // no actor here has that reference
    e.node = node_id_named(to_string(at));
  }
}

/// Gives an entry the proxy of its node, and that proxy's `node()`.
void handle_table::find_host(const table_lock& lock, const key& k, entry& e, const identity& peer) {
  const key host{{host_of(k.address)}};
  if (!host.address.at) return;
  if (host == k) {
    const auto c = context_.channels->connection_to(k.address.at);
    e.node = c && c->is_own ? c->process() : caf::node_id{};
    if (!e.node) e.node = node_id_named(to_string(k.address.at) + '/' + std::to_string(e.id - first_alias));
  } else {
    for (auto* hosts : {&hosts_, &earlier_hosts_}) hosts->erase(host.address.at); // a node has no host
    if (const auto known = remotes_.find(host); known != remotes_.end() && !known->second.host)
      for_each_live(known->second, [&e](const auto& handle) { e.host = handle; });
    if (!e.host) e.host = add(lock, host, {services_->self, {}}, {}, peer, {.needs_router = true});
    e.node = e.host->node();
  }
  references_by_node none;
  if (!k.address.ref) begin_holding(k.address, e, none); // a watch notices only the restarts after its beginning
}

caf::strong_actor_ptr handle_table::proxy_of_node(const caf::node_id& node) {
  caf::strong_actor_ptr found;
  mutex_lock guard{mutex_};
  const auto& nodes = index().nodes;
  for (auto i = nodes.lower_bound({node, key{}}); i != nodes.end() && i->first == node; ++i)
    for_each_live(remotes_.at(i->second), [&found](const auto& handle) { found = handle; });
  guard.unlock();
  if (found || !node) return found;
  // A program may have sent its `system.node()`. Any peer can claim that value, so an own one comes first.
  auto candidates = context_.channels->connections();
  std::stable_partition(candidates.begin(), candidates.end(), [](const auto& s) { return s->is_own.load(); });
  const auto s = std::ranges::find(candidates, node, [](const auto& candidate) { return candidate->process(); });
  if (s == candidates.end() || !(*s)->is_own) found = host_of_home(node);
  if (found || s == candidates.end()) return found;
  auto handle = handle_of({(*s)->peer}, nullptr, services_->self, {}, {}, {}, {.needs_router = true});
  return handle && !(*s)->has_ended() ? std::move(*handle) : nullptr;
}

/// Finds a process of which this node has only heard, with a handle from an own peer.
caf::strong_actor_ptr handle_table::host_of_home(const caf::node_id& process) {
  const mutex_lock guard{mutex_};
  const auto& homes = index().homes;
  for (auto i = homes.lower_bound({process, identity{}, 0}); i != homes.end() && std::get<0>(i->first) == process;
       ++i) {
    const auto& e = remotes_.at(*i->second.begin()); // the others have the same host
    if (!is_live(e.host)) continue;
    const auto c = context_.channels->connection_to(e.home_node);
    const auto present = c ? c->process() : caf::node_id{};
    if (!present || present == process) return e.host;
  }
  return nullptr;
}

void handle_table::note_call(const actor_address& caller, const identity& callee) {
  const mutex_lock guard{mutex_};
  calls_[{caller, callee}] = services_->now_ms() + reference_grace_ms;
}

lineage handle_table::next_hop(lineage named, const actor_address& receiver) {
  named = without_own(std::move(named));
  if (!named) return named;
  const mutex_lock guard{mutex_};
  const auto was_called = [&](const party& namer) HANSE_REQUIRES(mutex_) {
    const auto call = calls_.find({receiver, namer.id});
    if (call == calls_.end() || call->second <= services_->now_ms()) return false;
    call->second = services_->now_ms() + reference_grace_ms;
    return true;
  };
  named.hops = std::ranges::all_of(named.namers, was_called) ? 0 : named.hops + 1;
  return named;
}

/// Returns whether the share of `peer` allows another proxy. If it does not, unused proxies are dropped first, but so
/// seldom that a peer cannot make each of its messages cost a search. The caller destroys `dropped` without the lock.
bool handle_table::has_capacity_for(const identity& peer, handles& dropped) {
  ++requests_since_search_;
  if (context_.channels->is_own(peer) || remote_shares_.has_room(peer)) return true;
  if (requests_since_search_ * entries_searched_per_request < remote_shares_.used()) return false;
  requests_since_search_ = 0;
  for (auto i = remotes_.begin(); i != remotes_.end();) {
    auto& e = i->second;
    drop_unused(e, dropped);
    i = e.shared.empty() && e.with_options.empty() && !e.is_held ? erase(i) : std::next(i);
  }
  return remote_shares_.has_room(peer);
}

/// Makes a proxy. It is not listed if the node has stopped or the share of `peer` is used up. Then it only
/// carries answers. With `same_as`, it is equal to that local actor.
caf::strong_actor_ptr handle_table::add(const table_lock& lock, const key& k, const usage& use,
                                        const remote_options& options, const identity& peer, handle_origin origin,
                                        caf::actor_id same_as) {
  const bool ends_at_loss = rules_.ends_at_loss && !is_durable(use.first);
  auto in_effect = options;
  in_effect.reliable = in_effect.reliable || ends_at_loss;
  const auto make = [&](const caf::node_id& node, caf::actor_id id, const actor_address& address, const identity& host,
                        const handle_origin& from) {
    auto handle = compat::make_proxy_at<remote_actor>(system_, node, id, context_.shared_from_this(), address,
                                                      use.first, in_effect, use.second, ends_at_loss);
    as_remote(handle).set_channel(context_.channels->open(lock, as_remote(handle), host, from));
    return handle;
  };
  const bool is_charged = !context_.channels->is_own(peer);
  if (is_closed_ || (is_charged && !remote_shares_.take(peer)))
    return make(node_of_unproven(peer ? peer : services_->self), system_.next_actor_id(),
                is_closed_ ? k.address : actor_address{}, {}, {.needs_router = true});
  auto& e = remotes_[k];
  bool has_current = false;
  for_each_live(e, [&](const auto& handle) { has_current |= e.is_current(handle); });
  // A program tells the late `down` of an earlier handle by its address. The actor of a reference never comes back.
  const bool is_new_incarnation =
      rules_.ends_at_loss && !has_current && (!k.address.ref || (e.host && !is_live(e.host)));
  const auto home = home_of(k, origin);
  if (e.id == 0 || is_new_incarnation || (home && !has_current) || e.had_other_home(home)) {
    if (index_) index_->remove(k, e);
    identify(lock, k, e, peer, home);
    if (index_) index_->add(k, e);
  }
  const auto& host = e.host ? as_remote(e.host).where.at : k.address.at;
  auto handle = same_as != 0 ? make(system_.node(), same_as, k.address, host, origin)
                             : make(e.node, e.id, k.address, host, origin);
  as_remote(handle).home_node = same_as != 0 ? services_->self : e.home_node;
  if (is_charged) as_remote(handle).charged_to = peer;
  (options == remote_options{} ? e.shared : e.with_options).emplace(use, handle);
  has_new_proxies_ = rules_.sweeps_early;
  context_.plan_sweep(rules_.sweeps_early ? 0 : call_port::sweep_delay_ms);
  return handle;
}

/// A durable engine would store its reliable messages, and repeat them for days. So its handles keep their own rules.
bool handle_table::is_durable(const identity& source) const {
  const auto core = core_.lock();
  return !core || core->is_durable(source);
}

void handle_table::begin_holding(const actor_address& address, entry& e, references_by_node& holds) {
  e.is_held = true;
  if (address.ref) holds[address.at].push_back(address.ref);
  watch_of(address.at);
}

handle_table::watch& handle_table::watch_of(const identity& at) {
  const auto [watched, is_new] = watches_.try_emplace(at);
  if (is_new) compat::anon_send(router_, watch_engine_atom_v, at);
  return watched->second;
}

std::vector<caf::strong_actor_ptr> handle_table::equals_of(const caf::strong_actor_ptr& sender) {
  handles all;
  const mutex_lock guard{mutex_};
  if (const auto known = remotes_.find({as_remote(sender).where});
      known != remotes_.end() && known->second.id == sender->id())
    for_each_live(known->second, [&](const auto& handle) {
      if (!known->second.host || handle->id() == sender->id()) all.push_back(handle);
    });
  return all.empty() ? handles{sender} : all;
}

caf::strong_actor_ptr handle_table::actor_of(const reference& ref) {
  const mutex_lock guard{mutex_};
  return references_.actor_of(ref);
}

// --- from handles to addresses ---

std::optional<actor_address> handle_table::address_of_sender(const caf::strong_actor_ptr& sender) {
  if (!sender || is_sink(sender)) return std::nullopt; // a sink lasts for one call, and needs no reference
  if (const auto* remote = remote_actor::of(sender))
    return remote->where.at ? std::optional{remote->where} : std::nullopt;
  if (const auto engine = engine_info_of(sender); engine.is_engine()) return actor_address{engine.who.id};
  return give_reference(sender);
}

actor_address handle_table::give_reference(const caf::strong_actor_ptr& actor) {
  const mutex_lock guard{mutex_};
  if (is_closed_) return {};
  context_.plan_sweep();
  return {services_->self, references_.give(actor, services_->now_ms(), services_->random())};
}

expected<actor_address> handle_table::lease_engine(const caf::strong_actor_ptr& actor,
                                                   const engine_interface& interface,
                                                   std::shared_ptr<const engine_access> parent,
                                                   std::string_view handler, const identity& guest) {
  if (const auto id = engine_info_of(actor).who.id) {
    compat::anon_send(router_, handle_sent_atom_v, id);
    return actor_address{id};
  }
  const auto core = core_.lock();
  if (!core) return error{errc::cancelled, "the node has stopped"};
  if (!parent) {
    HANSE_TRY(parent, rules_.default_access(*core));
  }
  auto rules = parent ? parent->for_child(handler, guest) : nullptr;
  HANSE_TRY(const auto id, host_engine(core, actor, interface, {}, hosting::leased, {}, {}, std::move(rules)));
  return actor_address{id};
}

std::shared_ptr<const engine_access> handle_table::rules_of(const caf::strong_actor_ptr& sender,
                                                            const identity& source) const {
  auto rules = engine_info_of(sender).rules;
  if (const auto core = core_.lock(); core && !rules) rules = engine_info_of(core->local(source)).rules;
  return rules ? rules->access : nullptr;
}

/// An engine that is the end of a stream also has a reference, which only that stream may use. An actor whose reference
/// has expired gets another one. So several addresses can have one identity.
actor_address handle_table::address_of_unregistered(const caf::node_id& node, caf::actor_id id, bool is_stream_end,
                                                    bytes* homes) {
  const bool is_local = node == system_.node();
  const mutex_lock guard{mutex_};
  actor_address address{services_->self, is_local ? references_.reference_of(id) : reference{}};
  auto home_node = is_local ? services_->self : identity{};
  int best_rank = 0;
  const auto& actors = index().actors;
  for (auto i = address.ref ? actors.end() : actors.lower_bound({id, node, key{}}); i != actors.end(); ++i) {
    const auto& [listed_id, listed_node, k] = *i;
    if (listed_id != id || listed_node != node) break;
    if (is_local && !k.address.at) continue;
    const auto& e = remotes_.at(k);
    bool has_live = false;
    for_each_live(e, [&has_live](const auto&) { has_live = true; });
    const int rank = 1 + (has_live ? 2 : 0) + (static_cast<bool>(k.address.ref) == is_stream_end ? 1 : 0);
    if (rank <= best_rank) continue;
    best_rank = rank;
    address = k.address;
    home_node = e.home_node;
  }
  if (best_rank == 0 && !address.ref) services_->random().fill(address.ref.bytes);
  if (homes && home_node) append_home(*homes, address, {home_node, node, id}, system_.node());
  return address;
}

/// A durable engine outlives its actor, and so do its handles. So it has no home to tell.
void handle_table::tell_home(bytes& homes, const actor_address& address, const caf::strong_actor_ptr& actor) {
  const auto* proxy = remote_actor::of(actor);
  if (!proxy && !address.ref && is_durable(address.at)) return;
  const auto node = proxy ? proxy->home_node : address.ref ? address.at : engine_info_of(actor).who.node;
  if (!node) return;
  append_home(homes, address, {node, actor->node(), actor->id()}, system_.node());
  if (proxy || actor->node() != system_.node()) return;
  const mutex_lock guard{mutex_};
  if (!named_.contains(actor->id())) newly_named_.try_emplace(actor->id(), actor.get());
}

void handle_table::register_named() {
  mutex_lock guard{mutex_};
  const auto named = std::exchange(newly_named_, {});
  guard.unlock();
  for (const auto& [id, weak] : named) {
    const auto actor = weak.lock();
    const bool is_registered = system_.registry().get(id) != nullptr;
    guard.lock();
    // The program may have registered the actor itself, which then stays until it ends.
    const bool is_ours = actor && !is_closed_ && (pins_.erase(id) != 0 || !is_registered);
    if (is_ours) named_.try_emplace(id, weak);
    if (is_ours) context_.plan_sweep();
    guard.unlock();
    if (is_ours) system_.registry().put(id, actor);
  }
}

lineage handle_table::lineage_in_use(const actor_address& address, caf::actor_id id,
                                     const caf::strong_actor_ptr& registered) {
  lineage all;
  const mutex_lock guard{mutex_};
  for (auto i = remotes_.lower_bound({address}); i != remotes_.end() && i->first.address == address; ++i)
    for (const auto& [use, handle] : i->second.shared) {
      // This table, the registry under the serial, the registry under the id and the caller hold references, too.
      const std::size_t idle_refs = 1 + pins_.count(as_remote(handle).serial) + (handle == registered ? 2 : 0);
      if (handle->id() == id && compat::handle_count(handle) > idle_refs) all.add(as_remote(handle).use());
    }
  return all;
}

void handle_table::pin(caf::actor_id key) {
  if (rules_.shares_registry) return;
  const auto is_registered = system_.registry().get(key) != nullptr;
  const mutex_lock guard{mutex_};
  if (is_registered && !pins_.contains(key)) return; // by the program
  pins_[key] = services_->now_ms() + reference_grace_ms;
  context_.plan_sweep();
}

// --- what other nodes and the router report ---

void handle_table::hold(const identity& node, std::span<const reference> refs) {
  const bool is_own = context_.channels->is_own(node);
  for (const auto& ref : refs) {
    mutex_lock guard{mutex_};
    const auto held = references_.hold(ref, node, is_own, services_->now_ms());
    guard.unlock();
    if (held.reason) context_.channels->send_down(node, ref, *held.reason);
    if (!held.to_follow) continue;
    compat::on_termination(held.to_follow, [this, weak = context_.weak_from_this(), ref](const caf::error& reason) {
      const auto context = weak.lock();
      if (!context) return;
      mutex_lock ending{mutex_};
      const auto holders = references_.ended(ref, reason, services_->now_ms());
      ending.unlock();
      for (const auto& holder : holders) context->channels->send_down(holder, ref, reason);
    });
  }
}

void handle_table::release(const identity& node, std::span<const reference> refs) {
  const mutex_lock guard{mutex_};
  for (const auto& ref : refs) references_.release(ref, node, services_->now_ms());
}

/// Returns the proxies at an engine or node that have not ended and are selected.
template <class Predicate>
handle_table::handles handle_table::select(const identity& at, Predicate is_selected) {
  handles selected;
  for (auto i = remotes_.lower_bound({{at}}); i != remotes_.end() && i->first.address.at == at; ++i)
    for_each_live(i->second, [&](const auto& handle) {
      if (is_selected(i->second, handle)) selected.push_back(handle);
    });
  return selected;
}

bool handle_table::awaits_way_to(const identity& at) {
  return !select(at, [](entry&, const auto& handle) { return as_remote(handle).own_channel().awaits_way(); }).empty();
}

void handle_table::down(const actor_address& address, const caf::error& reason, compat::host_type* host) {
  handles ending;
  {
    const mutex_lock guard{mutex_};
    for (auto i = remotes_.lower_bound({address}); i != remotes_.end() && i->first.address == address; ++i) {
      i->second.is_held = false;
      for_each_live(i->second, [&](const auto& handle) { ending.push_back(handle); });
    }
  }
  for (const auto& handle : ending) as_remote(handle).end(reason, {}, host); // its node still answers their requests
}

void handle_table::gone(const std::vector<engine_gone>& ends, compat::host_type* host) {
  std::vector<handles> ending;
  mutex_lock guard{mutex_};
  for (const auto& end : ends) {
    watches_.erase(end.engine);
    // The connections have seen this report first. So this one is a later one, or goes through another node.
    // The router knows only the direct link, so a peer may still know another way.
    if (context_.channels->connection_to(end.engine) ||
        (end.why.code == errc::unreachable && awaits_way_to(end.engine))) {
      ending.emplace_back();
      continue;
    }
    const bool has_restarted = end.may_return && end.why.code == errc::engine_down;
    ending.push_back(select(end.engine, [has_restarted](entry& e, const auto& handle) {
      e.is_held = false;
      auto& remote = as_remote(handle);
      if (remote.own_channel().connected()) return false;
      remote.own_channel().receiver_may_have_changed();
      // The next `hold` finds out about a reference. A handle that nobody monitors goes on with the new engine.
      remote.is_ending =
          !has_restarted || (!remote.where.ref && (remote.ends_at_loss || is_observed(handle).value_or(true)));
      return remote.is_ending;
    }));
  }
  guard.unlock();
  for (std::size_t i = 0; i < ends.size(); ++i) {
    const auto& [at, why, exit_reason, may_return] = ends[i];
    const auto reason = exit_reason.empty() ? to_caf(why) : decode_error(exit_reason);
    // Only monitors learn why an engine has ended. An open request may be one that a stranger has had delegated.
    const auto of_requests = to_caf(why.code == errc::engine_down ? error{why.code, "the engine is not running"} : why);
    for (const auto& handle : ending[i]) {
      auto& remote = as_remote(handle);
      const bool has_outcomes =
          remote.options.reliable && !(remote.ends_at_loss && remote.where.ref); // from the router
      if (may_return)
        remote.lose_touch(reason, host);
      else
        remote.end(reason, has_outcomes ? caf::error{} : of_requests, host);
    }
  }
}

void handle_table::reached(const identity& at) {
  const mutex_lock guard{mutex_};
  if (const auto known = watches_.find(at); known != watches_.end()) known->second.is_reached = true;
}

/// The node may have restarted, or messages may have been lost with the last link.
void handle_table::link_up(const identity& node) {
  const mutex_lock guard{mutex_};
  references_by_node holds;
  for (auto i = remotes_.lower_bound({{node}}); i != remotes_.end() && i->first.address.at == node; ++i)
    if (i->second.is_held && i->first.address.ref) holds[node].push_back(i->first.address.ref);
  tell(call_kind::hold, holds);
}

void handle_table::tell(call_kind kind, const references_by_node& refs) {
  for (const auto& [node, all] : refs)
    for (std::size_t first = 0; first < all.size(); first += references_per_message_max) {
      auto body = encode(call_header{.kind = kind});
      for (auto i = first; i < std::min(all.size(), first + references_per_message_max); ++i)
        append(body, all[i].bytes);
      context_.channels->send_notice(node, std::move(body));
    }
}

// --- for the channel_factory ---

void handle_table::watch_node(const table_lock& lock, const identity& node) {
  lock.assume(mutex_);
  watch_of(node);
  context_.plan_sweep();
}

handle_table::handles handle_table::proxies_of(const table_lock& lock, const actor_address& address) const {
  lock.assume(mutex_);
  handles live;
  if (const auto known = remotes_.find({address}); known != remotes_.end())
    for_each_live(known->second, [&live](const auto& handle) { live.push_back(handle); });
  return live;
}

bool handle_table::has_proxies_at(const table_lock& lock, const identity& at) const {
  lock.assume(mutex_);
  const auto next = remotes_.lower_bound({{at}});
  return next != remotes_.end() && next->first.address.at == at;
}

bool handle_table::take_proxies(const table_lock& lock, const identity& at,
                                const std::function<bool(remote_actor&)>& is_meant, handles& ending) {
  lock.assume(mutex_);
  bool has_others = false;
  const auto take = [&](entry& e, const auto& handle) {
    auto& remote = as_remote(handle);
    remote.is_ending = is_meant(remote);
    has_others |= !remote.is_ending;
    e.is_held = false;
    return remote.is_ending;
  };
  std::ranges::move(select(at, take), std::back_inserter(ending));
  if (!has_others) watches_.erase(at);
  return !has_others;
}

void handle_table::release_all(const table_lock& lock, const identity& node) {
  lock.assume(mutex_);
  references_.release_all(node, services_->now_ms());
}

// --- upkeep ---

handle_table::sweep_result handle_table::sweep(time_ms now, time_ms lag_ms) {
  sweep_result swept;
  const table_lock guard{mutex_};
  epoch_ = next_epoch();
  sweep_entries(now, swept);
  sweep_watches(now, swept);
  for (const auto& handle : swept.unreached) as_remote(handle).is_ending = true;
  references_.sweep(now - lag_ms, swept.dropped);
  sweep_pins(now, swept.dropped);
  sweep_named(swept.dropped);
  earlier_hosts_ = std::exchange(hosts_, {});
  context_.channels->sweep(guard);
  // Nothing waits for a call to be forgotten, so that is done seldom, and needs no sweep of its own.
  if (now >= calls_pruned_ms_ + reference_grace_ms / 4) {
    calls_pruned_ms_ = now;
    std::erase_if(calls_, [now](const auto& call) { return call.second <= now; });
  }
  const auto pause_ms = std::exchange(has_new_proxies_, false) ? second_sweep_ms : call_port::sweep_delay_ms;
  if (!remotes_.empty() || !references_.empty() || !pins_.empty() || !named_.empty() || !watches_.empty())
    context_.plan_sweep(pause_ms);
  return swept;
}

void handle_table::give_up(const handles& unreached) {
  if (unreached.empty()) return;
  // Once such a handle is down, its waiting messages must not arrive any more.
  for (const auto& handle : rules_.ends_at_loss ? unreached : handles{}) {
    auto withdrawal = note_to(services_->self, as_remote(handle).where.at, actors_protocol(), {});
    withdrawal.withdraws = true;
    context_.posts->add(std::move(withdrawal), nullptr);
  }
  const auto why = to_caf(error{errc::unreachable, "the actor is not advertised, or its node cannot be reached"});
  for (const auto& handle : unreached) // it may be durable, and so come back
    as_remote(handle).lose_touch(context_.dials.explain(as_remote(handle).where.at, why), nullptr);
}

/// Returns whether a proxy remains that has not ended.
bool handle_table::drop_unused(entry& e, handles& dropped) {
  bool has_live = false;
  for (auto* group : {&e.shared, &e.with_options})
    std::erase_if(*group, [&](const auto& listed) HANSE_REQUIRES(mutex_) {
      const auto& handle = listed.second;
      if (!compat::is_last_handle(handle) || is_observed(handle).value_or(true)) {
        has_live |= !as_remote(handle).has_ended();
        return false;
      }
      if (const auto& charged = as_remote(handle).charged_to) remote_shares_.give_back(*charged);
      dropped.push_back(handle);
      return true;
    });
  return has_live;
}

void handle_table::sweep_entries(time_ms now, sweep_result& swept) {
  const bool renews = now >= renewed_ms_ + watch_renewal_ms;
  if (renews) renewed_ms_ = now;
  references_by_node holds, releases;
  for (auto i = remotes_.begin(); i != remotes_.end();) {
    const auto& address = i->first.address;
    auto& e = i->second;
    if (drop_unused(e, swept.dropped) && address.at) {
      if (!e.is_held || renews) begin_holding(address, e, holds);
      auto& w = watches_[address.at];
      w.used_in_epoch = epoch_;
      for_each_live(e, [&](const auto& handle) {
        const auto& remote = as_remote(handle);
        w.is_reached |= remote.own_channel().connected() != nullptr;
        if (context_.channels->can_connect(remote, w.is_reached) && is_observed(handle).value_or(false))
          swept.unconnected.push_back(handle);
      });
    } else if (std::exchange(e.is_held, false) && address.ref) {
      releases[address.at].push_back(address.ref);
    }
    i = e.shared.empty() && e.with_options.empty() ? erase(i) : std::next(i);
  }
  for (const auto& c : context_.channels->connections()) {
    auto& w = watch_of(c->peer);
    w.used_in_epoch = epoch_;
    w.is_reached |= c->is_forwarded;
  }
  tell(call_kind::hold, holds);
  tell(call_kind::release, releases);
}

/// Ends the watches that `sweep_entries` has not found in use, and finds the actors that were never reached.
void handle_table::sweep_watches(time_ms now, sweep_result& swept) {
  std::erase_if(watches_, [this](const auto& watched) {
    if (watched.second.used_in_epoch == epoch_) return false;
    compat::anon_send(router_, unwatch_engine_atom_v, watched.first);
    return true;
  });
  // A handle that nobody monitors stays usable, because a program may have made it before its engine starts.
  for (auto& [at, w] : watches_) {
    if (w.is_reached) continue;
    auto observed = select(at, [](entry&, const auto& handle) { return is_observed(handle).value_or(false); });
    if (observed.empty()) {
      w.unreached_since_ms = 0;
      continue;
    }
    if (w.unreached_since_ms == 0 || awaits_way_to(at)) w.unreached_since_ms = now;
    compat::anon_send(router_, watch_engine_atom_v, at); // the router answers if it is reached
    const bool is_over = w.unreached_since_ms != 0 && now >= w.unreached_since_ms + unreached_after_ms;
    if (is_over && rules_.ends_at_loss) w.unreached_since_ms = 0; // a new handle gets its own time
    std::ranges::move(observed, std::back_inserter(is_over ? swept.unreached : swept.dropped));
  }
}

void handle_table::sweep_pins(time_ms now, handles& dropped) {
  std::erase_if(pins_, [&](const auto& pinned) {
    if (pinned.second > now) return false;
    dropped.push_back(system_.registry().get(pinned.first));
    if (auto* remote = remote_actor::of(dropped.back())) ++remote->registry_attachments;
    system_.registry().erase(pinned.first);
    return true;
  });
}

/// The registry must not keep an actor alive, or its process would wait for it at exit.
void handle_table::sweep_named(handles& dropped) {
  std::erase_if(named_, [&](const auto& named) {
    const auto& [id, actor] = named;
    if (compat::handle_count(actor) > 1 && !is_closed_) return false;
    dropped.push_back(actor.lock());
    system_.registry().erase(id);
    return true;
  });
}

void handle_table::close() {
  mutex_lock guard{mutex_};
  is_closed_ = true;
  handles dropped;
  sweep_pins(UINT64_MAX, dropped);
  sweep_named(dropped);
  const auto remotes = std::exchange(remotes_, {});
  index_.reset();
  const auto references = std::exchange(references_, reference_table{services_->capacity().held_references});
  watches_.clear();
  guard.unlock();
  const auto why = to_caf(error{errc::cancelled, "the node stopped"});
  for (const auto& [k, e] : remotes)
    for (const auto* group : {&e.shared, &e.with_options})
      for (const auto& [source, handle] : *group) as_remote(handle).kill_proxy(nullptr, why);
}

} // namespace hanse::internal
