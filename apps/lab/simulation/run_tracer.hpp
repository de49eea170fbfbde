// Writes the messages of a simulation into its journal, for the search and for the text trace. It also notes which
// handlers engines have and use.
#pragma once

#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/lab/record/run_journal.hpp"
#include "hanse/lab/workload/internal/run_state.hpp"

namespace hanse::app {

/// Watches while it exists. A process has at most one at a time.
class run_tracer final : internal::engine_watcher {
public:
  /// `nodes` has the names of the program's nodes by their identities. `journal` and `run` must outlive the object.
  run_tracer(run_journal& journal, sim::run_state& run, std::map<identity, std::string> nodes);
  ~run_tracer() override { current = nullptr; }
  run_tracer(const run_tracer&) = delete;
  run_tracer& operator=(const run_tracer&) = delete;

  void see(const test::sighting& s);

private:
  void is_listed(const caf::abstract_actor&, const internal::local_engine_info& engine) override;
  void handles(caf::scheduled_actor& actor, const caf::mailbox_element& message) override;
  void note_once(const char* what, const identity& node, const handler_types& handler);
  std::string name_of(std::string_view host) const; ///< in the scenario
  std::string words_of(const envelope& m);
  std::string key_of(const envelope& m); ///< is the same for a message and its arrival

  run_journal& journal_;
  sim::run_state& run_;
  const std::map<identity, std::string> nodes_;
  std::set<std::tuple<std::string_view, identity, const handler_types*>> noted_;
  std::map<bytes, std::string> bodies_; ///< recent ones in words, because replicas send each to all their peers
  std::map<identity, std::string> sources_;
};

} // namespace hanse::app
