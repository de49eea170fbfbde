#include "hanse/protocols/wire/limit.hpp"

#include "hanse/crypto/internal/assertions.hpp"

#include <atomic>

namespace hanse::internal {

void standings::set_default(bool is_established) {
  const std::lock_guard guard{mutex_};
  default_ = is_established;
}

void standings::set(const identity& node, bool is_established) {
  const std::lock_guard guard{mutex_};
  if (is_established == default_)
    exceptions_.erase(node);
  else
    exceptions_.insert(node);
}

bool standings::is_established(const identity& node) const {
  const std::lock_guard guard{mutex_};
  return default_ != exceptions_.contains(node);
}

struct limit::book {
  std::shared_ptr<const standings> nodes;
  std::atomic<std::uint64_t> times_reached{0};

  std::mutex mutex; ///< guards the members below
  std::size_t used = 0;
  std::map<identity, std::size_t> held; ///< never 0
};

void limit::open_book(std::shared_ptr<const standings> nodes) {
  book_ = std::make_shared<book>();
  book_->nodes = std::move(nodes);
}

limit limit::resized(std::size_t size) const {
  auto other = *this;
  other.size_ = size;
  return other;
}

void limit::note_reached() const {
  if (book_) ++book_->times_reached;
}

std::uint64_t limit::times_reached() const {
  return book_ ? book_->times_reached.load() : 0;
}

bool limit::is_established(const identity& node) const {
  return !book_ || !node || book_->nodes->is_established(node);
}

void limit::charge(const identity& holder, std::size_t amount) const {
  if (!book_ || amount == 0) return;
  const std::lock_guard guard{book_->mutex};
  book_->used += amount;
  book_->held[holder] += amount;
}

void limit::give_back(const identity& holder, std::size_t amount) const {
  if (!book_ || amount == 0) return;
  const std::lock_guard guard{book_->mutex};
  const auto held = book_->held.find(holder);
  assert_that(held != book_->held.end() && held->second >= amount, "a holder gives back only what it was charged");
  book_->used -= amount;
  if ((held->second -= amount) == 0) book_->held.erase(held);
}

std::map<identity, std::size_t> limit::holders() const {
  if (!book_) return {};
  const std::lock_guard guard{book_->mutex};
  return book_->held;
}

bool limit::has_room_in_book(const account& who, std::size_t amount) const {
  if (!book_) return true;
  const std::lock_guard guard{book_->mutex};
  const auto held = book_->held.find(who.node);
  if (fits_share(size_, book_->used, held == book_->held.end() ? 0 : held->second, amount, who.established))
    return true;
  note_reached();
  return false;
}

} // namespace hanse::internal
