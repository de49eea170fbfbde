// See internal/memory_transports.hpp and base/mem_network.hpp.
#include "hanse/actors/transport/internal/memory_transports.hpp"

#include "hanse/actors/transport/transport_host.hpp"
#include "hanse/transport/carriers/builtin_traits.hpp"

namespace hanse {

expected<unit> mem_network::listen(const std::string& name, transport_actor transport) {
  const std::lock_guard guard{mutex_};
  if (!names_.emplace(name, std::move(transport)).second)
    return error{errc::already_exists, "mem://" + name + " is taken"};
  return ok();
}

void mem_network::forget(const std::string& name) {
  const std::lock_guard guard{mutex_};
  names_.erase(name);
  carriers_.erase(name);
}

void mem_network::place(const identity& node, const std::string& name, caf::strong_actor_ptr carrier) {
  const std::lock_guard guard{mutex_};
  places_[node] = name;
  if (carrier) carriers_[name] = std::move(carrier);
}

std::string mem_network::name_of(const identity& node) const {
  const std::lock_guard guard{mutex_};
  const auto i = places_.find(node);
  return i == places_.end() ? std::string{} : i->second;
}

void mem_network::deliver(const std::string& name, bytes sealed) const {
  const std::lock_guard guard{mutex_};
  if (const auto i = carriers_.find(name); i != carriers_.end())
    compat::anon_send(caf::actor_cast<caf::actor>(i->second), datagrams_atom_v, std::vector<bytes>{std::move(sealed)});
}

void mem_network::note_stand_in(std::string_view scheme) {
  const std::lock_guard guard{mutex_};
  stand_ins_.emplace(scheme);
}

std::set<std::string> mem_network::stand_ins() const {
  const std::lock_guard guard{mutex_};
  return stand_ins_;
}

transport_actor mem_network::find(const std::string& name) const {
  const std::lock_guard guard{mutex_};
  auto i = names_.find(name);
  return i == names_.end() ? transport_actor{} : i->second;
}

namespace {

class mem_transport final : public stream_transport {
public:
  explicit mem_transport(std::shared_ptr<mem_network> memory) : memory_(std::move(memory)) {}

  transport_traits traits() const override { return mem_traits; }

  expected<transport_listener> listen(const transport_address& address) override {
    if (!memory_) return error{errc::bad_config, "mem:// needs nodes in one process"};
    HANSE_CHECK(memory_->listen(address.host, host().core().transport));
    if (memory_->wires) memory_->place(host().core().services->self, address.host, nullptr);
    const std::lock_guard guard{mutex_};
    names_.push_back(address.host);
    return transport_listener{address, {}};
  }

  void stop_listening() override {
    const std::lock_guard guard{mutex_};
    for (const auto& name : names_) memory_->forget(name);
  }

  void dial_in_actor(const transport_address& address, const identity&, const caf::strong_actor_ptr& link) override {
    const auto here = first_name();
    const auto there = address.host;
    const auto dialler = caf::actor_cast<link_actor>(link);
    if (memory_ && memory_->wires) return memory_->wires->dial(here, there, dialler);
    const auto fail = [this, dialler](const std::string& why) {
      compat::send(host().self(), dialler, close_link_atom_v, error{errc::unreachable, why}, false);
    };
    const auto acceptor = memory_ ? memory_->find(there) : transport_actor{};
    if (!acceptor) return fail("nobody listens there");
    // The two links write to each other directly.
    compat::request(host().self(), acceptor, caf::infinite, memory_dial_atom_v, memory_->between(there, here, link))
        .then(
            [this, dialler, here, there](const caf::strong_actor_ptr& other) {
              compat::send(host().self(), dialler, start_link_atom_v, memory_->between(here, there, other));
            },
            [fail](const caf::error& why) { fail(to_string(why)); });
  }

private:
  std::string first_name() {
    const std::lock_guard guard{mutex_};
    return names_.empty() ? std::string{} : names_.front();
  }

  std::shared_ptr<mem_network> memory_;
  std::mutex mutex_;
  std::vector<std::string> names_;
};

template <class Kind>
class stand_in : public Kind {
public:
  stand_in(const transport_traits& traits, std::shared_ptr<mem_network> memory)
      : traits_(traits), memory_(std::move(memory)) {}

  transport_traits traits() const override { return traits_; }

  expected<transport_listener> listen(const transport_address& address) override {
    return transport_listener{address, {}};
  }

protected:
  const identity& self() const { return this->host().core().services->self; }

  transport_traits traits_;
  std::shared_ptr<mem_network> memory_;
};

class stream_stand_in final : public stand_in<stream_transport> {
public:
  using stand_in::stand_in;

  void dial_in_actor(const transport_address&, const identity& peer, const caf::strong_actor_ptr& link) override {
    memory_->note_stand_in(traits_.scheme);
    memory_->wires->dial(memory_->name_of(self()), memory_->name_of(peer), caf::actor_cast<link_actor>(link));
  }
};

class message_stand_in final : public stand_in<message_transport> {
public:
  using stand_in::stand_in;

  /// Any stand-in of a node opens what the others of its peers have sealed.
  expected<unit> start_with_node() override {
    memory_->place(self(), memory_->name_of(self()), caf::actor_cast<caf::strong_actor_ptr>(host().self()));
    return ok();
  }

  void carry(parcel p) override {
    if (traits_.reach != transport_reach::session) return transmit(std::move(p));
    host().find_adverts([this, p = std::move(p)](std::vector<bytes> adverts) mutable {
      p.adverts = std::move(adverts);
      transmit(std::move(p));
    });
  }

private:
  void transmit(parcel p) {
    memory_->note_stand_in(traits_.scheme);
    auto sealed = host().seal(p);
    if (!sealed) return host().give_back(std::move(p), sealed.error());
    memory_->wires->post(memory_->name_of(self()), memory_->name_of(p.to), *std::move(sealed), traits_.delay_ms);
  }
};

} // namespace

std::shared_ptr<basic_transport> internal::make_mem_transport(std::shared_ptr<mem_network> memory) {
  return std::make_shared<mem_transport>(std::move(memory));
}

std::shared_ptr<basic_transport> internal::make_stand_in(const transport_traits& traits,
                                                         std::shared_ptr<mem_network> memory) {
  if (traits.is_stream) return std::make_shared<stream_stand_in>(traits, std::move(memory));
  return std::make_shared<message_stand_in>(traits, std::move(memory));
}

} // namespace hanse
