// Fixed strings of 16 bytes that keep signatures and hashes of different meaning apart. They are not secret. Changing
// one changes every signature.
#pragma once

#include <string_view>

namespace hanse::internal {

inline constexpr std::string_view single_context{"hanse-single-v1\0", 16}; ///< begins what a single signature signs
inline constexpr std::string_view batch_context{"hanse-batch-v2\0\0", 16}; ///< begins what a batch signature signs
inline constexpr std::string_view batch_context_0_1{"hanse-batch-v1\0\0", 16};
inline constexpr std::string_view leaf_context_0_1{"hanse-leaf-v1\0\0\0", 16};

} // namespace hanse::internal
