// The steps of engines, their events and their stores. message_ways.cpp has the messages.
#include "hanse/lab/world/recorder/picture_recorder.hpp"

#include "hanse/actors/caf_private/sliced_actor.hpp"
#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/engine/handles/local_engines.hpp"
#include "hanse/actors/engine/signed_bodies.hpp"
#include "hanse/domains/domain_node.hpp"
#include "hanse/lab/picture/value_words.hpp"
#include "hanse/lab/replicas/faulty_replicas.hpp"
#include "hanse/lab/world/disk.hpp"
#include "hanse/lab/world/internal/bodies.hpp"
#include "hanse/protocols/topics/topics.hpp"
#include "hanse/protocols/turn/internal/object_rows.hpp"
#include "hanse/protocols/turn/internal/turn_rows.hpp"

#include <format>

namespace hanse::test {

using sim::moment_kind;

namespace {

/// A row that the engine's own code has written.
struct own_value {
  std::string key;
  bytes value; ///< empty if it is erased
};

/// Returns nothing for the rows that Hanse keeps for an engine, such as its timers and its outbox.
std::optional<own_value> own_value_in(std::string_view row, const bytes& value) {
  using hanse::internal::row_kind;
  if (row.starts_with(static_cast<char>(row_kind::value))) return own_value{sim::one_line(row.substr(1)), value};
  if (!row.starts_with(static_cast<char>(row_kind::object))) return std::nullopt;
  const auto key = row.substr(1, row.find('\0') - 1);
  if (row != hanse::internal::object_row(key, hanse::internal::object_part::head)) return std::nullopt;
  auto head = hanse::internal::decode_object_head(value);
  if (!head) return std::nullopt;
  return own_value{"object \"" + sim::one_line(key) + '"', std::move(head->state)};
}

} // namespace

picture_recorder::picture_recorder(world& w) : world_(w) {
  current = this;
  hanse::internal::has_followed_traces = true; // only then do engines report the arrivals in their mailboxes
  picture.now_us = [&w] {
    return static_cast<std::int64_t>(w.network().has_fractions() ? w.now_us() : 1000 * w.now_ms());
  };
  picture.on_call = [this](moment_number call) { present_cause = call; };
}

picture_recorder::~picture_recorder() {
  if (current == this) current = nullptr;
}

void picture_recorder::finish() {
  current = nullptr;
  const auto work = names.complete();
  const auto rename = [this](std::string& node) {
    if (const auto shown = shown_names_.find(node); shown != shown_names_.end()) node = shown->second;
  };
  for (auto number = picture.first(); number < picture.first() + picture.moments().size(); ++number) {
    auto& m = *picture.find(number);
    if (work.contains(m.body.get()) || m.label.starts_with(sim::workload_protocol().name)) m.is_own = false;
    if (m.kind < moment_kind::call) rename(m.node); // the others come with the names of the picture
    rename(m.peer);
    m.text = names.known.with_names(m.text);
    m.note = names.known.with_names(m.note);
  }
  for (std::size_t i = 1; i < engines_.size(); ++i) {
    const auto& name = engine_names_[engines_[i].id];
    rename(picture.engines[i].node);
    picture.engines[i].name = name.empty() ? to_short_string(engines_[i].id) : name;
  }
  for (const auto& node : picture.nodes)
    if (world_.faulty().is_faulty(node)) picture.faulty.insert(node);
}

// --- names ---

void picture_recorder::add_node(const identity& id, const std::string& node, const std::string& shown) {
  nodes_.emplace(id, node);
  if (!shown_names_.emplace(node, shown).second) return;
  names.known.add(id, '@' + shown);
  picture.nodes.push_back(shown);
}

void picture_recorder::performs(const router& at, const router_effects&) {
  std::erase_if(unnamed_, [&](const identity& id) {
    const auto* engine = at.engines().find(id);
    if (engine) engine_names_[id] = engine->name;
    return engine != nullptr;
  });
}

void picture_recorder::performs(const domain_node& at, const domain_effects& effects) {
  for (const auto& effect : effects)
    if (const auto* changed = std::get_if<domain_role_changed>(&effect))
      if (const auto* advert = at.advert(changed->domain); advert && !advert->value.name.empty())
        names.known.add(changed->domain, '#' + sim::one_line(advert->value.name));
}

void picture_recorder::performs(const topics&, const topics_effects& effects) {
  for (const auto& effect : effects)
    if (const auto* known = std::get_if<topic_known>(&effect); known && !known->advert.value.name.empty())
      names.known.add(known->advert.value.topic, '#' + sim::one_line(known->advert.value.name));
}

std::uint32_t picture_recorder::engine_at(const std::string& node, const identity& id) {
  const auto [known, is_new] = engines_by_place_.try_emplace({node, id}, static_cast<std::uint32_t>(engines_.size()));
  if (!is_new) return known->second;
  engines_.push_back({id});
  picture.engines.push_back({node, ""});
  if (const auto shown = shown_names_.find(node); shown != shown_names_.end() && nodes_.emplace(id, node).second)
    names.known.add(id, '@' + shown->second);
  if (!engine_names_.contains(id)) unnamed_.insert(id);
  return known->second;
}

// --- steps ---

void picture_recorder::is_listed(const caf::abstract_actor& actor, const hanse::internal::local_engine_info& engine) {
  const auto host = nodes_.find(engine.who.node);
  if (!engine.is_engine() || host == nodes_.end()) return;
  const auto twin = twin_name(host->second);
  const auto& node = world_.running_node() == twin ? twin : host->second;
  names.add_handlers(engine.who.id, engine.handlers);
  if (engines_by_actor_.emplace(actor.id(), engine_at(node, engine.who.id)).second) engine_starts(node, engine.who.id);
}

/// Only a store carries an engine's state over a restart.
void picture_recorder::engine_starts(const std::string& node, const identity& id) {
  const auto engine = engine_at(node, id);
  auto& last = engines_[engine].last_step;
  last = picture.add({.kind = moment_kind::start,
                      .node = node,
                      .text = last == 0 ? "" : "again",
                      .engine = engine,
                      .before = picture.engines[engine].has_store ? last : 0});
}

/// What an engine does before its first input belongs to its start.
bool picture_recorder::runs(const caf::scheduled_actor& actor) {
  const auto engine = engines_by_actor_.find(actor.id());
  if (engine == engines_by_actor_.end()) return false;
  const auto last = engines_[engine->second].last_step;
  if (const auto* step = picture.find(last); step && step->kind == moment_kind::start) present_cause = last;
  return true;
}

void picture_recorder::arrives(const caf::mailbox_element& message) {
  if (std::exchange(delivered_, nullptr) != &message)
    inputs_[&message] = {present_cause, is_timer_firing ? moment_kind::timer : moment_kind::local};
}

void picture_recorder::delivers(const caf::abstract_actor& to, const caf::mailbox_element& element,
                                const envelope& head, message_id id, std::uint64_t handler, byte_view arguments) {
  const auto engine = engines_by_actor_.find(to.id());
  if (engine == engines_by_actor_.end()) return;
  inputs_[&element] = input_of(engine->second, head, id, handler, arguments);
  delivered_ = &element;
}

void picture_recorder::handles(caf::scheduled_actor& actor, const caf::mailbox_element& message) {
  const auto kept = inputs_.extract(&message);
  const auto engine = engines_by_actor_.find(actor.id());
  if (engine == engines_by_actor_.end()) return;
  auto in = kept ? std::move(kept.mapped()) : input{};
  const auto& content = message.content();
  const auto info = hanse::internal::engine_info_of(caf::strong_actor_ptr{actor.ctrl()});
  const auto handler = std::ranges::find(info.handlers, content.types(), &handler_types::arguments);
  if (content.match_elements<caf::error>()) {
    in.note = "the error " + to_string(to_hanse(content.get_as<caf::error>(0)));
  } else if (message.mid.is_response()) {
    in.note = "an answer";
  } else if (!in.body && handler != info.handlers.end()) {
    const hanse::internal::without_handles scope; // encoding a handle would register it
    envelope head;
    head.destination = info.who.id;
    if (const auto body = encode_message(content)) in.body = names.name_later(head, handler->name, *body);
    if (in.kind == moment_kind::local)
      in.note = message.sender.get() == actor.ctrl() ? " to itself" : " within the node";
  } else if (!in.body) { // an action, or a marker of its gateway
    if (const auto* open = picture.find(present_cause); open && open->kind != moment_kind::start)
      return;                     // the same turn
    in.kind = moment_kind::timer; // so it is shown only if it has effects
  }
  begin_step(engine->second, std::move(in));
}

/// The step stands for the arrival of its message from now on.
void picture_recorder::begin_step(std::uint32_t engine, input in) {
  sim::moment step{.kind = in.kind,
                   .node = picture.engines[engine].node,
                   .text = in.body ? "" : in.note,
                   .body = in.body,
                   .label = in.body ? in.note : "",
                   .engine = engine,
                   .cause = in.cause,
                   .before = engines_[engine].last_step};
  auto* arrival = picture.find(in.cause);
  if (arrival && arrival->kind == moment_kind::arrival) {
    arrival->is_replaced = true;
    step.kind = moment_kind::received;
    step.text = arrival->text;
    step.body = arrival->body;
    step.peer = arrival->peer;
    step.cause = arrival->cause;
  }
  const auto sent_number = step.cause;
  present_cause = engines_[engine].last_step = picture.add(std::move(step));
  if (auto* sent = picture.find(sent_number); sent && in.cause != sent_number && sent->arrival == in.cause)
    sent->arrival = present_cause;
}

void picture_recorder::program_wakes(const std::string& node, const identity& engine) {
  const hanse::internal::cause_scope unchanged{0};
  begin_step(engine_at(node, engine), {.kind = moment_kind::timer});
}

void picture_recorder::program_acts(const std::string& node, const identity& engine) {
  present_cause = engines_[engine_at(node, engine)].last_step;
}

void picture_recorder::gives(const identity& id, const envelope& message) {
  const auto engine = engine_at(std::string{world_.running_node()}, id);
  begin_step(engine, input_of(engine, message, message.id, 0, split_call(message.body.view()).arguments));
}

void picture_recorder::gives_outcome(const identity& id, message_id request_id) {
  begin_step(engine_at(std::string{world_.running_node()}, id),
             {.cause = outcome_of(id, request_id), .note = "an answer"});
}

void picture_recorder::undoes(const error& why) {
  auto* step = picture.find(present_cause);
  if (!step) return;
  step->note = "is undone: " + why.detail;
  for (auto& [content, causes] : unsent_[step->node]) std::erase(causes, present_cause);
}

void picture_recorder::report(const std::string& node, const identity& engine, std::string_view event,
                              const log_fields& fields) {
  std::string text{event};
  for (const auto& [name, value] : fields) text += std::format(" {}={}", name, value);
  const auto number = picture.add({.kind = moment_kind::event,
                                   .node = node,
                                   .text = std::move(text),
                                   .label = std::string{event},
                                   .engine = engine ? engine_at(node, engine) : 0,
                                   .cause = engine ? present_cause : 0});
  if (!world_.faulty().is_twin(node)) picture.events.push_back(number);
}

// --- stores ---

void picture_recorder::commits(const hanse::internal::turn_rows& rows) {
  if (const auto* step = picture.find(present_cause))
    for (const auto& [row, value] : rows.turn) writers_[{step->engine, row}] = present_cause;
}

void picture_recorder::node_starts(const std::string& node, disk& records) {
  unsent_.erase(node);
  records.on_written = [&w = world_, node](const std::vector<record>& written) {
    if (w.recorder()) w.recorder()->commit(node, written, "");
  };
  const std::string table{hanse::internal::state_table};
  auto rows = *records.load(table);
  const auto present = records.tables.find(table);
  for (const auto& [row, value] : rows_[node])
    if (present == records.tables.end() || !present->second.contains(row)) rows.push_back({table, row, {}});
  commit(node, rows, "starts with another store");
}

/// Adds a moment for each step whose values change.
void picture_recorder::commit(const std::string& node, const std::vector<record>& records, const char* remark) {
  std::map<std::pair<moment_number, std::uint32_t>, std::vector<sim::stored_change>> changes; // by step and engine
  auto& known_rows = rows_[node];
  for (const auto& r : records) {
    if (r.table != hanse::internal::state_table || r.key.size() <= identity::size_bytes) continue;
    const auto id = identity::decode_unchecked(byte_view{r.key}.first(identity::size_bytes));
    if (!id) continue;
    const auto engine = engine_at(node, *id);
    picture.engines[engine].has_store = true;
    const std::string row{as_text(r.key).substr(identity::size_bytes)};
    auto own = own_value_in(row, r.value);
    const auto known = known_rows.find(r.key);
    if (!own || (known == known_rows.end() ? own->value.empty() : known->second == own->value)) continue;
    if (own->value.empty())
      known_rows.erase(known);
    else
      known_rows[r.key] = own->value;
    const auto after = own->value.empty() ? nullptr : names.name_stored_value(std::move(own->value));
    const auto before = std::exchange(picture.engines[engine].values[own->key], after);
    changes[{*remark ? 0 : writers_[{engine, row}], engine}].push_back({std::move(own->key), before, after});
  }
  for (auto& [of, list] : changes)
    picture.add({.kind = moment_kind::store,
                 .node = node,
                 .text = remark,
                 .engine = of.second,
                 .cause = of.first,
                 .changes = std::move(list)});
}

} // namespace hanse::test
