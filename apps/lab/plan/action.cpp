#include "hanse/lab/plan/action.hpp"

#include "hanse/lab/plan/plan.hpp"

namespace hanse::sim {
namespace {

/// Returns what a key adds to the description of its action.
struct key_in_words {
  const action_key& key;
  const scenario& s;

  std::string with_name(std::string_view value) const {
    return std::string{", "} + key.name + ' ' + std::string{value};
  }

  std::string operator()(std::uint32_t* node) const {
    return (std::string_view{key.name} == "node" ? " " : std::string{" "} + key.name + ' ') + node_name(s, *node);
  }
  std::string operator()(std::uint64_t* number) const {
    return *number == 0 && key.use == key_use::optional ? "" : with_name(std::to_string(*number));
  }
  std::string operator()(bool* flag) const { return *flag ? std::string{", "} + key.name : ""; }
  std::string operator()(std::string* text) const { return text->empty() ? "" : with_name(*text); }
  std::string operator()(byzantine_behaviour* behaviour) const { return with_name(to_string(*behaviour)); }
  std::string operator()(topic_index* topic) const { return with_name(s.topics.at(std::to_underlying(*topic)).name); }
  std::string operator()(auto*) const { return ""; } // an action that has more has `in_words`
};

} // namespace

bool operator==(const action& a, const action& b) {
  const auto is_same = [](const action_key& one, const action_key& other) {
    return std::visit([&other](auto* value) { return *value == *std::get<decltype(value)>(other.value); }, one.value);
  };
  return a.at == b.at && a.name() == b.name() && std::ranges::equal(a.keys(), b.keys(), is_same);
}

std::string describe(const action& a, const scenario& s) {
  auto line = std::to_string(a.at) + ' ' + std::string{a.name()};
  if (const auto own = a.what_->in_words(s, a.at); !own.empty()) return line + ' ' + own;
  for (const auto& key : a.keys()) line += std::visit(key_in_words{key, s}, key.value);
  return line;
}

} // namespace hanse::sim
