// How a gateway answers the messages of a session: with frames of that session, behind all that this node has sent
// there before.
#pragma once

#include "hanse/actors/engine/sessions/session.hpp"
#include "hanse/actors/port/reply_channel.hpp"

namespace hanse::internal {

class session_replies final : public reply_channel {
public:
  explicit session_replies(std::shared_ptr<session> s)
      : reply_channel({.answer_bytes_max = SIZE_MAX, .requests_expire = false, .counts_bursts = true}, s.get()),
        session_(std::move(s)) {}

  void answer(post&& p, byte_view homes, compat::host_type* host) override {
    session_->send_answer(p.message, host, homes);
  }
  void confirm(const stream_ref&, errc, compat::host_type*) override {} // its chunk was acknowledged on arrival
  bool has_spare_capacity() const override { return session_->has_spare_capacity(); }

  /// A one-way call has no outcome, so the sender learns of its loss from the end of its handle.
  void refuse(const inbound& in, const error& why, compat::host_type* host) override {
    if (const auto call = read_call(in.message.body.view()); call && call->header.kind == call_kind::call)
      session_->tell_down({in.message.destination, call->header.target}, to_caf(why), host);
  }

private:
  const std::shared_ptr<session> session_;
};

} // namespace hanse::internal
