// The pieces of a large message at their receiver.
#include "hanse/actors/port/pieces.hpp"

#include <doctest/doctest.h>

namespace pieces_test {

using namespace hanse;
using internal::piece_size;

/// Returns what a node makes of arguments of this size, if it has all pieces but the one with the number `lost`.
errc outcome_without(std::size_t lost, std::size_t size) {
  msgpack_writer arguments;
  arguments.array(1);
  arguments.blob(bytes(size - 6));
  REQUIRE(arguments.size() == size);
  internal::piece_store store;
  for (std::size_t number = 0; number * piece_size < size; ++number) {
    msgpack_writer piece;
    piece.array(2);
    piece.unsigned_integer(number);
    piece.blob(arguments.view().subspan(number * piece_size, std::min(piece_size, size - number * piece_size)));
    if (number != lost) REQUIRE(store.put({}, piece.view(), {}, {}, 0));
  }
  return store.take({}).code();
}

TEST_CASE("a large message counts as lost if any piece is missing, also the last one") {
  for (const auto size : {4 * piece_size - 1, 4 * piece_size}) {
    CAPTURE(size);
    for (std::size_t lost = 0; lost < 4; ++lost) CHECK(outcome_without(lost, size) == errc::not_found);
    CHECK(outcome_without(4, size) == errc::none);
  }
}

TEST_CASE("the pieces of a message wait for the next one while their link makes progress, but not for ever") {
  msgpack_writer piece;
  piece.array(2);
  piece.unsigned_integer(1);
  piece.blob(bytes(1));
  const auto is_kept = [&piece](time_ms now, time_ms progress_ms) {
    internal::piece_store store;
    REQUIRE(store.put({}, piece.view(), {}, {}, 0));
    return store.sweep(now, [progress_ms](const identity&) { return progress_ms; });
  };
  CHECK(is_kept(internal::piece_timeout_ms - 1, 0));
  CHECK_FALSE(is_kept(internal::piece_timeout_ms, 0));
  CHECK(is_kept(internal::piece_timeout_max_ms - 1, internal::piece_timeout_max_ms - 1));
  CHECK_FALSE(is_kept(internal::piece_timeout_max_ms, internal::piece_timeout_max_ms));
}

} // namespace pieces_test
