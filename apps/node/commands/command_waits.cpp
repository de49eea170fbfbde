#include "hanse/node/commands/command_waits.hpp"

#include "hanse/actors/operation.hpp"
#include "hanse/control/requests/content.hpp"
#include "hanse/control/requests/messages.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/control/requests/programs.hpp"
#include "hanse/control/requests/routes.hpp"
#include "hanse/control/requests/topics.hpp"
#include "hanse/control/requests/values.hpp"
#include "hanse/control/tasks/fiber_loop.hpp"
#include "hanse/node/commands/transfer_queue.hpp"

namespace hanse::app {
namespace {

/// These run as fibers on the one thread of their socket. Such a command may wait only in calls to the node,
/// `wait_for`, `run_blocking` and the functions of its control_request, and must hold no mutex meanwhile. It must not
/// use the disk.
constexpr const char* commands_without_thread[] = {send_request::info.command,
                                                   ping_request::info.command,
                                                   remote_request::info.command,
                                                   topic_publish_request::info.command,
                                                   topic_publish_batch_request::info.command,
                                                   topic_events_request::info.command,
                                                   domain_set_request::info.command,
                                                   domain_put_request::info.command,
                                                   domain_erase_request::info.command,
                                                   domain_update_request::info.command,
                                                   domain_get_request::info.command,
                                                   domain_keys_request::info.command,
                                                   domain_watch_request::info.command};

/// A handler or a subscriber may keep its program from reading for any time.
constexpr const char* commands_with_pauses[] = {host_engine_request::info.command,
                                                topic_subscribe_request::info.command};

/// Gets and puts have a queue each, because a put may read what a get writes.
template <class Request>
void queue_transfers(control_backend& backend) {
  auto& command = backend.commands.at(Request::info.command);
  const auto queue = std::make_shared<transfer_queue>(message_of(typename Request::progress{}));
  command.needs_thread = false;
  command.answer = [queue, answer = std::move(command.answer)](control_request& request) {
    return fiber_loop::current() ? queue->run(request, answer) : answer(request); // the simulator has no sockets
  };
}

} // namespace

void declare_waits(control_backend& backend) {
  queue_transfers<content_get_request>(backend);
  queue_transfers<content_put_request>(backend);
  for (const auto* name : commands_with_pauses) backend.commands.at(name).client_may_pause = true;
  for (const auto* name : commands_without_thread) {
    auto& command = backend.commands.at(name);
    command.needs_thread = false;
    command.answer = [run = std::move(command.answer)](control_request& request) {
      if (fiber_loop::current())
        operate::wait_as_fiber([] { return fiber_loop::current()->waker(); }, [] { fiber_loop::current()->pause(); });
      return run(request);
    };
  }
}

} // namespace hanse::app
