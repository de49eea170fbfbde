// Applies access control (routing/gate.hpp) to the inputs that the router has not checked just before: stored messages,
// and events.
#pragma once

#include "hanse/protocols/routing/gate.hpp"
#include "hanse/protocols/turn/internal/open_turn.hpp"
#include "hanse/protocols/turn/object_message.hpp"

namespace hanse::internal {

/// Not thread-safe.
class turn_access_control {
public:
  explicit turn_access_control(const turn_config& config) : config_(config) {}

  void describe(const engine_entry& entry, const protocol_id& of_events) {
    access_ = {config_.node, entry.access, entry.supervisors, true};
    protocol_ = of_events;
  }
  void set_domains_loading(bool are_loading) noexcept { are_domains_loading_ = are_loading; }

  /// The events of a checked topic need their publisher's right to call. A C++ engine leaves that to its gateway,
  /// because only the gateway knows which handler an event is for.
  void check_events(const identity& topic, bool is_checked) {
    checked_topics_.erase(topic);
    if (is_checked) checked_topics_.insert(topic);
  }

  /// Whether it cannot judge a stored message yet.
  bool lacks_members() const { return are_domains_loading_ && access_.access && access_.access->names_domain(); }

  /// The rules, or the members of a domain, may have changed since the router has admitted a stored message. Other
  /// messages come from the router or from the engine itself, and meet no rules.
  verdict judge(const inbound& in) const {
    const auto& e = in.message;
    if (!in.peer && access_.access && checked_topics_.contains(e.destination) && e.protocol == protocol_)
      return access_.decide_event(e.source, config_.hosts_of(e.source), e.body.view());
    const bool was_stored = in.was_kept && in.peer && !is_object_message(in.message);
    const gate without_rules{};
    return (was_stored ? access_ : without_rules).decide_at_node([&in] {
      return visit_of(in.message, in.peer, read_call(in.message.body.view()));
    });
  }

private:
  const turn_config& config_;
  gate access_;
  protocol_id protocol_; ///< of events; a gap has another one
  std::set<identity> checked_topics_;
  bool are_domains_loading_ = false;
};

} // namespace hanse::internal
