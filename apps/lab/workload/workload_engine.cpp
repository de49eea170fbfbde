// The engine of a workload_node. It sends the messages of the schedule, takes its time with those that it gets, and
// sometimes fails.
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/lab/workload/internal/bodies.hpp"
#include "hanse/lab/workload/internal/workload_node.hpp"

#include <caf/typed_response_promise.hpp>

namespace hanse::sim {

using workload_actor = caf::typed_actor<caf::result<void>(caf::byte_buffer),             // from other engines
                                        caf::result<void>(std::uint64_t, std::uint64_t), // send this number and size
                                        caf::result<void>(std::vector<answer>)>;         // outcomes, from the router

} // namespace hanse::sim

HANSE_PROTOCOL(hanse::sim::workload_actor, "hanse.unicast.test/1.0")

namespace hanse::sim {

class workload_engine {
public:
  workload_engine(workload_actor::pointer self, engine_context context, workload_node* node)
      : self_(self), context_(std::move(context)), run_(node->run_), node_(*node), index_(node->index_) {}

  workload_actor::behavior_type make_behavior() {
    return {[this](const caf::byte_buffer& body) { return take(std::as_bytes(std::span{body})); },
            [this](std::uint64_t number, std::uint64_t size) { send(number, size); },
            [this](const std::vector<answer>& answers) {
              for (const auto& a : answers) ended(a.token, a.fault ? a.fault->code : errc::none);
            }};
  }

private:
  static constexpr std::uint64_t handling_max_ms = 20;
  static constexpr std::uint64_t errors_permille = 30;
  static constexpr errc error_code = errc::schema_mismatch; ///< what the engine returns when it fails
  static constexpr std::uint64_t request_every = 4;         ///< one of so many reliable messages is a request
  static constexpr std::uint64_t framing_max = 64;          ///< bytes that the encoding adds to a body

  /// A request goes through a typed handle. Other messages are posted, because a handle does not confirm them singly.
  void send(std::uint64_t number, std::uint64_t size) {
    if (!node_.node_) return; // a step is stopping the node
    auto& m = run_.messages[number];
    m.sent_ms = run_.now();
    const auto& to = run_.nodes[m.to]->engine_id();
    const auto body = body_of(number, std::min<std::uint64_t>(size, body_size_max - framing_max));
    run_.count("sent");
    run_.record(trace_kind::send, index_, number, m.to);
    run_.judge.sent(number, index_, m.to, m.reliable, fingerprint(body));
    if (m.reliable && run_.is_guest) ++node_.messages_open_;
    if (m.reliable && number % request_every == 0) {
      const auto* first = reinterpret_cast<const compat::byte_type*>(body.data());
      const auto receiver = context_.remote<workload_actor>(to, {.reliable = true, .ttl_ms = m.ttl_ms});
      compat::request(self_, receiver, caf::infinite, caf::byte_buffer{first, first + body.size()})
          .then([this, number] { ended(number, errc::none); },
                [this, number](const caf::error& why) { ended(number, to_hanse(why).code); });
      return;
    }
    auto p = note_to(context_.self(), to, workload_protocol(), as_argument(body), m.ttl_ms);
    p.reliable = m.reliable;
    p.token = number;
    if (m.reliable) p.reply_to = caf::strong_actor_ptr{self_->ctrl()};
    node_.node_->core()->posts->add(std::move(p), nullptr);
  }

  caf::result<void> take(byte_view body) {
    const auto claimed = number_in(body);
    const auto from = run_.owner(caller(self_).id);
    run_.count("delivered");
    run_.record(trace_kind::deliver, index_, claimed, from);
    const bool is_known = run_.judge.delivered(claimed, from, index_, fingerprint(body));
    if (is_known) run_.message_delays.push_back(run_.now() - run_.messages[claimed].sent_ms);
    if (is_known && run_.messages[claimed].is_planned) ++run_.planned_deliveries;
    caf::typed_response_promise<void> promise;
    if (self_->current_message_id().is_request()) promise = self_->make_response_promise<void>();
    const std::chrono::milliseconds time{node_.random_.below(handling_max_ms)};
    self_->run_delayed(time, [this, promise, number = is_known ? claimed : 0]() mutable {
      const bool has_failed = finish(number);
      if (!promise.pending()) return;
      has_failed ? promise.deliver(to_caf(error{error_code})) : promise.deliver();
    });
    return promise;
  }

  /// Completes the work on a message, and sometimes sends another one. Returns whether the engine has failed.
  bool finish(std::uint64_t number) {
    auto& random = node_.random_;
    auto m = run_.messages[number]; // [0] stands for unknown messages
    const bool fails = !m.probe && random.below(1000) < errors_permille;
    if (random.below(1000) < m.reply_permille && run_.nodes.size() > 1 && !run_.healed) {
      m.from = index_;
      m.to = static_cast<std::uint32_t>(random.below(run_.nodes.size() - 1));
      if (m.to >= index_) ++m.to;
      m.reliable = true;
      m.is_planned = false;
      send(run_.number(m), 8);
    }
    const auto code = static_cast<int>(fails ? error_code : errc::none);
    run_.record(trace_kind::handled, index_, number, static_cast<std::uint64_t>(code));
    if (number != 0) run_.judge.handled(number, code);
    return fails;
  }

  /// Tells the judge the outcome of a reliable message.
  void ended(std::uint64_t number, errc code) {
    const bool is_confirmed = code == errc::none, is_refused = code == errc::queue_full || code == errc::table_full;
    if (node_.messages_open_ > 0) --node_.messages_open_;
    const bool is_final = code != errc::in_doubt && code != error_code;
    run_.record(is_confirmed ? trace_kind::confirm : trace_kind::fail, index_, number,
                static_cast<std::uint64_t>(code));
    run_.count(is_confirmed ? "confirmed" : is_refused ? "refused" : "failed");
    if (code == errc::in_doubt) run_.count("in_doubt");
    const auto how = is_confirmed ? outcome::confirmed
                     : is_refused ? outcome::refused
                     : is_final   ? outcome::failed_final
                                  : outcome::failed;
    run_.judge.ended(number, how, code == error_code ? std::optional{static_cast<int>(code)} : std::nullopt);
    if (!run_.messages[number].probe) return;
    if (is_confirmed)
      --run_.probes_open;
    else
      run_.judge.violate(invariant::converges, "message #" + std::to_string(number) +
                                                   ", sent when all was well, failed: " + std::string{to_string(code)});
  }

  workload_actor::pointer self_;
  engine_context context_;
  run_state& run_;
  workload_node& node_;
  std::uint32_t index_;
};

expected<unit> workload_node::start_engine(node& n) {
  HANSE_TRY(const auto engine, (n.spawn_engine<workload_actor, workload_engine>({.key = engine_key_}, this)));
  engine_ = caf::actor_cast<caf::strong_actor_ptr>(engine.handle);
  return ok();
}

void workload_node::post(std::uint64_t number, std::uint64_t size) {
  compat::anon_send(caf::actor_cast<workload_actor>(engine_), number, size);
}

} // namespace hanse::sim
