#include "hanse/lab/simulation/engine_watch.hpp"

#include "hanse/actors/engine/bodies/type_names.hpp"
#include "hanse/actors/engine/handles/anonymous_calls.hpp"
#include "hanse/lab/record/body_summary.hpp"
#include "hanse/lab/simulation/picture_recorder.hpp"
#include "hanse/node/engines/interfaces.hpp"

#include <algorithm>

namespace hanse::app {
namespace {

std::string first_type_of(const handler_types& handler) {
  return std::string{handler.arguments.empty() ? "()" : internal::short_name(compat::type_name(handler.arguments[0]))};
}

} // namespace

engine_watch::engine_watch(run_journal& journal, std::map<identity, std::string> nodes, picture_recorder* picture)
    : journal_(journal), picture_(picture), nodes_(std::move(nodes)) {
  if (picture_)
    for (const auto& [id, name] : nodes_) picture_->add_identity(id, name);
  current = this;
}

engine_watch::~engine_watch() {
  current = nullptr;
}

void engine_watch::is_listed(const internal::local_engine_info& engine) {
  if (picture_ && engine.who.id && nodes_.contains(engine.who.node)) {
    picture_->add_identity(engine.who.id, nodes_.at(engine.who.node));
    picture_->add_handlers(engine.who.id, engine.handlers);
  }
  // A scenario with a schedule gives each node an echo engine, which nobody may need.
  if (!engine.is_engine() || engine.handlers.data() == hanse::handlers_of<engines::echo_actor>().data()) return;
  for (const auto& handler : engine.handlers) note_once("handler", engine.who.node, handler);
}

void engine_watch::handles(caf::scheduled_actor& actor, const caf::mailbox_element& message) {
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
  auto named = picture_ && body ? picture_->name_later(engine.who.id, *handler, *body, way) : nullptr;
  journal_.add(trace_moment{.at_us = journal_.now_us(),
                            .what = "local",
                            .node = nodes_.at(engine.who.node),
                            .text = text + way,
                            .label = first_type_of(*handler),
                            .named = std::move(named)});
}

void engine_watch::note_once(const char* what, const identity& node, const handler_types& handler) {
  if (const auto name = nodes_.find(node); name != nodes_.end() && noted_.emplace(what, node, &handler).second)
    journal_.add(
        trace_moment{.at_us = journal_.now_us(), .what = what, .node = name->second, .label = first_type_of(handler)});
}

} // namespace hanse::app
