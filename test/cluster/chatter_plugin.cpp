// The engine types for fidelity.py. "chatter" talks to random peers in a way that its parameters choose, and reports
// all that it sees. "keeper" is durable.
#include <hanse/actors/durable.hpp>
#include <hanse/actors/plugin.hpp>

#include <caf/event_based_actor.hpp>

namespace chatter {

/// Both messages have the time when they were sent. The first is a request, and the second has its remaining hops.
using chatter_actor = caf::typed_actor<caf::result<std::int64_t>(std::int64_t, std::string),
                                       caf::result<void>(std::int64_t, std::int32_t), caf::result<void>(std::string)>;

} // namespace chatter

HANSE_PROTOCOL(chatter::chatter_actor, "chatter/1.0")

namespace chatter {

struct settings {
  std::int32_t period_ms = 0; ///< 0: it only obeys orders
  std::int32_t hops = 0;      ///< of a one-way message; 0: it sends requests
  bool reliable = false;
};

template <class Inspector>
bool inspect(Inspector& f, settings& x) {
  return f.object(x).fields(f.field("period_ms", x.period_ms).fallback(0), f.field("hops", x.hops).fallback(0),
                            f.field("reliable", x.reliable).fallback(false));
}

struct state {
  using parameters = settings;

  state(chatter_actor::pointer self, hanse::engine_context context, const settings& given)
      : self(self), context(std::move(context)), given(given) {}

  chatter_actor::behavior_type make_behavior() {
    context.event("started");
    if (given.period_ms > 0) talk_later();
    return {[this](std::int64_t sent_ms, const std::string& sender) {
              hear(sent_ms);
              if (hanse::caller(self).id == context.peers().at(sender)) context.event("recognised", {{"from", sender}});
              return sent_ms;
            },
            [this](std::int64_t sent_ms, std::int32_t hops) {
              hear(sent_ms);
              if (hops > 1) hanse::compat::send(self, any_peer(), now_ms(), hops - 1);
            },
            [this](const std::string& order) { obey(order); }};
  }

  std::int64_t now_ms() const { return static_cast<std::int64_t>(context.now_ms()); }
  void hear(std::int64_t sent_ms) const { context.event("heard", {{"took_ms", now_ms() - sent_ms}}); }

  chatter_actor any_peer() const {
    const auto& names = context.peer_names();
    const auto& drawn = names[context.random().below(names.size() - 1)];
    return *context.peer<chatter_actor>(drawn == context.node_name() ? names.back() : drawn,
                                        {.reliable = given.reliable});
  }

  void talk_later() {
    const auto pause_ms = 1 + context.random().below(2 * static_cast<std::uint64_t>(given.period_ms));
    self->run_delayed(std::chrono::milliseconds{pause_ms}, [this] {
      talk();
      talk_later();
    });
  }

  void talk() {
    context.event("sent");
    if (given.hops > 0) return hanse::compat::send(self, any_peer(), now_ms(), given.hops);
    hanse::compat::request(self, any_peer(), std::chrono::seconds{1}, now_ms(), context.node_name())
        .then([this](std::int64_t sent_ms) { context.event("answered", {{"took_ms", now_ms() - sent_ms}}); },
              [this](const caf::error&) { context.event("failed"); });
  }

  /// The helper is no engine, so the result of its one-way message comes back to a reference.
  void send_helper() {
    self->system().spawn([context = context, peer = any_peer(), sent_ms = now_ms()](caf::event_based_actor* helper) {
      hanse::compat::send(helper, peer, sent_ms, context.node_name());
      return caf::behavior{[context](std::int64_t) { context.event("helped"); }};
    });
  }

  void report_departure() {
    const auto peer = any_peer();
    hanse::compat::send(self, peer, now_ms(), std::int32_t{1});
    hanse::when_sent(self, peer, [this](const caf::error& why) { context.event(why ? "stayed" : "departed"); });
  }

  void obey(const std::string& order) {
    if (order == "throw") throw std::runtime_error{"as ordered"};
    if (order == "go") return context.event("going");
    if (order == "help") return send_helper();
    if (order == "depart") return report_departure();
    if (order == "quit") return self->quit();
    if (order == "discover") return static_cast<void>(context.discover(self, "chatter/1", [](const auto&) {}));
    const auto other = caf::actor_cast<caf::strong_actor_ptr>(*context.peer<chatter_actor>(order, {.reliable = false}));
    hanse::compat::on_termination(other, [context = context](const caf::error&) { context.event("down"); });
  }

  chatter_actor::pointer self;
  hanse::engine_context context;
  const settings given;
};

using keeper_actor = caf::typed_actor<caf::result<bool>(bool)>;

struct keeper {
  keeper(keeper_actor::pointer, const hanse::durable_context&) {}
  static keeper_actor::behavior_type make_behavior() {
    return {[](bool x) { return x; }};
  }
};

} // namespace chatter

HANSE_PROTOCOL(chatter::keeper_actor, "keeper/1.0")

HANSE_PLUGIN(hanse::no_type_ids, [](hanse::engine_registry& registry) -> hanse::expected<hanse::unit> {
  HANSE_CHECK((registry.add<chatter::keeper_actor, chatter::keeper>("keeper")));
  return registry.add<chatter::chatter_actor, chatter::state>("chatter");
})
