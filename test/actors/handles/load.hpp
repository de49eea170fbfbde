// A crew of actors under load: a hub, and two workers that register with it. Each has a node of its own.
#pragma once

#include "kit/seeds.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/node_core.hpp"
#include "hanse/test/world.hpp"

#include <caf/event_based_actor.hpp>
#include <doctest/doctest.h>

using hand_actor =
    caf::typed_actor<caf::result<void>(caf::put_atom, std::string, std::int32_t, std::string),
                     caf::result<std::int32_t, std::string>(caf::get_atom, std::int32_t, std::int32_t),
                     caf::result<void>(caf::idle_atom, std::int32_t), caf::result<void>(caf::join_atom, std::string),
                     caf::result<caf::actor>(caf::resolve_atom, std::string),
                     caf::result<void>(caf::ping_atom, std::int32_t), caf::result<caf::actor>(caf::spawn_atom),
                     caf::result<void>(caf::close_atom, std::int32_t)>;
HANSE_PROTOCOL(hand_actor, "hand/1.0")

namespace handles_test {

using namespace hanse;

inline const bool are_types_registered = (hanse::init_global_meta_objects(), true);

/// What an actor has seen, by the name of the actor from which it came. CAF promises no order between those.
using books = std::map<std::string, std::vector<std::string>>;

class hand : public caf::event_based_actor {
public:
  hand(caf::actor_config& config, std::string name, std::shared_ptr<books> seen)
      : caf::event_based_actor(config), name_(std::move(name)), seen_(std::move(seen)) {}

  void put(const caf::actor& to, std::int32_t size) {
    compat::send(this, to, caf::put_atom_v, name_, sent_++, text_of(size));
  }

  void ask(const std::string& whom, std::int32_t size) {
    compat::request(this, known[whom], caf::infinite, caf::get_atom_v, sent_++, size)
        .then([this, whom](std::int32_t n, const std::string& text) { note(whom, n, text); },
              [this, whom](const caf::error& why) { note(whom, "error " + to_string(why)); });
  }

  /// Monitors the actor. Its `down` removes it again, whichever handle has its name by then.
  void meet(const std::string& whom, const caf::actor& handle) {
    known[whom] = handle;
    names_[handle.address()] = whom;
    monitor(handle);
  }

  std::map<std::string, caf::actor> known;
  std::function<void()> after_down;

protected:
  caf::behavior make_behavior() override {
    set_down_handler([this](const caf::down_msg& down) {
      const auto& whom = names_.at(down.source);
      note(whom == "child" ? "hub" : whom, "down " + to_string(down.reason)); // a child sends in its parent's name
      known.erase(whom);
      if (after_down) after_down();
    });
    return {[this](caf::put_atom, const std::string& from, std::int32_t n, const std::string& text) {
              note(from, n, text);
            },
            [](caf::get_atom, std::int32_t n, std::int32_t size) -> caf::result<std::int32_t, std::string> {
              return {n, text_of(size)};
            },
            [this](caf::idle_atom, std::int32_t ms) { work_for(std::chrono::milliseconds{ms}); },
            [this](caf::join_atom, const std::string& whom) {
              if (known[whom] != sender()) meet(whom, sender());
            },
            [this](caf::resolve_atom, const std::string& whom) { return known[whom]; },
            [this](caf::ping_atom, std::int32_t left) {
              note("chat", std::to_string(left));
              if (left > 0) compat::send(this, sender(), caf::ping_atom_v, left - 1);
            },
            [this](caf::spawn_atom) { return caf::actor{spawn<hand>(name_, seen_)}; },
            [this](caf::close_atom, std::int32_t size) {
              put(sender(), size);
              quit();
            }};
  }

private:
  static std::string text_of(std::int32_t size) { return std::string(static_cast<std::size_t>(size), 'x'); }
  caf::actor sender() { return caf::actor_cast<caf::actor>(current_sender()); }
  void note(const std::string& from, std::string what) { (*seen_)[name_ + " from " + from].push_back(std::move(what)); }
  void note(const std::string& from, std::int32_t n, const std::string& text) {
    note(from, std::to_string(n) + ':' + std::to_string(text.size()));
  }

  /// A handler takes no virtual time. But an actor that awaits an answer leaves its mailbox alone, as a long one does.
  void work_for(std::chrono::milliseconds time) {
    const auto clock = spawn([time](caf::event_based_actor* self) -> caf::behavior {
      return {[self, time](caf::ok_atom) {
        auto promise = self->make_response_promise<void>();
        self->run_delayed(time, [alive = caf::actor{self}, promise]() mutable { promise.deliver(); });
        return promise;
      }};
    });
    compat::request(this, clock, caf::infinite, caf::ok_atom_v).await([] {});
  }

  const std::string name_;
  const std::shared_ptr<books> seen_;
  std::map<caf::actor_addr, std::string> names_;
  std::int32_t sent_ = 0;
};

struct crew {
  struct setup {
    bool is_remote = true; ///< false: the workers get the hub's own handle
    std::function<void(const std::string& name, node_options&, node_tuning&)> adjust = {};
  };

  crew(std::uint64_t seed, setup how) : w{seed}, how(std::move(how)) {
    for (const auto* name : {"hub", "a", "b"}) {
      node_options options;
      node_tuning tuning{.replaces_middleman = true};
      if (this->how.adjust) this->how.adjust(name, options, tuning);
      options.tuning = std::make_shared<node_tuning>(std::move(tuning));
      w.start(name, {}, options);
      w.work_for(name);
      hands[name] = w.actors().spawn<hand>(name, seen);
    }
    const auto hub = w["hub"].host(caf::actor_cast<hand_actor>(hands["hub"]));
    REQUIRE(hub);
    address = *w["hub"].address_of(hub->id);
    for (const auto* name : {"a", "b"}) in(name, [this, name](hand& self) { enlist(self, name); });
    w.run_for(3000);
  }
  ~crew() {
    for (const auto& [name, actor] : hands) caf::anon_send_exit(actor, caf::exit_reason::kill);
    w.run_for(100);
  }
  crew(const crew&) = delete;
  crew& operator=(const crew&) = delete;

  void in(const std::string& name, const std::function<void(hand&)>& work) {
    w.work_for(name);
    internal::run_in(caf::actor_cast<caf::strong_actor_ptr>(hands[name]), [&self = at(name), work] { work(self); });
  }

  hand& at(const std::string& name) { return *caf::actor_cast<hand*>(hands[name]); }

  void enlist(hand& self, const std::string& name) {
    self.meet("hub", how.is_remote ? caf::actor_cast<caf::actor>(*w[name].connect<hand_actor>(address)) : hands["hub"]);
    compat::send(&self, self.known["hub"], caf::join_atom_v, name);
  }

  /// Lets a worker ask the hub for a handle, and keep it under this name.
  template <class... Ts>
  void fetch(const std::string& worker, const std::string& as, Ts... question) {
    in(worker, [=](hand& self) {
      compat::request(&self, self.known["hub"], caf::infinite, question...).then([&self, as](const caf::actor& got) {
        self.meet(as, got);
      });
    });
    w.run_for(1000);
  }

  /// Lets no connection to the hub carry anything for so long.
  void cut_hub_off(time_ms duration) {
    w.cut_off("hub");
    w.run_for(duration);
    w.heal();
  }

  bool saw(const std::string& book, const std::string& text) {
    return std::ranges::any_of((*seen)[book], [&text](const auto& line) { return line.find(text) != line.npos; });
  }

  std::shared_ptr<books> seen = std::make_shared<books>();
  test::world w;
  const setup how;
  std::map<std::string, caf::actor> hands;
  std::string address;
};

inline void share_secret(const std::string&, node_options&, node_tuning& tuning) {
  tuning.own_peers = {"secret:known to the whole crew"};
}

} // namespace handles_test
