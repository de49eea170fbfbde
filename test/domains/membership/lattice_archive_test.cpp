// Newcomers fetch the blocks below a checkpoint as an archive. The test carries messages and contents between two
// machines.
#include "domains/membership/lattice_kit.hpp"

#include "hanse/domains/membership/membership_protocol.hpp"

namespace lattice_archive_test {

using namespace hanse;
using namespace hanse::test;

namespace {

lattice_config small_archives() {
  lattice_config c;
  c.sync.archive_blocks = 20;
  c.archive_step_bytes = 2000;
  return c;
}

bytes capability_of(byte_view data) {
  eris_capability c;
  c.root.reference = blake2b_256(data);
  return encode(c);
}

message_signature by_owner(const checkpoint_request& r) {
  return {sign_single(key(1'000'000), checkpoint_statement(domain_id(), r))};
}

/// Node 1 has the domain's blocks. Node 3 is a member that lacks all of them.
struct world {
  hand_node old{1, small_archives()};
  hand_node fresh{3, small_archives()};
  std::map<bytes, bytes> contents;
  bool answers = true;    ///< whether archive_wanted is answered
  std::size_t wanted = 0; ///< archives, to get blocks from them
  time_ms now = 100;

  /// Writes `puts` values to `keys` registers in turn.
  explicit world(int puts = 60, int keys = 60) {
    REQUIRE(old.write(configure_op(fake_advert(1, {id(1)}), 1)));
    REQUIRE(old.add(id(3), 10));
    for (int i = 0; i < puts; ++i) REQUIRE(old.put("k" + std::to_string(i % keys), std::to_string(i)));
    fresh.lattice.add_contact(old.id());
    fresh.lattice.take_archives(true);
  }

  expected<unit> checkpoint() {
    auto p = *old.lattice.propose_checkpoint();
    p.request.archive = capability_of(p.archive);
    contents[p.request.archive] = p.archive;
    auto written = old.lattice.checkpoint(p.request, by_owner(p.request), 1, old.out);
    old.settle();
    old.seen.clear(); // messages sent so far are lost
    return written;
  }

  void carry(hand_node& from, hand_node& to) {
    from.settle();
    for (auto& e : std::exchange(from.seen, {})) {
      if (const auto* m = std::get_if<peer_message>(&e); m && m->to == to.id()) {
        CHECK(to.lattice.receive(from.id(), m->body, now, to.out));
        to.settle();
      } else if (const auto* a = std::get_if<archive_wanted>(&e)) {
        wanted += a->is_kept ? 0 : 1;
        const auto found = contents.find(encode(a->content));
        std::optional<shared_bytes> data;
        if (found != contents.end()) data = shared_bytes::copy_of(found->second);
        if (answers) from.lattice.archive_came(data, now, from.out);
      }
    }
  }

  /// Advances the time in steps of half a second.
  void run(time_ms ms) {
    for (const auto end = now + ms; now < end; now += 500) {
      for (auto* n : {&old, &fresh}) n->lattice.tick(now, n->out);
      for (int i = 0; i < 8; ++i) carry(old, fresh), carry(fresh, old);
    }
  }

  bool agree() { return old.lattice.root() == fresh.lattice.root(); }
  checkpoint_status at_fresh() const { return fresh.lattice.status().checkpoint; }
};

/// Starts a machine on these rows, and lets it do what it does unasked.
void restart(domain_lattice& lattice, const std::map<bytes, bytes>& disk) {
  for (const auto& [k, v] : disk) REQUIRE(lattice.restore(k, v));
  membership_effects out;
  lattice.take_archives(true);
  lattice.start(0, out);
  lattice.assume_current(0, out);
  lattice.tick(1, out);
}

std::size_t bare_in(byte_view archive) {
  std::size_t count = 0;
  msgpack_reader in{archive};
  CHECK(in.text(16) == "hanse-archive-v1");
  while (in.good() && in.peek())
    if (const auto b = decode_block(shared_bytes::copy_of(in.blob(block_size_max)))) count += b->bare;
  return count;
}

bytes offer_of(const map_op& op) {
  msgpack_writer out;
  out.array(3);
  out.unsigned_integer(8);
  out.unsigned_integer(1);
  out.blob(encode(op));
  return std::move(out).take();
}

map_op checkpoint_op(const bytes& archive, std::uint64_t signer = 1'000'000) {
  checkpoint_request r{1, blake2b_256({}), archive};
  map_op op;
  op.kind = map_op_kind::checkpoint;
  op.version = r.version;
  op.past = r.past;
  op.archive = archive;
  op.signature = encode(message_signature{sign_single(key(signer), checkpoint_statement(domain_id(), r))});
  return op;
}

} // namespace

TEST_CASE("archive: a new introducer demotes the old one only when it has the whole history") {
  world w;
  REQUIRE(w.old.add(id(4), 10));
  REQUIRE(w.checkpoint());
  REQUIRE(w.old.add(id(5), 10));
  w.old.seen.clear();
  REQUIRE(w.fresh.write(configure_op(fake_advert(2, {id(3)}), 1)));
  w.run(40'000);
  CHECK(w.at_fresh().archives_taken == 1);
  CHECK(w.fresh.lattice.map().retired_introducers().empty());
  CHECK(w.fresh.lattice.is_member(id(4)));
  CHECK(w.fresh.lattice.is_member(id(5)));
}

TEST_CASE("archive: a new introducer demotes and expels nobody while the archive is not to be had") {
  world w{60, 3};
  REQUIRE(w.checkpoint());
  REQUIRE(w.old.add(id(5), 10));
  w.old.seen.clear();
  const auto kept = std::exchange(w.contents, {});
  REQUIRE(w.fresh.write(configure_op(fake_advert(2, {id(3)}), 1)));
  w.run(100'000);
  REQUIRE(w.fresh.lattice.is_member(id(1))); // the blocks before the first dropped payload have come
  CHECK(w.fresh.lattice.expel(id(1), w.now, w.fresh.out).code() == errc::in_doubt);
  SUBCASE("until it arrives") {
    w.contents = kept;
    w.run(100'000);
    CHECK(w.fresh.lattice.map().retired_introducers().empty());
    CHECK(w.fresh.lattice.is_member(id(5)));
  }
  SUBCASE("until the owner signs the history that is here") {
    const auto request = w.fresh.lattice.propose_checkpoint()->request;
    REQUIRE(w.fresh.lattice.checkpoint(request, by_owner(request), w.now, w.fresh.out));
    CHECK(w.fresh.lattice.expel(id(1), w.now, w.fresh.out));
  }
  SUBCASE("also after a restart") {
    domain_lattice again{domain_id(), key(3), judge_fake, w.fresh.random, small_archives()};
    restart(again, w.fresh.disk);
    CHECK(again.map().retired_introducers().size() == 1);
  }
}

TEST_CASE("archive: a member that was away learns from the archive which values were erased") {
  world w{6, 3};
  w.run(20'000);
  REQUIRE(w.fresh.lattice.value_of("k0"));
  auto disk = w.fresh.disk;
  REQUIRE(w.old.write(remove_op(std::string{"k0"}, 1)));
  REQUIRE(w.old.put("k1", "changed"));
  REQUIRE(w.checkpoint());
  w.run(20'000);
  REQUIRE(w.agree());
  const auto state = w.old.lattice.map().state_hash();
  CHECK_FALSE(w.fresh.lattice.value_of("k0"));
  CHECK(w.fresh.lattice.map().state_hash() == state);
  domain_lattice again{domain_id(), key(3), judge_fake, w.fresh.random, small_archives()};
  SUBCASE("and no earlier value returns after a restart") {
    restart(again, w.fresh.disk);
  }
  SUBCASE("also if it has stored the value beside a Remove without payload") {
    disk.insert(w.fresh.disk.begin(), w.fresh.disk.end());
    restart(again, disk);
    REQUIRE(again.value_of("k0"));
    membership_effects out;
    again.archive_came(shared_bytes::copy_of(w.contents.begin()->second), 1, out);
    CHECK(std::ranges::count_if(out, [](const auto& e) { return std::holds_alternative<value_changed>(e); }) == 1);
  }
  CHECK(again.map().state_hash() == state);
}

TEST_CASE("archive: a value that the latest checkpoint has kept by mistake is erased again") {
  world w{6, 3};
  w.run(20'000);
  auto disk = w.fresh.disk;
  REQUIRE(w.old.write(remove_op(std::string{"k0"}, 1)));
  REQUIRE(w.checkpoint());
  w.run(20'000);
  disk.insert(w.fresh.disk.begin(), w.fresh.disk.end()); // as release 0.6 has left it
  domain_lattice stale{domain_id(), key(3), judge_fake, w.fresh.random, small_archives()};
  restart(stale, disk);
  REQUIRE(stale.value_of("k0"));
  auto p = *stale.propose_checkpoint();
  p.request.archive = capability_of(p.archive);
  membership_effects out;
  REQUIRE(stale.checkpoint(p.request, by_owner(p.request), w.now, out));
  stale.persisted(UINT64_MAX, w.now, out);
  w.old.lattice.take_archives(true);
  for (const auto end = w.now + 20'000; w.now < end; w.now += 100) {
    stale.tick(w.now, out);
    w.old.lattice.tick(w.now, w.old.out);
    for (const auto& e : std::exchange(out, {}))
      if (const auto* m = std::get_if<peer_message>(&e)) CHECK(w.old.lattice.receive(id(3), m->body, w.now, w.old.out));
    w.old.settle();
    for (const auto& e : std::exchange(w.old.seen, {})) {
      if (const auto* m = std::get_if<peer_message>(&e)) CHECK(stale.receive(id(1), m->body, w.now, out));
      if (std::holds_alternative<archive_wanted>(e))
        w.old.lattice.archive_came(shared_bytes::copy_of(p.archive), w.now, w.old.out);
    }
  }
  CHECK_FALSE(stale.value_of("k0"));
  CHECK(stale.map().state_hash() == w.old.lattice.map().state_hash());
  CHECK(stale.lace().accepted().size() == 12); // with one more Remove
}

TEST_CASE("archive: a newcomer gets what a checkpoint covers from the archive, and the rest from a member") {
  world w{60, 3};
  REQUIRE(w.checkpoint());
  CHECK(w.old.lattice.status().checkpoint.dropped == 57); // all but the three last values
  CHECK(bare_in(w.contents.begin()->second) == 57);
  CHECK(w.old.lattice.status().checkpoint.covered == 62);
  for (int i = 0; i < 5; ++i) REQUIRE(w.old.put("later", std::to_string(i)));
  const auto sent = w.old.lattice.sync_stats().blocks_sent;
  w.run(20'000);
  CHECK(w.agree());
  CHECK(w.fresh.lattice.map().state_hash() == w.old.lattice.map().state_hash());
  CHECK(w.at_fresh().archives_taken == 1);
  CHECK(w.at_fresh().archives_failed == 0);
  CHECK(w.at_fresh().dropped == 57);
  CHECK(w.at_fresh().version == 1);
  CHECK(w.old.lattice.status().checkpoint.archives_named >= 1);
  CHECK(w.old.lattice.sync_stats().blocks_sent - sent <= 12); // the checkpoint and the later blocks, possibly twice
  REQUIRE(w.fresh.put("mine", "1"));
  w.run(20'000);
  CHECK(w.agree());
}

TEST_CASE("archive: a second archive has only headers for dropped payloads, and a newcomer can use it") {
  world w{60, 3};
  REQUIRE(w.checkpoint());
  for (int i = 0; i < 9; ++i) REQUIRE(w.old.put("k0", std::to_string(i)));
  REQUIRE(w.checkpoint());
  CHECK(w.old.lattice.status().checkpoint.version == 2);
  CHECK(w.old.lattice.status().checkpoint.dropped == 66);
  w.run(20'000);
  CHECK(w.agree());
  CHECK(w.at_fresh().archives_taken == 1);
}

TEST_CASE("archive: members drop the payloads that a checkpoint covers, but only when they keep its archive") {
  for (const bool archived : {true, false}) {
    world w{60, 3};
    w.fresh.lattice.take_archives(false);
    w.run(20'000);
    REQUIRE(w.agree());
    if (archived) {
      REQUIRE(w.checkpoint());
      w.run(20'000);
      CHECK(w.at_fresh().dropped == 0); // it does not keep the archive yet
    } else {
      const auto r = w.old.lattice.propose_checkpoint()->request;
      REQUIRE(w.old.lattice.checkpoint(r, by_owner(r), 1, w.old.out));
    }
    w.fresh.lattice.take_archives(true);
    w.run(20'000);
    REQUIRE(w.agree());
    CHECK(w.at_fresh().version == 1);
    CHECK(w.at_fresh().archived == archived);
    CHECK(w.at_fresh().dropped == (archived ? 57 : 0));
    CHECK(w.old.lattice.status().checkpoint.dropped == (archived ? 57 : 0));
  }
}

TEST_CASE("archive: if an archive is missing or invalid, a newcomer gets single blocks instead") {
  world w;
  REQUIRE(w.checkpoint()); // every key was written once, so nothing is dropped
  auto& data = w.contents.begin()->second;
  SUBCASE("nobody has it") {
    w.contents.clear();
  }
  SUBCASE("it never arrives") {
    w.answers = false;
  }
  SUBCASE("it contains something else") {
    data = to_bytes("hello");
  }
  SUBCASE("it has another version") {
    data[16] = std::byte{'2'};
  }
  SUBCASE("it contains a block of another domain") {
    msgpack_writer out;
    out.blob(forger{9}.make(1, std::nullopt, {}, put_op("k", {}, 1), id(77)).wire.view());
    data.insert(data.begin() + 17, out.view().begin(), out.view().end());
  }
  SUBCASE("it ends after its header") {
    data.resize(17);
  }
  SUBCASE("it is truncated") {
    data.resize(data.size() - 100);
  }
  SUBCASE("it belongs to another domain") {
    msgpack_writer out;
    out.text("hanse-archive-v1");
    for (int i = 0; i < 30; ++i)
      out.blob(forger{9}.make(1, std::nullopt, {}, put_op("k", {}, static_cast<time_ms>(i)), id(77)).wire.view());
    data = std::move(out).take();
  }
  w.run(25'000);
  CHECK(w.agree() == w.answers);
  w.run(20'000); // longer than the time limit of an archive
  CHECK(w.agree());
  CHECK(w.wanted == 1);
  CHECK(w.at_fresh().archives_failed == 1);
  CHECK(w.at_fresh().archives_taken == 0);
}

TEST_CASE("archive: an archive that is too large is not read") {
  world w;
  REQUIRE(w.checkpoint());
  w.answers = false;
  w.run(5'000);
  REQUIRE(w.wanted == 1);
  auto data = w.contents.begin()->second;
  data.resize(archive_bytes_max + 1);
  w.fresh.lattice.archive_came(shared_bytes{data}, w.now, w.fresh.out);
  CHECK(w.at_fresh().archives_failed == 1);
}

TEST_CASE("archive: a newcomer tries again a minute after an archive has failed") {
  world w{60, 3};
  REQUIRE(w.checkpoint()); // replaced values are dropped, so only the archive has them
  const auto kept = std::exchange(w.contents, {});
  w.run(30'000);
  CHECK_FALSE(w.agree());
  CHECK(w.wanted == 1);
  CHECK(w.fresh.lattice.lace().stats().refused == 0); // the peer does not send blocks that would be refused
  w.contents = kept;
  w.run(60'000);
  CHECK(w.agree());
  CHECK(w.wanted == 2);
}

TEST_CASE("archive: peers that lack many blocks, or blocks without payload, are pointed to the archive") {
  SUBCASE("the peer lacks many blocks") {
    world w;
    REQUIRE(w.checkpoint());
    w.run(10'000);
    CHECK(w.wanted == 1);
  }
  SUBCASE("the peer lacks few blocks") {
    world w{10, 10};
    REQUIRE(w.checkpoint());
    w.run(10'000);
    CHECK(w.wanted == 0);
    CHECK(w.agree());
  }
  SUBCASE("the peer lacks few blocks, but some have no payload any more") {
    world w{10, 3};
    REQUIRE(w.checkpoint());
    w.run(10'000);
    CHECK(w.wanted == 1);
    CHECK(w.agree());
  }
  SUBCASE("the peer lacks many blocks, but the checkpoint does not cover them") {
    world w{1, 1};
    REQUIRE(w.checkpoint());
    for (int i = 0; i < 60; ++i) REQUIRE(w.old.put("k" + std::to_string(i), "v"));
    w.run(10'000);
    CHECK(w.wanted == 0);
    CHECK(w.agree());
  }
  SUBCASE("the peer cannot get content") {
    world w;
    REQUIRE(w.checkpoint());
    w.fresh.lattice.take_archives(false);
    w.run(10'000);
    CHECK(w.old.lattice.status().checkpoint.archives_named == 0);
    CHECK(w.agree());
  }
}

TEST_CASE("archive: only archives that the owner has signed are fetched, and one at a time") {
  world w;
  const auto from = w.old.id();
  const auto archive = capability_of(to_bytes("a"));
  const auto offered = [&](const map_op& op) {
    CHECK(w.fresh.lattice.receive(from, offer_of(op), w.now, w.fresh.out));
    w.fresh.settle();
    return w.fresh.count<archive_wanted>();
  };
  SUBCASE("the owner has signed it") {
    CHECK(offered(checkpoint_op(archive)) == 1);
    // ignored while the first archive is being fetched
    CHECK(offered(checkpoint_op(capability_of(to_bytes("b")))) == 1);
  }
  SUBCASE("someone else has signed it") {
    CHECK(offered(checkpoint_op(archive, 1)) == 0);
  }
  SUBCASE("the signature is for another archive") {
    auto op = checkpoint_op(archive);
    op.archive = capability_of(to_bytes("b"));
    CHECK(offered(op) == 0);
  }
  SUBCASE("the checkpoint has no archive") {
    CHECK(offered(checkpoint_op({})) == 0);
  }
  SUBCASE("the operation is not a checkpoint") {
    CHECK(offered(put_op("k", {}, 1)) == 0);
  }
  SUBCASE("this node cannot get content") {
    w.fresh.lattice.take_archives(false);
    CHECK(offered(checkpoint_op(archive)) == 0);
    CHECK(w.at_fresh().archives_failed == 0);
  }
}

TEST_CASE("checkpoint: a block that arrives after the request makes it stale, even one without effect") {
  world w;
  const auto p = *w.old.lattice.propose_checkpoint();
  REQUIRE(w.old.write(ack_op(7)));
  CHECK(w.old.lattice.checkpoint(p.request, by_owner(p.request), 1, w.old.out).code() == errc::stale);
}

TEST_CASE("archive: blocks without payload are accepted only from an archive") {
  world w{60, 3};
  REQUIRE(w.checkpoint());
  w.old.give_to(w.fresh); // single blocks instead of the archive
  CHECK_FALSE(w.agree());
  CHECK(w.fresh.count<lace_refused>() == 57);
}

TEST_CASE("archive: a restart restores the checkpoint and its archive") {
  world w{60, 3};
  REQUIRE(w.checkpoint());
  hand_node again{1, small_archives()};
  seeded_random random{1};
  domain_lattice lattice{domain_id(), key(1), judge_fake, random, small_archives()};
  restart(lattice, w.old.disk);
  CHECK(lattice.root() == w.old.lattice.root());
  CHECK(lattice.status().checkpoint.archived);
  CHECK(lattice.status().checkpoint.dropped == 57);
  CHECK(lattice.status().checkpoint.covered == 62);
}

TEST_CASE("archive: checkpoint requests can be read back, and invalid capabilities are refused") {
  const checkpoint_request r{3, blake2b_256({}), capability_of(to_bytes("a"))};
  const auto read = decode_checkpoint_request(encode(r));
  REQUIRE(read);
  CHECK(*read == r);
  auto junk = r;
  junk.archive = to_bytes("x");
  CHECK_FALSE(decode_checkpoint_request(encode(junk)));
  auto op = checkpoint_op(r.archive);
  const auto again = decode_map_op(encode(op));
  REQUIRE(again);
  CHECK(*again == op);
  op.archive = to_bytes("x");
  CHECK_FALSE(decode_map_op(encode(op)));
  CHECK(checkpoint_statement(domain_id(), r) != checkpoint_statement(domain_id(), junk));
}

TEST_CASE("archive: the configuration says how many blocks are worth an archive, within limits") {
  seeded_random random{1};
  const auto own = key(1);
  const auto made = [&](const std::string& blocks) {
    return make_blocklace_membership({domain_id(), own, judge_fake, random}, {{"archive_blocks", blocks}});
  };
  CHECK(made("20"));
  for (const auto* bad : {"0", "1000001", "many", ""}) CHECK(made(bad).code() == errc::bad_config);
}

} // namespace lattice_archive_test
