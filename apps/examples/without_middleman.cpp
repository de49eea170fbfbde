// A server that adds numbers, and its client, with Hanse in place of CAF's middleman. docs/guide/middleman.md explains
// it.
#include <hanse/actors/caf_module.hpp>

#include <caf/event_based_actor.hpp>
#include <caf/scoped_actor.hpp>

#include <iostream>

namespace {

struct config : caf::actor_system_config {
  config() {
    load<hanse::remoting>(); // CAF 0.18 reads the command line before CAF_MAIN loads its modules
    opt_group{custom_options_, "global"}.add(port, "port", "send the numbers of the input to the server at this port");
  }
  std::uint16_t port = 0;
};

caf::behavior add_up() {
  const auto sum = std::make_shared<std::int64_t>();
  return {[sum](caf::add_atom, std::int64_t x) { *sum += x; }, [sum](caf::get_atom) { return *sum; }};
}

caf::error serve(caf::actor_system& system) {
  const auto tally = system.spawn(add_up);
  // [server]
  const auto port = hanse::middleman(system).publish(tally, 0, "127.0.0.1");
  // [server]
  if (port) {
    std::cout << "port " << *port << std::endl;
    std::cin.get(); // serves until its input ends
  }
  caf::anon_send_exit(tally, caf::exit_reason::user_shutdown);
  return port ? caf::error{} : port.error();
}

caf::error send_numbers(caf::actor_system& system, std::uint16_t port) {
  // [client]
  const auto tally = hanse::middleman(system).remote_actor("127.0.0.1", port);
  // [client]
  if (!tally) return tally.error();
  const caf::scoped_actor self{system};
  self->monitor(*tally);
#if CAF_MAJOR_VERSION >= 1
  for (std::int64_t x = 0; std::cin >> x;) self->mail(caf::add_atom_v, x).send(*tally);
  self->mail(caf::get_atom_v).send(*tally);
#else
  for (std::int64_t x = 0; std::cin >> x;) self->send(*tally, caf::add_atom_v, x);
  self->send(*tally, caf::get_atom_v);
#endif
  caf::error failure;
  self->receive([](std::int64_t sum) { std::cout << "the sum is " << sum << std::endl; },
                [&failure](const caf::down_msg& down) {
                  failure = caf::make_error(caf::sec::request_receiver_down, to_string(down.reason));
                });
  return failure;
}

} // namespace

int caf_main(caf::actor_system& system, const config& given) {
  const auto failure = given.port == 0 ? serve(system) : send_numbers(system, given.port);
  if (failure) std::cerr << to_string(failure) << '\n';
  return failure ? 1 : 0;
}

CAF_MAIN()
