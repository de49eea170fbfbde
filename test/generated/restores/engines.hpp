// The engines of the generated restores, and the model in which they note what they do and see.
//
// An account *acts* when it pays or books a debit. Each act gets a number of its own, also if a restored account
// repeats a decision. The account stores that number, sends it to the auditor, and publishes it in a kept topic.
#pragma once

#include <hanse/hanse.hpp>
#include <hanse/test/world.hpp>

#include <map>

CAF_BEGIN_TYPE_ID_BLOCK(restores_types, caf::first_custom_type_id)
CAF_ADD_ATOM(restores_types, restores, pay_atom)
CAF_ADD_ATOM(restores_types, restores, pay_later_atom)
CAF_ADD_ATOM(restores_types, restores, debit_atom)
CAF_ADD_ATOM(restores_types, restores, allow_atom)
CAF_ADD_ATOM(restores_types, restores, charge_atom)
CAF_ADD_ATOM(restores_types, restores, charged_atom)
CAF_END_TYPE_ID_BLOCK(restores_types)

namespace restores {

using bank_actor = caf::typed_actor<caf::result<void>(pay_atom, std::string key),
                                    caf::result<void>(pay_later_atom, std::string key, std::uint64_t delay_ms),
                                    caf::result<void>(debit_atom, std::string key, std::uint64_t debit),
                                    caf::result<void>(allow_atom, std::string key, std::uint64_t last_debit)>;
using shop_actor = caf::typed_actor<caf::result<void>(charge_atom, std::string order, hanse::identity bank,
                                                      std::string key, std::uint64_t debit, std::uint64_t timeout_ms)>;
using news_actor = caf::typed_actor<caf::result<void>(std::uint64_t act, std::string text)>;
using auditor_actor = caf::typed_actor<caf::result<void>(std::uint64_t act, std::string text),
                                       caf::result<void>(pay_atom, std::uint64_t act)>;

} // namespace restores

HANSE_PROTOCOL(restores::bank_actor, "bank/1.0")
HANSE_PROTOCOL(restores::shop_actor, "shop/1.0")
HANSE_PROTOCOL(restores::news_actor, "news/1.0")
HANSE_PROTOCOL(restores::auditor_actor, "auditor/1.0")

namespace restores {

using hanse::time_ms;

inline constexpr time_ms never = UINT64_MAX;
inline constexpr const char* topic_name = "news";

/// The branch, or an incarnation of the bank.
struct place {
  std::string machine;
  std::optional<hanse::domain_handle> domain = {}; ///< while the machine runs
  bool is_replaced = false;
  time_ms heard_ms = never; ///< when the auditor got its first message
};

struct act {
  place* at = nullptr;
  time_ms at_ms = 0;
  std::string key;
  std::uint64_t debit = 0;                ///< 0 for a payment
  bool may_repeat_event = false;          ///< a restored backup had the event in its outbox
  std::uint32_t messages = 0, events = 0; ///< that the auditor has got
};

struct model {
  hanse::test::world& w;
  hanse::identity auditor;
  std::vector<act> acts = {};
  std::map<std::uint64_t, hanse::errc> outcomes = {}; ///< by debit
};

/// The test finds labels on disks.
inline std::string label(const std::string& kind, std::uint64_t number) {
  return '<' + kind + ' ' + std::to_string(number) + '>';
}

class bank {
public:
  bank(bank_actor::pointer self, hanse::durable_context context, model* b, place* at)
      : self_(self), context_(std::move(context)), model_(*b), place_(*at) {}

  bank_actor::behavior_type make_behavior() {
    return hanse::object_behavior<bank_actor>(
        [this](account& a, pay_atom) { perform(a, 0); },
        [](account& a, pay_later_atom, std::uint64_t delay_ms) {
          a.set_timer(std::to_string(delay_ms), std::chrono::milliseconds{delay_ms}, pay_atom_v);
        },
        [this](account& a, debit_atom, std::uint64_t debit) {
          if (debit > *a) return a.postpone();
          perform(a, debit);
        },
        [](account& a, allow_atom, std::uint64_t last_debit) { *a = std::max(*a, last_debit); });
  }

private:
  using account = hanse::object<std::uint64_t>; ///< the last debit that is allowed

  void perform(const account& a, std::uint64_t debit) {
    const std::uint64_t number = model_.acts.size();
    model_.acts.push_back({&place_, model_.w.now_ms(), a.key(), debit});
    model_.w.note(label("act", number) + " of " + a.key() + " at " + place_.machine +
                  (debit == 0 ? " pays" : " books " + label("debit", debit)));
    context_.store().put(std::to_string(number), label("act", number));
    const auto auditor = model_.w[place_.machine].remote<auditor_actor>(model_.auditor, {.reliable = true});
    hanse::compat::send(self_, auditor, pay_atom_v, number);
    place_.domain->async(self_).topic<news_actor>(topic_name).publish(number, label("event", number));
  }

  bank_actor::pointer self_;
  hanse::durable_context context_;
  model& model_;
  place& place_;
};

class shop {
public:
  shop(shop_actor::pointer, const hanse::durable_context&, model* b) : model_(*b) {}

  shop_actor::behavior_type make_behavior() {
    using order = hanse::object<bool>;
    return hanse::object_behavior<shop_actor>(
        [](order& o, charge_atom, const hanse::identity& bank, const std::string& key, std::uint64_t debit,
           std::uint64_t timeout_ms) {
          o.ask<bank_actor>(bank, debit_atom_v, key, debit)
              .within(std::chrono::milliseconds{timeout_ms})
              .then(charged_atom_v, debit);
        },
        [this](order& o, charged_atom, std::uint64_t debit, const hanse::expected<hanse::unit>& outcome) {
          model_.w.note(label("debit", debit) + (outcome ? " is paid" : " ends with " + to_string(outcome.error())));
          model_.outcomes[debit] = outcome ? hanse::errc::none : outcome.code();
          o.done();
        });
  }

private:
  model& model_;
};

/// Its node never crashes, so each of its turns commits.
class auditor {
public:
  auditor(auditor_actor::pointer self, const hanse::durable_context&, model* b, const hanse::domain_handle& domain)
      : self_(self), model_(*b), domain_(domain) {}

  auditor_actor::behavior_type make_behavior() {
    domain_.async(self_).topic<news_actor>(topic_name).subscribe(caf::actor_cast<news_actor>(self_));
    return {[this](std::uint64_t number, const std::string& text) {
              model_.w.note(text + " arrives");
              ++model_.acts.at(number).events;
            },
            [this](pay_atom, std::uint64_t number) {
              model_.w.note(label("message", number) + " arrives");
              auto& a = model_.acts.at(number);
              ++a.messages;
              a.at->heard_ms = std::min(a.at->heard_ms, model_.w.now_ms());
            }};
  }

private:
  auditor_actor::pointer self_;
  model& model_;
  hanse::domain_handle domain_;
};

} // namespace restores
