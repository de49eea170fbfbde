// See internal/fencing.hpp.
#include "hanse/transport/router/internal/fencing.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/routing/internal/fenced_copies.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

constexpr time_ms unheard_max_ms = 3'000;   ///< how long a restored node waits for its first peer
constexpr time_ms objection_ms = 500;       ///< in which that peer refuses the link, or sends what it knows
constexpr time_ms second_chance_ms = 2'000; ///< a node that dials again after this has not understood the warning
constexpr std::size_t later_keys_max = 1024;

} // namespace

// --- this node ---

void fencing::begin(const incarnation& own, time_ms created_ms, time_ms now) {
  own_ = own;
  created_ms_ = created_ms;
  if (!own_.is_new) return;
  fresh_until_ms_ = now + unheard_max_ms;
  for (const auto& engine : known_.engines_of(self_)) {
    inherited_.insert(engine);
    backup_version_ = std::max(backup_version_, known_.engine(engine)->value.version);
  }
  const auto is_peer = [this](const node_listing& n) { return n.node != self_; };
  if (std::ranges::any_of(known_.nodes(now), is_peer)) heard_ms_ = now + unheard_max_ms; // or nobody could object
}

/// A peer that knows of a rival objects at once.
void fencing::peer_up(time_ms now) {
  for (auto* until_ms : {&heard_ms_, &fresh_until_ms_}) *until_ms = std::min(*until_ms, now + objection_ms);
}

fencing_effects fencing::end_hearing(time_ms now) {
  if (is_unheard(now) || std::exchange(heard_ms_, 0) == 0 || other_.restores < own_.restores) return {};
  // This restore comes after an earlier one of the same backup, so its engines must count both.
  own_.restores = other_.next(0, 0).restores;
  return {.advertise_above = 0};
}

fencing_effects fencing::meet_namesake(const node_advert& other, time_ms now) {
  const auto* advertised = known_.node(self_);
  if (!advertised || is_fenced()) return {};
  const auto theirs = incarnation::in(other.protocols);
  if (theirs.id != own_.id && theirs.id > other_.id) other_ = theirs;
  if (theirs.id == own_.id) return {};
  if (theirs.id < own_.id) // peers compare versions, so the earlier incarnation must not have the later advert
    return other.version >= advertised->value.version ? fencing_effects{other.version} : fencing_effects{};
  // A node that has only just been restored is the later one, whatever the clocks have said. So is a node that has
  // started without data after the other incarnation began.
  if (now < fresh_until_ms_ || theirs.began_ms() < created_ms_) {
    own_.id = theirs.next(now, random_.next_u64()).id;
    return {.advertise_above = other.version};
  }
  heard_ms_ = 0;
  fenced_ = {errc::stale,
             "this node is fenced, because its key belongs to a later restore of it. Stop this node. To go "
             "on with it, and to fence the other one, run `hanse engine resume --take-over` for each "
             "durable engine, or restore a backup of it"};
  return {.stop = fenced_};
}

fencing_effects fencing::take_over(time_ms now) {
  assert_that(is_fenced(), "only a fenced node takes over");
  fenced_ = {};
  const incarnation latest{std::max(own_.id, other_.id), std::max(own_.restores, other_.restores)};
  own_ = latest.next(now, random_.next_u64());
  own_.is_new = false; // its data is not that of a backup
  return {.advertise_above = 0};
}

// --- other nodes ---

fencing::link_verdict fencing::judge_link(link_id id, const link_peer& far, const link_in_use* present, time_ms now) {
  if (is_fenced() || is_replaced(far, present, now)) {
    refused_links_.insert(id);
    if (is_fenced()) return {fenced_, {}};
    return {{errc::already_exists, "another incarnation of this node has its key; stop this one"},
            successors_of(far.node)};
  }
  // After a clock was ahead, two incarnations can have adverts of one version. The later one must then raise its own.
  const auto is_earlier = [&far](const signed_node_advert& advert) {
    return incarnation::in(advert.value.protocols).id < far.incarnation.id;
  };
  if (const auto* advert = known_.node(far.node); advert && is_earlier(*advert)) return {{}, {advert->wire}};
  const auto counted = most_restored_.find(far.node);
  if (counted != most_restored_.end() && is_earlier(counted->second)) return {{}, {counted->second.wire}};
  return {};
}

void fencing::note_restores_of(const identity& peer) {
  const auto restores_in = [](const signed_node_advert& a) { return incarnation::in(a.value.protocols).restores; };
  const auto* advert = known_.node(peer);
  const auto kept = most_restored_.find(peer);
  if (!advert || restores_in(*advert) <= (kept == most_restored_.end() ? 0 : restores_in(kept->second))) return;
  std::erase_if(most_restored_, [this](const auto& entry) { return !known_.node(entry.first); });
  most_restored_.insert_or_assign(peer, *advert);
}

bool fencing::is_replaced(const link_peer& far, const link_in_use* present, time_ms now) {
  const auto theirs = far.incarnation.id;
  // The link of a later incarnation may be here before its advert.
  if (present && present->far.life != far.life && theirs < present->far.incarnation.id) return true;
  const auto* advert = known_.node(far.node);
  if (!advert || theirs >= incarnation::in(advert->value.protocols).id) return false;
  if (theirs != 0) return true;
  // A node without an incarnation may also be one with an empty disk. That one is not fenced by the
  // advert that it is shown, so it gets a link when it comes again.
  std::erase_if(warned_, [this](const auto& entry) { return !known_.node(entry.first); });
  auto& [life, since_ms] = warned_[far.node];
  if (std::exchange(life, far.life) != far.life || since_ms == 0) since_ms = now;
  return now < since_ms + second_chance_ms;
}

std::vector<bytes> fencing::successors_of(const identity& node) const {
  std::vector<bytes> wires;
  if (const auto* advert = known_.node(node); advert && incarnation::in(advert->value.protocols).id != 0)
    wires.push_back(advert->wire);
  for (const auto& engine : known_.engines_of(node))
    if (const auto* advert = known_.newest_copy(engine); generation_of(advert->value) != 0)
      wires.push_back(advert->wire);
  return wires;
}

// --- engines ---

expected<unit> fencing::check_copy(const engine_entry& e) const {
  if (e.copy.stopped.code != errc::none) return e.copy.stopped;
  if (e.copy.generation == 0) return ok(); // it has no data that two copies could double
  if (is_fenced()) return fenced_;
  const auto* newest = known_.newest_copy(e.id);
  if (!newest) return ok();
  const auto& rival = newest->value;
  const auto theirs = generation_of(rival);
  // An engine that moves without its rows may keep its generation. It brings the version of its last advert instead.
  const bool has_ended = newest != known_.engine(e.id);
  const bool is_twin =
      !has_ended && theirs == e.copy.generation && rival.node != self_ && rival.version > e.advert_version;
  if (is_twin || theirs > e.copy.generation) return fenced_by(rival, e.name, e.copy.generation);
  return ok();
}

fencing_effects fencing::meet_rival(const engine_advert& rival, const engine_entry& ours) {
  const auto theirs = generation_of(rival), generation = ours.copy.generation;
  if (generation == 0) { // it has no data that two copies could double, so it goes on
    if (!is_retired(rival)) return {};
    inherited_.insert(ours.id);
    return {.warn = {errc::stale, ours.name + " runs with a key that was retired. Run `hanse engine rekey " +
                                      ours.name + "` again, or delete this engine if it has moved away since"}};
  }
  if (theirs == generation && rival.node == self_) return {}; // an earlier life of this node, whose clock was ahead
  const bool goes_on = rival.protocols.empty() || std::is_lt(compare_generations(theirs, generation));
  fencing_effects fx;
  // A later advert wins back the nodes that compare only versions, and tells a twin of this copy.
  if (goes_on || theirs == generation) fx.advertise_above = rival.version;
  if (!goes_on) fx.stop = fenced_by(rival, ours.name, generation);
  return fx;
}

bool fencing::note_forgotten(const engine_advert& lost) {
  if (lost.version <= backup_version_ || lost.name.empty() || later_keys_.size() >= later_keys_max) return false;
  later_keys_[lost.name] = lost.engine;
  return true;
}

/// Anybody can claim that an engine has run here, so this only warns.
error fencing::check_key(const engine_entry& e) const {
  const auto later = later_keys_.find(e.name);
  if (later == later_keys_.end() || !inherited_.contains(e.id)) return {};
  return {errc::stale, "after the backup, an engine " + e.name + " has had the key " + to_string(later->second) +
                           ", and the restore has brought back " + to_string(e.id) +
                           ". If that key was retired, run `hanse engine rekey " + e.name +
                           "` again, or delete this engine if the other one has moved away"};
}

} // namespace hanse::internal
