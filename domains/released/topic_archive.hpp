// The archive of a topic at a node that keeps it, for nodes that join later. It has the events in the order in which
// they were delivered, in segments that are content of the topic's domain (eris.hpp). Start here; archive_reader.hpp is
// the other side. Readers need not trust the archive, because segments contain signed parcels. Sans-IO. See
// docs/reference/topics.md.
#pragma once

#include "hanse/domains/content/eris.hpp"
#include "hanse/protocols/topics/causal_multicast.hpp"
#include "hanse/protocols/wire/peer_message.hpp"

#include <deque>
#include <map>

namespace hanse {

inline constexpr std::size_t archive_segment_max = 700 * 1024; ///< bytes: one parcel of the largest size, and its frame
inline constexpr std::size_t archive_segments_max = 2048;      ///< per topic and node; the oldest are dropped
inline constexpr std::size_t archive_segment_events_max = 1024;
inline constexpr std::size_t archive_lost_chains_max = 1024; ///< whose lost end is remembered; the oldest is dropped

/// Limits and timers.
struct topic_archive_config {
  std::size_t segment_bytes = 256 * 1024; ///< of parcels; a larger parcel gets a segment of its own
  std::size_t segment_events = archive_segment_events_max;
  std::uint32_t seal_ms = 600'000;                   ///< a segment that is not full is sealed after this time
  std::uint64_t keep_ms = 400ull * 24 * 3600 * 1000; ///< the longest lease of a block (block_store.hpp)
  std::size_t unsealed_max = 32;                     ///< segments that wait for the store; above this, events are lost
  std::size_t marks_max = 8192;                      ///< chains for which the last archived event is remembered
  std::uint64_t publisher_bytes = 64 * 1024 * 1024;  ///< bytes per publisher and hour; an event counts at least 256
  std::uint32_t answer_every_ms = 250;               ///< between two answers to one node
  std::size_t asking_max = 256;                      ///< nodes that wait for an answer, or just got one
};

/// Consecutive events of a segment: `count` events of parcel `parcel`, starting at `first`.
struct archive_run {
  std::uint32_t parcel = 0, first = 0, count = 0;
  friend bool operator==(const archive_run&, const archive_run&) = default;
};

struct archive_segment {
  std::vector<shared_bytes> parcels;
  std::vector<archive_run> runs;
};

/// Layout: docs/reference/topics.md.
bytes encode_archive_segment(const identity& topic, const archive_segment& segment);

/// Decodes the structure of a segment, but not its parcels. Errors: those of msgpack_reader, `bad_version`, `bad_value`
/// (another topic, or a run out of range).
expected<archive_segment> decode_archive_segment(const identity& topic, const shared_bytes& wire);

/// A segment that is in the store.
struct archive_entry {
  std::uint32_t events = 0; ///< in it; 1..archive_segment_events_max
  eris_capability content;
  friend bool operator==(const archive_entry&, const archive_entry&) = default;
};

/// Asks where the latest `count` events are.
struct archive_ask {
  std::uint32_t count = 0;
};

/// The answer: the segments, oldest first, and the events that are in none of them yet.
struct archive_answer {
  std::vector<archive_entry> entries;
  shared_bytes tail; ///< an unsealed segment; may be empty
  std::uint32_t tail_events = 0;
  std::uint64_t events() const noexcept;
};

/// Comes before an answer if the archive has lost the latest events of chains. Other losses show as holes in a chain.
struct archive_loss {
  std::vector<chain_mark> last; ///< the last event that was lost, of at most archive_lost_chains_max chains
};

using archive_message = std::variant<archive_ask, archive_answer, archive_loss>;
bytes encode(const archive_message& message);
/// Errors: those of msgpack_reader and decode_eris_capability, `bad_version`, `bad_type` (an unknown kind),
/// `bad_value`.
expected<archive_message> decode_archive_message(byte_view wire);

/// Store these bytes in the domain's blocks, then call `stored` or `refused`.
struct archive_store {
  bytes segment;
  time_ms until = 0;
};

/// Make this pair durable for `restore`. An empty value removes it.
struct archive_write {
  bytes key, value;
};

/// Send this answer to `to`.
struct archive_reply {
  identity to;
  bytes body;
};

using archive_effect = std::variant<archive_store, archive_write, archive_reply>;
using archive_effects = std::vector<archive_effect>;

struct topic_archive_stats {
  std::uint64_t events = 0, bytes = 0;    ///< in segments that are kept; bytes of their content
  std::size_t segments = 0, unsealed = 0; ///< unsealed: events that are in no stored segment yet
  std::uint64_t lost = 0;                 ///< events that the store refused, or that were over a publisher's share
};

/// The archive of one topic. Not thread-safe. `now` is the wall clock. Segments are stored one at a time.
class topic_archive {
public:
  explicit topic_archive(const identity& topic, const topic_archive_config& config = {});

  /// Restores a pair that was written before a restart. Pairs may come in any order, but before all other calls.
  /// Errors: `bad_value`, and those of msgpack_reader.
  expected<unit> restore(byte_view key, byte_view value);

  /// Adds the next event or join in the order of delivery. Events that are archived already are ignored.
  void add(const topic_event& event, const parcel_place& where, time_ms now, archive_effects& out);

  /// Answers as soon as the node `from` can read everything that was added before. Error: `queue_full`.
  expected<unit> ask(const identity& from, const archive_ask& what, time_ms now, archive_effects& out);

  void stored(const eris_capability& content, time_ms now, archive_effects& out);
  void refused(time_ms now, archive_effects& out);

  /// Seals the open segment because the node stops.
  void seal(time_ms now, archive_effects& out);

  /// Ends the archive and removes everything that `restore` would read.
  void forget(archive_effects& out);

  /// Whether no segment waits for the store.
  bool settled() const noexcept { return sealed_.empty(); }

  void tick(time_ms now, archive_effects& out);
  std::optional<time_ms> next_timer() const;
  topic_archive_stats stats() const;

private:
  struct open_segment {
    std::vector<std::shared_ptr<const event_parcel>> parcels;
    std::vector<archive_run> runs;
    std::size_t bytes = 0;
    std::uint32_t events = 0;
    time_ms since = 0;
    std::map<chain_key, std::uint64_t> marks;
  };
  struct kept_segment {
    archive_entry entry;
    std::uint64_t bytes = 0;
    time_ms until = 0;
  };
  struct share {
    time_ms since = 0;
    std::uint64_t bytes = 0;
  };
  struct asker {
    std::uint32_t count = 0;
    bool waits = false;
    time_ms answered = 0;
  };

  bytes encoded(const open_segment& s) const;
  bytes key_of(std::uint64_t number) const;
  void close(time_ms now, archive_effects& out);
  void store_next(time_ms now, archive_effects& out);
  void answer_all(time_ms now, archive_effects& out);
  void drop_oldest(archive_effects& out);
  void remember(const chain_key& chain, std::uint64_t seq);
  void lose(const std::map<chain_key, std::uint64_t>& last, std::uint64_t events, time_ms now);
  archive_loss loss() const;
  void write_loss(archive_effects& out);
  bool take_share(const identity& publisher, std::uint64_t bytes, time_ms now);

  identity topic_;
  topic_archive_config config_;
  std::map<std::uint64_t, kept_segment> kept_; ///< by number, ascending
  std::uint64_t last_number_ = 0;
  std::uint64_t kept_events_ = 0, kept_bytes_ = 0, lost_ = 0;
  open_segment open_;
  std::deque<open_segment> sealed_; ///< the first one is being stored
  std::size_t stored_bytes_ = 0;    ///< its size
  time_ms stored_until_ = 0;
  std::map<chain_key, std::uint64_t> marks_; ///< archived up to here
  std::map<identity, share> shares_;         ///< of this hour, by publisher
  std::map<identity, asker> askers_;
  std::map<chain_key, std::uint64_t> lost_ends_; ///< the last lost event of chains that have no later one in the store
  std::optional<time_ms> loss_due_;              ///< when to make a change of `lost_ends_` durable
};

} // namespace hanse
