#include "hanse/lab/world/forgeries.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/engine/body.hpp"
#include "hanse/protocols/topics/internal/topics_state.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/protocols/wire/message_batch.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse::test {

expected<unit> forge_messages(node& from, const identity& target, std::string_view kind, std::uint32_t count,
                              const identity& claim) {
  using hanse::internal::ask;
  const auto& core = *from.core();
  HANSE_TRY(const auto link, ask<caf::strong_actor_ptr>(core, core.router, get_link_atom_v, target));
  const auto key = kind == "impostor" ? key_pair::generate(core.services->random()) : *core.key;
  envelope m;
  m.source = claim ? claim : key.identity();
  m.destination = target;
  m.protocol = node_protocol();
  m.body = shared_bytes{*encode_body(std::string{"ping"})};
  m.sent_ms = core.services->now_ms();
  m.id = m.sent_ms; // far below those of the node's own messages, which count microseconds
  const bool is_replay = kind == "replay";
  for (std::uint32_t i = 0; i < count + (is_replay ? 1 : 0); ++i) {
    if (!is_replay) ++m.id;
    const auto wire = encode(m);
    auto signature = sign_single(key, message_hash(wire));
    if (kind == "broken_signature") signature.front() ^= std::byte{1};
    const std::vector<bytes> payloads{wrap(wire, {signature})};
    HANSE_CHECK(ask<unit>(core, caf::actor_cast<link_actor>(link), sealed_atom_v, payloads));
  }
  return ok();
}

expected<unit> forge_events(node& from, const topic_report& topic, std::uint32_t count) {
  using namespace hanse::internal;
  if (!topic.info.here) return error{errc::not_found, "this node takes no part in the topic"};
  const auto& core = *from.core();
  key_event_signer signer{*core.key, core.services->random()};
  topic_event e;
  e.topic = topic.info.advert.value.topic;
  e.chain = {from.id(), core.services->now_us()};
  e.seq = 1;
  e.body = shared_bytes{*encode_body(std::string{"forged"})};
  std::vector<post> posts;
  for (; count > 0; --count, ++e.chain.epoch) {
    const auto wire = encode(e);
    const auto parcel = seal_parcel(signer, std::array{byte_view{wire}}, std::array{event_id(wire)});
    const bool has_hops = topic.dissemination == "plumtree/1";
    msgpack_writer payloads; // as in docs/reference/topics.md
    payloads.array(3);
    write_values(payloads, 0U, 1U);
    payloads.array(has_hops ? 2 : 1);
    if (has_hops) payloads.unsigned_integer(1);
    payloads.blob(parcel.wire.view());
    const shared_bytes body{
        encode_array(topics_kind::inner, topics_version, e.topic, topics_channel::dissemination, payloads.view())};
    for (const auto& to : topic.info.neighbours) {
      posts.push_back(note_to(from.id(), to, {std::string{topics_protocol_name}, 1, 0}, body, ttl_default_ms));
      posts.back().message.routing.scope = scope_kind::domain;
      posts.back().message.routing.domain = topic.info.advert.value.domain;
    }
  }
  return ask<unit>(core, core.router, std::move(posts));
}

} // namespace hanse::test
