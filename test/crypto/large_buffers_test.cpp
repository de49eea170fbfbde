// The large buffers of a transfer are used again, within a bound.
#include "hanse/crypto/internal/large_buffers.hpp"

#include <doctest/doctest.h>

namespace large_buffers_test {

using namespace hanse;
using namespace hanse::internal;

namespace {

/// Only a buffer that is used again has a size before anything is written.
bool is_reused(std::size_t capacity) {
  bytes buffer;
  grow_buffer(buffer, 0, capacity);
  CHECK(buffer.capacity() >= capacity);
  return !buffer.empty();
}

} // namespace

TEST_CASE("a large buffer is used again when its last owner has gone, for data of about its size") {
  free_spare_buffers();
  auto shared = share_buffer(bytes(100'000));
  CHECK(!is_reused(100'000));
  shared.reset();
  CHECK(!is_reused(70'000));
  CHECK(!is_reused(100'001));
  CHECK(is_reused(90'000));
  CHECK(!is_reused(90'000));
}

TEST_CASE("a buffer keeps its content when it grows into new or into used memory") {
  for (const std::size_t spare_size : {0U, 2U, 100'000U}) {
    free_spare_buffers();
    share_buffer(bytes(100'000))->resize(spare_size);
    auto buffer = to_bytes(std::string_view{"kept, not kept"});
    grow_buffer(buffer, 4, 100'000);
    CHECK(as_text(buffer).starts_with("kept"));
  }
}

TEST_CASE("a process keeps only a few megabytes of unused buffers") {
  free_spare_buffers();
  constexpr std::size_t size = spare_buffer_bytes_max / 8;
  for (int i = 0; i < 20; ++i) (void)share_buffer(bytes(size));
  int count = 0;
  while (is_reused(size)) ++count;
  CHECK(count == 8);
  (void)share_buffer(bytes(size));
  free_spare_buffers();
  CHECK(!is_reused(size));
}

} // namespace large_buffers_test
