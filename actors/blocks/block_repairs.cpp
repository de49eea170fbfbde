// Makes the default replica of a put, and keeps the number of replicas that a put has asked for. See block_shell.hpp.
//
// The ledger names the holders of each put. A holder counts until it leaves the domain, or says that it lacks the root
// block, which it has got last. A member that is only away still counts. Copies need no keys, because the ledger lists
// the blocks of a put. A member that has refused content gets none of that size for a pause, which the ledger keeps.
#include "hanse/actors/blocks/block_shell.hpp"
#include "hanse/domains/storage/block_message.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr time_ms repair_pause_ms = 5'000; ///< between two passes, each of which reads all requests for replicas
constexpr std::chrono::milliseconds repair_poll_pause{5};
constexpr std::size_t named_shortfalls_max = 8;

} // namespace

// --- who may get a replica ---

/// Lasting members come first. The default replica must outlive this node, so it goes to another member only if neither
/// this node nor any member lasts. A lasting node is in no hurry, and copies when it has a link.
std::vector<identity> block_shell::candidates_of(const identity& domain, bool is_default) {
  auto& e = entries_.at(domain);
  auto all = e.machine->candidates(now());
  const auto others = std::ranges::stable_partition(all, [&e](const identity& m) { return e.lasting.contains(m); });
  if (!is_default) return all;
  if (setup_->is_lasting || !e.lasting.empty()) all.erase(others.begin(), others.end());
  if (setup_->is_lasting)
    std::erase_if(all, [this](const identity& m) { return !core_->services->path_to(m).is_linked; });
  return all;
}

// --- who still has a replica ---

/// Names are hashes, so one page of them is a fair sample. The next request goes on after it.
void block_shell::ask_holder(const identity& domain, entry& e, const identity& member) {
  if (!negotiate({blocks_protocol()}, e.protocol.id)) return;
  auto& asked = e.repairs.asked[member];
  auto roots = checked(disk_->own->held_by(member, asked.after, block_names_max));
  if (roots && roots->empty() && std::exchange(asked.after, {}) != digest{})
    roots = checked(disk_->own->held_by(member, {}, block_names_max));
  if (!roots || roots->empty()) return static_cast<void>(e.repairs.asked.erase(member));
  asked.roots = *roots;
  send(domain, e.protocol.id, {member, encode(blocks_ask{*std::move(roots)})});
}

bool block_shell::take_presence(const identity& domain, entry& e, const identity& from, byte_view body) {
  const auto asked = e.repairs.asked.find(from);
  if (asked == e.repairs.asked.end() || asked->second.roots.empty() || is_blocks_answer(body)) return false;
  const auto message = decode_block_message(body);
  const auto* presence = message ? std::get_if<blocks_presence>(&*message) : nullptr;
  if (presence == nullptr) return false;
  auto named = presence->have;
  named.insert(named.end(), presence->missing.begin(), presence->missing.end());
  std::ranges::sort(named);
  if (named != asked->second.roots) return false;
  asked->second = {named.back()};
  if (presence->missing.empty()) return true;
  if (!checked(disk_->own->drop_holder(lineage_of(domain), from, presence->missing))) return true;
  if (named.size() == block_names_max) ask_holder(domain, e, from); // it has probably lost more
  repair_soon(domain, e);
  return true;
}

void block_shell::check_replicas(const std::function<bool(const identity&)>& is_asked) {
  for (auto& [domain, e] : entries_) {
    // Members leave a domain that has a successor, and still hold their replicas. The successor looks after them.
    if (failed_ || !e.machine || !e.knows_members || e.has_successor) continue;
    const auto holders = checked(disk_->own->holders(lineage_of(domain)));
    if (!holders) return;
    for (const auto& holder : *holders) {
      if (!e.members.contains(holder))
        static_cast<void>(checked(disk_->own->drop_holder(lineage_of(domain), holder, {})));
      else if (is_asked(holder))
        ask_holder(domain, e, holder);
    }
    std::erase_if(e.repairs.asked, [&members = e.members](const auto& a) { return !members.contains(a.first); });
    repair_soon(domain, e);
    begin_returns(domain, e);
  }
  send_posts();
}

// --- copying again ---

void block_shell::repair_soon(const identity& domain, entry& e) {
  auto& r = e.repairs;
  r.is_due = true;
  if (e.has_heir) r.found = {};
  if (r.pass || e.has_heir || !disk_->own->has_ledger()) return;
  r.pass = repair_state::one_pass{.lineage = lineage_of(domain), .after = {}, .refusers = {}, .found = {}};
  const auto wait_ms = r.next_pass_ms - std::min(r.next_pass_ms, now());
  self_->run_delayed(std::chrono::milliseconds{std::min(wait_ms, repair_pause_ms)},
                     [this, domain] { begin_pass(domain); });
}

void block_shell::begin_pass(const identity& domain) {
  const auto found = entries_.find(domain);
  if (found == entries_.end()) return;
  auto& r = found->second.repairs;
  if (!r.pass || std::exchange(r.pass->has_begun, true)) return;
  r.is_due = false;
  repair_next(domain);
}

/// Skips the pauses between passes. It does not wait for a member that is away, which would only delay a stop.
void block_shell::await_repairs(caf::typed_response_promise<void> promise, time_ms until) {
  bool is_busy = false;
  for (const auto& [domain, e] : entries_) {
    begin_pass(domain);
    const auto waits_for_link = [&](const auto& entry) {
      const auto& s = entry.second;
      return s.domain == domain && !s.request && !s.machine->replicas().empty() &&
             !core_->services->path_to(s.machine->replicas().back().node).is_linked;
    };
    is_busy |= e.repairs.pass && std::ranges::none_of(spreads_, waits_for_link);
  }
  if (!is_busy || failed_ || now() >= until) return promise.deliver();
  self_->run_delayed(repair_poll_pause, [this, promise, until] { await_repairs(promise, until); });
}

void block_shell::repair_next(const identity& domain) {
  const auto found = entries_.find(domain);
  if (failed_ || found == entries_.end() || !found->second.repairs.pass) return;
  auto& e = found->second;
  auto& pass = *e.repairs.pass;
  const auto is_untried = [&pass](const identity& member) { return !pass.refusers.contains(member); };
  const bool with_defaults = std::ranges::any_of(candidates_of(domain, true), is_untried);
  while (!pass.lineage.empty()) {
    const auto next = checked(disk_->own->next_shortfall(pass.lineage.back(), pass.after, with_defaults, now()));
    if (!next) return;
    pass.after = *next ? (*next)->root : digest{};
    if (!*next)
      pass.lineage.pop_back();
    else if (repair(domain, e, **next))
      return;
  }
  e.repairs.found = std::move(pass.found);
  e.repairs.pass.reset();
  e.repairs.next_pass_ms = now() + repair_pause_ms;
  if (e.repairs.is_due) repair_soon(domain, e);
}

/// Returns true if a copy has begun. The pass goes on when it has ended.
bool block_shell::repair(const identity& domain, entry& e, const put_ledger::shortfall& s) {
  const auto is_copied = [&s](const auto& spread) { return spread.second.root == s.root; };
  if (std::ranges::any_of(spreads_, is_copied)) return false;
  auto excluded = e.repairs.pass->refusers;
  excluded.insert(s.holders.begin(), s.holders.end());
  if (!checked(disk_->own->add_refusers_to(excluded, s.of, now()))) return true;
  const auto candidates = [this, domain, excluded, is_default = s.wanted == put_ledger::default_replica] {
    auto all = candidates_of(domain, is_default);
    std::erase_if(all, [&excluded](const identity& member) { return excluded.contains(member); });
    return all;
  };
  if (spreads_.size() >= block_spreads_max || candidates().empty()) {
    note_shortfall(e, s, s.holders.size());
    return false;
  }
  const auto token = ++last_token_;
  auto& spread = spreads_[token];
  spread.domain = domain;
  spread.put_domain = s.of.domain;
  spread.root = s.root;
  const auto missing = std::max(s.wanted, 1U) - s.holders.size();
  spread.machine = std::make_unique<content_replication>(*e.machine, s.root, blocks_of(s.of), missing, s.until);
  spread.machine->choose_among(candidates);
  spread.then = [this, domain, s](const spread_state& state) { end_repair(domain, s, state); };
  go_on(domain, {});
  return true;
}

void block_shell::end_repair(const identity& domain, const put_ledger::shortfall& s, const spread_state& state) {
  const auto found = entries_.find(domain);
  if (failed_ || found == entries_.end() || !found->second.repairs.pass) return;
  auto& e = found->second;
  std::vector<identity> holders;
  for (const auto& replica : state.replicas)
    if (replica.complete)
      holders.push_back(replica.node);
    else if (state.last_refusal != errc::not_found && state.last_refusal != errc::table_full)
      e.repairs.pass->refusers.insert(replica.node);
  if (!checked(disk_->own->add_holders(s.of.domain, s.root, holders))) return;
  note_shortfall(e, s, s.holders.size() + holders.size());
  if (!holders.empty())
    core_->services->log(log_level::info, "replicas_repaired",
                         {{"root", to_hex(s.root.view())}, {"replicas", std::to_string(holders.size())}});
  self_->run_delayed(std::chrono::milliseconds{0}, [this, domain] { repair_next(domain); });
}

/// Content that has never had more replicas than there are members lacks none. Nor does a put that has asked for none.
void block_shell::note_shortfall(entry& e, const put_ledger::shortfall& s, std::size_t replicas) {
  if (replicas >= std::min<std::size_t>(s.wanted, std::max<std::size_t>(s.reached, e.members.size()))) return;
  auto& found = e.repairs.pass->found;
  if (++found.count <= named_shortfalls_max)
    found.named.push_back({s.root, static_cast<std::uint32_t>(replicas), s.wanted});
}

} // namespace hanse
