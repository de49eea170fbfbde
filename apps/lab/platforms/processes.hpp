// Runs each node of a cluster as a process, on this machine or on other hosts.
#pragma once

#include "hanse/lab/platforms/cluster_network.hpp"
#include "hanse/lab/platforms/link_plan.hpp"
#include "hanse/lab/platforms/remote_hosts.hpp"
#include "hanse/lab/platforms/unsupported_parts.hpp"

namespace hanse::app {

class local_processes : public platform {
public:
  /// `program` runs a node as PROGRAM node run --json CONFIG. With `keep`, nodes may outlive this process.
  local_processes(const scenario_file& plan, std::filesystem::path program, std::filesystem::path directory, bool keep,
                  bool allows_incomplete);

  void record_to(run_journal* journal) override;
  random_source& random() override { return random_; }
  expected<unit> prepare(node_configs configs, step_scope& scope) override;
  control_result start(const std::string& name, const std::vector<program_launch>& programs,
                       step_scope& scope) override;
  expected<unit> start_programs(const std::string& name, const std::vector<program_launch>& programs,
                                step_scope& scope) override;
  expected<unit> await_end(const std::string& name, step_scope& scope) override { return end(name, 0, scope); }
  control_result ask(const std::string& name, nlohmann::json request, milliseconds timeout, int file,
                     step_scope& scope) override;
  node_state state_of(const std::string& name) override;
  std::filesystem::path socket_of(const std::string& name) const override;
  bool controls_network() const override { return namespaces_ || links_; }
  expected<unit> shape(const std::string& name, const sim_path& path) override;
  expected<unit> undo_shapes() override;
  expected<unit> set_commit_time(const std::string& name, time_ms ms) override;
  judged<unit> check_alive(milliseconds grace, step_scope& scope) override;
  void stop_all() override;
  void keep_running() override;

  /// Ends a node with SIGKILL or SIGTERM. After SIGTERM it must exit cleanly.
  expected<unit> end(const std::string& name, int signal, step_scope& scope);
  void pause(const std::string& name, bool paused);

  /// Drops all packets between the sides of these partitions, and no others. Packets that are already on their way may
  /// still arrive.
  expected<unit> block(const std::vector<sim::blockage>& partitions);

  /// Makes a node's clock wrong from its next start on.
  void set_clock(const std::string& name, std::int64_t ahead_ms);

  /// Makes a node's next commit fail, and waits until the node has ended. Returns false if the node made no commit
  /// before `until`.
  expected<bool> fail_commit(const std::string& name, steady_time until, step_scope& scope);

protected:
  /// Writes the configuration of a node. It listens at `address` unless that is empty, or it names another place.
  expected<unit> write_config(const std::string& name, nlohmann::json config, const std::string& address) const;

  /// Lets the nodes shape their links if the network cannot, for the reason `lack`. Notes what is still left out, and
  /// fails unless the user has accepted that.
  expected<unit> choose_links(const std::string& lack);

  /// These return what the machine of a node has in place of the paths in `value`, and of the current folder.
  virtual nlohmann::json translated(nlohmann::json value, const std::string& /*name*/) const { return value; }
  virtual std::filesystem::path folder_at(const std::string& /*name*/, const std::filesystem::path& current) const {
    return current;
  }

  virtual process_spec node_command(const std::string& name, const std::string& option) const;
  virtual process_spec program_command(const std::string& name, const std::vector<std::string>& words) const;
  virtual std::vector<std::string> own_program() const { return {program_.string()}; }
  virtual expected<child_process> start_process(process_spec spec) { return starter_.start(std::move(spec)); }

  const scenario_file& plan_;
  const std::filesystem::path program_, directory_;
  process_starter starter_; ///< must outlive the nodes, so it is declared before them

private:
  enum class disk_state : std::uint8_t { good, failing, failed };

  /// Requests to a node do not lock its mutex, so that a hanging node can be killed.
  struct node {
    std::mutex mutex; ///< guards everything below
    std::optional<child_process> process;
    std::map<std::string, child_process> programs; ///< by the name of their engine
    bool wanted = false;                           ///< it should be running
    bool is_ready = false;                         ///< in this incarnation
    bool paused = false;
    std::optional<error> untold;        ///< why it has not learned of its links after a pause
    disk_state disk = disk_state::good; ///< otherwise the node may end by itself
    std::uint32_t starts = 0;
    std::optional<time_ms> commit_ms;
    std::int64_t clock_ahead_ms = 0;
  };

  expected<std::string> make_network();
  expected<std::string> let_nodes_shape_links();
  expected<child_process> launch(const std::string& name, process_spec spec);
  control_result read_ready_line(const std::string& name, step_scope& scope);
  expected<unit> start_program(const std::string& name, const program_launch& program, step_scope& scope);
  expected<unit> find_ended_process(step_scope& scope);
  error note_end(const child_process& process, error how);
  void cut(node_paths losing);
  void tell_cut(const std::string& name);
  expected<unit> tell_links(const link_plan::node_set& names);
  expected<unit> tell_links(const std::string& name);
  expected<unit> tell_commit_time(const std::string& name);

  const bool keep_, allows_incomplete_;
  run_journal* journal_ = nullptr;
  system_random random_;
  std::unique_ptr<cluster_network> namespaces_; ///< fixed after `prepare`
  std::map<std::string, node> nodes_;           ///< has all from the start
  std::unique_ptr<link_plan> links_;            ///< null unless the nodes shape their links; fixed after `prepare`
  std::atomic<bool> only_delays_ = false;       ///< a node has refused to lose messages
  std::mutex killed_mutex_;
  std::optional<error> killed_; ///< the first process that the machine has ended; guarded by killed_mutex_
  std::mutex cut_mutex_;        ///< guards the members below
  std::map<std::string, std::string> identities_; ///< by node
  node_paths losing_;
  std::uint64_t cuts_ = 0; ///< changes of `losing_`, so that a node can ignore a request that comes late
};

/// Spreads the nodes over machines that `ssh` or `srun` reaches.
class remote_processes final : public local_processes {
public:
  remote_processes(const scenario_file& plan, std::filesystem::path program, std::filesystem::path directory,
                   host_options hosts, bool allows_incomplete);

  expected<unit> prepare(node_configs configs, step_scope& scope) override;
  control_result ask(const std::string& name, nlohmann::json request, milliseconds timeout, int file,
                     step_scope& scope) override;
  expected<std::filesystem::path> send_file(const std::filesystem::path& file, const std::string& name,
                                            step_scope& scope) override {
    return hosts_->send(file, name, scope.limit());
  }
  expected<std::filesystem::path> fetch_file(const std::filesystem::path& file, const std::string& name,
                                             step_scope& scope) override {
    return hosts_->fetch(file, name, scope.limit());
  }
  judged<unit> check_alive(milliseconds grace, step_scope& scope) override;
  expected<unit> check_hosts() override { return hosts_ ? hosts_->check() : ok(); }
  void stop_all() override;

private:
  nlohmann::json translated(nlohmann::json value, const std::string& name) const override {
    return hosts_->translated(std::move(value), name);
  }
  std::filesystem::path folder_at(const std::string& name, const std::filesystem::path& current) const override {
    return hosts_->folder_at(name, current);
  }
  std::filesystem::path socket_of(const std::string& name) const override {
    return (directory_ / name).string() + ".sock"; // which leads to the one on the host
  }
  process_spec node_command(const std::string& name, const std::string& option) const override {
    return hosts_->node_command(name, option);
  }
  process_spec program_command(const std::string& name, const std::vector<std::string>& words) const override {
    return hosts_->command_for(name, words);
  }
  std::vector<std::string> own_program() const override { return hosts_->own_program(); }
  expected<child_process> start_process(process_spec spec) override {
    return hosts_->start(std::move(spec), starter_, options_.abort);
  }

  const host_options options_;
  std::unique_ptr<remote_hosts> hosts_; ///< fixed after `prepare`
};

} // namespace hanse::app
