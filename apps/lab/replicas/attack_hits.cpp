// See internal/attack_hits.hpp.
#include "hanse/lab/replicas/internal/attack_hits.hpp"

#include <algorithm>

namespace hanse::test {
namespace {

constexpr std::size_t restated_parts_max = 12;    // of one action; more: longer files, and more runs to shrink them
constexpr std::size_t restated_singles_max = 200; // that one action has hit; more: each hit takes longer
constexpr std::size_t restated_value_max = 100;   // bytes; a longer value is no use to a reader
constexpr std::uint64_t restated_number_max = UINT32_MAX; // a larger one is a time or an id, and no position
constexpr std::size_t restated_numbers = 2;               // of a position, such as a height and a round

std::vector<sim::field_test> position_of(const message_fields& fields) {
  std::vector<sim::field_test> where;
  for (const auto& [name, number] : fields.numbers(restated_numbers))
    if (!name.empty() && number <= restated_number_max && fields.number(name) == number &&
        std::ranges::count(where, name, &sim::field_test::field) == 0)
      where.push_back({name, {number, number}});
  return where;
}

bool is_alike(const sim::interception& a, const sim::interception& b) {
  return a.aim.handler == b.aim.handler && a.field == b.field && a.value == b.value;
}

/// Makes `where` include another position.
void widen_position(std::vector<sim::field_test>& where, const std::vector<sim::field_test>& other) {
  std::vector<sim::field_test> both;
  for (const auto& test : where)
    if (const auto same = std::ranges::find(other, test.field, &sim::field_test::field); same != other.end())
      both.push_back(
          {test.field, {std::min(test.numbers.min, same->numbers.min), std::max(test.numbers.max, same->numbers.max)}});
  where = std::move(both);
}

} // namespace

bool is_at(const std::vector<sim::field_test>& where, const message_fields& fields) {
  return std::ranges::all_of(where, [&](const sim::field_test& test) {
    if (!test.value.hex.empty()) return to_hex(fields.encoded(test.field)) == test.value.hex;
    const auto number = fields.number(test.field);
    return number && *number >= test.numbers.min && *number <= test.numbers.max;
  });
}

void attack_hits::add(const sim::interception& a, const std::string& handler, std::uint32_t receiver,
                      const message_fields& fields, const changed_message* change) {
  ++count_;
  const auto has_value = [](const sim::field_test& test) { return !test.value.hex.empty(); };
  is_too_varied_ |= handler.empty() || receiver == sim::any_node || std::ranges::any_of(a.aim.where, has_value) ||
                    (change && change->value.size() > restated_value_max) || singles_.size() == restated_singles_max;
  if (is_too_varied_) return;
  auto single = a;
  single.aim = {.nodes = {receiver}, .handler = handler, .where = position_of(fields)};
  for (const auto& test : a.aim.where)
    if (!std::ranges::contains(single.aim.where, test.field, &sim::field_test::field)) single.aim.where.push_back(test);
  single.pick = 0;
  if (change) {
    single.kind = sim::interception_kind::set;
    single.field = change->field;
    single.value = {to_hex(change->value), change->value_in_words};
  }
  const auto is_same = [&](const sim::interception& known) {
    return is_alike(known, single) && known.aim.nodes == single.aim.nodes && known.aim.where == single.aim.where;
  };
  if (std::ranges::none_of(singles_, is_same)) singles_.push_back(std::move(single));
}

std::vector<sim::interception> attack_hits::restate(const sim::interception& a) const {
  if (is_too_varied_ || a.stays || singles_.empty()) return {a};
  if (singles_.size() <= restated_parts_max) return singles_;
  std::vector<sim::interception> parts;
  for (const auto& single : singles_) {
    const auto part = std::ranges::find_if(parts, [&](const sim::interception& known) {
      return is_alike(known, single) && (single.field.empty() || known.aim.where == single.aim.where);
    });
    if (part == parts.end()) {
      parts.push_back(single);
      continue;
    }
    widen_position(part->aim.where, single.aim.where);
    if (auto& nodes = part->aim.nodes; !std::ranges::contains(nodes, single.aim.nodes.front()))
      nodes.insert(std::ranges::upper_bound(nodes, single.aim.nodes.front()), single.aim.nodes.front());
  }
  return parts.size() > restated_parts_max ? std::vector{a} : parts;
}

} // namespace hanse::test
