// Records the picture of a simulated run: the steps of engines, their effects, and the way of each message.
//
// A message has no number until its router gives it one. So the recorder follows it by its content from the step that
// sends it to the first link, and by its number from there to the step that takes it. Equal messages keep their order.
//
// Recording must not change the run.
#pragma once

#include "hanse/actors/base/node_observer.hpp"
#include "hanse/actors/caf_private/internal/engine_watcher.hpp"
#include "hanse/lab/replicas/internal/fault_recorder.hpp"
#include "hanse/lab/world/recorder/body_names.hpp"
#include "hanse/lab/world/world.hpp"

#include <unordered_map>

namespace hanse::test {

/// A process has at most one at a time; see world::begin_picture.
class picture_recorder final : public node_observer, public fault_recorder, hanse::internal::engine_watcher {
public:
  explicit picture_recorder(world& w);
  ~picture_recorder() override;

  body_names names;

  /// Stops recording, and fills in all names. The run must be over.
  void finish();

  // --- nodes ---

  /// `node` is its name in the world, and `shown` in the picture.
  void add_node(const identity& id, const std::string& node, const std::string& shown);
  void name_engine(const identity& engine, const std::string& name) { engine_names_[engine] = name; }

  /// Follows the commits of a node from its start on. A fault may have set the disk back.
  void node_starts(const std::string& node, disk& records);

  void report(const std::string& node, const identity& engine, std::string_view event, const log_fields& fields);

  using node_observer::performs;
  void performs(const router& at, const router_effects&) override;
  void performs(const domain_node& at, const domain_effects& effects) override;
  void performs(const topics&, const topics_effects& effects) override;

  // --- programs, whose steps the recorder cannot see itself ---

  void engine_starts(const std::string& node, const identity& engine);
  void program_wakes(const std::string& node, const identity& engine); ///< by a timer of its own
  void program_acts(const std::string& node, const identity& engine);  ///< its last step is the present cause

  // --- messages ---

  void see(const sighting& s);

  message_origin take(const std::string& node, const envelope& message) override;
  sim::moment_number show(const message_origin& from, const std::string& node, const std::string& peer,
                          const envelope& message, std::string note) override;
  void hand_to_router(sim::moment_number sent, const envelope& message) override;

private:
  using moment_number = sim::moment_number;
  using message_name = std::pair<identity, message_id>; ///< its source and its id

  /// What is known of a message in a mailbox.
  struct input {
    moment_number cause = 0;
    sim::moment_kind kind = sim::moment_kind::local;
    sim::shared_text body = {};
    std::string note = {}; ///< whom it is from
  };
  struct engine_state {
    identity id;
    moment_number last_step = 0;
  };
  struct hop {
    moment_number first = 0, last = 0; ///< of its copies
  };
  struct request {
    moment_number call = 0, outcome = 0;
  };

  void is_listed(const caf::abstract_actor& actor, const hanse::internal::local_engine_info& engine) override;
  bool runs(const caf::scheduled_actor& actor) override;
  void handles(caf::scheduled_actor& actor, const caf::mailbox_element& message) override;
  void arrives(const caf::mailbox_element& message) override;
  void delivers(const caf::abstract_actor& to, const caf::mailbox_element& element, const envelope& head, message_id id,
                std::uint64_t handler, byte_view arguments) override;
  void gives(const identity& engine, const envelope& message) override;
  void gives_outcome(const identity& engine, message_id request) override;
  cause_number outcome_of(const identity& caller, message_id request) const override;
  void sends(const envelope& head, byte_view arguments) override;
  void sets_timer(const identity& engine, byte_view body) override;
  void commits(const hanse::internal::turn_rows& rows) override;
  void undoes(const error& why) override;

  std::uint32_t engine_at(const std::string& node, const identity& id);
  input input_of(std::uint32_t engine, const envelope& head, message_id id, std::uint64_t handler, byte_view arguments);
  void begin_step(std::uint32_t engine, input in);
  message_origin take(const std::string& node, const envelope& head, byte_view arguments);
  moment_number add_copy(moment_number first, const std::string& node, const std::string& peer);
  void see_leave(const sighting& s, const std::string& peer);
  void see_arrive(const sighting& s, moment_number sent);
  void note_request(const message_name& name, moment_number cause, moment_number outcome);
  void note_outcome(const message_name& name, moment_number outcome);
  void commit(const std::string& node, const std::vector<record>& records, const char* remark);

  world& world_;
  std::map<identity, std::string> nodes_, engine_names_; ///< the first has the node of each node and engine
  std::map<std::string, std::string> shown_names_;       ///< of nodes
  std::set<identity> unnamed_;                           ///< engines that no router has listed yet
  std::vector<engine_state> engines_{1};                 ///< as in the picture
  std::map<std::pair<std::string, identity>, std::uint32_t> engines_by_place_;
  std::unordered_map<caf::actor_id, std::uint32_t> engines_by_actor_;
  std::unordered_map<const caf::mailbox_element*, input> inputs_;
  const caf::mailbox_element* delivered_ = nullptr; ///< by a gateway, and about to arrive

  // These know a message by its content.
  std::map<std::string, std::map<digest, std::deque<moment_number>>> unsent_; ///< their causes, by node
  std::map<digest, std::deque<moment_number>> at_routers_;                    ///< faults have shown them already
  std::map<digest, moment_number> first_copies_;                              ///< of the latest reliable ones
  std::map<digest, moment_number> to_any_; ///< the causes of timers, and of messages to groups

  // These know it by its number.
  std::map<std::tuple<message_name, std::string, std::string>, hop> hops_;
  std::map<std::pair<message_name, std::string>, moment_number> arrivals_; ///< at each node
  std::map<message_name, request> requests_;
  std::map<moment_number, std::uint32_t> copies_; ///< how many have followed a first one

  std::map<std::string, std::map<bytes, bytes>> rows_; ///< of each node, as the picture knows them
  std::map<std::pair<std::uint32_t, std::string>, moment_number>
      writers_; ///< the last step to write each row of an engine
};

} // namespace hanse::test
