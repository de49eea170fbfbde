#include "generated/durable_engines/bank.hpp"

#include <hanse/actors/engine_copies.hpp>
#include <hanse/actors/given_up.hpp>
#include <hanse/actors/operation.hpp>
#include <hanse/crypto/internal/large_buffers.hpp>
#include <hanse/transport/router/router.hpp>

#include <malloc.h>

#include <algorithm>

namespace swarm {
namespace {

constexpr hanse::time_ms meeting_ms = 10'000; ///< nodes that can reach each other have exchanged their adverts by then

template <class T>
T done(hanse::test::world& w, hanse::expected<T> result, const std::string& what) {
  w.expect(result.has_value(), what + (result ? "" : ": " + to_string(result.error())));
  return *std::move(result);
}

std::size_t bytes_in(const decltype(hanse::test::disk::tables)& tables) {
  std::size_t size = 0;
  for (const auto& [name, rows] : tables)
    for (const auto& [key, value] : rows) size += key.size() + value.size();
  return size;
}

bool is_row_of(const hanse::identity& engine, const hanse::bytes& key) {
  return hanse::as_text(key).starts_with(hanse::as_text(engine.wire()));
}

} // namespace

std::size_t heap_bytes() {
  hanse::internal::free_spare_buffers(); // as a node does before it compares its memory with its bound
  const auto heap = mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

bank::bank(hanse::test::world& world, bool has_news, bool is_tiny) : w(world), has_tiny_limits(is_tiny) {
  if (has_tiny_limits) w.use_tiny_limits(node_names.size() + 1);
  is_upgraded = false;
  w.start("teller", [this](hanse::node&) { ++teller_incarnation; });
  std::string ticket;
  if (has_news) {
    const auto domain = done(w, w["teller"].create_domain("bank"), "the teller makes a domain");
    done(w, domain.topic<account_actor>("news").keep(), "the teller keeps the news");
    ticket = domain.ticket();
  }
  for (const auto& account : account_names) {
    copies_[account] = {node_names.at(w.random().below(node_names.size()))};
    logs_[account].domain_ticket = ticket;
  }
  for (const auto& name : node_names)
    w.start(name, [this, name](hanse::node& node) {
      for (const auto& account : accounts_at(name)) open(account, node);
    });
  w.run_for(meeting_ms);
  first_heap_bytes = heap_bytes();
}

bank::~bank() {
  for (const auto& node : node_names) w.crash(node); // their accounts point to the logs
}

account_actor bank::handle(const std::string& account, std::uint64_t idempotency_key) {
  w.work_for("teller");
  return w["teller"].remote<account_actor>(id(account),
                                           {.reliable = true, .ttl_ms = 60'000, .idempotency_key = idempotency_key});
}

std::uint64_t bank::pay(const std::string& payer, const std::string& payee, std::uint32_t delay_ms,
                        std::size_t attachment_bytes) {
  const payment p{orders.size(), id(payee), caf::byte_buffer(attachment_bytes)};
  if (!copies_.contains(payee)) dead_peers_.insert(id(payee));
  orders.push_back({payer, "paid/", copies_.contains(payee) ? payee : ""});
  orders.back().answer = w.call<void>(handle(payer), pay_atom_v, p, delay_ms);
  orders.back().teller_incarnation = teller_incarnation;
  orders.back().attachment_bytes = attachment_bytes;
  return p.number;
}

std::uint64_t bank::converse(const std::string& payer, const std::string& payee) {
  const payment p{orders.size(), id(payee)};
  orders.push_back({payer, "paid/", payee});
  orders.back().answer = w.call<void>(handle(payer), order_atom_v, std::to_string(p.number), p);
  orders.back().teller_incarnation = teller_incarnation;
  orders.back().is_conversation = true;
  return p.number;
}

std::uint64_t bank::deposit(const std::string& account, std::size_t attachment_bytes) {
  const std::uint64_t number = orders.size();
  const auto to = handle(account, attachment_bytes == 0 ? number + 1 : 0);
  orders.push_back({account, "deposited/"});
  orders.back().answer = w.call<void>(to, deposit_atom_v, number, caf::byte_buffer(attachment_bytes));
  orders.back().teller_incarnation = teller_incarnation;
  orders.back().attachment_bytes = attachment_bytes;
  return number;
}

std::uint64_t bank::publish() {
  const std::uint64_t number = orders.size();
  orders.push_back({account_names.front(), "heard/"});
  const auto domain = done(w, w["teller"].domain("bank"), "the teller has its domain");
  done(w, domain.topic<account_actor>("news").publish(news_atom_v, number), "the teller publishes");
  return number;
}

hanse::node& bank::repair(const std::string& node) {
  if (std::exchange(w.disk_of(node).on_commit, {})) w.crash(node); // a node is restarted after its disk was full
  w.pause(node, false);
  w.set_commit_time(node, 1, 8);
  const auto damaged = std::exchange(damaged_[node], {});
  auto& rows = w.disk_of(node).tables["state"];
  for (const auto& [key, value] : damaged) // the engine may have replaced or erased the row meanwhile
    if (const auto row = rows.find(key); row != rows.end() && row->second.empty()) row->second = value;
  w.restart(node);
  w.work_for(node);
  if (!damaged.empty())
    for (const auto& account : accounts_at(node))
      if (!runs_at(account, node)) open(account, w[node]);
  return w[node];
}

void bank::repair_all() {
  w.heal();
  for (const auto& node : node_names) repair(node);
}

void bank::drop_dead_peers() {
  for (const auto& node : node_names)
    for (const auto& held : done(w, hanse::operate::holdings_of(w[node]), "a node lists its holders"))
      if (held.what == "unsent_bytes" && dead_peers_.contains(held.holder))
        done(w, hanse::operate::drop_holdings(w[node], held.holder), "an operator drops a dead peer");
}

exported_account bank::export_account(const std::string& account) {
  const auto from = home(account);
  auto& node = repair(from);
  advert_versions_[account] = done(w, node.release(id(account), true), "an account stops for its move").advert_version;
  exported_account data{account, ledger_of(account), {}};
  for (hanse::bytes after;; after = data.rows.back().key) {
    const auto rows = done(w, hanse::read_engine_data(node, id(account), after, 1 << 22), "an account is exported");
    if (rows.empty()) break;
    data.rows.insert(data.rows.end(), rows.begin(), rows.end());
  }
  remove(account, from);
  return data;
}

void bank::import_account(const exported_account& data, const std::string& node) {
  done(w, hanse::write_engine_data(repair(node), id(data.name), data.rows), "an account is imported");
  copies_[data.name].insert(node);
  open(data.name, w[node]);
}

node_backup bank::back_up(const std::string& node) {
  repair(node);
  node_backup backup{w.back_up(node), {}};
  for (const auto& account : accounts_at(node)) backup.accounts[account] = ledger_of(account);
  backup_bytes += bytes_in(backup.tables);
  return backup;
}

void bank::restore(const node_backup& backup) {
  for (const auto& account : accounts_at(backup.node)) // the backup would replace them with nothing
    if (!backup.accounts.contains(account))
      import_account(export_account(account), node_names.at(backup.node == node_names.front() ? 1 : 0));
  w.restore(backup);
  for (const auto& [account, entries] : backup.accounts) copies_[account].insert(backup.node);
  for (const auto& [account, entries] : backup.accounts) settle_copies(account, entries);
}

void bank::restore_account(const node_backup& backup, const std::string& account) {
  auto& node = repair(home(account));
  done(w, w.restore_engine(backup, id(account), home(account)), "an account is restored");
  open(account, node);
  excuse_turns_after(account, backup.accounts.at(account));
}

void bank::damage(const std::string& account, hanse::random_source& random) {
  auto& rows = w.disk_of(home(account)).tables["state"];
  std::vector<hanse::bytes> keys;
  for (const auto& [key, value] : rows)
    if (is_row_of(id(account), key) && !value.empty()) keys.push_back(key);
  if (keys.empty()) return;
  const auto& key = keys.at(random.below(keys.size()));
  damaged_[home(account)][key] = std::exchange(rows.at(key), {});
}

void bank::settle_copies(const std::string& account, const ledger& common) {
  repair_all();
  w.run_for(meeting_ms);
  const auto nodes = copies_.at(account);
  std::vector<std::string> running;
  for (const auto& node : nodes)
    if (runs_at(account, node)) running.push_back(node);
  w.expect(running.size() <= 1, "one copy of an account runs");
  const auto chosen = running.empty() ? *nodes.begin() : running.front();
  for (const auto& node : nodes)
    if (node != chosen) remove(account, node);
  if (running.empty()) {
    done(w, hanse::take_over(repair(chosen), id(account)), "a copy takes over");
    open(account, w[chosen]);
  }
  excuse_turns_after(account, common);
}

std::vector<std::string> bank::accounts_at(const std::string& node) const {
  std::vector<std::string> accounts;
  for (const auto& [account, nodes] : copies_)
    if (nodes.contains(node)) accounts.push_back(account);
  return accounts;
}

bool bank::runs_at(const std::string& account, const std::string& node) {
  const auto engines = done(w, w[node].local_engines(), "a node lists its engines");
  return std::any_of(engines.begin(), engines.end(), [&](const auto& engine) { return engine.id == id(account); });
}

ledger bank::ledger_of(const std::string& account) {
  ledger entries;
  for (const auto& [key, value] :
       done(w, hanse::stored_values(w[home(account)], id(account), "", "", 1'000'000), "a ledger can be read"))
    entries[key] = hanse::msgpack_reader{value}.integer();
  return entries;
}

std::set<std::uint64_t> bank::reported_by(const std::string& account) {
  std::set<std::uint64_t> numbers;
  for (const auto& message :
       done(w, hanse::given_up_messages(w[home(account)], id(account), 0, 10'000), "given-up messages are listed")) {
    if (const auto credit = hanse::decode_body<credit_atom, payment>(message.body))
      numbers.insert(std::get<payment>(*credit).number);
    if (const auto timer = hanse::decode_body<due_atom, payment>(message.body))
      numbers.insert(std::get<payment>(*timer).number);
  }
  return numbers;
}

std::size_t bank::stored_bytes() {
  std::size_t size = 0;
  for (const auto& node : w.node_names()) size += bytes_in(w.disk_of(node).tables);
  return size;
}

/// A copy that must not run is refused here. The checker notices if no other one runs.
void bank::open(const std::string& account, hanse::node& node) {
  const auto opened = node.spawn_engine<account_actor, swarm::account>(
      {.name = account, .key = w.key("account " + account), .advert_version = advert_versions_[account]},
      &logs_[account]);
  if (!opened) w.note(account + " does not start: " + to_string(opened.error()));
}

void bank::remove(const std::string& account, const std::string& node) {
  done(w, hanse::erase_engine_data(w[node], id(account)), "a copy is deleted");
  copies_[account].erase(node);
}

void bank::excuse_turns_after(const std::string& account, const ledger& kept) {
  for (const auto& [key, number] : logs_[account].tried)
    if (!kept.contains(key)) orders.at(number).is_excused = true;
}

} // namespace swarm
