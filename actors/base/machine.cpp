// See machine.hpp. Sources: cgroups(7), sched_getaffinity(2), mallopt(3).
#include "hanse/actors/base/machine.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <limits>
#include <string>
#include <string_view>
#include <thread>

#include <malloc.h>
#include <sched.h>

namespace hanse {
namespace {

constexpr auto no_core_limit = std::numeric_limits<std::size_t>::max();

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

} // namespace

std::size_t usable_cores(const std::filesystem::path& root) {
  auto cores = cores_by_affinity();
  std::ifstream groups{root / "proc/self/cgroup"};
  for (std::string number, controllers, path;
       std::getline(groups, number, ':') && std::getline(groups, controllers, ':') && std::getline(groups, path);) {
    auto group = root / "sys/fs/cgroup" / controllers;
    cores = std::min(cores, cores_by_quota(group));
    for (const auto& part : std::filesystem::path{path}.relative_path()) {
      group /= part;
      cores = std::min(cores, cores_by_quota(group));
    }
  }
  return cores;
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
