// Makes a node byzantine. The node itself runs honest code: the liar has its keys, rewrites what it sends, adds frames
// to its links, and changes its disk while it is down.
#pragma once

#include "hanse/lab/workload/internal/workload_node.hpp"

#include <deque>

namespace hanse::sim {

class liar {
public:
  explicit liar(workload_node& node);

  void before_start();
  void after_start();

  byzantine_behaviour behaviour{};

private:
  bool rewrite(frame_kind kind, bytes& payload) const;
  void remember(const bytes& payload);
  void misbehave();
  void equivocate(const workload_node& victim);
  void relapse();
  void replay_old(const workload_node& victim);
  void forge(const workload_node& victim);
  void flood(const workload_node& victim);
  void starve(const workload_node& victim);
  void mislead();
  time_ms now() const { return node_.node_->services().now_ms(); }
  envelope lie(const identity& source, const workload_node& victim);
  void send(const workload_node& victim, const bytes& payload) const;
  void send(const workload_node& victim, const key_pair& signer, const std::vector<envelope>& messages);
  void send_adverts(const workload_node& victim, const std::vector<bytes>& wires) const;

  workload_node& node_;
  run_state& run_;
  random_source& random_;
  std::deque<shared_bytes> remembered_;
  std::uint64_t last_id_ = 0;                            ///< of the latest message that it invented
  std::vector<event_dep> invented_;                      ///< what its misleading event depends on
  std::map<std::string, std::map<bytes, bytes>> backup_; ///< an old copy of the tables of its domains
  bool relapses_ = false;                                ///< at its next start
};

} // namespace hanse::sim
