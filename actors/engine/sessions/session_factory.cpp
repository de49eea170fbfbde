// See session_factory.hpp.
#include "hanse/actors/engine/sessions/session_factory.hpp"

#include "hanse/actors/engine/sessions/session_channel.hpp"

namespace hanse::internal {

session_factory::session_factory(proxy_context& context, const node_core& core, own_system own,
                                 std::size_t memory_bytes)
    : sessions(*this, context, core, std::move(own), memory_bytes), context_(context), posts_(context) {}

// --- new proxies ---

/// A session has no time to live, route or idempotency key, so a handle with such options needs the router.
bool session_factory::may_use_session(const remote_actor& proxy, const handle_origin& origin) const {
  const auto& at = proxy.where.at;
  return !origin.needs_router && at && at != context_.services->self && at.kind() == identity_kind::individual &&
         proxy.options == remote_options{.protocol = proxy.options.protocol, .reliable = proxy.options.reliable};
}

std::unique_ptr<channel> session_factory::open(const table_lock& lock, remote_actor& proxy, const identity& host,
                                               const handle_origin& origin) {
  if (!may_use_session(proxy, origin)) return posts_.open(lock, proxy, host, origin);
  const auto came_in = origin.came_in ? static_cast<session*>(origin.came_in)->shared_from_this() : nullptr;
  auto made = std::make_unique<session_channel>(*this, proxy, host, came_in, posts_.state_for(lock, proxy));
  const auto& [at, ref] = proxy.where;
  if (auto known = ref ? sessions.find(at) : nullptr) {
    made->offer(lock, std::move(known));
  } else if (!ref && came_in && came_in->has_signed(at)) {
    made->offer(lock, came_in);
    watch_engine(lock, at, *came_in);
  }
  return made;
}

bool session_factory::fits(const remote_actor& proxy, const handle_origin& origin) const {
  const auto* existing = session_channel::of(proxy);
  if (!may_use_session(proxy, origin)) return !existing || existing->uses_posts();
  return existing && (!origin.came_in || !existing->uses_posts());
}

bool session_factory::can_connect(const remote_actor& proxy, bool is_reached) const {
  const auto* its = session_channel::of(proxy);
  return its && its->is_unknown() && (is_reached || its->has_own_introducer());
}

void session_factory::connect(remote_actor& proxy) {
  session_channel::of(proxy)->seek(proxy, nullptr);
}

void session_factory::watch_engine(const table_lock&, const identity& engine, session& s) {
  if (watched_engines_.emplace(s.peer, engine).second)
    (void)s.send({.is = session_frame::kind::watch, .to = engine}, {}, nullptr);
}

void session_factory::sweep(const table_lock& lock) {
  posts_.sweep(lock);
  std::erase_if(watched_engines_,
                [&](const auto& watched) { return !context_.handles.has_proxies_at(lock, watched.second); });
}

// --- for other nodes ---

/// A hold must not wait behind a long queue, so it takes a session only if there is no other way to the node.
void session_factory::send_notice(const identity& node, bytes body) {
  if (const auto s = sessions.find(node); s && s->is_forwarded)
    (void)s->send({}, {body}, nullptr);
  else
    posts_.send_notice(node, std::move(body));
}

/// Either way, the `down` stays behind the actor's last messages.
void session_factory::send_down(const identity& node, const reference& ref, const caf::error& reason) {
  const auto& self = context_.services->self;
  if (const auto s = sessions.find(node)) return s->tell_down({self, ref}, reason, nullptr);
  auto down = down_post(self, node, ref, reason);
  down.follows_reliable = true;
  context_.posts->add(std::move(down), nullptr);
}

std::vector<std::shared_ptr<connection>> session_factory::connections() {
  const auto all = sessions.all();
  return {all.begin(), all.end()};
}

// --- what sessions and their channels report ---

/// The router's watch ends a session whose peer is lost. It cannot see a peer that another node forwards to.
void session_factory::session_has_route(const session& s) {
  auto& handles = context_.handles;
  if (s.is_forwarded) {
    context_.dials.end(s.peer);
    handles.link_up(s.peer);
  } else {
    handles.watch_node(handles.lock(), s.peer);
  }
}

/// The engine's `down` now comes through the session, also for a handle that has not sent anything.
void session_factory::engine_has_signed(const identity& engine, const std::shared_ptr<session>& s) {
  context_.handles.note_host(engine, s->peer);
  const auto lock = context_.handles.lock();
  for (const auto& handle : context_.handles.proxies_of(lock, {engine}))
    if (auto* its = session_channel::of(*remote_actor::of(handle)); its && its->offer(lock, s))
      watch_engine(lock, engine, *s);
}

void session_factory::note_bound(remote_actor& proxy, session& s, compat::host_type* host) {
  auto lock = context_.handles.lock();
  const bool has_ended = s.has_ended(); // if not, `session_has_ended` will find the proxy
  if (!has_ended && !proxy.where.ref) watch_engine(lock, proxy.where.at, s);
  lock.unlock();
  if (has_ended) proxy.end(to_caf(error{errc::unreachable, "the session with its node has ended"}), {}, host);
}

/// Adds the proxies at `at` that end with the session. Returns whether no others remain there.
bool session_factory::take_those_in(const table_lock& lock, const session& s, const identity& at,
                                    handle_table::handles& ending) {
  const auto is_meant = [&](remote_actor& proxy) { return at == s.peer || proxy.own_channel().connected() == &s; };
  return context_.handles.take_proxies(lock, at, is_meant, ending);
}

bool session_factory::engine_is_down(const identity& engine, const session& s, const caf::error& reason,
                                     compat::host_type* host) {
  handle_table::handles ending;
  auto lock = context_.handles.lock();
  const bool is_unused = watched_engines_.erase({s.peer, engine}) > 0 && take_those_in(lock, s, engine, ending);
  lock.unlock();
  for (const auto& handle : ending) remote_actor::of(handle)->end(reason, {}, host); // its node still answers requests
  return is_unused;
}

std::vector<identity> session_factory::session_has_ended(const session& s, const caf::error& reason,
                                                         compat::host_type* host) {
  handle_table::handles ending;
  std::vector<identity> unused;
  auto lock = context_.handles.lock();
  for (auto i = watched_engines_.lower_bound({s.peer, {}}); i != watched_engines_.end() && i->first == s.peer;
       i = watched_engines_.erase(i))
    if (take_those_in(lock, s, i->second, ending)) unused.push_back(i->second);
  take_those_in(lock, s, s.peer, ending);
  unused.push_back(s.peer);
  context_.handles.release_all(lock, s.peer); // its handles are down, too
  lock.unlock();
  // As with CAF's middleman, the monitors of a node hear of its end after those of its actors.
  std::stable_partition(ending.begin(), ending.end(),
                        [&s](const auto& handle) { return remote_actor::of(handle)->where != actor_address{s.peer}; });
  for (const auto& handle : ending) remote_actor::of(handle)->end(reason, {}, host);
  return unused;
}

} // namespace hanse::internal
