// See internal/key_moves.hpp.
#include "hanse/protocols/turn/internal/key_moves.hpp"

#include "hanse/crypto/internal/assertions.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/protocols/wire/sign_request.hpp"

// A resharding record tells a restored engine that its objects have moved. It has these limits:
//
// - A restored engine that reaches no peer with the record cannot know of the resharding, and serves its outdated
//   objects.
// - In a large network, a peer that shares no domain with the engine's node keeps the record for at most three hours
//   after that node has stopped.
// - A record can name about 50 engines. After a resharding among more engines, all objects of the restored engine wait,
//   and not only the moved objects.
// - A record reveals the identities of all engines in the resharding, even if their access rules hide them otherwise.

namespace hanse::internal {
namespace {

using resharding_stage = resharding_state::stage;

constexpr time_ms hello_pause_ms = 1000;
constexpr std::size_t keys_swept_at_once = 64;
constexpr std::size_t congested_queue_size = 256;                        ///< then a sweep slows down
constexpr time_ms congested_pause_ms = 20;                               ///< for each key
constexpr time_ms sweep_pause_min_ms = 250, sweep_pause_max_ms = 30'000; ///< between two offers of a key that stays
constexpr time_ms claim_timeout_ms = 1000;    ///< a continuation waits so long for a claim, so that it can move, too
constexpr std::size_t listed_key_bytes = 256; ///< in an error

/// The payload of an offer whose object may have moved since the sender's backup.
bytes from_backup() {
  return encode_array(true);
}

question_id call_id_of_request(const envelope& message) {
  const auto call = read_call(message.body.view());
  return call ? arrived_call_of(message, call->header) : question_id{};
}

/// Returns by how much the sender's clock is behind. A link has corrected the time of a message, but not its id.
time_ms lag_of_sender(const envelope& message) {
  return message.sent_ms - std::min(message.sent_ms, message.id / 1000);
}

/// Returns a list that places a key at the restored engine only if the engine has that key both before and after the
/// change. The object of a key that it gains may still be at a sibling. The restored engine comes last, so a list
/// that is cut short places no key at it.
std::vector<identity> owners_for(const identity& restored, const resharding_state& resharding) {
  auto owners = resharding.others(restored);
  if (std::ranges::binary_search(resharding.from, restored) && std::ranges::binary_search(resharding.to, restored))
    owners.push_back(restored);
  return owners;
}

bool is_about_change(sibling_message_kind word) {
  return word != sibling_message_kind::message && word != sibling_message_kind::answer &&
         word != sibling_message_kind::keys;
}

} // namespace

// --- the change ---

expected<unit> key_moves::load() {
  HANSE_TRY(resharding_, read_resharding(m_.rows));
  if (resharding_) resume_resharding();
  return ok();
}

void key_moves::resume_resharding() {
  name_ = resharding_->name();
  const auto others =
      resharding_->at == resharding_stage::greeting ? resharding_->others(engine_) : std::vector<identity>{};
  unheard_ = {others.begin(), others.end()};
  rules_.forget_others();
  swept_.clear();
  sweep_pause_ms_ = sweep_pause_min_ms;
  sweep_ms_ = resharding_->at == resharding_stage::offered ? now() + sweep_pause_ms_ : 0;
}

expected<resharding_state> key_moves::plan(const key_change& requested) const {
  HANSE_TRY(const auto topics, m_.rows.scan(row_key(row_kind::subscription), {}, 1));
  if (!topics.empty())
    return error{errc::permission_denied, "the engine subscribes to a topic, so an object that moves could get an "
                                          "event twice; let another engine subscribe and send the messages"};
  HANSE_TRY(auto next, next_resharding(resharding_, engine_, requested));
  HANSE_TRY(const auto objects, m_.rows.scan(row_key(row_kind::object), {}, 1));
  if (next.at == resharding_stage::greeting && !objects.empty() && !std::ranges::binary_search(next.from, engine_))
    return error{errc::bad_value, "the engine has objects; add it to the engines that have the keys"};
  if (next.at == resharding_stage::greeting && m_.doubts.has_missed_change()) HANSE_CHECK(check_no_stale_objects(next));
  return next;
}

/// Only the engine to which an object has moved can tell that a copy is stale. Any other engine would take it.
expected<unit> key_moves::check_no_stale_objects(const resharding_state& next) const {
  const bool is_other_change = !m_.doubts.is_about(next.name()) && !m_.doubts.is_about(name_);
  std::string from, stale;
  while (stale.size() < listed_key_bytes) {
    HANSE_TRY(const auto key, next_object(from));
    if (!key) break;
    HANSE_TRY(const auto rival, m_.doubts.rival_for(*key));
    if (rendezvous(*key, next.from) != engine_ || (rival && is_other_change)) stale += " \"" + *key + '"';
    from = *key + '\1';
  }
  if (stale.empty()) return ok();
  return error{errc::stale,
               "the engine was restored, and another resharding may have moved some of its objects, such as" + stale +
                   ". If that was the last one, repeat it first. After an earlier one, erase the copies here. If there "
                   "was none, run `hanse engine resume " +
                   to_string(engine_) + " --end-waiting`"};
}

expected<unit> key_moves::change(const key_change& requested) {
  HANSE_TRY(const auto next, plan(requested));
  if (resharding_ && next.name() == name_ && next.lost == resharding_->lost) return ok();
  HANSE_CHECK(write_resharding(m_.state, next));
  m_.doubts.take_change(next);
  has_shared_old_keys_ = false;
  resharding_ = next;
  resume_resharding();
  return ok();
}

expected<unit> key_moves::reach(resharding_stage next) {
  if (resharding_->at >= next) return ok();
  m_.doubts.take_change(*resharding_); // the record of an earlier change may have come while this engine was greeting
  // The version is above the numbers in every earlier backup. The record leaves before the first object does.
  if (resharding_->at == resharding_stage::greeting)
    publish_record(std::max(record_version_, m_.header.next_number(m_.now_us) / 1000) + 1);
  resharding_->at = next;
  HANSE_CHECK(write_resharding(m_.state, *resharding_));
  remind_siblings();
  if (next == resharding_stage::finished) HANSE_CHECK(m_.doubts.finish_change(name_));
  resume_resharding();
  return ok();
}

expected<unit> key_moves::check_finished() {
  if (resharding_->at != resharding_stage::offered || !resharding_->unfinished.empty()) return ok();
  HANSE_TRY(const auto transfers, scan_key_transfers(m_.rows, {}, 1));
  return transfers.empty() ? reach(resharding_stage::finished) : ok();
}

void key_moves::compare_with(const std::optional<resharding_record>& known) {
  if (known) m_.doubts.hear(*known, resharding_);
  if (known) record_version_ = std::max(record_version_, known->version);
  if (!resharding_ || resharding_->at == resharding_stage::greeting) return;
  if (!m_.header.was_restored) {
    const bool is_published = known && known->change == name_ && known->node == node_;
    if (!is_published && record_version_ == (known ? known->version : 0))
      publish_record(std::max(record_version_, now()) + 1);
  } else if (record_version_ == 0 || (known && known->change == name_ && known->node != node_)) {
    // A later record may still be on its way to this node, so this version must stay below that one's.
    publish_record(record_version_ + 1);
  }
}

void key_moves::publish_record(std::uint64_t version) {
  record_version_ = version;
  m_.doubts.note_own_record(version);
  m_.publish({version, node_, name_, owners_for(engine_, *resharding_)});
}

/// A sibling waits for the answer to a claim that the forgotten incarnation has confirmed, until it hears of the
/// restore.
void key_moves::remind_siblings() {
  if (!m_.doubts.has_missed_change()) return;
  for (const auto& sibling : resharding_->others(engine_)) tell(sibling, sibling_message_kind::owners_wanted);
}

void key_moves::tell(const identity& sibling, sibling_message_kind word, std::string_view key, byte_view payload) {
  const auto number = m_.header.next_number(m_.now_us);
  for (auto& p : sibling_posts(engine_, sibling, {word, name_, std::string{key}}, number, payload))
    m_.send(std::move(p));
}

// --- where a key is ---

expected<object_head> key_moves::head_of_key(std::string_view key) const {
  HANSE_TRY(const auto stored, m_.rows.get(object_row(key, object_part::head)));
  return decode_object_head(stored);
}

expected<key_moves::place> key_moves::place_of(std::string_view key) const {
  using kind = place::kind;
  if (!resharding_) return place{};
  const auto at = resharding_->at;
  if (at == resharding_stage::offering || at == resharding_stage::offered) {
    HANSE_TRY(const auto transfer, read_key_transfer(m_.rows, key));
    if (transfer && transfer->is_kept())
      return place{
          .is = kind::leaving, .engine = transfer->other, .has_detour = transfer->is == key_transfer::kind::detoured};
    if (transfer && transfer->is == key_transfer::kind::disputed) return place{.is_disputed = true};
    if (transfer)
      return place{transfer->is == key_transfer::kind::lent ? kind::elsewhere : kind::claimed, transfer->other};
  }
  const auto owner = rendezvous(key, at == resharding_stage::greeting ? resharding_->from : resharding_->to);
  const auto former = resharding_->unfinished.empty() ? engine_ : rendezvous(key, resharding_->from);
  if (owner == engine_ && !std::ranges::binary_search(resharding_->unfinished, former)) return place{};
  HANSE_TRY(const auto head, head_of_key(key));
  if (head.born != 0 || head.postponed != 0) return place{};
  if (at == resharding_stage::greeting) return place{kind::unsettled, owner};
  return owner == engine_ ? place{kind::unclaimed, former} : place{kind::elsewhere, owner};
}

expected<key_moves::place> key_moves::place_for_turn(std::string_view key) const {
  HANSE_TRY(const auto at, place_of(key));
  if (at.is != place::kind::here && at.is != place::kind::leaving) return at;
  HANSE_TRY(const auto rival, m_.doubts.rival_for(key));
  return rival ? place{place::kind::doubted, rival} : at;
}

expected<unit> key_moves::check_here(std::string_view key) const {
  HANSE_TRY(const auto at, place_of(key));
  if (at.is == place::kind::here || at.is == place::kind::leaving) return ok();
  return error{errc::permission_denied, "the key \"" + std::string{key} + "\" is not at this engine; turn to " +
                                            to_string(at.engine) + ", or see `hanse engine spread`"};
}

expected<unit> key_moves::check_alive(byte_view message) const {
  const auto here = m_.objects.check_alive(message);
  if (here.code() != errc::stale) return here;
  HANSE_TRY(const auto own, decode_object_message(message));
  HANSE_TRY(const auto at, place_of(own.key));
  return at.is == place::kind::elsewhere ? ok() : here;
}

// --- messages for objects ---

expected<std::optional<bytes>> key_moves::open(std::string_view key) {
  if (!resharding_ && !m_.doubts.has_missed_change()) return m_.objects.open(key);
  HANSE_TRY(auto at, place_for_turn(key));
  const bool takes_detour = must_detour(at); // it must not wait behind those that have come back
  if (takes_detour) at.is = place::kind::elsewhere;
  if (at.is == place::kind::claimed && at.engine == turn_.carrier) m_.objects.waive_limits(); // its answer is behind
  const bool blocks_claim = at.is == place::kind::doubted && at.engine == turn_.carrier; // which would end the doubt
  if (blocks_claim) m_.objects.waive_limits();
  // A stale copy must not confirm a message by postponing it, because the operator will erase that copy.
  HANSE_TRY(auto state, m_.objects.open(key, !takes_detour && (at.is != place::kind::doubted || blocks_claim)));
  if (!state) return state;
  if (at.is != place::kind::here && at.is != place::kind::leaving && !blocks_claim) {
    HANSE_CHECK(send_away(key, at));
    return std::optional<bytes>{};
  }
  const auto wait = [&](time_ms delay_ms) -> expected<std::optional<bytes>> {
    m_.objects.waive_limits();
    HANSE_CHECK(m_.objects.hold_back(key, delay_ms));
    HANSE_CHECK(m_.objects.postpone());
    HANSE_CHECK(m_.objects.close(std::nullopt));
    return std::optional<bytes>{};
  };
  if (blocks_claim) return wait(claim_timeout_ms);
  if (at.is_disputed) {
    HANSE_TRY(const auto head, head_of_key(key));
    if (head.born != 0) turn_.disputed = key;
  }
  // An object that goes from one workflow to the next can move only now.
  if (at.is == place::kind::here || !m_.objects.has_new_own_message() || m_.outbox.is_failing(at.engine)) return state;
  HANSE_TRY(const auto may_move, is_idle(key));
  if (!may_move) return state;
  tell(at.engine, sibling_message_kind::offer, key);
  return wait(claim_timeout_ms);
}

/// An operator who erases a disputed object chooses the other one. A handler that ends it does not.
expected<unit> key_moves::finish_turn() {
  if (!turn_.disputed) return ok();
  HANSE_TRY(const auto head, head_of_key(*turn_.disputed));
  return head.born == 0 ? erase_key_transfer(m_.state, *turn_.disputed) : ok();
}

expected<std::optional<bytes>> key_moves::peek(std::string_view key) const {
  HANSE_TRY(const auto at, place_for_turn(key));
  if (at.is != place::kind::here) return std::optional<bytes>{};
  return m_.objects.peek(key);
}

bool key_moves::must_detour(const place& at) const {
  return at.has_detour && turn_.carrier != at.engine && m_.objects.has_new_call() && may_leave(*m_.objects.message());
}

expected<unit> key_moves::keep(std::string_view key, const identity& owner) {
  HANSE_TRY(const auto at, place_of(key));
  const bool may_have_passed_on = at.is == place::kind::elsewhere || at.has_detour;
  return write_key_transfer(
      m_.state,
      {std::string{key}, may_have_passed_on ? key_transfer::kind::detoured : key_transfer::kind::kept, owner});
}

/// Ends the turn of an open object that is not here.
expected<unit> key_moves::send_away(std::string_view key, const place& to) {
  turn_.is_too_early = to.is == place::kind::unsettled || to.is == place::kind::doubted;
  if (to.is == place::kind::doubted)
    return error{errc::table_full, "this engine was restored, and the key \"" + std::string{key} + "\" may be at " +
                                       to_short_string(to.engine) + " by now; see `hanse node doctor`"};
  if (turn_.is_too_early)
    return error{errc::table_full, "the key \"" + std::string{key} + "\" is at " + to_short_string(to.engine) +
                                       ", and no key moves before `hanse engine spread` has reached every engine"};
  if (!m_.objects.message()) return check_here(key);
  if (to.is == place::kind::unclaimed) HANSE_CHECK(claim(to.engine, key));
  HANSE_CHECK(to.is == place::kind::elsewhere ? pass_on(key, to.engine) : m_.objects.postpone());
  return m_.objects.close(std::nullopt);
}

expected<unit> key_moves::pass_on(std::string_view key, const identity& to) {
  carried_message carried{*m_.objects.message()};
  const auto& e = carried.in.message;
  if (question_in(e.body.view()))
    return error{errc::permission_denied, "the key has moved, and only its engine can sign; ask " + to_string(to)};
  if (!may_leave(carried.in))
    return error{errc::permission_denied, "the key has moved on since this engine's last change; ask " + to_string(to)};
  HANSE_TRY(const auto has_no_asker, m_.objects.let_go());
  HANSE_CHECK(prepare_to_leave(key, carried.in));
  tell(to, sibling_message_kind::message, key, encode(carried));
  ++turn_.passed_on;
  if (!has_no_asker) return ok();
  carried.in.message.body = notice_about({}, call_id_of_request(e), durable_call_notice::parting).message.body;
  carried.in.message.kind = message_kind::tell;
  carried.in.message.protocol = actors_protocol();
  tell(to, sibling_message_kind::message, key, encode(carried));
  return ok();
}

expected<unit> key_moves::prepare_to_leave(std::string_view key, inbound& in) {
  auto& e = in.message;
  if (is_sibling(e.destination)) return ok();
  e.destination = engine_; // it may have been a domain
  const auto call_id = call_id_of_request(e);
  return call_id ? note_forwarded_call(m_.state, e.source, call_id, key) : ok();
}

/// Makes a carried message one of this engine.
expected<unit> key_moves::settle_in(inbound& in, time_ms behind_ms) {
  auto& e = in.message;
  if (is_answer_kind(e) || !in.peer) return error{errc::bad_value, "only the call of a node can be passed on"};
  e.sent_ms = std::min(e.sent_ms + behind_ms, wire_number_max);
  if (e.id == 0) { // a timer or a continuation
    e.source = e.destination = engine_;
    in.peer = node_;
  }
  if (e.destination != engine_ && !is_sibling(e.destination))
    return error{errc::untrusted, "the message has come through an engine that has never shared keys with this one"};
  const auto call_id = e.destination == engine_ ? call_id_of_request(e) : question_id{};
  return call_id ? forget_forwarded_call(m_.state, e.source, call_id) : ok();
}

expected<bool> key_moves::follow_call(const question_id& call_id) {
  if (!resharding_) return false;
  const auto& notice = m_.objects.message()->message;
  auto key = turn_.key ? turn_.key : m_.objects.key_of_turn();
  if (!is_sibling(notice.destination)) {
    HANSE_TRY(key, key_of_forwarded_call(m_.rows, notice.source, call_id));
  }
  if (!key) return is_sibling(notice.destination);
  HANSE_TRY(auto at, place_of(*key));
  const bool takes_detour = must_detour(at);
  if (takes_detour) at.is = place::kind::elsewhere;
  if (at.is == place::kind::here || at.is == place::kind::leaving) return true; // its answer is on its way
  if (at.is == place::kind::unsettled) at.is = place::kind::elsewhere;
  if (!notice.stream && at.is != place::kind::elsewhere) return true; // the asker repeats an inquiry
  if (at.engine == turn_.carrier) m_.objects.waive_limits();
  HANSE_TRY(const auto may_go_on, m_.objects.open(*key, !takes_detour));
  if (may_go_on) HANSE_CHECK(send_away(*key, at));
  return true;
}

std::vector<post> key_moves::relay(const post& answer) {
  const auto payload = encode_array(answer.reliable, encode(carried_message{{answer.message}}));
  return sibling_posts(engine_, answer.message.source, {sibling_message_kind::answer, name_},
                       m_.header.next_number(m_.now_us), payload);
}

// --- what siblings say ---

/// Repeats the claims that a restored sibling may have forgotten. It does not wait for messages that are under way,
/// because this may be the sibling's last reminder.
expected<unit> key_moves::repeat_claims(const identity& from) {
  if (!is_sibling(from)) return ok();
  HANSE_TRY(const auto transfers, scan_key_transfers(m_.rows, {}, SIZE_MAX));
  for (const auto& [key, is, other] : transfers) {
    if (other != from || is_congested(from)) continue;
    if (is == key_transfer::kind::claimed) tell(from, sibling_message_kind::claim, key);
    if (is == key_transfer::kind::lent && !m_.state.exceeds_quota()) HANSE_CHECK(claim(from, key));
  }
  return ok();
}

/// `queue_full` lets a sender wait until the operator has told this engine of the change.
expected<std::optional<errc>> key_moves::screen(const envelope& message) const {
  using result = std::optional<errc>;
  if (!is_sibling(message.source)) return result{errc::queue_full};
  const auto part = read_sibling_part(message);
  if (!part) return result{part.code()};
  const auto& [word, change, key] = part->of;
  if (is_about_change(word) && change != name_ && change != resharding_->earlier) return result{errc::queue_full};
  if (word != sibling_message_kind::object || part->payload.empty()) return result{};
  HANSE_TRY(const auto head, head_of_key(key));
  return head.born == 0 ? result{} : result{errc::already_exists}; // only after a restore; its sender keeps it
}

expected<std::optional<inbound>> key_moves::take(const envelope& message) {
  const auto& from = message.source;
  HANSE_TRY(auto part, read_sibling_part(message));
  auto& [word, change, key] = part.of;
  HANSE_TRY(const auto payload, join_sibling_parts(m_.rows, m_.state, from, part));
  if (!payload) return std::optional<inbound>{};
  if (word == sibling_message_kind::keys) {
    if (!payload->empty()) HANSE_CHECK(m_.keys.adopt(std::nullopt, *payload, lag_of_sender(message), now()));
    return std::optional<inbound>{};
  }
  const bool is_present = change == name_;
  if (is_present && !is_greeting(word)) HANSE_CHECK(reach(resharding_stage::offering)); // its sender has begun
  if (word == sibling_message_kind::message)
    return take_carried(from, std::move(key), *payload, lag_of_sender(message));
  if (word == sibling_message_kind::answer) {
    HANSE_CHECK(take_answer(*payload));
  } else if (is_present) {
    HANSE_CHECK(take_word(message, part.of, *payload));
    HANSE_CHECK(check_finished());
  } else if (word == sibling_message_kind::claim) { // of the last change; it has crossed `offered_all`
    m_.send(sibling_posts(engine_, from, {sibling_message_kind::object, change, key}, 0, {}).front());
  }
  return std::optional<inbound>{};
}

expected<unit> key_moves::take_word(const envelope& message, const sibling_message& said, byte_view payload) {
  const auto& from = message.source;
  switch (said.word) {
  case sibling_message_kind::offer:
    if (payload.empty() || equal(payload, from_backup())) return take_offer(from, said.key, !payload.empty());
    return m_.keys.adopt(said.key, payload, lag_of_sender(message), now());
  case sibling_message_kind::offered_all:
    return std::erase(resharding_->unfinished, from) > 0 ? write_resharding(m_.state, *resharding_) : ok();
  case sibling_message_kind::claim:
    return take_claim(from, said.key);
  case sibling_message_kind::object:
    return take_object(said.key, payload, lag_of_sender(message));
  case sibling_message_kind::stays:
    return payload.empty() ? take_refusal(from, said.key)
                           : m_.keys.adopt(std::nullopt, payload, lag_of_sender(message), now());
  case sibling_message_kind::conflict:
    return take_conflict(from, said.key);
  default:
    return take_greeting(from, said.word, payload);
  }
}

/// A change must not begin before all that this engine has passed on for the last one has arrived. Later messages take
/// another way, and would overtake it.
bool key_moves::is_ready() const {
  const auto is_behind = [this](const identity& sibling) {
    return !resharding_->is_lost(sibling) && m_.outbox.has_sibling_messages_to(sibling);
  };
  return resharding_->at != resharding_stage::greeting || std::ranges::none_of(resharding_->from, is_behind);
}

expected<unit> key_moves::take_greeting(const identity& from, sibling_message_kind word, byte_view rules) {
  if (!is_ready()) return ok();
  const bool has_begun = resharding_->at != resharding_stage::greeting;
  const bool is_welcome = word != sibling_message_kind::welcome;
  if (is_welcome) tell(from, sibling_message_kind::welcome, {}, rules_.greeting());
  // An engine that was restored from a backup greets again.
  if (is_welcome && resharding_->at >= resharding_stage::offered && !is_congested(from))
    tell(from, sibling_message_kind::offered_all);
  if (has_begun) return ok();
  HANSE_CHECK(rules_.hear(from, rules));
  unheard_.erase(from);
  if (!unheard_.empty()) return ok();
  if (check_siblings()) return reach(resharding_stage::offering);
  const auto others = resharding_->others(engine_);
  unheard_ = {others.begin(), others.end()}; // one may come back with other rules
  return ok();
}

/// Gives each sibling the idempotency keys of Hanse 0.6, which do not name their objects, before it gets any object.
expected<unit> key_moves::share_old_keys() {
  if (std::exchange(has_shared_old_keys_, true)) return ok();
  return m_.keys.for_each_old_page([this](byte_view records) {
    for (const auto& sibling : resharding_->others(engine_)) tell(sibling, sibling_message_kind::stays, {}, records);
  });
}

expected<unit> key_moves::take_offer(const identity& from, std::string_view key, bool is_from_backup) {
  HANSE_TRY(const auto transfer, read_key_transfer(m_.rows, key));
  if (transfer && (transfer->is == key_transfer::kind::claimed || transfer->other != from)) return ok();
  HANSE_TRY(const auto head, head_of_key(key));
  const bool has_object = head.born != 0 || head.postponed != 0;
  if (is_from_backup && !transfer && !has_object && !std::ranges::binary_search(resharding_->unfinished, from)) {
    tell(from, sibling_message_kind::conflict, key); // the object has ended since that backup
    return ok();
  }
  if (resharding_->at == resharding_stage::finished) { // one of the two was restored from a backup
    resharding_->at = resharding_stage::offered;
    HANSE_CHECK(write_resharding(m_.state, *resharding_));
  }
  if ((!transfer || transfer->is == key_transfer::kind::disputed) && has_object) {
    tell(from, sibling_message_kind::conflict, key);
    return write_key_transfer(m_.state, {std::string{key}, key_transfer::kind::disputed, from});
  }
  if (!m_.state.exceeds_quota()) return claim(from, key);
  if (!transfer) m_.report({"key_stays", {errc::table_full, "the quota is too full for \"" + std::string{key} + '"'}});
  return write_key_transfer(m_.state, {std::string{key}, key_transfer::kind::lent, from});
}

expected<unit> key_moves::claim(const identity& from, std::string_view key) {
  tell(from, sibling_message_kind::claim, key);
  HANSE_CHECK(write_key_transfer(m_.state, {std::string{key}, key_transfer::kind::claimed, from}));
  return m_.objects.hold_back(key, wire_number_max);
}

expected<bool> key_moves::is_idle(std::string_view key) const {
  HANSE_TRY(const auto is_asking, m_.packer.has_workflow(key));
  return !is_asking && !m_.outbox.has_calls_of(key);
}

/// The next engine cannot sign in the name of this one, and sends answers only through the engines that it knows.
bool key_moves::may_leave(const inbound& in) const {
  const auto& first = in.message.destination;
  const auto is_in = [&first](const std::vector<identity>& list) { return std::ranges::binary_search(list, first); };
  return !question_in(in.message.body.view()) && in.peer &&
         (!is_sibling(first) || is_in(resharding_->from) || is_in(resharding_->to));
}

expected<unit> key_moves::take_claim(const identity& from, std::string_view key) {
  if (rendezvous(key, resharding_->to) != from)
    return error{errc::bad_value, "an engine claims the key of another one"};
  HANSE_CHECK(share_old_keys());
  HANSE_TRY(const auto may_move, is_idle(key));
  HANSE_TRY(auto packed, m_.packer.pack(key, may_move ? 2 * unsent_size_max(limits_) : 0));
  HANSE_TRY(const auto transfer, read_key_transfer(m_.rows, key));
  const bool is_new = packed && packed->born == 0 && packed->waiting.empty();
  const auto can_leave = [this](const carried_message& m) { // only this engine knows that a call is from a backup
    const auto doubt = m_.doubts.about(m.in.message.source, call_id_of_request(m.in.message));
    return may_leave(m.in) && doubt && *doubt == restore_doubts::doubt::none;
  };
  const bool has_sent_nothing =
      is_new && !transfer && resharding_->at >= resharding_stage::offered; // or the sweep had recorded its transfer
  if (!packed || (!may_move && !has_sent_nothing) || !std::ranges::all_of(packed->promised, can_leave) ||
      !std::ranges::all_of(packed->waiting, can_leave)) {
    tell(from, sibling_message_kind::stays, key);
    m_.doubts.keep_key(key);
    return keep(key, from);
  }
  for (auto* messages : {&packed->promised, &packed->waiting})
    for (auto& m : *messages) HANSE_CHECK(prepare_to_leave(key, m.in));
  while (true) {
    HANSE_TRY(const auto records, m_.keys.hand_over(key));
    if (records.empty()) break;
    tell(from, sibling_message_kind::offer, key, records);
  }
  tell(from, sibling_message_kind::object, key, is_new ? bytes{} : encode(*packed));
  turn_.passed_on += packed->waiting.size();
  HANSE_CHECK(m_.packer.erase(key));
  return erase_key_transfer(m_.state, key);
}

expected<unit> key_moves::take_object(std::string_view key, byte_view wire, time_ms behind_ms) {
  if (!wire.empty()) {
    HANSE_TRY(auto packed, decode_packed_object(wire));
    for (auto* messages : {&packed.promised, &packed.waiting})
      for (auto& m : *messages) HANSE_CHECK(settle_in(m.in, behind_ms));
    for (const auto& m : packed.promised) m_.keys.reopen(m.in.message);
    HANSE_CHECK(m_.packer.unpack(key, packed));
  }
  HANSE_CHECK(erase_key_transfer(m_.state, key));
  return m_.objects.go_on(key);
}

expected<unit> key_moves::take_refusal(const identity& from, std::string_view key) {
  HANSE_TRY(const auto transfer, read_key_transfer(m_.rows, key));
  if (!transfer || transfer->is != key_transfer::kind::claimed) return ok();
  HANSE_CHECK(write_key_transfer(m_.state, {std::string{key}, key_transfer::kind::lent, from}));
  return m_.objects.go_on(key);
}

expected<unit> key_moves::take_conflict(const identity& from, std::string_view key) {
  HANSE_TRY(const auto head, head_of_key(key));
  if (head.born == 0 && head.postponed == 0) {
    tell(from, sibling_message_kind::object, key);
    return erase_key_transfer(m_.state, key);
  }
  m_.report({"key_has_two_objects",
             {errc::already_exists,
              "both engines have an object \"" + std::string{key} +
                  "\", or the other one has ended; compare them, and erase one with `hanse engine object --erase`"},
             true,
             from});
  return ok();
}

expected<std::optional<inbound>> key_moves::take_carried(const identity& from, std::string key, byte_view wire,
                                                         time_ms behind) {
  HANSE_TRY(auto carried, decode_carried_message(wire));
  auto& in = carried.in;
  HANSE_CHECK(settle_in(in, behind));
  in.sender_node = {in.peer, limits_.unsent_bytes.is_established(in.peer) || in.peer == node_};
  if (const auto call_id = call_id_of_request(in.message)) { // a sibling and its restore may both pass it on
    HANSE_TRY(const auto kept, find_kept_call(m_.rows, in.message.source, call_id));
    if (kept) return std::optional<inbound>{};
  }
  if (m_.objects.refuse_if_late(in.message, now())) return std::optional<inbound>{};
  if (is_object_message(in.message)) HANSE_CHECK(check_alive(in.message.body.view()));
  turn_ = {from, std::move(key)};
  return std::optional{std::move(in)};
}

expected<unit> key_moves::take_answer(byte_view wire) {
  post p;
  byte_view message;
  msgpack_reader in{wire, SIZE_MAX};
  read_array(in, p.reliable, field(message, wire.size()));
  HANSE_CHECK(in.finish());
  HANSE_TRY(auto carried, decode_carried_message(message));
  auto& e = p.message = std::move(carried.in.message);
  if (!is_any_answer(e) || e.source != engine_ || e.body.size() > body_size_max)
    return error{errc::bad_value, "only an answer can be sent in the name of another engine"};
  e.transport.patient = e.ttl_ms >= ttl_default_ms;
  if (const auto stored = is_answer_kind(e) ? errc::bad_type : read_stored_answer(e))
    HANSE_CHECK(forget_forwarded_call(m_.state, e.destination, stored->first));
  m_.send(std::move(p));
  return ok();
}

// --- the sweep ---

bool key_moves::begin_sweep() {
  if (now() < sweep_ms_) return false;
  sweep_ms_ = UINT64_MAX;
  return true;
}

expected<unit> key_moves::sweep() {
  switch (resharding_->at) {
  case resharding_stage::greeting:
    sweep_ms_ = now() + (is_ready() ? hello_pause_ms : congested_pause_ms);
    if (!is_ready()) return ok();
    for (const auto& sibling : unheard_) tell(sibling, sibling_message_kind::hello, {}, rules_.greeting());
    return unheard_.empty() ? reach(resharding_stage::offering) : ok();
  case resharding_stage::offering:
    return offer_next_objects();
  case resharding_stage::offered:
    return offer_again();
  case resharding_stage::finished:
    break;
  }
  return ok();
}

bool key_moves::is_congested(const identity& sibling) const {
  return m_.outbox.count_to(sibling) >= congested_queue_size;
}

/// An object without a row counts while its messages are undelivered, or while it has idempotency keys.
expected<std::optional<std::string>> key_moves::next_key_to_sweep() const {
  auto key = m_.outbox.next_sender(swept_);
  HANSE_TRY(auto with_keys, m_.keys.next_object(swept_));
  while (with_keys && rendezvous(*with_keys, resharding_->from) != engine_) { // an earlier change has moved it
    HANSE_TRY(with_keys, m_.keys.next_object(*with_keys + '\1'));
  }
  if (with_keys && (!key || with_keys < key)) key = std::move(with_keys);
  HANSE_TRY(auto stored, next_object(swept_));
  return stored && (!key || stored < key) ? stored : key;
}

expected<std::optional<std::string>> key_moves::next_object(std::string_view from) const {
  HANSE_TRY(const auto next, m_.rows.scan(row_key(row_kind::object), row_key(row_kind::object, from), 1));
  if (next.empty()) return std::optional<std::string>{};
  const auto& row = next.front().first;
  return std::optional{row.substr(1, row.find('\0') - 1)};
}

expected<unit> key_moves::offer_next_objects() {
  sweep_ms_ = now() + 1;
  HANSE_CHECK(share_old_keys());
  for (std::size_t count = 0; count < keys_swept_at_once; ++count) {
    HANSE_TRY(const auto next, next_key_to_sweep());
    if (!next && m_.outbox.has_loaded_calls()) { // any key may have sent them, so each must still be claimed
      sweep_ms_ = now() + sweep_pause_min_ms;
      break;
    }
    if (!next) {
      for (const auto& sibling : resharding_->others(engine_)) tell(sibling, sibling_message_kind::offered_all);
      HANSE_CHECK(reach(resharding_stage::offered));
      return check_finished();
    }
    const auto& key = *next;
    const auto owner = rendezvous(key, resharding_->to);
    if (owner != engine_ && is_congested(owner)) {
      sweep_ms_ = now() + congested_pause_ms;
      if (count > 0 || m_.outbox.is_failing(owner)) break;
    }
    swept_ = key + '\1';
    if (owner == engine_) continue;
    HANSE_CHECK(keep(key, owner));
    HANSE_TRY(const auto rival, m_.doubts.rival_for(key));
    tell(owner, sibling_message_kind::offer, key, rival ? from_backup() : bytes{});
  }
  return ok();
}

expected<unit> key_moves::offer_again() {
  HANSE_TRY(const auto transfers, scan_key_transfers(m_.rows, swept_, keys_swept_at_once));
  for (const auto& transfer : transfers) {
    const auto& [key, is, other] = transfer;
    if (resharding_->is_lost(other)) HANSE_CHECK(take_object(key, {}, 0));
    if (!transfer.is_kept() || is_congested(other) || m_.outbox.is_failing(other)) continue;
    HANSE_TRY(const auto may_move, is_idle(key));
    HANSE_TRY(const auto rival, m_.doubts.rival_for(key));
    if (may_move || rival) tell(other, sibling_message_kind::offer, key, rival ? from_backup() : bytes{});
  }
  const bool is_at_end = transfers.size() < keys_swept_at_once;
  swept_ = is_at_end ? std::string{} : transfers.back().key + '\1';
  sweep_ms_ = now() + (is_at_end ? sweep_pause_ms_ : congested_pause_ms);
  if (is_at_end) sweep_pause_ms_ = std::min(2 * sweep_pause_ms_, sweep_pause_max_ms);
  if (is_at_end && m_.doubts.has_missed_change()) // their `offered_all` may have come after the backup
    for (const auto& sibling : resharding_->unfinished)
      tell(sibling, sibling_message_kind::hello, {}, rules_.greeting());
  if (is_at_end) remind_siblings();
  return check_finished();
}

} // namespace hanse::internal
