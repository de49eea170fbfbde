#include "hanse/lab/plan/fault_type.hpp"

namespace hanse::sim {

std::vector<fault_types> fault_files(); // the build writes this function

const fault_types& all_fault_types() {
  static const auto types = [] {
    fault_types all;
    for (const auto& more : fault_files()) all.insert(all.end(), more.begin(), more.end());
    std::ranges::stable_sort(all, {}, [](const fault_type& t) { return std::ranges::find(words<fault_kind>, t.name); });
    return all;
  }();
  return types;
}

std::optional<fault_kind> fault_called(std::string_view name) {
  const auto& all = all_fault_types();
  const auto found = std::ranges::find(all, name, &fault_type::name);
  return found == all.end() ? std::nullopt : std::optional{static_cast<fault_kind>(found - all.begin())};
}

bool has_had_no_effect(const fault_rule& rule, const counts& happened) {
  const auto has_hit = [&](std::string_view kind) {
    const auto found = happened.find(std::string{kind});
    return found != happened.end() && found->second > 0;
  };
  if (rule.what == fault_kind::faulty) return rule.count > 0 && std::ranges::none_of(words<misdeed_kind>, has_hit);
  if (hits_engines(rule.what)) return !rule.engine.empty() && !has_hit(type_of(rule.what).counted_as);
  return !(rule.handler + rule.protocol).empty() && rule.permille > 0 && !has_hit(type_of(rule.what).counted_as);
}

std::string_view name_of_fault(fault_kind kind) noexcept {
  return type_of(kind).name;
}

} // namespace hanse::sim
