// The one processor of a simulated node. It adds up what the node's actors do, and says how long they keep it busy.
//
// An actor's handler runs at once, and the node's next one waits until that work is paid for. Messages and writes leave
// through further actors of the node, so they wait, too. Only a link's own signature does not delay its frame.
#pragma once

#include "hanse/actors/base/node_observer.hpp"
#include "hanse/lab/plan/computing_costs.hpp"

#include <chrono>
#include <functional>
#include <unordered_set>

namespace hanse::test {

class processor final : public node_observer {
public:
  processor(const sim::computing_costs& costs, std::uint64_t seed) : costs_(costs), random_(seed) {}

  /// Runs `work`, and charges for its signatures, its messages and its calls of hanse::charge.
  void run(time_ms now, const std::function<void()>& work);

  /// Returns the first millisecond in which the processor can do more.
  time_ms free_at() const noexcept;

  /// Returns the time of a commit, rounded up or down so that the mean is right. Returns nothing if the table has none.
  std::optional<time_ms> draw_commit_time();

  /// Forgets the work and the signatures of the node's earlier life.
  void restart();

  using node_observer::performs;
  void performs(const router&, const router_effects& out) override;
  void received(const identity&, const std::vector<inbound>& messages) override;

private:
  class signature_meter;

  template <class Message>
  void carry(const std::vector<Message>& messages);
  bool learn(const signature_bytes& signature);

  const sim::computing_costs costs_;
  seeded_random random_;
  std::chrono::nanoseconds busy_until_{0};
  std::unordered_set<std::uint64_t> known_signatures_; ///< their first bytes
};

} // namespace hanse::test
