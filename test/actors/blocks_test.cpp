// Blocks between real nodes in one process: put, get from several members, resume, convergence, protocols by the
// domain's configuration, and a disk that fails.
#include "actors/store/fault_disk.hpp"
#include "actors/two_nodes.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/blocks.hpp"
#include "hanse/domains/storage/block_exchange.hpp"

#include <filesystem>
#include <map>

namespace blocks_test {

using namespace hanse;

namespace {

struct block_fixture : node_fixture {
  /// All are members of a new domain, and exchange blocks.
  identity domain_of(std::uint64_t owner, std::initializer_list<node_with_parts*> hosts, const std::string& psk = "",
                     const stack_protocol& storage = {{"blocks", 1, 0}, {}}) {
    auto c = config_of(owner, **hosts.begin());
    c.stack.storage = storage;
    if (!psk.empty()) c.auth = auth_mechanism::psk;
    for (auto* h : hosts) {
      psk_list keys;
      if (!psk.empty()) keys = *parse_psk_text(to_bytes(psk));
      REQUIRE(h->domains->enter({sign(c, key_of(owner)), std::move(keys), "", ""}));
    }
    for (auto* h : hosts) REQUIRE(ready(*h, c.domain, hosts.size()));
    return c.domain;
  }

  static bool ready(node_with_parts& h, const identity& domain, std::size_t members) {
    return h.blocks->await_members(domain, members).has_value();
  }

  /// How many blocks `h` keeps for a member, after the leases that have ended are gone.
  static std::size_t blocks_kept(node_with_parts& h, const identity& member) {
    REQUIRE(h.blocks->collect());
    const auto all = h.blocks->list({}, 4096);
    REQUIRE(all);
    std::size_t count = 0;
    for (const auto& block : *all)
      for (const auto& lease : block.leases) count += lease.holder.member == member ? 1 : 0;
    return count;
  }

  static bytes content_of(std::uint64_t seed, std::size_t size) {
    bytes content(size);
    seeded_random{seed}.fill(content);
    return content;
  }
};

constexpr std::size_t some = 3 * 1024 * 1024 + 17;

expected<bytes> film_program(node_blocks& here, node_blocks& there, const identity& lab) {
  HANSE_TRY(const auto kept, here.put({.domain = lab, .replicas = 1}, to_bytes("a film")));
  bytes film;
  const auto write = [&film](byte_view part) -> expected<unit> {
    film.insert(film.end(), part.begin(), part.end());
    return ok();
  };
  HANSE_CHECK(there.get({.domain = lab, .content = kept.content}, write));
  return film;
}

} // namespace

TEST_CASE_FIXTURE(block_fixture, "content with two replicas is fetched from several members at once") {
  auto a = host(201), b = host(202), c = host(203), d = host(204);
  const auto domain = domain_of(250, {a.get(), b.get(), c.get(), d.get()});
  const auto content = content_of(1, some);
  auto kept = a->blocks->put({.domain = domain, .replicas = 2}, content);
  REQUIRE_MESSAGE(kept, (kept ? "" : to_string(kept.error())));
  CHECK(kept->bytes == some);
  CHECK(kept->until == lease_forever);
  REQUIRE(kept->replicas.size() == 2);
  for (const auto& r : kept->replicas) {
    REQUIRE(r.root);
    CHECK(r.root->storer == r.node); // a signed receipt
  }
  for (auto* h : {a.get(), b.get(), c.get(), d.get()}) {
    auto got = h->blocks->get(domain, kept->content, some);
    REQUIRE_MESSAGE(got, (got ? "" : to_string(got.error())));
    CHECK(*got == content);
  }
}

TEST_CASE_FIXTURE(block_fixture, "replicas keep content available after its node has stopped") {
  auto a = host(205), b = host(206), c = host(207), d = host(208);
  // Few blocks under way to one member, so that one alone cannot have given everything before the other is found.
  const auto domain =
      domain_of(251, {a.get(), b.get(), c.get(), d.get()}, "", {{"blocks", 1, 0}, {{"window_max", "4"}}});
  const auto content = content_of(2, some);
  auto kept = a->blocks->put({.domain = domain, .replicas = 2}, content);
  REQUIRE(kept);
  REQUIRE(kept->replicas.size() == 2);
  a.reset();
  const auto keeps = [&](const node_with_parts& h) {
    return std::ranges::count(kept->replicas, h.node->id(), &content_replica::node) != 0;
  };
  std::uint64_t fetched = 0;
  for (auto* h : {b.get(), c.get(), d.get()}) {
    content_progress last;
    bytes got;
    auto done = h->blocks->get({.domain = domain, .content = kept->content}, [&](byte_view part) -> expected<unit> {
      got.insert(got.end(), part.begin(), part.end());
      return ok();
    });
    REQUIRE_MESSAGE(done, (done ? "" : to_string(done.error())));
    CHECK(got == content);
    if (keeps(*h)) {
      CHECK(done->blocks_fetched == 0);
    } else {
      fetched += done->blocks_fetched;
      CHECK(done->sources.size() == 2);
    }
  }
  CHECK(fetched > 90);
}

TEST_CASE_FIXTURE(block_fixture, "the replicas of a removed member stay, unless it is expelled with its content") {
  auto a = host(234), replaced = host(235), expelled = host(236), thief = host(249);
  const auto domain = domain_of(273, {a.get(), replaced.get(), expelled.get(), thief.get()});
  const auto content = content_of(13, 100'000);
  const auto kept = replaced->blocks->put({.domain = domain, .replicas = 3}, content);
  REQUIRE(kept);
  REQUIRE(expelled->blocks->put({.domain = domain, .replicas = 3}, content_of(14, 100'000)));
  REQUIRE(thief->blocks->put({.domain = domain, .replicas = 3}, content_of(16, 100'000)));
  REQUIRE(blocks_kept(*a, thief->node->id()) == 5);
  CHECK(a->domains->replace(domain, replaced->node->id(), replaced->node->id()).code() == errc::bad_value);
  REQUIRE(a->domains->replace(domain, replaced->node->id(), key_of(237).identity()));
  REQUIRE(a->domains->expel(domain, expelled->node->id()));
  REQUIRE(a->domains->expel(domain, thief->node->id(), true));
  CHECK(eventually([&] { return blocks_kept(*a, thief->node->id()) == 0; }));
  CHECK(blocks_kept(*a, expelled->node->id()) == 5);
  CHECK(blocks_kept(*a, replaced->node->id()) == 5);
  const auto got = a->blocks->get(domain, kept->content, content.size());
  REQUIRE(got);
  CHECK((*got == content));
}

TEST_CASE_FIXTURE(block_fixture, "removing a download or a replica by force spares the replicas of other members") {
  auto a = host(238), b = host(239), c = host(240);
  const auto domain = domain_of(274, {a.get(), b.get(), c.get()});
  const auto longer = content_of(15, 100'000);
  REQUIRE(c->blocks->put({.domain = domain, .replicas = 2, .is_shared = true}, longer));
  REQUIRE(blocks_kept(*a, c->node->id()) == 5);
  for (const std::uint32_t replicas : {0u, 2u}) {
    CAPTURE(replicas);
    const auto shorter =
        b->blocks->put({.domain = domain, .replicas = replicas, .is_shared = true}, byte_view{longer}.first(70'000));
    REQUIRE(shorter);
    REQUIRE(a->blocks->get(domain, shorter->content, longer.size()));
    REQUIRE(a->blocks->remove(domain, shorter->content, true));
    CHECK(blocks_kept(*a, identity{}) == 0); // its own downloads
    CHECK(blocks_kept(*a, b->node->id()) == 0);
    CHECK(blocks_kept(*a, c->node->id()) == 5);
  }
}

TEST_CASE_FIXTURE(block_fixture, "waiting for members that exchange blocks reports how many do") {
  auto a = host(242), b = host(243);
  const auto lab = domain_of(282, {a.get(), b.get()});
  CHECK(a->blocks->await_members(lab, 2));
  const auto more = a->blocks->await_members(lab, 3, 20);
  CHECK(more.code() == errc::timed_out);
  CHECK(more.error().detail.find("2 of 3 members") != std::string::npos);
  CHECK(a->blocks->await_members(key_of(283).identity(), 1, 0).code() == errc::timed_out);
}

TEST_CASE_FIXTURE(block_fixture, "content that one node puts is streamed at another") {
  auto a = host(230), b = host(231);
  const auto lab = domain_of(270, {a.get(), b.get()});
  auto film = film_program(*a->blocks, *b->blocks, lab);
  REQUIRE(film);
  CHECK(*film == to_bytes("a film"));
}

TEST_CASE_FIXTURE(block_fixture, "an engine stores and fetches content with typed messages") {
  auto a = host(209), b = host(210);
  const auto domain = domain_of(252, {a.get(), b.get()});
  const auto content = content_of(3, 40'000);
  auto kept =
      ask(a->blocks->handle(), put_atom_v, put_request{.domain = domain, .replicas = 0}, std::vector<bytes>{content});
  REQUIRE(kept);
  auto got = ask(b->blocks->handle(), load_atom_v, get_request{.domain = domain, .content = kept->content});
  REQUIRE(got);
  CHECK(got->at(0) == content);
  // What is larger than one message may be is refused before it is fetched.
  auto large = a->blocks->put({.domain = domain, .replicas = 0}, content_of(4, some));
  REQUIRE(large);
  CHECK(b->blocks->get(domain, large->content, 1024 * 1024).code() == errc::too_long);
}

TEST_CASE_FIXTURE(block_fixture, "encoding content in parallel pieces gives the same result as encoding it whole") {
  auto a = host(232);
  const auto domain = domain_of(271, {a.get()});
  constexpr std::size_t piece = 1024 * 1024;
  for (const std::size_t size : {piece - 1, piece, piece + 1, 9 * piece, 9 * piece + 5}) {
    CAPTURE(size);
    const auto content = content_of(size, size);
    std::uint64_t seen = 0;
    byte_view rest{content};
    const auto read = [&rest](std::span<std::byte> into) -> expected<std::size_t> {
      const auto some_of = std::min({into.size(), rest.size(), std::size_t{300'000}});
      std::copy_n(rest.begin(), some_of, into.begin());
      rest = rest.subspan(some_of);
      return some_of;
    };
    auto kept = a->blocks->put({.domain = domain, .replicas = 0}, read, [&seen](const put_progress& p) {
      const auto grows = p.bytes >= seen;
      seen = p.bytes;
      return grows;
    });
    REQUIRE(kept);
    CHECK(kept->bytes == size);
    auto whole =
        ask(a->blocks->handle(), put_atom_v, put_request{.domain = domain, .replicas = 0}, std::vector<bytes>{content});
    REQUIRE(whole);
    CHECK(whole->content == kept->content);
    auto got = a->blocks->get(domain, kept->content, size);
    REQUIRE(got);
    CHECK((*got == content));
  }
}

TEST_CASE_FIXTURE(block_fixture, "a put ends when it is cancelled or its source fails, and the node keeps working") {
  auto a = host(233);
  const auto domain = domain_of(272, {a.get()});
  const auto content = content_of(12, 4 * some);
  std::uint64_t looks = 0;
  byte_view rest{content};
  const auto read = [&rest](std::span<std::byte> into) -> expected<std::size_t> {
    if (rest.size() < some) return error{errc::io_error, "the pipe broke"};
    const auto size = std::min(into.size(), rest.size());
    std::copy_n(rest.begin(), size, into.begin());
    rest = rest.subspan(size);
    return size;
  };
  CHECK(a->blocks->put({.domain = domain, .replicas = 0}, read, [&looks](const auto&) { return ++looks < 6; }).code() ==
        errc::cancelled);
  rest = content;
  CHECK(a->blocks->put({.domain = domain, .replicas = 0}, read).code() == errc::io_error);
  CHECK(a->blocks->put({.domain = domain, .replicas = 0}, content));
}

TEST_CASE_FIXTURE(block_fixture, "a get that a restart interrupted continues with the blocks that are in the store") {
  test::temporary_directory dir;
  auto a = host(211);
  std::optional<content_kept> kept;
  const auto content = content_of(5, 4 * some);
  identity domain;
  {
    auto b = host(212, {.data_dir = dir.path});
    domain = domain_of(253, {a.get(), b.get()});
    auto put = a->blocks->put({.domain = domain, .replicas = 0}, content);
    REQUIRE(put);
    kept = *put;
    std::size_t came = 0;
    auto cut = b->blocks->get({.domain = domain, .content = kept->content}, [&](byte_view part) -> expected<unit> {
      came += part.size();
      if (came > some) return errc::cancelled;
      return ok();
    });
    CHECK(cut.code() == errc::cancelled);
  }
  auto b = host(212, {.data_dir = dir.path});
  REQUIRE(b->node->add(a->node->ticket()));
  REQUIRE(ready(*b, domain, 2));
  bytes got;
  auto done = b->blocks->get({.domain = domain, .content = kept->content}, [&](byte_view part) -> expected<unit> {
    got.insert(got.end(), part.begin(), part.end());
    return ok();
  });
  REQUIRE_MESSAGE(done, (done ? "" : to_string(done.error())));
  CHECK(got == content);
  CHECK(done->blocks_local >= some / bytes_of(eris_block_size::large));
  CHECK(done->blocks_fetched > 0);
}

TEST_CASE_FIXTURE(block_fixture, "two members encode equal content into the same blocks only if both share it") {
  auto a = host(213), b = host(214);
  const auto psk = std::string(64, 'a'), other = std::string(64, 'b');
  const auto domain = domain_of(254, {a.get(), b.get()}, psk);
  const auto second = domain_of(255, {a.get(), b.get()}, other);
  const auto content = content_of(6, 50'000);
  const auto put = [&](node_with_parts& h, put_request wish) {
    wish.replicas = 0;
    const auto kept = h.blocks->put(wish, content);
    REQUIRE(kept);
    return kept->content;
  };
  const auto own = put(*a, {.domain = domain}), shared = put(*a, {.domain = domain, .is_shared = true});
  CHECK(put(*a, {.domain = domain}) == own);
  CHECK(put(*b, {.domain = domain}) != own);
  CHECK(put(*a, {.domain = second}) != own);
  CHECK(shared != own);
  CHECK(put(*b, {.domain = domain, .is_shared = true}) == shared);
  CHECK(put(*a, {.domain = second, .is_shared = true}) != shared);
  CHECK(put(*a, {.domain = domain, .is_private = true}) != put(*a, {.domain = domain, .is_private = true}));
  CHECK(a->blocks->put({.domain = domain, .is_private = true, .is_shared = true}, content).code() == errc::bad_value);
  // The key of the domain makes the difference, not its name alone.
  CHECK(convergence_secret(domain, *parse_psk_text(to_bytes(psk))) !=
        convergence_secret(domain, *parse_psk_text(to_bytes(other))));
  CHECK(convergence_secret(domain, {}) != convergence_secret(second, {}));
}

TEST_CASE_FIXTURE(block_fixture, "a node refuses domains with an unknown storage protocol or unknown settings") {
  auto a = host(215);
  auto c = config_of(256, *a);
  c.stack.storage = {{"carrier-pigeon", 1, 0}, {}};
  auto refused = a->domains->enter({sign(c, key_of(256)), {}, "", ""});
  CHECK(refused.code() == errc::unsupported_protocol);
  c.stack.storage = {{"blocks", 1, 0}, {{"windw_max", "5"}}};
  refused = a->domains->enter({sign(c, key_of(256)), {}, "", ""});
  CHECK(refused.code() == errc::bad_config);
  CHECK(refused.error().detail.find("windw_max") != std::string::npos);
  c.stack.storage = {{"blocks", 1, 0}, {{"window_max", "0"}}};
  CHECK(a->domains->enter({sign(c, key_of(256)), {}, "", ""}).code() == errc::bad_config);
  c.stack.storage = {{"blocks", 1, 0}, {{"window_max", "8"}}};
  CHECK(a->domains->enter({sign(c, key_of(256)), {}, "", ""}));
}

TEST_CASE_FIXTURE(block_fixture, "a domain can use a storage protocol that the program has registered") {
  // blocks/1 by another name, which counts what comes.
  struct counting final : storage_protocol {
    counting(const storage_context& c, std::shared_ptr<std::atomic<int>> count, std::shared_ptr<std::atomic<int>> trees)
        : storage_protocol(c.store), inner(c.store, c.key, c.random, {.domain = c.domain}), count(std::move(count)),
          trees(std::move(trees)) {}
    void set_tree(const identity&, std::vector<identity> neighbours) override { *trees += neighbours.empty() ? -1 : 1; }
    void set_member(const identity& node, std::uint8_t trust) override { inner.set_member(node, trust); }
    void drop_member(const identity& node, block_effects& out) override { inner.drop_member(node, out); }
    expected<unit> want(std::span<const digest> names, std::span<const identity> providers, time_ms now,
                        block_effects& out) override {
      return inner.want(names, providers, now, out);
    }
    void unwant(const digest& name) override { inner.unwant(name); }
    expected<unit> push(const identity& to, std::uint64_t token, std::vector<digest> names, time_ms until, time_ms now,
                        block_effects& out) override {
      return inner.push(to, token, std::move(names), until, now, out);
    }
    expected<unit> receive(const identity& from, byte_view body, time_ms now, block_effects& out) override {
      ++*count;
      return inner.receive(from, body, now, out);
    }
    void tick(time_ms now, block_effects& out) override { inner.tick(now, out); }
    std::optional<time_ms> next_timer() const override { return inner.next_timer(); }
    std::vector<identity> candidates(time_ms now) override { return inner.candidates(now); }
    const storage_stats& stats() const noexcept override { return inner.stats(); }
    block_exchange inner;
    std::shared_ptr<std::atomic<int>> count, trees;
  };
  auto count = std::make_shared<std::atomic<int>>(0), trees = std::make_shared<std::atomic<int>>(0);
  block_options options;
  REQUIRE(options.storage.add({"counting", 1, 0}, [=](const storage_context& c, const protocol_parameters&) {
    return expected<std::unique_ptr<storage_protocol>>{std::make_unique<counting>(c, count, trees)};
  }));
  auto a = host(216, {}, {.blocks = options}), b = host(217, {}, {.blocks = options});
  const auto learn = [&](std::uint64_t topic, std::vector<identity> neighbours) {
    compat::anon_send(a->blocks->handle(), set_tree_atom_v,
                      topic_tree{key_of(257).identity(), key_of(topic).identity(), std::move(neighbours)});
  };
  learn(270, {b->node->id()}); // before the domain is there
  const auto domain = domain_of(257, {a.get(), b.get()}, "", {{"counting", 1, 0}, {}});
  CHECK(*trees == 1);
  learn(271, {b->node->id()});
  CHECK(eventually([&] { return *trees == 2; }));
  learn(270, {});
  CHECK(eventually([&] { return *trees == 1; }));
  const auto content = content_of(7, some);
  auto kept = a->blocks->put({.domain = domain, .replicas = 0}, content);
  REQUIRE(kept);
  auto got = b->blocks->get(domain, kept->content, some);
  REQUIRE_MESSAGE(got, (got ? "" : to_string(got.error())));
  CHECK(*got == content);
  CHECK(*count > 2);
  CHECK(b->blocks->report()->domains.at(0).protocol == "counting/1");
}

TEST_CASE_FIXTURE(block_fixture, "a get fails if no member has the content, or if the domain is unknown") {
  auto a = host(218);
  const auto domain = domain_of(258, {a.get()}, "", {{"blocks", 1, 0}, {{"search_rounds_max", "1"}}});
  eris_capability c;
  c.root.reference = blake2b_256(to_bytes("nothing"));
  CHECK(a->blocks->get(domain, c, 1024).code() == errc::not_found);
  const auto elsewhere = key_of(999).identity();
  CHECK(a->blocks->get(elsewhere, c, 1024).code() == errc::not_found);
  CHECK(a->blocks->put({.domain = elsewhere}, to_bytes("x")).code() == errc::not_found);
  // Replicas beyond the members: the put fails, and names the content that stays here.
  const auto refused = a->blocks->put({.domain = domain, .replicas = 3}, to_bytes("alone"));
  REQUIRE(refused.code() == errc::threshold_not_met);
  const auto left = content_left_by(refused.error());
  REQUIRE(left);
  CHECK(a->blocks->remove(domain, *left).value() == 1);
}

TEST_CASE_FIXTURE(block_fixture, "a quota limits a domain's blocks, and blocks are removed when their lease ends") {
  block_options options;
  const auto domain_key = key_of(259).identity();
  options.quotas[domain_key] = 2 * 1024 * 1024;
  options.store.lease_grace_ms = 0;
  auto a = host(219, {}, {.blocks = options});
  const auto domain = domain_of(259, {a.get()});
  CHECK(a->blocks->put({.domain = domain, .replicas = 0}, content_of(8, some)).code() == errc::table_full);
  auto kept = a->blocks->put({.domain = domain, .lease_ms = 1, .replicas = 0}, content_of(9, 10'000));
  CHECK(a->blocks->verify()->corrupt == 0);
  CHECK(eventually([&] {
    (void)a->blocks->collect();
    auto all = a->blocks->list({}, 4096);
    REQUIRE(all);
    return std::ranges::none_of(*all, [](const block_entry& e) { return e.info.size == 1024; });
  }));
}

TEST_CASE_FIXTURE(block_fixture, "messages about blocks from outside of the domain are refused and counted") {
  auto a = host(220), b = host(221);
  (void)domain_of(260, {a.get(), b.get()});
  const auto before = drops(*a->node, errc::permission_denied);
  auto p = note_to(b->node->id(), a->node->id(), blocks_protocol(),
                   shared_bytes{encode(block_message{blocks_ask{{digest{}}}})});
  (void)b->node->send(std::move(p)); // to the node, not within a domain
  CHECK(eventually([&] { return drops(*a->node, errc::permission_denied) > before; }));
}

TEST_CASE_FIXTURE(block_fixture, "a malformed message of a member is counted, and the log shows the ban that follows") {
  std::atomic<int> bans{0};
  const auto sink = [&bans](log_level, std::string_view event, const log_fields& fields) {
    const auto line = std::map<std::string_view, std::string>{fields.begin(), fields.end()};
    if (event == "blocks_peer_faulted" && line.at("who") == to_short_string(key_of(225).identity()) &&
        line.at("reason").find("it is banned for ") != std::string::npos)
      ++bans;
  };
  auto a = host(224, {.log = log_level::info, .sink = sink}), b = host(225);
  const auto domain = domain_of(262, {a.get(), b.get()});
  auto p = note_to(b->node->id(), a->node->id(), blocks_protocol(), shared_bytes{to_bytes("nonsense")});
  p.message.routing.scope = scope_kind::domain;
  p.message.routing.domain = domain;
  (void)b->node->send(std::move(p));
  REQUIRE(eventually([&] { return bans == 1; }));
  CHECK(drops(*a->node, errc::bad_type) == 1);
}

TEST_CASE_FIXTURE(block_fixture, "after a disk failure, the node acknowledges nothing more and stops") {
  const test::temporary_directory dir; // for puts.db, which is on the real disk
  test::fault_disk disk{1};
  std::atomic<int> fatal = 0;
  auto a = host(222, {.on_fatal = [&fatal](const error&) { ++fatal; }},
                {.blocks = {.directory = dir.path, .vfs = disk.vfs()}});
  const auto domain = domain_of(261, {a.get()});
  REQUIRE(a->blocks->put({.domain = domain, .replicas = 0}, content_of(10, some)));
  CHECK(fatal == 0);
  disk.plan(test::disk_fault::io_error, 3); // the fourth write from here
  auto failed = a->blocks->put({.domain = domain, .replicas = 0}, content_of(11, some));
  CHECK(failed.code() == errc::io_error);
  CHECK(failed.error().detail.find("block store") != std::string::npos);
  CHECK(eventually([&] { return fatal == 1; }));
  CHECK(a->blocks->put({.domain = domain, .replicas = 0}, to_bytes("later")).code() == errc::io_error);
}

} // namespace blocks_test
