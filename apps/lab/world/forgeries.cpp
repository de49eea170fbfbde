#include "hanse/lab/world/forgeries.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/engine/body.hpp"
#include "hanse/protocols/topics/internal/topics_state.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse::test {

expected<unit> forge_messages(node& from, const identity& target, std::string_view kind, std::uint32_t count,
                              const identity& claim) {
  using hanse::internal::ask;
  const auto& core = *from.core();
  HANSE_TRY(const auto link, ask<caf::strong_actor_ptr>(core, core.router, get_link_atom_v, target));
  const auto stranger = key_pair::generate(core.services->random());
  outbound m;
  m.signer = kind == "impostor" ? stranger : *core.key;
  m.message.source = claim ? claim : kind == "replay" ? from.id() : stranger.identity();
  m.message.destination = target;
  m.message.protocol = node_protocol();
  m.message.body = shared_bytes{*encode_body(std::string{"ping"})};
  for (std::uint32_t i = 0; i < count; ++i) { // one by one, so that each gets a signature of its own
    m.message.sent_ms = core.services->now_ms();
    m.message.id = std::max(core.services->now_us(), m.message.id + 1);
    for (int copies = kind == "replay" ? 2 : 1; copies > 0; --copies)
      HANSE_CHECK(ask<unit>(core, caf::actor_cast<link_actor>(link), std::vector{m}));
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
