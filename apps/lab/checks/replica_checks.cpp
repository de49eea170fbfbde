#include "hanse/lab/checks/replica_checks.hpp"

#include <algorithm>

namespace hanse::sim {
namespace {

using found_report = std::optional<contradicting_report>;

/// Returns "term=7 node=n2".
expected<std::string> report_in_words(const engine_report& report, const std::vector<std::string>& names) {
  auto fields = report.fields;
  fields.emplace("node", report.node);
  std::string words;
  for (const auto& name : names) {
    if (fields.contains(name)) {
      words += (words.empty() ? "" : " ") + name + '=' + fields[name];
      continue;
    }
    std::string known;
    for (const auto& [other, value] : fields) known += (known.empty() ? "" : ", ") + other;
    return error{errc::bad_config, '"' + report.name + "\" has no field \"" + name + "\", only " + known};
  }
  return words;
}

/// Shortens a long text to its beginning and the place where it first differs from `other`.
std::string excerpt_of(const std::string& text, const std::string& other) {
  constexpr std::size_t part_size = 60; // bytes; two excerpts have to fit into an error
  if (text.size() <= 4 * part_size) return text;
  const auto common = static_cast<std::size_t>(std::ranges::mismatch(text, other).in1 - text.begin());
  const auto from = std::max(common, 2 * part_size) - part_size;
  return text.substr(0, part_size) + (from > part_size ? "…" : "") + text.substr(from, 2 * part_size) +
         (from + 2 * part_size < text.size() ? "…" : "");
}

struct log_entry {
  std::string text;
  const engine_report* report = nullptr;
};
using replica_log = std::vector<log_entry>;

/// Returns where `part` differs from `log`, if it begins at `offset`.
found_report fork_between(const replica_log& log, std::size_t offset, const replica_log& part) {
  for (std::size_t i = 0; i < part.size() && offset + i < log.size(); ++i) {
    const auto &ours = log[offset + i], &theirs = part[i];
    if (ours.text != theirs.text)
      return contradicting_report{"the logs fork at entry " + std::to_string(offset + i + 1) + ": " +
                                      ours.report->node + " reported " + excerpt_of(ours.text, theirs.text) + ", and " +
                                      theirs.report->node + " reported " + excerpt_of(theirs.text, ours.text),
                                  {*ours.report, *theirs.report}};
  }
  return std::nullopt;
}

/// Returns the first place in `log` from which `part` agrees with it, or else the first place of its first entry.
std::optional<std::size_t> place_in_log(const replica_log& log, const replica_log& part) {
  std::optional<std::size_t> first;
  for (std::size_t offset = 0; offset < log.size(); ++offset) {
    if (log[offset].text != part.front().text) continue;
    if (!fork_between(log, offset, part)) return offset;
    if (!first) first = offset;
  }
  return first;
}

/// The reports of each incarnation of each node. First incarnations come first.
using log_parts = std::map<std::pair<std::uint32_t, std::string>, replica_log>;

expected<log_parts> parts_of_logs(const std::vector<engine_report>& reports, const std::vector<std::string>& entry) {
  log_parts parts;
  for (const auto& report : reports) {
    HANSE_TRY(auto text, report_in_words(report, entry));
    parts[{report.life, report.node}].push_back({std::move(text), &report});
  }
  return parts;
}

/// Joins the parts into one log, until two of them fork. Leaves those in `parts` that have no place in it.
found_report join_parts(log_parts& parts) {
  replica_log log;
  for (auto count = parts.size() + 1; std::exchange(count, parts.size()) > parts.size();)
    for (auto next = parts.begin(); next != parts.end();) {
      const auto& [incarnation, part] = *next;
      const auto offset = incarnation.first == 0 ? std::optional<std::size_t>{0} : place_in_log(log, part);
      if (!offset) {
        ++next;
        continue;
      }
      if (auto fork = fork_between(log, *offset, part)) return fork;
      for (auto i = log.size() - *offset; i < part.size(); ++i) log.push_back(part[i]);
      next = parts.erase(next);
    }
  return std::nullopt;
}

} // namespace

expected<found_report> find_disagreement(const std::vector<engine_report>& reports, const std::vector<std::string>& by,
                                         const std::vector<std::string>& same) {
  std::map<std::string, log_entry> firsts;
  for (const auto& report : reports) {
    HANSE_TRY(const auto key, report_in_words(report, by));
    HANSE_TRY(const auto values, report_in_words(report, same));
    const auto& first = firsts.try_emplace(key, log_entry{values, &report}).first->second;
    if (first.text != values)
      return found_report{{report.name + (key.empty() ? "" : ' ' + key) + ": " + first.report->node + " reported " +
                               excerpt_of(first.text, values) + ", and later " + report.node + " reported " +
                               excerpt_of(values, first.text),
                           {*first.report, report}}};
  }
  return found_report{};
}

expected<found_report> find_fork(const std::vector<engine_report>& reports, const std::vector<std::string>& entry) {
  HANSE_TRY(auto parts, parts_of_logs(reports, entry));
  return join_parts(parts);
}

std::size_t count_unplaced(const std::vector<engine_report>& reports, const std::vector<std::string>& entry) {
  auto parts = parts_of_logs(reports, entry);
  if (!parts || join_parts(*parts)) return 0;
  std::size_t count = 0;
  for (const auto& [incarnation, part] : *parts) count += part.size();
  return count;
}

expected<found_report> find_unfollowed(const std::vector<engine_report>& causes,
                                       const std::vector<engine_report>& effects, const follow_rule& rule) {
  std::map<std::string, std::vector<const engine_report*>> by_key;
  for (const auto& effect : effects) {
    HANSE_TRY(const auto key, report_in_words(effect, rule.same));
    by_key[key].push_back(&effect);
  }
  for (const auto& cause : causes) {
    HANSE_TRY(const auto key, report_in_words(cause, rule.same));
    const auto follows_at = [&](const std::string& node) {
      const bool may_precede = node != cause.node && !rule.same.empty();
      const auto follows = [&](const engine_report& effect) {
        const bool is_earlier = node == cause.node && effect.at_ms == cause.at_ms ? effect.number < cause.number
                                                                                  : effect.at_ms < cause.at_ms;
        return effect.node == node && effect.at_ms <= rule.deadline_of(cause) && (may_precede || !is_earlier);
      };
      return std::ranges::any_of(by_key[key], [&](const auto* effect) { return follows(*effect); }) ||
             std::ranges::any_of(rule.lost, follows);
    };
    const auto nodes = rule.at == follow_rule::place::same ? std::vector{cause.node} : rule.nodes;
    const auto lacking = std::ranges::find_if_not(nodes, follows_at);
    const bool needs_one = rule.at == follow_rule::place::any;
    if (needs_one ? std::ranges::any_of(nodes, follows_at) : lacking == nodes.end()) continue;
    return found_report{{cause.node + " reported " + cause.name + (key.empty() ? "" : ' ' + key) + ", but " +
                             (needs_one ? "no node reported" : *lacking + " did not report"),
                         {cause}}};
  }
  return found_report{};
}

} // namespace hanse::sim
