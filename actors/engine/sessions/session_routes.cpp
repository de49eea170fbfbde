// See session_routes.hpp.
#include "hanse/actors/engine/sessions/session_routes.hpp"

#include "hanse/actors/engine/sessions/session_factory.hpp"
#include "hanse/crypto/signatures/signature.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse::internal {
namespace {

constexpr time_ms session_pause_ms = 100; ///< after a chunk has found no room in the router

/// Returns a session that can forward the chunks of `s` without depending on `s`. Null if there is none.
std::shared_ptr<session> forwarder_for(const session& s) {
  for (const auto& via : s.route.forwarders) {
    const session* hop = via.get();
    while (hop && hop != &s) hop = hop->route.via.get();
    if (!hop) return via;
  }
  return nullptr;
}

} // namespace

void session_routes::set_link_timeout(time_ms silence_ms) {
  const auto until_down_ms = silence_ms + down_after_ms + 2 * time_ms{router_tend_ms};
  chunk_ttl_ms_ = static_cast<std::uint32_t>(std::clamp<time_ms>(until_down_ms, ttl_default_ms, ttl_max_ms));
}

// --- sending ---

error session_routes::send_waiting(const session_ptr& s) {
  auto [chunks, broken] = s->take_chunks(last_token_);
  for (auto& [token, wire] : chunks) {
    send_chunk(s->peer, s->route.via, std::move(wire), token);
    if (!s->route.via) under_way_.emplace(token, s);
  }
  return broken;
}

void session_routes::send_once(const identity& peer, const session_ptr& via, const session_chunk& chunk) {
  send_chunk(peer, via, shared_bytes{encode(chunk)}, 0);
}

std::vector<post> session_routes::take_posts() {
  for (const auto& peer : std::exchange(released_, {})) router_->release_link(peer);
  return std::exchange(posts_, {});
}

/// Nobody waits for the outcome of a chunk without a token.
void session_routes::send_chunk(const identity& peer, const session_ptr& via, shared_bytes wire, std::uint64_t token) {
  const auto& self = resources_->services->self;
  if (via) {
    const auto signature = sign_single(*resources_->key_of(self), statement_of_chunk(peer, wire.view()));
    (void)via->send({.is = session_frame::kind::forward, .from = self, .to = peer}, {signature, wire.view()}, nullptr);
    return;
  }
  if (posts_.empty() && token == 0) resources_->wake_router(nullptr); // it takes those with a token at once
  auto& p = posts_.emplace_back(note_to(self, peer, session_protocol(), std::move(wire), chunk_ttl_ms_));
  p.reliable = !is_closed_; // a node that stops does not wait for the acknowledgement
  p.message.transport.patient = true;
  p.token = token;
  p.delays_stop = token != 0; // that also lets a withdrawal find it
  if (token != 0) p.reply_to = service_.lock();
}

void session_routes::settle(const std::vector<answer>& outcomes) {
  for (const auto& outcome : outcomes) {
    const auto sent = under_way_.extract(outcome.token);
    const auto s = sent ? sent.mapped().lock() : nullptr;
    if (!s) continue;
    if (!outcome.fault) {
      s->confirm(outcome.token);
    } else if (const auto& why = *outcome.fault; why.code != errc::queue_full && why.code != errc::table_full) {
      if (falls_back(s)) continue;
      s->break_off(
          {errc::unreachable, "the session with its node has broken: " + to_string(error{why.code, why.detail})});
    } else if (s->pause(outcome.token)) {
      resources_->services->tick_later(service_, session_pause_ms);
    }
  }
}

/// The router sees only the way to the forwarder, so a stop would not wait for a slow line behind that node.
void session_routes::take_receipt(session& s, std::uint64_t received) {
  if (s.confirm_bytes(received)) router_->note_stop_progress(s.peer);
}

// --- choosing ---

bool session_routes::has_link(const session& s) const {
  return static_cast<bool>(router_->link_to(s.peer));
}

/// A node that was suspended has not noticed its absence, so a new link is a reason to ping.
void session_routes::link_changed(const session_ptr& s) {
  choose_route(s);
  if (has_link(*s)) s->ping();
}

void session_routes::note_chunk(const session_ptr& s, const session_ptr& via, compat::host_type* host) {
  auto& route = s->route;
  const bool is_new_route = via && std::ranges::find(route.forwarders, via) == route.forwarders.end();
  if (is_new_route) route.forwarders.push_back(via);
  const bool is_first = !s->has_greeted && s->has_heard_peer();
  if (is_first || is_new_route) choose_route(s);
  if (is_first) s->stop_waiting_for_hello(host);
}

void session_routes::choose_route(const session_ptr& s) {
  auto& route = s->route;
  if (!route.can_change) return;
  const bool is_linked = has_link(*s);
  auto best = is_linked ? nullptr : forwarder_for(*s);
  if (is_linked || best) {
    route.link_due_ms = 0;
  } else if (route.via) { // the router's watch would not report a peer whose advert it lacks
    route.link_due_ms = resources_->services->now_ms() + down_after_ms;
    resources_->services->tick_later(service_, down_after_ms);
  }
  if (best != route.via) take_route(s, std::move(best));
}

void session_routes::take_route(const session_ptr& s, session_ptr via) {
  if (!s->route.via) std::erase_if(under_way_, [&s](const auto& sent) { return sent.second.lock() == s; });
  s->is_forwarded = via != nullptr;
  s->route.via = std::move(via);
  s->send_all_again();
  factory_.session_has_route(*s);
  if (s->route.via || has_link(*s)) s->ping(); // without a route, it would only delay a stop
}

/// The router has given up the direct chunks of a session. Returns whether another node forwards them from now on.
bool session_routes::falls_back(const session_ptr& s) {
  auto via = s->route.can_change ? forwarder_for(*s) : nullptr;
  if (!via) return false;
  s->route.link_due_ms = 0;
  take_route(s, std::move(via));
  return true;
}

bool session_routes::survives_loss_of_link(const session_ptr& s, const error& why) {
  if (s->route.via) return true;
  if (why.code != errc::unreachable || !falls_back(s)) return false;
  choose_route(s); // the report may be of a break that the peer has seen, and the link may be back
  return true;
}

bool session_routes::survives_loss_of_forwarder(const session_ptr& s, const session_ptr& via, bool may_dial) {
  auto& route = s->route;
  if (std::erase(route.forwarders, via) == 0) return true;
  const bool has_other_route = route.via != via || has_link(*s);
  if (route.can_change && (has_other_route || may_dial || forwarder_for(*s))) {
    choose_route(s);
    if (route.via || has_link(*s)) s->ping();
    return true;
  }
  if (route.via == via && has_other_route) route.via = nullptr;
  return false;
}

void session_routes::end_unless_routed(session& s) {
  const time_ms due_ms = s.route.link_due_ms, now = resources_->services->now_ms();
  if (due_ms > now)
    resources_->services->tick_later(service_, due_ms - now);
  else if (due_ms != 0)
    s.break_off({errc::unreachable, "the node between the two is gone"});
}

void session_routes::release(session& s, const session_chunk* last_chunk, compat::host_type* host) {
  const auto via = std::exchange(s.route.via, nullptr);
  s.route.forwarders.clear();
  if (!via && !is_closed_) { // chunks that are under way must not reach the peer's next incarnation
    resources_->wake_router(host);
    posts_.emplace_back(note_to(resources_->services->self, s.peer, actors_protocol(), {})).withdraws = true;
  }
  if (s.keeps_link) released_.push_back(s.peer);
  if (last_chunk) send_once(s.peer, via, *last_chunk);
}

} // namespace hanse::internal
