#include "hanse/domains/config/domain_protocols.hpp"

// If `own_stacks` is true, instances may use different protocols:
//
// - Instances with different dissemination protocols still merge. But events pass between them only when nodes compare
//   what they have, which takes seconds.
// - Instances with different storage protocols exchange content through `blocks/1`, which their nodes run in addition
//   to their own protocol.

namespace hanse {

expected<time_ms> remove_silent_ms(const protocol_stack& stack) {
  constexpr std::uint32_t silence_min_s = 30; // the last attempts to reach a member need some time
  const auto given = stack.membership.parameters.find(remove_silent_parameter);
  if (given == stack.membership.parameters.end() || given->second == "0") return time_ms{0};
  time_ms seconds = 0;
  param_reader in{{*given}};
  in.number(remove_silent_parameter, silence_min_s, UINT32_MAX, seconds);
  HANSE_CHECK(in.finish());
  return 1000 * seconds;
}

domain_protocols domain_protocols::builtin() {
  domain_protocols p;
  (void)p.membership.add({"blocklace", 1, 0}, make_blocklace_membership);
  (void)p.membership.add({"blocklace", 2, 0}, make_blocklace_membership);
  p.dissemination = dissemination_registry::builtin();
  p.storage = storage_registry::builtin();
  return p;
}

expected<std::unique_ptr<membership_protocol>> domain_protocols::open(const protocol_stack& stack,
                                                                      const membership_setup& setup) const {
  HANSE_CHECK(dissemination.check(to_string(stack.dissemination.id), stack.dissemination.parameters));
  HANSE_CHECK(storage.check(stack.storage.id, stack.storage.parameters));
  HANSE_TRY(const auto members, membership.find(stack.membership.id));
  HANSE_CHECK(remove_silent_ms(stack));
  auto parameters = stack.membership.parameters;
  parameters.erase(remove_silent_parameter);
  if (const auto named = parameters.find(predecessor_parameter);
      named != parameters.end() && members.speaks.name == "blocklace" && members.speaks.major == 2) {
    if (!identity::parse(named->second))
      return error{errc::bad_config, "the parameter predecessor takes the identity of a domain"};
    parameters.erase(named);
  }
  return (*members.factory)(setup, parameters);
}

} // namespace hanse
