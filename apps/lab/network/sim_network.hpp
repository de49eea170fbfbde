// A simulated network: byte streams and datagrams between named hosts in virtual time.
// The same seed and calls give the same run.
#pragma once

#include "hanse/crypto/random.hpp"
#include "hanse/lab/network/agenda.hpp"
#include "hanse/lab/network/sides.hpp"

#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>

namespace hanse {

/// One end of a stream. Never reused. 0 means none.
using endpoint_id = std::uint64_t;

/// Returns the host name of node `index`.
inline std::string network_host(std::uint32_t index) {
  std::string out{"n"};
  return out += std::to_string(index);
}

/// How a path between two hosts behaves. Probabilities are in permille.
struct sim_path {
  time_ms latency_min = 1;
  time_ms latency_max = 10;         ///< each delivery takes a random time between the two
  std::uint32_t spike_permille = 0; ///< share of deliveries that take `spike_ms` longer
  time_ms spike_ms = 0;
  std::uint32_t loss_permille = 0;      ///< a stream repeats what is lost, as TCP does, until it is reset
  std::uint32_t duplicate_permille = 0; ///< datagrams only
  std::uint32_t split_permille = 0;     ///< share of stream chunks that arrive in two pieces
  std::uint64_t bytes_per_second = 0;   ///< of all that a host sends, and of all that it receives; 0: unlimited
  std::uint32_t min_fraction_us = 0;    ///< is added to `latency_min`
  std::uint32_t max_fraction_us = 0;    ///< is added to `latency_max`

  std::uint64_t least_us() const noexcept { return 1000 * latency_min + min_fraction_us; }
  std::uint64_t most_us() const noexcept { return 1000 * latency_max + max_fraction_us; }
  bool has_fraction() const noexcept { return min_fraction_us > 0 || max_fraction_us > 0; }

  void set_latency_us(std::uint64_t least, std::uint64_t most) noexcept {
    latency_min = least / 1000;
    latency_max = most / 1000;
    min_fraction_us = static_cast<std::uint32_t>(least % 1000);
    max_fraction_us = static_cast<std::uint32_t>(most % 1000);
  }

  friend bool operator==(const sim_path&, const sim_path&) = default;
};

/// On a path with a limited rate, a stream is full while this many bytes wait to be sent, as a node's socket is.
inline constexpr std::size_t sim_buffer_bytes = 64 * 1024;

/// How long a dial waits for a host that does not answer, as a node does.
inline constexpr time_ms sim_connect_timeout_ms = 10'000;

/// What happened at one end of a stream, or a datagram that arrived.
struct sim_event {
  enum class kind : std::uint8_t {
    connected, ///< the stream that `endpoint` dialled is open
    accepted,  ///< a stream to `host`; `endpoint` is the accepting end, `from` the dialling host
    data,      ///< `bytes` arrived at `endpoint`
    closed,    ///< the other end closed, or the stream was reset (`why`); the last event of `endpoint`
    datagram,  ///< `bytes` arrived at `host` from `from`
  };
  kind what{};
  time_ms at = 0;
  endpoint_id endpoint = 0;
  std::string host; ///< where it happened
  std::string from;
  hanse::bytes bytes;
  error why;
};

/// Streams are reliable and ordered, but one may overtake another. A blocked path (partition, clog) holds data back. If
/// it is blocked for `reset_after_ms`, its streams are reset at both ends. At a limited rate, bytes trickle in
/// segments, and the streams of a host take turns.
class sim_network {
public:
  explicit sim_network(std::uint64_t seed, sim_path everywhere = {}, time_ms reset_after_ms = 20'000);

  /// Changes the path from one host to another, in this direction only, for data sent from now on.
  void set_path(const std::string& from, const std::string& to, const sim_path& path);

  /// Changes all paths to a host for which `set_path` was not called. Without `path`, they are as before.
  void set_paths_to(const std::string& to, const std::optional<sim_path>& path);

  /// Takes all other paths from a function, which need not store one for each pair of hosts. `has_fractions` says
  /// whether any of their latencies has a fraction of a millisecond.
  using path_finder = std::function<std::optional<sim_path>(const std::string& from, const std::string& to)>;
  void find_paths_by(path_finder finder, bool has_fractions);

  /// Returns whether a latency has had a fraction of a millisecond. If not, all happens at whole milliseconds.
  bool has_fractions() const noexcept { return has_fractions_; }

  /// Returns the time of a round trip, drawn at random.
  time_ms draw_round_trip(const std::string& from, const std::string& to);

  void listen(const std::string& host);

  /// Puts a host behind a NAT, or takes it out. Datagrams and new streams to it are lost. Their dials fail after
  /// `sim_connect_timeout_ms`. The host's own streams work.
  void set_nat(const std::string& host, bool is_behind);

  /// Makes the NAT of a host forget the streams that the host has dialled. Nothing travels on them any more. The host
  /// gets a reset when it sends, and the other end is never told.
  void forget_mappings(const std::string& host);

  /// Opens a stream. The dialling end gets `connected`, or `closed` (`unreachable`) if nobody listens there.
  endpoint_id connect(const std::string& from, const std::string& to, time_ms now);

  /// These work like `connect` and `send`, but without latency, loss or bandwidth. A blocked path still holds them up,
  /// and no data overtakes earlier data.
  endpoint_id connect_at_once(const std::string& from, const std::string& to, time_ms now);
  expected<unit> send_at_once(endpoint_id endpoint, byte_view data, time_ms now);

  /// Errors: `link_closed` when this end is closed.
  expected<unit> send(endpoint_id endpoint, byte_view data, time_ms now);

  /// Lets so many of the next bytes of this end take no bandwidth. They still have their latency.
  void waive_bandwidth(endpoint_id endpoint, std::size_t size);
  bool has_limited_rate(endpoint_id endpoint);

  /// Returns whether the sender should wait. If so, `advance` calls `has_room` when it may go on. `send` takes more
  /// data in any case.
  bool is_full(endpoint_id endpoint, std::function<void()> has_room);

  /// Returns whether the other end's host has got all that this end has sent.
  bool has_all_arrived(endpoint_id endpoint);

  /// Closes this end, which gets no event. The other end gets `closed` after all data.
  void close(endpoint_id endpoint, time_ms now);

  /// Breaks the stream. Both ends get `closed` (`link_closed`), and data on its way is lost.
  void reset(endpoint_id endpoint, time_ms now);

  /// Stops listening and breaks all streams of `host`. The host itself gets no event, because it has crashed.
  /// Returns the ends that it has had since its last crash.
  std::vector<endpoint_id> crash(const std::string& host, time_ms now);

  void send_datagram(const std::string& from, const std::string& to, byte_view data, time_ms now);

  /// These are for a caller that carries messages itself, without streams. The first returns when data that is sent now
  /// would arrive, after the repetitions of lost packets. `advance` runs the actions of `at_us`.
  std::uint64_t draw_arrival_us(const std::string& from, const std::string& to, std::size_t size, time_ms now);
  time_ms blocked_for_ms(const std::string& from, const std::string& to) const; ///< 0 if the path is open
  void at_us(std::uint64_t when_us, std::function<void()> action) { agenda_.at(when_us, std::move(action)); }
  void drop_actions() { agenda_ = {}; }

  /// Blocks the paths from every host of `a` to every host of `b`, and back unless `one_way`.
  void partition(const std::set<std::string>& a, const std::set<std::string>& b, bool one_way, time_ms now);
  /// Blocks the paths between the sides of a partition until `until`, or with UINT64_MAX until `heal`.
  void block(sim::shared_paths paths, time_ms until, time_ms now);
  /// Blocks one direction of one path until `until`.
  void clog(const std::string& from, const std::string& to, time_ms until, time_ms now);
  /// Lifts all partitions and clogs.
  void heal(time_ms now);

  /// Returns the time of the next event, or UINT64_MAX if there is none.
  time_ms next_event_time() const noexcept;

  /// Returns everything that happened up to `now`, in order. Precondition: `now` never decreases.
  std::vector<sim_event> advance(time_ms now) { return advance_us(1000 * std::min(now, UINT64_MAX / 1000)); }

  /// The same two in microseconds. Calls within the millisecond of `now_us` then count as made at that time.
  std::uint64_t next_event_us() const noexcept;
  std::vector<sim_event> advance_us(std::uint64_t now_us);

  std::size_t open_streams() const noexcept;

private:
  using micros = std::uint64_t;
  enum class item_kind : std::uint8_t { syn, accepted, refused, data, fin, rst };
  struct item {
    item_kind what{};
    micros at = 0;
    hanse::bytes bytes;
  };
  using path_key = std::pair<std::string, std::string>; // from, to
  struct direction {                                    // from one end to the other
    path_key path;
    std::list<item> unsent, under_way;
    std::size_t unsent_bytes = 0, waived_bytes = 0;
    std::size_t first_sent = 0; // bytes of the first unsent item that have left
    micros free_at = 0;         // when the last segment has left
    bool will_go_on = false;    // the agenda has a call of `send_segments`
    std::function<void()> has_room;
    micros last_at = 0;                  // of the latest item: a stream keeps its order
    std::optional<micros> blocked_since; // when the first item was held up
  };
  struct stream {
    std::array<direction, 2> ways; // [0] from the dialling end, [1] from the accepting one
    std::array<bool, 2> open{true, false};
    bool is_forgotten = false; // by the NAT of the dialling end
    bool opens_at_once = false;
  };

  micros exact(time_ms now) const noexcept;
  sim_path path_of(const path_key& path) const;
  endpoint_id open(const std::string& from, const std::string& to, bool at_once, micros now);
  void put_at_once(endpoint_id sender, item_kind what, bytes data, micros now);
  void travel(endpoint_id sender, item what);
  void break_stream(endpoint_id endpoint, micros now);
  micros latency(const sim_path& path);
  micros draw_repeating_us(const sim_path& path);
  micros transmit(const path_key& path, std::size_t size, micros now);
  micros blocked_until(const path_key& path) const;
  bool blocked(const path_key& path, micros now) const { return blocked_until(path) > now; }
  stream* find(endpoint_id endpoint);
  void put(endpoint_id sender, item_kind what, bytes data, micros now);
  void send_segments(endpoint_id sender, micros now);
  void depart(endpoint_id sender, item_kind what, bytes data, micros now);
  void run_way(endpoint_id sender);
  void deliver(endpoint_id sender, item what);
  void end_at(endpoint_id endpoint, const error& why, micros now);
  void check_reset(endpoint_id sender);
  void release(micros now);

  seeded_random random_;
  sim_path everywhere_;
  micros reset_after_us_;
  std::map<path_key, sim_path> paths_;
  std::map<std::string, sim_path> paths_to_;
  path_finder finder_;
  bool has_fractions_ = false;
  micros present_ = 0;                                                     // of the last `advance`
  std::map<std::string, std::uint64_t> sent_until_us_, received_until_us_; // by host, if the bandwidth is limited
  std::map<path_key, micros> clogs_;                                       // with their ends
  std::vector<std::pair<sim::shared_paths, micros>> partitions_;           // the same; UINT64_MAX: with heal()
  std::set<std::string> listeners_, behind_nat_;
  std::vector<std::unique_ptr<stream>> streams_; // stream i has the ends 2i (dialling) and 2i + 1; null if it is over
  std::map<std::string, std::vector<endpoint_id>> ends_of_; // by host; a crash removes those that are over
  sim::agenda agenda_;
  micros now_ = 0;                 // time of the agenda entry that is running
  std::vector<sim_event> pending_; // returned by the next `advance`
};

} // namespace hanse
