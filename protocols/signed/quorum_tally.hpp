// Counts the answers of a group's members to one request, and says as soon as a quorum is reached or impossible.
#pragma once

#include "hanse/protocols/signed/signer_group.hpp"

#include <set>

namespace hanse::internal {

/// Answers count together if they have the same digest. Not thread-safe.
class quorum_tally {
public:
  /// The members of the quorum, ascending, or `threshold_not_met`.
  using verdict = expected<std::vector<identity>>;

  explicit quorum_tally(signer_group group);

  /// Takes a member's answer, or the reason why the member will give no answer. Only the first call for each member
  /// counts. Returns the verdict as soon as no further answer can change it.
  std::optional<verdict> count(const identity& member, const expected<digest>& answer);

  bool awaits(const identity& member) const { return silent_.contains(member); }

  /// Notes why a member has not answered yet, for the text of an error.
  void note_trouble(const identity& member, const error& why);

  /// Returns `timed_out`, with what the members have done.
  error at_deadline() const { return {errc::timed_out, "no quorum has answered in time: " + state_in_words()}; }

private:
  bool may_reach(const std::set<identity>& members) const;
  std::string state_in_words() const;

  signer_group group_;
  std::set<identity> silent_;
  std::map<digest, std::set<identity>> by_answer_;
  std::string last_trouble_;
};

} // namespace hanse::internal
