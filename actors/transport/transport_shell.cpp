#include "hanse/actors/transport/transport_shell.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/internal/supervision.hpp"
#include "hanse/actors/caf_private/internal/hooked_thread.hpp"
#include "hanse/actors/caf_private/internal/own_threads.hpp"
#include "hanse/actors/sockets/sockets.hpp"
#include "hanse/actors/transport/internal/link_filter.hpp"
#include "hanse/actors/transport/internal/listeners.hpp"
#include "hanse/actors/transport/internal/owner_watch.hpp"

#include <caf/blocking_actor.hpp>
#include <unistd.h>

namespace hanse {

namespace {

constexpr std::chrono::milliseconds accept_again{100};

/// How long a refused connection stays open. A client that reconnects at once would otherwise keep this node busy.
constexpr std::chrono::milliseconds close_refused{250};
constexpr std::size_t refused_max = 128; ///< further ones are closed at once, because each takes a file descriptor

/// Connects in a thread of its own, because name lookup and connect block. Gives up when the transport ends, so that a
/// stopping node need not wait for unreachable peers.
void dial_in_background(caf::blocking_actor* self, transport_actor transport,
                        const std::shared_ptr<stream_transport>& by, const pool_effects::dial_request& request,
                        int timeout_ms, const services_ptr& services) {
  const dial_options options{request.peer,   timeout_ms,  watch_owner(self, transport), request.private_allowed,
                             services->self, request.link};
  auto fd = internal::call_part(*services, "a transport's dial", [&]() -> expected<socket_fd> {
    auto* filter = internal::link_filter_of(*services);
    if (filter && request.address.form != address_form::relayed) HANSE_CHECK(filter->await_path(options));
    return by->dial(request.address, options);
  });
  self->demonitor(transport);
  if (fd)
    compat::anon_send(transport, dialled_atom_v, request.link, fd->release(), error{});
  else
    compat::anon_send(transport, dialled_atom_v, request.link, -1, fd.error());
}

} // namespace

transport_shell::transport_shell(pointer self, services_ptr services, transport_options options,
                                 std::shared_ptr<const router_actor> router)
    : self_(self), services_(std::move(services)), options_(std::move(options)), router_(std::move(router)),
      life_(services_->random().next_u64()) {
  compat::ignore_stray_errors(self_);
  internal::supervise(services_, self_, "the links");
}

/// A node that has failed has no router that would close its links.
transport_shell::~transport_shell() {
  if (!services_->supervisor->has_failed()) return;
  if (!stopping_) close_listeners();
  for (const auto& [id, link] : links_)
    compat::anon_send(link, close_link_atom_v, error{errc::cancelled, "the node has failed"}, false);
}

transport_actor::behavior_type transport_shell::make_behavior() {
  return {
      [this](listen_atom, const std::string& text) { return answer_of(listen(text)); },
      [this](stop_listening_atom, const std::string& text) { stop_listening(text); },
      [this](dial_atom, const pool_effects::dial_request& request) { dial(request); },
      [this](dialled_atom, link_id id, int fd, const error& why) { dialled(id, fd, why); },
      [this](accept_ready_atom, std::uint64_t listener) { accept_next(listener); },
      [this](memory_dial_atom, const caf::strong_actor_ptr& far) -> caf::result<caf::strong_actor_ptr> {
        auto promise = self_->make_response_promise<caf::strong_actor_ptr>();
        compat::request(self_, *router_, caf::infinite, accept_link_atom_v,
                        options_.wires ? options_.wires->source_of(far) : std::string{})
            .then(
                [this, far, promise](link_id id) mutable {
                  auto link = spawn_link(id, nullptr);
                  compat::send(self_, link, start_link_atom_v, far);
                  promise.deliver(caf::actor_cast<caf::strong_actor_ptr>(link));
                },
                [this, promise](const caf::error& why) mutable {
                  services_->refuse("link_refused", {}, to_hanse(why));
                  promise.deliver(why);
                });
        return promise;
      },
      [this](close_link_atom, link_id id, const error& why, bool graceful) { close(id, why, graceful); },
      [this](link_ended_atom, link_id id) {
        links_.erase(id);
        if (stopping_ && links_.empty()) self_->quit();
      },
      [this](stop_atom) {
        stopping_ = true;
        close_listeners();
        if (links_.empty()) self_->quit();
      },
  };
}

expected<std::string> transport_shell::listen(const std::string& text) {
  HANSE_TRY(const auto address, parse_transport_address(text, options_.transports.known));
  const auto* found = options_.transports.find(text);
  auto transport = found ? std::dynamic_pointer_cast<stream_transport>(found->transport) : nullptr;
  if (!transport)
    return error{errc::bad_config, "cannot listen on " + text + ": no transport of this node listens there"};
  HANSE_TRY(auto opened,
            internal::call_part(*services_, "a transport's listen", [&] { return transport->listen(address); }));
  if (const auto fd = opened.ready.get(); fd >= 0) {
    const auto id = poller()->add(fd, [me = transport_actor{self_}](std::uint64_t listener) {
      compat::anon_send(me, accept_ready_atom_v, listener);
    });
    poller_->wait(id, fd, true, false);
    listeners_.emplace(id, open_listener{std::move(opened.ready), std::move(transport), to_string(opened.address)});
  }
  return to_string(opened.address);
}

void transport_shell::stop_listening(const std::string& address) {
  const auto found = std::ranges::find(listeners_, address, [](const auto& open) { return open.second.address; });
  if (found == listeners_.end()) return;
  poller_->remove(found->first, found->second.ready.get());
  if (auto* record = dynamic_cast<internal::listener_record*>(found->second.transport.get()))
    record->forget_listener(address);
  listeners_.erase(found);
}

const std::shared_ptr<socket_poller>& transport_shell::poller() {
  if (!poller_) poller_ = std::make_shared<socket_poller>(internal::thread_hooks_of(self_->home_system()));
  return poller_;
}

void transport_shell::close_listeners() {
  for (const auto& [id, listener] : listeners_) poller_->remove(id, listener.ready.get());
  for (const auto& e : options_.transports.all) {
    try {
      if (e.traits.is_stream) e.transport->stop_listening();
    } catch (...) {
      internal::report_exception(*services_, "a transport's stop_listening");
    }
  }
  listeners_.clear();
}

/// Takes the streams that wait at a listener, one after the other, so that few more are open than the
/// router has admitted. If that fails, tries again a little later.
void transport_shell::accept_next(std::uint64_t listener) {
  const auto i = listeners_.find(listener);
  if (i == listeners_.end()) return;
  const auto& ready = i->second.ready;
  auto next =
      internal::call_part(*services_, "a transport's accept", [&] { return i->second.transport->accept(ready); });
  services_->note_trouble("accept_failed", std::string{i->second.transport->traits().scheme},
                          next ? error{} : next.error());
  if (!next) {
    compat::delayed_send_to_self(self_, accept_again, accept_ready_atom_v, listener);
  } else if (*next) {
    admit(listener, std::move(**next));
  } else {
    poller_->wait(listener, ready.get(), true, false);
  }
}

void transport_shell::admit(std::uint64_t listener, incoming_stream incoming) {
  const auto socket = std::make_shared<socket_fd>(std::move(incoming.stream));
  compat::request(self_, *router_, caf::infinite, accept_link_atom_v, incoming.source)
      .then(
          [this, listener, socket](link_id id) {
            compat::send(self_, spawn_link(id, nullptr, std::move(*socket)), start_link_atom_v,
                         caf::strong_actor_ptr{});
            accept_next(listener);
          },
          [this, listener, socket](const caf::error& why) {
            services_->refuse("link_refused", {}, to_hanse(why));
            if (refused_ < refused_max) {
              ++refused_;
              self_->run_delayed(close_refused, [this, socket] { --refused_; });
            }
            accept_next(listener);
          });
}

void transport_shell::dial(const pool_effects::dial_request& request) {
  services_->log(log_level::debug, "dial",
                 {{"peer", to_short_string(request.peer)}, {"address", to_string(request.address)}});
  const auto* found = options_.transports.find(to_string(request.address));
  if (!found)
    return compat::send(self_, *router_, link_down_atom_v, request.link,
                        error{errc::unreachable, "this node does not run " + request.address.scheme});
  auto by = std::static_pointer_cast<stream_transport>(found->transport); // the pool dials only streams
  if (found->traits.needs_machine) {
    dialling_[request.link] = request;
    // A module stops its node only when the actor system has no other actors left, and that stop ends the dial.
    const auto spawn = [&]<caf::spawn_options Options>() {
      self_->home_system().spawn<Options>(dial_in_background, transport_actor{self_}, std::move(by), request,
                                          options_.dial_timeout_ms, services_);
    };
    const auto& threads = services_->threads();
    threads && threads->hidden ? spawn.operator()<caf::hidden>() : spawn.operator()<caf::no_spawn_options>();
    return;
  }
  const auto link = caf::actor_cast<caf::strong_actor_ptr>(spawn_link(request.link, &request));
  internal::run_in(caf::actor_cast<caf::strong_actor_ptr>(found->host),
                   [by, request, link] { by->dial_in_actor(request.address, request.peer, link); });
}

void transport_shell::dialled(link_id id, int fd, const error& why) {
  auto i = dialling_.find(id);
  if (i == dialling_.end() || stopping_) {
    if (fd >= 0) ::close(fd);
    return;
  }
  const auto request = std::move(i->second);
  dialling_.erase(i);
  if (fd < 0) return compat::send(self_, *router_, link_down_atom_v, id, why);
  compat::send(self_, spawn_link(id, &request, socket_fd{fd}), start_link_atom_v, caf::strong_actor_ptr{});
}

link_actor transport_shell::spawn_link(link_id id, const pool_effects::dial_request* request, socket_fd fd) {
  const auto role = request ? link_role::dialer : link_role::acceptor;
  auto config = options_.link;
  config.expected_peer = request ? std::optional{request->peer} : std::nullopt;
  if (request && request->address.form == address_form::relayed)
    config.ours.protocols.push_back(internal::relayed_protocol);
  if (request && request->takes_over) config.ours.protocols.push_back(internal::takes_over_protocol);
  if (const auto port = !request && options_.replaces_middleman ? local_port(fd) : std::uint16_t{0}; port != 0)
    config.ours.protocols.push_back({std::string{internal::accepted_at_protocol_name}, 1, port});
  const auto incarnation = services_->incarnation();
  config.ours.life = life_ ^ incarnation.id; // after a take-over, peers must not take it for the life that was replaced
  incarnation.add_to(config.ours.protocols);
  link_wire wire{id, fd.release(), nullptr};
  if (wire.fd >= 0) wire.poller = poller();
  auto link = internal::spawn_on<link_actor, link_actor::stateful_impl<link_shell>>(
      services_->threads(), *self_, services_, role, options_.sessions, std::move(config), std::move(wire),
      link_peers{.router = *router_,
                 .transport = transport_actor{self_},
                 .memory = memory_,
                 .may_change_identity = options_.replaces_middleman,
                 .sends_leads = options_.replaces_middleman},
      options_.key);
  links_[id] = link;
  // The fault of a link ends only that link, because its peer may have caused it.
  compat::on_termination(
      link, [services = services_, router = *router_, me = transport_actor{self_}, id](const caf::error& reason) {
        if (!internal::is_fault(reason)) return;
        services->log(log_level::error, "link_failed", {{"reason", to_string(reason)}});
        compat::anon_send(me, link_ended_atom_v, id);
        compat::anon_send(router, link_down_atom_v, id, error{errc::link_closed, "the link has failed"});
      });
  return link;
}

void transport_shell::close(link_id id, const error& why, bool graceful) {
  if (const auto i = links_.find(id); i != links_.end())
    compat::send(self_, i->second, close_link_atom_v, why, graceful);
  else if (dialling_.erase(id) > 0)
    compat::send(self_, *router_, link_down_atom_v, id, why);
}

} // namespace hanse
