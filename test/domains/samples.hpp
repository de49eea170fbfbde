// Shared by the tests of domains: node adverts, and domains that are owned by one key or by a group.
#pragma once

#include "hanse/domains/config/domain_advert.hpp"

#include "protocols/samples.hpp"

#include <algorithm>

namespace hanse::test {

inline signed_node_advert node_advert_of(std::uint64_t number, std::uint64_t version = 1) {
  return sign(node_advert{id(number), version, {{"mem://n" + std::to_string(number), 1}}, {}, ""}, key(number));
}

inline introducer introducer_of(std::uint64_t number) {
  return make_introducer(node_advert_of(number));
}

/// A domain of key 1 with the nodes 11, 12 and 13 as introducers.
inline domain_config sample_config(std::uint64_t version = 1) {
  domain_config c;
  c.auth = auth_mechanism::none;
  c.domain = id(1);
  c.version = version;
  c.name = "Labör";
  c.stack.dissemination = {{"plumtree", 1, 2}, {{"active", "5"}, {"passive", "30"}}};
  c.introducers = {introducer_of(11), introducer_of(12), introducer_of(13)};
  return c;
}

/// The same with all optional fields set.
inline domain_config full_config() {
  auto c = sample_config(7);
  c.auth = auth_mechanism::psk;
  c.permissions.level_max = {0, 1, 2, 3, 4};
  c.join_level = 20;
  c.own_stacks = true;
  c.instances = {{"core", {}, {introducer_of(14)}}, {"edge", protocol_stack{}, {introducer_of(11), introducer_of(15)}}};
  return c;
}

inline composite_descriptor two_of_three() {
  return make_composite(2, {{id(1)}, {id(2)}, {id(3)}}).value();
}

/// The signature of `config` by these members of a group. `groups` has the descriptors.
inline message_signature signed_by(const domain_config& config, std::vector<composite_descriptor> groups,
                                   std::initializer_list<std::uint64_t> members) {
  composite_signature sig{std::move(groups), {}};
  std::ranges::sort(sig.descriptors, {}, [](const auto& d) { return identity_of(d); });
  for (const auto m : members) sig.members.push_back(sign_member(key(m), config.domain, hash_to_sign(config)));
  std::ranges::sort(sig.members, {}, &member_signature::signer);
  return {sig};
}

} // namespace hanse::test
