// The steps that create, join and change domains, and wait until nodes agree on them. This process owns the domains.
#include "hanse/lab/steps/steps.hpp"

#include "hanse/control/requests/domains.hpp"
#include "hanse/crypto/keys/private_file.hpp"
#include "hanse/domains/config/domain_advert.hpp"
#include "hanse/domains/config/psk.hpp"
#include "hanse/lab/work/work_runner.hpp"
#include "hanse/node/config/domain_file.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

namespace hanse::app {

namespace {

psk_list new_keys(random_source& random) {
  psk_list keys;
  keys.push_back(make_psk(random));
  return keys;
}

std::string file_of(const std::string& domain, const char* ending, step_work& w) {
  return (w.nodes.directory() / file_name_part(domain)).string() + ending;
}

expected<std::string> write_keys(const std::string& file, const psk_list& keys, random_source& random) {
  HANSE_CHECK(write_private_file(file, to_psk_text(keys), random));
  return file;
}

/// Makes a domain known to later steps, and writes its ticket.
expected<unit> keep_domain(cluster_domain& d, const signed_domain_advert& advert, step_work& w) {
  d.identity = to_string(advert.value.domain);
  d.version = advert.value.version;
  d.ticket = to_ticket(advert);
  w.nodes.domains.put(advert.value.name, d);
  return replace_file(file_of(advert.value.name, ".ticket", w), d.ticket + "\n");
}

/// Creates a domain with these nodes as introducers, and writes its ticket and keys to files in the cluster's
/// directory. Or publishes its next configuration at a node.
step_action domain_create(step_reader& r) {
  const auto publisher = r.step.kind == "domain_publish" ? r.node() : "";
  const auto name = publisher.empty() ? r.in.required_text("domain") : r.domain();
  const bool keeps_auth = !r.in.has("psk"), wants_psk = r.in.flag("psk");
  std::map<std::string, std::vector<std::string>> instances; // introducers by instance; "" is the domain as a whole
  if (r.in.has("introducers")) instances[""] = r.in.texts("introducers");
  r.in.object("instances", [&](object_reader& i) {
    for (const auto& instance : i.keys()) instances[instance] = i.texts(instance);
  });
  for (const auto& [instance, nodes] : instances)
    for (const auto& n : nodes) r.check("introducers", "node", r.names.nodes, n);
  protocol_stack stack;
  for (const auto& p : r.in.texts("protocols"))
    if (auto done = set_protocol(stack, p); !done) r.in.problem("protocols", to_string(done.error()));
  for (const auto& p : r.in.texts("parameters"))
    if (auto done = set_parameter(stack, p); !done) r.in.problem("parameters", to_string(done.error()));
  std::map<std::string, protocol_stack> own_stacks; // by instance
  r.in.object("instance_protocols", [&](object_reader& i) {
    for (const auto& instance : i.keys()) {
      if (instance.empty() || !instances.contains(instance)) i.problem(instance, "expected a key of \"instances\"");
      auto& own = own_stacks[instance] = stack;
      for (const auto& p : i.texts(instance))
        if (auto done = set_protocol(own, p); !done) i.problem(instance, to_string(done.error()));
    }
  });
  if (instances.empty()) r.in.problem("", "one of the keys \"introducers\" and \"instances\" is missing");
  r.names.domains.push_back(name);
  return [=](step_work& w) -> step_result {
    auto& random = w.nodes.platform().random();
    cluster_domain d;
    if (publisher.empty()) {
      d.owner = std::make_shared<const key_pair>(key_pair::generate(random));
    } else {
      HANSE_TRY(d, w.nodes.domains.get(name));
    }
    const bool psk = keeps_auth ? !d.key_file.empty() : wants_psk;
    if (!psk) d.key_file.clear();
    domain_config config;
    config.domain = d.owner->identity();
    config.version = d.version + 1;
    config.name = name;
    config.stack = stack;
    config.own_stacks = !own_stacks.empty();
    config.auth = psk ? auth_mechanism::psk : auth_mechanism::none;
    std::size_t count = 0;
    for (const auto& [instance, nodes] : instances) {
      std::vector<introducer> list;
      for (const auto& node : nodes) {
        HANSE_TRY(const auto ticket, w.nodes.tickets.get(node));
        HANSE_TRY(const auto advert, parse_ticket(ticket));
        list.push_back(make_introducer(advert));
        d.introducers.insert(node);
      }
      count += list.size();
      if (instance.empty())
        config.introducers = std::move(list);
      else
        config.instances.push_back({instance, {}, std::move(list)}); // sorted, because the map is
      if (own_stacks.contains(instance)) config.instances.back().stack = own_stacks.at(instance);
    }
    HANSE_CHECK(check(config));
    const auto advert = sign(config, *d.owner);
    if (psk && d.key_file.empty()) {
      HANSE_TRY(d.key_file, write_keys(file_of(name, ".psk", w), new_keys(random), random));
      HANSE_TRY(d.wrong_key_file, write_keys(file_of(name, ".wrong.psk", w), new_keys(random), random));
    }
    HANSE_CHECK(keep_domain(d, advert, w));
    if (!publisher.empty()) HANSE_CHECK(w.nodes.ask(publisher, domain_publish_request{{d.ticket}}, w.scope));
    return step_outcome{1, name + ": " + std::to_string(count) + " introducers" + (psk ? ", pre-shared key" : "")};
  };
}

expected<domain_overview> status_of(step_work& w, const std::string& node, const cluster_domain& domain) {
  HANSE_TRY(const auto answer, w.nodes.ask(node, domain_status_request{domain.identity}, w.scope));
  return answer.domains.at(0);
}

/// Returns the domain with a new invitation in place of its ticket and key, which an expulsion has ended.
expected<cluster_domain> with_new_invitation(step_work& w, cluster_domain domain) {
  for (const auto& introducer : domain.introducers) {
    const auto invited = w.nodes.ask(introducer, domain_invite_request{domain.identity}, w.scope);
    if (!invited || !invited->invitation) continue;
    domain.ticket = *invited->invitation;
    domain.key_file.clear();
    return domain;
  }
  return errc::not_found;
}

struct join_options {
  std::string instance = {}, expect_error = {};
  bool wrong_key = false;
};

expected<unit> join_once(const cluster_domain& domain, const std::string& node, const join_options& how, step_work& w) {
  const auto& [instance, expect_error, wrong_key] = how;
  domain_enter_request request{{domain.ticket}, instance};
  if (!domain.key_file.empty()) {
    HANSE_TRY(request.key_file,
              w.nodes.platform().send_file(wrong_key ? domain.wrong_key_file : domain.key_file, node, w.scope));
  }
  if (domain.work && expect_error.empty()) domain.work->will_enter(w.nodes.number_of(node));
  HANSE_CHECK(w.nodes.ask(node, request, w.scope));
  return wait_until(w, [&]() -> expected<std::string> {
    HANSE_TRY(const auto status, status_of(w, node, domain));
    const auto& role = status.role;
    if (role == "member" && status.members > 0) return std::string{};
    if (role == "outside" && status.why) return error{errc_of(status.why->code), status.why->detail};
    // After a refusal, the node tries again if another introducer did not answer.
    if (status.join && !expect_error.empty())
      for (const auto& t : status.join->tries)
        if (t.why && t.why->starts_with(expect_error)) return error{errc_of(expect_error), *t.why};
    if (role == "member") return node + " was admitted to " + status.name + ", but has not got the list of members";
    return node + " is " + role + " of " + status.name;
  });
}

/// Makes a node join, and waits until it is a member, or refused as expected.
expected<unit> join_as_expected(const cluster_domain& domain, const std::string& node, const join_options& how,
                                step_work& w) {
  const auto& expect_error = how.expect_error;
  auto joined = join_once(domain, node, how, w);
  if (joined.code() == errc::bad_proof && !how.wrong_key && expect_error.empty())
    if (const auto renewed = with_new_invitation(w, domain)) joined = join_once(*renewed, node, how, w);
  if (!joined && (expect_error.empty() || to_string(joined.code()) != expect_error)) return joined.error();
  if (expect_error.empty()) return ok();
  if (joined) return error{errc::bad_value, node + " joined; expected the error " + expect_error};
  // The node may still be asking other introducers.
  (void)w.nodes.ask(node, domain_leave_request{domain.identity}, w.scope);
  return ok();
}

step_action domain_join(step_reader& r) {
  const auto name = r.domain();
  const auto nodes = r.required_nodes();
  const join_options how{r.in.text("instance"), r.in.text("expect_error"), r.in.flag("wrong_key")};
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto domain, w.nodes.domains.get(name));
    std::vector<std::string> others;
    for (const auto& node : nodes) { // introducers that join at the same time would each found an instance
      if (domain.introducers.contains(node))
        HANSE_CHECK(join_as_expected(domain, node, how, w));
      else
        others.push_back(node);
    }
    HANSE_CHECK(run_in_parallel(others.size(), nodes_at_once,
                                [&](std::size_t i) { return join_as_expected(domain, others[i], how, w); }));
    return step_outcome{nodes.size(),
                        joined(nodes) + (how.expect_error.empty() ? "" : " refused: " + how.expect_error)};
  };
}

/// A node that has just started writes once others have confirmed its newest block.
expected<unit> change_domain(const std::string& node, const nlohmann::json& request, step_work& w) {
  return wait_until(w, [&]() -> expected<std::string> {
    const auto done = w.nodes.ask(node, request, w.scope);
    if (!done && done.code() != errc::timed_out && done.code() != errc::in_doubt) return done.error();
    return done ? "" : to_string(done.error());
  });
}

/// Makes a node do one thing in a domain: put a value, promote or expel a member, or leave.
step_action domain_do(step_reader& r) {
  const auto name = r.domain(), node = r.node();
  const auto action = r.in.required_choice("action", {"put", "expel", "leave", "promote"});
  const auto member = action == "promote" || action == "expel" ? r.node("member") : "";
  const auto level = action == "promote" ? r.in.count("level", 1, 254, 10) : 0;
  const auto key = action == "put" ? r.in.required_text("key") : "";
  const auto value = action == "put" ? r.in.required_text("value") : "";
  const auto change = [=](const cluster_domain& domain, step_work& w) -> expected<unit> {
    if (action == "leave") return leave_domain(domain, node, w);
    if (action == "expel") return expel_member(domain, node, member, w);
    if (action == "promote") return promote_member(domain, node, member, level, w);
    HANSE_TRY(const auto filled_key, w.nodes.fill_text(key, w.scope));
    HANSE_TRY(const auto filled_value, w.nodes.fill_text(value, w.scope));
    return change_domain(node, request_message(domain_set_request{domain.identity, {filled_key, filled_value}}), w);
  };
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto domain, w.nodes.domains.get(name));
    HANSE_CHECK(change(domain, w));
    return step_outcome{1, node + ": " + action + " " + key + member};
  };
}

/// Waits until each of these nodes lists the expected number of members, and all agree on the domain's state.
step_action domain_check(step_reader& r) {
  const auto name = r.domain();
  const auto nodes = r.required_nodes();
  const auto members = r.in.count("members", 0, sim::nodes_max, 1); // 0: any number
  return [=](step_work& w) -> step_result {
    HANSE_TRY(const auto domain, w.nodes.domains.get(name));
    std::set<std::string> states;
    HANSE_CHECK(wait_until(w, [&]() -> expected<std::string> {
      std::string seen;
      bool all = true;
      states.clear();
      for (const auto& node : nodes) {
        HANSE_TRY(const auto d, status_of(w, node, domain));
        all = all && (members == 0 || d.members == members) && d.role == "member";
        states.insert(d.state.value_or("none"));
        seen += (seen.empty() ? "" : ", ") + node + " " + std::to_string(d.members);
      }
      if (all && states.size() == 1) return std::string{};
      return "members: " + seen + "; " + std::to_string(states.size()) + " states";
    }));
    const auto count = members == 0 ? "" : std::to_string(members) + " members, ";
    return step_outcome{nodes.size(), count + "one state " + states.begin()->substr(0, 12)};
  };
}

} // namespace

expected<unit> rejoin_domain(const std::string& domain, const std::string& node, step_work& w) {
  HANSE_TRY(const auto found, w.nodes.domains.get(domain));
  return wait_until(w, [&]() -> expected<std::string> {
    const auto joined = join_as_expected(found, node, {}, w);
    return joined ? "" : to_string(joined.error());
  });
}

/// A scenario may well want to strand events.
expected<unit> leave_domain(const cluster_domain& domain, const std::string& node, step_work& w) {
  if (domain.work) domain.work->will_leave(w.nodes.number_of(node));
  return change_domain(node, request_message(domain_leave_request{.domain = domain.identity, .force = true}), w);
}

/// The expelled member stays an added peer, so that the scenario's calls to that member go on.
expected<unit> expel_member(const cluster_domain& domain, const std::string& node, const std::string& member,
                            step_work& w) {
  HANSE_TRY(const auto id, w.nodes.identity_of({member, ""}, w.scope));
  if (domain.work) domain.work->will_expel(w.nodes.number_of(member));
  const domain_expel_request request{{.domain = domain.identity, .member = id, .keep_added = true}};
  return change_domain(node, request_message(request), w);
}

expected<unit> promote_member(const cluster_domain& domain, const std::string& node, const std::string& member,
                              std::uint32_t level, step_work& w) {
  HANSE_TRY(const auto id, w.nodes.identity_of({member, ""}, w.scope));
  if (domain.work) domain.work->will_promote(w.nodes.number_of(member));
  return change_domain(node, request_message(domain_promote_request{domain.identity, id, level}), w);
}

scenario_step offer_domain(const sim::scenario& s, std::vector<std::uint32_t> members) {
  scenario_step step{"open the domain", "domain_create"};
  step.timeout *= patience_for(s.node_count());
  step.run = [s, members = std::move(members)](step_work& w) -> step_result {
    HANSE_TRY(const auto made, w.nodes.work->open_domain(members, w.scope));
    const auto& name = s.domain->name;
    cluster_domain d;
    d.owner = std::make_shared<const key_pair>(made.owner);
    d.work = &made.runner;
    const auto all = domain_nodes(s);
    for (std::uint32_t i = 0; i < s.domain->introducers; ++i) d.introducers.insert(node_name(s, all[i]));
    if (s.domain->psk) {
      system_random random; // for the names of temporary files, which are no part of the run
      HANSE_TRY(d.key_file, write_keys(file_of(name, ".psk", w), made.keys, random));
      HANSE_TRY(d.wrong_key_file, write_keys(file_of(name, ".wrong.psk", w), made.wrong_keys, random));
    }
    HANSE_CHECK(keep_domain(d, made.advert, w));
    for (std::size_t i = 0; i < s.topics.size(); ++i) offer_topic(s, s.topics[i], made.topics[i], w);
    return step_outcome{1, members.empty() ? "" : std::to_string(members.size()) + " members have entered"};
  };
  return step;
}

step_kinds domain_steps() {
  return {
      {"domain_create", {domain_create, "Creates a domain."}},
      {"domain_publish", {domain_create, "Publishes the next configuration of a domain at a node."}},
      {"domain_join", {domain_join, "Makes nodes join a domain, and waits until they are members."}},
      {"domain_do", {domain_do, "Makes a node change a domain."}},
      {"domain_check", {domain_check, "Waits until all nodes list so many members and have one state.", "assertions"}}};
}

} // namespace hanse::app
