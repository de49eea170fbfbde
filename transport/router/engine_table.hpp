// The engines on this node, and which of them serve a domain. Part of router.hpp.
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"

#include <map>
#include <set>
#include <unordered_map>

namespace hanse {

class engine_table {
public:
  const engine_entry* find(const identity& engine) const;
  bool contains(const identity& engine) const { return engines_.contains(engine); }

  /// Adds an engine. It replaces the one with the same identity.
  void add(engine_entry e);
  std::optional<engine_entry> take(const identity& engine);
  std::vector<engine_entry> all() const; ///< ordered by identity

  /// Marks an engine that is about to be taken. Precondition: `contains(engine)`.
  void set_leaving(const identity& engine) { leaving_.insert(engine); }
  bool is_leaving(const identity& engine) const { return leaving_.contains(engine); }

  /// Returns the next engine, in turn, that serves `domain` and speaks `protocol`. Errors: `engine_down` (none serves
  /// it), `unsupported_protocol`, `unsupported_version`, and the error of `admits` if that refuses all of them.
  expected<identity> serving(const identity& domain, const protocol_id& protocol,
                             const std::function<expected<unit>(const engine_entry&)>& admits = {}) const;
  bool serves(const identity& domain) const { return serving_.contains(present_of(domain)); }
  std::vector<actor_address> all_serving(const identity& domain) const;
  void next_turn(const identity& domain); ///< precondition: `serves(domain)`

  /// Lets the engines that serve `domain` or its `heir` serve both. No heir ends that.
  void set_heir(const identity& domain, const identity& heir);

private:
  identity present_of(const identity& domain) const;
  void set_serving(const engine_entry& e, bool serving);

  std::unordered_map<identity, engine_entry> engines_;
  std::map<identity, std::vector<identity>> serving_; ///< domain -> engines, the next one first
  std::map<identity, identity> heirs_;                ///< `serving_` has a domain under its heir
  std::set<identity> leaving_;
};

} // namespace hanse
