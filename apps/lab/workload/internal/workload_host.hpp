// One node of a run, as the engine of the work and a liar see it. workload_node.hpp implements this for a simulation,
// and lab/agent for a process.
#pragma once

#include "hanse/actors/base/node_observer.hpp"
#include "hanse/actors/node.hpp"
#include "hanse/lab/checks/testimony.hpp"

namespace hanse::sim {

/// A message of the workload.
struct message_info {
  std::uint32_t from = 0, to = 0;
  std::uint32_t reply_permille = 0;
  std::uint32_t ttl_ms = 0;
  bool reliable = false;
  bool probe = false;      ///< sent after the faults have ended, so it has to arrive
  bool is_planned = false; ///< an action of the schedule, and no reply
  time_ms sent_ms = 0;
  std::uint64_t size = 0;  ///< of a planned message's body
  bool is_request = false; ///< an unreliable message that asks for an answer
};

class workload_host {
public:
  virtual ~workload_host() = default;

  virtual std::uint32_t index() const = 0;
  virtual const key_pair& engine_key() const = 0;
  virtual node* running() const = 0; ///< null while the node starts or stops
  virtual random_source& random() = 0;

  virtual std::uint32_t node_count() const = 0;
  virtual const identity& node_id_of(std::uint32_t node) const = 0;
  virtual const identity& engine_id_of(std::uint32_t node) const = 0;
  virtual std::uint32_t owner(const identity& node_or_engine) const = 0; ///< any_node if it is unknown
  virtual bool has_healed() const = 0;

  /// Returns what the schedule says about a message. The number 0 stands for unknown ones.
  virtual message_info message(std::uint64_t number) const = 0;

  /// Returns the number of a new message that the delivery of message `cause` has set off.
  virtual std::uint64_t number_reply(std::uint64_t cause, const message_info& m) = 0;

  /// Returns false for the delivery of a message that is known to be made up.
  virtual bool testify(const testimony& t) = 0;

  /// Lets the engine send message `number` with a body of this size. Precondition: it has started.
  void post(std::uint64_t number, std::uint64_t size);

protected:
  expected<unit> start_engine(node& n);

  /// These testify if a table exceeds its limit.
  void check_size(std::string_view table, std::uint64_t size, std::uint64_t most);
  void check_sizes(const router& machine);

  /// These testify to the forks that the node has found, and to an advert that it now holds.
  void report_forks(const domain_effects::value_type& effect);
  void report_forks(const topics_effects::value_type& effect);
  void report_advert(const identity& subject, std::uint64_t version);

  caf::strong_actor_ptr engine_;
};

} // namespace hanse::sim
