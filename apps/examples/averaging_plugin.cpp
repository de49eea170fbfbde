// Gossip averaging, after Jelasity, Montresor and Babaoglu (2005). Each node begins with a random number. Once in each
// cycle, it asks a random peer for its number, and both take the mean of the two. averaging.json measures the variance.
#include <hanse/actors/plugin.hpp>

#include <stdexcept>

namespace averaging {

class averager {
public:
  static constexpr auto protocol = "averaging/1.0";
  static constexpr std::chrono::milliseconds cycle_length{1000};

  struct parameters {
    std::uint32_t cycles = 30;
    std::uint32_t report_every = 1; ///< cycles
    HANSE_OPTIONAL_FIELDS(cycles, report_every)
  };

  averager(hanse::engine_context context, parameters settings) : context_(std::move(context)), settings_(settings) {
    if (context_.peer_names().empty()) throw std::invalid_argument{"averaging needs \"peers\""};
    if (settings.report_every == 0) throw std::invalid_argument{"report_every must be at least 1"};
  }

  void start() { context_.start(run_cycles()); }
  double exchange(double theirs) { return std::exchange(value_, (value_ + theirs) / 2); }
  HANSE_METHODS(start, exchange)

private:
  /// All nodes begin a cycle at the same instant, and each has its exchange at a random time within the cycle.
  hanse::task<> run_cycles() {
    for (std::uint32_t cycle = 0;; ++cycle) {
      if (cycle % settings_.report_every == 0) context_.event("estimate", {{"cycle", cycle}, {"value", value_}});
      if (cycle == settings_.cycles) co_return context_.event("done");
      context_.start(exchange_after(std::chrono::milliseconds{context_.random().below(cycle_length.count() * 9 / 10)}));
      co_await hanse::sleep_for(cycle_length);
    }
  }

  hanse::task<> exchange_after(std::chrono::milliseconds delay) {
    co_await hanse::sleep_for(delay);
    const auto& names = context_.peer_names();
    const auto peer = context_.peer<averager>(names[context_.random().below(names.size())]);
    const auto sent = value_;
    const auto theirs = co_await peer->exchange(sent).within(cycle_length);
    if (!theirs) co_return context_.event("missed");
    // Another exchange may have changed the value meanwhile. Adding the difference keeps the sum of all values.
    value_ += (*theirs - sent) / 2;
  }

  hanse::engine_context context_;
  const parameters settings_;
  double value_ = static_cast<double>(context_.random().below(1'000'000)) / 1e6;
};

} // namespace averaging

HANSE_ENGINES(averaging::averager)
