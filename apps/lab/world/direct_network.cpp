// See direct_network.hpp.
#include "hanse/lab/world/direct_network.hpp"

#include "hanse/actors/base/internal/supervision.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/engine/bodies/error_encoding.hpp"
#include "hanse/actors/engine/gateways/engine_gateway.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"
#include "hanse/actors/router/internal/engine_ends.hpp"
#include "hanse/lab/replicas/faulty_replicas.hpp"
#include "hanse/lab/world/recorder/picture_recorder.hpp"
#include "hanse/lab/world/wiring.hpp"
#include "hanse/transport/router/watch_table.hpp"

namespace hanse::test {
namespace {

/// The pause before another attempt doubles between these two, like that between the dials of a whole node.
constexpr time_ms attempt_pause_min_ms = 100, attempt_pause_max_ms = 4000;

template <class... Ts>
void enqueue_at(const caf::strong_actor_ptr& actor, Ts&&... xs) {
  compat::deliver(actor, nullptr, caf::make_message_id(), caf::make_message(std::forward<Ts>(xs)...), nullptr);
}

template <class T>
std::vector<T> list_of_one(T item) { // a list in braces would copy the item
  std::vector<T> list;
  list.push_back(std::move(item));
  return list;
}

} // namespace

/// Takes the router's place in one incarnation of a node. It has no mailbox, so it runs in its sender's step.
class direct_network::stand_in final : public compat::proxy {
public:
  stand_in(caf::actor_config& config, direct_network* network, station* at)
      : compat::proxy(config), at(at), network_(*network) {}

  const char* name() const override { return "hanse.stand-in"; }
  void kill_proxy(compat::host_type*, caf::error) override {}

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override {
    const auto done = at ? take(what->payload) : error{errc::cancelled, "the node has stopped"};
    if (what->mid.is_request())
      compat::respond(std::move(what), caf::strong_actor_ptr{ctrl()},
                      done ? caf::message{} : caf::make_message(to_caf(done.error())), host);
    return done.has_value();
  }

  station* at; ///< null when the incarnation has ended

private:
  expected<unit> take(caf::message& content) {
    if (content.match_elements<flush_atom>()) {
      network_.take_queue(*at);
    } else if (content.match_elements<watch_engine_atom, identity>()) {
      network_.watch(*at, content.get_as<identity>(1));
    } else if (content.match_elements<unwatch_engine_atom, identity>()) {
      if (const auto known = network_.addresses_.find(content.get_as<identity>(1)); known != network_.addresses_.end())
        known->second.watchers.erase(at->number);
    } else if (content.match_elements<std::vector<post>>()) {
      network_.take_posts(*at, std::move(content.get_mutable_as<std::vector<post>>(0)));
    } else if (content.match_elements<std::vector<handled>>()) {
      for (const auto& result : content.get_as<std::vector<handled>>(0)) at->core->posts->add(result, nullptr);
    } else if (content.match_elements<add_engine_atom, engine_entry>()) {
      network_.add_engine(*at, std::move(content.get_mutable_as<engine_entry>(1)));
    } else if (content.match_elements<add_service_atom, std::string, caf::strong_actor_ptr>() &&
               content.get_as<std::string>(1) == actors_protocol().name) {
      engine_entry own;
      own.id = at->id;
      own.gateway = content.get_as<caf::strong_actor_ptr>(2);
      network_.add_engine(*at, std::move(own));
    } else if (content.match_elements<stop_atom>()) {
      network_.go_down(*at);
    } else if (!content.match_elements<handle_sent_atom, identity>()) {
      return at->core->check_whole("the router's request " + std::string{compat::type_name(content.type_at(0))});
    }
    return ok();
  }

  direct_network& network_;
};

direct_network::direct_network(world& w) : world_(w) {
  w.act_without_delay();
  w.wires().on_crash = [this](const std::string& node) { go_down(station_of(node)); };
}

direct_network::~direct_network() {
  world_.wires().on_crash = {};
  for (auto& s : stations_) go_down(s);
  world_.network().drop_actions();
}

direct_network::station& direct_network::station_of(const std::string& node) {
  const auto [known, is_new] = numbers_.try_emplace(node, static_cast<std::uint32_t>(stations_.size()));
  if (is_new) stations_.push_back({node, known->second});
  return stations_[known->second];
}

void direct_network::add_address(const identity& id, const std::string& node) {
  addresses_[id].at = &station_of(node);
}

caf::strong_actor_ptr direct_network::attach(const std::string& node, node_core& core) {
  auto& at = station_of(node);
  auto router = compat::make_proxy<stand_in>(core.system, core.system.next_actor_id(), this, &at);
  at.router = static_cast<stand_in*>(router->get());
  at.core = &core;
  at.id = core.services->self;
  ++at.incarnation;
  core.refuse_without_parts = [&services = *core.services](const std::string& what) {
    error why{errc::bad_config, what + R"( needs a whole node; run the scenario with "fidelity": "nodes")"};
    services.log(log_level::error, "needs_whole_node", {{"reason", why.detail}});
    return why;
  };
  if (!at.untold.empty()) later(0, [this, &at] { tell_watchers(at); });
  return router;
}

void direct_network::later(time_ms delay_ms, std::function<void()> action) {
  world_.network().at_us(world_.now_us() + 1000 * delay_ms, std::move(action));
}

// --- from a node ---

void direct_network::take_queue(station& from) {
  const auto results = from.core->posts->take_results(); // first, so that no result overtakes its answer
  take_posts(from, from.core->posts->take());
  for (const auto& [delivery, result] : results) {
    const auto call = from.open.find(delivery.seq);
    if (call == from.open.end() || (call->second.wants_answer && result == errc::none)) continue;
    envelope request;
    request.source = delivery.source;
    request.id = delivery.seq;
    request.kind = message_kind::ask;
    auto outcome = result == errc::none ? reply_to(delivery.destination, request, {})
                                        : failure_of(delivery.destination, request, fault_of(result));
    send_outcome(from, delivery.seq, std::move(outcome.message));
  }
}

void direct_network::take_posts(station& from, std::vector<post> posts) {
  const auto engine_of = [&from](const identity& id) {
    const auto found = from.hosted.find(id);
    return found == from.hosted.end() || id == from.id ? nullptr : &found->second;
  };
  world_.faulty().intercept(from.name, engine_of, posts);
  for (auto& p : posts) send(from, std::move(p));
}

void direct_network::send(station& from, post&& p) {
  auto& m = p.message;
  if (p.withdraws || is_working_notice(m)) return; // no request times out while its engine has it
  m.id = last_id_ + 1;
  last_id_ += p.count;
  if (m.kind == message_kind::reply || m.kind == message_kind::fault) {
    const auto call = from.open.find(m.in_reply_to);
    if (call == from.open.end()) return;
    if (on_send && call->second.at != &from) on_send(p);
    return send_outcome(from, call->first, std::move(m));
  }
  const bool is_request = m.kind == message_kind::ask;
  caller who{&from, from.incarnation, p.reliable, is_request, world_.now_ms() + m.ttl_ms, p.token, p.reply_to};
  const auto known = addresses_.find(m.destination);
  if (known == addresses_.end())
    return answer_later(std::move(who), 0,
                        {errc::no_route, "no node or engine of this simulation has the identity " +
                                             to_short_string(m.destination) +
                                             R"(; a domain or a group needs "fidelity": "nodes")"});
  if (on_send && known->second.at != &from) on_send(p);
  if (!is_request && !p.reliable) { // its outcome is that it has left, and hanse::when_sent learns that from its body
    if (who.reply_to) answer_later(who, 0, {});
    who.reply_to = {};
    m.body = shared_bytes{to_bytes(m.body.view())};
  }
  const bool has_deadline = is_request && !p.is_patient && !split_call(m.body.view()).header.empty();
  launch(from, *known->second.at, {std::move(who), std::move(m), p.count, &known->second, has_deadline});
}

/// Precondition: the call is open at `from`.
void direct_network::send_outcome(station& from, message_id call, envelope outcome) {
  auto who = std::move(from.open.extract(call).mapped());
  who.expires_ms = std::max(who.expires_ms, world_.now_ms() + ttl_default_ms);
  auto& to = *who.at;
  launch(from, to, {std::move(who), std::move(outcome)});
}

void direct_network::add_engine(station& at, engine_entry e) {
  auto& hosted = at.hosted[e.id];
  hosted.key = e.key;
  hosted.gateway = e.gateway;
  if (auto* recorder = world_.recorder()) recorder->name_engine(e.id, e.name);
  if (world_.faulty().is_twin(at.name)) return; // it hears and sends through its node
  auto& place = addresses_[e.id];
  place.at = &at;
  place.gateway = e.gateway.as<caf::strong_actor_ptr>();
  place.protocols = std::move(e.protocols);
  if (!e.engine) return;
  place.hosting = std::make_shared<unit>();
  const std::weak_ptr<void> hosting = place.hosting;
  const auto on_end = [this, &at, id = e.id, name = e.name, hosting](const caf::error& reason) {
    if (hanse::internal::is_fault(reason))
      at.core->services->log(log_level::error, "engine_failed",
                             {{"engine", name.empty() ? to_short_string(id) : name}, {"reason", to_string(reason)}});
    later(0, [this, id, hosting, reason] {
      if (!hosting.expired()) remove_engine(id, reason);
    });
  };
  hanse::internal::follow_engine(e.engine.as<caf::strong_actor_ptr>(), e.restart, hosting, on_end);
}

void direct_network::remove_engine(const identity& engine, const caf::error& reason) {
  auto& place = addresses_.at(engine);
  auto& at = *place.at;
  place.hosting = nullptr;
  at.hosted.erase(engine);
  enqueue_at(std::exchange(place.gateway, nullptr), stop_atom_v, caf::error{});
  const auto end = std::make_shared<const engine_gone>(
      engine_gone{engine, {errc::engine_down, "the engine has ended"}, hanse::internal::encode_error(reason)});
  for (const auto number : std::exchange(place.watchers, {})) {
    auto& to = stations_[number];
    launch(at, to, {.of = {&to, to.incarnation, true, false, world_.now_ms() + ttl_default_ms}, .end = end});
  }
}

/// A node watches the actor of each handle. It asks again while a monitor waits to hear that the actor is in reach, and
/// only then does it need an answer.
void direct_network::watch(station& watcher, const identity& target) {
  const auto known = addresses_.find(target);
  if (known == addresses_.end() || known->second.watchers.insert(watcher.number).second) return;
  later(0, [&watcher, &place = known->second, target] {
    if (watcher.core && place.gateway) watcher.core->handles->reached(target);
  });
}

/// The node's gateways and queue are closed here, because whoever ends the node finds its router gone.
void direct_network::go_down(station& at) {
  if (!at.core) return;
  std::exchange(at.router, nullptr)->at = nullptr;
  (void)std::exchange(at.core, nullptr)->posts->close();
  for (auto& [id, who] : std::exchange(at.open, {})) {
    const auto at_ms = who.expires_ms;
    const error why{who.is_reliable ? errc::in_doubt : errc::timed_out, "the receiver's node has ended"};
    answer_later(std::move(who), at_ms, why);
  }
  for (const auto& [id, engine] : std::exchange(at.hosted, {})) {
    enqueue_at(engine.gateway.as<caf::strong_actor_ptr>(), stop_atom_v, caf::error{});
    if (world_.faulty().is_twin(at.name)) continue;
    auto& place = addresses_.at(id);
    place.gateway = nullptr;
    place.hosting = nullptr;
    for (const auto watcher : std::exchange(place.watchers, {})) at.untold.emplace_back(watcher, id);
  }
  if (!at.untold.empty())
    later(down_after_ms, [this, &at, incarnation = at.incarnation] {
      if (at.incarnation == incarnation) tell_watchers(at);
    });
}

/// As among whole nodes, watchers learn of a node's end when it has restarted, or has been away for some seconds.
void direct_network::tell_watchers(station& at) {
  for (const auto& [number, id] : std::exchange(at.untold, {})) {
    const auto why = at.core ? error{errc::engine_down, "its node has restarted"}
                             : error{errc::unreachable, "its node cannot be reached"};
    if (auto* core = stations_[number].core) core->handles->gone({{id, why, {}, at.core != nullptr}}, nullptr);
  }
}

// --- on the way ---

void direct_network::launch(station& from, station& to, flight&& f) {
  auto& network = world_.network();
  f.due_us = &from == &to ? world_.now_us()
                          : network.draw_arrival_us(from.name, to.name, f.message.body.size(), world_.now_ms());
  if (&from != &to) f.due_us = std::max(f.due_us, world_.now_us() + 1); // so time passes even without latency
  f.from_incarnation = from.incarnation;
  f.to_incarnation = to.core ? to.incarnation : 0;
  show(sighting::kind::sent, from, to, f);
  const auto key = std::uint64_t{from.number} << 33 | std::uint64_t{to.number} << 1 | (f.of.is_reliable ? 1 : 0);
  const auto [known, is_new] = paths_.try_emplace(key, path{&from, &to});
  if (is_new) network.at_us(f.due_us, [this, key] { land(key); });
  known->second.flights.push_back(std::move(f));
}

/// Lets the messages of a path arrive until one is not due, or has to wait.
void direct_network::land(std::uint64_t key) {
  auto& p = paths_.at(key);
  for (; !p.flights.empty(); p.flights.pop_front(), p.pause_ms = 0) {
    const auto due_us = p.flights.front().due_us;
    if (due_us > world_.now_us()) return world_.network().at_us(due_us, [this, key] { land(key); });
    if (const auto wait_ms = try_first(p)) return later(*wait_ms, [this, key] { land(key); });
  }
  paths_.erase(key);
}

/// Returns how long the first message of a path has to wait. Otherwise it has arrived, or is lost.
std::optional<time_ms> direct_network::try_first(path& p) {
  auto &from = *p.from, &to = *p.to;
  auto& f = p.flights.front();
  const auto lose = [&](errc code) {
    show(sighting::kind::lost, from, to, f);
    const auto at_ms = f.of.expires_ms;
    answer_later(std::move(f.of), at_ms, {code, "the message or its answer has not arrived in time"});
    return std::nullopt;
  };
  const auto left_ms = f.of.expires_ms - std::min(f.of.expires_ms, world_.now_ms());
  const auto wait = [&p, left_ms] {
    return p.pause_ms = std::min(std::clamp(2 * p.pause_ms, attempt_pause_min_ms, attempt_pause_max_ms), left_ms);
  };
  const bool is_reliable = f.of.is_reliable;
  const auto when_lost = !is_reliable ? errc::timed_out : f.to ? errc::expired : errc::in_doubt;
  const bool has_waited = p.pause_ms != 0;
  if (has_waited && (!from.core || from.incarnation != f.from_incarnation)) return lose(when_lost);
  if (left_ms == 0) return lose(when_lost);
  const bool is_same_receiver = to.core && to.incarnation == f.to_incarnation;
  if (!is_same_receiver && (!f.to || (!is_reliable && f.to_incarnation != 0))) return lose(when_lost);
  if (&from != &to) {
    if (!is_reliable && world_.wires().is_cut(from.name, to.name)) return lose(when_lost);
    if (!to.core) return wait();
    // As in a stream, what a blocked path holds goes on when the path opens. A step may open it at any time.
    const auto blocked_ms = world_.network().blocked_for_ms(from.name, to.name);
    if (blocked_ms > 0) return p.pause_ms = std::min({blocked_ms, attempt_pause_min_ms, left_ms});
    const auto late_ms = f.end ? std::optional<time_ms>{0} : world_.wires().draw_delay(from.name, to.name, f.message);
    if (!late_ms) return is_reliable ? std::optional{wait()} : lose(when_lost);
    if (*late_ms > 0 && !is_reliable) { // later messages overtake it
      later(*late_ms, [this, &from, &to, held = std::move(f)]() mutable { arrive(from, to, held); });
      return std::nullopt;
    }
    if (*late_ms > 0 && !has_waited) return p.pause_ms = *late_ms;
  }
  arrive(from, to, f);
  return std::nullopt;
}

void direct_network::show(sighting::kind what, const station& at, const station& peer, const flight& f) const {
  const bool is_acknowledgement = !f.to && !f.of.wants_answer;
  if (!shows_messages || &at == &peer || is_acknowledgement) return;
  for (const auto& one : singles_of(opened_burst{f.message, f.count}))
    world_.show({what, at.name, peer.name, one.message});
}

// --- to a node ---

void direct_network::arrive(station& from, station& to, flight& f) {
  if (!to.core) return answer_later(f.of, f.of.expires_ms, {errc::timed_out, "the receiver's node has ended"});
  show(sighting::kind::received, to, from, f);
  if (f.to) return deliver(from, to, f);
  if (f.end) return to.core->handles->gone({*f.end}, nullptr);
  answer a;
  a.token = f.of.token;
  a.acknowledged = f.of.is_reliable;
  a.id = f.message.in_reply_to;
  a.from = f.message.source;
  a.node = from.id;
  if (f.message.kind == message_kind::fault) a.fault = *decode_fault(f.message.body.view());
  if (f.message.kind == message_kind::reply) a.body = std::move(f.message.body);
  tell(f.of, std::move(a));
}

void direct_network::deliver(station& from, station& to, flight& f) {
  auto& m = f.message;
  const bool is_awaited = f.of.wants_answer || f.of.is_reliable;
  if (is_awaited) to.open.emplace(m.id, f.of);
  const auto& place = *f.to;
  error why;
  if (!place.gateway)
    why = {errc::engine_down, "the engine is not running"};
  else if (m.protocol.name != actors_protocol().name && std::ranges::count(place.protocols, m.protocol) == 0)
    if (const auto spoken = negotiate(place.protocols, m.protocol); !spoken) why = spoken.error();
  if (why.code != errc::none) {
    if (shows_messages) world_.show({sighting::kind::refused, to.name, {}, m, why.code});
    if (!is_awaited) return;
    m.kind = message_kind::ask; // so that a reliable one-way message can have a fault, too
    return send_outcome(to, m.id, refusal_of(m.destination, m, why).message);
  }
  inbound in;
  in.peer = from.id;
  in.count = f.count;
  in.needs_outcome = f.of.is_reliable;
  if (f.has_deadline) in.deadline_ms = to.core->services->now_ms() + m.ttl_ms;
  if (f.of.is_reliable) {
    m.stream = stream_position{1, m.id, {}};
    in.delivery = stream_ref{m.source, m.destination, 1, m.id};
  }
  in.message = std::move(m);
  arriving_.push_back(std::move(in));
  world_.faulty().intercept(to.name, arriving_);
  if (auto* gateway = hanse::internal::engine_gateway::of(place.gateway))
    gateway->receive(arriving_, nullptr);
  else
    enqueue_at(place.gateway, std::move(arriving_));
  arriving_.clear();
}

/// Tells a caller the outcome of its message at a time of the world, or at once if that time is over.
void direct_network::answer_later(caller who, time_ms at_ms, const error& why) {
  if (!who.reply_to) return;
  later(at_ms - std::min(at_ms, world_.now_ms()), [who = std::move(who), why] {
    auto outcome = why.code == errc::none ? answer{} : failed(who.token, fault_of(why));
    outcome.token = who.token;
    tell(who, std::move(outcome));
  });
}

void direct_network::tell(const caller& who, answer a) {
  if (!who.reply_to || !who.at->core || who.at->incarnation != who.incarnation) return;
  const auto sink = who.reply_to.as<caf::strong_actor_ptr>();
  if (auto* handle = hanse::internal::remote_actor::of(sink)) return handle->take_answer(a, nullptr);
  enqueue_at(sink, list_of_one(std::move(a)));
}

} // namespace hanse::test
