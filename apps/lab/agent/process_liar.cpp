#include "hanse/lab/agent/process_liar.hpp"

#include "hanse/actors/sockets/sockets.hpp"
#include "hanse/lab/agent/message_faults.hpp"
#include "hanse/lab/faults/byzantine_faults.hpp"
#include "hanse/lab/workload/internal/liar.hpp"
#include "hanse/transport/pool/address.hpp"

namespace hanse::app {
namespace {

/// Only an actor may look at its machine, so the liar keeps copies of what it needs.
class process_liar final : public misbehaviour, sim::liar {
public:
  process_liar(lab_agent& agent, const key_pair& node_key, const sim::action& first)
      : liar(agent, node_key), agent_(agent) {
    behaviour = first.as<sim::liar_fault>()->behaviour;
    relapses_ = agent.disk.is_planned();
    if (agent.elapsed_ms() > first.at) before_start();
    rewrite_frames([this](frame_kind kind, bytes& payload) {
      const std::lock_guard lock{agent_.mutex};
      if (!has_turned_ || agent_.has_healed()) return true;
      if (kind == frame_kind::data) remember(payload);
      return rewrite(kind, payload);
    });
  }

  void begin(const sim::action& a, std::optional<time_ms>) override {
    if (a.node() != agent_.index()) return;
    behaviour = a.as<sim::liar_fault>()->behaviour;
    if (std::exchange(has_turned_, true)) return;
    after_start();
    with_parts([](const node_parts& parts) { // the runner subscribes only honest nodes
      const auto all = parts.topics->reports();
      if (!all) return;
      const topic_listener_actor drop_all = parts.node->system().spawn(
          []() -> topic_listener_actor::behavior_type { return {[](const std::vector<topic_delivery>&) {}}; });
      for (const auto& topic : *all)
        (void)parts.topics->open(
            {.topic = topic.info.advert.value.topic, .listener = caf::actor_cast<caf::strong_actor_ptr>(drop_all)});
    });
  }

  void heal() override {
    agent_.after_unlocked(0, [this] { silent_.clear(); });
  }

private:
  static constexpr std::size_t silent_max = 512; // more: the node runs out of descriptors
  static constexpr int connect_max_ms = 5;       // longer: a victim that is cut off delays all that the agent does

  using node_observer::performs;
  void performs(const router& machine, const router_effects&) override {
    const std::lock_guard lock{agent_.mutex};
    adverts_ = own_adverts_in(machine);
    for (const auto peer : agent_.linked())
      if (const auto* known = machine.known().adverts().node(agent_.node_id_of(peer));
          known && !known->value.addresses.empty())
        addresses_[peer] = known->value.addresses.front().address;
  }

  void performs(const topics& machine, const topics_effects&) override {
    const std::lock_guard lock{agent_.mutex};
    topics_ = topics_in(machine);
  }

  void with_parts(std::function<void(const node_parts&)> use) {
    agent_.after_unlocked(0, [this, use = std::move(use)] {
      if (const auto parts = agent_.running()->parts()) use(*parts);
    });
  }

  time_ms elapsed_ms() const override { return agent_.elapsed_ms(); }
  void after(time_ms delay, std::function<void()> action) override { agent_.after(delay, std::move(action)); }
  std::vector<std::uint32_t> linked() const override { return {agent_.linked().begin(), agent_.linked().end()}; }
  std::vector<bytes> own_adverts() const override { return adverts_; }
  std::vector<topic_snapshot> own_topics() const override { return topics_; }
  bool has_domain() const override { return agent_.orders.has_domain; }
  void replace_tables(const test::disk_tables& tables) override { agent_.require(agent_.disk.plan(tables)); }
  void reboot() override { agent_.want_restart(); }

  std::string address_of(std::uint32_t node) const override {
    return addresses_.contains(node) ? addresses_.at(node) : "mem://nowhere";
  }

  void inject(std::uint32_t victim, frame_kind kind, const bytes& payload) override {
    add_frame(agent_.node_id_of(victim), kind, payload);
  }

  void connect_silently(std::uint32_t victim) override {
    const auto address = parse_transport_address(address_of(victim));
    if (!address || address->scheme != "tls") return;
    agent_.after_unlocked(0, [this, to = *address] {
      const auto has_healed = [this] { return agent_.has_healed(); };
      if (auto opened = connect_tcp(to.host, to.port, connect_max_ms, has_healed, true))
        silent_.push_back(*std::move(opened));
      if (silent_.size() > silent_max) silent_.pop_front();
    });
  }

  void write_unconfirmed() override {
    with_parts([name = agent_.orders.domain](const node_parts& parts) {
      const auto all = parts.domains->summaries();
      if (!all) return;
      for (const auto& d : *all)
        if (d.name == name && parts.domains->assume_current(d.domain))
          (void)parts.domains->write(d.domain, {"workload.lie", std::to_string(lab_agent::now_ms())}, 0);
    });
  }

  std::map<bytes, bytes> read_table(std::string_view table) override {
    std::map<bytes, bytes> rows;
    agent_.require(disk_rewind::read(*agent_.running(), table, rows));
    return rows;
  }

  lab_agent& agent_;
  bool has_turned_ = false;
  std::vector<bytes> adverts_;
  std::map<std::uint32_t, std::string> addresses_;
  std::vector<topic_snapshot> topics_;
  std::deque<socket_fd> silent_; ///< only the agent's thread uses them
};

} // namespace

std::unique_ptr<misbehaviour> make_process_liar(lab_agent& agent, const key_pair& node_key, const sim::action& first) {
  return std::make_unique<process_liar>(agent, node_key, first);
}

} // namespace hanse::app
