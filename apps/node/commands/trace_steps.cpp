#include "hanse/node/commands/trace_steps.hpp"

#include "hanse/actors/operation.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/protocols/routing/internal/trace_context.hpp"

namespace hanse::app {

expected<std::vector<trace_step>> describe_steps(const node_parts& n, const std::vector<trace_event>& events) {
  HANSE_TRY(auto names, names_by_identity(n));
  std::map<std::string, std::string> by_short_id; // a step names its peer in this form, at the start of its detail
  for (const auto& [named, name] : names) by_short_id.emplace(to_short_string(named), name);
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
                    .handler = e.handler,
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
