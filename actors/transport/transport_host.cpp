#include "hanse/actors/transport/transport_host.hpp"

#include "hanse/actors/base/internal/adverts.hpp"
#include "hanse/actors/base/internal/supervision.hpp"
#include "hanse/actors/caf_private/internal/hooked_thread.hpp"
#include "hanse/actors/caf_private/internal/own_threads.hpp"
#include "hanse/actors/engine/body.hpp"
#include "hanse/protocols/wire/message_batch.hpp"
#include "hanse/transport/pool/selection.hpp"

#include <caf/stateful_actor.hpp>

namespace hanse {

namespace {

constexpr std::size_t sealing_overhead = 1024;        ///< bytes of a bundle besides its payload and adverts, at most
constexpr std::size_t sealed_under_way_max = 4 << 20; ///< bytes received but not handled; further ones are dropped
constexpr std::chrono::milliseconds receive_again{100};

std::size_t cost_in_parcel(const outbound& m) {
  return queue_cost(m) + payload_overhead_per_message_max;
}

/// Lets go of the bodies, except where the router would try a link if the transport gave the message back.
void sign_parcel(parcel& p, random_source& random) {
  std::vector<const envelope*> messages;
  for (const auto& m : p.messages) messages.push_back(&m.message);
  p.payload = seal(*p.messages.front().signer, messages, random);
  for (auto& m : p.messages) // only those keep their bodies that the router may have to send another way
    if (!m.message.transport.datagrams && !m.needs_session) m.message.body = {};
}

} // namespace

// --- what transports do unless they override it ---

expected<unit> basic_transport::on_node_message(const inbound& in) {
  return error{errc::unsupported_protocol, to_string(in.message.protocol) + " has no messages"};
}

expected<std::optional<incoming_stream>> stream_transport::accept(const socket_fd& ready) {
  HANSE_TRY(auto stream, accept_from(ready));
  if (!stream) return std::optional<incoming_stream>{};
  auto source = source_network(*stream);
  return std::optional{incoming_stream{std::move(*stream), std::move(source)}};
}

void stream_transport::dial_in_actor(const transport_address&, const identity&, const caf::strong_actor_ptr& link) {
  const error why{errc::unreachable, "a transport of streams that needs no machine must override dial_in_actor"};
  compat::send(host().self(), caf::actor_cast<link_actor>(link), close_link_atom_v, why, false);
}

void message_transport::carry(parcel p) {
  const auto to = p.to;
  host().find_addresses(to, [this, p = std::move(p)](const auto& addresses, bool private_allowed) mutable {
    if (addresses.empty()) return host().give_back(std::move(p), errc::no_address);
    const auto sealed = host().seal(p);
    if (!sealed) return host().give_back(std::move(p), sealed.error());
    const auto sent = internal::call_part(*host().core().services, "a transport's send",
                                          [&] { return send(addresses.front(), *sealed, private_allowed); });
    if (!sent) host().give_back(std::move(p), sent.error());
  });
}

// --- the actor ---

caf::actor transport_host::spawn(std::shared_ptr<node_core> core, std::shared_ptr<basic_transport> transport,
                                 transport_traits traits, message_id id_floor) {
  using host_actor = caf::stateful_actor<transport_host>;
  auto& system = core->system;
  const auto threads = core->services->threads();
  if (traits.may_block)
    return internal::spawn_on<caf::actor, host_actor, caf::detached>(threads, system, std::move(core),
                                                                     std::move(transport), traits, id_floor);
  return internal::spawn_on<caf::actor, host_actor>(threads, system, std::move(core), std::move(transport), traits,
                                                    id_floor);
}

transport_host::transport_host(caf::event_based_actor* self, std::shared_ptr<node_core> core,
                               std::shared_ptr<basic_transport> transport, transport_traits traits, message_id id_floor)
    : self_(self), core_(std::move(core)), transport_(std::move(transport)),
      messages_(dynamic_cast<message_transport*>(transport_.get())), traits_(traits), id_floor_(id_floor) {
  compat::ignore_stray_errors(self_);
  internal::supervise(core_->services, self_, "the transport " + std::string{traits_.scheme},
                      internal::after_failure::waits_for_stop);
  transport_->node_host_ = this;
  transport_->to_actor_ = [weak = caf::weak_actor_ptr{self_->ctrl()}](std::function<void()> work) {
    if (const auto alive = weak.lock()) internal::run_in(alive, std::move(work));
  };
}

transport_host::~transport_host() {
  if (transport_->node_host_ == this) transport_->node_host_ = nullptr; // a restarted node may have the object already
}

/// The actor is a carrier_actor and a service_actor.
caf::behavior transport_host::make_behavior() {
  return {
      [this](const identity& to, const way&, std::vector<outbound>& messages) { send(to, std::move(messages)); },
      [this](const std::vector<inbound>& messages) {
        for (const auto& in : messages) take(in);
      },
      [this](const std::vector<answer>& answers) {
        for (const auto& a : answers)
          if (const auto asked = asks_.extract(a.token))
            asked.mapped()(a.fault ? error{a.fault->code, a.fault->detail} : error{});
      },
      [](link_up_atom, const identity&) {},
      [this](link_down_atom, const identity& node) { transport_->on_link_lost(node); },
      [this](datagrams_atom, const std::vector<bytes>& simulated) {
        for (const auto& sealed : simulated) deliver_sealed(sealed);
      },
      [this](listen_atom, const std::string& text) { return answer_of(listen(text)); },
      [this](resume_atom) { return answer_of(transport_->start_with_node()); },
      [this](stop_atom) {
        is_stopping_ = true;
        end_if_done();
      },
  };
}

/// Ends the actor when the transport has the messages that were sent before the node was told to stop.
void transport_host::end_if_done() {
  if (!is_stopping_ || sending_ > 0) return;
  if (messages_) messages_->stop_listening();
  self_->quit();
}

// --- the transport's own protocol ---

post transport_host::note(const identity& node, bytes body, std::uint32_t ttl_ms) const {
  return note_to(core_->services->self, node, {std::string{traits_.protocol}, 1, 0}, shared_bytes{std::move(body)},
                 ttl_ms);
}

void transport_host::tell(const identity& node, bytes body) {
  send_in_order(note(node, std::move(body), ttl_default_ms));
}

void transport_host::tell_over_link(const identity& node, bytes body) {
  auto p = note(node, std::move(body), ttl_default_ms);
  p.next_hop = node;
  send_in_order(std::move(p));
}

void transport_host::send_in_order(post p) {
  p.message.transport = {.ordered = true, .reliable = true, .patient = true};
  compat::send(self_, core_->router, std::vector<post>{std::move(p)});
}

void transport_host::ask(const identity& node, bytes body, std::uint32_t ttl_ms,
                         std::function<void(const error&)> then) {
  send_request(note(node, std::move(body), ttl_ms), std::move(then));
}

void transport_host::ask_over_link(const identity& node, bytes body, std::uint32_t ttl_ms,
                                   std::function<void(const error&)> then) {
  auto p = note(node, std::move(body), ttl_ms);
  p.next_hop = node;
  send_request(std::move(p), std::move(then));
}

void transport_host::send_request(post p, std::function<void(const error&)> then) {
  p.message.kind = message_kind::ask;
  p.token = ++last_token_;
  p.reply_to = caf::actor_cast<caf::strong_actor_ptr>(self_);
  asks_.emplace(p.token, std::move(then));
  compat::send(self_, core_->router, std::vector<post>{std::move(p)});
}

void transport_host::respond(const envelope& request, const error& why) {
  if (request.kind != message_kind::ask) return;
  const auto& self = core_->services->self;
  auto p = why == errc::none ? reply_to(self, request, shared_bytes{*encode_body()}) : refusal_of(self, request, why);
  compat::send(self_, core_->router, std::vector<post>{std::move(p)});
}

/// Only nodes speak the protocol of a transport, never their engines.
void transport_host::take(const inbound& in) {
  const auto taken = [&]() -> expected<unit> {
    if (!in.peer || in.message.source != in.peer) return errc::wrong_signer;
    if (in.message.protocol.major != 1)
      return error{errc::unsupported_version, "this node speaks " + std::string{traits_.protocol} + "/1.0"};
    return internal::call_part(*core_->services, "a transport's on_node_message",
                               [&] { return transport_->on_node_message(in); });
  }();
  if (taken) return;
  core_->services->refuse(std::string{traits_.scheme} + "_refused", in.peer, taken.error());
  respond(in.message, taken.error());
}

// --- sending ---

/// The router answers in order, so the messages keep theirs.
void transport_host::send(const identity& to, std::vector<outbound> messages) {
  const auto hand_over = [this, to](std::vector<outbound> all, const std::vector<bytes>& adverts) {
    auto room = traits_.payload_max;
    if (traits_.reach == transport_reach::address) {
      room -= sealing_overhead;
      for (const auto& advert : adverts) room -= advert.size();
    }
    for (auto& p : pack(std::move(all), std::min(room, bundle_payload_max))) {
      p.to = to;
      p.adverts = adverts;
      messages_->carry(std::move(p));
    }
  };
  if (traits_.reach == transport_reach::session) return hand_over(std::move(messages), {});
  ++sending_;
  find_adverts([this, hand_over, messages = std::move(messages)](const std::vector<bytes>& adverts) mutable {
    hand_over(std::move(messages), adverts);
    --sending_;
    end_if_done();
  });
}

/// Signs messages as payloads of at most `room` bytes, each with as many messages of one source as fit.
std::vector<parcel> transport_host::pack(std::vector<outbound> messages, std::size_t room) {
  std::vector<parcel> parcels;
  std::size_t used = 0;
  const auto fits = [&](const parcel& p, const outbound& next) {
    return p.messages.size() < batch_size_max && p.messages.front().message.source == next.message.source &&
           used + cost_in_parcel(next) <= room;
  };
  for (auto& m : messages) {
    const auto expires = m.message.expires_ms();
    if (expires <= now()) {
      return_to_router({std::move(m)}, errc::expired);
    } else if (payload_overhead_max + cost_in_parcel(m) > room) {
      return_to_router({std::move(m)}, {errc::too_long, "at most " + std::to_string(room / 1024) + " KiB go this way"});
    } else {
      if (parcels.empty() || !fits(parcels.back(), m)) {
        parcels.push_back({.expires_ms = expires});
        used = payload_overhead_max;
      }
      used += cost_in_parcel(m);
      parcels.back().expires_ms = std::min(parcels.back().expires_ms, expires);
      parcels.back().messages.push_back(std::move(m));
    }
  }
  for (auto& p : parcels) sign_parcel(p, core_->services->random());
  return parcels;
}

void transport_host::find_adverts(std::function<void(std::vector<bytes>)> then) {
  const auto next = std::make_shared<decltype(then)>(std::move(then));
  compat::request(self_, core_->router, caf::infinite, get_introduction_atom_v)
      .then([this, next](std::vector<bytes>& adverts) { (*next)(adverts_ = std::move(adverts)); },
            [this, next](const caf::error&) { (*next)(adverts_); }); // the node stops
}

void transport_host::find_addresses(const identity& node,
                                    std::function<void(std::vector<transport_address>, bool)> then) {
  compat::request(self_, core_->router, caf::infinite, get_addresses_atom_v, node)
      .then(
          [this, node, then = std::move(then)](const std::vector<weighted_address>& all, bool is_pinned) {
            const address_policy policy{{std::string{traits_.scheme}}, is_pinned || core_->allow_private, {traits_}};
            auto found = select_addresses(node, all, address_origin::advertised, {.security = security_kind::any},
                                          policy, {}, 0);
            std::vector<transport_address> usable;
            for (auto& candidate : found.candidates) usable.push_back(std::move(candidate.address));
            then(std::move(usable), policy.private_ranges);
          },
          [](const caf::error&) { /* the node stops */ });
}

expected<bytes> transport_host::seal(const parcel& p) {
  auto& services = *core_->services;
  const auto at = now();
  if (p.expires_ms <= at) return errc::expired;
  HANSE_TRY(auto file, make_bundle(*core_->key, p.to, p.payload, at, p.expires_ms - at, services.random(), p.adverts));
  services.counters.bundles_sent.inc();
  services.counters.bytes_sent.inc(file.bytes.size());
  return std::move(file.bytes);
}

/// After `link_closed`, the router would try this way again at once.
void transport_host::give_back(parcel p, const error& why) {
  return_to_router(std::move(p.messages), {why == errc::link_closed ? errc::unreachable : why.code, why.detail});
}

void transport_host::return_to_router(std::vector<outbound> messages, const error& why) {
  compat::send(self_, core_->router, unsent_atom_v, std::move(messages), why);
}

void transport_host::report_session(const identity& node, bool is_up) {
  const auto session = std::string{traits_.scheme} + "://" + to_string(node);
  compat::send(self_, core_->router, datagram_session_atom_v, session, is_up);
}

// --- receiving ---

expected<std::string> transport_host::listen(const std::string& text) {
  HANSE_TRY(const auto address, parse_transport_address(text, std::span{&traits_, 1}));
  HANSE_TRY(auto opened,
            internal::call_part(*core_->services, "a transport's listen", [&] { return transport_->listen(address); }));
  if (const auto fd = opened.ready.get(); fd >= 0) {
    if (!poller_) poller_.emplace(internal::thread_hooks_of(core_->system));
    const auto id = poller_->add(
        fd, [this](std::uint64_t listener) { transport_->run_in_actor([this, listener] { receive_next(listener); }); });
    listeners_.emplace(id, std::move(opened.ready));
    poller_->wait(id, fd, true, false);
  }
  return to_string(opened.address);
}

/// Takes one message at a time, so that the actor also gets to send.
void transport_host::receive_next(std::uint64_t listener) {
  const auto& ready = listeners_.at(listener);
  const auto again = [this, listener] { receive_next(listener); };
  const auto next =
      internal::call_part(*core_->services, "a transport's receive", [&] { return messages_->receive(ready); });
  core_->services->note_trouble("accept_failed", std::string{transport_->traits().scheme},
                                next ? error{} : next.error());
  if (!next) {
    self_->run_delayed(receive_again, again);
  } else if (*next) {
    deliver_sealed(**next);
    transport_->run_in_actor(again);
  } else {
    poller_->wait(listener, ready.get(), true, false);
  }
}

void transport_host::deliver_sealed(byte_view sealed) {
  auto& services = *core_->services;
  services.counters.bytes_received.inc(sealed.size());
  if (*sealed_bytes_ > sealed_under_way_max)
    return services.refuse("bundle_refused", {}, {errc::queue_full, "too many sealed messages wait"});
  auto opened = open_bundle(*core_->key, sealed);
  if (!opened) return services.refuse("bundle_refused", {}, opened.error());
  *sealed_bytes_ += sealed.size();
  const auto handled = [total = sealed_bytes_, size = sealed.size()](std::uint32_t) { *total -= size; };
  deliver({.content = *std::move(opened), .charge = make_credit(handled)});
}

/// Asks the router first whether the operator has banned the sender, which links find out themselves.
void transport_host::deliver(arrival a) {
  route_request request;
  request.destination = a.content.sender;
  const auto finish = [this, here = std::make_shared<arrival>(std::move(a))](const error& no_route) {
    const auto done = no_route == errc::untrusted ? no_route : open_and_pass_on(*here); // it need not be reachable
    if (!done) {
      core_->services->counters.drop(done.code());
      core_->services->log(log_level::warning, "payload_refused",
                           {{"peer", to_short_string(here->content.sender)}, {"reason", to_string(done.error())}});
    }
    if (here->then) here->then(done ? error{} : done.error());
  };
  compat::request(self_, core_->router, caf::infinite, resolve_atom_v, std::move(request))
      .then([finish](const route&) { finish({}); }, [finish](const caf::error& why) { finish(to_hanse(why)); });
}

/// The router gets the adverts first, so that it knows the sources. It checks the host, the time and the id of each
/// message, as for those from a link.
expected<unit> transport_host::open_and_pass_on(arrival& a) {
  auto& services = *core_->services;
  auto& b = a.content;
  HANSE_TRY(auto opened, open(shared_bytes{std::move(b.payload)}));
  // Only the expiry of messages ends a delegation, and the life of messages in a file begins when it is read.
  if (!opened.delegations.empty()) return error{errc::wrong_signer, "only links may carry delegations"};
  std::erase_if(b.adverts, [](auto& wire) { return advert_summary::decode(wire).has_value(); }); // asks for ours
  if (!b.adverts.empty())
    internal::tell_adverts(self_, core_->router, a.bringer ? a.bringer : services.self, std::move(b.adverts), a.charge);
  (traits_.is_encrypted ? services.counters.batches_received : services.counters.bundles_received).inc();
  services.counters.received.inc(opened.messages.size());
  std::vector<inbound> messages;
  messages.reserve(opened.messages.size());
  for (auto& m : opened.messages) {
    if (a.then && !a.is_checked && m.id <= id_floor_) // the router would drop it, and `then` would not learn that
      return error{errc::replayed, "this node has just started: send it again"};
    if (a.is_checked) m.sent_ms = now();
    messages.push_back({.message = std::move(m), .credit = a.charge, .skip_replay_check = a.is_checked});
  }
  compat::send(self_, core_->router, received_atom_v, b.sender, std::move(messages));
  return ok();
}

// --- streams without sockets ---

transport_host::byte_sink transport_host::open_stream(const caf::strong_actor_ptr& link, byte_sink output) {
  compat::send(self_, caf::actor_cast<link_actor>(link), start_link_atom_v, spawn_stream_end(std::move(output)));
  return [this, link](byte_view data) { write_to_link(link, data); };
}

transport_host::byte_sink transport_host::accept_stream(const byte_sink& output) {
  struct stream {
    std::optional<caf::strong_actor_ptr> link; ///< none until the node has decided; null if it has refused the stream
    std::vector<bytes> early;
  };
  const auto s = std::make_shared<stream>();
  compat::request(self_, core_->transport, caf::infinite, memory_dial_atom_v, spawn_stream_end(output))
      .then(
          [this, s](const caf::strong_actor_ptr& link) {
            s->link = link;
            for (const auto& data : std::exchange(s->early, {})) write_to_link(link, data);
          },
          [s](const caf::error&) { *s = {caf::strong_actor_ptr{}, {}}; });
  return [this, s](byte_view data) {
    if (!s->link)
      s->early.push_back(to_bytes(data));
    else if (*s->link)
      write_to_link(*s->link, data);
  };
}

/// Returns the actor to which a link writes. The stream ends with that actor, so also if no link ever starts on it.
caf::strong_actor_ptr transport_host::spawn_stream_end(byte_sink output) {
  const auto pass_on = [run = transport_->to_actor_, output = std::move(output)](byte_view data) {
    run([output, copy = to_bytes(data)] { output(copy); });
  };
  const auto behavior = [pass_on](caf::event_based_actor* self) -> caf::behavior {
    return {[pass_on](const caf::byte_buffer& data) { pass_on(std::as_bytes(std::span{data})); },
            [self](closed_atom, const std::string&) { self->quit(); }};
  };
  const auto end = internal::spawn_behavior_on(core_->services->threads(), core_->system, behavior);
  compat::on_termination(end, [pass_on](const caf::error&) { pass_on({}); });
  return caf::actor_cast<caf::strong_actor_ptr>(end);
}

void transport_host::write_to_link(const caf::strong_actor_ptr& link, byte_view data) {
  const auto to = caf::actor_cast<link_actor>(link);
  if (data.empty()) return compat::send(self_, to, closed_atom_v, std::string{});
  const auto* first = reinterpret_cast<const compat::byte_type*>(data.data());
  compat::send(self_, to, caf::byte_buffer{first, first + data.size()});
}

} // namespace hanse
