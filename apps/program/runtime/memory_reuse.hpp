// Keeps freed memory in the process for the next large message. A program that runs nodes calls this once, at its
// start. A library should not decide it. Source: mallopt(3).
#pragma once

#include <cstdlib>

#ifdef __GLIBC__
#include <malloc.h>
#endif

namespace hanse::app {

/// By default, glibc returns more than 128 KiB of free memory to the kernel, so each message of 1 MiB caused new page
/// faults: a tenth of the processor time of `hanse get`. With these limits, each heap keeps up to 32 MiB. Does nothing
/// without mallopt.
inline void keep_freed_memory() noexcept {
#ifdef __GLIBC__
  mallopt(M_MMAP_THRESHOLD, 8 * 1024 * 1024); // larger blocks are rare; each is mapped and unmapped
  mallopt(M_TRIM_THRESHOLD, 32 * 1024 * 1024);
  mallopt(M_TOP_PAD, 1024 * 1024);
#endif
}

} // namespace hanse::app
