// A node without a network for tests of the program: engines are functions, nodes talk over their control sockets, and
// forwarding asks every peer in turn. Linked under the program's own main, it makes `hanse_fake`.
#include "hanse/lab/platforms/agent_files.hpp"
#include "hanse/lab/platforms/simulated_nodes.hpp"
#include "hanse/node/life/node_runtime.hpp"

#include "hanse/control/control_client.hpp"
#include "hanse/lab/agent/disk_rewind.hpp"
#include "hanse/text/text_file.hpp"

#include <fstream>
#include <mutex>

namespace hanse::app {
namespace {

using namespace std::chrono_literals;
using nlohmann::json;

std::string identity_of(const std::string& node, const std::string& engine) {
  auto seed = blake2b_256({as_byte_view(node), as_byte_view("/"), as_byte_view(engine)});
  return to_string(key_pair::from_seed(seed.bytes).identity());
}

/// Identities come from names, tickets are paths of control sockets, everything else is made up on the spot.
class fake_node final : public control_backend {
public:
  fake_node(const node_config& config, const identity& id, end_handler on_end)
      : config_(config), identity_(to_string(id)) {
    for (const auto& e : config_.engines) engines_[e.name] = {e.name, e.type, identity_of(config_.name, e.name)};
    std::ifstream saved{config_.data_path() / "peers"};
    for (std::string who, socket; saved >> who >> socket;) peers_[who] = socket;

    const auto add = [this](const char* name, control_result (fake_node::*answer)(const json&)) {
      commands[name] = {[this, answer](control_request& r) {
        return (this->*answer)(r.in.problems().document().root()); // arguments are taken as they are
      }};
    };
    add("status", &fake_node::status);
    add("peers", &fake_node::peers);
    add("engines", &fake_node::engines);
    add("add", &fake_node::add_ticket);
    add("send", &fake_node::send);
    add("ping", &fake_node::ping);
    add("why", &fake_node::why);
    add("trace", &fake_node::trace);
    add("counters", &fake_node::counters);
    add("spawn_engine", &fake_node::spawn_engine);
    add("stop_engine", &fake_node::stop_engine);
    add("export_engine", &fake_node::export_engine);
    add("import_engine", &fake_node::import_engine);
    add("inject", &fake_node::inject);
    commands["shutdown"] = {[on_end](control_request&) {
      on_end({});
      return json{{"process", ::getpid()}};
    }};
  }

private:
  struct engine {
    std::string name;
    std::string type;
    std::string identity;
    json state = json::object(); ///< what the last "put" brought
  };

  std::string ticket() const { // long as real ones
    return "fake:" + identity_ + ":" + config_.control.socket.string() + "#" + std::string(500, 'x');
  }

  control_result status(const json&) {
    std::lock_guard lock{mutex_};
    return json{{"name", config_.name},   {"identity", identity_},  {"addresses", {"fake://" + config_.name}},
                {"ticket", ticket()},     {"pid", ::getpid()},      {"engines", engines_.size()},
                {"peers", peers_.size()}, {"links", peers_.size()}, {"version", "fake"},
                {"uptime_ms", 1}};
  }

  std::map<std::string, std::string> known_peers() {
    std::lock_guard lock{mutex_};
    return peers_;
  }

  control_result peers(const json&) {
    auto list = json::array();
    for (const auto& [who, socket] : known_peers()) {
      auto up = ask_node(socket, {{"command", "counters"}}, 5s).has_value();
      list.push_back({{"identity", who}, {"name", "peer"}, {"connected", up}, {"rtt_us", 1500}, {"trust", 128}});
    }
    return json{{"peers", list}};
  }

  json describe(const engine& e) const {
    return {{"identity", e.identity},
            {"name", e.name},
            {"type", e.type},
            {"node", identity_},
            {"node_name", config_.name},
            {"local", true},
            {"state", "running"},
            {"protocols", {e.type + "/1.0"}},
            {"version", 1}};
  }

  control_result engines(const json&) {
    std::lock_guard lock{mutex_};
    auto list = json::array();
    for (const auto& [name, e] : engines_) list.push_back(describe(e));
    return json{{"engines", list}};
  }

  control_result add_ticket(const json& r) {
    const std::string text = r.at("ticket");
    auto colon = text.find(':', 5);
    if (!text.starts_with("fake:") || colon == std::string::npos) return error{errc::bad_value, "no ticket"};
    auto who = text.substr(5, colon - 5);
    auto socket = text.substr(colon + 1, text.find('#') - colon - 1);
    {
      std::lock_guard lock{mutex_};
      if (!peers_.emplace(who, socket).second) return json{{"identity", who}, {"name", "peer"}, {"fresh", false}};
      std::string saved;
      for (const auto& [peer, at] : peers_) saved += peer + " " + at + "\n";
      (void)replace_file(config_.data_path() / "peers", saved);
    }
    HANSE_CHECK(ask_node(socket, {{"command", "add"}, {"ticket", ticket()}}, 2s));
    return json{{"identity", who}, {"name", "peer"}, {"fresh", true}};
  }

  std::optional<engine> find(const std::string& name_or_identity) {
    std::lock_guard lock{mutex_};
    for (const auto& [name, e] : engines_)
      if (name == name_or_identity || e.identity == name_or_identity) return e;
    return std::nullopt;
  }

  /// Passes a request on to the peer that is its destination or hosts it.
  control_result forward(const json& request) {
    for (const auto& [who, socket] : known_peers()) {
      if (request.at("destination") == who) return ask_node(socket, request, 10s);
      auto engines = ask_node(socket, {{"command", "engines"}}, 5s);
      if (!engines) continue;
      for (const auto& e : engines->at("engines"))
        if (e.at("identity") == request.at("destination")) return ask_node(socket, request, 10s);
    }
    return error{errc::no_route, "nobody here knows where that is"};
  }

  control_result send(const json& r) {
    const std::string protocol = r.at("protocol");
    if (protocol.starts_with("fake-drop/")) {
      std::lock_guard lock{mutex_};
      ++drops_[r.at("body").at(0)];
      return json::object();
    }
    auto local = find(r.at("destination"));
    if (!local) return forward(r);
    if (protocol.find("/1") == std::string::npos) return error{errc::unsupported_version, "only 1.0 here"};
    HANSE_TRY(auto reply, handle(*local, r.at("body")));
    return json{{"id", "1"},
                {"trace", std::string(32, 'a')},
                {"destination", local->identity},
                {"node", identity_},
                {"reply", reply}};
  }

  control_result call(const json& to, const char* protocol, json body) {
    HANSE_TRY(auto answer, send({{"command", "send"}, {"destination", to}, {"protocol", protocol}, {"body", body}}));
    return answer.at("reply");
  }

  control_result handle(const engine& e, const json& body) {
    if (e.type == "echo") return body;
    if (e.type == "crash") ::_exit(42);
    if (e.type == "calculator") return json::array({body.at(1).get<int>() + body.at(2).get<int>()});
    if (e.type == "caller") return call(body.at(1), "calculator/1.0", {"add", body.at(2), body.at(3)});
    if (e.type == "file_sender") {
      HANSE_TRY(const auto original, hash_file(body.at(1).get<std::string>()));
      const auto hash = to_hex(original.hash.view());
      HANSE_CHECK(call(body.at(2), "file_receiver/1.0", {"put", body.at(1), hash, original.size}));
      return json{hash, original.size, 1};
    }
    if (e.type == "file_receiver" && body.at(0) == "put") {
      const auto copy = config_.data_path() / "received";
      std::filesystem::copy_file(body.at(1).get<std::string>(), copy,
                                 std::filesystem::copy_options::overwrite_existing);
      std::lock_guard lock{mutex_};
      engines_[e.name].state = {copy.string(), body.at(2), body.at(3), 1, true};
      return json::array();
    }
    if (e.type == "file_receiver") return e.state.is_array() ? e.state : json::array({"", "", 0, 0, false});
    return error{errc::schema_mismatch, e.type};
  }

  control_result ping(const json& r) {
    if (r.at("destination") != identity_ && !find(r.at("destination"))) return forward(r);
    return json{
        {"destination", r.at("destination")}, {"node", identity_}, {"node_name", config_.name}, {"rtt_us", 700}};
  }

  control_result why(const json& r) {
    return json{{"destination", r.at("destination")},
                {"kind", "engine"},
                {"chosen", identity_},
                {"reason", "it is here"},
                {"candidates", {{{"node", identity_}, {"name", config_.name}, {"verdict", "chosen"}}}}};
  }

  control_result trace(const json& r) {
    return json{{"trace", r.at("id")},
                {"events", {{{"time_us", 1'700'000'000'000'000}, {"node", identity_}, {"event", "delivered"}}}}};
  }

  control_result counters(const json&) {
    std::lock_guard lock{mutex_};
    return json{{"drops", drops_}, {"messages", {{"sent", 0}}}};
  }

  control_result spawn_engine(const json& r) {
    const std::string name = r.at("name");
    std::lock_guard lock{mutex_};
    if (engines_.contains(name)) return error{errc::already_exists, name};
    return describe(engines_[name] = {name, r.at("type"), identity_of(config_.name, name)});
  }

  control_result stop_engine(const json& r) {
    auto e = find(r.at("engine"));
    if (!e) return error{errc::not_found, r.at("engine")};
    std::lock_guard lock{mutex_};
    engines_.erase(e->name);
    return describe(*e);
  }

  control_result export_engine(const json& r) {
    auto e = find(r.at("engine"));
    if (!e) return error{errc::not_found, r.at("engine")};
    HANSE_CHECK(stop_engine(r));
    return json{{"engine", {{"name", e->name}, {"type", e->type}, {"identity", e->identity}}}};
  }

  control_result import_engine(const json& r) {
    const auto& e = r.at("engine");
    std::lock_guard lock{mutex_};
    return describe(engines_[e.at("name")] = {e.at("name"), e.at("type"), e.at("identity")});
  }

  control_result inject(const json& r) {
    if (!config_.control.testing)
      return error{errc::permission_denied, "the configuration does not say \"testing\": true"};
    const std::map<std::string, std::string> reasons{
        {"broken_signature", "bad_signature"}, {"replay", "replayed"}, {"impostor", "not_hosted"}};
    auto reason =
        r.contains("claim") ? "bad_signature" : reasons.at(r.at("kind")); // nobody has the claimed engine's key
    for (int i = 0; i < r.at("count"); ++i)
      HANSE_CHECK(forward(
          {{"command", "send"}, {"destination", r.at("target")}, {"protocol", "fake-drop/1.0"}, {"body", {reason}}}));
    return json{{"sent", r.at("count")}};
  }

  const node_config config_;
  const std::string identity_;
  std::mutex mutex_;
  std::map<std::string, engine> engines_;    ///< by name; guarded by mutex_, as all below
  std::map<std::string, std::string> peers_; ///< control socket by identity
  std::map<std::string, std::uint64_t> drops_;
};

} // namespace

expected<std::unique_ptr<control_backend>> start_node(const node_config& config, node_secrets secrets,
                                                      end_handler on_end) {
  for (const auto& e : config.engines)
    if (e.type == "unknown") return error{errc::not_found, "no engine type is called \"unknown\""};
  if (config.control.has_agent) // a fake node has no adverts or messages to testify to
    HANSE_CHECK(replace_file(testimony_file(node_directory(config)), ""));
  return std::unique_ptr<control_backend>{
      std::make_unique<fake_node>(config, secrets.key.identity(), std::move(on_end))};
}

void prepare_simulations() {}

expected<std::unique_ptr<simulated_nodes>> simulate_nodes(const scenario_file&, const std::filesystem::path&) {
  return error{errc::bad_config, "fake nodes cannot be simulated"};
}

} // namespace hanse::app
