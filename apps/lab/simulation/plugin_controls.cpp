#include "hanse/lab/simulation/plugin_controls.hpp"

#include "hanse/lab/replicas/faulty_replicas.hpp"
#include "hanse/lab/simulation/engine_reports.hpp"
#include "hanse/lab/workload/internal/run_state.hpp"
#include "hanse/lab/world/recorder/picture_recorder.hpp"

namespace hanse::app {
namespace {

constexpr std::uint64_t controls_stream = 0xc'7201; // no other part of a run draws from it

} // namespace

plugin_controls::plugin_controls(const std::vector<std::string>& nodes, std::uint64_t seed)
    : nodes_(nodes), random_(sim::run_stream(seed, controls_stream)) {
  hanse::internal::current_run_controls = this;
}

plugin_controls::~plugin_controls() {
  hanse::internal::current_run_controls = nullptr;
  while (!controls_.empty()) controls_.pop_back(); // a control may use those that were made before it
}

void plugin_controls::node_started(const std::string& node) {
  if (!places_.emplace(node, alive_.size()).second) return;
  alive_.push_back(node);
  tell_all(&run_control::node_started, node);
}

void plugin_controls::node_ended(const std::string& node) {
  const auto ended = places_.extract(node);
  if (!ended) return;
  std::swap(alive_[ended.mapped()], alive_.back());
  alive_.pop_back();
  if (ended.mapped() < alive_.size()) places_[alive_[ended.mapped()]] = ended.mapped();
  tell_all(&run_control::node_ended, node);
}

void plugin_controls::after(std::uint64_t delay_ms, std::function<void()> action) {
  if (world_) world_->after(delay_ms, [this, action = std::move(action)] { run_guarded(action); });
}

void plugin_controls::event(const std::string& name, const std::vector<event_field>& fields) {
  if (!world_) return;
  log_fields entry;
  for (const auto& field : fields) entry.emplace_back(field.name, field.value);
  if (auto* recorder = world_->recorder()) recorder->report("", {}, name, entry);
  reports_->add_event("", "control", name, entry);
}

void plugin_controls::expect(bool holds, const std::string& what, const std::vector<std::size_t>& blamed) {
  ++checks_;
  if (!holds && world_)
    reports_->fail(failed_at(what, {errc::bad_value, "does not hold: " + what}), {.events = blamed});
}

/// A control hears of an event a moment later, so that it may report events itself.
void plugin_controls::attach(test::world& world, engine_reports& reports) {
  world_ = &world;
  reports_ = &reports;
  reports.on_event = [this](const reported_event& e) {
    ++events_;
    if (controls_.empty() || !world_ || e.node.empty() || world_->faulty().is_faulty(e.node)) return;
    auto fields = e.fields();
    auto engine = std::move(fields.extract("engine").mapped());
    world_->when_idle([this, event = engine_event{events_, e.node, std::move(engine), e.name, std::move(fields)}] {
      for (std::size_t i = 0, count = controls_.size(); i < count; ++i)
        run_guarded([&] { controls_[i].second->reported(event); });
    });
  };
}

run_control& plugin_controls::find_or_make(factory make) {
  for (const auto& [maker, control] : controls_)
    if (maker == make) return *control;
  auto made = make(*this); // it may ask for other controls
  return *controls_.emplace_back(make, std::move(made)).second;
}

/// A control that is made meanwhile sees the change in `alive` already.
void plugin_controls::tell_all(void (run_control::*change)(const std::string&), const std::string& node) {
  for (std::size_t i = 0, count = controls_.size(); i < count; ++i)
    run_guarded([&] { (*controls_[i].second.*change)(node); });
}

void plugin_controls::run_guarded(const std::function<void()>& action) const {
  if (!world_) return;
  try {
    action();
  } catch (const std::exception& thrown) {
    reports_->fail(
        failed_at("a control", {errc::engine_error, std::string{"a plug-in's control threw: "} + thrown.what()}));
  }
}

} // namespace hanse::app
