// See content_pieces.hpp.
#include "hanse/node/commands/content_pieces.hpp"

#include "hanse/actors/operation.hpp"
#include "hanse/text/text_file.hpp"

#include <fstream>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t content_piece_bytes = 256 << 10;

backup_piece::block backup_form_of(const block_entry& block, byte_view data) {
  backup_piece::block form{to_bytes(block.info.name.view()), block.info.size, to_bytes(data)};
  for (const auto& lease : block.leases) form.leases.push_back({encode(lease.holder), lease.until});
  return form;
}

expected<unit> read_ledger_copy(std::ifstream& in, const piece_taker& take) {
  for (std::string part(content_piece_bytes, '\0');;) {
    in.read(part.data(), static_cast<std::streamsize>(part.size()));
    const auto size = static_cast<std::size_t>(in.gcount());
    if (in.bad() || !in.is_open()) return error{errc::io_error, "cannot read the copy of puts.db"};
    if (size == 0) return ok();
    HANSE_CHECK(take({.puts = to_bytes(as_byte_view(part).first(size))}));
  }
}

} // namespace

expected<std::uint64_t> read_content(node_blocks& blocks, const fs::path& data_dir, const piece_taker& take) {
  const auto copy = fs::absolute(temporary_name_beside(data_dir / "puts.db"));
  std::ifstream ledger;
  // The copy loses its name as soon as it is whole, so that a crash during a long backup leaves nothing behind.
  const auto unlink_copy = [&] {
    std::error_code ignored;
    ledger.open(copy, std::ios::binary);
    fs::remove(copy, ignored);
  };
  std::uint64_t damaged = 0;
  std::vector<backup_piece::block> piece;
  std::size_t piece_bytes = 0;
  const auto send = [&] {
    piece_bytes = 0;
    return take({.blocks = std::exchange(piece, {})});
  };
  const auto read = blocks.read_all(copy, [&](const block_entry& block, byte_view data) {
    if (!ledger.is_open()) unlink_copy();
    damaged += data.empty() ? 1 : 0;
    piece.push_back(backup_form_of(block, data));
    piece_bytes += block.info.size + 2 * identity::size_bytes * block.leases.size();
    return piece_bytes < content_piece_bytes ? ok() : send();
  });
  std::error_code unknown;
  const bool has_ledger = ledger.is_open() || fs::exists(copy, unknown);
  if (!ledger.is_open()) unlink_copy();
  HANSE_CHECK(read);
  HANSE_CHECK(send());
  if (has_ledger) HANSE_CHECK(read_ledger_copy(ledger, take));
  return damaged;
}

} // namespace hanse::app
