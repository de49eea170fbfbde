// Checks what a subscriber gets that reads a kept topic from its beginning: every confirmed event once, after the
// events that its publisher had received, or else a gap that retention explains.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

namespace hanse::sim {

using chain_name = std::pair<std::string, std::uint64_t>; ///< a publisher's identity, and its epoch
using chain_places = std::map<chain_name, std::uint64_t>; ///< a sequence number in each chain

/// An event whose publication has succeeded.
struct confirmed_event {
  std::string node;
  chain_places past; ///< what the node had delivered before
};

/// By the number in their body, which grows with each event of a node.
using confirmed_events = std::map<std::uint64_t, confirmed_event>;

/// One subscription. `event` and `gap` take its items in their order, and return what is wrong or an empty text.
class history_reading {
public:
  /// `confirmed` must outlive the reading. `identities` has those of the publishers, by the name of the node.
  history_reading(const confirmed_events& confirmed, std::map<std::string, std::string> identities, bool may_expire);

  std::string event(const chain_name& chain, std::uint64_t seq, std::uint64_t number);
  std::string gap(const chain_name& chain, std::uint64_t first, std::uint64_t last, const std::string& reason);

  /// Returns which confirmed events have neither come nor expired, or an empty text.
  std::string missing() const;

  /// Returns how many confirmed events have not come.
  std::size_t unread() const;

private:
  struct chain_state {
    std::uint64_t passed = 0;  ///< the sequence number of its latest event or gap
    std::uint64_t implied = 0; ///< the highest sequence number on which an event that has come depends
    std::uint64_t number = 0;  ///< of its latest confirmed event
  };

  const confirmed_events* confirmed_;
  std::map<std::string, std::string> identities_;
  bool may_expire_;
  std::map<chain_name, chain_state> chains_;
  std::set<std::uint64_t> seen_;
  std::map<std::string, std::set<std::uint64_t>> unread_; ///< by node
  std::map<std::string, std::uint64_t> expired_;          ///< by publisher
  std::map<std::string, std::string> unexplained_;        ///< the reason of another gap, by publisher
};

} // namespace hanse::sim
