// Listens, dials, and starts links. The router decides which ones (transport/router/linking.cpp), and sends to a
// link directly once it is up. Transports (transport.hpp) open the streams.
#pragma once

#include "hanse/actors/base/mem_network.hpp"
#include "hanse/actors/transport/internal/node_transports.hpp"
#include "hanse/actors/transport/link_shell.hpp"

#include <caf/stateful_actor.hpp>

namespace hanse {

struct transport_options {
  link_config link; ///< for every link, except its peer and the `life` of its hello
  session_maker sessions;
  const mem_wires* wires = nullptr; ///< of the simulator
  int dial_timeout_ms = 10'000;
  internal::node_transports transports;
  std::optional<key_pair> key = {}; ///< of the node, for batches of several sources
  std::size_t memory_bytes = 0;     ///< as in limit_settings
  bool replaces_middleman = false;  ///< as in node_core
};

class transport_shell {
public:
  using pointer = transport_actor::pointer;
  static inline const char* name = "hanse.transport";

  /// The router is spawned after the transport, so its handle is filled in later, before the transport's first message.
  transport_shell(pointer self, services_ptr services, transport_options options,
                  std::shared_ptr<const router_actor> router);
  ~transport_shell();
  transport_shell(const transport_shell&) = delete;
  transport_shell& operator=(const transport_shell&) = delete;

  transport_actor::behavior_type make_behavior();

private:
  struct open_listener {
    socket_fd ready;
    std::shared_ptr<stream_transport> transport;
    std::string address;
  };

  expected<std::string> listen(const std::string& text);
  void stop_listening(const std::string& address);
  void dial(const pool_effects::dial_request& request);
  void dialled(link_id id, int fd, const error& why);
  const std::shared_ptr<socket_poller>& poller();
  void close_listeners();
  void accept_next(std::uint64_t listener);
  void admit(std::uint64_t listener, incoming_stream incoming);
  /// `request` is null for a link that this node accepts.
  link_actor spawn_link(link_id id, const pool_effects::dial_request* request, socket_fd fd = {});
  void close(link_id id, const error& why, bool graceful);

  pointer self_;
  services_ptr services_;
  transport_options options_;
  std::shared_ptr<const router_actor> router_;
  std::uint64_t life_ = 0;
  std::shared_ptr<link_memory> memory_ = std::make_shared<link_memory>(options_.memory_bytes);
  std::map<link_id, link_actor> links_;
  std::map<link_id, pool_effects::dial_request> dialling_;
  std::shared_ptr<socket_poller> poller_;            ///< made with the first socket
  std::map<std::uint64_t, open_listener> listeners_; ///< by their ids in the poller
  std::size_t refused_ = 0;                          ///< connections that were refused and are not closed yet
  bool stopping_ = false;
};

} // namespace hanse
