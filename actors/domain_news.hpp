// Carries a domain's changes, its *news*, in a sync file, between sites that have no connection: members, values, kept
// events and chosen content. docs/guide/offline.md shows how. These functions wait for the node's actors, so actors
// must not call them.
#pragma once

#include "hanse/actors/node_parts.hpp"

namespace hanse {

struct news_request {
  identity domain;
  /// The last file from the other site. What its writer had is left out. Empty: the file has everything.
  content_source answers = {};
  /// One list for each file or directory. For a directory, list all its files and manifests, and its own manifest last.
  std::vector<std::vector<eris_capability>> contents = {};
};

struct news_written {
  std::uint64_t size_bytes = 0;
  std::size_t readers = 0;
  std::vector<std::string> topics_left_out = {}; ///< other members keep them, and this node does not
};

/// Writes a file that all members known here can read. Errors: `not_found` (this node is not in the domain, or nobody
/// has the content), `unsupported_protocol` (a domain of the old form), those of read_news for `answers`, and the
/// sink's.
expected<news_written> write_news(const node_parts& parts, const news_request& request, const content_sink& sink);

struct news_read {
  identity domain, writer;
  std::uint64_t changes = 0, events = 0,
                blocks = 0; ///< new changes of members and values, new events, new blocks of content
  /// What the file should have and this node has not taken, and why. Empty: the node has all that the file says.
  std::vector<std::string> problems = {};
};

/// Takes what is sound in a file, and returns when that is durable. It verifies everything as if a peer had sent it, so
/// a file may be read twice, late or in any order. Errors: `bad_type` (no such file), `permission_denied` (it was not
/// written for this node, or its writer is no member), `not_found` (this node is not in its domain), and the source's.
expected<news_read> read_news(const node_parts& parts, const content_source& source);

} // namespace hanse
