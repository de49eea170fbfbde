// The steps that carry messages and effects between the parts of a router. Each namespace is one file, which reads from
// top to bottom. This header has only the places at which one of them is entered from another.
#pragma once

#include "hanse/transport/router/internal/router_parts.hpp"

namespace hanse::internal {

/// From a post to a link, a carrier, or an engine here.
namespace sending {
void take_posts(router_parts& r, std::vector<post> posts);
void send_or_hold(router_parts& r, post&& p);             ///< enters at the flow control
void send_held(router_parts& r, std::vector<post> posts); ///< that the flow control has released
void follow_barriers(router_parts& r);                    ///< sends what their answers release
void tend_windows(router_parts& r);
void send(router_parts& r, post&& p);                          ///< enters behind the flow control
void send_copies(router_parts& r);                             ///< that the group table has ready
void resolve(router_parts& r, envelope&& e, time_ms since_ms); ///< enters with an id, behind the stream
void resolve_waiting(router_parts& r);                         ///< all messages without a route
void resolve_overdue(router_parts& r);                         ///< those that have waited for route_patience_ms
void send_to_node(router_parts& r, const identity& node, envelope&& e, bool dials); ///< by any way that `e` allows
void hand_to_link(router_parts& r, const identity& node, envelope&& e, bool dials = true, std::size_t count = 1);
} // namespace sending

/// How a message of this node ends. A reliable one is done, has failed without having been handled, or is `in_doubt`.
namespace outcomes {
void take_answer(router_parts& r, const inbound& in);
void settle(router_parts& r, message_id id, answer&& a);
void settle_unheard(router_parts& r, message_id id, error why);
void give_up(router_parts& r, message_id id, const error& why);
void give_up_calls_to(router_parts& r, const identity& engine, const char* why);
void fail_post(router_parts& r, const post& p, const error& why); ///< before it was sent
void drop_post(router_parts& r, post p, const error& why);        ///< the same, and counts it; also for a burst
void refuse(router_parts& r, const envelope& e, const error& why);
void unsent(router_parts& r, std::vector<outbound> messages, const error& why);
void retry(router_parts& r);
void end_overdue(router_parts& r);
} // namespace outcomes

/// Unreliable calls whose link has broken.
namespace lost_calls {
bool is_plain_call(const post& p);
void link_ends(router_parts& r, const identity& peer, link_id id); ///< precondition: it is still in the table
void peer_down(router_parts& r, const identity& peer);
void peer_up(router_parts& r, const identity& peer);
void end_unreachable(router_parts& r);
bool is_stop_note(const envelope& m);
void announce_stop(router_parts& r);                ///< precondition: this node takes no more messages
bool take_note(router_parts& r, const inbound& in); ///< returns false if the message is not for this step
} // namespace lost_calls

/// From a link to an engine, a service, a waiting request, or the node itself.
namespace receiving {
void take_messages(router_parts& r, const identity& peer, std::vector<inbound> messages);
void screen(router_parts& r, inbound&& in); ///< enters behind the check of the host
void screen_again(router_parts& r, early_for what);
void dispatch(router_parts& r, inbound&& in); ///< enters behind the stream or the check for replays
void answer_barriers(router_parts& r);        ///< that have passed
void reject(router_parts& r, const inbound& in, const error& why);
} // namespace receiving

/// The effects of reliable streams.
namespace streaming {
void perform(router_parts& r, unicast_effects&& effects);
void handled(router_parts& r, const stream_ref& delivery, errc result);
void note_stream(router_parts& r, const identity& here, const envelope& e);
void after_streams(router_parts& r, const reliable_unicast::stream_filter& is_meant, std::function<void()> then);
bool release_followers(router_parts& r); ///< returns whether there were any
bool release_unwritten(router_parts& r); ///< likewise
} // namespace streaming

/// What it means for messages, adverts and monitors that a link comes up or goes away.
namespace linking {
void link_up(router_parts& r, link_id id, const receiver& link, const link_peer& far);
void link_closed(router_parts& r, link_id id, const error& why);
void keep_link(router_parts& r, const identity& peer, const std::string& address);
expected<unit> keep_link_for_program(router_parts& r, const identity& peer, const std::string& address);
void break_link(router_parts& r, const identity& peer, const error& why);
void hurry_dials(router_parts& r, const identity& node);
void note_use(router_parts& r, const link_in_use& link, const envelope& e);
void set_tenure(router_parts& r, const link_in_use& link);
void greet(router_parts& r, const identity& peer);
bool dial_for_messages(router_parts& r); ///< returns whether anything has happened
void prepare_links(router_parts& r);     ///< the last step before messages and adverts leave
void renew_ids(router_parts& r);
void perform(router_parts& r, pool_effects&& fx);
} // namespace linking

/// Which messages cause a lookup.
namespace searching {
bool is_sought(router_parts& r, const envelope& e, const error& why, time_ms since_ms);
void doubt_host(router_parts& r, const identity& node, const envelope& e);
void take_lookup(router_parts& r, const inbound& in);
bool follow_lookups(router_parts& r); ///< returns whether anything has happened
} // namespace searching

/// The messages of monitors, in both directions.
namespace watching {
void take_monitor(router_parts& r, const inbound& in);
void tell(router_parts& r, const identity& node, monitor_message m);
monitor_message report_of_end(const router_parts& r, const identity& node, const identity& engine);
void tell_end(router_parts& r, const identity& node, const identity& engine);
void perform(router_parts& r, monitor_effects&& fx);
} // namespace watching

/// Engines that come to this node, move, or leave it.
namespace placing {
void add_engine(router_parts& r, engine_entry e);
void engine_restarted(router_parts& r, const identity& engine);
expected<engine_entry> remove_engine(router_parts& r, const identity& engine, const error& reason,
                                     bytes exit_reason = {});
void retire(router_parts& r);
void follow_move(router_parts& r, const engine_moved& moved); ///< of an engine elsewhere
void follow_copies(router_parts& r);
void take_over(router_parts& r);
} // namespace placing

/// Lets a part fill in its effects, and performs them.
template <class Input>
void with_streams(router_parts& r, Input input) {
  unicast_effects fx;
  input(fx);
  streaming::perform(r, std::move(fx));
}
template <class Input>
void with_pool(router_parts& r, Input input) {
  pool_effects fx;
  input(fx);
  linking::perform(r, std::move(fx));
}
template <class Input>
void with_monitors(router_parts& r, Input input) {
  monitor_effects fx;
  input(fx);
  watching::perform(r, std::move(fx));
}

} // namespace hanse::internal
