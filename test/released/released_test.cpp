// What earlier releases stored: their databases on a failing disk, the rules of their domains, and their keys in files.
#include "actors/store/fault_disk.hpp"
#include "domains/membership/lattice_kit.hpp"
#include "kit/temporary_directory.hpp"

#include "hanse/actors/blocks/block_database.hpp"
#include "hanse/actors/store/database.hpp"
#include "hanse/crypto/migrations/batch_0_1.hpp"
#include "hanse/lab/files/scenario_file.hpp"
#include "hanse/node/config/domain_file.hpp"
#include "hanse/node/config/node_config.hpp"
#include "hanse/protocols/signed/evidence.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>
#include <sqlite3.h>

namespace released_test {

using namespace hanse;
using namespace hanse::test;
using nlohmann::json;

namespace {

std::string stored(const std::string& path) {
  return content_of(HANSE_RELEASED_DATA "/" + path);
}

/// Puts the block database that Hanse 0.1 wrote on the disk.
void load_blocks_of_0_1(fault_disk& disk) {
  const auto data = to_bytes(stored("0.1/a/data/blocks.db"));
  disk.files["blocks.db"] = std::make_shared<fault_disk::file>(fault_disk::file{data, data, {}, true});
}

/// The blocks of the database, each checked against its name, with the number of their leases.
std::map<digest, std::size_t> blocks_on(fault_disk& disk) {
  const auto db = block_database::open("blocks.db", disk.vfs());
  REQUIRE_MESSAGE(db, to_string(db ? error{} : db.error()));
  const auto all = (*db)->blocks_after({}, 1000);
  REQUIRE(all);
  std::map<digest, std::size_t> found;
  for (const auto& block : *all) {
    const auto data = (*db)->get(block.name);
    REQUIRE(data);
    CHECK(blake2b_256(data->value_or(bytes{})) == block.name);
    found[block.name] = (*db)->leases_of(block.name)->size();
  }
  return found;
}

/// The version and the schema of a database.
std::string layout_of(const std::filesystem::path& file) {
  sqlite3* db = nullptr;
  sqlite3_open(file.c_str(), &db);
  std::string layout;
  const auto add = [](void* text, int, char** row, char**) {
    static_cast<std::string*>(text)->append(row[0]).append("\n");
    return 0;
  };
  sqlite3_exec(db, "PRAGMA user_version; SELECT sql FROM sqlite_master WHERE sql NOTNULL ORDER BY name", add, &layout,
               nullptr);
  sqlite3_close(db);
  return layout;
}

/// The values of a `node.db`, by table and key. None may be damaged.
std::map<std::pair<std::string, bytes>, bytes> sound_rows_of(const std::filesystem::path& file) {
  std::map<std::pair<std::string, bytes>, bytes> rows;
  const auto damaged = database::inspect(file, [&rows](const auto& batch) -> expected<unit> {
    for (const auto& row : batch) rows[{row.table, row.key}] = row.value;
    return ok();
  });
  REQUIRE_MESSAGE(damaged, to_string(damaged ? error{} : damaged.error()));
  CHECK(damaged->empty());
  return rows;
}

/// The bytes of a value that the notary of 0.4 has stored.
bytes signed_by_0_4(const std::string& name) {
  const auto line = stored("0.4/" + name + ".signed");
  const auto wire = from_hex(line.substr(0, line.find('\n')));
  REQUIRE(wire);
  return *wire;
}

/// A node for which adverts of version 1 are those of Hanse 0.1.
struct old_domain_node {
  explicit old_domain_node(std::uint64_t number)
      : random(number), lattice(domain_id(), key(number), judge, random, {}) {
    lattice.start(0, out);
    lattice.assume_current(0, out);
  }

  static std::optional<domain_terms> judge(byte_view advert) {
    auto terms = judge_fake(advert);
    if (terms) terms->is_of_0_1 = terms->version == 1;
    return terms;
  }

  expected<unit> write(const map_op& op) { return lattice.write(op, 1, out); }

  void give_to(old_domain_node& other) const {
    const auto& lace = lattice.lace();
    other.lattice.add_contact(lace.self());
    for (const auto b : lace.accepted()) {
      msgpack_writer body;
      body.array(4);
      body.unsigned_integer(5); // a message with blocks
      body.unsigned_integer(1);
      body.boolean(false);
      body.array(1);
      body.blob(lace.graph()[b].wire.view());
      const auto taken = other.lattice.receive(lace.self(), body.view(), 1, other.out);
      CHECK_MESSAGE(taken, to_string(taken ? error{} : taken.error()));
    }
  }

  seeded_random random;
  membership_effects out;
  domain_lattice lattice;
};

map_op checkpoint_of_0_1() {
  map_op op{.kind = map_op_kind::checkpoint, .version = 1};
  const auto statement = internal::encode_array("hanse-checkpoint-v1", domain_id(), op.version, op.past, op.archive);
  op.signature = encode(message_signature{sign_single(key(1'000'000), blake2b_256(statement))});
  return op;
}

} // namespace

TEST_CASE("the blocks of 0.1 are whole after a kill, a full disk or a power failure at any write of the migration") {
  fault_disk healthy{1};
  load_blocks_of_0_1(healthy);
  const auto blocks = blocks_on(healthy);
  CHECK(blocks.size() >= 5);
  CHECK(healthy.operations() > 0);
  // After `io_error` no write reaches the disk, as after kill -9.
  for (const auto fault : {disk_fault::io_error, disk_fault::disk_full, disk_fault::full_once, disk_fault::power_loss})
    for (std::uint64_t seed = 0; seed < 4 * healthy.operations(); ++seed) {
      CAPTURE(fault);
      CAPTURE(seed);
      fault_disk disk{seed};
      load_blocks_of_0_1(disk);
      disk.plan(fault, seed % healthy.operations());
      (void)block_database::open("blocks.db", disk.vfs());
      disk.restart(fault == disk_fault::power_loss);
      CHECK(blocks_on(disk) == blocks);
    }
}

TEST_CASE("a database has the schema of each release from 0.2 on, or a higher version") {
  const temporary_directory folder;
  REQUIRE(database::open(folder / "node.db"));
  REQUIRE(block_database::open(folder / "blocks.db"));
  for (const std::string release : {"0.2", "0.3", "0.4", "0.5", "0.6", "0.7", "0.8", "0.9", "0.10"})
    for (const std::string name : {"node.db", "blocks.db"}) {
      CAPTURE(release);
      CAPTURE(name);
      const auto today = layout_of(folder / name),
                 released = layout_of(folder.write(release + name, stored(release + "/a/data/" + name)));
      CHECK(released.find("CREATE TABLE") != std::string::npos);
      CHECK((today == released || std::stoi(today) > std::stoi(released)));
    }
}

TEST_CASE("the rows that a crashed node of 0.4 has left match their checksums, and a start loses none") {
  const temporary_directory folder;
  const auto file = folder.write("node.db", stored("0.4/b/data/node.db"));
  folder.write("node.db-wal", stored("0.4/b/data/node.db-wal"));
  const auto before = sound_rows_of(file);
  for (const auto* name : {"deed", "decision"}) {
    const auto wire = signed_by_0_4(name);
    const auto has_it = [&](const auto& row) { return as_text(row.second).find(as_text(wire)) != std::string::npos; };
    CHECK(std::ranges::any_of(before, has_it));
  }
  REQUIRE(database::open(file));
  CHECK(sound_rows_of(file).size() >= before.size());
}

TEST_CASE("a certificate of 0.4 verifies, and the same votes make the same bytes today") {
  const auto wire = signed_by_0_4("decision");
  const auto certificate = evidence::decode(wire, "vote");
  REQUIRE_MESSAGE(certificate, to_string(certificate ? error{} : certificate.error()));
  CHECK(certificate->said().context == "chamber");

  std::vector<identity> members;
  std::vector<evidence> votes;
  for (std::uint8_t member = 1; member <= 4; ++member) { // as in notary.hpp
    std::array<std::byte, 32> seed{};
    seed.fill(std::byte{member});
    const auto voter = key_pair::from_seed(seed);
    members.push_back(voter.identity());
    if (member <= 3) votes.push_back(*evidence::sign(voter, certificate->said()));
  }
  const auto again = evidence::combine(*signer_group::quorum_of(members), votes);
  REQUIRE(again);
  CHECK(again->wire() == wire);
}

TEST_CASE("a signed value of 0.4 verifies, and not after any of its bytes has changed") {
  const auto wire = signed_by_0_4("deed");
  const auto deed = evidence::decode(wire, "std::string");
  REQUIRE_MESSAGE(deed, to_string(deed ? error{} : deed.error()));
  CHECK(to_string(deed->signer()) + '\n' == stored("0.4/notary.identity"));
  for (std::size_t i = 0; i < wire.size(); ++i) {
    auto changed = wire;
    changed[i] ^= std::byte{1};
    CHECK_MESSAGE(!evidence::decode(changed), "byte " << i);
  }
}

TEST_CASE("a newer database is refused by name, and neither it nor its write-ahead log changes") {
  const temporary_directory folder;
  const auto file = folder.write("node.db", stored("0.2/a/data/node.db")), log = folder / "node.db-wal";
  sqlite3* db = nullptr;
  sqlite3_open(file.c_str(), &db);
  sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr); // as after a crash
  REQUIRE(sqlite3_exec(db, "PRAGMA user_version=99", nullptr, nullptr, nullptr) == SQLITE_OK);
  sqlite3_close(db);
  const auto before = content_of(file), logged = content_of(log);
  REQUIRE_FALSE(logged.empty());
  const auto refused = database::open(file);
  REQUIRE(refused.code() == errc::bad_version);
  CHECK(refused.error().detail.find("node.db: a newer version of Hanse wrote it (layout 99") != std::string::npos);
  CHECK((content_of(file) == before && content_of(log) == logged));
}

TEST_CASE("a domain file of 0.1 is refused when it was changed after it was signed") {
  const auto file = json::parse(stored("0.1/lab.json"));
  CHECK(app::parse_domain_file(file.dump(), "lab.json"));
  for (const auto& change : {json{{"name", "other"}}, json{{"successor", to_string(id(1))}}}) {
    auto changed = file;
    changed.update(change);
    CHECK(app::parse_domain_file(changed.dump(), "lab.json").code() == errc::bad_signature);
  }
}

TEST_CASE("a batch signature is valid under the rules of one release only") {
  // The formulas of 0.1, for a batch of two.
  const auto signer = key(1);
  const std::vector hashes{blake2b_256(to_bytes("a")), blake2b_256(to_bytes("b"))};
  const std::vector<batch_salt> salts(2);
  const auto text = [](const char* start, std::size_t size) { return to_bytes(std::string_view{start, size}); };
  const auto leaf = [&](const digest& h) {
    return blake2b_256({text("\0hanse-leaf-v1\0\0\0", 17), salts[0], h.view()});
  };
  auto statement = text("hanse-batch-v1\0\0", 16);
  append(statement, signer.identity().wire());
  append(statement, text("\0\0\0\2", 4));
  append(statement, blake2b_256({text("\1", 1), leaf(hashes[0]).view(), leaf(hashes[1]).view()}).view());
  batch_proof proof;
  proof.count = 2;
  proof.path = {leaf(hashes[1])};
  proof.signature = signer.sign_bytes(statement);

  CHECK(verify_batch_0_1(id(1), hashes, salts, proof.signature));
  CHECK(verify_proof_0_1(id(1), hashes[0], proof));
  CHECK_FALSE(verify_proof_0_1(id(1), hashes[1], proof));
  CHECK_FALSE(verify_batch_0_1(id(2), hashes, salts, proof.signature));
  CHECK_FALSE(verify_batch(id(1), hashes, salts, proof.signature));
  CHECK_FALSE(verify_batch_0_1(id(1), hashes, salts, sign_batch(signer, hashes, salts).signature));
}

TEST_CASE("a domain of 0.1 has the rules of 0.1 until its owner publishes a new advert") {
  old_domain_node one{1}, three{3};
  REQUIRE(one.write(configure_op(fake_advert(1, {id(1)}), 1)));
  REQUIRE(one.write(add_op(id(3), 10, {}, 1)));
  one.give_to(three);
  const auto large = put_op("k", bytes(map_value_max), 1);
  for (std::uint64_t written = 0; written <= map_share_bytes; written += map_value_max) REQUIRE(three.write(large));
  CHECK(one.write(checkpoint_of_0_1()));
  CHECK(one.lattice.map().checkpoint_version() == 1);

  REQUIRE(one.write(configure_op(fake_advert(2, {id(1)}), 1)));
  one.give_to(three);
  CHECK(three.write(large).code() == errc::table_full);
  CHECK(one.write(checkpoint_of_0_1()).code() == errc::permission_denied);
}

TEST_CASE("an expelled member cannot save its operations by writing a checkpoint of 0.1 again") {
  old_domain_node one{1}, three{3};
  REQUIRE(one.write(configure_op(fake_advert(1, {id(1)}), 1)));
  REQUIRE(one.write(add_op(id(3), 10, {}, 1)));
  one.give_to(three);
  REQUIRE(one.write(revoke_op(id(3), 1)));
  REQUIRE(three.write(put_op("beside", to_bytes("void"), 1)));
  REQUIRE(three.write(checkpoint_of_0_1()));
  three.give_to(one);
  CHECK(one.lattice.lace().accepted().size() == 5);
  CHECK_FALSE(one.lattice.map().value_of("beside"));
}

TEST_CASE("a configuration of 0.1 keeps its values, and an old key beside its successor is refused") {
  auto config = json::parse(stored("0.1/a/config.json"));
  const auto read = app::parse_node_config(config.dump(), "config.json");
  REQUIRE(read);
  CHECK(read->relay.bytes_per_second == app::relay_rate_min); // its quota for a minute is below that
  config["relay"]["bytes_per_minute"] = 1;
  CHECK(app::parse_node_config(config.dump(), "config.json").code() == errc::bad_config);
}

} // namespace released_test
