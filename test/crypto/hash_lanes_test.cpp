#include "hanse/crypto/internal/hash_lanes.hpp"
#include "hanse/crypto/random.hpp"

#include <doctest/doctest.h>

namespace hash_lanes_test {

using namespace hanse;

TEST_CASE("inputs that are hashed together get the digests that each gets alone, with and without a key") {
  seeded_random random{1};
  std::array<std::byte, 32> key{};
  random.fill(key);
  bytes data(40'000);
  random.fill(data);
  for (const std::size_t size : {0, 1, 128, 129, 1024, 32'768})
    for (std::size_t count = 0; count < 20; ++count) {
      std::vector<byte_view> inputs;
      for (std::size_t i = 0; i < count; ++i) inputs.push_back(byte_view{data}.subspan(3 * i, i == 13 ? 256 : size));
      std::vector<digest> plain, keyed;
      for (const auto input : inputs) {
        plain.push_back(blake2b_256(input));
        keyed.push_back(blake2b_256_keyed(key, input));
      }
      CHECK(internal::blake2b_256_of_each(inputs) == plain);
      CHECK(internal::blake2b_256_of_each(inputs, key) == keyed);
    }
}

} // namespace hash_lanes_test
