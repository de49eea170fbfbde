// Hanse and CAF's own remoting, as a user's program runs them: through the public API. The same typed
// actor serves both, and the thin link. Only the client's handle and the type of the payload differ.
#include "bench/stacks.hpp"
#include "bench/stealing.hpp"
#include "bench/thin_link.hpp"

#include "hanse/actors/caf_module.hpp"
#include "hanse/actors/caf_private/held_host.hpp"
#include "hanse/actors/system_config.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/typed_event_based_actor.hpp>
#ifdef BENCH_HAS_CAF_IO
#include <caf/io/middleman.hpp>
#include <caf/openssl/all.hpp>
#endif

#include <atomic>
#include <cmath>
#include <cstring>
#include <sstream>

#include <unistd.h>

namespace bench {
struct sync_atom;
template <class Payload>
using sink_of = caf::typed_actor<caf::result<void>(Payload), caf::result<uint64_t>(sync_atom)>;
using sink_actor = sink_of<caf::byte_buffer>;
} // namespace bench

CAF_BEGIN_TYPE_ID_BLOCK(bench, caf::first_custom_type_id)
CAF_ADD_ATOM(bench, bench, sync_atom)
CAF_ADD_TYPE_ID(bench, (bench::sink_actor))
CAF_ADD_TYPE_ID(bench, (std::vector<double>))
CAF_END_TYPE_ID_BLOCK(bench)

HANSE_PROTOCOL(bench::sink_actor, "sink/1.0")

namespace bench {

namespace {

std::atomic<std::uint64_t> sunk_messages = 0;

template <class Payload>
struct counter {
  explicit counter(typename sink_of<Payload>::pointer) {}
  typename sink_of<Payload>::behavior_type make_behavior() {
    return {[](const Payload&) { sunk_messages.fetch_add(1, std::memory_order_relaxed); },
            [](sync_atom) { return sunk_messages.load(); }};
  }
};

using sink_engine = counter<caf::byte_buffer>;

/// Returns how many engines a workload needs. The last of them answers `client::count`.
std::size_t sinks_for(const process& self) {
  return self.workload.starts_with("many") ? 101 : 2;
}

void request_failed(const caf::error& why) {
  fail("a request failed: " + to_string(why));
}

/// How a sender of one-way messages learns that it may go on.
enum class pacing { when_sent, blocking, call };

/// Returns a payload of `size` bytes. Its doubles differ in sign and magnitude, because CAF's encoding depends on
/// those.
template <class Payload>
Payload payload_of(std::size_t size) {
  if constexpr (std::is_same_v<Payload, std::vector<double>>) {
    Payload numbers(size / sizeof(double));
    for (double angle = 0; auto& x : numbers) x = 100 * std::sin(++angle);
    return numbers;
  } else {
    return Payload(size, typename Payload::value_type{'x'});
  }
}

/// Sends a flood to its sinks in turn.
template <class Payload>
struct flooder {
  void send_burst() {
    for (std::uint64_t i = 0; i < traffic.messages; ++i) self->send(sinks[i % sinks.size()], payload);
    const auto& sink = sinks[sent++ % sinks.size()];
    if (traffic.messages == 0 || paced_by == pacing::call)
      self->request(sink, caf::infinite, sync_atom_v).then([this](std::uint64_t) { go_on(); }, request_failed);
    else if (paced_by == pacing::when_sent)
      hanse::when_sent(self, sink, [this](const caf::error& why) { why ? request_failed(why) : go_on(); });
    else
      hanse::internal::run_in(self->ctrl(), [this] { go_on(); });
  }

  void go_on() {
    if (sent < traffic.bursts) send_burst();
    if (++answered == traffic.bursts) done->release();
  }

  std::vector<sink_of<Payload>> sinks;
  flood traffic;
  pacing paced_by;
  semaphore* done;
  Payload payload = payload_of<Payload>(traffic.size);
  caf::event_based_actor* self = nullptr;
  std::uint64_t sent = 0, answered = 0;
};

/// Runs the client's workload and ends the process, since nothing needs to shut down.
template <class Payload = caf::byte_buffer>
[[noreturn]] void run_on(caf::actor_system& system, std::vector<sink_of<Payload>> sinks, const std::string& workload,
                         pacing paced_by) {
  const auto other = sinks.back();
  sinks.pop_back();
  semaphore done;
  const auto send = [&](const flood& traffic) {
    flooder<Payload> state{sinks, traffic, workload == "local" ? pacing::call : paced_by, &done};
    const auto sender = system.spawn([&state](caf::event_based_actor* self) -> caf::behavior {
      state.self = self;
      for (std::uint64_t i = 0; i < state.traffic.under_way; ++i) state.send_burst();
      return {[](sync_atom) {}};
    });
    done.acquire();
  };
  caf::scoped_actor self{system};
  const auto count = [&] {
    std::uint64_t counted = 0;
    self->request(other, caf::infinite, sync_atom_v).receive([&](std::uint64_t n) { counted = n; }, request_failed);
    return counted;
  };
  run_workload(workload, {send, count});
  std::_Exit(0);
}

/// A program that was written for CAF's middleman. `publish` returns the server's address, and `connect` its actor.
template <class Payload>
[[noreturn]] void run_program_with(caf::actor_system& system, const process& self, auto publish, auto connect) {
  using sink = sink_of<Payload>;
  const auto spawn_sink = [&] { return sink{system.spawn<typename sink::template stateful_impl<counter<Payload>>>()}; };
  if (self.is_server) {
    serve_until_sigterm(publish(system.spawn(
        [&] { return caf::behavior{[&](sync_atom) { return caf::actor_cast<caf::actor>(spawn_sink()); }}; })));
    std::_Exit(0);
  }
  const caf::actor maker = connect(); // only once, because CAF's module hangs after a second connection to a node
  std::vector<sink> sinks;
  const auto add = [&](const caf::actor& far) {
    sinks.push_back(self.workload == "local" ? spawn_sink() : caf::actor_cast<sink>(far));
  };
  for (const caf::scoped_actor asker{system}; sinks.size() < sinks_for(self);)
    asker->request(maker, caf::infinite, sync_atom_v).receive(add, request_failed);
  run_on<Payload>(system, sinks, self.workload, pacing::call);
}

/// The program sends its bytes as strings, because CAF copies a string whole, but a byte_buffer byte by byte.
[[noreturn]] void run_program(caf::actor_system& system, const process& self,
                              const std::function<std::string(const caf::actor&)>& publish,
                              const std::function<caf::actor()>& connect) {
  if (self.workload == "doubles") run_program_with<std::vector<double>>(system, self, publish, connect);
  run_program_with<std::string>(system, self, publish, connect);
}

/// Passes messages between a thin_link and the actors of one process.
class thin_end {
public:
  thin_end(caf::actor_system& system, const process& self)
      : system_(system), is_server_(self.is_server), link_(self, [this](const auto& messages) { take(messages); }) {
    for (std::uint32_t i = 0; i < sinks_for(self); ++i)
      sinks.push_back(is_server_ || self.workload == "local"
                          ? sink_actor{system.spawn<sink_actor::stateful_impl<sink_engine>>()}
                          : caf::actor_cast<sink_actor>(make_handle(i)));
    link_.start();
  }

  std::vector<sink_actor> sinks;

private:
  struct handle final : hanse::compat::proxy {
    handle(caf::actor_config& config, thin_end* end, std::uint32_t sink)
        : hanse::compat::proxy(config), end(end), sink(sink) {}
    const char* name() const override { return "thin"; }
    void kill_proxy(hanse::compat::host_type*, caf::error) override {}
    bool enqueue(caf::mailbox_element_ptr what, hanse::compat::host_type*) override {
      end->send(sink, std::move(what));
      return true;
    }
    thin_end* end;
    std::uint32_t sink;
  };

  caf::strong_actor_ptr make_handle(std::uint32_t sink) {
    return hanse::compat::make_proxy<handle>(system_, system_.next_actor_id(), this, sink);
  }

  void send(std::uint32_t sink, caf::mailbox_element_ptr what) {
    const auto& content = what->payload;
    if (what->mid.is_response())
      return link_.send(what->mid.request_id().integer_value(), sink,
                        std::as_bytes(std::span{&content.get_as<std::uint64_t>(0), 1}));
    if (!what->mid.is_request())
      return link_.send(0, sink, std::as_bytes(std::span{content.get_as<caf::byte_buffer>(0)}));
    const std::lock_guard guard{mutex_};
    requests_.emplace(++last_request_, std::move(what));
    link_.send(last_request_, sink, {});
  }

  void take(const std::vector<thin_link::message>& messages) {
    hanse::held_host host{system_, nullptr};
    for (const auto& [to, body] : messages) {
      if (is_server_) {
        const auto* first = reinterpret_cast<const hanse::compat::byte_type*>(body.data());
        auto content = to.request ? caf::make_message(sync_atom_v)
                                  : caf::make_message(caf::byte_buffer{first, first + body.size()});
        hanse::compat::deliver(caf::actor_cast<caf::strong_actor_ptr>(sinks[to.receiver]),
                               to.request ? caller_ : nullptr, caf::make_message_id(to.request), std::move(content),
                               &host);
        continue;
      }
      std::uint64_t count = 0;
      std::memcpy(&count, body.data(), sizeof count);
      const std::lock_guard guard{mutex_};
      hanse::compat::respond(std::move(requests_.extract(to.request).mapped()), caller_, caf::make_message(count),
                             &host);
    }
  }

  caf::actor_system& system_;
  const bool is_server_;
  thin_link link_;
  const caf::strong_actor_ptr caller_ = make_handle(0);
  std::mutex mutex_; ///< guards the members below
  std::unordered_map<std::uint64_t, caf::mailbox_element_ptr> requests_;
  std::uint64_t last_request_ = 0;
};

} // namespace

void run_thin(const process& self) {
  hanse::system_config<caf::id_block::bench> config;
  caf::actor_system system{config};
  thin_end end{system, self};
  if (!self.is_server) run_on(system, end.sinks, self.workload, pacing::blocking);
  while (true) pause(); // the link ends this process when the client has gone
}

void run_hanse(const process& self, settings which) {
  hanse::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::bench>();
  caf::actor_system_config defaults;
  std::optional<hanse::system_config<>> chosen; // it also sets up the allocator
  auto& config = which == settings::plain ? defaults : chosen.emplace();
  if (which == settings::stealing) steal_without_polling(config);
  if (which == settings::remoting) config.load<hanse::remoting>();
  caf::actor_system system{config};
  const bool reliable = self.workload == "reliable";
  const auto node = value_or_fail(hanse::node::start(system, {.data_dir = reliable ? scratch_directory().string() : "",
                                                              .listen = {"tls://127.0.0.1:0"},
                                                              .default_callers = hanse::caller_set::anybody()}));
  const auto spawn_sink = [&] { return value_or_fail(node->spawn_engine<sink_actor, sink_engine>({})).id; };
  if (self.is_server) {
    auto address = node->ticket();
    for (std::size_t i = 0; i < sinks_for(self); ++i) address += ' ' + to_string(spawn_sink());
    serve_until_sigterm(address);
    std::_Exit(0);
  }
  std::istringstream words{self.address};
  std::string word;
  words >> word;
  (void)value_or_fail(node->add(word));
  std::vector<sink_actor> sinks;
  while (words >> word) {
    const auto id = self.workload == "local" ? spawn_sink() : value_or_fail(hanse::identity::parse(word));
    sinks.push_back(node->remote<sink_actor>(id, {.reliable = reliable}));
  }
  run_on(system, sinks, self.workload, pacing::when_sent);
}

void run_ported(const process& self, const char* policy) {
  caf::core::init_global_meta_objects();
  hanse::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::bench>();
  caf::actor_system_config config;
  config.load<hanse::remoting>().set("caf.scheduler.policy", policy);
  if (config.parse({"--hanse.own-peers=secret:only for a benchmark on loopback"}))
    fail("CAF does not take Hanse's options");
  caf::actor_system system{config};
  auto& middleman = hanse::middleman(system);
  run_program(
      system, self,
      [&](const caf::actor& maker) { return std::to_string(value_or_fail(middleman.publish(maker, 0, "127.0.0.1"))); },
      [&] {
        return value_or_fail(middleman.remote_actor("127.0.0.1", static_cast<std::uint16_t>(std::stoi(self.address))));
      });
}

#ifdef BENCH_HAS_CAF_IO
void run_caf(const process& self, const char* policy) {
  caf::core::init_global_meta_objects();
  caf::io::middleman::init_global_meta_objects();
  caf::init_global_meta_objects<caf::id_block::bench>();
  caf::actor_system_config config;
  config.load<caf::io::middleman>().load<caf::openssl::manager>().set("caf.scheduler.policy", policy);
  if (std::string_view{policy} == "sharing") config.set("caf.middleman.workers", 0); // it is faster without them
  // Without a certificate, the module uses an old anonymous cipher. The client trusts the server's, and shows the same.
  std::istringstream address{self.address};
  auto keys = self.is_server ? make_certificate().string() : std::string{};
  if (!self.is_server) address >> keys;
  if (config.parse({"--caf.openssl.certificate=" + keys + "/cert.pem", "--caf.openssl.key=" + keys + "/key.pem",
                    "--caf.openssl.cafile=" + keys + "/cert.pem"}))
    fail("CAF does not take the options for TLS");
  caf::actor_system system{config};
  run_program(
      system, self,
      [&](const caf::actor& maker) {
        return keys + ' ' + std::to_string(value_or_fail(caf::openssl::publish(maker, 0, "127.0.0.1")));
      },
      [&] {
        std::uint16_t port = 0;
        address >> port;
        return value_or_fail(caf::openssl::remote_actor(system, "127.0.0.1", port));
      });
}
#endif

} // namespace bench
