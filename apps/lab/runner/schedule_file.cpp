#include "hanse/lab/runner/schedule_file.hpp"

#include "hanse/lab/faults/path_faults.hpp"
#include "hanse/text/json/body_text.hpp"

#include <ranges>

namespace hanse::app {
namespace {

using nlohmann::json;
using nlohmann::ordered_json;
using sim::key_use;
using node_list = std::vector<std::uint32_t>;
using node_numbers = std::map<std::string, std::uint32_t>;

/// Releases up to 0.9 have saved a partition as one action of this name for each pair of nodes.
constexpr const char* single_path = "block";

std::vector<std::string> topic_names(const sim::scenario& s) {
  return s.topics | std::views::transform(&sim::topic_rule::name) | std::ranges::to<std::vector>();
}

/// Reads the value of one key.
struct action_key_reader {
  object_reader& in;
  const sim::action_key& key;
  const sim::scenario& s;
  const node_numbers& numbers;

  void operator()(std::uint32_t* node) const {
    const bool may_be_any = key.use == key_use::optional;
    const auto name = may_be_any ? in.text(key.name, "any") : in.required_text(key.name);
    const auto known = numbers.find(name);
    *node = known == numbers.end() ? sim::any_node : known->second;
    if (name == "any" && !may_be_any)
      in.problem(key.name, '"' + in.text("do") + R"(" needs a node, found "any")");
    else if (name != "any" && known == numbers.end())
      in.problem(key.name, "no node is called \"" + name + '"');
  }

  /// A name may be that of a group.
  node_list nodes_called(const std::vector<std::string>& names) const {
    node_list nodes;
    for (const auto& name : names) {
      const auto known = numbers.find(name);
      const auto named = known == numbers.end() ? nodes_of(s, name) : node_list{known->second};
      if (named.empty()) in.problem(key.name, "no node is called \"" + name + '"');
      nodes.append_range(named);
    }
    return nodes;
  }

  void operator()(node_list* nodes) const {
    const auto* given = in.find(key.name);
    *nodes = nodes_called(given && given->is_string() ? std::vector{in.text(key.name)} : in.texts(key.name));
  }

  void operator()(std::vector<node_list>* groups) const {
    constexpr const char* form = R"(lists of nodes, such as [["a", "b"], ["c"]])";
    const auto* given = in.require(key.name, form);
    if (!given) return;
    const auto is_group = [](const json& v) { return v.is_array() && std::ranges::all_of(v, &json::is_string); };
    if (!given->is_array() || !std::ranges::all_of(*given, is_group))
      return in.problem(key.name, std::string{"expected "} + form + ", found " + describe(*given));
    for (const auto& group : *given) groups->push_back(nodes_called(group));
  }

  void operator()(std::uint64_t* number) const {
    *number =
        in.number(key.name, 0, std::min(key.most, wire_number_max), key.use == key_use::until_end ? s.duration_ms : 0);
  }

  void operator()(sim::range* numbers_given) const {
    if (in.require(key.name, "a number, or two of them")) read_range(in, key.name, *numbers_given);
  }

  void operator()(bool* flag) const { *flag = in.flag(key.name); }
  void operator()(std::string* text) const {
    *text = key.use == key_use::required ? in.required_text(key.name) : in.text(key.name);
  }
  void operator()(std::vector<std::string>* texts) const { *texts = in.texts(key.name); }

  template <class Choice>
  void choose(Choice* value, const std::vector<std::string>& words) const {
    *value = static_cast<Choice>(std::ranges::find(words, in.required_choice(key.name, words)) - words.begin());
  }

  void operator()(sim::topic_index* topic) const {
    if (s.topics.empty()) return in.problem(key.name, R"(expected "topics" in the scenario)");
    choose(topic, topic_names(s));
  }

  template <class Choice>
    requires std::is_enum_v<Choice>
  void operator()(Choice* value) const {
    choose(value, {sim::words<Choice>.begin(), sim::words<Choice>.end()});
  }

  sim::field_value field_value_of(const json& value) const {
    const auto body = body_from_text(to_line(json::array({value})));
    if (!body) in.problem(key.name, body.error().detail);
    return {body ? to_hex(byte_view{*body}.subspan(1)) : "", to_line(value)}; // without the head of the list
  }

  void operator()(sim::field_value* value) const {
    if (const auto* given = in.require(key.name, "what the field gets")) *value = field_value_of(*given);
  }

  /// A field has a value, or two numbers [first, last].
  void operator()(std::vector<sim::field_test>* tests) const {
    const auto where = read_object(in, key.name);
    for (const auto& [field, value] : where.items()) {
      const auto pair = value.is_array() ? value : json::array({value, value});
      auto& test = tests->emplace_back(sim::field_test{field});
      const auto is_number = [&value](const json& end) { // a single 2.0 may be meant for a field of that type
        return value.is_array() ? whole_number_of(end).has_value() : end.is_number_unsigned();
      };
      if (pair.size() == 2 && is_number(pair[0]) && is_number(pair[1]))
        test.numbers = {pair[0].get<std::uint64_t>(), pair[1].get<std::uint64_t>()};
      else
        test.value = field_value_of(value);
      if (test.numbers.min > test.numbers.max) in.problem(key.name, "expected [first, last] for \"" + field + '"');
    }
  }
};

/// Writes the value of one key, unless it is not set.
struct action_key_writer {
  ordered_json& out;
  const sim::action_key& key;
  const sim::scenario& s;

  static json plain(const sim::field_value& value) {
    const auto encoded = from_hex(value.hex);
    const auto decoded = encoded ? body_to_json(*encoded) : json{};
    return decoded ? *decoded : json{};
  }

  ordered_json names_of(const node_list& nodes) const {
    auto names = ordered_json::array();
    for (const auto node : nodes) names.push_back(node_name(s, node));
    return names;
  }

  void operator()(std::uint32_t* node) const { out[key.name] = node_name(s, *node); }
  void operator()(node_list* nodes) const {
    if (!nodes->empty()) out[key.name] = names_of(*nodes);
  }
  void operator()(std::vector<node_list>* groups) const {
    for (const auto& group : *groups) out[key.name].push_back(names_of(group));
  }
  void operator()(std::uint64_t* number) const {
    if (*number != 0 || key.use != key_use::optional) out[key.name] = *number;
  }
  void operator()(sim::range* numbers) const { out[key.name] = {numbers->min, numbers->max}; }
  void operator()(bool* flag) const {
    if (*flag) out[key.name] = true;
  }
  void operator()(std::string* text) const {
    if (!text->empty()) out[key.name] = without_variables(*text);
  }
  void operator()(std::vector<std::string>* texts) const {
    for (const auto& text : *texts) out[key.name].push_back(without_variables(text));
  }
  void operator()(sim::topic_index* topic) const { out[key.name] = s.topics.at(std::to_underlying(*topic)).name; }

  template <class Choice>
    requires std::is_enum_v<Choice>
  void operator()(Choice* value) const {
    out[key.name] = sim::to_string(*value);
  }

  void operator()(sim::field_value* value) const { out[key.name] = plain(*value); }
  void operator()(std::vector<sim::field_test>* tests) const {
    for (const auto& [field, numbers, value] : *tests)
      out[key.name][field] = !value.hex.empty()           ? plain(value)
                             : numbers.min == numbers.max ? json(numbers.min)
                                                          : json::array({numbers.min, numbers.max});
  }
};

/// Collects the single paths of an older file, and joins those with the same times into partitions.
class path_migration {
public:
  void read(object_reader& in, time_ms at, const sim::scenario& s, const node_numbers& numbers) {
    std::uint32_t from = 0, to = 0;
    for (const auto& key : sim::action_keys{{"node", &from}, {"to", &to}})
      std::visit(action_key_reader{in, key, s, numbers}, key.value);
    const auto until_ms = in.number("until_ms", 0, wire_number_max, 0);
    const bool one_way = in.flag("one_way");
    if (from == to) return;
    auto& blocked = paths_[{at, until_ms, one_way}];
    blocked[from].insert(to);
    if (!one_way) blocked[to].insert(from);
  }

  /// The nodes that miss the same others form a side.
  void move_to(std::vector<sim::action>& schedule) {
    for (auto& [when, blocked] : std::exchange(paths_, {})) {
      const auto [at, until_ms, one_way] = when;
      for (const auto& entry : blocked) {
        const auto others = entry.second;
        if (others.empty()) continue;
        node_list side;
        for (auto& [node, missed] : blocked) {
          if (missed != others) continue;
          side.push_back(node);
          missed.clear();
        }
        for (const auto node : one_way ? node_list{} : side)
          for (const auto other : others) blocked.at(other).erase(node);
        schedule.emplace_back(at, sim::partition_fault{{{side, {others.begin(), others.end()}}, one_way}, until_ms});
      }
    }
  }

private:
  std::map<std::tuple<time_ms, time_ms, bool>, std::map<std::uint32_t, std::set<std::uint32_t>>> paths_;
};

} // namespace

std::vector<sim::action> read_schedule(object_reader& in, const sim::scenario& s) {
  node_numbers numbers;
  for (const auto& name : sim::node_names(s)) numbers.emplace(name, static_cast<std::uint32_t>(numbers.size()));
  std::vector<std::string> names;
  for (const auto& type : sim::all_action_types()) names.emplace_back(type.name());
  names.emplace_back(single_path);

  std::vector<sim::action> schedule;
  path_migration paths;
  in.each("schedule", [&](object_reader& o) {
    const auto at = o.number("at_ms", 0, wire_number_max, 0);
    const auto name = o.required_choice("do", names);
    if (name == single_path) return paths.read(o, at, s, numbers);
    paths.move_to(schedule);
    const auto* type = sim::action_called(name);
    if (!type) return;
    auto& a = schedule.emplace_back(*type);
    a.at = at;
    for (std::size_t i = 0; i < a.keys().size(); ++i) { // a value may bring further keys
      const auto key = a.keys()[i];
      std::visit(action_key_reader{o, key, s, numbers}, key.value);
    }
    if (const auto problem = a.problem(); !problem.empty()) o.problem("", problem);
  });
  paths.move_to(schedule);
  std::ranges::stable_sort(schedule, {}, &sim::action::at);
  return schedule;
}

ordered_json json_of_schedule(const std::vector<sim::action>& schedule, const sim::scenario& s) {
  auto all = ordered_json::array();
  for (const auto& a : schedule) {
    ordered_json out{{"at_ms", a.at}, {"do", a.name()}};
    for (const auto& key : a.keys()) std::visit(action_key_writer{out, key, s}, key.value);
    all.push_back(std::move(out));
  }
  return all;
}

} // namespace hanse::app
