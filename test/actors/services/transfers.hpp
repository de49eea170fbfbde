// Each kind of transfer between two simulated nodes, compared with a plain stream on the same path. The tests of slow
// links and bench/paths.cpp use it.
#pragma once

#include "hanse/actors/hanse.hpp"
#include "hanse/actors/node_parts.hpp"
#include "hanse/lab/world/wiring.hpp"
#include "hanse/lab/world/world.hpp"

namespace transfers {

using sink_actor = caf::typed_actor<caf::result<void>(std::string), caf::result<std::string>(std::uint64_t)>;
using pump_actor = caf::typed_actor<caf::result<void>(std::uint64_t, std::uint64_t)>; ///< size, count

} // namespace transfers

HANSE_PROTOCOL(transfers::sink_actor, "sink/1.0")
HANSE_PROTOCOL(transfers::pump_actor, "pump/1.0")

namespace transfers {

using hanse::time_ms;

/// Counts the bytes that it gets, and answers a number with a text of that size.
template <class Context>
struct sink {
  sink(sink_actor::pointer, const Context&, std::uint64_t* taken) : taken(taken) {}
  sink_actor::behavior_type make_behavior() {
    return {[this](const std::string& text) { *taken += text.size(); },
            [](std::uint64_t size) { return std::string(size, 'x'); }};
  }
  std::uint64_t* taken;
};

template <class Context>
struct pump {
  pump(pump_actor::pointer self, Context context, const hanse::identity& to, bool reliable)
      : self(self), context(std::move(context)), to(to), reliable(reliable) {}
  pump_actor::behavior_type make_behavior() {
    return {[this](std::uint64_t size, std::uint64_t count) {
      const auto handle = context.template remote<sink_actor>(to, {.reliable = reliable});
      for (std::uint64_t i = 0; i < count; ++i) hanse::compat::send(self, handle, std::string(size, 'x'));
    }};
  }
  pump_actor::pointer self;
  Context context;
  hanse::identity to;
  bool reliable;
};

inline hanse::sim_path path_of(std::uint64_t kbit_per_s, time_ms round_trip_ms, std::uint32_t loss_permille = 0) {
  return {.latency_min = round_trip_ms / 2,
          .latency_max = round_trip_ms / 2,
          .loss_permille = loss_permille,
          .bytes_per_second = kbit_per_s * 125};
}

enum class kind : std::uint8_t { tells, reliable, durable, call, answer, put, get };

struct figures {
  bool has_arrived = false;
  /// The rate in the second half, relative to that of a plain stream. A simulated stream has no slow start, so the
  /// first half would compare a growing window with one that TCP does not have either.
  double speed = 0;
  double wire = 0; ///< bytes in both directions, relative to the payload
};

/// Returns how long a plain stream needs for the second half of `size` bytes.
inline time_ms second_half_of_stream(const hanse::sim_path& path, std::uint64_t size) {
  hanse::sim_network net{1, path};
  net.listen("b");
  (void)net.send(net.connect("a", "b", 0), hanse::bytes(size), 0);
  time_ms half_ms = 0, now = 0;
  for (std::uint64_t arrived = 0; arrived < size && net.next_event_time() != UINT64_MAX;) {
    now = net.next_event_time();
    for (const auto& event : net.advance(now)) arrived += event.bytes.size();
    if (half_ms == 0 && arrived >= size / 2) half_ms = now;
  }
  return now - half_ms;
}

/// Moves `count` messages or one content of `size` bytes from the node "a" to the node "b".
class transfer {
public:
  transfer(kind what, const hanse::sim_path& path, std::uint64_t size, std::uint64_t count = 1)
      : what_(what), path_(path), size_(size), count_(count), world_(1, path) {
    world_.start("a");
    world_.start("b");
    if (what == kind::durable)
      spawn<hanse::durable_context>();
    else
      spawn<hanse::engine_context>();
    if (what == kind::put || what == kind::get) domain_ = world_.domain("lab", {"a", "b"});
    world_.run_for(10'000);
  }

  figures run() {
    const auto total = size_ * count_, wire_before = world_.wires().counts().bytes;
    const auto& received = world_["b"].services().counters.bytes_received.value;
    world_.always("time passes", [this, &received, half = received + total / 2] {
      if (half_ms_ == 0 && received >= half) half_ms_ = world_.now_ms();
      return true;
    });
    const bool has_arrived = move();
    const auto took_ms = std::max<time_ms>(world_.now_ms() - half_ms_, 1);
    return {has_arrived, static_cast<double>(second_half_of_stream(path_, total)) / static_cast<double>(took_ms),
            static_cast<double>(world_.wires().counts().bytes - wire_before) / static_cast<double>(total)};
  }

private:
  template <class Context>
  void spawn() {
    auto& sink_node = world_[what_ == kind::answer ? "a" : "b"];
    sink_ = world_.key("sink").identity();
    const auto taker = sink_node.spawn_engine<sink_actor, sink<Context>>({.key = world_.key("sink")}, &taken_);
    const auto giver =
        world_["a"].spawn_engine<pump_actor, pump<Context>>({.key = world_.key("pump")}, sink_, what_ != kind::tells);
    world_.expect(taker && giver, "the engines start");
  }

  bool move() {
    if (what_ == kind::put || what_ == kind::get) return move_content();
    if (what_ == kind::call)
      return world_.ask<void>(world_["a"].remote<sink_actor>(sink_), std::string(size_, 'x')) && taken_ == size_;
    if (what_ == kind::answer) {
      const auto text = world_.ask<std::string>(world_["b"].remote<sink_actor>(sink_), size_);
      return text && text->size() == size_;
    }
    (void)world_.call<void>(world_["a"].remote<pump_actor>(world_.key("pump").identity()), size_, count_);
    const auto stream_ms = 1000 * size_ * count_ / path_.bytes_per_second;
    return world_.run_until([this] { return taken_ == size_ * count_; }, 60'000 + 10 * stream_ms);
  }

  hanse::node_blocks& blocks_of(const std::string& node) { return *world_[node].parts().value().blocks; }

  bool move_content() {
    hanse::bytes content(size_);
    world_.random().fill(content);
    const auto kept = blocks_of("a").put({.domain = domain_, .replicas = what_ == kind::put ? 1U : 0U}, content);
    if (!kept) return false;
    if (what_ == kind::put) return kept->replicas.size() == 1 && kept->replicas[0].complete;
    const auto fetched = blocks_of("b").get(domain_, kept->content, size_);
    return fetched && *fetched == content;
  }

  const kind what_;
  const hanse::sim_path path_;
  const std::uint64_t size_, count_;
  std::uint64_t taken_ = 0;
  time_ms half_ms_ = 0;
  hanse::identity sink_, domain_;
  hanse::test::world world_;
};

} // namespace transfers
