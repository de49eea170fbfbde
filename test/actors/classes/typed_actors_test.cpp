// Classes and typed actors that were written by hand call each other, and so does plain CAF code.
#include "actors/classes/shop.hpp"

namespace by_hand {

struct lot {
  std::string product;
  std::int64_t count = 1;

  friend bool inspect(auto& f, lot& x) {
    return f.object(x).fields(f.field("product", x.product), f.field("count", x.count).fallback(1));
  }
};

} // namespace by_hand

CAF_BEGIN_TYPE_ID_BLOCK(by_hand, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(by_hand, (by_hand::lot))
CAF_ADD_TYPE_ID(by_hand, (std::map<std::string, std::int64_t>))
CAF_ADD_ATOM(by_hand, by_hand, reserve_atom)
CAF_ADD_ATOM(by_hand, by_hand, levels_atom)
CAF_ADD_ATOM(by_hand, by_hand, charge_atom)
CAF_END_TYPE_ID_BLOCK(by_hand)

namespace by_hand {
using levels = std::map<std::string, std::int64_t>;
using stock_actor = caf::typed_actor<caf::result<bool>(reserve_atom, lot), caf::result<levels>(levels_atom)>;
using bank_actor = caf::typed_actor<caf::result<bool>(charge_atom, std::int64_t)>;
} // namespace by_hand

HANSE_PROTOCOL(by_hand::stock_actor, "stock/1.0")
HANSE_PROTOCOL(by_hand::bank_actor, "bank/1.0")

namespace by_hand {

const bool is_registered =
    (hanse::init_global_meta_objects(), caf::init_global_meta_objects<caf::id_block::by_hand>(), true);

struct bank {
  explicit bank(bank_actor::pointer) {}
  bank_actor::behavior_type make_behavior() {
    return {[](charge_atom, std::int64_t amount) { return amount == 1; }};
  }
};

using shop::three_nodes;

TEST_CASE_FIXTURE(three_nodes, "a typed actor calls a class, which calls a typed actor, on one node and across three") {
  for (const auto& [caller, callee] : {std::pair{"a", "c"}, std::pair{"b", "b"}}) {
    const auto handle = w[caller].remote<stock_actor>(spawn<shop::stock>("b", spawn<bank_actor, bank>(callee)));
    CHECK(w.ask<bool>(handle, reserve_atom_v, lot{"tea"}).value());
    CHECK_FALSE(w.ask<bool>(handle, reserve_atom_v, lot{"tea", 2}).value());
    CHECK(w.ask<levels>(handle, levels_atom_v).value() == levels{{"tea", 1}});
  }
}

TEST_CASE("a method's message has the bytes of a typed actor's message") {
  const auto message = hanse::internal::method_at<&shop::stock::reserve>::message({"tea", 2});
  CHECK(*hanse::encode_message(message) == *hanse::encode_body(reserve_atom_v, lot{"tea", 2}));
}

TEST_CASE_FIXTURE(three_nodes, "plain CAF code requests, monitors and ends the actor of a class") {
  const auto made = w["b"].spawn_engine<shop::stock>({}, bank_id);
  REQUIRE(made);
  const hanse::actor_t<shop::stock> actor = to_actor(made->handle);
  CHECK(w.ask<bool>(actor, hanse::atom_v<"reserve">, shop::lot{"tea", 2}).value());
  CHECK(w.ask<hanse::boxed<levels>>(actor, hanse::atom_v<"levels">)->value == levels{{"tea", 2}});

  caf::error reason;
  hanse::compat::on_termination(actor, [&](const caf::error& why) { reason = why; });
  caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
  w.run_for(100);
  CHECK(reason == caf::exit_reason::user_shutdown);
}

} // namespace by_hand
