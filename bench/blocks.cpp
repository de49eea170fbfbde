// Measures block storage: ERIS encoding, putting content, getting it back, and exchange between two stores.
// Usage: blocks [MEBIBYTES [DIRECTORY]]. The database is created in DIRECTORY and removed.
#include "bench/rates.hpp"

#include "hanse/actors/blocks/block_database.hpp"
#include "hanse/crypto/encryption/chacha20.hpp"
#include "hanse/domains/content/content_transfer.hpp"
#include "hanse/domains/storage/block_exchange.hpp"

#include <cstdlib>
#include <deque>
#include <filesystem>

namespace {

using namespace bench;

constexpr time_ms wall = 1'700'000'000'000;

void require(bool good, const char* what) {
  if (good) return;
  std::fprintf(stderr, "failed: %s\n", what);
  std::exit(1);
}

eris_capability put(block_store& store, const identity& domain, std::uint64_t size_bytes) {
  sample_source source;
  content_put put{store, domain, eris_block_size::large, eris_null_secret, lease_forever};
  for (std::uint64_t at = 0; at < size_bytes; at += piece) require(put.feed(source.next(), wall).has_value(), "put");
  auto c = put.finish(wall);
  require(c.has_value(), "put");
  return *c;
}

/// One exchange gets everything from the other. Messages pass directly between them, unsigned and unencrypted.
void exchange(std::uint64_t size_bytes) {
  const auto domain = key_of(9).identity();
  memory_block_table tables[2];
  block_store stores[2]{*block_store::open(tables[0]), *block_store::open(tables[1])};
  seeded_random random{5};
  block_exchange_config config;
  config.domain = domain;
  block_exchange ends[2]{{stores[0], key_of(0), random, config}, {stores[1], key_of(1), random, config}};
  const identity ids[2]{key_of(0).identity(), key_of(1).identity()};
  for (int i = 0; i < 2; ++i) ends[i].set_member(ids[1 - i], 128);
  const auto c = put(stores[0], domain, size_bytes);
  measure("get by exchange, two stores in memory", size_bytes, [&] {
    content_get get{ends[1], c, {ids[0]}};
    std::deque<std::pair<int, bytes>> under_way; // receiver and message
    std::uint64_t came = 0;
    while (!get.done()) {
      block_effects out;
      require(get.pump(
                     wall, UINT64_MAX, [&](byte_view part) { came += part.size(); }, out)
                  .has_value(),
              "get");
      const auto perform = [&](int self, block_effects& effects) {
        for (auto& e : effects) {
          if (auto* m = std::get_if<peer_message>(&e)) under_way.emplace_back(1 - self, std::move(m->body));
          if (auto* a = std::get_if<block_arrived>(&e)) get.on(*a);
        }
        effects.clear();
      };
      perform(1, out);
      if (under_way.empty()) { // the server sends only so much between two ticks
        ends[0].tick(wall, out);
        perform(0, out);
        continue;
      }
      const auto [to, body] = std::move(under_way.front());
      under_way.pop_front();
      require(ends[to].receive(ids[1 - to], body, wall, out).has_value(), "receive");
      perform(to, out);
    }
    require(came == size_bytes, "size");
  });
}

} // namespace

int main(int argc, char** argv) {
  const std::uint64_t size_bytes = (argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 256) * piece;
  const std::filesystem::path folder = argc > 2 ? argv[2] : std::filesystem::temp_directory_path();
  const auto file = folder / "hanse-bench-blocks.db";
  const auto remove = [&file] {
    for (const auto* end : {"", "-wal", "-shm", "-journal", "-created"}) std::filesystem::remove(file.string() + end);
  };
  const auto domain = key_of(9).identity();
  measure_hashing(size_bytes);
  sample_source source;
  bytes block(stored_block_size_max);
  measure("plain ChaCha20 of 32 KiB blocks", size_bytes, [&] {
    for (std::uint64_t at = 0; at < size_bytes; at += block.size()) chacha20_xor(block, block, eris_null_secret, 0);
  });
  measure("ERIS encode", size_bytes, [&] {
    eris_encoder encoder{eris_block_size::large, eris_null_secret, [](const digest&, byte_view) { return ok(); }};
    for (std::uint64_t at = 0; at < size_bytes; at += piece)
      require(encoder.update(source.next()).has_value(), "encode");
    require(encoder.finish().has_value(), "encode");
  });
  remove();
  {
    auto db = block_database::open(file);
    require(db.has_value(), "open");
    auto store = block_store::open(**db);
    require(store.has_value(), "open");
    eris_capability c;
    measure("put into SQLite, durable", size_bytes, [&] { c = put(*store, domain, size_bytes); });
    seeded_random random{5};
    block_exchange_config config;
    config.domain = domain;
    block_exchange alone{*store, key_of(0), random, config};
    measure("get from SQLite, hashed and decoded", size_bytes, [&] {
      content_get get{alone, c};
      block_effects out;
      std::uint64_t came = 0;
      require(get.pump(
                     wall, UINT64_MAX, [&](byte_view part) { came += part.size(); }, out)
                  .has_value(),
              "get");
      require(get.done() && came == size_bytes, "get");
    });
  }
  remove();
  exchange(std::min<std::uint64_t>(size_bytes, 64 * piece));
}
