#include "hanse/actors/engine/signed_bodies.hpp"

#include "hanse/actors/base/internal/ask.hpp"
#include "hanse/actors/base/internal/turn_scope.hpp"
#include "hanse/actors/engine/bodies/handle_scope.hpp"

namespace hanse::internal {
namespace {

/// The answers of a group's members to one question.
class answer_tally {
public:
  answer_tally(signer_group group, std::string context, bytes question, std::function<void(expected<evidence>)> tell)
      : group_(std::move(group)), context_(std::move(context)), question_(std::move(question)), tell_(std::move(tell)),
        silent_(group_.members().begin(), group_.members().end()) {}
  ~answer_tally() { finish(error{errc::cancelled, "the node has stopped"}); }
  answer_tally(const answer_tally&) = delete;
  answer_tally& operator=(const answer_tally&) = delete;

  /// The token of an answer is the place of its member in the group, from 1.
  void take(const answer& a) {
    const auto& member = group_.members().at(a.token - 1);
    if (is_done() || silent_.erase(member) == 0) return;
    if (auto vote = read(a, member)) {
      auto& same = votes_[vote->hash()];
      same.push_back(*std::move(vote));
      if (auto made = evidence::combine(group_, same)) return finish(std::move(made));
    } else {
      last_failure_ = "; " + to_short_string(member) + ": " + to_string(vote.error());
    }
    if (may_agree()) return;
    std::size_t most = 0;
    for (const auto& [hash, same] : votes_) most = std::max(most, same.size());
    finish(error{errc::threshold_not_met, "too few members can still agree: " + std::to_string(most) + " of " +
                                              std::to_string(group_.members().size()) + " signed the same answer, of " +
                                              std::to_string(votes_.size()) + " different ones" + last_failure_});
  }

  bool is_done() const noexcept { return !tell_; }

private:
  expected<evidence> read(const answer& a, const identity& member) const {
    if (a.fault) return error{a.fault->code, a.fault->detail};
    msgpack_reader body{a.body.view()};
    body.array_exactly(1);
    const auto wire = body.blob(body_size_max);
    HANSE_CHECK(body.finish());
    HANSE_TRY(auto vote, evidence::decode(wire, answer_type));
    msgpack_reader value{vote.said().value};
    value.array(codec_tokens_max);
    if (vote.signer() != member || vote.said().context != context_ || !equal(value.blob(body_size_max), question_))
      return error{errc::bad_signature, "it has not signed an answer to this request"};
    return vote;
  }

  /// Whether the members that have not answered could complete a certificate.
  bool may_agree() const {
    const auto is_reached_with = [this](const std::vector<evidence>& same) {
      std::vector<identity> signers{silent_.begin(), silent_.end()};
      for (const auto& vote : same) signers.push_back(vote.signer());
      std::ranges::sort(signers);
      return group_.is_reached_by(signers);
    };
    return is_reached_with({}) || std::ranges::any_of(votes_, [&](auto& v) { return is_reached_with(v.second); });
  }

  void finish(expected<evidence> result) {
    if (const auto tell = std::exchange(tell_, {})) tell(std::move(result));
  }

  signer_group group_;
  std::string context_;
  bytes question_;
  std::function<void(expected<evidence>)> tell_; ///< empty once it was called
  std::set<identity> silent_;
  std::map<digest, std::vector<evidence>> votes_;
  std::string last_failure_;
};

/// Calls `tell` once, unless it returns an error.
expected<unit> ask_for_signatures(const node_core& core, const group_question& asked,
                                  std::function<void(expected<evidence>)> tell) {
  if (asked.group.members().empty())
    return error{errc::not_found, "the group has no members here; make it with signer_group::of or from"};
  HANSE_TRY(const auto protocol, parse_protocol_id(asked.interface.protocol));
  HANSE_TRY(auto question, question_of(asked.content, asked.interface.handlers));
  auto request = sign_request_head();
  append(request, question);
  if (request.size() > body_size_max)
    return error{errc::too_long, "a request and its signed answer have at most " + std::to_string(body_size_max) +
                                     " bytes together; ask about a hash"};
  const shared_bytes body{std::move(request)};
  const auto tally =
      std::make_shared<answer_tally>(asked.group, to_string(protocol), std::move(question), std::move(tell));
  const auto sink =
      caf::actor_cast<caf::strong_actor_ptr>(core.system.spawn([tally](caf::event_based_actor* self) -> caf::behavior {
        return {[tally, self](const std::vector<answer>& answers) {
          for (const auto& a : answers) tally->take(a);
          if (tally->is_done()) self->quit();
        }};
      }));
  std::vector<post> posts;
  for (const auto& member : asked.group.members()) {
    auto& p = posts.emplace_back(note_to(asked.source, member, protocol, body));
    p.message.kind = message_kind::ask;
    p.token = posts.size();
    p.reply_to = sink;
  }
  compat::anon_send(core.router, std::move(posts));
  return ok();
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

expected<bytes> sign_answer(const key_pair& key, const protocol_id& protocol, byte_view question, byte_view results) {
  msgpack_reader in{results, message_size_max};
  msgpack_writer value;
  value.array(1 + in.array(codec_tokens_max));
  value.blob(question);
  value.raw(in.rest());
  HANSE_TRY(const auto proof,
            evidence::sign(key, {std::string{answer_type}, to_string(protocol), std::move(value).take()}));
  msgpack_writer body;
  body.array(1);
  body.blob(proof.wire());
  return std::move(body).take();
}

expected<evidence> certify(const node_core& core, const group_question& question) {
  HANSE_CHECK(check_may_wait());
  const auto promise = std::make_shared<std::promise<expected<evidence>>>();
  auto result = promise->get_future();
  const auto tell = [promise](expected<evidence> done) { promise->set_value(std::move(done)); };
  HANSE_CHECK(ask_for_signatures(core, question, tell));
  const auto is_done = [&result] { return result.wait_for(std::chrono::seconds{0}) == std::future_status::ready; };
  if (core.services->run_actors(is_done) && !is_done())
    return error{errc::timed_out, "a simulated node cannot wait for other nodes; call certify of an engine_context"};
  return result.get();
}

void certify_in(const std::shared_ptr<node_core>& core, group_question question, caf::strong_actor_ptr self,
                std::function<expected<unit>(const expected<evidence>&)> then) {
  auto tell = [log = core->services, self = std::move(self), then = std::move(then)](expected<evidence> done) {
    run_in(self, [log, then, done = std::move(done)] {
      if (const auto taken = then(done); !taken)
        log->log(log_level::warning, "operation_failed", {{"reason", to_string(taken.error())}});
    });
  };
  auto begin = [weak = std::weak_ptr{core}, question = std::move(question), tell = std::move(tell)] {
    const auto alive = weak.lock();
    if (!alive) return;
    if (const auto asked = ask_for_signatures(*alive, question, tell); !asked) tell(asked.error());
  };
  run_when_committed(std::move(begin));
}

} // namespace hanse::internal
