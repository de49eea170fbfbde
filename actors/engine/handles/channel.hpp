// How the messages of a proxy leave this node.
//
// A proxy turns what CAF enqueues into an `outgoing` message, and gives it to a channel. It does not know what the
// channel does with it. There are three kinds, each in a folder of its own:
//
//   posts/      Each message becomes a post, which the router delivers by its options. This is the default.
//   sessions/   All messages to a node share one ordered session. This is what hanse::remoting uses.
//   ../durable  Messages wait for the commit of the durable turn that has sent them.
//
// Every channel keeps these rules:
//
// - Messages of one sender leave in the order of `send`, unless they are marked `overtakes`.
// - A message with a `request` or a `done` gets exactly one outcome, unless the turn that has sent it is undone.
// - A channel holds none of its locks while it calls the proxy, because the proxy may send again.
//
// port/reply_channel.hpp is the counterpart, through which a gateway answers.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/engine/handles/actor_home.hpp"
#include "hanse/actors/engine/outcomes.hpp"
#include "hanse/protocols/routing/internal/trace_context.hpp"
#include "hanse/protocols/wire/call_header.hpp"

namespace hanse::internal {

class remote_actor;

/// A message on its way from a proxy to its channel.
struct outgoing {
  using callback = std::function<void(const caf::error&, compat::host_type*)>;

  call_kind kind = call_kind::call;
  caf::strong_actor_ptr sender = {};
  caf::message content = {};
  caf::mailbox_element_ptr request = {}; ///< without its content; null for a one-way message
  callback done = {};                    ///< gets the outcome, unless it is a request
  time_ms deadline_ms = 0;               ///< of a request; 0: none
  bool awaits_departure = false;         ///< a barrier for which it is enough that earlier messages have left
  bool overtakes = false;                ///< a probe that does not wait behind the messages that are held back
  std::optional<bool> is_reliable = {};  ///< none: as the handle's options say
  std::uint64_t number_in_stream = 0;    ///< see remote_streams
  bool is_in_stream = false;             ///< it is one of CAF's messages for streams, from either end
  std::uint64_t query = 0;               ///< what a probe or barrier asks, in place of a handler's name
  std::shared_ptr<answer> reply = {};    ///< if set, it gets the answer before `done` runs
  trace_place trace = {};                ///< set if a traced handler has sent it

  bool is_one_way_call() const noexcept { return kind == call_kind::call && !request; }
};

/// A connection with one node, in which messages keep their order and which reports the end of that node's actors.
/// Posts have none. Thread-safe.
class connection {
public:
  virtual ~connection() = default;

  virtual std::size_t message_bytes_max() const noexcept = 0;

  /// Shows the peer that this engine runs here. Returns false if it does not, or is durable.
  virtual bool introduce(const identity& engine) = 0;

  /// The `node()` of the peer's actor system. None until the peer has told it.
  virtual caf::node_id process() = 0;

  /// Returns the home that an own peer has told with the messages that are being decoded.
  virtual std::optional<actor_home> home_of(const actor_address& address) = 0;
  bool wants_homes() const noexcept { return is_own; }

  virtual bool has_ended() const noexcept = 0;

  const identity peer;
  std::atomic<bool> is_forwarded; ///< it now goes through a third node, so the router may never reach the peer
  std::atomic<bool> is_own;       ///< the peer belongs to this program's own system

protected:
  connection(const identity& peer, bool is_forwarded, bool is_own)
      : peer(peer), is_forwarded(is_forwarded), is_own(is_own) {}
};

/// Thread-safe.
class channel {
public:
  virtual ~channel() = default;

  /// Sends a message to the actor behind `to`. Returns false if the message has failed at once.
  virtual bool send(remote_actor& to, outgoing&& message, compat::host_type* host) = 0;

  /// The connection that carries its messages, if any. Once it has one, that never changes.
  virtual connection* connected() const noexcept { return nullptr; }

  /// Whether it waits for a peer to tell it the way to the receiver. That wait needs no time limit of its own, because
  /// the connection with that peer ends if it makes no progress.
  virtual bool awaits_way() const noexcept { return false; }

  /// Returns the error of a receiver as the users of this channel expect it.
  virtual caf::error translate(remote_actor& /* to */, caf::error why, request_outcome) const { return why; }

  virtual void receiver_has_called() noexcept {}       ///< with a call header, so it reads those, too
  virtual void receiver_may_have_changed() noexcept {} ///< so what is known of its abilities may be wrong
};

} // namespace hanse::internal
