// Creates small scenarios with random faults of every kind. See scenario.hpp.
#include "hanse/lab/plan/scenario.hpp"

namespace hanse::sim {

namespace {

std::uint32_t between(random_source& random, std::uint32_t min, std::uint32_t max) {
  return min + static_cast<std::uint32_t>(random.below(max - min + 1));
}

fault_rule message_rule(fault_kind what, std::uint32_t permille, time_ms late_ms) {
  return {.what = what, .permille = permille, .length_ms = {0, late_ms}};
}

fault_rule occurring(fault_kind what, std::uint32_t per_minute, range length_ms) {
  return {.what = what, .per_minute = per_minute, .length_ms = length_ms};
}

workload_rule work(work_kind what, std::uint32_t per_minute) {
  return {.what = what, .per_minute = per_minute};
}

/// Adds a domain of all nodes, whose members come and go, and often a topic. Reduces the other messages.
void add_domain(scenario& s, random_source& random) {
  const auto chance = [&random](std::uint32_t permille) { return random.below(1000) < permille; };
  s.workload[0].per_minute = std::min(s.workload[0].per_minute, 30U);
  auto& d = s.domain.emplace();
  d.introducers = between(random, 1, 3);
  d.psk = chance(800);
  d.enter_ms = {0, s.duration_ms / 4};
  d.dissemination = chance(500) ? "full-mesh/1" : "plumtree/1";
  s.workload.push_back(work(work_kind::put, between(random, 5, 40)));
  if (chance(500)) s.workload.push_back(work(work_kind::promote, between(random, 2, 10)));
  if (chance(400)) {
    s.workload.push_back(work(work_kind::leave, between(random, 1, 4)));
    s.workload.back().away_ms = {0, 12'000};
  }
  if (chance(300)) s.workload.push_back(work(work_kind::expel, between(random, 1, 3)));
  if (!chance(650)) return;
  s.topics.emplace_back();
  s.topics[0].name = "news";
  s.topics[0].history = chance(300) ? 20 : 0;
  s.workload.push_back(work(work_kind::publish, between(random, 20, 120)));
  s.workload.back().topic = "news";
  s.workload.back().reliable_permille = between(random, 800, 1000);
  s.workload.back().body_bytes = {8, chance(200) ? 10'000U : 200U};
}

/// Gives a few nodes links of 64 to 512 kbit/s, and messages that take them up to 20 seconds. Some also sleep.
void slow_down(scenario& s, random_source& random) {
  s.groups[0].count = between(random, 2, 4);
  const auto rate = s.links[0].path.bytes_per_second = between(random, 8'000, 64'000);
  s.contacts = std::min(s.contacts, s.groups[0].count - 1);
  s.domain.reset();
  s.topics.clear();
  s.workload.resize(1);
  auto& w = s.workload[0];
  w.per_minute = between(random, 6, 20);
  w.body_bytes = {8, std::min<std::uint64_t>(rate * between(random, 1, 20), 600'000)};
  w.ttl_ms = between(random, 30'000, 200'000);
  w.reply_permille = 0;
  s.duration_ms = 20'000;
  s.converge_ms = 1'200'000;
  if (random.below(2) == 0) s.faults.push_back(occurring(fault_kind::sleep, 4, {120'000, 8 * 3'600'000}));
  if (random.below(2) == 0) s.faults.clear();
  std::erase_if(s.faults, [](const fault_rule& f) { return f.what == fault_kind::byzantine; });
}

/// Gives a few nodes engines that are slow, stuck or failing. In one of four such scenarios, one engine is stuck while
/// two nodes send it more than may wait for it.
void hinder_engines(scenario& s, random_source& random) {
  s.groups[0].count = between(random, 2, 4);
  s.contacts = 0;
  s.workers = between(random, 1, 4);
  s.links[0].path.spike_permille = 0;
  s.links[0].path.spike_ms = 0;
  s.links[0].path.bytes_per_second = 0;
  s.domain.reset();
  s.topics.clear();
  s.workload.resize(1);
  auto& w = s.workload[0];
  w.per_minute = between(random, 60, 600);
  w.reliable_permille = between(random, 0, 1000);
  s.duration_ms = 20'000;
  std::erase_if(s.faults, [](const fault_rule& f) { return f.what == fault_kind::byzantine; });
  const bool floods = random.below(4) == 0;
  if (floods || random.below(2) == 0) s.faults.clear();
  if (floods) {
    s.groups = {{"caller", 2}, {"busy", 1}};
    s.workers = 2;
    w = {.from = "caller", .to = "busy", .per_minute = 330, .body_bytes = {800'000, 900'000}, .ttl_ms = 2000};
    w.reliable_permille = 0;
    s.faults.push_back({.what = fault_kind::stuck, .from = "busy", .at_ms = {100}, .length_ms = {19'000, 19'000}});
    return;
  }
  s.faults.push_back(occurring(fault_kind::slow, between(random, 3, 12), {1000, 10'000}));
  s.faults.back().each_ms = between(random, 1, 1000);
  for (const auto what : {fault_kind::stuck, fault_kind::failing})
    if (random.below(2) == 0) s.faults.push_back(occurring(what, between(random, 3, 9), {500, 15'000}));
}

/// Replaces the faults by those of one member's engines, while the first member calls the domain.
void hinder_member(scenario& s, random_source& random) {
  s.groups = {{"front", 1}, {"idle", between(random, 1, 2)}, {"busy", 1}};
  s.workers = between(random, 3, 4);
  s.domain.emplace().introducers = between(random, 1, 3);
  s.workload = {work(work_kind::send, between(random, 30, 300))};
  const std::array kinds{fault_kind::failing, fault_kind::failing, fault_kind::stuck, fault_kind::slow};
  s.faults = {{.what = kinds[random.below(kinds.size())],
               .from = "busy",
               .at_ms = {between(random, 100, 8000)},
               .length_ms = {2000, 19'000}}};
}

/// Replaces the faults by a machine that sleeps, while nodes begin to publish. They get a minute to settle.
void sleep_in_domain(scenario& s, random_source& random) {
  s.groups = {{"reader", between(random, 1, 2)}, {"writer", between(random, 1, 2)}};
  s.contacts = 0;
  s.domain.emplace().dissemination = random.below(2) == 0 ? "full-mesh/1" : "plumtree/1";
  s.topics = {{.name = "news", .subscribers = random.below(3) == 0 ? "*" : "reader"}};
  s.workload = {work(work_kind::put, between(random, 1, 20)), work(work_kind::publish, between(random, 5, 40))};
  s.workload.back().from = "writer";
  s.workload.back().topic = "news";
  s.workload.back().when.from_ms = random.below(s.duration_ms);
  s.faults = {occurring(fault_kind::sleep, between(random, 4, 12), {120'000, 8 * 3'600'000})};
  s.converge_ms = 60'000;
}

} // namespace

scenario random_scenario(std::uint64_t seed) {
  seeded_random random{seed ^ 0x534f414b}; // "SOAK" keeps this apart from the run's random streams
  const auto chance = [&random](std::uint32_t permille) { return random.below(1000) < permille; };
  scenario s;
  s.name = "random " + std::to_string(seed);
  s.groups = {{"node", between(random, 3, 9)}};
  s.duration_ms = between(random, 5'000, 20'000);
  s.contacts = chance(500) ? 0 : 2;
  link_rule all;
  all.path.latency_max = between(random, 5, 120);
  all.path.spike_permille = chance(300) ? 20 : 0;
  all.path.spike_ms = 1000;
  all.path.split_permille = chance(300) ? 200 : 0;
  all.path.bytes_per_second = chance(200) ? 200'000 : 0;
  s.links = {all};
  workload_rule w;
  w.per_minute = between(random, 30, 300);
  w.ttl_ms = between(random, 2'000, 40'000);
  w.body_bytes = {8, chance(200) ? 20'000U : 200U};
  w.reliable_permille = between(random, 600, 1000);
  w.reply_permille = between(random, 0, 600);
  s.workload = {w};

  if (chance(500)) s.faults.push_back(message_rule(fault_kind::loss, between(random, 1, 300), 0));
  if (chance(300)) s.faults.push_back(message_rule(fault_kind::duplicate, between(random, 1, 500), 0));
  if (chance(300)) s.faults.push_back(message_rule(fault_kind::replay, between(random, 1, 500), 120'000));
  if (chance(300)) s.faults.push_back(message_rule(fault_kind::reorder, between(random, 1, 500), 2'000));
  if (chance(300)) s.faults.push_back(occurring(fault_kind::clog, between(random, 2, 20), {200, 5'000}));
  for (const auto mode : {partition_mode::symmetric, partition_mode::asymmetric, partition_mode::flapping})
    if (chance(200)) {
      s.faults.push_back(occurring(fault_kind::partition, between(random, 2, 10), {500, 8'000}));
      s.faults.back().mode = mode;
    }
  if (chance(250)) s.faults.push_back(occurring(fault_kind::pause, between(random, 2, 20), {100, 4'000}));
  if (chance(400)) s.faults.push_back(occurring(fault_kind::crash, between(random, 3, 20), {50, 3'000}));
  if (chance(150)) s.faults.push_back(occurring(fault_kind::disk_error, between(random, 3, 10), {50, 3'000}));
  if (chance(100)) s.faults.push_back(occurring(fault_kind::clock_jump, 4, {1'000, 3'600'000}));
  if (chance(200))
    s.faults.push_back({.what = fault_kind::byzantine, .behaviour = static_cast<byzantine_behaviour>(random.below(5))});
  if (chance(350)) add_domain(s, random);
  // Messages to a node that never answers stay pending until they expire, plus the tolerated difference of clocks.
  s.converge_ms = 400'000;
  if (seed % 16 == 12) slow_down(s, random);
  if (seed % 16 == 4) hinder_engines(s, random);
  if (seed % 64 == 20) hinder_member(s, random);
  if (seed % 32 == 9) sleep_in_domain(s, random);
  if (seed % 3 == 2) s.limits = limit_sizes::tiny;
  for (auto& f : s.faults)
    if (f.what == fault_kind::sleep && chance(500)) f.length_ms.max = 90 * duration_max_ms;
  return s;
}

} // namespace hanse::sim
