// See internal/known_nodes.hpp. The key of a record is a letter for its kind, a party and, in a grant, an engine.
// The value of a grant has the names of its handlers, each followed by a line break.
#include "hanse/transport/router/internal/known_nodes.hpp"

#include "hanse/transport/router/router.hpp"

#include <algorithm>
#include <ranges>

namespace hanse::internal {
namespace {

/// Release 0.10 stored a `callback` for each node to which a durable engine had passed itself. It grants nothing.
enum class known_row : char { added = 'a', dismissed = 'd', granted = 'g', callback = 'i' };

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

known_nodes::known_nodes(router_scope& scope, const directory& nodes)
    : scope_(scope), directory_(nodes),
      book_(nodes.options().peers ? nodes.options().peers : std::make_shared<peer_book>()) {
  for (const auto& node : nodes.options().listed_peers) {
    listed_.insert(node);
    book_->set_added(node, true);
  }
}

expected<unit> known_nodes::restore(const record& stored) {
  if (stored.key.empty()) return errc::bad_value;
  const auto kind = static_cast<known_row>(stored.key.front());
  const auto rest = byte_view{stored.key}.subspan(1);
  const bool has_engine = kind == known_row::granted || kind == known_row::callback;
  HANSE_TRY(const auto party, identity::decode_unchecked(has_engine ? rest.first(rest.size() / 2) : rest));
  switch (kind) {
  case known_row::added:
    added_.insert(party);
    book_->set_added(party, true);
    return ok();
  case known_row::dismissed:
    book_->set_forgotten(party, true);
    return ok();
  case known_row::granted: {
    HANSE_TRY(const auto engine, identity::decode_unchecked(rest.subspan(rest.size() / 2)));
    std::vector<std::string> handlers;
    for (const auto name : std::views::split(as_text(stored.value), '\n'))
      if (!name.empty()) handlers.emplace_back(name.begin(), name.end());
    return book_->grant(engine, party, std::move(handlers));
  }
  case known_row::callback:
    return ok();
  }
  return errc::bad_value;
}

/// An empty value erases the record.
void known_nodes::write(bytes key, bytes value) {
  if (directory_.options().has_disk) scope_.write({std::string{known_nodes_table}, std::move(key), std::move(value)});
}

void known_nodes::add(const identity& node, bool is_listed) {
  if (is_listed)
    listed_.insert(node);
  else if (added_.insert(node).second)
    write(known_row_key(known_row::added, node), {std::byte{1}});
  book_->set_added(node, true);
  if (!book_->is_forgotten(node)) return;
  book_->set_forgotten(node, false);
  write(known_row_key(known_row::dismissed, node), {});
}

expected<unit> known_nodes::remove(const identity& node, bool is_listed) {
  if (!is_listed && listed_.contains(node))
    return error{errc::bad_config, "the node's configuration lists " + to_short_string(node) +
                                       " in \"peers\"; delete its ticket there, and reload or restart the node"};
  const auto ended = book_->end_grants(
      [&](const identity&, const identity& party) { return party == node || directory_.host_of(party) == node; });
  for (const auto& [engine, party] : ended) write(known_row_key(known_row::granted, party, engine), {});
  if ((is_listed ? listed_ : added_).erase(node) == 0 && ended.empty() && !book_->is_in_default_rule(node))
    return error{errc::not_found, to_short_string(node) + " is not among the peers that this node has added"};
  if (!is_listed) write(known_row_key(known_row::added, node), {});
  if (is_added(node)) return ok();
  book_->set_added(node, false);
  book_->set_forgotten(node, true);
  write(known_row_key(known_row::dismissed, node), {std::byte{1}});
  return ok();
}

void known_nodes::store_grant(const identity& engine, const identity& party) {
  std::string names;
  for (const auto& handler : book_->granted(engine, party, party)) names += handler + '\n';
  write(known_row_key(known_row::granted, party, engine), to_bytes(names));
}

void known_nodes::end_grants_of(const identity& engine, bool are_stored) {
  for (const auto& [party, handlers] : book_->grants_of(engine)) {
    (void)book_->grant(engine, party, {}); // ending a grant cannot fail
    if (are_stored) store_grant(engine, party);
  }
}

void known_nodes::follow_adverts() {
  book_->update_hosts([this](const identity& engine) { return directory_.host_of(engine); });
}

peer_kind known_nodes::kind_of(const identity& node) const {
  if (book_->is_own(node)) return peer_kind::own;
  if (book_->is_added(node)) return peer_kind::added;
  return directory_.account_of(node).established ? peer_kind::established : peer_kind::stranger;
}

bool known_nodes::knows(const identity& node) const {
  if (node == scope_.self || kind_of(node) >= peer_kind::added) return true;
  return std::ranges::any_of(directory_.domains(), [&](const auto& entry) {
    const auto& [id, view] = entry;
    return view.is_private && (!view.heir || view.heir == id) && view.contains(node) && view.contains(scope_.self);
  });
}

} // namespace hanse::internal
