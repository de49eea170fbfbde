// Many writes share their signatures, and a member of release 0.9 still gets their values.
#include "domains/domain_world.hpp"

#include "hanse/domains/values/internal/shared_values.hpp"

#include <doctest/doctest.h>

namespace hanse::test::shared_signatures_test {

namespace {

using internal::entry_signature;

constexpr int keys = 100;

/// Node 11 is the introducer. Node 19 runs 0.9, and the guild fails the test if that node is sent a shared signature.
struct guild : domain_world {
  guild() {
    config.silence_ms = UINT32_MAX;
    settings.domain = id(1);
    settings.version = 1;
    settings.auth = auth_mechanism::none;
    settings.introducers = {introducer_of(11)};
    observe = [](const identity& to, byte_view body) {
      if (to == id(19)) CHECK(!has_shared_entry(body));
    };
    for (const std::uint64_t n : {11U, 12U, 13U}) admit(n, {11, 12});
  }

  static bool has_shared_entry(byte_view body) {
    const auto outer = decode_lattice_body(body);
    const auto message = outer ? internal::decode_value_message(outer->body) : outer.error();
    const auto is_shared = [](byte_view wire) {
      return (*internal::read_entry(id(1), wire))->signature != entry_signature::own;
    };
    const auto* answer = message ? std::get_if<internal::values_answer>(&*message) : nullptr;
    const auto* update = message ? std::get_if<internal::values_update>(&*message) : nullptr;
    return (answer && std::ranges::any_of(answer->entries, is_shared)) ||
           (update && std::ranges::any_of(update->entries, is_shared));
  }

  void admit(std::uint64_t n, const std::vector<std::uint64_t>& peers) {
    auto advert = node_advert_of(n).value;
    if (n != 19) advert.protocols = {advertised_domain_protocol()};
    add(n).advert = sign(advert, key(n)).wire;
    for (const auto other : peers)
      if (other < n) link(other, n);
    REQUIRE(enter(n, settings));
    run(5'000);
  }

  /// Sets all keys at once, or erases them.
  void update(std::uint64_t n, const std::optional<std::string>& value) {
    const auto given = value ? std::optional{to_bytes(*value)} : std::nullopt;
    with(n, [&](domain_node& m, domain_effects& out) {
      for (int i = 0; i < keys; ++i) REQUIRE(m.gather(id(1), std::to_string(i), given, now, out));
      m.end_gathering(now, out);
      return true;
    });
    run(5'000);
  }

  int count(std::uint64_t n, std::string_view value) {
    int found = 0;
    for (int i = 0; i < keys; ++i)
      found += machine(n).membership(id(1))->value_of(std::to_string(i)) == to_bytes(value);
    return found;
  }

  int shared_on_disk(std::uint64_t n) {
    int found = 0;
    for (const auto& [row, wire] : node(n).disk["lace"])
      if (const auto entry = internal::read_entry(id(1), wire)) found += (*entry)->signature == entry_signature::shared;
    return found;
  }

  digest state(std::uint64_t n) { return machine(n).membership(id(1))->status().state; }

  domain_config settings;
};

} // namespace

TEST_CASE("the writes of an update share signatures, which other members and newcomers accept, also after a restart") {
  guild g;
  g.update(12, "first");
  g.restart(13);
  g.admit(14, {11, 13});
  for (const std::uint64_t n : {11U, 12U, 13U, 14U}) {
    CHECK(g.count(n, "first") == keys);
    CHECK(g.shared_on_disk(n) == keys);
  }
}

TEST_CASE("an entry with a shared signature is refused if any of its bytes has changed") {
  seeded_random random{1};
  std::vector<internal::value_draft> drafts;
  for (const auto* name : {"a", "b", "c", "d", "e"})
    drafts.push_back(internal::draft_entry(id(1), id(12), {.key = name, .stamp = 1, .value = as_byte_view("value")}));
  internal::sign_drafts(key(12), drafts, random);
  internal::entry_verifier verifier{id(1)};
  for (const auto& draft : drafts) CHECK(verifier.accepts(**internal::read_entry(id(1), draft.entry->wire.view())));
  CHECK(!internal::entry_verifier{id(2)}.accepts(*drafts[0].entry));
  for (std::size_t at = 0; at < drafts[0].entry->wire.size(); ++at) {
    auto wire = to_bytes(drafts[0].entry->wire.view());
    wire[at] ^= std::byte{2};
    const auto changed = internal::read_entry(id(1), wire);
    CHECK_MESSAGE(!(changed && verifier.accepts(**changed)), "byte ", at);
  }
}

TEST_CASE("writes share no signatures while a member runs 0.9, even one that is away") {
  guild g;
  g.admit(19, {11});
  g.unlink(g.node(11), g.node(19));
  g.update(12, "first");
  CHECK(g.shared_on_disk(12) == 0);
  g.link(13, 19);
  g.run(5'000);
  CHECK(g.count(19, "first") == keys);
}

TEST_CASE("a member of 0.9 that joins later gets the values and erasures with shared signatures") {
  guild g;
  g.update(12, "first");
  std::string wanted = "first";
  SUBCASE("the values") {}
  SUBCASE("the values that have replaced others") {
    g.update(13, wanted = "second");
  }
  SUBCASE("the erasures") {
    g.update(13, std::nullopt);
    wanted.clear();
  }
  g.admit(19, {11, 12, 13});
  g.run(60'000);
  CHECK(g.report(19).lacks.empty());
  CHECK(g.count(19, wanted.empty() ? "first" : wanted) == (wanted.empty() ? 0 : keys));
  for (const std::uint64_t n : {11U, 12U, 13U}) CHECK(g.state(n) == g.state(19));
}

TEST_CASE("a member of 0.9 gets the values of an author that is away, and its own writes replace them") {
  guild g;
  g.update(12, "first");
  for (const std::uint64_t n : {11U, 13U}) g.unlink(g.node(n), g.node(12));
  g.admit(19, {11, 13});
  CHECK(g.report(19).lacks.empty());
  CHECK(g.count(19, "first") == keys);
  g.update(19, std::nullopt);
  g.link(11, 12);
  g.run(60'000);
  for (const std::uint64_t n : {11U, 12U, 13U, 19U}) CHECK(g.count(n, "first") == 0);
}

TEST_CASE("a member of 0.9 gets the values that an author has written before it heard of that member") {
  guild g;
  g.update(12, "earlier");
  for (const std::uint64_t n : {11U, 13U}) g.unlink(g.node(n), g.node(12));
  g.admit(19, {11, 13});
  g.update(12, "first");
  REQUIRE(g.shared_on_disk(12) == keys);
  g.link(12, 13);
  g.run(60'000);
  CHECK(g.count(19, "first") == keys);
}

} // namespace hanse::test::shared_signatures_test
