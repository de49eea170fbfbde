// hanse domain publish, join, invite, leave, expel, promote, members, status, graph, find: the commands that ask a
// running node. domain_command.cpp has those that work with files.
#include "hanse/cli/request_command.hpp"
#include "hanse/cli/watch/lace_picture.hpp"
#include "hanse/control/control_client.hpp"
#include "hanse/node/config/domain_file.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <unistd.h>

#include <algorithm>
#include <thread>

namespace hanse::app {

command_adder add_value_commands;     // value_command.cpp
command_adder add_owner_commands;     // owner_command.cpp
command_adder add_sync_file_commands; // sync_file_command.cpp

namespace {

namespace fs = std::filesystem;
using std::chrono::milliseconds;

constexpr milliseconds join_poll_min{2}, join_poll_max{100};
constexpr std::chrono::seconds expel_pause{5}; // at a terminal; a question would stop scripts that have one
constexpr milliseconds removal_timeout{15'000};
constexpr milliseconds confirmation_timeout{3'000}; // then `join` returns, even if the new member may not write yet

std::string clock_text(std::uint64_t ms) {
  return ms != 0 ? time_text(ms, "%Y-%m-%d %H:%M:%S") : "-";
}

/// Prints nothing if the value is empty.
void print_labelled(command_context& c, std::string label, const std::string& value) {
  label.resize(std::max<std::size_t>(15, label.size() + 1), ' ');
  if (!value.empty()) c.out << label << printable(value) << '\n';
}

void print_membership(command_context& c, const domain_overview& d) {
  using std::to_string;
  const auto line = std::bind_front(print_labelled, std::ref(c));
  line("lacks", d.awaits_history ? "the history that it had before it lost its data" : d.lacks);
  if (d.started_late) line("started", clock_text(d.founded_ms) + ", long after its configuration was signed");
  line("members", to_string(d.members));
  line("blocks", to_string(d.blocks));
  line("state", d.state.value_or("").substr(0, 16));
  const auto& cp = d.checkpoint;
  if (cp.version != 0)
    line("checkpoint", to_string(cp.version) + ", of " + to_string(cp.covered) + " blocks; " + to_string(cp.dropped) +
                           " without payload" + (cp.archived ? "" : "; no archive"));
  if (cp.archives_taken + cp.archives_failed != 0)
    line("archives", to_string(cp.archives_taken) + " taken, " + to_string(cp.archives_failed) + " failed");
  if (!d.may_write) line("writes", "not yet: other members have to confirm this node's newest block");
}

void print_status(command_context& c, const domain_overview& d) {
  const auto line = std::bind_front(print_labelled, std::ref(c));
  line("domain", to_string(d.domain));
  line("name", d.name);
  line("version", std::to_string(d.version));
  line("role", d.introduces && d.role == "member" ? "member, introducer" : d.role);
  if (d.why) line("why", d.why->code + ": " + d.why->detail);
  line("instance", d.instance);
  if (d.level) line("level", std::to_string(*d.level));
  line("who may join", d.auth == "psk" ? "everybody with the pre-shared key" : "everybody");
  for (const auto& [kind, p] : d.protocols) line(kind, p.protocol);
  for (const auto& i : d.introducers) line("introducer", to_string(i));
  for (const auto& old : d.predecessors) line("inherited from", to_string(old));
  if (d.heir) line("succeeded by", to_string(*d.heir));
  if (d.role == "member") print_membership(c, d);
  for (const auto& b : d.forked) line("forked", to_string(b) + ": its key writes at two places; stop the copy");
  if (!d.join) return;
  if (d.join->asks) line("asks", to_string(*d.join->asks));
  for (const auto& t : d.join->tries) line("passed over", to_string(t.introducer) + ": " + t.why.value_or(""));
}

/// Prints the status of a domain that the node has just entered, and warns if the domain may have lost its history.
void print_entered(command_context& c, const domain_overview& d) {
  c.print(d, [&] { print_status(c, d); });
  if (c.json) return;
  if (d.awaits_history)
    c.err << "hanse: this node has lost its data since the domain's configuration named it as an introducer.\n"
             "       It admits nobody and serves no values until it has the domain's history.\n"
             "       Start a member, or `hanse domain import` a member's file here.\n"
             "       If the domain is new, run `hanse domain assume-current`.\n";
  else if (d.started_late)
    c.err << "hanse: the domain was started long after its configuration was signed. Its introducer may have lost its "
             "disk.\n"
             "       If the domain has run before, a write now replaces the value that the absent members have.\n"
             "       So first start one of them, or `hanse domain import` one of their files at the introducer.\n";
}

void print_roles(command_context& c, const domain_status_request::reply& answer) {
  const auto& domains = answer.domains;
  for (std::size_t i = 0; i < domains.size(); ++i) {
    if (i > 0) c.out << '\n';
    print_status(c, domains[i]);
  }
  if (domains.empty()) c.out << "This node knows no domain. Join one: hanse domain join INVITATION\n";
}

void print_member_table(command_context& c, const domain_members_request::reply& answer) {
  text_table table{{"member", "name", ">level", "since", "online", "last seen", "note"}};
  for (const auto& m : answer.members)
    table.add({to_string(m.id), printable(m.name), std::to_string(m.level), clock_text(m.since_ms),
               m.online ? "yes" : "no", m.online ? "now" : clock_text(m.last_seen_ms.value_or(0)),
               m.forked ? "forked, because its key writes at two places: stop the copy" : ""});
  table.print(c.out);
}

struct enter_options {
  std::string advert, psk_file, instance;
  std::uint32_t timeout_ms = 30'000;
  bool publishes = false;
};

/// Returns the ticket in `what`: a ticket, a file, or the identity of a domain, whose ticket other nodes are asked
/// for.
std::optional<std::string> ticket_of(command_context& c, const std::string& what, milliseconds timeout) {
  if (identity::parse(what) || ((what.starts_with("hk1") || what.starts_with("hg1")) && !fs::exists(what))) {
    auto found = c.ask("find the domain", domain_find_request{what}, timeout);
    if (!found) return std::nullopt;
    return found->ticket;
  }
  const auto invited = read_invitation(what);
  if (invited) return to_string(*invited);
  c.fail("read the domain's advert", invited.error());
  return std::nullopt;
}

/// Waits until it is decided whether this node is a member, and then a moment for other members to let it write.
void await_role(command_context& c, domain_overview now, milliseconds timeout) {
  const auto end = std::chrono::steady_clock::now() + timeout;
  auto writes_by = std::chrono::steady_clock::time_point::max();
  const auto is_decided = [&] {
    if (now.role == "joining" || !now.lacks.empty()) return false;
    if (now.role != "member" || now.may_write) return true;
    const auto asked = std::chrono::steady_clock::now();
    if (writes_by == std::chrono::steady_clock::time_point::max()) writes_by = asked + confirmation_timeout;
    return asked >= writes_by;
  };
  for (auto pause = join_poll_min; !is_decided() && std::chrono::steady_clock::now() < end;
       pause = std::min(pause + pause / 2, join_poll_max)) {
    std::this_thread::sleep_for(pause);
    auto answer = c.ask("ask for the domain", domain_status_request{to_string(now.domain)});
    if (!answer) return;
    now = answer->domains.at(0);
  }
  if (!now.lacks.empty())
    return c.fail("join the domain", {errc::timed_out, "this node is admitted, but still lacks " + now.lacks});
  if (now.role == "member") return print_entered(c, now);
  error why{errc::timed_out,
            "no introducer has admitted this node yet; it keeps asking, as `hanse domain status` shows"};
  if (now.join)
    for (const auto& t : now.join->tries)
      why.detail += "\n       " + to_string(t.introducer) + " said: " + printable(t.why.value_or(""));
  if (now.why) {
    why = {errc::permission_denied, printable(now.why->code + ": " + now.why->detail)};
    if (now.why->code == "bad_proof") why = {errc::bad_proof, printable(now.why->detail)};
  }
  c.fail("join the domain", why);
}

void enter(command_context& c, const enter_options& o) {
  const milliseconds timeout{o.timeout_ms};
  const auto ticket = ticket_of(c, o.advert, timeout);
  if (!ticket) return;
  advert_with_keys request{*ticket};
  if (!o.psk_file.empty()) request.key_file = fs::absolute(o.psk_file);
  const auto generated = psk_file_beside(o.advert);
  if (std::error_code ignored; o.psk_file.empty() && fs::exists(generated, ignored)) {
    request.default_key_file = fs::absolute(generated);
    // A node that runs as a service or on another machine cannot read that file, so it gets the keys, too.
    auto keys = load_psk_file(generated);
    if (!keys) return c.fail("read " + generated.string(), keys.error());
    if (auto read = parse_invitation(*ticket))
      request.advert = to_string(invitation{read->advert, *std::move(keys), read->moved_introducers});
  }
  if (o.publishes) {
    if (const auto published = c.ask("publish the domain", domain_publish_request{request}))
      print_entered(c, *published);
  } else if (const auto entered = c.ask("join the domain", domain_enter_request{request, o.instance})) {
    await_role(c, *entered, timeout);
  }
}

void add_entrances(CLI::App& domain, command_context& context) {
  auto [publish, p] =
      add_command(domain, context, "publish", "Start a signed domain at an introducer, or publish its next version",
                  enter, "Example:\n  hanse domain publish lab.json");
  p.publishes = true;
  publish.add_option("ADVERT|TICKET", p.advert, "A signed domain file, or a ticket (hdomain1…)")->required();
  auto [join, j] =
      add_command(domain, context, "join", "Become a member of a domain", enter,
                  "Example:\n  hanse domain join hinvite1…\n  hanse domain join hdomain1… --psk-file lab.psk\n\n"
                  "The node stays in the domain after a restart. Leave the key file where it is.");
  join.add_option("ADVERT|TICKET", j.advert,
                  "An invitation (hinvite1…), a ticket (hdomain1…), a file, or the identity of a domain")
      ->required();
  const auto* key_help = "The file with the domain's pre-shared keys; by default lab.psk beside lab.json";
  publish.add_option("--psk-file", p.psk_file, key_help);
  join.add_option("--psk-file", j.psk_file, key_help);
  join.add_option("--instance", j.instance, "The instance to join; by default any");
  join.add_option("--timeout", j.timeout_ms, "Milliseconds to wait")
      ->capture_default_str()
      ->check(CLI::Range(1, 3'600'000));
}

/// Adds a command about one domain. `example` follows the domain's name in the example of --help.
template <request_type Request>
std::pair<CLI::App&, Request&> about_domain(CLI::App& domain, command_context& context, const char* name,
                                            const char* about, const std::string& example, const char* doing,
                                            void (*show)(command_context&, const typename Request::reply&)) {
  const auto line = "hanse domain " + std::string{name} + " lab" + example;
  auto added = add_question<Request>(domain, context, name, about, line, doing, show);
  added.first.add_option("DOMAIN", added.second.domain, "The domain's identity, or its name")->required();
  return added;
}

void print_change(command_context& c, const domain_done& answer) {
  c.out << "done: " << answer.done << '\n';
}

struct removal_options {
  std::string domain, member, successor;
  bool replaces = false, erases_content = false, force = false;
};

/// Says what the domain loses with a member. Returns false if it is known to lose nothing.
bool print_losses(command_context& c, const removal_options& o, const removed_member& answer) {
  for (const auto& topic : answer.last_copies) c.err << "hanse: " << o.member << ' ' << printable(topic.says) << ".\n";
  if (answer.replica_bytes != 0)
    c.err << "hanse: this node holds " << size_text(answer.replica_bytes) << " of replicas for " << o.member
          << (o.erases_content ? ", which are erased.\n" : ". They stay, but nobody repairs them any more.\n");
  return !answer.last_copies.empty();
}

/// Gives a person at a terminal time to stop a removal that loses something. Returns whether it has warned.
bool warn_of_removal(command_context& c, const removal_options& o, request_type auto request) {
  if (c.json || ::isatty(STDERR_FILENO) != 1 || ::tcgetpgrp(STDIN_FILENO) != ::getpgrp()) return false;
  request.preview = true;
  const auto preview = ask_node(c.socket(), request, removal_timeout); // the removal itself will report an error
  if (!preview || !print_losses(c, o, *preview)) return false;
  c.err << "Press Ctrl-C within " << expel_pause.count() << " seconds to keep " << o.member << ", and copy its data.\n"
        << std::flush;
  std::this_thread::sleep_for(expel_pause);
  return true;
}

/// Expels or replaces a member. What it prints afterwards must be advice that can still be followed.
void ask_to_remove(command_context& c, const removal_options& o, const char* doing, const request_type auto& request) {
  const bool has_warned = warn_of_removal(c, o, request);
  const auto answer = c.ask(doing, request, removal_timeout);
  if (!answer) return;
  c.print(*answer, [&] { c.out << "done: " << answer->done.value_or("") << '\n' << std::flush; });
  if (answer->forgotten)
    c.err << "hanse: this node has also forgotten the member. Other members that have added it must run `hanse "
             "forget`.\n";
  if (c.json) return;
  if (answer->rotated)
    c.out << "The pre-shared key is rotated, so all invitations have ended. `hanse domain invite` at an introducer\n"
             "prints a new one.\n";
  for (const auto& rule : answer->ended_entries) c.out << "no longer admits it: " << printable(rule) << '\n';
  if (!has_warned) print_losses(c, o, *answer);
  c.err << "hanse: keep that node's data_dir for now. `hanse node doctor` there names the content of which it\n"
           "       may have the last copy; this node cannot know that.\n"
           "       If you miss data and still trust the node, admit it again with `hanse domain promote`,\n"
           "       run `hanse domain join` there, copy the data, and repeat this command.\n";
}

void remove_member(command_context& c, const removal_options& o) {
  const member_to_remove member{o.domain, o.member};
  if (o.replaces) return ask_to_remove(c, o, "replace the member", domain_replace_request{member, o.successor});
  ask_to_remove(c, o, "expel the member", domain_expel_request{member, o.erases_content, o.force});
}

void print_left(command_context& c, const domain_leave_request::reply& answer) {
  print_change(c, answer);
  if (!answer.left_behind) return;
  for (const auto& says : *answer.left_behind) c.err << "hanse: " << printable(says) << '\n';
  c.err << "hanse: the members can get that data only if this node joins again, so keep its data_dir\n";
}

void add_operations(CLI::App& domain, command_context& context) {
  auto [leaving, leave] = about_domain<domain_leave_request>(domain, context, "leave", "Leave a domain", "",
                                                             "leave the domain", print_left);
  leaving.add_flag("--force", leave.force, "Even if other members can get some events or files only from this node");
  const auto add_removal = [&](const char* name, const char* about, const char* footer) {
    auto removal = add_command(domain, context, name, about, remove_member, footer);
    removal.first.add_option("DOMAIN", removal.second.domain, "The domain's identity, or its name")->required();
    removal.first.add_option("MEMBER", removal.second.member, "The node's identity, or its name")->required();
    return removal;
  };
  auto [expelling, x] = add_removal("expel", "Expel a member, which then cannot join again by itself",
                                    "The members keep the files that it has delivered.\n\n"
                                    "Example:\n  hanse domain expel lab node3");
  auto* erasing = expelling.add_flag("--erase-content", x.erases_content,
                                     "Also erase the replicas of its files at all members; needs --force");
  expelling.add_flag("--force", x.force, "Erase them although they may be the last copies")->needs(erasing);
  auto [replacing, r] =
      add_removal("replace", "Give a member's place to another identity, as its key was lost or stolen",
                  "Example:\n  hanse domain replace lab node3 hk1…");
  r.replaces = true;
  replacing.add_option("IDENTITY", r.successor, "The identity of the node that takes its place")->required();
  auto [promoting, promote] =
      about_domain<domain_promote_request>(domain, context, "promote", "Change a member's level, or admit a node",
                                           " node3 --level 5", "change the level", print_change);
  promoting.add_option("MEMBER", promote.member, "The node's identity, or its name")->required();
  promoting.add_option("--level", promote.level, "1 to 254; a smaller number may do more")
      ->required()
      ->check(CLI::Range(1, 254));
  about_domain<domain_assume_current_request>(
      domain, context, "assume-current",
      "Declare that this node's data is complete, so that it need not wait for other members", "", "go on",
      print_change);
}

void print_invitation(command_context& c, const domain_invite_request::reply& answer) {
  if (!answer.invitation)
    return c.fail("make an invitation", {errc::not_found, "this node lacks the pre-shared key; ask an introducer"});
  c.out << *answer.invitation << '\n';
}

void print_found_domain(command_context& c, const domain_find_request::reply& answer) {
  c.out << "name           " << printable(answer.name) << "\nversion        " << answer.version << "\nticket         "
        << answer.ticket << '\n';
}

struct graph_options {
  domain_graph_request request;
  std::string out;
};

void draw_domain(command_context& c, const graph_options& o) {
  const auto graph = c.ask("draw the domain", o.request, std::chrono::seconds{15});
  if (!graph) return;
  c.print(*graph, [&] {
    const auto picture = draw_lace(*graph);
    if (o.out.empty())
      c.out << picture;
    else if (auto written = replace_file(o.out, picture, 0644); !written)
      c.fail("write " + o.out, written.error());
  });
}

void add_questions(CLI::App& domain, command_context& context) {
  about_domain<domain_members_request>(domain, context, "members", "List the members of a domain", "",
                                       "list the members", print_member_table);
  auto [status, s] =
      add_question<domain_status_request>(domain, context, "status", "Show the node's role in its domains",
                                          "hanse domain status", "ask for domains", print_roles);
  status.add_option("DOMAIN", s.domain, "The domain's identity, or its name");
  about_domain<domain_invite_request>(domain, context, "invite",
                                      "Print an invitation: the domain's ticket with its pre-shared key", "",
                                      "make an invitation", print_invitation);
  about_domain<domain_find_request>(domain, context, "find", "Ask other nodes for a domain's advert", "",
                                    "find the domain", print_found_domain);
  auto [graph, g] = add_command(domain, context, "graph", "Draw a domain's blocklace", draw_domain,
                                "Example:\n  hanse domain graph lab --out lab.svg");
  graph.add_option("DOMAIN", g.request.domain, "The domain's identity, or its name")->required();
  graph.add_option("--out", g.out, "The SVG file to write; by default standard output");
  graph.add_option("--blocks", g.request.blocks, "The newest blocks to draw")
      ->capture_default_str()
      ->check(CLI::Range(1, 2000));
}

} // namespace

void add_domain_node_commands(CLI::App& domain, command_context& context) {
  add_entrances(domain, context);
  add_operations(domain, context);
  add_value_commands(domain, context);
  add_questions(domain, context);
  add_sync_file_commands(domain, context);
  add_owner_commands(domain, context);
}

} // namespace hanse::app
