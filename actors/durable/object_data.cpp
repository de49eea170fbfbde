// See ../object_data.hpp.
#include "hanse/actors/object_data.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/durable/internal/object_checks.hpp"
#include "hanse/actors/engine/bodies/body_loader.hpp"
#include "hanse/actors/engine/bodies/description.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"

namespace hanse {
namespace {

using internal::object_part;

std::vector<durable_engine::state_reader> state_readers(node& n, const identity& engine) {
  const auto running = n.core()->durable->find(engine);
  return running ? running->state_readers() : std::vector<durable_engine::state_reader>{};
}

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

/// Adds nothing if the workflow has ended since its number was read.
expected<unit> add_workflow(std::vector<waiting_conversation>& to, const internal::turn_rows& rows,
                            durable_engine* running, std::uint64_t number) {
  HANSE_TRY(const auto stored, rows.get(internal::workflow_key(number)));
  if (stored.empty()) return ok();
  HANSE_TRY(const auto row, internal::decode_workflow_row(stored));
  const auto name = internal::object_timer(row.key, object_part::conversation, internal::sortable(number));
  HANSE_TRY(const auto timer_row, rows.get(internal::row_key(internal::row_kind::timer, name)));
  if (timer_row.empty()) return ok();
  HANSE_TRY(const auto timer, read_object_timer(timer_row));
  to.push_back({number, row.key, timer.second.handler, number / 1000, std::max(timer.first, row.timeout_at_ms), {}});
  for (std::size_t i = 0; i < row.asked.size(); ++i)
    if (row.is_open(i)) to.back().waits_for.push_back(row.asked[i]);
  if (!running) return ok();
  const auto machine = running->machine();
  for (std::uint32_t i = 0; i < row.asked.size(); ++i)
    if (machine->outbox().has_durable_call(row.asked[i], {number, i}) && machine->outbox().is_failing(row.asked[i]))
      to.back().unreached.push_back(row.asked[i]);
  return ok();
}

/// `next` returns the message after a number.
expected<std::vector<stored_object::message>> list_kept(const auto& next) {
  std::vector<stored_object::message> messages;
  for (std::uint64_t after = 0;;) {
    HANSE_TRY(const auto kept, next(after));
    if (!kept) return messages;
    messages.push_back({kept->in.message.source, kept->number / 1000});
    after = kept->number;
  }
}

expected<failed_object> describe_failed(const internal::turn_rows& rows, const internal::failed_turn& failed) {
  const auto name = internal::object_timer(failed.key, object_part::retry);
  HANSE_TRY(const auto row, rows.get(internal::row_key(internal::row_kind::timer, name)));
  HANSE_TRY(const auto timer, internal::engine_state::decode_timer(row));
  HANSE_TRY(const auto kept, internal::next_waiting_message(rows, failed.key, failed.number - 1));
  return failed_object{failed.number, failed.key,   kept ? kept->in.message.source : identity{},
                       failed.tries,  timer.due_ms, {failed.why.code, failed.why.detail}};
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
  const auto running = n.core()->durable->find(engine);
  stored_object found;
  found.since_ms = head.born / 1000;
  found.state = std::move(head.state);
  if (const auto readers = state_readers(n, engine); !readers.empty())
    found.state_type = internal::describe_type(readers.front());
  HANSE_TRY(const auto timers,
            rows.scan(internal::row_key(internal::row_kind::timer, internal::object_timer_prefix(key))));
  for (const auto& [row, value] : timers) {
    const auto name = internal::parse_object_timer(std::string_view{row}.substr(1));
    if (name && name->part == object_part::conversation)
      HANSE_CHECK(add_workflow(found.conversations, rows, running.get(), internal::from_sortable(name->rest)));
    if (!name || name->part != object_part::timer) continue;
    HANSE_TRY(const auto timer, read_object_timer(value));
    const bool is_sent_again = name->rest.starts_with('\0');
    found.timers.push_back({is_sent_again ? "" : std::string{name->rest}, timer.second.handler, timer.first});
  }
  const auto promises = internal::object_row(key, object_part::promise);
  const auto next_promised = [&](std::uint64_t after) { return internal::next_kept_message(rows, promises, after); };
  const auto next_postponed = [&](std::uint64_t after) { return internal::next_waiting_message(rows, key, after); };
  HANSE_TRY(found.promised, list_kept(next_promised));
  HANSE_TRY(found.postponed, list_kept(next_postponed));
  HANSE_TRY(const auto failed, internal::read_failed_turn(rows, key));
  if (!failed) return found;
  HANSE_TRY(found.failed, describe_failed(rows, *failed));
  return found;
}

expected<std::vector<failed_object>> failed_objects(node& n, const identity& engine, std::uint64_t after,
                                                    std::size_t limit) {
  HANSE_TRY(const auto rows, rows_on_disk(n, engine));
  HANSE_TRY(const auto turns, internal::scan_failed_turns(rows, after, limit));
  std::vector<failed_object> all;
  for (const auto& failed : turns) {
    HANSE_TRY(all.emplace_back(), describe_failed(rows, failed));
  }
  return all;
}

expected<bytes> read_object_state(node& n, const identity& engine, std::string_view key) {
  HANSE_TRY(const auto rows, rows_on_disk(n, engine));
  HANSE_TRY(const auto stored, rows.get(internal::object_row(key, object_part::head)));
  HANSE_TRY(auto head, internal::decode_object_head(stored));
  return std::move(head.state);
}

expected<unit> write_object_states(node& n, const identity& engine, std::vector<object_state> states) {
  return internal::replace_states(n, engine, std::move(states), internal::state_check{});
}

expected<unit> internal::check_state_types(node& n, const identity& engine, const std::vector<object_state>& states) {
  const auto readers = state_readers(n, engine);
  for (const auto& [key, state] : states) {
    bytes body{std::byte{0x91}};
    append(body, state);
    const auto read_with = [&body](durable_engine::state_reader read) {
      skipped_fields unknown;
      return read_without_loss(body, [read](caf::deserializer& f, std::size_t&) { return read(f); }, &unknown);
    };
    if (!readers.empty() && std::ranges::none_of(readers, [&](auto read) { return read_with(read).has_value(); }))
      return error{errc::schema_mismatch, "the state of \"" + key + "\" does not fit the engine's type: " +
                                              read_with(readers.front()).error().detail + "; correct its line"};
  }
  return ok();
}

expected<unit> internal::check_siblings(node& n, const identity& engine) {
  return run_maintenance(*n.core(), engine, [](turn_machine& m) { return m.moves().check_siblings(); });
}

expected<unit> internal::replace_states(node& n, const identity& engine, std::vector<object_state> states,
                                        state_check check) {
  for (const auto& [key, state] : states) {
    msgpack_reader in{state, store_value_size_max};
    in.allow_arguments();
    in.raw();
    if (const auto read = in.finish(); !read)
      return error{errc::bad_value,
                   "the state of \"" + key + "\" is not one msgpack value: " + to_string(read.error())};
  }
  auto replace = [states = std::move(states), check = std::move(check)](turn_machine& machine) -> expected<unit> {
    HANSE_TRY(auto* objects, machine.objects());
    HANSE_TRY(const auto* rows, machine.rows());
    std::vector<bytes> stored;
    for (const auto& next : states) {
      HANSE_CHECK(machine.moves().check_here(next.key));
      HANSE_TRY(const auto row, rows->get(object_row(next.key, object_part::head)));
      HANSE_TRY(auto head, decode_object_head(row));
      stored.push_back(std::move(head.state));
    }
    if (check) HANSE_CHECK(check(states, stored));
    for (const auto& next : states) HANSE_CHECK(objects->set_state(next.key, next.state));
    return ok();
  };
  return run_maintenance(*n.core(), engine, std::move(replace));
}

expected<std::vector<waiting_conversation>> waiting_conversations(node& n, const identity& engine, std::uint64_t after,
                                                                  std::size_t limit) {
  HANSE_TRY(const auto rows, rows_on_disk(n, engine));
  const auto running = n.core()->durable->find(engine);
  std::vector<waiting_conversation> waiting;
  while (waiting.size() < limit) {
    HANSE_TRY(const auto page, rows.scan(internal::row_key(internal::row_kind::workflow),
                                         internal::workflow_key(after) + '\0', limit - waiting.size()));
    if (page.empty()) break;
    for (const auto& row : page) {
      after = internal::from_sortable(row.first.substr(1));
      HANSE_CHECK(add_workflow(waiting, rows, running.get(), after));
    }
  }
  return waiting;
}

expected<unit> end_conversation(node& n, const identity& engine, std::uint64_t number) {
  return internal::change_objects(*n.core(), engine,
                                  [number](auto& objects) { return objects.waits().cut_short(number); });
}

expected<unit> erase_object(node& n, const identity& engine, const std::string& key) {
  return internal::change_objects(*n.core(), engine, [key](auto& objects) { return objects.erase(key); });
}

expected<unit> spread_keys(node& n, const identity& engine, const key_change& change) {
  return internal::run_maintenance(*n.core(), engine,
                                   [change](auto& machine) { return machine.moves().change(change); });
}

expected<unit> check_spread(node& n, const identity& engine, const key_change& change) {
  return internal::run_maintenance(*n.core(), engine, [change](auto& machine) -> expected<unit> {
    HANSE_CHECK(machine.moves().plan(change));
    return ok();
  });
}

expected<spread_progress> progress_of_spread(node& n, const identity& engine, std::size_t limit) {
  using stage = internal::resharding_state::stage;
  const auto found = std::make_shared<spread_progress>();
  HANSE_CHECK(internal::run_maintenance(*n.core(), engine, [=](internal::turn_machine& machine) -> expected<unit> {
    const auto& resharding = machine.moves().resharding();
    if (!resharding) return ok();
    const auto& unheard = machine.moves().unheard();
    *found = {resharding->from, resharding->to, resharding->at != stage::greeting, resharding->at == stage::finished};
    found->waits_for = found->has_begun ? resharding->unfinished : std::vector(unheard.begin(), unheard.end());
    HANSE_TRY(const auto* rows, machine.rows());
    HANSE_TRY(const auto transfers, internal::scan_key_transfers(*rows, {}, limit));
    for (const auto& transfer : transfers)
      found->keys.push_back({transfer.key, transfer.is_kept() ? engine : transfer.other,
                             transfer.is_kept() ? transfer.other : engine,
                             transfer.is == internal::key_transfer::kind::disputed});
    HANSE_TRY(found->open_questions, internal::count_forwarded_calls(*rows, 1024));
    return ok();
  }));
  return *found;
}

} // namespace hanse
