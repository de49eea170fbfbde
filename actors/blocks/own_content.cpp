// The ledger and the store are two files. They are committed in an order in which a crash between them may keep a block
// too long, but never loses one.
#include "hanse/actors/blocks/internal/own_content.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr time_ms ledger_grace_ms =
    24ULL * 3600 * 1000; // how long a record outlives its leases, in case the clock is ahead
constexpr std::size_t downloads_dropped_at_once = 64;
/// The first pauses after a refusal. Free space rarely appears by itself, but a member soon hears of a new permission.
constexpr time_ms pause_when_full_ms = 3'600'000, pause_after_refusal_ms = 5'000;

bool is_in(const std::vector<identity>& domains, const block_lease& lease) {
  return std::ranges::find(domains, lease.holder.domain) != domains.end();
}

} // namespace

expected<unit> own_content::open() {
  if (ledger_) return ok();
  HANSE_TRY(ledger_, put_ledger::open(file_.empty() ? ":memory:" : file_));
  return ok();
}

expected<unit> own_content::recover(time_ms now) {
  if (file_.empty()) return ok();
  HANSE_CHECK(sqlite_file::check_not_lost(file_));
  if (std::error_code ignored; !std::filesystem::exists(file_, ignored)) return ok();
  HANSE_CHECK(open());
  HANSE_TRY(const auto interrupted, ledger_->unfinished());
  for (const auto& p : interrupted) HANSE_CHECK(abandon(p, now));
  return ok();
}

expected<unit> own_content::keep_copies(put_copies copies, std::function<void(std::vector<record>)> write) {
  listed_ = std::move(copies);
  write_list_ = std::move(write);
  return commit_and_list({});
}

expected<unit> own_content::commit_and_list(byte_view root) {
  HANSE_CHECK(commit());
  if (!listed_) return ok();
  HANSE_TRY(auto changes, listed_->changes(ledger_ ? &*ledger_ : nullptr, root));
  if (!changes.empty()) write_list_(std::move(changes));
  return ok();
}

expected<std::vector<put_ledger::shortfall>> own_content::absent_puts(time_ms now) {
  std::vector<put_ledger::shortfall> absent;
  HANSE_TRY(auto all, ledger_ ? ledger_->finished({}) : absent);
  for (auto& p : all) {
    if (p.holders.empty() || p.until <= now) continue;
    HANSE_TRY(const auto leased, leased_until(p.of.domain, p.root));
    if (leased < p.until) absent.push_back(std::move(p));
  }
  return absent;
}

expected<unit> own_content::lease_claimed(const identity& domain, const digest& block, time_ms now) {
  HANSE_CHECK(open());
  HANSE_TRY(const auto claimed, ledger_->claimed_until(domain, block));
  if (claimed > now) HANSE_CHECK(store_.extend(domain, block, claimed, now));
  return ok();
}

expected<own_content::put> own_content::begin(const identity& domain, time_ms until, time_ms now) {
  HANSE_CHECK(open());
  const auto passed = store_.expiry_time(now);
  HANSE_CHECK(ledger_->forget_until(passed - std::min(passed, ledger_grace_ms)));
  return ledger_->begin(domain, until);
}

/// The end of this node's own lease on a block; 0 if it has none.
expected<time_ms> own_content::leased_until(const identity& domain, const digest& block) {
  HANSE_TRY(const auto leases, store_.leases_of(block));
  const auto own = std::ranges::find(leases, lease_holder{domain}, &block_lease::holder);
  return own == leases.end() ? time_ms{0} : own->until;
}

/// A lease that lasts longer than all claims has a reason that the ledger does not know, so it gets a claim of its own.
expected<unit> own_content::claim_earlier_lease(const identity& domain, const digest& block) {
  HANSE_TRY(const auto leased, leased_until(domain, block));
  if (leased == 0) return ok();
  HANSE_TRY(const auto claimed, ledger_->claimed_until(domain, block));
  return claimed >= leased ? ok() : ledger_->claim_unrecorded(domain, block, leased);
}

expected<unit> own_content::claim(const put& p, const digest& block) {
  HANSE_CHECK(claim_earlier_lease(p.domain, block));
  return ledger_->claim(p, block);
}

expected<unit> own_content::claim_unrecorded(const identity& domain, const digest& block, time_ms until) {
  HANSE_CHECK(open());
  HANSE_CHECK(claim_earlier_lease(domain, block));
  return ledger_->claim_unrecorded(domain, block, until);
}

expected<unit> own_content::finish(const put& p, const digest& root) {
  HANSE_CHECK(store_.commit());
  HANSE_CHECK(ledger_->finish(p, root));
  return commit_and_list(root.view());
}

expected<unit> own_content::finish_unlisted(const put& p) {
  HANSE_CHECK(store_.commit());
  HANSE_CHECK(ledger_->unlist(p));
  return ledger_->commit();
}

/// Cuts this node's lease on a block to its longest claim. Returns true if that has ended the lease.
expected<bool> own_content::shorten_lease(const identity& domain, const digest& block, time_ms now) {
  HANSE_TRY(const auto leased, leased_until(domain, block));
  HANSE_TRY(const auto claimed, ledger_->claimed_until(domain, block));
  if (leased <= claimed) return false;
  const bool has_ended = claimed <= store_.expiry_time(now);
  HANSE_CHECK(has_ended ? store_.release(domain, block) : table_.lease({block, domain, claimed}));
  return has_ended;
}

expected<std::uint64_t> own_content::abandon(const put& p, time_ms now) {
  for (std::uint64_t released = 0;;) {
    HANSE_TRY(const auto blocks, ledger_->take_claims(p));
    for (const auto& block : blocks) {
      HANSE_TRY(const auto is_released, shorten_lease(p.domain, block, now));
      released += is_released ? 1 : 0;
    }
    HANSE_CHECK(store_.commit());
    HANSE_CHECK(ledger_->commit());
    if (blocks.empty()) return released;
  }
}

/// Visits the blocks of content, as far as its inner blocks are here.
expected<unit> own_content::walk(const eris_capability& content,
                                 const std::function<expected<unit>(const digest&)>& visit) {
  for (eris_walk tree{content}; tree.current();) {
    const auto name = tree.current()->pair.reference;
    HANSE_TRY(const auto inner, tree.current()->level > 0 ? store_.get(name) : std::optional<bytes>{});
    if (inner)
      HANSE_CHECK(tree.enter(*inner, block_check::trusted));
    else
      tree.next();
    HANSE_CHECK(visit(name));
  }
  return ok();
}

/// A holder without a lease on the root block has its leases for other content, so they stay.
expected<std::uint64_t> own_content::release_unrecorded(const std::vector<identity>& domains,
                                                        const eris_capability& content, time_ms now) {
  std::vector<block_lease> root_leases; // of the present part
  const auto is_for_content = [&](const block_lease& lease) {
    return is_in(domains, lease) && std::ranges::any_of(root_leases, [&](const block_lease& root) {
             return is_in(domains, root) && root.holder.member == lease.holder.member;
           });
  };
  std::uint64_t released = 0;
  HANSE_TRY(const auto walked, ledger_->begin(domains.front(), 0)); // only for the list of removed blocks
  const auto release = [&](const digest& name) -> expected<unit> {
    HANSE_CHECK(ledger_->claim(walked, name));
    HANSE_TRY(const auto leases, store_.leases_of(name));
    bool has_ended = false;
    for (const auto& lease : leases) {
      if (!is_for_content(lease)) continue;
      if (lease.holder.member) {
        HANSE_CHECK(store_.release(lease.holder, name));
        has_ended = true;
        continue;
      }
      HANSE_CHECK(ledger_->drop_unrecorded(lease.holder.domain, name));
      HANSE_TRY(const auto is_released, shorten_lease(lease.holder.domain, name, now));
      has_ended |= is_released;
    }
    released += has_ended ? 1 : 0;
    return ok();
  };
  const auto done = visit_parts(content, [&](const eris_capability& part) -> expected<unit> {
    HANSE_TRY(root_leases, store_.leases_of(part.root.reference));
    return walk(part, release);
  });
  HANSE_CHECK(ledger_->note_removal(walked, domains.front(), now));
  for (bool has_claims = true; has_claims;) {
    HANSE_TRY(const auto blocks, ledger_->take_claims(walked));
    has_claims = !blocks.empty();
  }
  HANSE_CHECK(done);
  HANSE_CHECK(store_.commit());
  return released;
}

expected<std::uint64_t> own_content::remove(const std::vector<identity>& domains, const eris_capability& content,
                                            bool force, time_ms now) {
  HANSE_CHECK(open());
  HANSE_TRY(auto released, force ? release_unrecorded(domains, content, now) : std::uint64_t{0});
  bool is_known = force;
  for (const auto& domain : domains) {
    HANSE_TRY(const auto recorded, ledger_->withdraw(domain, content.root.reference));
    if (recorded) HANSE_CHECK(ledger_->note_removal(*recorded, domains.front(), now));
    HANSE_CHECK(commit_and_list(content.root.reference.view()));
    HANSE_TRY(const auto more, recorded ? abandon(*recorded, now) : std::uint64_t{0});
    released += more;
    is_known |= recorded.has_value();
  }
  if (!is_known) return error{errc::not_found, "this node has no record of a put of that content"};
  return released;
}

/// Returns the entries of a directory whose manifest is here. Any other content has none.
expected<std::vector<manifest_entry>> own_content::entries_of(const eris_capability& content) {
  bytes wire;
  const auto append = [&wire](byte_view part) { wire.insert(wire.end(), part.begin(), part.end()); };
  for (eris_decoder decoder{content}; !decoder.done();) {
    const auto name = *decoder.next();
    HANSE_TRY(const auto block, store_.get(name));
    if (!block || !decoder.provide(name, *block, append, block_check::trusted)) return std::vector<manifest_entry>{};
    if (wire.size() > manifest_size_max || (!wire.empty() && !begins_like_manifest(wire)))
      return std::vector<manifest_entry>{};
  }
  auto manifest = decode_manifest(wire);
  return manifest ? std::move(manifest->entries) : std::vector<manifest_entry>{};
}

/// Visits content and all that its manifests list, each manifest after it was read. It visits equal entries once,
/// because a few manifests can list millions of copies.
expected<unit> own_content::visit_parts(const eris_capability& root,
                                        const std::function<expected<unit>(const eris_capability&)>& visit) {
  std::set<std::pair<digest, manifest_kind>> seen;
  for (std::vector directories{root}; !directories.empty();) {
    HANSE_TRY(const auto entries, entries_of(directories.back()));
    HANSE_CHECK(visit(directories.back()));
    directories.pop_back();
    for (const auto& e : entries) {
      if (!seen.emplace(e.content.root.reference, e.kind).second) continue;
      if (e.kind == manifest_kind::directory)
        directories.push_back(e.content);
      else
        HANSE_CHECK(visit(e.content));
    }
  }
  return ok();
}

expected<unit> own_content::claim_tree(const put& p, const eris_capability& root, time_ms now) {
  const auto claim_block = [&](const digest& name) -> expected<unit> {
    HANSE_CHECK(ledger_->claim(p, name));
    HANSE_CHECK(store_.extend(p.domain, name, lease_forever, now));
    return ok();
  };
  return visit_parts(root, [&](const eris_capability& part) { return walk(part, claim_block); });
}

expected<std::optional<own_content::put>> own_content::put_of_folder(const identity& domain,
                                                                     const eris_capability& content) {
  HANSE_TRY(const auto entries, entries_of(content));
  return entries.empty() || !ledger_ ? std::optional<put>{} : ledger_->find(domain, content.root.reference);
}

expected<unit> own_content::keep(const identity& domain, const eris_capability& content, time_ms now) {
  HANSE_TRY(const auto p, begin(domain, lease_forever, now));
  const auto kept = claim_tree(p, content, now);
  if (kept) return finish(p, content.root.reference);
  HANSE_CHECK(abandon(p, now));
  return kept.error();
}

expected<unit> own_content::erase(const identity& domain, time_ms now) {
  if (ledger_) HANSE_CHECK(ledger_->forget_domain(domain));
  HANSE_CHECK(commit_and_list({}));
  return store_.drop(domain, now);
}

expected<bool> own_content::drop_download(const block_lease& lease, time_ms until, time_ms now) {
  if (lease.holder.member || lease.until > until) return false;
  HANSE_TRY(const auto claimed, ledger_ ? ledger_->claimed_until(lease.holder.domain, lease.block) : std::uint64_t{0});
  if (claimed > store_.expiry_time(now)) return false;
  HANSE_CHECK(store_.release(lease.holder, lease.block));
  return true;
}

/// Leases of puts and of other domains may come first, so it looks further until it has found some.
expected<unit> own_content::drop_downloads(const identity& domain, time_ms until, time_ms now) {
  std::size_t dropped = 0;
  for (auto count = downloads_dropped_at_once;; count *= 4) {
    HANSE_TRY(const auto leases, table_.leases_until(until, count));
    for (const auto& lease : leases) {
      HANSE_TRY(const auto is_dropped, lease.holder.domain == domain ? drop_download(lease, until, now) : false);
      dropped += is_dropped ? 1 : 0;
      if (dropped == downloads_dropped_at_once) return ok();
    }
    if (leases.size() < count) return ok();
  }
}

expected<put_ledger::removed_blocks> own_content::removed_after(const identity& domain, const identity& member,
                                                                std::uint64_t number, std::size_t count) {
  return ledger_ ? ledger_->removed_after(domain, member, number, count) : put_ledger::removed_blocks{};
}

expected<std::uint64_t> own_content::heard_of(const identity& domain, const identity& member) {
  return ledger_ ? ledger_->heard_of(domain, member) : std::uint64_t{0};
}

expected<unit> own_content::follow_removal(const std::vector<identity>& domains, const identity& member,
                                           const put_ledger::removed_blocks& removed, time_ms until, time_ms now) {
  for (const auto& name : removed.names) {
    HANSE_TRY(const auto leases, store_.leases_of(name));
    for (const auto& lease : leases) {
      if (!is_in(domains, lease)) continue;
      if (lease.holder.member == member) HANSE_CHECK(store_.release(lease.holder, name));
      HANSE_CHECK(drop_download(lease, until, now));
    }
  }
  HANSE_CHECK(open());
  HANSE_CHECK(ledger_->commit());
  HANSE_CHECK(store_.commit());
  HANSE_CHECK(ledger_->note_heard(domains.front(), member, removed.last));
  return ledger_->commit();
}

expected<unit> own_content::want_replicas(const identity& domain, const digest& root, std::uint32_t count) {
  HANSE_CHECK(open());
  HANSE_CHECK(ledger_->want_replicas(domain, root, count));
  return ledger_->commit();
}

expected<unit> own_content::add_holders(const identity& domain, const digest& root,
                                        const std::vector<identity>& members) {
  HANSE_CHECK(open());
  for (const auto& member : members) HANSE_CHECK(ledger_->add_holder(domain, root, member));
  return commit_and_list(root.view());
}

expected<unit> own_content::drop_holder(const std::vector<identity>& domains, const identity& member,
                                        const std::vector<digest>& roots) {
  HANSE_CHECK(open());
  for (const auto& domain : domains) {
    if (roots.empty()) HANSE_CHECK(ledger_->drop_holder(domain, member, std::nullopt));
    for (const auto& root : roots) HANSE_CHECK(ledger_->drop_holder(domain, member, root));
  }
  for (const auto& root : roots) HANSE_CHECK(commit_and_list(root.view()));
  return roots.empty() ? commit_and_list({}) : ok();
}

expected<std::set<identity>> own_content::holders(const std::vector<identity>& domains) {
  std::set<identity> all;
  for (const auto& domain : domains)
    if (ledger_) HANSE_CHECK(ledger_->add_holders_to(all, domain));
  return all;
}

expected<std::vector<digest>> own_content::held_by(const identity& member, const digest& after, std::size_t count) {
  HANSE_CHECK(open());
  return ledger_->held_by(member, after, count);
}

expected<std::optional<put_ledger::shortfall>> own_content::next_shortfall(const identity& domain, const digest& after,
                                                                           bool with_defaults, time_ms now) {
  HANSE_CHECK(open());
  return ledger_->next_shortfall(domain, after, with_defaults, now);
}

expected<std::vector<digest>> own_content::claims_after(const put& p, const digest& after, std::size_t count) {
  HANSE_CHECK(open());
  return ledger_->claims_after(p, after, count);
}

expected<std::vector<digest>> own_content::unreplicated(const identity& domain, std::size_t count, time_ms now,
                                                        const std::function<bool(const identity&)>& is_member) {
  if (!ledger_) return std::vector<digest>{};
  const auto is_put_elsewhere = [&](const block_lease& lease) {
    return lease.holder.domain == domain && lease.holder.member && lease.until == lease_forever &&
           is_member(lease.holder.member);
  };
  for (auto asked = count;; asked *= 4) {
    HANSE_TRY(const auto roots, ledger_->unreplicated(domain, asked, now));
    std::vector<digest> found;
    for (const auto& root : roots) {
      HANSE_TRY(const auto leases, store_.leases_of(root));
      if (std::ranges::none_of(leases, is_put_elsewhere)) found.push_back(root);
      if (found.size() == count) return found;
    }
    if (roots.size() < asked) return found;
  }
}

expected<unit> own_content::begin_copy(const put_ledger::copy& c) {
  HANSE_CHECK(open());
  return ledger_->revoke_fragments(c);
}

expected<unit> own_content::note_failed_copy(const put_ledger::copy& c, bool has_left_blocks, errc refusal,
                                             time_ms now) {
  HANSE_CHECK(open());
  if (has_left_blocks) HANSE_CHECK(ledger_->note_fragments(c, now));
  const auto pause_ms = refusal == errc::table_full ? pause_when_full_ms : pause_after_refusal_ms;
  if (refusal != errc::none) HANSE_CHECK(ledger_->note_refusal(c, pause_ms, now));
  return ledger_->commit();
}

expected<unit> own_content::add_refusers_to(std::set<identity>& all, const put& p, time_ms now) {
  return ledger_ ? ledger_->add_refusers_to(all, p, now) : ok();
}

expected<unit> own_content::forget_refusals(const std::vector<identity>& domains) {
  for (const auto& domain : domains)
    if (ledger_) HANSE_CHECK(ledger_->forget_refusals(domain));
  return commit();
}

} // namespace hanse
