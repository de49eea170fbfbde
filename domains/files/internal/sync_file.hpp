// The container of a sync file, which carries a domain's changes. It has a key of its own, which is sealed for each
// member. Each part is signed by the writer and sealed for that key, so damage costs only the parts that it hits.
// Layout: ../sync_file.cpp.
#pragma once

#include "hanse/crypto/keys.hpp"
#include "hanse/crypto/random.hpp"

#include <functional>
#include <optional>

namespace hanse::internal {

inline constexpr std::size_t sync_part_size_max = std::size_t{16} << 20;

/// The numbers are stored.
enum class sync_part_kind : std::uint8_t {
  held_state = 0,      ///< the blocks and values that the writer has
  held_statements = 1, ///< the hashes of what it knows about topics
  held_events = 2,     ///< its cursor in the topic `subject`, or nothing if it does not keep that topic
  state = 3,
  statements = 4,
  events = 5,  ///< of the topic `subject`
  content = 6, ///< blocks of the content whose root is `subject`
  end = 7,
};

struct sync_part {
  sync_part_kind kind = sync_part_kind::end;
  bytes subject = {};
  std::vector<bytes> items = {};
};

using sync_file_sink = std::function<expected<unit>(byte_view)>;
using sync_file_source = std::function<expected<std::size_t>(std::span<std::byte>)>; ///< returns 0 at the end

/// All functions return the errors of the sink.
class sync_file_writer {
public:
  sync_file_writer(const identity& domain, key_pair own, random_source& random, sync_file_sink sink);

  expected<unit> begin(const std::vector<identity>& readers);

  /// Returns `too_long` if the part does not fit into a frame.
  expected<unit> add(const sync_part& part);

  std::uint64_t size() const noexcept { return size_; }

private:
  expected<unit> write_frame(byte_view body);

  identity domain_;
  key_pair own_, file_key_;
  random_source& random_;
  sync_file_sink sink_;
  std::uint64_t parts_ = 0, size_ = 0;
};

class sync_file_reader {
public:
  sync_file_reader(key_pair own, sync_file_source source) : own_(std::move(own)), source_(std::move(source)) {}

  /// Returns the next sound part, or nothing after the last one. Errors: `bad_type` (no such file, or its beginning is
  /// damaged), `permission_denied` (it was not written for this node), and those of the source.
  expected<std::optional<sync_part>> next();

  const identity& domain() const noexcept { return domain_; } ///< known after the first part, as is the writer
  const identity& writer() const noexcept { return writer_; }
  std::uint64_t damaged_parts() const noexcept { return damaged_; }
  bool is_cut_short() const noexcept { return !has_ended_; }
  expected<bool> goes_on() { return has_ended_ ? fill(1) : false; } ///< behind its last part

private:
  expected<bool> fill(std::size_t size);
  expected<std::optional<bytes>> next_frame();
  expected<unit> open_key();
  expected<sync_part> open_part(byte_view frame);

  key_pair own_;
  sync_file_source source_;
  std::optional<key_pair> file_key_;
  bytes buffer_;
  identity domain_, writer_;
  std::uint64_t parts_ = 0, damaged_ = 0;
  bool has_ended_ = false;
};

} // namespace hanse::internal
