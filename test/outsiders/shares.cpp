// Tests that nobody can use up what others need. Each seed draws tiny tables for a host, and nodes that flood it in the
// names of many engines and take no answers. An honest node's work must succeed beside them, also after a restart, and
// weeks later nothing of the flood may be left. Usage: shares SEEDS FIRST
#include "outsiders/plan.hpp"

#include <hanse/actors/base/internal/ask.hpp>
#include <hanse/actors/objects.hpp>
#include <hanse/actors/turns/internal/durable_engines.hpp>
#include <hanse/actors/turns/internal/engine_rows.hpp>
#include <hanse/lab/replicas/stand_in_signatures.hpp>
#include <hanse/lab/world/disk.hpp>
#include <hanse/lab/world/world.hpp>
#include <hanse/protocols/routing/idempotency_table.hpp>

#include <iostream>

CAF_BEGIN_TYPE_ID_BLOCK(share_types, caf::first_custom_type_id)
CAF_ADD_ATOM(share_types, shares, lock_atom)
CAF_ADD_ATOM(share_types, shares, unlock_atom)
CAF_ADD_ATOM(share_types, shares, enter_atom)
CAF_ADD_ATOM(share_types, shares, report_atom)
CAF_END_TYPE_ID_BLOCK(share_types)

namespace shares {
using text = std::string;
using kiosk_actor = caf::typed_actor<caf::result<text>(report_atom, text, text)>;
using vault_actor =
    kiosk_actor::extend<caf::result<void>(lock_atom, text, text), caf::result<void>(unlock_atom, text, text),
                        caf::result<void>(enter_atom, text, text)>;
} // namespace shares

HANSE_PROTOCOL(shares::kiosk_actor, "vault/1.0")
HANSE_PROTOCOL(shares::vault_actor, "vault/1.0")

namespace shares {
namespace {

using namespace hanse;
using internal::row_kind;
using outsiders::any_of;
using outsiders::one_in;

constexpr std::size_t masks_per_node = 12, messages_per_node = 120, payload_size_max = 6000;
constexpr std::array busy_keys{"one", "two", "three"};
constexpr std::uint64_t seeds_for_evidence = 20; ///< fewer seeds may miss a limit by chance

/// The limits that a flood must reach in some seed, each with a part of the error that it then gets.
constexpr std::array<std::pair<const char*, const char*>, 6> limits_by_error{{
    {"idempotency keys of a caller", "idempotency keys of this caller"},
    {"idempotency keys of a node", "most of them for the node"},
    {"postponed messages of an object", "wait for the object"},
    {"the quota", "share of the quota"},
    {"the outbox", "reliable messages wait for"},
    {"the marks of senders", "table_full"},
}};

struct kiosk {
  explicit kiosk(kiosk_actor::pointer) {}
  static kiosk_actor::behavior_type make_behavior() {
    return {[](report_atom, const text&, const text& payload) { return payload; }};
  }
};

struct vault {
  vault(vault_actor::pointer, const durable_context&) {}
  static vault_actor::behavior_type make_behavior() {
    using room = object<text>; // it is locked while it has a text
    return object_behavior<vault_actor>([](room& r, lock_atom, const text& payload) { *r = payload; },
                                        [](room& r, unlock_atom, const text&) { r.done(); },
                                        [](room& r, enter_atom, const text&) {
                                          if (!r->empty()) r.postpone();
                                        },
                                        [](report_atom, const text&, const text& payload) { return payload; });
  }
};

node_options quiet() {
  return {.log = log_level::quiet, .sink = [](log_level, std::string_view, const log_fields&) {}};
}

bool is_ready(const answer_future& outcome) {
  return outcome.wait_for(std::chrono::seconds{0}) == std::future_status::ready;
}

class flood_run {
public:
  flood_run(std::uint64_t seed, std::set<std::string>& reached) : random_(seed), reached_(reached), w_(seed) {}

  void perform() {
    start_nodes();
    for (const auto* key : busy_keys) await(call("vault", "lock", key));
    for (const auto& name : flooders_) flood_from(name);
    w_.run_for(3000);
    note_refusals();
    work_honestly();
    auto waiting = call("vault", "enter", busy_keys.front());
    w_.run_for(1000);
    for (const auto& name : flooders_) w_.crash(name);
    w_.crash("host");
    w_.restart("host");
    work_honestly();
    for (const auto* key : busy_keys) await(call("vault", "unlock", key));
    await(std::move(waiting));
    for (int week = 0; week < 4; ++week) {
      w_.sleep(7 * 24 * 3'600'000ULL);
      w_.run_for(70'000);
      await(call("vault", "report", "")); // its commit sweeps the tables
    }
    expect_nothing_left();
  }

private:
  struct honest_call {
    std::string what;
    answer_future outcome;
  };

  std::size_t between(std::size_t least, std::size_t most) { return least + random_.below(most - least + 1); }
  identity id(const std::string& name) { return w_.key(name).identity(); }

  void start_nodes() {
    const bool is_member = one_in(random_, 3);
    for (std::size_t i = is_member ? 1 : between(1, 4); i > 0; --i) flooders_.push_back("flooder-" + std::to_string(i));
    auto tuning = std::make_shared<node_tuning>();
    tuning->environment.capacity = {.idempotency_keys = between(16, 32),
                                    .idempotency_keys_per_caller = between(2, 4),
                                    .durable_senders = between(8, 96),
                                    .postponed = between(8, 32),
                                    .unsent_bytes = between(32, 64) * 1024,
                                    .unsent_reserve_bytes = between(8, 32) * 1024};
    auto options = quiet();
    options.tuning = tuning;
    for (const auto& name : flooders_)
      if (!is_member) options.trust[id("node " + name)] = trust_default - 1; // the world adds each node by its ticket
    const auto spawn_engines = [this, quota = between(32, 64) * 1024](node& n) {
      engine_options of_vault{.key = w_.key("vault")};
      of_vault.store_quota_bytes = quota;
      w_.expect(n.spawn_engine<vault_actor, vault>(of_vault) &&
                    n.spawn_engine<kiosk_actor, kiosk>({.key = w_.key("kiosk")}),
                "the engines start");
    };
    w_.start("host", spawn_engines, options);
    w_.start("honest", {}, quiet());
    for (const auto& name : flooders_) w_.start(name, {}, quiet());
  }

  post request(const identity& from, const char* engine, bytes header, const text& handler, const text& key,
               std::size_t size) {
    append(header, *encode_body(handler, key, text(size, 'x')));
    auto p = note_to(from, id(engine), {"vault", 1, 0}, shared_bytes{std::move(header)});
    p.message.kind = message_kind::ask;
    return p;
  }

  // --- the flood ---

  /// Hosts an engine that never finishes a message.
  identity put_on_mask(const std::string& node, std::size_t number) {
    const auto& core = *w_[node].core();
    const auto& key = w_.key(node + " as " + std::to_string(number));
    engine_entry mask{key.identity(), {}, {}, key, {actors_protocol()}, {}, {}};
    mask.gateway = mask.engine = internal::make_sink(core.system, [](caf::message&) {});
    mask.reads_call_headers = true;
    w_.expect(internal::ask<unit>(core, core.router, add_engine_atom_v, mask).has_value(), "a flooder hosts an engine");
    return key.identity();
  }

  /// Each flooder uses some features often and others never, so that each table is the first to fill in some seed.
  void flood_from(const std::string& node) {
    w_.work_for(node);
    std::vector<identity> masks;
    for (std::size_t i = 0; i < masks_per_node; ++i) masks.push_back(put_on_mask(node, i));
    w_.run_for(1000);
    const auto draw_share = [this] { return any_of<std::uint64_t>(random_, {0, 50, 100}); };
    const auto keyed = draw_share(), questions = draw_share(), entering = draw_share(), reliable = draw_share();
    const auto size_max = one_in(random_, 3) ? 1 : payload_size_max;
    for (std::uint64_t n = 1; n <= messages_per_node; ++n) {
      const auto number = w_.wall_ms() * 1000 + n;
      const bool is_question = random_.below(100) < questions;
      const auto header = is_question ? encode(call_header{.position = {number}, .question = {number}}) : bytes{};
      const bool enters = random_.below(100) < entering;
      const auto from = any_of(random_, masks);
      const auto* engine = !enters && one_in(random_, 3) ? "kiosk" : "vault";
      const auto* key = any_of(random_, busy_keys);
      const auto halvings = random_.below(6);
      auto p = request(from, engine, header, enters ? "enter" : "report", key, random_.below(size_max) >> halvings);
      p.reliable = is_question || random_.below(100) < reliable;
      if (!is_question && random_.below(100) < keyed) p.message.in_reply_to = n;
      flood_.push_back(w_[node].send(std::move(p)));
      w_.run_for(5);
    }
  }

  void note_refusals() {
    for (auto& outcome : flood_) {
      const auto fault = is_ready(outcome) ? outcome.get().fault : std::nullopt;
      if (!fault) continue;
      const auto said = to_string(error{fault->code, fault->detail});
      const auto limit =
          std::ranges::find_if(limits_by_error, [&](auto l) { return said.find(l.second) != said.npos; });
      if (limit != limits_by_error.end()) reached_.insert(limit->first);
    }
  }

  // --- honest work ---

  honest_call call(const char* engine, const text& handler, const text& key, std::uint64_t idempotency_key = 0) {
    auto p = request(id("node honest"), engine, {}, handler, key, 500);
    p.reliable = p.is_patient = true;
    p.message.in_reply_to = idempotency_key;
    w_.work_for("honest");
    return {engine + (' ' + handler), w_["honest"].send(std::move(p))};
  }

  void await(honest_call c) {
    w_.expect(w_.run_until([&] { return is_ready(c.outcome); }), "the honest call " + c.what + " ends");
    if (const auto fault = c.outcome.get().fault)
      throw test::failure{"the honest call " + c.what + " fails with " + to_string(error{fault->code, fault->detail})};
  }

  void work_honestly() {
    ++rounds_;
    for (const auto* engine : {"kiosk", "vault"}) await(call(engine, "report", "", rounds_));
    await(call("vault", "lock", "own"));
    auto entering = call("vault", "enter", "own");
    await(call("vault", "unlock", "own"));
    await(std::move(entering));
  }

  void expect_nothing_left() {
    auto& tables = w_.disk_of("host").tables;
    w_.expect(tables[std::string{idempotency_records}].empty(), "the router forgets all idempotency keys");
    std::map<row_kind, std::size_t> rows;
    for (const auto& [key, value] : tables[std::string{internal::state_table}])
      ++rows[static_cast<row_kind>(key.at(identity::size_bytes))];
    for (const auto kind : {row_kind::share, row_kind::idempotency, row_kind::object, row_kind::waiting_caller,
                            row_kind::mark, row_kind::unsent}) {
      const std::size_t of_honest_node = kind == row_kind::mark || kind == row_kind::unsent ? 1 : 0;
      w_.expect(rows[kind] <= of_honest_node,
                std::to_string(rows[kind]) + " rows of the kind " + static_cast<char>(kind) + " are left");
    }
  }

  seeded_random random_;
  std::set<std::string>& reached_;
  std::vector<std::string> flooders_;
  std::vector<answer_future> flood_;
  std::uint64_t rounds_ = 0;
  test::world w_;
};

int search(std::uint64_t seeds, std::uint64_t first) {
  std::cout << "seeds from " << first << std::endl;
  std::set<std::string> reached;
  std::uint64_t failures = 0;
  for (auto seed = first; seed < first + seeds; ++seed) {
    try {
      const sim::stand_in_signatures cheap;
      flood_run{seed, reached}.perform();
    } catch (const test::failure& f) {
      ++failures;
      std::cout << "seed " << seed << " fails: " << f.what() << "\nrepeat it with: shares 1 " << seed << std::endl;
    }
  }
  for (const auto& [limit, said] : limits_by_error)
    if (!reached.contains(limit)) std::cout << "no seed has reached the limit on " << limit << '\n';
  std::cout << seeds - failures << " of " << seeds << " seeds pass\n";
  return failures == 0 && (seeds < seeds_for_evidence || reached.size() == limits_by_error.size()) ? 0 : 1;
}

} // namespace
} // namespace shares

int main(int argc, char** argv) {
  const hanse::system_config<caf::id_block::share_types> registers_the_types;
  if (argc == 3) return shares::search(std::stoull(argv[1]), std::stoull(argv[2]));
  std::cerr << "usage: shares SEEDS FIRST\n";
  return 2;
}
