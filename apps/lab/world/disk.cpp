#include "hanse/lab/world/disk.hpp"

#include "hanse/actors/store/database.hpp"

namespace hanse::test {

expected<unit> disk::write(const std::vector<record>& records) {
  ++commits;
  const auto fate = on_commit ? on_commit(records.size()) : commit_fate::written;
  if (fate == commit_fate::failed) return error{errc::io_error, "the simulated disk has failed"};
  if (fate == commit_fate::lost) return ok();
  auto table = tables.end();
  for (const auto& r : records) {
    if (table == tables.end() || table->first != r.table) table = tables.try_emplace(r.table).first;
    if (r.value.empty())
      table->second.erase(r.key);
    else
      table->second.insert_or_assign(r.key, r.value);
  }
  ++durable_commits;
  if (on_written) on_written(records);
  return ok();
}

expected<std::vector<record>> disk::load(std::string_view table) {
  std::vector<record> found;
  if (const auto i = tables.find(table); i != tables.end())
    for (const auto& [key, value] : i->second) found.push_back({i->first, key, value});
  return found;
}

expected<std::vector<record>> disk::scan(std::string_view table, byte_view from, byte_view to, std::size_t limit) {
  HANSE_TRY(auto found, scan_keys(table, from, to, limit));
  for (const auto& r : found)
    if (r.value.empty()) return error{errc::bad_checksum, "the disk has a damaged row of " + database::owner_of(r)};
  return found;
}

expected<std::vector<record>> disk::scan_keys(std::string_view table, byte_view from, byte_view to, std::size_t limit) {
  std::vector<record> found;
  const auto i = tables.find(table);
  if (i == tables.end()) return found;
  const auto end = to_bytes(to);
  for (auto at = i->second.lower_bound(to_bytes(from));
       at != i->second.end() && at->first < end && found.size() < limit; ++at)
    found.push_back({i->first, at->first, at->second});
  return found;
}

} // namespace hanse::test
