// The control command doctor, which looks for what is wrong with a node.
#include "hanse/actors/engine_copies.hpp"
#include "hanse/actors/operation.hpp"
#include "hanse/control/requests/health.hpp"
#include "hanse/control/tasks/wall_clock.hpp"
#include "hanse/node/commands/engine_names.hpp"
#include "hanse/node/commands/last_copies.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/rule_entries.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/hosting/engine_host.hpp"
#include "hanse/node/objects/failed_messages.hpp"
#include "hanse/text/text_table.hpp"

#include <format>
#include <sys/resource.h>
#include <thread>

namespace hanse::app {

namespace fs = std::filesystem;

namespace {

constexpr std::int64_t clock_difference_max_ms = 5000; ///< a larger difference is reported
constexpr std::uintmax_t disk_free_min = 1 << 30;      ///< bytes; less is reported
constexpr time_ms stuck_after_ms = 20'000;             ///< less: a handler that is only slow is reported
constexpr int topic_looks = 10;                        ///< a topic lags if events wait at each of these looks
constexpr std::chrono::milliseconds topic_look_every{200};

/// `subject` is the name of the engine, topic or peer, if a node can have several findings `about` the same.
node_finding finding(const char* about, bool is_good, std::string says, const std::string& advice,
                     const std::string& subject = {}) {
  return {.about = about,
          .ok = is_good,
          .level = is_good ? "ok" : "fault",
          .subject = subject,
          .says = std::move(says),
          .advice = is_good ? "" : advice};
}

/// Marks a finding that a working node may have for good, so that it raises no alert.
node_finding as_hint(node_finding found) {
  if (!found.ok) found.level = "hint";
  return found;
}

/// Marks a hint about what happens on a good day, too. It is `ok`, so that `doctor --strict` and other scripts pass.
node_finding as_note(node_finding found) {
  found.ok = true;
  found.level = "hint";
  return found;
}

/// Adds the number that a finding rests on. It becomes a metric of this name.
node_finding with_gauge(node_finding found, const char* name, nlohmann::json value) {
  found.gauges.emplace().emplace(name, std::move(value));
  return found;
}

/// Returns the name of a peer or an engine, or else its short identity.
std::string shown_name(const auto& named) {
  return named.name.empty() ? to_short_string(named.id) : named.name;
}

/// Compares the clock with the median peer, so that one peer with a wrong clock does not count against this node.
node_finding examine_clock(const node_parts& n, const node_config& config, std::vector<peer_info> peers) {
  const auto with_offset = [](node_finding found, std::int64_t own_ahead_ms) {
    return with_gauge(std::move(found), "hanse_clock_offset_seconds", static_cast<double>(own_ahead_ms) / 1000);
  };
  const auto since_set =
      static_cast<std::int64_t>(wall_clock_ms() - n.node->services().now_ms()) + config.control.clock_ahead_ms;
  if (std::abs(since_set) > clock_difference_max_ms)
    return with_offset(finding("clock", false, "the system's clock was set while the node ran", "Restart the node."),
                       -since_set);
  std::erase_if(peers, [](const peer_info& p) { return !p.load.clock_ahead_ms; });
  if (peers.empty()) return finding("clock", true, "no peer to compare it with", "");
  const auto middle = peers.begin() + static_cast<std::ptrdiff_t>((peers.size() - 1) / 2);
  std::ranges::nth_element(peers, middle, {}, [](const peer_info& p) { return std::abs(*p.load.clock_ahead_ms); });
  const auto ahead_ms = *middle->load.clock_ahead_ms;
  const bool is_good = std::abs(ahead_ms) <= clock_difference_max_ms, has_one = peers.size() == 1;
  const auto says = (has_one ? "the clock of " + shown_name(*middle) + ", its only peer, is "
                             : "the clocks of " + std::to_string(peers.size()) + " peers are ") +
                    duration_text(static_cast<std::uint64_t>(std::abs(ahead_ms)) * 1000) +
                    (ahead_ms < 0 ? " behind" : " ahead");
  return with_offset(finding("clock", is_good, says, "Let this machine set its clock by NTP, then restart the node."),
                     -ahead_ms);
}

node_finding examine_disk(const node_config& config) {
  std::error_code failed;
  const auto space = fs::space(config.data_dir, failed);
  auto found = finding("disk", !failed && space.available >= disk_free_min,
                       failed ? failed.message() : size_text(space.available) + " free in " + config.data_dir,
                       "Free space on that disk: a node stops when it is full.");
  return failed ? found : with_gauge(std::move(found), "hanse_disk_free_bytes", space.available);
}

/// An object may wait for days by design, so only a question that cannot be delivered is a fault.
void examine_conversations(const engine_problems& e, time_ms now, node_findings& findings) {
  constexpr time_ms unreached_ms = 60'000, unanswered_ms = 3'600'000;
  const auto is_stuck = [now](const auto& c) { return !c.unreached.empty() && now >= c.since_ms + unreached_ms; };
  const auto* const advice = "See `hanse engine waiting`. `hanse engine object --end-waiting` ends a wait.";
  const auto about = [&e](const waiting_conversation& c) { return "the object \"" + c.key + "\" of " + e.name; };
  if (const auto stuck = std::ranges::find_if(e.waiting, is_stuck); stuck != e.waiting.end())
    findings.push_back(finding("conversations", false,
                               about(*stuck) + " has waited for over a minute for " +
                                   to_short_string(stuck->unreached.front()) + " to take its durable call",
                               advice, e.name));
  else if (!e.waiting.empty() && now >= e.waiting.front().since_ms + unanswered_ms)
    findings.push_back(
        as_hint(finding("conversations", false, about(e.waiting.front()) + " has waited for over an hour for an answer",
                        advice, e.name)));
}

void examine_doubts(const engine_problems& e, node_findings& findings) {
  const auto report = [&](const char* about, const std::string& says, const std::vector<identity>& engines,
                          const std::string& advice) {
    std::string names;
    for (const auto& engine : engines) names += ' ' + to_string(engine);
    const auto command = " `hanse engine resume " + e.name + " --end-waiting`.";
    if (!names.empty()) findings.push_back(finding(about, false, e.name + says + names, advice + command, e.name));
  };
  report("restore",
         " was restored, and its stored durable calls wait until their callers confirm them:", e.awaited_askers,
         "Start these engines. If they are gone, make the calls dead letters with");
  report("restore", " was restored, and some of its keys wait, because it has missed a resharding with", e.owners,
         "Repeat the last `hanse engine spread` at this node, if it names this engine. The objects that the "
         "log names in key_has_two_objects may both have confirmed work: merge that into the other copy with `hanse "
         "engine set-states`, and only then erase them here. Objects that had moved here begin again, unless you "
         "import them from older backups. If the other engines are gone, run");
  report("messages", " has undelivered messages for keys that were retired:", e.retired_receivers,
         "Give it the new identities of these engines. Then make the messages dead letters with");
}

/// Most causes arrive within a round trip, so a short wait is no finding.
void report_missing_causes(const node_parts& n, const std::vector<internal::missing_cause>& all,
                           node_findings& findings) {
  constexpr time_ms missed_ms = 2000;
  if (all.empty()) return;
  const engine_names names{n};
  for (const auto& [engine, waiter, cause_from, since_ms, is_seen_by_waiter] : all) {
    const auto says = "a message from " + names.brief(waiter) + " to " + names.brief(engine) +
                      (is_seen_by_waiter ? " waits for its cause, an unconfirmed message from "
                                         : " waits for its cause, an earlier message from ") +
                      names.with_node(cause_from);
    const auto is_said = [&says](const node_finding& found) { return found.says == says; };
    if (n.node->services().now_ms() < since_ms + missed_ms || std::ranges::any_of(findings, is_said)) continue;
    const auto remedy = "If it is gone for good, run `hanse engine resume " + to_string(engine) + " --end-waiting`";
    const auto advice = is_seen_by_waiter ? "Start that engine and the receiver, or mend the way between them. " +
                                                remedy + " at the receiver's node."
                                          : "Start that engine, or mend its way to this node. " + remedy + '.';
    const auto found = finding("order", false, says, advice, to_short_string(engine));
    // The waiter cannot tell a missing cause from one that a slow receiver has yet to handle.
    findings.push_back(is_seen_by_waiter ? as_note(found) : found);
  }
}

expected<unit> examine_order(const node_parts& n, node_findings& findings) {
  constexpr time_ms recent_ms = 600'000;
  HANSE_TRY(const auto missing, operate::missing_causes(*n.node));
  const auto now = n.node->services().now_ms();
  report_missing_causes(n, missing, findings);
  for (const auto& [why, last] : n.node->services().given_up_orders()) {
    const auto other = to_short_string(last.other);
    const auto report = [&](const std::string& reason, const std::string& advice) {
      findings.push_back(as_note(finding(
          "order", false, "this node has given up the causal order of messages, because " + reason, advice, other)));
    };
    if (now >= last.at_ms + recent_ms) continue;
    if (why == internal::order_loss::stranger)
      report(other + " is not established here",
             "If the order matters, `hanse add` its node's ticket, or share a domain with it.");
    else if (why == internal::order_loss::crowd)
      report("a message of " + other + " had too many unconfirmed causes",
             "If the order matters, start the receivers that are away, or let fewer engines talk at once.");
    else if (why == internal::order_loss::plain_engine)
      report("a message to " + other + " is late, and a plain engine has learned of it",
             "If the order matters, make all engines on the way durable. A plain one can overtake a repeated message.");
    else
      report("an operator has ended the wait for " + other,
             "Its earlier messages may still arrive; check their receiver's data.");
  }
  return ok();
}

/// An engine may refuse or ignore events on purpose, so only events that have failed are a fault.
auto finding_of_events(const std::string& engine, internal::unhandled_cause cause, std::uint64_t count) {
  const auto report = [&](const char* about, const std::string& says, const char* remedy) {
    return finding(about, false, says,
                   std::format("See `hanse engine failed`. {} and retry them, or drop them.", remedy), engine);
  };
  if (cause == internal::unhandled_cause::refused)
    return as_hint(
        report("refused", std::format("the rule of {} has refused {} events", engine, count), "Change the rule"));
  if (cause == internal::unhandled_cause::declined)
    return as_hint(report("messages",
                          std::format("{} has ignored {} events that none of its handlers takes", engine, count),
                          "Upgrade the engine"));
  return report("messages", std::format("{} has failed on {} events", engine, count), "Fix the engine");
}

void examine_durable_engines(const node_parts& n, node_findings& findings) {
  const auto engines = troubles_of_engines(*n.node);
  if (!engines)
    return findings.push_back(finding("messages", false, to_string(engines.error()), "See the node's log."));
  for (const auto& e : *engines) {
    const auto* const advice = "See `hanse engine failed`, then retry or drop each of them.";
    if (e.has_dead_letters)
      findings.push_back(finding("messages", false, e.name + " has dead letters", advice, e.name));
    for (const auto& [cause, count] : e.skipped_events) findings.push_back(finding_of_events(e.name, cause, count));
    if (e.quota_bytes != 0 && e.used_bytes >= e.quota_bytes - e.quota_bytes / 10)
      findings.push_back(finding("quota", false,
                                 e.name + " has filled " + std::to_string(e.used_bytes) + " of the " +
                                     std::to_string(e.quota_bytes) + " bytes of its quota",
                                 "Erase some of its data, or start it with a larger store_quota_bytes.", e.name));
    for (const auto& turn : e.failed)
      findings.push_back(
          finding("objects", false,
                  "failed turns hold objects of " + e.name + ", such as \"" + turn.key + "\": " + to_string(turn.why),
                  advice, e.name));
    if (!e.resharding)
      findings.push_back(finding("objects", false,
                                 "the resharding of " + e.name + " waits: " + e.resharding.error().detail,
                                 "It goes on by itself when that is mended.", e.name));
    examine_doubts(e, findings);
    report_missing_causes(n, e.missing_causes, findings);
    examine_conversations(e, n.node->services().now_ms(), findings);
  }
}

void examine_log(node_findings& findings) {
  const auto lost = internal::losses_of_log();
  if (lost.lines == 0) return;
  const auto says = std::to_string(lost.lines) + " lines were lost" + (lost.cause.empty() ? "" : ": " + lost.cause);
  findings.push_back(with_gauge(
      finding("log", lost.cause.empty(), says, "Let its reader go on, or free space on the disk of its file."),
      "hanse_lost_log_lines", lost.lines));
}

node_finding examine_descriptors(const node_config& config) {
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  const auto used = std::distance(fs::directory_iterator{"/proc/self/fd"}, {});
  return finding("descriptors", limit.rlim_cur >= config.limits.links + 100,
                 std::to_string(used) + " of " + std::to_string(limit.rlim_cur) + " in use, for up to " +
                     std::to_string(config.limits.links) + " links",
                 "Raise the limit (ulimit -n, or LimitNOFILE= of the service), or lower limits.links.");
}

node_finding examine_reachability(const node_parts& n, const std::vector<peer_info>& peers) {
  const auto incoming = std::ranges::count_if(peers, [](const auto& p) { return p.load.is_incoming; });
  std::string at;
  for (const auto& a : n.node->advert().addresses) at += " " + a.address;
  if (incoming > 0)
    return finding("reachable", true, std::to_string(incoming) + " peers have connected to this node", "");
  // A node that has restarted dials its peers itself.
  return as_note(finding("reachable", false,
                         "no peer that has dialled this node is connected now, at" + (at.empty() ? " any address" : at),
                         "If others fail to reach it, open these ports in the firewall. Behind a NAT, it needs a "
                         "relay: see docs/guide/nat.md."));
}

/// Reports the links to this node's relays. Returns false if it has no relay.
bool examine_relays(const node_parts& n, const std::vector<peer_info>& peers, node_findings& findings) {
  std::set<std::string> relays;
  for (const auto& a : n.node->advert().addresses)
    if (const auto address = parse_transport_address(a.address); address && address->form == address_form::relayed)
      relays.insert(internal::relay_of(*address));
  for (const auto& relay : relays) {
    const auto p = std::ranges::find(peers, relay, [](const peer_info& known) { return to_string(known.id); });
    const bool is_linked = p != peers.end() && p->connected;
    const auto name = p == peers.end() || p->name.empty() ? relay : p->name;
    findings.push_back(finding("relay", is_linked,
                               (is_linked ? "others reach this node through " : "no link to the relay ") + name,
                               "Is it running, and is its port open? Others cannot reach this node through it.", name));
  }
  if (const auto relayed = std::ranges::count_if(peers, [](const auto& p) { return p.load.is_relayed; }))
    findings.push_back(finding(
        "nat", true, std::to_string(relayed) + " links go through a relay, because a NAT allows no direct one", ""));
  return !relays.empty();
}

/// Reports peers that the operator added and that have no link, and peers that are too old.
void examine_peers(const std::vector<peer_info>& peers, node_findings& findings) {
  std::string older;
  for (const auto& p : peers) {
    const auto name = shown_name(p);
    if (p.trouble == errc::already_exists)
      findings.push_back(finding("key", false, "another node runs with this node's key, says " + name,
                                 "Stop the one that should not run, and give it a key of its own.", name));
    else if (p.pinned && !p.connected)
      findings.push_back(
          finding("peer", false, name + ": " + to_string(p.trouble), "Is it running? See its log.", name));
    if (p.connected && p.trouble == errc::unsupported_version) older += " " + name;
  }
  findings.push_back(
      as_hint(finding("version", older.empty(), older.empty() ? HANSE_VERSION : "peers that are too old:" + older,
                      "Upgrade them; this node exchanges no messages with them.")));
}

/// Reports the links that send small packets, because their paths drop large ones.
void examine_paths(const node_parts& n, const std::vector<peer_info>& peers, node_findings& findings) {
  for (const auto& p : peers) {
    const auto host = operate::host_with_small_packets(*n.node, p.id);
    if (!host) continue;
    const auto name = shown_name(p);
    findings.push_back(as_note(finding(
        "mtu", false, "the path to " + name + " (" + *host + ") drops large packets, so this node sends small ones",
        "Let ICMP pass on that path, or lower the MTU of the route to that address.", name)));
  }
}

node_finding finding_of_absent_program(engine_host& h, const engine_record& e) {
  auto says = "the program of the durable engine " + e.name + " does not run";
  if (has_undelivered(h.node(), e.id)) says += ", so its undelivered messages stay here";
  const auto found = finding("engine", false, says,
                             "Start that program. If it is gone for good, run `hanse engine delete " + e.name + "`.",
                             to_short_string(e.id));
  return with_gauge(found, absent_program_gauge, 1);
}

/// Names the engines that should run, and do not.
void examine_stopped_engines(engine_host& h, node_findings& findings) {
  for (const auto& [id, e] : h.records().all()) {
    const auto report = [&findings, subject = to_short_string(id)](std::string says, const std::string& advice) {
      findings.push_back(finding("engine", false, std::move(says), advice, subject));
    };
    if (e.place == engine_place::leaving)
      report(cannot_run(e).detail, "It runs nowhere meanwhile, unless that move is still going on.");
    if (e.place != engine_place::here || h.is_running(id)) continue;
    if (const auto copy = copy_of(h.node(), id); copy && copy->stopped != errc::none) {
      report(copy->stopped.detail, "See docs/guide/backups.md.");
      continue;
    }
    if (const auto why = h.failure_of(id); why != errc::none)
      report(e.name + (why == errc::engine_down ? " has failed: " + why.detail : " could not start: " + to_string(why)),
             "Mend that, and " + (e.type.empty() ? "start its program." : "run `hanse engine resume " + e.name + "`."));
    if (const auto has_data = has_engine_data(h.node(), id); e.type.empty() && has_data && *has_data)
      findings.push_back(finding_of_absent_program(h, e));
  }
}

/// Names the engines that anybody may call without having said so, if the node is in a private domain. That takes a
/// default rule which admits anybody.
expected<unit> examine_callers(const node_parts& n, node_findings& findings) {
  if (operate::has_default_rule(*n.node)) return ok();
  HANSE_TRY(const auto domains, n.domains->summaries());
  const auto is_private = [](const auto& d) { return d.role == domain_role::member && d.auth == auth_mechanism::psk; };
  if (std::ranges::none_of(domains, is_private)) return ok();
  HANSE_TRY(const auto engines, n.node->local_engines());
  std::string open;
  for (const auto& e : engines)
    if (!(e.access && e.access->has_callers()) && !e.protocols.empty() && !e.is_leased && e.type != "echo")
      open += (open.empty() ? "" : ", ") + shown_name(e);
  findings.push_back(as_hint(
      finding("callers", open.empty(),
              open.empty() ? "each engine says who may call it"
                           : "the node is in a private domain, but anybody may call " + open,
              "Remove \"default_callers\", and give only the public engines \"callers\": {\"anybody\": true}.")));
  return ok();
}

/// Returns the name of a peer with its identity, which commands take.
std::string peer_in_words(const std::vector<peer_info>& peers, const identity& id) {
  const auto peer = std::ranges::find(peers, id, &peer_info::id);
  return peer == peers.end() || peer->name.empty() ? to_string(id) : std::format("{} ({})", peer->name, to_string(id));
}

/// Anybody can cause a refusal, so it is only a hint. When it no longer happens, it becomes a note, and then ends.
expected<unit> examine_refusals(const node_parts& n, const std::vector<peer_info>& peers, node_findings& findings) {
  constexpr std::uint64_t recent_us = 60'000'000, remembered_us = 60 * recent_us;
  const auto refusals = n.node->services().refusals();
  if (refusals.empty()) return ok();
  HANSE_TRY(auto names, names_by_identity(n));
  // Adding a peer opens other engines, so that is advised only where it helps. Only the engine's node knows the rule.
  const auto remedy = [&n](const auto& r, bool is_here, const std::string& target) {
    const auto add = std::format("run `hanse add {}` {}.", to_string(r.of), is_here ? "here" : "at that node");
    if (!r.destination) return "If that should work, " + add;
    if (!is_here)
      return "If that should work, run `hanse engine list` at that node. If the rule has added peers, " + add +
             " Otherwise, change the rule.";
    const auto engine = operate::hosted_engine(*n.node, r.destination);
    if (engine && engine->access && engine->access->rules().callers->has_added_peers)
      return "If that should work, " + add;
    return std::format(
        "If that should work, change the `callers` of {0}. `hanse engine admits {0} {1}` shows its rule.", target,
        to_string(r.of));
  };
  for (const auto& r : refusals) {
    const auto age_us = n.node->services().now_us() - r.last_us;
    if (age_us > remembered_us) continue;
    const bool is_here = r.by == n.node->id();
    const auto other = peer_in_words(peers, is_here ? r.of : r.by);
    const auto target = names[r.destination].empty() ? to_string(r.destination) : names[r.destination];
    auto says = std::format("{} has refused {} of {} {} times, last {} ago", is_here ? "this node" : other,
                            r.destination ? "calls" : "to relay links", is_here ? other : "this node", r.count,
                            duration_text(age_us));
    if (r.destination) says = target + " at " + says;
    if (!r.why.empty()) says += ": " + printable(r.why);
    const auto subject =
        to_short_string(is_here ? r.of : r.by) + (is_here ? " at " : " for ") + (r.destination ? target : "relay");
    const auto found = finding("refused", false, std::move(says), remedy(r, is_here, target), subject);
    findings.push_back(age_us > recent_us ? as_note(found) : as_hint(found));
  }
  return ok();
}

/// An expulsion by another node changes nothing that this node's operator has written, so the operator must decide.
expected<unit> examine_expelled(const node_parts& n, const node_config& config, const std::vector<peer_info>& peers,
                                node_findings& findings) {
  HANSE_TRY(const auto domains, n.domains->summaries());
  std::set<identity> expelled;
  for (const auto& d : domains)
    if (d.role == domain_role::member) expelled.insert(d.expelled.begin(), d.expelled.end());
  const auto report = [&](const identity& node, const std::string& entry, const std::string& advice) {
    findings.push_back(as_hint(finding("expelled", false,
                                       peer_in_words(peers, node) + " was expelled, but " + entry + " still admits it",
                                       advice, to_short_string(node) + ' ' + entry)));
  };
  for (const auto& p : peers)
    if (p.is_added && expelled.contains(p.id))
      report(p.id, "the list of added peers",
             "Run `hanse forget " + to_string(p.id) + "`, or delete it from \"peers\".");
  HANSE_TRY(const auto hosted, n.node->local_engines());
  for (const auto& e : hosted)
    for (const auto& party : operate::grantees_of(*n.node, e.id)) {
      const auto node = operate::host_of(*n.node, party);
      if (expelled.contains(node) && !operate::has_forgotten(*n.node, node))
        report(node, "a grant of " + (e.name.empty() ? to_string(e.id) : e.name),
               "Run `hanse forget " + to_string(node) + "`.");
    }
  std::erase_if(expelled, [&n](const identity& node) { return n.node->services().expelled->covers(node, {}); });
  HANSE_TRY(const auto rules, rules_that_list(n, config, expelled));
  for (const auto& [node, rule] : rules)
    report(node, rule,
           R"(Remove it from "identities". An entry in "members" would end with the membership. )"
           "If the rule is a default, run `hanse forget " +
               to_string(node) + "`.");
  return ok();
}

/// Names the domains of which this node lacks a part.
expected<unit> examine_domains(const node_parts& n, const std::vector<peer_info>& peers, node_findings& findings) {
  HANSE_TRY(const auto domains, n.domains->reports());
  for (const auto& d : domains) {
    const auto name = d.name.empty() ? to_short_string(d.domain) : d.name;
    const auto report = [&](const std::string& says, const char* advice) {
      findings.push_back(finding("domain", false, "in " + name + ", " + says, advice, name));
    };
    const auto successor = std::ranges::find(domains, d.successor, &domain_report::domain);
    if (d.role == domain_role::expelled)
      report("this node was expelled", "Leave the domain, or ask a member that may admit to promote this node.");
    if (d.role != domain_role::member) continue;
    if (d.has_key && d.auth == auth_mechanism::none && d.introduces)
      report("this node has a pre-shared key, but the domain is open to everybody",
             "Close it with `hanse domain create --replaces FILE --auth psk`, or join it again without the key.");
    if (!d.has_key && d.auth == auth_mechanism::psk && d.introduces)
      report("this introducer admits nobody, because it lacks the pre-shared key",
             "Run `hanse domain publish` here with --psk-file.");
    for (const auto& introducer : d.introducers_without_key)
      report("the introducer " + peer_in_words(peers, introducer) + " has not confirmed the rotated pre-shared key",
             "Start that node, and it gets the key. If it runs Hanse 0.10, it still admits by the old key, so upgrade "
             "it or give it the key file.");
    if (d.awaits_history)
      report("this introducer has lost its data, and admits nobody until it has the domain's history",
             "Start a member, or `hanse domain import` a member's file here. If the domain is new, run `hanse domain "
             "assume-current`.");
    if (!d.lacks.empty())
      report("this node lacks " + d.lacks, "See `hanse peers`, and start the members that are away.");
    if (d.early_values > 0)
      report(std::to_string(d.early_values) + " values wait, because they are dated ahead of this node's clock",
             "Correct the clock of this node, or that of their writer.");
    if (d.heir || successor == domains.end() || successor->role != domain_role::member) continue;
    const auto empty = finding(
        "domain", false, "the successor of " + name + " has inherited nothing",
        "Create it with `--settings-of`, and let one of its introducers join the old domain. Or leave one of the two.",
        name);
    findings.push_back(successor->name == d.name ? empty : as_hint(empty));
  }
  return ok();
}

expected<unit> examine_backlogs(const node_parts& n, node_findings& findings) {
  HANSE_TRY(const auto engines, n.node->local_engines());
  for (const auto& e : engines) {
    const auto& b = e.backlog;
    const bool is_stuck = b.messages > 0 && b.silent_ms >= stuck_after_ms;
    if (!b.is_behind && !is_stuck) continue;
    auto says = shown_name(e) + (is_stuck ? " is stuck: " : " is behind: ") + std::to_string(b.messages) +
                " messages of " + size_text(b.size_bytes) + " wait, and " + std::to_string(b.refused) + " were refused";
    if (b.silent_ms >= 1000) says += "; it has finished none for " + duration_text(b.silent_ms * 1000);
    findings.push_back(finding("load", false, std::move(says),
                               "Find out what its handlers wait for, or let more members serve its domain.",
                               shown_name(e)));
  }
  return ok();
}

/// What has waited in a topic at each look so far. A short wait is usual.
struct topic_waits {
  std::string name;
  std::uint64_t events = 0;      ///< for earlier events, or for large bodies
  std::uint64_t unconfirmed = 0; ///< 0 once the number has fallen, because then a keeper is taking them
  std::vector<identity> awaited, keepers;

  explicit topic_waits(const topic_report& r)
      : name(shown_name_of(r)), events(r.info.multicast.pending), unconfirmed(r.unconfirmed_events),
        awaited(r.awaited_keepers) {
    for (const auto& keeping : r.keepers) keepers.push_back(keeping.by);
  }

  /// Drops the waits that had not begun at the look `before`, or that have made progress since.
  void continue_from(const topic_waits& before) {
    if (before.events == 0) events = 0;
    if (before.unconfirmed == 0 || unconfirmed < before.unconfirmed) unconfirmed = 0;
    std::erase_if(awaited, [&](const identity& id) { return std::ranges::count(before.awaited, id) == 0; });
  }

  bool empty() const { return events == 0 && unconfirmed == 0 && awaited.empty(); }
};

std::string names_of_keepers(const std::vector<identity>& keepers, const std::vector<peer_info>& peers) {
  std::string names;
  for (const auto& id : keepers) {
    const auto peer = std::ranges::find(peers, id, &peer_info::id);
    names += (names.empty() ? "" : ", ") + (peer == peers.end() ? to_short_string(id) : shown_name(*peer));
  }
  return names;
}

void report_topic_waits(const topic_waits& w, const std::vector<peer_info>& peers, node_findings& findings) {
  if (w.events > 0)
    findings.push_back(with_gauge(
        finding("topic", false,
                w.name + " lags: " + std::to_string(w.events) + " events wait for earlier ones, or for large bodies",
                "See `hanse peers` for links that are lossy or down, and start the members that are away.", w.name),
        "hanse_topic_waiting_events", w.events));
  if (!w.awaited.empty())
    findings.push_back(finding(
        "keeper", false, w.name + " waits for log replicas that do not answer: " + names_of_keepers(w.awaited, peers),
        "Start them, or see `hanse peers`. If one is gone for good, expel it from the domain; "
        "readers then get a gap for the events that only it had. One reader alone can go on "
        "with `hanse sub --keeper-timeout`.",
        w.name));
  if (w.unconfirmed > 0)
    findings.push_back(with_gauge(
        finding(
            "unconfirmed", false,
            std::to_string(w.unconfirmed) + " events that this node has published in " + w.name +
                " have reached none of its log replicas: " + names_of_keepers(w.keepers, peers),
            "Start a log replica, or run `hanse topic keep` at another member. Until then, keep this node's data_dir.",
            w.name),
        "hanse_topic_unconfirmed_events", w.unconfirmed));
}

/// Names the puts that only this node is known to have.
void report_unreplicated_puts(const node_parts& n, const block_domain_report& d, node_findings& findings) {
  const auto domain = d.unreplicated.empty() ? errc::not_found : n.domains->report(d.domain);
  if (!domain || (d.members < 2 && domain->role != domain_role::expelled)) return;
  const auto named = internal::unreplicated_puts(d, *domain);
  if (named.empty()) return;
  findings.push_back(as_note(finding(
      "last_copy", false, "puts of this node have no replica, among them those whose capabilities contain " + named,
      "Start a member that has a lasting disk and space, and this node copies them there. If a put has asked for no "
      "replica, put the file again, or run `hanse get CAPABILITY --keep --from THIS_NODE` at another member.",
      to_short_string(d.domain))));
}

/// Names the replicas that nobody repairs, because the member that has put them is gone.
expected<unit> report_replicas_of_former_members(const node_parts& n, const domain_report& domain,
                                                 node_findings& findings) {
  HANSE_TRY(const auto former, operate::replicas_of_former_members(*n.node, domain));
  for (const auto& [member, size] : former)
    findings.push_back(as_note(
        finding("last_copy", false,
                "this node holds " + size_text(size) + " of replicas for the former member " +
                    shown_name_of(n, member) + ", and may have the last copy",
                "Before you give up this node, run `hanse get CAPABILITY --keep` here for each file of that member. "
                "The files then count as puts of this node.",
                to_short_string(member))));
  return ok();
}

expected<unit> examine_replicas(const node_parts& n, node_findings& findings) {
  HANSE_TRY(const auto domains, n.domains->summaries());
  for (const auto& domain : domains) HANSE_CHECK(report_replicas_of_former_members(n, domain, findings));
  HANSE_TRY(const auto report, n.blocks->report());
  for (const auto& d : report.domains) {
    report_unreplicated_puts(n, d, findings);
    if (d.shortfalls.count == 0) continue;
    std::string named;
    for (const auto& c : d.shortfalls.named)
      named += (named.empty() ? "" : ", ") + to_hex(c.root.view()) + " (" + std::to_string(c.replicas) + " of " +
               std::to_string(c.wanted) + ")";
    findings.push_back(finding("replicas", false,
                               std::to_string(d.shortfalls.count) +
                                   " puts of this node have too few replicas, among them those with the root blocks " +
                                   named,
                               "Start or add a member that has capacity for them, and this node copies them there. "
                               "Until then, keep its data_dir.",
                               to_short_string(d.domain)));
  }
  return ok();
}

/// Reports the events that this node holds for a log replica, and those that it could not hold.
void report_held_events(const topic_report& r, node_findings& findings) {
  const auto name = shown_name_of(r);
  const auto* advice = "Start the log replica with the longest retention, which `hanse topic show` names.";
  if (r.holds_overdue_events)
    findings.push_back(as_note(
        finding("held_events", false,
                "this node holds events of " + name + " beyond its retention, until another log replica has them",
                advice, name)));
  if (r.forced_drops == 0) return;
  const auto dropped =
      with_gauge(finding("dropped_events", false,
                         "since its start, this node has run out of space for " + std::to_string(r.forced_drops) +
                             " events of " + name + " that a log replica had not confirmed",
                         advice, name),
                 "hanse_topic_dropped_events", r.forced_drops);
  findings.push_back(r.holds_overdue_events ? dropped : as_note(dropped)); // a fault only while it can go on
}

/// Names the nodes that have the last copy of a topic. Only its replicas and the introducers do, since they can act.
expected<unit> examine_logs(const node_parts& n, const std::vector<peer_info>& peers, node_findings& findings) {
  HANSE_TRY(const auto domains, n.domains->summaries());
  HANSE_TRY(const auto reports, n.topics->reports());
  const auto& self = n.node->id();
  std::map<identity, std::set<identity>> online; // by domain
  for (const auto& r : reports) {
    report_held_events(r, findings);
    const auto introduces = [&r](const domain_report& d) {
      return d.introduces && d.origin() == r.info.advert.value.domain;
    };
    if (!r.kept && std::ranges::none_of(domains, introduces)) continue;
    const auto [members, is_new] = online.try_emplace(r.info.advert.value.domain);
    if (is_new) // a domain that is not loaded yet has nobody online
      if (auto found = online_members(n, members->first)) members->second = *std::move(found);
    for (const auto& keeper : r.keepers) {
      const auto risk = internal::risk_of_losing(r, keeper, self, members->second);
      if (!risk || (!risk->others.empty() && risk->offline.empty())) continue; // replicas that are online catch up
      const auto who = keeper.by == self ? "this node" : names_of_keepers({keeper.by}, peers);
      const auto* advice =
          risk->others.empty()
              ? "Before you give up that node, run `hanse topic keep` with the same `--age` and `--bytes` at another "
                "member, and wait until `hanse node doctor` there no longer says this."
              : "Before you give up that node, start what is offline, and wait until `hanse node doctor` at the other "
                "log replica no longer names the topic.";
      findings.push_back(
          as_note(finding("last_copy", false, who + " " + printable(describe_risk(*risk, shown_name_of(r), peers)),
                          advice, shown_name_of(r))));
    }
  }
  return ok();
}

/// Reports the topics in which events or readers keep waiting.
expected<unit> examine_topics(const node_parts& n, const std::vector<peer_info>& peers, node_findings& findings) {
  std::map<identity, topic_waits> waiting;
  for (int look = 0; look < topic_looks && (look == 0 || !waiting.empty()); ++look) {
    if (look > 0) std::this_thread::sleep_for(topic_look_every);
    HANSE_TRY(const auto reports, n.topics->reports());
    const auto before = std::exchange(waiting, {});
    for (const auto& r : reports) {
      const auto& id = r.info.advert.value.topic;
      if (look > 0 && !before.contains(id)) continue;
      topic_waits now{r};
      if (look > 0) now.continue_from(before.at(id));
      if (!now.empty()) waiting.emplace(id, std::move(now));
    }
  }
  for (const auto& [id, waits] : waiting) report_topic_waits(waits, peers, findings);
  return ok();
}

void examine_dropped_fields(const node_parts& n, node_findings& findings) {
  for (const auto& [type, field] : n.node->services().dropped_fields())
    findings.push_back(as_note(
        finding("dropped_field", false,
                "the struct " + type + " drops the field " + printable(field) + ", which it does not know",
                "If an engine stores this struct or sends it on, give it a member hanse::unknown_fields.", type)));
}

node_finding examine_mirror(const mirror_status& mirror) {
  if (mirror.is_given_up)
    return as_hint(finding("mirror", false, "the mirror was given up, so a lost disk loses data",
                           "Restart the node to fill the mirror again, or remove the setting \"mirror\"."));
  const auto server = mirror.server();
  const auto where = mirror.is_whole ? "it has every commit, on " + server.name + "; the last is " + server.last_commit
                                     : "it is being filled, on " + server.name;
  if (!server.has_fsync)
    return finding("mirror", false, where + "; but that server runs without fsync",
                   "Set fsync = on, or a crash of the server can destroy the mirror.");
  if (mirror.is_whole && server.lacks_synchronous_standby)
    return as_hint(finding("mirror", false, where + "; but no standby is synchronous",
                           "Set synchronous_standby_names, or a failover together with a lost disk loses commits."));
  return as_hint(finding("mirror", mirror.is_whole, where,
                         "Until that has ended, the node cannot be recovered. If it lasts, see the node's log."));
}

expected<doctor_request::reply> doctor(const node_parts& n, const node_config& config, guarded_engines& engines,
                                       const mirror_status& mirror, const doctor_request&) {
  if (const auto why = mirror.why_commits_wait(); !why.empty()) // the other checks could wait, too
    return doctor_request::reply{
        {finding("mirror", false, "commits wait for the mirror: " + why,
                 "Bring PostgreSQL back. To go on without it, run `hanse node give-up-mirror`.")}};
  HANSE_TRY(const auto peers, n.node->peers());
  node_findings findings{examine_clock(n, config, peers), examine_disk(config), as_hint(examine_descriptors(config))};
  if (!config.mirror.empty()) findings.push_back(examine_mirror(mirror));
  if (!examine_relays(n, peers, findings)) findings.push_back(examine_reachability(n, peers));
  examine_log(findings);
  examine_peers(peers, findings);
  examine_paths(n, peers, findings);
  HANSE_CHECK(examine_callers(n, findings));
  HANSE_CHECK(examine_refusals(n, peers, findings));
  HANSE_CHECK(examine_expelled(n, config, peers, findings));
  HANSE_CHECK(examine_domains(n, peers, findings));
  HANSE_CHECK(examine_backlogs(n, findings));
  HANSE_CHECK(examine_order(n, findings));
  HANSE_CHECK(examine_topics(n, peers, findings));
  HANSE_CHECK(examine_logs(n, peers, findings));
  HANSE_CHECK(examine_replicas(n, findings));
  for (const auto& t : n.node->services().troubles())
    findings.push_back(finding(t.event.c_str(), false, t.why.detail, "", t.subject));
  examine_dropped_fields(n, findings);
  examine_stopped_engines(*engines.lock(), findings);
  examine_durable_engines(n, findings);
  return doctor_request::reply{std::move(findings)};
}

} // namespace

command_table doctor_commands(const node_parts& n, const node_config& config, guarded_engines& engines,
                              const mirror_status& mirror) {
  return {serve<doctor_request>(doctor, n, config, engines, mirror)};
}

} // namespace hanse::app
