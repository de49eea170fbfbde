// The control of docs/guide/plugins.md, and one that tells the tests what a control sees.
// [control]
#include <hanse/actors/plugin.hpp>
#include <hanse/actors/run_control.hpp>

struct tracker : hanse::run_control {
  explicit tracker(hanse::run_view& run) : run(run) { observe(); }

  /// Returns a random node that is alive, or an empty name if there is none yet.
  std::string draw_contact() {
    const auto& alive = run.alive();
    return alive.empty() ? "" : alive[run.random().below(alive.size())];
  }

  void observe() {
    run.event("census", {{"second", run.elapsed_ms() / 1000}, {"alive", run.alive().size()}});
    run.after(1000, [this] { observe(); });
  }

  hanse::run_view& run;
};

class peer {
public:
  static constexpr auto protocol = "peer/1.0";

  explicit peer(const hanse::engine_context& context) {
    const auto control = hanse::control_of<tracker>();
    if (!control) {
      context.quit(control.error());
      return;
    }
    contact_ = (*control)->draw_contact();
    context.event("joined", {{"contact", contact_}});
  }

  std::string get() const { return contact_; }
  HANSE_METHODS(get)

private:
  std::string contact_;
};
// [control]

struct witness : hanse::run_control {
  explicit witness(hanse::run_view& run) : run(run) {}

  void node_started(const std::string& node) override { report("started", node); }
  void node_ended(const std::string& node) override {
    if (node == "fragile") throw std::runtime_error{"fragile must not end"};
    report("ended", node);
  }

  void report(const std::string& change, const std::string& node) const {
    std::string alive;
    for (const auto& name : run.alive()) alive += name + ' ';
    run.event(change, {{"who", node},
                       {"is_alive", run.is_alive(node)},
                       {"alive", alive},
                       {"of", run.nodes().size()},
                       {"engines", engines}});
  }

  hanse::run_view& run;
  int engines = 0; ///< that have started in this run
};

struct witnessed_engine {
  witnessed_engine() { ++(*hanse::control_of<witness>())->engines; }
  static std::string get() { return {}; }
};

// [check]
struct distinct_contacts : hanse::run_control {
  explicit distinct_contacts(hanse::run_view& run) : run(run) {}

  void reported(const hanse::engine_event& event) override {
    if (event.name != "joined") return;
    const auto first = firsts.try_emplace(event.fields.at("contact"), event).first->second;
    run.expect(first.node == event.node, "no two nodes have the same contact", {first.number, event.number});
  }

  hanse::run_view& run;
  std::map<std::string, hanse::engine_event> firsts;
};
// [check]

struct address {
  std::string host;
  std::vector<int> ports;
  bool is_up = true;
  HANSE_FIELDS(host, ports, is_up)
};

struct checked_engine {
  explicit checked_engine(const hanse::engine_context& context) {
    (void)hanse::control_of<distinct_contacts>();
    context.event("joined", {{"contact", "always the same"}});
    context.event("listens", {{"at", address{"it's", {80, 443}}}, {"loads", std::map<std::string, double>{{"a", 1}}}});
  }
  static std::string get() { return {}; }
};

HANSE_PLUGIN(hanse::no_type_ids, [](hanse::engine_registry& registry) -> hanse::expected<hanse::unit> {
  HANSE_CHECK(registry.add<peer>("peer"));
  HANSE_CHECK((registry.add<peer, checked_engine>("checked")));
  return registry.add<peer, witnessed_engine>("witnessed");
})
