// put and get between the command line and a node that is a shelf: open files over the control socket, directories as
// manifests, what a malicious manifest cannot do, and who gives up when.
#include "apps/captured_run.hpp"
#include "hanse/cli/content/content_tree.hpp"
#include "hanse/control/control_server.hpp"
#include "hanse/control/part_stream.hpp"
#include "hanse/domains/content/directory_manifest.hpp"
#include "hanse/domains/content/eris.hpp"
#include "hanse/text/text_file.hpp"
#include "kit/temporary_directory.hpp"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <mutex>
#include <sys/stat.h>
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
      std::string urn;
      std::size_t size = 0;
      const byte_source read = [&](std::span<std::byte> into) -> expected<std::size_t> {
        return static_cast<std::size_t>(std::max<ssize_t>(0, ::read(r.file, into.data(), into.size())));
      };
      const auto store = [&](const byte_source& source) -> expected<eris_capability> {
        bytes content, piece(4096);
        for (std::size_t n = 1; n > 0; content.insert(content.end(), piece.data(), piece.data() + n)) {
          HANSE_TRY(n, source(piece));
        }
        size += content.size();
        urn = keep(std::move(content));
        return parse_eris_urn(urn);
      };
      const auto answer = [&](byte_view data) { return write_all(r.file, data, "the client"); };
      if (r.in.flag("parts"))
        HANSE_CHECK(receive_parts(read, answer, store));
      else
        HANSE_CHECK(store(read));
      CHECK(r.progress(json{{"bytes", size}}));
      if (wanted > 1) return error{errc::threshold_not_met, "it is at 1 of 2 other members; remove " + urn};
      auto replicas = json::array();
      if (wanted == 1) replicas.push_back({{"node", "x"}});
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
  const auto file = memory_file(to_bytes("x"));
  REQUIRE(file);
  CHECK(client.put(file->get()).code() == errc::cancelled);
  for (int i = 0; i < 2000 && !backend.gone; ++i) std::this_thread::sleep_for(5ms);
  CHECK(backend.gone);
}

TEST_CASE_FIXTURE(shelf_fixture, "a directory is restored with its files and modes, but without links") {
  fs::create_directories(dir / "tree/below/empty");
  dir.write("tree/film", "a film");
  dir.write("tree/below/a name", "text");
  fs::permissions(dir / "tree/film", fs::perms{0640});
  fs::create_symlink("film", dir / "tree/link");
  tree_summary put;
  const auto urn = put_tree(client, dir / "tree", put);
  REQUIRE_MESSAGE(urn, to_string(urn.error()));
  CHECK(put.files == 2);
  CHECK(put.directories == 3);
  REQUIRE(put.left_out.size() == 1);
  CHECK(has(put.left_out[0], "link"));
  tree_summary got;
  const auto done = get_tree(client, *urn, dir / "copy", got);
  REQUIRE_MESSAGE(done, to_string(done.error()));
  CHECK(got.files == 2);
  CHECK(content_of(dir / "copy/film") == "a film");
  CHECK(content_of(dir / "copy/below/a name") == "text");
  CHECK(fs::is_directory(dir / "copy/below/empty"));
  struct stat is {};
  REQUIRE(::stat((dir / "copy/film").c_str(), &is) == 0);
  CHECK((is.st_mode & 0137) == 0); // nothing that it had not, whatever the umask
  CHECK(get_tree(client, *urn, dir / "copy", got).code() == errc::already_exists);
  const auto file = run({"put", (dir / "tree/film").string()});
  CHECK(get_tree(client, file.out.substr(0, file.out.size() - 1), dir / "other", got).code() == errc::bad_type);
}

TEST_CASE_FIXTURE(shelf_fixture, "a directory that is nested too deeply is refused") {
  // Equal names and a tower of manifests: 70 levels, each within the next.
  auto urn = backend.keep(*encode(directory_manifest{}));
  for (int i = 0; i < 70; ++i) {
    directory_manifest m;
    m.entries.push_back({"d", manifest_kind::directory, 0755, 0, *parse_eris_urn(urn)});
    urn = backend.keep(*encode(std::move(m)));
  }
  tree_summary got;
  CHECK(get_tree(client, urn, dir / "deep", got).code() == errc::too_deep);
}

TEST_CASE_FIXTURE(
    shelf_fixture,
    "a few nested manifests that stand for a million directories are refused before anything is written") {
  auto urn = backend.keep(*encode(directory_manifest{}));
  for (int level = 0; level < 6; ++level) {
    directory_manifest m;
    for (int i = 0; i < 10; ++i)
      m.entries.push_back({std::to_string(i), manifest_kind::directory, 0755, 0, *parse_eris_urn(urn)});
    urn = backend.keep(*encode(std::move(m)));
  }
  tree_summary got;
  CHECK(get_tree(client, urn, dir / "many", got).code() == errc::too_long);
  CHECK(got.directories == 0);
}

TEST_CASE_FIXTURE(shelf_fixture, "a file is refused if its size differs from that in the directory") {
  directory_manifest m;
  m.entries.push_back(
      {"film", manifest_kind::file, 0644, 3, *parse_eris_urn(backend.keep(to_bytes("longer than three")))});
  tree_summary got;
  CHECK(get_tree(client, backend.keep(*encode(std::move(m))), dir / "lies", got).code() == errc::too_long);
  CHECK_FALSE(fs::exists(dir / "lies"));
}

} // namespace content_test
