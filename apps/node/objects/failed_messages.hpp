// A durable engine's dead letters and other failed messages, as the control socket and the client socket show them.
#pragma once

#include "hanse/actors/given_up.hpp"
#include "hanse/actors/object_data.hpp"
#include "hanse/control/requests/engines.hpp"
#include "hanse/protocols/turn/internal/resharding_state.hpp"
#include "hanse/protocols/turn/internal/unhandled_events.hpp"
#include "hanse/protocols/unicast/reliable_unicast.hpp"

#include <map>
#include <set>

namespace hanse::app {

failed_message describe_failed(const failed_object& turn);

/// Returns a page of an engine's failed messages: those that were set aside, then those that are dead letters or hold
/// an object. `after` is 0 at first, and then the "continue_after" of the last page.
expected<engine_set_aside_request::reply> list_failed_messages(node& n, const identity& engine, std::uint64_t after);

/// Whether the engine has undelivered messages or dead letters of objects that live on at other engines than the
/// `deleted` ones.
bool holds_messages(node& n, const identity& engine, const std::set<identity>& deleted = {});

/// Gives an engine that has shared keys a few seconds to deliver what it has confirmed for their objects.
void await_forwarded_messages(node& n, const identity& engine, const std::set<identity>& deleted);

/// The messages in the outbox of a durable engine for one receiver.
struct undelivered_messages {
  identity receiver;
  std::uint64_t count = 0;
  std::vector<identity> followers = {}; ///< have said that their own messages to that receiver may wait for these
};

/// These also work if the engine does not run. `undelivered_of` then reads its whole outbox from the disk.
std::vector<undelivered_messages> undelivered_of(node& n, const identity& engine);
bool has_undelivered(node& n, const identity& engine);

/// Returns the receivers of the engine's undelivered messages, except the `ignored` ones. It gives a running engine a
/// few seconds to deliver them. The messages of a resharding do not count; see `holds_messages`.
std::set<identity> await_own_messages(node& n, const identity& engine, const std::set<identity>& ignored);

/// Whether the engine keeps a message that it has sent as a dead letter, unless its receiver is `ignored`.
bool has_dead_letter_to_others(node& n, const identity& engine, const std::set<identity>& ignored);

/// Returns the last change that an engine has stored, also if it does not run.
std::optional<internal::resharding_state> spread_of(node& n, const identity& engine);

/// What a durable engine cannot get on with by itself.
struct engine_problems {
  std::string name; ///< its identity if it does not run
  bool has_dead_letters = false;
  std::map<internal::unhandled_cause, std::uint64_t> skipped_events;
  std::uint64_t used_bytes = 0, quota_bytes = 0; ///< the quota is 0 if it does not run
  std::vector<failed_object> failed;             ///< the oldest one, if any
  std::vector<waiting_conversation> waiting;     ///< the oldest few
  std::vector<identity> awaited_askers, owners;  ///< see restore_doubts.hpp
  std::vector<identity> retired_receivers;       ///< of its undelivered messages
  std::vector<internal::missing_cause> missing_causes;
  expected<unit> resharding = ok(); ///< the error that keeps it from beginning
};
expected<std::vector<engine_problems>> troubles_of_engines(node& n);

} // namespace hanse::app
