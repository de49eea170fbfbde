// Turns the links, regions and sites of a scenario into paths between its nodes.
#pragma once

#include "hanse/lab/plan/scenario.hpp"

namespace hanse::sim {

/// The paths between all nodes of a scenario. Its size depends on the groups and the sites, and not on pairs of nodes.
class link_table {
public:
  /// `plain` is the path for which no rule holds. Precondition: the scenario has no problems.
  explicit link_table(const scenario& s, const sim_path& plain = {});

  sim_path between(std::uint32_t from, std::uint32_t to) const; ///< by the numbers of nodes

  time_ms longest_latency_ms() const;
  bool has_fractions() const; ///< whether a latency has a fraction of a millisecond

  /// Returns the indices of the rules that have no `latency_ms` in their file, and so replace a latency that an earlier
  /// rule, a region or a site has set.
  const std::set<std::size_t>& resetting_rules() const noexcept { return resetting_; }

private:
  /// What holds from one group to another.
  struct way {
    sim_path path;
    bool has_given_latency = false; ///< by a rule
    bool ignores_places = false;    ///< a rule that names a group has set the latency
  };
  struct place {
    std::size_t group = 0, site = 0;
  };

  void apply(const link_rule& rule, std::size_t number);
  bool have_regions(std::size_t from, std::size_t to) const;
  bool have_sites(std::size_t from, std::size_t to) const;

  std::vector<node_group> groups_;
  std::optional<site_matrix> sites_;
  std::vector<place> places_; ///< of each node
  std::vector<way> ways_;     ///< by the sender's group, and then by the receiver's
  std::set<std::size_t> resetting_;
};

/// Returns the path between nodes for which no other rule holds, or `plain` if the scenario has none.
sim_path path_for_all(const scenario& s, const sim_path& plain = {});

/// Returns whether a path depends on its sender.
bool has_directed_links(const scenario& s);

/// Sets the paths that differ from `path_for_all`. `hosts` has the network's name of each node.
void set_paths(sim_network& network, const scenario& s, const std::vector<std::string>& hosts);

} // namespace hanse::sim
