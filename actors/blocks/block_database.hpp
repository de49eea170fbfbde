// The block table in an SQLite file of its own. Not thread-safe. Its owner runs in a thread that may wait for the disk.
#pragma once

#include "hanse/actors/store/sqlite_file.hpp"
#include "hanse/domains/storage/block_table.hpp"

namespace hanse {

/// A holder is stored as its domain, and its member behind that if it has one.
bytes encode(const lease_holder& holder);
expected<lease_holder> decode_lease_holder(byte_view name);

class block_database final : public block_table {
public:
  /// Opens or creates. Errors: those of sqlite_file::open.
  static expected<std::unique_ptr<block_database>> open(const std::filesystem::path& path, const char* vfs = nullptr);

  expected<unit> commit() override { return file_.commit(); }
  expected<unit> put(const digest& name, byte_view data) override;
  expected<std::optional<bytes>> get(const digest& name) override;
  expected<std::optional<block_info>> find(const digest& name) override;
  expected<unit> mark_bad(const digest& name) override;
  expected<unit> remove(const digest& name) override;
  expected<std::vector<block_info>> blocks_after(const std::optional<digest>& after, std::size_t count) override;
  expected<unit> lease(const block_lease& l) override;
  expected<unit> release(const digest& name, const lease_holder& holder) override;
  expected<unit> end_leases(const lease_holder& holder, time_ms at) override;
  expected<std::vector<block_lease>> leases_of(const digest& name) override;
  expected<std::vector<block_lease>> leases_until(time_ms until, std::size_t count) override;
  expected<std::map<lease_holder, domain_usage>> usage() override;
  expected<std::uint64_t> position_of(const digest& name) override;
  expected<std::uint64_t> last_position() override;
  expected<std::uint64_t> free_bytes() override;

private:
  explicit block_database(sqlite_file file);
  void note_holder(const lease_holder& holder, std::int64_t number);
  expected<std::int64_t> number_of(const lease_holder& holder);
  expected<std::vector<block_info>> read_infos(sqlite_file::query& q);
  expected<std::vector<block_lease>> read_leases(sqlite_file::query& q);

  sqlite_file file_;
  std::filesystem::path path_;
  std::map<lease_holder, std::int64_t> holders_; ///< at most one per member of a domain
  std::map<std::int64_t, lease_holder> holder_names_;
};

} // namespace hanse
