// See post_replies.hpp.
#include "hanse/actors/engine/posts/post_replies.hpp"

#include "hanse/actors/engine/posts/post_factory.hpp"

namespace hanse::internal {

errc post_replies::result_of(const caf::error& of_handler) const {
  const auto code = from_caf(of_handler).code;
  return of_handler && of_handler.category() == caf::type_id_v<errc> ? result_of_handler(code) : code;
}

/// The stream has confirmed a reliable message to a reference on its arrival. So only the end of the sender's handle
/// can still tell the sender that the message was lost.
void post_replies::refuse(const inbound& in, const error& why, compat::host_type*) {
  if (!in.message.stream) return;
  const auto call = read_call(in.message.body.view());
  if (!call || !call->header.target) return;
  const auto& target = call->header.target;
  if (context_->channels->connection_to(in.peer)) return context_->channels->send_down(in.peer, target, to_caf(why));
  auto down = down_post(context_->services->self, in.peer, target, to_caf(why));
  down.reliable = true;
  context_->posts->add(std::move(down), nullptr);
}

} // namespace hanse::internal
