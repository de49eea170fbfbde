// Applies access control (routing/gate.hpp) and the node's bans to the inputs that the router has not checked just
// before: stored messages, and events.
#pragma once

#include "hanse/protocols/routing/gate.hpp"
#include "hanse/protocols/turn/internal/open_turn.hpp"
#include "hanse/protocols/turn/object_message.hpp"

namespace hanse::internal {

/// Not thread-safe.
class turn_access_control {
public:
  explicit turn_access_control(const turn_config& config) : config_(config) {}

  void describe(const engine_entry& entry) {
    access_ = {config_.node, entry.access, entry.supervisors, true};
    access_.is_in_program = entry.is_in_program;
  }
  void set_domains_loading(bool are_loading) noexcept { are_domains_loading_ = are_loading; }

  /// Whether it cannot judge a stored message or an event yet.
  bool lacks_members() const { return are_domains_loading_ && access_.access && access_.access->names_domain(); }

  /// The rules, or the members of a domain, may have changed since the router has admitted a stored message. Other
  /// messages come from the router or from the engine itself, and meet no rules.
  verdict judge(const turn_input& input) const {
    const auto& in = input.in;
    const auto& e = in.message;
    if (input.is_event(config_.engine) && e.protocol.name != topic_gap_protocol_name) return judge_event(e);
    if (in.peer && e.source != config_.engine && is_banned(e.source, {&in.peer, 1}))
      return verdict_on_banned(config_.node);
    const bool was_stored = in.was_kept && in.peer && !is_object_message(in.message);
    const gate without_rules{};
    return (was_stored ? access_ : without_rules).decide_at_node([&in] {
      return visit_of(in.message, in.peer, read_call(in.message.body.view()));
    });
  }

private:
  bool is_banned(const identity& sender, std::span<const identity> hosts) const {
    return config_.is_banned && config_.is_banned(sender, hosts);
  }

  /// The gateway of a C++ engine asks again, because only it knows the handlers that have no atom.
  verdict judge_event(const envelope& e) const {
    const auto hosts = config_.hosts_of ? config_.hosts_of(e.source) : std::vector<identity>{};
    if (is_banned(e.source, hosts)) return verdict_on_banned(config_.node);
    // A header would hide the handler's name from the rules, and the handler would get the event without it.
    if (split_call(e.body.view()).arguments.size() != e.body.size())
      return {verdict::kind::no, {errc::bad_type, "an event has no call header"}};
    return access_.decide_event(e.source, hosts, e.body.view());
  }

  const turn_config& config_;
  gate access_;
  bool are_domains_loading_ = false;
};

} // namespace hanse::internal
