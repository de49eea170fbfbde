// Writes the nodes of a scenario as manifests for Kubernetes or Compose. Both read JSON, which is YAML. The nodes know
// each other by their names from the start, as the keys are made here.
#include "hanse/lab/files/cluster_export.hpp"

#include "hanse/crypto/keys/key_file.hpp"
#include "hanse/lab/files/engine_program.hpp"
#include "hanse/node/config/node_config.hpp"
#include "hanse/protocols/routing/advert.hpp"
#include "hanse/text/text_file.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>

namespace hanse::app {
namespace {

using nlohmann::json;

/// Writes the node's files and becomes the node. Kubernetes opens all files to the group when it mounts a volume again.
constexpr auto start_script =
    "umask 077; cd /var/lib/hanse && printf %s \"$KEY\" >node.key && mkdir -p data && "
    "chmod -R go= node.key data && printf %s \"$CONFIG\" >config.json && exec hanse node run config.json";

/// How long a container's node may take to deliver its last messages. Neither platform can wait without a limit.
constexpr int container_stop_s = 3600;

/// A pod's label has the name of its set and a hash, and at most 63 characters.
constexpr std::size_t kubernetes_name_max = 52;

/// Succeeds while the node answers at its control socket, which opens when its engines run.
json health_command() {
  return json::array({"hanse", "node", "status"});
}

/// Returns the bytes that a node may store: its quotas for content, and a gibibyte for everything else.
std::uint64_t storage_for(const node_config& config) {
  auto total = (std::uint64_t{1} << 30) + config.blocks.quota_bytes * std::max<std::size_t>(1, config.domains.size());
  for (const auto& [domain, quota] : config.blocks.quotas) total += quota;
  return total;
}

/// Returns a problem if a configuration has a program or a variable that needs the runner of a scenario.
expected<unit> fill_for_export(json& config, const std::string& node) {
  if (const auto programs = take_programs(config); !programs.empty())
    return error{errc::bad_config, node + ": the engine \"" + programs.front().name +
                                       "\" is a program, which only `hanse cluster run` starts"};
  expected<unit> filled = ok();
  fill_variables(config, [&](const std::string& name, const std::string& path) -> std::optional<json> {
    if (name == "$") return name;
    filled = error{errc::bad_config, node + ": " + path + ": ${" + name + "} has a value only in `hanse cluster run`"};
    return {};
  });
  return filled;
}

json service_of(const std::string& name, const std::string& image, const json& variables) {
  auto test = health_command();
  test.insert(test.begin(), "CMD");
  // In the short form "a:/var/lib/hanse", a name of one letter would be a drive of Windows.
  const json volume{{"type", "volume"}, {"source", name}, {"target", "/var/lib/hanse"}};
  return {{"image", image},
          {"hostname", name},
          // "on-failure" has no exceptions, and a node that was told to stop must stay down.
          {"command", {"sh", "-c", std::string{start_script} + " --loss-status 0"}},
          {"stop_grace_period", std::to_string(container_stop_s) + 's'},
          {"environment", variables},
          {"healthcheck", {{"test", test}, {"interval", "10s"}, {"timeout", "15s"}}},
          {"restart", "on-failure"},
          {"volumes", json::array({volume})}};
}

json probe_of(int period_s, int failures) {
  return {{"exec", {{"command", health_command()}}},
          {"periodSeconds", period_s},
          {"timeoutSeconds", 15},
          {"failureThreshold", failures}};
}

json stateful_set_of(const std::string& name, const std::string& image, const json& variables, std::uint64_t bytes) {
  const auto storage = std::to_string((bytes + (1 << 30) - 1) >> 30) + "Gi";
  auto environment = json::array();
  for (const auto& [key, value] : variables.items()) environment.push_back({{"name", key}, {"value", value}});
  const json container{{"name", "hanse"},
                       {"image", image},
                       {"imagePullPolicy", "IfNotPresent"},
                       {"command", {"sh", "-c", start_script}},
                       {"env", environment},
                       {"startupProbe", probe_of(2, 300)},
                       {"readinessProbe", probe_of(10, 1)},
                       {"livenessProbe", probe_of(20, 3)},
                       {"volumeMounts", json::array({{{"name", "data"}, {"mountPath", "/var/lib/hanse"}}})}};
  const json claim{
      {"metadata", {{"name", "data"}}},
      {"spec", {{"accessModes", {"ReadWriteOnce"}}, {"resources", {{"requests", {{"storage", storage}}}}}}}};
  return {{"apiVersion", "apps/v1"},
          {"kind", "StatefulSet"},
          {"metadata", {{"name", name}}},
          {"spec",
           {{"serviceName", "hanse"},
            {"selector", {{"matchLabels", {{"node", name}}}}},
            {"template",
             {{"metadata", {{"labels", {{"app", "hanse"}, {"node", name}}}}},
              {"spec",
               {{"securityContext", {{"fsGroup", 1000}}},
                {"terminationGracePeriodSeconds", container_stop_s},
                {"containers", json::array({container})}}}}},
            {"volumeClaimTemplates", json::array({claim})}}}};
}

} // namespace

expected<std::string> export_cluster(const scenario_file& plan, bool for_kubernetes, const std::string& image,
                                     const std::filesystem::path& key_file) {
  if (image.empty() || !std::ranges::all_of(image, [](char c) { return c > ' ' && c < 0x7f && c != '$'; }))
    return error{errc::bad_value, "\"" + image + "\" is not the name of an image, such as example.org/hanse:1"};
  system_random random;
  const auto address_of = [for_kubernetes](const std::string& name) {
    return "tls://" + name + (for_kubernetes ? "-0.hanse" : "") + ":7480";
  };
  std::map<std::string, key_pair> keys;
  std::map<std::string, std::string> tickets;
  for (const auto& [name, base] : plan.nodes) {
    const auto& key = keys.emplace(name, key_pair::generate(random)).first->second;
    tickets[name] = to_ticket(sign(node_advert{key.identity(), 1, {{address_of(name), 1}}, {}, name}, key));
  }
  auto items = json::array({{{"apiVersion", "v1"},
                             {"kind", "Service"},
                             {"metadata", {{"name", "hanse"}}},
                             {"spec",
                              {{"clusterIP", "None"}, // names of the pods, without an address of its own
                               {"publishNotReadyAddresses", true},
                               {"selector", {{"app", "hanse"}}}}}}});
  auto services = json::object(), volumes = json::object();
  for (const auto& [name, base] : plan.nodes) {
    if (for_kubernetes &&
        (name.find_first_of("._") != name.npos || name.ends_with('-') || name.size() > kubernetes_name_max))
      return error{
          errc::bad_config,
          "Kubernetes allows names of at most 52 of a-z, 0-9 and \"-\", which do not end in \"-\"; rename the node " +
              name};
    auto config = *base;
    HANSE_CHECK(fill_for_export(config, name));
    HANSE_TRY(const auto settings, parse_node_config(to_line(config), "config.json"));
    const auto& key = keys.at(name);
    HANSE_CHECK(write_key_file(key_file, key, std::nullopt, random));
    const auto key_text = read_text_file(key_file, key_file_size_max);
    std::error_code ignored;
    std::filesystem::remove(key_file, ignored);
    if (!key_text) return key_text.error();
    auto peers = json::array(); // all others, because an engine admits only the nodes that its node knows
    for (const auto& [other, ticket] : tickets)
      if (other != name) peers.push_back(ticket);
    config.update({{"key_file", "node.key"},
                   {"control_socket", "data/control.sock"},
                   {"listen", {"tls://0.0.0.0:7480"}},
                   {"advertise", {address_of(name)}},
                   {"peers", peers}});
    const auto ascii = config.dump(-1, ' ', true); // YAML forbids some characters that JSON allows
    const json variables{{"KEY", *key_text}, {"CONFIG", ascii}, {"HANSE_SOCKET", "/var/lib/hanse/data/control.sock"}};
    items.push_back(stateful_set_of(name, image, variables, storage_for(settings)));
    services[name] = service_of(name, image, variables);
    volumes[name] = json::object();
  }
  const auto manifest = for_kubernetes ? json{{"apiVersion", "v1"}, {"kind", "List"}, {"items", items}}
                                       : json{{"services", services}, {"volumes", volumes}};
  auto text = manifest.dump(2) + "\n";
  // Compose would replace $NAME, and Kubernetes $(NAME). Both read $$ as $.
  for (std::size_t at = 0; (at = text.find('$', at)) != text.npos; at += 2) text.insert(at, 1, '$');
  return text;
}

} // namespace hanse::app
