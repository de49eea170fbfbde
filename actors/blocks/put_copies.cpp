// See internal/put_copies.hpp.
#include "hanse/actors/blocks/internal/put_copies.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

// A key of `puts_table` is the name of the root block and the domain. Its value is
// `[root, domain, end of the lease, wanted replicas, [holder, …]]`.
//
// A put that has a holder also has pages in `put_blocks_table`. The key of a page is that of the put and the first name
// on the page. Its value has the names of up to `names_on_page` blocks, one after the other.

namespace hanse {

namespace {

constexpr std::size_t names_on_page = 4096;

constexpr auto put_copy_fields = [](auto& p, const auto& f) {
  f(p.root, p.of.domain, p.until, p.wanted, internal::list_of(p.holders, codec_tokens_max));
};

std::string key_of_copy(const put_ledger::shortfall& p) {
  return std::string{as_text(p.root.view())}.append(as_text(p.of.domain.wire()));
}

/// Returns a key that is above all pages that begin with `prefix`.
bytes end_of_pages(byte_view prefix) {
  auto end = to_bytes(prefix);
  end.resize((2 * digest::size_bytes) + identity::size_bytes + 1, std::byte{0xff});
  return end;
}

expected<std::map<std::string, std::string>> pages_of(put_ledger& ledger, const put_ledger::shortfall& p) {
  std::map<std::string, std::string> pages;
  for (digest after;;) {
    HANSE_TRY(const auto names, ledger.claims_after(p.of, after, names_on_page));
    if (names.empty()) return pages;
    auto& page = pages[key_of_copy(p).append(as_text(names.front().view()))];
    for (const auto& name : names) page += as_text(name.view());
    after = names.back();
  }
}

expected<unit> restore_put(record_store& db, put_ledger& ledger, byte_view key, const put_ledger::shortfall& p) {
  HANSE_TRY(const auto begun, ledger.begin(p.of.domain, p.until));
  HANSE_TRY(const auto pages, db.scan(put_blocks_table, key, end_of_pages(key), SIZE_MAX));
  for (const auto& page : pages)
    for (byte_view rest = page.value; rest.size() >= digest::size_bytes; rest = rest.subspan(digest::size_bytes)) {
      digest name;
      std::ranges::copy(rest.first(digest::size_bytes), name.bytes.begin());
      HANSE_CHECK(ledger.claim(begun, name));
    }
  HANSE_CHECK(ledger.finish(begun, p.root));
  HANSE_CHECK(ledger.want_replicas(p.of.domain, p.root, p.wanted));
  for (const auto& holder : p.holders) HANSE_CHECK(ledger.add_holder(p.of.domain, p.root, holder));
  return ok();
}

} // namespace

/// The pages may be large, and are written only when their put changes. So their keys are enough.
expected<put_copies> put_copies::open(record_store& db) {
  HANSE_TRY(const auto puts, db.scan(puts_table, {}, end_of_pages({}), SIZE_MAX));
  HANSE_TRY(const auto pages, db.scan_keys(put_blocks_table, {}, end_of_pages({}), SIZE_MAX));
  return put_copies{{puts_table, puts}, {put_blocks_table, pages}};
}

expected<std::vector<record>> put_copies::changes(put_ledger* ledger, byte_view root) {
  HANSE_TRY(const auto all, ledger ? ledger->finished(root) : std::vector<put_ledger::shortfall>{});
  std::map<std::string, std::string> present;
  std::map<std::string, const put_ledger::shortfall*, std::less<>> replicated;
  for (const auto& p : all) {
    put_copy_fields(
        p, [&](const auto&... fields) { present[key_of_copy(p)] = as_text(internal::encode_array(fields...)); });
    if (!p.holders.empty()) replicated[key_of_copy(p)] = &p;
  }
  const auto changed = puts_.changes(as_text(root), present);
  auto records = changed;
  for (const auto& r : changed) {
    std::map<std::string, std::string> pages;
    if (const auto p = replicated.find(as_text(r.key)); ledger != nullptr && p != replicated.end()) {
      HANSE_TRY(pages, pages_of(*ledger, *p->second));
    }
    records.append_range(blocks_.changes(as_text(r.key), pages));
  }
  return records;
}

expected<std::vector<digest>> restore_puts(record_store& db, const std::filesystem::path& file, time_ms now) {
  HANSE_TRY(const auto copies, db.load(puts_table));
  std::vector<digest> lost;
  if (copies.empty()) return lost;
  HANSE_TRY(auto ledger, put_ledger::open(file));
  for (const auto& r : copies) {
    put_ledger::shortfall p;
    msgpack_reader in{r.value};
    put_copy_fields(p, [&in](auto&&... fields) { internal::read_array(in, fields...); });
    HANSE_CHECK(in.finish());
    HANSE_TRY(const auto known, ledger.find(p.of.domain, p.root));
    if (known || p.until <= now) continue;
    if (p.holders.empty())
      lost.push_back(p.root);
    else
      HANSE_CHECK(restore_put(db, ledger, r.key, p));
  }
  HANSE_CHECK(ledger.commit());
  return lost;
}

} // namespace hanse
