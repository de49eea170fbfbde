// See live_events.hpp.
#include "hanse/protocols/topics/live_events.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::size_t live_chains_max = 4096;
constexpr std::ptrdiff_t live_chains_per_publisher_max = 4; ///< the latest ones
constexpr std::size_t unreliable_queue_max = 8192;
constexpr std::size_t unreliable_head_bytes_max = 256; ///< of an event without its body, in its parcel
constexpr std::uint64_t unreliable_window_size = 64;

} // namespace

expected<unit> live_events::add_publisher(std::shared_ptr<event_signer> signer, std::uint64_t epoch) {
  const chain_key key{signer->publisher(), std::min(epoch, wire_number_max)};
  const auto old = publishers_.find(key.publisher);
  if (old != publishers_.end() && old->second.top.chain >= key) return errc::already_exists;
  publishers_[key.publisher] = {std::move(signer), {key, 0}};
  return ok();
}

expected<unit> live_events::publish(const identity& publisher, shared_bytes body) {
  const auto p = publishers_.find(publisher);
  if (p == publishers_.end()) return error{errc::not_found, "no such publisher here"};
  if (!may_publish_(publisher) || forks_.contains(publisher)) return errc::permission_denied;
  if (body.size() > event_body_max) return error{errc::too_long, "body of an event"};
  if (p->second.queue.size() >= unreliable_queue_max) return errc::queue_full;
  p->second.queue.push_back(std::move(body));
  return ok();
}

void live_events::flush(time_ms now, live_effects& out) {
  for (auto& [publisher, p] : publishers_) {
    for (std::span rest{p.queue}; !rest.empty();) rest = rest.subspan(seal(p, rest, now, out));
    p.queue.clear();
  }
}

/// Publishes as many bodies as fit into one parcel, and returns their number.
std::size_t live_events::seal(own_publisher& p, std::span<shared_bytes> bodies, time_ms now, live_effects& out) {
  std::vector<bytes> wires;
  std::vector<digest> ids;
  auto size = parcel_overhead_max + message_signature_size_max;
  for (auto& body : bodies.first(std::min(bodies.size(), parcel_events_max))) {
    size += body.size() + unreliable_head_bytes_max;
    if (size > parcel_size_max) break;
    topic_event event{topic_, p.top.chain, ++p.top.seq, event_mode::unreliable, now, {}, {}, {}, std::move(body)};
    ids.push_back(event_id(wires.emplace_back(encode(event))));
    take_unreliable(std::move(event), out);
  }
  const std::vector<byte_view> views{wires.begin(), wires.end()};
  out.emplace_back(live_broadcast{seal_parcel(*p.signer, views, ids).wire});
  stats_.published += wires.size();
  return wires.size();
}

/// The checks are ordered by their cost, so the signature comes last.
payload_verdict live_events::offer(const identity& from, const shared_bytes& wire, live_effects& out) {
  const auto counted = [](std::uint64_t& counter, payload_verdict verdict) {
    ++counter;
    return verdict;
  };
  auto read = read_parcel(wire);
  if (!read) return counted(stats_.invalid, payload_verdict::invalid);
  if (!may_publish_(read->publisher)) return counted(stats_.unauthorised, payload_verdict::unwanted);
  if (forks_.contains(read->publisher)) return counted(stats_.forked, payload_verdict::unwanted);
  std::vector<topic_event> unreliable;
  std::optional<chain_range> reliable;
  for (const auto bytes_of_event : read->events) {
    auto event = decode_event(read->wire.slice(bytes_of_event));
    if (!event || event->topic != topic_ || event->chain.publisher != read->publisher)
      return counted(stats_.invalid, payload_verdict::invalid);
    if (event->mode == event_mode::unreliable)
      unreliable.push_back(*std::move(event));
    else
      reliable = {event->chain, reliable ? reliable->first : event->seq, event->seq};
  }
  if (!verify_parcel(*read, verifier_)) return counted(stats_.invalid, payload_verdict::invalid);
  bool is_new = false;
  if (reliable) { // the log compares even a known one with its own, to find a fork
    const auto* known = find_or_make(reliable->chain);
    is_new = known != nullptr && known->logged < reliable->last;
    out.emplace_back(topic_parcel{topic_, from, *reliable, std::make_shared<const event_parcel>(*std::move(read))});
  }
  for (auto& event : unreliable) is_new |= take_unreliable(std::move(event), out);
  return is_new ? payload_verdict::fresh : counted(stats_.duplicates, payload_verdict::duplicate);
}

/// Returns false if the event may have come before.
bool live_events::take_unreliable(topic_event event, live_effects& out) {
  auto* c = find_or_make(event.chain);
  if (c == nullptr) return false;
  if (event.seq > c->unreliable_top) {
    const auto step = event.seq - std::exchange(c->unreliable_top, event.seq);
    c->unreliable_window = step >= unreliable_window_size ? 0 : c->unreliable_window << step;
  }
  const auto age = c->unreliable_top - event.seq;
  if (age >= unreliable_window_size || (c->unreliable_window >> age & 1U) != 0) return false;
  c->unreliable_window |= std::uint64_t{1} << age;
  ++stats_.delivered;
  out.emplace_back(std::move(event));
  return true;
}

/// Returns null for a chain that is over, because enough later ones of its publisher are known.
live_events::chain* live_events::find_or_make(const chain_key& key) {
  if (const auto known = chains_.find(key); known != chains_.end()) return &known->second;
  if (chains_.size() >= live_chains_max)
    chains_.erase(std::ranges::min_element(chains_, {}, [](const auto& c) { return c.first.epoch; }));
  auto* made = &chains_[key];
  const auto first = chains_.lower_bound({key.publisher, 0});
  if (std::distance(first, chains_.upper_bound({key.publisher, UINT64_MAX})) <= live_chains_per_publisher_max)
    return made;
  return chains_.extract(first).key() == key ? nullptr : made;
}

void live_events::note_logged(const chain_mark& top) {
  if (auto* c = find_or_make(top.chain)) c->logged = std::max(c->logged, top.seq);
}

std::vector<chain_mark> live_events::marks() const {
  std::vector<chain_mark> all;
  for (const auto& [key, c] : chains_)
    if (c.logged != 0) all.push_back({key, c.logged});
  return all;
}

bool live_events::note_fork(const identity& publisher, const fork_proof& proof) {
  return forks_.size() < live_chains_max && forks_.emplace(publisher, proof).second;
}

} // namespace hanse
