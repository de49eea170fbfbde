#include "hanse/lab/platforms/standard_machine.hpp"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <sys/auxv.h>
#include <unistd.h>

namespace hanse::app {
namespace {

bool is_under_valgrind() {
  const auto* preloaded = std::getenv("LD_PRELOAD");
  return preloaded && std::string{preloaded}.find("vgpreload") != std::string::npos;
}

} // namespace

bool is_debugged() {
  std::ifstream status{"/proc/self/status"};
  for (std::string line; std::getline(status, line);)
    if (line.starts_with("TracerPid:") && line != "TracerPid:\t0") return true;
  return is_under_valgrind();
}

void move_to_standard_machine(char** arguments) {
  bool is_there = true;
  for (const std::string setting : standard_machine) {
    const auto name = setting.substr(0, setting.find('=')), value = setting.substr(name.size() + 1);
    const auto* present = std::getenv(name.c_str());
    is_there = is_there && present && present == value;
    ::setenv(name.c_str(), value.c_str(), 1);
  }
  if (is_there || is_under_valgrind() || ::getauxval(AT_SECURE) != 0)
    return; // with privileges, glibc drops its settings
  std::error_code gone;
  ::execv(std::filesystem::read_symlink("/proc/self/exe", gone).c_str(), arguments);
}

} // namespace hanse::app
