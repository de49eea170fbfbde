// Invitations: a domain's ticket with its pre-shared keys.
#include "hanse/domains/config/invitation.hpp"

#include "domains/samples.hpp"

#include <doctest/doctest.h>

namespace invitation_test {

using namespace hanse;

namespace {

const pre_shared_key chosen_key{to_secret("correct-horse-battery-staple"), {}};

signed_domain_advert private_advert() {
  return sign(test::full_config(), test::key(1));
}

} // namespace

TEST_CASE("an invitation has a prefix of its own, and carries the ticket and all keys") {
  const invitation made{private_advert(), {generated_psk(to_bytes("0123456789")), {chosen_key.text, time_ms{5}}}};
  const auto text = to_string(made);
  CHECK(text.starts_with("hinvite1"));
  const auto read = parse_invitation(" " + text + "\n");
  REQUIRE(read);
  CHECK(read->advert.wire == made.advert.wire);
  CHECK(equal(to_psk_text(read->keys), to_psk_text(made.keys)));
  CHECK(parse_domain_ticket(text)->wire == made.advert.wire);
  CHECK(parse_invitation(text.substr(0, text.size() - 9)).code() == errc::bad_checksum);
  CHECK(parse_invitation(to_ticket(made.advert))->keys.empty());
}

TEST_CASE("a program hands out a key only if Hanse has generated it, and only for a private domain") {
  const auto generated = generated_psk(to_bytes("0123456789"));
  CHECK(is_invitation(text_to_join({private_advert(), {generated}})));
  CHECK(text_to_join({private_advert(), {chosen_key, generated}}) == to_ticket(private_advert()));
  const auto open = sign(test::sample_config(), test::key(1));
  CHECK(text_to_join({open, {generated}}) == to_ticket(open));
}

TEST_CASE("an invitation carries the tickets of introducers that have moved, and of no other node") {
  const std::vector<bytes> moved{test::node_advert_of(11, 2).wire};
  for (const auto& advert : {private_advert(), sign(test::sample_config(), test::key(1))}) {
    const auto read = parse_invitation(text_to_join({advert, {chosen_key}, moved}));
    REQUIRE(read);
    CHECK(read->moved_introducers == moved);
    CHECK(read->keys.empty());
  }
  const invitation with_stranger{private_advert(), {chosen_key}, {test::node_advert_of(99).wire}};
  CHECK(parse_invitation(to_string(with_stranger)).code() == errc::bad_value);
}

TEST_CASE("a configuration that a program fills in is private unless it says otherwise") {
  CHECK(domain_config{}.auth == auth_mechanism::psk);
}

} // namespace invitation_test
