// The idempotency keys of a durable engine. They stay on the disk, beside the quota, and follow their objects.
//
//   row_kind::idempotency, caller, engine, number      an idempotency_record
//   row_kind::index, 0xfe, forget_ms, caller, number   [node, object]: whose share it takes, in the order of expiry
//   row_kind::index, 0xfd, object, 0, caller, number   [], if its request has run at that object
//   row_kind::index, 0xfb, caller, number              an idempotency_record with the answer, if the first one has
//                                                      `answer_too_large`
//
// Several requests with one key can wait at once, because siblings forward them. So each try of a request looks at the
// record. Its kind is `ask` until one of them has run.
#pragma once

#include "hanse/protocols/routing/idempotency_table.hpp"
#include "hanse/protocols/turn/internal/turn_rows.hpp"

#include <set>

namespace hanse::internal {

/// It writes to `rows.next`. All functions can fail with the errors of the disk. Not thread-safe.
class idempotency_rows {
public:
  struct verdict {
    bool may_run = false;
    std::optional<idempotency_table::outcome> answer = {}; ///< none: it gets the answer of the open request
  };

  idempotency_rows(turn_rows& rows, const identity& engine, std::uint64_t quota_bytes);

  /// It also takes the records that lack an index, or have an earlier identity of the engine.
  expected<unit> load();

  /// Call it before each try. Errors: `bad_value` (the key belongs to another request), `queue_full`.
  expected<verdict> check(const inbound& request, time_ms now);

  /// Call one of these after a turn, and before its answer.
  expected<unit> note_waiting(const inbound& request, time_ms now);
  expected<unit> note_run(const inbound& request, const std::optional<std::string>& object, time_ms now);

  /// Returns the ids of the repetitions that get this answer, too. None: its request has no key.
  expected<std::optional<std::vector<message_id>>> answered(const envelope& answer);

  void close_all();                     ///< the open requests are in doubt
  void reopen(const envelope& request); ///< but this one is stored, and will get its answer

  expected<unit> sweep(time_ms now);
  expected<unit> drop(const identity& node); ///< its keys, unless their requests are open

  /// Returns the first object from `from` on that has keys here. It may have ended.
  expected<std::optional<std::string>> next_object(std::string_view from) const;

  /// Returns some records of an object for `adopt`, or no bytes. The open turn takes them off the object's list.
  expected<bytes> hand_over(std::string_view object);

  /// Calls `take` with pages of the records that Hanse 0.6 has stored, which name no object and no node, for `adopt`.
  expected<unit> for_each_old_page(const std::function<void(byte_view)>& take) const;
  expected<unit> adopt(const std::optional<std::string>& object, byte_view records, time_ms behind_ms, time_ms now);

private:
  struct entry {
    idempotency_record record;
    std::optional<identity> node = {};
    std::optional<std::string> object = {};
  };
  struct open_request {
    std::vector<message_id> repetitions = {};
    bool has_run = false;
  };

  // The name of a key is its caller and its number.
  std::string record_row(std::string_view name) const;
  expected<std::optional<entry>> read(std::string_view name) const;
  expected<entry> read_or_make(const inbound& request, time_ms now) const;
  expected<unit> write(const std::string& name, const std::optional<entry>& next); ///< none erases it
  expected<unit> note_old_runs(std::set<std::string> names);
  void charge(const entry& e, std::int64_t sign);
  expected<std::size_t> large_answer_size(std::string_view name, const entry& e) const; ///< 0: it has no such row
  expected<unit> write_answer(const std::string& name, entry e, const idempotency_table::outcome& end);
  expected<idempotency_table::outcome> read_answer(std::string_view name, const entry& e) const;
  bool has_space_for_grace() const;
  expected<unit> forget(const std::string& name);

  turn_rows& rows_;
  const identity engine_;
  const std::uint64_t bytes_max_;
  std::uint64_t bytes_ = 0;
  std::map<identity, std::uint64_t> bytes_by_node_;
  quota<> large_answers_;
  std::map<std::string, std::map<message_id, open_request>> open_; ///< by name
  std::map<std::pair<identity, message_id>, std::string> names_;   ///< of the open requests
  time_ms sweep_ms_ = 0;
  bool gave_grace_ = false; ///< in the last sweep
};

} // namespace hanse::internal
