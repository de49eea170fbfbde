// The control command backup.
#include "hanse/actors/turns/internal/durable_engines.hpp"
#include "hanse/node/backup/backup.hpp"
#include "hanse/node/commands/content_pieces.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/hosting/engine_host.hpp"
#include "hanse/text/text_file.hpp"

namespace hanse::app {

using nlohmann::json;
namespace fs = std::filesystem;

namespace {

/// Adds the pieces for a file, or for all files below a folder.
expected<unit> add_backup_files(const fs::path& name, const fs::path& place, std::vector<json>& pieces) {
  std::error_code failed;
  if (!fs::is_directory(place, failed)) {
    HANSE_TRY(const auto file, open_file(place));
    HANSE_TRY(const auto content, read_rest(file.get(), control_line_max / 2 - 4096, place));
    pieces.push_back(backup_piece(name, as_byte_view(content)));
    return ok();
  }
  for (fs::directory_iterator i{place, failed}, end; !failed && i != end; i.increment(failed))
    HANSE_CHECK(add_backup_files(name / i->path().filename(), i->path(), pieces));
  if (failed) return io_failure(place, failed.value());
  return ok();
}

/// Reads the node's keys, configuration and database as they are at one moment, while the node goes on.
expected<unit> read_backup(const node_parts& n, const node_config& config, guarded_engines& engines,
                           const std::function<expected<unit>(const json&)>& take) {
  const auto& core = *n.node->core();
  auto lock = engines.lock(); // until the database's snapshot has begun, so that the files fit it
  std::vector<json> files;
  for (const auto& [name, place] : files_to_back_up(config))
    if (name != "node.db") HANSE_CHECK(add_backup_files(name, place, files));
  HANSE_CHECK(core.durable->write_and_wait(core, {}));
  HANSE_TRY(const auto disk, core.durable->disk());
  HANSE_CHECK(disk.lock()->read_all([&](const std::vector<record>& batch) -> expected<unit> {
    lock.reset();
    return take(backup_piece(batch, config.file));
  }));
  for (const auto& file : files) HANSE_CHECK(take(file));
  return ok();
}

/// Writes a backup to `directory`, or sends its pieces to the client. The content comes after the database, so that it
/// includes each file whose capability an engine has stored.
control_result backup(const node_parts& n, const node_config& config, const node_life& life, guarded_engines& engines,
                      control_request& r) {
  const fs::path directory = absolute_path(r.in, "directory");
  const auto is_sent = r.in.flag("send");
  if (is_sent != directory.empty()) r.in.problem("directory", "expected either \"directory\" or \"send\"");
  HANSE_CHECK(r.check());
  std::uint64_t damaged_blocks = 0;
  const backup_source source = [&](const auto& take) -> expected<unit> {
    const auto unless_ending = [&](const json& piece) {
      return life.is_ending() ? error{errc::cancelled, "the node is stopping"} : take(piece);
    };
    HANSE_CHECK(read_backup(n, config, engines, unless_ending));
    HANSE_TRY(damaged_blocks, read_content(*n.blocks, config.data_path(), unless_ending));
    return ok();
  };
  const auto send = [&r](const json& piece) { return r.progress(piece) ? ok() : errc::cancelled; };
  HANSE_CHECK(is_sent ? source(send) : write_backup(directory, source));
  return json{{"directory", directory.string()}, {"damaged_blocks", damaged_blocks}};
}

} // namespace

command_table upkeep_commands(const node_parts& n, const node_config& config, node_life& life,
                              guarded_engines& engines) {
  return {{"backup", command_of(backup, n, config, life, engines)}};
}

} // namespace hanse::app
