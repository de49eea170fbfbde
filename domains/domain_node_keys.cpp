// domain_node: the pre-shared keys of a private domain, and their rotation.
//
// An expelled node still has the key, so each expulsion ends that key. The member that expels makes the next one. The
// members that may admit send each other their keys, and all take those with the highest generation. A member that may
// admit, and that learns of an expulsion but gets no new key, makes one itself.
#include "hanse/crypto/encryption/sealed_box.hpp"
#include "hanse/domains/domain_node.hpp"
#include "hanse/domains/membership/internal/domain_entry.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::uint64_t key_history_format = 1;

/// How long a member waits for the key of the member that has expelled, and for the answer to its own keys. Shorter:
/// its own key may replace the one in an invitation that was just handed out. Longer: it admits no newcomer meanwhile.
constexpr time_ms key_wait_ms = 5000;

/// The pause before a node repeats an expulsion that failed because the node was fetching the history or the values.
/// With a longer pause, a wrongly admitted node keeps its access for longer.
constexpr time_ms expulsion_retry_ms = 1000;

/// An operator's rotation goes on to the next multiple of this number, and a node's own rotation adds one. So the
/// operator's key wins against the keys that other members have made for the same expulsion.
constexpr std::uint64_t operator_generation = 1U << 16;
constexpr std::uint64_t generation_leap_max = operator_generation << 20; ///< or a member could use the numbers up

auto find_key(const psk_list& keys, const pre_shared_key& wanted) {
  return std::ranges::find_if(keys, [&wanted](const pre_shared_key& key) { return equal(key.text, wanted.text); });
}

digest digest_of_key(const pre_shared_key& key) {
  return blake2b_256({as_byte_view("hanse-former-psk-v1"), key.text});
}

bool has_same_newest_key(const psk_list& a, const psk_list& b) {
  return !a.empty() && !b.empty() && equal(a.front().text, b.front().text);
}

expected<psk_list> open_keys(const key_pair& own, byte_view box) {
  HANSE_TRY(const auto text, open(own, box));
  return parse_psk_text(text);
}

/// Gives an entry new keys. A member also keeps its oldest key, as an expired one, for the same reason as `rotate`.
void replace_keys(auto& e, psk_list keys) {
  if (e.role == domain_role::member && !e.keys.empty() && !keys.empty() && keys.size() < psk_count_max &&
      find_key(keys, e.keys.back()) == keys.end())
    keys.push_back({e.keys.back().text, time_ms{0}});
  e.keys = std::move(keys);
}

/// Gives an entry the keys of another generation, which have yet to be stored and passed on.
void begin_generation(auto& e, std::uint64_t generation, psk_list keys) {
  for (const auto& key : e.keys)
    if (!std::ranges::contains(e.history.former, digest_of_key(key))) e.history.former.push_back(digest_of_key(key));
  replace_keys(e, std::move(keys));
  e.history.generation = generation;
  e.history.is_stored = false;
  e.key_holders.clear();
  e.shares_keys_at = 0;
}

std::uint64_t next_operator_generation(std::uint64_t generation) {
  return (generation / operator_generation + 1) * operator_generation;
}

} // namespace

bool domain_node::may_admit(const entry& e, const identity& node) const {
  if (e.role != domain_role::member || !is_private(e.domain)) return false;
  const auto& config = adverts_.find(e.domain)->value;
  if (!e.started) return is_introducer(config, node);
  const auto level = e.membership->level_of(node);
  return level == level_none ? is_introducer(config, node) && !e.membership->was_member(node)
                             : config.permissions.allows(domain_action::admit, level) && level < config.join_level;
}

/// Whether a node may join without a valid key. An expelled one passes, so that its refusal names the expulsion.
bool domain_node::was_admitted(const entry& e, const identity& node) const {
  const auto is_away = [&node](const membership_protocol& m) {
    return m.is_member(node) ||
           (std::ranges::contains(m.departed(), node) && !std::ranges::contains(m.departed_voluntarily(), node));
  };
  if (is_away(*e.membership) || e.membership->is_expelled(node)) return true;
  const auto* old = find_active(predecessor_of(adverts_.find(e.domain)->value));
  return old != nullptr && adverts_.find(old->domain)->value.successor == e.domain && !e.membership->was_member(node) &&
         is_away(*old->membership);
}

expected<unit> domain_node::set_keys(const identity& domain, psk_list keys, const std::string& moved_file) {
  auto* e = find_entry(domain);
  if (!e) return errc::not_found;
  if (!moved_file.empty()) e->key_file = moved_file;
  return offer_keys(*e, std::move(keys));
}

expected<unit> domain_node::offer_keys(entry& e, psk_list keys) {
  const bool is_rotation = !keys.empty() && !e.keys.empty() && !has_same_newest_key(keys, e.keys);
  const bool admits = may_admit(e, self_);
  if ((admits || e.history.generation != 0) && is_private(e.domain) && !e.keys.empty()) {
    if (keys.empty()) return ok();
    for (auto& key : keys) { // an old file, invitation or backup must not give a key more time
      const auto own = find_key(e.keys, key);
      const bool is_former = own == e.keys.end() && std::ranges::contains(e.history.former, digest_of_key(key));
      const bool is_ending = own != e.keys.end() && own != e.keys.begin() && own->valid_until;
      if (!is_former && !is_ending) continue;
      if (&key == &keys.front())
        return error{errc::stale, "that pre-shared key has been replaced, so the node keeps its newer key; `hanse "
                                  "domain invite` prints an invitation with the newer key"};
      const auto until = is_former ? time_ms{0} : *own->valid_until;
      key.valid_until = std::min(key.valid_until.value_or(until), until);
    }
  }
  if (is_rotation && admits)
    begin_generation(e, next_operator_generation(e.history.generation), std::move(keys));
  else
    replace_keys(e, std::move(keys));
  if (is_rotation) {
    e.history.expelled.reset();
    e.history.is_stored = false;
    e.shares_keys_at = 0;
    e.rotates_at.reset();
    if (e.is_active() && e.is_complete) e.history.expelled = e.membership->expelled();
  }
  if (e.is_active()) serve(e);
  return ok();
}

/// The ended keys stay as far as they fit. Members of 0.10 return with them, and their large events may need them.
void domain_node::rotate_keys(entry& e, bool is_by_operator, time_ms now, domain_effects& out) {
  if (e.keys.empty() || !may_admit(e, self_)) return;
  secret_bytes secret(32);
  random_.fill(secret);
  psk_list keys{generated_psk(secret)};
  for (const auto& key : e.keys) keys.push_back({key.text, time_ms{0}});
  if (keys.size() > psk_count_max) keys.erase(keys.begin() + 1);
  const auto generation = e.history.generation;
  begin_generation(e, is_by_operator ? next_operator_generation(generation) : generation + 1, std::move(keys));
  e.history.expelled = e.membership->expelled();
  e.rotates_at.reset();
  serve(e);
  share_keys(e, now, out);
  out.push_back(domain_event{keys_rotated_event, e.domain, self_, {}});
}

/// Returns the members that this node has admitted for the first time after an expulsion, but before it knew of that.
/// The expulsion had ended their invitation, so they may be the expelled node under a new identity.
std::vector<identity> domain_node::admitted_by_ended_key(const entry& e) const {
  const auto* lattice = e.lattice();
  if (lattice == nullptr || !may_admit(e, self_)) return {};
  const auto& map = lattice->map();
  const auto& g = lattice->lace().graph();
  const auto& config = adverts_.find(e.domain)->value;
  const auto* old = find_active(predecessor_of(config));
  std::vector<std::pair<block_index, time_ms>> expulsions;
  for (const auto& node : map.expelled())
    if (const auto b = map.removal_of(node); b != no_block && !g[b].bare && g.creator(b) != self_)
      if (const auto op = decode_map_op(g.payload(b))) expulsions.emplace_back(b, op->at_ms);
  auto members = expulsions.empty() ? std::vector<identity>{} : lattice->member_ids();
  std::erase_if(members, [&](const identity& node) {
    const auto grant = map.last_grant(node);
    if (grant == no_block || g.creator(grant) != self_ || lattice->level_of(node) != config.join_level) return true;
    const auto was_missed = [&](const auto& x) {
      return g.concurrent(x.first, grant) && x.second < map.admitted_ms(node);
    };
    return (old != nullptr && old->membership->is_member(node)) || std::ranges::none_of(expulsions, was_missed);
  });
  return members;
}

/// Expels the nodes that are members only because this node has missed an expulsion, or has lost it in a restore.
/// None of them has the newest key, so that key stays.
void domain_node::complete_expulsions(entry& e, time_ms now, domain_effects& out) {
  e.expels_at.reset();
  const auto was_readmitted = [&e](const identity& node) {
    return e.lattice() == nullptr || e.lattice()->map().was_ever_expelled(node);
  };
  auto nodes = admitted_by_ended_key(e);
  if (e.was_restored) nodes.append_range(e.history.expelled.value_or(std::vector<identity>{}));
  for (const auto& node : nodes) {
    if (!e.membership->is_member(node) || was_readmitted(node)) continue;
    if (e.history.expelled && !std::ranges::contains(*e.history.expelled, node)) e.history.expelled->push_back(node);
    e.history.is_stored = false;
    e.key_holders.clear();
    const auto done = e.membership->expel(node, now, taking<membership_effects>{*this, now, out, &e});
    out.push_back(domain_event{"expulsion_completed", e.domain, node, done ? error{} : done.error()});
    if (done.code() == errc::in_doubt) e.expels_at = now + expulsion_retry_ms;
  }
  if (!e.expels_at && std::exchange(e.was_restored, false))
    out.push_back(domain_write{domain_key_table, {{restored_keys_row(e.domain), std::nullopt}}, {}, 0});
}

/// Notices that the newest key is older than an expulsion. From then on, this node admits nobody by that key.
void domain_node::check_keys(entry& e, time_ms now) {
  if (e.role != domain_role::member || e.keys.empty() || !is_private(e.domain)) return;
  auto expelled = e.membership->expelled();
  if (std::exchange(e.expelled_count, expelled.size()) < expelled.size()) e.expels_at = now;
  const auto has_ended_there = [&](const identity& predecessor) { // a program may start a successor with its first key
    const auto* old = find_entry(predecessor);
    if (old == nullptr) return false;
    if (has_same_newest_key(old->keys, e.keys)) return old->rotates_at.has_value();
    return std::ranges::contains(old->history.former, digest_of_key(e.keys.front()));
  };
  if (!e.history.expelled && e.is_complete && !e.awaits_history) {
    const bool has_ended =
        std::exchange(e.has_first_key, false) || std::ranges::any_of(e.predecessors, has_ended_there);
    e.history.expelled = has_ended ? std::vector<identity>{} : expelled;
  }
  if (!e.history.expelled) return;
  std::ranges::sort(expelled);
  std::ranges::sort(*e.history.expelled);
  if (std::ranges::includes(*e.history.expelled, expelled)) {
    e.rotates_at.reset();
  } else if (!e.rotates_at) {
    e.rotates_at = now + key_wait_ms;
    e.history.is_stored = false;
  }
  if (e.history.generation != 0 || !e.history.is_stored) e.shares_keys_at = now;
}

/// Stores the keys if they have changed, and sends them to the linked members that may admit and have not confirmed.
void domain_node::share_keys(entry& e, time_ms now, domain_effects& out) {
  e.shares_keys_at.reset();
  if (e.keys.empty()) return;
  if (!std::exchange(e.history.is_stored, true)) {
    const auto box = seal(self_, to_psk_text(e.keys), random_);
    auto row = internal::encode_array(key_history_format, e.history.generation, e.history.expelled, e.history.former,
                                      box.value());
    out.push_back(domain_write{domain_key_table, {{to_bytes(e.domain.wire()), std::move(row)}}, {}, 0});
  }
  if (e.history.generation == 0 || !may_admit(e, self_)) return;
  for (const auto& node : links_) {
    if (e.key_holders.contains(node) || !may_admit(e, node)) continue;
    send_keys(e, node, true, out);
    e.shares_keys_at = now + key_wait_ms;
  }
}

void domain_node::send_keys(const entry& e, const identity& to, bool wants_answer, domain_effects& out) {
  auto box = seal(to, to_psk_text(e.keys), random_);
  if (!box) return out.push_back(domain_event{"psk_not_sent", e.domain, to, box.error()});
  const keys_body body{e.domain, e.history.generation, e.history.expelled.value_or(std::vector<identity>{}),
                       *std::move(box), wants_answer};
  out.push_back(domain_message{to, domain_channel::domain, encode(body)});
}

expected<unit> domain_node::receive_keys(const identity& from, keys_body body, time_ms now, domain_effects& out) {
  auto* e = find_active(body.domain);
  if (e == nullptr || !may_admit(*e, self_) || !may_admit(*e, from))
    return error{errc::permission_denied, "only members that may admit exchange keys"};
  if (body.generation > e->history.generation + generation_leap_max) return error{errc::bad_value, "generation"};
  HANSE_TRY(auto keys, open_keys(own_, body.sealed_keys));
  std::erase(body.expelled, from); // the sender knows its own key, whatever it says
  const bool is_same = has_same_newest_key(keys, e->keys);
  const bool wins = body.generation == e->history.generation
                        ? e->keys.empty() || keys.front().text > e->keys.front().text
                        : body.generation > e->history.generation;
  if (body.generation == 0 || !(wins || is_same)) {
    e->key_holders.erase(from);
  } else {
    if (is_same && e->history.expelled) // each may know of expulsions that the other has not seen yet
      for (const auto& node : *e->history.expelled)
        if (!std::ranges::contains(body.expelled, node)) body.expelled.push_back(node);
    if (wins) begin_generation(*e, body.generation, std::move(keys));
    e->history.expelled = std::move(body.expelled);
    e->key_holders.insert(from);
    if (wins) {
      check_keys(*e, now);
      share_keys(*e, now, out);
      if (!is_same) out.push_back(domain_event{keys_rotated_event, e->domain, from, {}});
    } else if (e->rotates_at) {
      check_keys(*e, now);
    }
    serve(*e);
  }
  if (body.wants_answer && !e->keys.empty()) send_keys(*e, from, false, out);
  return ok();
}

expected<unit> domain_node::restore_key_history(entry& e, byte_view row) {
  msgpack_reader in{row, row.size()};
  in.array_exactly(5);
  if (in.unsigned_integer() != key_history_format) in.fail(errc::bad_version);
  entry::key_history history{.generation = in.unsigned_integer()};
  if (!in.nil()) internal::transfer_list(in, history.expelled.emplace(), row.size());
  internal::transfer_list(in, history.former, row.size());
  const auto box = in.blob(psk_file_size_max + sealed_box_overhead);
  HANSE_CHECK(in.finish());
  HANSE_TRY(e.keys, open_keys(own_, box));
  e.history = std::move(history);
  return ok();
}

} // namespace hanse
