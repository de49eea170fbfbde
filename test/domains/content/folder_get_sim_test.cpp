// Fetching a folder over a simulated line: how many round trips it takes, and what a malicious manifest cannot do.
#include "domains/storage/block_world.hpp"

namespace folder_get_sim_test {

using namespace hanse;
using namespace hanse::test;

namespace {

constexpr time_ms round_trip_ms = 50;

struct two_members {
  block_world world{2};
  std::unique_ptr<sim::test_network> net = make_network(world, 1, {round_trip_ms / 2, round_trip_ms / 2});

  two_members() { net->run(1); }

  block_node& node(std::uint32_t number) { return *net->machine<block_node>(number); }
  eris_capability put(byte_view content) { return node(0).put(content, 0, recommended_block_size(content.size())); }
  eris_capability put_folder(std::vector<manifest_entry> entries) { return put(*encode(directory_manifest{entries})); }

  /// Returns folders in `levels` levels, each of which contains the next `width` times.
  eris_capability put_tower(int levels, int width) {
    auto content = put_folder({});
    while (levels-- > 0) {
      std::vector<manifest_entry> entries;
      for (int i = 0; i < width; ++i)
        entries.push_back({std::to_string(i), manifest_kind::directory, 0755, 0, content});
      content = put_folder(entries);
    }
    return content;
  }

  errc get(const eris_capability& folder, std::uint64_t size_max = UINT64_MAX) {
    auto& n = node(1);
    n.folder.emplace(*n.exchange, folder, std::vector<identity>{}, size_max);
    REQUIRE(net->run(120'000, [&n] { return n.folder->done() || n.get_failed; }));
    return n.get_failed ? n.get_failed->code : errc::none;
  }
};

} // namespace

TEST_CASE_FIXTURE(two_members, "400 small files in 100 folders arrive in order, within 12 round trips") {
  using type = folder_record::type;
  std::vector<manifest_entry> folders;
  auto stream = encode(folder_record{type::folder, 0755, 400 * 2500});
  for (int i = 100; i < 200; ++i) {
    append(stream, encode(folder_record{type::folder, 0700, 10'000, std::to_string(i)}));
    std::vector<manifest_entry> files;
    for (int j = 0; j < 4; ++j) {
      const auto content = sample(2500, 4 * i + j);
      files.push_back({std::to_string(j), manifest_kind::file, 0600, 2500, put(content)});
      append(stream, encode(folder_record{type::file, 0600, 2500, std::to_string(j)}));
      append(stream, content);
    }
    append(stream, encode(folder_record{type::end}));
    folders.push_back({std::to_string(i), manifest_kind::directory, 0700, 10'000, put_folder(files)});
  }
  append(stream, encode(folder_record{type::end}));
  REQUIRE(get(put_folder(folders)) == errc::none);
  CHECK((node(1).content == stream));
  CHECK(net->now() <= 12 * round_trip_ms);
  CHECK(node(1).store->stats().commits <= 1);
}

TEST_CASE_FIXTURE(two_members, "a folder of equal files, and of a file with equal blocks, fetches each block once") {
  const bytes zeros(20 << 20);
  const manifest_entry first{"a", manifest_kind::file, 0644, zeros.size(), put(zeros)};
  auto second = first;
  second.name = "b";
  REQUIRE(get(put_folder({first, second})) == errc::none);
  CHECK(node(1).folder->progress().bytes == 2 * zeros.size());
  CHECK(node(1).exchange->stats().fetched == node(0).store->usage_of(test_domain()).blocks);
}

TEST_CASE_FIXTURE(two_members, "a folder beyond a limit is refused before anything is written") {
  SUBCASE("it is nested too deeply") {
    CHECK(get(put_tower(manifest_depth_max, 1)) == errc::too_deep);
  }
  SUBCASE("a few nested manifests stand for a million folders") {
    CHECK(get(put_tower(6, 10)) == errc::too_long);
  }
  SUBCASE("its files are larger than the caller allows") {
    CHECK(get(put_folder({{"film", manifest_kind::file, 0644, 6, put(to_bytes("a film"))}}), 5) == errc::too_long);
  }
  CHECK(node(1).content.empty());
}

TEST_CASE_FIXTURE(two_members, "a tree that lists more folders than the limit is refused") {
  constexpr std::size_t width = 8192;
  const auto empty = put_folder({});
  directory_manifest wide;
  for (std::size_t i = 0; i < width; ++i)
    wide.entries.push_back({std::to_string(10'000 + i), manifest_kind::directory, 0755, 0, empty});
  const auto wire = *encode(wide);
  std::vector<manifest_entry> folders;
  for (eris_key secret{}; folders.size() < tree_folders_max / width;) { // another secret makes it another folder
    secret[0] = static_cast<std::byte>(folders.size());
    content_put put{*node(1).store, test_domain(), eris_block_size::large, secret, lease_forever};
    REQUIRE(put.feed(wire, wall_start));
    folders.push_back({std::to_string(folders.size()), manifest_kind::directory, 0755, 0, *put.finish(wall_start)});
  }
  REQUIRE(get(put_folder(folders)) == errc::too_long);
  CHECK(node(1).get_failed->detail == tree_too_large().detail);
}

TEST_CASE_FIXTURE(two_members, "a folder may be nested as deeply as the limit says") {
  CHECK(get(put_tower(manifest_depth_max - 1, 1)) == errc::none);
}

TEST_CASE_FIXTURE(two_members, "a folder is refused if an entry is not what its manifest says") {
  manifest_entry e{"film", manifest_kind::file, 0644, 6, put(to_bytes("a film"))};
  SUBCASE("the file is longer") {
    e.size = 5;
  }
  SUBCASE("the file is shorter") {
    e.size = 7;
  }
  SUBCASE("the folder is a file") {
    e.kind = manifest_kind::directory;
  }
  CHECK(get(put_folder({e})) == errc::bad_value);
}

TEST_CASE_FIXTURE(two_members, "a folder with a file that nobody has is not found, and leaves no request behind") {
  auto lost = put(to_bytes("a film"));
  lost.root.reference = {};
  CHECK(get(put_folder({{"film", manifest_kind::file, 0644, 6, lost}})) == errc::not_found);
  CHECK(node(1).exchange->wanted() == 0);
}

} // namespace folder_get_sim_test
