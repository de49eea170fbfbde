// The state of the membership map: how it follows the blocklace and reports changes. membership_map.cpp has the rules.
#include "hanse/domains/membership/membership_map.hpp"

#include "hanse/domains/membership/internal/map_scope.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

const domain_terms default_terms{};

} // namespace

bytes membership_map::value_at(const lace_graph& g, block_index b) const {
  return b == no_block ? bytes{} : to_bytes(value_in(g.payload(b)));
}

void membership_map::mark(key_index k) {
  if (std::exchange(keys_[k].is_dirty, true)) return;
  dirty_.push_back(k);
}

/// Keeps in `live` the Puts that nothing has replaced or removed. They determine the register's value.
void membership_map::fold_text(const scope& s, std::vector<block_index>& live, block_index b) const {
  if (!stands(s, b)) return;
  std::erase_if(live, [&](block_index old) { return s.g.in_past(old, b); });
  if (records_[b].kind == map_op_kind::put) live.push_back(b);
}

block_index membership_map::winner(const lace_graph& g, const std::vector<block_index>& live) const {
  if (live.empty()) return no_block;
  return *std::ranges::max_element(live, {}, [&](block_index b) { return std::pair{g[b].height, g[b].id}; });
}

void membership_map::apply_one(const scope& s, block_index b) {
  const auto& r = records_[b];
  if (r.kind == map_op_kind::configure) {
    for (const auto& c : configs_) // all of them: an old one may have been the newest until now
      for (const auto& i : c.terms.introducers) mark(find_key(i));
  }
  // A block without payload counts as an ack, as it does after a restart. A Put would otherwise return with an empty
  // value once an archive has superseded the operations that replaced it.
  if (r.key == no_key || s.g[b].bare) return;
  mark(r.key);
  if (std::holds_alternative<std::string>(keys_[r.key].key)) fold_text(s, keys_[r.key].live, b);
}

void membership_map::apply(const lace_graph& lace, std::span<const block_index> blocks, map_effects& out) {
  lace_ = &lace;
  state_hash_.reset();
  for (const auto b : blocks) {
    if (records_[b].applied) continue;
    records_[b].applied = true;
    applied_.push_back(b);
  }
  scope s{lace, records_, no_block, false, {}};
  find_standing(s);
  // Operations that stood may be cancelled now, or the other way round. This is rare, so everything is evaluated again.
  const bool is_upset = !potent_.empty() && std::ranges::any_of(blocks, [&](block_index b) {
    const auto& r = records_[b];
    return r.kind == map_op_kind::checkpoint ||
           (r.potent && voids_one(lace, b, [&](block_index o) { return records_[o].applied; }));
  });
  if (is_upset) {
    refold(s);
  } else {
    for (const auto b : blocks) apply_one(s, b);
  }
  report(s, out);
}

void membership_map::refold(const scope& s) {
  for (key_index k = 0; k < keys_.size(); ++k) {
    keys_[k].live.clear();
    mark(k);
  }
  for (const auto b : applied_) apply_one(s, b);
}

// --- changes ---

void membership_map::report(const scope& s, map_effects& out) {
  show_config(s, out);
  std::ranges::sort(dirty_, {}, [&](key_index k) -> const map_key& { return keys_[k].key; });
  for (const auto k : std::exchange(dirty_, {})) {
    keys_[k].is_dirty = false;
    if (std::holds_alternative<identity>(keys_[k].key)) {
      report_member(s, keys_[k], k, out);
    } else {
      report_text(s.g, keys_[k], out);
    }
  }
}

void membership_map::show_config(const scope& s, map_effects& out) {
  const auto* newest = config_in(s);
  if (!newest) {
    shown_config_.reset();
    return;
  }
  if (shown_config_ && shown_config_->hash == newest->hash) return;
  shown_config_ = *newest;
  out.emplace_back(config_changed{newest->terms.version, value_at(s.g, newest->b)});
}

void membership_map::report_member(const scope& s, key_entry& k, key_index index, map_effects& out) {
  const auto& who = std::get<identity>(k.key);
  if (who == owner_) return;
  const auto before = std::exchange(k.shown, level_in(s, index));
  const auto& now = k.shown;
  const auto last = now.level == level_none ? change_in(s, k) : no_block;
  k.has_departed = last != no_block && records_[last].kind == map_op_kind::remove;
  k.has_left = k.has_departed && records_[last].author == index;
  if (before.level == now.level && before.value == now.value) return;
  if (now.level == level_none) {
    --member_count_;
    out.emplace_back(member_removed{who});
    return;
  }
  if (before.level == level_none) {
    ++member_count_;
    out.emplace_back(member_added{who, now.level});
  } else if (before.level != now.level) {
    out.emplace_back(level_changed{who, before.level, now.level});
  }
  if (before.value == now.value) return;
  if (auto value = value_at(s.g, now.value); value != value_at(s.g, before.value))
    out.emplace_back(value_changed{k.key, std::move(value)});
}

void membership_map::report_text(const lace_graph& g, key_entry& k, map_effects& out) {
  const auto before = std::exchange(k.shown_text, winner(g, k.live));
  if (before == k.shown_text) return;
  if (k.shown_text == no_block) {
    out.emplace_back(value_changed{k.key, std::nullopt});
  } else if (auto value = value_at(g, k.shown_text); before == no_block || value != value_at(g, before)) {
    out.emplace_back(value_changed{k.key, std::move(value)});
  }
}

// --- the state ---

member_level membership_map::level_of(const identity& who) const noexcept {
  if (who == owner_) return level_owner;
  const auto k = find_key(who);
  return k == no_key ? level_none : keys_[k].shown.level;
}

std::vector<member_view> membership_map::members() const {
  std::vector<member_view> out;
  for (const auto& [name, k] : key_by_name_) {
    const auto* who = std::get_if<identity>(&name);
    if (!who) break; // members come before all texts
    const auto& shown = keys_[k].shown;
    if (shown.level == level_none) continue;
    const auto since = shown.value != no_block ? shown.value : shown.source;
    out.push_back({*who, shown.level, records_[since].at_ms, value_at(*lace_, shown.value)});
  }
  return out;
}

std::vector<identity> membership_map::member_ids() const {
  std::vector<identity> out;
  for (const auto& [name, k] : key_by_name_) {
    const auto* who = std::get_if<identity>(&name);
    if (!who) break;
    if (keys_[k].shown.level != level_none) out.push_back(*who);
  }
  return out;
}

std::optional<bytes> membership_map::value_of(std::string_view key) const {
  const auto k = find_key(std::string{key});
  if (k == no_key || keys_[k].shown_text == no_block) return std::nullopt;
  return value_at(*lace_, keys_[k].shown_text);
}

std::vector<std::pair<std::string, bytes>> membership_map::registers() const {
  std::vector<std::pair<std::string, bytes>> out;
  for (const auto& [name, k] : key_by_name_)
    if (const auto* text = std::get_if<std::string>(&name); text && keys_[k].shown_text != no_block)
      out.emplace_back(*text, value_at(*lace_, keys_[k].shown_text));
  return out;
}

const domain_terms& membership_map::terms() const noexcept {
  return shown_config_ ? shown_config_->terms : default_terms;
}

digest membership_map::state_hash() const {
  if (state_hash_) return *state_hash_;
  const auto all = members();
  const auto values = registers();
  const auto list = [&](msgpack_writer& out) {
    out.array(3 * all.size());
    for (const auto& m : all) internal::write_values(out, m.member, m.level, m.value);
    out.array(2 * values.size());
    for (const auto& [key, value] : values) internal::write_values(out, key, value);
  };
  msgpack_writer out;
  out.array(4);
  internal::write_values(out, "hanse-map-v1", shown_config_ ? std::optional{shown_config_->hash} : std::nullopt, list);
  return state_hash_.emplace(blake2b_256(out.view()));
}

// --- checkpoints ---

/// Newest first. Those of Hanse 0.1 come last.
std::vector<block_index> membership_map::sorted_checkpoints(bool archived) const {
  std::vector<block_index> all;
  const auto order = [&](block_index c) { return std::tuple{records_[c].version, (*lace_)[c].height, (*lace_)[c].id}; };
  for (auto list : {checkpoints_, checkpoints_0_1_}) {
    std::erase_if(list, [&](block_index c) { return !records_[c].applied || (archived && !records_[c].archived); });
    std::ranges::sort(list, std::greater<>{}, order);
    all.insert(all.end(), list.begin(), list.end());
  }
  return all;
}

block_index membership_map::checkpoint() const noexcept {
  const auto all = sorted_checkpoints(false);
  return all.empty() ? no_block : all.front();
}

block_index membership_map::archived_checkpoint() const noexcept {
  const auto all = archived_checkpoints();
  return all.empty() ? no_block : all.front();
}

std::vector<block_index> membership_map::archived_checkpoints() const {
  return sorted_checkpoints(true);
}

bool membership_map::is_share_used(const lace_graph& lace, block_index last) const {
  return written_since_checkpoint({lace, records_, no_block, false, {}}, last) + block_size_max > map_share_bytes;
}

bool membership_map::is_by_owner(const map_op& op) const {
  const auto signature = decode_message_signature(op.signature);
  return signature && verify(owner_, checkpoint_statement(owner_, op.version, op.past, op.archive), *signature);
}

bool membership_map::is_by_owner_0_1(const map_op& op) const {
  const auto signature = decode_message_signature(op.signature);
  const auto statement = internal::encode_array("hanse-checkpoint-v1", owner_, op.version, op.past, op.archive);
  return signature && verify(owner_, blake2b_256(statement), *signature);
}

std::uint64_t membership_map::checkpoint_version() const noexcept {
  const auto c = checkpoint();
  return c == no_block ? 0 : records_[c].version;
}

/// Nothing can cancel what the checkpoint covers any more, so what is replaced or removed below it stays so.
std::vector<block_index> membership_map::strippable(const lace_graph& lace, block_index c) const {
  if (std::ranges::find(checkpoints_0_1_, c) != checkpoints_0_1_.end()) return {};
  scope s{lace, records_, c, c != no_block, {}};
  find_standing(s);
  std::map<key_index, std::vector<block_index>> live;
  std::vector<block_index> covered;
  for (const auto b : applied_) {
    const auto& r = records_[b];
    if (b == c || lace[b].bare || r.kind == map_op_kind::none || !s.has(b)) continue;
    const bool is_text = r.key != no_key && std::holds_alternative<std::string>(keys_[r.key].key);
    if (is_text) fold_text(s, live[r.key], b);
    if (is_text || r.kind == map_op_kind::ack) covered.push_back(b);
  }
  std::erase_if(covered, [&](block_index b) {
    const auto& r = records_[b];
    if (r.key == no_key) return false;
    return keys_[r.key].shown_text == b || std::ranges::find(live[r.key], b) != live[r.key].end();
  });
  return covered;
}

std::vector<block_index> membership_map::supersede(const lace_graph& lace, std::span<const block_index> blocks,
                                                   map_effects& out) {
  std::vector<block_index> superseded;
  for (const auto b : blocks) {
    auto& r = records_[b];
    if (r.key == no_key || !std::holds_alternative<std::string>(keys_[r.key].key)) continue;
    std::erase(keys_[r.key].live, b);
    mark(std::exchange(r.key, no_key));
    superseded.push_back(b);
  }
  apply(lace, {}, out);
  return superseded;
}

bool membership_map::is_superseded(const std::string& key, block_index b) const {
  const auto k = find_key(key);
  return k != no_key && std::ranges::any_of(keys_[k].ops, [&](block_index op) {
           return records_[op].applied && !(*lace_)[op].bare && lace_->in_past(b, op);
         });
}

bool membership_map::was_member(const identity& who) const noexcept {
  const auto k = find_key(who);
  if (k == no_key || keys_[k].shown.level != level_none) return false;
  return std::ranges::any_of(keys_[k].ops, [&](block_index b) { return records_[b].applied; });
}

bool membership_map::was_ever_expelled(const identity& who) const noexcept {
  const auto k = find_key(who);
  const auto expels = [this](block_index b) { return records_[b].applied && records_[b].kind == map_op_kind::revoke; };
  return k != no_key && std::ranges::any_of(keys_[k].ops, expels);
}

block_index membership_map::removal_of(const identity& who) const noexcept {
  if (!was_member(who)) return no_block;
  const auto newest_of = [&](const std::vector<block_index>& ops, auto&& wanted) {
    block_index newest = no_block;
    for (const auto b : ops)
      if (records_[b].applied && wanted(records_[b].kind) &&
          (newest == no_block || (*lace_)[newest].height < (*lace_)[b].height))
        newest = b;
    return newest;
  };
  const auto own = newest_of(keys_[find_key(who)].ops, [](map_op_kind k) { return k != map_op_kind::add; });
  if (own != no_block) return own;
  return newest_of(potent_, [](map_op_kind) { return true; }); // the member that had admitted it was expelled
}

bool membership_map::is_expelled(const identity& who) const noexcept {
  const auto k = find_key(who);
  if (k == no_key || keys_[k].shown.level != level_none || !lace_) return false;
  return std::ranges::any_of(keys_[k].ops, [&](block_index r) {
    return records_[r].kind == map_op_kind::revoke && records_[r].applied &&
           std::ranges::none_of(keys_[k].ops, [&](block_index a) {
             return records_[a].kind == map_op_kind::add && records_[a].applied && lace_->in_past(r, a);
           });
  });
}

std::vector<identity> membership_map::expelled() const {
  std::vector<identity> out;
  for (const auto& [name, k] : key_by_name_) {
    const auto* who = std::get_if<identity>(&name);
    if (!who) break;
    if (is_expelled(*who)) out.push_back(*who);
  }
  return out;
}

std::string_view membership_map::mark_of_expulsion(const identity& who) const {
  if (!is_expelled(who)) return {};
  const auto& k = keys_[find_key(who)];
  auto adds = k.ops;
  std::erase_if(adds, [this](block_index b) { return records_[b].kind != map_op_kind::add || !records_[b].applied; });
  if (adds.empty() && !k.is_named) return replaced_mark;
  for (const auto mark : {replaced_mark, erased_mark}) { // of concurrent marks, the one that keeps content wins
    const auto is_last_mark = [&](block_index a) {
      return !(*lace_)[a].bare && as_text(value_in(lace_->payload(a))) == mark &&
             std::ranges::none_of(adds, [&](block_index later) { return later != a && lace_->in_past(a, later); });
    };
    if (std::ranges::any_of(adds, is_last_mark)) return mark;
  }
  return {};
}

std::vector<identity> membership_map::departed() const {
  std::vector<identity> out;
  for (const auto& [name, k] : key_by_name_) {
    const auto* who = std::get_if<identity>(&name);
    if (!who) break;
    if (keys_[k].has_departed && !is_expelled(*who)) out.push_back(*who);
  }
  return out;
}

std::vector<identity> membership_map::departed_voluntarily() const {
  auto out = departed();
  std::erase_if(out, [this](const identity& who) { return !keys_[find_key(who)].has_left; });
  return out;
}

std::vector<member_view> membership_map::retired_introducers() const {
  std::vector<member_view> out;
  for (const auto& [name, index] : key_by_name_) {
    const auto* who = std::get_if<identity>(&name);
    if (!who) break;
    if (const auto& k = keys_[index]; k.is_named && k.shown.power < k.shown.level && k.shown.level != level_none)
      out.push_back({*who, k.shown.level, 0, value_at(*lace_, k.shown.value)});
  }
  return out;
}

bool membership_map::is_cancelled(block_index b) const {
  scope s{*lace_, records_, no_block, false, {}};
  find_standing(s);
  return !stands(s, b);
}

block_index membership_map::last_grant(const identity& who) const noexcept {
  const auto k = find_key(who);
  return k == no_key ? no_block : keys_[k].shown.value;
}

} // namespace hanse
