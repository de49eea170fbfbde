// The router passes each input to the step that it begins with (internal/steps.hpp). Only the order of the work between
// inputs is decided here: `finish`, `tick` and the stop.
#include "hanse/transport/router/router.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/transport/link/link_stop.hpp"
#include "hanse/transport/router/internal/advert_flood.hpp"
#include "hanse/transport/router/internal/steps.hpp"

namespace hanse {

namespace internal {

/// When the directory has changed, looks again at the messages and watches that have no route.
static void follow_directory(router_parts& r) {
  placing::follow_copies(r); // first, because a copy that is stale must not get another message
  for (const auto& moved : r.known.take_moves()) placing::follow_move(r, moved);
  if (!r.known.take_change()) return;
  r.callers.follow_adverts();
  with_monitors(r, [&](auto& fx) { r.watched.notice_new_adverts(fx); });
  for (const auto& [peer, link] : r.links.all()) {
    linking::set_tenure(r, link);
    if (link.far.incarnation.id != 0) r.copies.note_restores_of(peer);
  }
  sending::resolve_waiting(r);
  with_monitors(r, [&](auto& fx) { r.watched.place_watches(r.now(), fx); });
}

/// Makes a new lease of ids and a new replay mark durable before the old ones are used up.
static void persist_ids(router_parts& r) {
  if (auto lease = r.ids.lease_to_persist(r.scope.now_us))
    save(r, {std::move(lease->change)}, [&r, value = lease->value] {
      r.ids.lease_persisted(value);
      for (auto& batch : r.waiting.take_without_new_ids()) // first, because these have waited longer
        r.scope.out.to_links.push_back({batch.node, r.links.handle_of(batch.node), std::move(batch.messages)});
      for (auto& p : r.waiting.take_without_id()) sending::send(r, std::move(p));
    });
  if (auto mark = r.ids.mark_to_persist(r.now()))
    save(r, {std::move(mark->change)}, [&r, value = mark->value] {
      r.ids.mark_persisted(value);
      receiving::screen_again(r, early_for::replay_mark);
    });
}

static void audit(const router_parts& r) {
  r.waiting.audit();
  assert_that(r.are_domains_loading || !r.waiting.holds_early(early_for::domains),
              "calls wait for a gate only while the domains are loading");
  if (!audits_are_on) return;
  for (const auto& batch : r.scope.out.to_links)
    assert_that(static_cast<bool>(batch.link), "messages leave the router only for a link that is up");
  r.requests.audit();
  r.groups.audit();
  r.flow.audit();
  r.watched.audit();
  r.watchers.audit();
  r.services.audit();
  r.lookup.audit();
  r.known.flood().audit();
}

/// The work that needs no exact time. One timer serves all of it.
static void tend(router_parts& r) {
  r.tended_ms = r.now();
  sending::tend_windows(r);
  outcomes::end_overdue(r);
  lost_calls::end_unreachable(r);
  with_monitors(r, [&](auto& fx) { r.watched.tend(r.now(), fx); });
  for (const auto& engine : r.watchers.take_unwatched(r.now()))
    (void)placing::remove_engine(r, engine, {errc::engine_down, "no other node holds a handle to it"});
}

/// Gives a stop whose time is over more of it if its messages have moved.
static void extend_stop(router_parts& r) {
  if (!r.stop.has_begun() || r.now() < r.stop.deadline_ms()) return;
  for (const auto id : r.requests.all())
    if (const auto& request = *r.requests.get(id); extends_stop(r, request))
      r.stop.extend_for(request.handed_to, last_activity_ms(r, request.handed_to));
  for (const auto& [id, peer] : r.stop.awaited()) r.stop.extend_for(peer, last_activity_ms(r, peer));
}

/// Counts the unreliable messages that wait for a route or a link.
static std::size_t count_unsent_perishable(const router_parts& r) {
  const auto unrouted =
      std::ranges::count_if(r.waiting.unrouted(), [](auto& held) { return is_perishable(held.message); });
  return static_cast<std::size_t>(unrouted) + r.connections.count_waiting(is_perishable);
}

} // namespace internal

router::router(const key_pair& key, directory_options options, pool_config pool, random_source& random,
               router_observer& observer, time_us now, const internal::capacity& limits)
    : parts_(std::make_unique<internal::router_parts>(key, std::move(options), std::move(pool), random, observer, now,
                                                      limits)) {}

router::~router() = default;

std::vector<error> router::restore(const std::vector<record>& records) {
  auto& r = *parts_;
  const auto restore_one = [&r](const record& stored) {
    if (stored.table == advert_table) return r.known.restore(stored);
    if (stored.table == unicast_table) return r.streams.restore(stored.key, stored.value);
    if (stored.table == idempotency_records) return r.idempotent.restore(stored);
    if (stored.table == known_nodes_table) return r.callers.restore(stored);
    return r.ids.restore(stored, r.scope.now_us);
  };
  std::vector<error> failures;
  for (const auto& stored : records)
    if (const auto done = restore_one(stored); !done)
      failures.push_back({done.code(), "a record of table " + stored.table + ": " + to_string(done.error())});
  r.known.restored();
  r.copies.begin(r.known.options().incarnation, r.known.options().created_ms, r.now());
  return failures;
}

// --- before and after inputs ---

void router::set_time(time_us now) {
  parts_->scope.now_us = now;
}

router_effects router::finish() {
  using namespace internal;
  auto& r = *parts_;
  do { // each of these may cause messages, and so give the others new work
    follow_directory(r);
    sending::follow_barriers(r);
    for (const auto& [engine, node] : r.flow.take_due_ends()) watching::tell_end(r, node, engine);
    with_streams(r, [&](auto& fx) { r.streams.flush(r.now(), fx); });
  } while (streaming::release_unwritten(r) || streaming::release_followers(r) || searching::follow_lookups(r) ||
           linking::dial_for_messages(r) || !r.scope.own_answers.empty());
  linking::renew_ids(r);
  persist_ids(r); // after the last id was taken
  linking::prepare_links(r);
  extend_stop(r);
  audit(r);
  return std::move(r.scope.out); // this leaves its containers empty
}

std::optional<time_ms> router::next_timer() const {
  const auto& r = *parts_;
  auto due = r.connections.next_timer();
  const auto by = [&due](std::optional<time_ms> at) {
    if (at) due = std::min(due, *at);
  };
  by(r.streams.next_timer());
  by(r.known.next_timer());
  by(r.groups.next_timer());
  by(r.requests.next_retry());
  by(r.backlogs.next_timer());
  by(r.lookup.next_timer());
  by(r.waiting.next_timer());
  by(r.departed.next_timer());
  by(r.watched.next_renewal());
  if (is_unheard()) by(r.copies.heard_ms());
  if (r.waiting.holds_early(internal::early_for::engine)) by(r.started_ms + hosting_patience_ms);
  if (r.requests.size() > 0 || r.watched.needs_tending() || r.watchers.waits() || r.flow.holds_any())
    by(r.tended_ms + router_tend_ms);
  if (r.stop.has_begun()) by(r.stop.deadline_ms());
  if (r.is_stopping() && r.backlogs.owes_outcomes()) by(r.now() + internal::backlog_poll_ms);
  if (r.ids.replays().size() > 0 || !r.idempotent.empty()) by(r.swept_ms + replay_sweep_ms);
  return due == UINT64_MAX ? std::nullopt : std::optional{due};
}

void router::tick() {
  using namespace internal;
  auto& r = *parts_;
  const auto now = r.now();
  with_streams(r, [&](auto& fx) { r.streams.tick(now, fx); });
  if (r.connections.next_timer() <= now) // it may close idle links
    for (const auto link : r.links.take_busy(now)) r.connections.active(link, now);
  with_pool(r, [&](auto& fx) { r.connections.tick(now, fx); });
  r.known.tick();
  r.backlogs.tick(now, r.scope.out.backlogs);
  receiving::answer_barriers(r);
  r.groups.tick();
  sending::send_copies(r);
  outcomes::retry(r);
  sending::resolve_overdue(r);
  r.departed.tick(now);
  if (now >= r.started_ms + hosting_patience_ms) receiving::screen_again(r, early_for::engine);
  if (now >= r.tended_ms + router_tend_ms) tend(r);
  with_monitors(r, [&](auto& fx) { r.watched.renew(now, fx); });
  if (now < r.swept_ms + replay_sweep_ms) return;
  r.ids.replays().sweep(now);
  r.owed.sweep(now);
  for (auto& old : r.idempotent.sweep(r.scope.expiry_ms())) r.scope.write(std::move(old));
  r.swept_ms = now;
}

void router::persisted(std::uint64_t token) {
  if (auto then = parts_->after_write.extract(token)) then.mapped()();
}

void router::set_domains_loading(bool are_loading) {
  parts_->are_domains_loading = are_loading;
  parts_->known.set_domains_loading(are_loading);
  internal::receiving::screen_again(*parts_, internal::early_for::domains);
}

// --- engines and services of this node ---

void router::posted(std::vector<post> posts) {
  internal::sending::take_posts(*parts_, std::move(posts));
}

void router::handled(const std::vector<hanse::handled>& done) {
  auto& r = *parts_;
  internal::with_streams(r, [&](auto& fx) {
    for (const auto& h : done) r.streams.handled(h.delivery, h.result, r.now(), fx);
  });
}

void router::add_engine(engine_entry e) {
  internal::placing::add_engine(*parts_, std::move(e));
}

expected<unit> router::check_copy(const engine_entry& e) const {
  return parts_->copies.check_copy(e);
}

void router::retire() {
  internal::placing::retire(*parts_);
}

expected<engine_entry> router::remove_engine(const identity& engine, const error& reason, bytes exit_reason) {
  return internal::placing::remove_engine(*parts_, engine, reason, std::move(exit_reason));
}

void router::engine_restarted(const identity& engine) {
  internal::placing::engine_restarted(*parts_, engine);
}

void router::after_streams(const reliable_unicast::stream_filter& is_meant, std::function<void()> then) {
  internal::streaming::after_streams(*parts_, is_meant, std::move(then));
}

bool router::has_under_way(const reliable_unicast::stream_filter& is_meant) const {
  return parts_->waiting.lacks_first_ids() || !parts_->streams.last_under_way(is_meant).empty();
}

bool router::sends_pieces(const identity& engine) const {
  const auto& requests = parts_->requests;
  return std::ranges::any_of(requests.all(), [&](message_id id) {
    const auto& request = *requests.get(id);
    return request.source == engine && request.delays_stop && request.ends_with_link;
  });
}

expected<unit> router::serve(const std::string& protocol, const receiver& service) {
  for (const auto* mine : {&node_protocol(), &monitor_protocol(), &unicast_protocol(), &lookup_protocol()})
    if (mine->name == protocol) return error{errc::already_exists, "the router speaks " + protocol + " itself"};
  return parts_->services.serve(protocol, service);
}

expected<unit> router::claim(const identity& destination, const std::string& protocol, const receiver& service) {
  if (service && (!destination || destination == parts_->self() || parts_->engines.contains(destination)))
    return error{errc::bad_value, "engines and nodes are not claimed"};
  return parts_->services.claim(destination, protocol, service);
}

bool router::watch(const identity& engine) {
  auto& r = *parts_;
  bool has_room = false;
  r.known.consult(engine);
  internal::with_monitors(r, [&](auto& fx) { has_room = r.watched.watch(engine, r.now(), fx); });
  return has_room;
}

bool router::is_within_reach(const identity& destination) {
  const auto decided = parts_->known.decide({destination, {}, {}});
  if (!decided) return false;
  return decided->what != route::kind::remote || !decided->by.carrier.empty() ||
         parts_->links.contains(decided->next_hop);
}

void router::look_up(const identity& subject) {
  parts_->lookup.revalidate({subject, parts_->self()});
}

void router::release_handle(const identity& engine) {
  parts_->watched.release_handle(engine, parts_->now());
}

void router::unwatch(const identity& engine) {
  parts_->watched.unwatch(engine);
}

monitor_message router::report_of_end(const identity& engine, const identity& watcher) const {
  return internal::watching::report_of_end(*parts_, watcher, engine);
}

void router::handle_sent(const identity& engine) {
  parts_->watchers.renew(engine, parts_->now());
}

route_explanation router::explain(const route_request& request) {
  auto& r = *parts_;
  r.known.consult(request.destination);
  return r.known.explain(request);
}

// --- added peers and grants ---

void router::add_peer(const identity& node, bool is_listed) {
  parts_->callers.add(node, is_listed);
  parts_->known.show_hidden_to(node);
}

expected<unit> router::remove_peer(const identity& node, bool is_listed) {
  auto& r = *parts_;
  HANSE_CHECK(r.callers.remove(node, is_listed));
  if (r.callers.is_added(node)) return ok(); // it was both listed and added
  r.known.unpin(node);
  release_link(node);
  return ok();
}

void router::note_grant(const identity& engine, const identity& party, bool is_lasting) {
  auto& r = *parts_;
  if (is_lasting) r.callers.store_grant(engine, party);
  r.known.show_hidden_to(party);
}

expected<unit> router::check_default_rule(const engine_entry& engine, const internal::party& signer, byte_view body) {
  auto& r = *parts_;
  if (!engine.access || engine.access->has_callers()) return ok();
  internal::visit v{.signer = signer, .are_domains_loading = r.are_domains_loading};
  if (const auto call = internal::read_call(body)) v.named = call->header.named;
  const auto decided = internal::gate_of(r, engine).decide(v);
  if (decided.stranger.id) r.scope.observer.refused_stranger(engine.id, decided.stranger);
  return decided ? ok() : expected<unit>{decided.why};
}

// --- causal order ---

void router::share_pasts() {
  parts_->streams.share_pasts();
}

std::vector<internal::missing_cause> router::missing_causes() const {
  return parts_->streams.missing_causes();
}

void router::end_waiting(const identity& engine) {
  auto& r = *parts_;
  internal::with_streams(r, [&](auto& fx) { r.streams.end_waiting(engine, r.now(), fx); });
}

// --- incarnations ---

const internal::incarnation& router::own_incarnation() const noexcept {
  return parts_->copies.own();
}

bool router::is_unheard() const noexcept {
  return parts_->copies.is_unheard(parts_->now());
}

void router::take_over() {
  internal::placing::take_over(*parts_);
}

bool router::is_refused(link_id id) const {
  return parts_->copies.is_refused(id);
}

// --- links ---

void router::received(const identity& peer, std::vector<inbound> messages) {
  internal::receiving::take_messages(*parts_, peer, std::move(messages));
}

void router::unsent(std::vector<outbound> messages, const error& why) {
  internal::outcomes::unsent(*parts_, std::move(messages), why);
}

expected<link_id> router::accept(const std::string& source) {
  auto& r = *parts_;
  if (r.copies.is_fenced()) return r.copies.why_fenced();
  pool_effects fx;
  auto id = r.connections.accept(r.now(), fx, source);
  internal::linking::perform(r, std::move(fx));
  return id;
}

void router::link_up(link_id id, const receiver& link, const link_peer& far) {
  internal::linking::link_up(*parts_, id, link, far);
}

void router::link_measured(link_id id, const link_metrics& metrics, const link_load& load) {
  const auto peer = parts_->connections.peer_of(id);
  // Only the link in use counts. One that was replaced may still hear the clock of the peer's last life.
  if (const auto* link = peer ? parts_->links.find(*peer) : nullptr; link && link->id == id)
    parts_->known.measured(*peer, metrics, load);
}

void router::link_closed(link_id id, const error& why) {
  internal::linking::link_closed(*parts_, id, why);
}

void router::keep_link(const identity& peer, const std::string& address) {
  internal::linking::keep_link(*parts_, peer, address);
}

void router::release_link(const identity& peer) {
  auto& r = *parts_;
  if (r.known.origin_of(peer) == address_origin::configured) return;
  internal::with_pool(r, [&](auto& fx) { r.connections.set_permanent(peer, false, r.now(), fx); });
}

void router::hear_nearby(const identity& peer, const std::string& address) {
  auto& r = *parts_;
  if (peer == r.self() || r.known.adverts().trust(peer) == trust_banned) return;
  internal::with_pool(
      r, [&](auto& fx) { (void)r.connections.hear_nearby(peer, address, r.now(), fx); }); // it is heard again
}

void router::break_link(const identity& peer, const error& why) {
  internal::linking::break_link(*parts_, peer, why);
}

expected<unit> router::keep_link_for_program(const identity& peer, const std::string& address) {
  return internal::linking::keep_link_for_program(*parts_, peer, address);
}

receiver router::link_to(const identity& peer) const {
  return parts_->links.handle_of(peer);
}

std::shared_ptr<const internal::path_gauge> router::gauge_of(const identity& peer) const {
  return parts_->links.gauge_of(peer);
}

void router::raise_ids(message_id floor) {
  parts_->ids.raise(floor, parts_->scope.now_us);
}

expected<unit> router::set_trust(const identity& id, std::uint8_t trust) {
  auto& r = *parts_;
  HANSE_CHECK(r.known.set_trust(id, trust));
  if (trust == trust_banned)
    internal::with_pool(r, [&](auto& fx) { r.connections.disconnect(id, {errc::untrusted, "banned"}, r.now(), fx); });
  return ok();
}

// --- the stop ---

/// With `ends_at_loss`, the last messages outlast a broken connection as any others do.
void router::begin_stop() {
  auto& r = *parts_;
  if (r.stop.has_begun()) return;
  r.stop.begin(r.now(), stop_patience_ms + (r.ends_at_loss() ? down_after_ms : 0));
  for (const auto& message : r.streams.under_way()) internal::await_at_stop(r, *message);
}

bool router::has_stop_begun() const noexcept {
  return parts_->stop.has_begun();
}

void router::note_stop_progress(const identity& peer) {
  auto& r = *parts_;
  if (!r.stop.has_begun()) return;
  r.stop.confirmed(peer, r.now());
  r.stop.extend_for(peer, r.now());
}

time_ms router::stop_deadline() const noexcept {
  return parts_->stop.deadline_ms();
}

bool router::is_stop_overdue() const noexcept {
  return parts_->stop.has_begun() && parts_->now() >= parts_->stop.deadline_ms();
}

bool router::is_stop_extended() const noexcept {
  return parts_->stop.is_extended(parts_->now());
}

void router::wind_down() {
  auto& r = *parts_;
  begin_stop();
  r.has_wound_down = true;
  r.streams.wind_down();
  r.flow.wind_down();
  internal::sending::send_held(r, r.flow.take({}, r.now()));
}

bool router::wind_down(const identity& engine) {
  auto& r = *parts_;
  if (!r.engines.contains(engine)) return false;
  r.engines.set_leaving(engine);
  return r.backlogs.of(engine, r.now()).outcomes != 0;
}

bool router::may_stop(bool posts_wait) const {
  const auto& r = *parts_;
  if (!r.is_stopping()) return false;
  if (is_stop_overdue()) return true;
  if (r.waiting.holds_early(internal::early_for::replay_mark)) return false; // their senders would be left in doubt
  return !posts_wait && streams().open == 0 && !r.backlogs.owes_outcomes() && !r.waiting.lacks_ids() &&
         !is_delivering();
}

bool router::is_delivering() const {
  const auto& r = *parts_;
  return !is_stop_overdue() && (!r.stop.awaited().empty() || r.requests.count_delaying_stop() != 0 ||
                                internal::count_unsent_perishable(r) != 0);
}

std::size_t router::undelivered() const {
  const auto& r = *parts_;
  const auto is_lost = [&r](message_id id) { return is_lost_with_node(r, *r.requests.get(id)); };
  return r.stop.lost() + r.stop.awaited().size() + internal::count_unsent_perishable(r) +
         static_cast<std::size_t>(std::ranges::count_if(r.requests.all(), is_lost));
}

void router::stop() {
  using namespace internal;
  auto& r = *parts_;
  const error why{errc::cancelled, "the node stops"};
  r.groups.stop(why); // first, or a group would try its next member when a copy fails
  for (auto& p : r.flow.take({}, r.now())) outcomes::drop_post(r, std::move(p), why);
  for (const auto id : r.requests.all()) outcomes::settle_unheard(r, id, why);
  lost_calls::announce_stop(r);
  for (const auto& p : r.waiting.take_without_id()) outcomes::fail_post(r, p, why);
}

void router::close_links() {
  auto& r = *parts_;
  internal::with_pool(r, [&](auto& fx) { r.connections.shutdown({errc::cancelled, "the node stops"}, fx); });
}

// --- tables ---

expected<unit> router::set_domain(domain_members d) {
  parts_->engines.set_heir(d.domain, d.heir);
  return parts_->known.set_domain(std::move(d));
}

std::vector<engine_entry> router::engines_with_backlogs() const {
  auto all = parts_->engines.all();
  for (auto& e : all) e.backlog = parts_->backlogs.of(e.id, parts_->now());
  return all;
}

std::vector<peer_info> router::peers_with_backlogs() const {
  auto all = parts_->known.peers();
  for (auto& p : all) {
    p.backlog_bytes = parts_->backlogs.bytes_of(p.id);
    p.is_added = parts_->callers.is_added(p.id);
    p.is_known = parts_->callers.knows(p.id);
    p.kind = parts_->callers.kind_of(p.id);
  }
  return all;
}

void router::drop_idempotency_keys(const identity& node) {
  for (auto& gone : parts_->idempotent.drop(node)) parts_->scope.write(std::move(gone));
}

std::vector<record> router::idempotency_keys_of(const identity& engine) const {
  return parts_->idempotent.records_of(engine);
}

expected<unit> router::adopt_idempotency_keys(const identity& engine, std::vector<record> keys) {
  for (auto& key : keys) {
    HANSE_TRY(const auto is_new, parts_->idempotent.adopt(engine, key));
    if (is_new) parts_->scope.write(std::move(key));
  }
  return ok();
}

directory& router::known() noexcept {
  return parts_->known;
}

const directory& router::known() const noexcept {
  return parts_->known;
}

service_table& router::services() noexcept {
  return parts_->services;
}

const engine_table& router::engines() const noexcept {
  return parts_->engines;
}

const internal::capacity& router::limits() const noexcept {
  return parts_->scope.limits;
}

const pool& router::connections() const noexcept {
  return parts_->connections;
}

const request_table& router::requests() const noexcept {
  return parts_->requests;
}

const replay_window& router::replays() const noexcept {
  return parts_->ids.replays();
}

reliable_stats router::streams() const {
  return parts_->streams.stats();
}

std::size_t router::waiting() const noexcept {
  return parts_->waiting.size();
}

} // namespace hanse
