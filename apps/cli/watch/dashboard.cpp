// The server of the dashboard. `path_of` checks every request first. The token is in the path, so that every
// request of the page contains it, and no request of another page does.
#include "hanse/cli/watch/dashboard.hpp"

#include "hanse/cli/watch/lace_picture.hpp"
#include "hanse/control/http_server.hpp"
#include "hanse/crypto/encryption/mac.hpp"
#include "hanse/crypto/random.hpp"
#include "hanse/protocols/wire/envelope.hpp"
#include "hanse/text/templates.hpp"

#include <charconv>

namespace hanse::app {
namespace {

using namespace std::chrono_literals;
using nlohmann::json;
using std::chrono::milliseconds;

constexpr const char* address = "127.0.0.1";
constexpr std::size_t token_size = 24;         // bytes: 192 bits, printed as 48 hex digits
constexpr std::size_t workers = 32;            // threads; a browser holds up to 6 connections
constexpr milliseconds question_wait = 5s;     // for an answer from one node that the user waits for
constexpr milliseconds look_fresh = 500ms;     // several pages share one answer
constexpr std::uint32_t lace_blocks_max = 500; // larger pictures are unreadable

std::string random_hex(std::size_t size) {
  bytes data(size);
  system_random{}.fill(data);
  return to_hex(data);
}

void answer(httplib::Response& res, const json& value) {
  res.set_content(to_line(value), "application/json");
}

/// Returns nothing, for callers that would return an answer.
std::nullopt_t fail(httplib::Response& res, int status, const error& e) {
  res.status = status;
  answer(res, {{"error", to_json(e)}});
  return std::nullopt;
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
  explicit dashboard_server(std::vector<std::filesystem::path> sockets) : nodes_(std::move(sockets)) {
    auto& http = server_.http;
    http.set_default_headers({{"Cache-Control", "no-store"},
                              {"X-Content-Type-Options", "nosniff"},
                              {"X-Frame-Options", "DENY"},
                              {"Referrer-Policy", "no-referrer"},
                              {"Cross-Origin-Resource-Policy", "same-origin"}});
    http.set_pre_routing_handler([this](const httplib::Request& req, httplib::Response& res) {
      // httplib has no switch for compression. Brotli takes seconds for a large view, and loopback needs none.
      const_cast<httplib::Request&>(req).headers.erase("Accept-Encoding");
      serve(req, res);
      return httplib::Server::HandlerResponse::Handled;
    });
    http.set_exception_handler([](const httplib::Request&, httplib::Response& res, std::exception_ptr) {
      fail(res, 500, {errc::internal, "a bug of the dashboard"});
    });
  }
  ~dashboard_server() { stopping_.set(); }

  expected<std::uint16_t> start(std::uint16_t port) {
    HANSE_TRY(port_, server_.start(address, port, "choose another one, or let --port 0 take a free one"));
    return port_.load();
  }

  const std::string token = random_hex(token_size);

private:
  /// Everyone on this machine can connect, and every web page can make a browser connect. So requests without the
  /// token, or for another host name, get nothing. Returns the path after the token, or nothing after a refusal.
  std::optional<std::string> path_of(const httplib::Request& req, httplib::Response& res) const {
    const auto refuse = [&](int status, const char* why) { return fail(res, status, {errc::permission_denied, why}); };
    const auto colon_port = ":" + std::to_string(port_);
    const auto host = req.get_header_value("Host");
    const bool ours =
        req.get_header_value_count("Host") == 1 && (host == address + colon_port || host == "localhost" + colon_port);
    const auto site = req.get_header_value("Sec-Fetch-Site"); // only browsers send this header
    if (!ours || !(site.empty() || site == "none" || site == "same-origin"))
      return refuse(403, "this is not the address that `hanse dashboard` printed");
    const std::string_view path = req.path;
    const bool formed = path.size() > token.size() + 1 && path[0] == '/' && path[token.size() + 1] == '/';
    const auto given = formed ? path.substr(1, token.size()) : std::string_view{};
    if (!formed || !equal_constant_time(as_byte_view(given), as_byte_view(token)))
      return refuse(403, "this page needs the whole address that `hanse dashboard` printed");
    if (req.method != "GET" && req.method != "HEAD") return refuse(405, "the dashboard only shows");
    return std::string{path.substr(token.size() + 2)};
  }

  void serve(const httplib::Request& req, httplib::Response& res) {
    res.status = 200;
    const auto path = path_of(req, res);
    if (!path) return;
    if (path->empty()) return serve_page(res);
    if (*path == "api/now") return answer(res, look());
    if (*path == "api/traces") return answer(res, message_of(newest_traces(nodes_.sockets(), answer_wait, &stopping_)));
    if (*path == "api/trace") return trace(req, res);
    if (*path == "api/why") return why(req, res);
    if (*path == "api/lace.svg") return lace(req, res);
    fail(res, 404, {errc::not_found, "there is nothing at this address"});
  }

  static void serve_page(httplib::Response& res) {
    const auto nonce = random_hex(16);
    res.set_header("Content-Security-Policy", "default-src 'none'; script-src 'nonce-" + nonce +
                                                  "'; style-src 'unsafe-inline'; connect-src 'self'; img-src data:; "
                                                  "base-uri 'none'; form-action 'none'; frame-ancestors 'none'");
    res.set_content(dashboard_page(nonce), "text/html; charset=utf-8");
  }

  json look() {
    std::lock_guard lock{looking_};
    if (seen_at_ && steady_now() < *seen_at_ + look_fresh) return seen_;
    seen_ = with_distinct_names(nodes_.look(answer_wait, &stopping_));
    seen_at_ = steady_now();
    return seen_;
  }

  /// Asks the node at place NUMBER of `api/now`, for the parameter `node=NUMBER`. Returns nothing after a failure,
  /// which is in `res` then.
  std::optional<json> ask(const httplib::Request& req, httplib::Response& res, const json& question) const {
    const auto text = req.get_param_value("node");
    std::size_t number = 0;
    const auto [end, ec] = std::from_chars(text.data(), text.data() + text.size(), number);
    const auto& sockets = nodes_.sockets();
    if (ec != std::errc{} || end != text.data() + text.size() || number >= sockets.size())
      return fail(res, 400, {errc::bad_value, "node: expected 0 to " + std::to_string(sockets.size() - 1)});
    auto said = ask_node(sockets[number], question, question_wait, &stopping_);
    if (!said) return fail(res, 502, said.error());
    return *std::move(said);
  }

  void why(const httplib::Request& req, httplib::Response& res) const {
    const auto question = request_message(why_request{.destination = req.get_param_value("destination")});
    if (const auto said = ask(req, res, question)) answer(res, *said);
  }

  void lace(const httplib::Request& req, httplib::Response& res) const {
    const auto said =
        ask(req, res, request_message(domain_graph_request{req.get_param_value("domain"), lace_blocks_max}));
    if (!said) return;
    if (const auto graph = read_reply<domain_graph_request::reply>(*said))
      res.set_content(draw_lace(*graph), "image/svg+xml");
    else
      fail(res, 502, graph.error());
  }

  void trace(const httplib::Request& req, httplib::Response& res) const {
    const auto id = req.get_param_value("id");
    if (parse_trace_id(id))
      answer(res, json_of(path_of_trace(nodes_.sockets(), id, answer_wait, &stopping_)));
    else
      fail(res, 400, {errc::bad_value, "id: expected 32 hexadecimal digits"});
  }

  observer nodes_;
  std::mutex looking_; ///< guards `nodes_`, `seen_`, `seen_at_`
  json seen_;
  std::optional<steady_time> seen_at_;
  std::atomic<std::uint16_t> port_ = 0;
  stop_event stopping_;
  http_server server_{workers}; ///< last, because its threads use the others
};

} // namespace

expected<dashboard> serve_dashboard(std::vector<std::filesystem::path> sockets, std::uint16_t port) {
  auto made = std::make_shared<dashboard_server>(std::move(sockets));
  HANSE_TRY(port, made->start(port));
  const auto url = std::string{"http://"} + address + ":" + std::to_string(port) + "/" + made->token + "/";
  return dashboard{url, port, made->token, made};
}

} // namespace hanse::app
