// Keeps the class `member_load` of 0.4 to 0.8, which ordered the members of a domain. Its successors are
// transport/router/member_history.hpp, and directory::decide, which returns the members in order.
#pragma once

#include "hanse/transport/router/directory.hpp"

namespace hanse {

inline constexpr std::uint64_t slow_factor = 3;
inline constexpr time_us slow_margin_us = 500;
inline constexpr std::uint64_t slow_probe_calls = 128;

/// `node` is none for this node.
class member_load {
public:
  /// Both must outlive it.
  member_load(const router_scope& scope, const directory& known) : scope_(scope), directory_(known), history_(scope) {}

  /// Sorts the members for `message`, best first. Removes those that are gone and could not do the work anyway.
  /// Returns whether any of them advertises an engine with the message's protocol.
  bool order(const envelope& message, std::vector<route>& members);

  void sent(const envelope& e, const identity& node) { history_.sent(service_of(e), node, e.ttl_ms); }
  void answered(const envelope& e, const identity& node, time_us at) { history_.answered(service_of(e), node, at); }
  void refused(const envelope& e, const identity& node) { history_.refused(service_of(e), node); }
  void failed(const envelope& e, const identity& node) { history_.failed(service_of(e), node); }
  void missed(const envelope& e, const identity& node, time_us at) { history_.missed(service_of(e), node, at); }
  void abandoned(const envelope& e, const identity& node) { history_.abandoned(service_of(e), node); }

  bool is_untried(const envelope& e, const identity& node) {
    return !history_.has_served(service_of(e), node) && !directory_.servers_at(node, e.protocol).empty();
  }

private:
  static member_history::service service_of(const envelope& e) { return {e.destination, e.protocol.name}; }

  const router_scope& scope_;
  const directory& directory_;
  member_history history_;
};

} // namespace hanse
