// How keys move between engines while calls go on. An operator tells each engine the same change: the list of engines
// that have the keys, and the list of those that shall have them. `rendezvous` picks a key's engine from either list.
//
// An engine that gets a message for a key of another one passes it on, and sends the answer in its own name. So callers
// may use either list. Only a key's new engine starts its move, in these words of sibling_messages.hpp:
//
//   old engine                       new engine
//   offer                     ->     the key's messages wait from now on; they also do if one comes before any offer
//                             <-     claim
//   object, or stays          ->     the messages run, or go to the old engine until its next offer
//
// Messages between two engines keep their order. So all that the new engine has passed on arrives before its claim, and
// all that the old one passes on arrives after the object.
//
// An object stays while it has a workflow or undelivered messages. Only its old engine can take the answers and
// withdraw the durable calls, and nothing that the object sends later may overtake those. A key without an object
// can stay for that reason, too, after the old engine has passed on some of its messages. Those come back, so the later
// ones take the same detour.
#pragma once

#include "hanse/protocols/turn/internal/idempotency_rows.hpp"
#include "hanse/protocols/turn/internal/packed_objects.hpp"
#include "hanse/protocols/turn/internal/resharding_state.hpp"
#include "hanse/protocols/turn/internal/restore_doubts.hpp"
#include "hanse/protocols/turn/internal/sibling_messages.hpp"
#include "hanse/protocols/turn/internal/sibling_rules.hpp"

namespace hanse::internal {

/// Functions that return an `expected` write to the open turn, and can fail with the errors of the disk.
/// Not thread-safe.
class key_moves {
public:
  /// The parts of the turn_machine that it works with.
  struct parts {
    turn_rows& rows;
    engine_header& header;
    engine_state& state;
    turn_objects& objects;
    object_packer packer;
    idempotency_rows& keys;
    const turn_outbox& outbox;
    restore_doubts& doubts;
    const time_us& now_us;
    std::function<void(post)> send; ///< takes what the turn sends
    std::function<void(turn_report)> report;
    std::function<void(resharding_record)> publish; ///< after the turn's commit
  };

  /// `limits` must outlive it.
  key_moves(const identity& engine, const identity& node, const capacity& limits, parts of_machine)
      : engine_(engine), node_(node), limits_(limits), m_(std::move(of_machine)) {}

  expected<unit> load();
  void set_rules(const engine_access* access) { rules_.set_own(access); } ///< null: it has none

  // --- for operators ---

  /// Returns what `change` would store. Errors: those of `next_resharding`, `permission_denied` if the engine
  /// subscribes to a topic, `bad_value` if it has objects but is not among the engines that have the keys, and `stale`
  /// if a restore has brought back objects that another change has moved.
  expected<resharding_state> plan(const key_change& requested) const;
  expected<unit> change(const key_change& requested);

  const std::optional<resharding_state>& resharding() const noexcept { return resharding_; }
  const std::set<identity>& unheard() const noexcept { return unheard_; } ///< they have not said that they have it

  /// No key moves while this fails. Errors: those of `sibling_rules::check`.
  expected<unit> check_siblings() const { return resharding_ ? rules_.check(*resharding_) : ok(); }

  /// Errors: `permission_denied` if another engine has the key, or may have it.
  expected<unit> check_here(std::string_view key) const;

  /// As that of turn_objects. An object that has moved away counts as alive, because only its next engine knows.
  expected<unit> check_alive(byte_view message) const;

  // --- for the turn_machine ---

  /// As `turn_objects::open`. It also returns none if it has passed the turn's message on, or if that waits for its
  /// object. Errors: also `table_full` before the change has begun, which `is_too_early` tells from other causes.
  expected<std::optional<bytes>> open(std::string_view key);
  bool is_too_early() const noexcept { return turn_.is_too_early; }

  /// Returns the state that `open` would return, and changes nothing. Returns none, too, if the key may have to move.
  expected<std::optional<bytes>> peek(std::string_view key) const;

  bool is_sibling(const identity& engine) const {
    return resharding_ && std::ranges::binary_search(resharding_->siblings, engine);
  }

  /// Compares the engine's data with its latest record that the node has, if any. It publishes a record that is
  /// missing.
  void compare_with(const std::optional<resharding_record>& known);

  /// Takes `owners_wanted`, which may come from any engine.
  expected<unit> repeat_claims(const identity& from);

  /// Returns the result for the sender if a message of a sibling cannot be taken.
  expected<std::optional<errc>> screen(const envelope& message) const;

  /// Takes a message that has passed `screen`. Returns the message that it carries for an object, if any.
  /// Errors: also those of its decoders.
  expected<std::optional<inbound>> take(const envelope& message);

  /// Sends the turn's notice after its durable call, if that has gone to another engine. Returns whether it has gone.
  expected<bool> follow_call(const question_id& call_id);

  /// Returns the messages that bring an answer to the sibling that is its source.
  std::vector<post> relay(const post& answer);

  std::size_t passed_on() const noexcept { return turn_.passed_on; } ///< messages that the turn gives to siblings
  expected<unit> finish_turn();
  void end_turn() { turn_ = {}; }

  /// Greets the other engines, or offers them some keys.
  expected<unit> sweep();
  bool begin_sweep(); ///< returns true once for each time that `sweep` is due
  time_ms next_sweep_ms() const noexcept { return sweep_ms_; }

private:
  struct place {
    enum class kind : std::uint8_t {
      here,
      leaving,   ///< here, and offered
      elsewhere, ///< `engine` has the key, or knows where it is
      claimed,   ///< from `engine`
      unclaimed, ///< `engine` may have the key
      unsettled, ///< the same, but the change has not begun
      doubted,   ///< here by the backup, but `engine` may have taken it since
    };
    kind is = kind::here;
    identity engine = {};
    bool is_disputed = false, has_detour = false;
  };
  struct open_turn {
    identity carrier = {}; ///< the sibling that has passed the turn's message on
    std::optional<std::string> key = {};
    bool is_too_early = false;
    std::size_t passed_on = 0;
    std::optional<std::string> disputed = {}; ///< the key of the open object, if a sibling has one, too
  };

  time_ms now() const noexcept { return m_.now_us / 1000; }
  expected<object_head> head_of_key(std::string_view key) const;
  expected<place> place_of(std::string_view key) const;
  expected<place> place_for_turn(std::string_view key) const;
  expected<std::optional<std::string>> next_object(std::string_view from) const;
  expected<unit> check_no_stale_objects(const resharding_state& next) const;
  void resume_resharding();
  expected<unit> reach(resharding_state::stage next);
  expected<unit> check_finished();
  void publish_record(std::uint64_t version);
  void remind_siblings();
  void tell(const identity& sibling, sibling_message_kind word, std::string_view key = {}, byte_view payload = {});

  bool must_detour(const place& at) const;
  expected<unit> keep(std::string_view key, const identity& owner);
  expected<unit> send_away(std::string_view key, const place& to);
  expected<unit> pass_on(std::string_view key, const identity& to);
  expected<unit> prepare_to_leave(std::string_view key, inbound& in);
  expected<unit> settle_in(inbound& in, time_ms behind_ms);
  bool may_leave(const inbound& in) const;
  expected<bool> is_idle(std::string_view key) const;

  expected<unit> take_word(const envelope& message, const sibling_message& said, byte_view payload);
  bool is_ready() const;
  expected<unit> take_greeting(const identity& from, sibling_message_kind word, byte_view rules);
  expected<unit> share_old_keys();
  expected<unit> take_offer(const identity& from, std::string_view key, bool is_from_backup);
  expected<unit> claim(const identity& from, std::string_view key);
  expected<unit> take_claim(const identity& from, std::string_view key);
  expected<unit> take_object(std::string_view key, byte_view wire, time_ms behind_ms);
  expected<unit> take_refusal(const identity& from, std::string_view key);
  expected<unit> take_conflict(const identity& from, std::string_view key);
  expected<std::optional<inbound>> take_carried(const identity& from, std::string key, byte_view wire, time_ms behind);
  expected<unit> take_answer(byte_view wire);

  expected<std::optional<std::string>> next_key_to_sweep() const;
  expected<unit> offer_next_objects();
  expected<unit> offer_again();
  bool is_congested(const identity& sibling) const;

  const identity engine_, node_;
  const capacity& limits_;
  parts m_;
  std::optional<resharding_state> resharding_;
  digest name_; ///< of `resharding_`
  std::set<identity> unheard_;
  sibling_rules rules_{engine_, node_};
  bool has_shared_old_keys_ = false;
  std::uint64_t record_version_ = 0; ///< of the latest resharding_record that the node has
  open_turn turn_;
  std::string swept_; ///< the key at which the sweep goes on
  time_ms sweep_ms_ = UINT64_MAX, sweep_pause_ms_ = 0;
};

} // namespace hanse::internal
