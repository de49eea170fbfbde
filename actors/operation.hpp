// What the program `hanse` needs of a node beyond the interface for users. With port.hpp, this is all that its clients
// and commands reach. Most of these functions wait, so actors must not call them. This header is not installed.
#pragma once

#include "hanse/actors/base/internal/log_losses.hpp"
#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/actors/carriers/spool_directory.hpp"
#include "hanse/actors/committees/internal/quorum_run.hpp"
#include "hanse/actors/engine/internal/engine_catalog.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/actors/parts/internal/content_files.hpp"
#include "hanse/actors/parts/internal/last_copies.hpp"
#include "hanse/protocols/routing/engine_address.hpp"

namespace hanse::operate {

/// Lets the other fibers of this thread run while a call to the node waits. `waker` returns a function by which any
/// thread ends the `pause` of the calling fiber.
void wait_as_fiber(std::function<void()> (*waker)(), void (*pause)());

// --- the disk ---

expected<unit> await_store(const node& n); ///< until all that the node's actors have stored is durable
expected<unit> commit(const node& n);      ///< the same for durable engines
bool has_mirror(const node& n);
void make_room_for_deleting(const node& n); ///< also on a full disk

/// Commits, and then reads all rows as they are at one moment.
expected<unit> read_database(const node& n, const std::function<expected<unit>(const std::vector<record>&)>& take);

// --- who holds the capacity ---

struct holding {
  identity holder;       ///< a node, or the receiver or source of messages of this node
  std::string_view what; ///< the name of a limit (capacity.hpp), or `kept_bytes`
  std::uint64_t amount = 0;
  std::uint64_t size = 0; ///< of the limit; 0 for `kept_bytes`, which share what an engine's quota leaves free
  identity engine = {};   ///< that has the `kept_bytes`
};

/// Leaves out what the node holds itself.
expected<std::vector<holding>> holdings_of(node& n);

/// Each running durable engine refuses the messages that it keeps for `holder`, gives up its undelivered messages to
/// `holder`, and forgets that party's idempotency keys and old watermarks. Returns when these changes are on the disk.
expected<unit> drop_holdings(node& n, const identity& holder);

// --- stopping ---

expected<unit> retire(const node& n); ///< tells other nodes that the engines of this one end
expected<std::size_t> count_open_requests(node& n);

/// Lets each durable engine finish what it has queued, and begin no later turn. Returns these engines.
expected<std::set<identity>> pause_after_queued(node& n);
bool has_turns_left(const node& n, const identity& engine);

/// Stops the turns of a durable engine, and waits for their commits. Returns false if no such engine runs.
bool stop_turns(const node& n, const identity& engine);

// --- engines ---

expected<engine_entry> hosted_engine(const node& n, const identity& engine); ///< error: `not_found`

/// Prepares the rules of an engine in a program. Error: `bad_config` (an unknown group).
expected<std::shared_ptr<const engine_access>> access_of(const node& n, access_rules rules, const identity& engine,
                                                         const std::vector<identity>& serves);

std::vector<internal::declared_engine> declared_engines(const node& n); ///< those of its stack and its configuration

/// See quorum_run.hpp for these two. They do not wait.
std::shared_ptr<internal::quorum_run> start_quorum(const node& n, const caf::strong_actor_ptr& actor,
                                                   internal::quorum_request request, internal::quorum_run::reader read,
                                                   internal::quorum_run::ending end);
void certify(const node& n, const caf::strong_actor_ptr& actor, internal::quorum_request request,
             std::function<void(expected<evidence>)> end);

bool has_default_rule(const node& n);
std::vector<identity> grantees_of(const node& n, const identity& engine);

std::uint64_t count_unsent(const node& n, const identity& engine); ///< in the outbox of a durable engine that runs

/// Counts the workflows on the disk, but at most `workflows_counted_max`. More: each scrape of the metrics takes
/// longer.
inline constexpr std::size_t workflows_counted_max = 100'000;
expected<std::uint64_t> count_workflows(const node& n, const identity& engine);

/// Answers the requests that an engine has stored, and then ends the engine if it runs. A stopped engine needs its
/// `key` to sign the answers. A stale copy stays silent, because its callers wait for the newer copy. Nothing is
/// written, so this works on a full disk. The engine's last advert says that it was deleted. If the callers cannot be
/// told, the node logs `callers_not_told`. Errors: those of node::release.
expected<unit> end_with_last_answers(node& n, const identity& engine, const std::optional<key_pair>& key);

/// Returns the key of a durable child, if its parent has stored it.
std::optional<key_pair> key_of_child(node& n, const identity& parent, const identity& child);

// --- other nodes ---

identity host_of(node& n, const identity& party); ///< the node of an engine, also of a hidden one; otherwise, `party`
bool has_forgotten(const node& n, const identity& peer);
std::optional<std::string> host_with_small_packets(const node& n,
                                                   const identity& peer); ///< if its path drops large ones
expected<route> route_to(const node& n, const identity& destination);
expected<std::vector<internal::missing_cause>> missing_causes(const node& n);

/// Answers the requests of a protocol between nodes. `admit` must not wait. Each `answer` runs in a thread of its own.
expected<unit> serve_in_background(node& n, const std::string& protocol,
                                   std::function<expected<unit>(const identity& caller)> admit,
                                   std::function<bytes(const envelope&)> answer);

/// Connects to the node of an engine's address. Errors: those of parse_engine_address.
expected<identity> dial_engine(const node& n, std::string_view address);

/// The same for an address that counts as advertised by another node. Error: `permission_denied`.
expected<unit> dial_for_program(const node& n, const engine_address& where);

// --- domains and topics ---

std::uint8_t level_of(const node& n, const identity& domain, const identity& member); ///< see node_core for these four
identity node_of(const node& n, const identity& sender);
std::uint64_t member_changes(const node& n);
std::vector<node_core::place_in_domain> places_of(const node& n, const identity& member);

/// Leaves a domain as a domain_handle does. Returns sentences about the events and files that only this node has.
expected<std::vector<std::string>> leave_domain(const node& n, const identity& domain, bool force);

/// First waits up to `wait_ms`, for as long as members that are online are copying events and files.
expected<internal::left_behind> left_behind_in(const node& n, const identity& domain, std::uint32_t wait_ms);

/// Finds the former members for which this node holds blocks that no present member is known to have put.
expected<internal::replica_bytes> replicas_of_former_members(const node& n, const domain_report& domain);

expected<unit> renew_topic(const node_parts& n, const bytes& advert); ///< also if it was removed

/// Returns the adverts of all topics that the node has stored, also of removed ones.
expected<std::vector<topic_advert>> stored_topic_adverts(const node& n);

} // namespace hanse::operate
