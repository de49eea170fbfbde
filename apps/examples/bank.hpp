// Accounts that move money by reliable messages. No crash makes or loses any, because the debit and its message commit
// together, and so do the credit and the record that its message was handled.
#pragma once

#include <hanse/actors/durable.hpp>

#include <algorithm>

namespace bank {

inline constexpr std::int64_t opening_balance = 1'000'000;

class account {
public:
  static constexpr auto protocol = "account/1.0";

  explicit account(hanse::durable_context context) : context_(std::move(context)) {}

  /// Pays an amount to a peer. Both ledgers book it under the caller's number.
  hanse::expected<hanse::unit> transfer(std::uint64_t number, const std::string& peer, std::uint32_t amount) {
    if (!context_.peers().contains(peer)) return hanse::error{hanse::errc::not_found, "no such account"};
    if (amount > balance()) return hanse::error{hanse::errc::bad_value, "the balance is too low"};
    book(hanse::numbered_key("paid/", number), -std::int64_t{amount});
    context_.remote<account>(context_.peers().at(peer), {.reliable = true}).credit(number, amount).send();
    return hanse::ok();
  }

  void credit(std::uint64_t number, std::uint32_t amount) {
    const auto is_caller = [](const auto& peer) { return peer.second == hanse::caller().id; };
    if (std::ranges::any_of(context_.peers(), is_caller)) book(hanse::numbered_key("received/", number), amount);
  }

  std::int64_t balance() const { return store_.get("balance", opening_balance); }

  HANSE_METHODS(transfer, credit, balance)

private:
  void book(const std::string& key, std::int64_t amount) {
    store_.put(key, store_.get<std::int64_t>(key, 0) + amount);
    store_.put("balance", balance() + amount);
  }

  hanse::durable_context context_;
  hanse::engine_store store_ = context_.store();
};

} // namespace bank
