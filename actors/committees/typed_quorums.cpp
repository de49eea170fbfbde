// Requests to quorums whose arguments are values of C++. ../engine/signed_bodies.hpp declares them.
#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/committees/internal/quorum_run.hpp"
#include "hanse/actors/engine/signed_bodies.hpp"
#include "hanse/actors/node.hpp"

namespace hanse::internal {
namespace {

expected<quorum_request> request_of(const group_question& asked) {
  HANSE_TRY(auto protocol, asked.protocol ? *asked.protocol : parse_protocol_id(asked.interface.protocol));
  HANSE_TRY(auto arguments, question_of(asked.content, asked.interface.handlers));
  const auto timeout_ms = std::clamp<std::int64_t>(asked.timeout / std::chrono::milliseconds{1}, 1, ttl_max_ms);
  return quorum_request{asked.source, asked.group, std::move(protocol), shared_bytes{std::move(arguments)},
                        static_cast<std::uint32_t>(timeout_ms)};
}

} // namespace

expected<evidence> certify(const node_core& core, const group_question& question) {
  HANSE_CHECK(check_may_wait());
  HANSE_TRY(auto request, request_of(question));
  const auto promise = std::make_shared<std::promise<expected<evidence>>>();
  auto result = promise->get_future();
  const auto waiter =
      core.system.spawn<caf::hidden>([] { return caf::behavior{[](bool) {}}; }); // it ends with this handle
  certify_in(core, caf::actor_cast<caf::strong_actor_ptr>(waiter), std::move(request),
             [promise](expected<evidence> done) { promise->set_value(std::move(done)); });
  const auto is_done = [&result] { return result.wait_for(std::chrono::seconds{0}) == std::future_status::ready; };
  if (core.services->run_actors(is_done) && !is_done())
    return error{errc::timed_out, "a simulated node cannot wait for other nodes; call certify of an engine_context"};
  return result.get();
}

void certify_in(const node_core& core, const group_question& question, const caf::strong_actor_ptr& self,
                std::function<expected<unit>(const expected<evidence>&)> then) {
  const auto end = [log = core.services, then = std::move(then)](const expected<evidence>& done) {
    if (const auto taken = then(done); !taken)
      log->log(log_level::warning, "operation_failed", {{"reason", to_string(taken.error())}});
  };
  auto request = request_of(question);
  if (!request) return run_in(self, [end, why = request.error()] { end(why); });
  certify_in(core, self, *std::move(request), end);
}

void ask_quorum(const node_core& core, const group_question& question, bool needs_equal,
                std::function<expected<unit>(const identity& member, byte_view results)> take,
                std::function<void(const expected<std::vector<identity>>&)> end) {
  auto request = request_of(question);
  if (!request) return end(request.error());
  const auto read = [needs_equal, take = std::move(take)](quorum_run& run, const identity& member, byte_view results) {
    const auto taken = [&]() -> expected<unit> {
      try {
        const without_handles scope;
        return take(member, results);
      } catch (const std::exception& e) { // or else one faulty member could end the engine
        return error{errc::constraint, std::string{"the predicate has thrown at its answer: "} + e.what()};
      }
    }();
    run.count(member, taken ? expected<digest>{needs_equal ? blake2b_256(results) : digest{}} : taken.error());
  };
  quorum_run::start(core, caf::strong_actor_ptr{running_engine("a quorum").ctrl()}, *std::move(request), read,
                    std::move(end));
}

} // namespace hanse::internal
