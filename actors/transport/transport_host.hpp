// What a node offers to its transports (transport.hpp). Each transport has an actor of its own, in which the node signs
// the messages that it hands over, and verifies those that the transport brings. All of this works in the simulator.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/transport/transport.hpp"
#include "hanse/transport/carriers/spool.hpp"

namespace hanse {

/// Signed messages on their way to one node.
struct parcel {
  identity to = {};
  bytes payload = {};                  ///< the messages with their signature; not encrypted
  std::vector<bytes> adverts = {};     ///< what the receiver needs to check and answer them; none for a session
  std::vector<outbound> messages = {}; ///< for give_back; most have no body any more
  time_ms expires_ms = 0;              ///< when the first of them expires
};

/// What a transport has received.
struct arrival {
  bundle content = {};    ///< the transport has verified its sender; the node also reads its payload and adverts
  identity bringer = {};  ///< the neighbour that is charged for the adverts, because the sender may be invented
  credit_ptr charge = {}; ///< is kept until the messages are handled
  /// The transport has made sure that this is no replay. The life of the messages then begins now.
  bool is_checked = false;
  /// Learns whether the node has taken the messages. The error is empty if it has.
  std::function<void(const error&)> then = {};
};

/// Call these functions in the transport's actor, where their callbacks run, too.
/// The actor ends before the node does, and takes this object and all open callbacks with it.
class transport_host {
public:
  static inline const char* name = "hanse.transport_host";

  /// Spawns the actor of a transport. Its node refuses message ids up to `id_floor`.
  static caf::actor spawn(std::shared_ptr<node_core> core, std::shared_ptr<basic_transport> transport,
                          transport_traits traits, message_id id_floor);

  transport_host(caf::event_based_actor* self, std::shared_ptr<node_core> core,
                 std::shared_ptr<basic_transport> transport, transport_traits traits, message_id id_floor);
  transport_host(const transport_host&) = delete;
  transport_host& operator=(const transport_host&) = delete;
  ~transport_host();
  caf::behavior make_behavior();

  const node_core& core() const noexcept { return *core_; } ///< the node's key, store, random numbers, log and counters
  time_ms now() const { return core_->services->now_ms(); }
  message_id id_floor() const noexcept { return id_floor_; }
  caf::event_based_actor* self() const noexcept { return self_; } ///< for timers and requests

  // --- the transport's own protocol between nodes (transport_traits::protocol) ---

  /// Sends a message over a link, in order.
  void tell(const identity& node, bytes body);
  /// Sends a request. `then` gets the reason for its failure, or an empty error when the node has accepted it.
  void ask(const identity& node, bytes body, std::uint32_t ttl_ms, std::function<void(const error&)> then);
  /// The same two for a node whose advert may be unknown. They use its link, or wait for the pool to dial it.
  void tell_over_link(const identity& node, bytes body);
  void ask_over_link(const identity& node, bytes body, std::uint32_t ttl_ms, std::function<void(const error&)> then);
  /// Accepts a request if `why` is empty, and refuses it otherwise. Does nothing for a tell.
  void respond(const envelope& request, const error& why = {});

  // --- for transports of messages ---

  /// Finds the addresses of a node that this transport may use, best first. `private_allowed`: see dial_options.
  void find_addresses(const identity& node,
                      std::function<void(std::vector<transport_address>, bool private_allowed)> then);
  /// Gets the adverts that another node needs to check and answer the messages of this one.
  void find_adverts(std::function<void(std::vector<bytes>)> then);
  /// Seals a parcel to its receiver as a bundle that lives as long as its messages. Errors: those of make_bundle.
  expected<bytes> seal(const parcel& p);
  /// Tells the senders of a parcel's messages why these were not sent.
  void give_back(parcel p, const error& why);

  /// Verifies messages, and passes them to the router. The node counts and logs what it refuses.
  void deliver(arrival a);
  /// Opens what `seal` has made on another node, and delivers it.
  void deliver_sealed(byte_view sealed);
  /// For transport_reach::session: a session with `node` is up, or it has ended or could not be made.
  void report_session(const identity& node, bool is_up);

  // --- for streams without sockets ---

  /// Takes the next bytes of a stream. An empty view ends the stream. There is no back-pressure.
  using byte_sink = std::function<void(byte_view)>;

  /// Starts the link that the node dials. `output` gets what the node writes. Returns where the peer's bytes go.
  byte_sink open_stream(const caf::strong_actor_ptr& link, byte_sink output);
  /// The same for a stream that another node has opened. The stream ends at once if the node has no room for it.
  byte_sink accept_stream(const byte_sink& output);

private:
  expected<std::string> listen(const std::string& text);
  void receive_next(std::uint64_t listener);
  void send(const identity& to, std::vector<outbound> messages);
  std::vector<parcel> pack(std::vector<outbound> messages, std::size_t room);
  void return_to_router(std::vector<outbound> messages, const error& why);
  void take(const inbound& in);
  expected<unit> open_and_pass_on(arrival& a);
  post note(const identity& node, bytes body, std::uint32_t ttl_ms) const;
  void send_in_order(post p);
  void send_request(post p, std::function<void(const error&)> then);
  caf::strong_actor_ptr spawn_stream_end(byte_sink output);
  void write_to_link(const caf::strong_actor_ptr& link, byte_view data);
  void end_if_done();

  caf::event_based_actor* self_;
  std::shared_ptr<node_core> core_;
  std::shared_ptr<basic_transport> transport_;
  message_transport* messages_; ///< the same object; null for a transport of streams
  transport_traits traits_;
  message_id id_floor_;
  std::vector<bytes> adverts_; ///< this node's, when it last sent a message
  std::size_t sending_ = 0;    ///< batches that wait for these adverts
  bool is_stopping_ = false;
  std::map<std::uint64_t, std::function<void(const error&)>> asks_; ///< by token
  std::uint64_t last_token_ = 0;
  std::shared_ptr<std::atomic<std::size_t>> sealed_bytes_ =
      std::make_shared<std::atomic<std::size_t>>(0); ///< unhandled
  std::map<std::uint64_t, socket_fd> listeners_;     ///< by their ids in the poller
  std::optional<socket_poller> poller_;              ///< its thread ends before the listeners close
};

} // namespace hanse
