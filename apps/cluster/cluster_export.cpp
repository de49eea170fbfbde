// Writes the nodes of a scenario as manifests for Kubernetes or Compose. Both read JSON, which is YAML. The nodes know
// each other by their names from the start, as the keys are made here.
#include "hanse/apps/cluster/cluster_export.hpp"

#include "hanse/apps/commands/text_file.hpp"
#include "hanse/crypto/keys/key_file.hpp"
#include "hanse/protocols/routing/advert.hpp"

#include <nlohmann/json.hpp>

namespace hanse::app {
namespace {

using nlohmann::json;

/// Writes the node's files and becomes the node. Kubernetes opens all files to the group when it mounts a volume again.
constexpr auto start_script =
    "umask 077; cd /var/lib/hanse && printf %s \"$KEY\" >node.key && mkdir -p data && "
    "chmod -R go= node.key data && printf %s \"$CONFIG\" >config.json && exec hanse node run config.json";

json service_of(const std::string& name, const std::string& image, const json& variables) {
  return {{"image", image},           {"hostname", name},        {"command", {"sh", "-c", start_script}},
          {"environment", variables}, {"restart", "on-failure"}, {"volumes", {name + ":/var/lib/hanse"}}};
}

json stateful_set_of(const std::string& name, const std::string& image, const json& variables) {
  auto environment = json::array();
  for (const auto& [key, value] : variables.items()) environment.push_back({{"name", key}, {"value", value}});
  const json container{{"name", "hanse"},
                       {"image", image},
                       {"imagePullPolicy", "IfNotPresent"},
                       {"command", {"sh", "-c", start_script}},
                       {"env", environment},
                       {"volumeMounts", json::array({{{"name", "data"}, {"mountPath", "/var/lib/hanse"}}})}};
  const json claim{{"metadata", {{"name", "data"}}},
                   {"spec", {{"accessModes", {"ReadWriteOnce"}}, {"resources", {{"requests", {{"storage", "1Gi"}}}}}}}};
  return {{"apiVersion", "apps/v1"},
          {"kind", "StatefulSet"},
          {"metadata", {{"name", name}}},
          {"spec",
           {{"serviceName", "hanse"},
            {"selector", {{"matchLabels", {{"node", name}}}}},
            {"template",
             {{"metadata", {{"labels", {{"app", "hanse"}, {"node", name}}}}},
              {"spec", {{"securityContext", {{"fsGroup", 1000}}}, {"containers", json::array({container})}}}}},
            {"volumeClaimTemplates", json::array({claim})}}}};
}

} // namespace

expected<std::string> export_cluster(const scenario_file& plan, bool for_kubernetes, const std::string& image,
                                     const std::filesystem::path& key_file) {
  system_random random;
  auto tickets = json::array();
  auto items = json::array({{{"apiVersion", "v1"},
                             {"kind", "Service"},
                             {"metadata", {{"name", "hanse"}}},
                             {"spec",
                              {{"clusterIP", "None"}, // names of the pods, without an address of its own
                               {"publishNotReadyAddresses", true},
                               {"selector", {{"app", "hanse"}}}}}}});
  auto services = json::object(), volumes = json::object();
  for (const auto& [name, base] : plan.nodes) {
    if (for_kubernetes && name.find_first_of("._") != name.npos)
      return error{errc::bad_config, "Kubernetes allows neither \".\" nor \"_\" in a name; rename the node " + name};
    const auto key = key_pair::generate(random);
    HANSE_CHECK(write_key_file(key_file, key, std::nullopt, random));
    const auto key_text = read_text_file(key_file, key_file_size_max);
    std::error_code ignored;
    std::filesystem::remove(key_file, ignored);
    if (!key_text) return key_text.error();
    const auto address = "tls://" + name + (for_kubernetes ? "-0.hanse" : "") + ":7480";
    auto config = base;
    config.update(
        {{"key_file", "node.key"}, {"listen", {"tls://0.0.0.0:7480"}}, {"advertise", {address}}, {"peers", tickets}});
    tickets.push_back(to_ticket(sign(node_advert{key.identity(), 1, {{address, 1}}, {}, name}, key)));
    const json variables{
        {"KEY", *key_text}, {"CONFIG", config.dump()}, {"HANSE_SOCKET", "/var/lib/hanse/data/control.sock"}};
    items.push_back(stateful_set_of(name, image, variables));
    services[name] = service_of(name, image, variables);
    volumes[name] = json::object();
  }
  if (for_kubernetes) return json{{"apiVersion", "v1"}, {"kind", "List"}, {"items", items}}.dump(2) + "\n";
  auto text = json{{"services", services}, {"volumes", volumes}}.dump(2) + "\n";
  for (std::size_t at = 0; (at = text.find('$', at)) != text.npos; at += 2) text.insert(at, 1, '$'); // for the shell
  return text;
}

} // namespace hanse::app
