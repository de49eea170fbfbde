// Ends an engine whose data is about to be erased, so that no caller waits for it in vain.
#pragma once

#include "hanse/actors/node.hpp"

namespace hanse::internal {

/// Answers the requests that an engine has stored, and then ends the engine if it runs. A stopped engine needs its
/// `key` to sign the answers. A stale copy stays silent, because its callers wait for the newer copy. Nothing is
/// written, so this works on a full disk. The engine's last advert says that it was deleted. If the callers cannot be
/// told, the node logs `callers_not_told`. Errors: those of node::release.
expected<unit> end_with_last_answers(node& n, const identity& engine, const std::optional<key_pair>& key);

/// Returns the key of a durable child, if its parent has stored it.
std::optional<key_pair> key_of_child(node& n, const identity& parent, const identity& child);

} // namespace hanse::internal
