#include "hanse/node/config/node_config.hpp"

#include "hanse/actors/base/node_limits.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/domains/config/invitation.hpp"
#include "hanse/node/config/access_config.hpp"
#include "hanse/node/config/migrations/old_config.hpp"
#include "hanse/node/config/migrations/relayed_messages.hpp"
#include "hanse/node/config/stack_entry.hpp"
#include "hanse/protocols/routing/advert.hpp"
#include "hanse/text/json/object_reader.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/transport/carriers/spool.hpp"
#include "hanse/transport/pool/address.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t name_size_max = 64; // bytes, as in the adverts
constexpr std::size_t engines_max = 1024;
constexpr std::size_t plugins_max = 64;
constexpr std::size_t domains_max = 64;

std::string bracket(const std::string& key, std::size_t index) {
  return key + "[" + std::to_string(index) + "]";
}

fs::path resolve(const std::string& text, const fs::path& base) {
  if (text.empty()) return {};
  const fs::path path = is_in_folder_named_tilde(text, base) ? text : expand_home(text);
  return path.is_absolute() ? path : (base / path).lexically_normal();
}

/// Whether a plug-in may bring the transport of this scheme. The node checks that when it has loaded them.
bool may_come_from_plugin(const node_config& config, const std::string& scheme) {
  return !config.plugins.empty() && !find_transport(scheme);
}

void check_addresses(object_reader& in, const std::string& key, const std::vector<std::string>& addresses,
                     const node_config& config) {
  if (addresses.size() > advert_addresses_max)
    in.problem(key, "expected at most " + std::to_string(advert_addresses_max) + " addresses, found " +
                        std::to_string(addresses.size()));
  for (std::size_t i = 0; i < addresses.size(); ++i) {
    auto address = parse_transport_address(addresses[i]);
    if (!address)
      in.problem(bracket(key, i), "expected an address like \"tls://0.0.0.0:7480\": " + to_string(address.error()));
    else if (std::ranges::find(config.schemes, address->scheme) == config.schemes.end() &&
             (in.find("schemes") || !may_come_from_plugin(config, address->scheme)))
      in.problem(bracket(key, i), "the transport \"" + address->scheme + "\" is not among the allowed schemes");
    else if (key == "advertise" && address->scheme == "spool")
      in.problem(bracket(key, i),
                 "other nodes cannot use a directory; this node advertises by itself that it accepts bundles");
    else if (key == "advertise" && address->form == address_form::host_port && address->port == 0)
      in.problem(bracket(key, i), "port 0 cannot be dialled; expected the port that others see");
  }
}

void read_schemes(object_reader& in, node_config& config) {
  auto& schemes = config.schemes;
  if (in.find("schemes")) schemes = in.texts("schemes");
  std::string built_in;
  for (const auto& traits : builtin_transports()) built_in += std::string{traits.scheme} + ", ";
  for (std::size_t i = 0; i < schemes.size(); ++i)
    if (!find_transport(schemes[i]) && !may_come_from_plugin(config, schemes[i]))
      in.problem(bracket("schemes", i),
                 "expected " + built_in + "or the scheme of a plug-in, found \"" + schemes[i] + "\"");
}

/// A mistyped identity is no name.
bool is_domain_name(std::string_view text) {
  return !text.empty() && !text.starts_with("hk1") && !text.starts_with("hg1") && !identity::parse(text);
}

/// Reads the list of nodes at `key`.
std::vector<identity> read_nodes(object_reader& in, const std::string& key) {
  std::vector<identity> list;
  const auto texts = in.texts(key);
  for (std::size_t i = 0; i < texts.size(); ++i)
    if (auto id = identity::parse(texts[i]); id && id->kind() == identity_kind::individual)
      list.push_back(*id);
    else
      in.problem(bracket(key, i), "expected the identity of a node (hk1…), found \"" + texts[i] + "\"");
  return list;
}

void read_trust(object_reader& in, std::map<identity, std::uint8_t>& trust) {
  in.object("trust", [&](object_reader& o) {
    for (const auto& who : o.keys()) {
      const auto value = o.number(who, 0, UINT8_MAX, 0);
      if (const auto id = identity::parse(who))
        trust[*id] = static_cast<std::uint8_t>(value);
      else
        o.problem(who, "expected an identity (hk1… or hg1…) as the key: " + to_string(id.error()));
    }
  });
}

std::vector<fs::path> read_plugins(object_reader& in, const fs::path& base) {
  auto texts = in.texts("plugins");
  if (texts.size() > plugins_max) in.problem("plugins", "more than " + std::to_string(plugins_max) + " plug-ins");
  std::vector<fs::path> files;
  for (std::size_t i = 0; i < texts.size(); ++i) {
    files.push_back(resolve(texts[i], base));
    if (texts[i].empty()) in.problem(bracket("plugins", i), "expected the path of a plug-in (a .so file), found \"\"");
  }
  return files;
}

std::map<std::string, identity> read_identities(object_reader& in, const std::string& key) {
  std::map<std::string, std::string> texts;
  in.texts_by_key(key, texts);
  std::map<std::string, identity> by_name;
  for (const auto& [name, text] : texts) {
    if (const auto id = identity::parse(text))
      by_name.emplace(name, *id);
    else
      in.problem(key, name + ": expected the identity of an engine (hk1…), found \"" + text + '"');
  }
  return by_name;
}

void read_engines(object_reader& in, node_config& config, const fs::path& base) {
  auto& engines = config.engines;
  in.each("engines", [&](object_reader& e) {
    engine_config engine;
    read_engine_settings(e, engine);
    engine.access = read_access_rules(e, [&engine](const std::string& domain) -> expected<identity> {
      if (!is_domain_name(domain)) return identity::parse(domain);
      const auto stand_in = identity::trusted(identity_kind::composite, blake2b_256(as_byte_view(domain)).bytes);
      engine.callers_named.emplace(stand_in, domain);
      return stand_in;
    });
    engine.key_file = resolve(e.text("key_file"), base);
    const auto serves = e.texts("serves");
    for (std::size_t i = 0; i < serves.size(); ++i)
      if (is_domain_name(serves[i]))
        engine.serves_named.push_back(serves[i]);
      else if (const auto id = identity::parse(serves[i]))
        engine.serves.push_back(*id);
      else
        e.problem(bracket("serves", i), "expected the name or the identity of a domain, found \"" + serves[i] + '"');
    if (std::ranges::contains(engines, engine.name, &engine_config::name))
      e.problem("name", "another engine is called \"" + engine.name + "\" already");
    engines.push_back(std::move(engine));
  });
  if (engines.size() > engines_max) in.problem("engines", "more than " + std::to_string(engines_max) + " engines");
  in.each("programs", [&](object_reader& p) {
    auto& program = config.programs.emplace_back(p.name("name"), p.protocol("protocol"));
    program.peers = read_identities(p, "peers");
    if (program.peers.contains(config.name)) program.id = program.peers.at(config.name);
  });
}

/// The node does not start the programs of a stack.
void read_stack(object_reader& in, node_config& config, const fs::path& base) {
  stack_members members;
  in.require("members", R"(the identities of the engines, as in {"NODE": {"ENGINE": "hk1…"}})");
  in.object("members", [&](object_reader& m) {
    for (const auto& node : m.keys()) members[node] = read_identities(m, node);
    if (!members.contains(config.name)) in.problem("members", "this node, \"" + config.name + "\", is not among them");
  });
  auto settings = read_stack_entry(in, {base}, [&](const std::string& engine) {
    const auto peers = peers_in(members, engine);
    if (!peers) in.problem("members", peers.error().detail);
    auto texts = nlohmann::json::object();
    if (peers)
      for (const auto& [node, id] : *peers) texts[node] = to_string(id);
    return texts;
  });
  std::erase_if(settings["engines"].get_ref<nlohmann::json::array_t&>(),
                [](const auto& e) { return e.contains("command"); });
  object_reader expanded{in.problems(), settings, in.path()};
  read_engines(expanded, config, base);
}

std::vector<domain_entry_config> read_domains(object_reader& in, const fs::path& base) {
  std::vector<domain_entry_config> domains;
  in.each("domains", [&](object_reader& d) {
    domain_entry_config domain;
    domain.advert = d.required_text("advert");
    if (!without_spaces(domain.advert).starts_with("hdomain1") && !is_invitation(domain.advert))
      domain.advert = resolve(domain.advert, base).string();
    domain.psk_file = resolve(d.text("psk_file"), base);
    domain.instance = d.text("instance");
    domains.push_back(std::move(domain));
  });
  if (domains.size() > domains_max) in.problem("domains", "more than " + std::to_string(domains_max) + " domains");
  return domains;
}

std::vector<std::string> read_tickets(object_reader& in, const std::string& key) {
  auto tickets = in.texts(key);
  for (std::size_t i = 0; i < tickets.size(); ++i)
    if (auto advert = parse_ticket(tickets[i]); !advert)
      in.problem(bracket(key, i), "expected a ticket as `hanse node status` prints it: " + to_string(advert.error()));
  return tickets;
}

void read_peers(object_reader& in, node_config& config) {
  config.peers = read_tickets(in, "peers");
  config.permanent_links = read_nodes(in, "permanent_links");
  in.object("default_callers", [&](object_reader& rule) {
    config.default_callers = read_caller_set(rule, [](const std::string& domain) -> expected<identity> {
      if (auto id = identity::parse(domain)) return id;
      return error{errc::bad_value, "this setting needs its identity, which `hanse domain status` prints"};
    });
  });
}

void read_relay(object_reader& in, relay_settings& relay) {
  in.object("relay", [&](object_reader& r) {
    relay.forwards = r.flag("forwards");
    relay.serves_strangers = r.flag("serves_strangers");
    relay.bytes_per_second = r.number("bytes_per_second", relay_rate_min, relay_rate_max, relay.bytes_per_second);
    relay.bytes_per_second_in_all =
        r.number("bytes_per_second_in_all", relay_rate_min, relay_rate_max, relay.bytes_per_second_in_all);
    relay.tickets = read_tickets(r, "tickets");
    relay.through = read_nodes(r, "through");
    if (relay.through.size() > advert_addresses_max)
      r.problem("through", "expected at most " + std::to_string(advert_addresses_max) + " relays");
  });
}

void read_routing(object_reader& in, routing_policies& policies) {
  in.object("routing", [&](object_reader& r) {
    policies = {{r.text("engine")}, {r.text("group")}, {r.text("domain")}, {r.text("topic")}};
  });
}

void read_spool(object_reader& in, node_config& config) {
  const auto directories = config.listen_at("spool");
  if (directories.size() > 1) in.problem("listen", "a node has one spool:// directory, found another one");
  in.object("spool", [&](object_reader& s) {
    config.spool.life_s = s.count("life_s", 1, bundle_life_max_ms / 1000, config.spool.life_s);
    config.spool.scan_ms = s.count("scan_ms", 50, 3'600'000, config.spool.scan_ms);
    if (directories.empty()) s.problem("life_s", "no directory: name it in \"listen\", as spool:///PATH");
  });
}

void read_log_and_metrics(object_reader& in, node_config& config, const fs::path& base) {
  const std::vector<std::string> levels{"quiet", "error", "warning", "info", "debug", "trace"};
  in.object("log", [&](object_reader& log) {
    const auto level = log.choice("level", levels);
    if (log.has("level")) config.log = static_cast<log_level>(std::ranges::find(levels, level) - levels.begin());
    config.log_file = resolve(log.text("file"), base);
  });
  in.object("metrics", [&](object_reader& metrics) {
    config.metrics.port = static_cast<std::uint16_t>(metrics.number("port", 0, 65535, 0));
    config.metrics.address = metrics.text("address", config.metrics.address);
  });
  in.object("traces", [&](object_reader& traces) {
    const auto& url = config.trace_collector = traces.text("collector");
    if (!url.empty() && ((!url.starts_with("http://") && !url.starts_with("https://")) || url.contains('@')))
      traces.problem("collector", "expected a URL without a password, such as \"http://127.0.0.1:4318\"");
  });
}

void read_limits(object_reader& in, limit_settings& limits) {
  in.object("limits", [&](object_reader& l) {
    for (const auto& range : limit_ranges)
      limits.*range.member = l.number(range.key, range.min, range.max, limits.*range.member);
  });
}

void read_blocks(object_reader& in, node_config& config) {
  auto& blocks = config.blocks;
  constexpr std::uint64_t quota_max = 1ull << 50; // 1 PiB
  in.object("blocks", [&](object_reader& b) {
    blocks.quota_bytes = b.number("quota_bytes", 0, quota_max, blocks.quota_bytes);
    b.object("quotas", [&](object_reader& q) {
      for (const auto& domain : q.keys()) {
        const auto size = q.number(domain, 0, quota_max, 0, number_unit::bytes);
        if (is_domain_name(domain))
          config.quotas_by_name[domain] = size;
        else if (const auto id = identity::parse(domain))
          blocks.quotas[*id] = size;
        else
          q.problem(domain, "expected the name or the identity of a domain as the key: " + to_string(id.error()));
      }
    });
  });
}

void read_paths(object_reader& in, node_config& config, const fs::path& base) {
  config.key_file = resolve(in.required_text("key_file"), base);
  config.passphrase_file = resolve(in.text("passphrase_file"), base);
  config.data_dir = resolve(in.text("data_dir", "data"), base);
  config.control.socket = resolve(in.text("control_socket"), base);
  if (config.control.socket.empty()) config.control.socket = config.data_path() / "control.sock";
}

node_config read_config(object_reader& in, const fs::path& file) {
  std::error_code ec;
  const auto base = fs::absolute(file, ec).parent_path();
  node_config config;
  config.file = file;
  in.text("$schema"); // for editors
  // Released files rely on these two values, and released C++ programs on those of node_options.
  config.log = log_level::info;
  config.order_through_others = in.flag("order_through_others", true);
  if (const auto* given = in.find("allow_private"); !given || *given != "auto")
    config.allow_private = in.flag("allow_private", false);
  config.name = in.required_text("name");
  if (config.name.size() > name_size_max) in.problem("name", "expected at most 64 bytes");
  read_paths(in, config, base);
  config.mirror = in.text("mirror");
  if (in.has("mirror") && !config.mirror.starts_with("postgresql://") && !config.mirror.starts_with("postgres://"))
    in.problem("mirror", "expected a URL such as \"postgresql://hanse@db.example.org/shop\"");
  config.plugins = read_plugins(in, base);
  read_schemes(in, config);
  config.listen = in.texts("listen");
  config.advertise = in.texts("advertise");
  check_addresses(in, "listen", config.listen, config);
  check_addresses(in, "advertise", config.advertise, config);
  read_peers(in, config);
  config.lan = in.text("lan");
  config.is_temporary = in.flag("temporary");
  config.control.testing = in.flag("testing");
  config.control.requires_secrets = in.flag("require_secrets");
  config.control.clock_ahead_ms = std::int64_t{1000} * in.count("clock_ahead_s", 0, 86'400, 0);
  read_trust(in, config.trust);
  for (const auto& group : in.texts("groups")) config.group_files.push_back(resolve(group, base));
  read_engines(in, config, base);
  in.object("stack", [&](object_reader& s) { read_stack(s, config, base); });
  config.domains = read_domains(in, base);
  read_log_and_metrics(in, config, base);
  config.control.operators = read_nodes(in, "operators");
  read_relay(in, config.relay);
  read_routing(in, config.routing);
  read_spool(in, config);
  read_limits(in, config.limits);
  read_blocks(in, config);
  return config;
}

} // namespace

nlohmann::json node_config_schema() {
  auto schema = object_reader::schema_of([](object_reader& in) { read_config(in, "config.json"); });
  auto& keys = schema["properties"];
  keys["allow_private"] = {{"enum", {false, true, "auto"}}, {"default", false}};
  keys["log"]["properties"]["level"]["default"] = "info";
  keys["schemes"] = {{"type", "array"}, {"items", {{"type", "string"}}}, {"default", node_config{}.schemes}};
  return schema;
}

expected<node_config> parse_node_config(std::string_view text, const fs::path& file) {
  HANSE_TRY(const auto original, json_document::parse(text, file));
  auto root = upgrade_config_keys(original.root());
  auto outdated = migrate_relayed_messages(root);
  const auto document = original.with_root(std::move(root));
  problem_list problems{document};
  object_reader in{problems, document.root(), ""};
  auto config = read_config(in, file);
  config.outdated = std::move(outdated);
  in.finish();
  if (!problems.empty()) return problems.to_error();
  return config;
}

expected<node_config> load_node_config(const fs::path& file) {
  HANSE_TRY(auto text, read_text_file(file, json_file_size_max));
  return parse_node_config(text, file);
}

std::string default_node_config(std::string_view name, std::string_view listen) {
  using json = nlohmann::ordered_json;
  json config;
  config["name"] = name;
  config["key_file"] = "node.key";
  config["data_dir"] = "data";
  config["listen"] = json::array({listen});
  config["peers"] = json::array();
  config["allow_private"] = "auto";
  config["engines"] = json::array({json::object({{"name", "echo"}, {"type", "echo"}})});
  config["log"] = {{"level", "info"}};
  config["metrics"] = {{"port", 0}};
  return config.dump(2) + "\n";
}

void read_engine_settings(object_reader& in, engine_config& engine) {
  engine.name = in.name("name");
  engine.type = in.required_text("type");
  engine.parameters = in.object_text("parameters");
  engine.store_quota_bytes = in.number("store_quota_bytes", 1, INT64_MAX, 0);
  engine.peers = read_identities(in, "peers");
}

std::vector<std::pair<std::string, fs::path>> files_to_back_up(const node_config& config) {
  std::vector<std::pair<std::string, fs::path>> files{
      {"config.json", config.file}, {"node.key", config.key_file}, {"engines", config.data_path() / "engines"}};
  for (const auto& e : config.engines)
    if (!e.key_file.empty()) files.emplace_back("engine-" + e.name + ".key", e.key_file);
  files.emplace_back("node.db", config.data_path() / "node.db");
  return files;
}

} // namespace hanse::app
