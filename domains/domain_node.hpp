// All domains of a node: which ones it is in, how it joins and leaves, who else is a member, and what members share.
// The layer above starts here. Sans-IO. Topics, blocks and routing learn of members through `domain_change` and
// `domain_view`.
//
// For each domain, the machine keeps the latest advert, the pre-shared keys, this node's role and a membership. An
// introducer that starts first founds an instance by writing the domain's configuration. Other nodes join through an
// introducer. Instances that were founded separately merge when two of their nodes have a link: each node compares its
// lattice with every member that it knows from the advert or the map.
#pragma once

#include "hanse/domains/config/domain_advert_store.hpp"
#include "hanse/domains/config/domain_protocols.hpp"
#include "hanse/domains/domain_message.hpp"
#include "hanse/domains/join/join_introducer.hpp"
#include "hanse/domains/join/join_requester.hpp"
#include "hanse/domains/overlay/domain_overlay.hpp"
#include "hanse/domains/search/domain_search.hpp"

namespace hanse {

/// Limits and timers.
struct domain_node_config {
  join_introducer_config introducer;
  join_requester_config requester;
  domain_store_config adverts;
  domain_search_config search;
  std::size_t domains_max = 64;              ///< domains that this node is in or wants to join
  std::size_t finds_max = 64;                ///< domains that are searched for at once
  std::size_t seen_max = 65'536;             ///< members for which the time of the last link is kept
  std::uint32_t leave_ms = 10'000;           ///< how long a leaving node still exchanges blocks
  std::uint32_t silence_ms = 60'000;         ///< a member that hears no other for this time asks to be let in again
  std::uint32_t find_again_ms = 500;         ///< pause between two searches for the same domain
  std::uint32_t find_ms = 10'000;            ///< a search for a domain gives up after this time
  std::uint32_t announce_min_ms = 5000;      ///< first pause between announcements of an own domain; doubles
  std::uint32_t announce_max_ms = 3'600'000; ///< upper limit of that pause
  std::uint32_t follow_ms = 60'000;          ///< pause between two searches for the successor of a domain
  bool follows_overlays = false; ///< whether this node's advert lists overlay_protocol; node_domains sets it
  overlay_config overlay = {};
  /// The version of the first advert that this node has signed with its present data; node_domains sets it. If a domain
  /// names it as an introducer by an earlier advert, it has lost its data since. 0: unknown, or it has no disk.
  std::uint64_t first_version = 0;
  std::function<time_ms()> clock_lead_ms = {}; ///< by how much the clock may be ahead; node_domains sets it
  std::shared_ptr<std::pmr::memory_resource> value_memory = {}; ///< for the values of all domains; null: the heap
};

/// A domain that this node should enter.
struct enrolment {
  signed_domain_advert advert;
  psk_list keys = {};        ///< only with auth psk
  std::string key_file = {}; ///< stored, so that the host can read the keys again after a restart; may be empty
  std::string instance = {}; ///< the instance to join; empty: any
  /// A member keeps the keys that it has, unless these are a rotation of them. Otherwise an old invitation would undo a
  /// rotation.
  bool keeps_own_keys = false;
  std::vector<bytes> moved_introducers = {}; ///< as in an invitation; the host gives them to its router
};

/// Fails with `bad_config` if the enrolment has a key for an open domain.
expected<unit> check_key_is_needed(const enrolment& wanted);

/// Not thread-safe. `random` must outlive the machine.
///
/// To start, call `restore` for every pair of the tables in `domain_tables`, `set_keys` for each domain that has a key
/// file, and then `start`. Always perform the returned effects in order.
class domain_node {
public:
  domain_node(const key_pair& own, random_source& random, domain_protocols protocols, domain_node_config config = {},
              const internal::standings_ptr& nodes = {});
  ~domain_node();
  domain_node(const domain_node&) = delete;
  domain_node& operator=(const domain_node&) = delete;

  /// Errors: `bad_value`, `not_found` (unknown table), and those of the adverts and the membership.
  expected<unit> restore(std::string_view table, byte_view key, byte_view value);
  void start(time_ms now, domain_effects& out);

  // --- operator commands ---

  /// Enters a domain. This node founds an instance if the advert names it as an introducer; otherwise it joins. It is
  /// in the domain when this returns, or after a later `domain_role_changed`. A node that is already a member takes the
  /// new keys, if there are any, and the advert if it is newer.
  /// Errors: `unsupported_protocol`, `unsupported_version`, `bad_config` (the protocol stack, or a key for an open
  /// domain), `bad_proof` (no pre-shared key), `not_found` (no introducer to ask), `already_exists` (joining or leaving
  /// is under way), `table_full`.
  expected<unit> enter(enrolment e, time_ms now, domain_effects& out);

  /// Errors: `not_found` (not in that domain).
  expected<unit> leave(const identity& domain, time_ms now, domain_effects& out);

  /// Gives a newer advert to the domain. It is written into the lattice as soon as this node may write there. A node
  /// that is not in the domain keeps the advert to answer requests.
  /// Errors: `stale`, `already_exists`, `table_full`, `bad_config` (a return to the old form), and those of the
  /// protocol stack.
  expected<unit> publish(signed_domain_advert advert, time_ms now, domain_effects& out);

  /// The next four write to the membership map. Errors: `not_found` (not in that domain, or no such member),
  /// `permission_denied`, `in_doubt` (it is still joining, or others have not confirmed its newest block yet),
  /// `too_long`. An expulsion from a private domain also rotates its pre-shared key.
  expected<unit> expel(const identity& domain, const identity& member, time_ms now, domain_effects& out,
                       bool erases_content = false);
  expected<unit> promote(const identity& domain, const identity& member, member_level level, time_ms now,
                         domain_effects& out);
  expected<unit> put(const identity& domain, std::string key, bytes value, time_ms now, domain_effects& out);
  expected<unit> erase(const identity& domain, const std::string& key, time_ms now, domain_effects& out);

  /// Does a `put`, or an `erase` if there is no value. The write shows at once, but its effects may wait for
  /// `end_gathering`, so that many writes share signatures.
  expected<unit> gather(const identity& domain, std::string key, std::optional<bytes> value, time_ms now,
                        domain_effects& out);
  void end_gathering(time_ms now, domain_effects& out);

  /// Gives the level of `member` to `successor`, and expels `member`. The replicas of its content stay. Errors: those
  /// of `promote` and `expel`, `bad_value` (the two are the same).
  expected<unit> replace(const identity& domain, const identity& member, const identity& successor, time_ms now,
                         domain_effects& out);

  /// Returns what the owner should sign for a checkpoint, and what its archive would contain.
  /// Errors: `not_found`, `in_doubt`, `unsupported_protocol`.
  expected<checkpoint_proposal> propose_checkpoint(const identity& domain) const;
  /// Errors: `not_found`, `stale` (propose again), `permission_denied` (not signed by the owner), `in_doubt`.
  expected<unit> checkpoint(const identity& domain, const checkpoint_request& request,
                            const message_signature& signature, time_ms now, domain_effects& out);

  /// As those of domain_lattice. Errors: also `not_found` and `in_doubt` (this node is not in the domain, or not yet).
  expected<bytes> holdings(const identity& domain) const;
  expected<std::vector<bytes>> news_for(const identity& domain, byte_view theirs) const;
  expected<news_count> take_news(const identity& domain, const identity& author, byte_view item, time_ms now,
                                 domain_effects& out);

  /// Returns the advert of a successor, and then those of its predecessors. Empty if the domain has inherited nothing.
  std::vector<bytes> lineage(const identity& domain) const;

  /// Enters a successor without an introducer, if its `lineage` leads there from a domain of this node. Whether the
  /// node is a member there follows from the blocks that `take_news` brings. When the node has all blocks and values,
  /// call `assume_current`.
  /// Errors: `not_found` (the node does not follow, or has followed already), and those of the adverts and of `enter`.
  expected<unit> follow_by_file(const std::vector<bytes>& adverts, time_ms now, domain_effects& out);

  /// Whether the host can fetch the content that `domain_archive` asks for.
  void take_archives(bool can);
  void archive_came(const identity& domain, std::optional<shared_bytes> data, time_ms now, domain_effects& out);

  /// The operator confirms that every block that this node has ever written is here. Errors: `not_found`.
  expected<unit> assume_current(const identity& domain, time_ms now, domain_effects& out);

  /// Replaces the pre-shared keys at once. `moved_file`: the key file is there now. At a member that may admit,
  /// a new key is a rotation, which `tick` passes on. Errors: `not_found`, `stale` (a rotation has replaced that key).
  expected<unit> set_keys(const identity& domain, psk_list keys, const std::string& moved_file = {});

  /// Returns the convergence secrets of a domain: first the one for new large events, then that of each pre-shared
  /// key, the newest first, and last that of no key. Errors: `not_found` (not in that domain).
  ///
  /// A replica must know the secret of a large event to verify it, and members have different keys after a rotation.
  /// So new large events use the secret of no key. Those that releases up to 0.10 have stored may use any other.
  expected<std::vector<eris_key>> secrets(const identity& domain);

  /// Sets the topics that this node takes part in (`topics::take_rosters`), for the members that the domain's overlay
  /// reaches. Errors: `not_found`, `too_long`.
  expected<unit> set_roster(const identity& domain, bytes roster);

  /// Asks other nodes for the advert of a domain. The result is a `domain_found`; it comes at once if an advert is
  /// known. Errors: `table_full`.
  expected<unit> find(const identity& domain, time_ms now, domain_effects& out);

  /// Looks briefly for an identity that a program has called, in case it is a domain. Unlike `find`, it reveals the
  /// identity to no node, and therefore finds only introducers that understand search_by::secret.
  void find_secretly(const identity& destination, time_ms now, domain_effects& out);

  // --- from the network ---

  /// Handles a body from the authenticated node `from`. `channel` is the channel binding of the link that it came over.
  /// Errors: those of the parts. The body had no effect then.
  expected<unit> receive(const identity& from, domain_channel which, const join_channel& channel, byte_view body,
                         time_ms now, domain_effects& out);
  void link_up(const identity& node, time_ms now, domain_effects& out);
  void link_down(const identity& node, time_ms now);

  /// Asks a distant member of an overlay to open a link, because this node cannot dial it.
  void ask_to_dial(const identity& member);

  /// Takes the signed advert of a node that has a link. It goes into the membership map when the node joins.
  void node_advert(const identity& node, bytes advert);

  void persisted(const identity& domain, std::uint64_t token, time_ms now, domain_effects& out);
  void tick(time_ms now, domain_effects& out);
  std::optional<time_ms> next_timer() const;

  // --- questions ---

  std::vector<domain_report> reports() const; ///< of all known domains, ascending
  expected<domain_report> report(const identity& domain) const;
  /// Like `reports`, but of the membership's status only with `expelled`. The rest takes longer with each value.
  std::vector<domain_report> summaries() const;
  std::vector<domain_member> members(const identity& domain) const;
  const signed_domain_advert* advert(const identity& domain) const noexcept { return adverts_.find(domain); }
  const membership_protocol* membership(const identity& domain) const noexcept; ///< null if this node is not in it
  /// The latest successor that has inherited from a domain and that this node is in, or else the domain itself.
  identity present_of(const identity& domain) const;
  /// Whether this node is on its way into the domain: it waits for an introducer, or for the domain's state.
  bool is_entering(const identity& domain) const;

  /// Fails with `in_doubt` while this node is an introducer that has lost its data, and has neither got the domain's
  /// history nor been told by `assume_current` that there is none. It then admits nobody, and has no values.
  expected<unit> check_history(const identity& domain) const;
  std::string key_file(const identity& domain) const;
  psk_list keys(const identity& domain) const;

  /// Returns the adverts for an invitation, as far as this node has links to the introducers or is one itself.
  std::vector<bytes> moved_introducers(const identity& domain, const bytes& own_advert) const;
  const identity& self() const noexcept { return self_; }

  std::pmr::memory_resource* value_memory() const noexcept {
    return config_.value_memory ? config_.value_memory.get() : std::pmr::get_default_resource();
  }

  /// Whether the next `tick` reports more changes of values. Many changes at once take several.
  bool has_unreported_changes(const identity& domain) const;

private:
  struct entry;
  template <class Effects>
  struct taking;
  struct search {
    time_ms until = 0, again_at = 0;
    search_by next = search_by::identity; ///< identity and alias alternate, because the domain may be private
  };
  using expulsion = expected<unit> (membership_protocol::*)(const identity&, time_ms, membership_effects&);
  using entries = std::map<identity, std::unique_ptr<entry>>;

  expected<domain_report> summary(const identity& domain) const;
  void add_status(domain_report& r) const;
  entry* find_entry(const identity& domain) const;
  entry* find_active(const identity& domain) const;
  expected<entry*> find_writable(const identity& domain) const;
  expected<domain_lattice*> find_lattice(const identity& domain) const;
  entry& make_entry(const identity& domain);
  expected<std::unique_ptr<membership_protocol>> make_membership(const identity& domain, const protocol_stack& stack,
                                                                 bool is_new);
  expected<unit> open_membership(entry& e, bool is_new);
  void activate(entry& e, time_ms now, domain_effects& out);
  void await_history(entry& e, bool waits, domain_effects& out) const;
  bool may_have_lost(const domain_config& config) const;
  bool has_history(const entry& e) const;
  expected<unit> ask_in(entry& e, bool leaving, time_ms now, domain_effects& out);
  void set_role(entry& e, domain_role role, error why, domain_effects& out);
  void keep_role(const entry& e, domain_effects& out) const;
  void serve(entry& e);
  void configure(entry& e, time_ms now, domain_effects& out);
  void new_advert(const identity& domain, time_ms now, domain_effects& out);
  void reach_introducers(const entry& e, domain_effects& out) const;
  domain_members own_view(const entry& e) const;
  domain_members with_heir(domain_members own) const;
  void view(const entry& e, domain_effects& out) const;
  expected<unit> write_expulsion(entry& e, expulsion write, const identity& member, time_ms now, domain_effects& out);
  void depart(entry& e, error why, domain_effects& out);
  void decline(const join_accept& late, const identity& from, time_ms now, domain_effects& out);
  void lose_membership(entry& e, time_ms now, domain_effects& out);
  bool has_only_new_introducers(const entry& e) const;
  void compare_adverts(const identity& domain, const identity& from, time_ms now, domain_effects& out);
  void heard(entry& e, time_ms now) const;
  void end_silence(entry& e, time_ms now, domain_effects& out);
  void remove_silent(entry& e, time_ms now, domain_effects& out);
  bool is_online(const entry& e, const identity& member) const;
  void forget_unless_member(const identity& node);

  bool may_admit(const entry& e, const identity& node) const;
  bool was_admitted(const entry& e, const identity& node) const;
  expected<unit> offer_keys(entry& e, psk_list keys);
  void rotate_keys(entry& e, bool is_by_operator, time_ms now, domain_effects& out);
  std::vector<identity> admitted_by_ended_key(const entry& e) const;
  void complete_expulsions(entry& e, time_ms now, domain_effects& out);
  void check_keys(entry& e, time_ms now);
  void share_keys(entry& e, time_ms now, domain_effects& out);
  void send_keys(const entry& e, const identity& to, bool wants_answer, domain_effects& out);
  expected<unit> receive_keys(const identity& from, keys_body body, time_ms now, domain_effects& out);
  expected<unit> restore_key_history(entry& e, byte_view row);

  void update_overlay(entry& e, time_ms now, domain_effects& out);
  static void end_overlay(entry& e);
  static bool flush_overlay(entry& e, time_ms now, domain_effects& out);
  expected<unit> receive_overlay(const identity& from, byte_view body, time_ms now);
  void note_advert_in_overlays(const identity& node, byte_view advert);

  void take(entry& e, membership_effects effects, time_ms now, domain_effects& out);
  void take(domain_store_effects effects, time_ms now, domain_effects& out);
  void take(search_effects effects, time_ms now, domain_effects& out);
  void take(introducer_effects effects, time_ms now, domain_effects& out);
  void take(requester_effects effects, time_ms now, domain_effects& out);
  void on_joined(join_done& done, time_ms now, domain_effects& out);
  void approve(const join_approve& a, time_ms now, introducer_effects& answers, domain_effects& out);
  void withdraw(const join_withdraw& w, time_ms now, introducer_effects& answers, domain_effects& out);
  void answer(entry& e, time_ms now, domain_effects& out);
  void search_on(time_ms now, domain_effects& out);
  void follow(entry& e, time_ms now, domain_effects& out);
  void remind_of_succession(entry& e, time_ms now, domain_effects& out);
  bool trace_lineage(entry& e) const;
  const entry* heir_of(const identity& domain) const;
  void inherit(entry& e, time_ms now, domain_effects& out);
  bool is_private(const identity& domain) const;
  bool may_hear_of(const entry& e, const identity& node) const;
  bool is_secret(const identity& node, const identity& asker) const;
  bool announces(const entry& e) const;
  const signed_domain_advert* sought_advert(const search_asked& asked) const;
  void announce_to(const search_ended& keepers, time_ms now, domain_effects& out);
  void announce(entry& e, time_ms now, domain_effects& out);
  std::vector<bytes> adverts_of(const entry& e) const;

  key_pair own_;
  identity self_;
  random_source& random_;
  domain_protocols protocols_;
  domain_node_config config_;
  domain_advert_store adverts_;
  join_introducer introducer_;
  join_requester requester_;
  domain_search search_;
  entries entries_;
  std::map<identity, search> searches_;
  /// By sought identity. More of these searches could use up the questions that peers allow, so that `find` fails.
  rate_limiter secret_searches_{{6, 30, 60'000}};
  std::set<identity> links_;
  std::map<identity, std::set<identity>> spoken_of_; ///< by link: domains that this node was not in at that time
  std::map<identity, bytes> node_adverts_;           ///< of nodes with a link
  std::map<identity, time_ms> seen_;
  bool started_ = false;
  bool takes_archives_ = false;
};

} // namespace hanse
