// Accounts that move money by reliable messages. No crash makes or loses any, because the debit and its message commit
// together, and so do the credit and the record that its message was handled.
#pragma once

#include <hanse/actors/durable.hpp>

#include <algorithm>

CAF_BEGIN_TYPE_ID_BLOCK(bank_types, caf::first_custom_type_id + 1600)
CAF_ADD_ATOM(bank_types, bank, transfer_atom)
CAF_ADD_ATOM(bank_types, bank, credit_atom)
CAF_ADD_ATOM(bank_types, bank, balance_atom)
CAF_END_TYPE_ID_BLOCK(bank_types)

namespace bank {

/// `transfer` pays an amount to a peer. Both ledgers book it under the caller's number.
using account_actor =
    caf::typed_actor<caf::result<void>(transfer_atom, std::uint64_t number, std::string peer, std::uint32_t amount),
                     caf::result<void>(credit_atom, std::uint64_t number, std::uint32_t amount),
                     caf::result<std::int64_t>(balance_atom)>;

} // namespace bank

HANSE_PROTOCOL(bank::account_actor, "account/1.0")

namespace bank {

inline constexpr std::int64_t opening_balance = 1'000'000;

class account {
public:
  account(account_actor::pointer self, hanse::durable_context context) : self_(self), context_(std::move(context)) {}

  account_actor::behavior_type make_behavior() {
    return {
        [this](transfer_atom, std::uint64_t number, const std::string& peer,
               std::uint32_t amount) -> caf::result<void> {
          if (!context_.peers().contains(peer)) return caf::make_error(caf::sec::invalid_argument, "no such account");
          if (amount > balance()) return caf::make_error(caf::sec::invalid_argument, "the balance is too low");
          book(hanse::numbered_key("paid/", number), -std::int64_t{amount});
          const auto payee = context_.remote<account_actor>(context_.peers().at(peer), {.reliable = true});
          hanse::compat::send(self_, payee, credit_atom_v, number, amount);
          return {};
        },
        [this](credit_atom, std::uint64_t number, std::uint32_t amount) {
          const auto is_caller = [this](const auto& peer) { return peer.second == hanse::caller(self_).id; };
          if (std::ranges::any_of(context_.peers(), is_caller)) book(hanse::numbered_key("received/", number), amount);
        },
        [this](balance_atom) { return balance(); },
    };
  }

private:
  std::int64_t balance() const { return store_.get("balance", opening_balance); }

  void book(const std::string& key, std::int64_t amount) {
    store_.put(key, store_.get<std::int64_t>(key, 0) + amount);
    store_.put("balance", balance() + amount);
  }

  account_actor::pointer self_;
  hanse::durable_context context_;
  hanse::engine_store store_ = context_.store();
};

} // namespace bank
