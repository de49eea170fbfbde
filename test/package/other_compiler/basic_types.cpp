// Sends a field of each basic type from one node to another, and refers to the templates that the libraries
// instantiate.
#include <hanse/hanse.hpp>

#include <iostream>

namespace basic {

enum class colour : char { red = 'r' };

template <class Inspector>
bool inspect(Inspector& f, colour& x) {
  return f.apply([&x] { return static_cast<char>(x); }, [&x](char letter) { x = static_cast<colour>(letter); });
}

struct fields {
  bool truth = false;
  char letter = 0;
  signed char tiny = 0;
  unsigned char unsigned_tiny = 0;
  wchar_t wide = 0;
  char8_t utf8 = 0;
  char16_t utf16 = 0;
  char32_t utf32 = 0;
  short small = 0;
  unsigned short unsigned_small = 0;
  int usual = 0;
  unsigned unsigned_usual = 0;
  long large = 0;
  unsigned long unsigned_large = 0;
  long long largest = 0;
  unsigned long long unsigned_largest = 0;
  float single = 0;
  double twice = 0;
  std::byte byte = {};
  colour choice = {};
  std::string text = {};
  std::vector<char> letters = {};
  std::vector<std::byte> data = {};
  std::optional<char> maybe = {};
  hanse::identity who = {};
  hanse::digest hash = {};

  bool operator==(const fields&) const = default;
};

template <class Inspector>
bool inspect(Inspector& f, fields& x) {
  const auto apply = [&f, &x](auto&... each) { return f.object(x).fields(f.field("field", each)...); };
  return apply(x.truth, x.letter, x.tiny, x.unsigned_tiny, x.wide, x.utf8, x.utf16, x.utf32, x.small, x.unsigned_small,
               x.usual, x.unsigned_usual, x.large, x.unsigned_large, x.largest, x.unsigned_largest, x.single, x.twice,
               x.byte, x.choice, x.text, x.letters, x.data, x.maybe, x.who, x.hash);
}

} // namespace basic

CAF_BEGIN_TYPE_ID_BLOCK(basic, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(basic, (basic::fields))
CAF_END_TYPE_ID_BLOCK(basic)

using mirror_actor = caf::typed_actor<caf::result<basic::fields>(basic::fields)>;
HANSE_PROTOCOL(mirror_actor, "mirror/1.0")

struct mirror {
  explicit mirror(mirror_actor::pointer) {}
  mirror_actor::behavior_type make_behavior() {
    return {[](basic::fields x) { return x; }};
  }
};

/// Nobody calls this function. It only has to link.
template <class Domain>
void use_all_of(const Domain& d, const hanse::eris_capability& content) {
  const auto topic = d.template topic<mirror_actor>("");
  static_cast<void>(std::tuple{d.id(), d.name(), d.ticket(), d.async(nullptr), d.members(), d.await_members(1),
                               d.leave(), d.set("", ""), d.erase(""), d.get(""), d.await_value(""), d.keys(),
                               d.watch("", {}), d.put({}), d.get(content), d.put_file(""), d.get_file(content, "")});
  static_cast<void>(std::tuple{topic.id(), topic.keep(), topic.keep(hanse::topic_retention{}),
                               topic.publish(basic::fields{}), topic.subscribe(mirror_actor{})});
}
template void use_all_of(const hanse::domain_handle&, const hanse::eris_capability&);
template void use_all_of(const hanse::async_domain&, const hanse::eris_capability&);

hanse::expected<hanse::unit> run(caf::actor_system& system) {
  const auto memory = hanse::make_mem_network();
  HANSE_TRY(const auto here, hanse::node::start(system, {.listen = {"mem://here"}, .memory = memory}));
  HANSE_TRY(const auto there, hanse::node::start(system, {.listen = {"mem://there"}, .memory = memory}));
  HANSE_TRY(const auto engine, (there->spawn_engine<mirror_actor, mirror>({})));
  HANSE_CHECK(here->add(there->ticket()));
  HANSE_CHECK(there->add(here->ticket()));
  // clang-format off
  const basic::fields sent{true, '\xc3', -1, 200, L'w', u8'8', u'6', U'2', -2, 2, -3, 3, -4, 4, -5, 5, 0.5F, 0.25,
                           std::byte{6}, basic::colour::red, "text", {'a', '\xc3'}, {std::byte{7}}, 'm', engine.id, {}};
  // clang-format on
  hanse::expected<hanse::unit> result = hanse::error{hanse::errc::bad_value, "the fields have changed"};
  caf::scoped_actor self{system};
  hanse::compat::request(self.ptr(), here->remote<mirror_actor>(engine.id), std::chrono::seconds{60}, sent)
      .receive(
          [&](const basic::fields& got) {
            if (got == sent) result = hanse::ok();
          },
          [&](const caf::error& why) { result = hanse::error{hanse::errc::bad_value, to_string(why)}; });
  for (const int written : {-61, 195}) HANSE_CHECK(hanse::decode_body<char>(*hanse::encode_body(written)));
  // CAF 0.18 does not align a message's values for this type, so it is no field.
  HANSE_CHECK(hanse::decode_body<long double>(*hanse::encode_body(0.125L)));
  return result;
}

int main() {
  hanse::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::basic>();
  caf::actor_system_config config;
  caf::actor_system system{config};
  const auto done = run(system);
  std::cout << (done ? "all fields have arrived" : to_string(done.error())) << '\n';
  return done ? 0 : 1;
}
