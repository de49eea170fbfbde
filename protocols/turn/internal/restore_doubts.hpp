// What a restored engine does not act on. Since the backup, an asker may have withdrawn a durable call that the engine
// has postponed, and a sibling may have taken over some of its keys.
//
// A stored durable call waits until its asker says whether it still wants the answer. If it does not, the call
// may have been handled or withdrawn, so it becomes a dead letter.
//
// A key waits only on evidence that it has moved: the backup shows an unfinished resharding, or the engine has signed a
// resharding_record since. It waits until the operator has repeated that resharding, and the new engine has claimed it.
//
//   row_kind::restored, 'b'                               [restores]: the data has gone back, and this is not done yet
//                       's'                               the members that `summary` lists
//                       'q', asker, workflow, index       [doubt]
//                       'k', key                          []: its new engine lacks the object, which cannot move yet
#pragma once

#include "hanse/protocols/turn/internal/kept_messages.hpp"
#include "hanse/protocols/turn/internal/resharding_record.hpp"
#include "hanse/protocols/turn/internal/resharding_state.hpp"
#include "hanse/protocols/wire/message_clock.hpp"

#include <set>

namespace hanse::internal {

/// The row with which the host tells the next start that the data has gone back. It counts at least these restores.
std::pair<std::string, bytes> gone_back_row(std::uint64_t restores);

/// Functions that return an `expected` can fail with the errors of the disk. Not thread-safe.
class restore_doubts {
public:
  /// The numbers are stored.
  enum class doubt : std::uint8_t { none, open, unwanted };

  restore_doubts(const identity& engine, turn_rows& rows, engine_header& header, const time_us& now_us)
      : engine_(engine), rows_(rows), header_(header), now_us_(now_us) {}

  /// Returns whether the data has just gone back, and has written to `rows.next` then. The host says `has_gone_back`
  /// if it knows so, because its `gone_back_row` may not be on the disk yet.
  expected<bool> load(bool has_gone_back, const std::optional<resharding_state>& resharding);

  /// Takes how often the node was restored, which it learns from its peers. So the engine's count rises even if an
  /// earlier restore of the same backup has used the next one. It writes to `rows.next`.
  void count_restores_of_node(std::uint64_t count);

  /// Whether the message with this number is old enough that the replaced engine may have handled or forwarded it.
  bool may_have_forgotten(std::uint64_t number) const noexcept { return number <= forgotten_number_; }

  /// Returns the messages that are due. It writes to `rows.next`.
  expected<std::vector<post>> ask();
  time_ms next_timer() const noexcept;

  /// Returns the engines for whose word a durable call waits.
  expected<std::set<identity>> awaited_askers() const;

  /// The owners of the keys by a change that the engine has missed. Empty if it has missed none.
  const std::vector<identity>& owners() const noexcept { return owners_; }
  bool has_missed_change() const noexcept { return !owners_.empty(); }
  bool is_about(const digest& change) const noexcept { return change == change_; }

  /// Ends all doubts, in the open turn. Returns the durable calls that have waited.
  expected<std::vector<kept_message>> end_waiting();

  // --- durable calls; these write to the open turn ---

  expected<doubt> about(const identity& asker, const question_id& call_id) const;

  /// Returns the durable call if it has waited for this word.
  expected<std::optional<kept_message>> settle(const identity& asker, const question_id& call_id, bool is_wanted);
  void forget(const identity& asker, const question_id& call_id);

  // --- keys; these write to the open turn, too ---

  /// Takes a record that this engine has signed, perhaps in an incarnation that it has forgotten.
  void hear(const resharding_record& record, const std::optional<resharding_state>& resharding);
  void note_own_record(std::uint64_t version);
  void take_change(const resharding_state& next);
  void keep_key(std::string_view key);
  expected<unit> finish_change(const digest& change);

  /// Returns the engine that may have this key by now, or none.
  expected<identity> rival_for(std::string_view key) const;

private:
  time_ms now() const noexcept { return now_us_ / 1000; }
  bytes summary() const;
  expected<unit> doubt_calls();
  expected<unit> forget_owners();

  const identity engine_;
  turn_rows& rows_;
  engine_header& header_;
  const time_us& now_us_;

  std::optional<std::uint64_t> restores_of_backup_; ///< set if a restore is counted at this start
  std::uint64_t forgotten_number_ = 0;

  bool has_calls_ = false;
  std::string asked_until_; ///< the row at which this round goes on
  time_ms ask_ms_ = 0, ask_pause_ms_ = 0;

  digest change_;
  std::vector<identity> owners_;
  std::uint64_t known_version_ = 0; ///< records up to this version tell nothing new
};

} // namespace hanse::internal
