// See internal/flow_control.hpp.
#include "hanse/transport/router/internal/flow_control.hpp"

#include "hanse/transport/router/internal/advertised.hpp"

namespace hanse::internal {

/// An answer never waits, because the busy engine may need it to go on. So that it overtakes as little as possible, it
/// takes the earlier messages of its source along, as far as their receiver has room.
std::vector<post> flow_control::take_along(const post& p, time_ms now) {
  const auto& e = p.message;
  if (e.body.empty() || (e.kind != message_kind::reply && e.kind != message_kind::fault)) return {};
  return windows_.take_fitting(e.source, e.destination, now);
}

std::optional<post> flow_control::count(const post& p) {
  auto barrier = windows_.count(p);
  if (barrier && !prepare(*barrier)) barrier.reset();
  return barrier;
}

/// Only a receiver at the other end of a link has a window. For others, this confirms the barrier and returns false.
bool flow_control::prepare(post& barrier) {
  const auto to = window_receiver_of(barrier);
  const auto host = node_of(to);
  const bool is_for_node = host == to.destination && !to.ref;
  const auto header = read_call(barrier.message.body.view())->header;
  const bool is_understood = to.member || header.handler != 0 ? reads_outcomes(known_.adverts(), host)
                                                              : reads_call_headers(known_.adverts(), host);
  if (is_for_node || !links_.contains(host) || !is_understood) {
    answer confirmed;
    confirmed.token = barrier.token;
    windows_.settle(confirmed);
    return false;
  }
  barrier.reply_to = own_;
  return true;
}

identity flow_control::node_of(const window_receiver& to) const {
  return to.member ? to.member : to.ref ? to.destination : known_.host_of(to.destination);
}

flow_control::due flow_control::tend(time_ms now) {
  auto [expired, barriers] = windows_.tick(now);
  due result{std::move(expired), {}};
  for (auto& barrier : barriers) {
    const auto to = window_receiver_of(barrier);
    result.stalled.emplace_back(to, prepare(barrier) ? std::optional{std::move(barrier)} : std::nullopt);
  }
  return result;
}

// --- engines that end ---

std::vector<post> flow_control::let_linger(const key_pair& engine, time_ms now) {
  const auto id = engine.identity();
  auto fitting = windows_.take_fitting(id, {}, now);
  if (!windows_.receivers_of(id).empty()) lingering_.emplace(id, lingering_sender{engine});
  return fitting;
}

const key_pair* flow_control::key_of_lingering(const identity& engine) const {
  const auto sender = lingering_.find(engine);
  return sender == lingering_.end() ? nullptr : &sender->second.key;
}

/// Whether messages of this engine wait for a receiver at this node.
bool flow_control::holds_for(const identity& node, const identity& engine) const {
  return std::ranges::any_of(windows_.receivers_of(engine), [&](const auto& to) { return node_of(to) == node; });
}

bool flow_control::defers_end(const identity& engine, const identity& watcher) {
  const auto sender = lingering_.find(engine);
  if (sender == lingering_.end() || !holds_for(watcher, engine)) return false;
  sender->second.late_watchers.insert(watcher);
  return true;
}

std::vector<std::pair<identity, identity>> flow_control::take_due_ends() {
  std::vector<std::pair<identity, identity>> ends;
  for (auto sender = lingering_.begin(); sender != lingering_.end();) {
    const auto engine = sender->first;
    for (const auto& node : std::exchange(sender->second.late_watchers, {}))
      if (!defers_end(engine, node)) ends.emplace_back(engine, node);
    sender = windows_.receivers_of(engine).empty() ? lingering_.erase(sender) : std::next(sender);
  }
  return ends;
}

std::set<identity> flow_control::stop_lingering(const identity& engine) {
  auto sender = lingering_.extract(engine);
  return sender ? std::move(sender.mapped().late_watchers) : std::set<identity>{};
}

} // namespace hanse::internal
