// The rows of one durable engine, as its turns see them: what is on the disk, overlaid by what is not committed yet.
// A row's key begins with a row_kind.
#pragma once

#include "hanse/crypto/bytes.hpp"
#include "hanse/crypto/error.hpp"
#include "hanse/protocols/wire/codec.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <unordered_map>

namespace hanse::internal {

/// The letters are stored. A node refuses to import an engine that has a row with a capital which it does not know.
enum class row_kind : char {
  ordered = 'J',     ///< the parts of an object whose order 0.5 would not keep; see object_rows.hpp
  resharding = 'K',  ///< see resharding_state.hpp and sibling_messages.hpp
  restored = 'R',    ///< see restore_doubts.hpp
  header = 'a',      ///< engine_header
  dead_letter = 'b', ///< number -> time, reason, envelope
  cursor = 'c',      ///< topic, publisher, epoch -> the last event that was handled
  due = 'd',         ///< time, name of a timer: the timers in the order in which they fire
  generation = 'e',  ///< which copy of the engine this is
  tries = 'f',       ///< a message, timer or event -> how often its turn began without a commit
  share = 'g',       ///< node, or nothing for all nodes -> the bytes of their kept messages
  cause = 'h', ///< number of an unsent call -> the other node whose message has caused it; see also turn_causes.cpp
  idempotency = 'i',  ///< see idempotency_rows.hpp
  object = 'j',       ///< see object_rows.hpp
  child = 'k',        ///< a durable engine that a turn has spawned -> child_row
  told = 'l',         ///< the engine has been told of the dead letters up to this number
  watermark = 'm',    ///< sender -> sender_watermark
  skipped = 'n',      ///< number -> kept_message
  unsent = 'o',       ///< number -> envelope
  overflow = 'p',     ///< number, offset -> more of the body of a large message
  workflow = 'q',     ///< see object_rows.hpp
  outcome = 'r',      ///< likewise
  subscription = 's', ///< topic -> the date of its cursor, topic_position::began_ms, and whether it has a start
  timer = 't',        ///< name -> time, body
  forgotten = 'u',    ///< node -> the highest number in the watermarks of its senders that were erased to free quota
  value = 'v',
  waiting_caller = 'w',   ///< request, caller -> node, envelope
  set_aside = 'x',        ///< slot -> set_aside_message
  delivered_answer = 'y', ///< see delivered_answers.hpp
  index = 'z',            ///< see kept_messages.hpp, failed_turns.hpp, unhandled_events.hpp, idempotency_rows.hpp
};

/// Whether a key begins with a row_kind, or with a letter that any release accepts.
inline bool is_row_key(std::string_view key) {
  const auto kind = static_cast<row_kind>(key.empty() ? '\0' : key.front());
  return (kind >= row_kind::header && kind <= row_kind::index) || kind == row_kind::ordered ||
         kind == row_kind::resharding || kind == row_kind::restored;
}

/// Returns the letter of `kind`, followed by the parts.
std::string row_key(row_kind kind, std::string_view first = {}, std::string_view second = {},
                    std::string_view third = {});

/// Orders keys by their bytes. The first byte mostly decides, which saves a call of `memcmp`.
struct row_order {
  using is_transparent = void;

  bool operator()(std::string_view a, std::string_view b) const noexcept {
    if (a.empty() || b.empty() || a.front() == b.front()) return a < b;
    return std::char_traits<char>::lt(a.front(), b.front());
  }
};

/// Eight bytes that sort like the number.
std::string sortable(std::uint64_t number);
std::uint64_t from_sortable(std::string_view text);

/// Reads a row that is [number]. A missing row counts as 0. Errors: those of msgpack_reader.
expected<std::uint64_t> only_number_in(byte_view row);

struct engine_header {
  std::uint64_t used_bytes = 0;
  std::uint64_t last_number = 0; ///< of a stored message, an object or a workflow
  std::uint64_t set_aside = 0;   ///< how many so far
  std::uint64_t restores = 0;    ///< for the numbers that receivers compare; restore_doubts stores it
  bool was_restored = false;     ///< likewise

  std::uint64_t next_number(std::uint64_t now_us) { return last_number = rising_number::after(last_number, now_us); }
};
bytes encode(const engine_header& header);
expected<engine_header> decode_engine_header(byte_view value); ///< errors: `bad_version`, those of msgpack_reader

/// Not thread-safe.
class turn_rows {
public:
  using changes = std::map<std::string, bytes, row_order>; ///< an empty value erases the row
  using list = std::vector<std::pair<std::string, bytes>>;

  /// Returns at most `limit` committed rows with `from` <= key < `to`, in order.
  using reader = std::function<expected<list>(std::string_view from, std::string_view to, std::size_t limit)>;

  explicit turn_rows(reader committed) : committed_(std::move(committed)) {}

  expected<bytes> get(std::string_view key) const;           ///< empty if there is no such row
  expected<std::size_t> size_of(std::string_view key) const; ///< 0 likewise

  /// Returns at most `limit` rows whose keys begin with `prefix`, in order, starting at `from`.
  expected<list> scan(std::string_view prefix, std::string_view from = {}, std::size_t limit = SIZE_MAX) const;

  /// The error of the first read that failed. It tells the disk's errors from those that a handler makes up.
  const error& failure() const noexcept { return failure_; }

  /// Moves the changes of `turn` to `next`. Returns their bytes.
  std::size_t end_turn();
  void undo_turn();

  /// Writes a row that does not exist to the open turn. If it is erased before its commit, the disk never sees it.
  void create(std::string key, bytes value);

  /// Moves the changes of `next` to `committing`, and returns them.
  list begin_commit();

  /// The changes of `committing` are on the disk now.
  void end_commit();

  changes turn;       ///< of the open turn
  changes next;       ///< of finished turns, for the next commit
  changes committing; ///< on their way to the disk

private:
  struct key_hash : std::hash<std::string_view> {
    using is_transparent = void;
  };

  const bytes* find_in_memory(std::string_view key) const;
  expected<bytes> read_row(std::string_view key) const;
  expected<list> read(std::string_view from, std::string_view to, std::size_t limit) const;
  void remember(std::string&& key, bytes&& value) const;

  reader committed_;
  std::vector<std::string> created_; ///< since the last commit began
  std::size_t created_before_turn_ = 0;
  mutable error failure_;
  /// Small values as they are on the disk. A read from there costs as much as a whole turn.
  mutable std::unordered_map<std::string, bytes, key_hash, std::equal_to<>> recent_;
  mutable std::size_t recent_bytes_ = 0;
};

} // namespace hanse::internal
