#include "generated/access_control/engine.hpp"

#include <hanse/actors/base/node_core.hpp>
#include <hanse/hanse.hpp>

namespace outsiders {

using open_actor =
    small_actor::extend<caf::result<void>(reply_atom, mark), caf::result<void>(bounce_atom, mark),
                        caf::result<mark>(forward_atom, mark), caf::result<void>(fail_atom, mark),
                        caf::result<small_actor>(give_atom, mark), caf::result<small_actor>(spawn_atom, mark),
                        caf::result<small_actor>(lend_atom, mark), caf::result<void>(tell_atom, mark, small_actor),
                        caf::result<void>(ask_atom, mark, small_actor), caf::result<void>(hand_atom, mark, small_actor),
                        caf::result<void>(pass_atom, mark, small_actor),
                        caf::result<void>(fetch_atom, mark, giver_actor)>;
using ruled_actor = open_actor::extend<caf::result<void>(quit_atom, mark, farewell)>;

} // namespace outsiders

HANSE_PROTOCOL(outsiders::open_actor, "open/1.0")
HANSE_PROTOCOL(outsiders::ruled_actor, "ruled/1.0")

namespace outsiders {
namespace {

namespace compat = hanse::compat;

template <class Self, class Handle, class... Ts>
auto delegate_to(Self* self, const Handle& to, Ts... xs) {
  if constexpr (requires { self->mail(xs...).delegate(to); })
    return self->mail(xs...).delegate(to);
  else
    return self->delegate(to, xs...);
}

caf::result<mark> echo_if(bool answers, mark m) {
  if (answers) return m;
  return caf::delegated<mark>{};
}

struct child {
  child(small_actor::pointer, engine_setting of_parent) : parent(std::move(of_parent)) {}

  small_actor::behavior_type make_behavior() {
    return {[this](mark m) { return echo_if(parent.runs("child.uint64_t", m), m); },
            [this](note_atom, mark m) { parent.runs("child.note", m); }};
  }

  engine_setting parent;
};

template <class Context>
class engine {
public:
  engine(ruled_actor::pointer self, Context context, engine_setting setting)
      : self_(self), context_(std::move(context)), setting_(std::move(setting)) {}

  ruled_actor::behavior_type make_behavior() {
    if (setting_.plan.subscribes) subscribe();
    return {
        [this](mark m) { return echo_if(runs("uint64_t", m), m); },
        [this](note_atom, mark m) { runs("note", m); },
        [this](reply_atom, mark m) {
          if (runs("reply", m) && sender()) compat::send(self_, sender(), note_atom_v, m);
        },
        [this](bounce_atom, mark m) {
          if (runs("bounce", m) && sender()) compat::send(self_, sender(), bounce_atom_v, m);
        },
        [this](forward_atom, mark m) {
          runs("forward", m);
          return delegate_to(self_, peer(), m);
        },
        [this](fail_atom, mark m) -> caf::result<void> {
          runs("fail", m);
          return caf::make_error(caf::sec::runtime_error, "it fails");
        },
        [this](give_atom, mark m) {
          runs("give", m);
          return context_.template remote<small_actor>(setting_.peer, {.reliable = false});
        },
        [this](spawn_atom, mark m) {
          runs("spawn", m);
          return own_child();
        },
        [this](lend_atom, mark m) {
          runs("lend", m);
          return caf::actor_cast<small_actor>(
              self_->system().template spawn<small_actor::stateful_impl<child>>(setting_));
        },
        [this](tell_atom, mark m, const small_actor& to) {
          if (runs("tell", m) && to) compat::send(self_, to, note_atom_v, m);
        },
        [this](ask_atom, mark m, const small_actor& to) {
          if (runs("ask", m) && to) compat::request(self_, to, caf::infinite, m).then([](mark) {}, ignore);
        },
        [this](hand_atom, mark m, const small_actor& to) -> caf::result<void> {
          if (runs("hand", m) && to) return delegate_to(self_, to, note_atom_v, m);
          return caf::unit;
        },
        [this](pass_atom, mark m, const small_actor& to) {
          if (runs("pass", m)) compat::send(self_, peer(), tell_atom_v, m, to);
        },
        [this](fetch_atom, mark m, const giver_actor& from) {
          const auto use = [this, m](const small_actor& to) {
            if (to) compat::send(self_, to, note_atom_v, m);
          };
          if (runs("fetch", m) && from) compat::request(self_, from, caf::infinite, give_atom_v, m).then(use, ignore);
        },
        [this](quit_atom, mark m, const farewell& last) {
          runs("quit", m);
          self_->quit(caf::make_error(caf::sec::runtime_error, last.text));
        },
    };
  }

private:
  static constexpr auto ignore = [](const caf::error&) {};

  bool runs(const char* handler, mark m) { return setting_.runs(handler, m); }
  open_actor sender() { return caf::actor_cast<open_actor>(self_->current_sender()); }
  open_actor peer() { return context_.template remote<open_actor>(setting_.peer, {.reliable = false}); }

  small_actor own_child() {
    if (child_) return child_;
    const auto made = context_.template spawn_engine<small_actor, child>(
        {.name = setting_.child_name, .key = setting_.child_key}, setting_);
    if (made) child_ = made->handle;
    return child_;
  }

  void subscribe() {
    context_.domain(self_, "lab").then([this](const hanse::async_domain& lab) {
      lab.topic<open_actor>("news").subscribe(caf::actor_cast<open_actor>(self_)).then([](const auto&) {});
    });
  }

  ruled_actor::pointer self_;
  Context context_;
  engine_setting setting_;
  small_actor child_;
};

template <class Interface>
hanse::expected<hanse::identity> id_of(const hanse::expected<hanse::hosted<Interface>>& made) {
  if (!made) return made.error();
  return made->id;
}

} // namespace

hanse::expected<hanse::identity> spawn(hanse::node& n, hanse::engine_options options, const engine_setting& setting) {
  using plain = engine<hanse::engine_context>;
  for (const auto* name : {"open", "small", "giver"}) options.protocols.push_back({name, 1, 0});
  if (setting.plan.is_durable)
    return id_of(n.spawn_engine<ruled_actor, engine<hanse::durable_context>>(std::move(options), setting));
  if (setting.plan.has_rules) return id_of(n.spawn_engine<ruled_actor, plain>(std::move(options), setting));
  const auto actor = hanse::internal::spawn_state<ruled_actor, plain>(n.core(), options, setting);
  n.core()->own(actor);
  return id_of(n.host(caf::actor_cast<open_actor>(actor), std::move(options))); // without `quit`
}

std::span<const hanse::handler_types> all_handlers() {
  return hanse::handlers_of<ruled_actor>();
}

} // namespace outsiders
