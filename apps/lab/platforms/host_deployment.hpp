// Gathers what other hosts need in folders of the cluster's directory.
#pragma once

#include "hanse/lab/files/used_files.hpp"
#include "hanse/lab/platforms/child_process.hpp"

namespace hanse::app {

/// The name of the script beside a copy of this program, which starts that copy with the copied libraries.
inline constexpr const char* program_starter = "start-hanse";

/// Undoes what that script has done to the environment, so that other programs load the host's own libraries. This
/// process still finds the copied ones. Call it before any thread starts.
void restore_host_libraries();

/// Puts this program into `folder`, with its starter, its libraries and those of the plug-ins. For programs in Python,
/// the packages hanse and msgpack go into `folder`/python. The C library is the host's own, because it fits the loader
/// there. Errors: `io_error`, and those of `run_tool`.
expected<unit> gather_program(const std::filesystem::path& program, const used_files& used,
                              const std::filesystem::path& folder, const wait_limit& limit);

/// Copies the used files into `folder`, each under its whole path. Writes their checksums to the file `checksums`, for
/// `sha256sum -c` in the root directory. Errors: as above.
expected<unit> gather_files(const used_files& used, const std::filesystem::path& folder,
                            const std::filesystem::path& checksums, const wait_limit& limit);

} // namespace hanse::app
