// A fault lasts until a later step ends it, so each one can meet whatever comes in between.
#include "generated/durable_engines/features.hpp"

#include "generated/durable_engines/checker.hpp"

#include <caf/event_based_actor.hpp>

#include <algorithm>

namespace swarm {
namespace {

constexpr std::int64_t day_ms = 86'400'000;

void repair_later(step& s, const std::string& node) {
  s.pending.emplace_back([&b = s.b, node] { b.repair(node); });
}

void crash(step& s) {
  const auto& node = s.any_node();
  s.b.w.crash(node);
  repair_later(s, node);
}

void partition(step& s) {
  s.b.w.cut_off(s.any_node());
  s.pending.emplace_back([&w = s.b.w] { w.heal(); });
}

void slow_peer(step& s) {
  const auto& node = s.any_node();
  if (s.random.below(2) == 0)
    s.b.w.pause(node, true);
  else
    s.b.w.set_commit_time(node, 200, 2'000);
  repair_later(s, node);
}

void full_disk(step& s) {
  const auto& node = s.any_node();
  s.b.w.disk_of(node).on_commit = [](std::size_t) { return hanse::test::commit_fate::failed; };
  repair_later(s, node);
}

void dead_peers(step& s) {
  const auto& payer = s.any_account();
  for (auto count = 1 + s.random.below(60); count > 0; --count) s.b.pay(payer, "nobody " + std::to_string(count));
}

void timer(step& s) {
  const auto& payer = s.any_account();
  const auto& payee = s.any_account();
  s.b.pay(payer, payee, 1 + static_cast<std::uint32_t>(s.random.below(10'000)));
}

void conversations(step& s) {
  for (auto count = 1 + s.random.below(4); count > 0; --count) {
    const auto& payer = s.any_account();
    s.b.converse(payer, s.any_account());
  }
}

void move_account(step& s) {
  const auto data = s.b.export_account(s.any_account());
  s.b.w.run_for(s.random.below(2'000));
  s.b.import_account(data, s.any_node());
}

void drain(step& s) {
  const auto index = s.random.below(node_names.size());
  const auto& node = node_names.at(index);
  for (const auto& account : s.b.accounts_at(node))
    s.b.import_account(s.b.export_account(account), node_names.at((index + 1) % node_names.size()));
  s.b.w.crash(node);
  repair_later(s, node);
}

void copied_export(step& s) {
  const auto data = s.b.export_account(s.any_account());
  const auto index = s.random.below(node_names.size());
  s.b.import_account(data, node_names.at(index));
  s.b.import_account(data, node_names.at((index + 1) % node_names.size()));
  s.b.settle_copies(data.name, data.entries);
}

void backup(step& s) {
  const auto node = s.b.home(s.any_account());
  s.pending.emplace_back([&b = s.b, copy = s.b.back_up(node)] { b.restore(copy); });
}

void account_backup(step& s) {
  const auto& account = s.any_account();
  const auto node = s.b.home(account);
  s.pending.emplace_back([&b = s.b, account, copy = s.b.back_up(node)] { b.restore_account(copy, account); });
}

/// An engine reads most of its rows when it starts, so half of the nodes restart with the damage.
void damaged_bytes(step& s) {
  const auto& account = s.any_account();
  const auto node = s.b.home(account);
  s.b.repair(node);
  for (auto count = 1 + s.random.below(3); count > 0; --count) s.b.damage(account, s.random);
  repair_later(s, node);
  if (s.random.below(2) == 0) return;
  s.b.w.crash(node);
  s.b.w.restart(node);
  for (const auto& other : s.b.accounts_at(node))
    s.b.w.expect(other == account || s.b.runs_at(other, node), "damage stops only its own account");
}

/// Stops all nodes, changes the world, and starts them again. One of them is late.
void restart_all(step& s, const std::function<void()>& change, hanse::time_ms late_ms) {
  auto& w = s.b.w;
  for (const auto& node : w.node_names()) w.crash(node);
  change();
  const auto& late = s.any_node();
  for (const auto& node : w.node_names())
    if (node != late) s.b.repair(node);
  w.run_for(late_ms);
  s.b.repair(late);
}

void upgrade(step& s) {
  const auto install = [] { is_upgraded = true; };
  restart_all(s, install, 0);
}

void absence(step& s) {
  s.b.days += s.random.below(2) == 0 ? 8 : 15;
  const auto set_clocks = [&s] {
    for (const auto& node : s.b.w.node_names()) s.b.w.set_clock(node, s.b.days * day_ms);
  };
  restart_all(s, set_clocks, s.random.below(2) == 0 ? 40'000 : 700'000);
}

/// The teller repeats a deposit with its idempotency key, as it would after an answer that got lost.
void repeated_deposit(step& s) {
  const auto& account = s.any_account();
  s.pending.emplace_back([&b = s.b, account, number = s.b.deposit(account, 0), day = s.b.days] {
    if (b.days == day) b.w.call<void>(b.handle(account, number + 1), deposit_atom_v, number, caf::byte_buffer{});
  });
}

void large_messages(step& s) {
  const auto& account = s.any_account();
  s.b.repair_all();
  s.b.w.run_for(10'000); // for the links
  std::vector<hanse::test::reply<void>> answers(1 + s.random.below(8));
  for (auto& answer : answers) answer = s.b.orders.at(s.b.deposit(account, 9 << 20)).answer;
  for (const auto& answer : answers) {
    s.b.w.run_until([&] { return answer->has_value(); }, 120'000);
    check_memory(s.b);
    s.b.w.expect(answer->has_value(), "a large message gets an outcome");
    const bool finds_tiny_stream_full =
        s.b.has_tiny_limits && !**answer && hanse::to_hanse((*answer)->error()).code == hanse::errc::queue_full;
    s.b.w.expect(**answer || finds_tiny_stream_full, "a healthy account takes large messages");
  }
}

/// Two accounts send each other more than their outboxes hold, while they cannot reach each other.
void full_outboxes(step& s) {
  auto& b = s.b;
  const auto& one = account_names.front();
  const auto& other = account_names.back();
  b.repair_all();
  if (b.home(one) == b.home(other)) return;
  for (const auto& [payer, payee] : {std::pair{one, other}, std::pair{other, one}}) {
    b.w.crash(b.home(payee));
    b.repair(b.home(payer));
    for (std::size_t bytes = 900'000; bytes > 100;) {
      const auto answer = b.orders.at(b.pay(payer, payee, 0, bytes)).answer;
      b.w.run_until([&] { return answer->has_value(); });
      if (!*answer || !**answer) bytes /= 2;
    }
    b.w.crash(b.home(payer));
  }
  b.repair_all();
}

void undone_turn(step& s) {
  s.b.w.call<void>(s.b.handle(s.any_account()), found_atom_v, std::uint64_t{s.b.orders.size()});
}

/// An actor without rights sends what ends a plain CAF actor.
void stranger(step& s) {
  const auto account = caf::actor_cast<caf::actor>(s.b.handle(s.any_account()));
  s.b.w.actors().spawn([account](caf::event_based_actor* self) {
    self->send_exit(account, caf::exit_reason::user_shutdown);
    hanse::compat::anon_send(account, caf::make_error(caf::sec::runtime_error));
  });
}

void news(step& s) {
  s.b.publish();
}

void stop_cleanly(bank& b, const std::string& node) {
  b.repair(node).stop();
  b.w.crash(node); // it only ends the process
}

void clean_restart(step& s) {
  const auto& node = s.any_node();
  stop_cleanly(s.b, node);
  repair_later(s, node);
}

/// The teller restarts, too, and repeats a deposit whose answer it may have lost.
void clean_restart_of_all(step& s) {
  auto& b = s.b;
  const auto& account = s.any_account();
  const auto number = b.deposit(account, 0);
  b.w.run_for(s.random.below(200));
  auto nodes = b.w.node_names();
  std::rotate(nodes.begin(), nodes.begin() + static_cast<std::ptrdiff_t>(s.random.below(nodes.size())), nodes.end());
  for (const auto& node : nodes) stop_cleanly(b, node);
  b.repair("teller");
  b.repair_all();
  auto& repeated = b.orders.at(number);
  repeated.answer = b.w.call<void>(b.handle(account, number + 1), deposit_atom_v, number, caf::byte_buffer{});
  repeated.teller_incarnation = b.teller_incarnation;
}

constexpr std::array<feature, 8> good_day_features{{
    {"clean_restart", 900, clean_restart},
    {"clean_restart_of_all", 600, clean_restart_of_all},
    {"slow_peer", 400, slow_peer},
    {"partition", 200, partition},
    {"timer", 500, timer},
    {"move", 300, move_account},
    {"repeated_deposit", 400, repeated_deposit},
    {"conversations", 700, conversations},
}};

constexpr std::array<feature, 21> features{{
    {"crash", 500, crash},
    {"partition", 400, partition},
    {"slow_peer", 300, slow_peer},
    {"full_disk", 250, full_disk},
    {"dead_peers", 200, dead_peers},
    {"timer", 500, timer},
    {"move", 400, move_account},
    {"drain", 200, drain},
    {"copied_export", 200, copied_export},
    {"backup", 350, backup},
    {"upgrade", 250, upgrade},
    {"absence", 200, absence},
    {"repeated_deposit", 400, repeated_deposit},
    {"large_messages", 20, large_messages},
    {"full_outboxes", 5, full_outboxes},
    {"undone_turn", 200, undone_turn},
    {"stranger", 200, stranger},
    {"news", 200, news},
    {"account_backup", 200, account_backup},
    {"damaged_bytes", 300, damaged_bytes},
    {"conversations", 700, conversations},
}};

} // namespace

std::span<const feature> all_features() {
  return features;
}

std::span<const feature> features_of_good_days() {
  return good_day_features;
}

} // namespace swarm
