// Votes and the engine that casts and counts them, for the tests of signed values.
#pragma once

#include "hanse/actors/durable.hpp"
#include "hanse/actors/signed.hpp"

namespace ballots {

struct vote {
  static constexpr auto signed_as = "vote";
  std::uint64_t round = 0;
  std::string block;
};

template <class Inspector>
bool inspect(Inspector& f, vote& x) {
  return f.object(x).fields(f.field("round", x.round), f.field("block", x.block));
}

} // namespace ballots

CAF_BEGIN_TYPE_ID_BLOCK(ballots, caf::first_custom_type_id + 300)

CAF_ADD_TYPE_ID(ballots, (hanse::signed_value<ballots::vote>))
CAF_ADD_TYPE_ID(ballots, (hanse::certificate<ballots::vote>))
CAF_ADD_TYPE_ID(ballots, (hanse::sealed<ballots::vote>))
CAF_ADD_ATOM(ballots, ballots, cast_atom)
CAF_ADD_ATOM(ballots, ballots, decided_atom)
CAF_ADD_ATOM(ballots, ballots, hide_atom)
CAF_ADD_ATOM(ballots, ballots, poll_atom)
CAF_ADD_ATOM(ballots, ballots, think_atom)

CAF_END_TYPE_ID_BLOCK(ballots)

using voter_actor =
    caf::typed_actor<caf::result<hanse::signed_value<ballots::vote>>(ballots::cast_atom, std::string),
                     caf::result<void>(hanse::signed_value<ballots::vote>),
                     caf::result<hanse::certificate<ballots::vote>>(ballots::decided_atom),
                     caf::result<hanse::sealed<ballots::vote>>(ballots::hide_atom, std::string, hanse::identity),
                     caf::result<std::string>(hanse::sealed<ballots::vote>),
                     caf::result<std::string>(ballots::think_atom, std::string),
                     caf::result<void>(ballots::poll_atom, std::string)>;
HANSE_PROTOCOL(voter_actor, "voter/1.0")

namespace ballots {

/// Answers `think` with the subject and its own opinion.
struct voter {
  voter(voter_actor::pointer self, hanse::durable_context context, hanse::signer_group replicas, std::string opinion)
      : self(self), context(std::move(context)), replicas(std::move(replicas)), opinion(std::move(opinion)) {}

  void on_vote(const hanse::signed_value<vote>& v) {
    const auto key = hanse::numbered_key("votes/", v->round);
    auto votes = context.store().get(key, hanse::collector<vote>{replicas, "chain 1"});
    if (const auto quorum = votes.add(v)) context.store().put("decided", *quorum);
    for (const auto& proof : votes.conflicts()) context.event("equivocation", {{"by", to_string(proof.signer())}});
    if (votes.accepts(v)) context.store().put(key, votes);
  }

  void poll(const std::string& subject) {
    context.certify<std::string, voter_actor>(self, replicas, think_atom_v, subject)
        .then([this](const auto& agreed) { context.event("agreed", {{"on", agreed->result}}); },
              [this](const hanse::error& why) { context.event("no_agreement", {{"why", to_string(why)}}); });
  }

  voter_actor::behavior_type make_behavior() {
    return {
        [this](cast_atom, const std::string& block) { return context.sign(vote{1, block}, "chain 1"); },
        [this](const hanse::signed_value<vote>& v) { on_vote(v); },
        [this](decided_atom) -> caf::result<hanse::certificate<vote>> {
          if (auto decided = context.store().get<hanse::certificate<vote>>("decided")) return *decided;
          return caf::make_error(caf::sec::no_such_key);
        },
        [this](hide_atom, const std::string& block, const hanse::identity& reader) {
          return context.seal(vote{1, block}, reader, "auction").value();
        },
        [this](const hanse::sealed<vote>& box) {
          const auto opened = context.open(box, "auction");
          return opened ? opened->block : std::string{to_string(opened.code())};
        },
        [this](think_atom, const std::string& subject) { return subject + " is " + opinion; },
        [this](poll_atom, const std::string& subject) { poll(subject); },
    };
  }

  voter_actor::pointer self;
  hanse::durable_context context;
  hanse::signer_group replicas;
  std::string opinion;
};

} // namespace ballots
