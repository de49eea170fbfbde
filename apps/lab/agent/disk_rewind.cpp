#include "hanse/lab/agent/disk_rewind.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/store/database.hpp"
#include "hanse/text/text_file.hpp"

#include <fstream>
#include <nlohmann/json.hpp>

namespace hanse::app {

expected<unit> disk_rewind::read(node& n, std::string_view table, std::map<bytes, bytes>& rows) {
  const auto& core = *n.core();
  HANSE_TRY(auto all, internal::ask<std::vector<record>>(core, core.store, load_atom_v, std::string{table}));
  for (auto& r : all) rows.emplace(std::move(r.key), std::move(r.value));
  return ok();
}

bool disk_rewind::is_planned() const {
  return ::access(waiting_.c_str(), F_OK) == 0;
}

expected<test::disk_tables> disk_rewind::planned() const try {
  return is_planned() ? nlohmann::json::parse(std::ifstream{waiting_}).get<test::disk_tables>() : test::disk_tables{};
} catch (const nlohmann::json::exception& e) {
  return error{errc::bad_value, waiting_.string() + ": " + e.what()};
}

expected<unit> disk_rewind::plan(const test::disk_tables& tables) const {
  HANSE_TRY(auto all, planned());
  for (const auto& [table, rows] : tables) all[table] = rows;
  return replace_file(waiting_, nlohmann::json(all).dump(), 0600);
}

expected<unit> disk_rewind::apply() const {
  HANSE_TRY(auto tables, planned());
  if (tables.empty()) return ok();
  HANSE_TRY(auto db, database::open(database_));
  std::vector<record> changes;
  for (auto& [table, rows] : tables) {
    HANSE_TRY(const auto present, db.load(table));
    for (const auto& r : present) rows.try_emplace(r.key); // an empty value erases the row
    for (const auto& [key, value] : rows) changes.push_back({table, key, value});
  }
  HANSE_CHECK(db.write(changes));
  return ::unlink(waiting_.c_str()) == 0 ? ok() : io_failure(waiting_, errno);
}

} // namespace hanse::app
