#include "hanse/actors/engine/proxies.hpp"

#include "hanse/actors/engine/held_host.hpp"
#include "hanse/actors/router/post_queue.hpp"

#include <caf/actor_config.hpp>
#include <caf/make_actor.hpp>
#include <caf/system_messages.hpp>

namespace hanse {
namespace {

using compat::host_type;

template <class Proxy, class... Ts>
caf::strong_actor_ptr make(caf::actor_system& system, Ts&&... xs) {
  caf::actor_config config;
  return caf::make_actor<Proxy, caf::strong_actor_ptr>(system.next_actor_id(), system.node(), &system, config,
                                                       std::forward<Ts>(xs)...);
}

/// Returns the same error as the engine did, if its interface names the enum.
caf::error error_of(const fault_body& fault, std::span<const error_type> errors) {
  if (fault.code == errc::engine_error && fault.engine_code != 0)
    for (auto& type : errors)
      if (compat::type_name(type.id) == fault.engine_category) return type.make(fault.engine_code, fault.detail);
  return to_caf(fault);
}

/// The engines of all nodes in this process, for `caller`. Nodes may share an actor's system.
struct {
  std::mutex mutex;
  std::map<caf::weak_actor_ptr, caller_info> all;
} engines_here;

void list_engine(const caf::strong_actor_ptr& actor, const caller_info& who) {
  std::lock_guard guard{engines_here.mutex};
  engines_here.all[caf::weak_actor_ptr{actor.get()}] = who;
}

void unlist_engine(const caf::strong_actor_ptr& actor, const identity& id) {
  std::lock_guard guard{engines_here.mutex};
  auto i = engines_here.all.find(caf::weak_actor_ptr{actor.get()});
  if (i != engines_here.all.end() && i->second.id == id) engines_here.all.erase(i);
}

caller_info engine_info_of(const caf::strong_actor_ptr& actor) {
  std::lock_guard guard{engines_here.mutex};
  auto i = engines_here.all.find(caf::weak_actor_ptr{actor.get()});
  return i == engines_here.all.end() ? caller_info{} : i->second;
}

/// The node and the engine for which this thread encodes or decodes. Handles in messages need them.
class handle_scope {
public:
  handle_scope(const std::weak_ptr<const node_core>& core, const identity& self)
      : core(core), self(self), before_(std::exchange(now, this)) {}
  ~handle_scope() { now = before_; }
  handle_scope(const handle_scope&) = delete;
  handle_scope& operator=(const handle_scope&) = delete;

  const std::weak_ptr<const node_core>& core;
  const identity& self;
  static inline thread_local const handle_scope* now = nullptr;

private:
  const handle_scope* before_;
};

class engine_proxy final : public compat::proxy {
public:
  engine_proxy(caf::actor_config& config, const node_core& core, const engine_interface& interface, post pattern)
      : compat::proxy(config), core_(core.weak_from_this()), posts_(core.posts), interface_(interface),
        pattern_(std::move(pattern)) {}
  ~engine_proxy() override {
    if (const auto core = core_.lock()) compat::anon_send(core->router, remove_atom_v, engine());
  }

  const identity& engine() const noexcept { return pattern_.message.destination; }

  const char* name() const override { return "hanse.proxy"; }

  bool enqueue(caf::mailbox_element_ptr what, host_type* host) override {
    auto& content = what->payload;
    if (content.match_elements<std::vector<answer>>()) {
      for (auto& a : content.get_as<std::vector<answer>>(0)) settle(a, host);
    } else if (content.match_elements<stop_atom, caf::error>()) { // from the router: the engine is gone
      end(host, content.get_as<caf::error>(1), pattern_.reliable);
    } else if (content.match_elements<caf::exit_msg>()) { // remote engines do not end with linked actors of this node
      unlink_from(content.get_as<caf::exit_msg>(0).source);
    } else {
      return send(std::move(what), host);
    }
    return true;
  }

  void kill_proxy(host_type* host, caf::error reason) override { end(host, std::move(reason), false); }

private:
  /// If the engine is taken for down, reliable requests continue, because the router will learn their outcome.
  void end(host_type* host, caf::error reason, bool keeps_requests) {
    std::unordered_map<std::uint64_t, pending> lost;
    {
      std::lock_guard guard{mutex_};
      is_down_ = true;
      if (!keeps_requests) lost.swap(pending_);
    }
    for (auto& [token, entry] : lost) answer_to(std::move(entry.what), caf::make_message(reason), host);
    cleanup(std::move(reason), host);
  }

  struct pending {
    caf::mailbox_element_ptr what; ///< the request, without its content
    const handler_types* handler;
  };

  void answer_to(caf::mailbox_element_ptr what, caf::message content, host_type* host) {
    compat::respond(std::move(what), caf::strong_actor_ptr{ctrl()}, std::move(content), host);
  }

  bool send(caf::mailbox_element_ptr what, host_type* host) {
    const auto message = std::exchange(what->payload, {});
    const bool is_request = what->mid.is_request();
    auto refuse = [&](caf::error why) {
      answer_to(std::move(what), caf::make_message(std::move(why)), host);
      return false;
    };
    const auto handler = std::ranges::find_if(
        interface_.handlers, [types = message.types()](auto& h) { return h.arguments.compare(types) == 0; });
    if (handler == interface_.handlers.end()) return refuse(caf::make_error(caf::sec::unexpected_message));
    const handle_scope scope{core_, pattern_.message.source};
    thread_local bytes buffer;
    auto body = encode_message(message, std::exchange(buffer, {}));
    if (!body) return refuse(to_caf(body.error()));
    if (!is_request && !pattern_.reliable && !pattern_.traced && pattern_.message.in_reply_to == 0 &&
        body->size() <= burst_body_size_max) {
      buffer = std::move(*body);
      return posts_->add(id(), pattern_, buffer, host);
    }
    auto p = pattern_;
    p.message.kind = is_request ? message_kind::ask : message_kind::tell;
    if (!is_request) p.message.in_reply_to = 0; // an idempotency key is for requests
    p.is_patient = is_request;
    p.message.body = shared_bytes{std::move(*body)};
    if (is_request) {
      std::unique_lock guard{mutex_};
      const bool is_full = pending_.size() >= proxy_pending_max;
      if (is_down_ || is_full) {
        guard.unlock();
        return refuse(is_full ? to_caf(error{errc::queue_full, "too many requests wait for answers"})
                              : caf::make_error(caf::sec::request_receiver_down));
      }
      p.token = ++last_token_;
      p.reply_to = caf::strong_actor_ptr{ctrl()};
      pending_.emplace(p.token, pending{std::move(what), &*handler});
    }
    const auto token = p.token;
    if (posts_->add(std::move(p), host)) return true;
    if (is_request) settle(failed(token, fault_of({errc::cancelled, "the node has stopped"})), host);
    return false;
  }

  void settle(const answer& a, host_type* host) {
    std::unique_lock guard{mutex_};
    auto found = pending_.extract(a.token);
    guard.unlock();
    if (found.empty()) return;
    auto& entry = found.mapped();
    caf::message content;
    const handle_scope scope{core_, pattern_.message.source};
    if (a.fault) {
      content = caf::make_message(error_of(*a.fault, interface_.errors));
    } else if (auto results = decode_message(entry.handler->results, a.body.view())) {
      content = std::move(*results);
    } else {
      content = caf::make_message(to_caf(error{errc::schema_mismatch, "the answer: " + to_string(results.error())}));
    }
    answer_to(std::move(entry.what), std::move(content), host);
  }

  const std::weak_ptr<const node_core> core_;
  const std::shared_ptr<post_queue> posts_;
  const engine_interface interface_;
  const post pattern_;
  std::mutex mutex_; ///< guards the members below
  std::unordered_map<std::uint64_t, pending> pending_;
  std::uint64_t last_token_ = 0;
  bool is_down_ = false;
};

class engine_gateway;

/// The sender of messages from other nodes. Engines answer to it, in their own thread.
class remote_caller final : public compat::proxy {
public:
  remote_caller(caf::actor_config& config, caller_info who, caf::weak_actor_ptr gateway)
      : compat::proxy(config), who(who), gateway_(std::move(gateway)) {}

  const char* name() const override { return "hanse.caller"; }
  bool enqueue(caf::mailbox_element_ptr what, host_type* host) override;
  void kill_proxy(host_type* host, caf::error reason) override { cleanup(std::move(reason), host); }

  const caller_info who;

private:
  const caf::weak_actor_ptr gateway_; ///< an engine_gateway, or null: answers are dropped
};

/// Remembers recent callers, so that a caller is the same sender in all its messages.
class caller_table {
public:
  const caf::strong_actor_ptr& get(caf::actor_system& system, const caller_info& who, caf::weak_actor_ptr gateway) {
    auto& caller = callers_[{who.id, who.node}];
    if (caller) return caller;
    auto made = make<remote_caller>(system, who, std::move(gateway));
    if (callers_.size() > callers_max) callers_.clear();
    return callers_[{who.id, who.node}] = std::move(made);
  }

private:
  std::map<std::pair<identity, identity>, caf::strong_actor_ptr> callers_;
};

class engine_gateway final : public compat::proxy {
public:
  engine_gateway(caf::actor_config& config, const node_core& core, caf::strong_actor_ptr engine,
                 std::span<const handler_types> handlers, const identity& id)
      : compat::proxy(config), core_(core.weak_from_this()), services_(core.services), router_(core.router),
        posts_(core.posts), handlers_(handlers), id_(id), engine_(std::move(engine)) {
    list_engine(engine_, {id, services_->self});
  }
  ~engine_gateway() override { kill_proxy(nullptr, {}); }

  const char* name() const override { return "hanse.gateway"; }

  bool enqueue(caf::mailbox_element_ptr what, host_type* host) override {
    auto& content = what->payload;
    if (content.match_elements<std::vector<inbound>>())
      take(content.get_mutable_as<std::vector<inbound>>(0), host);
    else if (content.match_elements<caf::strong_actor_ptr>()) // the engine was restarted
      replace(content.get_as<caf::strong_actor_ptr>(0));
    else if (content.match_elements<stop_atom, caf::error>())
      kill_proxy(host, {});
    else if (content.match_elements<tick_atom>())
      expire(host);
    return true;
  }

  /// Releases the engine.
  void kill_proxy(host_type*, caf::error) override { replace(nullptr); }

  void replace(caf::strong_actor_ptr engine) {
    if (engine) list_engine(engine, {id_, services_->self});
    std::unique_lock guard{mutex_};
    engine.swap(engine_);
    guard.unlock(); // the former engine may end now, and answer its open requests
    if (!engine) return;
    unlist_engine(engine, id_);
    if (const auto core = core_.lock()) core->forget_local(id_, engine);
  }

  std::size_t open_requests() {
    std::lock_guard guard{mutex_};
    return open_.size();
  }

  /// The engine has answered the request `token`. `by_caf`: CAF answered, because the engine had ended before.
  void answered(std::uint64_t token, const caf::message& content, bool by_caf, host_type* host) {
    std::unique_lock guard{mutex_};
    auto found = open_.extract(token);
    guard.unlock();
    if (found.empty()) return;
    if (by_caf)
      fail(found.mapped(), {errc::engine_down, "the engine has ended"}, host);
    else
      finish(found.mapped(), content, host);
  }

private:
  struct request {
    envelope message; ///< without its body
    std::vector<credit_ptr> credits;
    std::optional<stream_ref> delivery;
    time_ms expires_ms;
  };

  /// Sends the last tell of a burst as a request. Its answer, after the whole burst, returns the credit.
  void take(std::vector<inbound>& messages, host_type* host) {
    std::unique_lock guard{mutex_};
    const auto engine = engine_;
    guard.unlock();
    held_host held{home_system(), host};
    host = &held;
    const handle_scope scope{core_, id_};
    std::vector<credit_ptr> credits;
    caf::strong_actor_ptr sender;
    caller_info who;
    for (auto& in : messages) {
      if (credits.empty() || credits.back() != in.credit) credits.push_back(std::move(in.credit));
      if (!sender || in.message.source != who.id || in.peer != who.node) {
        who = {in.message.source, in.peer};
        sender = callers_.get(home_system(), who, caf::weak_actor_ptr{ctrl()});
      }
      auto left = &in == &messages.back() ? in.count : in.count + 1;
      for_each_in_burst(in.message, in.count, [&](message_id id, byte_view body) {
        const bool is_last = --left == 0;
        auto content = decode_message(handlers_, body);
        if (!content) services_->counters.drop(content.code());
        if (in.message.kind != message_kind::ask && !in.delivery && !is_last) {
          if (content && engine) compat::deliver(engine, sender, caf::make_message_id(), std::move(*content), host);
          return;
        }
        const auto expires_ms = services_->now_ms() + in.message.ttl_ms;
        request r{in.message, std::exchange(credits, {}), std::move(in.delivery), expires_ms};
        r.message.id = id;
        r.message.body = {};
        if (!content)
          fail(r, content.error(), host);
        else if (!engine)
          fail(r, {errc::engine_down, "the engine has ended"}, host);
        else
          compat::deliver(engine, sender, caf::make_message_id(open(std::move(r))), std::move(*content), host);
      });
    }
  }

  std::uint64_t open(request r) {
    std::lock_guard guard{mutex_};
    open_.emplace(++last_token_, std::move(r));
    if (!std::exchange(is_ticking_, true)) tick_later();
    return last_token_;
  }

  void tick_later() {
    auto& clock = home_system().clock();
    clock.schedule_message(clock.now() + std::chrono::seconds{1}, caf::weak_actor_ptr{ctrl()},
                           compat::make_element(nullptr, caf::make_message_id(), caf::make_message(tick_atom_v)));
  }

  /// Lets callers wait for as long as the engine works. After half of a request's time, its caller is told that the
  /// engine is working on it, and the time begins again. Gives up requests beyond kept_requests_max.
  void expire(host_type* host) {
    std::vector<request> expired;
    std::vector<post> notices;
    {
      std::lock_guard guard{mutex_};
      const auto now = services_->now_ms();
      std::map<identity, std::size_t> kept;
      for (auto i = open_.begin(); i != open_.end();) {
        auto here = i++;
        auto& r = here->second;
        if (r.expires_ms > now + r.message.ttl_ms / 2) continue;
        if (engine_ && r.message.kind == message_kind::ask && ++kept[r.message.source] <= kept_requests_max) {
          notices.push_back(answer_to(r, message_kind::fault, {}));
          r.expires_ms = now + r.message.ttl_ms;
          r.credits.clear();
        } else if (r.expires_ms <= now) {
          expired.push_back(std::move(open_.extract(here).mapped()));
        }
      }
      is_ticking_ = !open_.empty();
      if (is_ticking_) tick_later();
    }
    if (!notices.empty()) send(host, std::move(notices));
    for (auto& r : expired) fail(r, {errc::in_doubt, "the engine did not answer in time"}, host);
  }

  void finish(request& r, const caf::message& content, host_type* host) {
    fault_body fault;
    fault.code = errc::none;
    if (content.match_elements<caf::error>()) fault = from_caf(content.get_as<caf::error>(0));
    finish(r, std::move(fault), content, host);
  }

  void fail(request& r, const error& why, host_type* host) { finish(r, fault_of(why), {}, host); }

  void finish(request& r, fault_body fault, const caf::message& content, host_type* host) {
    if (r.message.kind == message_kind::ask) {
      bytes body;
      if (fault.code == errc::none) {
        const handle_scope scope{core_, id_};
        auto encoded = content.match_elements<caf::unit_t>() ? encode_body() : encode_message(content);
        if (encoded)
          body = std::move(*encoded);
        else
          fault = fault_of(encoded.error());
      }
      auto p = fault.code == errc::none ? answer_to(r, message_kind::reply, std::move(body))
                                        : answer_to(r, message_kind::fault, encode(fault));
      p.reliable = r.message.stream.has_value();
      posts_->add(std::move(p), host);
      fault.code = errc::none; // the caller gets it in the answer
    }
    if (r.delivery) send(host, std::vector<handled>{handled{*r.delivery, fault.code}});
  }

  post answer_to(const request& r, message_kind kind, bytes body) const {
    auto p = reply_to(id_, r.message, shared_bytes{std::move(body)});
    p.message.kind = kind;
    return p;
  }

  template <class... Ts>
  void send(host_type* host, Ts&&... xs) {
    compat::deliver(router_, nullptr, caf::make_message_id(), caf::make_message(std::forward<Ts>(xs)...), host);
  }

  const std::weak_ptr<const node_core> core_;
  const services_ptr services_;
  const router_actor router_;
  const std::shared_ptr<post_queue> posts_;
  const std::span<const handler_types> handlers_;
  const identity id_;
  caller_table callers_; ///< only used by the router's thread
  std::mutex mutex_;     ///< guards the members below
  caf::strong_actor_ptr engine_;
  std::unordered_map<std::uint64_t, request> open_;
  std::uint64_t last_token_ = 0;
  bool is_ticking_ = false;
};

bool remote_caller::enqueue(caf::mailbox_element_ptr what, host_type* host) {
  if (what->mid.is_response()) {
    if (auto gateway = gateway_.lock())
      static_cast<engine_gateway*>(gateway->get())
          ->answered(what->mid.request_id().integer_value(), what->payload, !what->sender, host);
  } else if (what->mid.is_request()) {
    auto why = caf::make_error(caf::sec::unexpected_message, "a caller elsewhere: send to remote(caller(self).id)");
    compat::respond(std::move(what), caf::strong_actor_ptr{ctrl()}, caf::make_message(std::move(why)), host);
  }
  return true; // results of plain sends, which nobody waits for
}

class event_gateway final : public compat::proxy {
public:
  event_gateway(caf::actor_config& config, services_ptr services, caf::strong_actor_ptr subscriber,
                std::span<const handler_types> handlers)
      : compat::proxy(config), services_(std::move(services)), subscriber_(std::move(subscriber)), handlers_(handlers) {
  }

  const char* name() const override { return "hanse.event-gateway"; }

  bool enqueue(caf::mailbox_element_ptr what, host_type* host) override {
    if (!what->payload.match_elements<std::vector<topic_delivery>>()) return false;
    for (const auto& e : what->payload.get_as<std::vector<topic_delivery>>(0)) {
      if (auto content = decode_message(handlers_, e.body.view()))
        compat::deliver(subscriber_, publishers_.get(home_system(), {e.publisher, {}}, nullptr), caf::make_message_id(),
                        std::move(*content), host);
      else
        services_->counters.drop(errc::schema_mismatch);
    }
    return true;
  }

  void kill_proxy(host_type* host, caf::error reason) override { cleanup(std::move(reason), host); }

private:
  const services_ptr services_;
  const caf::strong_actor_ptr subscriber_;
  const std::span<const handler_types> handlers_;
  caller_table publishers_;
};

} // namespace

caf::strong_actor_ptr make_proxy(const node_core& core, const engine_interface& interface, post pattern) {
  auto proxy = make<engine_proxy>(core.system, core, interface, std::move(pattern));
  core.own(proxy);
  return proxy;
}

caf::strong_actor_ptr make_gateway(const node_core& core, caf::strong_actor_ptr engine,
                                   std::span<const handler_types> handlers, const identity& id) {
  return make<engine_gateway>(core.system, core, std::move(engine), handlers, id);
}

std::size_t open_requests(const caf::strong_actor_ptr& gateway) {
  auto* known = gateway ? dynamic_cast<engine_gateway*>(gateway->get()) : nullptr;
  return known ? known->open_requests() : 0; // an engine in a client counts its own
}

bool internal::write_handle(caf::serializer& f, msgpack_writer& out, const caf::strong_actor_ptr& x,
                            const engine_interface& interface) {
  if (!x) return out.nil(), true;
  const auto* proxy = dynamic_cast<engine_proxy*>(x->get());
  auto id = proxy ? proxy->engine() : engine_info_of(x).id;
  const auto core = handle_scope::now ? handle_scope::now->core.lock() : nullptr;
  if (id && core && !proxy) {
    compat::anon_send(core->router, keep_atom_v, id);
  } else if (!id && core) {
    auto hosted = host_engine(std::const_pointer_cast<node_core>(core), x, interface, {}, hosting::leased);
    if (hosted) id = *hosted;
  }
  if (id) return out.blob(id.wire()), true;
  f.emplace_error(caf::sec::unsafe_type, std::string{"a handle whose node has stopped"});
  return false;
}

bool internal::read_handle(msgpack_reader& in, caf::strong_actor_ptr& x, const engine_interface& interface) {
  if (in.nil()) return in.good();
  identity id;
  if (!read_identity(in, id)) return false;
  if (const auto core = handle_scope::now ? handle_scope::now->core.lock() : nullptr)
    x = remote_handle(*core, interface, handle_scope::now->self, id, {});
  else
    in.fail({errc::bad_type, "a handle outside of a node"});
  return in.good();
}

caf::strong_actor_ptr make_event_gateway(const node_core& core, caf::strong_actor_ptr subscriber,
                                         std::span<const handler_types> handlers) {
  return make<event_gateway>(core.system, core.services, std::move(subscriber), handlers);
}

caller_info internal::caller_of(const caf::strong_actor_ptr& sender, const caf::strong_actor_ptr& self) {
  if (!sender) return {};
  if (auto* remote = dynamic_cast<remote_caller*>(sender->get())) return remote->who;
  if (auto here = engine_info_of(sender); here.id) return here;
  const auto node = engine_info_of(self).node;
  return {node, node};
}

} // namespace hanse
