#include "hanse/domains/storage/block_store.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::size_t lost_max = 1024; // per domain; the next pass of the scrub finds the rest again

// Each block counts as at least this many bytes against the quota: the smaller block size of ERIS. Names, leases and
// indices take 160 bytes on disk for a block of any size.
constexpr std::uint64_t least_bytes_per_block = 1024;

} // namespace

block_store::block_store(block_table& table, const block_store_config& config) : table_(&table), config_(config) {
  if (config.scrub_start != digest{}) scrub_cursor_ = config.scrub_start;
}

expected<block_store> block_store::open(block_table& table, const block_store_config& config) {
  block_store store{table, config};
  HANSE_TRY(store.held_, table.usage());
  for (const auto& [holder, held] : store.held_) {
    auto& usage = store.stats_.usage[holder.domain];
    usage.blocks += held.blocks;
    usage.bytes += held.bytes;
  }
  return store;
}

std::uint64_t block_store::quota_of(const identity& domain) const {
  const auto own = quotas_.find(domain);
  return own == quotas_.end() ? config_.quota_bytes : own->second;
}

expected<unit> block_store::check_room(const lease_holder& holder, std::size_t size) const {
  const auto used = [](const auto& by, const auto& whom) {
    const auto found = by.find(whom);
    return found == by.end() ? domain_usage{} : found->second;
  };
  const auto fits = [size](const domain_usage& u, std::uint64_t limit) {
    return std::max(u.bytes + size, (u.blocks + 1) * least_bytes_per_block) <= limit;
  };
  const auto quota = quota_of(holder.domain);
  const auto all = used(stats_.usage, holder.domain);
  if (!fits(all, quota)) return error{errc::table_full, "the domain's quota"};
  if (holder.member.is_none()) return ok();
  const auto own = used(held_, lease_holder{holder.domain});
  const auto for_others = quota / 4 * 3;
  const auto others = members_.find(holder.domain);
  const auto share = for_others / std::max<std::uint64_t>(others == members_.end() ? 1 : others->second, 1);
  if (!fits(used(held_, holder), share) || !fits({all.blocks - own.blocks, all.bytes - own.bytes}, for_others))
    return error{errc::table_full, "the member's share of the domain's quota"};
  return ok();
}

expected<unit> block_store::ask_for_room(const identity& domain, std::size_t size, time_ms now) {
  if (!make_room) return ok();
  auto room = check_room(domain, size);
  if (room) room = check_disk(size);
  if (room) unchecked_bytes_ += size; // nothing is written yet
  return room.code() == errc::table_full ? make_room(domain, now) : room;
}

expected<unit> block_store::check_disk(std::size_t size) {
  constexpr std::uint64_t between_looks = 1 << 20; // others may fill the disk meanwhile
  if (unchecked_bytes_ < size) {
    HANSE_TRY(const auto free, table_->free_bytes());
    if (free < config_.reserve_bytes + written_bytes_ + between_looks)
      return error{errc::table_full, "the disk is full: content must leave " +
                                         std::to_string(config_.reserve_bytes >> 20) +
                                         " MiB for the node's other data; free space on it, or remove content"};
    unchecked_bytes_ = between_looks;
  }
  unchecked_bytes_ -= size;
  return ok();
}

void block_store::wrote(std::size_t bytes) noexcept {
  dirty_ = true;
  written_bytes_ += bytes;
}

/// Sets the lease of a block, before the block itself is written. So the quota can refuse the block in time.
expected<time_ms> block_store::hold(const lease_holder& holder, const digest& name, std::size_t size, bool is_here,
                                    time_ms until, time_ms now) {
  if (until <= now) return error{errc::expired, "a lease that has ended"};
  if (until != lease_forever) until = std::min(until, now + config_.lease_max_ms);
  std::vector<block_lease> leases;
  if (is_here) {
    HANSE_TRY(leases, table_->leases_of(name)); // a new block has no leases
  }
  const auto own = std::ranges::find(leases, holder, &block_lease::holder);
  if (own != leases.end()) {
    if (own->until >= until) return own->until;
  } else {
    if (!stats_.usage.contains(holder.domain) && stats_.usage.size() >= config_.domains_max)
      return error{errc::table_full, "domains with blocks here"};
    HANSE_CHECK(check_room(holder, size));
    for (auto* usage : {&stats_.usage[holder.domain], &held_[holder]}) {
      ++usage->blocks;
      usage->bytes += size;
    }
  }
  HANSE_CHECK(table_->lease({name, holder, until}));
  wrote(0);
  return until;
}

expected<time_ms> block_store::put(const lease_holder& holder, const digest& name, byte_view data, time_ms until,
                                   time_ms now, block_check check) {
  const auto keep = [&]() -> expected<time_ms> {
    if (data.size() > stored_block_size_max) return error{errc::too_long, "block"};
    if (check == block_check::hash && blake2b_256(data) != name) return error{errc::bad_checksum, "block"};
    HANSE_CHECK(ask_for_room(holder.domain, data.size(), now)); // first, because it may remove this very block
    HANSE_TRY(const auto found, table_->find(name));
    if (!found) HANSE_CHECK(check_disk(data.size()));
    HANSE_TRY(const auto end, hold(holder, name, data.size(), found.has_value(), until, now));
    if (found && !found->bad) {
      ++stats_.known;
      return end;
    }
    HANSE_CHECK(table_->put(name, data));
    found_again(name);
    wrote(data.size());
    return end;
  };
  auto end = keep();
  ++(end ? stats_.puts : stats_.refused);
  return end;
}

expected<time_ms> block_store::extend(const lease_holder& holder, const digest& name, time_ms until, time_ms now) {
  HANSE_TRY(const auto found, table_->find(name));
  if (!found || found->bad) return error{errc::not_found, "block"};
  return hold(holder, name, found->size, true, until, now);
}

expected<unit> block_store::release(const lease_holder& holder, const digest& name) {
  HANSE_TRY(const auto leases, table_->leases_of(name));
  const auto own = std::ranges::find(leases, holder, &block_lease::holder);
  if (own == leases.end()) return error{errc::not_found, "lease"};
  return end_lease(*own);
}

expected<unit> block_store::drop(const lease_holder& holder, time_ms now) {
  HANSE_CHECK(table_->end_leases(holder, 0));
  wrote(0);
  gc_at_ = now;
  return ok();
}

domain_usage block_store::usage_of(const lease_holder& holder) const {
  const auto held = held_.find(holder);
  return held == held_.end() ? domain_usage{} : held->second;
}

std::vector<identity> block_store::holders(const identity& domain) const {
  std::vector<identity> out;
  for (auto h = held_.upper_bound(lease_holder{domain}); h != held_.end() && h->first.domain == domain; ++h)
    out.push_back(h->first.member);
  return out;
}

expected<unit> block_store::end_lease(const block_lease& l) {
  HANSE_TRY(const auto found, table_->find(l.block));
  HANSE_CHECK(table_->release(l.block, l.holder));
  wrote(0);
  if (const auto lost = lost_.find(l.holder.domain); lost != lost_.end()) lost->second.erase(l.block);
  if (!found) return ok();
  const auto give_back = [&](auto& by, const auto& whom) {
    auto& usage = by[whom];
    --usage.blocks;
    usage.bytes -= found->size;
    if (usage.blocks == 0) by.erase(whom);
  };
  give_back(stats_.usage, l.holder.domain);
  give_back(held_, l.holder);
  HANSE_TRY(const auto others, table_->leases_of(l.block));
  if (!others.empty()) return ok();
  ++stats_.removed;
  return table_->remove(l.block);
}

/// Notes a damaged block for every domain that holds a lease on it.
expected<unit> block_store::miss(const digest& name) {
  HANSE_TRY(const auto leases, table_->leases_of(name));
  for (const auto& l : leases)
    if (auto& lost = lost_[l.holder.domain]; lost.size() < lost_max) lost.insert(name);
  return ok();
}

void block_store::found_again(const digest& name) {
  for (auto& [domain, lost] : lost_) lost.erase(name);
}

expected<unit> block_store::quarantine(const digest& name) {
  ++stats_.corrupt;
  HANSE_CHECK(miss(name));
  HANSE_CHECK(table_->mark_bad(name));
  wrote(0);
  return ok();
}

expected<std::optional<bytes>> block_store::get(const digest& name) {
  ++stats_.gets;
  HANSE_TRY(auto data, table_->get(name));
  if (data && blake2b_256(*data) == name) return data;
  HANSE_TRY(const auto found, table_->find(name)); // only now, because most blocks are good
  if (found && !found->bad) HANSE_CHECK(quarantine(name));
  return std::optional<bytes>{};
}

expected<bool> block_store::has(const digest& name) {
  HANSE_TRY(const auto found, table_->find(name));
  return found && !found->bad;
}

expected<std::size_t> block_store::size_of(const digest& name) {
  HANSE_TRY(const auto found, table_->find(name));
  return std::size_t{found ? found->size : 0};
}

void block_store::await_commit(time_ms now) {
  if (awaited_++ == 0) awaited_since_ = now;
}

bool block_store::commit_due(time_ms now) const noexcept {
  return written_bytes_ >= config_.commit_bytes_max || awaited_ >= config_.commit_items_max ||
         (awaited_ > 0 && now >= awaited_since_ + config_.commit_ms);
}

expected<unit> block_store::commit() {
  HANSE_CHECK(table_->commit()); // even if nothing was written, since this tells whether the table has failed
  if (dirty_) ++stats_.commits;
  ++batch_;
  dirty_ = false;
  written_bytes_ = awaited_ = 0;
  return ok();
}

expected<bool> block_store::scrub(std::size_t count) {
  HANSE_TRY(const auto blocks, table_->blocks_after(scrub_cursor_, count));
  for (const auto& b : blocks) {
    scrub_cursor_ = b.name;
    scrub_has_read_ = true;
    if (b.bad) {
      HANSE_CHECK(miss(b.name)); // still wanted, so every pass reports it again
      continue;
    }
    ++stats_.scrubbed;
    HANSE_TRY(const auto data, table_->get(b.name));
    if (!data || blake2b_256(*data) != b.name) HANSE_CHECK(quarantine(b.name));
  }
  if (blocks.size() == count) return false;
  scrub_cursor_.reset();
  if (std::exchange(scrub_has_read_, false)) ++stats_.scrub_passes;
  return true;
}

time_ms block_store::expiry_time(time_ms now) const {
  return now - std::min(now, clock_lead_ms ? clock_lead_ms() : 0);
}

expected<std::size_t> block_store::end_some_leases(time_ms now) {
  const auto passed = expiry_time(now);
  const auto before = passed - std::min(passed, config_.lease_grace_ms);
  HANSE_TRY(const auto ended, table_->leases_until(before, config_.gc_step_max));
  for (const auto& l : ended) HANSE_CHECK(end_lease(l));
  stats_.expired += ended.size();
  return ended.size();
}

expected<std::uint64_t> block_store::collect(time_ms now) {
  std::uint64_t all = 0;
  for (std::size_t ended = config_.gc_step_max; ended == config_.gc_step_max; all += ended) {
    HANSE_TRY(ended, end_some_leases(now));
    HANSE_CHECK(commit());
  }
  return all;
}

expected<unit> block_store::tick(time_ms now) {
  if (now >= gc_at_) {
    HANSE_TRY(const auto ended, end_some_leases(now));
    gc_at_ = now + (ended == config_.gc_step_max ? 0 : config_.gc_every_ms);
    if (ended != 0) await_commit(now);
  }
  if (now >= scrub_at_) {
    const auto corrupt = stats_.corrupt;
    if (scrub_began_ == 0) scrub_began_ = now;
    HANSE_TRY(const auto around, scrub(config_.scrub_step_max));
    if (corrupt != stats_.corrupt) await_commit(now);
    scrub_at_ = now + config_.scrub_every_ms;
    if (around) scrub_at_ = std::max(scrub_at_, std::exchange(scrub_began_, 0) + config_.scrub_pass_ms);
  }
  if (commit_due(now)) return commit();
  return ok();
}

std::optional<time_ms> block_store::next_timer() const {
  auto at = std::min(gc_at_, scrub_at_);
  if (awaited_ > 0) at = std::min(at, awaited_since_ + config_.commit_ms);
  return at;
}

std::vector<digest> block_store::take_lost(const identity& domain, std::size_t count) {
  std::vector<digest> result;
  const auto found = lost_.find(domain);
  if (found == lost_.end()) return result;
  auto& lost = found->second;
  while (result.size() < count && !lost.empty()) result.push_back(lost.extract(lost.begin()).value());
  if (lost.empty()) lost_.erase(found);
  return result;
}

} // namespace hanse
