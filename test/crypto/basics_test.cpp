// Errors, bytes, hashes and random sources. Known hashes are the output of coreutils' `b2sum -l 256`,
// known random bytes that of `openssl enc -chacha20`.
#include "crypto/helpers.hpp"

#include "hanse/crypto/blake3.hpp"
#include "hanse/crypto/keys/secret_bytes.hpp"
#include "hanse/crypto/sha256.hpp"

#include <memory>
#include <set>
#include <utility>

namespace basics_test {

using namespace hanse;
using namespace hanse::test;

TEST_CASE("every error code has a unique name, and other numbers are unknown") {
  std::set<std::string_view> names;
  int known = 0;
  for (int number = 0; number < 256; ++number) {
    const auto byte = static_cast<std::uint8_t>(number);
    const auto name = to_string(static_cast<errc>(byte));
    CHECK((name != "unknown") == is_known_errc(byte));
    if (!is_known_errc(byte)) continue;
    ++known;
    names.insert(name);
  }
  CHECK(static_cast<int>(names.size()) == known);
  CHECK(known == 10 + 8 + 12 + 13 + 9);
  CHECK(to_string(errc::none) == "none");
  CHECK(to_string(errc::decryption_failed) == "decryption_failed");
  CHECK(to_string(errc::in_doubt) == "in_doubt");
  CHECK(to_string(errc::duplicate_link) == "duplicate_link");
  CHECK(to_string(errc::internal) == "internal");
}

TEST_CASE("an error is printed as its code and its detail") {
  CHECK(to_string(error{errc::expired}) == "expired");
  CHECK(to_string(error{errc::io_error, "disk full"}) == "io_error: disk full");
}

TEST_CASE("expected copies, moves and destroys its value exactly once") {
  using shared = expected<std::shared_ptr<int>>;
  static_assert(std::is_nothrow_move_constructible_v<shared> && std::is_nothrow_move_assignable_v<shared>);
  static_assert(!std::is_copy_constructible_v<expected<std::unique_ptr<int>>>);
  static_assert(!std::is_copy_assignable_v<expected<std::unique_ptr<int>>>);

  const auto number = std::make_shared<int>(7);
  const std::string detail(100, 'x');
  {
    shared first = number;
    shared second = first;
    CHECK(number.use_count() == 3);
    first = error{errc::stale, detail};
    CHECK(number.use_count() == 2);
    shared third = first;
    CHECK(third.error().detail == detail);
    third = std::move(second);
    third = std::as_const(third);
    CHECK(*third == number);
    CHECK(number.use_count() == 2);
    CHECK(first.error().detail == detail);
  }
  CHECK(number.use_count() == 1);
}

TEST_CASE("expected destroys nothing twice when an assignment throws") {
  struct fragile {
    std::shared_ptr<int> moves_left;
    explicit fragile(std::shared_ptr<int> moves) : moves_left(std::move(moves)) {}
    fragile(const fragile& other) : moves_left(other.moves_left) {
      if ((*moves_left)-- == 0) throw std::bad_alloc{};
    }
  };
  const auto moves = std::make_shared<int>(3);
  {
    expected<fragile> source = fragile{moves}, target = fragile{moves};
    CHECK_THROWS_AS(target = source, std::bad_alloc);
    CHECK(!target);
    CHECK(target.code() == errc::internal);
  }
  CHECK(moves.use_count() == 1);
}

TEST_CASE("expected holds a value or an error, and the macros return errors to the caller") {
  const auto half = [](int n) -> expected<int> {
    if (n % 2 != 0) return error{errc::bad_value, "odd"};
    return n / 2;
  };
  const auto quarter = [&](int n) -> expected<int> {
    HANSE_TRY(const auto h, half(n));
    HANSE_CHECK(half(h));
    return half(h);
  };
  CHECK(*quarter(12) == 3);
  CHECK(quarter(12).code() == errc::none);
  CHECK(quarter(6).code() == errc::bad_value);
  CHECK(quarter(5).error().detail == "odd");
}

TEST_CASE("hexadecimal text can be read back in either case, and other text is refused") {
  bytes all;
  for (int i = 0; i < 256; ++i) all.push_back(static_cast<std::byte>(i));
  CHECK(to_hex(all).substr(0, 8) == "00010203");
  CHECK(from_hex(to_hex(all)).value() == all);
  CHECK(from_hex("aBfF").value() == unhex("abff"));
  for (auto bad : {"a", "0g", "g0", "0x", " 0", "00 ", "/0", ":0", "@0", "`0"}) {
    CAPTURE(bad);
    CHECK(from_hex(bad).code() == errc::bad_value);
  }
}

TEST_CASE("BLAKE2b-256 gives the known digests, also for data in several parts") {
  CHECK(to_hex(hash_of("").view()) == "0e5751c026e543b2e8ab2eb06099daa1d1e5df47778f7787faab45cdf12fe3a8");
  CHECK(to_hex(hash_of("abc").view()) == "bddd813c634239723171ef3fee98579b94964e3bb1cb3e427262c8c068d52319");
  bytes all;
  for (int i = 0; i < 256; ++i) all.push_back(static_cast<std::byte>(i));
  CHECK(to_hex(blake2b_256(all).view()) == "39a7eb9fedc19aabc83425c6755dd90e6f9d0c804964a1f4aaeea3b9fb599835");
  const byte_view view = all;
  CHECK(blake2b_256({view.first(100), view.subspan(100, 0), view.subspan(100)}) == blake2b_256(all));
}

TEST_CASE("SHA-256 gives the known digests, also for data in several parts") {
  CHECK(to_hex(sha256(byte_view{}).view()) == "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
  const auto abc = as_byte_view("abc");
  CHECK(to_hex(sha256(abc).view()) == "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
  CHECK(sha256({abc.first(1), {}, abc.subspan(1)}) == sha256(abc));
}

TEST_CASE("BLAKE3 gives the digest that b3sum prints" * doctest::skip(!has_blake3())) {
  bytes data(5000);
  for (std::size_t i = 0; i < data.size(); ++i) data[i] = static_cast<std::byte>(i % 251);
  CHECK(to_hex(blake3(data).view()) == "ee78d92070de3df1c57c37002abf0a6b1a6589acdeef4d8ffac7cf3d9e8f2836");
}

TEST_CASE("a seeded source gives the same bytes on every platform and for requests of any size") {
  seeded_random once{1};
  bytes stream(1024);
  once.fill(stream);
  const auto block = [&](std::size_t i) { return to_hex(byte_view{stream}.subspan(i * 512, 32)); };
  CHECK(block(0) == "c5d30a7ce1ec119378c84f487d775a8542f13ece238a9455e8229e888de85bbd");
  CHECK(block(1) == "e61f1002d068a0328b71da43e674ecd7cd84552b00ddd301bd1d153d0c809ddc");

  seeded_random piecewise{1};
  bytes pieces;
  for (std::size_t size = 0; pieces.size() < stream.size(); ++size) {
    bytes piece(std::min(size, stream.size() - pieces.size()));
    piecewise.fill(piece);
    append(pieces, piece);
  }
  CHECK(pieces == stream);
  CHECK(seeded_random{1}.next_u64() == 0xc5d30a7ce1ec1193);
  CHECK(seeded_random{2}.next_u64() != seeded_random{1}.next_u64());
}

TEST_CASE("the system's random source does not repeat itself") {
  system_random random;
  CHECK(random.next_u64() != random.next_u64());
  bytes first(4096), second(4096); // long outputs are made in another way
  random.fill(first);
  random.fill(second);
  CHECK_FALSE(equal(byte_view{first}.last(16), byte_view{second}.last(16)));
}

namespace {

/// Gives the numbers it was made with.
class scripted_random final : public random_source {
public:
  explicit scripted_random(std::vector<std::uint64_t> numbers) : numbers_(std::move(numbers)) {}
  void fill(std::span<std::byte> out) override {
    REQUIRE(out.size() == 8);
    REQUIRE(next_ < numbers_.size());
    for (std::size_t i = 0; i < 8; ++i) out[i] = static_cast<std::byte>(numbers_[next_] >> (56 - 8 * i));
    ++next_;
  }

private:
  std::vector<std::uint64_t> numbers_;
  std::size_t next_ = 0;
};

} // namespace

TEST_CASE("random numbers below a bound are in range and without bias") {
  seeded_random random{7};
  for (std::uint64_t bound : {1ULL, 2ULL, 3ULL, 1000ULL, 1ULL << 63, ~0ULL})
    for (int i = 0; i < 100; ++i) CHECK(random.below(bound) < bound);
  // 2^64 mod 3 = 1: only the value 0 is over.
  CHECK(scripted_random{{0, 5}}.below(3) == 2);
  CHECK(scripted_random{{1}}.below(3) == 1);
}

TEST_CASE("wiping a secret overwrites it with zeros") {
  auto secret = to_secret("passphrase");
  CHECK(as_text(secret) == "passphrase");
  wipe(secret);
  CHECK(equal(secret, bytes(10)));
}

} // namespace basics_test
