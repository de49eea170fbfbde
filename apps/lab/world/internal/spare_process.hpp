// A copy of this process that waits to answer one question. Its static variables stay as they were when it was made.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>

namespace hanse::test {

class spare_process {
public:
  using answerer = std::function<std::string(const std::string& question)>;

  /// Makes no copy if the process has other threads, because the copy would lack them and might wait for their locks.
  explicit spare_process(const answerer& answer);
  spare_process(const spare_process&) = delete;
  spare_process& operator=(const spare_process&) = delete;
  ~spare_process();

  bool exists() const noexcept { return pid_ > 0; }

  /// Returns nothing if the copy has died, or has not answered in time. Precondition: it exists, and was not asked yet.
  std::optional<std::string> ask(const std::string& question, std::chrono::seconds timeout);

private:
  int pid_ = -1, socket_ = -1;
};

} // namespace hanse::test
