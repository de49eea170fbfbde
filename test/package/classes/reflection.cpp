// Classes that list nothing. Only GCC can compile this program. It exits with 1 at the first check that fails.
#ifdef HANSE_REFLECTION // the linter is built on Clang
#include <hanse/test/world.hpp>

#include <print>

namespace shop {

// [engine]
struct lot {
  std::string product;
  std::int64_t count = 1;
};

class stock {
public:
  static constexpr auto protocol = "stock/1.0";
  void reserve(const lot& wanted) { reserved_[wanted.product] += wanted.count; }
  std::int64_t level(const std::string& product) { return reserved_[product]; }

private:
  std::map<std::string, std::int64_t> reserved_;
};
// [engine]

enum class grade { plain, fine = 5 };

struct gift {
  std::string note;
  bool operator==(const gift&) const = default;
};

struct parcel {
  grade how = grade::plain;
  std::variant<gift, std::string> content;
  std::int32_t days = 7;
  HANSE_OPTIONAL_FIELDS(days)
  bool operator==(const parcel&) const = default;
};

/// Its own `inspect` wins over reflection.
struct secret {
  int shown = 0, hidden = 0;
  friend bool inspect(auto& f, secret& x) { return f.object(x).fields(f.field("shown", x.shown)); }
};

struct post {
  static constexpr auto protocol = "post/1.0";
  std::vector<parcel> deliver(parcel first, secret second);
};

struct slow_post {
  hanse::task<std::vector<parcel>> deliver(parcel first, secret second) {
    co_await hanse::sleep_for(std::chrono::seconds{1});
    first.days = second.shown + second.hidden;
    co_return std::vector{first};
  }
};

struct order {
  hanse::promise<std::int64_t> caller;
};

class orders {
public:
  static constexpr auto protocol = "orders/1.0";
  explicit orders(hanse::identity stock_id) : stock_(stock_id) {}

  hanse::promise<std::int64_t> place(hanse::object<order>& o, std::string product) {
    ask_stock(o, product);
    return o->caller = o.answer_later<std::int64_t>();
  }

private:
  void ask_stock(hanse::object<order>& o, const std::string& product) {
    o.ask<&stock::level>(stock_, product).then<&orders::settle>();
  }
  void settle(hanse::object<order>& o, hanse::expected<std::int64_t> level) { o->caller.send(*level); }

  hanse::identity stock_;
};

void classes_need_no_lists(hanse::test::world& w) {
  auto& here = w.start("here");
  auto& there = w.start("there");
  const auto stock_id = there.spawn_engine<stock>({})->id;
  w.expect(w.ask(here.remote<stock>(stock_id).reserve({"tea", 3})).has_value(), "a struct is an argument");
  w.expect(*w.ask(here.remote<stock>(stock_id).level("tea")) == 3, "a method answers");

  const auto post_office = here.remote<post>(there.spawn_engine<post, slow_post>({})->id);
  const auto delivered = w.ask(post_office.deliver({grade::fine, gift{"card"}}, {1, 10}));
  w.expect(*delivered == std::vector<parcel>{{grade::fine, gift{"card"}, 1}}, "enums, variants and containers travel");

  const auto shop = here.remote<orders>(there.spawn_engine<orders>({.key = w.key("orders")}, stock_id)->id);
  w.expect(*w.ask(shop.place("first", "tea")) == 3, "a private method is a continuation");

  w.expect(hanse::handlers_of<post>()[0].parameters == "first, second", "the parameters have their names");
  w.expect(hanse::handlers_of<orders>()[0].parameters == "key, product", "an object's first parameter is its key");
  w.expect(hanse::handlers_of<stock>().size() == 2, "only public methods are handlers");
  const auto shorter =
      hanse::encode_body(std::tuple{grade::fine, std::tuple{std::string{"std::string"}, std::string{}}});
  w.expect(std::get<0>(*hanse::decode_body<parcel>(*shorter)).days == 7,
           "a field that is listed as optional may be absent");
  w.expect(!hanse::decode_body<lot>(*hanse::encode_body(std::tuple{std::string{"tea"}})),
           "no other field may be absent");
}

} // namespace shop

int main() {
  if (hanse::test::search(shop::classes_need_no_lists, {.seeds = 1}) != 0) return 1;
  std::println("classes need no lists");
}
#endif
