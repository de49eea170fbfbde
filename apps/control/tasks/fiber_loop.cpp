#include "hanse/control/tasks/fiber_loop.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

namespace hanse::app {
namespace {

/// A burst leaves stacks behind. So long after a fiber's end, the loop frees all but a few of them.
constexpr std::chrono::seconds stack_trim_delay{2};
constexpr std::size_t kept_stacks_max = 16;

thread_local fiber_loop* loop_of_thread = nullptr;

error polling_failure() {
  return {errc::io_error, std::string{"cannot wait for sockets: "} + std::strerror(errno)};
}

} // namespace

/// The fibers that have been woken. Other threads share it.
struct fiber_loop::inbox {
  static constexpr fiber_id all = 0;

  void add(fiber_id id) {
    std::unique_lock lock{mutex};
    woken.push_back(id);
    if (!std::exchange(is_polling, false)) return;
    lock.unlock();
    ::eventfd_write(bell.get(), 1);
  }

  const unique_fd bell{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  std::mutex mutex; ///< guards the members below
  std::vector<fiber_id> woken;
  bool is_polling = false; ///< the loop sleeps until the bell rings
};

expected<std::unique_ptr<fiber_loop>> fiber_loop::create() {
  unique_fd poller{::epoll_create1(EPOLL_CLOEXEC)};
  auto woken = std::make_shared<inbox>();
  epoll_event each_ring{EPOLLIN | EPOLLET, {.fd = woken->bell.get()}}; // so the bell is never read
  if (!poller || !woken->bell || ::epoll_ctl(poller.get(), EPOLL_CTL_ADD, woken->bell.get(), &each_ring) != 0)
    return polling_failure();
  return std::unique_ptr<fiber_loop>{new fiber_loop{std::move(poller), std::move(woken)}};
}

fiber_loop* fiber_loop::current() noexcept {
  return loop_of_thread;
}

void fiber_loop::run(std::function<void()> first) {
  fiber scheduler;
  scheduler_ = &scheduler;
  loop_of_thread = this;
  if (!start(std::move(first))) throw std::bad_alloc{};
  while (!fibers_.empty()) {
    collect_ready();
    for (const auto id : std::exchange(ready_, {})) resume(id);
  }
  loop_of_thread = nullptr;
}

expected<unit> fiber_loop::start(std::function<void()> work) try {
  fibers_.try_emplace(++last_id_, [this, work = std::move(work)]() mutable -> fiber& {
    std::exchange(work, nullptr)(); // what it has captured ends on the fiber, too
    running_ = 0;
    return *scheduler_;
  });
  ready_.push_back(last_id_);
  return ok();
} catch (const std::bad_alloc&) {
  return error{errc::table_full, "the node has no memory for another request; raise its limit of virtual memory"};
}

void fiber_loop::resume(fiber_id id) {
  const auto found = fibers_.find(id);
  if (found == fibers_.end()) return; // it has ended before its waker was called
  running_ = id;
  scheduler_->switch_to(found->second);
  if (running_ != 0) return;
  fibers_.erase(id);
  if (next_trim_ == steady_time::max()) next_trim_ = steady_now() + stack_trim_delay;
}

int fiber_loop::poll_timeout_ms() const {
  const auto next = deadlines_.empty() ? next_trim_ : std::min(next_trim_, deadlines_.begin()->first);
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(next - steady_now());
  return static_cast<int>(std::clamp<std::int64_t>(left.count(), 0, 3'600'000));
}

/// Waits until a fiber can go on. It also looks at the sockets while fibers are ready, so that none of them starves.
void fiber_loop::collect_ready() {
  std::unique_lock lock{inbox_->mutex};
  const bool may_sleep = inbox_->is_polling = ready_.empty() && inbox_->woken.empty();
  lock.unlock();
  std::array<epoll_event, 64> events;
  const auto count = ::epoll_wait(poller_.get(), events.data(), events.size(), may_sleep ? poll_timeout_ms() : 0);
  lock.lock();
  inbox_->is_polling = false;
  const auto woken = std::exchange(inbox_->woken, {});
  lock.unlock();

  ready_.insert(ready_.end(), woken.begin(), woken.end());
  if (std::ranges::count(woken, inbox::all) != 0)
    for (const auto& [id, paused] : fibers_) ready_.push_back(id);
  for (int i = 0; i < count; ++i) {
    const int socket = events[static_cast<std::size_t>(i)].data.fd;
    // An event disarms its socket. So both waiters go on, and the one that was not meant arms it again.
    if (const auto found = sockets_.find(socket); found != sockets_.end())
      ready_.insert(ready_.end(), {found->second.reader, found->second.writer});
  }
  const auto now = steady_now();
  for (auto due = deadlines_.begin(); due != deadlines_.end() && due->first <= now; ++due)
    ready_.push_back(due->second);
  if (now < next_trim_) return;
  fiber::trim_spare_stacks(kept_stacks_max);
  next_trim_ = steady_time::max();
}

std::function<void()> fiber_loop::waker() {
  return [woken = inbox_, id = running_] { woken->add(id); };
}

void fiber_loop::wake_all() {
  inbox_->add(inbox::all);
}

void fiber_loop::pause(steady_time deadline) {
  const std::pair entry{deadline, running_};
  if (deadline != steady_time::max()) deadlines_.insert(entry);
  fibers_.at(running_).switch_to(*scheduler_);
  deadlines_.erase(entry);
}

expected<unit> fiber_loop::pause_for(int socket, short events, steady_time deadline) {
  auto& waiters = sockets_[socket];
  auto& own = events == POLLIN ? waiters.reader : waiters.writer;
  own = running_;
  epoll_event wanted{EPOLLONESHOT, {.fd = socket}};
  if (waiters.reader != 0) wanted.events |= EPOLLIN;
  if (waiters.writer != 0) wanted.events |= EPOLLOUT;
  const bool is_armed = ::epoll_ctl(poller_.get(), EPOLL_CTL_MOD, socket, &wanted) == 0 ||
                        ::epoll_ctl(poller_.get(), EPOLL_CTL_ADD, socket, &wanted) == 0;
  const auto outcome = is_armed ? ok() : polling_failure();
  if (is_armed) pause(deadline);
  own = 0;
  if (waiters.reader == 0 && waiters.writer == 0) sockets_.erase(socket);
  return outcome;
}

expected<unit> run_blocking(const std::function<void()>& work) {
  auto* loop = fiber_loop::current();
  if (!loop) {
    work();
    return ok();
  }
  std::atomic<bool> is_done = false;
  HANSE_CHECK(loop->threads.start([&work, &is_done, wake = loop->waker()] {
    work();
    is_done = true;
    wake();
  }));
  while (!is_done) loop->pause();
  return ok();
}

bool task_condition::wait(std::unique_lock<std::mutex>& lock, const std::function<bool()>& done, steady_time deadline) {
  auto* loop = fiber_loop::current();
  if (!loop && deadline == steady_time::max()) { // libstdc++ may convert it to the system's clock, overflow, and spin
    threads_.wait(lock, done);
    return true;
  }
  if (!loop) return threads_.wait_until(lock, deadline, done);
  while (!done()) {
    if (steady_now() >= deadline) return false;
    wakers_.push_back(loop->waker());
    lock.unlock();
    loop->pause(deadline);
    lock.lock();
  }
  return true;
}

void task_condition::notify_all() {
  threads_.notify_all();
  for (const auto& wake : wakers_) wake();
  wakers_.clear();
}

} // namespace hanse::app
