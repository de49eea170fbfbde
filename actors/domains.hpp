// The domains of a running node, behind its domain_handle: adverts that you sign yourself, permissions, checkpoints and
// reports. To send to a domain, use node::send and node::remote.
//
// from: test/actors/domain_handle_test.cpp domains
//  HANSE_TRY(const auto parts, n.parts());
//  HANSE_CHECK(parts.domains->promote(lab.id(), member, 5));
#pragma once

#include "hanse/actors/base/node_core.hpp"

namespace hanse {

/// The lease of the first copies of an archive. Each member then keeps a copy of its own until the next checkpoint.
inline constexpr std::uint64_t archive_lease_ms = 180ull * 24 * 3'600'000;

struct domain_options {
  domain_protocols protocols = domain_protocols::builtin(); ///< what a domain's configuration may use
  domain_node_config machine = {};
};

/// Add these to `node_options::speaks` of a node with domains.
std::vector<protocol_id> domain_node_protocols();

/// Returns the adverts of the introducers that a newcomer asks first. The operator gave them, so their addresses count
/// like those of a ticket.
std::vector<bytes> introducer_adverts(const enrolment& e, const identity& self);

/// Thread-safe. Calls wait for the node's actors, so actors must not make them.
class node_domains {
public:
  /// node::parts calls this for you. Continues in the domains that the node was in before, and reads their key files
  /// again (domains/internal/kept_keys.hpp). Errors: those of node::register_service; `io_error`.
  static expected<std::unique_ptr<node_domains>> start(node& n, domain_options options);

  /// Enters a domain. Reads `key_file` if it is set and `keys` is empty. Returns when the request is durable; `reports`
  /// and listeners tell when the node is a member. Errors: those of load_psk_file and domain_node::enter.
  expected<unit> enter(enrolment e);

  /// These functions do the same as those of domain_node. Where that is not ready and says `in_doubt`, all functions
  /// of this class wait for up to 3 s. If they then fail with `timed_out`, nothing has happened.
  ///
  /// After `expel` and `replace`, the rules of this node's engines no longer admit the member by its identity, until
  /// `promote` readmits it or node::add adds it.
  expected<unit> leave(const identity& domain);
  expected<unit> publish(const signed_domain_advert& advert);
  expected<unit> expel(const identity& domain, const identity& member, bool erases_content = false);
  expected<unit> promote(const identity& domain, const identity& member, member_level level);
  expected<unit> replace(const identity& domain, const identity& member, const identity& successor);
  expected<unit> put(const identity& domain, std::string key, bytes value);
  expected<unit> assume_current(const identity& domain);

  /// The values of a domain, a page at a time. `write` waits up to `wait_ms` until this node may write, and returns
  /// when the change is durable. `write_all` does that like basic_domain::update. Errors: `not_found`, and those of
  /// domain_node::put and value_index::changes.
  expected<unit> write(const identity& domain, value_change change, std::uint32_t wait_ms);
  expected<unit> write_all(const identity& domain, std::vector<value_change> changes, std::uint32_t wait_ms);
  expected<std::string> get(const identity& domain, std::string key);
  expected<key_page> keys(key_query query);
  expected<change_page> changes(change_query query);

  /// To make a checkpoint, propose it. If there is an archive, put it into the domain's blocks for `archive_lease_ms`,
  /// and its capability into the request. Let the owner sign checkpoint_statement of the request, and pass both to
  /// `checkpoint`. `replicas` other members also get the archive; the call does not wait for them.
  expected<checkpoint_proposal> propose_checkpoint(const identity& domain);
  expected<unit> checkpoint(const identity& domain, const checkpoint_request& request,
                            const message_signature& signature, std::uint32_t replicas);

  /// Returns the latest advert that this node has. Error: `not_found`.
  expected<signed_domain_advert> advert(const identity& domain);

  /// Returns the latest advert of a domain that this node is in, with the keys that it has now. Error: `not_found`.
  expected<enrolment> enrolment_of(const identity& domain);

  /// Asks known nodes for the domain's advert, for up to 10 s. Errors: `not_found`.
  expected<signed_domain_advert> find(const identity& domain);

  expected<std::vector<domain_report>> reports();
  expected<std::vector<domain_report>> summaries();       ///< see domain_node::summaries
  expected<domain_report> report(const identity& domain); ///< Errors: `not_found`
  expected<std::vector<domain_member>> members(const identity& domain);
  expected<identity> present_of(const identity& domain); ///< the successor that has inherited it, or else itself
  expected<lace_drawing> drawing(const identity& domain, std::size_t blocks_max);

  /// Waits until this node is a member and sees `members` members, including itself. Errors: `not_found`; the reason
  /// why the node cannot join, as soon as that is final; `timed_out`, which says how far it got.
  expected<unit> await_members(const identity& domain, std::size_t members, std::uint32_t timeout_ms = 20'000);

  /// Waits until `done` returns true for a report of the domain. Calls it now and after each change of roles or
  /// members. Errors: `not_found`, `timed_out`.
  expected<domain_report> await(const identity& domain, const std::function<bool(const domain_report&)>& done,
                                std::uint32_t timeout_ms = 20'000);

  /// Reports every change from now on to `listener`, until it ends.
  void subscribe(const domain_listener_actor& listener);

  const domain_actor& handle() const noexcept { return actor_; }

private:
  node_domains(std::shared_ptr<node_core> core, domain_actor actor)
      : core_(std::move(core)), actor_(std::move(actor)) {}

  std::shared_ptr<node_core> core_;
  domain_actor actor_;
};

} // namespace hanse
