// Orders that ask a stock and a bank, as typed actors.
#pragma once

#include <hanse/hanse.hpp>

CAF_BEGIN_TYPE_ID_BLOCK(shop, caf::first_custom_type_id + 200)
CAF_ADD_ATOM(shop, shop, place_atom)
CAF_ADD_ATOM(shop, shop, settle_atom)
CAF_ADD_ATOM(shop, shop, take_atom)
CAF_END_TYPE_ID_BLOCK(shop)

namespace shop {
using order_actor = caf::typed_actor<caf::result<bool>(place_atom, std::string key, std::int64_t sum)>;
using supply_actor = caf::typed_actor<caf::result<bool>(take_atom, std::string key, std::int64_t amount)>;
} // namespace shop

HANSE_PROTOCOL(shop::order_actor, "order/1.0")
HANSE_PROTOCOL(shop::supply_actor, "supply/1.0")

namespace shop {

struct supply {
  supply(supply_actor::pointer, const hanse::durable_context&) {}

  static supply_actor::behavior_type make_behavior() {
    return hanse::object_behavior<supply_actor>([](hanse::object<std::int64_t>& taken, take_atom, std::int64_t amount) {
      if (amount < 0 || amount > 100 - *taken) return false;
      *taken += amount;
      return true;
    });
  }
};

struct order {
  bool is_open = false;
  hanse::promise<bool> caller;

  friend bool inspect(auto& f, order& x) {
    return f.object(x).fields(f.field("is_open", x.is_open), f.field("caller", x.caller));
  }
};

struct orders {
  orders(order_actor::pointer, const hanse::durable_context& context) : peers(context.peers()) {}

  order_actor::behavior_type make_behavior() {
    return hanse::object_behavior<order_actor>(
        [this](hanse::object<order>& o, place_atom, std::int64_t sum) {
          if (o->is_open) return o.postpone();
          *o = {.is_open = true, .caller = o.answer_later<bool>()};
          o.all(o.ask<supply_actor>(peers.at("stock"), take_atom_v, "tea", std::int64_t{1}),
                o.ask<supply_actor>(peers.at("bank"), take_atom_v, o.key(), sum))
              .then(settle_atom_v);
        },
        [](hanse::object<order>& o, settle_atom, hanse::expected<bool> reserved, hanse::expected<bool> charged) {
          o->caller.send(reserved && *reserved && charged && *charged);
          o.done();
        });
  }

  std::map<std::string, hanse::identity> peers;
};

} // namespace shop
