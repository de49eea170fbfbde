// Draws load for a crew, and runs it on local handles and through three nodes with hanse::remoting. CAF decides what is
// right: all actors must see the same. HANSE_SEED and HANSE_PROGRAMS choose other programs.
#include "actors/handles/load.hpp"

#include "hanse/actors/remoting/internal/settings.hpp"
#include "hanse/protocols/routing/engine_address.hpp"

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

/// A hub that stops while its answers and messages are under way. Its nodes have the settings of a program that sets
/// none, with or without hanse::remoting.
class stopping_hub {
public:
  enum class reader : std::uint8_t { quick, slow, paused, cut_off };

  explicit stopping_hub(std::uint64_t seed)
      : random_(seed), has_sessions_(random_.below(2) == 0), link_(link_of_remoting()),
        crew_{seed, {.adjust = [this](const std::string&, node_options& options, node_tuning& tuning) {
                tuning.replaces_middleman = has_sessions_;
                if (has_sessions_) tuning.link = link_;
                options.sink = [this](log_level, std::string_view event, const log_fields&) {
                  has_logged_loss_ |= event == "stopped_with_undelivered_messages";
                };
              }}} {}

  void judge() {
    for (const auto* worker : {"a", "b"}) load(worker, static_cast<reader>(random_.below(4)));
    auto& w = crew_.w;
    // The mark follows the requests, so the hub has answered them all by then.
    REQUIRE(w.run_until([this] { return crew_.saw("hub from a", ":0") && crew_.saw("hub from b", ":0"); }));
    for (const auto& fault : faults_) fault();
    w.run_for(random_.below(300));
    const auto began_ms = w.now_ms();
    const bool has_delivered = w["hub"].stop();
    const auto took_ms = w.now_ms() - began_ms;
    w.run_for(longest_pause_ms_ + 2000);

    INFO("sessions: ", has_sessions_, story_, "; the stop took ", took_ms, " ms");
    CHECK(has_logged_loss_ != has_delivered);
    for (const auto& [worker, owed] : owed_) {
      const auto& lines = (*crew_.seen)[worker + " from hub"];
      const auto has_come = [&](const std::string& end) {
        return std::ranges::count_if(lines, [&end](const auto& line) { return line.ends_with(end); }) == 1;
      };
      const auto missing =
          has_delivered || !cut_off_.contains(worker) ? std::ranges::find_if_not(owed, has_come) : owed.end();
      CHECK((missing == owed.end() ? "" : worker + " lacks " + *missing) == "");
    }
    if (cut_off_.empty()) CHECK(has_delivered);
    CHECK(took_ms <= 1000 + longest_pause_ms_ + transfer_ms_ + (cut_off_.empty() ? 0 : 8000));
  }

private:
  static link_config link_of_remoting() {
    node_tuning by_default;
    REQUIRE(internal::apply_remoting_settings(test::world{1}.actors(), by_default));
    return by_default.link;
  }

  /// Each answer and message has a size of its own, by which the books know it.
  std::int32_t owe(const std::string& worker, std::uint64_t size_max) {
    const auto size = static_cast<std::int32_t>(100 * random_.below(size_max / 100) + 1 + owed_[worker].size());
    owed_[worker].push_back(':' + std::to_string(size));
    transfer_ms_ += static_cast<time_ms>(size) / slow_bytes_per_ms * 2;
    return size;
  }

  void load(const std::string& worker, reader how) {
    auto& w = crew_.w;
    const std::uint64_t size_max = random_.below(3) == 0 ? 200 : 900'000;
    const bool is_reliable = !has_sessions_ && random_.below(2) == 0;
    std::vector<std::int32_t> answers(1 + random_.below(6));
    for (auto& size : answers) size = owe(worker, size_max);
    const auto last_word = owe(worker, size_max);
    story_ += "; " + worker + ": reader " + std::to_string(static_cast<int>(how)) + (is_reliable ? ", reliable" : "") +
              ", up to " + std::to_string(size_max) + " bytes";
    if (how == reader::slow || random_.below(2) == 0)
      w.network().set_path("hub", worker,
                           {.latency_min = 20, .latency_max = 20, .bytes_per_second = 1000 * slow_bytes_per_ms});
    if (is_reliable) {
      const auto hub = w[worker].remote<hand_actor>(parse_engine_address(crew_.address)->engine, {.reliable = true});
      crew_.in(worker, [hub](hand& self) { self.known["hub"] = caf::actor_cast<caf::actor>(hub); });
    }
    crew_.in(worker, [answers](hand& self) {
      for (const auto size : answers) self.ask("hub", size);
      self.put(self.known["hub"], 0);
    });
    const auto pause_ms = how == reader::paused ? random_.below(has_sessions_ ? 25'000 : 8000) : 0;
    longest_pause_ms_ = std::max(longest_pause_ms_, pause_ms);
    if (how == reader::cut_off) cut_off_.insert(worker);
    faults_.emplace_back([this, &w, worker, how, pause_ms, last_word] {
      if (how == reader::cut_off) w.cut_off(worker);
      if (how == reader::paused) {
        w.pause(worker, true);
        w.after(pause_ms, [&w, worker] { w.pause(worker, false); });
      }
      crew_.in("hub", [worker, last_word](hand& self) { self.put(self.known[worker], last_word); });
      w.run_for(1);
    });
  }

  static constexpr std::uint64_t slow_bytes_per_ms = 1000;

  seeded_random random_;
  const bool has_sessions_;
  const link_config link_;
  bool has_logged_loss_ = false;
  std::map<std::string, std::vector<std::string>> owed_; ///< how the lines end that each worker must get
  std::set<std::string> cut_off_;
  std::vector<std::function<void()>> faults_;
  time_ms longest_pause_ms_ = 0, transfer_ms_ = 0;
  std::string story_;
  crew crew_;
};

} // namespace

TEST_CASE("generated stops deliver all answers and messages to slow and paused readers, or say that they have not") {
  const auto first = setting("HANSE_SEED", 1), end = first + setting("HANSE_PROGRAMS", 24);
  for (auto seed = first; seed < end; ++seed) {
    INFO("HANSE_SEED=", seed);
    stopping_hub{seed}.judge();
  }
}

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
