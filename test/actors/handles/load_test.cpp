// Draws load for a crew, and runs it on local handles and through three nodes with hanse::remoting. CAF decides what is
// right: all actors must see the same. HANSE_SEED and HANSE_PROGRAMS choose other programs.
#include "actors/handles/load.hpp"

namespace handles_test {
namespace {

std::uint64_t setting(const char* name, std::uint64_t otherwise) {
  const auto* text = std::getenv(name);
  return text ? std::strtoull(text, nullptr, 10) : otherwise;
}

enum class load : std::uint8_t { large, burst, heavy_burst, long_handler, short_stall, chat, last_word, kinds };

void bear(crew& c, load what, seeded_random& random) {
  const std::string worker = random.below(2) ? "a" : "b";
  const auto large = static_cast<std::int32_t>(1'000'000 + random.below(4'000'000));
  const bool asks = random.below(2) == 0;
  const auto send = [&](std::int32_t count, std::int32_t size) {
    c.in(worker, [=](hand& self) {
      for (std::int32_t i = 0; i < count; ++i) asks ? self.ask("hub", size) : self.put(self.known["hub"], size);
      self.ask("hub", 1);
    });
  };
  switch (what) {
  case load::large:
    send(2, large);
    break;
  case load::burst:
    send(3000, 10);
    break;
  case load::heavy_burst:
    send(90, 900'000);
    break;
  case load::long_handler:
    c.in(worker, [](hand& self) { compat::send(&self, self.known["hub"], caf::idle_atom_v, 40'000); });
    send(1500, 10);
    break;
  case load::short_stall:
    send(50, 10);
    c.w.pause("hub", true);
    c.w.run_for(random.below(8000));
    c.w.pause("hub", false);
    break;
  case load::chat:
    c.fetch("a", "b", caf::resolve_atom_v, std::string{"b"});
    c.w.run_for(random.below(2) * 35'000);
    c.in("a", [](hand& self) { compat::send(&self, self.known["b"], caf::ping_atom_v, 600); });
    break;
  default:
    c.fetch(worker, "child", caf::spawn_atom_v);
    c.in(worker, [=](hand& self) { compat::send(&self, self.known["child"], caf::close_atom_v, large); });
  }
  c.w.run_for(100'000);
}

/// Returns a line for each book, with its length, its last entry, and a hash of all entries.
std::string outcome_of(std::uint64_t seed, bool is_remote) {
  crew c{seed, {is_remote, share_secret}};
  for (const auto* name : {"a", "b"}) c.w.network().set_nat(name, seed % 2 == 0);
  seeded_random random{seed};
  const auto kinds = static_cast<std::uint64_t>(load::kinds);
  bear(c, static_cast<load>(seed % kinds), random);
  for (auto more = random.below(3); more > 0; --more)
    if (const auto what = static_cast<load>(random.below(kinds)); what != load::heavy_burst) bear(c, what, random);
  const auto size = static_cast<std::int32_t>(random.below(2) * 3'000'000);
  c.in("a", [size](hand& self) { compat::send(&self, self.known["hub"], caf::close_atom_v, size); });
  c.w.run_for(60'000);
  std::string all;
  for (const auto& [name, lines] : *c.seen) {
    std::string whole;
    for (const auto& line : lines) whole += line + '\n';
    all += name + ": " + std::to_string(lines.size()) + ", last " + lines.back() + ", " +
           to_hex(blake2b_256(std::as_bytes(std::span{whole})).bytes).substr(0, 8) + '\n';
  }
  return all;
}

} // namespace

TEST_CASE("generated programs under load see the same through three nodes as on local handles") {
  const auto first = setting("HANSE_SEED", 1), end = first + setting("HANSE_PROGRAMS", 14);
  for (auto seed = first; seed < end; ++seed) {
    const auto expected = outcome_of(seed, false);
    REQUIRE(expected.find("a from hub") != expected.npos);
    CHECK_MESSAGE(outcome_of(seed, true) == expected, "HANSE_SEED=", seed);
  }
}

TEST_CASE("a hub that has stood still gets the down of each worker before its new registration") {
  const auto first = setting("HANSE_SEED", 1), end = first + setting("HANSE_PROGRAMS", 40);
  for (auto seed = first; seed < end; ++seed) {
    INFO("HANSE_SEED=", seed);
    crew c{seed, {}};
    for (const auto* name : {"a", "b"})
      c.at(name).after_down = [&c, name] {
        c.at(name).run_delayed(std::chrono::milliseconds{500}, [&c, name] { c.enlist(c.at(name), name); });
      };
    c.w.pause("hub", true);
    c.w.run_for(19'000 + seeded_random{seed}.below(8000));
    c.w.pause("hub", false);
    c.w.run_for(45'000);
    for (const auto* name : {"a", "b"}) {
      REQUIRE(c.saw(std::string{name} + " from hub", "down"));
      REQUIRE(c.at("hub").known.contains(name));
      c.in("hub", [name](hand& self) { self.ask(name, 7); });
      c.w.run_for(1000);
      CHECK(c.saw("hub from " + std::string{name}, ":7"));
      c.at(name).after_down = {};
    }
  }
}

} // namespace handles_test
