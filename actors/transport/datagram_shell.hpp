// dtls://, the transport around a node's datagram links (transport/link/datagram_link.hpp). It dials and accepts DTLS
// sessions. Messages in lost datagrams are not repeated.
#pragma once

#include "hanse/actors/base/tick_timer.hpp"
#include "hanse/actors/sockets/datagram_sockets.hpp"
#include "hanse/actors/transport/transport_host.hpp"
#include "hanse/transport/carriers/builtin_traits.hpp"

namespace hanse {

inline constexpr std::size_t datagram_links_max = 1'024; ///< handshakes included
inline constexpr std::size_t datagram_waiting_max = 256; ///< payloads per node whose link is not up
inline constexpr std::size_t datagram_peers_max = 1'024; ///< nodes that messages wait for
inline constexpr time_ms datagram_idle_ms = 60'000;      ///< without messages; as pool_config::idle_ms

class datagram_shell final : public message_transport {
public:
  explicit datagram_shell(std::unique_ptr<datagram_sockets> sockets) : sockets_(std::move(sockets)) {}

  transport_traits traits() const override { return dtls_traits; }
  expected<transport_listener> listen(const transport_address& address) override;
  expected<unit> start_with_node() override;
  void carry(parcel p) override;
  void stop_listening() override;

private:
  /// A link, by the peer's address. `peer` is set once the link is up.
  struct entry {
    std::unique_ptr<datagram_link> machine;
    identity dialled; ///< the node that we expect; none: the peer dialled
    identity peer;
    bytes local;             ///< our address that the peer dialled; empty: we dialled
    bool introduced = false; ///< whether our adverts were sent on it
    time_ms active = 0;
  };
  /// Messages that wait for a link. `addresses` are still to be tried, the last one first.
  struct waiting {
    std::vector<parcel> parcels;
    std::vector<bytes> addresses;
    bool asked = false;
    error last;
  };

  time_ms now() const { return host().now(); }
  node_services& services() const { return *host().core().services; }
  datagram_link_config config() const;
  void find(const identity& to);
  void found(const identity& to, std::vector<bytes> addresses, const error& why);
  void dial_next(const identity& to);
  void take(const bytes& from, const bytes& datagram, const bytes& local);
  void accept(const bytes& from, const bytes& datagram, const bytes& local);
  expected<unit> renew_context();
  template <class F>
  void run(const bytes& address, F input);
  void perform(const bytes& address, datagram_link_effects& fx);
  void send_datagram(const bytes& to, const bytes& datagram, const bytes& local);
  void came_up(const bytes& address, entry& e, const link_up& up);
  void close_if_banned(const identity& peer, const error& verdict);
  void flush(const identity& peer);
  void ended(const bytes& address, const error& why);
  void tick();
  void schedule();

  std::unique_ptr<datagram_sockets> sockets_;
  std::optional<dtls_context> context_;
  time_ms renewed_ms_ = 0; ///< when the context was made
  std::optional<dtls_listener> listener_;
  credit_ptr credit_; ///< of the datagram that is handled now
  std::uint64_t life_ = 0;
  std::map<bytes, entry> links_;
  std::map<identity, bytes> by_peer_; ///< links that are up
  std::map<identity, waiting> waiting_;
  tick_timer timer_;
};

} // namespace hanse
