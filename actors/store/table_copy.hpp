// Copies the files of engines, or the list of puts, into a table of the database. A mirror gets only the database.
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/protocols/wire/durable.hpp"

#include <map>

namespace hanse {

/// The files below the node's folder `engines`. A key is a relative path and a zero byte, and a value is a zero byte
/// and the file's content.
inline constexpr std::string_view engine_files_table = "engine-files";

/// The node's puts, and the names of their blocks. See blocks/internal/put_copies.hpp.
inline constexpr std::string_view puts_table = "puts";
inline constexpr std::string_view put_blocks_table = "put-blocks";

class table_copy {
public:
  table_copy(std::string_view table, const std::vector<record>& stored) : table_(table) {
    for (const auto& r : stored) hashes_.emplace(as_text(r.key), blake2b_256(r.value));
  }

  /// Returns the records that make the keys which begin with `prefix` equal to `present`. The caller must write them.
  std::vector<record> changes(std::string_view prefix, const std::map<std::string, std::string>& present) {
    std::vector<record> found;
    for (auto i = hashes_.lower_bound(std::string{prefix}); i != hashes_.end() && i->first.starts_with(prefix);) {
      const bool is_gone = !present.contains(i->first);
      if (is_gone) found.push_back({table_, to_bytes(i->first), {}});
      i = is_gone ? hashes_.erase(i) : std::next(i);
    }
    for (const auto& [key, value] : present)
      if (const auto hash = blake2b_256(as_byte_view(value)); std::exchange(hashes_[key], hash) != hash)
        found.push_back({table_, to_bytes(key), to_bytes(value)});
    return found;
  }

private:
  std::string table_;
  std::map<std::string, digest> hashes_; ///< of the values
};

} // namespace hanse
