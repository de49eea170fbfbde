// Tells an engine which other engines speak a protocol. Each subscription has an actor that reads the router's list
// again when something has changed. See engine_context::discover.
#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/node_core.hpp"
#include "hanse/actors/base/node_observer.hpp"

namespace hanse {

namespace {

constexpr std::chrono::milliseconds look_after{20}; ///< changes come in bursts

struct discovery {
  router_actor router;
  protocol_id protocol;
  identity domain;
  caf::weak_actor_ptr subscriber;
  std::function<void(const engine_news&)> tell;
  std::set<identity> known = {};
  bool will_look = false;
};

void compare(discovery& d, const std::vector<engine_info>& all) {
  std::set<identity> now;
  for (const auto& e : all)
    if (e.is_present && negotiate(e.protocols, d.protocol)) now.insert(e.id);
  engine_news news;
  std::ranges::set_difference(now, d.known, std::back_inserter(news.come));
  std::ranges::set_difference(d.known, now, std::back_inserter(news.gone));
  d.known = std::move(now);
  const auto subscriber = d.subscriber.lock();
  if (subscriber && !(news.come.empty() && news.gone.empty()))
    internal::run_in(subscriber, [tell = d.tell, news = std::move(news)] { tell(news); });
}

caf::behavior follow_engines(caf::event_based_actor* self, const std::shared_ptr<discovery>& d) {
  return {
      [self, d](routes_changed_atom) {
        if (!std::exchange(d->will_look, true)) compat::delayed_send_to_self(self, look_after, tick_atom_v);
      },
      [self, d](tick_atom) {
        d->will_look = false;
        compat::request(self, d->router, caf::infinite, list_engines_atom_v, d->domain)
            .then([d](const std::vector<engine_info>& all) { compare(*d, all); }, [](const caf::error&) {});
      },
      [self](stop_atom) { self->quit(); },
  };
}

} // namespace

expected<unit> internal::discover(const node_core& core, std::string_view protocol, const identity& domain,
                                  const caf::strong_actor_ptr& self, std::function<void(const engine_news&)> tell) {
  HANSE_CHECK(core.check_whole("discovering engines"));
  HANSE_TRY(auto wanted, parse_protocol_id(protocol));
  auto d = std::make_shared<discovery>(
      discovery{core.router, std::move(wanted), domain, caf::actor_cast<caf::weak_actor_ptr>(self), std::move(tell)});
  for (auto* observer : core.services->observers()) observer->discovers();
  auto follower = core.system.spawn(follow_engines, std::move(d));
  compat::anon_send(core.router, watch_routes_atom_v, caf::actor_cast<caf::strong_actor_ptr>(follower));
  compat::on_termination(self, [follower](const caf::error&) { // keeps it alive
    compat::anon_send(follower, stop_atom_v);
  });
  return ok();
}

} // namespace hanse
