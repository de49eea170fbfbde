#include "hanse/lab/platforms/host_deployment.hpp"

#include "hanse/text/text_file.hpp"

#include <cstdlib>
#include <sstream>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

/// Copies the packages that the interpreter has into the folder argv[1]. A wheel's own program stays behind.
constexpr const char* package_copier = R"(
import importlib.util, os, shutil, sys
for name in "hanse", "msgpack":
    found = importlib.util.find_spec(name)
    if found and found.origin and found.submodule_search_locations:
        shutil.copytree(os.path.dirname(found.origin), os.path.join(sys.argv[1], name),
                        ignore=shutil.ignore_patterns("__pycache__", "bin", "lib", "licences"))
)";

/// HANSE_HOST_LIBRARIES is empty if the host has no LD_LIBRARY_PATH. Otherwise it has that path after a "=".
constexpr std::string_view starter_script = R"(#!/bin/sh
export HANSE_HOST_LIBRARIES="${LD_LIBRARY_PATH+=$LD_LIBRARY_PATH}"
export LD_LIBRARY_PATH="${0%/*}${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
exec "${0%/*}/hanse" "$@"
)";

expected<unit> copy_for_deployment(const fs::path& from, const fs::path& to) {
  std::error_code failed;
  fs::create_directories(to.parent_path(), failed);
  if (!failed) fs::copy_file(from, to, fs::copy_options::skip_existing, failed);
  return failed ? io_failure(from, failed.value()) : ok();
}

expected<unit> gather_libraries(const fs::path& binary, const fs::path& folder, const wait_limit& limit) {
  HANSE_TRY(const auto needed, run_tool({"ldd", binary}, {.limit = limit}));
  std::istringstream lines{needed.out};
  for (std::string line; std::getline(lines, line);) { // "libz.so.1 => /lib/libz.so.1 (0x7f…)"
    const auto arrow = line.find(" => /");
    if (arrow == line.npos) continue;
    const fs::path library = line.substr(arrow + 4, line.rfind(" (") - arrow - 4);
    const auto name = library.filename().string();
    if (!name.starts_with("libc.so") && !name.starts_with("libm.so"))
      HANSE_CHECK(copy_for_deployment(library, folder / name));
  }
  return ok();
}

} // namespace

void restore_host_libraries() {
  const auto* kept = std::getenv("HANSE_HOST_LIBRARIES");
  if (!kept) return;
  if (*kept == '=')
    ::setenv("LD_LIBRARY_PATH", kept + 1, 1);
  else
    ::unsetenv("LD_LIBRARY_PATH");
  ::unsetenv("HANSE_HOST_LIBRARIES");
}

expected<unit> gather_program(const fs::path& program, const used_files& used, const fs::path& folder,
                              const wait_limit& limit) {
  HANSE_CHECK(make_private_directory(folder));
  if (!run_tool({"strip", "-o", folder / "hanse", program}, {.limit = limit})) { // debug information is most of it
    ::unlink((folder / "hanse").c_str());
    HANSE_CHECK(copy_for_deployment(program, folder / "hanse"));
  }
  HANSE_CHECK(replace_file(folder / program_starter, std::string{starter_script}, 0700));
  HANSE_CHECK(gather_libraries(program, folder, limit));
  for (const auto& plugin : used.plugins) HANSE_CHECK(gather_libraries(plugin, folder, limit));
  if (used.python.empty()) return ok();
  const auto copied = run_tool({used.python, "-c", package_copier, folder / "python"}, {.limit = limit});
  std::error_code ignored;
  const bool is_only_on_hosts = copied.code() == errc::not_found ||
                                (used.python.find('/') != std::string::npos && !fs::exists(used.python, ignored));
  return copied || is_only_on_hosts ? ok() : copied.error();
}

expected<unit> gather_files(const used_files& used, const fs::path& folder, const fs::path& checksums,
                            const wait_limit& limit) {
  std::error_code failed;
  const auto here = fs::current_path(failed);
  fs::create_directories(folder / here.relative_path(), failed); // programs run there
  for (const auto& named : used.folders)
    if (!failed) fs::create_directories(folder / named.relative_path(), failed);
  if (failed) return io_failure(folder, failed.value());
  for (const auto& file : used.all) HANSE_CHECK(copy_for_deployment(file, folder / file.relative_path()));
  HANSE_CHECK(run_tool({"sh", "-c", R"(cd "$1" && find . -type f -exec sha256sum {} + >"$2")", "sh", folder, checksums},
                       {.limit = limit}));
  return ok();
}

} // namespace hanse::app
