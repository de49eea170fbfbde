// A tactic of the adversary; see tactics.hpp. The kernels of Drăgoi et al. ("Testing consensus implementations
// using communication closure", OOPSLA 2020) are similar, but need rounds that the programmer has marked.
#include "hanse/lab/search/adversary/tactics.hpp"

namespace hanse::sim {
namespace {

constexpr time_ms relinking_ms = 160; // a restarted node has its links again after about this time

/// What stays the same for a run. A run that repeats a few moves gets deeper than one that tries all (swarm testing).
struct attack_profile {
  std::uint64_t crashes = 0, holds = 0, repeats = 0, waits = 0; ///< chances for each phase
  bool cuts_most = true;                                        ///< so that a bare majority is left
  std::size_t position_size = 2;                                ///< so many numbers tell where the protocol is
  time_ms timeout_ms = 0;                                       ///< a guess at the protocol's timeout
};

/// The node that a phase cuts off, seen from the message that begins the phase.
enum class victim_kind : std::uint8_t {
  silenced_sender, ///< the message reaches nobody
  heard_sender,    ///< it reaches some
  receiver,
  bystander,
  same, ///< the minority stays cut off, so that its secret outlasts a lost step, a restart or an old message
  nobody,
};

/// Who hears whom during a phase.
struct phase_roles {
  node_set cut = {};
  bool cut_hear = false, cut_are_heard = false, cut_meet = true;
  bool spares_other_groups = false; ///< so clients still reach a leader that is cut off
  std::uint32_t bridge = any_node;  ///< talks with both sides

  // The wave consists of the message that began the phase, and those of its kind that others send at about that time.
  std::string wave = {};
  time_ms wave_until = 0;
  std::uint32_t first_sender = any_node;
  node_set reached = {};        ///< by the first sender
  bool cut_hear_wave = false;   ///< so they alone may complete the step
  bool cut_hear_during = false; ///< all kinds, while the wave lasts
  bool others_miss_wave = false;

  std::uint32_t deaf_node = any_node; ///< is not cut off, but misses one kind for a while
  std::string deaf_to = {};
  time_ms deaf_until = 0;

  bool holds_outgoing = false, holds_incoming = false; ///< of the nodes that are cut off; otherwise they are lost
};

/// When a phase ends: at a message of one kind whose position is new.
struct phase_end {
  std::string kind = {};
  std::uint64_t skips = 0; ///< positions of that kind that pass first
  victim_kind victim = victim_kind::silenced_sender;
  bool awaits_new_round = false;      ///< which an unusual message shows, or else the time `armed_at`
  time_ms armed_at = 0, deadline = 0; ///< earlier positions do not count; the phase ends in any case
  std::vector<std::string> seen = {}; ///< the kind of each position that has counted
  std::size_t seen_max = 0;           ///< then it gives up on `kind`, and takes one that occurs
};

class moving_quorum final : public tactic {
public:
  explicit moving_quorum(adversary_context& means) : means_(means), kinds_known_(means.kinds.size()) {}

  void reconsider(time_ms now) override {
    if (profile_.timeout_ms == 0 || chance(50)) draw_profile();
    draw_end(now);
    if (chance(50)) end_of_phase_.deadline = now;
  }

  void watch(const engine_message& m) override {
    if (ends_phase(m)) begin_phase(m, means_.secret_holder == any_node ? end_of_phase_.victim : victim_kind::same);
  }

  /// The holder of the secret changes places with the minority, and still hears the answers to its last step.
  void begin_secret(time_ms now) override {
    if (roles_.cut.contains(means_.secret_holder)) return;
    begin_phase({.at = now, .from = means_.secret_holder, .to = means_.secret_holder, .handler = {}},
                victim_kind::silenced_sender);
    roles_.cut_hear_during = true;
  }

  message_fate fate_of(const engine_message& m) override { return passes(m) ? message_fate{} : hinder(m); }

private:
  std::uint64_t below(std::uint64_t bound) const { return means_.below(bound); }
  bool chance(std::uint64_t percent) const { return means_.chance(percent); }

  node_set connected() const {
    return means_.talkers([this](std::uint32_t node) { return !roles_.cut.contains(node); });
  }

  // --- during a phase ---

  bool passes(const engine_message& m) const {
    const auto& r = roles_;
    if (!means_.talks(m.to)) return true;
    const bool is_from_cut = r.cut.contains(m.from), is_to_cut = r.cut.contains(m.to);
    if (m.at <= r.wave_until) {
      const bool is_wave = m.handler == r.wave;
      if (is_wave && m.from == r.first_sender && r.reached.contains(m.to)) return true;
      if (is_to_cut && !is_from_cut && r.cut_hear_wave && (is_wave || r.cut_hear_during)) return true;
      if (is_wave && !is_to_cut && r.others_miss_wave) return false;
    }
    if (m.to == r.deaf_node && m.handler == r.deaf_to && m.at < r.deaf_until) return false;
    if (is_from_cut == is_to_cut) return !is_from_cut || r.cut_meet;
    if (m.from == r.bridge || m.to == r.bridge) return true;
    if (r.spares_other_groups && means_.group_of[m.from] != means_.group_of[m.to]) return true;
    return is_from_cut ? r.cut_are_heard : r.cut_hear;
  }

  message_fate hinder(const engine_message& m) {
    const bool holds = roles_.cut.contains(m.from) ? roles_.holds_outgoing : roles_.holds_incoming;
    if (!holds && !means_.is_lossless && !m.is_reliable) return {.is_lost = true};
    auto& until = held_[{m.from, m.to}];
    if (!until) until = std::make_shared<time_ms>(means_.end);
    if (m.is_reliable) stopped_paths_.emplace(m.from, m.to);
    return {.held_until = until};
  }

  /// A retransmission or a heartbeat has an old position, so it ends no phase.
  bool ends_phase(const engine_message& m) {
    auto& e = end_of_phase_;
    if (m.at >= e.deadline) return true;
    if (roles_.cut.contains(m.from)) return false;
    if (std::exchange(kinds_known_, means_.kinds.size()) < means_.kinds.size() && below(means_.kinds.size()) == 0)
      e.kind = m.handler;
    auto position = m.position(profile_.position_size);
    if (position.empty()) position = {m.at};
    const auto [known, is_new] = positions_.try_emplace({m.handler, std::move(position)}, m.at);
    if (e.awaits_new_round && is_new && m.at > roles_.wave_until && !means_.usual.contains(m.handler)) {
      e.awaits_new_round = false;
      e.armed_at = std::min(e.armed_at, m.at);
    }
    if (known->second < e.armed_at) return false;
    if (is_new) e.seen.push_back(m.handler);
    if (is_new && e.seen.size() % e.seen_max == 0 && std::ranges::count(e.seen, e.kind) == 0)
      e.kind = means_.any_of(e.seen);
    if (m.handler != e.kind) return false;
    if (e.skips == 0) return chance(80);
    --e.skips;
    known->second = 0;
    return false;
  }

  // --- between phases ---

  void draw_profile() {
    profile_ = {.crashes = means_.one_of({0, 20, 60}),
                .holds = means_.one_of({0, 40, 80}),
                .repeats = means_.one_of({10, 40, 70}),
                .waits = means_.one_of({10, 40, 85}),
                .cuts_most = chance(85),
                .position_size = means_.one_of({2, 2, 2, 3, 4}),
                .timeout_ms = means_.any_timeout()};
  }

  void begin_phase(const engine_message& m, victim_kind victim) {
    const auto before = std::exchange(roles_, {}).cut;
    if (before.contains(m.from) && victim < victim_kind::bystander) victim = victim_kind::bystander;
    if (before.empty() && victim == victim_kind::same) victim = victim_kind::silenced_sender;
    draw_roles(m, victim, before);
    const bool has_crashed = !means_.is_lossless && chance(profile_.crashes);
    const auto late_ms = has_crashed  ? crash_some(m) + below(relinking_ms)
                         : chance(25) ? below(profile_.timeout_ms)
                                      : 0;
    release_some(m.at + 2 + late_ms);
    draw_end(m.at);
  }

  void draw_roles(const engine_message& m, victim_kind victim, const node_set& before) {
    auto& r = roles_;
    r.wave = m.handler;
    r.wave_until = m.at + means_.wave_ms;
    r.first_sender = m.from;
    if (victim == victim_kind::nobody) return;
    const auto fresh = means_.talkers([&](std::uint32_t node) { return !before.contains(node); });
    const auto node = victim == victim_kind::receiver                      ? m.to
                      : victim == victim_kind::bystander && !fresh.empty() ? means_.any_of(fresh)
                                                                           : m.from;
    r.cut = victim == victim_kind::same ? before : node_set{node};
    if (const auto others = connected(); victim == victim_kind::heard_sender && !others.empty()) {
      r.reached = {chance(50) ? m.to : means_.any_of(others)};
      if (chance(30)) r.reached = means_.talkers([this](std::uint32_t) { return chance(70); });
    }
    for (const auto group : means_.talking_groups)
      if (victim != victim_kind::same && (group == means_.group_of[node] || chance(40))) cut_minority(group, before);
    const auto way = below(100);
    r.cut_hear = way < 18;
    r.cut_are_heard = way >= 96;
    r.cut_meet = chance(70);
    r.spares_other_groups = std::ranges::count(means_.group_of, means_.group_of[node]) > 2 && chance(50);
    r.cut_hear_wave = victim != victim_kind::same && chance(75);
    r.cut_hear_during = chance(40);
    r.others_miss_wave = chance(victim == victim_kind::same ? 50 : 12);
    r.holds_outgoing = chance(profile_.holds);
    r.holds_incoming = chance(profile_.holds * 2 / 3);
    const auto others = connected();
    if (others.empty()) return;
    if (chance(10)) r.bridge = means_.any_of(others);
    if (means_.kinds.empty() || !chance(25)) return;
    r.deaf_node = !before.empty() && chance(70) ? means_.any_of(before) : means_.any_of(others);
    r.deaf_to = means_.any_of(means_.kinds);
    r.deaf_until = m.at + below(2 * profile_.timeout_ms);
  }

  /// Prefers nodes that share a secret with the victim, and those that are behind already.
  void cut_minority(std::size_t group, const node_set& before) {
    const auto size = static_cast<std::size_t>(std::ranges::count(means_.group_of, group));
    if (size < 2) return;
    const auto wanted = profile_.cuts_most ? std::max<std::size_t>(1, (size - 1) / 2) : 1 + below(size - 1);
    while (true) {
      const auto left =
          means_.talkers([&](std::uint32_t n) { return means_.group_of[n] == group && !roles_.cut.contains(n); });
      if (size - left.size() >= wanted) return;
      const auto& preferred = !roles_.reached.empty() && chance(50) ? roles_.reached : before;
      const auto node = preferred.empty() || chance(50) ? any_node : means_.any_of(preferred);
      roles_.cut.insert(left.contains(node) ? node : means_.any_of(left));
    }
  }

  /// A node that restarts shows what it has not stored. Returns how much later the nodes crash.
  time_ms crash_some(const engine_message& m) {
    const auto others = connected();
    const auto how = below(100);
    const auto doomed = how < 20 || others.empty() ? node_set{m.from}
                        : how < 50                 ? node_set{means_.any_of(others)}
                        : how < 90                 ? others
                                                   : means_.talkers([](std::uint32_t) { return true; });
    const auto delay = chance(40) ? 0 : means_.wave_ms;
    means_.crash(doomed, delay);
    return delay;
  }

  /// Messages of an earlier phase arrive in the middle of a step of this one, or wait for a later phase.
  void release_some(time_ms at) {
    const auto share = means_.one_of({0, 50, 100, 100});
    std::erase_if(held_, [&](const auto& entry) {
      if (stopped_paths_.erase(entry.first) == 0 && !chance(share)) return false;
      *entry.second = std::min(*entry.second, at);
      return true;
    });
  }

  void draw_end(time_ms now) {
    using enum victim_kind;
    const auto before = std::exchange(end_of_phase_, {});
    auto& e = end_of_phase_;
    const bool repeats = !before.kind.empty() && chance(profile_.repeats);
    if (!means_.kinds.empty()) e.kind = repeats ? before.kind : means_.any_of(means_.kinds);
    const auto who = below(100);
    e.victim = repeats && before.victim != nobody ? before.victim
               : who < 44                         ? silenced_sender
               : who < 58                         ? heard_sender
               : who < 80                         ? receiver
               : who < 87                         ? bystander
               : who < 98                         ? same
                                                  : nobody;
    e.skips = chance(65) ? 0 : below(chance(70) ? 3 : 10);
    e.awaits_new_round = !roles_.cut.empty() && chance(profile_.waits);
    e.armed_at = now + (e.awaits_new_round ? profile_.timeout_ms : chance(85) ? means_.wave_ms : 0) + 1;
    e.deadline = now + means_.duration_ms / 6 + below(1 + means_.duration_ms / 6);
    e.seen_max = 4 + means_.kinds.size() + below(1 + means_.kinds.size());
  }

  adversary_context& means_;
  std::size_t kinds_known_;
  attack_profile profile_;
  std::map<std::pair<std::string, std::vector<std::uint64_t>>, time_ms> positions_; ///< with their first times
  phase_roles roles_;
  phase_end end_of_phase_;
  std::map<std::pair<std::uint32_t, std::uint32_t>, std::shared_ptr<time_ms>> held_; ///< by sender and receiver
  std::set<std::pair<std::uint32_t, std::uint32_t>> stopped_paths_; ///< by a reliable message, so nothing passes
};

} // namespace

std::unique_ptr<tactic> make_moving_quorum(adversary_context& means) {
  return std::make_unique<moving_quorum>(means);
}

} // namespace hanse::sim
