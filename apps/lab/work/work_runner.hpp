// The one runner of work, for simulations and clusters of processes. They differ only in their crew.
#pragma once

#include "hanse/lab/checks/domain_invariants.hpp"
#include "hanse/lab/checks/event_invariants.hpp"
#include "hanse/lab/work/crew.hpp"

#include <mutex>
#include <set>

namespace hanse::sim {

/// Only one thread calls a runner, but its jobs may run in others. It must outlive them, and the crew's timers.
class work_runner {
public:
  /// `members` is null without a domain, and `events` also if steps judge the topics.
  work_runner(crew& on, std::uint32_t nodes, domain_checker* members, event_checker* events)
      : crew_(on), nodes_(nodes), members_(members), events_(events) {}

  void perform(const action& work);
  bool has_absent_members() const noexcept { return absent_ > 0; } ///< they have left, and will come back

  /// These tell the model of the domain what a step is about to do.
  void will_enter(std::uint32_t node);
  void will_leave(std::uint32_t node);
  void will_expel(std::uint32_t member);
  void will_promote(std::uint32_t member);

private:
  friend struct send_work;
  friend struct enter_work;
  friend struct leave_work;
  friend struct put_work;
  friend struct promote_work;
  friend struct expel_work;
  friend struct publish_work;

  bool wants_in(std::uint32_t node);

  crew& crew_;
  const std::uint32_t nodes_;
  std::mutex mutex_; ///< guards the two checkers
  domain_checker* const members_;
  event_checker* const events_;
  std::size_t absent_ = 0;
};

/// The members that a schedule makes leave or lie, or expels.
struct departures {
  explicit departures(const std::vector<action>& schedule);

  std::set<std::uint32_t> unsteady; ///< all of them
  std::set<std::uint32_t> gone;     ///< those of which nothing is expected in the end
};

} // namespace hanse::sim
