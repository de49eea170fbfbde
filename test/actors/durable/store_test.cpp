// The store of a durable engine: values, scans, limits, and what an operator sees.
#include "actors/durable/scripted.hpp"

namespace durable_test {
namespace {

struct old_person {
  std::string name;
};
template <class Inspector>
bool inspect(Inspector& f, old_person& x) {
  return f.object(x).fields(f.field("name", x.name));
}

struct new_person {
  std::string name;
  std::int32_t age = 0;
};
template <class Inspector>
bool inspect(Inspector& f, new_person& x) {
  return f.object(x).fields(f.field("name", x.name), f.field("age", x.age).fallback(18));
}

} // namespace

TEST_CASE("a store gives what a map gives, whether the writes are in this turn, on their way, or on the disk") {
  std::map<std::string, std::uint64_t> model;
  std::size_t compared = 0;
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", [&](scripted& e, const std::string&) {
    auto& random = e.context.random();
    const auto any_key = [&random] { return numbered_key(random.below(2) ? "a/" : "b/", random.below(300)); };
    for (int i = 0; i < 20; ++i) {
      const auto key = any_key();
      CHECK(e.store.get<std::uint64_t>(key, 0) == (model.contains(key) ? model[key] : 0));
      if (random.below(3) == 0) {
        e.store.erase(key);
        model.erase(key);
      } else {
        e.store.put(key, model[key] = random.next_u64());
      }
    }
    const auto from = any_key();
    std::vector<std::pair<std::string, std::uint64_t>> scanned, wanted;
    for (const auto& entry : e.store.scan<std::uint64_t>("a/", from)) scanned.push_back(entry);
    for (auto i = model.lower_bound(from); i != model.lower_bound("b"); ++i) {
      if (from > "b") break;
      wanted.emplace_back(*i);
    }
    CHECK(scanned == wanted);
    compared += wanted.size();
    return "";
  });
  for (int round = 0; round < 8; ++round) {
    const auto engine = w["client"].remote<scripted_actor>(id_of(w, "a"), reliably);
    for (int i = 0; i < 8; ++i) w.call<std::string>(engine, run_atom_v, std::string{});
    REQUIRE(run(w, "a", "", reliably).empty());
    w.run_for(1000);
    if (round % 3 == 2) reboot(w, "a");
  }
  CHECK(compared > 1000);
  CHECK(stored_values(w["a"], id_of(w, "a"), "", "", 10'000)->size() == model.size());
}

TEST_CASE("a stored struct may gain fields with a fallback, which older versions skip, and another type is an error "
          "with the key") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", [](scripted& e, const std::string& word) -> std::string {
    if (word == "old") e.store.put("ann", old_person{"Ann"});
    if (word == "new") e.store.put("ann", new_person{"Ann", 40});
    if (word == "as old") return e.store.get<old_person>("ann")->name;
    if (word == "as text") return *e.store.get<std::string>("ann");
    return std::to_string(e.store.get<new_person>("ann")->age);
  });
  CHECK(run(w, "a", "old") == "18");
  CHECK(run(w, "a", "new") == "40");
  CHECK(run(w, "a", "as old") == "Ann");
  const auto refusal = run(w, "a", "as text");
  CHECK(mentions(refusal, "schema_mismatch"));
  CHECK(mentions(refusal, "ann"));
  CHECK(run(w, "a", "") == "40");
}

TEST_CASE("an older version writes a value back with the fields that it has skipped, unless it erases it") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", [](scripted& e, const std::string& word) -> std::string {
    if (word == "new") e.store.put("ann", std::optional{new_person{"Ann", 40}});
    auto ann = *e.store.get<std::optional<old_person>>("ann");
    ann->name += '!';
    if (word == "replace") e.store.erase("ann");
    for (int i = 0; i < 2; ++i) e.store.put("ann", ann);
    const auto stored = **e.store.get<std::optional<new_person>>("ann");
    return stored.name + std::to_string(stored.age);
  });
  CHECK(run(w, "a", "new") == "Ann!40");
  CHECK(run(w, "a", "") == "Ann!!40");
  CHECK(run(w, "a", "replace") == "Ann!!!18");
}

TEST_CASE("an older version cannot write back a list whose items have fields that it has skipped") {
  world w{test::seed()};
  w.start("client");
  host_script(w, "a", [](scripted& e, const std::string& word) -> std::string {
    if (word == "18" || word == "40") e.store.put("all", std::vector{new_person{"Ann", std::stoi(word)}});
    if (word == "write back") e.store.put("all", *e.store.get<std::vector<old_person>>("all"));
    return std::to_string(e.store.get<std::vector<new_person>>("all")->at(0).age);
  });
  CHECK(run(w, "a", "18") == "18");
  CHECK(run(w, "a", "write back") == "18"); // the field equals its fallback
  CHECK(run(w, "a", "40") == "40");
  CHECK(mentions(run(w, "a", "write back"), "schema_mismatch"));
  CHECK(run(w, "a", "") == "40");
}

TEST_CASE("a write beyond the quota or a limit undoes its turn, and erasing makes room") {
  world w{test::seed()};
  w.start("client");
  const auto write = [](scripted& e, const std::string& key) {
    if (key.starts_with("-")) e.store.erase(key.substr(1));
    if (!key.starts_with("-")) e.store.put(key, std::string(key == "huge" ? 2'000'000 : 400, 'x'));
    return "done";
  };
  host_script(w, "a", write, {.store_quota_bytes = 1000});
  CHECK(run(w, "a", "one") == "done");
  CHECK(run(w, "a", "two") == "done");
  CHECK(run(w, "a", "two") == "done");
  reboot(w, "a");
  CHECK(mentions(run(w, "a", "three", reliably), "quota of 1000 bytes"));
  CHECK(mentions(run(w, "a", "huge"), "too_long"));
  CHECK(mentions(run(w, "a", std::string(2000, 'k')), "too_long"));
  CHECK(mentions(run(w, "a", "\xff"), "bad_value"));
  CHECK(run(w, "a", "-one") == "done");
  CHECK(run(w, "a", "three") == "done");
  const auto engines = stored_engines(w["a"]);
  REQUIRE(engines->size() == 1);
  CHECK(engines->front().is_running);
  CHECK(engines->front().bytes == 2 * (48 + 1 + 403) + 3 + 5);
}

} // namespace durable_test
