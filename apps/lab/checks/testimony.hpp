// What a node tells the judge of the invariants. A simulation passes it on at once. A process writes it to a file,
// which outlasts a crash, and the runner hears all files later.
#pragma once

#include "hanse/lab/checks/invariants.hpp"

namespace hanse::sim {

/// The error that the engine of the work returns when it fails.
inline constexpr errc work_error = errc::schema_mismatch;

struct testimony {
  enum class kind : std::uint8_t {
    started,   ///< a new life of a process
    sent,      ///< message `number` to `peer`; `value` is its fingerprint, and `flag` says that it is reliable
    delivered, ///< message `number` from `peer`; `value` is its fingerprint
    handled,   ///< message `number`, with the errc `value`
    ended,     ///< the sender's outcome of message `number` is the errc `value`; with `flag`, it had to arrive
    learned,   ///< version `number` of the advert of `peer`, or with `flag` of its engine
    accused,   ///< `peer` has contradicted itself
    exceeded,  ///< the table `text` has `number` entries, and may have `value`
    hit,       ///< the misdeed `text` has taken effect `number` more times
    saw_round, ///< a message had the field `text`
  };

  kind what{};
  std::uint32_t peer = 0;
  std::uint64_t number = 0, value = 0;
  bool flag = false;
  std::string text = {};
};
template <>
inline constexpr std::array<std::string_view, 10> words<testimony::kind>{
    "started", "sent", "delivered", "handled", "ended", "learned", "accused", "exceeded", "hit", "saw_round"};

/// Returns how a message has ended whose sender got this code.
outcome outcome_for(errc code);

/// Gives the judge one testimony of a node. Returns false if it is the delivery of a message that was never sent.
bool tell(checker& judge, std::uint32_t node, const testimony& t);

/// Gives the judge the testimonies of all nodes. It keeps the order of each node and puts causes before their effects,
/// so it needs no clocks. Messages may have any unique numbers.
void hear(checker& judge, const std::vector<std::vector<testimony>>& by_node);

} // namespace hanse::sim
