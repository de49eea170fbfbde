// Carries the files and manifests of a directory to a node in one `content_put`, over a pair of sockets. The node then
// waits for its disk once, and keeps all parts or none. docs/reference/control.md describes the bytes.
#pragma once

#include "hanse/domains/content/eris.hpp"

#include <filesystem>
#include <functional>
#include <span>

namespace hanse::app {

/// Sends parts. Errors: `link_closed` if the node has stopped reading, `io_error`.
class part_sender {
public:
  explicit part_sender(int socket);

  /// Sends the rest of a file and returns its capability. Sets `size` to its bytes. `name` is for messages.
  expected<eris_capability> send(int file, const std::filesystem::path& name, std::uint64_t& size);

  /// Tells the node that the last part was the root.
  expected<unit> finish();

private:
  expected<unit> send_chunk(std::uint32_t length, std::size_t size);

  int socket_;
  bytes chunk_;
};

/// Fills the span with the next bytes and returns their number; 0: the end.
using byte_source = std::function<expected<std::size_t>(std::span<std::byte>)>;

/// Reads parts from `read`, gives each to `store`, and answers through `write`. Errors: theirs, and `truncated` if the
/// sender ends without finish().
expected<unit> receive_parts(const byte_source& read, const std::function<expected<unit>(byte_view)>& write,
                             const std::function<expected<eris_capability>(const byte_source&)>& store);

} // namespace hanse::app
