// See machine.hpp. Sources: cgroups(7), sched_getaffinity(2), mallopt(3).
#include "hanse/actors/base/machine.hpp"

#include "hanse/actors/base/internal/memory_bound.hpp"
#include "hanse/crypto/internal/large_buffers.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <limits>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <malloc.h>
#include <sched.h>
#include <unistd.h>

namespace hanse {
namespace {

constexpr auto no_core_limit = std::numeric_limits<std::size_t>::max();

std::atomic<std::uint64_t> process_memory_bound = 0;

std::size_t cores_by_affinity() {
  std::array<cpu_set_t, 8> mask{}; // for 8,192 processors, the most that Linux supports
  if (sched_getaffinity(0, sizeof mask, mask.data()) != 0) return std::max(1U, std::thread::hardware_concurrency());
  return static_cast<std::size_t>(CPU_COUNT_S(sizeof mask, mask.data()));
}

/// Reads the quota of one control group, of version 2 or 1. A group without a quota has "max" or -1.
std::size_t cores_by_quota(const std::filesystem::path& group) {
  std::int64_t quota_us = 0;
  std::int64_t period_us = 0;
  if (!(std::ifstream{group / "cpu.max"} >> quota_us >> period_us)) {
    std::ifstream{group / "cpu.cfs_quota_us"} >> quota_us;
    std::ifstream{group / "cpu.cfs_period_us"} >> period_us;
  }
  if (quota_us <= 0 || period_us <= 0) return no_core_limit;
  return static_cast<std::size_t>((quota_us + period_us - 1) / period_us);
}

/// Returns the folders of this process's control groups, and of all groups above them.
std::vector<std::filesystem::path> control_groups(const std::filesystem::path& root) {
  std::vector<std::filesystem::path> all;
  std::ifstream groups{root / "proc/self/cgroup"};
  for (std::string number, controllers, path;
       std::getline(groups, number, ':') && std::getline(groups, controllers, ':') && std::getline(groups, path);) {
    all.push_back(root / "sys/fs/cgroup" / controllers);
    for (const auto& part : std::filesystem::path{path}.relative_path()) all.push_back(all.back() / part);
  }
  return all;
}

} // namespace

std::size_t usable_cores(const std::filesystem::path& root) {
  auto cores = cores_by_affinity();
  for (const auto& group : control_groups(root)) cores = std::min(cores, cores_by_quota(group));
  return cores;
}

std::uint64_t internal::memory_of_control_group() {
  constexpr auto no_limit = std::uint64_t{1} << 50; // version 1 has a larger number for that, and version 2 has "max"
  auto lowest = no_limit;
  for (const auto& group : control_groups("/"))
    for (const char* file : {"memory.max", "memory.limit_in_bytes"})
      if (std::uint64_t limit = 0; std::ifstream{group / file} >> limit) lowest = std::min(lowest, limit);
  return lowest == no_limit ? 0 : lowest;
}

std::uint64_t internal::memory_in_use() {
  std::uint64_t mapped = 0, resident = 0, of_files = 0;
  std::ifstream{"/proc/self/statm"} >> mapped >> resident >> of_files;
  return (resident - of_files) * static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE));
}

void internal::set_process_memory_bound(std::uint64_t bytes) {
  process_memory_bound = bytes;
}

bool internal::has_memory_for(std::size_t size) {
  const auto bound = process_memory_bound.load();
  if (bound == 0 || memory_in_use() + size <= bound) return true;
  free_spare_buffers();
  malloc_trim(0);
  return memory_in_use() + size <= bound;
}

void keep_freed_memory() {
#ifdef __GLIBC__
  const char* tunables = secure_getenv("GLIBC_TUNABLES");
  if (tunables != nullptr && std::string_view{tunables}.find("glibc.malloc.") != std::string_view::npos) return;
  for (const char* name : {"MALLOC_MMAP_THRESHOLD_", "MALLOC_TRIM_THRESHOLD_", "MALLOC_TOP_PAD_"})
    if (secure_getenv(name) != nullptr) return;
  mallopt(M_MMAP_THRESHOLD, 8 * 1024 * 1024); // larger blocks are rare; each is mapped and unmapped
  mallopt(M_TRIM_THRESHOLD, 32 * 1024 * 1024);
  mallopt(M_TOP_PAD, 1024 * 1024);
#endif
}

} // namespace hanse
