// The engines of the generated errands. Each keeps a vector clock and a log of what it has handled, and sends the legs
// that the plan has behind that one.
#pragma once

#include <hanse/hanse.hpp>
#include <hanse/test/world.hpp>

CAF_BEGIN_TYPE_ID_BLOCK(order_types, caf::first_custom_type_id)
CAF_ADD_ATOM(order_types, order, carry_atom)
CAF_ADD_ATOM(order_types, order, report_atom)
CAF_ADD_TYPE_ID(order_types, (std::vector<std::uint64_t>))
CAF_END_TYPE_ID_BLOCK(order_types)

namespace order {

using vector_clock = std::vector<std::uint64_t>;
using courier_actor = caf::typed_actor<caf::result<void>(carry_atom, std::uint64_t leg, vector_clock),
                                       caf::result<std::vector<std::uint64_t>>(report_atom)>;

} // namespace order

HANSE_PROTOCOL(order::courier_actor, "courier/1.0")

namespace order {

using hanse::time_ms;

enum class way : std::uint8_t {
  own_handle,
  request,
  node_handle,
  helper,     ///< a plain actor sends it through a handle of the node
  unreliable, ///< within a node, through the router
  direct,     ///< within a node, as CAF does
  order,      ///< from the story
};

inline bool is_reliable(way by) {
  return by <= way::helper;
}

inline std::string name_of(way by) {
  static constexpr std::array names{"own_handle", "request", "node_handle", "helper", "unreliable", "direct", "order"};
  return names.at(static_cast<std::size_t>(by));
}

inline void merge(vector_clock& into, const vector_clock& other) {
  for (std::size_t i = 0; i < into.size(); ++i) into[i] = std::max(into[i], other[i]);
}

struct arrival {
  std::uint64_t leg = 0;
  vector_clock clock;
};

struct plan {
  struct leg {
    std::size_t from = 0, to = 0;
    way by = way::own_handle;
    std::vector<std::uint64_t> next = {};
  };
  struct post {
    hanse::identity id;
    std::string node;
    bool is_durable = false;
    std::vector<arrival> log = {}; ///< of a plain engine, through all its incarnations
  };

  std::string describe(std::uint64_t number) const {
    const auto& l = legs[number];
    return "leg " + std::to_string(number) + " from " + std::to_string(l.from) + " at " + posts[l.from].node + " to " +
           std::to_string(l.to) + " at " + posts[l.to].node + " by " + name_of(l.by);
  }

  hanse::test::world& w;
  std::vector<post> posts = {};
  std::vector<leg> legs = {};
  std::uint64_t ticks = 0; ///< the clocks take their counts from here, so that no incarnation repeats one
};

/// Sends the legs that follow `done`.
inline void pass_on(courier_actor::pointer self, const hanse::engine_context& context, plan& p, std::uint64_t done,
                    vector_clock& clock) {
  p.w.note(p.describe(done) + " arrives");
  const auto& node = p.w[p.posts[p.legs[done].to].node];
  const hanse::remote_options reliably{.reliable = true};
  const auto& following = p.legs[done].next;
  for (const auto number : following) {
    const auto& leg = p.legs[number];
    const auto& to = p.posts[leg.to].id;
    clock[leg.from] = ++p.ticks;
    const auto send = [&](const courier_actor& handle) {
      hanse::compat::send(self, handle, carry_atom_v, number, clock);
    };
    if (leg.by == way::request) {
      hanse::compat::request(self, context.remote<courier_actor>(to, reliably), caf::infinite, carry_atom_v, number,
                             clock)
          .then([] {}, [](const caf::error&) {});
    } else if (leg.by == way::helper && number == following.back()) { // later legs would race with the helper
      self->spawn([handle = node.remote<courier_actor>(to, reliably), number, clock](caf::event_based_actor* helper) {
        hanse::compat::send(helper, handle, carry_atom_v, number, clock);
      });
    } else if (leg.by == way::node_handle || leg.by == way::helper) {
      send(node.remote<courier_actor>(to, reliably));
    } else if (leg.by == way::unreliable) {
      send(context.remote<courier_actor>(to, {.reliable = false, .reports_failures = true}));
    } else {
      send(context.remote<courier_actor>(to, {.reliable = leg.by != way::direct}));
    }
  }
}

class plain_courier {
public:
  plain_courier(courier_actor::pointer self, hanse::engine_context context, plan* p, std::size_t index)
      : self_(self), context_(std::move(context)), plan_(*p), index_(index) {}

  courier_actor::behavior_type make_behavior() {
    return {[this](carry_atom, std::uint64_t leg, const vector_clock& theirs) {
              plan_.posts[index_].log.push_back({leg, theirs});
              clock_.resize(theirs.size());
              merge(clock_, theirs);
              pass_on(self_, context_, plan_, leg, clock_);
            },
            [](report_atom) { return std::vector<std::uint64_t>{}; }};
  }

private:
  courier_actor::pointer self_;
  hanse::engine_context context_;
  plan& plan_;
  std::size_t index_;
  vector_clock clock_;
};

class durable_courier {
public:
  durable_courier(courier_actor::pointer self, hanse::durable_context context, plan* p, std::size_t)
      : self_(self), context_(std::move(context)), plan_(*p) {}

  courier_actor::behavior_type make_behavior() {
    return {[this](carry_atom, std::uint64_t leg, const vector_clock& theirs) {
              const auto store = context_.store();
              auto entries = log();
              entries.push_back(leg);
              entries.insert(entries.end(), theirs.begin(), theirs.end());
              auto clock = store.get("clock", theirs);
              merge(clock, theirs);
              pass_on(self_, context_, plan_, leg, clock);
              store.put("log", entries);
              store.put("clock", clock);
            },
            [this](report_atom) { return log(); }};
  }

private:
  std::vector<std::uint64_t> log() const { return context_.store().get("log", std::vector<std::uint64_t>{}); }

  courier_actor::pointer self_;
  hanse::durable_context context_;
  plan& plan_;
};

} // namespace order
