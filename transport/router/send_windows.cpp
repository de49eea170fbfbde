#include "hanse/transport/router/send_windows.hpp"

#include "hanse/crypto/internal/assertions.hpp"

namespace hanse::internal {

namespace {

constexpr std::size_t barriers_per_window = 4;                                 ///< more: more signatures
constexpr std::size_t unasked_bytes = 64 * 1024, first_window_bytes = 1 << 20; ///< before the question, and its answer
constexpr std::size_t idle_windows_min = 4096;                                 ///< are kept, with their counts

bool uses_window(const post& p) {
  return p.message.kind == message_kind::tell && !p.reliable && !p.message.transport.datagrams;
}

std::size_t memory_of(const post& p) {
  return p.message.body.size() + message_overhead_bytes;
}

} // namespace

window_receiver window_receiver_of(const post& p) {
  const auto& e = p.message;
  if (e.protocol.name != actors_protocol().name) return {e.destination, p.next_hop};
  const auto first = p.count == 1 ? e.body.view() : msgpack_reader{e.body.view()}.blob(body_size_max);
  const auto call = read_call(first); // the messages of a burst have one receiver
  const bool is_for_actor = call && call->header.kind != call_kind::down;
  return {e.destination, p.next_hop, is_for_actor ? call->header.target : reference{}};
}

std::size_t send_windows::size_of(const window& w) const {
  return std::min(window_bytes_, w.size != 0 ? w.size : first_window_bytes);
}

bool send_windows::must_wait(const post& p) const {
  const bool is_request = p.message.kind == message_kind::ask && !p.reliable;
  if (!uses_window(p) && (!is_request || holding_.empty())) return false;
  const auto found = windows_.find(window_receiver_of(p));
  if (found == windows_.end()) return false;
  const auto& w = found->second;
  return is_request ? w.held_by_source.contains(p.message.source) : is_full(w) || !w.held.empty();
}

expected<unit> send_windows::hold(post& p, time_ms now) {
  const auto to = window_receiver_of(p);
  auto& w = windows_.at(to);
  if (!w.held.empty() && held_max_.is_reached_by(w.held_bytes + memory_of(p) - 1))
    return error{errc::queue_full, "too many messages wait for a busy engine; pace them with hanse::when_sent"};
  holding_.insert(to);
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
  const auto to = window_receiver_of(p);
  auto& w = windows_[to];
  w.sent += backlog_cost(p.message, p.count);
  if (w.sent >= unasked_bytes && !std::exchange(w.has_asked, true)) return barrier_like(p.message, to, w, true);
  const auto size = w.size != 0 ? size_of(w) : window_bytes_;
  if (w.sent - w.marked < size / barriers_per_window) return std::nullopt;
  return barrier_like(p.message, to, w);
}

post send_windows::barrier_like(const envelope& e, const window_receiver& to, window& w, bool asks_for_size) {
  const call_header header{
      .kind = call_kind::barrier, .target = to.ref, .handler = asks_for_size ? asks_for_window_size : 0};
  auto p = note_to(e.source, e.destination, actors_protocol(), shared_bytes{encode(header)});
  p.message.kind = message_kind::ask;
  p.message.routing = e.routing;
  p.message.transport = e.transport;
  p.next_hop = to.member;
  p.is_patient = p.ends_with_link = true;
  p.token = ++last_token_;
  if (!asks_for_size) w.marked = w.sent;
  ++w.barriers;
  barriers_.emplace(p.token, open_barrier{to, asks_for_size ? 0 : w.sent});
  return p;
}

/// Most faults confirm as well as an answer, because the engine cannot take barriers, or the messages are gone.
window_receiver send_windows::settle(const answer& a) {
  const auto barrier = barriers_.extract(a.token);
  assert_that(!barrier.empty(), "a barrier has one outcome");
  const auto [to, mark] = barrier.mapped();
  auto& w = windows_.at(to);
  assert_that(w.barriers > 0 && mark <= w.sent, "a barrier confirms only what its window has sent");
  --w.barriers;
  const bool is_still_busy = a.fault && (a.fault->code == errc::timed_out || a.fault->code == errc::queue_full);
  if (!is_still_busy) w.confirmed = std::max(w.confirmed, mark);
  msgpack_reader in{a.fault ? byte_view{} : a.body.view()};
  in.array_exactly(1);
  const auto size = in.unsigned_integer(wire_number_max);
  if (in.finish() && size != 0) w.size = size;
  if (w.size == 0) w.size = window_bytes_;
  return to;
}

std::optional<post> send_windows::next(const window_receiver& to, time_ms now) {
  if (!holding_.contains(to)) return std::nullopt;
  auto& w = windows_.at(to);
  if (is_full(w) && uses_window(w.held.front().message)) return std::nullopt;
  return release(to, w, w.held.begin(), now);
}

/// The wait counts for a request whose ttl is its deadline.
post send_windows::release(const window_receiver& to, window& w, std::list<held_post>::iterator held, time_ms now) {
  auto p = std::move(held->message);
  const auto waited_ms = now - held->since_ms;
  w.held.erase(held);
  w.held_bytes -= memory_of(p);
  if (const auto own = w.held_by_source.find(p.message.source); --own->second == 0) w.held_by_source.erase(own);
  if (w.held.empty()) holding_.erase(to);
  if (p.message.kind == message_kind::ask && !p.is_patient)
    p.message.ttl_ms = p.message.ttl_ms > waited_ms ? static_cast<std::uint32_t>(p.message.ttl_ms - waited_ms) : 1;
  return p;
}

void send_windows::take_of(const identity& source, const window_receiver& to, time_ms now, std::vector<post>& taken) {
  auto& w = windows_.at(to);
  if (source && !w.held_by_source.contains(source)) return;
  for (auto i = w.held.begin(); i != w.held.end();)
    if (const auto here = i++; !source || here->message.message.source == source)
      taken.push_back(release(to, w, here, now));
}

std::vector<post> send_windows::take(const identity& source, time_ms now) {
  std::vector<post> taken;
  for (const auto& to : std::set<window_receiver>{holding_}) take_of(source, to, now, taken);
  return taken;
}

std::vector<window_receiver> send_windows::receivers_of(const identity& source, const identity& destination) const {
  std::vector<window_receiver> receivers;
  for (auto to = destination ? holding_.lower_bound({destination}) : holding_.begin();
       to != holding_.end() && (!destination || to->destination == destination); ++to)
    if (windows_.at(*to).held_by_source.contains(source)) receivers.push_back(*to);
  return receivers;
}

/// A receiver's share is twice its window.
std::vector<post> send_windows::take_fitting(const identity& source, const identity& destination, time_ms now) {
  std::vector<post> taken;
  for (const auto& to : receivers_of(source, destination)) {
    const auto& w = windows_.at(to);
    auto unconfirmed = w.sent - w.confirmed;
    for (auto i = w.held.begin(); i != w.held.end() && unconfirmed <= 2 * size_of(w); ++i)
      if (const auto& p = i->message; p.message.source == source) unconfirmed += backlog_cost(p.message, p.count);
    if (unconfirmed <= 2 * size_of(w)) take_of(source, to, now, taken);
  }
  return taken;
}

/// A one-way message waits for as long as its receiver would still accept it from a link's queue.
send_windows::due send_windows::tick(time_ms now) {
  due out;
  for (const auto& to : std::set<window_receiver>{holding_}) {
    auto& w = windows_.at(to);
    for (auto i = w.held.begin(); i != w.held.end();) {
      const auto here = i++;
      const auto& e = here->message.message;
      if (now >= here->since_ms + e.ttl_ms + (e.kind == message_kind::tell ? clock_skew_max_ms : 0))
        out.expired.push_back(release(to, w, here, now));
    }
    if (!w.held.empty() && w.barriers == 0) out.barriers.push_back(barrier_like(w.held.front().message.message, to, w));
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
