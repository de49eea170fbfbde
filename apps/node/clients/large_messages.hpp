// The messages and answers of programs that do not fit one envelope. They travel in pieces, as those of C++ engines do
// (actors/base/internal/pieces.hpp). A program always sees them whole.
#pragma once

#include "hanse/actors/base/node_core.hpp"
#include "hanse/protocols/routing/engine_access.hpp"
#include "hanse/protocols/wire/call_header.hpp"

#include <deque>

namespace hanse::app {

/// The bytes of one program's messages that are sent in pieces, or wait behind those. Further ones get `queue_full`.
inline constexpr std::size_t client_held_bytes_max = 4 * message_size_max;

/// Keeps a piece for `engine`, and answers its sender. Precondition: the header of `in` is that of a piece.
void take_piece(internal::proxy_context& context, const identity& engine, const inbound& in);

/// Makes the body of a message its `header` and the arguments that have come in pieces. The header names no transfer
/// then. Returns the sender's room, which is free when the pointer is gone. Error: `not_found`.
expected<std::shared_ptr<void>> join_pieces(internal::proxy_context& context, envelope& message, call_header header);

/// Applies an engine's rules to a joined message, because the router could not see which handler it names. `access` is
/// null without rules. Error: `permission_denied`.
expected<unit> check_joined(const internal::proxy_context& context, std::shared_ptr<const engine_access> access,
                            const inbound& in);

/// Returns the results of an answer that is no fault, also if they have come in pieces. The error that a C++ handler
/// sends in their place becomes `a.fault`, as does the loss of the pieces.
shared_bytes take_results(internal::proxy_context& context, answer& a);

/// Sends the messages of a plain engine. Those behind a large one to the same receiver wait, so that their order holds.
/// One thread calls `send`.
class ordered_sender : public std::enable_shared_from_this<ordered_sender> {
public:
  /// `fail` gets the token of each message that does not reach the router. It may run in the router's thread.
  ordered_sender(const node_core& core, std::function<void(std::uint64_t, const error&)> fail);

  void send(post p, compat::host_type* host);

private:
  void transfer(post p, compat::host_type* host);
  void release(const identity& receiver, std::size_t cost, compat::host_type* host);

  const std::shared_ptr<internal::proxy_context> context_;
  const std::function<void(std::uint64_t, const error&)> fail_;
  std::mutex mutex_;                          ///< guards the members below
  std::map<identity, std::deque<post>> held_; ///< has each receiver to which pieces are on their way
  std::size_t held_bytes_ = 0;
};

} // namespace hanse::app
