// Preloaded into a program, this makes every file system lack what shares and sticks lack. HANSE_DISK_LACKS names these
// things: links, noreplace, dirsync, locks and sockets. Only folders named "share" lack sockets.
#include <cerrno>
#include <cstdarg>
#include <cstdlib>
#include <cstring>

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

namespace {

bool lacks(const char* what) {
  const char* all = std::getenv("HANSE_DISK_LACKS");
  return all != nullptr && std::strstr(all, what) != nullptr;
}

int fail_with(int reason) {
  errno = reason;
  return -1;
}

template <class... Arguments>
int call(long number, Arguments... arguments) {
  return static_cast<int>(::syscall(number, arguments...));
}

} // namespace

extern "C" int link(const char* from, const char* to) noexcept {
  return lacks("links") ? fail_with(EPERM) : ::linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
}

extern "C" int renameat2(int from_folder, const char* from, int to_folder, const char* to, unsigned flags) noexcept {
  return lacks("noreplace") ? fail_with(EINVAL) : call(SYS_renameat2, from_folder, from, to_folder, to, flags);
}

extern "C" int fsync(int file) {
  struct stat info{};
  const bool is_folder = ::fstat(file, &info) == 0 && S_ISDIR(info.st_mode);
  return is_folder && lacks("dirsync") ? fail_with(EINVAL) : call(SYS_fsync, file);
}

extern "C" int fcntl(int file, int command, ...) {
  va_list more;
  va_start(more, command);
  void* argument = va_arg(more, void*);
  va_end(more);
  const bool is_lock = command == F_OFD_SETLK || command == F_SETLK;
  return is_lock && lacks("locks") ? fail_with(ENOLCK) : call(SYS_fcntl, file, command, argument);
}

extern "C" int bind(int socket, const sockaddr* address, socklen_t size) noexcept {
  const bool is_on_share = address->sa_family == AF_UNIX &&
                           std::strstr(reinterpret_cast<const sockaddr_un*>(address)->sun_path, "/share/") != nullptr;
  return is_on_share && lacks("sockets") ? fail_with(EOPNOTSUPP) : call(SYS_bind, socket, address, size);
}
