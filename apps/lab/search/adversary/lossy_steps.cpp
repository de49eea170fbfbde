// A tactic of the adversary. See tactics.hpp.
#include "hanse/lab/search/adversary/tactics.hpp"

namespace hanse::sim {
namespace {

class lossy_steps final : public tactic {
public:
  lossy_steps(adversary_context& means, bool is_light) : means_(means), is_light_(is_light) {}

  void reconsider(time_ms now) override {
    spares_ = is_light_ ? means_.one_of({60, 80}) : means_.one_of({10, 30, 50});
    timeout_ms_ = means_.any_timeout();
    episode_ms_ = means_.duration_ms / means_.one_of({2, 3, 5});
    crashes_ = is_light_ ? 0 : means_.one_of({0, 25, 60});
    delays_ = means_.one_of({20, 60, 100});
    rests_ = means_.chance(65);
    if (means_.chance(50)) episode_end_ = now;
  }

  void watch(const engine_message& m) override {
    if (m.at >= episode_end_) {
      episode_end_ = m.at + episode_ms_;
      treatments_.clear();
      spells_.clear();
    }
    const auto& t = treatment_of(m.handler);
    positions_[{m.from, m.handler}] = t.goes_by_position ? m.position(2) : std::vector<std::uint64_t>{};
    if (m.at < next_crash_ || !means_.chance(t.crashes)) return;
    const auto share = means_.one_of({0, 0, 50, 100});
    const auto victim = t.crashes_receiver ? m.to : m.from;
    means_.crash(means_.talkers([&](std::uint32_t node) { return node == victim || means_.chance(share); }),
                 t.crashes_receiver ? means_.wave_ms : 0);
    next_crash_ = m.at + means_.duration_ms / 12;
  }

  /// The others restart, so that they have to find the secret with what they have stored.
  void begin_secret(time_ms) override {
    if (!means_.chance(crashes_)) return;
    const auto share = means_.one_of({50, 100});
    means_.crash(
        means_.talkers([&](std::uint32_t node) { return node != means_.secret_holder && means_.chance(share); }), 0);
  }

  message_fate fate_of(const engine_message& m) override {
    const auto& t = treatment_of(m.handler);
    if (t.loses + t.delays == 0 || !means_.talks(m.to) || (rests_ && means_.secret_holder != any_node)) return {};
    const auto from = t.shared_by == reach::receiver ? any_node : m.from;
    const auto to = t.shared_by == reach::sender ? any_node : m.to;
    auto& s = spells_[{m.handler, from, to, positions_[{m.from, m.handler}]}];
    if (m.at >= s.until) s = draw_spell(t, m.at);
    if (s.fate.is_lost && (m.is_reliable || means_.is_lossless))
      s.fate = {.held_until = std::make_shared<const time_ms>(std::min(means_.end, s.until + timeout_ms_))};
    return s.fate;
  }

private:
  /// The messages that share one fate.
  enum class reach : std::uint8_t { link, sender, receiver };

  struct fault_chances {
    std::uint64_t loses = 0, delays = 0;
    std::uint64_t crashes = 0;     ///< of the sender, right after the message
    bool crashes_receiver = false; ///< instead, after it has answered
    reach shared_by = reach::link;
    bool goes_by_position = false;
    time_ms spell_ms = 1; ///< so long a fate lasts, so that repeating a message does not help at once
  };

  struct fate_period {
    message_fate fate = {};
    time_ms until = 0;
  };

  const fault_chances& treatment_of(const std::string& kind) {
    const auto [known, is_new] = treatments_.try_emplace(means_.kinds.contains(kind) ? kind : "");
    auto& t = known->second;
    if (!is_new) return t;
    if (means_.chance(crashes_)) t.crashes = means_.one_of({10, 40});
    t.crashes_receiver = means_.chance(40);
    if (means_.chance(spares_)) return t;
    const auto hindered = means_.one_of({30, 50, 50, 70, 90});
    t.delays = means_.chance(delays_) ? hindered / means_.one_of({1, 1, 2}) : 0;
    t.loses = hindered - t.delays;
    t.shared_by = means_.chance(50) ? reach::link : means_.chance(35) ? reach::sender : reach::receiver;
    t.goes_by_position = means_.chance(50);
    t.spell_ms = t.goes_by_position || means_.chance(50) ? timeout_ms_ * means_.one_of({1, 2}) : 1;
    return t;
  }

  fate_period draw_spell(const fault_chances& t, time_ms now) {
    const auto drawn = means_.below(100);
    if (drawn >= t.loses + t.delays) return {{}, now + t.spell_ms};
    if (drawn < t.loses) return {{.is_lost = true}, now + t.spell_ms};
    const auto release = std::min(means_.end, now + 2 + means_.below(1 + (2 * timeout_ms_ >> means_.below(4))));
    return {{.held_until = std::make_shared<const time_ms>(release)}, std::min(release, now + t.spell_ms)};
  }

  adversary_context& means_;
  const bool is_light_;
  std::uint64_t spares_ = 0, delays_ = 0, crashes_ = 0; ///< chances for each kind
  bool rests_ = false;                                  ///< while a node has a secret, so that the others get on
  time_ms timeout_ms_ = 1, episode_ms_ = 0, episode_end_ = 0, next_crash_ = 0;
  std::map<std::string, fault_chances> treatments_;                                       ///< of this episode, by kind
  std::map<std::pair<std::uint32_t, std::string>, std::vector<std::uint64_t>> positions_; ///< of each node's last step
  std::map<std::tuple<std::string, std::uint32_t, std::uint32_t, std::vector<std::uint64_t>>, fate_period> spells_;
};

} // namespace

std::unique_ptr<tactic> make_lossy_steps(adversary_context& means, bool is_light) {
  return std::make_unique<lossy_steps>(means, is_light);
}

} // namespace hanse::sim
