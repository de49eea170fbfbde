// Measures what a domain costs a newcomer: the time to join, the time to start again, and its database. Both nodes have
// a disk, and talk over TLS on loopback. Usage: values WRITES KEYS [DIRECTORY]
#include <hanse/actors/node_parts.hpp>
#include <hanse/hanse.hpp>

#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <iostream>
#include <unistd.h>

namespace {

namespace fs = std::filesystem;

constexpr std::size_t newcomers_max = 5; ///< the median counts

template <class T>
T must(hanse::expected<T> result) {
  if (!result) throw std::runtime_error{to_string(result.error())};
  return *std::move(result);
}

template <class Work>
double ms_of(const Work& work) {
  const auto began = std::chrono::steady_clock::now();
  work();
  return std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - began).count();
}

double median_of(std::vector<double> all) {
  std::sort(all.begin(), all.end());
  return all.at(all.size() / 2);
}

void run(std::size_t writes, std::size_t keys, const fs::path& directory) {
  caf::actor_system_config config;
  caf::actor_system system{config};
  const auto start = [&](const std::string& name) {
    return must(hanse::node::start(system, {.data_dir = directory / name, .listen = {"tls://127.0.0.1:0"}}));
  };
  const auto founder = start("founder");
  const auto lab = must(founder->create_domain("lab"));
  auto& domains = *must(founder->parts()).domains;
  for (std::size_t i = 0; i < writes; ++i) {
    const auto key = "key" + std::to_string(i % keys), value = std::to_string(1'000'000'000 + i);
    must(i % 1000 == 999 ? lab.set(key, value)
                         : domains.put(lab.id(), key, hanse::to_bytes(value))); // waits for the disk
  }
  std::vector<double> join_ms, start_ms, disk_kib;
  for (std::size_t i = 0; i < (keys > 10'000 ? 1 : newcomers_max); ++i) {
    const auto name = "newcomer" + std::to_string(i);
    auto newcomer = start(name);
    join_ms.push_back(ms_of([&] { must(newcomer->join(lab.ticket(), {.timeout_ms = 600'000})); }));
    if (must(must(newcomer->domain("lab")).keys()).size() != std::min(keys, writes))
      throw std::runtime_error{"the newcomer lacks values"};
    newcomer.reset();
    disk_kib.push_back(static_cast<double>(fs::file_size(directory / name / "node.db")) / 1024);
    start_ms.push_back(ms_of([&] {
      newcomer = start(name);
      must(newcomer->domain("lab"));
    }));
  }
  std::printf("%zu writes to %zu keys: join %.0f ms, start %.0f ms, database %.0f KiB\n", writes, keys,
              median_of(join_ms), median_of(start_ms), median_of(disk_kib));
}

} // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> arguments{argv + 1, argv + argc};
  const auto folder = arguments.size() > 2 ? fs::path{arguments[2]} : fs::temp_directory_path();
  const auto directory = folder / ("hanse-bench-values-" + std::to_string(getpid()));
  hanse::init_global_meta_objects();
  int status = 0;
  try {
    fs::create_directories(directory);
    run(std::stoull(arguments.at(0)), std::stoull(arguments.at(1)), directory);
  } catch (const std::exception& failure) {
    std::cerr << failure.what() << "\nUsage: values WRITES KEYS [DIRECTORY]\n";
    status = 1;
  }
  fs::remove_all(directory);
  return status;
}
