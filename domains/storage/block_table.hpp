// Where a block store keeps blocks and leases: an interface of small operations, and an implementation in memory for
// tests and the simulator. block_store.hpp decides what is kept. actors/blocks/block_database.hpp uses SQLite.
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/protocols/wire/envelope.hpp"

#include <map>
#include <optional>

namespace hanse {

/// The holder of a lease: a domain, and the member that put the block here. No member: this node itself.
struct lease_holder {
  identity domain;
  identity member;
  lease_holder() = default;
  lease_holder(const identity& in, const identity& by = {}) : domain(in), member(by) {}
  friend auto operator<=>(const lease_holder&, const lease_holder&) = default;
};

/// Keeps a block until a certain time.
struct block_lease {
  digest block;
  lease_holder holder;
  time_ms until = 0;
  friend bool operator==(const block_lease&, const block_lease&) = default;
};

/// What is known about a block without reading it.
struct block_info {
  digest name;
  std::uint32_t size = 0;
  bool bad = false; ///< in quarantine: it is damaged and not served
  friend bool operator==(const block_info&, const block_info&) = default;
};

/// What leases hold.
struct domain_usage {
  std::uint64_t blocks = 0;
  std::uint64_t bytes = 0;
};

/// Reads see earlier writes at once. Writes become durable together, in `commit`. A table has one owner. Every call may
/// fail with `io_error`. After the first failure all calls fail, because it is unknown what is durable.
class block_table {
public:
  virtual ~block_table() = default;

  virtual expected<unit> commit() = 0;

  /// Writes a block. It replaces an existing block of this name, and is no longer bad.
  virtual expected<unit> put(const digest& name, byte_view data) = 0;
  virtual expected<std::optional<bytes>> get(const digest& name) = 0; ///< damaged ones too
  virtual expected<std::optional<block_info>> find(const digest& name) = 0;
  virtual expected<unit> mark_bad(const digest& name) = 0;
  virtual expected<unit> remove(const digest& name) = 0;
  /// The next blocks in the order of their names. Without `after`, starts at the first.
  virtual expected<std::vector<block_info>> blocks_after(const std::optional<digest>& after, std::size_t count) = 0;

  virtual expected<unit> lease(const block_lease& l) = 0; ///< new, or with another end
  virtual expected<unit> release(const digest& name, const lease_holder& holder) = 0;
  virtual expected<unit> end_leases(const lease_holder& holder, time_ms at) = 0; ///< shortens all that would end later
  virtual expected<std::vector<block_lease>> leases_of(const digest& name) = 0;
  /// The leases that end at or before `until`, earliest first.
  virtual expected<std::vector<block_lease>> leases_until(time_ms until, std::size_t count) = 0;
  virtual expected<std::map<lease_holder, domain_usage>> usage() = 0;

  /// Blocks that are written later have higher positions than those that are here. So a backup can leave out what
  /// arrives while it is made. A table that is never backed up may give all blocks the position 0.
  virtual expected<std::uint64_t> position_of(const digest& /*name*/) { return std::uint64_t{0}; }
  virtual expected<std::uint64_t> last_position() { return std::uint64_t{0}; }

  /// How many more bytes the medium can take, not counting writes that wait for their commit.
  virtual expected<std::uint64_t> free_bytes() { return UINT64_MAX; }
};

/// Keeps everything in memory and never fails. For nodes without a database, tests and the simulator.
class memory_block_table : public block_table {
public:
  expected<unit> commit() override { return ok(); }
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

protected:
  struct entry {
    std::shared_ptr<const hanse::bytes> bytes;
    bool bad = false;
  };
  std::map<digest, entry> blocks_;
  std::map<std::pair<digest, lease_holder>, time_ms> leases_;
};

} // namespace hanse
