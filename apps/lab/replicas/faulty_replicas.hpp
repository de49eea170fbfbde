// Makes the engines of nodes Byzantine, and drops or delays single messages of any engine. README.md explains how.
#pragma once

#include "hanse/lab/plan/counts.hpp"
#include "hanse/lab/plan/plan.hpp"
#include "hanse/protocols/routing/local_messages.hpp"

#include <deque>

namespace hanse {
class router;
struct handler_types;
struct node_core;
} // namespace hanse

namespace hanse::sim {
class adversary;
struct message_fate;
} // namespace hanse::sim

namespace hanse::test {

class fault_recorder;
class held_messages;
class message_fields;
class world;
struct program_names;
struct replica_state;

/// Returns the name of a node's twin.
inline std::string twin_name(const std::string& node) {
  return node + '\'';
}

/// A message that a faulty replica is about to send to one receiver.
struct faulty_message {
  struct copy {
    bytes arguments; ///< for decode_body, and from encode_body
    time_ms late_ms = 0;
  };

  std::string from;         ///< the node, or its twin
  std::string to;           ///< the receiver's node; empty for a domain or a group
  std::string handler;      ///< the name of the atom that the message begins with, if any
  key_pair key;             ///< of the sending engine
  std::vector<copy> copies; ///< what is sent in its place; at first, the message itself
};

/// Runs within an actor, so it must not call the world or its nodes.
using strategy = std::function<void(faulty_message&)>;

/// What faulty replicas need of the place where they run: a world, or the process of one node.
struct replica_stage {
  std::function<time_ms()> now_ms;
  std::function<void(time_ms delay, std::function<void()>)> after;
  std::function<bool(const std::string& node)> has_power;

  /// Copies a table of a node's disk. The result puts the copy back, for the node's next start.
  std::function<std::function<void()>(const std::string& node, const std::string& table)> save_table;

  /// Holds back what one node sends to another for so long.
  std::function<void(const std::string& from, const std::string& to, time_ms length)> clog;

  /// Returns the node of another process that has this identity or engine, or an empty text.
  std::function<std::string(const identity&)> find_elsewhere = [](const identity&) { return std::string{}; };
};

/// Returns an engine of one node, or null.
using engine_finder = std::function<const engine_entry*(const identity&)>;
engine_finder engines_at(const router& at);

/// A twin's clock is ahead, so that what it proposes differs, even if only by a timestamp.
inline constexpr std::int64_t twin_ahead_ms = 1;

/// Not thread-safe.
class faulty_replicas {
public:
  explicit faulty_replicas(replica_stage stage);
  explicit faulty_replicas(world& w);
  ~faulty_replicas();
  faulty_replicas(const faulty_replicas&) = delete;
  faulty_replicas& operator=(const faulty_replicas&) = delete;

  /// Makes a node faulty. `how` gets each message of its engines to other nodes, after the misdeeds of a schedule.
  void add(const std::string& node, strategy how);

  bool is_faulty(const std::string& node) const; ///< true for a twin, too
  bool has_twin(const std::string& node) const;
  bool is_twin(const std::string& name) const;

  // --- for runners of schedules ---

  /// Makes the nodes that have misdeeds faulty. Misdeeds and attacks of the time 0 are in force from now on, because
  /// engines begin their rounds before a schedule does. `names`: of the nodes that actions refer to by index.
  void prepare(const std::vector<std::string>& names, const std::vector<sim::action>& schedule);

  /// Begins a prepared misdeed or attack. At the end of a `forget`, it calls `reboot` to crash and restart the node.
  /// `past_ms` of its time are over already.
  void apply(const sim::action& misdeed, std::function<void()> reboot, time_ms past_ms = 0);

  void calm();             ///< ends all misdeeds and attacks but those that stay, and no twin is heard any more
  void stop_paths_again(); ///< those that attacks hold, after the network has opened all

  /// Asks `adversary` about each message from now on, unless it is null. The prepared schedule must have its action.
  void follow(sim::adversary* adversary) { adversary_ = adversary; }

  /// Returns how many messages each prepared action that `intercepts` has hit, by "#0", "#1" and so on.
  sim::counts attack_counts() const;

  /// Returns these actions as they have acted: each with one handler, its receivers and positions, and a changed value.
  std::vector<sim::action> restated() const;

  /// Returns how many messages each kind of misdeed has hit, and how often a node forgot.
  const sim::counts& happened() const noexcept { return happened_; }

  /// Returns the fields from which misdeeds read the round. A field's count is 1 if any message had it, otherwise 0.
  const sim::counts& round_fields() const noexcept { return round_fields_; }
  void add_round_field(const std::string& field) { round_fields_.emplace(field, 0); }

  /// Is told what a misdeed has done to a message, perhaps within an actor.
  std::function<void(const std::string& node, const std::string& peer, const std::string& text)> report;

  fault_recorder* recorder = nullptr; ///< null unless the run is drawn

  // --- for the stage ---

  void started(const std::string& name, const std::shared_ptr<node_core>& core);

  /// A program tells its engines, the keys with which it signs, and the names of its fields. C++ engines need none of
  /// it.
  void add_program_engine(const std::string& name, const identity& engine);
  void add_program_key(const std::string& name, key_pair key);
  program_names& names_of_programs();

  void intercept(const std::string& name, const engine_finder& engines, std::vector<post>& posts);
  void intercept(const std::string& name, std::vector<inbound>& messages);

  /// Returns handler_of a message, or for a call that begins with no atom, the name of its first argument's type.
  std::string name_of_handler(const envelope& message);

  /// Return the copy of a node that has sent a message, and those that will hear one.
  std::string sender_of(const std::string& node, const envelope& message);
  std::vector<std::string> hearers_of(const std::string& node, const envelope& message) const;

private:
  struct misdeed;
  struct sending;
  using sides = std::uint8_t; ///< bit 0: that of the first copies; bit 1: that of the twins

  /// Who sends and hears a message from or to a node with a twin.
  struct passage {
    bool is_from_twin = false, is_shown = false;
    sides heard_on = 0;
  };

  /// Says which node has an identity: its own, or that of one of its engines.
  struct place {
    std::string node;
    std::span<const handler_types> handlers;
    bool is_elsewhere = false; ///< another process has it, so its handlers are unknown
    bool is_program = false;
  };

  replica_state& state_of(const std::string& name);
  const place& place_of(const identity& id);
  void send(const std::string& name, const key_pair& key, post p, std::vector<post>& now);
  using field_reader = std::function<const message_fields&()>; ///< reading them takes time
  bool is_in_force(const misdeed& m, replica_state& sender, const field_reader& fields) const;
  const misdeed* split_for(replica_state& sender, const field_reader& fields) const;
  sides sides_of(const std::string& node, const misdeed& split) const;
  sides hearing_sides(sending& s);
  std::uint32_t index_of(const std::string& node) const;
  bool is_aimed_at(const misdeed& m, sending& s, const std::string& handler) const;
  void misbehave(misdeed& m, sending& s);
  sim::message_fate scripted_fate(sending& s, const std::string& handler);
  void cross_network(sending& s);
  void pass_on(const sending& s, post p, time_ms late_ms, std::vector<post>& now);
  void give_up(const post& p);
  void leave_out(const sending& s, const post& p);
  void wake(const std::string& name);
  void note(std::string_view kind, sending& s, const std::string& text);

  const replica_stage stage_;
  std::vector<std::string> names_;
  std::vector<misdeed> misdeeds_;
  std::map<std::string, std::unique_ptr<replica_state>> states_; ///< of all nodes and twins
  std::map<identity, place> places_;
  std::map<digest, std::deque<passage>> passages_; ///< by source, destination and arguments
  std::unique_ptr<program_names> program_names_;   ///< null until a program tells some
  sim::counts happened_, round_fields_;
  std::unique_ptr<held_messages> held_;
  sim::adversary* adversary_ = nullptr;
  bool is_used_ = false, has_liars_ = false, has_adversary_ = false, is_calm_ = false;
};

} // namespace hanse::test
