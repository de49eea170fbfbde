// A node together with its domains, blocks and topics, as programs for Hanse 0.2 use it. It forwards to hanse::node,
// which has all of these itself; new programs include <hanse/hanse.hpp>.
#pragma once

#include "hanse/actors/node_parts.hpp"

namespace hanse {

/// Destroying `topics` or `blocks` ends that part of the node.
struct member_node {
  std::unique_ptr<hanse::node> node;
  std::unique_ptr<node_domains> domains;
  std::unique_ptr<node_blocks> blocks;
  std::unique_ptr<node_topics> topics;

  member_node() = default;
  member_node(member_node&&) noexcept = default;
  member_node& operator=(member_node&& other) noexcept {
    topics = std::move(other.topics);
    blocks = std::move(other.blocks);
    domains = std::move(other.domains);
    node = std::move(other.node);
    return *this;
  }

  operator hanse::node&() const noexcept { return *node; } // NOLINT: implicit, so that it stands in for its node

  /// Starts a node with `d`, `t` and `b` as its node_options::parts, and `host` as its `on_start`.
  static expected<member_node> start(caf::actor_system& system, node_options options, domain_options d = {},
                                     topic_options t = {}, block_options b = {},
                                     const std::function<expected<unit>(hanse::node&)>& host = {}) {
    options.parts = std::make_shared<part_options>(part_options{std::move(d), std::move(t), std::move(b)});
    if (host) options.on_start = host;
    member_node m;
    HANSE_TRY(m.node, hanse::node::start(system, std::move(options)));
    HANSE_TRY(const auto parts, m.node->parts());
    m.domains = std::make_unique<node_domains>(*parts.domains);
    m.blocks.reset(new node_blocks{m.node->core(), parts.domains->handle(), parts.blocks->handle()});
    m.topics = std::make_unique<node_topics>(m.node->core(), parts.topics->handle());
    return m;
  }
};

} // namespace hanse
