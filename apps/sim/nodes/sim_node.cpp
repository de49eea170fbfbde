// See sim_node.hpp. This file has the start and end of a node, its disk and its clock.
#include "hanse/sim/nodes/sim_node.hpp"
#include "hanse/sim/nodes/sim_body.hpp"

namespace hanse::sim {

namespace {

constexpr time_ms commit_max_ms = 8;           // a commit takes 1..8 ms, as on an SSD
constexpr time_ms crash_anyway_ms = 5000;      // a node without commits crashes after this time
constexpr time_ms restart_after_jump_ms = 100; // the clock jumps while the node is down
constexpr std::int64_t skew_max_ms = 100;      // normal difference of a clock, as with NTP

std::uint64_t stream(std::uint64_t seed, std::uint32_t node) {
  return (seed << 20) ^ (0x4e4f'4445'0000'0000 + node); // "NODE"
}

pool_config pool_config_of(const identity& self) {
  pool_config c;
  c.self = self;
  c.addresses.schemes = {"mem"};
  return c;
}

directory_options directory_options_of(world& w) {
  directory_options o;
  o.read_advert = [&w](const bytes& wire) { return w.read_advert(wire); };
  o.addresses.schemes = o.schemes = {"mem"};
  o.share_adverts = w.what.gossip;
  o.established_trust = trust_default; // the nodes of a run have one operator; strangers are trusted less
  for (const auto& n : w.nodes)
    if (n && n->stranger()) o.trust[n->node_id()] = trust_default - 1;
  return o;
}

} // namespace

sim_node::life_state::life_state(sim_node& n)
    : router(n.key_, directory_options_of(n.world_), pool_config_of(n.node_id()), n.random_, n, n.local() * 1000),
      nonce(n.random_.next_u64()) {
  std::vector<record> records;
  for (const auto& [where, value] : n.disk_.read())
    if (is_of_router(where.first)) records.push_back({where.first, where.second, value});
  for (const auto& why : router.restore(records)) n.dropped(nullptr, why);
}

sim_node::sim_node(world& w, std::uint32_t index)
    : world_(w), index_(index), random_(stream(w.seed, index)), key_(key_pair::generate(random_)),
      engine_key_(key_pair::generate(random_)),
      skew_ms_(static_cast<std::int64_t>(random_.below(2 * skew_max_ms + 1)) - skew_max_ms) {}

sim_node::~sim_node() = default;

void sim_node::set_contacts(std::vector<std::uint32_t> contacts, bool keep) {
  contacts_ = std::move(contacts);
  keep_contacts_ = keep;
}

time_ms sim_node::local() const {
  return static_cast<time_ms>(static_cast<std::int64_t>(wall_base_ms + world_.now) + skew_ms_ + jump_ms_);
}

/// Calls `tick` when this node's clock reaches `due`. An earlier time replaces one that is already set.
void sim_node::arm(time_ms& armed, std::optional<time_ms> due, void (sim_node::*tick)()) {
  if (!due) return;
  const auto now = local();
  const auto at = world_.now + (*due > now ? *due - now : 1);
  if (armed != 0 && armed <= at) return;
  armed = at;
  later(at - world_.now, [this, &armed, at, tick] {
    if (armed != at) return; // an earlier time has replaced this one
    armed = 0;
    (this->*tick)();
  });
}

// --- life ---

void sim_node::start() {
  ++lives_;
  ++world_.counters.at("starts");
  world_.record(trace_kind::start, index_, lives_, static_cast<std::uint64_t>(jump_ms_));
  life_ = std::make_unique<life_state>(*this);
  world_.net.listen(network_host(index_));
  advertise();
  if (world_.domain) start_domain();
  if (lives_ > 1) keep_links();
  if (behaviour_) later(0, [this] { misbehave(); });
  finish();
}

void sim_node::meet() {
  for (auto first : {life_->committing, life_->waiting})
    apply(first); // as in node::start, before tickets are given out
  std::vector<bytes> tickets;
  for (const auto c : contacts_) {
    const auto& other = *world_.nodes[c];
    tickets.push_back(other.adverts().node(other.node_id())->wire);
    // Nodes that keep links learn of engines through them.
    if (!keep_contacts_) tickets.push_back(other.adverts().engine(other.engine_id())->wire);
  }
  router_now().known().learn(tickets, {});
  keep_links();
  finish();
}

void sim_node::keep_links() {
  if (!keep_contacts_) return;
  for (const auto c : contacts_) router_now().keep_link(world_.nodes[c]->node_id());
}

void sim_node::advertise() {
  const auto* old = adverts().node(node_id());
  node_advert n;
  n.node = node_id();
  n.version = std::max<std::uint64_t>(local(), old ? old->value.version + 1 : 1); // as node.cpp
  n.addresses = {{"mem://" + network_host(index_), 1}};
  n.protocols = {unicast_protocol()};
  router_now().known().add_own(sign(n, key_));
  engine_entry e;
  e.id = engine_id();
  e.key = engine_key_;
  e.protocols = {sim_protocol()};
  e.gateway = port{&engine_key_};
  router_now().add_engine(std::move(e));
}

void sim_node::crash() {
  if (!life_) return;
  world_.record(trace_kind::crash, index_, lives_);
  // A commit under way may or may not reach the disk.
  if (life_->commit_under_way && random_.below(2) == 0) apply(life_->committing);
  life_.reset();
  ++down_;
  crash_in_.reset();
  disk_error_down_.reset();
  paused_until_ = 0;
  world_.net.crash(network_host(index_), world_.now);
  world_.judge.crashed(index_);
  if (world_.domain) world_.domain->events.ended(index_);
}

void sim_node::restart(time_ms down_ms) {
  crash();
  world_.events.at(world_.now + down_ms, [this, down = down_] {
    if (!life_ && down == down_) start();
  });
}

void sim_node::crash_after(std::uint64_t commits, bool last_one_done, time_ms down_ms) {
  if (!life_) return;
  ++world_.counters.at("crashes");
  crash_in_ = commits;
  crash_applies_ = last_one_done;
  crash_down_ms_ = down_ms;
  world_.events.at(world_.now + crash_anyway_ms, [this, life = lives_, down_ms] {
    if (!life_ || life != lives_ || !crash_in_) return;
    ++world_.faults[fault_kind::crash];
    restart(down_ms);
  });
}

void sim_node::fail_disk(time_ms down_ms) {
  if (life_) disk_error_down_ = down_ms;
}

void sim_node::pause(time_ms until) {
  if (!life_) return;
  ++world_.counters.at("pauses");
  world_.record(trace_kind::pause, index_, until);
  paused_until_ = std::max(paused_until_, until);
}

void sim_node::jump_clock(std::int64_t offset_ms) {
  ++world_.counters.at("clock_jumps");
  jump_ms_ = offset_ms;
  if (life_) restart(restart_after_jump_ms);
}

void sim_node::heal() {
  if (crash_in_) { // it has waited in vain for its commit, and this is its last chance
    ++world_.faults[fault_kind::crash];
    crash();
  }
  disk_error_down_.reset();
  paused_until_ = std::min(paused_until_, world_.now);
  if (jump_ms_ != 0) {
    jump_ms_ = 0;
    crash();
  }
  if (!life_) start();
}

// --- for the checkers ---

std::string sim_node::unsettled() const {
  if (!life_) return "it is down";
  const auto& router = life_->router;
  const auto s = router.streams();
  if (router.waiting() > 0) return "messages wait for the disk or a route";
  if (s.queued > 0) return std::to_string(s.queued) + " messages are not acknowledged";
  if (s.pending > 0) return std::to_string(s.pending) + " messages are held back";
  if (s.open > 0) return std::to_string(s.open) + " messages are being handled";
  if (router.requests().size() > 0) return std::to_string(router.requests().size()) + " messages have no outcome";
  return {};
}

void sim_node::check_bounds() const {
  if (!life_) return;
  const reliable_config limits;
  const auto s = life_->router.streams();
  world_.judge.size("outgoing streams", s.streams_out, limits.streams_max);
  world_.judge.size("queued bytes", s.queued_bytes, limits.node_bytes_max);
  world_.judge.size("incoming streams", s.streams_in, limits.streams_max);
  world_.judge.size("messages held back", s.pending, limits.pending_max);
  world_.judge.size("bytes held back", s.pending_bytes, limits.pending_bytes_max);
  world_.judge.size("messages in hand", s.open, limits.open_max);
  world_.judge.size("nodes known", adverts().node_count(), advert_nodes_max);
  world_.judge.size("engines known", adverts().engine_count(), advert_engines_max);
  world_.judge.size("replay pairs", life_->router.replays().size(), replay_pairs_max);
  world_.judge.size("replay ids", life_->router.replays().remembered_ids(), replay_ids_max);
  if (life_->shared && life_->shared->topics)
    for (const auto& topic : life_->shared->topics->all_topics()) {
      const auto is = life_->shared->topics->info(topic)->multicast;
      const multicast_config at_most;
      world_.judge.size("events held back", is.pending, at_most.pending_max);
      world_.judge.size("events kept", is.stored, at_most.store_events_max);
      world_.judge.size("chains of publishers", is.chains, at_most.chains_max);
    }
  const pool_config pool_limits;
  world_.judge.size("links", life_->router.connections().links(), pool_limits.links_max);
  world_.judge.size("handshakes", life_->router.connections().handshakes(), pool_limits.handshakes_max);
}

std::vector<std::uint32_t> sim_node::neighbours() const {
  std::vector<std::uint32_t> out;
  if (!life_) return out;
  for (const auto& peer : life_->router.known().linked()) {
    const auto other = world_.owner(peer);
    if (other != any_node && world_.nodes[other]->honest() && world_.nodes[other]->alive()) out.push_back(other);
  }
  return out;
}

// --- disk ---

void sim_node::save(std::vector<record> records, std::function<void()> then) {
  life_->waiting.push_back({std::move(records), std::move(then)});
  begin_commit();
}

void sim_node::save(std::string_view table, std::vector<key_value_write> writes, std::function<void()> then) {
  std::vector<record> records;
  for (auto& w : writes)
    records.push_back({std::string{table}, std::move(w.key), std::move(w.value).value_or(bytes{})});
  save(std::move(records), std::move(then));
}

void sim_node::begin_commit() {
  auto& l = *life_;
  if (l.commit_under_way || l.waiting.empty()) return;
  l.commit_under_way = true;
  l.committing = std::exchange(l.waiting, {});
  later(1 + random_.below(commit_max_ms), [this] { end_commit(); });
}

void sim_node::apply(std::vector<write_request>& group) {
  for (auto& request : group)
    for (auto& r : request.records) disk_.write(std::move(r));
}

void sim_node::end_commit() {
  auto& l = *life_;
  if (disk_error_down_) {
    ++world_.counters.at("disk_errors");
    world_.record(trace_kind::disk_error, index_, l.committing.size());
    l.commit_under_way = false; // nothing of it is on the disk
    return restart(*disk_error_down_);
  }
  if (crash_in_ && *crash_in_ == 0) {
    if (crash_applies_) apply(l.committing);
    l.commit_under_way = false;
    ++world_.faults[fault_kind::crash];
    return restart(crash_down_ms_);
  }
  if (crash_in_) --*crash_in_;
  ++world_.counters.at("commits");
  world_.record(trace_kind::commit, index_, l.committing.size());
  apply(l.committing);
  const auto done = std::exchange(l.committing, {});
  l.commit_under_way = false;
  for (const auto& request : done)
    if (request.then) request.then();
  begin_commit();
}

// --- after every input ---

void sim_node::finish() {
  flush_services();
  flush_links();
  for (auto out = router_now().finish(); !out.empty(); out = router_now().finish()) {
    perform(std::move(out));
    flush_services();
    flush_links();
  }
  arm(life_->router_timer, life_->router.next_timer(), &sim_node::tick_router);
}

} // namespace hanse::sim
