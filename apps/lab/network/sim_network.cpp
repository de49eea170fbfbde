#include "hanse/lab/network/sim_network.hpp"

namespace hanse {

namespace {

constexpr time_ms first_repeat_ms = 200; // TCP's shortest retransmission timeout on Linux; it doubles with each loss
constexpr std::size_t segment_bytes_min = 1460; // as on Ethernet
constexpr std::size_t segments_per_second = 50; // on a quick path; more: finer, but a simulation takes longer

std::size_t side_of(endpoint_id endpoint) noexcept {
  return endpoint & 1;
}
endpoint_id other(endpoint_id endpoint) noexcept {
  return endpoint ^ 1;
}

} // namespace

sim_network::sim_network(std::uint64_t seed, sim_path everywhere, time_ms reset_after_ms)
    : random_(seed), everywhere_(everywhere), reset_after_us_(1000 * reset_after_ms),
      has_fractions_(everywhere.has_fraction()), streams_(1) {}

void sim_network::set_path(const std::string& from, const std::string& to, const sim_path& path) {
  paths_[{from, to}] = path;
  has_fractions_ |= path.has_fraction();
}

void sim_network::set_paths_to(const std::string& to, const std::optional<sim_path>& path) {
  paths_to_.erase(to);
  if (!path) return;
  paths_to_.emplace(to, *path);
  has_fractions_ |= path->has_fraction();
}

void sim_network::find_paths_by(path_finder finder, bool has_fractions) {
  finder_ = std::move(finder);
  has_fractions_ |= has_fractions;
}

sim_network::micros sim_network::exact(time_ms now) const noexcept {
  return has_fractions_ && present_ / 1000 == now ? present_ : 1000 * now;
}

sim_path sim_network::path_of(const path_key& path) const {
  if (const auto own = paths_.find(path); own != paths_.end()) return own->second;
  if (const auto shared = paths_to_.find(path.second); shared != paths_to_.end()) return shared->second;
  return finder_ ? finder_(path.first, path.second).value_or(everywhere_) : everywhere_;
}

sim_network::micros sim_network::latency(const sim_path& path) {
  const micros step = path.has_fraction() ? 1 : 1000;
  const auto spread = path.most_us() > path.least_us() ? path.most_us() - path.least_us() : 0;
  auto out = path.least_us() + step * random_.below(spread / step + 1);
  if (path.spike_permille > 0 && random_.below(1000) < path.spike_permille) out += 1000 * path.spike_ms;
  return out;
}

/// Returns how long TCP repeats a packet until one copy arrives.
sim_network::micros sim_network::draw_repeating_us(const sim_path& path) {
  micros repeating_us = 0;
  while (repeating_us <= reset_after_us_ && path.loss_permille > 0 && random_.below(1000) < path.loss_permille)
    repeating_us = 2 * repeating_us + 1000 * first_repeat_ms;
  return repeating_us;
}

std::uint64_t sim_network::draw_arrival_us(const std::string& from, const std::string& to, std::size_t size,
                                           time_ms now) {
  const path_key key{from, to};
  const auto path = path_of(key);
  const auto left_us = path.bytes_per_second == 0 ? exact(now) : transmit(key, size, exact(now));
  const auto repeating_us = draw_repeating_us(path);
  return left_us + repeating_us + latency(path);
}

time_ms sim_network::blocked_for_ms(const std::string& from, const std::string& to) const {
  const auto until_us = clogs_.empty() && partitions_.empty() ? 0 : blocked_until({from, to});
  return until_us <= present_ ? 0 : 1 + (until_us - present_ - 1) / 1000;
}

time_ms sim_network::draw_round_trip(const std::string& from, const std::string& to) {
  const auto there = latency(path_of({from, to}));
  return (there + latency(path_of({to, from})) + 500) / 1000;
}

void sim_network::listen(const std::string& host) {
  listeners_.insert(host);
}

void sim_network::set_nat(const std::string& host, bool is_behind) {
  if (is_behind)
    behind_nat_.insert(host);
  else
    behind_nat_.erase(host);
}

void sim_network::forget_mappings(const std::string& host) {
  for (const auto end : ends_of_[host])
    if (auto* s = find(end); s && side_of(end) == 0 && s->open[1]) s->is_forgotten = true;
}

sim_network::stream* sim_network::find(endpoint_id endpoint) {
  return endpoint / 2 < streams_.size() ? streams_[endpoint / 2].get() : nullptr;
}

std::size_t sim_network::open_streams() const noexcept {
  return static_cast<std::size_t>(std::ranges::count_if(streams_, [](const auto& s) { return s != nullptr; }));
}

endpoint_id sim_network::connect(const std::string& from, const std::string& to, time_ms now) {
  return open(from, to, false, exact(now));
}

endpoint_id sim_network::connect_at_once(const std::string& from, const std::string& to, time_ms now) {
  return open(from, to, true, exact(now));
}

endpoint_id sim_network::open(const std::string& from, const std::string& to, bool at_once, micros now) {
  const endpoint_id end = 2 * streams_.size();
  auto& s = *streams_.emplace_back(std::make_unique<stream>());
  s.ways[0].path = {from, to};
  s.ways[1].path = {to, from};
  ends_of_[from].push_back(end);
  ends_of_[to].push_back(other(end));
  s.opens_at_once = at_once;
  at_once ? put_at_once(end, item_kind::syn, {}, now) : put(end, item_kind::syn, {}, now);
  return end;
}

/// Returns when data has left its sender and entered its receiver. All streams of a host share its bandwidth.
sim_network::micros sim_network::transmit(const path_key& path, std::size_t size, micros now) {
  const auto rate = path_of(path).bytes_per_second;
  if (rate == 0) return now;
  const auto duration = 1'000'000 * size / rate;
  auto &sent = sent_until_us_[path.first], &received = received_until_us_[path.second];
  sent = std::max(sent, now) + duration;
  received = std::max(received, now) + duration;
  const auto done = std::max(sent, received);
  return has_fractions_ ? done : done - done % 1000;
}

// Sends an item after all earlier ones in this direction.
void sim_network::put(endpoint_id sender, item_kind what, bytes data, micros now) {
  auto& way = find(sender)->ways[side_of(sender)];
  if (way.unsent.empty() && path_of(way.path).bytes_per_second == 0) return depart(sender, what, std::move(data), now);
  way.unsent_bytes += data.size();
  way.unsent.push_back({what, now, std::move(data)});
  send_segments(sender, now);
}

void sim_network::put_at_once(endpoint_id sender, item_kind what, bytes data, micros now) {
  if (!find(sender)->ways[side_of(sender)].unsent.empty()) return put(sender, what, std::move(data), now);
  travel(sender, {what, now, std::move(data)});
}

// A segment leaves when the one before it has, so that other streams get their turn in between.
void sim_network::send_segments(endpoint_id sender, micros now) {
  if (!find(sender)) return;
  auto& way = find(sender)->ways[side_of(sender)];
  const auto rate = path_of(way.path).bytes_per_second;
  const auto size_max = rate == 0 ? SIZE_MAX : std::max<std::size_t>(segment_bytes_min, rate / segments_per_second);
  while (!way.unsent.empty() && !way.blocked_since && way.free_at <= now) {
    const auto what = way.unsent.front().what;
    bytes segment;
    while (!way.unsent.empty() && way.unsent.front().what == what && segment.size() < size_max) {
      const auto rest = byte_view{way.unsent.front().bytes}.subspan(way.first_sent);
      const auto count = std::min(rest.size(), size_max - segment.size());
      append(segment, rest.first(count));
      way.first_sent = count == rest.size() ? 0 : way.first_sent + count;
      if (way.first_sent == 0) way.unsent.pop_front();
    }
    way.unsent_bytes -= segment.size();
    depart(sender, what, std::move(segment), now);
  }
  if (!way.unsent.empty() && !way.blocked_since && !std::exchange(way.will_go_on, true))
    agenda_.at(way.free_at, [this, sender] {
      if (auto* s = find(sender)) s->ways[side_of(sender)].will_go_on = false;
      send_segments(sender, now_);
    });
  if (way.has_room && way.unsent_bytes < sim_buffer_bytes) std::exchange(way.has_room, {})();
}

void sim_network::waive_bandwidth(endpoint_id endpoint, std::size_t size) {
  if (auto* s = find(endpoint)) s->ways[side_of(endpoint)].waived_bytes += size;
}

bool sim_network::has_limited_rate(endpoint_id endpoint) {
  const auto* s = find(endpoint);
  return s != nullptr && path_of(s->ways[side_of(endpoint)].path).bytes_per_second != 0;
}

bool sim_network::is_full(endpoint_id endpoint, std::function<void()> has_room) {
  auto* s = find(endpoint);
  if (!s || s->ways[side_of(endpoint)].unsent_bytes < sim_buffer_bytes) return false;
  s->ways[side_of(endpoint)].has_room = std::move(has_room);
  return true;
}

bool sim_network::has_all_arrived(endpoint_id endpoint) {
  const auto* s = find(endpoint);
  return s != nullptr && s->ways[side_of(endpoint)].unsent.empty() && s->ways[side_of(endpoint)].under_way.empty();
}

void sim_network::depart(endpoint_id sender, item_kind what, bytes data, micros now) {
  auto& way = find(sender)->ways[side_of(sender)];
  const auto path = path_of(way.path);
  const auto repeating_us = draw_repeating_us(path);
  if (repeating_us > reset_after_us_) agenda_.at(now + reset_after_us_, [this, sender] { break_stream(sender, now_); });
  const auto waived = std::min(way.waived_bytes, data.size());
  way.waived_bytes -= waived;
  way.free_at = waived != 0 && waived == data.size() ? now : transmit(way.path, data.size() - waived, now);
  travel(sender, {what, way.free_at + repeating_us + latency(path), std::move(data)});
}

// Lets an item arrive at its time, or else right after the one before it.
void sim_network::travel(endpoint_id sender, item what) {
  auto& way = find(sender)->ways[side_of(sender)];
  way.last_at = what.at = std::max(what.at, way.last_at);
  way.under_way.push_back(std::move(what));
  if (!way.blocked_since) agenda_.at(way.last_at, [this, sender] { run_way(sender); });
}

expected<unit> sim_network::send_at_once(endpoint_id endpoint, byte_view data, time_ms now) {
  const stream* s = find(endpoint);
  if (!s || !s->open[side_of(endpoint)]) return errc::link_closed;
  if (!data.empty()) put_at_once(endpoint, item_kind::data, to_bytes(data), exact(now));
  return ok();
}

expected<unit> sim_network::send(endpoint_id endpoint, byte_view data, time_ms now) {
  stream* s = find(endpoint);
  if (!s || !s->open[side_of(endpoint)]) return errc::link_closed;
  if (data.empty()) return ok();
  const auto path = path_of(s->ways[side_of(endpoint)].path);
  if (data.size() > 1 && path.split_permille > 0 && random_.below(1000) < path.split_permille) {
    const auto cut = 1 + random_.below(data.size() - 1);
    put(endpoint, item_kind::data, to_bytes(data.first(cut)), exact(now));
    data = data.subspan(cut);
  }
  put(endpoint, item_kind::data, to_bytes(data), exact(now));
  return ok();
}

void sim_network::close(endpoint_id endpoint, time_ms now) {
  stream* s = find(endpoint);
  if (!s || !s->open[side_of(endpoint)]) return;
  s->open[side_of(endpoint)] = false;
  put(endpoint, item_kind::fin, {}, exact(now));
}

void sim_network::reset(endpoint_id endpoint, time_ms now) {
  break_stream(endpoint, exact(now));
}

void sim_network::break_stream(endpoint_id endpoint, micros now) {
  const error why{errc::link_closed, "reset"};
  end_at(endpoint, why, now);
  end_at(other(endpoint), why, now);
  if (find(endpoint)) streams_[endpoint / 2].reset();
}

std::vector<endpoint_id> sim_network::crash(const std::string& host, time_ms now) {
  listeners_.erase(host);
  auto ends = ends_of_[host];
  std::erase_if(ends_of_[host], [this](endpoint_id end) { return !find(end); });
  for (const auto end : ends)
    if (auto* s = find(end); s && std::exchange(s->open[side_of(end)], false)) {
      auto& way = s->ways[side_of(end)];
      way.unsent.remove_if([](const item& i) { return i.what == item_kind::data; });
      way.unsent_bytes = way.first_sent = 0;
      put(end, item_kind::rst, {}, exact(now));
    }
  return ends;
}

void sim_network::send_datagram(const std::string& from, const std::string& to, byte_view data, time_ms now) {
  const path_key path{from, to};
  const auto conditions = path_of(path);
  const auto happens = [&](std::uint32_t permille) { return permille > 0 && random_.below(1000) < permille; };
  const int copies = happens(conditions.duplicate_permille) ? 2 : 1;
  const auto sent = transmit(path, data.size(), exact(now));
  for (int i = 0; i < copies; ++i) {
    if (happens(conditions.loss_permille)) continue;
    agenda_.at(sent + latency(conditions), [this, path, copy = to_bytes(data)]() mutable {
      if (blocked(path, now_) || behind_nat_.contains(path.second)) return; // lost
      pending_.push_back({sim_event::kind::datagram, now_ / 1000, 0, path.second, path.first, std::move(copy), {}});
    });
  }
}

sim_network::micros sim_network::blocked_until(const path_key& path) const {
  const auto clog = clogs_.find(path);
  auto until_us = clog == clogs_.end() ? 0 : clog->second;
  for (const auto& [paths, end_us] : partitions_)
    if (end_us > until_us && paths->contains(path.first, path.second)) until_us = end_us;
  return until_us;
}

void sim_network::partition(const std::set<std::string>& a, const std::set<std::string>& b, bool one_way, time_ms now) {
  const sim::named_sides sides{{std::vector(a.begin(), a.end()), std::vector(b.begin(), b.end())}, one_way};
  block(std::make_shared<const sim::blocked_paths>(sides), UINT64_MAX, now);
}

void sim_network::block(sim::shared_paths paths, time_ms until, time_ms now) {
  const bool has_end = until < UINT64_MAX / 1000;
  partitions_.emplace_back(std::move(paths), has_end ? 1000 * until : UINT64_MAX);
  if (has_end) agenda_.at(std::max(1000 * until, exact(now)), [this] { release(now_); });
}

void sim_network::clog(const std::string& from, const std::string& to, time_ms until, time_ms now) {
  auto& end = clogs_[{from, to}];
  const auto until_us = 1000 * std::min(until, UINT64_MAX / 1000);
  end = std::max(end, until_us);
  agenda_.at(std::max(until_us, exact(now)), [this] { release(now_); });
}

void sim_network::heal(time_ms now) {
  clogs_.clear();
  partitions_.clear();
  release(exact(now));
}

// Resumes delivery on paths that are not blocked any more.
void sim_network::release(micros now) {
  const auto is_over = [now](const auto& with_end) { return with_end.second <= now; };
  std::erase_if(clogs_, is_over);
  std::erase_if(partitions_, is_over);
  for (endpoint_id end = 0; end < 2 * streams_.size(); ++end) {
    if (!find(end)) continue;
    auto& way = find(end)->ways[side_of(end)];
    if (!way.blocked_since || blocked(way.path, now)) continue;
    way.blocked_since.reset();
    auto at = now + latency(path_of(way.path));
    for (auto& i : way.under_way) {
      at = i.at = std::max(i.at, at);
      agenda_.at(at, [this, end] { run_way(end); });
    }
    way.last_at = std::max(way.last_at, at);
    send_segments(end, now);
  }
}

time_ms sim_network::next_event_time() const noexcept {
  const auto next = next_event_us();
  return next == UINT64_MAX ? next : next / 1000 + (next % 1000 > 0 ? 1 : 0);
}

std::uint64_t sim_network::next_event_us() const noexcept {
  return pending_.empty() ? agenda_.next() : std::min(agenda_.next(), 1000 * pending_.front().at);
}

std::vector<sim_event> sim_network::advance_us(std::uint64_t now_us) {
  present_ = now_us;
  while (agenda_.next() <= now_us) {
    now_ = agenda_.next();
    agenda_.take()();
  }
  return std::exchange(pending_, {});
}

void sim_network::run_way(endpoint_id sender) {
  for (;;) {
    stream* s = find(sender);
    if (!s) return;
    auto& way = s->ways[side_of(sender)];
    if (way.under_way.empty() || way.under_way.front().at > now_) return;
    if (blocked(way.path, now_)) {
      if (way.blocked_since) return;
      way.blocked_since = now_;
      return agenda_.at(now_ + reset_after_us_, [this, sender] { check_reset(sender); });
    }
    item next = std::move(way.under_way.front());
    way.under_way.pop_front();
    deliver(sender, std::move(next));
  }
}

void sim_network::deliver(endpoint_id sender, item what) {
  stream& s = *find(sender);
  const endpoint_id receiver = other(sender);
  const auto& from = s.ways[side_of(sender)].path.first;
  const auto& to = s.ways[side_of(sender)].path.second;
  const auto tell = [&](sim_event::kind kind) {
    pending_.push_back({kind, now_ / 1000, receiver, to, from, std::move(what.bytes), {}});
  };
  if (s.is_forgotten) {
    if (side_of(sender) == 0) end_at(sender, {errc::link_closed, "reset"}, now_);
    if (!s.open[0] && !s.open[1]) streams_[sender / 2].reset();
    return;
  }
  switch (what.what) {
  case item_kind::syn:
    if (behind_nat_.contains(to))
      return agenda_.at(now_ + 1000 * sim_connect_timeout_ms, [this, sender] {
        end_at(sender, {errc::unreachable, "connect: no answer"}, now_);
        streams_[sender / 2].reset();
      });
    if (!listeners_.contains(to)) return put(receiver, item_kind::refused, {}, now_);
    s.open[side_of(receiver)] = true;
    tell(sim_event::kind::accepted);
    if (s.opens_at_once) return put_at_once(receiver, item_kind::accepted, {}, now_);
    return put(receiver, item_kind::accepted, {}, now_);
  case item_kind::accepted:
    if (s.open[side_of(receiver)]) tell(sim_event::kind::connected);
    return;
  case item_kind::data:
    if (s.open[side_of(receiver)]) tell(sim_event::kind::data);
    return;
  case item_kind::refused:
    end_at(receiver, {errc::unreachable, "nobody listens there"}, now_);
    break;
  case item_kind::fin:
    end_at(receiver, {errc::link_closed, "closed by the far end"}, now_);
    break;
  case item_kind::rst:
    end_at(receiver, {errc::link_closed, "reset"}, now_);
    break;
  }
  if (!s.open[0] && !s.open[1]) streams_[sender / 2].reset();
}

void sim_network::end_at(endpoint_id endpoint, const error& why, micros now) {
  stream* s = find(endpoint);
  if (!s || !std::exchange(s->open[side_of(endpoint)], false)) return;
  const auto& [host, far] = s->ways[side_of(endpoint)].path;
  pending_.push_back({sim_event::kind::closed, now / 1000, endpoint, host, far, {}, why});
}

// Resets a stream whose data has been held back for too long.
void sim_network::check_reset(endpoint_id sender) {
  stream* s = find(sender);
  if (!s) return;
  const auto& since = s->ways[side_of(sender)].blocked_since;
  if (since && *since + reset_after_us_ <= now_) break_stream(sender, now_);
}

} // namespace hanse
