// The topics of a node: the proofs that a publisher has signed two events for one place in its chain.
//
// A proof travels on channel 1 as [5, 1, proof]. Release 0.10 also sends the kinds 0 to 4 there, which need no answer.
#include "hanse/protocols/topics/internal/topics_state.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse {

namespace {

constexpr std::uint8_t fork_notice_kind = 5, fork_notice_version = 1;

} // namespace

void topics::report_fork(const identity& topic, const fork_proof& proof, topics_effects& out) {
  if (const auto i = impl_->instances_.find(topic); i != impl_->instances_.end())
    impl_->take_fork(*i->second, proof, out);
}

/// Precondition: the signatures in `proof` are verified.
void topics::impl::take_fork(instance& i, const fork_proof& proof, topics_effects& out) {
  const auto event = forked_event(proof);
  if (!event || event->topic != i.topic || !may_publish(i.topic, event->chain.publisher)) return;
  if (!i.live.note_fork(event->chain.publisher, proof)) return;
  out.emplace_back(topic_forked{i.topic, event->chain.publisher, proof});
  for (const auto& node : i.near) send_forks(i, node, out);
}

void topics::impl::send_forks(const instance& i, const identity& to, topics_effects& out) {
  for (const auto& [publisher, proof] : i.live.forks())
    wrap(to, i.topic, internal::topics_channel::forks,
         internal::encode_array(fork_notice_kind, fork_notice_version, encode(proof)), out);
}

expected<unit> topics::impl::receive_fork(instance& i, const identity& from, byte_view body, topics_effects& out) {
  msgpack_reader in{body};
  const auto fields = in.array(8);
  if (in.unsigned_integer() < fork_notice_kind && in.good()) return ok();
  if (fields != 3 || in.unsigned_integer() != fork_notice_version) in.fail(errc::bad_version);
  const auto wire = in.blob(2 * parcel_size_max);
  HANSE_CHECK(in.finish());
  const auto proof = decode_fork_proof(wire, verifier_);
  if (proof)
    take_fork(i, *proof, out);
  else
    out.emplace_back(peer_faulted{from, proof.error()});
  return ok();
}

} // namespace hanse
