// Drafts of domains, which the members of a group sign one after the other.
#include "hanse/domains/config/domain_draft.hpp"

#include "domains/samples.hpp"

#include "hanse/crypto/bech32m.hpp"

#include <doctest/doctest.h>

namespace domain_draft_test {

using namespace hanse;
using test::id, test::key;

namespace {

draft_options two_of_three() {
  return {"club", *signer_group::of(2, {id(1), id(2), id(3)}), {to_ticket(test::node_advert_of(11))}};
}

/// Passes the draft to an owner as text, and returns it with that owner's signature.
domain_draft signed_by(const domain_draft& draft, std::uint64_t owner) {
  auto copy = domain_draft::parse(to_string(draft));
  REQUIRE(copy);
  REQUIRE(copy->sign(key(owner)));
  return *copy;
}

} // namespace

TEST_CASE("a draft gives the domain's ticket when two of its three owners have signed") {
  const auto options = two_of_three();
  const auto made = domain_draft::make(options);
  REQUIRE(made);
  CHECK(made->ticket().code() == errc::threshold_not_met);
  const auto once = signed_by(signed_by(*made, 3), 3);
  CHECK(once.signers() == std::vector{id(3)});
  CHECK(once.ticket().code() == errc::threshold_not_met);

  const auto twice = signed_by(once, 1);
  CHECK(twice.options() == options);
  const auto advert = parse_domain_ticket(*twice.ticket());
  REQUIRE(advert);
  CHECK(advert->value.domain == options.owner.id());
  CHECK(advert->value.name == "club");
  CHECK(advert->value.auth == auth_mechanism::psk);
  CHECK(advert->value.introducers == std::vector{test::introducer_of(11)});
  CHECK(signed_by(twice, 2).ticket());
}

TEST_CASE("the owner of a draft may be one key, or have groups as members") {
  auto options = two_of_three();
  const auto board = options.owner;
  options.owner = id(4);
  options.needs_psk = false;
  options.version = 7;
  const auto advert = parse_domain_ticket(*signed_by(*domain_draft::make(options), 4).ticket());
  CHECK(advert->value.auth == auth_mechanism::none);
  CHECK(advert->value.version == 7);

  options.owner = *signer_group::weighted(2, {{board.id()}, {id(4)}}, {board});
  const auto half = signed_by(signed_by(*domain_draft::make(options), 4), 1);
  CHECK(half.ticket().code() == errc::threshold_not_met);
  CHECK(parse_domain_ticket(*signed_by(half, 2).ticket())->value.domain == options.owner.id());
}

TEST_CASE("a draft refuses a stranger's signature, and options that no domain can have") {
  CHECK(domain_draft::make(two_of_three())->sign(key(4)).code() == errc::wrong_signer);
  const auto refusal = [](auto change) {
    auto options = two_of_three();
    change(options);
    return domain_draft::make(options).code();
  };
  CHECK(refusal([](auto& o) { o.owner = {}; }) == errc::bad_value);
  CHECK(refusal([](auto& o) { o.introducers = {}; }) == errc::bad_value);
  CHECK(refusal([](auto& o) { o.introducers = {"no ticket"}; }) == errc::bad_value);
  CHECK(refusal([](auto& o) { o.version = 0; }) == errc::bad_value);
  CHECK(refusal([](auto& o) { o.name = std::string(65, 'x'); }) == errc::too_long);
}

TEST_CASE("a signed draft cannot be read after any of its bytes has changed") {
  const auto draft = signed_by(signed_by(*domain_draft::make(two_of_three()), 1), 2);
  CHECK(domain_draft::parse(*draft.ticket()).code() == errc::bad_value);
  const auto wire = *from_groups(decode_bech32m(to_string(draft), bech32m_length_max_long)->groups);
  for (std::size_t i = 0; i < wire.size(); ++i) {
    auto changed = wire;
    changed[i] ^= std::byte{1};
    CHECK_FALSE(domain_draft::parse(encode_bech32m("hdraft", to_groups(changed))));
    CHECK_FALSE(domain_draft::parse(encode_bech32m("hdraft", to_groups(byte_view{wire}.first(i)))));
  }
}

TEST_CASE("the owners of a draft sign the same bytes in every release") {
  const auto ticket = *signed_by(signed_by(*domain_draft::make(two_of_three()), 1), 2).ticket();
  CHECK(to_hex(hash_to_sign(parse_domain_ticket(ticket)->value).view()) ==
        "0c7efc7264df958f4a3c5fd05a883576d23088e2f1b7b2064162a746ab2e83cd");
}

} // namespace domain_draft_test
