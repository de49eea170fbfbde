// What actors of this process send to a node's blocks (block_shell.hpp) and get from them: requests to store and fetch
// content, and reports. domains/storage/block_message.hpp has the messages between members.
#pragma once

#include "hanse/domains/content/content_transfer.hpp"

namespace hanse {

/// A request to store content. Without a flag, it is encrypted with a secret of this node.
struct put_request {
  identity domain;
  bool is_private = false;                    ///< as in put_options
  std::uint64_t lease_ms = 0;                 ///< from now; 0: forever here, and at others for as long as they allow
  std::optional<std::uint32_t> replicas = {}; ///< as in put_options
  bool is_shared = false;                     ///< as in put_options
  bool is_event = false; ///< the body of a large event: every member knows its secret, and it is no file
};

/// Content that is durable here, and the members that also keep it.
struct content_kept {
  eris_capability content;
  std::uint64_t bytes = 0;
  time_ms until = 0; ///< lease_forever: no end
  std::vector<content_replica> replicas;
};

/// Blocks that an eris_encoder in this process has encoded. Their names are not verified.
struct block_batch {
  identity domain;
  time_ms until = 0;
  eris_block_size size = eris_block_size::large;
  std::vector<digest> names;
  hanse::bytes bytes;    ///< of the blocks, one after the other
  std::uint64_t put = 0; ///< the token of the put that they belong to; 0: none
};

/// A request to copy content from this node to other members.
struct replicate_request {
  identity domain;
  eris_capability content;
  std::optional<std::uint32_t> replicas = {}; ///< as in put_options
  time_ms until = 0;
};

struct spread_state {
  bool done = false;
  std::uint32_t awaited = 0; ///< the replicas without which the put fails
  std::vector<content_replica> replicas;
  error last_refusal;
};

struct get_request {
  identity domain;
  eris_capability content;
  std::vector<identity> providers = {}; ///< members said to have it; may be empty
  std::uint64_t offset = 0;
  std::uint64_t size_max = 1ull << 40;
  bool is_kept = false;     ///< this node keeps it like a put of its own; only for content that is fetched whole
  identity taken_from = {}; ///< with `is_kept`: a member that is told afterwards that this node has a copy
  bool is_folder = false;   ///< gives a folder as a stream (folder_stream.hpp); not for content in one message
};

/// The next bytes of content. Empty and not `done`: nothing came in time.
struct content_part {
  hanse::bytes bytes;
  bool done = false;
  content_progress progress;
};

/// This node's neighbours in the tree of a topic. Searches go there first. Empty: the node has left the topic.
struct topic_tree {
  identity domain, topic;
  std::vector<identity> neighbours;
};

/// One block, for `hanse block ls`.
struct block_entry {
  block_info info;
  std::vector<block_lease> leases;
  std::uint64_t position = 0; ///< see block_table::position_of
};

/// The puts of this node that have fewer replicas than they have asked for, although it has tried to copy them again.
struct replica_shortfalls {
  struct content {
    digest root;
    std::uint32_t replicas = 0, wanted = 0;
  };
  std::uint64_t count = 0;
  std::vector<content> named = {}; ///< the first few
};

/// Blocks of one domain, for `hanse block stat`.
struct block_domain_report {
  identity domain;
  std::string protocol; ///< its storage protocol; empty: this node is not in it
  error why;            ///< why this node does not exchange its blocks
  std::size_t members = 0;
  domain_usage usage;
  std::uint64_t quota_bytes = 0;
  storage_stats stats;
  std::size_t trees = 0; ///< trees of topics that searches follow
  replica_shortfalls shortfalls = {};
  std::vector<digest> unreplicated =
      {}; ///< the root blocks of the first few puts that no other member is known to have
  std::map<identity, domain_usage> replicas = {}; ///< what this node holds for each member, present or former
};

struct block_report {
  std::vector<block_domain_report> domains;
  block_store_stats store;
  std::size_t gets = 0, spreads = 0; ///< under way
};

struct verify_result {
  std::uint64_t checked = 0, corrupt = 0;
  digest last;           ///< continue after this one
  bool complete = false; ///< there are no more
};

} // namespace hanse
