#include "hanse/lab/agent/lab_probe.hpp"

#include "hanse/lab/agent/disk_faults.hpp"
#include "hanse/lab/agent/lab_agent.hpp"
#include "hanse/lab/agent/message_faults.hpp"
#include "hanse/lab/agent/sent_meter.hpp"
#include "hanse/lab/world/forgeries.hpp"
#include "hanse/node/commands/names.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

/// Adds what experiments need to the answer of the command "counters", which keeps the meter alive.
void meter_traffic(node_options& options, control_backend& backend) {
  const auto meter = std::make_shared<sent_meter>();
  auto tuning = std::make_shared<node_tuning>(*options.tuning);
  tuning->environment.observers.push_back(meter.get());
  options.tuning = std::move(tuning);
  auto& answer = backend.commands.at("counters").answer;
  answer = [meter, plain = answer](control_request& request) {
    auto counters = plain(request);
    if (!counters) return counters;
    (*counters)["advert_bytes"]["sent"] = meter->advert_bytes();
    (*counters)["own_messages"]["sent"] = meter->own_messages();
    for (const auto& [name, sent] : meter->protocols())
      (*counters)["protocols"][name] = {{"messages", sent.messages}, {"bytes", sent.bytes}};
    return counters;
  };
}

/// Injects a fault for tests and the demo: into the node's messages, into its disk, or as a forgery to another node.
control_result inject(const node_parts& n, const node_config& config, control_request& r) {
  const auto kind = r.in.required_choice(
      "kind", {"broken_signature", "replay", "impostor", "unauthorised_event", "messages", "partition", "disk"});
  const bool disturbs = kind == "messages" || kind == "partition" || kind == "disk";
  if (disturbs && config.control.testing)
    return kind == "messages" ? disturb_messages(n, r) : kind == "disk" ? disturb_disk(r) : cut_off_nodes(n, r);
  const auto to = r.in.required_text("target"), claimed = r.in.text("claim");
  const auto count = r.in.count("count", 1, 100'000, 1);
  if (!disturbs) HANSE_CHECK(r.check());
  if (!config.control.testing)
    return error{errc::permission_denied, "this node is not for testing; set \"testing\": true in its configuration"};
  if (kind == "unauthorised_event") {
    HANSE_TRY(const auto topic, resolve_topic(n, to));
    HANSE_TRY(const auto report, n.topics->report(topic));
    HANSE_CHECK(test::forge_events(*n.node, report, count));
    return json{{"sent", count}};
  }
  HANSE_TRY(const auto target, resolve(n, to));
  HANSE_TRY(const auto claim, claimed.empty() ? identity{} : resolve(n, claimed));
  HANSE_CHECK(test::forge_messages(*n.node, target, kind, count, claim));
  return json{{"sent", count}};
}

class lab_probe final : public node_probe {
public:
  lab_probe(runtime_backend& backend, probe_place place) : backend_(backend), place_(place) {}

  expected<unit> before_start(node_options& options, const node_parts& parts) override {
    const auto& config = backend_.config();
    backend_.add({{"inject", command_of(inject, parts, config)}});
    if (config.control.testing && place_ == probe_place::process) {
      auto tuning = std::make_shared<node_tuning>(*options.tuning);
      HANSE_CHECK(allow_message_faults(*tuning, *options.key));
      allow_disk_faults(*tuning);
      options.tuning = std::move(tuning);
    }
    if (config.control.testing || place_ == probe_place::simulation) meter_traffic(options, backend_);
    if (!config.control.has_agent) return ok();
    HANSE_TRY(agent_, lab_agent::make(config, options));
    backend_.commands["agent"].answer = [this](control_request& r) { return agent_->answer(r); };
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
