// What the protocols with planted bugs have in common: their types, peers by name, a tick, and the parameter "bug".
#pragma once

#include <hanse/actors/durable.hpp>

#include <algorithm>
#include <map>

namespace chain {

struct view {
  std::uint64_t epoch = 0;
  std::vector<std::string> servers = {}; ///< from head to tail
};

template <class Inspector>
bool inspect(Inspector& f, view& x) {
  return f.object(x).fields(f.field("epoch", x.epoch), f.field("servers", x.servers));
}

} // namespace chain

namespace dictator {

struct decree {
  std::uint64_t height = 0, round = 0;
  std::string value = {};
  hanse::time_ms sent_ms = 0;
};

template <class Inspector>
bool inspect(Inspector& f, decree& x) {
  return f.object(x).fields(f.field("height", x.height), f.field("round", x.round), f.field("value", x.value),
                            f.field("sent_ms", x.sent_ms));
}

} // namespace dictator

CAF_BEGIN_TYPE_ID_BLOCK(planted_types, caf::first_custom_type_id + 1600)
CAF_ADD_TYPE_ID(planted_types, (chain::view))
CAF_ADD_ATOM(planted_types, chain, read_atom)
CAF_ADD_ATOM(planted_types, chain, write_atom)
CAF_ADD_ATOM(planted_types, chain, update_atom)
CAF_ADD_ATOM(planted_types, chain, acknowledge_atom)
CAF_ADD_ATOM(planted_types, chain, alive_atom)
CAF_ADD_ATOM(planted_types, chain, configure_atom)
CAF_ADD_ATOM(planted_types, two_phase, begin_atom)
CAF_ADD_ATOM(planted_types, two_phase, prepare_atom)
CAF_ADD_ATOM(planted_types, two_phase, vote_atom)
CAF_ADD_ATOM(planted_types, two_phase, inquire_atom)
CAF_ADD_ATOM(planted_types, two_phase, outcome_atom)
CAF_ADD_TYPE_ID(planted_types, (dictator::decree))
CAF_END_TYPE_ID_BLOCK(planted_types)

namespace planted {

struct settings {
  std::string bug;
};

template <class Inspector>
bool inspect(Inspector& f, settings& x) {
  return f.object(x).fields(f.field("bug", x.bug));
}

template <class Interface>
class engine {
public:
  using parameters = settings;
  static constexpr std::chrono::milliseconds tick{200};

  engine(typename Interface::pointer self, hanse::durable_context context, settings chosen)
      : self_(self), context_(std::move(context)), bug_(std::move(chosen.bug)) {}

protected:
  bool has_bug(std::string_view name) const { return bug_ == name; }
  std::string sender() const { return name_of(hanse::caller(self_).id); }

  template <class Receiver, class... Ts>
  void send(const std::string& to, Ts... message) {
    hanse::compat::send(self_, context_.remote<Receiver>(context_.peers().at(to), {.reliable = false}),
                        std::move(message)...);
  }

  void every_tick(std::function<void()> work) {
    work();
    self_->run_delayed(tick, [this, work] { every_tick(work); });
  }

  typename Interface::pointer self_;
  hanse::durable_context context_;
  hanse::engine_store store_ = context_.store();
  const std::string name_ = name_of(context_.self());

private:
  std::string name_of(const hanse::identity& engine) const {
    for (const auto& [name, id] : context_.peers())
      if (id == engine) return name;
    return {};
  }

  const std::string bug_;
};

} // namespace planted
