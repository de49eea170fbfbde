// Guarded memory for the secrets of key pairs. Each allocation of libsodium takes four memory mappings, and Linux
// allows a process 65,530 of them. So many secrets share one allocation.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

namespace hanse::internal {

/// The place of one secret. It lies between guard pages, is locked if the system allows it, and is read-only except
/// while a secret is written or wiped. Slots may be made and destroyed in any thread.
class secret_slot {
public:
  static constexpr std::size_t size_bytes = 64;

  /// Lets `fill` write the secret. Throws std::bad_alloc.
  explicit secret_slot(const std::function<void(std::uint8_t*)>& fill);
  ~secret_slot(); ///< wipes the secret
  secret_slot(const secret_slot&) = delete;
  secret_slot& operator=(const secret_slot&) = delete;

  const std::uint8_t* data() const noexcept { return data_; }

private:
  std::uint8_t *block_ = nullptr, *data_ = nullptr;
};

} // namespace hanse::internal
