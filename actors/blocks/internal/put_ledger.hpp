// Records which blocks each put of this node needs. Equal content shares its blocks, so a block may go only when no
// other put claims it. The ledger holds names of blocks and no keys.
#pragma once

#include "hanse/actors/store/sqlite_file.hpp"
#include "hanse/crypto/identity.hpp"

#include <cstdint>
#include <filesystem>
#include <optional>
#include <set>
#include <vector>

namespace hanse {

/// Times are milliseconds since 1970. Changes are durable after commit(). Not thread-safe. Every call may fail with
/// `io_error`, which is final.
class put_ledger {
public:
  struct put {
    std::uint64_t id = 0;
    identity domain;
  };

  /// Opens or creates the file; ":memory:" keeps the ledger in memory. Errors: those of sqlite_file::open.
  static expected<put_ledger> open(const std::filesystem::path& path);

  /// Begins a put whose leases end at `until`. It is unfinished until finish().
  expected<put> begin(const identity& domain, std::uint64_t until);
  expected<unit> claim(const put& p, const digest& block);

  /// Gives a put its root block. It merges with an earlier put of the same content.
  expected<unit> finish(const put& p, const digest& root);

  /// Ends a put without a root block. Its claims then count as unrecorded ones.
  expected<unit> unlist(const put& p);

  /// Returns the finished put with this root, or nothing if there is none.
  expected<std::optional<put>> find(const identity& domain, const digest& root);

  /// Makes the put with this root unfinished again and returns it, or nothing if there is none.
  expected<std::optional<put>> withdraw(const identity& domain, const digest& root);
  expected<std::vector<put>> unfinished();

  /// Removes some claims of a put and returns their blocks. When there are none left, it removes the put.
  expected<std::vector<digest>> take_claims(const put& p);

  /// Claims a block whose lease comes from no recorded put, such as one that release 0.2 has stored.
  expected<unit> claim_unrecorded(const identity& domain, const digest& block, std::uint64_t until);
  expected<unit> drop_unrecorded(const identity& domain, const digest& block);

  /// When the last claim on a block ends; 0 if it has none.
  expected<std::uint64_t> claimed_until(const identity& domain, const digest& block);

  /// Forgets the puts whose leases ended before `time`.
  expected<unit> forget_until(std::uint64_t time);

  /// Forgets all puts in a domain, without listing their blocks as removed.
  expected<unit> forget_domain(const identity& domain);

  // --- replicas ---

  struct removed_blocks {
    std::uint64_t last = 0; ///< the number of the last one
    std::vector<digest> names;
  };

  /// Lists the blocks that only `p` needs, so that the members of `domain` drop their replicas.
  expected<unit> note_removal(const put& p, const identity& domain, std::uint64_t now_ms);
  expected<removed_blocks> removed_after(const identity& domain, const identity& member, std::uint64_t number,
                                         std::size_t count);

  /// The number of the last removal of a member that this node has performed.
  expected<std::uint64_t> heard_of(const identity& domain, const identity& member);
  expected<unit> note_heard(const identity& domain, const identity& member, std::uint64_t number);

  // --- how many replicas a finished put wants, and who holds them ---

  /// What a put wants that has named no number of replicas: one lasting holder.
  static constexpr std::uint32_t default_replica = 0;

  struct shortfall {
    put of;
    digest root;
    std::uint64_t until = 0;
    std::uint32_t wanted = 0, reached = 0; ///< `reached`: the most holders that it has had
    std::vector<identity> holders = {};
  };

  /// These two do nothing unless a put has this root.
  expected<unit> want_replicas(const identity& domain, const digest& root, std::uint32_t count);
  expected<unit> add_holder(const identity& domain, const digest& root, const identity& member);

  /// Without a root, it drops the member from all puts.
  expected<unit> drop_holder(const identity& domain, const identity& member, const std::optional<digest>& root);
  expected<unit> add_holders_to(std::set<identity>& all, const identity& domain);
  expected<std::vector<digest>> held_by(const identity& member, const digest& after, std::size_t count);
  expected<std::optional<shortfall>> next_shortfall(const identity& domain, const digest& after, bool with_defaults,
                                                    std::uint64_t now_ms);
  expected<std::vector<digest>> claims_after(const put& p, const digest& after, std::size_t count);
  expected<std::vector<digest>> unreplicated(const identity& domain, std::size_t count, std::uint64_t now_ms);

  /// Returns the finished puts with this root, or all of them if `root` is empty. They need not fall short.
  expected<std::vector<shortfall>> finished(byte_view root);

  // --- copies that have failed ---

  /// A copy of the finished put with this root to a member.
  struct copy {
    identity domain;
    digest root;
    identity member;
  };

  /// Lists the blocks that only this put needs as removed for the member alone, unless that is a holder.
  expected<unit> note_fragments(const copy& c, std::uint64_t now_ms);
  expected<unit> revoke_fragments(const copy& c); ///< before another try

  /// The member then gets no content of this size or larger for a pause, which doubles with each refusal.
  expected<unit> note_refusal(const copy& c, std::uint64_t first_pause_ms, std::uint64_t now_ms);
  expected<unit> add_refusers_to(std::set<identity>& all, const put& p, std::uint64_t now_ms);
  expected<unit> forget_refusals(const identity& domain);

  expected<unit> commit() { return file_.commit(); }
  expected<unit> copy_to(const std::filesystem::path& path) { return file_.copy_to(path); }

private:
  explicit put_ledger(sqlite_file file) : file_(std::move(file)) {}

  expected<shortfall> read_shortfall(const sqlite_file::query& row, const identity& domain);

  sqlite_file file_;
};

} // namespace hanse
