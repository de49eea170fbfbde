#include "hanse/lab/record/run_journal.hpp"

#include "hanse/text/text_table.hpp"

#include <algorithm>

namespace hanse::app {

std::int64_t run_journal::micros_at(steady_time time) const {
  return std::chrono::duration_cast<std::chrono::microseconds>(time - started).count();
}

void run_journal::work_begins() {
  std::unique_lock lock{mutex_};
  if (before_work && !history_.work_began_us) {
    lock.unlock();
    before_work();
    lock.lock();
  }
  if (history_.work_began_us) return;
  history_.work_began_us = now_us();
  history_.events_before_work = history_.events.size();
  history_.traffic.clear();
}

void run_journal::set_up_ends() {
  std::unique_lock lock{mutex_};
  if (history_.set_up_ended_us || history_.work_began_us) return;
  history_.set_up_ended_us = now_us();
  lock.unlock();
  if (before_work) before_work();
  lock.lock();
  history_.traffic.clear();
}

std::int64_t run_journal::work_began_us() const {
  std::lock_guard lock{mutex_};
  return history_.work_began_us.value_or(0);
}

void run_journal::add_load(steady_time begin, steady_time end) {
  std::lock_guard lock{mutex_};
  history_.loads_us.emplace_back(micros_at(begin), micros_at(end));
}

void run_journal::fault_begins(const std::string& kind, const std::string& place, const std::string& detail) {
  std::lock_guard lock{mutex_};
  open_faults_.emplace(std::pair{kind, place}, history_.faults.size());
  history_.faults.push_back({kind, place, now_us(), {}, detail});
  add_locked({now_us(), "fault", place, detail.empty() ? kind : kind + ": " + detail, "", kind});
}

void run_journal::fault_ends(const std::string& kind, const std::string& place) {
  std::lock_guard lock{mutex_};
  while (const auto open = open_faults_.extract({kind, place})) {
    history_.faults[open.mapped()].to_us = now_us();
    add_locked({now_us(), "recovery", place, "end of " + kind, "", kind});
  }
}

void run_journal::keep_down(const std::string& node) {
  std::lock_guard lock{mutex_};
  for (const auto& [kind_and_place, index] : open_faults_)
    if (kind_and_place.second == node) history_.faults[index].stays = true;
}

std::vector<fault_span> run_journal::faults() const {
  std::lock_guard lock{mutex_};
  return history_.faults;
}

std::optional<std::int64_t> run_journal::calm_since_us() const {
  auto calm_us = work_began_us();
  for (const auto& fault : faults()) {
    const auto since_us = fault.calm_since_us();
    if (!since_us) return std::nullopt;
    calm_us = std::max(calm_us, *since_us);
  }
  return calm_us;
}

void run_journal::add(trace_moment moment) {
  std::lock_guard lock{mutex_};
  add_locked(std::move(moment));
}

void run_journal::add_locked(trace_moment moment) {
  constexpr std::size_t moments_max = 1'000'000; // about 300 MB; with fewer, a search sees less of a long run
  if (picture && (moment.what == "fault" || moment.what == "recovery"))
    picture->add({.kind = moment.what == "fault" ? sim::moment_kind::fault : sim::moment_kind::recovery,
                  .node = moment.node,
                  .text = moment.text,
                  .label = moment.key});
  if (!is_traced) return;
  if (log()) log_moment(moment);
  history_.moments.push_back(std::move(moment));
  if (history_.moments.size() > moments_max) history_.moments.pop_front();
}

void run_journal::fail(sim::blame why) {
  add(trace_moment{why.at_us, "violation", "", why.text});
  if (picture) picture->fail(std::move(why));
}

sim::moment_number run_journal::show_call(const std::string& node, const std::string& text) {
  add(trace_moment{now_us(), "call", node, text});
  return picture ? picture->add_call(node, text) : 0;
}

void run_journal::show_answer(sim::moment_number call, const std::string& node, const std::string& text) {
  add(trace_moment{now_us(), "answer", node, text});
  if (picture) picture->add_answer(call, text);
}

/// Leaves out what the invariants log themselves, and what only marks other moments.
void run_journal::log_moment(const trace_moment& m) {
  if (m.is_own || m.what == "commit" || m.what.starts_with("handle")) return;
  auto text = (m.text.starts_with(m.what) ? "" : m.what + ' ') + (m.text.empty() ? m.label : m.text);
  if (!m.peer.empty()) text += (m.what == "received" ? " from " : " to ") + m.peer;
  const auto node = std::ranges::find(logged_nodes_, m.node.substr(0, m.node.find('\''))); // a twin is NAME'
  const auto index = node == logged_nodes_.end() ? sim::any_node : std::uint32_t(node - logged_nodes_.begin());
  history_.log.add({static_cast<time_ms>(now_us() / 1000), sim::trace_kind::note, index, 0, 0, printable(text, 2000)});
}

void run_journal::add(const sim::action& event_fault) {
  std::lock_guard lock{mutex_};
  history_.event_faults.push_back(event_fault);
}

void run_journal::add(const call_sample& call) {
  std::lock_guard lock{mutex_};
  if (is_measured_) history_.calls.push_back(call);
}

void run_journal::add(const traffic_sample& traffic) {
  std::lock_guard lock{mutex_};
  history_.traffic.push_back(traffic);
}

void run_journal::add(protocol_sample sent) {
  std::lock_guard lock{mutex_};
  auto& all = history_.protocols;
  for (auto i = all.rbegin(); i != all.rend() && i->from_us == sent.from_us && i->to_us == sent.to_us; ++i) {
    if (i->protocol != sent.protocol) continue;
    i->messages += sent.messages;
    i->bytes += sent.bytes;
    return;
  }
  all.push_back(std::move(sent));
}

void run_journal::count_checked(const std::string& kind, std::uint64_t count) {
  std::lock_guard lock{mutex_};
  history_.checked[kind] += count;
}

std::int64_t run_journal::stamp_call() {
  std::lock_guard lock{mutex_};
  return last_stamp_us_ = std::max({now_us(), last_stamp_us_, last_outcome_us_ + 1});
}

std::int64_t run_journal::stamp_outcome() {
  std::lock_guard lock{mutex_};
  return last_outcome_us_ = last_stamp_us_ = std::max(now_us(), last_stamp_us_);
}

void run_journal::step_ends(const std::string& kind, const std::string& name) {
  std::lock_guard lock{mutex_};
  std::erase_if(last_steps_, [&](const ended_step& step) { return step.kind == kind; });
  last_steps_.insert(last_steps_.begin(), {kind, name, now_us()});
}

std::vector<ended_step> run_journal::last_steps() const {
  std::lock_guard lock{mutex_};
  return last_steps_;
}

void run_journal::note_unjudged(std::string text) {
  std::lock_guard lock{mutex_};
  history_.unjudged.insert(std::move(text));
}

void run_journal::count_hits(const std::string& kind, std::uint64_t payloads) {
  std::lock_guard lock{mutex_};
  history_.hit_payloads[kind] += payloads;
}

run_history run_journal::finish() {
  if (is_measured_) read_logs();
  std::lock_guard lock{mutex_};
  history_.ended_us = now_us();
  latest_.clear();
  open_faults_.clear();
  return std::exchange(history_, {});
}

void run_journal::add(reported_event event) {
  std::lock_guard lock{mutex_};
  auto& events = history_.events;
  auto& latest = latest_.try_emplace(event.name, events.size()).first->second;
  event.packed_fields.shrink_to_fit();
  events.push_back(std::move(event));
  if (events[latest].at_us <= events.back().at_us) latest = events.size() - 1;
}

void run_journal::may_have_lost_events(const std::string& node) {
  std::lock_guard lock{mutex_};
  history_.lost_events.push_back({now_us(), node, ""});
}

std::vector<reported_event> run_journal::lost_events() const {
  std::lock_guard lock{mutex_};
  return history_.lost_events;
}

void run_journal::watch(const std::string& node, std::filesystem::path log) {
  std::lock_guard reading{logs_mutex_};
  logs_.watch(node, std::move(log));
}

void run_journal::read_logs() {
  std::lock_guard reading{logs_mutex_};
  for (auto& event : logs_.read_on()) add(std::move(event));
}

std::deque<reported_event> run_journal::events_after(std::size_t known) {
  read_logs();
  std::lock_guard lock{mutex_};
  return {history_.events.begin() + static_cast<std::ptrdiff_t>(known), history_.events.end()};
}

std::optional<std::string> run_journal::last_reporter(const std::string& event) {
  read_logs();
  std::lock_guard lock{mutex_};
  const auto found = latest_.find(event);
  return found == latest_.end() ? std::nullopt : std::optional{history_.events[found->second].node};
}

std::string run_journal::missing_text(const std::string& event) {
  std::lock_guard lock{mutex_};
  std::vector<std::string> others;
  for (const auto& [other, index] : latest_) others.push_back(other);
  return "no engine has reported \"" + event + "\"; " +
         (others.empty() ? "there are no events at all" : "they have reported " + joined(others));
}

std::size_t run_journal::call_begins(const std::string& protocol, sim::recorded_call call) {
  std::lock_guard lock{mutex_};
  auto& calls = calls_[protocol];
  calls.push_back(std::move(call));
  return calls.size() - 1;
}

void run_journal::call_ends(const std::string& protocol, std::size_t number, sim::recorded_call call) {
  std::lock_guard lock{mutex_};
  calls_[protocol][number] = std::move(call);
}

std::size_t run_journal::keep_call_line(std::string line, std::optional<std::size_t> number) {
  std::lock_guard lock{mutex_};
  auto& lines = history_.call_lines;
  (number ? lines[*number] : lines.emplace_back()) = std::move(line);
  return number.value_or(lines.size() - 1);
}

std::vector<std::string> run_journal::call_lines() const {
  std::lock_guard lock{mutex_};
  return history_.call_lines;
}

sim::call_history run_journal::calls_of(const std::string& protocol) const {
  std::lock_guard lock{mutex_};
  const auto found = calls_.find(protocol);
  return found == calls_.end() ? sim::call_history{} : found->second;
}

} // namespace hanse::app
