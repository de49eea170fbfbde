#include "hanse/lab/plan/fault_type.hpp"

#include "hanse/lab/plan/work.hpp"

namespace hanse::sim {

std::vector<fault_file> fault_files(); // the build writes this function

const fault_types& all_fault_types() {
  static const auto types = [] {
    fault_types all;
    for (const auto& file : fault_files()) all.append_range(file.rules);
    std::ranges::stable_sort(all, {}, [](const fault_type& t) { return std::ranges::find(words<fault_kind>, t.name); });
    return all;
  }();
  return types;
}

const std::vector<action>& all_action_types() {
  static const auto types = [] {
    std::vector<action> all{{0, send_work{}},    {0, enter_work{}}, {0, leave_work{}},  {0, put_work{}},
                            {0, promote_work{}}, {0, expel_work{}}, {0, publish_work{}}};
    for (const auto& file : fault_files()) all.append_range(file.actions);
    return all;
  }();
  return types;
}

const action* action_called(std::string_view name) {
  const auto& all = all_action_types();
  const auto found = std::ranges::find(all, name, &action::name);
  return found == all.end() ? nullptr : &*found;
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
  std::map<std::string_view, std::string> texts;
  for (const auto& key : a.keys())
    if (const auto* text = std::get_if<std::string*>(&key.value)) texts[key.name] = **text;
  const auto &protocol = texts["protocol"], &handler = texts["handler"], &engine = texts["engine"];
  return (protocol + handler + engine).empty() ? "" : aim_name(a.name(), protocol, handler, engine);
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
