// Creates the namespaces with iproute2. In a partition, each group has a bridge of its own. Packets between groups are
// lost silently, because no device goes down and no node lacks a route. Links are veth pairs with netem on the bridge's
// end, because on the node's end it would slow the sender down. Links are emulated if the kernel has no netem, or
// if a path depends on its sender.
#include "hanse/lab/platforms/cluster_network.hpp"

#include "hanse/lab/plan/links.hpp"
#include "hanse/lab/platforms/child_process.hpp"
#include "hanse/text/text_file.hpp"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <map>
#include <sstream>

namespace hanse::app {
namespace {

constexpr std::string_view name_start = "hanse-cluster-";
constexpr auto names_directory = "/run/netns/"; // where `ip netns` keeps them

/// Runs `ip` with a command on each line, in the namespace `network` or, if that is empty, in this one. Stops at the
/// first command that fails, unless `all` is set.
expected<unit> ip_batch(const std::string& network, const std::string& lines, bool all = false) {
  std::vector<std::string> ip{"ip", "-batch", "-"};
  if (!network.empty()) ip.insert(ip.begin() + 1, {"-netns", network});
  if (all) ip.insert(ip.begin() + 1, "-force");
  HANSE_CHECK(run_tool(ip, {.input_text = lines}));
  return ok();
}

/// Returns the process id in the name of a namespace: hanse-cluster-PID or hanse-cluster-PID-NODE. Returns 0 for other
/// names.
pid_t maker_of(const std::string& name) {
  return name.starts_with(name_start) ? std::atoi(name.c_str() + name_start.size()) : 0;
}

/// Removes the namespaces of runners that have ended, unless nodes still run in them.
void remove_leftovers() {
  auto list = run_tool({"ip", "netns", "list"});
  if (!list) return;
  std::map<pid_t, std::vector<std::string>> found;
  std::istringstream lines{list->out};
  for (std::string line; std::getline(lines, line);) {
    auto name = line.substr(0, line.find(' '));
    auto maker = maker_of(name);
    auto gone = maker == ::getpid() || (maker > 0 && ::kill(maker, 0) != 0 && errno == ESRCH);
    if (gone) found[maker].push_back(std::move(name));
  }
  for (const auto& [maker, names] : found) {
    auto lived_in = std::any_of(names.begin(), names.end(), [&](const auto& name) {
      auto pids = run_tool({"ip", "netns", "pids", name});
      return pids && !pids->out.empty();
    });
    if (lived_in) continue;
    for (const auto& name : names) (void)run_tool({"ip", "netns", "del", name}); // another runner may do so, too
  }
}

expected<unit> set_netem(const std::string& network, const std::string& port, const sim_path& p) {
  const auto half_of = [](std::uint64_t us) { return " " + std::to_string(us / 2) + "us"; };
  auto command = "qdisc replace dev " + port + " root netem limit " + std::to_string(packets_max(p));
  if (p.most_us() > 0) command += " delay" + half_of(p.least_us() + p.most_us());
  if (p.most_us() > p.least_us()) command += half_of(p.most_us() - p.least_us());
  if (p.loss_permille > 0)
    command += " loss " + std::to_string(p.loss_permille / 10) + "." + std::to_string(p.loss_permille % 10) + "%";
  // The rate is always given, because a change keeps the old rate, unlike all other settings (seen with Linux 6.1).
  command += " rate " + std::to_string(8 * p.bytes_per_second) + "bit";
  HANSE_CHECK(run_tool({"tc", "-netns", network, "-batch", "-"}, {.input_text = command + "\n"}));
  return ok();
}

} // namespace

expected<std::unique_ptr<cluster_network>> cluster_network::make(const scenario_file& plan, bool keep) {
  if (::geteuid() != 0) return error{errc::permission_denied, "network namespaces need root; run it as root"};
  remove_leftovers();
  std::unique_ptr<cluster_network> network{new cluster_network{plan}};
  HANSE_CHECK(network->build(plan, keep));
  return network;
}

cluster_network::cluster_network(const scenario_file& plan)
    : prefix_(std::string{name_start} + std::to_string(::getpid())) {
  for (std::size_t i = 0; i < plan.nodes.size(); ++i) {
    const auto& name = plan.nodes[i].name;
    const auto address = "10.0." + std::to_string(i / 250) + "." + std::to_string(i % 250 + 1); // private (RFC 1918)
    members_.push_back({name, prefix_ + "-" + name, address, "n" + std::to_string(i + 1), {}});
  }
}

cluster_network::~cluster_network() {
  emulated_.reset();
  if (kept_) return;
  std::string batch;
  for (auto& m : members_) {
    m.open.reset();
    batch += "netns del " + m.network + "\n";
  }
  bridge_.reset();
  (void)ip_batch("", batch + "netns del " + prefix_ + "\n", true); // after a failure, some may be missing
}

const cluster_network::member& cluster_network::find(const std::string& node) const {
  // The scenario has been checked, so the name exists.
  return *std::find_if(members_.begin(), members_.end(), [&](const auto& m) { return m.name == node; });
}

int cluster_network::network_of(const std::string& node) const {
  return find(node).open.get();
}

std::string cluster_network::address_of(const std::string& node) const {
  return find(node).address;
}

expected<unit> cluster_network::build(const scenario_file& plan, bool keep) {
  std::string batch = "netns add " + prefix_ + "\n";
  for (const auto& m : members_) batch += "netns add " + m.network + "\n";
  HANSE_CHECK(ip_batch("", batch));
  for (auto& m : members_) {
    HANSE_TRY(m.open, open_file(names_directory + m.network));
  }
  HANSE_TRY(bridge_, open_file(names_directory + prefix_));
  HANSE_CHECK(choose_links(plan, keep));
  HANSE_CHECK(make_links());
  std::string ports = "link add br0 type bridge\nlink set br0 up\n";
  for (const auto& m : members_) {
    HANSE_CHECK(ip_batch(m.network, "link set lo up\nlink set eth0 gso_max_segs 1\nlink set eth0 up\n"
                                    "address add " +
                                        m.address + "/16 dev eth0\n"));
    ports += "link set " + m.port + " master br0\nlink set " + m.port + " up\n";
  }
  HANSE_CHECK(ip_batch(prefix_, ports));
  if (emulated_) emulated_->start();
  return ok();
}

expected<unit> cluster_network::choose_links(const scenario_file& plan, bool keep) {
  links_ = "veth";
  if (!plan.shapes_links) return ok();
  const auto is_directed = sim::has_directed_links(plan.scenario);
  const auto probe = set_netem(prefix_, "lo", {});
  if (probe && !is_directed) return ok();
  auto tap = make_tap(bridge_.get(), "probe");
  if (tap && !keep) {
    links_ = "emulated";
    emulated_ = std::make_unique<emulated_links>();
    return ok();
  }
  unshaped_ = is_directed ? R"(netem knows no regions, no sites and no "from")"
                          : "this kernel has no netem (modprobe sch_netem; " + probe.error().detail + ")";
  unshaped_ += ", and to emulate links ";
  unshaped_ +=
      tap ? "the runner would have to go on, which --keep excludes" : "it has no tap devices: " + tap.error().detail;
  if (plan.network == network_kind::automatic) return ok();
  return error{errc::io_error, unshaped_};
}

/// Creates the links between the nodes and the bridge's namespace. `build` sets gso_max_segs to 1, so that the kernel
/// does not merge packets. Otherwise, one loss would hit forty of them.
expected<unit> cluster_network::make_links() {
  if (!emulated_) {
    std::string batch;
    for (const auto& m : members_)
      batch += "link add eth0 netns " + m.network + " type veth peer name " + m.port + " netns " + prefix_ + "\n";
    return ip_batch("", batch);
  }
  for (const auto& m : members_) {
    HANSE_TRY(auto node, make_tap(m.open.get(), "eth0"));
    HANSE_TRY(auto port, make_tap(bridge_.get(), m.port));
    emulated_->add(std::move(node), std::move(port));
  }
  return ok();
}

expected<unit> cluster_network::shape_links(const sim::scenario& s) {
  const sim::link_table table{s, {0, 0}};
  for (std::uint32_t to = 0; to < members_.size(); ++to) {
    HANSE_CHECK(shape(members_[to].name, table.between(to, to))); // with netem, no path depends on its sender
    for (std::uint32_t from = 0; emulated_ && from < members_.size(); ++from)
      emulated_->shape(from, to, table.between(from, to));
  }
  return ok();
}

expected<unit> cluster_network::shape(const std::string& node, const sim_path& path) {
  const auto& m = find(node);
  if (emulated_) {
    for (std::size_t from = 0; from < members_.size(); ++from)
      emulated_->shape(from, static_cast<std::size_t>(&m - members_.data()), path);
    return ok();
  }
  std::lock_guard lock{mutex_};
  return set_netem(prefix_, m.port, path);
}

/// Returns a bridge for each node. Nodes share one if an open path, or a chain of them, lies between them.
std::vector<std::size_t> cluster_network::bridges_for(const node_paths& paths) const {
  const auto none = members_.size();
  std::vector<std::size_t> bridges(members_.size(), none);
  for (std::size_t first = 0, next = 0; first < members_.size(); ++first) {
    if (bridges[first] != none) continue;
    bridges[first] = next++;
    std::vector<std::size_t> reached{first};
    for (std::size_t i = 0; i < reached.size(); ++i)
      for (std::size_t other = 0; other < members_.size(); ++other) {
        const auto &a = members_[reached[i]].name, &b = members_[other].name;
        if (bridges[other] != none || (paths.contains({a, b}) && paths.contains({b, a}))) continue;
        bridges[other] = bridges[first];
        reached.push_back(other);
      }
  }
  return bridges;
}

/// On one bridge, a path is blocked by giving the sender a link address for the receiver that no device has.
expected<unit> cluster_network::block(const node_paths& paths) {
  std::lock_guard lock{mutex_};
  const auto bridges = bridges_for(paths);
  std::string moves;
  for (std::size_t i = 0; i < members_.size(); ++i) {
    auto& m = members_[i];
    std::string changes;
    for (std::size_t j = 0; j < members_.size(); ++j) {
      const auto& address = members_[j].address;
      if (bridges[i] != bridges[j] || !paths.contains({m.name, members_[j].name})) {
        if (m.unheard_by.erase(address) > 0) changes += "neigh del " + address + " dev eth0\n";
      } else if (m.unheard_by.insert(address).second) {
        changes += "neigh replace " + address + " lladdr 02:00:00:00:00:00 nud permanent dev eth0\n";
      }
    }
    if (!changes.empty()) HANSE_CHECK(ip_batch(m.network, changes));
    const auto bridge = "br" + std::to_string(bridges[i]);
    if (bridges[i] == bridges_) moves += "link add " + bridge + " type bridge\nlink set " + bridge + " up\n";
    bridges_ = std::max(bridges_, bridges[i] + 1);
    moves += "link set " + m.port + " master " + bridge + "\n";
  }
  return ip_batch(prefix_, moves);
}

std::string cluster_network::keep() {
  kept_ = true;
  auto text = "ip netns del " + prefix_;
  for (const auto& m : members_) text += "; ip netns del " + m.network;
  return text;
}

} // namespace hanse::app
