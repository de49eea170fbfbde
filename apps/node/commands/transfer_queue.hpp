// Lets the transfers of clients take turns, so that a burst waits and one stuck client leaves room for the others.
#pragma once

#include "hanse/control/control_backend.hpp"
#include "hanse/control/tasks/fiber_loop.hpp"

#include <list>

namespace hanse::app {

/// How many gets of clients run at once, and how many puts. The rest of `block_gets_max` and `block_spreads_max` is for
/// the node's own work, such as large events.
inline constexpr std::size_t transfers_max = 48;
inline constexpr std::size_t program_transfers_max = 40;    ///< of these; the rest is for the operator
inline constexpr std::size_t connection_transfers_max = 16; ///< of these

/// Runs transfers in the order of their arrival, as far as the shares allow. A waiting transfer holds no thread.
class transfer_queue {
public:
  /// A waiting transfer reports `no_progress` from time to time, by which it learns that its client has left.
  explicit transfer_queue(nlohmann::json no_progress) : no_progress_(std::move(no_progress)) {}

  control_result run(control_request& request, const std::function<control_result(control_request&)>& answer);

private:
  struct transfer {
    const void* connection = nullptr;
    bool is_program = false, is_admitted = false;
    task_condition admitted = {};
  };

  void admit();

  const nlohmann::json no_progress_;
  std::mutex mutex_;
  std::list<transfer> transfers_; ///< one for each request under way, which the sockets limit
};

} // namespace hanse::app
