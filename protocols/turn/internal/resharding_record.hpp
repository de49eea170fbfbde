// The evidence that an engine has taken part in a resharding (key_moves.hpp). The engine signs it when keys begin to
// move. Peers keep it, so a copy that is restored from an earlier backup learns what it has forgotten.
//
// The record travels as the advert of a hidden engine, because nodes of all releases store those and pass them on. It
// has a key of its own, which follows from the engine's. So the adverts of a restored copy do not replace the record,
// and nobody else can forge it.
//
//   name        the engine
//   version     rises with each resharding
//   protocols   hanse.hidden, hanse.resharding, the name of the change, and the owners
#pragma once

#include "hanse/protocols/routing/advert.hpp"

namespace hanse::internal {

struct resharding_record {
  std::uint64_t version = 0;
  identity node = {}; ///< where the engine ran when it signed
  digest change = {};
  std::vector<identity> owners = {}; ///< `rendezvous` picks the engine itself only for a key that has not moved
};

key_pair key_of_resharding_record(const key_pair& engine);

/// If the owners do not fit an advert, it leaves out the last ones.
signed_engine_advert sign_resharding_record(const resharding_record& record, const key_pair& engine);

/// Returns the engine of which the advert claims to be a record, or none. Only that engine can verify the claim.
identity engine_of_resharding_record(const engine_advert& advert);

/// Errors: `bad_value`, and those of identity::parse.
expected<resharding_record> read_resharding_record(const engine_advert& advert);

} // namespace hanse::internal
