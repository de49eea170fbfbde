// Says where a simulation was when its process died. A forked run tells this to its parent, which reports the death.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

namespace hanse::app {

/// Separates the site of a crash from what the process has written before.
inline constexpr char crash_site_separator = '\x1e';

/// The words with which a site begins. It follows the cause of the death, as in "Aborted, on the node a at 120 ms".
inline constexpr std::string_view crash_site_start = ", on the node ";

/// What a crash asks of the simulation. The process may be damaged by then, so these must do little.
struct crash_witness {
  std::function<std::string_view()> node; ///< empty if the code of no node runs
  std::function<std::uint64_t()> time_ms;
  std::function<std::string()> engine; ///< empty if the code of no engine runs
};

/// Is set while this process runs a simulation.
inline const crash_witness* current_crash_witness = nullptr;

/// Lets a fatal signal, a report of a sanitizer, or `exit` write the site to `fd` from now on.
void report_crash_site_to(int fd);

} // namespace hanse::app
