// Lets a lone message pass the node's own actors on one thread. Waking another thread takes longer than any of their
// steps. Larger work still goes to the workers, so that it spreads over the cores.
#pragma once

#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/actors/caf_private/internal/lent_thread.hpp"
#include "hanse/protocols/unicast/unicast_control.hpp"
#include "hanse/protocols/wire/burst.hpp"

#include <algorithm>

namespace hanse::internal {

inline constexpr std::size_t lone_bytes_max = 4096; ///< larger: a socket's thread leaves other sockets waiting longer

/// Whether inbound or outbound messages are one small message, with at most an acknowledgement beside it.
template <class Message>
bool is_lone(const std::vector<Message>& messages, std::size_t size_bytes) {
  const auto is_ack = [](const Message& m) { return m.message.protocol == unicast_protocol(); };
  const auto count = count_messages(messages);
  return size_bytes < lone_bytes_max && (count == 1 || (count == 2 && std::ranges::any_of(messages, is_ack)));
}

/// Sends a message to a link or the router. If that actor is idle, this thread handles the message before it returns.
/// If the handler wakes other actors, they start on `next`. If `next` is null, they start on the scheduler.
template <class Handle>
void tell_on_this_thread(caf::strong_actor_ptr sender, const Handle& receiver, compat::host_type* next,
                         caf::message content) {
  held_host host{receiver->home_system(), next};
  {
    const lent_thread lent; // an actor with threads of its own would not go to `host`
    compat::deliver(receiver, std::move(sender), caf::make_message_id(), std::move(content), &host);
  }
  host.step_woken();
}

template <class Handle, class... Ts>
void tell_on_this_thread(const Handle& receiver, compat::host_type* next, Ts&&... xs) {
  tell_on_this_thread(nullptr, receiver, next, caf::make_message(std::forward<Ts>(xs)...));
}

} // namespace hanse::internal
