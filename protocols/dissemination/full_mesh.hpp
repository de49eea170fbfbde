// "full-mesh/1": every node sends its payloads to all others. For small topics of up to 32 members. Nothing is
// forwarded; the topic's log repairs losses.
#pragma once

#include "hanse/protocols/dissemination/dissemination.hpp"

namespace hanse {

class full_mesh final : public dissemination {
public:
  explicit full_mesh(const dissemination_context& context) : context_(context) {}

  void members_changed(const std::vector<identity>& members, time_ms now, dissemination_effects& out) override;
  void broadcast(const shared_bytes& payload, time_ms now, dissemination_effects& out) override;
  expected<unit> receive(const identity& from, byte_view body, time_ms now, dissemination_effects& out) override;
  void flush(time_ms now, dissemination_effects& out) override;
  std::vector<identity> neighbours() const override;
  dissemination_stats stats() const override { return stats_; }

private:
  dissemination_context context_;
  std::map<identity, std::uint32_t> peers_; ///< the number of invalid payloads from each
  std::vector<shared_bytes> burst_;         ///< for all peers, at the next flush
  dissemination_stats stats_;
};

} // namespace hanse
