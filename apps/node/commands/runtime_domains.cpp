// The control commands behind `hanse domain …`.
#include "hanse/actors/domain_handle.hpp"
#include "hanse/control/requests/lace_graph.hpp"
#include "hanse/node/commands/last_copies.hpp"
#include "hanse/node/commands/names.hpp"
#include "hanse/node/commands/rule_entries.hpp"
#include "hanse/node/commands/runtime_commands.hpp"
#include "hanse/node/config/domain_file.hpp"
#include "hanse/text/text_table.hpp"

namespace hanse::app {

namespace {

checkpoint_summary summary_of(const checkpoint_status& c) {
  return {c.version, c.archived, c.covered, c.dropped, c.archives_named, c.archives_taken, c.archives_failed};
}

join_summary summary_of(const join_report& j) {
  join_summary summary{.round = j.round, .again_at = j.pause_until};
  if (j.introducer) summary.asks = j.introducer;
  for (const auto& t : j.tries) {
    auto& tried = summary.tries.emplace_back(refused_join{t.introducer});
    if (t.why != errc::none) tried.why = to_string(t.why);
  }
  return summary;
}

domain_overview overview_of(const domain_report& r, time_ms now) {
  domain_overview d{.domain = r.domain,
                    .origin = r.origin(),
                    .name = r.name,
                    .role = std::string{to_string(r.role)},
                    .instance = r.instance,
                    .auth = std::string{to_string(r.auth)},
                    .lacks = r.lacks,
                    .version = r.version,
                    .members = r.members,
                    .blocks = r.blocks,
                    .pending = r.pending,
                    .early_values = r.early_values,
                    .founded_ms = r.founded_ms,
                    .introduces = r.introduces,
                    .may_write = r.may_write,
                    .awaits_history = r.awaits_history,
                    .started_late = r.has_started_late(now),
                    .introducers = r.introducers,
                    .forked = r.forked,
                    .predecessors = r.predecessors,
                    .checkpoint = summary_of(r.checkpoint)};
  if (r.heir) d.heir = r.heir;
  if (r.level != level_none) d.level = r.level;
  if (r.members != 0) d.state = to_hex(r.state.view());
  if (r.why != errc::none) d.why = reported_error{std::string{to_string(r.why.code)}, r.why.detail};
  if (r.join) d.join = summary_of(*r.join);
  const auto stack = to_file_json(r.stack);
  for (const auto& [kind, p] : stack.items()) {
    p.at("protocol").get_to(d.protocols[kind].protocol);
    p.at("parameters").get_to(d.protocols[kind].parameters);
  }
  return d;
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

expected<enrolment> read_enrolment(const node_parts& n, const advert_with_keys& r, const std::string& instance = {}) {
  HANSE_TRY(auto read, read_invitation(r.advert));
  auto wanted = app::enrolment_of(std::move(read), r.key_file, r.default_key_file, instance);
  if (r.key_file.empty() && !r.default_key_file.empty()) HANSE_CHECK(check_is_no_second_domain(n, wanted));
  return wanted;
}

expected<domain_overview> domain_status_of(const node_parts& n, const identity& domain) {
  HANSE_TRY(const auto report, n.domains->report(domain));
  return overview_of(report, n.node->services().now_ms());
}

expected<domain_overview> domain_enter(const node_parts& n, const domain_enter_request& r) {
  HANSE_TRY(auto wanted, read_enrolment(n, r, r.instance));
  const auto domain = wanted.advert.value.domain;
  HANSE_CHECK(n.domains->enter(std::move(wanted)));
  return domain_status_of(n, domain);
}

expected<domain_overview> status_with_ticket(const node_parts& n, const domain_handle& domain) {
  HANSE_TRY(auto status, domain_status_of(n, domain.id()));
  status.ticket = domain.ticket();
  return status;
}

expected<domain_overview> domain_create(const node_parts& n, const domain_create_request& r) {
  HANSE_TRY(const auto domain, n.node->create_domain(r.name, {r.psk, r.remove_silent_s, r.open}));
  return status_with_ticket(n, domain);
}

/// Waits in short rounds, because a node that stops waits for its commands.
expected<domain_overview> domain_join(const node_parts& n, const node_life& life, const domain_join_request& r) {
  join_options options{r.psk, r.instance};
  auto left_ms = r.timeout_ms;
  for (;;) {
    options.timeout_ms = std::min<std::uint32_t>(left_ms, 1000);
    left_ms -= options.timeout_ms;
    const auto domain = n.node->join(r.ticket, options);
    if (domain) return status_with_ticket(n, *domain);
    if (domain.code() != errc::timed_out || left_ms == 0 || life.is_ending()) return domain.error();
  }
}

/// Publishes a domain's advert. A member writes it to the domain, an introducer that is no member founds an instance,
/// and other nodes keep it to answer questions about the domain.
expected<domain_overview> domain_publish(const node_parts& n, const domain_publish_request& r) {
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

expected<domain_status_request::reply> domain_status(const node_parts& n, const domain_status_request& r) {
  HANSE_TRY(const auto all, n.domains->reports());
  HANSE_TRY(const auto one, r.domain.empty() ? identity{} : resolve_domain(n, r.domain));
  std::vector<domain_overview> list;
  for (const auto& report : all)
    if (!one || report.domain == one) list.push_back(overview_of(report, n.node->services().now_ms()));
  if (one && !list.empty())
    if (const auto advert = n.domains->advert(one)) list.front().ticket = to_ticket(*advert);
  if (one && list.empty())
    return error{errc::not_found, "that domain is not known here; `hanse domain find` asks other nodes"};
  return domain_status_request::reply{std::move(list)};
}

/// Only a member invites, because the keys of another node may be wrong.
expected<domain_invite_request::reply> domain_invite(const node_parts& n, const domain_invite_request& r) {
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  const auto own = n.domains->enrolment_of(domain); // it reads the key file again, which may have a newer key
  HANSE_TRY(const auto report, n.domains->report(domain));
  if (report.role != domain_role::member)
    return error{errc::not_found, "this node is not in that domain; ask one of its members"};
  if (!own) return own.error();
  if (report.has_ended_key)
    return error{errc::stale,
                 "an expulsion has ended this node's pre-shared key; ask an introducer for the invitation, "
                 "or try again in a few seconds if this node is one"};
  const invitation invited{own->advert, own->keys, own->moved_introducers};
  const bool lacks_key = report.auth == auth_mechanism::psk && own->keys.empty();
  domain_invite_request::reply reply{.domain = domain, .ticket = text_to_join(invited)};
  if (!lacks_key) reply.invitation = to_string(invited);
  return reply;
}

/// Names the domains of this node that use one of the keys in a file that has just been rotated, and for each the
/// introducers that need the file. This node reads its own key files again, so it is named only if it uses a copy.
expected<domain_rotated_request::reply> domain_rotated(const node_parts& n, const domain_rotated_request& r) {
  HANSE_TRY(const auto rotated, load_psk_file(r.key_file));
  HANSE_TRY(const auto all, n.domains->summaries());
  domain_rotated_request::reply reply;
  for (const auto& d : all) {
    if (d.role != domain_role::member || d.auth != auth_mechanism::psk) continue;
    HANSE_TRY(const auto own, n.domains->enrolment_of(d.domain));
    const auto is_known = [&own](const pre_shared_key& key) {
      return std::ranges::any_of(own.keys, [&key](const pre_shared_key& k) { return equal(k.text, key.text); });
    };
    if (std::ranges::none_of(rotated, is_known)) continue;
    const bool has_new_key = is_known(rotated.front());
    auto& listed = reply.domains.emplace_back(rotated_domain{d.domain, d.name, has_new_key});
    listed.passes_on = has_new_key && d.introduces;
    for (const auto& id : d.introducers)
      if (id != n.node->id() || !has_new_key) listed.needed_by.push_back({id, name_of(n, id)});
  }
  return reply;
}

expected<std::vector<listed_member>> domain_members_of(const node_parts& n, const identity& domain) {
  HANSE_TRY(const auto members, n.domains->members(domain));
  std::vector<listed_member> list;
  for (const auto& m : members)
    list.push_back({m.view.member, name_of(n, m.view.member), m.view.level, m.view.since_ms, m.last_seen_ms, m.online,
                    m.has_forked});
  if (list.empty()) return error{errc::not_found, "this node is not in that domain; enter it with `hanse domain join`"};
  return list;
}

expected<domain_members_request::reply> domain_members(const node_parts& n, const domain_members_request& r) {
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  HANSE_TRY(auto members, domain_members_of(n, domain));
  return domain_members_request::reply{domain, n.node->services().now_ms(), std::move(members)};
}

expected<domain_graph_request::reply> domain_graph(const node_parts& n, const domain_graph_request& r) {
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  HANSE_TRY(const auto drawing, n.domains->drawing(domain, r.blocks));
  auto graph = graph_of(drawing, [&n](const identity& id) { return name_of(n, id); });
  HANSE_TRY(graph.members, domain_members_of(n, domain));
  HANSE_TRY(const auto report, n.domains->report(domain));
  graph.domain = domain;
  graph.name = report.name;
  return graph;
}

expected<domain_find_request::reply> domain_find(const node_parts& n, const domain_find_request& r) {
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  HANSE_TRY(const auto advert, n.domains->find(domain));
  return domain_find_request::reply{domain, advert.value.name, to_ticket(advert), advert.value.version};
}

expected<domain_done> domain_assume_current(const node_parts& n, const domain_assume_current_request& r) {
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  HANSE_CHECK(n.domains->assume_current(domain));
  return domain_done{domain, "assume_current"};
}

/// A name means the successor in other commands. Here it may well mean the predecessor, so it must be unique.
expected<domain_leave_request::reply> domain_leave(const node_parts& n, const domain_leave_request& r) {
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  HANSE_TRY(const auto all, n.domains->summaries());
  for (const auto& old : all)
    if (old.heir == domain && old.role == domain_role::member && old.name == r.domain)
      return error{errc::bad_value, "several domains are called " + old.name + "; give the identity:\n  " +
                                        to_string(old.domain) + "  the predecessor\n  " + to_string(domain) +
                                        "  its successor"};
  auto left_behind = operate::leave_domain(*n.node, domain, r.force);
  if (!left_behind) return error{left_behind.code(), printable(left_behind.error().detail)}; // it names other nodes
  domain_leave_request::reply reply{{domain, "leave"}};
  if (!left_behind->empty()) reply.left_behind = *std::move(left_behind);
  return reply;
}

/// Says what the domain would lose with a member. This comes first, because an expelled member's records no longer
/// count.
expected<removed_member> preview_of_removal(const node_parts& n, const member_to_remove& r) {
  removed_member removed;
  HANSE_TRY(removed.domain, resolve_domain(n, r.domain));
  HANSE_TRY(removed.member, resolve_member(n, removed.domain, r.member));
  HANSE_TRY(removed.last_copies, topics_with_last_copy_at(n, removed.domain, removed.member));
  HANSE_TRY(removed.replica_bytes, bytes_held_for(n, removed.domain, removed.member));
  return removed;
}

/// Lists what the removal has ended. The member must not go on calling only because the operator once added it.
expected<removed_member> finish_removal(const node_parts& n, const node_config& config, const member_to_remove& r,
                                        removed_member removed) {
  HANSE_TRY(const auto report, n.domains->report(removed.domain));
  if (report.auth == auth_mechanism::psk) removed.rotated = true;
  HANSE_TRY(const auto rules, rules_that_list(n, config, {removed.member}));
  for (const auto& [node, rule] : rules) removed.ended_entries.push_back(rule);
  if (r.keep_added) return removed;
  const auto forgotten = n.node->forget(removed.member);
  if (forgotten) removed.forgotten = true;
  if (forgotten || forgotten.code() == errc::not_found) return removed;
  return error{errc::truncated, "the member is removed, but may still call this node's engines (" +
                                    to_string(forgotten.error()) + "); run `hanse forget`"};
}

expected<removed_member> domain_expel(const node_parts& n, const node_config& config, const domain_expel_request& r) {
  if (r.erase_content && !r.force)
    return error{errc::bad_value, "the replicas of that member may be the last copies of its files; add --force to "
                                  "erase them"};
  HANSE_TRY(auto removed, preview_of_removal(n, r));
  if (r.preview) return removed;
  HANSE_CHECK(n.domains->expel(removed.domain, removed.member, r.erase_content));
  removed.done = "expel";
  return finish_removal(n, config, r, std::move(removed));
}

/// Gives the place of a member to another identity, because its key was lost or stolen.
expected<removed_member> domain_replace(const node_parts& n, const node_config& config,
                                        const domain_replace_request& r) {
  HANSE_TRY(auto removed, preview_of_removal(n, r));
  HANSE_TRY(const auto successor, identity::parse(r.successor));
  if (r.preview) return removed;
  HANSE_CHECK(n.domains->replace(removed.domain, removed.member, successor));
  removed.done = "replace";
  return finish_removal(n, config, r, std::move(removed));
}

expected<domain_done> domain_promote(const node_parts& n, const domain_promote_request& r) {
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  HANSE_TRY(const auto member, resolve_member(n, domain, r.member));
  HANSE_CHECK(n.domains->promote(domain, member, static_cast<member_level>(r.level)));
  return domain_done{domain, "promote"};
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
expected<domain_upgrade_request::reply> domain_upgrade(const node_parts& n, const domain_upgrade_request& r) {
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  HANSE_TRY(const auto report, n.domains->report(domain));
  if (report.role != domain_role::member)
    return error{errc::not_found, "this node is not in that domain; ask one of its members"};
  HANSE_TRY(auto advert, n.domains->advert(domain));
  if (r.sign) {
    HANSE_TRY(const auto key, own_owner_key(n, domain));
    HANSE_TRY(const auto next, in_new_form(advert.value, n.node->services().now_ms()));
    advert = sign(next, key);
    HANSE_CHECK(n.domains->publish(advert));
  }
  return domain_upgrade_request::reply{domain, to_ticket(advert)};
}

/// Without a request, returns the one that the owner has to sign and stores its archive here. With a signed request,
/// writes the checkpoint. With "sign", this node is the owner and signs the request.
expected<domain_checkpoint_request::reply> domain_checkpoint(const node_parts& n, const domain_checkpoint_request& r) {
  if (!r.request.empty() && !r.sign && r.signature.empty())
    return error{errc::bad_value, R"(a "request" needs either its "signature" or "sign")"};
  HANSE_TRY(const auto domain, resolve_domain(n, r.domain));
  auto& domains = *n.domains;
  if (!r.request.empty()) {
    HANSE_TRY(const auto signed_request, decode_checkpoint_request(r.request));
    auto data = r.signature;
    if (r.sign) {
      HANSE_TRY(const auto key, own_owner_key(n, domain));
      data = encode(message_signature{sign_single(key, checkpoint_statement(domain, signed_request))});
    }
    HANSE_TRY(const auto decoded, decode_message_signature(data));
    HANSE_CHECK(domains.checkpoint(domain, signed_request, decoded, r.replicas));
    HANSE_TRY(const auto now, domains.report(domain));
    return domain_checkpoint_request::reply{
        .domain = domain, .done = "checkpoint", .checkpoint = summary_of(now.checkpoint)};
  }
  if (r.sign) HANSE_CHECK(own_owner_key(n, domain));
  HANSE_TRY(auto proposal, domains.propose_checkpoint(domain));
  domain_checkpoint_request::reply reply{domain, proposal.request.version, proposal.archive.size()};
  if (proposal.archive.empty()) {
    reply.no_archive = "the history is over " + std::to_string(archive_bytes_max >> 20) + " MiB";
  } else {
    // Kept for ever: new members need the dropped payloads until the next checkpoint.
    const auto kept = n.blocks->put({.domain = domain, .replicas = 0}, proposal.archive);
    if (kept)
      proposal.request.archive = encode(kept->content);
    else
      reply.no_archive = to_string(kept.error());
  }
  reply.request = encode(proposal.request);
  return reply;
}

} // namespace

command_table domain_commands(const node_parts& n, const node_config& config, const node_life& life) {
  return {serve<domain_create_request>(domain_create, n),
          serve<domain_join_request>(domain_join, n, life),
          serve<domain_enter_request>(domain_enter, n),
          serve<domain_publish_request>(domain_publish, n),
          serve<domain_status_request>(domain_status, n),
          serve<domain_invite_request>(domain_invite, n),
          serve<domain_rotated_request>(domain_rotated, n),
          serve<domain_members_request>(domain_members, n),
          serve<domain_graph_request>(domain_graph, n),
          serve<domain_find_request>(domain_find, n),
          serve<domain_leave_request>(domain_leave, n),
          serve<domain_assume_current_request>(domain_assume_current, n),
          serve<domain_expel_request>(domain_expel, n, config),
          serve<domain_promote_request>(domain_promote, n),
          serve<domain_replace_request>(domain_replace, n, config),
          serve<domain_upgrade_request>(domain_upgrade, n),
          serve<domain_checkpoint_request>(domain_checkpoint, n)};
}

} // namespace hanse::app
