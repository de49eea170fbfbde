#include "hanse/transport/router/request_table.hpp"

#include "hanse/crypto/internal/assertions.hpp"

#include <algorithm>

namespace hanse {

namespace {

void count_copy(pending_request& request, const identity& node) {
  // The incarnations of two different nodes cannot be compared.
  if (std::exchange(request.handed_to, node) != node) request.incarnation.reset();
  ++request.copies;
  request.link_lost_ms = 0;
}

} // namespace

void request_table::add(message_id id, pending_request&& r) {
  const auto [added, is_new] = requests_.emplace(id, std::move(r));
  if (is_new && added->second.charged) shares_.restore(added->second.charged);
  if (const auto& request = added->second; is_new && request.answered_by)
    ++awaited_[{request.source, request.answered_by}];
}

const pending_request* request_table::get(message_id id) const {
  const auto i = requests_.find(id);
  return i == requests_.end() ? nullptr : &i->second;
}

pending_request* request_table::entry(message_id id) {
  const auto i = requests_.find(id);
  return i == requests_.end() ? nullptr : &i->second;
}

// --- transitions ---

const pending_request* request_table::copy_queued(message_id id, const identity& node) {
  auto* request = entry(id);
  if (request) count_copy(*request, node);
  return request;
}

const pending_request* request_table::copy_sent(message_id id, const identity& node,
                                                std::optional<std::uint64_t> incarnation) {
  auto* request = entry(id);
  if (!request) return nullptr;
  count_copy(*request, node);
  if (incarnation) request->incarnation = incarnation;
  request->may_be_handled = true;
  return request;
}

/// This counts no copy, because a local delivery never comes back as unsent.
const pending_request* request_table::delivered_locally(message_id id, const identity& self, bool any_at_node) {
  auto* request = entry(id);
  if (!request) return nullptr;
  request->handed_to = self;
  request->may_be_handled = true;
  request->any_at_node = any_at_node;
  return request;
}

const pending_request* request_table::copy_returned(message_id id) {
  auto* request = entry(id);
  // The count may be 0 already: `copies_withdrawn` resets it, also for a copy that had yet to reach the pool.
  if (request && request->copies > 0 && --request->copies == 0) {
    request->may_be_handled = false;
    request->link_lost_ms = 0;
  }
  return request;
}

void request_table::duplicate_dropped(message_id id) {
  if (auto* request = entry(id); request && request->copies > 1) --request->copies;
}

void request_table::copies_withdrawn(message_id id) {
  auto* request = entry(id);
  if (!request) return;
  internal::assert_that(!request->may_be_handled, "only copies that have not left this node are withdrawn");
  request->copies = 0;
}

const pending_request* request_table::confirmed(message_id id) {
  auto* request = entry(id);
  if (request) request->is_confirmed = true;
  return request;
}

void request_table::engine_progressed(message_id id, time_ms until_ms) {
  if (auto* request = entry(id); request && request->is_patient) request->expires_ms = until_ms;
}

bool request_table::link_progressed(message_id id, time_ms progress_ms, time_ms now) {
  auto* request = entry(id);
  const auto sent_ms = id / 1000; // an id is a time in microseconds
  if (!request || request->patience_ms == 0 || now >= sent_ms + ttl_max_ms) return false;
  const auto until_ms = progress_ms + request->patience_ms;
  if (until_ms <= now) return false;
  request->expires_ms = until_ms;
  return true;
}

const pending_request* request_table::renumbered(message_id id, message_id new_id) {
  auto node = requests_.extract(id);
  if (!node) return nullptr;
  node.key() = new_id;
  const auto result = requests_.insert(std::move(node));
  internal::assert_that(result.inserted, "the new id of a request is not in use");
  return &result.position->second;
}

std::vector<message_id> request_table::link_up(const identity& node, std::uint64_t incarnation) {
  std::vector<message_id> forgotten;
  for (auto& [id, r] : requests_) {
    if (r.copies == 0 || r.handed_to != node) continue;
    r.may_be_handled = true;
    // A restored node does not know what the machine that it replaces has handled, so a repetition is not safe.
    if (std::exchange(r.incarnation, incarnation).value_or(incarnation) != incarnation && r.reliable)
      forgotten.push_back(id);
  }
  std::ranges::sort(forgotten);
  return forgotten;
}

void request_table::link_down(const identity& node) {
  for (auto& [id, r] : requests_)
    if (r.handed_to == node) r.patience_ms = 0;
}

bool request_table::mark_link_lost(const identity& node, time_ms now) {
  bool has_any = false;
  for (auto& [id, r] : requests_) {
    if (!r.is_plain_call || r.handed_to != node || !r.may_be_handled || !r.incarnation) continue;
    r.link_lost_ms = now;
    has_any = true;
  }
  return has_any;
}

std::vector<message_id> request_table::take_link_lost(const identity& node) {
  std::vector<message_id> ids;
  for (auto& [id, r] : requests_)
    if (r.handed_to == node && std::exchange(r.link_lost_ms, 0) != 0) ids.push_back(id);
  std::ranges::sort(ids);
  return ids;
}

// --- the outcome ---

std::optional<pending_request> request_table::settle(message_id id, answer& a) {
  auto request = take(id);
  if (!request) return request;
  a.token = request->token;
  a.id = id;
  // A fault of this node says nothing about a copy that has left. The stream of a reliable message knows better: it
  // fails a message only with an error that accounts for all copies.
  const bool is_local_fault = a.fault && !a.from;
  if (is_local_fault && !request->reliable && !request->is_unsent()) a.fault->outcome = request_outcome::in_doubt;
  return request;
}

fault_body request_table::fault_without_answer(message_id id, error why) const {
  const auto* request = get(id);
  if (!request || !request->reliable) return fault_of(why); // `settle` corrects the outcome of an unreliable request
  // The sender of a reliable message may act on the error code alone, so the code must show the doubt, too.
  if (request->may_be_handled) why = {errc::in_doubt, why.detail + "; it may have been handled"};
  auto fault = fault_of(why);
  fault.outcome = request->is_unsent() ? request_outcome::unhandled : request_outcome::in_doubt;
  return fault;
}

std::optional<error> request_table::error_after_refusal(const pending_request& request, const fault_body& refusal) {
  const bool no_engine = refusal.code == errc::engine_down || refusal.code == errc::wrong_recipient;
  if (request.copies <= 1) // the refused copy was the only one
    return no_engine ? error{errc::engine_down, "the engine is not running"} : error{refusal.code, refusal.detail};
  // The engine may have handled an earlier copy before it ended. If it still runs, its stream reports the refusal.
  if (no_engine) return error{errc::in_doubt, "the engine has ended, and may have handled this before"};
  return std::nullopt;
}

std::optional<pending_request> request_table::take(message_id id) {
  auto node = requests_.extract(id);
  if (!node) return std::nullopt;
  if (node.mapped().charged) shares_.give_back(node.mapped().charged);
  if (const auto& request = node.mapped(); request.answered_by) {
    const auto count = awaited_.find({request.source, request.answered_by});
    internal::assert_that(count != awaited_.end(), "a request that ends was counted as awaited");
    if (--count->second == 0) awaited_.erase(count);
  }
  return std::move(node.mapped());
}

std::vector<pending_request> request_table::take_retries(time_ms now) {
  std::vector<pending_request> due;
  for (; !retries_.empty() && retries_.front().first <= now; retries_.pop_front())
    if (const auto* r = get(retries_.front().second); r && r->retry) due.push_back(*take(retries_.front().second));
  return due;
}

// --- queries ---

std::vector<message_id> request_table::overdue(time_ms now) const {
  std::vector<message_id> late;
  for (const auto& [id, r] : requests_)
    if (r.expires_ms + late_answer_ms <= now && !r.acknowledgement) late.push_back(id);
  std::ranges::sort(late); // the order of a hash table varies
  return late;
}

std::vector<message_id> request_table::ending_with_link(const identity& node) const {
  std::vector<message_id> ids;
  for (const auto& [id, r] : requests_)
    if (r.ends_with_link && r.may_be_handled && r.handed_to == node) ids.push_back(id);
  std::ranges::sort(ids);
  return ids;
}

std::vector<message_id> request_table::without_link_since(time_ms latest_ms) const {
  std::vector<message_id> ids;
  for (const auto& [id, r] : requests_)
    if (r.link_lost_ms != 0 && r.link_lost_ms <= latest_ms) ids.push_back(id);
  std::ranges::sort(ids);
  return ids;
}

time_ms request_table::awaited_until(const identity& node) const {
  time_ms last = 0;
  for (const auto& [id, r] : requests_)
    if (!r.acknowledgement && r.may_be_handled && r.handed_to == node) last = std::max(last, r.expires_ms);
  return last;
}

std::vector<message_id> request_table::all() const {
  std::vector<message_id> ids;
  for (const auto& [id, r] : requests_) ids.push_back(id);
  std::ranges::sort(ids);
  return ids;
}

std::size_t request_table::count_delaying_stop() const {
  return static_cast<std::size_t>(std::ranges::count_if(requests_, [](auto& r) { return r.second.delays_stop; }));
}

std::optional<time_ms> request_table::next_retry() const {
  if (retries_.empty()) return std::nullopt;
  return retries_.front().first;
}

void request_table::audit() const {
  if (!internal::is_audit_due(requests_.size())) return;
  decltype(awaited_) counted;
  std::size_t charged = 0;
  for (const auto& [id, r] : requests_) {
    if (r.answered_by) ++counted[{r.source, r.answered_by}];
    if (r.charged) ++charged;
    internal::assert_that(r.is_unsent() || r.handed_to, "a request that is queued or sent names its node");
    internal::assert_that(!r.retry || (!r.reliable && !r.group), "only one part of the router repeats a request");
  }
  internal::assert_that(charged == shares_.used(), "the quota of requests counts exactly the open ones");
  internal::assert_that(counted == awaited_, "a gate awaits exactly the answers to open requests");
}

} // namespace hanse
