// When an engine with `refuses_late_requests` refuses a request. Under overload, the oldest request always has almost
// no time left. If only expired requests were refused, every answer would come just too late.
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"

namespace hanse::internal {

class load_shedder {
public:
  static fault_body refusal() {
    return fault_of({errc::expired, "the engine is behind, and would not have answered in time"});
  }

  /// A request needs time for its handler and its way back, but at most half of its timeout.
  bool is_late(time_ms timeout_ms, time_ms deadline_ms, time_ms now) const {
    return now + std::min(timeout_ms / 2, static_cast<time_ms>(2 * usual_ms_) + timeout_ms / 10) >= deadline_ms;
  }

  void note_handler(time_ms took_ms) { usual_ms_ += (static_cast<double>(took_ms) - usual_ms_) / 4; }

private:
  double usual_ms_ = 0;
};

} // namespace hanse::internal
