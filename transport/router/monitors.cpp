// See internal/monitors.hpp.
#include "hanse/transport/router/internal/monitors.hpp"

#include "hanse/transport/router/internal/advertised.hpp"

namespace hanse::internal {

bool monitors::watch(const identity& engine, time_ms now, monitor_effects& fx) {
  if (!table_.is_watching()) renewed_ms_ = now; // the first watch needs no renewal for a while
  if (!table_.watch(engine)) return false;
  const auto node = reporter_of(engine);
  if (node && !table_.is_placed(engine, node)) watch_at(engine, node, now, fx);
  if (node && !table_.was_reached(engine)) note_link(engine, node);
  if (!node && engine.kind() == identity_kind::individual) fx.seek.push_back({engine, self_, now + ttl_default_ms});
  return true;
}

/// A session tells its peer of its end itself. A notice of the break could come later, and end the next session.
void monitors::unwatch(const identity& engine) {
  table_.unwatch(engine);
  table_.forget_breaks(engine);
}

/// The node that hosts a watched engine, or the watched node itself. None if it is unknown.
identity monitors::reporter_of(const identity& watched) const {
  if (const auto host = known_.host_of(watched)) return host;
  return known_.adverts().node(watched) && reads_call_headers(known_.adverts(), watched) ? watched : identity{};
}

/// Asks the node that hosts a watched engine to report when the engine is gone.
void monitors::watch_at(const identity& engine, const identity& node, time_ms now, monitor_effects& fx) {
  // The link may have closed only because it was idle. So the node's time to answer begins with the first watch.
  if (!known_.connected(node) && table_.watched_at(node).empty() && table_.found(node)) table_.lost(node, now);
  table_.place(engine, node);
  note_link(engine, node);
  fx.tell.push_back({node, {engine}});
  fx.hurry.push_back(node);
}

/// Notes the link to the node of a watched engine, if there is one. Returns whether that node has restarted.
bool monitors::note_link(const identity& engine, const identity& node) {
  const auto* link = links_.find(node);
  return link && table_.note_link(engine, link->first_id, link->far.life);
}

// --- news of engines ---

void monitors::hear(const monitor_message& report, const identity& from, monitor_effects& fx) {
  if (report.down == errc::none && report.engine == from) return hear_of_break(from, fx);
  if (!table_.is_placed(report.engine, from)) return; // only its host may speak for an engine
  if (report.down != errc::none)
    return engine_is_down(report.engine, {report.down, report.why}, report.exit_reason, fx);
  state_is_lost(report.engine, "the engine has restarted after an exception", fx);
}

void monitors::engine_is_down(const identity& engine, const error& why, bytes exit_reason, monitor_effects& fx) {
  table_.unwatch(engine);
  const bool may_return = why.code == errc::unreachable && is_durable(known_.adverts(), engine);
  fx.gone.push_back({engine, why, std::move(exit_reason), may_return});
  fx.routes_again |= ends_at_loss(); // then a message to an engine that has ended waits for its watch
}

/// Only a durable engine keeps its state in a restart or a move.
void monitors::state_is_lost(const identity& engine, const char* why, monitor_effects& fx) {
  if (is_durable(known_.adverts(), engine)) return;
  table_.unwatch(engine);
  fx.gone.push_back({engine, {errc::engine_down, why}, {}, true});
}

void monitors::lose_touch(const identity& engine, const char* why, monitor_effects& fx) {
  give_up_calls(engine, why, fx);
  engine_is_down(engine, {errc::unreachable, why}, {}, fx);
}

void monitors::give_up_calls(const identity& engine, const char* why, monitor_effects& fx) const {
  if (ends_at_loss() && !is_durable(known_.adverts(), engine)) fx.give_up.emplace_back(engine, why);
}

void monitors::engine_moved(const identity& engine, const identity& node, time_ms now, monitor_effects& fx) {
  if (!table_.is_watched(engine)) return;
  if (table_.was_reached(engine)) { // otherwise, only our advert was out of date, and the handle means the new engine
    give_up_calls(engine, "the engine has started anew on another node", fx);
    state_is_lost(engine, "the engine has started anew on another node", fx);
  }
  if (table_.is_watched(engine)) watch_at(engine, node, now, fx);
}

/// An engine gets a new advert with each start. That reveals a restart whose report a broken link has lost.
void monitors::notice_new_adverts(monitor_effects& fx) {
  std::vector<identity> restarted;
  for (const auto& [engine, version] : table_.versions()) {
    const auto* advert = known_.adverts().engine(engine);
    if (advert && advert->value.version > version && !advert->value.protocols.empty()) restarted.push_back(engine);
  }
  for (const auto& engine : restarted) state_is_lost(engine, "the engine has started anew", fx);
}

void monitors::place_watches(time_ms now, monitor_effects& fx) {
  for (const auto& engine : table_.unplaced())
    if (const auto node = reporter_of(engine)) watch_at(engine, node, now, fx);
}

// --- news of links ---

bool monitors::link_up(const identity& node, monitor_effects& fx) {
  bool has_restarted = false;
  for (const auto& engine : table_.watched_at(node)) {
    if (!note_link(engine, node)) continue;
    has_restarted = true;
    give_up_calls(engine, "its node has restarted", fx);
    state_is_lost(engine, "its node has restarted", fx);
  }
  return has_restarted;
}

void monitors::peer_up(const identity& node, monitor_effects& fx) {
  table_.found(node);
  // The node may have restarted and forgotten that we watch its engines.
  for (const auto& engine : table_.watched_at(node)) fx.tell.push_back({node, {engine}});
}

void monitors::peer_down(const identity& node, time_ms now, monitor_effects& fx) {
  table_.lost(node, now);
  const auto watched = table_.watched_at(node);
  for (const auto& engine : watched)
    if (const auto* advert = known_.adverts().engine(engine)) table_.note_version(engine, advert->value.version);
  if (watched.empty()) return;
  // The pool closes idle links. A message makes it dial again, so that only a node that is gone stays without a link.
  fx.tell.push_back({node, {watched.front()}});
  fx.hurry.push_back(node);
}

/// A node that was suspended has not noticed its absence. With `ends_at_loss`, both ends must see the break.
void monitors::tell_of_break(const identity& node, monitor_effects& fx) {
  const auto* link = links_.find(node);
  if (link && table_.take_break(node, link->far.life) && ends_at_loss())
    fx.tell.push_back({node, {.engine = self_, .has_restarted = true}});
}

/// The break does not concern a watch that has begun with the present link.
void monitors::hear_of_break(const identity& node, monitor_effects& fx) {
  const auto* link = links_.find(node);
  if (!link || !ends_at_loss()) return;
  for (const auto& engine : table_.watched_at(node))
    if (table_.was_reached_before(engine, link->first_id))
      lose_touch(engine, "its node has taken this one for gone", fx);
}

// --- time ---

void monitors::tend(time_ms now, monitor_effects& fx) {
  for (const auto& node : table_.take_lost_nodes(now))
    for (const auto& engine : table_.watched_at(node)) lose_touch(engine, "its node is gone", fx);
  for (const auto& [engine, node] : table_.take_released(now))
    if (node) fx.tell.push_back({node, {.engine = engine, .unwatch = true}});
}

std::optional<time_ms> monitors::next_renewal() const {
  return table_.is_watching() ? std::optional{renewed_ms_ + watch_renewal_ms} : std::nullopt;
}

void monitors::renew(time_ms now, monitor_effects& fx) {
  if (now < renewed_ms_ + watch_renewal_ms) return;
  renewed_ms_ = now;
  for (const auto& [engine, node] : table_.watched()) {
    if (node)
      fx.tell.push_back({node, {engine}});
    else
      fx.seek.push_back({engine, self_});
  }
}

} // namespace hanse::internal
