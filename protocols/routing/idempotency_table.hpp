// Requests with an idempotency key: the engine handles the first one, and repetitions get the same answer. So a caller
// that was told `in_doubt` can safely repeat its request. The router has this table for plain engines. A durable
// engine has protocols/turn/internal/idempotency_rows.hpp.
#pragma once

#include "hanse/crypto/hash.hpp"
#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/wire/capacity.hpp"
#include "hanse/protocols/wire/durable.hpp"
#include "hanse/protocols/wire/quota.hpp"

#include <map>
#include <tuple>

namespace hanse {

inline constexpr std::string_view idempotency_records = "idempotency"; ///< the table where they are stored
inline constexpr std::uint32_t idempotency_ms = ttl_max_ms;            ///< a key is remembered for at least so long

/// After `idempotency_ms`, a key stays for so much longer, unless new keys need its place. Both add up to seven days.
inline constexpr time_ms idempotency_grace_ms = 7 * 24 * 3'600'000ULL - idempotency_ms;

/// The largest answer that every key has a place for, and that travels with its key to other nodes. Larger answers
/// share a quota of their own, so that they never keep a new key out.
inline constexpr std::size_t idempotent_answer_max = 4096;

class idempotency_table {
public:
  /// The outcome of an earlier request with the same key.
  struct outcome {
    message_kind kind = message_kind::fault; ///< or reply
    shared_bytes body;
  };
  struct verdict {
    bool is_first = false;         ///< hand it to the engine once `change` is durable
    std::optional<outcome> answer; ///< of a repetition; none: the engine still works on it
    std::optional<record> change = {};
  };

  idempotency_table() : idempotency_table(internal::capacity{}) {}
  explicit idempotency_table(const internal::capacity& limits)
      : per_caller_max_(limits.idempotency_keys_per_caller), key_shares_(limits.idempotency_keys),
        large_answers_(limits.idempotency_keys.size() * large_answer_bytes_per_key) {}

  /// Restores a record, which takes room but no node's share. Unanswered requests are in doubt. Errors: those of
  /// msgpack_reader, `bad_version`.
  expected<unit> restore(const record& r);

  /// Returns the records of an engine's keys, for the node that it moves to.
  std::vector<record> records_of(const identity& engine) const;

  /// Restores such a record, and returns false if its key is known already. Errors: those of `restore`, `bad_value`
  /// (the record is of another engine).
  expected<bool> adopt(const identity& engine, const record& r);

  /// Adds a request with a key, and charges `from` for it. Errors: `bad_value` (the key belongs to another request),
  /// `queue_full`.
  expected<verdict> take(const envelope& request, time_ms now, const account& from = {});

  /// Whether the request's key is remembered.
  bool knows(const envelope& request) const {
    return entries_.contains({request.source, request.destination, request.idempotency_key()});
  }

  /// Forgets a request that was the first with its key, and that its engine has not handled after all.
  void undo(const envelope& request);

  /// The engine has stored this request and will still answer it, although it has restarted.
  void reopen(const envelope& request);

  /// An engine of this node answers. Returns the ids of the other requests that get this answer, and what to store.
  std::pair<std::vector<message_id>, std::optional<record>> answered(const envelope& answer);

  /// The engine has ended. Its unanswered requests are in doubt.
  void engine_removed(const identity& engine);

  /// Forgets old entries, and returns the records to erase.
  std::vector<record> sweep(time_ms now);

  /// Forgets entries that are older than `idempotency_ms`, after `take` has found no place for a key of this caller.
  /// Returns the records to erase.
  std::vector<record> make_room(const identity& caller, time_ms now);

  /// Forgets the answered requests of a node, and returns the records to erase.
  std::vector<record> drop(const identity& node);

  bool empty() const noexcept { return entries_.empty(); }

private:
  static constexpr std::size_t large_answer_bytes_per_key = 1024;

  using key = std::tuple<identity, identity, std::uint64_t>; ///< caller, engine, idempotency key
  struct entry {
    digest request; ///< of its protocol and body
    time_ms forget_ms = 0;
    std::vector<message_id> waiting = {}; ///< ids of the requests; empty once there is an outcome
    outcome end = {};
    identity node = {}; ///< whose share it takes
  };
  using table = std::map<key, entry>;

  static record record_of(const key& k, const entry* e); ///< null: erases it
  static expected<key> key_in(const record& r);
  table::iterator erase(table::iterator gone);
  std::vector<record> forget_due(time_ms until, const identity& caller = {}); ///< none: of all callers
  void keep_answer(entry& e, outcome end);

  internal::limit per_caller_max_;
  quota<> key_shares_, large_answers_;
  time_ms made_room_ms_ = 0;
  bool lacks_answer_space_ = false; ///< since the last sweep
  table entries_;
  std::map<identity, std::size_t> per_caller_;
  std::map<std::pair<identity, message_id>, key> open_; ///< by caller and request
};

namespace internal {

/// The kind of `end` is `ask` until there is an answer.
struct idempotency_record {
  digest request;
  time_ms forget_ms = 0;
  idempotency_table::outcome end = {};
};
bytes encode_idempotency_record(const idempotency_record& record);
expected<idempotency_record> decode_idempotency_record(byte_view value);

digest digest_of_request(const envelope& request);
expected<unit> check_same_request(const digest& first, const envelope& repetition); ///< error: `bad_value`

/// Returns none if the engine has not handled the request, so that it may get a repetition.
std::optional<idempotency_table::outcome> outcome_to_remember(const envelope& answer);

/// Stands for an answer that is larger than `idempotent_answer_max`, where that answer has no place.
const idempotency_table::outcome& answer_too_large();

} // namespace internal
} // namespace hanse
