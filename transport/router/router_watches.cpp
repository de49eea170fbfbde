// How the router learns that a watched engine has ended or has lost its state, and when it reports an end itself.
#include "hanse/transport/router/internal/identity_lookup.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse {

bool router::watch(const identity& engine) {
  if (!watches_.is_watching()) last_.renewed_ms = scope_.now();
  if (!watches_.watch(engine)) return false;
  const auto node = reporter_of(engine);
  if (node && !watches_.is_placed(engine, node)) watch_at(engine, node);
  if (node && !watches_.was_reached(engine)) note_link(engine, node);
  if (!node && engine.kind() == identity_kind::individual)
    (void)lookup_->seek({engine, scope_.self, scope_.now() + ttl_default_ms});
  return true;
}

bool router::is_within_reach(const identity& destination) {
  const auto decided = directory_.decide({destination, {}, {}});
  if (!decided) return false;
  return decided->what != route::kind::remote || !decided->by.carrier.empty() || links_.contains(decided->next_hop);
}

/// The node that hosts a watched engine, or the watched node itself. None if it is unknown.
identity router::reporter_of(const identity& watched) const {
  if (const auto host = directory_.host_of(watched)) return host;
  return directory_.adverts().node(watched) && reads_call_headers(watched) ? watched : identity{};
}

/// Asks the node that hosts a watched engine to report when the engine is gone.
void router::watch_at(const identity& engine, const identity& node) {
  // The link may have closed only because it was idle. So the node's time to answer begins with the first watch.
  if (!directory_.connected(node) && watches_.watched_at(node).empty() && watches_.found(node))
    watches_.lost(node, scope_.now());
  watches_.place(engine, node);
  note_link(engine, node);
  tell_monitor(node, {engine});
  hurry_dials(node);
}

/// Notes the link to the node of a watched engine, if there is one. Returns whether that node has restarted.
bool router::note_link(const identity& engine, const identity& node) {
  const auto link = links_.find(node);
  return link != links_.end() && watches_.note_link(engine, link->second.first_id, link->second.life);
}

/// The usual backoff could let a monitor fire although its node can be dialled again.
void router::hurry_dials(const identity& node) {
  if (directory_.options().replaces_middleman && !links_.contains(node))
    pool_.hurry(node, scope_.now() + down_after_ms + router_tend_ms, scope_.now());
}

void router::engine_is_down(const identity& engine, const error& why, bytes exit_reason) {
  watches_.unwatch(engine);
  scope_.out.gone.push_back({engine, why, std::move(exit_reason), why.code == errc::unreachable && is_durable(engine)});
  if (directory_.options().replaces_middleman) // see `resolve`
    for (auto& held : std::exchange(unrouted_, {})) resolve_again(std::move(held));
}

/// Only a durable engine keeps its state in a restart or a move.
void router::state_is_lost(const identity& engine, const char* why) {
  if (is_durable(engine)) return;
  watches_.unwatch(engine);
  scope_.out.gone.push_back({engine, {errc::engine_down, why}, {}, true});
}

void router::watch_moved(const identity& engine, const identity& node) {
  if (watches_.was_reached(engine)) {
    give_up_calls_to(engine, "the engine has started anew on another node");
    state_is_lost(engine, "the engine has started anew on another node");
  }
  if (watches_.is_watched(engine)) watch_at(engine, node);
}

/// Takes back the calls of a new handle that have waited for the node of an outdated advert. Returns false, and does
/// nothing, if a call may have reached the engine there.
bool router::withdraw_unsent_calls(const identity& engine) {
  if (!directory_.options().replaces_middleman || !watches_.is_watched(engine) || watches_.was_reached(engine))
    return false;
  auto calls = requests_.all();
  std::erase_if(calls, [&](message_id id) {
    const auto* r = requests_.find(id);
    return !r->reliable || r->destination != engine;
  });
  if (std::ranges::any_of(calls, [this](message_id id) { return requests_.find(id)->may_be_handled; })) return false;
  for (const auto id : calls) {
    auto* r = requests_.find(id);
    pool_.withdraw(r->handed_to, id);
    r->copies = 0;
  }
  return true;
}

/// Returns whether a watched engine of this node has run in an earlier life.
bool router::notice_restart(const identity& node) {
  bool has_restarted = false;
  for (const auto& engine : watches_.watched_at(node)) {
    if (!note_link(engine, node)) continue;
    has_restarted = true;
    give_up_calls_to(engine, "its node has restarted");
    state_is_lost(engine, "its node has restarted");
  }
  return has_restarted;
}

/// An engine gets a new advert with each start.
void router::notice_new_adverts() {
  std::vector<identity> restarted;
  for (const auto& [engine, version] : watches_.versions()) {
    const auto* advert = directory_.adverts().engine(engine);
    if (advert && advert->value.version > version && !advert->value.protocols.empty()) restarted.push_back(engine);
  }
  for (const auto& engine : restarted) state_is_lost(engine, "the engine has started anew");
}

/// As with CAF's middleman, messages to an actor that is down never reach its successor.
void router::give_up_calls_to(const identity& engine, const char* why) {
  if (!directory_.options().replaces_middleman || is_durable(engine)) return;
  const bool is_node = directory_.adverts().node(engine) != nullptr; // its services get messages, too
  const error doubt{errc::in_doubt, std::string{why} + "; the message may have been handled"};
  // The last call goes first, or else it would leave in place of an earlier one. A request that has its answer is no
  // longer among `requests_`, but stays in its stream until the acknowledgement comes.
  const auto is_call = [&](const identity& from, const identity& to) {
    return !is_node && to == engine && !is_durable(from);
  };
  for (auto left = unicast_.last_under_way(is_call); !left.empty(); left = unicast_.last_under_way(is_call))
    for (const auto& m : left)
      run<unicast_effects>([&](auto& fx) { unicast_.give_up(m->source, engine, m->id, doubt, scope_.now(), fx); });
  for (const auto id : requests_.all()) {
    const auto* r = requests_.find(id);
    if (!r || !r->reliable || r->destination != engine || is_durable(r->source) || (is_node && !r->delays_stop))
      continue;
    give_up(id, doubt);
    settle(id, failed(0, fault_of(doubt))); // it may have left its stream
  }
}

void router::lose_touch(const identity& engine, const char* why) {
  give_up_calls_to(engine, why);
  engine_is_down(engine, {errc::unreachable, why});
}

/// A node that was suspended has not noticed its absence. As with CAF's middleman, both ends must see the break.
void router::tell_of_break(const identity& node) {
  const auto link = links_.find(node);
  if (link == links_.end() || !watches_.take_break(node, link->second.life) || !directory_.options().replaces_middleman)
    return;
  tell_monitor(node, {.engine = scope_.self, .has_restarted = true});
}

/// The break does not concern a watch that has begun with the present link.
void router::hear_of_break(const identity& node) {
  const auto link = links_.find(node);
  if (!directory_.options().replaces_middleman || link == links_.end()) return;
  const auto present = link->second.first_id;
  for (const auto& engine : watches_.watched_at(node))
    if (watches_.was_reached_before(engine, present)) lose_touch(engine, "its node has taken this one for gone");
}

// --- engines of this node ---

/// Other programs rely on `supervise_engine` to hide a restart from monitors.
void router::engine_restarted(const identity& engine) {
  const auto* entry = engines_.find(engine);
  if (!entry || entry->is_durable || !directory_.options().replaces_middleman) return;
  advertise(*entry, entry->advert_version);
  for (const auto& node : watches_.watchers_of(engine)) tell_monitor(node, {.engine = engine, .has_restarted = true});
}

void router::after_streams(const reliable_unicast::stream_filter& is_meant, std::function<void()> then) {
  if (!without_id_.empty()) // these messages are in no stream yet
    then = [this, is_meant, later = std::move(then)] { after_streams(is_meant, later); };
  delayed_ends_.push_back({unicast_.last_under_way(is_meant), scope_.now() + end_report_delay_max_ms, std::move(then)});
}

/// Returns whether it has reported any.
bool router::report_delayed_ends() {
  if (delayed_ends_.empty()) return false;
  std::vector<std::function<void()>> due;
  for (auto& [earlier, until_ms, report] : delayed_ends_) {
    while (!earlier.empty() && !unicast_.is_under_way(*earlier.back())) earlier.pop_back();
    if ((earlier.empty() && without_id_.empty()) || scope_.now() >= until_ms) due.push_back(std::exchange(report, {}));
  }
  std::erase_if(delayed_ends_, [](const delayed_end& end) { return !end.report; });
  for (const auto& report : due) report();
  return !due.empty();
}

} // namespace hanse
