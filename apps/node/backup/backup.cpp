#include "hanse/node/backup/backup.hpp"

#include "hanse/actors/blocks/block_check.hpp"
#include "hanse/domains/config/private_text.hpp"
#include "hanse/node/backup/backup_content.hpp"
#include "hanse/node/backup/later_bans.hpp"
#include "hanse/node/config/node_config.hpp"
#include "hanse/protocols/turn/internal/object_rows.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"
#include "hanse/text/unique_fd.hpp"
#include "hanse/transport/router/router.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

constexpr const char* backup_contents = "contents.json";
constexpr std::array content_databases{"blocks.db", "puts.db"};
constexpr std::size_t stored_json_size_max = 64 << 20;

/// Returns the paths of all files below `folder`, relative to it.
expected<std::vector<fs::path>> files_below(const fs::path& folder) {
  std::vector<fs::path> files;
  std::error_code failed;
  for (fs::recursive_directory_iterator i{folder, failed}, end; !failed && i != end; i.increment(failed))
    if (i->is_regular_file(failed)) files.push_back(i->path().lexically_relative(folder));
  if (failed) return io_failure(folder, failed.value());
  std::ranges::sort(files);
  return files;
}

/// A line of JSON has the bytes of a record in hexadecimal, and a frame has them as they are.
expected<record> record_in_piece(const json& given) {
  const error malformed{errc::bad_value, "the node has sent a malformed record"};
  if (!given.is_array() || given.size() != 3 || !given[0].is_string()) return malformed;
  bytes key, value;
  if (!read_reply_into(given[1], &key, form_of<bytes>()) || !read_reply_into(given[2], &value, form_of<bytes>()))
    return malformed;
  return record{given[0].get<std::string>(), std::move(key), std::move(value)};
}

expected<unit> write_backup_piece(const fs::path& folder, std::optional<database>& db, const backup_piece& piece) {
  if (piece.records && piece.format) {
    std::vector<record> records;
    for (const auto& given : *piece.records) {
      HANSE_TRY(records.emplace_back(), record_in_piece(given));
    }
    if (!db) {
      HANSE_TRY(db, database::open_as(folder / "node.db", static_cast<int>(*piece.format)));
    }
    return db->write(records);
  }
  if (!piece.file || !piece.content) return error{errc::bad_value, "the node has sent an unknown piece of a backup"};
  const auto& name = *piece.file;
  auto place = folder;
  for (const auto& part : name) {
    if (part == ".." || part.is_absolute()) return error{errc::bad_value, "the node names the file " + name.string()};
    HANSE_CHECK(make_private_directory(place));
    place /= part;
  }
  return write_new_file(place, as_text(*piece.content));
}

/// Writes the files of a backup to a folder, and returns its database.
using backup_writer = std::function<expected<database>(const fs::path& folder)>;

/// `origin` is read after `write` has returned.
expected<unit> fill_backup(const fs::path& folder, const backup_writer& write, const std::string& origin) {
  {
    HANSE_TRY(auto db, write(folder));
    HANSE_CHECK(db.write({copy_mark()})); // a node that starts with this flag knows that it may have missed something
  }
  if (std::error_code ignored; fs::exists(folder / "node.db-wal", ignored)) // closing could not empty it
    return io_failure(folder / "node.db", ENOSPC);
  auto hashes = json::object();
  HANSE_TRY(const auto files, files_below(folder));
  for (const auto& name : files) {
    HANSE_TRY(const auto digest, hash_file(folder / name));
    hashes[name.string()] = to_hex(digest.hash.view());
  }
  HANSE_CHECK(
      write_new_file(folder / backup_contents, to_line({{"blake2b-256", hashes}, {"origin", origin}}, 2) + '\n'));
  return sync_tree(folder);
}

/// Returns the object in a file, or an empty one.
json read_stored_object(const fs::path& file) {
  const auto text = read_text_file(file, stored_json_size_max);
  const auto object = parse_json(text ? *text : "");
  return object && object->is_object() ? *object : json::object();
}

std::string text_member(const json& object, const char* key) {
  return object.contains(key) && object.at(key).is_string() ? object.at(key).get<std::string>() : "";
}

class folder_check {
public:
  explicit folder_check(fs::path folder) : folder_(std::move(folder)) {}

  check_result run(bool is_backup) && {
    check_engines();
    check_database(is_backup);
    // A node never serves a damaged block, and fetches it again. So one that was damaged before the backup was made
    // does not prevent a restore, and the hash of the file finds all later damage.
    if (has("blocks.db") && !(is_backup && has(backup_contents))) check_blocks();
    if (has("puts.db")) passes(sqlite_file::inspect(folder_ / "puts.db", "PRAGMA integrity_check(1)"));
    if (has(backup_contents)) check_hashes();
    return std::move(result_);
  }

private:
  bool has(const std::string& name) const {
    std::error_code ignored;
    return fs::exists(folder_ / name, ignored) || fs::exists(folder_ / (name + "-created"), ignored);
  }

  template <class T>
  bool passes(const expected<T>& outcome) {
    if (!outcome) result_.problems.push_back(outcome.error().detail);
    return outcome.has_value();
  }

  void report(const fs::path& file, const std::string& what) { result_.problems.push_back(file.string() + what); }

  /// An encrypted key can only be checked as far as its passphrase is not needed.
  void check_key(const fs::path& file) {
    const auto key = load_edited_key_file(file);
    if (!key && key.code() != errc::wrong_passphrase && key.code() != errc::bad_permissions)
      report(file, " is no usable key: " + to_string(key.error()));
  }

  void check_engines() {
    if (has("node.key")) check_key(folder_ / "node.key");
    const auto engines = folder_ / "engines";
    if (!has("engines")) return;
    const auto files = files_below(engines);
    if (!passes(files)) return;
    for (const auto& name : *files) {
      if (name.extension() != ".json" || !identity::parse(name.stem().string())) continue;
      const auto engine = read_stored_object(engines / name);
      if (text_member(engine, "id") != name.stem().string()) report(engines / name, " is damaged");
      if (text_member(engine, "place") != "here") continue;
      names_["the engine " + name.stem().string()] = text_member(engine, "name");
      if (const auto key = text_member(engine, "key_file"); !key.empty()) check_key(engines / key);
    }
  }

  void check_database(bool is_backup) {
    const auto file = folder_ / "node.db";
    const auto copy_flag = copy_mark();
    bool has_copy_flag = false;
    const auto damaged = database::inspect(file, [&](const std::vector<record>& batch) {
      result_.records += batch.size();
      for (const auto& r : batch)
        has_copy_flag = has_copy_flag || (r.table == copy_flag.table && r.key == copy_flag.key);
      return ok();
    });
    if (!passes(damaged)) return;
    if (is_backup && !has_copy_flag) report(file, " is not that of a complete backup");
    std::map<std::string, std::size_t> by_owner;
    for (const auto& r : *damaged) ++by_owner[database::owner_of(r)];
    for (const auto& [owner, count] : by_owner)
      report(file, " has " + (count == 1 ? "a damaged row" : std::to_string(count) + " damaged rows") + " of " + owner +
                       (names_.contains(owner) ? " (" + names_.at(owner) + ')' : ""));
  }

  void check_blocks() {
    const auto damaged = count_damaged_blocks(folder_ / "blocks.db");
    if (passes(damaged) && *damaged > 0)
      report(folder_ / "blocks.db", " has " + std::to_string(*damaged) +
                                        " damaged blocks; `hanse block verify` lets the node fetch them again");
  }

  void check_hashes() {
    const auto hashes = read_stored_object(folder_ / backup_contents).value("blake2b-256", json::object());
    if (!hashes.is_object() || hashes.empty()) return report(folder_ / backup_contents, " is damaged");
    for (const auto& [name, hash] : hashes.items())
      if (const auto found = hash_file(folder_ / name); passes(found) && hash != to_hex(found->hash.view()))
        report(folder_ / name, " has changed since the backup was made");
  }

  fs::path folder_;
  std::map<std::string, std::string> names_; ///< by database::owner_of
  check_result result_;
};

expected<unit> check_backup(const fs::path& backup) {
  const auto checked = folder_check{backup}.run(true);
  if (checked.problems.empty()) return ok();
  return error{errc::bad_value, checked.problems.front() + ". This backup is of no use; take another one"};
}

expected<identity> stored_engine_named(const node_asker& node, const std::string& engine) {
  if (const auto id = identity::parse(engine)) return id;
  HANSE_TRY(const auto stored, ask(node, stored_engines_request{}));
  std::vector<identity> found;
  for (const auto& e : stored.engines)
    if (e.name == engine) found.push_back(e.id);
  if (found.size() == 1) return found.front();
  return error{errc::not_found, (found.empty() ? "no engine is called " : "several engines are called ") + engine +
                                    "; take an identity from `hanse engine list`"};
}

expected<identity> engine_in_backup(const fs::path& backup, const std::string& engine) {
  if (const auto id = identity::parse(engine)) return id;
  std::vector<std::string> found;
  if (const auto files = files_below(backup / "engines"))
    for (const auto& name : *files) {
      const auto record = name.extension() == ".json" ? read_stored_object(backup / "engines" / name) : json::object();
      const auto place = text_member(record, "place");
      if (text_member(record, "name") == engine && (place == "here" || place == "leaving"))
        found.push_back(text_member(record, "id"));
    }
  if (found.size() == 1) return identity::parse(found.front());
  return error{errc::not_found, (found.empty() ? "no engine is called " : "several engines are called ") + engine +
                                    " in " + backup.string() + "; give its identity"};
}

/// Returns the key of a record among the rows of an engine, or none if the record is not the engine's.
std::optional<std::string_view> row_of(const identity& engine, const record& r) {
  if (r.table != "state" || !as_text(r.key).starts_with(as_text(engine.wire()))) return std::nullopt;
  return as_text(r.key).substr(identity::size_bytes);
}

/// Gives the copies the permissions that a node needs. Their originals may have been made read-only, or readable to
/// all.
void copy_as_private(const fs::path& from, const fs::path& to, std::error_code& failed) {
  if (!fs::is_directory(from, failed)) {
    if (fs::copy_file(from, to, failed)) fs::permissions(to, fs::perms::owner_read | fs::perms::owner_write, failed);
    return;
  }
  if (fs::create_directory(to, failed)) fs::permissions(to, fs::perms::owner_all, failed);
  if (failed) return;
  for (fs::directory_iterator i{from, failed}, end; !failed && i != end;) {
    copy_as_private(i->path(), to / i->path().filename(), failed);
    if (!failed) i.increment(failed);
  }
}

expected<unit> copy_durably(const fs::path& from, const fs::path& to) {
  std::error_code failed;
  copy_as_private(from, to, failed);
  std::error_code unknown;
  if (failed && fs::space(to.parent_path(), unknown).available == 0) // fs::copy reports a short write as EIO
    return io_failure(to, ENOSPC);
  if (failed) return error{errc::io_error, to.string() + ": " + failed.message()};
  return sync_tree(to);
}

/// Adds the files with content that `folder` has, and their places in a data directory. After a crash, the journal of a
/// database is a part of it.
void add_content_files(const fs::path& folder, const fs::path& data,
                       std::vector<std::pair<std::string, fs::path>>& files) {
  std::error_code ignored;
  for (const std::string name : content_databases)
    for (const auto& file : {name, name + "-wal", name + "-journal"})
      if (fs::exists(folder / file, ignored)) files.emplace_back(file, data / file);
}

/// Makes or empties the hidden folder in which `backup` is written. It is locked until the result is closed.
expected<unique_fd> claim_hidden_folder(const fs::path& hidden, const fs::path& backup) {
  const bool is_new = ::mkdir(hidden.c_str(), S_IRWXU) == 0;
  if (!is_new && errno != EEXIST) return io_failure(backup, errno);
  unique_fd folder{::open(hidden.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)};
  struct stat opened{}, named{};
  if (folder.get() < 0 || ::fstat(folder.get(), &opened) != 0) return io_failure(hidden, errno);
  if (!is_new && (opened.st_uid != ::geteuid() || (opened.st_mode & 077) != 0))
    return error{errc::already_exists, hidden.string() + " is not yours alone; remove it"};
  const bool is_locked = ::flock(folder.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  // The backup that had the lock may just have given this folder its final name.
  if (is_locked || ::lstat(hidden.c_str(), &named) != 0 || named.st_ino != opened.st_ino)
    return error{errc::already_exists, backup.string() + ": another backup is writing it"};
  std::error_code failed;
  for (fs::directory_iterator i{hidden, failed}, end; !failed && i != end;) {
    fs::remove_all(i->path(), failed);
    if (!failed) i.increment(failed);
  }
  if (failed) return io_failure(hidden, failed.value());
  return folder;
}

expected<unit> make_backup(const fs::path& folder, const std::string& origin, const backup_writer& write) {
  const auto place = folder.has_filename() ? folder : folder.parent_path();
  std::error_code failed;
  if (fs::exists(fs::symlink_status(place, failed))) return error{errc::already_exists, folder.string()};
  if (::access(place.parent_path().c_str(), W_OK) != 0) return io_failure(folder, errno);
  // The name follows from the target, so that the next backup replaces what a killed one has left.
  const auto hash = blake2b_256(as_byte_view(place.filename().string()));
  const auto temporary = place.parent_path() / (".hanse-" + to_hex(hash.view().first(8)) + ".tmp");
  HANSE_TRY(const auto lock, claim_hidden_folder(temporary, folder));
  auto done = fill_backup(temporary, write, origin);
  if (done && ::rename(temporary.c_str(), place.c_str()) != 0) done = io_failure(folder, errno);
  if (done) return sync_tree(place);
  fs::remove_all(temporary, failed);
  return done;
}

} // namespace

backup_piece piece_of_records(const std::vector<record>& records, const fs::path& config_file) {
  std::vector<json> list;
  for (const auto& r : records) list.push_back(json::array({r.table, binary_of(r.key), binary_of(r.value)}));
  return {.records = std::move(list), .format = database::version, .origin = fs::absolute(config_file)};
}

expected<unit> write_backup(const fs::path& folder, const backup_source& source) {
  std::string origin;
  return make_backup(folder, origin, [&](const fs::path& to) -> expected<database> {
    std::optional<database> db;
    content_writer content{to};
    HANSE_CHECK(source([&](const backup_piece& piece) {
      if (piece.origin) origin = piece.origin->string();
      return content_writer::takes(piece) ? content.write(piece) : write_backup_piece(to, db, piece);
    }));
    HANSE_CHECK(content.finish());
    if (!db) return error{errc::truncated, "the node has sent no database"};
    return *std::move(db);
  });
}

expected<unit> back_up_stopped_node(const fs::path& node, const fs::path& folder) {
  std::error_code ignored;
  HANSE_TRY(const auto config, load_node_config(fs::is_directory(node, ignored) ? node / "config.json" : node));
  const auto data = config.data_path();
  HANSE_TRY(auto locked, sqlite_file::inspect(data / "node.db", "PRAGMA quick_check(1)")); // keeps the node out
  HANSE_TRY(const auto version, locked.read_number("PRAGMA user_version"));
  auto files = files_to_back_up(config);
  add_content_files(data, data, files);
  if (fs::exists(data / "node.db-wal", ignored)) files.emplace_back("node.db-wal", data / "node.db-wal");
  return make_backup(folder, fs::absolute(config.file).string(), [&](const fs::path& to) -> expected<database> {
    for (const auto& [name, place] : files)
      if (name != "engines" || fs::exists(place, ignored)) HANSE_CHECK(copy_durably(place, to / name));
    const auto checked = folder_check{to}.run(false); // it also rolls back what a crash has left unfinished
    if (!checked.problems.empty())
      return error{errc::bad_value, "the node's data is damaged; run `hanse node check`: " + checked.problems.front()};
    return database::open_as(to / "node.db", version);
  });
}

check_result check_stored_data(const fs::path& folder) {
  std::error_code ignored;
  const auto has = [&](const char* name) { return fs::exists(folder / name, ignored); };
  if (has("node.db") || has(backup_contents) || !has("config.json")) return folder_check{folder}.run(false);
  const auto config = load_node_config(folder / "config.json");
  if (!config) return {0, {config.error().detail}};
  return folder_check{config->data_path()}.run(false);
}

expected<std::optional<error>> restore_backup(const fs::path& backup, const fs::path& directory,
                                              const fs::path& bans_from) {
  HANSE_TRY(const auto text, read_text_file(backup / "config.json", json_file_size_max));
  HANSE_TRY(const auto config, parse_node_config(text, directory / "config.json"));
  auto files = files_to_back_up(config);
  add_content_files(backup, config.data_path(), files);
  std::error_code failed;
  for (const auto& [name, place] : files)
    if (fs::exists(place, failed))
      return error{errc::already_exists, place.string() + " already exists; restore into a new directory"};
  HANSE_CHECK(check_backup(backup));
  const auto origin =
      bans_from.empty() ? text_member(read_stored_object(backup / backup_contents), "origin") : bans_from.string();
  const auto banned =
      origin.empty() ? error{errc::not_found, "the backup does not say where the node was"} : read_bans(origin, backup);
  if (!banned && !bans_from.empty()) return banned.error();
  HANSE_CHECK(make_private_directory(directory));
  HANSE_CHECK(make_private_directory(config.data_dir));
  std::ranges::reverse(files); // a node cannot start before its configuration is there
  for (const auto& [name, place] : files) {
    auto copied = name == "engines" && !fs::exists(backup / name, failed) ? ok() : copy_durably(backup / name, place);
    if (copied && banned && name == "node.db") copied = write_bans(place, *banned);
    if (copied) continue;
    for (const auto& written : files) fs::remove_all(written.second, failed);
    return copied.error();
  }
  return banned ? std::nullopt : std::optional{banned.error()};
}

std::string what_a_backup_lacks(const fs::path& backup, const std::optional<error>& without_bans) {
  std::error_code ignored;
  std::string text = "The backup lacks:\n";
  if (!fs::exists(backup / content_databases.front(), ignored))
    text += "  - Stored files. Other members copy their replicas "
            "here again. Get and put again what this node had put.\n";
  if (without_bans)
    text += "  - Later bans and rotations of pre-shared keys, because the node's old data cannot be read (" +
            printable(to_string(*without_bans)) +
            "). If you still have that data or a later backup, remove this directory, and restore with --bans-from.\n";
  return text +
         "  - Plug-ins, the passphrase and other files that the configuration names. Bring them before the start.\n"
         "  - Objects that resharding has moved here since. Only backups of their earlier engines have them.\n"
         "  - Each later `engine rekey`, `spread`, `move` and `delete`, `topic keep`, `domain join`, `domain expel`, "
         "`add`" +
         (without_bans ? ", `forget` and `trust`" : " and `trust` above 0") +
         ". Repeat them.\n"
         "Its start fences the old machine, even if that still runs. To look into the backup instead, run `hanse "
         "engine "
         "states NAME --from " +
         shell_word(backup.string()) + "`.\nAfter the start, `hanse node doctor` names what still waits for you.\n";
}

expected<unit> read_states_in_backup(const fs::path& backup, const std::string& engine,
                                     const std::function<expected<unit>(std::string_view key, byte_view state)>& take) {
  HANSE_CHECK(check_backup(backup));
  HANSE_TRY(const auto id, engine_in_backup(backup, engine));
  bool has_data = false;
  HANSE_CHECK(database::inspect(backup / "node.db", [&](const std::vector<record>& batch) -> expected<unit> {
    for (const auto& r : batch) {
      const auto row = row_of(id, r);
      has_data |= row.has_value();
      const auto of_object = row ? internal::parse_object_row(*row) : std::nullopt;
      if (!of_object || of_object->part != internal::object_part::head) continue;
      HANSE_TRY(const auto head, internal::decode_object_head(r.value));
      if (!head.state.empty()) HANSE_CHECK(take(of_object->key, head.state));
    }
    return ok();
  }));
  return has_data ? ok() : error{errc::not_found, backup.string() + " has no data of " + engine};
}

expected<started_engine> restore_engine_from(const node_asker& node, const std::string& engine,
                                             const fs::path& backup) {
  HANSE_TRY(const auto id, stored_engine_named(node, engine));
  HANSE_CHECK(check_backup(backup));
  const error missing{errc::not_found, backup.string() + " has no data of " + engine +
                                           " under its present key; use a later backup, or restore the whole node"};
  const auto place = text_member(read_stored_object(backup / "engines" / (to_string(id) + ".json")), "place");
  if (place == "arriving" || place == "gone") return missing;
  std::uint64_t part = 0;
  const auto send = [&](std::vector<restored_row> rows, bool is_last) {
    return ask(node, restore_engine_request{to_string(id), part++, std::move(rows), is_last});
  };
  HANSE_CHECK(database::inspect(backup / "node.db", [&](const std::vector<record>& batch) -> expected<unit> {
    std::vector<restored_row> rows;
    for (const auto& r : batch)
      if (const auto row = row_of(id, r)) rows.push_back({to_bytes(as_byte_view(*row)), r.value});
    if (!rows.empty()) HANSE_CHECK(send(std::move(rows), false));
    return ok();
  }));
  if (part == 0) return missing;
  return send({}, true);
}

} // namespace hanse::app
