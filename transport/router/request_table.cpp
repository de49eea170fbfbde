#include "hanse/transport/router/request_table.hpp"

#include "hanse/crypto/internal/assertions.hpp"

#include <algorithm>

namespace hanse {

void request_table::add(message_id id, pending_request&& r) {
  const auto [added, is_new] = requests_.emplace(id, std::move(r));
  if (is_new && added->second.charged) shares_.restore(added->second.charged);
  if (const auto& request = added->second; is_new && request.answered_by)
    ++awaited_[{request.source, request.answered_by}];
}

pending_request* request_table::find(message_id id) {
  const auto i = requests_.find(id);
  return i == requests_.end() ? nullptr : &i->second;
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

std::vector<message_id> request_table::overdue(time_ms now) const {
  std::vector<message_id> late;
  for (const auto& [id, r] : requests_)
    if (r.expires_ms + late_answer_ms <= now && !r.acknowledgement) late.push_back(id);
  std::ranges::sort(late); // the order of a hash table varies
  return late;
}

std::vector<message_id> request_table::link_up(const identity& node, std::uint64_t incarnation) {
  std::vector<message_id> forgotten;
  for (auto& [id, r] : requests_) {
    if (r.copies == 0 || r.handed_to != node) continue;
    r.may_be_handled = true;
    if (std::exchange(r.incarnation, incarnation).value_or(incarnation) != incarnation && r.reliable)
      forgotten.push_back(id);
  }
  std::ranges::sort(forgotten);
  return forgotten;
}

std::vector<message_id> request_table::ending_with_link(const identity& node) const {
  std::vector<message_id> ids;
  for (const auto& [id, r] : requests_)
    if (r.ends_with_link && r.may_be_handled && r.handed_to == node) ids.push_back(id);
  std::ranges::sort(ids);
  return ids;
}

time_ms request_table::awaited_until(const identity& node) const {
  time_ms last = 0;
  for (const auto& [id, r] : requests_)
    if (!r.acknowledgement && r.may_be_handled && r.handed_to == node) last = std::max(last, r.expires_ms);
  return last;
}

void request_table::link_down(const identity& node) {
  for (auto& [id, r] : requests_)
    if (r.handed_to == node) r.patience_ms = 0;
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

std::vector<pending_request> request_table::take_retries(time_ms now) {
  std::vector<pending_request> due;
  for (; !retries_.empty() && retries_.front().first <= now; retries_.pop_front())
    if (const auto* r = find(retries_.front().second); r && r->retry) due.push_back(*take(retries_.front().second));
  return due;
}

std::optional<time_ms> request_table::next_retry() const {
  if (retries_.empty()) return std::nullopt;
  return retries_.front().first;
}

void request_table::audit() const {
  if (!internal::is_audit_due(requests_.size())) return;
  decltype(awaited_) counted;
  for (const auto& [id, r] : requests_)
    if (r.answered_by) ++counted[{r.source, r.answered_by}];
  internal::assert_that(counted == awaited_, "a gate awaits exactly the answers to open requests");
}

} // namespace hanse
