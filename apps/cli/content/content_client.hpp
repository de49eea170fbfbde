// Passes files and folders to and from a running node, for `hanse put`, `hanse get` and `hanse http`. This process
// opens them, so the user's rights and view of the file system count. The node gets a descriptor: that of a file, or a
// socket with a stream.
#pragma once

#include "hanse/actors/blocks/internal/folder_files.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/control/requests/content.hpp"

namespace hanse::app {

/// A transfer fails if the node is silent for this long. The node reports progress several times a second.
inline constexpr std::chrono::seconds transfer_silence{60};

struct content_client {
  std::filesystem::path socket;
  const stop_event* cancel = nullptr;
  progress_watch on_progress = {};

  template <request_type Request>
  expected<typename Request::reply> ask(const Request& request, int file = -1) const {
    return ask_node(socket, request, transfer_silence, cancel, file, on_progress);
  }

  /// Writes a new file under another name until it is whole and durable. Only its owner may read it.
  expected<content_get_request::reply> get_file(const content_get_request& request,
                                                const std::filesystem::path& file) const;

  // The next four call `on_progress` from another thread, and the other functions from the caller's.

  /// Stores what `read` gives until it returns 0. If `read` fails or this process dies before, the node stores nothing.
  expected<content_put_request::reply>
  put_stream(const content_put_request& request,
             const std::function<expected<std::size_t>(std::span<std::byte>)>& read) const;
  expected<unit> get_stream(const content_get_request& request,
                            const std::function<expected<unit>(byte_view)>& write) const;

  expected<content_put_request::reply> put_folder(content_put_request request, internal::folder_reader& folder,
                                                  const std::function<void()>& on_step) const;
  expected<unit> get_folder(content_get_request request, internal::folder_writer& folder,
                            const std::function<void()>& on_step) const;
};

} // namespace hanse::app
