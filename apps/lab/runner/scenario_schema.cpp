#include "hanse/lab/runner/scenario_schema.hpp"

#include "hanse/lab/plan/fault_type.hpp"
#include "hanse/lab/steps/steps.hpp"

namespace hanse::app {
namespace {

/// What an editor shows for each kind of work.
constexpr std::pair<const char*, const char*> work_descriptions[] = {
    {"send", "Sends a message to an engine of `to`."},
    {"put", "Writes one of eight registers of the domain's map."},
    {"promote", "Gives a member of `to` another level."},
    {"publish", "Publishes in `topic`."},
    {"leave", "Leaves the domain, and comes back after `away_ms`."},
    {"expel", "Expels a member of `to`."},
};

} // namespace

nlohmann::json scenario_schema() {
  auto schema = object_reader::schema_of(read_every_key);
  const auto describe_kind = [&](const char* list, const std::string& kind, const char* text) {
    for (auto& choice : schema["properties"][list]["items"]["allOf"])
      if (choice["if"]["properties"]["do"]["const"] == kind) choice["then"]["description"] = text;
  };
  for (const auto& [kind, text] : work_descriptions) describe_kind("workload", kind, text);
  for (const auto& type : sim::all_fault_types()) describe_kind("faults", std::string{type.name}, type.description);
  for (const auto& [name, kind] : all_step_kinds()) describe_kind("steps", name, kind.description);
  return schema;
}

} // namespace hanse::app
