#include "hanse/actors/router/router_shell.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/internal/departures.hpp"
#include "hanse/actors/base/internal/lone_steps.hpp"
#include "hanse/actors/base/internal/router_extension.hpp"
#include "hanse/actors/base/internal/supervision.hpp"
#include "hanse/actors/base/node_observer.hpp"
#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/actors/caf_private/internal/node_metrics.hpp"
#include "hanse/actors/engine/bodies/error_encoding.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/actors/engine/internal/engine_catalog.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/router/internal/engine_ends.hpp"
#include "hanse/actors/sockets/internal/socket_gauge.hpp"
#include "hanse/actors/store/internal/local_clock.hpp"
#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/domains/overlay/overlay_message.hpp"
#include "hanse/domains/storage/block_message.hpp"
#include "hanse/protocols/routing/internal/trace_context.hpp"
#include "hanse/protocols/turn/internal/resharding_record.hpp"
#include "hanse/transport/link/link_stop.hpp"

namespace hanse {

namespace {

/// How long a dial to a distant member may take before the member is asked to dial. Shorter: slow handshakes cause
/// needless requests. Longer: the first call to a member behind a NAT takes longer.
constexpr std::chrono::seconds dial_patience{1};

/// How often the router looks whether an engine that has ended has sent the last piece of its large messages.
constexpr std::chrono::milliseconds pieces_poll{50};

/// A closing link stays open for this long after the deadline of a stop, so that it can write the end of its session.
constexpr std::chrono::milliseconds last_words{100};

template <class Actor>
Actor actor_of(const receiver& r) {
  return caf::actor_cast<Actor>(r.as<caf::strong_actor_ptr>());
}

} // namespace

void internal::follow_engine(const caf::strong_actor_ptr& engine, const std::function<receiver()>& restart,
                             const std::weak_ptr<void>& hosting, const std::function<void(const caf::error&)>& on_end) {
  compat::on_termination(engine, [restart, hosting, on_end](const caf::error& why) {
    if (hosting.expired() || is_closed_reason(why)) return;
    if (restart && why == caf::sec::runtime_error) // CAF's reason after an exception
      if (const auto next = restart()) return follow_engine(next.as<caf::strong_actor_ptr>(), restart, hosting, on_end);
    on_end(why);
  });
}

router_shell::router_shell(pointer self, services_ptr services, const key_pair& key, directory_options options,
                           pool_config pool, const std::vector<record>& restored, std::shared_ptr<post_queue> posts,
                           transport_actor transport, store_actor store, std::weak_ptr<const node_core> core)
    : self_(self), services_(std::move(services)), posts_(std::move(posts)), transport_(std::move(transport)),
      store_(std::move(store)), core_(std::move(core)),
      router_(key, std::move(options), std::move(pool), services_->random(), *this, services_->now_us(),
              services_->capacity()) {
  if (services_->wants_audits()) internal::start_audits();
  compat::ignore_stray_errors(self_);
  router_.set_domains_loading(true);
  internal::supervise(services_, self_, "the router");
  for (const auto& why : router_.restore(restored))
    services_->log(log_level::warning, "not_restored", {{"reason", to_string(why)}});
  for (const auto& id : router_.known().adverts().banned()) services_->bans.set(id, true);
}

/// Gives the router an input, and performs the effects.
template <class F>
auto router_shell::run(F input) {
  router_.set_time(services_->now_us());
  if constexpr (std::is_void_v<decltype(input())>) {
    input();
    finish();
  } else {
    auto result = input();
    finish();
    return result;
  }
}

template <class... Ts>
void router_shell::tell_handles(Ts&&... xs) {
  if (const auto* service = router_.services().of_protocol(actors_protocol().name))
    compat::tell(self_, service->as<caf::strong_actor_ptr>(), std::forward<Ts>(xs)...);
}

router_actor::behavior_type router_shell::make_behavior() {
  finish();
  auto& known = router_.known();
  return {
      // from engines and their handles
      [this](flush_atom) { run([&] { take_queue(); }); },
      [this](const std::vector<handled>& done) { run([&] { router_.handled(done); }); },
      [this](watch_engine_atom, const identity& destination) {
        run([&] { (void)router_.watch(destination); });
        if (router_.is_within_reach(destination)) tell_handles(engine_reached_atom_v, destination);
      },
      [this](unwatch_engine_atom, const identity& destination) { run([&] { router_.release_handle(destination); }); },
      [this](handle_sent_atom, const identity& engine) { run([&] { router_.handle_sent(engine); }); },
      [this](put_atom, const identity& engine, const identity& party, bool is_lasting) {
        run([&] { router_.note_grant(engine, party, is_lasting); });
      },

      // from whoever starts, moves or ends an engine
      [this](add_engine_atom, engine_entry& e) -> caf::result<void> {
        if (const auto allowed = router_.check_copy(e); !allowed) {
          e.halt(allowed.error());
          compat::send(self_, actor_of<gateway_actor>(e.gateway), stop_atom_v, caf::error{});
          return to_caf(allowed.error());
        }
        follow(e);
        if (e.is_durable) engines_with_records_.push_back(e.id);
        if (extension_) extension_->engine_added(e);
        run([&] { router_.add_engine(std::move(e)); });
        return {};
      },
      [this](remove_engine_atom, const identity& id, const error& reason) -> caf::result<engine_entry> {
        hostings_.erase(id);
        return answer_of(run([&] {
          take_queue(); // what it has handled is not in doubt
          return router_.remove_engine(id, reason);
        }));
      },
      [this](engine_ended_atom, const identity& id, const error& why, std::vector<bytes>& reason) {
        remove_ended(id, why, std::move(reason.front()));
      },
      [this](advertise_atom, const std::vector<bytes>& wires) {
        run([&] {
          for (const auto& wire : wires) {
            const auto advert = decode_any_advert(wire);
            if (!advert) continue;
            router_.known().add_own(*advert);
            const auto* engine = std::get_if<signed_engine_advert>(&*advert);
            if (engine && engine->value.protocols.empty()) router_.known().remove_own(engine->value.engine);
          }
        });
      },
      [this](get_idempotency_keys_atom, const identity& engine) { return router_.idempotency_keys_of(engine); },
      [this](adopt_idempotency_keys_atom, const identity& engine, std::vector<record>& keys) {
        return answer_of(run([&] { return router_.adopt_idempotency_keys(engine, std::move(keys)); }));
      },

      // from services and carriers
      [this](std::vector<post>& posts) { run([&] { take_posts(std::move(posts)); }); },
      [this](add_service_atom, const std::string& protocol, const caf::strong_actor_ptr& service) {
        if (const auto core = is_extended_ ? nullptr : core_.lock(); core && core->extension) {
          is_extended_ = true;
          extension_ = core->extension;
          extension_->attach(router_);
        }
        return add_service(service, [&] { return router_.serve(protocol, service); });
      },
      [this](claim_atom, const identity& destination, const std::string& protocol,
             const caf::strong_actor_ptr& service) {
        return add_service(service, [&] { return router_.claim(destination, protocol, service); });
      },
      [this](add_carrier_atom, const std::string& scheme, const caf::strong_actor_ptr& carrier) {
        if (carrier) forget_at_end(carrier);
        return answer_of(run([&] { return router_.services().carry(scheme, carrier); }));
      },
      [this](service_ended_atom, const caf::actor_addr& service) {
        run([&] { router_.services().ended(caf::actor_cast<caf::actor_control_block*>(service)); });
      },
      [this](keep_link_atom, const identity& peer, const std::string& address) {
        run([&] { router_.keep_link(peer, address); });
      },
      [this](datagram_session_atom, const std::string& scheme, bool there) {
        run([&] { router_.known().set_carrier(scheme, there); });
      },
      [this](raise_ids_atom, message_id floor) { run([&] { router_.raise_ids(floor); }); },
      [this](set_members_atom, domain_members& d) {
        return answer_of(run([&] { return router_.set_domain(std::move(d)); }));
      },
      [this](domains_loaded_atom) {
        services_->are_domains_loading = false;
        run([&] { router_.set_domains_loading(false); });
      },
      [this](heard_nearby_atom, const identity& peer, const std::string& address) {
        run([&] { router_.hear_nearby(peer, address); });
      },
      [this, &known](address_lost_atom, const std::string& lost) {
        run([&] {
          for (const auto& peer : known.peers())
            if (const auto gauge = std::dynamic_pointer_cast<const internal::socket_gauge>(router_.gauge_of(peer.id));
                gauge && gauge->ends().local.host == lost)
              router_.break_link(peer.id, {errc::link_closed, "this machine has lost the address " + lost});
        });
      },

      // from the transport and its links
      [this](accept_link_atom, const std::string& source) {
        return answer_of(run([&] { return router_.accept(source); }));
      },
      [this](link_up_atom, link_id id, const link_peer& far, const caf::strong_actor_ptr& link) {
        run([&] { router_.link_up(id, link, far); });
        if (router_.is_refused(id)) return static_cast<void>(refused_links_.emplace(id, link->id()));
        services_->set_gauge(far.node, router_.gauge_of(far.node));
        if (router_.has_stop_begun()) compat::send(self_, caf::actor_cast<link_actor>(link), wind_down_atom_v);
        if (router_.known().account_of(far.node).established)
          compat::send(self_, caf::actor_cast<link_actor>(link), established_atom_v);
      },
      [this](received_atom, const identity& peer, std::vector<inbound>& messages) {
        if (is_from_refused_link()) return;
        for (auto* observer : services_->observers()) observer->received(peer, messages);
        run([&] { router_.received(peer, std::move(messages)); });
      },
      [this](learn_atom, const identity& from, const std::vector<bytes>& wires) -> std::uint64_t {
        return is_from_refused_link() ? 0 : run([&] { return router_.known().learn(wires, from); });
      },
      [this](unsent_atom, std::vector<outbound>& messages, const error& why) {
        run([&] { router_.unsent(std::move(messages), why); });
      },
      [this](link_measured_atom, link_id link, const link_metrics& measured, const link_load& load) {
        note_congestion(link);
        run([&] { router_.link_measured(link, measured, load); });
      },
      [this](misbehaved_atom, const identity& node) {
        run([&] { router_.known().note(node, reputation_event::misbehaved); });
      },
      [this](link_down_atom, link_id id, const error& why) {
        refused_links_.erase(id);
        run([&] { router_.link_closed(id, why); });
      },

      // from the node and its operator
      [this](keep_program_link_atom, const identity& peer, const std::string& address) {
        return answer_of(run([&] { return router_.keep_link_for_program(peer, address); }));
      },
      [this](put_atom, const identity& peer, bool is_listed) { run([&] { router_.add_peer(peer, is_listed); }); },
      [this](remove_atom, const identity& peer, bool is_listed) {
        return answer_of(run([&] { return router_.remove_peer(peer, is_listed); }));
      },
      [this](set_trust_atom, const identity& id, std::uint8_t trust) {
        if (const auto* blocks = router_.services().of_protocol(blocks_protocol().name))
          compat::tell(self_, blocks->as<caf::strong_actor_ptr>(), check_domains_atom_v);
        const auto done = run([&] { return router_.set_trust(id, trust); });
        if (done) services_->bans.set(id, trust == trust_banned);
        return answer_of(done);
      },
      [this](drop_idempotency_keys_atom, const identity& node) { run([&] { router_.drop_idempotency_keys(node); }); },
      [this](end_waiting_atom, const identity& engine) { run([&] { router_.end_waiting(engine); }); },
      [this](take_over_atom) { run([this] { router_.take_over(); }); },
      [this](retire_atom) { run([&] { router_.retire(); }); },
      [this](wind_down_atom) {
        run([this] {
          begin_delivering();
          router_.wind_down();
          take_queue();
        });
        return router_.is_delivering();
      },
      [this](wind_down_atom, const identity& engine) {
        const bool is_busy = run([&] { return router_.wind_down(engine); });
        run([this] { take_queue(); }); // its last answers must leave while it is here to sign them
        return is_busy;
      },
      [this](stop_atom) { run([this] { begin_stop(); }); },

      // questions
      [this](get_engine_atom, const identity& id) -> caf::result<engine_entry> {
        if (const auto* engine = router_.engines().find(id)) return *engine;
        return to_caf(error{errc::not_found, "no such engine on this node"});
      },
      [this](list_hosted_atom) {
        router_.set_time(services_->now_us());
        return router_.engines_with_backlogs();
      },
      [&known](list_engines_atom, const identity& scope) {
        auto engines = known.engines();
        if (const auto* d = known.domain(scope)) std::erase_if(engines, [d](auto& e) { return !d->contains(e.node); });
        return engines;
      },
      [this](list_missing_causes_atom) { return router_.missing_causes(); },
      [this](list_peers_atom) { return router_.peers_with_backlogs(); },
      [&known](get_addresses_atom, const identity& node) -> caf::result<std::vector<weighted_address>, bool> {
        return {known.addresses_of(node), known.origin_of(node) == address_origin::configured};
      },
      [&known](get_advert_atom, const identity& node) {
        std::vector<bytes> found;
        if (const auto* advert = known.adverts().node(node)) found.push_back(advert->wire);
        return found;
      },
      [&known](get_introduction_atom) { return known.introduction(); },
      [this](get_link_atom, const identity& target) -> caf::result<caf::strong_actor_ptr> {
        const auto host = router_.known().host_of(target);
        if (const auto link = router_.link_to(host ? host : target)) return link.as<caf::strong_actor_ptr>();
        return to_caf(error{errc::unreachable, "there is no link to its node"});
      },
      [this](resolve_atom, const route_request& request) {
        return answer_of(run([&] { return router_.known().decide(request); }));
      },
      [this](explain_atom, const route_request& request) { return run([&] { return router_.explain(request); }); },
      [this](watch_routes_atom, const caf::strong_actor_ptr& follower) {
        followers_.push_back(caf::actor_cast<caf::weak_actor_ptr>(follower));
        compat::deliver(follower, nullptr, caf::make_message_id(), caf::make_message(routes_changed_atom_v),
                        self_->context());
      },
  };
}

/// Removes an engine when it has ended, and its monitors get the reason. A durable one first delivers what it has
/// committed. It has no actor if that is all that it still has to do.
void router_shell::follow(const engine_entry& e) {
  const std::weak_ptr<void> hosting = hostings_[e.id] = std::make_shared<unit>();
  const auto name = e.is_leased ? std::nullopt : std::optional{e.name}; // an actor behind a handle is no engine
  const auto on_end = [this, router = caf::weak_actor_ptr{self_->ctrl()}, id = e.id, name, hosting,
                       finish = e.finish](const caf::error& reason) {
    const error why{errc::engine_down, "the engine has ended" + (reason ? ": " + to_string(reason) : std::string{})};
    if (const auto alive = name && internal::is_fault(reason) ? router.lock() : nullptr)
      internal::run_in(alive, [this, id, name, why, text = to_string(reason)] {
        const auto core = is_stopping_ ? nullptr : core_.lock();
        if (!core) return;
        // A constructor that throws also ends its actor, and the constructor's own error says more.
        if (core->catalog->failure_of(id) == errc::none) core->catalog->note_failure(id, why);
        const auto engine = name->empty() ? to_short_string(id) : *name;
        services_->log(log_level::error, "engine_failed", {{"engine", engine}, {"reason", text}});
      });
    const auto remove = [this, router, id, hosting, why, encoded = internal::encode_error(reason)] {
      if (const auto alive = router.lock())
        internal::run_in(alive, [this, id, hosting, why, encoded] {
          if (!hosting.expired()) remove_ended(id, why, encoded);
        });
    };
    finish ? finish(remove) : remove();
  };
  const auto actor = e.engine.as<caf::strong_actor_ptr>();
  const auto restart = [this, router = caf::weak_actor_ptr{self_->ctrl()}, id = e.id, again = e.restart] {
    auto next = again ? again() : receiver{};
    if (const auto alive = next ? router.lock() : nullptr)
      internal::run_in(alive, [this, id] { run([&] { engine_restarted(id); }); });
    return next;
  };
  actor ? internal::follow_engine(actor, restart, hosting, on_end) : on_end({});
}

void router_shell::remove_ended(const identity& id, const error& why, bytes reason) {
  const std::weak_ptr<void> hosting = hostings_[id] = std::make_shared<unit>();
  const auto remove = [this, id, why, hosting, reason] {
    if (hosting.expired()) return engine_restarted(id); // another actor may have got its key meanwhile
    hostings_.erase(id);
    (void)router_.remove_engine(id, why, reason);
  };
  run([&] {
    take_queue(); // its last messages need its key
    // Its streams end with it, so it stays until they have delivered what it has sent. A durable engine has stored
    // that, and a program that has left its socket must be able to come back at once.
    const auto* entry = router_.engines().find(id);
    if (!is_extended_ && (!entry || entry->is_durable || entry->is_in_program)) return remove();
    if (router_.sends_pieces(id)) {
      self_->run_delayed(pieces_poll, [this, id, why, hosting, reason, remove] {
        hosting.expired() ? run(remove) : remove_ended(id, why, reason);
      });
      return;
    }
    const auto is_own = [id](const identity& source, const identity&) { return source == id; };
    if (!is_extended_ && !router_.has_under_way(is_own)) return remove();
    router_.after_streams(is_own, remove);
  });
}

void router_shell::engine_restarted(const identity& id) {
  router_.engine_restarted(id);
  if (extension_) extension_->engine_restarted(id, self_->context());
}

void router_shell::take_queue() {
  if (extension_) take_posts(extension_->take_posts(self_->context()));
  const auto results = posts_->take_results();
  take_posts(posts_->take());
  if (!results.empty()) router_.handled(results);
}

void router_shell::take_posts(std::vector<post> posts) {
  for (auto* observer : services_->observers()) observer->intercept(router_, posts);
  if (services_->has_direct_handles) router_.share_pasts(); // it was set before any message through such a handle
  router_.posted(std::move(posts));
}

/// Shows durable engines the records of their reshardings. This comes before any delivery, and before a restored node
/// lets its engines begin, so that no turn works on a key that the node knows to have moved.
void router_shell::show_resharding_records() {
  if (services_->is_unheard && !router_.is_unheard()) // only now does it know whether it has to look them up
    for (const auto& e : router_.engines().all())
      if (e.is_durable) engines_with_records_.push_back(e.id);
  const auto find = [this](const identity& record) {
    router_.look_up(record);
    return router_.known().adverts().engine(record);
  };
  for (const auto& id : std::exchange(engines_with_records_, {}))
    if (const auto* engine = router_.engines().find(id); engine && engine->show_record) engine->show_record(find);
}

void router_shell::finish() {
  show_resharding_records();
  auto out = router_.finish();
  const auto& own = router_.own_incarnation();
  const bool is_unheard = router_.is_unheard(), has_changed = is_unheard != services_->is_unheard;
  if (std::exchange(told_incarnation_, own.id) != own.id || has_changed) services_->set_incarnation(own);
  if (has_changed) services_->is_unheard = is_unheard; // last, because engines then read the incarnation
  for (auto* observer : services_->observers()) observer->performs(router_, out);
  for (auto& batch : out.writes) save(std::move(batch));
  if (!out.adverts.empty()) send_adverts(out.adverts);
  for (auto& batch : out.to_links) send_to_link(std::move(batch), out.to_links.size() == 1);
  for (auto& batch : out.to_carriers) {
    services_->counters.sent.inc(batch.messages.size());
    compat::send(self_, actor_of<carrier_actor>(batch.carrier), batch.node, std::move(batch.by),
                 std::move(batch.messages));
  }
  for (const auto& link : out.resumed) compat::send(self_, actor_of<link_actor>(link), link_up_atom_v);
  for (const auto& c : out.close) close_link(c);
  for (auto& request : out.dial) compat::send(self_, transport_, dial_atom_v, std::move(request));
  for (const auto& failure : out.not_dialled) report(failure);
  for (const auto& [member, protocol] : out.waiting) ask_to_dial_later(member, protocol);
  for (const auto& destination : out.unknown)
    if (const auto* domains = router_.services().of_protocol(overlay_protocol().name))
      compat::tell(self_, domains->as<caf::strong_actor_ptr>(), find_atom_v, destination);
  for (const auto& [engine, backlog] : out.backlogs) report(engine, backlog);
  for (const auto& change : out.peers) tell_services(change);
  // A session ends before the deliveries, which may begin the next one. Otherwise, a server would get the new
  // registration of a client first, and then take the old session's `down` for the end of the new one.
  if (extension_) extension_->lose(out.gone, self_->context());
  for (auto& round : out.earlier) deliver(std::move(round));
  if (!out.deliveries.empty() || !out.answers.empty()) deliver({std::move(out.deliveries), std::move(out.answers)});
  if (const auto core = out.gone.empty() ? nullptr : core_.lock()) core->handles->gone(out.gone, self_->context());
  for (const auto& gateway : out.released) {
    compat::send(self_, actor_of<gateway_actor>(gateway), stop_atom_v, caf::error{});
    if (extension_)
      extension_->engine_removed(internal::engine_behind(gateway.as<caf::strong_actor_ptr>()), self_->context());
  }
  if (const auto changes = router_.known().changes(); changes != told_changes_ && !followers_.empty()) {
    told_changes_ = changes;
    std::erase_if(followers_, [this](const auto& follower) {
      const auto alive = follower.lock();
      return !alive || !compat::deliver(alive, nullptr, caf::make_message_id(),
                                        caf::make_message(routes_changed_atom_v), self_->context());
    });
  }
  const auto next_ms = router_.next_timer();
  timer_.set(self_, services_->jumps, next_ms, services_->now_ms(), [this] { run([this] { router_.tick(); }); });
  if (const auto core = router_.is_stop_extended() ? core_.lock() : nullptr; core && core->proxies)
    core->proxies->is_draining = true;
  if (is_stopping_) go_on_stopping();
}

/// An idle router signs and writes a lone message itself.
void router_shell::send_to_link(link_batch&& batch, bool is_only_batch) {
  services_->counters.sent.inc(count_messages(batch.messages));
  const auto link = actor_of<link_actor>(batch.link);
  std::size_t size = 0;
  for (const auto& m : batch.messages) size += m.message.body.size();
  if (is_only_batch && internal::is_lone(batch.messages, size) && services_->machine().steps_lone_messages &&
      compat::mailbox_is_empty(self_))
    internal::tell_on_this_thread(link, self_->context(), std::move(batch.messages));
  else
    compat::send(self_, link, std::move(batch.messages));
}

/// Sends each link all its adverts in one message, so that they share frames.
void router_shell::send_adverts(const std::vector<advert_news>& all) {
  std::vector<std::pair<receiver, std::vector<bytes>>> by_link;
  std::unordered_map<const void*, std::size_t> places;
  for (const auto& news : all)
    for (const auto& link : news.links) {
      const auto [place, is_new] = places.try_emplace(link.id(), by_link.size());
      if (is_new) by_link.emplace_back(link, std::vector<bytes>{});
      std::ranges::copy(news.wires, std::back_inserter(by_link[place->second].second));
    }
  for (auto& [link, wires] : by_link) compat::send(self_, actor_of<link_actor>(link), adverts_atom_v, std::move(wires));
}

/// Wakes the receivers only at the end, so that they find the whole batch and what they send shares a signature.
void router_shell::deliver(delivery_round&& round) {
  held_host host{self_->home_system(), self_->context()};
  const auto send = [&](const receiver& to, auto& batch) {
    compat::deliver(to.as<caf::strong_actor_ptr>(), caf::strong_actor_ptr{self_->ctrl()}, caf::make_message_id(),
                    caf::make_message(std::move(batch)), &host);
  };
  for (auto& [to, messages] : round.deliveries) {
    for (auto* observer : services_->observers()) observer->intercept(router_, messages);
    if (messages.empty()) continue;
    services_->counters.delivered.inc(count_messages(messages));
    send(to, messages);
  }
  for (auto& [to, answers] : round.answers) send(to, answers);
}

/// A member behind a NAT has links to its neighbours only. The messages of the domains' own actor do not count, because
/// asking causes more of them.
void router_shell::ask_to_dial_later(const identity& member, const std::string& protocol) {
  const auto* domains = router_.services().of_protocol(overlay_protocol().name);
  const auto* sender = router_.services().of_protocol(protocol);
  if (!domains || (sender && *sender == *domains) || !awaited_.insert(member).second) return;
  self_->run_delayed(dial_patience, [this, member] {
    awaited_.erase(member);
    const auto* service = router_.services().of_protocol(overlay_protocol().name);
    if (service && !router_.known().connected(member))
      compat::tell(self_, service->as<caf::strong_actor_ptr>(), ask_to_dial_atom_v, member);
  });
}

void router_shell::save(record_batch batch) {
  if (batch.token == 0) return compat::send(self_, store_, write_atom_v, std::move(batch.records));
  const auto awaited = std::make_shared<int>(0);
  const auto write = [&](const store_actor& to, std::vector<record> records) {
    ++*awaited;
    compat::request(self_, to, caf::infinite, write_atom_v, std::move(records))
        .then(
            [this, awaited, token = batch.token] {
              if (--*awaited == 0) run([&] { router_.persisted(token); });
            },
            [](const caf::error&) { /* the store has stopped the node */ });
  };
  const auto core = core_.lock();
  const auto is_of_clock = [](const record& r) { return r.table == clock_table; };
  if (!core || !core->clock_store || batch.records.empty() || !std::ranges::all_of(batch.records, is_of_clock))
    return write(store_, std::move(batch.records));
  if (auto copies = internal::far_clock_records(batch.records, services_->now_us()); !copies.empty())
    write(store_, std::move(copies));
  write(core->clock_store, std::move(batch.records));
}

/// Registers a service. Tells a new one which links are up.
template <class F>
caf::result<void> router_shell::add_service(const caf::strong_actor_ptr& service, F add) {
  const auto before = router_.services().all();
  const auto done = run(add);
  if (!done || !service || std::ranges::find(before, receiver{service}) != before.end()) return answer_of(done);
  for (const auto& peer : router_.known().linked())
    compat::send(self_, caf::actor_cast<service_actor>(service), link_up_atom_v, peer);
  forget_at_end(service);
  return {};
}

void router_shell::forget_at_end(const caf::strong_actor_ptr& service) {
  compat::on_termination(service, [router = router_actor{self_}, who = caf::actor_cast<caf::actor_addr>(service)](
                                      const caf::error&) { compat::anon_send(router, service_ended_atom_v, who); });
}

void router_shell::tell_services(const peer_change& change) {
  services_->counters.links->value(static_cast<int64_t>(router_.known().linked().size()));
  services_->set_gauge(change.peer, router_.gauge_of(change.peer));
  if (change.is_up) services_->log(log_level::info, "link_up", {{"peer", to_short_string(change.peer)}});
  for (const auto& service : router_.services().all()) {
    if (change.is_up)
      compat::send(self_, actor_of<service_actor>(service), link_up_atom_v, change.peer);
    else
      compat::send(self_, actor_of<service_actor>(service), link_down_atom_v, change.peer);
  }
}

/// An engine gets its gauges when it first falls behind. They are 0 while it keeps up.
void router_shell::report(const identity& engine, const engine_backlog& backlog) {
  const auto* entry = router_.engines().find(engine);
  const bool is_behind = entry && backlog.is_behind;
  const auto known = behind_.find(engine);
  const bool was_behind = known != behind_.end();
  if (!is_behind && !was_behind) return;
  const auto name = was_behind ? known->second : entry->name.empty() ? to_short_string(engine) : entry->name;
  const auto set = [&](std::string_view gauge, std::string_view help, std::uint64_t value) {
    services_->counters.metrics()
        .gauge(gauge, help, {{"engine", name}})
        .value(is_behind ? static_cast<std::int64_t>(value) : 0);
  };
  set("engine-behind", "1 while an engine does not keep up with its messages.", 1);
  set("engine-backlog-messages", "Messages that wait for an engine that is behind.", backlog.messages);
  set("engine-backlog-bytes", "Bytes that wait for an engine that is behind.", backlog.size_bytes);
  if (is_behind == was_behind) return;
  if (is_behind)
    behind_.emplace(engine, name);
  else
    behind_.erase(known);
  services_->log(
      is_behind ? log_level::warning : log_level::info, is_behind ? "engine_behind" : "engine_caught_up",
      {{"engine", name}, {"waiting", std::to_string(backlog.messages)}, {"refused", std::to_string(backlog.refused)}});
}

/// The program hears at once if an address fails that it has given itself.
void router_shell::report(const pool_effects::dial_failure& failure) {
  const auto& [peer, address, why] = failure;
  const auto core = core_.lock();
  const bool is_news = core && core->proxies && core->proxies->dials.note_failure(peer, address, why);
  const bool is_mistake =
      why.code == errc::wrong_peer && !(core && core->proxies && core->proxies->dials.is_unnamed(peer));
  const auto level = is_mistake ? log_level::error : is_news ? log_level::warning : log_level::info;
  services_->log(level, "dial_failed",
                 {{"peer", to_short_string(peer)}, {"address", address}, {"reason", to_string(why)}});
}

/// Handles and their holds wait on a congested link, so the node's references must wait for them.
void router_shell::note_congestion(link_id link) {
  const auto peer = router_.connections().peer_of(link);
  const auto gauge = std::dynamic_pointer_cast<const internal::socket_gauge>(peer ? router_.gauge_of(*peer) : nullptr);
  const auto core = gauge && gauge->congested_ms != 0 ? core_.lock() : nullptr;
  if (core && core->proxies) core->proxies->note_congestion(gauge->congested_ms);
}

void router_shell::close_link(const pool_effects::closing& link) {
  compat::send(self_, transport_, close_link_atom_v, link.link, link.why, link.graceful);
  if (!is_stopping_ || !is_extended_ || !link.graceful) return;
  // A peer that stands still never says goodbye, and must not make the stop last longer.
  const auto deadline = router_.stop_deadline();
  const auto left = std::chrono::milliseconds{deadline - std::min(deadline, services_->now_ms())};
  auto& clock = self_->home_system().clock();
  clock.schedule_message(clock.now() + left + last_words,
                         caf::weak_actor_ptr{caf::actor_cast<caf::actor_control_block*>(transport_)},
                         compat::make_element(nullptr, caf::make_message_id(),
                                              caf::make_message(close_link_atom_v, link.link, link.why, false)));
}

/// Starts the time of the stop, and lets the links find out whether a silent peer is only paused.
void router_shell::begin_delivering() {
  if (router_.has_stop_begun()) return;
  router_.begin_stop();
  for (const auto& peer : router_.known().linked())
    if (const auto link = router_.link_to(peer)) compat::send(self_, actor_of<link_actor>(link), wind_down_atom_v);
}

/// A router that winds down takes no more chunks. So its extension finishes first, or two nodes that stop at once would
/// each wait for the other's acknowledgements.
void router_shell::begin_stop() {
  if (std::exchange(is_stopping_, true)) return;
  begin_delivering();
  if (!extension_) router_.wind_down();
}

void router_shell::go_on_stopping() {
  if (!extension_) { // there was none, or it has been closed below
    if (router_.may_stop(!posts_->empty())) stop();
    return;
  }
  const bool is_busy = extension_->is_busy();
  if (is_busy && !router_.is_stop_overdue()) return;
  if (is_busy) services_->note_loss_at_stop({{"in", "sessions"}});
  run([this, closing = std::exchange(extension_, nullptr)] {
    closing->close(self_->context());
    take_posts(closing->take_posts(self_->context()));
    router_.wind_down();
  });
}

void router_shell::stop() {
  if (std::exchange(has_stopped_, true)) return;
  run([this] {
    take_posts(posts_->close());
    router_.handled(posts_->take_results());
    if (const auto count = router_.undelivered() + dropped_in_stop_; count > 0)
      services_->note_loss_at_stop({{"count", std::to_string(count)}});
    router_.stop();
  });
  for (const auto& e : router_.engines().all())
    compat::send(self_, actor_of<gateway_actor>(e.gateway), stop_atom_v, caf::error{});
  for (const auto& s : router_.services().all()) compat::send(self_, actor_of<service_actor>(s), stop_atom_v);
  for (const auto& c : router_.services().carriers()) compat::send(self_, actor_of<carrier_actor>(c), stop_atom_v);
  run([this] { router_.close_links(); }); // after the last messages
  self_->quit();
}

// --- router_observer ---

void router_shell::dropped(const envelope* message, const error& why) {
  for (auto* observer : services_->observers()) observer->dropped(message, why);
  services_->counters.drop(why.code);
  if (message && message->trace) services_->trace(*message, "drop", to_string(why));
  if (message) internal::report_loss(message->body, why);
  if (message && router_.has_stop_begun() && why != errc::engine_down && internal::is_perishable(*message) &&
      (message->source == services_->self || router_.engines().contains(message->source)))
    ++dropped_in_stop_;
  if (message && message->kind == message_kind::tell && !message->stream && is_call(*message)) {
    // The handle of a reliable message reports its failure itself.
    const bool is_own =
        message->source == services_->self || router_.known().host_of(message->source) == services_->self;
    return services_->log(
        log_level::warning, is_own ? "message_lost" : "message_refused",
        {{"peer", to_short_string(is_own ? message->destination : message->source)}, {"reason", to_string(why)}});
  }
  if (message && message->source == services_->self && message->routing.scope == scope_kind::domain &&
      router_.known().has_only_private_addresses(message->destination))
    return services_->log(log_level::warning, "member_unreachable",
                          {{"peer", to_short_string(message->destination)},
                           {"reason", "it has only private or loopback addresses, so its events do not arrive here, "
                                      "and ours not there; set allow_private, or add its ticket to the peers"}});
  // The node's own protocols keep trying to reach a banned member, and would fill the log.
  if (message && is_refusal_by_sender(why.code) && (is_call(*message) || !message->protocol.name.starts_with("hanse.")))
    return services_->log(log_level::warning, "route_refused",
                          {{"source", to_short_string(message->source)},
                           {"destination", to_short_string(message->destination)},
                           {"reason", to_string(why)}});
  if (why.code == errc::table_full && !why.detail.empty())
    return services_->log(log_level::warning, "table_full", {{"reason", why.detail}});
  if (!services_->logs(log_level::debug)) return;
  log_fields fields{{"reason", to_string(why)}};
  if (message) {
    fields.emplace_back("source", to_short_string(message->source));
    fields.emplace_back("destination", to_short_string(message->destination));
    fields.emplace_back("protocol", to_string(message->protocol));
    fields.emplace_back("id", std::to_string(message->id));
  }
  services_->log(log_level::debug, "refused", fields);
}

void router_shell::traced(const envelope& message, std::string_view event, const std::string& detail) {
  services_->trace(message, event, detail);
}

void router_shell::traced_post(const post& p) {
  const auto parent = p.group ? internal::sender_span(p.message.source, p.group) : p.parent_span;
  services_->trace(p.message, p.group ? "copy" : "post", std::string{}, parent);
}

void router_shell::gave_up_order(internal::order_loss why, const identity& other) {
  services_->note_order_given_up(why, other);
}

void router_shell::refused_stranger(const identity& destination, const internal::party& stranger) {
  const auto* engine = router_.engines().find(destination);
  services_->log(
      log_level::warning, "stranger_refused",
      {{"peer", to_string(stranger.node ? stranger.node : stranger.id)},
       {"engine", engine && !engine->name.empty() ? engine->name : to_short_string(destination)},
       {"reason", "to admit that node, give the engine \"callers\", or run `hanse add` with the node's ticket if "
                  "`hanse engine list` shows that the engine admits added peers"}});
}

void router_shell::refused_access(const identity& by, const identity& of, const identity& destination,
                                  const error& why) {
  services_->note_refusal({by, of, destination, why.detail});
}

void router_shell::troubled(std::string_view event, const identity& subject, const error& why) {
  services_->note_trouble(event, to_short_string(subject), why);
}

bool router_shell::is_from_refused_link() const {
  if (refused_links_.empty()) return false;
  const auto& sender = self_->current_sender();
  return sender && std::ranges::any_of(refused_links_, [&](const auto& link) { return link.second == sender->id(); });
}

void router_shell::refused_peer(const identity& peer, const error& why) {
  services_->log(log_level::warning, "peer_refused", {{"peer", to_short_string(peer)}, {"reason", to_string(why)}});
}

void router_shell::learned(const identity& subject, std::uint64_t version) {
  const auto& adverts = router_.known().adverts();
  if (const auto* advert = adverts.engine(subject))
    if (const auto engine = internal::engine_of_resharding_record(advert->value))
      engines_with_records_.push_back(engine);
  for (auto* observer : services_->observers()) observer->learned(subject, version);
  if (services_->logs(log_level::debug))
    services_->log(log_level::debug, "advert_learned",
                   {{"subject", to_short_string(subject)}, {"version", std::to_string(version)}});
}

} // namespace hanse
