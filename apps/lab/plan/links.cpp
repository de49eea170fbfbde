#include "hanse/lab/plan/links.hpp"

#include "hanse/lab/plan/plan.hpp"

#include <algorithm>
#include <unordered_map>

namespace hanse::sim {
namespace {

/// Round trips in ms between the regions of `cloud_region`: means of February 2024 between virtual machines in IBM
/// Cloud (cloud.ibm.com/docs/vpc?topic=vpc-network-latency-dashboard).
constexpr std::array<std::array<time_ms, 10>, 10> round_trips{{
    {1, 34, 32, 123, 113, 118, 149, 185, 142, 144},
    {34, 1, 19, 92, 82, 107, 170, 215, 162, 130},
    {32, 19, 1, 98, 75, 87, 174, 215, 167, 119},
    {123, 92, 98, 1, 12, 29, 242, 260, 237, 196},
    {113, 82, 75, 12, 1, 26, 253, 272, 247, 186},
    {118, 107, 87, 29, 26, 1, 268, 281, 260, 205},
    {149, 170, 174, 245, 255, 268, 1, 124, 9, 293},
    {185, 215, 214, 260, 271, 285, 124, 1, 117, 329},
    {141, 164, 167, 237, 246, 259, 9, 117, 1, 286},
    {145, 128, 120, 196, 185, 206, 292, 326, 285, 1},
}};

bool is_for_all_links(const link_rule& rule) {
  return rule.from == "*" && rule.to == "*";
}

sim_path changed_by(const link_rule& rule, sim_path path) {
  if (!rule.keeps) return rule.path;
  const auto take = [&](const char* key, auto member) {
    if (rule.given.contains(key)) path.*member = rule.path.*member;
  };
  if (rule.given.contains("latency_ms")) path.set_latency_us(rule.path.least_us(), rule.path.most_us());
  take("loss_permille", &sim_path::loss_permille);
  take("bytes_per_second", &sim_path::bytes_per_second);
  take("spike_permille", &sim_path::spike_permille);
  take("spike_ms", &sim_path::spike_ms);
  take("split_permille", &sim_path::split_permille);
  return path;
}

} // namespace

link_table::link_table(const scenario& s, const sim_path& plain)
    : groups_(s.groups), sites_(s.sites), ways_(groups_.size() * groups_.size(), way{plain}) {
  std::size_t turn = 0;
  for (std::size_t i = 0; i < groups_.size(); ++i)
    for (std::uint32_t n = 0; n < groups_[i].count; ++n) {
      auto& placed = places_.emplace_back(place{i});
      if (!have_sites(i, i)) continue;
      const auto& names = sites_->names;
      const auto own = std::ranges::find(names, groups_[i].site);
      placed.site = own == names.end() ? turn++ % names.size() : static_cast<std::size_t>(own - names.begin());
    }
  for (std::size_t i = 0; i < s.links.size(); ++i) apply(s.links[i], i);
}

bool link_table::have_regions(std::size_t from, std::size_t to) const {
  return groups_[from].region != cloud_region{} && groups_[to].region != cloud_region{};
}

bool link_table::have_sites(std::size_t from, std::size_t to) const {
  return sites_ && groups_[from].region == cloud_region{} && groups_[to].region == cloud_region{};
}

void link_table::apply(const link_rule& rule, std::size_t number) {
  const auto groups_called = [this](const std::string& name) {
    std::vector<std::size_t> found;
    for (std::size_t i = 0; i < groups_.size(); ++i)
      if (name == "*" || groups_[i].name == name) found.push_back(i);
    return found;
  };
  const bool gives_latency = rule.given.contains("latency_ms");
  const auto receivers = groups_called(rule.to);
  for (const auto from : groups_called(rule.from))
    for (const auto to : receivers) {
      auto& w = ways_[from * groups_.size() + to];
      w.path = changed_by(rule, w.path);
      if (rule.keeps && !gives_latency) continue;
      const bool has_places = have_regions(from, to) || have_sites(from, to);
      const auto is_chosen = [&] { return w.has_given_latency || (has_places && !w.ignores_places); };
      const bool was_chosen = is_chosen();
      w.has_given_latency = gives_latency;
      w.ignores_places = !is_for_all_links(rule);
      if (was_chosen && !is_chosen()) resetting_.insert(number);
    }
}

sim_path link_table::between(std::uint32_t from, std::uint32_t to) const {
  const auto a = places_[from], b = places_[to];
  const auto& w = ways_[a.group * groups_.size() + b.group];
  auto path = w.path;
  if (w.ignores_places) return path;
  if (have_regions(a.group, b.group)) {
    const auto ms = round_trips[std::size_t(groups_[a.group].region) - 1][std::size_t(groups_[b.group].region) - 1] / 2;
    path.set_latency_us(1000 * ms, 1000 * (ms + 1));
  } else if (have_sites(a.group, b.group)) {
    const auto us = sites_->one_way_us[a.site * sites_->names.size() + b.site];
    path.set_latency_us(us, us);
  }
  return path;
}

time_ms link_table::longest_latency_ms() const {
  std::uint64_t longest_us = sites_ ? std::ranges::max(sites_->one_way_us) : 0;
  for (std::uint32_t from = 0; from < places_.size(); from += groups_[places_[from].group].count)
    for (std::uint32_t to = 0; to < places_.size(); to += groups_[places_[to].group].count)
      longest_us = std::max(longest_us, between(from, to).most_us());
  return (longest_us + 999) / 1000;
}

bool link_table::has_fractions() const {
  return std::ranges::any_of(ways_, [](const way& w) { return w.path.has_fraction(); }) ||
         (sites_ && std::ranges::any_of(sites_->one_way_us, [](std::uint32_t us) { return us % 1000 > 0; }));
}

sim_path path_for_all(const scenario& s, const sim_path& plain) {
  auto path = plain;
  for (const auto& rule : s.links)
    if (is_for_all_links(rule)) path = changed_by(rule, path);
  return path;
}

bool has_directed_links(const scenario& s) {
  return s.sites || std::ranges::any_of(s.groups, [](const node_group& g) { return g.region != cloud_region{}; }) ||
         std::ranges::any_of(s.links, [](const link_rule& rule) { return rule.from != "*"; });
}

void set_paths(sim_network& network, const scenario& s, const std::vector<std::string>& hosts) {
  if (!has_directed_links(s) && std::ranges::all_of(s.links, is_for_all_links)) return;
  std::unordered_map<std::string, std::uint32_t> numbers;
  for (std::uint32_t i = 0; i < hosts.size(); ++i) numbers.emplace(hosts[i], i);
  const link_table table{s};
  const auto find = [table, numbers = std::move(numbers)](const std::string& from, const std::string& to) {
    const auto a = numbers.find(from), b = numbers.find(to);
    return a == numbers.end() || b == numbers.end() ? std::nullopt : std::optional{table.between(a->second, b->second)};
  };
  network.find_paths_by(find, table.has_fractions());
}

} // namespace hanse::sim
