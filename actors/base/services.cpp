#include "hanse/actors/base/services.hpp"

#include "hanse/actors/base/interfaces.hpp"
#include "hanse/actors/base/internal/expiry_clock.hpp"
#include "hanse/actors/base/internal/limit_books.hpp"
#include "hanse/actors/base/internal/supervision.hpp"
#include "hanse/actors/caf_private/internal/node_metrics.hpp"
#include "hanse/actors/caf_private/internal/own_threads.hpp"
#include "hanse/protocols/routing/internal/trace_context.hpp"
#include "hanse/protocols/turn/object_message.hpp"
#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/protocols/wire/codec.hpp"

#include <caf/actor_system.hpp>
#include <caf/event_based_actor.hpp>

#include <algorithm>
#include <ctime>
#include <set>

#include <locale>

namespace hanse {
namespace {

constexpr std::size_t followed_traces_max = 1024; ///< then the node forgets how many messages each of them has had

std::string_view traced_kind_of(const envelope& e) {
  if (e.kind == message_kind::fault) return is_working_notice(e) ? "working" : "fault";
  return e.kind == message_kind::tell ? "one_way" : e.kind == message_kind::ask ? "request" : "reply";
}

/// Only the receiver knows whether a first text names a handler. Any text that is no identifier is an argument, and
/// must stay out of the trace.
std::string traced_handler_of(const envelope& e) {
  constexpr std::size_t name_size_max = 40;
  if (e.kind != message_kind::tell && e.kind != message_kind::ask) return {};
  msgpack_reader in{split_call(e.body.view()).arguments, SIZE_MAX};
  if (in.array(SIZE_MAX) == 2 && in.peek() == token_kind::blob && as_text(in.blob(SIZE_MAX)).starts_with("h:"))
    (void)in.array(SIZE_MAX);
  const auto name = in.text(name_size_max);
  const auto is_of_name = [](char c) { return c == '_' || std::isalnum(c, std::locale::classic()); };
  const bool is_name =
      !name.empty() && (name.front() < '0' || name.front() > '9') && std::ranges::all_of(name, is_of_name);
  return is_name ? std::string{name} : std::string{};
}

/// A durable engine only accepts a durable call in its reply, and answers in a one-way message, perhaps much later.
/// A trace shows that message as the answer, unless the node has forgotten the call's own steps.
void trace_durable_call(const envelope& e, const std::deque<trace_event>& earlier, trace_event& step) {
  const auto call = internal::read_call(e.body.view());
  if (!call) return;
  if (e.kind == message_kind::ask) step.durable_call = call->header.question;
  if (e.kind == message_kind::reply && call->header.kind == call_kind::answer) {
    step.kind = "working";
    if (step.event == "reply") step.event = step.kind;
  }
  if (!internal::is_stored_answer(e, call->header) || !call->header.question) return;
  const auto asked = std::ranges::find_last_if(earlier, [&](const trace_event& s) {
    return s.durable_call == call->header.question && s.source == e.destination && s.trace == e.trace;
  });
  const auto outcome = internal::decode_question_outcome(call->arguments);
  if (asked.empty() || !outcome) return;
  step.kind = outcome->fault ? "fault" : "reply";
  if (outcome->fault) step.detail = to_string(error{outcome->fault->code, outcome->fault->detail});
  if (step.event == "deliver") step.event = step.kind;
  step.protocol = asked.front().protocol;
  step.sender_span = asked.front().sender_span;
  step.receiver_span = asked.front().receiver_span;
  step.parent_span = 0;
}

std::shared_ptr<internal::node_metrics> metrics_for(caf::actor_system& system, const identity& node,
                                                    const node_environment& environment) {
  static const auto unexported = std::make_shared<internal::node_metrics>();
  if (!environment.is_monitored) return unexported;
  return std::make_shared<internal::node_metrics>(system.metrics(),
                                                  environment.shares_metrics ? "all" : to_short_string(node));
}

std::shared_ptr<const internal::capacity> with_books(std::shared_ptr<const internal::capacity> given) {
  if (given && given->nodes) return given;
  auto own = std::make_shared<internal::capacity>(given ? *given : internal::capacity{});
  internal::open_books(*own);
  return own;
}

void deliver_tick(const caf::weak_actor_ptr& receiver) {
  if (const auto alive = receiver.lock())
    compat::deliver(alive, nullptr, caf::make_message_id(), caf::make_message(tick_atom_v), nullptr);
}

} // namespace

node_counters::node_counters(std::shared_ptr<internal::node_metrics> metrics) : metrics_(std::move(metrics)) {
  auto add = [&](dual& counter, std::string_view name, std::string_view help) {
    counter.exported = &metrics_->counter(name, help);
  };
  add(sent, "messages-sent", "Messages handed to links.");
  add(received, "messages-received", "Messages received and verified.");
  add(delivered, "messages-delivered", "Messages handed to local engines.");
  add(batches_sent, "batches-sent", "Signed batches sent.");
  add(batches_received, "batches-received", "Signed batches received.");
  add(bytes_sent, "bytes-sent", "Bytes written to links.");
  add(bytes_received, "bytes-received", "Bytes read from links.");
  add(relayed, "bundles-relayed", "Messages passed on for other nodes.");
  add(bundles_sent, "bundles-sent", "Bundles given to a courier.");
  add(bundles_received, "bundles-received", "Bundles opened.");
  links = &metrics_->gauge("links", "Links that are up.");
}

void node_counters::drop(errc reason, std::uint64_t count) {
  if (count == 0) return;
  const internal::mutex_lock guard{drops_mutex_};
  auto& counter = drops_[reason];
  if (!counter.exported) {
    const std::string text{to_string(reason)};
    counter.exported = &metrics_->counter("drops", "Messages refused, by reason.", {{"reason", text}});
  }
  counter.inc(count);
}

std::map<std::string, std::uint64_t> node_counters::drops() const {
  std::map<std::string, std::uint64_t> result;
  const internal::mutex_lock guard{drops_mutex_};
  for (const auto& [reason, counter] : drops_) result.emplace(to_string(reason), counter.value);
  return result;
}

node_services::node_services(caf::actor_system& system, const identity& id, log_level level, log_sink sink,
                             node_environment environment)
    : counters(metrics_for(system, id, environment)), self(id), supervisor(std::make_shared<internal::supervisor>()),
      jumps(system.clock()), environment_(std::move(environment)), level_(level), sink_(std::move(sink)) {
  struct idle {
    caf::behavior make_behavior() {
      return {[](tick_atom) {}};
    }
  };
  if (!environment_.run_later)
    ticker_ = internal::spawn_on<caf::strong_actor_ptr, caf::stateful_actor<idle>, caf::hidden + caf::lazy_init>(
        environment_.threads, system);
  if (!environment_.random) environment_.random = std::make_shared<system_random>();
  environment_.capacity = with_books(std::move(environment_.capacity));
  expiry = std::make_shared<internal::expiry_clock>(capacity().nodes);
}

std::uint64_t node_services::now_us() const {
  return environment_.now_us ? environment_.now_us() : clock_.now_us();
}

std::int64_t node_services::boot_time_ms() const {
  if (environment_.now_us) return environment_.boot_time_ms ? environment_.boot_time_ms() : 0;
  const auto read_ms = [](clockid_t clock) {
    timespec time{};
    clock_gettime(clock, &time);
    return std::int64_t{time.tv_sec} * 1000 + time.tv_nsec / 1'000'000;
  };
  return read_ms(CLOCK_REALTIME) - read_ms(CLOCK_BOOTTIME);
}

time_ms node_services::uptime_ms() const {
  if (environment_.now_us) return static_cast<time_ms>(static_cast<std::int64_t>(now_ms()) - boot_time_ms());
  timespec time{};
  clock_gettime(CLOCK_BOOTTIME, &time);
  return static_cast<time_ms>(std::int64_t{time.tv_sec} * 1000 + time.tv_nsec / 1'000'000);
}

time_ms node_services::clock_lead_ms() const {
  const auto lead_ms = expiry->lead_ms({now_ms(), uptime_ms()});
  auto changed = store_expiry_clock ? expiry->take_record() : std::nullopt;
  if (changed) store_expiry_clock(*std::move(changed));
  return lead_ms;
}

time_ms node_services::expiry_ms() const {
  const auto now = now_ms(); // first, so that a jump between the two readings makes the result earlier
  return now - std::min(now, clock_lead_ms());
}

caf::disposable node_services::tick_later(caf::weak_actor_ptr receiver, time_ms delay_ms) const {
  auto deliver = [receiver = std::move(receiver)] { deliver_tick(receiver); };
  if (environment_.run_later) {
    environment_.run_later(delay_ms, std::move(deliver));
    return {};
  }
  auto tick = caf::make_action(std::move(deliver));
  auto& clock = ticker_->home_system->clock();
  auto set = caf::make_action([&clock, delay_ms, tick, ticker = caf::weak_actor_ptr{ticker_.get()}] {
    const auto due = clock.now() + std::chrono::milliseconds{delay_ms}; // a simulated caller may have another clock
    clock.schedule_message(due, ticker, compat::make_element(nullptr, caf::make_message_id(), caf::make_message(tick)));
  });
  compat::deliver(ticker_, nullptr, caf::make_message_id(), caf::make_message(std::move(set)), nullptr);
  return std::move(tick).as_disposable();
}

void node_services::run_soon(std::function<void()> work) const {
  if (environment_.run_later) return environment_.run_later(0, std::move(work));
  compat::deliver(ticker_, nullptr, caf::make_message_id(), caf::make_message(caf::make_action(std::move(work))),
                  nullptr);
}

std::shared_ptr<void> node_services::tick_at_jumps(caf::weak_actor_ptr receiver) {
  return jumps.add(caf::weak_actor_ptr{ticker_.get()}, [receiver = std::move(receiver)] { deliver_tick(receiver); });
}

internal::path_state node_services::path_to(const identity& peer) const {
  const auto gauge = gauge_of(peer);
  return gauge ? gauge->get() : internal::path_state{};
}

std::shared_ptr<const internal::path_gauge> node_services::gauge_of(const identity& peer) const {
  const internal::mutex_lock guard{gauge_mutex_};
  const auto found = gauges_.find(peer);
  return found == gauges_.end() ? nullptr : found->second;
}

void node_services::set_gauge(const identity& peer, std::shared_ptr<const internal::path_gauge> gauge) {
  const internal::mutex_lock guard{gauge_mutex_};
  if (gauge)
    gauges_[peer] = std::move(gauge);
  else
    gauges_.erase(peer);
}

internal::incarnation node_services::incarnation() const {
  const internal::mutex_lock guard{state_mutex_};
  return incarnation_;
}

void node_services::set_incarnation(const internal::incarnation& own) {
  const internal::mutex_lock guard{state_mutex_};
  incarnation_ = own;
}

/// Prometheus shows the counter as hanse_orders_given_up_total.
void node_services::note_loss_at_stop(const log_fields& fields) {
  has_lost_at_stop_ = true;
  log(log_level::warning, "stopped_with_undelivered_messages", fields);
}

void node_services::note_order_given_up(internal::order_loss why, const identity& other) {
  static const std::array<std::string, 4> reasons{"stranger", "crowd", "operator", "plain_engine"};
  const auto index = static_cast<std::size_t>(why);
  const auto now = now_ms();
  const internal::mutex_lock guard{state_mutex_};
  given_up_orders_[why] = {other, now};
  auto*& counter = order_counters_.at(index);
  if (!counter)
    counter = &counters.metrics().counter("orders-given-up", "Messages that may overtake a cause, by reason.",
                                          {{"reason", reasons.at(index)}});
  counter->inc();
}

std::map<internal::order_loss, node_services::given_up_order> node_services::given_up_orders() const {
  const internal::mutex_lock guard{state_mutex_};
  return given_up_orders_;
}

void node_services::note_trouble(std::string_view event, const std::string& subject, const error& why) {
  constexpr std::size_t troubles_max = 256;
  internal::mutex_lock guard{state_mutex_};
  const auto is_meant = [&](const trouble& t) { return t.event == event && t.subject == subject; };
  if (const auto known = std::ranges::find_if(troubles_, is_meant); known != troubles_.end()) {
    if (known->why.code == why.code && known->why.detail == why.detail) return;
    troubles_.erase(known);
  }
  if (why.code == errc::none) return;
  if (troubles_.size() < troubles_max) troubles_.push_back({std::string{event}, subject, why});
  guard.unlock();
  log(log_level::error, event, {{"subject", subject}, {"reason", to_string(why)}});
}

void node_services::note_refusal(refusal seen) {
  constexpr std::size_t refusals_max = 64; // anybody can cause one
  seen.last_us = now_us();
  const internal::mutex_lock guard{state_mutex_};
  const auto known = std::ranges::find_if(refusals_, [&seen](const refusal& r) {
    return r.by == seen.by && r.of == seen.of && r.destination == seen.destination;
  });
  if (known != refusals_.end()) {
    seen.count += known->count;
    refusals_.erase(known);
  }
  if (refusals_.size() == refusals_max) refusals_.erase(refusals_.begin());
  refusals_.push_back(std::move(seen));
}

std::vector<node_services::refusal> node_services::refusals() const {
  const internal::mutex_lock guard{state_mutex_};
  return refusals_;
}

void node_services::note_dropped_field(const std::string& type, const std::string& field) {
  constexpr std::size_t dropped_fields_max = 64; // callers choose the names
  internal::mutex_lock guard{state_mutex_};
  if (std::ranges::count(dropped_fields_, std::pair{type, field}) != 0) return;
  if (dropped_fields_.size() == dropped_fields_max) dropped_fields_.erase(dropped_fields_.begin());
  dropped_fields_.emplace_back(type, field);
  guard.unlock();
  log(log_level::warning, "field_dropped", {{"type", type}, {"field", field}});
}

std::vector<std::pair<std::string, std::string>> node_services::dropped_fields() const {
  const internal::mutex_lock guard{state_mutex_};
  return dropped_fields_;
}

std::vector<node_services::trouble> node_services::troubles() const {
  const internal::mutex_lock guard{state_mutex_};
  return troubles_;
}

void node_services::log(log_level level, std::string_view event, const log_fields& fields) const {
  if (!logs(level) || !sink_) return;
  if (level >= log_level::debug) return write(level, event, fields);
  std::uint64_t missing = 0;
  {
    internal::mutex_lock guard{log_mutex_};
    auto& window = log_windows_.try_emplace(std::string{event}).first->second;
    const auto now = now_ms();
    if (now >= window.since + log_window_ms) {
      missing = window.lines > log_lines_max ? window.lines - log_lines_max : 0;
      window = {now, 0};
    }
    if (++window.lines > log_lines_max) return;
  }
  if (missing == 0) return write(level, event, fields);
  auto all = fields;
  all.emplace_back("not_shown", std::to_string(missing));
  write(level, event, all);
}

/// A line that the sink does not take goes to standard error, so that an exception ends no actor and hides nothing.
void node_services::write(log_level level, std::string_view event, const log_fields& fields) const {
  try {
    sink_(level, event, fields);
  } catch (...) {
    auto all = fields;
    all.emplace_back("sink_threw", internal::current_exception_text());
    static const auto standard_error = make_logfmt_sink(stderr);
    standard_error(level, event, all);
  }
}

void node_services::refuse(std::string_view event, const identity& who, const error& why) {
  counters.drop(why.code);
  if (!logs(log_level::debug)) return;
  log(log_level::debug, event, {{"who", who ? to_short_string(who) : ""}, {"reason", to_string(why)}});
}

void node_services::trace(const envelope& e, std::string_view event, std::string detail, std::uint64_t parent_span) {
  if (!e.trace) return;
  if (e.kind == message_kind::fault && detail.empty())
    if (const auto fault = decode_fault(e.body.view())) detail = to_string(error{fault->code, fault->detail});
  trace_event step{now_us(), e.trace, std::string{event}, e.source, e.destination, e.id, std::move(detail)};
  step.kind = traced_kind_of(e);
  step.protocol = e.protocol;
  step.handler = traced_handler_of(e);
  step.sender_span = internal::sender_span(e);
  step.receiver_span = internal::receiver_span(e);
  step.parent_span = parent_span;
  internal::mutex_lock guard{trace_mutex_};
  if (!traces_) traces_ = std::make_unique<std::deque<trace_event>>();
  trace_durable_call(e, *traces_, step);
  if (traces_->size() >= trace_events_max) traces_->pop_front();
  traces_->push_back(std::move(step));
  ++steps_traced_;
}

const std::deque<trace_event>& node_services::traced_steps() const {
  static const std::deque<trace_event> none;
  return traces_ ? *traces_ : none;
}

std::vector<trace_event> node_services::steps_since(std::uint64_t& number) const {
  const internal::mutex_lock guard{trace_mutex_};
  const auto& steps = traced_steps();
  const auto count = std::min<std::uint64_t>(steps.size(), steps_traced_ - std::exchange(number, steps_traced_));
  return {steps.end() - static_cast<std::ptrdiff_t>(count), steps.end()};
}

std::vector<trace_event> node_services::trace_of(const trace_id& id) const {
  std::vector<trace_event> result;
  internal::mutex_lock guard{trace_mutex_};
  for (const auto& step : traced_steps())
    if (step.trace == id) result.push_back(step);
  return result;
}

std::vector<trace_event> node_services::newest_traces(std::size_t count) const {
  std::vector<trace_event> firsts;
  std::set<trace_id> seen;
  internal::mutex_lock guard{trace_mutex_};
  for (const auto& step : traced_steps())
    if (seen.insert(step.trace).second) firsts.push_back(step);
  if (firsts.size() > count) firsts.erase(firsts.begin(), firsts.end() - static_cast<std::ptrdiff_t>(count));
  std::reverse(firsts.begin(), firsts.end());
  return firsts;
}

internal::trace_context node_services::follow(const internal::trace_place& place) {
  internal::mutex_lock guard{trace_mutex_};
  if (followed_.size() >= followed_traces_max && !followed_.contains(place.trace)) followed_.clear();
  auto& messages = followed_[place.trace];
  if (!messages) messages = std::make_shared<std::atomic<std::uint32_t>>(0);
  return {place, messages};
}

bool node_services::has_cut_off(const trace_id& id) const {
  internal::mutex_lock guard{trace_mutex_};
  const auto found = followed_.find(id);
  return found != followed_.end() && *found->second > internal::followed_messages_max;
}

} // namespace hanse
