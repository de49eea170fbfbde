#include "hanse/lab/world/recorder/body_names.hpp"

#include "hanse/actors/engine/bodies/handler_lookup.hpp"
#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/signed_bodies.hpp"
#include "hanse/lab/picture/value_words.hpp"
#include "hanse/lab/world/internal/bodies.hpp"
#include "hanse/lab/world/recorder/carried_work.hpp"
#include "hanse/protocols/topics/topics.hpp"
#include "hanse/protocols/wire/call_header.hpp"

namespace hanse::test {
namespace {

constexpr std::size_t kept_bodies_size_max = 256 << 20; // bytes; beyond it, the earliest messages get no names
constexpr std::size_t large_body_size_min = 16 << 10; // bytes; such bodies go first, so that a file displaces no votes

/// Leaves out the name of a handler, which precedes arguments that fit several; see actors/engine/body.hpp.
byte_view arguments_of(byte_view body) {
  msgpack_reader in{body, body.size()};
  in.allow_arguments();
  const bool is_named =
      in.array(2) == 2 && in.peek() == token_kind::blob && as_text(in.blob(body.size())).starts_with("h:");
  return is_named && in.peek() == token_kind::array ? in.raw() : body;
}

/// Returns the first argument if it is a text.
std::string first_text_of(byte_view arguments) {
  msgpack_reader in{arguments, arguments.size()};
  return in.array(codec_tokens_max) > 0 ? std::string{in.text(arguments.size())} : "";
}

bool have_same_names(const field_names& a, const field_names& b) {
  return a.name == b.name && std::ranges::equal(a.parts, b.parts, have_same_names);
}

} // namespace

void body_names::add_handlers(const identity& engine, std::span<const handler_types> handlers) {
  handlers_[engine] = std::vector<handler_types>{handlers.begin(), handlers.end()};
}

void body_names::add_program_engine(const std::string& program, const identity& engine) {
  programs_[engine] = program;
}

void body_names::add_program_handler(const std::string& program, const std::string& handler, field_names arguments,
                                     field_names results) {
  arguments.parts.emplace(arguments.parts.begin()); // the handler's name comes first
  auto& kept = program_handlers_.try_emplace({program, handler}, program_handler{arguments, results}).first->second;
  // Two engines of a program may have handlers of one name. No names are better than those of the other engine.
  if (!have_same_names(kept.arguments, arguments)) kept.arguments = {};
  if (!have_same_names(kept.results, results)) kept.results = {};
}

sim::shared_text body_names::name_later(const envelope& m) {
  if (m.kind == message_kind::fault) return nullptr;
  const auto [encoded, arguments] = split_call(m.body.view());
  const auto header = encoded.empty() ? call_header{} : decode_call_header(encoded);
  if (!header || header->kind != call_kind::call || header->transfer) return nullptr;
  return name_later(m, header->handler, arguments);
}

sim::shared_text body_names::name_later(const envelope& m, std::uint64_t handler, byte_view arguments) {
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
               .handler = handler,
               .form = form});
}

sim::shared_text body_names::name_stored_value(bytes value) {
  auto text = std::make_shared<std::string>(named_value(value, {}, known));
  return keep({.text = std::move(text), .arguments = std::move(value), .form = body_kind::stored_value});
}

sim::shared_text body_names::keep(kept_body body) {
  sim::shared_text text = body.text;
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

body_names::called_handler body_names::handler_of(const kept_body& call) const {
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
  return {has_atom ? first : std::string{hanse::internal::short_name(type)}, field_names_of(decoded->content),
          decoded->handler, nullptr, has_atom};
}

void body_names::name_call(const kept_body& call, std::map<message_name, called_handler>& requests) {
  auto handler = handler_of(call);
  const auto inside =
      named_arguments(arguments_of(call.arguments), handler.is_name_sent ? 1 : 0, handler.arguments, known);
  *call.text = sim::one_line(handler.name) + '(' + inside + ')';
  handler.arguments = {};
  if (call.kind == message_kind::ask) requests[{call.source, call.id}] = std::move(handler);
}

void body_names::name_answer(const kept_body& answer, const std::map<message_name, called_handler>& requests) {
  const auto request = requests.find({answer.destination, answer.in_reply_to});
  const auto handler = request == requests.end() ? called_handler{} : request->second;
  auto names = handler.of_program ? handler.of_program->results : field_names{};
  if (handler.types)
    if (const auto results = decode_message(handler.types->results, answer.arguments)) names = field_names_of(*results);
  const auto inside = named_arguments(answer.arguments, 0, names, known);
  *answer.text = std::string{"reply"} + (handler.name.empty() ? "" : " to " + sim::one_line(handler.name)) +
                 (inside.empty() ? "" : ": " + inside);
}

bool body_names::name_message_of_hanse(const kept_body& message) {
  const auto work = message.form == body_kind::topics ? events_in_words(message.arguments, known)
                    : message.form == body_kind::workload
                        ? workload_in_words(arguments_of(message.arguments), message.kind == message_kind::reply)
                        : "";
  const auto* reply = message.kind == message_kind::reply ? "reply " : "";
  *message.text = work.empty() ? reply + named_value(message.arguments, {}, known) : work;
  return !work.empty();
}

/// Messages come first, because they teach the names in the signed values of stores.
std::set<const std::string*> body_names::complete() {
  const hanse::internal::without_handles scope;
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
    if (body.form == body_kind::stored_value) *body.text = named_value(body.arguments, {}, known);
  return work;
}

} // namespace hanse::test
