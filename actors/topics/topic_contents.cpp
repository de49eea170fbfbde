// Events with a body that is too large for an event (event_content.hpp). The publisher stores the body in the domain's
// blocks and publishes its capability. Nodes fetch the body before they deliver the event. Later events of the topic
// wait for it, so that the order is kept. See topic_shell.hpp.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/internal/memory_bound.hpp"
#include "hanse/actors/topics/topic_logs.hpp"
#include "hanse/domains/history/event_content.hpp"

#include <algorithm>

namespace hanse {

/// Queues an event if it, or an earlier one of the topic, waits for its body. Returns false if it can be delivered now.
bool topic_shell::contents::wait_for_content(topic_deliver& d) {
  const auto topic = d.event.topic;
  const auto is_content = shell_.blocks_ && is_event_content(d.event.body.view()) && !shell_.logs_->fetches_body(d);
  const auto waiting = arriving_.find(topic);
  if (!is_content && waiting == arriving_.end()) return false;
  auto& queue = arriving_[topic];
  arrival a;
  a.number = ++last_arrival_;
  a.is_content = is_content;
  queue.bytes += d.event.body.size();
  a.event = std::move(d);
  queue.arrivals.push_back(std::move(a));
  const auto bytes_max = internal::fit_into_part(topic_fetch_bytes_max, shell_.core_->services->capacity(), 2);
  if (queue.arrivals.size() > topic_arrivals_max || queue.bytes > bytes_max)
    lose_content(topic, {errc::queue_full, "too much waits behind it"});
  fetch_contents(topic);
  return true;
}

std::size_t topic_shell::contents::waiting(const identity& topic) const {
  const auto queue = arriving_.find(topic);
  return queue == arriving_.end() ? 0 : queue->second.arrivals.size();
}

/// Requests the bodies of the first few events that lack one.
void topic_shell::contents::fetch_contents(const identity& topic) {
  const auto at = arriving_.find(topic);
  if (at == arriving_.end()) return;
  const auto* advert = shell_.machine().find(topic);
  std::size_t ahead = 0;
  for (auto& a : at->second.arrivals) {
    if (!a.is_content) continue;
    if (++ahead > topic_contents_ahead) return;
    if (std::exchange(a.is_asked, true)) continue;
    const auto content = decode_event_content(a.event.event.body.view());
    if (!content || !advert) {
      a.lost = true;
      continue;
    }
    const get_request wish{
        .domain = shell_.carrier_of(advert->value.domain), .content = *content, .size_max = event_content_max};
    shell_.ask_for_secret(advert->value.domain, [this, topic, wish, number = a.number](const expected<unit>&) {
      compat::request(shell_.self_, shell_.blocks_, caf::infinite, load_atom_v, wish)
          .then([this, topic, number](std::vector<bytes>& body) { content_came(topic, number, body, {}); },
                [this, topic, number](const caf::error& why) {
                  std::vector<bytes> none;
                  content_came(topic, number, none, to_hanse(why));
                });
    });
  }
  deliver_arrived(topic);
}

void topic_shell::contents::content_came(const identity& topic, std::uint64_t number, std::vector<bytes>& body,
                                         const error& why) {
  const auto at = arriving_.find(topic);
  if (at == arriving_.end()) return;
  auto& arrivals = at->second.arrivals;
  const auto a = std::ranges::find(arrivals, number, &arrival::number);
  if (a == arrivals.end()) return; // it was given up meanwhile
  if (body.size() == 1 && !is_event_content(body.front())) {
    a->event.event.body = shared_bytes{std::move(body.front())};
    a->is_content = false;
  } else {
    a->lost = true;
    shell_.refuse("topic_content_lost", topic,
                  why.code == errc::none ? error{errc::bad_value, "content of content"} : why);
  }
  deliver_arrived(topic);
  fetch_contents(topic);
  shell_.send_events();
}

void topic_shell::contents::lose_content(const identity& topic, const error& why) {
  for (auto& a : arriving_.at(topic).arrivals) {
    if (!a.is_content) continue;
    a.lost = true;
    shell_.refuse("topic_content_lost", topic, why);
    break;
  }
  deliver_arrived(topic);
}

void topic_shell::contents::deliver_arrived(const identity& topic) {
  const auto at = arriving_.find(topic);
  if (at == arriving_.end()) return;
  auto& queue = at->second;
  while (!queue.arrivals.empty() && (!queue.arrivals.front().is_content || queue.arrivals.front().lost)) {
    auto a = std::move(queue.arrivals.front());
    queue.arrivals.pop_front();
    queue.bytes -= std::min(queue.bytes, a.event.event.body.size());
    if (a.lost)
      shell_.lose_events({topic, {a.event.event.chain, a.event.event.seq, a.event.event.seq}});
    else
      shell_.deliver_now(a.event);
  }
  if (queue.arrivals.empty()) arriving_.erase(at);
}

} // namespace hanse
