#include "hanse/lab/files/scenario_schema.hpp"

#include "hanse/lab/steps/steps.hpp"

namespace hanse::app {
namespace {

/// What an editor shows for an item of `list` whose "do" is `kind`.
struct kind_description {
  const char* list;
  const char* kind;
  const char* text;
};

constexpr kind_description kind_descriptions[] = {
    {"workload", "send", "Sends a message to an engine of `to`."},
    {"workload", "put", "Writes one of eight registers of the domain's map."},
    {"workload", "promote", "Gives a member of `to` another level."},
    {"workload", "publish", "Publishes in `topic`."},
    {"workload", "leave", "Leaves the domain, and comes back after `away_ms`."},
    {"workload", "expel", "Expels a member of `to`."},
    {"faults", "crash", "A node dies, and starts `length_ms` later from what was durable."},
    {"faults", "pause", "A node does nothing for a while."},
    {"faults", "partition", "A seeded part of the nodes is cut off."},
    {"faults", "clog", "One direction between two nodes stands still."},
    {"faults", "clock_jump", "A node restarts with a clock that is wrong by `length_ms`."},
    {"faults", "disk_error", "A commit fails: the node stops, and starts `length_ms` later."},
    {"faults", "loss", "Messages vanish."},
    {"faults", "duplicate", "Messages come twice."},
    {"faults", "replay", "Messages come again, up to `length_ms` later (at most two minutes)."},
    {"faults", "reorder", "Messages are held back for up to `length_ms`."},
    {"faults", "byzantine", "`count` nodes misbehave from the start, as `behaviour` says."},
    {"faults", "faulty", "The engines of `count` nodes are Byzantine: they have twins, change messages, or forget."},
};

} // namespace

nlohmann::json scenario_schema() {
  auto schema = object_reader::schema_of(read_every_key);
  const auto describe_kind = [&](const char* list, const std::string& kind, const char* text) {
    for (auto& choice : schema["properties"][list]["items"]["allOf"])
      if (choice["if"]["properties"]["do"]["const"] == kind) choice["then"]["description"] = text;
  };
  for (const auto& [list, kind, text] : kind_descriptions) describe_kind(list, kind, text);
  for (const auto& [name, kind] : all_step_kinds()) describe_kind("steps", name, kind.description);
  return schema;
}

} // namespace hanse::app
