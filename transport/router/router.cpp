// The router's durable data, engines and timers. Sending, receiving, gates and links are in router_send.cpp,
// router_receive.cpp, router_gate.cpp and router_links.cpp. router_lookup.cpp finds what the directory lacks.
#include "hanse/transport/router/router.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/transport/router/internal/advert_flood.hpp"
#include "hanse/transport/router/internal/identity_lookup.hpp"

namespace hanse {

namespace {

constexpr std::string_view lease_key = "lease", mark_key = "mark", copied_key = "copied";
constexpr std::size_t held_message_bytes_min = 1024; // what a small message counts as while its stream holds it
constexpr std::size_t large_copy_bytes = 4096;       // from this size on, only one copy of a message waits for a route

/// A prime, so that the clock's resolution does not matter. With a larger one, ids get further ahead of the clock.
constexpr std::uint64_t copied_ids_skip_max = 999'983;

record clock_record(std::string_view key, message_id value) {
  msgpack_writer out;
  out.unsigned_integer(value);
  return {std::string{clock_table}, to_bytes(key), std::move(out).take()};
}

std::optional<std::uint64_t> clock_value(const std::vector<record>& clock, std::string_view key) {
  for (const auto& r : clock)
    if (as_text(r.key) == key) return msgpack_reader{r.value}.unsigned_integer();
  return std::nullopt;
}

} // namespace

time_ms internal::copied_ms(const std::vector<record>& clock) {
  return clock_value(clock, copied_key).value_or(0);
}

record copy_mark() {
  return clock_record(copied_key, 0);
}

std::vector<record> adopt_copy(const std::vector<record>& clock, time_us now) {
  const auto value_of = [&clock](std::string_view key) { return clock_value(clock, key); };
  if (value_of(copied_key) != 0) return {};
  // A lease that is ahead of the clock would give new streams the epochs that another start from this data has used.
  const auto lease = value_of(lease_key).value_or(0) + now % copied_ids_skip_max;
  return {clock_record(lease_key, std::max(lease, now + message_lease_us)),
          clock_record(mark_key, std::max(value_of(mark_key).value_or(0), now + replay_mark_step_us)),
          clock_record(copied_key, now / 1000)};
}

router::router(const key_pair& key, directory_options options, pool_config pool, random_source& random,
               router_observer& observer, time_us now, const internal::capacity& limits)
    : random_(random), scope_{key.identity(), observer, now, limits}, key_(key), topic_policy_(options.policies.topic),
      directory_(scope_, std::move(options)), services_(directory_), requests_(limits.requests),
      groups_(scope_, directory_, requests_), watches_(limits.watches), backlogs_(limits), windows_(limits),
      pool_(std::move(pool), random), lookup_(std::make_unique<internal::identity_lookup>(directory_, random)),
      replay_(0, limits),
      unicast_(random, {.streams_max = limits.streams.size(),
                        .queue_max = limits.stream_messages.size(),
                        .queue_bytes_max = std::min(reliable_queue_bytes_max, limits.sent_stream_bytes.size() / 4),
                        .node_bytes_max = limits.sent_stream_bytes.size(),
                        .pending_max = limits.held_stream_bytes.size() / held_message_bytes_min,
                        .pending_bytes_max = limits.held_stream_bytes.size(),
                        .open_max = limits.open_stream_messages.size(),
                        .ack_every = stream_window_max / 2, // an ack that only says "held" costs a signature
                        .only_dependencies_from = directory_.keeps_order_through_others() ? identity{} : scope_.self,
                        .is_durable = [this](const identity& engine) { return is_durable(engine); },
                        .path_to = [this](const identity& destination) { return path_to(destination); },
                        .books = limits,
                        .orders_across_streams = !directory_.options().replaces_middleman}),
      idempotent_(limits), early_shares_(limits.early_messages), started_ms_(now / 1000) {
  limits.assert_relations();
  scope_.lookup = lookup_.get();
}

router::~router() = default;

std::vector<error> router::restore(const std::vector<record>& records) {
  std::vector<error> failures;
  for (const auto& r : records)
    if (const auto done = restore(r); !done)
      failures.push_back({done.code(), "a record of table " + r.table + ": " + to_string(done.error())});
  directory_.restored();
  begin_incarnation();
  return failures;
}

expected<unit> router::restore(const record& r) {
  if (r.table == advert_table) return directory_.restore(r);
  if (r.table == unicast_table) return unicast_.restore(r.key, r.value);
  if (r.table == idempotency_records) return idempotent_.restore(r);
  msgpack_reader in{r.value};
  const auto value = in.unsigned_integer();
  HANSE_CHECK(in.finish());
  if (as_text(r.key) == lease_key) {
    stored_.lease = value;
    clock_ = message_clock{lease_at_start(value, scope_.now_us)};
  } else if (as_text(r.key) == copied_key) {
    stored_.copied_ms = value;
  } else {
    stored_.mark = value;
    replay_ = replay_window{floor_at_start(value, scope_.now()), scope_.limits};
  }
  return ok();
}

// --- before and after inputs ---

router_effects router::finish() {
  do {
    follow_directory();
    follow_barriers();
    tend_lingering();
    run<unicast_effects>([&](auto& fx) { unicast_.flush(scope_.now(), fx); });
  } while (release_unwritten() || report_delayed_ends() || follow_lookups() || dial_for_messages() ||
           !scope_.own_answers.empty());
  renew_ids();
  persist_ids();
  greet_for_messages();
  address_adverts();
  internal::assert_that(early_shares_.used() == without_mark_.size() + without_engine_.size() + without_domains_.size(),
                        "each message that has come too early is charged");
  internal::assert_that(are_domains_loading_ || without_domains_.empty(),
                        "calls wait for a gate only while the domains are loading");
  audit();
  return std::move(scope_.out); // this leaves its containers empty
}

void router::audit() const {
  if (!internal::audits_are_on) return;
  for (const auto& batch : scope_.out.to_links)
    internal::assert_that(static_cast<bool>(batch.link), "messages leave the router only for a link that is up");
  requests_.audit();
  groups_.audit();
  windows_.audit();
  watches_.audit();
  services_.audit();
  lookup_->audit();
  directory_.flood().audit();
}

/// When something has changed, looks again at messages without a route and at watches without a node.
void router::follow_directory() {
  follow_copies();
  for (const auto& moved : directory_.take_moves()) {
    run<unicast_effects>([&](auto& fx) {
      if (is_durable(moved.engine) || withdraw_unsent_calls(moved.engine))
        return unicast_.durable_destination_moved(moved.engine, scope_.now(), fx);
      unicast_.destination_moved(moved.engine, scope_.now(), fx);
    });
    if (directory_.flood().publishes()) // a lookup has found the engine while its old node was dialled
      unsent(pool_.take_for_engine(moved.from, moved.engine), {errc::link_closed, "the engine has moved"});
    if (watches_.is_watched(moved.engine)) watch_moved(moved.engine, moved.to);
  }
  if (!directory_.take_change()) return;
  notice_new_adverts();
  for (const auto& [peer, link] : links_) set_tenure(peer, link);
  for (auto& held : std::exchange(unrouted_, {})) resolve_again(std::move(held));
  for (const auto& engine : watches_.unplaced())
    if (const auto node = reporter_of(engine)) watch_at(engine, node);
}

std::optional<time_ms> router::next_timer() const {
  auto due = pool_.next_timer();
  const auto by = [&due](std::optional<time_ms> at) {
    if (at) due = std::min(due, *at);
  };
  by(unicast_.next_timer());
  by(directory_.next_timer());
  by(groups_.next_timer());
  by(requests_.next_retry());
  by(backlogs_.next_timer());
  by(lookup_->next_timer());
  if (is_unheard()) by(copies_.heard_ms);
  if (!unrouted_.empty())
    by(std::max(unrouted_.front().since_ms + route_patience_ms, last_.sought_ms + resolve_again_ms));
  if (!delayed_ends_.empty()) by(delayed_ends_.front().until_ms);
  if (!departed_.empty()) by(departed_.front().until_ms);
  if (!without_engine_.empty()) by(started_ms_ + hosting_patience_ms);
  if (requests_.size() > 0 || watches_.waits() || windows_.holds_any()) by(last_.tended_ms + router_tend_ms);
  if (last_.wound_down_ms != 0) by(stop_deadline());
  if (last_.wound_down_ms != 0 && backlogs_.owes_outcomes()) by(scope_.now() + internal::backlog_poll_ms);
  if (watches_.is_watching()) by(last_.renewed_ms + watch_renewal_ms);
  if (replay_.size() > 0 || !idempotent_.empty()) by(last_.swept_ms + replay_sweep_ms);
  return due == UINT64_MAX ? std::nullopt : std::optional{due};
}

void router::tick() {
  const auto now = scope_.now();
  run<unicast_effects>([&](auto& fx) { unicast_.tick(now, fx); });
  if (pool_.next_timer() <= now) keep_busy_links();
  run<pool_effects>([&](auto& fx) { pool_.tick(now, fx); });
  directory_.tick();
  backlogs_.tick(now, scope_.out.backlogs);
  for (const auto& barrier : backlogs_.take_passed_barriers(now)) answer_barrier(barrier);
  groups_.tick();
  send_copies();
  for (auto& r : requests_.take_retries(now)) {
    post p;
    p.token = r.token;
    p.reply_to = std::move(r.reply_to);
    p.is_patient = r.is_patient;
    p.ends_with_link = r.ends_with_link;
    p.message = std::move(*r.retry);
    p.message.id = 0;
    const auto expires = p.message.expires_ms();
    p.message.ttl_ms = expires > now ? static_cast<std::uint32_t>(expires - now) : 1;
    accept(std::move(p));
  }
  resolve_overdue();
  while (!departed_.empty() && departed_.front().until_ms <= now) departed_.pop_front();
  if (now >= started_ms_ + hosting_patience_ms) screen_again(without_engine_);
  if (now >= last_.tended_ms + router_tend_ms) tend();
  if (now >= last_.renewed_ms + watch_renewal_ms) {
    last_.renewed_ms = now;
    for (const auto& [engine, node] : watches_.watched())
      node ? tell_monitor(node, {engine}) : (void)lookup_->seek({engine, scope_.self});
  }
  if (now < last_.swept_ms + replay_sweep_ms) return;
  replay_.sweep(now);
  for (auto& old : idempotent_.sweep(now)) scope_.write(std::move(old));
  last_.swept_ms = now;
}

void router::tend() {
  const auto now = scope_.now();
  last_.tended_ms = now;
  tend_windows();
  for (const auto id : requests_.overdue(now))
    if (!waits_for_link(id)) settle_unheard(id, {errc::timed_out, "no answer before the message expired"});
  for (const auto& node : watches_.take_lost_nodes(now))
    for (const auto& engine : watches_.watched_at(node)) lose_touch(engine, "its node is gone");
  for (const auto& [engine, node] : watches_.take_released(now))
    if (node) tell_monitor(node, {.engine = engine, .unwatch = true});
  for (const auto& engine : watches_.take_unwatched(now))
    (void)remove_engine(engine, {errc::engine_down, "no other node holds a handle to it"});
}

void router::wind_down() {
  last_.wound_down_ms = scope_.now();
  unicast_.wind_down();
  send_held({});
}

/// In place of the middleman, the last messages outlast a broken connection as any others do.
time_ms router::stop_deadline() const {
  return last_.wound_down_ms + stop_patience_ms + (directory_.options().replaces_middleman ? down_after_ms : 0);
}

bool router::may_stop(bool posts_wait) const {
  if (last_.wound_down_ms == 0) return false;
  if (scope_.now() >= stop_deadline()) return true;
  return !posts_wait && streams().open == 0 && !backlogs_.owes_outcomes() && without_id_.empty() &&
         without_new_ids_.empty() && undelivered() == 0;
}

std::size_t router::undelivered() const {
  const auto counts = [](const envelope& e, std::size_t burst) {
    return e.kind == message_kind::tell && !e.stream && is_call(e, burst);
  };
  const auto without_route = std::ranges::count_if(unrouted_, [&](auto& held) { return counts(held.message, 1); });
  return requests_.count_delaying_stop() + static_cast<std::size_t>(without_route) + pool_.count_waiting(counts);
}

void router::stop() {
  const error why{errc::cancelled, "the node stops"};
  groups_.stop(why);
  for (auto& p : windows_.take({}, scope_.now())) drop_post(std::move(p), why);
  for (const auto id : requests_.all()) settle_unheard(id, why);
  for (const auto& p : std::exchange(without_id_, {})) fail_post(p, why);
}

std::size_t router::waiting() const noexcept {
  return without_id_.size() + without_mark_.size() + without_engine_.size() + without_domains_.size() +
         unrouted_.size();
}

// --- durable data ---

void router::drop_idempotency_keys(const identity& node) {
  for (auto& gone : idempotent_.drop(node)) scope_.write(std::move(gone));
}

expected<unit> router::adopt_idempotency_keys(const identity& engine, std::vector<record> keys) {
  for (auto& r : keys) {
    HANSE_TRY(const auto is_new, idempotent_.adopt(engine, r));
    if (is_new) scope_.write(std::move(r));
  }
  return ok();
}

void router::save(std::vector<record> records, std::function<void()> then) {
  after_write_.emplace(++last_write_, std::move(then));
  scope_.out.writes.push_back({last_write_, std::move(records)});
}

void router::persisted(std::uint64_t token) {
  if (auto then = after_write_.extract(token)) then.mapped()();
}

/// Makes a new lease of ids and a new replay mark durable before the old ones are used up.
void router::persist_ids() {
  if (const auto lease = clock_.lease_to_persist(scope_.now_us)) {
    stored_.lease = std::max(stored_.lease, *lease);
    save({clock_record(lease_key, stored_.lease)}, [this, lease = *lease] {
      clock_.persisted(lease);
      for (auto& batch : std::exchange(without_new_ids_, {}))
        scope_.out.to_links.push_back({batch.node, link_to(batch.node), std::move(batch.messages)});
      for (auto& p : std::exchange(without_id_, {})) accept(std::move(p));
    });
  }
  if (const auto mark = replay_.mark_to_persist(scope_.now())) {
    stored_.mark = std::max(stored_.mark, *mark);
    save({clock_record(mark_key, stored_.mark)}, [this, mark = *mark] {
      replay_.persisted(mark);
      screen_again(without_mark_);
    });
  }
}

// --- streams ---

void router::perform(unicast_effects&& effects) {
  for (auto& effect : effects) {
    if (auto* transmit = std::get_if<unicast_transmit>(&effect)) {
      const auto& m = *transmit->message;
      const auto is_copy = [&m](const unrouted_message& held) { return held.message.id == m.id; };
      if (!transmit->again || m.body.size() < large_copy_bytes || std::ranges::none_of(unrouted_, is_copy))
        resolve(envelope{m}, scope_.now());
    } else if (auto* control = std::get_if<unicast_transmit_control>(&effect)) {
      transport_preferences wanted;
      if (slow_streams_.contains({control->source, control->destination})) wanted.security = security_kind::any;
      send_control(control->source, control->destination, unicast_protocol(), std::move(control->body), wanted);
    } else if (auto* write = std::get_if<unicast_persist>(&effect); write && !directory_.options().has_disk) {
      unwritten_ = write->token;
    } else if (write) {
      std::vector<record> records;
      records.reserve(write->writes.size());
      for (auto& w : write->writes)
        records.push_back({std::string{unicast_table}, std::move(w.key), std::move(w.value).value_or(bytes{})});
      save(std::move(records), [this, token = write->token] {
        run<unicast_effects>([&](auto& fx) { unicast_.persisted(token, scope_.now(), fx); });
      });
    } else if (auto* deliver = std::get_if<unicast_deliver>(&effect)) {
      auto& m = deliver->message;
      const stream_ref ref{m.source, m.destination, m.stream->epoch, m.stream->seq};
      dispatch(inbound{std::move(m), nullptr, ref, deliver->node});
    } else if (const auto* confirmed = std::get_if<unicast_confirmed>(&effect)) {
      answer done;
      done.acknowledged = true;
      auto* r = requests_.find(confirmed->id);
      if (r) r->is_confirmed = true;
      if (r && r->acknowledgement) settle(confirmed->id, std::move(done));
    } else if (const auto* lost = std::get_if<unicast_failed>(&effect)) {
      scope_.drop(lost->why);
      const auto* r = requests_.find(lost->id);
      if (r && lost->is_early && r->copies > 0) pool_.withdraw(r->handed_to, lost->id);
      if (lost->why.code != errc::timed_out)
        settle(lost->id, failed(0, fault_of(lost->why)));
      else if (r &&
               (lost->is_early || r->acknowledgement || r->expires_ms <= scope_.now())) // or else an answer may come
        settle_unheard(lost->id, lost->why);
    } else {
      scope_.drop(std::get<unicast_dropped>(effect).why);
    }
  }
}

bool router::release_unwritten() {
  if (unwritten_ == 0) return false;
  run<unicast_effects>([&](auto& fx) { unicast_.persisted(std::exchange(unwritten_, 0), scope_.now(), fx); });
  return true;
}

/// Remembers streams that need no encryption. Their control messages may travel the same ways as their messages.
void router::note_stream(const identity& here, const envelope& e) {
  if (e.transport.security != security_kind::any) return;
  if (slow_streams_.size() >= slow_streams_max) slow_streams_.clear();
  slow_streams_.insert({here, here == e.source ? e.destination : e.source});
}

void router::handled(const std::vector<hanse::handled>& done) {
  run<unicast_effects>([&](auto& fx) {
    for (const auto& h : done) unicast_.handled(h.delivery, h.result, scope_.now(), fx);
  });
}

// --- engines and services ---

void router::add_engine(engine_entry e) {
  const auto id = e.id;
  if (const auto earlier = lingering_.extract(id))
    for (const auto& node : earlier.mapped().late_watchers) tell_end(node, id);
  // An engine that has moved here must not repeat the ids or the epochs of its last node; see `remove_engine`.
  if (e.advert_version > scope_.now())
    raise_ids(1000 * std::min(e.advert_version, scope_.now() + clock_skew_max_ms / 2));
  if (e.is_durable)
    run<unicast_effects>([&](auto& fx) { unicast_.host_durable(id, std::exchange(e.streams, {}), scope_.now(), fx); });
  e.advert_version = advertise(e, e.advert_version);
  if (e.is_leased) watches_.lease(id, scope_.now());
  check_key(e);
  engines_.add(std::move(e));
  watches_.hosted(id);
  std::erase_if(departed_, [&id](const auto& engine) { return engine.key.identity() == id; });
  screen_again(without_engine_);
}

/// Advertises an engine with a version above `above` and all that are known here. Returns that version.
std::uint64_t router::advertise(const engine_entry& e, std::uint64_t above) {
  if (const auto* known = directory_.adverts().engine(e.id)) above = std::max(above, known->value.version);
  last_.advert_version = next_advert_version(std::max(above, last_.advert_version), scope_.now());
  engine_advert advert{e.id, scope_.self, last_.advert_version, e.protocols, e.name};
  if (e.is_durable) advert.protocols.push_back(durable_protocol(e.copy.generation));
  if (e.access && e.access->is_hidden())
    directory_.add_hidden(sign(public_part_of(advert), *e.key), sign(advert, *e.key), e.access);
  else
    directory_.add_own(sign(advert, *e.key));
  return advert.version;
}

/// An advert without protocols tells all nodes that an engine has ended.
bytes router::advertise_end(const engine_entry& e) {
  last_.advert_version = internal::rising_number::after(last_.advert_version, scope_.now());
  const auto name = e.access && e.access->is_hidden() ? std::string{} : e.name;
  const auto advert = sign(engine_advert{e.id, scope_.self, last_.advert_version, {}, name}, *e.key);
  directory_.add_own(advert);
  return advert.wire;
}

void router::retire() {
  for (const auto& e : engines_.all()) advertise_end(e);
}

expected<engine_entry> router::remove_engine(const identity& engine, const error& reason, bytes exit_reason) {
  if (!engines_.contains(engine)) return error{errc::not_found, "no such engine on this node"};
  if (reason.code == errc::none) send_held(engine); // only its new node will be able to speak for it
  let_linger(*engines_.find(engine));
  // This needs the engine, which is removed below. Messages that it has not finished are in doubt.
  run<unicast_effects>([&](auto& fx) {
    if (engines_.find(engine)->is_durable && reason.code == errc::none) {
      unicast_.flush(scope_.now(), fx);
      unicast_.release_durable(engine, scope_.now(), fx);
    }
    unicast_.engine_removed(engine, scope_.now(), fx);
    unicast_.flush(scope_.now(), fx);
    if (engines_.find(engine)->is_durable) unicast_.release_durable(engine, scope_.now(), fx); // it has its own marks
  });
  idempotent_.engine_removed(engine);
  if (copies_.inherited.contains(engine)) scope_.observer.troubled("retired_key", engine, {});
  auto entry = engines_.take(engine);
  const auto watchers = watches_.take_watchers(engine);
  if (reason.code == errc::none) {
    watches_.released(engine);
    if (const auto* last = directory_.adverts().engine(engine)) // `meet_rival` may have advertised it again
      entry->advert_version = std::max(entry->advert_version, last->value.version);
    // Ids are ahead of the clock for a while after any peer's restart. The version tells the next node how far.
    if (clock_.last() > scope_.now_us)
      entry->advert_version = std::max(entry->advert_version, clock_.last() / 1000 + 1);
  } else {
    auto last_advert = advertise_end(*entry);
    if (!exit_reason.empty()) { // it has ended by itself; one that was removed must be silent at once
      if (departed_.size() == departed_engines_max) departed_.pop_front();
      departed_.push_back({*entry->key, std::move(last_advert), scope_.now() + last_words_ms});
    }
    monitor_message down{.engine = engine, .down = reason.code, .why = reason.detail};
    if (exit_reason.size() <= exit_reason_size_max) down.exit_reason = std::move(exit_reason);
    watches_.ended(std::move(down), gate_of(*entry));
    for (const auto& node : watchers) tell_end(node, engine);
  }
  directory_.remove_own(engine);
  scope_.out.released.push_back(entry->gateway);
  return std::move(*entry);
}

expected<unit> router::set_domain(domain_members d) {
  engines_.set_heir(d.domain, d.heir);
  return directory_.set_domain(std::move(d));
}

expected<unit> router::serve(const std::string& protocol, const receiver& service) {
  for (const auto* mine : {&node_protocol(), &monitor_protocol(), &unicast_protocol(), &lookup_protocol()})
    if (mine->name == protocol) return error{errc::already_exists, "the router speaks " + protocol + " itself"};
  return services_.serve(protocol, service);
}

expected<unit> router::claim(const identity& destination, const std::string& protocol, const receiver& service) {
  if (service && (!destination || destination == scope_.self || engines_.contains(destination)))
    return error{errc::bad_value, "engines and nodes are not claimed"};
  return services_.claim(destination, protocol, service);
}

} // namespace hanse
