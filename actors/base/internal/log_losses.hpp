// The lines that the sinks of make_logfmt_sink have lost in this process.
#pragma once

#include <cstdint>
#include <string>

namespace hanse::internal {

struct log_losses {
  std::uint64_t lines = 0;
  std::string cause; ///< empty once the log takes lines again
};

/// Thread-safe.
log_losses losses_of_log();

} // namespace hanse::internal
