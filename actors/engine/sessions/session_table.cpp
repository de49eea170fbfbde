// See session_table.hpp.
#include "hanse/actors/engine/sessions/session_table.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/actors/caf_private/internal/hidden_fields.hpp"
#include "hanse/actors/engine/bodies/error_encoding.hpp"
#include "hanse/actors/engine/gateways/engine_gateway.hpp"
#include "hanse/actors/engine/sessions/session_factory.hpp"
#include "hanse/actors/engine/sessions/session_replies.hpp"
#include "hanse/crypto/signatures/signature.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/router/router.hpp"

#include <unistd.h>

namespace hanse::internal {
namespace {

using frame_kind = session_frame::kind;

/// What a message in a mailbox counts as, beside its bytes. A request also has an entry in its gateway's
/// request_tracker.
constexpr std::size_t mailbox_call_bytes = 128, mailbox_request_bytes = 1024;

/// Has no mailbox, so that frames are delivered in the router's thread.
class session_service final : public compat::proxy {
public:
  session_service(caf::actor_config& config, std::shared_ptr<session_table> table)
      : compat::proxy(config), table_(std::move(table)) {}

  const char* name() const override { return "hanse.sessions"; }
  void kill_proxy(compat::host_type*, caf::error) override {}

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override {
    const auto& content = what->payload;
    if (content.match_elements<std::vector<inbound>>())
      table_->take(content.get_as<std::vector<inbound>>(0), host);
    else if (content.match_elements<std::vector<answer>>())
      table_->routes.settle(content.get_as<std::vector<answer>>(0));
    else if (content.match_elements<link_up_atom, identity>() || content.match_elements<link_down_atom, identity>())
      table_->link_changed(content.get_as<identity>(1));
    else if (content.match_elements<tick_atom>())
      for (const auto& s : table_->all()) {
        s->resume();
        table_->routes.end_unless_routed(*s);
      }
    return true;
  }

private:
  const std::shared_ptr<session_table> table_;
};

bool is_message(const session_frame& frame) {
  return frame.is == frame_kind::tell || frame.is == frame_kind::ask;
}

/// Whether the last messages of a node that stops may wait for this frame. The node ignores all other frames, because
/// they would cause ever more answers. The end of the session tells the peer.
bool helps_to_drain(const session_frame& frame, const identity& self) {
  const bool may_have_receipt = frame.is == frame_kind::forward && frame.to == self;
  return may_have_receipt || frame.is == frame_kind::hello || frame.is == frame_kind::lost;
}

std::size_t mailbox_overhead(const session_frame& frame) {
  if (frame.is == frame_kind::ask) return mailbox_request_bytes;
  return is_message(frame) ? mailbox_call_bytes * std::max<std::size_t>(frame.number, 1) : 0;
}

error broken_by_peer(const error& why) {
  return {errc::bad_value, "the session has ended, because one side has broken its rules: " + to_string(why)};
}

/// A program that was written for CAF's middleman knows a lost node by CAF's reason.
caf::error reason_for_monitors(const session& s, const error& why) {
  const bool is_lost = why.code != errc::queue_full && why.code != errc::bad_value && why.code != errc::cancelled;
  return s.is_own && is_lost ? caf::make_error(caf::exit_reason::remote_link_unreachable, why.detail) : to_caf(why);
}

} // namespace

void name_process(caf::actor_system& system) {
  system_random random;
  caf::hashed_node_id::host_id_type host;
  random.fill(std::as_writable_bytes(std::span{host}));
  compat::set_node(system, caf::make_node_id(static_cast<std::uint32_t>(getpid()), host));
}

session_table::session_table(session_factory& factory, proxy_context& context, const node_core& core, own_system own,
                             std::size_t memory_bytes)
    : resources(std::make_shared<session_resources>(core.services, core.router, memory_bytes)),
      routes(factory, resources), factory_(factory), context_(context), self_(core.services->self),
      own_(std::move(own)) {
  resources->add_key(*core.key);
}

expected<unit> session_table::start(const node_core& core, const caf::strong_actor_ptr& of_references) {
  const auto service = compat::make_proxy<session_service>(core.system, core.system.next_actor_id(), core.sessions);
  routes.start(caf::weak_actor_ptr{service.get()});
  gateway_of_references_ = caf::weak_actor_ptr{of_references.get()};
  return ask<unit>(core, core.router, add_service_atom_v, session_protocol().name, service);
}

// --- the table ---

std::shared_ptr<session> session_table::find(const identity& peer) {
  const mutex_lock guard{mutex_};
  const auto found = sessions_.find(peer);
  return found == sessions_.end() ? nullptr : found->second;
}

std::shared_ptr<session> session_table::open(const identity& peer, std::shared_ptr<session> via) {
  auto queue = queue_to(peer);
  mutex_lock guard{mutex_};
  if (is_closed_) return nullptr;
  auto& place = sessions_[peer];
  if (place) return place;
  auto s = place =
      std::make_shared<session>(resources, peer, std::move(via), std::move(queue), own_.lists(peer), has_own_system());
  const session_hello hello{own_.proof(self_, peer), to_string(context_.system.node())};
  (void)s->send({.is = frame_kind::hello, .number = reads_homes | sends_receipts}, {encode(hello)}, nullptr);
  guard.unlock();
  factory_.session_has_route(*s);
  return s;
}

std::vector<std::shared_ptr<session>> session_table::all() {
  const mutex_lock guard{mutex_};
  std::vector<session_ptr> found;
  for (const auto& [peer, s] : sessions_) found.push_back(s);
  return found;
}

std::shared_ptr<hold_back_queue> session_table::queue_to(const identity& host) {
  const mutex_lock guard{mutex_};
  auto& known = queues_[host];
  auto queue = known.lock();
  if (!queue) queue = std::make_shared<hold_back_queue>(resources);
  known = queue;
  return queue;
}

bool session_table::is_own(const identity& node) {
  if (own_.is_empty()) return false;
  const auto s = find(node);
  return s ? s->is_own.load() : own_.lists(node);
}

void session_table::set_spawn_server(caf::strong_actor_ptr spawn_server) {
  const mutex_lock guard{mutex_};
  spawn_server_ = std::move(spawn_server);
}

time_ms session_table::sweep(time_ms now) {
  time_ms lag_ms = 0;
  for (const auto& s : all()) lag_ms = std::max(lag_ms, now - std::min(now, s->oldest_unconfirmed_ms().value_or(now)));
  const mutex_lock guard{mutex_};
  std::erase_if(queues_, [](const auto& queue) { return queue.second.expired(); });
  if (lag_ms >= lag_ms_ || now >= lag_until_ms_) {
    lag_ms_ = lag_ms;
    lag_until_ms_ = now + reference_grace_ms;
  }
  return lag_ms_;
}

// --- sending ---

std::vector<post> session_table::take_posts(compat::host_type* host) {
  for (const auto& s : resources->take_ready())
    if (const auto broken = routes.send_waiting(s); broken.code != errc::none) end(s, broken, true, host);
  context_.handles.register_named(); // before the chunks leave that name these actors
  // An engine that has ended keeps its key until no message waits in a queue, because its last ones may be among them.
  for (const auto& engine : resources->held_back == 0 ? std::exchange(leaving_, {}) : std::vector<identity>{}) {
    if (router_->engines().contains(engine)) continue; // it runs again
    resources->remove_key(engine);
    for (const auto& s : all()) s->forget_signer(engine);
  }
  return routes.take_posts();
}

void session_table::attach(router& of_node) {
  router_ = &of_node;
  routes.attach(of_node);
}

void session_table::link_changed(const identity& peer) {
  if (const auto s = find(peer)) routes.link_changed(s);
}

// --- receiving ---

void session_table::take(const std::vector<inbound>& chunks, compat::host_type* next) {
  held_host host{context_.system, next};
  for (const auto& in : chunks) {
    if (in.message.source == in.peer && in.peer != self_)
      take_chunk(in.peer, nullptr, in.message.body, &host);
    else
      resources->services->refuse("session_refused", in.peer, {errc::wrong_signer, "only another node has a session"});
  }
}

void session_table::take_chunk(const identity& peer, const session_ptr& via, const shared_bytes& wire,
                               compat::host_type* host) {
  using origin = ordered_session::origin;
  const auto chunk = decode_session_chunk(wire);
  if (!chunk) return resources->services->refuse("session_refused", peer, chunk.error());
  const error over{errc::unreachable, "its node has ended the session with this one"};
  auto s = find(peer);
  const auto of = s ? s->origin_of(*chunk) : origin::later_session;
  if (chunk->ends) {
    const auto said = decode_fault(chunk->data.view());
    if (of == origin::this_session) end(s, said ? error{said->code, said->detail} : over, false, host);
    return;
  }
  if (chunk->is_receipt) {
    if (of != origin::this_session) return;
    routes.take_receipt(*s, chunk->offset);
    return routes.note_chunk(s, via, host);
  }
  if (of == origin::later_session && s) end(s, over, false, host);
  if (of != origin::this_session && context_.is_draining) return;
  if (of != origin::this_session)
    s = of == origin::later_session && ordered_session::begins_session(*chunk) ? open(peer, via) : nullptr;
  if (!s) return routes.send_once(peer, via, chunk->refusal(over));
  const auto taken = take_frames(s, *chunk, host);
  const bool is_self_explanatory = taken.code() == errc::queue_full || taken.code() == errc::unsupported_version;
  if (!taken) end(s, is_self_explanatory ? taken.error() : broken_by_peer(taken.error()), true, host);
  if (s->has_ended()) return;
  if (via && s->route.can_change && !context_.is_draining) routes.send_once(peer, via, s->receipt());
  routes.note_chunk(s, via, host);
}

/// The peer is charged for a message until its receiver has handled it. So a full mailbox costs memory, and no time.
expected<unit> session_table::take_frames(const session_ptr& s, const session_chunk& chunk, compat::host_type* host) {
  HANSE_TRY(auto frames, s->receive(chunk));
  auto& charged = peers_[s->peer].incomplete_bytes;
  resources->give_back(s->peer, std::exchange(charged, 0));
  HANSE_CHECK(resources->charge(s->peer, s->is_own, s->incomplete_bytes()));
  charged = s->incomplete_bytes();
  message_row row;
  const std::shared_ptr<reply_channel> replies = std::make_shared<session_replies>(s);
  const auto deliver = [&] {
    if (!row.messages.empty()) engine_gateway::of(row.gateway)->take(row.messages, replies, host);
    row.messages.clear();
  };
  const auto learn_homes = [&](const session_frame& frame) -> expected<unit> {
    if (frame.homes.empty() || !s->is_own) return ok();
    HANSE_TRY(const bool is_learned, s->learn_homes(frame.homes));
    if (is_learned) return ok();
    deliver(); // an engine has started anew between two messages
    s->forget_homes();
    HANSE_CHECK(s->learn_homes(frame.homes));
    return ok();
  };
  auto done = ok();
  for (auto& frame : frames) {
    if (context_.is_draining && !helps_to_drain(frame, self_)) continue;
    done = learn_homes(frame);
    if (!done) break;
    if (!is_message(frame) ||
        (!row.messages.empty() && row.messages.back().message.destination != (frame.to ? frame.to : self_)))
      deliver();
    done = is_message(frame) ? take_message(s, std::move(frame), row, host) : take_control(s, frame, host);
    if (!done || s->has_ended()) break;
  }
  deliver();
  s->forget_homes();
  return done;
}

expected<unit> session_table::take_message(const session_ptr& s, session_frame&& frame, message_row& row,
                                           compat::host_type* host) {
  if (frame.from && !s->has_signed(frame.from)) return error{errc::wrong_signer, "an engine has not signed"};
  const auto gateway = gateway_for(*s, frame);
  const auto size = frame.body.size() + mailbox_overhead(frame);
  inbound in{.message = {}, .peer = s->peer};
  auto& m = in.message;
  m.source = frame.from ? frame.from : s->peer;
  m.destination = frame.to ? frame.to : self_;
  m.id = frame.number;
  m.kind = frame.is == frame_kind::ask ? message_kind::ask : message_kind::tell;
  m.body = std::move(frame.body);
  if (m.kind == message_kind::ask) s->count_request();
  if (!gateway) {
    if (m.kind == message_kind::ask)
      s->send_answer(refusal_of(self_, m, gateway.error()).message, host);
    else if (gateway.code() != errc::engine_down) // its watch reports that
      s->tell_down({m.destination}, to_caf(gateway.error()), host);
    return ok();
  }
  HANSE_CHECK(resources->charge(s->peer, s->is_own, size));
  in.credit =
      make_credit([resources = resources, peer = s->peer, size](std::uint32_t) { resources->give_back(peer, size); });
  if (frame.ttl_ms != 0) {
    m.ttl_ms = frame.ttl_ms;
    in.deadline_ms = std::min(resources->services->now_ms() + frame.ttl_ms,
                              frame.deadline_ms + static_cast<time_ms>(clock_difference_min_ms));
  }
  row.gateway = *gateway;
  row.messages.push_back(std::move(in));
  return ok();
}

expected<caf::strong_actor_ptr> session_table::gateway_for(const session& s, const session_frame& frame) const {
  if (!frame.to) return gateway_of_references_.lock();
  const auto* engine = router_->engines().find(frame.to);
  if (!engine || engine->is_durable || !engine->reads_call_headers)
    return error{errc::engine_down, "the engine is not running"};
  // The peers of an own system may call every engine, as with CAF's middleman.
  if (!s.is_own)
    HANSE_CHECK(router_->check_default_rule(*engine, {frame.from ? frame.from : s.peer, s.peer}, frame.body.view()));
  if (frame.protocol) HANSE_CHECK(negotiate(engine->protocols, *frame.protocol));
  return engine->gateway.as<caf::strong_actor_ptr>();
}

expected<unit> session_table::take_control(const session_ptr& s, const session_frame& frame, compat::host_type* host) {
  switch (frame.is) {
  case frame_kind::reply:
  case frame_kind::fault: {
    answer a;
    a.body = frame.body;
    a.node = s->peer;
    if (frame.is == frame_kind::fault) {
      HANSE_TRY(a.fault, decode_fault(split_call(frame.body.view()).arguments)); // a header names the responder
    }
    const auto done = s->take_request(frame.number);
    if (!done) return error{errc::not_found, "an answer has no request"};
    done(std::move(a), host);
    return ok();
  }
  case frame_kind::hello:
    return take_hello(*s, frame);
  case frame_kind::welcome: {
    reference spawn_server;
    if (frame.body.size() == spawn_server.bytes.size())
      std::ranges::copy(frame.body.view(), spawn_server.bytes.begin());
    auto handle = spawn_server && s->is_own ? context_.handles.handle_of({s->peer, spawn_server}, nullptr, self_, {},
                                                                         s->peer, {}, {.came_in = s.get()})
                                            : errc::permission_denied;
    s->take_welcome(handle ? std::move(*handle) : nullptr);
    return ok();
  }
  case frame_kind::signer:
    if (!s->take_signer(frame)) return errc::bad_signature;
    factory_.engine_has_signed(frame.from, s);
    return ok();
  case frame_kind::find: // the answer passes the queue, in which the peer's own question may keep messages waiting
    (void)s->send({.is = frame_kind::reply, .number = frame.number},
                  {leads_to(*s, frame.to) ? encode_array() : bytes{}}, host);
    return ok();
  case frame_kind::watch:
    if (router_->engines().contains(frame.to))
      peers_[s->peer].watched.insert(frame.to);
    else
      report_end(*s, frame.to, host);
    return ok();
  case frame_kind::down:
    if (factory_.engine_is_down(frame.from, *s, decode_error(frame.body.view()), host)) router_->unwatch(frame.from);
    return ok();
  case frame_kind::forward:
    return forward(s, frame, host);
  case frame_kind::lost:
    if (const auto forwarded = find(frame.from))
      lose_forwarder(forwarded, s, {errc::unreachable, "the node between the two has lost the actor's node"}, false,
                     host);
    return ok();
  default:
    return errc::bad_value;
  }
}

expected<unit> session_table::take_hello(session& s, const session_frame& frame) {
  HANSE_TRY(const auto hello, decode_session_hello(frame.body.view()));
  s.route.can_change = true;
  if (own_.accepts(hello.proof, s.peer, self_)) s.is_own = true;
  if (s.is_own) router_->known().show_hidden_to(s.peer);
  if (caf::node_id process; !caf::parse(hello.process, process) && process != context_.system.node())
    s.take_hello(std::move(process));
  mutex_lock guard{mutex_};
  const auto spawn_server = s.is_own ? spawn_server_ : nullptr;
  guard.unlock();
  const auto given = spawn_server ? context_.handles.give_reference(spawn_server).ref : reference{};
  bytes homes;
  if (given && s.wants_homes()) context_.handles.tell_home(homes, {self_, given}, spawn_server);
  (void)s.send({.is = frame_kind::welcome, .homes = homes}, {given.bytes}, nullptr);
  return ok();
}

bool session_table::leads_to(session& asker, const identity& destination) {
  if (router_->engines().contains(destination)) return asker.introduce(destination);
  const auto next = find(destination);
  return asker.is_own && next && next->is_own && next.get() != &asker;
}

expected<unit> session_table::forward(const session_ptr& s, const session_frame& frame, compat::host_type* host) {
  signature_bytes signature;
  if (!s->is_own) return error{errc::permission_denied, "only own peers forward for each other; see hanse.own-peers"};
  if (frame.body.size() < signature.size() || frame.from == self_) return errc::bad_value;
  if (frame.to == self_) {
    std::ranges::copy(frame.body.view().first(signature.size()), signature.begin());
    const auto wire = frame.body.slice(frame.body.view().subspan(signature.size()));
    if (!verify_single(frame.from, statement_of_chunk(self_, wire.view()), signature)) return errc::bad_signature;
    take_chunk(frame.from, s, wire, host);
    return ok();
  }
  const auto next = find(frame.to);
  if (next && next->is_own && next->send(frame, {}, host)) {
    peers_[next->peer].forwarded_for.insert(s->peer);
    peers_[s->peer].forwarded_for.insert(next->peer);
  } else {
    (void)s->send({.is = frame_kind::lost, .from = frame.to}, {}, host);
  }
  return ok();
}

// --- the ends of engines ---

void session_table::report_end(session& watcher, const identity& engine, compat::host_type* host) const {
  const auto report = router_->report_of_end(engine, watcher.peer);
  watcher.tell_down(
      {engine}, report.exit_reason.empty() ? to_caf(error{report.down, report.why}) : decode_error(report.exit_reason),
      host);
}

void session_table::tell_watchers(const identity& engine, const std::function<void(session&)>& tell) {
  for (auto& [peer, state] : peers_)
    if (const auto s = state.watched.erase(engine) > 0 ? find(peer) : nullptr) tell(*s);
}

void session_table::engine_restarted(const identity& engine, compat::host_type* host) {
  tell_watchers(engine, [&](session& s) {
    s.tell_down({engine}, to_caf(error{errc::engine_down, "the engine has restarted after an exception"}), host);
  });
}

void session_table::engine_added(const engine_entry& engine) {
  if (!engine.is_durable) resources->add_key(*engine.key);
}

void session_table::engine_removed(const identity& engine, compat::host_type* host) {
  tell_watchers(engine, [&](session& s) { report_end(s, engine, host); });
  leaving_.push_back(engine);
  resources->wake_router(host);
}

// --- the end of a session ---

void session_table::lose(const std::vector<engine_gone>& ends, compat::host_type* host) {
  for (const auto& gone : ends) {
    const auto s = find(gone.engine);
    if (s && !routes.survives_loss_of_link(s, gone.why)) end(s, gone.why, true, host);
  }
}

void session_table::lose_forwarder(const session_ptr& s, const session_ptr& via, const error& why, bool may_dial,
                                   compat::host_type* host) {
  if (!routes.survives_loss_of_forwarder(s, via, may_dial)) end(s, why, s->route.via != via, host);
}

void session_table::end(const session_ptr& s, const error& why, bool tells_peer, compat::host_type* host) {
  if (s->has_ended()) return;
  {
    const mutex_lock guard{mutex_};
    sessions_.erase(s->peer);
  }
  const bool is_failure =
      why.code == errc::queue_full || why.code == errc::bad_value || why.code == errc::unsupported_version;
  const error as_peer_sees_it{errc::unreachable,
                              is_closed_ ? "its node has stopped" : "its node has taken this one for gone"};
  // A peer that ends the session itself wants nothing more. `close` ends the others, and its caller reports them.
  if (tells_peer && !is_closed_ && router_->has_stop_begun() && s->may_lose_messages())
    resources->services->note_loss_at_stop({{"peer", to_short_string(s->peer)}, {"reason", to_string(why)}});
  const auto [last_chunk, requests, spawn_server] = s->end(why, is_failure ? why : as_peer_sees_it);
  const auto state = std::exchange(peers_[s->peer], {});
  peers_.erase(s->peer);
  resources->give_back(s->peer, state.incomplete_bytes);
  resources->services->log(is_failure ? log_level::warning : log_level::info, "session_ended",
                           {{"peer", to_short_string(s->peer)}, {"reason", to_string(why)}});
  routes.release(*s, tells_peer ? &last_chunk : nullptr, host);
  // The router would report the same loss later, and that would end the handles of the next session.
  for (const auto& unused : factory_.session_has_ended(*s, reason_for_monitors(*s, why), host))
    if (!is_closed_) router_->unwatch(unused);
  const auto doubt = fault_of({errc::in_doubt, why.detail + "; the request may have been handled"});
  for (const auto& [number, done] : requests) done(failed(0, doubt), host);
  for (const auto& node : state.forwarded_for)
    if (const auto other = find(node)) (void)other->send({.is = frame_kind::lost, .from = s->peer}, {}, host);
  if (!is_closed_)
    for (const auto& other : all())
      lose_forwarder(other, s, {errc::unreachable, "the node between the two is gone"}, true, host);
  s->stop_waiting_for_hello(host); // what has waited fails now
}

bool session_table::is_busy() {
  return resources->held_back != 0 || std::ranges::any_of(all(), [](const session_ptr& s) { return s->is_busy(); });
}

void session_table::close(compat::host_type* host) {
  mutex_lock guard{mutex_};
  is_closed_ = true;
  const auto spawn_server = std::exchange(spawn_server_, nullptr);
  guard.unlock();
  routes.close();
  for (const auto& s : all()) end(s, {errc::cancelled, "the node stopped"}, !s->route.via, host);
  resources->take_ready();
}

} // namespace hanse::internal
