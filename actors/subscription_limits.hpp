// The limits on subscriptions to topics, which the node's sockets share out. This header is not installed.
#pragma once

#include <cstddef>
#include <cstdint>

namespace hanse {

inline constexpr std::size_t topic_subscriptions_max = 16'384; ///< at this node
inline constexpr std::uint32_t topic_fetch_idle_ms = 60'000; ///< a subscription that is not fetched for this long ends

} // namespace hanse
