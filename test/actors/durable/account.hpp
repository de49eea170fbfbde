// A durable account that is a typed actor.
#pragma once

#include <hanse/hanse.hpp>

CAF_BEGIN_TYPE_ID_BLOCK(accounts, caf::first_custom_type_id + 100)
CAF_ADD_ATOM(accounts, accounts, deposit_atom)
CAF_ADD_ATOM(accounts, accounts, transfer_atom)
CAF_ADD_ATOM(accounts, accounts, later_atom)
CAF_ADD_ATOM(accounts, accounts, balance_atom)
CAF_ADD_ATOM(accounts, accounts, run_atom)
CAF_END_TYPE_ID_BLOCK(accounts)

namespace accounts {

using namespace std::chrono_literals;

using account_actor =
    caf::typed_actor<caf::result<void>(deposit_atom, std::int64_t),
                     caf::result<void>(transfer_atom, hanse::identity, std::int64_t),
                     caf::result<void>(later_atom, std::string, std::int64_t), caf::result<std::int64_t>(balance_atom)>;

} // namespace accounts

HANSE_PROTOCOL(accounts::account_actor, "account/1.0")

namespace accounts {

struct bank_account {
  bank_account(account_actor::pointer self, hanse::durable_context context) : self(self), context(std::move(context)) {}

  account_actor::behavior_type make_behavior() {
    return {
        [this](deposit_atom, std::int64_t amount) { add(amount); },
        [this](transfer_atom, const hanse::identity& to, std::int64_t amount) {
          add(-amount);
          const auto other = context.remote<account_actor>(to, {.reliable = true});
#if __has_include(<caf/anon_mail.hpp>) // CAF 1.x
          self->mail(deposit_atom_v, amount).send(other);
#else // CAF 0.18
          self->send(other, deposit_atom_v, amount);
#endif
        },
        [this](later_atom, const std::string& name, std::int64_t amount) {
          context.set_timer(name, 1min, deposit_atom_v, amount);
        },
        [this](balance_atom) { return context.store().get<std::int64_t>("balance", 0); },
    };
  }

  void add(std::int64_t amount) const {
    const auto store = context.store();
    store.put("balance", store.get<std::int64_t>("balance", 0) + amount);
  }

  account_actor::pointer self;
  hanse::durable_context context;
};

} // namespace accounts
