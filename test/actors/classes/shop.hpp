// The classes that the tests of this folder share.
#pragma once

#include "kit/seeds.hpp"

#include <hanse/test/world.hpp>

namespace shop {

using namespace std::chrono_literals;

struct lot {
  std::string product;
  std::int64_t count = 1;
  HANSE_FIELDS(product)
  HANSE_OPTIONAL_FIELDS(count)
  friend bool operator==(const lot&, const lot&) = default;
};

struct bank {
  static constexpr auto protocol = "bank/1.0";
  bool charge(std::int64_t amount);
  HANSE_METHODS(charge)
};

/// Takes a millisecond for each unit of money.
struct slow_bank {
  hanse::task<hanse::expected<bool>> charge(std::int64_t amount) {
    if (amount < 0) co_return hanse::error{hanse::errc::bad_value, "a negative amount"};
    co_await hanse::sleep_for(std::chrono::milliseconds{amount});
    co_return amount < 5'000;
  }
};

class stock {
public:
  static constexpr auto protocol = "stock/1.0";

  stock(const hanse::engine_context& context, const hanse::identity& bank_id) : bank_(context.remote<bank>(bank_id)) {}

  hanse::task<hanse::expected<bool>> reserve(const lot& x) {
    HANSE_CO_TRY(const bool paid, co_await bank_.charge(x.count));
    if (paid) reserved_[x.product] += x.count;
    co_return paid;
  }
  std::int64_t level(const std::string& product) { return reserved_[product]; }
  std::map<std::string, std::int64_t> levels() const { return reserved_; }
  HANSE_METHODS(reserve, level, levels)

private:
  hanse::remote<bank> bank_;
  std::map<std::string, std::int64_t> reserved_;
};

/// A world with the nodes a, b and c. The bank runs on c.
struct three_nodes {
  three_nodes() {
    for (const auto* name : {"a", "b", "c"}) w.start(name, {}, {.log = hanse::log_level::warning, .sink = sink()});
    bank_id = spawn<bank, slow_bank>("c");
  }

  template <class Interface, class Class = Interface, class... Args>
  hanse::identity spawn(const std::string& node, Args... xs) {
    const auto& key = w.key("engine " + std::to_string(++engines));
    const auto made = w[node].spawn_engine<Interface, Class>({.key = key}, std::move(xs)...);
    REQUIRE_MESSAGE(made, (made ? "" : to_string(made.error())));
    return made->id;
  }

  /// Spawns an engine on b, and returns a's handle to it.
  template <class Class, class... Args>
  hanse::remote<Class> far(Args... xs) {
    return w["a"].remote<Class>(spawn<Class>("b", std::move(xs)...));
  }

  /// Returns the value of a call that must succeed.
  template <class T>
  auto ask(hanse::call<T> call) {
    auto reply = w.ask(std::move(call));
    REQUIRE_MESSAGE(reply, (reply ? "" : to_string(reply.error())));
    return *std::move(reply);
  }

  hanse::log_sink sink() {
    return [this](hanse::log_level, std::string_view event, const hanse::log_fields& fields) {
      log += event;
      for (const auto& [name, value] : fields) log += ' ' + value;
      log += '\n';
    };
  }

  std::string log;
  hanse::test::world w{hanse::test::seed()};
  hanse::identity bank_id;
  int engines = 0;
};

} // namespace shop
