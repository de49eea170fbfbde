// A boss and its workers, written for CAF's middleman. It runs over hanse::remoting, or with FARM_OVER_MIDDLEMAN in the
// environment over the middleman. farm.py and differential.py start it.
#include "puppet.hpp"

#include <hanse/actors/caf_module.hpp>

#include <caf/actor_registry.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/scoped_actor.hpp>
#ifdef FARM_HAS_MIDDLEMAN
#include <caf/io/middleman.hpp>
#endif

#include <iostream>
#include <thread>

struct unreadable {
  template <class Inspector>
  friend bool inspect(Inspector&, unreadable&) {
    return !Inspector::is_loading;
  }
};

CAF_BEGIN_TYPE_ID_BLOCK(farm, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(farm, (unreadable))
CAF_END_TYPE_ID_BLOCK(farm)

namespace {

using namespace std::chrono_literals;
namespace compat = hanse::compat;
using farm::code_of;
using farm::say;
using cell_actor = caf::typed_actor<caf::result<std::int32_t>(caf::get_atom)>;

caf::behavior cell(std::int32_t value) {
  return {[value](caf::get_atom) { return value; }};
}

struct config : caf::actor_system_config {
  config() {
    add_actor_type("cell", cell);
    opt_group{custom_options_, "global"}
        .add(role, "role", "boss, worker, visitor, mumbler or puppet")
        .add(port, "port", "of the boss");
  }
  std::string role;
  std::uint16_t port = 0;
};

/// Returns the answer as text, or the code of the error.
template <class... Ts>
std::string ask(caf::scoped_actor& self, const caf::actor& receiver, Ts&&... xs) {
  std::string text;
  compat::request(self.ptr(), receiver, 60s, std::forward<Ts>(xs)...)
      .receive([&text](std::int32_t x) { text = std::to_string(x); },
               [&text](const caf::error& why) { text = to_string(why); });
  return text;
}

template <class Middleman>
caf::behavior boss(caf::event_based_actor* self, Middleman* middleman) {
  const auto staff = std::make_shared<std::set<caf::actor_addr>>();
  self->set_down_handler(
      [staff](const caf::down_msg& down) { say("left " + std::to_string(staff->erase(down.source))); });
  self->set_node_down_handler([](const caf::node_down_msg&) { say("node left"); });
  return {[self, staff](caf::join_atom, const caf::node_id& node) {
            const auto worker = self->current_sender();
            if (staff->insert(worker->address()).second) self->monitor(worker);
            self->monitor(node);
            say(node && node == worker->node() && node != self->node() ? "joined" : "joined with a wrong node");
          },
          [staff](caf::get_atom) { return static_cast<std::int32_t>(staff->size()); },
          [](caf::idle_atom, std::int32_t seconds) {
            std::this_thread::sleep_for(std::chrono::seconds{seconds});
            return seconds;
          },
          [self, middleman](caf::unpublish_atom) { return middleman->unpublish(caf::actor{self}) ? 1 : 0; }};
}

template <class Middleman>
void serve(caf::actor_system& system, Middleman& middleman) {
  const auto actor = system.spawn(boss<Middleman>, &middleman), named = system.spawn(cell, 23);
  system.registry().put("cell", named);
  const auto port = middleman.publish(actor, 0, "127.0.0.1");
  say(port ? "port " + std::to_string(*port) : to_string(port.error()));
  caf::scoped_actor self{system};
  for (std::string line; port && std::getline(std::cin, line);)
    say(line == "staff" ? "staff " + ask(self, actor, caf::get_atom_v)
                        : "worked " + ask(self, actor, caf::idle_atom_v, std::stoi(line)));
  for (const auto& own : {actor, named}) self->send_exit(own, caf::exit_reason::user_shutdown);
}

/// Registers again after each `down`, from within a handler.
template <class Middleman>
caf::behavior worker(caf::event_based_actor* self, Middleman* middleman, std::uint16_t port) {
  self->set_down_handler([self](const caf::down_msg&) {
    say("boss is down");
    compat::send(self, caf::actor{self}, caf::connect_atom_v);
  });
  compat::send(self, caf::actor{self}, caf::connect_atom_v);
  return {[=](caf::connect_atom) {
    const auto found = middleman->remote_actor("127.0.0.1", port);
    if (!found) {
      say(to_string(found.error()));
      return compat::delayed_send_to_self(self, 500ms, caf::connect_atom_v);
    }
    self->monitor(*found);
    compat::send(self, *found, caf::join_atom_v, self->system().node());
  }};
}

template <class Middleman>
void visit(caf::actor_system& system, Middleman& middleman, std::uint16_t port) {
  caf::scoped_actor self{system};
  const auto found = middleman.remote_actor("localhost", port);
  if (!found) return say(to_string(found.error()));
  const auto node = *middleman.connect("127.0.0.1", port);
  say(*found == *middleman.remote_actor("127.0.0.1", port) && found->node() == node ? "same actor" : "another actor");
  say("typed: " + code_of(middleman.template remote_actor<cell_actor>("127.0.0.1", port)));
  say("named: " + ask(self, caf::actor_cast<caf::actor>(middleman.remote_lookup("cell", node)), caf::get_atom_v));
  say(middleman.remote_lookup("nobody", node) ? "found" : "not found");
  say("unknown: " + code_of(middleman.template remote_spawn<caf::actor>(node, "nobody", {}, 10s)));
  const auto spawned = *middleman.template remote_spawn<caf::actor>(node, "cell", caf::make_message(7), 10s);
  say("spawned: " + ask(self, spawned, caf::get_atom_v));
  self->monitor(spawned);
  self->send_exit(spawned, caf::exit_reason::user_shutdown);
  self->receive([](const caf::down_msg& down) { say("down: " + to_string(down.reason)); });
  say("unpublished: " + ask(self, *found, caf::unpublish_atom_v));
  say("staff: " + ask(self, *found, caf::get_atom_v));
}

template <class Middleman>
void run(caf::actor_system& system, Middleman& middleman, const config& given) {
  if (given.role == "boss") return serve(system, middleman);
  if (given.role == "puppet") return farm::play_puppet(system, middleman);
  if (given.role == "visitor") return visit(system, middleman, given.port);
  if (given.role == "mumbler") {
    caf::scoped_actor self{system};
    return say(ask(self, *middleman.remote_actor("127.0.0.1", given.port), unreadable{}));
  }
  const auto actor = system.spawn(worker<Middleman>, &middleman, given.port);
  std::cin.get();
  caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
}

template <class Module>
int run_with(int argc, char** argv) {
  caf::core::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::farm>();
  Module::init_global_meta_objects();
  config given;
  given.load<Module>();
  if (const auto wrong = given.parse(argc, argv)) {
    say(to_string(wrong));
    return 1;
  }
  caf::actor_system system{given};
  if constexpr (std::is_same_v<Module, hanse::remoting>)
    run(system, hanse::middleman(system), given);
  else
    run(system, system.middleman(), given);
  return 0;
}

} // namespace

int main(int argc, char** argv) {
  if (!std::getenv("FARM_OVER_MIDDLEMAN")) return run_with<hanse::remoting>(argc, argv);
#ifdef FARM_HAS_MIDDLEMAN
  return run_with<caf::io::middleman>(argc, argv);
#else
  return 77;
#endif
}
