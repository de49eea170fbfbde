// See internal/run_state.hpp.
#include "hanse/lab/workload/internal/run_state.hpp"

#include "hanse/lab/workload/internal/workload_node.hpp"

namespace hanse::sim {

namespace {

/// The names of the counters that nodes add to.
constexpr std::string_view counted =
    "sent refused delivered confirmed failed in_doubt starts commits dials links "
    "links_lost adverts_learned misdeeds role_changes writes removals promotions operations_refused events "
    "events_refused topic_joins gaps proofs";

signature_bytes stand_in_for(const identity& signer, byte_view message) {
  signature_bytes out{};
  std::ranges::copy(blake2b_256({signer.bytes(), message}).bytes, out.begin());
  return out;
}

constexpr hanse::internal::signature_scheme stand_in_scheme{
    [](const std::uint8_t*, const identity& signer, byte_view message) { return stand_in_for(signer, message); },
    [](const identity& signer, byte_view message, const signature_bytes& signature) {
      return signature == stand_in_for(signer, message);
    }};

bool has_real_signatures(const scenario& s, std::uint64_t seed) {
  return s.signatures == signing_share::real || (s.signatures == signing_share::some && seed % 8 == 0);
}

std::vector<std::string> host_names(const scenario& s) {
  std::vector<std::string> names;
  for (std::uint32_t i = 0, count = s.node_count(); i < count; ++i) names.push_back(network_host(i));
  return names;
}

} // namespace

stand_in_signatures::stand_in_signatures() : before_(hanse::internal::exchange_signature_scheme(&stand_in_scheme)) {}

sim_path path_for_all(const scenario& s) {
  for (const auto& l : s.links)
    if (l.from == "*" && l.to == "*") return l.path;
  return {};
}

run_state::run_state(const scenario& s, std::uint64_t seed_of_run, trace_log* log_of_run)
    : what(s), seed(seed_of_run),
      stand_ins(has_real_signatures(s, seed) ? nullptr : std::make_unique<stand_in_signatures>()),
      judge(s.node_count()), log(log_of_run), world(run_stream(seed, 1), path_for_all(s)),
      faults(world, host_names(s),
             {[this](std::uint32_t node) { nodes[node]->destroy(); },
              [this](std::uint32_t node) { nodes[node]->start(); }}) {
  for (std::size_t at = 0, end = 0; end != counted.npos; at = end + 1) {
    end = counted.find(' ', at);
    counters[counted.substr(at, end - at)] = 0;
  }
  judge.expect(s.expect);
  judge.set_names(node_names(s));
  if (s.domain) domain = std::make_unique<domain_setup>(s, seed, judge);
  for (std::uint32_t i = 0, count = s.node_count(); i < count; ++i) {
    const auto& added = *nodes.emplace_back(std::make_unique<workload_node>(*this, i));
    owners[added.node_id()] = owners[added.engine_id()] = i;
  }
  faults.report = [this](trace_kind kind, std::uint32_t node, std::uint64_t x) { nodes[node]->suffers(kind, x); };
}

run_state::~run_state() {
  log = nullptr;
  for (const auto& n : nodes) n->power_off(); // all at once, so that none reacts to the end of another
  for (const auto& n : nodes) n->destroy();
}

void run_state::record(trace_kind kind, std::uint32_t node, std::uint64_t x, std::uint64_t y, std::string text) {
  trace_record r{now(), kind, node, x, y, {}};
  hash.add(r);
  if (!log) return;
  r.text = std::move(text);
  log->add(std::move(r));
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
