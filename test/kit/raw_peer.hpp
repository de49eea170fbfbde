// A node made by hand over a blocking socket, which sends what no honest node sends. For tests of what strangers can
// do.
#pragma once

#include "hanse/protocols/routing/advert.hpp"
#include "hanse/protocols/wire/message_batch.hpp"
#include "hanse/transport/link/link.hpp"
#include "hanse/transport/session/tls_session.hpp"

#include <arpa/inet.h>
#include <chrono>
#include <functional>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

namespace hanse::test {

/// A TCP connection to a port of this machine, from the loopback address `from`; -1 if it was refused.
inline int connect_from(const char* from, std::uint16_t port) {
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in a{};
  a.sin_family = AF_INET;
  ::inet_pton(AF_INET, from, &a.sin_addr);
  const bool bound = ::bind(fd, reinterpret_cast<sockaddr*>(&a), sizeof a) == 0;
  a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  a.sin_port = htons(port);
  if (bound && ::connect(fd, reinterpret_cast<sockaddr*>(&a), sizeof a) == 0) return fd;
  ::close(fd);
  return -1;
}

class raw_peer {
public:
  raw_peer(const key_pair& key, std::uint16_t port, const char* from = "127.0.0.1")
      : key_(key), tls_(*tls_context::make(key)), fd_(connect_from(from, port)) {
    link_config config;
    config.self = key.identity();
    config.ours.advert = sign(node_advert{key.identity(), now(), {}, {}, "raw"}, key).wire;
    config.ours.life = random_.next_u64();
    link_.emplace(link_role::dialer, tls_.dial(std::nullopt), std::move(config), random_);
    if (fd_ < 0) return;
    call([&](auto& fx) { link_->start(now(), fx); });
    const auto deadline = now() + 5000;
    while (is_open() && link_->state() != link_state::up && now() < deadline) read(100);
  }
  ~raw_peer() { close(); }
  raw_peer(const raw_peer&) = delete;
  raw_peer& operator=(const raw_peer&) = delete;

  static time_ms now() {
    return static_cast<time_ms>(
        std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch())
            .count());
  }

  bool is_up() const { return is_open() && link_->state() == link_state::up; }
  const key_pair& key() const { return key_; }
  const identity& far() const { return link_->peer(); }
  std::size_t answers() const { return answers_; }     ///< payloads that came
  std::function<void(const shared_bytes&)> on_payload; ///< must not send

  void close() {
    if (fd_ >= 0) ::close(std::exchange(fd_, -1));
  }

  /// Reads what comes within so long, and answers pings.
  void read(int wait_ms) {
    pollfd p{fd_, POLLIN, 0};
    if (!is_open() || ::poll(&p, 1, wait_ms) <= 0) return;
    std::array<std::byte, 64 * 1024> buffer;
    const auto count = ::recv(fd_, buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (count <= 0) return close();
    call([&](auto& fx) { link_->received(byte_view{buffer}.first(static_cast<std::size_t>(count)), now(), fx); });
  }

  void send_adverts(const std::vector<bytes>& wires) {
    call([&](auto& fx) { (void)link_->send_adverts(encode_adverts(wires), fx); });
  }
  void send_payload(byte_view payload) {
    call([&](auto& fx) { (void)link_->send_data(payload, fx); });
  }

  /// Signs and sends messages of one source, in as few payloads as they fit.
  void send(const key_pair& source, const std::vector<envelope>& messages) {
    for (std::size_t i = 0; i < messages.size(); i += batch_size_max) {
      std::vector<const envelope*> some;
      for (auto j = i; j < std::min(i + batch_size_max, messages.size()); ++j) some.push_back(&messages[j]);
      send_payload(seal(source, some, random_));
    }
  }

  /// A tell from `source`, valid in all respects.
  envelope message(const identity& source, const identity& to, const protocol_id& protocol) {
    envelope e;
    e.source = source;
    e.destination = to;
    e.id = last_id_ = std::max<message_id>(last_id_ + 1, now() * 1000);
    e.protocol = protocol;
    e.sent_ms = now();
    return e;
  }

  random_source& random() { return random_; }

private:
  bool is_open() const { return fd_ >= 0 && link_->state() != link_state::closed; }

  template <class F>
  void call(F input) {
    if (!is_open()) return;
    link_effects fx;
    input(fx);
    link_->flush(now(), fx);
    answers_ += fx.data.size();
    if (on_payload) std::ranges::for_each(fx.data, on_payload);
    for (std::size_t sent = 0; sent < fx.output.size();) {
      const auto count = ::send(fd_, fx.output.data() + sent, fx.output.size() - sent, MSG_NOSIGNAL);
      if (count <= 0) return close();
      sent += static_cast<std::size_t>(count);
      link_->written(static_cast<std::size_t>(count), now());
    }
  }

  key_pair key_;
  system_random random_;
  tls_context tls_;
  int fd_;
  std::optional<hanse::link> link_;
  std::size_t answers_ = 0;
  message_id last_id_ = 0;
};

} // namespace hanse::test
