// A depth-first search that remembers where it has been (G. Lowe, "Testing for Linearizability", 2017), for each key
// on its own. The keys take turns with a growing budget, so a hard key does not hide an easy one that fails.
#include "hanse/lab/checks/linearizability.hpp"

#include <algorithm>
#include <map>
#include <numeric>
#include <tuple>
#include <utility>

namespace hanse::sim {

namespace {

constexpr std::size_t first_round_positions = 1024; // beyond one for each call; more: a failing key is found later
constexpr std::size_t round_growth = 8; // smaller: more work is repeated; larger: a failing key waits longer

/// The search for an order of the calls to one key.
class order_search {
public:
  order_search(const object_model& model, const search_budget& budget) : model_(&model), budget_(&budget) {}

  /// Adds a call. Calls come in the order in which they were sent.
  void add(const recorded_call& call, bool read_only) {
    if (call.outcome == call_outcome::ok) {
      answered_.push_back({&call, read_only});
    } else if (call.outcome == call_outcome::unknown && !read_only) {
      const auto number = static_cast<std::uint32_t>(unknown_.size());
      auto& latest = latest_twin_.try_emplace({call.operation, call.arguments}, number).first->second;
      unknown_.push_back({&call, std::exchange(latest, number)});
    }
  }

  std::size_t calls() const { return answered_.size(); }

  /// Precondition: this object has not run before.
  linearizable run(std::size_t positions_max) {
    enter({.state = model_->initial});
    for (std::uint64_t turn = 0; !stack_.empty(); ++turn) {
      if (positions_ > positions_max || (turn % 64 == 0 && budget_->stop && budget_->stop()))
        return linearizable::unknown;
      const auto at = std::move(stack_.back());
      stack_.pop_back();
      if (at.open.empty()) return linearizable::yes;
      if (at.answered_were_tried)
        try_unknown(at);
      else
        try_answered(at);
    }
    return linearizable::no;
  }

  /// The latest call at whose answer the search had to turn back.
  const recorded_call* culprit() const { return culprit_; }

private:
  using numbers = std::vector<std::uint32_t>; ///< sorted

  struct answered_call {
    const recorded_call* call;
    bool read_only;
  };

  struct unknown_call {
    const recorded_call* call;
    std::uint32_t twin; ///< the previous unknown call with the same operation and arguments, or this one
  };

  /// Where the search stands. The answered calls below `next` have taken effect, except those in `open`.
  struct position {
    std::string state;
    std::uint32_t next = 0;
    numbers open = {};
    numbers used = {}; ///< the unknown calls that have taken effect
    bool answered_were_tried = false;
  };

  /// Returns the open call that was answered first. Calls that were sent after its answer have to wait for it.
  const recorded_call& most_urgent(const position& at) const {
    const auto answer_time = [&](std::uint32_t number) { return answered_[number].call->answered_us; };
    return *answered_[std::ranges::min(at.open, {}, answer_time)].call;
  }

  /// Opens the calls that may come next, and puts the position on the stack. A position is left out if the search has
  /// reached it before with only some of its unknown calls, because that one can do all that this one can.
  void enter(position at) {
    while (at.next < answered_.size() &&
           (at.open.empty() || answered_[at.next].call->sent_us <= most_urgent(at).answered_us))
      at.open.push_back(at.next++);
    auto& earlier = visited_[{at.next, at.open, at.state}];
    if (std::ranges::any_of(earlier, [&](const numbers& used) { return std::ranges::includes(at.used, used); })) return;
    earlier.push_back(at.used);
    ++positions_;
    stack_.push_back(std::move(at));
  }

  /// Lets an open call take effect, if its result fits.
  bool take(const position& at, std::uint32_t number) {
    auto state = model_->step(at.state, *answered_[number].call);
    if (!state) return false;
    position after{*std::move(state), at.next, at.open, at.used};
    std::erase(after.open, number);
    enter(std::move(after));
    return true;
  }

  void try_answered(const position& at) {
    // A read that fits now loses nothing by going first.
    for (const auto number : at.open)
      if (answered_[number].read_only && take(at, number)) return;
    stack_.push_back(at);
    stack_.back().answered_were_tried = true;
    for (auto number = at.open.rbegin(); number != at.open.rend(); ++number)
      if (!answered_[*number].read_only) (void)take(at, *number);
  }

  void try_unknown(const position& at) {
    const auto& urgent = most_urgent(at);
    if (!culprit_ || urgent.answered_us > culprit_->answered_us) culprit_ = &urgent;
    const auto is_used = [&](std::uint32_t number) { return std::ranges::binary_search(at.used, number); };
    for (std::uint32_t number = 0; number < unknown_.size(); ++number) {
      const auto& [call, twin] = unknown_[number];
      if (call->sent_us > urgent.answered_us) break;
      if (is_used(number) || (twin != number && !is_used(twin))) continue;
      auto state = model_->step(at.state, *call);
      if (!state) continue;
      position after{*std::move(state), at.next, at.open, at.used};
      after.used.insert(std::ranges::upper_bound(after.used, number), number);
      enter(std::move(after));
    }
  }

  const object_model* model_;
  const search_budget* budget_;
  std::vector<answered_call> answered_;
  std::vector<unknown_call> unknown_;
  std::map<std::pair<std::string, std::vector<std::string>>, std::uint32_t> latest_twin_;
  std::map<std::tuple<std::uint32_t, numbers, std::string>, std::vector<numbers>> visited_;
  std::vector<position> stack_;
  std::size_t positions_ = 0;
  const recorded_call* culprit_ = nullptr;
};

} // namespace

expected<linearizability_report> check_linearizable(const call_history& history, const object_model& model,
                                                    const search_budget& budget) {
  std::vector<std::size_t> by_sending(history.size());
  std::iota(by_sending.begin(), by_sending.end(), std::size_t{0});
  std::ranges::stable_sort(by_sending, {}, [&](std::size_t i) { return history[i].sent_us; });
  std::map<std::string, order_search> searches;
  for (const auto i : by_sending) {
    const auto& call = history[i];
    const auto name = "call " + std::to_string(i + 1);
    if (call.outcome == call_outcome::ok && call.answered_us < call.sent_us)
      return error{errc::bad_value, name + " was answered before it was sent"};
    const auto scope = model.scope ? model.scope(call) : call_scope{};
    if (!scope) return error{scope.code(), name + ": " + scope.error().detail};
    searches.try_emplace(scope->key, model, budget).first->second.add(call, scope->read_only);
  }
  for (auto spare = first_round_positions; !searches.empty(); spare *= round_growth) {
    const bool is_last = spare >= budget.positions_max || searches.size() == 1;
    for (auto key = searches.begin(); key != searches.end();) {
      auto search = key->second; // each round begins anew, so that only one search takes memory
      const auto limit = is_last ? budget.positions_max : std::min(budget.positions_max, spare + 2 * search.calls());
      const auto verdict = search.run(limit);
      if (verdict == linearizable::no)
        return linearizability_report{verdict, static_cast<std::size_t>(search.culprit() - history.data())};
      key = verdict == linearizable::yes ? searches.erase(key) : std::next(key);
    }
    if (is_last) break;
  }
  return linearizability_report{searches.empty() ? linearizable::yes : linearizable::unknown};
}

} // namespace hanse::sim
