#include "hanse/control/tasks/thread_pool.hpp"

#include <system_error>
#include <utility>

namespace hanse::app {
namespace {

constexpr std::chrono::seconds thread_idle_max{2}; // longer: the threads of a burst keep their memory for longer

} // namespace

thread_pool::~thread_pool() {
  std::unique_lock lock{mutex_};
  is_ending_ = true;
  has_work_.notify_all();
  has_shrunk_.wait(lock, [this] { return threads_.empty(); });
  if (last_ended_.joinable()) last_ended_.join();
}

expected<unit> thread_pool::start(std::function<void()> work) {
  const std::lock_guard lock{mutex_};
  if (waiting_.size() >= idle_) {
    const auto added = threads_.emplace(threads_.end());
    try {
      *added = std::thread{&thread_pool::take_work, this, added};
    } catch (const std::system_error&) {
      threads_.erase(added);
      return error{errc::table_full, "the node cannot start another thread; raise its limit of tasks"};
    }
    ++idle_;
  }
  waiting_.push_back(std::move(work));
  has_work_.notify_one();
  return ok();
}

void thread_pool::take_work(std::list<std::thread>::iterator own) {
  std::unique_lock lock{mutex_};
  while (true) {
    has_work_.wait_for(lock, thread_idle_max, [this] { return !waiting_.empty() || is_ending_; });
    --idle_;
    if (waiting_.empty()) break;
    auto work = std::move(waiting_.front());
    waiting_.pop_front();
    lock.unlock();
    std::exchange(work, nullptr)();
    lock.lock();
    ++idle_;
  }
  auto earlier = std::exchange(last_ended_, std::move(*own));
  threads_.erase(own);
  has_shrunk_.notify_all();
  lock.unlock();
  if (earlier.joinable()) earlier.join();
}

} // namespace hanse::app
