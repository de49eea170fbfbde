// The members form a tree of groups. `advance` updates one level from the states of its members, and passes the outcome
// to the level above.
#include "hanse/protocols/routing/group_send.hpp"

#include <algorithm>

namespace hanse {

namespace {

/// Whether another copy to the same member may succeed: it was not reached, or its engine was just moving.
bool is_transient(errc code) noexcept {
  return code == errc::wrong_recipient || code == errc::link_closed || code == errc::unreachable ||
         code == errc::queue_full;
}

/// Whether the error only means that no answer came. Errors that a member has returned itself are reported first.
bool is_silence(errc code) noexcept {
  return code == errc::expired || code == errc::timed_out || code == errc::unreachable || code == errc::link_closed ||
         code == errc::no_route;
}

/// Whether each member reaches the threshold alone, also in nested groups.
bool is_any_member_enough(const route& r) {
  return std::ranges::all_of(r.members, [&r](const route& m) {
    return m.weight >= r.threshold && (m.what != route::kind::group || is_any_member_enough(m));
  });
}

} // namespace

group_send::group_send(const route& r, time_ms expires_ms)
    : expires_ms_(expires_ms),
      one_needed_(r.members.size() == 1 || r.pattern == delivery::anycast || r.pattern == delivery::unicast),
      is_anycast_(one_needed_ && is_any_member_enough(r)) {
  assert(r.what == route::kind::group && !r.members.empty());
  if (is_anycast_) {
    groups_.emplace_back();
    add_flat(r);
  } else {
    add(r, 0);
  }
}

/// The nesting of an anycast only orders its members.
void group_send::add_flat(const route& r) {
  for (const auto& m : r.members) {
    if (m.what == route::kind::group) {
      add_flat(m);
      continue;
    }
    groups_.front().children.push_back({false, leaves_.size()});
    leaves_.push_back({0, 1, m.destination, m.next_hop, m.what == route::kind::local || m.connected});
  }
}

std::size_t group_send::add(const route& r, std::size_t above) {
  const auto index = groups_.size();
  groups_.push_back({above, r.weight, r.threshold, state::unused, {}});
  for (const auto& m : r.members) {
    if (m.what == route::kind::group) {
      const auto below = add(m, index);
      groups_[index].children.push_back({true, below});
    } else {
      groups_[index].children.push_back({false, leaves_.size()});
      const bool local = m.what == route::kind::local;
      leaves_.push_back({index, m.weight, m.destination, m.next_hop, local || m.connected, state::unused, 0, 0});
    }
  }
  return index;
}

std::uint64_t group_send::weight_in(const group& g, std::initializer_list<state> states) const {
  std::uint64_t sum = 0;
  for (const auto& c : g.children)
    if (std::ranges::find(states, state_of(c)) != states.end()) sum += weight_of(c);
  return sum;
}

void group_send::start(time_ms now, group_effects& out) {
  advance(0, now, out);
}

/// Ends the level if its outcome is clear. Otherwise makes sure that enough members have a copy.
void group_send::advance(std::size_t index, time_ms now, group_effects& out) {
  using enum state;
  for (;;) {
    auto& g = groups_[index];
    if (done_ || g.now == answered || g.now == failed) return;
    g.now = std::max(g.now, waiting);
    if (weight_in(g, {answered}) >= g.threshold) return settle(index, answered, now, out);
    if (weight_in(g, {answered, waiting, overdue, late, again, unused}) < g.threshold)
      return settle(index, failed, now, out);
    if (weight_in(g, {answered, waiting, overdue}) >= g.threshold || !send_next(index, now, out)) break;
  }
  // A nested group whose members are all late is late itself, so its neighbours get copies as well.
  auto& g = groups_[index];
  const bool late_now = weight_in(g, {answered, waiting, overdue}) < g.threshold;
  const auto before = std::exchange(g.now, late_now ? late : waiting);
  if (index != 0 && before == waiting && late_now) advance(g.above, now, out);
}

/// Sends to the best unused member, or else to one that may be tried again. Returns false if there is none now.
bool group_send::send_next(std::size_t index, time_ms now, group_effects& out) {
  const auto unused =
      std::ranges::find_if(groups_[index].children, [this](const child& c) { return state_of(c) == state::unused; });
  if (unused != groups_[index].children.end()) {
    const auto next = *unused;
    if (next.group)
      advance(next.index, now, out);
    else
      send(next.index, now, out);
    return true;
  }
  for (const auto& c : groups_[index].children)
    if (!c.group && leaves_[c.index].now == state::again && leaves_[c.index].due_ms <= now) {
      send(c.index, now, out);
      return true;
    }
  return false;
}

void group_send::send(std::size_t member, time_ms now, group_effects& out) {
  auto& m = leaves_[member];
  m.now = state::waiting;
  m.sent_ms = now;
  ++m.tries;
  const auto left = expires_ms_ > now ? expires_ms_ - now : 0;
  m.due_ms = now + (m.linked ? left / 2 : std::min<time_ms>(left / 2, group_unlinked_timeout_ms));
  out.push_back(copy_for(member));
}

group_copy group_send::copy_for(std::size_t member) const {
  const auto& m = leaves_.at(member);
  return {member, m.destination, m.node};
}

std::vector<std::size_t> group_send::spares() const {
  std::vector<std::size_t> found;
  for (std::size_t i = 0; i < leaves_.size(); ++i)
    if (leaves_[i].now == state::unused || leaves_[i].now == state::again) found.push_back(i);
  std::ranges::sort(found, {}, [this](std::size_t i) { return std::pair{leaves_[i].sent_ms, i}; });
  return found;
}

void group_send::move(std::size_t member, std::size_t spare, time_ms now, group_effects& out) {
  assert(is_anycast_ && !done_);
  auto& m = leaves_.at(member);
  m.now = state::again;
  m.due_ms = 0;
  --m.tries; // the member has not seen it, and may come back at any time
  send(spare, now, out);
}

void group_send::hedge(std::size_t member, time_ms now, group_effects& out) {
  assert(is_overdue(member));
  leaves_[member].now = state::late;
  advance(0, now, out);
}

void group_send::settle(std::size_t index, state outcome, time_ms now, group_effects& out) {
  groups_[index].now = outcome;
  if (index != 0) return advance(groups_[index].above, now, out);
  if (outcome == state::answered) return finish({}, out);
  finish(why_not(), out);
}

void group_send::answered(std::size_t member, shared_bytes body, time_ms now, group_effects& out) {
  if (done_ || member >= leaves_.size()) return;
  auto& m = leaves_[member];
  if (m.now == state::answered || m.now == state::unused) return;
  m.now = state::answered; // even after a fault, since an earlier copy may have got through
  answers_.push_back({m.destination, std::move(body)});
  advance(m.above, now, out);
}

void group_send::failed(std::size_t member, fault_body fault, time_ms now, group_effects& out) {
  if (done_ || member >= leaves_.size()) return;
  auto& m = leaves_[member];
  if (m.now != state::waiting && !is_late(member)) return;
  const bool is_of_handler = outcome_of(fault) == request_outcome::failed;
  const bool may_try = !is_of_handler && is_transient(fault.code) && m.tries < group_tries_max;
  m.now = may_try ? state::again : state::failed;
  m.due_ms = now + group_retry_ms * m.tries;
  const bool final = one_needed_ && is_of_handler;
  // An engine's refusal tells the caller more than the members that have no such engine.
  const auto is_refusal = [](errc c) {
    return c == errc::permission_denied || c == errc::expired || c == errc::queue_full || c == errc::table_full ||
           c == errc::schema_mismatch || c == errc::bad_type;
  };
  const bool says_less = fault.code == errc::engine_down && is_refusal(last_fault_.code);
  const bool says_more = last_fault_.code == errc::engine_down && is_refusal(fault.code);
  if (!last_from_ || final || says_more ||
      (!is_silence(fault.code) && !says_less && last_fault_.code != errc::in_doubt)) {
    last_fault_ = std::move(fault);
    last_from_ = m.destination;
  }
  if (final) return finish(last_fault_, out); // this is the fault of this member, since it is not silence
  advance(m.above, now, out);
}

void group_send::unlinked(std::size_t member, time_ms now) {
  if (done_ || member >= leaves_.size()) return;
  auto& m = leaves_[member];
  m.linked = false;
  if (m.now == state::waiting) m.due_ms = std::min(m.due_ms, now + group_unlinked_timeout_ms);
}

void group_send::tick(time_ms now, group_effects& out) {
  if (done_) return;
  if (now >= expires_ms_) return finish(why_not(), out);
  for (auto& m : leaves_) {
    if (m.due_ms > now) continue;
    if (m.now == state::waiting) m.now = is_anycast_ ? state::overdue : state::late;
    if (m.now == state::again) m.due_ms = 0; // ready for another try, so it needs no timer
  }
  // Deepest groups first, so that each level sees the results of those below it.
  for (auto i = groups_.size(); i-- > 0 && !done_;)
    if (groups_[i].now != state::unused) advance(i, now, out);
}

std::optional<time_ms> group_send::next_timer() const {
  if (done_) return std::nullopt;
  auto due = expires_ms_;
  for (const auto& m : leaves_)
    if (m.now == state::waiting || (m.now == state::again && m.due_ms != 0)) due = std::min(due, m.due_ms);
  return due;
}

/// The fault that the caller gets when too few members have answered.
fault_body group_send::why_not() const {
  auto last = last_fault_;
  if (!last_from_) last = {errc::timed_out, "no answer before the message expired", 0, {}};
  if (last.code == errc::wrong_recipient) last = {errc::engine_down, "the engine is not running", 0, {}};
  if (one_needed_) return last;
  fault_body fault;
  fault.code = errc::threshold_not_met;
  fault.detail = "answers weigh " + std::to_string(weight_in(groups_[0], {state::answered})) + " of " +
                 std::to_string(groups_[0].threshold) + "; last: " + std::string{to_string(last.code)};
  if (last_from_) fault.detail += " from " + to_short_string(last_from_);
  if (!last.detail.empty()) fault.detail += ", " + last.detail;
  return fault;
}

void group_send::finish(std::optional<fault_body> fault, group_effects& out) {
  done_ = true;
  group_done end;
  if (fault) {
    end.from = last_from_;
  } else if (!answers_.empty()) {
    end.from = answers_.front().from;
    end.body = answers_.front().body;
  }
  end.answers = std::move(answers_);
  end.fault = std::move(fault);
  out.push_back(std::move(end));
}

} // namespace hanse
