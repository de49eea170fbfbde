// See quorum_tally.hpp.
#include "hanse/protocols/signed/quorum_tally.hpp"

#include <algorithm>
#include <format>

namespace hanse::internal {

quorum_tally::quorum_tally(signer_group group)
    : group_(std::move(group)), silent_(group_.members().begin(), group_.members().end()) {}

std::optional<quorum_tally::verdict> quorum_tally::count(const identity& member, const expected<digest>& answer) {
  if (silent_.erase(member) == 0) return std::nullopt;
  if (answer) {
    auto& same = by_answer_[*answer];
    same.insert(member);
    if (std::vector<identity> members{same.begin(), same.end()}; group_.is_reached_by(members)) return members;
  } else {
    note_trouble(member, answer.error());
  }
  const auto may_win = [this](const auto& same) { return may_reach(same.second); };
  if (may_reach({}) || std::ranges::any_of(by_answer_, may_win)) return std::nullopt;
  return error{errc::threshold_not_met, "too few members can still agree: " + state_in_words()};
}

void quorum_tally::note_trouble(const identity& member, const error& why) {
  last_trouble_ = std::format("; {}: {}", to_short_string(member), to_string(why));
}

/// Whether these members and the silent ones would be a quorum.
bool quorum_tally::may_reach(const std::set<identity>& members) const {
  std::vector<identity> all;
  std::ranges::merge(members, silent_, std::back_inserter(all));
  return group_.is_reached_by(all);
}

std::string quorum_tally::state_in_words() const {
  std::size_t most = 0;
  for (const auto& [answer, same] : by_answer_) most = std::max(most, same.size());
  auto text = std::format("{} of {} count", most, group_.members().size());
  if (by_answer_.size() > 1) text += std::format(" for the most frequent of {} different answers", by_answer_.size());
  if (!silent_.empty())
    text += std::format(", and {} are silent, such as {}", silent_.size(), to_short_string(*silent_.begin()));
  return text + last_trouble_;
}

} // namespace hanse::internal
