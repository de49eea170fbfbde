// The two encodings of messages at the local sockets: lines of JSON, and frames of MessagePack.
// docs/reference/control.md specifies both.
#pragma once

#include "hanse/control/socket_memory.hpp"
#include "hanse/crypto/bytes.hpp"
#include "hanse/text/unique_fd.hpp"

#include <map>
#include <nlohmann/json.hpp>
#include <optional>

namespace hanse::app {

enum class message_encoding : std::uint8_t { lines, frames };

inline constexpr std::size_t control_line_max = 16 << 20;  ///< bytes; enough for an event of 4 MiB in hexadecimal
inline constexpr std::size_t control_frame_max = 80 << 20; ///< bytes; enough for the largest call

/// The request after whose answer both sides use frames.
inline constexpr const char* frames_command = "frames";

/// Appends `message` to `out`, as a line with its end or as a frame with its length.
void append_message(bytes& out, const nlohmann::json& message, message_encoding encoding);

/// Returns `message` in MessagePack.
bytes pack_message(const nlohmann::json& message);

/// Reads any MessagePack without extension types. `cost_max` bounds the bytes of memory that the result takes, and
/// `cost` gets their number. Errors: `too_long`, `too_deep`, `bad_value`.
expected<nlohmann::json> unpack_message(byte_view packed, std::size_t depth_max, std::size_t cost_max = SIZE_MAX,
                                        std::size_t* cost = nullptr);

struct received_message {
  nlohmann::json message = {};    ///< discarded if it cannot be read at all
  error flaw = {};                ///< why it is no valid request
  unique_fd file = {};            ///< came with it
  memory_share::hold memory = {}; ///< of a large message
};

/// Cuts what a socket receives into messages. It waits only for memory.
class message_reader {
public:
  /// Large messages count against `memory`, unless that is null. It must outlive the reader and its messages.
  explicit message_reader(std::size_t depth_max, socket_memory* memory = nullptr);

  message_encoding encoding = message_encoding::lines; ///< of the next message

  /// Waits until `socket` may have input. Errors: those of memory_share::hold::await_client.
  expected<unit> await_input(int socket, const stop_event* stop, steady_time deadline) const;

  /// Reads once from `socket`, and returns whether there was anything. Call it only after `next` has returned nothing.
  /// Errors: `link_closed`, `io_error`, `queue_full`.
  expected<bool> receive(int socket);

  /// Returns the next message, or nothing until more is received. Errors: `too_long` and `queue_full`, which end the
  /// connection.
  expected<std::optional<received_message>> next();

private:
  std::string_view unread() const noexcept { return {buffer_.get() + begin_, end_ - begin_}; }
  expected<std::optional<received_message>> next_line();
  expected<std::optional<received_message>> next_frame();
  received_message consume(std::size_t size, std::size_t cost, received_message parsed);
  expected<unit> make_room();
  void move_to_buffer(std::size_t capacity);

  std::size_t depth_max_, cost_max_;
  std::size_t receive_size_;
  memory_share* share_;
  memory_share::hold held_; ///< the buffer, as far as it exceeds `receive_size_`
  steady_time held_since_;
  std::unique_ptr<char[]> buffer_;
  std::size_t capacity_ = 0, begin_ = 0, end_ = 0;
  std::size_t scanned_ = 0;                  ///< unread bytes that are known to have no line end
  std::size_t frame_size_ = 0;               ///< of the frame that has begun, with its length; 0: unknown
  std::uint64_t consumed_ = 0;               ///< bytes of all earlier messages
  std::map<std::uint64_t, unique_fd> files_; ///< by the position of a byte of their message
};

/// Writes as much of `data` as `socket` takes without waiting, and returns how much that was. Unless `file` is -1, the
/// receiver gets a copy of it with the first byte. Errors: `link_closed`, `io_error`.
expected<std::size_t> send_some(int socket, byte_view data, int file = -1);

} // namespace hanse::app
