// One table of adverts for all nodes of a simulation. It stands in for an operator who has given each node the tickets
// of all others, which would take time and memory in the square of the nodes.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/base/node_observer.hpp"

namespace hanse::app {

/// It must outlive the nodes.
class shared_adverts {
public:
  shared_adverts();
  ~shared_adverts();

  /// Lets a node that is about to start publish its own adverts here, and find those of the others.
  void equip(const std::string& name, node_options& options, node_tuning& tuning);

private:
  class reader;

  const any_signed_advert* find(const identity& subject, const std::string& asker);
  void publish(const identity& subject, any_signed_advert advert);

  std::unordered_map<identity, any_signed_advert> adverts_;
  std::vector<identity> nodes_;                                 ///< in the order of their first starts
  std::map<std::string, std::unique_ptr<reader>> readers_;      ///< by node
  std::unordered_map<identity, std::set<std::string>> awaited_; ///< the nodes that have asked for an unknown subject
  std::set<std::string> discoverers_;                           ///< they keep links to all nodes
};

} // namespace hanse::app
