// The observer's rates and the screen of `hanse top`, with nodes whose answers are set here.
#include "apps/captured_run.hpp"
#include "apps/watched_backend.hpp"
#include "hanse/cli/watch/observer.hpp"
#include "hanse/cli/watch/top_screen.hpp"
#include "hanse/text/text_table.hpp"

namespace watch_test {

using namespace hanse;
using namespace hanse::app;
using namespace std::chrono_literals;
using hanse::test::captured_run;
using hanse::test::has;
using hanse::test::watched_node;
using nlohmann::json;

namespace {

std::string text_of(const std::vector<screen_line>& lines) {
  std::string text;
  for (const auto& l : lines) text += l.text + "\n";
  return text;
}

/// A view with so many nodes, all linked to each other, and drops.
json large_view(std::size_t count) {
  const auto counter = [](double r) { return json{{"total", 1000}, {"per_s", r}}; };
  json view{{"at_ms", 1}, {"interval_ms", 1000}, {"nodes", json::array()}};
  for (std::size_t i = 0; i < count; ++i) {
    const auto name = "node" + std::to_string(i);
    json n{{"ok", true},
           {"name", name},
           {"identity", "hk1" + name},
           {"socket", "/s"},
           {"uptime_ms", 1000},
           {"engines", json::array()},
           {"messages", {{"received", counter(12345)}, {"sent", counter(7.25)}}},
           {"bytes", {{"received", counter(1e9)}, {"sent", counter(10)}}},
           {"drops", {{"replayed", counter(1)}, {"bad_signature", counter(0)}, {"expired", counter(2)}}},
           {"links", json::array()},
           {"topics", json::array()},
           {"domains", json::array()}};
    for (std::size_t k = 0; k < count; ++k)
      if (k != i)
        n["links"].push_back({{"peer", "hk1node" + std::to_string(k)},
                              {"name", "node" + std::to_string(k)},
                              {"connected", true},
                              {"rtt_us", 150},
                              {"messages_in", counter(5)},
                              {"messages_out", counter(5)},
                              {"bytes_in", counter(1)},
                              {"bytes_out", counter(1)},
                              {"queued", 0}});
    view["nodes"].push_back(std::move(n));
  }
  return json::parse(view.dump()); // numbers as they come from a node: unsigned
}

} // namespace

TEST_CASE("a rate is the difference between two observations divided by the time between them") {
  watched_node node{"a"};
  observer nodes{{node.socket}};
  auto first = nodes.look(5s);
  CHECK(first.at("interval_ms").is_null());
  CHECK(first["nodes"][0]["messages"]["received"] == json{{"total", 10}, {"per_s", nullptr}});
  node.set_counters(110, 6000, 2, 50);
  std::this_thread::sleep_for(20ms);
  auto second = nodes.look(5s)["nodes"][0];
  const auto per_s = second["messages"]["received"]["per_s"].get<double>();
  CHECK(per_s > 0);
  CHECK(per_s < 100 / 0.02);
  CHECK(second["bytes"]["received"]["per_s"].get<double>() / per_s == doctest::Approx(50));
  CHECK(second["drops"]["replayed"]["per_s"] == 0);
  CHECK(second["topics"][0]["delivered"]["per_s"].get<double>() / per_s == doctest::Approx(0.5));
  CHECK(second["domains"][0]["online"] == 1);
  CHECK(second["domains"][0]["list"].size() == 2);
}

TEST_CASE("the rates of a link use the node's own time, and stay the same until the next measurement") {
  watched_node node{"a"};
  observer nodes{{node.socket}};
  const auto link = [&] { return nodes.look(5s)["nodes"][0]["links"][0]; };
  CHECK(link()["messages_in"]["per_s"].is_null());
  node.set_link(300, 5000, 3000); // 200 in 2 s of the node's time, whatever the time here
  CHECK(link()["messages_in"] == json{{"total", 300}, {"per_s", 100.0}});
  CHECK(link()["messages_in"]["per_s"] == 100.0);
  node.set_link(20, 100, 4000); // a new link to the same peer counts from zero
  CHECK(link()["messages_in"]["per_s"].is_null());
}

TEST_CASE("rates start again after a node's restart, and a new kind of drop counts from zero") {
  watched_node node{"a"};
  observer nodes{{node.socket}};
  (void)nodes.look(5s);
  node.backend.set("counters", {{"drops", {{"replayed", 2}, {"expired", 5}}}, {"messages", {{"received", 500}}}});
  auto second = nodes.look(5s)["nodes"][0];
  CHECK(second["drops"]["expired"]["per_s"].get<double>() > 0);
  node.backend.set("status", {{"name", "a"}, {"identity", test::watched_id("a")}, {"pid", 8}});
  auto third = nodes.look(5s)["nodes"][0];
  CHECK(third["drops"]["expired"]["per_s"].is_null());
  CHECK(third["messages"]["received"] == json{{"total", 500}, {"per_s", nullptr}});
}

TEST_CASE("a node that does not answer is shown with its name and does not delay the others") {
  watched_node good{"a"};
  watched_node late{"b"};
  observer nodes{{good.socket, late.socket, good.dir / "nowhere.sock"}};
  (void)nodes.look(5s);
  late.server = nullptr;
  const auto view = nodes.look(5s);
  CHECK(view["nodes"][0]["ok"] == true);
  CHECK(view["nodes"][1]["ok"] == false);
  CHECK(view["nodes"][1]["name"] == "b");
  CHECK(view["nodes"][2]["error"]["code"] == "not_found");
  const auto text = text_of(draw_top(view, 100, 0));
  CHECK(has(text, "2 without an answer"));
  CHECK(has(text, "no answer: not_found"));
}

TEST_CASE("if a node does not support a command, that part of its data is empty") {
  watched_node node{"a"};
  node.backend.set("domain_status", json::object());
  observer nodes{{node.socket}};
  const auto seen = nodes.look(5s)["nodes"][0];
  CHECK(seen["domains"].empty());
  CHECK(!seen.contains("blocks"));
}

TEST_CASE("the output fits the size of the screen and says what it leaves out") {
  struct size {
    std::size_t width, height, nodes;
  };
  for (const size s : {size{80, 24, 5}, {80, 24, 60}, {40, 10, 5}, {20, 2, 3}, {200, 60, 20}}) {
    const auto lines = draw_top(large_view(s.nodes), s.width, s.height, top_section::all, "q: quit");
    CAPTURE(s.width);
    CAPTURE(s.nodes);
    CHECK(lines.size() <= s.height);
    for (const auto& l : lines) CHECK(width_of(l.text) <= s.width);
  }
  const auto text = text_of(draw_top(large_view(9), 80, 24));
  CHECK(has(text, "node4"));
  CHECK(has(text, "12.3k"));
  CHECK(has(text, "more"));
  CHECK(has(text, "bad_signature"));
  CHECK(has(text, "<1 ms"));
}

TEST_CASE("each link is shown once, and one section can fill the screen") {
  const auto text = text_of(draw_top(large_view(3), 100, 0));
  CHECK(has(text, "node0 - node1"));
  CHECK(!has(text, "node1 - node0"));
  const auto links = text_of(draw_top(large_view(3), 100, 0, top_section::links));
  CHECK(has(links, "node1 - node2"));
  CHECK(!has(links, "DROPPED"));
  CHECK(has(text_of(draw_top(large_view(3), 100, 0, top_section::topics)), "nothing to show"));
}

TEST_CASE("control characters in names of peers are not printed") {
  auto view = large_view(2);
  view["nodes"][0]["name"] = "\033[2Jevil";
  view["nodes"][0]["links"][0]["name"] = "\r\nx";
  for (const auto& l : draw_top(view, 80, 24))
    for (const char c : l.text) CHECK(static_cast<unsigned char>(c) >= 0x20);
}

TEST_CASE("hanse top reports members with different states and keys that write at two places") {
  auto view = large_view(2);
  view["nodes"][0]["domains"] = {{{"domain", "hk1lab"},
                                  {"name", "lab"},
                                  {"role", "member"},
                                  {"members", 2},
                                  {"online", 1},
                                  {"state", "aa"},
                                  {"forked", {"hk1x"}}}};
  view["nodes"][1]["domains"] = {
      {{"domain", "hk1lab"}, {"name", "lab"}, {"role", "member"}, {"members", 3}, {"online", 2}, {"state", "bb"}}};
  const auto text = text_of(draw_top(view, 100, 0, top_section::domains));
  CHECK(has(text, "2 differ"));
  CHECK(has(text, "1 forked"));
}

TEST_CASE("without a terminal, hanse top prints one observation as text or JSON, or an error") {
  watched_node node{"a"};
  captured_run shown{{"top", "--interval", "0.2", "--socket", node.socket}};
  CHECK(shown.exit_code == 0);
  CHECK(has(shown.out, "hanse top: 1 node"));
  CHECK(has(shown.out, "a - other"));
  CHECK(has(shown.out, "lab"));
  CHECK(has(shown.out, "news"));
  CHECK(!has(shown.out, "\033"));
  captured_run machine{{"top", "--json", "--interval", "0.2", "--socket", node.socket}};
  CHECK(json::parse(machine.out)["nodes"][0]["name"] == "a");
  captured_run nobody{{"top", "--interval", "0.2", "--socket", (node.dir / "none.sock").string()}};
  CHECK(nobody.exit_code == 1);
  CHECK(has(nobody.err, "no node answers at"));
}

TEST_CASE("the nodes of a test cluster are found in its directory") {
  hanse::test::temporary_directory dir;
  for (const auto* name : {"b", "a"}) std::filesystem::create_directories(dir / (std::string{name} + "/data"));
  std::filesystem::create_directories(dir / "other");
  const auto found = sockets_to_watch({}, dir.path.string());
  REQUIRE(found);
  REQUIRE(found->size() == 2);
  CHECK((*found)[0] == dir / "a/data/control.sock");
  CHECK(sockets_to_watch({}, (dir / "other").string()).error() == errc::not_found);
  CHECK(sockets_to_watch({}, (dir / "missing").string()).error() == errc::not_found);
  std::vector<std::string> many;
  while (many.size() <= watched_nodes_max) many.push_back(std::to_string(many.size()));
  CHECK(sockets_to_watch(many, "").error() == errc::table_full);
}

} // namespace watch_test
