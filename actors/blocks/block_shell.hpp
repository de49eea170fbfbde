// The actor around a node's blocks. It runs one storage protocol per domain (domains/storage/storage_protocol.hpp) over
// one store, which it owns. It waits for the disk, so it has a thread of its own. Programs use blocks.hpp, which
// encodes content before it comes here.
#pragma once

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/base/tick_timer.hpp"
#include "hanse/actors/blocks/internal/own_content.hpp"
#include "hanse/domains/content/folder_get.hpp"

#include <caf/stateful_actor.hpp>
#include <caf/typed_response_promise.hpp>

#include <deque>
#include <functional>
#include <map>
#include <set>
#include <variant>

namespace hanse {

inline constexpr std::uint32_t block_ttl_ms = 15'000; ///< of messages between nodes
inline constexpr std::uint32_t block_domains_ms = 20; ///< how long changes of domains are collected
inline constexpr std::uint32_t block_save_ms = 1'000; ///< how often fetched blocks are committed
inline constexpr std::uint32_t block_removals_ms =
    600'000;                                         ///< between two questions for a member's removals and replicas
inline constexpr std::size_t block_trees_max = 256;  ///< trees of topics per domain
inline constexpr std::size_t block_gets_max = 64;    ///< under way at this node; each holds up to 4 MiB
inline constexpr std::size_t block_spreads_max = 64; ///< under way at this node
inline constexpr std::size_t content_ahead_max = 4 * 1024 * 1024;  ///< bytes decoded before they are asked for
inline constexpr std::size_t content_whole_max = 16 * 1024 * 1024; ///< bytes of content in one message
inline constexpr std::size_t block_list_max = 4096;                ///< entries in one answer
inline constexpr std::uint32_t block_verify_max = 1024;            ///< blocks read for one request, 32 MiB
inline constexpr std::size_t block_commits_max = 4096;             ///< requests that wait for the disk

/// How members tell each other which blocks they have removed. See block_removals.cpp.
inline protocol_id removal_protocol() {
  return {"hanse.removal", 1, 0};
}

/// A node lists this in its advert if what it stores ends with its process: it has no disk, or is temporary.
inline protocol_id transient_flag() {
  return {"hanse.transient", 1, 0};
}

/// A member whose advert has not arrived lists no protocols.
inline bool has_lasting_disk(const peer_info& member) {
  return !member.protocols.empty() && !std::ranges::contains(member.protocols, transient_flag());
}

/// The store and its table. Made before the actor starts, and then used by it alone.
struct block_disk {
  std::shared_ptr<block_table> table;
  std::optional<block_store> store;
  std::optional<own_content> own;
  std::vector<put_ledger::shortfall> absent_puts; ///< that are not being fetched now; see block_returns.cpp
};

/// What the actor is made with.
struct block_setup {
  storage_registry storage;
  std::map<identity, std::uint64_t> quotas;
  std::uint64_t quota_bytes = 0; ///< for domains without a quota of their own
  bool is_lasting = true;        ///< what the node stores outlives its process
};

/// Returns the convergence secret of a put. `of_domain` is a domain_actor's answer to `get_secret_atom`.
/// Error: `bad_value` if the put is both private and shared.
expected<eris_key> secret_for(const put_request& wish, const node_core& core, const std::vector<bytes>& of_domain);

/// Returns the content of a put that has all the replicas that it waits for. Error: `threshold_not_met`.
expected<content_kept> with_all_replicas(content_kept kept, const put_request& wish, spread_state copies);

class block_shell {
public:
  using pointer = block_actor::pointer;
  static inline const char* name = "hanse.blocks";

  block_shell(pointer self, std::shared_ptr<node_core> core, domain_actor domains, std::shared_ptr<block_disk> disk,
              std::shared_ptr<const block_setup> setup);
  ~block_shell();

  block_actor::behavior_type make_behavior();

private:
  using done_function = std::function<void(const expected<unit>&)>;

  /// The search for puts that have too few replicas.
  struct repair_state {
    struct question {
      digest after = {};
      std::vector<digest> roots = {}; ///< ascending; empty once they are answered
    };
    struct one_pass {
      std::vector<identity> lineage; ///< that is still to be searched
      digest after;
      std::set<identity> refusers;
      replica_shortfalls found;
      bool has_begun = false;
    };
    std::map<identity, question> asked; ///< by holder
    std::optional<one_pass> pass;
    replica_shortfalls found; ///< by the last pass
    time_ms next_pass_ms = 0;
    bool is_due = false;
  };

  /// The absent puts that are being fetched, the last one first.
  struct return_state {
    std::vector<put_ledger::shortfall> puts;
    digest after = {};
    std::set<digest> asked = {};
    bool has_asked_root = false;
    error failure = {};
  };

  /// A domain of this node. If it has no machine, `why` says the reason.
  struct entry {
    stack_protocol protocol;
    std::unique_ptr<storage_protocol> machine;
    bool is_bridged = false; ///< `machine` is a bridged_storage, because other instances use other protocols
    std::set<identity> members;
    std::set<identity> lasting; ///< the members whose adverts show that their disks last
    bool knows_members = false;
    bool may_lack_members = true; ///< further members may have blocks, although this node does not know them
    repair_state repairs;
    return_state returns;
    std::vector<identity> predecessors;           ///< their content counts as this domain's
    bool has_successor = false, has_heir = false; ///< see domain_report
    error why;
  };

  /// Content that is being fetched. One of the two promises is set while a caller waits.
  struct get_under_way {
    identity domain;
    std::unique_ptr<std::variant<content_get, folder_get>> get;
    std::optional<eris_capability> kept; ///< set if the node keeps the content afterwards
    identity taken_from;                 ///< see get_request
    bytes ready;
    std::optional<error> failed;
    std::optional<caf::typed_response_promise<content_part>> waiting;
    std::optional<caf::typed_response_promise<std::vector<bytes>>> whole;
    std::uint64_t round = 0;

    bool is_done() const {
      return std::visit([](const auto& machine) { return machine.done(); }, *get);
    }
  };

  /// Content that is being copied to other members.
  struct spread_under_way {
    struct outcome {
      bool has_blocks = false;
      errc failure = errc::none;
    };
    identity domain;
    identity put_domain; ///< may be a predecessor
    digest root;
    std::map<identity, outcome> targets;      ///< by member
    std::optional<replicate_request> request; ///< none for a repair
    std::uint32_t awaited = 0;                ///< see spread_state
    std::unique_ptr<content_replication> machine;
    std::optional<error> failed;
    std::optional<caf::typed_response_promise<spread_state>> waiting;
    std::function<void(const spread_state&)> then; ///< gets the result if the caller has no token
    std::uint64_t round = 0;
  };

  time_ms now() const { return core_->services->now_ms(); }
  block_store& store() { return *disk_->store; }
  void refuse(std::string_view event, const identity& who, const error& why) {
    core_->services->refuse(event, who, why);
  }

  // block_shell.cpp
  void receive(inbound& in);
  void refuse_blocks(const identity& peer, const error& why);
  expected<entry*> open(const identity& domain);
  void go_on(const identity& domain, block_effects effects);
  void go_on_all();
  void peer_down(const identity& peer);
  void check_ban(const identity& peer, const std::function<void()>& then);
  void perform(const identity& domain, entry& e, block_effects effects);
  void schedule();
  void flush(done_function done);
  void settle_commits();
  void after_mirror(std::function<void()> then);
  /// Answers when the mirror knows what the request has done to this node's puts.
  template <class T>
  auto answer_after_mirror(expected<T> result) -> decltype(answer_of(result)) {
    constexpr bool is_void = std::is_same_v<T, unit>;
    if (!result || !core_->has_mirror) return answer_of(std::move(result));
    auto promise = self_->make_response_promise<std::conditional_t<is_void, void, T>>();
    if constexpr (is_void)
      after_mirror([promise]() mutable { promise.deliver(); });
    else
      after_mirror([promise, value = *std::move(result)]() mutable { promise.deliver(value); });
    return promise;
  }
  void fail(const error& why);
  /// Stops the node after an I/O error. From then on, every call returns the same error.
  template <class T>
  expected<T> checked(expected<T> result) {
    if (result || result.code() != errc::io_error) return result;
    fail(result.error());
    return *failed_;
  }
  void stop();
  void send(const identity& domain, const protocol_id& protocol, peer_message m); ///< with the next `send_posts`
  void send_posts();

  // block_domains.cpp
  void domains_changed();
  void look_at_domains();
  expected<unit> make_machine(const identity& domain, entry& e);
  void look_at_domain(const domain_report& report, const std::vector<domain_member>& members);
  void take_domain(const domain_report& report, const std::vector<domain_member>& members, bool is_bridged);
  /// `members`: each member, and whether it has the permission `store`.
  void take_members(const identity& domain, const std::map<identity, bool>& members,
                    const std::vector<peer_info>& peers);
  void leave(const identity& domain, const error& why);
  void learn(const topic_tree& tree);

  // block_removals.cpp
  std::vector<identity> lineage_of(const identity& domain) const;
  time_ms end_of_downloads(const identity& domain) const;
  expected<std::uint64_t> remove_content(const get_request& wish, bool force);
  expected<std::uint64_t> erase(const identity& domain, const identity& member);
  void ask_for_removals(const identity& domain, const identity& member);
  void ask_holders_for_removals(const std::function<bool(const identity&)>& is_wanted);
  void begin_copies(spread_under_way& s);
  void end_copies(const spread_under_way& s);
  expected<unit> receive_removal(const identity& domain, const identity& from, byte_view body);

  // block_repairs.cpp
  std::vector<identity> candidates_of(const identity& domain, bool is_default);
  void ask_holder(const identity& domain, entry& e, const identity& member);
  bool take_presence(const identity& domain, entry& e, const identity& from, byte_view body);
  void check_replicas(const std::function<bool(const identity&)>& is_asked);
  void repair_soon(const identity& domain, entry& e);
  void begin_pass(const identity& domain);
  void await_repairs(caf::typed_response_promise<void> promise, time_ms until);
  void repair_next(const identity& domain);
  bool repair(const identity& domain, entry& e, const put_ledger::shortfall& s);
  void end_repair(const identity& domain, const put_ledger::shortfall& s, const spread_state& state);
  static void note_shortfall(entry& e, const put_ledger::shortfall& s, std::size_t replicas);

  // block_returns.cpp
  void begin_returns(const identity& domain, entry& e);
  void go_on_returning(const identity& domain, entry& e, block_effects& out);
  void end_return(const identity& domain, entry& e);
  void take_returned(entry& e, const digest& name, const error& why);

  // block_content.cpp
  std::uint32_t awaited_replicas(const replicate_request& wish) const;
  expected<std::uint64_t> begin_put(const identity& domain, time_ms until);
  caf::result<void> put(const block_batch& b);
  expected<unit> finish_put(std::uint64_t token, const digest& root);
  std::uint64_t quota_of(const identity& domain) const;
  error explain_refusal(const identity& domain, const error& why) const;
  caf::result<content_kept> put_whole(put_request wish, bytes content);
  expected<eris_capability> encode_whole(const put_request& wish, const bytes& content, const eris_key& secret,
                                         time_ms until);
  caf::result<std::uint64_t> begin_get(const get_request& wish);
  caf::result<content_part> fetch(std::uint64_t token, std::uint32_t wait_ms);
  caf::result<std::vector<bytes>> get_whole(get_request wish);
  expected<std::uint64_t> add_get(const get_request& wish);
  void pump(get_under_way& g, block_effects& out);
  expected<unit> keep(const get_under_way& g, block_effects& out);
  void answer(std::uint64_t token, bool waited_enough);
  content_replication::block_list blocks_of(const own_content::put& put);
  expected<std::uint64_t> spread(const replicate_request& wish);
  caf::result<spread_state> spread_progress(std::uint64_t token, std::uint32_t wait_ms);
  void note_holders(const replicate_request& wish, const spread_state& state);
  void answer_spread(std::uint64_t token, bool waited_enough);
  void remove(std::uint64_t token);
  std::uint64_t own(std::uint64_t token);
  block_report report();
  expected<std::uint64_t> begin_backup(const std::string& ledger_copy);
  caf::result<std::vector<block_entry>> list(const digest& after, std::uint32_t count);
  caf::result<verify_result> verify(const digest& after, std::uint32_t count);

  pointer self_;
  std::shared_ptr<node_core> core_;
  domain_actor domains_;
  std::shared_ptr<block_disk> disk_; // before the machines, which refer to it
  std::shared_ptr<const block_setup> setup_;
  std::map<identity, entry> entries_;
  std::map<identity, std::map<identity, std::vector<identity>>>
      trees_;                                      ///< by domain and topic; may come before entries_
  std::map<std::uint64_t, own_content::put> puts_; ///< unfinished, by token
  std::map<std::uint64_t, get_under_way> gets_;
  std::map<std::uint64_t, spread_under_way> spreads_;
  std::uint64_t last_token_ = 0;
  std::map<caf::actor_addr, std::uint64_t> owners_; ///< actor that started an operation -> its number
  std::map<std::uint64_t, std::set<std::uint64_t>> owned_;
  std::deque<std::pair<std::uint64_t, done_function>> commits_; ///< batch, what waits for it
  std::vector<post> posts_;
  std::optional<error> failed_;
  bool look_scheduled_ = false;
  tick_timer timer_;
  time_ms look_at_ = 0; ///< the earliest time for the next look at the domains
  time_ms asks_for_removals_at_ = 0;
  time_ms saved_ms_ = 0; ///< when fetched blocks were last committed
};

} // namespace hanse
