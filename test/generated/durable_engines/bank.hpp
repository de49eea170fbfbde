// Three accounts on simulated nodes, a teller who gives them orders, and what an operator can do to them.
#pragma once

#include "generated/durable_engines/account.hpp"

#include <hanse/actors/engine_data.hpp>
#include <hanse/lab/world/disk.hpp>
#include <hanse/test/world.hpp>

#include <array>

namespace swarm {

inline const std::array<std::string, 3> account_names{"ann", "bob", "cy"};
inline const std::array<std::string, 3> node_names{"north", "south", "west"};

/// How often each key was booked.
using ledger = std::map<std::string, std::int64_t>;

/// A call of the teller to an account. Its number is its index.
struct order {
  std::string account;
  const char* column = nullptr; ///< where the account books it
  std::string payee = {};       ///< of a payment to a living account
  hanse::test::reply<void> answer = {};
  int teller_incarnation = 0;
  std::size_t attachment_bytes = 0;
  bool is_conversation = false;
  bool is_excused = false; ///< an operator has discarded turns of it, and was told what that may repeat
};

struct exported_account {
  std::string name;
  ledger entries;
  std::vector<hanse::key_value_write> rows;
};

struct node_backup : hanse::test::node_backup {
  std::map<std::string, ledger> accounts;
};

/// Returns the bytes that this process has allocated. That is 0 with a sanitizer, which has its own allocator.
std::size_t heap_bytes();

class bank {
public:
  bank(hanse::test::world& world, bool has_news, bool is_tiny);
  bank(const bank&) = delete;
  bank& operator=(const bank&) = delete;
  ~bank();

  // --- the teller ---

  /// Returns a reliable handle from the teller's node.
  account_actor handle(const std::string& account, std::uint64_t idempotency_key = 0);

  /// These return the number of the order. A payee that is no account never answers.
  std::uint64_t pay(const std::string& payer, const std::string& payee, std::uint32_t delay_ms = 0,
                    std::size_t attachment_bytes = 0);
  std::uint64_t converse(const std::string& payer, const std::string& payee);
  std::uint64_t deposit(const std::string& account, std::size_t attachment_bytes);
  std::uint64_t publish();

  // --- the operator ---

  /// Ends the faults of a node, and returns it.
  hanse::node& repair(const std::string& node);
  void drop_dead_peers(); ///< as an operator whose outboxes they fill
  void repair_all();

  exported_account export_account(const std::string& account);
  void import_account(const exported_account& data, const std::string& node);
  node_backup back_up(const std::string& node);
  void restore(const node_backup& backup);

  /// Takes an account's rows from a backup of its node, and leaves the other accounts alone.
  void restore_account(const node_backup& backup, const std::string& account);

  /// Damages one row of an account, until its node is repaired.
  void damage(const std::string& account, hanse::random_source& random);

  /// Lets the copies of an account meet, and deletes those that have stopped. If all have, one takes over. Turns that
  /// `common` lacks may be gone afterwards.
  void settle_copies(const std::string& account, const ledger& common);

  // --- what can be seen ---

  hanse::identity id(const std::string& account) { return w.key("account " + account).identity(); }
  const std::string& home(const std::string& account) const { return *copies_.at(account).begin(); }
  std::vector<std::string> accounts_at(const std::string& node) const;
  bool runs_at(const std::string& account, const std::string& node);
  ledger ledger_of(const std::string& account);

  /// Returns the orders whose messages or timers an account shows as given up.
  std::set<std::uint64_t> reported_by(const std::string& account);

  std::size_t stored_bytes(); ///< on the disks of all nodes

  hanse::test::world& w;
  const bool has_tiny_limits;
  std::size_t first_heap_bytes = 0; ///< in use before the first order
  std::size_t backup_bytes = 0;     ///< of all backups so far
  std::vector<order> orders;
  std::int64_t days = 0;      ///< by which all clocks have jumped
  int teller_incarnation = 0; ///< the teller forgets its calls when it crashes

private:
  std::set<hanse::identity> dead_peers_;
  void open(const std::string& account, hanse::node& node);
  void remove(const std::string& account, const std::string& node);
  void excuse_turns_after(const std::string& account, const ledger& kept);

  std::map<std::string, std::set<std::string>> copies_; ///< the nodes that have each account
  std::map<std::string, std::uint64_t> advert_versions_;
  std::map<std::string, account_log> logs_;
  std::map<std::string, std::map<hanse::bytes, hanse::bytes>> damaged_; ///< what these rows had, by node
};

} // namespace swarm
