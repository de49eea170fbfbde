// Turns the steps of traces into the spans of OpenTelemetry. docs/reference/monitoring.md describes the result.
#pragma once

#include "hanse/control/requests/routes.hpp"

#include <list>
#include <map>

namespace hanse::app {

/// What has happened to one message and its answer, at its sender or at its receiver.
struct span {
  std::string trace, id;
  bool is_at_receiver = false;
  std::vector<trace_step> steps; ///< in the order of time

  const trace_step* find(std::string trace_step::* member, std::string_view value) const;
  bool awaits_answer() const;
};

/// Sorts steps into spans. Not thread-safe.
class span_table {
public:
  /// Ignores a step that begins no span and continues none. It is late, or the node has forgotten the earlier ones.
  void add(const std::string& trace, trace_step step);

  /// Removes the spans for which `is_due` holds, and returns them, oldest first.
  std::vector<span> take(const std::function<bool(const span&)>& is_due);

  std::size_t size() const noexcept { return spans_.size(); }

private:
  std::list<span> spans_;
  std::map<std::pair<std::string, std::string>, span*> by_id_; ///< by trace and span
};

/// Returns the spans as TracesData in OTLP's JSON encoding.
nlohmann::json otlp_of(const std::vector<span>& spans);

/// The content of a `traceparent` of W3C Trace Context.
struct trace_parent {
  trace_id trace;
  std::uint64_t span = 0;
  bool is_sampled = false;
};

/// Returns nothing if the text is invalid by that standard.
std::optional<trace_parent> parse_traceparent(std::string_view text);

} // namespace hanse::app
