// A program that begins with CAF_MAIN and takes its node's options from CAF. With --style-of-caf-1 it runs a service as
// the manual of CAF 1.1 would write it: a trait, actor_from_state, mail and a stream.
#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/caf_module.hpp"

#include <caf/scoped_actor.hpp>

#include <iostream>

#ifdef HANSE_HAS_ANON_MAIL
#include <caf/actor_from_state.hpp>
#include <caf/scheduled_actor/flow.hpp>
#include <caf/typed_stream.hpp>
#endif

using namespace std::chrono_literals;
using adder_actor = caf::typed_actor<caf::result<std::int32_t>(std::int32_t, std::int32_t)>;
HANSE_PROTOCOL(adder_actor, "adder/1.0")

struct config : caf::actor_system_config {
  config() {
#ifndef HANSE_HAS_ANON_MAIL
    load<hanse::caf_module>();
#endif
    opt_group{custom_options_, "global"}.add(is_caf_1, "style-of-caf-1", "run the service of CAF 1.x");
  }
  bool is_caf_1 = false;
};

#ifdef HANSE_HAS_ANON_MAIL
CAF_BEGIN_TYPE_ID_BLOCK(counting, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(counting, (caf::typed_stream<std::int32_t>))
CAF_END_TYPE_ID_BLOCK(counting)

struct counter_trait {
  using signatures = caf::type_list<caf::result<caf::typed_stream<std::int32_t>>(caf::get_atom),
                                    caf::result<caf::stream>(caf::open_atom)>;
};
using counter_actor = caf::typed_actor<counter_trait>;
HANSE_PROTOCOL(counter_actor, "counter/1.0")

struct counter_state {
  counter_state(counter_actor::pointer self, std::atomic<int>* made) : self(self), made(made) {}

  counter_actor::behavior_type make_behavior() {
    const auto endless = [this] {
      return self->make_observable().iota(std::int32_t{1}).do_on_next([this](std::int32_t) { ++*made; });
    };
    return {[endless](caf::get_atom) { return endless().to_typed_stream("numbers", 10ms, 10); },
            [endless](caf::open_atom) { return endless().to_stream("numbers", 10ms, 10); }};
  }

  counter_actor::pointer self;
  std::atomic<int>* made;
};

/// The source is endless, so it would make millions of numbers without back-pressure.
int read_streams(caf::actor_system& system, hanse::node& server, hanse::node& client) {
  static std::atomic<int> made{0};
  static std::atomic<long> sum{0};
  const counter_actor counter = system.spawn(caf::actor_from_state<counter_state>, &made);
  const auto far = *client.connect<counter_actor>(*server.address_of(server.host(counter)->id));
  const auto reader = system.spawn([far](caf::event_based_actor* self) {
    const auto add = [](std::int32_t x) { sum += x; };
    self->mail(caf::get_atom_v).request(far, 30s).then([self, add](const caf::typed_stream<std::int32_t>& numbers) {
      self->observe(numbers, 50, 10).take(1000).for_each(add);
    });
    self->mail(caf::open_atom_v).request(far, 30s).then([self, add](const caf::stream& numbers) {
      self->observe_as<std::int32_t>(numbers, 50, 10).take(1000).for_each(add);
    });
  });
  caf::scoped_actor{system}->wait_for(reader);
  caf::anon_send_exit(counter, caf::exit_reason::user_shutdown);
  std::cout << "the sum is " << sum << ", and the source made " << made << " numbers" << std::endl;
  return sum == 2 * 500'500 && made < 3000 ? 0 : 1;
}
#endif

int caf_main(caf::actor_system& system, const config& given) {
  auto options = hanse::caf_module::options(system);
  if (!options) return 1;
  auto server = hanse::node::start(system, *options);
  auto client = hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}});
  if (!server || !client || !(*server)->add((*client)->ticket())) return 1;
#ifdef HANSE_HAS_ANON_MAIL
  if (given.is_caf_1) return read_streams(system, **server, **client);
#endif
  if (given.is_caf_1) {
    std::cout << "skipped: this needs CAF 1.0 or later" << std::endl;
    return 77;
  }
  const adder_actor adder = system.spawn(
      []() -> adder_actor::behavior_type { return {[](std::int32_t a, std::int32_t b) { return a + b; }}; });
  const auto far = (*client)->connect<adder_actor>(*(*server)->address_of((*server)->host(adder)->id));
  caf::scoped_actor self{system};
  hanse::compat::request(self.ptr(), *far, 30s, 40, 2)
      .receive([&](std::int32_t sum) { std::cout << (*server)->advert().name << " answers " << sum << std::endl; },
               [](const caf::error& why) { std::cout << to_string(why) << std::endl; });
  return 0;
}

#ifdef HANSE_HAS_ANON_MAIL
CAF_MAIN(caf::id_block::counting, hanse::caf_module)
#else
CAF_MAIN(hanse::caf_module)
#endif
