// What an engine has reported with `event`, as the record of a run keeps it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace hanse::app {

struct reported_event {
  std::int64_t at_us = 0;
  std::string node, name;
  /// The names and values of the fields, as msgpack. A large simulation keeps millions of events, and a map would take
  /// five times the memory.
  std::vector<std::byte> packed_fields = {};

  /// A name that is taken gets an underscore at its end.
  void add_field(std::string key, std::string_view value);

  /// The fields are "engine", and the engine's own.
  std::optional<std::string_view> field(std::string_view key) const;
  std::map<std::string, std::string> fields() const;
};

} // namespace hanse::app
