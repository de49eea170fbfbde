// The control command engine_figures: what the node has counted for each of its engines.
#include "hanse/actors/operation.hpp"
#include "hanse/control/requests/engines.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/runtime_commands.hpp"

namespace hanse::app {
namespace {

using figures_reply = engine_figures_request::reply;

figures_reply::handler describe(const handler_figures& counted) {
  const auto count = [&counted](request_outcome outcome) { return counted.outcomes[std::to_underlying(outcome)]; };
  return {.name = counted.name,
          .calls = counted.calls,
          .answered = count(request_outcome::answered),
          .failed = count(request_outcome::failed),
          .unhandled = count(request_outcome::unhandled),
          .in_doubt = count(request_outcome::in_doubt),
          .latency_sum_us = counted.latency_sum_us,
          .latencies = {std::from_range, counted.latencies}};
}

/// Leaves out the actors behind handles, and the engines through which programs only call others.
expected<figures_reply> engine_figures(const node_parts& n, const engine_figures_request& r) {
  HANSE_TRY(const auto wanted, r.engine.empty() ? engine_entry{} : local_engine(*n.node, r.engine));
  HANSE_TRY(const auto hosted, n.node->local_engines());
  figures_reply reply{.latency_bounds_us = {std::from_range, latency_bounds_us}};
  for (const auto& e : hosted) {
    if (wanted.id ? e.id != wanted.id : e.is_leased || e.protocols.empty()) continue;
    auto& figures = reply.engines.emplace_back();
    figures.id = e.id;
    figures.name = e.name;
    figures.mailbox = e.backlog.messages;
    if (e.figures)
      for (const auto& counted : e.figures()) figures.handlers.push_back(describe(counted));
    if (!e.is_durable) continue;
    figures.outbox = operate::count_unsent(*n.node, e.id);
    HANSE_TRY(figures.workflows, operate::count_workflows(*n.node, e.id));
  }
  return reply;
}

} // namespace

command_table figure_commands(const node_parts& n) {
  return {serve<engine_figures_request>(engine_figures, n)};
}

} // namespace hanse::app
