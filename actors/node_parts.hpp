// The parts of a node behind its handles, for what these do not offer: permissions, checkpoints, signed adverts, tags,
// streams, reports, and protocols of your own. node::parts returns them.
#pragma once

#include "hanse/actors/topics.hpp"

namespace hanse {

/// For node_options::parts. The node fills in the directory, the quotas, and what one part must know of another.
struct part_options {
  domain_options domains = {};
  topic_options topics = {};
  block_options blocks = {};
  std::vector<enrolment> entered = {}; ///< domains that the node enters before any engine can ask for them
  /// The node will never start again, so it leaves its domains when it stops. That is always so for a node without a
  /// key and a data directory. It stays where it is an introducer or has published events.
  bool is_temporary = false;
};

/// A node and its parts. They are valid as long as the node.
struct node_parts {
  hanse::node* node = nullptr;
  node_domains* domains = nullptr;
  node_blocks* blocks = nullptr;
  node_topics* topics = nullptr;
};

} // namespace hanse
