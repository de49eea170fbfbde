#include "hanse/protocols/topics/multicast_control.hpp"

#include "hanse/protocols/wire/internal/wire_fields.hpp"

// The messages travel on channel 1 of `hanse.topics`:
//
//   kind       body, and its meaning below it
//   0 digest   [0, 1, [[publisher, epoch, seq], …]]
//              at most 64 chains, without those of publishers that forked. A node that lists such a chain receives the
//                proof
//   1 want     [1, 1, [[publisher, epoch, first, last], …]]
//              1 to 16 ranges, 256 events in all
//   2 events   [2, 1, [parcel, …], [[publisher, epoch, first, last], …]]
//              the answer: events, and the ranges that the sender lacks
//   3 join     [3, 1, history]
//              requests how far each chain is, and up to 1024 of the latest events
//   4 welcome  [4, 1, settled, [[publisher, epoch, seq], …], [parcel, …]]
//              the answer, with at most 1024 chains. `settled` is false if the sender has not joined itself
//   5 fork     [5, 1, proof]

namespace hanse {

namespace {

using internal::field, internal::list_of;

constexpr auto mark_fields = [](auto& m, const auto& f) { f(m.chain.publisher, m.chain.epoch, m.seq); };
constexpr auto range_fields = [](auto& r, const auto& f) { f(r.chain.publisher, r.chain.epoch, r.first, r.last); };

constexpr auto multicast_fields = overloaded{
    [](is<multicast_digest> auto& m, const auto& f) { f(list_of(m.marks, digest_marks_max, mark_fields)); },
    [](is<multicast_want> auto& m, const auto& f) { f(list_of(m.ranges, want_ranges_max, range_fields)); },
    [](is<multicast_events> auto& m, const auto& f) {
      f(list_of(m.parcels, join_history_max, parcel_size_max), list_of(m.missing, want_events_max, range_fields));
    },
    [](is<multicast_join> auto& m, const auto& f) { f(field(m.history, join_history_max)); },
    [](is<multicast_welcome> auto& m, const auto& f) {
      f(m.settled, list_of(m.marks, join_marks_max, mark_fields),
        list_of(m.parcels, join_history_max, parcel_size_max));
    },
    [](is<multicast_fork_notice> auto& m, const auto& f) { f(field(m.proof, 2 * parcel_size_max)); },
};

errc check_marks(const std::vector<chain_mark>& marks) {
  return internal::ascends(marks, &chain_mark::chain) ? errc::none : errc::not_canonical;
}

errc check_ranges(const std::vector<chain_range>& ranges) {
  std::uint64_t events = 0;
  for (const auto& r : ranges) {
    if (r.first == 0 || r.last < r.first || r.last - r.first >= want_events_max) return errc::bad_value;
    events += r.last - r.first + 1;
  }
  if (events > want_events_max) return errc::too_long;
  return internal::ascends(ranges) ? errc::none : errc::not_canonical;
}

constexpr auto check_multicast = overloaded{
    [](const multicast_digest& m) { return check_marks(m.marks); },
    [](const multicast_want& m) { return m.ranges.empty() ? errc::bad_value : check_ranges(m.ranges); },
    [](const multicast_events& m) { return check_ranges(m.missing); },
    [](const multicast_welcome& m) { return check_marks(m.marks); },
    [](const auto&) { return errc::none; },
};

} // namespace

bytes encode(const multicast_control& body) {
  return internal::encode_message(body, {}, multicast_fields);
}

expected<multicast_control> decode_multicast_control(byte_view wire) {
  return internal::decode_message<multicast_control>(wire, {}, multicast_fields, check_multicast);
}

} // namespace hanse
