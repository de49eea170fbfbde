// Lines of values, what is refused as JSON, and suggestions.
#include "apps/captured_run.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/json/object_reader.hpp"

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>
#include <random>

namespace json_document_test {

using namespace hanse;
using namespace hanse::app;
using hanse::test::has;

namespace {

std::string refusal(std::string_view text) {
  auto document = json_document::parse(text, "f.json");
  REQUIRE(!document);
  CHECK(document.error() == errc::bad_config);
  return document.error().detail;
}

} // namespace

TEST_CASE("the parser knows the line of every value") {
  auto document =
      json_document::parse("{\n  \"a\": 1,\n  \"b\": [\n    true,\n    {\"c\": 2\n    },\n    3.5\n  ]\n}", "f.json");
  REQUIRE(document);
  CHECK(document->line_of("") == 1);
  CHECK(document->line_of("a") == 2);
  CHECK(document->line_of("b") == 3);
  CHECK(document->line_of("b[0]") == 4);
  CHECK(document->line_of("b[1]") == 5);
  CHECK(document->line_of("b[1].c") == 5); // the parser reads on to the next line after a number
  CHECK(document->line_of("b[2]") == 7);
}

TEST_CASE("a missing path has the line of the closest value around it") {
  auto document = json_document::parse("{\n\"a\": {\n\"b\": 1}}", "f.json");
  REQUIRE(document);
  CHECK(document->line_of("a.x") == 2);
  CHECK(document->line_of("a.b.c[7].d") == 3);
  CHECK(document->line_of("zzz") == 1);
}

TEST_CASE("invalid JSON is refused with its line") {
  CHECK(has(refusal("{\n\"a\": 1,\n\"b\" 2}"), "f.json:3: not valid JSON: syntax error"));
  CHECK(has(refusal(""), "f.json:1: not valid JSON"));
  CHECK(has(refusal("{} {}"), "not valid JSON"));
  CHECK(has(refusal("{\"a\": 1e999}"), "not valid JSON"));
  CHECK(has(refusal(std::string("{\"a\": \"\xff\"}")), "not valid JSON"));
}

TEST_CASE("any bytes survive being written as JSON and parsed again") {
  constexpr std::uint64_t seed = 37;
  CAPTURE(seed);
  std::mt19937_64 random{seed};
  const std::vector<std::string> pieces{"a",  "\\",   "udc80", "\"",   "[",
                                        "\n", "\xff", "\xc3",  "\xa4", "\xf0\x9f\x92\x80"};
  for (int round = 0; round < 500; ++round) {
    std::string text;
    for (auto left = random() % 8; left > 0; --left) text += pieces[random() % pieces.size()];
    const nlohmann::json value{{text, nlohmann::json::array({text, 1})}};
    const auto line = to_line(value);
    CAPTURE(line);
    CHECK((*parse_json(line) == value));
    CHECK((json_document::parse(line, "")->root() == value));
  }
  CHECK((*parse_json(R"("\ud83d\udc80\udc80")") == "\xf0\x9f\x92\x80\x80"));
  CHECK(parse_json(std::string(32, '[') + std::string(32, ']')));
  CHECK(parse_json(std::string(33, '[') + std::string(33, ']')).code() == errc::too_deep);
}

TEST_CASE("a duplicate key is refused") {
  CHECK(has(refusal("{\n\"a\": 1,\n\"a\": 2}"), "f.json:3: the key \"a\" occurs twice"));
  CHECK(json_document::parse("{\"a\": {\"a\": 1}, \"b\": {\"a\": 1}}", "f"));
}

TEST_CASE("deep nesting and large files are refused") {
  CHECK(has(refusal(std::string(100'000, '[')), "nested deeper"));
  CHECK(json_document::parse(std::string(json_depth_max, '[') + std::string(json_depth_max, ']'), "f"));
  CHECK(has(refusal(std::string(json_file_size_max + 1, ' ')), "larger than"));
}

TEST_CASE("a value that is handed over is read as its text would be") {
  const auto document = json_document::of({{"count", std::int64_t{3}}, {"less", -3}, {"cuont", 1}});
  REQUIRE(document);
  problem_list problems{*document};
  object_reader in{problems, document->root(), ""};
  CHECK(in.count("count", 0, 9, 0) == 3);
  CHECK(problems.empty());
  CHECK(in.count("less", 0, 9, 0) == 0);
  in.finish();
  CHECK(has(problems.to_error().detail, "less: expected a whole number"));
  CHECK(has(problems.to_error().detail, "cuont: unknown key; did you mean \"count\"?"));

  auto nested = nlohmann::json::array();
  for (std::size_t depth = 1; depth <= json_depth_max + 1; ++depth) {
    CHECK(json_document::of(nested).code() == json_document::parse(to_line(nested), "").code());
    nested = nlohmann::json::array({nested});
  }
  CHECK(json_document::of(nested).code() == errc::bad_config);
}

TEST_CASE("a truncated document is refused") {
  const std::string text = "{\"a\": [1, \"x\", {\"b\": null}], \"c\": -2.5e3}";
  for (std::size_t n = 0; n < text.size(); ++n) CHECK(!json_document::parse(text.substr(0, n), "f"));
}

TEST_CASE("a similar word is suggested for a misspelt one, but no different word") {
  const std::vector<std::string> known{"listen", "advertise", "peers", "log"};
  CHECK(closest_word("lisen", known) == "listen");
  CHECK(closest_word("peer", known) == "peers");
  CHECK(closest_word("adv", known) == "advertise");
  CHECK(closest_word("engine", known) == "");
  CHECK(closest_word("", known) == "");
}

TEST_CASE("a reader reports wrong types, wrong values and unknown keys in the order of the file") {
  auto document = json_document::parse("{\n\"port\": 70000,\n\"nmae\": \"x\",\n\"on\": 1,\n\"list\": [1]}", "f.json");
  REQUIRE(document);
  problem_list problems{*document};
  object_reader in{problems, document->root(), ""};
  in.text("name");
  CHECK(in.number("port", 1, 65535, 80) == 80);
  CHECK(in.flag("on", true));
  CHECK(in.texts("list").empty());
  in.required_text("path");
  in.finish();
  auto text = problems.to_error().detail;
  CHECK(text == "f.json:1: the key \"path\" is missing; expected a string\n"
                "f.json:2: port: expected a whole number from 1 to 65535, found the number 70000\n"
                "f.json:3: nmae: unknown key; did you mean \"name\"?\n"
                "f.json:4: on: expected true or false, found the number 1\n"
                "f.json:5: list[0]: expected a string, found the number 1");
}

} // namespace json_document_test
