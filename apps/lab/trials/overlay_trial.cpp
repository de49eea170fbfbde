#include "hanse/lab/trials/overlay_trial.hpp"

#include "hanse/protocols/wire/codec.hpp"

#include <algorithm>

namespace hanse::sim {
namespace {

constexpr time_ms start_every_ms = 10; ///< between the starts of two nodes
constexpr time_ms cycle_ms = 600'000;
constexpr std::size_t path_sources_max = 1000; ///< nodes from which shortest paths are measured

/// The paper's sizes. Nodes need few pings, because a link breaks as soon as its node stops.
plumtree_config trial_config() {
  plumtree_config c;
  c.overlay.shuffle_ms = cycle_ms;
  c.overlay.ping_ms = cycle_ms;
  c.seen_max = c.cache_max = 32; // messages are sent one after the other
  return c;
}

/// An identity that ends with the node's number. The bytes before it are random, so that identities are not in the
/// order of the numbers.
identity identity_of(std::uint32_t number, random_source& random) {
  std::array<std::byte, 32> key;
  random.fill(key);
  std::memcpy(key.data() + 28, &number, sizeof number);
  return identity::trusted(identity_kind::individual, key);
}

std::uint32_t number_of(const identity& id) {
  std::uint32_t number = 0;
  std::memcpy(&number, id.bytes().data() + 28, sizeof number);
  return number;
}

/// Returns how many payloads a message of Plumtree carries, and the hop count of the first one. Both are 0 for a
/// message without payloads.
std::pair<std::uint64_t, std::uint32_t> payloads_in(byte_view body) {
  msgpack_reader in{body};
  if (in.array(5) != 3 || in.unsigned_integer() != 0) return {};
  in.unsigned_integer();
  const auto count = in.array(2 * payloads_in_message_max) / 2;
  return {count, static_cast<std::uint32_t>(in.unsigned_integer())};
}

} // namespace

struct overlay_trial::node final : payload_sink {
  node(const identity& self, random_source& random) : id(self), machine({self, *this, random}, trial_config()) {}

  payload_verdict offer(const identity&, const shared_bytes&, time_ms) override {
    is_new = true;
    return payload_verdict::fresh;
  }

  identity id;
  plumtree machine;
  bool alive = false;
  bool is_new = false; ///< the message that is being handled brought a payload
  time_ms timer = 0;   ///< the valid entry of timers_
};

overlay_trial::~overlay_trial() = default;

overlay_trial::overlay_trial(std::uint32_t nodes, std::uint64_t seed, const trial_links& links)
    : random_(seed), links_(links) {
  std::vector<identity> members;
  for (std::uint32_t i = 0; i < nodes; ++i) {
    nodes_.push_back(std::make_unique<node>(identity_of(i, random_), random_));
    members.push_back(nodes_.back()->id);
  }
  std::ranges::sort(members);
  for (std::uint32_t i = 0; i < nodes; ++i) {
    nodes_[i]->alive = true;
    act(i, [&](plumtree& m) { m.members_changed(members, now_, effects_); });
    run_until(now_ + start_every_ms);
  }
}

/// The latency between two nodes, which never changes and is the same in both directions.
time_ms overlay_trial::latency(std::uint32_t a, std::uint32_t b) const {
  auto mixed = (std::uint64_t{std::min(a, b)} << 32 | std::max(a, b)) * 0x9e3779b97f4a7c15;
  mixed ^= mixed >> 32;
  return links_.latency_min_ms + mixed % (links_.latency_max_ms - links_.latency_min_ms + 1);
}

/// Calls `f` with the machine of a node, sends the messages that result, and sets the node's timer.
template <class F>
void overlay_trial::act(std::uint32_t self, F f) {
  auto& n = *nodes_[self];
  f(n.machine);
  n.machine.flush(now_, effects_);
  for (auto& e : effects_)
    if (auto* m = std::get_if<peer_message>(&e)) {
      const auto to = number_of(m->to);
      under_way_[now_ + latency(self, to)].push_back({self, to, std::move(m->body)});
    }
  effects_.clear();
  const auto timer = n.machine.next_timer();
  if (!timer || (n.timer > now_ && n.timer <= *timer)) return; // an early tick does no harm
  n.timer = std::max(*timer, now_ + 1);
  timers_.emplace(n.timer, self);
}

void overlay_trial::run_until(time_ms end) {
  while (true) {
    const auto timer = timers_.empty() ? UINT64_MAX : timers_.top().first;
    const auto arrival = under_way_.empty() ? UINT64_MAX : under_way_.begin()->first;
    if (std::min(timer, arrival) > end) break;
    now_ = std::min(timer, arrival);
    if (arrival <= timer) {
      const auto arrived = under_way_.extract(under_way_.begin());
      for (const auto& d : arrived.mapped()) deliver(d);
      continue;
    }
    const auto self = timers_.top().second;
    timers_.pop();
    auto& n = *nodes_[self];
    if (!n.alive || n.timer != timer) continue;
    n.timer = 0;
    act(self, [&](plumtree& m) { m.tick(now_, effects_); });
  }
  now_ = end;
}

void overlay_trial::deliver(const delivery& d) {
  auto& to = *nodes_[d.to];
  if (!to.alive) {
    if (nodes_[d.from]->alive) act(d.from, [&](plumtree& m) { m.peer_down(to.id, now_, effects_); });
    return;
  }
  const auto [payloads, hop] = payloads_in(d.body);
  copies_ += payloads;
  to.is_new = false;
  act(d.to, [&](plumtree& m) { (void)m.receive(nodes_[d.from]->id, d.body, now_, effects_); });
  if (!to.is_new) return;
  last_hop_ = std::max(last_hop_, hop);
  delays_.push_back(now_ - sent_ms_);
}

void overlay_trial::run_cycles(std::uint32_t cycles) {
  run_until(now_ + cycles * cycle_ms);
}

void overlay_trial::fail(double share) {
  std::vector<std::uint32_t> order(nodes_.size());
  for (std::uint32_t i = 0; i < order.size(); ++i) order[i] = i;
  const auto count = static_cast<std::size_t>(share * static_cast<double>(order.size()));
  for (std::size_t i = 0; i < count; ++i) {
    std::swap(order[i], order[i + random_.below(order.size() - i)]);
    nodes_[order[i]]->alive = false;
  }
  for (std::uint32_t i = 0; i < nodes_.size(); ++i) {
    if (!nodes_[i]->alive) continue;
    const auto neighbours = nodes_[i]->machine.overlay().active(); // a copy, because it changes
    for (const auto& n : neighbours)
      if (!nodes_[number_of(n.first)]->alive) act(i, [&](plumtree& m) { m.peer_down(n.first, now_, effects_); });
  }
}

/// Returns a random node that lives and whose number is smaller than `below`.
std::uint32_t overlay_trial::any_living(std::uint64_t below) {
  while (true)
    if (const auto i = static_cast<std::uint32_t>(random_.below(std::min(below, nodes_.size()))); nodes_[i]->alive)
      return i;
}

message_spread overlay_trial::flood() {
  const auto r = reach_of(any_living());
  run_until(now_ + links_.message_every_ms);
  return spread_of(r.receivers, r.links - r.receivers, r.last_hop); // no receiver sends it back
}

message_spread overlay_trial::broadcast(std::uint32_t sources) {
  const auto source = any_living(sources);
  ++message_;
  copies_ = last_hop_ = 0;
  delays_.clear();
  sent_ms_ = now_;
  bytes payload(sizeof message_);
  std::memcpy(payload.data(), &message_, payload.size());
  act(source, [&](plumtree& m) { m.broadcast(shared_bytes{std::move(payload)}, now_, effects_); });
  run_until(now_ + links_.message_every_ms);
  return spread_of(delays_.size(), copies_, last_hop_);
}

message_spread overlay_trial::spread_of(std::uint64_t receivers, std::uint64_t copies, std::uint32_t last_hop) const {
  const auto living = std::ranges::count_if(nodes_, [](const auto& n) { return n->alive; });
  const auto count = static_cast<double>(receivers);
  return {count / std::max(static_cast<double>(living - 1), 1.0),
          static_cast<double>(copies) / std::max(count, 1.0) - 1, static_cast<double>(last_hop)};
}

std::vector<std::uint32_t> overlay_trial::neighbours_of(std::uint32_t self) const {
  std::vector<std::uint32_t> all;
  for (const auto& [id, n] : nodes_[self]->machine.overlay().active())
    if (nodes_[number_of(id)]->alive) all.push_back(number_of(id));
  return all;
}

/// Searches all nodes that a message can reach, nearest first.
overlay_trial::reach overlay_trial::reach_of(std::uint32_t source) const {
  reach r;
  std::vector<std::uint32_t> distance(nodes_.size(), UINT32_MAX), queue{source};
  distance[source] = 0;
  for (std::size_t at = 0; at < queue.size(); ++at)
    for (const auto next : neighbours_of(queue[at])) {
      ++r.links;
      if (distance[next] != UINT32_MAX) continue;
      r.last_hop = distance[next] = distance[queue[at]] + 1;
      r.hops += r.last_hop;
      queue.push_back(next);
    }
  r.receivers = queue.size() - 1;
  return r;
}

overlay_shape overlay_trial::shape() {
  overlay_shape result;
  double living = 0;
  for (std::uint32_t i = 0; i < nodes_.size(); ++i) {
    if (!nodes_[i]->alive) continue;
    ++living;
    const auto mine = neighbours_of(i);
    const auto count = static_cast<double>(mine.size());
    result.neighbours += count;
    std::ptrdiff_t closed = 0;
    for (const auto a : mine)
      for (const auto b : neighbours_of(a)) closed += std::ranges::count(mine, b);
    if (mine.size() > 1) result.clustering += static_cast<double>(closed) / (count * (count - 1));
  }
  result.clustering /= living;
  result.neighbours /= living;
  std::uint64_t hops = 0, pairs = 0;
  for (std::size_t s = 0; s < std::min(path_sources_max, nodes_.size()); ++s) {
    const auto r = reach_of(any_living());
    hops += r.hops;
    pairs += r.receivers;
  }
  result.path = static_cast<double>(hops) / static_cast<double>(pairs);
  return result;
}

} // namespace hanse::sim
