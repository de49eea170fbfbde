// The queue from this node's engines to the router. The router takes everything that arrived while it was busy at once.
// One-way messages to the same engine become a burst (protocols/wire/burst.hpp). To join it, a message may overtake
// messages to other engines, but no answer.
#pragma once

#include "hanse/actors/base/interfaces.hpp"
#include "hanse/actors/base/locks.hpp"

#include <unordered_map>

namespace hanse {

namespace internal {
class departures;
} // namespace internal

inline constexpr std::size_t burst_messages_max = 512;    ///< per burst; half of what one signature can cover
inline constexpr std::size_t burst_bytes_max = 64 * 1024; ///< per burst; larger: other messages wait longer
inline constexpr std::size_t burst_body_size_max = 4096;  ///< larger bodies are not copied into bursts

/// Thread-safe.
class post_queue {
public:
  /// `router` may still be empty here. It is set before the first message is added.
  explicit post_queue(std::shared_ptr<const router_actor> router) : router_(std::move(router)) {}

  /// Adds a message, and wakes the router if it is the first. Returns false if the node has stopped.
  bool add(post&& p, compat::host_type* host);
  bool add(const post& p, compat::host_type* host) { return add(post{p}, host); }

  /// Adds an unreliable one-way message that equals `pattern` except for its body, which has two parts. `sender`
  /// identifies the pattern: two patterns never have the same one. Returns false if the node has stopped.
  bool add(std::uint64_t sender, const post& pattern, byte_view header, byte_view arguments, compat::host_type* host,
           internal::departures* counted_by = nullptr);

  /// Adds a reliable one-way call whose header has call_form::burst. `sender` is as above, and gets the outcome at
  /// `reply_to`. Unless the call `may_overtake`, it joins only the last post, which keeps the causal order.
  struct reliable_call {
    std::uint64_t sender = 0;
    const post& pattern;
    byte_view header, arguments;
    caf::actor_control_block* reply_to = nullptr;
    bool may_overtake = false;
  };
  bool add(const reliable_call& call, internal::departures& counted_by, compat::host_type* host);

  /// Adds the result of a reliable message. Its acknowledgement then shares a signature with the answers.
  void add(const handled& result, compat::host_type* host);

  /// Takes all waiting results. The router calls it before `take`, so that no result overtakes its answer.
  std::vector<handled> take_results();

  /// Takes all waiting messages. Called by the router.
  std::vector<post> take();

  bool empty();
  bool is_closed();

  /// Like `take`, but `add` refuses messages from now on.
  std::vector<post> close();

private:
  /// A burst that may still grow.
  struct open_burst {
    std::uint64_t sender = 0; ///< 0 after its end
    std::size_t place = 0;    ///< in `waiting_`
    std::shared_ptr<bytes> bodies = {};
    std::size_t reliable_calls = 0;
  };

  void end_burst(open_burst& burst) HANSE_REQUIRES(mutex_);
  void end_bursts() HANSE_REQUIRES(mutex_);
  bool wake(std::unique_lock<std::mutex>& guard, compat::host_type* host) HANSE_REQUIRES(mutex_);

  const std::shared_ptr<const router_actor> router_;
  internal::checked_mutex mutex_;
  std::vector<post> waiting_ HANSE_GUARDED_BY(mutex_);
  std::unordered_map<identity, open_burst> bursts_ HANSE_GUARDED_BY(mutex_); ///< by destination
  std::vector<handled> results_ HANSE_GUARDED_BY(mutex_);
  bool is_announced_ HANSE_GUARDED_BY(mutex_) = false; ///< the router has been woken for what waits
  bool closed_ HANSE_GUARDED_BY(mutex_) = false;
};

} // namespace hanse
