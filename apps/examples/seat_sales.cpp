// An engine with a race, and the test kit that finds it: the office sells a seat twice when two buyers come at once.
// docs/guide/testing.md explains how to test your own engines like this.
#include <hanse/test/world.hpp>

#include <caf/init_global_meta_objects.hpp>

#include <iostream>

// clang-format off
CAF_BEGIN_TYPE_ID_BLOCK(seat_sales, caf::first_custom_type_id)
  CAF_ADD_ATOM(seat_sales, sales, charge_atom)
  CAF_ADD_ATOM(seat_sales, sales, buy_atom)
CAF_END_TYPE_ID_BLOCK(seat_sales)

using bank_actor = caf::typed_actor<caf::result<void>(sales::charge_atom, std::string)>; // the buyer
HANSE_PROTOCOL(bank_actor, "bank/1.0")
using office_actor = caf::typed_actor<caf::result<void>(sales::buy_atom, std::string, std::int32_t)>; // the buyer, a seat
HANSE_PROTOCOL(office_actor, "office/1.0")

struct bank_engine {
  explicit bank_engine(bank_actor::pointer) {}
  bank_actor::behavior_type make_behavior() {
    return {[](sales::charge_atom, const std::string&) {}};
  }
};

using sold_seats = std::multimap<std::int32_t, std::string>;

// [engine]
struct office_engine {
  office_engine(office_actor::pointer self, hanse::engine_context context, hanse::identity bank, sold_seats* sold)
      : self(self), bank(context.remote<bank_actor>(bank)), sold(sold) {}
  office_actor::behavior_type make_behavior() {
    return {[this](sales::buy_atom, const std::string& buyer, std::int32_t seat) -> caf::result<void> {
      if (sold->contains(seat)) return caf::make_error(caf::sec::invalid_argument, "this seat is sold");
      auto done = self->make_response_promise<void>();
#if __has_include(<caf/anon_mail.hpp>) // CAF 1.x
      auto charge = self->mail(sales::charge_atom_v, buyer).request(bank, std::chrono::seconds{10});
#else // CAF 0.18
      auto charge = self->request(bank, std::chrono::seconds{10}, sales::charge_atom_v, buyer);
#endif
      std::move(charge)
          .then([=, this]() mutable { sold->emplace(seat, buyer); done.deliver(); }, // somebody else may have it by now
                [=](const caf::error& why) mutable { done.deliver(why); });
      return done;
    }};
  }
  office_actor::pointer self;
  bank_actor bank;
  sold_seats* sold;
};
// [engine]

// [test]
void a_seat_is_sold_once(hanse::test::world& w) {
  sold_seats sold;
  const auto bank = w.key("bank"), office = w.key("office"); // the same after a restart
  w.start("bank", [&](hanse::node& node) { (void)node.spawn_engine<bank_actor, bank_engine>({.key = bank}); });
  w.start("office", [&](hanse::node& node) {
    (void)node.spawn_engine<office_actor, office_engine>({.key = office}, bank.identity(), &sold);
  });
  for (std::string buyer : {"alice", "bob"}) {
    w.start(buyer);
    for (int i = 0; i < 5; ++i) // the seed picks the times and the seats
      w.after(w.random().below(20'000), [&w, &office, buyer, seat = static_cast<std::int32_t>(w.random().below(50))] {
        w.call<void>(w[buyer].remote<office_actor>(office.identity()), sales::buy_atom_v, buyer, seat);
      });
  }
  w.run_with({.partitions = 2}, 20'000);
  w.run_for(30'000);
  for (const auto& [seat, buyer] : sold) w.expect(sold.count(seat) == 1, "a seat is sold once");
}
// [test]
// clang-format on

// The whole `main` of a test would be: return hanse::test::search<caf::id_block::seat_sales>(a_seat_is_sold_once);
int main() {
  hanse::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::seat_sales>();
  const auto found = hanse::test::find_failure(a_seat_is_sold_once, {.seeds = 1000});
  if (!found) return std::cout << "no race was found" << std::endl, 1;
  std::cout << "does not hold: " << found->what << std::endl;
  const auto again = hanse::test::find_failure(a_seat_is_sold_once, {.first = found->seed, .seeds = 1});
  std::cout << "the same seed gives the same run: " << std::boolalpha << (again && again->trace == found->trace)
            << std::endl;
  std::cerr << "seed " << found->seed << ", " << found->faults.size() << " faults" << std::endl;
}
