// Runs the generated programs over CAF's middleman and over Hanse, with the same faults. Hanse may deliver more than
// the middleman, and loses nothing unless a monitor fires. The middleman uses real sockets, and Hanse the simulator.
#include "actors/handles/programs.hpp"

#include <caf/actor_registry.hpp>
#include <caf/io/middleman.hpp>
#include <caf/scoped_actor.hpp>

#include <netinet/in.h>
#include <sys/socket.h>

namespace handles_test {
namespace {

[[maybe_unused]] const bool has_middleman_types = [] {
  caf::io::middleman::init_global_meta_objects();
  return true;
}();

enum class mishap : std::uint8_t { none, cut, long_cut, crash, long_crash };

struct fault_plan {
  explicit fault_plan(std::uint64_t seed) {
    seeded_random random{~seed};
    what = static_cast<mishap>(random.below(5));
    turn = random.below(3);
    delay_ms = random.below(60);
    client_listens = random.below(2) == 0;
  }

  /// Call it once before each turn.
  bool is_due() { return turn-- == 0 && what != mishap::none; }

  mishap what;
  std::uint64_t turn, delay_ms;
  bool client_listens;
};

class hanse_stage final : public simulated_stage {
public:
  hanse_stage(two_sides& sides, const fault_plan& plan) : simulated_stage(sides, true), plan_(plan) {
    key_ = sides.w.key("subject");
    sides.w.network().set_nat("near", !plan.client_listens);
  }

  void settle() override {
    if (std::exchange(is_due_, false)) strike();
    sides_.w.run_for(15'000);
  }
  void before_turn() override { is_due_ = plan_.is_due(); }

  bool has_struck = false;

private:
  void strike() {
    auto& w = sides_.w;
    has_struck = true;
    w.run_for(plan_.delay_ms);
    plan_.what >= mishap::crash ? w.crash("far") : sides_.cut();
    if (plan_.what == mishap::long_cut) w.cut_off("far");
    if (plan_.what == mishap::long_cut || plan_.what == mishap::long_crash) w.run_for(60'000);
    w.heal();
    if (w.is_up("far")) return;
    w.restart("far");
    REQUIRE(w["far"].host(spawn(sides_.seen), {.key = key_}));
  }

  fault_plan plan_;
  bool is_due_ = false;
};

/// The middleman does not reconnect, so each mishap is the end of the connection.
class middleman_stage final : public stage {
public:
  explicit middleman_stage(const fault_plan& plan) : plan_(plan) {}
  /// CAF 0.18 crashes if it stops while it writes to a peer, and deadlocks if its registry has an actor's last handle.
  ~middleman_stage() override {
    cut();
    for (auto* system : {&server_, &client_}) {
      system->await_actors_before_shutdown(false);
      for (caf::actor_id id = 1; id <= system->latest_actor_id(); ++id) system->registry().erase(id);
    }
    settle();
  }

  caf::actor_system& clients() override { return client_; }
  subject_actor spawn(const std::shared_ptr<journal>& seen) override {
    return server_.spawn<subject_actor::stateful_impl<subject>>(seen);
  }

  subject_actor publish(const subject_actor& own) override {
    const auto port = server_.middleman().publish(own, 0, "127.0.0.1");
    REQUIRE(port);
    port_ = *port;
    const auto far = client_.middleman().remote_actor<subject_actor>("127.0.0.1", port_);
    REQUIRE(far);
    return *far;
  }

  subject_actor child_of(const subject_actor& parent) override {
    subject_actor child;
    const caf::scoped_actor self{client_};
    compat::request(self.ptr(), parent, caf::infinite, shop::child_atom_v)
        .receive([&child](const caf::actor& x) { child = caf::actor_cast<subject_actor>(x); },
                 [](const caf::error&) {});
    REQUIRE(child);
    return child;
  }

  void before_turn() override {
    if (plan_.is_due()) cut();
  }

  void cut() {
    for (int fd = 0; fd < 1024; ++fd) {
      sockaddr_in peer{};
      socklen_t size = sizeof peer;
      if (getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) == 0 && peer.sin_family == AF_INET &&
          ntohs(peer.sin_port) == port_)
        shutdown(fd, SHUT_RDWR);
    }
    settle();
  }

  /// Each round passes the only worker and the multiplexer of both sides, and takes their earlier work along.
  void settle() override {
    for (int round = 0; round < 30; ++round)
      for (auto* system : {&client_, &server_}) {
        const auto passed = std::make_shared<std::promise<void>>();
        auto done = passed->get_future();
        system->spawn([system, passed] { system->middleman().run_later([passed] { passed->set_value(); }); });
        done.wait();
      }
  }

private:
  struct config : caf::actor_system_config {
    config() {
      load<caf::io::middleman>();
      set("caf.scheduler.policy", "sharing");
      set("caf.scheduler.max-threads", 1);
      set("caf.middleman.workers", 0);
    }
  };

  fault_plan plan_;
  config server_config_, client_config_;
  caf::actor_system server_{server_config_}, client_{client_config_};
  std::uint16_t port_ = 0;
};

struct outcome {
  std::multiset<std::string> arrivals;
  bool has_fired = false; ///< a monitor of the subject
  std::string all, steps;
};

outcome outcome_on(stage& where, std::uint64_t seed) {
  const observer guard{where.clients()};
  program run{where, seed, [&](const subject_actor& target) {
                guard.run([target](caf::event_based_actor* self) { self->monitor(target); });
                where.settle();
              }};
  outcome found{run.arrivals(), guard.saw("down"), run.finish(), run.steps};
  caf::anon_send_exit(guard.handle, caf::exit_reason::kill);
  return found;
}

} // namespace

TEST_CASE("generated programs lose no more over Hanse than over the middleman, and nothing unless a monitor fires") {
  const auto first = setting("HANSE_SEED", 1), count = setting("HANSE_PROGRAMS", 60);
  std::size_t better = 0;
  for (auto seed = first; seed < first + count; ++seed) {
    const fault_plan plan{seed};
    std::optional<middleman_stage> of_caf{plan};
    const auto theirs = outcome_on(*of_caf, seed);
    of_caf->settle();
    of_caf.reset();
    two_sides sides{seed, setting("HANSE_WITHOUT_REMOTING", 0) == 0};
    simulated_stage here{sides, false};
    const auto local = outcome_on(here, seed);
    hanse_stage of_hanse{sides, plan};
    const auto ours = outcome_on(of_hanse, seed);
    INFO("HANSE_SEED=", seed, ", mishap ", static_cast<int>(plan.what), ", steps", local.steps, "\nlocal ", local.all,
         "Hanse's ", ours.all, "the middleman's ", theirs.all);
    CHECK(std::ranges::includes(ours.arrivals, theirs.arrivals));
    if (of_hanse.has_struck) CHECK(theirs.has_fired);
    if (of_hanse.has_struck && plan.what != mishap::cut)
      CHECK(ours.has_fired);
    else
      CHECK((ours.all == local.all && ours.has_fired == local.has_fired));
    better += ours.arrivals.size() > theirs.arrivals.size() ? 1 : 0;
  }
  CHECK(better >= count / 20);
}

} // namespace handles_test
