// Makes a node send what others have to refuse, for tests and the demo. The node's own classes forge nothing.
#pragma once

#include "hanse/actors/topics.hpp"

namespace hanse::test {

/// Sends `count` messages to the engine `target`, past the router. `kind` is "broken_signature", "replay" or
/// "impostor". The first two come from the node itself. An impostor has a key that this node does not host, and may say
/// that it is `claim`. Errors: `unreachable` (no link).
expected<unit> forge_messages(node& from, const identity& target, std::string_view kind, std::uint32_t count,
                              const identity& claim = {});

/// Sends `count` events to this node's neighbours in a topic, even if it may not publish there.
/// Errors: `not_found` (this node takes no part in the topic).
expected<unit> forge_events(node& from, const topic_report& topic, std::uint32_t count);

} // namespace hanse::test
