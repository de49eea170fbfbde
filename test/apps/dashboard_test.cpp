// The dashboard's HTTP: who is let in, what is answered, that the page brings everything along. Nodes are scripted.
// How the page looks is for a browser: test/users/dashboard_browser.py.
#include "apps/captured_run.hpp"
#include "apps/watched_backend.hpp"
#include "hanse/cli/watch/dashboard.hpp"
#include "hanse/node/http/http_client.hpp"

namespace dashboard_test {

using namespace hanse;
using namespace hanse::app;
using hanse::test::has;
using hanse::test::watched_node;
using nlohmann::json;

namespace {

struct served {
  watched_node a{"a", "b"}, b{"b", "a"};
  dashboard server = start({a.socket, b.socket});
  http_client client{"http://127.0.0.1:" + std::to_string(server.port)};
  std::string root = "/" + server.token + "/";

  static dashboard start(std::vector<std::filesystem::path> sockets) {
    auto started = serve_dashboard(std::move(sockets), 0);
    REQUIRE_MESSAGE(started, to_string(started.error()));
    return *std::move(started);
  }

  http_response send(const http_request& request) {
    auto reply = client.send(request, std::chrono::seconds{30});
    REQUIRE_MESSAGE(reply, request.target);
    return *reply;
  }
  http_response get(const std::string& path, const decltype(http_headers::fields)& headers = {}) {
    return send({"GET", path, {headers}});
  }
  json ask(const std::string& what) {
    const auto reply = get(root + what);
    CHECK(reply.status == 200);
    return json::parse(reply.body);
  }
};

} // namespace

TEST_CASE("the dashboard is served only at the address that contains its secret token") {
  served s;
  CHECK(s.server.token.size() == 48);
  CHECK(s.get(s.root).status == 200);
  auto wrong = s.root;
  wrong[5] = wrong[5] == '0' ? '1' : '0';
  for (const auto& path : {std::string{"/"}, std::string{"/api/now"}, wrong, wrong + "api/now", "/" + s.server.token,
                           s.root.substr(0, 20) + "/", "/" + s.server.token + "x/", std::string{"//api/now"}}) {
    CAPTURE(path);
    const auto reply = s.get(path);
    CHECK(reply.status == 403);
    CHECK(!has(reply.body, s.server.token));
    CHECK(!has(reply.body, "nodes"));
  }
  CHECK(s.get(s.root + "api/nothing").status == 404);
}

TEST_CASE("requests under another host name are refused, because another page could use one") {
  served s;
  const auto port = ":" + std::to_string(s.server.port);
  for (const auto& host : {std::string{"evil.example"}, "evil.example" + port, "127.0.0.1.evil.example" + port,
                           std::string{"127.0.0.1"}, std::string{"127.0.0.1:1"}})
    CHECK(s.get(s.root + "api/now", {{"Host", host}}).status == 403);
  CHECK(s.get(s.root + "api/now", {{"Host", "localhost" + port}}).status == 200);
  CHECK(s.get(s.root, {{"Sec-Fetch-Site", "cross-site"}}).status == 403);
  CHECK(s.get(s.root, {{"Sec-Fetch-Site", "none"}}).status == 200);
}

TEST_CASE("the dashboard accepts only requests that read") {
  served s;
  CHECK(s.send({"POST", s.root + "api/now", {}, "{}"}).status == 405);
  CHECK(s.send({"DELETE", s.root + "api/now"}).status == 405);
  CHECK(s.send({"HEAD", s.root + "api/now"}).status == 200);
}

TEST_CASE("the dashboard does not compress, although a browser offers it") {
  served s;
  const auto reply = s.get(s.root, {{"Accept-Encoding", "gzip, deflate, br"}});
  CHECK(reply.status == 200);
  CHECK(!reply.headers.find("Content-Encoding"));
}

TEST_CASE("the dashboard listens only on loopback") {
  served s;
  http_client other{"http://127.0.0.2:" + std::to_string(s.server.port)};
  CHECK(!other.send({"GET", s.root}, std::chrono::seconds{30}));
}

TEST_CASE("the page contains its styles and scripts, and may load nothing from elsewhere") {
  served s;
  const auto reply = s.get(s.root);
  const auto& page = reply.body;
  CHECK(has(page, "<style>"));
  CHECK(has(page, "draw_topology"));
  CHECK(!has(page, "/*style*/"));
  CHECK(!has(page, "/*script*/"));
  auto rest = page;
  for (auto at = rest.find("http://www.w3.org/2000/svg"); at != rest.npos; at = rest.find("http://www.w3.org/2000/svg"))
    rest.erase(at, 26); // the name of a namespace, which nothing is loaded from
  for (const auto* part : {"http:", "https:", "src=", "href", "url(", "@import", "import("}) {
    CAPTURE(part);
    CHECK(!has(rest, part));
  }
  const auto policy = reply.headers.find("Content-Security-Policy").value_or("");
  CHECK(has(policy, "default-src 'none'"));
  CHECK(has(policy, "connect-src 'self'"));
  const auto nonce = policy.substr(policy.find("nonce-") + 6, 32);
  CHECK(has(page, "<script nonce=\"" + nonce + "\">"));
  CHECK(!has(s.get(s.root).body, nonce)); // another one each time
  CHECK(reply.headers.find("Cache-Control") == "no-store");
  CHECK(reply.headers.find("Referrer-Policy") == "no-referrer");
}

TEST_CASE("one answer has everything that the page shows") {
  served s;
  const auto view = s.ask("api/now");
  REQUIRE(view.at("nodes").size() == 2);
  for (const auto& n : view.at("nodes")) {
    CHECK(n.at("ok") == true);
    for (const auto* key : {"name", "identity", "version", "pid", "uptime_ms", "addresses", "socket", "messages",
                            "bytes", "drops", "links", "engines", "domains", "topics"})
      CHECK_MESSAGE(n.contains(key), key);
    CHECK(n["drops"]["replayed"]["total"] == 2);
    CHECK(n["links"][0]["queued"] == 3);
    CHECK(n["links"][0]["rtt_us"] == 2500);
    CHECK(n["domains"][0]["list"].size() == 2);
    CHECK(n["topics"][0]["eager"] == json::array({"hk1b"}));
    CHECK(n["engines"][0]["name"] == "echo");
    CHECK(!n.contains("blocks"));
  }
  CHECK(view["nodes"][0]["name"] == "a");
  CHECK(view["nodes"][1]["name"] == "b");
}

TEST_CASE("the path of a message is assembled from all nodes, in order of time") {
  served s;
  const auto event = [](std::uint64_t t, const char* node, const char* what) {
    return json{{"time_us", t}, {"node", test::watched_id(node)}, {"event", what}};
  };
  s.a.backend.set("trace", {{"events", {event(10, "a", "post"), event(40, "a", "reply")}}});
  s.b.backend.set("trace", {{"events", {event(20, "b", "receive")}}});
  auto path = s.ask("api/trace?id=" + std::string(32, 'a'));
  REQUIRE(path.at("events").size() == 3);
  CHECK(path["events"][1]["event"] == "receive");
  CHECK(path["nodes"][0]["events"] == 2);
  s.b.server = nullptr;
  path = s.ask("api/trace?id=" + std::string(32, 'a'));
  CHECK(path["events"].size() == 2);
  CHECK(path["nodes"][1]["ok"] == false); // the page says that steps are missing
  CHECK(s.get(s.root + "api/trace?id=zz").status == 400);

  const std::string older(32, '1'), newer(32, '2');
  s.a.backend.set("traces", {{"traces", {{{"trace", older}, {"time_us", 10}}, {{"trace", newer}, {"time_us", 30}}}}});
  CHECK(s.ask("api/traces")["traces"][0]["trace"] == newer);
}

TEST_CASE("questions about routes and blocklaces go to the node that the page names") {
  served s;
  s.b.backend.set("why", {{"kind", "engine"}, {"chosen", "hk1b"}});
  CHECK(s.ask("api/why?node=1&destination=echo")["chosen"] == "hk1b");
  CHECK(s.get(s.root + "api/why?node=0&destination=echo").status == 502);
  s.b.backend.set(
      "domain_graph",
      {{"domain", test::watched_id("lab")},
       {"name", "lab"},
       {"creators", {{{"identity", test::watched_id("a")}, {"name", "<b>a"}, {"level", 1}, {"forked", true}}}},
       {"blocks",
        {{{"id", "0"},
          {"creator", 0},
          {"seq", 1},
          {"height", 1},
          {"preds", json::array()},
          {"is_fork", true},
          {"kind", "put"},
          {"text", "x"}}}},
       {"members", json::array()},
       {"left_out", 0}});
  const auto lace = s.get(s.root + "api/lace.svg?node=1&domain=hk1lab");
  CHECK(lace.status == 200);
  CHECK(lace.content_type == "image/svg+xml");
  CHECK(has(lace.body, "class=\"block bad\""));
  CHECK(has(lace.body, "&lt;b&gt;a"));
  CHECK(s.b.backend.last_request()["domain"] == "hk1lab");
  for (const auto* node : {"2", "-1", "x", "", "0x1"})
    CHECK(s.get(s.root + "api/lace.svg?domain=d&node=" + node).status == 400);
}

TEST_CASE("a port that is in use is reported as an error and not shared") {
  served s;
  const auto second = serve_dashboard({s.a.socket}, s.server.port);
  REQUIRE(!second);
  CHECK(second.error() == errc::already_exists);
  CHECK(has(second.error().detail, "is in use"));
}

} // namespace dashboard_test
