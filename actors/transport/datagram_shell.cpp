#include "hanse/actors/transport/datagram_shell.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/internal/adverts.hpp"
#include "hanse/actors/transport/internal/owner_watch.hpp"

#include <algorithm>
#include <cerrno>
#include <system_error>

namespace hanse {

namespace {

/// Looks up addresses in a thread of its own, because the name service may take long. Puts the best one last.
void resolve_in_background(caf::blocking_actor* self, const caf::actor& owner,
                           const std::vector<transport_address>& addresses, bool private_allowed,
                           const std::function<void(std::vector<bytes>, error)>& then) {
  const auto cancelled = watch_owner(self, owner);
  std::vector<bytes> all;
  error why{errc::no_address, "no dtls:// address of it is known"};
  for (const auto& a : addresses) {
    auto found = resolve_datagram_host(a.host, a.port, private_allowed, cancelled);
    if (found)
      std::move(found->begin(), found->end(), std::back_inserter(all));
    else
      why = found.error();
  }
  std::ranges::reverse(all); // the resolver lists the addresses of a name best first
  self->demonitor(owner);
  internal::run_in(caf::actor_cast<caf::strong_actor_ptr>(owner), [then, all, why] { then(all, why); });
}

} // namespace

expected<transport_listener> datagram_shell::listen(const transport_address& address) {
  auto actual = address;
  HANSE_TRY(actual.port, sockets_->listen(address.host, address.port));
  return transport_listener{std::move(actual), {}};
}

expected<unit> datagram_shell::start_with_node() {
  HANSE_CHECK(sockets_->open_others());
  HANSE_CHECK(renew_context());
  life_ = services().random().next_u64();
  const auto backlog = std::make_shared<std::atomic<std::size_t>>(0); // datagrams that were read but not handled
  sockets_->read([this, backlog, log = host().core().services](bytes from, bytes datagram, bytes local) {
    log->counters.bytes_received.inc(datagram.size());
    if (*backlog >= datagram_backlog_max) return log->refuse("datagram_refused", {}, errc::queue_full);
    ++*backlog;
    run_in_actor([this, backlog, from = std::move(from), datagram = std::move(datagram), local = std::move(local)] {
      credit_ = make_credit([backlog](std::uint32_t) { --*backlog; });
      take(from, datagram, local);
      credit_.reset();
      schedule();
    });
  });
  return ok();
}

datagram_link_config datagram_shell::config() const {
  datagram_link_config c;
  c.self = services().self;
  c.ours.advert = host().core().advert.wire;
  c.ours.life = life_;
  c.ours.id_floor = host().id_floor();
  return c;
}

void datagram_shell::carry(parcel p) {
  const auto to = p.to;
  if (!waiting_.contains(to) && waiting_.size() >= datagram_peers_max)
    return host().give_back(std::move(p), {errc::table_full, "nodes that datagrams wait for"});
  auto& w = waiting_[to];
  if (w.parcels.size() >= datagram_waiting_max)
    return host().give_back(std::move(p), {errc::queue_full, "datagrams for this node"});
  w.parcels.push_back(std::move(p));
  if (by_peer_.contains(to))
    flush(to);
  else if (!w.asked)
    find(to);
  schedule();
}

void datagram_shell::find(const identity& to) {
  waiting_[to].asked = true;
  const std::function<void(std::vector<bytes>, error)> then = [this, to](std::vector<bytes> all, const error& why) {
    found(to, std::move(all), why);
    schedule();
  };
  host().find_addresses(to, [this, then](std::vector<transport_address> addresses, bool private_allowed) {
    host().core().system.spawn<caf::detached>(resolve_in_background, caf::actor{host().self()}, std::move(addresses),
                                              private_allowed, then);
  });
}

void datagram_shell::found(const identity& to, std::vector<bytes> addresses, const error& why) {
  const auto i = waiting_.find(to);
  if (i == waiting_.end()) return;
  i->second.addresses = std::move(addresses);
  i->second.last = why;
  if (!by_peer_.contains(to)) dial_next(to);
}

void datagram_shell::dial_next(const identity& to) {
  const auto i = waiting_.find(to);
  if (i == waiting_.end()) return;
  auto& w = i->second;
  while (!w.addresses.empty()) {
    const auto address = std::move(w.addresses.back());
    w.addresses.pop_back();
    if (links_.contains(address)) continue; // in use by another node
    if (links_.size() >= datagram_links_max) {
      w.last = {errc::table_full, "datagram links"};
      break;
    }
    (void)renew_context();
    auto& e = links_[address];
    e.machine = std::make_unique<datagram_link>(context_->dial(to), config(), services().random());
    e.dialled = to;
    e.active = now();
    return run(address, [this, &e](auto& fx) { e.machine->start(now(), fx); });
  }
  auto lost = std::move(w.parcels);
  const auto why = w.last;
  waiting_.erase(i);
  host().report_session(to, false);
  for (auto& p : lost) host().give_back(std::move(p), why);
}

void datagram_shell::take(const bytes& from, const bytes& datagram, const bytes& local) {
  const auto i = links_.find(from);
  if (i == links_.end()) return accept(from, datagram, local);
  // The peer has restarted, or a forged hello says so. Its cookie decides.
  if (i->second.peer && is_dtls_hello(datagram)) return accept(from, datagram, local);
  run(from, [&](auto& fx) { i->second.machine->received(datagram, now(), fx); });
}

/// Called before a handshake, because the key that signs it is only valid for some days. Logs its error.
expected<unit> datagram_shell::renew_context() {
  if (context_ && now() < renewed_ms_ + dtls_renewal_ms) return ok();
  auto made = dtls_context::make(*host().core().key, now());
  services().note_trouble("dtls_key_not_renewed", "", made ? error{} : made.error());
  if (!made) return made.error();
  context_ = std::move(*made);
  renewed_ms_ = now();
  listener_.emplace(*context_, services().random());
  return ok();
}

void datagram_shell::accept(const bytes& from, const bytes& datagram, const bytes& local) {
  if (local.empty()) return; // the operator has not asked this node to listen at that socket
  dtls_effects fx;
  (void)renew_context();
  auto session = listener_->receive(from, datagram, now(), fx);
  for (const auto& d : fx.datagrams) send_datagram(from, d, local);
  if (!session) return;
  if (links_.contains(from)) ended(from, {errc::link_closed, "the peer has restarted"});
  if (links_.size() >= datagram_links_max)
    return services().refuse("link_refused", {}, {errc::table_full, "datagram links"});
  auto& e = links_[from];
  e.local = local;
  e.machine = std::make_unique<datagram_link>(std::move(session), config(), services().random());
  e.active = now();
}

template <class F>
void datagram_shell::run(const bytes& address, F input) {
  datagram_link_effects fx;
  input(fx);
  perform(bytes{address}, fx);
}

void datagram_shell::perform(const bytes& address, datagram_link_effects& fx) {
  auto& e = links_.at(address);
  for (const auto& d : fx.datagrams) {
    services().counters.bytes_sent.inc(d.size());
    send_datagram(address, d, e.local);
  }
  if (fx.up) came_up(address, e, *fx.up);
  for (const auto& payload : fx.adverts) {
    auto wires = decode_adverts(payload.view());
    if (wires)
      internal::tell_adverts(host().self(), host().core().router, e.peer, *std::move(wires), credit_);
    else
      services().refuse("adverts_refused", e.peer, wires.error());
  }
  for (const auto& payload : fx.data) {
    e.active = now();
    arrival a{.charge = credit_, .then = [this, peer = e.peer](const error& why) { close_if_banned(peer, why); }};
    a.content.sender = e.peer;
    a.content.payload = to_bytes(payload.view());
    host().deliver(std::move(a));
  }
  for (const auto& why : fx.dropped) services().refuse("datagram_refused", e.peer, why);
  if (fx.closed) return ended(address, *fx.closed);
  if (e.peer && e.introduced && e.machine->settled()) flush(e.peer);
}

/// Only a firewall's refusal is a trouble of this node. Other failures follow from a peer's address, or from load.
void datagram_shell::send_datagram(const bytes& to, const bytes& datagram, const bytes& local) {
  const auto failure = sockets_->try_send(to, datagram, local);
  if (failure == 0) return services().note_trouble("datagrams_forbidden", "", {});
  const auto cause = "sendmsg: " + std::generic_category().message(failure);
  services().refuse("datagram_not_sent", {}, {errc::io_error, cause});
  if (failure == EPERM)
    services().note_trouble("datagrams_forbidden", "",
                            {errc::io_error, cause + "; allow UDP in this machine's firewall"});
}

/// The newest link to a node is used. An older one ends when it has been idle.
void datagram_shell::came_up(const bytes& address, entry& e, const link_up& up) {
  e.peer = up.peer;
  by_peer_[e.peer] = address;
  route_request request;
  request.destination = e.peer;
  compat::request(host().self(), host().core().router, caf::infinite, resolve_atom_v, std::move(request))
      .then([](const route&) {},
            [this, peer = e.peer](const caf::error& why) { close_if_banned(peer, to_hanse(why)); });
  if (!up.theirs.advert.empty())
    internal::tell_adverts(host().self(), host().core().router, e.peer, {up.theirs.advert}, credit_);
  host().report_session(e.peer, true);
  compat::send(host().self(), host().core().router, raise_ids_atom_v, up.theirs.id_floor); // before any message
  services().log(log_level::info, "datagram_link_up", {{"peer", to_short_string(e.peer)}});
  host().find_adverts([this, address](const std::vector<bytes>& adverts) {
    const auto i = links_.find(address);
    if (i == links_.end()) return;
    i->second.introduced = true;
    run(address, [&](auto& fx) { (void)i->second.machine->send_adverts(encode_adverts(adverts), now(), fx); });
    schedule();
  });
}

/// Ends the session if the router's verdict on the peer is a ban. The peer learns the reason, and gives it to the
/// messages that wait for the session.
void datagram_shell::close_if_banned(const identity& peer, const error& verdict) {
  const auto address = by_peer_.find(peer);
  if (verdict != errc::untrusted || address == by_peer_.end()) return;
  auto& machine = *links_.at(address->second).machine;
  run(address->second, [&](auto& fx) { machine.close(verdict, fx); });
  schedule();
}

/// Sends waiting messages, once the peer has acknowledged the adverts of their sources.
void datagram_shell::flush(const identity& peer) {
  const auto w = waiting_.find(peer);
  const auto address = by_peer_.find(peer);
  if (w == waiting_.end() || address == by_peer_.end()) return;
  auto& e = links_.at(address->second);
  if (!e.introduced || !e.machine->settled()) return;
  auto parcels = std::move(w->second.parcels);
  waiting_.erase(w);
  e.active = now();
  datagram_link_effects fx;
  for (auto& p : parcels) {
    if (const auto sent = p.expires_ms > now() ? e.machine->send_data(p.payload, fx) : errc::expired)
      services().counters.batches_sent.inc();
    else
      host().give_back(std::move(p), sent.error());
  }
  for (const auto& d : fx.datagrams) {
    services().counters.bytes_sent.inc(d.size());
    send_datagram(address->second, d, e.local);
  }
}

void datagram_shell::ended(const bytes& address, const error& why) {
  auto gone = links_.extract(address);
  auto& e = gone.mapped();
  services().log(log_level::info, "datagram_link_closed",
                 {{"peer", to_short_string(e.peer ? e.peer : e.dialled)}, {"reason", to_string(why)}});
  if (!e.peer && !e.dialled) services().counters.drop(why.code); // an unknown peer's handshake failed
  if (e.peer)
    if (const auto i = by_peer_.find(e.peer); i != by_peer_.end() && i->second == address) {
      by_peer_.erase(i);
      host().report_session(e.peer, false);
    }
  const auto to = e.peer ? e.peer : e.dialled;
  const auto w = waiting_.find(to);
  if (!to || w == waiting_.end() || by_peer_.contains(to)) return;
  w->second.last = why;
  if (w->second.asked)
    dial_next(to);
  else
    find(to);
}

void datagram_shell::tick() {
  std::vector<bytes> due;
  for (const auto& [address, e] : links_)
    if (const auto at = e.machine->next_timer(); (at && *at <= now()) || e.active + datagram_idle_ms <= now())
      due.push_back(address);
  for (const auto& address : due) {
    const auto i = links_.find(address);
    if (i == links_.end()) continue;
    auto& machine = *i->second.machine;
    const bool idle = i->second.active + datagram_idle_ms <= now();
    run(address, [&](auto& fx) {
      if (idle)
        machine.close({errc::link_closed, "idle"}, fx);
      else
        machine.tick(now(), fx);
    });
  }
}

void datagram_shell::schedule() {
  std::optional<time_ms> next;
  for (const auto& [address, e] : links_) {
    auto at = e.active + datagram_idle_ms;
    if (const auto machine = e.machine->next_timer()) at = std::min(at, *machine);
    next = next ? std::min(*next, at) : at;
  }
  timer_.set(host().self(), host().core().services->jumps, next, now(), [this] {
    tick();
    schedule();
  });
}

void datagram_shell::stop_listening() {
  for (auto& [address, e] : links_) {
    datagram_link_effects fx;
    e.machine->close({errc::cancelled, "the node stops"}, fx);
    for (const auto& d : fx.datagrams) send_datagram(address, d, e.local);
  }
}

} // namespace hanse
