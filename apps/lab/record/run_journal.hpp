// The record of a run: faults, calls, traffic, the events of engines, and what was checked. Checks, reports, plots,
// pictures, traces and the search all read it. All times are microseconds since the run began.
#pragma once

#include "hanse/control/tasks/tasks.hpp"
#include "hanse/lab/checks/history.hpp"
#include "hanse/lab/checks/trace.hpp"
#include "hanse/lab/picture/run_picture.hpp"
#include "hanse/lab/plan/counts.hpp"
#include "hanse/lab/plan/plan.hpp"
#include "hanse/lab/record/event_logs.hpp"
#include "hanse/lab/search/trace_moment.hpp"

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>

namespace hanse::app {

/// A call of a load, with all its attempts.
struct call_sample {
  std::int64_t due_us = 0, ended_us = 0;
  bool is_answered = false;
};

struct fault_span {
  std::string kind;
  std::string place; ///< a node, or the name of a partition
  std::int64_t from_us = 0;
  std::optional<std::int64_t> to_us = {}; ///< empty while the fault lasts
  std::string detail = {};                ///< the paths of a partition
  bool stays = false;                     ///< the checks of progress do not wait for its end

  /// Returns since when it has not disturbed a check of progress, or nothing.
  std::optional<std::int64_t> calm_since_us() const { return stays && !to_us ? from_us : to_us; }
};

/// What nodes have sent between two looks at their counters.
struct traffic_sample {
  std::int64_t from_us = 0, to_us = 0;
  std::uint64_t messages = 0, bytes = 0; ///< without adverts
  std::uint64_t advert_bytes = 0;
  std::uint64_t own_messages = 0; ///< by which nodes watch engines, acknowledge and look up; they are not in `messages`
};

/// The same for one protocol. In a simulation, it has the messages of one moment.
struct protocol_sample {
  std::int64_t from_us = 0, to_us = 0;
  std::string protocol;
  std::uint64_t messages = 0, bytes = 0; ///< the bytes of their arguments
};

using sim::trace_moment;

struct run_history {
  std::optional<std::int64_t> work_began_us; ///< when the first load or schedule began
  std::optional<std::int64_t> set_up_ended_us;
  std::size_t events_before_work = 0; ///< times cannot tell: the last node starts in the instant in which work begins
  std::int64_t ended_us = 0;
  std::vector<std::pair<std::int64_t, std::int64_t>> loads_us; ///< from and until when each load counts for the rate
  std::vector<fault_span> faults;
  std::vector<sim::action> event_faults;  ///< those that events have set off, as a schedule that repeats them
  std::vector<call_sample> calls;         ///< only in a measured run
  std::vector<traffic_sample> traffic;    ///< the same
  std::vector<protocol_sample> protocols; ///< the same, but with the set-up
  std::deque<reported_event> events;
  std::vector<std::string> call_lines;             ///< each attempt as in the `history` of a load; only for Python
  std::deque<trace_moment> moments;                ///< only in a traced run
  std::shared_ptr<const sim::run_picture> picture; ///< only of a run that is drawn
  sim::trace_log log;                              ///< after `keep_log`: what the invariants have seen, and the moments
  sim::counts checked;                             ///< operations whose results were checked
  sim::counts hit_payloads;                        ///< of processes, by the kind of fault
  std::set<std::string> unjudged;                  ///< what checks have had to leave out, in words
  std::vector<reported_event> lost_events; ///< without a name: a simulated crash has cut off the events of a commit
};

struct ended_step {
  std::string kind, name;
  std::int64_t at_us = 0;
};

/// Thread-safe.
class run_journal {
public:
  /// Without `is_measured`, no samples of calls are kept, so that a run of days does not fill the memory.
  run_journal(bool is_measured, bool is_traced) : is_traced(is_traced), is_measured_(is_measured) {}

  bool is_measured() const noexcept { return is_measured_; }

  const bool is_traced;
  bool keeps_calls = false;                 ///< asks for the lines of calls, even if no step judges them
  std::atomic<bool> is_in_schedule = false; ///< so another fault may still begin
  sim::run_picture* picture = nullptr;      ///< null unless a simulation is drawn
  const steady_time started = steady_now();
  std::int64_t micros_at(steady_time time) const;
  std::int64_t now_us() const { return micros_at(steady_now()); }

  /// Lets a simulation of these nodes write to `log`, which is null until then.
  void keep_log(std::vector<std::string> nodes) { logged_nodes_ = std::move(nodes); }
  sim::trace_log* log() { return logged_nodes_.empty() ? nullptr : &history_.log; }

  void add(const sim::action& event_fault);
  void add(const call_sample& call);
  void add(const traffic_sample& traffic);
  void add(protocol_sample sent);
  void add(trace_moment moment); ///< does nothing unless the run is traced
  void fail(sim::blame why);     ///< for the trace and the picture
  void count_checked(const std::string& kind, std::uint64_t count);
  void note_unjudged(std::string text);
  void step_ends(const std::string& kind, const std::string& name);
  std::vector<ended_step> last_steps() const; ///< the last one of each kind, the most recent first
  void count_hits(const std::string& kind, std::uint64_t payloads);

  /// Returns the whole record, and leaves an empty one.
  run_history finish();

  // --- work and faults ---

  /// The first call sets the time from which figures count, and drops the traffic so far.
  void work_begins();
  void set_up_ends(); ///< the first call drops the traffic, too, because a run may have no load and no fault
  std::function<void()> before_work; ///< lets a measured run take the last sample of its set-up
  std::int64_t work_began_us() const;
  void add_load(steady_time begin, steady_time end);
  void fault_begins(const std::string& kind, const std::string& place, const std::string& detail = {});
  void fault_ends(const std::string& kind, const std::string& place); ///< does nothing if there is no such fault
  void keep_down(const std::string& node);                            ///< says that its present faults stay
  std::vector<fault_span> faults() const;

  /// Returns when the last fault ended, or else when the work began. Returns nothing while a fault lasts that does
  /// not stay.
  std::optional<std::int64_t> calm_since_us() const;

  // --- events of engines ---

  /// A simulation adds events. Those of a process are read from its log, but only when a caller asks for events.
  void add(reported_event event);
  void watch(const std::string& node, std::filesystem::path log);

  /// Notes that a node has crashed between a commit and its events, if it had any.
  void may_have_lost_events(const std::string& node);
  std::vector<reported_event> lost_events() const;

  /// Returns the events after the first `known` ones. Later calls only add to the list.
  std::deque<reported_event> events_after(std::size_t known);

  /// Returns the node that has reported this event most recently, if any has.
  std::optional<std::string> last_reporter(const std::string& event);

  /// Returns the error text for an event that no engine has reported. It lists the events that were reported.
  std::string missing_text(const std::string& event);

  // --- calls ---

  /// Adds a call to the history of a protocol before it is sent, and returns its number for `call_ends`. So a check
  /// also knows the calls that are under way.
  std::size_t call_begins(const std::string& protocol, sim::recorded_call call);
  void call_ends(const std::string& protocol, std::size_t number, sim::recorded_call call);
  sim::call_history calls_of(const std::string& protocol) const;

  /// These give the times of a call's beginning and of its outcome. Virtual time may stand still between an outcome and
  /// the next call, but that call still gets a later time.
  std::int64_t stamp_call();
  std::int64_t stamp_outcome();

  /// Adds the line of a call, or replaces the one with this number. Returns the number.
  std::size_t keep_call_line(std::string line, std::optional<std::size_t> number);
  std::vector<std::string> call_lines() const;

  /// Note a call and its answer for the trace and the picture. `blame::calls` takes the number of the call.
  sim::moment_number show_call(const std::string& node, const std::string& text);
  void show_answer(sim::moment_number call, const std::string& node, const std::string& text);
  std::map<std::size_t, sim::moment_number> calls_of_lines; ///< only in a picture

private:
  void add_locked(trace_moment moment);
  void log_moment(const trace_moment& moment);
  void read_logs();

  const bool is_measured_;
  std::vector<std::string> logged_nodes_;
  std::mutex logs_mutex_; ///< guards the next member, so that reading files delays no call
  event_logs logs_;
  mutable std::mutex mutex_; ///< guards the members below
  run_history history_;
  std::vector<ended_step> last_steps_;
  std::int64_t last_stamp_us_ = 0, last_outcome_us_ = -1;
  std::map<std::string, sim::call_history> calls_; ///< by protocol
  std::map<std::string, std::size_t> latest_;      ///< the index of the most recent event of each name
  /// The indexes of the faults that have not ended, by kind and place. Churn leaves too many ended ones to search.
  std::multimap<std::pair<std::string, std::string>, std::size_t> open_faults_;
};

} // namespace hanse::app
