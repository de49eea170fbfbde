// What a domain's owner decides: protocols, introducers, how newcomers prove themselves, permissions, instances.
// domain_advert.hpp signs it.
#pragma once

#include "hanse/domains/config/permissions.hpp"
#include "hanse/protocols/routing/advert.hpp"

#include <map>
#include <optional>

namespace hanse {

inline constexpr std::size_t domain_introducers_max = 16;        ///< per list
inline constexpr std::size_t domain_instances_max = 16;          ///< named ones
inline constexpr std::size_t protocol_parameters_max = 32;       ///< of one protocol
inline constexpr std::size_t protocol_parameter_value_max = 256; ///< bytes
inline constexpr std::size_t domain_config_size_max = 16 * 1024; ///< bytes of an encoded domain_config
inline constexpr std::size_t domain_name_size_max = 64;          ///< bytes

/// One protocol of a domain and its parameters. The protocol refuses parameters that it does not know.
struct stack_protocol {
  protocol_id id;
  std::map<std::string, std::string> parameters; ///< keys like protocol names; UTF-8 values without control characters
  friend bool operator==(const stack_protocol&, const stack_protocol&) = default;
};

/// The protocols that every domain runs.
struct protocol_stack {
  stack_protocol membership{{"blocklace", 2, 0}, {}};
  stack_protocol dissemination{{"full-mesh", 1, 0}, {}};
  stack_protocol storage{{"blocks", 1, 0}, {}};
  friend bool operator==(const protocol_stack&, const protocol_stack&) = default;
};

/// A node that takes join requests. Newcomers connect to it by its signed advert.
struct introducer {
  identity node;
  bytes advert; ///< a signed node_advert of `node`
  friend bool operator==(const introducer&, const introducer&) = default;
};

/// Makes an introducer from the advert in a node's ticket.
inline introducer make_introducer(const signed_node_advert& advert) {
  return {advert.value.node, advert.wire};
}

/// How a newcomer proves that it may join. The numbers are on the wire.
enum class auth_mechanism : std::uint8_t {
  none = 0, ///< any node may join
  psk = 1,  ///< nodes that know the pre-shared key may join (psk.hpp)
};

std::string_view to_string(auth_mechanism a) noexcept;

/// Errors: `bad_value`.
expected<auth_mechanism> parse_auth_mechanism(std::string_view text);

/// A named part of the domain with its own introducers, and possibly its own protocols.
struct domain_instance {
  std::string name;                    ///< like a protocol name; unique in the domain
  std::optional<protocol_stack> stack; ///< empty: the domain's stack
  std::vector<introducer> introducers;
  friend bool operator==(const domain_instance&, const domain_instance&) = default;
};

/// The configuration of a domain. The owner is its identity: an individual, or a group.
struct domain_config {
  identity domain;
  std::uint64_t version = 0; ///< never 0; the highest wins. `hanse domain create` uses milliseconds since the epoch
  std::string name;          ///< shown to people, never trusted
  protocol_stack stack;
  std::vector<introducer> introducers; ///< of the domain as a whole, each node once; may be empty
  auth_mechanism auth = auth_mechanism::psk;
  hanse::permissions permissions;
  member_level join_level = level_default; ///< of newcomers; they rank below introducers
  bool own_stacks = false;                 ///< whether an instance, named or not, may run other protocols
  std::vector<domain_instance> instances;  ///< ascending by name
  identity successor;                      ///< the domain that replaces this one; members move there. Empty: none
  friend bool operator==(const domain_config&, const domain_config&) = default;
};

/// Checks the fields before they are signed, as a decoder does, but without the introducers' signatures.
/// Errors: `bad_value`, `too_long` (a count, a text, or more than domain_config_size_max in total); the detail names
/// the field.
expected<unit> check(const domain_config& config);

/// The named instance, or null.
const domain_instance* find_instance(const domain_config& config, std::string_view name) noexcept;

/// The protocols of an instance: its own if the configuration gives it some, else the domain's.
const protocol_stack& stack_of(const domain_config& config, std::string_view instance) noexcept;

/// The introducers that a newcomer asks, each once: first those of the named instance, then those of the domain, then
/// those of all other instances.
std::vector<introducer> introducers_of(const domain_config& config, std::string_view instance = {});

/// Whether the domain has the new form, `blocklace/2`, in which values are signed entries beside the blocklace.
bool has_value_entries(const domain_config& config);

/// Changes `blocklace/1` to `blocklace/2` in all stacks, or the other way round. Their parameters stay.
void set_value_entries(domain_config& config, bool wanted);

/// A parameter of `blocklace/2`: the domain from which this one inherits, if that names it as its successor.
inline constexpr const char* predecessor_parameter = "predecessor";

/// Empty if that parameter names no domain.
identity predecessor_of(const domain_config& config);

/// Whether `node` is one of the introducers.
bool is_introducer(const domain_config& config, const identity& node) noexcept;

} // namespace hanse
