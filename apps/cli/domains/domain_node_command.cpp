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
#include <cstring>
#include <thread>

namespace hanse::app {

command_adder add_value_commands;     // value_command.cpp
command_adder add_owner_commands;     // owner_command.cpp
command_adder add_sync_file_commands; // sync_file_command.cpp

namespace {

namespace fs = std::filesystem;
using nlohmann::json;
using std::chrono::milliseconds;

constexpr milliseconds join_poll_interval{100};
constexpr std::chrono::seconds expel_pause{5}; // at a terminal; a question would stop scripts that have one
constexpr milliseconds removal_timeout{15'000};
constexpr milliseconds confirmation_timeout{3'000}; // then `join` returns, even if the new member may not write yet

std::string clock_text(const json& ms) {
  return ms.is_number_unsigned() && ms != 0 ? time_text(ms.get<std::uint64_t>(), "%Y-%m-%d %H:%M:%S") : "-";
}

void print_status(command_context& c, const json& d) {
  const auto line = [&](std::string label, const std::string& value) {
    label.resize(std::max<std::size_t>(15, label.size() + 1), ' ');
    if (!value.empty()) c.out << label << value << '\n';
  };
  for (const auto* key : {"domain", "name", "version"}) line(key, field(d, key));
  auto role = field(d, "role");
  if (d.value("introduces", false) && role == "member") role = "member, introducer";
  line("role", role);
  if (d.contains("why") && d["why"].is_object())
    line("why", field(d["why"], "code") + ": " + field(d["why"], "detail"));
  for (const auto* key : {"instance", "level"}) line(key, field(d, key));
  line("who may join", field(d, "auth") == "psk" ? "everybody with the pre-shared key" : "everybody");
  if (d.contains("protocols"))
    for (const auto& [kind, p] : d["protocols"].items()) line(kind, field(p, "protocol"));
  for (const auto& i : d.value("introducers", json::array())) line("introducer", i.get<std::string>());
  for (const auto& old : d.value("predecessors", json::array())) line("inherited from", old.get<std::string>());
  if (d.contains("heir") && d["heir"].is_string()) line("succeeded by", field(d, "heir"));
  if (role.starts_with("member")) {
    line("lacks",
         d.value("awaits_history", false) ? "the history that it had before it lost its data" : d.value("lacks", ""));
    if (d.value("started_late", false))
      line("started", clock_text(d["founded_ms"]) + ", long after its configuration was signed");
    for (const auto* key : {"members", "blocks"}) line(key, field(d, key));
    line("state", field(d, "state").substr(0, 16));
    const auto cp = d.value("checkpoint", json::object());
    if (cp.value("version", 0ull) != 0)
      line("checkpoint", field(cp, "version") + ", of " + field(cp, "covered") + " blocks; " + field(cp, "dropped") +
                             " without payload" + (cp.value("archived", false) ? "" : "; no archive"));
    if (cp.value("archives_taken", 0ull) + cp.value("archives_failed", 0ull) != 0)
      line("archives", field(cp, "archives_taken") + " taken, " + field(cp, "archives_failed") + " failed");
    if (!d.value("may_write", false)) line("writes", "not yet: other members have to confirm this node's newest block");
  }
  for (const auto& b : d.value("forked", json::array()))
    line("forked", b.get<std::string>() + ": its key writes at two places; stop the copy");
  if (!d.contains("join") || !d["join"].is_object()) return;
  line("asks", field(d["join"], "asks"));
  for (const auto& t : d["join"].value("tries", json::array()))
    line("passed over", field(t, "introducer") + ": " + field(t, "why"));
}

/// Prints the status of a domain that the node has just entered, and warns if the domain may have lost its history.
void print_entered(command_context& c, const json& d) {
  c.print(d, [&] { print_status(c, d); });
  if (c.json) return;
  if (d.value("awaits_history", false))
    c.err << "hanse: this node has lost its data since the domain's configuration named it as an introducer.\n"
             "       It admits nobody and serves no values until it has the domain's history.\n"
             "       Start a member, or `hanse domain import` a member's file here.\n"
             "       If the domain is new, run `hanse domain assume-current`.\n";
  else if (d.value("started_late", false))
    c.err << "hanse: the domain was started long after its configuration was signed. Its introducer may have lost its "
             "disk.\n"
             "       If the domain has run before, a write now replaces the value that the absent members have.\n"
             "       So first start one of them, or `hanse domain import` one of their files at the introducer.\n";
}

void print_roles(command_context& c, const json& answer) {
  const auto domains = answer.value("domains", json::array());
  for (std::size_t i = 0; i < domains.size(); ++i) {
    if (i > 0) c.out << '\n';
    print_status(c, domains[i]);
  }
  if (domains.empty()) c.out << "This node knows no domain. Join one: hanse domain join INVITATION\n";
}

void print_member_table(command_context& c, const json& answer) {
  text_table table{{"member", "name", ">level", "since", "online", "last seen", "note"}};
  for (const auto& m : answer.at("members"))
    table.add({field(m, "identity"), field(m, "name"), field(m, "level"), clock_text(m["since_ms"]),
               m.value("online", false) ? "yes" : "no",
               m.value("online", false) ? "now" : clock_text(m["last_seen_ms"]),
               m.value("forked", false) ? "its key writes at two places: stop the copy" : ""});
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
    auto found = c.ask("find the domain", {{"command", "domain_find"}, {"domain", what}}, timeout);
    if (!found) return std::nullopt;
    return field(*found, "ticket");
  }
  const auto invited = read_invitation(what);
  if (invited) return to_string(*invited);
  c.fail("read the domain's advert", invited.error());
  return std::nullopt;
}

/// Waits until it is decided whether this node is a member, and then a moment for other members to let it write.
void await_role(command_context& c, json now, const std::string& domain, milliseconds timeout) {
  const auto end = std::chrono::steady_clock::now() + timeout;
  auto writes_by = std::chrono::steady_clock::time_point::max();
  const auto is_decided = [&] {
    if (field(now, "role") == "joining" || !now.value("lacks", "").empty()) return false;
    if (field(now, "role") != "member" || now.value("may_write", false)) return true;
    const auto asked = std::chrono::steady_clock::now();
    if (writes_by == std::chrono::steady_clock::time_point::max()) writes_by = asked + confirmation_timeout;
    return asked >= writes_by;
  };
  while (!is_decided() && std::chrono::steady_clock::now() < end) {
    std::this_thread::sleep_for(join_poll_interval);
    auto answer = c.ask("ask for the domain", {{"command", "domain_status"}, {"domain", domain}});
    if (!answer) return;
    now = answer->at("domains").at(0);
  }
  const auto role = field(now, "role");
  if (const auto lacks = now.value("lacks", ""); !lacks.empty())
    return c.fail("join the domain", {errc::timed_out, "this node is admitted, but still lacks " + lacks});
  if (role == "member") return print_entered(c, now);
  error why{errc::timed_out,
            "no introducer has admitted this node yet; it keeps asking, as `hanse domain status` shows"};
  if (now.contains("join") && now["join"].is_object())
    for (const auto& t : now["join"].value("tries", json::array()))
      why.detail += "\n       " + field(t, "introducer") + " said: " + field(t, "why");
  if (now["why"].is_object()) {
    why = {errc::permission_denied, field(now["why"], "code") + ": " + field(now["why"], "detail")};
    if (field(now["why"], "code") == "bad_proof") why = {errc::bad_proof, field(now["why"], "detail")};
  }
  c.fail("join the domain", why);
}

void enter(command_context& c, const enter_options& o) {
  const milliseconds timeout{o.timeout_ms};
  const auto ticket = ticket_of(c, o.advert, timeout);
  if (!ticket) return;
  json request{{"command", o.publishes ? "domain_publish" : "domain_enter"}, {"advert", *ticket}};
  if (!o.psk_file.empty()) request["key_file"] = fs::absolute(o.psk_file).string();
  if (!o.instance.empty()) request["instance"] = o.instance;
  const auto generated = psk_file_beside(o.advert);
  if (std::error_code ignored; o.psk_file.empty() && fs::exists(generated, ignored)) {
    request["default_key_file"] = fs::absolute(generated).string();
    // A node that runs as a service or on another machine cannot read that file, so it gets the keys, too.
    auto keys = load_psk_file(generated);
    if (!keys) return c.fail("read " + generated.string(), keys.error());
    if (auto read = parse_invitation(*ticket))
      request["advert"] = to_string(invitation{read->advert, *std::move(keys)});
  }
  auto answer = c.ask(o.publishes ? "publish the domain" : "join the domain", request);
  if (!answer) return;
  if (o.publishes) return print_entered(c, *answer);
  await_role(c, *answer, field(*answer, "domain"), timeout);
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
request_command about_domain(CLI::App& domain, command_context& context, std::string name, const char* about,
                             const std::string& example, const char* doing, answer_printer show = {}) {
  const auto line = "hanse domain " + name + " lab" + example;
  const answer_printer done = [](command_context& c, const json& answer) {
    c.out << "done: " << field(answer, "done") << '\n';
  };
  auto command = "domain_" + name;
  std::ranges::replace(command, '-', '_');
  request_command r{domain, context, name.c_str(), about, line, doing, {{"command", command}}, show ? show : done};
  r.add("DOMAIN", "domain", "The domain's identity, or its name")->required();
  return r;
}

struct removal_options {
  std::string domain, member, successor;
  bool replaces = false, erases_content = false, force = false;
};

/// Says what the domain loses with a member. Returns false if it is known to lose nothing.
bool print_losses(command_context& c, const removal_options& o, const json& answer) {
  const auto topics = answer.value("last_copies", json::array());
  for (const auto& topic : topics) c.err << "hanse: " << o.member << ' ' << field(topic, "says") << ".\n";
  if (const auto held = answer.value("replica_bytes", std::uint64_t{0}); held != 0)
    c.err << "hanse: this node holds " << size_text(held) << " of replicas for " << o.member
          << (o.erases_content ? ", which are erased.\n" : ". They stay, but nobody repairs them any more.\n");
  return !topics.empty();
}

/// Gives a person at a terminal time to stop a removal that loses something. Returns whether it has warned.
bool warn_of_removal(command_context& c, const removal_options& o, json request) {
  if (c.json || ::isatty(STDERR_FILENO) != 1 || ::tcgetpgrp(STDIN_FILENO) != ::getpgrp()) return false;
  request["preview"] = true;
  const auto preview = ask_node(c.socket(), request, removal_timeout); // the removal itself will report an error
  if (!preview || !print_losses(c, o, *preview)) return false;
  c.err << "Press Ctrl-C within " << expel_pause.count() << " seconds to keep " << o.member << ", and copy its data.\n"
        << std::flush;
  std::this_thread::sleep_for(expel_pause);
  return true;
}

/// A removed member must not go on calling this node's engines only because the operator once added it.
void forget_member(command_context& c, const std::string& member) {
  const auto forgotten = ask_node(c.socket(), {{"command", "forget"}, {"who", member}}, removal_timeout);
  if (forgotten)
    c.err << "hanse: this node has also forgotten the member. Other members that have added it must run `hanse "
             "forget`.\n";
  else if (forgotten.code() != errc::not_found)
    c.err << "hanse: the member may still call this node's engines: " << printable(forgotten.error().detail) << '\n';
}

/// Expels or replaces a member. What it prints afterwards must be advice that can still be followed.
void remove_member(command_context& c, const removal_options& o) {
  json request{{"command", o.replaces ? "domain_replace" : "domain_expel"}, {"domain", o.domain}, {"member", o.member}};
  if (o.replaces) request["successor"] = o.successor;
  if (o.erases_content) request.update({{"erase_content", true}, {"force", o.force}});
  const bool has_warned = warn_of_removal(c, o, request);
  const auto answer = c.ask(o.replaces ? "replace the member" : "expel the member", request, removal_timeout);
  if (!answer) return;
  c.print(*answer, [&] { c.out << "done: " << field(*answer, "done") << '\n' << std::flush; });
  forget_member(c, field(*answer, "member"));
  if (c.json) return;
  if (!has_warned) print_losses(c, o, *answer);
  c.err << "hanse: keep that node's data_dir for now. `hanse node doctor` there names the content of which it\n"
           "       may have the last copy; this node cannot know that.\n"
           "       If you miss data and still trust the node, admit it again with `hanse domain promote`,\n"
           "       run `hanse domain join` there, copy the data, and repeat this command.\n";
}

void print_left(command_context& c, const json& answer) {
  c.out << "done: " << field(answer, "done") << '\n';
  if (!answer.contains("left_behind")) return;
  for (const auto& says : answer.at("left_behind")) c.err << "hanse: " << printable(says.get<std::string>()) << '\n';
  c.err << "hanse: the members can get that data only if this node joins again, so keep its data_dir\n";
}

void add_operations(CLI::App& domain, command_context& context) {
  const auto add = [&](const char* name, const char* about, const std::string& example, const char* doing) {
    return about_domain(domain, context, name, about, example, doing);
  };
  about_domain(domain, context, "leave", "Leave a domain", "", "leave the domain", print_left)
      .add_flag("--force", "force", "Even if other members can get some events only from this node");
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
  auto promote = add("promote", "Change a member's level, or admit a node", " node3 --level 5", "change the level");
  promote.add("MEMBER", "member", "The node's identity, or its name")->required();
  promote.add<std::uint32_t>("--level", "level", "1 to 254; a smaller number may do more")
      ->required()
      ->check(CLI::Range(1, 254));
  add("assume-current", "Declare that this node's data is complete, so that it need not wait for other members", "",
      "go on");
}

void add_questions(CLI::App& domain, command_context& context) {
  about_domain(domain, context, "members", "List the members of a domain", "", "list the members", print_member_table);
  request_command(domain, context, "status", "Show the node's role in its domains", "hanse domain status",
                  "ask for domains", {{"command", "domain_status"}}, print_roles)
      .add("DOMAIN", "domain", "The domain's identity, or its name");
  about_domain(domain, context, "invite", "Print an invitation: the domain's ticket with its secret key", "",
               "make an invitation", [](command_context& c, const json& answer) {
                 if (answer.at("invitation").is_null())
                   return c.fail("make an invitation",
                                 {errc::not_found, "this node lacks the pre-shared key; ask an introducer"});
                 c.out << field(answer, "invitation") << '\n';
               });
  about_domain(domain, context, "find", "Ask other nodes for a domain's advert", "", "find the domain",
               [](command_context& c, const json& answer) {
                 for (const auto* key : {"name", "version", "ticket"})
                   c.out << key << std::string(15 - std::strlen(key), ' ') << field(answer, key) << '\n';
               });
  auto out = std::make_shared<std::string>();
  auto graph = about_domain(domain, context, "graph", "Draw a domain's blocklace", " --out lab.svg", "draw the domain",
                            [out](command_context& c, const json& answer) {
                              const auto picture = draw_lace(answer);
                              if (out->empty())
                                c.out << picture;
                              else if (auto written = replace_file(*out, picture, 0644); !written)
                                c.fail("write " + *out, written.error());
                            });
  graph->add_option("--out", *out, "The SVG file to write; by default standard output");
  graph.add<std::uint32_t>("--blocks", "blocks", "The newest blocks to draw")
      ->default_str("500")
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
