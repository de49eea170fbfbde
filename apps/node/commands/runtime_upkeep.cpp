// The control commands backup and give_up_mirror.
#include "hanse/actors/operation.hpp"
#include "hanse/node/backup/backup.hpp"
#include "hanse/node/commands/content_pieces.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/hosting/engine_host.hpp"
#include "hanse/text/text_file.hpp"

namespace hanse::app {

namespace fs = std::filesystem;

namespace {

/// Adds the pieces for a file, or for all files below a folder.
expected<unit> add_backup_files(const fs::path& name, const fs::path& place, std::vector<backup_piece>& pieces) {
  std::error_code failed;
  if (!fs::is_directory(place, failed)) {
    HANSE_TRY(const auto file, open_file(place));
    HANSE_TRY(const auto content, read_rest(file.get(), control_line_max / 2 - 4096, place));
    pieces.push_back({.file = name, .content = to_bytes(content)});
    return ok();
  }
  for (fs::directory_iterator i{place, failed}, end; !failed && i != end; i.increment(failed))
    HANSE_CHECK(add_backup_files(name / i->path().filename(), i->path(), pieces));
  if (failed) return io_failure(place, failed.value());
  return ok();
}

/// Reads the node's keys, configuration and database as they are at one moment, while the node goes on.
expected<unit> read_backup(const node_parts& n, const node_config& config, guarded_engines& engines,
                           const piece_taker& take) {
  auto lock = engines.lock(); // until the database's snapshot has begun, so that the files fit it
  std::vector<backup_piece> files;
  for (const auto& [name, place] : files_to_back_up(config))
    if (name != "node.db") HANSE_CHECK(add_backup_files(name, place, files));
  HANSE_CHECK(operate::read_database(*n.node, [&](const std::vector<record>& batch) -> expected<unit> {
    lock.reset();
    return take(piece_of_records(batch, config.file));
  }));
  for (const auto& file : files) HANSE_CHECK(take(file));
  return ok();
}

/// Writes a backup to `directory`, or sends its pieces to the client. The content comes after the database, so that it
/// includes each file whose capability an engine has stored.
expected<backup_request::reply> backup(const node_parts& n, const node_config& config, const node_life& life,
                                       guarded_engines& engines, const backup_request& r, control_request& client) {
  if (r.is_sent != r.directory.empty())
    return error{errc::bad_value, R"(directory: expected either "directory" or "send")"};
  std::uint64_t damaged_blocks = 0;
  const backup_source source = [&](const auto& take) -> expected<unit> {
    const auto unless_ending = [&](const backup_piece& piece) {
      return life.is_ending() ? error{errc::cancelled, "the node is stopping"} : take(piece);
    };
    HANSE_CHECK(read_backup(n, config, engines, unless_ending));
    HANSE_TRY(damaged_blocks, read_content(*n.blocks, config.data_path(), unless_ending));
    return ok();
  };
  const auto send = [&](const backup_piece& piece) {
    return client.progress(message_of(piece)) ? ok() : errc::cancelled;
  };
  HANSE_CHECK(r.is_sent ? source(send) : write_backup(r.directory, source));
  return backup_request::reply{r.directory, damaged_blocks};
}

expected<give_up_mirror_request::reply> give_up_mirror(const node_parts& n, mirror_status& mirror,
                                                       const give_up_mirror_request&) {
  if (!operate::has_mirror(*n.node)) return error{errc::not_found, "this node has no mirror"};
  mirror.is_given_up = true;
  n.node->services().log(log_level::warning, "mirror_given_up");
  HANSE_CHECK(operate::commit(*n.node)); // this commit records it
  return give_up_mirror_request::reply{};
}

} // namespace

command_table upkeep_commands(const node_parts& n, const node_config& config, node_life& life, guarded_engines& engines,
                              mirror_status& mirror) {
  return {serve<backup_request>(backup, n, config, life, engines),
          serve<give_up_mirror_request>(give_up_mirror, n, mirror)};
}

} // namespace hanse::app
