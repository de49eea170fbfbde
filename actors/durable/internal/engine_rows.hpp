// The rows of one durable engine, as its turns see them: what is on the disk, overlaid by what is not committed yet.
// They are records of the table "state", whose keys begin with the engine's identity and a row_kind.
#pragma once

#include "hanse/actors/engine_data.hpp"
#include "hanse/actors/store/record_store.hpp"

#include <map>

namespace hanse::internal {

inline constexpr std::string_view state_table = "state";

/// The letters are stored.
enum class row_kind : char {
  header = 'a',       ///< engine_header
  cursor = 'c',       ///< topic, publisher, epoch -> the last event that was handled
  due = 'd',          ///< time, name of a timer: the timers in the order in which they fire
  tries = 'f',        ///< a message, timer or event -> how often its turn began without a commit
  mark = 'm',         ///< sender -> sender_mark
  unsent = 'o',       ///< number -> envelope
  subscription = 's', ///< topic -> when it began
  timer = 't',        ///< name -> time, body
  value = 'v',
  set_aside = 'x', ///< slot -> set_aside_message
};

inline std::string row_key(row_kind kind, std::string_view rest = {}) {
  return static_cast<char>(kind) + std::string{rest};
}

/// Eight bytes that sort like the number.
std::string sortable(std::uint64_t number);
std::uint64_t from_sortable(std::string_view text);

struct engine_header {
  std::uint64_t used_bytes = 0;
  std::uint64_t last_number = 0; ///< of the outbox
  std::uint64_t set_aside = 0;   ///< how many so far
};
bytes encode(const engine_header& header);
expected<engine_header> decode_engine_header(byte_view value); ///< errors: `bad_version`, those of msgpack_reader

/// Not thread-safe.
class engine_rows {
public:
  using changes = std::map<std::string, bytes, std::less<>>; ///< an empty value erases the row
  using list = std::vector<std::pair<std::string, bytes>>;

  engine_rows(std::weak_ptr<record_store> disk, const identity& engine) : disk_(std::move(disk)), engine_(engine) {}

  expected<bytes> get(std::string_view key) const; ///< empty if there is no such row

  /// Returns at most `limit` rows whose keys begin with `prefix`, in order, starting at `from`.
  expected<list> scan(std::string_view prefix, std::string_view from = {}, std::size_t limit = SIZE_MAX) const;

  record record_of(std::string_view key, bytes value) const;

  /// Moves the changes of `turn` to `next`. Returns their bytes.
  std::size_t end_turn();

  /// The changes of `committing` are on the disk now.
  void end_commit();

  changes turn;       ///< of the open turn
  changes next;       ///< of finished turns, for the next commit
  changes committing; ///< on their way to the disk

private:
  expected<list> read(std::string_view from, std::string_view to, std::size_t limit) const;
  void remember(std::string_view key, const bytes& value) const;

  std::weak_ptr<record_store> disk_;
  identity engine_;
  mutable changes recent_; ///< small values as they are on the disk; a read from there costs as much as a whole turn
  mutable std::size_t recent_bytes_ = 0;
};

/// Returns at most `limit` values whose keys begin with `prefix`, in the order of their keys, starting at `from`.
expected<std::vector<stored_value>> scan_values(const engine_rows& rows, std::string_view prefix, std::string_view from,
                                                std::size_t limit);

} // namespace hanse::internal
