// See state_imports.hpp.
#include "hanse/node/objects/state_imports.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/durable/internal/object_checks.hpp"
#include "hanse/node/objects/failed_messages.hpp"
#include "hanse/node/objects/remembered_exports.hpp"
#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"
#include "hanse/text/json/body_text.hpp"
#include "hanse/text/text_file.hpp"

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t replaced_files_max = 32; ///< of one engine; a nightly script must not fill the disk
constexpr std::uint32_t state_check_timeout_ms = 5000;
constexpr std::size_t state_check_bytes = 64 * 1024; ///< in one question; more would keep the engine's callers waiting
constexpr std::size_t state_check_overhead_bytes = 64;
constexpr time_ms unfinished_import_ms = 600'000;

protocol_id state_check_protocol() {
  return {"hanse.description", 1, 0};
}

const past_export* export_of(const std::string& key_digest, const std::vector<past_export>& exports) {
  const auto found =
      std::ranges::find_if(exports, [&](const auto& past) { return past.exported.contains(key_digest); });
  return found == exports.end() ? nullptr : &*found;
}

bool checks_own_states(const engine_entry& engine) {
  return std::ranges::contains(engine.protocols, state_check_protocol());
}

/// Asks the engine whether states fit its types, and returns whether it has confirmed that with their number. A program
/// that does not know this request answers with its description.
expected<bool> ask_about_types(node& n, const engine_entry& engine, std::span<const object_state> objects) {
  msgpack_writer body;
  body.array(1 + (2 * objects.size()));
  body.text("?");
  for (const auto& object : objects) internal::write_values(body, object.key, object.state);
  auto request = note_to(n.id(), engine.id, state_check_protocol(), shared_bytes{std::move(body).take()});
  request.message.kind = message_kind::ask;
  request.message.ttl_ms = state_check_timeout_ms;
  if (request.message.body.size() > body_size_max) return errc::too_long;
  const auto answer = n.send(std::move(request)).get();
  if (answer.fault) return error{answer.fault->code, answer.fault->detail};
  return std::ranges::equal(answer.body.view(), internal::encode_array(objects.size()));
}

expected<unit> check_type(node& n, const engine_entry& engine, const object_state& object) {
  if (!checks_own_states(engine)) return internal::check_state_types(n, engine.id, {object});
  HANSE_CHECK(ask_about_types(n, engine, {&object, 1}));
  return ok();
}

bool do_all_fit(node& n, const engine_entry& engine, std::span<const object_state> objects) {
  if (!checks_own_states(engine))
    return internal::check_state_types(n, engine.id, {objects.begin(), objects.end()}).has_value();
  const auto is_confirmed = ask_about_types(n, engine, objects);
  return is_confirmed && *is_confirmed;
}

/// Takes the states for one question from the front of `rest`.
std::span<const object_state> take_checked_part(std::span<const object_state>& rest) {
  std::size_t count = 0;
  for (std::size_t size = 0; count < rest.size() && size < state_check_bytes; ++count)
    size += rest[count].key.size() + rest[count].state.size() + state_check_overhead_bytes;
  return std::exchange(rest, rest.subspan(count)).first(count);
}

bool are_equal_states(byte_view stored, byte_view next) {
  return std::ranges::equal(stored, next) || (!stored.empty() && digest_of_state(stored) == digest_of_state(next));
}

/// An engine may hold states that do not fit its types, and these must load again wherever they do no harm. So this
/// refuses only a state that would spoil a sound object, and describes the first other one that does not fit.
expected<std::string> check_types(node& n, const identity& id, std::span<const object_state> edited, bool is_forced) {
  HANSE_TRY(const auto running, n.local_engines());
  const auto engine = std::ranges::find(running, id, &engine_entry::id);
  std::string misfit;
  while (engine != running.end() && !edited.empty()) {
    const auto part = take_checked_part(edited);
    if (do_all_fit(n, *engine, part)) continue;
    for (const auto& next : part) {
      HANSE_TRY(const auto stored, read_object_state(n, id, next.key));
      const bool may_spoil = !is_forced && !stored.empty();
      if ((!may_spoil && !misfit.empty()) || are_equal_states(stored, next.state)) continue;
      const auto fits = check_type(n, *engine, next);
      if (fits) continue;
      if (fits.code() != errc::schema_mismatch || (may_spoil && check_type(n, *engine, {next.key, stored})))
        return fits.error();
      if (misfit.empty()) misfit = fits.error().detail;
    }
  }
  return misfit;
}

/// `wanted` says what the objects must still be. An object without a digest there may be anything.
expected<unit> check_unchanged(const line_digests& wanted, const object_state& next, byte_view stored) {
  const auto before = wanted.find(digest_of_key(next.key));
  if (before == wanted.end() || digest_of_state(stored) == before->second || are_equal_states(stored, next.state))
    return ok();
  return error{errc::stale, "the object \"" + next.key +
                                "\" has changed since its export; leave it out, repair a new export of `hanse engine "
                                "states --digests`, or use --force to overwrite the change"};
}

fs::path folder_of_replaced_states(node& n, const identity& engine) {
  return fs::absolute(n.core()->data_dir) / "replaced" / to_string(engine);
}

/// Returns the line that takes back the import of `next`. Its digest refuses that once the object has changed again.
expected<std::string> line_to_undo(const object_state& next, byte_view stored) {
  HANSE_TRY(auto state, body_to_json(stored));
  const auto digest = to_hex(as_byte_view(digest_of_state(next.state)));
  return nlohmann::json{{"key", next.key}, {"state", std::move(state)}, {"digest", digest}}.dump() + '\n';
}

/// Writes the lines to a new file, and removes the oldest ones.
expected<fs::path> save_replaced_states(node& n, const identity& engine, const std::string& lines) {
  const auto folder = folder_of_replaced_states(n, engine);
  for (const auto& level : {folder.parent_path(), folder}) HANSE_CHECK(make_private_directory(level));
  std::error_code failed;
  std::set<time_ms> times;
  for (fs::directory_iterator entry{folder, failed}, end; !failed && entry != end; entry.increment(failed))
    times.insert(std::strtoull(entry->path().filename().c_str(), nullptr, 10));
  const auto file_of = [&folder](time_ms at_ms) { return folder / (std::to_string(at_ms) + ".jsonl"); };
  const auto file = file_of(internal::rising_number::after(times.empty() ? 0 : *times.rbegin(), n.services().now_ms()));
  HANSE_CHECK(write_new_file(file, lines));
  HANSE_CHECK(sync_tree(file));
  for (; times.size() >= replaced_files_max; times.erase(times.begin())) fs::remove(file_of(*times.begin()), failed);
  return file;
}

/// An object may have come from a sibling since its export.
std::vector<identity> with_siblings(node& n, const identity& engine) {
  const auto resharding = spread_of(n, engine);
  auto engines = resharding ? resharding->siblings : std::vector<identity>{};
  engines.push_back(engine);
  return engines;
}

} // namespace

/// An export without digests in which no line is edited can only be meant to take the objects back to it.
expected<import_warnings> import_states(node& n, const identity& engine, std::vector<imported_state> imported,
                                        time_ms age_ms, bool is_forced) {
  line_digests lines, wanted;
  for (const auto& [next, digest] : imported) lines[digest_of_key(next.key)] = digest_of_state(next.state);
  const bool has_digests = std::ranges::any_of(imported, [](const auto& line) { return !line.digest.empty(); });
  const auto exports = has_digests || lines.empty() ? std::vector<past_export>{}
                                                    : exports_like(n, with_siblings(n, engine), lines, age_ms);
  std::vector<object_state> states, edited;
  std::map<fs::path, line_digests> changes; // for each export
  for (auto& line : imported) {
    const auto& next = states.emplace_back(std::move(line.next));
    const auto key = digest_of_key(next.key);
    const auto& state = lines.at(key);
    const auto* past = export_of(key, exports);
    if (has_digests) wanted[key] = line.digest.empty() ? digest_of_state({}) : line.digest;
    if (past) wanted[key] = past->latest.at(key);
    if (past && past->latest.at(key) != state) changes[past->file][key] = state;
    if (!past || past->exported.at(key) != state) edited.push_back(next);
  }
  if (is_forced || edited.empty()) wanted.clear();
  import_warnings warnings;
  HANSE_TRY(warnings.misfit, check_types(n, engine, edited, is_forced));
  const bool saves = (is_forced || !has_digests) && !n.core()->data_dir.empty();
  // This runs in the turn that writes the states, so no booking can come between the file and the import.
  const auto check = [&](const std::vector<object_state>& next, const std::vector<bytes>& stored) -> expected<unit> {
    std::string replaced;
    for (std::size_t i = 0; i < next.size(); ++i) {
      HANSE_CHECK(check_unchanged(wanted, next[i], stored[i]));
      if (!saves || stored[i].empty() || are_equal_states(stored[i], next[i].state)) continue;
      HANSE_TRY(const auto line, line_to_undo(next[i], stored[i]));
      replaced += line;
    }
    if (replaced.empty()) return ok();
    HANSE_TRY(warnings.replaced, save_replaced_states(n, engine, replaced));
    return ok();
  };
  HANSE_CHECK(internal::replace_states(n, engine, std::move(states), check));
  for (const auto& [file, digests] : changes) note_imported(n, file, digests);
  return warnings;
}

void forget_replaced_states(node& n, const identity& engine) {
  std::error_code ignored;
  if (!n.core()->data_dir.empty()) fs::remove_all(folder_of_replaced_states(n, engine), ignored);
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
