#include "hanse/node/config/migrations/relayed_messages.hpp"

#include "hanse/node/config/node_config.hpp"
#include "hanse/text/json/units.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>

namespace hanse::app {
namespace {

/// A quota for a minute has limited circuits, too, unless it had its default or a rate was given.
void migrate_relay_quota(nlohmann::json& relay, const std::string& suffix, std::uint64_t default_quota,
                         std::vector<std::string>& notes) {
  const auto quota_key = "bytes_per_minute" + suffix, rate_key = "bytes_per_second" + suffix;
  const auto given = relay.find(quota_key);
  if (given == relay.end()) return;
  const auto text = given->is_string() ? given->get<std::string>() : std::string{};
  const auto quota = given->is_string() ? parse_quantity(text, number_unit::bytes).value_or(0)
                     : given->is_number() && *given >= 1 && *given <= relay_rate_max ? given->get<std::uint64_t>()
                                                                                     : 0;
  if (quota == 0) return;
  relay.erase(given);
  if (relay.contains(rate_key) || quota == default_quota) {
    notes.push_back("relay." + quota_key + " is ignored, because a relay forwards only circuits; remove it");
    return;
  }
  const auto rate = std::max(quota / 60, relay_rate_min);
  relay[rate_key] = rate;
  notes.push_back("relay." + quota_key + " is read as \"" + rate_key + "\": " + std::to_string(rate) +
                  "; write that in its place");
}

void migrate_relay_scheme(nlohmann::json& schemes, std::vector<std::string>& notes) {
  auto& all = schemes.get_ref<nlohmann::json::array_t&>();
  const auto is = [](const char* scheme) { return [scheme](const nlohmann::json& given) { return given == scheme; }; };
  if (std::erase_if(all, is("relay")) == 0) return;
  if (std::ranges::any_of(all, is("circuit"))) {
    notes.emplace_back(R"(schemes: "relay" is ignored, because a relay forwards only circuits; remove it)");
    return;
  }
  all.emplace_back("circuit");
  notes.emplace_back(R"(schemes: "relay" is read as "circuit"; write that in its place)");
}

/// Dropping such an address could leave the list empty, and the node would then advertise where it listens.
void migrate_relay_addresses(nlohmann::json& addresses, std::vector<std::string>& notes) {
  constexpr std::string_view old_scheme = "relay://";
  for (auto& address : addresses) {
    const auto text = address.is_string() ? address.get<std::string>() : std::string{};
    if (!text.starts_with(old_scheme)) continue;
    address = "circuit://" + text.substr(old_scheme.size());
    notes.push_back("advertise: " + text + " is read as circuit:// with the same relay; write that in its place");
  }
}

} // namespace

std::vector<std::string> migrate_relayed_messages(nlohmann::json& config) {
  std::vector<std::string> notes;
  if (const auto relay = config.find("relay"); relay != config.end() && relay->is_object()) {
    migrate_relay_quota(*relay, "", 4 << 20, notes);
    migrate_relay_quota(*relay, "_in_all", 64 << 20, notes);
  }
  if (const auto schemes = config.find("schemes"); schemes != config.end() && schemes->is_array())
    migrate_relay_scheme(*schemes, notes);
  if (const auto addresses = config.find("advertise"); addresses != config.end() && addresses->is_array())
    migrate_relay_addresses(*addresses, notes);
  return notes;
}

} // namespace hanse::app
