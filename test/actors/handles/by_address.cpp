// A server that adds numbers, and its client. Each starts its own node beside hanse::remoting, as programs of 0.7 do.
// processes.py starts them.
#include <hanse/actors/caf_module.hpp>
#include <hanse/actors/system_config.hpp>
#include <hanse/crypto/keys/key_file.hpp>

#include <caf/scoped_actor.hpp>

#include <iostream>

using tally =
    caf::typed_actor<caf::result<void>(caf::add_atom, std::int64_t), caf::result<std::int64_t>(caf::get_atom)>;
HANSE_PROTOCOL(tally, "tally/1.0")

struct config : hanse::system_config<> {
  config() {
    load<hanse::remoting>(); // in place of caf::io::middleman
    opt_group{custom_options_, "global"}
        .add(key_file, "key", "serve with the key in this file")
        .add(server, "server", "send the numbers of the input to this address");
  }
  std::string key_file, server;
};

namespace {

tally::behavior_type add_up() {
  const auto sum = std::make_shared<std::int64_t>();
  return {[sum](caf::add_atom, std::int64_t x) { *sum += x; }, [sum](caf::get_atom) { return *sum; }};
}

hanse::expected<hanse::unit> serve(hanse::node& node, const std::string& key_file) {
  HANSE_TRY(const auto key, hanse::load_key_file(key_file));
  HANSE_TRY(const auto engine, node.host(node.system().spawn(add_up), {.key = key}));
  HANSE_TRY(const auto address, node.address_of(engine.id));
  std::cout << address << std::endl;
  std::cin.get(); // serves until its input ends
  return hanse::ok();
}

hanse::expected<hanse::unit> send_numbers(hanse::node& node, const std::string& address) {
  HANSE_TRY(const auto server, node.connect<tally>(address));
  const caf::scoped_actor self{node.system()};
  self->monitor(server);
  self->monitor(server.node());
#if CAF_MAJOR_VERSION >= 1
  for (std::int64_t x = 0; std::cin >> x;) self->mail(caf::add_atom_v, x).send(server);
  self->mail(caf::get_atom_v).send(server);
#else
  for (std::int64_t x = 0; std::cin >> x;) self->send(server, caf::add_atom_v, x);
  self->send(server, caf::get_atom_v);
#endif
  auto outcome = hanse::ok();
  self->receive([](std::int64_t sum) { std::cout << "the sum is " << sum << std::endl; },
                [&outcome](const caf::down_msg& down) {
                  outcome = hanse::error{hanse::errc::in_doubt, "numbers may be lost: " + to_string(down.reason)};
                });
  if (!outcome)
    self->receive([](const caf::node_down_msg&) { std::cerr << "the server's node is down\n"; },
                  caf::after(std::chrono::seconds{5}) >> [] { std::cerr << "the server's node still runs\n"; });
  return outcome;
}

hanse::expected<hanse::unit> run(caf::actor_system& system, const config& given) {
  HANSE_TRY(auto options, hanse::caf_module::options(system));
  if (given.server.empty()) options.default_callers = hanse::caller_set::anybody();
  HANSE_TRY(const auto node, hanse::node::start(system, std::move(options)));
  return given.server.empty() ? serve(*node, given.key_file) : send_numbers(*node, given.server);
}

} // namespace

int caf_main(caf::actor_system& system, const config& given) {
  const auto done = run(system, given);
  if (!done) std::cerr << to_string(done.error()) << '\n';
  return done ? 0 : 1;
}

CAF_MAIN()
