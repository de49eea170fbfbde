// Follows each message from the step that sends it to the step that takes it. See picture_recorder.hpp.
#include "hanse/lab/picture/value_words.hpp"
#include "hanse/lab/world/recorder/picture_recorder.hpp"
#include "hanse/protocols/wire/call_header.hpp"

namespace hanse::test {

using sim::moment_kind;

namespace {

bool is_outcome(const envelope& m) {
  return m.kind == message_kind::reply || m.kind == message_kind::fault;
}

digest content_of(const envelope& head, byte_view arguments) {
  const auto request = std::to_string(is_outcome(head) ? head.in_reply_to : 0);
  return blake2b_256({head.source.wire(), head.destination.wire(), as_byte_view(request), arguments});
}

digest content_of(const envelope& m) {
  return content_of(m, split_call(m.body.view()).arguments);
}

digest content_for_any(const identity& source, byte_view arguments) {
  return blake2b_256({source.wire(), arguments});
}

/// A twin uses the links of its node.
std::string on_network(std::string_view node) {
  return std::string{node.substr(0, node.find('\''))};
}

sim::moment_number take_first(std::map<digest, std::deque<sim::moment_number>>& queues, const digest& content) {
  const auto queue = queues.find(content);
  if (queue == queues.end() || queue->second.empty()) return 0;
  const auto first = queue->second.front();
  queue->second.pop_front();
  if (queue->second.empty()) queues.erase(queue);
  return first;
}

/// Stands for a message whose body cannot be read.
std::string outline_of(const envelope& m) {
  if (m.kind == message_kind::fault)
    if (const auto fault = decode_fault(m.body.view())) return "error " + to_string(error{fault->code, fault->detail});
  return sim::size_in_words(m.body.size());
}

} // namespace

// --- at the sender ---

void picture_recorder::sends(const envelope& head, byte_view arguments) {
  const auto* cause = picture.find(present_cause);
  if (!cause) return;
  const auto receiver = nodes_.find(head.destination);
  const bool is_to_own_node = receiver != nodes_.end() && receiver->second == cause->node;
  if (receiver == nodes_.end()) to_any_[content_for_any(head.source, arguments)] = present_cause;
  if (is_outcome(head) && is_to_own_node)
    note_outcome({head.destination, head.in_reply_to}, present_cause);
  else
    unsent_[cause->node][content_of(head, arguments)].push_back(present_cause);
  if (cause->kind == moment_kind::call) present_cause = 0;
}

/// A timer that is set again replaces the earlier one.
void picture_recorder::sets_timer(const identity& engine, byte_view body) {
  to_any_[content_for_any(engine, split_call(body).arguments)] = present_cause;
}

message_origin picture_recorder::take(const std::string& node, const envelope& message) {
  return take(node, message, split_call(message.body.view()).arguments);
}

message_origin picture_recorder::take(const std::string& node, const envelope& head, byte_view arguments) {
  const auto content = content_of(head, arguments);
  if (const auto cause = take_first(unsent_[node], content)) return {cause};
  if (const auto first = first_copies_.find(content); first != first_copies_.end()) return {0, first->second};
  const auto to_any = to_any_.find(content_for_any(head.source, arguments));
  return {to_any == to_any_.end() ? 0 : to_any->second};
}

sim::moment_number picture_recorder::add_copy(moment_number first, const std::string& node, const std::string& peer) {
  auto* original = picture.find(first);
  if (!original) return 0;
  return picture.add({.kind = moment_kind::sent,
                      .node = node,
                      .text = original->text,
                      .body = original->body,
                      .label = original->label,
                      .peer = peer,
                      .engine = original->engine,
                      .cause = first,
                      .copy = ++copies_[first] + 1,
                      .is_own = original->is_own});
}

sim::moment_number picture_recorder::show(const message_origin& from, const std::string& node, const std::string& peer,
                                          const envelope& m, std::string note) {
  auto number = add_copy(from.first_copy, node, peer);
  if (number == 0) {
    const auto engine = engines_by_place_.find({node, m.source});
    number = picture.add({.kind = moment_kind::sent,
                          .node = node,
                          .text = outline_of(m),
                          .body = names.name_later(m),
                          .label = to_string(m.protocol),
                          .peer = peer,
                          .engine = engine == engines_by_place_.end() ? 0 : engine->second,
                          .cause = from.cause,
                          .is_own = m.protocol.name.starts_with("hanse.")});
    const auto* step = picture.find(from.cause);
    if (step && picture.engines[step->engine].has_store) first_copies_[content_of(m)] = number;
  }
  auto& sent = *picture.find(number);
  sent.is_struck = !note.empty();
  sent.note = std::move(note);
  return number;
}

void picture_recorder::hand_to_router(moment_number sent, const envelope& message) {
  at_routers_[content_of(message)].push_back(sent);
}

// --- on the way ---

void picture_recorder::see(const sighting& s) {
  using kind = sighting::kind;
  const std::string node{s.node}, peer{s.peer};
  const message_name name{s.message.source, s.message.id};
  if (s.what == kind::sent) return see_leave(s, peer);
  if (s.what == kind::refused) {
    const auto arrival = arrivals_.find({name, node});
    const auto shown = arrival != arrivals_.end() ? arrival->second : take_first(at_routers_, content_of(s.message));
    const auto* of = picture.find(shown);
    picture.add({.kind = moment_kind::refused,
                 .node = node,
                 .text = outline_of(s.message),
                 .body = of ? of->body : names.name_later(s.message),
                 .label = to_string(s.message.protocol),
                 .note = to_string(error{s.why}),
                 .cause = shown != 0 ? shown : take(node, s.message).cause,
                 .is_own = s.message.protocol.name.starts_with("hanse.")});
    return;
  }
  const auto way =
      s.what == kind::lost ? hops_.find({name, on_network(node), peer}) : hops_.find({name, peer, on_network(node)});
  if (way == hops_.end()) return;
  if (s.what == kind::received) return see_arrive(s, way->second.first);
  if (auto* last = picture.find(way->second.last)) last->note += last->note.empty() ? "lost" : ", and lost";
}

void picture_recorder::see_leave(const sighting& s, const std::string& peer) {
  const std::string node{s.node};
  const auto& m = s.message;
  const message_name name{m.source, m.id};
  auto& way = hops_[{name, on_network(node), peer}];
  if (way.first != 0) {
    way.last = add_copy(way.first, node, peer);
    return;
  }
  way.last = take_first(at_routers_, content_of(m));
  if (way.last == 0) {
    const auto relayed = arrivals_.find({name, node});
    auto from = relayed == arrivals_.end() ? take(node, m) : message_origin{relayed->second};
    way.last = show(from, node, peer, m, "");
  }
  const auto* sent = picture.find(way.last);
  if (!sent) return;
  way.first = sent->copy > 1 ? sent->cause : way.last;
  if (m.kind == message_kind::ask && !sent->is_own) note_request(name, sent->cause, way.first);
}

/// A node takes only the first copy that arrives.
void picture_recorder::see_arrive(const sighting& s, moment_number sent_number) {
  const std::string node{s.node};
  const auto& m = s.message;
  const auto* sent = picture.find(sent_number);
  const auto [arrival, is_new] = arrivals_.try_emplace({{m.source, m.id}, node});
  if (!sent || !is_new) return;
  arrival->second = picture.add({.kind = moment_kind::arrival,
                                 .node = node,
                                 .text = sent->text,
                                 .body = sent->body,
                                 .label = sent->label,
                                 .peer = sent->node,
                                 .cause = sent_number,
                                 .is_own = sent->is_own});
  if (auto* still = picture.find(sent_number); still && still->arrival == 0) still->arrival = arrival->second;
  if (is_outcome(m) && !is_working_notice(m)) note_outcome({m.destination, m.in_reply_to}, arrival->second);
}

// --- at the receiver ---

picture_recorder::input picture_recorder::input_of(std::uint32_t engine, const envelope& head, message_id id,
                                                   std::uint64_t handler, byte_view arguments) {
  const auto node = picture.engines[engine].node;
  if (const auto arrival = arrivals_.find({{head.source, id}, node}); arrival != arrivals_.end())
    return {arrival->second, moment_kind::received,
            picture.find(arrival->second) ? picture.find(arrival->second)->body : nullptr};
  const bool is_from_itself = head.source == engines_[engine].id;
  auto named = head;
  named.id = id;
  const auto body = names.name_later(named, handler, arguments);
  if (const auto cause = take_first(unsent_[node], content_of(head, arguments))) {
    if (head.kind == message_kind::ask) note_request({head.source, id}, cause, cause);
    return {cause, moment_kind::local, body, is_from_itself ? " to itself" : " within the node"};
  }
  return {take(node, head, arguments).cause, is_from_itself ? moment_kind::timer : moment_kind::local, body};
}

/// Until a request has an answer, its sending is all that explains its outcome.
void picture_recorder::note_request(const message_name& name, moment_number cause, moment_number outcome) {
  const auto* call = picture.find(cause);
  if (requests_.try_emplace(name, call && call->kind == moment_kind::call ? cause : 0).second)
    note_outcome(name, outcome);
}

void picture_recorder::note_outcome(const message_name& name, moment_number outcome) {
  const auto asked = requests_.find(name);
  if (asked == requests_.end()) return;
  asked->second.outcome = outcome;
  auto* call = picture.find(asked->second.call);
  const auto* earlier = call ? picture.find(call->arrival) : nullptr;
  if (call && (!earlier || earlier->kind != moment_kind::answer)) call->arrival = outcome;
}

picture_recorder::cause_number picture_recorder::outcome_of(const identity& caller, message_id request_id) const {
  const auto asked = requests_.find({caller, request_id});
  return asked == requests_.end() ? 0 : asked->second.outcome;
}

} // namespace hanse::test
