// The command `holders`: who holds how much of the node's capacity, and how the operator frees it.
#include "hanse/actors/operation.hpp"
#include "hanse/control/requests/health.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/runtime_commands.hpp"

namespace hanse::app {

namespace {

constexpr std::size_t holdings_listed_max = 1000; ///< their list fits a message to an operator's node

/// What has no size comes first, by its amount.
double part_of_capacity(const operate::holding& h) {
  return static_cast<double>(h.amount) / static_cast<double>(std::max<std::size_t>(h.size, 1));
}

expected<std::map<identity, std::string>> names_known_to(node& n) {
  std::map<identity, std::string> names;
  HANSE_TRY(const auto peers, n.peers());
  HANSE_TRY(const auto engines, n.engines());
  for (const auto& p : peers) names[p.id] = p.name;
  for (const auto& e : engines) names[e.id] = e.name;
  return names;
}

/// Finds a holder by its identity, by the beginning of that, or by its name.
expected<identity> find_holder(const std::string& text, const std::vector<operate::holding>& all,
                               std::map<identity, std::string>& names) {
  std::set<identity> found;
  for (const auto& h : all)
    if (names[h.holder] == text || to_short_string(h.holder) == text || to_string(h.holder) == text)
      found.insert(h.holder);
  if (found.size() == 1) return *found.begin();
  if (found.empty()) return error{errc::not_found, text + " holds nothing at this node; see `hanse node holders`"};
  return error{errc::bad_value, "several holders are called " + text + "; give the identity"};
}

expected<holders_request::reply> holders(const node_parts& n, const holders_request& r) {
  if (r.drop == "") return error{errc::bad_value, "drop: expected the name or the identity of a holder"};
  HANSE_TRY(auto names, names_known_to(*n.node));
  HANSE_TRY(auto all, operate::holdings_of(*n.node));
  holders_request::reply reply;
  if (r.drop) {
    HANSE_TRY(const auto holder, find_holder(*r.drop, all, names));
    HANSE_CHECK(operate::drop_holdings(*n.node, holder));
    HANSE_TRY(all, operate::holdings_of(*n.node));
    std::erase_if(all, [&](const auto& h) { return h.holder != holder; });
    reply.dropped = holder;
  }
  std::ranges::stable_sort(all, std::greater{}, part_of_capacity);
  const auto& limits = n.node->services().capacity();
  for (const auto& h : std::span{all}.first(std::min(all.size(), holdings_listed_max)))
    reply.holdings.push_back({.holder = h.holder,
                              .name = names[h.holder],
                              .what = std::string{h.what},
                              .amount = h.amount,
                              .limit = h.size == 0 ? std::nullopt : std::optional{h.size},
                              .engine = h.engine ? std::optional{h.engine} : std::nullopt,
                              .engine_name = names[h.engine]});
  reply.left_out = all.size() - reply.holdings.size();
  for (const auto& traits : internal::all_limits())
    if (const auto times = (limits.*traits.member).times_reached()) reply.reached[traits.name] = times;
  return reply;
}

} // namespace

command_table holder_commands(const node_parts& n) {
  return {serve<holders_request>(holders, n)};
}

} // namespace hanse::app
