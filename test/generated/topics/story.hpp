// What has happened in one history of a few nodes: the oracle of the test. It asks the nodes nothing.
#pragma once

#include <hanse/hanse.hpp>

#include <deque>
#include <map>
#include <set>

namespace generated_topics {

using hanse::time_ms;
using numbers = std::set<std::uint64_t>; ///< of events

inline constexpr std::uint32_t whole_history = 1'000'000;
inline constexpr std::uint64_t never = UINT64_MAX;

/// Returns a text such as "<event 17>". The test finds these on the disks, whatever form their rows have.
inline std::string label(const std::string& kind, std::uint64_t number) {
  return '<' + kind + ' ' + std::to_string(number) + '>';
}

enum class outcome : std::uint8_t {
  unknown,   ///< the event may appear once
  confirmed, ///< `publish` has returned, or the turn has committed
  refused,   ///< `publish` has refused it, or its turn has not committed
};

/// One attempt to publish. Its number is its index.
struct event {
  std::size_t topic = 0;
  std::size_t size = 0;
  bool wants_answer = false;
  hanse::identity publisher = {};
  time_ms at_ms = 0;
  numbers after = {}; ///< its causes
  outcome result = outcome::unknown;
  bool is_promised = false;     ///< its node knew that the topic is kept
  bool may_vanish = false;      ///< a disk was lost or went back in time, and no disk that had to hold it was left
  bool may_be_lost = false;     ///< likewise, but not because a keeper has ended; its log must survive that
  bool may_expire = false;      ///< for a while, the retention of no keeper that all nodes knew has covered it
  bool has_lost_holder = false; ///< a disk or a quota has failed it, so it may go with the shortest retention
  bool may_repeat = false;      ///< a restored backup had it in an engine's outbox
  std::set<hanse::chain_mark> places = {}; ///< as far as readers have seen them
};

/// What a reader gets: an event or a gap.
struct item {
  std::uint64_t number = 0;
  std::optional<hanse::topic_gap> gap = {};
  time_ms at_ms = 0;
  std::set<std::string> unheard = {}; ///< new keepers of which the node had no record when it decided on the gap
};

std::string in_words(const item& x);

/// What one subscriber has asked for and got, over all its subscriptions.
struct reading {
  std::string name;
  std::size_t topic = 0;
  std::uint32_t history = 0;
  time_ms began_ms = 0;
  numbers had = {};                ///< all that its node had when it began, whether or not a keeper had it
  numbers old = {};                ///< events that its node had before it began
  std::uint64_t first_near = 0;    ///< the first event that began after it
  std::uint64_t first_new = never; ///< the first event that began after its `subscribe` had returned
  std::vector<item> items = {};
  bool insists = false; ///< on waiting for absent keepers
};

/// What a keeper has on its disk.
struct keeper_log {
  std::string node;
  time_ms known_ms = 0; ///< since when all nodes know that it keeps
  numbers events;
  hanse::topic_retention least; ///< the smallest age and size that it has had
  numbers filled;               ///< the events for which it has had a hole
};

struct story {
  std::deque<event> events;
  time_ms kept_ms = never;             ///< since when all nodes know that the topics are kept
  std::set<std::string> keeping_nodes; ///< now or earlier
  bool has_lost_data = false;
  hanse::topic_retention least; ///< the smallest age and size that any keeper has had
};

/// A promise that does not hold. Its wording is the same in all runs, so that a failure can be shortened.
struct breach {
  std::string promise;
  std::string detail;
};

/// Sets `may_expire` for the events that none of these retentions covers.
void note_expiries(story& past, const std::vector<hanse::topic_retention>& promised, time_ms now_ms);

/// Returns the first promise to a reader that does not hold if the story ends now.
std::optional<breach> check_reader(const story& past, const reading& reader, const std::vector<keeper_log>& keepers,
                                   time_ms now_ms);

/// Returns the first event that a keeper lacks, although its `retention` covers it. An event that no node has counts,
/// too, unless a lost disk or an expiry excuses that.
std::optional<breach> check_keeper(const story& past, const keeper_log& keeper, const hanse::topic_retention& retention,
                                   const numbers& held, time_ms now_ms);

/// Returns the first event that a node has `stored` although it is `expired` there, or says that it exceeds its size.
std::optional<breach> check_expiry(const story& past, const std::string& node, const hanse::topic_retention& retention,
                                   const numbers& stored, const numbers& expired);

} // namespace generated_topics
