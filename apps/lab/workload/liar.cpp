// See internal/liar.hpp.
#include "hanse/lab/workload/internal/liar.hpp"

#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/topics.hpp"
#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/domains/history/internal/log_message.hpp"
#include "hanse/lab/world/internal/bodies.hpp"
#include "hanse/protocols/topics/internal/topics_state.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/protocols/wire/unsigned_batch.hpp"

namespace hanse::sim {

namespace {

constexpr time_ms attack_every_ms = 50;        // interval between attacks
constexpr time_ms mislead_from_ms = 8000;      // by then, most publishers are known
constexpr std::size_t remembered_max = 256;    // payloads kept for repetition
constexpr std::uint32_t flood_messages = 20;   // per attack
constexpr std::uint32_t flood_adverts = 4;     // per attack
constexpr std::uint32_t starve_messages = 64;  // per attack, to engines that do not exist
constexpr std::uint32_t silent_streams = 8;    // per attack; each stays open until the victim closes it
constexpr std::size_t advert_copies = 100;     // per attack
constexpr std::uint64_t relapse_permille = 20; // share of attacks: one every 2.5 seconds

} // namespace

time_ms liar::now() const {
  return site_.running()->services().now_ms();
}

std::uint32_t liar::random_node() {
  return static_cast<std::uint32_t>(random_.below(site_.node_count()));
}

std::vector<liar::topic_snapshot> liar::topics_in(const topics& machine) {
  std::vector<topic_snapshot> all;
  for (const auto& topic : machine.all_topics()) all.push_back({*machine.info(topic), machine.marks(topic)});
  return all;
}

std::vector<bytes> liar::own_adverts_in(const router& machine) const {
  const auto* own = machine.known().adverts().node(key_.identity());
  const auto* engine = machine.known().adverts().engine(engine_id());
  return own && engine ? std::vector{own->wire, engine->wire} : std::vector<bytes>{};
}

/// A node that withholds sends no messages, and only its own adverts.
bool liar::rewrite(frame_kind kind, bytes& payload) const {
  if (behaviour != byzantine_behaviour::withhold) return true;
  if (kind == frame_kind::data) return false;
  const auto own = own_adverts();
  if (!own.empty()) payload = encode_adverts(own);
  return !own.empty();
}

void liar::remember(const bytes& payload) {
  if (behaviour != byzantine_behaviour::replay) return;
  remembered_.emplace_back(bytes{payload});
  if (remembered_.size() > remembered_max) remembered_.pop_front();
}

/// A node that equivocates begins the chains of its topics with the same epoch in each incarnation. When it relapses,
/// it continues from an old copy of its disk, and so writes new blocks in place of those that others have seen.
void liar::before_start() {
  if (behaviour != byzantine_behaviour::equivocate || !has_domain()) return;
  const bytes far_ahead{std::byte{0x0f}, {}, {}, {}, {}, {}, {}}; // the year 2103, without a time of start
  replace_tables({{std::string{topic_life_table}, {{to_bytes("life"), far_ahead}}}});
}

void liar::after_start() {
  if (std::exchange(relapses_, false)) write_unconfirmed();
  after(attack_every_ms, [this] { misbehave(); });
}

void liar::relapse() {
  const auto earlier = std::exchange(backup_, {});
  for (const auto table : domain_tables) backup_.emplace(table, read_table(table));
  if (earlier.empty()) return; // the first call only makes the copy
  relapses_ = true;
  replace_tables(earlier);
  reboot();
}

void liar::misbehave() {
  if (site_.has_healed()) return;
  count_attack();
  after(attack_every_ms, [this] { misbehave(); });
  if (behaviour == byzantine_behaviour::mislead) return mislead();
  const auto peers = linked();
  if (peers.empty()) return;
  const auto victim = peers[random_.below(peers.size())];
  if (behaviour == byzantine_behaviour::equivocate) equivocate(victim);
  if (behaviour == byzantine_behaviour::replay) replay_old(victim);
  if (behaviour == byzantine_behaviour::forge) forge(victim);
  if (behaviour == byzantine_behaviour::flood) flood(victim);
  if (behaviour == byzantine_behaviour::starve) starve(victim);
  if (behaviour == byzantine_behaviour::equivocate && has_domain() && random_.below(1000) < relapse_permille) relapse();
}

/// Returns a message that claims to be from `source`. It is valid except for its signature.
envelope liar::lie(const identity& source, std::uint32_t victim) {
  envelope e;
  e.source = source;
  e.destination = site_.engine_id_of(victim);
  e.id = last_id_ = internal::rising_number::after(last_id_, now() * 1000);
  e.protocol = workload_protocol();
  e.sent_ms = now();
  bytes body(16);
  random_.fill(body);
  e.body = as_argument(body);
  return e;
}

void liar::send(std::uint32_t victim, const key_pair& signer, const std::vector<envelope>& messages) {
  std::vector<message_burst> batch;
  for (const auto& m : messages) batch.push_back({&m});
  if (!batch.empty()) send(victim, seal(signer, batch, random_));
}

void liar::send_adverts(std::uint32_t victim, const std::vector<bytes>& wires) {
  for (auto rest = std::span{wires}; !rest.empty();) {
    const auto part = rest.first(std::min(adverts_in_frame_max, rest.size()));
    inject(victim, frame_kind::adverts, encode_adverts(part));
    rest = rest.subspan(part.size());
  }
}

/// Sends two messages for the same place in a stream, and sometimes two adverts with the same version.
void liar::equivocate(std::uint32_t victim) {
  auto e = lie(engine_id(), victim);
  e.stream = stream_position{e.id, 1, {}};
  send(victim, site_.engine_key(), {e});
  e.body = lie(e.source, victim).body;
  send(victim, site_.engine_key(), {e});
  if (random_.below(10) != 0) return;
  node_advert a = site_.running()->advert();
  a.version = now();
  bool first = true;
  for (const auto neighbour : linked()) {
    a.name = first ? "janus" : "sunaj";
    first = !first;
    send_adverts(neighbour, {sign(a, key_).wire});
  }
}

/// Sends a payload again that it received or sent before, or one of its messages with a proof.
void liar::replay_old(std::uint32_t victim) {
  if (remembered_.empty()) return;
  const auto& payload = remembered_[random_.below(remembered_.size())];
  const auto opened = random_.below(2) == 0 ? open(payload) : errc::not_found;
  send(victim, opened ? payload_alone(*opened, opened->messages.size() - 1) : to_bytes(payload.view()));
}

/// Sends messages and adverts in the name of others, signed with its own key, and messages with broken signatures.
void liar::forge(std::uint32_t victim) {
  const auto other = random_node();
  const auto wire = encode(lie(random_.below(2) == 0 ? site_.engine_id_of(other) : site_.node_id_of(other), victim));
  const byte_view one{wire};
  // The first message names another sender than the key that signs it. The second has a changed bit in its signature.
  send(victim, wrap(one, message_signature{sign_single(key_, message_hash(one))}));
  const auto own = encode(lie(engine_id(), victim));
  auto broken = wrap(own, message_signature{sign_single(site_.engine_key(), message_hash(own))});
  broken.back() ^= std::byte{1};
  send(victim, broken);
  const auto bare = lie(engine_id(), victim); // and this one has no signature
  send(victim, pack_unsigned(std::array{message_burst{&bare}}));
  if (random_.below(10) != 0) return;
  engine_advert a;
  a.engine = site_.engine_id_of(other);
  a.node = key_.identity();
  a.version = now() + 1000;
  a.protocols = {unicast_protocol()};
  // `sign` needs the right key, so the engine signs its own advert. Then the other's name replaces its own.
  a.engine = engine_id();
  auto advert = sign(a, site_.engine_key()).wire;
  const auto from = engine_id().wire(), to_name = site_.engine_id_of(other).wire();
  const auto at = std::search(advert.begin(), advert.end(), from.begin(), from.end());
  if (at != advert.end()) std::copy(to_name.begin(), to_name.end(), at);
  send_adverts(victim, {advert});
}

/// Sends many messages, in ever new streams, and adverts of nodes that do not exist.
void liar::flood(std::uint32_t victim) {
  for (std::uint32_t i = 0; i < flood_messages; ++i) {
    auto e = lie(engine_id(), victim);
    if (i % 2 == 0) e.stream = stream_position{e.id, 1 + random_.below(300), {}};
    send(victim, site_.engine_key(), {e});
  }
  std::vector<bytes> adverts;
  for (std::uint32_t i = 0; i < flood_adverts; ++i) {
    const auto key = key_pair::generate(random_);
    node_advert a;
    a.node = key.identity();
    a.version = now();
    a.addresses = {{"mem://nowhere", 1}};
    adverts.push_back(sign(a, key).wire);
  }
  send_adverts(victim, adverts);
}

/// Refers to messages, destinations, nodes and versions that do not exist. Each of these messages and adverts once
/// stopped honest nodes. docs/reference/security.md describes the protection against them.
void liar::starve(std::uint32_t victim) {
  const auto third = random_node();

  // Tries to make the victim's later messages to a third engine wait for a message that never comes.
  auto caused = lie(engine_id(), victim);
  caused.stream = stream_position{caused.id, 1, {}};
  if (site_.engine_id_of(third) != caused.destination)
    caused.stream->deps = {{engine_id(), site_.engine_id_of(third), caused.id, 1000, caused.sent_ms + ttl_max_ms}};
  send(victim, site_.engine_key(), {caused});

  // If the victim remembered messages to engines that do not exist, its table would be full after an hour.
  std::vector<envelope> to_nobody;
  for (std::uint32_t i = 0; i < starve_messages; ++i) {
    auto e = lie(engine_id(), victim);
    std::array<std::byte, identity::size_bytes> name;
    std::ranges::copy(e.destination.wire(), name.begin());
    random_.fill(std::span{name}.subspan(1));
    const auto nobody = identity::decode_unchecked(name);
    if (!nobody) continue;
    e.destination = *nobody;
    to_nobody.push_back(std::move(e));
  }
  send(victim, site_.engine_key(), to_nobody);

  // Advertises a node that does not exist at the address of the third one, and sends a request from its engine. The
  // victim would dial the third node to refuse the request. Nothing could replace the last advert.
  const auto node = key_pair::generate(random_), engine = key_pair::generate(random_);
  const auto version = now();
  send_adverts(
      victim,
      {sign(node_advert{node.identity(), version, {{address_of(third), 1}}, {}, {}}, node).wire,
       sign(engine_advert{engine.identity(), node.identity(), version, {unicast_protocol()}, {}}, engine).wire,
       sign(engine_advert{node.identity(), key_.identity(), wire_number_max, {unicast_protocol()}, {}}, node).wire});
  auto request = lie(engine.identity(), victim);
  request.kind = message_kind::ask;
  send(victim, engine, {request});

  // Repeats a valid advert, and opens connections on which it never sends anything.
  send_adverts(victim, std::vector(advert_copies, site_.running()->core()->advert.wire));
  for (std::uint32_t i = 0; i < silent_streams; ++i) connect_silently(victim);
}

/// Tells the logs of each topic that this one has the highest possible event of all other publishers.
void liar::mislead() {
  if (!has_domain() || elapsed_ms() < mislead_from_ms) return;
  for (auto& [info, watermarks] : own_topics()) {
    const auto& topic = info.advert.value.topic;
    std::erase_if(watermarks, [this](const auto& m) { return m.chain.publisher == key_.identity(); });
    if (watermarks.empty()) continue;
    for (auto& m : watermarks) m.seq = wire_number_max;
    topic_cursor claimed{topic};
    for (const auto& m : watermarks) claimed.pass(m.chain, m.seq);
    for (const auto& lie :
         {encode(hanse::internal::log_notice{watermarks.front()}), encode(hanse::internal::log_ask{{0, 1}, claimed})})
      for (const auto& to : info.nodes) {
        using namespace hanse::internal;
        auto body = encode_array(topics_kind::inner, topics_version, topic, topics_channel::log, byte_view{lie});
        auto p =
            note_to(key_.identity(), to, topic_node_protocols().front(), shared_bytes{std::move(body)}, topic_ttl_ms);
        p.message.routing.scope = scope_kind::domain;
        p.message.routing.domain = info.advert.value.domain;
        site_.running()->core()->posts->add(std::move(p), nullptr);
      }
  }
}

} // namespace hanse::sim
