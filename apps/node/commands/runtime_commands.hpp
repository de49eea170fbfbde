// The commands of the control socket, a table for each subject. Commands keep no state. Each table names the parts of
// the runtime that its commands use, and these must outlive it.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/control/control_backend.hpp"
#include "hanse/node/life/node_life.hpp"
#include "hanse/node/mirror/mirror_status.hpp"
#include "hanse/text/json/json_members.hpp"

namespace hanse::app {

class guarded_engines;
class program_subscriptions;

using named_command = std::pair<const char*, control_backend::command>;
using command_table = std::vector<named_command>;

/// Each of these is in the file of its subject, such as runtime_topics.cpp.
command_table node_commands(const node_parts& n, const node_config& config, const node_life& life);
command_table route_commands(const node_parts& n, const node_config& config, const node_life& life);
command_table doctor_commands(const node_parts& n, const node_config& config, guarded_engines& engines,
                              const mirror_status& mirror);
command_table drain_commands(const node_parts& n, node_life& life);
command_table send_commands(const node_parts& n, const node_life& life);
command_table domain_commands(const node_parts& n, const node_config& config, const node_life& life);
command_table sync_file_commands(const node_parts& n, const node_life& life);
command_table figure_commands(const node_parts& n);
command_table holder_commands(const node_parts& n);
command_table value_commands(const node_parts& n, const node_life& life);
command_table topic_commands(const node_parts& n, program_subscriptions& subscriptions);
command_table block_commands(const node_parts& n, const node_life& life);
command_table engine_commands(const node_parts& n, guarded_engines& engines);
command_table spread_commands(const node_parts& n);
command_table upkeep_commands(const node_parts& n, const node_config& config, node_life& life, guarded_engines& engines,
                              mirror_status& mirror);

/// With `own`, the node is its own client for requests that name a file.
command_table move_commands(guarded_engines& engines, control_backend& own, const node_life& life);

/// Makes the command for a Request. It calls `run` with `parts`, the Request, and the control_request if `run` takes
/// that.
template <request_type Request, class Run, class... Parts>
named_command serve(Run run, Parts&... parts) {
  const auto answer = [run, &parts...](control_request& context) -> control_result {
    HANSE_TRY(auto request, read_request<Request>(*context.in.whole()));
    const expected<typename Request::reply> reply = [&] {
      if constexpr (std::is_invocable_v<Run, Parts&..., Request, control_request&>)
        return std::invoke(run, parts..., std::move(request), context);
      else
        return std::invoke(run, parts..., std::move(request));
    }();
    if (!reply) return reply.error();
    return message_of(*reply);
  };
  return {Request::info.command, control_backend::command{answer, Request::info.audience == audience::programs}};
}

} // namespace hanse::app
