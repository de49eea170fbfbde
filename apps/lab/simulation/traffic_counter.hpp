// Counts what the nodes of a simulated experiment send, as real nodes would.
#pragma once

#include "hanse/actors/node.hpp"
#include "hanse/lab/agent/sent_meter.hpp"
#include "hanse/lab/agent/tls_meter.hpp"
#include "hanse/lab/record/run_journal.hpp"
#include "hanse/lab/world/wiring.hpp"

namespace hanse::app {

class traffic_counter {
public:
  run_journal* journal = nullptr; ///< gets the messages of each protocol, if it is set

  /// Prepares a whole node. With `has_free_links`, its handshakes count for nothing.
  void equip(node_tuning& tuning, bool has_free_links) {
    tuning.environment.observers.push_back(&meter_);
    tuning.sessions = [this, has_free_links, plain = tuning.sessions](link_role role, const link_config& link) {
      return std::make_unique<tls_meter>(plain(role, link), has_free_links ? std::nullopt : std::optional{role},
                                         bytes_);
    };
  }

  void add_bytes(std::uint64_t of_ended_node) { bytes_ += of_ended_node; }

  /// Counts a message that leaves a bare node.
  void count(const post& p) {
    meter_.count_direct(p);
    bytes_ += p.message.body.size();
  }

  traffic_sample sample(std::uint64_t bytes_of_running, const test::wire_counts& wires) const {
    auto all = bytes_ + bytes_of_running;
    all -= std::min(all, wires.free_bytes + wires.free_writes * tls_meter::record_overhead);
    return {0, 0, meter_.other_messages(), all, meter_.advert_bytes(), meter_.own_messages()};
  }

private:
  sent_meter meter_{[this](const std::string& protocol, const sent_meter::amount& sent) {
    if (journal)
      journal->add(protocol_sample{journal->now_us(), journal->now_us(), protocol, sent.messages, sent.bytes});
  }};
  std::uint64_t bytes_ = 0; ///< beside those that the running nodes have counted
};

} // namespace hanse::app
