// blocks/1: members, dispatch and timers. Fetching is in block_fetch.cpp, serving in block_serve.cpp.
#include "hanse/domains/storage/block_exchange.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr time_ms poll_ms = 20; // precision of time-outs while something is under way

} // namespace

block_exchange::block_exchange(block_store& store, key_pair key, random_source& random,
                               const block_exchange_config& config)
    : storage_protocol(store), key_(std::move(key)), random_(&random), config_(config),
      waiting_names_(config.serve_names_all_max, config.serve_names_max) {}

void block_exchange::set_member(const identity& node, std::uint8_t trust) {
  if (node == key_.identity()) return;
  const auto found = members_.find(node);
  if (found == members_.end()) {
    if (members_.size() >= config_.members_max) return;
    auto& m = members_[node];
    m.trust = trust;
    answer_window_config window;
    window.initial = config_.window_initial;
    window.max = config_.window_max;
    window.unmeasured_per_s = std::max<std::uint64_t>(config_.slow_link_bytes_per_s / stored_block_size_max, 1);
    m.window = answer_window{window};
    window.initial = config_.push_bytes_initial;
    window.min = stored_block_size_max;
    window.max = 2 * config_.push_bytes_max; // see push_room
    window.unmeasured_per_s = config_.slow_link_bytes_per_s;
    window.timeout_min_ms = window.timeout_initial_ms; // pushes use a reliable link, so early time-outs gain nothing
    m.push_window = answer_window{window};
    if (fresh_.size() < config_.ask_width) fresh_.push_back(node);
    store_->set_members(config_.domain, members_.size());
  } else {
    found->second.trust = trust;
  }
}

void block_exchange::drop_member(const identity& node, block_effects& out) {
  const auto found = members_.find(node);
  if (found == members_.end()) return;
  give_up_flights(found->second, node);
  end_pushes(node, found->second, errc::unreachable, out);
  forget_queue(node, found->second);
  std::erase(fresh_, node);
  members_.erase(found);
  store_->set_members(config_.domain, members_.size());
}

void block_exchange::peer_up(const identity& node) {
  if (const auto m = members_.find(node); m != members_.end()) m->second.is_present = true;
}

/// Other members are asked at once for what this one was asked for. It is asked again itself after a while.
void block_exchange::peer_down(const identity& node, time_ms now, block_effects& out) {
  const auto found = members_.find(node);
  if (found == members_.end()) return;
  auto& m = found->second;
  give_up_flights(m, node);
  m.gives = m.is_present = false;
  // The link to a member that has banned this node ends again and again. Each put should still learn the reason.
  if (m.refused_below == 0) m.idle_until = std::max(m.idle_until, now + config_.search_wait_ms);
  end_pushes(node, m, errc::unreachable, out);
  m.window.restart(); // the next link may be another one
  m.push_window.restart();
  pump(now, out);
  look_around(now, out);
}

/// The member is asked again in the next round, and for the next content, because its operator may trust this node
/// then.
void block_exchange::member_refuses(const identity& node, const error& why, time_ms now, block_effects& out) {
  const auto found = members_.find(node);
  if (found == members_.end()) return;
  auto& m = found->second;
  m.refusal = why;
  m.refused_below = next_order_;
  m.refuses_until = now + config_.refusal_ms;
  m.gives = false;
  for (const auto& [name, f] : m.flights)
    if (const auto w = wants_.find(name); w != wants_.end()) w->second.has.erase(node);
  give_up_flights(m, node);
  end_pushes(node, m, why, out);
  pump(now, out);
  look_around(now, out);
}

void block_exchange::end_pushes(const identity& node, member& m, const error& why, block_effects& out) {
  for (const auto& [id, p] : std::exchange(m.pushes, {})) out.push_back(block_pushed{node, p.token, why, std::nullopt});
  m.pushed_bytes = 0;
}

void block_exchange::set_tree(const identity& topic, std::vector<identity> neighbours) {
  if (neighbours.empty()) {
    trees_.erase(topic);
  } else if (trees_.contains(topic) || trees_.size() < config_.trees_max) {
    trees_[topic] = std::move(neighbours);
  }
}

bool block_exchange::usable(const member& m, time_ms now) const noexcept {
  return m.trust >= config_.serve_trust_min && now >= m.punished_until && now >= m.idle_until;
}

/// Keeps up to `count` of them, in random order.
void block_exchange::draw(std::vector<identity>& from, std::size_t count) {
  count = std::min(count, from.size());
  for (std::size_t i = 0; i < count; ++i) std::swap(from[i], from[i + random_->below(from.size() - i)]);
  from.resize(count);
}

void block_exchange::allow_store(const identity& node, bool allowed) {
  if (const auto m = members_.find(node); m != members_.end()) m->second.may_store = allowed;
}

std::vector<identity> block_exchange::candidates(time_ms now) {
  std::vector<identity> result;
  for (const auto& [node, m] : members_)
    if (usable(m, now) && m.may_store) result.push_back(node);
  draw(result, result.size());
  std::ranges::stable_sort(result, {}, [&](const identity& node) {
    const auto& m = members_.at(node);
    return std::pair{now < m.refuses_until, !m.is_present};
  });
  return result;
}

/// Precondition: `node` is a member.
error block_exchange::distrust_of(const identity& node) const {
  return {errc::untrusted, "this node gives the member " + to_short_string(node) + " the trust " +
                               std::to_string(members_.at(node).trust) + ", which is below serve_trust_min (" +
                               std::to_string(config_.serve_trust_min) + ")"};
}

error block_exchange::why_members_are_left_out() const {
  for (const auto& [node, m] : members_)
    if (m.trust < config_.serve_trust_min) return distrust_of(node);
  return {};
}

/// Up to `count` random trusted members.
std::vector<identity> block_exchange::some_members(std::size_t count, const std::set<identity>& except) {
  std::vector<identity> result;
  for (const auto& [node, m] : members_)
    if (m.trust >= config_.serve_trust_min && m.punished_until <= ticked_ && !except.contains(node))
      result.push_back(node);
  draw(result, count);
  return result;
}

/// Members that are neighbours in the tree of a topic, at most tree_width. In topics whose nodes all send to all, these
/// are few of many.
std::vector<identity> block_exchange::along(const identity& topic, const std::set<identity>& except) {
  std::vector<identity> result;
  const auto tree = trees_.find(topic);
  if (tree == trees_.end()) return result;
  std::ranges::copy_if(tree->second, std::back_inserter(result),
                       [&](const identity& to) { return members_.contains(to) && !except.contains(to); });
  draw(result, config_.tree_width);
  return result;
}

void block_exchange::misbehaved(const identity& node, error why, time_ms now, block_effects& out) {
  auto& m = members_.at(node);
  m.punished_until = now + config_.penalty_ms;
  m.gives = false;
  forget_queue(node, m);
  give_up_flights(m, node);
  ++stats_.liars;
  why.detail +=
      (why.detail.empty() ? "" : "; ") + ("it is banned for " + std::to_string(config_.penalty_ms / 1000) + " s");
  out.push_back(block_misbehaviour{node, std::move(why)});
}

void block_exchange::fail(const error& why, block_effects& out) {
  if (!failed_) out.push_back(block_store_failed{why});
  failed_ = true;
}

void block_exchange::send(const identity& to, const block_message& m, block_effects& out) {
  out.push_back(peer_message{to, encode(m)});
}

expected<unit> block_exchange::receive(const identity& from, byte_view body, time_ms now, block_effects& out) {
  if (failed_) return errc::io_error;
  const auto found = members_.find(from);
  if (found == members_.end()) return hold(from, body, now);
  if (found->second.trust < config_.serve_trust_min) return refuse_distrusted(from, body, out);
  if (now < found->second.punished_until) return error{errc::untrusted, "the member has misbehaved lately"};
  found->second.punished_until = 0;
  found->second.is_present = true;
  found->second.refused_below = 0;
  auto m = decode_block_message(body);
  if (!m) { // a later version is no offence; honest members never cause other errors
    if (m.error() != errc::bad_version) misbehaved(from, m.error(), now, out);
    return m.error();
  }
  auto done = std::visit([&](const auto& message) { return on(from, message, now, out); }, *m);
  if (!done && done.error() == errc::io_error) fail(done.error(), out);
  return done;
}

/// Answers only requests, so that two members that distrust each other do not refuse each other's refusals.
error block_exchange::refuse_distrusted(const identity& from, byte_view body, block_effects& out) {
  ++stats_.refused;
  if (const auto m = decode_block_message(body)) {
    if (const auto* put = std::get_if<blocks_put>(&*m))
      send(from, blocks_stored{put->id, errc::untrusted, {}}, out);
    else if (std::holds_alternative<blocks_get>(*m) || std::holds_alternative<blocks_ask>(*m))
      send(from, blocks_stored{0, errc::untrusted, {}}, out);
  }
  return distrust_of(from);
}

/// Keeps a request from a node that is not known as a member yet. A node that has just joined may send one before this
/// node's list of members is updated; the host has checked that the sender is in the domain. If the request were
/// dropped, the sender would have to wait for a time-out.
expected<unit> block_exchange::hold(const identity& from, byte_view body, time_ms now) {
  const auto refuse = [this](error why) -> expected<unit> {
    ++stats_.refused;
    return why;
  };
  const auto of_one = std::ranges::count(early_, from, &early_request::from);
  if (early_.size() >= config_.early_max || static_cast<std::size_t>(of_one) >= config_.early_of_one_max)
    return refuse({errc::queue_full, "requests of nodes that are no members yet"});
  const auto m = decode_block_message(body);
  if (!m || !(std::holds_alternative<blocks_get>(*m) || std::holds_alternative<blocks_ask>(*m)))
    return refuse({errc::untrusted, "the sender is not known as a member"});
  early_.push_back({from, to_bytes(body), now + config_.early_ms});
  return ok();
}

void block_exchange::hear_early(time_ms now, block_effects& out) {
  for (auto& e : std::exchange(early_, {})) {
    if (members_.contains(e.from)) {
      (void)receive(e.from, e.body, now, out); // a failure of the store is reported as an effect
    } else if (now < e.until) {
      early_.push_back(std::move(e));
    } else {
      ++stats_.refused;
    }
  }
}

void block_exchange::tick(time_ms now, block_effects& out) {
  if (failed_) return;
  ticked_ = now;
  served_bytes_ = 0;
  hear_early(now, out);
  if (auto ticked = store_->tick(now); !ticked) return fail(ticked.error(), out);
  acknowledge(out);
  time_out(now, out);
  if (const auto lost = store_->take_lost(config_.domain, config_.wants_max - wants_.size()); !lost.empty())
    (void)want(lost, {}, now, out); // repair; this fails only if the store does
  for (auto& [who, m] : members_) time_out_pushes(who, m, now, out);
  pump(now, out);
  ask_fresh(now, out);
  look_around(now, out);
  serve(out);
}

std::optional<time_ms> block_exchange::next_timer() const {
  if (failed_) return std::nullopt;
  const auto fresh = !fresh_.empty() && !open_.empty();
  const auto heard = std::ranges::any_of(early_, [this](const auto& e) { return members_.contains(e.from); });
  if (!waiting_.empty() || fresh || heard) return ticked_; // at once: others wait
  auto at = store_->next_timer();
  const auto earlier = [&at](time_ms t) { at = at ? std::min(*at, t) : t; };
  const auto busy =
      !wants_.empty() || std::ranges::any_of(members_, [](const auto& m) { return !m.second.pushes.empty(); });
  if (busy) earlier(ticked_ + poll_ms);
  if (!early_.empty()) earlier(early_.front().until);
  return at;
}

} // namespace hanse
