// Durable traders who pass deals around, and report each step to one ledger. A report is a cause of all later reports
// of its deal, so the traders' messages to the ledger depend on each other in turns. That is the hardest case for a
// receiver that returns from an outage. It uses only the interface of release 0.7, so that a benchmark can compare.
#pragma once

#include <hanse/hanse.hpp>
#include <hanse/test/world.hpp>

CAF_BEGIN_TYPE_ID_BLOCK(market_types, caf::first_custom_type_id)
CAF_ADD_ATOM(market_types, market, step_atom)
CAF_END_TYPE_ID_BLOCK(market_types)

namespace market {
using party_actor = caf::typed_actor<caf::result<void>(step_atom, std::uint64_t deal, std::uint64_t step)>;
}

HANSE_PROTOCOL(market::party_actor, "party/1.0")

namespace market {

using hanse::time_ms;

class exchange;

/// A trader, or the ledger.
class party {
public:
  party(party_actor::pointer self, hanse::durable_context context, exchange* market, std::size_t index)
      : self_(self), context_(std::move(context)), market_(*market), index_(index) {}
  party_actor::behavior_type make_behavior();

private:
  party_actor::pointer self_;
  hanse::durable_context context_;
  exchange& market_;
  std::size_t index_;
};

class exchange {
public:
  static constexpr std::size_t ledger = 0; ///< the other parties are traders

  /// Party `i` runs on `nodes[i]`. Several parties may share a node.
  exchange(hanse::test::world& w, std::vector<std::string> nodes, std::uint64_t steps_per_deal)
      : w_(w), nodes_(std::move(nodes)), steps_per_deal_(steps_per_deal), sent_(nodes_.size()) {
    for (const auto& name : std::set<std::string>{nodes_.begin(), nodes_.end()})
      w_.start(name, [this, name](hanse::node& n) {
        for (std::size_t i = 0; i < nodes_.size(); ++i)
          if (nodes_[i] == name) spawn(n, i);
      });
    w_.run_for(3'000);
  }

  ~exchange() {
    for (const auto& name : w_.node_names()) w_.crash(name); // their engines point to this object
  }
  exchange(const exchange&) = delete;
  exchange& operator=(const exchange&) = delete;

  const hanse::key_pair& key_of(std::size_t index) { return w_.key("party " + std::to_string(index)); }

  void spawn(hanse::node& n, std::size_t index) {
    w_.expect(n.spawn_engine<party_actor, party>({.key = key_of(index)}, this, index).has_value(), "an engine starts");
  }

  /// Begins deals at the first trader, until the time has passed or `done` returns true. Returns whether it has.
  bool trade(time_ms duration_ms, std::uint64_t deals_per_s, const std::function<bool()>& done = {}) {
    for (const auto end_ms = w_.now_ms() + duration_ms; w_.now_ms() < end_ms;) {
      w_.work_for(nodes_[1]);
      w_.call<void>(w_[nodes_[1]].remote<party_actor>(key_of(1).identity(), {.reliable = true}), step_atom_v, ++deals_,
                    std::uint64_t{0});
      w_.run_for(1000 / deals_per_s);
      if (done && done()) return true;
    }
    return false;
  }

  /// Returns how many messages were sent to a party, and have not reached its handler.
  std::size_t backlog_of(std::size_t index) const { return sent_[index].size(); }
  std::uint64_t overtaken_reports() const noexcept { return overtaken_; }

private:
  friend class party;
  using message = std::pair<std::uint64_t, std::uint64_t>; ///< a deal and its step

  /// Notes that a party handles a message, and returns whom it must tell what. After a crash, a handler may run again.
  std::vector<std::pair<std::size_t, std::uint64_t>> handle(std::size_t index, std::uint64_t deal, std::uint64_t step) {
    const bool is_first_try = handled_.insert({index, {deal, step}}).second;
    sent_[index].erase({deal, step});
    if (index == ledger) {
      if (step != 0 && !handled_.contains({ledger, {deal, step - 1}})) ++overtaken_;
      return {};
    }
    std::vector<std::pair<std::size_t, std::uint64_t>> next{{ledger, step}};
    if (step + 1 < steps_per_deal_) next.emplace_back(1 + index % (nodes_.size() - 1), step + 1);
    if (is_first_try)
      for (const auto& [to, its_step] : next) sent_[to].insert({deal, its_step});
    return next;
  }

  hanse::test::world& w_;
  const std::vector<std::string> nodes_;
  const std::uint64_t steps_per_deal_;
  std::vector<std::set<message>> sent_; ///< by receiver
  std::set<std::pair<std::size_t, message>> handled_;
  std::uint64_t deals_ = 0, overtaken_ = 0;
};

inline party_actor::behavior_type party::make_behavior() {
  return {[this](step_atom, std::uint64_t deal, std::uint64_t step) {
    for (const auto& [to, its_step] : market_.handle(index_, deal, step))
      hanse::compat::send(self_, context_.remote<party_actor>(market_.key_of(to).identity(), {.reliable = true}),
                          step_atom_v, deal, its_step);
  }};
}

} // namespace market
