// One limit of a node (capacity.hpp has all), and the book in which the node notes who holds how much of it.
#pragma once

#include "hanse/crypto/identity.hpp"

#include <map>
#include <memory>

namespace hanse {

/// The node that is charged for what it makes this node keep. None: this node itself, which only the total limits.
struct account {
  identity node = {};
  bool established = false; ///< known to the operator or by a common domain: it may use the reserve
};

namespace internal {

/// Whether a user that has `held` of what is `used` may take `amount` more. Nobody may hold more than is still free: a
/// single user gets at most half, two get a third each, and there is always something left for a newcomer. A quarter is
/// reserved for established users.
inline bool fits_share(std::size_t room, std::size_t used, std::size_t held, std::size_t amount, bool established) {
  if (!established) room -= room / 4;
  return used <= room && amount <= room - used && held <= room - used - amount;
}

/// Which nodes are established. The directory decides that, and all limits of its node read it here.
class standings {
public:
  virtual ~standings() = default;
  virtual void set_default(bool is_established) = 0; ///< call it before `set`
  virtual void set(const identity& node, bool is_established) = 0;
  virtual bool is_established(const identity& node) const = 0;
};

using standings_ptr = std::shared_ptr<const standings>;

/// The shared account of a limit: what all tables with that limit hold together. Machines in several threads share it,
/// so their node provides it.
class limit_book {
public:
  virtual ~limit_book() = default;
  virtual void note_reached() = 0;
  virtual std::uint64_t times_reached() const = 0;
  virtual bool is_established(const identity& node) const = 0;
  virtual void charge(const identity& holder, std::size_t amount) = 0;
  virtual void give_back(const identity& holder, std::size_t amount) = 0;
  virtual std::map<identity, std::size_t> holders() const = 0;
  virtual std::size_t used() const = 0;
  virtual bool has_room(std::size_t room, const account& who, std::size_t amount) const = 0; ///< see `fits_share`
};

/// Copies share the book. A limit without a book notes nothing, and takes all nodes for established. The const
/// functions are thread-safe.
class limit {
public:
  limit(std::size_t size) : size_(size) {}

  void open_book(std::shared_ptr<limit_book> book) { book_ = std::move(book); }

  std::size_t size() const noexcept { return size_; }

  /// Returns a limit of another size with the same book.
  limit resized(std::size_t size) const;

  /// Whether a table with so many entries is full. The book counts how often that is so.
  bool is_reached_by(std::size_t used) const {
    if (used >= size_) note_reached();
    return used >= size_;
  }
  void note_reached() const;
  std::uint64_t times_reached() const;

  bool is_established(const identity& node) const;

  void charge(const identity& holder, std::size_t amount) const;
  void give_back(const identity& holder, std::size_t amount) const; ///< precondition: it holds that much
  std::map<identity, std::size_t> holders() const;
  std::size_t used() const; ///< by all holders

  /// Whether `who` may take `amount` more of a limit that all tables with this book share.
  bool has_room_in_book(const account& who, std::size_t amount) const;

private:
  std::size_t size_;
  std::shared_ptr<limit_book> book_;
};

} // namespace internal
} // namespace hanse
