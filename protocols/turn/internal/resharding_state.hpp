// What an engine stores about the engines with which it shares its keys (key_moves.hpp).
//
//   row_kind::resharding, 's'                            a resharding_state
//                         'k', key                       a key_transfer, while the key is on its way
//                         'q', asker, workflow, index    [key] of a durable call that the engine has passed on
#pragma once

#include "hanse/protocols/turn/internal/engine_state.hpp"
#include "hanse/protocols/turn/key_change.hpp"
#include "hanse/protocols/wire/call_header.hpp"

namespace hanse::internal {

inline constexpr std::size_t resharding_engines_max = 256;

/// The last change of the engines that share the keys. All lists ascend.
struct resharding_state {
  /// The numbers are stored.
  enum class stage : std::uint8_t {
    greeting, ///< no key moves before all engines have the change
    offering,
    offered,
    finished, ///< this engine has all of its keys and no others
  };

  std::vector<identity> from = {}, to = {};
  stage at = stage::greeting;
  std::vector<identity> unfinished = {}; ///< the other engines that have not offered all their keys
  std::vector<identity> siblings = {};   ///< the other engines of this change and of all earlier ones
  digest earlier = {};                   ///< the name of the change before
  std::vector<identity> lost = {};

  digest name() const;
  bool is_lost(const identity& engine) const { return std::ranges::binary_search(lost, engine); }

  /// Returns the other engines of both lists, except those that are lost.
  std::vector<identity> others(const identity& self) const;
};

/// Returns what an engine has after it has been told of a change. Errors: `bad_value`, and `stale` if the change cannot
/// follow the one that the engine has.
expected<resharding_state> next_resharding(const std::optional<resharding_state>& present, const identity& self,
                                           const key_change& requested);

struct key_transfer {
  /// The numbers are stored.
  enum class kind : std::uint8_t {
    kept,     ///< the key belongs to `other`, but is still here
    lent,     ///< the key belongs here, but `other` still has it and gets its messages
    claimed,  ///< the key belongs here, and its messages wait for the answer of `other`
    disputed, ///< both this engine and `other` have an object with the key
    detoured, ///< as `kept`, but its messages go through `other` and come back, because earlier ones may be there
  };

  bool is_kept() const noexcept { return is == kind::kept || is == kind::detoured; }

  std::string key;
  kind is = kind::kept;
  identity other = {};
};

// All of these can fail with the errors of the disk. They write to the open turn, even beyond the quota.

expected<std::optional<resharding_state>> read_resharding(const turn_rows& rows);
expected<unit> write_resharding(engine_state& state, const resharding_state& resharding);

expected<std::optional<key_transfer>> read_key_transfer(const turn_rows& rows, std::string_view key);
expected<std::vector<key_transfer>> scan_key_transfers(const turn_rows& rows, std::string_view from, std::size_t limit);
expected<unit> write_key_transfer(engine_state& state, const key_transfer& entry);
expected<unit> erase_key_transfer(engine_state& state, std::string_view key);

expected<std::optional<std::string>> key_of_forwarded_call(const turn_rows& rows, const identity& asker,
                                                           const question_id& call_id);
expected<std::size_t> count_forwarded_calls(const turn_rows& rows, std::size_t limit);
expected<unit> note_forwarded_call(engine_state& state, const identity& asker, const question_id& call_id,
                                   std::string_view key);
expected<unit> forget_forwarded_call(engine_state& state, const identity& asker, const question_id& call_id);

} // namespace hanse::internal
