// Makes a node byzantine. The node itself runs honest code: the liar has its keys, rewrites what it sends, adds frames
// to its links, and changes its disk while it is down.
#pragma once

#include "hanse/lab/workload/internal/workload_host.hpp"
#include "hanse/lab/world/disk.hpp"
#include "hanse/transport/link/framing.hpp"

#include <deque>

namespace hanse::sim {

/// Decides what to do. A simulation and a process each derive the means. Not thread-safe.
class liar {
public:
  liar(workload_host& site, key_pair node_key) : site_(site), key_(std::move(node_key)), random_(site.random()) {}
  virtual ~liar() = default;

  void before_start();
  void after_start();

  byzantine_behaviour behaviour{};

protected:
  struct topic_snapshot {
    topic_info info;
    std::vector<chain_mark> watermarks;
  };
  static std::vector<topic_snapshot> topics_in(const topics& machine);

  /// Returns the adverts of the node and of its engine, or none before the router has both.
  std::vector<bytes> own_adverts_in(const router& machine) const;

  /// Must see each frame with messages or adverts that the node sends. Returns false to drop it.
  bool rewrite(frame_kind kind, bytes& payload) const;
  void remember(const bytes& payload); ///< takes messages that the node has sent or received

  workload_host& site_;
  bool relapses_ = false; ///< at its next start

private:
  // --- the means ---
  virtual time_ms elapsed_ms() const = 0;
  virtual void after(time_ms delay, std::function<void()> action) = 0; ///< unless the node stops before
  virtual void count_attack() {}
  virtual std::vector<std::uint32_t> linked() const = 0;
  virtual std::vector<bytes> own_adverts() const = 0;
  virtual std::vector<topic_snapshot> own_topics() const = 0;
  virtual std::string address_of(std::uint32_t node) const = 0;
  virtual void inject(std::uint32_t victim, frame_kind kind, const bytes& payload) = 0;
  virtual void connect_silently(std::uint32_t victim) = 0;
  virtual bool has_domain() const = 0;
  virtual void write_unconfirmed() = 0; ///< in the domain, without asking others for its newest block
  virtual std::map<bytes, bytes> read_table(std::string_view table) = 0;
  virtual void replace_tables(const test::disk_tables& tables) = 0; ///< for the next start
  virtual void reboot() = 0;

  void misbehave();
  void equivocate(std::uint32_t victim);
  void relapse();
  void replay_old(std::uint32_t victim);
  void forge(std::uint32_t victim);
  void flood(std::uint32_t victim);
  void starve(std::uint32_t victim);
  void mislead();
  time_ms now() const;
  std::uint32_t random_node();
  const identity& engine_id() const { return site_.engine_key().identity(); }
  envelope lie(const identity& source, std::uint32_t victim);
  void send(std::uint32_t victim, const bytes& payload) { inject(victim, frame_kind::data, payload); }
  void send(std::uint32_t victim, const key_pair& signer, const std::vector<envelope>& messages);
  void send_adverts(std::uint32_t victim, const std::vector<bytes>& wires);

  const key_pair key_;
  random_source& random_;
  std::deque<shared_bytes> remembered_;
  std::uint64_t last_id_ = 0; ///< of the latest message that it invented
  test::disk_tables backup_;  ///< an old copy of the tables of its domains
};

} // namespace hanse::sim
