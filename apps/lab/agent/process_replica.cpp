#include "hanse/lab/agent/process_replica.hpp"

#include "hanse/lab/agent/message_faults.hpp"
#include "hanse/lab/faults/misdeeds.hpp"
#include "hanse/lab/replicas/faulty_replicas.hpp"
#include "hanse/node/runtime_backend.hpp"
#include "hanse/text/text_file.hpp"

namespace hanse::app {
namespace {

/// A twin is a second node in the same process, with a directory of its own and no network.
class process_replica final : public misbehaviour {
public:
  process_replica(lab_agent& agent, key_pair node_key) : agent_(agent), key_(std::move(node_key)) {
    faulty_.emplace(test::replica_stage{
        lab_agent::now_ms, std::bind_front(&lab_agent::after, &agent), [](const std::string&) { return true; },
        std::bind_front(&process_replica::save_table, this), std::bind_front(&process_replica::clog, this),
        std::bind_front(&process_replica::find_elsewhere, this)});
    faulty_->prepare(names_, agent.orders.misbehaviour);
    faulty_->report = [this](const std::string& node, const std::string&, const std::string& text) {
      if (auto* n = agent_.running())
        n->services().log_always(log_level::info, "misdeed", {{"by", node}, {"what", text}});
    };
  }

  void begin(const sim::action& a, std::optional<time_ms> past_ms) override {
    const bool forgets = a.as<sim::interception>()->is_misdeed(sim::misdeed_kind::forget);
    if (forgets && (a.node() != agent_.index() || past_ms)) return;
    const auto reboot = [this] {
      testify_counts();
      agent_.want_restart();
    };
    faulty_->apply(a, reboot, past_ms.value_or(0));
  }

  void heal() override { faulty_->calm(); }
  void starting(node& n) override { enrol(name_, n); }

  expected<unit> started(node& n) override {
    if (const std::lock_guard lock{agent_.mutex}; !faulty_->has_twin(name_)) return ok();
    auto config = agent_.config;
    config.data_dir = test::twin_name(node_directory(config).string());
    if (::access(config.data_dir.c_str(), F_OK) != 0)
      HANSE_CHECK(copy_for_twin(agent_.config.data_dir, config.data_dir));
    config.log_file = config.data_path() / "node.log";
    config.listen.clear();
    config.metrics.port = 0;
    config.control.has_agent = false;
    config.control.clock_ahead_ms += test::twin_ahead_ms;
    twin_.emplace(config, node_secrets{key_, {}}, [this](const error& why) { agent_.require(why); }, &n.core()->system);
    return twin_->start(nullptr, [this](node_options& o) {
      auto tuning = std::make_shared<node_tuning>(*o.tuning);
      tuning->schemes.clear();
      tuning->also_knows = [](const identity&) { return true; }; // its empty database has no added peers
      tuning->environment.observers.push_back(&twin_tap_);
      o.tuning = std::move(tuning);
      o.on_start = [this, start_engines = std::move(o.on_start)](node& twin) {
        enrol(twin_tap_.name, twin);
        return start_engines(twin);
      };
    });
  }

  void stopping() override {
    twin_.reset();
    const std::lock_guard lock{agent_.mutex};
    faulty_.reset();
  }

private:
  struct tap final : node_observer {
    tap(process_replica& r, std::string copy) : replica(r), name(std::move(copy)) {}
    void intercept(const router& at, std::vector<post>& posts) override {
      replica.pass(at, name, test::engines_at(at), posts);
    }
    void intercept(const router& at, std::vector<inbound>& messages) override { replica.pass(at, name, messages); }

    process_replica& replica;
    const std::string name;
  };

  void intercept(const router& at, std::vector<post>& posts) override { pass(at, name_, test::engines_at(at), posts); }
  void intercept(const router& at, std::vector<inbound>& messages) override { pass(at, name_, messages); }

  template <class... Arguments>
  void pass(const router& at, Arguments&&... arguments) {
    const std::lock_guard lock{agent_.mutex};
    if (!faulty_) return;
    router_ = &at;
    faulty_->intercept(arguments...);
    testify_counts();
  }

  void enrol(const std::string& name, node& n) {
    const std::lock_guard lock{agent_.mutex};
    faulty_->started(name, n.core());
  }

  void testify_counts() {
    const auto report_changes = [this](sim::testimony::kind what, const sim::counts& now, sim::counts& told) {
      for (const auto& [text, count] : now)
        if (const auto more = count - std::exchange(told[text], count))
          agent_.testify({.what = what, .number = more, .text = text});
    };
    report_changes(sim::testimony::kind::hit, faulty_->happened(), told_hits_);
    report_changes(sim::testimony::kind::hit, faulty_->attack_counts(), told_hits_);
    report_changes(sim::testimony::kind::saw_round, faulty_->round_fields(), told_rounds_);
  }

  // --- see replica_stage ---

  std::function<void()> save_table(const std::string&, const std::string& table) {
    test::disk_tables saved;
    agent_.require(disk_rewind::read(*agent_.running(), table, saved[table]));
    return [this, saved] { agent_.require(agent_.disk.plan(saved)); };
  }

  void clog(const std::string&, const std::string& to, time_ms length) const {
    if (const auto found = std::ranges::find(names_, to); found != names_.end())
      hold_messages(agent_.node_id_of(static_cast<std::uint32_t>(found - names_.begin())), length);
  }

  std::string find_elsewhere(const identity& id) const {
    const auto* advert = router_->known().adverts().engine(id);
    auto node = agent_.owner(advert ? advert->value.node : id);
    const auto& named = agent_.orders.engines;
    if (node == sim::any_node && named.contains(to_string(id))) node = named.at(to_string(id));
    return node == sim::any_node || node == agent_.index() ? "" : names_[node];
  }

  lab_agent& agent_;
  const key_pair key_;
  const std::vector<std::string>& names_ = agent_.orders.names;
  const std::string name_ = names_[agent_.index()];
  std::optional<test::faulty_replicas> faulty_; ///< empty once the node stops
  const router* router_ = nullptr;              ///< whose messages `pass` is handling
  sim::counts told_hits_, told_rounds_;
  tap twin_tap_{*this, test::twin_name(name_)};
  std::optional<runtime_backend> twin_;
};

} // namespace

std::unique_ptr<misbehaviour> make_process_replica(lab_agent& agent, const key_pair& node_key) {
  return std::make_unique<process_replica>(agent, node_key);
}

expected<unit> copy_for_twin(const std::filesystem::path& from, const std::filesystem::path& to) {
  HANSE_CHECK(make_private_directory(to));
  std::error_code failed;
  for (const auto& entry : std::filesystem::directory_iterator{from, failed}) {
    const auto name = entry.path().filename().string();
    if (entry.is_directory()) {
      HANSE_CHECK(copy_for_twin(entry, to / name));
    } else if (entry.is_regular_file() && name != "node.log" && name.find(".db") == name.npos && !failed) {
      copy_file(entry, to / name, failed);
    }
  }
  return failed ? io_failure(to, failed.value()) : ok();
}

} // namespace hanse::app
