// Finds the causes of a failure by the recorded links between moments.
//
// A moment is a cause if a blamed one follows from it: through a message or a timer, or through the state that an
// engine carries from one step to the next (Lamport's "happened before"). A message that a fault has struck is a cause
// by its absence, and so is one that never reached a node on which a later cause lies.
#pragma once

#include "hanse/lab/picture/run_picture.hpp"

#include <limits>

namespace hanse::sim {

/// Its indexes are those of `run_picture::moments`.
class failure_causes {
public:
  static constexpr std::size_t none = std::numeric_limits<std::size_t>::max();
  static constexpr float unrelated = std::numeric_limits<float>::infinity();

  struct standing {
    float distance = unrelated; ///< from the nearest blamed moment, in steps
    bool is_shown = true;       ///< false for a timer or a start that has done nothing, and for a replaced arrival
    bool is_blamed = false;
    bool is_repeated = false;              ///< a later step of its engine has the same input and the same effects
    std::vector<std::size_t> effects = {}; ///< of a step
  };

  explicit failure_causes(const run_picture& picture);

  std::size_t index_of(moment_number number) const {
    return number < picture_.first() ? none : number - picture_.first();
  }
  std::size_t shown_cause_of(std::size_t index) const; ///< skips the moments that are not shown
  std::size_t arrival_of(std::size_t sent) const;      ///< of any copy of that message

  /// Returns a text that is equal for steps that repeat each other, and empty for one that has stored or reported.
  std::string pattern_of(std::size_t step) const;

  std::size_t end = 0; ///< the moments from here on come after the failure
  std::vector<standing> of;
  bool has_blamed = false;

private:
  void find_effects();
  void find_blamed(const blame& failure);
  void measure();

  const run_picture& picture_;
  const std::deque<moment>& moments_ = picture_.moments();
};

} // namespace hanse::sim
