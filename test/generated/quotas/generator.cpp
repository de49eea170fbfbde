// Tests that nobody can use up what others need. Each seed draws tiny tables for a host, and nodes that flood it in the
// names of many engines and take no answers. An honest node's work must succeed beside them, also after a restart, and
// months later nothing of the flood may be left. It names the limits that no seed has reached.
#include "generated/generator.hpp"
#include "generated/access_control/plan.hpp"
#include "kit/own_spool.hpp"
#include "kit/temporary_directory.hpp"

#include <hanse/actors/base/internal/ask.hpp>
#include <hanse/actors/base/internal/sinks.hpp>
#include <hanse/actors/durable/internal/durable_engines.hpp>
#include <hanse/actors/durable/internal/engine_rows.hpp>
#include <hanse/actors/engine/handles/handle_table.hpp>
#include <hanse/actors/node_parts.hpp>
#include <hanse/actors/objects.hpp>
#include <hanse/actors/operation.hpp>
#include <hanse/lab/replicas/stand_in_signatures.hpp>
#include <hanse/lab/world/disk.hpp>
#include <hanse/lab/world/tiny_limits.hpp>
#include <hanse/lab/world/world.hpp>
#include <hanse/protocols/routing/idempotency_table.hpp>
#include <hanse/protocols/wire/internal/wire_fields.hpp>
#include <hanse/transport/router/router.hpp>

#include <fstream>
#include <iostream>

CAF_BEGIN_TYPE_ID_BLOCK(share_types, caf::first_custom_type_id)
CAF_ADD_ATOM(share_types, shares, lock_atom)
CAF_ADD_ATOM(share_types, shares, unlock_atom)
CAF_ADD_ATOM(share_types, shares, enter_atom)
CAF_ADD_ATOM(share_types, shares, report_atom)
CAF_ADD_ATOM(share_types, shares, mail_atom)
CAF_END_TYPE_ID_BLOCK(share_types)

namespace shares {
using text = std::string;
using kiosk_actor =
    caf::typed_actor<caf::result<text>(report_atom, text, text), caf::result<void>(unlock_atom, text, text)>;
using vault_actor =
    kiosk_actor::extend<caf::result<void>(lock_atom, text, text), caf::result<void>(enter_atom, text, text),
                        caf::result<void>(mail_atom, text, text)>;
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
constexpr std::uint64_t seeds_for_evidence = 60; ///< fewer seeds may miss a limit by chance

struct kiosk {
  explicit kiosk(kiosk_actor::pointer) {}
  static kiosk_actor::behavior_type make_behavior() {
    return {[](report_atom, const text&, const text& payload) { return payload; },
            [](unlock_atom, const text&, const text&) {}};
  }
};

/// Subscribes to the news of the town, if there is one. It mails each payload twice over to the engine that it is told.
struct vault {
  vault(vault_actor::pointer actor, durable_context given, const text& town) : self(actor), context(std::move(given)) {
    if (town.empty()) return;
    const auto ignore = [](const auto&) {};
    context.join(self, town)
        .then(
            [this, ignore](const async_domain& joined) {
              joined.topic<vault_actor>("news").subscribe(vault_actor{self}).then(ignore, ignore);
            },
            ignore);
  }
  vault_actor::behavior_type make_behavior() {
    using room = object<text>; // it is locked while it has a text
    return object_behavior<vault_actor>([](room& r, lock_atom, const text& payload) { *r = payload; },
                                        [](room& r, unlock_atom, const text&) { r.done(); },
                                        [](room& r, enter_atom, const text&) {
                                          if (!r->empty()) r.postpone();
                                        },
                                        [](report_atom, const text&, const text& payload) { return payload; },
                                        [this](mail_atom, const text& to, const text& payload) {
                                          const auto box =
                                              context.remote<kiosk_actor>(*identity::parse(to), {.reliable = true});
                                          compat::send(self, box, unlock_atom_v, text{}, payload + payload);
                                        });
  }

  vault_actor::pointer self;
  durable_context context;
};

node_options quiet() {
  return {.log = log_level::quiet, .sink = [](log_level, std::string_view, const log_fields&) {}};
}

bool is_ready(const answer_future& outcome) {
  return outcome.wait_for(std::chrono::seconds{0}) == std::future_status::ready;
}

template <class T>
T must(expected<T> result) {
  if (!result) throw test::failure{"the test cannot go on: " + to_string(result.error())};
  return *std::move(result);
}

class flood_run {
public:
  explicit flood_run(std::uint64_t seed) : random_(seed), w_(seed) {}

  std::map<std::string, std::uint64_t> perform() {
    start_nodes();
    for (const auto* key : busy_keys) await(call("vault", "lock", key));
    w_.set_handling_time("host", id("stuck"), test::world::stuck);
    for (const auto& name : flooders_) flood_from(name);
    w_.run_for(3000);
    work_honestly();
    if (one_in(random_, 2)) drop_holdings();
    auto waiting = call("vault", "enter", busy_keys.front());
    w_.run_for(1000);
    if (one_in(random_, 2)) overwork_host();
    for (const auto& name : flooders_) w_.crash(name);
    w_.crash("host");
    w_.restart("host");
    work_honestly();
    for (const auto* key : busy_keys) await(call("vault", "unlock", key));
    await(std::move(waiting));
    for (int round = 0; round < 4; ++round) {
      w_.sleep(between(7, 40) * 24 * 3'600'000ULL);
      w_.run_for(70'000);
      await(call("vault", "report", "")); // its commit sweeps the tables
    }
    expect_nothing_left();
    return w_.reached_limits();
  }

private:
  struct honest_call {
    std::string what;
    answer_future outcome;
  };

  std::size_t between(std::size_t least, std::size_t most) { return least + random_.below(most - least + 1); }
  bool happens(std::uint64_t percent) { return random_.below(100) < percent; }
  identity id(const std::string& name) { return w_.key(name).identity(); }

  void start_nodes() {
    const bool is_member = one_in(random_, 3);
    for (std::size_t i = is_member ? 1 : between(1, 4); i > 0; --i) flooders_.push_back("flooder-" + std::to_string(i));
    w_.use_tiny_limits(2, {"host"});
    auto options = quiet();
    options.transports = {std::make_shared<test::own_spool>(spool_options{.directory = spool_.path})};
    for (const auto& name : flooders_)
      if (!is_member) options.trust[id("node " + name)] = trust_default - 1; // the world adds each node by its ticket
    w_.start("honest", {}, quiet());
    for (const auto& name : flooders_) w_.start(name, {}, quiet());
    if (is_member) town_ = must(w_[flooders_.front()].create_domain("town")).ticket();
    const auto spawn_engines = [this, quota = between(32, 64) * 1024](node& n) {
      engine_options of_vault{.key = w_.key("vault")};
      of_vault.store_quota_bytes = quota;
      must(n.spawn_engine<vault_actor, vault>(of_vault, town_));
      for (const auto* name : {"kiosk", "stuck"}) must(n.spawn_engine<kiosk_actor, kiosk>({.key = w_.key(name)}));
    };
    w_.start("host", spawn_engines, options);
    w_.run_for(is_member ? 6000 : 0);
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
  identity put_on_mask(const std::string& node, std::size_t number, bool refuses_mail) {
    const auto& core = *w_[node].core();
    const auto& key = w_.key(node + " as " + std::to_string(number));
    engine_entry mask{key.identity(), {}, {}, key, {actors_protocol()}, {}, {}};
    if (!refuses_mail) mask.protocols.push_back({"vault", 1, 0});
    mask.gateway = mask.engine = internal::make_sink(core.system, [](caf::message&) {});
    mask.reads_call_headers = true;
    w_.expect(internal::ask<unit>(core, core.router, add_engine_atom_v, mask).has_value(), "a flooder hosts an engine");
    return key.identity();
  }

  /// Each flooder uses some features often and others never, so that each table is the first to fill in some seed.
  void flood_from(const std::string& node) {
    w_.work_for(node);
    std::vector<identity> masks;
    const bool refuses_mail = one_in(random_, 4); // slowly, because an outbox may hold more than these tiny quotas
    for (std::size_t i = 0; i < masks_per_node; ++i) masks.push_back(put_on_mask(node, i, refuses_mail && i > 1));
    w_.run_for(1000);
    const auto draw_share = [this] { return any_of<std::uint64_t>(random_, {0, 50, 100}); };
    const auto keyed = draw_share(), questions = draw_share(), entering = draw_share(), reliable = draw_share();
    const auto stuck = draw_share() / 2, one_way = draw_share() / 2, handles = draw_share(), mailing = draw_share() / 2;
    const auto size_max = one_in(random_, 3) ? 1 : refuses_mail ? 500 : payload_size_max;
    const auto burst = refuses_mail ? 1 : any_of<std::uint64_t>(random_, {1, 20});
    for (std::uint64_t n = 1; n <= messages_per_node; ++n) {
      const auto number = w_.wall_ms() * 1000 + n;
      const bool is_question = happens(questions), enters = happens(entering);
      call_header header{.position = {is_question ? number : 0}, .question = {is_question ? number : 0}};
      if (happens(handles)) random_.fill(header.sender.emplace().ref.bytes);
      const auto from = any_of(random_, masks);
      const auto* engine = happens(stuck) ? "stuck" : !enters && one_in(random_, 3) ? "kiosk" : "vault";
      const bool mails = engine == text{"vault"} && happens(mailing);
      const auto key = mails ? to_string(any_of(random_, masks)) : text{any_of(random_, busy_keys)};
      const auto halvings = random_.below(6);
      auto p = request(from, engine, is_question || header.sender ? encode(header) : bytes{},
                       mails    ? "mail"
                       : enters ? "enter"
                                : "report",
                       key, random_.below(size_max) >> halvings);
      p.reliable = is_question || happens(reliable);
      if (!is_question && happens(one_way))
        p.message.kind = message_kind::tell;
      else if (!is_question && happens(keyed))
        p.message.in_reply_to = n;
      w_[node].send(std::move(p));
      if (n % burst == 0) w_.run_for(5 * burst);
    }
    if (one_in(random_, 2)) flood_services_from(node);
    if (one_in(random_, 4)) flood_spool_from(node);
    if (!town_.empty()) flood_news_from(node);
  }

  void flood_spool_from(const std::string& node) {
    for (int n = 0; n < 12; ++n) {
      const auto file = must(make_bundle(w_.key("node " + node), id("node host"), as_byte_view(std::to_string(n)),
                                         w_.wall_ms(), 60'000, random_));
      std::ofstream{spool_.path / to_string(file.name)} << as_text(file.bytes);
    }
    w_.run_for(3000);
  }

  /// Invents nodes and has their adverts kept, watches engines, holds references, and begins large messages.
  void flood_services_from(const std::string& node) {
    const auto self = id("node " + node), host = id("node host");
    const auto tell = [&](const identity& to, const protocol_id& protocol, bytes body) {
      w_[node].send(note_to(self, to, protocol, shared_bytes{std::move(body)}));
    };
    for (const auto* engine : {"vault", "kiosk", "stuck"})
      tell(host, monitor_protocol(), encode(monitor_message{id(engine)}));
    for (std::uint64_t n = 0; n < 24; ++n) {
      const auto& key = w_.key(node + " invents " + std::to_string(n));
      const std::vector<bytes> adverts{
          sign(node_advert{key.identity(), w_.wall_ms(), {}, {lookup_protocol()}, "invented"}, key).wire};
      tell(host, lookup_protocol(), internal::encode_array(1U, 1U, 60'000U, adverts));

      w_.work_for("host");
      const auto actor = internal::make_sink(w_.actors(), [](caf::message&) {});
      auto hold = encode(call_header{.kind = call_kind::hold});
      append(hold, w_["host"].core()->handles->give_reference(actor).ref.bytes);
      w_.work_for(node);
      tell(host, actors_protocol(), std::move(hold));

      call_header first{.kind = call_kind::piece};
      random_.fill(first.transfer.bytes);
      auto piece = encode(first);
      append(piece, internal::encode_array(random_.below(32), to_bytes("end")));
      tell(id("kiosk"), actors_protocol(), std::move(piece));
      w_.run_for(5);
    }
    for (int n = 0; n < 10; ++n) tell(id("stuck"), {"vault", 1, 0}, *encode_body(text(2000, 'x')));
  }

  /// The host misses the first events, so the later ones wait there.
  void flood_news_from(const std::string& node) {
    const auto news = must(w_[node].domain("town")).topic<vault_actor>("news");
    for (const bool is_lost : {true, false}) {
      if (is_lost) w_.cut_off("host");
      for (int n = 0; n < 30; ++n) must(news.publish(unlock_atom_v, text{"news"}, text(random_.below(2000), 'x')));
      w_.run_for(is_lost ? 20'000 : 3000);
      w_.heal();
      w_.run_for(is_lost ? 200 : 20'000);
    }
    // The host's log hands out events at its engine's pace, so only unreliable ones can fill the engine's queue.
    const shared_bytes body{*encode_body(unlock_atom_v, text{"news"}, text(1000, 'x'))};
    topic_publication burst{news.id(), {}, body, event_mode::unreliable};
    burst.more.assign(40, body);
    must(internal::ask<unit>(*w_[node].core(), w_[node].parts()->topics->handle(), publish_atom_v, burst));
    w_.run_for(3000);
  }

  /// The host's own program sends more than its node can keep. It has to get errors, and no honest work may suffer
  /// once it has restarted.
  void overwork_host() {
    w_.work_for("host");
    const auto& node = flooders_.front();
    const auto mask = id(node + " as 0");
    if (w_["host"].services().capacity().unsent_bytes.size() == unsent_bytes_max)
      for (const auto& to : {mask, id(node + " as 1")})
        w_["host"].send(request(id("node host"), "vault", {}, "mail", to_string(to), 600'000));
    w_.run_for(100);
    for (std::uint64_t n = 0; n < 40; ++n) {
      const auto unknown = id("nobody " + std::to_string(n));
      for (const auto& to : {mask, unknown}) {
        auto p = note_to(id("node host"), to, actors_protocol(), shared_bytes{*encode_body(text(1000, 'x'))});
        w_["host"].send(p);
        p.reliable = true;
        w_["host"].send(std::move(p));
      }
      compat::anon_send(w_["host"].core()->router, watch_engine_atom_v, unknown);
      if (town_.empty()) continue;
      auto to_all = request(id("node host"), "kiosk", {}, "report", "", 1);
      to_all.message.destination = must(w_[node].domain("town")).id();
      w_["host"].send(std::move(to_all));
    }
    w_.run_for(1000);
  }

  /// The operator frees what the flooders hold on the disk.
  void drop_holdings() {
    w_.work_for("host");
    for (const auto& name : flooders_) w_.crash(name);
    w_.run_for(1000);
    for (const auto& name : flooders_) must(operate::drop_holdings(w_["host"], id("node " + name)));
    expect_no_holdings([](std::string_view what) { return what == "kept_bytes" || what.starts_with("unsent_"); });
    for (const auto& name : flooders_) w_.restart(name);
  }

  void expect_no_holdings(const std::function<bool(std::string_view)>& counts) {
    for (const auto& h : must(operate::holdings_of(w_["host"])))
      for (const auto& name : flooders_)
        w_.expect(h.holder != id("node " + name) || !counts(h.what),
                  name + " still holds " + std::to_string(h.amount) + " " + std::string{h.what});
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
      throw test::failure{"the honest call " + c.what + " fails at " + std::to_string(w_.now_ms()) + " ms with " +
                          to_string(error{fault->code, fault->detail}) + full_limits()};
    w_.run_for(100); // its answer takes room until it is acknowledged
  }

  std::string full_limits() {
    std::string all = "\n  reached:";
    for (const auto& [limit, times] : w_.reached_limits()) all += ' ' + limit;
    for (const auto& h : must(operate::holdings_of(w_["host"])))
      if (h.amount > h.size / 8)
        all += "\n  " + to_short_string(h.holder) + " holds " + std::to_string(h.amount) + " of " +
               std::to_string(h.size) + ' ' + std::string{h.what};
    return all;
  }

  void work_honestly() {
    ++rounds_;
    for (const auto* engine : {"kiosk", "vault"}) await(call(engine, "report", "", rounds_));
    await(call("vault", "mail", to_string(id("kiosk"))));
    await(call("vault", "lock", "own"));
    auto entering = call("vault", "enter", "own");
    await(call("vault", "unlock", "own"));
    await(std::move(entering));
  }

  /// Adverts stay until others need their room.
  void expect_nothing_left() {
    expect_no_holdings([](std::string_view what) { return !what.starts_with("known_"); });
    auto& tables = w_.disk_of("host").tables;
    w_.expect(tables[std::string{idempotency_records}].empty(), "the router forgets all idempotency keys");
    std::map<row_kind, std::size_t> rows;
    for (const auto& [key, value] : tables[std::string{internal::state_table}])
      ++rows[static_cast<row_kind>(key.at(identity::size_bytes))];
    for (const auto kind : {row_kind::share, row_kind::idempotency, row_kind::object, row_kind::waiting_caller,
                            row_kind::watermark, row_kind::unsent}) {
      const std::size_t of_honest_node = kind == row_kind::watermark || kind == row_kind::unsent ? 1 : 0;
      w_.expect(rows[kind] <= of_honest_node,
                std::to_string(rows[kind]) + " rows of the kind " + static_cast<char>(kind) + " are left");
    }
  }

  seeded_random random_;
  text town_; ///< the ticket of a domain of the host and its only flooder; empty: the flooders are strangers
  std::vector<std::string> flooders_;
  std::uint64_t rounds_ = 0;
  test::temporary_directory spool_; ///< of the host
  test::world w_;
};

bool withstands_flood(std::uint64_t seed, std::set<std::string>& reached) {
  try {
    const sim::stand_in_signatures cheap;
    for (const auto& [limit, times] : flood_run{seed}.perform()) reached.insert(limit);
    return true;
  } catch (const test::failure& f) {
    std::cout << "seed " << seed << " fails: " << f.what() << '\n';
    return false;
  }
}

bool report_limits(const std::set<std::string>& reached, std::uint64_t seeds) {
  bool has_reached_all = true;
  for (const auto& limit : internal::all_limits()) {
    if (reached.contains(limit.name)) continue;
    std::cout << "no seed has reached the limit " << limit.name << '\n';
    has_reached_all = false;
  }
  return seeds < seeds_for_evidence || has_reached_all;
}

} // namespace
} // namespace shares

generated::generator generated::make_generator(const flag_set&) {
  const hanse::system_config<caf::id_block::share_types> registers_the_types;
  const auto reached = std::make_shared<std::set<std::string>>();
  const auto passes = [reached](std::uint64_t seed) { return shares::withstands_flood(seed, *reached); };
  return {.run = in_own_worlds{.passes = passes, .stops_at_failure = false},
          .report_coverage = [reached](std::uint64_t count) { return shares::report_limits(*reached, count); }};
}
