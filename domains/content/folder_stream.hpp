// A folder as a stream of bytes. A node takes and gives folders in this form, so that the files are opened by their
// user, with that user's rights. docs/reference/control.md describes the bytes.
#pragma once

#include "hanse/domains/content/directory_manifest.hpp"

namespace hanse {

/// How many folders a tree may list, equal ones counted once. A node needs about 200 bytes for each.
inline constexpr std::size_t tree_folders_max = 1'048'576;

/// How many entries a folder and all that contain it may have together. A node keeps them in memory.
inline constexpr std::size_t open_entries_max = 4 * manifest_entries_max;

/// A manifest has the modes of its entries, but not its own. So a root with an unusual mode gets one more entry, an
/// empty file with that mode.
inline constexpr std::string_view root_mode_name = ".hanse-root-mode";
inline constexpr std::uint16_t usual_root_mode = 0755;

/// A file is followed by its bytes, and a folder by its entries and an `end`. The stream is one folder without a name.
struct folder_record {
  enum class type : std::uint8_t { file = 0, folder = 1, end = 2 };
  static constexpr std::size_t head_size = 12; ///< bytes before the name

  type kind = type::end;
  std::uint16_t mode = 0;
  std::uint64_t size = 0; ///< of a file; for a folder, the bytes below it if they are known
  std::string name = {};
};

/// Precondition: the name has at most manifest_name_size_max bytes.
bytes encode(const folder_record& record);

/// Returns the size of the record that begins with `start`, as far as these bytes tell it.
std::size_t folder_record_size(byte_view start) noexcept;

/// Reads a whole record, which `depth` folders contain. Errors: `bad_value`, `too_deep`.
expected<folder_record> decode_folder_record(byte_view wire, std::size_t depth);

/// Error: `too_deep` if a folder cannot be inside `depth` others.
expected<unit> check_folder_depth(std::size_t depth);

/// Equal folders share one manifest, so a few nested manifests could stand for millions of files. `entries` counts
/// every copy, and `listed` counts each manifest once. Error: `too_long`.
expected<unit> check_folder_copies(std::uint64_t entries, std::uint64_t listed);

/// The errors for a folder with more than manifest_entries_max entries, and for a tree beyond the limits above.
error folder_too_large();
error tree_too_large();

/// The error for those who ask for a folder as a file.
error content_is_folder();

} // namespace hanse
