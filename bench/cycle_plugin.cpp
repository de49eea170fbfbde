// Runs a protocol of cycle_protocols.hpp as an engine of the type "cycles", for gossip.py.
#include "cycle_protocols.hpp"

#include <hanse/actors/base/errors.hpp>
#include <hanse/actors/plugin.hpp>

namespace cycles {

using cycling_actor =
    caf::typed_actor<caf::result<void>(std::string), caf::result<void>(std::uint32_t, bool, double, std::string)>;

} // namespace cycles

HANSE_PROTOCOL(cycles::cycling_actor, "cycles/1.0")

namespace cycles {

class engine : public host {
public:
  struct parameters {
    std::uint32_t cycles = 0;

    friend bool inspect(auto& f, parameters& x) { return f.object(x).fields(f.field("cycles", x.cycles)); }
  };

  engine(cycling_actor::pointer self, hanse::engine_context context, parameters settings)
      : self_(self), context_(std::move(context)), cycles_left_(settings.cycles) {
    const auto& names = context_.peer_names();
    number_ = static_cast<std::uint32_t>(std::ranges::lower_bound(names, context_.node_name()) - names.begin());
  }

  cycling_actor::behavior_type make_behavior() {
    return {[this](const std::string& name) -> caf::result<void> {
              protocol_ = make_protocol(name, *this);
              if (!protocol_) return caf::make_error(caf::sec::invalid_argument, "no protocol is called " + name);
              begin_cycle();
              return caf::unit;
            },
            [this](std::uint32_t origin, bool is_answer, double value, std::string& data) {
              protocol_->receive(*this, {origin, is_answer, value, std::move(data)});
            }};
  }

  std::uint32_t number() const override { return number_; }
  std::uint32_t nodes() const override { return static_cast<std::uint32_t>(context_.peer_names().size()); }
  hanse::random_source& random() override { return context_.random(); }
  void report(const char* event, double value) override { context_.event(event, {{"value", value}}); }

  void send(std::uint32_t to, note message) override {
    const auto peer = context_.peer<cycling_actor>(context_.peer_names()[to]);
    hanse::compat::send(self_, *peer, message.origin, message.is_answer, message.value, std::move(message.data));
  }

private:
  void begin_cycle() {
    if (cycles_left_-- == 0) return context_.event("done");
    self_->run_delayed(std::chrono::milliseconds{cycle_ms}, [this] { begin_cycle(); });
    self_->run_delayed(std::chrono::milliseconds{1 + random().below(cycle_ms * 9 / 10)},
                       [this] { protocol_->act(*this); });
  }

  cycling_actor::pointer self_;
  hanse::engine_context context_;
  std::uint32_t cycles_left_, number_ = 0;
  std::unique_ptr<protocol> protocol_;
};

} // namespace cycles

HANSE_PLUGIN(hanse::no_type_ids, [](hanse::engine_registry& registry) {
  return registry.add<cycles::cycling_actor, cycles::engine>("cycles");
})
