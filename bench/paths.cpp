// Compares each kind of transfer with a plain stream on slow, long and lossy paths, in the simulator. The figures do
// not depend on the machine. A lost segment holds a simulated stream up, but does not lower its rate as it does TCP's.
// Usage: paths [KIND [PATH]], where both are numbers from 0.
#include "actors/services/transfers.hpp"

#include <cstdio>
#include <cstdlib>

namespace {

using transfers::kind;

struct row {
  const char* name;
  kind what;
  std::uint64_t message_bytes; ///< 0: all in one
};

struct column {
  const char* name;
  hanse::sim_path path;
  std::uint64_t total_bytes;
};

bool is_chosen(int argc, char** argv, int place, std::size_t index) {
  return argc <= place || std::strtoul(argv[place], nullptr, 10) == index;
}

} // namespace

int main(int argc, char** argv) {
  hanse::init_global_meta_objects();
  using transfers::path_of;
  const std::array rows{row{"reliable, 1 KiB", kind::reliable, 1024},
                        row{"durable, 1 KiB", kind::durable, 1024},
                        row{"reliable, 64 KiB", kind::reliable, 65'536},
                        row{"durable, 64 KiB", kind::durable, 65'536},
                        row{"one call", kind::call, 0},
                        row{"one answer", kind::answer, 0},
                        row{"put", kind::put, 0},
                        row{"get", kind::get, 0}};
  const std::array columns{column{"384 kbit/s, 40 ms", path_of(384, 40), 6 << 20},
                           column{"100 Mbit/s, 100 ms", path_of(100'000, 100), 48 << 20},
                           column{"100 Mbit/s, 100 ms, 1% loss", path_of(100'000, 100, 10), 48 << 20},
                           column{"100 Mbit/s, 300 ms", path_of(100'000, 300), 48 << 20},
                           column{"100 Mbit/s, 300 ms, 1% loss", path_of(100'000, 300, 10), 48 << 20}};
  std::printf("%-18s %-28s %6s %6s\n", "transfer", "path", "speed", "wire");
  bool has_failed = false;
  for (std::size_t r = 0; r < rows.size(); ++r)
    for (std::size_t c = 0; c < columns.size(); ++c) {
      if (!is_chosen(argc, argv, 1, r) || !is_chosen(argc, argv, 2, c)) continue;
      const auto total = columns[c].total_bytes / (rows[r].message_bytes == 1024 ? 3 : 1); // small ones are costly
      const auto size = rows[r].message_bytes != 0 ? rows[r].message_bytes : total;
      const auto seen = transfers::transfer{rows[r].what, columns[c].path, size, total / size}.run();
      std::printf("%-18s %-28s %6.2f %6.2f%s\n", rows[r].name, columns[c].name, seen.speed, seen.wire,
                  seen.has_arrived ? "" : "  did not arrive");
      has_failed |= !seen.has_arrived;
    }
  return has_failed ? 1 : 0;
}
