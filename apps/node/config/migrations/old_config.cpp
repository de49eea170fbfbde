#include "hanse/node/config/migrations/old_config.hpp"

#include <nlohmann/json.hpp>

namespace hanse::app {

nlohmann::json upgrade_config_keys(nlohmann::json config) {
  if (!config.is_object()) return config;
  config.erase("gossip_domains");
  if (const auto limits = config.find("limits"); limits != config.end() && limits->is_object())
    limits->erase("adverts");
  if (const auto relay = config.find("relay"); relay != config.end() && relay->is_object())
    for (const auto& [old, today] : {std::pair{"octets_per_minute", "bytes_per_minute"},
                                     std::pair{"octets_per_minute_in_all", "bytes_per_minute_in_all"}})
      if (relay->contains(old) && relay->emplace(today, relay->at(old)).second) relay->erase(old);
  return config;
}

bool is_in_folder_named_tilde(const std::string& path, const std::filesystem::path& base) {
  std::error_code ignored;
  return path.starts_with('~') && std::filesystem::exists(base / path, ignored);
}

} // namespace hanse::app
