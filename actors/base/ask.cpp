// The part of `ask` that lets a fiber wait for a response without blocking its thread.
#include "hanse/actors/base/internal/ask.hpp"

#include <atomic>

namespace hanse::internal {
namespace {

struct awaited_response {
  caf::message content;
  std::atomic<bool> has_arrived = false;
};

/// Stands in as the sender of one request. It has no mailbox, so the thread that responds also wakes the fiber.
class response_catcher final : public compat::proxy {
public:
  response_catcher(caf::actor_config& config, std::shared_ptr<awaited_response> response, std::function<void()> wake)
      : proxy(config), response_(std::move(response)), wake_(std::move(wake)) {}

  bool enqueue(caf::mailbox_element_ptr what, compat::host_type*) override {
    if (!what->mid.is_response() || is_taken_.exchange(true)) return true;
    response_->content = std::move(what->payload);
    response_->has_arrived = true;
    wake_();
    return true;
  }

  const char* name() const override { return "hanse.response"; }
  void kill_proxy(compat::host_type*, caf::error) override {}

private:
  const std::shared_ptr<awaited_response> response_;
  const std::function<void()> wake_;
  std::atomic<bool> is_taken_ = false;
};

} // namespace

expected<caf::message> ask_from_fiber(const node_core& core, const caf::strong_actor_ptr& receiver,
                                      caf::message request) {
  if (!receiver) return to_hanse(caf::make_error(caf::sec::invalid_argument));
  const auto response = std::make_shared<awaited_response>();
  const auto sender = compat::make_proxy<response_catcher>(core.system, core.system.next_actor_id(), response,
                                                           fibers_of_thread->waker());
  compat::deliver(receiver, sender, caf::make_message_id(1), std::move(request), nullptr); // CAF answers for the dead
  while (!response->has_arrived) fibers_of_thread->pause();
  if (response->content.match_elements<caf::error>()) return to_hanse(response->content.get_as<caf::error>(0));
  return std::move(response->content);
}

} // namespace hanse::internal
