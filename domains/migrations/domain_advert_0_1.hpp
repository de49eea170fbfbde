// DomainAdverts of layout 1, which Hanse 0.1 signed. They lack the field `successor`. decode_domain_advert reads both
// layouts; these functions serve domain files that have signatures of 0.1.
#pragma once

#include "hanse/domains/config/domain_advert.hpp"

namespace hanse {

/// Whether a signed advert has layout 1. Verifies nothing.
bool is_advert_of_0_1(byte_view wire);

/// Like `hash_to_sign` and `attach`. Precondition: the configuration has no successor.
digest hash_to_sign_0_1(const domain_config& config);
expected<signed_domain_advert> attach_0_1(const domain_config& config, const message_signature& signature);

} // namespace hanse
