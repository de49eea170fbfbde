// See adversary.hpp.
#include "hanse/lab/faults/crash_faults.hpp"
#include "hanse/lab/plan/links.hpp"
#include "hanse/lab/search/adversary/attack_script.hpp"
#include "hanse/lab/search/adversary/tactics.hpp"

#include <span>
#include <utility>

namespace hanse::sim {
namespace {

constexpr std::size_t watched_kinds_max = 64; // bounds the work if messages begin with random words
constexpr time_ms slowest_commit_ms = 8;

/// Finds the engine events that one node knows and the others have yet to reach, such as a decision.
///
/// A fact is the name of an event with one of its fields. The new facts of a decision are its height and its value,
/// whatever these fields are called. Its round is rarely new.
class event_memory {
public:
  static std::set<std::string> facts_of(const std::string& event, const event_fields& fields) {
    std::set<std::string> facts;
    for (const auto& [name, value] : fields) facts.insert(event + ' ' + name + '=' + value);
    return facts;
  }

  /// Returns the facts that nobody has reported before. Returns none until two nodes have made the same report of this
  /// event, because the others never reach an event that is a node's own business.
  std::set<std::string> new_facts_of(std::uint32_t node, const std::string& event, std::set<std::string> facts) {
    if (!shared_events_.contains(event) && first_reporters_.try_emplace(facts, node).first->second != node)
      shared_events_.insert(event);
    std::erase_if(facts, [this](const std::string& fact) { return !known_facts_.insert(fact).second; });
    if (!shared_events_.contains(event)) facts.clear();
    return facts;
  }

private:
  std::set<std::string> known_facts_, shared_events_;
  std::map<std::set<std::string>, std::uint32_t> first_reporters_;
};

/// Lets a tactic decide, and keeps its decisions.
class recording_adversary final : public adversary {
public:
  recording_adversary(const scenario& s, delayed_performer crash) {
    for (std::size_t group = 0; group < s.groups.size(); ++group)
      means_.group_of.resize(means_.group_of.size() + s.groups[group].count, group);
    const auto latency_ms = std::max(path_for_all(s).latency_max, link_table{s}.longest_latency_ms());
    means_.wave_ms = 2 * (latency_ms + slowest_commit_ms);
    means_.duration_ms = s.duration_ms;
    means_.usual = {reply_handler};
    means_.crash = [this, crash = std::move(crash)](const node_set& nodes, time_ms delay) {
      const auto at = now_ + 1 + delay;
      if (means_.is_lossless || at >= means_.end) return;
      for (const auto node : nodes) crash(crashes_.emplace_back(at - origin_, crash_fault{node}), at - now_);
    };
  }

  void begin(const action& a, time_ms now) override {
    if (tactics_.empty()) {
      origin_ = now - std::min(now, a.at);
      begin_ = now + 1;
    }
    const auto& phase = *a.as<adversary_fault>();
    means_.random = std::make_unique<seeded_random>(phase.pick);
    means_.is_lossless = phase.is_lossless;
    means_.usual.insert_range(phase.usual);
    means_.kinds.insert_range(phase.usual);
    if (now >= means_.end || means_.chance(15)) choose_tactics();
    means_.end = std::max(means_.end, now + a.length());
    for (const auto& t : tactics_) t->reconsider(now);
  }

  void stop(time_ms now) override { means_.end = std::min(means_.end, now); }

  void hear(time_ms now, std::uint32_t node, const std::string& event, const event_fields& fields) override {
    auto facts = event_memory::facts_of(event, fields);
    const auto is_secret = [this](const std::string& fact) { return secret_.contains(fact); };
    if (node != means_.secret_holder && std::ranges::any_of(facts, is_secret)) {
      means_.secret_holder = any_node;
      *secret_end_ = std::min(*secret_end_, now + 1);
    }
    auto new_facts = events_.new_facts_of(node, event, std::move(facts));
    if (!advance_to(now) || new_facts.empty() || means_.secret_holder != any_node || !means_.talks(node)) return;
    const auto [share, is_first] = hidden_shares_.try_emplace(event);
    if (is_first) share->second = means_.chance(hides_) ? means_.one_of({50, 100, 100}) : 0;
    if (!means_.chance(share->second)) return;
    means_.secret_holder = node;
    secret_ = std::move(new_facts);
    secret_end_ = std::make_shared<time_ms>(std::min(means_.end, now + means_.duration_ms / means_.one_of({2, 3, 4})));
    for (const auto& t : tactics_) t->begin_secret(now);
  }

  message_fate decide(const engine_message& m, bool is_taken) override {
    if (!advance_to(m.at)) return {};
    bool is_new_step = true;
    for (const auto& [earlier, fate] : std::span{log_}.subspan(this_moment_)) {
      if (earlier.from != m.from || earlier.handler != m.handler) continue;
      if (earlier.to == m.to) return fate; // no action could tell the two apart
      is_new_step = false;
    }
    means_.talking_groups.insert(means_.group_of[m.from]);
    if (m.handler != reply_handler) means_.talking_groups.insert(means_.group_of[m.to]);
    if (means_.kinds.size() < watched_kinds_max) means_.kinds.insert(m.handler);
    message_fate fate;
    for (const auto& t : tactics_) {
      if (is_new_step) t->watch(m);
      if (!is_taken && fate.is_normal()) fate = t->fate_of(m);
    }
    if (!is_taken && fate.is_normal() && m.from == means_.secret_holder && means_.talks(m.to))
      fate =
          m.is_reliable || means_.is_lossless ? message_fate{.held_until = secret_end_} : message_fate{.is_lost = true};
    log_.emplace_back(decided_message{m.at - origin_, m.from, m.to, m.handler, fate.is_lost}, fate);
    return fate;
  }

  std::vector<action> deeds() const override {
    std::vector<decided_message> messages;
    messages.reserve(log_.size());
    for (const auto& [message, fate] : log_)
      messages.emplace_back(message).held_until = fate.held_until ? *fate.held_until - origin_ : 0;
    auto all = attack_script(messages, begin_ - origin_, means_.end - origin_);
    all.insert(all.end(), crashes_.begin(), crashes_.end());
    std::ranges::stable_sort(all, {}, &action::at);
    return all;
  }

private:
  /// Returns whether the adversary acts at that time.
  bool advance_to(time_ms now) {
    if (now < begin_ || now >= means_.end) return false;
    if (std::exchange(now_, now) != now) this_moment_ = log_.size();
    if (now >= *secret_end_) means_.secret_holder = any_node;
    return true;
  }

  void choose_tactics() {
    hides_ = means_.chance(15) ? 0 : means_.one_of({60, 100, 100});
    hidden_shares_.clear();
    tactics_.clear();
    const bool moves_quorum = means_.chance(50);
    if (moves_quorum) tactics_.push_back(make_moving_quorum(means_));
    if (!moves_quorum || means_.chance(20)) tactics_.push_back(make_lossy_steps(means_, moves_quorum));
  }

  adversary_context means_;
  std::vector<std::unique_ptr<tactic>> tactics_;
  time_ms origin_ = 0, begin_ = 0, now_ = 0; ///< of the schedule, of the adversary, and of the last message
  std::vector<std::pair<decided_message, message_fate>> log_;
  std::size_t this_moment_ = 0; ///< the first entry of the present millisecond
  std::vector<action> crashes_;

  event_memory events_;
  std::uint64_t hides_ = 0;                            ///< the chance that the new facts of an event may become secrets
  std::map<std::string, std::uint64_t> hidden_shares_; ///< how many of them do, by event
  std::set<std::string> secret_;                       ///< the facts of the last one
  std::shared_ptr<time_ms> secret_end_ = std::make_shared<time_ms>(0);
};

} // namespace

time_ms adversary_context::any_timeout() const {
  const auto least_ms = 1 + (duration_ms >> (2 + below(4)));
  return least_ms + below(least_ms);
}

node_set adversary_context::talkers(const std::function<bool(std::uint32_t)>& holds) const {
  node_set nodes;
  for (std::uint32_t node = 0; node < group_of.size(); ++node)
    if (talks(node) && holds(node)) nodes.insert(node);
  return nodes;
}

std::unique_ptr<adversary> make_adversary(const scenario& s, delayed_performer crash) {
  return std::make_unique<recording_adversary>(s, std::move(crash));
}

} // namespace hanse::sim
