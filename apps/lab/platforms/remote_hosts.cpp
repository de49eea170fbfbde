// Each host runs one session, which creates the cluster's directory, runs `hanse cluster host` once the program has
// arrived, and then removes the directory. With ssh, all other sessions share its connection (ControlMaster). Each node
// has a session, too, with a guard that kills the node when `hanse cluster host` ends.
//
// The scripts are constants. Names and paths reach them as arguments, so no shell reads them as code.
#include "hanse/lab/platforms/remote_hosts.hpp"

#include "hanse/common/base/quoting.hpp"
#include "hanse/common/base/text_file.hpp"
#include "hanse/common/base/text_table.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/lab/platforms/heartbeats.hpp"
#include "hanse/lab/platforms/host_luggage.hpp"
#include "hanse/lab/platforms/process_guard.hpp"
#include "hanse/lab/platforms/socket_relay.hpp"
#include "hanse/transport/pool/address.hpp"

#include <csignal>
#include <cstdlib>
#include <future>
#include <iterator>
#include <sstream>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t hosts_size_max = 1 << 20;
constexpr auto logout_grace = std::chrono::seconds{3}; // for the hosts to remove their files
constexpr const char* program_folder = "_bin";         // no node's name begins with "_"
constexpr const char* files_folder = "_files";
constexpr const char* runner_mark = "_runner"; // a host that sees this file shares the directory

/// Makes the directory $1, or else a temporary one. Says that directory, and the address at which others reach the
/// host: the one that `ssh` used or that Slurm's name $2 has, unless that is of the loopback. After one line of input,
/// runs `hanse cluster host` with the socket $3 and the time limit $4. The file $5 is only in the runner's directory.
constexpr const char* login_script =
    R"sh(dir=$1 socket=$3 seconds=$4 made=new; if [ -e "$5" ]; then made=old; elif ! mkdir -m 700 "$dir" 2>/dev/null; )sh"
    R"sh(then case $TMPDIR in *[!A-Za-z0-9/._-]*|[!/]*|"") TMPDIR=/tmp;; esac; [ -w "$TMPDIR" ] || TMPDIR=/tmp; )sh"
    R"sh(dir=$(mktemp -d "$TMPDIR/hanse-cluster-XXXXXX") || exit 1; fi; )sh"
    R"(if [ -n "$2" ]; then set -- 0 0 $(getent ahosts "$2"); else set -- $SSH_CONNECTION; fi; )"
    R"(case ${3:-::1} in 127.*|::1) set -- 0 0 $(hostname -I);; esac; )"
    R"(trap "" HUP INT TERM PIPE; printf "\n%s\n%s\n" "${3:-127.0.0.1} $made" "$dir"; )"
    R"(read -r begin && LD_LIBRARY_PATH=$dir/_bin "$dir/_bin/hanse" cluster host "$dir/$socket" $seconds; )"
    R"([ $made = old ] || until rm -rf "$dir"; do sleep 1; done)";

/// Runs the shell command $3 under a guard from the folder $1, which the socket $2 keeps alive. The command gets the
/// packages in that folder, but not the libraries. Python looks in $4 last.
constexpr const char* guard_script =
    R"(echo; [ ! -d "$1/python" ] || export PYTHONPATH="$1/python${PYTHONPATH:+:$PYTHONPATH}"; )"
    R"([ -z "$4" ] || export PYTHONPATH="${PYTHONPATH:+$PYTHONPATH:}$4"; )"
    R"(exec env HANSE_HOST_LIBRARIES="$LD_LIBRARY_PATH" LD_LIBRARY_PATH="$1" "$1/hanse" cluster guard --host "$2" )"
    R"("LD_LIBRARY_PATH=\$HANSE_HOST_LIBRARIES; unset HANSE_HOST_LIBRARIES; $3")";

/// Reads a list of checksums. Prints the mark $2 if the folder $1 exists and all listed files match.
constexpr const char* compare_script =
    R"(if [ -d "$1" ] && cd / && sha256sum -c >/dev/null 2>&1; then echo "$2" >&2; else cat >/dev/null; fi)";
constexpr const char* same_files_mark = "hanse-has-the-same-files";

/// Runs `hanse cluster relay` from the folder $1 with the other arguments.
constexpr const char* relay_script = R"(bin=$1; shift; LD_LIBRARY_PATH=$bin exec "$bin/hanse" cluster relay "$@")";

/// Comes before the output of a script, and after all that login scripts print.
constexpr std::string_view output_mark = "hanse-output-begins\n";

std::vector<std::string> words_of(const std::string& line) {
  std::istringstream in{line.substr(0, line.find('#'))};
  return {std::istream_iterator<std::string>{in}, {}};
}

/// Finds the host's name among the options of ssh.
expected<remote_host> parse_host(const std::vector<std::string>& words) {
  constexpr std::string_view take_a_value = "BbcDEeFIiJLlmOoPpQRSWw";
  remote_host host;
  bool is_value = false;
  for (const auto& word : words) {
    if (word.find('\'') != word.npos) return error{errc::bad_config, "write it without quotation marks"};
    if (std::exchange(is_value, false)) {
      host.ssh_options.push_back(word);
    } else if (word.starts_with('-')) {
      if (word != "--") host.ssh_options.push_back(word);
      is_value = word.find_first_of(take_a_value) == word.size() - 1;
    } else if (host.name.empty()) {
      host.name = word;
    } else {
      return error{errc::bad_config, "\"" + word + "\" follows the host \"" + host.name + "\"; write one on each line"};
    }
  }
  if (is_value) return error{errc::bad_config, "the option " + words.back() + " lacks its value"};
  if (host.name.empty()) return error{errc::bad_config, "expected the name of a host beside the options"};
  return host;
}

expected<std::string> slurm_hosts() {
  HANSE_TRY(auto listed, run_tool({"scontrol", "show", "hostnames"}));
  return std::move(listed.out);
}

std::string socket_here(const fs::path& directory, const std::string& node) {
  return (directory / node).string() + ".sock";
}

bool continues_path(char c) {
  return std::isalnum(static_cast<unsigned char>(c)) != 0 || (c & 0x80) != 0 ||
         std::string_view{"/._-+~@"}.find(c) != std::string_view::npos;
}

/// Returns whether `text` has `path`, or a path below it, at this place.
bool has_path_at(const std::string& text, std::size_t at, const std::string& path) {
  if (text.compare(at, path.size(), path) != 0 || (at > 0 && continues_path(text[at - 1]))) return false;
  const auto end = at + path.size();
  return end == text.size() || text[end] == '/' || !continues_path(text[end]);
}

/// Returns the end of what `ssh`, `srun` and a host's session have said.
std::string session_log(const fs::path& files) {
  const auto log = read_text_tail(files.string() + ".log", 1024);
  return printable(trim_spaces(log ? *log : ""), 1024);
}

} // namespace

expected<std::vector<remote_host>> read_hosts(const std::string& file) {
  HANSE_TRY(const auto text, file == "slurm" ? slurm_hosts() : read_text_file(file, hosts_size_max));
  const bool by_srun = file == "slurm" && std::getenv("SLURM_JOB_ID");
  std::vector<remote_host> hosts;
  std::istringstream lines{text};
  std::size_t number = 0;
  for (std::string line; std::getline(lines, line);) {
    ++number;
    if (words_of(line).empty()) continue;
    auto host = parse_host(words_of(line));
    if (!host) return error{host.code(), file + ":" + std::to_string(number) + ": " + host.error().detail};
    host->by_srun = by_srun;
    hosts.push_back(*std::move(host));
  }
  if (!hosts.empty()) return hosts;
  return error{errc::bad_config, file == "slurm" ? "Slurm names no host; run this within salloc or sbatch"
                                                 : file + " lists no host; write one on each line, as after `ssh`"};
}

remote_hosts::remote_hosts(const host_options& options, used_files used, fs::path directory)
    : directory_(std::move(directory)), silence_max_(options.silence_max), abort_(options.abort),
      used_(std::move(used)) {}

remote_hosts::~remote_hosts() {
  relays_.clear();
  for (auto& h : hosts_) { // the end of its input ends a session
    h.heartbeats.reset();
    if (h.session) h.session->take_input();
  }
  const auto deadline = std::chrono::steady_clock::now() + logout_grace;
  for (auto& session : relay_sessions_) session.kill_at(deadline);
  for (auto& h : hosts_)
    if (h.session) h.session->kill_at(deadline);
}

/// Leaves a path of the host as it is, so a text may pass twice.
std::string remote_hosts::translated_text(const host& h, const std::string& text) const {
  const auto own = directory_.string();
  std::string result;
  for (std::size_t at = 0; at < text.size();) {
    const auto is_here = [&](const fs::path& path) { return has_path_at(text, at, path.native()); };
    if (is_here(directory_)) {
      result += h.directory.string();
      at += own.size();
      continue;
    }
    if (text[at] == '/' && h.needs_copies && !is_here(h.directory) && std::ranges::any_of(used_.named, is_here))
      result += (h.directory / files_folder).string();
    result += text[at++];
  }
  return result;
}

nlohmann::json remote_hosts::translated(nlohmann::json value, const std::string& node) const {
  if (value.is_string()) return translated_text(host_of(node), value.get<std::string>());
  if (value.is_structured())
    for (auto& inner : value) inner = translated(std::move(inner), node);
  return value;
}

fs::path remote_hosts::folder_at(const std::string& node, const fs::path& folder) const {
  const auto& h = host_of(node);
  return h.needs_copies ? h.directory / files_folder / folder.relative_path() : folder;
}

std::vector<std::string> remote_hosts::command(const host& h, const std::string& script,
                                               const std::vector<std::string>& arguments,
                                               std::vector<std::string> ssh_options) const {
  std::vector<std::string> there{"sh", "-c", script, "sh"};
  for (const auto& argument : arguments) there.push_back(translated_text(h, argument));
  if (h.by_srun) { // all steps share the job's processors and memory
    there.insert(there.begin(),
                 {"srun", "--quiet", "--overlap", "--whole", "--cpu-bind=none", "--mpi=none", "--nodes=1", "--ntasks=1",
                  "--nodelist=" + h.name, "--chdir=/", "--export=ALL", "--unbuffered"});
    return there;
  }
  // ssh hands one line to the user's shell on the host, which may be any.
  for (auto& word : there) word = shell_word(word);
  ssh_options.insert(ssh_options.begin(), {"ssh", "-S", h.files.string(), "-T", "-oBatchMode=yes"});
  ssh_options.insert(ssh_options.end(), h.ssh_options.begin(), h.ssh_options.end());
  ssh_options.insert(ssh_options.end(), {h.name, "exec " + joined(there, " ")});
  return ssh_options;
}

/// Runs a script on a host. `input` and `output` are open files, or -1.
expected<tool_output> remote_hosts::run(const host& h, const std::string& script,
                                        const std::vector<std::string>& arguments, int input, int output,
                                        const wait_limit& limit) const {
  std::string greeting;
  bool has_begun = false;
  const auto take = [&](std::string_view piece) -> expected<unit> {
    if (!has_begun) {
      const auto mark = greeting.append(piece).find(output_mark);
      has_begun = mark != greeting.npos;
      piece = has_begun ? std::string_view{greeting}.substr(mark + output_mark.size()) : "";
    }
    return output < 0 ? ok() : write_all(output, as_byte_view(piece), "the output of " + h.name);
  };
  const auto marked = "echo " + std::string{output_mark.substr(0, output_mark.size() - 1)} + "; " + script;
  auto done = run_tool(command(h, marked, arguments), {.input = input, .output = take, .limit = limit});
  if (!done) return error{done.code(), h.name + ": " + done.error().detail};
  return done;
}

/// Works for all hosts at once, and returns the first error.
expected<unit> remote_hosts::at_each_host(const std::function<expected<unit>(host&)>& work) {
  std::vector<std::future<expected<unit>>> results;
  for (auto& h : hosts_) results.push_back(std::async(std::launch::async, work, std::ref(h)));
  for (auto& result : results) HANSE_CHECK(result.get());
  return ok();
}

expected<std::unique_ptr<remote_hosts>> remote_hosts::connect(const host_options& options,
                                                              const std::vector<std::string>& nodes, used_files used,
                                                              const fs::path& directory, process_starter& starter,
                                                              const wait_limit& limit) {
  if (directory.string().find_first_of(":;%$\\") != std::string::npos)
    return error{errc::bad_value, directory.string() + ": ssh and the loader of programs give \":\", \";\", \"%\", "
                                                       "\"$\" and \"\\\" a meaning; set TMPDIR to a path without them"};
  HANSE_CHECK(write_new_file(directory / runner_mark, ""));
  std::unique_ptr<remote_hosts> all{new remote_hosts{options, std::move(used), directory}};
  const auto& hosts = options.machines;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (i < hosts.size()) all->hosts_.push_back({hosts[i], directory / ("_host" + std::to_string(i + 1)), directory});
    all->hosts_[i % hosts.size()].nodes.push_back(nodes[i]);
    all->places_[nodes[i]] = i % hosts.size();
  }
  const auto runner_waits = std::to_string(options.silence_max.count());
  const auto host_waits = std::to_string(2 * options.silence_max.count());
  for (auto& h : all->hosts_) {
    process_spec spec;
    spec.arguments = all->command(h, login_script,
                                  {directory, h.by_srun ? h.name : "", h.files.filename().string() + ".life",
                                   host_waits, directory / runner_mark},
                                  {"-M", "-oControlPersist=no", "-oConnectTimeout=" + runner_waits,
                                   "-oServerAliveInterval=" + runner_waits, "-oServerAliveCountMax=1"});
    spec.log = h.files.string() + ".log";
    spec.signals_by_input = true;
    spec.die_with_parent = !h.by_srun; // if srun is killed, so is its step, before it has removed the files
    HANSE_TRY(auto session, starter.start(std::move(spec)));
    h.output = session.take_output();
    h.session.emplace(std::move(session));
  }
  for (auto& h : all->hosts_) HANSE_CHECK(all->await_login(h, limit));
  HANSE_CHECK(all->compare_files(limit));
  return all;
}

expected<unit> remote_hosts::await_login(host& h, const wait_limit& limit) {
  line_channel output{unique_fd{::fcntl(h.output.get(), F_DUPFD_CLOEXEC, 0)}, hosts_size_max, limit.abort};
  while (true) {
    const auto line = output.read_line(limit.deadline);
    if (!line && line.error() == errc::cancelled) return line.error();
    if (!line) {
      const auto said = line.error() == errc::timed_out ? "no answer in time. " : "";
      return error{errc::unreachable, "cannot log in to " + h.name + (h.by_srun ? " by srun: " : " by ssh: ") + said +
                                          session_log(h.files)};
    }
    if (!h.address.empty()) {
      h.directory = *line;
      return ok();
    }
    const auto words = words_of(*line);
    if (words.size() != 2 || !classify_ip(words[0]) || (words[1] != "new" && words[1] != "old")) continue;
    h.address = words[0].find(':') == std::string::npos ? words[0] : "[" + words[0] + "]";
    h.shares_directory = words[1] == "old";
  }
}

/// A host that has the same files, as in a shared home, uses them in place. So its programs see all that lies there.
expected<unit> remote_hosts::compare_files(const wait_limit& limit) {
  if (used_.all.empty() && used_.folders.empty()) return ok();
  const auto checksums = directory_ / "_checksums";
  HANSE_CHECK(gather_files(used_, directory_ / files_folder, checksums, limit));
  std::error_code ignored; // gather_files has found it
  const auto here = fs::current_path(ignored);
  return at_each_host([&](host& h) -> expected<unit> {
    HANSE_TRY(const auto file, open_file(checksums));
    HANSE_TRY(const auto said, run(h, compare_script, {here, same_files_mark}, file.get(), -1, limit));
    h.needs_copies = said.errors.find(same_files_mark) == std::string::npos;
    return ok();
  });
}

expected<unit> remote_hosts::copy_cluster(const fs::path& program, process_starter& starter, const wait_limit& limit) {
  HANSE_CHECK(gather_program(program, used_, directory_ / program_folder, limit));
  const auto pack = [&](const fs::path& archive, std::vector<std::string> names) {
    names.insert(names.begin(), {"tar", "-C", directory_, "-I", "gzip -1", "-cf", archive});
    return run_tool(names, {.limit = limit});
  };
  const auto packed_program = directory_ / "_bin.tar.gz";
  if (!std::ranges::all_of(hosts_, &host::shares_directory)) HANSE_CHECK(pack(packed_program, {program_folder}));
  HANSE_CHECK(at_each_host([&](host& h) -> expected<unit> {
    if (h.shares_directory) return start_heartbeats(h, limit);
    const fs::path packed_nodes = h.files.string() + ".tar.gz";
    auto names = h.nodes;
    if (h.needs_copies) names.emplace_back(files_folder);
    HANSE_CHECK(pack(packed_nodes, std::move(names)));
    for (const auto& archive : {packed_program, packed_nodes}) {
      HANSE_TRY(const auto file, open_file(archive));
      HANSE_CHECK(run(h, R"(tar -C "$1" -xz)", {directory_}, file.get(), -1, limit));
    }
    return start_heartbeats(h, limit);
  }));
  for (const auto& h : hosts_) HANSE_CHECK(forward_sockets(h, starter, limit));
  return ok();
}

expected<unit> remote_hosts::start_heartbeats(host& h, const wait_limit& limit) {
  auto input = h.session->take_input();
  const auto has_begun = write_all(input.get(), as_byte_view("begin\n"), h.name);
  const auto on_loss = [this, &h] {
    if (abort_) abort_->set();
    if (!h.by_srun) h.session->signal(SIGKILL); // so that all sessions on its connection end at once
  };
  auto heartbeats = std::make_shared<heartbeat_sender>(std::move(input), std::move(h.output), silence_max_, on_loss);
  const auto started = has_begun ? heartbeats->start(limit) : has_begun;
  if (started) h.heartbeats = std::move(heartbeats);
  if (started || started.error() == errc::cancelled) return started;
  return error{errc::unreachable, "the copied program does not run on " + h.name + ": " + session_log(h.files)};
}

expected<unit> remote_hosts::forward_sockets(const host& h, process_starter& starter, const wait_limit& limit) {
  std::map<std::string, fs::path> sockets;
  for (const auto& node : h.nodes) sockets[node] = socket_here(directory_, node);
  if (!h.by_srun) { // the shared connection keeps what one of its sessions has asked for
    std::vector<std::string> forwards{"-oExitOnForwardFailure=yes"};
    for (const auto& [node, here] : sockets)
      forwards.push_back("-L" + here.string() + ":" + control_socket_of(h.directory, node).string());
    const auto done = run_tool(command(h, "true", {}, std::move(forwards)), {.limit = limit});
    return done ? ok() : error{done.code(), h.name + ": " + done.error().detail};
  }
  process_spec spec;
  spec.arguments = command(h, relay_script, {directory_ / program_folder, directory_});
  spec.log = h.files.string() + ".log";
  spec.signals_by_input = true;
  HANSE_TRY(auto session, starter.start(std::move(spec)));
  HANSE_TRY(auto relay, socket_relay::listen(sockets, session.take_output(), session.take_input()));
  relays_.push_back(std::move(relay));
  relay_sessions_.push_back(std::move(session));
  return ok();
}

expected<unit> remote_hosts::check() {
  return at_each_host([this](host& h) -> expected<unit> {
    const auto answer = h.heartbeats ? h.heartbeats->probe() : ok();
    if (answer) return ok();
    const auto why = answer.error() == errc::timed_out
                         ? "it has not answered for " + std::to_string(silence_max_.count()) +
                               " s; if it is only slow, raise --host-timeout"
                         : "its connection has ended; see " + h.files.string() + ".log";
    return error{errc::unreachable, "the host " + h.name + " is lost, with " + joined(h.nodes) + ": " + why};
  });
}

expected<fs::path> remote_hosts::send(const fs::path& file, const std::string& node, const wait_limit& limit) const {
  const auto there = directory_ / ("_sent" + std::to_string(++copies_)) / file.filename();
  HANSE_TRY(const auto opened, open_file(file));
  HANSE_CHECK(run(host_of(node), R"(umask 077; mkdir "$1" && cat >"$2")", {there.parent_path(), there}, opened.get(),
                  -1, limit));
  return fs::path{translated_text(host_of(node), there)};
}

expected<fs::path> remote_hosts::fetch(const fs::path& file, const std::string& node, const wait_limit& limit) const {
  const auto here = directory_ / ("_fetched" + std::to_string(++copies_));
  HANSE_TRY(const auto opened, open_file(here, O_WRONLY | O_CREAT | O_EXCL));
  HANSE_CHECK(run(host_of(node), R"(cat "$1")", {file}, -1, opened.get(), limit));
  return here;
}

control_result remote_hosts::ask(const std::string& node, const nlohmann::json& request, int file,
                                 const wait_limit& limit) const {
  const bool writes = (::fcntl(file, F_GETFL) & O_ACCMODE) == O_WRONLY;
  HANSE_TRY(const auto said,
            run(host_of(node), relay_script,
                {directory_ / program_folder, directory_, node, to_line(request), writes ? "output" : "input"},
                writes ? -1 : file, writes ? file : -1, limit));
  std::istringstream lines{said.errors};
  for (std::string line; std::getline(lines, line);)
    if (line.starts_with(relayed_answer_mark))
      if (auto answer = decode_reply(line.substr(relayed_answer_mark.size()))) return *std::move(answer);
  return error{errc::io_error, "no answer came back: " + printable(said.errors, 1024)};
}

process_spec remote_hosts::node_command(const std::string& node, const std::string& option) const {
  const auto* script = R"(cd "$2" && LD_LIBRARY_PATH=$1 exec "$1/hanse" node run --json --agent config.json $3)";
  return command_for(node, {"sh", "-c", script, "sh", directory_ / program_folder, directory_ / node, option});
}

process_spec remote_hosts::command_for(const std::string& node, const std::vector<std::string>& program) const {
  process_spec spec;
  const auto& h = host_of(node);
  auto words = program;
  for (auto& word : words) word = translated_text(h, word);
  const auto modules = used_.python.empty() ? std::vector<fs::path>{} : python_path();
  spec.arguments = command(h, guard_script,
                           {directory_ / program_folder, h.files.string() + ".life", shell_command_of(std::move(words)),
                            joined(std::vector<std::string>{modules.begin(), modules.end()}, ":")});
  spec.signals_by_input = true;
  return spec;
}

std::vector<std::string> remote_hosts::own_program() const {
  const auto folder = directory_ / program_folder;
  return {"env", "LD_LIBRARY_PATH=" + folder.string(), folder / "hanse"};
}

} // namespace hanse::app
