// The durable engine of the swarm test. It books everything that it does in a ledger, under the number of the order.
#pragma once

#include <hanse/hanse.hpp>

#include <map>
#include <set>

namespace swarm {

/// Whether the nodes run the second version of the program, in which a payment has one more field.
inline bool is_upgraded = false; // NOLINT(*-avoid-non-const-global-variables): `inspect` has no other input

struct payment {
  std::uint64_t number = 0;
  hanse::identity payee;
  caf::byte_buffer attachment = {}; ///< the payee sends a receipt for it
  std::string note = {};
};

template <class Inspector>
bool inspect(Inspector& f, payment& x) {
  if (!is_upgraded)
    return f.object(x).fields(f.field("number", x.number), f.field("payee", x.payee),
                              f.field("attachment", x.attachment));
  return f.object(x).fields(f.field("number", x.number), f.field("payee", x.payee), f.field("attachment", x.attachment),
                            f.field("note", x.note).fallback(std::string{}));
}

} // namespace swarm

CAF_BEGIN_TYPE_ID_BLOCK(swarm_types, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(swarm_types, (swarm::payment))
CAF_ADD_ATOM(swarm_types, swarm, pay_atom)
CAF_ADD_ATOM(swarm_types, swarm, due_atom)
CAF_ADD_ATOM(swarm_types, swarm, credit_atom)
CAF_ADD_ATOM(swarm_types, swarm, receipt_atom)
CAF_ADD_ATOM(swarm_types, swarm, deposit_atom)
CAF_ADD_ATOM(swarm_types, swarm, found_atom)
CAF_ADD_ATOM(swarm_types, swarm, news_atom)
CAF_ADD_ATOM(swarm_types, swarm, order_atom)
CAF_ADD_ATOM(swarm_types, swarm, serve_atom)
CAF_ADD_ATOM(swarm_types, swarm, served_atom)
CAF_ADD_ATOM(swarm_types, swarm, settle_atom)
CAF_END_TYPE_ID_BLOCK(swarm_types)

namespace swarm {

using account_actor =
    caf::typed_actor<caf::result<void>(pay_atom, payment, std::uint32_t delay_ms), caf::result<void>(due_atom, payment),
                     caf::result<void>(credit_atom, payment), caf::result<void>(receipt_atom, std::uint64_t),
                     caf::result<void>(deposit_atom, std::uint64_t, caf::byte_buffer),
                     caf::result<void>(found_atom, std::uint64_t), caf::result<void>(news_atom, std::uint64_t),
                     caf::result<void>(order_atom, std::string, payment),
                     caf::result<void>(serve_atom, std::string, payment)>;

} // namespace swarm

HANSE_PROTOCOL(swarm::account_actor, "account/1.0")

namespace swarm {

/// What an account tells the test, outside of its turns.
struct account_log {
  std::string domain_ticket;                  ///< if not empty, the account subscribes to the domain's news
  std::map<std::string, std::uint64_t> tried; ///< the order of each entry that a turn wrote, committed or not
};

/// The state of an order that waits for its payee, or of a desk that serves one order at a time.
struct dealing {
  bool is_busy = false;
  hanse::promise<> caller;

  friend bool inspect(auto& f, dealing& x) {
    return f.object(x).fields(f.field("is_busy", x.is_busy), f.field("caller", x.caller));
  }
};

class account {
public:
  account(account_actor::pointer self, hanse::durable_context context, account_log* log)
      : self_(self), context_(std::move(context)), log_(log) {}

  account_actor::behavior_type make_behavior() {
    if (!log_->domain_ticket.empty()) subscribe();
    return hanse::object_behavior<account_actor>(
        [this](pay_atom, const payment& p, std::uint32_t delay_ms) {
          book("paid/", p.number);
          if (delay_ms == 0) return transfer(p);
          context_.set_timer(std::to_string(p.number), std::chrono::milliseconds{delay_ms}, due_atom_v, p);
        },
        [this](due_atom, const payment& p) { transfer(p); },
        [this](credit_atom, const payment& p) {
          book("received/", p.number);
          if (!p.attachment.empty()) send(hanse::caller(self_).id, receipt_atom_v, p.number);
        },
        [this](receipt_atom, std::uint64_t number) { book("receipt/", number); },
        [this](deposit_atom, std::uint64_t number, const caf::byte_buffer&) { book("deposited/", number); },
        [this](found_atom, std::uint64_t number) {
          (void)context_.spawn_engine<account_actor, account>({.name = "child " + std::to_string(number)}, log_);
          throw std::runtime_error{"the turn is undone"};
        },
        [this](news_atom, std::uint64_t number) { book("heard/", number); },
        [this](hanse::object<dealing>& order, order_atom, const payment& p) {
          book("paid/", p.number);
          *order = {true, order.answer_later()};
          order.ask<account_actor>(p.payee, serve_atom_v, "desk", p).then(settle_atom_v, p.number);
        },
        [this](hanse::object<dealing>& desk, serve_atom, const payment& p) {
          if (count("queued/", p.number) == 0) book("queued/", p.number);
          if (desk->is_busy) return desk.postpone();
          book("received/", p.number);
          *desk = {true, desk.answer_later()};
          desk.set_timer("work", std::chrono::milliseconds{p.number % 3 * 300}, served_atom_v, p.number);
        },
        [this](hanse::object<dealing>& desk, served_atom, std::uint64_t number) {
          book("served/", number);
          desk->caller.send();
          desk.done();
        },
        [this](hanse::object<dealing>& order, settle_atom, std::uint64_t number,
               const hanse::expected<hanse::unit>& served) {
          // A question that is withdrawn at its timeout is unhandled, too, but nobody has refused it.
          const bool is_refused = order.outcome_of_question(0) == hanse::request_outcome::unhandled &&
                                  served.code() != hanse::errc::cancelled;
          book(served ? "settled/" : is_refused ? "refused/" : "doubted/", number);
          order->caller.send();
          order.done();
        });
  }

private:
  /// Both steps time out if the node is cut off for long.
  void subscribe() {
    const auto try_again = [this](const hanse::error&) {
      self_->run_delayed(std::chrono::seconds{1}, [this] { subscribe(); });
    };
    const auto joined = [this, try_again](const hanse::async_domain& domain) {
      const auto news = domain.topic<account_actor>("news");
      news.subscribe(account_actor{self_}).then([](const hanse::subscription&) {}, try_again);
    };
    context_.join(self_, log_->domain_ticket).then(joined, try_again);
  }

  void transfer(const payment& p) {
    book("sent/", p.number);
    send(p.payee, credit_atom_v, p);
  }

  template <class... Ts>
  void send(const hanse::identity& to, const Ts&... message) {
    hanse::compat::send(self_, context_.remote<account_actor>(to), message...);
  }

  void book(const char* column, std::uint64_t number) {
    const auto key = hanse::numbered_key(column, number);
    log_->tried[key] = number;
    context_.store().put(key, count(column, number) + 1);
  }

  std::int64_t count(const char* column, std::uint64_t number) const {
    return context_.store().get<std::int64_t>(hanse::numbered_key(column, number), 0);
  }

  account_actor::pointer self_;
  hanse::durable_context context_;
  account_log* log_;
};

} // namespace swarm
