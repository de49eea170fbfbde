// A node without a network for tests of the program: engines are functions, nodes talk over their control sockets, and
// forwarding asks every peer in turn. Linked under the program's own main, it makes `hanse_fake`.
#include "hanse/lab/platforms/agent_files.hpp"
#include "hanse/lab/platforms/simulated_nodes.hpp"
#include "hanse/node/life/node_runtime.hpp"

#include "hanse/control/control_client.hpp"
#include "hanse/control/control_server.hpp"
#include "hanse/control/requests/health.hpp"
#include "hanse/control/requests/lab.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/control/requests/routes.hpp"
#include "hanse/lab/agent/disk_rewind.hpp"
#include "hanse/text/json/body_text.hpp"
#include "hanse/text/text_file.hpp"

#include <fstream>
#include <mutex>

namespace hanse::app {
namespace {

using namespace std::chrono_literals;
using nlohmann::json;

identity identity_of(const std::string& node, const std::string& engine) {
  auto seed = blake2b_256({as_byte_view(node), as_byte_view("/"), as_byte_view(engine)});
  return key_pair::from_seed(seed.bytes).identity();
}

/// Identities come from names, tickets are paths of control sockets, everything else is made up on the spot.
class fake_node final : public control_backend {
public:
  fake_node(const node_config& config, const identity& id, end_handler on_end)
      : config_(config), id_(id), identity_(to_string(id)), on_end_(std::move(on_end)) {
    for (const auto& e : config_.engines)
      engines_[e.name] = {e.name, e.type, to_string(identity_of(config_.name, e.name))};
    std::ifstream saved{config_.data_path() / "peers"};
    for (std::string who, socket; saved >> who >> socket;) peers_[who] = socket;

    const auto add = [this](const char* name, control_result (fake_node::*answer)(const json&)) {
      commands[name] = {[this, answer](control_request& r) {
        return (this->*answer)(r.in.problems().document().root()); // arguments are taken as they are
      }};
    };
    serve(&fake_node::status);
    serve(&fake_node::peers);
    serve(&fake_node::engines);
    serve(&fake_node::add_ticket);
    add("send", &fake_node::send);
    serve(&fake_node::ping);
    serve(&fake_node::why);
    serve(&fake_node::trace);
    serve(&fake_node::counters);
    add("spawn_engine", &fake_node::spawn_engine);
    add("stop_engine", &fake_node::stop_engine);
    add("export_engine", &fake_node::export_engine);
    add("import_engine", &fake_node::import_engine);
    serve(&fake_node::inject);
    serve(&fake_node::shutdown);
  }

  expected<unit> open() {
    HANSE_TRY(server_, control_server::start(config_.control.socket, *this));
    return ok();
  }

  void stop() override { server_.reset(); }

private:
  struct engine {
    std::string name;
    std::string type;
    std::string identity;
    json state = json::object(); ///< what the last "put" brought
  };

  template <request_type Request>
  void serve(expected<typename Request::reply> (fake_node::*answer)(const Request&)) {
    commands[Request::info.command] = {[this, answer](control_request& r) -> control_result {
      HANSE_TRY(const auto request, read_request<Request>(*r.in.whole()));
      HANSE_TRY(const auto reply, (this->*answer)(request));
      return message_of(reply);
    }};
  }

  expected<shutdown_request::reply> shutdown(const shutdown_request&) {
    on_end_({});
    return shutdown_request::reply{.process = static_cast<std::uint32_t>(::getpid())};
  }

  std::string ticket() const { // long as real ones
    return "fake:" + identity_ + ":" + config_.control.socket.string() + "#" + std::string(500, 'x');
  }

  expected<status_request::reply> status(const status_request&) {
    std::lock_guard lock{mutex_};
    return status_request::reply{.name = config_.name,
                                 .id = id_,
                                 .addresses = {"fake://" + config_.name},
                                 .ticket = ticket(),
                                 .version = "fake",
                                 .pid = static_cast<std::uint32_t>(::getpid()),
                                 .uptime_ms = 1,
                                 .engines = engines_.size(),
                                 .peers = peers_.size(),
                                 .links = peers_.size(),
                                 .control_socket = config_.control.socket};
  }

  std::map<std::string, std::string> known_peers() {
    std::lock_guard lock{mutex_};
    return peers_;
  }

  expected<peers_request::reply> peers(const peers_request&) {
    peers_request::reply known;
    for (const auto& [who, socket] : known_peers()) {
      const bool is_up = ask_node(socket, counters_request{}, 5s).has_value();
      known.peers.push_back(
          {.id = *identity::parse(who), .name = "peer", .connected = is_up, .trust = 128, .rtt_us = 1500});
    }
    return known;
  }

  listed_engine listing_of(const engine& e) const {
    return {.id = *identity::parse(e.identity),
            .name = e.name,
            .type = e.type,
            .node = id_,
            .node_name = config_.name,
            .protocols = {{e.type, 1, 0}},
            .version = 1,
            .local = true,
            .state = "running"};
  }

  json describe(const engine& e) const { return message_of(listing_of(e)); }

  expected<engines_request::reply> engines(const engines_request&) {
    std::lock_guard lock{mutex_};
    engines_request::reply known;
    for (const auto& [name, e] : engines_) known.engines.push_back(listing_of(e));
    return known;
  }

  expected<add_request::reply> add_ticket(const add_request& r) {
    const auto& text = r.ticket;
    auto colon = text.find(':', 5);
    if (!text.starts_with("fake:") || colon == std::string::npos) return error{errc::bad_value, "no ticket"};
    auto who = text.substr(5, colon - 5);
    HANSE_TRY(const auto id, identity::parse(who));
    auto socket = text.substr(colon + 1, text.find('#') - colon - 1);
    {
      std::lock_guard lock{mutex_};
      if (!peers_.emplace(who, socket).second) return add_request::reply{.id = id, .name = "peer", .fresh = false};
      std::string saved;
      for (const auto& [peer, at] : peers_) saved += peer + " " + at + "\n";
      (void)replace_file(config_.data_path() / "peers", saved);
    }
    HANSE_CHECK(ask_node(socket, add_request{ticket()}, 2s));
    return add_request::reply{.id = id, .name = "peer"};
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
      auto engines = ask_node(socket, engines_request{}, 5s);
      if (!engines) continue;
      for (const auto& e : engines->engines)
        if (request.at("destination") == to_string(e.id)) return ask_node(socket, request, 10s);
    }
    return error{errc::no_route, "nobody here knows where that is"};
  }

  static json arguments_in(json request) {
    spell_out_body(request, "body");
    return request.at("body");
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
    HANSE_TRY(auto reply, handle(*local, arguments_in(r)));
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

  expected<ping_request::reply> ping(const ping_request& r) {
    if (r.destination != identity_ && !find(r.destination)) return reply_of<ping_request>(forward(request_message(r)));
    return ping_request::reply{.node = id_, .node_name = config_.name, .rtt_us = 700};
  }

  expected<why_request::reply> why(const why_request&) {
    return why_request::reply{.chosen = id_,
                              .kind = "engine",
                              .reason = "it is here",
                              .candidates = {{.node = id_, .name = config_.name, .verdict = "chosen"}}};
  }

  expected<trace_request::reply> trace(const trace_request& r) {
    return trace_request::reply{.trace = r.id,
                                .events = {{.time_us = 1'700'000'000'000'000, .node = id_, .event = "delivered"}}};
  }

  expected<counters_request::reply> counters(const counters_request&) {
    std::lock_guard lock{mutex_};
    return counters_request::reply{.drops = drops_};
  }

  control_result spawn_engine(const json& r) {
    const std::string name = r.at("name");
    std::lock_guard lock{mutex_};
    if (engines_.contains(name)) return error{errc::already_exists, name};
    return describe(engines_[name] = {name, r.at("type"), to_string(identity_of(config_.name, name))});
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

  expected<inject_request::reply> inject(const inject_request& r) {
    if (!config_.control.testing)
      return error{errc::permission_denied, "the configuration does not say \"testing\": true"};
    const std::map<std::string, std::string> reasons{
        {"broken_signature", "bad_signature"}, {"replay", "replayed"}, {"impostor", "not_hosted"}};
    auto reason = !r.claim.empty() ? "bad_signature" : reasons.at(r.kind); // nobody has the claimed engine's key
    for (std::uint32_t i = 0; i < r.count; ++i)
      HANSE_CHECK(
          forward({{"command", "send"}, {"destination", r.target}, {"protocol", "fake-drop/1.0"}, {"body", {reason}}}));
    return inject_request::reply{.sent = r.count};
  }

  const node_config config_;
  const identity id_;
  const std::string identity_;
  const end_handler on_end_;
  std::mutex mutex_;
  std::map<std::string, engine> engines_;    ///< by name; guarded by mutex_, as all below
  std::map<std::string, std::string> peers_; ///< control socket by identity
  std::map<std::string, std::uint64_t> drops_;
  std::unique_ptr<control_server> server_;
};

} // namespace

expected<std::unique_ptr<control_backend>> start_node(const node_config& config, node_secrets secrets,
                                                      end_handler on_end) {
  for (const auto& e : config.engines)
    if (e.type == "unknown") return error{errc::not_found, "no engine type is called \"unknown\""};
  if (config.control.has_agent) // a fake node has no adverts or messages to testify to
    HANSE_CHECK(replace_file(testimony_file(node_directory(config)), ""));
  auto fake = std::make_unique<fake_node>(config, secrets.key->identity(), std::move(on_end));
  HANSE_CHECK(fake->open());
  return std::unique_ptr<control_backend>{std::move(fake)};
}

void prepare_simulations() {}

expected<std::unique_ptr<simulated_nodes>> simulate_nodes(const scenario_file&, const std::filesystem::path&) {
  return error{errc::bad_config, "fake nodes cannot be simulated"};
}

} // namespace hanse::app
