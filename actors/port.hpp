// The port for an engine whose handlers run in another program, and take bytes. It has the same rules as the engines of
// C++. Its user only frames the messages. This header is for the program `hanse`, and is not installed.
#pragma once

#include "hanse/actors/base/locks.hpp"
#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/actors/durable/internal/durable_engine.hpp"
#include "hanse/actors/durable/internal/durable_topics.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/durable/internal/turn_orders.hpp"
#include "hanse/actors/port/engine_port.hpp"
#include "hanse/protocols/routing/caller_end.hpp"

namespace hanse {

/// The bytes of one program's messages that are sent in pieces, or wait behind those. Further ones get `queue_full`.
inline constexpr std::size_t client_held_bytes_max = 4 * message_size_max;

/// Thread-safe.
class program_port : public std::enable_shared_from_this<program_port> {
public:
  /// Opens the port of the engine with `options.key`. With `commits_first`, the engine is durable: its messages wait in
  /// `turns`, and nothing that a turn sends leaves before its commit. Errors: those of durable_engine::open.
  static expected<std::shared_ptr<program_port>> open(node& host, const engine_options& options, bool commits_first);
  program_port(node& host, const engine_options& options, std::shared_ptr<durable_engine> turns); ///< for `open`

  /// These run in the router's thread, and must not wait.
  struct listener {
    std::function<void(std::vector<inbound>)> take; ///< gets whole messages; a durable engine needs none
    std::function<void()> stop;                     ///< the router has removed the engine
  };

  /// Gives the engine to the router, which removes it when the actor `entry.engine` ends. A further call replaces the
  /// entry while the engine's messages go on, and the first listener stays. Errors: `stale`, `cancelled`.
  expected<unit> advertise(engine_entry entry, listener l);

  /// While it exists, the router is not woken. So the messages and answers of one line share a signature.
  class batch {
  public:
    explicit batch(const program_port& port) : host_(port.core_->system, nullptr) {}
    operator compat::host_type*() noexcept { return &host_; } // NOLINT: implicit, because it stands for that host

  private:
    held_host host_;
  };

  node_services& services() const noexcept { return *core_->services; }
  void warn_of_refusal(const identity& sender, const error& why) const;

  expected<unit> grant(const identity& party, std::vector<std::string> handlers) const; ///< see engine_context

  /// Returns a request for `calls.open`, and counts it for `handler` unless that is empty.
  internal::open_request request_of(const inbound& in, std::string_view handler) const;

  /// Returns a `reply_to` for the engine's own calls. `take` runs in the router's thread.
  caf::strong_actor_ptr sink_for_answers(std::function<void(std::vector<answer>&)> take) const;

  /// Sends a message of any size for a plain engine. Those behind a large one to the same receiver wait, so that their
  /// order holds. If the message does not reach the router, `refused` gets its token. One thread calls this.
  using refusal = std::function<void(std::uint64_t token, const error& why)>;
  void send(post p, const refusal& refused, compat::host_type* host);

private:
  struct held_post {
    post message;
    refusal refused;
  };
  void transmit(held_post next, compat::host_type* host);
  void release(const identity& receiver, std::size_t cost, compat::host_type* host);
  void take(caf::message& content, const listener& l);

  const std::shared_ptr<node_core> core_;
  std::atomic<std::uint64_t> numbers_ = 0;

public:
  const key_pair key;
  const engine_context context;                ///< reports the engine's events
  const std::shared_ptr<durable_engine> turns; ///< null for a plain engine
  internal::engine_port calls;

private:
  const std::shared_ptr<internal::reply_channel> replies_;
  caf::weak_actor_ptr gateway_; ///< the router keeps it, and it keeps this port
  internal::checked_mutex mutex_;
  std::shared_ptr<const engine_access> access_ HANSE_GUARDED_BY(mutex_);
  internal::blocked_queues<identity, held_post> held_ HANSE_GUARDED_BY(mutex_);
  std::size_t held_bytes_ HANSE_GUARDED_BY(mutex_) = 0;
};

bool has_come_in_pieces(const answer& a);

/// Returns the results of an answer that is no fault, also if they have come in pieces. The error that a C++ handler
/// sends in their place becomes `a.fault`, as does the loss of the pieces.
shared_bytes take_results(const node& host, answer& a);

} // namespace hanse
