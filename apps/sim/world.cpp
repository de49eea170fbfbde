#include "hanse/sim/world.hpp"

#include "hanse/sim/nodes/sim_node.hpp"

namespace hanse::sim {

namespace {

// Random streams of one seed. plan.cpp uses others for the schedule.
constexpr std::uint64_t network_stream = 1, signing_stream = 2, chaos_stream = 3;

/// The names of all counters of a run.
constexpr std::string_view counted =
    "sent refused delivered confirmed failed in_doubt payloads payloads_lost payloads_repeated payloads_late bytes "
    "starts crashes commits disk_errors pauses clock_jumps dials links links_lost adverts_learned misdeeds "
    "role_changes writes removals promotions operations_refused events events_refused topic_joins gaps proofs";

bool is_real(const scenario& s, std::uint64_t seed) {
  return s.signatures == signing_share::real || (s.signatures == signing_share::some && seed % 8 == 0);
}

} // namespace

sim_path usual_path(const scenario& s) {
  for (const auto& l : s.links)
    if (l.from == "*" && l.to == "*") return l.path;
  return {};
}

world::world(const scenario& s, std::uint64_t seed_of_run, trace_log* log_of_run)
    : what(s), seed(seed_of_run), net(run_stream(seed, network_stream), usual_path(s)),
      signing(is_real(s, seed), run_stream(seed, signing_stream)), chaos(run_stream(seed, chaos_stream)),
      judge(s.node_count()), log(log_of_run) {
  for (std::size_t at = 0, end = 0; end != counted.npos; at = end + 1) {
    end = counted.find(' ', at);
    counters[counted.substr(at, end - at)] = 0;
  }
  judge.expect(s.expect);
  if (s.domain) domain = std::make_unique<domain_setup>(s, seed, judge);
}

world::~world() = default;

std::uint64_t world::number(const message_info& m) {
  messages.push_back(m);
  return messages.size() - 1;
}

std::uint32_t world::owner(const identity& id) const {
  const auto it = owners.find(id);
  return it == owners.end() ? any_node : it->second;
}

expected<any_signed_advert> world::read_advert(const bytes& wire) {
  if (const auto it = adverts_.find(as_text(wire)); it != adverts_.end()) return it->second;
  HANSE_TRY(auto advert, decode_any_advert(wire));
  const auto name = as_text(wire_of(advert)); // points to bytes that do not move with the advert
  return adverts_.emplace(name, std::move(advert)).first->second;
}

void message_chaos::delays(std::uint32_t from, std::uint32_t to, time_ms now, std::vector<time_ms>& out) {
  out.assign(1, 0);
  if (rules_.empty()) return;
  std::erase_if(rules_, [now](const action& r) { return r.y <= now; });
  for (const auto& r : rules_) {
    if ((r.a != any_node && r.a != from) || (r.b != any_node && r.b != to)) continue;
    if (random_.below(1000) >= r.x) continue;
    ++hits[r.what];
    switch (r.what) {
    case action_kind::loss:
      out.clear();
      return;
    case action_kind::duplicate:
      out.push_back(random_.below(50)); // soon after, as real networks do
      break;
    case action_kind::replay:
      out.push_back(random_.below(r.z + 1));
      break;
    default:
      out.front() += random_.below(r.z + 1);
      break;
    }
  }
}

} // namespace hanse::sim
