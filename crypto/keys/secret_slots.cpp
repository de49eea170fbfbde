// See internal/secret_slots.hpp.
#include "hanse/crypto/keys/internal/secret_slots.hpp"

#include "hanse/crypto/internal/sodium.hpp"

#include <mutex>
#include <new>
#include <tuple>
#include <vector>

namespace hanse::internal {

namespace {

/// With libsodium's canary, a block fills four pages. Larger: more locked memory for a process with one key.
constexpr std::size_t slots_per_block = 255;

struct slot_pool {
  std::mutex mutex;                                            ///< guards `unused`, and the protection of all blocks
  std::vector<std::pair<std::uint8_t*, std::uint8_t*>> unused; ///< block and slot
  std::size_t total = 0;

  void grow() {
    total += slots_per_block;
    if (unused.capacity() < total) unused.reserve(2 * total); // so that a destructor never allocates
    auto* block = static_cast<std::uint8_t*>(sodium_allocarray(slots_per_block, secret_slot::size_bytes));
    if (block == nullptr) throw std::bad_alloc{};
    for (std::size_t i = 0; i < slots_per_block; ++i) unused.emplace_back(block, block + i * secret_slot::size_bytes);
  }
};

slot_pool& the_slot_pool() {
  static auto* const pool = new slot_pool; // never destroyed, because static key pairs may outlive it
  return *pool;
}

/// A limit on the process's data counts writable pages, so this can fail as an allocation does.
void make_writable(void* block) {
  while (sodium_mprotect_readwrite(block) != 0) {
    const auto on_lack_of_memory = std::get_new_handler();
    if (!on_lack_of_memory) throw std::bad_alloc{};
    on_lack_of_memory();
  }
}

} // namespace

secret_slot::secret_slot(const std::function<void(std::uint8_t*)>& fill) {
  ensure_sodium();
  auto& pool = the_slot_pool();
  const std::lock_guard guard{pool.mutex};
  if (pool.unused.empty()) pool.grow();
  std::tie(block_, data_) = pool.unused.back();
  pool.unused.pop_back();
  make_writable(block_);
  fill(data_);
  sodium_mprotect_readonly(block_);
}

secret_slot::~secret_slot() {
  auto& pool = the_slot_pool();
  const std::lock_guard guard{pool.mutex};
  make_writable(block_);
  sodium_memzero(data_, size_bytes);
  sodium_mprotect_readonly(block_);
  pool.unused.emplace_back(block_, data_);
}

} // namespace hanse::internal
