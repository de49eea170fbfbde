#include "hanse/node/backup/later_bans.hpp"

#include "hanse/actors/store/database.hpp"
#include "hanse/crypto/keys/internal/key_text.hpp"
#include "hanse/domains/domain_effects.hpp"
#include "hanse/node/config/node_config.hpp"
#include "hanse/protocols/routing/advert_store.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/transport/router/internal/known_nodes.hpp"
#include "hanse/transport/router/router.hpp"

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

/// Returns what a running node stores when it bans `id`.
expected<record> record_of_ban(const identity& id) {
  advert_effects effects;
  HANSE_CHECK(advert_store{}.set_trust(id, trust_banned, effects));
  for (const auto& effect : effects)
    if (const auto* persist = std::get_if<advert_persist>(&effect); persist && persist->write.value)
      return record{std::string{advert_table}, persist->write.key, *persist->write.value};
  return errc::internal;
}

/// Returns the first line of a key file, which names the identity and needs no passphrase.
expected<std::string> identity_line_of(const fs::path& key_file) {
  HANSE_TRY(const auto text, read_text_file(key_file, key_file_size_max));
  const auto lines = internal::tidy_key_text(as_byte_view(text));
  return std::string{as_text(lines).substr(0, as_text(lines).find('\n'))};
}

expected<int> format_of_database(const fs::path& file) {
  HANSE_TRY(auto opened, sqlite_file::inspect(file, "PRAGMA quick_check(1)"));
  return opened.read_number("PRAGMA user_version");
}

} // namespace

expected<std::vector<record>> read_bans(const fs::path& place, const fs::path& backup) {
  std::error_code ignored;
  const bool is_backup = fs::exists(place / "contents.json", ignored);
  HANSE_TRY(const auto config, load_node_config(fs::is_directory(place, ignored) ? place / "config.json" : place));
  HANSE_TRY(const auto theirs, identity_line_of(is_backup ? place / "node.key" : config.key_file));
  HANSE_TRY(const auto ours, identity_line_of(backup / "node.key"));
  if (theirs != ours) return error{errc::wrong_signer, place.string() + " belongs to another node"};

  std::set<identity> banned;
  for (const auto& [id, trust] : config.trust)
    if (trust == trust_banned) banned.insert(id);
  std::vector<record> known_nodes, of_expulsions;
  const auto file = (is_backup ? place : config.data_path()) / "node.db";
  HANSE_TRY(const auto damaged, database::inspect(file, [&](const std::vector<record>& batch) -> expected<unit> {
              for (const auto& r : batch) {
                if (r.table == known_nodes_table) known_nodes.push_back(r);
                if (r.table == domain_key_table || r.table == expelled_table) of_expulsions.push_back(r);
                if (const auto domain = r.table == domain_key_table ? identity::decode(r.key) : errc::not_found)
                  of_expulsions.push_back({r.table, restored_keys_row(*domain), {std::byte{1}}});
                if (r.table != advert_table || r.key.size() <= identity::size_bytes || r.value.size() != 1) continue;
                HANSE_TRY(const auto id, identity::decode(byte_view{r.key}.last(identity::size_bytes)));
                HANSE_TRY(const auto ban, record_of_ban(id));
                if (r.key == ban.key && r.value == ban.value) banned.insert(id);
              }
              return ok();
            }));
  for (const auto table : {advert_table, known_nodes_table, domain_key_table, expelled_table})
    if (std::ranges::contains(damaged, table, &record::table))
      return error{errc::bad_checksum,
                   file.string() + " has damaged rows among the trust levels, the peers or the keys"};
  auto records = internal::forgettings_in(known_nodes);
  records.append_range(of_expulsions);
  for (const auto& id : banned) {
    HANSE_TRY(records.emplace_back(), record_of_ban(id));
  }
  return records;
}

expected<unit> write_bans(const fs::path& database_file, const std::vector<record>& bans) {
  if (bans.empty()) return ok();
  // The data keeps its format where it can, so that the release which has written it can run the restored node.
  HANSE_TRY(const auto format, format_of_database(database_file));
  const bool is_writable = format >= database::first_version_with_checksums;
  HANSE_TRY(auto db, database::open_as(database_file, is_writable ? format : database::version));
  return db.write(bans);
}

} // namespace hanse::app
