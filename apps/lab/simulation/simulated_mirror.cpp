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
  for (const auto* name : {"engines", "puts.db", "puts.db-wal", "blocks.db", "blocks.db-wal"}) {
    std::error_code failed;
    std::filesystem::remove_all(data / name, failed);
    if (failed) return io_failure(data / name, failed.value());
  }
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
