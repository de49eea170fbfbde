// Payloads without a signature.
#include "protocols/samples.hpp"

#include "hanse/protocols/wire/unsigned_batch.hpp"

namespace unsigned_batch_test {

using namespace hanse;
using namespace hanse::test;

TEST_CASE("messages without a signature arrive unchanged, and no reader of signed payloads takes them") {
  const auto small = plain_envelope(1, "one"), large = plain_envelope(2, std::string(70'000, 'x'));
  const shared_bytes payload{pack_unsigned(std::array{message_burst{&small}, message_burst{&large}})};
  const auto opened = open_unsigned(payload);
  REQUIRE(opened);
  REQUIRE(opened->size() == 2);
  CHECK(encode(opened->front().message) == encode(small));
  CHECK(encode(opened->back().message) == encode(large));
  CHECK_FALSE(open(payload));
}

TEST_CASE("a payload without a signature is refused if it is empty, cut short or too long") {
  const auto message = plain_envelope(1, "one");
  auto whole = pack_unsigned(std::array{message_burst{&message}});
  for (std::size_t size = 0; size < whole.size(); ++size)
    CHECK_FALSE(open_unsigned(shared_bytes::copy_of(byte_view{whole}.first(size))));
  whole.push_back(std::byte{0});
  CHECK_FALSE(open_unsigned(shared_bytes{whole}));
  CHECK_FALSE(open_unsigned(shared_bytes{pack_unsigned({})}));
}

} // namespace unsigned_batch_test
