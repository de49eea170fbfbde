// See internal/workload_node.hpp. This file is the node's operator in the domain, who repeats what has failed, and its
// subscriber in topics.
#include "hanse/lab/workload/internal/liar.hpp"
#include "hanse/lab/workload/internal/workload_node.hpp"
#include "hanse/lab/world/internal/bodies.hpp"

namespace hanse::sim {

namespace {

constexpr time_ms operate_every_ms = 2000; ///< between the operator's checks

/// Returns the number of the write that a register shows, if any.
std::optional<std::uint64_t> write_shown(const membership_protocol& membership, std::uint64_t key) {
  const auto value = membership.value_of(register_name(key));
  return value ? std::optional{number_in(*value)} : std::nullopt;
}

std::string role_text(domain_role role, const error& why) {
  return std::string{to_string(role)} + (why.code == errc::none ? "" : ", " + hanse::to_string(why));
}

} // namespace

void workload_node::start_domain() {
  parts_ = *node_->parts(); // they have started with the node
  expect_to_last(caf::actor_cast<caf::strong_actor_ptr>(parts_.domains->handle()), "actor for domains");
  expect_to_last(caf::actor_cast<caf::strong_actor_ptr>(parts_.topics->handle()), "actor for topics");
  expect_to_last(caf::actor_cast<caf::strong_actor_ptr>(parts_.blocks->handle()), "actor for blocks");
  const auto& d = *run_.domain;
  const topic_listener_actor listener = run_.world.actors().spawn([this]() -> topic_listener_actor::behavior_type {
    return {[this](const std::vector<topic_delivery>& events) {
      for (const auto& event : events) event_delivered(event);
    }};
  });
  for (std::size_t t = 0; t < d.topics.size(); ++t) {
    if (d.introduces(index_)) (void)parts_.topics->add(d.topics[t]);
    if (d.subscribes[t][index_])
      (void)parts_.topics->open({.topic = d.topics[t].value.topic,
                                 .history = run_.what.topics[t].history,
                                 .listener = caf::actor_cast<caf::strong_actor_ptr>(listener)});
  }
  operate_again();
}

// --- the operator ---

void workload_node::operate_again() {
  later(operate_every_ms, [this] {
    (void)operate();
    operate_again();
  });
}

expected<unit> workload_node::operate() {
  const auto& d = *run_.domain;
  if (d.members.is_expelled(index_)) return ok();
  const auto report = domains_->report(d.domain());
  const auto role = report ? report->role : domain_role::outside;
  if (role == domain_role::member && report->introduces && !report->expelled.empty() && !report->has_ended_key)
    if (auto own = parts_.domains->enrolment_of(d.domain())) // newcomers need an invitation with the rotated key
      run_.domain->keys = std::move(own->keys);
  if (is_wanted_in() && (role == domain_role::outside || role == domain_role::expelled)) {
    const bool knows_key = !liar_ || liar_->behaviour != byzantine_behaviour::forge;
    if (run_.what.limits == limit_sizes::tiny && alive())
      for (const auto& introducer : d.advert.value.introducers)
        if (!adverts().node(introducer.node)) run_.judge.is_given_advert(index_, owner(introducer.node));
    const auto& keys = knows_key ? d.keys : d.wrong_keys;
    if (const auto done = parts_.domains->enter({d.advert, d.rule.psk ? keys : psk_list{}}); !done)
      drop(0, done.code());
  } else if (!is_wanted_in() && (role == domain_role::member || role == domain_role::joining)) {
    return parts_.domains->leave(d.domain());
  }
  return ok();
}

expected<unit> workload_node::promote(const promote_work& work) {
  const auto level = static_cast<member_level>(work.level);
  return counted(parts_.domains->promote(run_.domain->domain(), node_id_of(work.member), level), "promotions",
                 work.name());
}

expected<unit> workload_node::expel(const expel_work& work) {
  return counted(parts_.domains->expel(run_.domain->domain(), node_id_of(work.member)), "removals", work.name());
}

expected<unit> workload_node::counted(expected<unit> done, std::string_view counter, std::string_view what,
                                      std::uint64_t number) {
  run_.count(done ? counter : "operations_refused");
  run_.record(trace_kind::written, index_, number, 0,
              std::string{what} + (done ? "" : ", refused: " + hanse::to_string(done.error())));
  return done;
}

expected<std::uint64_t> workload_node::read(std::uint64_t key) {
  const auto* membership = domains_->membership(run_.domain->domain());
  if (membership && membership->may_write()) return write_shown(*membership, key).value_or(0);
  // The write would wait, and the judge could not tell what it replaces.
  return counted(membership ? errc::in_doubt : errc::not_found, "writes", put_work::name()).error();
}

expected<unit> workload_node::write(std::uint64_t key, std::uint64_t number, std::function<void()> on_durable) {
  const auto& id = run_.domain->domain();
  const auto refusal = std::make_shared<error>(errc::internal, "the register does not show the write");
  const value_change change{register_name(key), std::string{as_text(body_of(number, 8))}};
  run_.world.actors().spawn(
      [id, change, on_durable, refusal, domains = parts_.domains->handle()](caf::event_based_actor* self) {
        compat::request(self, domains, caf::infinite, write_value_atom_v, id, change, std::uint32_t{0})
            .then([on_durable] { on_durable(); }, [refusal](const caf::error& why) { *refusal = to_hanse(why); });
      });
  run_.world.run_for(0);
  const auto* membership = alive() ? domains_->membership(id) : nullptr;
  if (!membership || write_shown(*membership, key) != number) return counted(*refusal, "writes", put_work::name());
  return counted(ok(), "writes", put_work::name(), number);
}

expected<unit> workload_node::publish(const publish_work& work) {
  auto& d = *run_.domain;
  const auto topic = std::to_underlying(work.topic);
  if (topic >= d.topics.size()) return errc::not_found;
  const auto number = d.events.next();
  const shared_bytes body{body_of(number, work.size)};
  const auto done = parts_.topics->publish(d.topics[topic].value.topic, body, {},
                                           work.is_ordered ? event_mode::causal : event_mode::unreliable);
  if (!done) {
    run_.count("events_refused");
    drop(0, done.code());
    // The event may have reached the disk before the crash. Then it is delivered, but nobody has to get it.
    if (!alive()) d.events.published(index_, topic, false, fingerprint(body.view()));
    return done.error();
  }
  if (!is_wanted_in() || d.members.is_expelled(index_)) d.events.removed(index_); // also after a restart
  d.events.published(index_, topic, work.is_ordered, fingerprint(body.view()));
  run_.published_ms.resize(number + 1, run_.now());
  run_.count("events");
  run_.record(trace_kind::published, index_, number, topic);
  return ok();
}

/// Writes and publishes once after everything has settled. This must reach all members.
void workload_node::probe_domain() {
  if (!is_wanted_in() || run_.domain->members.is_expelled(index_)) return;
  put_work{index_, index_ % registers_max}.run(run_.work);
  if (run_.is_guest && run_.published_ms.empty()) return; // the topics belong to the scenario's own engines
  for (std::uint32_t t = 0; t < run_.domain->topics.size(); ++t)
    if (run_.domain->subscribes[t][index_]) publish_work{index_, topic_index{t}, 8, true}.run(run_.work);
}

// --- what the node reports ---

void workload_node::performs(const domain_node& machine, const domain_effects& out) {
  domains_ = &machine;
  for (const auto& effect : out) {
    if (const auto* role = std::get_if<domain_role_changed>(&effect)) {
      run_.count("role_changes");
      run_.record(trace_kind::role, index_, static_cast<std::uint64_t>(role->role), 0,
                  role_text(role->role, role->why));
    }
    report_forks(effect);
  }
}

void workload_node::performs(const topics& machine, const topics_effects& out) {
  topics_ = &machine;
  for (const auto& effect : out) {
    report_forks(effect);
    if (!run_.domain) continue;
    auto& d = *run_.domain;
    if (const auto* joined = std::get_if<topic_joined>(&effect)) {
      const auto topic = d.topic_of(joined->topic);
      if (!topic) continue;
      run_.count("topic_joins");
      run_.record(trace_kind::joined, index_, 0, *topic, run_.what.topics[*topic].name);
      d.events.joined(index_, *topic);
    }
  }
}

void workload_node::tells_subscriber(const topic_gap& gap) {
  if (!run_.domain) return;
  const auto from = run_.owner(gap.lost.chain.publisher);
  const auto count = gap.lost.last - gap.lost.first + 1;
  run_.count("gaps");
  run_.record(trace_kind::gap, index_, count, from);
  if (const auto topic = run_.domain->topic_of(gap.topic)) run_.domain->events.gap(index_, *topic, from, count);
}

void workload_node::topics_follow(const identity& domain, bool is_member) {
  if (!run_.domain || domain != run_.domain->domain()) return;
  auto& d = *run_.domain;
  if (std::exchange(takes_part_, is_member) == is_member) return;
  if (!is_member) return d.events.ended(index_);
  for (std::size_t t = 0; t < d.topics.size(); ++t)
    if (d.subscribes[t][index_]) d.events.subscribed(index_, t);
}

void workload_node::event_delivered(const topic_delivery& event) {
  const auto from = run_.owner(event.publisher);
  const auto number = number_in(event.body.view());
  if (run_.is_guest && !is_numbered(event.body.view())) return; // a step or an engine has published it
  run_.record(trace_kind::event, index_, number, from);
  if (number > 0 && number < run_.published_ms.size())
    run_.event_delays.push_back(run_.now() - run_.published_ms[number]);
  if (const auto topic = run_.domain->topic_of(event.topic))
    run_.domain->events.delivered(index_, *topic, number, from, fingerprint(event.body.view()));
}

// --- for the judges ---

std::string workload_node::domain_unsettled() const {
  if (!alive()) return "it is down";
  const auto report = domains_->report(run_.domain->domain());
  if (run_.domain->members.is_expelled(index_)) return {};
  if (!report) return "does not know the domain";
  if (report->role != domain_role::member) return "is " + role_text(report->role, report->why);
  if (!report->may_write) return "may not write in the domain";
  // A block waits for ever if only a silent member has its predecessors.
  if (report->pending > 0 && !has_silent_member(run_, {sight()}))
    return std::to_string(report->pending) + " blocks wait for others";
  if (!takes_part_) return "its topics do not know that it is a member";
  return {};
}

domain_view_at workload_node::sight() const {
  const auto& id = run_.domain->domain();
  domain_view_at out;
  out.node = index_;
  const auto report = domains_->report(id);
  out.is_in = report && (report->role == domain_role::member || report->role == domain_role::leaving);
  if (!out.is_in) return out;
  out.state = report->state;
  for (const auto& m : domains_->members(id)) out.members[run_.owner(m.view.member)] = m.view.level;
  for (std::uint64_t key = 0; key < registers_max; ++key)
    if (const auto number = write_shown(*domains_->membership(id), key)) out.put[key] = *number;
  return out;
}

} // namespace hanse::sim
