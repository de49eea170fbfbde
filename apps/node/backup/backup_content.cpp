#include "hanse/node/backup/backup_content.hpp"

#include "hanse/crypto/keys/private_file.hpp"
#include "hanse/domains/storage/block_store.hpp"
#include "hanse/text/text_file.hpp"

#include <algorithm>
#include <cerrno>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

/// Larger: a commit may stall the backup for so long that the node gives up. Smaller: it waits for the disk more often.
constexpr std::size_t content_commit_bytes = 16 << 20;

} // namespace

expected<unit> content_writer::write(const backup_piece& piece) {
  if (piece.puts) return write_ledger(*piece.puts);
  if (!blocks_) {
    HANSE_TRY(blocks_, block_database::open(folder_ / "blocks.db"));
  }
  for (const auto& block : *piece.blocks) HANSE_CHECK(write_block(block));
  if (uncommitted_bytes_ < content_commit_bytes) return ok();
  uncommitted_bytes_ = 0;
  return blocks_->commit();
}

/// A damaged block keeps its size and its leases, so that the restored node fetches it from other members.
expected<unit> content_writer::write_block(const backup_piece::block& block) {
  const bool is_damaged = block.data.size() != block.size;
  if (block.name.size() != digest::size_bytes || block.size > stored_block_size_max)
    return error{errc::bad_value, "the node has sent a malformed block"};
  digest name;
  std::ranges::copy(block.name, name.bytes.begin());
  HANSE_CHECK(is_damaged ? blocks_->put(name, bytes(block.size)) : blocks_->put(name, block.data));
  if (is_damaged) HANSE_CHECK(blocks_->mark_bad(name));
  uncommitted_bytes_ += block.size;
  for (const auto& lease : block.leases) {
    HANSE_TRY(const auto holder, decode_lease_holder(lease.holder));
    HANSE_CHECK(blocks_->lease({name, holder, lease.until_ms}));
  }
  return ok();
}

expected<unit> content_writer::write_ledger(byte_view part) {
  const auto file = folder_ / "puts.db";
  if (!ledger_.is_open()) {
    HANSE_CHECK(write_new_file(file, "")); // for its permissions
    ledger_.open(file, std::ios::binary | std::ios::app);
  }
  ledger_ << as_text(part) << std::flush;
  return ledger_ ? ok() : io_failure(file, errno);
}

expected<unit> content_writer::finish() {
  ledger_.close();
  if (!blocks_) return ok();
  HANSE_CHECK(blocks_->commit());
  blocks_.reset();
  std::error_code failed; // the journal is empty after a commit, and the restored node makes its own mark
  for (const auto* name : {"blocks.db-journal", "blocks.db-created"})
    if (fs::remove(folder_ / name, failed); failed) return io_failure(folder_ / name, failed.value());
  return ok();
}

} // namespace hanse::app
