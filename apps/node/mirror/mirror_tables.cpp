#include "hanse/node/mirror/mirror_tables.hpp"

#include "hanse/actors/store/database.hpp"
#include "hanse/protocols/wire/codec.hpp"

#include <format>

namespace hanse::app {
namespace {

const std::string mirror_head_table = "mirror";
constexpr std::uint64_t logged_bytes_min = 16 << 20; ///< less: a small node takes snapshots more often
constexpr std::uint64_t page_bytes = 8 << 20;        ///< of the commits that a recovery fetches at once

/// `format` is that of the records. The commits after `since` are all there. Encrypted rows cannot be compressed.
constexpr const char* mirror_schema = R"(
CREATE TABLE IF NOT EXISTS hanse_head(
  only_row boolean PRIMARY KEY DEFAULT true CHECK (only_row), node text NOT NULL, format bigint NOT NULL,
  history bigint NOT NULL, epoch bigint NOT NULL, number bigint NOT NULL, tag bytea NOT NULL, since bigint NOT NULL,
  snapshot bigint, snapshot_parts bigint, snapshot_bytes bigint, logged_bytes bigint NOT NULL DEFAULT 0,
  committed timestamptz);
CREATE TABLE IF NOT EXISTS hanse_commits(number bigint PRIMARY KEY, sealed bytea NOT NULL);
CREATE TABLE IF NOT EXISTS hanse_snapshots(snapshot bigint, part bigint, sealed bytea NOT NULL, PRIMARY KEY (snapshot, part));
ALTER TABLE hanse_commits ALTER sealed SET STORAGE EXTERNAL;
ALTER TABLE hanse_snapshots ALTER sealed SET STORAGE EXTERNAL)";

bytes encode_records(const std::vector<record>& records) {
  msgpack_writer out;
  out.array(3 * records.size());
  for (const auto& r : records) {
    out.blob(as_byte_view(r.table));
    out.blob(r.key);
    out.blob(r.value);
  }
  return std::move(out).take();
}

std::string context_of_commit(const mirror_head& before) {
  return std::format("commit {} {} {}", before.history, before.number, as_text(before.tag));
}

std::string context_of_part(std::uint64_t snapshot, std::uint64_t part) {
  return std::format("snapshot {} {}", snapshot, part);
}

mirror_head head_after(mirror_head head, byte_view sealed) {
  ++head.number;
  head.tag = to_bytes(sealed.first(aead_nonce_size));
  return head;
}

error mirror_damage() {
  return {errc::bad_checksum, "a row of the mirror is missing or has been changed; restore a backup of the node"};
}

} // namespace

record record_of(const mirror_head& head) {
  msgpack_writer out;
  out.array(5);
  for (const auto number : {head.history, head.epoch, head.number}) out.unsigned_integer(number);
  out.blob(head.tag);
  out.boolean(head.is_given_up);
  return {mirror_head_table, to_bytes("head"), std::move(out).take()};
}

expected<std::optional<mirror_head>> local_head_of(record_store& db) {
  HANSE_TRY(const auto found, db.scan(mirror_head_table, {}, as_byte_view("i"), 1));
  if (found.empty()) return std::optional<mirror_head>{};
  msgpack_reader in{found.front().value};
  in.array_exactly(5);
  const mirror_head head{in.unsigned_integer(), in.unsigned_integer(), in.unsigned_integer(),
                         to_bytes(in.blob(aead_nonce_size)), in.boolean()};
  HANSE_CHECK(in.finish());
  return std::optional{head};
}

record record_of_address(const std::string& address) {
  return {mirror_head_table, to_bytes("place"), to_bytes(address)};
}

expected<std::string> local_address_of(record_store& db) {
  HANSE_TRY(const auto found, db.scan(mirror_head_table, as_byte_view("place"), as_byte_view("q"), 1));
  return std::string{found.empty() ? "" : as_text(found.front().value)};
}

mirror_standing standing_of(const std::optional<mirror_head>& mirror, const std::optional<mirror_head>& local) {
  using enum mirror_standing;
  if (!mirror) return older;
  if (!local) return newer;
  if (mirror->history != local->history) return other_history;
  if (mirror->epoch != local->epoch) return mirror->epoch > local->epoch ? taken_over : older;
  if (mirror->number > local->number + 1) return newer;
  if (local->is_given_up || mirror->number < local->number) return older;
  if (mirror->number > local->number) return one_ahead;
  return mirror->tag == local->tag ? equal : other_history;
}

mirror_tables::mirror_tables(std::string address, const key_pair& node, postgres::wait_hooks hooks)
    : server_(std::move(address), std::move(hooks)), node_(to_string(node.identity())),
      key_(node.with_seed([](byte_view seed) { return mac_key::derive("hanse-mirror-v1", seed); })) {}

/// A standby has no rank. Each promotion begins a later timeline, which is the start of the names of the log's files.
expected<std::optional<mirror_tables::server_rank>> mirror_tables::rank_of_server() {
  HANSE_TRY(const auto primary,
            server_.run("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8), to_regclass('hanse_head') IS NOT NULL "
                        "WHERE current_setting('transaction_read_only') = 'off'"));
  if (primary.size() == 0) return std::optional<server_rank>{};
  const std::string timeline{as_text(primary.bytes_at(0, 0))};
  if (primary.number_at(0, 1) == 0) return std::optional{server_rank{0, 0, timeline}};
  HANSE_TRY(const auto head, server_.run("SELECT max(epoch), max(number) FROM hanse_head WHERE only_row"));
  return std::optional{server_rank{head.number_at(0, 0), head.number_at(0, 1), timeline}};
}

expected<std::vector<std::string>> mirror_tables::choose_server() {
  std::vector<std::string> silent;
  if (server_.server_count() < 2) return silent;
  std::optional<server_rank> best;
  std::size_t chosen = 0;
  std::string failures;
  for (std::size_t i = 0; i < server_.server_count(); ++i) {
    server_.turn_to(i);
    const auto rank = rank_of_server();
    if (!rank) silent.push_back(server_.server_name());
    if (rank && *rank > best) std::tie(best, chosen) = std::pair{*rank, i};
    failures += "; " + (rank ? server_.server_name() + " is a standby" : rank.error().detail);
  }
  if (!best) return error{errc::io_error, "no server takes writes" + failures};
  server_.turn_to(chosen);
  return silent;
}

expected<std::vector<std::string>> mirror_tables::settle() {
  HANSE_TRY(auto silent, choose_server());
  HANSE_TRY(const auto exist, server_.run("SELECT 1 WHERE to_regclass('hanse_head') IS NOT NULL "
                                          "AND to_regclass('hanse_commits') IS NOT NULL "
                                          "AND to_regclass('hanse_snapshots') IS NOT NULL"));
  // If a table was dropped, the head names rows that are lost. Without a head, the node fills the mirror again.
  if (exist.size() == 0)
    HANSE_CHECK(server_.run_script((std::string{mirror_schema} + "; DELETE FROM hanse_head").c_str()));
  // The tables of 0.10 lack this column. ALTER would wait for every reader, even with IF NOT EXISTS.
  HANSE_TRY(const auto column, server_.run("SELECT 1 FROM pg_attribute "
                                           "WHERE attrelid = to_regclass('hanse_head') AND attname = 'committed'"));
  if (column.size() == 0) HANSE_CHECK(server_.run_script("ALTER TABLE hanse_head ADD committed timestamptz"));
  // After a broken connection, a commit can be visible that no standby has yet. A later commit waits for it, too.
  HANSE_CHECK(server_.run("UPDATE hanse_head SET number = number WHERE only_row"));
  return silent;
}

expected<std::optional<mirror_tables::state>> mirror_tables::look() {
  HANSE_TRY(const auto found,
            server_.run("SELECT node, format, history, epoch, number, tag, snapshot, snapshot_parts, logged_bytes, "
                        "logged_bytes > greatest(snapshot_bytes, $1), "
                        "concat(number, ' at ' || date_trunc('second', committed)), "
                        "(committed > pg_postmaster_start_time()) IS NOT TRUE, current_setting('fsync') = 'on', "
                        "current_setting('synchronous_standby_names') = '' FROM hanse_head WHERE only_row",
                        {logged_bytes_min}));
  if (found.size() == 0) return std::optional<state>{};
  const auto number = [&found](int column) { return found.number_at(0, column); };
  if (const auto owner = as_text(found.bytes_at(0, 0)); owner != node_)
    return error{errc::wrong_recipient,
                 std::format("the mirror belongs to the node {}, and this is {}; give each node a "
                             "database or a schema of its own",
                             owner, node_)};
  if (number(1) > database::version)
    return error{errc::bad_version, "a newer version of Hanse has written the mirror; run that version"};
  const mirror_head head{number(2), number(3), number(4), to_bytes(found.bytes_at(0, 5))};
  return std::optional{state{.head = head,
                             .is_whole = number(6) != 0,
                             .wants_snapshot = number(6) == 0 || number(9) != 0,
                             .snapshot = number(6),
                             .snapshot_parts = number(7),
                             .logged_bytes = number(8),
                             .server = {.name = server_.server_name(),
                                        .last_commit = std::string{as_text(found.bytes_at(0, 10))},
                                        .has_fsync = number(12) != 0,
                                        .lacks_synchronous_standby = number(13) != 0 && server_.server_count() > 1},
                             .has_restarted = number(11) != 0}};
}

mirror_tables::commit mirror_tables::seal(const mirror_head& before, const std::vector<record>& records) {
  auto sealed = encrypt(key_, encode_records(records), as_byte_view(context_of_commit(before)), random_);
  return {head_after(before, sealed), std::move(sealed)};
}

expected<std::vector<record>> mirror_tables::open(byte_view sealed, byte_view context) const {
  const auto plain = decrypt(key_, sealed, context);
  if (!plain) return mirror_damage();
  msgpack_reader in{*plain, SIZE_MAX};
  in.allow_any_count();
  std::vector<record> records(in.array(SIZE_MAX) / 3);
  for (auto& r : records)
    r = {std::string{as_text(in.blob(SIZE_MAX))}, to_bytes(in.blob(SIZE_MAX)), to_bytes(in.blob(SIZE_MAX))};
  HANSE_CHECK(in.finish());
  return records;
}

expected<bool> mirror_tables::changes_head(const char* sql, std::initializer_list<postgres::parameter> parameters) {
  HANSE_TRY(const auto changed, server_.run(sql, parameters));
  return changed.size() != 0;
}

expected<bool> mirror_tables::append(const mirror_head& before, const commit& next) {
  return changes_head("WITH head AS (UPDATE hanse_head SET number = number + 1, tag = $3, format = $5, "
                      "logged_bytes = logged_bytes + octet_length($4), committed = now() "
                      "WHERE only_row AND epoch = $1 AND tag = $2 RETURNING number) "
                      "INSERT INTO hanse_commits SELECT number, $4 FROM head RETURNING 1",
                      {before.epoch, before.tag, next.head.tag, next.sealed, std::uint64_t{database::version}});
}

expected<bool> mirror_tables::begin_again(const std::optional<mirror_head>& seen, const mirror_head& head) {
  return changes_head(
      "WITH head AS (INSERT INTO hanse_head(node, format, history, epoch, number, tag, since, committed) "
      "VALUES (encode($1, 'escape'), $2, $3, $4, $5, $6, $5, now()) ON CONFLICT (only_row) DO UPDATE "
      "SET format = $2, epoch = $4, number = $5, tag = $6, since = $5, snapshot = NULL, committed = now() "
      "WHERE hanse_head.epoch = $7 AND hanse_head.tag = $8 RETURNING 1), "
      "erased AS (DELETE FROM hanse_commits WHERE number > $5 AND EXISTS (SELECT FROM head)) SELECT 1 FROM head",
      {as_byte_view(node_), std::uint64_t{database::version}, head.history, head.epoch, head.number, head.tag,
       seen ? seen->epoch : 0, seen.value_or(head).tag});
}

expected<bool> mirror_tables::take_over(const mirror_head& seen) {
  return changes_head(
      "UPDATE hanse_head SET epoch = epoch + 1 WHERE only_row AND epoch = $1 AND snapshot IS NOT NULL RETURNING 1",
      {seen.epoch});
}

expected<unit> mirror_tables::leave(const mirror_head& own, std::uint64_t spared) {
  HANSE_CHECK(settle());
  HANSE_CHECK(server_.run(
      "UPDATE hanse_head SET snapshot = NULL, since = number + 1 WHERE history = $1 AND epoch <= $2 AND number < $3",
      {own.history, own.epoch, spared}));
  HANSE_TRY(const auto later,
            server_.run("SELECT 1 FROM hanse_head WHERE history = $1 AND epoch > $2", {own.history, own.epoch}));
  if (later.size() == 0) return ok();
  return error{errc::bad_config, "another machine has recovered this node from its mirror, so this one must not run"};
}

expected<unit> mirror_tables::write_snapshot(const state& since, record_store& db,
                                             const std::function<bool()>& gives_up) {
  const auto erase_other_snapshots = [&] {
    return server_.run("DELETE FROM hanse_snapshots USING hanse_head AS head "
                       "WHERE only_row AND head.epoch = $1 AND hanse_snapshots.snapshot IS DISTINCT FROM head.snapshot",
                       {since.head.epoch});
  };
  HANSE_CHECK(erase_other_snapshots()); // what an interrupted one has left
  const std::uint64_t snapshot = random_.next_u64() >> 1 | 1;
  std::uint64_t parts = 0, size = 0;
  HANSE_CHECK(db.read_all([&](const std::vector<record>& batch) -> expected<unit> {
    if (gives_up()) return errc::cancelled;
    const auto sealed = encrypt(key_, encode_records(batch), as_byte_view(context_of_part(snapshot, parts)), random_);
    size += sealed.size();
    HANSE_CHECK(server_.run("INSERT INTO hanse_snapshots VALUES ($1, $2, $3)", {snapshot, parts++, sealed}));
    return ok();
  }));
  HANSE_CHECK(
      server_.run("UPDATE hanse_head SET snapshot = $1, snapshot_parts = $2, snapshot_bytes = $3, since = $4, "
                  "logged_bytes = logged_bytes - $5 WHERE only_row AND epoch = $6 AND since <= $4 AND number >= $4 "
                  "AND $2 = (SELECT count(*) FROM hanse_snapshots WHERE snapshot = $1)",
                  {snapshot, parts, size, since.head.number, since.logged_bytes, since.head.epoch}));
  HANSE_CHECK(erase_other_snapshots());
  // In steps, because a statement that takes long would count as a server that does not answer.
  for (bool has_more = true; has_more && !gives_up();) {
    HANSE_TRY(const auto erased,
              server_.run("DELETE FROM hanse_commits WHERE number IN (SELECT number FROM hanse_commits "
                          "WHERE number <= (SELECT since FROM hanse_head WHERE only_row) LIMIT 10000) RETURNING 1"));
    has_more = erased.size() != 0;
  }
  return ok();
}

expected<unit> mirror_tables::read_snapshot(const state& of, const record_store::batch_taker& take) {
  for (std::uint64_t part = 0; part < of.snapshot_parts; ++part) {
    HANSE_TRY(const auto found,
              server_.run("SELECT sealed FROM hanse_snapshots WHERE snapshot = $1 AND part = $2", {of.snapshot, part}));
    if (found.size() == 0) return mirror_damage();
    HANSE_TRY(const auto records, open(found.bytes_at(0, 0), as_byte_view(context_of_part(of.snapshot, part))));
    HANSE_CHECK(take(records));
  }
  return ok();
}

expected<unit> mirror_tables::read_commits(mirror_head after, const mirror_head& last,
                                           const record_store::batch_taker& take) {
  while (after.number < last.number) {
    HANSE_TRY(const auto page,
              server_.run("SELECT sealed FROM (SELECT number, sealed, sum(octet_length(sealed)) OVER (ORDER BY number) "
                          "- octet_length(sealed) AS earlier FROM hanse_commits WHERE number > $1 "
                          "AND number <= least($2, $1 + 10000)) AS page WHERE earlier < $3 ORDER BY number",
                          {after.number, last.number, page_bytes}));
    if (page.size() == 0) return mirror_damage();
    std::vector<record> batch;
    for (int row = 0; row < page.size(); ++row) {
      HANSE_TRY(auto records, open(page.bytes_at(row, 0), as_byte_view(context_of_commit(after))));
      std::ranges::move(records, std::back_inserter(batch));
      after = head_after(after, page.bytes_at(row, 0));
    }
    HANSE_CHECK(take(batch));
  }
  return after.tag == last.tag ? ok() : mirror_damage();
}

} // namespace hanse::app
