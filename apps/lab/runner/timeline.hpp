// Shows the progress of a run: a line for each step and, on a terminal, the running step. No colour with NO_COLOR.
#pragma once

#include "hanse/lab/steps/steps.hpp"
#include "hanse/text/terminal_text.hpp"

namespace hanse::app {

/// A step's line in the summary and the report.
struct step_record {
  enum class state { waiting, running, done, failed, skipped };

  std::string name;
  std::string kind;
  std::size_t line = 0;
  state status = state::waiting;
  step_outcome outcome = {0, ""};
  std::uint64_t started_us = 0; ///< since the run began
  std::uint64_t elapsed_us = 0;
  std::string problem = {};
  check_verdict why = {};                 ///< of the problem
  std::vector<std::string> involved = {}; ///< nodes
};

/// Thread-safe. Shows nothing if `quiet`.
class timeline {
public:
  timeline(std::ostream& out, output_style style, bool quiet) : out_(out), style_(style), quiet_(quiet) {}

  void step_started(const std::string& name);
  void step_ended(const step_record& record);
  void note(const std::string& text);

private:
  void print(const std::string& line);
  std::string elapsed() const;
  std::string paint(const char* code, const std::string& text) const;

  std::ostream& out_;
  const output_style style_;
  const bool quiet_;
  const steady_time start_ = steady_now();
  std::mutex mutex_;    ///< for one line at a time
  std::string running_; ///< the step that runs; guarded by mutex_
};

} // namespace hanse::app
