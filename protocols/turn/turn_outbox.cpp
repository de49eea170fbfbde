// See internal/turn_outbox.hpp.
#include "hanse/protocols/turn/internal/turn_outbox.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/routing/internal/value_write.hpp"
#include "hanse/protocols/turn/internal/overflow_rows.hpp"

#include <format>

namespace hanse::internal {
namespace {

constexpr std::size_t rows_loaded_at_once = 8; ///< each may have a MiB
constexpr std::size_t queue_places_max = 8192;

/// An older message could arrive when its receiver has forgotten whether it was handled.
constexpr time_ms outbox_age_max_ms = durable_memory_ms - 24 * 3'600'000ULL;

/// Whether the message is an event or a write to a domain's values. Its own node takes it, and remembers it for ever.
bool is_order(const envelope& e) {
  return e.kind == message_kind::ask &&
         (e.protocol.name == actors_protocol().name || e.protocol == value_write_protocol());
}

/// A request is free, because its answer may take long, or depend on a later message. A message that travels in pieces
/// fills the window, because later ones would overtake it and be refused. The window has no more messages than a
/// stream.
std::size_t window_cost(const envelope& e, std::size_t places, const capacity& limits) {
  const auto queue_window_bytes = limits.lane_window_bytes.size();
  if (e.kind == message_kind::ask) return 0;
  if (e.body.size() > body_size_max) return queue_window_bytes;
  const auto messages = std::min(places, limits.stream_messages.size());
  return std::max(e.body.size(), (queue_window_bytes + messages - 1) / messages);
}

shared_bytes with_position(const shared_bytes& body, const outbox_position& position) {
  auto call = read_call(body.view());
  if (!call) return body; // the receiver refuses it
  call->header.position = position;
  auto numbered = encode(call->header);
  append(numbered, call->arguments);
  return shared_bytes{std::move(numbered)};
}

/// Whether a node refuses with this code before it has looked whether the message is a repetition. Its rules or its
/// engine may have changed since the first copy.
bool precedes_watermarks(errc code) {
  return code == errc::permission_denied || code == errc::unsupported_protocol || code == errc::unsupported_version ||
         code == errc::untrusted;
}

expected<envelope> read_unsent(bytes row, const turn_rows& rows, const capacity& limits) {
  HANSE_TRY(auto head, decode_envelope(shared_bytes{std::move(row)}));
  auto whole = with_overflow(std::move(head), rows, unsent_size_max(limits));
  if (whole.code() != errc::too_long) return whole;
  return error{errc::too_long, "an undelivered message is too large for limits.memory_bytes; raise that bound until "
                               "the message is delivered or dropped"};
}

std::string cause_key(std::uint64_t number) {
  return row_key(row_kind::cause, sortable(number));
}

/// A broadcast has this in the row of its cause.
const bytes broadcast_mark{std::byte{1}};

/// Members do not begin an epoch at the same moment, so a broadcast is repeated for so long after a refusal. Longer:
/// later messages to a member that never admits it wait longer.
constexpr time_ms broadcast_admission_ms = 30'000;

/// For each destination, with `unsent_overhead_bytes` for each broadcast.
std::size_t broadcast_bytes_max(const capacity& limits) {
  return limits.unsent_bytes.size() / 4;
}

/// Returns the last of the numbers that is below `number`, or 0.
std::uint64_t last_before(const std::set<std::uint64_t>& numbers, std::uint64_t number) {
  const auto next = numbers.lower_bound(number);
  return next == numbers.begin() ? 0 : *std::prev(next);
}

answer dropped() {
  return failed(0, fault_of({errc::in_doubt, "an operator has dropped it, but it may have been handled"}));
}

answer for_retired_key() {
  return failed(0, fault_of({errc::in_doubt, "the receiver's key was retired; it may have been handled before that"}));
}

answer unconfirmed(const std::string& why) {
  return failed(0,
                fault_of({errc::in_doubt, "it was not confirmed for seven days, but may have been handled: " + why}));
}

} // namespace

bool is_answer_kind(const envelope& e) {
  return e.kind == message_kind::reply || e.kind == message_kind::fault;
}

bool is_any_answer(const envelope& e) {
  return is_answer_kind(e) || is_stored_answer(e);
}

/// On its way over the disk, a message is in memory about ten times.
std::size_t unsent_size_max(const capacity& limits) {
  const auto quota = limits.piece_bytes.size();
  return quota >= kept_pieces_bytes_max ? message_size_max
                                        : std::max({quota / 8, body_size_max, limits.unsent_size_min});
}

/// Until its commit is durable, the data of a turn is in memory several times.
std::size_t turn_bytes_max(const capacity& limits) {
  const auto quota = limits.piece_bytes.size();
  return quota >= kept_pieces_bytes_max ? SIZE_MAX : std::max(quota, 2 * unsent_size_max(limits));
}

expected<unit> turn_outbox::load() {
  for (std::string from;;) {
    HANSE_TRY(auto stored, rows_.scan(row_key(row_kind::unsent), from, rows_loaded_at_once));
    for (auto& [key, value] : stored) {
      post p;
      p.reliable = p.is_patient = true;
      HANSE_TRY(p.message, read_unsent(std::move(value), rows_, limits_));
      const auto number = p.message.id;
      HANSE_TRY(const auto cause, rows_.get(cause_key(number)));
      p.is_broadcast = cause == broadcast_mark;
      HANSE_TRY(const auto node, cause.empty() || p.is_broadcast ? identity{} : identity::decode_unchecked(cause));
      insert(std::move(p), {.node = {node, limits_.unsent_bytes.is_established(node)}});
      auto& u = unsent_.at(number);
      u.may_be_handled = true;
      u.has_cause_row = !cause.empty();
      u.is_loaded_call = u.is_numbered && !u.is_for_sibling;
      loaded_calls_ += u.is_loaded_call ? 1 : 0;
      wait(number, 0);
    }
    if (stored.size() < rows_loaded_at_once) return ok();
    from = stored.back().first + '\0';
  }
}

account turn_outbox::holder_of(const identity& destination, bool is_call) const {
  return is_call ? account{destination, true} : account_of_(destination);
}

/// Whether the answers to a node and the calls that it has caused would take more than its share.
bool turn_outbox::exceeds_share(const account& node, std::size_t size) const {
  const auto calls = caused_.find(node.node);
  if (calls == caused_.end()) return false;
  const auto held = calls->second.size + outbox_shares_.held(node.node);
  return !fits_share(limits_.unsent_bytes.size(), outbox_shares_.used(), held, size, node.established) ||
         !limits_.unsent_messages.has_room_in_book(node, calls->second.count + 1);
}

/// Returns what the message would take. An empty outbox takes a call of any size.
turn_outbox::charge turn_outbox::find_quota(const post& p, const account& holder, bool is_call, const turn_cause& cause,
                                            bool may_use_reserve) {
  const auto size = unsent_overhead_bytes + p.message.body.size();
  const auto& [user, is_established] = holder;
  const auto& party = is_call && cause.node.node ? cause.node : holder;
  const std::size_t quarters_left = exceeds_share(party, size) ? 1 : 0;
  const bool is_first = outbox_shares_.used() == 0 && is_established;
  const auto& [quota, places] = std::tie(limits_.unsent_bytes, limits_.unsent_messages);
  const auto& in_reserve = is_call ? cause.payer : user;
  const auto caused_by = party.node == user ? identity{} : party.node;
  if (places.has_room_in_book({user, party.established}, 1 + quarters_left * places.size() / 4) &&
      (is_first || outbox_shares_.has_room(user, size + quarters_left * quota.size() / 4, party.established)))
    return {&outbox_shares_, user, size, caused_by};
  if (may_use_reserve && reserve_.has_room(in_reserve, size, party.established))
    return {&reserve_, in_reserve, size, caused_by};
  return {nullptr, {}, 0, caused_by};
}

void turn_outbox::take(const charge& cost) {
  if (!cost.to) return;
  cost.to->restore(cost.user, cost.size);
  if (!cost.cause) return;
  auto& calls = caused_[cost.cause];
  calls = {calls.count + 1, calls.size + cost.size};
  limits_.unsent_bytes.charge(cost.cause, cost.size);
}

void turn_outbox::give_back(const charge& cost) {
  if (!cost.to) return;
  cost.to->give_back(cost.user, cost.size);
  if (!cost.cause) return;
  limits_.unsent_bytes.give_back(cost.cause, cost.size);
  auto& calls = caused_.at(cost.cause);
  calls = {calls.count - 1, calls.size - cost.size};
  if (calls.count == 0) caused_.erase(cost.cause);
}

expected<unit> turn_outbox::check_quota(const std::vector<const post*>& messages, const turn_cause& cause) {
  std::vector<charge> taken; // by all but the last message, so that each one sees what those before it leave
  const envelope* refused = nullptr;
  const bool was_empty = outbox_shares_.used() == 0;
  for (std::size_t i = 0; i < messages.size() && !refused; ++i) {
    const auto& p = *messages[i];
    const bool is_call = !is_any_answer(p.message);
    // The turn's calls may exceed its caller's share of an empty outbox. Waiting would never free quota for the answer.
    const bool may_use_reserve = cause.payer || (was_empty && !is_call && i > 0);
    const auto cost = find_quota(p, holder_of(p.message.destination, is_call), is_call, cause, may_use_reserve);
    if (!cost.to)
      refused = &p.message;
    else if (i + 1 < messages.size())
      take(taken.emplace_back(cost));
  }
  const bool lacks_place = refused && !limits_.unsent_messages.has_room_in_book(
                                          holder_of(refused->destination, !is_any_answer(*refused)), 1);
  for (const auto& cost : taken) give_back(cost); // first, because the error must not blame the turn's own receivers
  if (!refused) return ok();
  auto holder = outbox_shares_.largest_user();
  if (lacks_place) {
    const auto of_node = limits_.unsent_messages.holders();
    const auto most = std::ranges::max_element(of_node, {}, [](const auto& held) { return held.second; });
    if (most != of_node.end()) holder = most->first;
  }
  return error{errc::table_full, "too many reliable messages wait for " +
                                     to_short_string(holder ? holder : refused->destination) +
                                     "; try again when it is back, or see `hanse node holders`"};
}

bool turn_outbox::charge_on_trial(const post& message, const turn_cause& cause) {
  const bool is_call = !is_any_answer(message.message);
  const bool may_use_reserve = cause.payer || (!is_call && outbox_shares_.used() != 0);
  const auto holder = holder_of(message.message.destination, is_call);
  const auto cost = find_quota(message, holder, is_call, cause, may_use_reserve);
  take(cost);
  return cost.to != nullptr;
}

void turn_outbox::insert(post&& message, const turn_cause& cause) {
  const auto number = message.message.id;
  auto& u = unsent_.emplace_hint(unsent_.end(), number, unsent{std::move(message)})->second;
  const auto& e = u.message.message;
  auto& l = queues_[e.destination];
  ++l.size;
  u.is_numbered = !is_answer_kind(e);
  if (e.kind == message_kind::ask || (u.is_numbered && e.protocol.name == actors_protocol().name))
    if (const auto call = read_call(e.body.view()); call) {
      const auto& call_id = call->header.question;
      u.is_numbered = !is_stored_answer(e, call->header);
      u.is_for_sibling = is_sibling_message(e, call->header);
      if (e.kind == message_kind::ask) u.part = {e.destination, call_id, role::call};
      if (!u.is_numbered) u.part = {e.destination, call_id, role::answer};
      if (notice_in(e, call->header) == durable_call_notice::recall) u.part = {e.destination, call_id, role::recall};
      if (!call_id) u.part.reset();
    }
  if (u.is_numbered) (u.message.is_broadcast ? l.broadcasts : l.calls).insert(number);
  if (u.message.is_broadcast) l.broadcast_bytes += unsent_overhead_bytes + e.body.size();
  if (u.is_for_sibling) {
    ++l.sibling_messages;
  } else if (u.is_numbered && cause.key) {
    u.sender = senders_.try_emplace(*cause.key).first;
    ++(*u.sender)->second;
  }
  if (u.part) parts_[*u.part] = number;
  pay_for(u, cause);
}

/// Precondition: the message has all of its body.
void turn_outbox::pay_for(unsent& u, const turn_cause& cause) {
  u.holder = holder_of(u.message.message.destination, u.is_numbered);
  u.paid = u.message.is_broadcast ? charge{} : find_quota(u.message, u.holder, u.is_numbered, cause, true);
  take(u.paid);
  auto& body = u.message.message.body;
  u.body_size = body.size();
  u.is_on_disk = !limits_.unsent_bytes_in_memory.has_room_in_book(u.holder, u.body_size);
  if (u.is_on_disk)
    body = shared_bytes::copy_of(body.view().first(body.size() - split_call(body.view()).arguments.size()));
  else
    limits_.unsent_bytes_in_memory.charge(u.holder.node, body.size());
  if (u.paid.to == &outbox_shares_) limits_.unsent_messages.charge(u.holder.node, 1);
}

/// Removes the message from `parts_`, unless a later message with the same `question_id` has replaced it there.
void turn_outbox::forget_part(unsent& u) {
  const auto found = u.part ? parts_.find(*u.part) : parts_.end();
  if (found != parts_.end() && found->second == u.message.message.id) parts_.erase(found);
  u.part.reset();
}

void turn_outbox::give_back(const unsent& gone) {
  give_back(gone.paid);
  limits_.sent_piece_bytes.give_back(gone.holder.node, gone.piece_bytes);
  if (!gone.is_on_disk) limits_.unsent_bytes_in_memory.give_back(gone.holder.node, gone.message.message.body.size());
  if (gone.paid.to == &outbox_shares_) limits_.unsent_messages.give_back(gone.holder.node, 1);
}

/// Returns the message with all of its body.
post turn_outbox::whole(const unsent& u, outbox_effects& out) const {
  auto p = u.message;
  if (!u.is_on_disk) return p;
  auto row = rows_.get(row_key(row_kind::unsent, sortable(p.message.id)));
  auto stored = row ? read_unsent(*std::move(row), rows_, limits_) : row.error();
  if (!stored) out.failure = stored.error();
  if (stored) p.message.body = std::move(stored->body);
  out.read_bytes += p.message.body.size();
  return p;
}

/// Precondition: the message is neither waiting nor under way.
void turn_outbox::erase(std::uint64_t number) {
  const auto entry = unsent_.extract(number);
  auto& gone = entry.mapped();
  const auto& to = gone.message.message.destination;
  give_back(gone);
  forget_part(gone);
  if (gone.sender && --(*gone.sender)->second == 0) senders_.erase(*gone.sender);
  loaded_calls_ -= gone.is_loaded_call ? 1 : 0;
  auto& l = queues_.at(to);
  l.sibling_messages -= gone.is_for_sibling ? 1 : 0;
  l.calls.erase(number);
  if (l.broadcasts.erase(number) != 0) l.broadcast_bytes -= unsent_overhead_bytes + gone.body_size;
  if (--l.size != 0) return;
  if (l.retry_ms) retries_.erase({*l.retry_ms, to});
  queues_.erase(to);
}

std::uint64_t turn_outbox::add(post&& message, const turn_cause& cause, time_us now) {
  auto& e = message.message;
  if (is_answer_kind(e))
    if (const auto open = open_requests_.extract({e.destination, e.in_reply_to})) {
      rows_.next[row_key(row_kind::unsent, sortable(open.mapped().number))] = {};
      erase(open.mapped().number);
      if (open.mapped().call_id) message = as_stored_answer(message, open.mapped().call_id);
    }
  const auto number = e.id = rising_number::with_restores(header_.next_number(now), header_.restores);
  e.sent_ms = now / 1000;
  rows_.next[row_key(row_kind::unsent, sortable(number))] = encode(head_of(e));
  for (auto& [key, value] : overflow_rows_of(e)) rows_.next[key] = std::move(value);
  insert(std::move(message), cause);
  if (auto& u = unsent_.at(number); u.message.is_broadcast) {
    rows_.next[cause_key(number)] = broadcast_mark;
    u.has_cause_row = true;
  }
  // After a restart, this row says which node to charge. A nearly empty outbox omits it, to save writes.
  const auto& places = limits_.unsent_messages;
  if (const auto& node = unsent_.at(number).paid.cause;
      node && (outbox_shares_.used() > limits_.unsent_bytes.size() / 16 || places.used() > places.size() / 16)) {
    rows_.next[cause_key(number)] = to_bytes(node.wire());
    unsent_.at(number).has_cause_row = true;
  }
  return number;
}

void turn_outbox::expect_answer(const envelope& request, const question_id& call_id, const turn_cause& cause,
                                time_us now) {
  auto doubt = refusal_of(request.destination, request,
                          {errc::in_doubt, "the engine restarted after it had begun this request, before it answered"});
  doubt.reliable = true;
  const auto number = add(call_id ? as_stored_answer(doubt, call_id) : std::move(doubt), cause, now);
  open_requests_[{request.source, request.id}] = {number, call_id};
}

bool turn_outbox::expects_answer(const identity& caller, message_id request) const {
  return open_requests_.contains({caller, request});
}

void turn_outbox::note_large_answer(const identity& caller, message_id request) {
  if (const auto open = open_requests_.find({caller, request}); open != open_requests_.end())
    open->second.is_under_way = true;
}

bool turn_outbox::has_durable_call(const identity& asked, const question_id& call_id) const {
  return parts_.contains({asked, call_id, role::call});
}

bool turn_outbox::is_failing(const identity& destination) const {
  const auto found = queues_.find(destination);
  return found != queues_.end() && found->second.pause_ms != 0;
}

std::size_t turn_outbox::count_to(const identity& destination) const {
  const auto found = queues_.find(destination);
  return found == queues_.end() ? 0 : found->second.size;
}

std::vector<identity> turn_outbox::destinations() const {
  std::vector<identity> all;
  for (const auto& [destination, l] : queues_) all.push_back(destination);
  return all;
}

std::uint64_t turn_outbox::first_call_to(const identity& destination) const {
  const auto found = queues_.find(destination);
  return found == queues_.end() || found->second.calls.empty() ? UINT64_MAX : *found->second.calls.begin();
}

bool turn_outbox::is_held_up(std::uint64_t number) const {
  const auto found = unsent_.find(number);
  return found != unsent_.end() &&
         (found->second.at == stage::waiting || is_failing(found->second.message.message.destination));
}

bool turn_outbox::has_number_in(std::uint64_t after, std::uint64_t until) const {
  // A restored engine has messages from before and after the restore, and the count of restores sorts them first.
  for (auto u = unsent_.begin(); u != unsent_.end();) {
    const auto restores = u->first >> rising_number::time_bits;
    u = unsent_.upper_bound(rising_number::with_restores(after, restores));
    if (u == unsent_.end()) break;
    if (u->first >> rising_number::time_bits != restores) continue;
    if (rising_number::time_of(u->first) <= until) return true;
    u = unsent_.lower_bound(rising_number::with_restores(0, restores + 1));
  }
  return false;
}

std::vector<lasting_cause> turn_outbox::calls_before(std::uint64_t number, const identity& except,
                                                     std::size_t most) const {
  std::vector<lasting_cause> calls;
  for (auto l = queues_.begin(); l != queues_.end() && most-- > 0; ++l) {
    const auto last = last_before(l->second.calls, number);
    if (l->first == except || last == 0) continue;
    const auto& e = unsent_.at(last).message.message;
    if (!is_order(e)) calls.push_back({e.source, e.destination, e.id});
  }
  return calls;
}

bool turn_outbox::has_sibling_messages_to(const identity& sibling) const {
  const auto found = queues_.find(sibling);
  return found != queues_.end() && found->second.sibling_messages != 0;
}

std::optional<std::string> turn_outbox::next_sender(std::string_view from) const {
  const auto found = senders_.lower_bound(from);
  return found == senders_.end() ? std::nullopt : std::optional{found->first};
}

bool turn_outbox::has_answer(const identity& asker, const question_id& call_id) const {
  return parts_.contains({asker, call_id, role::answer});
}

expected<bool> turn_outbox::withdraw(const identity& asked, const question_id& call_id) {
  const auto found = parts_.find({asked, call_id, role::call});
  if (found == parts_.end() || unsent_.at(found->second).at == stage::dead_letter) return true;
  const auto number = found->second;
  auto& u = unsent_.at(number);
  outbox_effects reading;
  erase_rows(whole(u, reading).message);
  if (reading.failure.code != errc::none) return reading.failure;
  if (std::exchange(u.has_cause_row, false)) rows_.next[cause_key(number)] = {};
  if (u.at == stage::waiting && !u.may_be_handled) {
    queues_.at(asked).waiting.erase(number);
    erase(number);
    return false;
  }
  give_back(u);
  u.piece_bytes = 0;
  auto placeholder = notice_about(asked, call_id, durable_call_notice::placeholder);
  placeholder.message.id = number;
  placeholder.message.source = u.message.message.source;
  placeholder.message.sent_ms = u.message.message.sent_ms;
  rows_.next[row_key(row_kind::unsent, sortable(number))] = encode(placeholder.message);
  u.message = std::move(placeholder);
  pay_for(u, {});
  if (u.at != stage::under_way) forget_part(u);
  return true;
}

void turn_outbox::give_up_unanswered_requests() {
  std::erase_if(open_requests_, [this](const auto& open) {
    if (!open.second.is_under_way) wait(open.second.number, 0);
    return !open.second.is_under_way;
  });
}

void turn_outbox::give_up_requests() {
  for (const auto& [request, stored] : std::exchange(open_requests_, {})) wait(stored.number, 0);
}

/// Lets the message's queue pause until that time, unless it pauses already.
void turn_outbox::wait(std::uint64_t number, time_ms until) {
  auto& u = unsent_.at(number);
  auto& l = queues_.at(u.message.message.destination);
  u.at = stage::waiting;
  l.waiting.insert(number);
  if (l.retry_ms) return;
  l.retry_ms = until;
  retries_.emplace(until, u.message.message.destination);
}

bool turn_outbox::is_overdue(const envelope& e, time_ms now) const {
  if (is_answer_kind(e)) return now >= e.expires_ms();
  return now >= std::max(e.sent_ms + outbox_patience_ms, started_ms_ + outbox_grace_ms);
}

/// Sends the waiting messages of a queue as far as its window allows, and ends those that are too old.
void turn_outbox::pump(const identity& destination, time_ms now, outbox_effects& out) {
  for (auto found = queues_.find(destination); found != queues_.end(); found = queues_.find(destination)) {
    auto& l = found->second;
    if (l.waiting.empty()) return;
    const auto number = *l.waiting.begin();
    const auto& u = unsent_.at(number);
    const auto& e = u.message.message;
    const bool is_failing = l.pause_ms != 0;
    const bool ends = u.is_needless || l.is_retired || (now >= e.sent_ms + outbox_age_max_ms && !is_order(e)) ||
                      (is_failing && is_overdue(e, now));
    const auto& window = limits_.lane_window_bytes;
    if (!ends && (l.retry_ms || l.dead_letters != 0)) return;
    if (!ends && (is_failing ? l.window_bytes != 0 : window.is_reached_by(l.window_bytes))) return;
    if (u.is_on_disk && out.read_bytes >= window.size()) return wait(number, now + outbox_retry_min_ms);
    if (!ends && !has_quota_for_pieces(u)) return wait(number, now + outbox_retry_min_ms);
    l.waiting.erase(number);
    if (ends)
      end(number, l.is_retired ? for_retired_key() : unconfirmed("the receiver or this engine was away"), false, out);
    else
      transmit(number, now, out);
  }
}

/// A message that travels in pieces is in memory until its last piece has arrived.
bool turn_outbox::has_quota_for_pieces(const unsent& u) const {
  const auto& quota = limits_.sent_piece_bytes;
  return u.body_size <= body_size_max || quota.used() == 0 || quota.has_room_in_book(u.holder, u.body_size);
}

/// Precondition: the message is under way.
void turn_outbox::leave_window(unsent& u) {
  queues_.at(u.message.message.destination).window_bytes -= u.window_bytes;
  limits_.sent_piece_bytes.give_back(u.holder.node, std::exchange(u.piece_bytes, 0));
}

void turn_outbox::transmit(std::uint64_t number, time_ms now, outbox_effects& out) {
  auto& u = unsent_.at(number);
  auto& l = queues_.at(u.message.message.destination);
  u.at = stage::under_way;
  u.tried_ms = now;
  auto& p = out.posts.emplace_back(whole(u, out));
  u.window_bytes = window_cost(p.message, l.places, limits_);
  l.window_bytes += u.window_bytes;
  u.piece_bytes = u.body_size > body_size_max ? u.body_size : 0;
  limits_.sent_piece_bytes.charge(u.holder.node, u.piece_bytes);
  p.token = number;
  p.message.transport.patient = true;
  // The next incarnation sends it. But a topic without a log would repeat an event, so a stop waits for its receipt.
  p.delays_stop = p.message.kind == message_kind::ask && p.message.protocol.name == actors_protocol().name;
  if (!u.is_numbered) return;
  const auto previous = std::max(last_before(l.calls, number), last_before(l.broadcasts, number));
  p.message.body = with_position(p.message.body, {number, previous});
}

/// An answer that was not delivered is not kept, because its caller has been told `in_doubt`. Neither is that to a
/// stranger's durable call, because the stranger could fill the disk by taking no answers.
void turn_outbox::end(std::uint64_t number, answer outcome, bool is_delivered, outbox_effects& out) {
  auto& u = unsent_.at(number);
  auto message = is_answer_kind(u.message.message) ? u.message : whole(u, out);
  const auto& e = message.message;
  const bool answers_durable_call = !u.is_numbered && !is_answer_kind(e);
  const auto is_unwanted = [&] {
    if (answers_durable_call) return u.is_dropped || !account_of_(e.destination).established;
    return is_answer_kind(e) || is_notice(e) || message.is_broadcast;
  };
  if (message.is_broadcast) note_end_of_broadcast(u, outcome, is_delivered, out);
  const bool is_dead_letter = !is_delivered && !is_unwanted();
  const auto call_id = u.part && u.part->is == role::call ? u.part->call_id : question_id{};
  const auto answered = u.part && u.part->is == role::answer ? u.part->call_id : question_id{};
  if (!call_id) erase_rows(e);
  if (u.has_cause_row) rows_.next[cause_key(number)] = {};
  out.ended.push_back(
      {std::move(message), std::move(outcome), is_dead_letter, call_id, u.is_dropped, u.paid.cause, answered});
  if (!is_dead_letter) return erase(number);
  u.at = stage::dead_letter;
  ++queues_.at(u.message.message.destination).dead_letters;
}

/// A broadcast that is under way stays, and so does the newest one, however large it is.
void turn_outbox::shed_broadcasts(const identity& destination, outbox_effects& out) {
  auto& l = queues_.at(destination);
  while (l.broadcast_bytes > broadcast_bytes_max(limits_) && !l.waiting.empty()) {
    const auto oldest = std::find_if(l.broadcasts.lower_bound(*l.waiting.begin()), l.broadcasts.end(),
                                     [&l](std::uint64_t number) { return l.waiting.contains(number); });
    if (oldest == l.broadcasts.end() || *oldest == *l.broadcasts.rbegin()) return;
    const auto number = *oldest;
    const error why{errc::table_full,
                    std::format("more than {} bytes of broadcasts wait for it", broadcast_bytes_max(limits_))};
    if (l.dropped.count == 0)
      out.reports.push_back(
          {"member_is_behind", {why.code, why.detail + ", so its oldest ones are dropped"}, false, destination});
    l.waiting.erase(number);
    end(number, failed(0, fault_of(why)), false, out);
  }
}

/// Reports the dropped broadcasts as one range, when their receiver has caught up or no broadcast is left.
void turn_outbox::note_end_of_broadcast(const unsent& u, const answer& outcome, bool is_delivered,
                                        outbox_effects& out) {
  const auto& e = u.message.message;
  auto& l = queues_.at(e.destination);
  if (auto& d = l.dropped; !is_delivered)
    d = {d.count + 1, d.count == 0 ? e.sent_ms : d.first_ms, e.sent_ms, {outcome.fault->code, outcome.fault->detail}};
  const bool has_caught_up = is_delivered && l.broadcast_bytes <= broadcast_bytes_max(limits_) / 2;
  if (l.dropped.count == 0 || (!has_caught_up && l.broadcasts.size() > 1)) return;
  const auto [count, first_ms, last_ms, why] = std::exchange(l.dropped, {});
  const auto text = std::format("{} broadcasts, made from {} to {} (ms since 1970), may not have reached it: {}", count,
                                first_ms, last_ms, why.detail);
  out.reports.push_back({"broadcasts_dropped", {why.code, text}, false, e.destination});
}

void turn_outbox::erase_rows(const envelope& message) {
  rows_.next[row_key(row_kind::unsent, sortable(message.id))] = {};
  for (const auto& key : overflow_keys_of(message)) rows_.next[key] = {};
}

void turn_outbox::release(std::uint64_t number, time_ms now, outbox_effects& out) {
  auto& u = unsent_.at(number);
  const auto destination = u.message.message.destination;
  auto& l = queues_.at(destination);
  if (u.at == stage::dead_letter) {
    --l.dead_letters;
    erase(number);
  } else if (is_answer_kind(u.message.message)) { // its caller waits, so it overtakes the queue
    transmit(number, now, out);
  } else {
    u.at = stage::waiting;
    l.waiting.insert(number);
    shed_broadcasts(destination, out);
  }
  pump(destination, now, out);
}

void turn_outbox::settle(answer outcome, time_ms now, outbox_effects& out) {
  const auto number = outcome.token;
  const auto found = unsent_.find(number);
  if (found == unsent_.end() || found->second.at != stage::under_way) return;
  const auto& e = found->second.message.message;
  const auto destination = e.destination;
  auto& l = queues_.at(destination);
  leave_window(found->second);
  // A plain engine that ends refuses the requests that it has not begun, and may be back soon.
  const bool has_ended =
      outcome.fault && outcome.fault->code == errc::engine_down && outcome.fault->outcome == request_outcome::unhandled;
  const auto failure = outcome.fault && (outcome.from != destination || has_ended) ? outcome.fault->code : errc::none;
  const bool is_unadmitted = found->second.message.is_broadcast && failure == errc::permission_denied;
  if (is_unadmitted) l.refused_ms = l.refused_ms.value_or(now);
  if (found->second.message.is_broadcast && failure == errc::none) l.refused_ms.reset();
  if (!may_pass(failure) && !(is_unadmitted && now < *l.refused_ms + broadcast_admission_ms)) {
    l.places = std::min(l.places + 1, queue_places_max);
    l.pause_ms = 0;
    if (failure == errc::replayed)
      outcome.fault = fault_of({errc::in_doubt, "the request was handled, but its answer was lost"});
    if (outcome.fault && found->second.may_be_handled && precedes_watermarks(outcome.fault->code))
      outcome.fault = fault_of({errc::in_doubt, "it may have been handled before its repetition was refused with " +
                                                    to_string(error{outcome.fault->code, outcome.fault->detail})});
    end(number, std::move(outcome), failure == errc::none || failure == errc::replayed, out);
  } else {
    l.places = failure == errc::queue_full ? 1 : std::min(l.places, queue_places_at_first);
    found->second.may_be_handled |= failure == errc::in_doubt;
    if (!l.retry_ms) l.pause_ms = std::clamp(2 * l.pause_ms, outbox_retry_min_ms, outbox_retry_max_ms);
    auto& u = found->second;
    const bool is_withdrawn = u.part && u.part->is == role::call && e.kind != message_kind::ask;
    if (is_withdrawn && u.may_be_handled) forget_part(u);
    if (is_withdrawn && !u.may_be_handled) {
      if (const auto recall = parts_.find({destination, u.part->call_id, role::recall}); recall != parts_.end())
        unsent_.at(recall->second).is_needless = true;
      end(number, failed(0, withdrawal()), false, out);
    } else if (is_overdue(e, now)) {
      end(number, unconfirmed(to_string(error{failure, outcome.fault->detail})), false, out);
    } else {
      // A receiver holds a message for a while before it refuses it for a missing cause. That time counts as the pause,
      // so a copy is there whenever the cause arrives.
      static_assert(cause_hold_max_ms >= outbox_retry_max_ms);
      wait(number, (failure == errc::cancelled ? u.tried_ms : now) + l.pause_ms);
    }
  }
  pump(destination, now, out);
}

void turn_outbox::tick(time_ms now, outbox_effects& out) {
  while (next_timer() <= now) {
    const auto destination = retries_.extract(retries_.begin()).value().second;
    queues_.at(destination).retry_ms.reset();
    pump(destination, now, out);
  }
}

void turn_outbox::drop(const identity& holder, time_ms now, outbox_effects& out) {
  std::set<identity> destinations;
  for (auto next = unsent_.begin(); next != unsent_.end() && out.read_bytes < limits_.lane_window_bytes.size();) {
    auto& [number, u] = *next++;
    if (u.is_for_sibling || (u.holder.node != holder && u.paid.cause != holder)) continue;
    if (u.at != stage::waiting && u.at != stage::under_way) continue;
    auto& l = queues_.at(*destinations.insert(u.message.message.destination).first);
    if (u.at == stage::under_way) leave_window(u);
    l.waiting.erase(number);
    u.is_dropped = true;
    end(number, dropped(), false, out);
  }
  for (const auto& destination : destinations) pump(destination, now, out);
}

void turn_outbox::give_up_on(const identity& destination, time_ms now, outbox_effects& out) {
  const auto found = queues_.find(destination);
  if (found == queues_.end()) return;
  found->second.is_retired = true;
  pump(destination, now, out);
}

std::vector<post> turn_outbox::clear() {
  std::vector<post> all;
  for (auto& [number, u] : std::exchange(unsent_, {})) {
    give_back(u);
    all.push_back(std::move(u.message));
  }
  queues_.clear();
  retries_.clear();
  open_requests_.clear();
  parts_.clear();
  senders_.clear();
  loaded_calls_ = 0;
  return all;
}

void turn_outbox::audit() {
  std::size_t charged = 0, retries = 0;
  for (const auto& [number, u] : unsent_) {
    const auto own = queues_.find(u.message.message.destination);
    assert_that(own != queues_.end() &&
                    own->second.calls.contains(number) == (u.is_numbered && !u.message.is_broadcast) &&
                    own->second.broadcasts.contains(number) == u.message.is_broadcast &&
                    own->second.waiting.contains(number) == (u.at == stage::waiting),
                "a message is in the sets of its lane");
    auto& l = own->second.audited;
    ++l.size;
    if (u.is_numbered) ++l.calls;
    if (u.at == stage::waiting) ++l.waiting;
    if (u.at == stage::under_way) l.window_bytes += u.window_bytes;
    if (u.at == stage::dead_letter) ++l.dead_letters;
    charged += u.paid.size;
  }
  for (const auto& [part, number] : parts_) {
    const auto found = unsent_.find(number);
    assert_that(found != unsent_.end() && found->second.part == part, "an outbox finds its durable calls");
  }
  assert_that(charged == outbox_shares_.used() + reserve_.used(), "an outbox charges the messages that it keeps");
  for (auto& [destination, l] : queues_) {
    const auto c = std::exchange(l.audited, {});
    assert_that(l.size != 0 && l.size == c.size && l.calls.size() + l.broadcasts.size() == c.calls,
                "a queue has the messages to its destination");
    assert_that(l.waiting.size() == c.waiting && l.dead_letters == c.dead_letters,
                "a queue knows the stages of its messages");
    assert_that(l.window_bytes == c.window_bytes, "a queue's window holds what is under way");
    assert_that(l.waiting.empty() || l.retry_ms || l.window_bytes != 0 || l.dead_letters != 0,
                "a queue that waits has a retry, an outcome or a commit to wait for");
    if (!l.retry_ms) continue;
    ++retries;
    assert_that(retries_.contains({*l.retry_ms, destination}), "a queue that pauses has a timer");
  }
  assert_that(retries == retries_.size(), "each retry has a queue");
}

} // namespace hanse::internal
