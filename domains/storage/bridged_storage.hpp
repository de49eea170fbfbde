// Lets content cross between instances of a domain that store by different protocols. Every node has `blocks/1`, so a
// node whose instance uses another protocol runs both.
#pragma once

#include "hanse/domains/storage/storage_protocol.hpp"

#include <deque>
#include <map>
#include <set>

namespace hanse {

/// How long only the instance's own protocol looks for a block. Longer: content from other instances begins to arrive
/// later. Shorter: more blocks are fetched twice.
inline constexpr time_ms own_storage_lead_ms = 1000;

/// Two protocols as one: the instance's *own*, and the *common* one. The members do not know each other's instances, so
/// both protocols get all members. A block is missing when both have missed it. A push takes the own protocol if the
/// member was heard to speak it.
///
/// `receive` and the effects carry the messages of the own protocol. Those of the common one have their own functions.
class bridged_storage final : public storage_protocol {
public:
  /// Precondition: both use the same store.
  bridged_storage(std::unique_ptr<storage_protocol> own, std::unique_ptr<storage_protocol> common);

  expected<unit> receive_common(const identity& from, byte_view body, time_ms now, block_effects& out);
  std::vector<peer_message> take_common_messages() { return std::exchange(common_messages_, {}); }

  void set_member(const identity& node, std::uint8_t trust) override;
  void drop_member(const identity& node, block_effects& out) override;
  void allow_store(const identity& node, bool allowed) override;
  void peer_up(const identity& node) override;
  void peer_down(const identity& node, time_ms now, block_effects& out) override;
  void member_refuses(const identity& node, const error& why, time_ms now, block_effects& out) override;
  void set_block_sources(const std::optional<std::set<identity>>& sources) override;
  void set_tree(const identity& topic, std::vector<identity> neighbours) override;
  expected<unit> want(std::span<const digest> names, std::span<const identity> providers, time_ms now,
                      block_effects& out) override;
  void unwant(const digest& name) override;
  std::optional<bytes> take_recent(const digest& name) override;
  expected<unit> push(const identity& to, std::uint64_t token, std::vector<digest> names, time_ms until, time_ms now,
                      block_effects& out) override;
  std::size_t push_room(const identity& to) const override { return protocol_with(to).push_room(to); }
  expected<unit> receive(const identity& from, byte_view body, time_ms now, block_effects& out) override;
  void tick(time_ms now, block_effects& out) override;
  std::optional<time_ms> next_timer() const override;
  std::vector<identity> candidates(time_ms now) override;
  error why_members_are_left_out() const override { return common_->why_members_are_left_out(); }
  const storage_stats& stats() const noexcept override;

private:
  enum class search : std::uint8_t { waiting, running, ended };

  struct wanted_block {
    std::size_t wishes = 0;
    search own = search::running, common = search::waiting;
  };

  /// The blocks of one `want`, until the common protocol is asked for them.
  struct late_want {
    time_ms due = 0;
    std::vector<digest> names;
    std::vector<identity> providers;
  };

  storage_protocol& protocol_with(const identity& member) const { return natives_.contains(member) ? *own_ : *common_; }
  void ask_common(time_ms now, block_effects& out);
  void take_effects(const storage_protocol& from, block_effects effects, block_effects& out);
  void forget(std::map<digest, wanted_block>::iterator wanted);

  std::unique_ptr<storage_protocol> own_, common_;
  std::set<identity> natives_; ///< members that have sent a valid message of the own protocol
  std::map<digest, wanted_block> wanted_;
  std::deque<late_want> late_;
  std::vector<peer_message> common_messages_;
  bool common_leads_ = false; ///< it has brought the last block, so the own protocol gets no lead
  mutable storage_stats stats_;
};

} // namespace hanse
