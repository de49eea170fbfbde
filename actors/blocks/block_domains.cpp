// Which domains exchange blocks on this node, by which protocol, and with which members. See block_shell.hpp.
#include "hanse/actors/blocks/block_shell.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/internal/change_signal.hpp"
#include "hanse/actors/domains/internal/member_domains.hpp"
#include "hanse/domains/config/domain_advert.hpp"
#include "hanse/domains/domain_message.hpp"
#include "hanse/domains/storage/block_message.hpp"
#include "hanse/domains/storage/bridged_storage.hpp"

#include <algorithm>

namespace hanse {

namespace {

/// Whether a member's advert lists the protocols of its parts, and none that stores. Others may start theirs later.
bool stores_nothing(const peer_info& member, const protocol_id& storage) {
  const auto lists = [&](const protocol_id& p) {
    return std::ranges::find(member.protocols, p.name, &protocol_id::name) != member.protocols.end();
  };
  return lists(domain_protocol()) && !lists(storage) && !lists(blocks_protocol());
}

} // namespace

void block_shell::domains_changed() {
  if (std::exchange(look_scheduled_, true)) return;
  const auto wait_ms = std::max<time_ms>(block_domains_ms, look_at_ - std::min(look_at_, now()));
  compat::delayed_send_to_self(self_, std::chrono::milliseconds{wait_ms}, check_domains_atom_v);
}

/// Called after changes of domains and of trust.
void block_shell::look_at_domains() {
  if (failed_) return;
  look_scheduled_ = false;
  const auto known = [this] {
    std::set<identity> all;
    for (const auto& [domain, e] : entries_) all.insert(domain);
    return all;
  };
  internal::look_at_member_domains(
      self_, domains_, known,
      [this](const domain_report& r, const std::vector<domain_member>& members) { look_at_domain(r, members); },
      [this](const std::set<identity>& left) {
        for (const auto& domain : left) leave(domain, {errc::not_found, "this node has left the domain"});
      });
}

expected<unit> block_shell::make_machine(const identity& domain, entry& e) {
  const storage_context context{store(), *core_->key, core_->services->random(), domain};
  HANSE_TRY(auto own, setup_->storage.make(e.protocol.id, context, e.protocol.parameters));
  if (!std::exchange(e.returns.asked, {}).empty()) e.returns.failure = {errc::cancelled, "the protocol has changed"};
  own->path_to = std::bind_front(&node_services::path_to, core_->services);
  if (!e.is_bridged) {
    e.machine = std::move(own);
    return ok();
  }
  HANSE_TRY(auto common, setup_->storage.make(blocks_protocol(), context));
  common->path_to = own->path_to;
  e.machine = std::make_unique<bridged_storage>(std::move(own), std::move(common));
  return ok();
}

/// An instance that does not store by `blocks/1` needs a bridge if another instance uses another protocol.
void block_shell::look_at_domain(const domain_report& report, const std::vector<domain_member>& members) {
  if (negotiate({blocks_protocol()}, report.stack.storage.id)) return take_domain(report, members, false);
  const auto with_advert = [this, report, members](const std::vector<bytes>& wires) {
    const auto advert = wires.empty() ? errc::not_found : decode_domain_advert(wires.front());
    const auto stores_otherwise = [&](const std::string& instance) {
      return !negotiate({report.stack.storage.id}, stack_of(advert->value, instance).storage.id);
    };
    const bool is_bridged =
        advert && (stores_otherwise({}) ||
                   std::ranges::any_of(advert->value.instances, stores_otherwise, &domain_instance::name));
    take_domain(report, members, is_bridged);
  };
  compat::request(self_, domains_, caf::infinite, get_advert_atom_v, report.domain)
      .then(with_advert, [](const caf::error&) {}); // the node stops
}

void block_shell::take_domain(const domain_report& report, const std::vector<domain_member>& members, bool is_bridged) {
  if (failed_) return;
  look_at_ = std::max(look_at_, now() + internal::pause_between_looks_ms(members.size()));
  const auto& wanted = report.stack.storage;
  const auto known = entries_.find(report.domain);
  if (known != entries_.end() && (known->second.protocol != wanted || known->second.is_bridged != is_bridged))
    leave(report.domain, {errc::cancelled, "the domain stores by another protocol now"});
  const auto [at, fresh] = entries_.try_emplace(report.domain);
  auto& e = at->second;
  if (fresh) {
    e.protocol = wanted;
    e.is_bridged = is_bridged;
    if (const auto q = setup_->quotas.find(report.domain); q != setup_->quotas.end())
      store().set_quota(report.domain, q->second);
    if (const auto made = make_machine(report.domain, e)) {
      if (const auto trees = trees_.find(report.domain); trees != trees_.end())
        for (const auto& [topic, neighbours] : trees->second) e.machine->set_tree(topic, neighbours);
    } else {
      e.why = made.error();
      core_->services->log(log_level::error, "blocks_unavailable",
                           {{"domain", to_short_string(report.domain)}, {"reason", to_string(e.why)}});
      core_->changes->raise();
    }
  }
  std::map<identity, bool> now_in; // member -> whether it may store
  for (const auto& m : members) now_in[m.view.member] = report.allowed.allows(domain_action::store, m.view.level);
  if (report.level == level_none || !report.lacks.empty()) // the history may be in an archive, which introducers have
    for (const auto& i : report.introducers) now_in.emplace(i, report.level == level_none);
  now_in.erase(core_->services->self);
  // While members move from a domain to its successor, each of the two lacks some of them.
  const auto is_open = [this](const identity& domain) { return entries_.contains(domain); };
  e.may_lack_members = report.level == level_none || !report.lacks.empty() || !report.successor.is_none() ||
                       std::ranges::any_of(report.predecessors, is_open);
  e.predecessors = report.predecessors;
  e.has_successor = !report.successor.is_none();
  e.has_heir = !report.heir.is_none();
  for (const auto& domain : lineage_of(report.domain))
    for (const auto& who : store().holders(domain))
      if (std::ranges::count(report.erased_members, who) != 0)
        if (!checked(store().drop({domain, who}, now()))) return;
  // Members take part once this node's trust in them is known.
  compat::request(self_, core_->router, caf::infinite, list_peers_atom_v)
      .then([this, domain = report.domain,
             now_in](const std::vector<peer_info>& peers) { take_members(domain, now_in, peers); },
            [](const caf::error&) {}); // the node stops
}

void block_shell::take_members(const identity& domain, const std::map<identity, bool>& members,
                               const std::vector<peer_info>& peers) {
  const auto at = entries_.find(domain);
  if (at == entries_.end() || !at->second.machine) return;
  auto& e = at->second;
  block_effects out;
  for (const auto& member : e.members)
    if (!members.contains(member)) e.machine->drop_member(member, out);
  std::map<identity, std::uint8_t> trust;
  for (const auto& p : peers) trust.emplace(p.id, p.trust);
  const auto before = std::exchange(e.members, {});
  for (const auto& [member, may_store] : members) {
    const auto known = trust.find(member);
    e.machine->set_member(member, known == trust.end() ? trust_default : known->second);
    e.machine->allow_store(member, may_store);
    e.members.insert(member);
  }
  auto sources = e.members;
  const auto lasting_before = std::exchange(e.lasting, {});
  for (const auto& p : peers) {
    if (stores_nothing(p, e.protocol.id) && sources.erase(p.id) != 0) e.machine->allow_store(p.id, false);
    if (sources.contains(p.id) && members.at(p.id) && has_lasting_disk(p)) e.lasting.insert(p.id);
    if (p.connected) e.machine->peer_up(p.id);
  }
  e.machine->set_block_sources(e.may_lack_members ? std::nullopt : std::optional{std::move(sources)});
  const auto shares_grow = e.members.size() < before.size();
  if (shares_grow && !failed_ && !checked(disk_->own->forget_refusals(lineage_of(domain)))) return;
  const auto is_new = [&](const identity& member) { return members.contains(member) && !before.contains(member); };
  ask_holders_for_removals(is_new);
  if (!std::exchange(e.knows_members, true) || e.members != before || e.lasting != lasting_before)
    check_replicas(is_new);
  go_on(domain, std::move(out));
  core_->changes->raise();
}

/// Takes a tree from the node's own topics, which are trusted. The limit only guards against very many topics.
void block_shell::learn(const topic_tree& tree) {
  auto& trees = trees_[tree.domain];
  if (tree.neighbours.empty()) {
    trees.erase(tree.topic);
  } else if (trees.contains(tree.topic) || trees.size() < block_trees_max) {
    trees[tree.topic] = tree.neighbours;
  } else {
    return;
  }
  if (trees.empty()) trees_.erase(tree.domain);
  if (const auto e = entries_.find(tree.domain); e != entries_.end() && e->second.machine)
    e->second.machine->set_tree(tree.topic, tree.neighbours);
}

/// Leases stay, because blocks that other members put here are kept for as long as was promised.
void block_shell::leave(const identity& domain, const error& why) {
  std::vector<std::uint64_t> tokens;
  for (auto& [token, g] : gets_)
    if (g.domain == domain) g.failed = why, g.get.reset(), tokens.push_back(token);
  for (auto& [token, s] : spreads_)
    if (s.domain == domain) s.failed = why, tokens.push_back(token);
  entries_.erase(domain);
  for (const auto token : tokens) {
    answer(token, false);
    answer_spread(token, false);
  }
}

} // namespace hanse
