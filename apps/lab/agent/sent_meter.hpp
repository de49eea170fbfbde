// Counts what routers send, so that experiments can tell the traffic of their protocols from Hanse's own.
#pragma once

#include "hanse/actors/base/node_observer.hpp"

#include <atomic>
#include <mutex>

namespace hanse::app {

/// Thread-safe.
class sent_meter final : public node_observer {
public:
  struct amount {
    std::uint64_t messages = 0;
    std::uint64_t bytes = 0; ///< of their arguments
  };
  using listener = std::function<void(const std::string& protocol, const amount&)>;

  /// `on_sent` hears of all messages as they count for their protocols.
  explicit sent_meter(listener on_sent = {}) : on_sent_(std::move(on_sent)) {}

  std::uint64_t advert_bytes() const noexcept { return advert_bytes_; } ///< with their frames and records

  /// These return how many messages nodes have sent to watch engines, to acknowledge and to look up, and how many
  /// others.
  std::uint64_t own_messages() const noexcept { return own_messages_; }
  std::uint64_t other_messages() const noexcept { return other_messages_; }

  /// Returns the messages for each protocol's name. An engine's message counts when it is sent, even if it never leaves
  /// the node. Hanse's own messages do not count for an engine's protocol.
  std::map<std::string, amount> protocols() const;

  using node_observer::performs;
  void performs(const router&, const router_effects& effects) override;
  using node_observer::intercept;
  void intercept(const router& machine, std::vector<post>& posts) override;

  /// Counts a message that leaves a bare node, which has no router to observe.
  void count_direct(const post& p);

private:
  void count_adverts(const std::vector<advert_news>& adverts);
  void count(const outbound& burst);
  void count_for(const std::string& protocol, const envelope& burst, std::size_t messages);

  const listener on_sent_;
  std::atomic<std::uint64_t> advert_bytes_ = 0, own_messages_ = 0, other_messages_ = 0;
  mutable std::mutex mutex_; ///< guards the next member
  std::map<std::string, amount> protocols_;
};

} // namespace hanse::app
