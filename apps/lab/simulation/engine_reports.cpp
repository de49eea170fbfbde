#include "hanse/lab/simulation/engine_reports.hpp"

#include "hanse/lab/platforms/platform.hpp"
#include "hanse/lab/replicas/faulty_replicas.hpp"

#include <format>

namespace hanse::app {

void engine_reports::follow_log(const std::string& node, std::uint32_t index, node_options& o) {
  const auto shown = std::exchange(o.log, std::max(o.log, log_level::info)); // the checks need these lines
  o.sink = [this, node, index, shown, write = o.sink](log_level level, std::string_view event,
                                                      const log_fields& fields) {
    const auto find = [&fields](std::string_view name) {
      return std::ranges::find(fields, name, &log_fields::value_type::first);
    };
    const auto text = [&](std::string_view name) { return find(name) == fields.end() ? "" : find(name)->second; };
    if (event == "needs_whole_node") fail(could_not_run({errc::bad_config, text("reason")}));
    if (event == "engine_event" && run->world.has_power(node)) {
      log_fields own; // an engine may use the names of the log's fields again
      for (auto field = fields.begin(); field != fields.end(); ++field)
        if (field != find("engine") && field != find("name")) own.push_back(*field);
      add_event(node, text("engine"), text("name"), own);
    }
    if (event == "turn_undone" && run->world.has_power(node)) note_undone_turn(node, text("engine"), text("reason"));
    if (event == "engine_failed" && run->world.has_power(node) &&
        !run->stage.has_failed_disk(index)) // that stops them all
      note_failed_engine(node, text("engine"), text("reason"));
    if (level > shown) return;
    auto timed = fields;
    timed.emplace_back("virtual_ms", std::to_string(run->world.now_ms()));
    write(level, event, timed);
  };
}

void engine_reports::add_event(const std::string& node, const std::string& engine, const std::string& name,
                               std::span<const log_fields::value_type> fields) {
  if (!journal) return;
  if (journal->is_traced) {
    auto text = name;
    for (const auto& [key, value] : fields) text += std::format(" {}={}", key, value);
    journal->add(trace_moment{.at_us = journal->now_us(), .what = "event", .node = node, .text = text, .label = name});
  }
  if (run->world.faulty().is_twin(node)) return;
  reported_event event{journal->now_us(), node, name};
  event.add_field("engine", engine);
  for (const auto& [key, value] : fields) event.add_field(std::string{key}, value);
  on_event(event);
  journal->add(std::move(event));
}

void engine_reports::fail(const check_verdict& why, sim::blame blamed) {
  if (verdict) return;
  verdict = why;
  if (!journal) return;
  const auto end = std::min(why.detail.find('\n'), why.detail.size());
  blamed.at_us = journal->now_us();
  blamed.text = why.detail.substr(0, end);
  blamed.explanation = why.detail.substr(std::min(end + 1, why.detail.size()));
  journal->fail(std::move(blamed));
}

/// A faulty node promises nothing.
void engine_reports::note_undone_turn(const std::string& node, const std::string& engine, const std::string& reason) {
  if (plan_.undone_turns == undone_turn_rule::expected || run->world.faulty().is_faulty(node)) return;
  ++undone_turns[reason];
  if (plan_.undone_turns != undone_turn_rule::fail || !is_exception(reason)) return;
  const auto text = std::format(
      R"(a turn of {}/{} was undone: {}; if that is intended, write "undone_turns": "expected")", node, engine, reason);
  fail(failed_at("a turn of " + engine, {errc::engine_down, text}), {.nodes = {node}});
}

void engine_reports::note_failed_engine(const std::string& node, const std::string& engine, const std::string& reason) {
  if (plan_.engines_may_fail || is_closing || run->world.faulty().is_faulty(node)) return;
  const auto text = failed_engine_in_words(node, engine, std::format("{} (at {} ms)", reason, run->world.now_ms()));
  fail(failed_at("the end of " + engine, {errc::engine_down, text}), {.nodes = {node}});
}

} // namespace hanse::app
