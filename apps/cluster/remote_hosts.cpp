// Each host runs one shell session, which creates the cluster's directory. The session removes the directory when its
// input ends, which also happens if this process is killed. All other sessions share its connection (ControlMaster).
// Each node has a session, too. Its shell reads signal numbers from its input and sends these signals to the node. When
// the input ends, it kills the node.
#include "hanse/apps/cluster/remote_hosts.hpp"

#include "hanse/apps/commands/text_file.hpp"
#include "hanse/apps/commands/text_table.hpp"

#include <future>
#include <sstream>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t hosts_size_max = 1 << 20;

std::vector<std::string> words_of(const std::string& line) {
  std::istringstream in{line.substr(0, line.find('#'))};
  return {std::istream_iterator<std::string>{in}, {}};
}

/// For the user's shell on the host, which may be any. `script` has no single quotes.
std::string as_command(const std::string& script) {
  return "exec sh -c '" + script + "'";
}

/// `ssh` with its arguments and a command, for this machine's shell.
std::string shell_line(const std::vector<std::string>& ssh, const std::string& script) {
  std::string line;
  for (const auto& word : ssh) line += "'" + word + "' ";
  return line + "\"" + as_command(script) + "\"";
}

} // namespace

expected<std::vector<std::string>> read_hosts(const std::string& file) {
  HANSE_TRY(const auto text,
            file == "slurm" ? run_shell("scontrol show hostnames") : read_text_file(file, hosts_size_max));
  std::vector<std::string> hosts;
  std::istringstream lines{text};
  for (std::string line; std::getline(lines, line);)
    if (!words_of(line).empty()) hosts.push_back(line.substr(0, line.find('#')));
  if (hosts.empty()) return error{errc::bad_config, file + " lists no host; write one on each line, as after `ssh`"};
  for (const auto& host : hosts)
    if (host.find('\'') != host.npos) return error{errc::bad_config, host + ": write it without quotation marks"};
  return hosts;
}

expected<std::unique_ptr<remote_hosts>> remote_hosts::connect(const std::vector<std::string>& hosts,
                                                              const std::vector<std::string>& nodes,
                                                              const fs::path& directory, process_starter& starter,
                                                              steady_time deadline, const stop_event& abort) {
  const auto dir = directory.string();
  if (dir.find_first_of(" '\"\\$`") != dir.npos)
    return error{errc::bad_value, dir + ": set TMPDIR to a directory whose name needs no quotation marks"};
  std::unique_ptr<remote_hosts> all{new remote_hosts{directory}};
  for (std::size_t i = 0; i < nodes.size(); ++i) all->places_[nodes[i]] = i % hosts.size();
  for (std::size_t i = 0; i < std::min(hosts.size(), nodes.size()); ++i) {
    auto words = words_of(hosts[i]);
    auto& h = all->hosts_.emplace_back();
    h.name = words.back();
    h.ssh = {"ssh", "-S", (directory / ("ssh" + std::to_string(i))).string(), "-oBatchMode=yes"};
    h.ssh.insert(h.ssh.end(), words.begin(), words.end());
    process_spec spec;
    spec.arguments = {"/usr/bin/env"};
    spec.arguments.insert(spec.arguments.end(), h.ssh.begin(), h.ssh.end() - 1);
    for (const auto* option : {"-M", "-oExitOnForwardFailure=yes", "-oServerAliveInterval=5"})
      spec.arguments.emplace_back(option);
    for (const auto& node : nodes)
      if (all->places_.at(node) == i)
        spec.arguments.push_back("-L" + (directory / node).string() +
                                 ".sock:" + (directory / node / "data" / "control.sock").string());
    spec.arguments.push_back(h.name);
    // Says the address at which others reach the host: the one that `ssh` used, unless that is of the loopback.
    spec.arguments.push_back(as_command("mkdir -m 700 " + dir + " 2>/dev/null && new=new || [ -d " + dir +
                                        " ] || { echo cannot make " + dir +
                                        " >&2; exit 1; }; set -- $SSH_CONNECTION; "
                                        "case $3 in 127.*|::1) set -- 0 0 $(hostname -I);; esac; "
                                        "echo ${3:-127.0.0.1} $new; read end; "
                                        "[ -z \"$new\" ] || until rm -rf " +
                                        dir + "; do sleep 1; done"));
    spec.log = directory / (h.name + ".log");
    spec.signals_by_input = true;
    HANSE_TRY(auto session, starter.start(std::move(spec)));
    all->sessions_.push_back(std::move(session));
  }
  for (std::size_t i = 0; i < all->hosts_.size(); ++i) {
    auto& h = all->hosts_[i];
    line_channel output{all->sessions_[i].take_output(), hosts_size_max, &abort};
    const auto line = output.read_line(deadline);
    const auto words = words_of(line ? *line : "");
    if (!line && line.error() == errc::cancelled) return line.error();
    if (words.empty()) {
      const auto said = read_text_tail(directory / (h.name + ".log"), 1024);
      return error{errc::unreachable, "cannot log in to " + h.name + " by ssh: " + printable(said ? *said : "", 1024)};
    }
    h.address = words[0].find(':') == std::string::npos ? words[0] : "[" + words[0] + "]";
    h.shares_files = words.size() == 1;
  }
  return all;
}

expected<unit> remote_hosts::copy_cluster(const fs::path& program) const {
  // Debug information is most of a program. The C library is the host's own: it fits the loader there.
  const auto dir = directory_.string(), from = program.string();
  HANSE_CHECK(run_shell("mkdir " + dir + "/bin && { strip -o " + dir + "/bin/hanse " + from + " || cp " + from + " " +
                        dir + "/bin/hanse; } && ldd " + from + " | sed -n 's|.*=> \\(/[^ ]*\\) .*|\\1|p' | " +
                        "grep -v '/lib[cm]\\.so' | xargs cp -t " + dir + "/bin"));
  std::vector<std::future<expected<unit>>> copies;
  for (std::size_t i = 0; i < hosts_.size(); ++i) {
    if (hosts_[i].shares_files) continue;
    std::string names = "bin";
    for (const auto& [node, place] : places_)
      if (place == i) names += " " + node;
    copies.push_back(std::async(std::launch::async, [&, i, names]() -> expected<unit> {
      HANSE_CHECK(run_shell("tar -C " + dir + " -c " + names + " | gzip -1 | " +
                            shell_line(hosts_[i].ssh, "tar -C " + dir + " -xz")));
      return ok();
    }));
  }
  expected<unit> all = ok();
  for (auto& copy : copies)
    if (auto done = copy.get(); !done) all = done;
  return all;
}

expected<fs::path> remote_hosts::send(const fs::path& file, const std::string& node) const {
  const auto& h = host_of(node);
  if (h.shares_files) return file;
  auto there = directory_ / file.filename();
  HANSE_CHECK(run_shell(shell_line(h.ssh, "umask 077; cat >" + there.string()) + " <'" + file.string() + "'"));
  return there;
}

expected<unit> remote_hosts::fetch(const fs::path& file, const std::string& node) const {
  const auto& h = host_of(node);
  if (!h.shares_files)
    HANSE_CHECK(run_shell("umask 077; " + shell_line(h.ssh, "cat " + file.string()) + " >" + file.string()));
  return ok();
}

process_spec remote_hosts::command_for(const std::string& node) const {
  const auto dir = directory_.string();
  process_spec spec;
  spec.arguments = host_of(node).ssh;
  spec.arguments.insert(spec.arguments.begin(), "/usr/bin/env");
  spec.arguments.push_back(
      as_command("exec 3<&0; (cd " + dir + "/" + node + " && exec env LD_LIBRARY_PATH=" + dir + "/bin " + dir +
                 "/bin/hanse node run --json config.json 3<&-) & node=$!; "
                 "(while read signal; do kill -$signal $node; done; kill -9 $node) <&3 >/dev/null 2>&1 & reader=$!; "
                 "wait $node; status=$?; kill $reader; exit $status"));
  spec.signals_by_input = true;
  return spec;
}

} // namespace hanse::app
