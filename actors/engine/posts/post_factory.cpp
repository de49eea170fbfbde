// See post_factory.hpp.
#include "hanse/actors/engine/posts/post_factory.hpp"

#include "hanse/actors/engine/bodies/error_encoding.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

/// A notice waits behind the large messages of its node, and nobody repeats it. So it must not expire there.
post notice_post(const identity& self, const identity& node, bytes body) {
  auto p = note_to(self, node, actors_protocol(), shared_bytes{std::move(body)});
  p.message.transport.patient = true;
  return p;
}

} // namespace

std::unique_ptr<channel> post_factory::open(const table_lock& lock, remote_actor& proxy, const identity&,
                                            const handle_origin&) {
  return std::make_unique<post_channel>(proxy, state_for(lock, proxy));
}

std::shared_ptr<post_channel::receiver_state> post_factory::state_for(const table_lock&, const remote_actor& proxy) {
  if (!proxy.options.reliable) return std::make_shared<post_channel::receiver_state>();
  // The node signs the streams of an engine, and the engine's other messages must not pass those that wait.
  const auto signer = proxy.ends_at_loss && proxy.where.ref ? context_.services->self : proxy.source;
  auto& known = states_[{signer, proxy.where}];
  auto state = known.lock();
  if (!state) state = std::make_shared<post_channel::receiver_state>();
  known = state;
  return state;
}

void post_factory::sweep(const table_lock&) {
  std::erase_if(states_, [](const auto& state) { return state.second.expired(); });
}

void post_factory::send_notice(const identity& node, bytes body) {
  context_.posts->add(notice_post(context_.services->self, node, std::move(body)), nullptr);
}

void post_factory::send_down(const identity& node, const reference& ref, const caf::error& reason) {
  context_.posts->add(down_post(context_.services->self, node, ref, reason), nullptr);
}

post down_post(const identity& self, const identity& node, const reference& ref, const caf::error& reason) {
  auto body = encode(call_header{.kind = call_kind::down, .target = ref});
  append(body, encode_error(reason));
  return notice_post(self, node, std::move(body));
}

} // namespace hanse::internal
