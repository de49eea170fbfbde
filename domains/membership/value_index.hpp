// Lists the keys of a domain's values, and the order in which they changed, whatever the membership protocol is.
// Readers keep their own position, so the index keeps nothing for them. Sans-IO.
#pragma once

#include "hanse/crypto/identity.hpp"

#include <functional>
#include <map>
#include <memory_resource>
#include <optional>
#include <vector>

namespace hanse {

inline constexpr std::size_t value_page_keys_max = 1024;        ///< in one page
inline constexpr std::size_t value_page_bytes_max = 256 * 1024; ///< of keys and values; one more entry may exceed it

/// A key of a domain, and the value that it has now.
struct value_change {
  std::string key;
  std::optional<std::string> value; ///< none: the key was erased
  friend bool operator==(const value_change&, const value_change&) = default;
};

/// How far a reader has followed the changes. A new reader starts with zeros.
struct value_cursor {
  std::uint64_t began = 0; ///< the last change before the reader's first request
  std::uint64_t seen = 0;  ///< the last change that the reader has
};

/// A request for the keys with a prefix, in ascending order, starting behind `after`.
struct key_query {
  identity domain;
  std::string prefix = {};
  std::string after = {};
  std::size_t count = value_page_keys_max;
};

struct key_page {
  std::vector<std::string> keys;
  bool more = false;
};

/// A request for the changes of the keys with a prefix. If there are none yet, the answer waits up to `wait_ms`.
struct change_query {
  identity domain;
  std::string prefix = {};
  value_cursor since = {};
  std::uint32_t wait_ms = 0;
};

struct change_page {
  std::vector<value_change> changes;
  value_cursor next;
};

class value_index {
public:
  using value_reader = std::function<std::optional<std::string>(const std::string& key)>;

  /// Numbers the changes from `first`, which must be above the numbers of all earlier indexes of this domain here.
  explicit value_index(std::uint64_t first, std::pmr::memory_resource* memory = std::pmr::get_default_resource())
      : first_(first), last_(first), keys_(memory), order_(memory) {}
  value_index(value_index&&) = default; // a copy would have views of this one's keys

  void changed(std::string_view key, bool exists);

  /// Goes on for the readers of another index. They get each key once more.
  void succeed(const value_index& earlier);

  key_page keys(const key_query& query) const;

  /// Returns each key that changed after the cursor once, with its present value. A new reader gets all keys that
  /// exist. Error: `stale` (the cursor is from another index).
  expected<change_page> changes(const change_query& query, const value_reader& value_of) const;

private:
  struct state {
    std::uint64_t number = 0; ///< of its last change
    bool exists = false;
  };

  std::uint64_t first_, last_;
  std::pmr::map<std::pmr::string, state, std::less<>> keys_;
  std::pmr::map<std::uint64_t, std::string_view> order_; ///< keys by the number of their last change
};

} // namespace hanse
