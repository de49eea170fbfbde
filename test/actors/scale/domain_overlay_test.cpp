// What a member that lies can do to the overlay of another one.
#include "hanse/domains/overlay/domain_overlay.hpp"

#include <doctest/doctest.h>

using namespace hanse;

namespace {

/// The overlay of the first of twelve members, which has a link to the second.
struct one_overlay {
  seeded_random random{1};
  std::vector<key_pair> keys = make_keys();
  identity domain = key_pair::generate(random).identity();
  std::set<identity> links{id(1)};
  time_ms now = 1'000'000;
  domain_overlay overlay{domain, keys[0], links, random, {}, now};

  one_overlay() {
    std::vector<identity> members;
    for (const auto& key : keys) members.push_back(key.identity());
    std::ranges::sort(members);
    overlay.set_members(members);
    for (std::size_t i = 1; i < keys.size(); ++i) REQUIRE(tell(mark(i, 5)));
  }

  std::vector<key_pair> make_keys() {
    std::vector<key_pair> made;
    while (made.size() < 12) made.push_back(key_pair::generate(random));
    return made;
  }

  identity id(std::size_t i) const { return keys[i].identity(); }

  overlay_mark mark(std::size_t i, std::uint64_t version) const {
    return {id(i), version, false, sign_bulletin({domain, id(i), version, {}}, keys[i])};
  }

  expected<unit> tell(const overlay_mark& m) {
    HANSE_TRY(const auto message, decode_overlay_message(encode(overlay_message{overlay_news{domain, {m}}})));
    return overlay.receive(id(1), message, now);
  }

  /// Returns the version of the own bulletin if the node sends one, and otherwise 0.
  std::uint64_t flush() {
    std::vector<peer_message> sent;
    overlay.flush(now += 500, sent);
    for (const auto& m : sent)
      if (const auto message = decode_overlay_message(m.body); std::holds_alternative<overlay_news>(*message))
        for (const auto& mark : std::get<overlay_news>(*message).marks)
          if (mark.member == id(0)) return mark.version;
    return 0;
  }
};

} // namespace

TEST_CASE("a bulletin counts only for its signer, its domain and its version") {
  one_overlay o;
  auto of_another = o.mark(3, 9), renumbered = o.mark(2, 6), damaged = o.mark(2, 9);
  of_another.member = o.id(2);
  renumbered.version = 9;
  damaged.signed_bulletin.back() ^= std::byte{1};
  CHECK(o.tell(of_another).code() == errc::wrong_signer);
  CHECK(o.tell(renumbered).code() == errc::wrong_signer);
  CHECK(o.tell(damaged).code() == errc::bad_signature);
  CHECK(o.tell({o.id(2), 9, false, sign_bulletin({o.id(5), o.id(2), 9, {}}, o.keys[2])}).code() == errc::wrong_signer);
  CHECK(o.overlay.receive(o.domain, overlay_hello{}, o.now).code() == errc::permission_denied);
}

TEST_CASE("a false mark lasts until the next bulletin of its subject, and never outweighs a link") {
  one_overlay o;
  const auto own = o.flush();
  REQUIRE(own != 0);
  REQUIRE(o.tell({o.id(2), 6, true})); // of a bulletin that does not exist
  CHECK(o.overlay.is_online(o.id(2)));
  REQUIRE(o.tell({o.id(2), 5, true}));
  CHECK_FALSE(o.overlay.is_online(o.id(2)));
  REQUIRE(o.tell(o.mark(2, 6)));
  CHECK(o.overlay.is_online(o.id(2)));

  REQUIRE(o.tell({o.id(1), 5, true}));
  CHECK(o.overlay.is_online(o.id(1)));

  REQUIRE(o.tell({o.id(0), own, true}));
  CHECK(o.flush() > own);
}
