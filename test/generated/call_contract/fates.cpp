// The engine of fates_test.py in C++. That file has the same one in Python, and describes its messages.
#include "hanse/hanse.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/plugin.hpp"

#include <algorithm>
#include <map>
#include <stdexcept>
#include <string>

CAF_BEGIN_TYPE_ID_BLOCK(fates_types, caf::first_custom_type_id + 3050)
CAF_ADD_ATOM(fates_types, fates, work_atom)
CAF_ADD_ATOM(fates_types, fates, later_atom)
CAF_ADD_ATOM(fates_types, fates, remind_atom)
CAF_ADD_ATOM(fates_types, fates, nudge_atom)
CAF_ADD_ATOM(fates_types, fates, tries_atom)
CAF_ADD_ATOM(fates_types, fates, effects_atom)
CAF_ADD_ATOM(fates_types, fates, listen_atom)
CAF_END_TYPE_ID_BLOCK(fates_types)

namespace fates {

using job_actor = caf::typed_actor<caf::result<void>(work_atom, std::string key, std::string plan)>;
using planned_actor =
    job_actor::extend<caf::result<void>(later_atom, std::string key, std::string plan),
                      caf::result<void>(remind_atom, std::string key, std::string plan),
                      caf::result<void>(nudge_atom, std::string key), caf::result<void>(listen_atom, std::string topic),
                      caf::result<std::uint64_t>(tries_atom, std::string key),
                      caf::result<std::uint64_t>(effects_atom, std::string key)>;

} // namespace fates

HANSE_PROTOCOL(fates::job_actor, "fates/1.0")
HANSE_PROTOCOL(fates::planned_actor, "fates/1.0")

namespace fates {

struct planned {
  using job = hanse::object<std::string>;

  planned(planned_actor::pointer self, hanse::durable_context context) : self(self), context(std::move(context)) {}

  planned_actor::behavior_type make_behavior() {
    context.store().put("ballast", std::string(large_size, ' '));
    return hanse::object_behavior<planned_actor>(
        [this](job& o, work_atom, const std::string& plan) { return work(o, plan); },
        [this](later_atom, const std::string& key, const std::string& plan) {
          context.set_timer(key, std::chrono::milliseconds{0}, work_atom_v, key, plan);
        },
        [](job& o, remind_atom, const std::string& plan) {
          o.set_timer("work", std::chrono::milliseconds{0}, work_atom_v, plan);
        },
        [](job& o, nudge_atom) { *o += '.'; }, [this](listen_atom, const std::string& topic) { listen(topic); },
        [this](tries_atom, const std::string& key) { return tries[key]; },
        [](job& o, effects_atom) { return static_cast<std::uint64_t>(std::ranges::count(*o, '$')); });
  }

  caf::result<void> work(job& o, const std::string& plan) {
    const auto index = tries[o.key()]++;
    const char step = index < plan.size() ? plan[index] : '$';
    if (step == 'd') return hanse::to_caf(hanse::error{hanse::errc::constraint, "as planned"});
    if (step == 'p') {
      o.postpone();
      return {};
    }
    *o += '$';
    if (step == 'x') throw std::runtime_error{"as planned"};
    if (step == 'q') o->append(large_size, ' ');
    if (step == 'o') {
      const auto absent = context.remote<job_actor>(context.peers().at("absent"), {.reliable = true});
      for (int i = 0; i < 6; ++i) hanse::compat::send(self, absent, work_atom_v, o.key(), std::string(large_size, ' '));
    }
    return {};
  }

  void listen(const std::string& topic) {
    context.domain(self, "lab").then([this, topic](const hanse::async_domain& lab) {
      lab.topic<job_actor>(topic).subscribe(caf::actor_cast<job_actor>(self), {.history = 100}).then([](const auto&) {
      });
    });
  }

  static constexpr std::size_t large_size = 900'000;

  planned_actor::pointer self;
  hanse::durable_context context;
  std::map<std::string, std::uint64_t> tries;
};

} // namespace fates

HANSE_PLUGIN(caf::id_block::fates_types, [](hanse::engine_registry& registry) {
  return registry.add<fates::planned_actor, fates::planned>("planned");
})
