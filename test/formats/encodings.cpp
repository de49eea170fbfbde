// See encodings.hpp.
#include "formats/encodings.hpp"

#include "domains/samples.hpp"

#include "hanse/domains/content/directory_manifest.hpp"
#include "hanse/domains/domain_message.hpp"
#include "hanse/domains/history/internal/log_message.hpp"
#include "hanse/domains/join/join_message.hpp"
#include "hanse/domains/membership/map_op.hpp"
#include "hanse/domains/overlay/overlay_message.hpp"
#include "hanse/domains/storage/block_message.hpp"
#include "hanse/domains/storage/storage_receipt.hpp"
#include "hanse/domains/values/internal/value_message.hpp"
#include "hanse/protocols/blocklace/lace_sync.hpp"
#include "hanse/protocols/signed/sealed_record.hpp"
#include "hanse/protocols/topics/topics.hpp"
#include "hanse/protocols/unicast/internal/ordered_session.hpp"
#include "hanse/protocols/unicast/reliable_unicast.hpp"
#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/transport/carriers/spool.hpp"
#include "hanse/transport/link/framing.hpp"
#include "hanse/transport/link/hello.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse::test {

namespace {

constexpr time_ms now_ms = 1'700'000'000'000;

class collection {
public:
  void add(const std::string& name, byte_view data) { all.push_back({name, to_bytes(data)}); }
  void add(const std::string& name, const shared_bytes& data) { add(name, data.view()); }
  void add(const std::string& name, std::string_view text) { add(name, as_byte_view(text)); }

  /// The bodies of the messages among a machine's effects, in their order.
  template <class Effects>
  void add_messages(const std::string& name, const Effects& effects) {
    std::size_t number = 0;
    for (const auto& e : effects)
      if (const auto* m = std::get_if<peer_message>(&e)) add(name + std::to_string(++number), m->body);
  }

  std::vector<encoding> all;
};

digest some_digest(std::string_view text) {
  return blake2b_256(as_byte_view(text));
}

void add_messages(collection& out) {
  seeded_random random{1};
  out.add("envelope/plain", encode(plain_envelope()));
  for (const auto kind : all_kinds)
    out.add("envelope/kind" + std::to_string(static_cast<int>(kind)), encode(full_envelope(kind)));
  const auto one = plain_envelope(), two = plain_envelope(2);
  const std::array<const envelope*, 2> both{&one, &two};
  out.add("payload/single", seal(key(1), std::span<const envelope* const>{both.data(), 1}, random));
  out.add("payload/batch", seal(key(1), std::span<const envelope* const>{both}, random));
  const std::array<message_burst, 2> bursts{{{&one}, {&two}}};
  seeded_random batch_random{3};
  (void)seal(key(1), bursts, batch_random); // the samples are the second and the third one
  out.add("payload/whole", seal(key(1), bursts, batch_random, batch_form::whole));
  const auto engine = key(1);
  delegation_cache issued;
  out.add("payload/delegated", seal_as_node(key(3), std::array{message_burst{&one, 1, &engine}}, issued, batch_random));
  out.add("fault/engine", encode(fault_body{errc::engine_error, "no room", 3, "my_error"}));
  out.add("unicast_control/ack",
          encode(unicast_control{unicast_ack{5, 2, {false, true}, {true, true}, {{4, errc::expired}}, false}}));
  out.add("unicast_control/skip", encode(unicast_control{unicast_skip{5, 3}}));
  out.add("unicast_control/probe", encode(unicast_control{unicast_probe{{{id(1), 5, 6, now_ms}}}}));
  out.add("unicast_control/settled", encode(unicast_control{unicast_settled{{{id(1), 5, 6, now_ms}}}}));
  out.add("monitor/watch", encode(monitor_message{id(5)}));
  out.add("monitor/unwatch", encode(monitor_message{.engine = id(5), .unwatch = true}));
  out.add("monitor/down", encode(monitor_message{id(5), errc::engine_down}));
}

domain_config in_old_form(domain_config config) {
  set_value_entries(config, false);
  return config;
}

void add_identities(collection& out) {
  out.add("composite/two_of_three", encode(two_of_three()));
  out.add("signature/single", encode(message_signature{sign_single(key(1), some_digest("message"))}));
  out.add("signature/composite", encode(signed_by(in_old_form(sample_config()), {two_of_three()}, {1, 2})));
  const auto node = sign(sample_node_advert(), key(1));
  const auto engine = sign(sample_engine_advert(), key(5));
  const std::array wires{node.wire, engine.wire};
  out.add("node_advert/sample", node.wire);
  out.add("engine_advert/sample", engine.wire);
  out.add("adverts/two", encode_adverts(wires));
  out.add("ticket/sample", to_ticket(node));
  out.add("address/ipv6", "tls://[2001:db8::1]:4040");
  out.add("address/path", "unix:///run/hanse");
}

void add_links(collection& out) {
  out.add("hello/sample", encode(hello{{{"link", 1, 3}}, sign(sample_node_advert(), key(1)).wire, 7, 8}));
  out.add("bye/sample", encode_bye({errc::untrusted, "banned"}));
  bytes frame;
  append_frame(frame, frame_kind::ping, bytes(8));
  out.add("frame/ping", frame);
  seeded_random random{2};
  (void)make_bundle(key(1), id(3), as_byte_view("sealed"), now_ms, 60'000, random); // the sample is the second one
  out.add("bundle/sample", make_bundle(key(1), id(3), as_byte_view("sealed"), now_ms, 60'000, random)->bytes);
}

/// One session, with a chunk for each kind of frame.
void add_sessions(collection& out) {
  using kind = internal::session_frame::kind;
  internal::ordered_session session{0x0102030405060709, SIZE_MAX};
  std::uint64_t token = 0;
  const auto add_chunk = [&](const std::string& name) { out.add(name, session.next_chunk(++token).value()); };
  const auto add_frame = [&](const std::string& name, const internal::session_frame& frame, byte_view body = {}) {
    session.add(frame, {body}, now_ms);
    add_chunk("session_chunk/" + name);
  };
  const auto hello = encode(internal::session_hello{bytes(32, std::byte{7}), "0123456789ABCDEF#42"});
  out.add("session_hello/own", hello);
  out.add("session_hello/foreign", encode(internal::session_hello{}));
  add_frame("hello", {.is = kind::hello}, hello);
  (void)session.receive({.sender = 0x1112131415161719}); // later chunks name both halves
  add_frame("welcome", {.is = kind::welcome}, bytes(16, std::byte{9}));
  add_frame("signer", {.is = kind::signer, .from = id(5)},
            sign_single(key(5), internal::statement_of_signer(id(1), id(2), session.own_number())));
  const auto arguments = internal::encode_array(std::string{"add"}, std::uint64_t{7});
  const auto call = [&](const call_header& header) { return concat({encode(header), arguments}); };
  add_frame("tell", {}, call({.types = "caf::add_atom;int32_t", .form = call_form::one_way}));
  add_frame("ask", {kind::ask, 300, id(5), id(6), protocol_id{"sums", 1, 2}, 5000, now_ms}, call({.handler = 77}));
  add_frame("ask_for_room", {kind::ask, 301},
            encode(call_header{.kind = call_kind::barrier, .handler = internal::asks_for_room}));
  add_frame("reply", {kind::reply, 300}, arguments);
  add_frame("fault", {kind::fault, 300}, encode(fault_body{errc::engine_down, "it has ended", 0, {}}));
  add_frame("find", {.is = kind::find, .number = 302, .to = id(6)});
  add_frame("watch", {.is = kind::watch, .to = id(6)});
  add_frame("down", {.is = kind::down, .from = id(5)}, as_byte_view("reason"));
  const auto carried = encode(internal::session_chunk{.sender = 3, .data = shared_bytes{to_bytes("frames")}});
  add_frame("forward", {.is = kind::forward, .from = id(1), .to = id(3)},
            concat({sign_single(key(1), internal::statement_of_chunk(id(3), carried)), carried}));
  add_frame("lost", {.is = kind::lost, .from = id(3)});
  const auto header = encode(call_header{.handler = 77, .form = call_form::burst});
  session.begin_burst(1, {.to = id(6)}, header, arguments, now_ms);
  session.join_burst(1, header, arguments);
  add_chunk("session_chunk/burst");
  out.add("session_chunk/end", encode(session.last_chunk({errc::unreachable, "its node has stopped"})));
  session.add({}, {bytes(internal::session_chunk_size, std::byte{1})}, now_ms);
  for (const auto* part : {"beginning", "rest"}) add_chunk("session_large_frame/" + std::string{part});
  add_frame("hello_with_flags", {.is = kind::hello, .number = internal::reads_homes | internal::sends_receipts}, hello);
  add_frame("with_homes", {.homes = as_byte_view("homes")}, arguments);
  out.add("session_chunk/receipt", encode(session.receipt()));
  out.add("session_name/protocol", to_string(internal::session_protocol()));
  out.add("session_name/probe", encode(call_header{.kind = call_kind::probe, .handler = internal::asks_for_session}));
}

topic_event sample_event(std::uint64_t seq = 1) {
  topic_event e;
  e.topic = id(3);
  e.chain = {id(1), 5};
  e.seq = seq;
  e.published_ms = now_ms;
  if (seq > 1) e.previous = some_digest("previous");
  e.deps = {{{id(2), 4}, 3, some_digest("dependency")}};
  e.body = shared_bytes{to_bytes("event " + std::to_string(seq))};
  return e;
}

void add_topics(collection& out) {
  seeded_random random{3};
  key_event_signer signer{key(1), random};
  const auto one = encode(sample_event()), two = encode(sample_event(2));
  const std::array<byte_view, 2> both{one, two};
  const std::array ids{event_id(one), event_id(two)};
  const auto parcel = seal_parcel(signer, {both.data(), 1}, {ids.data(), 1});
  out.add("event/sample", one);
  out.add("parcel/one", parcel.wire);
  out.add("parcel/two", seal_parcel(signer, both, ids).wire);
  const chain_key chain{id(1), 5};
  auto other = sample_event();
  other.body = shared_bytes{to_bytes("another")};
  const auto twin = encode(other);
  const byte_view twin_view{twin};
  const auto twin_id = event_id(twin);
  fork_proof fork{to_bytes(parcel.wire.view()),
                  to_bytes(seal_parcel(signer, {&twin_view, 1}, {&twin_id, 1}).wire.view())};
  if (twin_id < ids[0]) std::swap(fork.first, fork.second);
  out.add("fork_proof/sample", encode(fork));

  out.add("topic_keeping/sample", sign(topic_keeping{id(1), now_ms, id(4), id(3), true, true}, key(1)).wire);
  const topic_cursor cursor{id(3), now_ms, {{chain, 9}}, {{id(1), 4}}};
  const replica_record record{id(1), now_ms, id(4), id(3), 5, 6, {{chain, 2, 9}}, std::vector{id(2)}};
  out.add("replica_record/sample", sign(record, key(1)).wire);
  const internal::log_page page{{{{chain, 1, 1}, parcel.wire}}, {{{chain, 2, 9}, gap_reason::expired, now_ms}}};
  const std::pair<const char*, internal::log_message> of_logs[] = {
      {"ask", internal::log_ask{{2, 7}, cursor, 65'536, 0, true, {chain}}},
      {"answer", internal::log_answer{{2, 7}, page, 0, 0, false, internal::log_medium::replica, {{chain, 9}}}},
      {"start_ask", internal::log_start_ask{{2, 7}, 10, now_ms, 5}},
      {"start_answer", internal::log_start_answer{{2, 7}, true, cursor}},
      {"news", internal::log_notice{{chain, 9}}}};
  for (const auto& [name, message] : of_logs) out.add(std::string{"log_message/"} + name, encode(message));

  const internal::seen_entry seen{1000 * now_ms, 5};
  const auto entry = internal::sign_entry(id(4), key(1), {"key", seen.stamp + 1, {seen}, as_byte_view("value"), seen});
  out.add("value_entry/sample", to_bytes(entry->wire));
  const std::vector drafts{internal::draft_entry(id(4), id(1), {"key", seen.stamp}),
                           internal::draft_entry(id(4), id(1), {"other", seen.stamp})};
  seeded_random salts{1};
  internal::sign_drafts(key(1), drafts, salts);
  out.add("value_entry/shared", to_bytes(drafts.front().entry->wire));
  const internal::value_range range{0xab00'0000'0000'0000, 2};
  const std::pair<const char*, internal::value_message> of_values[] = {
      {"summary", internal::values_summary{entry->id, now_ms, true, false}},
      {"ask", internal::values_ask{7, now_ms, 65'536, {{range, true, {entry->id}}}}},
      {"answer", internal::values_answer{7, {byte_view{entry->wire}}, {{range, entry->id}}, 1}},
      {"news", internal::values_update{{byte_view{entry->wire}}}}};
  for (const auto& [name, message] : of_values) out.add(std::string{"value_message/"} + name, encode(message));

  topic_advert advert;
  advert.topic = id(3);
  advert.version = now_ms;
  advert.domain = id(4);
  advert.name = "news";
  advert.tags = {"tag"};
  out.add("topic_advert/sample", sign(advert, key(3)).wire);
  key_event_verifier verifier;
  for (const auto* spread : {"full-mesh/1", "plumtree/1"}) {
    topics machine{id(6), verifier, random};
    topics_effects effects;
    topic_domain view;
    view.members = {id(1), id(2), id(6)};
    view.dissemination = spread;
    (void)machine.domain_changed(id(4), view, now_ms, effects);
    (void)machine.add_advert(sign(advert, key(3)).wire, now_ms, effects);
    (void)machine.subscribe(id(3), 1, now_ms, effects);
    machine.tick(now_ms + 10, effects);
    out.add_messages(std::string{"topics/"} + spread[0], effects);
  }
}

void add_domains(collection& out) {
  out.add("domain_advert/sample", sign(in_old_form(sample_config()), key(1)).wire);
  out.add("domain_advert/full", sign(in_old_form(full_config()), key(1)).wire);
  out.add("domain_message/lattice", encode(lattice_body{id(1), to_bytes("body")}));
  const join_nonce nonce{std::byte{1}};
  const mac_bytes proof{std::byte{2}};
  out.add("join_message/request", encode(join_body{join_request{id(1), nonce, 7, "core"}}));
  out.add("join_message/challenge", encode(join_body{join_challenge{id(1), nonce, nonce}}));
  out.add("join_message/answer", encode(join_body{join_answer{id(1), nonce, proof}}));
  out.add("join_message/accept",
          encode(join_body{join_accept{id(1), nonce, 3, proof, to_bytes("advert"), {to_bytes("node")}}}));
  out.add("join_message/refuse",
          encode(join_body{join_refuse{id(1), nonce, errc::rate_limited, "too many tries", 1000, {}}}));
  out.add("join_message/leave", encode(join_body{leave_request{id(1), nonce}}));
  out.add("join_message/left", encode(join_body{leave_done{id(1), nonce}}));
  const auto signed_bulletin = sign_bulletin({id(1), key(2).identity(), now_ms, to_bytes("roster")}, key(2));
  out.add("bulletin/sample", signed_bulletin);
  out.add("overlay_message/hello", encode(overlay_message{overlay_hello{id(1), true, {}}}));
  out.add("overlay_message/summary", encode(overlay_message{overlay_summary{id(1), {{id(2), now_ms, true}}}}));
  out.add("overlay_message/dial_request", encode(overlay_message{overlay_dial_request{id(1), id(2), id(3)}}));
  out.add("overlay_message/news",
          encode(overlay_message{overlay_news{id(1), {{id(2), now_ms, false, signed_bulletin}}}}));

  const auto op = [&](const std::string& name, const map_op& o) { out.add("map_op/" + name, encode(o)); };
  op("configure", configure_op(to_bytes("advert"), now_ms));
  op("add", add_op(id(2), level_lowest, to_bytes("node"), now_ms));
  op("put", put_op("key", to_bytes("value"), now_ms));
  op("remove", remove_op(std::string{"key"}, now_ms));
  op("revoke", revoke_op(id(2), now_ms));
  op("ack", ack_op(now_ms));

  block_header header;
  header.domain = id(1);
  header.seq = 1;
  const auto first = make_block(key(2), header, as_byte_view("one"));
  out.add("block/first", first.wire);
  out.add("block/bare", strip_payload(first));
}

void add_content(collection& out) {
  const eris_capability content{eris_block_size::small, 1, {some_digest("root"), {}}};
  out.add("capability/sample", encode(content));
  out.add("urn/sample", to_urn(content));
  out.add("manifest/sample", *encode(directory_manifest{{{"file", manifest_kind::file, 0644, 5, content},
                                                         {"sub", manifest_kind::directory, 0755, 0, content}}}));
  out.add("receipt/sample", encode(sign_receipt(key(1), id(2), now_ms, {some_digest("block")})));
  const auto block = to_bytes("a block");
  const auto name = blake2b_256(block);
  out.add("block_message/get", encode(block_message{blocks_get{{name}}}));
  out.add("block_message/answer", encode(block_message{blocks_answer{{{name, block}}, {some_digest("missing")}}}));
  out.add("block_message/ask", encode(block_message{blocks_ask{{name}}}));
  out.add("block_message/presence", encode(block_message{blocks_presence{{name}, {}}}));
  out.add("block_message/search", encode(block_message{blocks_search{1, id(1), 8, id(3), {name}}}));
  out.add("block_message/put", encode(block_message{blocks_put{1, now_ms, {block}}}));
  out.add("block_message/stored", encode(block_message{blocks_stored{1, errc::queue_full, {}}}));
  out.add("archive_segment/sample",
          internal::encode_array(1U, id(1), std::vector{shared_bytes{block}}, std::vector<std::uint32_t>{0, 0, 1}));
}

/// What a node finds again after a restart.
void add_records(collection& out) {
  struct : router_observer {
    void dropped(const envelope*, const error&) override {}
    void traced(const envelope&, std::string_view, const std::string&) override {}
    void learned(const identity&, std::uint64_t) override {}
  } nobody;
  seeded_random random{4};
  router machine{key(1), {}, {}, random, nobody, now_ms * 1000};
  machine.known().add_own(sign(sample_node_advert(), key(1)));
  (void)machine.known().set_trust(id(2), 200);
  auto m = full_envelope(message_kind::tell);
  m.stream = stream_position{5, 1, {}};
  reliable_unicast streams{random};
  unicast_effects effects;
  (void)streams.receive(std::move(m), now_ms, effects);
  streams.flush(now_ms, effects);
  for (const auto& batch : machine.finish().writes)
    for (const auto& r : batch.records) out.add("record/" + r.table, concat({r.key, r.value}));
  for (const auto& e : effects)
    if (const auto* write = std::get_if<unicast_persist>(&e))
      for (const auto& w : write->writes) out.add("record/unicast", concat({w.key, w.value.value_or(bytes{})}));
}

void add_signed_values(collection& out) {
  const statement said{"vote", "chain 1", {std::byte{7}}};
  const std::vector votes{*evidence::sign(key(1), said), *evidence::sign(key(3), said)};
  const auto inner = *signer_group::of(1, {id(2), id(3)});
  const auto outer = *signer_group::weighted(3, {{id(1), 2}, {inner.id(), 1}}, {inner});
  seeded_random random{1};
  out.add("evidence/signed", votes.front().wire());
  out.add("evidence/certificate", evidence::combine(outer, votes)->wire());
  out.add("sealed/value", encode(*seal_statement(id(1), said, random)));
}

} // namespace

std::vector<encoding> all_encodings() {
  collection out;
  add_messages(out);
  add_identities(out);
  add_signed_values(out);
  add_links(out);
  add_sessions(out);
  add_topics(out);
  add_domains(out);
  add_content(out);
  add_records(out);
  return std::move(out.all);
}

} // namespace hanse::test
