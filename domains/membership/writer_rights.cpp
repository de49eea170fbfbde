// What the membership map decides about values that are entries: whose entries count. No clock has a part in that.
#include "hanse/domains/membership/internal/map_scope.hpp"

#include <algorithm>

namespace hanse {

bool membership_map::has_entries() const noexcept {
  return std::any_of(configs_.begin(), configs_.end(),
                     [this](const config_entry& c) { return c.terms.has_entries && records_[c.b].applied; });
}

/// The largest level that may write under the newest advert that is settled, or under a newer one.
member_level membership_map::recording_limit() const {
  member_level limit = level_introducer; // they take over the values of others, even if nobody may write
  for (const auto& c : configs_) {
    if (!records_[c.b].applied) continue;
    limit = std::max(limit, c.terms.permissions.level_max[static_cast<std::size_t>(domain_action::record)]);
    const auto is_repeated_by_introducer = [&](const config_entry& again) {
      return again.hash == c.hash && again.b != c.b && records_[again.b].applied &&
             records_[again.b].rank <= level_introducer && lace_->in_past(c.b, again.b);
    };
    if (std::any_of(configs_.begin(), configs_.end(), is_repeated_by_introducer)) break;
  }
  return limit;
}

bool membership_map::has_unsettled_permission() const {
  const auto limit = recording_limit();
  return limit > level_introducer && !terms().permissions.allows(domain_action::record, limit);
}

/// The worst of its last levels, so that leaving undoes no demotion.
member_level membership_map::level_before_leaving(const key_entry& k) const {
  member_level level = level_introducer;
  if (k.is_named && k.shown.power == level_introducer) return level;
  const auto is_grant = [this](block_index b) { return records_[b].applied && records_[b].kind == map_op_kind::add; };
  for (const auto b : k.ops) {
    const auto replaces_it = [&](block_index later) {
      return later != b && is_grant(later) && lace_->in_past(b, later);
    };
    if (is_grant(b) && std::none_of(k.ops.begin(), k.ops.end(), replaces_it))
      level = std::max(level, records_[b].level);
  }
  return level;
}

bool membership_map::accepts_entries_of(const identity& who) const {
  if (who == owner_) return true;
  const auto index = find_key(who);
  if (index == no_key) return false;
  const auto& k = keys_[index];
  if (k.shown.level != level_none) return std::min(k.shown.level, k.shown.power) <= recording_limit();
  return k.has_departed && !is_expelled(who) && level_before_leaving(k) <= recording_limit();
}

time_ms membership_map::admitted_ms(const identity& who) const noexcept {
  time_ms first = wire_number_max;
  if (const auto k = find_key(who); k != no_key)
    for (const auto b : keys_[k].ops)
      if (records_[b].applied && records_[b].kind == map_op_kind::add) first = std::min(first, records_[b].at_ms);
  return first;
}

time_ms membership_map::founded_ms() const noexcept {
  time_ms first = wire_number_max;
  for (const auto& c : configs_) {
    const auto precedes_it = [&](const config_entry& other) { return other.b != c.b && lace_->in_past(other.b, c.b); };
    if (records_[c.b].applied && std::none_of(configs_.rbegin(), configs_.rend(), precedes_it))
      first = std::min(first, records_[c.b].at_ms);
  }
  return first;
}

bytes membership_map::newest_advert() const {
  return shown_config_ ? value_at(*lace_, shown_config_->b) : bytes{};
}

std::vector<bytes> membership_map::inherited_adverts() const {
  std::vector<bytes> adverts;
  if (inheritances_.empty() || lace_ == nullptr) return adverts;
  scope s{*lace_, records_, no_block, false, {}};
  find_standing(s);
  for (const auto b : inheritances_)
    if (s.has(b) && stands(s, b)) adverts.push_back(value_at(*lace_, b));
  return adverts;
}

bool membership_map::was_admitted_before_inheritance(const identity& who) const {
  const auto k = find_key(who);
  return k != no_key && std::ranges::any_of(keys_[k].ops, [this](block_index b) {
           return records_[b].kind == map_op_kind::add &&
                  std::ranges::any_of(inheritances_, [&](block_index later) { return lace_->in_past(b, later); });
         });
}

} // namespace hanse
