// See internal/outbox.hpp.
#include "hanse/actors/durable/internal/outbox.hpp"

namespace hanse::internal {
namespace {

bool is_answer_kind(const envelope& e) {
  return e.kind == message_kind::reply || e.kind == message_kind::fault;
}

/// A small message costs as much as its bookkeeping.
std::size_t outbox_cost(const post& p) {
  return 1024 + p.message.body.size();
}

bool may_pass(errc code) {
  constexpr std::array passing{errc::timed_out,  errc::expired,         errc::in_doubt,    errc::no_route,
                               errc::no_address, errc::unreachable,     errc::link_closed, errc::queue_full,
                               errc::table_full, errc::wrong_recipient, errc::engine_down, errc::cancelled,
                               errc::not_hosted, errc::clock_skew};
  return std::ranges::find(passing, code) != passing.end();
}

shared_bytes with_position(const shared_bytes& body, const outbox_position& position) {
  const auto [encoded, arguments] = split_call(body.view());
  auto header = encoded.empty() ? call_header{} : decode_call_header(encoded);
  if (!header) return body; // the receiver refuses it
  header->position = position;
  auto numbered = encode(*header);
  append(numbered, arguments);
  return shared_bytes{std::move(numbered)};
}

} // namespace

expected<unit> outbox::load() {
  HANSE_TRY(auto stored, rows_.scan(row_key(row_kind::unsent)));
  for (auto& [key, value] : stored) {
    post p;
    p.reliable = p.is_patient = true;
    HANSE_TRY(p.message, decode_envelope(shared_bytes{std::move(value)}));
    const auto number = p.message.id;
    insert(number, std::move(p));
    wait(number, 0);
  }
  return ok();
}

expected<unit> outbox::check_room(const std::vector<const post*>& messages) {
  std::size_t taken = 0;
  while (taken < messages.size() &&
         outbox_shares_.take(messages[taken]->message.destination, outbox_cost(*messages[taken])))
    ++taken;
  for (const auto* p : std::span{messages}.first(taken))
    outbox_shares_.give_back(p->message.destination, outbox_cost(*p));
  if (taken == messages.size()) return ok();
  return error{errc::table_full, "too many reliable messages wait for " +
                                     to_short_string(messages[taken]->message.destination) +
                                     "; try again when it is back"};
}

void outbox::insert(std::uint64_t number, post message) {
  const auto& to = message.message.destination;
  auto& l = lanes_[to];
  ++l.size;
  if (!is_answer_kind(message.message)) l.calls.insert(number);
  const auto charge = outbox_shares_.take(to, outbox_cost(message)) ? outbox_cost(message) : 0;
  unsent_.emplace(number, unsent{std::move(message), stage::held, charge});
}

post outbox::erase(std::uint64_t number) {
  auto gone = std::move(unsent_.extract(number).mapped());
  const auto& to = gone.message.message.destination;
  if (gone.charge != 0) outbox_shares_.give_back(to, gone.charge);
  auto& l = lanes_.at(to);
  l.calls.erase(number);
  if (--l.size == 0) lanes_.erase(to);
  rows_.next[row_key(row_kind::unsent, sortable(number))] = {};
  return std::move(gone.message);
}

std::uint64_t outbox::add(post message, time_us now) {
  auto& e = message.message;
  if (is_answer_kind(e))
    if (const auto open = open_requests_.extract({e.destination, e.in_reply_to})) erase(open.mapped());
  // Numbers follow the clock, so that they go on rising after an older backup was restored.
  const auto number = e.id = header_.last_number = std::max(header_.last_number + 1, now);
  e.sent_ms = now / 1000;
  rows_.next[row_key(row_kind::unsent, sortable(number))] = encode(e);
  insert(number, std::move(message));
  return number;
}

void outbox::expect_answer(const envelope& request, time_us now) {
  auto doubt = refusal_of(request.destination, request,
                          {errc::in_doubt, "the engine restarted after it had begun this request, before it answered"});
  doubt.reliable = true;
  const auto number = add(std::move(doubt), now);
  open_requests_[{request.source, request.id}] = number;
}

void outbox::give_up_requests() {
  for (const auto& [request, number] : std::exchange(open_requests_, {})) wait(number, 0);
}

void outbox::wait(std::uint64_t number, time_ms until) {
  auto& u = unsent_.at(number);
  u.at = stage::waiting;
  lanes_.at(u.message.message.destination).waiting.insert(number);
  retries_.try_emplace(u.message.message.destination, until);
}

post outbox::transmit(std::uint64_t number) {
  auto& u = unsent_.at(number);
  u.at = stage::under_way;
  auto p = u.message;
  p.token = number;
  p.delays_stop = false; // the next life sends it
  if (is_answer_kind(p.message)) return p;
  const auto& calls = lanes_.at(p.message.destination).calls;
  const auto self = calls.find(number);
  p.message.body = with_position(p.message.body, {number, self == calls.begin() ? 0 : *std::prev(self)});
  return p;
}

std::optional<post> outbox::release(std::uint64_t number) {
  const auto& e = unsent_.at(number).message.message;
  if (is_answer_kind(e) || !retries_.contains(e.destination)) return transmit(number);
  wait(number, 0);
  return std::nullopt;
}

std::optional<post> outbox::settle(answer& outcome, time_ms now) {
  const auto found = unsent_.find(outcome.token);
  if (found == unsent_.end() || found->second.at != stage::under_way) return std::nullopt;
  const auto& e = found->second.message.message;
  auto& l = lanes_.at(e.destination);
  const bool is_undelivered = outcome.fault && outcome.from != e.destination;
  const auto deadline = e.sent_ms + (is_answer_kind(e) ? e.ttl_ms : outbox_patience_ms);
  if (is_undelivered && may_pass(outcome.fault->code) && now < deadline) {
    if (!retries_.contains(e.destination))
      l.pause_ms = std::clamp(2 * l.pause_ms, outbox_retry_min_ms, outbox_retry_max_ms);
    wait(outcome.token, now + l.pause_ms);
    return std::nullopt;
  }
  if (is_undelivered && outcome.fault->code == errc::replayed)
    outcome.fault = fault_of({errc::in_doubt, "the request was handled, but its answer was lost"});
  l.pause_ms = 0;
  return erase(outcome.token);
}

std::vector<post> outbox::clear() {
  std::vector<post> all;
  for (auto& [number, u] : std::exchange(unsent_, {})) all.push_back(std::move(u.message));
  lanes_.clear();
  retries_.clear();
  open_requests_.clear();
  return all;
}

std::vector<post> outbox::take_due(time_ms now) {
  std::vector<post> due;
  std::erase_if(retries_, [&](const auto& retry) {
    if (retry.second > now) return false;
    for (const auto number : std::exchange(lanes_.at(retry.first).waiting, {})) due.push_back(transmit(number));
    return true;
  });
  return due;
}

std::optional<time_ms> outbox::next_timer() const {
  if (retries_.empty()) return std::nullopt;
  return std::ranges::min_element(retries_, {}, [](const auto& retry) { return retry.second; })->second;
}

} // namespace hanse::internal
