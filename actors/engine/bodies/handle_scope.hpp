// What a body needs from its node: the way from handles to addresses, and back.
//
// CAF's `inspect` passes no context of ours. So the thread that encodes or decodes a message for a node sets a scope
// meanwhile. Bodies are also written without a node, for example for the store. Those can name engines, and no other
// actors.
#pragma once

#include "hanse/actors/engine/interface.hpp"
#include "hanse/protocols/wire/call_header.hpp"

namespace hanse::internal {

/// While it exists, it is the scope of its thread. handles/message_scope.hpp has the implementation.
class handle_scope {
public:
  static inline thread_local handle_scope* now = nullptr; ///< null outside of a node

  handle_scope(const handle_scope&) = delete;
  handle_scope& operator=(const handle_scope&) = delete;

  virtual caf::actor_system& system() const = 0;
  virtual std::size_t size_max() const = 0; ///< of the message's arguments
  virtual bool is_peer_established() const = 0;
  virtual bool is_peer_own() const = 0; ///< then only the size and the depth of a message are limited

  virtual expected<actor_address> address_of(const caf::strong_actor_ptr& actor, const engine_interface* interface) = 0;
  virtual expected<caf::strong_actor_ptr> handle_of(const actor_address& address,
                                                    const engine_interface* interface) = 0;

  // CAF's own `inspect` of a handle exchanges only an id and a node with the serializer, and a local actor with CAF's
  // registry.
  virtual void expect_in_registry(caf::actor_id id) = 0; ///< before CAF puts it there
  /// With `is_stream_end`, even an engine gets a reference, which only the other end of the stream knows.
  virtual expected<actor_address> address_in_registry(const caf::node_id& node, caf::actor_id id,
                                                      bool is_stream_end) = 0;
  virtual caf::actor_id put_in_registry(const caf::strong_actor_ptr& actor) = 0;

  /// Returns the result of `decode`, whose handles are read as null. So a dry run leaves no proxies behind.
  virtual bool dry_run(const std::function<bool()>& decode) = 0;

  virtual void note_dropped_field(const std::string& type, const std::string& field) = 0;

  identity peer; ///< the node that is charged for what decoding keeps

protected:
  handle_scope() : before_(std::exchange(now, this)) {}
  ~handle_scope() { now = before_; }

private:
  handle_scope* before_;
};

inline caf::actor_system* system_of_scope() {
  return handle_scope::now ? &handle_scope::now->system() : nullptr;
}

inline std::size_t size_max_of_scope() {
  return handle_scope::now ? handle_scope::now->size_max() : message_size_max;
}

inline bool is_scope_of_own_peer() {
  return handle_scope::now && handle_scope::now->is_peer_own();
}

/// Returns the address of a local or remote engine, which is valid without a scope. Errors: `schema_mismatch`.
expected<actor_address> address_of_engine(const caf::strong_actor_ptr& actor);

} // namespace hanse::internal
