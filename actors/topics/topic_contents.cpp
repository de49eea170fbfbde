// Unreliable events with a body that is too large for an event (event_content.hpp). The publisher stores the body in
// the domain's blocks and publishes its capability. A log needs none of this, because it has the bodies of its events.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/topics/topic_shell.hpp"
#include "hanse/domains/history/event_content.hpp"

namespace hanse {

/// The publisher's later events in this topic wait until the body is stored.
void topic_shell::publishing::put_body(const publisher_key& key, const identity& domain, publication p) {
  held_[key];
  std::vector<bytes> content;
  content.push_back(to_bytes(std::exchange(p.body, {}).view()));
  compat::request(
      shell_.self_, shell_.blocks_, caf::infinite, put_atom_v,
      put_request{.domain = shell_.carrier_of(domain), .lease_ms = topic_content_lease_ms, .is_event = true},
      std::move(content))
      .then(
          [this, key, p](const content_kept& kept) mutable {
            p.body = shared_bytes{encode_event_content(kept.content)};
            p.is_content = true;
            auto& waiting = held_[key];
            waiting.insert(waiting.begin(), std::move(p));
            ++held_count_;
            publish_held(key, ok());
          },
          [this, key, p](const caf::error& why) mutable {
            finish(p, to_hanse(why));
            publish_held(key, ok());
          });
}

/// Delivers the event when its body is here.
void topic_shell::fetch_body(topic_deliver d) {
  const auto topic = d.event.topic;
  const auto content = decode_event_content(d.event.body.view());
  const auto* advert = machine().find(topic);
  if (!content || advert == nullptr || !blocks_ || fetched_bodies_ >= topic_contents_max)
    return refuse("topic_content_lost", topic, content ? error{errc::queue_full, "large events"} : content.error());
  ++fetched_bodies_;
  const get_request request{
      .domain = carrier_of(advert->value.domain), .content = *content, .size_max = event_content_max};
  compat::request(self_, blocks_, caf::infinite, load_atom_v, request)
      .then(
          [this, topic, d = std::move(d)](std::vector<bytes>& body) mutable {
            --fetched_bodies_;
            if (body.size() != 1 || is_event_content(body.front()))
              return refuse("topic_content_lost", topic, {errc::bad_value, "content of content"});
            d.event.body = shared_bytes{std::move(body.front())};
            deliver(std::move(d));
            send_events();
          },
          [this, topic](const caf::error& why) {
            --fetched_bodies_;
            refuse("topic_content_lost", topic, to_hanse(why));
          });
}

} // namespace hanse
