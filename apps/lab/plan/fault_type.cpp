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

std::string aim_name(std::string_view kind, const std::string& protocol, const std::string& handler,
                     const std::string& engine) {
  return std::string{kind} + '\n' + protocol + '\n' + handler + '\n' + engine;
}

std::string aim_name(const action& a) {
  return aim_name(to_string(a.what), a.protocol, a.handler, a.engine);
}

std::string_view missed_by(const fault_rule& rule, const counts& happened, const std::set<std::string>& hit_aims) {
  const auto& type = type_of(rule.what);
  const auto has_happened = [&](std::string_view kind) {
    const auto found = happened.find(std::string{kind});
    return found != happened.end() && found->second > 0;
  };
  const bool is_aimed = !(rule.protocol + rule.handler + rule.engine).empty();
  const bool has_missed = is_aimed && !hit_aims.contains(aim_name(type.name, rule.protocol, rule.handler, rule.engine));
  if (rule.what == fault_kind::faulty)
    return rule.count > 0 && (has_missed || std::ranges::none_of(words<misdeed_kind>, has_happened)) ? "message" : "";
  if (type.name == asynchrony_name) return has_happened("delay") ? "" : "message";
  if (!has_missed && has_happened(type.counted_as)) return "";
  if (type.timing == fault_timing::share) return rule.permille > 0 ? "message" : "";
  const bool is_on =
      type.timing == fault_timing::moments && (rule.per_minute > 0 || !rule.at_ms.empty() || !rule.on.empty());
  return !is_on ? "" : hits_engines(rule.what) ? "engine" : "node";
}

std::string_view name_of_fault(fault_kind kind) noexcept {
  return type_of(kind).name;
}

} // namespace hanse::sim
