#include "hanse/cli/command.hpp"

#include "hanse/control/control_client.hpp"
#include "hanse/control/requests/messages.hpp"
#include "hanse/crypto/text.hpp"
#include "hanse/text/text_table.hpp"

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>
#include <ostream>
#include <thread>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;
using json_value = nlohmann::json;

/// How long a command waits for the socket of a node that is starting.
constexpr std::chrono::milliseconds starting_max{1'000};

/// Whether `detail` is a list of problems in a file, "FILE:LINE: …", as compilers write it.
bool is_problem_list(const std::string& detail) {
  for (auto colon = detail.find(':'); colon != std::string::npos; colon = detail.find(':', colon + 1)) {
    const auto end = std::min(detail.find_first_not_of("0123456789", colon + 1), detail.size());
    const auto digits = end - colon - 1;
    if (digits >= 1 && digits <= 9 && detail.compare(end, 2, ": ") == 0) return true;
  }
  return false;
}

/// The command that runs, such as `hanse node run`.
const CLI::App& running_command(const CLI::App& app) {
  const auto chosen = app.get_subcommands();
  return chosen.empty() ? app : running_command(*chosen.front());
}

/// Advice that only some commands can follow, because it names their options or their kind of file; may be empty.
std::string_view advice_for_command(const error& e, const CLI::App& program) {
  const auto& command = running_command(program);
  const auto group = command.get_parent() ? command.get_parent()->get_name() : "";
  if (e == errc::wrong_passphrase && command.get_option_no_throw("--passphrase-file"))
    return "Give the passphrase with --passphrase-file or HANSE_PASSPHRASE.";
  if (e == errc::timed_out && command.get_option_no_throw("--timeout"))
    return "Is the other node running and reachable? See hanse peers; or try a longer --timeout.";
  if (e != errc::bad_config) return {};
  if (group == "node")
    return "Compare with what `hanse node init DIR` writes, and with docs/reference/configuration.md.";
  if (group == "domain") return "Compare with docs/reference/domains.md.";
  if (group == "sim" || group == "cluster") return "Compare with docs/reference/scenarios.md.";
  return {};
}

/// What a person can do about an error; may be empty.
std::string_view advice_for(const error& e, const CLI::App& program) {
  // Only their text identifies failures of the operating system and SQLite.
  constexpr std::pair<std::string_view, std::string_view> by_text[] = {
      {"disk is full", "Free space on that disk (df -h); nothing that was confirmed is lost."},
      {"No space left", "Free space on that disk (df -h); nothing that was confirmed is lost."},
      {"not a database", "The file is damaged: put a backup back, or begin with an empty data_dir."},
      {"has a damaged row", "See docs/guide/backups.md."},
      {"database is locked", "Stop the other node first: hanse node stop."},
      {"Cannot assign requested address", "Listen on an address of this machine; ip address lists them."},
      {"serve_trust_min", "The operator of the node that refuses can raise its trust with hanse trust."},
      {"cannot log in to", "Try that login by hand, or take the host off the list."},
      {"it needs a relay", "Is the node running? Compare hanse peers and its log. For a relay, see docs/guide/nat.md."},
      {"(an address of this machine)", "Is the node running? Compare hanse peers and its log. If it runs on another "
                                       "machine, run hanse node doctor there."},
      {"advertised by a remote node",
       "See its addresses with hanse peers. In your network, set allow_private; behind a NAT, see docs/guide/nat.md."},
      {"this node relays nothing", "Name a node as the relay that was made with hanse node init --relay-at HOST."},
      {"has the form blocklace/2 already", "There is nothing to do."},
      {"is joining already", "It keeps asking; see hanse domain status. To begin anew, run hanse domain leave."},
      {"is leaving already", "It tells the other members for ten seconds. Join again after that."},
      {"not a ticket", "A ticket begins with hticket1; hanse node status prints a node's."}};
  constexpr std::pair<errc, std::string_view> by_code[] = {
      {errc::wrong_passphrase, "Give the passphrase with passphrase_file in the configuration or HANSE_PASSPHRASE."},
      {errc::bad_permissions, "Close it to others: chmod 600 for a file, chmod 700 for a directory."},
      {errc::already_exists, "Nothing is overwritten: choose another name, or remove the old one yourself."},
      {errc::bad_checksum, "It is damaged or mistyped: copy it again."},
      {errc::no_route, "Add a node that knows it: hanse add TICKET. See also: hanse engines, hanse peers."},
      {errc::no_address, "See its addresses with hanse peers; allow_private or schemes may exclude them."},
      {errc::untrusted, "Ask why: hanse why DEST."},
      {errc::constraint, "Ask why: hanse why DEST."},
      {errc::unreachable, "Is the node running? Compare hanse peers and the node's log."},
      {errc::link_closed, "Is the node running? Compare hanse peers and the node's log."},
      {errc::wrong_peer, "Another node answers at that address: get a new ticket from the one you mean."},
      {errc::timed_out, "Is the other node running and reachable? See hanse peers."},
      {errc::unsupported_protocol, "See what it speaks: hanse engines."},
      {errc::unsupported_version, "See what it speaks: hanse engines."},
      {errc::schema_mismatch, "The body is a JSON list with the handler's arguments, such as '[\"add\", 3, 4]'."},
      {errc::engine_down, "See which engines run: hanse engines."},
      {errc::bad_proof, "Ask the operator of an introducer for the domain's current key file."}};
  for (const auto& [text, advice] : by_text)
    if (e.detail.find(text) != e.detail.npos) return advice;
  if (const auto advice = advice_for_command(e, program); !advice.empty()) return advice;
  for (const auto& [code, advice] : by_code)
    if (e == code) return advice;
  return {};
}

/// Prints an error for scripts, if they asked for JSON.
void print_error_as_json(const command_context& c, const error& e, std::string_view advice) {
  if (!c.json) return;
  json_value why{{"code", std::string{to_string(e.code)}},
                 {"detail", without_invitations(e.detail)},
                 {"advice", std::string{advice}}};
  if (!c.outcome.empty()) why["outcome"] = c.outcome;
  if (!c.trace.empty()) why["trace"] = c.trace;
  c.out << to_line({{"error", why}}, 2) << std::endl;
}

} // namespace

void command_context::print(const nlohmann::json& result, const std::function<void()>& human) {
  if (json)
    out << to_line(result, 2) << std::endl;
  else
    human();
}

void command_context::fail(std::string_view doing, const error& e) {
  exit_code = exit_failed;
  // A detail of the form "what happened; what to do" already has better advice than its code would give.
  const bool complete = e.detail.find("; ") != e.detail.npos && !is_problem_list(e.detail) &&
                        !e.detail.ends_with("it needs a relay"); // that is only one possible cause
  const auto advice = complete ? std::string_view{} : advice_for(e, program);
  // A list of problems is printed as it is, so that editors find FILE:LINE as in a compiler's output.
  if (e.code == errc::bad_config && is_problem_list(e.detail))
    err << without_invitations(e.detail) << "\nhanse: cannot " << doing << ": the file has errors\n";
  else
    err << "hanse: cannot " << without_invitations(printable(doing)) << ": " << to_string(e) << '\n';
  if (!advice.empty()) err << "       " << advice << '\n';
  print_error_as_json(*this, e, advice);
}

void command_context::usage_error(std::string_view what) {
  exit_code = exit_usage;
  err << "hanse: " << without_invitations(std::string{what}) << "\n       Run with --help for an example.\n";
}

std::vector<std::string> command_context::places() const {
  if (nodes.empty()) return sockets;
  const auto through = choose_socket(sockets.empty() ? "" : sockets.front()).string() + '@';
  std::vector<std::string> all;
  for (const auto& node : nodes) all.push_back(through + node);
  return all;
}

std::filesystem::path command_context::socket() const {
  const auto all = places();
  return choose_socket(all.empty() ? "" : all.front());
}

std::optional<nlohmann::json> command_context::ask(std::string_view doing, const json_value& request,
                                                   std::chrono::milliseconds timeout) {
  constexpr std::uint64_t grace_ms = 2'000; // so that the node times out first, with a better error
  if (const auto own_ms = request.value("timeout_ms", std::uint64_t{0}); own_ms != 0)
    timeout = std::max(timeout, std::chrono::milliseconds{own_ms + grace_ms});
  const auto place = socket();
  const auto path = split_node_address(place).first;
  std::error_code ignored;
  const auto give_up = steady_now() + starting_max;
  const bool is_call = request.value("command", "") == send_request::info.command;
  progress_watch watch;
  if (is_call)
    watch = [&](const json_value& line) {
      const auto said = read_reply<send_request::progress>(line);
      if (said) outcome = said->outcome;
      if (said && said->trace) trace = to_string(said->trace);
    };
  auto result = ask_node(place, request, timeout, nullptr, -1, watch);
  // A script may have just run `hanse node run … &`.
  while (!result && is_not_up(result.error(), place) &&
         fs::exists(fs::absolute(path).parent_path().parent_path(), ignored) && steady_now() < give_up) {
    std::this_thread::sleep_for(std::chrono::milliseconds{50});
    result = ask_node(place, request, timeout, nullptr, -1, watch);
  }
  if (result) return *std::move(result);
  if (is_call && (outcome == "failed" || result.error() == errc::engine_error)) {
    // The handler has chosen the code, so Hanse's advice for that code does not apply.
    exit_code = exit_failed;
    err << "hanse: the engine has answered with an error: " << to_string(result.error()) << '\n';
    print_error_as_json(*this, result.error(), "");
  } else {
    fail_to_ask(outcome == "in_doubt" ? "tell whether the message was handled" : doing, result.error());
  }
  if (!trace.empty()) err << "       See its steps: hanse trace " << trace << '\n';
  return std::nullopt;
}

void command_context::fail_to_ask(std::string_view doing, const error& e) {
  fail(doing, is_not_up(e, socket()) ? no_node_at(socket()) : e);
}

} // namespace hanse::app
