// A node's mirror in PostgreSQL: a snapshot of its database, the commits since then, and a head that names the last
// one.
//
// A commit is one row, however many records it has, so that the server has little to do. Rows are encrypted with a key
// that follows from the node's own, because they contain the private keys of engines. Each commit is bound to the one
// before it, so a recovery notices a row that is missing, changed or misplaced.
#pragma once

#include "hanse/actors/store/record_store.hpp"
#include "hanse/crypto/encryption/aead.hpp"
#include "hanse/node/mirror/mirror_status.hpp"
#include "hanse/node/mirror/postgres.hpp"

namespace hanse::app {

/// Names the last commit. The mirror has a head, and so has the local database.
struct mirror_head {
  std::uint64_t history = 0; ///< drawn when a database first gets a mirror
  std::uint64_t epoch = 0;   ///< rises with each recovery
  std::uint64_t number = 0;
  bytes tag = {};           ///< the commit's nonce, which tells two commits with one number apart
  bool is_given_up = false; ///< only locally: the database has later commits, without numbers

  friend bool operator==(const mirror_head&, const mirror_head&) = default;
};

record record_of(const mirror_head& head);
expected<std::optional<mirror_head>> local_head_of(record_store& db);

/// The local database also remembers where its mirror is, so that the node can tell a mirror that it leaves.
record record_of_address(const std::string& address);
expected<std::string> local_address_of(record_store& db);

/// How a mirror stands to a local database.
enum class mirror_standing {
  equal,
  one_ahead,    ///< it has the commit that the local database was about to get
  older,        ///< or empty; it may be filled again
  newer,        ///< the local database is lost, or is an earlier copy
  taken_over,   ///< another machine has recovered the node
  other_history ///< neither follows from the other
};

mirror_standing standing_of(const std::optional<mirror_head>& mirror, const std::optional<mirror_head>& local);

/// Errors: `io_error` if the statement is worth another try, and any other code if not. Not thread-safe.
class mirror_tables {
public:
  struct state {
    mirror_head head;
    bool is_whole = false;       ///< it has a snapshot
    bool wants_snapshot = false; ///< it has none, or its commits have outgrown it
    std::uint64_t snapshot = 0, snapshot_parts = 0, logged_bytes = 0;
    mirror_server server = {};
    bool has_restarted = false; ///< the server, since its last commit; another may have replaced it meanwhile
  };

  struct commit {
    mirror_head head; ///< after it
    bytes sealed;
  };

  mirror_tables(std::string address, const key_pair& node, postgres::wait_hooks hooks = {});

  /// Turns to the listed server that takes writes and has the latest commit. After a failover, there may be several
  /// that take writes. Returns the names of the servers that do not answer.
  expected<std::vector<std::string>> choose_server();

  /// Chooses the server, and creates the tables if there are none. It waits for a commit under way, and until the
  /// standbys have all commits. Returns what `choose_server` does.
  expected<std::vector<std::string>> settle();

  /// Returns nothing for an empty mirror. Errors: also `wrong_recipient` (another node's), `bad_version`.
  expected<std::optional<state>> look();

  commit seal(const mirror_head& before, const std::vector<record>& records);

  /// Marks the mirror as outdated, so that nobody recovers the node from it, unless it has the commit `spared`. Error:
  /// also `bad_config` if another machine has taken it over.
  expected<unit> leave(const mirror_head& own, std::uint64_t spared = INT64_MAX);

  /// These three return false if the mirror's head is no longer the one that they name.
  expected<bool> append(const mirror_head& before, const commit& next);
  expected<bool> begin_again(const std::optional<mirror_head>& seen, const mirror_head& head);
  expected<bool> take_over(const mirror_head& seen);

  /// Replaces the snapshot, and erases the commits before it. `db` has at least the commits up to `since.head`. Does
  /// nothing if the mirror has been taken over or has begun again meanwhile.
  expected<unit> write_snapshot(const state& since, record_store& db, const std::function<bool()>& gives_up);

  /// Both give `take` the records in their order. Error: also `bad_checksum`.
  expected<unit> read_snapshot(const state& of, const record_store::batch_taker& take);
  expected<unit> read_commits(mirror_head after, const mirror_head& last, const record_store::batch_taker& take);

private:
  using server_rank = std::tuple<std::uint64_t, std::uint64_t, std::string>; ///< epoch, number and timeline

  expected<std::optional<server_rank>> rank_of_server();
  expected<bool> changes_head(const char* sql, std::initializer_list<postgres::parameter> parameters);
  expected<std::vector<record>> open(byte_view sealed, byte_view context) const;

  postgres server_;
  const std::string node_;
  const mac_key key_;
  system_random random_;
};

} // namespace hanse::app
