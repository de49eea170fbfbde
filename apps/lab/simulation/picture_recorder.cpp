#include "hanse/lab/simulation/picture_recorder.hpp"

#include "hanse/actors/durable/internal/engine_rows.hpp"
#include "hanse/actors/engine/bodies/handler_lookup.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/signed_bodies.hpp"
#include "hanse/domains/domain_node.hpp"
#include "hanse/lab/simulation/carried_work.hpp"
#include "hanse/lab/workload/internal/bodies.hpp"
#include "hanse/lab/workload/internal/run_state.hpp"
#include "hanse/protocols/topics/topics.hpp"
#include "hanse/protocols/turn/internal/object_rows.hpp"
#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/text/json/body_text.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

constexpr std::size_t kept_bodies_size_max = 256 << 20; // bytes; beyond it, the earliest messages get no names
constexpr std::size_t large_body_size_min = 16 << 10; // bytes; such bodies go first, so that a file displaces no votes

/// A row that the engine's own code has written.
struct own_value {
  std::string key;
  bytes value; ///< empty if it is erased
};

/// Returns nothing for the rows that Hanse keeps for an engine, such as its timers and its outbox.
std::optional<own_value> own_value_in(std::string_view row, const bytes& value) {
  using hanse::internal::row_kind;
  if (row.starts_with(static_cast<char>(row_kind::value))) return own_value{printable(row.substr(1)), value};
  if (!row.starts_with(static_cast<char>(row_kind::object))) return std::nullopt;
  const auto key = row.substr(1, row.find('\0') - 1);
  if (row != hanse::internal::object_row(key, hanse::internal::object_part::head)) return std::nullopt;
  auto head = hanse::internal::decode_object_head(value);
  if (!head) return std::nullopt;
  return own_value{"object \"" + printable(key) + '"', std::move(head->state)};
}

/// Returns the first argument if it is a text.
std::string first_text_of(byte_view arguments) {
  msgpack_reader in{arguments, arguments.size()};
  return in.array(codec_tokens_max) > 0 ? std::string{in.text(arguments.size())} : "";
}

bool have_same_names(const test::field_names& a, const test::field_names& b) {
  return a.name == b.name && std::ranges::equal(a.parts, b.parts, have_same_names);
}

} // namespace

// --- names ---

void picture_recorder::add_identity(const identity& id, const std::string& node) {
  known_.add(id, '@' + node);
}

void picture_recorder::add_handlers(const identity& engine, std::span<const handler_types> handlers) {
  handlers_[engine] = std::vector<handler_types>{handlers.begin(), handlers.end()};
}

void picture_recorder::add_program_engine(const std::string& program, const identity& engine) {
  programs_[engine] = program;
}

void picture_recorder::add_program_handler(const std::string& program, const std::string& handler,
                                           test::field_names arguments, test::field_names results) {
  arguments.parts.emplace(arguments.parts.begin()); // the handler's name comes first
  auto& known = program_handlers_.try_emplace({program, handler}, program_handler{arguments, results}).first->second;
  // Two engines of a program may have handlers of one name. No names are better than those of the other engine.
  if (!have_same_names(known.arguments, arguments)) known.arguments = {};
  if (!have_same_names(known.results, results)) known.results = {};
}

void picture_recorder::add_signed_type(const std::string& type, test::field_names names) {
  known_.signed_values.emplace(type, std::move(names));
}

// --- messages ---

shared_text picture_recorder::name_later(const envelope& m, std::string before, std::string after) {
  if (m.kind == message_kind::fault) return nullptr;
  const auto [encoded, arguments] = split_call(m.body.view());
  const auto header = encoded.empty() ? call_header{} : decode_call_header(encoded);
  if (!header || header->kind != call_kind::call || header->transfer) return nullptr;
  const auto& protocol = m.protocol.name;
  // A message to an actor that another message has named is a call, although its protocol is Hanse's.
  const bool is_to_reference = protocol == actors_protocol().name && m.kind != message_kind::reply;
  const auto form = !protocol.starts_with("hanse.") || is_to_reference ? body_kind::call
                    : protocol == sim::workload_protocol().name        ? body_kind::workload
                    : protocol == topics_protocol_name                 ? body_kind::topics
                                                                       : body_kind::other_of_hanse;
  return keep({.arguments = to_bytes(arguments),
               .source = m.source,
               .destination = m.destination,
               .kind = m.kind,
               .id = m.id,
               .in_reply_to = m.in_reply_to,
               .handler = header->handler,
               .before = std::move(before),
               .after = std::move(after),
               .form = form});
}

shared_text picture_recorder::name_later(const identity& engine, const handler_types& handler, bytes arguments,
                                         std::string after) {
  return keep(
      {.arguments = std::move(arguments), .destination = engine, .handler = handler.name, .after = std::move(after)});
}

shared_text picture_recorder::keep(kept_body body) {
  shared_text text = body.text;
  kept_bytes_ += sizeof(kept_body) + body.arguments.size();
  kept_.push_back(std::move(body));
  if (kept_.back().arguments.size() >= large_body_size_min) large_.push_back(&kept_.back());
  for (; kept_bytes_ > kept_bodies_size_max && !large_.empty(); large_.pop_front()) {
    kept_bytes_ -= large_.front()->arguments.size();
    *large_.front() = {.text = nullptr};
  }
  for (; kept_bytes_ > kept_bodies_size_max; kept_.pop_front())
    kept_bytes_ -= sizeof(kept_body) + kept_.front().arguments.size();
  return text;
}

picture_recorder::called_handler picture_recorder::handler_of(const kept_body& call) const {
  const auto first = first_text_of(arguments_of(call.arguments));
  if (const auto program = programs_.find(call.destination); program != programs_.end()) {
    const auto found = program_handlers_.find({program->second, first});
    if (found == program_handlers_.end()) return {};
    return {first, found->second.arguments, nullptr, &found->second, true};
  }
  auto engine = handlers_.find(call.destination);
  if (engine == handlers_.end()) engine = handlers_.find(call.source); // the members of a domain or group are alike
  if (engine == handlers_.end()) return {};
  const auto decoded = hanse::internal::decode_call(engine->second, call.arguments, call.handler);
  if (!decoded) return {};
  const auto types = decoded->handler->arguments;
  const std::string type{types.empty() ? std::string_view{} : compat::type_name(types[0])};
  const bool has_atom = type.ends_with("_atom");
  return {has_atom ? first : std::string{hanse::internal::short_name(type)}, test::field_names_of(decoded->content),
          decoded->handler, nullptr, has_atom};
}

void picture_recorder::name_call(const kept_body& call, std::map<message_name, called_handler>& requests) {
  auto handler = handler_of(call);
  const auto inside =
      named_arguments(arguments_of(call.arguments), handler.is_name_sent ? 1 : 0, handler.arguments, known_);
  *call.text = known_.with_names(call.before) + printable(handler.name) + '(' + inside + ')' + call.after;
  handler.arguments = {};
  if (call.kind == message_kind::ask) requests[{call.source, call.id}] = std::move(handler);
}

void picture_recorder::name_answer(const kept_body& answer, const std::map<message_name, called_handler>& requests) {
  const auto request = requests.find({answer.destination, answer.in_reply_to});
  const auto handler = request == requests.end() ? called_handler{} : request->second;
  auto names = handler.of_program ? handler.of_program->results : test::field_names{};
  if (handler.types)
    if (const auto results = decode_message(handler.types->results, answer.arguments))
      names = test::field_names_of(*results);
  const auto inside = named_arguments(answer.arguments, 0, names, known_);
  *answer.text = known_.with_names(answer.before) + "reply" +
                 (handler.name.empty() ? "" : " to " + printable(handler.name)) +
                 (inside.empty() ? "" : ": " + inside) + answer.after;
}

bool picture_recorder::name_message_of_hanse(const kept_body& message) {
  const auto work = message.form == body_kind::topics ? events_in_words(message.arguments, known_)
                    : message.form == body_kind::workload
                        ? workload_in_words(arguments_of(message.arguments), message.kind == message_kind::reply)
                        : "";
  const auto* reply = message.kind == message_kind::reply ? "reply " : "";
  *message.text =
      message.before + (work.empty() ? reply + named_value(message.arguments, {}, known_) : work) + message.after;
  return !work.empty();
}

// --- stores ---

void picture_recorder::follow(const std::string& node, test::disk& disk) {
  disk.on_written = [this, node](const std::vector<record>& records) { commit(node, records, ""); };
  const std::string table{hanse::internal::state_table};
  auto rows = *disk.load(table);
  const auto present = disk.tables.find(table);
  for (const auto& [row, value] : rows_[node])
    if (present == disk.tables.end() || !present->second.contains(row)) rows.push_back({table, row, {}});
  commit(node, rows, "starts with another store");
}

/// Adds a moment for each engine whose values change.
void picture_recorder::commit(const std::string& node, const std::vector<record>& records, const char* remark) {
  std::map<identity, std::vector<stored_change>> changes;
  auto& known_rows = rows_[node];
  for (const auto& r : records) {
    if (r.table != hanse::internal::state_table || r.key.size() <= identity::size_bytes) continue;
    const auto engine = identity::decode_unchecked(byte_view{r.key}.first(identity::size_bytes));
    if (!engine) continue;
    if (stores_.emplace(node, *engine).second && !engine_names_.contains(*engine)) unnamed_.insert(*engine);
    auto own = own_value_in(as_text(r.key).substr(identity::size_bytes), r.value);
    if (!own) continue;
    const auto known = known_rows.find(r.key);
    if (known == known_rows.end() ? own->value.empty() : known->second == own->value) continue;
    auto& change = changes[*engine].emplace_back(stored_change{std::move(own->key)});
    if (own->value.empty()) {
      known_rows.erase(known);
      continue;
    }
    known_rows[r.key] = own->value;
    auto text = std::make_shared<std::string>(named_value(own->value, {}, known_));
    change.after = keep({.text = std::move(text), .arguments = std::move(own->value), .form = body_kind::stored_value});
  }
  if (!journal) return;
  for (auto& [engine, list] : changes)
    journal->add(trace_moment{.at_us = journal->now_us(),
                              .what = "store",
                              .node = node,
                              .text = remark,
                              .key = to_string(engine),
                              .changes = std::move(list)});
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
        known_.add(changed->domain, '#' + printable(advert->value.name));
}

void picture_recorder::performs(const topics&, const topics_effects& effects) {
  for (const auto& effect : effects)
    if (const auto* known = std::get_if<topic_known>(&effect); known && !known->advert.value.name.empty())
      known_.add(known->advert.value.topic, '#' + printable(known->advert.value.name));
}

/// Messages come first, because they teach the names in the signed values of stores.
void picture_recorder::complete(run_history& history, const sim::run_state& run,
                                const std::vector<std::string>& nodes) {
  const hanse::internal::without_handles scope;
  for (const auto& [id, node] : run.owners) add_identity(id, nodes[node]);
  if (run.domain) {
    known_.add(run.domain->domain(), '#' + printable(run.domain->rule.name));
    for (const auto& topic : run.domain->topics) known_.add(topic.value.topic, '#' + printable(topic.value.name));
  }
  large_.clear();
  std::erase_if(kept_, [](const kept_body& body) { return !body.text; });
  std::map<message_name, called_handler> requests;
  std::set<const std::string*> work; // the texts of the messages that the scenario's engines and workload have caused
  for (const auto& body : kept_) {
    const bool is_reply = body.kind == message_kind::reply;
    const bool is_call =
        body.form == body_kind::call || (is_reply && requests.contains({body.destination, body.in_reply_to}));
    if (is_call && is_reply)
      name_answer(body, requests);
    else if (is_call)
      name_call(body, requests);
    if (is_call || (body.form != body_kind::stored_value && name_message_of_hanse(body))) work.insert(body.text.get());
  }
  for (const auto& body : std::exchange(kept_, {}))
    if (body.form == body_kind::stored_value) *body.text = named_value(body.arguments, {}, known_);
  for (auto& m : history.moments) {
    if (work.contains(m.named.get()) || m.protocol == sim::workload_protocol().name) m.is_own = false;
    if (!m.named || m.named->empty()) m.text = known_.with_names(m.text);
    m.explanation = known_.with_names(m.explanation);
  }
  kept_bytes_ = 0;
  for (const auto& [node, engine] : stores_) {
    const auto& name = engine_names_[engine];
    history.stores[{node, to_string(engine)}].engine = name.empty() ? to_short_string(engine) : name;
  }
}

} // namespace hanse::app
