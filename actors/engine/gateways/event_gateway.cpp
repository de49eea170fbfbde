// Decodes the events of a topic for one subscriber. See proxies.hpp.
#include "hanse/actors/engine/gateways/engine_rules.hpp"
#include "hanse/actors/engine/handles/local_engines.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"
#include "hanse/actors/engine/proxies.hpp"

#include <deque>

namespace hanse {
namespace {

class event_gateway final : public compat::proxy {
public:
  event_gateway(caf::actor_config& config, const node_core& core, caf::strong_actor_ptr subscriber,
                std::span<const handler_types> handlers, std::function<void(const topic_delivery&)> after_each)
      : compat::proxy(config), core_(core.weak_from_this()), context_(core.proxies), subscriber_(std::move(subscriber)),
        handlers_(handlers), after_each_(std::move(after_each)) {}

  const char* name() const override { return "hanse.event-gateway"; }

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type* host) override {
    if (what->mid.is_response()) return continue_after_handler(what->payload, host);
    if (!what->payload.match_elements<std::vector<topic_delivery>>()) return false;
    const std::lock_guard guard{mutex_};
    held_.push_back(std::move(what));
    if (held_.size() == 1) deliver_held(host);
    return true;
  }

  void kill_proxy(compat::host_type* host, caf::error reason) override { cleanup(std::move(reason), host); }

private:
  /// An engine may subscribe in its constructor, a moment before its node knows its rules.
  void deliver_held(compat::host_type* host) {
    const auto try_again = [this, self = caf::strong_actor_ptr{ctrl()}] {
      const std::lock_guard guard{mutex_};
      deliver_held(nullptr);
    };
    if (!rules_ && internal::await_hosting(subscriber_, try_again)) return;
    if (auto now = subscriber_info(); now.rules) { // those of an ended engine stay
      rules_ = std::move(now.rules);
      own_handlers_ = now.handlers;
    }
    while (!held_.empty() && deliver_first_batch(host)) {
      auto batch = std::move(held_.front());
      held_.pop_front();
      if (batch->mid.is_request()) answer_after_subscriber(std::move(batch), host);
    }
  }

  /// A proxy would call an engine of this node with the rights of the node, in place of the publisher's.
  internal::local_engine_info subscriber_info() const {
    const auto* proxy = internal::remote_actor::of(subscriber_);
    if (!proxy) return internal::engine_info_of(subscriber_);
    const auto core = core_.lock();
    return internal::engine_info_of(core ? core->local(proxy->where.at) : subscriber_);
  }

  const std::vector<topic_delivery>& first_batch() const {
    return held_.front()->payload.get_as<std::vector<topic_delivery>>(0);
  }

  /// Returns false at an event whose handler may wait. The later events stay here until it has finished, so that they
  /// take effect in their order, and the cursor never passes an event that is only half handled.
  bool deliver_first_batch(compat::host_type* host) {
    caf::strong_actor_ptr sender;
    identity publisher;
    for (const auto& events = first_batch(); next_ < events.size(); ++next_) {
      const auto& e = events[next_];
      if (e.notice) {
        if (after_each_) after_each_(e);
      } else if (auto call = decode(e)) {
        if (may_wait_for(call->content)) {
          compat::deliver(subscriber_, sender_for(e, ctrl()), caf::make_message_id(1), std::move(call->content), host);
          return false;
        }
        if (std::exchange(publisher, e.publisher) != e.publisher) sender = sender_for(e, nullptr);
        compat::deliver(subscriber_, sender, caf::make_message_id(), std::move(call->content), host);
        if (after_each_) after_each_(e);
      } else if (call.code() != errc::cancelled) { // the node has stopped
        skip(e, call.error());
      }
    }
    next_ = 0;
    return true;
  }

  caf::strong_actor_ptr sender_for(const topic_delivery& e, const caf::weak_actor_ptr& takes_response) const {
    return context_->handles.sender_of(std::nullopt, {e.publisher, {}}, context_->services->self, takes_response);
  }

  bool may_wait_for(const caf::message& event) const {
    const auto waits = [&](const handler_types& h) { return h.may_wait && h.arguments == event.types(); };
    return std::ranges::any_of(own_handlers_, waits) && !compat::has_ended(subscriber_);
  }

  bool continue_after_handler(const caf::message& result, compat::host_type* host) {
    const std::lock_guard guard{mutex_};
    const auto& e = first_batch()[next_++];
    if (result.match_elements<caf::error>())
      context_->warn("event_failed", e.publisher, to_string(to_hanse(result.get_as<caf::error>(0))));
    if (after_each_) after_each_(e);
    deliver_held(host);
    return true;
  }

  /// The gap does not count as missed, because a subscriber may handle only some of a topic's events on purpose.
  void skip(topic_delivery e, const error& why) const {
    const bool is_refused = why.code == errc::permission_denied;
    context_->services->counters.drop(is_refused ? why.code : errc::schema_mismatch);
    context_->warn("event_refused", e.publisher, to_string(why));
    if (!after_each_ || !e.is_causal) return;
    const topic_gap gap{
        e.topic, {{e.publisher, e.epoch}, e.seq, e.seq}, is_refused ? gap_reason::refused : gap_reason::no_handler};
    e.body = {};
    e.notice = std::make_shared<const topic_notice>(topic_notice{.gap = gap});
    after_each_(e);
  }

  /// The events of a log come as requests, and the subscription goes on only with the answer.
  void answer_after_subscriber(caf::mailbox_element_ptr what, compat::host_type* host) {
    auto done = [request = std::make_shared<caf::mailbox_element_ptr>(std::move(what)),
                 self = caf::strong_actor_ptr{ctrl()}](bool) {
      compat::respond(std::move(*request), self, {}, nullptr);
    };
    internal::after_mailbox(subscriber_, std::move(done), host);
  }

  expected<internal::decoded_call> decode(const topic_delivery& e) const {
    if (!rules_ || !rules_->access) return internal::decode_call(handlers_, e.body.view());
    const auto core = core_.lock();
    if (!core) return errc::cancelled;
    const auto decided = internal::verdict_on_events(*core, *rules_, e.publisher);
    if (!decided) return decided.why;
    return internal::open_handlers{handlers_, decided}.decode(e.body.view());
  }

  const std::weak_ptr<const node_core> core_;
  const std::shared_ptr<internal::proxy_context> context_;
  const caf::strong_actor_ptr subscriber_;
  const std::span<const handler_types> handlers_;
  const std::function<void(const topic_delivery&)> after_each_;
  std::recursive_mutex mutex_;                  ///< guards the rest; CAF responds at once for an actor that has ended
  std::shared_ptr<const internal::gate> rules_; ///< null unless the subscriber is an engine
  std::span<const handler_types> own_handlers_; ///< of that engine
  std::deque<caf::mailbox_element_ptr> held_;   ///< while the subscriber may be about to become one, or a handler waits
  std::size_t next_ = 0;                        ///< in the first of these batches
};

} // namespace

caf::strong_actor_ptr make_event_gateway(const node_core& core, caf::strong_actor_ptr subscriber,
                                         std::span<const handler_types> handlers,
                                         std::function<void(const topic_delivery&)> after_each) {
  return compat::make_proxy<event_gateway>(core.system, core.system.next_actor_id(), core, std::move(subscriber),
                                           handlers, std::move(after_each));
}

} // namespace hanse
