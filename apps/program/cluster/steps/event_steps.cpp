// What follows the events of engines: the step wait_for_event, and the faults with "on" or with "from": "last:…".
#include "hanse/program/cluster/steps/steps.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

// How often the runner looks for new events. A longer pause delays faults, and a shorter one costs processor time.
constexpr milliseconds simulated_event_poll{1}, real_event_poll{5};
constexpr std::size_t event_faults_at_once = 256; // each has a thread; further events set nothing off

step_action wait_for_event(step_reader& r) {
  const auto name = r.in.required_text("event");
  const auto count = r.count();
  const auto is_new = r.in.flag("new");
  const auto nodes = r.nodes();
  return [=](step_work& w) -> step_result {
    auto known = is_new ? w.nodes.events.after(0).size() : 0;
    std::uint64_t seen = 0;
    std::string last;
    HANSE_CHECK(wait_until(w, [&]() -> expected<std::string> {
      for (const auto& event : w.nodes.events.after(known)) {
        ++known;
        if (event.name != name || (!nodes.empty() && std::ranges::count(nodes, event.node) == 0)) continue;
        ++seen;
        last = event.node;
      }
      if (seen >= count) return std::string{};
      if (!w.nodes.events.last_reporter(name)) return w.nodes.events.missing_text(name);
      return "\"" + name + "\" was reported " + std::to_string(seen) + " times, expected " + std::to_string(count);
    }));
    return step_outcome{seen, name + " at " + last};
  };
}

/// One run of a rule. Each fault has a task, so that faults can overlap.
class event_fault_run {
public:
  event_fault_run(const sim::scenario& s, const sim::fault_rule& rule, step_work& w)
      : scenario_(s), rule_(rule), names_(sim::node_names(s)), w_(w) {}

  /// `times` are those of a rule without "on".
  step_result run(const std::vector<time_ms>& times) {
    const auto subject = rule_.on.empty() ? last_event() : rule_.on;
    if (rule_.on.empty())
      for (const auto at : times) {
        if (w_.scope.abort.wait_until(begin_ + milliseconds{at})) break;
        set_off("");
      }
    else
      follow_events();
    tasks_.clear();
    if (w_.scope.abort.is_set()) return errc::cancelled;
    if (problem_) return *problem_;
    for (const auto& name : {subject, last_event()})
      if (!name.empty() && !w_.nodes.events.last_reporter(name))
        return error{errc::not_found, "this fault can never happen: " + w_.nodes.events.missing_text(name)};
    return step_outcome{happened_, std::to_string(happened_) + " × " + std::string{to_string(rule_.what)} +
                                       " after \"" + subject + "\""};
  }

private:
  std::string last_event() const {
    return rule_.from.starts_with(sim::last_reporter_prefix) ? rule_.from.substr(sim::last_reporter_prefix.size()) : "";
  }

  void follow_events() {
    const auto until_ms = std::min(scenario_.duration_ms, rule_.when.to_ms == 0 ? UINT64_MAX : rule_.when.to_ms);
    const auto poll = virtual_time::current() ? simulated_event_poll : real_event_poll;
    if (w_.scope.abort.wait_until(begin_ + milliseconds{rule_.when.from_ms})) return;
    auto known = w_.nodes.events.after(0).size();
    while (steady_now() < begin_ + milliseconds{until_ms} && !w_.scope.abort.wait_until(steady_now() + poll))
      for (const auto& event : w_.nodes.events.after(known)) {
        ++known;
        if (event.name != rule_.on || w_.nodes.random_below(1000) >= rule_.permille) continue;
        const auto index = static_cast<std::uint32_t>(std::ranges::find(names_, event.node) - names_.begin());
        if (!last_event().empty() || sim::in_group(scenario_, index, rule_.from)) set_off(event.node);
      }
  }

  milliseconds draw(sim::range r) { return milliseconds{r.min + w_.nodes.random_below(r.max - r.min + 1)}; }

  void set_off(const std::string& reporter) {
    tasks_.remove_if([](const task& t) { return t.has_ended(); });
    if (tasks_.size() == event_faults_at_once) return;
    const auto delay = rule_.on.empty() ? milliseconds{0} : draw(rule_.after_ms), length = draw(rule_.length_ms);
    tasks_.emplace_back([this, reporter, delay, length] {
      if (w_.scope.abort.wait_until(steady_now() + delay)) return;
      const auto node = last_event().empty() ? reporter : w_.nodes.events.last_reporter(last_event()).value_or("");
      if (node.empty()) return; // there is no leader yet, for example
      const auto done = hit(node, length);
      std::lock_guard lock{mutex_};
      happened_ += done.has_value();
      if (!done && done.code() != errc::not_found && !problem_) problem_ = done.error();
    });
  }

  expected<unit> hit(const std::string& node, milliseconds length) {
    if (rule_.what != sim::fault_kind::partition)
      return outage_for(length, rule_.what == sim::fault_kind::crash ? outage_kind::crash : outage_kind::pause, {node},
                        w_);
    if (!w_.nodes.network()) return errc::not_found;
    return partition_for(length, w_.nodes.partition_around(node, rule_.mode), w_);
  }

  const sim::scenario& scenario_;
  const sim::fault_rule& rule_;
  const std::vector<std::string> names_;
  step_work& w_;
  const steady_time begin_ = steady_now();
  std::mutex mutex_; ///< guards the next two members while tasks run
  std::uint64_t happened_ = 0;
  std::optional<error> problem_;
  std::list<task> tasks_;
};

} // namespace

step_action faults_after_events(const sim::scenario& s, const sim::fault_rule& rule, std::uint64_t seed) {
  sim::scenario timing; // plans the times as for any other fault
  timing.groups = s.groups;
  timing.duration_ms = s.duration_ms;
  timing.faults = {
      {.what = sim::fault_kind::pause, .per_minute = rule.per_minute, .at_ms = rule.at_ms, .when = rule.when}};
  std::vector<time_ms> times;
  for (const auto& a : sim::plan(timing, seed)) times.push_back(a.at);
  return [s, rule, times](step_work& w) { return event_fault_run{s, rule, w}.run(times); };
}

step_kinds event_steps() {
  return {{"wait_for_event", wait_for_event}};
}

} // namespace hanse::app
