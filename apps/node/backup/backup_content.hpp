// Writes the stored files of a running node into a backup. The node sends its blocks with their leases, and a copy of
// the record of its puts (node/commands/content_pieces.hpp). The backup gets the same two databases as that of a
// stopped node.
#pragma once

#include "hanse/actors/blocks/block_database.hpp"
#include "hanse/control/requests/backups.hpp"

#include <fstream>

namespace hanse::app {

/// Writes those pieces to blocks.db and puts.db in a folder.
class content_writer {
public:
  explicit content_writer(std::filesystem::path folder) : folder_(std::move(folder)) {}

  static bool takes(const backup_piece& piece) { return piece.blocks || piece.puts; }

  /// Errors: `bad_value` (a malformed piece), `io_error`.
  expected<unit> write(const backup_piece& piece);

  /// Closes the files. The caller syncs them.
  expected<unit> finish();

private:
  expected<unit> write_block(const backup_piece::block& block);
  expected<unit> write_ledger(byte_view part);

  std::filesystem::path folder_;
  std::unique_ptr<block_database> blocks_;
  std::ofstream ledger_;
  std::size_t uncommitted_bytes_ = 0;
};

} // namespace hanse::app
