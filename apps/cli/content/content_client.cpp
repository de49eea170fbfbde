#include "hanse/cli/content/content_client.hpp"

#include "hanse/crypto/keys/private_file.hpp"
#include "hanse/text/text_file.hpp"

#include <cerrno>
#include <future>
#include <sys/socket.h>

namespace hanse::app {
namespace {

constexpr std::size_t stream_step_bytes = 256 << 10;

/// Sends a request with one end of a pair of sockets, while `use` works at the other. `use` fails with `link_closed` if
/// the node has stopped reading or has answered. The result is then the node's own error.
template <request_type Request>
expected<typename Request::reply>
ask_with_stream(const content_client& client, const Request& request,
                const std::function<expected<unit>(int socket, const stop_event& has_answer)>& use) {
  int ends[2] = {-1, -1};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return io_failure("a pair of sockets", errno);
  stop_event has_answer;
  const unique_fd theirs{ends[1]};
  std::future<expected<typename Request::reply>> asked;
  unique_fd ours{ends[0]};
  // If our end closes with this byte unread, the node reads an error, which it cannot take for the end of the file.
  if (std::is_same_v<Request, content_put_request>) HANSE_CHECK(send_some(theirs.get(), as_byte_view("!")));
  asked = std::async(std::launch::async, [&] {
    auto answer = client.ask(request, theirs.get());
    ::shutdown(theirs.get(), SHUT_WR); // ends the stream from the node
    has_answer.set();
    return answer;
  });
  const auto used = use(ours.get(), has_answer);
  if (used)
    ::shutdown(ours.get(), SHUT_RDWR);
  else
    ours.reset();
  auto answer = asked.get(); // the node removes incomplete content before it answers
  if (!used && (answer || used.error() != errc::link_closed)) return used.error();
  return answer;
}

} // namespace

expected<content_get_request::reply> content_client::get_file(const content_get_request& request,
                                                              const std::filesystem::path& file) const {
  const auto part = temporary_name_beside(file);
  std::error_code ignored;
  if (std::filesystem::exists(std::filesystem::symlink_status(file, ignored)))
    return error{errc::already_exists, file.string() + " already exists"};
  const unique_fd fd{::open(part.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)};
  if (!fd) return io_failure(file, errno);
  auto answer = ask(request, fd.get());
  if (answer &&
      (::fsync(fd.get()) != 0 || !internal::rename_without_replacing(AT_FDCWD, part.c_str(), AT_FDCWD, file.c_str())))
    answer = io_failure(file, errno);
  if (answer)
    HANSE_CHECK(sync_folder(file));
  else
    std::filesystem::remove(part, ignored);
  return answer;
}

expected<content_put_request::reply>
content_client::put_stream(const content_put_request& request,
                           const std::function<expected<std::size_t>(std::span<std::byte>)>& read) const {
  return ask_with_stream(*this, request, [&](int stream, const stop_event& has_answer) -> expected<unit> {
    for (bytes buffer(stream_step_bytes);;) {
      HANSE_TRY(const auto size, read(buffer));
      if (size == 0) return ok();
      if (!send_all(stream, byte_view{buffer}.first(size), &has_answer, steady_time::max())) return errc::link_closed;
    }
  });
}

expected<unit> content_client::get_stream(const content_get_request& request,
                                          const std::function<expected<unit>(byte_view)>& write) const {
  HANSE_CHECK(ask_with_stream(*this, request, [&](int stream, const stop_event&) -> expected<unit> {
    for (bytes buffer(stream_step_bytes);;) {
      const auto size = ::read(stream, buffer.data(), buffer.size());
      if (size == 0) return ok();
      if (size < 0 && errno != EINTR) return io_failure("the stream from the node", errno);
      if (size > 0) HANSE_CHECK(write(byte_view{buffer}.first(static_cast<std::size_t>(size))));
    }
  }));
  return ok();
}

expected<content_put_request::reply> content_client::put_folder(content_put_request request,
                                                                internal::folder_reader& folder,
                                                                const std::function<void()>& on_step) const {
  request.is_folder = true;
  return put_stream(request, [&](std::span<std::byte> to) {
    on_step();
    return folder.read(to);
  });
}

expected<unit> content_client::get_folder(content_get_request request, internal::folder_writer& folder,
                                          const std::function<void()>& on_step) const {
  request.is_folder = true;
  HANSE_CHECK(get_stream(request, [&](byte_view part) {
    on_step();
    return folder.write(part);
  }));
  return folder.finish();
}

} // namespace hanse::app
