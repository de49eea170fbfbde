#include "hanse/protocols/wire/delegation.hpp"

#include "hanse/crypto/sha256.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

// An engine's advert also says which node hosts the engine. But it cannot replace a delegation, because an advert never
// expires. Each batch carries all its delegations, about 110 bytes each. Both nodes could cache them to save these
// bytes, but would then have to keep their caches synchronised.
//
// When an engine moves, its former node may still hold a valid delegation. A peer that knows of the move refuses the
// former node at once. Other peers refuse the former node when the delegation expires. The delegation expires a minute
// after the last message that it covers has expired. Clock differences between the nodes can add up to four minutes. No
// protocol can stop a former node that has kept the engine's private key.

namespace hanse {

namespace {

/// No envelope, list or batch begins like this, so the signature of a delegation is valid for nothing else.
constexpr std::string_view delegation_context = "hanse-delegation-v1";

digest delegation_hash(const identity& node, time_ms until_ms) {
  return sha256({as_byte_view(delegation_context), internal::encode_array(node, until_ms)});
}

} // namespace

delegation delegate(const key_pair& engine, const identity& node, time_ms until_ms) {
  return {engine.identity(), node, until_ms, sign_single(engine, delegation_hash(node, until_ms))};
}

delegation delegation_cache::issue(const key_pair& engine, const identity& node, time_ms expires_ms) {
  const auto known = latest_.find(engine.identity());
  if (known != latest_.end() && known->second.node == node && known->second.until_ms >= expires_ms)
    return known->second;
  ++misses_;
  const auto fresh = delegate(engine, node, expires_ms + delegation_margin_ms);
  keep(fresh);
  return fresh;
}

expected<unit> delegation_cache::verify(const delegation& d) {
  if (const auto known = latest_.find(d.engine); known != latest_.end() && known->second == d) return ok();
  ++misses_;
  if (const auto valid = hanse::verify(d.engine, delegation_hash(d.node, d.until_ms), {d.signature}); !valid)
    return error{valid.code(), "the delegation of " + to_short_string(d.engine)};
  keep(d);
  return ok();
}

void delegation_cache::keep(const delegation& d) {
  if (latest_.size() >= cached_delegations_max && !latest_.contains(d.engine)) latest_.clear();
  latest_.insert_or_assign(d.engine, d);
}

} // namespace hanse
