// Fetches the blocks of the puts that a node has recovered from its mirror. See block_shell.hpp.
//
// The root block comes last. So a put is whole when its root has a lease, and a restart goes on with the others.
#include "hanse/actors/blocks/block_shell.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr std::size_t returning_blocks_max = 192; // under way; more would leave less room for the gets of programs

} // namespace

/// Called whenever the node checks its replicas, so a put that has failed gets another try.
void block_shell::begin_returns(const identity& domain, entry& e) {
  if (disk_->absent_puts.empty()) return;
  const auto lineage = lineage_of(domain);
  const auto here = std::ranges::partition(disk_->absent_puts, [&lineage](const put_ledger::shortfall& p) {
    return !std::ranges::contains(lineage, p.of.domain);
  });
  e.returns.puts.insert(e.returns.puts.begin(), here.begin(), here.end());
  disk_->absent_puts.erase(here.begin(), here.end());
  go_on(domain, {});
}

void block_shell::go_on_returning(const identity& domain, entry& e, block_effects& out) {
  auto& r = e.returns;
  while (r.asked.empty() && !r.puts.empty()) {
    if (r.has_asked_root || r.failure != errc::none) {
      end_return(domain, e);
      continue;
    }
    const auto& p = r.puts.back();
    auto names = checked(disk_->own->claims_after(p.of, r.after, returning_blocks_max));
    if (!names) return;
    r.has_asked_root = names->empty();
    if (r.has_asked_root && r.after == digest{}) continue; // the put was removed meanwhile
    if (r.has_asked_root) {
      names->push_back(p.root);
    } else {
      r.after = names->back();
      std::erase(*names, p.root);
    }
    if (const auto wanted = e.machine->want(*names, p.holders, now(), out))
      r.asked.insert(names->begin(), names->end());
    else
      r.failure = wanted.error();
  }
}

void block_shell::end_return(const identity& domain, entry& e) {
  auto& r = e.returns;
  auto p = std::move(r.puts.back());
  r.puts.pop_back();
  const auto root = to_hex(p.root.view());
  if (r.failure == errc::none) {
    core_->services->log(log_level::info, "put_returned", {{"root", root}});
    store().await_commit(now());
    repair_soon(domain, e);
  } else {
    core_->services->log(log_level::warning, "put_not_returned", {{"root", root}, {"reason", to_string(r.failure)}});
    disk_->absent_puts.push_back(std::move(p));
  }
  r = {std::move(r.puts)};
}

/// `why` is none if the block has arrived.
void block_shell::take_returned(entry& e, const digest& name, const error& why) {
  auto& r = e.returns;
  if (r.asked.erase(name) == 0) return;
  const auto kept = why == errc::none ? checked(disk_->own->lease_claimed(r.puts.back().of.domain, name, now())) : why;
  if (!kept) r.failure = kept.error();
}

} // namespace hanse
