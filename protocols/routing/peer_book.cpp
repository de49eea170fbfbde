#include "hanse/protocols/routing/peer_book.hpp"

#include <format>

namespace hanse {
namespace {

void set_member(std::set<identity>& nodes, const identity& node, bool is_member) {
  if (is_member)
    nodes.insert(node);
  else
    nodes.erase(node);
}

} // namespace

class peer_book::lock_scope {
public:
  explicit lock_scope(const peer_book& book) : book_(book) { book_.lock(); }
  lock_scope(const lock_scope&) = delete;
  lock_scope& operator=(const lock_scope&) = delete;
  ~lock_scope() { book_.unlock(); }

private:
  const peer_book& book_;
};

bool peer_book::is_added(const identity& node) const {
  if (counts_as_added_ && counts_as_added_(node)) return true;
  const lock_scope guard{*this};
  return added_.contains(node);
}

std::vector<identity> peer_book::added() const {
  const lock_scope guard{*this};
  return {added_.begin(), added_.end()};
}

void peer_book::set_added(const identity& node, bool is_added) {
  const lock_scope guard{*this};
  set_member(added_, node, is_added);
}

bool peer_book::is_forgotten(const identity& node) const {
  const lock_scope guard{*this};
  return forgotten_.contains(node);
}

void peer_book::set_forgotten(const identity& node, bool is_forgotten) {
  const lock_scope guard{*this};
  set_member(forgotten_, node, is_forgotten);
}

expected<unit> peer_book::grant(const identity& engine, const identity& party, std::vector<std::string> handlers) {
  const lock_scope guard{*this};
  grants_.erase({engine, party});
  if (handlers.empty()) return ok();
  if (grants_.size() >= callback_grants_max)
    return error{errc::table_full, std::format("the engines of this node have {} grants; end those that have served "
                                               "their purpose, by granting the party no handlers",
                                               callback_grants_max)};
  grants_[{engine, party}] = std::move(handlers);
  return ok();
}

peer_book::grant_list peer_book::grants_of(const identity& engine) const {
  const lock_scope guard{*this};
  grant_list found;
  for (auto i = grants_.lower_bound({engine, {}}); i != grants_.end() && i->first.first == engine; ++i)
    found.emplace(i->first.second, i->second);
  return found;
}

std::vector<std::string> peer_book::granted(const identity& engine, const identity& source,
                                            const identity& node) const {
  const lock_scope guard{*this};
  std::vector<std::string> handlers;
  if (forgotten_.contains(node)) return handlers;
  for (const auto& party : std::set{source, node})
    if (const auto found = grants_.find({engine, party}); found != grants_.end()) handlers.append_range(found->second);
  return handlers;
}

std::vector<std::pair<identity, identity>>
peer_book::end_grants(const std::function<bool(const identity&, const identity&)>& test) {
  const lock_scope guard{*this};
  std::vector<std::pair<identity, identity>> ended;
  for (const auto& [key, handlers] : grants_)
    if (test(key.first, key.second)) ended.push_back(key);
  for (const auto& key : ended) grants_.erase(key);
  return ended;
}

void peer_book::follow(std::weak_ptr<const engine_access> rules) {
  const lock_scope guard{*this};
  followed_.push_back(std::move(rules));
}

void peer_book::update_hosts(const std::function<identity(const identity&)>& host_of) {
  const lock_scope guard{*this};
  std::erase_if(followed_, [](const auto& rules) { return rules.expired(); });
  auto earlier = std::exchange(hosts_, {});
  for (const auto& weak : followed_)
    if (const auto rules = weak.lock())
      for (const auto& engine : rules->individuals()) {
        const auto host = host_of(engine);
        hosts_[engine] = host ? host : earlier[engine]; // the node may have evicted the engine's advert
      }
}

identity peer_book::host_of(const identity& engine) const {
  const lock_scope guard{*this};
  const auto found = hosts_.find(engine);
  return found == hosts_.end() ? identity{} : found->second;
}

bool peer_book::is_in_default_rule(const identity& node) const {
  const lock_scope guard{*this};
  return std::ranges::any_of(followed_, [&node](const auto& weak) {
    const auto access = weak.lock();
    return access && !access->has_callers() && std::ranges::contains(access->rules().callers->identities, node);
  });
}

} // namespace hanse
