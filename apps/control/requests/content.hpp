// The requests about stored files and folders, and about their blocks.
#pragma once

#include "hanse/control/requests/request.hpp"

namespace hanse::app {

inline constexpr std::uint64_t content_lease_max_ms = 400ULL * 24 * 3600 * 1000; ///< as in block_store_config
inline constexpr std::uint64_t content_size_max = 1ULL << 40;

struct content_put_request {
  static constexpr request_info info{
      "content_put", audience::programs,
      "Reads content from a file descriptor, and stores it. If the content gets [too few "
      "replicas](content.md#too-few-replicas), the request fails with `threshold_not_met`."};
  std::string domain = {};
  bool is_private = false, is_shared = false;
  std::uint64_t lease_ms = 0;
  std::optional<std::uint32_t> replicas = {};
  bool is_folder = false;

  void fields(field_list& f) {
    f("domain", domain, "needed only if the node is in several");
    f("private", is_private, "chooses [a random secret](content.md#who-can-recognise-content)");
    f("shared", is_shared, "chooses the domain's secret");
    f("lease_ms", lease_ms, "how long to store it; 0 means for ever").range(0, content_lease_max_ms);
    f("replicas", replicas,
      "how many to wait for; without it, the content gets [the default replica](content.md#the-default-replica)")
        .range(0, 64);
    f("folder", is_folder, "the descriptor gives [the stream of a directory](control.md#directories)");
  }

  struct progress {
    std::uint64_t bytes = 0, spread_blocks = 0, replicas = 0;

    void fields(field_list& f) {
      f("bytes", bytes, "read so far");
      f("spread_blocks", spread_blocks, "copied to other members so far");
      f("replicas", replicas, "that are complete");
    }
  };

  struct replica {
    identity node = {};
    std::string name = {};
    std::optional<std::uint64_t> until_ms = {};
    std::optional<hanse::bytes> receipt = {};

    void fields(field_list& f) {
      f("node", node);
      f("name", name);
      f("until_ms", until_ms).or_null();
      f("receipt", receipt, "signed by that node").or_null();
    }
  };

  struct reply {
    std::string content = {};
    identity domain = {};
    std::uint64_t bytes = 0;
    std::optional<std::uint64_t> until_ms = {};
    std::vector<replica> replicas = {};

    void fields(field_list& f) {
      f("content", content, "the capability");
      f("domain", domain);
      f("bytes", bytes);
      f("until_ms", until_ms, "null for no limit").or_null();
      f("replicas", replicas);
    }
  };
};

struct content_get_request {
  static constexpr request_info info{"content_get", audience::programs,
                                     "Fetches content, and writes it to a file descriptor. If you ask for a file but "
                                     "the content is a directory, or the reverse, the request writes nothing and fails "
                                     "with `bad_type`."};
  std::string content = {}, domain = {};
  std::uint64_t size_max = content_size_max;
  bool is_kept = false;
  std::string from = {};
  bool is_raw = false, is_folder = false, is_confined = false;

  void fields(field_list& f) {
    f("content", content, "the capability").required();
    f("domain", domain, "needed only if the node is in several");
    f("size_max", size_max, "if the content is larger, the request fails with `too_long`").range(0, content_size_max);
    f("keep", is_kept, "[takes over](content.md#taking-over-content) a file or a directory; this needs no descriptor");
    f("from", from, "with `keep`, the node tells this member that it now has a copy");
    f("raw", is_raw, "writes the content as a file, even if it looks like a directory's listing");
    f("folder", is_folder, "writes [the stream of a directory](control.md#directories)");
    f("confined", is_confined, "fails with `not_found` if the node stores the content only for other domains");
  }

  struct progress {
    std::uint64_t bytes = 0, blocks_fetched = 0, sources = 0;

    void fields(field_list& f) {
      f("bytes", bytes);
      f("blocks_fetched", blocks_fetched);
      f("sources", sources, "how many members have sent blocks");
    }
  };

  struct source {
    identity node = {};
    std::string name = {};
    std::uint64_t blocks = 0;

    void fields(field_list& f) {
      f("node", node);
      f("name", name);
      f("blocks", blocks);
    }
  };

  struct reply {
    std::string content = {};
    identity domain = {};
    std::uint64_t bytes = 0, blocks_local = 0, blocks_fetched = 0;
    bool is_directory = false;
    std::vector<source> sources = {};

    void fields(field_list& f) {
      f("content", content);
      f("domain", domain);
      f("bytes", bytes);
      f("blocks_local", blocks_local);
      f("blocks_fetched", blocks_fetched);
      f("directory", is_directory,
        "true if the content is a directory, or a file that looks like a directory's listing");
      f("sources", sources);
    }
  };
};

struct freed_blocks {
  identity domain = {};
  std::uint64_t blocks = 0;

  void fields(field_list& f) {
    f("domain", domain);
    f("blocks", blocks, "how many were freed");
  }
};

struct content_remove_request {
  static constexpr request_info info{"content_remove", audience::scripts,
                                     "Removes a file or a directory that was put at this node, and its replicas."};
  std::string content = {}, domain = {};
  bool force = false;

  void fields(field_list& f) {
    f("content", content, "the capability").required();
    f("domain", domain, "needed only if the node is in several");
    f("force", force, "also removes [a download or a replica](content.md#putting-getting-and-removing)");
  }

  using reply = freed_blocks;
};

struct block_erase_request {
  static constexpr request_info info{
      "block_erase", audience::scripts,
      "Erases [content that nobody looks after](content.md#content-that-nobody-looks-after)."};
  std::string domain = {}, member = {};
  bool force = false;

  void fields(field_list& f) {
    f("domain", domain).required();
    f("member", member, "erases only the replicas of this former member");
    f("force", force, "confirms that these may be the last copies");
  }

  using reply = freed_blocks;
};

struct block_stat_request {
  static constexpr request_info info{"block_stat", audience::scripts,
                                     "Counts what the node stores and transfers, as `hanse block stat` does."};
  void fields(field_list&) {}

  struct held_replicas {
    identity member = {};
    std::uint64_t bytes = 0;

    void fields(field_list& f) {
      f("member", member);
      f("bytes", bytes);
    }
  };

  struct failure {
    std::string code = {}, detail = {};

    void fields(field_list& f) {
      f("code", code);
      f("detail", detail);
    }
  };

  struct domain_blocks {
    identity domain = {};
    std::string name = {}, protocol = {};
    std::optional<failure> why = {};
    std::uint64_t members = 0, quota_bytes = 0, trees = 0, blocks = 0, bytes = 0;
    std::uint64_t fetched = 0, served = 0, kept = 0, refused = 0, liars = 0, searches = 0;
    std::vector<held_replicas> replicas = {};

    void fields(field_list& f) {
      f("domain", domain);
      f("name", name);
      f("protocol", protocol, "empty if the node has left the domain");
      f("why", why, "why the node exchanges no blocks there").or_null();
      f("members", members);
      f("quota_bytes", quota_bytes);
      f("trees", trees);
      f("blocks", blocks);
      f("bytes", bytes);
      f("fetched", fetched);
      f("served", served);
      f("kept", kept);
      f("refused", refused);
      f("liars", liars);
      f("searches", searches);
      f("replicas", replicas, "what the node holds for each member");
    }
  };

  struct reply {
    std::uint64_t puts = 0, gets = 0, corrupt = 0, scrubbed = 0, scrub_passes = 0, expired = 0, removed = 0;
    std::uint64_t commits = 0, gets_under_way = 0, puts_under_way = 0;
    std::vector<domain_blocks> domains = {};

    void fields(field_list& f) {
      f("puts", puts);
      f("gets", gets);
      f("corrupt", corrupt);
      f("scrubbed", scrubbed);
      f("scrub_passes", scrub_passes);
      f("expired", expired);
      f("removed", removed);
      f("commits", commits);
      f("gets_under_way", gets_under_way);
      f("puts_under_way", puts_under_way);
      f("domains", domains);
    }
  };
};

struct block_list_request {
  static constexpr request_info info{"block_list", audience::scripts, "Lists blocks in the order of their names."};
  bytes after = {};
  std::uint32_t count = 256;

  void fields(field_list& f) {
    f("after", after, "the block after which the list starts");
    f("count", count).range(1, 1024);
  }

  struct lease {
    identity domain = {};
    std::optional<identity> member = {};
    std::optional<std::uint64_t> until_ms = {};

    void fields(field_list& f) {
      f("domain", domain);
      f("member", member, "whose replica it is").or_null();
      f("until_ms", until_ms, "null for no limit").or_null();
    }
  };

  struct entry {
    bytes block = {};
    std::uint32_t size = 0;
    bool is_damaged = false;
    std::vector<lease> leases = {};

    void fields(field_list& f) {
      f("block", block);
      f("size", size);
      f("damaged", is_damaged);
      f("leases", leases);
    }
  };

  struct reply {
    std::vector<entry> blocks = {};

    void fields(field_list& f) { f("blocks", blocks); }
  };
};

struct block_gc_request {
  static constexpr request_info info{"block_gc", audience::scripts, "Removes the blocks whose leases have ended."};
  void fields(field_list&) {}

  struct reply {
    std::uint64_t ended = 0;

    void fields(field_list& f) { f("ended", ended, "how many leases"); }
  };
};

struct block_verify_request {
  static constexpr request_info info{"block_verify", audience::scripts, "Reads and checks every block."};
  void fields(field_list&) {}

  struct reply {
    std::uint64_t checked = 0, corrupt = 0;

    void fields(field_list& f) {
      f("checked", checked);
      f("corrupt", corrupt);
    }
  };
  using progress = reply;
};

using content_requests =
    request_list<content_put_request, content_get_request, content_remove_request, block_list_request,
                 block_stat_request, block_gc_request, block_erase_request, block_verify_request>;

} // namespace hanse::app
