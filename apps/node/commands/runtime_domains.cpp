// The control commands behind `hanse domain …`.
#include "hanse/actors/domain_handle.hpp"
#include "hanse/control/requests/lace_graph.hpp"
#include "hanse/node/commands/last_copies.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/config/domain_file.hpp"

namespace hanse::app {

using nlohmann::json;

namespace {

json json_of(const checkpoint_status& c) {
  return HANSE_MEMBERS(c, version, archived, covered, dropped, archives_named, archives_taken, archives_failed);
}

json json_of(const join_report& j) {
  auto tries = json::array();
  for (const auto& t : j.tries) tries.push_back(HANSE_MEMBERS(t, introducer, why));
  return {{"asks", j.introducer ? json(j.introducer) : json(nullptr)},
          {"round", j.round},
          {"again_at", j.pause_until},
          {"tries", tries}};
}

json json_of(const domain_report& r, time_ms now) {
  auto j = HANSE_MEMBERS(r, domain, name, version, instance, introduces, may_write, members, introducers, forked,
                         blocks, pending, lacks, predecessors, early_values, founded_ms, awaits_history);
  j.update({{"role", to_string(r.role)},
            {"why", to_json(r.why)},
            {"origin", r.origin()},
            {"started_late", r.has_started_late(now)},
            {"heir", r.heir ? json(r.heir) : json(nullptr)},
            {"auth", to_string(r.auth)},
            {"level", r.level == level_none ? json(nullptr) : json(r.level)},
            {"state", r.members == 0 ? json(nullptr) : json(to_hex(r.state.view()))},
            {"checkpoint", json_of(r.checkpoint)},
            {"protocols", json(to_file_json(r.stack))},
            {"join", r.join ? json_of(*r.join) : json(nullptr)}});
  return j;
}

/// Refuses a second domain of the same owner, which would replace the first one. An advert does not say whether it was
/// made with `--replaces`. But `domain create` writes a new key beside the file only if it was made without.
expected<unit> check_is_no_second_domain(const node_parts& n, const enrolment& wanted) {
  if (wanted.keys.size() != 1 || !is_generated(wanted.keys.front())) return ok();
  const auto& config = wanted.advert.value;
  const auto known = n.domains->report(config.domain);
  if (!known || known->role != domain_role::member || known->version >= config.version) return ok();
  HANSE_TRY(const auto own, n.domains->enrolment_of(config.domain));
  const auto is_given = [&wanted](const pre_shared_key& key) { return equal(key.text, wanted.keys.front().text); };
  if (std::ranges::any_of(own.keys, is_given)) return ok();
  return error{errc::already_exists,
               "that file was made as a new domain, but its owner's key already owns the domain " + known->name +
                   ", which it would replace; for a second domain, make another owner's key with `hanse id new`. To " +
                   "change the first one, use `hanse domain create --replaces FILE`"};
}

expected<enrolment> read_enrolment(const node_parts& n, control_request& r, const std::string& instance = {}) {
  const auto advert = r.in.required_text("advert");
  const auto key_file = absolute_path(r.in, "key_file"), default_key_file = absolute_path(r.in, "default_key_file");
  HANSE_CHECK(r.check());
  HANSE_TRY(auto read, read_invitation(advert));
  auto wanted = app::enrolment_of(std::move(read), key_file, default_key_file, instance);
  if (key_file.empty() && !default_key_file.empty()) HANSE_CHECK(check_is_no_second_domain(n, wanted));
  return wanted;
}

control_result domain_status_of(const node_parts& n, const identity& domain) {
  HANSE_TRY(const auto report, n.domains->report(domain));
  return json_of(report, n.node->services().now_ms());
}

control_result domain_enter(const node_parts& n, control_request& r) {
  HANSE_TRY(auto wanted, read_enrolment(n, r, r.in.text("instance")));
  const auto domain = wanted.advert.value.domain;
  HANSE_CHECK(n.domains->enter(std::move(wanted)));
  return domain_status_of(n, domain);
}

control_result status_with_ticket(const node_parts& n, const domain_handle& domain) {
  HANSE_TRY(auto status, domain_status_of(n, domain.id()));
  status["ticket"] = domain.ticket();
  return status;
}

control_result domain_create(const node_parts& n, control_request& r) {
  const auto name = r.in.required_text("name"), psk = r.in.text("psk");
  const auto remove_silent_s = r.in.count("remove_silent_s", 0, UINT32_MAX, 0);
  const auto is_open = r.in.flag("open");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto domain, n.node->create_domain(name, {psk, remove_silent_s, is_open}));
  return status_with_ticket(n, domain);
}

/// Waits in short rounds, because a node that stops waits for its commands.
control_result domain_join(const node_parts& n, const node_life& life, control_request& r) {
  const auto ticket = r.in.required_text("ticket");
  join_options options{r.in.text("psk"), r.in.text("instance")};
  auto left_ms = r.in.count("timeout_ms", 1, 3'600'000, operation_timeout_ms);
  HANSE_CHECK(r.check());
  for (;;) {
    options.timeout_ms = std::min<std::uint32_t>(left_ms, 1000);
    left_ms -= options.timeout_ms;
    const auto domain = n.node->join(ticket, options);
    if (domain) return status_with_ticket(n, *domain);
    if (domain.code() != errc::timed_out || left_ms == 0 || life.is_ending()) return domain.error();
  }
}

/// Publishes a domain's advert. A member writes it to the domain, an introducer that is no member founds an instance,
/// and other nodes keep it to answer questions about the domain.
control_result domain_publish(const node_parts& n, control_request& r) {
  HANSE_TRY(auto wanted, read_enrolment(n, r));
  auto& domains = *n.domains;
  const auto advert = wanted.advert;
  const auto introducers = introducers_of(advert.value);
  const bool introduces = std::ranges::find(introducers, n.node->id(), &introducer::node) != introducers.end();
  const auto known = domains.report(advert.value.domain);
  const bool is_member = known && known->role == domain_role::member;
  const bool founds = introduces && !is_member;
  const bool gives_keys = !wanted.key_file.empty() || !wanted.keys.empty();
  if (founds || (gives_keys && (!wanted.keeps_own_keys || introduces))) HANSE_CHECK(domains.enter(std::move(wanted)));
  if (!founds) {
    const auto published = domains.publish(advert);
    if (!published && !(published.code() == errc::already_exists && published.error().detail.empty()))
      return published.error();
  }
  return domain_status_of(n, advert.value.domain);
}

control_result domain_status(const node_parts& n, control_request& r) {
  const auto name = r.in.text("domain");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto all, n.domains->reports());
  HANSE_TRY(const auto one, name.empty() ? identity{} : resolve_domain(n, name));
  auto list = json::array();
  for (const auto& report : all)
    if (!one || report.domain == one) list.push_back(json_of(report, n.node->services().now_ms()));
  if (one && !list.empty())
    if (const auto advert = n.domains->advert(one)) list.front()["ticket"] = to_ticket(*advert);
  if (one && list.empty())
    return error{errc::not_found, "that domain is not known here; `hanse domain find` asks other nodes"};
  return json{{"domains", list}};
}

/// Only a member invites, because the keys of another node may be wrong.
control_result domain_invite(const node_parts& n, control_request& r) {
  HANSE_TRY(const auto domain, read_domain(n, r));
  HANSE_TRY(const auto report, n.domains->report(domain));
  if (report.role != domain_role::member)
    return error{errc::not_found, "this node is not in that domain; ask one of its members"};
  HANSE_TRY(const auto own, n.domains->enrolment_of(domain));
  const invitation invited{own.advert, own.keys};
  const bool lacks_key = report.auth == auth_mechanism::psk && own.keys.empty();
  return json{{"domain", domain},
              {"invitation", lacks_key ? json(nullptr) : json(to_string(invited))},
              {"ticket", text_to_join(invited)}};
}

/// Names the domains of this node that use one of the keys in a file that has just been rotated, and for each the
/// introducers that need the file. This node reads its own key files again, so it is named only if it uses a copy.
control_result domain_rotated(const node_parts& n, control_request& r) {
  r.in.require("key_file", "an absolute path");
  const auto file = absolute_path(r.in, "key_file");
  HANSE_CHECK(r.check());
  HANSE_TRY(const auto rotated, load_psk_file(file));
  HANSE_TRY(const auto all, n.domains->summaries());
  auto list = json::array();
  for (const auto& d : all) {
    if (d.role != domain_role::member || d.auth != auth_mechanism::psk) continue;
    HANSE_TRY(const auto own, n.domains->enrolment_of(d.domain));
    const auto is_known = [&own](const pre_shared_key& key) {
      return std::ranges::any_of(own.keys, [&key](const pre_shared_key& k) { return equal(k.text, key.text); });
    };
    if (std::ranges::none_of(rotated, is_known)) continue;
    const bool has_new_key = is_known(rotated.front());
    auto waiting = json::array();
    for (const auto& id : d.introducers)
      if (id != n.node->id() || !has_new_key) waiting.push_back({{"identity", id}, {"name", name_of(n, id)}});
    list.push_back({{"domain", d.domain}, {"name", d.name}, {"has_new_key", has_new_key}, {"needed_by", waiting}});
  }
  return json{{"domains", list}};
}

control_result domain_members_of(const node_parts& n, const identity& domain) {
  HANSE_TRY(const auto members, n.domains->members(domain));
  auto list = json::array();
  for (const auto& m : members)
    list.push_back({{"identity", m.view.member},
                    {"name", name_of(n, m.view.member)},
                    {"level", m.view.level},
                    {"since_ms", m.view.since_ms},
                    {"online", m.online},
                    {"last_seen_ms", m.last_seen_ms ? json(*m.last_seen_ms) : json(nullptr)},
                    {"forked", m.has_forked}});
  if (list.empty()) return error{errc::not_found, "this node is not in that domain; enter it with `hanse domain join`"};
  return json{{"domain", domain}, {"now_ms", n.node->services().now_ms()}, {"members", list}};
}

control_result domain_members(const node_parts& n, control_request& r) {
  HANSE_TRY(const auto domain, read_domain(n, r));
  return domain_members_of(n, domain);
}

control_result domain_graph(const node_parts& n, control_request& r) {
  const auto blocks = r.in.count("blocks", 1, 2000, 500);
  HANSE_TRY(const auto domain, read_domain(n, r));
  HANSE_TRY(const auto drawing, n.domains->drawing(domain, blocks));
  HANSE_TRY(const auto members, domain_members_of(n, domain));
  HANSE_TRY(const auto report, n.domains->report(domain));
  auto lace = app::json_of(drawing, [&n](const identity& id) { return name_of(n, id); });
  lace.update({{"domain", domain}, {"name", report.name}, {"members", members.at("members")}});
  return lace;
}

control_result domain_find(const node_parts& n, control_request& r) {
  HANSE_TRY(const auto domain, read_domain(n, r));
  HANSE_TRY(const auto advert, n.domains->find(domain));
  return json{{"domain", domain},
              {"name", advert.value.name},
              {"version", advert.value.version},
              {"ticket", to_ticket(advert)}};
}

control_result domain_assume_current(const node_parts& n, control_request& r) {
  HANSE_TRY(const auto domain, read_domain(n, r));
  HANSE_CHECK(n.domains->assume_current(domain));
  return domain_done_json(r, domain);
}

/// A name means the successor in other commands. Here it may well mean the predecessor, so it must be unique.
control_result domain_leave(const node_parts& n, control_request& r) {
  constexpr std::chrono::seconds confirmation_wait_max{10};
  const auto is_forced = r.in.flag("force");
  HANSE_TRY(const auto domain, read_domain(n, r));
  HANSE_TRY(const auto all, n.domains->summaries());
  for (const auto& old : all)
    if (old.heir == domain && old.role == domain_role::member && old.name == r.in.text("domain"))
      return error{errc::bad_value, "several domains are called " + old.name + "; give the identity:\n  " +
                                        to_string(old.domain) + "  the predecessor\n  " + to_string(domain) +
                                        "  its successor"};
  std::vector<std::string> left_behind;
  if (const auto report = n.domains->report(domain)) {
    const auto now = std::chrono::steady_clock::now();
    HANSE_TRY(left_behind, events_only_here(n, *report, is_forced ? now : now + confirmation_wait_max));
    if (!left_behind.empty() && !is_forced)
      return error{errc::permission_denied,
                   left_behind.front() + "; start the nodes that are away, or run `hanse topic keep` at another " +
                       "member. `hanse domain leave --force` takes these events away from the domain"};
    HANSE_TRY(const auto files, files_only_here(n, *report));
    left_behind.insert(left_behind.end(), files.begin(), files.end());
  }
  HANSE_CHECK(n.domains->leave(domain));
  auto answer = domain_done_json(r, domain);
  if (!left_behind.empty()) answer["left_behind"] = left_behind;
  return answer;
}

/// Expels a member, or replaces it if there is a `successor`. The answer names the topics whose last copy may leave
/// with it, and the size of its replicas at this node. With "preview", the member stays.
control_result remove_member(const node_parts& n, control_request& r, const std::optional<std::string>& successor) {
  const auto name = r.in.required_text("member");
  const auto is_preview = r.in.flag("preview");
  const auto erases = !successor && r.in.flag("erase_content"), is_forced = !successor && r.in.flag("force");
  HANSE_TRY(const auto domain, read_domain(n, r));
  if (erases && !is_forced)
    return error{errc::bad_value, "the replicas of that member may be the last copies of its files; add --force to "
                                  "erase them"};
  HANSE_TRY(const auto member, resolve_member(n, domain, name));
  HANSE_TRY(const auto next, successor ? identity::parse(*successor) : identity{});
  HANSE_TRY(auto topics, topics_with_last_copy_at(n, domain, member)); // an expelled member's records no longer count
  HANSE_TRY(const auto replica_bytes, bytes_held_for(n, domain, member));
  if (!is_preview)
    HANSE_CHECK(next ? n.domains->replace(domain, member, next) : n.domains->expel(domain, member, erases));
  auto answer = is_preview ? json{{"domain", domain}} : domain_done_json(r, domain);
  answer.update({{"member", member}, {"last_copies", std::move(topics)}, {"replica_bytes", replica_bytes}});
  return answer;
}

control_result domain_expel(const node_parts& n, control_request& r) {
  return remove_member(n, r, std::nullopt);
}

control_result domain_promote(const node_parts& n, control_request& r) {
  const auto name = r.in.required_text("member");
  const auto level = static_cast<member_level>(r.in.count("level", 1, 254, 10));
  HANSE_TRY(const auto domain, read_domain(n, r));
  HANSE_TRY(const auto member, resolve_member(n, domain, name));
  HANSE_CHECK(n.domains->promote(domain, member, level));
  return domain_done_json(r, domain);
}

/// Gives the place of a member to another identity, because its key was lost or stolen.
control_result domain_replace(const node_parts& n, control_request& r) {
  return remove_member(n, r, r.in.required_text("successor"));
}

/// The owner's key of a domain that `domain_create` has made at this node.
expected<key_pair> own_owner_key(const node_parts& n, const identity& domain) {
  HANSE_TRY(const auto advert, n.domains->advert(domain));
  auto key = n.node->owner_key(advert.value.name);
  if (key.identity() == domain) return key;
  return error{errc::wrong_signer,
               "the domain's owner is " + to_string(domain) +
                   "; give its key with --key, or ask the node whose program has created the domain"};
}

/// Returns what the owner needs to give a domain the new form. With "sign", this node is the owner and does it.
control_result domain_upgrade(const node_parts& n, control_request& r) {
  const auto signs = r.in.flag("sign");
  HANSE_TRY(const auto domain, read_domain(n, r));
  HANSE_TRY(const auto report, n.domains->report(domain));
  if (report.role != domain_role::member)
    return error{errc::not_found, "this node is not in that domain; ask one of its members"};
  HANSE_TRY(auto advert, n.domains->advert(domain));
  if (signs) {
    HANSE_TRY(const auto key, own_owner_key(n, domain));
    HANSE_TRY(const auto next, in_new_form(advert.value, n.node->services().now_ms()));
    advert = sign(next, key);
    HANSE_CHECK(n.domains->publish(advert));
  }
  return json{{"domain", domain}, {"ticket", to_ticket(advert)}};
}

/// Without a request, returns the one that the owner has to sign and stores its archive here. With a signed request,
/// writes the checkpoint. With "sign", this node is the owner and signs the request.
control_result domain_checkpoint(const node_parts& n, control_request& r) {
  const auto request = r.in.text("request");
  const auto signs = r.in.flag("sign");
  const auto signature = request.empty() || signs ? r.in.text("signature") : r.in.required_text("signature");
  const auto replicas = r.in.count("replicas", 0, 64, 3);
  HANSE_TRY(const auto domain, read_domain(n, r));
  auto& domains = *n.domains;
  if (!request.empty()) {
    HANSE_TRY(const auto wire, from_hex(request));
    HANSE_TRY(const auto signed_request, decode_checkpoint_request(wire));
    HANSE_TRY(auto data, from_hex(signature));
    if (signs) {
      HANSE_TRY(const auto key, own_owner_key(n, domain));
      data = encode(message_signature{sign_single(key, checkpoint_statement(domain, signed_request))});
    }
    HANSE_TRY(const auto decoded, decode_message_signature(data));
    HANSE_CHECK(domains.checkpoint(domain, signed_request, decoded, replicas));
    HANSE_TRY(const auto now, domains.report(domain));
    return json{{"domain", domain}, {"done", "checkpoint"}, {"checkpoint", json_of(now.checkpoint)}};
  }
  if (signs) HANSE_CHECK(own_owner_key(n, domain));
  HANSE_TRY(auto proposal, domains.propose_checkpoint(domain));
  json no_archive = "the history is over " + std::to_string(archive_bytes_max >> 20) + " MiB";
  if (!proposal.archive.empty()) {
    // Kept for ever: new members need the dropped payloads until the next checkpoint.
    const auto kept = n.blocks->put({.domain = domain}, proposal.archive);
    no_archive = kept ? json(nullptr) : json(to_string(kept.error()));
    if (kept) proposal.request.archive = encode(kept->content);
  }
  return json{{"domain", domain},
              {"version", proposal.request.version},
              {"archive_bytes", proposal.archive.size()},
              {"no_archive", no_archive},
              {"request", to_hex(encode(proposal.request))}};
}

} // namespace

command_table domain_commands(const node_parts& n, const node_life& life) {
  return {{"domain_create", command_of(domain_create, n)},
          {"domain_join", command_of(domain_join, n, life)},
          {"domain_enter", command_of(domain_enter, n)},
          {"domain_publish", command_of(domain_publish, n)},
          {"domain_status", command_of(domain_status, n)},
          {"domain_invite", command_of(domain_invite, n)},
          {"domain_rotated", command_of(domain_rotated, n)},
          {"domain_members", command_of(domain_members, n)},
          {"domain_graph", command_of(domain_graph, n)},
          {"domain_find", command_of(domain_find, n)},
          {"domain_leave", command_of(domain_leave, n)},
          {"domain_assume_current", command_of(domain_assume_current, n)},
          {"domain_expel", command_of(domain_expel, n)},
          {"domain_promote", command_of(domain_promote, n)},
          {"domain_replace", command_of(domain_replace, n)},
          {"domain_upgrade", command_of(domain_upgrade, n)},
          {"domain_checkpoint", command_of(domain_checkpoint, n)}};
}

} // namespace hanse::app
