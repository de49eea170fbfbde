// See otlp.hpp. OTLP's JSON has keys in lowerCamelCase, ids in hexadecimal, enums as numbers, and times as strings.
#include "hanse/cli/watch/otlp.hpp"

#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <map>

namespace hanse::app {
namespace {

using nlohmann::json;

enum class span_kind : std::uint8_t { internal = 1, server = 2, client = 3, producer = 4, consumer = 5 };
constexpr int span_status_error = 2;

/// What has happened to one message and its answer, at its sender or at its receiver.
struct span_steps {
  bool is_at_receiver = false;
  std::vector<const trace_step*> steps; ///< in the order of time

  const trace_step* find(const auto& member, const auto& value) const {
    const auto found = std::ranges::find_if(steps, [&](const trace_step* s) { return s->*member == value; });
    return found == steps.end() ? nullptr : *found;
  }
};

bool is_step_of_answer(const trace_step& step) {
  return step.kind == "reply" || step.kind == "fault" || step.kind == "working";
}

/// Either end may drop a message. It was the receiver if that node has had the message before.
bool is_step_at_receiver(const trace_step& step, const std::map<std::string, span_steps>& spans) {
  const auto& event = step.event;
  if (event == "drop") {
    const auto received = spans.find(step.receiver_span.value_or(""));
    return received != spans.end() && received->second.find(&trace_step::node, step.node);
  }
  return is_step_of_answer(step) ? event == "post" || event == "send" : event == "receive" || event == "deliver";
}

/// Returns the step that says why the span has failed, or null.
const trace_step* failed_step_of(const span_steps& span) {
  const auto last = span.is_at_receiver ? &trace_step::kind : &trace_step::event;
  if (span.find(last, "reply")) return nullptr;
  if (const auto* fault = span.find(last, "fault")) return fault;
  return span.find(&trace_step::event, "deliver") ? nullptr : span.find(&trace_step::event, "drop");
}

span_kind kind_of_span(const span_steps& span) {
  if (span.find(&trace_step::protocol, "")) return span_kind::internal; // the events that an engine has reported
  if (span.find(&trace_step::kind, "one_way")) return span.is_at_receiver ? span_kind::consumer : span_kind::producer;
  return span.is_at_receiver ? span_kind::server : span_kind::client;
}

/// Leaves out the attributes that have no value.
json otlp_attributes(std::initializer_list<std::pair<const char*, std::string>> all) {
  auto list = json::array();
  for (const auto& [key, value] : all)
    if (!value.empty()) list.push_back({{"key", key}, {"value", {{"stringValue", printable(value)}}}});
  return list;
}

std::string unix_nano_of(const trace_step& step) {
  return std::to_string(step.time_us * 1000);
}

/// Returns the name of the message's sender or receiver, or else its identity.
std::string party_of(const trace_step& step, bool is_receiver) {
  const bool is_destination = is_receiver != is_step_of_answer(step);
  const auto& name = is_destination ? step.destination_name : step.source_name;
  return name.empty() ? to_string(is_destination ? step.destination : step.source) : name;
}

json otlp_span(const std::string& trace, const std::string& id, const span_steps& span) {
  const auto& first = *span.steps.front();
  json out{{"traceId", trace},
           {"spanId", id},
           {"name", first.protocol.empty() ? "events" : printable(first.protocol)},
           {"kind", static_cast<int>(kind_of_span(span))},
           {"startTimeUnixNano", unix_nano_of(first)},
           {"endTimeUnixNano", unix_nano_of(*span.steps.back())},
           {"attributes",
            otlp_attributes({{"hanse.sender", party_of(first, false)}, {"hanse.receiver", party_of(first, true)}})}};
  const bool is_answered = span.find(&trace_step::kind, "reply") || span.find(&trace_step::kind, "fault") ||
                           span.find(&trace_step::event, "reply") || span.find(&trace_step::event, "fault");
  if (span.find(&trace_step::kind, "request") && !is_answered) // it has timed out, or is still open
    out["attributes"].push_back({{"key", "hanse.unanswered"}, {"value", {{"boolValue", true}}}});
  const auto parent = (span.is_at_receiver ? first.sender_span : first.parent_span).value_or("");
  if (!parent.empty()) out["parentSpanId"] = parent;
  for (const auto* step : span.steps)
    out["events"].push_back({{"timeUnixNano", unix_nano_of(*step)},
                             {"name", printable(step->event)},
                             {"attributes", otlp_attributes({{"hanse.kind", step->kind},
                                                             {"hanse.peer", step->peer_name.value_or("")},
                                                             {"hanse.detail", step->detail}})}});
  if (const auto* failed = failed_step_of(span))
    out["status"] = {{"code", span_status_error}, {"message", printable(failed->detail)}};
  return out;
}

} // namespace

json otlp_of(const std::string& trace, const std::vector<trace_step>& steps) {
  std::map<std::string, span_steps> spans;
  std::vector<std::string> in_order;
  for (const auto& step : steps) {
    const bool is_at_receiver = is_step_at_receiver(step, spans);
    const auto id = (is_at_receiver ? step.receiver_span : step.sender_span).value_or("");
    if (id.empty()) continue;
    const auto [span, is_new] = spans.try_emplace(id, span_steps{is_at_receiver, {}});
    span->second.steps.push_back(&step);
    if (is_new) in_order.push_back(id);
  }

  std::map<json, json> by_resource;
  for (const auto& id : in_order) {
    const auto& span = spans.at(id);
    const auto* delivery =
        span.find(&trace_step::event, "deliver"); // a message may first reach the node that its engine has left
    const auto& step = delivery ? *delivery : *span.steps.front();
    const auto resource = otlp_attributes({{"service.name", party_of(step, span.is_at_receiver)},
                                           {"hanse.node.name", step.node_name},
                                           {"hanse.node.id", to_string(step.node)}});
    by_resource[resource].push_back(otlp_span(trace, id, span));
  }

  auto resources = json::array();
  for (const auto& [attributes, own] : by_resource) {
    const json scope{{"scope", {{"name", "hanse"}}}, {"spans", own}};
    resources.push_back({{"resource", {{"attributes", attributes}}}, {"scopeSpans", json::array({scope})}});
  }
  return {{"resourceSpans", resources}};
}

} // namespace hanse::app
