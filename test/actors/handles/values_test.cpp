// Bodies that do not name their handler, and values that cannot travel.
#include "actors/handles/subject.hpp"

#include "hanse/hanse.hpp"

namespace handles_test {
namespace {

using saver_actor = caf::typed_actor<caf::result<std::string>(shop::deposit)>;
using spender_actor = caf::typed_actor<caf::result<std::string>(shop::withdrawal)>;
using mirror_actor = caf::typed_actor<caf::result<caf::message>(shop::echo_atom, caf::message)>;
using private_actor = caf::typed_actor<caf::result<void>(shop::local_only), caf::result<void>(bool)>;

bytes named(std::string_view handler, const bytes& arguments) {
  msgpack_writer out;
  out.array(2);
  out.blob(as_byte_view("h:" + std::string{handler}));
  out.raw(arguments);
  return std::move(out).take();
}

} // namespace
} // namespace handles_test

HANSE_PROTOCOL(handles_test::saver_actor, "subject/1.0")
HANSE_PROTOCOL(handles_test::spender_actor, "subject/1.0")
HANSE_PROTOCOL(handles_test::mirror_actor, "mirror/1.0")
HANSE_PROTOCOL(handles_test::private_actor, "private/1.0")

namespace handles_test {

TEST_CASE("an inspect may write nothing, or a sequence as one span") {
  for (const std::size_t size : {0, 1, 2, 300}) {
    const shop::raw_bytes raw{caf::byte_buffer(size, compat::byte_type{200}), {}, std::vector<shop::nothing>(size)};
    const auto sent = caf::make_message(shop::nothing{}, raw, shop::nothing{});
    const auto got = decode_message(sent.types(), encode_message(sent).value());
    REQUIRE_MESSAGE(got, size, ": ", to_string(got.error()));
    CHECK((got->get_as<shop::raw_bytes>(1).data == raw.data));
    CHECK(got->get_as<shop::raw_bytes>(1).nones.size() == size);
  }
}

TEST_CASE("a char arrives from a machine where it is signed, and from one where it is not") {
  for (const int written : {-61, 195}) {
    const auto got = decode_body<char, std::vector<char>>(*encode_body(written, std::vector{76, written}));
    REQUIRE(got);
    CHECK((*got == std::tuple{'\xc3', std::vector{'L', '\xc3'}}));
  }
  for (const int written : {-129, 256}) CHECK_FALSE(decode_body<char>(*encode_body(written)));
  CHECK_FALSE(decode_body<std::int8_t>(*encode_body(195)));
  CHECK_FALSE(decode_body<std::uint8_t>(*encode_body(-61)));
}

TEST_CASE("a body that fits two handlers is refused with both of them, unless it names one") {
  const auto body = *encode_body(shop::deposit{100});
  const auto refused = decode_message(handlers_of<subject_actor>(), body);
  REQUIRE(refused.code() == errc::schema_mismatch);
  for (const auto* part : {"\"shop::deposit\"", "\"shop::withdrawal\"", "--handler"})
    CHECK_MESSAGE(refused.error().detail.find(part) != std::string::npos, refused.error().detail);
  for (const auto* name : {"shop::withdrawal", "withdrawal"})
    CHECK(decode_message(handlers_of<subject_actor>(), named(name, body)).value().match_elements<shop::withdrawal>());
  CHECK(decode_message(handlers_of<saver_actor>(), body).value().match_elements<shop::deposit>());
}

TEST_CASE("an event reaches the handler that its publisher meant") {
  two_sides s;
  const auto lab = s.w["near"].create_domain("lab");
  const auto till = lab->topic<subject_actor>("till");
  REQUIRE(till.subscribe(s.spawn(s.seen)));
  REQUIRE(till.publish(shop::withdrawal{5}));
  s.w.run_for(1000);
  CHECK(*s.seen == journal{text_of(caf::make_message(shop::withdrawal{5}))});
}

TEST_CASE("a caller with a smaller interface reaches its handler, and never another one of the same shape") {
  two_sides s;
  const auto all = s.w["near"].remote<spender_actor>(s.host());
  CHECK(s.w.ask<std::string>(all, shop::withdrawal{1}).value() == text_of(caf::make_message(shop::withdrawal{1})));
  const auto saver = s.w["far"].host(caf::actor_cast<saver_actor>(s.spawn(s.seen)));
  const auto refused = s.w.ask<std::string>(s.w["near"].remote<spender_actor>(saver->id), shop::withdrawal{1});
  CHECK(refused.error() == errc::schema_mismatch);
  CHECK(s.seen->size() == 1);
}

TEST_CASE("a dynamically typed actor can be hosted behind a typed interface") {
  two_sides s;
  caf::actor old =
      s.w.actors().spawn([] { return caf::behavior{[](shop::deposit) { return std::string{"booked"}; }}; });
  auto hosted = s.w["far"].host(caf::actor_cast<saver_actor>(old));
  CHECK(s.w.ask<std::string>(s.w["near"].remote<saver_actor>(hosted->id), shop::deposit{1}).value() == "booked");
}

TEST_CASE("a type that cannot travel is named when its engine is hosted, and when it is sent") {
  two_sides s;
  const private_actor actor =
      s.w.actors().spawn([]() -> private_actor::behavior_type { return {[](shop::local_only) {}, [](bool) {}}; });
  const auto far = s.w["near"].remote<private_actor>(s.w["far"].host(actor)->id);
  CHECK(s.warned("types_cannot_travel"));
  CHECK(to_string(s.w.ask<void>(far, shop::local_only{}).error()).find("shop::local_only") != std::string::npos);
  CHECK(s.w.ask<void>(far, true));
}

TEST_CASE("a value that is nested too deeply is refused at the sender") {
  shop::tree root;
  for (std::size_t i = 0; i < arguments_depth_max / 2; ++i) root = {0, {std::move(root)}};
  CHECK(encode_body(root).code() == errc::too_deep);
}

TEST_CASE("an error whose category is no enum of errors is refused") {
  const auto error_of_category = [](const char* category) {
    msgpack_writer out;
    for (const std::size_t count : {1, 1, 3}) out.array(count);
    out.unsigned_integer(1);
    out.text(category);
    for (const std::size_t count : {2, 0, 0}) out.array(count);
    return decode_body<caf::error>(out.view());
  };
  CHECK(std::get<0>(error_of_category("shop::shop_error").value()) == shop::shop_error::closed);
  for (const auto* category : {"std::string", "int64_t", "shop::tree", "no such type"})
    CHECK(!error_of_category(category));
}

TEST_CASE("a struct can be given by the names of its fields, and a map as a map") {
  const auto tree_with = [](const char* field) {
    msgpack_writer out;
    out.array(1);
    out.map(2);
    out.text(field);
    out.integer(7);
    out.text("children");
    out.array(0);
    return decode_body<shop::tree>(out.view());
  };
  CHECK(std::get<0>(tree_with("value").value()).value == 7);
  CHECK(to_string(tree_with("valeu").error()).find("\"value\" is missing") != std::string::npos);
  using table = std::map<std::string, std::int32_t>;
  CHECK(std::get<0>(decode_body<table>(*from_hex("9181a16101")).value()) == table{{"a", 1}});
}

// Not among the generated values, because a message of CAF 0.18 does not align a long double.
TEST_CASE("a long double keeps all of its bits") {
  CHECK(std::get<0>(decode_body<long double>(*encode_body(1.0L / 3)).value()) == 1.0L / 3);
}

TEST_CASE("a handler that returns a caf::message answers with the content of that message") {
  two_sides s;
  const mirror_actor mirror = s.w.actors().spawn(
      []() -> mirror_actor::behavior_type { return {[](shop::echo_atom, const caf::message& m) { return m; }}; });
  const auto far = s.w["near"].remote<mirror_actor>(s.w["far"].host(mirror)->id);
  std::int32_t answer = 0;
  s.watcher().run([&](auto* self) {
    compat::request(self, caf::actor_cast<caf::actor>(far), caf::infinite, shop::echo_atom_v, caf::make_message(7))
        .then([&](std::int32_t x) { answer = x; });
  });
  s.w.run_for(2000);
  CHECK(answer == 7);
}

TEST_CASE("a number that its type would change is refused") {
  CHECK(!decode_body<float>(*encode_body(1e300)));
  CHECK(!decode_body<double>(*encode_body((std::int64_t{1} << 53) + 1)));
}

} // namespace handles_test
