// See failed_messages.hpp.
#include "hanse/node/objects/failed_messages.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/durable/internal/copies.hpp"
#include "hanse/actors/durable/internal/durable_engines.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/durable/internal/event_retries.hpp"
#include "hanse/actors/engine_data.hpp"
#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/turn/internal/dead_letter_rows.hpp"
#include "hanse/protocols/turn/internal/sibling_messages.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"
#include "hanse/text/json/body_text.hpp"

#include <thread>

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr std::size_t failed_body_shown_max = 4096; ///< bytes; of a larger body, the operator sees only the size
constexpr std::size_t dead_letters_per_page = 16;   ///< their list fits a message to an operator's node
constexpr std::size_t workflows_examined = 64;
constexpr int delivery_polls = 100; ///< a delivered message leaves the disk a second later
constexpr std::chrono::milliseconds delivery_poll_pause{40};
constexpr std::size_t held_rows_at_once = 64;

/// Whether a message to a sibling has an object, or a message for one. A part that cannot be read may have.
bool carries_data(const envelope& message) {
  using word = internal::sibling_message_kind;
  const auto part = internal::read_sibling_part(message);
  return !part || part->of.word == word::message || (part->of.word == word::object && !part->payload.empty());
}

/// Whether a stored message of this kind is `wanted`. Damaged rows count as none, because they must not keep an engine
/// from being deleted.
bool has_message(const internal::turn_rows& rows, internal::row_kind kind,
                 const std::function<bool(const envelope&)>& wanted) {
  for (std::string from;;) {
    const auto page = rows.scan(internal::row_key(kind), from, held_rows_at_once);
    if (!page || page->empty()) return false;
    for (const auto& [row, value] : *page) {
      if (kind == internal::row_kind::unsent) {
        if (const auto unsent = decode_envelope(shared_bytes::copy_of(value)); unsent && wanted(*unsent)) return true;
      } else if (const auto dead = internal::decode_dead_letter_row(value); dead && wanted(dead->message)) {
        return true;
      }
    }
    from = page->back().first + '\0';
  }
}

/// Leaves out the answers to plain callers, which have expired by the time that anybody looks.
bool has_stored_call(node& n, const identity& engine, const std::function<bool(const envelope&)>& wanted) {
  const auto disk = n.core()->durable->disk();
  return disk && has_message(internal::rows_of(*disk, engine), internal::row_kind::unsent,
                             [&wanted](const envelope& e) { return !internal::is_answer_kind(e) && wanted(e); });
}

/// Returns none for damaged data, too.
std::optional<internal::resharding_state> stored_resharding(const internal::turn_rows& rows) {
  auto resharding = internal::read_resharding(rows);
  return resharding ? *std::move(resharding) : std::nullopt;
}

/// A retired engine has given all its objects away, so its other messages belong to objects that live on, too.
bool holds_for_siblings(node& n, const identity& engine, const std::set<identity>& deleted, internal::row_kind kind) {
  const auto disk = n.core()->durable->disk();
  if (!disk) return false;
  const auto rows = internal::rows_of(*disk, engine);
  const auto resharding = stored_resharding(rows);
  if (!resharding) return false;
  const auto is_left = [&](const identity& sibling) {
    return !resharding->is_lost(sibling) && !deleted.contains(sibling);
  };
  const bool has_heirs = resharding->at == internal::resharding_state::stage::finished &&
                         std::ranges::count(resharding->to, engine) == 0 &&
                         std::ranges::any_of(resharding->to, is_left);
  return has_message(rows, kind, [&](const envelope& message) {
    const auto call = internal::read_call(message.body.view());
    if (call && internal::is_sibling_message(message, call->header))
      return is_left(message.destination) && carries_data(message);
    return has_heirs && !internal::is_any_answer(message);
  });
}

failed_message with_failed_body(failed_message item, byte_view body) {
  item.size_bytes = body.size();
  if (body.size() > failed_body_shown_max) return item;
  json shown{{"msgpack", to_hex(arguments_of(body))}};
  spell_out_body(shown, "body");
  item.body = std::move(shown["body"]);
  return item;
}

failed_message dead_letter_of(const given_up_message& m) {
  return {.at_ms = m.at_ms,
          .reason = to_string(m.why),
          .receiver = m.receiver,
          .number = m.number,
          .protocol = to_string(m.protocol),
          .in_doubt = m.why.code == errc::in_doubt};
}

failed_message listed_record_of(const internal::unhandled_events& record, const identity& engine) {
  failed_message item{
      .at_ms = record.at_ms, .reason = sentence_about(record), .receiver = engine, .events = record.count};
  if (record.has_places()) item.source = record.publisher;
  (record.cause == internal::unhandled_cause::declined ? item.retry_number : item.number) = record.number;
  return item;
}

} // namespace

failed_message describe_failed(const failed_object& turn) {
  return {.at_ms = turn.number / 1000,
          .reason = to_string(turn.why),
          .source = turn.sender,
          .number = turn.number,
          .key = turn.key,
          .tries = turn.tries,
          .next_try_ms = turn.next_try_ms};
}

expected<engine_set_aside_request::reply> list_failed_messages(node& n, const identity& engine, std::uint64_t after) {
  engine_set_aside_request::reply answer;
  if (after == 0) {
    HANSE_TRY(const auto set_aside, set_aside_messages(n, engine));
    for (const auto& m : set_aside) {
      if (m.event_count != 0) continue; // these may be many, so they come in pages
      answer.messages.push_back(with_failed_body({m.at_ms, m.reason, m.source, engine}, m.body));
      if (m.retry_number != 0) answer.messages.back().retry_number = m.retry_number;
    }
  }
  HANSE_TRY(const auto dead_letters, given_up_messages(n, engine, after, dead_letters_per_page));
  HANSE_TRY(const auto holding, failed_objects(n, engine, after, dead_letters_per_page));
  std::map<std::uint64_t, failed_message> by_number;
  for (const auto& m : dead_letters) {
    by_number[m.number] = with_failed_body(dead_letter_of(m), m.body);
    by_number[m.number].source = engine;
  }
  HANSE_TRY(const auto records, internal::unhandled_events_of(n, engine));
  for (const auto& r : records)
    if (r.number > after) by_number[r.number] = listed_record_of(r, engine);
  for (const auto& turn : holding) {
    by_number[turn.number] = describe_failed(turn);
    by_number[turn.number].receiver = engine;
  }
  while (by_number.size() > dead_letters_per_page) by_number.erase(std::prev(by_number.end()));
  for (auto& [number, item] : by_number) answer.messages.push_back(std::move(item));
  if (by_number.size() == dead_letters_per_page) answer.continue_after = by_number.rbegin()->first;
  return answer;
}

bool holds_messages(node& n, const identity& engine, const std::set<identity>& deleted) {
  return holds_for_siblings(n, engine, deleted, internal::row_kind::unsent) ||
         holds_for_siblings(n, engine, deleted, internal::row_kind::dead_letter);
}

void await_forwarded_messages(node& n, const identity& engine, const std::set<identity>& deleted) {
  for (int polls = 0; polls < delivery_polls && holds_for_siblings(n, engine, deleted, internal::row_kind::unsent);
       ++polls)
    std::this_thread::sleep_for(delivery_poll_pause);
}

std::vector<undelivered_messages> undelivered_of(node& n, const identity& engine) {
  std::vector<undelivered_messages> all;
  // The disk of a running engine still has the messages that were delivered in the last second.
  if (const auto open = n.core()->durable->find(engine); open && !open->state().is_closed) {
    const auto machine = open->machine();
    for (const auto& receiver : machine->outbox().destinations())
      all.push_back({receiver, machine->outbox().count_to(receiver), machine->causes().followers_at(receiver)});
    return all;
  }
  std::map<identity, std::uint64_t> counts;
  has_stored_call(n, engine, [&counts](const envelope& call) {
    ++counts[call.destination];
    return false;
  });
  for (const auto& [receiver, count] : counts) all.push_back({receiver, count});
  return all;
}

std::set<identity> await_own_messages(node& n, const identity& engine, const std::set<identity>& ignored) {
  for (int polls = 0;; ++polls) {
    std::set<identity> in_outbox, waiting;
    for (const auto& some : undelivered_of(n, engine))
      if (!ignored.contains(some.receiver)) in_outbox.insert(some.receiver);
    if (in_outbox.empty()) return waiting;
    has_stored_call(n, engine, [&](const envelope& message) {
      const auto call = internal::read_call(message.body.view());
      if (in_outbox.contains(message.destination) && !(call && internal::is_sibling_message(message, call->header)))
        waiting.insert(message.destination);
      return waiting.size() == in_outbox.size();
    });
    const auto running = n.core()->durable->find(engine);
    if (waiting.empty() || !running || running->state().is_closed || polls == delivery_polls) return waiting;
    std::this_thread::sleep_for(delivery_poll_pause);
  }
}

bool has_dead_letter_to_others(node& n, const identity& engine, const std::set<identity>& ignored) {
  const auto disk = n.core()->durable->disk();
  return disk && has_message(internal::rows_of(*disk, engine), internal::row_kind::dead_letter, [&](const envelope& e) {
           const auto call = internal::read_call(e.body.view());
           return e.source == engine && !ignored.contains(e.destination) && !internal::is_any_answer(e) &&
                  !(call && internal::is_sibling_message(e, call->header));
         });
}

bool has_undelivered(node& n, const identity& engine) {
  return has_stored_call(n, engine, [](const envelope&) { return true; });
}

std::optional<internal::resharding_state> spread_of(node& n, const identity& engine) {
  const auto disk = n.core()->durable->disk();
  return disk ? stored_resharding(internal::rows_of(*disk, engine)) : std::nullopt;
}

expected<std::vector<engine_problems>> troubles_of_engines(node& n) {
  HANSE_TRY(const auto stored, stored_engines(n));
  HANSE_TRY(const auto running, n.local_engines());
  std::vector<engine_problems> all;
  for (const auto& e : stored) {
    auto& troubles = all.emplace_back();
    const auto entry = std::ranges::find(running, e.id, &engine_entry::id);
    troubles.name = entry == running.end() || entry->name.empty() ? to_string(e.id) : entry->name;
    HANSE_TRY(const auto first, given_up_messages(n, e.id, 0, 1));
    troubles.has_dead_letters = !first.empty();
    HANSE_TRY(const auto set_aside, set_aside_messages(n, e.id));
    for (const auto& m : set_aside) // release 0.10 has stored single events
      if (m.retry_number != 0 && m.event_count == 0) ++troubles.skipped_events[internal::unhandled_cause::declined];
    HANSE_TRY(const auto records, internal::unhandled_events_of(n, e.id));
    for (const auto& r : records) troubles.skipped_events[r.cause] += r.count;
    troubles.used_bytes = e.bytes;
    if (const auto open = n.core()->durable->find(e.id)) {
      const auto machine = open->machine();
      troubles.quota_bytes = machine->quota_bytes();
      troubles.resharding = machine->moves().check_siblings();
      troubles.missing_causes = machine->missing_causes();
      std::ranges::copy(machine->causes().awaited(), std::back_inserter(troubles.missing_causes));
      troubles.owners = machine->doubts().owners();
      std::erase(troubles.owners, e.id);
      HANSE_TRY(const auto askers, machine->doubts().awaited_askers());
      troubles.awaited_askers.assign(askers.begin(), askers.end());
    }
    HANSE_TRY(troubles.retired_receivers, internal::retired_receivers_of(*n.core(), e.id));
    HANSE_TRY(troubles.failed, failed_objects(n, e.id, 0, 1));
    HANSE_TRY(troubles.waiting, waiting_conversations(n, e.id, 0, workflows_examined));
  }
  return all;
}

} // namespace hanse::app
