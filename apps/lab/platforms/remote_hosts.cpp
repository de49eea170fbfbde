// Each host runs one session, which creates the cluster's directory, runs `hanse cluster host` once the program has
// arrived, and then removes the directory. With ssh, all other sessions share its connection (ControlMaster), or log
// in by themselves when sshd allows no more sessions on it (MaxSessions). Each node has a session, too, with a guard
// that kills the node when `hanse cluster host` ends.
//
// The scripts are constants. Names and paths reach them as arguments, so no shell reads them as code.
#include "hanse/lab/platforms/remote_hosts.hpp"

#include "hanse/crypto/text.hpp"
#include "hanse/lab/platforms/heartbeats.hpp"
#include "hanse/lab/platforms/host_deployment.hpp"
#include "hanse/lab/platforms/platform.hpp"
#include "hanse/lab/platforms/process_guard.hpp"
#include "hanse/lab/platforms/socket_relay.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"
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
constexpr std::size_t logins_at_once = 8; // sshd refuses logins when ten are under way (MaxStartups)
constexpr int status_of_failed_ssh = 255;
constexpr auto last_words_max = std::chrono::seconds{1}; // for a session to end after it has closed its output
constexpr auto logout_grace = std::chrono::seconds{3};   // for the hosts to remove their files
constexpr const char* program_folder = "_bin";           // no node's name begins with "_"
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
    R"(read -r begin && "$dir/_bin/start-hanse" cluster host "$dir/$socket" $seconds; )"
    R"([ $? != 126 ] || echo "this host forbids executing programs in ${dir%/*}; )"
    R"(set TMPDIR for the runner to a directory in which the host allows that" >&2; )"
    R"([ $made = old ] || until rm -rf "$dir"; do sleep 1; done)";

/// Runs the shell command $3 under a guard from the folder $1, which the socket $2 keeps alive. The command gets the
/// packages in that folder, but not the libraries. Python looks in $4 last.
constexpr const char* guard_script =
    R"(echo; [ ! -d "$1/python" ] || export PYTHONPATH="$1/python${PYTHONPATH:+:$PYTHONPATH}"; )"
    R"([ -z "$4" ] || export PYTHONPATH="${PYTHONPATH:+$PYTHONPATH:}$4"; )"
    R"(exec "$1/start-hanse" cluster guard --host "$2" "$3")";

/// Reads a list of checksums. Prints the mark $2 if the folder $1 exists and all listed files match.
constexpr const char* compare_script =
    R"(if [ -d "$1" ] && cd / && sha256sum -c >/dev/null 2>&1; then echo "$2" >&2; else cat >/dev/null; fi)";
constexpr const char* same_files_mark = "hanse-has-the-same-files";

/// Runs `hanse cluster relay` from the folder $1 with the other arguments.
constexpr const char* relay_script = R"(bin=$1; shift; exec "$bin/start-hanse" cluster relay "$@")";

/// Comes before the output of a script, and after all that login scripts print.
constexpr std::string_view output_mark = "hanse-output-begins\n";

/// Splits a line at its spaces, up to a comment. Quotation marks of either kind keep a word together, as in a shell.
expected<std::vector<std::string>> words_of(const std::string& line) {
  std::vector<std::string> words;
  bool is_in_word = false;
  char quote = 0;
  for (const char c : line) {
    if (quote == 0 && c == '#') break;
    const bool is_gap = quote == 0 && std::isspace(static_cast<unsigned char>(c)) != 0;
    if (!std::exchange(is_in_word, !is_gap) && !is_gap) words.emplace_back();
    if (quote == 0 && (c == '"' || c == '\''))
      quote = c;
    else if (c == quote)
      quote = 0;
    else if (!is_gap)
      words.back() += c;
  }
  if (quote != 0) return error{errc::bad_config, std::string{"the quotation mark "} + quote + " is not closed"};
  return words;
}

/// Finds the host's name among the options of ssh.
expected<remote_host> parse_host(const std::vector<std::string>& words) {
  constexpr std::string_view take_a_value = "BbcDEeFIiJLlmOoPpQRSWw";
  remote_host host;
  bool is_value = false;
  for (const auto& word : words) {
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
  std::string words{trim_spaces(log ? *log : "")};
  std::erase(words, '\r');
  std::ranges::replace(words, '\n', ' ');
  return printable(words, 1024);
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
    const auto words = words_of(line);
    if (words && words->empty()) continue;
    auto host = words ? parse_host(*words) : words.error();
    if (!host) return error{host.code(), file + ":" + std::to_string(number) + ": " + host.error().detail};
    host->by_srun = by_srun;
    hosts.push_back(*std::move(host));
  }
  if (!hosts.empty()) return hosts;
  return error{errc::bad_config, file == "slurm" ? "Slurm names no host; run this within salloc or sbatch"
                                                 : file + " lists no host; write one on each line, as after `ssh`"};
}

/// Counts as a login while it lives, and waits until there are few enough. The count is that of all hosts, because
/// several names may lead to one sshd, or through one. Slurm has no such limit.
class remote_hosts::login_turn {
public:
  explicit login_turn(const remote_hosts& all) : all_(all) {
    std::unique_lock lock{all_.logins_mutex_};
    all_.login_ended_.wait(lock, [this] { return all_.logins_ < logins_at_once || all_.hosts_.front().by_srun; });
    ++all_.logins_;
  }
  ~login_turn() {
    const std::lock_guard lock{all_.logins_mutex_};
    --all_.logins_;
    all_.login_ended_.notify_one();
  }
  login_turn(const login_turn&) = delete;
  login_turn& operator=(const login_turn&) = delete;

private:
  const remote_hosts& all_;
};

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
  const auto seconds = std::to_string(silence_max_.count());
  ssh_options.insert(ssh_options.begin(),
                     {"ssh", "-S", h.files.string(), "-T", "-oBatchMode=yes", "-oConnectTimeout=" + seconds,
                      "-oServerAliveInterval=" + seconds, "-oServerAliveCountMax=1"});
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
  std::optional<login_turn> turn{std::in_place, *this};
  const auto take = [&](std::string_view piece) -> expected<unit> {
    turn.reset();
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
  const auto host_waits = std::to_string(2 * options.silence_max.count());
  HANSE_CHECK(all->at_each_host([&](host& h) -> expected<unit> {
    process_spec spec;
    spec.arguments = all->command(h, login_script,
                                  {directory, h.by_srun ? h.name : "", h.files.filename().string() + ".life",
                                   host_waits, directory / runner_mark},
                                  {"-M", "-oControlPersist=no"});
    spec.log = h.files.string() + ".log";
    spec.signals_by_input = true;
    spec.die_with_parent = !h.by_srun; // if srun is killed, so is its step, before it has removed the files
    const login_turn turn{*all};
    HANSE_TRY(auto session, starter.start(std::move(spec)));
    h.output = session.take_output();
    h.session.emplace(std::move(session));
    return all->await_login(h, limit);
  }));
  HANSE_CHECK(all->compare_files(limit));
  return all;
}

expected<unit> remote_hosts::await_login(host& h, const wait_limit& limit) {
  line_channel output{unique_fd{::fcntl(h.output.get(), F_DUPFD_CLOEXEC, 0)}, hosts_size_max, limit.abort};
  for (std::string last_line;;) {
    const auto line = output.read_line(limit.deadline);
    if (!line && line.error() == errc::cancelled) return line.error();
    const bool has_ended = !line && h.session->ended(steady_now() + last_words_max);
    if (has_ended && !h.by_srun && !h.session->has_exited_with(status_of_failed_ssh))
      return error{errc::permission_denied,
                   "the host " + h.name + " accepts the login, but does not execute the runner's commands: " +
                       std::string{trim_spaces(printable(last_line, 1024) + ' ' + session_log(h.files))}};
    if (!line) {
      const auto said = line.error() == errc::timed_out ? "no answer in time. " : "";
      return error{errc::unreachable, "cannot log in to " + h.name + (h.by_srun ? " by srun: " : " by ssh: ") + said +
                                          session_log(h.files)};
    }
    if (!h.address.empty()) {
      h.directory = *line;
      return ok();
    }
    if (!line->empty()) last_line = *line;
    std::istringstream said{*line};
    const std::vector<std::string> words{std::istream_iterator<std::string>{said}, {}};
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

expected<unit> remote_hosts::copy_cluster(const fs::path& program, const wait_limit& limit) {
  HANSE_CHECK(gather_program(program, used_, directory_ / program_folder, limit));
  const auto pack = [&](const fs::path& archive, std::vector<std::string> names) {
    names.insert(names.begin(), {"tar", "-C", directory_, "-I", "gzip -1", "-cf", archive});
    return run_tool(names, {.limit = limit});
  };
  const auto packed_program = directory_ / "_bin.tar.gz";
  if (!std::ranges::all_of(hosts_, &host::shares_directory)) HANSE_CHECK(pack(packed_program, {program_folder}));
  return at_each_host([&](host& h) -> expected<unit> {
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
  });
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
  h.session->ended(steady_now() + last_words_max);
  return error{errc::unreachable, "the copied program does not run on " + h.name + ": " + session_log(h.files)};
}

expected<unit> remote_hosts::forward_sockets(process_starter& starter, const wait_limit& limit) {
  if (!hosts_.front().by_srun) return at_each_host([&](host& h) { return forward_by_ssh(h, limit); });
  for (const auto& h : hosts_) HANSE_CHECK(forward_by_relay(h, starter));
  return ok();
}

/// The shared connection keeps what one of its sessions has asked for. A host refuses a forwarding only when it is
/// used.
expected<unit> remote_hosts::forward_by_ssh(const host& h, const wait_limit& limit) const {
  const auto probe = h.files.string() + ".probe";
  std::vector<std::string> forwards{"-oExitOnForwardFailure=yes",
                                    "-L" + probe + ":" + translated_text(h, h.files.string() + ".life")};
  for (const auto& node : h.nodes)
    forwards.push_back("-L" + socket_here(directory_, node) + ":" + control_socket_of(h.directory, node).string());
  const auto done = run_tool(command(h, "true", {}, std::move(forwards)), {.limit = limit});
  if (!done) return error{done.code(), h.name + ": " + done.error().detail};
  const auto probed = probe_lifeline(probe, limit);
  if (probed || probed.code() == errc::cancelled || probed.code() == errc::timed_out) return probed;
  return error{errc::permission_denied,
               "the host " + h.name +
                   " forbids forwarding the control sockets of its nodes; its sshd needs "
                   "AllowStreamLocalForwarding and AllowTcpForwarding, and your key must not be restricted"};
}

expected<unit> remote_hosts::forward_by_relay(const host& h, process_starter& starter) {
  std::map<std::string, fs::path> sockets;
  for (const auto& node : h.nodes) sockets[node] = socket_here(directory_, node);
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

expected<child_process> remote_hosts::start(process_spec spec, process_starter& starter,
                                            const stop_event* abort) const {
  const login_turn turn{*this};
  HANSE_TRY(auto process, starter.start(std::move(spec)));
  process.await_output({steady_now() + silence_max_, abort}); // guard_script begins with an empty line
  return process;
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
  const auto there = directory_ / sent_files_folder / std::to_string(++copies_) / file.filename();
  HANSE_TRY(const auto opened, open_file(file));
  HANSE_CHECK(run(host_of(node), R"(umask 077; mkdir -p "$1" && cat >"$2")", {there.parent_path(), there}, opened.get(),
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
  const auto* script = R"(cd "$2" && exec "$1/start-hanse" node run --json --agent config.json $3)";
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
  return {directory_ / program_folder / program_starter};
}

} // namespace hanse::app
