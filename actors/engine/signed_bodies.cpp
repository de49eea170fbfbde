#include "hanse/actors/engine/signed_bodies.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/committees/internal/quorum_run.hpp"
#include "hanse/actors/engine/bodies/handle_scope.hpp"
#include "hanse/actors/node.hpp"

namespace hanse::internal {
namespace {

statement answer_statement(const protocol_id& protocol, byte_view question, byte_view results) {
  msgpack_reader in{results, message_size_max};
  msgpack_writer value;
  value.array(1 + in.array(codec_tokens_max));
  value.blob(question);
  value.raw(in.rest());
  return {std::string{answer_type}, to_string(protocol), std::move(value).take()};
}

expected<quorum_request> request_of(const group_question& asked) {
  HANSE_TRY(auto protocol, asked.protocol ? *asked.protocol : parse_protocol_id(asked.interface.protocol));
  HANSE_TRY(auto arguments, question_of(asked.content, asked.interface.handlers));
  const auto timeout_ms = std::clamp<std::int64_t>(asked.timeout / std::chrono::milliseconds{1}, 1, ttl_max_ms);
  return quorum_request{asked.source, asked.group, std::move(protocol), shared_bytes{std::move(arguments)},
                        static_cast<std::uint32_t>(timeout_ms)};
}

} // namespace

without_handles::without_handles() noexcept : before_(std::exchange(handle_scope::now, nullptr)) {}

without_handles::~without_handles() {
  handle_scope::now = before_;
}

bytes body_of_value(byte_view value) {
  msgpack_writer out;
  out.array(1);
  out.raw(value);
  return std::move(out).take();
}

expected<bytes> value_of_body(expected<bytes> body) {
  if (body) body->erase(body->begin());
  return body;
}

bytes encode_group(const signer_group& group) {
  msgpack_writer out;
  group.write(out);
  return std::move(out).take();
}

expected<signer_group> decode_group(byte_view wire) {
  msgpack_reader in{wire};
  auto group = signer_group::read(in);
  HANSE_CHECK(in.finish());
  return group;
}

expected<bytes> question_of(const caf::message& content, std::span<const handler_types> handlers) {
  const without_handles scope;
  return for_handler(hanse::encode_message(content), content.types(), handlers);
}

/// Only a node of release 0.10 asks unreliably, and it needs the whole signed value.
expected<bytes> sign_answer(const key_pair& key, const envelope& request, byte_view question, byte_view results) {
  HANSE_TRY(const auto proof, evidence::sign(key, answer_statement(request.protocol, question, results)));
  msgpack_writer body;
  body.array(request.stream ? 2 : 1);
  body.blob(request.stream ? results : byte_view{proof.wire()});
  if (request.stream) body.blob(proof.signatures().front().signature);
  return std::move(body).take();
}

expected<evidence> read_signed_answer(const identity& member, const protocol_id& protocol, byte_view question,
                                      byte_view body) {
  msgpack_reader in{body};
  const bool is_whole = in.array(2) == 1; // from a node of release 0.10
  const auto first = in.blob(body_size_max);
  member_signature signature{member};
  if (!is_whole) std::ranges::copy(in.blob_exactly(signature.signature.size()), signature.signature.begin());
  HANSE_CHECK(in.finish());
  if (!is_whole) return evidence::verify(answer_statement(protocol, question, first), signature);
  HANSE_TRY(auto vote, evidence::decode(first, answer_type));
  msgpack_reader value{vote.said().value};
  value.array(codec_tokens_max);
  if (vote.signer() != member || vote.said().context != to_string(protocol) ||
      !equal(value.blob(body_size_max), question))
    return error{errc::bad_signature, "it has not signed an answer to this request"};
  return vote;
}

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
    const auto taken = [&] {
      const without_handles scope;
      return take(member, results);
    }();
    run.count(member, taken ? expected<digest>{needs_equal ? blake2b_256(results) : digest{}} : taken.error());
  };
  quorum_run::start(core, caf::strong_actor_ptr{running_engine("a quorum").ctrl()}, *std::move(request), read,
                    std::move(end));
}

} // namespace hanse::internal
