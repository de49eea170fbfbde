// An engine with a race, and the test kit that finds it: the office sells a seat twice when two buyers come at once.
// docs/guide/testing.md explains how to test your own engines like this.
#include <hanse/test/world.hpp>

#include <iostream>

struct bank {
  static constexpr auto protocol = "bank/1.0";
  void charge(const std::string& /* buyer */) {}
  HANSE_METHODS(charge)
};

using sold_seats = std::multimap<std::int32_t, std::string>;

// [engine]
class office {
public:
  static constexpr auto protocol = "office/1.0";

  office(const hanse::engine_context& context, const hanse::identity& bank_id, sold_seats* sold)
      : bank_(context.remote<bank>(bank_id)), sold_(sold) {}

  hanse::task<hanse::expected<hanse::unit>> buy(std::string buyer, std::int32_t seat) {
    if (sold_->contains(seat)) co_return hanse::error{hanse::errc::already_exists, "this seat is sold"};
    HANSE_CO_CHECK(co_await bank_.charge(buyer));
    sold_->emplace(seat, buyer); // somebody else may have it by now
    co_return hanse::ok();
  }
  HANSE_METHODS(buy)

private:
  hanse::remote<bank> bank_;
  sold_seats* sold_;
};
// [engine]

// [test]
void a_seat_is_sold_once(hanse::test::world& w) {
  sold_seats sold;
  const auto bank_key = w.key("bank"), office_key = w.key("office"); // the same after a restart
  w.start("bank", [&](hanse::node& node) { (void)node.spawn_engine<bank>({.key = bank_key}); });
  w.start("office",
          [&](hanse::node& node) { (void)node.spawn_engine<office>({.key = office_key}, bank_key.identity(), &sold); });
  for (std::string buyer : {"alice", "bob"}) {
    const auto box_office = w.start(buyer).remote<office>(office_key.identity());
    for (int i = 0; i < 5; ++i) { // the seed picks the times and the seats
      const auto seat = static_cast<std::int32_t>(w.random().below(50));
      w.after(w.random().below(20'000), [=, &w] { w.call(box_office.buy(buyer, seat)); });
    }
  }
  w.run_with({.partitions = 2}, 20'000);
  w.run_for(30'000);
  for (const auto& [seat, buyer] : sold) w.expect(sold.count(seat) == 1, "a seat is sold once");
}
// [test]

// The whole `main` of a test would be: return hanse::test::search(a_seat_is_sold_once);
int main() {
  hanse::init_global_meta_objects();
  const auto found = hanse::test::find_failure(a_seat_is_sold_once, {.seeds = 1000});
  if (!found) return std::cout << "no race was found" << std::endl, 1;
  std::cout << "does not hold: " << found->what << std::endl;
  const auto again = hanse::test::find_failure(a_seat_is_sold_once, {.first = found->seed, .seeds = 1});
  std::cout << "the same seed gives the same run: " << std::boolalpha << (again && again->trace == found->trace)
            << std::endl;
  std::cerr << "seed " << found->seed << ", " << found->faults.size() << " faults" << std::endl;
}
