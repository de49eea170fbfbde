#include "hanse/lab/agent/lab_probe.hpp"

#include "hanse/lab/agent/disk_faults.hpp"
#include "hanse/lab/agent/lab_agent.hpp"
#include "hanse/lab/agent/message_faults.hpp"
#include "hanse/lab/agent/sent_meter.hpp"
#include "hanse/lab/world/forgeries.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/runtime_nodes.hpp"

namespace hanse::app {

namespace {

/// Adds what experiments need to the node's counters. Their command keeps the meter alive.
void meter_traffic(node_options& options, const node_parts& n, runtime_backend& backend) {
  const auto meter = std::make_shared<sent_meter>();
  auto tuning = std::make_shared<node_tuning>(*options.tuning);
  tuning->environment.observers.push_back(meter.get());
  options.tuning = std::move(tuning);
  backend.add({serve<counters_request>([meter, &n](const counters_request&) {
    auto counters = counters_of(n);
    counters.advert_bytes = sent_count{meter->advert_bytes()};
    counters.own_messages = sent_count{meter->own_messages()};
    for (const auto& [name, sent] : meter->protocols()) {
      if (!counters.protocols) counters.protocols.emplace();
      (*counters.protocols)[name] = {sent.messages, sent.bytes};
    }
    return counters;
  })});
}

/// Injects a fault for tests and the demo: into the node's messages, into its disk, or as a forgery to another node.
expected<inject_request::reply> inject(const node_parts& n, const node_config& config, const inject_request& r) {
  if (!config.control.testing)
    return error{errc::permission_denied, "this node is not for testing; set \"testing\": true in its configuration"};
  if (r.kind == "messages") return disturb_messages(n, r);
  if (r.kind == "partition") return cut_off_nodes(n, r);
  if (r.kind == "disk") return disturb_disk(r);
  if (r.target.empty()) return error{errc::bad_value, "a forgery needs a \"target\""};
  if (r.kind == "unauthorised_event") {
    HANSE_TRY(const auto topic, resolve_topic(n, r.target));
    HANSE_TRY(const auto report, n.topics->report(topic));
    HANSE_CHECK(test::forge_events(*n.node, report, r.count));
  } else {
    HANSE_TRY(const auto target, resolve(n, r.target));
    HANSE_TRY(const auto claim, r.claim.empty() ? identity{} : resolve(n, r.claim));
    HANSE_CHECK(test::forge_messages(*n.node, target, r.kind, r.count, claim));
  }
  return inject_request::reply{.sent = r.count};
}

class lab_probe final : public node_probe {
public:
  lab_probe(runtime_backend& backend, probe_place place) : backend_(backend), place_(place) {}

  expected<unit> before_start(node_options& options, const node_parts& parts) override {
    const auto& config = backend_.config();
    backend_.add({serve<inject_request>(inject, parts, config)});
    if (config.control.testing && place_ == probe_place::process) {
      auto tuning = std::make_shared<node_tuning>(*options.tuning);
      HANSE_CHECK(allow_message_faults(*tuning, *options.key));
      allow_disk_faults(*tuning);
      options.tuning = std::move(tuning);
    }
    if (config.control.testing || place_ == probe_place::simulation) meter_traffic(options, parts, backend_);
    if (!config.control.has_agent) return ok();
    HANSE_TRY(agent_, lab_agent::make(config, options));
    backend_.commands.insert(serve<agent_request>(&lab_agent::answer, *agent_));
    return ok();
  }

  expected<unit> after_start(node& n) override { return agent_ ? agent_->start(n) : ok(); }

  void before_stop() override {
    if (agent_) agent_->stop();
  }

private:
  runtime_backend& backend_;
  const probe_place place_;
  std::unique_ptr<lab_agent> agent_; ///< null outside of a test cluster
};

} // namespace

std::unique_ptr<node_probe> make_lab_probe(runtime_backend& backend, probe_place place) {
  return std::make_unique<lab_probe>(backend, place);
}

} // namespace hanse::app
