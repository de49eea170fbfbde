// The keys of engines that have just ended by themselves. Their last messages may still wait for an id, a route or a
// link, and must be signed when they leave.
#pragma once

#include "hanse/transport/router/router.hpp"

#include <algorithm>
#include <deque>

namespace hanse::internal {

class departed_engines {
public:
  void add(const key_pair& key, bytes last_advert, time_ms now) {
    if (engines_.size() == departed_engines_max) engines_.pop_front();
    engines_.push_back({key, std::move(last_advert), now + last_words_ms});
  }
  void remove(const identity& engine) {
    std::erase_if(engines_, [&engine](const departed& e) { return e.key.identity() == engine; });
  }

  const key_pair* key_of(const identity& engine) const {
    const auto found = std::ranges::find(engines_, engine, [](const departed& e) { return e.key.identity(); });
    return found == engines_.end() ? nullptr : &found->key;
  }
  /// A new peer accepts their messages only if it has these.
  std::vector<bytes> last_adverts() const {
    std::vector<bytes> wires;
    for (const auto& e : engines_) wires.push_back(e.last_advert);
    return wires;
  }

  std::optional<time_ms> next_timer() const {
    return engines_.empty() ? std::nullopt : std::optional{engines_.front().until_ms};
  }
  void tick(time_ms now) {
    while (!engines_.empty() && engines_.front().until_ms <= now) engines_.pop_front();
  }

private:
  struct departed {
    key_pair key;
    bytes last_advert;
    time_ms until_ms = 0;
  };
  std::deque<departed> engines_; ///< in order of until_ms
};

} // namespace hanse::internal
