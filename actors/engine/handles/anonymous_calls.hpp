// Tells an engine who has signed an anonymous message of an own peer. Such a message has no sender to ask, so its id
// names the signer. CAF passes that id on when an actor delegates, and sends no response for it. Thread-safe.
#pragma once

#include "hanse/actors/node.hpp"

namespace hanse::internal {

/// The process remembers at least so many signers. A message whose signer was forgotten meanwhile has no caller.
inline constexpr std::size_t anonymous_signers_max = 65'536;

caf::message_id anonymous_call_by(const caller_info& signer);
bool is_anonymous_call(caf::message_id id) noexcept;
caller_info signer_of_anonymous_call(caf::message_id id); ///< none for any other id

} // namespace hanse::internal
