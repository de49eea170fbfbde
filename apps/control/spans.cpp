// See spans.hpp. OTLP's JSON has keys in lowerCamelCase, ids in hexadecimal, enums as numbers, and times as strings.
#include "hanse/control/spans.hpp"

#include "hanse/protocols/routing/internal/trace_context.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

using nlohmann::json;

enum class span_kind : std::uint8_t { internal = 1, server = 2, client = 3, producer = 4, consumer = 5 };
constexpr int span_status_error = 2;

bool is_step_of_answer(const trace_step& step) {
  return step.kind == "reply" || step.kind == "fault" || step.kind == "working";
}

/// Returns the step at which the answer has left the receiver, or has reached the caller, or null.
const trace_step* answer_of_span(const span& s) {
  const auto last = s.is_at_receiver ? &trace_step::kind : &trace_step::event;
  const auto found = std::ranges::find_if(s.steps, [](const auto& it) { return it == "reply" || it == "fault"; }, last);
  return found == s.steps.end() ? nullptr : &*found;
}

/// Returns the step that says why the span has failed, or null.
const trace_step* failed_step_of(const span& s) {
  if (const auto* answer = answer_of_span(s))
    return answer->kind == "reply" || answer->event == "reply" ? nullptr : answer;
  return s.find(&trace_step::event, "deliver") ? nullptr : s.find(&trace_step::event, "drop");
}

span_kind kind_of_span(const span& s) {
  const auto& first = s.steps.front();
  if (first.protocol.empty()) return span_kind::internal; // the events that an engine has reported
  if (first.kind == "one_way") return s.is_at_receiver ? span_kind::consumer : span_kind::producer;
  return s.is_at_receiver ? span_kind::server : span_kind::client;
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

/// The text of an error may quote an argument, so a span has only the error's code.
std::string shared_detail_of(const trace_step& step) {
  const bool is_error = step.kind == "fault" || step.event == "fault" || step.event == "drop";
  return is_error ? step.detail.substr(0, step.detail.find(':')) : step.detail;
}

json otlp_span(const span& s, const std::string& handler) {
  const auto& first = s.steps.front();
  const auto* failed = failed_step_of(s);
  // A late answer or a repeated request does not prolong the caller's span.
  const auto* answer = s.is_at_receiver ? nullptr : answer_of_span(s);
  const auto& last = answer ? *answer : s.steps.back();
  const auto name = first.protocol + (handler.empty() ? "" : ' ' + handler);
  json out{{"traceId", s.trace},
           {"spanId", s.id},
           {"name", name.empty() ? "events" : printable(name)},
           {"kind", std::to_underlying(kind_of_span(s))},
           {"startTimeUnixNano", unix_nano_of(first)},
           {"endTimeUnixNano", unix_nano_of(last)},
           {"attributes", otlp_attributes({{"rpc.system", "hanse"},
                                           {"rpc.service", first.protocol},
                                           {"rpc.method", handler},
                                           {"error.type", failed ? shared_detail_of(*failed) : ""},
                                           {"hanse.node.name", last.node_name},
                                           {"hanse.sender", party_of(first, false)},
                                           {"hanse.receiver", party_of(first, true)}})}};
  if (s.awaits_answer()) out["attributes"].push_back({{"key", "hanse.unanswered"}, {"value", {{"boolValue", true}}}});
  const auto parent = (s.is_at_receiver ? first.sender_span : first.parent_span).value_or("");
  if (!parent.empty()) out["parentSpanId"] = parent;
  for (const auto& step : std::span{&first, &last + 1})
    out["events"].push_back({{"timeUnixNano", unix_nano_of(step)},
                             {"name", printable(step.event)},
                             {"attributes", otlp_attributes({{"hanse.kind", step.kind},
                                                             {"hanse.peer", step.peer_name.value_or("")},
                                                             {"hanse.detail", shared_detail_of(step)}})}});
  if (failed) out["status"] = {{"code", span_status_error}, {"message", printable(shared_detail_of(*failed))}};
  return out;
}

json resource_of(const span& s) {
  const auto* delivery =
      s.find(&trace_step::event, "deliver"); // a message may first reach the node that its engine has left
  const auto& step = delivery ? *delivery : s.steps.front();
  const auto service = party_of(step, s.is_at_receiver);
  // An engine without a name has another identity in each run, and a collector lists every service that it has seen.
  const bool is_nameless = identity::parse(service) && !step.node_name.empty();
  return otlp_attributes({{"service.name", is_nameless ? step.node_name : service},
                          {"service.namespace", step.node_name},
                          {"hanse.node.name", step.node_name},
                          {"hanse.node.id", to_string(step.node)}});
}

} // namespace

const trace_step* span::find(std::string trace_step::* member, std::string_view value) const {
  const auto found = std::ranges::find(steps, value, member);
  return found == steps.end() ? nullptr : &*found;
}

bool span::awaits_answer() const {
  return steps.front().kind == "request" && !answer_of_span(*this) && !failed_step_of(*this);
}

void span_table::add(const std::string& trace, trace_step step) {
  const auto& event = step.event;
  const bool is_arrival = event == "receive" || event == "deliver";
  bool is_at_receiver = is_step_of_answer(step) ? event == "post" || event == "send" : is_arrival;
  if (event == "drop") { // either end may drop a message; it was the receiver if that node has had the message before
    const auto received = by_id_.find({trace, step.receiver_span.value_or("")});
    is_at_receiver =
        received != by_id_.end() && std::ranges::contains(received->second->steps, step.node, &trace_step::node);
  }
  const std::pair id{trace, (is_at_receiver ? step.receiver_span : step.sender_span).value_or("")};
  if (const auto known = by_id_.find(id); known != by_id_.end()) return known->second->steps.push_back(std::move(step));
  if (id.second.empty() || is_step_of_answer(step) || event == "send" || event == "fault") return;
  by_id_[id] = &spans_.emplace_back(span{trace, id.second, is_at_receiver, {std::move(step)}});
}

std::vector<span> span_table::take(const std::function<bool(const span&)>& is_due) {
  std::vector<span> due;
  std::erase_if(spans_, [&](span& s) {
    if (!is_due(s)) return false;
    by_id_.erase({s.trace, s.id});
    due.push_back(std::move(s));
    return true;
  });
  return due;
}

json otlp_of(const std::vector<span>& spans) {
  std::map<std::optional<std::string>, std::string> handlers; // of messages; only a receiver's node knows them
  for (const auto& s : spans)
    for (const auto& step : s.steps)
      if (!step.handler.empty()) handlers[step.sender_span] = step.handler;
  std::map<json, json> by_resource;
  for (const auto& s : spans)
    by_resource[resource_of(s)].push_back(otlp_span(s, handlers[s.steps.front().sender_span]));
  auto resources = json::array();
  for (const auto& [attributes, own] : by_resource) {
    const json scope{{"scope", {{"name", "hanse"}}}, {"spans", own}};
    resources.push_back({{"resource", {{"attributes", attributes}}}, {"scopeSpans", json::array({scope})}});
  }
  return {{"resourceSpans", resources}};
}

std::optional<trace_parent> parse_traceparent(std::string_view text) {
  constexpr std::string_view form = "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";
  const auto fits = [](char wanted, char c) {
    return (wanted == 'x' ? std::string_view{"0123456789abcdef"} : "-").contains(c);
  };
  if (!std::ranges::equal(form, text.substr(0, form.size()), fits) || text.starts_with("ff")) return std::nullopt;
  // A later version may add fields.
  if (text.size() > form.size() && (text.starts_with("00") || text[form.size()] != '-')) return std::nullopt;
  const trace_parent parent{*parse_trace_id(text.substr(3, 32)), internal::span_in(*from_hex(text.substr(36, 16))),
                            (internal::span_in(*from_hex(text.substr(53, 2))) & 1) != 0};
  return parent.trace && parent.span != 0 ? std::optional{parent} : std::nullopt;
}

} // namespace hanse::app
