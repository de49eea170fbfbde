// The control command drain, which stops a node when its engines have finished.
#include "hanse/actors/engine_copies.hpp"
#include "hanse/actors/operation.hpp"
#include "hanse/control/requests/nodes.hpp"
#include "hanse/node/commands/engine_names.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/hosting/engine_host.hpp"
#include "hanse/node/objects/failed_messages.hpp"
#include "hanse/protocols/turn/internal/turn_outbox.hpp"
#include "hanse/text/text_table.hpp"

#include <thread>
#include <unistd.h>

namespace hanse::app {
namespace {

constexpr std::size_t left_behind_named_max = 16, left_behind_line_max = 1024; ///< the error must fit a message

/// Lets the durable engines handle what they have queued, and waits while they deliver their messages to other nodes.
/// They begin no further turns, because a timer could send new messages for ever.
expected<unit> await_deliveries(const node_parts& n, const node_life& life, std::chrono::steady_clock::time_point end) {
  constexpr std::chrono::milliseconds silence_max{internal::outbox_retry_max_ms + 1000}; // each outbox tries by then
  HANSE_TRY(const auto engines, operate::pause_after_queued(*n.node));
  const auto count_work = [&engines, &n] {
    std::size_t count = 0;
    for (const auto& id : engines) {
      if (operate::has_turns_left(*n.node, id)) ++count;
      for (const auto& some : undelivered_of(*n.node, id)) count += engines.contains(some.receiver) ? 0 : some.count;
    }
    return count;
  };
  std::size_t before = SIZE_MAX;
  for (auto until = end; !life.is_ending(); std::this_thread::sleep_for(std::chrono::milliseconds{20})) {
    const auto left = count_work();
    if (std::exchange(before, left) != left) until = std::min(end, steady_now() + silence_max);
    if (left == 0 || steady_now() >= until) break;
  }
  return ok();
}

/// Says in sentences which messages the durable engines have not delivered.
expected<std::vector<std::string>> list_undelivered(const node_parts& n, const engine_names& names) {
  HANSE_TRY(const auto stored, stored_engines(*n.node));
  std::vector<std::string> list;
  for (const auto& e : stored)
    for (const auto& [receiver, count, followers] : undelivered_of(*n.node, e.id)) {
      auto says = names.brief(e.id) + " has not delivered " + std::to_string(count) + " of its messages to " +
                  names.brief(receiver) + ". Messages to that receiver may wait if they come from ";
      for (const auto& follower : followers) says += names.brief(follower) + ", and from ";
      list.push_back(says + "an engine that has heard of these");
    }
  return list;
}

/// Waits for the deliveries of a node that is about to stop. Fails with `truncated` if others still need the node.
expected<unit> hand_over(const node_parts& n, const node_life& life, const engine_names& names,
                         std::chrono::steady_clock::time_point end) {
  HANSE_CHECK(await_deliveries(n, life, end));
  std::string says;
  const auto add = [&says](const std::vector<std::string>& left, const char* remedy) {
    for (std::size_t i = 0; i < std::min(left.size(), left_behind_named_max); ++i)
      says += "\n  " + printable(left[i], left_behind_line_max);
    if (left.size() > left_behind_named_max)
      says += "\n  and " + std::to_string(left.size() - left_behind_named_max) + " more";
    if (!left.empty()) says += std::string{"\n    "} + remedy;
  };
  HANSE_TRY(const auto messages, list_undelivered(n, names));
  add(messages, "Start its programs, too. To give the messages up, run `hanse engine delete --force SENDER`, or "
                "`hanse engine resume RECEIVER --end-waiting` at the receiver's node.");
  HANSE_TRY(const auto domains, n.domains->summaries());
  for (const auto& domain : domains) {
    const auto rest = std::chrono::ceil<std::chrono::milliseconds>(end - steady_now()).count();
    const auto wait_ms = life.is_ending() || rest < 0 ? 0 : static_cast<std::uint32_t>(rest);
    HANSE_TRY(const auto left, operate::left_behind_in(*n.node, domain.domain, wait_ms));
    add(left.events, "Start the nodes that are away, or run `hanse topic keep` at another member.");
    add(left.files, "Start a member that has a lasting disk and space, or run `hanse get CAPABILITY --keep --from "
                    "THIS_NODE` at another member.");
  }
  if (says.empty()) return ok();
  return error{errc::truncated,
               "the node stops, but others still need it; keep its data_dir, and start it again:" + says};
}

/// Stops the node when its engines have handled what they received, and have delivered what they can. Other nodes learn
/// at once that the engines end. If the node leaves something behind, its answer is a progress line before the error.
expected<drain_request::reply> drain(const node_parts& n, node_life& life, const drain_request& r,
                                     control_request& context) {
  life.set_ready(false);
  const engine_names names{n}; // before the engines' adverts end
  HANSE_CHECK(operate::retire(*n.node));
  const auto end = steady_now() + std::chrono::milliseconds{r.timeout_ms};
  HANSE_TRY(auto open, operate::count_open_requests(*n.node));
  while (open > 0 && steady_now() < end && !life.is_ending()) {
    std::this_thread::sleep_for(std::chrono::milliseconds{20});
    HANSE_TRY(open, operate::count_open_requests(*n.node));
  }
  const auto handed_over = hand_over(n, life, names, end);
  const drain_request::reply answer{open, static_cast<std::uint32_t>(::getpid())};
  if (!handed_over) context.progress(message_of(answer));
  life.request_end();
  HANSE_CHECK(handed_over);
  return answer;
}

} // namespace

command_table drain_commands(const node_parts& n, node_life& life) {
  return {serve<drain_request>(drain, n, life)};
}

} // namespace hanse::app
