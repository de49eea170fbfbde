// Evaluates the membership map for a set of blocks: which operations stand, who is a member, which blocks are valid.
// membership_state.cpp updates the state when blocks arrive.
#include "hanse/domains/membership/membership_map.hpp"

#include "hanse/domains/membership/internal/map_scope.hpp"

#include <algorithm>

// The rules, which the functions below implement.
//
// A level is *above* another if its number is larger. The owner has level 0, and introducers that the newest advert
// names have level 1. The *newest advert* of a set of blocks is the one with the highest version, then the highest
// hash. It determines the permissions and introducers that apply in that set. An advert is in the past of a block if a
// Configure with it is.
//
// A member may write a block if the table in map_op.cpp allows it in the state of the block's past. In addition, the
// headers and payloads of its blocks that no checkpoint in that past covers must fit its quota.
//
// The state is defined for any set S of blocks that contains the pasts of its blocks. A node's current state is that of
// all blocks that it has accepted.
//
// Terms:
//
// - The rank of an operation is its author's level in the operation's past. A Configure that names its author as
//   introducer has at most rank 1, unless a standing cut other than a Remove has the same advert in its past.
// - The limit of an operation is the largest level that could have written it there.
// - The authority of an operation is the Add or Configure that gave its author the level.
// - The height of a block is 1 + the largest height among the blocks that it points at.
// - The power of a member in S is the level that its key can still use, if only on old branches. It is 1 if an advert
//   in S names the member as introducer and no standing cut other than a Remove has the newest advert in its past.
//   Otherwise it is the level of the last change if that is an Add, else the smallest level that an Add in S gave the
//   member, else 255.
// - A cut takes power away from a member, its target. Cuts are a Revoke, which leaves level 255 (none); a Remove of a
//   member, which leaves level 254; and an Add whose level is above the member's power in the Add's past.
//
// Which operations stand:
//
// - A cut C cancels an operation o that its target wrote iff
//   - C and o are concurrent,
//   - C's rank is at most o's,
//   - the level that C leaves is above o's limit,
//   - if o is a cut too, C comes first by (rank, Removes before others, height, id), and
//   - no checkpoint in S has o in its past but not C.
// - An operation stands in S iff no standing cut in S cancels it and its authority stands. This is well-founded,
//   because only earlier cuts can cancel a cut, and an authority has a smaller rank than the operations that it
//   authorises.
//
// Members and registers:
//
// - A standing Add is overruled if a concurrent standing Add, Remove or Revoke of the same member wins over it by the
//   rules below and leaves a larger level.
// - The last change of a member in S is the standing Add, Remove or Revoke of it that is not overruled and in the past
//   of no other such operation. If there are several, the first of these rules that decides applies:
//   1. The smallest rank wins.
//   2. A Revoke or an Add that is a cut wins over another Add, and that wins over a Remove.
//   3. Among cuts other than Removes, the one that leaves the larger level wins.
//   4. The largest (height, id) wins.
// - An introducer that the newest advert names has level 1, unless a standing cut other than a Remove has that advert
//   in its past, or a standing Remove of it has every Configure of that advert in its past.
// - Everybody else has the level of the last change if that is an Add. A node that only an older advert names, and that
//   has no last change, has the join level. All others are not members.
// - A register has the value of the standing Put with the largest (height, id) among those that are in the past of no
//   other standing Put or Remove of the same key.
//
// In p2panda-auth, two managers that remove each other are both out. In Hanse, one decision wins. Matrix orders
// conflicting decisions by power level and then by clock. iroh-docs and Willow keep the newest entry of each key and
// author, as Hanse does, but let a later erasure remove a value that it has not seen.

namespace hanse {

namespace {

constexpr std::size_t read_adverts_max = 64; ///< adverts whose verification is remembered

} // namespace

membership_map::membership_map(const identity& owner, advert_judge adverts)
    : owner_(owner), adverts_(std::move(adverts)) {}

membership_map::key_index membership_map::find_key(const map_key& key) const noexcept {
  const auto found = key_by_name_.find(key);
  return found == key_by_name_.end() ? no_key : found->second;
}

membership_map::key_index membership_map::intern(const map_key& key) {
  const auto [found, is_new] = key_by_name_.try_emplace(key, static_cast<key_index>(keys_.size()));
  if (is_new) keys_.emplace_back().key = key;
  return found->second;
}

// --- what stands ---

/// The order in which cuts are evaluated: by rank, then Removes first, then by height and id.
bool membership_map::precedes(const lace_graph& g, block_index cut, block_index other) const {
  const auto order = [&](block_index b) {
    return std::tuple{records_[b].rank, records_[b].kind != map_op_kind::remove, g[b].height, g[b].id};
  };
  return order(cut) < order(other);
}

/// Whether `cut`, if it stands, cancels `o`. This requires that its target wrote `o` concurrently, that `o` has no
/// higher rank than the cut, and that the level which the cut leaves does not allow `o`. If `o` is a cut itself, `cut`
/// must precede it.
bool membership_map::could_void(const lace_graph& g, block_index cut, block_index o) const {
  const auto& c = records_[cut];
  const auto& other = records_[o];
  if (other.author != c.key || c.rank > other.rank || c.level <= other.limit) return false;
  return g.concurrent(cut, o) && (!other.cuts || precedes(g, cut, o));
}

bool membership_map::is_voided(const scope& s, block_index o) const {
  if (s.standing.empty() || records_[o].author == no_key) return false;
  for (const auto c : keys_[records_[o].author].cuts) {
    if (!s.standing.contains(c) || !could_void(s.g, c, o)) continue;
    const bool is_covered = std::ranges::any_of(
        checkpoints_, [&](block_index cp) { return s.has(cp) && s.g.in_past(o, cp) && !s.g.in_past(c, cp); });
    if (!is_covered) return true;
  }
  return false;
}

/// An authority has a smaller level than what it authorises, so this ends after at most 255 steps.
bool membership_map::stands(const scope& s, block_index o) const {
  if (s.standing.empty()) return true;
  for (auto at = o; at != no_block && records_[at].kind != map_op_kind::configure; at = records_[at].authority)
    if (is_voided(s, at)) return false;
  return true;
}

/// Only earlier cuts can cancel a cut, or an Add that it rests on, so one pass in this order is enough.
void membership_map::find_standing(scope& s) const {
  for (const auto c : potent_)
    if (s.has(c) && stands(s, c)) s.standing.insert(c);
}

// --- who is a member ---

const membership_map::config_entry* membership_map::config_in(const scope& s) const {
  const auto found = std::ranges::find_if(configs_, [&](const config_entry& c) { return s.has(c.b); });
  return found == configs_.end() ? nullptr : &*found;
}

bool membership_map::is_under_0_1(const scope& s) const {
  const auto* config = config_in(s);
  return config && config->terms.is_of_0_1;
}

bool membership_map::has_entries_in(const scope& s) const {
  return std::ranges::any_of(configs_, [&](const config_entry& c) { return c.terms.has_entries && s.has(c.b); });
}

/// Decides between two concurrent changes of a member. The higher rank wins. Between equal ranks, a cut wins over an
/// Add, and an Add over leaving. Of two cuts, the one that leaves less power wins. Otherwise the later change does.
bool membership_map::prevails(const lace_graph& g, block_index change, block_index other) const {
  const auto weight = [&](block_index b) {
    const auto& r = records_[b];
    const int kind = r.kind == map_op_kind::remove ? 2 : r.cuts ? 0 : 1;
    return std::tuple{r.rank, kind, kind == 0 ? level_none - r.level : 0};
  };
  if (weight(change) != weight(other)) return weight(change) < weight(other);
  return std::pair{g[change].height, g[change].id} > std::pair{g[other].height, g[other].id};
}

/// The standing change that counts for a member. A change replaces all earlier ones in its past. An Add does not count
/// if it gives more power than a concurrent change that prevails over it. This holds also if others have changed the
/// member since: otherwise, a member of low rank could undo a demotion by expelling its target.
block_index membership_map::change_in(const scope& s, const key_entry& k) const {
  std::vector<block_index> standing, last;
  std::ranges::copy_if(k.ops, std::back_inserter(standing), [&](block_index b) { return s.has(b) && stands(s, b); });
  const auto overrules = [&](block_index x, block_index add) {
    return x != no_block && records_[x].level > records_[add].level && !s.g.in_past(x, add) && !s.g.in_past(add, x) &&
           prevails(s.g, x, add);
  };
  block_index ruling = no_block; // it often overrules the earlier Adds of the same member, too
  for (auto i = standing.rbegin(); i != standing.rend(); ++i) { // no change comes after one that builds on it
    const auto b = *i;
    if (std::ranges::any_of(last, [&](block_index later) { return s.g.in_past(b, later); })) continue;
    if (records_[b].kind == map_op_kind::add && !overrules(ruling, b)) {
      const auto found = std::ranges::find_if(standing, [&](block_index x) { return overrules(x, b); });
      ruling = found == standing.end() ? no_block : *found;
    }
    if (records_[b].kind != map_op_kind::add || ruling == no_block) last.push_back(b);
  }
  if (last.empty()) return no_block;
  return *std::ranges::min_element(last, [&](block_index x, block_index y) { return prevails(s.g, x, y); });
}

template <class F>
bool membership_map::any_configure(const scope& s, const digest& advert, F&& wanted) const {
  return std::ranges::any_of(configs_,
                             [&](const config_entry& c) { return c.hash == advert && s.has(c.b) && wanted(c.b); });
}

/// Whether somebody who knew this advert took power away from an introducer that it names. Writing the same advert
/// again does not restore that power, but a newer advert of the owner does.
bool membership_map::is_dismissed(const scope& s, const key_entry& k, const digest& advert) const {
  return std::ranges::any_of(k.cuts, [&](block_index c) {
    return records_[c].kind != map_op_kind::remove && s.has(c) &&
           any_configure(s, advert, [&](block_index a) { return s.g.in_past(a, c); }) && stands(s, c);
  });
}

/// Introducers of the newest advert have level 1. For others, the last change counts. A former introducer without any
/// change is an ordinary member.
membership_map::standing_level membership_map::level_in(const scope& s, key_index k) const {
  standing_level out;
  if (k == no_key) return out;
  const auto& key = keys_[k];
  const auto& who = std::get<identity>(key.key);
  if (who == owner_) return {level_owner, level_owner, no_block, no_block};
  const auto last = change_in(s, key);
  if (last != no_block && records_[last].kind == map_op_kind::add) {
    out = {records_[last].level, records_[last].level, last, last};
  } else { // a former member may still use its old power on an old branch
    for (const auto b : key.ops)
      if (records_[b].kind == map_op_kind::add && s.has(b)) out.power = std::min(out.power, records_[b].level);
  }
  const auto* newest = key.is_named ? config_in(s) : nullptr;
  if (!newest) return out;
  const auto names_it = [&](const config_entry& c) {
    return std::ranges::find(c.terms.introducers, who) != c.terms.introducers.end();
  };
  const bool is_named = names_it(*newest);
  const bool was_named =
      std::ranges::any_of(configs_, [&](const config_entry& c) { return s.has(c.b) && names_it(c); });
  if (!was_named || is_dismissed(s, key, newest->hash)) return out;
  out.power = level_introducer;
  const bool has_left = std::ranges::any_of(key.ops, [&](block_index d) {
    return records_[d].kind == map_op_kind::remove && s.has(d) && stands(s, d) &&
           !any_configure(s, newest->hash, [&](block_index c) { return !s.g.in_past(c, d); });
  });
  if (is_named && !has_left) out.level = level_introducer, out.source = newest->b;
  if (!is_named && last == no_block) out.level = newest->terms.join_level, out.source = newest->b;
  return out;
}

// --- what is valid ---

const std::optional<domain_terms>& membership_map::terms_of(byte_view signed_advert, const digest& hash) {
  if (const auto known = read_adverts_.find(hash); known != read_adverts_.end()) return known->second;
  if (read_adverts_.size() >= read_adverts_max) read_adverts_.clear();
  return read_adverts_.emplace(hash, adverts_(signed_advert)).first->second;
}

/// The lowest rank that may write `op` here; -1: nobody.
int membership_map::limit_of(const scope& s, const map_op& op, const identity& author) const {
  const auto* config = config_in(s);
  const auto allowed = config ? config->terms.permissions : permissions{};
  const auto lowest = [&](domain_action a) { return int{allowed.level_max[static_cast<std::size_t>(a)]}; };
  const auto* member = std::get_if<identity>(&op.key);
  switch (op.kind) {
  case map_op_kind::add: // level_none exceeds all levels
    if (*member == owner_) return -1;
    return std::min({lowest(domain_action::admit), op.level - 1, level_in(s, find_key(op.key)).level - 1});
  case map_op_kind::put:
    return lowest(domain_action::record);
  case map_op_kind::remove:
  case map_op_kind::revoke: {
    if (!member) return lowest(domain_action::record);
    if (op.kind == map_op_kind::remove && *member == author) return level_lowest; // leaving
    const auto now = level_in(s, find_key(op.key)).level;
    if (now != level_none) return std::min(lowest(domain_action::expel), now - 1);
    const bool bars_stranger = op.kind == map_op_kind::revoke && has_entries_in(s); // as a successor does
    return bars_stranger ? std::min(lowest(domain_action::expel), int{level_introducer}) : -1;
  }
  case map_op_kind::inherit:
    return has_entries_in(s) ? level_introducer : -1;
  default:
    return level_lowest;
  }
}

std::uint64_t membership_map::charge_of(const lace_graph& g, block_index b) {
  return std::max<std::uint64_t>(g[b].size, map_op_bytes_min);
}

/// The bytes that the chain ending in `last` has added since the last checkpoint that its author knew.
std::uint64_t membership_map::written_since_checkpoint(const scope& s, block_index last) const {
  if (last == no_block) return 0;
  std::uint64_t covered = 0;
  for (const auto c : checkpoints_) {
    if (!s.has(c)) continue;
    for (auto at = last; at != no_block; at = s.g[s.g.lane(s.g[at].lane).front()].self_prev) {
      const auto known = std::min(s.g[c].past.get(s.g[at].lane), s.g[at].place);
      if (known == 0) continue; // the chain goes on in the lane that it forked from
      covered = std::max(covered, records_[s.g.lane(s.g[at].lane)[known - 1]].written);
      break;
    }
  }
  return records_[last].written - covered;
}

bool membership_map::allows(const lace_graph& lace, block_index b, byte_view payload, bool bare) {
  if (records_.size() <= b) records_.resize(std::max<std::size_t>(lace.slots(), b + std::size_t{1}));
  records_[b] = record{};
  scope s{lace, records_, b, false, {}};
  find_standing(s);
  if (bare) return allows_in(s, b, ack_op(0));
  return allows_in(s, b, decode_map_op(payload, [&](const identity& who) { return find_key(who) != no_key; }));
}

bool membership_map::allows_in(const scope& s, block_index b, const expected<map_op>& op) {
  if (!op) return false;
  const auto& author = s.g.creator(b);
  const auto key = find_key(author);
  auto acts = level_in(s, key);
  if (author == owner_) acts.level = level_owner;
  std::optional<config_entry> config;
  if (op->kind == map_op_kind::configure) {
    const auto hash = blake2b_256(op->value);
    const auto& terms = terms_of(op->value, hash);
    if (!terms) return false;
    config = {*terms, hash, b};
    const bool is_named = std::ranges::find(terms->introducers, author) != terms->introducers.end();
    if (is_named && (key == no_key || !is_dismissed(s, keys_[key], hash)))
      acts.level = std::min(acts.level, level_introducer); // an advert authorises the introducers that it names
  }
  const auto limit = limit_of(s, *op, author); // always below level_none
  if (acts.level > limit) return false;
  const auto before = s.g[b].self_prev;
  const bool leaves = op->kind == map_op_kind::remove && op->key == map_key{author};
  if (acts.level > level_introducer && !leaves && !is_under_0_1(s) &&
      written_since_checkpoint(s, before) + charge_of(s.g, b) > map_share_bytes)
    return false;
  if (op->kind == map_op_kind::checkpoint && is_under_0_1(s) && is_by_owner_0_1(*op)) {
    checkpoints_0_1_.push_back(b);
  } else if (op->kind == map_op_kind::checkpoint) {
    // otherwise the signature could be used again elsewhere
    if (op->past != s.g.past_name(b) || !is_by_owner(*op)) return false;
    checkpoints_.push_back(b);
  }
  auto& r = records_[b];
  r.kind = op->kind;
  r.rank = acts.level;
  r.limit = static_cast<member_level>(limit);
  if (op->kind == map_op_kind::add) {
    r.level = op->level;
    r.cuts = op->level > level_in(s, find_key(op->key)).power;
  }
  if (op->kind == map_op_kind::revoke) r.cuts = true;
  if (op->kind == map_op_kind::remove && std::holds_alternative<identity>(op->key)) {
    r.cuts = true;
    r.level = level_lowest; // a member that leaves keeps its values, but nothing that needs a higher rank
  }
  r.authority = acts.source;
  r.at_ms = op->at_ms;
  r.version = op->version;
  r.written = charge_of(s.g, b) + (before == no_block ? 0 : records_[before].written);
  r.archived = !op->archive.empty();
  if (config) {
    const auto order = [](const config_entry& c) { return std::pair{c.terms.version, c.hash}; };
    const auto at = std::ranges::find_if(configs_, [&](const config_entry& c) { return order(c) <= order(*config); });
    for (const auto& i : config->terms.introducers) keys_[intern(i)].is_named = true;
    configs_.insert(at, *std::move(config));
  }
  enlist(s.g, b, *op);
  return true;
}

// --- what is placed ---

void membership_map::enlist(const lace_graph& g, block_index b, const map_op& op) {
  auto& r = records_[b];
  r.author = intern(g.creator(b));
  if (op.kind == map_op_kind::configure || op.kind == map_op_kind::ack || op.kind == map_op_kind::checkpoint) return;
  if (op.kind == map_op_kind::inherit) {
    inheritances_.push_back(b);
    return note_potent(g, b);
  }
  r.key = intern(op.key);
  keys_[r.key].ops.push_back(b);
  if (r.cuts) keys_[r.key].cuts.push_back(b);
  note_potent(g, b);
}

void membership_map::make_potent(const lace_graph& g, block_index cut) {
  if (std::exchange(records_[cut].potent, true)) return;
  const auto at = std::ranges::find_if(potent_, [&](block_index p) { return precedes(g, cut, p); });
  potent_.insert(at, cut);
}

/// Finds the cuts that could cancel something placed. Only these are evaluated; most cuts never cancel anything.
void membership_map::note_potent(const lace_graph& g, block_index b) {
  for (const auto c : keys_[records_[b].author].cuts)
    if (could_void(g, c, b)) make_potent(g, c);
  if (records_[b].cuts && voids_one(g, b, [](block_index) { return true; })) make_potent(g, b);
}

void membership_map::forget(block_index b) {
  if (b >= records_.size()) return; // an ill-formed block has no record
  auto& r = records_[b];
  if (r.key != no_key) {
    std::erase(keys_[r.key].ops, b);
    std::erase(keys_[r.key].cuts, b);
  }
  if (r.potent) std::erase(potent_, b);
  std::erase(checkpoints_, b);
  std::erase(checkpoints_0_1_, b);
  std::erase(inheritances_, b);
  std::erase_if(configs_, [&](const config_entry& c) { return c.b == b; });
  r = record{};
}

} // namespace hanse
