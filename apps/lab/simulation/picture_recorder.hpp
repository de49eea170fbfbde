// Records what only the picture of a simulated run needs: the names of the fields in messages, and what commits change
// in the stores of durable engines. A run that draws nothing has no recorder.
//
// The names come from decoding a message, which verifies its signed values. That fills caches and counts as computing,
// so it would change the run. The recorder therefore keeps the bodies, and decodes them after the run.
#pragma once

#include "hanse/actors/base/node_observer.hpp"
#include "hanse/actors/engine/body.hpp"
#include "hanse/lab/record/run_journal.hpp"
#include "hanse/lab/simulation/named_values.hpp"
#include "hanse/lab/world/disk.hpp"

#include <set>

namespace hanse::sim {
struct run_state;
}

namespace hanse::app {

/// Must outlive the nodes that it observes. Not thread-safe.
class picture_recorder final : public node_observer {
public:
  run_journal* journal = nullptr; ///< gets the commits; null: none are recorded

  // --- names ---

  void add_identity(const identity& id, const std::string& node); ///< of the node, or of one of its engines
  void add_handlers(const identity& engine, std::span<const handler_types> handlers);

  /// `program` is any name that stays the same when the program starts again.
  void add_program_engine(const std::string& program, const identity& engine);
  void add_program_handler(const std::string& program, const std::string& handler, test::field_names arguments,
                           test::field_names results);
  void add_signed_type(const std::string& type, test::field_names names);

  // --- messages ---

  /// Returns a text that `complete` sets to the message between `before` and `after`. It is null or stays empty if the
  /// message cannot be read.
  shared_text name_later(const envelope& message, std::string before, std::string after);
  shared_text name_later(const identity& engine, const handler_types& handler, bytes arguments, std::string after);

  // --- stores ---

  /// Follows the commits of a node. Call it at each start, because a fault may have set the disk back.
  void follow(const std::string& node, test::disk& disk);

  using node_observer::performs;
  void performs(const router& at, const router_effects&) override;
  void performs(const domain_node& at, const domain_effects& effects) override;
  void performs(const topics&, const topics_effects& effects) override;

  /// Fills in all names. A message that carries the scenario's work no longer counts as Hanse's own. The run must be
  /// over, and its signatures must still be valid.
  void complete(run_history& history, const sim::run_state& run, const std::vector<std::string>& nodes);

private:
  using message_name = std::pair<identity, message_id>; ///< the source and the id of a request

  enum class body_kind : std::uint8_t { call, stored_value, workload, topics, other_of_hanse };

  struct kept_body {
    std::shared_ptr<std::string> text = std::make_shared<std::string>();
    bytes arguments = {};
    identity source = {}, destination = {};
    message_kind kind = message_kind::tell;
    message_id id = 0, in_reply_to = 0;
    std::uint64_t handler = 0; ///< as in a call header
    std::string before = {}, after = {};
    body_kind form = body_kind::call;
  };

  struct program_handler {
    test::field_names arguments, results;
  };

  /// The handler that a call is for.
  struct called_handler {
    std::string name = {}; ///< its atom, or else the type of its first argument
    test::field_names arguments = {};
    const handler_types* types = nullptr;        ///< of an engine in C++
    const program_handler* of_program = nullptr; ///< otherwise
    bool is_name_sent = false;                   ///< as the first argument
  };

  shared_text keep(kept_body body);
  void commit(const std::string& node, const std::vector<record>& records, const char* remark);
  called_handler handler_of(const kept_body& call) const;
  void name_call(const kept_body& call, std::map<message_name, called_handler>& requests);
  void name_answer(const kept_body& answer, const std::map<message_name, called_handler>& requests);
  bool name_message_of_hanse(const kept_body& message); ///< returns whether it carries work of the scenario

  known_names known_;
  std::map<identity, std::vector<handler_types>> handlers_;
  std::map<identity, std::string> programs_;
  std::map<std::pair<std::string, std::string>, program_handler> program_handlers_; ///< by program and name
  std::deque<kept_body> kept_;   ///< one that was dropped has no `text`
  std::deque<kept_body*> large_; ///< of `kept_`
  std::size_t kept_bytes_ = 0;
  std::map<std::string, std::map<bytes, bytes>> rows_; ///< of each node: the values that the journal knows, by row
  std::set<std::pair<std::string, identity>> stores_;  ///< nodes and their durable engines
  std::map<identity, std::string> engine_names_;
  std::set<identity> unnamed_; ///< durable engines that no router has listed yet
};

} // namespace hanse::app
