// Protocols that work in cycles, for gossip.py. They are written once, and run both as engines (cycle_plugin.cpp) and
// on bare CAF actors (bare_gossip.cpp).
#pragma once

#include "hanse/crypto/random.hpp"

#include <algorithm>
#include <bit>
#include <memory>
#include <string>

namespace cycles {

inline constexpr std::uint64_t cycle_ms = 1000;

struct note {
  std::uint32_t origin = 0;
  bool is_answer = false;
  double value = 0;
  std::string data = {};
};

/// What a protocol needs of its node. The nodes have the numbers from 0 to `nodes() - 1`.
class host {
public:
  virtual ~host() = default;
  virtual std::uint32_t number() const = 0;
  virtual std::uint32_t nodes() const = 0;
  virtual hanse::random_source& random() = 0;
  virtual void send(std::uint32_t to, note message) = 0;
  virtual void report(const char* event, double value) = 0;

  std::uint32_t any_node() { return static_cast<std::uint32_t>(random().below(nodes())); }
};

class protocol {
public:
  virtual ~protocol() = default;
  virtual void act(host& at) = 0; ///< once in each cycle, at a random time
  virtual void receive(host& at, note message) = 0;
};

/// Two random nodes take the mean of their numbers, and both report it.
class averaging final : public protocol {
public:
  explicit averaging(host& at) : value_(static_cast<double>(at.random().below(1000))) {}

  void act(host& at) override { at.send(at.any_node(), {at.number(), false, sent_ = value_}); }

  void receive(host& at, note message) override {
    if (!message.is_answer) at.send(message.origin, {at.number(), true, value_});
    value_ += (message.value - (message.is_answer ? sent_ : value_)) / 2;
    at.report("averaged", value_);
  }

private:
  double value_, sent_ = 0;
};

/// Each node looks up a random node in a ring with the fingers of Chord. The target answers the origin.
class lookups final : public protocol {
public:
  void act(host& at) override { receive(at, {at.number(), false, static_cast<double>(at.any_node())}); }

  void receive(host& at, note message) override {
    if (message.is_answer) return at.report("found", message.value);
    const auto distance = (static_cast<std::uint32_t>(message.value) + at.nodes() - at.number()) % at.nodes();
    message.is_answer = distance == 0;
    const auto next = message.is_answer ? message.origin : (at.number() + std::bit_floor(distance)) % at.nodes();
    at.send(next, std::move(message));
  }
};

/// The first node floods a block of 256 bytes in each cycle. A node passes a new block on to its four neighbours.
class flooding final : public protocol {
public:
  explicit flooding(host& at)
      : neighbours_{(at.number() + 1) % at.nodes(), at.any_node(), at.any_node(), at.any_node()} {}

  void act(host& at) override {
    if (at.number() == 0) receive(at, {0, false, newest_ + 1, std::string(256, 'x')});
  }

  void receive(host& at, note message) override {
    if (message.value <= newest_) return;
    newest_ = message.value;
    for (const auto neighbour : neighbours_) at.send(neighbour, message);
  }

private:
  std::array<std::uint32_t, 4> neighbours_;
  double newest_ = 0;
};

/// Returns null for an unknown name.
inline std::unique_ptr<protocol> make_protocol(std::string_view name, host& at) {
  if (name == "averaging") return std::make_unique<averaging>(at);
  if (name == "lookups") return std::make_unique<lookups>();
  if (name == "flooding") return std::make_unique<flooding>(at);
  return nullptr;
}

} // namespace cycles
