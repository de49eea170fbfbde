#include "hanse/lab/world/wiring.hpp"

#include "hanse/lab/plan/fault_type.hpp"
#include "hanse/protocols/wire/burst.hpp"
#include "hanse/protocols/wire/codec.hpp"
#include "hanse/protocols/wire/unsigned_batch.hpp"
#include "hanse/transport/router/router.hpp"

#include <algorithm>

namespace hanse::test {

namespace {

constexpr time_ms duplicate_within_ms = 50; ///< a duplicate comes soon, as in real networks

constexpr std::string_view workload_protocol_name = "hanse.unicast.test";

bool is_aimed_at(const wire_fault& f, const envelope& m) {
  return (f.protocol.empty() || f.protocol == m.protocol.name || f.protocol == to_string(m.protocol)) &&
         (f.handler.empty() || f.handler == f.name_of_handler(m));
}

/// Returns whether a payload has a message with the fault's protocol and handler.
bool is_aimed_at(const wire_fault& f, byte_view payload) {
  if (f.protocol.empty() && f.handler.empty()) return true;
  return std::ranges::any_of(messages_in(payload), [&](const envelope& m) { return is_aimed_at(f, m); });
}

/// `target` is a payload or a message.
bool strike_at(const wire_fault& f, const auto& target, time_ms now, random_source& random,
               std::vector<time_ms>& delays) {
  if (delays.empty() || random.below(1000) >= f.permille || !is_aimed_at(f, target)) return false;
  if (f.what == sim::fault_kind::loss)
    delays.clear();
  else if (f.what == sim::fault_kind::duplicate)
    delays.push_back(random.below(duplicate_within_ms));
  else if (f.what == sim::fault_kind::replay)
    delays.push_back(random.below(f.late_ms + 1));
  else
    delays.front() += f.is_held ? f.until_ms - now : random.below(f.late_ms + 1);
  return true;
}

/// Returns how many of `size` bytes are the share of the monitors in a payload. A node sets a monitor when an engine
/// first uses a handle, and signs it together with that engine's message.
std::size_t share_of_monitors(byte_view payload, std::size_t size) {
  std::size_t of_monitors = 0, of_all = 0;
  for (const auto& m : messages_in(payload)) {
    const auto encoded = encode(m).size();
    of_all += encoded;
    if (m.protocol.name == monitor_protocol().name) of_monitors += encoded;
  }
  return of_monitors == 0 ? 0 : size * of_monitors / of_all;
}

} // namespace

std::vector<envelope> messages_in(byte_view payload) {
  const shared_bytes copy{to_bytes(payload)};
  std::vector<envelope> messages;
  if (const auto sealed = read_payload(copy)) {
    if (auto bursts = decode_bursts(*sealed))
      for (auto& burst : *bursts)
        for (auto& one : singles_of(std::move(burst))) messages.push_back(std::move(one.message));
  } else if (auto opened = open_unsigned(copy)) {
    for (auto& one : *opened) messages.push_back(std::move(one.message));
  }
  return messages;
}

bool strike(const wire_fault& f, byte_view payload, time_ms now, random_source& random, std::vector<time_ms>& delays) {
  return strike_at(f, payload, now, random, delays);
}

void cut_paths::set(std::vector<sim::shared_paths> paths, time_ms wall_ms) {
  for (auto& c : all_)
    if (!std::ranges::contains(paths, c.paths)) c.until = std::min(c.until, wall_ms);
  for (const auto& added : paths)
    if (!std::ranges::contains(present_, added)) all_.push_back({added});
  present_ = std::move(paths);
}

bool cut_paths::contains(const std::string& from, const std::string& to) const {
  return std::ranges::any_of(present_, [&](const sim::shared_paths& paths) { return paths->contains(from, to); });
}

bool cut_paths::loses(const std::string& from, const std::string& to, byte_view payload) {
  if (all_.empty()) return false;
  auto& passed = passed_[{from, to}];
  time_ms until = 0;
  for (const auto& c : std::span{all_}.subspan(passed))
    if (c.paths->contains(from, to)) until = std::max(until, c.until);
  bool has_newer = until == 0;
  for (const auto& m : until == 0 ? std::vector<envelope>{} : messages_in(payload)) {
    const auto is_from_engine = !m.protocol.name.starts_with("hanse.") || m.protocol.name == workload_protocol_name;
    if (m.stream || !is_from_engine) continue;
    if (m.sent_ms < until) return true;
    has_newer = true;
  }
  if (has_newer) passed = all_.size(); // the node has sent all that it kept
  return false;
}

/// What a link writes to. It has no mailbox, and closes its stream when the link lets go of it.
class wiring::wire final : public compat::proxy, public hanse::internal::buffered_wire {
public:
  wire(caf::actor_config& config, wiring* owner, endpoint_id endpoint)
      : compat::proxy(config), endpoint(endpoint), owner_(*owner) {}
  ~wire() override { owner_.close(endpoint); }

  const char* name() const override { return "hanse.wire"; }
  void kill_proxy(compat::host_type*, caf::error) override {}

  bool is_full() override { return owner_.is_full(endpoint); }
  hanse::internal::peer_machine ask_peer_machine() override { return owner_.ask_peer_machine(endpoint); }

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type*) override {
    const auto& content = what->payload;
    if (content.match_elements<caf::byte_buffer>())
      owner_.write(endpoint, std::as_bytes(std::span{content.get_as<caf::byte_buffer>(0)}));
    else if (content.match_elements<caf::strong_actor_ptr>()) // the transport's answer to `accept`
      owner_.accepted(endpoint, content.get_as<caf::strong_actor_ptr>(0));
    return true;
  }

  const endpoint_id endpoint;

private:
  wiring& owner_;
};

wiring::wiring(std::uint64_t seed, sim_network& network, mem_network& memory)
    : random_(seed), network_(network), memory_(memory) {
  memory.wires = this;
}

caf::strong_actor_ptr wiring::make_wire(caf::actor_system& system, endpoint_id endpoint) {
  return compat::make_proxy<wire>(system, system.next_actor_id(), this, endpoint);
}

// --- streams ---

void wiring::dial(const std::string& from, const std::string& to, const link_actor& link) {
  const auto end = are_links_free_ ? network_.connect_at_once(from, to, now_) : network_.connect(from, to, now_);
  ends_.emplace(end, stream_end{from, to, caf::actor_cast<caf::weak_actor_ptr>(link)});
}

std::string wiring::source_of(const caf::strong_actor_ptr& far) const {
  const auto* own = dynamic_cast<const wire*>(far->get()); // null for the stream of a transport, such as a circuit
  const auto end = own ? ends_.find(own->endpoint) : ends_.end();
  return end == ends_.end() ? std::string{} : end->second.there;
}

void wiring::post(const std::string& from, const std::string& to, bytes sealed, time_ms delay_ms) {
  counts_.bytes += sealed.size();
  late_.at(now_ + random_.below(delay_ms + 1),
           [this, from, to, sealed = std::move(sealed)] { network_.send_datagram(from, to, sealed, now_); });
}

void wiring::advance(time_ms now, std::uint64_t fraction_us) {
  now_ = now;
  for (auto& e : network_.advance_us(1000 * now + fraction_us)) arrive(std::move(e));
  while (late_.next() <= now) late_.take()();
}

void wiring::arrive(sim_event e) {
  if (e.what == sim_event::kind::accepted) return accept(e);
  if (e.what == sim_event::kind::datagram) return memory_.deliver(e.host, std::move(e.bytes));
  const auto found = ends_.find(e.endpoint);
  if (found == ends_.end()) return;
  auto& end = found->second;
  if (!end.link) return end.early.push_back(std::move(e));
  const auto link = caf::actor_cast<link_actor>(end.link.lock());
  if (!link) return close(e.endpoint);
  if (e.what == sim_event::kind::connected) {
    compat::anon_send(link, start_link_atom_v, make_wire(link->home_system(), e.endpoint));
  } else if (e.what == sim_event::kind::data) {
    const auto* first = reinterpret_cast<const compat::byte_type*>(e.bytes.data());
    compat::anon_send(link, caf::byte_buffer{first, first + e.bytes.size()});
  } else {
    close(e.endpoint);
    if (e.why == errc::unreachable)
      compat::anon_send(link, close_link_atom_v, e.why, false);
    else
      compat::anon_send(link, closed_atom_v, e.why.detail);
  }
}

void wiring::accept(const sim_event& e) {
  const auto transport = memory_.find(e.host);
  if (!transport) return network_.close(e.endpoint, now_);
  ends_.emplace(e.endpoint, stream_end{e.host, e.from});
  const auto far = make_wire(transport->home_system(), e.endpoint);
  compat::deliver(transport, far, caf::make_message_id(1), caf::make_message(memory_dial_atom_v, far), nullptr);
}

void wiring::accepted(endpoint_id endpoint, const caf::strong_actor_ptr& link) {
  const auto found = ends_.find(endpoint);
  if (found == ends_.end()) return;
  found->second.link = caf::actor_cast<caf::weak_actor_ptr>(link);
  for (auto& e : std::exchange(found->second.early, {})) arrive(std::move(e));
}

bool wiring::is_full(endpoint_id endpoint) {
  return network_.is_full(endpoint, [this, endpoint] {
    const auto found = ends_.find(endpoint);
    if (const auto link = found == ends_.end() ? nullptr : found->second.link.lock())
      compat::anon_send(caf::actor_cast<link_actor>(link), resume_atom_v);
  });
}

hanse::internal::peer_machine wiring::ask_peer_machine(endpoint_id endpoint) {
  using enum hanse::internal::peer_machine;
  const auto found = ends_.find(endpoint);
  if (found == ends_.end()) return silent;
  const auto& end = found->second;
  const bool is_cut =
      network_.blocked_for_ms(end.here, end.there) != 0 || network_.blocked_for_ms(end.there, end.here) != 0;
  if (is_cut) return silent;
  return network_.has_all_arrived(endpoint) ? has_all : acknowledges;
}

void wiring::close(endpoint_id endpoint) {
  const auto ended = ends_.extract(endpoint);
  if (!ended) return;
  open_.erase({ended.mapped().here, ended.mapped().there, endpoint});
  network_.close(endpoint, now_);
}

void wiring::crash(const std::string& node) {
  if (on_crash) on_crash(node);
  for (const auto end : network_.crash(node, now_)) ends_.erase(end);
  memory_.forget(node);
  ++crashes_[node];
  open_.erase(open_.lower_bound({node, "", 0}), open_.lower_bound({node + '\0', "", 0}));
}

// --- frames ---

template <class Target>
std::vector<time_ms> wiring::draw_delays(const std::string& from, const std::string& to, const Target& target) {
  std::erase_if(faults_, [this](const wire_fault& f) { return f.until_ms <= now_; });
  std::vector<time_ms> delays{0};
  for (const auto& f : faults_) {
    if ((!f.from.empty() && f.from != from) || (!f.to.empty() && f.to != to)) continue;
    if (!strike_at(f, target, now_, random_, delays)) continue;
    ++counts_.hits[f.what];
    counts_.hit_aims.insert(sim::aim_name(to_string(f.what), f.protocol, f.handler));
  }
  return delays;
}

std::optional<time_ms> wiring::draw_delay(const std::string& from, const std::string& to, const envelope& message) {
  if (faults_.empty()) return 0;
  const auto delays = draw_delays(from, to, message);
  counts_.lost += delays.empty();
  return delays.empty() ? std::nullopt : std::optional{delays.front()};
}

void wiring::send(endpoint_id endpoint, byte_view data) {
  counts_.bytes += data.size();
  (void)network_.send(endpoint, data, now_); // the link hears that its stream has ended
}

void wiring::send_free(endpoint_id endpoint, byte_view data) {
  counts_.bytes += data.size();
  (void)network_.send_at_once(endpoint, data, now_);
}

/// Returns whether a frame is among those with which a free link begins.
bool wiring::is_free(stream_end& end, frame_kind kind) const {
  if (!are_links_free_ || end.is_in_use) return false;
  const bool is_first_ping = kind == frame_kind::ping && !std::exchange(end.has_pinged, true);
  end.is_in_use = !is_first_ping && kind != frame_kind::hello && kind != frame_kind::adverts;
  return !end.is_in_use;
}

/// The node measures its link by this pong, so it takes a round trip. It must not hold up the messages meanwhile.
void wiring::answer_first_ping(endpoint_id endpoint, const stream_end& end, byte_view payload) {
  bytes frame;
  append_frame(frame, frame_kind::pong, payload);
  counts_.bytes += frame.size();
  counts_.free_bytes += frame.size();
  late_.at(now_ + network_.draw_round_trip(end.there, end.here),
           [this, endpoint, frame = std::move(frame)] { (void)network_.send_at_once(endpoint, frame, now_); });
}

void wiring::write(endpoint_id endpoint, byte_view data) {
  const auto found = ends_.find(endpoint);
  if (found == ends_.end()) return;
  auto& end = found->second;
  if (!std::exchange(end.has_greeted, true)) { // the handshake of the session
    if (are_links_free_) counts_.free_bytes += data.size();
    return are_links_free_ ? send_free(endpoint, data) : send(endpoint, data);
  }
  std::copy_n(data.data(), data.size(), end.output.prepare(data.size()).data());
  end.output.commit(data.size());
  const auto free_before = counts_.free_bytes;
  bytes free, charged;
  charged.reserve(data.size());
  for (auto next = end.output.next(); next && *next; next = end.output.next()) {
    const auto [kind, payload] = **next;
    if (kind == frame_kind::hello) open_.emplace(end.here, end.there, endpoint);
    if (kind == frame_kind::bye) open_.erase({end.here, end.there, endpoint});
    if (are_links_free_ && kind == frame_kind::pong && !std::exchange(end.has_ponged, true)) {
      answer_first_ping(endpoint, end, payload);
      continue;
    }
    auto& out = is_free(end, kind) ? free : charged;
    const auto size_before = out.size();
    if (kind != frame_kind::data && kind != frame_kind::adverts) {
      append_frame(out, kind, payload);
      if (&out == &free) counts_.free_bytes += frame_header_size + payload.size();
    } else if (!rewrite) {
      pass(end, kind, payload, out);
    } else if (auto changed = to_bytes(payload); rewrite(end.here, end.there, kind, changed)) {
      pass(end, kind, changed, out);
    }
    if (are_links_free_ && kind == frame_kind::data && network_.has_limited_rate(endpoint))
      network_.waive_bandwidth(endpoint, share_of_monitors(payload, out.size() - size_before));
  }
  if (counts_.free_bytes - free_before == data.size()) ++counts_.free_writes;
  if (!free.empty()) send_free(endpoint, free);
  send(endpoint, charged);
}

/// Appends a frame to `out`, unless a fault loses, repeats or delays it.
void wiring::pass(const stream_end& end, frame_kind kind, byte_view payload, bytes& out) {
  if (kind == frame_kind::data) ++counts_.payloads;
  if (kind != frame_kind::data || (faults_.empty() && cut_.empty())) return append_frame(out, kind, payload);
  const auto delays =
      cut_.loses(end.here, end.there, payload) ? std::vector<time_ms>{} : draw_delays(end.here, end.there, payload);
  if (delays.empty()) ++counts_.lost;
  if (delays.empty() && on_loss) on_loss(end.here, end.there, payload);
  if (delays.size() > 1) ++counts_.repeated;
  for (const auto delay : delays) {
    if (delay == 0) {
      append_frame(out, kind, payload);
      continue;
    }
    ++counts_.late;
    late_.at(now_ + delay,
             [this, from = end.here, to = end.there, crashes = crashes_[end.here], copy = to_bytes(payload)] {
               if (crashes_[from] == crashes) inject(from, to, frame_kind::data, copy);
             });
  }
}

/// Returns the delay of each copy of a payload: {0} if nothing happens to it, and none if it is lost.
void wiring::inject(const std::string& from, const std::string& to, frame_kind kind, byte_view payload) {
  const auto after = open_.lower_bound({from, to, UINT64_MAX});
  if (after == open_.begin()) return;
  const auto& [here, there, endpoint] = *std::prev(after);
  if (here != from || there != to) return;
  bytes out;
  append_frame(out, kind, payload);
  send(endpoint, out);
}

} // namespace hanse::test
