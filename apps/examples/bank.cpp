// The accounts of bank.hpp on five simulated nodes, under crashes, partitions and a move. Usage: bank [SEEDS [FIRST]]
#include "bank.hpp"

#include <hanse/actors/engine_data.hpp>
#include <hanse/test/world.hpp>

#include <iostream>

namespace {

using hanse::test::world;
using ledger = std::map<std::string, std::int64_t>;

const std::vector<std::string> names{"ann", "bob", "cy", "dee", "eve"};
constexpr std::uint64_t transfers_per_seed = 30;
constexpr hanse::time_ms phase_ms = 3'000;
constexpr std::uint32_t deadline_ms = 120'000; ///< every node is back long before

struct transfer {
  std::string from, to;
  std::uint32_t amount = 0;
  hanse::test::later_reply<void> answer = {};
  int teller_incarnation = 0;
};

class branches {
public:
  explicit branches(world& w) : w_(w) {
    for (const auto& name : names) {
      peers_[name] = w.key("account " + name).identity();
      homes_[name] = name;
    }
    for (const auto& place : names)
      w.start(place, [this, place](hanse::node& node) {
        for (const auto& [name, home] : homes_)
          if (home == place) open(node, name);
      });
  }

  const hanse::identity& id(const std::string& name) const { return peers_.at(name); }

  /// Does what `hanse engine move` does.
  void move(const std::string& name, const std::string& place) {
    auto& old = w_[homes_.at(name)];
    const auto released = old.release(id(name), true);
    const auto rows = hanse::read_engine_data(old, id(name), {}, 1 << 20);
    w_.expect(released && rows && hanse::erase_engine_data(old, id(name)), "an account leaves");
    w_.expect(hanse::write_engine_data(w_[place], id(name), *rows).has_value(), "an account arrives");
    homes_[name] = place;
    versions_[name] = released->advert_version;
    w_.work_for(place);
    open(w_[place], name);
  }

  ledger ledger_of(const std::string& name) {
    const auto values = hanse::stored_values(w_[homes_.at(name)], id(name), "", "", 1000);
    w_.expect(values.has_value(), "a ledger can be read");
    ledger all;
    for (const auto& [key, value] : *values) all[key] = hanse::msgpack_reader{value}.integer();
    return all;
  }

private:
  void open(hanse::node& node, const std::string& name) {
    hanse::engine_options options{.name = name, .key = w_.key("account " + name), .advert_version = versions_[name]};
    options.peers = peers_;
    w_.expect(node.spawn_engine<bank::account>(options).has_value(), "an account opens");
  }

  world& w_;
  std::map<std::string, hanse::identity> peers_;
  std::map<std::string, std::string> homes_;
  std::map<std::string, std::uint64_t> versions_;
};

std::string outcome_of(const transfer& t) {
  return !t.answer || !*t.answer ? "no answer" : **t.answer ? "confirmed" : to_string((*t.answer)->error());
}

void check_books(world& w, branches& accounts, const std::vector<transfer>& transfers, int teller_incarnation) {
  std::map<std::string, ledger> books;
  std::int64_t surplus = 0;
  for (const auto& name : names) {
    books[name] = accounts.ledger_of(name);
    surplus += books[name].try_emplace("balance", bank::opening_balance).first->second - bank::opening_balance;
  }
  w.expect(surplus == 0, "the sum does not change");
  for (std::uint64_t number = 0; number < transfers.size(); ++number) {
    const auto& t = transfers[number];
    const auto paid = -books[t.from][hanse::numbered_key("paid/", number)];
    const bool is_confirmed = t.answer && *t.answer && **t.answer;
    w.expect(is_confirmed || t.teller_incarnation != teller_incarnation,
             "a transfer succeeds unless its caller crashes: " + std::to_string(number) + " of " + t.from + ", " +
                 outcome_of(t));
    w.expect(paid == t.amount || (paid == 0 && !is_confirmed), "a transfer is debited once");
    w.expect(books[t.to][hanse::numbered_key("received/", number)] == paid, "a transfer is credited once");
  }
}

void money_is_never_made_or_lost(world& w) {
  branches accounts{w};
  int teller_incarnation = 0;
  w.start("teller", [&](hanse::node&) { ++teller_incarnation; });
  w.run_for(2'000); // for the adverts: a call to an account that its node has never heard of fails with `no_route`
  const auto any_name = [&] { return names[w.random().below(names.size())]; };
  std::vector<transfer> transfers(transfers_per_seed);
  for (std::uint64_t number = 0; number < transfers.size(); ++number) {
    transfers[number] = {any_name(), any_name(), 1 + static_cast<std::uint32_t>(w.random().below(100))};
    w.after(w.random().below(2 * phase_ms), [&, number] {
      if (!w.is_up("teller")) return;
      w.work_for("teller"); // the caller crashes with this node only
      auto& t = transfers[number];
      const auto payer =
          w["teller"].remote<bank::account>(accounts.id(t.from), {.reliable = true, .ttl_ms = deadline_ms});
      t.answer = w.call(payer.transfer(number, t.to, t.amount));
      t.teller_incarnation = teller_incarnation;
    });
  }
  const hanse::test::faults faults{.partitions = 1, .crashes = 3, .length_min = 10, .length_max = 2'000};
  w.run_with(faults, phase_ms);
  const auto mover = any_name();
  accounts.move(mover, any_name());
  w.run_with(faults, phase_ms);
  // A credit may follow a call that was lost with the teller. It waits until that call expires, and is then repeated.
  w.run_for(deadline_ms + 40'000);
  check_books(w, accounts, transfers, teller_incarnation);
}

} // namespace

int main(int argc, char** argv) {
  const std::uint64_t seeds = argc > 1 ? std::stoull(argv[1]) : 10, first = argc > 2 ? std::stoull(argv[2]) : 1;
  if (hanse::test::search(money_is_never_made_or_lost, {.first = first, .seeds = seeds}) != 0) return 1;
  std::cout << "the sum is the same, and each transfer is booked once" << std::endl;
}
