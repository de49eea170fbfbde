#include "fuzz/costs.hpp"

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <iostream>
#include <new>

namespace {
thread_local std::uint64_t allocated_so_far = 0;
} // namespace

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define HANSE_SANITIZER_ALLOCATES
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define HANSE_SANITIZER_ALLOCATES
#endif
#endif

#ifdef HANSE_SANITIZER_ALLOCATES
// NOLINTNEXTLINE(*-reserved-identifier,cert-dcl*,readability-identifier-naming): GCC has no header for it
extern "C" int __sanitizer_install_malloc_and_free_hooks(void (*)(const volatile void*, std::size_t),
                                                         void (*)(const volatile void*));
[[maybe_unused]] const int hooks_installed = __sanitizer_install_malloc_and_free_hooks(
    [](const volatile void*, std::size_t size) { allocated_so_far += size; }, [](const volatile void*) {});
#else
// If GCC inlines only one of these, it warns that `free` does not match `new`.
[[gnu::noinline]] void* operator new(std::size_t size) {
  allocated_so_far += size;
  if (void* memory = std::malloc(std::max<std::size_t>(size, 1))) return memory;
  throw std::bad_alloc{};
}

[[gnu::noinline]] void operator delete(void* memory) noexcept {
  std::free(memory);
}

[[gnu::noinline]] void operator delete(void* memory, std::size_t) noexcept {
  std::free(memory);
}
#endif

namespace hanse::fuzz {
namespace {

constexpr cost allowed_at_once{200'000, 16 << 20};
constexpr cost allowed_for_each_byte{100, 4096}; ///< a message of a few bytes may make a machine sign an answer
constexpr int timings_max = 3;                   ///< a busy machine may slow down one run

cost cost_of(const target& t, byte_view input) {
  const auto began = std::clock();
  const auto before = allocated_so_far;
  t.run(input);
  return {static_cast<std::uint64_t>(std::clock() - began) * 1'000'000 / CLOCKS_PER_SEC, allocated_so_far - before};
}

} // namespace

cost_watch::cost_watch(const target& watched, const std::vector<bytes>& examples) : target_(watched) {
  for (const auto& example : examples) {
    const auto seen = cost_of(target_, example);
    fixed_ = {std::max(fixed_.processor_us, seen.processor_us), std::max(fixed_.allocated_bytes, seen.allocated_bytes)};
  }
}

std::string cost_watch::excess_of(byte_view input) const {
  const auto limit = [&](std::uint64_t cost::* part) {
    return 2 * (fixed_.*part) + allowed_at_once.*part + allowed_for_each_byte.*part * input.size();
  };
  for (int timings = 1;; ++timings) {
    const auto seen = cost_of(target_, input);
    if (seen.allocated_bytes > limit(&cost::allocated_bytes))
      return "allocates " + std::to_string(seen.allocated_bytes) + " bytes";
    if (seen.processor_us <= limit(&cost::processor_us)) return {};
    if (timings == timings_max) return "takes " + std::to_string(seen.processor_us / 1000) + " ms";
  }
}

void cost_watch::run(byte_view input) const {
  const auto excess = excess_of(input);
  if (excess.empty()) return;
  std::cerr << target_.name << ' ' << excess << " for an input of " << input.size() << " bytes, which begins with "
            << to_hex(input.first(std::min<std::size_t>(input.size(), 200))) << '\n';
  std::abort();
}

bool cost_watch::notices_planted_costs() {
  const auto copies = [](byte_view in) {
    static bytes rest; // so that the compiler keeps the copies
    for (; !in.empty(); in = in.subspan(1)) rest = to_bytes(in);
  };
  const auto spins = [](byte_view) {
    const auto end = std::clock() + CLOCKS_PER_SEC / 4;
    while (std::clock() < end) continue;
  };
  return cost_watch{{"copies", copies}, {}}.excess_of(bytes(16'384)).starts_with("allocates") &&
         cost_watch{{"spins", spins}, {}}.excess_of({}).starts_with("takes");
}

} // namespace hanse::fuzz
