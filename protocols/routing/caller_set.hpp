// Who may call an engine, or one of its handlers. engine_options takes these, and gate.hpp enforces them.
#pragma once

#include "hanse/crypto/identity.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

namespace hanse {

namespace internal {
/// The members of an engine's committee, which the engine may replace while it runs. Thread-safe.
class admitted_committee {
public:
  virtual ~admitted_committee() = default;
  virtual bool contains(const identity& engine) const = 0;
  virtual void replace(std::vector<identity> members) = 0;
};
} // namespace internal

/// The callers that are listed, and the members of a domain. The engine's own node may always call it.
struct caller_set {
  /// Engines, nodes with all their engines, and groups that node_options::groups defines, with all their members.
  /// An entry ends when the engine's own node expels that node from a domain.
  std::vector<identity> identities = {};
  identity domain = {};         ///< its member nodes may call, with all their engines
  std::uint8_t level_max = 254; ///< members with a higher number may not
  bool is_anybody = false;
  std::optional<std::vector<identity>> members = {}; ///< if set, only these nodes, and only while they are members
  bool has_added_peers = false;                      ///< the peers that the node's operator has added may call
  std::vector<identity> more_domains = {};           ///< each counts like `domain`
  bool is_default = false;                           ///< nobody has stated this rule, so events and grants go beyond it
  std::shared_ptr<internal::admitted_committee> committee = {}; ///< its members may call; HANSE_FOR_MEMBERS sets it

  static caller_set anybody() { return {.is_anybody = true}; }
  static caller_set only(std::vector<identity> identities) { return {.identities = std::move(identities)}; }
  static caller_set members_of(const identity& domain, std::uint8_t level_max = 254) {
    return {.domain = domain, .level_max = level_max};
  }
  static caller_set members_among(const identity& domain, std::vector<identity> nodes) {
    return {.domain = domain, .members = std::move(nodes)};
  }

  /// Returns `domain` and `more_domains`.
  std::vector<identity> domains() const {
    auto all = more_domains;
    if (domain) all.insert(all.begin(), domain);
    return all;
  }

  void add_domain(const identity& id) {
    if (!domain)
      domain = id;
    else if (id != domain && std::ranges::count(more_domains, id) == 0)
      more_domains.push_back(id);
  }

  friend bool operator==(const caller_set&, const caller_set&) = default;
};

} // namespace hanse
