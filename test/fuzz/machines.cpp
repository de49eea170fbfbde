#include "fuzz/targets.hpp"

#include "hanse/domains/domain_node.hpp"
#include "hanse/domains/storage/block_exchange.hpp"
#include "hanse/protocols/blocklace/lace_sync.hpp"
#include "hanse/protocols/topics/topics.hpp"
#include "hanse/protocols/unicast/internal/ordered_session.hpp"
#include "hanse/transport/carriers/spool.hpp"
#include "hanse/transport/link/fragments.hpp"
#include "hanse/transport/link/link.hpp"
#include "hanse/transport/router/router.hpp"
#include "hanse/transport/session/plain_session.hpp"

namespace hanse::fuzz {

namespace {

constexpr time_ms begin_ms = 1'700'000'000'000;

/// The same keys as those of the examples (test/protocols/samples.hpp).
const key_pair& key(std::uint64_t number) {
  static const auto keys = [] {
    std::vector<key_pair> all;
    for (std::uint64_t n = 0; n < 8; ++n) {
      seeded_random random{n};
      all.push_back(key_pair::generate(random));
    }
    return all;
  }();
  return keys.at(number);
}

const identity& id(std::uint64_t number) {
  return key(number).identity();
}

template <class Take>
void for_each_step(byte_view in, Take take) {
  time_ms now = begin_ms;
  while (in.size() >= 3) {
    const auto what = std::to_integer<unsigned>(in[0]);
    const auto size =
        std::min<std::size_t>(std::to_integer<unsigned>(in[1]) << 8 | std::to_integer<unsigned>(in[2]), in.size() - 3);
    take(what, in.subspan(3, size), now);
    in = in.subspan(3 + size);
    now += what * 16;
  }
}

void unicast(byte_view in) {
  seeded_random random{1};
  reliable_unicast machine{random};
  unicast_effects out;
  std::uint64_t token = 0;
  for_each_step(in, [&](unsigned what, byte_view message, time_ms now) {
    const account from{id(1 + what % 3), what % 2 == 0};
    if (what % 4 == 0) {
      static_cast<void>(machine.receive_control(id(1), id(2), message, now, out, from));
    } else if (auto e = decode_envelope(shared_bytes::copy_of(message)); e && what % 4 == 1) {
      static_cast<void>(machine.receive(*std::move(e), now, out, from));
    } else if (e && what % 4 == 2) {
      static_cast<void>(machine.send(*std::move(e), now, out));
    } else {
      machine.tick(now, out);
    }
    machine.flush(now, out);
    for (const auto& effect : std::exchange(out, {})) {
      if (const auto* p = std::get_if<unicast_persist>(&effect)) token = p->token;
      if (const auto* d = std::get_if<unicast_deliver>(&effect); d && what % 5 != 0)
        machine.handled({d->message.source, d->message.destination, d->message.stream->epoch, d->message.stream->seq},
                        errc::none, now, out);
    }
    machine.persisted(token, now, out);
  });
}

/// Takes every signature, so that the fuzzer gets past them.
struct trusting_verifier final : event_verifier {
  expected<unit> verify_one(const identity&, const digest&, const message_signature&) override { return ok(); }
  expected<unit> verify_many(const identity&, std::span<const digest>, std::span<const batch_salt>,
                             const signature_bytes&) override {
    return ok();
  }
};

void live_parcels(byte_view in) {
  trusting_verifier verifier;
  live_events machine{id(3), verifier, [](const identity& publisher) { return publisher != id(2); }};
  for_each_step(in, [&](unsigned what, byte_view message, time_ms) {
    live_effects out;
    machine.offer(id(2), shared_bytes::copy_of(message), out);
    for (const auto& effect : out)
      if (const auto* p = std::get_if<topic_parcel>(&effect); p && what % 2 == 0)
        machine.note_logged({p->range.chain, p->range.last});
  });
}

void all_topics(byte_view in) {
  seeded_random random{1};
  trusting_verifier verifier;
  topics machine{id(6), verifier, random};
  topics_effects out;
  topic_domain view;
  view.members = {id(1), id(2)};
  static_cast<void>(machine.domain_changed(id(4), std::move(view), begin_ms, out));
  for_each_step(in, [&](unsigned what, byte_view message, time_ms now) {
    static_cast<void>(machine.receive(id(1 + what % 2), message, now, out));
    static_cast<void>(machine.domain_of(message));
    machine.tick(now, out);
    out.clear();
  });
}

template <char Protocol>
void spreads(byte_view in) {
  struct : payload_sink {
    payload_verdict offer(const identity&, const shared_bytes& payload, time_ms) override {
      return payload.size() % 2 == 0 ? payload_verdict::fresh : payload_verdict::duplicate;
    }
  } sink;
  seeded_random random{1};
  const auto machine =
      *dissemination_registry::builtin().make(Protocol == 'p' ? "plumtree/1" : "full-mesh/1", {id(4), sink, random});
  dissemination_effects out;
  std::vector members{id(1), id(2), id(6)};
  std::ranges::sort(members);
  machine->members_changed(members, begin_ms, out);
  for_each_step(in, [&](unsigned what, byte_view message, time_ms now) {
    static_cast<void>(machine->receive(members[what % 3], message, now, out));
    machine->tick(now, out);
    machine->flush(now, out);
    out.clear();
  });
}

void links(byte_view in) {
  seeded_random random{1};
  link_config config;
  config.self = id(2);
  link machine{link_role::acceptor, make_plain_session(link_role::acceptor, id(2), {}), config, random};
  link_effects out;
  machine.start(begin_ms, out);
  // The peer says who it is; what comes after that is the input.
  seeded_random other{2};
  const auto far = make_plain_session(link_role::dialer, id(1), {});
  bytes first;
  static_cast<void>(far->start(first));
  machine.received(first, begin_ms, out);
  for_each_step(in, [&](unsigned, byte_view message, time_ms now) {
    machine.received(message, now, out);
    machine.tick(now, out);
    out = {};
  });
}

void fragments(byte_view in) {
  reassembly machine;
  for_each_step(in, [&](unsigned, byte_view message, time_ms now) {
    static_cast<void>(machine.receive(message, now));
    machine.tick(now);
  });
}

struct silent_observer final : router_observer {
  void dropped(const envelope*, const error&) override {}
  void traced(const envelope&, std::string_view, const std::string&) override {}
  void learned(const identity&, std::uint64_t) override {}
};

void routers(byte_view in) {
  seeded_random random{1};
  silent_observer nobody;
  router machine{key(2), {}, {}, random, nobody, begin_ms * 1000};
  const auto perform = [&] {
    for (auto out = machine.finish(); !out.writes.empty(); out = machine.finish())
      for (const auto& batch : out.writes) machine.persisted(batch.token);
  };
  perform();
  for_each_step(in, [&](unsigned what, byte_view message, time_ms now) {
    machine.set_time(now * 1000);
    if (auto e = decode_envelope(shared_bytes::copy_of(message))) {
      const auto peer = what % 4 == 0 ? id(3) : e->source;
      std::vector<inbound> one;
      one.emplace_back().message = *std::move(e);
      machine.received(peer, std::move(one));
    } else {
      machine.known().learn({to_bytes(message)}, id(1));
    }
    machine.tick();
    perform();
  });
}

struct any_rules final : block_rules {
  bool allows(const lace_graph&, block_index, byte_view, bool) override { return true; }
  void forget(block_index) override {}
};

void blocklaces(byte_view in) {
  seeded_random random{1};
  any_rules rules;
  blocklace lace{id(1), key(4), rules, {.pending_max = 16}};
  lace_effects effects;
  lace.start(true, effects);
  lace_sync machine{lace, random};
  machine.set_peers({id(2), id(3)});
  std::vector<peer_message> out;
  for_each_step(in, [&](unsigned what, byte_view message, time_ms now) {
    if (what % 4 == 0) {
      const std::array wires{shared_bytes::copy_of(message)};
      lace.accept(id(2), wires, effects);
    } else {
      static_cast<void>(machine.receive(id(2 + what % 2), message, now, out, effects));
    }
    machine.tick(now, out);
    effects.clear();
    out.clear();
  });
}

void domains(byte_view in) {
  seeded_random random{1};
  domain_node machine{key(2), random, domain_protocols::builtin(), {}};
  domain_effects out;
  machine.start(begin_ms, out);
  const join_channel channel{};
  for_each_step(in, [&](unsigned what, byte_view message, time_ms now) {
    static_cast<void>(machine.receive(id(what % 8), static_cast<domain_channel>(what % 3), channel, message, now, out));
    machine.tick(now, out);
    out.clear();
  });
}

void blocks(byte_view in) {
  seeded_random random{1};
  memory_block_table table;
  auto store = *block_store::open(table);
  block_exchange machine{store, key(2), random, {.domain = id(1)}};
  machine.set_member(id(1), 128);
  machine.set_member(id(3), 128);
  block_effects out;
  for_each_step(in, [&](unsigned what, byte_view message, time_ms now) {
    static_cast<void>(machine.receive(what % 2 == 0 ? id(1) : id(3), message, now, out));
    machine.tick(now, out);
    out.clear();
  });
}

/// Checks that a frame which was read arrives unchanged when it is sent on, even if its bytes come in two chunks.
void pass_on(const internal::session_frame& frame, std::size_t cut) {
  internal::ordered_session sender{1, SIZE_MAX}, receiver{2, SIZE_MAX};
  sender.add(frame, {}, begin_ms);
  bytes data;
  while (const auto wire = sender.next_chunk(1)) append(data, internal::decode_session_chunk(*wire)->data.view());
  cut %= data.size();
  const auto early = receiver.receive({false, 1, 0, 0, shared_bytes::copy_of(byte_view{data}.first(cut))});
  const auto got = receiver.receive({false, 1, 0, cut, shared_bytes::copy_of(byte_view{data}.subspan(cut))});
  if (!early || !early->empty() || !got || got->size() != 1 || receiver.incomplete_bytes() != 0) std::abort();
  const auto head_of = [](const internal::session_frame& f) {
    const bool is_tell = f.is == internal::session_frame::kind::tell; // only a burst writes its number
    return std::tuple{f.is, is_tell ? 0 : f.number, f.from, f.to, f.protocol, f.ttl_ms, f.deadline_ms};
  };
  if (head_of(got->front()) != head_of(frame) || !equal(got->front().body.view(), frame.body.view())) std::abort();
}

void sessions(byte_view in) {
  using origin = internal::ordered_session::origin;
  std::optional<internal::ordered_session> machine{std::in_place, 1, SIZE_MAX};
  std::uint64_t offset = 0;
  for_each_step(in, [&](unsigned what, byte_view message, time_ms) {
    auto chunk = internal::decode_session_chunk(shared_bytes::copy_of(message));
    if (!chunk) return;
    if (what % 4 != 0) *chunk = {chunk->ends, 2, 1, offset, chunk->data}; // otherwise, few would reach the frames
    if (machine->origin_of(*chunk) != origin::this_session)
      return static_cast<void>(encode(chunk->refusal({errc::unreachable, "no such session"})));
    const auto frames = chunk->ends ? errc::unreachable : machine->receive(*chunk);
    if (!frames) {
      machine.emplace(1, SIZE_MAX);
      offset = 0;
      return;
    }
    if (chunk->offset == offset) offset += chunk->data.size();
    if (machine->incomplete_bytes() > offset) std::abort(); // a length alone must cost no memory
    for (const auto& frame : *frames) pass_on(frame, what);
  });
}

} // namespace

bytes step_of(unsigned what, byte_view message) {
  bytes out{static_cast<std::byte>(what), static_cast<std::byte>(message.size() >> 8),
            static_cast<std::byte>(message.size())};
  append(out, message);
  return out;
}

std::vector<target> machines() {
  return {
      {"unicast_machine", unicast, {"envelope", "unicast_control"}},
      {"session_machine", sessions, {"session_chunk"}},
      {"live_events_machine", live_parcels, {"parcel"}},
      {"topics_machine", all_topics, {"topics"}},
      {"plumtree_machine", spreads<'p'>, {"topics"}},
      {"full_mesh_machine", spreads<'f'>, {"topics"}},
      {"link_machine", links, {"frame"}},
      {"fragments_machine", fragments, {"frame"}},
      {"router_machine", routers, {"envelope", "node_advert", "engine_advert"}},
      {"blocklace_machine", blocklaces, {"block"}},
      {"domain_machine", domains, {"join_message", "domain_message"}},
      {"blocks_machine", blocks, {"block_message"}},
  };
}

} // namespace hanse::fuzz
