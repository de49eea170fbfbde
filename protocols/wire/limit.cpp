#include "hanse/protocols/wire/limit.hpp"

namespace hanse::internal {

limit limit::resized(std::size_t size) const {
  auto other = *this;
  other.size_ = size;
  return other;
}

void limit::note_reached() const {
  if (book_) book_->note_reached();
}

std::uint64_t limit::times_reached() const {
  return book_ ? book_->times_reached() : 0;
}

bool limit::is_established(const identity& node) const {
  return !book_ || !node || book_->is_established(node);
}

void limit::charge(const identity& holder, std::size_t amount) const {
  if (book_ && amount != 0) book_->charge(holder, amount);
}

void limit::give_back(const identity& holder, std::size_t amount) const {
  if (book_ && amount != 0) book_->give_back(holder, amount);
}

std::map<identity, std::size_t> limit::holders() const {
  return book_ ? book_->holders() : std::map<identity, std::size_t>{};
}

std::size_t limit::used() const {
  return book_ ? book_->used() : 0;
}

bool limit::has_room_in_book(const account& who, std::size_t amount) const {
  if (!book_ || book_->has_room(size_, who, amount)) return true;
  note_reached();
  return false;
}

} // namespace hanse::internal
