#include "hanse/domains/config/domain_protocols.hpp"

namespace hanse {

domain_protocols domain_protocols::builtin() {
  domain_protocols p;
  (void)p.membership.add({"blocklace", 1, 0}, make_blocklace_membership);
  p.dissemination = dissemination_registry::builtin();
  p.storage = storage_registry::builtin();
  return p;
}

expected<std::unique_ptr<membership_protocol>> domain_protocols::open(const protocol_stack& stack,
                                                                      const membership_setup& setup) const {
  HANSE_CHECK(dissemination.check(to_string(stack.dissemination.id), stack.dissemination.parameters));
  HANSE_CHECK(storage.check(stack.storage.id, stack.storage.parameters));
  HANSE_TRY(const auto members, membership.find(stack.membership.id));
  return (*members.factory)(setup, stack.membership.parameters);
}

} // namespace hanse
