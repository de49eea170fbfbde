// See internal/overflow_rows.hpp.
#include "hanse/protocols/turn/internal/overflow_rows.hpp"

namespace hanse::internal {
namespace {

std::string tail_key(std::uint64_t number, std::size_t offset) {
  return row_key(row_kind::overflow, sortable(number), sortable(offset));
}

} // namespace

envelope head_of(envelope message) {
  if (message.body.size() > body_size_max)
    message.body = shared_bytes::copy_of(message.body.view().first(body_size_max));
  return message;
}

std::vector<std::string> overflow_keys_of(const envelope& message) {
  std::vector<std::string> keys;
  for (auto offset = body_size_max; offset < message.body.size(); offset += body_size_max)
    keys.push_back(tail_key(message.id, offset));
  return keys;
}

turn_rows::list overflow_rows_of(const envelope& message) {
  turn_rows::list rows;
  auto rest = message.body.view();
  for (auto& key : overflow_keys_of(message)) {
    rest = rest.subspan(body_size_max);
    rows.emplace_back(std::move(key), to_bytes(rest.first(std::min(body_size_max, rest.size()))));
  }
  return rows;
}

expected<envelope> with_overflow(envelope head, const turn_rows& rows, std::size_t size_max) {
  if (head.body.size() < body_size_max) return head;
  auto body = to_bytes(head.body.view());
  for (auto offset = body_size_max; body.size() == offset; offset += body_size_max) {
    HANSE_TRY(const auto more, rows.get(tail_key(head.id, offset)));
    if (body.size() + more.size() > size_max) return errc::too_long;
    append(body, more);
  }
  head.body = shared_bytes{std::move(body)};
  return head;
}

} // namespace hanse::internal
