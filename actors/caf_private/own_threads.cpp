// See internal/own_threads.hpp.
#include "hanse/actors/caf_private/internal/own_threads.hpp"

#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/actors/caf_private/internal/hooked_thread.hpp"
#include "hanse/actors/caf_private/internal/lent_thread.hpp"

#include <caf/detail/set_thread_name.hpp>

#include <condition_variable>
#include <deque>
#include <thread>

namespace hanse::internal {

/// Then an actor makes way for others. Larger: an actor that it has woken may wait longer for an idle thread.
constexpr std::size_t messages_per_resume = 4;

/// A host that passes each actor that is woken to a function.
class forwarding_host final : public compat::host_type {
public:
#ifdef HANSE_HAS_ANON_MAIL
  forwarding_host(caf::actor_system&, std::function<void(caf::resumable*)> pass) : pass_(std::move(pass)) {}
  void schedule(caf::resumable* job) override { pass_(job); }
  void delay(caf::resumable* job) override { pass_(job); }
  void start() override {}
  void stop() override {}
#else
  forwarding_host(caf::actor_system& system, std::function<void(caf::resumable*)> pass)
      : compat::host_type(&system), pass_(std::move(pass)) {}
  void exec_later(caf::resumable* job) override { pass_(job); }
#endif

private:
  std::function<void(caf::resumable*)> pass_;
};

namespace {

thread_local bool is_thread_lent = false; ///< see lent_thread

struct only_behavior {
  only_behavior(caf::event_based_actor* self, std::function<caf::behavior(caf::event_based_actor*)> make)
      : self(self), make(std::move(make)) {}
  caf::behavior make_behavior() { return std::exchange(make, {})(self); }

  caf::event_based_actor* self;
  std::function<caf::behavior(caf::event_based_actor*)> make;
};

} // namespace

lent_thread::lent_thread() noexcept {
  is_thread_lent = true;
}

lent_thread::~lent_thread() {
  is_thread_lent = false;
}

class own_threads::pool {
public:
  explicit pool(caf::actor_system& system)
      : inward(system, [this](caf::resumable* job) { wake(job); }), system_(system),
        outward_(system, [this](caf::resumable* job) { give_to_workers(job); }) {}

  void work() {
    caf::detail::set_thread_name(own_thread_name);
    const hooked_thread hooked{system_};
    of_this_thread = this;
    while (auto* job = next()) run(job, messages_per_resume);
  }

  void stop() {
    std::unique_lock guard{mutex_};
    is_stopped_ = true;
    auto ending = std::exchange(threads, {});
    const auto left = std::exchange(jobs_, {});
    guard.unlock();
    has_jobs_.notify_all();
    for (auto* job : left) add(job);
    for (auto& thread : ending) {
      if (thread.get_id() != std::this_thread::get_id()) {
        thread.join();
        continue;
      }
      hooked_thread::leave();
      thread.detach();
    }
  }

  forwarding_host inward;
  std::vector<std::thread> threads;

private:
  void run(caf::resumable* job, std::size_t messages) {
    if (job->resume(&outward_, messages) == caf::resumable::resume_later)
      add(job);
    else
      intrusive_ptr_release(job);
  }

  void wake(caf::resumable* job) {
    if (std::exchange(is_thread_lent, false))
      run(job, 1);
    else
      add(job);
  }

  void give_to_workers(caf::resumable* job) { held_host{system_, nullptr}.wake(job); }

  void add(caf::resumable* job) {
    std::unique_lock guard{mutex_};
    if (is_stopped_) {
      guard.unlock();
      return give_to_workers(job);
    }
    // This thread will soon be free for the only job. Waking another one would take longer than most steps of a node.
    const bool needs_thread = of_this_thread != this || !jobs_.empty();
    jobs_.push_back(job);
    guard.unlock();
    if (needs_thread) has_jobs_.notify_one();
  }

  caf::resumable* next() {
    std::unique_lock guard{mutex_};
    has_jobs_.wait(guard, [this] { return is_stopped_ || !jobs_.empty(); });
    if (is_stopped_) return nullptr;
    auto* job = jobs_.front();
    jobs_.pop_front();
    return job;
  }

  static inline thread_local const pool* of_this_thread = nullptr;
  caf::actor_system& system_;
  forwarding_host outward_; ///< for the program's actors
  std::mutex mutex_;        ///< guards `threads`, and the members below
  std::condition_variable has_jobs_;
  std::deque<caf::resumable*> jobs_;
  bool is_stopped_ = false;
};

own_threads::own_threads(caf::actor_system& system, bool hidden)
    : hidden(hidden), pool_(std::make_shared<pool>(system)) {
  for (auto count = std::clamp(std::thread::hardware_concurrency() / 2, 2U, 8U); count > 0; --count)
    pool_->threads.emplace_back([shared = pool_] { shared->work(); });
}

void own_threads::stop() {
  pool_->stop();
}

compat::host_type* own_threads::host() const noexcept {
  return &pool_->inward;
}

caf::actor spawn_behavior_on(const std::shared_ptr<own_threads>& threads, caf::actor_system& system,
                             std::function<caf::behavior(caf::event_based_actor*)> make) {
  return spawn_on<caf::actor, caf::stateful_actor<only_behavior>>(threads, system, std::move(make));
}

} // namespace hanse::internal
