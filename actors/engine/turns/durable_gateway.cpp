// See durable_gateway.hpp.
#include "hanse/actors/engine/turns/durable_gateway.hpp"

#include "hanse/actors/turns/internal/durable_engines.hpp"
#include "hanse/protocols/turn/internal/turn_machine.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

/// Lets answers and results wait for the commit.
class turn_replies final : public reply_channel {
public:
  explicit turn_replies(std::shared_ptr<durable_engine> durable) : durable_(std::move(durable)) {}

  void answer(post&& p, byte_view, compat::host_type*) override {
    if (!is_in_turn()) return durable_->send_between_turns(std::move(p));
    if (is_lost_with_turn(p)) send_doubt_if_undone(p);
    durable_->send(std::move(p));
  }

  void confirm(const stream_ref& message, errc result, compat::host_type*) override {
    durable_->set_result(message, result);
  }

  void note_handled(open_request& r, const caf::message& content) override {
    // A stopping node waits for credits, so a request keeps them until its answer leaves.
    if (is_in_turn() && r.is_request() && !r.delivery) durable_->defer([credits = std::move(r.credits)] {});
    if (r.is_only_copy && content.match_elements<caf::error>() && content.get_as<caf::error>(0))
      refuse_stored_message(*durable_, r.message, to_hanse(content.get_as<caf::error>(0)));
  }

private:
  bool is_in_turn() const noexcept { return durable_.get() == durable_engine::current(); }

  /// Whether the caller would hear nothing if the open turn were undone. The machine answers the turn's own request,
  /// and all reliable ones when the engine restarts, which it does not after the turn of an object.
  bool is_lost_with_turn(const post& p) const {
    bool is_lost = false;
    static_cast<void>(with_machine(*durable_, [&](turn_machine& machine) -> expected<unit> {
      const auto* own = machine.message();
      if (own && own->id == p.message.in_reply_to && own->source == p.message.destination) return ok();
      HANSE_TRY(const auto* objects, machine.objects());
      is_lost = !p.reliable || objects->has_turn();
      return ok();
    }));
    return is_lost;
  }

  /// An undone turn drops its effects without running them.
  void send_doubt_if_undone(post answer) const {
    answer.message.kind = message_kind::fault;
    answer.message.body = shared_bytes{encode(lost_answer({errc::cancelled, "the turn that gave it was undone"}))};
    const auto unless_run = [weak = std::weak_ptr{durable_}](std::optional<post>* doubt) {
      if (const auto alive = weak.lock(); alive && *doubt) alive->send_between_turns(std::move(**doubt));
      delete doubt;
    };
    const std::shared_ptr<std::optional<post>> doubt{new std::optional{std::move(answer)}, unless_run};
    durable_->defer([doubt] { doubt->reset(); });
  }

  const std::shared_ptr<durable_engine> durable_;
};

} // namespace

durable_gateway::durable_gateway(caf::actor_config& config, const node_core& core, caf::strong_actor_ptr engine,
                                 std::span<const handler_types> handlers, const identity& id,
                                 const gateway_options& options)
    : engine_gateway(config, core, std::move(engine), handlers, id, options,
                     std::make_shared<turn_replies>(options.durable)),
      durable_(options.durable) {}

void durable_gateway::receive(std::vector<inbound>& messages, compat::host_type* host) {
  if (durable_engine::current() == durable_.get())
    engine_gateway::receive(messages, host);
  else
    queue_for_turns(std::move(messages), host);
}

void durable_gateway::close(compat::host_type*) {
  durable_->close();
}

/// A durable engine gets a large message whole, so that it waits and is tried again like any other. Pieces need no
/// turn.
void durable_gateway::queue_for_turns(std::vector<inbound> messages, compat::host_type* host) {
  std::vector<inbound> pieces;
  auto kept = messages.begin();
  for (auto& in : messages) {
    const bool may_be_large =
        in.message.protocol.name == actors_protocol().name || split_call(in.message.body.view()).arguments.empty();
    const auto call = read_call(in.count == 1 && may_be_large ? in.message.body.view() : byte_view{});
    if (call && call->header.kind == call_kind::call && call->header.transfer) join_pieces(in, call->header);
    if (call && call->header.kind == call_kind::piece && !in.delivery)
      pieces.push_back(std::move(in));
    else if (auto& place = *kept++; &place != &in)
      place = std::move(in);
  }
  messages.erase(kept, messages.end());
  if (!pieces.empty()) engine_gateway::receive(pieces, host);
  durable_->push(std::move(messages));
}

/// If the pieces are gone, the message stays as it is, and its turn refuses it.
void durable_gateway::join_pieces(inbound& in, call_header header) {
  auto large = context_->pieces.take(std::exchange(header.transfer, {}));
  if (!large) return;
  auto body = encode(header);
  append(body, large->arguments);
  in.message.body = shared_bytes{std::move(body)};
  in.credit = std::make_shared<credit>([room = std::move(large->room)](std::uint32_t) {});
}

verdict durable_gateway::admit_event(const identity& publisher, const identity& topic) {
  if (topic == engine_id) return {}; // it is no event
  const auto core = core_.lock();
  if (!core) return {verdict::kind::no, {errc::engine_down, "the node has stopped"}};
  return verdict_on_events(*core, *gate_, publisher);
}

/// Only a stored event can come before its subscription. The subscription of an earlier run has let that one in.
std::span<const handler_types> durable_gateway::handlers_for_events(const identity& topic) {
  const auto subscribed = durable_->event_handlers.find(topic);
  return subscribed != durable_->event_handlers.end() ? subscribed->second : engine_gateway::handlers_for_events(topic);
}

/// A refused message that its sender still has is the sender's matter. Any other must not get lost.
void durable_gateway::note_unreadable(const arrival& a, const error& why) {
  const bool is_event = !a.in.peer && a.in.message.destination != engine_id;
  const bool is_named_event = is_event && a.to.handlers && names_handler(a.to.handlers->list(), a.payload);
  if (is_named_event || why.code != errc::permission_denied || a.in.was_kept)
    durable_->set_unreadable(why, is_named_event);
}

} // namespace hanse::internal
