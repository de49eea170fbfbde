// See internal/departures.hpp.
#include "hanse/actors/base/internal/departures.hpp"

#include "hanse/crypto/internal/assertions.hpp"

#include <utility>

namespace hanse::internal {

namespace {

/// The deleter of a body with a report. Its own end frees the body.
struct reporting_owner {
  void operator()(const bytes*) const noexcept {}

  std::shared_ptr<bytes> body;
  std::function<void(const error&)> report;
};

} // namespace

struct departures::counted_body {
  explicit counted_body(std::shared_ptr<departures> all) : owner(std::move(all)) {
    const std::lock_guard guard{owner->mutex_};
    if (owner->batches_.empty() || owner->batches_.back().then) owner->batches_.emplace_back();
    own = &owner->batches_.back();
    ++own->bodies;
  }
  counted_body(const counted_body&) = delete;
  counted_body& operator=(const counted_body&) = delete;

  ~counted_body() {
    const std::lock_guard guard{owner->mutex_};
    assert_that(own->bodies > 0, "a batch counts each of its bodies");
    if (--own->bodies == 0 && own->then) owner->end_batches();
  }

  bytes data;
  std::shared_ptr<departures> owner;
  batch* own = nullptr;
};

std::shared_ptr<bytes> departures::new_body() {
  auto body = std::make_shared<counted_body>(shared_from_this());
  return {body, &body->data};
}

void departures::when_gone(std::function<void()> then) {
  const std::lock_guard guard{mutex_};
  if (batches_.empty() || batches_.back().then) batches_.emplace_back();
  batches_.back().then = std::move(then);
  end_batches();
}

/// Reports the batches that are gone, unless an earlier one is still here. The lock keeps the reports in order.
void departures::end_batches() {
  for (; !batches_.empty() && batches_.front().bodies == 0 && batches_.front().then; batches_.pop_front())
    std::exchange(batches_.front().then, {})();
}

std::shared_ptr<bytes> with_loss_report(std::shared_ptr<bytes> body, std::function<void(const error&)> report) {
  auto* data = body.get();
  return {data, reporting_owner{std::move(body), std::move(report)}};
}

void report_loss(const shared_bytes& body, const error& why) {
  if (const auto* owner = body.deleter<reporting_owner>()) owner->report(why);
}

} // namespace hanse::internal
