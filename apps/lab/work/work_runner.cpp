#include "hanse/lab/work/work_runner.hpp"

#include "hanse/lab/faults/byzantine_faults.hpp"

namespace hanse::sim {

void work_runner::perform(const action& work) {
  if (work.node() < nodes_ && (members_ || work.is<send_work>())) work.what_->run(*this);
}

// --- the model of the domain ---

bool work_runner::wants_in(std::uint32_t node) {
  const std::lock_guard lock{mutex_};
  return members_->wants_in(node);
}

void work_runner::will_enter(std::uint32_t node) {
  const std::lock_guard lock{mutex_};
  members_->entering(node);
}

void work_runner::will_leave(std::uint32_t node) {
  const std::lock_guard lock{mutex_};
  members_->leaving(node);
  if (events_) events_->removed(node);
}

void work_runner::will_expel(std::uint32_t member) {
  const std::lock_guard lock{mutex_};
  members_->expelling(member);
  if (events_) events_->removed(member);
}

void work_runner::will_promote(std::uint32_t member) {
  const std::lock_guard lock{mutex_};
  if (!members_->wants_in(member)) members_->named(member); // a promotion admits it
}

// --- the effects of work ---

void send_work::run(work_runner& r) const {
  if (to < r.nodes_ && to != node) r.crew_.send(*this);
}

void enter_work::run(work_runner& r) const {
  r.will_enter(node);
  r.crew_.give(node, name(), &worker::enter);
}

void leave_work::run(work_runner& r) const {
  if (!r.wants_in(node)) return;
  r.will_leave(node);
  r.crew_.give(node, name(), &worker::leave);
  r.crew_.count("removals");
  if (away_ms == 0) return;
  ++r.absent_;
  r.crew_.after(away_ms, [&r, back = enter_work{node}] {
    --r.absent_;
    back.run(r);
  });
}

/// Writes the number of the next write into a register.
void put_work::run(work_runner& r) const {
  r.crew_.give(node, name(), [&r, *this](worker& w) -> expected<unit> {
    HANSE_TRY(const auto seen, w.read(key));
    std::unique_lock lock{r.mutex_};
    if (seen >= r.members_->next()) return error{errc::bad_value, "values_kept: it sees a value that nobody wrote"};
    const auto number = r.members_->put(node, key, seen);
    lock.unlock();
    return w.write(key, number, [&r, number] {
      const std::lock_guard judging{r.mutex_};
      r.members_->durable(number);
    });
  });
}

/// Promoting a node also admits it. The model expects a node that has left, or never joined, to stay outside.
void promote_work::run(work_runner& r) const {
  if (member >= r.nodes_) return;
  r.crew_.give(node, name(), [&r, *this](worker& w) {
    if (r.wants_in(member)) return w.promote(*this);
    r.crew_.count("operations_refused");
    return ok();
  });
}

void expel_work::run(work_runner& r) const {
  if (member >= r.nodes_) return;
  r.crew_.give(node, name(), [&r, *this](worker& w) {
    auto done = w.expel(*this);
    // A crash breaks the promise of an answer, and may come after the commit.
    if (done || done.code() == errc::engine_error) r.will_expel(member);
    return done;
  });
}

void publish_work::run(work_runner& r) const {
  r.crew_.give(node, name(), [*this](worker& w) { return w.publish(*this); });
}

departures::departures(const std::vector<action>& schedule) {
  std::map<std::uint32_t, time_ms> away_until;
  for (const auto& a : schedule) {
    if (a.is<liar_fault>()) gone.insert(a.node());
    if (const auto* expulsion = a.as<expel_work>()) gone.insert(expulsion->member);
    const auto* leaving = a.as<leave_work>();
    if (!leaving || a.at < away_until[a.node()]) continue;
    away_until[a.node()] = a.at + leaving->away_ms;
    (leaving->away_ms == 0 ? gone : unsteady).insert(a.node());
  }
  unsteady.insert_range(gone);
}

} // namespace hanse::sim
