// What the protocols of the suite share: numbered peers, timers, and the switch for planted bugs.
//
// The protocols are models for the simulator. They never prune what they keep, and their messages may be lost.
#pragma once

#include <hanse/actors/durable.hpp>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

/// Defines `inspect` for up to six fields. Write it inside of their struct.
#define SUITE_FIELDS(type, ...)                                                                                        \
  template <class Inspector>                                                                                           \
  friend bool inspect(Inspector& f, type& x) {                                                                         \
    return f.object(x).fields(SUITE_FIELD_1(__VA_ARGS__));                                                             \
  }
#define SUITE_FIELD_1(name, ...) f.field(#name, x.name) __VA_OPT__(, SUITE_FIELD_2(__VA_ARGS__))
#define SUITE_FIELD_2(name, ...) f.field(#name, x.name) __VA_OPT__(, SUITE_FIELD_3(__VA_ARGS__))
#define SUITE_FIELD_3(name, ...) f.field(#name, x.name) __VA_OPT__(, SUITE_FIELD_4(__VA_ARGS__))
#define SUITE_FIELD_4(name, ...) f.field(#name, x.name) __VA_OPT__(, SUITE_FIELD_5(__VA_ARGS__))
#define SUITE_FIELD_5(name, ...) f.field(#name, x.name) __VA_OPT__(, SUITE_FIELD_6(__VA_ARGS__))
#define SUITE_FIELD_6(name) f.field(#name, x.name)

namespace suite {

/// The place of a replica among the engine's peers, in the order of their names.
using replica_id = std::uint32_t;

using bug_names = std::set<std::string, std::less<>>;

/// Joins consecutive blocks of type ids, because a plug-in has one.
template <class First, class Last>
struct type_ids {
  static constexpr caf::type_id_t begin = First::begin, end = Last::end;
};

/// Returns the highest number that `count` of the numbers have reached.
inline std::uint64_t reached_by(std::size_t count, std::vector<std::uint64_t> numbers) {
  std::sort(numbers.rbegin(), numbers.rend());
  return numbers.at(count - 1);
}

/// The base of an engine's state. `Protocol` has a function `on(replica_id from, message…)` for each kind of message.
template <class Protocol, class Actor>
class replica_base {
public:
  struct parameters {
    std::string bug; ///< the name of a planted bug, or "none"
    SUITE_FIELDS(parameters, bug)
  };

protected:
  using timer = std::uint64_t; ///< counts its starts, so that only the last one fires

  replica_base(typename Actor::pointer self, hanse::durable_context context, const parameters& p, bug_names bugs)
      : self_(self), context_(std::move(context)), bugs_(std::move(bugs)), bug_(p.bug) {
    if (bug_ != "none") require_known(bug_);
    for (const auto& [name, id] : context_.peers()) {
      ids_.push_back(id);
      handles_.push_back(id == context_.self() ? Actor{} : context_.remote<Actor>(id, {.reliable = false}));
    }
    me_ = id_of(context_.self());
    if (me_ == size()) throw std::invalid_argument{"the engine must be one of its own peers"};
  }

  /// Whether this bug is switched on.
  bool has(std::string_view bug) const {
    require_known(bug);
    return bug == bug_;
  }

  replica_id size() const { return static_cast<replica_id>(ids_.size()); }
  std::size_t majority() const { return size() / 2 + 1; }
  std::size_t faulty_max() const { return (size() - 1) / 3; }
  std::uint64_t random_below(std::uint64_t end) const { return context_.random().below(end); }

  /// Returns `size()` for a stranger.
  replica_id id_of(const hanse::identity& id) const {
    return static_cast<replica_id>(std::find(ids_.begin(), ids_.end(), id) - ids_.begin());
  }

  /// Returns a value that no other replica makes up, and very probably no twin of this one.
  std::string new_value() const { return std::to_string(me_) + "-" + std::to_string(random_below(1'000'000)); }

  /// Returns the handler for one kind of message. It ignores strangers.
  template <class... Ts>
  auto handler() {
    return [this](const Ts&... message) {
      if (const auto from = id_of(hanse::caller(self_).id); from < size()) protocol().on(from, message...);
    };
  }

  /// A replica handles a message to itself at once, in the same turn.
  template <class... Ts>
  void send(replica_id to, Ts... message) {
    if (to == me_) return protocol().on(me_, message...);
    hanse::compat::send(self_, handles_.at(to), std::move(message)...);
  }

  /// Sends a message to the others, and then handles it.
  template <class... Ts>
  void broadcast(Ts... message) {
    for (replica_id i = 1; i <= size(); ++i) send((me_ + i) % size(), message...);
  }

  void after(std::uint64_t delay_ms, std::function<void()> action) {
    self_->run_delayed(std::chrono::milliseconds{delay_ms}, std::move(action));
  }

  /// Calls `action` after the delay, unless the timer is started again before that.
  void restart(timer& t, std::uint64_t delay_ms, std::function<void()> action) {
    after(delay_ms, [&t, start = ++t, action = std::move(action)] {
      if (t == start) action();
    });
  }

  typename Actor::pointer self_;
  hanse::durable_context context_;
  hanse::engine_store store_ = context_.store();
  std::vector<hanse::identity> ids_;
  replica_id me_ = 0;

private:
  Protocol& protocol() { return static_cast<Protocol&>(*this); }

  void require_known(std::string_view bug) const {
    if (!bugs_.contains(bug)) throw std::invalid_argument{"this protocol has no bug called " + std::string{bug}};
  }

  std::vector<Actor> handles_;
  bug_names bugs_;
  std::string bug_;
};

} // namespace suite
