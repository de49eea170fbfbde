// The program's operator new and delete, which use malloc and count for each thread. See allocations.hpp.
#include "protocols/allocations.hpp"

#include <cstdlib>
#include <new>

namespace {

thread_local std::size_t allocated = 0;
thread_local std::size_t allocations = 0;

} // namespace

std::size_t hanse::test::allocated_bytes() noexcept {
  return allocated;
}

std::size_t hanse::test::allocation_count() noexcept {
  return allocations;
}

#ifdef __has_feature
#if __has_feature(thread_sanitizer)
#define HANSE_SANITIZER_OWNS_NEW
#endif
#endif

#ifdef HANSE_SANITIZER_OWNS_NEW

// The operator new of Clang's ThreadSanitizer cannot be replaced, but it calls this function.
extern "C" void __sanitizer_malloc_hook(const volatile void*, std::size_t size) {
  allocated += size;
  ++allocations;
}

#else

void* operator new(std::size_t size) {
  allocated += size;
  ++allocations;
  if (void* memory = std::malloc(size)) return memory;
  throw std::bad_alloc{};
}

// used by the standard library for temporary buffers
void* operator new(std::size_t size, const std::nothrow_t&) noexcept {
  allocated += size;
  ++allocations;
  return std::malloc(size);
}

void operator delete(void* memory) noexcept {
  std::free(memory);
}

void operator delete(void* memory, std::size_t) noexcept {
  std::free(memory);
}

#endif
