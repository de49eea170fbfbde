#include "hanse/lab/world/world.hpp"

#include "hanse/actors/base/node_observer.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/engine_copies.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/lab/replicas/faulty_replicas.hpp"
#include "hanse/lab/world/disk.hpp"
#include "hanse/lab/world/processor.hpp"
#include "hanse/lab/world/recorder/picture_recorder.hpp"
#include "hanse/lab/world/simulated_addresses.hpp"
#include "hanse/lab/world/tiny_limits.hpp"
#include "hanse/lab/world/wiring.hpp"
#include "hanse/protocols/wire/burst.hpp"
#include "hanse/protocols/wire/message_batch.hpp"
#include "hanse/transport/router/router.hpp"
#include "hanse/transport/session/plain_session.hpp"

#include <caf/system_messages.hpp>

#include <algorithm>

namespace hanse::test {

namespace {

constexpr std::uint64_t wall_start_us = 1'800'000'000'000'000;
constexpr time_ms announcement_pause_min_ms = 500, announcement_pause_max_ms = 8000;
constexpr time_ms answer_ms = 120'000;           ///< longer than any call to a node waits
constexpr std::uint64_t disk_group = 1ULL << 32; ///< for stores that wait; actors of a paused life wait by its number
constexpr std::uint64_t busy_group = 2ULL << 32; ///< for actors that wait for their processor
constexpr time_ms uptime_max_ms = 86'400'000;    ///< with more, Python's floats lose the nanoseconds of a clock
constexpr time_ms end_ms = 3'600'000;            ///< by then, the last timers of ended actors are due

void end_at_once(const caf::strong_actor_ptr& actor) {
  if (actor)
    compat::deliver(actor, nullptr, caf::make_message_id(caf::message_priority::high),
                    caf::make_message(caf::exit_msg{actor->address(), caf::exit_reason::kill}), nullptr);
}

/// Returns numbers that follow from the seed and the name alone, whatever else the world has drawn.
seeded_random random_for(std::uint64_t seed, const std::string& name) {
  const auto hash = blake2b_256({as_byte_view(std::to_string(seed)), as_byte_view(name)});
  std::uint64_t drawn = 0;
  for (const auto b : hash.view().first(8)) drawn = drawn << 8 | std::to_integer<std::uint64_t>(b);
  return seeded_random{drawn};
}

machine_traits draw_machine(seeded_random random) {
  return {.has_sha256 = random.below(2) == 0,
          .reads_blake3 = random.below(4) != 0,
          .steps_lone_messages = random.below(2) == 0};
}

/// Returns the options for another machine that runs as the same node, whose key is `usual` unless they have one.
std::shared_ptr<const node_options> with_key(const std::shared_ptr<const node_options>& options,
                                             const key_pair& usual) {
  auto copy = options ? *options : node_options{};
  if (!copy.key) copy.key = usual;
  return std::make_shared<const node_options>(std::move(copy));
}

replica_stage stage_in(world& w) {
  const auto save_table = [&w](const std::string& node, const std::string& table) {
    return [&w, node, table, rows = w.disk_of(node).tables[table]] { w.disk_of(node).tables[table] = rows; };
  };
  const auto clog = [&w](const std::string& from, const std::string& to, time_ms length) {
    w.network().clog(from, to, w.now_ms() + length, w.now_ms());
  };
  return {std::bind_front(&world::now_ms, &w), std::bind_front(&world::after, &w),
          std::bind_front(&world::has_power, &w), save_table, clog};
}

} // namespace

faulty_replicas::faulty_replicas(world& w) : faulty_replicas(stage_in(w)) {}

/// Turns what one node reports into sightings and events.
class world::tap final : public node_observer {
public:
  tap(world& w, std::string name) : world_(w), name_(std::move(name)) {}

  const std::string& name() const noexcept { return name_; }

  bool shows_messages = false;
  std::uint32_t starts = 0;
  const router* machine = nullptr; ///< of the node's present life, like the next two
  std::weak_ptr<post_queue> posts;
  std::map<identity, identity> failing; ///< the failing engine, by its identity and by the domains that it serves

  using node_observer::performs;
  void performs(const router& at, const router_effects& out) override {
    machine = &at;
    if (world_.recorder_) world_.recorder_->performs(at, out);
    if (!shows_messages) return;
    for (const auto& batch : out.to_links)
      for (const auto& burst : batch.messages)
        for (const auto& m : singles_of(opened_burst{burst.message, burst.count}))
          show(sighting::kind::sent, world_.faulty_->sender_of(name_, m.message), batch.node, m.message);
  }

  void performs(const domain_node& at, const domain_effects& out) override {
    if (world_.recorder_) world_.recorder_->performs(at, out);
  }

  void performs(const topics& at, const topics_effects& out) override {
    if (world_.recorder_) world_.recorder_->performs(at, out);
  }
  void intercept(const router& at, std::vector<post>& posts) override {
    world_.faulty_->intercept(name_, engines_at(at), posts);
  }
  void intercept(const router&, std::vector<inbound>& messages) override {
    if (!failing.empty()) std::erase_if(messages, [this](const inbound& in) { return answer_with_error(in); });
    world_.faulty_->intercept(name_, messages);
  }
  void received(const identity& peer, const std::vector<inbound>& messages) override {
    if (!shows_messages) return;
    for (const auto& burst : messages)
      for (const auto& m : singles_of(opened_burst{burst.message, burst.count}))
        for (const auto& hearer : world_.faulty_->hearers_of(name_, m.message))
          show(sighting::kind::received, hearer, peer, m.message);
  }
  void dropped(const envelope* message, const error& why) override {
    if (message && shows_messages) world_.show({sighting::kind::refused, name_, {}, *message, why.code});
  }
  void engine_event(const identity& engine, std::string_view, std::string_view event,
                    const log_fields& fields) override {
    if (!world_.has_power(name_)) return;
    if (world_.recorder_) world_.recorder_->report(name_, engine, event, fields);
    const auto number = world_.faulty_->is_twin(name_) ? 0 : ++world_.numbered_events_;
    world_.events_.push_back(
        {world_.now_ms(), name_, std::string{event}, {fields.begin(), fields.end()}, starts - 1, number});
    if (world_.follower_) world_.follower_(world_.events_.back());
  }

private:
  /// Answers a request in the place of an engine that fails. Returns whether it did.
  bool answer_with_error(const inbound& in) const {
    const auto& m = in.message;
    const auto engine = failing.find(m.destination);
    const auto queue = posts.lock();
    if (engine == failing.end() || m.kind != message_kind::ask || m.protocol.name == actors_protocol().name || !queue)
      return false;
    auto refusal = refusal_of(engine->second, m, {errc::engine_error, "the simulation lets this engine fail"});
    refusal.reliable = in.delivery.has_value();
    queue->add(std::move(refusal), nullptr);
    if (in.delivery) queue->add(handled{*in.delivery}, nullptr);
    ++world_.failed_requests_;
    return true;
  }

  void show(sighting::kind what, std::string_view node, const identity& peer, const envelope& message) const {
    const auto known = world_.names_.find(peer);
    world_.show({what, node, known == world_.names_.end() ? std::string_view{} : known->second, message});
  }

  world& world_;
  const std::string name_;
};

/// A node over all its lives.
struct world::host {
  set_up engines;
  std::shared_ptr<const node_options> options; ///< null if the caller starts it
  std::shared_ptr<disk> records = std::make_shared<disk>();
  std::shared_ptr<block_table> content; ///< null unless the world has started it
  std::optional<sim::range> commit_ms;  ///< none: by the costs, or else as on an SSD
  std::int64_t clock_ahead_ms = 0, drift_permille = 0;
  time_ms clock_steps_ms = 0; ///< since the node's start
  std::string lan;
  std::weak_ptr<node_core> core;
  std::unique_ptr<tap> observer;
  std::unique_ptr<processor> cpu; ///< null: computing takes no time
  bool is_own = false;            ///< the world starts it, and not the caller
  bool is_substitute = false;     ///< it has the restored node of another host, and must dial the others itself
  std::uint32_t life = 0;
  std::unique_ptr<node> now; ///< null while it is down
  node_parts parts;          ///< of `now`
};

world::world(std::uint64_t seed, const sim_path& path)
    : seed_(seed), random_(seed), net_(random_.next_u64(), path), memory_(make_mem_network()),
      wires_(std::make_unique<wiring>(~seed, net_, *memory_)), faulty_(std::make_unique<faulty_replicas>(*this)) {}

world::~world() {
  agenda_ = {};
  faulty_ = std::make_unique<faulty_replicas>(*this);
  follower_ = {};
  invariants_.clear();
  observer_ = {};
  recorder_.reset();
  wires_->rewrite = {};
  for (auto& [name, h] : hosts_) pause(name, false);
  for (const auto& [actor, engine] : std::exchange(slow_engines_, {})) system_.put_back(busy_group + life_of(actor));
  for (auto& [name, h] : hosts_) h.now.reset();
  end_crashed_actors();
  run(now_ms() + end_ms,
      [this] { return is_idle() && commits_.next() == UINT64_MAX && system_.next_timer_us() == UINT64_MAX; });
}

// --- nodes ---

const key_pair& world::key(const std::string& name) {
  if (const auto known = keys_.find(name); known != keys_.end()) return known->second;
  auto random = random_for(seed_, name);
  return keys_.emplace(name, key_pair::generate(random)).first->second;
}

node& world::start(const std::string& name, set_up engines, node_options options) {
  auto& h = hosts_[name];
  expect(!h.now, "a node is started once");
  h.is_own = true;
  h.engines = std::move(engines);
  h.options = std::make_shared<const node_options>(std::move(options));
  boot(name, h);
  return *h.now;
}

void world::start_twin(const std::string& name) {
  if (!faulty_->has_twin(name) || is_up(twin_name(name))) return;
  const auto& original = hosts_.at(name);
  auto& twin = hosts_[twin_name(name)];
  twin.engines = original.engines;
  twin.options = with_key(original.options, key("node " + name));
  const std::string stored{hanse::internal::state_table};
  twin.records->tables[stored] = original.records->tables[stored];
  boot(twin_name(name), twin);
}

node_backup world::back_up(const std::string& name) {
  note(name + " is backed up");
  disk copy;
  copy.tables = disk_of(name).tables;
  expect(copy.write({copy_mark()}).has_value(), "a backup is marked");
  return {name, std::move(copy.tables)};
}

void world::restore(const node_backup& backup, const std::string& machine) {
  const auto& name = machine.empty() ? backup.node : machine;
  note(backup.node + " is restored" + (name == backup.node ? "" : " on " + name));
  auto& h = hosts_[name];
  crash(name);
  h.records->tables = backup.tables;
  if (name == backup.node) return;
  const auto& original = hosts_.at(backup.node);
  h.is_own = original.is_own;
  h.is_substitute = true;
  h.engines = original.engines;
  h.options = with_key(original.options, key("node " + backup.node));
}

expected<unit> world::restore_engine(const node_backup& backup, const identity& engine, const std::string& name) {
  note("an engine of " + name + " is restored");
  std::vector<key_value_write> rows;
  if (const auto table = backup.tables.find(hanse::internal::state_table); table != backup.tables.end())
    for (const auto& [row, value] : table->second)
      if (as_text(row).starts_with(as_text(engine.wire())))
        rows.push_back({to_bytes(byte_view{row}.subspan(identity::size_bytes)), value});
  auto& n = (*this)[name];
  if (engines_of(name).contains(engine)) HANSE_CHECK(n.release(engine, true));
  HANSE_CHECK(restore_engine_data(n, engine, std::move(rows), true));
  HANSE_CHECK(take_over(n, engine));
  return ok();
}

void world::restart(const std::string& name) {
  auto& h = hosts_.at(name);
  if (!h.now) boot(name, h);
}

node_tuning& world::power_on(const std::string& name, node_options& o) {
  auto& h = hosts_[name];
  h.life = static_cast<std::uint32_t>(lives_.size());
  lives_.push_back({&h, now_ms()});
  if (has_own_clocks_) {
    auto random = random_for(seed_, "clock of life " + std::to_string(h.life));
    lives_.back().clock = system_.add_clock(1000 * random.below(uptime_max_ms));
    system_.set_drift(lives_.back().clock, h.drift_permille);
  }
  spawn_for(h.life);
  net_.listen(name);
  simulate_addresses(name, o);
  o.memory = memory_;
  h.lan = faulty_->is_twin(name) ? "" : o.lan;
  auto tuning = std::make_shared<node_tuning>(o.tuning ? *o.tuning : node_tuning{});
  if (faulty_->is_twin(name)) { // it has no network, so no node can tell that there are two
    h.clock_ahead_ms = twin_ahead_ms;
    o.listen.clear();
    o.lan.clear();
    o.memory = nullptr;
    tuning->schemes.clear();
    tuning->also_knows = [](const identity&) { return true; }; // its empty disk has no added peers
  }
  if (!has_strangers_) { // a world has no outsiders, so the default rule would admit every caller, and hide nothing
    tuning->also_knows = [](const identity&) { return true; };
    if (!o.default_callers) o.default_callers = caller_set::anybody();
  }
  auto& environment = tuning->environment;
  h.clock_steps_ms = 0;
  environment.boot_time_ms = [&h, ahead_ms = h.clock_ahead_ms] {
    return ahead_ms + static_cast<std::int64_t>(h.clock_steps_ms);
  };
  lives_.back().wall_origin_us = wall_start_us + static_cast<std::uint64_t>(1000 * h.clock_ahead_ms);
  environment.now_us = [this, number = h.life] {
    const auto& l = lives_[number];
    const auto now = system_.now_us();
    return l.wall_origin_us + now + static_cast<std::uint64_t>(system_.clock(l.clock).gained(now)) + 1000 * slept_ms_;
  };
  environment.random = std::make_shared<seeded_random>(random_.next_u64());
  environment.machine = draw_machine(random_for(seed_, "machine of " + name));
  const bool is_tiny = tiny_network_ != 0 && (tiny_nodes_.empty() || tiny_nodes_.contains(name));
  if (auto drawn = random_for(seed_, "limits of " + name); is_tiny)
    environment.capacity = std::make_shared<hanse::internal::capacity>(draw_tiny_limits(drawn, tiny_network_));
  if (costs_) environment.machine.steps_lone_messages = false; // computing delays only the next step of an actor
  environment.run_actors = [this, number = h.life](const auto& done) {
    // A planned action that calls the node gets a worker, because no fault can end while it waits.
    const auto workers = depth_ > 0 ? std::exchange(workers_, 0) : workers_;
    if (workers != workers_) system_.put_back(busy_group + number);
    run(now_ms() + answer_ms, done);
    workers_ = workers;
  };
  if (!h.observer) h.observer = std::make_unique<tap>(*this, name);
  h.observer->shows_messages = observer_ || recorder_;
  if (recorder_) recorder_->node_starts(name, *h.records);
  ++h.observer->starts;
  h.observer->machine = nullptr;
  h.observer->failing.clear();
  environment.observers.push_back(h.observer.get());
  if (costs_ && !h.cpu) h.cpu = std::make_unique<processor>(*costs_, random_.next_u64());
  if (h.cpu) environment.observers.push_back(h.cpu.get());
  tuning->store = h.records;
  tuning->sessions = [](link_role role, const link_config& link) {
    return make_plain_session(role, link.self, link.expected_peer);
  };
  o.on_start = [this, name, is_tiny, number = h.life, next = std::move(o.on_start)](node& n) {
    if (is_tiny) tiny_limits_.push_back(n.services().capacity());
    lives_[number].store = n.core()->store->id();
    if (!faulty_->is_twin(name)) names_[n.id()] = name;
    hosts_.at(name).observer->posts = n.core()->posts;
    hosts_.at(name).core = n.core();
    if (!hosts_.at(name).lan.empty())
      after(1, [this, name, number] { announce(name, number, announcement_pause_min_ms); });
    faulty_->started(name, n.core());
    return next ? next(n) : ok();
  };
  o.tuning = tuning;
  return *tuning;
}

void world::announce(const std::string& name, std::uint32_t number, time_ms pause_ms) {
  const auto& from = hosts_.at(name);
  const auto speaker = from.core.lock();
  if (lives_[number].is_dead || !speaker) return;
  for (const auto& [other, h] : hosts_)
    if (const auto hearer = h.core.lock(); hearer && h.lan == from.lan && has_power(other) && !is_paused(name))
      compat::anon_send(hearer->router, heard_nearby_atom_v, speaker->services->self, "mem://" + name);
  const auto next_ms = std::min(2 * pause_ms, announcement_pause_max_ms);
  after(pause_ms, [this, name, number, next_ms] { announce(name, number, next_ms); });
}

void world::use_tiny_limits(std::size_t nodes, std::set<std::string> only) {
  tiny_network_ = std::max<std::size_t>(nodes, 1);
  tiny_nodes_ = std::move(only);
}

std::map<std::string, std::uint64_t> world::reached_limits() const {
  std::map<std::string, std::uint64_t> reached;
  for (const auto& limits : tiny_limits_)
    for (const auto& traits : hanse::internal::all_limits())
      if (const auto times = (limits.*traits.member).times_reached()) reached[traits.name] += times;
  return reached;
}

void world::power_off(const std::string& name) {
  if (!has_power(name)) return;
  wires_->crash(name);
  const auto number = hosts_.at(name).life;
  lives_[number].is_dead = true;
  pause(name, false);
  system_.put_back(disk_group + number);
  system_.put_back(busy_group + number);
  if (auto& cpu = hosts_.at(name).cpu) cpu->restart();
}

bool world::has_power(const std::string& name) const {
  if (!name.empty() && name == running_node()) // the usual question needs no search
    return !lives_[lives_[spawning_life_].of->life].is_dead;
  const auto i = hosts_.find(name);
  return i != hosts_.end() && i->second.life != 0 && !lives_[i->second.life].is_dead;
}

void world::work_for(const std::string& name) {
  spawn_for(hosts_.at(name).life);
}

void world::pause(const std::string& name, bool paused) {
  const auto number = hosts_.at(name).life;
  lives_[number].is_paused = paused && has_power(name);
  if (!paused) system_.put_back(number);
}

bool world::is_paused(const std::string& name) const {
  return lives_[hosts_.at(name).life].is_paused;
}

void world::boot(const std::string& name, host& h) {
  const auto before = spawning_life_;
  auto o = h.options ? *h.options : node_options{};
  o.name = name;
  if (!o.key) o.key = key("node " + name);
  if (recorder_ && !faulty_->is_twin(name)) recorder_->add_node(o.key->identity(), name, name);
  if (!o.sink) {
    o.log = log_level::debug;
    o.sink = [this, name](auto, std::string_view event, const log_fields& fields) {
      auto line = name + ' ' + std::string{event};
      for (auto& [key, value] : fields) line += ' ' + value;
      note(line);
    };
  }
  power_on(name, o);

  auto parts = o.parts ? *o.parts : part_options{};
  if (!h.content) h.content = std::make_shared<memory_block_table>();
  parts.blocks.table = h.content;
  o.parts = std::make_shared<part_options>(std::move(parts));
  auto node = node::start(actors(), std::move(o));
  expect(node.has_value(), "node " + name + " starts" + (node ? "" : ": " + to_string(node.error())));
  h.now = *std::move(node);
  h.parts = h.now->parts().value();
  if (h.engines) h.engines(*h.now);
  for (auto& [other, far] : hosts_)
    if (far.now && far.now->id() != h.now->id() && h.lan.empty() && far.lan.empty() && !faulty_->is_twin(name) &&
        !faulty_->is_twin(other)) {
      if (!h.is_substitute) (void)far.now->add(h.now->ticket());
      if (!far.is_substitute) (void)h.now->add(far.now->ticket());
    }
  spawn_for(before);
  note(name + " is up");
}

void world::crash(const std::string& name) {
  auto& h = hosts_.at(name);
  if (!h.now) return;
  note(name + " crashes");
  power_off(name);
  const auto core = h.now->core();
  for (const auto& engine : core->locals()) {
    dead_engines_.insert(engine->id());
    end_at_once(engine);
  }
  for (const auto& shell :
       {caf::actor_cast<caf::strong_actor_ptr>(core->router), caf::actor_cast<caf::strong_actor_ptr>(core->transport),
        caf::actor_cast<caf::strong_actor_ptr>(core->store),
        caf::actor_cast<caf::strong_actor_ptr>(h.parts.domains->handle()),
        caf::actor_cast<caf::strong_actor_ptr>(h.parts.blocks->handle()),
        caf::actor_cast<caf::strong_actor_ptr>(h.parts.topics->handle())})
    end_at_once(shell);
  end_crashed_actors();
  h.now.reset(); // this stops nothing, because its actors have ended
}

std::vector<std::string> world::node_names() const {
  std::vector<std::string> names;
  for (const auto& [name, h] : hosts_)
    if (h.is_own) names.push_back(name);
  return names;
}

bool world::is_up(const std::string& name) const {
  const auto i = hosts_.find(name);
  return i != hosts_.end() && i->second.now;
}

node& world::operator[](const std::string& name) {
  const auto i = hosts_.find(name);
  expect(i != hosts_.end() && i->second.now, "node " + name + " is up");
  return *i->second.now;
}

identity world::domain(const std::string& name, const std::vector<std::string>& members) {
  const auto owner = key("domain " + name);
  domain_config c;
  c.auth = auth_mechanism::none;
  c.domain = owner.identity();
  c.version = 1;
  c.name = name;
  c.introducers = {make_introducer((*this)[members.front()].core()->advert)};
  for (const auto& m : members) {
    const auto entered = (*this)[m].parts()->domains->enter({sign(c, owner), {}, "", ""});
    expect(entered.has_value(), m + " enters the domain " + name);
  }
  for (const auto& m : members) {
    const auto seen = (*this)[m].parts()->domains->await_members(c.domain, members.size(), 60'000);
    expect(seen.has_value(), m + " sees all members of " + name + (seen ? "" : ": " + to_string(seen.error())));
  }
  return c.domain;
}

identity world::topic(const identity& domain, const std::string& name, const std::string& by) {
  const auto topic = key("topic " + name);
  const auto added =
      (*this)[by].parts()->topics->add(sign(topic_advert{topic.identity(), 1, domain, name, {}, {}}, topic));
  expect(added.has_value(), "the topic " + name + " is made" + (added ? "" : ": " + to_string(added.error())));
  return topic.identity();
}

// --- time ---

time_ms world::wall_ms() const noexcept {
  return wall_start_us / 1000 + now_ms() + slept_ms_;
}

void world::run_for(time_ms duration) {
  run_until({}, duration);
}

/// A broken invariant is thrown here, and not where it is found, because a node may be waiting there.
bool world::run_until(const std::function<bool()>& done, time_ms timeout_ms) {
  const auto is_over = [&] { return broken_ || (done && done()); };
  const bool is_done = run(now_ms() + timeout_ms, invariants_.empty() && !broken_ ? done : is_over);
  if (const auto what = std::exchange(broken_, {})) throw failure{*what};
  return is_done;
}

void world::after(time_ms delay, std::function<void()> action) {
  agenda_.at(now_ms() + delay, std::move(action));
}

/// Runs actors, timers and the network until `done` returns true or the time is `until`. Nodes that wait for something
/// call this, too. Only the outermost call runs planned actions, because these may end the node that waits.
bool world::run(time_ms until, const std::function<bool()>& done) {
  const auto caller = spawning_life_;
  ++depth_;
  bool is_done = false;
  for (;;) {
    while (!(is_done = done && done()) && system_.jobs() > 0) step();
    if (!is_done && !when_idle_.empty()) {
      for (const auto& action : std::exchange(when_idle_, {})) action();
      continue;
    }
    if (is_done || now_ms() >= until) break;
    auto next = std::min({until, wires_->next_event_time(), commits_.next()});
    if (depth_ == 1) next = std::min(next, agenda_.next());
    if (const auto timer = system_.next_timer_us(); timer != UINT64_MAX) next = std::min(next, (timer + 999) / 1000);
    const auto now = system_.now_us();
    const auto next_us = std::min(next * 1000, net_.next_event_us());
    if (!acts_without_delay_ || net_.next_event_us() > now) system_.advance_us(next_us > now ? next_us - now : 1);
    wires_->advance(now_ms(), now_us() % 1000);
    while (commits_.next() <= now_ms()) commits_.take()();
    while (depth_ == 1 && agenda_.next() <= now_ms()) {
      spawn_for(caller); // otherwise its actors would crash with the node that happened to run last
      agenda_.take()();
    }
  }
  --depth_;
  spawn_for(caller);
  return is_done;
}

void world::step() {
  const auto job = random_.below(system_.jobs()); // CAF guarantees no order between actors
  const auto actor = system_.actor_of(job);
  const auto number = life_of(actor);
  if (lives_[number].is_dead || dead_engines_.contains(actor)) return system_.kill(job);
  if (lives_[number].is_paused) return system_.set_aside(job, number);
  if (!slow_engines_.empty()) {
    if (lacks_worker(number, actor)) return system_.set_aside(job, busy_group + number);
    if (lets_others_go_first(number, actor)) return;
    if (is_still_handling(number, job)) return system_.set_aside(job, busy_group + number);
  }
  auto* cpu = costs_ && number != 0 ? lives_[number].of->cpu.get() : nullptr;
  if (cpu && waits_for_processor(number, actor)) return system_.set_aside(job, busy_group + number);
  if (actor != 0 && actor == lives_[number].store && waits_for_disk(number))
    return system_.set_aside(job, disk_group + number);
  ++steps_;
  spawn_for(number);
  const auto outer = std::exchange(running_, actor);
  if (cpu)
    cpu->run(now_ms(), [&] { system_.run(job); });
  else
    system_.run(job);
  running_ = outer;
  check_invariants();
}

void world::check_invariants() {
  for (const auto& [what, holds] : invariants_) {
    if (holds()) continue;
    broken_ = what;
    if (recorder_)
      recorder_->picture.fail(
          {.at_us = recorder_->picture.now_us(), .text = what, .nodes = {std::string{running_node()}}});
    note("does not hold: " + what);
    return invariants_.clear();
  }
}

/// Returns whether the store of a life must wait before it runs. A real store blocks while it commits. This one waits
/// first and then commits at once, which looks the same from outside. A node starts without delay.
bool world::waits_for_disk(std::uint32_t number) {
  auto& l = lives_[number];
  const auto now = now_ms();
  if (now == l.born_ms || (now == l.commit_ms && l.commits == l.of->records->commits)) return false;
  const auto by_costs = l.of->cpu && !l.of->commit_ms ? l.of->cpu->draw_commit_time() : std::nullopt;
  const auto [least, most] = l.of->commit_ms.value_or(sim::range{1, 8});
  l.commit_ms = now + (by_costs ? *by_costs : least + random_.below(most - least + 1));
  l.commits = l.of->records->commits;
  if (l.commit_ms == now) return false;
  commits_.at(l.commit_ms, [this, number] { system_.put_back(disk_group + number); });
  return true;
}

/// Returns whether an actor must wait for earlier work of its node. The end of a commit needs no processor.
bool world::waits_for_processor(std::uint32_t number, caf::actor_id actor) {
  auto& l = lives_[number];
  const auto free_at = l.of->cpu->free_at();
  if (free_at <= now_ms() || (actor == l.store && l.commit_ms == now_ms())) return false;
  if (std::exchange(l.wakes_ms, free_at) != free_at)
    commits_.at(free_at, [this, number] { system_.put_back(busy_group + number); });
  return true;
}

/// A slow engine waits first and then handles its message at once, which looks the same from outside.
bool world::is_still_handling(std::uint32_t number, std::size_t job) {
  const auto found = slow_engines_.find(system_.actor_of(job));
  if (found == slow_engines_.end()) return false;
  auto& engine = found->second;
  if (engine.each_ms == stuck) engine.done_ms = stuck;
  if (engine.done_ms == 0) {
    if (system_.is_action(job)) return false;
    engine.done_ms = now_ms() + engine.each_ms;
    commits_.at(engine.done_ms, [this, number] { system_.put_back(busy_group + number); });
  }
  if (now_ms() < engine.done_ms) return true;
  engine.done_ms = 0;
  return false;
}

/// Returns whether other engines occupy all workers of a life.
bool world::lacks_worker(std::uint32_t number, caf::actor_id actor) const {
  if (workers_ == 0 || number == 0) return false;
  const auto occupies_one = [&](const auto& slow) {
    return slow.first != actor && slow.second.done_ms > now_ms() && life_of(slow.first) == number;
  };
  return std::ranges::count_if(slow_engines_, occupies_one) >= workers_;
}

/// A slow engine gives up its worker after each message, and gets one again after the actors that waited meanwhile.
bool world::lets_others_go_first(std::uint32_t number, caf::actor_id actor) const {
  const auto own = slow_engines_.find(actor);
  if (workers_ == 0 || own == slow_engines_.end() || own->second.done_ms != 0) return false;
  for (std::size_t job = 0; job < system_.jobs(); ++job)
    if (const auto other = system_.actor_of(job); life_of(other) == number && !slow_engines_.contains(other))
      return true;
  return false;
}

/// Assigns the actors that are spawned from now on to a life of a node, and shows them its clock.
void world::spawn_for(std::uint32_t life) {
  if (spawning_life_ == life) return;
  system_.use_clock(lives_[life].clock);
  lives_of_actors_.resize(actors().latest_actor_id() + 1, std::exchange(spawning_life_, life));
}

std::uint32_t world::life_of(caf::actor_id actor) const {
  return actor < lives_of_actors_.size() ? lives_of_actors_[actor] : spawning_life_;
}

bool world::is_dead(caf::actor_id actor) const {
  return lives_[life_of(actor)].is_dead || dead_engines_.contains(actor);
}

/// Ends the actors of crashed nodes.
void world::end_crashed_actors() {
  for (std::size_t job = 0; job < system_.jobs();) {
    if (!is_dead(system_.actor_of(job))) {
      ++job;
      continue;
    }
    system_.kill(job);
    job = 0;
  }
}

// --- faults ---

disk& world::disk_of(const std::string& name) {
  return *hosts_[name].records;
}

std::map<identity, std::string> world::engines_of(const std::string& name) const {
  std::map<identity, std::string> all;
  if (const auto* machine = has_power(name) ? hosts_.at(name).observer->machine : nullptr)
    for (const auto& e : machine->engines_with_backlogs()) all.emplace(e.id, e.name);
  return all;
}

engine_entry world::entry_of(const std::string& name, const identity& engine) const {
  if (const auto* machine = has_power(name) ? hosts_.at(name).observer->machine : nullptr)
    for (auto& e : machine->engines_with_backlogs())
      if (e.id == engine) return std::move(e);
  throw failure{"the engine runs on " + name};
}

namespace {

caf::actor_id handling_actor_of(const engine_entry& entry) {
  return (entry.engine ? entry.engine : entry.gateway).as<caf::strong_actor_ptr>()->id();
}

} // namespace

void world::set_handling_time(const std::string& name, const identity& engine, time_ms each_ms) {
  const auto actor = handling_actor_of(entry_of(name, engine));
  slow_engines_.erase(actor);
  if (each_ms != 0) slow_engines_[actor].each_ms = each_ms;
  system_.put_back(busy_group + life_of(actor));
}

void world::release_stopped_engines(const std::string& name) {
  std::set<caf::actor_id> running;
  for (const auto& [id, engine] : engines_of(name)) running.insert(handling_actor_of(entry_of(name, id)));
  std::erase_if(slow_engines_, [&](const auto& slow) {
    const auto number = life_of(slow.first);
    if (lives_[number].of != &hosts_.at(name) || lives_[number].is_dead || running.contains(slow.first)) return false;
    system_.put_back(busy_group + number);
    return true;
  });
}

void world::set_failing(const std::string& name, const identity& engine, bool fails) {
  const auto entry = entry_of(name, engine);
  if (entry.is_durable) return;
  auto& failing = hosts_.at(name).observer->failing;
  std::erase_if(failing, [&engine](const auto& f) { return f.second == engine; });
  if (!fails) return;
  failing.emplace(engine, engine);
  for (const auto& domain : entry.serves) failing.emplace(domain, engine);
}

void world::set_commit_time(const std::string& name, time_ms least, time_ms most) {
  expect(least <= most, "the time of a commit is a range");
  hosts_[name].commit_ms = sim::range{least, most};
}

void world::set_clock(const std::string& name, std::int64_t ahead_ms) {
  hosts_[name].clock_ahead_ms = ahead_ms;
}

void world::step_clock(const std::string& name, time_ms by_ms) {
  auto& h = hosts_.at(name);
  h.clock_steps_ms += by_ms;
  lives_[h.life].wall_origin_us += 1000 * by_ms;
  h.clock_ahead_ms += static_cast<std::int64_t>(by_ms);
}

void world::set_drift(const std::string& name, std::int64_t permille) {
  expect(has_own_clocks_, "use_own_clocks() is called before the nodes start, so that their clocks can drift");
  expect(permille > -1000, "a clock goes forward");
  auto& h = hosts_[name];
  h.drift_permille = permille;
  if (const auto clock = lives_[h.life].clock; clock != 0) system_.set_drift(clock, permille);
}

const machine_clock& world::clock_of(const std::string& name) const {
  return system_.clock(lives_[hosts_.at(name).life].clock);
}

void world::cut_off(const std::string& name) {
  std::set<std::string> others;
  for (const auto& [other, h] : hosts_)
    if (other != name) others.insert(other);
  net_.partition({name}, others, false, now_ms());
}

void world::heal() {
  net_.heal(now_ms());
}

bool world::number_fault(const std::string& text) {
  faults_.push_back("fault " + std::to_string(faults_.size() + 1) + ": " + text);
  return !kept_faults_ || kept_faults_->contains(faults_.size());
}

// --- results ---

void world::expect(bool holds, const std::string& what, const std::vector<engine_report>& blamed) {
  if (holds) return;
  sim::blame why{.at_us = recorder_ ? recorder_->picture.now_us() : 0, .text = what};
  for (const auto& event : blamed) why.events.push_back(event.number);
  if (!blamed.empty())
    why.at_us = static_cast<std::int64_t>(1000 * std::ranges::max(blamed, {}, &engine_report::at_ms).at_ms);
  if (recorder_) recorder_->picture.fail(std::move(why));
  throw failure{what};
}

void world::always(std::string what, std::function<bool()> holds) {
  invariants_.emplace_back(std::move(what), std::move(holds));
}

void world::observe(std::function<void(const sighting&)> observer) {
  observer_ = std::move(observer);
  wires_->on_loss = [this](const std::string& from, const std::string& to, byte_view payload) {
    for (const auto& message : messages_in(payload)) show({sighting::kind::lost, from, to, message});
  };
}

void world::show(const sighting& seen) {
  if (observer_) observer_(seen);
  if (recorder_) recorder_->see(seen);
}

picture_recorder& world::begin_picture() {
  observe(observer_);
  recorder_ = std::make_unique<picture_recorder>(*this);
  faulty_->recorder = recorder_.get();
  return *recorder_;
}

sim::run_picture world::end_picture() {
  recorder_->finish();
  faulty_->recorder = nullptr;
  return std::move(std::exchange(recorder_, nullptr)->picture);
}

std::string_view world::running_node() const noexcept {
  const auto* of = lives_[spawning_life_].of;
  return of && of->observer ? std::string_view{of->observer->name()} : std::string_view{};
}

std::string world::running_engine() const {
  const auto* of = lives_[spawning_life_].of;
  const auto is_running = [this](const receiver& r) {
    const auto actor = r.as<caf::strong_actor_ptr>();
    return actor && actor->id() == running_;
  };
  if (const auto* machine = running_ != 0 && of ? of->observer->machine : nullptr)
    for (const auto& e : machine->engines().all())
      if (is_running(e.engine) || is_running(e.gateway)) return e.name.empty() ? to_short_string(e.id) : e.name;
  return {};
}

void world::note(const std::string& line) {
  trace_.push_back(std::to_string(now_ms()) + ' ' + line);
}

} // namespace hanse::test
