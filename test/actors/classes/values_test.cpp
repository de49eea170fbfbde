// Structs and enums that list their fields: their bytes, their names and their descriptions.
#include "actors/classes/shop.hpp"

#include "hanse/actors/engine/bodies/description.hpp"
#include "hanse/actors/engine/engine_registry.hpp"

#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>

namespace shop::values {

enum class grade { plain, fine = 5 };
HANSE_ENUM(grade, plain, fine)

struct gift {
  std::optional<std::string> value;
  HANSE_FIELDS(value)
  friend bool operator==(const gift&, const gift&) = default;
};

struct parcel {
  grade how = grade::plain;
  std::variant<gift, lot> content;
  std::vector<parcel> inner;
  hanse::unknown_fields unknown;
  HANSE_FIELDS(how, content, inner, unknown)
  friend bool operator==(const parcel&, const parcel&) = default;
};

template <class T>
struct crate {
  T content;
  HANSE_FIELDS(content)
};

enum class status { fine = 200, missing = 404 };
HANSE_ENUM(status, fine, missing)

struct page {
  status code;
  std::string text;
  HANSE_FIELDS(code, text)
};

struct term;
struct sum {
  std::vector<term> terms;
  HANSE_FIELDS(terms)
};
struct term {
  std::variant<std::int64_t, sum> default_;
  HANSE_FIELDS(default_)
};

struct eraser {
  static constexpr auto protocol = "eraser/1.0";
  page delete_(term);
  HANSE_METHODS(delete_)
};

namespace {
struct hidden {
  int number = 0;
  HANSE_FIELDS(number)
};
} // namespace

struct desk {
  static constexpr auto protocol = "desk/1.0";
  struct parameters {
    grade how = grade::plain;
    std::uint32_t days = 7;
    HANSE_OPTIONAL_FIELDS(how, days)
  };
  explicit desk(const parameters& given) : given(given) {}
  std::vector<parcel> echo(std::vector<parcel> xs) const { return xs; }
  parameters settings() const { return given; }
  HANSE_METHODS(echo, settings)

  parameters given;
};

const parcel example{grade::fine, lot{"tea", 2}, {{grade::plain, gift{"card"}, {}, {}}}, {}};

template <class T>
hanse::expected<T> read_as(const auto& written) {
  HANSE_TRY(auto read, hanse::decode_body<T>(*hanse::encode_body(written)));
  return std::get<0>(std::move(read));
}

TEST_CASE_FIXTURE(three_nodes, "structs, enums, variants and containers travel without a type id") {
  CHECK(ask(far<desk>(desk::parameters{}).echo({example})) == std::vector{example});
}

TEST_CASE("only an optional field may be absent, and a writer sends it even if it has its default") {
  CHECK(*hanse::read_parameters<lot>(R"({"product": "tea"})") == lot{"tea", 1});
  CHECK(*read_as<lot>(std::tuple{std::string{"tea"}}) == lot{"tea", 1});
  CHECK(hanse::read_parameters<lot>(R"({"count": 2})").error().detail.contains("product"));
  CHECK(*hanse::encode_body(lot{"tea", 1}) == *hanse::encode_body(std::tuple{std::string{"tea"}, 1}));
}

TEST_CASE("an enum is read from its number or its name, and from nothing else") {
  CHECK(*read_as<grade>(5) == grade::fine);
  CHECK(*read_as<grade>(std::string{"fine"}) == grade::fine);
  CHECK_FALSE(read_as<grade>(4));
  CHECK_FALSE(read_as<grade>(std::string{"coarse"}));
}

TEST_CASE("CAF's own inspectors take these types") {
  caf::byte_buffer buffer;
  REQUIRE(caf::binary_serializer{nullptr, buffer}.apply(example));
  parcel read;
  REQUIRE(caf::binary_deserializer{nullptr, buffer}.apply(read));
  CHECK(read == example);
  CHECK(caf::deep_to_string(grade::fine).contains("fine"));
}

TEST_CASE("a type has the name that a block would give it, with each compiler") {
  using hanse::internal::name_of;
  CHECK(name_of<lot>() == "shop::lot");
  CHECK(name_of<hidden>() == "shop::values::hidden");
  CHECK(name_of<crate<long>>() == "shop::values::crate<int64_t>");
  CHECK(name_of<std::map<std::string, std::vector<lot>>>() == "std::map<std::string, std::vector<shop::lot>>");
  CHECK(name_of<std::array<unsigned, 3>>() == "std::array<uint32_t, 3>");
  CHECK(name_of<hanse::nullable<grade>>() == "hanse::nullable<shop::values::grade>");
  CHECK(name_of<hanse::bytes>() == "caf::byte_buffer");
}

TEST_CASE_FIXTURE(three_nodes, "the description of a class has its methods, fields and defaults") {
  const auto text = hanse::internal::describe_handlers(hanse::handlers_of<stock>(), &w.actors());
  CHECK(text.contains(R"x("text":"(\"reserve\", shop::lot{product: text, count?: int64}) -> (bool)")x"));
  CHECK(text.contains(R"("fallback":1)"));
}

TEST_CASE_FIXTURE(three_nodes, "structs may contain each other, and a name drops its final underscore") {
  const auto read = read_as<term>(term{sum{{term{7}}}});
  CHECK(std::get<std::int64_t>(std::get<sum>(read->default_).terms.at(0).default_) == 7);
  const auto text = hanse::internal::describe_handlers(hanse::handlers_of<eraser>(), &w.actors());
  CHECK(text.contains(R"((\"delete\", shop::values::term{default: )"));
  CHECK(text.contains("page{code: int32, text: text}"));
}

TEST_CASE_FIXTURE(three_nodes, "a registry passes a class its parameters, and refuses a misspelt one") {
  hanse::engine_registry registry;
  REQUIRE(registry.add<desk>("desk"));
  const auto id = registry.spawn(w["b"], "desk", {}, R"({"how": "fine"})");
  REQUIRE(id);
  const auto given = ask(w["a"].remote<desk>(*id).settings());
  CHECK(given.how == grade::fine);
  CHECK(given.days == 7);
  CHECK(registry.spawn(w["b"], "desk", {}, R"({"dais": 3})").error().detail.contains("dais"));
}

} // namespace shop::values
