// See engine_metrics.hpp.
#include "hanse/node/life/engine_metrics.hpp"

#include "hanse/text/text_table.hpp"

#include <format>

namespace hanse::app {
namespace {

/// The samples of one metric, which must stand together.
struct metric_family {
  std::string_view name, type, help;
  std::string samples = {};

  void add(std::string_view labels, auto value, std::string_view suffix = {}) {
    samples += std::format("{}{}{{{}}} {}\n", name, suffix, labels, value);
  }
};

double in_seconds(std::uint64_t us) {
  return static_cast<double>(us) / 1e6;
}

} // namespace

std::string metric_label(const char* name, const std::string& value) {
  std::string text = std::string{name} + "=\"";
  for (const char c : printable(value)) text += c == '"' || c == '\\' ? std::string{'\\', c} : std::string{c};
  return text + '"';
}

std::string engine_metrics(const std::string& node, const engine_figures_request::reply& figures) {
  metric_family calls{"hanse_engine_calls_total", "counter", "Messages that an engine has got, by handler."};
  metric_family outcomes{"hanse_engine_outcomes_total", "counter", "Calls that have ended, by handler and outcome."};
  metric_family latency{"hanse_engine_call_seconds", "histogram", "The time from a call's arrival to its outcome."};
  metric_family mailbox{"hanse_engine_mailbox_messages", "gauge", "Messages that an engine has not finished."};
  metric_family outbox{"hanse_engine_outbox_messages", "gauge", "Messages that a durable engine has not delivered."};
  metric_family workflows{"hanse_engine_waiting_workflows", "gauge", "Workflows that wait for durable calls."};
  const auto& bounds = figures.latency_bounds_us;
  for (const auto& e : figures.engines) {
    const auto of_engine =
        metric_label("node", node) + ',' + metric_label("engine", e.name.empty() ? to_short_string(e.id) : e.name);
    mailbox.add(of_engine, e.mailbox);
    if (e.outbox) outbox.add(of_engine, *e.outbox);
    if (e.workflows) workflows.add(of_engine, *e.workflows);
    for (const auto& h : e.handlers) {
      const auto labels = of_engine + ',' + metric_label("handler", h.name);
      calls.add(labels, h.calls);
      for (const auto& [outcome, count] : {std::pair{"answered", h.answered},
                                           {"failed", h.failed},
                                           {"unhandled", h.unhandled},
                                           {"in_doubt", h.in_doubt}})
        outcomes.add(std::format("{},outcome=\"{}\"", labels, outcome), count);
      std::uint64_t sum = 0;
      for (std::size_t i = 0; i < h.latencies.size(); ++i) {
        const auto bound = i < bounds.size() ? std::format("{}", in_seconds(bounds[i])) : "+Inf";
        latency.add(std::format("{},le=\"{}\"", labels, bound), sum += h.latencies[i], "_bucket");
      }
      latency.add(labels, in_seconds(h.latency_sum_us), "_sum");
      latency.add(labels, sum, "_count");
    }
  }
  std::string text;
  for (const auto* family : {&calls, &outcomes, &latency, &mailbox, &outbox, &workflows})
    if (!family->samples.empty())
      text +=
          std::format("# HELP {0} {1}\n# TYPE {0} {2}\n{3}", family->name, family->help, family->type, family->samples);
  return text;
}

} // namespace hanse::app
