// Bodies: every inspectable type travels, and what does not fit the interface is refused with a typed error.
#include "actors/calculator.hpp"

#include "hanse/actors/engine/body.hpp"
#include "hanse/crypto/random.hpp"

#include <doctest/doctest.h>

#include <locale>
#include <map>
#include <optional>
#include <set>

namespace body_test {

using namespace hanse;

namespace {

struct sample {
  std::int8_t small = -5;
  std::uint64_t large = UINT64_MAX;
  double real = 0.25;
  std::string text = "grüße";
  std::optional<std::int32_t> absent;
  std::optional<std::int32_t> present = 7;
  std::vector<std::string> list{"a", "b"};
  std::map<std::string, std::int32_t> map{{"x", 1}, {"y", 2}};
  std::vector<std::byte> bytes{std::byte{1}, std::byte{2}};
  std::vector<bool> bits{true, false, true};
  std::tuple<std::int32_t, std::string> pair{1, "one"};
  friend bool operator==(const sample&, const sample&) = default;
};

template <class Inspector>
bool inspect(Inspector& f, sample& x) {
  return f.object(x).fields(f.field("small", x.small), f.field("large", x.large), f.field("real", x.real),
                            f.field("text", x.text), f.field("absent", x.absent), f.field("present", x.present),
                            f.field("list", x.list), f.field("map", x.map), f.field("bytes", x.bytes),
                            f.field("bits", x.bits), f.field("pair", x.pair));
}

template <class... Ts>
errc refusal(byte_view body) {
  return decode_body<Ts...>(body).code();
}

} // namespace

TEST_CASE("a struct with every kind of field is the same after encoding and decoding") {
  sample before;
  before.small = 100;
  auto body = encode_body(before);
  REQUIRE(body);
  auto after = decode_body<sample>(*body);
  REQUIRE_MESSAGE(after, to_string(after.error()));
  CHECK(std::get<0>(*after) == before);
}

TEST_CASE("an atom is encoded as its short name") {
  auto body = encode_body(calc::add_atom_v, std::int32_t{3}, std::int32_t{4});
  REQUIRE(body);
  CHECK(to_hex(*body) == "93a36164640304"); // [ "add", 3, 4 ]
  CHECK(decode_body<calc::add_atom, std::int32_t, std::int32_t>(*body));
  CHECK(refusal<calc::note_atom, std::int32_t, std::int32_t>(*body) == errc::schema_mismatch);
}

TEST_CASE("the name of an atom has at most 256 bytes") {
  CHECK(refusal<calc::add_atom>(*encode_body(std::string(256, 'x'))) == errc::schema_mismatch);
  CHECK(refusal<calc::add_atom>(*encode_body(std::string(257, 'x'))) == errc::too_long);
}

TEST_CASE("a body that does not fit the arguments is refused") {
  auto body = encode_body(std::int32_t{300}, std::string{"x"});
  REQUIRE(body);
  CHECK(refusal<std::int32_t>(*body) != errc::none);
  CHECK(refusal<std::int32_t, std::string, std::string>(*body) != errc::none);
  CHECK(refusal<std::int8_t, std::string>(*body) == errc::bad_value); // 300 does not fit
  CHECK(refusal<std::string, std::string>(*body) == errc::bad_type);
  for (std::size_t size = 0; size < body->size(); ++size)
    CHECK(refusal<std::int32_t, std::string>(byte_view{*body}.first(size)) != errc::none);
  auto longer = *body;
  longer.push_back(std::byte{0});
  CHECK(refusal<std::int32_t, std::string>(longer) == errc::trailing_bytes);
}

TEST_CASE("a list that announces too many elements allocates no memory for them") {
  auto bomb = from_hex("91ddffffffff"); // [ array32 of 2^32 - 1 ]
  REQUIRE(bomb);
  CHECK(refusal<std::vector<std::string>>(*bomb) != errc::none);
}

TEST_CASE("an identity is encoded as bytes, and decoded from bytes or text") {
  seeded_random random{1};
  auto id = key_pair::generate(random).identity();
  auto body = encode_body(id);
  REQUIRE(body);
  auto from_bytes = decode_body<identity>(*body);
  REQUIRE(from_bytes);
  CHECK(std::get<0>(*from_bytes) == id);
  auto text = encode_body(to_string(id));
  REQUIRE(text);
  auto from_text = decode_body<identity>(*text);
  REQUIRE(from_text);
  CHECK(std::get<0>(*from_text) == id);
  auto wrong = encode_body(std::string{"hk1nonsense"});
  REQUIRE(wrong);
  CHECK(refusal<identity>(*wrong) != errc::none);
}

TEST_CASE("bytes are always encoded as binary data, and lists of small numbers never are") {
  const std::vector<std::uint8_t> raw{1, 2};
  const std::set<std::uint8_t> numbers{1, 2};
  CHECK(to_hex(*encode_body(raw, std::optional<bytes>{bytes{}})) == "92c4020102"
                                                                    "91c400");
  CHECK(to_hex(*encode_body(numbers)) == "91920102");
  CHECK(to_hex(*encode_message(caf::make_message(caf::byte_buffer{}))) == "91c400");
}

TEST_CASE("encoding a handle outside of a node fails with an explanation") {
  auto refused = encode_body(caf::strong_actor_ptr{});
  CHECK(refused.code() == errc::schema_mismatch);
  CHECK(refused.error().detail.find("through the handle of an engine") != std::string::npos);
}

TEST_CASE("sending a body over the limit fails at the sender") {
  CHECK(encode_body(std::vector<std::byte>(message_size_max + 1)).code() == errc::too_long);
}

TEST_CASE("the program's locale changes no number in a body") {
  struct commas : std::numpunct<char> {
    char do_decimal_point() const override { return ','; }
    char do_thousands_sep() const override { return '.'; }
    std::string do_grouping() const override { return "\3"; }
  };
  const auto plain = encode_body(1234.5L, 1234.5).value();
  const auto before = std::locale::global(std::locale{std::locale::classic(), new commas});
  const auto local = encode_body(1234.5L, 1234.5);
  const auto read = decode_body<long double, double>(plain);
  std::locale::global(before);
  CHECK(local.value() == plain);
  CHECK(read.value() == std::tuple{1234.5L, 1234.5});
}

namespace {

/// A field that is optional and also has a fallback, once as a member and once behind a getter and a setter.
template <bool HasRow>
struct seat {
  std::optional<std::int32_t> row, place;

  friend bool inspect(auto& f, seat& x) {
    const auto fallback = HasRow ? std::optional<std::int32_t>{5} : std::nullopt;
    const auto get = [&x] { return x.place; };
    const auto set = [&x](std::optional<std::int32_t> place) { x.place = place; };
    return f.object(x).fields(f.field("row", x.row).fallback(fallback), f.field("place", get, set).fallback(fallback));
  }
  friend bool operator==(const seat&, const seat&) = default;
};

template <class T>
bool arrives_unchanged(const T& x) {
  return std::get<0>(decode_body<T>(encode_body(x).value()).value()) == x;
}

} // namespace

TEST_CASE("an optional field with a fallback arrives unchanged, or is refused at the sender") {
  CHECK(arrives_unchanged(seat<false>{7, 8}));
  CHECK(arrives_unchanged(seat<false>{}));
  CHECK(arrives_unchanged(seat<true>{7, 8}));
  CHECK(arrives_unchanged(seat<true>{5, 5}));
  CHECK(encode_body(seat<true>{7, 8}).value() == encode_body(std::pair{7, 8}).value());
  for (const auto& empty : {seat<true>{{}, 8}, seat<true>{7, {}}}) {
    const auto refused = encode_body(empty);
    REQUIRE(refused.code() == errc::schema_mismatch);
    CHECK(refused.error().detail.contains("is empty, and would arrive as its fallback"));
  }
}

} // namespace body_test
