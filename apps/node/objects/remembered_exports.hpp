// What a node remembers of the states that it has exported, so that an import can tell what has changed since. An
// exported line has only a key and a state, so the node keeps their digests:
//
//   DATA_DIR/exports/ENGINE/TIME   a digest of the key and one of the state for each line, and for each later import
//
// An empty file stands for an export whose digests the node lacks. Errors of the disk are only logged, because an
// export must also work on a full disk.
#pragma once

#include "hanse/actors/object_data.hpp"
#include "hanse/protocols/wire/durable.hpp"

#include <filesystem>
#include <unordered_map>

namespace hanse::app {

using line_digests = std::unordered_map<std::string, std::string>; ///< of states, by those of their keys

std::string digest_of_key(std::string_view key);
std::string digest_of_state(byte_view state);

/// What an export says about the keys of an import.
struct past_export {
  std::filesystem::path file;
  line_digests exported = {};
  line_digests latest = {}; ///< as exported, or as imported since
  std::size_t unedited = 0;
};

void note_exported(node& n, const identity& engine, const std::vector<object_state>& page, bool is_first_page);

/// Remembers that an import has changed objects of the export in `file`, so that they do not count against its next
/// one.
void note_imported(node& n, const std::filesystem::path& file, const line_digests& changes);

/// Returns the exports of these engines that have at least half of the lines unedited. Any other lines are a script's
/// own. Exports with more unedited lines come first, then those from before the lines were written, then newer ones.
std::vector<past_export> exports_like(node& n, const std::vector<identity>& engines, const line_digests& lines,
                                      time_ms age_ms);

void forget_exports(node& n, const identity& engine);

// --- for an engine that moves, or gets a new key ---

/// Returns the next part of the digests as a row that every release accepts, or no row at the end. `after` is the key
/// of the row before, or of any other row at first.
std::vector<key_value_write> next_export_rows(node& n, const identity& engine, byte_view after);

/// Takes such rows out of `rows`, and stores them. Error: `io_error`.
expected<unit> take_export_rows(node& n, const identity& engine, std::vector<key_value_write>& rows);

} // namespace hanse::app
