// See internal/attack_hits.hpp.
#include "hanse/lab/replicas/internal/attack_hits.hpp"

#include <algorithm>

namespace hanse::test {
namespace {

constexpr std::size_t restated_parts_max = 12;  // of one action; more: longer files, and more runs to shrink them
constexpr std::size_t restated_value_max = 100; // bytes; a longer value is no use to a reader
constexpr std::size_t restated_numbers = 2;     // of a position, such as a height and a round

std::vector<sim::field_test> position_of(const message_fields& fields) {
  std::vector<sim::field_test> where;
  for (const auto& [name, number] : fields.numbers(restated_numbers))
    if (!name.empty() && number <= wire_number_max && fields.number(name) == number &&
        std::ranges::count(where, name, &sim::field_test::field) == 0)
      where.push_back({name, {number, number}});
  return where;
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
  is_too_varied_ |= handler.empty() || receiver == sim::any_node || !a.aim.where.empty() ||
                    (change && change->value.size() > restated_value_max);
  if (is_too_varied_) return;
  const auto where = position_of(fields);
  const auto value = change ? sim::field_value{to_hex(change->value), change->value_in_words} : sim::field_value{};
  const auto field = change ? change->field : "";
  auto part = std::ranges::find_if(parts_, [&](const sim::interception& known) {
    return known.aim.handler == handler && known.field == field && known.value == value &&
           (!change || known.aim.where == where);
  });
  if (part == parts_.end()) {
    part = parts_.insert(part, a);
    if (!field.empty()) part->kind = sim::interception_kind::set;
    part->aim = {.handler = handler, .where = where};
    part->pick = 0;
    part->field = field;
    part->value = value;
  }
  widen_position(part->aim.where, where);
  if (std::ranges::count(part->aim.nodes, receiver) == 0) part->aim.nodes.push_back(receiver);
  std::ranges::sort(part->aim.nodes);
  is_too_varied_ = parts_.size() > restated_parts_max;
}

std::vector<sim::interception> attack_hits::restate(const sim::interception& a) const {
  return is_too_varied_ || a.stays || parts_.empty() ? std::vector{a} : parts_;
}

} // namespace hanse::test
