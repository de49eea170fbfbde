#include "hanse/node/life/runtime_health.hpp"

#include "hanse/node/http/http_server.hpp"
#include "hanse/node/life/engine_metrics.hpp"
#include "hanse/text/text_table.hpp"

#include <caf/actor_system.hpp>
#include <caf/telemetry/collector/prometheus.hpp>
#include <caf/telemetry/metric_registry.hpp>

#include <fstream>
#include <set>
#include <sys/resource.h>
#include <unistd.h>

namespace hanse::app {

namespace {

constexpr std::chrono::seconds scrape_wait{3}; // for findings; less: a slow examination shows one scrape later
constexpr std::chrono::milliseconds readiness_wait{500}; // likewise; Kubernetes waits a second for a probe

/// Processor time and memory of this process, under the names that Prometheus' own clients use.
std::string process_metrics() {
  rusage used{};
  ::getrusage(RUSAGE_SELF, &used);
  const auto seconds = [](const timeval& t) { return static_cast<double>(t.tv_sec) + 1e-6 * double(t.tv_usec); };
  std::uint64_t pages = 0, resident_pages = 0;
  std::ifstream{"/proc/self/statm"} >> pages >> resident_pages;
  return "# HELP process_cpu_seconds_total Processor time of the process, in seconds.\n"
         "# TYPE process_cpu_seconds_total counter\nprocess_cpu_seconds_total " +
         std::to_string(seconds(used.ru_utime) + seconds(used.ru_stime)) +
         "\n# HELP process_resident_memory_bytes Resident memory of the process, in bytes."
         "\n# TYPE process_resident_memory_bytes gauge\nprocess_resident_memory_bytes " +
         std::to_string(resident_pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE))) + "\n";
}

/// CAF ends the name of a gauge in "_total", which Prometheus keeps for counters.
std::string with_valid_names(std::string text) {
  constexpr std::string_view gauge = "caf_system_queued_messages", suffix = "_total";
  for (std::size_t at = 0; (at = text.find(gauge, at)) != text.npos;)
    if (text.compare(at += gauge.size(), suffix.size(), suffix) == 0) text.erase(at, suffix.size());
  return text;
}

/// Returns a sample for each value that the label "node" has in other metrics: findings have the name, and the rest the
/// short identity. A new label on those metrics would change the results of queries that say `without` or `ignoring`.
std::string info_metric(const std::string& name, const identity& self) {
  std::string text = "# HELP hanse_node_info The name and identity of the node, for each value of the label node.\n"
                     "# TYPE hanse_node_info gauge\n";
  for (const auto& node : std::set{name, to_short_string(self)})
    text += "hanse_node_info{" + metric_label("node", node) + ',' + metric_label("node_name", name) + ',' +
            metric_label("node_id", to_string(self)) + "} 1\n";
  return text;
}

/// Returns a sample for each fault and hint, and one for each number of a finding.
std::string finding_metrics(const std::string& node, const node_findings& findings) {
  std::map<std::string, std::map<std::string, std::string>> gauges; // values by name and labels
  for (const auto& f : findings) {
    auto labels = metric_label("node", node);
    const auto add_label = [&labels](const char* name, const std::string& value) {
      if (!value.empty()) labels += ',' + metric_label(name, value);
    };
    add_label("subject", f.subject);
    if (f.gauges)
      for (const auto& [name, value] : *f.gauges) gauges[name][labels] = value.dump();
    add_label("about", f.about);
    add_label("level", f.level);
    add_label("advice", f.advice);
    if (!f.ok || f.level == "hint") gauges["hanse_finding"][labels] = "1";
  }
  std::string text;
  for (const auto& [name, samples] : gauges) {
    text +=
        "# HELP " + name + " From hanse node doctor; see docs/reference/monitoring.md.\n# TYPE " + name + " gauge\n";
    for (const auto& [labels, value] : samples) text += name + '{' + labels + "} " + value + '\n';
  }
  return text;
}

http_response verdict(const std::string& problem, const char* all_is_well) {
  return problem.empty() ? http_response{200, all_is_well, "text/plain"}
                         : http_response{503, problem + '\n', "text/plain"};
}

struct health_pages {
  http_response operator()(const http_request& request) const {
    const auto path = request.method == "GET" ? request.path() : "";
    if (path == "/metrics") return {200, metrics(), "text/plain; version=0.0.4"};
    if (path == "/healthz")
      return verdict(life.has_failed() ? "the node has failed; its log says why" : silence(), "ok\n");
    if (path == "/readyz") return verdict(why_not_ready(), "ready\n");
    return {404, "a node answers GET at /metrics, /healthz and /readyz\n", "text/plain"};
  }

  std::string metrics() const {
    caf::telemetry::collector::prometheus collector;
    const auto text = collector.collect_from(system.metrics());
    const auto found = life.is_ready() ? finding_metrics(name, findings.get(scrape_wait)) +
                                             engine_metrics(name, findings.figures(scrape_wait))
                                       : "";
    return with_valid_names({text.begin(), text.end()}) + process_metrics() + info_metric(name, self) + found;
  }

  std::string silence() const { return life.is_ready() && !findings.is_answering() ? "the node does not answer" : ""; }

  std::string why_not_ready() const {
    if (const auto why = mirror.why_commits_wait(); !why.empty()) return "commits wait for the mirror: " + why;
    if (!life.is_ready()) return "the node is starting or stopping";
    if (auto why = silence(); !why.empty()) return why;
    for (const auto& f : findings.get(readiness_wait))
      if (f.gauges && f.gauges->contains(absent_program_gauge)) return f.says;
    return {};
  }

  std::string name;
  identity self;
  caf::actor_system& system;
  const node_life& life;
  recent_findings& findings;
  const mirror_status& mirror;
};

} // namespace

expected<std::shared_ptr<void>> serve_health(const node_config& config, caf::actor_system& system,
                                             const node_life& life, recent_findings& findings,
                                             const mirror_status& mirror, const identity& self) {
  auto server = listen_for_http({.host = config.metrics.address,
                                 .port = config.metrics.port,
                                 .advice = "choose another one in the configuration",
                                 .keeps_connections = false}, // idle ones would take the places of health checks
                                {health_pages{config.name, self, system, life, findings, mirror}});
  if (!server) return error{server.code(), "metrics: " + server.error().detail};
  return std::shared_ptr<void>{*std::move(server)};
}

} // namespace hanse::app
