// Three versions of a C++ engine that takes lots and passes them on, for evolution_test.py and origins_test.py.
#include "hanse/actors/hanse.hpp"
#include "hanse/actors/plugin.hpp"

namespace stations {

template <int Version>
struct basic_crate {
  std::int64_t grams = 0;
  std::string seal = "none"; ///< since version 2
  hanse::unknown_fields unknown;
};

template <class Inspector, int Version>
bool inspect(Inspector& f, basic_crate<Version>& x) {
  if constexpr (Version < 2)
    return f.object(x).fields(f.field("grams", x.grams), f.field("unknown", x.unknown));
  else
    return f.object(x).fields(f.field("grams", x.grams), f.field("unknown", x.unknown),
                              f.field("seal", x.seal).fallback(std::string{"none"}));
}

/// Version 0 is version 1 without a member for unknown fields.
template <int Version>
struct basic_lot {
  std::string product;
  std::int64_t hops = 0;
  std::vector<basic_crate<Version>> crates;
  std::optional<std::string> note;
  std::string allergens;              ///< since version 2
  std::optional<std::int64_t> frozen; ///< since version 3
  hanse::unknown_fields unknown;
};

template <class Inspector, int Version>
bool inspect(Inspector& f, basic_lot<Version>& x) {
  const auto with = [&](auto... more) {
    return f.object(x).fields(f.field("product", x.product), f.field("hops", x.hops).fallback(0),
                              f.field("crates", x.crates), f.field("note", x.note), std::move(more)...);
  };
  if constexpr (Version == 0)
    return with();
  else if constexpr (Version == 1)
    return with(f.field("unknown", x.unknown));
  else if constexpr (Version == 2)
    return with(f.field("allergens", x.allergens).fallback(std::string{}), f.field("unknown", x.unknown));
  else
    return with(f.field("allergens", x.allergens).fallback(std::string{}), f.field("frozen", x.frozen),
                f.field("unknown", x.unknown));
}

} // namespace stations

// Each version has the same name in a namespace of its own, as it would have in a program of its own.
namespace v0 {
using lot = stations::basic_lot<0>;
}
namespace v1 {
using lot = stations::basic_lot<1>;
}
namespace v2 {
using lot = stations::basic_lot<2>;
}
namespace v3 {
using lot = stations::basic_lot<3>;
}

CAF_BEGIN_TYPE_ID_BLOCK(station_types, caf::first_custom_type_id + 3200)
CAF_ADD_TYPE_ID(station_types, (v0::lot))
CAF_ADD_TYPE_ID(station_types, (v1::lot))
CAF_ADD_TYPE_ID(station_types, (v2::lot))
CAF_ADD_TYPE_ID(station_types, (v3::lot))
CAF_ADD_ATOM(station_types, stations, take_atom)
CAF_ADD_ATOM(station_types, stations, give_atom)
CAF_ADD_ATOM(station_types, stations, ship_atom)
CAF_ADD_ATOM(station_types, stations, announce_atom)
CAF_ADD_ATOM(station_types, stations, who_atom)
CAF_END_TYPE_ID_BLOCK(station_types)

namespace stations {

template <int Version>
using station_actor =
    caf::typed_actor<caf::result<void>(take_atom, basic_lot<Version>), caf::result<basic_lot<Version>>(give_atom),
                     caf::result<void>(ship_atom, hanse::identity), caf::result<void>(announce_atom, std::string)>;

using porter_actor = caf::typed_actor<caf::result<void>(who_atom, std::string), caf::result<std::string>(give_atom)>;

} // namespace stations

HANSE_PROTOCOL(stations::station_actor<0>, "station/1.0")
HANSE_PROTOCOL(stations::station_actor<1>, "station/1.0")
HANSE_PROTOCOL(stations::station_actor<2>, "station/1.0")
HANSE_PROTOCOL(stations::station_actor<3>, "station/1.0")
HANSE_PROTOCOL(stations::porter_actor, "porter/1.0")

namespace stations {

struct topic_parameter {
  std::string topic;
};

template <class Inspector>
bool inspect(Inspector& f, topic_parameter& x) {
  return f.object(x).fields(f.field("topic", x.topic));
}

/// Stores the last lot, and takes lots also from a topic of the domain "food".
template <int Version>
struct station {
  using actor = station_actor<Version>;
  using lot = basic_lot<Version>;
  using parameters = topic_parameter;

  station(typename actor::pointer self, hanse::durable_context context, const topic_parameter& own)
      : self(self), context(std::move(context)) {
    this->context.domain(self, "food").then([this, own](const hanse::async_domain& found) {
      food = found;
      food->template topic<actor>(own.topic).subscribe(caf::actor_cast<actor>(this->self), {.history = 1});
    });
  }

  typename actor::behavior_type make_behavior() {
    return {
        [this](take_atom, lot taken) {
          ++taken.hops;
          context.store().put("lot", taken);
        },
        [this](give_atom) { return stored(); },
        [this](ship_atom, const hanse::identity& next) {
          hanse::compat::send(self, context.template remote<actor>(next), take_atom_v, stored());
        },
        [this](announce_atom, const std::string& topic) {
          food->template topic<actor>(topic).publish(take_atom_v, stored());
        },
    };
  }

  lot stored() const { return context.store().get("lot", lot{}); }

  typename actor::pointer self;
  hanse::durable_context context;
  std::optional<hanse::async_domain> food;
};

/// Notes what it learns about each sender of a call or of an event in the topic "door".
template <class Context>
struct porter {
  porter(porter_actor::pointer self, Context context) : self(self), context(std::move(context)) {
    this->context.domain(self, "food").then([self](const hanse::async_domain& food) {
      food.topic<porter_actor>("door").subscribe(caf::actor_cast<porter_actor>(self), {.history = 1});
    });
  }

  porter_actor::behavior_type make_behavior() {
    return {
        [this](who_atom, const std::string& domain) {
          const auto who = hanse::caller(self);
          const auto member = context.member_of(who, domain);
          last = to_string(who.node) + ' ' +
                 (member ? member->name + ' ' + std::to_string(member->level) : std::string{to_string(member.code())});
        },
        [this](give_atom) { return last; },
    };
  }

  porter_actor::pointer self;
  Context context;
  std::string last;
};

template <int Version>
hanse::expected<hanse::unit> add_station(hanse::engine_registry& registry) {
  return registry.add<station_actor<Version>, station<Version>>("station" + std::to_string(Version));
}

} // namespace stations

HANSE_PLUGIN(caf::id_block::station_types, [](hanse::engine_registry& registry) -> hanse::expected<hanse::unit> {
  using namespace stations;
  HANSE_CHECK(add_station<0>(registry));
  HANSE_CHECK(add_station<1>(registry));
  HANSE_CHECK(add_station<2>(registry));
  HANSE_CHECK(add_station<3>(registry));
  HANSE_CHECK((registry.add<porter_actor, porter<hanse::engine_context>>("porter")));
  return registry.add<porter_actor, porter<hanse::durable_context>>("durable_porter");
})
