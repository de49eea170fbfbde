// Tells the journal of a simulation what no link shows: messages between the engines of one node, and which handlers
// engines have and use.
#pragma once

#include "hanse/actors/engine/handles/local_engines.hpp"
#include "hanse/lab/record/run_journal.hpp"

#include <set>

namespace hanse::app {

class picture_recorder;

/// Watches while it exists. A process has at most one at a time.
class engine_watch final : internal::engine_watcher {
public:
  /// `nodes` has the names of nodes by their identities. `journal` and `picture` must outlive the object. `picture` is
  /// null unless the run is drawn.
  engine_watch(run_journal& journal, std::map<identity, std::string> nodes, picture_recorder* picture);
  ~engine_watch() override;
  engine_watch(const engine_watch&) = delete;
  engine_watch& operator=(const engine_watch&) = delete;

private:
  void is_listed(const internal::local_engine_info& engine) override;
  void handles(caf::scheduled_actor& actor, const caf::mailbox_element& message) override;
  void note_once(const char* what, const identity& node, const handler_types& handler);

  run_journal& journal_;
  picture_recorder* picture_;
  const std::map<identity, std::string> nodes_;
  std::set<std::tuple<std::string_view, identity, const handler_types*>> noted_;
};

} // namespace hanse::app
