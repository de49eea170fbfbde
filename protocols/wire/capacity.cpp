#include "hanse/protocols/wire/capacity.hpp"

#include "hanse/crypto/internal/assertions.hpp"

namespace hanse::internal {

void capacity::assert_relations() const {
  assert_that(idempotency_keys >= 4 && durable_senders >= 4 && unsent_bytes >= 4 * unsent_overhead_bytes,
              "the quarter of a table that is reserved has room for an entry");
  assert_that(idempotency_keys_per_caller >= 1 && idempotency_keys_per_caller <= idempotency_keys,
              "a caller can have an idempotency key, and no more than all callers");
  assert_that(postponed >= 2, "one node leaves room among an object's postponed messages");
  assert_that(unsent_reserve_bytes >= unsent_overhead_bytes, "two full outboxes can drain each other");
}

} // namespace hanse::internal
