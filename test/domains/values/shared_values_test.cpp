// The values of a domain of the new form, among members that are slow, numerous or dishonest. test/generated/domains
// has the rest.
#include "domains/domain_world.hpp"

#include "hanse/domains/values/internal/shared_values.hpp"

#include <doctest/doctest.h>

namespace hanse::test::shared_values_test {

namespace {

using internal::sign_entry, internal::stamp_of;

constexpr time_ms day_ms = 86'400'000;

/// Node 11 is the introducer, and nodes from 12 on are members. Levels up to 100 may write.
struct club : domain_world {
  explicit club(std::uint64_t last = 13) {
    config.silence_ms = UINT32_MAX;
    settings.domain = id(1);
    settings.version = 1;
    settings.auth = auth_mechanism::none;
    settings.introducers = {introducer_of(11)};
    settings.permissions.level_max.at(static_cast<std::size_t>(domain_action::record)) = 100;
    for (std::uint64_t n = 11; n <= last; ++n) admit(n);
  }

  void admit(std::uint64_t n) {
    add(n);
    for (std::uint64_t other = 11; other < n; ++other) link(other, n);
    REQUIRE(enter(n, settings));
    run(1'000);
  }

  expected<unit> set(std::uint64_t n, const std::string& key, const std::string& value) {
    return with(n, [&](domain_node& m, domain_effects& out) { return m.put(id(1), key, to_bytes(value), now, out); });
  }
  expected<unit> erase(std::uint64_t n, const std::string& key) {
    return with(n, [&](domain_node& m, domain_effects& out) { return m.erase(id(1), key, now, out); });
  }
  std::string get(std::uint64_t n, const std::string& key) {
    return std::string{as_text(machine(n).membership(id(1))->value_of(key).value_or(to_bytes("none")))};
  }

  expected<unit> tell(std::uint64_t from, std::uint64_t to, const internal::value_message& message) {
    return with(to, [&](domain_node& m, domain_effects& out) {
      return m.receive(id(from), domain_channel::domain, {}, encode(lattice_body{id(1), encode(message)}), now, out);
    });
  }

  internal::value_ptr entry(std::uint64_t author, std::string_view name, std::string_view value, time_ms at) const {
    return sign_entry(id(1), key(author), {.key = name, .stamp = stamp_of(at), .value = as_byte_view(value)});
  }

  domain_config settings;
};

bytes forged(const internal::value_ptr& entry) {
  auto wire = to_bytes(entry->wire);
  wire.back() ^= std::byte{1};
  return wire;
}

} // namespace

TEST_CASE("an entry counts only with the signature of a member that may write") {
  club c;
  REQUIRE(c.with(11, [&](auto& m, auto& out) { return m.promote(id(1), id(13), 200, c.now, out); }));
  const auto of_reader = c.entry(13, "k", "reader", c.now), of_stranger = c.entry(99, "k", "stranger", c.now);
  const auto elsewhere = sign_entry(id(2), key(12), {.key = "k", .stamp = 1, .value = as_byte_view("elsewhere")});
  CHECK(c.tell(13, 11, internal::values_update{{of_reader->wire, of_stranger->wire}}));
  CHECK(c.tell(13, 11, internal::values_update{{elsewhere->wire}}).code() == errc::bad_signature);
  const auto good = c.entry(12, "k", "good", c.now);
  CHECK(c.tell(13, 11, internal::values_update{{forged(good)}}).code() == errc::bad_signature);
  CHECK(c.tell(99, 11, internal::values_update{{good->wire}}).code() == errc::permission_denied);
  CHECK(c.get(11, "k") == "none");
  CHECK(c.tell(13, 11, internal::values_update{{good->wire}}));
  CHECK(c.get(11, "k") == "good");
}

TEST_CASE("a newcomer drops a forged value that its introducer has passed on, also after a restart") {
  club c{12};
  for (int i = 0; i < 1000; ++i) REQUIRE(c.set(12, "k" + std::to_string(i), "true"));
  for (auto& [row, wire] : c.node(11).disk["lace"])
    if (as_text(row).ends_with("k999")) wire = forged(c.entry(12, "k999", "false", c.now + 1));
  c.unlink(c.node(11), c.node(12));
  c.restart(11);
  c.run(11'000);
  c.add(13);
  c.link(11, 13);
  REQUIRE(c.enter(13, c.settings));
  c.restart(13);
  c.unlink(c.node(11), c.node(13));
  c.run(1'000);
  CHECK(c.get(13, "k998") == "true");
  CHECK(c.get(13, "k999") == "none");
}

TEST_CASE("a value that is dated far ahead waits, and gets a new date when its author's clock is right again") {
  club c;
  REQUIRE(c.with(12, [&](auto& m, auto& out) { return m.put(id(1), "k", to_bytes("early"), c.now + 600'000, out); }));
  CHECK(c.get(11, "k") == "none");
  c.restart(12);
  CHECK(c.get(11, "k") == "early");
  REQUIRE(c.set(13, "k", "later"));
  c.run(700'000);
  CHECK(c.get(12, "k") == "later");
}

TEST_CASE("a value with a new date gives way to a write that its author hears of only afterwards") {
  club c;
  REQUIRE(c.with(12, [&](auto& m, auto& out) { return m.put(id(1), "k", to_bytes("early"), c.now + 600'000, out); }));
  for (const std::uint64_t n : {11U, 12U}) c.unlink(c.node(n), c.node(13));
  REQUIRE(c.set(13, "k", "later"));
  c.run(1'000);
  c.restart(12);
  REQUIRE(c.get(11, "k") == "early");
  for (const std::uint64_t n : {11U, 12U}) c.link(n, 13);
  c.run(15'000);
  for (const std::uint64_t n : {11U, 12U, 13U}) CHECK(c.get(n, "k") == "later");
}

TEST_CASE("a value with a new date stays erased if its author is expelled at the same time") {
  club c;
  REQUIRE(c.with(12, [&](auto& m, auto& out) { return m.put(id(1), "k", to_bytes("early"), c.now + 600'000, out); }));
  c.restart(12);
  c.run(15'000);
  REQUIRE(c.get(13, "k") == "early");
  for (const std::uint64_t n : {11U, 12U}) c.unlink(c.node(n), c.node(13));
  REQUIRE(c.erase(13, "k"));
  REQUIRE(c.with(11, [&](auto& m, auto& out) { return m.expel(id(1), id(12), c.now, out); }));
  c.link(11, 13);
  c.run(15'000);
  for (const std::uint64_t n : {11U, 13U}) CHECK(c.get(n, "k") == "none");
}

TEST_CASE("after all clocks were set back, members overwrite values, and a newcomer gets them") {
  club c;
  const auto ahead = c.now + day_ms;
  for (const std::uint64_t n : {11U, 12U, 13U}) // each has taken the entry while its clock was a day ahead
    REQUIRE(c.with(n, [&](domain_node& m, domain_effects& out) {
      const auto entry = c.entry(12, "k", "before", ahead);
      const auto body = encode(lattice_body{id(1), encode(internal::values_update{{entry->wire}})});
      auto taken = m.receive(id(n == 11 ? 12 : 11), domain_channel::domain, {}, body, ahead, out);
      std::erase_if(out, [](const auto& effect) { return !std::holds_alternative<domain_write>(effect); });
      return taken;
    }));
  for (const std::uint64_t n : {11U, 12U, 13U}) c.boot(c.node(n));
  c.run(15'000);
  for (const std::uint64_t writer : {12U, 13U}) {
    REQUIRE(c.set(writer, "k", std::to_string(writer)));
    c.run(15'000);
    for (const std::uint64_t n : {11U, 12U, 13U}) CHECK(c.get(n, "k") == std::to_string(writer));
  }
  c.admit(14);
  c.run(30'000);
  CHECK(c.report(14).lacks.empty());
  for (const std::uint64_t n : {11U, 12U, 13U, 14U}) CHECK(c.get(n, "k") == "13");
}

TEST_CASE("a newcomer has not joined while its introducer still fetches the values that it has lost") {
  club c{12};
  REQUIRE(c.set(12, "k", "old"));
  const auto blocks = *c.machine(12).news_for(id(1), {});
  c.unlink(c.node(11), c.node(12));
  c.node(11).disk.clear();
  c.restart(11);
  REQUIRE(c.enter(11, c.settings));
  REQUIRE(c.with(11, [&](auto& m, auto& out) { return m.take_news(id(1), id(12), blocks.front(), c.now, out); }));
  c.add(13);
  c.link(11, 13);
  REQUIRE(c.enter(13, c.settings));
  c.run(3'000);
  CHECK(c.machine(13).is_entering(id(1)));
  c.link(11, 12);
  c.run(30'000);
  CHECK_FALSE(c.machine(13).is_entering(id(1)));
  CHECK(c.get(13, "k") == "old");
}

TEST_CASE("an introducer that has the history from a stale member expels nobody before it has heard the others") {
  club c{14};
  for (const std::uint64_t n : {11U, 12U, 14U}) c.unlink(c.node(n), c.node(13));
  REQUIRE(c.set(14, "k", "seen"));
  for (const std::uint64_t n : {11U, 12U}) c.unlink(c.node(n), c.node(14));
  c.unlink(c.node(11), c.node(12));
  c.node(11).disk.clear();
  c.restart(11);
  REQUIRE(c.enter(11, c.settings));
  CHECK(c.tell(12, 11, internal::values_update{}).code() == errc::permission_denied);
  c.link(11, 13);
  c.run(3'000);
  const auto expel = [&] { return c.with(11, [&](auto& m, auto& out) { return m.expel(id(1), id(14), c.now, out); }); };
  CHECK(expel().code() == errc::in_doubt);
  SUBCASE("the other member answers") {
    c.link(11, 12);
    c.run(1'000);
    REQUIRE(expel());
    c.run(10'000);
    for (const std::uint64_t n : {11U, 12U, 13U}) CHECK(c.get(n, "k") == "seen");
  }
  SUBCASE("the other member stays away") {
    c.run(10'000);
    CHECK(expel());
  }
}

TEST_CASE("two members find one difference among many values with few bytes") {
  club c{12};
  for (int i = 0; i < 3000; ++i) REQUIRE(c.set(11, "k" + std::to_string(i), "same"));
  c.unlink(c.node(11), c.node(12));
  REQUIRE(c.set(11, "k7", "new"));
  const auto before = c.sent_bytes;
  c.link(11, 12);
  CHECK(c.get(12, "k7") == "new");
  CHECK(c.sent_bytes - before < 6'000);
}

TEST_CASE("a key keeps the entries of its last eight authors, and after a month only the latest") {
  club c{22};
  const auto rows = [&c] { return c.node(11).disk["lace"].size(); };
  const auto before = rows();
  for (std::uint64_t n = 11; n <= 22; ++n) REQUIRE(c.set(n, "k", std::to_string(n)));
  CHECK(rows() == before + internal::value_authors_max);
  c.now += 31 * day_ms;
  c.run(1'000);
  CHECK(rows() == before + 1);
  CHECK(c.get(11, "k") == "22");
}

TEST_CASE("a replaced entry does not expire by a clock that may be ahead") {
  time_ms lead_ms = 0;
  club c{11};
  c.config.clock_lead_ms = [&lead_ms] { return lead_ms; };
  c.admit(12);
  const auto rows = [&c] { return c.node(12).disk["lace"].size(); };
  REQUIRE(c.set(12, "k", "replaced"));
  c.run(1'000);
  REQUIRE(c.set(11, "k", "latest"));
  c.run(1'000);
  const auto before = rows();
  c.unlink(c.node(11), c.node(12));
  c.now += lead_ms = 31 * day_ms;
  c.run(1'000);
  CHECK(rows() == before);
  lead_ms = 0;
  c.now += day_ms;
  c.run(1'000);
  CHECK(rows() == before - 1);
}

TEST_CASE("a member whose share is full can overwrite, and gets room when others erase or days pass") {
  club c{12};
  const std::string page(map_value_max, 'x');
  int pages = 0;
  while (c.set(12, std::to_string(pages), page)) ++pages;
  CHECK(pages > 3'900);
  CHECK(c.set(12, "more", page).code() == errc::table_full);
  CHECK(c.set(12, "0", page));
  for (const auto* name : {"1", "2"}) REQUIRE(c.erase(11, name));
  CHECK(c.set(12, "in their place", page));
  for (int i = 0; i < 300; ++i) // others refuse what it sends beyond its share
    REQUIRE(c.tell(12, 11, internal::values_update{{c.entry(12, "beyond" + std::to_string(i), page, c.now)->wire}}));
  CHECK(c.get(11, "beyond299") == "none");
  c.unlink(c.node(11), c.node(12));
  c.now += day_ms;
  CHECK(c.set(12, "more", page));
}

TEST_CASE("a member that never ends its answers does not keep a node from the values of others") {
  club c;
  c.unlink(c.node(11), c.node(12));
  c.unlink(c.node(11), c.node(13));
  REQUIRE(c.set(13, "k", "honest"));
  REQUIRE(c.tell(12, 11, internal::values_summary{{std::byte{1}}, 0, true}));
  c.link(11, 13);
  c.run(15'000);
  CHECK(c.get(11, "k") == "honest");
}

TEST_CASE("a domain of the new form does not return to the old one") {
  club c{11};
  auto older = c.settings;
  older.version = 2;
  set_value_entries(older, false);
  const auto refused = c.with(11, [&](auto& m, auto& out) { return m.publish(sign(older, key(1)), c.now, out); });
  CHECK(refused.code() == errc::bad_config);
}

TEST_CASE("a domain inherits nothing from one that it has not named, or that has not named it") {
  club c{12};
  REQUIRE(c.set(12, "k", "secret"));
  auto last = c.settings, next = c.settings;
  next.domain = id(2);
  ++last.version;
  SUBCASE("only the old owner agrees") {
    last.successor = id(2);
  }
  SUBCASE("only the new owner agrees") {
    next.stack.membership.parameters[predecessor_parameter] = to_string(id(1));
  }
  REQUIRE(c.with(11, [&](auto& m, auto& out) { return m.enter({sign(next, key(2))}, c.now, out); }));
  REQUIRE(c.with(11, [&](auto& m, auto& out) { return m.publish(sign(last, key(1)), c.now, out); }));
  c.run(5'000);
  CHECK(c.report(11, id(2)).predecessors.empty());
  CHECK_FALSE(c.machine(11).membership(id(2))->value_of("k"));
}

TEST_CASE("what a member writes in a predecessor reaches the successor without it, unless it may not write there") {
  club c{13};
  auto last = c.settings, next = c.settings;
  ++last.version;
  last.successor = next.domain = id(2);
  next.stack.membership.parameters[predecessor_parameter] = to_string(id(1));
  for (const std::uint64_t n : {12U, 13U}) c.unlink(c.node(11), c.node(n));
  REQUIRE(c.with(11, [&](auto& m, auto& out) { return m.enter({sign(next, key(2))}, c.now, out); }));
  REQUIRE(c.with(11, [&](auto& m, auto& out) { return m.publish(sign(last, key(1)), c.now, out); }));
  c.run(15'000);
  REQUIRE(c.report(11, id(2)).predecessors == std::vector{id(1)});
  REQUIRE(c.with(11, [&](auto& m, auto& out) { return m.expel(id(2), id(13), c.now, out); }));
  const auto late = c.entry(12, "late", "yes", c.now), barred = c.entry(13, "barred", "yes", c.now);
  REQUIRE(c.tell(12, 11, internal::values_update{{late->wire, barred->wire}}));
  c.run(15'000);
  CHECK(c.machine(11).membership(id(2))->value_of("late") == to_bytes("yes"));
  CHECK_FALSE(c.machine(11).membership(id(2))->value_of("barred"));
}

} // namespace hanse::test::shared_values_test
