// See hanse/lab/simulation.hpp. The run performs the schedule, then ends all faults and waits until the nodes have
// converged.
#include "hanse/lab/simulation.hpp"

#include "hanse/actors/engine/internal/type_names.hpp"
#include "hanse/crypto/keys/internal/signature_scheme.hpp"
#include "hanse/lab/scenario/links.hpp"
#include "hanse/lab/workload/internal/judged_run.hpp"
#include "hanse/lab/world/wiring.hpp"

namespace hanse::sim {

namespace {

constexpr std::uint64_t stop_every = 4096; // steps between calls of run_options::stop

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

/// While it exists, this thread's signatures are hashes of the signer and the message. Liars do not make use of that.
class stand_in_signatures {
public:
  stand_in_signatures() : before_(hanse::internal::exchange_signature_scheme(&stand_in_scheme)) {}
  ~stand_in_signatures() { hanse::internal::exchange_signature_scheme(before_); }
  stand_in_signatures(const stand_in_signatures&) = delete;
  stand_in_signatures& operator=(const stand_in_signatures&) = delete;

private:
  const hanse::internal::signature_scheme* before_;
};

class runner {
public:
  runner(const scenario& s, std::uint64_t seed, const std::vector<action>& schedule, const run_options& options)
      : stand_ins_(has_real_signatures(s, seed) ? nullptr : std::make_unique<stand_in_signatures>()),
        world_(run_stream(seed, 1), path_for_all(s)),
        faults_(world_, host_names(s),
                {[this](std::uint32_t node) { judged_.node(node).destroy(); },
                 [this](std::uint32_t node) { judged_.node(node).start(); }}),
        judged_(s, seed, {world_, faults_, host_names(s)}, options.log), schedule_(schedule), options_(options) {
    faults_.report = [this](trace_kind kind, std::uint32_t node, std::uint64_t x) {
      judged_.node(node).suffers(kind, x);
    };
  }

  run_result run() {
    set_paths(world_.network(), run_.what, run_.hosts);
    for (auto& node : run_.nodes) node->start(); // before any of them gets tickets, so that every ticket exists by then
    world_.after(run_.what.duration_ms, [this] { judged_.heal(); });
    judged_.begin();
    for (auto& node : run_.nodes) node->meet();
    perform_due();
    world_.run_until([this] { return is_over(); }, run_.what.duration_ms + judged_.settling_max_ms());
    if (!interrupted_ && !judged_.verdict()) judged_.conclude();
    return result();
  }

private:
  bool is_over() {
    if (options_.stop && ++looks_ % stop_every == 0) interrupted_ = options_.stop();
    return interrupted_ || judged_.is_over();
  }

  void perform_due() {
    const auto now = run_.now();
    while (next_ < schedule_.size() && schedule_[next_].at <= now && !run_.judge.verdict())
      judged_.perform(schedule_[next_++]);
    if (next_ < schedule_.size() && schedule_[next_].at > now)
      run_.world.after(schedule_[next_].at - now, [this] { perform_due(); });
  }

  run_result result() {
    run_result r;
    if (const auto& v = run_.judge.verdict()) {
      run_.record(trace_kind::violation, any_node, static_cast<std::uint64_t>(v->what), 0, v->text);
      r.violation = violation{v->what, run_.world.steps(), run_.now(), v->text};
    }
    r.trace_hash = run_.hash.finish();
    r.steps = run_.world.steps();
    r.virtual_ms = run_.now();
    r.converged_ms = judged_.converged_at() == 0 ? 0 : judged_.converged_at() - run_.what.duration_ms;
    r.real_signatures = !stand_ins_;
    r.interrupted = interrupted_;
    for (const auto& [name, n] : run_.counters) r.counters.emplace(name, n);
    r.counters["records"] = run_.hash.records();
    if (run_.domain) r.counters["events_delivered"] = run_.domain->events.deliveries();
    add_delays(r, "message", run_.message_delays);
    add_delays(r, "event", run_.event_delays);
    count_traffic(r);
    count_faults(r);
    r.checked = judged_.checked();
    return r;
  }

  void count_faults(run_result& r) const {
    auto happened = judged_.faults();
    r.faults = happened;
    for (const auto& f : run_.what.faults) r.faults.try_emplace(std::string{to_string(f.what)}, 0);
    for (const auto& [counter, fault] : {std::pair{"crashes", "crash"},
                                         {"pauses", "pause"},
                                         {"clock_jumps", "clock_jump"},
                                         {"disk_errors", "disk_error"}})
      r.counters[counter] = happened[fault];
  }

  void count_traffic(run_result& r) {
    const auto& wires = run_.world.wires().counts();
    r.counters.insert({{"bytes", wires.bytes},
                       {"payloads", wires.payloads},
                       {"payloads_lost", wires.lost},
                       {"payloads_repeated", wires.repeated},
                       {"payloads_late", wires.late}});
    auto dropped = run_.dropped;
    for (const auto& node : run_.nodes) node->add_drops(dropped);
    for (const auto& [reason, n] : dropped) r.counters["drop." + reason] = n;
  }

  static void add_delays(run_result& r, const std::string& what, std::vector<time_ms> delays) {
    if (delays.empty()) return;
    std::ranges::sort(delays);
    r.counters[what + "_p50_ms"] = delays[(delays.size() - 1) / 2];
    r.counters[what + "_p99_ms"] = delays[(delays.size() - 1) * 99 / 100];
  }

  const std::unique_ptr<stand_in_signatures> stand_ins_; // null if signatures are real
  test::world world_;
  test::fault_driver faults_;
  judged_run judged_;
  run_state& run_ = judged_.state();
  const std::vector<action>& schedule_;
  const run_options& options_;
  std::size_t next_ = 0;    // index into schedule_
  std::uint64_t looks_ = 0; // calls of is_over
  bool interrupted_ = false;
};

} // namespace

run_result run(const scenario& s, std::uint64_t seed, const run_options& options) {
  return run(s, seed, plan(s, seed), options);
}

run_result run(const scenario& s, std::uint64_t seed, const std::vector<action>& schedule, const run_options& options) {
  if (!hanse::internal::functions_of(caf::type_id_v<tick_atom>)) init_global_meta_objects();
  return runner{s, seed, schedule, options}.run();
}

} // namespace hanse::sim
