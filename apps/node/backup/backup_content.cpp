// A piece is {"blocks": [[name, size, bytes, [[domain, member, until], …]], …]} or {"puts": bytes}, with names and
// bytes in hexadecimal. The member of the node's own lease is empty, and so are the bytes of a damaged block.
#include "hanse/node/backup/backup_content.hpp"

#include "hanse/crypto/keys/private_file.hpp"
#include "hanse/domains/storage/block_store.hpp"
#include "hanse/text/text_file.hpp"

#include <algorithm>
#include <cerrno>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

/// Larger: a commit may stall the backup for so long that the node gives up. Smaller: it waits for the disk more often.
constexpr std::size_t content_commit_bytes = 16 << 20;

} // namespace

expected<unit> content_writer::write(const json& piece) try {
  if (piece.contains("puts")) {
    HANSE_TRY(const auto part, from_hex(piece.at("puts").get<std::string>()));
    return write_ledger(part);
  }
  if (!blocks_) {
    HANSE_TRY(blocks_, block_database::open(folder_ / "blocks.db"));
  }
  for (const auto& block : piece.at("blocks")) HANSE_CHECK(write_block(block));
  if (uncommitted_bytes_ < content_commit_bytes) return ok();
  uncommitted_bytes_ = 0;
  return blocks_->commit();
} catch (const json::exception& x) {
  return error{errc::bad_value, x.what()};
}

/// A damaged block keeps its size and its leases, so that the restored node fetches it from other members.
expected<unit> content_writer::write_block(const json& block) {
  HANSE_TRY(const auto given, from_hex(block.at(0).get<std::string>()));
  HANSE_TRY(auto data, from_hex(block.at(2).get<std::string>()));
  const auto size = block.at(1).get<std::size_t>();
  if (given.size() != digest::size_bytes || size > stored_block_size_max)
    return error{errc::bad_value, "the node has sent a malformed block"};
  digest name;
  std::ranges::copy(given, name.bytes.begin());
  const bool is_damaged = data.empty();
  data.resize(size);
  HANSE_CHECK(blocks_->put(name, data));
  if (is_damaged) HANSE_CHECK(blocks_->mark_bad(name));
  uncommitted_bytes_ += size;
  for (const auto& lease : block.at(3)) {
    const auto who = lease.at(1).get<std::string>();
    HANSE_TRY(const auto domain, identity::parse(lease.at(0).get<std::string>()));
    HANSE_TRY(const auto member, who.empty() ? identity{} : identity::parse(who));
    HANSE_CHECK(blocks_->lease({name, {domain, member}, lease.at(2).get<time_ms>()}));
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
