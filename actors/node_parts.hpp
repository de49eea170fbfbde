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
};

/// A node and its parts. They are valid as long as the node.
struct node_parts {
  hanse::node* node = nullptr;
  node_domains* domains = nullptr;
  node_blocks* blocks = nullptr;
  node_topics* topics = nullptr;
};

} // namespace hanse
