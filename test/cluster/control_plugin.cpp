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

HANSE_PLUGIN(hanse::no_type_ids, [](hanse::engine_registry& registry) -> hanse::expected<hanse::unit> {
  HANSE_CHECK(registry.add<peer>("peer"));
  return registry.add<peer, witnessed_engine>("witnessed");
})
