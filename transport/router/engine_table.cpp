#include "hanse/transport/router/engine_table.hpp"

#include <algorithm>

namespace hanse {

const engine_entry* engine_table::find(const identity& engine) const {
  const auto i = engines_.find(engine);
  return i == engines_.end() ? nullptr : &i->second;
}

void engine_table::add(engine_entry e) {
  (void)take(e.id);
  set_serving(e, true);
  const auto id = e.id;
  engines_.emplace(id, std::move(e));
}

std::optional<engine_entry> engine_table::take(const identity& engine) {
  auto node = engines_.extract(engine);
  if (!node) return std::nullopt;
  leaving_.erase(engine);
  set_serving(node.mapped(), false);
  return std::move(node.mapped());
}

std::vector<engine_entry> engine_table::all() const {
  std::vector<engine_entry> result;
  for (const auto& [id, e] : engines_) result.push_back(e);
  std::ranges::sort(result, {}, &engine_entry::id);
  return result;
}

expected<identity> engine_table::serving(const identity& domain, const protocol_id& protocol,
                                         const std::function<expected<unit>(const engine_entry&)>& admits) const {
  const auto i = serving_.find(present_of(domain));
  if (i == serving_.end()) return error{errc::engine_down, "no engine of this node serves the domain"};
  error first, refusal;
  identity older; // than the message, so it may lack the handler
  for (const auto& engine : i->second) {
    if (const auto admitted = admits ? admits(engines_.at(engine)) : ok(); !admitted) {
      refusal = admitted.error();
      continue;
    }
    const auto spoken = negotiate(engines_.at(engine).protocols, protocol);
    if (spoken && spoken->minor == protocol.minor) return engine;
    if (spoken && !older) older = engine;
    if (!spoken && (first.code == errc::none || spoken.code() == errc::unsupported_version)) first = spoken.error();
  }
  if (older) return older;
  return first.code != errc::none ? first : refusal;
}

std::vector<actor_address> engine_table::all_serving(const identity& domain) const {
  std::vector<actor_address> all;
  if (const auto found = serving_.find(present_of(domain)); found != serving_.end())
    for (const auto& engine : found->second) all.push_back({engine});
  std::ranges::sort(all);
  return all;
}

void engine_table::next_turn(const identity& domain) {
  auto& all = serving_.at(present_of(domain));
  std::rotate(all.begin(), all.begin() + 1, all.end());
}

void engine_table::set_heir(const identity& domain, const identity& heir) {
  if (present_of(domain) == (heir ? heir : domain)) return;
  heirs_.erase(domain);
  if (heir) heirs_.emplace(domain, heir);
  serving_.clear();
  for (const auto& e : all()) set_serving(e, true);
}

identity engine_table::present_of(const identity& domain) const {
  const auto found = heirs_.find(domain);
  return found == heirs_.end() ? domain : found->second;
}

void engine_table::set_serving(const engine_entry& e, bool serving) {
  for (const auto& served : e.serves) {
    const auto domain = present_of(served);
    auto& engines = serving_[domain];
    std::erase(engines, e.id);
    if (serving) engines.push_back(e.id);
    if (engines.empty()) serving_.erase(domain);
  }
}

} // namespace hanse
