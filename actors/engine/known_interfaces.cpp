// The interfaces for which this program has a HANSE_PROTOCOL. See interface.hpp.
#include "hanse/actors/engine/interface.hpp"

#include <algorithm>
#include <mutex>
#include <set>

namespace hanse {
namespace {

/// The type ids of the arguments and the results of each handler. They are copies, because a plug-in may be unloaded.
using interface_ids = std::vector<std::vector<caf::type_id_t>>;

interface_ids ids_of_handlers(std::span<const handler_types> handlers) {
  interface_ids all;
  for (const auto& h : handlers) {
    auto& ids = all.emplace_back(h.arguments.begin(), h.arguments.end());
    ids.push_back(caf::invalid_type_id);
    ids.insert(ids.end(), h.results.begin(), h.results.end());
  }
  return all;
}

struct known_interfaces {
  std::mutex mutex;
  std::set<std::pair<protocol_id, interface_ids>> all;

  static known_interfaces& of_process() {
    static known_interfaces known;
    return known;
  }
};

/// `extend_with` and `extend` append handlers.
bool extends_interface(const interface_ids& larger, const interface_ids& smaller) {
  return !smaller.empty() && smaller.size() < larger.size() &&
         std::search(larger.begin(), larger.end(), smaller.begin(), smaller.end()) != larger.end();
}

} // namespace

void internal::add_known_interface(std::string_view protocol, std::span<const handler_types> handlers) {
  auto& known = known_interfaces::of_process();
  const std::lock_guard guard{known.mutex};
  if (auto id = parse_protocol_id(protocol)) known.all.emplace(*std::move(id), ids_of_handlers(handlers));
}

std::vector<protocol_id> internal::protocols_of(const engine_interface& interface) {
  std::vector<protocol_id> spoken;
  if (auto own = parse_protocol_id(interface.protocol)) spoken.push_back(*std::move(own));
  const auto ids = ids_of_handlers(interface.handlers);
  auto& known = known_interfaces::of_process();
  const std::lock_guard guard{known.mutex};
  for (const auto& [protocol, smaller] : known.all)
    if (extends_interface(ids, smaller) && std::ranges::count(spoken, protocol.name, &protocol_id::name) == 0)
      spoken.push_back(protocol);
  return spoken;
}

} // namespace hanse
