#include "hanse/control/part_stream.hpp"

#include "hanse/text/text_file.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <cerrno>
#include <cstring>
#include <sys/socket.h>
#include <unistd.h>

namespace hanse::app {
namespace {

constexpr std::size_t chunk_length_size = 4;
constexpr std::size_t chunk_data_max = 128UL * 1024;
constexpr std::uint32_t end_of_parts = UINT32_MAX; // in the place of a length; 0 ends one part

expected<std::size_t> read_more_of_parts(const byte_source& read, std::span<std::byte> into) {
  HANSE_TRY(const auto size, read(into));
  if (size == 0) return error{errc::truncated, "the client has not sent all parts"};
  return size;
}

expected<std::uint32_t> read_chunk_length(const byte_source& read) {
  std::uint32_t length = 0;
  for (std::span<std::byte> rest = std::as_writable_bytes(std::span{&length, 1}); !rest.empty();) {
    HANSE_TRY(const auto size, read_more_of_parts(read, rest));
    rest = rest.subspan(size);
  }
  return ntohl(length);
}

} // namespace

part_sender::part_sender(int socket) : socket_(socket), chunk_(chunk_length_size + chunk_data_max) {}

expected<unit> part_sender::send_chunk(std::uint32_t length, std::size_t size) {
  const std::uint32_t ordered = htonl(length);
  std::memcpy(chunk_.data(), &ordered, chunk_length_size);
  for (auto rest = byte_view{chunk_}.first(chunk_length_size + size); !rest.empty();) {
    const auto n = ::send(socket_, rest.data(), rest.size(), MSG_NOSIGNAL);
    if (n < 0 && errno != EINTR) return errc::link_closed;
    if (n > 0) rest = rest.subspan(static_cast<std::size_t>(n));
  }
  return ok();
}

expected<eris_capability> part_sender::send(int file, const std::filesystem::path& name, std::uint64_t& size) {
  size = 0;
  for (ssize_t n = -1; n != 0;) {
    n = ::read(file, &chunk_[chunk_length_size], chunk_data_max);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return io_failure(name, errno);
    HANSE_CHECK(send_chunk(static_cast<std::uint32_t>(n), static_cast<std::size_t>(n)));
    size += static_cast<std::uint64_t>(n);
  }
  for (auto rest = std::span{chunk_}.first(eris_capability_size); !rest.empty();) {
    const auto n = ::read(socket_, rest.data(), rest.size());
    if (n == 0 || (n < 0 && errno != EINTR)) return errc::link_closed;
    if (n > 0) rest = rest.subspan(static_cast<std::size_t>(n));
  }
  return decode_eris_capability(byte_view{chunk_}.first(eris_capability_size));
}

expected<unit> part_sender::finish() {
  return send_chunk(end_of_parts, 0);
}

expected<unit> receive_parts(const byte_source& read, const std::function<expected<unit>(byte_view)>& write,
                             const std::function<expected<eris_capability>(const byte_source&)>& store) {
  for (;;) {
    HANSE_TRY(auto left, read_chunk_length(read));
    if (left == end_of_parts) return ok();
    const auto read_part = [&](std::span<std::byte> into) -> expected<std::size_t> {
      if (left == 0) return std::size_t{0};
      HANSE_TRY(const auto size, read_more_of_parts(read, into.first(std::min<std::size_t>(left, into.size()))));
      left -= static_cast<std::uint32_t>(size);
      if (left == 0) {
        HANSE_TRY(left, read_chunk_length(read));
      }
      return size;
    };
    HANSE_TRY(const auto content, store(read_part));
    HANSE_CHECK(write(encode(content)));
  }
}

} // namespace hanse::app
