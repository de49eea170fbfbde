// Tells a program from which node its messages come.
#pragma once

#include "hanse/actors/operation.hpp"
#include "hanse/control/requests/origins.hpp"

namespace hanse::app {

/// Describes the origin of a message only if it differs from that of the message before, which is rare. Not
/// thread-safe.
class origin_teller {
public:
  explicit origin_teller(const hanse::node& host) : host_(&host) {}

  /// `node` is none if the message has come without it.
  std::optional<sender_origin> news_of(const identity& sender, identity node) {
    if (!node) node = operate::node_of(*host_, sender);
    const std::pair now{node, operate::member_changes(*host_)};
    if (std::exchange(told_, now) == now) return std::nullopt;
    sender_origin origin;
    if (node) origin.node = node;
    for (auto& [domain, name, member] : operate::places_of(*host_, node)) {
      auto& entry = origin.domains.emplace_back(domain_of_origin{domain, std::move(name)});
      if (!member) continue;
      entry.member = std::move(member->name);
      entry.level = member->level;
    }
    return origin;
  }

private:
  const hanse::node* host_;
  std::optional<std::pair<identity, std::uint64_t>> told_;
};

} // namespace hanse::app
