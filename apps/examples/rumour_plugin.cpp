// Rumour spreading by push, as two engines on each node. In each round, a node that knows the rumour asks its peer
// sampler for a node, and tells that node. rumour.json measures how many rounds it takes until all nodes know.
#include <hanse/actors/plugin.hpp>

namespace rumour {

/// Names another node, each with the same probability. A gossip protocol such as Cyclon could take its place.
struct sampler {
  static constexpr auto protocol = "sampler/1.0";

  hanse::expected<std::string> sample() const {
    const auto& names = context.peer_names();
    if (names.size() < 2) return hanse::error{hanse::errc::bad_config, "a sampler needs two or more \"peers\""};
    const auto& drawn = names[context.random().below(names.size() - 1)];
    return drawn == context.node_name() ? names.back() : drawn;
  }
  HANSE_METHODS(sample)

  hanse::engine_context context;
};

class spreader {
public:
  static constexpr auto protocol = "rumour/1.0";

  /// The rounds are synchronous as long as a message takes less time than this.
  static constexpr std::int64_t round_ms = 200;

  explicit spreader(hanse::engine_context context) : context_(std::move(context)) {}

  bool start() {
    push(now_ms());
    return true;
  }

  /// The rumour is the time at which its first round began.
  void push(std::int64_t started_ms) {
    if (std::exchange(is_informed_, true)) return;
    context_.event("informed", {{"round", (now_ms() - started_ms) / round_ms}});
    context_.start(spread(started_ms));
  }

  HANSE_METHODS(start, push)

private:
  std::int64_t now_ms() const { return static_cast<std::int64_t>(context_.now_ms()); }

  hanse::task<hanse::expected<hanse::unit>> spread(std::int64_t started_ms) const {
    while (true) {
      co_await hanse::sleep_for(std::chrono::milliseconds{round_ms - (now_ms() - started_ms) % round_ms});
      HANSE_CO_TRY(const auto peers, context_.local<sampler>("sampler"));
      HANSE_CO_TRY(const auto node, co_await peers.sample());
      HANSE_CO_TRY(const auto peer, context_.peer<spreader>(node));
      peer.push(started_ms).send();
    }
  }

  hanse::engine_context context_;
  bool is_informed_ = false;
};

} // namespace rumour

HANSE_ENGINES(rumour::sampler, rumour::spreader)
