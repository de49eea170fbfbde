#include "generated/durable_engines/checker.hpp"

#include <hanse/protocols/wire/call_header.hpp>

namespace swarm {
namespace {

constexpr hanse::time_ms settling_ms = 300'000;    ///< several times the longest backoff and the teller's time to live
constexpr hanse::time_ms round_trip_ms = 120;      ///< with its commits; a tiny stream takes one message at a time
constexpr hanse::time_ms prompt_ms = 5'000;        ///< for a payment between healthy accounts
constexpr std::size_t bookkeeping_bytes = 8 << 20; ///< for links and tables

struct snapshot {
  explicit snapshot(bank& b) : has_timed_out(b.days > 0), has_tiny_limits(b.has_tiny_limits) {
    for (const auto& account : account_names) {
      ledgers[account] = b.ledger_of(account);
      reported.merge(b.reported_by(account));
    }
  }

  std::int64_t count(const std::string& account, const char* column, std::uint64_t number) const {
    const auto& entries = ledgers.at(account);
    const auto found = entries.find(hanse::numbered_key(column, number));
    return found == entries.end() ? 0 : found->second;
  }

  bool has_timed_out; ///< the nodes were away for longer than a conversation waits
  bool has_tiny_limits;
  std::map<std::string, ledger> ledgers;
  std::set<std::uint64_t> reported;
};

/// Returns the promise that an order breaks, or nothing.
std::string broken_by(const order& o, std::uint64_t number, const snapshot& now) {
  if (o.is_excused) return {};
  for (const auto& account : account_names)
    for (const char* column : {"paid/", "sent/", "received/", "receipt/", "deposited/", "heard/", "served/"})
      if (now.count(account, column, number) > 1) return std::string{"nothing is booked twice as "} + column;
  const auto booked = now.count(o.account, o.column, number);
  if (o.answer && *o.answer && **o.answer && booked == 0) return "a confirmed order is booked";
  if (o.payee.empty()) return {};
  const auto received = now.count(o.payee, "received/", number);
  if (received > booked) return "no money is made";
  if (o.is_conversation) {
    const auto settled = now.count(o.account, "settled/", number), doubted = now.count(o.account, "doubted/", number);
    const auto refused = now.count(o.account, "refused/", number);
    if (settled + doubted + refused != booked) return "a conversation continues exactly once";
    if (refused > 0 && !now.has_tiny_limits) return "no question is refused while there is room";
    if (refused > 0 && received > 0) return "a refused question has no effect";
    if (settled > now.count(o.payee, "served/", number)) return "an answer was given";
    return doubted > 0 && !now.has_timed_out ? "no answer between durable engines is in doubt" : "";
  }
  if (received < booked && !now.reported.contains(number)) return "a payment arrives or is reported";
  return {};
}

void check_orders(bank& b, hanse::time_ms patience_ms) {
  for (hanse::time_ms waited_ms = 0, pause_ms = 1'000;; waited_ms += pause_ms, pause_ms *= 2) {
    b.w.run_for(pause_ms);
    const snapshot now{b};
    std::string broken;
    std::uint64_t number = 0;
    for (; number < b.orders.size() && broken.empty(); ++number) {
      const auto& o = b.orders[number];
      broken = broken_by(o, number, now);
      // A conversation whose turn a restored backup has forgotten waits for its timeout, which is days away.
      const bool is_due = o.teller_incarnation == b.teller_incarnation && !(o.is_conversation && o.is_excused);
      if (broken.empty() && o.answer && !*o.answer && is_due) broken = "a call has an outcome";
    }
    if (broken.empty()) return;
    b.w.note("order " + std::to_string(number - 1) + " to " + b.orders[number - 1].account + " breaks: " + broken);
    b.w.expect(waited_ms < patience_ms, broken);
  }
}

void check_progress(bank& b, bool has_news) {
  std::vector<std::uint64_t> payments;
  for (const auto& payer : account_names)
    for (const auto& payee : account_names) {
      payments.push_back(b.pay(payer, payee));
      if (b.has_tiny_limits) b.w.run_for(500); // the teller's node would refuse so many at once
    }
  const auto event = has_news ? b.publish() : 0;
  b.w.run_for(prompt_ms);
  const snapshot now{b};
  for (const auto number : payments) {
    const auto& o = b.orders[number];
    if (*o.answer && !**o.answer) b.w.note("a payment fails with " + to_string((*o.answer)->error()));
    b.w.expect(now.count(o.payee, "received/", number) == 1, "a payment between healthy accounts arrives promptly");
  }
  for (const auto& account : account_names)
    b.w.expect(!has_news || now.count(account, "heard/", event) == 1, "a subscriber hears the news");
}

} // namespace

void check_memory(bank& b) {
  std::size_t ordered = 0, refused = 0; // the receiver may have the pieces of a message that the teller's node refuses
  for (const auto& o : b.orders) {
    if (o.answer && !*o.answer && o.teller_incarnation == b.teller_incarnation) ordered += o.attachment_bytes;
    if (o.answer && *o.answer && !**o.answer && b.has_tiny_limits) refused += o.attachment_bytes;
  }
  const auto under_way =
      ordered + std::min(ordered + refused, hanse::message_size_max); // at the teller, and in its share
  const auto stored = 4 * b.stored_bytes(); // on the disk, in the outbox, in its stream, and at its receiver
  auto of_test = b.first_heap_bytes + b.backup_bytes + b.w.trace().capacity() * sizeof(std::string);
  for (const auto& line : b.w.trace()) of_test += line.capacity();
  const auto allowed = of_test + bookkeeping_bytes + stored + under_way;
  const auto used = heap_bytes();
  if (used > allowed) b.w.note(std::to_string(used - allowed) + " bytes too many are in use");
  b.w.expect(used <= allowed, "memory stays in its share");
}

void check_promises(bank& b, bool has_news) {
  b.repair_all();
  for (int round = 0; round < 3 && b.has_tiny_limits; ++round) { // the teller may still have orders
    b.w.run_for(30'000);
    b.drop_dead_peers();
  }
  check_orders(b, settling_ms + (b.has_tiny_limits ? b.orders.size() * round_trip_ms : 0));
  b.w.run_for(70'000); // a duplicate would come by now, and every link is back
  for (const auto& account : account_names) b.w.expect(b.runs_at(account, b.home(account)), "every account runs");
  for (const auto& node : node_names) {
    const auto engines = b.w[node].local_engines();
    b.w.expect(engines.has_value(), "a node lists its engines");
    for (const auto& engine : *engines) b.w.expect(!engine.name.starts_with("child"), "an undone turn leaves no child");
  }
  check_progress(b, has_news);
  check_orders(b, 0);
  check_memory(b);
}

} // namespace swarm
