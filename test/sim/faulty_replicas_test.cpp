// Faulty replicas of a small voting protocol, which has no code for them.
#include "hanse/lab/replicas/faulty_replicas.hpp"

#include "hanse/actors/durable.hpp"
#include "hanse/actors/signed.hpp"
#include "hanse/lab/faults/misdeeds.hpp"
#include "hanse/lab/replicas/internal/message_fields.hpp"
#include "hanse/lab/replicas/stand_in_signatures.hpp"
#include "hanse/lab/world/faults.hpp"
#include "hanse/lab/world/judges.hpp"
#include "hanse/lab/world/world_stage.hpp"

#include <caf/init_global_meta_objects.hpp>
#include <doctest/doctest.h>

namespace council {

struct vote {
  static constexpr auto signed_as = "vote";
  std::uint64_t round = 0, value = 0;
};

struct motion {
  static constexpr auto signed_as = "motion";
  std::optional<hanse::certificate<vote>> last;
  std::uint64_t round = 0, value = 0;
  std::vector<std::string> notes;
};

template <class Inspector>
bool inspect(Inspector& f, vote& x) {
  return f.object(x).fields(f.field("round", x.round), f.field("value", x.value));
}

template <class Inspector>
bool inspect(Inspector& f, motion& x) {
  return f.object(x).fields(f.field("last", x.last), f.field("round", x.round), f.field("value", x.value),
                            f.field("notes", x.notes));
}

} // namespace council

CAF_BEGIN_TYPE_ID_BLOCK(council, caf::first_custom_type_id + 500)
CAF_ADD_TYPE_ID(council, (hanse::signed_value<council::vote>))
CAF_ADD_TYPE_ID(council, (hanse::signed_value<council::motion>))
CAF_ADD_ATOM(council, council, sitting_atom)
CAF_ADD_ATOM(council, council, move_atom)
CAF_ADD_ATOM(council, council, aye_atom)
CAF_END_TYPE_ID_BLOCK(council)

using councillor_actor = caf::typed_actor<caf::result<void>(council::sitting_atom),
                                          caf::result<void>(council::move_atom, hanse::signed_value<council::motion>),
                                          caf::result<void>(council::aye_atom, hanse::signed_value<council::vote>)>;
HANSE_PROTOCOL(councillor_actor, "councillor/1.0")

namespace council {

using namespace hanse;
using namespace hanse::test;
using sim::misdeed_kind;

constexpr time_ms round_ms = 200;
const std::vector<std::string> names{"a", "b", "c", "d"};

/// Each round has a leader, who moves a random value. A councillor votes once a round, and a quorum decides.
struct councillor {
  councillor(councillor_actor::pointer self, durable_context context, std::vector<identity> all, std::uint32_t quorum,
             bool is_reliable)
      : self(self), context(std::move(context)), all(std::move(all)), group(*signer_group::of(quorum, this->all)),
        is_reliable(is_reliable) {
    this->context.event("started", {{"voted", this->context.store().get<std::uint64_t>("voted", 0)}});
    plan_sitting();
  }

  void plan_sitting() { context.set_timer("sitting", std::chrono::milliseconds{round_ms}, sitting_atom_v); }

  template <class... Ts>
  void broadcast(const Ts&... xs) {
    for (const auto& id : all)
      compat::send(self, context.remote<councillor_actor>(id, {.reliable = is_reliable}), xs...);
  }

  councillor_actor::behavior_type make_behavior() {
    const auto store = context.store();
    return {
        [this, store](sitting_atom) {
          plan_sitting();
          const auto round = context.now_ms() % 1'000'000 / round_ms;
          if (all[round % all.size()] != context.self()) return;
          const motion m{store.get<certificate<vote>>("last"), round, context.random().below(1'000'000), {"urgent"}};
          broadcast(move_atom_v, context.sign(m, "council"));
        },
        [this, store](move_atom, const signed_value<motion>& m) {
          context.event("moved", {{"round", m->round}, {"value", m->value}});
          if (!m.is_by(all[m->round % all.size()], "council") || m->round <= store.get<std::uint64_t>("voted", 0))
            return;
          store.put("voted", m->round);
          broadcast(aye_atom_v, context.sign(vote{m->round, m->value}, "council"));
        },
        [this, store](aye_atom, const signed_value<vote>& v) {
          const auto passed = votes.try_emplace(v->round, group, "council").first->second.add(v);
          if (!passed) return;
          store.put("last", *passed);
          context.event("decided", {{"round", v->round}, {"value", v->value}});
        },
    };
  }

  councillor_actor::pointer self;
  durable_context context;
  std::vector<identity> all;
  signer_group group;
  bool is_reliable;
  std::map<std::uint64_t, collector<vote>> votes;
};

bool register_types() {
  static const bool once = [] {
    hanse::init_global_meta_objects();
    caf::init_global_meta_objects<caf::id_block::council>();
    return true;
  }();
  return once;
}

constexpr sim_path quick{.latency_min = 1, .latency_max = 5};

void convene(world& w, std::uint32_t quorum, bool is_reliable) {
  std::vector<identity> all;
  for (const auto& name : names) all.push_back(w.key(name).identity());
  for (const auto& name : names)
    w.start(name, [=, key = w.key(name)](node& n) {
      n.spawn_engine<councillor_actor, councillor>({.key = key}, all, quorum, is_reliable).value();
    });
}

/// A council of four with a quorum of three, in which b commits some misdeeds.
struct sitting {
  explicit sitting(const std::vector<sim::action>& misdeeds, bool is_reliable = false) {
    convene(w, 3, is_reliable);
    w.faulty().prepare(names, misdeeds);
    w.faulty().report = [this](auto&, auto&, const std::string& text) { told.push_back(text); };
    w.start_twin("b");
    world_stage stage{w, names};
    for (const auto& a : misdeeds) w.after(a.at, [&stage, a] { stage.runner.strike(a); });
    w.run_for(1500);
    stage.runner.heal();
  }

  /// Returns the values that a node has been sent in a round. b leads the rounds 1 and 5.
  std::vector<std::string> moved(const std::string& node, std::uint64_t round) const {
    std::vector<std::string> values;
    for (const auto& e : w.events())
      if (e.name == "moved" && e.node == node && e.fields.at("round") == std::to_string(round))
        values.push_back(e.fields.at("value"));
    return values;
  }

  const bool has_types = register_types();
  world w{1, quick};
  std::vector<std::string> told;
};

sim::action misdeed(misdeed_kind way, sim::message_aim aim = {}, time_ms late_ms = 0) {
  return {0, sim::interception{.node = 1, .until_ms = 1500, .way = way, .late_ms = late_ms, .aim = std::move(aim)}};
}

std::optional<finding> search_council(std::uint32_t quorum, sim::fault_rule rule, bool is_reliable,
                                      std::uint64_t seeds) {
  register_types();
  const sim::stand_in_signatures cheap;
  rule.what = sim::fault_kind::faulty;
  const auto test = [&](world& w) {
    convene(w, quorum, is_reliable);
    run_with_faults(w, {rule}, 1000);
    if (rule.count == 1) expect_progress(w, names, "decided", 5000);
    if (!correct_events(w, "decided").empty()) expect_agreement(w, "decided", {"round"}, {"value"});
  };
  return find_failure(test, {.seeds = seeds, .path = quick});
}

TEST_CASE("faulty replicas: twins are one sender, and each side hears its own copy in the rounds of a split") {
  for (const bool is_reliable : {false, true}) {
    CAPTURE(is_reliable);
    sitting s{{misdeed(misdeed_kind::twins, {.nodes = {0}, .with_twin = {2}, .round = "round", .rounds = {1, 1}}, 20)},
              is_reliable};
    const auto first = s.moved("b", 1), second = s.moved("b'", 1);
    REQUIRE(first.size() == 1);
    REQUIRE(second.size() == 1);
    CHECK(first != second);
    CHECK(s.moved("a", 1) == first);
    CHECK(s.moved("c", 1) == second);
    CHECK(s.moved("d", 1).size() == 2);
    CHECK(s.moved("c", 5) == s.moved("b", 5)); // after the split, the twin only listens
    CHECK(s.moved("b'", 6) == s.moved("c", 6));
    CHECK(s.moved("b'", 6).size() == 1);
    CHECK(std::ranges::none_of(s.w.trace(), [](auto& line) { return line.find("engine_halted") != line.npos; }));
  }
}

TEST_CASE("faulty replicas: messages are left out for some, delayed and repeated") {
  for (const bool is_reliable : {false, true}) {
    CAPTURE(is_reliable);
    const sim::message_aim in_round_1{.nodes = {0}, .round = "round", .rounds = {1, 1}};
    sitting s{{misdeed(misdeed_kind::omit, in_round_1), misdeed(misdeed_kind::repeat, {.nodes = {2}}, 50),
               misdeed(misdeed_kind::delay, {.nodes = {3}}, 600)},
              is_reliable};
    CHECK(s.moved("a", 1).empty());
    CHECK(s.moved("a", 5).size() == 1);
    CHECK(s.moved("c", 1).size() == 2);
    CHECK(s.moved("d", 1).size() == 1);
    CHECK(s.moved("d", 5).empty());
    s.w.run_for(600);
    CHECK(s.moved("d", 5).size() == 1);
  }
}

TEST_CASE("faulty replicas: all receivers get the same changed message, and the report shows the field") {
  bool has_changed_value = false;
  for (std::uint64_t pick = 1; pick < 30 && !has_changed_value; ++pick) {
    auto change = misdeed(misdeed_kind::change, {.handler = "move"});
    change.as<sim::interception>()->pick = pick;
    const sitting s{{change}};
    REQUIRE(!s.told.empty());
    has_changed_value = s.told.front().find("motion.value") != std::string::npos;
    if (!has_changed_value) continue;
    CHECK(s.told.front() == "move to a with motion.value: " + s.moved("b", 1).at(0) + " → " + s.moved("a", 1).at(0));
    CHECK(s.moved("c", 1) == s.moved("a", 1));
  }
  CHECK(has_changed_value);
}

TEST_CASE("faulty replicas: a change is signed with the replica's own key, and never alters what others have signed") {
  register_types();
  seeded_random random{7};
  const auto own = key_pair::generate(random), other = key_pair::generate(random);
  const auto certified = [&](std::uint64_t round) {
    collector<vote> votes{*signer_group::of(2, std::vector{own.identity(), other.identity()}), "council"};
    votes.add(sign(own, vote{round, 1}, "council"));
    return *votes.add(sign(other, vote{round, 1}, "council"));
  };
  const auto fields_of = [](auto atom, const auto& value) {
    return message_fields{*encode_body(atom, value), handlers_of<councillor_actor>(), 0};
  };
  earlier_values earlier;
  fields_of(move_atom_v, sign(other, motion{certified(2), 3, 30, {"old"}}, "council")).add_to(earlier);
  const auto message = fields_of(move_atom_v, sign(own, motion{certified(6), 7, 70, {"new"}}, "council"));
  CHECK(message.number("round") == 7); // and not that of the certificate, which comes first
  std::set<std::string> changes;
  for (int i = 0; i < 300; ++i) {
    const auto changed = message.change(own, earlier, random).value();
    const auto m = std::get<1>(decode_body<move_atom, signed_value<motion>>(changed.arguments).value());
    CHECK((m.signer() == own.identity() || m->round == 3));
    CHECK((m->last == certified(6) || m->last == certified(2)));
    changes.insert(changed.in_words);
  }
  for (const auto* change :
       {"motion.round: 7 → 8", "motion.round: 7 → 6", "motion.value: 70 → 30", "motion.last: vote[6, 1] → vote[2, 1]",
        "motion.notes: [\"new\"] → []", "motion.notes: [\"new\"] → [\"new\", \"old\"]"})
    CHECK_MESSAGE(changes.contains(change), std::string{change});
  CHECK(!fields_of(aye_atom_v, sign(other, vote{7, 70}, "council")).change(own, earlier, random));
}

TEST_CASE("faulty replicas: a replica that forgets restarts from an earlier state, and is heard again") {
  for (const bool is_reliable : {false, true}) {
    CAPTURE(is_reliable);
    auto forget = misdeed(misdeed_kind::forget);
    forget.set_period(500, 900);
    const sitting s{{forget}, is_reliable};
    std::vector<std::string> voted;
    for (const auto& e : s.w.events())
      if (e.name == "started" && e.node == "b") voted.push_back(e.fields.at("voted"));
    CHECK(voted == std::vector<std::string>{"0", "2"});
    CHECK(s.moved("b", 4).size() >= 1);
    CHECK(s.moved("b", 6).size() == 1);
    CHECK(s.moved("a", 5).size() == 1);
  }
}

TEST_CASE("faulty replicas: a test adds a strategy of its own, and judges skip its node") {
  register_types();
  world w{1, quick};
  convene(w, 2, false);
  w.faulty().add("b", [](faulty_message& m) {
    if (m.to != "c") return;
    auto& arguments = m.copies.front().arguments;
    if (const auto moved = decode_body<move_atom, signed_value<motion>>(arguments))
      arguments = *encode_body(move_atom_v, sign(m.key, motion{{}, std::get<1>(*moved)->round, 42, {}}, "council"));
    else if (const auto aye = decode_body<aye_atom, signed_value<vote>>(arguments))
      arguments = *encode_body(aye_atom_v, sign(m.key, vote{std::get<1>(*aye)->round, 42}, "council"));
  });
  w.run_for(300);
  const auto decided = correct_events(w, "decided");
  CHECK(std::ranges::count(decided, "b", &engine_report::node) == 0);
  CHECK(std::ranges::any_of(decided, [](auto& e) { return e.fields.at("value") == "42"; }));
  CHECK_THROWS_AS(expect_agreement(w, "decided", {"round"}, {"value"}), failure);
  CHECK_THROWS_AS(expect_agreement(w, "never", {"round"}, {"value"}), failure);
}

TEST_CASE("faulty replicas: the search finds a quorum that is too small, and shrinks it to one misdeed") {
  const auto found = search_council(2, {.ways = {misdeed_kind::twins}, .round = "round", .rounds = 4}, false, 60);
  REQUIRE(found);
  CHECK(found->what == "correct replicas agree in \"decided\"");
  CHECK(found->in_words.size() == 1);
}

TEST_CASE("faulty replicas: a quorum of three of four withstands one of them, and not two") {
  for (const bool is_reliable : {false, true}) {
    const auto found = search_council(3, {.round = "round", .rounds = 4}, is_reliable, 15);
    CHECK_MESSAGE(!found, found.value_or(finding{}).what, " with seed ", found.value_or(finding{}).seed);
  }
  const auto found = search_council(3, {.count = 2, .ways = {misdeed_kind::twins}}, false, 60);
  REQUIRE(found);
  CHECK(found->what == "correct replicas agree in \"decided\"");
}

TEST_CASE("faulty replicas: a round that no message has fails the test") {
  const auto found = search_council(3, {.ways = {misdeed_kind::omit}, .round = "view"}, false, 10);
  REQUIRE(found);
  CHECK(found->what == "a message has the field \"view\"");
}

TEST_CASE("faulty replicas: schedules of several seeds together have no more faulty nodes than the rule allows") {
  sim::scenario s;
  s.groups = {{"client"}, {"replica", 7}};
  s.faults = {{.what = sim::fault_kind::faulty, .from = "replica", .count = 2}};
  std::vector<sim::action> all;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    const auto schedule = sim::plan(s, seed);
    CHECK(sim::faulty_nodes(schedule).size() == 2);
    all.insert(all.end(), schedule.begin(), schedule.end());
  }
  CHECK(sim::faulty_nodes(all) == sim::nodes_of(s, "replica"));
  sim::limit_faulty_nodes(s, all);
  CHECK(sim::faulty_nodes(all).size() == 2);
  s.faults.front().from = "replica3";
  CHECK(sim::problems_of(s) == std::vector<std::string>{"faults[0].count: expected 0..1, found 2"});
}

TEST_CASE("faulty replicas: logs may end early, and go on anywhere after a restart, but must not fork") {
  const auto fork_in = [](const std::vector<std::tuple<std::string, std::uint32_t, std::string>>& logs) {
    std::vector<engine_report> reports;
    for (const auto& [node, life, entries] : logs)
      for (const char entry : entries) reports.push_back({0, node, "logged", {{"x", {entry}}}, life});
    return sim::find_fork(reports, {"x"}).value().value_or(sim::contradicting_report{}).text;
  };
  CHECK(fork_in({{"a", 0, "pqprs"}, {"b", 0, "pq"}, {"c", 0, "p"}, {"c", 1, "prst"}, {"b", 1, "pqp"}}).empty());
  CHECK(fork_in({{"a", 0, "pqr"}, {"b", 0, "pr"}}) == "the logs fork at entry 2: a reported x=q, and b reported x=r");
  CHECK(!fork_in({{"a", 0, "pq"}, {"b", 1, "stu"}, {"b", 2, "qrstv"}}).empty());
}

TEST_CASE("faulty replicas: the reports after a restart that fit nowhere in the log are counted") {
  std::vector<engine_report> reports;
  for (const auto& [life, entry] : {std::pair{0U, "p"}, {0U, "q"}, {1U, "q"}, {2U, "y"}, {2U, "z"}})
    reports.push_back({0, "a", "logged", {{"x", entry}}, life});
  CHECK(sim::count_unplaced(reports, {"x"}) == 2);
}

TEST_CASE("faulty replicas: a report does not follow a later one of the same millisecond") {
  const engine_report asked{5, "a", "asked", {}, 0, 2};
  const auto is_followed_by = [&](std::size_t number) {
    const sim::follow_rule rule{{}, sim::follow_rule::place::same, {"a"}, 0, 100};
    return !sim::find_unfollowed({asked}, {{5, "a", "granted", {}, 0, number}}, rule).value();
  };
  CHECK_FALSE(is_followed_by(1));
  CHECK(is_followed_by(3));
}

TEST_CASE("stand-in signatures: only the holder of a key makes one, and real signatures stay valid") {
  seeded_random random{7};
  const auto alice = key_pair::generate(random), mallory = key_pair::generate(random);
  const auto real = sign(alice, vote{1, 1}, "council").wire();
  bytes genuine;
  {
    const sim::stand_in_signatures cheap;
    CHECK(signed_value<vote>::decode(real));
    genuine = sign(alice, vote{1, 2}, "council").wire();
    CHECK(signed_value<vote>::decode(genuine));
    for (std::size_t i = 0; i < genuine.size(); ++i) {
      auto changed = genuine;
      changed[i] ^= std::byte{1};
      CHECK(!signed_value<vote>::decode(changed));
    }
    auto borrowed = genuine;
    const auto mallorys = sign(mallory, vote{1, 2}, "council").wire();
    std::copy(mallorys.end() - 64, mallorys.end(), borrowed.end() - 64);
    CHECK(!signed_value<vote>::decode(borrowed));
    const auto text = as_byte_view("what alice never signed");
    signature_bytes unkeyed{};
    std::ranges::copy(blake2b_256({alice.identity().bytes(), text}).bytes, unkeyed.begin());
    CHECK(!verify_raw(alice.identity(), text, unkeyed));
  }
  CHECK(!signed_value<vote>::decode(genuine));
}

} // namespace council
