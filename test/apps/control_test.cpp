// The control socket, server and client together, with a scripted backend.
#include "apps/captured_run.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/control_server.hpp"
#include "hanse/text/text_file.hpp"
#include "kit/temporary_directory.hpp"

#include <condition_variable>
#include <doctest/doctest.h>
#include <future>
#include <list>
#include <set>
#include <sys/stat.h>

namespace control_test {

using namespace hanse;
using namespace hanse::app;
using namespace std::chrono_literals;
using hanse::test::has;
using hanse::test::temporary_directory;
using nlohmann::json;

namespace {

/// A few commands; `wait` waits until it is let go.
struct scripted_backend final : control_backend {
  scripted_backend() {
    commands["status"] = {[](control_request& r) -> control_result {
                            HANSE_CHECK(r.check());
                            return json{{"name", "scripted"}};
                          },
                          true};
    commands["buggy"] = {[](control_request&) -> control_result { throw std::runtime_error("a bug"); }};
    commands["failing"] = {[](control_request&) -> control_result { return error{errc::io_error, "disk"}; }};
    commands["large"] = {[](control_request&) { return json{{"big", std::string(1'500'000, 'x')}}; }};
    commands["bytes"] = {[](control_request&) { return json{{"data", json::binary({0, 10, 255})}}; }};
    commands["echo"] = {[](control_request& r) -> control_result {
      const json all{{"name", r.in.name("name")},
                     {"protocol", r.in.protocol("protocol", "echo/1.0")},
                     {"body", r.in.required_list("body")},
                     {"count", r.in.count("count", 1, 9, 3)}};
      HANSE_CHECK(r.check());
      return all;
    }};
    commands["repeat"] = {[](control_request& r) -> control_result {
      while (true) {
        HANSE_TRY(auto line, r.input(steady_now() + 30s));
        r.progress(std::move(line));
      }
    }};
    commands["repeat_as_fiber"] = {.answer = commands["repeat"].answer, .needs_thread = false};
    commands["thread"] = {[](control_request&) { return json{{"id", ::gettid()}}; }};
    commands["flood"] = {.answer = [this](control_request& r) -> control_result {
                           while (flooded < 1000 && r.progress({{"text", std::string(10'000, 'x')}})) ++flooded;
                           return json::object();
                         },
                         .needs_thread = false};
    commands["read"] = {[](control_request& r) -> control_result {
      HANSE_TRY(const auto text, read_rest(r.file, 100, "file"));
      return json{{"text", text}};
    }};
    commands["wait"] = {[this](control_request&) -> control_result {
      std::unique_lock lock{mutex};
      ++waiting;
      changed.notify_all();
      changed.wait(lock, [this] { return released; });
      return json::object();
    }};
  }

  void release() {
    std::lock_guard lock{mutex};
    released = true;
    changed.notify_all();
  }
  void await_waiting(int n) {
    std::unique_lock lock{mutex};
    changed.wait(lock, [&] { return waiting >= n; });
  }

  std::mutex mutex;
  std::condition_variable changed;
  int waiting = 0;
  bool released = false;
  std::atomic<int> flooded = 0;
};

struct served {
  temporary_directory dir;
  std::filesystem::path socket = dir / "data/control.sock";
  scripted_backend backend;
  std::unique_ptr<control_server> server;

  explicit served(bool for_programs = false, std::size_t clients_max = 16) {
    auto s = control_server::start(socket, backend, for_programs, clients_max);
    REQUIRE_MESSAGE(s, to_string(s.error()));
    server = *std::move(s);
  }
  ~served() { backend.release(); }

  control_result ask(const json& request) { return ask_node(socket, request, 30s); }
};

std::ptrdiff_t count_threads() {
  return std::distance(std::filesystem::directory_iterator{"/proc/self/task"}, {});
}

const json wait{{"command", "wait"}};

std::string raw(const std::filesystem::path& socket, const std::string& text) {
  auto fd = connect_local(socket);
  REQUIRE(fd);
  line_channel channel{*std::move(fd), control_line_max, nullptr};
  auto deadline = std::chrono::steady_clock::now() + 30s;
  (void)channel.write_line(text, deadline);
  auto line = channel.read_line(deadline);
  return line ? *line : to_string(line.error());
}

/// A connection that stays open.
struct lasting_client {
  message_channel lines;

  explicit lasting_client(const served& s) : lines(connect_local(s.socket).value(), message_reader{8}, nullptr) {}
  void say(const json& line, int file = -1) { REQUIRE(lines.write(line, steady_now() + 30s, file)); }
  json hear() {
    const auto line = lines.read(steady_now() + 30s);
    REQUIRE(line);
    return line->message;
  }
  json ask(const json& request) {
    say(request);
    return hear();
  }
};

} // namespace

TEST_CASE("the backend gets the requests, and the client gets the answers") {
  served s;
  CHECK(s.ask({{"command", "status"}})->at("name") == "scripted");
  const auto answer = s.ask({{"command", "echo"}, {"name", "a"}, {"body", {1, "x"}}, {"count", 5}});
  REQUIRE(answer);
  CHECK(*answer == json{{"name", "a"}, {"protocol", "echo/1.0"}, {"body", {1, "x"}}, {"count", 5}});
  CHECK(s.ask({{"command", "large"}})->at("big").get<std::string>().size() == 1'500'000);
}

TEST_CASE("an error arrives with its code and detail, and an exception arrives as an internal error") {
  served s;
  auto answer = s.ask({{"command", "failing"}});
  CHECK(answer.error() == errc::io_error);
  CHECK(answer.error().detail == "disk");
  CHECK(s.ask({{"command", "buggy"}}).error() == errc::internal);
}

TEST_CASE("the socket has mode 0600 in a directory of mode 0700, and is removed at the end") {
  std::filesystem::path socket;
  {
    served s;
    socket = s.socket;
    struct stat info {};
    REQUIRE(::stat(socket.c_str(), &info) == 0);
    CHECK((info.st_mode & 0777) == 0600);
    REQUIRE(::stat(socket.parent_path().c_str(), &info) == 0);
    CHECK((info.st_mode & 0777) == 0700);
    s.server = nullptr;
    CHECK(!std::filesystem::exists(socket));
    CHECK(s.ask({{"command", "status"}}).error() == errc::not_found);
  }
}

TEST_CASE("a directory that others can read and a path that is too long are refused") {
  temporary_directory dir;
  scripted_backend backend;
  std::filesystem::create_directory(dir / "open");
  ::chmod((dir / "open").c_str(), 0755);
  CHECK(control_server::start(dir / "open/c.sock", backend).error() == errc::bad_permissions);
  CHECK(control_server::start(dir / std::string(120, 'x'), backend).error() == errc::too_long);
}

TEST_CASE("a socket that a node serves is not replaced, but one that a dead node left is") {
  served s;
  scripted_backend other;
  CHECK(control_server::start(s.socket, other).error() == errc::already_exists);
  CHECK(s.ask({{"command", "status"}}));

  temporary_directory dir;
  auto stale = dir / "stale.sock";
  {
    auto listener = listen_local(stale);
    REQUIRE(listener);
  } // closed without unlink, as after kill -9
  CHECK(std::filesystem::exists(stale));
  CHECK(ask_node(stale, {{"command", "status"}}, 1s).error() == errc::unreachable);
  auto again = control_server::start(stale, other);
  CHECK(again);
}

TEST_CASE("a request that takes long does not block other clients") {
  served s;
  auto waiting = std::async(std::launch::async, [&] { return s.ask(wait); });
  s.backend.await_waiting(1);
  CHECK(s.ask({{"command", "status"}}));
  s.backend.release();
  CHECK(waiting.get());
}

TEST_CASE("the number of programs is limited, and one that leaves makes room for another") {
  served s{true, 3};
  std::list<lasting_client> clients;
  for (int i = 0; i < 3; ++i) CHECK(clients.emplace_back(s).ask({{"command", "status"}})["ok"] == true);
  CHECK(s.ask({{"command", "status"}}).error() == errc::table_full);
  clients.pop_back();
  auto deadline = std::chrono::steady_clock::now() + 30s;
  auto answer = s.ask({{"command", "status"}});
  while (!answer && std::chrono::steady_clock::now() < deadline) answer = s.ask({{"command", "status"}});
  CHECK(answer);
}

TEST_CASE("when all places are taken, the operator still gets answers, but no client can stay") {
  served s{false, 3};
  std::list<lasting_client> clients;
  for (int i = 0; i < 3; ++i) CHECK(clients.emplace_back(s).ask({{"command", "status"}})["ok"] == true);
  for (std::size_t i = 0; i < 2 * control_reserve_max; ++i) {
    lasting_client late{s};
    CHECK(late.ask({{"command", "status"}})["ok"] == true);
    CHECK(late.ask({{"command", "status"}})["error"]["code"] == "table_full");
  }
  CHECK(lasting_client{s}.ask({{"command", "repeat"}, {"channel", 1}})["error"]["code"] == "table_full");
  CHECK(clients.front().ask({{"command", "status"}})["ok"] == true);
}

TEST_CASE("requests on the channels of one connection run at once, take input and can be cancelled") {
  served s;
  lasting_client client{s};
  client.say({{"command", "wait"}, {"channel", 1}});
  client.say({{"command", "repeat"}, {"channel", 2}});
  CHECK(client.ask({{"command", "status"}, {"channel", 3}})["channel"] == 3);
  CHECK(client.ask({{"command", "status"}, {"channel", 3}})["ok"] == true);
  CHECK(client.ask({{"command", "status"}, {"channel", 1}})["error"]["code"] == "already_exists");
  CHECK(client.ask({{"channel", 2}, {"word", "hi"}}) == json{{"channel", 2}, {"done", false}, {"word", "hi"}});
  CHECK(client.ask({{"channel", 2}, {"cancel", true}})["error"]["code"] == "cancelled");
  s.backend.release();
  CHECK(client.hear()["channel"] == 1);
}

TEST_CASE("a hundred clients and a thousand waiting requests take no thread") {
  served s{false, 256};
  const auto threads = count_threads();
  std::list<lasting_client> clients;
  for (int i = 0; i < 100; ++i) {
    auto& client = clients.emplace_back(s);
    for (int channel = 1; channel <= 10; ++channel) {
      client.say({{"command", "repeat_as_fiber"}, {"channel", channel}});
      REQUIRE(client.ask({{"channel", channel}, {"word", i}})["word"] == i);
    }
  }
  CHECK(count_threads() <= threads);
  s.server->stop();
  for (auto& client : clients)
    for (int i = 0; i < 10; ++i) REQUIRE(client.hear()["error"]["detail"] == "the node is stopping");
}

TEST_CASE("requests that block use the same threads again") {
  served s;
  lasting_client client{s};
  std::set<int> threads;
  for (int i = 0; i < 200; ++i) threads.insert(client.ask({{"command", "thread"}})["result"]["id"].get<int>());
  CHECK(threads.size() < 100); // the next request may come before the last one's thread is free
}

TEST_CASE("a client that does not read holds up only its own requests, and then gets every message") {
  served s;
  lasting_client slow{s};
  slow.say({{"command", "flood"}, {"channel", 1}});
  while (s.backend.flooded == 0) REQUIRE(s.ask({{"command", "status"}}));
  CHECK(s.ask({{"command", "large"}}));
  CHECK(s.backend.flooded < 1000);
  for (int i = 0; i < 1000; ++i) REQUIRE(slow.hear()["done"] == false);
  CHECK(slow.hear()["ok"] == true);
}

TEST_CASE("the channels of all clients are limited together") {
  served s{false, 2};
  lasting_client first{s}, second{s};
  for (int i = 1; i <= 8; ++i) first.say({{"command", "wait"}, {"channel", i}});
  s.backend.await_waiting(8);
  CHECK(second.ask({{"command", "status"}, {"channel", 1}})["error"]["code"] == "table_full");
  CHECK(s.ask({{"command", "status"}}));
  s.backend.release();
}

TEST_CASE("a file goes to the request that it came with, also if several lines are read at once") {
  served s;
  lasting_client client{s};
  client.say(wait); // the lines below pile up behind it
  for (int i = 1; i <= 8; ++i) {
    const auto path = s.dir / std::to_string(i);
    REQUIRE(write_new_file(path, std::to_string(i)));
    client.say({{"command", "read"}, {"channel", i}}, i % 2 == 0 ? open_file(path)->get() : -1);
  }
  s.backend.release();
  client.hear();
  for (int i = 0; i < 8; ++i) {
    auto reply = client.hear();
    const int channel = reply["channel"];
    CHECK(reply["result"]["text"] == (channel % 2 == 0 ? json(std::to_string(channel)) : json{}));
  }
}

TEST_CASE("a folder with a link to the socket leads to the next server, too") {
  served s;
  for (int run = 0; run < 2; ++run) {
    REQUIRE(s.server->link_into(s.dir / "mounted"));
    CHECK(ask_node(s.dir / "mounted/control.sock", {{"command", "status"}}, 30s));
    s.server = nullptr;
    s.server = control_server::start(s.socket, s.backend).value();
  }
}

TEST_CASE("stopping the server disconnects idle clients and lets running requests finish") {
  served s;
  auto idle = connect_local(s.socket);
  REQUIRE(idle);
  auto waiting = std::async(std::launch::async, [&] { return s.ask(wait); });
  s.backend.await_waiting(1);
  s.server->stop();
  s.backend.release();
  CHECK(waiting.get());
  s.server = nullptr; // joins: would hang if the idle client kept its thread
}

TEST_CASE("a client gets an error when its timeout ends or it is cancelled") {
  served s;
  CHECK(ask_node(s.socket, wait, 50ms).error() == errc::timed_out);
  stop_event cancel;
  cancel.set();
  CHECK(ask_node(s.socket, wait, 10s, &cancel).error() == errc::cancelled);
}

TEST_CASE("an invalid line gets an error, and the server goes on") {
  served s;
  CHECK(has(raw(s.socket, "hello"), "bad_value"));
  CHECK(has(raw(s.socket, ""), "bad_value"));
  CHECK(has(raw(s.socket, "[]"), "bad_value"));
  CHECK(has(raw(s.socket, std::string(control_line_max + 10, ' ')), "too_long"));
  CHECK(s.ask({{"command", "status"}}));
}

TEST_CASE("bytes are bytes in a frame, and hexadecimal in a line") {
  served s;
  const auto data = json::binary({0, 10, 255});
  const json request{{"command", "echo"}, {"name", "a"}, {"body", {-1, 2.5, nullptr, "text", data}}};
  CHECK(s.ask(request)->at("body") == request["body"]);
  CHECK(lasting_client{s}.ask({{"command", "bytes"}})["result"]["data"] == "000aff");
}

TEST_CASE("asking for frames does not use up the one request of a late client") {
  served s{false, 1};
  lasting_client first{s};
  CHECK(first.ask({{"command", "status"}})["ok"] == true);
  CHECK(s.ask({{"command", "status"}}));
}

TEST_CASE("a frame is refused if it is no MessagePack, too deep, or has more values than are allowed") {
  const auto unpack = [](const std::string& hex) { return unpack_message(from_hex(hex).value(), 3, 10'000); };
  CHECK(unpack("82a162cc01a161ca3f800000").value() == json{{"a", 1.0}, {"b", 1}}); // it need not be canonical
  CHECK(unpack("81a1ffa1fe").value() == json{{"\xff", "\xfe"}});
  CHECK(unpack("810102").value() == json{{"1", 2}});
  for (const auto* wrong : {"", "c1", "9201", "0101", "d40100", "819001", "82a16101a16102", "c6ffffffff00"})
    CHECK(unpack(wrong).code() == errc::bad_value);
  CHECK(unpack("91919190").code() == errc::too_deep);
  CHECK(unpack("ddffffffff").code() == errc::too_long);
  const json path{{"\xff", "caf\xe9"}};
  CHECK(unpack_message(pack_message(path), 3, 10'000).value() == path);
}

TEST_CASE("a node that does not know a command or an argument is reported as older") {
  served s;
  for (const auto& request : {json{{"command", "novelty"}}, json{{"command", "status"}, {"novelty", true}}}) {
    const auto answer = s.ask(request);
    REQUIRE(answer.code() == errc::unsupported_version);
    CHECK(answer.error().detail == R"(the node is older than this program, and does not know "novelty"; restart it)");
  }
  CHECK(s.ask({{"command", "echo"}, {"name", "A"}, {"body", json::array()}}).code() == errc::bad_value);
}

TEST_CASE("a request with an unknown, missing or wrong argument is refused") {
  scripted_backend backend;
  auto refusal = [&](const std::string& line) {
    auto answer = backend.answer(line);
    REQUIRE(!answer);
    CHECK(answer.error() == errc::bad_value);
    return answer.error().detail;
  };
  CHECK(refusal(R"({"command": "statsu"})") == "unknown command \"statsu\"; did you mean \"status\"?");
  CHECK(has(refusal(R"({"command": "status", "x": 1})"), "x: unknown key"));
  CHECK(has(refusal(R"({"command": "echo", "name": "a"})"), "the key \"body\" is missing"));
  CHECK(has(refusal(R"({"command": "echo", "name": "a", "body": {}})"), "body: expected a list"));
  CHECK(has(refusal(R"({"command": "echo", "name": "A", "body": []})"), "name: expected 1 to 64 of a-z"));
  CHECK(has(refusal(R"({"command": "echo", "name": "a", "body": [], "protocol": "p"})"), "NAME/VERSION"));
  CHECK(has(refusal(R"({"command": "echo", "name": "a", "body": [], "count": 0})"), "from 1 to 9"));
  CHECK(has(refusal(std::string(5000, '[')), "nested deeper"));
}

TEST_CASE("programs may use only the commands that are meant for them") {
  scripted_backend backend;
  CHECK(backend.answer(R"({"command": "status"})", -1, {}, true));
  CHECK(backend.answer(R"({"command": "large"})", -1, {}, true).code() == errc::permission_denied);
}

TEST_CASE("any line from a node decodes to a result, an error or a progress line") {
  CHECK(!decode_reply(R"({"done": false, "note": 1})"));
  CHECK(decode_reply(R"({"done": true, "ok": true, "result": {"a": 1}})")->value().at("a") == 1);
  CHECK(decode_reply(R"({"done": true, "ok": false, "error": {"code": "no_route", "detail": "d"}})")->error() ==
        errc::no_route);
  for (const auto* odd : {"", "x", "[]", R"({"done": true})", R"({"done": true, "error": 5})",
                          R"({"done": true, "ok": false, "error": {"code": 5}})"})
    CHECK(!decode_reply(odd)->has_value());
  CHECK(errc_of("replayed") == errc::replayed);
  CHECK(errc_of("nonsense") == errc::internal);
}

} // namespace control_test
