// Checks messages and adverts, with message numbers and its own vector clocks (Fidge 1988, Mattern 1989). It shares no
// code with the protocols that it checks.
//
//   causal_order          no message is delivered after one that depends on it, or after a later life of its sender
//   at_most_once          no message is delivered twice, or although its sender is told that it was not
//   no_acknowledged_loss  a confirmed message was handled without error; reported engine errors are real
//   one_outcome           each message gets one confirmation or one failure, unless its sender crashes
//   authentic             each delivered message was sent by that engine, to that engine, with that body
//   adverts_monotonic     within a life, a node never replaces an advert by an older one; no version is signed twice
//   no_false_proof        no honest node is accused of having contradicted itself
//   bounded               no table exceeds its stated maximum
//   few_copies            without faults, large messages take at most 1.3 times their bytes (simulated_run.cpp)
//   idle_answers          an idle engine answers, whatever other engines and members do (idle_engines.hpp)
//   converges             after the faults end, all pending work ends, too (simulation.cpp)
#pragma once

#include "hanse/lab/plan/scenario.hpp"

#include "hanse/crypto/hash.hpp"

#include <optional>
#include <unordered_map>

namespace hanse::sim {

/// A violated invariant, and a description of what happened.
struct broken {
  invariant what{};
  std::string text;
};

/// How a message ended for its sender.
enum class outcome : std::uint8_t {
  confirmed,
  failed,       ///< it may or may not have been handled
  failed_final, ///< it was not delivered, and never will be
  refused,      ///< the node did not accept it
};

/// Checks a run. Each node has one engine, with the same index. Messages are numbered from 1 in the order of `sent`.
class checker {
public:
  explicit checker(std::uint32_t engines);

  /// Sets the names of the nodes for descriptions. By default, these are "node 0", …
  void set_names(std::vector<std::string> names) { names_ = std::move(names); }
  std::string name(std::uint32_t engine) const {
    return engine < names_.size() ? names_[engine] : "node " + std::to_string(engine);
  }

  /// What `engine` does is not checked, only what others do to it.
  void exempt(std::uint32_t engine) { engines_[engine].exempt = true; }
  bool is_exempt(std::uint32_t engine) const { return engine < engines_.size() && engines_[engine].exempt; }

  /// `body` is a fingerprint of the bytes that were sent.
  void sent(std::uint64_t message, std::uint32_t from, std::uint32_t to, bool reliable, std::uint64_t body);
  /// The engine gets the message. Returns false, and records nothing, if no such message was sent.
  bool delivered(std::uint64_t message, std::uint32_t from, std::uint32_t to, std::uint64_t body);
  void handled(std::uint64_t message, int code);
  /// `engine_code` is the error of the receiving engine that the sender was told, if any.
  void ended(std::uint64_t message, outcome how, std::optional<int> engine_code);
  void crashed(std::uint32_t engine);

  /// `node` now holds `version` of the advert of `subject`.
  void knows(std::uint32_t node, std::uint32_t subject, bool engine, std::uint64_t version);
  /// `node` has evicted the advert of the node `subject`, and its operator gives it one again, which may be older.
  void is_given_advert(std::uint32_t node, std::uint32_t subject);
  void signed_version(std::uint32_t subject, bool engine, std::uint64_t version);
  void size(std::string_view table, std::uint64_t now, std::uint64_t max);

  /// `by` claims that `who` signed contradictions.
  void accused(std::uint32_t by, std::uint32_t who);

  /// Checks at the end of a run that all reliable messages have an outcome, except those of crashed senders.
  void finish();

  /// Returns the first violation of an invariant that is checked.
  const std::optional<broken>& verdict() const noexcept { return verdict_; }
  void expect(const std::vector<invariant>& only);
  void ignore(invariant what) { checked_ &= ~(1U << static_cast<unsigned>(what)); }
  bool checks(invariant what) const { return (checked_ >> static_cast<unsigned>(what) & 1U) != 0; }
  void violate(invariant what, std::string text);

private:
  std::uint64_t& known_version(std::uint32_t node, std::uint32_t subject, bool engine);

  using vector_clock = std::vector<std::uint32_t>; ///< messages sent, by process, which is one life of an engine

  struct engine_state {
    bool exempt = false;
    std::uint32_t process = 0;
    std::uint32_t life = 0;
    vector_clock past;                                      ///< what this life has sent and received
    vector_clock delivered;                                 ///< everything that deliveries depend on, over all lives
    std::unordered_map<std::uint32_t, std::uint32_t> lives; ///< latest life of each sender that it got a message from
  };
  struct message_state {
    std::uint32_t from = 0, to = 0, process = 0, life = 0, number = 0;
    std::uint64_t body = 0;
    vector_clock past;
    bool reliable = false, delivered = false, handled = false, never_again = false;
    bool orphaned = false; ///< its sender crashed
    std::uint8_t outcomes = 0;
    int code = 0;
  };

  void deliver_in_order(std::uint64_t number, message_state& m);
  static void join(vector_clock& into, const vector_clock& from);

  std::vector<std::string> names_;
  std::vector<engine_state> engines_;
  std::vector<message_state> messages_; ///< by number
  std::uint32_t processes_ = 0;
  std::unordered_map<std::uint64_t, std::uint64_t> versions_; ///< highest known version, by node and subject
  struct signed_versions {
    std::uint64_t highest = 0;
    std::uint64_t spread = 0; ///< the highest that another node has learned
    std::uint64_t last = 0;   ///< the next one must be higher; a crash may lose those that have not spread
  };
  std::vector<signed_versions> signed_; ///< by subject
  std::uint32_t checked_ = UINT32_MAX;  ///< one bit per invariant
  std::optional<broken> verdict_;
};

} // namespace hanse::sim
