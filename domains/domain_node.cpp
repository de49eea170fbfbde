// domain_node: entering and leaving domains, operator commands, restarts. Input from other nodes is handled in
// domain_node_receive.cpp; reports and searches are in domain_node_report.cpp, overlays in domain_node_overlay.cpp, and
// pre-shared keys in domain_node_keys.cpp.
#include "hanse/domains/domain_node.hpp"

#include "hanse/domains/membership/internal/domain_entry.hpp"
#include "hanse/domains/migrations/domain_advert_0_1.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>
#include <functional>

namespace hanse {

namespace {

constexpr std::uint64_t role_format = 1;

std::optional<domain_terms> judge_advert(const identity& domain, byte_view data) {
  const auto advert = decode_domain_advert(data);
  if (!advert || advert->value.domain != domain) return std::nullopt;
  domain_terms t{advert->value.version,     {},
                 advert->value.permissions, advert->value.join_level,
                 is_advert_of_0_1(data),    has_value_entries(advert->value)};
  for (const auto& i : introducers_of(advert->value)) t.introducers.push_back(i.node);
  return t;
}

bool introduces(const domain_config& config, const identity& node) {
  return std::ranges::any_of(introducers_of(config), [&](const introducer& i) { return i.node == node; });
}

/// The name of the instance that `node` introduces to. Empty if the node introduces to the domain as a whole, or not at
/// all.
std::string instance_of(const domain_config& config, const identity& node) {
  for (const auto& i : config.instances)
    if (std::ranges::find(i.introducers, node, &introducer::node) != i.introducers.end()) return i.name;
  return {};
}

/// Frees the place of the advert of a domain that this node is not in. The blocks of a plug-in's membership protocol
/// cannot be restored without the advert that names it.
void release_if_left(domain_advert_store& adverts, const auto& e) {
  const bool has_left = e.role == domain_role::outside || e.role == domain_role::expelled;
  if (has_left && (!e.membership || e.lattice() != nullptr)) adverts.release(e.domain);
}

expected<unit> check_value_key(const std::string& key) {
  if (key.size() > map_text_max)
    return error{errc::too_long, "a key has at most 256 bytes; this one has " + std::to_string(key.size())};
  if (key.empty() || !is_utf8(key)) return error{errc::bad_value, "a key is UTF-8 text, and not empty"};
  return ok();
}

expected<unit> check_form(const signed_domain_advert* known, const domain_config& next) {
  if (known == nullptr || known->value.version >= next.version || !has_value_entries(known->value) ||
      has_value_entries(next))
    return ok();
  return error{errc::bad_config, "the domain has the form blocklace/2, and cannot return to an earlier one; create "
                                 "this version with --protocol membership=blocklace/2"};
}

/// The text fits into the refusal of a join.
error lost_history_error() {
  return {errc::in_doubt, "the introducer has lost its data, and waits for the domain's history. Start a member, or "
                          "`hanse domain import` a member's file at the introducer. If the domain is new, run `hanse "
                          "domain assume-current` there"};
}

/// Adds to a successor's refusal what the operator can do.
error with_advice(const error& why) {
  return {why.code, why.detail + ". If the pre-shared key has changed, copy an introducer's key file over this node's. "
                                 "To try again, restart the node, or run `hanse domain join`"};
}

} // namespace

domain_node::domain_node(const key_pair& own, random_source& random, domain_protocols protocols,
                         domain_node_config config, const internal::standings_ptr& nodes)
    : own_(own), self_(own.identity()), random_(random), protocols_(std::move(protocols)), config_(config),
      adverts_(config.adverts, nodes), introducer_(self_, random, config.introducer, nodes),
      requester_(self_, random, config.requester), search_(self_, random, config.search, nodes) {
  // A member that heard of a stranger would dial it, and so reveal itself.
  search_.is_secret = [this, nodes](const identity& node, const identity& asker) {
    return is_secret(node, asker) || (nodes && !nodes->is_established(node) && is_secret(asker, node));
  };
}

domain_node::~domain_node() = default;

domain_node::entry* domain_node::find_entry(const identity& domain) const {
  const auto i = entries_.find(domain);
  return i == entries_.end() ? nullptr : i->second.get();
}

domain_node::entry* domain_node::find_active(const identity& domain) const {
  auto* e = find_entry(domain);
  return e && e->is_active() ? e : nullptr;
}

expected<domain_node::entry*> domain_node::find_writable(const identity& domain) const {
  HANSE_CHECK(check_history(domain));
  if (is_entering(domain)) return error{errc::in_doubt, "this node is still joining that domain; try again"};
  if (auto* e = find_active(domain)) return e;
  return error{errc::not_found, "this node is not in that domain"};
}

/// A domain that this node has left takes no place. Its entry stays, because a node that returns continues its blocks.
domain_node::entry& domain_node::make_entry(const identity& domain) {
  if (auto* known = find_entry(domain)) return *known;
  auto e = std::make_unique<entry>();
  e->domain = domain;
  return *entries_.emplace(domain, std::move(e)).first->second;
}

/// `is_new`: this node has not written any block in the domain yet.
expected<std::unique_ptr<membership_protocol>> domain_node::make_membership(const identity& domain,
                                                                            const protocol_stack& stack, bool is_new) {
  const auto judge = [domain](byte_view data) { return judge_advert(domain, data); };
  return protocols_.open(stack, {domain, own_, judge, random_, is_new, config_.clock_lead_ms, value_memory()});
}

expected<unit> domain_node::open_membership(entry& e, bool is_new) {
  if (e.membership) return ok();
  const auto* a = adverts_.find(e.domain);
  HANSE_TRY(e.membership, make_membership(e.domain, a ? stack_of(a->value, e.instance) : protocol_stack{}, is_new));
  e.membership->take_archives(takes_archives_);
  return ok();
}

// --- restarts ---

/// Adverts must be restored first, because they name the protocols of a membership. Other pairs may come in any order.
expected<unit> domain_node::restore(std::string_view table, byte_view key, byte_view value) {
  if (table == domain_table) return adverts_.restore(key, value);
  if (key.size() < identity::size_bytes) return error{errc::bad_value, "key"};
  HANSE_TRY(const auto domain, identity::decode(key.first(identity::size_bytes)));
  if (!std::ranges::contains(domain_tables, table)) return error{errc::not_found, "table"};
  auto* e = &make_entry(domain);
  if (table == domain_key_table && equal(key, restored_keys_row(domain))) {
    e->was_restored = true;
    e->expels_at = 0;
    return ok();
  }
  if (table == domain_key_table) return restore_key_history(*e, value);
  if (table == lace_table) {
    HANSE_CHECK(open_membership(*e, false));
    return e->membership->restore(key, value);
  }
  if (key.size() > identity::size_bytes) { // see await_history
    e->awaits_history = true;
    return ok();
  }
  msgpack_reader in{value};
  in.array_exactly(4);
  if (in.unsigned_integer() != role_format) in.fail(errc::bad_version);
  const auto role = in.unsigned_integer(static_cast<std::uint8_t>(domain_role::expelled));
  auto instance = std::string{in.text(domain_name_size_max)};
  auto key_file = std::string{in.peek() == token_kind::blob ? as_text(in.blob(4096)) : in.text(4096)};
  HANSE_CHECK(in.finish());
  e->role = static_cast<domain_role>(role);
  e->instance = std::move(instance);
  e->key_file = std::move(key_file);
  return ok();
}

void domain_node::keep_role(const entry& e, domain_effects& out) const {
  const auto file = std::string_view{e.key_file}.substr(0, 4096);
  auto value = is_utf8(file) ? internal::encode_array(role_format, e.role, e.instance, file)
                             : internal::encode_array(role_format, e.role, e.instance, as_byte_view(file));
  out.push_back(domain_write{domain_role_table, {{to_bytes(e.domain.wire()), std::move(value)}}, {}, 0});
}

expected<unit> domain_node::check_history(const identity& domain) const {
  const auto* e = find_active(domain);
  return e != nullptr && e->awaits_history ? lost_history_error() : ok();
}

/// The wait lasts through restarts, as a row whose key is the domain and the letter w.
void domain_node::await_history(entry& e, bool waits, domain_effects& out) const {
  e.awaits_history = waits;
  auto key = to_bytes(e.domain.wire());
  key.push_back(std::byte{'w'});
  auto value = waits ? std::optional{internal::encode_array(role_format)} : std::nullopt;
  out.push_back(domain_write{domain_role_table, {{std::move(key), std::move(value)}}, {}, 0});
  if (waits) out.push_back(domain_event{"domain_awaits_history", e.domain, self_, lost_history_error()});
}

/// Only a running node signs an advert. So this node has had other data, in which the domain may have run. A successor
/// begins with the state of its predecessor instead.
bool domain_node::may_have_lost(const domain_config& config) const {
  const auto is_of_lost_data = [this](const introducer& i) {
    const auto advert = i.node == self_ ? decode_node_advert(i.advert) : errc::not_found;
    return advert && advert->value.version < config_.first_version;
  };
  return std::ranges::any_of(introducers_of(config), is_of_lost_data) && !find_active(predecessor_of(config));
}

/// Whether the history has more than an introducer writes when it starts a domain.
bool domain_node::has_history(const entry& e) const {
  const auto* lattice = e.lattice();
  const auto* advert = adverts_.find(e.domain);
  if (lattice == nullptr || advert == nullptr) return true;
  const auto is_newcomer = [advert](const identity& member) { return !introduces(advert->value, member); };
  return lattice->lace().graph().creators() > 1 || lattice->has_forked(self_) || !lattice->expelled().empty() ||
         !lattice->departed().empty() || std::ranges::any_of(lattice->member_ids(), is_newcomer);
}

void domain_node::set_role(entry& e, domain_role role, error why, domain_effects& out) {
  e.role = role;
  e.why = why;
  if (!e.is_active()) end_overlay(e);
  if (role == domain_role::outside) {
    if (e.history.generation != 0 || e.history.expelled)
      out.push_back(domain_write{domain_key_table, {{to_bytes(e.domain.wire()), std::nullopt}}, {}, 0});
    e.history = {};
    e.rotates_at.reset();
  }
  release_if_left(adverts_, e);
  const auto names_it = [&](const auto& old) {
    const auto* advert = adverts_.find(old.first);
    return advert != nullptr && advert->value.successor == e.domain;
  };
  if (why.code != errc::none && !e.membership && std::ranges::any_of(entries_, names_it)) {
    // A stored `outside` would look like the operator's `leave`. Without a record, `follow` tries again after a
    // restart, with the keys that the predecessor has then.
    out.push_back(domain_write{domain_role_table, {{to_bytes(e.domain.wire()), std::nullopt}}, {}, 0});
    out.push_back(domain_event{"successor_refused", e.domain, self_, with_advice(why)});
  } else {
    keep_role(e, out);
  }
  out.push_back(domain_role_changed{e.domain, role, std::move(why)});
  view(e, out);
}

void domain_node::start(time_ms now, domain_effects& out) {
  started_ = true;
  for (auto& [domain, e] : entries_) {
    // without an advert the domain cannot be opened; the operator has to enter it again
    if (!adverts_.find(domain)) continue;
    release_if_left(adverts_, *e);
    if (e->role == domain_role::member || e->role == domain_role::leaving) {
      e->leaves_at = now + config_.leave_ms;
      if (auto opened = open_membership(*e, true); !opened) {
        e->why = opened.error();
        out.push_back(domain_event{"domain_refused", domain, {}, opened.error()});
        continue;
      }
      // Release 0.10 has kept the key in an expulsion. A rotation would have left the old key in the list.
      e->has_first_key = e->keys.size() == 1 && e->history.generation == 0 &&
                         is_introducer(adverts_.find(domain)->value, self_) &&
                         !predecessor_of(adverts_.find(domain)->value);
      activate(*e, now, out);
    } else if (e->role == domain_role::joining) {
      if (auto asked = ask_in(*e, false, now, out); !asked) set_role(*e, domain_role::outside, asked.error(), out);
    }
  }
}

// --- in ---

/// Starts the membership, gives it its contacts, and begins to introduce newcomers.
void domain_node::activate(entry& e, time_ms now, domain_effects& out) {
  membership_effects effects;
  if (!e.started) {
    e.started = true;
    e.membership->start(now, effects);
  }
  heard(e, now);
  // An introducer that has not heard of this node's leave accepts it without a new admission, and learns of the leave
  // only from the exchange that follows. So the node asks again soon, unless `heard` finds it to be a member by then.
  if (e.membership->was_member(self_) && !e.membership->is_member(self_)) {
    e.asks_again_ms = ask_again_min_ms;
    e.asks_again_at = now + e.asks_again_ms;
  }
  const auto& config = adverts_.find(e.domain)->value;
  for (const auto& i : introducers_of(config))
    if (i.node != self_) e.membership->add_contact(i.node);
  reach_introducers(e, out);
  for (const auto& n : links_)
    if (may_hear_of(e, n)) e.membership->peer_up(n, now, effects);
  for (auto& [n, domains] : spoken_of_)
    if (domains.erase(e.domain) != 0 && e.lattice() != nullptr && introduces(config, self_))
      effects.emplace_back(lace_sync::ask_for_own_block(n)); // this node may have lost its disk
  take(e, std::move(effects), now, out);
  // until then, only searches that reach a node with the advert find the domain
  e.announces_at = now + random_.below(4 * config_.announce_min_ms);
  e.removes_at = now;
  serve(e);
  configure(e, now, out);
  update_overlay(e, now, out);
  view(e, out);
}

/// Connects to the introducers of this node's instance and of the domain as a whole. This node does not connect to
/// other instances; they merge when a link to one of their nodes exists anyway.
void domain_node::reach_introducers(const entry& e, domain_effects& out) const {
  const auto& config = adverts_.find(e.domain)->value;
  auto near = config.introducers;
  if (const auto* i = find_instance(config, e.instance))
    near.insert(near.end(), i->introducers.begin(), i->introducers.end());
  for (const auto& i : near)
    if (i.node != self_) out.push_back(peer_reach{i.node, i.advert});
}

void domain_node::serve(entry& e) {
  const auto level = e.membership->level_of(self_);
  const auto* advert = adverts_.find(e.domain);
  if (!advert || level == level_none || e.role != domain_role::member) return introducer_.stop(e.domain);
  // This node serves even if the advert does not name it as an introducer. That costs nothing, and nodes with an older
  // advert may still ask it.
  // A node without the key of a domain that has just become private must not go on admitting by the open version.
  introduced_domain served{*advert, e.keys, level, [this, &e](const identity& node) { return was_admitted(e, node); }};
  if (e.rotates_at)
    for (auto& key : served.keys) key.valid_until = 0;
  if (introducer_.serve(std::move(served)).code() == errc::bad_config) introducer_.stop(e.domain);
}

/// Writes a newer advert into the lattice, if this node published it or is an introducer.
void domain_node::configure(entry& e, time_ms now, domain_effects& out) {
  const auto* advert = adverts_.find(e.domain);
  if (!e.is_active() || !advert || !e.membership->may_write()) return;
  if (advert->value.version <= e.membership->advert_version()) return;
  if (!e.publishes && !is_introducer(advert->value, self_)) return;
  e.publishes = false;
  const auto written = e.membership->configure(advert->wire, now, taking<membership_effects>{*this, now, out, &e});
  if (!written) out.push_back(domain_event{"configure_refused", e.domain, self_, written.error()});
}

expected<unit> domain_node::ask_in(entry& e, bool leaving, time_ms now, domain_effects& out) {
  e.asks_again_at = 0;
  requester_.cancel(e.domain); // a member may be asking already, see end_silence
  const auto& advert = *adverts_.find(e.domain);
  const bool is_returning = e.membership || find_active(predecessor_of(advert.value));
  return requester_.start({advert, e.keys, e.instance, leaving, is_returning}, now,
                          taking<requester_effects>{*this, now, out});
}

/// Whether a rotation has made `keys` from `earlier`, which then lists the newest of `earlier` among the replaced keys.
static bool is_rotation_of(const psk_list& keys, const psk_list& earlier) {
  const auto lists = [](std::span<const pre_shared_key> all, const pre_shared_key& wanted) {
    return std::ranges::any_of(all, [&wanted](const pre_shared_key& key) { return equal(key.text, wanted.text); });
  };
  return !keys.empty() && !lists(earlier, keys.front()) && lists(std::span{keys}.subspan(1), earlier.front());
}

expected<unit> check_key_is_needed(const enrolment& wanted) {
  if (wanted.advert.value.auth == auth_mechanism::psk || wanted.keys.empty()) return ok();
  return error{errc::bad_config, "the domain is open to everybody, so a pre-shared key would protect nothing. Leave "
                                 "the key out, or let the owner close the domain and use its new file: `hanse domain "
                                 "create --replaces FILE --auth psk`"};
}

expected<unit> domain_node::enter(enrolment wanted, time_ms now, domain_effects& out) {
  const auto domain = wanted.advert.value.domain;
  const auto* known = adverts_.find(domain);
  const bool is_newer = known != nullptr && known->value.version < wanted.advert.value.version;
  const bool expects_open = wanted.advert.value.auth == auth_mechanism::none;
  if (known != nullptr && known->value.version > wanted.advert.value.version) wanted.advert = *known;
  HANSE_CHECK(check_form(known, wanted.advert.value));
  const auto& config = wanted.advert.value;
  HANSE_CHECK(make_membership(domain, stack_of(config, wanted.instance), true));
  const bool needs_key = config.auth == auth_mechanism::psk;
  if (expects_open) HANSE_CHECK(check_key_is_needed(wanted));
  if (const auto* old = find_entry(domain); needs_key && old != nullptr && !old->keys.empty()) {
    const bool is_member = old->role == domain_role::member;
    const bool is_rotated = wanted.keeps_own_keys && is_rotation_of(wanted.keys, old->keys);
    if (is_rotated && !old->key_file.empty() && is_introducer(config, self_))
      return error{errc::bad_config, "the invitation has a later key than this introducer reads from " + old->key_file +
                                         "; copy the rotated key file there"};
    const bool keeps_keys = wanted.keeps_own_keys && !(is_rotated && old->key_file.empty());
    if (wanted.keys.empty() ? is_member || old->role == domain_role::expelled : is_member && keeps_keys) {
      wanted.keys = old->keys;
      wanted.key_file = old->key_file;
    }
  }
  if (needs_key && wanted.keys.empty() && is_introducer(config, self_)) { // members will come with the old keys
    if (const auto* old = find_active(predecessor_of(config))) {
      wanted.keys = old->keys;
      wanted.key_file = old->key_file;
    }
  }
  if (needs_key && wanted.keys.empty())
    return error{errc::bad_proof, "the domain asks for a pre-shared key: name its file with --psk-file, give it as "
                                  "`psk` in a program, or join with an invitation (`hanse domain invite` at a member)"};
  if (!wanted.instance.empty() && !find_instance(config, wanted.instance))
    return error{errc::not_found, "the domain names no instance " + wanted.instance};
  const auto takes_other_place = [&domain](const auto& other) {
    const auto role = other.second->role;
    return other.first != domain && role != domain_role::outside && role != domain_role::expelled;
  };
  if (std::cmp_greater_equal(std::ranges::count_if(entries_, takes_other_place), config_.domains_max))
    return error{errc::table_full, "this node is in " + std::to_string(config_.domains_max) + " domains; leave one"};
  auto* e = &make_entry(domain);
  if ((e->role == domain_role::joining && !is_newer) || e->role == domain_role::leaving)
    return error{errc::already_exists, "this node is " + std::string{to_string(e->role)} + " already"};
  const auto put =
      adverts_.put(std::move(wanted.advert), domain_origin::kept, taking<domain_store_effects>{*this, now, out});
  if (!put && put.code() != errc::already_exists) return put;
  if (const auto taken = offer_keys(*e, std::move(wanted.keys)); !taken)
    out.push_back(domain_event{"psk_outdated", domain, self_, taken.error()});
  e->key_file = std::move(wanted.key_file);
  if (e->role == domain_role::member) {
    keep_role(*e, out);
    if (e->is_active()) serve(*e);
    return ok();
  }
  e->instance = std::move(wanted.instance);
  const auto& latest = adverts_.find(domain)->value;
  const bool founds = is_introducer(latest, self_) && !e->membership;
  if (founds) {
    requester_.cancel(domain);
    if (e->instance.empty()) e->instance = instance_of(latest, self_);
    HANSE_CHECK(open_membership(*e, true));
    if (e->lattice() != nullptr && may_have_lost(latest)) await_history(*e, true, out);
    set_role(*e, domain_role::member, {}, out);
    activate(*e, now, out);
    return ok();
  }
  e->asks_again_ms = 0;
  HANSE_CHECK(ask_in(*e, false, now, out));
  set_role(*e, domain_role::joining, {}, out);
  return ok();
}

// --- out, and operations ---

void domain_node::depart(entry& e, error why, domain_effects& out) {
  introducer_.stop(e.domain);
  requester_.cancel(e.domain);
  e.waiting.clear();
  set_role(e, why.code == errc::none ? domain_role::outside : domain_role::expelled, std::move(why), out);
}

/// A node that was removed but not expelled asks to join again. This happens when the member that had admitted it was
/// expelled, or lost the right to admit.
void domain_node::lose_membership(entry& e, time_ms now, domain_effects& out) {
  if (e.membership->is_expelled(self_) || !ask_in(e, false, now, out))
    return depart(e, {errc::permission_denied, "expelled"}, out);
  introducer_.stop(e.domain);
  e.waiting.clear();
  set_role(e, domain_role::joining, {}, out);
}

/// An introducer of which no block is here may know no member. If that holds for all, members must ask to be let in.
bool domain_node::has_only_new_introducers(const entry& e) const {
  const auto* lattice = e.lattice();
  if (lattice == nullptr || !lattice->is_member(self_)) return false;
  const auto all = introducers_of(adverts_.find(e.domain)->value);
  const auto has_written = [lattice](const introducer& i) {
    return lattice->lace().graph().find_creator(i.node).has_value();
  };
  return !all.empty() && std::none_of(all.begin(), all.end(), has_written);
}

/// Another member spoke to this node, so it knows that this node is one.
void domain_node::heard(entry& e, time_ms now) const {
  if (e.asks_again_ms != 0 && has_only_new_introducers(e)) return;
  e.asks_again_ms = (e.overlay ? 4 : 1) * config_.silence_ms; // neighbours in an idle overlay speak rarely
  e.asks_again_at = now + e.asks_again_ms;
}

/// No member has spoken to this node for long. Perhaps none knows that it is one, because its introducer lost what it
/// wrote. Asking to be let in again changes nothing if they do know.
void domain_node::end_silence(entry& e, time_ms now, domain_effects& out) {
  const auto& config = adverts_.find(e.domain)->value;
  const auto is_near = [&](const introducer& i) { return e.overlay || links_.contains(i.node); };
  if (!introduces(config, self_) && std::ranges::any_of(introducers_of(config), is_near))
    (void)ask_in(e, false, now, out);
  e.asks_again_ms = std::min(2 * e.asks_again_ms, ask_again_max_ms);
  e.asks_again_at = now + e.asks_again_ms;
}

/// Removes the members that have been silent for as long as the owner allows. A promoted member stays, because it would
/// return without its rank. So a removal by mistake, as in a long partition, loses nothing.
void domain_node::remove_silent(entry& e, time_ms now, domain_effects& out) {
  constexpr time_ms looks = 8; // within that time
  const auto& config = adverts_.find(e.domain)->value;
  const auto limit_ms = remove_silent_ms(stack_of(config, e.instance));
  const auto silent_before = std::exchange(e.silent_since, {});
  e.removes_at.reset();
  if (!limit_ms || *limit_ms == 0 || !is_introducer(config, self_)) return;
  e.removes_at = now + *limit_ms / looks;
  membership_effects effects;
  for (const auto& member : e.membership->member_ids()) {
    if (e.membership->level_of(member) < config.join_level || is_online(e, member)) continue;
    const auto known = silent_before.find(member);
    const auto since = e.silent_since[member] = known == silent_before.end() ? now : known->second;
    if (now >= since + *limit_ms) {
      const auto removed = e.membership->withdraw(member, now, effects);
      out.push_back(domain_event{"member_silent", e.domain, member, removed ? error{} : removed.error()});
    } else if (now >= since + *limit_ms / 2) {
      e.membership->peer_up(member, now, effects); // dials it, since its link may only have been idle
    }
  }
  take(e, std::move(effects), now, out);
}

expected<unit> domain_node::leave(const identity& domain, time_ms now, domain_effects& out) {
  auto* e = find_entry(domain);
  if (!e || e->role == domain_role::outside) return error{errc::not_found, "this node is not in that domain"};
  if (e->role == domain_role::joining) {
    depart(*e, {}, out);
    return ok();
  }
  if (e->role == domain_role::leaving) return ok();
  if (!e->is_active() || e->role == domain_role::expelled || !e->membership->is_member(self_)) {
    depart(*e, {}, out);
    return ok();
  }
  requester_.cancel(domain);
  membership_effects effects;
  const auto written = e->membership->withdraw(self_, now, effects);
  if (!written) HANSE_CHECK(ask_in(*e, true, now, out)); // an introducer can write it for us
  introducer_.stop(domain);
  e->leaves_at = now + config_.leave_ms;
  set_role(*e, domain_role::leaving, {}, out);
  take(*e, std::move(effects), now, out);
  return ok();
}

/// A request to join may arrive after its sender has left. The introducer then admits the node, and must undo that.
void domain_node::decline(const join_accept& late, const identity& from, time_ms now, domain_effects& out) {
  auto* e = find_entry(late.domain);
  const auto* advert = adverts_.find(late.domain);
  if (e == nullptr || advert == nullptr || !introduces(advert->value, from)) return;
  if (e->role != domain_role::leaving && e->role != domain_role::outside) return;
  if (const auto asked = ask_in(*e, true, now, out); !asked)
    out.push_back(domain_event{"domain_refused", late.domain, from, asked.error()});
}

expected<unit> domain_node::publish(signed_domain_advert advert, time_ms now, domain_effects& out) {
  const auto domain = advert.value.domain;
  auto* e = find_entry(domain);
  if (e) HANSE_CHECK(make_membership(domain, stack_of(advert.value, e->instance), true));
  HANSE_CHECK(check_form(adverts_.find(domain), advert.value));
  if (e) e->publishes = true;
  auto put = adverts_.put(std::move(advert), domain_origin::kept, taking<domain_store_effects>{*this, now, out});
  if (!put && e) e->publishes = false;
  return put;
}

expected<unit> domain_node::expel(const identity& domain, const identity& member, time_ms now, domain_effects& out,
                                  bool erases_content) {
  HANSE_TRY(auto* e, find_writable(domain));
  if (!e->membership->is_member(member))
    return error{errc::not_found,
                 "no member: " + to_string(member) +
                     "; to expel a node that has left or was removed for its silence, promote it first"};
  const auto write = erases_content ? &membership_protocol::expel_erasing : &membership_protocol::expel;
  return write_expulsion(*e, write, member, now, out);
}

expected<unit> domain_node::write_expulsion(entry& e, expulsion write, const identity& member, time_ms now,
                                            domain_effects& out) {
  taking<membership_effects> effects{*this, now, out, &e};
  HANSE_CHECK(std::invoke(write, *e.membership, member, now, effects));
  rotate_keys(e, true, now, out);
  // Send the signed operation to the expelled node now instead of waiting for its next message.
  // A node believes only this operation. If it believed mere reports, a few liars could make any node leave.
  e.membership->peer_up(member, now, effects);
  return ok();
}

expected<unit> domain_node::promote(const identity& domain, const identity& member, member_level level, time_ms now,
                                    domain_effects& out) {
  HANSE_TRY(auto* e, find_writable(domain));
  bytes value;
  for (auto& m : e->membership->members())
    if (m.view.member == member) value = std::move(m.view.value);
  if (value.empty())
    if (const auto known = node_adverts_.find(member); known != node_adverts_.end()) value = known->second;
  return e->membership->admit(member, level, std::move(value), now, taking<membership_effects>{*this, now, out, e});
}

expected<unit> domain_node::replace(const identity& domain, const identity& member, const identity& successor,
                                    time_ms now, domain_effects& out) {
  HANSE_TRY(auto* e, find_writable(domain));
  if (!e->membership->is_member(member)) return error{errc::not_found, "no member: " + to_string(member)};
  if (successor == member)
    return error{errc::bad_value, "a member cannot replace itself; give the identity of the new node"};
  HANSE_CHECK(e->membership->check_expulsion(member, now)); // otherwise a refusal would leave the successor admitted
  const auto level = std::max(e->membership->level_of(member), member_level{level_introducer + 1});
  if (const auto had = e->membership->level_of(successor); had != level && had > level_introducer)
    HANSE_CHECK(promote(domain, successor, level, now, out));
  return write_expulsion(*e, &membership_protocol::expel_replaced, member, now, out);
}

expected<unit> domain_node::put(const identity& domain, std::string key, bytes value, time_ms now,
                                domain_effects& out) {
  auto written = gather(domain, std::move(key), std::move(value), now, out);
  end_gathering(now, out);
  return written;
}

expected<unit> domain_node::erase(const identity& domain, const std::string& key, time_ms now, domain_effects& out) {
  auto written = gather(domain, key, std::nullopt, now, out);
  end_gathering(now, out);
  return written;
}

expected<unit> domain_node::gather(const identity& domain, std::string key, std::optional<bytes> value, time_ms now,
                                   domain_effects& out) {
  HANSE_TRY(auto* e, find_writable(domain));
  HANSE_CHECK(check_value_key(key));
  if (value && value->size() > map_value_max)
    return error{errc::too_long, "a value has at most 16 KiB; this one has " + std::to_string(value->size()) +
                                     " bytes. Store it as content, and set its capability"};
  if (!value && !e->membership->value_of(key)) return ok();
  e->has_gathered = true;
  membership_effects effects;
  auto written = e->membership->gather(std::move(key), std::move(value), now, effects);
  if (!effects.empty()) take(*e, std::move(effects), now, out);
  return written;
}

bool domain_node::has_unreported_changes(const identity& domain) const {
  const auto* e = find_active(domain);
  return e != nullptr && e->lattice() != nullptr && e->lattice()->has_unreported_changes();
}

void domain_node::end_gathering(time_ms now, domain_effects& out) {
  for (auto& [domain, e] : entries_)
    if (std::exchange(e->has_gathered, false))
      e->membership->end_gathering(now, taking<membership_effects>{*this, now, out, e.get()});
}

expected<checkpoint_proposal> domain_node::propose_checkpoint(const identity& domain) const {
  const auto* e = find_active(domain);
  if (!e) return error{errc::not_found, "this node is not in that domain"};
  HANSE_CHECK(check_history(domain));
  if (!e->membership->may_write())
    return error{errc::in_doubt, "other members have not confirmed this node's newest block yet"};
  return e->membership->propose_checkpoint();
}

expected<unit> domain_node::checkpoint(const identity& domain, const checkpoint_request& request,
                                       const message_signature& signature, time_ms now, domain_effects& out) {
  auto* e = find_active(domain);
  if (!e) return error{errc::not_found, "this node is not in that domain"};
  return e->membership->checkpoint(request, signature, now, taking<membership_effects>{*this, now, out, e});
}

expected<domain_lattice*> domain_node::find_lattice(const identity& domain) const {
  if (const auto* e = find_active(domain); e != nullptr && e->awaits_history)
    return e->lattice(); // a file can end that
  HANSE_TRY(const auto* e, find_writable(domain));
  if (auto* lattice = e->lattice()) return lattice;
  return error{errc::unsupported_protocol, "the domain's membership protocol cannot be carried by files"};
}

expected<bytes> domain_node::holdings(const identity& domain) const {
  HANSE_TRY(const auto* lattice, find_lattice(domain));
  return lattice->holdings();
}

expected<std::vector<bytes>> domain_node::news_for(const identity& domain, byte_view theirs) const {
  HANSE_TRY(const auto* lattice, find_lattice(domain));
  return lattice->news_for(theirs);
}

expected<news_count> domain_node::take_news(const identity& domain, const identity& author, byte_view item, time_ms now,
                                            domain_effects& out) {
  auto* e = find_active(domain); // it may still be entering, as after `follow_by_file`
  if (e == nullptr || e->lattice() == nullptr) return find_lattice(domain).error();
  return e->lattice()->take_news(author, item, now, taking<membership_effects>{*this, now, out, e});
}

void domain_node::take_archives(bool can) {
  takes_archives_ = can;
  for (auto& [domain, e] : entries_)
    if (e->membership) e->membership->take_archives(can);
}

void domain_node::archive_came(const identity& domain, std::optional<shared_bytes> data, time_ms now,
                               domain_effects& out) {
  if (auto* e = find_entry(domain); e && std::exchange(e->witness, {})) view(*e, out);
  if (auto* e = find_active(domain))
    e->membership->archive_came(std::move(data), now, taking<membership_effects>{*this, now, out, e});
}

expected<unit> domain_node::assume_current(const identity& domain, time_ms now, domain_effects& out) {
  auto* e = find_active(domain);
  if (!e) return error{errc::not_found, "this node is not in that domain"};
  if (e->awaits_history) await_history(*e, false, out);
  e->membership->assume_current(now, taking<membership_effects>{*this, now, out, e});
  configure(*e, now, out);
  return ok();
}

} // namespace hanse
