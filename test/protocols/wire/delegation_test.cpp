// Batches that a node signs for its engines: the chain from each engine's key to its messages, and what that costs.
#include "kit/delegated_batch.hpp"
#include "protocols/samples.hpp"

#include <algorithm>

namespace delegation_test {

using namespace hanse;
using namespace hanse::test;

namespace {

/// A node with two engines, ascending, and a message of each.
struct two_engines {
  key_pair node = key(9), low = key(1), high = key(2);
  std::vector<envelope> messages{plain_envelope(1), plain_envelope(2)};
  time_ms expiry = messages[0].expires_ms();
  delegation_cache issued, verified;
  seeded_random random{1};

  two_engines() {
    if (high.identity() < low.identity()) std::swap(low, high);
    messages[0].source = high.identity();
    messages[1].source = low.identity();
  }

  bytes sealed() {
    const std::array bursts{message_burst{&messages.front(), 1, &high}, message_burst{&messages.back(), 1, &low}};
    return seal_as_node(node, bursts, issued, random);
  }
  errc refusal_of(byte_view payload) {
    const auto read = read_payload(shared_bytes::copy_of(payload));
    return read ? open_bursts(*read, verified).code() : read.code();
  }
  errc refusal_with(const std::vector<delegation>& delegations) {
    return refusal_of(delegated_batch(node, messages, delegations));
  }
  delegation by(const key_pair& engine) const { return delegate(engine, node.identity(), expiry); }
};

} // namespace

TEST_CASE_FIXTURE(two_engines, "a node signs the messages of its engines and its own as one batch") {
  messages.push_back(plain_envelope(3));
  messages.back().source = node.identity();
  const std::array bursts{message_burst{&messages.at(0), 1, &high}, message_burst{&messages.at(1), 1, &low},
                          message_burst{&messages.at(2), 1, &node}};
  const auto opened = open(shared_bytes{seal_as_node(node, bursts, issued, random)});
  REQUIRE(opened);
  CHECK(opened->source == node.identity());
  CHECK(opened->messages == messages);
  CHECK(opened->delegations.size() == 2);
}

TEST_CASE_FIXTURE(two_engines, "a delegation is signed and verified once, until a message outlives it") {
  for (const time_ms later_ms : {time_ms{0}, delegation_margin_ms}) {
    messages[0].sent_ms += later_ms;
    CHECK(refusal_of(sealed()) == errc::none);
    CHECK(issued.misses() == 2);
    CHECK(verified.misses() == 2);
  }
  ++messages[0].sent_ms;
  CHECK(refusal_of(sealed()) == errc::none);
  CHECK(issued.misses() == 3);
  CHECK(verified.misses() == 3);
}

TEST_CASE_FIXTURE(two_engines, "a delegation covers the message of its engine that expires last in the batch") {
  messages[0].source = low.identity();
  messages[1].ttl_ms = ttl_max_ms;
  high = low;
  CHECK(refusal_of(sealed()) == errc::none);
}

TEST_CASE_FIXTURE(two_engines, "a node cannot sign for an engine without its delegation") {
  SUBCASE("on a new link") {}
  SUBCASE("after the real delegations were verified") {
    REQUIRE(refusal_with({by(low), by(high)}) == errc::none);
  }
  CHECK(refusal_with({by(low)}) == errc::wrong_signer);
  CHECK(refusal_with({by(high)}) == errc::wrong_signer);
  CHECK(refusal_with({by(low), delegate(high, key(8).identity(), expiry)}) == errc::bad_signature);
  CHECK(refusal_with({by(low), delegate(high, node.identity(), expiry - 1)}) == errc::wrong_signer);
  auto extended = by(high), self_made = by(node);
  ++extended.until_ms;
  self_made.engine = high.identity();
  CHECK(refusal_with({by(low), extended}) == errc::bad_signature);
  CHECK(refusal_with({by(low), self_made}) == errc::bad_signature);
  CHECK(refusal_of(delegated_batch(key(8), messages, {by(low), by(high)})) == errc::bad_signature);
}

TEST_CASE_FIXTURE(two_engines, "a group cannot delegate") {
  auto of_group = by(low);
  messages[0].source = messages[1].source = of_group.engine =
      identity_of(make_composite(1, {{low.identity(), 1}}).value());
  CHECK(refusal_with({of_group}) == errc::bad_type);
}

TEST_CASE_FIXTURE(two_engines, "the delegations of a batch are ascending, and their number is limited") {
  CHECK(refusal_with({}) == errc::bad_value);
  CHECK(refusal_with({by(high), by(low)}) == errc::not_canonical);
  CHECK(refusal_with({by(low), by(low), by(high)}) == errc::not_canonical);
  CHECK(refusal_with(std::vector(batch_sources_max + 1, by(low))) == errc::too_long);
  CHECK(verified.misses() == 0);
}

TEST_CASE_FIXTURE(two_engines, "a batch with delegations is refused if any of its bytes is changed") {
  const auto good = sealed();
  REQUIRE(refusal_of(good) == errc::none);
  for (std::size_t i = 0; i < good.size(); ++i) {
    auto changed = good;
    changed[i] ^= std::byte{1};
    CHECK_MESSAGE(refusal_of(changed) != errc::none, "byte " << i);
  }
}

TEST_CASE_FIXTURE(two_engines, "a peer cannot make a link keep more than so many delegations") {
  for (std::size_t i = 0; i <= cached_delegations_max; ++i) REQUIRE(verified.verify(by(key_pair::generate(random))));
  CHECK(verified.size() <= cached_delegations_max);
  CHECK(refusal_of(sealed()) == errc::none);
}

} // namespace delegation_test
