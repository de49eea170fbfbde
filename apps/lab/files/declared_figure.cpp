#include "hanse/lab/files/declared_figure.hpp"

#include "hanse/lab/files/formula.hpp"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include <set>
#include <span>

namespace hanse::app {
namespace {

void read_summary(object_reader& in, declared_figure& f) {
  using enum declared_figure::summary;
  static const std::map<std::string, declared_figure::summary> plain{
      {"count", count}, {"bytes", bytes}, {"sum", sum},          {"mean", mean},
      {"min", min},     {"max", max},     {"variance", variance}};
  const auto take = in.text("take", "count");
  if (const auto found = plain.find(take); found != plain.end()) {
    f.take = found->second;
  } else {
    f.take = quantile;
    const auto* end = take.data() + take.size();
    const bool is_read = take.starts_with('p') && std::from_chars(take.data() + 1, end, f.quantile).ptr == end;
    if (!is_read || !(f.quantile > 0 && f.quantile <= 100))
      return in.problem("take", "expected count, sum, mean, variance, min, max, a percentile such as p99, or bytes");
    f.quantile /= 100;
  }
  if (!f.protocol.empty() && f.take != count && f.take != bytes) in.problem("take", "a protocol has count and bytes");
  if (f.protocol.empty() && f.take == bytes) in.problem("take", "only a protocol has bytes; take the sum of a field");
  if (f.take == count && !f.field.empty()) in.problem("field", "a count has no field; say in \"take\" what you want");
}

std::string unit_of_declared(const declared_figure& f) {
  using enum declared_figure::summary;
  if (!f.formula.empty()) return "";
  std::string unit = f.take == bytes       ? "bytes"
                     : !f.protocol.empty() ? "messages"
                     : f.take == count     ? "events"
                     : f.field.empty()     ? "ms"
                                           : f.field;
  if (f.take == variance) unit += "²";
  return f.is_per_node ? unit + " / node" : unit;
}

void read_period_of_figure(object_reader& in, declared_figure& f) {
  const auto is_happening = [](const std::string& text) {
    return text.starts_with("event:") || text.starts_with("fault:");
  };
  f.since = in.text("since", "start");
  if (f.since != "start" && f.since != "work" && !is_happening(f.since))
    in.problem("since", R"(expected "start", "work", "event:NAME" or "fault:KIND")");
  f.until = in.text("until", "end");
  if (f.until != "end" && !is_happening(f.until))
    in.problem("until", R"(expected "end", "event:NAME" or "fault:KIND"; for a time, use "length_ms")");
  f.length_ms = in.number("length_ms", 1, 86'400'000, 0);
  if (f.length_ms > 0 && f.until != "end")
    in.problem("until", R"("length_ms" ends the figure, too; give only one of the two)");
}

/// Checks a formula of `f` that may name the figures `known`. Returns those that it names and that run along the same
/// field as `f`.
std::vector<std::string> check_formula(object_reader& in, const std::string& key, const std::string& formula,
                                       const declared_figure& f, std::span<const declared_figure> known,
                                       std::uint32_t nodes) {
  std::vector<std::string> sources;
  const auto check_name = [&](const std::string& name, std::optional<double> argument) -> expected<double> {
    const auto wrong = [&](const std::string& why) { return error{errc::bad_value, '"' + name + "\" " + why}; };
    if (name == f.along && !argument) return 1.0;
    const auto other = std::ranges::find_if(known, [&](const declared_figure& k) { return k.style.name == name; });
    if (other == known.end() && std::ranges::count(built_in_figures, name) == 0)
      return wrong(
          "is unknown; expected nodes, ln, log2, log10, exp, sqrt, floor, ceil, the field in \"along\", "
          "a built-in figure, or a figure that stands earlier in the list and has no \"-\" or \".\" in its name");
    const auto along = other == known.end() ? "" : other->along;
    if (along.empty() && argument) return wrong("has only one value in a run; leave out the parentheses");
    if (along.empty()) return 1.0;
    if (along == f.along) sources.push_back(name);
    if (along == f.along || argument) return 1.0;
    return wrong("runs along \"" + along + "\"; choose one of its values, as in " + name +
                 "(1), or give this figure the same \"along\"");
  };
  if (const auto value = value_of_formula(formula, nodes, check_name); !value) in.problem(key, value.error().detail);
  return sources;
}

/// Reads the last of `figures`.
void read_figure(object_reader& in, std::span<declared_figure> figures, std::uint32_t nodes) {
  auto& f = figures.back();
  f = {{in.name("name")}, in.text("event"), in.text("protocol"), in.text("field")};
  f.protocol = f.protocol.substr(0, f.protocol.find('/'));
  f.formula = in.text("formula");
  f.along = in.text("along");
  in.texts_by_key("where", f.where);
  if (std::ranges::count(std::array{f.event.empty(), f.protocol.empty(), f.formula.empty()}, false) != 1)
    in.problem("", R"(expected either "event", "protocol" or "formula")");
  if (!f.protocol.empty() && (!f.field.empty() || !f.where.empty() || !f.along.empty()))
    in.problem("", "only an event has fields");
  read_summary(in, f);
  read_period_of_figure(in, f);
  f.is_per_node = in.flag("per_node");
  if (!f.formula.empty()) {
    for (const auto* key : {"field", "where", "take", "since", "until", "length_ms"})
      if (in.has(key)) in.problem(key, "a formula measures nothing itself; move this key to the figures that it names");
    f.sources = check_formula(in, "formula", f.formula, f, figures.first(figures.size() - 1), nodes);
    if (!f.along.empty() && f.sources.empty() && in.problems().empty())
      in.problem("along", "no figure in the formula runs along \"" + f.along + R"("; name one, or leave out "along")");
  }
  f.theory = in.text("theory");
  if (!f.theory.empty()) check_formula(in, "theory", f.theory, f, figures, nodes);
  if (const auto axes = in.choice("log", {"auto", "none", "x", "y", "xy"}); axes != "auto") f.style.log = axes;
  f.style.unit = unit_of_declared(f);
}

} // namespace

std::vector<declared_figure> read_figures(object_reader& scenario, std::uint32_t nodes) {
  std::set<std::string> taken{"variant", "seed", "ok", "parts_left_out"};
  for (const auto name : built_in_figures) taken.emplace(name);
  std::vector<declared_figure> figures;
  scenario.each("figures", [&](object_reader& in) {
    figures.emplace_back();
    read_figure(in, figures, nodes);
    const auto& name = figures.back().style.name;
    if (!taken.insert(name).second) in.problem("name", "another column is called \"" + name + "\"; choose a new name");
  });
  return figures;
}

} // namespace hanse::app
