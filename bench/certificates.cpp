// What it costs to check a certificate of 67 signatures out of 100, beside 67 bare verifications. It counts CPU time.
// Usage: certificates [ROUNDS]
#include "hanse/protocols/signed/evidence.hpp"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <sodium.h>

namespace {

using namespace hanse;

constexpr std::size_t members = 100, quorum = 67;

template <class Work>
double cpu_us(Work work) {
  const auto now_us = [] {
    timespec t{};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return static_cast<double>(t.tv_sec) * 1e6 + static_cast<double>(t.tv_nsec) / 1e3;
  };
  const auto began = now_us();
  if (!work()) std::abort();
  return now_us() - began;
}

double median(std::vector<double> times) {
  std::ranges::sort(times);
  return times[times.size() / 2];
}

} // namespace

int main(int argc, char** argv) {
  const auto rounds = argc > 1 ? std::strtoul(argv[1], nullptr, 10) : 50;
  if (rounds == 0) return 2;
  seeded_random random{1};
  std::vector<key_pair> keys;
  std::vector<identity> ids;
  for (std::size_t i = 0; i < members; ++i) ids.push_back(keys.emplace_back(key_pair::generate(random)).identity());
  const auto group = *signer_group::quorum_of(ids);

  std::vector<bytes> certificates;
  for (std::uint64_t round = 0; round < rounds; ++round) {
    msgpack_writer value;
    value.unsigned_integer(round);
    std::vector<evidence> votes;
    for (std::size_t i = 0; i < quorum; ++i)
      votes.push_back(*evidence::sign(keys[i], {"vote", "chain 1", to_bytes(value.view())}));
    certificates.push_back(evidence::combine(group, votes)->wire());
  }
  // A process remembers what it has signed. So many other signatures make it forget all but one in 3000.
  for (std::uint32_t i = 0; i < 8 * 16'384; ++i) keys.front().sign_bytes(std::as_bytes(std::span{&i, 1}));

  const bytes message(81); // as long as what is signed for a value
  std::vector<signature_bytes> signatures;
  for (std::size_t i = 0; i < quorum; ++i) signatures.push_back(keys[i].sign_bytes(message));
  const auto verify_bare = [&] {
    for (std::size_t i = 0; i < quorum; ++i)
      if (crypto_sign_verify_detached(as_uint8(byte_view{signatures[i]}), as_uint8(message), message.size(),
                                      as_uint8(byte_view{ids[i].bytes()})) != 0)
        return false;
    return true;
  };
  std::vector<double> bare, fresh, seen;
  for (const auto& wire : certificates) {
    const auto check = [&wire] { return evidence::decode(wire).has_value(); };
    bare.push_back(cpu_us(verify_bare));
    fresh.push_back(cpu_us(check));
    seen.push_back(cpu_us(check));
  }
  std::printf("67 bare verifications       %7.0f us\n", median(bare));
  std::printf("certificate                 %7.0f us  %.3f times that\n", median(fresh), median(fresh) / median(bare));
  std::printf("certificate of known votes  %7.0f us  %.3f times that\n", median(seen), median(seen) / median(bare));
  std::printf("its size                    %7zu bytes\n", certificates.front().size());
}
