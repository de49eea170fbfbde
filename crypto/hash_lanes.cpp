// BLAKE2b as in RFC 7693, with a vector in place of each word. libsodium hashes what does not fill enough lanes.
#include "hanse/crypto/internal/hash_lanes.hpp"

#include <algorithm>
#include <cstring>

namespace hanse::internal {

namespace {

constexpr std::size_t blake2b_block_bytes = 128;

struct lane_hasher {
  std::size_t lanes = 0;
  void (*hash)(std::span<const byte_view> inputs, byte_view key, digest* results) = nullptr;
};

#if defined(__x86_64__) && defined(__OPTIMIZE__) // without optimisation, libsodium is faster

constexpr std::uint64_t blake2b_iv[8] = {0x6a09e667f3bcc908, 0xbb67ae8584caa73b, 0x3c6ef372fe94f82b,
                                         0xa54ff53a5f1d36f1, 0x510e527fade682d1, 0x9b05688c2b3e6c1f,
                                         0x1f83d9abfb41bd6b, 0x5be0cd19137e2179};

constexpr std::uint8_t blake2b_sigma[10][16] = {
    {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15}, {14, 10, 4, 8, 9, 15, 13, 6, 1, 12, 0, 2, 11, 7, 5, 3},
    {11, 8, 12, 0, 5, 2, 15, 13, 10, 14, 3, 6, 7, 1, 9, 4}, {7, 9, 3, 1, 13, 12, 11, 14, 2, 6, 5, 10, 4, 0, 15, 8},
    {9, 0, 5, 7, 2, 4, 10, 15, 14, 1, 11, 12, 6, 8, 3, 13}, {2, 12, 6, 10, 0, 11, 8, 3, 4, 13, 7, 5, 15, 14, 1, 9},
    {12, 5, 1, 15, 14, 13, 4, 10, 0, 7, 6, 3, 9, 2, 8, 11}, {13, 11, 7, 14, 12, 1, 3, 9, 5, 0, 15, 4, 8, 6, 2, 10},
    {6, 15, 14, 9, 11, 3, 0, 8, 12, 2, 13, 7, 1, 4, 10, 5}, {10, 2, 8, 4, 7, 6, 1, 5, 15, 11, 9, 14, 3, 12, 13, 0}};

// These functions are inlined into callers that may use the wider instructions.

template <int First, int Second, class Words>
[[gnu::always_inline]] inline void half_mix(Words& a, Words& b, Words& c, Words& d, const Words& word) {
  a += b + word;
  d ^= a;
  d = d >> First | d << (64 - First);
  c += d;
  b ^= c;
  b = b >> Second | b << (64 - Second);
}

template <class Words>
[[gnu::always_inline]] inline void compress_lanes(Words (&h)[8], const Words (&m)[16], std::uint64_t bytes_so_far,
                                                  bool is_last) {
  const auto& iv = blake2b_iv;
  const Words zero = {};
  Words v[16] = {h[0],
                 h[1],
                 h[2],
                 h[3],
                 h[4],
                 h[5],
                 h[6],
                 h[7],
                 zero + iv[0],
                 zero + iv[1],
                 zero + iv[2],
                 zero + iv[3],
                 zero + (iv[4] ^ bytes_so_far),
                 zero + iv[5],
                 zero + (is_last ? ~iv[6] : iv[6]),
                 zero + iv[7]};
  for (int round = 0; round < 12; ++round) {
    const auto* s = blake2b_sigma[round % 10];
#pragma GCC unroll 8
    for (int i = 0; i < 8; ++i) { // four columns, then four diagonals
      const int turn = i / 4;
      auto &a = v[i % 4], &b = v[4 + (i + turn) % 4], &c = v[8 + (i + 2 * turn) % 4], &d = v[12 + (i + 3 * turn) % 4];
      half_mix<32, 24>(a, b, c, d, m[s[2 * i]]);
      half_mix<16, 63>(a, b, c, d, m[s[2 * i + 1]]);
    }
  }
#pragma GCC unroll 8
  for (int i = 0; i < 8; ++i) h[i] ^= v[i] ^ v[i + 8];
}

/// Spare lanes repeat the last input.
template <class Words>
[[gnu::always_inline]] inline void hash_in_lanes(std::span<const byte_view> inputs, byte_view key, digest* results) {
  constexpr std::size_t lanes = sizeof(Words) / 8;
  Words h[8], m[16] = {};
  for (int i = 0; i < 8; ++i) h[i] = Words{} + blake2b_iv[i];
  h[0] ^= 0x01010000 | key.size() << 8 | digest::size_bytes;
  const auto key_bytes = key.empty() ? 0 : blake2b_block_bytes;
  if (!key.empty()) {
    std::uint64_t words[4];
    std::memcpy(words, key.data(), sizeof words);
    for (int i = 0; i < 4; ++i) m[i] += words[i];
    compress_lanes(h, m, key_bytes, false);
  }
  const std::byte* starts[lanes];
  for (std::size_t lane = 0; lane < lanes; ++lane) starts[lane] = inputs[std::min(lane, inputs.size() - 1)].data();
  for (std::size_t at = 0, size = inputs.front().size(); at < size; at += blake2b_block_bytes) {
    for (std::size_t i = 0; i < 16; ++i) {
      Words gathered = {};
#pragma GCC unroll 8
      for (std::size_t lane = 0; lane < lanes; ++lane) {
        std::uint64_t word = 0;
        std::memcpy(&word, starts[lane] + at + 8 * i, 8);
        gathered[lane] = word;
      }
      m[i] = gathered;
    }
    compress_lanes(h, m, key_bytes + at + blake2b_block_bytes, at + blake2b_block_bytes == size);
  }
  for (std::size_t lane = 0; lane < inputs.size(); ++lane) {
    const std::uint64_t words[4] = {h[0][lane], h[1][lane], h[2][lane], h[3][lane]};
    std::memcpy(results[lane].bytes.data(), words, sizeof words);
  }
}

using four_words = std::uint64_t __attribute__((vector_size(32)));
using eight_words = std::uint64_t __attribute__((vector_size(64)));

[[gnu::target("avx2")]] void hash_four(std::span<const byte_view> inputs, byte_view key, digest* results) {
  hash_in_lanes<four_words>(inputs, key, results);
}

[[gnu::target("avx512f")]] void hash_eight(std::span<const byte_view> inputs, byte_view key, digest* results) {
  hash_in_lanes<eight_words>(inputs, key, results);
}

lane_hasher hasher_for(std::size_t inputs) {
  if (inputs > 4 && __builtin_cpu_supports("avx512f")) return {8, hash_eight};
  if (inputs > 2 && __builtin_cpu_supports("avx2")) return {4, hash_four};
  return {};
}

#else

lane_hasher hasher_for(std::size_t /*inputs*/) {
  return {};
}

#endif

} // namespace

std::vector<digest> blake2b_256_of_each(std::span<const byte_view> inputs, byte_view key) {
  std::vector<digest> results(inputs.size());
  for (std::size_t at = 0; at < inputs.size();) {
    const auto size = inputs[at].size();
    std::size_t alike = 1;
    while (alike < hash_lanes_max && at + alike < inputs.size() && inputs[at + alike].size() == size) ++alike;
    const auto hasher = hasher_for(size != 0 && size % blake2b_block_bytes == 0 ? alike : 0);
    if (hasher.lanes == 0) {
      results[at] = key.empty() ? blake2b_256(inputs[at]) : blake2b_256_keyed(key.first<32>(), inputs[at]);
      ++at;
      continue;
    }
    const auto count = std::min(alike, hasher.lanes);
    hasher.hash(inputs.subspan(at, count), key, &results[at]);
    at += count;
  }
  return results;
}

} // namespace hanse::internal
