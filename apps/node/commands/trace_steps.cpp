#include "hanse/node/commands/trace_steps.hpp"

#include "hanse/actors/operation.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/protocols/routing/internal/trace_context.hpp"

#include <ranges>
#include <set>

namespace hanse::app {
namespace {

/// The first text of a message may as well be an argument, such as a token. Only the receiver knows its handlers.
expected<std::set<std::pair<identity, std::string>>> handlers_that_have_run(const node_parts& n,
                                                                            const std::vector<trace_event>& events) {
  HANSE_TRY(const auto engines, n.node->local_engines());
  const std::set<identity> receivers{std::from_range, events | std::views::transform(&trace_event::destination)};
  std::set<std::pair<identity, std::string>> handlers;
  for (const auto& engine : engines)
    if (engine.figures && receivers.contains(engine.id))
      for (auto& counted : engine.figures()) handlers.emplace(engine.id, std::move(counted.name));
  return handlers;
}

} // namespace

expected<std::vector<trace_step>> describe_steps(const node_parts& n, const std::vector<trace_event>& events) {
  HANSE_TRY(auto names, names_by_identity(n));
  std::map<std::string, std::string> by_short_id; // a step names its peer in this form, at the start of its detail
  for (const auto& [named, name] : names) by_short_id.emplace(to_short_string(named), name);
  HANSE_TRY(const auto handlers, handlers_that_have_run(n, events));
  std::vector<trace_step> steps;
  for (const auto& e : events) {
    trace_step step{.time_us = e.time_us,
                    .node = n.node->id(),
                    .source = e.source,
                    .destination = e.destination,
                    .node_name = n.node->advert().name,
                    .source_name = names[e.source],
                    .destination_name = names[e.destination],
                    .event = e.event,
                    .id = std::to_string(e.id),
                    .kind = std::string{e.kind},
                    .protocol = e.protocol.name.empty() ? "" : to_string(e.protocol),
                    .handler = handlers.contains({e.destination, e.handler}) ? e.handler : "",
                    .detail = e.detail,
                    .sender_span = internal::span_text(e.sender_span),
                    .receiver_span = internal::span_text(e.receiver_span)};
    if (e.parent_span != 0) step.parent_span = internal::span_text(e.parent_span);
    if (const auto peer = by_short_id.find(e.detail.substr(0, e.detail.find(' '))); peer != by_short_id.end())
      step.peer_name = peer->second;
    steps.push_back(std::move(step));
  }
  return steps;
}

} // namespace hanse::app
