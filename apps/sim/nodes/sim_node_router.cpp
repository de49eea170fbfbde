// See sim_node.hpp. This file performs the effects of the router, and simulates the engine.
#include "hanse/sim/nodes/sim_body.hpp"
#include "hanse/sim/nodes/sim_node.hpp"

namespace hanse::sim {

namespace {

constexpr std::uint64_t handling_max_ms = 20; // longest time that an engine needs for a message; arbitrary
constexpr std::uint64_t engine_errors_permille = 30;
constexpr errc engine_error_code = errc::schema_mismatch; // what failing engines return

} // namespace

class router& sim_node::router_now() {
  life_->router.set_time(local() * 1000);
  return life_->router;
}

void sim_node::tick_router() {
  router_now().tick();
}

void sim_node::perform(router_effects out) {
  for (auto& batch : out.writes) {
    if (batch.token == 0)
      save(std::move(batch.records));
    else
      save(std::move(batch.records), [this, token = batch.token] { router_now().persisted(token); });
  }
  for (auto& news : out.adverts) {
    if (behaviour_ == byzantine_behaviour::withhold)
      news.wires = {adverts().node(node_id())->wire, adverts().engine(engine_id())->wire};
    const auto frames = advert_frames(news.wires);
    for (const auto& link : news.links) send_adverts(link.as<link_port>().id, frames);
  }
  for (auto& batch : out.to_links) to_link(batch.link.as<link_port>().id, std::move(batch.messages));
  for (const auto& c : out.close) close(c);
  for (const auto& request : out.dial) dial(request);
  for (const auto& change : out.peers) domain_link(change.peer, change.is_up);
  for (const auto& [to, messages] : out.deliveries)
    for (const auto& in : messages) to.id() == &engine_key_ ? to_engine(in) : to_services(in);
  for (const auto& [to, answers] : out.answers)
    for (const auto& a : answers) ended(a);
}

// --- as the router's observer ---

void sim_node::dropped(const envelope* message, const error& why) {
  world_.drop(index_, message ? message_number(*message) : 0, why.code);
}

void sim_node::learned(const identity& subject, std::uint64_t version) {
  const auto owner = world_.owner(subject);
  ++world_.counters.at("adverts_learned");
  world_.record(trace_kind::advert, index_, version, owner);
  if (owner == any_node) return; // invented by a byzantine node
  const bool is_engine = subject == world_.nodes[owner]->engine_id();
  if (owner == index_) world_.judge.signed_version(index_, is_engine, version);
  world_.judge.knows(index_, owner, is_engine, version);
}

// --- the engine ---

void sim_node::post(std::uint64_t number, std::size_t bytes) {
  later(0, [this, number, bytes] { send(number, bytes); });
}

void sim_node::send(std::uint64_t number, std::size_t bytes) {
  auto& m = world_.messages[number];
  m.sent_ms = world_.now;
  auto p = note_to(engine_id(), world_.nodes[m.to]->engine_id(), sim_protocol(), shared_bytes{body_of(number, bytes)},
                   m.ttl_ms);
  p.reliable = m.reliable;
  p.token = number;
  if (m.reliable) p.reply_to = port{&engine_key_};
  ++world_.counters.at("sent");
  world_.record(trace_kind::send, index_, number, m.to);
  world_.judge.sent(number, index_, m.to, m.reliable, fingerprint(p.message.body.view()));
  router_now().posted({std::move(p)});
}

void sim_node::to_engine(const inbound& in) {
  const auto number = number_in(in.message.body.view());
  const auto from = world_.owner(in.message.source);
  ++world_.counters.at("delivered");
  world_.record(trace_kind::deliver, index_, number, from);
  const bool known = world_.judge.delivered(number, from, index_, fingerprint(in.message.body.view()));
  if (known) world_.message_delays.push_back(world_.now - world_.messages[number].sent_ms);
  later(random_.below(handling_max_ms),
        [this, number = known ? number : 0, delivery = in.delivery] { engine_done(number, delivery); });
}

/// The engine has handled a message. Sometimes it fails, and sometimes it sends a message itself.
void sim_node::engine_done(std::uint64_t number, const std::optional<stream_ref>& delivery) {
  const auto m = world_.messages[number]; // [0] stands for unknown messages
  const bool fails = !m.probe && random_.below(1000) < engine_errors_permille;
  if (m.reply_permille > 0 && random_.below(1000) < m.reply_permille && world_.nodes.size() > 1 && !world_.healed) {
    message_info reply = m;
    reply.from = index_;
    reply.to = static_cast<std::uint32_t>(random_.below(world_.nodes.size() - 1));
    if (reply.to >= index_) ++reply.to;
    reply.reliable = true;
    send(world_.number(reply), 8);
  }
  world_.record(trace_kind::handled, index_, number, fails ? static_cast<std::uint64_t>(engine_error_code) : 0);
  if (number) world_.judge.handled(number, fails ? static_cast<int>(engine_error_code) : 0);
  if (delivery) router_now().handled({{*delivery, fails ? engine_error_code : errc::none}});
}

/// The engine learns the outcome of a reliable message.
void sim_node::ended(const answer& a) {
  const auto number = a.token;
  const auto code = a.fault ? a.fault->code : errc::none;
  world_.record(a.fault ? trace_kind::fail : trace_kind::confirm, index_, number, static_cast<std::uint64_t>(code));
  const bool refused = code == errc::queue_full || code == errc::table_full;
  const bool final = code != errc::in_doubt && code != engine_error_code;
  ++(!a.fault  ? world_.counters.at("confirmed")
     : refused ? world_.counters.at("refused")
               : world_.counters.at("failed"));
  if (code == errc::in_doubt) ++world_.counters.at("in_doubt");
  std::optional<int> engine_code;
  if (code == engine_error_code) engine_code = static_cast<int>(code);
  world_.judge.ended(number,
                     !a.fault  ? outcome::confirmed
                     : refused ? outcome::refused
                     : final   ? outcome::failed_final
                               : outcome::failed,
                     engine_code);
  if (!world_.messages[number].probe) return;
  if (a.fault)
    world_.judge.violate(invariant::converges, "message #" + std::to_string(number) +
                                                   ", sent when all was well, failed: " + std::string{to_string(code)});
  else
    --world_.probes_open;
}

} // namespace hanse::sim
