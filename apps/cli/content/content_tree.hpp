// Transfers files and directories to and from a running node, for `hanse put`, `hanse get` and the cluster runner. The
// node itself reads or writes the open file, whose descriptor goes over the control socket. A directory becomes a
// manifest (domains/content/directory_manifest.hpp) of its files, so that one capability stands for all. Owners, times
// and links are not kept.
#pragma once

#include "hanse/control/control_client.hpp"
#include "hanse/crypto/bytes.hpp"

namespace hanse::app {

/// A transfer fails if the node is silent for this long. The node reports progress several times a second.
inline constexpr std::chrono::seconds transfer_silence{60};

/// Which node to use, how to store the content, and where to report progress.
struct content_client {
  std::filesystem::path socket;
  std::string domain;                         ///< empty: the node's only domain
  bool is_private = false, is_shared = false; ///< as in put_options
  std::uint64_t lease_ms = 0;                 ///< 0: this node keeps it for ever
  std::optional<std::uint32_t> replicas;      ///< empty: the node chooses
  progress_watch on_progress = {};            ///< receives progress lines, see docs/reference/control.md
  const stop_event* cancel = nullptr;

  /// Stores the file from its current position to its end. Returns the answer to `content_put`.
  control_result put(int file) const;

  /// Writes content to the file. Returns the answer to `content_get`.
  control_result get(const std::string& content, int file, std::uint64_t size_max = 1ull << 40) const;
};

/// Creates a file in memory with this content, positioned at its beginning. Error: `io_error`.
expected<unique_fd> memory_file(byte_view content);

/// What a transfer has done so far.
struct tree_summary {
  std::uint64_t files = 0, directories = 0, bytes = 0;
  std::uint64_t files_in_all = 0, bytes_in_all = 0; ///< 0 until they are known
  std::vector<std::string> left_out;                ///< neither files nor directories
  std::uint32_t replicas = 0;                       ///< the lowest number of replicas that any part has
};

/// Stores everything below `directory` and returns the capability of its manifest. A manifest is stored after all that
/// it lists, so a capability stands for complete content. After an error nothing stays stored. Errors: those of
/// content_client::put, `too_deep` (manifest_depth_max), `too_long` (too many entries or copies), `io_error`.
expected<std::string> put_tree(const content_client& client, const std::filesystem::path& directory,
                               tree_summary& done);

/// Fetches a tree into `directory`, which must be empty or not exist. If it exists, it never gains permissions. Creates
/// nothing outside of it. Errors: those of content_client::get, `bad_type` (the content is no directory),
/// `already_exists`, `too_deep`, `too_long` (the tree repeats directories too often), `io_error`. After an error, it
/// removes what it has created.
expected<unit> get_tree(const content_client& client, const std::string& content,
                        const std::filesystem::path& directory, tree_summary& done);

/// Returns the capabilities of everything in a tree, and then `content` itself, which may also be a file.
expected<std::vector<std::string>> parts_of(const content_client& client, const std::string& content);

/// Fetches a file or a tree, and makes it a put of the node under the same capability. `from` is empty, or names a
/// member that is told of this copy. Returns the answer to `content_get`.
control_result keep_content(const content_client& client, const std::string& content, const std::string& from);

} // namespace hanse::app
