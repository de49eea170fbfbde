// What byzantine nodes do beside their normal work. sim_node_links.cpp implements `withhold`.
#include "hanse/sim/nodes/sim_body.hpp"
#include "hanse/sim/nodes/sim_node.hpp"

#include "hanse/protocols/topics/internal/topics_state.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::sim {

namespace {

constexpr time_ms misdeed_every_ms = 50;       // interval between misdeeds
constexpr time_ms mislead_from_ms = 8000;      // by then, most publishers are known
constexpr std::size_t remembered_max = 256;    // payloads kept for repetition
constexpr std::uint32_t flood_messages = 20;   // per misdeed
constexpr std::uint32_t flood_adverts = 4;     // per misdeed
constexpr std::uint32_t starve_messages = 64;  // per misdeed, to engines that do not exist
constexpr std::uint32_t silent_streams = 8;    // per misdeed; each stays open until the victim closes it
constexpr std::size_t advert_copies = 100;     // per misdeed
constexpr std::uint64_t relapse_permille = 20; // share of misdeeds: one every 2.5 seconds

} // namespace

void sim_node::turn(byzantine_behaviour b) {
  behaviour_ = b;
  world_.judge.exempt(index_);
  world_.record(trace_kind::fault, index_, static_cast<std::uint64_t>(b), 0, "byzantine: " + std::string{to_string(b)});
  if (b == byzantine_behaviour::starve) // all other nodes have one operator, who trusts this node less
    for (const auto& other : world_.nodes)
      if (other->life_) (void)other->router_now().known().set_trust(node_id(), trust_default - 1);
  if (life_) later(misdeed_every_ms, [this] { misbehave(); });
}

void sim_node::misbehave() {
  if (world_.healed) return;
  ++world_.counters.at("misdeeds");
  switch (*behaviour_) {
  case byzantine_behaviour::equivocate:
    equivocate();
    if (life_->shared && random_.below(1000) < relapse_permille) relapse();
    break;
  case byzantine_behaviour::withhold:
    break;
  case byzantine_behaviour::replay:
    replay_old();
    break;
  case byzantine_behaviour::forge:
    forge();
    break;
  case byzantine_behaviour::flood:
    flood();
    break;
  case byzantine_behaviour::starve:
    starve();
    break;
  case byzantine_behaviour::mislead:
    mislead();
    break;
  }
  later(misdeed_every_ms, [this] { misbehave(); });
}

void sim_node::remember(const shared_bytes& payload) {
  remembered_.push_back(payload);
  if (remembered_.size() > remembered_max) remembered_.pop_front();
}

/// Returns a random node that this one has a link to, or this node if there is none.
std::uint32_t sim_node::victim() {
  const auto peers = life_->router.known().linked();
  return peers.empty() ? index_ : world_.owner(peers[random_.below(peers.size())]);
}

/// Returns a message that claims to be from `source`. It is valid except for its signature.
envelope sim_node::lie(const identity& source, std::uint32_t to) {
  envelope e;
  e.source = source;
  e.destination = world_.nodes[to]->engine_id();
  e.id = life_->last_lie = std::max(life_->last_lie + 1, local() * 1000);
  e.protocol = {"hanse.unicast.test", 1, 0};
  e.sent_ms = local();
  bytes body(16);
  random_.fill(body);
  e.body = shared_bytes{std::move(body)};
  return e;
}

/// Sends two messages for the same place in a stream, and sometimes two adverts with the same version.
void sim_node::equivocate() {
  const auto to = victim();
  if (to == index_) return;
  const auto& peer = world_.nodes[to]->node_id();
  auto e = lie(engine_id(), to);
  e.stream = stream_position{e.id, 1, {}};
  for (int i = 0; i < 2; ++i) {
    put_on_link(peer, world_.signing.seal(engine_key_, e));
    bytes other(24);
    random_.fill(other);
    e.body = shared_bytes{std::move(other)};
  }
  if (random_.below(10) != 0) return;
  node_advert a = adverts().node(node_id())->value;
  a.version = local();
  bool first = true;
  for (const auto& neighbour : life_->router.known().linked()) {
    a.name = first ? "janus" : "sunaj";
    first = !first;
    send_adverts(link_to(neighbour), advert_frames({sign(a, key_).wire}));
  }
}

/// Continues from an old copy of its disk. It writes new blocks in place of those that others have seen, and begins the
/// chains of its topics anew.
void sim_node::relapse() {
  const auto is_shared = [](const auto& entry) { return !is_of_router(entry.first.first); };
  auto old = std::exchange(backup_, disk_.read());
  std::erase_if(backup_, [&](const auto& entry) { return !is_shared(entry); });
  if (old.empty()) return; // the first call only makes the copy
  std::erase_if(disk_.read(), is_shared);
  disk_.read().insert(old.begin(), old.end());
  const auto forgotten = [](const write_request& r) { return !is_of_router(r.records.front().table); };
  std::erase_if(life_->waiting, forgotten);
  std::erase_if(life_->committing, forgotten);
  start_domain();
  domain_effects out;
  (void)life_->shared->domain.assume_current(world_.domain->domain(), local(), out);
  for (const auto& peer : life_->router.known().linked()) life_->shared->domain.link_up(peer, local(), out);
  perform(std::move(out));
  put(random_.below(registers_max));
}

/// Sends a payload again that it received or sent before, or one of its messages with a proof.
void sim_node::replay_old() {
  const auto to = victim();
  if (to == index_ || remembered_.empty()) return;
  const auto& payload = remembered_[random_.below(remembered_.size())];
  const auto opened = world_.signing.real() && world_.now % 2 == 0 ? open(payload) : errc::not_found;
  put_on_link(world_.nodes[to]->node_id(),
              opened ? payload_alone(*opened, opened->messages.size() - 1) : to_bytes(payload.view()));
}

/// Sends messages and adverts in the name of others, signed with its own key, and messages with broken signatures.
void sim_node::forge() {
  const auto to = victim();
  if (to == index_) return;
  const auto& peer = world_.nodes[to]->node_id();
  const auto& other = *world_.nodes[random_.below(world_.nodes.size())];
  const auto wire = encode(lie(random_.below(2) == 0 ? other.engine_id() : other.node_id(), to));
  const byte_view one{wire};
  // The first message names another sender than the key that signs it. The second has a changed bit in its signature.
  put_on_link(peer, wrap(one, message_signature{sign_single(key_, message_hash(one))}));
  auto broken = world_.signing.seal(engine_key_, lie(engine_id(), to));
  broken.back() ^= std::byte{1};
  put_on_link(peer, broken);
  if (random_.below(10) != 0) return;
  engine_advert a;
  a.engine = other.engine_id();
  a.node = node_id();
  a.version = local() + 1000;
  a.protocols = {unicast_protocol()};
  // `sign` needs the right key, so the engine signs its own advert. Then the other's name replaces its own.
  a.engine = engine_id();
  auto advert = sign(a, engine_key_).wire;
  const auto from = engine_id().wire(), to_name = other.engine_id().wire();
  const auto at = std::search(advert.begin(), advert.end(), from.begin(), from.end());
  if (at != advert.end()) std::copy(to_name.begin(), to_name.end(), at);
  send_adverts(link_to(peer), advert_frames({advert}));
}

/// Sends many messages, in ever new streams, and adverts of nodes that do not exist.
void sim_node::flood() {
  const auto to = victim();
  if (to == index_) return;
  const auto& peer = world_.nodes[to]->node_id();
  for (std::uint32_t i = 0; i < flood_messages; ++i) {
    auto e = lie(engine_id(), to);
    if (i % 2 == 0) e.stream = stream_position{e.id, 1 + random_.below(300), {}};
    put_on_link(peer, world_.signing.seal(engine_key_, e));
  }
  std::vector<bytes> adverts;
  for (std::uint32_t i = 0; i < flood_adverts; ++i) {
    const auto key = key_pair::generate(random_);
    node_advert a;
    a.node = key.identity();
    a.version = local();
    a.addresses = {{"mem://nowhere", 1}};
    adverts.push_back(sign(a, key).wire);
  }
  send_adverts(link_to(peer), advert_frames(adverts));
}

/// Refers to messages, destinations, nodes and versions that do not exist. Each of these messages and adverts once
/// stopped honest nodes. docs/reference/security.md describes the protection against them.
void sim_node::starve() {
  const auto to = victim();
  if (to == index_) return;
  const auto& peer = world_.nodes[to]->node_id();
  const auto put = [&](const key_pair& signer, const std::vector<envelope>& messages) {
    std::vector<message_burst> batch;
    for (const auto& m : messages) batch.push_back({&m});
    for (const auto& payload : world_.signing.seal(signer, batch, random_)) put_on_link(peer, payload);
  };
  const auto& third = *world_.nodes[random_.below(world_.nodes.size())];

  // Tries to make the victim's later messages to a third engine wait for a message that never comes.
  auto caused = lie(engine_id(), to);
  caused.stream = stream_position{caused.id, 1, {}};
  if (third.engine_id() != caused.destination)
    caused.stream->deps = {{engine_id(), third.engine_id(), caused.id, 1000, caused.sent_ms + ttl_max_ms}};
  put(engine_key_, {caused});

  // If the victim remembered messages to engines that do not exist, its table would be full after an hour.
  std::vector<envelope> to_nobody;
  for (std::uint32_t i = 0; i < starve_messages; ++i) {
    auto e = lie(engine_id(), to);
    std::array<std::byte, identity::size_bytes> name;
    std::ranges::copy(e.destination.wire(), name.begin());
    random_.fill(std::span{name}.subspan(1));
    const auto nobody = identity::decode_unchecked(name);
    if (!nobody) continue;
    e.destination = *nobody;
    to_nobody.push_back(std::move(e));
  }
  put(engine_key_, to_nobody);

  // Advertises a node that does not exist at the address of the third one, and sends a request from its engine. The
  // victim would dial the third node to refuse the request. Nothing could replace the last advert.
  const auto node = key_pair::generate(random_), engine = key_pair::generate(random_);
  const auto version = local();
  send_adverts(
      link_to(peer),
      advert_frames(
          {sign(node_advert{node.identity(), version, {{"mem://" + network_host(third.index()), 1}}, {}, {}}, node)
               .wire,
           sign(engine_advert{engine.identity(), node.identity(), version, {unicast_protocol()}, {}}, engine).wire,
           sign(engine_advert{node.identity(), node_id(), wire_number_max, {unicast_protocol()}, {}}, node).wire}));
  auto request = lie(engine.identity(), to);
  request.kind = message_kind::ask;
  put(engine, {request});

  // Repeats a valid advert, and opens connections on which it never sends anything.
  send_adverts(link_to(peer), advert_frames(std::vector(advert_copies, adverts().node(node_id())->wire)));
  for (std::uint32_t i = 0; i < silent_streams; ++i)
    world_.net.connect(network_host(index_), network_host(to), world_.now);
}

/// Tells the nodes of each topic that all publishers are at the highest possible event, which only newcomers listen to.
/// Also sends them an event that depends on such events, and on plausible ones that do not exist either.
void sim_node::mislead() {
  if (!life_->shared || !life_->shared->topics || world_.now < mislead_from_ms) return;
  const auto& topics = *life_->shared->topics;
  for (const auto& topic : topics.all_topics()) {
    auto marks = topics.marks(topic);
    std::erase_if(marks, [this](const auto& m) { return m.chain.publisher == node_id(); });
    if (marks.empty()) continue;
    for (auto& m : marks) m.seq = wire_number_max;
    // The event is always the same. Another one in its place would prove a fork.
    if (life_->invented.empty())
      for (const auto& m : std::span{marks}.first(std::min(marks.size(), event_deps_max)))
        life_->invented.push_back({m.chain, life_->invented.size() % 2 == 0 ? m.seq : 1'000'000, {}});
    const auto wire = encode(topic_event{topic, {node_id(), 1}, 1, event_mode::causal, 0, {}, life_->invented, {}, {}});
    const byte_view view{wire};
    const auto id = event_id(wire);
    const auto parcel = seal_parcel(*world_.signing.make_event_signer(key_, random_), {&view, 1}, {&id, 1});
    const auto nodes = topics.info(topic)->nodes;
    for (const auto& lie : {encode(multicast_welcome{true, marks, {}}), encode(multicast_events{{parcel.wire}, {}})})
      for (const auto& to : nodes)
        post_to_node(to, {std::string{topics_protocol_name}, 1, 0},
                     internal::encode_array(internal::topics_kind::inner, internal::topics_version, topic,
                                            internal::topics_channel::multicast, byte_view{lie}),
                     world_.domain->domain());
  }
}

} // namespace hanse::sim
