// The durable objects of an engine, for operators: what they store, what they wait for, and how to end a wait. These
// functions wait for the disk, so actors must not call them. They see committed data only, and can fail like those of
// engine_data.hpp.
#pragma once

#include "hanse/actors/node.hpp"
#include "hanse/protocols/turn/key_change.hpp"

namespace hanse {

struct waiting_conversation {
  std::uint64_t number = 0; ///< rises from one conversation to the next
  std::string key;          ///< of its object
  std::string handler;      ///< that continues it
  time_ms since_ms = 0, timeout_at_ms = 0;
  std::vector<identity> waits_for;      ///< the engines that have not answered yet
  std::vector<identity> unreached = {}; ///< those of them that a running engine fails to reach
};

/// A turn that holds its key. `send_again` and `drop_given_up` of given_up.hpp take its number.
struct failed_object {
  std::uint64_t number = 0;
  std::string key;
  identity sender; ///< of its message; for a timer or a continuation, the engine itself
  std::uint32_t tries = 0;
  time_ms next_try_ms = 0;
  error why;
};

struct object_state {
  std::string key;
  bytes state; ///< one msgpack value
};

struct stored_object {
  struct timer {
    std::string name, handler;
    time_ms due_ms = 0;
  };
  struct message {
    identity sender;
    time_ms since_ms = 0;
  };

  time_ms since_ms = 0; ///< 0 if there are only postponed messages
  bytes state;          ///< one msgpack value; empty if it is that of a new object
  std::vector<timer> timers;
  std::vector<waiting_conversation> conversations;
  std::vector<message> promised; ///< requests that it has yet to answer
  std::vector<message> postponed;
  std::optional<failed_object> failed = {};
  std::string state_type = {}; ///< of a running engine in C++, as JSON (docs/reference/values.md); otherwise empty
};

/// How far an engine is with the last change of the engines that share its keys.
struct spread_progress {
  struct moving_key {
    std::string key;
    identity at, to;
    bool has_two_objects = false; ///< only the engine `to` knows that
  };

  std::vector<identity> from, to; ///< empty if the engine has never had a change
  bool has_begun = false;
  bool is_finished = false;
  std::vector<identity> waits_for = {}; ///< the engines that lack the change, or have not offered all their keys yet
  std::vector<moving_key> keys = {};    ///< some of those that have not arrived yet
  std::size_t open_questions = 0;       ///< that it has passed on, and whose answers it has to send; at most 1024
};

/// Returns at most `limit` keys that begin with `prefix`, in order, starting at `from`.
expected<std::vector<std::string>> object_keys(node& n, const identity& engine, std::string_view prefix = {},
                                               std::string_view from = {}, std::size_t limit = 128);

/// Errors: `not_found`.
expected<stored_object> read_object(node& n, const identity& engine, std::string_view key);

/// Returns at most `limit` conversations whose numbers are above `after`, oldest first.
expected<std::vector<waiting_conversation>> waiting_conversations(node& n, const identity& engine,
                                                                  std::uint64_t after = 0, std::size_t limit = 128);

/// Returns at most `limit` failed turns whose numbers are above `after`, oldest first.
expected<std::vector<failed_object>> failed_objects(node& n, const identity& engine, std::uint64_t after = 0,
                                                    std::size_t limit = 128);

/// Returns no bytes if the object has the state of a new one, or does not exist.
expected<bytes> read_object_state(node& n, const identity& engine, std::string_view key);

/// Replaces the states of these objects, or makes the objects, in one turn. No handler runs, but their postponed
/// messages are tried again. Errors: `engine_down`, `bad_value`, `too_long`, `table_full`, and
/// `permission_denied` if another engine has one of the keys.
expected<unit> write_object_states(node& n, const identity& engine, std::vector<object_state> states);

/// Lets a conversation go on as after its timeout, and returns when that is durable.
/// Errors: `not_found`, `engine_down` (the engine does not run here).
expected<unit> end_conversation(node& n, const identity& engine, std::uint64_t number);

/// Erases an object as if it were done, and with its postponed messages. No handler runs. Errors: as above.
expected<unit> erase_object(node& n, const identity& engine, const std::string& key);

/// Tells an engine of a change. When each engine of both lists has been told, the objects move while calls go on.
/// Repeating a change does nothing, but can give up lost engines. Errors: `engine_down`, `bad_value`, `stale` (the last
/// change has not finished, or has not ended with `from`), `permission_denied` (the engine subscribes to a topic).
expected<unit> spread_keys(node& n, const identity& engine, const key_change& change);

/// Returns what `spread_keys` would, and changes nothing.
expected<unit> check_spread(node& n, const identity& engine, const key_change& change);

/// Lists at most `limit` keys. Errors: `engine_down`.
expected<spread_progress> progress_of_spread(node& n, const identity& engine, std::size_t limit = 16);

} // namespace hanse
