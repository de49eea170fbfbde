// See internal/leaving.hpp, and the functions about leaving in ../operation.hpp.
#include "hanse/actors/parts/internal/leaving.hpp"

#include "hanse/actors/operation.hpp"
#include "hanse/actors/parts/internal/last_copies.hpp"

#include <algorithm>
#include <format>
#include <utility>

namespace hanse::internal {

namespace {

constexpr std::uint32_t blocks_listed_at_once = 1024;
constexpr std::uint32_t leaving_wait_ms = 8'000;   ///< less than a command waits for its node
constexpr time_ms confirmation_silence_ms = 5'000; ///< less: a log replica that is only slow counts as absent
constexpr std::chrono::milliseconds confirmation_poll_pause{50};

/// Whether other members would miss this node. What an inherited domain has goes on in its heir.
bool is_shared(const domain_report& domain) {
  return domain.role == domain_role::member && !domain.heir && domain.members > 1;
}

/// A search through all blocks for the replicas of former members.
struct replica_search {
  domain_report domain;
  replica_bytes former = {}, found = {};
  digest after = {};

  void take(const block_entry& block) {
    const auto is_put = [this](const block_lease& lease) {
      return is_carried_by(domain, lease.holder.domain) && lease.until == lease_forever &&
             !former.contains(lease.holder.member);
    };
    after = block.info.name;
    if (std::ranges::any_of(block.leases, is_put)) return;
    for (const auto& lease : block.leases)
      if (const auto held = former.find(lease.holder.member);
          held != former.end() && is_carried_by(domain, lease.holder.domain))
        found.insert(*held);
  }
};

void search_replicas(const operation& op, const std::shared_ptr<replica_search>& search,
                     const finish<replica_bytes>& done) {
  if (search->found.size() == search->former.size()) return done(search->found);
  op.ask<std::vector<block_entry>>(op.actors().blocks, std::tuple{list_atom_v, search->after, blocks_listed_at_once},
                                   [=](const std::vector<block_entry>& page) {
                                     if (page.empty()) return done(search->found);
                                     for (const auto& block : page) search->take(block);
                                     search_replicas(op, search, done);
                                   });
}

void find_replicas_of_former_members(const operation& op, const domain_report& domain,
                                     const finish<replica_bytes>& done) {
  if (domain.heir || (domain.role != domain_role::member && domain.role != domain_role::expelled)) return done({});
  op.ask<block_report>(op.actors().blocks, std::tuple{list_atom_v}, [=](const block_report& blocks) {
    const auto search = std::make_shared<replica_search>(domain);
    for (const auto& d : blocks.domains)
      for (const auto& [member, usage] : d.replicas)
        if (is_carried_by(domain, d.domain)) search->former[member] += usage.bytes;
    for (const auto& member : domain.erased_members) search->former.erase(member); // their replicas are about to end
    if (search->former.empty()) return done({});
    op.ask<std::vector<domain_member>>(op.actors().domains, std::tuple{list_members_atom_v, domain.domain},
                                       [=](const std::vector<domain_member>& members) {
                                         for (const auto& m : members) search->former.erase(m.view.member);
                                         search_replicas(op, search, done);
                                       });
  });
}

/// What `find_left_behind` has learned so far.
struct leaving_check {
  domain_report domain;
  time_ms end_ms = 0;
  finish<left_behind> done;
  std::vector<peer_info> peers = {}, custodians = {};
  std::set<identity> online = {};
  left_behind left = {};
  std::uint64_t awaited_events = 0; ///< that a custodian, or a log replica which is online, has yet to confirm
  time_ms confirmed_ms = 0;         ///< when that number has last changed
};

/// Lists the events that only this node has. Returns how many of them a log replica is about to confirm.
std::uint64_t list_events(leaving_check& check, const identity& self, const std::vector<topic_report>& topics) {
  const auto& online = check.online;
  auto& found = check.left.events;
  found.clear();
  std::uint64_t awaited = 0;
  for (const auto& topic : topics) {
    if (!is_carried_by(check.domain, topic.info.advert.value.domain)) continue;
    const auto name = "the topic " + shown_name_of(topic);
    std::vector<identity> others;
    for (const auto& replica : topic.keepers) {
      if (replica.by != self) others.push_back(replica.by);
      if (replica.by != self || !topic.archive || topic.archive->events == 0) continue;
      // Replicas that are online catch up, as `doctor` assumes.
      const auto risk = risk_of_losing(topic, replica, self, online);
      if (risk && (risk->others.empty() || !risk->offline.empty()))
        found.push_back("this node " + describe_risk(*risk, name, check.peers));
    }
    if (topic.unconfirmed_events == 0 || others.empty()) continue;
    found.push_back(std::format(
        "this node has published {} events in {} that wait for its log replicas or durable subscribers at {}",
        topic.unconfirmed_events, name, shown_names_of(others, check.peers)));
    if (std::ranges::any_of(others, [&online](const identity& other) { return online.contains(other); }))
      awaited += topic.unconfirmed_events;
  }
  return awaited;
}

void check_files(const operation& op, const std::shared_ptr<leaving_check>& check,
                 const std::vector<domain_report>& domains) {
  op.ask<block_report>(op.actors().blocks, std::tuple{list_atom_v}, [=](const block_report& blocks) {
    for (const auto& d : blocks.domains) {
      if (!is_carried_by(check->domain, d.domain)) continue;
      const auto of_puts = std::ranges::find(domains, d.domain, &domain_report::domain);
      if (const auto puts = unreplicated_puts(d, of_puts != domains.end() ? *of_puts : check->domain); !puts.empty())
        check->left.files.push_back(
            "this node has the only copy of files, among them those whose capabilities contain " + puts);
    }
    find_replicas_of_former_members(op, check->domain, [check](const replica_bytes& former) {
      for (const auto& [member, size] : former)
        check->left.files.push_back("this node may have the last copy of files of the former member " +
                                    shown_names_of({member}, check->peers));
      check->done(std::move(check->left));
    });
  });
}

void check_events(const operation& op, const std::shared_ptr<leaving_check>& check, const std::function<void()>& then) {
  const auto judge = [=](std::uint64_t untransferred, const std::vector<topic_report>& topics) {
    const auto now = op.core().services->now_ms();
    const auto awaited = list_events(*check, op.core().services->self, topics) + untransferred;
    if (untransferred != 0)
      check->left.events.push_back(
          std::format("this node may have the only copy of {} events, which {} could not take over", untransferred,
                      shown_names_of({check->custodians.front().id}, check->peers)));
    if (std::exchange(check->awaited_events, awaited) != awaited) check->confirmed_ms = now;
    if (awaited == 0 || now >= std::min(check->end_ms, check->confirmed_ms + confirmation_silence_ms)) return then();
    op.self->run_delayed(confirmation_poll_pause, [=] { check_events(op, check, then); });
  };
  op.ask<std::uint64_t>(op.actors().topics, std::tuple{flush_atom_v, check->domain.domain, check->custodians},
                        [=](std::uint64_t untransferred) {
                          op.ask<std::vector<topic_report>>(op.actors().topics, std::tuple{list_atom_v},
                                                            std::bind_front(judge, untransferred));
                        });
}

void look_at_members(const operation& op, const std::shared_ptr<leaving_check>& check,
                     const std::function<void()>& then) {
  op.ask<std::vector<peer_info>>(op.core().router, std::tuple{list_peers_atom_v}, [=](std::vector<peer_info>& peers) {
    check->peers = std::move(peers);
    op.ask<std::vector<domain_member>>(op.actors().domains, std::tuple{list_members_atom_v, check->domain.domain},
                                       [=](const std::vector<domain_member>& members) {
                                         for (const auto& m : members)
                                           if (m.online) check->online.insert(m.view.member);
                                         check->custodians = custodians_among(members, check->peers);
                                         then();
                                       });
  });
}

void find_left_behind(const operation& op, const identity& domain, std::uint32_t wait_ms,
                      const finish<left_behind>& done) {
  op.ask<std::vector<domain_report>>(
      op.actors().domains, std::tuple{list_atom_v}, [=](const std::vector<domain_report>& all) {
        const auto found = std::ranges::find(all, domain, &domain_report::domain);
        if (found == all.end() || !is_shared(*found)) return done({});
        const auto check = std::make_shared<leaving_check>(*found, op.core().services->now_ms() + wait_ms, done);
        op.ask<void>(op.actors().blocks, std::tuple{flush_atom_v, wait_ms}, [=] {
          look_at_members(op, check, [=] { check_events(op, check, [=] { check_files(op, check, all); }); });
        });
      });
}

error refusal_to_leave(const left_behind& left) {
  const auto says =
      !left.events.empty()
          ? left.events.front() + "; start the nodes that are away, or run `hanse topic keep` at another member"
          : left.files.front() +
                "; start a member that has a lasting disk and space for them, or run "
                "`hanse get CAPABILITY --keep --from THIS_NODE` at another member, and then leave by force";
  return {errc::permission_denied, says + ". Leaving by force (`--force`) takes that data away from the domain"};
}

void withdraw_from(const operation& op, const identity& domain, const std::function<void()>& then) {
  op.ask<void>(op.actors().domains, std::tuple{leave_atom_v, domain}, [=] {
    // The domains tell other members once the store has it, and before they answer the next request.
    op.ask<void>(op.core().store, std::tuple{write_atom_v, std::vector<record>{}}, [=] {
      op.ask<std::vector<bytes>>(op.actors().domains, std::tuple{get_advert_atom_v, domain}, [then](auto&) { then(); });
    });
  });
}

} // namespace

void leave_domain(const operation& op, const identity& domain, bool force,
                  const finish<std::vector<std::string>>& done) {
  op.ask<void>(op.actors().topics, std::tuple{flush_atom_v}, [=] {
    find_left_behind(op, domain, force ? 0 : leaving_wait_ms, [=](const left_behind& left) {
      auto sentences = left.events;
      sentences.append_range(left.files);
      if (!sentences.empty() && !force) return op.fail(refusal_to_leave(left));
      withdraw_from(op, domain, [done, sentences] { done(sentences); });
    });
  });
}

} // namespace hanse::internal

namespace hanse::operate {

expected<std::vector<std::string>> leave_domain(const node& n, const identity& domain, bool force) {
  const auto leave = [=](const auto& op, const auto& done) { internal::leave_domain(op, domain, force, done); };
  return internal::perform<std::vector<std::string>>(blocking{}, internal::parts_of(*n.core()), leave);
}

expected<internal::left_behind> left_behind_in(const node& n, const identity& domain, std::uint32_t wait_ms) {
  const auto find = [=](const auto& op, const auto& done) { internal::find_left_behind(op, domain, wait_ms, done); };
  return internal::perform<internal::left_behind>(blocking{}, internal::parts_of(*n.core()), find);
}

expected<internal::replica_bytes> replicas_of_former_members(const node& n, const domain_report& domain) {
  const auto find = [=](const auto& op, const auto& done) {
    internal::find_replicas_of_former_members(op, domain, done);
  };
  return internal::perform<internal::replica_bytes>(blocking{}, internal::parts_of(*n.core()), find);
}

} // namespace hanse::operate
