// Lets this process open as many files as the system allows it.
#pragma once

#include <sys/resource.h>

namespace hanse::app {

/// Raises the usual limit of 1024 descriptors, which is a soft one for programs that use select().
inline void raise_descriptor_limit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

} // namespace hanse::app
