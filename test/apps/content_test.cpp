// put and get between the command line and a node that is a shelf: open files over the control socket, and who gives up
// when.
#include "apps/captured_run.hpp"
#include "hanse/cli/content/content_client.hpp"
#include "hanse/control/control_server.hpp"
#include "hanse/domains/content/eris.hpp"
#include "hanse/text/text_file.hpp"
#include "kit/temporary_directory.hpp"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <mutex>
#include <thread>

namespace content_test {

using namespace hanse;
using namespace hanse::app;
using namespace std::chrono_literals;
using hanse::test::captured_run;
using hanse::test::has;
using hanse::test::temporary_directory;
using nlohmann::json;

namespace fs = std::filesystem;

namespace {

/// Keeps whole contents by a capability that is made of their hash.
struct shelf final : control_backend {
  shelf() {
    commands["content_put"] = {[this](control_request& r) -> control_result {
      const auto wanted = r.in.count("replicas", 0, 64, 0);
      if (slow) {
        while (r.progress(json{{"bytes", 1}})) std::this_thread::sleep_for(5ms);
        gone = true;
        return errc::cancelled;
      }
      HANSE_TRY(const auto content, read_rest(r.file, 1 << 20, "the client"));
      const auto size = content.size();
      const auto urn = keep(to_bytes(content));
      CHECK(r.progress(json{{"bytes", size}}));
      if (wanted > 1) return error{errc::threshold_not_met, "it is at 1 of 2 other members; remove " + urn};
      auto replicas = json::array();
      if (wanted == 1) replicas.push_back({{"name", "x"}});
      return json{{"content", urn}, {"bytes", size}, {"replicas", replicas}};
    }};
    commands["content_get"] = {[this](control_request& r) -> control_result {
      std::lock_guard guard{mutex};
      const auto found = contents.find(r.in.text("content"));
      if (found == contents.end()) return errc::not_found;
      const auto& c = found->second;
      if (c.size() > r.in.number("size_max", 0, UINT64_MAX, UINT64_MAX)) return errc::too_long;
      if (::write(r.file, c.data(), c.size()) != static_cast<ssize_t>(c.size())) return errc::io_error;
      return json{{"bytes", c.size()}, {"blocks_fetched", 0}, {"sources", json::array()}};
    }};
  }

  std::string keep(bytes content) {
    eris_capability c;
    c.root.reference = blake2b_256(content);
    std::lock_guard guard{mutex};
    contents[to_urn(c)] = std::move(content);
    return to_urn(c);
  }

  std::mutex mutex;
  std::map<std::string, bytes> contents;
  bool slow = false;
  std::atomic<bool> gone = false;
};

struct shelf_fixture {
  temporary_directory dir;
  fs::path socket = dir / "data/control.sock";
  shelf backend;
  std::unique_ptr<control_server> server;
  content_client client;

  shelf_fixture() {
    auto s = control_server::start(socket, backend);
    REQUIRE_MESSAGE(s, to_string(s.error()));
    server = *std::move(s);
    client.socket = socket;
  }
  captured_run run(std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), {"--socket", socket.string()});
    return captured_run{std::move(arguments)};
  }
  static std::string content_of(const fs::path& file) {
    std::ifstream in{file};
    return {std::istreambuf_iterator<char>{in}, {}};
  }
};

} // namespace

TEST_CASE_FIXTURE(shelf_fixture, "put stores a file, and get restores it without overwriting another one") {
  const auto file = dir.write("film", "a film");
  const auto put = run({"put", file.string()});
  REQUIRE(put.exit_code == exit_ok);
  REQUIRE(has(put.out, "urn:eris:"));
  const auto urn = put.out.substr(0, put.out.size() - 1);
  const auto out = dir / "film.out";
  REQUIRE(run({"get", urn, "-o", out.string()}).exit_code == exit_ok);
  CHECK(content_of(out) == "a film");
  // Nothing is overwritten, and what fails leaves nothing.
  CHECK(run({"get", urn, "-o", out.string()}).exit_code == exit_failed);
  const auto missing = dir / "missing";
  CHECK(run({"get", "urn:eris:x", "-o", missing.string()}).exit_code == exit_failed);
  CHECK_FALSE(fs::exists(missing));
  for (const auto& left : fs::directory_iterator{dir / ""}) CHECK(left.path().extension() != ".tmp");
}

TEST_CASE_FIXTURE(shelf_fixture, "put prints the capability but fails if there are fewer replicas than requested") {
  const auto file = dir.write("film", "a film");
  CHECK(run({"put", file.string(), "--replicas", "1"}).exit_code == exit_ok);
  const auto put = run({"put", file.string(), "--replicas", "2"});
  CHECK(put.exit_code == exit_failed);
  CHECK(has(put.out, "urn:eris:"));
  CHECK(has(put.err, "at 1 of 2 other members"));
}

TEST_CASE_FIXTURE(shelf_fixture, "a put ends at the node when its client disconnects") {
  backend.slow = true;
  stop_event cancel;
  client.cancel = &cancel;
  int lines = 0;
  client.on_progress = [&](const json& line) {
    CHECK(line.at("done") == false);
    if (++lines == 3) cancel.set();
  };
  const auto file = open_file(dir.write("film", "x"));
  REQUIRE(file);
  CHECK(client.ask(content_put_request{}, file->get()).code() == errc::cancelled);
  for (int i = 0; i < 2000 && !backend.gone; ++i) std::this_thread::sleep_for(5ms);
  CHECK(backend.gone);
}

} // namespace content_test
