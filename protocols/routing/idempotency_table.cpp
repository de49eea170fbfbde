// A record: key = caller ‖ engine ‖ idempotency key; value = [1, request, forget_ms, kind, body], where kind is `ask`
// until there is an answer.
#include "hanse/protocols/routing/idempotency_table.hpp"

#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse {

namespace {

constexpr std::uint64_t idempotency_version = 1;
constexpr time_ms make_room_pause_ms = 1000; ///< between two searches of the whole table

std::size_t size_if_large(const idempotency_table::outcome& end) {
  return end.body.size() > idempotent_answer_max ? end.body.size() : 0;
}

shared_bytes doubt(std::string detail) {
  return shared_bytes{encode(fault_body{errc::in_doubt, std::move(detail), 0, {}})};
}

/// Whether the engine may have handled the request, so that it must not get it again.
bool was_handled(const envelope& answer) {
  if (answer.kind == message_kind::reply) return true;
  const auto fault = decode_fault(answer.body.view());
  if (fault && fault->outcome) return fault->outcome != request_outcome::unhandled;
  return !fault || fault->code == errc::engine_error || fault->code == errc::in_doubt;
}

} // namespace

bytes internal::encode_idempotency_record(const idempotency_record& r) {
  return encode_array(idempotency_version, r.request, r.forget_ms, r.end.kind, r.end.body);
}

expected<internal::idempotency_record> internal::decode_idempotency_record(byte_view value) {
  idempotency_record r;
  msgpack_reader in{value};
  read_head(in, 5, idempotency_version);
  read_values(in, r.request, r.forget_ms, field(r.end.kind, message_kind::fault), field(r.end.body, body_size_max));
  HANSE_CHECK(in.finish());
  return r;
}

digest internal::digest_of_request(const envelope& request) {
  return blake2b_256({as_byte_view(request.protocol.name), split_call(request.body.view()).arguments});
}

expected<unit> internal::check_same_request(const digest& first, const envelope& repetition) {
  if (first == digest_of_request(repetition)) return ok();
  return error{errc::bad_value, "the idempotency key has been used for another request; take a new one"};
}

std::optional<idempotency_table::outcome> internal::outcome_to_remember(const envelope& answer) {
  using outcome = idempotency_table::outcome;
  if (!was_handled(answer)) return std::nullopt;
  const auto call = read_call(answer.body.view());
  const bool came_in_pieces = call && call->header.transfer; // these are gone when the request is repeated
  if (came_in_pieces || answer.body.size() > body_size_max) return answer_too_large();
  return outcome{answer.kind, answer.body};
}

/// Stored records are compared with this body, so its text must not change.
const idempotency_table::outcome& internal::answer_too_large() {
  static const idempotency_table::outcome lost{message_kind::fault,
                                               doubt("it was handled; the answer was too large to be remembered")};
  return lost;
}

record idempotency_table::record_of(const key& k, const entry* e) {
  const auto& [caller, engine, number] = k;
  record r{std::string{idempotency_records}, {}, {}};
  append(r.key, caller.wire());
  append(r.key, engine.wire());
  for (int shift = 56; shift >= 0; shift -= 8) r.key.push_back(static_cast<std::byte>(number >> shift));
  if (!e) return r;
  r.value = internal::encode_idempotency_record(
      {e->request, e->forget_ms, {e->waiting.empty() ? e->end.kind : message_kind::ask, e->end.body}});
  return r;
}

expected<idempotency_table::key> idempotency_table::key_in(const record& r) {
  constexpr auto size = identity::size_bytes;
  const byte_view stored{r.key};
  if (stored.size() != 2 * size + 8) return errc::bad_value;
  HANSE_TRY(const auto caller, identity::decode_unchecked(stored.first(size)));
  HANSE_TRY(const auto engine, identity::decode_unchecked(stored.subspan(size, size)));
  std::uint64_t number = 0;
  for (const auto b : stored.last(8)) number = number << 8 | std::to_integer<std::uint64_t>(b);
  return key{caller, engine, number};
}

expected<unit> idempotency_table::restore(const record& r) {
  HANSE_TRY(const auto k, key_in(r));
  HANSE_TRY(const auto stored, internal::decode_idempotency_record(r.value));
  entry e{stored.request, stored.forget_ms, {}, stored.end};
  if (e.end.kind == message_kind::ask)
    e.end = {message_kind::fault, doubt("its node stopped while the engine handled it")};
  const auto large_size = size_if_large(e.end);
  if (!entries_.try_emplace(k, std::move(e)).second) return ok();
  if (large_size != 0) large_answers_.restore({}, large_size);
  ++per_caller_[std::get<0>(k)];
  key_shares_.restore({});
  return ok();
}

std::vector<record> idempotency_table::records_of(const identity& engine) const {
  std::vector<record> all;
  for (const auto& [k, e] : entries_) {
    if (std::get<1>(k) != engine) continue;
    auto moving = e;
    if (size_if_large(e.end) != 0) moving.end = internal::answer_too_large(); // a move carries no large answer
    all.push_back(record_of(k, &moving));
  }
  return all;
}

expected<bool> idempotency_table::adopt(const identity& engine, const record& r) {
  HANSE_TRY(const auto k, key_in(r));
  if (std::get<1>(k) != engine) return error{errc::bad_value, "an idempotency key belongs to another engine"};
  if (entries_.contains(k)) return false;
  HANSE_CHECK(restore(r));
  return true;
}

expected<idempotency_table::verdict> idempotency_table::take(const envelope& request, time_ms now,
                                                             const account& from) {
  const key k{request.source, request.destination, request.idempotency_key()};
  if (const auto i = entries_.find(k); i != entries_.end()) {
    auto& e = i->second;
    HANSE_CHECK(internal::check_same_request(e.request, request));
    if (e.waiting.empty()) return verdict{false, e.end};
    e.waiting.push_back(request.id);
    return verdict{};
  }
  const auto count = per_caller_.find(request.source);
  if (count != per_caller_.end() && per_caller_max_.is_reached_by(count->second))
    return error{errc::queue_full, "too many idempotency keys of this caller are remembered; each is for an hour"};
  if (!key_shares_.take(from.node, 1, from.established)) {
    const auto holder = key_shares_.largest_user();
    return error{errc::queue_full, "too many idempotency keys are remembered, most of them " +
                                       (holder ? "for the node " + to_short_string(holder) : "from before a restart") +
                                       "; each is for an hour"};
  }
  ++per_caller_[request.source];
  const auto hash = internal::digest_of_request(request);
  open_.emplace(std::pair{request.source, request.id}, k);
  const auto& e = entries_.emplace(k, entry{hash, now + idempotency_ms, {request.id}, {}, from.node}).first->second;
  return verdict{true, {}, record_of(k, &e)};
}

std::pair<std::vector<message_id>, std::optional<record>> idempotency_table::answered(const envelope& answer) {
  if (is_working_notice(answer)) return {};
  const auto found = open_.extract(std::pair{answer.destination, answer.in_reply_to});
  if (!found) return {};
  const auto i = entries_.find(found.mapped());
  if (i == entries_.end()) return {};
  auto& e = i->second;
  auto others = std::exchange(e.waiting, {});
  std::erase(others, answer.in_reply_to);
  const auto end = internal::outcome_to_remember(answer);
  if (!end) {
    auto gone = record_of(i->first, nullptr);
    erase(i);
    return {std::move(others), std::move(gone)};
  }
  keep_answer(e, *end);
  return {std::move(others), record_of(i->first, &e)};
}

void idempotency_table::keep_answer(entry& e, outcome end) {
  if (const auto size = size_if_large(e.end); size != 0) large_answers_.give_back(e.node, size);
  const auto size = size_if_large(end);
  const bool fits = size == 0 || large_answers_.take(e.node, size);
  lacks_answer_space_ |= !fits;
  e.end = fits ? std::move(end) : internal::answer_too_large();
}

void idempotency_table::undo(const envelope& request) {
  const auto found = open_.extract(std::pair{request.source, request.id});
  if (const auto i = found ? entries_.find(found.mapped()) : entries_.end(); i != entries_.end()) erase(i);
}

void idempotency_table::reopen(const envelope& request) {
  const key k{request.source, request.destination, request.idempotency_key()};
  const auto known = entries_.find(k);
  if (known == entries_.end() || !known->second.waiting.empty()) return;
  known->second.waiting = {request.id};
  open_.emplace(std::pair{request.source, request.id}, k);
}

idempotency_table::table::iterator idempotency_table::erase(table::iterator gone) {
  const auto count = per_caller_.find(std::get<0>(gone->first));
  if (--count->second == 0) per_caller_.erase(count);
  key_shares_.give_back(gone->second.node);
  keep_answer(gone->second, {});
  return entries_.erase(gone);
}

void idempotency_table::engine_removed(const identity& engine) {
  for (auto& [k, e] : entries_) {
    if (std::get<1>(k) != engine || e.waiting.empty()) continue;
    for (const auto id : std::exchange(e.waiting, {})) open_.erase(std::pair{std::get<0>(k), id});
    keep_answer(e, {message_kind::fault, doubt("the engine ended while it handled it")});
  }
}

std::vector<record> idempotency_table::drop(const identity& node) {
  for (auto& [k, e] : entries_)
    if (e.node == node && e.waiting.empty()) e.forget_ms = 0;
  return forget_due(0);
}

std::vector<record> idempotency_table::sweep(time_ms now) {
  return forget_due(std::exchange(lacks_answer_space_, false) ? now : now - std::min(now, idempotency_grace_ms));
}

std::vector<record> idempotency_table::make_room(const identity& caller, time_ms now) {
  const auto count = per_caller_.find(caller);
  if (count != per_caller_.end() && count->second >= per_caller_max_.size()) return forget_due(now, caller);
  if (now < made_room_ms_ + make_room_pause_ms) return {};
  made_room_ms_ = now;
  return forget_due(now);
}

std::vector<record> idempotency_table::forget_due(time_ms until, const identity& caller) {
  std::vector<record> gone;
  auto i = caller ? entries_.lower_bound({caller, identity{}, 0}) : entries_.begin();
  while (i != entries_.end() && (!caller || std::get<0>(i->first) == caller)) {
    if (i->second.forget_ms > until) {
      ++i;
      continue;
    }
    for (const auto id : i->second.waiting) open_.erase(std::pair{std::get<0>(i->first), id});
    gone.push_back(record_of(i->first, nullptr));
    i = erase(i);
  }
  return gone;
}

} // namespace hanse
