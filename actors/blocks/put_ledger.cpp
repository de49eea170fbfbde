// The root of a put is NULL while it is unfinished, and empty for the puts that stand for unrecorded leases.
#include "hanse/actors/blocks/internal/put_ledger.hpp"

#include "hanse/domains/storage/block_store.hpp"

namespace hanse {

namespace {

enum ledger_statement : std::size_t {
  ledger_add_put,
  ledger_add_claim,
  ledger_take_over_claims,
  ledger_set_root,
  ledger_drop_twin,
  ledger_withdraw,
  ledger_unfinished,
  ledger_take_claims,
  ledger_drop_put,
  ledger_find_unrecorded,
  ledger_drop_unrecorded,
  ledger_claimed_until,
  ledger_forget,
  ledger_note_removal,
  ledger_revoke_removal,
  ledger_forget_removals,
  ledger_removed_after,
  ledger_heard_of,
  ledger_note_heard,
  ledger_want,
  ledger_drop_replica_request,
  ledger_forget_replica_requests,
  ledger_add_holder,
  ledger_note_reached,
  ledger_drop_holder,
  ledger_drop_member,
  ledger_next_member,
  ledger_held_by,
  ledger_next_shortfall,
  ledger_holders_of,
  ledger_claims_after,
  ledger_note_fragments,
  ledger_revoke_fragments,
  ledger_note_refusal,
  ledger_end_refusal,
  ledger_refusers,
  ledger_forget_refusals,
  ledger_unreplicated,
  ledger_drop_domain_requests,
  ledger_drop_domain_puts,
  ledger_find_put,
  ledger_finished,
  ledger_unlist,
};

constexpr std::uint64_t removal_memory_ms = 401ULL * 24 * 3600 * 1000; // longer than any lease that has an end

// The numbers of removals follow the clock in microseconds, so they go on rising after this file was lost.
constexpr sqlite_migration ledger_with_removals{
    "SELECT count(*) = 0 FROM sqlite_master WHERE name = 'removal'",
    "CREATE TABLE removal(number INTEGER PRIMARY KEY AUTOINCREMENT, domain BLOB NOT NULL, block BLOB NOT NULL);"
    "CREATE INDEX removal_block ON removal(block);"
    "CREATE TABLE heard(domain BLOB, member BLOB, number INTEGER NOT NULL, PRIMARY KEY(domain, member)) WITHOUT ROWID"};

constexpr sqlite_migration ledger_with_holders{
    "SELECT count(*) = 0 FROM sqlite_master WHERE name = 'wish'",
    "CREATE TABLE wish(domain BLOB, root BLOB, wanted INTEGER NOT NULL, reached INTEGER NOT NULL,"
    " PRIMARY KEY(domain, root)) WITHOUT ROWID;"
    "CREATE TABLE holder(domain BLOB, root BLOB, member BLOB, PRIMARY KEY(domain, root, member),"
    " FOREIGN KEY(domain, root) REFERENCES wish ON DELETE CASCADE) WITHOUT ROWID;"
    "CREATE INDEX holder_member ON holder(member, root)"};

// Release 0.7 ignores this table, and the removals that name a member in place of a domain. So the version stays.
constexpr sqlite_migration ledger_with_refusals{
    "SELECT count(*) = 0 FROM sqlite_master WHERE name = 'refusal'",
    "CREATE TABLE refusal(domain BLOB, member BLOB, blocks INTEGER NOT NULL, pause INTEGER NOT NULL,"
    " until INTEGER NOT NULL, PRIMARY KEY(domain, member)) WITHOUT ROWID"};

sqlite_file::query& bind_copy(sqlite_file::query& q, const put_ledger::copy& c) {
  return q.blob(1, c.domain.wire()).blob(2, c.root.view()).blob(3, c.member.wire());
}

expected<std::vector<digest>> digests_of(sqlite_file::query& q) {
  for (std::vector<digest> all;;) {
    HANSE_TRY(const auto more, q.step());
    if (!more) return all;
    HANSE_TRY(all.emplace_back(), q.digest_at(0));
  }
}

sqlite_format ledger_format() {
  sqlite_format format{
      0x48507574, // "HPut"
      3,
      {"PRAGMA auto_vacuum=INCREMENTAL", "PRAGMA journal_mode=WAL", "PRAGMA synchronous=FULL", "PRAGMA foreign_keys=ON",
       "PRAGMA cache_size=-8192", "PRAGMA journal_size_limit=16777216"},
      "CREATE TABLE put(id INTEGER PRIMARY KEY AUTOINCREMENT, domain BLOB NOT NULL, until INTEGER NOT NULL, root BLOB);"
      "CREATE INDEX put_root ON put(root, domain, until);"
      "CREATE INDEX put_until ON put(until);"
      "CREATE TABLE claim(put INTEGER NOT NULL REFERENCES put ON DELETE CASCADE, block BLOB NOT NULL,"
      " PRIMARY KEY(put, block)) WITHOUT ROWID;"
      "CREATE INDEX claim_block ON claim(block)",
      {"INSERT INTO put(domain, until, root) VALUES(?1, ?2, ?3)",
       "INSERT OR IGNORE INTO claim(put, block) VALUES(?1, ?2)",
       ("INSERT OR IGNORE INTO claim(put, block) SELECT ?1, block FROM claim"
        " WHERE put IN (SELECT id FROM put WHERE root = ?3 AND domain = ?2)"),
       ("UPDATE put SET root = ?3,"
        " until = max(until, (SELECT ifnull(max(until), 0) FROM put WHERE root = ?3 AND domain = ?2)) WHERE id = ?1"),
       "DELETE FROM put WHERE root = ?3 AND domain = ?2 AND id != ?1",
       "UPDATE put SET root = NULL WHERE root = ?2 AND domain = ?1 RETURNING id",
       "SELECT id, domain FROM put WHERE root IS NULL",
       "DELETE FROM claim WHERE put = ?1 AND block IN (SELECT block FROM claim WHERE put = ?1 LIMIT 8192) RETURNING "
       "block",
       "DELETE FROM put WHERE id = ?1",
       "SELECT id FROM put WHERE root = x'' AND domain = ?1 AND until = ?2",
       ("DELETE FROM claim WHERE block = ?2 AND EXISTS"
        " (SELECT 1 FROM put WHERE id = claim.put AND root = x'' AND domain = ?1)"),
       "SELECT ifnull(max(until), 0) FROM claim CROSS JOIN put ON id = claim.put WHERE block = ?2 AND domain = ?1",
       "DELETE FROM put WHERE until < ?1",
       ("INSERT INTO removal(number, domain, block) SELECT row_number() OVER () +"
        " (SELECT max(ifnull(max(seq), 0), ?3) FROM sqlite_sequence WHERE name = 'removal'), ?2, block"
        " FROM claim AS own WHERE put = ?1 AND NOT EXISTS (SELECT 1 FROM claim CROSS JOIN put ON id = claim.put"
        " WHERE block = own.block AND id != ?1 AND (root IS NOT x'' OR until = ?4))"),
       "DELETE FROM removal WHERE block IN (SELECT block FROM claim WHERE put = ?1)",
       "DELETE FROM removal WHERE number < ?1",
       "SELECT number, block FROM removal WHERE number > ?2 AND domain IN (?1, ?4) ORDER BY number LIMIT ?3",
       "SELECT number FROM heard WHERE domain = ?1 AND member = ?2",
       "INSERT OR REPLACE INTO heard(domain, member, number) VALUES(?1, ?2, ?3)",
       ("INSERT INTO wish(domain, root, wanted, reached) SELECT domain, root, ?3, 0 FROM put"
        " WHERE root = ?2 AND domain = ?1 ON CONFLICT DO UPDATE SET wanted = max(wanted, ?3)"),
       "DELETE FROM wish WHERE domain = ?1 AND root = ?2",
       "DELETE FROM wish WHERE (domain, root) IN (SELECT domain, root FROM put WHERE until < ?1)",
       "INSERT OR IGNORE INTO holder SELECT domain, root, ?3 FROM wish WHERE domain = ?1 AND root = ?2",
       ("UPDATE wish SET reached = max(reached, (SELECT count(*) FROM holder WHERE domain = ?1 AND root = ?2))"
        " WHERE domain = ?1 AND root = ?2"),
       "DELETE FROM holder WHERE domain = ?1 AND member = ?2 AND root = ?3",
       "DELETE FROM holder INDEXED BY holder_member WHERE domain = ?1 AND member = ?2",
       "SELECT member FROM holder INDEXED BY holder_member WHERE member > ?2 AND domain = ?1 ORDER BY member LIMIT 1",
       "SELECT DISTINCT root FROM holder WHERE member = ?1 AND root > ?2 ORDER BY root LIMIT ?3",
       ("SELECT wish.root, id, until, wanted, reached FROM wish CROSS JOIN put USING(root, domain)"
        " WHERE wish.domain = ?1 AND wish.root > ?2 AND until > ?3"
        " AND max(wanted, ?4) > (SELECT count(*) FROM holder WHERE domain = ?1 AND root = wish.root)"
        " ORDER BY wish.root LIMIT 1"),
       "SELECT member FROM holder WHERE domain = ?1 AND root = ?2",
       "SELECT block FROM claim WHERE put = ?1 AND block > ?2 ORDER BY block LIMIT ?3",
       ("INSERT INTO removal(number, domain, block) SELECT row_number() OVER () +"
        " (SELECT max(ifnull(max(seq), 0), ?4) FROM sqlite_sequence WHERE name = 'removal'), ?3, block"
        " FROM claim AS own WHERE put = (SELECT id FROM put WHERE root = ?2 AND domain = ?1)"
        " AND NOT EXISTS (SELECT 1 FROM claim WHERE block = own.block AND put != own.put)"
        " AND NOT EXISTS (SELECT 1 FROM holder WHERE domain = ?1 AND root = ?2 AND member = ?3)"),
       ("DELETE FROM removal WHERE domain = ?3 AND block IN"
        " (SELECT block FROM claim WHERE put = (SELECT id FROM put WHERE root = ?2 AND domain = ?1))"),
       ("INSERT INTO refusal SELECT ?1, ?3, count(*), ?4, ?5 + ?4"
        " FROM claim WHERE put = (SELECT id FROM put WHERE root = ?2 AND domain = ?1) GROUP BY put"
        " ON CONFLICT DO UPDATE SET (blocks, pause, until) = (SELECT iif(holds, min(blocks, excluded.blocks),"
        " excluded.blocks), iif(holds, pause, longer), iif(holds, until, ?5 + longer)"
        " FROM (SELECT until > ?5 AND until <= ?5 + pause AS holds, max(2 * pause, ?4) AS longer))"),
       ("DELETE FROM refusal WHERE domain = ?1 AND member = ?3 AND blocks <="
        " (SELECT count(*) FROM claim WHERE put = (SELECT id FROM put WHERE root = ?2 AND domain = ?1))"),
       ("SELECT member FROM refusal WHERE domain = ?1 AND until > ?3 AND until <= ?3 + pause"
        " AND blocks <= (SELECT count(*) FROM claim WHERE put = ?2)"),
       "DELETE FROM refusal WHERE domain = ?1",
       ("SELECT root FROM put WHERE root > x'' AND domain = ?1 AND until > ?2"
        " AND NOT EXISTS (SELECT 1 FROM holder WHERE domain = ?1 AND root = put.root) ORDER BY root LIMIT ?3"),
       "DELETE FROM wish WHERE domain = ?1",
       "DELETE FROM put WHERE domain = ?1",
       "SELECT id FROM put WHERE root = ?2 AND domain = ?1",
       ("SELECT root, id, until, wanted, reached, domain FROM put LEFT JOIN wish USING(root, domain)"
        " WHERE put.root BETWEEN ?1 AND ?2"),
       "UPDATE put SET root = x'' WHERE id = ?1"},
      {ledger_with_removals, ledger_with_holders, ledger_with_refusals}};
  format.is_missed = true;
  return format;
}

} // namespace

expected<put_ledger> put_ledger::open(const std::filesystem::path& path) {
  HANSE_TRY(auto file, sqlite_file::open(path, ledger_format()));
  return put_ledger{std::move(file)};
}

expected<put_ledger::put> put_ledger::begin(const identity& domain, std::uint64_t until) {
  HANSE_CHECK(file_.begin());
  HANSE_CHECK(sqlite_file::query(file_, ledger_add_put).blob(1, domain.wire()).number(2, until).run());
  return put{static_cast<std::uint64_t>(file_.last_row()), domain};
}

expected<unit> put_ledger::claim(const put& p, const digest& block) {
  HANSE_CHECK(file_.begin());
  return sqlite_file::query(file_, ledger_add_claim).number(1, p.id).blob(2, block.view()).run();
}

expected<unit> put_ledger::finish(const put& p, const digest& root) {
  HANSE_CHECK(file_.begin());
  for (const auto step : {ledger_take_over_claims, ledger_set_root, ledger_drop_twin})
    HANSE_CHECK(sqlite_file::query(file_, step).number(1, p.id).blob(2, p.domain.wire()).blob(3, root.view()).run());
  return sqlite_file::query(file_, ledger_revoke_removal).number(1, p.id).run();
}

expected<unit> put_ledger::unlist(const put& p) {
  HANSE_CHECK(file_.begin());
  return sqlite_file::query(file_, ledger_unlist).number(1, p.id).run();
}

expected<std::optional<put_ledger::put>> put_ledger::find(const identity& domain, const digest& root) {
  sqlite_file::query q{file_, ledger_find_put};
  HANSE_TRY(const auto found, q.blob(1, domain.wire()).blob(2, root.view()).step());
  return found ? std::optional{put{q.number_at(0), domain}} : std::nullopt;
}

expected<std::optional<put_ledger::put>> put_ledger::withdraw(const identity& domain, const digest& root) {
  HANSE_CHECK(file_.begin());
  HANSE_CHECK(sqlite_file::query(file_, ledger_drop_replica_request).blob(1, domain.wire()).blob(2, root.view()).run());
  sqlite_file::query q{file_, ledger_withdraw};
  HANSE_TRY(const auto found, q.blob(1, domain.wire()).blob(2, root.view()).step());
  return found ? std::optional{put{q.number_at(0), domain}} : std::nullopt;
}

expected<std::vector<put_ledger::put>> put_ledger::unfinished() {
  std::vector<put> all;
  for (sqlite_file::query q{file_, ledger_unfinished};;) {
    HANSE_TRY(const auto more, q.step());
    if (!more) return all;
    const auto domain = identity::decode_unchecked(q.blob_at(1));
    if (!domain) return file_.fail("damaged: a domain that is no identity");
    all.push_back({q.number_at(0), *domain});
  }
}

expected<std::vector<digest>> put_ledger::take_claims(const put& p) {
  HANSE_CHECK(file_.begin());
  std::vector<digest> blocks;
  sqlite_file::query q{file_, ledger_take_claims};
  for (q.number(1, p.id);;) {
    HANSE_TRY(const auto more, q.step());
    if (!more) break;
    HANSE_TRY(const auto block, q.digest_at(0));
    blocks.push_back(block);
  }
  if (blocks.empty()) HANSE_CHECK(sqlite_file::query(file_, ledger_drop_put).number(1, p.id).run());
  return blocks;
}

expected<unit> put_ledger::claim_unrecorded(const identity& domain, const digest& block, std::uint64_t until) {
  HANSE_CHECK(file_.begin());
  sqlite_file::query known{file_, ledger_find_unrecorded};
  HANSE_TRY(const auto found, known.blob(1, domain.wire()).number(2, until).step());
  if (!found)
    HANSE_CHECK(sqlite_file::query(file_, ledger_add_put).blob(1, domain.wire()).number(2, until).blob(3, {}).run());
  return claim({found ? known.number_at(0) : static_cast<std::uint64_t>(file_.last_row()), domain}, block);
}

expected<unit> put_ledger::drop_unrecorded(const identity& domain, const digest& block) {
  HANSE_CHECK(file_.begin());
  return sqlite_file::query(file_, ledger_drop_unrecorded).blob(1, domain.wire()).blob(2, block.view()).run();
}

expected<std::uint64_t> put_ledger::claimed_until(const identity& domain, const digest& block) {
  sqlite_file::query q{file_, ledger_claimed_until};
  HANSE_CHECK(q.blob(1, domain.wire()).blob(2, block.view()).step());
  return q.number_at(0);
}

expected<unit> put_ledger::forget_until(std::uint64_t time) {
  HANSE_CHECK(file_.begin());
  HANSE_CHECK(sqlite_file::query(file_, ledger_forget_replica_requests).number(1, time).run());
  return sqlite_file::query(file_, ledger_forget).number(1, time).run();
}

expected<unit> put_ledger::forget_domain(const identity& domain) {
  HANSE_CHECK(file_.begin());
  for (const auto step : {ledger_drop_domain_requests, ledger_drop_domain_puts, ledger_forget_refusals})
    HANSE_CHECK(sqlite_file::query(file_, step).blob(1, domain.wire()).run());
  return ok();
}

expected<unit> put_ledger::note_removal(const put& p, const identity& domain, std::uint64_t now_ms) {
  HANSE_CHECK(file_.begin());
  const auto forgotten_ms = now_ms - std::min(now_ms, removal_memory_ms);
  HANSE_CHECK(sqlite_file::query(file_, ledger_forget_removals).number(1, 1000 * forgotten_ms).run());
  sqlite_file::query q{file_, ledger_note_removal};
  return q.number(1, p.id).blob(2, domain.wire()).number(3, 1000 * now_ms).number(4, lease_forever).run();
}

expected<put_ledger::removed_blocks> put_ledger::removed_after(const identity& domain, const identity& member,
                                                               std::uint64_t number, std::size_t count) {
  removed_blocks page{number, {}};
  sqlite_file::query q{file_, ledger_removed_after};
  for (q.blob(1, domain.wire()).number(2, number).number(3, count).blob(4, member.wire());;) {
    HANSE_TRY(const auto more, q.step());
    if (!more) return page;
    page.last = q.number_at(0);
    HANSE_TRY(page.names.emplace_back(), q.digest_at(1));
  }
}

expected<std::uint64_t> put_ledger::heard_of(const identity& domain, const identity& member) {
  sqlite_file::query q{file_, ledger_heard_of};
  HANSE_TRY(const auto found, q.blob(1, domain.wire()).blob(2, member.wire()).step());
  return found ? q.number_at(0) : 0;
}

expected<unit> put_ledger::note_heard(const identity& domain, const identity& member, std::uint64_t number) {
  HANSE_CHECK(file_.begin());
  return sqlite_file::query(file_, ledger_note_heard)
      .blob(1, domain.wire())
      .blob(2, member.wire())
      .number(3, number)
      .run();
}

// --- holders ---

expected<unit> put_ledger::want_replicas(const identity& domain, const digest& root, std::uint32_t count) {
  HANSE_CHECK(file_.begin());
  return sqlite_file::query(file_, ledger_want).blob(1, domain.wire()).blob(2, root.view()).number(3, count).run();
}

expected<unit> put_ledger::add_holder(const identity& domain, const digest& root, const identity& member) {
  HANSE_CHECK(file_.begin());
  const copy made{domain, root, member};
  for (const auto step : {ledger_add_holder, ledger_end_refusal}) {
    sqlite_file::query q{file_, step};
    HANSE_CHECK(bind_copy(q, made).run());
  }
  return sqlite_file::query(file_, ledger_note_reached).blob(1, domain.wire()).blob(2, root.view()).run();
}

expected<unit> put_ledger::drop_holder(const identity& domain, const identity& member,
                                       const std::optional<digest>& root) {
  HANSE_CHECK(file_.begin());
  sqlite_file::query q{file_, root ? ledger_drop_holder : ledger_drop_member};
  if (root) q.blob(3, root->view());
  return q.blob(1, domain.wire()).blob(2, member.wire()).run();
}

expected<unit> put_ledger::add_holders_to(std::set<identity>& all, const identity& domain) {
  for (bytes after(1);;) {
    sqlite_file::query q{file_, ledger_next_member};
    HANSE_TRY(const auto found, q.blob(1, domain.wire()).blob(2, after).step());
    if (!found) return ok();
    const auto member = identity::decode_unchecked(q.blob_at(0));
    if (!member) return file_.fail("damaged: a holder that is no identity");
    after = to_bytes(all.insert(*member).first->wire());
  }
}

expected<std::vector<digest>> put_ledger::held_by(const identity& member, const digest& after, std::size_t count) {
  sqlite_file::query q{file_, ledger_held_by};
  q.blob(1, member.wire()).blob(2, after.view()).number(3, count);
  return digests_of(q);
}

expected<std::optional<put_ledger::shortfall>> put_ledger::next_shortfall(const identity& domain, const digest& after,
                                                                          bool with_defaults, std::uint64_t now_ms) {
  sqlite_file::query q{file_, ledger_next_shortfall};
  q.number(4, with_defaults ? 1 : 0);
  HANSE_TRY(const auto found, q.blob(1, domain.wire()).blob(2, after.view()).number(3, now_ms).step());
  if (!found) return std::optional<shortfall>{};
  HANSE_TRY(auto s, read_shortfall(q, domain));
  return std::optional{std::move(s)};
}

expected<put_ledger::shortfall> put_ledger::read_shortfall(const sqlite_file::query& row, const identity& domain) {
  HANSE_TRY(const auto root, row.digest_at(0));
  shortfall s{{row.number_at(1), domain},
              root,
              row.number_at(2),
              static_cast<std::uint32_t>(row.number_at(3)),
              static_cast<std::uint32_t>(row.number_at(4))};
  sqlite_file::query holders{file_, ledger_holders_of};
  for (holders.blob(1, domain.wire()).blob(2, root.view());;) {
    HANSE_TRY(const auto more, holders.step());
    if (!more) return s;
    const auto member = identity::decode_unchecked(holders.blob_at(0));
    if (!member) return file_.fail("damaged: a holder that is no identity");
    s.holders.push_back(*member);
  }
}

expected<std::vector<digest>> put_ledger::claims_after(const put& p, const digest& after, std::size_t count) {
  sqlite_file::query q{file_, ledger_claims_after};
  q.number(1, p.id).blob(2, after.view()).number(3, count);
  return digests_of(q);
}

expected<std::vector<digest>> put_ledger::unreplicated(const identity& domain, std::size_t count,
                                                       std::uint64_t now_ms) {
  sqlite_file::query q{file_, ledger_unreplicated};
  q.blob(1, domain.wire()).number(2, now_ms).number(3, count);
  return digests_of(q);
}

expected<std::vector<put_ledger::shortfall>> put_ledger::finished(byte_view root) {
  const bytes first(1), last(digest{}.bytes.size(), std::byte{0xff});
  sqlite_file::query q{file_, ledger_finished};
  q.blob(1, root.empty() ? first : root).blob(2, root.empty() ? last : root);
  for (std::vector<shortfall> found;;) {
    HANSE_TRY(const auto more, q.step());
    if (!more) return found;
    const auto domain = identity::decode_unchecked(q.blob_at(5));
    if (!domain) return file_.fail("damaged: a domain that is no identity");
    HANSE_TRY(found.emplace_back(), read_shortfall(q, *domain));
  }
}

// --- copies that have failed ---

expected<unit> put_ledger::note_fragments(const copy& c, std::uint64_t now_ms) {
  HANSE_CHECK(file_.begin());
  sqlite_file::query q{file_, ledger_note_fragments};
  return bind_copy(q, c).number(4, 1000 * now_ms).run();
}

expected<unit> put_ledger::revoke_fragments(const copy& c) {
  HANSE_CHECK(file_.begin());
  sqlite_file::query q{file_, ledger_revoke_fragments};
  return bind_copy(q, c).run();
}

expected<unit> put_ledger::note_refusal(const copy& c, std::uint64_t first_pause_ms, std::uint64_t now_ms) {
  HANSE_CHECK(file_.begin());
  sqlite_file::query q{file_, ledger_note_refusal};
  return bind_copy(q, c).number(4, first_pause_ms).number(5, now_ms).run();
}

/// A refusal from a time at which the clock was ahead does not count.
expected<unit> put_ledger::add_refusers_to(std::set<identity>& all, const put& p, std::uint64_t now_ms) {
  sqlite_file::query q{file_, ledger_refusers};
  for (q.blob(1, p.domain.wire()).number(2, p.id).number(3, now_ms);;) {
    HANSE_TRY(const auto more, q.step());
    if (!more) return ok();
    const auto member = identity::decode_unchecked(q.blob_at(0));
    if (!member) return file_.fail("damaged: a refuser that is no identity");
    all.insert(*member);
  }
}

expected<unit> put_ledger::forget_refusals(const identity& domain) {
  HANSE_CHECK(file_.begin());
  return sqlite_file::query(file_, ledger_forget_refusals).blob(1, domain.wire()).run();
}

} // namespace hanse
