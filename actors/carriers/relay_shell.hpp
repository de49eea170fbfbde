// relay://, the transport around a node's relay machine (transport/carriers/relay.hpp). A relay message is an ask
// between neighbours, which is answered when the next node has answered. So the sender learns that the recipient has
// it, or which node refused it.
#pragma once

#include "hanse/actors/carriers/relays.hpp"
#include "hanse/actors/transport/transport_host.hpp"
#include "hanse/transport/carriers/builtin_traits.hpp"

namespace hanse {

inline constexpr std::size_t relay_open_max = 16'384; ///< messages under way, of this node and of others
/// A message of another node waits at most this long for the next node's answer, because it takes memory meanwhile.
inline constexpr std::uint32_t relay_patience_ms = 30'000;
inline constexpr std::size_t relay_told_max = 4'096;   ///< recipients known to have our adverts
inline constexpr time_ms relay_tell_again_ms = 60'000; ///< after this time, they get them again

const protocol_id& relay_protocol(); ///< "hanse.relay/1.0"

class relay_shell final : public message_transport {
public:
  explicit relay_shell(relay_options options) : options_(std::move(options)) {}

  transport_traits traits() const override { return relay_traits; }
  expected<unit> configure_node(node_options& options, node_tuning&) override;
  expected<transport_listener> listen(const transport_address&) override;
  expected<unit> start_with_node() override;
  void carry(parcel p) override;
  expected<unit> on_node_message(const inbound& in) override;

private:
  std::uint32_t time_left(time_ms expires_ms) const;
  void pass_to(peer_message next, const identity& from, std::uint32_t ttl_ms, std::function<void(const error&)> then);

  relay_options options_;
  std::optional<relay> machine_;
  quota<> open_{relay_open_max};                        ///< messages that wait for the answer of the next node
  std::map<identity, std::pair<digest, time_ms>> told_; ///< recipient -> the adverts that it acknowledged, and when
};

} // namespace hanse
