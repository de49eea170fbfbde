// See internal/domain_setup.hpp.
#include "hanse/lab/workload/internal/domain_setup.hpp"

#include "hanse/lab/workload/internal/workload_node.hpp"

#include <algorithm>

namespace hanse::sim {

namespace {

constexpr std::uint64_t setup_stream = 4;

} // namespace

domain_setup::domain_setup(const scenario& s, std::uint64_t seed, checker& judge)
    : rule(*s.domain), nodes(domain_nodes(s)), owner([&] {
        seeded_random random{run_stream(seed, setup_stream)};
        return key_pair::generate(random);
      }()),
      members(judge, s.node_count()), events(judge, s.node_count(), s.topics.size()) {
  for (std::uint32_t i = 0; i < rule.introducers; ++i) members.named(nodes[i]);
  seeded_random random{run_stream(seed, setup_stream + 1)};
  keys.push_back(make_psk(random));
  wrong_keys.push_back(make_psk(random));
  for (const auto& t : s.topics) {
    const auto key = key_pair::generate(random);
    topic_advert a;
    a.topic = key.identity();
    a.version = 1;
    a.domain = owner.identity();
    a.name = t.name;
    topics.push_back(sign(a, key));
    auto& who = subscribes.emplace_back();
    for (std::uint32_t i = 0; i < s.node_count(); ++i) who.push_back(includes(i) && in_group(s, i, t.subscribers));
  }
}

void domain_setup::seal(const run_state& w) {
  if (!advert.wire.empty()) return;
  domain_config c;
  c.domain = domain();
  c.version = 1;
  c.name = rule.name;
  c.auth = rule.psk ? auth_mechanism::psk : auth_mechanism::none;
  const auto slash = rule.dissemination.find('/');
  c.stack.dissemination.id = {rule.dissemination.substr(0, slash), 1, 0};
  c.stack.dissemination.parameters = rule.parameters;
  const auto forks = [](const fault_rule& f) {
    return f.what == fault_kind::byzantine && f.behaviour == byzantine_behaviour::equivocate;
  };
  set_value_entries(c, std::none_of(w.what.faults.begin(), w.what.faults.end(), forks)); // or it has no blocks to fork
  for (std::uint32_t i = 0; i < rule.introducers; ++i) {
    const auto& node = *w.nodes[nodes[i]];
    c.introducers.push_back(make_introducer(*node.adverts().node(node.node_id())));
  }
  advert = sign(c, owner);
}

std::optional<std::size_t> domain_setup::topic_of(const identity& topic) const {
  for (std::size_t i = 0; i < topics.size(); ++i)
    if (topics[i].value.topic == topic) return i;
  return std::nullopt;
}

bool is_open(const run_state& w) {
  const auto& nodes = w.domain->nodes;
  return std::any_of(nodes.begin(), nodes.begin() + w.domain->rule.introducers,
                     [&](auto i) { return w.nodes[i]->honest() && w.domain->members.should_be_in(i); });
}

bool has_silent_member(const run_state& w, const std::vector<domain_view_at>& views) {
  const auto is_silent = [&](const auto& node) {
    const auto lists_it = [&](const auto& view) {
      return w.domain->members.should_be_in(view.node) && view.members.contains(node->index());
    };
    return !node->honest() || (w.domain->members.is_expelled(node->index()) && std::ranges::any_of(views, lists_it));
  };
  return std::ranges::any_of(w.nodes, is_silent);
}

std::optional<broken> unsettled(const run_state& w) {
  if (w.work.has_absent_members()) return broken{invariant::converges, "members that left are still to come back"};
  if (!is_open(w)) return std::nullopt;
  for (const auto i : w.domain->nodes) {
    const auto& node = *w.nodes[i];
    if (!node.honest() || !w.domain->members.should_be_in(i)) continue;
    if (const auto what = node.domain_unsettled(); !what.empty())
      return broken{invariant::members_agree, node_name(w.what, i) + ": " + what};
  }
  const auto views = domain_views(w);
  if (const auto what = w.domain->members.apart(views); !what.empty()) return broken{invariant::members_agree, what};
  const auto reached = w.world.reached_limits();
  const bool have_overflowed = reached.contains("kept_event_bytes");
  for (const auto i : w.domain->nodes) {
    if (!w.nodes[i]->honest() || w.domain->members.is_expelled(i)) continue;
    if (const auto what = w.domain->events.missing(i, have_overflowed); !what.empty())
      return broken{invariant::no_event_lost, what};
  }
  return std::nullopt;
}

std::vector<domain_view_at> domain_views(const run_state& w) {
  std::vector<domain_view_at> out;
  for (const auto i : w.domain->nodes)
    if (w.nodes[i]->honest() && w.nodes[i]->alive()) out.push_back(w.nodes[i]->sight());
  return out;
}

} // namespace hanse::sim
