// The facts about other parties that access rules depend on, apart from the members of domains. The router keeps them
// up to date and stores them (transport/router/internal/known_nodes.hpp). Each gate of the node reads them.
#pragma once

#include "hanse/protocols/routing/engine_access.hpp"

#include <set>

namespace hanse {

/// How many grants a node keeps for all its engines. Each takes about 200 bytes.
inline constexpr std::size_t callback_grants_max = 16'384;

/// Thread-safe if a subclass implements `lock` and `unlock`.
class peer_book {
public:
  using node_test = std::function<bool(const identity& node)>;
  using grant_list = std::map<identity, std::vector<std::string>>; ///< the handlers that each party may call

  /// `is_own` recognises own peers. The nodes of an experiment pass `counts_as_added`. Both may be empty.
  explicit peer_book(node_test is_own = {}, node_test counts_as_added = {})
      : is_own_(std::move(is_own)), counts_as_added_(std::move(counts_as_added)) {}

  virtual ~peer_book() = default;

  bool is_own(const identity& node) const { return is_own_ && is_own_(node); }
  bool is_added(const identity& node) const;
  std::vector<identity> added() const; ///< without those that only count as added
  void set_added(const identity& node, bool is_added);

  /// No grant or default rule counts for a forgotten node. Otherwise, an engine could undo the operator's decision.
  bool is_forgotten(const identity& node) const;
  void set_forgotten(const identity& node, bool is_forgotten);

  /// Replaces the handlers of `engine` that an engine or a node may call. None ends the grant. Error: `table_full`.
  expected<unit> grant(const identity& engine, const identity& party, std::vector<std::string> handlers);
  grant_list grants_of(const identity& engine) const;
  std::vector<std::string> granted(const identity& engine, const identity& source, const identity& node) const;

  /// Ends the grants that pass the test, and returns the engine and the party of each.
  std::vector<std::pair<identity, identity>>
  end_grants(const std::function<bool(const identity& engine, const identity& party)>& test);

  /// Keeps the nodes of the engines that these rules list, for as long as the rules exist.
  void follow(std::weak_ptr<const engine_access> rules);
  void update_hosts(const std::function<identity(const identity&)>& host_of);
  identity host_of(const identity& engine) const;
  bool is_in_default_rule(const identity& node) const; ///< by its identity, as after the move of an engine

private:
  class lock_scope;
  virtual void lock() const {}
  virtual void unlock() const {}

  const node_test is_own_, counts_as_added_;
  std::set<identity> added_, forgotten_;
  std::map<std::pair<identity, identity>, std::vector<std::string>> grants_; ///< by engine and party
  std::vector<std::weak_ptr<const engine_access>> followed_;
  std::map<identity, identity> hosts_;
};

} // namespace hanse
