// See internal/restore_doubts.hpp.
#include "hanse/protocols/turn/internal/restore_doubts.hpp"

#include "hanse/protocols/turn/internal/object_rows.hpp"
#include "hanse/protocols/turn/internal/sibling_messages.hpp"
#include "hanse/protocols/turn/internal/stored_answers.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr std::size_t doubts_at_once = 256;
constexpr time_ms doubt_step_ms = 50; ///< between two such parts of a round
constexpr time_ms doubt_pause_min_ms = 250, doubt_pause_max_ms = 60'000;
constexpr time_ms owners_patience_ms = 1000;      ///< longer: each restore takes longer; shorter: far siblings are late
constexpr time_ms adverts_patience_ms = 500;      ///< in which a new peer sends the adverts that it knows
constexpr time_ms owners_search_ms = 86'400'000;  ///< for siblings that are away
constexpr time_ms silent_pause_max_ms = 2000;     ///< between two searches while all keys wait
constexpr time_ms overlap_ms = 3'600'000;         ///< for which the old machine may go on before it is fenced
constexpr time_ms unanswered_search_ms = 600'000; ///< only if the host never answers

using doubted_question = std::pair<identity, question_id>;
constexpr std::size_t doubted_question_size = identity::size_bytes + 16;

std::string summary_row() {
  return row_key(row_kind::restored, "s");
}

std::string alone_row() {
  return row_key(row_kind::restored, "a");
}

std::string doubt_prefix() {
  return row_key(row_kind::restored, "q");
}

std::string doubt_row(const identity& asker, const question_id& question) {
  return doubt_prefix().append(as_text(asker.wire())) + sortable(question.conversation) + sortable(question.index);
}

std::string kept_key_row(std::string_view key) {
  return row_key(row_kind::restored, "k", key);
}

expected<doubted_question> read_doubted_question(std::string_view text) {
  if (text.size() < doubted_question_size) return errc::truncated;
  HANSE_TRY(const auto asker, identity::decode_unchecked(as_byte_view(text.substr(0, identity::size_bytes))));
  text.remove_prefix(identity::size_bytes);
  return doubted_question{asker, {from_sortable(text), static_cast<std::uint32_t>(from_sortable(text.substr(8)))}};
}

bytes encode_doubt(restore_doubts::doubt state) {
  return encode_array(state);
}

time_ms longer_pause(time_ms pause_ms) {
  return std::clamp(2 * pause_ms, doubt_pause_min_ms, doubt_pause_max_ms);
}

} // namespace

std::pair<std::string, bytes> gone_back_row(std::uint64_t restores) {
  return {row_key(row_kind::restored, "b"), encode_array(restores)};
}

bytes restore_doubts::summary() const {
  return encode_array(header_.restores, forgotten_number_, search_until_ms_, change_, owners_, awaits_answers_);
}

expected<bool> restore_doubts::load(const restore_news& news, const std::optional<key_spread>& spread) {
  HANSE_TRY(const auto stored, rows_.get(summary_row()));
  if (!stored.empty()) {
    msgpack_reader in{stored};
    read_array(in, field(header_.restores, rising_number::restores_max), forgotten_number_, search_until_ms_, change_,
               list_of(owners_, 2 * spread_engines_max), awaits_answers_);
    HANSE_CHECK(in.finish());
  }
  HANSE_TRY(const auto mark, rows_.get(gone_back_row(0).first));
  HANSE_TRY(const auto alone, rows_.get(alone_row()));
  is_alone_ = !alone.empty();
  has_questions_ = !stored.empty();
  const bool has_gone_back = news.has_gone_back || !mark.empty();
  if (has_gone_back || awaits_answers_ || is_alone_) {
    HANSE_TRY(const auto objects, rows_.scan(row_key(row_kind::object), {}, 1));
    has_keys_ = spread || !objects.empty();
  }
  if (awaits_answers_ && is_searching()) held_until_ms_ = now() + unanswered_search_ms;
  if (!has_gone_back) return false;

  HANSE_TRY(const auto least, only_number_in(mark));
  restores_of_backup_ = header_.restores;
  forgotten_number_ = std::max(header_.last_number, now_us_ + 1000 * overlap_ms);
  header_.restores = std::min(std::max(header_.restores + 1, least), rising_number::restores_max);
  header_.last_number = rising_number::after_restore(header_.last_number, now_us_, now_us_);
  HANSE_CHECK(doubt_questions());
  if (has_keys_ || !news.is_one_of_many) { // the next call may make its first object
    held_until_ms_ = now() + unanswered_search_ms;
    await_answers();
    is_alone_ = true;
    rows_.next[alone_row()] = encode_array();
  }
  HANSE_TRY(const auto kept_keys, rows_.scan(kept_key_row({})));
  for (const auto& [row, value] : kept_keys) rows_.next[row] = {};
  if (spread && spread->at != key_spread::stage::finished) {
    change_ = spread->name();
    owners_ = spread->to;
  }
  rows_.next[gone_back_row(0).first] = {};
  rows_.next[summary_row()] = summary();
  return true;
}

void restore_doubts::count_restores_of_node(std::uint64_t count) {
  const auto restores = std::min(restores_of_backup_.value_or(0) + count, rising_number::restores_max);
  if (!restores_of_backup_ || restores <= header_.restores) return;
  header_.restores = restores;
  rows_.next[summary_row()] = summary();
}

time_ms restore_doubts::next_timer() const noexcept {
  return std::min({has_questions_ ? ask_ms_ : UINT64_MAX, is_searching() ? search_ms_ : UINT64_MAX,
                   held_until_ms_ != 0 ? held_until_ms_ : UINT64_MAX});
}

expected<std::vector<kept_message>> restore_doubts::end_waiting() {
  std::vector<kept_message> questions;
  HANSE_TRY(const auto all, rows_.scan(doubt_prefix()));
  for (const auto& [row, value] : all) {
    HANSE_TRY(const auto doubted, read_doubted_question(row.substr(doubt_prefix().size())));
    HANSE_TRY(auto kept, settle(doubted.first, doubted.second, false));
    if (kept) questions.push_back(*std::move(kept));
  }
  if (header_.restores == 0) return questions;
  search_until_ms_ = held_until_ms_ = 0;
  candidates_.clear();
  forget_being_alone(rows_.turn);
  stop_awaiting_answers();
  HANSE_CHECK(forget_owners());
  return questions;
}

// --- questions ---

/// A promised question has been handled, and one for which nobody waits cannot have been reported as withdrawn.
expected<unit> restore_doubts::doubt_questions() {
  for (const auto kind : {identity_kind::individual, identity_kind::composite}) {
    HANSE_TRY(const auto index, rows_.scan(row_key(row_kind::index, std::string(1, static_cast<char>(kind)))));
    for (const auto& [row, value] : index) {
      HANSE_TRY(const auto doubted, read_doubted_question(row.substr(1)));
      if (value == encode_array() && is_row_of_waiting_message(row.substr(1 + doubted_question_size)))
        rows_.next[doubt_row(doubted.first, doubted.second)] = encode_doubt(doubt::open);
    }
  }
  has_questions_ = true;
  return ok();
}

expected<std::vector<post>> restore_doubts::ask() {
  std::vector<post> posts;
  if (now() >= held_until_ms_) held_until_ms_ = 0;
  if (!has_questions_ || now() < ask_ms_) return posts;
  HANSE_TRY(const auto page, rows_.scan(doubt_prefix(), asked_until_, doubts_at_once));
  has_questions_ = !page.empty() || !asked_until_.empty();
  for (const auto& [row, value] : page) {
    HANSE_TRY(const auto doubted, read_doubted_question(row.substr(doubt_prefix().size())));
    const auto& [asker, question] = doubted;
    HANSE_TRY(const auto kept, find_kept_question(rows_, asker, question));
    if (!kept && rows_.turn.empty())
      rows_.next[row] = {};
    else if (value == encode_doubt(doubt::open))
      posts.push_back(doubt_about(engine_, asker, question));
  }
  const bool is_at_end = page.size() < doubts_at_once;
  asked_until_ = is_at_end ? std::string{} : page.back().first + '\0';
  if (is_at_end) ask_pause_ms_ = longer_pause(ask_pause_ms_);
  ask_ms_ = now() + (is_at_end ? ask_pause_ms_ : doubt_step_ms);
  return posts;
}

expected<std::set<identity>> restore_doubts::awaited_askers() const {
  std::set<identity> askers;
  HANSE_TRY(const auto page, rows_.scan(doubt_prefix(), {}, doubts_at_once));
  for (const auto& [row, value] : page) {
    HANSE_TRY(const auto doubted, read_doubted_question(row.substr(doubt_prefix().size())));
    if (value == encode_doubt(doubt::open)) askers.insert(doubted.first);
  }
  return askers;
}

expected<restore_doubts::doubt> restore_doubts::about(const identity& asker, const question_id& question) const {
  if (!has_questions_ || !question) return doubt::none;
  HANSE_TRY(const auto stored, rows_.get(doubt_row(asker, question)));
  if (stored.empty()) return doubt::none;
  return stored == encode_doubt(doubt::open) ? doubt::open : doubt::unwanted;
}

expected<std::optional<kept_message>> restore_doubts::settle(const identity& asker, const question_id& question,
                                                             bool is_wanted) {
  HANSE_TRY(const auto state, about(asker, question));
  if (state != doubt::open) return std::optional<kept_message>{};
  rows_.turn[doubt_row(asker, question)] = is_wanted ? bytes{} : encode_doubt(doubt::unwanted);
  return find_kept_question(rows_, asker, question);
}

void restore_doubts::forget(const identity& asker, const question_id& question) {
  rows_.turn[doubt_row(asker, question)] = {};
}

// --- keys ---

bool restore_doubts::begin_search() {
  if (!is_searching() || now() < search_ms_) return false;
  search_pause_ms_ = longer_pause(search_pause_ms_);
  if (awaits_answers_ && has_keys_) search_pause_ms_ = std::min(search_pause_ms_, silent_pause_max_ms);
  search_ms_ = now() + search_pause_ms_;
  return true;
}

void restore_doubts::note_links(const link_times& links) noexcept {
  const bool has_new_link = std::exchange(last_link_us_, links.last_us) != links.last_us;
  if (peers_known_ms_ != 0) return;
  if (is_alone_ && links.first_established_us != 0)
    peers_known_ms_ = std::min(links.first_established_us, now_us_) / 1000 + adverts_patience_ms;
  else if (!has_new_link || !is_searching())
    return;
  search_ms_ = peers_known_ms_;
  search_pause_ms_ = 0;
  held_until_ms_ = now() + unanswered_search_ms;
}

std::vector<post> restore_doubts::ask_for_owners(std::vector<possible_sibling> engines,
                                                 const std::optional<key_spread>& spread) {
  if (now() < peers_known_ms_) return {};
  if (peers_known_ms_ != 0) {
    forget_being_alone(rows_.next);
    await_answers();
    candidates_.clear();
    rows_.next[summary_row()] = summary();
  }
  for (const auto& owner : spread ? spread->to : std::vector<identity>{}) // it has no advert while it is stopped
    engines.push_back({owner, !spread->is_lost(owner)});
  const auto asked_before = std::exchange(candidates_, silent_); // the advert of one may have ended meanwhile
  for (const auto& [engine, is_awaited] : engines) {
    if (engine == engine_ || candidates_.size() >= 2 * spread_engines_max) continue;
    candidates_.insert(engine);
    if (is_awaited && awaits_answers_ && !answered_.contains(engine)) silent_.insert(engine);
  }
  std::vector<post> posts;
  for (const auto& engine : candidates_)
    posts.push_back(sibling_posts(engine_, engine, {sibling_word::owners_wanted}, 0, {}).front());
  if (!std::ranges::includes(asked_before, candidates_)) answers_due_ms_ = now() + owners_patience_ms;
  held_until_ms_ = std::min(held_until_ms_, std::max(now(), answers_due_ms_));
  if (silent_.empty() && std::exchange(awaits_answers_, false)) rows_.next[summary_row()] = summary();
  return posts;
}

void restore_doubts::hear_from(const identity& engine, bool is_up_to_date) {
  if (is_up_to_date && candidates_.contains(engine)) {
    if (peers_known_ms_ != 0) held_until_ms_ = 0;
    if (is_alone_) forget_being_alone(rows_.turn);
    if (awaits_answers_) stop_awaiting_answers();
  } else if (silent_.erase(engine) != 0) {
    answered_.insert(engine);
    if (silent_.empty()) stop_awaiting_answers();
  }
}

void restore_doubts::hear_of_owners(const identity& from, bool is_trusted, const digest& change,
                                    std::vector<identity> owners) {
  const bool may_tell = is_trusted || owners_.empty() || std::ranges::count(owners_, from) != 0;
  if (!may_tell || !candidates_.contains(from) || change == change_) return;
  change_ = change;
  owners_ = std::move(owners);
  rows_.turn[summary_row()] = summary();
}

/// A change that comes before the siblings have answered may be the one that the engine has missed.
void restore_doubts::take_change(const key_spread& next) {
  if (!doubts_keys() || next.at != key_spread::stage::greeting) return;
  change_ = next.name();
  owners_ = next.to;
  rows_.turn[summary_row()] = summary();
}

void restore_doubts::await_answers() {
  awaits_answers_ = true;
  search_until_ms_ = now() + owners_search_ms;
}

void restore_doubts::forget_being_alone(turn_rows::changes& rows) {
  is_alone_ = false;
  peers_known_ms_ = 0;
  rows[alone_row()] = {};
}

void restore_doubts::stop_awaiting_answers() {
  awaits_answers_ = false;
  silent_.clear();
  answered_.clear();
  rows_.turn[summary_row()] = summary();
}

void restore_doubts::note_waiting_key() {
  if (!std::exchange(has_keys_, true)) search_ms_ = 0;
}

void restore_doubts::keep_key(std::string_view key) {
  if (!owners_.empty()) rows_.turn[kept_key_row(key)] = encode_array();
}

expected<unit> restore_doubts::finish_change(const digest& change) {
  if (owners_.empty() || change != change_) return ok();
  return forget_owners();
}

expected<unit> restore_doubts::forget_owners() {
  HANSE_TRY(const auto kept_keys, rows_.scan(kept_key_row({})));
  for (const auto& [row, value] : kept_keys) rows_.turn[row] = {};
  owners_.clear();
  rows_.turn[summary_row()] = summary();
  return ok();
}

expected<identity> restore_doubts::rival_for(std::string_view key) const {
  const auto owner = owners_.empty() ? engine_ : rendezvous(key, owners_);
  if (owner == engine_) return identity{};
  HANSE_TRY(const auto kept, rows_.get(kept_key_row(key)));
  return kept.empty() ? owner : identity{};
}

} // namespace hanse::internal
