#include "hanse/node/life/upgrade_checks.hpp"

#include "hanse/actors/engine/plugin_loader.hpp"
#include "hanse/actors/engine/proxies.hpp"
#include "hanse/actors/store/database.hpp"
#include "hanse/control/line_channel.hpp"
#include "hanse/node/engines/interfaces.hpp"
#include "hanse/node/mirror/postgres.hpp"

#include <unistd.h>

namespace hanse::app {
namespace {

/// Returns nothing for data that needs no migration. The node's start reports data that cannot be read.
std::vector<signed_domain_advert> domains_in_earlier_data(const std::filesystem::path& file) {
  const auto format = [&]() -> expected<int> {
    HANSE_TRY(auto opened, sqlite_file::inspect(file, "SELECT 'ok'"));
    return opened.read_number("PRAGMA user_version");
  }();
  std::vector<signed_domain_advert> adverts;
  if (!format || *format >= database::version) return adverts;
  (void)database::inspect(file, [&adverts](const std::vector<record>& batch) {
    for (const auto& r : batch)
      if (r.table == domain_table && !r.value.empty())
        if (auto advert = decode_domain_advert(byte_view{r.value}.subspan(1))) adverts.push_back(*std::move(advert));
    return ok();
  });
  return adverts;
}

std::vector<std::string> domains_named_by(const engine_config& e) {
  auto names = e.serves_named;
  for (const auto& [placeholder, name] : e.callers_named) names.push_back(name);
  return names;
}

expected<unit> check_domain(enrolment wanted, const std::vector<signed_domain_advert>& known) {
  for (const auto& advert : known)
    if (advert.value.domain == wanted.advert.value.domain && advert.value.version > wanted.advert.value.version)
      wanted.advert = advert;
  if (!wanted.key_file.empty() && wanted.keys.empty()) {
    HANSE_TRY(wanted.keys, load_psk_file(wanted.key_file));
  }
  if (!wanted.instance.empty() && !find_instance(wanted.advert.value, wanted.instance))
    return error{errc::not_found, "the domain names no instance " + wanted.instance};
  return check_key_is_needed(wanted);
}

expected<unit> check_engine(const engine_config& e, const node_core& core, const engine_registry& types,
                            const engine_key_files& keys, const std::vector<signed_domain_advert>& known) {
  for (const auto& name : domains_named_by(e))
    if (std::ranges::none_of(known, [&name](const auto& advert) { return advert.value.name == name; }))
      return error{errc::bad_config, "no domain of this node is called " + name};
  try {
    HANSE_CHECK(types.check(e.type, e.parameters));
  } catch (...) { // the node starts without this engine, and reports the exception
    return ok();
  }
  HANSE_CHECK(internal::access_of(core, e.access, {}, e.serves, types.interface_of_type(e.type).handlers));
  const auto key = keys.load(e.key_file.empty() ? keys.of_name(e.name) : e.key_file);
  return key || key.code() == errc::not_found ? ok() : key.error();
}

expected<unit> check_socket(const std::filesystem::path& path) {
  HANSE_CHECK(listen_local(path));
  ::unlink(path.c_str());
  return ok();
}

expected<unit> check_surroundings(const node_config& config) {
  HANSE_CHECK(check_socket(config.control.socket));
  const auto for_programs = check_socket(config.data_path() / "client.sock"); // see open_client_socket
  if (for_programs.code() != errc::too_long && for_programs.code() != errc::bad_config) HANSE_CHECK(for_programs);
  if (config.mirror.empty()) return ok();
  const auto answer = postgres{config.mirror, {}}.run("SELECT 1");
  return answer ? ok() : error{errc::io_error, "cannot use the mirror: " + answer.error().detail};
}

} // namespace

std::function<expected<unit>(const node_core&)> upgrade_check(const node_config& config, const engine_key_files& keys,
                                                              std::vector<enrolment> domains) {
  const auto names_domains = [](const engine_config& e) { return !domains_named_by(e).empty(); };
  std::vector<signed_domain_advert> known;
  if (!domains.empty() || std::ranges::any_of(config.engines, names_domains))
    known = domains_in_earlier_data(config.data_path() / "node.db");
  for (const auto& wanted : domains) known.push_back(wanted.advert);
  return [&config, &keys, domains = std::move(domains), known](const node_core& core) -> expected<unit> {
    for (const auto& wanted : domains)
      if (const auto fine = check_domain(wanted, known); !fine)
        return error{errc::bad_config, "domain " + wanted.advert.value.name + ": " + fine.error().detail};
    auto types = engines::builtin();
    HANSE_CHECK(add_plugin_engines(types));
    for (const auto& e : config.engines)
      if (const auto fine = check_engine(e, core, types, keys, known); !fine)
        return error{fine.code(), "engine " + e.name + ": " + fine.error().detail};
    return check_surroundings(config);
  };
}

} // namespace hanse::app
