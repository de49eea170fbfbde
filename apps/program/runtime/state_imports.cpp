// See state_imports.hpp.
#include "hanse/program/runtime/state_imports.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/base/services.hpp"
#include "hanse/actors/durable/internal/object_checks.hpp"
#include "hanse/common/base/text_file.hpp"
#include "hanse/common/json/body_text.hpp"
#include "hanse/crypto/hash.hpp"
#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

#include <fcntl.h>
#include <nlohmann/json.hpp>

#include <array>
#include <fstream>
#include <set>
#include <unordered_map>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t remembered_exports_max = 16; ///< of one engine; each takes 16 bytes of the disk for an object
constexpr std::size_t line_digest_size = 8;
constexpr std::uint32_t state_check_patience_ms = 5000;
constexpr time_ms unfinished_import_ms = 600'000;

/// How long an export counts for a file that hardly resembles it. Longer: a script that writes its own lines is refused
/// for longer after somebody has looked at the states. Shorter: an operator has less time to repair a single line.
constexpr time_ms unlike_export_ms = 24 * 3'600'000;

using line_digests = std::unordered_map<std::string, std::string>; ///< of states, by those of their keys

/// What an export says about the keys of an import.
struct past_export {
  fs::path file;
  line_digests exported;
  line_digests latest; ///< as exported, or as imported since
  std::size_t unedited = 0;
};

std::string line_digest(std::string_view text) {
  return std::string{as_text(blake2b_256(as_byte_view(text)).view()).substr(0, line_digest_size)};
}

/// It reads the state as JSON, because a line may come back with its members in another order.
std::string digest_of_state(byte_view state) {
  const auto value = body_to_json(state);
  return line_digest(value ? value->dump() : std::string{as_text(state)});
}

fs::path folder_of_exports(node& n, const identity& engine) {
  return fs::path{n.core()->data_dir} / "exports" / to_string(engine);
}

std::set<time_ms> times_of_exports(const fs::path& folder) {
  std::set<time_ms> times;
  std::error_code failed;
  for (fs::directory_iterator entry{folder, failed}, end; !failed && entry != end; entry.increment(failed))
    times.insert(std::strtoull(entry->path().filename().c_str(), nullptr, 10));
  return times;
}

void append_digests(node& n, const fs::path& file, const std::string& digests) {
  const auto opened = open_file(file, O_WRONLY | O_APPEND | O_CREAT);
  if (const auto written = opened ? write_all(opened->get(), as_byte_view(digests), file) : opened.error(); !written)
    n.services().log(log_level::warning, "export_not_remembered", {{"reason", to_string(written.error())}});
}

past_export read_export(const fs::path& file, const line_digests& lines) {
  past_export past{file, {}, {}};
  std::ifstream in{file, std::ios::binary};
  for (std::array<char, 2 * line_digest_size> both{}; in.read(both.data(), both.size());) {
    const std::string key{both.data(), line_digest_size}, state{both.data() + line_digest_size, line_digest_size};
    const auto line = lines.find(key);
    if (line == lines.end()) continue;
    if (past.exported.try_emplace(key, state).second && state == line->second) ++past.unedited;
    past.latest[key] = state;
  }
  return past;
}

/// Returns the exports from which the lines may come. Those with more unedited lines come first, and then newer ones.
std::vector<past_export> exports_like(node& n, const identity& engine, const line_digests& lines) {
  const auto folder = folder_of_exports(n, engine);
  std::vector<past_export> exports;
  for (const auto at_ms : times_of_exports(folder)) {
    auto past = read_export(folder / std::to_string(at_ms), lines);
    if (2 * past.unedited >= lines.size() || n.services().now_ms() < at_ms + unlike_export_ms)
      exports.insert(exports.begin(), std::move(past));
  }
  std::ranges::stable_sort(exports, std::greater{}, &past_export::unedited);
  return exports;
}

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

} // namespace

void note_exported(node& n, const identity& engine, const std::vector<object_state>& page, bool is_first_page) {
  if (page.empty() || n.core()->data_dir.empty()) return;
  const auto folder = folder_of_exports(n, engine);
  std::error_code ignored; // the file cannot be opened then
  fs::create_directories(folder, ignored);
  auto times = times_of_exports(folder);
  if (times.empty() || is_first_page)
    times.insert(std::max(n.services().now_ms(), times.empty() ? 0 : *times.rbegin() + 1));
  for (; times.size() > remembered_exports_max; times.erase(times.begin()))
    fs::remove(folder / std::to_string(*times.begin()), ignored);
  std::string digests;
  for (const auto& [key, state] : page) digests += line_digest(key) + digest_of_state(state);
  append_digests(n, folder / std::to_string(*times.rbegin()), digests);
}

void forget_exports(node& n, const identity& engine) {
  std::error_code ignored;
  fs::remove_all(folder_of_exports(n, engine), ignored);
}

/// Whatever an engine has stored is taken back without a check of its type. An export in which no line is edited can
/// only be meant to take the objects back to it.
expected<unit> import_states(node& n, const identity& engine, std::vector<object_state> states, bool is_forced) {
  line_digests lines;
  for (const auto& [key, state] : states) lines[line_digest(key)] = digest_of_state(state);
  const auto exports = exports_like(n, engine, lines);
  std::vector<object_state> edited;
  std::map<fs::path, std::string> changes; // for each export, so that they do not count against its next import
  line_digests known;
  bool rolls_back = true;
  for (const auto& next : states) {
    const auto key = line_digest(next.key);
    const auto& state = lines.at(key);
    const auto* past = export_of(key, exports);
    if (past) known[key] = past->latest.at(key);
    if (past && known[key] != state) changes[past->file] += key + state;
    if (past && past->exported.at(key) == state) continue;
    rolls_back = false;
    const auto stored = read_object_state(n, engine, next.key);
    if (!stored || stored->empty() || digest_of_state(*stored) != state) edited.push_back(next);
  }
  HANSE_CHECK(check_states(n, engine, edited));
  if (rolls_back || is_forced) known.clear();
  auto check_unchanged = [known = std::move(known)](const object_state& next, byte_view stored) -> expected<unit> {
    const auto before = known.find(line_digest(next.key));
    if (before == known.end()) return ok();
    if (const auto now = digest_of_state(stored); now == before->second || now == digest_of_state(next.state))
      return ok();
    return error{errc::stale, "the object \"" + next.key +
                                  "\" has changed since its export; leave it out, repair a new export, or use --force "
                                  "to overwrite the change"};
  };
  HANSE_CHECK(internal::replace_states(n, engine, std::move(states), std::move(check_unchanged)));
  for (const auto& [file, digests] : changes) append_digests(n, file, digests);
  return ok();
}

/// Numbers follow the clock, so that a part from before a restart finds no other import.
std::uint64_t unfinished_imports::keep(const identity& engine, std::vector<object_state> states, time_ms now) {
  last_number_ = std::max(last_number_ + 1, now * 1000);
  imports_[last_number_] = {engine, now, std::move(states)};
  return last_number_;
}

expected<std::vector<object_state>> unfinished_imports::take(const identity& engine, std::uint64_t number,
                                                             time_ms now) {
  std::erase_if(imports_, [now](const auto& entry) { return entry.second.kept_ms + unfinished_import_ms < now; });
  if (number == 0) return std::vector<object_state>{};
  const auto found = imports_.find(number);
  if (found == imports_.end() || found->second.engine != engine)
    return error{errc::stale, "the import was interrupted, and has changed nothing; repeat it"};
  return std::move(imports_.extract(found).mapped().states);
}

} // namespace hanse::app
