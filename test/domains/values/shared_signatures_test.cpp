// Many writes share their signatures.
#include "domains/domain_world.hpp"

#include "hanse/domains/values/internal/shared_values.hpp"

#include <doctest/doctest.h>

namespace hanse::test::shared_signatures_test {

namespace {

using internal::entry_signature;

constexpr int keys = 100;

/// Node 11 is the introducer.
struct guild : domain_world {
  guild() {
    config.silence_ms = UINT32_MAX;
    settings.domain = id(1);
    settings.version = 1;
    settings.auth = auth_mechanism::none;
    settings.introducers = {introducer_of(11)};
    for (const std::uint64_t n : {11U, 12U, 13U}) admit(n, {11, 12});
  }

  void admit(std::uint64_t n, const std::vector<std::uint64_t>& peers) {
    add(n);
    for (const auto other : peers)
      if (other < n) link(other, n);
    REQUIRE(enter(n, settings));
    run(5'000);
  }

  /// Sets all keys at once.
  void update(std::uint64_t n, std::string_view value) {
    with(n, [&](domain_node& m, domain_effects& out) {
      for (int i = 0; i < keys; ++i) REQUIRE(m.gather(id(1), std::to_string(i), to_bytes(value), now, out));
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
  for (const auto& draft : drafts) CHECK(verifier.accepts(**internal::read_entry(id(1), draft.entry->wire)));
  CHECK(!internal::entry_verifier{id(2)}.accepts(*drafts[0].entry));
  for (std::size_t at = 0; at < drafts[0].entry->wire.size(); ++at) {
    auto wire = to_bytes(drafts[0].entry->wire);
    wire[at] ^= std::byte{2};
    const auto changed = internal::read_entry(id(1), wire);
    CHECK_MESSAGE(!(changed && verifier.accepts(**changed)), "byte ", at);
  }
}

} // namespace hanse::test::shared_signatures_test
