// See stack_entry.hpp.
#include "hanse/node/config/stack_entry.hpp"

#include <nlohmann/json.hpp>

namespace hanse::app {

nlohmann::json read_stack_entry(object_reader& in, const std::vector<std::filesystem::path>& folders,
                                const peers_lookup& peers_of) {
  using nlohmann::json;
  json settings{{"engines", json::array()}, {"programs", json::array()}};
  const auto name = in.required_text("file"), changes = in.object_text("engines");
  if (name.empty()) return settings;
  const auto has_file = [&name](const std::filesystem::path& folder) {
    std::error_code missing; // `load` says so
    return std::filesystem::exists(folder / name, missing);
  };
  const auto folder = std::ranges::find_if(folders, has_file);
  const auto loaded = stack::load((folder != folders.end() ? *folder : folders.back()) / name);
  const auto changed = loaded ? loaded->with(changes) : loaded;
  if (!changed) {
    in.problem(loaded ? "engines" : "file", changed.error().detail);
    return settings;
  }
  for (const auto& e : changed->engines) {
    json entry{{"name", e.name}, {"parameters", json::parse(e.parameters)}};
    if (e.command.empty()) {
      entry.update({{"type", e.type}, {"peers", peers_of(e.name)}});
    } else {
      entry["command"] = e.command;
      settings["programs"].push_back({{"name", e.name}, {"protocol", e.protocol}, {"peers", peers_of(e.name)}});
    }
    settings["engines"].push_back(std::move(entry));
  }
  return settings;
}

} // namespace hanse::app
