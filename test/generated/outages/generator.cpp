// Generates outages in a market of durable engines, keeps the load on afterwards, and demands that every backlog goes
// away in causal order. It draws the traders, their nodes, the load, and the kind and the length of each outage.
#include "generated/generator.hpp"
#include "generated/outages/market.hpp"

namespace market {
namespace {

/// A stream and an outbox each pause for up to about 5 s between two tries. The backlog itself takes a second or two.
constexpr time_ms recovery_max_ms = 15'000;

class story {
public:
  story(hanse::test::world& world, bool is_clean) : w_(world), is_clean_(is_clean) {}

  void tell() {
    market_.trade(2'000, deals_per_s_);
    for (auto rounds = 1 + below(2); rounds > 0; --rounds) {
      suffer_outage();
      recover();
    }
    w_.expect(w_.run_until([this] { return largest_backlog() == 0; }, 10'000), "each message arrives");
    w_.expect(market_.overtaken_reports() == 0, "a report comes after its causes");
  }

private:
  std::uint64_t below(std::uint64_t count) { return random_.below(count); }

  /// The first trader has a node of its own, because the load begins there.
  std::vector<std::string> draw_nodes() {
    std::vector<std::string> nodes{"ledger", "a", "b"};
    if (below(2) == 0) nodes.emplace_back(std::array{"c", "b", "ledger"}.at(below(3)));
    return nodes;
  }

  void suffer_outage() {
    const auto victim = below(4) == 0 ? 2 : exchange::ledger;
    const auto& node = nodes_[victim];
    const auto length_ms = 3'000 + below(60'000);
    const auto kind = is_clean_ ? 0 : below(5);
    const std::string what =
        is_clean_ ? "clean stop" : std::array{"crash", "isolation", "cut", "pause", "stop of the engine"}.at(kind);
    if (!w_.number_fault(what + " at " + node + " for " + std::to_string(length_ms) + " ms")) return;
    w_.work_for(node);
    if (is_clean_) w_[node].stop();
    if (kind == 0) w_.crash(node);
    if (kind == 1) w_.cut_off(node);
    if (kind == 2) w_.network().partition({"a"}, {node}, false, w_.now_ms());
    if (kind == 3) w_.pause(node, true);
    if (kind == 4) w_.expect(w_[node].release(market_.key_of(victim).identity(), true).has_value(), "an engine stops");
    market_.trade(length_ms, deals_per_s_);
    w_.heal();
    w_.work_for(node);
    if (kind == 0) w_.restart(node);
    if (kind == 3) w_.pause(node, false);
    if (kind == 4) market_.spawn(w_[node], victim);
  }

  std::size_t largest_backlog() const {
    std::size_t largest = 0;
    for (std::size_t i = 0; i < nodes_.size(); ++i) largest = std::max(largest, market_.backlog_of(i));
    return largest;
  }

  /// A backlog is gone when it has only the messages of one second, and stays so.
  void recover() {
    const auto is_small = [this] { return largest_backlog() <= deals_per_s_ * steps_per_deal_; };
    const auto began_ms = w_.now_ms();
    const auto first = largest_backlog();
    const bool has_recovered = market_.trade(recovery_max_ms, deals_per_s_, is_small);
    w_.note("the backlog goes from " + std::to_string(first) + " to " + std::to_string(largest_backlog()) + " in " +
            std::to_string(w_.now_ms() - began_ms) + " ms");
    w_.expect(has_recovered, "each backlog goes away under the usual load");
    market_.trade(8'000, deals_per_s_);
    w_.expect(is_small(), "a backlog does not come back");
  }

  hanse::test::world& w_;
  const bool is_clean_; ///< each outage is a clean restart
  hanse::seeded_random random_{w_.random().next_u64()};
  const std::vector<std::string> nodes_ = draw_nodes();
  const std::uint64_t deals_per_s_ = 5 + below(20), steps_per_deal_ = 2 + below(3);
  exchange market_{w_, nodes_, steps_per_deal_};
};

} // namespace
} // namespace market

generated::generator generated::make_generator(const flag_set& flags) {
  hanse::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::market_types>();
  return {.run = [is_clean = flags.contains("--clean")](hanse::test::world& w) { market::story{w, is_clean}.tell(); },
          .known_flags = {"--clean"}};
}
