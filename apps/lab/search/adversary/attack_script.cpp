// See attack_script.hpp.
#include "hanse/lab/search/adversary/attack_script.hpp"

#include <set>
#include <span>

namespace hanse::sim {
namespace {

/// An action begins up to this much before its first message, and ends so much after its last. With less, it misses
/// them as soon as another action is left out, because that changes all later times a little.
constexpr time_ms attack_margin_ms = 60;

/// Covers the messages of one sender greedily.
class script_writer {
public:
  script_writer(std::vector<const decided_message*> sent, time_ms begin, time_ms end)
      : sent_(std::move(sent)), is_covered_(sent_.size()), begin_(begin), end_(end) {}

  void write(std::vector<action>& out) {
    for (std::size_t i = 0; i < sent_.size(); ++i) {
      const auto& m = *sent_[i];
      if (is_covered_[i] || (!m.is_lost && m.held_until == 0)) continue;
      const auto narrow = cover_from(m, m.handler), wide = cover_from(m, "");
      const auto& best = wide.messages.size() > narrow.messages.size() ? wide : narrow;
      if (best.messages.empty()) continue;
      for (const auto covered : best.messages) is_covered_[covered] = true;
      out.emplace_back(best.at, best.what);
    }
  }

private:
  struct cover {
    interception what;
    time_ms at = 0;
    std::vector<std::size_t> messages = {}; ///< those that no earlier action covers
  };

  /// The longest time around a message in which all messages to one receiver share its fate.
  struct stretch {
    time_ms from = 0, until = 0;
    std::vector<std::size_t> messages = {};
  };

  stretch stretch_around(const decided_message& first, std::uint32_t to, const std::string& handler) const {
    stretch s{std::max(begin_, first.at - std::min(first.at, 2 * attack_margin_ms)),
              first.is_lost ? end_ : std::min(end_, first.held_until)};
    const auto start = std::ranges::lower_bound(sent_, s.from, {}, &decided_message::at) - sent_.begin();
    for (auto i = static_cast<std::size_t>(start); i < sent_.size() && sent_[i]->at < s.until; ++i) {
      const auto& m = *sent_[i];
      if (m.to != to || (!handler.empty() && m.handler != handler)) continue;
      if (m.is_lost == first.is_lost && m.held_until == first.held_until) {
        if (!is_covered_[i] && m.at >= first.at) s.messages.push_back(i);
      } else if (m.at < first.at) {
        s.from = m.at + 1;
      } else {
        s.until = m.at;
      }
    }
    std::erase_if(s.messages, [&](std::size_t i) { return sent_[i]->at >= s.until; });
    return s;
  }

  cover cover_from(const decided_message& first, const std::string& handler) const {
    cover c{{.kind = first.is_lost ? interception_kind::drop : interception_kind::delay,
             .node = first.from,
             .aim = {.handler = handler}}};
    auto all = stretch_around(first, first.to, handler);
    if (all.messages.empty()) return c;
    const auto last = sent_[all.messages.back()]->at;
    std::set<std::uint32_t> receivers{first.to}, tried{first.to};
    for (auto i = all.messages.front(); i < sent_.size() && sent_[i]->at <= last; ++i) {
      if (!tried.insert(sent_[i]->to).second) continue;
      const auto other = stretch_around(first, sent_[i]->to, handler);
      if (other.until <= last || other.messages.empty() || sent_[other.messages.front()]->at > last) continue;
      receivers.insert(sent_[i]->to);
      all.from = std::max(all.from, other.from);
      all.until = std::min(all.until, other.until);
      all.messages.insert(all.messages.end(), other.messages.begin(), other.messages.end());
    }
    std::erase_if(all.messages, [&](std::size_t i) { return sent_[i]->at >= all.until; });
    const auto after = sent_[std::ranges::max(all.messages)]->at + 1;
    c.at = (all.from + first.at) / 2;
    c.what.until_ms = after + std::min(attack_margin_ms, (all.until - after) / 2);
    c.what.is_held = !first.is_lost;
    c.what.late_ms = first.is_lost ? 0 : first.held_until - c.what.until_ms;
    c.what.aim.nodes.assign(receivers.begin(), receivers.end());
    c.messages = std::move(all.messages);
    return c;
  }

  const std::vector<const decided_message*> sent_;
  std::vector<bool> is_covered_;
  const time_ms begin_, end_;
};

} // namespace

std::vector<action> attack_script(const std::vector<decided_message>& messages, time_ms begin, time_ms end) {
  std::map<std::uint32_t, std::vector<const decided_message*>> by_sender;
  for (const auto& m : messages) by_sender[m.from].push_back(&m);
  std::vector<action> script;
  for (auto& [sender, sent] : by_sender) script_writer{std::move(sent), begin, end}.write(script);
  std::ranges::stable_sort(script, {}, &action::at);
  return script;
}

} // namespace hanse::sim
