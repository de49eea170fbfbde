// See spilling_memory.hpp.
#include "hanse/actors/store/spilling_memory.hpp"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <system_error>
#include <utility>

namespace hanse::internal {
namespace {

constexpr std::size_t pooled_block_max = 32 << 10; ///< a larger block would take a mapping of its own

/// Gives a pool its chunks. The pool keeps them until it ends, so the file only grows.
class mapped_chunks final : public std::pmr::memory_resource {
public:
  mapped_chunks(std::filesystem::path folder, std::size_t unspilled_bytes, std::function<void(const error&)> on_failure)
      : folder_(std::move(folder)), unspilled_bytes_(unspilled_bytes), on_failure_(std::move(on_failure)) {}

  ~mapped_chunks() override {
    if (file_ >= 0) ::close(file_);
  }

private:
  void* do_allocate(std::size_t wanted, std::size_t) override {
    const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
    const auto size = (wanted + page - 1) / page * page;
    auto* chunk = size > unspilled_bytes_ ? map_from_file(size) : MAP_FAILED;
    if (size <= unspilled_bytes_) unspilled_bytes_ -= size;
    if (chunk == MAP_FAILED) chunk = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (chunk == MAP_FAILED) throw std::bad_alloc{};
    return chunk;
  }

  void do_deallocate(void* chunk, std::size_t size, std::size_t) override { ::munmap(chunk, size); }
  bool do_is_equal(const memory_resource& other) const noexcept override { return this == &other; }

  /// Reserves the blocks first, because writing to a hole on a full disk would end the process.
  void* map_from_file(std::size_t size) {
    if (auto name = (folder_ / "spilled-XXXXXX").string();
        file_ < 0 && (file_ = ::mkostemp(name.data(), O_CLOEXEC)) >= 0)
      ::unlink(name.c_str());
    if (const int why = file_ < 0 ? errno : ::posix_fallocate(file_, end_, static_cast<off_t>(size)); why != 0) {
      on_failure_({errc::io_error, folder_.string() + ": " + std::generic_category().message(why)});
      return MAP_FAILED;
    }
    const auto offset = std::exchange(end_, end_ + static_cast<off_t>(size));
    return ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, file_, offset);
  }

  const std::filesystem::path folder_;
  std::size_t unspilled_bytes_; ///< that are left
  const std::function<void(const error&)> on_failure_;
  int file_ = -1;
  off_t end_ = 0;
};

} // namespace

std::shared_ptr<std::pmr::memory_resource> make_spilling_memory(std::filesystem::path folder,
                                                                std::size_t unspilled_bytes,
                                                                std::function<void(const error&)> on_failure) {
  struct pooled {
    mapped_chunks chunks;
    std::pmr::unsynchronized_pool_resource pool{
        {.max_blocks_per_chunk = 1 << 14, .largest_required_pool_block = pooled_block_max}, &chunks};
  };
  const std::shared_ptr<pooled> made{new pooled{{std::move(folder), unspilled_bytes, std::move(on_failure)}}};
  return {made, &made->pool};
}

} // namespace hanse::internal
