// See state_imports.hpp.
#include "hanse/program/runtime/state_imports.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/durable/internal/object_checks.hpp"
#include "hanse/program/runtime/failed_messages.hpp"
#include "hanse/program/runtime/remembered_exports.hpp"
#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse::app {
namespace {

constexpr std::uint32_t state_check_patience_ms = 5000;
constexpr time_ms unfinished_import_ms = 600'000;

const past_export* export_of(const std::string& key_digest, const std::vector<past_export>& exports) {
  const auto found =
      std::ranges::find_if(exports, [&](const auto& past) { return past.exported.contains(key_digest); });
  return found == exports.end() ? nullptr : &*found;
}

/// A program that does not know this question answers with its description.
expected<unit> check_states(node& n, const identity& engine, const std::vector<object_state>& states) {
  const protocol_id description{"hanse.description", 1, 0};
  HANSE_TRY(const auto running, n.local_engines());
  const auto entry = std::ranges::find(running, engine, &engine_entry::id);
  if (entry == running.end() || std::ranges::count(entry->protocols, description) == 0)
    return internal::check_state_types(n, engine, states);
  for (const auto& [key, state] : states) {
    auto question = note_to(n.id(), engine, description, shared_bytes{internal::encode_array("?", key, state)});
    question.message.kind = message_kind::ask;
    question.message.ttl_ms = state_check_patience_ms;
    if (question.message.body.size() > body_size_max) return errc::too_long;
    if (const auto fault = n.send(std::move(question)).get().fault) return error{fault->code, fault->detail};
  }
  return ok();
}

/// What the objects of an import must still be.
struct expected_states {
  line_digests digests = {}; ///< an object without one may be anything
  bool is_blind = false;     ///< then only new objects may be written
};

expected<unit> check_unchanged(const expected_states& wanted, const object_state& next, byte_view stored) {
  const auto before = wanted.digests.find(digest_of_key(next.key));
  const auto now = digest_of_state(stored);
  if (now == digest_of_state(next.state)) return ok();
  if (wanted.is_blind && !stored.empty())
    return error{errc::stale, "the object \"" + next.key +
                                  "\" may have changed since its export, because the node had no space to remember all "
                                  "exports of the last day; repair an export of `hanse engine states --digests`"};
  if (before == wanted.digests.end() || now == before->second) return ok();
  return error{errc::stale, "the object \"" + next.key +
                                "\" has changed since its export; leave it out, repair a new export, or use --force to "
                                "overwrite the change"};
}

/// An object may have come from a sibling since its export.
std::vector<identity> with_siblings(node& n, const identity& engine) {
  const auto spread = spread_of(n, engine);
  auto engines = spread ? spread->siblings : std::vector<identity>{};
  engines.push_back(engine);
  return engines;
}

} // namespace

/// Whatever an engine has stored is taken back without a check of its type. An export without digests in which no line
/// is edited can only be meant to take the objects back to it.
expected<unit> import_states(node& n, const identity& engine, std::vector<imported_state> imported, time_ms age_ms,
                             bool is_forced) {
  line_digests lines;
  for (const auto& [next, digest] : imported) lines[digest_of_key(next.key)] = digest_of_state(next.state);
  const bool has_digests = std::ranges::any_of(imported, [](const auto& line) { return !line.digest.empty(); });
  const auto exports = has_digests || lines.empty() ? std::vector<past_export>{}
                                                    : exports_like(n, with_siblings(n, engine), lines, age_ms);
  expected_states wanted{.is_blind = !has_digests && has_forgotten_export(n, engine)};
  std::vector<object_state> states, edited;
  std::map<std::filesystem::path, line_digests> changes; // for each export
  bool rolls_back = true;
  for (auto& line : imported) {
    const auto& next = states.emplace_back(std::move(line.next));
    const auto key = digest_of_key(next.key);
    const auto& state = lines.at(key);
    const auto* past = export_of(key, exports);
    if (has_digests) wanted.digests[key] = line.digest.empty() ? digest_of_state({}) : line.digest;
    if (past) wanted.digests[key] = past->latest.at(key);
    if (past && past->latest.at(key) != state) changes[past->file][key] = state;
    if (past && past->exported.at(key) == state) continue;
    rolls_back = false;
    const auto stored = read_object_state(n, engine, next.key);
    if (!stored || stored->empty() || digest_of_state(*stored) != state) edited.push_back(next);
  }
  HANSE_CHECK(check_states(n, engine, edited));
  internal::state_check check;
  if (!rolls_back && !is_forced) check = std::bind_front(check_unchanged, std::move(wanted));
  HANSE_CHECK(internal::replace_states(n, engine, std::move(states), std::move(check)));
  for (const auto& [file, digests] : changes) note_imported(n, file, digests);
  return ok();
}

/// Numbers follow the clock, so that a part from before a restart finds no other import.
std::uint64_t unfinished_imports::keep(const identity& engine, std::vector<imported_state> states, time_ms now) {
  last_number_ = internal::rising_number::after(last_number_, now * 1000);
  imports_[last_number_] = {engine, now, std::move(states)};
  return last_number_;
}

expected<std::vector<imported_state>> unfinished_imports::take(const identity& engine, std::uint64_t number,
                                                               time_ms now) {
  std::erase_if(imports_, [now](const auto& entry) { return entry.second.kept_ms + unfinished_import_ms < now; });
  if (number == 0) return std::vector<imported_state>{};
  const auto found = imports_.find(number);
  if (found == imports_.end() || found->second.engine != engine)
    return error{errc::stale, "the import was interrupted, and has changed nothing; repeat it"};
  return std::move(imports_.extract(found).mapped().states);
}

} // namespace hanse::app
