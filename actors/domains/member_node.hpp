// A node with its domains, blocks and topics, for programs that take part in domains. Others use node.hpp.
//
//   auto m = hanse::member_node::start(system, {.name = "alice", .listen = {"tls://127.0.0.1:0"}});
//   m->domains->enter({advert, {}, "", ""});
//   m->domains->await_members(advert.value.domain, 1);
#pragma once

#include "hanse/actors/blocks.hpp"
#include "hanse/actors/topics.hpp"

namespace hanse {

/// The parts are destroyed in reverse order, because each needs those before it. The node's destructor stops it.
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

  /// Blocks are stored in the node's data directory, unless `b` names another one. `host` is called as soon as the node
  /// listens. Start engines there that others call at once. Errors: those of `host`, and of `start` of the parts.
  static expected<member_node> start(caf::actor_system& system, node_options options, domain_options d = {},
                                     topic_options t = {}, block_options b = {},
                                     const std::function<expected<unit>(hanse::node&)>& host = {}) {
    for (auto& protocols : {domain_node_protocols(), topic_node_protocols(), block_node_protocols(b.storage)})
      options.speaks.insert(options.speaks.end(), protocols.begin(), protocols.end());
    d.protocols.storage = b.storage;
    d.protocols.dissemination = t.dissemination;
    if (b.directory.empty()) b.directory = options.data_dir;
    member_node m;
    HANSE_TRY(m.node, hanse::node::start(system, std::move(options)));
    if (host) HANSE_CHECK(host(*m.node));
    HANSE_TRY(m.domains, node_domains::start(*m.node, std::move(d)));
    HANSE_TRY(m.blocks, node_blocks::start(*m.node, *m.domains, std::move(b)));
    if (!t.blocks) t.blocks = m.blocks.get();
    HANSE_TRY(m.topics, node_topics::start(*m.node, *m.domains, std::move(t)));
    return m;
  }
};

} // namespace hanse
