// Which changes of an interface `hanse engine fits` accepts, and what it says about the others.
#include "hanse/cli/contracts/interface_fit.hpp"

#include <doctest/doctest.h>
#include <nlohmann/json.hpp>

namespace interface_fit_test {

using nlohmann::json;

/// An engine with one handler, whose argument is a struct with these fields.
json engine_with(const std::string& protocol, const std::string& fields) {
  return json::parse(R"([{"type": "worker", "protocol": ")" + protocol +
                     R"(", "handlers": [{"name": "job", "key": "job",
      "results": [], "arguments": [{"struct": "job", "fields": [)" +
                     fields + "]}]}]}]");
}

const std::string text = R"({"name": "text", "type": "text"})", size = R"({"name": "size", "type": "int32"})";
const json released = engine_with("jobs/1.0", text + ',' + size);

std::string misfits_of(const json& newer) {
  std::string all;
  const auto misfits = hanse::app::find_misfits(released, newer);
  for (const auto& misfit : misfits.value()) all += misfit;
  return all;
}

TEST_CASE("an interface fits with optional fields at the end and wider numbers") {
  CHECK(misfits_of(released) == "");
  CHECK(misfits_of(engine_with("jobs/1.1", text + R"(, {"name": "size", "type": "int64"},
                                                       {"name": "note", "type": "text", "optional": true})")) == "");
}

TEST_CASE("each other change of an interface is named with its type and field") {
  const auto says = [](const std::string& protocol, const std::string& fields, const char* part) {
    const auto said = misfits_of(engine_with(protocol, fields));
    CHECK_MESSAGE(said.find(part) != std::string::npos, said);
  };
  says("jobs/1.1", text, "job.size: is gone");
  says("jobs/1.1", size + ',' + text, "job.text: has moved");
  says("jobs/1.1", text + R"(, {"name": "bytes", "type": "int32"})", "job.size: is gone or has another name");
  says("jobs/1.1", text + R"(, {"name": "size", "type": "int16"})", "job.size: was int32, is now int16");
  says("jobs/1.1", text + ',' + size + R"(, {"name": "note", "type": "text"})", "job.note: is new");
  says("jobs/1.0", text + ',' + size + R"(, {"name": "note", "type": "text", "optional": true})", "minor version");
  says("jobs/2.0", text + ',' + size, "has become jobs/2.0");

  auto without_handlers = released;
  without_handlers[0]["handlers"] = json::array();
  CHECK(misfits_of(without_handlers).find("handler \"job\": is gone") != std::string::npos);
}

TEST_CASE("a comparison with nothing, or with something else than a description, does not pass") {
  CHECK_FALSE(hanse::app::find_misfits(json::array(), released));
  CHECK_FALSE(hanse::app::find_misfits(released, json::array({7})));
  CHECK(misfits_of(json::array()) == "jobs/1.0: no engine speaks it any more");
}

} // namespace interface_fit_test
