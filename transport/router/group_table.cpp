#include "hanse/transport/router/group_table.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/transport/router/internal/identity_lookup.hpp"

namespace hanse {

namespace {

/// Whether a copy has failed on its way, or for lack of an answer. An engine's refusal is no such failure.
bool is_lost(errc code) {
  return code == errc::expired || code == errc::timed_out || code == errc::unreachable || code == errc::link_closed;
}

/// Whether a member's node has refused a message with this code because none of its engines serves the domain.
bool is_lack_of_server(errc code) {
  return code == errc::engine_down || code == errc::unsupported_protocol;
}

/// The outcome of a message whose only copy may have been handled, and has failed.
answer outcome_after_delivery(answer a, bool is_reliable) {
  const auto code = a.fault->code;
  if (outcome_of(*a.fault) == request_outcome::failed || code == errc::in_doubt) return a;
  if (!is_reliable && code == errc::timed_out) return a; // as for an unreliable request to one engine
  const bool is_unsaid = code == errc::engine_down;
  if (!a.from || is_unsaid) a.fault = fault_of({errc::in_doubt, a.fault->detail + "; it may have been handled"});
  return a;
}

/// Whether another member should get a hedged call after this fault of an engine. An engine of a foreign peer
/// states no outcome, so its handler's errors with these codes are taken for refusals.
bool may_pass_on(const fault_body& fault) {
  constexpr std::array refusals{
      errc::engine_down,       errc::expired,         errc::queue_full, errc::table_full,
      errc::permission_denied, errc::schema_mismatch, errc::bad_type,   errc::unsupported_version};
  if (fault.outcome == request_outcome::failed) return false;
  if (fault.outcome == request_outcome::unhandled || fault == fault_of(engine_removed())) return true;
  return std::ranges::find(refusals, fault.code) != refusals.end();
}

/// Whether the answer is an error of the handler that did not fit a fault.
bool is_failure_reply(const answer& a) {
  const auto call = internal::read_call(a.body.view());
  return call && call->header.kind == call_kind::failure;
}

/// A one-way message that went as a request learns only whether its handler has failed.
void drop_results(answer& a) {
  if (is_failure_reply(a)) a.fault = fault_of({errc::engine_error, "the handler has returned an error"});
  a.body = {};
}

route_request request_of(const envelope& e) {
  return {e.destination, e.routing, e.transport, e.id, 0, e.ttl_ms, 0, {}, e.protocol};
}

} // namespace

/// Returns the members that get the copies of a message, best first.
expected<route> group_table::choose(const envelope& e) {
  HANSE_TRY(auto decided, directory_.decide(request_of(e)));
  if (decided.what != route::kind::group) { // a routing protocol may return a single destination
    route only;
    only.what = route::kind::group;
    only.threshold = decided.weight;
    only.members.push_back(std::move(decided));
    decided = std::move(only);
  }
  return decided;
}

/// Whether adverts that are on their way could give the message a route. They change no refusal.
bool group_table::may_get_members(const envelope& e, const error& why) const {
  if (why.code != errc::threshold_not_met) return why.code == errc::no_route;
  const auto is_unknown = [](const candidate_report& c) {
    return c.verdict == errc::no_route || c.verdict == errc::no_address;
  };
  return std::ranges::any_of(directory_.explain(request_of(e)).candidates, is_unknown);
}

expected<unit> group_table::start(const post& p, bool awaits_domain) {
  const auto& e = p.message;
  if (e.kind != message_kind::tell && e.kind != message_kind::ask)
    return error{errc::bad_value, "an answer goes to the one who asked"};
  if (e.idempotency_key())
    return error{errc::constraint, "an idempotency key is for one engine: a repetition may go to another member"};
  if (p.hedged && p.reliable)
    return error{errc::constraint,
                 "a reliable call is handled at most once, so it cannot be hedged; choose one of the two"};
  if (scope_.limits.group_messages.is_reached_by(entries_.size()))
    return error{errc::queue_full, "too many messages to groups and domains are under way"};
  entry g;
  g.original = p;
  g.since_ms = scope_.now();
  g.awaits_domain = awaits_domain;
  if (awaits_domain) scope_.out.unknown.insert(e.destination);
  entries_.insert_or_assign(e.id, std::move(g));
  find_members(e.id);
  return ok();
}

/// Finds the members, best first. Members without an advert may get one soon, so the message waits for a while.
void group_table::find_members(message_id id) {
  auto& g = entries_.at(id);
  const auto& e = g.original.message;
  const auto now = scope_.now();
  auto decided = choose(e);
  if (!decided) {
    const bool soon = may_get_members(e, decided.error()) || (g.awaits_domain && decided.code() == errc::not_found);
    const bool is_sought = soon && scope_.lookup && scope_.lookup->seek_members(e, g.since_ms);
    if ((is_sought || (soon && now < g.since_ms + route_patience_ms)) && now + resolve_again_ms < e.expires_ms())
      return set_timer(id, g, now + resolve_again_ms);
    scope_.observer.dropped(&e, decided.error());
    return end(id, failed(0, fault_of(decided.error())));
  }
  g.is_to_domain = directory_.domain(e.destination) != nullptr;
  g.service = directory_.service_of(e.destination, e.protocol);
  if (!g.has_started_over) history_.count_message(g.service);
  if (g.is_to_domain) consider_trial(g, id, decided->members.front());
  g.machine.emplace(*decided, e.expires_ms());
  if (g.is_hedged() && !g.has_started_over) history_.earn_hedge(g.service);
  group_effects effects;
  g.machine->start(now, effects);
  perform(id, std::move(effects));
}

/// The sender of a trial hears at once that its message is on a link, as for any unreliable one-way message.
void group_table::consider_trial(entry& g, message_id id, const route& first) {
  auto& p = g.original;
  g.is_trial = p.message.kind == message_kind::tell && !p.reliable && !p.message.transport.datagrams &&
               first.what == route::kind::remote && first.connected &&
               entries_.size() <= scope_.limits.group_messages.size() / 2 &&
               !history_.has_served(g.service, first.destination) &&
               !directory_.servers_at(first.next_hop, p.message.protocol).empty();
  if (!g.is_trial) return;
  answer sent;
  sent.token = p.token;
  sent.id = id;
  sent.trace = p.message.trace;
  scope_.answer_to(std::exchange(p.reply_to, {}), std::move(sent));
}

void group_table::perform(message_id id, group_effects effects) {
  auto& g = entries_.at(id);
  for (auto& effect : effects) {
    if (const auto* copy = std::get_if<group_copy>(&effect)) {
      g.last[copy->member] = {copy->destination, copy->node, scope_.now_us};
      history_.sent(g.service, copy->destination, g.original.message.ttl_ms);
      note_wait(g, copy->node);
      copies_.push_back(copy_of(g, id, *copy));
      continue;
    }
    auto& done = std::get<group_done>(effect);
    if (done.fault && waits_for_program(g, *done.fault)) return start_over(id, g, next_round_ms(g));
    answer a;
    a.fault = std::move(done.fault);
    a.body = std::move(done.body);
    a.from = done.from;
    const auto host = directory_.host_of(a.from);
    a.node = host ? host : a.from;
    a.all = std::move(done.answers);
    a.acknowledged = !a.fault && g.original.reliable;
    a.trace = g.original.message.trace;
    return end(id, std::move(a));
  }
  set_timer(id, g, g.machine->next_timer());
}

post group_table::copy_of(const entry& e, message_id id, const group_copy& copy) const {
  post p;
  p.message = e.original.message;
  p.message.id = 0;
  p.message.routing.key = 0;
  p.reliable = e.original.reliable && !e.is_to_domain;
  if (e.replaces_stream()) {
    p.is_patient = e.original.is_patient || (p.message.kind == message_kind::tell && !e.is_trial);
    p.delays_stop = e.original.delays_stop;
    p.message.kind = message_kind::ask;
  }
  p.group = id;
  p.member = copy.member;
  const auto now = scope_.now(), expires = p.message.expires_ms();
  p.message.ttl_ms = expires > now ? static_cast<std::uint32_t>(expires - now) : 1;
  if (e.is_to_domain)
    p.next_hop = copy.node;
  else
    p.message.destination = copy.destination;
  return p;
}

std::optional<post> group_table::next_copy() {
  while (!copies_.empty()) {
    auto copy = std::move(copies_.front());
    copies_.pop_front();
    if (entries_.contains(copy.group)) return copy; // otherwise, an earlier copy was answered
  }
  return std::nullopt;
}

bool group_table::sent(message_id group, std::size_t member, message_id copy) {
  const auto i = entries_.find(group);
  if (i == entries_.end()) return false;
  i->second.copies[member] = i->second.last[member].id = copy;
  return true;
}

void group_table::ended(message_id group, std::size_t member, answer a) {
  const auto i = entries_.find(group);
  if (i == entries_.end()) return;
  auto& g = i->second;
  g.copies.erase(member);
  auto& copy = g.last[member];
  const bool is_from_node = a.from == (copy.node ? copy.node : scope_.self);
  if (std::exchange(copy.is_open, false)) note_outcome(g, copy, a);
  g.may_be_handled |= !a.fault || a.fault->code == errc::in_doubt;
  const bool is_refused = a.fault && outcome_of(*a.fault) == request_outcome::unhandled;
  g.is_unhandled &= is_refused;
  const bool can_start_over = g.is_to_domain && (g.original.reliable || g.original.message.kind == message_kind::ask);
  if (can_start_over && is_refused && is_lack_of_server(a.fault->code) && copy.node) {
    g.without_server.insert(copy.node);
    if (g.ask_again_ms == 0) g.ask_again_ms = next_round_ms(g);
  }
  if (g.replaces_stream() && !a.fault && g.original.message.kind == message_kind::tell) drop_results(a);
  if (g.has_one_copy() && a.fault && !is_refused)
    return end(group, outcome_after_delivery(std::move(a), g.original.reliable || g.is_trial));
  if (g.is_to_domain && a.fault && a.from && !is_from_node && !may_pass_on(*a.fault)) return end(group, std::move(a));
  group_effects effects;
  if (a.fault)
    g.machine->failed(member, std::move(*a.fault), scope_.now(), effects);
  else
    g.machine->answered(member, std::move(a.body), scope_.now(), effects);
  perform(group, std::move(effects));
}

// --- copies that have not left, and second copies ---

/// Whether the member's copy waits in the pool or in its stream, from where it can be taken back. An unreliable copy
/// that waits for a route fails by itself soon.
bool group_table::is_unsent(const entry& g, std::size_t member) const {
  const auto copy = g.copies.find(member);
  const auto* r = copy == g.copies.end() ? nullptr : requests_.get(copy->second);
  return r && !r->may_be_handled && (r->copies > 0 || r->reliable);
}

std::optional<std::size_t> group_table::dialable_spare(const entry& g) const {
  for (const auto spare : g.machine->spares())
    if (!directory_.undialable(g.machine->copy_for(spare).node)) return spare;
  return std::nullopt;
}

/// Precondition: `is_unsent`.
void group_table::withdraw(entry& g, std::size_t member) {
  const auto id = g.copies.extract(member).mapped();
  withdrawals_.push_back({id, *requests_.take(id)});
  auto& copy = g.last.at(member);
  copy.is_open = false;
  history_.refused(g.service, copy.member);
}

void group_table::avoid_undialable() {
  std::vector<std::pair<message_id, std::size_t>> stuck;
  for (const auto& [id, g] : entries_)
    for (const auto& [member, copy] : g.copies)
      if (g.is_anycast() && is_unsent(g, member) && directory_.undialable(g.last.at(member).node))
        stuck.emplace_back(id, member);
  std::ranges::sort(stuck); // the order of a hash table varies
  for (const auto& [id, member] : stuck) {
    auto& g = entries_.at(id);
    note_wait(g, g.last.at(member).node);
    const auto spare = dialable_spare(g);
    if (!spare) continue;
    withdraw(g, member);
    group_effects effects;
    g.machine->move(member, *spare, scope_.now(), effects);
    perform(id, std::move(effects));
  }
}

/// A copy that still waits for its link moves on. While no member can be dialled, it visits them in turn, so that each
/// is dialled again. A copy that has left gets a second one beside it if the call is hedged, and the budget allows it.
void group_table::replace_overdue(entry& g, group_effects& effects) {
  auto& machine = *g.machine;
  for (std::size_t member = 0; member < machine.members() && !machine.done(); ++member) {
    if (!machine.is_overdue(member)) continue;
    const auto spares = machine.spares();
    if (spares.empty()) return;
    if (is_unsent(g, member)) {
      withdraw(g, member);
      machine.move(member, dialable_spare(g).value_or(spares.front()), scope_.now(), effects);
    } else if (g.is_hedged() && history_.take_hedge(g.service)) {
      machine.hedge(member, scope_.now(), effects);
    }
  }
}

// --- members whose node is back before their program ---

void group_table::note_wait(entry& g, const identity& node) const {
  if (g.is_to_domain && !g.has_awaited_server && directory_.undialable(node))
    g.has_awaited_server = !directory_.servers_at(node, g.original.message.protocol).empty();
}

/// Returns when the members may be asked again, or 0 if that is too late. The pauses grow with the call's age.
time_ms group_table::next_round_ms(const entry& g) const {
  constexpr time_ms pause_max_ms = 2000;
  constexpr time_ms refusal_ms = 250; // a call whose refusal is still on its way when it expires is in doubt
  const auto now = scope_.now();
  const auto at_ms = now + std::clamp<time_ms>((now - std::min(now, g.since_ms)) / 4, resolve_again_ms, pause_max_ms);
  return at_ms + refusal_ms < g.original.message.expires_ms() ? at_ms : 0;
}

/// Whether the call waits for a member that is away, although one that had no server advertises an engine.
bool group_table::should_ask_again(const entry& g) const {
  const auto is_under_way = [&](const auto& last) {
    const auto& [member, copy] = last;
    return copy.is_open && (!is_unsent(g, member) || directory_.connected(copy.node));
  };
  const auto may_serve = [&](const identity& node) {
    return !directory_.undialable(node) && !directory_.servers_at(node, g.original.message.protocol).empty();
  };
  return g.has_awaited_server && g.is_unhandled && g.is_anycast() && std::ranges::none_of(g.last, is_under_way) &&
         std::ranges::any_of(g.without_server, may_serve);
}

/// Whether a call goes on, although no member is left to ask. `last` is the fault with which it would end.
bool group_table::waits_for_program(entry& g, const fault_body& last) const {
  if (!g.has_awaited_server || !g.is_unhandled || !g.is_anycast() || g.without_server.empty() ||
      !is_lack_of_server(last.code) || next_round_ms(g) == 0 ||
      std::ranges::any_of(g.last, [](const auto& copy) { return copy.second.is_open; }))
    return false;
  if (g.asks_until_ms == 0) g.asks_until_ms = scope_.now() + returning_server_patience_ms;
  return scope_.now() < g.asks_until_ms;
}

/// The members are chosen anew at `at_ms`. Precondition: each copy was refused, or is unsent.
void group_table::start_over(message_id id, entry& g, time_ms at_ms) {
  while (!g.copies.empty()) withdraw(g, g.copies.begin()->first);
  g.machine.reset();
  g.last.clear();
  g.without_server.clear();
  g.ask_again_ms = 0;
  g.has_started_over = true;
  set_timer(id, g, at_ms);
}

// --- what the members have shown ---

/// Returns the other members that could have taken the message.
std::vector<identity> group_table::others_than(const entry& g, const identity& member) const {
  const auto request = request_of(g.original.message);
  std::vector<identity> others;
  for (std::size_t i = 0; i < g.machine->members(); ++i) {
    const auto other = g.machine->copy_for(i);
    const auto node = other.node ? other.node : other.destination;
    const auto status = directory_.status_of({other.destination, node}, request);
    if (other.destination != member && status.has_engine && !status.is_unreachable) others.push_back(other.destination);
  }
  return others;
}

void group_table::answered_late(message_id copy, const identity& node) {
  const auto i = missed_.find(copy);
  if (i == missed_.end() || i->second.node != node) return;
  history_.answered_late(i->second.service, i->second.member);
  missed_.erase(i);
}

void group_table::note_outcome(const entry& g, const sent_copy& copy, const answer& a) {
  if (!a.fault) {
    if (copy.node) directory_.note(copy.node, reputation_event::delivered);
    if (!a.from && !a.acknowledged) return history_.abandoned(g.service, copy.member); // a one-way message has left
    return is_failure_reply(a) ? history_.failed(g.service, copy.member)
                               : history_.answered(g.service, copy.member, copy.at_us, g.original.message.ttl_ms);
  }
  if (!a.from && (a.fault->code == errc::timed_out || a.fault->code == errc::in_doubt)) return note_missed(g, copy);
  if (is_lost(a.fault->code)) blame(copy.node);
  const bool is_from_engine = a.from && a.from != (copy.node ? copy.node : scope_.self);
  is_from_engine ? history_.failed(g.service, copy.member) : history_.refused(g.service, copy.member);
}

void group_table::note_missed(const entry& g, const sent_copy& copy) {
  if (copy.is_overdue) // it has been counted
    history_.abandoned(g.service, copy.member);
  else
    history_.missed(g.service, copy.member, copy.at_us, others_than(g, copy.member));
  blame(copy.node);
  if (missed_.size() >= missed_copies_max) missed_.erase(missed_.begin());
  missed_[copy.id] = {g.service, copy.member, copy.node ? copy.node : scope_.self};
}

/// Failures alone never give a node the bad reputation that would cost it its place. It could not earn that back,
/// because it would get no calls. The circuit breaker deals with failures, and gives a member trial calls.
void group_table::blame(const identity& node) {
  constexpr auto cost = static_cast<std::int32_t>(reputation_event::failed);
  if (node && directory_.adverts().reputation(node, scope_.now()) + cost > -reputation_step)
    directory_.note(node, reputation_event::failed);
}

/// Of the members that still have a copy, the first has missed the message if it is late, or if the time is up. Those
/// after it have had less time.
void group_table::note_unanswered(const entry& g) {
  time_us first_open_us = UINT64_MAX;
  for (const auto& [member, copy] : g.last)
    if (copy.is_open) first_open_us = std::min(first_open_us, copy.at_us);
  const bool is_over = scope_.now() >= g.original.message.expires_ms();
  for (const auto& [member, copy] : g.last) {
    if (!copy.is_open) continue;
    if (copy.at_us == first_open_us && (is_over || g.machine->is_late(member)))
      note_missed(g, copy);
    else
      history_.abandoned(g.service, copy.member);
  }
}

void group_table::unlinked(message_id group, std::size_t member) {
  const auto i = entries_.find(group);
  if (i == entries_.end() || !i->second.machine) return;
  i->second.machine->unlinked(member, scope_.now());
  set_timer(group, i->second, i->second.machine->next_timer());
}

std::vector<message_id> group_table::copies_at(const identity& node) const {
  std::vector<message_id> lost;
  for (const auto& [id, g] : entries_)
    for (const auto& [member, copy] : g.copies) {
      const auto* r = requests_.get(copy);
      // An anycast's copy that waits for a link is moved if the link does not come.
      if (r && r->handed_to == node && !r->reliable && !g.has_one_copy() && (r->may_be_handled || !g.is_anycast()))
        lost.push_back(copy);
    }
  std::ranges::sort(lost);
  return lost;
}

void group_table::end(message_id id, answer a) {
  auto g = std::move(entries_.extract(id).mapped());
  if (g.timer_ms != 0) timers_.erase({g.timer_ms, id});
  // If the time is up while a member has the call, the refusal of an earlier member is not why the call has failed.
  if (g.is_anycast() && !g.copies.empty() && scope_.now() >= g.original.message.expires_ms() && a.fault &&
      outcome_of(*a.fault) == request_outcome::unhandled)
    a.fault = fault_of({errc::timed_out, "no answer before the message expired"});
  for (const auto& [member, copy] : g.copies) { // nobody waits for these answers any more
    const auto r = requests_.take(copy);
    const bool goes_on =
        r && r->reliable && scope_.now() < r->expires_ms && a.fault && a.fault->code != errc::cancelled;
    g.may_be_handled |= goes_on || (r && r->may_be_handled); // its stream still repeats it
    g.is_unhandled = false;
  }
  note_unanswered(g);
  // The members that were asked have no server. Their engines may speak the protocol for another domain.
  if (g.is_to_domain && g.is_unhandled && a.fault && is_lack_of_server(a.fault->code))
    if (const auto excluded = directory_.exclusion_of_server(request_of(g.original.message)); excluded != errc::none)
      a.fault = fault_of(excluded);
  // Only the error of a handler, and `in_doubt`, leave open that a reliable message was handled.
  const bool has_failed = a.fault && outcome_of(*a.fault) == request_outcome::failed;
  const bool says_unhandled = a.fault && !has_failed && a.fault->code != errc::in_doubt;
  if (says_unhandled && g.original.reliable && g.may_be_handled)
    a.fault =
        fault_of({errc::in_doubt, to_string(error{a.fault->code, a.fault->detail}) + "; a member may have handled it"});
  if (says_unhandled && g.is_trial && !g.may_be_handled)
    scope_.observer.dropped(&g.original.message, {a.fault->code, a.fault->detail});
  if (a.fault && !has_failed)
    a.fault->outcome = g.is_unhandled && says_unhandled ? request_outcome::unhandled : request_outcome::in_doubt;
  a.token = g.original.token;
  a.id = id;
  scope_.trace(g.original.message, a.fault ? "fault" : "reply", [&] {
    return a.fault ? to_string(error{a.fault->code, a.fault->detail}) : std::string{};
  });
  scope_.answer_to(g.original.reply_to, std::move(a));
}

void group_table::set_timer(message_id id, entry& e, std::optional<time_ms> due) {
  if (e.timer_ms != 0) timers_.erase({e.timer_ms, id});
  if (due && e.ask_again_ms != 0) due = std::min(*due, e.ask_again_ms);
  e.timer_ms = due ? std::max(*due, scope_.now() + 1) : 0;
  if (due) timers_.emplace(e.timer_ms, id);
}

/// Replaces members that are late, and looks again for members that were unknown.
void group_table::tick() {
  const auto now = scope_.now();
  while (!timers_.empty() && timers_.begin()->first <= now) {
    const auto id = timers_.begin()->second;
    auto& g = entries_.at(id);
    set_timer(id, g, std::nullopt);
    if (!g.machine) {
      find_members(id);
      continue;
    }
    const bool is_over = now >= g.original.message.expires_ms();
    if (g.ask_again_ms != 0 && now >= g.ask_again_ms) {
      g.ask_again_ms = next_round_ms(g);
      if (!is_over && should_ask_again(g)) {
        start_over(id, g, now);
        continue;
      }
    }
    if (is_over && g.is_anycast()) // so that the caller learns that it may ask again
      for (std::size_t member = 0; member < g.machine->members(); ++member)
        if (is_unsent(g, member)) withdraw(g, member);
    if (is_over &&
        g.waits_for_only_copy()) { // its request may wait much longer, but the next message must not go there
      for (auto& [member, copy] : g.last)
        if (copy.is_open && !std::exchange(copy.is_overdue, true))
          history_.overdue(g.service, copy.member, copy.at_us, others_than(g, copy.member));
      continue;
    }
    group_effects effects;
    g.machine->tick(now, effects);
    if (g.is_anycast()) replace_overdue(g, effects);
    perform(id, std::move(effects));
  }
}

std::optional<time_ms> group_table::next_timer() const {
  if (timers_.empty()) return std::nullopt;
  return timers_.begin()->first;
}

void group_table::stop(const error& why) {
  while (!entries_.empty()) end(entries_.begin()->first, failed(0, fault_of(why)));
}

void group_table::audit() const {
  if (!internal::is_audit_due(entries_.size())) return;
  decltype(timers_) due;
  for (const auto& [id, g] : entries_)
    if (g.timer_ms != 0) due.emplace(g.timer_ms, id);
  internal::assert_that(due == timers_, "the timers of groups are those of the messages under way");
}

} // namespace hanse
