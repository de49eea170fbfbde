#include "hanse/control/tasks/fiber.hpp"

#include <sys/mman.h>
#include <vector>

// Sanitizers have to learn of each switch. These functions are null in a program without them.
extern "C" {
[[gnu::weak]] void __sanitizer_start_switch_fiber(void**, const void*, std::size_t);
[[gnu::weak]] void __sanitizer_finish_switch_fiber(void*, const void**, std::size_t*);
[[gnu::weak]] void __asan_unpoison_memory_region(const volatile void*, std::size_t);
[[gnu::weak]] void* __tsan_get_current_fiber();
[[gnu::weak]] void* __tsan_create_fiber(unsigned);
[[gnu::weak]] void __tsan_destroy_fiber(void*);
[[gnu::weak]] void __tsan_switch_to_fiber(void*, unsigned);
}

namespace hanse::app {
namespace {

constexpr std::size_t fiber_stack_size = 8
                                         << 20; // as a thread has, because engines run on it; untouched pages are free
constexpr std::size_t fiber_guard_size = 1 << 16; // an overflow faults here

thread_local std::vector<std::shared_ptr<void>> spare_stacks; // new ones would cause page faults
thread_local fiber *leaving_fiber = nullptr, *arriving_fiber = nullptr;

std::shared_ptr<void> take_stack() {
  if (spare_stacks.empty()) {
    auto* memory =
        ::mmap(nullptr, fiber_stack_size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (memory == MAP_FAILED || ::mprotect(memory, fiber_guard_size, PROT_NONE) != 0) throw std::bad_alloc{};
    ::madvise(memory, fiber_stack_size, MADV_NOHUGEPAGE); // or each of thousands of fibers could take 2 MiB
    return {memory, [](void* mapped) { ::munmap(mapped, fiber_stack_size); }};
  }
  auto stack = std::move(spare_stacks.back());
  spare_stacks.pop_back();
  return stack;
}

} // namespace

fiber::fiber() {
  if (__tsan_get_current_fiber) tsan_fiber_ = __tsan_get_current_fiber();
}

fiber::fiber(std::function<fiber&()> work)
    : work_(std::move(work)), stack_(take_stack()), bottom_(stack_.get()), size_(fiber_stack_size) {
  ::getcontext(&context_);
  context_.uc_stack.ss_sp = stack_.get();
  context_.uc_stack.ss_size = size_;
  ::makecontext(&context_, enter, 0);
  if (__tsan_create_fiber) tsan_fiber_ = __tsan_create_fiber(0);
}

fiber::~fiber() {
  if (!stack_) return;
  if (__tsan_destroy_fiber) __tsan_destroy_fiber(tsan_fiber_);
  if (__asan_unpoison_memory_region) __asan_unpoison_memory_region(bottom_, size_);
  spare_stacks.push_back(std::move(stack_));
}

void fiber::trim_spare_stacks(std::size_t kept) {
  if (spare_stacks.size() > kept) spare_stacks.resize(kept);
}

void fiber::enter() noexcept {
  auto& self = *arriving_fiber;
  arrive(nullptr);
  self.leave_for(self.work_(), nullptr);
}

void fiber::switch_to(fiber& next) {
  if (&next == this) return;
  void* asan_frames = nullptr;
  leave_for(next, &asan_frames);
  arrive(asan_frames);
}

/// This is swapcontext, of which AddressSanitizer would warn. Without `asan_frames`, the fiber leaves for good.
void fiber::leave_for(fiber& next, void** asan_frames) {
  volatile bool is_back = false;
  ::getcontext(&context_);
  if (is_back) return;
  is_back = true;
  leaving_fiber = this;
  arriving_fiber = &next;
  if (__sanitizer_start_switch_fiber) __sanitizer_start_switch_fiber(asan_frames, next.bottom_, next.size_);
  if (__tsan_switch_to_fiber) __tsan_switch_to_fiber(next.tsan_fiber_, 0);
  ::setcontext(&next.context_);
}

void fiber::arrive(void* asan_frames) {
  if (__sanitizer_finish_switch_fiber)
    __sanitizer_finish_switch_fiber(asan_frames, &leaving_fiber->bottom_, &leaving_fiber->size_);
}

} // namespace hanse::app
