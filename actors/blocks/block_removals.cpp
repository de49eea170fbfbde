// Removing content, here and at the members that hold replicas of it. See block_shell.hpp.
//
// A holder does not know which blocks belong together, so the remover lists them. The holder asks for that list when
// the remover tells it to, when they meet, and now and then. A node that has lost its disk lists nothing, so its
// replicas stay.
#include "hanse/actors/blocks/block_shell.hpp"
#include "hanse/domains/storage/block_exchange.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>
#include <charconv>
#include <variant>

// The bodies of `hanse.removal/1`:
//
//   body                            meaning
//   [0, 1]                          the sender has removed content
//   [1, 1, after]                   asks for the blocks that the receiver has removed after this number, and for those
//                                     of its failed copies to the sender
//   [2, 1, after, last, [name, …]]  names up to 4096 of them. The receiver ends the sender's leases, and drops its own
//                                     downloads of these blocks

namespace hanse {

namespace {

constexpr std::size_t removed_names_max = 4096; // in one message
constexpr std::size_t told_members_max = 64;    // in a larger domain, holders find out by themselves

struct removal_notice {};
struct removal_ask {
  std::uint64_t after = 0;
};
struct removal_list {
  std::uint64_t after = 0;
  put_ledger::removed_blocks blocks;
};
using removal_message = std::variant<removal_notice, removal_ask, removal_list>;

constexpr auto removal_fields = overloaded{
    [](is<removal_notice> auto& /*notice*/, const auto& f) { f(); },
    [](is<removal_ask> auto& m, const auto& f) { f(m.after); },
    [](is<removal_list> auto& m, const auto& f) {
      f(m.after, m.blocks.last, internal::list_of(m.blocks.names, removed_names_max));
    },
};

peer_message removal_to(const identity& member, const removal_message& message) {
  return {member, internal::encode_message(message, {}, removal_fields)};
}

} // namespace

std::vector<identity> block_shell::lineage_of(const identity& domain) const {
  std::vector all{domain};
  if (const auto e = entries_.find(domain); e != entries_.end())
    all.insert(all.end(), e->second.predecessors.begin(), e->second.predecessors.end());
  return all;
}

/// The lease of a download ends by this time.
time_ms block_shell::end_of_downloads(const identity& domain) const {
  time_ms seconds = block_exchange_config{}.fetch_lease_ms / 1000;
  if (const auto e = entries_.find(domain); e != entries_.end()) {
    const auto& parameters = e->second.protocol.parameters;
    if (const auto given = parameters.find("fetch_lease_s"); given != parameters.end())
      std::from_chars(given->second.data(), given->second.data() + given->second.size(), seconds);
  }
  return now() + 1000 * seconds;
}

expected<std::uint64_t> block_shell::remove_content(const get_request& request, bool force) {
  if (failed_) return *failed_;
  auto released = checked(disk_->own->remove(lineage_of(request.domain), request.content, force, now()));
  settle_commits();
  const auto e = entries_.find(request.domain);
  if (released && *released != 0) static_cast<void>(checked(disk_->own->forget_refusals(lineage_of(request.domain))));
  if (e != entries_.end() && e->second.repairs.found.count != 0) repair_soon(request.domain, e->second);
  if (released && e != entries_.end() && e->second.members.size() <= told_members_max)
    for (const auto& member : e->second.members)
      send(request.domain, removal_protocol(), removal_to(member, removal_notice{}));
  send_posts();
  return released;
}

expected<std::uint64_t> block_shell::erase(const identity& domain, const identity& member) {
  if (failed_) return *failed_;
  const auto before = store().stats().removed;
  for (const auto& part : member ? lineage_of(domain) : std::vector{domain})
    for (const auto& holder : store().holders(part))
      if (!member || holder == member) HANSE_CHECK(checked(store().drop({part, holder}, now())));
  if (!member) {
    std::erase_if(puts_, [&domain](const auto& unfinished) { return unfinished.second.domain == domain; });
    HANSE_CHECK(checked(disk_->own->erase(domain, now())));
  }
  HANSE_CHECK(checked(disk_->own->commit()));
  HANSE_CHECK(checked(store().collect(now())));
  settle_commits();
  return store().stats().removed - before;
}

/// A member must not drop the blocks of a new copy for the fragments of an earlier one.
void block_shell::begin_copies(spread_under_way& s) {
  for (const auto& replica : s.machine->replicas())
    if (s.targets.try_emplace(replica.node).second)
      if (!checked(disk_->own->begin_copy({s.put_domain, s.root, replica.node}))) return;
}

/// Lets the members drop what they have of incomplete copies, and remembers those that have refused.
void block_shell::end_copies(const spread_under_way& s) {
  for (const auto& replica : s.machine->replicas()) {
    const auto target = s.targets.find(replica.node);
    if (failed_ || replica.complete || target == s.targets.end()) continue;
    const auto [has_blocks, failure] = target->second;
    const bool has_refused =
        failure == errc::table_full || failure == errc::permission_denied || failure == errc::expired;
    if (!has_blocks && !has_refused) continue;
    const put_ledger::copy copy{s.put_domain, s.root, replica.node};
    if (checked(disk_->own->note_failed_copy(copy, has_blocks, has_refused ? failure : errc::none, now())) &&
        has_blocks)
      send(s.domain, removal_protocol(), removal_to(replica.node, removal_notice{}));
  }
  send_posts();
}

void block_shell::ask_for_removals(const identity& domain, const identity& member) {
  if (const auto after = checked(disk_->own->heard_of(domain, member)))
    send(domain, removal_protocol(), removal_to(member, removal_ask{*after}));
}

void block_shell::ask_holders_for_removals(const std::function<bool(const identity&)>& is_wanted) {
  if (failed_) return;
  for (const auto& [domain, e] : entries_) {
    std::set<identity> holders;
    for (const auto& earlier : lineage_of(domain))
      for (const auto& member : store().holders(earlier)) holders.insert(member);
    for (const auto& member : holders)
      if (e.members.contains(member) && is_wanted(member)) ask_for_removals(domain, member);
  }
  send_posts();
}

expected<unit> block_shell::receive_removal(const identity& domain, const identity& from, byte_view body) {
  const auto is_fine = [](const auto& /*message*/) { return errc::none; };
  HANSE_TRY(const auto message, internal::decode_message<removal_message>(body, {}, removal_fields, is_fine));
  auto& own = *disk_->own;
  if (const auto* ask = std::get_if<removal_ask>(&message)) {
    HANSE_TRY(auto blocks, checked(own.removed_after(domain, from, ask->after, removed_names_max)));
    if (!blocks.names.empty())
      send(domain, removal_protocol(), removal_to(from, removal_list{ask->after, std::move(blocks)}));
    return ok();
  }
  if (const auto* list = std::get_if<removal_list>(&message)) {
    HANSE_TRY(const auto heard, checked(own.heard_of(domain, from)));
    if (list->after != heard || list->blocks.last <= heard) return ok(); // the answer to a repeated request
    HANSE_CHECK(checked(own.follow_removal(lineage_of(domain), from, list->blocks, end_of_downloads(domain), now())));
  }
  ask_for_removals(domain, from);
  return ok();
}

} // namespace hanse
