// See program_quorums.hpp.
#include "hanse/node/clients/program_quorums.hpp"

#include "hanse/actors/engine/signed_bodies.hpp"
#include "hanse/node/clients/client_lines.hpp"
#include "hanse/node/clients/program_calls.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::app {

void program_quorums::start(const caf::strong_actor_ptr& actor, const post& request, const quorum_of_program& wanted) {
  const auto id = request.token;
  const auto group = internal::decode_group(wanted.group);
  if (!group) return write_(answer_with(id, group.error()));
  if (open_.size() >= client_calls_max || !open_.try_emplace(id, open_quorum{.needs_equal = wanted.equal}).second)
    return write_(answer_with(id, error{errc::queue_full, "too many quorums are open, or one with this id"}));
  const auto& m = request.message;
  internal::quorum_request asked{m.source, *group, m.protocol, m.body, m.ttl_ms, true};
  if (wanted.certified)
    return operate::certify(host_, actor, std::move(asked), [this, id](const expected<evidence>& proof) {
      open_.erase(id);
      write_(answer_with(id, proof ? expected<bytes>{internal::encode_array(proof->wire())} : proof.error()));
    });
  const auto read = [this, id, judges = wanted.judges](internal::quorum_run& run, const identity& member,
                                                       byte_view body) {
    auto question = answer_with(id, open_.at(id).results[member] = to_bytes(body));
    if (question.error) return run.count(member, error{errc::bad_value, question.error->detail});
    if (!judges) return count(id, member, true);
    question.from = member;
    question.needs_verdict = true;
    write_(std::move(question));
  };
  open_.at(id).run =
      operate::start_quorum(host_, actor, std::move(asked), read, std::bind_front(&program_quorums::end, this, id));
}

void program_quorums::take(const verdict_of_program& verdict) {
  if (open_.contains(verdict.id) && open_.at(verdict.id).results.contains(verdict.from))
    count(verdict.id, verdict.from, verdict.accepts);
}

void program_quorums::count(std::uint64_t id, const identity& member, bool is_accepted) {
  const auto& open = open_.at(id);
  const auto run = open.run.lock();
  if (!is_accepted) return run->count(member, error{errc::constraint, "the engine has not accepted its answer"});
  run->count(member, open.needs_equal ? blake2b_256(open.results.at(member)) : digest{});
}

void program_quorums::end(std::uint64_t id, const expected<std::vector<identity>>& members) {
  const auto open = std::move(open_.extract(id).mapped());
  if (!members) return write_(answer_with(id, members.error()));
  msgpack_writer out;
  out.array(2 * members->size());
  for (const auto& member : *members) {
    out.blob(member.wire());
    out.raw(open.results.at(member));
  }
  write_(answer_with(id, std::move(out).take()));
}

answer_for_program program_quorums::answer_with(std::uint64_t id, const expected<bytes>& results) const {
  auto body = results ? body_for_program(*results, as_msgpack_) : results.error();
  if (!body) return {.id = id, .error = error_for_program(body.error())};
  return {.id = id, .results = *std::move(body)};
}

} // namespace hanse::app
