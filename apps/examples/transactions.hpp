// Serializable transactions over shards, by two-phase locking. Transactions and rows are durable objects, so no crash
// loses a lock or repeats a write. A transaction writes its name into its rows, and returns the names that were there.
#pragma once

#include <hanse/actors/objects.hpp>

namespace transactions {

using texts = std::vector<std::string>;

struct row {
  std::string value, holder;
  HANSE_FIELDS(value, holder)
};

struct shard {
  static constexpr auto protocol = "shard/1.0";

  std::string lock(hanse::object<row>& r, const std::string& transaction) {
    if (r->holder.empty()) r->holder = transaction;
    if (r->holder != transaction) r.wait_in_line();
    return r->value;
  }

  void unlock(hanse::object<row>& r, const std::string& transaction, bool writes) {
    if (r->holder == transaction) *r = {.value = writes ? transaction : r->value, .holder = {}};
  }

  HANSE_METHODS(lock, unlock)
};

struct transaction {
  texts rows, found;
  hanse::promise<texts> client;
  HANSE_FIELDS(rows, found, client)
};

class executor {
public:
  static constexpr auto protocol = "executor/1.0";

  explicit executor(const hanse::durable_context& context) : shards_(context.peers()) {}

  hanse::promise<texts> run(hanse::object<transaction>& t, texts rows) const {
    if (t->client) {
      t.postpone();
      return {};
    }
    std::ranges::sort(rows); // all transactions lock in one order, so they never wait in a circle
    rows.erase(std::unique(rows.begin(), rows.end()), rows.end());
    *t = {.rows = std::move(rows), .found = {}, .client = t.answer_later<texts>()};
    lock_next(t);
    return t->client;
  }

  HANSE_METHODS(run)
  HANSE_CONTINUATIONS(locked, unlocked)

private:
  void lock_next(hanse::object<transaction>& t) const {
    if (t->found.size() == t->rows.size()) return unlock_all(t, true);
    const auto& row = t->rows[t->found.size()];
    t.ask<&shard::lock>(hanse::engine_for(row, shards_), row, t.key()).then<&executor::locked>();
  }

  void locked(hanse::object<transaction>& t, const hanse::expected<std::string>& value) const {
    if (!value) return unlock_all(t, false);
    t->found.push_back(*value);
    lock_next(t);
  }

  void unlock_all(hanse::object<transaction>& t, bool writes) const {
    std::vector<hanse::conversation> unlocks;
    for (const auto& row : t->rows)
      unlocks.push_back(t.ask<&shard::unlock>(hanse::engine_for(row, shards_), row, t.key(), writes));
    t.all(std::move(unlocks)).then<&executor::unlocked>(writes);
  }

  void unlocked(hanse::object<transaction>& t, bool wrote, const std::vector<hanse::expected<hanse::unit>>& all) const {
    for (const auto& u : all) // an operator has ended the wait, or a shard was away for a week
      if (u.code() == hanse::errc::cancelled || u.code() == hanse::errc::in_doubt) return unlock_all(t, wrote);
    if (wrote)
      t->client.send(t->found);
    else
      t->client.fail({hanse::errc::cancelled, "a row could not be locked"});
    t.done();
  }

  std::map<std::string, hanse::identity> shards_;
};

} // namespace transactions
