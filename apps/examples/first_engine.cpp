// The README's first engine: a class on one node, called from another node. Both nodes live in this process and talk
// over TLS on loopback, as two processes would.
#include <hanse/engine.hpp>

#include <iostream>

// [engine]
struct greeter {
  static constexpr auto protocol = "greeter/1.0";
  std::string greet(const std::string& who) { return "hello, " + who; }
  HANSE_METHODS(greet)
};
// [engine]

// [use]
hanse::expected<std::string> say_hello(caf::actor_system& system) {
  HANSE_TRY(auto here, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  HANSE_TRY(auto there, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
  HANSE_CHECK(here->add(there->ticket()));
  HANSE_CHECK(there->add(here->ticket()));
  HANSE_TRY(auto engine, there->spawn_engine<greeter>({.name = "greeter"}));
  return here->remote<greeter>(engine.id).greet("world").get();
}
// [use]

// [main]
int main() {
  hanse::system_config<> config;
  caf::actor_system system{config};
  const auto greeting = say_hello(system);
  std::cout << (greeting ? *greeting : to_string(greeting.error())) << '\n';
  return greeting ? 0 : 1;
}
// [main]
