// C++ engines for tests in Python. A mirror returns typed values, or passes them on to another engine first.
#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/actors/node.hpp"
#include "hanse/actors/plugin.hpp"
#include "hanse/actors/signed.hpp"

#include <caf/typed_response_promise.hpp>

#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

namespace mirroring {

struct sample {
  std::string text;
  caf::byte_buffer data;
  std::int64_t number = 0;
  std::uint64_t count = 0;
  double real = 0;
  bool flag = false;
  std::vector<std::string> words;
  std::map<std::string, double> table;
};

template <class Inspector>
bool inspect(Inspector& f, sample& x) {
  return f.object(x).fields(f.field("text", x.text), f.field("data", x.data), f.field("number", x.number),
                            f.field("count", x.count), f.field("real", x.real), f.field("flag", x.flag),
                            f.field("words", x.words), f.field("table", x.table));
}

/// These two look the same in a body.
struct celsius {
  double degrees = 0;
};
struct kelvin {
  double degrees = 0;
};

template <class Inspector, class Temperature>
  requires std::is_same_v<Temperature, celsius> || std::is_same_v<Temperature, kelvin>
bool inspect(Inspector& f, Temperature& x) {
  return f.object(x).fields(f.field("degrees", x.degrees));
}

struct job {
  std::string text;
  std::int64_t priority = 3;
  std::string queue = "main";
  std::vector<std::int64_t> tries;
  std::optional<std::int64_t> owner;
};

template <class Inspector>
bool inspect(Inspector& f, job& x) {
  return f.object(x).fields(f.field("text", x.text), f.field("priority", x.priority).fallback(3),
                            f.field("queue", x.queue).fallback(std::string{"main"}),
                            f.field("tries", x.tries).fallback(std::vector<std::int64_t>{}), f.field("owner", x.owner));
}

/// Has the kinds of fields that `sample` lacks.
struct plan {
  job first;
  std::map<std::int64_t, std::vector<job>> later;
  std::vector<std::tuple<std::int64_t, std::tuple<std::string, double>>> points;
  std::set<std::int64_t> days;
  std::vector<std::optional<std::int64_t>> gaps;
  std::variant<std::int64_t, std::string, celsius, kelvin> reading;
};

template <class Inspector>
bool inspect(Inspector& f, plan& x) {
  return f.object(x).fields(f.field("first", x.first), f.field("later", x.later), f.field("points", x.points),
                            f.field("days", x.days), f.field("gaps", x.gaps), f.field("reading", x.reading));
}

using words = std::vector<std::string>;

} // namespace mirroring

CAF_BEGIN_TYPE_ID_BLOCK(mirror_types, caf::first_custom_type_id + 3000)
CAF_ADD_ATOM(mirror_types, mirroring, reflect_atom)
CAF_ADD_ATOM(mirror_types, mirroring, relay_atom)
CAF_ADD_ATOM(mirror_types, mirroring, who_atom)
CAF_ADD_TYPE_ID(mirror_types, (mirroring::celsius))
CAF_ADD_TYPE_ID(mirror_types, (mirroring::kelvin))
CAF_ADD_TYPE_ID(mirror_types, (mirroring::sample))
CAF_ADD_ATOM(mirror_types, mirroring, reseal_atom)
CAF_ADD_ATOM(mirror_types, mirroring, poll_atom)
CAF_ADD_TYPE_ID(mirror_types, (hanse::sealed<std::string>))
CAF_ADD_TYPE_ID(mirror_types, (hanse::certificate<hanse::answer_to<std::string>>))
CAF_ADD_ATOM(mirror_types, mirroring, copy_atom)
CAF_ADD_TYPE_ID(mirror_types, (mirroring::job))
CAF_ADD_TYPE_ID(mirror_types, (mirroring::plan))
CAF_ADD_TYPE_ID(mirror_types, (mirroring::words))
CAF_END_TYPE_ID_BLOCK(mirror_types)

namespace mirroring {

using mirror_actor = caf::typed_actor<
    caf::result<sample>(reflect_atom, sample), caf::result<sample>(relay_atom, hanse::identity, sample),
    caf::result<hanse::identity>(who_atom, hanse::identity), caf::result<job>(copy_atom, job),
    caf::result<plan>(copy_atom, plan), caf::result<std::string>(celsius), caf::result<std::string>(kelvin)>;

/// Has a keyword of C++ as a handler's name, and an alias as a type's name.
using eraser_actor =
    caf::typed_actor<caf::result<words>(caf::delete_atom, words), caf::result<caf::ok_atom>(reflect_atom, words)>;

/// The same type as that of the program's own engine `echo`.
using directory_actor = caf::typed_actor<caf::result<std::string>(std::string)>;

using sealed_text = hanse::sealed<std::string>;
using agreement = hanse::certificate<hanse::answer_to<std::string>>;
using clerk_actor = caf::typed_actor<caf::result<hanse::digest>(reflect_atom, hanse::digest),
                                     caf::result<sealed_text>(reseal_atom, sealed_text, hanse::identity),
                                     caf::result<agreement>(poll_atom, hanse::identity, hanse::identity, std::string)>;

} // namespace mirroring

HANSE_PROTOCOL(mirroring::mirror_actor, "mirror/1.0")
HANSE_PROTOCOL(mirroring::directory_actor, "directory/1.0")
HANSE_PROTOCOL(mirroring::eraser_actor, "eraser/1.0")
HANSE_PROTOCOL(mirroring::clerk_actor, "clerk/1.0")

namespace mirroring {

struct mirror_engine {
  mirror_engine(mirror_actor::pointer self, hanse::engine_context context) : self(self), context(std::move(context)) {}

  mirror_actor::behavior_type make_behavior() {
    return {
        [](reflect_atom, const sample& x) { return x; },
        [this](relay_atom, const hanse::identity& next, const sample& x) -> caf::result<sample> {
          auto promise = self->make_response_promise<sample>();
          hanse::compat::request(self, context.remote<mirror_actor>(next), std::chrono::seconds{30}, reflect_atom_v, x)
              .then([promise](const sample& back) mutable { promise.deliver(back); },
                    [promise](const caf::error& why) mutable { promise.deliver(why); });
          return promise;
        },
        [](who_atom, const hanse::identity& who) { return who; },
        [](copy_atom, const job& x) { return x; },
        [](copy_atom, const plan& x) { return x; },
        [](celsius) { return std::string{"warm"}; },
        [](kelvin) { return std::string{"cold"}; },
    };
  }

  mirror_actor::pointer self;
  hanse::engine_context context;
};

/// Returns the identity of one of its peers.
struct directory_engine {
  directory_engine(directory_actor::pointer, hanse::engine_context context) : context(std::move(context)) {}

  directory_actor::behavior_type make_behavior() {
    return {[this](const std::string& name) { return to_string(context.peers().at(name)); }};
  }

  hanse::engine_context context;
};

/// Seals a secret for somebody else, and has two directories certify their answer.
struct clerk_engine {
  clerk_engine(clerk_actor::pointer self, hanse::engine_context context) : self(self), context(std::move(context)) {}

  clerk_actor::behavior_type make_behavior() {
    return {
        [](reflect_atom, const hanse::digest& hash) { return hash; },
        [this](reseal_atom, const sealed_text& box, const hanse::identity& next) -> caf::result<sealed_text> {
          const auto secret = context.open(box, "post");
          if (!secret) return caf::make_error(caf::sec::runtime_error, to_string(secret.error()));
          return context.seal(*secret + "!", next, "post").value();
        },
        [this](poll_atom, const hanse::identity& a, const hanse::identity& b,
               const std::string& name) -> caf::result<agreement> {
          auto promise = self->make_response_promise<agreement>();
          context.certify<std::string, directory_actor>(self, hanse::signer_group::of(2, {a, b}).value(), name)
              .then([promise](const agreement& agreed) mutable { promise.deliver(agreed); },
                    [promise](const hanse::error& why) mutable {
                      promise.deliver(caf::make_error(caf::sec::runtime_error, to_string(why)));
                    });
          return promise;
        },
    };
  }

  clerk_actor::pointer self;
  hanse::engine_context context;
};

struct eraser_engine {
  explicit eraser_engine(eraser_actor::pointer) {}

  static eraser_actor::behavior_type make_behavior() {
    return {[](caf::delete_atom, const words& xs) { return words{xs.back()}; },
            [](reflect_atom, const words&) { return caf::ok_atom_v; }};
  }
};

} // namespace mirroring

enum class grade { plain, fine };
HANSE_ENUM(grade, plain, fine)

struct jar {
  grade how = grade::plain;
  std::int64_t grams = 100;
  HANSE_FIELDS(how)
  HANSE_OPTIONAL_FIELDS(grams)
};

/// A class whose arguments have names that their shapes do not tell.
struct shelf {
  static constexpr auto protocol = "shelf/1.0";

  static std::tuple<std::int64_t, std::size_t> weigh(const std::variant<std::string, jar>& x,
                                                     const std::map<std::string, std::vector<grade>>& grades) {
    return {std::get<jar>(x).grams, grades.size()};
  }
  static std::tuple<std::tuple<int, int>> pair_up(const std::array<int, 2>& xs, std::optional<int> more,
                                                  hanse::nullable<grade> how, const std::vector<std::uint8_t>& rest) {
    return {{xs[1] + more.value_or(0), how ? *rest.begin() : 0}};
  }
  HANSE_METHODS(weigh, pair_up)
};

enum class stage { open, on_hold };
HANSE_ENUM(stage, open, on_hold)
HANSE_ENUM_TEXTS(stage, "open", "on hold")

struct crate {
  jar top;
  std::optional<std::string> label = {};
  stage now = stage::on_hold;
  hanse::unknown_fields unknown = {};
  HANSE_FIELDS(top)
  HANSE_OPTIONAL_FIELDS(label, now, unknown)
};

struct notary {
  static constexpr auto protocol = "notary/1.0";

  hanse::signed_value<crate> witness(const crate& x) const { return context.sign(x, "customs"); }
  HANSE_METHODS(witness)

  hanse::engine_context context;
};

HANSE_PLUGIN(caf::id_block::mirror_types, [](hanse::engine_registry& registry) -> hanse::expected<hanse::unit> {
  HANSE_CHECK((registry.add<mirroring::directory_actor, mirroring::directory_engine>("directory")));
  HANSE_CHECK(registry.add<shelf>("shelf"));
  HANSE_CHECK(registry.add<notary>("notary"));
  HANSE_CHECK((registry.add<mirroring::eraser_actor, mirroring::eraser_engine>("eraser")));
  HANSE_CHECK((registry.add<mirroring::clerk_actor, mirroring::clerk_engine>("clerk")));
  return registry.add<mirroring::mirror_actor, mirroring::mirror_engine>("mirror");
})
