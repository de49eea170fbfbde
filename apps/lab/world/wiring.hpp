// Carries the links of a world's nodes through its simulated network. Their sessions encrypt nothing, so the wires see
// whole frames, and can lose, repeat, delay, rewrite and add them.
#pragma once

#include "hanse/actors/base/caf_compat.hpp"
#include "hanse/actors/base/mem_network.hpp"
#include "hanse/lab/network/sim_network.hpp"
#include "hanse/lab/plan/scenario.hpp"
#include "hanse/lab/replicas/handler_name.hpp"
#include "hanse/protocols/wire/envelope.hpp"
#include "hanse/transport/link/framing.hpp"

#include <tuple>
#include <unordered_map>

namespace hanse::test {

/// A sim::message_fault as wires apply it, with the names of nodes and an end on their own clock.
struct wire_fault {
  sim::fault_kind what = sim::fault_kind::loss; ///< or duplicate, replay, reorder
  std::string from = {}, to = {};               ///< names of nodes; empty: all
  std::uint64_t permille = 0;
  time_ms until_ms = UINT64_MAX;
  time_ms late_ms = 0;                     ///< the longest delay, for replay and reorder
  std::string protocol = {}, handler = {}; ///< only payloads with such a message; empty: any
  bool is_held = false;                    ///< reorder delays them until `until_ms`
  std::function<std::string(const envelope&)> name_of_handler = handler_of;
};

/// Returns the messages in a frame's payload, or none if the payload is damaged. Does not verify signatures.
std::vector<envelope> messages_in(byte_view payload);

/// Applies a fault to a payload at random, and returns whether it hit. `delays` has one entry for each copy that will
/// be sent, so a loss empties it.
bool strike(const wire_fault& f, byte_view payload, time_ms now, random_source& random, std::vector<time_ms>& delays);

/// The paths on which a partition loses the unreliable messages of engines. Those that a node has sent before a path
/// opens again stay lost, even if the node kept them for a new link.
class cut_paths {
public:
  /// Cuts these paths, and opens all others. `wall_ms` is the time of the senders.
  void set(std::vector<sim::shared_paths> paths, time_ms wall_ms);

  bool loses(const std::string& from, const std::string& to, byte_view payload);
  bool contains(const std::string& from, const std::string& to) const; ///< whether that path is cut now
  bool empty() const noexcept { return all_.empty(); }

private:
  struct cut {
    sim::shared_paths paths;
    time_ms until = UINT64_MAX;
  };

  std::vector<sim::shared_paths> present_;
  std::vector<cut> all_;                                              ///< so far, in their order
  std::map<std::pair<std::string, std::string>, std::size_t> passed_; ///< how many of these a path has left behind
};

struct wire_counts {
  std::uint64_t bytes = 0, payloads = 0, lost = 0, repeated = 0, late = 0;
  std::map<sim::fault_kind, std::uint64_t> hits; ///< payloads that each kind of fault has affected
  std::set<std::string> hit_aims = {};           ///< see sim::aim_name
  std::uint64_t free_bytes = 0, free_writes = 0; ///< of the hellos and first pings of free links
};

class wiring final : public mem_wires {
public:
  /// `network` and `memory` must outlive this object.
  wiring(std::uint64_t seed, sim_network& network, mem_network& memory);

  void disturb(wire_fault fault) { faults_.push_back(std::move(fault)); }
  void calm() { faults_.clear(); } ///< ends all faults of messages

  /// See cut_paths.
  void cut(std::vector<sim::shared_paths> paths, time_ms wall_ms) { cut_.set(std::move(paths), wall_ms); }

  /// Sends a frame on the newest link between two nodes, as if `from` had. Does nothing if they have no link.
  void inject(const std::string& from, const std::string& to, frame_kind kind, byte_view payload);

  /// Sees each frame with messages or adverts before the faults do. It may change the payload, or return false to drop
  /// the frame.
  std::function<bool(const std::string& from, const std::string& to, frame_kind, bytes& payload)> rewrite;

  /// Gets each payload that a fault loses.
  std::function<void(const std::string& from, const std::string& to, byte_view payload)> on_loss;

  /// Lets links come up in no time from now on, as if they had been made beforehand. Their messages take the usual
  /// time.
  void make_links_free() { are_links_free_ = true; }

  const wire_counts& counts() const noexcept { return counts_; }

  // --- for a direct_network, whose messages are in no frames ---

  bool is_cut(const std::string& from, const std::string& to) const { return cut_.contains(from, to); }

  /// Applies the faults to one message. Returns how much later it arrives, or nothing if it is lost.
  std::optional<time_ms> draw_delay(const std::string& from, const std::string& to, const envelope& message);

  std::function<void(const std::string& node)> on_crash;

  // --- for the world ---

  time_ms next_event_time() const noexcept { return std::min(network_.next_event_time(), late_.next()); }
  void advance(time_ms now, std::uint64_t fraction_us = 0);
  void crash(const std::string& node);

  void dial(const std::string& from, const std::string& to, const link_actor& link) override;
  std::string source_of(const caf::strong_actor_ptr& wire) const override;
  void post(const std::string& from, const std::string& to, bytes sealed, time_ms delay_ms) override;

private:
  class wire;

  /// One end of a stream.
  struct stream_end {
    std::string here, there;
    caf::weak_actor_ptr link = {};     ///< null until the node has accepted the stream
    std::vector<sim_event> early = {}; ///< what has arrived until then
    bool has_greeted = false;
    frame_reader output = frame_reader{frame_size_max};
    bool is_in_use = false;                      ///< it has sent more than a free link begins with
    bool has_pinged = false, has_ponged = false; ///< only on a free link
  };

  caf::strong_actor_ptr make_wire(caf::actor_system& system, endpoint_id endpoint);
  void arrive(sim_event e);
  void accept(const sim_event& e);
  void accepted(endpoint_id endpoint, const caf::strong_actor_ptr& link);
  void write(endpoint_id endpoint, byte_view data);
  bool is_free(stream_end& end, frame_kind kind) const;
  void answer_first_ping(endpoint_id endpoint, const stream_end& end, byte_view payload);
  void send_free(endpoint_id endpoint, byte_view data);
  void pass(const stream_end& end, frame_kind kind, byte_view payload, bytes& out);
  template <class Target>
  std::vector<time_ms> draw_delays(const std::string& from, const std::string& to, const Target& target);
  void send(endpoint_id endpoint, byte_view data);
  bool is_full(endpoint_id endpoint);
  hanse::internal::peer_machine ask_peer_machine(endpoint_id endpoint);
  void close(endpoint_id endpoint);

  seeded_random random_;
  sim_network& network_;
  mem_network& memory_;
  time_ms now_ = 0;
  bool are_links_free_ = false;
  std::unordered_map<endpoint_id, stream_end> ends_;
  std::set<std::tuple<std::string, std::string, endpoint_id>> open_; ///< ends between their hello and their bye
  std::map<std::string, std::uint64_t> crashes_;                     ///< by node; a crash ends its late payloads
  std::vector<wire_fault> faults_;
  cut_paths cut_;
  sim::agenda late_;
  wire_counts counts_;
};

} // namespace hanse::test
