// See ../object_data.hpp.
#include "hanse/actors/object_data.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/turns/internal/durable_engines.hpp"
#include "hanse/actors/turns/internal/engine_rows.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"

namespace hanse {
namespace {

using internal::object_part;

expected<internal::turn_rows> rows_on_disk(node& n, const identity& engine) {
  HANSE_TRY(auto disk, n.core()->durable->disk());
  return internal::rows_of(std::move(disk), engine);
}

/// Returns the time and the message in the row of an object's timer.
expected<std::pair<time_ms, internal::object_message>> read_object_timer(byte_view row) {
  HANSE_TRY(const auto timer, internal::engine_state::decode_timer(row));
  HANSE_TRY(auto message, internal::decode_object_message(timer.body.view()));
  return std::pair{timer.due_ms, std::move(message)};
}

/// Adds nothing if the conversation has ended since its number was read.
expected<unit> add_conversation(std::vector<waiting_conversation>& to, const internal::turn_rows& rows,
                                std::uint64_t number) {
  HANSE_TRY(const auto stored, rows.get(internal::conversation_key(number)));
  if (stored.empty()) return ok();
  HANSE_TRY(const auto row, internal::decode_conversation_row(stored));
  const auto name = internal::object_timer(row.key, object_part::conversation, internal::sortable(number));
  HANSE_TRY(const auto timer_row, rows.get(internal::row_key(internal::row_kind::timer, name)));
  if (timer_row.empty()) return ok();
  HANSE_TRY(const auto timer, read_object_timer(timer_row));
  to.push_back({number, row.key, timer.second.handler, number / 1000, timer.first, {}});
  for (std::size_t i = 0; i < row.asked.size(); ++i)
    if (row.outcomes[i] == internal::conversation_row::heard::nothing) to.back().waits_for.push_back(row.asked[i]);
  return ok();
}

expected<std::vector<stored_object::message>> kept_by_object(const internal::turn_rows& rows, std::string_view key,
                                                             object_part part) {
  std::vector<stored_object::message> messages;
  for (std::uint64_t after = 0;;) {
    HANSE_TRY(const auto kept, internal::next_kept_message(rows, internal::object_row(key, part), after));
    if (!kept) return messages;
    messages.push_back({kept->in.message.source, kept->number / 1000});
    after = kept->number;
  }
}

/// Runs `change` between two turns of the engine, and waits for its commit. `not_found` is no failure for the log.
expected<unit> change_objects(node& n, const identity& id,
                              std::function<expected<unit>(internal::turn_objects&)> change) {
  const auto done = std::make_shared<expected<unit>>(ok());
  const auto chore = [done, change = std::move(change)](internal::turn_machine& machine) -> expected<unit> {
    HANSE_TRY(auto* objects, machine.objects());
    *done = change(*objects);
    return done->code() == errc::not_found ? ok() : *done;
  };
  HANSE_CHECK(internal::run_chore(*n.core(), id, chore));
  return *done;
}

} // namespace

expected<std::vector<std::string>> object_keys(node& n, const identity& engine, std::string_view prefix,
                                               std::string_view from, std::size_t limit) {
  HANSE_TRY(const auto rows, rows_on_disk(n, engine));
  std::vector<std::string> keys;
  for (std::string next{from}; keys.size() < limit; next = keys.back() + '\1') {
    HANSE_TRY(const auto found, rows.scan(internal::row_key(internal::row_kind::object, prefix),
                                          internal::row_key(internal::row_kind::object, next), 1));
    if (found.empty()) break;
    const auto& row = found.front().first;
    keys.push_back(row.substr(1, row.find('\0') - 1));
  }
  return keys;
}

expected<stored_object> read_object(node& n, const identity& engine, std::string_view key) {
  HANSE_TRY(const auto rows, rows_on_disk(n, engine));
  HANSE_TRY(const auto stored, rows.get(internal::object_row(key, object_part::head)));
  if (stored.empty()) return error{errc::not_found, "there is no object \"" + std::string{key} + '"'};
  HANSE_TRY(auto head, internal::decode_object_head(stored));
  stored_object found;
  found.since_ms = head.born / 1000;
  found.state = std::move(head.state);
  HANSE_TRY(const auto timers,
            rows.scan(internal::row_key(internal::row_kind::timer, internal::object_timer_prefix(key))));
  for (const auto& [row, value] : timers) {
    const auto name = internal::parse_object_timer(std::string_view{row}.substr(1));
    if (name && name->part == object_part::conversation)
      HANSE_CHECK(add_conversation(found.conversations, rows, internal::from_sortable(name->rest)));
    if (!name || name->part != object_part::timer) continue;
    HANSE_TRY(const auto timer, read_object_timer(value));
    const bool is_sent_again = name->rest.starts_with('\0');
    found.timers.push_back({is_sent_again ? "" : std::string{name->rest}, timer.second.handler, timer.first});
  }
  HANSE_TRY(found.promised, kept_by_object(rows, key, object_part::promise));
  HANSE_TRY(found.postponed, kept_by_object(rows, key, object_part::postponed));
  return found;
}

expected<std::vector<waiting_conversation>> waiting_conversations(node& n, const identity& engine, std::uint64_t after,
                                                                  std::size_t limit) {
  HANSE_TRY(const auto rows, rows_on_disk(n, engine));
  std::vector<waiting_conversation> waiting;
  while (waiting.size() < limit) {
    HANSE_TRY(const auto page, rows.scan(internal::row_key(internal::row_kind::conversation),
                                         internal::conversation_key(after) + '\0', limit - waiting.size()));
    if (page.empty()) break;
    for (const auto& row : page) {
      after = internal::from_sortable(row.first.substr(1));
      HANSE_CHECK(add_conversation(waiting, rows, after));
    }
  }
  return waiting;
}

expected<unit> end_conversation(node& n, const identity& engine, std::uint64_t number) {
  return change_objects(n, engine, [number](auto& objects) { return objects.waits().cut_short(number); });
}

expected<unit> erase_object(node& n, const identity& engine, const std::string& key) {
  return change_objects(n, engine, [key](auto& objects) { return objects.erase(key); });
}

} // namespace hanse
