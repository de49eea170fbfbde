#include "hanse/lab/replicas/faulty_replicas.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/handles/local_engines.hpp"
#include "hanse/lab/faults/misdeeds.hpp"
#include "hanse/lab/replicas/handler_name.hpp"
#include "hanse/lab/replicas/internal/attack_hits.hpp"
#include "hanse/lab/replicas/internal/fault_recorder.hpp"
#include "hanse/lab/replicas/internal/field_names.hpp"
#include "hanse/lab/replicas/internal/held_messages.hpp"
#include "hanse/lab/replicas/internal/message_fields.hpp"
#include "hanse/lab/search/adversary/adversary.hpp"
#include "hanse/transport/router/router.hpp"

#include <algorithm>

// A twin runs the engines that its node starts with. It only listens, except during a *split*. A split puts each other
// node with the first copy, with the twin, with both, or alone, and acts like a partition between the sides. In a
// schedule, `nodes` and `with_twin` are the two sides. A node in neither list hears both copies, and a node in both
// lists is cut off.
//
// The `pick` of a misdeed seeds the choice of the field and, with `some_handlers`, of the handlers.

namespace hanse::test {

using sim::interception_kind;
using sim::misdeed_kind;

/// A node or a twin, over all its incarnations.
struct replica_state {
  std::weak_ptr<node_core> core;
  std::string original; ///< of a twin: the name of its node
  bool is_faulty = false, has_twin = false, changes_fields = false;
  std::vector<strategy> strategies;
  earlier_values earlier;
  std::vector<key_pair> program_keys;
  std::optional<std::uint64_t> round; ///< of its last message that had one
  std::vector<post> due;              ///< its router sends these when it next runs
  std::vector<inbound> unheard;       ///< of a twin: its engines get these when its router next runs
};

/// A Byzantine action of a replica, or an attack of the network.
struct faulty_replicas::misdeed {
  time_ms at = 0;
  sim::interception what;
  std::optional<time_ms> until_ms = {}; ///< empty until it begins
  bool is_applied = false;
  std::map<bytes, std::optional<changed_message>> changes = {};             ///< so that all receivers get the same
  std::shared_ptr<time_ms> release = std::make_shared<time_ms>(UINT64_MAX); ///< of what an attack holds back
  attack_hits hits = {};

  sim::action action() const { return {at, what}; }
};

/// A message of an engine to another node.
struct faulty_replicas::sending : faulty_message {
  replica_state& sender;
  std::string node; ///< the sender's, also if that is the twin
  const post& original;
  call_header header;
  std::span<const handler_types> handlers;
  const program_names* programs;
  std::optional<message_fields> read_fields = {};
  sides heard_on = 0;
  sim::message_fate fate = {};
  message_origin origin = {}; ///< this and the next member are for the picture
  std::string notes = {};

  message_fields fields_of(byte_view arguments) const { return {arguments, handlers, header.handler, programs}; }
  const message_fields& fields() {
    if (!read_fields) read_fields = fields_of(split_call(original.message.body.view()).arguments);
    return *read_fields;
  }
  field_reader reader() {
    return [this]() -> const message_fields& { return fields(); };
  }
};

namespace {

constexpr std::uint8_t first_side = 1, twin_side = 2, both_sides = 3;

digest passage_key(const envelope& m) {
  return blake2b_256({m.source.wire(), m.destination.wire(), split_call(m.body.view()).arguments});
}

/// Returns the header of a call or of its answer, and nothing for the messages that keep handles and streams working.
std::optional<call_header> header_of_call(const envelope& m) {
  if (m.protocol.name.starts_with("hanse.") || m.kind == message_kind::fault) return std::nullopt;
  const auto encoded = split_call(m.body.view()).header;
  auto header = encoded.empty() ? call_header{} : decode_call_header(encoded);
  return header && header->kind == call_kind::call && !header->transfer ? std::optional{*header} : std::nullopt;
}

bool picks_handler(std::uint64_t pick, const std::string& handler) {
  return blake2b_256({as_byte_view(std::to_string(pick)), as_byte_view(handler)}).bytes[0] < std::byte{128};
}

} // namespace

std::string handler_of(const envelope& m) {
  const auto arguments = split_call(m.body.view()).arguments;
  msgpack_reader in{arguments, arguments.size()};
  in.allow_arguments();
  if (in.array(codec_tokens_max) == 0) return {};
  if (in.peek() == token_kind::text) return std::string{in.text(arguments.size())};
  const auto name = in.peek() == token_kind::blob ? as_text(in.blob(arguments.size())) : "";
  return std::string{name.starts_with("h:") ? name.substr(2) : ""};
}

engine_finder engines_at(const router& at) {
  return [&at](const identity& id) { return at.engines().find(id); };
}

faulty_replicas::faulty_replicas(replica_stage stage)
    : stage_(std::move(stage)), held_(std::make_unique<held_messages>(stage_)) {}
faulty_replicas::~faulty_replicas() = default;

// --- who is faulty ---

replica_state& faulty_replicas::state_of(const std::string& name) {
  auto& state = states_[name];
  if (!state) state = std::make_unique<replica_state>();
  return *state;
}

bool faulty_replicas::is_faulty(const std::string& node) const {
  return states_.contains(node) && states_.at(node)->is_faulty;
}

bool faulty_replicas::has_twin(const std::string& node) const {
  return states_.contains(node) && states_.at(node)->has_twin;
}

bool faulty_replicas::is_twin(const std::string& name) const {
  return states_.contains(name) && !states_.at(name)->original.empty();
}

void faulty_replicas::add(const std::string& node, strategy how) {
  is_used_ = state_of(node).is_faulty = true;
  state_of(node).strategies.push_back(std::move(how));
}

void faulty_replicas::prepare(const std::vector<std::string>& names, const std::vector<sim::action>& schedule) {
  names_ = names;
  misdeeds_.clear();
  is_calm_ = has_liars_ = false;
  has_adversary_ = std::ranges::any_of(schedule, &sim::action::is<sim::adversary_fault>);
  is_used_ |= has_adversary_;
  for (const auto& a : schedule) {
    const auto* hit = a.as<sim::interception>();
    if (!hit || (hit->is_by_replica() && hit->node >= names.size())) continue;
    is_used_ = true;
    misdeeds_.push_back({a.at, *hit});
    if (a.at == 0) misdeeds_.back().until_ms = UINT64_MAX;
    if (!hit->aim.round.empty()) add_round_field(hit->aim.round);
    if (!hit->is_by_replica()) continue;
    auto& state = state_of(names[hit->node]);
    has_liars_ = state.is_faulty = true;
    state.changes_fields |= hit->way == misdeed_kind::change;
    if (hit->way != misdeed_kind::twins) continue;
    auto& twin = state_of(twin_name(names[hit->node]));
    state.has_twin = twin.is_faulty = true;
    twin.original = names[hit->node];
  }
}

void faulty_replicas::apply(const sim::action& a, std::function<void()> reboot, time_ms past_ms) {
  const auto is_it = [&a](const misdeed& x) { return !x.is_applied && x.at == a.at && x.action() == a; };
  const auto m = std::ranges::find_if(misdeeds_, is_it);
  if (m == misdeeds_.end() || (is_calm_ && !m->what.stays)) return;
  const auto length = a.length();
  m->is_applied = true;
  m->until_ms = m->what.stays ? UINT64_MAX : stage_.now_ms() + length - std::min(length, past_ms);
  *m->release = *m->until_ms + m->what.aftermath_ms();
  if (!m->what.is_misdeed(misdeed_kind::forget)) return;
  const auto& node = names_[a.node()];
  const auto put_back = stage_.save_table(node, std::string{hanse::internal::state_table});
  stage_.after(length, [this, node, length, put_back, reboot] {
    if (is_calm_ || !stage_.has_power(node)) return;
    ++happened_[std::string{to_string(misdeed_kind::forget)}];
    const auto text = "forgets the last " + std::to_string(length) + " ms";
    if (report) report(node, "", text);
    if (recorder) recorder->picture.add({sim::moment_kind::misdeed, node, text});
    put_back();
    reboot();
  });
}

void faulty_replicas::calm() {
  is_calm_ = true;
  if (adversary_) held_->release_all();
  for (auto& m : misdeeds_) {
    if (m.what.stays) continue;
    m.until_ms.reset();
    *m.release = 0;
  }
}

void faulty_replicas::stop_paths_again() {
  held_->stop_paths();
}

sim::counts faulty_replicas::attack_counts() const {
  sim::counts all;
  for (std::size_t i = 0; i < misdeeds_.size(); ++i)
    if (names_messages(misdeeds_[i].action())) all['#' + std::to_string(i)] = misdeeds_[i].hits.count();
  return all;
}

std::vector<sim::action> faulty_replicas::restated() const {
  std::vector<sim::action> all;
  for (const auto& m : misdeeds_)
    for (auto& part : m.hits.restate(m.what)) all.emplace_back(m.at, std::move(part));
  return all;
}

void faulty_replicas::started(const std::string& name, const std::shared_ptr<node_core>& core) {
  state_of(name).core = core;
  state_of(name).due.clear();
}

void faulty_replicas::add_program_engine(const std::string& name, const identity& engine) {
  if (!is_twin(name)) places_[engine] = {name, {}, false, true};
}

void faulty_replicas::add_program_key(const std::string& name, key_pair key) {
  state_of(is_twin(name) ? state_of(name).original : name).program_keys.push_back(std::move(key));
}

program_names& faulty_replicas::names_of_programs() {
  if (!program_names_) program_names_ = std::make_unique<program_names>();
  return *program_names_;
}

const faulty_replicas::place& faulty_replicas::place_of(const identity& id) {
  static const place unknown;
  if (const auto known = places_.find(id); known != places_.end()) return known->second;
  for (const auto& [name, state] : states_) {
    const auto core = state->original.empty() ? state->core.lock() : nullptr;
    if (core && core->services->self == id) return places_[id] = {name, {}};
    if (const auto engine = core ? core->local(id) : nullptr)
      return places_[id] = {name, hanse::internal::engine_info_of(engine).handlers};
  }
  if (auto node = stage_.find_elsewhere(id); !node.empty()) return places_[id] = {std::move(node), {}, true};
  return unknown;
}

std::string faulty_replicas::name_of_handler(const envelope& message) {
  auto name = handler_of(message);
  const auto header = name.empty() && message.kind != message_kind::reply ? header_of_call(message) : std::nullopt;
  if (!header || header->handler == 0) return name;
  const auto& to = place_of(message.destination);
  const auto handlers = to.is_elsewhere ? place_of(message.source).handlers : to.handlers; // replicas are alike
  const auto handler = std::ranges::find(handlers, header->handler, &handler_types::name);
  if (handler == handlers.end() || handler->arguments.empty()) return name;
  return std::string{hanse::internal::short_name(compat::type_name(handler->arguments[0]))};
}

// --- sending ---

void faulty_replicas::intercept(const std::string& name, const engine_finder& engines, std::vector<post>& posts) {
  if (!is_used_) return;
  auto& state = state_of(name);
  for (auto& in : std::exchange(state.unheard, {}))
    if (const auto* engine = engines(in.message.destination))
      compat::deliver(engine->gateway.as<caf::strong_actor_ptr>(), nullptr, caf::make_message_id(),
                      caf::make_message(std::vector{std::move(in)}), nullptr);
  const auto core = state.core.lock();
  if (!core || (!state.is_faulty && misdeeds_.empty() && !has_adversary_)) return;
  for (auto& burst : std::exchange(posts, std::exchange(state.due, {}))) {
    const auto* engine = engines(burst.message.source);
    const auto& to = burst.message.destination;
    // Byzantine actions and twins confirm messages that no engine gets, and those must not be awaited as causes.
    if (state.is_faulty || has_liars_) burst.causes.clear();
    if (!engine || engines(to) || to == core->services->self)
      posts.push_back(std::move(burst));
    else
      for (auto& p : singles_of(std::move(burst))) send(name, *engine->key, std::move(p), posts);
  }
}

/// Adds to `now` what the sender's own router sends at once.
void faulty_replicas::send(const std::string& name, const key_pair& key, post p, std::vector<post>& now) {
  auto& sender = state_of(name);
  const auto header = header_of_call(p.message);
  if (!header) return sender.original.empty() ? now.push_back(std::move(p)) : give_up(p);
  const auto& to = place_of(p.message.destination);
  const auto handlers = to.is_elsewhere ? place_of(p.message.source).handlers : to.handlers; // replicas are alike
  sending s{{name, to.node, name_of_handler(p.message), key, {{to_bytes(split_call(p.message.body.view()).arguments)}}},
            sender,
            sender.original.empty() ? name : sender.original,
            p,
            *header,
            p.message.kind == message_kind::reply ? std::span<const handler_types>{} : handlers,
            program_names_.get()};
  if (recorder) s.origin = recorder->take(name, p.message);
  for (auto& [field, was_seen] : round_fields_)
    if (was_seen == 0 && s.fields().number(field)) was_seen = 1;
  auto& replica = state_of(s.node);
  if (replica.changes_fields) s.fields().add_to(replica.earlier);
  s.heard_on = hearing_sides(s);
  if (s.heard_on == 0 && (sender.is_faulty || !p.reliable)) return leave_out(s, p);
  if (!sender.is_faulty) {
    cross_network(s);
    return pass_on(s, p, 0, now);
  }

  for (auto& m : misdeeds_)
    if (m.what.is_by_replica() && names_[m.what.node] == s.node) misbehave(m, s);
  for (const auto& how : replica.strategies) how(s);
  if (s.copies.empty()) return leave_out(s, p);
  cross_network(s);
  s.header.position = {}; // otherwise, receivers drop what a twin numbers too low, and wait for what is left out
  const auto head = split_call(p.message.body.view()).header.empty() ? bytes{} : encode(s.header);
  for (const auto& [arguments, late_ms] : s.copies) {
    auto body = head;
    append(body, arguments);
    p.message.body = shared_bytes{std::move(body)};
    pass_on(s, p, late_ms, now);
    p.reply_to = {}; // the engine expects one outcome
  }
}

/// A message without the field of the round belongs to the round of the sender's last message that had it.
bool faulty_replicas::is_in_force(const misdeed& m, replica_state& sender, const field_reader& fields) const {
  if (!m.until_ms || stage_.now_ms() >= *m.until_ms) return false;
  const auto& aim = m.what.aim;
  if (!aim.where.empty() && !is_at(aim.where, fields())) return false;
  if (aim.round.empty()) return true;
  if (const auto round = fields().number(aim.round)) sender.round = round;
  return sender.round && *sender.round >= aim.rounds.min && *sender.round <= aim.rounds.max;
}

/// Returns the latest split that is in force for a message, or null.
const faulty_replicas::misdeed* faulty_replicas::split_for(replica_state& sender, const field_reader& fields) const {
  const auto split = std::find_if(misdeeds_.rbegin(), misdeeds_.rend(), [&](const misdeed& m) {
    return m.what.is_misdeed(misdeed_kind::twins) && is_in_force(m, sender, fields);
  });
  return split == misdeeds_.rend() ? nullptr : &*split;
}

/// A node with a twin has a copy on each side.
faulty_replicas::sides faulty_replicas::sides_of(const std::string& node, const misdeed& split) const {
  if (has_twin(node)) return both_sides;
  const auto is_node = [&](std::uint32_t index) { return index < names_.size() && names_[index] == node; };
  return (std::ranges::any_of(split.what.aim.with_twin, is_node) ? 0 : first_side) |
         (std::ranges::any_of(split.what.aim.nodes, is_node) ? 0 : twin_side);
}

/// Returns the sides on which the receiver hears a message. Between correct nodes, a split acts like a partition: it
/// loses unreliable messages, and blocks the path of reliable ones, so that they keep their order.
faulty_replicas::sides faulty_replicas::hearing_sides(sending& s) {
  const bool is_from_twin = s.from != s.node;
  const auto* split = split_for(s.sender, s.reader());
  if (!split) return is_from_twin ? 0 : both_sides;
  const sides from = is_from_twin ? twin_side : has_twin(s.node) ? first_side : sides_of(s.node, *split);
  const sides heard_on = from & sides_of(s.to, *split);
  if (heard_on != 0) {
    if (is_from_twin) ++happened_[std::string{to_string(misdeed_kind::twins)}];
    return heard_on;
  }
  if (s.sender.is_faulty || has_twin(s.to)) return 0;
  const auto now = stage_.now_ms();
  const auto late_ms = split->what.late_ms > 0 ? split->what.late_ms : split->what.until_ms - split->at;
  if (s.original.reliable) stage_.clog(s.node, s.to, std::min(std::max(*split->until_ms, now) - now, late_ms));
  note(to_string(misdeed_kind::twins), s, s.original.reliable ? "held by the partition" : "lost in the partition");
  return 0;
}

std::uint32_t faulty_replicas::index_of(const std::string& node) const {
  const auto found = std::ranges::find(names_, node);
  return found == names_.end() ? sim::any_node : static_cast<std::uint32_t>(found - names_.begin());
}

bool faulty_replicas::is_aimed_at(const misdeed& m, sending& s, const std::string& handler) const {
  const auto& a = m.what;
  return is_in_force(m, s.sender, s.reader()) && (a.aim.handler.empty() || a.aim.handler == handler) &&
         (a.aim.nodes.empty() || std::ranges::count(a.aim.nodes, index_of(s.to)) > 0);
}

void faulty_replicas::misbehave(misdeed& m, sending& s) {
  const auto& a = m.what;
  const auto way = a.way;
  const bool is_named_reply = a.aim.handler == sim::reply_handler && s.original.message.kind == message_kind::reply;
  const auto& handler = is_named_reply ? a.aim.handler : s.handler;
  if (way == misdeed_kind::twins || way == misdeed_kind::forget || !is_aimed_at(m, s, handler) || s.copies.empty())
    return;
  if (a.aim.handler.empty() && a.aim.some_handlers && !picks_handler(a.pick, s.handler)) return;
  const auto later = std::to_string(a.late_ms) + " ms later";
  const auto hit = [&](const std::string& text, const changed_message* change = nullptr) {
    m.hits.add(a, handler, index_of(s.to), s.fields(), change);
    note(to_string(way), s, text);
  };
  auto first = s.copies.front();
  if (way == misdeed_kind::omit) {
    s.copies.clear();
    hit("left out");
  } else if (way == misdeed_kind::delay) {
    for (auto& copy : s.copies) copy.late_ms += a.late_ms;
    hit("sent " + later);
  } else if (way == misdeed_kind::repeat) {
    s.copies.push_back({first.arguments, first.late_ms + a.late_ms});
    hit("sent again " + later);
  } else {
    const auto [known, is_new] = m.changes.try_emplace(first.arguments);
    auto& changed = known->second;
    seeded_random random{a.pick};
    const auto& replica = state_of(s.node);
    if (is_new) {
      const auto fields = s.fields_of(first.arguments);
      const auto value = from_hex(a.value.hex);
      changed = a.field.empty() || !value ? fields.change(s.key, replica.earlier, random, replica.program_keys)
                                          : fields.set(a.field, *value, s.key, replica.program_keys);
    }
    if (!changed || changed->arguments == first.arguments) return;
    if (a.late_ms == 0) s.copies.erase(s.copies.begin());
    s.copies.insert(a.late_ms == 0 ? s.copies.begin() : s.copies.end(),
                    {changed->arguments, first.late_ms + a.late_ms});
    hit((a.late_ms == 0 ? "with " : "sent again " + later + " with ") + changed->in_words, &*changed);
  }
}

/// Of several attacks on one message, only the first in the schedule hits it.
sim::message_fate faulty_replicas::scripted_fate(sending& s, const std::string& handler) {
  const auto sender = index_of(s.node);
  sim::message_fate fate;
  for (auto& m : misdeeds_) {
    const auto& a = m.what;
    if (a.is_by_replica() || (a.node != sim::any_node && a.node != sender) || !is_aimed_at(m, s, handler)) continue;
    m.hits.add(a, handler, index_of(s.to), s.fields());
    if (a.kind == interception_kind::drop && !s.original.reliable)
      fate.is_lost = true;
    else if (a.kind == interception_kind::drop || a.is_held)
      fate.held_until = m.release;
    else
      fate.late_ms = a.late_ms;
    if (!fate.is_normal()) break;
  }
  return fate;
}

/// Decides the fate of a message. A reliable one must neither get lost nor be overtaken, so its whole path waits.
void faulty_replicas::cross_network(sending& s) {
  const bool is_reliable = s.original.reliable;
  const auto handler = s.original.message.kind == message_kind::reply ? std::string{sim::reply_handler} : s.handler;
  auto fate = scripted_fate(s, handler);
  const auto from = index_of(s.node), to = index_of(s.to);
  if (adversary_ && from != sim::any_node && to != sim::any_node) {
    const auto position = [&s](std::size_t count) {
      std::vector<std::uint64_t> numbers;
      for (const auto& [name, number] : s.fields().numbers(count)) numbers.push_back(number);
      return numbers;
    };
    auto decided = adversary_->decide({stage_.now_ms(), from, to, handler, is_reliable, position}, !fate.is_normal());
    if (fate.is_normal()) fate = std::move(decided);
  }
  if (fate.is_normal() || (is_reliable && (fate.is_lost || to == sim::any_node))) return;
  const bool is_dropped = fate.is_lost || std::ranges::any_of(misdeeds_, [&](const misdeed& m) {
                            return m.what.kind == interception_kind::drop && m.release == fate.held_until;
                          });
  note(to_string(is_dropped ? interception_kind::drop : interception_kind::delay), s,
       fate.is_lost      ? "lost"
       : fate.held_until ? "held back"
                         : std::to_string(fate.late_ms) + " ms late");
  if (!is_reliable)
    s.fate = std::move(fate);
  else if (fate.held_until)
    held_->stop_path(s.node, s.to, fate.held_until);
  else
    held_->stop_path(s.node, s.to, std::make_shared<const time_ms>(stage_.now_ms() + fate.late_ms));
}

/// A twin has no network, so the router of its node sends for it.
void faulty_replicas::pass_on(const sending& s, post p, time_ms late_ms, std::vector<post>& now) {
  if (s.fate.is_lost) return leave_out(s, p);
  const bool is_beside_its_copy = s.copies.size() > 1 && late_ms == 0 && s.fate.is_normal();
  const auto shown =
      recorder ? recorder->show(s.origin, s.from, s.to, p.message, is_beside_its_copy ? "" : s.notes) : 0;
  late_ms += s.fate.late_ms;
  const passage way{s.from != s.node, false, s.heard_on};
  const bool is_noted = (has_twin(s.node) || has_twin(s.to)) && !place_of(p.message.destination).is_elsewhere;
  const auto note_passage = [this, way, is_noted, shown](const post& sent) {
    if (recorder) recorder->hand_to_router(shown, sent.message);
    if (is_noted) passages_[passage_key(sent.message)].push_back(way);
  };
  if (late_ms == 0 && !way.is_from_twin && !s.fate.held_until) {
    note_passage(p);
    return now.push_back(std::move(p));
  }
  const auto expires_ms = s.fate.is_normal() ? 0 : stage_.now_ms() + p.message.ttl_ms; // a liar sends it anew
  auto hand_over = [this, node = s.node, p = std::move(p), note_passage, expires_ms]() mutable {
    if (expires_ms != 0)
      p.message.ttl_ms = static_cast<std::uint32_t>(expires_ms - std::min(expires_ms, stage_.now_ms()));
    if (!stage_.has_power(node) || (expires_ms != 0 && p.message.ttl_ms == 0)) return give_up(p);
    note_passage(p);
    state_of(node).due.push_back(p);
    wake(node);
  };
  if (s.fate.held_until) return held_->hold(s.fate.held_until, hand_over);
  if (late_ms == 0) return hand_over();
  stage_.after(late_ms, hand_over);
}

/// A twin that only listens sends all the time, so the picture leaves that out.
void faulty_replicas::leave_out(const sending& s, const post& p) {
  if (recorder && (s.from == s.node || !s.notes.empty())) recorder->show(s.origin, s.from, s.to, p.message, s.notes);
  give_up(p);
}

/// Tells the engine that a one-way message has arrived, or later that a request has had no answer.
void faulty_replicas::give_up(const post& p) {
  if (!p.reply_to) return;
  const bool is_request = p.message.kind == message_kind::ask;
  auto outcome = failed(p.token, fault_of({errc::timed_out, "no answer came"}));
  if (!is_request) outcome.fault.reset();
  outcome.acknowledged = !is_request && p.reliable;
  stage_.after(is_request ? p.message.ttl_ms : 0, [to = p.reply_to.as<caf::strong_actor_ptr>(), outcome] {
    compat::deliver(to, nullptr, caf::make_message_id(), caf::make_message(std::vector{outcome}), nullptr);
  });
}

void faulty_replicas::wake(const std::string& name) {
  if (const auto core = state_of(name).core.lock()) compat::anon_send(core->router, flush_atom_v);
}

void faulty_replicas::note(std::string_view kind, sending& s, const std::string& text) {
  if (recorder) s.notes += (s.notes.empty() ? "" : ", ") + text;
  ++happened_[std::string{kind}];
  if (report) report(s.from, s.to, (s.handler.empty() ? "message" : s.handler) + " to " + s.to + ' ' + text);
}

// --- receiving ---

void faulty_replicas::intercept(const std::string& name, std::vector<inbound>& messages) {
  if (!is_used_) return;
  auto& state = state_of(name);
  const auto core = state.core.lock();
  if (!core || (!state.has_twin && !state.changes_fields && passages_.empty())) return;
  std::vector<handled> skipped;
  for (auto& burst : std::exchange(messages, {})) {
    const auto& to = burst.message.destination;
    const bool is_for_engine = core->local(to) || (places_.contains(to) && places_.at(to).is_program);
    if (burst.peer == core->services->self || !is_for_engine) {
      messages.push_back(std::move(burst));
      continue;
    }
    for (auto& in : singles_of(std::move(burst))) {
      const auto& m = in.message;
      const auto header = header_of_call(m);
      std::optional<message_fields> read;
      const field_reader fields = [&]() -> const message_fields& {
        if (!read)
          read.emplace(split_call(m.body.view()).arguments, place_of(m.destination).handlers, header->handler,
                       program_names_.get());
        return *read;
      };
      if (header && state.changes_fields) fields().add_to(state.earlier);
      sides heard_on = header ? both_sides : first_side;
      if (header && state.has_twin)
        if (const auto from = stage_.find_elsewhere(m.source); !from.empty()) // it could not leave a passage
          if (const auto* split = split_for(state_of(from), fields)) heard_on = sides_of(from, *split);
      const auto known = passages_.empty() ? passages_.end() : passages_.find(passage_key(m));
      if (known != passages_.end()) {
        if (state.has_twin) heard_on = known->second.front().heard_on;
        known->second.pop_front();
        if (known->second.empty()) passages_.erase(known);
      }
      if (state.has_twin && (heard_on & twin_side) != 0 && stage_.has_power(twin_name(name))) {
        state_of(twin_name(name)).unheard.push_back({.message = m, .peer = in.peer});
        wake(twin_name(name));
      }
      if ((heard_on & first_side) != 0)
        messages.push_back(std::move(in));
      else if (in.delivery)
        skipped.push_back({*in.delivery});
    }
  }
  if (!skipped.empty()) compat::anon_send(core->router, std::move(skipped));
}

// --- pictures ---

std::string faulty_replicas::sender_of(const std::string& node, const envelope& message) {
  const auto known = has_twin(node) ? passages_.find(passage_key(message)) : passages_.end();
  if (known == passages_.end()) return node;
  const auto next = std::ranges::find(known->second, false, &passage::is_shown);
  if (next == known->second.end()) return node;
  next->is_shown = true;
  return next->is_from_twin ? twin_name(node) : node;
}

std::vector<std::string> faulty_replicas::hearers_of(const std::string& node, const envelope& message) const {
  const auto known = has_twin(node) ? passages_.find(passage_key(message)) : passages_.end();
  if (known == passages_.end()) return {node};
  std::vector<std::string> hearers;
  if ((known->second.front().heard_on & first_side) != 0) hearers.push_back(node);
  if ((known->second.front().heard_on & twin_side) != 0) hearers.push_back(twin_name(node));
  return hearers;
}

} // namespace hanse::test
