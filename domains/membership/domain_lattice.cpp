// domain_lattice: connects blocklace, map and exchange. Checkpoints are in lattice_checkpoints.cpp.
#include "hanse/domains/membership/domain_lattice.hpp"

#include "hanse/domains/membership/internal/bounded_lattice.hpp"
#include "hanse/domains/values/internal/shared_values.hpp"
#include "hanse/protocols/dissemination/dissemination.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::uint32_t compare_ms_min = 100;
constexpr std::uint32_t compare_ms_max = 3'600'000;

expected<std::unique_ptr<membership_protocol>> make_lattice(const membership_setup& setup,
                                                            const protocol_parameters& parameters, lattice_config c) {
  param_reader in{parameters};
  in.number("archive_blocks", 1, 1'000'000, c.sync.archive_blocks);
  in.number("busy_ms", compare_ms_min, compare_ms_max, c.sync.busy_ms);
  in.number("idle_ms", compare_ms_min, compare_ms_max, c.sync.idle_ms);
  HANSE_CHECK(in.finish());
  if (setup.is_new) c.lace.tip_answers_min = 1;
  c.clock_lead_ms = setup.clock_lead_ms;
  c.value_memory = setup.value_memory;
  return std::unique_ptr<membership_protocol>{
      std::make_unique<domain_lattice>(setup.domain, setup.own, setup.adverts, setup.random, c)};
}

/// Returns the members whose levels this node has overridden, with these levels. A new introducer admits members before
/// it can fetch the history from them, and that admission may prevail over the level that the member had.
std::vector<member_view> lost_levels(const membership_map& map, const blocklace& lace) {
  if (map.retired_introducers().empty()) return {};
  const auto& g = lace.graph();
  std::map<identity, std::vector<block_index>> changes; // of each member, in causal order
  for (const auto b : lace.accepted()) {
    if (g[b].bare) continue;
    const auto op = decode_map_op(g.payload(b));
    if (const auto* member = op ? std::get_if<identity>(&op->key) : nullptr) changes[*member].push_back(b);
  }
  std::vector<member_view> lost;
  for (auto& m : map.members()) {
    const auto admission = map.last_grant(m.member);
    if (admission == no_block || g.creator(admission) != lace.self() || m.level != map.terms().join_level) continue;
    auto& others = changes[m.member];
    std::erase(others, admission);
    if (others.empty()) continue;
    const auto last = others.back();
    const auto was_unknown = [&](block_index b) {
      return !g.in_past(b, admission) && (b == last || g.in_past(b, last));
    };
    const auto op = *decode_map_op(g.payload(last));
    const bool is_other_level = op.kind == map_op_kind::add && op.level != m.level && !map.is_cancelled(last);
    if (is_other_level && std::ranges::all_of(others, was_unknown))
      lost.push_back({m.member, op.level, 0, std::move(m.value)});
  }
  return lost;
}

} // namespace

expected<std::unique_ptr<membership_protocol>> make_blocklace_membership(const membership_setup& setup,
                                                                         const protocol_parameters& parameters) {
  return make_lattice(setup, parameters, {});
}

membership_factory internal::with_waiting_blocks_within(membership_factory factory, std::size_t bytes_max) {
  lattice_config c;
  const auto* function = factory.target<decltype(&make_blocklace_membership)>();
  if (!function || *function != &make_blocklace_membership || bytes_max >= c.lace.pending_bytes_max) return factory;
  c.lace.pending_max = c.lace.pending_max * bytes_max / c.lace.pending_bytes_max;
  c.lace.pending_bytes_max = bytes_max;
  return [c](const membership_setup& setup, const protocol_parameters& parameters) {
    return make_lattice(setup, parameters, c);
  };
}

domain_lattice::domain_lattice(const identity& domain, const key_pair& own, advert_judge adverts, random_source& random,
                               const lattice_config& config)
    : map_(domain, std::move(adverts)), lace_(domain, own, map_, config.lace), sync_(lace_, random, config.sync),
      values_(std::make_unique<internal::shared_values>(domain, own, map_, sync_, random, config)), config_(config) {
  sync_.on_compare = [this](const identity& peer) { values_->compare(peer); };
}

domain_lattice::~domain_lattice() = default;

expected<unit> domain_lattice::restore(byte_view key, byte_view value) {
  return internal::shared_values::owns_row(key) ? values_->restore(key, value) : lace_.restore(key, value);
}

void domain_lattice::start(time_ms now, membership_effects& out) {
  lace_.start(false, lace_effects_);
  perform(now, out);
  update_peers();
  values_->start(now);
  values_->flush(now, out);
  if (map_.level_of(lace_.self()) <= level_introducer && !map_.retired_introducers().empty())
    sync_.note_arrival(true, now); // it may have stopped while it was fetching the history
  confirm_by_ = now + config_.confirm_ms;
  const bool is_alone = contacts_.empty() && map_.member_count() <= (map_.is_member(lace_.self()) ? 1U : 0U);
  if (is_alone) assume_current(now, out);
}

void domain_lattice::assume_current(time_ms now, membership_effects& out) {
  confirm_by_ = 0;
  values_->assume_current();
  lace_.assume_current(lace_effects_);
  perform(now, out);
}

/// After a start, the node waits for the values of others as it waits for its own newest block.
bool domain_lattice::may_write() const {
  return lace_.may_write() && (confirm_by_ == 0 || !map_.has_entries());
}

bool domain_lattice::has_current_values() const {
  return !map_.has_entries() || values_->is_current();
}

std::optional<bytes> domain_lattice::value_of(std::string_view key) const {
  return values_->value_of(key);
}

std::string domain_lattice::lacks() const {
  const bool is_known = map_.is_member(lace_.self()) || map_.was_member(lace_.self());
  if (!is_known && misses_archive_)
    return "the domain's history, because no member that it can reach has the archive of the last checkpoint; the "
           "owner makes a new one by `hanse domain checkpoint`";
  const bool lacks_registers = !map_.has_entries() && map_.is_member(lace_.self()) && !values_->has_joined();
  if (!is_known || lacks_registers) return "the domain's history, which it fetches from any member that it can reach";
  if (!values_->has_joined() && values_->early() > 0)
    return "values that are dated ahead of its clock; correct that clock, or start an introducer and another member "
           "that has these values";
  if (map_.has_entries() && !values_->has_joined())
    return "the domain's values, which it fetches from any member that it can reach";
  return {};
}

void domain_lattice::add_contact(const identity& node) {
  contacts_.insert(node);
  update_peers();
}

void domain_lattice::update_peers() {
  std::vector<identity> peers(contacts_.begin(), contacts_.end());
  for (const auto& m : map_.member_ids()) peers.push_back(m);
  sync_.set_peers(std::move(peers));
}

void domain_lattice::flush(membership_effects& out) {
  for (auto& m : std::exchange(send_, {})) out.emplace_back(std::move(m));
}

void domain_lattice::note(map_effects&& changes, membership_effects& out) {
  bool is_other_membership = false;
  for (auto& c : changes) {
    is_other_membership |= std::holds_alternative<member_added>(c) || std::holds_alternative<member_removed>(c);
    if (const auto* gone = std::get_if<member_removed>(&c)) contacts_.erase(gone->member);
    std::visit([&](auto& change) { out.emplace_back(std::move(change)); }, c);
  }
  if (is_other_membership) update_peers();
}

void domain_lattice::perform(time_ms now, membership_effects& out, bool is_own_block) {
  membership_effects effects;
  bool has_new_blocks = false;
  for (auto& e : std::exchange(lace_effects_, {}))
    std::visit(overloaded{
                   [&](lace_publish& p) { sync_.publish(p, now, send_); },
                   [&](lace_missing& m) { sync_.missing(m, now, send_); },
                   [&](lace_accepted& a) {
                     map_effects changes;
                     map_.apply(lace_.graph(), a.blocks, changes);
                     note(std::move(changes), effects);
                     sync_.changed(now);
                     has_new_blocks = true;
                   },
                   [&](auto& other) { effects.emplace_back(std::move(other)); },
               },
               e);
  begin_values(is_own_block, now);
  if (has_new_blocks) follow_values(effects, is_own_block, now);
  if (map_.has_entries() && values_->has_compared() && lace_.is_confirmed()) confirm_by_ = 0;
  values_->flush(now, out); // first, so that no block is stored or sent without the entries that it has caused
  std::ranges::move(effects, std::back_inserter(out));
  flush(out);
  follow_checkpoint();
}

/// There are no values to fetch if this node has just founded the domain, or has its whole history in the old form.
void domain_lattice::begin_values(bool is_own_block, time_ms now) {
  if (!map_.has_entries()) {
    if (map_.is_member(lace_.self()) && !sync_.is_amid_history(now)) values_->begin_with_map();
  } else if (is_own_block && !values_->has_joined() && lace_.graph().creators() == 1) {
    values_->assume_current();
  }
}

bool domain_lattice::has_unreported_changes() const {
  return values_->has_unreported_changes();
}

/// Tells the values of new blocks, and removes the changes of registers that entries hide.
void domain_lattice::follow_values(membership_effects& changes, bool is_own_block, time_ms now) {
  const auto is_advert = [](const membership_effect& e) { return std::holds_alternative<config_changed>(e); };
  if (!is_own_block && std::ranges::any_of(changes, is_advert)) values_->doubt(now);
  values_->follow_map(is_own_block, now);
  std::erase_if(changes, [this](const membership_effect& e) {
    const auto* change = std::get_if<value_changed>(&e);
    const auto* key = change ? std::get_if<std::string>(&change->key) : nullptr;
    return key && values_->decides(*key);
  });
}

expected<unit> domain_lattice::receive(const identity& from, byte_view body, time_ms now, membership_effects& out) {
  if (!map_.is_member(from) && !contacts_.contains(from) && (from != witness_ || map_.was_member(from))) {
    const auto why = map_.removal_of(from);
    if (why == no_block) return hear_stranger(from, body, now, out);
    if (internal::is_value_message(body)) return ok(); // it does not know yet that it was removed
    auto informed = sync_.inform(from, body, why, now, send_);
    flush(out);
    return informed;
  }
  const auto blocks_before = lace_.accepted().size();
  auto result = internal::is_value_message(body) ? values_->receive(from, body, now)
                                                 : sync_.receive(from, body, now, send_, lace_effects_);
  flush(out);
  perform(now, out);
  if (lace_.accepted().size() > blocks_before && !has_current_values()) {
    values_->compare(from);
    values_->flush(now, out);
  }
  compare_with_former_strangers(now, out);
  if (const auto offer = sync_.take_offer()) consider(*offer, now, out);
  return result;
}

/// An introducer that has lost its disk takes all members for strangers. So it asks a stranger for a block of its own.
/// A block that it has forgotten proves that there is a history, which it then fetches from that node.
expected<unit> domain_lattice::hear_stranger(const identity& from, byte_view body, time_ms now,
                                             membership_effects& out) {
  const bool knows_only_itself = lace_.graph().creators() == 1 && map_.level_of(lace_.self()) <= level_introducer;
  if (knows_only_itself && strangers_.size() < internal::value_peers_waiting_max)
    strangers_.emplace(from, map_.founded_ms());
  if (!knows_only_itself || !sync_.shows_forgotten_block(from, body, send_)) {
    flush(out);
    return error{errc::permission_denied, "not a member of the domain"};
  }
  witness_ = from;
  peer_up(from, now, out);
  return ok();
}

/// A new introducer may get the history from a member that is far behind, such as one that has not heard of its own
/// expulsion. The members that have spoken to it meanwhile are up and may know more. So it takes power from nobody
/// until it has compared with them, because that would cancel what only they have seen.
void domain_lattice::compare_with_former_strangers(time_ms now, membership_effects& out) {
  std::erase_if(strangers_, [&](const auto& stranger) {
    const auto& [node, founded_ms] = stranger;
    if (!map_.is_member(node) || map_.founded_ms() >= founded_ms) return false;
    values_->await(node, now + config_.confirm_ms);
    peer_up(node, now, out);
    return true;
  });
}

void domain_lattice::peer_up(const identity& peer, time_ms now, membership_effects& out) {
  sync_.compare(peer, now, send_);
  flush(out);
  values_->flush(now, out);
}

void domain_lattice::persisted(std::uint64_t token, time_ms now, membership_effects& out) {
  lace_.persisted(token, lace_effects_);
  perform(now, out);
}

void domain_lattice::tick(time_ms now, membership_effects& out) {
  sync_.tick(now, send_);
  flush(out);
  if (!lace_.is_confirmed() && now >= confirm_by_) lace_.end_wait(lace_effects_);
  if (now >= confirm_by_) confirm_by_ = 0;
  values_->tick(now);
  perform(now, out);
  archive_step(now, out);
  compare_with_former_strangers(now, out);
  keep_archive(now, out);
  erase_again(now, out);
  settle_introducers(now, out);
}

/// Writes a demotion for every introducer that a newer advert left out. This cancels what they do on branches that have
/// not seen that advert. A narrower permission to write is recorded in the same way.
void domain_lattice::settle_introducers(time_ms now, membership_effects& out) {
  if (map_.level_of(lace_.self()) > level_introducer || !may_write() || !has_current_values()) return;
  if (lacks_history(now)) return; // a demotion would cancel the rest
  if (map_.has_entries() && map_.has_unsettled_permission()) (void)configure(map_.newest_advert(), now, out);
  if (!map_.may(lace_.self(), domain_action::admit)) return;
  restore_levels(now, out);
  for (auto& m : map_.retired_introducers()) (void)admit(m.member, m.level, std::move(m.value), now, out);
  if (map_.may(lace_.self(), domain_action::expel)) (void)close_old_branches(now, out); // the next tick tries again
}

/// Repeats an expulsion that is too weak for the rank that its target once had; see old_branches.cpp.
expected<unit> domain_lattice::close_old_branches(time_ms now, membership_effects& out) {
  for (auto& m : map_.levels_that_close_old_branches()) {
    HANSE_CHECK(check_caught_up(now));
    if (m.level != level_none) {
      HANSE_CHECK(admit(m.member, m.level, std::move(m.value), now, out));
      continue;
    }
    if (!map_.is_member(m.member) && !map_.has_entries()) { // the old form can expel only members
      HANSE_CHECK(admit(m.member, level_lowest, to_bytes(map_.mark_of_expulsion(m.member)), now, out));
    }
    HANSE_CHECK(expel(m.member, now, out));
  }
  return ok();
}

expected<unit> domain_lattice::put(std::string key, bytes value, time_ms now, membership_effects& out) {
  auto written = gather(std::move(key), std::move(value), now, out);
  end_gathering(now, out);
  return written;
}

expected<unit> domain_lattice::erase(const std::string& key, time_ms now, membership_effects& out) {
  auto written = gather(key, std::nullopt, now, out);
  end_gathering(now, out);
  return written;
}

expected<unit> domain_lattice::gather(std::string key, std::optional<bytes> value, time_ms now,
                                      membership_effects& out) {
  if (!map_.has_entries())
    return write(value ? put_op(std::move(key), *std::move(value), now) : remove_op(key, now), now, out);
  if (key.empty() || !is_utf8(key)) return error{errc::bad_value, "a key is UTF-8 text, and not empty"};
  if (key.size() > map_text_max || (value && value->size() > map_value_max)) return errc::too_long;
  return values_->write(key, value, now);
}

void domain_lattice::end_gathering(time_ms now, membership_effects& out) {
  values_->flush(now, out);
}

bool domain_lattice::takes_power(const map_op& op) const {
  if (op.kind != map_op_kind::add) return op.kind == map_op_kind::revoke;
  return op.level > map_.level_of(std::get<identity>(op.key));
}

/// A peer's word that more follows counts only briefly. The owner's signature proves that a checkpoint exists.
bool domain_lattice::lacks_history(time_ms now) const {
  return sync_.is_amid_history(now) || values_->awaits_members(now) || map_.checkpoint_version() < offered_version_;
}

expected<unit> domain_lattice::check_caught_up(time_ms now) const {
  if (lacks_history(now))
    return error{errc::in_doubt, "this node is still fetching the domain's history, and what that member has decided "
                                 "would be cancelled; try again. If no member has that history any more, the owner "
                                 "runs `hanse domain checkpoint` at this node"};
  if (!values_->is_catching_up(config_.confirm_ms, now)) return ok();
  return error{errc::in_doubt, "this node is still fetching the domain's values, and those of that member would be "
                               "lost; try again"};
}

expected<unit> domain_lattice::check_expulsion(const identity& member, time_ms now) const {
  const auto level = map_.level_of(member), own = map_.level_of(lace_.self());
  if (!map_.may(lace_.self(), domain_action::expel))
    return error{errc::permission_denied, "this node lacks the permission \"expel\"; ask an introducer"};
  if (level > own) return check_caught_up(now);
  if (level == level_introducer)
    return error{errc::permission_denied, "that member is an introducer; first publish a version of the domain that "
                                          "names the new introducer in its place, and then try again"};
  return error{errc::permission_denied, "that member has level " + std::to_string(level) + ", and this node has " +
                                            std::to_string(own) + "; ask a member with a smaller number"};
}

/// The mark displaces the member's advert, so it is written only if the Revoke can follow.
expected<unit> domain_lattice::expel_marked(const identity& member, std::string_view mark, time_ms now,
                                            membership_effects& out) {
  HANSE_CHECK(check_expulsion(member, now));
  HANSE_CHECK(admit(member, map_.level_of(member), to_bytes(mark), now, out));
  return expel(member, now, out);
}

std::vector<identity> domain_lattice::erased_members() const {
  auto all = map_.expelled();
  std::erase_if(all, [this](const identity& who) { return map_.mark_of_expulsion(who) != erased_mark; });
  return all;
}

expected<unit> domain_lattice::write(const map_op& op, time_ms now, membership_effects& out) {
  if (takes_power(op)) {
    HANSE_CHECK(check_caught_up(now));
    // An operator may expel the old introducer before `settle_introducers` has run.
    restore_levels(now, out);
  }
  return append(op, now, out);
}

void domain_lattice::restore_levels(time_ms now, membership_effects& out) {
  for (auto& m : lost_levels(map_, lace_)) (void)append(add_op(m.member, m.level, std::move(m.value), now), now, out);
}

expected<unit> domain_lattice::append(const map_op& op, time_ms now, membership_effects& out) {
  const auto id = lace_.write(encode(op), lace_effects_);
  perform(now, out, true);
  if (id) return ok();
  if (id.code() == errc::permission_denied && lace_.own_tip() != no_block &&
      map_.level_of(lace_.self()) > level_introducer && map_.is_share_used(lace_.graph(), lace_.own_tip()))
    return error{errc::table_full, "this node has written its share of " + std::to_string(map_share_bytes >> 20) +
                                       " MiB or " + std::to_string(map_share_bytes / map_op_bytes_min) +
                                       " operations; the owner frees capacity by `hanse domain " +
                                       (map_.has_entries() ? "checkpoint`" : "upgrade` or `hanse domain checkpoint`")};
  return id.error();
}

std::vector<lattice_member> domain_lattice::members() const {
  std::vector<lattice_member> out;
  for (auto& m : map_.members()) {
    const bool has_two = has_forked(m.member);
    out.push_back({std::move(m), has_two});
  }
  return out;
}

bool domain_lattice::has_forked(const identity& who) const {
  if (!lace_.forked().contains(who)) return false;
  const auto& g = lace_.graph();
  const auto& lanes = g.lanes_of(*g.find_creator(who));
  return std::ranges::any_of(lanes, [&](std::uint32_t l) {
    const auto first = g.lane(l).front();
    const auto covers = [&](block_index later) { return later != no_block && g.in_past(first, later); };
    return g.twin(first) != no_block && !covers(map_.last_grant(who)) && !covers(map_.checkpoint());
  });
}

membership_status domain_lattice::status() const {
  const auto stats = lace_.stats();
  std::vector<identity> forked;
  std::ranges::copy_if(lace_.forked(), std::back_inserter(forked), [this](const auto& who) { return has_forked(who); });
  const auto state = map_.state_hash();
  return {std::move(forked),
          map_.expelled(),
          stats.blocks,
          stats.pending,
          map_.has_entries() ? blake2b_256({state.view(), values_->root()}) : state,
          {map_.checkpoint_version(), archived_ != no_block, covered_, stats.bare, sync_.stats().archives_named,
           archives_taken_, archives_failed_, archive_root()},
          values_->early()};
}

// --- succession ---

expected<unit> domain_lattice::inherit(const membership_protocol& predecessor, member_level ordinary,
                                       const std::vector<bytes>& adverts, time_ms now, membership_effects& out) {
  const auto join_level = map_.terms().join_level;
  const auto is_undecided = [&](const identity& who) {
    return who != lace_.self() && (map_.is_member(who) ? map_.level_of(who) == join_level : !map_.was_member(who));
  };
  for (const auto& who : predecessor.expelled())
    if (is_undecided(who)) HANSE_CHECK(expel(who, now, out));
  for (auto& m : predecessor.members()) {
    auto& old = m.view;
    const auto level = old.level <= level_introducer || old.level == ordinary ? join_level : old.level;
    if (is_undecided(old.member) && level != map_.level_of(old.member))
      HANSE_CHECK(admit(old.member, level, std::move(old.value), now, out));
  }
  if (const auto* lattice = dynamic_cast<const domain_lattice*>(&predecessor))
    values_->take_over(*lattice->values_, false, now);
  for (const auto& advert : adverts)
    HANSE_CHECK(write({.kind = map_op_kind::inherit, .at_ms = now, .value = advert}, now, out));
  return ok();
}

void domain_lattice::carry_over(const membership_protocol& predecessor, time_ms now, membership_effects& out) {
  const auto* old = dynamic_cast<const domain_lattice*>(&predecessor);
  if (old == nullptr) return;
  values_->take_over(*old->values_, true, now);
  const auto& g = old->lace_.graph();
  for (const auto b : old->lace_.accepted()) {
    if (g[b].bare || !values_->carries_for(g.creator(b))) continue;
    const auto op = decode_map_op(g.payload(b));
    if (op && g.creator(b) != lace_.self() && op->at_ms > now + internal::value_lead_ms) continue;
    const auto* key = op ? std::get_if<std::string>(&op->key) : nullptr;
    if (key == nullptr || key->empty() || old->values_->decides(*key)) continue;
    const auto written = op->kind == map_op_kind::remove ? std::nullopt : std::optional{op->value};
    if (old->value_of(*key) == written) values_->repeat(*key, written, op->at_ms, now);
  }
  values_->flush(now, out);
}

} // namespace hanse
