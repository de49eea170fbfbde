// The engine type "teller" for research.py and debugging.py. It reports each message that it sends or hears. The type
// "picky_teller" is the same, but its own factory takes the last of its peers away.
#include <hanse/actors/plugin.hpp>

#include <csignal>

namespace teller {

using teller_actor =
    caf::typed_actor<caf::result<std::string>(std::string, std::string), caf::result<void>(std::int64_t)>;

} // namespace teller

HANSE_PROTOCOL(teller::teller_actor, "teller/1.0")

namespace teller {

struct settings {
  std::int64_t tells = 0; ///< messages to random peers, one each second
};

template <class Inspector>
bool inspect(Inspector& f, settings& x) {
  return f.object(x).fields(f.field("tells", x.tells).fallback(0));
}

struct state {
  using parameters = settings;

  state(teller_actor::pointer self, hanse::engine_context context, const settings& given)
      : self(self), context(std::move(context)), tells(given.tells) {}

  teller_actor::behavior_type make_behavior() {
    for (std::int64_t number = 1; number <= tells; ++number)
      self->run_delayed(std::chrono::seconds{number}, [this, number] { tell_any(number); });
    return {[this](const std::string& order, const std::string& name) { return obey(order, name); },
            [this](std::int64_t sent_ms) { context.event("heard", {{"took_ms", now_ms() - sent_ms}}); }};
  }

  std::int64_t now_ms() const { return static_cast<std::int64_t>(context.now_ms()); }

  void tell_any(std::int64_t number) {
    const auto& names = context.peer_names();
    const auto& drawn = names[context.random().below(names.size() - 1)];
    tell(context.peer<teller_actor>(drawn == context.node_name() ? names.back() : drawn));
    context.event("told", {{"number", number}});
  }

  std::string tell(const hanse::expected<teller_actor>& other) {
    if (!other) return other.error().detail;
    hanse::compat::send(self, *other, now_ms());
    return "told";
  }

  std::string obey(const std::string& order, const std::string& name) {
    if (order == "local") return tell(context.local<teller_actor>(name));
    if (order == "peer") return tell(context.peer<teller_actor>(name));
    if (order == "crash") (void)std::raise(SIGSEGV);
    if (order == "overflow") return std::string(1, std::vector<char>(name.size()).data()[name.size()]);
    const auto report = [this](const hanse::engine_news& news) {
      for (std::size_t i = 0; i < news.come.size(); ++i) context.event("found");
    };
    return order == "discover" && context.discover(self, name, report) ? "done" : "failed";
  }

  teller_actor::pointer self;
  hanse::engine_context context;
  std::int64_t tells;
};

hanse::expected<hanse::identity> make_picky(hanse::node& n, hanse::engine_options options, const std::string&) {
  if (options.peers.empty()) return hanse::error{hanse::errc::bad_config, "the factory has got no peers"};
  options.peers.erase(std::prev(options.peers.end()));
  HANSE_TRY(const auto made, (n.spawn_engine<teller_actor, state>(std::move(options), settings{})));
  return made.id;
}

} // namespace teller

HANSE_PLUGIN(hanse::no_type_ids, [](hanse::engine_registry& registry) -> hanse::expected<hanse::unit> {
  HANSE_CHECK(registry.add("picky_teller", teller::make_picky));
  return registry.add<teller::teller_actor, teller::state>("teller");
})
