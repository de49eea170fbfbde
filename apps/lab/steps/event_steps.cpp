// What follows the events of engines: the steps wait_for_event and check_events, and the faults with "on" or with
// "from": "last:…".
#include "hanse/lab/steps/steps.hpp"

#include "hanse/lab/plan/event_faults.hpp"
#include "hanse/program/base/text_table.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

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

/// Returns "term=7 node=n2". Errors: `bad_config` for a field that the event lacks.
expected<std::string> fields_in_words(const reported_event& event, const std::vector<std::string>& names) {
  auto fields = event.fields;
  fields.emplace("node", event.node);
  std::vector<std::string> known, words;
  for (const auto& [name, value] : fields) known.push_back(name);
  for (const auto& name : names) {
    if (!fields.contains(name))
      return error{errc::bad_config, "\"" + event.name + "\" has no field \"" + name + "\", only " + joined(known)};
    words.push_back(name + '=' + compact(fields[name]));
  }
  return joined(words, " ");
}

/// Checks, report by report, that those which agree in some fields agree in others, too.
step_action check_events(step_reader& r) {
  const auto name = r.in.required_text("event");
  const auto by = r.in.texts("by"), same = r.in.texts("same");
  if (same.empty()) r.in.problem("", "the key \"same\" is missing; expected a list of fields, such as [\"node\"]");
  return [=](step_work& w) -> step_result {
    std::map<std::string, std::pair<std::string, std::string>> firsts; // by key: the node, and its values
    std::uint64_t count = 0;
    for (const auto& event : w.nodes.events.after(0)) {
      if (event.name != name) continue;
      ++count;
      HANSE_TRY(const auto key, fields_in_words(event, by));
      HANSE_TRY(const auto values, fields_in_words(event, same));
      const auto& [node, first] = firsts.try_emplace(key, event.node, values).first->second;
      if (first == values) continue;
      const auto text = (key.empty() ? name : name + ' ' + key) + ": " + node + " reported " + first + ", and later " +
                        event.node + " reported " + values;
      w.nodes.journal.add(trace_moment{event.at_us, "violation", "", text});
      return error{errc::bad_value, text};
    }
    if (count == 0)
      return error{errc::not_found, "inconclusive: there is nothing to check: " + w.nodes.events.missing_text(name)};
    return step_outcome{count, std::to_string(count) + " reports of " + name + " agree"};
  };
}

/// One run of a rule. Each fault has a task, so that faults can overlap.
class event_fault_run {
public:
  event_fault_run(const sim::scenario& s, const sim::fault_rule& rule, std::uint64_t seed, step_work& w)
      : end_(begin_ + milliseconds{s.duration_ms}), names_(sim::node_names(s)), w_(w), faults_(s, rule, seed) {}

  step_result run() {
    const auto& rule = faults_.rule;
    for (const auto at : faults_.times()) {
      if (w_.scope.abort.wait_until(begin_ + milliseconds{at})) break;
      set_off("", 0);
    }
    if (!rule.on.empty()) follow_events();
    tasks_.clear();
    if (w_.scope.abort.is_set()) return errc::cancelled;
    if (problem_) return *problem_;
    for (const auto& name : {rule.on, faults_.last_event()})
      if (!name.empty() && !w_.nodes.events.last_reporter(name))
        return error{errc::not_found, "this fault can never happen: " + w_.nodes.events.missing_text(name)};
    return step_outcome{happened_, std::to_string(happened_) + " × " + std::string{to_string(rule.what)} + " after \"" +
                                       (rule.on.empty() ? faults_.last_event() : rule.on) + "\""};
  }

private:
  time_ms elapsed_ms() const {
    return static_cast<time_ms>(std::chrono::duration_cast<milliseconds>(steady_now() - begin_).count());
  }

  std::uint32_t index_of(const std::string& node) const {
    return static_cast<std::uint32_t>(std::ranges::find(names_, node) - names_.begin());
  }

  void follow_events() {
    auto known = w_.nodes.events.after(0).size();
    while (w_.nodes.events.wait_for_more(known, end_, w_.scope.abort))
      for (const auto& event : w_.nodes.events.after(known)) {
        ++known;
        std::unique_lock lock{mutex_};
        const auto delay = faults_.take(event.name, index_of(event.node), elapsed_ms());
        lock.unlock();
        if (delay) set_off(event.node, *delay);
      }
  }

  void set_off(const std::string& reporter, time_ms delay) {
    tasks_.remove_if([](const task& t) { return t.has_ended(); });
    if (tasks_.size() == event_faults_at_once) return;
    tasks_.emplace_back([this, reporter, delay] {
      if (w_.scope.abort.wait_until(steady_now() + milliseconds{delay})) return;
      const auto last = faults_.last_event();
      const auto node = last.empty() ? reporter : w_.nodes.events.last_reporter(last).value_or("");
      if (!node.empty()) strike(node); // there may be no leader yet, for example
    });
  }

  void strike(const std::string& node) {
    std::unique_lock lock{mutex_};
    const auto actions = faults_.strike(index_of(node), elapsed_ms());
    lock.unlock();
    if (actions.empty() || (faults_.rule.what == sim::fault_kind::partition && !w_.nodes.platform().controls_network()))
      return;
    for (const auto& a : actions) w_.nodes.journal.add(a);
    const auto done = perform_fault(actions, names_, w_);
    lock.lock();
    happened_ += done.has_value();
    if (!done && done.code() != errc::not_found && !problem_) problem_ = done.error();
  }

  const steady_time begin_ = steady_now(), end_;
  const std::vector<std::string> names_;
  step_work& w_;
  std::mutex mutex_; ///< guards the next three members while tasks run
  sim::event_faults faults_;
  std::uint64_t happened_ = 0;
  std::optional<error> problem_;
  std::list<task> tasks_;
};

} // namespace

step_action faults_after_events(const sim::scenario& s, const sim::fault_rule& rule, std::uint64_t seed) {
  return [s, rule, seed](step_work& w) { return event_fault_run{s, rule, seed, w}.run(); };
}

step_kinds event_steps() {
  return {{"wait_for_event", wait_for_event}, {"check_events", check_events}};
}

} // namespace hanse::app
