// The fetching half of blocks/1: which member to ask, for how much at once, and what to do when nobody answers.
#include "hanse/domains/storage/block_exchange.hpp"

#include <algorithm>

namespace hanse {

namespace {

// two messages of large blocks, so that answers begin before everything is requested
constexpr std::size_t names_in_get_max = 58;
constexpr std::size_t names_in_get_few = 15; // smaller requests wait a moment for more names while others are under way
constexpr time_ms gather_ms = 20;            // longest wait for more names; 40 blocks arrive in this time at 60 MB/s
constexpr time_ms step_gap_ms = 1500;        // a link of 64 kbit/s shows its progress once a second
constexpr std::size_t scan_max = 512;        // open wants that are examined for one member, so that a step stays short
constexpr std::uint32_t failures_max = 3;    // in a row; then the member is not asked for a while
constexpr std::size_t has_max = 16;          // members that are remembered to have a wanted block
constexpr std::size_t lacks_told_max = 64;   // members that are remembered to lack it without having been asked
constexpr std::size_t sources_max = 64;      // in a larger domain, asking all members would open too many links
constexpr std::size_t sources_in_round = 16; // that have not answered and are asked in each round after the first
constexpr std::uint64_t small_per_block = 32; // small blocks that take the room of one large block in a window

std::uint64_t in_large_blocks(std::uint64_t small_blocks) {
  return (small_blocks + small_per_block - 1) / small_per_block;
}

} // namespace

expected<unit> block_exchange::want(std::span<const digest> names, std::span<const identity> providers, time_ms now,
                                    block_effects& out) {
  return add_wants(names, false, providers, now, out);
}

expected<unit> block_exchange::want_small(std::span<const digest> names, std::span<const identity> providers,
                                          time_ms now, block_effects& out) {
  return add_wants(names, true, providers, now, out);
}

expected<unit> block_exchange::add_wants(std::span<const digest> names, bool are_small,
                                         std::span<const identity> providers, time_ms now, block_effects& out) {
  if (failed_) return errc::io_error;
  if (wants_.size() + names.size() > config_.wants_max) return error{errc::queue_full, "wanted blocks"};
  const bool has_backlog = open_.size() >= search_names_max; // a search would take those first
  for (const auto& name : names) {
    auto here = store_->has(name);
    if (!here) {
      fail(here.error(), out);
      return here.error();
    }
    if (*here) {
      out.push_back(block_arrived{name, key_.identity()});
      continue;
    }
    const auto [at, fresh] = wants_.try_emplace(name);
    at->second.has.insert(providers.begin(), providers.end());
    if (!fresh) {
      ++at->second.wishes;
      continue;
    }
    at->second.is_small = are_small;
    at->second.order = next_order_++;
    open_.emplace(at->second.order, name);
  }
  for (const auto& p : providers)
    if (const auto m = members_.find(p); m != members_.end()) m->second.gives = true;
  pump(now, out);
  if (!has_backlog) look_around(now, out);
  return ok();
}

void block_exchange::set_block_sources(const std::optional<std::set<identity>>& sources) {
  sources_ = sources && sources->size() <= sources_max ? sources : std::nullopt;
}

void block_exchange::unwant(const digest& name) {
  const auto found = wants_.find(name);
  if (found != wants_.end() && --found->second.wishes == 0) forget(name);
}

void block_exchange::forget(const digest& name) {
  const auto found = wants_.find(name);
  if (found == wants_.end()) return;
  if (found->second.from)
    if (const auto m = members_.find(*found->second.from); m != members_.end()) m->second.flights.erase(name);
  open_.erase(found->second.order);
  wants_.erase(found);
}

/// The request for a wanted block ended without the block, so others can be asked.
void block_exchange::land(wanted_block& w, const digest& name) {
  w.from.reset();
  open_.emplace(w.order, name);
}

void block_exchange::give_up_flights(member& m, const identity& who) {
  for (const auto& [name, f] : m.flights)
    if (const auto w = wants_.find(name); w != wants_.end() && w->second.from == who) {
      w->second.lacks.insert(who);
      land(w->second, name);
    }
  m.flights.clear();
}

void block_exchange::delivered(member& m, const digest& name, const wanted_block& w, time_ms now) {
  m.gives = true;
  m.heard = now;
  m.failures = 0;
  m.idle_until = 0;
  const auto f = m.flights.find(name);
  if (f == m.flights.end()) return;
  m.window.answered(1, f->second.ahead, now - f->second.sent, !w.timed_out);
  m.flights.erase(f);
}

void block_exchange::arrived(const digest& name, const identity& from, block_effects& out) {
  const auto w = wants_.find(name);
  if (w->second.from && *w->second.from != from)
    if (const auto other = members_.find(*w->second.from); other != members_.end()) other->second.flights.erase(name);
  open_.erase(w->second.order);
  wants_.erase(w);
  out.push_back(block_arrived{name, from});
}

void block_exchange::remember(const named_block& b) {
  if (!recent_.emplace(b.name, to_bytes(b.bytes)).second) return;
  recent_order_.push_back(b.name);
  while (recent_order_.size() > config_.recent_max) {
    recent_.erase(recent_order_.front());
    recent_order_.pop_front();
  }
}

std::optional<bytes> block_exchange::take_recent(const digest& name) {
  auto found = recent_.extract(name);
  if (found.empty()) return std::nullopt;
  return std::move(found.mapped());
}

expected<unit> block_exchange::on(const identity& from, const blocks_answer& m, time_ms now, block_effects& out) {
  auto& who = members_.at(from);
  for (const auto& b : m.blocks) {
    const auto wanted = wants_.find(b.name);
    if (wanted == wants_.end()) { // late, or never requested: not worth a hash
      ++stats_.unasked;
      continue;
    }
    if (blake2b_256(b.bytes) != b.name) {
      misbehaved(from, error{errc::bad_checksum, "bytes of another block"}, now, out);
      pump(now, out);
      return errc::bad_checksum;
    }
    delivered(who, b.name, wanted->second, now);
    auto kept = store_->put(config_.domain, b.name, b.bytes, now + config_.fetch_lease_ms, now, block_check::trusted);
    if (!kept) { // the store refused it, which is not the sender's fault
      if (kept.error() == errc::io_error) return kept.error();
      forget(b.name);
      out.push_back(block_missing{b.name, kept.error()});
      continue;
    }
    ++stats_.fetched;
    remember(b);
    arrived(b.name, from, out);
  }
  for (const auto& name : m.missing) {
    if (who.flights.erase(name) == 0) continue;
    const auto w = wants_.find(name);
    if (w == wants_.end() || w->second.from != from) continue;
    w->second.lacks.insert(from);
    w->second.has.erase(from);
    note_denial(w->second, from);
    land(w->second, name);
  }
  if (store_->commit_due(now)) HANSE_CHECK(store_->commit());
  pump(now, out);
  if (!m.missing.empty()) look_around(now, out);
  return ok();
}

expected<unit> block_exchange::on(const identity& from, const blocks_presence& m, time_ms now, block_effects& out) {
  // This holds even if another member was faster: a member that has one block of some content tends to have the next
  // ones too.
  if (!m.have.empty()) members_.at(from).gives = true;
  for (const auto& name : m.have)
    if (const auto w = wants_.find(name); w != wants_.end()) {
      if (w->second.has.size() < has_max) w->second.has.insert(from);
      w->second.lacks.erase(from);
      w->second.denied.erase(from);
    }
  for (const auto& name : m.missing)
    if (const auto w = wants_.find(name); w != wants_.end()) {
      if (w->second.lacks.size() < lacks_told_max) w->second.lacks.insert(from);
      note_denial(w->second, from);
    }
  pump(now, out);
  look_around(now, out);
  return ok();
}

/// Whether a request, a push or its answer may still be on a link that makes progress.
bool block_exchange::is_on_slow_link(const internal::path_state& path, time_ms sent, time_ms limit, time_ms now) const {
  if (!path.is_linked || now >= sent + config_.slow_link_patience_ms) return false;
  return now < path.progress_ms + std::max<time_ms>(limit, step_gap_ms) || sent >= path.unread_since_ms;
}

void block_exchange::time_out(time_ms now, block_effects&) {
  for (auto& [who, m] : members_) {
    if (m.flights.empty()) continue;
    const auto path = path_to(who);
    m.window.set_round_trip(path.round_trip_ms);
    std::vector<digest> late;
    for (const auto& [name, f] : m.flights) {
      const auto limit = m.window.timeout_ms(f.ahead);
      if (is_on_slow_link(path, f.sent, limit, now)) continue;
      if (now >= std::max(f.sent, m.heard) + limit || now >= f.sent + 4 * limit) late.push_back(name);
    }
    if (late.empty()) continue;
    stats_.timeouts += late.size();
    m.window.timed_out();
    if (++m.failures >= failures_max) {
      m.gives = false;
      m.idle_until = now + (config_.rest_ms << std::min(m.failures - failures_max, 4u));
    }
    for (const auto& name : late) {
      m.flights.erase(name);
      const auto w = wants_.find(name);
      if (w == wants_.end() || w->second.from != who) continue;
      w->second.lacks.insert(who);
      w->second.timed_out = true;
      land(w->second, name);
    }
  }
}

/// Returns how much is under way to a member, in small blocks.
std::uint64_t block_exchange::load_of(const member& m) {
  std::uint64_t load = 0;
  for (const auto& [name, f] : m.flights) load += f.is_small ? 1 : small_per_block;
  return load;
}

/// Requests blocks from one member, up to its window. Returns true if it sent a request.
bool block_exchange::fill(const identity& who, member& m, time_ms now, block_effects& out) {
  blocks_get get;
  std::size_t scanned = 0;
  const auto load_before = load_of(m);
  auto load = load_before;
  for (auto i = open_.begin(); i != open_.end() && scanned < scan_max; ++scanned) {
    auto& w = wants_.at(i->second);
    const auto more = load + (w.is_small ? 1 : small_per_block);
    if (in_large_blocks(more) > m.window.size() || m.flights.size() >= 2 * config_.window_max) break;
    if (in_large_blocks(more - load_before) > names_in_get_max || get.names.size() == block_names_max) break;
    if (w.lacks.contains(who) || (!m.gives && !w.has.contains(who))) {
      ++i;
      continue;
    }
    w.from = who;
    if (w.has.contains(who)) w.round_ends = 0;
    get.names.push_back(i->second);
    m.flights[i->second] = {now, 0, w.is_small};
    load = more;
    i = open_.erase(i);
  }
  if (get.names.empty()) return false;
  for (const auto& name : get.names) m.flights.at(name).ahead = in_large_blocks(load);
  if (m.flights.size() == get.names.size()) m.heard = now; // nothing was under way before
  m.asked = now;
  send(who, get, out);
  return true;
}

/// Distributes open wants over the members with room in their window, in turns, so that several deliver at once.
void block_exchange::pump(time_ms now, block_effects& out) {
  for (bool more = true; more && !open_.empty();) {
    more = false;
    for (auto& [who, m] : members_) {
      if (open_.empty()) return;
      if (!usable(m, now)) continue;
      // no small requests while much is under way: each answer should fill a message
      const auto load = load_of(m), window = m.window.size() * small_per_block;
      const auto next_size = wants_.at(open_.begin()->second).is_small ? 1 : small_per_block;
      const auto room = std::min<std::uint64_t>((window - std::min(window, load)) / next_size,
                                                2 * config_.window_max - m.flights.size());
      if (room == 0 || (m.flights.size() > 2 * room && open_.size() > room)) continue;
      const auto count = std::min<std::uint64_t>(room, open_.size());
      if (count < names_in_get_few && m.flights.size() > 2 * count && now < m.asked + gather_ms) continue;
      more |= fill(who, m, now, out);
    }
  }
}

bool block_exchange::somebody_may_give(const wanted_block& w, time_ms now) const {
  return std::ranges::any_of(members_, [&](const auto& entry) {
    const auto& [who, m] = entry;
    return usable(m, now) && !w.lacks.contains(who) && (m.gives || w.has.contains(who));
  });
}

void block_exchange::note_denial(wanted_block& w, const identity& who) const {
  if (sources_ && sources_->contains(who)) w.denied.insert(who);
}

/// Whether it is certain that the block will not come from this member. A member that is silent may have it.
bool block_exchange::denies(const identity& who, const wanted_block& w) const {
  const auto m = members_.find(who);
  return m != members_.end() &&
         (w.denied.contains(who) || w.order < m->second.refused_below || m->second.trust < config_.serve_trust_min);
}

/// A provider counts even if it is not known as a member yet.
bool block_exchange::do_all_sources_deny(const wanted_block& w) const {
  const auto denies_it = [&](const identity& who) { return denies(who, w); };
  return sources_ && std::ranges::all_of(*sources_, denies_it) && std::ranges::all_of(w.has, denies_it);
}

/// Returns what may have hidden the block from the search. Empty if nothing has.
error block_exchange::why_missing(const wanted_block& w) const {
  for (const auto& [who, m] : members_)
    if (w.order < m.refused_below) return {m.refusal.code, "no member has sent it, and " + m.refusal.detail};
  const auto left_out = why_members_are_left_out();
  if (left_out == errc::none) return {};
  return {errc::not_found, "no member has sent it, and " + left_out.detail};
}

/// Handles open wants that no known member can deliver: asks random members, then searches, then gives up.
void block_exchange::look_around(time_ms now, block_effects& out) {
  // A round ends early only if all members lack the block. A silent member may have it: its link may still be coming
  // up, or it may not yet know that this node has joined.
  const auto is_lacked_by_all = [this](const wanted_block& w) {
    const auto lacks = [&w](const auto& m) { return m.second.is_present && w.lacks.contains(m.first); };
    const auto gives = [](const auto& m) { return m.second.gives; };
    return std::ranges::all_of(members_, lacks) && std::ranges::any_of(members_, gives);
  };
  std::vector<digest> near, far, missing;
  std::size_t scanned = 0;
  for (const auto& [order, name] : open_) {
    if (++scanned > scan_max) break;
    auto& w = wants_.at(name);
    if (do_all_sources_deny(w)) {
      // A member that has just joined may have the block. This node learns of it from those that have just answered.
      if (w.gives_up_at == 0) w.gives_up_at = now + config_.search_wait_ms;
      if (now >= w.gives_up_at) missing.push_back(name);
      continue;
    }
    w.gives_up_at = 0;
    if ((now < w.round_ends && !is_lacked_by_all(w)) || somebody_may_give(w, now)) continue;
    if (w.round >= config_.search_rounds_max) {
      missing.push_back(name);
      continue;
    }
    (w.round == 0 ? near : far).push_back(name);
    w.round_ends = now + (std::uint64_t{config_.search_wait_ms} << w.round);
    ++w.round;
    w.lacks.clear(); // members that lacked it, or did not answer, may have it now
    if (near.size() == search_names_max || far.size() == search_names_max) break;
  }
  for (const auto& name : missing) {
    out.push_back(block_missing{name, why_missing(wants_.at(name))});
    forget(name);
  }
  if (!near.empty()) search(near, false, now, out);
  if (!far.empty()) search(far, true, now, out);
}

/// Asks new members for open wants at once instead of in the next round. A node that has just joined needs blocks
/// before it knows any member.
void block_exchange::ask_fresh(time_ms now, block_effects& out) {
  for (const auto& who : std::exchange(fresh_, {})) {
    const auto m = members_.find(who);
    if (open_.empty() || m == members_.end() || !usable(m->second, now)) continue;
    blocks_ask ask;
    for (const auto& [order, name] : open_) {
      if (ask.names.size() == block_names_max) break;
      ask.names.push_back(name);
    }
    ++stats_.searches;
    send(who, ask, out);
  }
}

/// Returns random members. A `far` search adds sources that have yet to answer, so that it can end early.
std::vector<identity> block_exchange::members_to_ask(const std::vector<digest>& names, bool far) {
  auto asked = some_members(config_.ask_width, {});
  if (!far || !sources_) return asked;
  std::set<identity> except{asked.begin(), asked.end()};
  for (const auto& [who, m] : members_) {
    const auto denies_it = [this, &id = who](const digest& name) { return denies(id, wants_.at(name)); };
    if (!sources_->contains(who) || std::ranges::all_of(names, denies_it)) except.insert(who);
  }
  std::ranges::copy(some_members(sources_in_round, except), std::back_inserter(asked));
  return asked;
}

void block_exchange::search(const std::vector<digest>& names, bool far, time_ms, block_effects& out) {
  ++stats_.searches;
  for (const auto& to : members_to_ask(names, far)) send(to, blocks_ask{names}, out);
  if (!far) return;
  const auto nonce = [this] {
    const auto n = random_->next_u64();
    nonces_.insert(n);
    nonce_order_.push_back(n);
    return n;
  };
  std::vector<identity> topics;
  for (const auto& [topic, neighbours] : trees_) topics.push_back(topic);
  draw(topics, config_.search_trees);
  for (const auto& topic : topics) {
    const blocks_search m{nonce(), key_.identity(), search_ttl_max, topic, names};
    for (const auto& to : along(topic, {})) send(to, m, out);
  }
  for (const auto& to : some_members(config_.walks, {}))
    send(to, blocks_search{nonce(), key_.identity(), search_ttl_max, std::nullopt, names}, out);
}

} // namespace hanse
