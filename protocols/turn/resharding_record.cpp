// See internal/resharding_record.hpp.
#include "hanse/protocols/turn/internal/resharding_record.hpp"

#include "hanse/crypto/encryption/mac.hpp"
#include "hanse/protocols/routing/engine_access.hpp"

namespace hanse::internal {
namespace {

constexpr std::string_view resharding_tag = "hanse.resharding";
constexpr std::size_t place_of_tag = 1, place_of_change = 2, place_of_owners = 3;

bool has_resharding_tag(const engine_advert& advert) {
  return advert.protocols.size() > place_of_owners && advert.protocols[place_of_tag].name == resharding_tag;
}

} // namespace

key_pair key_of_resharding_record(const key_pair& engine) {
  const auto secret = engine.with_seed([](auto seed) { return mac_key::derive("hanse-resharding-record-v1", seed); });
  return key_pair::from_seed(mac(secret, {}));
}

signed_engine_advert sign_resharding_record(const resharding_record& record, const key_pair& engine) {
  const auto key = key_of_resharding_record(engine);
  engine_advert advert{key.identity(),
                       record.node,
                       record.version,
                       {hidden_protocol(), {std::string{resharding_tag}}, {to_hex(record.change.view())}},
                       to_string(engine.identity())};
  for (const auto& owner : record.owners) advert.protocols.push_back({to_string(owner)});
  while (check(advert).code() == errc::too_long) advert.protocols.pop_back();
  return sign(advert, key);
}

identity engine_of_resharding_record(const engine_advert& advert) {
  if (!has_resharding_tag(advert)) return {};
  const auto engine = identity::parse(advert.name);
  return engine ? *engine : identity{};
}

expected<resharding_record> read_resharding_record(const engine_advert& advert) {
  if (!has_resharding_tag(advert)) return errc::bad_value;
  resharding_record record{advert.version, advert.node};
  HANSE_TRY(const auto change, from_hex(advert.protocols[place_of_change].name));
  if (change.size() != digest::size_bytes) return errc::bad_value;
  std::ranges::copy(change, record.change.bytes.begin());
  for (const auto& owner : std::span{advert.protocols}.subspan(place_of_owners)) {
    HANSE_TRY(record.owners.emplace_back(), identity::parse(owner.name));
  }
  return record;
}

} // namespace hanse::internal
