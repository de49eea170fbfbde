// The gate is access control. It decides what another party may do to an engine, and learn about it. All rules are in
// `gate::decide`.
//
// The router asks the gate before it keeps or delivers anything for an engine with rules, and before it tells another
// node of the engine. A durable engine asks again when the turn of a stored message begins, and the gateway of a C++
// engine when it decodes a message, because only the gateway knows the handlers. None of them has rules of its own.
#pragma once

#include "hanse/protocols/routing/engine_access.hpp"
#include "hanse/protocols/wire/call_header.hpp"

namespace hanse::internal {

/// How many messages may follow each other when a third party has pointed two actors at each other. Larger: one message
/// of a stranger causes more work. Smaller: honest conversations that a third party has started are cut sooner.
inline constexpr std::uint16_t hops_max = 256;

enum class purpose : std::uint8_t {
  call,             ///< run a handler, read the description, or wait for the mailbox
  send_piece,       ///< store a piece of a large call or answer
  answer,           ///< answer the question of a durable object, or move keys; the engine itself checks the sender
  supervise,        ///< end the engine or link to it
  keep_books,       ///< hold or release references, or report the end of an actor
  use_service,      ///< publish in a topic, or speak another protocol of the node itself
  see,              ///< learn the engine's name and protocols
  read_exit_reason, ///< which may quote the arguments of any handler
};

/// What a party wants of an engine, and the facts on which the answer depends.
struct visit {
  purpose what = purpose::call;
  party signer = {};
  lineage named = {};               ///< the others who have caused the message
  bool names_reference = false;     ///< the message is for a reference, which only nodes have
  bool is_awaited = false;          ///< the engine waits for an answer of the signer
  bool are_domains_loading = false; ///< the node has not read the members of its domains from its disk yet
  byte_view arguments = {};         ///< of a call, if the asker cannot decode them
  error flaw = {};                  ///< why the message cannot be read; only an admitted party learns that
  bool is_event = false;            ///< of a topic to which the engine subscribes
};

/// Returns the visit that a message from this node makes. It has a view of the message's arguments.
visit visit_of(const envelope& message, const identity& node, const expected<checked_call>& call);

/// The same for a message with this header that is on its way to a handler.
visit visit_of(const call_header& header, const party& signer);

/// Shows that a gate has admitted a message. Only a gate makes one, and the router and the turns of a durable engine
/// need one to hand a message to its host.
class admission {
  friend struct gate;
  admission() = default;
};

struct verdict {
  enum class kind : std::uint8_t { yes, no, not_yet };
  kind is = kind::yes;
  error why = {};                            ///< unless it is yes
  std::vector<std::string_view> closed = {}; ///< handlers that must not run and must not be described
  std::optional<admission> pass = {};        ///< if a gate has said yes
  party stranger = {};                       ///< whom the default rule has refused
  /// If it is set, all other handlers are closed, too.
  std::optional<std::vector<std::string>> only = {};

  bool opens_all() const noexcept { return is == kind::yes && closed.empty() && !only; }
  bool opens(std::string_view handler) const;
  explicit operator bool() const noexcept { return is == kind::yes; }
  admission admitted() const; ///< precondition: a gate has said yes
};

/// Refuses what comes from a node or an engine that the operator has banned.
inline verdict verdict_on_banned(const identity& host) {
  return {verdict::kind::no, {errc::untrusted, "the node " + to_short_string(host) + " has banned the sender"}};
}

/// Immutable and thread-safe.
struct gate {
  identity host;                                    ///< the node
  std::shared_ptr<const engine_access> access = {}; ///< null: anybody may call every handler
  std::vector<identity> supervisors = {};
  bool is_durable = false;    ///< then the node's program ends the engine through its gate, too
  bool is_engine = true;      ///< false: a service, or an actor that is open to all who were given its reference
  bool is_in_program = false; ///< it has no gateway, so the gate must find the handler's name in the arguments

  verdict decide(const visit& v) const;

  /// Decides before the node keeps a message, or before the turn of one that it has kept. Only rules can refuse it
  /// there, so `make_visit` is not called without them.
  verdict decide_at_node(const auto& make_visit) const {
    return access ? decide(make_visit()) : verdict{.pass = admission{}};
  }

  /// Decides a call by an event. The publisher has the rights of the best node among `hosts`, from which it publishes.
  /// An event in the name of a node does not say which engine has published it, so it has the rights of the best one.
  verdict decide_event(const identity& publisher, std::span<const identity> hosts, byte_view arguments = {}) const;

  /// Whether a node may do this, for itself or for an engine that it hosts.
  bool admits_node(purpose what, const identity& node, const std::function<identity(const identity&)>& host_of) const;
};

} // namespace hanse::internal
