// See internal/workflows.hpp.
#include "hanse/protocols/turn/internal/workflows.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <format>

namespace hanse::internal {
namespace {

using heard = workflow_row::heard;
using stage = workflow_row::stage;

constexpr std::size_t workflows_inquired_at_once = 64;
constexpr time_ms inquiry_step_ms = 50; ///< between two such parts of a round

question_outcome missing_outcome(const workflow_row& row, std::size_t index) {
  const auto* why = row.at == stage::has_enough  ? " had not answered when the others decided"
                    : row.at == stage::was_ended ? " had not answered when an operator ended the wait"
                                                 : " has not answered before the timeout";
  return {
      fault_of({errc::in_doubt, to_short_string(row.asked[index]) + why + ", and may have handled the durable call"})};
}

post durable_call_to(const identity& asked, const protocol_id& protocol, bytes body) {
  auto p = note_to({}, asked, protocol, shared_bytes{std::move(body)});
  p.message.kind = message_kind::ask;
  p.reliable = p.is_patient = true;
  return p;
}

} // namespace

expected<std::vector<post>> workflows::begin(std::uint64_t number, conversation_plan plan,
                                             const object_message& continuation) {
  const auto count = plan.questions.size();
  if (count > questions_max)
    return error{errc::too_long,
                 "a workflow waits for at most " + std::to_string(questions_max) + " durable calls at once"};
  if (plan.enough && (*plan.enough == 0 || *plan.enough > count))
    return error{errc::bad_value, "a workflow cannot wait for " + std::to_string(*plan.enough) + " answers to " +
                                      std::to_string(count) + " durable calls"};
  workflow_row row{continuation.key, static_cast<std::uint32_t>(plan.enough.value_or(0))};
  row.outcomes.resize(count);
  row.asked.reserve(count);
  std::vector<post> posts;
  posts.reserve(count);
  for (auto& durable_call : plan.questions) {
    const question_id id{number, static_cast<std::uint32_t>(posts.size())};
    auto body = hanse::encode(call_header{.sender = actor_address{}, .handler = durable_call.handler, .question = id});
    append(body, durable_call.arguments);
    if (durable_call.is_safe_to_repeat) {
      if (body.size() > stored_answer_size_max)
        return error{errc::too_long,
                     std::format("a durable call that is safe to repeat has at most {} bytes", stored_answer_size_max)};
      state_.replace(outcome_key(number, count + posts.size()), 0,
                     encode_array(to_string(durable_call.protocol), body));
      row.timeout_at_ms = now() + std::min(plan.timeout_ms, wire_number_max - now());
      row.pause_ms = repeat_pause_min_ms;
    }
    posts.push_back(durable_call_to(durable_call.to, durable_call.protocol, std::move(body)));
    if (!durable_call.to) return error{errc::bad_value, "a durable call needs the identity of an engine"};
    row.asked.push_back(durable_call.to);
  }
  const auto timer = object_timer(row.key, object_part::conversation, sortable(number));
  rows_.turn.try_emplace(row_key(row_kind::timer, timer)); // the number is new, so the disk has no timer to replace
  HANSE_CHECK(timers_.set(timer, count == 0 ? 0 : plan.timeout_ms, encode(continuation)));
  state_.replace(workflow_key(number), 0, encode(row));
  inquiry_ms_ = std::min(inquiry_ms_, now() + inquiry_pause_ms_);
  return posts;
}

expected<workflows::open_workflow> workflows::load(std::uint64_t number) const {
  HANSE_TRY(const auto stored, rows_.get(workflow_key(number)));
  if (stored.empty()) return error{errc::not_found, "no waiting workflow has the number " + std::to_string(number)};
  HANSE_TRY(auto row, decode_workflow_row(stored));
  return open_workflow{number, std::move(row), stored.size()};
}

void workflows::store(const open_workflow& c) {
  state_.replace(workflow_key(c.number), c.stored_size, encode(c.row));
}

/// A repetition that is refused says nothing of the tries before it.
expected<unit> workflows::put_outcome(open_workflow& c, std::size_t index, question_outcome outcome) {
  auto key = outcome_key(c.number, index);
  HANSE_TRY(const auto stored, c.row.timeout_at_ms == 0 ? bytes{} : rows_.get(key));
  if (!stored.empty() && outcome.fault && outcome_of(*outcome.fault) == request_outcome::unhandled) {
    HANSE_TRY(auto earlier, decode_question_outcome(stored));
    if (earlier.fault && outcome_of(*earlier.fault) != request_outcome::unhandled) outcome = std::move(earlier);
  }
  c.row.outcomes[index] = outcome.fault ? heard::error : heard::answer;
  state_.replace(std::move(key), stored.size(), encode(outcome));
  return ok();
}

// --- calls that are safe to repeat ---

expected<unit> workflows::plan_repeat(open_workflow& c, std::size_t index, const fault_body& fault) {
  const bool has_thrown = fault.code == exception_.code && fault.engine_category == exception_.engine_category &&
                          fault.engine_code == exception_.engine_code;
  const auto due_ms = now() + c.row.pause_ms;
  if (c.row.at != stage::waits || due_ms >= c.row.timeout_at_ms || !(has_thrown || may_pass(fault.code))) return ok();
  HANSE_TRY(const auto call, rows_.get(c.call_key(index)));
  if (call.empty()) return ok();
  c.row.outcomes[index] = heard::error_until_repeat;
  HANSE_TRY(const auto timer, state_.read_timer(c.timer()));
  return due_ms < timer.due_ms ? timers_.set_at(c.timer(), due_ms, timer.body.view()) : ok();
}

expected<unit> workflows::repeat(open_workflow c, byte_view continuation) {
  for (auto i = c.row.asked.size(); i-- > 0;) { // each goes before the others
    if (c.row.outcomes[i] != heard::error_until_repeat) continue;
    HANSE_TRY(const auto stored, rows_.get(c.call_key(i)));
    std::string name;
    bytes body;
    msgpack_reader in{stored, stored.size()};
    read_array(in, field(name, stored.size()), field(body, stored_answer_size_max));
    HANSE_CHECK(in.finish());
    HANSE_TRY(const auto protocol, parse_protocol_id(name));
    send_first_(durable_call_to(c.row.asked[i], protocol, std::move(body)), c.row.key);
    c.row.outcomes[i] = heard::nothing;
  }
  c.row.pause_ms = std::min(2 * c.row.pause_ms, repeat_pause_max_ms);
  store(c);
  return timers_.set_at(c.timer(), c.row.timeout_at_ms, continuation);
}

// --- outcomes ---

expected<bool> workflows::take_outcome(const question_id& call_id, const identity& from,
                                       const question_outcome& outcome) {
  auto loaded = load(call_id.conversation);
  if (loaded.code() == errc::not_found) return false;
  HANSE_TRY(auto c, std::move(loaded));
  const auto i = call_id.index;
  if (i >= c.row.asked.size() || c.row.asked[i] != from || c.row.outcomes[i] != heard::nothing) return false;
  HANSE_CHECK(put_outcome(c, i, outcome));
  if (outcome.fault) HANSE_CHECK(plan_repeat(c, i, *outcome.fault));
  if (c.row.at == stage::waits && c.row.is_complete()) {
    c.row.at = stage::has_enough;
    follow_open_calls(c, durable_call_notice::parting);
  }
  store(c);
  if (!c.row.is_complete()) return true;
  const auto name = c.timer();
  HANSE_TRY(const auto timer, state_.read_timer(name));
  HANSE_CHECK(timers_.set_at_once(name, timer.body.view()));
  return true;
}

expected<bool> workflows::waits_for(const question_id& call_id) const {
  auto loaded = load(call_id.conversation);
  if (loaded.code() == errc::not_found) return false;
  HANSE_TRY(const auto c, std::move(loaded));
  return c.row.at == stage::waits && call_id.index < c.row.asked.size() &&
         c.row.outcomes[call_id.index] == heard::nothing;
}

// --- the end of a wait ---

/// Returns whether it has sent any notice.
bool workflows::follow_open_calls(const open_workflow& c, durable_call_notice what) {
  bool has_sent = false;
  for (std::uint32_t i = 0; i < c.row.asked.size(); ++i) {
    if (c.row.outcomes[i] != heard::nothing || deaf_engines_.contains(c.row.asked[i])) continue;
    send_first_(notice_about(c.row.asked[i], {c.number, i}, what), c.row.key);
    has_sent = true;
  }
  return has_sent;
}

/// The outbox is no part of a turn, so the turn must be one that cannot be undone.
expected<unit> workflows::withdraw(open_workflow c, stage why, byte_view continuation) {
  for (std::uint32_t i = 0; i < c.row.asked.size(); ++i) {
    if (c.row.outcomes[i] == heard::error_until_repeat) c.row.outcomes[i] = heard::error;
    if (c.row.outcomes[i] != heard::nothing) continue;
    HANSE_TRY(const auto may_have_arrived, outbox_->withdraw(c.row.asked[i], {c.number, i}));
    if (!may_have_arrived) HANSE_CHECK(put_outcome(c, i, {withdrawal()}));
  }
  c.row.at = why;
  store(c);
  if (!follow_open_calls(c, durable_call_notice::recall) || c.row.is_complete())
    return timers_.set_at_once(c.timer(), continuation);
  const auto waited_ms = now() - std::min(now(), c.number / 1000);
  return timers_.set(c.timer(), std::clamp(waited_ms / 4, recall_wait_min_ms, recall_wait_max_ms), continuation);
}

expected<unit> workflows::cut_short(std::uint64_t number) {
  HANSE_TRY(auto c, load(number));
  HANSE_TRY(const auto timer, state_.read_timer(c.timer()));
  if (c.row.at != stage::waits) return timers_.set_at_once(c.timer(), timer.body.view());
  return withdraw(std::move(c), stage::was_ended, timer.body.view());
}

expected<std::optional<std::vector<question_outcome>>> workflows::finish(std::uint64_t number, byte_view continuation) {
  HANSE_TRY(auto c, load(number));
  if (c.row.at == stage::waits && !c.row.is_complete()) {
    const bool is_early = now() < c.row.timeout_at_ms;
    HANSE_CHECK(is_early ? repeat(std::move(c), continuation) : withdraw(std::move(c), stage::timed_out, continuation));
    return std::optional<std::vector<question_outcome>>{};
  }
  HANSE_TRY(auto outcomes, erase(c));
  return std::optional{std::move(outcomes)};
}

/// An object that ends in the turn of its durable calls has never waited for them, and they are not sent yet.
expected<unit> workflows::abandon(std::uint64_t number) {
  HANSE_TRY(const auto c, load(number));
  if (c.row.at == stage::waits && !rows_.turn.contains(workflow_key(number)))
    follow_open_calls(c, durable_call_notice::parting);
  HANSE_CHECK(erase(c));
  return ok();
}

expected<std::vector<question_outcome>> workflows::erase(const open_workflow& c) {
  state_.replace(workflow_key(c.number), c.stored_size, {});
  std::vector<question_outcome> outcomes;
  outcomes.reserve(c.row.asked.size());
  for (std::size_t i = 0; i < c.row.asked.size(); ++i) {
    const bool is_missing = c.row.outcomes[i] == heard::nothing, may_repeat = c.row.timeout_at_ms != 0;
    HANSE_TRY(const auto call, may_repeat ? rows_.get(c.call_key(i)) : bytes{});
    state_.replace(c.call_key(i), call.size(), {});
    auto key = outcome_key(c.number, i);
    HANSE_TRY(const auto value, is_missing && !may_repeat ? bytes{} : rows_.get(key));
    HANSE_TRY(outcomes.emplace_back(), is_missing ? missing_outcome(c.row, i) : decode_question_outcome(value));
    state_.replace(std::move(key), value.size(), {});
  }
  return outcomes;
}

// --- inquiries ---

void workflows::note_reply(const identity& asked, byte_view reply) {
  if (promises_notices(reply)) {
    deaf_engines_.erase(asked);
    return;
  }
  if (deaf_engines_.size() >= deaf_engines_max) deaf_engines_.erase(deaf_engines_.begin());
  deaf_engines_.insert(asked);
}

/// The durable calls of an open turn are not in the outbox yet, and nobody has heard of them.
expected<std::vector<post>> workflows::inquire() {
  std::vector<post> inquiries;
  if (now() < inquiry_ms_) return inquiries;
  const auto prefix = row_key(row_kind::workflow);
  HANSE_TRY(const auto page, rows_.scan(prefix, workflow_key(inquired_) + '\0', workflows_inquired_at_once));
  const bool is_any_waiting = inquired_ != 0 || !page.empty() || !rows_.turn.empty();
  for (const auto& [key, value] : page) {
    inquired_ = from_sortable(key.substr(1));
    HANSE_TRY(const auto row, decode_workflow_row(value));
    if (inquired_ > inquire_up_to_ || row.at != stage::waits || rows_.turn.contains(key)) continue;
    for (std::uint32_t i = 0; i < row.asked.size(); ++i)
      if (row.outcomes[i] == heard::nothing && !outbox_->has_durable_call(row.asked[i], {inquired_, i}) &&
          !deaf_engines_.contains(row.asked[i]))
        inquiries.push_back(notice_about(row.asked[i], {inquired_, i}, durable_call_notice::inquiry));
  }
  inquiry_ms_ = now() + inquiry_step_ms;
  if (page.size() == workflows_inquired_at_once && inquired_ <= inquire_up_to_) return inquiries;
  inquiry_ms_ = is_any_waiting ? now() + inquiry_pause_ms_ : UINT64_MAX;
  inquiry_pause_ms_ = std::min(2 * inquiry_pause_ms_, inquiry_pause_max_ms);
  inquire_up_to_ = std::max<std::uint64_t>(now_us_, inquired_);
  inquired_ = 0;
  return inquiries;
}

} // namespace hanse::internal
