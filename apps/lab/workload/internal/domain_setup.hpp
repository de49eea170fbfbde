// The domain of a run and its topics, as their owner configured them, and the checkers for both.
#pragma once

#include "hanse/lab/checks/domain_invariants.hpp"
#include "hanse/lab/checks/event_invariants.hpp"

#include "hanse/domains/config/domain_advert.hpp"
#include "hanse/domains/config/psk.hpp"
#include "hanse/protocols/topics/topic_advert.hpp"

namespace hanse::sim {

struct run_state;

struct domain_setup {
  /// Precondition: `s.domain`.
  domain_setup(const scenario& s, std::uint64_t seed, checker& judge);

  /// Signs the domain's advert once. It contains its introducers' adverts. Precondition: all nodes have started.
  void seal(const run_state& w);

  const identity& domain() const { return owner.identity(); }
  bool includes(std::uint32_t node) const { return std::binary_search(nodes.begin(), nodes.end(), node); }
  bool introduces(std::uint32_t node) const { return includes(node) && node <= nodes[rule.introducers - 1]; }
  std::optional<std::size_t> topic_of(const identity& topic) const;

  const domain_rule& rule;
  std::vector<std::uint32_t> nodes; ///< nodes that may join, ascending
  key_pair owner;
  signed_domain_advert advert;
  psk_list keys, wrong_keys;                 ///< wrong_keys: for nodes that do not know the key
  std::vector<signed_topic_advert> topics;   ///< in the order of the scenario
  std::vector<std::vector<bool>> subscribes; ///< by topic and node
  domain_checker members;
  event_checker events;
};

/// Returns how the honest nodes that are up see the domain.
std::vector<domain_view_at> domain_views(const run_state& w);

/// Returns whether an honest introducer is in the domain. Without one, nobody can join.
bool is_open(const run_state& w);

/// Returns what has not settled in the domain and its topics, and the invariant that it violates if it never does.
std::optional<broken> unsettled(const run_state& w);

/// Returns whether some node may never answer: a byzantine node, or an expelled node that `views` list as a member.
bool has_silent_member(const run_state& w, const std::vector<domain_view_at>& views);

} // namespace hanse::sim
