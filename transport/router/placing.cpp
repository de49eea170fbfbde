// What the router does when an engine comes to this node, leaves it or moves, or when another copy of it appears.
#include "hanse/transport/router/internal/advert_flood.hpp"
#include "hanse/transport/router/internal/steps.hpp"

namespace hanse::internal::placing {

// --- adverts ---

static bool must_be_hidden(const engine_entry& e) {
  return e.access && e.access->is_hidden();
}

/// Advertises an engine with a version above `above` and all that are known here. Returns that version.
static std::uint64_t advertise(router_parts& r, const engine_entry& e, std::uint64_t above) {
  if (const auto* known = r.known.adverts().engine(e.id)) above = std::max(above, known->value.version);
  r.advert_version = next_advert_version(std::max(above, r.advert_version), r.now());
  engine_advert advert{e.id, r.self(), r.advert_version, e.protocols, e.name};
  if (e.is_durable) advert.protocols.push_back(durable_protocol(e.copy.generation));
  const bool has_secret = !advert.name.empty() || !advert.protocols.empty(); // one that only calls others has none
  if (has_secret && must_be_hidden(e))
    r.known.add_hidden(sign(public_part_of(advert), *e.key), sign(advert, *e.key), gate_of(r, e));
  else
    r.known.add_own(sign(advert, *e.key));
  return advert.version;
}

/// An advert without protocols tells all nodes that an engine has ended.
static bytes advertise_end(router_parts& r, const engine_entry& e, const error& reason = {}) {
  r.advert_version = rising_number::after(r.advert_version, r.now());
  auto name = must_be_hidden(e) ? std::string{} : e.name;
  if (reason.detail == deletion().detail) name = deleted_engine_name;
  const auto advert = sign(engine_advert{e.id, r.self(), r.advert_version, {}, name}, *e.key);
  r.known.add_own(advert);
  return advert.wire;
}

static void warn_of_key(router_parts& r, const identity& engine, const error& why) {
  if (why.code != errc::none) r.scope.observer.troubled("retired_key", engine, why);
}

// --- engines of this node ---

void add_engine(router_parts& r, engine_entry e) {
  const auto id = e.id;
  // The end of its last life is reported now, or it would be taken for the end of this one.
  for (const auto& node : r.flow.stop_lingering(id)) watching::tell_end(r, node, id);
  // An engine that has moved here must not repeat the ids or the epochs of its last node; see `let_move`.
  if (e.advert_version > r.now())
    r.ids.raise(1000 * std::min(e.advert_version, r.now() + clock_skew_max_ms / 2), r.scope.now_us);
  if (e.is_durable)
    with_streams(r, [&](auto& fx) { r.streams.host_durable(id, std::exchange(e.streams, {}), r.now(), fx); });
  e.advert_version = advertise(r, e, e.advert_version);
  // An engine of a program that takes no calls is what `node.remote` in Python sends through.
  if (e.is_in_program && !e.is_durable && e.protocols.empty()) r.streams.add_mouthpiece(id);
  if (e.is_leased) r.watchers.lease(id, r.now());
  warn_of_key(r, id, r.copies.check_key(e));
  r.engines.add(std::move(e));
  r.watchers.hosted(id);
  r.departed.remove(id);
  receiving::screen_again(r, early_for::engine);
}

void engine_restarted(router_parts& r, const identity& engine) {
  const auto* entry = r.engines.find(engine);
  // Other programs rely on `supervise_engine` to hide a restart from monitors.
  if (!entry || entry->is_durable || !r.ends_at_loss()) return;
  advertise(r, *entry, entry->advert_version);
  for (const auto& node : r.watchers.watchers_of(engine))
    watching::tell(r, node, {.engine = engine, .has_restarted = true});
}

/// Messages that the engine has not finished are in doubt.
static void close_streams(router_parts& r, const identity& engine, bool moves) {
  const bool keeps_watermarks = r.engines.find(engine)->is_durable;
  with_streams(r, [&](auto& fx) {
    if (keeps_watermarks && moves) { // its streams go on at its next node, so nothing in them is in doubt
      r.streams.flush(r.now(), fx);
      r.streams.release_durable(engine, r.now(), fx);
    }
    r.streams.engine_removed(engine, r.now(), fx);
    r.streams.flush(r.now(), fx);
    if (keeps_watermarks) r.streams.release_durable(engine, r.now(), fx);
  });
}

/// Gives an engine that moves the version that its next advert must exceed.
static void let_move(router_parts& r, engine_entry& entry) {
  r.watchers.released(entry.id);
  if (const auto* last = r.known.adverts().engine(entry.id)) // a rival may have made it advertise again
    entry.advert_version = std::max(entry.advert_version, last->value.version);
  // Ids are ahead of the clock for a while after any peer's restart. The version tells the next node how far.
  if (r.ids.last() > r.scope.now_us) entry.advert_version = std::max(entry.advert_version, r.ids.last() / 1000 + 1);
}

static void note_end(router_parts& r, const engine_entry& entry, const error& reason, bytes exit_reason) {
  auto last_advert = advertise_end(r, entry, reason);
  // It has ended by itself, and may have last words. One that was removed must be silent at once.
  if (!exit_reason.empty()) r.departed.add(*entry.key, std::move(last_advert), r.now());
  monitor_message down{.engine = entry.id, .down = reason.code, .why = reason.detail};
  if (exit_reason.size() <= exit_reason_size_max) down.exit_reason = std::move(exit_reason);
  r.watchers.ended(std::move(down), gate_of(r, entry));
}

expected<engine_entry> remove_engine(router_parts& r, const identity& engine, const error& reason, bytes exit_reason) {
  if (!r.engines.contains(engine)) return error{errc::not_found, "no such engine on this node"};
  const bool moves = reason.code == errc::none;
  // Its held messages and its streams need its key, so they come before it is taken from the table.
  if (moves) sending::send_held(r, r.flow.take(engine, r.now())); // only its new node will be able to speak for it
  sending::send_held(r, r.flow.let_linger(*r.engines.find(engine)->key, r.now()));
  close_streams(r, engine, moves);
  r.idempotent.engine_removed(engine);
  if (r.copies.is_inherited(engine)) r.scope.observer.troubled("retired_key", engine, {});
  auto entry = r.engines.take(engine);
  if (!entry->is_durable || reason.detail == deletion().detail) r.callers.end_grants_of(engine, entry->is_durable);
  const auto watchers = r.watchers.take_watchers(engine);
  if (moves) {
    let_move(r, *entry);
  } else {
    note_end(r, *entry, reason, std::move(exit_reason));
    for (const auto& node : watchers) watching::tell_end(r, node, engine);
  }
  r.known.remove_own(engine);
  r.scope.out.released.push_back(entry->gateway);
  return std::move(*entry);
}

void retire(router_parts& r) {
  for (const auto& e : r.engines.all()) advertise_end(r, e);
}

// --- engines of other nodes ---

/// Takes back the calls of a new handle that have waited for the node of an outdated advert. Returns false, and does
/// nothing, if a call may have reached the engine there.
static bool withdraw_unsent_calls(router_parts& r, const identity& engine) {
  if (!r.ends_at_loss() || !r.watched.is_watched(engine) || r.watched.was_reached(engine)) return false;
  auto calls = r.requests.all();
  std::erase_if(calls, [&](message_id id) {
    const auto* request = r.requests.get(id);
    return !request->reliable || request->destination != engine;
  });
  if (std::ranges::any_of(calls, [&r](message_id id) { return r.requests.get(id)->may_be_handled; })) return false;
  for (const auto id : calls) {
    r.connections.withdraw(r.requests.get(id)->handed_to, id);
    r.requests.copies_withdrawn(id);
  }
  return true;
}

void follow_move(router_parts& r, const engine_moved& moved) {
  with_streams(r, [&](auto& fx) {
    // Messages may be repeated at the new node if it knows which were handled, or if none was.
    if (is_durable(r.known.adverts(), moved.engine) || withdraw_unsent_calls(r, moved.engine))
      return r.streams.durable_destination_moved(moved.engine, r.now(), fx);
    r.streams.destination_moved(moved.engine, r.now(), fx);
  });
  if (r.known.flood().publishes()) // a lookup has found the engine while its old node was dialled
    outcomes::unsent(r, r.connections.take_for_engine(moved.from, moved.engine),
                     {errc::link_closed, "the engine has moved"});
  with_monitors(r, [&](auto& fx) { r.watched.engine_moved(moved.engine, moved.to, r.now(), fx); });
}

// --- other copies; internal/fencing.hpp decides ---

/// The engine leaves as in a move, so that senders keep their messages for the other copy.
static void stop_copy(router_parts& r, const identity& engine, const error& why) {
  r.engines.find(engine)->halt(why);
  (void)remove_engine(r, engine, {});
}

static void perform_for_node(router_parts& r, const fencing_effects& fx) {
  if (fx.advertise_above) {
    auto advert = r.known.adverts().node(r.self())->value;
    advert.version = next_advert_version(std::max(*fx.advertise_above, advert.version), r.now());
    r.copies.own().add_to(advert.protocols);
    if (check(advert)) r.known.add_own(sign(advert, r.key));
  }
  if (fx.stop.code == errc::none) return;
  r.scope.observer.troubled("node_fenced", r.self(), fx.stop);
  for (const auto& e : r.engines.all())
    if (e.copy.generation != 0) stop_copy(r, e.id, fx.stop);
  for (const auto& [peer, link] : r.links.all()) linking::break_link(r, peer, fx.stop);
}

void follow_copies(router_parts& r) {
  for (const auto& rival : std::exchange(r.scope.rivals, {})) {
    const auto* e = r.engines.find(rival.engine);
    if (!e) continue;
    const auto fx = r.copies.meet_rival(rival, *e);
    warn_of_key(r, e->id, fx.warn);
    if (fx.advertise_above) advertise(r, *e, *fx.advertise_above);
    if (fx.stop.code != errc::none) stop_copy(r, rival.engine, fx.stop);
  }
  for (const auto& other : std::exchange(r.scope.namesakes, {}))
    perform_for_node(r, r.copies.meet_namesake(other, r.now()));
  if (r.copies.heard_ms() != 0) perform_for_node(r, r.copies.end_hearing(r.now()));
  bool has_later_keys = false;
  for (const auto& lost : std::exchange(r.scope.forgotten, {})) has_later_keys |= r.copies.note_forgotten(lost);
  if (has_later_keys)
    for (const auto& e : r.engines.all()) warn_of_key(r, e.id, r.copies.check_key(e));
}

void take_over(router_parts& r) {
  if (!r.copies.is_fenced()) return;
  perform_for_node(r, r.copies.take_over(r.now()));
  r.scope.observer.troubled("node_fenced", r.self(), {});
}

} // namespace hanse::internal::placing
