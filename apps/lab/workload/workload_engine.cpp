// The engine of a workload_host. It sends the messages of the schedule, takes its time with those that it gets, and
// sometimes fails.
#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/base/post_queue.hpp"
#include "hanse/actors/hanse.hpp"
#include "hanse/lab/workload/internal/workload_host.hpp"
#include "hanse/lab/world/internal/bodies.hpp"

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
  workload_engine(workload_actor::pointer self, engine_context context, workload_host* site)
      : self_(self), context_(std::move(context)), site_(*site) {}

  workload_actor::behavior_type make_behavior() {
    return {[this](const caf::byte_buffer& body) { return take(std::as_bytes(std::span{body})); },
            [this](std::uint64_t number, std::uint64_t size) { send(number, site_.message(number), size); },
            [this](const std::vector<answer>& answers) {
              for (const auto& a : answers) ended(a.token, a.fault ? a.fault->code : errc::none);
            }};
  }

private:
  static constexpr std::uint64_t handling_max_ms = 20;
  static constexpr std::uint64_t errors_permille = 30;
  static constexpr std::uint64_t request_every = 4; ///< one of so many reliable messages is a request
  static constexpr std::uint64_t framing_max = 64;  ///< bytes that the encoding adds to a body

  /// A request goes through a typed handle. Other messages are posted, because a handle does not confirm them singly.
  void send(std::uint64_t number, const message_info& m, std::uint64_t size) {
    auto* here = site_.running();
    if (!here) return;
    const auto& to = site_.engine_id_of(m.to);
    const auto body = body_of(number, std::min<std::uint64_t>(size, body_size_max - framing_max));
    site_.testify({testimony::kind::sent, m.to, number, fingerprint(body), m.reliable});
    if (m.reliable ? number % request_every == 0 : m.is_request) {
      const auto* first = reinterpret_cast<const compat::byte_type*>(body.data());
      const auto receiver = context_.remote<workload_actor>(to, {.reliable = m.reliable, .ttl_ms = m.ttl_ms});
      compat::request(self_, receiver, caf::infinite, caf::byte_buffer{first, first + body.size()})
          .then([this, number] { ended(number, errc::none); },
                [this, number](const caf::error& why) { ended(number, to_hanse(why).code); });
      return;
    }
    auto p = note_to(context_.self(), to, workload_protocol(), as_argument(body), m.ttl_ms);
    p.reliable = m.reliable;
    p.token = number;
    if (m.reliable) p.reply_to = caf::strong_actor_ptr{self_->ctrl()};
    here->core()->posts->add(std::move(p), nullptr);
  }

  caf::result<void> take(byte_view body) {
    const auto claimed = number_in(body);
    const auto from = site_.owner(caller(self_).id);
    const bool is_known = site_.testify({testimony::kind::delivered, from, claimed, fingerprint(body)});
    caf::typed_response_promise<void> promise;
    if (self_->current_message_id().is_request()) promise = self_->make_response_promise<void>();
    const std::chrono::milliseconds time{site_.random().below(handling_max_ms)};
    self_->run_delayed(time, [this, promise, number = is_known ? claimed : 0]() mutable {
      const bool has_failed = finish(number);
      if (!promise.pending()) return;
      has_failed ? promise.deliver(to_caf(error{work_error})) : promise.deliver();
    });
    return promise;
  }

  /// Completes the work on a message, and sometimes sends another one. Returns whether the engine has failed.
  bool finish(std::uint64_t number) {
    auto& random = site_.random();
    auto m = site_.message(number);
    const bool fails = !m.probe && random.below(1000) < errors_permille;
    if (random.below(1000) < m.reply_permille && site_.node_count() > 1 && !site_.has_healed()) {
      m.from = site_.index();
      m.to = static_cast<std::uint32_t>(random.below(site_.node_count() - 1));
      if (m.to >= m.from) ++m.to;
      m.reliable = true;
      m.is_planned = false;
      send(site_.number_reply(number, m), m, 8);
    }
    site_.testify({testimony::kind::handled, 0, number, static_cast<std::uint64_t>(fails ? work_error : errc::none)});
    return fails;
  }

  /// Tells the judge the outcome of a message. An unreliable request that has timed out or lost its link has none.
  void ended(std::uint64_t number, errc code) {
    const auto m = site_.message(number);
    if (!m.reliable && outcome_for(code) == outcome::failed_final) return;
    site_.testify({testimony::kind::ended, 0, number, static_cast<std::uint64_t>(code), m.probe});
  }

  workload_actor::pointer self_;
  engine_context context_;
  workload_host& site_;
};

expected<unit> workload_host::start_engine(node& n) {
  HANSE_TRY(const auto engine, (n.spawn_engine<workload_actor, workload_engine>({.key = engine_key()}, this)));
  engine_ = caf::actor_cast<caf::strong_actor_ptr>(engine.handle);
  return ok();
}

void workload_host::post(std::uint64_t number, std::uint64_t size) {
  compat::anon_send(caf::actor_cast<workload_actor>(engine_), number, size);
}

} // namespace hanse::sim
