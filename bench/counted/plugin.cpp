// The engines of counts.py. A driver repeats one kind of work at the other engines, one unit at a time.
#include <hanse/hanse.hpp>

#include <hanse/actors/plugin.hpp>

#include <caf/typed_response_promise.hpp>

CAF_BEGIN_TYPE_ID_BLOCK(counted_types, caf::first_custom_type_id + 3100)
CAF_ADD_ATOM(counted_types, counted, drive_atom)
CAF_ADD_ATOM(counted_types, counted, count_atom)
CAF_ADD_ATOM(counted_types, counted, note_atom)
CAF_ADD_ATOM(counted_types, counted, order_atom)
CAF_ADD_ATOM(counted_types, counted, settle_atom)
CAF_END_TYPE_ID_BLOCK(counted_types)

namespace counted {

using counter_actor = caf::typed_actor<caf::result<std::uint64_t>(count_atom, std::string key),
                                       caf::result<void>(note_atom, std::string key)>;
using shop_actor = counter_actor::extend<caf::result<void>(order_atom, std::string key)>;
using driver_actor =
    caf::typed_actor<caf::result<void>(drive_atom, std::string work, std::string to, std::uint64_t units)>;

} // namespace counted

HANSE_PROTOCOL(counted::counter_actor, "counter/1.0")
HANSE_PROTOCOL(counted::shop_actor, "counter/1.0")
HANSE_PROTOCOL(counted::driver_actor, "driver/1.0")

namespace counted {

constexpr std::uint64_t messages_per_burst = 100; ///< a call follows each burst, so that the receiver keeps up

struct counter {
  explicit counter(counter_actor::pointer) {}

  counter_actor::behavior_type make_behavior() {
    return {[this](count_atom, const std::string&) { return ++count; },
            [this](note_atom, const std::string&) { ++count; }};
  }

  std::uint64_t count = 0;
};

struct tally {
  std::uint64_t count = 0;
  hanse::promise<> caller;

  friend bool inspect(auto& f, tally& x) {
    return f.object(x).fields(f.field("count", x.count), f.field("caller", x.caller));
  }
};

/// An order asks two other objects, and then answers.
struct shop {
  shop(shop_actor::pointer, const hanse::durable_context& context) : id(context.self()) {}

  shop_actor::behavior_type make_behavior() const {
    using number = hanse::expected<std::uint64_t>;
    return hanse::object_behavior<shop_actor>(
        [](hanse::object<tally>& o, count_atom) { return ++o->count; },
        [](hanse::object<tally>& o, note_atom) { ++o->count; },
        [this](hanse::object<tally>& o, order_atom) {
          o->caller = o.answer_later();
          o.all(o.ask<shop_actor>(id, count_atom_v, "stock"), o.ask<shop_actor>(id, count_atom_v, "till"))
              .then(settle_atom_v);
        },
        [](hanse::object<tally>& o, settle_atom, const number& stock, const number& till) {
          if (stock && till)
            o->caller.send();
          else
            o->caller.fail(stock ? till.error() : stock.error());
          o.done();
        });
  }

  hanse::identity id;
};

struct driver {
  driver(driver_actor::pointer self, hanse::engine_context context) : self(self), context(std::move(context)) {}

  driver_actor::behavior_type make_behavior() {
    return {[this](drive_atom, const std::string& kind, const std::string& to, std::uint64_t units) {
      work = kind;
      left = units;
      const bool is_reliable = work != "message" && work != "call";
      target = context.remote<shop_actor>(hanse::identity::parse(to).value(), {.reliable = is_reliable});
      done = self->make_response_promise<void>();
      go_on();
      return done;
    }};
  }

  void go_on() {
    if (left == 0) return done.deliver();
    const auto key = std::to_string(left--);
    const auto fail = [this](const caf::error& why) { done.deliver(why); };
    for (; work == "message" && left % messages_per_burst != 0; --left)
      hanse::compat::send(self, target, note_atom_v, key);
    if (work == "order")
      hanse::compat::request(self, target, caf::infinite, order_atom_v, key).then([this] { go_on(); }, fail);
    else
      hanse::compat::request(self, target, caf::infinite, count_atom_v, key)
          .then([this](std::uint64_t) { go_on(); }, fail);
  }

  driver_actor::pointer self;
  hanse::engine_context context;
  std::string work;
  std::uint64_t left = 0;
  shop_actor target;
  caf::typed_response_promise<void> done;
};

#ifdef HANSE_METHODS // the build that counts.py compares with may have no classes
struct class_counter {
  static constexpr auto protocol = "counter/1.0";
  std::uint64_t count(const std::string&) { return ++calls; }
  HANSE_METHODS(count)

  std::uint64_t calls = 0;
};

struct task_counter {
  hanse::task<std::uint64_t> count(const std::string&) { co_return ++calls; }

  std::uint64_t calls = 0;
};

struct class_driver {
  static constexpr auto protocol = "driver/1.0";
  hanse::task<hanse::expected<hanse::unit>> drive(std::string, std::string to, std::uint64_t units) const {
    const auto target = context.remote<class_counter>(hanse::identity::parse(to).value(), {.reliable = false});
    while (units != 0) HANSE_CO_CHECK(co_await target.count(std::to_string(units--)));
    co_return hanse::ok();
  }
  HANSE_METHODS(drive)

  hanse::engine_context context;
};
#endif

hanse::expected<hanse::unit> add_all(hanse::engine_registry& registry) {
#ifdef HANSE_METHODS
  HANSE_CHECK(registry.add<class_counter>("class_counter"));
  HANSE_CHECK((registry.add<class_counter, task_counter>("task_counter")));
  HANSE_CHECK(registry.add<class_driver>("class_driver"));
#endif
  HANSE_CHECK((registry.add<counter_actor, counter>("plain_counter")));
  HANSE_CHECK((registry.add<shop_actor, shop>("shop")));
  return registry.add<driver_actor, driver>("driver");
}

} // namespace counted

HANSE_PLUGIN(caf::id_block::counted_types, counted::add_all)
