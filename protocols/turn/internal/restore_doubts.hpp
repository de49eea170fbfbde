// What a restored engine must ask others before it acts. Since the backup, an asker may have withdrawn a question that
// the engine has postponed, and a sibling may have taken over some of its keys.
//
// A stored question waits until its asker says whether it still wants the answer. If it does not, the question may have
// been handled or withdrawn, so it becomes a dead letter.
//
// A backup from before a change of the keys does not even name the siblings. So the engine asks all engines with its
// protocols. Its objects wait until one engine answers as a sibling, or until all deny that they are siblings. If a key
// belongs to a sibling now, its object goes on waiting until that sibling claims it.
//
// Only a peer can name an engine that is newer than the backup. An engine cannot wait for a peer that may be gone for
// good, so it asks again when its node has first linked to an established one, however late that is. For a day, it
// also looks for new engines after each link. The backup may not know a sibling's node, so the word or the silence of
// any engine can make keys wait. Only an engine of an established node can answer for the others.
//
//   row_kind::restored, 'b'                               [restores]: the data has gone back, and this is not done yet
//                       'a'                               []: it has asked only the engines that its node knew alone
//                       's'                               the members that `summary` lists
//                       'q', asker, conversation, index   [doubt]
//                       'k', key                          []: its new engine lacks the object, which cannot move yet
#pragma once

#include "hanse/protocols/turn/internal/kept_messages.hpp"
#include "hanse/protocols/turn/internal/key_spread.hpp"
#include "hanse/protocols/wire/message_clock.hpp"

#include <set>

namespace hanse::internal {

/// What the host knows when an engine starts.
struct restore_news {
  bool has_gone_back = false;  ///< its `gone_back_row` may not be on the disk yet
  bool is_one_of_many = false; ///< then only an engine with objects looks for siblings, because each search costs
};

/// When peers have linked to the node since its start; 0: never.
struct link_times {
  time_us first_established_us = 0, last_us = 0;
};

/// A durable engine that may share the keys of the restored engine.
struct possible_sibling {
  identity engine;
  bool is_awaited = false; ///< the objects wait for its answer
};

/// The row with which the host tells the next start that the data has gone back. It counts at least these restores.
std::pair<std::string, bytes> gone_back_row(std::uint64_t restores);

/// Functions that return an `expected` can fail with the errors of the disk. Not thread-safe.
class restore_doubts {
public:
  /// The numbers are stored.
  enum class doubt : std::uint8_t { none, open, unwanted };

  restore_doubts(const identity& engine, turn_rows& rows, engine_header& header, const time_us& now_us)
      : engine_(engine), rows_(rows), header_(header), now_us_(now_us) {}

  /// Returns whether the data has just gone back, and has written to `rows.next` then.
  expected<bool> load(const restore_news& news, const std::optional<key_spread>& spread);

  /// Takes how often the node was restored, which it learns from its peers. So the engine's count rises even if an
  /// earlier restore of the same backup has used the next one. It writes to `rows.next`.
  void count_restores_of_node(std::uint64_t count);

  /// Whether the message with this number is old enough that the replaced engine may have handled or forwarded it.
  bool may_have_forgotten(std::uint64_t number) const noexcept { return number <= forgotten_number_; }

  /// Returns the messages that are due. It writes to `rows.next`.
  expected<std::vector<post>> ask();
  time_ms next_timer() const noexcept;

  /// Returns the engines for whose word something waits.
  expected<std::set<identity>> awaited_askers() const;
  const std::vector<identity>& owners() const noexcept { return owners_; }      ///< of the keys, if they are in doubt
  const std::set<identity>& silent_engines() const noexcept { return silent_; } ///< all keys wait for them
  bool has_keys() const noexcept { return has_keys_; } ///< otherwise it may be an engine without objects

  /// Whether the keys may have changed in a way that the engine's own key_spread does not show.
  bool may_miss_change() const noexcept { return awaits_answers_ || is_alone_ || !owners_.empty(); }

  /// Whether the engine has missed a change, or still asks about that.
  bool doubts_keys() const noexcept { return !owners_.empty() || (may_miss_change() && is_searching()); }
  bool is_about(const digest& change) const noexcept { return change == change_; }

  /// Gives up asking, in the open turn. Returns the questions that have waited.
  expected<std::vector<kept_message>> end_waiting();

  // --- questions; these write to the open turn ---

  expected<doubt> about(const identity& asker, const question_id& question) const;

  /// Returns the question if it has waited for this word.
  expected<std::optional<kept_message>> settle(const identity& asker, const question_id& question, bool is_wanted);
  void forget(const identity& asker, const question_id& question);

  // --- keys ---

  bool holds_turns() const noexcept { return now() < held_until_ms_; } ///< siblings may be about to answer

  /// Whether the host shall find the engines that may be siblings, and give them to `ask_for_owners`.
  bool begin_search();
  std::vector<post> ask_for_owners(std::vector<possible_sibling> engines, const std::optional<key_spread>& spread);
  void note_waiting_key();
  void note_links(const link_times& links) noexcept;

  /// These five functions write to the open turn. No key moves without a sibling, so one that is up to date answers for
  /// all engines.
  void hear_from(const identity& engine, bool is_up_to_date);
  void hear_of_owners(const identity& from, bool is_trusted, const digest& change, std::vector<identity> owners);
  void take_change(const key_spread& next);
  void keep_key(std::string_view key);
  expected<unit> finish_change(const digest& change);

  /// Returns the engine that may have this key by now, or none.
  expected<identity> rival_for(std::string_view key) const;

private:
  time_ms now() const noexcept { return now_us_ / 1000; }
  bool is_searching() const noexcept {
    return (awaits_answers_ && has_keys_) || peers_known_ms_ != 0 || holds_turns() || now() < search_until_ms_;
  }
  bytes summary() const;
  expected<unit> doubt_questions();
  void await_answers();
  void stop_awaiting_answers();
  void forget_being_alone(turn_rows::changes& rows);
  expected<unit> forget_owners();

  const identity engine_;
  turn_rows& rows_;
  engine_header& header_;
  const time_us& now_us_;

  std::optional<std::uint64_t> restores_of_backup_; ///< set if the data has gone back at this start
  std::uint64_t forgotten_number_ = 0;

  bool has_questions_ = false;
  std::string asked_until_; ///< the row at which this round goes on
  time_ms ask_ms_ = 0, ask_pause_ms_ = 0;

  digest change_;
  std::vector<identity> owners_;
  std::set<identity> candidates_; ///< the engines that were asked whether they are siblings
  std::set<identity> silent_;     ///< the awaited candidates that have not answered
  std::set<identity> answered_;   ///< the awaited candidates whose answers have decided nothing
  bool awaits_answers_ = false, has_keys_ = false, is_alone_ = false;
  time_ms peers_known_ms_ = 0; ///< when an engine that was alone asks again
  time_ms answers_due_ms_ = 0; ///< of the latest new candidates
  time_us last_link_us_ = 0;
  time_ms search_ms_ = 0, search_pause_ms_ = 0, search_until_ms_ = 0, held_until_ms_ = 0;
};

} // namespace hanse::internal
