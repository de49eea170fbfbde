// See internal/restore_doubts.hpp.
#include "hanse/protocols/turn/internal/restore_doubts.hpp"

#include "hanse/protocols/turn/internal/object_rows.hpp"
#include "hanse/protocols/turn/internal/stored_answers.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::internal {
namespace {

constexpr std::size_t doubts_at_once = 256;
constexpr time_ms doubt_step_ms = 50; ///< between two such parts of a round
constexpr time_ms doubt_pause_min_ms = 250, doubt_pause_max_ms = 60'000;
constexpr time_ms overlap_ms = 3'600'000; ///< for which the old machine may go on before it is fenced

using doubted_call = std::pair<identity, question_id>;
constexpr std::size_t doubted_call_size = identity::size_bytes + 16;

std::string summary_row() {
  return row_key(row_kind::restored, "s");
}

std::string doubt_prefix() {
  return row_key(row_kind::restored, "q");
}

std::string doubt_row(const identity& asker, const question_id& call_id) {
  return doubt_prefix().append(as_text(asker.wire())) + sortable(call_id.conversation) + sortable(call_id.index);
}

std::string kept_key_row(std::string_view key) {
  return row_key(row_kind::restored, "k", key);
}

expected<doubted_call> read_doubted_call(std::string_view text) {
  if (text.size() < doubted_call_size) return errc::truncated;
  HANSE_TRY(const auto asker, identity::decode_unchecked(as_byte_view(text.substr(0, identity::size_bytes))));
  text.remove_prefix(identity::size_bytes);
  return doubted_call{asker, {from_sortable(text), static_cast<std::uint32_t>(from_sortable(text.substr(8)))}};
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

/// The last member is unused. Stored rows have it.
bytes restore_doubts::summary() const {
  return encode_array(header_.restores, forgotten_number_, known_version_, change_, owners_, false);
}

expected<bool> restore_doubts::load(bool has_gone_back, const std::optional<resharding_state>& resharding) {
  HANSE_TRY(const auto stored, rows_.get(summary_row()));
  if (!stored.empty()) {
    msgpack_reader in{stored};
    bool unused = false;
    read_array(in, field(header_.restores, rising_number::restores_max), forgotten_number_, known_version_, change_,
               list_of(owners_, 2 * resharding_engines_max), unused);
    HANSE_CHECK(in.finish());
  }
  has_calls_ = header_.was_restored = !stored.empty();
  HANSE_TRY(const auto stored_row, rows_.get(gone_back_row(0).first));
  if (!has_gone_back && stored_row.empty()) return false;

  header_.was_restored = true;
  // The count keeps new numbers above forgotten ones if the clock was ahead.
  HANSE_TRY(const auto least, only_number_in(stored_row));
  restores_of_backup_ = header_.restores;
  header_.restores = std::min(std::max(header_.restores + 1, least), rising_number::restores_max);
  known_version_ = header_.last_number / 1000;
  forgotten_number_ = std::max(header_.last_number, now_us_ + 1000 * overlap_ms);
  header_.last_number = rising_number::after_restore(header_.last_number, now_us_, now_us_);
  HANSE_CHECK(doubt_calls());
  HANSE_TRY(const auto kept_keys, rows_.scan(kept_key_row({})));
  for (const auto& [row, value] : kept_keys) rows_.next[row] = {};
  if (resharding && resharding->at != resharding_state::stage::finished) {
    change_ = resharding->name();
    owners_ = resharding->to;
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
  return has_calls_ ? ask_ms_ : UINT64_MAX;
}

expected<std::vector<kept_message>> restore_doubts::end_waiting() {
  std::vector<kept_message> calls;
  HANSE_TRY(const auto all, rows_.scan(doubt_prefix()));
  for (const auto& [row, value] : all) {
    HANSE_TRY(const auto doubted, read_doubted_call(row.substr(doubt_prefix().size())));
    HANSE_TRY(auto kept, settle(doubted.first, doubted.second, false));
    if (kept) calls.push_back(*std::move(kept));
  }
  if (has_missed_change()) HANSE_CHECK(forget_owners());
  return calls;
}

// --- durable calls ---

/// A promised durable call has been handled, and one for which nobody waits cannot have been reported as withdrawn.
expected<unit> restore_doubts::doubt_calls() {
  for (const auto kind : {identity_kind::individual, identity_kind::composite}) {
    HANSE_TRY(const auto index, rows_.scan(row_key(row_kind::index, std::string(1, static_cast<char>(kind)))));
    for (const auto& [row, value] : index) {
      HANSE_TRY(const auto doubted, read_doubted_call(row.substr(1)));
      if (value == encode_array() && is_row_of_waiting_message(row.substr(1 + doubted_call_size)))
        rows_.next[doubt_row(doubted.first, doubted.second)] = encode_doubt(doubt::open);
    }
  }
  has_calls_ = true;
  return ok();
}

expected<std::vector<post>> restore_doubts::ask() {
  std::vector<post> posts;
  if (!has_calls_ || now() < ask_ms_) return posts;
  HANSE_TRY(const auto page, rows_.scan(doubt_prefix(), asked_until_, doubts_at_once));
  has_calls_ = !page.empty() || !asked_until_.empty();
  for (const auto& [row, value] : page) {
    HANSE_TRY(const auto doubted, read_doubted_call(row.substr(doubt_prefix().size())));
    const auto& [asker, call_id] = doubted;
    HANSE_TRY(const auto kept, find_kept_call(rows_, asker, call_id));
    if (!kept && rows_.turn.empty())
      rows_.next[row] = {};
    else if (value == encode_doubt(doubt::open))
      posts.push_back(doubt_about(engine_, asker, call_id));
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
    HANSE_TRY(const auto doubted, read_doubted_call(row.substr(doubt_prefix().size())));
    if (value == encode_doubt(doubt::open)) askers.insert(doubted.first);
  }
  return askers;
}

expected<restore_doubts::doubt> restore_doubts::about(const identity& asker, const question_id& call_id) const {
  if (!has_calls_ || !call_id) return doubt::none;
  HANSE_TRY(const auto stored, rows_.get(doubt_row(asker, call_id)));
  if (stored.empty()) return doubt::none;
  return stored == encode_doubt(doubt::open) ? doubt::open : doubt::unwanted;
}

expected<std::optional<kept_message>> restore_doubts::settle(const identity& asker, const question_id& call_id,
                                                             bool is_wanted) {
  HANSE_TRY(const auto state, about(asker, call_id));
  if (state != doubt::open) return std::optional<kept_message>{};
  rows_.turn[doubt_row(asker, call_id)] = is_wanted ? bytes{} : encode_doubt(doubt::unwanted);
  return find_kept_call(rows_, asker, call_id);
}

void restore_doubts::forget(const identity& asker, const question_id& call_id) {
  rows_.turn[doubt_row(asker, call_id)] = {};
}

// --- keys ---

void restore_doubts::hear(const resharding_record& record, const std::optional<resharding_state>& resharding) {
  if (!header_.was_restored || record.version <= known_version_) return;
  known_version_ = record.version;
  // The engine signs a finished change again when it moves to another node.
  if (!resharding || resharding->name() != record.change || resharding->at != resharding_state::stage::finished) {
    change_ = record.change;
    owners_ = record.owners;
  }
  rows_.turn[summary_row()] = summary();
}

void restore_doubts::note_own_record(std::uint64_t version) {
  if (!header_.was_restored) return;
  known_version_ = std::max(known_version_, version);
  rows_.turn[summary_row()] = summary();
}

/// The change that the operator gives a restored engine takes the place of the one that it has missed.
void restore_doubts::take_change(const resharding_state& next) {
  if (!has_missed_change() || next.at != resharding_state::stage::greeting) return;
  change_ = next.name();
  owners_ = next.to;
  rows_.turn[summary_row()] = summary();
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
