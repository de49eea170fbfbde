// Reads a stored folder from a domain as a stream (folder_stream.hpp).
//
// It first surveys the tree: it fetches all manifests, a level at a time, and refuses a tree that is beyond the limits.
// It then goes through the tree in the order of the stream, and reads each manifest again from the store. So it never
// holds the whole tree in memory.
#pragma once

#include "hanse/domains/content/content_queue.hpp"
#include "hanse/domains/content/folder_stream.hpp"

namespace hanse {

/// Use it like a content_get.
class folder_get {
public:
  /// `size_max` bounds the bytes of all files together.
  folder_get(storage_protocol& exchange, const eris_capability& root, std::vector<identity> providers,
             std::uint64_t size_max);
  folder_get(const folder_get&) = delete; // the queues refer to the progress
  folder_get& operator=(const folder_get&) = delete;

  /// Errors: those of content_get::pump, `bad_type` (the content is no folder), `bad_value` (the folder is damaged),
  /// `bad_version`, `too_deep`, `too_long`.
  expected<unit> pump(time_ms now, std::uint64_t bytes_max, const eris_content_sink& sink, block_effects& out);
  void on(const block_arrived& e);
  void on(const block_missing& e);
  void cancel();

  bool done() const noexcept { return is_listed_ && records_.empty(); }
  const content_progress& progress() const noexcept { return progress_; } ///< `bytes` counts those of files

private:
  struct totals {
    std::uint64_t entries = 0, bytes = 0;
    std::size_t levels = 0; ///< 0 until the folders below are counted in
  };
  struct surveyed_folder {
    eris_capability content;
    totals all = {};
    std::vector<std::uint32_t> below = {};
  };
  struct open_folder {
    std::vector<manifest_entry> entries;
    std::size_t next = 0;
  };

  expected<std::optional<directory_manifest>> read_manifest(bool is_root);
  expected<unit> advance(time_ms now, std::uint64_t bytes_max, const eris_content_sink& sink, block_effects& out);
  expected<bool> survey();
  expected<unit> count(std::uint32_t folder, std::size_t depth);
  expected<unit> end_survey();
  expected<bool> list();
  expected<bool> write(const eris_content_sink& sink);

  storage_protocol& exchange_;
  std::uint64_t size_max_;
  content_progress progress_;
  content_queue manifests_, files_;
  bytes manifest_;         ///< what has come of the first one in its queue
  std::uint64_t work_ = 0; ///< bytes handled in this call of `pump`

  std::vector<surveyed_folder> folders_; ///< in the order in which they were found; empty after the survey
  std::map<digest, std::uint32_t> folder_numbers_;
  std::size_t requested_ = 0, surveyed_ = 0;
  std::uint64_t listed_entries_ = 0, listed_folders_ = 0;
  std::uint16_t root_mode_ = usual_root_mode;

  std::vector<open_folder> path_;
  bool is_listed_ = false;
  std::deque<folder_record> records_;      ///< listed, and not written yet
  std::optional<std::uint64_t> file_left_; ///< set while the bytes of the first record are written
};

} // namespace hanse
