// See internal/limit_books.hpp.
#include "hanse/actors/base/internal/limit_books.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <atomic>
#include <mutex>
#include <set>

namespace hanse::internal {
namespace {

class locked_standings final : public standings {
public:
  void set_default(bool is_established) override {
    const std::lock_guard guard{mutex_};
    default_ = is_established;
  }

  void set(const identity& node, bool is_established) override {
    const std::lock_guard guard{mutex_};
    if (is_established == default_)
      exceptions_.erase(node);
    else
      exceptions_.insert(node);
  }

  bool is_established(const identity& node) const override {
    const std::lock_guard guard{mutex_};
    return default_ != exceptions_.contains(node);
  }

private:
  mutable std::mutex mutex_;
  bool default_ = false;
  std::set<identity> exceptions_;
};

class locked_book final : public limit_book {
public:
  explicit locked_book(std::shared_ptr<const standings> nodes) : nodes_(std::move(nodes)) {}

  void note_reached() override { ++times_reached_; }
  std::uint64_t times_reached() const override { return times_reached_; }
  bool is_established(const identity& node) const override { return nodes_->is_established(node); }

  void charge(const identity& holder, std::size_t amount) override {
    const std::lock_guard guard{mutex_};
    used_ += amount;
    held_.add(holder, amount);
  }

  void give_back(const identity& holder, std::size_t amount) override {
    const std::lock_guard guard{mutex_};
    const bool was_charged = held_.remove(holder, amount);
    assert_that(was_charged, "a holder gives back only what it was charged");
    used_ -= amount;
  }

  std::map<identity, std::size_t> holders() const override {
    const std::lock_guard guard{mutex_};
    return held_.all();
  }

  std::size_t used() const override {
    const std::lock_guard guard{mutex_};
    return used_;
  }

  bool has_room(std::size_t total, const account& who, std::size_t amount) const override {
    const std::lock_guard guard{mutex_};
    return fits_share(total, used_, held_.of(who.node), amount, who.established);
  }

private:
  const std::shared_ptr<const standings> nodes_;
  std::atomic<std::uint64_t> times_reached_{0};

  mutable std::mutex mutex_; ///< guards the members below
  std::size_t used_ = 0;
  held_amounts<identity> held_;
};

} // namespace

void open_books(capacity& limits) {
  limits.nodes = std::make_shared<locked_standings>();
  for (const auto& traits : all_limits())
    (limits.*traits.member).open_book(std::make_shared<locked_book>(limits.nodes));
}

} // namespace hanse::internal
