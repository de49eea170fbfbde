// See remembered_exports.hpp.
#include "hanse/node/objects/remembered_exports.hpp"

#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/base/services.hpp"
#include "hanse/crypto/hash.hpp"
#include "hanse/protocols/turn/internal/turn_rows.hpp"
#include "hanse/text/json/body_text.hpp"
#include "hanse/text/text_file.hpp"

#include <fcntl.h>
#include <nlohmann/json.hpp>

#include <array>
#include <fstream>
#include <map>

// The digests move with the engine, and count for its siblings on the same node. No backup has them.

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t remembered_exports_min = 16;           ///< of one engine, whatever their size
constexpr std::uintmax_t remembered_export_bytes = 64 << 20; ///< larger: an import reads for longer
constexpr std::uintmax_t export_file_bytes_min = 16384;      ///< what a small file counts for
constexpr std::size_t export_row_bytes = 512 * 1024;
constexpr std::size_t line_digest_size = 8;

std::string line_digest(std::string_view text) {
  return std::string{as_text(blake2b_256(as_byte_view(text)).view()).substr(0, line_digest_size)};
}

fs::path folder_of_exports(node& n, const identity& engine) {
  return fs::path{n.core()->data_dir} / "exports" / to_string(engine);
}

/// Returns the sizes of the files by their times.
std::map<time_ms, std::uintmax_t> exports_in(const fs::path& folder) {
  std::map<time_ms, std::uintmax_t> sizes;
  std::error_code failed;
  for (fs::directory_iterator entry{folder, failed}, end; !failed && entry != end; entry.increment(failed))
    sizes[std::strtoull(entry->path().filename().c_str(), nullptr, 10)] = entry->file_size(failed);
  return sizes;
}

expected<unit> append_to(const fs::path& file, byte_view digests, int flags = 0) {
  HANSE_TRY(const auto opened, open_file(file, O_WRONLY | O_APPEND | O_CREAT | flags));
  return write_all(opened.get(), digests, file);
}

void append_digests(node& n, const fs::path& file, const line_digests& lines) {
  std::string digests;
  for (const auto& [key, state] : lines) digests += key + state;
  const auto written = append_to(file, as_byte_view(digests));
  if (written) return;
  n.services().log(log_level::warning, "export_not_remembered", {{"reason", to_string(written.error())}});
  std::error_code ignored;
  fs::resize_file(file, 0, ignored);
}

/// Forgets the oldest exports.
void make_space(const fs::path& folder) {
  std::uintmax_t size = 0;
  std::size_t count = 0;
  std::error_code ignored;
  const auto exports = exports_in(folder);
  for (auto past = exports.rbegin(); past != exports.rend(); ++past) {
    size += std::max(past->second, export_file_bytes_min);
    if (++count >= remembered_exports_min && size >= remembered_export_bytes)
      fs::remove(folder / std::to_string(past->first), ignored);
  }
}

past_export read_export(const fs::path& file, const line_digests& lines) {
  past_export past{file};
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

/// The time of the export and the offset in its file follow. No engine has such a row.
std::string export_row_prefix() {
  return internal::row_key(internal::row_kind::index, "\xfc");
}

struct export_part {
  time_ms at_ms = 0;
  std::uint64_t offset = 0;
};

std::optional<export_part> part_in(byte_view row) {
  auto text = as_text(row);
  const auto prefix = export_row_prefix();
  if (!text.starts_with(prefix) || text.size() != prefix.size() + 16) return std::nullopt;
  text.remove_prefix(prefix.size());
  return export_part{internal::from_sortable(text), internal::from_sortable(text.substr(8))};
}

} // namespace

std::string digest_of_key(std::string_view key) {
  return line_digest(key);
}

/// It reads the state as JSON, because a line may come back with its members in another order.
std::string digest_of_state(byte_view state) {
  const auto value = body_to_json(state);
  return line_digest(value ? value->dump() : std::string{as_text(state)});
}

void note_exported(node& n, const identity& engine, const std::vector<object_state>& page, bool is_first_page) {
  if (page.empty() || n.core()->data_dir.empty()) return;
  const auto folder = folder_of_exports(n, engine);
  std::error_code ignored; // the file cannot be opened then
  fs::create_directories(folder, ignored);
  const auto exports = exports_in(folder);
  auto at_ms = exports.empty() ? 0 : exports.rbegin()->first;
  if (exports.empty() || is_first_page) {
    make_space(folder);
    at_ms = internal::rising_number::after(at_ms, n.services().now_ms());
  } else if (exports.rbegin()->second == 0) { // an earlier page is lost
    return;
  }
  line_digests lines;
  for (const auto& [key, state] : page) lines[digest_of_key(key)] = digest_of_state(state);
  append_digests(n, folder / std::to_string(at_ms), lines);
}

void note_imported(node& n, const fs::path& file, const line_digests& changes) {
  append_digests(n, file, changes);
}

std::vector<past_export> exports_like(node& n, const std::vector<identity>& engines, const line_digests& lines,
                                      time_ms age_ms) {
  const auto now = n.services().now_ms();
  const auto rank = [&](time_ms at_ms) { return std::pair{age_ms == 0 || at_ms + age_ms <= now, at_ms}; };
  std::vector<std::pair<time_ms, fs::path>> files;
  for (const auto& engine : engines) {
    const auto folder = folder_of_exports(n, engine);
    for (const auto& [at_ms, size] : exports_in(folder)) files.emplace_back(at_ms, folder / std::to_string(at_ms));
  }
  std::ranges::sort(files, std::greater{}, [&](const auto& file) { return rank(file.first); });
  std::vector<past_export> exports;
  for (const auto& [at_ms, file] : files) {
    auto past = read_export(file, lines);
    if (2 * past.unedited >= lines.size()) exports.push_back(std::move(past));
  }
  std::ranges::stable_sort(exports, std::greater{}, &past_export::unedited);
  return exports;
}

void forget_exports(node& n, const identity& engine) {
  std::error_code ignored;
  if (!n.core()->data_dir.empty()) fs::remove_all(folder_of_exports(n, engine), ignored);
}

std::vector<key_value_write> next_export_rows(node& n, const identity& engine, byte_view after) {
  const auto folder = folder_of_exports(n, engine);
  const auto last = part_in(after);
  for (const auto& [at_ms, size] : exports_in(folder)) {
    const auto offset = last && at_ms == last->at_ms ? last->offset + export_row_bytes : 0;
    if ((last && at_ms < last->at_ms) || (offset != 0 && offset >= size)) continue;
    std::ifstream in{folder / std::to_string(at_ms), std::ios::binary};
    std::string part(export_row_bytes, '\0');
    in.seekg(static_cast<std::streamoff>(offset)).read(part.data(), static_cast<std::streamsize>(part.size()));
    part.resize(static_cast<std::size_t>(in.gcount()));
    return {{to_bytes(export_row_prefix() + internal::sortable(at_ms) + internal::sortable(offset)), to_bytes(part)}};
  }
  return {};
}

expected<unit> take_export_rows(node& n, const identity& engine, std::vector<key_value_write>& rows) {
  const auto folder = folder_of_exports(n, engine);
  for (const auto& [key, value] : rows) {
    const auto part = part_in(key);
    if (!part || !value || n.core()->data_dir.empty()) continue;
    std::error_code ignored; // the file cannot be opened then
    fs::create_directories(folder, ignored);
    HANSE_CHECK(append_to(folder / std::to_string(part->at_ms), *value, part->offset == 0 ? O_TRUNC : 0));
  }
  std::erase_if(rows, [](const auto& row) { return part_in(row.key).has_value(); });
  return ok();
}

} // namespace hanse::app
