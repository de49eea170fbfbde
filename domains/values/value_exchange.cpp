// See internal/value_exchange.hpp.
#include "hanse/domains/values/internal/value_exchange.hpp"

#include <algorithm>

namespace hanse::internal {

namespace {

constexpr std::size_t first_page_bytes = std::size_t{16} * 1024; // two seconds on a link of 64 kbit/s
constexpr time_ms quick_answer_ms = 1'000;                       // a quicker answer doubles the next page
constexpr time_ms pull_timeout_min_ms = 1'500;
constexpr unsigned pull_tries_max = 4;
constexpr time_ms pull_turn_ms = 60'000;

/// Fills an answer until its page is full.
class page_filler {
public:
  page_filler(const value_table& table, const values_ask& ask, value_list& early)
      : table_(table), ask_(ask), early_(early) {}

  values_answer fill() && {
    for (const auto& asked : ask_.ranges) {
      if (asked.wants_entries || asked.range.depth == value_range::depth_max)
        add_entries(asked.range, asked.has);
      else
        for (const auto& part : asked.range.parts()) add_hash(part);
    }
    answer_.number = ask_.number;
    answer_.early = early_.size();
    return std::move(answer_);
  }

private:
  void add_hash(const value_range& range) {
    if (const auto hash = table_.hash_of(range); hash != short_hash{}) answer_.ranges.push_back({range, hash});
  }

  void add_entries(const value_range& range, const std::vector<short_hash>& known) {
    if (bytes_ > ask_.page_bytes) return add_hash(range);
    const auto entries = table_.leaf(range);
    if (!entries) {
      for (const auto& part : range.parts()) add_entries(part, known);
      return;
    }
    for (const auto& e : *entries) {
      if (std::find(known.begin(), known.end(), e->id) != known.end()) continue;
      bytes_ += e->wire.size();
      if (is_early(*e, ask_.now))
        early_.push_back(e);
      else
        answer_.entries.push_back(e->wire);
    }
  }

  const value_table& table_;
  const values_ask& ask_;
  value_list& early_;
  values_answer answer_;
  std::size_t bytes_ = 0;
};

} // namespace

values_answer answer_ask(const value_table& table, const values_ask& ask, value_list& early) {
  return page_filler{table, ask, early}.fill();
}

value_pull::value_pull(const identity& from, const values_summary& summary, std::uint64_t first_number, time_ms now)
    : peer(from), since_ms(summary.since_ms), open_{{{}, summary.root}}, ask_{first_number, now, first_page_bytes},
      began_ms_(now), timeout_ms_(pull_timeout_min_ms) {}

std::optional<values_ask> value_pull::next_ask(const value_table& table, time_ms now) {
  ask_.ranges.clear();
  for (; !open_.empty() && ask_.ranges.size() < asked_ranges_max; open_.pop_back()) {
    const auto& next = open_.back();
    if (next.hash == short_hash{} || next.hash == table.hash_of(next.range)) continue;
    const auto here = table.leaf(next.range);
    auto& asked = ask_.ranges.emplace_back(asked_range{next.range, here.has_value()});
    for (const auto& e : here.value_or(value_list{})) asked.has.push_back(e->id);
  }
  if (ask_.ranges.empty()) return std::nullopt;
  ++ask_.number;
  ask_.now = asked_ms_ = now;
  tries_ = 0;
  return ask_;
}

bool value_pull::take(const values_answer& answer, time_ms now) {
  if (answer.number != ask_.number || open_.size() + answer.ranges.size() > pulled_ranges_max) return false;
  const auto waited_ms = now - std::min(now, asked_ms_);
  const auto page = waited_ms < quick_answer_ms ? 2 * ask_.page_bytes : ask_.page_bytes / 2;
  ask_.page_bytes = std::clamp(page, first_page_bytes, value_page_max);
  timeout_ms_ = std::clamp(3 * waited_ms, pull_timeout_min_ms, pull_turn_ms);
  open_.insert(open_.end(), answer.ranges.rbegin(), answer.ranges.rend());
  early += answer.early;
  return true;
}

std::optional<values_ask> value_pull::ask_again(time_ms now) {
  if (++tries_ == pull_tries_max) return std::nullopt;
  ask_.now = now;
  return ask_;
}

bool value_pull::is_stuck(time_ms now) const noexcept {
  return tries_ > 0 || now > began_ms_ + pull_turn_ms || now < began_ms_;
}

} // namespace hanse::internal
