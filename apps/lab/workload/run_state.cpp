// See internal/run_state.hpp.
#include "hanse/lab/workload/internal/run_state.hpp"

#include "hanse/lab/plan/fault_type.hpp"
#include "hanse/lab/workload/internal/workload_node.hpp"

namespace hanse::sim {

namespace {

/// The names of the counters that nodes add to.
constexpr std::string_view counted =
    "sent refused delivered confirmed failed in_doubt starts commits dials links "
    "links_lost adverts_learned misdeeds role_changes writes removals promotions operations_refused events "
    "events_refused topic_joins gaps proofs domain_calls";

} // namespace

run_state::run_state(const scenario& s, std::uint64_t seed_of_run, const run_place& place)
    : run_place(place), what(s), seed(seed_of_run), judge(s.node_count()),
      domain(s.domain && has_work ? std::make_unique<domain_setup>(s, seed, judge) : nullptr),
      work(*this, has_work ? s.node_count() : 0, domain ? &domain->members : nullptr,
           domain ? &domain->events : nullptr) {
  for (std::size_t at = 0, end = 0; end != counted.npos; at = end + 1) {
    end = counted.find(' ', at);
    counters[counted.substr(at, end - at)] = 0;
  }
  judge.expect(s.expect);
  judge.set_names(node_names(s));
  if (is_guest && s.fidelity == fidelity_level::engines) return; // such nodes have no parts to work with, or to judge
  for (std::uint32_t i = 0, count = s.node_count(); i < count; ++i) {
    const auto& added = *nodes.emplace_back(std::make_unique<workload_node>(*this, i));
    owners[added.node_id()] = owners[added.engine_id()] = i;
  }
}

run_state::~run_state() {
  log = nullptr;
  for (const auto& n : nodes) n->power_off(); // all at once, so that none reacts to the end of another
  for (const auto& n : nodes) n->destroy();
}

void run_state::give(std::uint32_t node, std::string_view, job piece) {
  auto& n = *nodes[node];
  n.later(0, [&n, piece = std::move(piece)] { (void)piece(n); }); // the node counts what it refuses
}

void run_state::send(const send_work& message) {
  if (nodes.empty() || !nodes[message.node]->alive()) return;
  nodes[message.node]->post(number({.from = message.node,
                                    .to = message.to,
                                    .reply_permille = static_cast<std::uint32_t>(message.reply_permille),
                                    .ttl_ms = static_cast<std::uint32_t>(message.ttl_ms),
                                    .reliable = message.is_reliable,
                                    .is_planned = true,
                                    .size = message.size,
                                    .is_request = has_idle_engines && message.node % 2 == 0}),
                            message.size);
}

void run_state::record(trace_kind kind, std::uint32_t node, std::uint64_t x, std::uint64_t y, std::string text) {
  trace_record r{now(), kind, node, x, y, {}};
  hash.add(r);
  if (!log) return;
  r.text = std::move(text);
  log->add(std::move(r));
}

bool run_state::calls_domain() const {
  const auto removes = [](const workload_rule& w) { return w.what == work_kind::leave || w.what == work_kind::expel; };
  const bool has_workers = what.workers == 0 || what.workers > 2; // beside the two engines that a fault hits
  return has_idle_engines && domain && has_workers && std::ranges::none_of(what.workload, removes);
}

bool run_state::has_only_hindered_engines() const {
  constexpr time_ms delay_max_ms = 500; // of one message; a first call needs a handshake, too
  const auto is_quick = [](const link_rule& l) {
    const auto& p = l.path;
    return p.loss_permille == 0 && p.bytes_per_second == 0 && p.latency_max + p.spike_ms <= delay_max_ms;
  };
  const auto is_of_engines = [](const auto& fault) {
    const auto kind = fault_called(fault.first);
    return kind && hits_engines(*kind);
  };
  return what.limits == limit_sizes::usual && what.workers != 1 && !what.computing && what.contacts == 0 &&
         !what.sites && std::ranges::all_of(what.links, is_quick) &&
         std::ranges::all_of(stage.happened(), is_of_engines) &&
         std::ranges::all_of(nodes, [](const auto& n) { return n->honest(); });
}

std::uint64_t run_state::number(const message_info& m) {
  messages.push_back(m);
  return messages.size() - 1;
}

std::uint32_t run_state::owner(const identity& id) const {
  const auto it = owners.find(id);
  return it == owners.end() ? any_node : it->second;
}

expected<any_signed_advert> run_state::read_advert(const bytes& wire) {
  if (const auto it = adverts.find(as_text(wire)); it != adverts.end()) return it->second;
  HANSE_TRY(auto advert, decode_any_advert(wire));
  const auto name = as_text(wire_of(advert)); // points to bytes that do not move with the advert
  return adverts.emplace(name, std::move(advert)).first->second;
}

} // namespace hanse::sim
