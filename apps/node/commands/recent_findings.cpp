#include "hanse/node/commands/recent_findings.hpp"

#include "hanse/control/requests/nodes.hpp"

namespace hanse::app {
namespace {

constexpr std::chrono::seconds examine_every{3};    // shorter: a node with many engines works harder
constexpr std::chrono::seconds examination_max{15}; // `hanse node doctor` gives up then, too
constexpr std::chrono::seconds probe_timeout{3};    // shorter: a node that is only busy counts as unhealthy

node_finding failed_examination(const std::string& why) {
  return {.about = "node",
          .level = "fault",
          .says = "the node cannot examine itself: " + why,
          .advice = "See its log, and check whether its disk answers."};
}

} // namespace

bool recent_findings::is_answering() {
  std::unique_lock lock{mutex_};
  if (!probe_.valid() || probe_.wait_until(probed_) == std::future_status::ready) {
    probed_ = clock::now();
    probe_ = std::async(std::launch::async, [this] { (void)ask(node_, status_request{}); });
  }
  const auto running = probe_;
  const auto deadline = probed_ + probe_timeout;
  lock.unlock();
  return running.wait_until(deadline) == std::future_status::ready;
}

engine_figures_request::reply recent_findings::figures(std::chrono::milliseconds wait) {
  std::unique_lock lock{mutex_};
  if (!counting_.valid() || counting_.wait_for(std::chrono::seconds{0}) == std::future_status::ready)
    counting_ = std::async(std::launch::async, [this] { return ask(node_, engine_figures_request{}); });
  const auto running = counting_;
  lock.unlock();
  if (running.wait_for(wait) != std::future_status::ready || !running.get()) return {};
  return *running.get();
}

node_findings recent_findings::get(std::chrono::milliseconds wait) {
  std::unique_lock lock{mutex_};
  const auto take_result = [this] {
    if (!examination_.valid() || examination_.wait_until(began_) != std::future_status::ready) return;
    const auto found = std::exchange(examination_, {}).get();
    findings_ = found ? found->findings : node_findings{failed_examination(to_string(found.error()))};
  };
  take_result();
  if (!examination_.valid() && clock::now() >= began_ + examine_every) {
    began_ = clock::now();
    examination_ = std::async(std::launch::async, [this] { return ask(node_, doctor_request{}); });
  }
  if (const auto running = examination_; running.valid()) {
    const auto deadline = began_ + wait;
    lock.unlock();
    running.wait_until(deadline);
    lock.lock();
    take_result();
  }
  auto findings = findings_;
  if (examination_.valid() && clock::now() >= began_ + examination_max)
    findings.push_back(failed_examination("it has tried for " + std::to_string(examination_max.count()) + " s"));
  return findings;
}

} // namespace hanse::app
