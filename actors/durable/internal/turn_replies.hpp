// The reply channel of a durable engine, which lets answers and results wait for the commit.
#pragma once

#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/actors/durable/internal/durable_engine.hpp"
#include "hanse/actors/port/reply_channel.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {

class turn_replies final : public reply_channel {
public:
  explicit turn_replies(std::shared_ptr<durable_engine> durable) : durable_(std::move(durable)) {}

  void answer(post&& p, byte_view, compat::host_type*) override {
    note_sending(p.message);
    if (!is_in_turn()) return durable_->machine()->send_between_turns(std::move(p));
    if (is_lost_with_turn(p)) send_doubt_if_undone(p);
    durable_->machine()->send(std::move(p));
  }

  void note_large_answer(const envelope& request) override { durable_->machine()->note_large_answer(request); }

  void confirm(const stream_ref& message, errc result, compat::host_type*) override {
    durable_->machine()->set_result(message, result);
  }

  void note_handled(open_request& r, const caf::message& content) override {
    // A stopping node waits for credits, so a request keeps them until its answer leaves.
    if (is_in_turn() && r.is_request() && !r.delivery) durable_->machine()->defer([credits = std::move(r.credits)] {});
    if (r.is_only_copy && content.match_elements<caf::error>() && content.get_as<caf::error>(0))
      durable_->machine()->set_refused(r.message, to_hanse(content.get_as<caf::error>(0)));
  }

private:
  bool is_in_turn() const noexcept { return durable_.get() == current_turn(); }

  /// Whether the caller would hear nothing if the open turn were undone. The machine answers the turn's own request,
  /// and all reliable ones when the engine restarts, which it does not after the turn of an object.
  bool is_lost_with_turn(const post& p) const {
    const auto machine = durable_->machine();
    const auto* own = machine->message();
    if (own && own->id == p.message.in_reply_to && own->source == p.message.destination) return false;
    return machine->objects() && (!p.reliable || machine->is_turn_of_object());
  }

  /// An undone turn drops its effects without running them.
  void send_doubt_if_undone(post answer) const {
    answer.message.kind = message_kind::fault;
    answer.message.body = shared_bytes{encode(lost_answer({errc::cancelled, "the turn that gave it was undone"}))};
    const auto unless_run = [weak = std::weak_ptr{durable_}](std::optional<post>* doubt) {
      if (const auto alive = weak.lock(); alive && *doubt) alive->machine()->send_between_turns(std::move(**doubt));
      delete doubt;
    };
    const std::shared_ptr<std::optional<post>> doubt{new std::optional{std::move(answer)}, unless_run};
    durable_->machine()->defer([doubt] { doubt->reset(); });
  }

  const std::shared_ptr<durable_engine> durable_;
};

} // namespace hanse::internal
