// Owns what a node has besides its router, links and store: its transports, domains, blocks and topics. The last three
// start with the node's first domain, so that other nodes need no thread or file for them. Not installed.
#pragma once

#include "hanse/actors/node_parts.hpp"
#include "hanse/actors/parts/internal/subscriber_ends.hpp"
#include "hanse/actors/transport/internal/node_transports.hpp"

#include <atomic>
#include <mutex>
#include <set>

namespace hanse::internal {

/// Creates the data directory, and loads or makes the key there if `options` has none.
/// Errors: `io_error`, and those of load_key_file.
expected<unit> open_data_dir(node_options& options, const node_tuning& tuning);

/// Spawns an actor that only does the work of `run_in`, and ends with the node.
caf::actor spawn_runner(const node_core& core);

/// The actors behind the handles.
struct part_actors {
  domain_actor domains;
  block_actor blocks;
  topic_actor topics;
  caf::actor operations; ///< runs the operations of all handles, which keeps their order
};

/// Thread-safe.
class part_owner : public std::enable_shared_from_this<part_owner> {
public:
  /// Adds to `options` what the node must advertise for its parts.
  static std::shared_ptr<part_owner> make(std::shared_ptr<node_core> core, node_options& options,
                                          const node_transports& transports, bool has_disk);

  /// Keeps the transports, and ends their actors in `stop_others`.
  void own(node_transports transports) { transports_ = std::move(transports); }

  /// Starts what runs from the beginning, once the node listens. Errors: those of the parts and of `on_start`.
  expected<unit> start(node& n);

  /// Starts domains, blocks and topics unless they run. Waits, so actors use `when_running`.
  /// Errors: those of the parts, `cancelled` (the node has stopped).
  expected<node_parts> run();

  /// Calls `then` when these parts run or have failed to start, perhaps in another thread. Never waits.
  void when_running(std::function<void(const expected<unit>&)> then);

  /// A node stops in three steps: the topics and the copying of files, which need all the rest, then the router, then
  /// the other parts.
  void stop_topics();
  void stop_others();

  /// Destroys the parts while the actor system exists. Handles may keep this object for longer.
  void release();

  bool has_stopped() const noexcept { return has_stopped_; }
  const node_core& core() const noexcept { return *core_; }

  /// Precondition: the parts have run.
  const part_actors& actors() const noexcept { return actors_; }
  std::shared_ptr<node_blocks> blocks() const; ///< null after `release`

  bool is_temporary() const noexcept { return is_temporary_; }
  bool is_lasting() const noexcept { return is_lasting_; } ///< it has a disk, and is not temporary
  subscriber_ends& subscribers() const noexcept { return *subscribers_; }

private:
  friend std::shared_ptr<part_owner> parts_of(const node_core& core);
  expected<unit> start_parts();
  expected<unit> name_custodians();
  expected<std::set<identity>> domains_to_leave();

  std::shared_ptr<const node_core> core_;
  node_options options_;
  node* node_ = nullptr;
  node_transports transports_;
  bool is_temporary_ = false, is_lasting_ = false;
  std::atomic<bool> has_stopped_ = false;
  const std::shared_ptr<subscriber_ends> subscribers_ = std::make_shared<subscriber_ends>();

  std::mutex start_mutex_; ///< held while the parts start
  std::optional<expected<unit>> started_;
  std::unique_ptr<node_domains> domains_;
  std::unique_ptr<node_topics> topics_;
  part_actors actors_;

  mutable std::mutex mutex_; ///< for the members below; never held while anybody waits
  std::shared_ptr<node_blocks> blocks_;
  bool is_running_ = false, will_run_ = true;
  std::vector<std::function<void(const expected<unit>&)>> waiting_;
};

/// Returns the owner of a node's parts, or one that has stopped if the node is gone.
std::shared_ptr<part_owner> parts_of(const node_core& core);

} // namespace hanse::internal
