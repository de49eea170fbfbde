// How the router keeps all but one copy of a node or of a durable engine from running. docs/guide/copies.md says what
// operators do then.
//
// Nodes have incarnations. A peer refuses the link of one that was replaced, and shows it the advert of its successor.
// That advert has the node's own signature, so the node believes it, and is fenced. Nothing else fences a node,
// because a peer may lie. A later incarnation replaces an earlier one, also if both come from one backup.
//
// Engines have generations, because they also move. The lower generation is stale and stops. Equal ones are twins, and
// both stop, because each may have done what the other does not know.
#include "hanse/protocols/routing/internal/fenced_copies.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse {

using internal::incarnation;

namespace {

constexpr time_ms unheard_max_ms = 3'000;   ///< how long a restored node waits for its first peer
constexpr time_ms objection_ms = 500;       ///< in which that peer refuses the link, or sends what it knows
constexpr time_ms second_chance_ms = 2'000; ///< a node that dials again after this has not understood the warning
constexpr std::size_t later_keys_max = 1024;

} // namespace

void router::follow_copies() {
  for (const auto& rival : std::exchange(scope_.rivals, {})) meet_rival(rival);
  for (const auto& other : std::exchange(scope_.namesakes, {})) meet_namesake(other);
  // This restore comes after an earlier one of the same backup, so its engines must count both.
  if (!is_unheard() && std::exchange(copies_.heard_ms, 0) != 0 && copies_.other.restores >= copies_.own.restores) {
    copies_.own.restores = copies_.other.next(0, 0).restores;
    advertise_incarnation(0);
  }
  bool has_later_keys = false;
  for (const auto& lost : std::exchange(scope_.forgotten, {})) {
    if (lost.version <= copies_.backup_version || lost.name.empty() || copies_.later_keys.size() >= later_keys_max)
      continue;
    copies_.later_keys[lost.name] = lost.engine;
    has_later_keys = true;
  }
  if (has_later_keys)
    for (const auto& e : engines_.all()) check_key(e);
}

// --- this node ---

void router::begin_incarnation() {
  copies_.own = directory_.options().incarnation;
  if (!copies_.own.is_new) return;
  copies_.fresh_until_ms = scope_.now() + unheard_max_ms;
  const auto& known = directory_.adverts();
  for (const auto& engine : known.engines_of(scope_.self)) {
    copies_.inherited.insert(engine);
    copies_.backup_version = std::max(copies_.backup_version, known.engine(engine)->value.version);
  }
  const auto is_peer = [this](const node_listing& n) { return n.node != scope_.self; };
  if (std::ranges::any_of(known.nodes(scope_.now()), is_peer)) copies_.heard_ms = scope_.now() + unheard_max_ms;
}

/// A node that has only just been restored is the later one, whatever the clocks have said. So is a node that has
/// started without data after the other incarnation began.
void router::meet_namesake(const node_advert& other) {
  const auto* advertised = directory_.adverts().node(scope_.self);
  const auto theirs = incarnation::in(other.protocols);
  auto& own = copies_.own;
  if (!advertised || copies_.fenced.code != errc::none) return;
  if (theirs.id != own.id && theirs.id > copies_.other.id) copies_.other = theirs;
  const bool is_fresh = scope_.now() < copies_.fresh_until_ms;
  if (theirs.id > own.id && (is_fresh || theirs.began_ms() < directory_.options().created_ms)) {
    own.id = theirs.next(scope_.now(), random_.next_u64()).id;
    return advertise_incarnation(other.version);
  }
  if (theirs.id > own.id) return fence("a later restore of it");
  if (theirs.id < own.id && other.version >= advertised->value.version) advertise_incarnation(other.version);
}

void router::advertise_incarnation(std::uint64_t above) {
  auto advert = directory_.adverts().node(scope_.self)->value;
  advert.version = next_advert_version(std::max(above, advert.version), scope_.now());
  copies_.own.add_to(advert.protocols);
  if (check(advert)) directory_.add_own(sign(advert, key_));
}

/// A peer has accepted a link. It objects at once if it knows of a rival.
void router::note_hearing() {
  for (auto* until_ms : {&copies_.heard_ms, &copies_.fresh_until_ms})
    *until_ms = std::min(*until_ms, scope_.now() + objection_ms);
}

void router::fence(const std::string& by) {
  if (copies_.fenced.code != errc::none) return;
  copies_.heard_ms = 0;
  copies_.fenced = {errc::stale, "this node is fenced, because its key belongs to " + by +
                                     ". Stop this node. To go on with it, and to fence the other one, run `hanse "
                                     "engine resume --take-over` for each durable engine, or restore a backup of it"};
  scope_.observer.troubled("node_fenced", scope_.self, copies_.fenced);
  std::vector<identity> durable;
  for (const auto& e : engines_.all())
    if (e.copy.generation != 0) durable.push_back(e.id);
  for (const auto& id : durable) {
    engines_.find(id)->halt(copies_.fenced);
    (void)remove_engine(id, {});
  }
  for (const auto& [peer, link] : links_) break_link(peer, copies_.fenced);
}

void router::take_over() {
  if (std::exchange(copies_.fenced, {}).code == errc::none) return;
  const incarnation latest{std::max(copies_.own.id, copies_.other.id),
                           std::max(copies_.own.restores, copies_.other.restores)};
  copies_.own = latest.next(scope_.now(), random_.next_u64());
  copies_.own.is_new = false;
  advertise_incarnation(0);
  scope_.observer.troubled("node_fenced", scope_.self, {});
}

/// Anybody can claim that an engine has run here, so this only warns.
void router::check_key(const engine_entry& e) {
  const auto later = copies_.later_keys.find(e.name);
  if (later == copies_.later_keys.end() || !copies_.inherited.contains(e.id)) return;
  scope_.observer.troubled("retired_key", e.id,
                           {errc::stale, "after the backup, an engine " + e.name + " has had the key " +
                                             to_string(later->second) + ", and the restore has brought back " +
                                             to_string(e.id) + ". If that key was retired, run `hanse engine rekey " +
                                             e.name +
                                             "` again, or delete this engine if the other one has moved away"});
}

// --- other nodes ---

/// A node without an incarnation may also be one of release 0.6 or one with an empty disk. Neither is fenced by the
/// advert that it is shown, so it gets a link when it comes again.
bool router::is_replaced(const link_peer& far) {
  const auto& theirs = far.incarnation;
  if (const auto link = links_.find(far.node); link != links_.end()) {
    const auto& linked = link->second.incarnation;
    const bool is_other = linked.id != 0 && linked.id != theirs.id && link->second.life != far.life;
    if (is_other && theirs.id < linked.id) return true;
  }
  const auto* advert = directory_.adverts().node(far.node);
  if (!advert || theirs.id >= incarnation::in(advert->value.protocols).id) return false;
  if (theirs.id != 0) return true;
  std::erase_if(copies_.warned, [this](const auto& entry) { return !directory_.adverts().node(entry.first); });
  auto& [life, since_ms] = copies_.warned[far.node];
  if (std::exchange(life, far.life) != far.life || since_ms == 0) since_ms = scope_.now();
  return scope_.now() < since_ms + second_chance_ms;
}

bool router::refuses_link(link_id id, const receiver& link, const link_peer& far) {
  const bool is_fenced = copies_.fenced.code != errc::none;
  if (!is_fenced && !is_replaced(far)) {
    // After a clock was ahead, two incarnations can have adverts of one version. The later one must then raise its own.
    const auto* advert = directory_.adverts().node(far.node);
    if (advert && incarnation::in(advert->value.protocols).id < far.incarnation.id)
      scope_.out.adverts.push_back({{advert->wire}, {}, far.node, {link}});
    return false;
  }
  copies_.refused_links.insert(id);
  if (!is_fenced) tell_of_successor(far.node, link);
  const error taken{errc::already_exists, "another incarnation of this node has its key; stop this one"};
  scope_.out.close.push_back({id, is_fenced ? copies_.fenced : taken, false});
  return true;
}

/// An earlier copy of a node is back, and gets no link. It must still learn what has replaced it and its durable
/// engines.
void router::tell_of_successor(const identity& node, const receiver& link) {
  const auto& known = directory_.adverts();
  std::vector<bytes> wires;
  for (const auto& engine : known.engines_of(node))
    if (const auto* advert = known.newest_copy(engine); generation_of(advert->value) != 0)
      wires.push_back(advert->wire);
  if (const auto* advert = known.node(node); advert && incarnation::in(advert->value.protocols).id != 0)
    wires.insert(wires.begin(), advert->wire);
  if (!wires.empty()) scope_.out.adverts.push_back({std::move(wires), {}, node, {link}});
}

// --- engines ---

expected<unit> router::check_copy(const engine_entry& e) const {
  if (e.copy.stopped.code != errc::none) return e.copy.stopped;
  if (e.copy.generation != 0 && copies_.fenced.code != errc::none) return copies_.fenced;
  const auto* known = directory_.adverts().newest_copy(e.id);
  if (!known || e.copy.generation == 0) return ok();
  const auto& rival = known->value;
  const auto theirs = generation_of(rival);
  // An engine that moves without its rows may keep its generation. It brings the version of its last advert instead.
  const bool has_ended = known != directory_.adverts().engine(e.id);
  const bool is_twin =
      !has_ended && theirs == e.copy.generation && rival.node != scope_.self && rival.version > e.advert_version;
  if (is_twin || theirs > e.copy.generation) return internal::fenced_by(rival, e.name, e.copy.generation);
  return ok();
}

/// Handles an advert of a running engine that is later than ours, or of a higher generation.
void router::meet_rival(const engine_advert& rival) {
  const auto* e = engines_.find(rival.engine);
  if (e && e->copy.generation == 0 && internal::is_retired(rival)) { // it has no data that two copies could double
    copies_.inherited.insert(e->id);
    scope_.observer.troubled("retired_key", e->id,
                             {errc::stale, e->name + " runs with a key that was retired. Run `hanse engine rekey " +
                                               e->name + "` again, or delete this engine if it has moved away since"});
  }
  if (!e || e->copy.generation == 0) return;
  const auto theirs = generation_of(rival), ours = e->copy.generation;
  if (theirs == ours && rival.node == scope_.self) return; // an earlier life of this node, whose clock was ahead
  const bool goes_on = rival.protocols.empty() || std::is_lt(compare_generations(theirs, ours));
  // A later advert wins back the nodes that compare only versions, and tells a twin of this copy.
  if (goes_on || theirs == ours) advertise(*e, rival.version);
  if (goes_on) return;
  e->halt(internal::fenced_by(rival, e->name, ours));
  (void)remove_engine(rival.engine, {}); // as in a move, so that senders keep their messages for the other copy
}

} // namespace hanse
