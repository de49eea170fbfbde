// How handles in a message become addresses, and back. CAF's `inspect` passes no context of ours, so the thread that
// encodes or decodes a message for a node sets a scope meanwhile.
#pragma once

#include "hanse/actors/engine/interface.hpp"
#include "hanse/protocols/routing/engine_access.hpp"
#include "hanse/protocols/wire/call_header.hpp"

namespace hanse::internal {

class handle_table;
class session;

class handle_scope {
public:
  /// `self`: the engine or node in whose name the decoded handles send.
  handle_scope(handle_table& table, const identity& self)
      : table(table), self(self), before_(std::exchange(now, this)) {}
  ~handle_scope() { now = before_; }
  handle_scope(const handle_scope&) = delete;
  handle_scope& operator=(const handle_scope&) = delete;

  handle_table& table;
  const identity& self;
  identity peer;                ///< the node that is charged for what decoding keeps
  bool knows_references = true; ///< false: actors are hosted as engines, so that the receiver can call them
  bool is_trial = false;        ///< handles are decoded as null
  bool wrote_reference = false;
  session* in_session = nullptr;    ///< through which the message comes or goes
  const provenance* from = nullptr; ///< of the message that is decoded
  passed_handles passed;            ///< the lineages of the handles that were encoded

  /// From whom the actors inherit their rules that are hosted as engines; see engine_access::for_child.
  struct {
    std::shared_ptr<const engine_access> access;
    std::string_view handler;
    identity guest;
  } parent;

  static inline thread_local handle_scope* now = nullptr;

private:
  handle_scope* before_;
};

/// What a body needs from the node of the current scope. Without a scope, each of them fails.
struct scoped_node {
  static caf::actor_system* system();
  static std::size_t size_max(); ///< of a message's arguments; this one needs no scope

  /// `is_stream_end`: even an engine gets a reference, which only the receiver of the stream knows.
  static expected<actor_address> address_of(const caf::strong_actor_ptr& actor, const engine_interface* interface,
                                            bool is_stream_end);
  static expected<caf::strong_actor_ptr> handle_of(const actor_address& address, const engine_interface* interface);

  // CAF's own `inspect` of a handle exchanges only an id with the serializer, and the actor with CAF's registry.
  static void expect_in_registry(caf::actor_id id); ///< before CAF puts it there
  static expected<actor_address> address_in_registry(caf::actor_id id, bool is_stream_end);
  static caf::actor_id put_in_registry(const caf::strong_actor_ptr& actor);
};

} // namespace hanse::internal
