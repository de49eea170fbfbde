#include "hanse/node/commands/runtime_commands.hpp"

#include "hanse/node/commands/names.hpp"

#include <cstring>

namespace hanse::app {

expected<identity> read_domain(const node_parts& n, control_request& r) {
  const auto name = r.in.required_text("domain");
  HANSE_CHECK(r.check());
  return resolve_domain(n, name);
}

nlohmann::json domain_done_json(control_request& r, const identity& domain) {
  return {{"domain", domain}, {"done", r.in.text("command").substr(std::strlen("domain_"))}};
}

} // namespace hanse::app
