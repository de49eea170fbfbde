#include "hanse/node/life/configured_options.hpp"

#include "hanse/actors/node_parts.hpp"
#include "hanse/control/tasks/tasks.hpp"
#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/node/config/domain_file.hpp"

namespace hanse::app {

namespace {

expected<std::vector<enrolment>> configured_domains(const node_config& config) {
  std::vector<enrolment> all;
  for (const auto& d : config.domains) {
    const auto read = read_invitation(d.advert);
    if (!read) return error{errc::bad_config, "domains: " + d.advert.substr(0, 64) + ": " + to_string(read.error())};
    std::error_code ignored;
    const auto generated = psk_file_beside(d.advert);
    const auto default_key_file = std::filesystem::exists(generated, ignored) ? generated.string() : "";
    all.push_back(enrolment_of(*read, d.psk_file.string(), default_key_file, d.instance));
  }
  return all;
}

expected<unit> add_named_quotas(const node_config& config, const std::vector<enrolment>& domains,
                                content_settings& blocks) {
  for (const auto& [name, size] : config.quotas_by_name) {
    const auto is_named = [&wanted = name](const enrolment& e) { return e.advert.value.name == wanted; };
    if (std::ranges::count_if(domains, is_named) != 1)
      return error{errc::bad_config, "blocks.quotas: \"domains\" must have exactly one domain called " + name +
                                         "; add it there, or give its identity"};
    blocks.quotas[std::ranges::find_if(domains, is_named)->advert.value.domain] = size;
  }
  return ok();
}

} // namespace

expected<node_options> configured_options(const node_config& config, const key_pair& key) {
  node_options o = config;
  o.key = key;
  for (const auto& file : config.group_files) HANSE_CHECK(add_group_file(o.groups, file.string()));
  auto with_parts = std::make_shared<part_options>(); // a node without domains also helps others to find theirs
  HANSE_TRY(with_parts->entered, configured_domains(config));
  HANSE_CHECK(add_named_quotas(config, with_parts->entered, o.blocks));
  with_parts->is_temporary = config.is_temporary;
  o.parts = std::move(with_parts);
  auto tuning = std::make_shared<node_tuning>();
  if (config.control.clock_ahead_ms != 0) {
    const auto begin_ms = wall_clock_ms() + static_cast<time_ms>(config.control.clock_ahead_ms);
    tuning->environment.now_us = [begin_ms, begin = steady_now()] {
      return 1000 * begin_ms + static_cast<std::uint64_t>((steady_now() - begin) / std::chrono::microseconds{1});
    };
  }
  o.tuning = std::move(tuning);
  return o;
}

} // namespace hanse::app
