// How a gateway answers the messages that the router has brought to a plain actor: with posts, at once.
#pragma once

#include "hanse/actors/engine/gateways/reply_channel.hpp"
#include "hanse/actors/engine/handles/proxy_context.hpp"

namespace hanse::internal {

class post_replies final : public reply_channel {
public:
  explicit post_replies(std::shared_ptr<proxy_context> context) : context_(std::move(context)) {}

  void answer(post&& p, byte_view homes, compat::host_type* host) override;
  void confirm(const stream_ref& message, errc result, compat::host_type* host) override;
  errc result_of(const caf::error& of_handler) const override;
  void refuse(const inbound& in, const error& why, compat::host_type* host) override;

private:
  const std::shared_ptr<proxy_context> context_;
};

} // namespace hanse::internal
