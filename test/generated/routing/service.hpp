// A simulated service whose members have a capacity, and a caller that offers it load. It records the outcome of each
// call, and how many handlers have run for it. bench/recovery.cpp uses it, too.
#pragma once

#include <hanse/actors/hanse.hpp>
#include <hanse/test/world.hpp>

#include <caf/typed_response_promise.hpp>

#include <deque>

namespace routes {

/// Takes the number of a call.
using numbered_actor = caf::typed_actor<caf::result<void>(std::int32_t)>;

} // namespace routes

HANSE_PROTOCOL(routes::numbered_actor, "numbered/1.0")

namespace routes {

using hanse::time_ms;

struct call_record {
  time_ms sent_ms = 0;
  time_ms waits_ms = 0; ///< its handler also waits so long for something else, while its member goes on
  std::optional<time_ms> ended_ms = {};
  bool is_answered = false;
  std::size_t runs = 0;
};

class service {
public:
  /// Each member works on one call at a time, for `work_ms`. The caller's node is "caller".
  service(hanse::test::world& world, std::size_t count, time_ms work_ms) : w_(world), work_ms_(work_ms) {
    domain = w_.key("domain shop").identity();
    std::vector<hanse::composite_member> engines;
    for (std::size_t i = 0; i < count; ++i) {
      const auto name = members.emplace_back("m" + std::to_string(i));
      engines.push_back({w_.key(name).identity(), 1});
      w_.start(name, [this, name](hanse::node& n) {
        const hanse::engine_options options{.key = w_.key(name), .serves = {domain}};
        w_.expect(n.spawn_engine<numbered_actor, member>(options, this).has_value(), "a member starts");
      });
    }
    const auto any_one = hanse::make_composite(1, engines).value();
    group = identity_of(any_one);
    hanse::node_options options;
    options.groups[group] = any_one;
    w_.start("caller", {}, options);
    auto nodes = members;
    nodes.insert(nodes.begin(), "caller");
    w_.domain("shop", nodes);
    w_.run_for(10'000);
  }

  void call(const hanse::identity& to, const hanse::remote_options& options, time_ms timeout_ms, time_ms waits_ms = 0) {
    const auto number = static_cast<std::int32_t>(calls.size());
    auto* record = &calls.emplace_back(call_record{w_.now_ms(), waits_ms});
    const auto handle = w_["caller"].remote<numbered_actor>(to, options);
    const auto end = [this, record](bool is_answered) {
      record->ended_ms = w_.now_ms();
      record->is_answered = is_answered;
    };
    w_.actors().spawn([=](caf::event_based_actor* self) {
      hanse::request_within(self, handle, std::chrono::milliseconds{timeout_ms}, number)
          .then([end] { end(true); }, [end](const caf::error&) { end(false); });
    });
  }

  /// Runs `make_call` at a steady rate, which is `percent` of the members' capacity.
  void offer(std::uint64_t percent, time_ms duration_ms, const std::function<void()>& make_call) {
    const auto began_ms = w_.now_ms();
    for (std::uint64_t made = 1; w_.now_ms() < began_ms + duration_ms; ++made) {
      make_call();
      const auto next_ms = began_ms + made * work_ms_ * 100 / (percent * members.size());
      w_.run_for(next_ms - std::min(next_ms, w_.now_ms()));
    }
  }

  /// No member begins any work for a while, as when a shared database stalls. Returns when that ends.
  time_ms pause_all(time_ms duration_ms) { return paused_until_ = w_.now_ms() + duration_ms; }

  void await_outcomes() {
    const auto has_ended = [](const call_record& c) { return c.ended_ms.has_value(); };
    w_.expect(w_.run_until([&] { return std::ranges::all_of(calls, has_ended); }, 120'000), "each call ends");
  }

  std::vector<std::string> members;
  hanse::identity domain, group;
  std::deque<call_record> calls; ///< by their numbers

private:
  struct member {
    member(numbered_actor::pointer self, service* owner) : self(self), owner(owner) {}

    numbered_actor::behavior_type make_behavior() {
      return {[this](std::int32_t number) -> caf::result<void> {
        auto& record = owner->calls.at(static_cast<std::size_t>(number));
        ++record.runs;
        const auto now = owner->w_.now_ms();
        busy_until = std::max({busy_until, now, owner->paused_until_}) + owner->work_ms_;
        // A caller could not tell a member with two slow calls in a row from one that hangs.
        const bool follows_slow = has_waited && now < waited_until;
        has_waited = record.waits_ms > 0 && !follows_slow;
        const auto done_ms = busy_until + (has_waited ? record.waits_ms : 0);
        waited_until = done_ms;
        auto promise = self->make_response_promise<void>();
        self->run_delayed(std::chrono::milliseconds{done_ms - now}, [promise]() mutable { promise.deliver(); });
        return promise;
      }};
    }

    numbered_actor::pointer self;
    service* owner;
    time_ms busy_until = 0, waited_until = 0;
    bool has_waited = false;
  };

  hanse::test::world& w_;
  const time_ms work_ms_;
  time_ms paused_until_ = 0;
};

} // namespace routes
