// The callers whose requests an engine has stored to answer them later. Such a caller waits in its own memory, and only
// for as long as it hears that the engine is working on its request. So the engine tells it so, also after a restart.
#pragma once

#include "hanse/protocols/routing/local_messages.hpp"
#include "hanse/protocols/turn/internal/turn_rows.hpp"
#include "hanse/protocols/wire/quota.hpp"

namespace hanse::internal {

inline constexpr time_ms waiting_caller_timeout_ms = 3'600'000; ///< then a caller is taken to have gone

/// Not thread-safe. It writes to `rows.next`.
class waiting_callers {
public:
  waiting_callers(turn_rows& rows, limit most) : rows_(rows), waiting_shares_(std::move(most)) {}

  expected<unit> load();

  /// Does nothing if the caller's node has used up its share.
  void add(const inbound& request, time_ms now);
  void answered(const envelope& answer);

  /// Returns the notices that are due.
  std::vector<post> tick(time_ms now);
  time_ms next_timer() const noexcept { return waiting_.empty() ? UINT64_MAX : due_ms_; }

  template <class F>
  void for_each_request(F f) const {
    for (const auto& [key, caller] : waiting_) f(caller.request);
  }

private:
  struct waiting {
    envelope request; ///< without a body; `sent_ms` is when it was stored
    identity node;
    time_ms due_ms = 0;
  };
  using table = std::map<std::string, waiting>; ///< by row

  bool insert(waiting caller);
  table::iterator erase(table::iterator caller);

  turn_rows& rows_;
  std::map<std::string, waiting> waiting_;
  quota<> waiting_shares_;
  time_ms due_ms_ = UINT64_MAX;
};

} // namespace hanse::internal
