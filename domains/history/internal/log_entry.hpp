// What the log of a topic consists of: runs of events, each under its publisher's signature, and gaps.
#pragma once

#include "hanse/domains/content/eris.hpp"
#include "hanse/protocols/topics/topic_event.hpp"

namespace hanse::internal {

/// The body of an event that has only a capability (event_content.hpp).
struct large_body {
  shared_bytes content; ///< empty: there is none
  eris_key secret = {}; ///< with which `content` encodes to that capability
};

/// Consecutive events of one parcel, or a gap in a chain.
struct log_entry {
  chain_range range;
  std::optional<gap_reason> gap = {};
  time_ms gap_ms = 0; ///< at or after the time at which a log has stored the last event of the gap

  std::shared_ptr<const event_parcel> parcel = {};
  std::vector<std::uint32_t> places = {}; ///< of the events in the parcel
  std::vector<topic_event> events = {};   ///< with their whole bodies
  std::vector<chain_mark> needs = {};     ///< the events of other chains that they depend on
  large_body large = {};                  ///< of the last event; no other one may be large

  std::size_t size() const noexcept { return parcel ? parcel->wire.size() + large.content.size() : 0; }
};
using entry_ptr = std::shared_ptr<const log_entry>;

/// The bytes of an entry with events, as they are stored and sent.
struct packed_entry {
  chain_range range;
  shared_bytes parcel = {};
  large_body large = {};
};

/// Decodes the events of `range`, and checks that they belong to the topic and follow each other. It verifies nothing.
/// Errors: those of read_parcel and decode_event, `bad_value`.
expected<entry_ptr> open_entry(const identity& topic, const chain_range& range,
                               std::shared_ptr<const event_parcel> parcel, large_body large);
expected<entry_ptr> open_entry(const identity& topic, packed_entry packed);

entry_ptr gap_entry(const chain_range& range, gap_reason reason, time_ms at_ms);

/// Errors: those of verify_parcel. The archives of Hanse 0.1 have batches with its signature, which counts here.
expected<unit> verify_signature(const log_entry& entry, event_verifier& verifier);

expected<eris_capability> capability_of(const large_body& large, eris_block_size block_size);

/// Checks that the large body, if there is one, is the one that its event names. Error: `bad_checksum`.
expected<unit> verify_large_body(const log_entry& entry);

} // namespace hanse::internal
