// Finds the expulsions that an introducer has to repeat.
//
// An expulsion cancels no operation of a higher rank than its own. Suppose that Mia had level 3 and was demoted, and
// that Dave, at level 5, has expelled her. On a branch from before her demotion, she still acts with level 3. An
// introducer's expulsion cancels all that she writes from then on. It does not cancel what the introducer has already
// received, so the introducer first undoes the admissions and promotions that Dave had not seen.
#include "hanse/domains/membership/internal/map_scope.hpp"

#include <algorithm>

namespace hanse {

/// Returns the standing Revoke of the highest rank that no Add has followed, or no_block.
block_index membership_map::strongest_expulsion(const scope& s, const key_entry& k) const {
  block_index strongest = no_block;
  for (const auto b : k.cuts) {
    const auto readmits = [&](block_index a) {
      return records_[a].kind == map_op_kind::add && s.has(a) && s.g.in_past(b, a) && stands(s, a);
    };
    if (records_[b].kind != map_op_kind::revoke || !s.has(b) || !stands(s, b) || std::ranges::any_of(k.ops, readmits))
      continue;
    if (strongest == no_block || precedes(s.g, b, strongest)) strongest = b;
  }
  return strongest;
}

/// Whether the member has ever had this level or a smaller one.
bool membership_map::has_held_level(const key_entry& k, member_level level) const {
  return k.is_named || std::ranges::any_of(k.ops, [&](block_index b) {
           return records_[b].applied && records_[b].kind == map_op_kind::add && records_[b].level <= level;
         });
}

/// Whether the target of `expulsion` has written `b`, or a grant from which its author has its level, unseen by the
/// expeller. A checkpoint protects that grant as it protects operations from cuts.
bool membership_map::rests_on_unseen_grant(const scope& s, block_index b, block_index expulsion) const {
  for (auto at = b; at != no_block && records_[at].kind == map_op_kind::add; at = records_[at].authority) {
    const auto protects = [&](block_index c) { return s.has(c) && s.g.in_past(at, c) && !s.g.in_past(expulsion, c); };
    if (records_[at].author == records_[expulsion].key && s.g.concurrent(at, expulsion) &&
        std::ranges::none_of(checkpoints_, protects))
      return true;
  }
  return false;
}

/// Gives each node that has got a level by such a grant the level that the expeller knew. A member whose level comes
/// from somebody else by now keeps it.
void membership_map::undo_unseen_grants(const scope& s, block_index expulsion, std::vector<member_view>& out) const {
  scope known{s.g, records_, expulsion, false, {}};
  find_standing(known);
  const auto is_unseen = [&](block_index b) {
    return s.has(b) && stands(s, b) && rests_on_unseen_grant(s, b, expulsion);
  };
  for (key_index index = 0; index < keys_.size(); ++index) {
    const auto& k = keys_[index];
    if (!std::ranges::any_of(k.ops, is_unseen)) continue;
    const bool is_in = k.shown.level != level_none;
    const auto level = level_in(known, index).level;
    const auto earlier = is_in ? no_block : strongest_expulsion(s, k);
    const bool is_closed = earlier != no_block && records_[earlier].rank <= level_introducer;
    if (is_in ? is_unseen(k.shown.source) && k.shown.level < level : level == level_none && !is_closed)
      out.push_back({std::get<identity>(k.key), level, 0, value_at(s.g, k.shown.value)});
  }
}

std::vector<member_view> membership_map::levels_that_close_old_branches() const {
  std::vector<member_view> out;
  if (lace_ == nullptr) return out;
  scope s{*lace_, records_, no_block, false, {}};
  find_standing(s);
  for (const auto& [name, index] : key_by_name_) {
    const auto* who = std::get_if<identity>(&name);
    if (!who) break;
    const auto& k = keys_[index];
    const auto expulsion = k.shown.level == level_none ? strongest_expulsion(s, k) : no_block;
    if (expulsion == no_block) continue;
    if (const auto rank = records_[expulsion].rank; rank <= level_introducer || !has_held_level(k, rank)) continue;
    undo_unseen_grants(s, expulsion, out);
    out.push_back({*who, level_none, 0, {}});
    break; // these operations may settle other expulsions, too
  }
  return out;
}

} // namespace hanse
