// Full mesh. A message is [kind 0, version 1, [payload, …]].
#include "hanse/protocols/dissemination/full_mesh.hpp"

namespace hanse {

namespace {

constexpr std::uint8_t mesh_version = 1;
constexpr std::uint32_t invalid_max = 3; ///< then the peer is ignored; an honest peer never sends any

} // namespace

void full_mesh::members_changed(const std::vector<identity>& members, time_ms, dissemination_effects&) {
  std::map<identity, std::uint32_t> next;
  for (const auto& m : members) {
    if (m == context_.self) continue;
    const auto old = peers_.find(m);
    next.emplace(m, old == peers_.end() ? 0 : old->second);
  }
  peers_ = std::move(next);
}

void full_mesh::broadcast(const shared_bytes& payload, time_ms, dissemination_effects&) {
  ++stats_.broadcast;
  burst_.push_back(payload);
}

void full_mesh::flush(time_ms, dissemination_effects& out) {
  for (std::span rest{burst_}; !rest.empty();) {
    std::size_t count = 0, size = 0;
    while (count < rest.size() && count < payloads_in_message_max &&
           (count == 0 || size + rest[count].size() <= dissemination_message_max))
      size += rest[count++].size();
    auto message = msgpack_writer::with_capacity(size + 16 + 5 * count);
    message.array(3);
    message.unsigned_integer(0);
    message.unsigned_integer(mesh_version);
    message.array(count);
    for (const auto& payload : rest.first(count)) message.blob(payload.view());
    auto left = peers_.size();
    for (const auto& [id, invalid] : peers_)
      out.emplace_back(peer_message{id, --left > 0 ? to_bytes(message.view()) : std::move(message).take()});
    stats_.payloads_sent += count * peers_.size();
    rest = rest.subspan(count);
  }
  burst_.clear();
}

expected<unit> full_mesh::receive(const identity& from, byte_view body, time_ms now, dissemination_effects& out) {
  const auto it = peers_.find(from);
  if (it == peers_.end()) return error{errc::permission_denied, "not a node of this topic"};
  auto& invalid = it->second;
  if (invalid >= invalid_max) return errc::untrusted;
  msgpack_reader in{body};
  in.array_exactly(3);
  if (in.unsigned_integer() != 0) in.fail(errc::bad_type);
  if (in.unsigned_integer() != mesh_version) in.fail(errc::bad_version);
  std::vector<byte_view> payloads(in.array(payloads_in_message_max));
  for (auto& p : payloads) p = in.blob(dissemination_message_max);
  HANSE_CHECK(in.finish());
  for (const auto p : payloads) {
    ++stats_.payloads_received;
    const auto verdict = context_.sink.offer(from, shared_bytes::copy_of(p), now);
    if (verdict == payload_verdict::fresh) ++stats_.fresh;
    stats_.last_hop = 1;
    if (verdict != payload_verdict::invalid) continue;
    ++stats_.invalid;
    if (++invalid == invalid_max) ++stats_.scored_out;
    out.emplace_back(peer_faulted{from, errc::bad_signature});
    if (invalid >= invalid_max) break;
  }
  return ok();
}

std::vector<identity> full_mesh::neighbours() const {
  std::vector<identity> ids;
  for (const auto& [id, p] : peers_) ids.push_back(id);
  return ids;
}

} // namespace hanse
