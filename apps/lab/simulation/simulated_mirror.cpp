#include "hanse/lab/simulation/simulated_mirror.hpp"

#include "hanse/crypto/keys/private_file.hpp"
#include "hanse/node/mirror/mirror_recovery.hpp"
#include "hanse/text/text_file.hpp"

namespace hanse::app {

expected<unit> simulated_mirror::start(const std::filesystem::path& data, time_ms now) {
  if (!std::exchange(has_lost_local_, false)) {
    second_.tables = local_.tables;
    return ok();
  }
  std::error_code failed;
  for (std::filesystem::directory_iterator entry{data, failed}, end; !failed && entry != end;) {
    const auto file = entry->path();
    const auto name = file.filename().string(); // the data directory may also hold files of the user
    if (name == "engines" || name.starts_with("puts.db") || name.starts_with("blocks.db"))
      std::filesystem::remove_all(file, failed);
    if (!failed) entry.increment(failed);
  }
  if (failed) return io_failure(data, failed.value());
  HANSE_CHECK(complete_recovery(second_, data / "engines", data / "puts.db", now));
  local_.tables = second_.tables;
  return ok();
}

expected<unit> simulated_mirror::write(const std::vector<record>& records) {
  const auto before = local_.durable_commits;
  HANSE_CHECK(local_.write(records));
  return local_.durable_commits == before ? ok() : second_.write(records);
}

} // namespace hanse::app
