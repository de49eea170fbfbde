// A calculator with several clients. local_calculator.cpp is an ordinary CAF program, networked_calculator.cpp the same
// with the calculator in another process.
#include <hanse/hanse.hpp>

#include <caf/actor_system_config.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/init_global_meta_objects.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include <iostream>

// clang-format off
CAF_BEGIN_TYPE_ID_BLOCK(calculator_app, caf::first_custom_type_id)
  CAF_ADD_ATOM(calculator_app, app, divide_atom)
CAF_END_TYPE_ID_BLOCK(calculator_app)

using calculator = caf::typed_actor<caf::result<std::int32_t>(app::divide_atom, std::int32_t, std::int32_t)>;
HANSE_PROTOCOL(calculator, "calculator/1.0")
// clang-format on

struct calculator_state {
  explicit calculator_state(calculator::pointer) {}
  calculator::behavior_type make_behavior() {
    return {[](app::divide_atom, std::int32_t a, std::int32_t b) -> caf::result<std::int32_t> {
      if (b == 0) return caf::make_error(caf::sec::invalid_argument, "division by zero");
      return a / b;
    }};
  }
};

void client(caf::event_based_actor* self, const calculator& server, std::int32_t n) {
  auto print = [n](const std::string& result) { std::cout << "12 / " + std::to_string(n) + " is " + result + "\n"; };
#if __has_include(<caf/event_based_mail.hpp>) // CAF 1.0 and later
  auto request = self->mail(app::divide_atom_v, 12, n).request(server, std::chrono::seconds{10});
#else
  auto request = self->request(server, std::chrono::seconds{10}, app::divide_atom_v, 12, n);
#endif
  std::move(request).then([print](std::int32_t quotient) { print(std::to_string(quotient)); },
                          [print](const caf::error& why) { print(to_string(why)); });
}

int fail(const hanse::error& why) {
  std::cerr << to_string(why) << std::endl;
  return 1;
}

int main(int argc, char** argv) {
  hanse::system_config<caf::id_block::calculator_app> config;
  caf::actor_system system{config};

  auto node = hanse::node::start(system, {.name = "calculator", .listen = {"tls://127.0.0.1:0"}});
  if (!node) return fail(node.error());
  if (argc < 2) {                                      // the server
    const auto anybody = hanse::caller_set::anybody(); // without a rule, only added peers may call
    auto hosted = (*node)->spawn_engine<calculator, calculator_state>({.name = "calculator", .callers = anybody});
    std::cout << *(*node)->address_of(hosted->id) << std::endl;
    std::cin.get(); // serves until its input ends
    return 0;
  }
  auto found = (*node)->connect<calculator>(argv[1]);
  if (!found) return fail(found.error());
  auto server = *found;
  std::vector<caf::actor> clients;
  for (std::int32_t n = 0; n < 3; ++n) clients.push_back(system.spawn(client, server, n));
  caf::scoped_actor self{system};
  for (auto& c : clients) self->wait_for(c);
}
