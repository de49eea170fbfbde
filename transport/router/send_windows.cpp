#include "hanse/transport/router/send_windows.hpp"

#include "hanse/crypto/internal/assertions.hpp"

namespace hanse::internal {

namespace {

constexpr std::size_t barriers_per_window = 4; ///< more: more signatures
constexpr std::size_t idle_windows_min = 4096; ///< are kept, with their counts

bool uses_window(const post& p) {
  return p.message.kind == message_kind::tell && !p.reliable && !p.message.transport.datagrams && !p.next_hop;
}

std::size_t memory_of(const post& p) {
  return p.message.body.size() + message_overhead_bytes;
}

} // namespace

bool send_windows::must_wait(const post& p) const {
  const bool is_request = p.message.kind == message_kind::ask && !p.reliable;
  if (!uses_window(p) && (!is_request || holding_.empty())) return false;
  const auto found = windows_.find(p.message.destination);
  if (found == windows_.end()) return false;
  const auto& w = found->second;
  return is_request ? w.held_by_source.contains(p.message.source) : is_full(w) || !w.held.empty();
}

expected<unit> send_windows::hold(post& p, time_ms now) {
  auto& w = windows_.at(p.message.destination);
  if (!w.held.empty() && held_max_.is_reached_by(w.held_bytes + memory_of(p) - 1))
    return error{errc::queue_full, "too many messages wait for a busy engine; pace them with hanse::when_sent"};
  holding_.insert(p.message.destination);
  w.held_bytes += memory_of(p);
  ++w.held_by_source[p.message.source];
  w.held.push_back({std::move(p), now});
  return ok();
}

std::optional<post> send_windows::count(const post& p) {
  if (!uses_window(p)) return std::nullopt;
  if (windows_.size() >= forget_at_) {
    std::erase_if(windows_, [](const auto& w) { return w.second.barriers == 0 && w.second.held.empty(); });
    forget_at_ = 2 * windows_.size() + idle_windows_min;
  }
  auto& w = windows_[p.message.destination];
  w.sent += backlog_cost(p.message, p.count);
  if (w.sent - w.marked < window_bytes_ / barriers_per_window) return std::nullopt;
  return barrier_like(p.message, w);
}

post send_windows::barrier_like(const envelope& e, window& w) {
  auto p = note_to(e.source, e.destination, actors_protocol(),
                   shared_bytes{encode(call_header{.kind = call_kind::barrier})});
  p.message.kind = message_kind::ask;
  p.message.routing = e.routing;
  p.message.transport = e.transport;
  p.is_patient = p.ends_with_link = true;
  p.token = ++last_token_;
  w.marked = w.sent;
  ++w.barriers;
  barriers_.emplace(p.token, std::pair{e.destination, w.sent});
  return p;
}

/// Most faults confirm as well as an answer, because the engine cannot take barriers, or the messages are gone.
identity send_windows::settle(const answer& a) {
  const auto barrier = barriers_.extract(a.token);
  assert_that(!barrier.empty(), "a barrier has one outcome");
  const auto [destination, mark] = barrier.mapped();
  auto& w = windows_.at(destination);
  assert_that(w.barriers > 0 && mark <= w.sent, "a barrier confirms only what its window has sent");
  --w.barriers;
  const bool is_still_busy = a.fault && (a.fault->code == errc::timed_out || a.fault->code == errc::queue_full);
  if (!is_still_busy) w.confirmed = std::max(w.confirmed, mark);
  return destination;
}

std::optional<post> send_windows::next(const identity& destination, time_ms now) {
  if (!holding_.contains(destination)) return std::nullopt;
  auto& w = windows_.at(destination);
  if (is_full(w) && uses_window(w.held.front().message)) return std::nullopt;
  return release(w, w.held.begin(), now);
}

/// The wait counts for a request whose ttl is its deadline.
post send_windows::release(window& w, std::list<held_post>::iterator held, time_ms now) {
  auto p = std::move(held->message);
  const auto waited_ms = now - held->since_ms;
  w.held.erase(held);
  w.held_bytes -= memory_of(p);
  if (const auto own = w.held_by_source.find(p.message.source); --own->second == 0) w.held_by_source.erase(own);
  if (w.held.empty()) holding_.erase(p.message.destination);
  if (p.message.kind == message_kind::ask && !p.is_patient)
    p.message.ttl_ms = p.message.ttl_ms > waited_ms ? static_cast<std::uint32_t>(p.message.ttl_ms - waited_ms) : 1;
  return p;
}

std::vector<post> send_windows::take(const identity& source, const identity& destination, time_ms now) {
  std::vector<post> taken;
  if (destination && !holding_.contains(destination)) return taken;
  for (const auto& to : destination ? std::set<identity>{destination} : holding_) {
    auto& w = windows_.at(to);
    if (source && !w.held_by_source.contains(source)) continue;
    for (auto i = w.held.begin(); i != w.held.end();)
      if (const auto here = i++; !source || here->message.message.source == source)
        taken.push_back(release(w, here, now));
  }
  return taken;
}

/// A one-way message waits for as long as its receiver would still accept it from a link's queue.
send_windows::due send_windows::tick(time_ms now) {
  due out;
  for (const auto& to : std::set<identity>{holding_}) {
    auto& w = windows_.at(to);
    for (auto i = w.held.begin(); i != w.held.end();) {
      const auto here = i++;
      const auto& e = here->message.message;
      if (now >= here->since_ms + e.ttl_ms + (e.kind == message_kind::tell ? clock_skew_max_ms : 0))
        out.expired.push_back(release(w, here, now));
    }
    if (!w.held.empty() && w.barriers == 0) out.barriers.push_back(barrier_like(w.held.front().message.message, w));
  }
  return out;
}

void send_windows::audit() const {
  std::size_t rows = windows_.size();
  for (const auto& to : holding_) rows += windows_.at(to).held.size();
  if (!is_audit_due(rows)) return;
  std::size_t barriers = 0;
  for (const auto& [to, w] : windows_) {
    std::size_t held_bytes = 0;
    std::map<identity, std::size_t> by_source;
    for (const auto& held : w.held) {
      held_bytes += memory_of(held.message);
      ++by_source[held.message.message.source];
    }
    assert_that(held_bytes == w.held_bytes && by_source == w.held_by_source, "a window counts the messages it holds");
    assert_that(w.held.empty() != holding_.contains(to), "the router tends exactly the windows that hold messages");
    assert_that(w.confirmed <= w.marked && w.marked <= w.sent, "a window confirms nothing beyond its last barrier");
    barriers += w.barriers;
  }
  assert_that(barriers == barriers_.size(), "the windows count their open barriers");
}

} // namespace hanse::internal
