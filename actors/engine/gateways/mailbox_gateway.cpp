// See mailbox_gateway.hpp.
#include "hanse/actors/engine/gateways/mailbox_gateway.hpp"

#include "hanse/actors/base/internal/turn_scope.hpp"
#include "hanse/actors/caf_private/internal/awaited_responses.hpp"
#include "hanse/protocols/unicast/internal/ordered_session.hpp"

namespace hanse::internal {
namespace {

/// While an engine keeps up, the gateway sets a marker only after so many bytes of one-way messages. Smaller: more
/// markers, and each costs as much as three messages. Larger: an engine that is stuck holds more memory.
constexpr std::size_t bytes_on_trust_max = 16 * 1024;

/// Belongs to an action in a mailbox. An actor that ends destroys the action without running it.
struct mailbox_marker {
  mailbox_marker(const caf::strong_actor_ptr& actor, std::function<void(bool)> done)
      : actor(actor.get()), done(std::move(done)) {}
  mailbox_marker(const mailbox_marker&) = delete;
  mailbox_marker& operator=(const mailbox_marker&) = delete;
  ~mailbox_marker() { done(is_reached && !(is_held && is_ending(actor.lock()))); }

  void reach() {
    is_reached = true;
    // A durable engine has a mailbox of its own, which takes nothing from other nodes during such a wait.
    is_held = current_turn() == nullptr && hold_action_while_awaiting(actor.lock());
  }

  caf::weak_actor_ptr actor;
  std::function<void(bool)> done;
  bool is_reached = false;
  bool is_held = false; ///< behind skipped messages
};

} // namespace

void after_mailbox(const caf::strong_actor_ptr& actor, std::function<void(bool is_handled)> done,
                   compat::host_type* host) {
  if (compat::is_blocking(actor)) return done(true);
  auto marker = std::make_shared<mailbox_marker>(actor, std::move(done));
  compat::deliver(actor, nullptr, caf::make_message_id(),
                  caf::make_message(caf::make_action([marker = std::move(marker)] { marker->reach(); })), host);
}

// --- calls ---

/// A durable sender repeats its messages after its restart, and a plain actor would handle them twice.
void mailbox_gateway::take_admitted(const arrival& a, compat::host_type* host) {
  if (const auto result = requests.screen(a.in, a.to.header->position))
    request_tracker::confirm(a.as_request(), *result, host);
  else
    engine_gateway::take_admitted(a, host);
}

/// A burst, or a call of call_form::one_way, needs no result of its handler. One marker behind it confirms it.
void mailbox_gateway::take_call(const arrival& a, compat::host_type* host) {
  const auto form = a.to.header->form;
  if (form == call_form::with_result || a.in.message.kind != message_kind::tell)
    return engine_gateway::take_call(a, host);
  const auto delivery = std::exchange(a.in.delivery, std::nullopt); // no single call is awaited
  const auto done = form == call_form::burst ? deliver_burst(a, host) : deliver(a, host);
  a.in.delivery = delivery;
  if (!done) return refuse(a, done.error(), host);
  if (delivery) answer_after_mailbox(a.to.receiver, a.as_request(), host);
}

/// Delivers the calls that can be read, and returns the first error.
expected<unit> mailbox_gateway::deliver_burst(const arrival& a, compat::host_type* host) {
  auto all = ok();
  msgpack_reader calls{a.payload};
  const auto most = a.replies->limit.counts_bursts ? a.id : calls_per_burst_max;
  for (std::size_t count = 0; count < most && calls.peek() == token_kind::blob; ++count)
    if (auto done = deliver({a.in, a.id, a.to, calls.blob(body_size_max), a.credits, a.replies}, host); !done && all)
      all = std::move(done);
  return all ? calls.finish() : all;
}

/// An action goes ahead of the request, and turns it into an empty action if it is late by then.
void mailbox_gateway::enqueue_unless_late(const caf::strong_actor_ptr& receiver, caf::mailbox_element_ptr request,
                                          compat::host_type* host) {
  if (compat::is_blocking(receiver)) return engine_gateway::enqueue_unless_late(receiver, std::move(request), host);
  const auto number = request->mid.request_id().integer_value();
  const auto queued = std::make_shared<std::atomic<caf::mailbox_element*>>(nullptr); // set once it is in the mailbox
  auto check = [gateway = caf::weak_actor_ptr{ctrl()}, number, queued] {
    const auto alive = gateway.lock();
    auto* next = queued->load();
    if (alive && !of(alive)->requests.begin(number, next != nullptr)) disarm(*next);
  };
  compat::deliver(receiver, nullptr, caf::make_message_id(), caf::make_message(caf::make_action(std::move(check))),
                  host);
  auto* element = request.get();
  if (receiver->get()->enqueue(std::move(request), host)) queued->store(element);
}

/// A request that stays open, such as a long poll, must leave the window of its stream; see callee_end.hpp.
void mailbox_gateway::note_enqueued(const arrival& a, compat::host_type* host) {
  const auto& receiver = a.to.receiver;
  if (a.in.room) after_mailbox(receiver, [room = std::move(a.in.room)](bool) {}, host);
  const auto number = requests.take_due_marker();
  if (number == 0) return;
  auto done = [gateway = caf::weak_actor_ptr{ctrl()}, number](bool is_reached) {
    if (const auto alive = gateway.lock(); alive && is_reached) of(alive)->requests.reach(number);
  };
  after_mailbox(receiver, std::move(done), host);
}

// --- credit ---

bool mailbox_gateway::may_trust(std::size_t size_bytes) {
  const bool keeps_up = !is_for_references() && requests.size() == 0;
  if (keeps_up && (bytes_on_trust_ += size_bytes) <= bytes_on_trust_max) return true;
  bytes_on_trust_ = 0;
  return false;
}

/// The messages that were delivered on trust get their marker now, so that they count.
std::size_t mailbox_gateway::count_unhandled() {
  const auto receiver = engine();
  if (bytes_on_trust_.exchange(0) > 0 && receiver) answer_after_mailbox(receiver, {{}, replies_}, nullptr);
  return requests.size();
}

// --- probes ---

caf::message mailbox_gateway::abilities(const call_header& probe) {
  const bool is_for_actor = probe.target || !is_for_references(); // and not for the node itself
  if (probe.handler == asks_for_session && is_for_actor && context_->channels->accepts_connections()) return {};
  const auto receiver = engine();
  return caf::make_message(!(receiver && compat::is_blocking(receiver))); // a blocking actor runs no marker
}

} // namespace hanse::internal
