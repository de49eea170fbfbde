// See internal/handle_table.hpp.
#include "hanse/actors/engine/internal/handle_table.hpp"

#include "hanse/actors/caf_module.hpp"
#include "hanse/actors/engine/internal/calls.hpp"
#include "hanse/actors/engine/internal/local_engines.hpp"
#include "hanse/actors/engine/internal/remote_actor.hpp"
#include "hanse/actors/engine/internal/session_table.hpp"
#include "hanse/actors/turns/internal/durable_engines.hpp"
#include "hanse/transport/router/router_scope.hpp"
#include "hanse/transport/router/watch_table.hpp"

#include <caf/actor_registry.hpp>
#include <caf/uri.hpp>

namespace hanse::internal {
namespace {

/// A search for unused representatives costs each wish for room no more than this.
constexpr std::size_t entries_looked_at_per_wish = 64;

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

bool is_live(const caf::strong_actor_ptr& handle) {
  return !as_remote(handle).has_ended() && !as_remote(handle).is_ending;
}

/// Whether an existing handle sends its messages as a new one would.
bool has_way_for(const caf::strong_actor_ptr& handle, bool may_use_session, const session* came_in) {
  const auto& way = as_remote(handle).way;
  if (!may_use_session) return !way || way->is_apart();
  return way && (!came_in || !way->is_apart());
}

template <class Entry, class F>
void for_each_live(const Entry& e, F f) {
  for (const auto* group : {&e.shared, &e.with_options})
    for (const auto& [source, handle] : *group)
      if (is_live(handle)) f(handle);
}

} // namespace

bool handle_table::entry::is_current(const caf::strong_actor_ptr& handle) const {
  return is_live(handle) && (!host || (is_live(host) && handle->id() == id));
}

handle_table::handle_table(node_core& core)
    : pieces(core.services->capacity().piece_bytes), system_(core.system), core_(core.weak_from_this()),
      services_(core.services), router_(core.router), posts_(core.posts), replaces_middleman_(core.replaces_middleman),
      shares_registry_(core.system.has_middleman() && !remoting::of(core.system)), epoch_(next_epoch()),
      renewed_ms_(services_->now_ms()) {}

handle_table::~handle_table() = default;

// --- from addresses to handles ---

expected<caf::strong_actor_ptr> handle_table::handle_of(const actor_address& address, const engine_interface* interface,
                                                        const identity& source, const remote_options& options,
                                                        const identity& peer, lineage named, way_hint hint) {
  const bool is_plain = options == remote_options{};
  const usage use{source, without_own(std::move(named))};
  caf::actor_id same_as = 0;
  if (const auto core = core_.lock()) {
    caf::strong_actor_ptr own;
    if (address.ref && address.at == services_->self) own = actor_of(address.ref);
    if (is_plain && !address.ref) own = core->local(address.at);
    // What a durable engine sends or answers must wait for its commit, so it never takes the direct way.
    if (own && !core->durable->find(source) && !core->durable->find(address.at)) {
      if (!use.second) {
        services_->has_direct_handles = true;
        return own;
      }
      same_as = own->id();
    }
  }
  hint.is_apart = same_as != 0 || !may_use_session(address, options, hint) || is_durable(source);
  caf::strong_actor_ptr handle;
  handles dropped;
  {
    const std::lock_guard guard{mutex_};
    if (const auto known = remotes_.find({address}); is_plain && known != remotes_.end())
      for (auto [i, end] = known->second.shared.equal_range(use); i != end && !handle; ++i)
        if (known->second.is_current(i->second) && (same_as == 0 || i->second->id() == same_as) &&
            has_way_for(i->second, !hint.is_apart, hint.came_in))
          handle = i->second;
    if (!handle && !make_room(peer, dropped))
      return error{errc::table_full, "too many handles are still in use" + remote_shares_.largest_user_in_words()};
    if (!handle) handle = add({address}, use, options, peer, hint, same_as);
  }
  hold_now(handle);
  as_remote(handle).note_arrival();
  if (interface) as_remote(handle).learn(*interface);
  return handle;
}

void handle_table::hold_now(const caf::strong_actor_ptr& sender) {
  const auto& address = as_remote(sender).where;
  const std::lock_guard guard{mutex_};
  const auto known = remotes_.find({address});
  if (known == remotes_.end() || known->second.is_held) return;
  references_by_node holds;
  begin_holding(address, known->second, holds);
  tell(call_kind::hold, holds);
}

caf::strong_actor_ptr handle_table::sender_of(std::optional<actor_address> address, const caller_info& who,
                                              const identity& receiver, const caf::weak_actor_ptr& gateway,
                                              const provenance& from, session* came_in) {
  if (address && !address->at) address->at = who.id;
  const usage use{receiver, address ? without_own(from.of(address->at)) : lineage{}};
  const bool is_proven = address && (address->ref || address->at == who.id);
  const key k{address.value_or(actor_address{}), is_proven ? identity{} : who.id};
  const way_hint hint{came_in, !may_use_session(k.address, {}, way_hint::of(came_in))};
  handles dropped;
  const std::lock_guard guard{mutex_};
  if (const auto known = remotes_.find(k); known != remotes_.end())
    for (auto [i, end] = known->second.shared.equal_range(use); i != end; ++i)
      if (known->second.is_current(i->second) && has_way_for(i->second, !hint.is_apart, came_in) &&
          as_remote(i->second).speak_for(who, gateway))
        return i->second;
  const auto& peer = who.node ? who.node : who.id;
  if (make_room(peer, dropped) && replaces_middleman_ && is_proven && !address->ref) hosts_[who.id] = peer;
  auto sender = add(k, use, {}, peer, hint);
  as_remote(sender).speak_for(who, gateway);
  return sender;
}

/// The program can sign for all its engines anyway.
lineage handle_table::without_own(lineage named) const {
  if (!named) return {};
  const auto core = core_.lock();
  std::erase_if(named.namers, [&](const party& namer) {
    if (namer.node != services_->self) return sessions && sessions->is_own(namer.node);
    return namer.id == namer.node || (core && core->local(namer.id));
  });
  return named ? named : lineage{};
}

void handle_table::note_host(const identity& engine, const identity& node) {
  if (!replaces_middleman_) return;
  const std::lock_guard guard{mutex_};
  hosts_[engine] = node;
  plan_sweep();
}

/// Returns none for a local `node()`. An engine whose node is not known stands for that node.
identity handle_table::host_of(const actor_address& address) const {
  if (!replaces_middleman_ || address.at == services_->self) return {};
  for (const auto* hosts : {&hosts_, &earlier_hosts_})
    if (const auto host = hosts->find(address.at); host != hosts->end()) return host->second;
  return address.at;
}

/// Gives an entry the id and the `node()` of its next representatives.
void handle_table::identify(const key& k, entry& e, const identity& peer) {
  const auto own = k.address.at == services_->self ? references_.actor_of(k.address.ref) : nullptr;
  e.id = own ? own->id() : system_.next_actor_id(); // `own`: a message of this node to itself
  e.node = system_.node();
  e.host = nullptr;
  const key host{{host_of(k.address)}};
  if (!host.address.at) return;
  if (host == k) {
    const auto s = sessions->find(k.address.at);
    e.node = s && s->is_own ? s->process() : caf::node_id{};
    if (!e.node)
      e.node = caf::make_node_id(*caf::make_uri("hanse:" + to_string(k.address.at) + '/' + std::to_string(e.id)));
  } else {
    for (auto* hosts : {&hosts_, &earlier_hosts_}) hosts->erase(host.address.at); // a node has no host
    if (const auto known = remotes_.find(host); known != remotes_.end() && !known->second.host)
      for_each_live(known->second, [&e](const auto& handle) { e.host = handle; });
    if (!e.host) e.host = add(host, {services_->self, {}}, {}, peer, {.is_apart = true});
    e.node = e.host->node();
  }
  references_by_node none;
  if (!k.address.ref) begin_holding(k.address, e, none); // a watch notices only the restarts after its beginning
}

caf::strong_actor_ptr handle_table::representative_of(const caf::node_id& node) {
  caf::strong_actor_ptr found;
  std::unique_lock guard{mutex_};
  for (const auto& [k, e] : remotes_)
    if (!e.host && e.node == node) for_each_live(e, [&found](const auto& handle) { found = handle; });
  guard.unlock();
  if (found || !node || !sessions) return found;
  // A program may have sent its `system.node()`. Any peer can claim that value, so an own one comes first.
  auto candidates = sessions->all();
  std::stable_partition(candidates.begin(), candidates.end(), [](const auto& s) { return s->is_own.load(); });
  const auto s = std::ranges::find(candidates, node, [](const auto& candidate) { return candidate->process(); });
  if (s == candidates.end()) return nullptr;
  auto handle = handle_of({(*s)->peer}, nullptr, services_->self, {}, {}, {}, {.is_apart = true});
  return handle && !(*s)->has_ended() ? std::move(*handle) : nullptr;
}

void handle_table::note_call(const actor_address& caller, const identity& callee) {
  const std::lock_guard guard{mutex_};
  calls_[{caller, callee}] = services_->now_ms() + reference_grace_ms;
}

lineage handle_table::next_hop(lineage named, const actor_address& receiver) {
  named = without_own(std::move(named));
  if (!named) return named;
  const std::lock_guard guard{mutex_};
  const auto was_called = [&](const party& namer) {
    const auto call = calls_.find({receiver, namer.id});
    if (call != calls_.end()) call->second = services_->now_ms() + reference_grace_ms;
    return call != calls_.end();
  };
  named.hops = std::ranges::all_of(named.namers, was_called) ? 0 : named.hops + 1;
  return named;
}

/// Returns whether `peer` has room for another representative. If it has none, unused ones are dropped first.
/// The caller destroys `dropped` after it has released the lock.
bool handle_table::make_room(const identity& peer, handles& dropped) {
  ++wishes_for_room_;
  if (remote_shares_.has_room(peer)) return true;
  if (wishes_for_room_ * entries_looked_at_per_wish < remote_shares_.used()) return false;
  wishes_for_room_ = 0;
  for (auto i = remotes_.begin(); i != remotes_.end();) {
    auto& e = i->second;
    drop_unused(e, dropped);
    i = e.shared.empty() && e.with_options.empty() && !e.is_held ? remotes_.erase(i) : std::next(i);
  }
  return remote_shares_.has_room(peer);
}

/// Makes a representative. It is not listed if the node has stopped or the share of `peer` is used up. Then it only
/// carries answers. With `same_as`, it is equal to that local actor.
caf::strong_actor_ptr handle_table::add(const key& k, const usage& use, const remote_options& options,
                                        const identity& peer, way_hint hint, caf::actor_id same_as) {
  const bool ends_at_loss = replaces_middleman_ && !is_durable(use.first);
  auto in_effect = options;
  in_effect.reliable |= ends_at_loss;
  // The node signs the streams of an engine, and the engine's other messages must not pass those that wait.
  const auto signer = ends_at_loss && k.address.ref ? services_->self : use.first;
  const auto make = [&](const caf::node_id& node, caf::actor_id id, const actor_address& address) {
    return compat::make_proxy_at<remote_actor>(
        system_, node, id, shared_from_this(), address, use.first, in_effect, use.second,
        in_effect.reliable ? course_between(signer, address) : nullptr, ends_at_loss);
  };
  if (is_closed_) return make(system_.node(), system_.next_actor_id(), k.address);
  if (!remote_shares_.take(peer)) return make(system_.node(), system_.next_actor_id(), {});
  auto& e = remotes_[k];
  bool has_current = false;
  for_each_live(e, [&](const auto& handle) { has_current |= e.is_current(handle); });
  // A program tells the late `down` of an earlier handle by its address. The actor of a reference has only one life.
  const bool is_new_life = replaces_middleman_ && !has_current && (!k.address.ref || (e.host && !is_live(e.host)));
  if (e.id == 0 || is_new_life) identify(k, e, peer);
  auto handle = same_as != 0 ? make(system_.node(), same_as, k.address) : make(e.node, e.id, k.address);
  as_remote(handle).charged_to = peer;
  if (!hint.is_apart) give_way(as_remote(handle), e, hint.came_in);
  (options == remote_options{} ? e.shared : e.with_options).emplace(use, handle);
  plan_sweep();
  return handle;
}

/// A durable engine would store its reliable messages, and repeat them for days. So its handles keep their own rules.
bool handle_table::is_durable(const identity& source) const {
  const auto core = core_.lock();
  return !core || core->durable->find(source);
}

/// A session has no time to live, route or idempotency key, so a handle with such options needs the router.
bool handle_table::may_use_session(const actor_address& address, const remote_options& options,
                                   const way_hint& hint) const {
  return sessions && !hint.is_apart && address.at && address.at != services_->self &&
         address.at.kind() == identity_kind::individual &&
         options == remote_options{.protocol = options.protocol, .reliable = options.reliable};
}

void handle_table::give_way(remote_actor& handle, const entry& e, session* came_in) {
  const auto& [at, ref] = handle.where;
  auto& way = handle.way.emplace(*this, handle, e.host ? as_remote(e.host).where.at : at,
                                 came_in ? came_in->weak_from_this() : std::weak_ptr<session>{});
  if (auto known = ref ? sessions->find(at) : nullptr) {
    way.offer(std::move(known));
  } else if (!ref && came_in && came_in->has_signed(at)) {
    way.offer(came_in->shared_from_this());
    bind_engine(at, *came_in);
  }
}

void handle_table::bind_engine(const identity& engine, session& s) {
  if (bound_engines_.emplace(s.peer, engine).second)
    (void)s.send({.is = session_frame::kind::watch, .to = engine}, {}, nullptr);
}

std::shared_ptr<remote_actor::course> handle_table::course_between(const identity& source,
                                                                   const actor_address& receiver) {
  auto& known = courses_[{source, receiver}];
  auto course = known.lock();
  if (!course) course = std::make_shared<remote_actor::course>();
  known = course;
  return course;
}

void handle_table::begin_holding(const actor_address& address, entry& e, references_by_node& holds) {
  e.is_held = true;
  if (address.ref) holds[address.at].push_back(address.ref);
  watch(address.at);
}

handle_table::place& handle_table::watch(const identity& at) {
  const auto [watched, is_new] = places_.try_emplace(at);
  if (is_new) compat::anon_send(router_, watch_engine_atom_v, at);
  return watched->second;
}

std::vector<caf::strong_actor_ptr> handle_table::equals_of(const caf::strong_actor_ptr& sender) {
  handles all;
  const std::lock_guard guard{mutex_};
  if (const auto known = remotes_.find({as_remote(sender).where});
      known != remotes_.end() && known->second.id == sender->id())
    for_each_live(known->second, [&](const auto& handle) {
      if (!known->second.host || handle->id() == sender->id()) all.push_back(handle);
    });
  return all.empty() ? handles{sender} : all;
}

caf::strong_actor_ptr handle_table::actor_of(const reference& ref) {
  const std::lock_guard guard{mutex_};
  return references_.actor_of(ref);
}

// --- from handles to addresses ---

std::optional<actor_address> handle_table::address_of_sender(const caf::strong_actor_ptr& sender) {
  if (!sender) return std::nullopt;
  if (const auto* remote = remote_actor::of(sender))
    return remote->where.at ? std::optional{remote->where} : std::nullopt;
  if (const auto engine = engine_info_of(sender); engine.is_engine()) return actor_address{engine.who.id};
  return give_reference(sender);
}

actor_address handle_table::give_reference(const caf::strong_actor_ptr& actor) {
  const std::lock_guard guard{mutex_};
  if (is_closed_) return {};
  plan_sweep();
  return {services_->self, references_.give(actor, services_->now_ms(), services_->random())};
}

expected<actor_address> handle_table::lease_engine(const caf::strong_actor_ptr& actor,
                                                   const engine_interface& interface,
                                                   std::shared_ptr<const engine_access> rules) {
  if (const auto id = engine_info_of(actor).who.id) {
    compat::anon_send(router_, handle_sent_atom_v, id);
    return actor_address{id};
  }
  const auto core = core_.lock();
  if (!core) return error{errc::cancelled, "the node has stopped"};
  HANSE_TRY(const auto id, host_engine(core, actor, interface, {}, hosting::leased, {}, {}, std::move(rules)));
  return actor_address{id};
}

std::shared_ptr<const engine_access> handle_table::rules_of(const caf::strong_actor_ptr& sender,
                                                            const identity& source) const {
  auto rules = engine_info_of(sender).rules;
  if (const auto core = core_.lock(); core && !rules) rules = engine_info_of(core->local(source)).rules;
  return rules ? rules->access : nullptr;
}

actor_address handle_table::address_of_unregistered(caf::actor_id id) {
  const std::lock_guard guard{mutex_};
  actor_address address{services_->self, references_.reference_of(id)};
  if (address.ref) return address;
  for (const auto& [k, e] : remotes_)
    if (e.id == id && k.address.at) return k.address;
  services_->random().fill(address.ref.bytes);
  return address;
}

lineage handle_table::lineage_in_use(const actor_address& address, caf::actor_id id,
                                     const caf::strong_actor_ptr& registered) {
  lineage all;
  const std::lock_guard guard{mutex_};
  for (auto i = remotes_.lower_bound({address}); i != remotes_.end() && i->first.address == address; ++i)
    for (const auto& [use, handle] : i->second.shared) {
      // This table, the registry under the serial, the registry under the id and the caller hold references, too.
      const std::size_t idle_refs = 1 + pins_.count(as_remote(handle).serial) + (handle == registered ? 2 : 0);
      if (handle->id() == id && handle->strong_refs > idle_refs) all.add(as_remote(handle).use());
    }
  return all;
}

void handle_table::pin(caf::actor_id key) {
  if (shares_registry_) return; // CAF's middleman needs the registry as it is
  const auto is_registered = system_.registry().get(key) != nullptr;
  const std::lock_guard guard{mutex_};
  if (is_registered && !pins_.contains(key)) return; // by the program
  pins_[key] = services_->now_ms() + reference_grace_ms;
  plan_sweep();
}

// --- what other nodes and the router report ---

void handle_table::hold(const identity& node, std::span<const reference> refs) {
  for (const auto& ref : refs) {
    std::unique_lock guard{mutex_};
    const auto held = references_.hold(ref, node, services_->now_ms());
    guard.unlock();
    if (held.reason) tell_down(node, ref, *held.reason);
    if (!held.to_follow) continue;
    compat::on_termination(held.to_follow, [table = weak_from_this(), ref](const caf::error& reason) {
      const auto self = table.lock();
      if (!self) return;
      std::unique_lock ending{self->mutex_};
      const auto holders = self->references_.ended(ref, reason, self->services_->now_ms());
      ending.unlock();
      for (const auto& holder : holders) self->tell_down(holder, ref, reason);
    });
  }
}

void handle_table::release(const identity& node, std::span<const reference> refs) {
  const std::lock_guard guard{mutex_};
  for (const auto& ref : refs) references_.release(ref, node, services_->now_ms());
}

/// Returns the representatives at `at` that have not ended and are affected. The caller ends them without the lock.
template <class Predicate>
handle_table::handles handle_table::take_ending(const identity& at, Predicate is_affected) {
  handles ending;
  for (auto i = remotes_.lower_bound({{at}}); i != remotes_.end() && i->first.address.at == at; ++i)
    for_each_live(i->second, [&](const auto& handle) {
      if (is_affected(i->second, handle)) ending.push_back(handle);
    });
  return ending;
}

void handle_table::down(const actor_address& address, const caf::error& reason, compat::host_type* host) {
  handles ending;
  {
    const std::lock_guard guard{mutex_};
    const auto known = remotes_.find({address});
    if (known == remotes_.end()) return;
    known->second.is_held = false;
    for_each_live(known->second, [&](const auto& handle) { ending.push_back(handle); });
  }
  for (const auto& handle : ending) as_remote(handle).end(reason, {}, host); // its node still answers their requests
}

void handle_table::gone(const std::vector<engine_gone>& ends, compat::host_type* host) {
  std::vector<handles> ending;
  std::unique_lock guard{mutex_};
  for (const auto& end : ends) {
    places_.erase(end.engine);
    // `session_table::lose` has seen this report. So the session is a later one, or goes through another node.
    if (sessions && sessions->find(end.engine)) {
      ending.emplace_back();
      continue;
    }
    const bool has_restarted = end.may_return && end.why.code == errc::engine_down;
    ending.push_back(take_ending(end.engine, [has_restarted](entry& e, const auto& handle) {
      e.is_held = false;
      auto& remote = as_remote(handle);
      if (remote.in_session()) return false;
      remote.forget_abilities();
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
      const bool has_outcomes = remote.is_reliable() && !(remote.ends_at_loss && remote.where.ref); // from the router
      if (may_return)
        remote.lose_touch(reason, host);
      else
        remote.end(reason, has_outcomes ? caf::error{} : of_requests, host);
    }
  }
}

void handle_table::reached(const identity& at) {
  const std::lock_guard guard{mutex_};
  if (const auto known = places_.find(at); known != places_.end()) known->second.is_reached = true;
}

/// The node may have restarted, or messages may have been lost with the last link.
void handle_table::link_up(const identity& node) {
  dials.end(node);
  const std::lock_guard guard{mutex_};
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
      // A hold must not wait behind a long queue, so it takes a session only if there is no other way to the node.
      if (const auto s = sessions ? sessions->find(node) : nullptr; s && s->carrier)
        (void)s->send({}, {body}, nullptr);
      else
        posts_->add(note_to(services_->self, node, actors_protocol(), shared_bytes{std::move(body)}), nullptr);
    }
}

void handle_table::tell_down(const identity& node, const reference& ref, const caf::error& reason, bool is_reliable) {
  if (const auto s = sessions ? sessions->find(node) : nullptr)
    return s->tell_down({services_->self, ref}, reason, nullptr);
  auto body = encode(call_header{.kind = call_kind::down, .target = ref});
  append(body, encode_error(reason));
  auto p = note_to(services_->self, node, actors_protocol(), shared_bytes{std::move(body)});
  p.reliable = is_reliable;
  p.follows_reliable = replaces_middleman_ && !is_reliable;
  posts_->add(std::move(p), nullptr);
}

void handle_table::tell_of_refusal(const identity& node, const reference& ref, const error& why) {
  tell_down(node, ref, to_caf(why), true);
}

// --- what sessions report ---

void handle_table::session_began(session& s) {
  if (s.carrier) return link_up(s.peer);
  const std::lock_guard guard{mutex_};
  watch(s.peer);
  plan_sweep();
}

/// The engine's `down` now comes through the session, also for a handle that has not sent anything.
void handle_table::engine_has_signed(const identity& engine, const std::shared_ptr<session>& s) {
  const std::lock_guard guard{mutex_};
  hosts_[engine] = s->peer;
  plan_sweep();
  const auto known = remotes_.find({{engine}});
  if (known == remotes_.end()) return;
  for_each_live(known->second, [&](const auto& handle) {
    if (auto& way = as_remote(handle).way; way && way->offer(s)) bind_engine(engine, *s);
  });
}

void handle_table::note_bound(remote_actor& handle, compat::host_type* host) {
  auto& s = *handle.in_session();
  std::unique_lock guard{mutex_};
  const bool has_ended = s.has_ended(); // if not, `session_has_ended` will find the handle
  if (!has_ended && !handle.where.ref) bind_engine(handle.where.at, s);
  guard.unlock();
  if (has_ended) handle.end(to_caf(error{errc::unreachable, "the session with its node has ended"}), {}, host);
}

/// Adds the handles at `at` that end with the session. Returns whether no others remain there.
bool handle_table::take_those_in(const session& s, const identity& at, handles& ending) {
  bool has_others = false;
  const auto is_meant = [&](entry& e, const auto& handle) {
    auto& remote = as_remote(handle);
    remote.is_ending = at == s.peer || remote.in_session() == &s;
    has_others |= !remote.is_ending;
    e.is_held = false;
    return remote.is_ending;
  };
  std::ranges::move(take_ending(at, is_meant), std::back_inserter(ending));
  if (!has_others) places_.erase(at);
  return !has_others;
}

bool handle_table::engine_is_down(const identity& engine, const session& s, const caf::error& reason,
                                  compat::host_type* host) {
  handles ending;
  std::unique_lock guard{mutex_};
  const bool is_unused = bound_engines_.erase({s.peer, engine}) > 0 && take_those_in(s, engine, ending);
  guard.unlock();
  for (const auto& handle : ending) as_remote(handle).end(reason, {}, host); // its node still answers their requests
  return is_unused;
}

std::vector<identity> handle_table::session_has_ended(const session& s, const caf::error& reason,
                                                      compat::host_type* host) {
  handles ending;
  std::vector<identity> unused;
  std::unique_lock guard{mutex_};
  for (auto i = bound_engines_.lower_bound({s.peer, {}}); i != bound_engines_.end() && i->first == s.peer;
       i = bound_engines_.erase(i))
    if (take_those_in(s, i->second, ending)) unused.push_back(i->second);
  take_those_in(s, s.peer, ending);
  unused.push_back(s.peer);
  references_.release_all(s.peer, services_->now_ms()); // its handles are down, too
  guard.unlock();
  // As with CAF's middleman, the monitors of a node hear of its end after those of its actors.
  std::stable_partition(ending.begin(), ending.end(),
                        [&s](const auto& handle) { return as_remote(handle).where != actor_address{s.peer}; });
  for (const auto& handle : ending) as_remote(handle).end(reason, {}, host);
  return unused;
}

// --- sweeping ---

void handle_table::sweep_later() {
  const std::lock_guard guard{mutex_};
  plan_sweep();
}

void handle_table::plan_sweep() {
  if (is_closed_ || std::exchange(is_sweep_planned_, true)) return;
  services_->tick_later(service_, handle_sweep_ms);
}

void handle_table::sweep() {
  const auto now = services_->now_ms();
  // A reference that waits in a session cannot be held by its receiver yet.
  const auto lag_ms = sessions ? sessions->sweep(now) : 0;
  handles dropped, unreached, undecided;
  {
    const std::lock_guard guard{mutex_};
    epoch_ = next_epoch();
    is_sweep_planned_ = false;
    sweep_entries(now, dropped, unreached, undecided);
    for (const auto& handle : unreached) as_remote(handle).is_ending = true;
    references_.sweep(now - lag_ms, dropped);
    sweep_pins(now, dropped);
    earlier_hosts_ = std::exchange(hosts_, {});
    std::erase_if(courses_, [](const auto& course) { return course.second.expired(); });
    std::erase_if(bound_engines_, [this](const auto& bound) {
      const auto next = remotes_.lower_bound({{bound.second}});
      return next == remotes_.end() || next->first.address.at != bound.second;
    });
    std::erase_if(calls_, [now](const auto& call) { return call.second <= now; });
    if (pieces.sweep(now) || !remotes_.empty() || !references_.empty() || !pins_.empty() || !calls_.empty() ||
        !places_.empty())
      plan_sweep();
  }
  streams.sweep(now);
  for (const auto& handle : undecided) as_remote(handle).way->seek(nullptr); // so that its `down` keeps its place
  const auto why = to_caf(error{errc::unreachable, "the actor is not advertised, or its node cannot be reached"});
  for (const auto& handle : replaces_middleman_ ? unreached : handles{}) {
    auto withdrawal = note_to(services_->self, as_remote(handle).where.at, actors_protocol(), {});
    withdrawal.withdraws = true;
    posts_->add(std::move(withdrawal), nullptr);
  }
  for (const auto& handle : unreached) // it may be durable
    as_remote(handle).lose_touch(dials.explain(as_remote(handle).where.at, why), nullptr);
}

/// Returns whether a representative remains that has not ended.
bool handle_table::drop_unused(entry& e, handles& dropped) {
  bool has_live = false;
  for (auto* group : {&e.shared, &e.with_options})
    std::erase_if(*group, [&](const auto& listed) {
      const auto& handle = listed.second;
      if (handle->strong_refs > 1 || handle->weak_refs > 1 || is_observed(handle).value_or(true)) {
        has_live |= !as_remote(handle).has_ended();
        return false;
      }
      remote_shares_.give_back(as_remote(handle).charged_to);
      dropped.push_back(handle);
      return true;
    });
  return has_live;
}

void handle_table::sweep_entries(time_ms now, handles& dropped, handles& unreached, handles& undecided) {
  const bool renews = now >= renewed_ms_ + watch_renewal_ms;
  if (renews) renewed_ms_ = now;
  references_by_node holds, releases;
  for (auto i = remotes_.begin(); i != remotes_.end();) {
    const auto& address = i->first.address;
    auto& e = i->second;
    if (drop_unused(e, dropped) && address.at) {
      if (!e.is_held || renews) begin_holding(address, e, holds);
      auto& p = places_[address.at];
      p.used_in_epoch = epoch_;
      if (sessions)
        for_each_live(e, [&](const auto& handle) {
          const auto& way = as_remote(handle).way;
          p.is_reached |= way && way->in_session();
          if (way && way->is_unknown() && (p.is_reached || way->has_own_introducer()) &&
              is_observed(handle).value_or(false))
            undecided.push_back(handle);
        });
    } else if (std::exchange(e.is_held, false) && address.ref) {
      releases[address.at].push_back(address.ref);
    }
    i = e.shared.empty() && e.with_options.empty() ? remotes_.erase(i) : std::next(i);
  }
  for (const auto& s : sessions ? sessions->all() : std::vector<std::shared_ptr<session>>{}) {
    auto& p = watch(s->peer);
    p.used_in_epoch = epoch_;
    p.is_reached |= s->carrier != nullptr;
  }
  tell(call_kind::hold, holds);
  tell(call_kind::release, releases);
  std::erase_if(places_, [this](const auto& watched) {
    if (watched.second.used_in_epoch == epoch_) return false;
    compat::anon_send(router_, unwatch_engine_atom_v, watched.first);
    return true;
  });
  // A handle that nobody monitors stays usable, because a program may have made it before its engine starts.
  for (auto& [at, p] : places_) {
    if (p.is_reached) continue;
    auto observed = take_ending(at, [](entry&, const auto& handle) { return is_observed(handle).value_or(false); });
    if (observed.empty() || p.doubted_ms == 0) p.doubted_ms = observed.empty() ? 0 : now;
    if (!observed.empty()) compat::anon_send(router_, watch_engine_atom_v, at); // the router answers if it is reached
    auto& to = p.doubted_ms != 0 && now >= p.doubted_ms + unreached_after_ms ? unreached : dropped;
    if (&to == &unreached && replaces_middleman_) p.doubted_ms = 0; // a new handle gets its own time
    std::ranges::move(observed, std::back_inserter(to));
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

void handle_table::close() {
  if (sessions) sessions->close(nullptr); // the router has done that, unless it has failed
  std::unique_lock guard{mutex_};
  is_closed_ = true;
  handles dropped;
  sweep_pins(UINT64_MAX, dropped);
  const auto remotes = std::exchange(remotes_, {});
  const auto references = std::exchange(references_, reference_table{services_->capacity().held_references});
  places_.clear();
  guard.unlock();
  const auto why = to_caf(error{errc::cancelled, "the node stopped"});
  for (const auto& [k, e] : remotes)
    for (const auto* group : {&e.shared, &e.with_options})
      for (const auto& [source, handle] : *group) as_remote(handle).kill_proxy(nullptr, why);
}

void handle_table::warn(std::string_view event, const identity& other, const std::string& reason) const {
  if (!is_closed_) services_->log(log_level::warning, event, {{"peer", to_short_string(other)}, {"reason", reason}});
}

} // namespace hanse::internal
