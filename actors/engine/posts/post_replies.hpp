// How a gateway answers the messages that the router has brought to a plain actor: with posts, at once.
#pragma once

#include "hanse/actors/engine/handles/proxy_context.hpp"
#include "hanse/actors/port/reply_channel.hpp"

namespace hanse::internal {

class post_replies final : public direct_replies {
public:
  explicit post_replies(std::shared_ptr<proxy_context> context)
      : direct_replies(context->posts), context_(std::move(context)) {}

  errc result_of(const caf::error& of_handler) const override;
  void refuse(const inbound& in, const error& why, compat::host_type* host) override;

private:
  const std::shared_ptr<proxy_context> context_;
};

} // namespace hanse::internal
