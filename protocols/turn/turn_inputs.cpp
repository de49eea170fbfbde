// See internal/turn_inputs.hpp.
#include "hanse/protocols/turn/internal/turn_inputs.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/routing/callee_end.hpp"
#include "hanse/protocols/turn/internal/kept_messages.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <algorithm>

namespace hanse::internal {
namespace {

constexpr std::size_t timers_per_read = 64;
constexpr time_ms notice_pause_ms = 1000;

/// How many inputs of an earlier incarnation get a commit of their own before their turn. If a later one ends the
/// process, these have committed, so it is nearer to the front in the next incarnation.
constexpr std::size_t suspects_max = 32;

expected<std::uint64_t> first_number_of(byte_view row) {
  msgpack_reader in{row};
  in.array(2);
  const auto number = in.unsigned_integer();
  if (!in.good()) return in.finish().error();
  return number;
}

std::string cursor_row_of(const identity& topic, const chain_key& chain) {
  return row_key(row_kind::cursor, as_text(topic.wire()), as_text(chain.publisher.wire()), sortable(chain.epoch));
}

input_kind kind_on_arrival(const turn_input& input) {
  if (!input.in.delivery) return input_kind::unreliable;
  if (input.position.number == 0) return input_kind::reliable;
  return input.call_id ? input_kind::durable_call : input_kind::numbered;
}

/// Stands for a timer. Its kind is `timer` until the row turns out to hold a postponed request or event.
turn_input due_input(const std::string& row) {
  return {.in = {},
          .kind = input_kind::timer,
          .source = input_source::due_row,
          .name = row,
          .made_ms = from_sortable(row.substr(1))};
}

} // namespace

void turn_input::read_header() {
  const auto call = read_call(in.message.body.view());
  if (!call) return;
  is_answer = is_stored_answer(in.message, call->header);
  is_from_sibling = !in.was_kept && is_sibling_message(in.message, call->header);
  notice = notice_in(in.message, call->header);
  call_id = notice == durable_call_notice::none ? arrived_call_of(in.message, call->header) : call->header.question;
  if (in.delivery) position = call->header.position;
  lacks_pieces = call->header.transfer && position.number != 0;
}

void turn_input::take_stored(inbound stored, const identity& engine) {
  in = std::move(stored);
  const bool is_one_way = in.message.kind == message_kind::tell;
  if (source == input_source::due_row)
    kind = is_event(engine) ? input_kind::postponed_event
           : is_one_way     ? input_kind::timer
                            : input_kind::postponed_request;
  else
    kind = is_event(engine) ? input_kind::stored_event : is_one_way ? input_kind::skipped : input_kind::reliable;
  if (in.was_kept) read_header();
}

void turn_input::take_carried(inbound carried, const identity& engine) {
  carrier = std::make_shared<const inbound>(std::exchange(in, std::move(carried)));
  read_header();
  if (kind == input_kind::unreliable) return; // it comes again only with its carrier
  // A request must not wait at the position of the sibling's message, or so would those of all other callers.
  const bool is_one_way = in.message.kind == message_kind::tell;
  kind = is_event(engine) ? input_kind::stored_event
         : is_one_way     ? input_kind::forwarded
                          : input_kind::postponed_request;
}

void turn_input::restore_carrier() {
  in = *std::exchange(carrier, nullptr);
  is_from_sibling = true;
  kind = kind_on_arrival(*this);
}

expected<unit> turn_inputs::load() {
  HANSE_TRY(const auto stored, rows_.scan(row_key(row_kind::tries)));
  for (const auto& [key, value] : stored) {
    std::uint32_t count = 0;
    time_ms at_ms = 0;
    msgpack_reader in{value};
    read_array(in, count, at_ms);
    HANSE_CHECK(in.finish());
    if (at_ms + outbox_patience_ms > started_ms_)
      tries_[key.substr(1)] = count;
    else
      rows_.next[key] = {};
  }
  return ok();
}

void turn_inputs::add(inbound&& in, time_ms now) {
  turn_input input{.in = std::move(in), .arrival = next_arrival()};
  input.read_header();
  input.kind = kind_on_arrival(input);
  if (const auto& m = input.in.message; input.in.delivery) {
    const auto number = input.position.number;
    input.name = row_key(row_kind::watermark, as_text(m.source.wire()), sortable(number != 0 ? number : m.id));
    input.made_ms = number != 0 ? rising_number::time_of(number) / 1000 : m.sent_ms;
  }
  if (input.in.message.kind == message_kind::ask && input.in.deadline_ms == 0 && !input.call_id) {
    input.heard_ms = now;
    notices_ms_ = std::min(notices_ms_, now + notice_pause_ms);
  }
  queue_.push_back(std::move(input));
}

void turn_inputs::tell_of_work(const identity& engine, turn_input* open, time_ms now, std::vector<turn_effect>& out) {
  if (now < notices_ms_) return;
  notices_ms_ = UINT64_MAX;
  const auto tell = [&](turn_input& input) {
    if (input.heard_ms == 0) return;
    notices_ms_ = now + notice_pause_ms;
    if (now < input.heard_ms + input.in.message.ttl_ms / 2) return;
    input.heard_ms = now;
    out.emplace_back(working_notice(engine, input.in.message));
  };
  if (open) tell(*open);
  std::ranges::for_each(queue_, tell);
}

void turn_inputs::after_queued(turn_action action, const identity& topic) {
  followers_.push_back({next_arrival(), topic, std::move(action)});
}

void turn_inputs::release_followers(std::vector<turn_effect>& out) {
  for (auto i = followers_.begin(); i != followers_.end() && (queue_.empty() || i->arrival < front()->arrival);) {
    if (is_waiting(i->topic)) {
      ++i;
    } else {
      out.emplace_back(std::move(i->action));
      i = followers_.erase(i);
    }
  }
}

bool turn_inputs::replace_waiting_subscription(const identity& topic) {
  if (!is_waiting(topic)) return false;
  for (auto& earlier : followers_)
    if (earlier.topic == topic) earlier.topic = {};
  return true;
}

expected<unit> turn_inputs::add_due_timers(const inbound& pattern, time_ms now) {
  if (now < next_due_ms()) return ok();
  HANSE_TRY(auto rows, rows_.scan(row_key(row_kind::due), {}, timers_per_read));
  next_due_ms_ = rows.size() < timers_per_read ? UINT64_MAX : 0;
  for (auto& [key, value] : rows) {
    const auto due_ms = from_sortable(key.substr(1));
    if (due_ms > now) {
      next_due_ms_ = due_ms;
      break;
    }
    auto& input = queue_.emplace_back(due_input(key));
    input.in = pattern;
    input.arrival = next_arrival();
    input.is_scanned = true;
    ++queued_timers_;
  }
  return ok();
}

void turn_inputs::add_first(const std::string& due_row) {
  queue_.push_front(due_input(due_row));
}

expected<unit> turn_inputs::add_skipped() {
  if (!has_skipped_ || !skipped_cursor_ || (!queue_.empty() && queue_.front().source == input_source::skipped_row))
    return ok();
  while (true) {
    HANSE_TRY(auto kept, next_kept_message(rows_, row_key(row_kind::skipped), *skipped_cursor_));
    if (!kept) break;
    skipped_cursor_ = kept->number;
    if (is_waiting(kept->in.message.destination)) continue;
    queue_.push_front({.in = {},
                       .kind = input_kind::skipped,
                       .source = input_source::skipped_row,
                       .name = kept->row,
                       .made_ms = kept->number / 1000});
    return ok();
  }
  has_skipped_ = *skipped_cursor_ != 0;
  skipped_cursor_.reset();
  return ok();
}

void turn_inputs::note_skipped(std::uint64_t number) noexcept {
  has_skipped_ = true;
  if (number == 0 || skipped_cursor_ == std::uint64_t{0}) skipped_cursor_ = number; // none was before it
}

expected<unit> turn_inputs::add_notice(inbound pattern, const shared_bytes& body, std::uint64_t last_number) {
  const auto cursor = row_key(row_kind::told);
  if (const auto queued = std::ranges::find(queue_, cursor, &turn_input::cursor); queued != queue_.end()) {
    queued->seq = last_number;
    return ok();
  }
  HANSE_TRY(const auto stored, rows_.get(cursor));
  HANSE_TRY(const auto told, stored.empty() ? std::uint64_t{0} : first_number_of(stored));
  const auto prefix = row_key(row_kind::dead_letter);
  HANSE_TRY(const auto untold, rows_.scan(prefix, prefix + sortable(told + 1), 1));
  if (untold.empty()) return ok();
  const auto& first = untold.front().first;
  pattern.message.body = body;
  queue_.push_back({.in = std::move(pattern),
                    .kind = input_kind::reliable,
                    .arrival = next_arrival(),
                    .name = first,
                    .made_ms = from_sortable(first.substr(1)) / 1000,
                    .cursor = cursor,
                    .seq = last_number});
  return ok();
}

expected<bool> turn_inputs::subscribe(const identity& topic, time_ms since_ms) {
  const auto key = row_key(row_kind::subscription, as_text(topic.wire()));
  HANSE_TRY(const auto stored, rows_.get(key));
  if (stored.empty()) {
    rows_.turn[key] = encode_array(since_ms);
    subscriptions_[topic] = {};
    return false;
  }
  subscriptions_.try_emplace(topic);
  return true;
}

namespace {

expected<unit> pass_cursor_row(topic_cursor& cursor, std::string_view key, std::uint64_t seq) {
  const auto chain = key.substr(1 + identity::size_bytes);
  HANSE_TRY(const auto publisher, identity::decode_unchecked(as_byte_view(chain.substr(0, identity::size_bytes))));
  cursor.pass({publisher, from_sortable(chain.substr(identity::size_bytes))}, seq);
  return ok();
}

} // namespace

expected<topic_position> stored_place_in(const turn_rows& rows, const identity& topic) {
  HANSE_TRY(const auto stored, rows.get(row_key(row_kind::subscription, as_text(topic.wire()))));
  if (stored.empty()) return errc::not_found;
  topic_position place{{topic}};
  msgpack_reader in{stored};
  const auto fields = in.array(3); // release 0.9 has stored `began_ms` only until the start, and never the third field
  place.cursor.since_ms = in.unsigned_integer();
  if (fields >= 2) place.began_ms = in.unsigned_integer();
  place.has_start = fields == 3 ? in.boolean() : fields == 1;
  HANSE_CHECK(in.finish());
  HANSE_TRY(const auto cursors, rows.scan(row_key(row_kind::cursor, as_text(topic.wire()))));
  for (const auto& [key, value] : cursors) {
    HANSE_TRY(const auto seq, first_number_of(value));
    HANSE_CHECK(pass_cursor_row(place.cursor, key, seq));
  }
  return place;
}

expected<topic_position> turn_inputs::place_in(const identity& topic) const {
  HANSE_TRY(auto place, stored_place_in(rows_, topic));
  if (const auto queued = subscriptions_.find(topic); queued != subscriptions_.end())
    for (const auto& [key, seq] : queued->second) HANSE_CHECK(pass_cursor_row(place.cursor, key, seq));
  return place;
}

expected<unit> turn_inputs::set_place(const topic_position& place) {
  const auto& cursor = place.cursor;
  rows_.turn[row_key(row_kind::subscription, as_text(cursor.topic.wire()))] =
      encode_array(cursor.since_ms, place.began_ms, place.has_start);
  for (const auto& [chain, seq] : cursor.marks) HANSE_CHECK(pass(cursor.topic, {chain, seq}));
  return ok();
}

expected<std::uint64_t> turn_inputs::pass(const identity& topic, const chain_mark& watermark) {
  if (!subscriptions_.contains(topic)) return std::uint64_t{0};
  const auto key = cursor_row_of(topic, watermark.chain);
  HANSE_TRY(const auto stored, rows_.get(key));
  HANSE_TRY(const auto last, stored.empty() ? std::uint64_t{0} : first_number_of(stored));
  if (last < watermark.seq) rows_.turn[key] = encode_array(watermark.seq);
  return last;
}

expected<unit> turn_inputs::unsubscribe(const identity& topic) {
  const auto prefix = row_key(row_kind::cursor, as_text(topic.wire()));
  HANSE_TRY(const auto cursors, rows_.scan(prefix));
  for (const auto& [key, value] : cursors) rows_.turn[key] = {};
  rows_.turn[row_key(row_kind::subscription, as_text(topic.wire()))] = {};
  subscriptions_.erase(topic);
  drop_waiting(topic);
  std::erase_if(queue_, [&](const turn_input& input) {
    if (!input.cursor.starts_with(prefix)) return false;
    event_bytes_ -= input.event_bytes;
    return true;
  });
  return ok();
}

turn_input turn_inputs::input_of(const turn_event& event, const inbound& pattern) {
  turn_input input{.in = pattern, .arrival = next_arrival(), .event_bytes = 1024 + event.body.size()};
  auto& message = input.in.message;
  message.source = event.publisher;
  message.destination = event.topic;
  message.body = event.body;
  input.in.peer = {};
  if (event.protocol) message.protocol = *event.protocol;
  if (!event.is_causal) return input;
  input.kind = event.protocol ? input_kind::stored_event : input_kind::event;
  input.cursor = cursor_row_of(event.topic, {event.publisher, event.epoch});
  input.seq = event.seq;
  input.name = input.cursor + sortable(event.seq);
  input.made_ms = event.published_ms;
  return input;
}

void turn_inputs::queue_event(turn_input input) {
  event_bytes_ += input.event_bytes;
  const auto waiting = waiting_topics_.find(input.in.message.destination);
  (waiting != waiting_topics_.end() ? waiting->second.events : queue_).push_back(std::move(input));
}

expected<std::uint64_t> turn_inputs::add(const turn_event& event, const inbound& pattern) {
  const auto known = subscriptions_.find(event.topic);
  if (known == subscriptions_.end()) return std::uint64_t{0};
  auto input = input_of(event, pattern);
  if (event.is_causal) {
    const auto [last, is_first] = known->second.try_emplace(input.cursor, 0);
    if (is_first) {
      HANSE_TRY(const auto stored, rows_.get(input.cursor));
      if (!stored.empty()) {
        HANSE_TRY(last->second, first_number_of(stored));
      }
    }
    if (event.seq <= last->second) return std::uint64_t{0};
    last->second = event.seq;
  }
  // Topics that wait leave half of the capacity to the others.
  if (!event.is_paced && event_bytes_max_.is_reached_by(is_waiting(event.topic) ? 2 * event_bytes_ : event_bytes_))
    return std::uint64_t{1};
  queue_event(std::move(input));
  return std::uint64_t{0};
}

/// Only a subscription says which handlers the events of its topic may reach.
expected<unit> turn_inputs::add_again(const turn_event& event, const inbound& pattern) {
  if (!subscriptions_.contains(event.topic))
    return error{errc::not_found, "the engine has not subscribed to the topic of these events since its start"};
  auto input = input_of(event, pattern);
  input.is_retried = true;
  queue_event(std::move(input));
  return ok();
}

std::size_t turn_inputs::count_retried() const {
  auto count = std::ranges::count_if(queue_, &turn_input::is_retried);
  for (const auto& [topic, waiting] : waiting_topics_)
    count += std::ranges::count_if(waiting.events, &turn_input::is_retried);
  return static_cast<std::size_t>(count);
}

void turn_inputs::put_off(turn_input event, time_ms retry_ms) {
  const auto topic = event.in.message.destination;
  auto& waiting = waiting_topics_[topic];
  waiting.retry_ms = retry_ms;
  event_bytes_ += event.event_bytes;
  if (event.source == input_source::queue) waiting.events.push_back(std::move(event));
  for (auto& input : std::exchange(queue_, {})) {
    const bool is_of_topic = input.event_bytes != 0 && input.in.message.destination == topic;
    (is_of_topic ? waiting.events : queue_).push_back(std::move(input));
  }
}

time_ms turn_inputs::next_retry_ms() const {
  time_ms next = UINT64_MAX;
  for (const auto& [topic, waiting] : waiting_topics_) next = std::min(next, waiting.retry_ms);
  return next;
}

void turn_inputs::add_due_events(time_ms now) {
  if (now < next_retry_ms()) return;
  for (auto& [topic, waiting] : waiting_topics_)
    if (waiting.retry_ms <= now) std::ranges::move(waiting.events, std::back_inserter(queue_));
  std::erase_if(waiting_topics_, [now](const auto& entry) { return entry.second.retry_ms <= now; });
  std::ranges::stable_sort(queue_, {}, &turn_input::arrival);
  unskip();
}

void turn_inputs::drop_waiting(const identity& topic) {
  if (const auto waiting = waiting_topics_.extract(topic))
    for (const auto& event : waiting.mapped().events) event_bytes_ -= event.event_bytes;
}

void turn_inputs::forget_events() {
  while (!waiting_topics_.empty()) drop_waiting(identity{waiting_topics_.begin()->first});
  for (auto& [topic, last_queued] : subscriptions_) last_queued.clear();
}

turn_input turn_inputs::pop() {
  auto input = std::move(queue_.front());
  queue_.pop_front();
  if (input.is_scanned) --queued_timers_;
  event_bytes_ -= input.event_bytes;
  return input;
}

void turn_inputs::put_back(turn_input input) {
  if (input.is_scanned) ++queued_timers_;
  event_bytes_ += input.event_bytes;
  queue_.push_front(std::move(input));
}

bool turn_inputs::is_suspect(const turn_input& input) const {
  if (input.kind == input_kind::unreliable || input.is_counted) return false;
  return tries(input) > 0 || (input.made_ms < started_ms_ && counted_ < suspects_max);
}

std::uint32_t turn_inputs::tries(const turn_input& input) const {
  const auto known = tries_.find(input.name);
  return known == tries_.end() ? 0 : known->second;
}

void turn_inputs::count_try(turn_input& input, time_ms now) {
  ++counted_;
  input.is_counted = true;
  rows_.next[row_key(row_kind::tries, input.name)] = encode_array(++tries_[input.name], now);
}

void turn_inputs::forget_tries(const std::string& name) {
  if (!tries_.empty() && tries_.erase(name) > 0) rows_.next[row_key(row_kind::tries, name)] = {};
}

void turn_inputs::audit() const {
  auto size = queue_.size();
  for (const auto& [topic, waiting] : waiting_topics_) size += waiting.events.size();
  if (!is_audit_due(size)) return;
  std::size_t timers = 0, event_bytes = 0;
  for (const auto& input : queue_) {
    if (input.is_scanned) ++timers;
    event_bytes += input.event_bytes;
  }
  for (const auto& [topic, waiting] : waiting_topics_)
    for (const auto& event : waiting.events) event_bytes += event.event_bytes;
  assert_that(timers == queued_timers_, "an engine counts the timers that wait for a turn");
  assert_that(event_bytes == event_bytes_, "an engine counts the events that wait for a turn");
}

} // namespace hanse::internal
