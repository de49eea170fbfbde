// See internal/quorum_run.hpp.
#include "hanse/actors/committees/internal/quorum_run.hpp"

#include "hanse/actors/base/internal/sinks.hpp"
#include "hanse/actors/base/internal/turn_scope.hpp"
#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/actors/engine/signed_bodies.hpp"
#include "hanse/actors/node.hpp"

namespace hanse::internal {
namespace {

constexpr std::uint32_t quorum_pause_min_ms = 50, quorum_pause_max_ms = 1000; ///< it doubles with each refusal

/// Whether the member has not run the handler, and may take the request later.
bool is_worth_repeating(const fault_body& fault) {
  return outcome_of(fault) == request_outcome::unhandled && fault.code != errc::cancelled &&
         (may_pass(fault.code) || fault.code == errc::engine_down || fault.code == errc::rate_limited);
}

} // namespace

quorum_run::quorum_run(const node_core& core, caf::scheduled_actor& actor, quorum_request request, reader read,
                       ending end)
    : services_(core.services), router_(core.router), actor_(actor), request_(std::move(request)),
      read_(std::move(read)), end_(std::move(end)), tally_(request_.group),
      pauses_ms_(request_.group.members().size(), quorum_pause_min_ms) {}

std::shared_ptr<quorum_run> quorum_run::start(const node_core& core, const caf::strong_actor_ptr& actor,
                                              quorum_request request, reader read, ending end) {
  auto run = std::make_shared<quorum_run>(core, dynamic_cast<caf::scheduled_actor&>(*actor->get()), std::move(request),
                                          std::move(read), std::move(end));
  run_when_committed([actor, run] { run_in(actor, with_present_cause([run] { run->begin(); })); });
  return run;
}

void quorum_run::begin() {
  if (request_.group.members().empty())
    return finish(error{errc::not_found, "the group has no members here; make it with signer_group::of or from"});
  if (request_.arguments.size() > body_size_max)
    return finish(error{errc::too_long, "a request to a quorum has at most " + std::to_string(body_size_max) +
                                            " bytes; ask about a hash"});
  deadline_ms_ = services_->now_ms() + request_.timeout_ms;
  deadline_timer_ = actor_.run_delayed(std::chrono::milliseconds{request_.timeout_ms},
                                       [run = shared_from_this()] { auto{run}->finish(run->tally_.at_deadline()); });
  sink_ = make_sink(actor_.home_system(), [actor = actor_.address(), weak = weak_from_this(),
                                           source = request_.source](caf::message& content) {
    const auto alive = caf::actor_cast<caf::strong_actor_ptr>(actor);
    if (!alive || weak.expired() || !content.match_elements<std::vector<answer>>()) return;
    for (const auto& a : content.get_as<std::vector<answer>>(0)) {
      const cause_scope answered{engine_watcher::current ? engine_watcher::current->outcome_of(source, a.id) : 0};
      run_in(alive, [weak, a] {
        if (const auto run = weak.lock()) run->take(a);
      });
    }
  });
  std::vector<post> posts;
  for (std::size_t place = 0; place < pauses_ms_.size(); ++place) posts.push_back(request_to(place));
  compat::anon_send(router_, std::move(posts));
}

post quorum_run::request_to(std::size_t place) const {
  const auto left_ms = deadline_ms_ - std::min(deadline_ms_ - 1, services_->now_ms());
  auto p = note_to(request_.source, request_.group.members()[place], request_.protocol, request_.arguments,
                   static_cast<std::uint32_t>(left_ms));
  p.message.kind = message_kind::ask;
  p.reliable = true;
  p.token = place + 1;
  p.reply_to = sink_;
  note_sending(p.message);
  return p;
}

void quorum_run::take(const answer& a) {
  const auto place = a.token - 1;
  const auto& member = request_.group.members().at(place);
  if (!end_) return;
  if (auto* watcher = engine_watcher::current; watcher && request_.is_of_program)
    watcher->gives_outcome(request_.source, a.id);
  if (!a.fault) return read_(*this, member, split_call(a.body.view()).arguments);
  if (services_->now_ms() >= deadline_ms_) return finish(tally_.at_deadline());
  const error why{a.fault->code, a.fault->detail};
  if (!is_worth_repeating(*a.fault)) return count(member, why);
  tally_.note_trouble(member, why);
  auto& pause_ms = pauses_ms_[place];
  actor_.run_delayed(std::chrono::milliseconds{pause_ms}, [weak = weak_from_this(), place] {
    if (const auto run = weak.lock(); run && run->end_)
      compat::anon_send(run->router_, std::vector{run->request_to(place)});
  });
  pause_ms = std::min(2 * pause_ms, quorum_pause_max_ms);
}

void quorum_run::count(const identity& member, const expected<digest>& answer) {
  if (auto verdict = tally_.count(member, answer)) finish(*std::move(verdict));
}

void quorum_run::finish(quorum_tally::verdict verdict) {
  deadline_timer_.dispose();
  if (const auto end = std::exchange(end_, {})) end(std::move(verdict));
}

void certify_in(const node_core& core, const caf::strong_actor_ptr& actor, quorum_request request,
                std::function<void(expected<evidence>)> end) {
  auto body = sign_request_head();
  append(body, request.arguments.view());
  const auto question = std::exchange(request.arguments, shared_bytes{std::move(body)});
  const auto votes = std::make_shared<std::map<identity, evidence>>();
  const auto read = [votes, question, protocol = request.protocol](quorum_run& run, const identity& member,
                                                                   byte_view results) {
    const auto vote = read_signed_answer(member, protocol, question.view(), results);
    if (vote) votes->emplace(member, *vote);
    run.count(member, vote ? expected<digest>{vote->hash()} : vote.error());
  };
  const auto combine = [votes, group = request.group, end = std::move(end)](const quorum_tally::verdict& members) {
    if (!members) return end(members.error());
    std::vector<evidence> parts;
    for (const auto& member : *members) parts.push_back(votes->at(member));
    end(evidence::combine(group, parts));
  };
  quorum_run::start(core, actor, std::move(request), read, combine);
}

} // namespace hanse::internal
