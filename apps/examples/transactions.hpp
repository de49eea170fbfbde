// Serializable transactions over shards, by two-phase locking. Transactions and rows are durable objects, so no crash
// loses a lock or repeats a write. A transaction writes its name into its rows, and returns the names that were there.
#pragma once

#include <hanse/actors/objects.hpp>

CAF_BEGIN_TYPE_ID_BLOCK(transaction_types, caf::first_custom_type_id + 1700)
CAF_ADD_TYPE_ID(transaction_types, (std::vector<std::string>))
CAF_ADD_ATOM(transaction_types, transactions, run_atom)
CAF_ADD_ATOM(transaction_types, transactions, lock_atom)
CAF_ADD_ATOM(transaction_types, transactions, locked_atom)
CAF_ADD_ATOM(transaction_types, transactions, unlock_atom)
CAF_ADD_ATOM(transaction_types, transactions, unlocked_atom)
CAF_END_TYPE_ID_BLOCK(transaction_types)

namespace transactions {

using texts = std::vector<std::string>;
using outcomes = std::vector<hanse::expected<hanse::unit>>;
using executor_actor = caf::typed_actor<caf::result<texts>(run_atom, std::string name, texts rows)>;
using shard_actor =
    caf::typed_actor<caf::result<std::string>(lock_atom, std::string row, std::string transaction),
                     caf::result<void>(unlock_atom, std::string row, std::string transaction, bool writes)>;

} // namespace transactions

HANSE_PROTOCOL(transactions::executor_actor, "executor/1.0")
HANSE_PROTOCOL(transactions::shard_actor, "shard/1.0")

namespace transactions {

struct row {
  std::string value, holder;

  friend bool inspect(auto& f, row& x) {
    return f.object(x).fields(f.field("value", x.value), f.field("holder", x.holder));
  }
};

struct shard {
  shard(shard_actor::pointer, const hanse::durable_context&) {}

  static shard_actor::behavior_type make_behavior() {
    return hanse::object_behavior<shard_actor>(
        [](hanse::object<row>& r, lock_atom, const std::string& transaction) {
          if (r->holder.empty()) r->holder = transaction;
          if (r->holder != transaction) r.wait_in_line();
          return r->value;
        },
        [](hanse::object<row>& r, unlock_atom, const std::string& transaction, bool writes) {
          if (r->holder == transaction) *r = {.value = writes ? transaction : r->value, .holder = {}};
        });
  }
};

struct transaction {
  texts rows, found;
  hanse::promise<texts> client;

  friend bool inspect(auto& f, transaction& x) {
    return f.object(x).fields(f.field("rows", x.rows), f.field("found", x.found), f.field("client", x.client));
  }
};

class executor {
public:
  executor(executor_actor::pointer, const hanse::durable_context& context) : shards_(context.peers()) {}

  executor_actor::behavior_type make_behavior() const {
    return hanse::object_behavior<executor_actor>(
        [this](hanse::object<transaction>& t, run_atom, texts rows) {
          if (t->client) return t.postpone();
          std::ranges::sort(rows); // all transactions lock in one order, so they never wait in a circle
          rows.erase(std::unique(rows.begin(), rows.end()), rows.end());
          *t = {.rows = std::move(rows), .found = {}, .client = t.answer_later<texts>()};
          lock_next(t);
        },
        [this](hanse::object<transaction>& t, locked_atom, const hanse::expected<std::string>& value) {
          if (!value) return unlock_all(t, false);
          t->found.push_back(*value);
          lock_next(t);
        },
        [this](hanse::object<transaction>& t, unlocked_atom, bool wrote, const outcomes& unlocks) {
          for (const auto& u : unlocks) // an operator has ended the wait, or a shard was away for a week
            if (u.code() == hanse::errc::cancelled || u.code() == hanse::errc::in_doubt) return unlock_all(t, wrote);
          if (wrote)
            t->client.send(t->found);
          else
            t->client.fail({hanse::errc::cancelled, "a row could not be locked"});
          t.done();
        });
  }

private:
  void lock_next(hanse::object<transaction>& t) const {
    if (t->found.size() == t->rows.size()) return unlock_all(t, true);
    const auto& row = t->rows[t->found.size()];
    t.ask<shard_actor>(hanse::engine_for(row, shards_), lock_atom_v, row, t.key()).then(locked_atom_v);
  }

  void unlock_all(hanse::object<transaction>& t, bool writes) const {
    std::vector<hanse::conversation> unlocks;
    for (const auto& row : t->rows)
      unlocks.push_back(t.ask<shard_actor>(hanse::engine_for(row, shards_), unlock_atom_v, row, t.key(), writes));
    t.all(std::move(unlocks)).then(unlocked_atom_v, writes);
  }

  std::map<std::string, hanse::identity> shards_;
};

} // namespace transactions
