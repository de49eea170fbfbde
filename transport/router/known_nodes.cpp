// See internal/known_nodes.hpp. The key of a record is a letter for its kind, a node and, in a grant, an engine.
#include "hanse/transport/router/internal/known_nodes.hpp"

#include "hanse/transport/router/router.hpp"

#include <algorithm>

namespace hanse::internal {
namespace {

enum class known_row : char { added = 'a', dismissed = 'd', granted = 'i' };

bytes known_row_key(known_row kind, const identity& node, const identity& engine = {}) {
  bytes key{static_cast<std::byte>(kind)};
  append(key, node.wire());
  if (engine) append(key, engine.wire());
  return key;
}

} // namespace

std::vector<record> forgettings_in(const std::vector<record>& rows) {
  std::set<bytes> keys;
  for (const auto& row : rows) keys.insert(row.key);
  std::vector<record> writes;
  for (const auto& row : rows) {
    if (row.key.empty() || static_cast<known_row>(row.key.front()) != known_row::dismissed) continue;
    writes.push_back(row);
    auto as_added = row.key;
    as_added.front() = static_cast<std::byte>(known_row::added);
    if (!keys.contains(as_added)) writes.push_back({row.table, std::move(as_added), {}});
  }
  return writes;
}

bool known_nodes::recent_keys::has_prefix(const bytes& prefix) const {
  const auto next = keys_.lower_bound(prefix);
  return next != keys_.end() && next->size() >= prefix.size() && equal(byte_view{*next}.first(prefix.size()), prefix);
}

std::optional<bytes> known_nodes::recent_keys::add(const bytes& key) {
  if (keys_.insert(key).second) order_.push_back(key);
  if (order_.size() <= callback_grants_max) return std::nullopt;
  auto oldest = std::move(order_.front());
  order_.pop_front();
  keys_.erase(oldest);
  return oldest;
}

expected<unit> known_nodes::restore(const record& stored) {
  if (stored.key.empty()) return errc::bad_value;
  switch (static_cast<known_row>(stored.key.front())) {
  case known_row::added: {
    HANSE_TRY(const auto node, identity::decode_unchecked(byte_view{stored.key}.subspan(1)));
    added_.insert(node);
    return ok();
  }
  case known_row::dismissed:
    dismissed_.add(stored.key);
    return ok();
  case known_row::granted:
    lasting_grants_.add(stored.key);
    return ok();
  }
  return errc::bad_value;
}

void known_nodes::write(bytes key, bool exists) {
  if (!directory_.options().has_disk) return;
  scope_.write({std::string{known_nodes_table}, std::move(key), exists ? bytes{std::byte{1}} : bytes{}});
}

void known_nodes::keep(recent_keys& table, const bytes& key) {
  if (table.contains(key)) return;
  write(key, true);
  if (auto oldest = table.add(key)) write(*std::move(oldest), false);
}

// --- peers and members ---

void known_nodes::add(const identity& node, bool is_listed) {
  if (is_listed)
    listed_.insert(node);
  else if (added_.insert(node).second)
    write(known_row_key(known_row::added, node), true);
}

expected<unit> known_nodes::remove(const identity& node, bool is_listed) {
  if (!is_listed && listed_.contains(node))
    return error{errc::bad_config, "the node's configuration lists " + to_short_string(node) +
                                       " in \"peers\"; delete its ticket there, and reload or restart the node"};
  const auto grant = known_row_key(known_row::granted, node);
  const bool has_grant = (brief_grants_.has_prefix(grant) || lasting_grants_.has_prefix(grant)) &&
                         !dismissed_.contains(known_row_key(known_row::dismissed, node));
  if ((is_listed ? listed_ : added_).erase(node) == 0 && !has_grant)
    return error{errc::not_found, to_short_string(node) + " is not among the peers that this node has added"};
  if (!is_listed) write(known_row_key(known_row::added, node), false);
  dismiss(node);
  return ok();
}

void known_nodes::dismiss(const identity& node) {
  keep(dismissed_, known_row_key(known_row::dismissed, node));
}

void known_nodes::note_view(const domain_members& next) {
  const auto* before = directory_.domain(next.domain);
  const auto* now = next.heir && next.heir != next.domain ? directory_.domain(next.heir) : &next;
  if (!before || !before->is_private || !now || !now->contains(scope_.self)) return;
  std::vector<identity> lost;
  std::ranges::set_difference(before->members, now->members, std::back_inserter(lost));
  for (const auto& node : lost) dismiss(node);
}

/// Only the heir of a domain says who is a member. Returns null unless this node is one.
const domain_members* known_nodes::present_view(const identity& domain) const {
  const auto* view = directory_.domain(domain);
  if (view && view->heir) view = directory_.domain(view->heir);
  return view && view->contains(scope_.self) ? view : nullptr;
}

bool known_nodes::knows(const identity& node) const {
  if (node == scope_.self || is_added(node)) return true;
  for (const auto& [id, view] : directory_.domains())
    if (view.is_private && (!view.heir || view.heir == id) && view.contains(node) && view.contains(scope_.self))
      return true;
  const auto& also_knows = directory_.options().also_knows;
  return also_knows && also_knows(node);
}

// --- the default rule ---

bool known_nodes::admits(const engine_entry& engine, const party& who) const {
  if (!who.node) return false;
  const auto has_member = [&](const identity& domain) {
    const auto* view = present_view(domain);
    return view && view->contains(who.node);
  };
  const auto& chosen = directory_.options().default_callers;
  if (chosen ? chosen->admits(who.id, who.node) : knows(who.node) || std::ranges::any_of(engine.serves, has_member))
    return true;
  const auto grant = known_row_key(known_row::granted, who.node, engine.id);
  return (brief_grants_.contains(grant) || lasting_grants_.contains(grant)) &&
         !dismissed_.contains(known_row_key(known_row::dismissed, who.node));
}

void known_nodes::grant_callbacks(const engine_entry& engine, const identity& node, bool has_handle) {
  if (!has_handle && (engine.is_durable || !engine.serves.empty())) return;
  if (!guards(engine) || admits(engine, {node, node})) return;
  if (dismissed_.contains(known_row_key(known_row::dismissed, node))) return;
  const auto grant = known_row_key(known_row::granted, node, engine.id);
  if (engine.is_durable)
    keep(lasting_grants_, grant);
  else
    brief_grants_.add(grant);
}

} // namespace hanse::internal
