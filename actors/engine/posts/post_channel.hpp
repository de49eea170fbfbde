// The default channel: each message becomes a post, and the router delivers it as the handle's options say.
//
// Most messages go straight into the node's post_queue, where small one-way messages join a burst. A message is *held
// back* only if it follows one that cannot leave yet:
//
// - A message above body_size_max waits until its arguments have arrived in pieces (port/pieces.hpp).
// - The first message that contains a reference waits until a probe has shown whether the receiver knows references.
// - A message of a stream waits if the stream's unconfirmed messages would exceed the router's window.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/engine/handles/remote_actor.hpp"
#include "hanse/protocols/routing/caller_end.hpp"

namespace hanse::internal {

class post_channel final : public channel {
public:
  /// What is known of a receiver, and what waits for it. All reliable handles from one source to that receiver share
  /// this state, as they share the router's stream. Any other handle has its own.
  struct receiver_state {
    enum class reader : std::uint8_t { unknown, with_headers, without_headers };
    struct held_message {
      caf::strong_actor_ptr handle; ///< keeps `through` alive
      post_channel* through = nullptr;
      outgoing message;
    };

    std::atomic<reader> reads{reader::unknown};
    std::atomic<bool> has_asked_for_bursts{false}, takes_bursts{false}; ///< of reliable calls
    std::atomic<bool> holds_back{false};                                ///< saves the usual message a lock
    checked_mutex mutex;
    blocked_queues<caf::actor_id, held_message> held HANSE_GUARDED_BY(mutex); ///< see `queue_of`
  };

  explicit post_channel(const remote_actor& proxy,
                        std::shared_ptr<receiver_state> state = std::make_shared<receiver_state>());

  bool send(remote_actor& to, outgoing&& message, compat::host_type* host) override;
  void receiver_has_called() noexcept override;
  void receiver_may_have_changed() noexcept override;

private:
  using plan = remote_actor::plan;
  using reader = receiver_state::reader;

  bool transmit(remote_actor& to, outgoing&& message, compat::host_type* host);
  call_form form_of(const remote_actor& to, const outgoing& message, std::size_t size) const;
  bool post_whole(remote_actor& to, outgoing&& message, const plan& how, byte_view arguments, compat::host_type* host);
  void ask_for_bursts(remote_actor& to, compat::host_type* host);
  void learn_from_answer(outgoing& probe);

  void probe_first(remote_actor& to, outgoing message, compat::host_type* host);
  void send_large(remote_actor& to, outgoing message, const plan& how, bytes arguments, compat::host_type* host);
  void pace_stream(const remote_actor& to, outgoing& message, std::size_t size);
  caf::actor_id hold_back(const remote_actor& to, const outgoing& blocker);
  void release(caf::actor_id queue, compat::host_type* host);

  const std::shared_ptr<receiver_state> state_;
  std::atomic<std::size_t> stream_bytes_{0}; ///< see `pace_stream`
};

} // namespace hanse::internal
