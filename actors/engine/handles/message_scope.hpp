// The handle_scope of one message that a node encodes or decodes. It turns the message's handles into addresses through
// the node's handle_table, and notes what the message's header must say about them.
#pragma once

#include "hanse/actors/engine/bodies/handle_scope.hpp"
#include "hanse/actors/engine/handles/channel.hpp"
#include "hanse/protocols/routing/engine_access.hpp"

namespace hanse::internal {

class proxy_context;

class message_scope final : public handle_scope {
public:
  /// `self` is the engine or node in whose name the decoded handles send. The message comes or goes `through` a
  /// connection, if that is set.
  message_scope(proxy_context& context, const identity& self, connection* through = nullptr)
      : context_(context), self_(self), through_(through) {}

  caf::actor_system& system() const override;
  std::size_t size_max() const override { return through_ ? through_->message_bytes_max() : message_size_max; }
  bool is_peer_established() const override;
  bool is_peer_own() const override { return through_ && through_->is_own; }
  expected<actor_address> address_of(const caf::strong_actor_ptr& actor, const engine_interface* interface) override;
  expected<caf::strong_actor_ptr> handle_of(const actor_address& address, const engine_interface* interface) override;
  void expect_in_registry(caf::actor_id id) override;
  expected<actor_address> address_in_registry(const caf::node_id& node, caf::actor_id id, bool is_stream_end) override;
  caf::actor_id put_in_registry(const caf::strong_actor_ptr& actor) override;
  bool dry_run(const std::function<bool()>& decode) override;
  void note_dropped_field(const std::string& type, const std::string& field) override;

  // --- set these before encoding or decoding ---

  const provenance* from = nullptr; ///< of the message that is decoded
  bool knows_references = true;     ///< false: actors are hosted as engines, so that the receiver can call them

  /// From whom the actors inherit their rules that are hosted as engines; see engine_access::for_child.
  struct {
    std::shared_ptr<const engine_access> access;
    std::string_view handler;
    identity guest;
  } parent;

  // --- read these after encoding ---

  bool wrote_reference = false;
  passed_handles passed; ///< the lineages of the handles that were encoded
  bytes homes;           ///< of their actors, if the connection wants them

private:
  expected<actor_address> address_for_receiver(const caf::strong_actor_ptr& actor, const engine_interface* interface,
                                               bool is_stream_end);
  bool wants_homes() const noexcept { return through_ && through_->wants_homes(); }
  expected<actor_address> told(expected<actor_address> address, const caf::strong_actor_ptr& actor);
  expected<actor_address> written(const actor_address& address);

  proxy_context& context_;
  const identity& self_;
  connection* const through_;
  bool is_dry_run_ = false;
};

} // namespace hanse::internal
