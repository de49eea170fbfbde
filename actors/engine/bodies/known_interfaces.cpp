// The interfaces for which this program has a HANSE_PROTOCOL. See interface.hpp.
#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/engine/bodies/description.hpp"
#include "hanse/actors/engine/interface.hpp"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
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

/// A list of type ids as CAF wants it, with its length first.
std::vector<caf::type_id_t> copy_of_ids(caf::type_id_list types) {
  return {types.data(), types.end()};
}

struct known_interfaces {
  internal::checked_mutex mutex;
  std::set<std::pair<protocol_id, interface_ids>> all HANSE_GUARDED_BY(mutex);
  /// Arguments, answers.
  std::map<interface_ids, std::set<std::array<std::vector<caf::type_id_t>, 2>>> continuations HANSE_GUARDED_BY(mutex);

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
  const internal::mutex_lock guard{known.mutex};
  if (auto id = parse_protocol_id(protocol)) known.all.emplace(*std::move(id), ids_of_handlers(handlers));
}

std::string internal::protocol_with_unregistered_type() {
  const auto is_missing = [](caf::type_id_t id) { return id != caf::invalid_type_id && compat::type_name(id).empty(); };
  auto& known = known_interfaces::of_process();
  const internal::mutex_lock guard{known.mutex};
  for (const auto& [protocol, handlers] : known.all)
    for (const auto& ids : handlers)
      if (std::ranges::any_of(ids, is_missing)) return to_string(protocol);
  return {};
}

bool internal::add_continuations(std::span<const handler_types> interface,
                                 std::span<const handler_types> continuations) {
  auto& known = known_interfaces::of_process();
  const internal::mutex_lock guard{known.mutex};
  auto& of_interface = known.continuations[ids_of_handlers(interface)];
  for (const auto& c : continuations) of_interface.insert({copy_of_ids(c.arguments), copy_of_ids(c.results)});
  return true;
}

std::string internal::describe_for_operator(std::span<const handler_types> handlers, caf::actor_system* system) {
  auto described = describe_handlers(handlers, system);
  auto& known = known_interfaces::of_process();
  internal::mutex_lock guard{known.mutex};
  const auto found = known.continuations.find(ids_of_handlers(handlers));
  if (found == known.continuations.end()) return described;
  std::vector<handler_types> continuations;
  for (const auto& [arguments, answers] : found->second)
    continuations.push_back({caf::type_id_list{arguments.data()}, caf::type_id_list{answers.data()}});
  guard.unlock();
  auto whole = nlohmann::json::parse(described);
  whole["continuations"] = nlohmann::json::parse(describe_handlers(continuations, system)).at("handlers");
  return whole.dump();
}

std::vector<protocol_id> internal::protocols_of(const engine_interface& interface) {
  std::vector<protocol_id> spoken;
  if (auto own = parse_protocol_id(interface.protocol)) spoken.push_back(*std::move(own));
  const auto ids = ids_of_handlers(interface.handlers);
  auto& known = known_interfaces::of_process();
  const internal::mutex_lock guard{known.mutex};
  for (const auto& [protocol, smaller] : known.all)
    if (extends_interface(ids, smaller) && std::ranges::count(spoken, protocol.name, &protocol_id::name) == 0)
      spoken.push_back(protocol);
  return spoken;
}

} // namespace hanse
