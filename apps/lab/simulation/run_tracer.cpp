#include "hanse/lab/simulation/run_tracer.hpp"

#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/handles/anonymous_calls.hpp"
#include "hanse/actors/engine/handles/local_engines.hpp"
#include "hanse/lab/record/body_summary.hpp"
#include "hanse/lab/replicas/faulty_replicas.hpp"
#include "hanse/node/engines/interfaces.hpp"
#include "hanse/protocols/wire/call_header.hpp"
#include "hanse/text/json/body_text.hpp"
#include "hanse/text/text_table.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

std::string first_type_of(const handler_types& handler) {
  return std::string{handler.arguments.empty() ? "()" : internal::short_name(compat::type_name(handler.arguments[0]))};
}

} // namespace

run_tracer::run_tracer(run_journal& journal, sim::run_state& run, std::map<identity, std::string> nodes)
    : journal_(journal), run_(run), nodes_(std::move(nodes)) {
  if (!nodes_.empty()) current = this;
}

/// A search reads the bodies of Hanse's own protocols only if a domain is under test, because that takes time.
std::string run_tracer::words_of(const envelope& m) {
  constexpr std::size_t bodies_max = 32; // with more, large bodies take more memory
  if (m.protocol.name.starts_with("hanse.") && !run_.what.domain)
    return std::to_string(m.body.size()) + " bytes " + to_string(m.protocol);
  if (m.kind == message_kind::fault)
    if (const auto fault = decode_fault(m.body.view()))
      return "error " + printable(to_string(error{fault->code, fault->detail})) + " " + to_string(m.protocol);
  const auto arguments = arguments_of(split_call(m.body.view()).arguments);
  if (bodies_.size() == bodies_max) bodies_.clear();
  const auto [body, is_new] = bodies_.try_emplace(to_bytes(arguments));
  if (is_new) body->second = body_in_words(arguments);
  const auto* kind = m.kind == message_kind::reply ? "reply " : m.kind == message_kind::fault ? "error " : "";
  return kind + body->second + " " + to_string(m.protocol);
}

std::string run_tracer::key_of(const envelope& m) {
  const auto [source, is_new] = sources_.try_emplace(m.source);
  if (is_new) source->second = to_short_string(m.source);
  return source->second + std::to_string(m.id);
}

std::string run_tracer::name_of(std::string_view host) const {
  const auto found = run_.is_guest ? run_.hosts.end() : std::ranges::find(run_.hosts, host);
  return found == run_.hosts.end() ? std::string{host}
                                   : node_name(run_.what, static_cast<std::uint32_t>(found - run_.hosts.begin()));
}

void run_tracer::see(const test::sighting& s) {
  using kind = test::sighting::kind;
  constexpr std::array names{"sent", "received", "lost", "refused"};
  const auto& m = s.message;
  const auto fate = s.what == kind::lost ? "lost: " : s.what == kind::refused ? to_string(error{s.why}) + ": " : "";
  journal_.add(trace_moment{.at_us = journal_.now_us(),
                            .what = names[static_cast<std::size_t>(s.what)],
                            .node = name_of(s.node),
                            .text = s.what == kind::received ? "" : fate + words_of(m),
                            .peer = name_of(s.peer),
                            .key = key_of(m),
                            .is_own = m.protocol.name.starts_with("hanse."),
                            .label = run_.world.faulty().name_of_handler(m),
                            .protocol = m.protocol.name});
}

void run_tracer::is_listed(const caf::abstract_actor&, const internal::local_engine_info& engine) {
  // A scenario with a schedule gives each node an echo engine, which nobody may need.
  if (!engine.is_engine() || engine.handlers.data() == hanse::handlers_of<engines::echo_actor>().data()) return;
  for (const auto& handler : engine.handlers) note_once("handler", engine.who.node, handler);
}

void run_tracer::handles(caf::scheduled_actor& actor, const caf::mailbox_element& message) {
  const caf::strong_actor_ptr self{actor.ctrl()};
  const auto engine = internal::engine_info_of(self);
  const auto types = message.content().types();
  const auto handler = std::ranges::find_if(engine.handlers, [&](const auto& h) { return h.arguments == types; });
  if (handler == engine.handlers.end() || message.mid.is_response() || !nodes_.contains(engine.who.node)) return;
  note_once("handled", engine.who.node, *handler);
  const auto sender =
      message.sender ? internal::caller_of(message.sender, self) : internal::signer_of_anonymous_call(message.mid);
  if (sender.node != engine.who.node || sender.id == sender.node) return; // a link or a call has shown it
  const auto body = encode_message(message.content());
  const auto text = body ? body_in_words(*body) : first_type_of(*handler);
  const auto* way = sender.id == engine.who.id ? " to itself" : " within the node";
  journal_.add(trace_moment{.at_us = journal_.now_us(),
                            .what = "local",
                            .node = nodes_.at(engine.who.node),
                            .text = text + way,
                            .label = first_type_of(*handler)});
}

void run_tracer::note_once(const char* what, const identity& node, const handler_types& handler) {
  if (const auto name = nodes_.find(node); name != nodes_.end() && noted_.emplace(what, node, &handler).second)
    journal_.add(
        trace_moment{.at_us = journal_.now_us(), .what = what, .node = name->second, .label = first_type_of(handler)});
}

} // namespace hanse::app
