#include "hanse/node/mirror/mirror_recovery.hpp"

#include "hanse/actors/blocks/internal/put_copies.hpp"
#include "hanse/actors/store/database.hpp"
#include "hanse/actors/store/internal/local_clock.hpp"
#include "hanse/actors/store/table_copy.hpp"
#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/crypto/keys/private_file.hpp"
#include "hanse/node/mirror/mirror_tables.hpp"
#include "hanse/text/text_file.hpp"

#include <format>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

bool is_there(const fs::path& file) {
  std::error_code ignored;
  return fs::exists(file, ignored);
}

expected<unit> move_durably(const fs::path& from, const fs::path& to) {
  if (::rename(from.c_str(), to.c_str()) != 0) return io_failure(from, errno);
  HANSE_CHECK(sync_folder(to));
  return sync_folder(from);
}

/// Opens the directory's database, which keeps a node from starting there, and checks that it may be replaced.
expected<std::optional<database>> outdated_database(const fs::path& data, const mirror_head& mirror) {
  if (!is_there(data / "node.db")) return std::optional<database>{};
  auto db = database::open(data / "node.db");
  const auto head = db ? local_head_of(*db) : db.error();
  if (!head)
    return error{head.code(), head.error().detail + ". If that data is of no use, move " + data.string() + " away"};
  using enum mirror_standing;
  if (const auto standing = standing_of(mirror, *head); standing == equal || standing == one_ahead || standing == older)
    return error{errc::already_exists, data.string() + " lacks nothing that the mirror has; start the node"};
  return std::optional{*std::move(db)};
}

/// The database goes first, so that no node starts with an old database and without its engines' keys.
expected<fs::path> set_aside(const fs::path& data) {
  const auto folder = data / ("outdated-" + std::to_string(wall_clock_ms()));
  for (const auto* name : {"node.db", "node.db-wal", "node.db-created", "engines"}) {
    if (!is_there(data / name)) continue;
    HANSE_CHECK(make_private_directory(folder));
    HANSE_CHECK(move_durably(data / name, folder / name));
  }
  return is_there(folder) ? folder : fs::path{};
}

expected<unit> write_engine_files(record_store& db, const fs::path& folder) {
  HANSE_CHECK(make_private_directory(folder));
  HANSE_TRY(const auto files, db.load(engine_files_table));
  for (const auto& r : files) {
    const auto file = folder / as_text(r.key).substr(0, r.key.size() - 1);
    HANSE_CHECK(make_private_directory(file.parent_path()));
    HANSE_CHECK(write_new_file(file, as_text(r.value).substr(1)));
  }
  return sync_tree(folder);
}

expected<unit> raise_clock(record_store& db, time_ms now) {
  HANSE_TRY(auto stored, db.load(clock_table));
  HANSE_TRY(const auto ahead, db.load(internal::far_clock_table));
  stored.append_range(ahead);
  return db.write(internal::recovered_clock_records(stored, 1000 * now));
}

expected<unit> rebuild(mirror_tables& mirror, const mirror_tables::state& state, const fs::path& folder,
                       recovered_node& result) {
  {
    HANSE_TRY(auto db, database::open(folder / "node.db"));
    const auto write = std::bind_front(&database::write, &db);
    HANSE_CHECK(mirror.read_snapshot(state, write));
    HANSE_TRY(const auto of_snapshot, local_head_of(db));
    HANSE_CHECK(mirror.read_commits(of_snapshot.value_or(mirror_head{}), state.head, write));
    HANSE_CHECK(db.write({record_of(state.head)}));
    HANSE_TRY(result.unreplicated_puts,
              complete_recovery(db, folder / "engines", folder.parent_path() / "puts.db", wall_clock_ms()));
  }
  return is_there(folder / "node.db-wal") ? io_failure(folder / "node.db", ENOSPC) : ok(); // closing empties the log
}

} // namespace

expected<std::vector<digest>> complete_recovery(record_store& db, const fs::path& engines, const fs::path& puts,
                                                time_ms now) {
  HANSE_CHECK(write_engine_files(db, engines));
  HANSE_CHECK(raise_clock(db, now));
  return restore_puts(db, puts, now);
}

expected<recovered_node> recover_from_mirror(const node_config& config, const key_pair& key) {
  if (config.mirror.empty()) return error{errc::bad_config, config.file.string() + " has no setting \"mirror\""};
  const auto data = config.data_path();
  HANSE_CHECK(make_private_directory(data));
  mirror_tables mirror{config.mirror, key};
  HANSE_TRY(const auto silent, mirror.settle());
  HANSE_TRY(const auto seen, mirror.look());
  if (!seen || !seen->is_whole)
    return error{errc::not_found, std::string{"the mirror is "} +
                                      (seen ? "not whole: it was being filled, or was given up" : "empty") +
                                      ". Check the setting \"mirror\", or restore a backup"};
  if (seen->has_restarted && !silent.empty())
    return error{
        errc::in_doubt,
        std::format("{0} has restarted since its last commit, {1}, and {2} does not answer, so {2} may have "
                    "replaced it. Start {2}. If it has no later commits, remove it from the setting \"mirror\"",
                    seen->server.name, seen->server.last_commit, silent.front())};
  HANSE_TRY(auto outdated, outdated_database(data, seen->head));
  HANSE_TRY(const auto is_taken, mirror.take_over(seen->head));
  HANSE_TRY(const auto fenced, mirror.look()); // the old machine may have committed until just now
  if (!is_taken || !fenced || fenced->head.epoch != seen->head.epoch + 1)
    return error{errc::already_exists,
                 "another machine is recovering this node, or its mirror has just changed; try again"};

  recovered_node result{.source = fenced->server};
  const auto hidden = data / ".recovering";
  std::error_code ignored;
  fs::remove_all(hidden, ignored);
  HANSE_CHECK(make_private_directory(hidden));
  HANSE_CHECK(rebuild(mirror, *fenced, hidden, result));
  outdated.reset();
  HANSE_TRY(result.set_aside, set_aside(data));
  for (const auto* name : {"engines", "node.db"}) HANSE_CHECK(move_durably(hidden / name, data / name));
  fs::remove_all(hidden, ignored);
  return result;
}

expected<bool> give_up_mirror_of_stopped_node(const node_config& config, const key_pair& key, bool is_forced) {
  const error none{errc::not_found, "the data in " + config.data_dir + " has no mirror"};
  if (!is_there(config.data_path() / "node.db")) return none;
  HANSE_TRY(auto db, database::open(config.data_path() / "node.db"));
  HANSE_TRY(auto head, local_head_of(db));
  if (!head) return none;
  HANSE_TRY(const auto address, local_address_of(db));
  const auto left = address.empty() ? ok() : mirror_tables{address, key}.leave(*head);
  if (!left && left.code() != errc::io_error && !is_forced)
    return error{left.code(),
                 left.error().detail + ". If that machine is gone for good, and its work with it, add --force"};
  head->is_given_up = true;
  HANSE_CHECK(db.write({record_of(*head)}));
  return left.has_value();
}

} // namespace hanse::app
