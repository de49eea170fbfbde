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
/// the node has stopped reading, and the node's error then says why.
template <request_type Request>
expected<typename Request::reply> ask_with_stream(const content_client& client, const Request& request,
                                                  const std::function<expected<unit>(int socket)>& use) {
  int ends[2] = {-1, -1};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return io_failure("a pair of sockets", errno);
  const unique_fd ours{ends[0]}, theirs{ends[1]};
  auto asked = std::async(std::launch::async, [&] {
    auto answer = client.ask(request, theirs.get());
    ::shutdown(theirs.get(), SHUT_RDWR); // ends the stream
    return answer;
  });
  const auto used = use(ours.get());
  ::shutdown(ours.get(), SHUT_RDWR); // the node removes an incomplete folder before it answers
  auto answer = asked.get();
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

expected<content_put_request::reply> content_client::put_folder(content_put_request request,
                                                                internal::folder_reader& folder,
                                                                const std::function<void()>& on_step) const {
  request.is_folder = true;
  return ask_with_stream(*this, request, [&](int stream) -> expected<unit> {
    for (bytes buffer(stream_step_bytes);; on_step()) {
      HANSE_TRY(const auto size, folder.read(buffer));
      if (size == 0) return ok();
      for (auto rest = byte_view{buffer}.first(size); !rest.empty();) {
        const auto sent = ::send(stream, rest.data(), rest.size(), MSG_NOSIGNAL);
        if (sent < 0 && errno != EINTR) return errc::link_closed;
        if (sent > 0) rest = rest.subspan(static_cast<std::size_t>(sent));
      }
    }
  });
}

expected<unit> content_client::get_folder(content_get_request request, internal::folder_writer& folder,
                                          const std::function<void()>& on_step) const {
  request.is_folder = true;
  HANSE_CHECK(ask_with_stream(*this, request, [&](int stream) -> expected<unit> {
    for (bytes buffer(stream_step_bytes);; on_step()) {
      const auto size = ::read(stream, buffer.data(), buffer.size());
      if (size == 0) return ok();
      if (size < 0 && errno != EINTR) return io_failure("the stream from the node", errno);
      if (size > 0) HANSE_CHECK(folder.write(byte_view{buffer}.first(static_cast<std::size_t>(size))));
    }
  }));
  return folder.finish();
}

} // namespace hanse::app
