// The database: what was written is there after reopening, in order; damage is found; and two owners are refused.
#include "kit/temporary_directory.hpp"

#include "hanse/actors/store/database.hpp"

#include <doctest/doctest.h>

#include <map>
#include <unistd.h>

namespace database_test {

using namespace hanse;

namespace {

struct temporary_file {
  std::filesystem::path path;
  temporary_file() {
    char name[] = "/tmp/hanse-database-XXXXXX";
    REQUIRE(mkdtemp(name));
    path = std::filesystem::path{name} / "node.db";
  }
  ~temporary_file() { std::filesystem::remove_all(path.parent_path()); }
};

record make(std::string table, std::string key, std::string value) {
  return {std::move(table), to_bytes(key), to_bytes(value)};
}

expected<std::vector<record>> get(database& db, const std::string& key) {
  return db.scan("a", to_bytes(key), to_bytes(key + '\0'), 1);
}

} // namespace

TEST_CASE("records are still there after the database was opened again, in separate tables and ordered by key") {
  temporary_file f;
  {
    auto db = database::open(f.path);
    REQUIRE_MESSAGE(db, to_string(db ? error{} : db.error()));
    REQUIRE(db->write({make("a", "2", "two"), make("a", "1", "one"), make("b", "1", "other")}));
    REQUIRE(db->write({make("a", "2", "zwei")}));
  }
  auto db = database::open(f.path);
  REQUIRE(db);
  auto a = db->load("a");
  REQUIRE(a);
  REQUIRE(a->size() == 2);
  CHECK(as_text((*a)[0].value) == "one");
  CHECK(as_text((*a)[1].value) == "zwei");
  CHECK(db->load("b")->size() == 1);
  CHECK(db->load("c")->empty());
}

TEST_CASE("writing an empty value removes the key") {
  temporary_file f;
  auto db = database::open(f.path);
  REQUIRE(db);
  REQUIRE(db->write({make("a", "1", "one")}));
  REQUIRE(db->write({make("a", "1", "")}));
  CHECK(db->load("a")->empty());
}

TEST_CASE("opening a database file twice fails with an explanation") {
  temporary_file f;
  auto first = database::open(f.path);
  REQUIRE(first);
  REQUIRE(first->write({make("a", "1", "one")}));
  auto second = database::open(f.path);
  REQUIRE_FALSE(second);
  CHECK(second.error() == errc::io_error);
  CHECK(second.error().detail.find("another node") != std::string::npos);
}

TEST_CASE("a file that is not a database is refused") {
  temporary_file f;
  {
    auto* out = std::fopen(f.path.c_str(), "w");
    std::fputs("this is not a database, however long it may be, and it never was one", out);
    std::fclose(out);
  }
  CHECK(database::open(f.path).code() == errc::io_error);
}

TEST_CASE("a value can grow, shrink and go") {
  auto db = database::open(":memory:");
  for (const std::size_t size : {1U, 512U, 513U, 100'000U, 600U, 3U, 2000U}) {
    REQUIRE(db->write({make("a", "k", std::string(size, 'v'))}));
    CHECK(get(*db, "k")->at(0).value.size() == size);
  }
  REQUIRE(db->write({make("a", "k", "")}));
  CHECK(get(*db, "k")->empty());
}

TEST_CASE("large values that one write erases among small ones give their room back") {
  temporary_file f;
  auto db = database::open(f.path);
  REQUIRE(db);
  const std::string large(5 << 20, 'v'); // each is more than a file keeps free
  REQUIRE(db->write({make("a", "2", large), make("a", "6", large)}));
  REQUIRE(db->write({make("a", "3", "small"), make("a", "4", large), make("a", "5", "small"), make("a", "4", ""),
                     make("a", "5", ""), make("a", "6", "small"), make("a", "7", "small"), make("a", "2", "")}));
  CHECK(std::filesystem::file_size(f.path) < large.size());
}

TEST_CASE("after a bit flip anywhere in the file, a read returns what was written or fails") {
  const test::temporary_directory folder;
  const auto file = folder / "node.db";
  std::map<std::string, std::string> written;
  for (std::size_t i = 0; i < 40; ++i) written["key " + std::to_string(i)] = std::string(i == 7 ? 600 : 120, 'v');
  {
    auto db = database::open(file);
    std::vector<record> records;
    for (const auto& [key, value] : written) records.push_back(make("a", key, value));
    REQUIRE(db->write(records));
  }
  const auto whole = test::content_of(file);
  const auto* every = std::getenv("HANSE_EVERY_BYTE");
  std::size_t refused = 0, contained = 0;
  for (std::size_t at = 0; at < whole.size(); ++at) {
    const bool is_dull = whole[at] == 'v' || (whole[at] == 0 && at % 4096 > 100);
    if (at % (is_dull ? 997 : every ? 1 : 11) != 0) continue;
    CAPTURE(at);
    auto damaged = whole;
    damaged[at] = static_cast<char>(damaged[at] ^ (1 << at % 8));
    std::filesystem::remove(folder / "node.db-wal");
    folder.write("node.db", damaged);
    auto db = database::open(file);
    refused += !db;
    if (!db) continue;
    std::size_t failed = 0;
    for (const auto& [key, value] : written) {
      const auto read = get(*db, key);
      failed += !read;
      if (read) REQUIRE((read->size() == 1 && as_text(read->front().value) == value));
    }
    const auto all = db->scan("a", {}, to_bytes("z"), 100);
    if (all) CHECK(all->size() == written.size());
    if (failed > 0) CHECK_FALSE(db->read_all([](const std::vector<record>&) { return ok(); }));
    contained += failed == 1;
  }
  CHECK(refused > 0);
  CHECK(contained > 10);
}

TEST_CASE("a database that was lost or emptied is not taken for a new one") {
  const test::temporary_directory folder;
  REQUIRE(database::open(folder / "node.db"));
  std::filesystem::resize_file(folder / "node.db", 0);
  CHECK(database::open(folder / "node.db").error().detail.find("was lost or emptied") != std::string::npos);
  std::filesystem::remove(folder / "node.db");
  CHECK(database::open(folder / "node.db").error().detail.find("was lost or emptied") != std::string::npos);
  std::filesystem::remove(folder / "node.db-created");
  CHECK(database::open(folder / "node.db"));
}

TEST_CASE("erased records give their room back while the database is open") {
  const test::temporary_directory folder;
  auto db = database::open(folder / "node.db");
  std::vector<record> records;
  for (int i = 0; i < 12; ++i) records.push_back(make("a", std::to_string(i), std::string(1 << 20, 'v')));
  REQUIRE(db->write(records));
  REQUIRE(std::filesystem::file_size(folder / "node.db") > 12 << 20);
  for (auto& r : records) r.value.clear();
  REQUIRE(db->write(records));
  CHECK(std::filesystem::file_size(folder / "node.db") < 1 << 20);
}

TEST_CASE("reading everything shows one moment, and lets writes and other reads go on") {
  const test::temporary_directory folder;
  auto db = database::open(folder / "node.db");
  const std::string large(300'000, 'v');
  REQUIRE(db->write({make("a", "1", large), make("a", "2", large)}));
  std::vector<std::size_t> sizes;
  REQUIRE(db->read_all([&](const std::vector<record>& batch) {
    for (const auto& r : batch) sizes.push_back(r.value.size());
    REQUIRE(db->write({make("a", "2", "later"), make("a", "3", "later")}));
    CHECK(as_text(get(*db, "2")->at(0).value) == "later");
    return ok();
  }));
  CHECK(sizes == std::vector{large.size(), large.size()});
}

} // namespace database_test
