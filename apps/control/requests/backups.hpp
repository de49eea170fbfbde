// The requests for the backup and the mirror of a running node.
#pragma once

#include "hanse/control/requests/request.hpp"

namespace hanse::app {

/// A part of a backup: some records of the database, a whole file, some blocks, or some bytes of puts.db.
struct backup_piece {
  struct lease {
    bytes holder = {};
    std::uint64_t until_ms = 0;

    void fields(field_list& f) {
      f("holder", holder, "the domain's identity, and behind it that of the member whose replica it is");
      f("until_ms", until_ms);
    }
  };

  struct block {
    bytes name = {};
    std::uint32_t size = 0;
    bytes data = {};
    std::vector<lease> leases = {};

    void fields(field_list& f) {
      f("name", name);
      f("size", size);
      f("data", data, "empty if the block is damaged");
      f("leases", leases);
    }
  };

  std::optional<std::vector<nlohmann::json>> records = {};
  std::optional<std::uint32_t> format = {};
  std::optional<std::filesystem::path> origin = {}, file = {};
  std::optional<bytes> content = {};
  std::optional<std::vector<block>> blocks = {};
  std::optional<bytes> puts = {};

  void fields(field_list& f) {
    f("records", records, "each a list of its table, and the bytes of its key and its value");
    f("format", format, "of the records");
    f("origin", origin, "the node's configuration, with which a restore finds later bans");
    f("file", file, "a name within the backup");
    f("hex", content, "all of that file");
    f("blocks", blocks);
    f("puts", puts, "the next part of the record of the node's puts");
  }
};

struct backup_request {
  static constexpr request_info info{"backup", audience::hanse,
                                     "Writes a backup of the running node, or sends it in progress lines. It fails if "
                                     "the disk to which you write it stalls for ten seconds."};
  std::filesystem::path directory = {};
  bool is_sent = false;

  void fields(field_list& f) {
    f("directory", directory, "a new one on the node's machine");
    f("send", is_sent, "in place of `directory`");
  }

  using progress = backup_piece;

  struct reply {
    std::filesystem::path directory = {};
    std::uint64_t damaged_blocks = 0;

    void fields(field_list& f) {
      f("directory", directory);
      f("damaged_blocks", damaged_blocks);
    }
  };
};

struct give_up_mirror_request {
  static constexpr request_info info{"give_up_mirror", audience::hanse, "Lets the node commit without its mirror."};
  void fields(field_list&) {}

  struct reply {
    void fields(field_list&) {}
  };
};

using backup_requests = request_list<backup_request, give_up_mirror_request>;

} // namespace hanse::app
