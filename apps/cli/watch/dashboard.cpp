// The server of the dashboard. `screen` checks every request first. The token is in the path, so that every
// request of the page contains it, and no request of another page does.
#include "hanse/cli/watch/dashboard.hpp"

#include "hanse/cli/watch/lace_picture.hpp"
#include "hanse/crypto/encryption/mac.hpp"
#include "hanse/crypto/random.hpp"
#include "hanse/node/http/http_server.hpp"
#include "hanse/protocols/wire/envelope.hpp"
#include "hanse/text/templates.hpp"

#include <atomic>
#include <charconv>
#include <mutex>

namespace hanse::app {
namespace {

using namespace std::chrono_literals;
using nlohmann::json;
using std::chrono::milliseconds;

constexpr const char* address = "127.0.0.1";
constexpr std::size_t token_size = 24;         // bytes: 192 bits, printed as 48 hex digits
constexpr milliseconds question_wait = 5s;     // for an answer from one node that the user waits for
constexpr milliseconds look_fresh = 500ms;     // several pages share one answer
constexpr std::uint32_t lace_blocks_max = 500; // larger pictures are unreadable

std::string random_hex(std::size_t size) {
  bytes data(size);
  system_random{}.fill(data);
  return to_hex(data);
}

http_response as_json(const json& value) {
  return {200, to_line(value)};
}

http_response as_error(int status, const error& e) {
  return {status, to_line({{"error", to_json(e)}})};
}

http_response guarded(http_response response) {
  response.headers.fields.insert(response.headers.fields.end(), {{"Cache-Control", "no-store"},
                                                                 {"X-Content-Type-Options", "nosniff"},
                                                                 {"X-Frame-Options", "DENY"},
                                                                 {"Referrer-Policy", "no-referrer"},
                                                                 {"Cross-Origin-Resource-Policy", "same-origin"}});
  return response;
}

std::string_view file_of(std::string_view name) {
  for (const auto& f : dashboard_files())
    if (f.name == name) return f.text;
  return {};
}

/// Returns the page in one piece. Only scripts with `nonce` run in it.
std::string dashboard_page(const std::string& nonce) {
  std::string text{file_of("page.html")};
  const auto put = [&](std::string_view place, std::string_view what) {
    if (const auto at = text.find(place); at != text.npos) text.replace(at, place.size(), what);
  };
  put("/*style*/", file_of("style.css"));
  std::string script;
  for (const auto* name : {"elements.js", "topology.js", "sections.js", "page.js"}) script += file_of(name);
  put("/*script*/", script);
  put("NONCE", nonce);
  return text;
}

class dashboard_server {
public:
  explicit dashboard_server(std::vector<std::filesystem::path> sockets) : nodes_(std::move(sockets)) {}
  ~dashboard_server() { stopping_.set(); }

  expected<std::uint16_t> start(std::uint16_t port) {
    HANSE_TRY(server_,
              listen_for_http({address, port, "choose another one, or let --port 0 take a free one"},
                              {.serve = [this](const http_request& r) { return guarded(serve(r)); },
                               .screen = [this](const http_request& r) { return screen(r).transform(guarded); }}));
    return port_ = server_->port;
  }

  const std::string token = random_hex(token_size);

private:
  /// Everyone on this machine can connect, and every web page can make a browser connect. So requests without the
  /// token, or for another host name, get nothing.
  std::optional<http_response> screen(const http_request& request) const {
    const auto refuse = [](int status, const char* why) { return as_error(status, {errc::permission_denied, why}); };
    const auto colon_port = ":" + std::to_string(port_);
    const auto host = request.headers.find("Host");
    const auto site = request.headers.find("Sec-Fetch-Site").value_or("none"); // only browsers send this header
    if ((host != address + colon_port && host != "localhost" + colon_port) || (site != "none" && site != "same-origin"))
      return refuse(403, "this is not the address that `hanse dashboard` printed");
    const auto root = '/' + token + '/';
    if (!equal_constant_time(as_byte_view(request.path().substr(0, root.size())), as_byte_view(root)))
      return refuse(403, "this page needs the whole address that `hanse dashboard` printed");
    if (request.method != "GET") return refuse(405, "the dashboard only shows");
    return std::nullopt;
  }

  http_response serve(const http_request& request) {
    const auto path = request.path().substr(token.size() + 2);
    const auto parameter = [&request](const char* name) { return request.parameter(name).value_or(""); };
    if (path.empty()) return whole_page();
    if (path == "api/now") return as_json(look());
    if (path == "api/traces") return as_json(message_of(newest_traces(nodes_.sockets(), answer_wait, &stopping_)));
    if (path == "api/trace") return trace(parameter("id"));
    if (path == "api/why")
      return ask(parameter("node"), request_message(why_request{.destination = parameter("destination")}), as_json);
    if (path == "api/lace.svg")
      return ask(parameter("node"), request_message(domain_graph_request{parameter("domain"), lace_blocks_max}), lace);
    return as_error(404, {errc::not_found, "there is nothing at this address"});
  }

  static http_response whole_page() {
    const auto nonce = random_hex(16);
    http_response response{200, dashboard_page(nonce), "text/html; charset=utf-8"};
    response.headers.add("Content-Security-Policy",
                         "default-src 'none'; script-src 'nonce-" + nonce +
                             "'; style-src 'unsafe-inline'; connect-src 'self'; img-src data:; "
                             "base-uri 'none'; form-action 'none'; frame-ancestors 'none'");
    return response;
  }

  json look() {
    std::lock_guard lock{looking_};
    if (seen_at_ && steady_now() < *seen_at_ + look_fresh) return seen_;
    seen_ = with_distinct_names(nodes_.look(answer_wait, &stopping_));
    seen_at_ = steady_now();
    return seen_;
  }

  /// Asks the node that has this place in `api/now`, and shows its answer.
  http_response ask(const std::string& place, const json& question, http_response (*show)(const json&)) const {
    std::size_t number = 0;
    const auto [end, ec] = std::from_chars(place.data(), place.data() + place.size(), number);
    const auto& sockets = nodes_.sockets();
    if (ec != std::errc{} || end != place.data() + place.size() || number >= sockets.size())
      return as_error(400, {errc::bad_value, "node: expected 0 to " + std::to_string(sockets.size() - 1)});
    const auto said = ask_node(sockets[number], question, question_wait, &stopping_);
    return said ? show(*said) : as_error(502, said.error());
  }

  static http_response lace(const json& said) {
    const auto graph = read_reply<domain_graph_request::reply>(said);
    return graph ? http_response{200, draw_lace(*graph), "image/svg+xml"} : as_error(502, graph.error());
  }

  http_response trace(const std::string& id) const {
    if (!parse_trace_id(id)) return as_error(400, {errc::bad_value, "id: expected 32 hexadecimal digits"});
    return as_json(json_of(path_of_trace(nodes_.sockets(), id, answer_wait, &stopping_)));
  }

  observer nodes_;
  std::mutex looking_; ///< guards `nodes_`, `seen_`, `seen_at_`
  json seen_;
  std::optional<steady_time> seen_at_;
  std::atomic<std::uint16_t> port_ = 0;
  stop_event stopping_;
  std::unique_ptr<http_server> server_; ///< last, because its threads use the others
};

} // namespace

expected<dashboard> serve_dashboard(std::vector<std::filesystem::path> sockets, std::uint16_t port) {
  auto made = std::make_shared<dashboard_server>(std::move(sockets));
  HANSE_TRY(port, made->start(port));
  const auto url = std::string{"http://"} + address + ":" + std::to_string(port) + "/" + made->token + "/";
  return dashboard{url, port, made->token, made};
}

} // namespace hanse::app
