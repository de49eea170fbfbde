// Connects an engine with its siblings and committees. The node declares all engines of its configuration or stack
// before the first one starts, so the order of their starts does not matter.
#include "hanse/actors/base/internal/turn_scope.hpp"
#include "hanse/actors/committee.hpp"
#include "hanse/actors/engine/gateways/engine_rules.hpp"
#include "hanse/actors/engine/internal/engine_catalog.hpp"
#include "hanse/actors/engine/internal/engine_profile.hpp"

#include <format>
#include <mutex>
#include <ranges>

namespace hanse {
namespace {

using internal::declared_engine;

/// The engine writes it, and its gateway reads it.
class shared_committee final : public internal::admitted_committee {
public:
  bool contains(const identity& engine) const override {
    const std::lock_guard guard{mutex_};
    return std::ranges::binary_search(members_, engine);
  }

  void replace(std::vector<identity> members) override {
    std::ranges::sort(members);
    const std::lock_guard guard{mutex_};
    members_ = std::move(members);
  }

private:
  mutable std::mutex mutex_;
  std::vector<identity> members_;
};

std::string_view name_in(std::string_view protocol) {
  return protocol.substr(0, protocol.find('/'));
}

/// Returns the first wanted handler that the engine lacks, or null.
const handler_types* lacked_by(const declared_engine& engine, const engine_interface& wanted) {
  for (const auto& w : wanted.handlers) {
    const auto is_same = [&w](const handler_types& h) { return h.name == w.name && h.results.compare(w.results) == 0; };
    if (std::ranges::none_of(engine.handlers, is_same)) return &w;
  }
  return nullptr;
}

/// An engine has an interface if it has all of its handlers. Of a program, the node knows only the protocol.
bool has_interface(const declared_engine& engine, const engine_interface& wanted) {
  return engine.handlers.empty() ? name_in(engine.protocol) == name_in(wanted.protocol) : !lacked_by(engine, wanted);
}

/// An engine's gate refuses any other protocol than its own.
remote_options speaking_to(const declared_engine& engine, const engine_interface& wanted, remote_options options) {
  const auto own = parse_protocol_id(engine.protocol);
  if (own && !options.protocol && own->name != name_in(wanted.protocol)) options.protocol = *own;
  return options;
}

std::vector<declared_engine> siblings_of(const node_core& core, const identity& self) {
  auto all = core.catalog->declared();
  std::erase_if(all, [&self](const declared_engine& e) { return e.id == self; });
  return all;
}

/// Throws if no sibling has the interface, or several have it. The error says what each sibling is.
declared_engine only_sibling(const node_core& core, const identity& self, std::string_view own_name,
                             const engine_interface& wanted) {
  const auto all = siblings_of(core, self);
  const auto fits = [&wanted](const declared_engine& e) { return has_interface(e, wanted); };
  const auto count = std::ranges::count_if(all, fits);
  if (count == 1) return *std::ranges::find_if(all, fits);
  auto why = std::format("the engine \"{}\" needs one sibling with the interface {}, but its node has {}", own_name,
                         wanted.protocol, count);
  for (const auto& e : all) {
    const auto* lacked = e.handlers.empty() ? nullptr : lacked_by(e, wanted);
    why += std::format("; \"{}\" ({}) {}", e.name, e.protocol,
                       fits(e)  ? "has it"
                       : lacked ? std::format("lacks `{}` with these types", internal::rule_name_of(*lacked))
                                : "speaks another protocol");
  }
  throw std::invalid_argument{why + "; change the node's stack or its \"engines\""};
}

std::vector<std::string> names_in_list(std::string_view list) {
  std::vector<std::string> names;
  for (const auto part : list | std::views::split(',')) {
    std::string name{std::from_range, part | std::views::filter([](char c) { return c != ' '; })};
    names.emplace_back(internal::without_suffix(name));
  }
  return names;
}

} // namespace

std::vector<std::pair<identity, remote_options>>
engine_context::find_siblings(const engine_interface& interface, const remote_options& options, bool needs_one) const {
  std::vector<std::pair<identity, remote_options>> found;
  for (const auto& e :
       needs_one ? std::vector{only_sibling(*core_, self_, name_in_log(), interface)} : siblings_of(*core_, self_))
    if (has_interface(e, interface)) found.emplace_back(e.id, speaking_to(e, interface, options));
  return found;
}

signer_group engine_context::find_committee(const engine_interface& interface, remote_options& options) const {
  declared_engine here{name_in_log(), self_};
  if (profile_)
    here = {here.name, self_, std::string{profile_->interface.protocol}, profile_->interface.handlers, profile_->peers};
  if (!has_interface(here, interface)) here = only_sibling(*core_, self_, name_in_log(), interface);
  options = speaking_to(here, interface, options);
  std::set members{here.id};
  if (here.peers) {
    members.insert_range(here.peers->identities);
    if (const auto own = here.peers->by_name.find(node_name());
        own != here.peers->by_name.end() && own->second != here.id)
      throw std::invalid_argument{
          std::format("the engine \"{}\" is {}, but its committee has {} for the node {}; correct "
                      "the members, or the engine's key",
                      here.name, to_string(here.id), to_string(own->second), node_name())};
  }
  auto group = signer_group::quorum_of({std::from_range, members});
  if (!group)
    throw std::invalid_argument{
        std::format("the peers of \"{}\" make no committee: {}", here.name, to_string(group.error()))};
  return *std::move(group);
}

void engine_context::admit(const basic_committee& next) const {
  if (profile_)
    for (const auto& [handler, rule] : profile_->rules.handler_callers)
      if (rule.committee)
        return internal::run_when_committed([of = rule.committee, members = next.members()] { of->replace(members); });
  throw std::logic_error{"no handler of this engine is only for members; list some in HANSE_FOR_MEMBERS"};
}

/// A rule of the operator for the same handler stays.
void internal::add_stated_rules(engine_options& options, std::string_view for_siblings, std::string_view for_members) {
  for (auto& name : names_in_list(for_siblings)) options.handler_callers.try_emplace(std::move(name));
  if (for_members.empty()) return;
  const auto members = std::make_shared<shared_committee>();
  members->replace(
      {std::from_range, (options.shared_peers ? options.shared_peers->by_name : options.peers) | std::views::values});
  for (auto& name : names_in_list(for_members))
    options.handler_callers.try_emplace(std::move(name), caller_set{.committee = members});
}

} // namespace hanse
