#include "hanse/lab/simulation/shared_adverts.hpp"

namespace hanse::app {

/// One node, over all its incarnations.
class shared_adverts::reader final : public node_observer {
public:
  reader(shared_adverts& table, std::string name) : table_(table), name_(std::move(name)) {}

  /// Gives the router an advert from the table, and that of an engine's node.
  void tell(const identity& subject) const {
    const auto alive = core.lock();
    if (!alive || subject == alive->services->self) return;
    const auto& advert = table_.adverts_.at(subject);
    if (const auto* engine = std::get_if<signed_engine_advert>(&advert)) {
      if (engine->value.node == alive->services->self) return;
      tell(engine->value.node);
    }
    compat::anon_send(alive->router, learn_atom_v, identity{}, std::vector<bytes>{wire_of(advert)});
  }

  void keep_link(const identity& node) const {
    tell(node);
    if (const auto alive = core.lock(); alive && node != alive->services->self)
      compat::anon_send(alive->router, keep_link_atom_v, node, std::string{});
  }

  using node_observer::performs;
  void performs(const router& machine, const router_effects&) override { machine_ = &machine; }

  void learned(const identity& subject, std::uint64_t) override {
    const auto& known = machine_->known().adverts();
    if (subject == self) return table_.publish(subject, *known.node(subject));
    if (const auto* engine = known.engine(subject); engine && engine->value.node == self)
      table_.publish(subject, *engine);
  }

  /// An engine discovers only what runs on connected nodes, so this is the first use of all links of its node.
  void discovers() override {
    table_.discoverers_.insert(name_);
    for (const auto& node : table_.nodes_) keep_link(node);
  }

  identity self;
  std::weak_ptr<node_core> core;

private:
  shared_adverts& table_;
  const std::string name_;
  const router* machine_ = nullptr;
};

shared_adverts::shared_adverts() = default;
shared_adverts::~shared_adverts() = default;

void shared_adverts::equip(const std::string& name, node_options& options, node_tuning& tuning) {
  auto& own = readers_[name];
  if (!own) own = std::make_unique<reader>(*this, name);
  own->self = options.key->identity();
  discoverers_.erase(name);
  tuning.environment.observers.push_back(own.get());
  tuning.adjust_directory = [this, name, others = std::move(tuning.adjust_directory)](directory_options& directory) {
    if (others) others(directory);
    directory.find_advert = [this, name](const identity& subject) { return find(subject, name); };
  };
  options.on_start = [&core = own->core, next = std::move(options.on_start)](node& n) {
    core = n.core();
    return next(n);
  };
}

const any_signed_advert* shared_adverts::find(const identity& subject, const std::string& asker) {
  if (const auto found = adverts_.find(subject); found != adverts_.end()) return &found->second;
  awaited_[subject].insert(asker);
  return nullptr;
}

void shared_adverts::publish(const identity& subject, any_signed_advert advert) {
  const auto version_in = [](const any_signed_advert& any) {
    return std::visit([](const auto& a) { return a.value.version; }, any);
  };
  const auto [entry, is_new] = adverts_.try_emplace(subject, advert);
  if (version_in(advert) > version_in(entry->second)) entry->second = std::move(advert);
  if (const auto askers = awaited_.extract(subject)) // their messages wait for a route
    for (const auto& asker : askers.mapped()) readers_.at(asker)->tell(subject);
  if (!is_new || !std::holds_alternative<signed_node_advert>(entry->second)) return;
  nodes_.push_back(subject);
  for (const auto& name : discoverers_) readers_.at(name)->keep_link(subject);
}

} // namespace hanse::app
