// The means of a liar in a simulation.
#include "hanse/lab/workload/internal/liar.hpp"
#include "hanse/lab/workload/internal/workload_node.hpp"

namespace hanse::sim {

class simulated_liar final : public liar {
public:
  explicit simulated_liar(workload_node& node) : liar(node, node.key_), node_(node), run_(node.run_) {
    auto& wires = run_.world.wires();
    wires.rewrite = [this, next = std::move(wires.rewrite)](const std::string& from, const std::string& to,
                                                            frame_kind kind, bytes& payload) {
      if (from == node_.host() && !rewrite(kind, payload)) return false;
      if (next && !next(from, to, kind, payload)) return false;
      if (kind == frame_kind::data && (from == node_.host() || to == node_.host())) remember(payload);
      return true;
    };
  }

private:
  time_ms elapsed_ms() const override { return run_.now(); }
  void after(time_ms delay, std::function<void()> action) override { node_.later(delay, std::move(action)); }
  void count_attack() override { run_.count("misdeeds"); }
  std::vector<bytes> own_adverts() const override { return own_adverts_in(*node_.router_); }
  std::vector<topic_snapshot> own_topics() const override { return topics_in(*node_.topics_); }
  std::string address_of(std::uint32_t node) const override { return "mem://" + run_.hosts[node]; }
  bool has_domain() const override { return run_.domain != nullptr; }
  void reboot() override { run_.stage.runner.reboot(node_.index(), 0); }

  std::vector<std::uint32_t> linked() const override {
    std::vector<std::uint32_t> peers;
    for (const auto& peer : node_.router_->known().linked()) peers.push_back(run_.owner(peer));
    return peers;
  }

  void inject(std::uint32_t victim, frame_kind kind, const bytes& payload) override {
    run_.world.wires().inject(node_.host(), run_.hosts[victim], kind, payload);
  }

  void connect_silently(std::uint32_t victim) override {
    run_.world.network().connect(node_.host(), run_.hosts[victim], run_.now());
  }

  void write_unconfirmed() override {
    after(0, [this] {
      (void)node_.parts_.domains->assume_current(run_.domain->domain());
      put_work{node_.index(), site_.random().below(registers_max)}.run(run_.work);
    });
  }

  std::map<bytes, bytes> read_table(std::string_view table) override {
    return run_.world.disk_of(node_.host()).tables[std::string{table}];
  }

  void replace_tables(const test::disk_tables& tables) override {
    for (const auto& [table, rows] : tables) run_.world.disk_of(node_.host()).tables[table] = rows;
  }

  workload_node& node_;
  run_state& run_;
};

std::unique_ptr<liar> make_simulated_liar(workload_node& node) {
  return std::make_unique<simulated_liar>(node);
}

} // namespace hanse::sim
