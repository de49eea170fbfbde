// One thread carries lines from the program to the node, and one the other way. A single thread would deadlock when
// both pipes are full. Messages between programs travel as their JSON text, unreliably, as in Maelstrom.
#include "hanse/lab/platforms/maelstrom.hpp"

#include "hanse/control/control_backend.hpp"
#include "hanse/control/requests/programs.hpp"
#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/lab/platforms/child_process.hpp"
#include "hanse/protocols/wire/envelope.hpp"
#include "hanse/text/json/body_text.hpp"
#include "hanse/text/json/json_field.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <iterator>
#include <sstream>

namespace hanse::app {
namespace {

using nlohmann::json;

constexpr std::uint32_t maelstrom_lifetime_ms = 5000; // longer: more messages wait for a node that is down
constexpr std::string_view definite_prefix = "definite error ",
                           uncertain_prefix = "uncertain error "; // the code follows
constexpr std::size_t maelstrom_requests_max = 16384;             // beyond this, the oldest request gets no answer
constexpr std::size_t maelstrom_depth_max = 256;                  // of a message's JSON
constexpr int key_does_not_exist = 20, precondition_failed = 22;

/// A call that the engine takes, with the names that Maelstrom gives its arguments and its result.
struct maelstrom_call {
  std::string workload, type;
  std::vector<std::string> arguments;
  std::string result = {};
};

const std::vector<maelstrom_call>& maelstrom_calls() {
  static const std::vector<maelstrom_call> calls{
      {"echo", "echo", {"echo"}, "echo"},    {"broadcast", "broadcast", {"message"}},
      {"broadcast", "read", {}, "messages"}, {"lin-kv", "read", {"key"}, "value"},
      {"lin-kv", "write", {"key", "value"}}, {"lin-kv", "cas", {"key", "from", "to"}}};
  return calls;
}

std::string maelstrom_id(std::size_t index) {
  return "n" + std::to_string(index);
}

/// Returns the neighbours of each node in a square grid, which is Maelstrom's default.
json grid_topology(std::size_t nodes) {
  const auto side = static_cast<std::size_t>(std::ceil(std::sqrt(static_cast<double>(nodes))));
  json topology;
  for (std::size_t i = 0; i < nodes; ++i) {
    auto& neighbours = topology[maelstrom_id(i)] = json::array();
    for (std::size_t j = 0; j < nodes; ++j) {
      const auto apart = std::max(i, j) - std::min(i, j);
      if (apart == side || (apart == 1 && i / side == j / side)) neighbours.push_back(maelstrom_id(j));
    }
  }
  return topology;
}

answer_of_program refusal_for_node(errc code, const std::string& detail) {
  return {.error = call_error{std::string{to_string(code)}, printable(detail, 400)}};
}

answer_of_program result_for_node(const json& values) {
  const auto body = body_from_text(to_line(values));
  return body ? answer_of_program{.results = {.msgpack = *body}} : refusal_for_node(body.code(), body.error().detail);
}

std::string environment_text(const char* name) {
  const auto* value = std::getenv(name);
  return value ? value : "";
}

std::vector<std::string> environment_words(const char* name) {
  std::istringstream text{environment_text(name)};
  return {std::istream_iterator<std::string>{text}, {}};
}

/// A line of a program. It travels as its text, because parsing would round large numbers.
struct maelstrom_message {
  std::string text, to;
  json body;
};

/// Converts the program's reply to an answer for the node.
answer_of_program answer_of_reply(const maelstrom_call& call, const json& reply) {
  const auto type = reply.value("type", json{});
  if (type == call.type + "_ok" && call.type == "cas") return result_for_node(json::array({true}));
  if (type == call.type + "_ok" && call.result.empty()) return result_for_node(json::array());
  if (type == call.type + "_ok" && reply.contains(call.result))
    return result_for_node(json::array({reply[call.result]}));
  if (type != "error" || !reply.value("code", json{}).is_number_integer())
    return refusal_for_node(errc::bad_value, "this is no reply to " + call.type + ": " + to_line(reply));
  const auto code = reply["code"].get<int>();
  if (code == key_does_not_exist && call.result == "value") return result_for_node(json::array({nullptr}));
  if ((code == key_does_not_exist || code == precondition_failed) && call.type == "cas")
    return result_for_node(json::array({false}));
  return refusal_for_node(errc::engine_error,
                          std::string{is_definite_in_maelstrom(code) ? definite_prefix : uncertain_prefix} +
                              std::to_string(code) + ": " + field(reply, "text"));
}

class maelstrom_adapter {
public:
  maelstrom_adapter(std::string workload, std::vector<std::string> peers, std::size_t own, unique_fd node,
                    child_process& program)
      : workload_(std::move(workload)), peers_(std::move(peers)), id_(maelstrom_id(own)),
        client_("c" + std::to_string(own + peers_.size() * (1 + wall_clock_ms() % 1'000'000))),
        node_(std::move(node), control_line_max, &ended_), input_(program.take_input(), 0, &ended_),
        output_(program.take_output(), control_line_max, &ended_) {}

  /// Initialises the program, and only then lets the node offer the engine. Returns why it has ended.
  error serve(const std::string& name) {
    if (const auto begun = begin(name); !begun) return begun.error();
    error of_node;
    std::thread from_node{[&] { of_node = repeat(&maelstrom_adapter::take_from_node); }};
    const auto of_program = repeat(&maelstrom_adapter::take_from_program);
    from_node.join();
    return of_program == errc::cancelled ? of_node : of_program;
  }

private:
  error repeat(expected<unit> (maelstrom_adapter::*take)()) {
    auto taken = ok();
    while (taken) taken = (this->*take)();
    ended_.set();
    return taken.error();
  }

  expected<unit> begin(const std::string& name) {
    auto ids = json::array();
    for (std::size_t i = 0; i < peers_.size(); ++i) ids.push_back(maelstrom_id(i));
    std::vector<json> requests{json{{"type", "init"}, {"node_id", id_}, {"node_ids", ids}}};
    std::vector<maelstrom_message> early;
    if (workload_ == "broadcast") requests.push_back({{"type", "topology"}, {"topology", grid_topology(ids.size())}});
    for (auto& request : requests) {
      request["msg_id"] = ++last_request_;
      HANSE_CHECK(ask_program(request));
      do {
        HANSE_TRY(early.emplace_back(), read_message());
      } while (early.back().to != client_);
      const auto type = field(request, "type");
      if (field(early.back().body, "type") != type + "_ok")
        return error{errc::bad_value, "the program answered " + type + " with " + printable(early.back().text, 400)};
      early.pop_back();
    }
    HANSE_CHECK(to_node(request_message(
        host_engine_request{.protocols = {std::string{maelstrom_protocol}}, .name = name, .msgpack = true})));
    for (const auto& message : early) HANSE_CHECK(pass_on(message));
    return ok();
  }

  expected<maelstrom_message> parse_message(std::string text) const {
    auto message = parse_json(text, maelstrom_depth_max);
    if (message && message->is_object() && (*message)["dest"].is_string() && (*message)["body"].is_object()) {
      if (!(*message)["src"].is_string()) text.insert(text.rfind('}'), ",\"src\":" + to_line(id_));
      return maelstrom_message{std::move(text), (*message)["dest"].get<std::string>(), std::move((*message)["body"])};
    }
    return error{errc::bad_value, "the program printed a line that is no message with \"dest\" and \"body\"; other "
                                  "output belongs on standard error: " +
                                      printable(text, 200)};
  }

  expected<maelstrom_message> read_message() {
    auto line = output_.read_line(steady_time::max());
    while (line && line->empty()) line = output_.read_line(steady_time::max());
    if (!line && line.error() == errc::link_closed) return error{errc::engine_down, "the program has ended"};
    if (!line) return line.error();
    return parse_message(*line);
  }

  expected<unit> take_from_program() {
    HANSE_TRY(const auto message, read_message());
    return pass_on(message);
  }

  /// Sends a message of the program to the node of its receiver. That may be the client of another node, because
  /// programs forward requests.
  expected<unit> pass_on(const maelstrom_message& message) {
    const auto& [text, to, body] = message;
    if (to == client_) return answer(body);
    std::size_t number = 0;
    if (!to.empty()) std::from_chars(to.data() + 1, to.data() + to.size(), number);
    const auto is_node = to == maelstrom_id(number) && number < peers_.size();
    if (!is_node && (number == 0 || to[0] != 'c'))
      return error{errc::not_found, "the program sends to \"" + printable(to, 64) +
                                        "\", which is no node and no client; Maelstrom's services are not available"};
    if (text.size() + 64 > body_size_max)
      return error{errc::too_long, "the program sends a message of " + size_text(text.size()) + "; the limit is " +
                                       size_text(body_size_max)};
    call_of_program call{.to = peers_[number % peers_.size()],
                         .protocol = std::string{maelstrom_protocol},
                         .timeout_ms = maelstrom_lifetime_ms};
    call.arguments.body.emplace(json::array({"message", text}));
    if (std::lock_guard lock{requests_mutex_}; !has_work_ && first_messages_.size() < maelstrom_requests_max) {
      call.id = ++last_message_;
      first_messages_.emplace(last_message_, message);
    }
    return to_node(message_of(line_of_program{.calls = {call}}));
  }

  /// Sends a message again whose receiver is not known yet. In Maelstrom, all nodes exist from the start.
  expected<unit> take_outcome(const answer_for_program& outcome) {
    std::unique_lock lock{requests_mutex_};
    const auto sent = first_messages_.extract(outcome.id.value_or(0));
    lock.unlock();
    const bool is_unknown = outcome.error && outcome.error->code == to_string(errc::no_route);
    return sent && is_unknown ? pass_on(sent.mapped()) : ok();
  }

  expected<unit> answer(const json& reply) {
    const auto number = reply.value("in_reply_to", json{});
    std::unique_lock lock{requests_mutex_};
    const auto request = requests_.extract(number.is_number_unsigned() ? number.get<std::uint64_t>() : 0);
    lock.unlock();
    return request ? settle(request.mapped().id, answer_of_reply(*request.mapped().kind, reply)) : ok();
  }

  expected<unit> take_from_node() {
    HANSE_TRY(const auto text, node_.read_line(steady_time::max()));
    if (const auto last = decode_reply(text)) return *last ? error{errc::cancelled} : last->error();
    HANSE_TRY(const auto parsed, parse_json(text, maelstrom_depth_max));
    HANSE_TRY(const auto line, read_reply<line_for_program>(parsed));
    if (line.answers)
      for (const auto& outcome : *line.answers) HANSE_CHECK(take_outcome(outcome));
    if (line.calls)
      for (const auto& call : *line.calls) HANSE_CHECK(take_call(call));
    return ok();
  }

  expected<unit> take_call(const call_for_program& call) {
    const auto id = call.id;
    const auto arguments = body_to_json(call.arguments.msgpack.value_or(bytes{}));
    if (!arguments) return settle(id, refusal_for_node(errc::schema_mismatch, to_string(arguments.error())));
    const auto& body = *arguments;
    const auto type = body.is_array() && !body.empty() ? body[0] : json{};
    if (type == "message" && body.size() == 2 && body[1].is_string() && std::ranges::count(peers_, call.from) > 0) {
      HANSE_TRY(const auto message, parse_message(body[1].get<std::string>()));
      HANSE_CHECK(settle(id, result_for_node(json::array())));
      if (message.to == id_) return input_.write_line(message.text, steady_time::max());
      return message.to == client_ ? answer(message.body) : ok(); // else for the client before a restart
    }
    const auto kind = std::ranges::find_if(maelstrom_calls(), [&](const maelstrom_call& c) {
      return c.workload == workload_ && type == c.type && body.size() == c.arguments.size() + 1;
    });
    if (kind == maelstrom_calls().end())
      return settle(id, refusal_for_node(errc::schema_mismatch, workload_ + " has no call " + to_line(body)));
    json request{{"type", type}, {"msg_id", ++last_request_}};
    for (std::size_t i = 1; i < body.size(); ++i) request[kind->arguments[i - 1]] = body[i];
    {
      std::lock_guard lock{requests_mutex_};
      if (requests_.size() == maelstrom_requests_max) requests_.erase(requests_.begin());
      requests_[last_request_] = {&*kind, id};
      has_work_ = true;
    }
    return ask_program(request);
  }

  expected<unit> settle(std::optional<std::uint64_t> id, answer_of_program result) {
    if (!id) return ok(); // the caller expects no answer
    result.id = *id;
    return to_node(message_of(line_of_program{.answers = {result}}));
  }

  expected<unit> to_node(const json& line) {
    std::lock_guard lock{node_mutex_};
    return node_.write_line(to_line(line), steady_time::max());
  }

  expected<unit> ask_program(const json& request) {
    return input_.write_line(to_line({{"src", client_}, {"dest", id_}, {"body", request}}), steady_time::max());
  }

  struct open_request {
    const maelstrom_call* kind = nullptr;
    std::optional<std::uint64_t> id = {}; ///< of the call at the node
  };

  const std::string workload_;
  const std::vector<std::string> peers_; ///< identities of n0, n1, …
  const std::string id_;
  const std::string client_; ///< sends all requests; its number names this node, and is new after a restart
  stop_event ended_;
  line_channel node_, input_, output_;
  std::mutex node_mutex_, requests_mutex_;
  std::map<std::uint64_t, open_request> requests_;            ///< by msg_id; guarded by requests_mutex_
  std::map<std::uint64_t, maelstrom_message> first_messages_; ///< sent before the first call; the same
  std::uint64_t last_message_ = 0;                            ///< the same
  bool has_work_ = false;                                     ///< the same
  std::uint64_t last_request_ = 0;
};

} // namespace

std::optional<int> maelstrom_code_of(const error& why) {
  const std::string_view text = why.detail;
  const auto definite = text.find(definite_prefix), uncertain = text.find(uncertain_prefix);
  if (why.code != errc::engine_error || definite == uncertain) return std::nullopt;
  const auto rest =
      text.substr(definite < uncertain ? definite + definite_prefix.size() : uncertain + uncertain_prefix.size());
  int code = 0;
  std::from_chars(rest.data(), rest.data() + rest.size(), code);
  return code;
}

bool is_definite_in_maelstrom(int code) {
  constexpr std::array definite{1, 10, 11, 12, 14, 20, 21, 22, 30};
  return std::ranges::count(definite, code) > 0;
}

error serve_maelstrom(const std::string& workload, const std::vector<std::string>& command) {
  const auto peers = environment_words("HANSE_PEERS");
  const auto own =
      static_cast<std::size_t>(std::ranges::find(peers, environment_text("HANSE_IDENTITY")) - peers.begin());
  if (own == peers.size())
    return {errc::bad_config, "HANSE_PEERS does not list HANSE_IDENTITY; `hanse cluster run` sets them for an engine "
                              "with the key \"maelstrom\""};
  auto node = connect_local(environment_text("HANSE_CLIENT_SOCKET"));
  if (!node) return node.error();
  process_starter starter;
  auto program = starter.start({.arguments = command, .log = {}, .directory = {}, .has_input_pipe = true});
  if (!program) return program.error();
  auto why =
      maelstrom_adapter{workload, peers, own, *std::move(node), *program}.serve(environment_text("HANSE_ENGINE"));
  if (why == errc::engine_down && program->ended(steady_now() + std::chrono::seconds{1}))
    why.detail = command.front() + " " + program->how_it_ended();
  return why;
}

} // namespace hanse::app
