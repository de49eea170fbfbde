// Counts the bytes that TLS would add to a simulated node's links. These stay plain, because faults read their frames.
#pragma once

#include "hanse/transport/session/secure_session.hpp"

namespace hanse::app {

/// Wraps a plain session, and adds to `count` how many more bytes a TLS session would have sent.
class tls_meter final : public secure_session {
public:
  static constexpr std::size_t record_overhead =
      22; ///< a header, the type of content, and a tag (RFC 8446 section 5.2)

  /// `count` must outlive the session. Without a `role`, the handshake does not count.
  tls_meter(std::unique_ptr<secure_session> plain, std::optional<link_role> role, std::uint64_t& count)
      : plain_(std::move(plain)), role_(role), count_(count) {}

  expected<unit> start(bytes& output) override {
    const auto before = output.size();
    HANSE_CHECK(plain_->start(output));
    if (role_)
      count_ += (role_ == link_role::dialer ? dialer_handshake : acceptor_handshake) - (output.size() - before);
    return ok();
  }

  expected<unit> send(byte_view plaintext, bytes& output) override {
    HANSE_CHECK(plain_->send(plaintext, output));
    count_ += (plaintext.size() + record_size - 1) / record_size * record_overhead;
    return ok();
  }

  expected<std::size_t> receive(byte_view& input, std::span<std::byte> plaintext, bytes& output) override {
    return plain_->receive(input, plaintext, output);
  }
  expected<unit> export_secret(std::string_view label, byte_view context, std::span<std::byte> out) const override {
    return plain_->export_secret(label, context, out);
  }
  void shutdown(bytes& output) override { plain_->shutdown(output); }
  session_state state() const noexcept override { return plain_->state(); }
  const identity& peer() const noexcept override { return plain_->peer(); }
  bool partial() const noexcept override { return plain_->partial(); }
  std::string_view cipher() const noexcept override { return plain_->cipher(); }

private:
  static constexpr std::size_t record_size = 16 * 1024;
  static constexpr std::size_t dialer_handshake = 591, acceptor_handshake = 608; ///< bytes of tls_session

  const std::unique_ptr<secure_session> plain_;
  const std::optional<link_role> role_;
  std::uint64_t& count_;
};

} // namespace hanse::app
