#include "hanse/lab/files/declared_figure.hpp"

#include "hanse/lab/files/formula.hpp"

#include <charconv>
#include <nlohmann/json.hpp>
#include <set>

namespace hanse::app {
namespace {

void read_summary(object_reader& in, declared_figure& f) {
  using enum declared_figure::summary;
  static const std::map<std::string, declared_figure::summary> plain{{"count", count}, {"bytes", bytes}, {"sum", sum},
                                                                     {"mean", mean},   {"min", min},     {"max", max}};
  const auto take = in.text("take", "count");
  if (const auto found = plain.find(take); found != plain.end()) {
    f.take = found->second;
  } else {
    f.take = quantile;
    const auto* end = take.data() + take.size();
    const bool is_read = take.starts_with('p') && std::from_chars(take.data() + 1, end, f.quantile).ptr == end;
    if (!is_read || !(f.quantile > 0 && f.quantile <= 100))
      return in.problem("take", "expected count, sum, mean, min, max, a percentile such as p99, or bytes");
    f.quantile /= 100;
  }
  if (!f.protocol.empty() && f.take != count && f.take != bytes) in.problem("take", "a protocol has count and bytes");
  if (f.protocol.empty() && f.take == bytes) in.problem("take", "only a protocol has bytes; take the sum of a field");
  if (f.take == count && !f.field.empty()) in.problem("field", "a count has no field; say in \"take\" what you want");
}

std::string unit_of_declared(const declared_figure& f) {
  using enum declared_figure::summary;
  const std::string unit = f.take == bytes       ? "bytes"
                           : !f.protocol.empty() ? "messages"
                           : f.take == count     ? "events"
                           : f.field.empty()     ? "ms"
                                                 : f.field;
  return f.is_per_node ? unit + " / node" : unit;
}

declared_figure read_figure(object_reader& in, std::uint32_t nodes) {
  declared_figure f{{in.name("name")}, in.text("event"), in.text("protocol"), in.text("field")};
  f.protocol = f.protocol.substr(0, f.protocol.find('/'));
  in.texts_by_key("where", f.where);
  if (f.event.empty() == f.protocol.empty()) in.problem("", R"(expected either "event" or "protocol")");
  if (!f.protocol.empty() && (!f.field.empty() || !f.where.empty())) in.problem("", "only an event has fields");
  read_summary(in, f);
  f.since = in.text("since", "start");
  if (f.since != "start" && f.since != "work" && !f.since.starts_with("event:") && !f.since.starts_with("fault:"))
    in.problem("since", R"(expected "start", "work", "event:NAME" or "fault:KIND")");
  f.is_per_node = in.flag("per_node");
  if (const auto formula = in.text("theory"); !formula.empty()) {
    const auto value = value_of_formula(formula, nodes);
    if (value) f.theory = *value;
    if (!value) in.problem("theory", value.error().detail);
  }
  if (const auto axes = in.choice("log", {"none", "x", "y", "xy"}); axes != "none") f.style.log = axes;
  f.style.unit = unit_of_declared(f);
  return f;
}

} // namespace

std::vector<declared_figure> read_figures(object_reader& scenario, std::uint32_t nodes) {
  std::set<std::string> taken{"variant",       "seed",   "ok",       "calls",        "failures", "calls_per_second",
                              "p50_ms",        "p99_ms", "messages", "own_messages", "bytes",    "advert_bytes",
                              "parts_left_out"};
  std::vector<declared_figure> figures;
  scenario.each("figures", [&](object_reader& in) {
    const auto& name = figures.emplace_back(read_figure(in, nodes)).style.name;
    if (!taken.insert(name).second) in.problem("name", "another column is called \"" + name + "\"; choose a new name");
  });
  return figures;
}

} // namespace hanse::app
