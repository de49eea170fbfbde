#include "hanse/actors/topics/topic_shell.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/internal/change_signal.hpp"
#include "hanse/actors/base/internal/supervision.hpp"
#include "hanse/actors/base/node_observer.hpp"
#include "hanse/actors/domains/internal/member_domains.hpp"
#include "hanse/actors/engine/body.hpp"
#include "hanse/actors/topics/archive_import.hpp"
#include "hanse/domains/topic_view.hpp"

#include <ranges>

namespace hanse {

namespace {

const protocol_id topics_protocol{std::string{topics_protocol_name}, 1, 0};

} // namespace

topic_shell::topic_shell(pointer self, std::shared_ptr<node_core> core, domain_actor domains, block_actor blocks,
                         std::shared_ptr<topic_machine> machine, topic_memory memory)
    : self_(self), core_(std::move(core)), domains_(std::move(domains)), blocks_(std::move(blocks)),
      machine_(std::move(machine)), memory_(std::move(memory)), logs_(host_of_logs()),
      archives_(std::make_unique<archive_import>(*this)) {
  compat::ignore_stray_errors(self_);
  internal::supervise(core_->services, self_, "the topics");
}

topic_shell::~topic_shell() = default;

topic_actor::behavior_type topic_shell::make_behavior() {
  start();
  return {
      [this](std::vector<inbound>& messages) {
        topics_effects out;
        for (auto& in : messages) {
          if (in.message.destination == core_->services->self) {
            receive(in, out);
          } else {
            perform(std::exchange(out, {})); // first, because the event may be published at once
            publishing_.take_message(in);
          }
        }
        perform(std::move(out));
        finish_burst();
      },
      [this](link_up_atom, const identity& peer) {
        run([&](auto& out) { machine().peer_up(peer, now(), out); });
        finish_burst();
      },
      [this](link_down_atom, const identity& peer) {
        run([&](auto& out) { machine().peer_down(peer, now(), out); });
        finish_burst();
      },
      [this](stop_atom) { stop(); },
      [this](const domain_change& change) {
        if (!internal::is_about_value(change)) domains_changed();
      },
      [this](const domain_role_changed&) { domains_changed(); },
      [this](learn_atom, const std::vector<bytes>& adverts) { return learn(adverts); },
      [this](claim_atom, const std::vector<bytes>& adverts) { renew(adverts); },
      [this](remove_atom, const identity& topic, bool force) { return remove(topic, force); },
      [this](remove_atom, const std::vector<bytes>& removals) { return once_stored(erase(removals)); },
      [this](publish_atom, topic_publication& p) -> caf::result<void> {
        caf::typed_response_promise<void> promise;
        done_function answer;
        if (self_->current_sender()) {
          promise = self_->make_response_promise<void>();
          answer = [promise](const expected<unit>& done) mutable {
            done ? promise.deliver() : promise.deliver(to_caf(done.error()));
          };
        }
        publishing_.publish_all(std::move(p), std::move(answer));
        finish_burst();
        return promise;
      },
      [this](add_subscriber_atom, subscribe_request& wish) { return answer_of(subscribe(std::move(wish))); },
      [this](remove_subscriber_atom, std::uint64_t token) { unsubscribe(token); },
      [this](fetch_events_atom, std::uint64_t token, std::uint32_t count, std::uint32_t wait_ms) {
        return fetch(token, count, wait_ms);
      },
      [this](keep_topic_atom, const identity& topic, bool wanted, bool force) {
        return keep(topic, wanted, {}, force);
      },
      [this](keep_topic_atom, const identity& topic, std::uint64_t age_ms, std::uint64_t size_bytes) {
        return keep(topic, true, topic_retention{age_ms, size_bytes}, false);
      },
      [this](list_atom) { return reports(machine().all_topics()); },
      [this](list_atom, const identity& topic) { return reports({topic}); },
      [this](count_members_atom, const identity& domain) -> std::uint64_t {
        const auto known = settings_.find(domain);
        return known == settings_.end() ? 0 : known->second.members;
      },
      [this](load_atom, const identity& domain) { return machine().statements_of(domain); },
      [this](learn_atom, const identity& author, const std::vector<bytes>& bodies) {
        return once_stored(take_statements(author, bodies));
      },
      [this](load_atom, const identity& topic, const std::string& cursor) {
        return answer_of(events_after(topic, cursor));
      },
      [this](learn_atom, const identity& topic, const identity& author, const std::vector<bytes>& items) {
        return take_events(topic, author, items);
      },
      [this](learn_atom, const identity& author, const std::string& holdings) {
        return once_stored(take_holdings(author, holdings));
      },
      [this](flush_atom, const identity& domain, const std::vector<peer_info>& custodians) {
        return transfer_custody(domain, custodians);
      },
      [this](check_domains_atom) { domains_changed(); },
      [this](report_trees_atom) { tell_trees(); },
      [this](wait_over_atom, std::uint64_t token, std::uint64_t round) {
        auto i = subscriptions_.find(token);
        if (i != subscriptions_.end() && i->second.round == round) answer_fetch(token, i->second);
      },
      [this](flush_atom) { flush(); },
  };
}

namespace {

bytes ruling_key(const auto& about) {
  auto key = to_bytes(about.domain.wire());
  append(key, about.topic.wire());
  return key;
}

template <class Statement>
bytes statement_key(const Statement& s) {
  auto key = ruling_key(s);
  append(key, s.by.wire());
  return key;
}

} // namespace

void topic_shell::start() {
  topics_effects out;
  for (const auto& wire : memory_.adverts)
    if (auto done = machine().add_advert(wire, now(), out); !done) refuse("topic_not_restored", {}, done.error());
  for (const auto& r : std::exchange(memory_.rulings, {}))
    if (auto done = machine().restore_ruling(r.value); !done) refuse("topic_not_restored", {}, done.error());
  if (!memory_.keepings.empty()) logs().automatic().sweep_later(now());
  for (const auto& r : std::exchange(memory_.keepings, {}))
    if (auto done = machine().restore_keeping(r.value); !done) refuse("topic_not_restored", {}, done.error());
  for (auto& r : std::exchange(memory_.replicas, {}))
    if (auto done = machine().restore_replica_record(r.value, now()); !done) {
      refuse("topic_not_restored", {}, done.error());
      if (done.code() == errc::clock_skew) write(topic_replica_table, std::move(r.key), {});
    }
  archives_->restore(std::exchange(memory_.archives, {}));
  restore_logs(std::exchange(memory_.kept, {}));
  for (const auto& row : std::exchange(memory_.unlogged, {}))
    if (const auto done = unlogged_.restore(row, core_->services->self, core_->services->expiry_ms()); !done)
      refuse("topic_not_restored", {}, done.error());
  write(unlogged_.take_expired());
  std::erase_if(out, [this](const auto& effect) { // these adverts are stored already
    const auto* advert = std::get_if<topic_known>(&effect);
    if (advert) known(advert->advert);
    return advert != nullptr;
  });
  memory_.adverts.clear();
  perform(std::move(out));
  perform(logs_.take_effects());
  domains_changed();
}

/// Handles a message from another node. It must have travelled within the topic's domain, which the router has checked.
void topic_shell::receive(inbound& in, topics_effects& out) {
  const auto& m = in.message;
  if (m.protocol.name != topics_protocol.name || m.protocol.major != topics_protocol.major)
    return refuse("topic_body_refused", in.peer, errc::unsupported_version);
  if (!in.peer || m.source != in.peer) return refuse("topic_body_refused", in.peer, errc::wrong_signer);
  const auto domain = machine().domain_of(m.body.view());
  if (domain && (m.routing.scope != scope_kind::domain || m.routing.domain != carrier_of(*domain)))
    return refuse("topic_body_refused", in.peer, {errc::permission_denied, "it did not keep to the topic's domain"});
  const auto earlier = out.size();
  const auto done = machine().receive(in.peer, m.body.view(), now(), out);
  const auto is_offence = [](const auto& effect) { return std::holds_alternative<peer_faulted>(effect); };
  if (!done && std::ranges::none_of(std::span{out}.subspan(earlier), is_offence)) // `perform` counts and logs those
    refuse("topic_body_refused", in.peer, done.error());
}

void topic_shell::perform(topics_effects effects) {
  for (auto* observer : core_->services->observers()) observer->performs(machine(), effects);
  std::vector<post> posts;
  for (auto& effect : effects) {
    if (auto* m = std::get_if<peer_message>(&effect)) {
      const auto domain = machine().domain_of(m->body);
      if (!domain) continue; // the topic has gone meanwhile
      auto p = note_to(core_->services->self, m->to, topics_protocol, shared_bytes{std::move(m->body)}, topic_ttl_ms);
      p.message.routing.scope = scope_kind::domain;
      p.message.routing.domain = carrier_of(*domain);
      posts.push_back(std::move(p));
    } else if (auto* d = std::get_if<topic_deliver>(&effect)) {
      deliver(std::move(*d));
    } else if (const auto* p = std::get_if<topic_parcel>(&effect)) {
      if (auto* log = logs().touch(p->topic)) log->offer(*p, now());
    } else if (auto* l = std::get_if<topic_log_body>(&effect)) {
      logs().receive(std::move(*l), now());
    } else if (const auto* v = std::get_if<topic_review>(&effect)) {
      if (v->record) write(topic_replica_table, statement_key(v->record->value), v->record->wire);
      logs().review_later(v->topic);
    } else if (const auto* e = std::get_if<topic_kept>(&effect)) {
      take_keeping(e->keeping);
    } else if (auto* k = std::get_if<topic_known>(&effect)) {
      known(k->advert);
      core_->changes->raise();
      logs().review_later(k->advert.value.topic);
      write(topic_advert_table, to_bytes(k->advert.value.topic.wire()), k->advert.wire);
    } else if (auto* r = std::get_if<topic_ruled>(&effect)) {
      take_ruling(std::move(*r));
    } else if (auto* j = std::get_if<topic_joined>(&effect)) {
      core_->services->log(log_level::debug, "topic_joined", {{"topic", to_short_string(j->topic)}});
      core_->changes->raise();
    } else if (auto* f = std::get_if<topic_forked>(&effect)) {
      notes_[f->topic].forked.insert(f->publisher);
      core_->changes->raise();
      core_->services->log(log_level::warning, "topic_forked",
                           {{"topic", to_short_string(f->topic)}, {"publisher", to_short_string(f->publisher)}});
    } else {
      const auto& fault = std::get<peer_faulted>(effect);
      core_->services->counters.drop(fault.why.code);
      core_->services->log(log_level::info, "topic_peer_faulted",
                           {{"who", to_short_string(fault.peer)}, {"reason", to_string(fault.why)}});
    }
  }
  for (const auto& advert : machine().take_forgotten())
    if (!machine().find(advert.topic)) forget(advert);
  send_events();
  if (!posts.empty()) compat::send(self_, core_->router, std::move(posts));
  schedule();
}

/// Flushes after the messages that are in the mailbox already. One signature then covers the burst.
void topic_shell::finish_burst() {
  if (!std::exchange(flush_sent_, true)) compat::send(self_, topic_actor{self_}, flush_atom_v);
}

void topic_shell::flush() {
  flush_sent_ = false;
  publishing_.release_early();
  run([this](auto& out) { machine().flush(now(), out); });
  logs_.flush(now());
  perform(logs_.take_effects());
  read_logs();
  if (logs_.has_work()) finish_burst();
  publishing_.keep_spare_places();
  for (auto& [domain, roster] : machine().take_rosters())
    if (carrier_of(domain) == domain)
      compat::send(self_, domains_, set_roster_atom_v, domain, std::vector<bytes>{std::move(roster)});
  count_drops();
  look_at_trees_later();
  schedule();
}

void topic_shell::tick() {
  run([this](auto& out) { machine().tick(now(), out); });
  let_idle_go();
  flush();
}

void topic_shell::schedule() {
  const auto next = std::min(
      {machine().next_timer().value_or(UINT64_MAX), publishing_.next_timer(), logs_.next_timer(), idle_check_ms_});
  timer_.set(self_, core_->services->jumps, next == UINT64_MAX ? std::nullopt : std::optional{next}, now(),
             [this] { tick(); });
}

/// Stops the actor as soon as the events that were published here are on the disk, and another node has them.
void topic_shell::stop() {
  flush();
  subscriptions_.clear();
  hand_over(now() + topic_hand_over_ms, UINT64_MAX);
}

std::uint64_t topic_shell::transfer_custody(const identity& domain, const std::vector<peer_info>& custodians) {
  const std::vector<identity> nodes{std::from_range, custodians | std::views::transform(&peer_info::id)};
  if (!memory_.outlives_node) custodians_[domain] = nodes;
  flush();
  finish_burst();
  return logs_.transfer_custody(domain, nodes, now());
}

/// `unconfirmed` is what the custodians lacked at the last look.
void topic_shell::hand_over(time_ms until, std::uint64_t unconfirmed) {
  const auto unreceived = logs_.hand_over(now());
  const auto before = std::exchange(unconfirmed, 0);
  for (const auto& [domain, custodians] : custodians_) unconfirmed += logs_.transfer_custody(domain, custodians, now());
  if (unconfirmed < before) until = now() + topic_hand_over_ms;
  flush();
  std::uint64_t events = publishing_.waiting();
  if ((events + unconfirmed + unreceived > 0 || !logs_.are_committed()) && now() < until) {
    self_->run_delayed(std::chrono::milliseconds{topic_hand_over_again_ms},
                       [=, this] { hand_over(until, unconfirmed); });
    return;
  }
  events += std::max({unconfirmed, unreceived, logs_.events_only_in_memory()});
  if (events > 0)
    core_->services->log(log_level::warning, "events_not_handed_over",
                         {{"events", std::to_string(events)}, {"reason", "no other node has confirmed them"}});
  self_->quit();
}

/// Adds up dropped events. The machines count them by topic, the node's counters by reason.
void topic_shell::count_drops() {
  if (now() < counted_ms_ + std::max<time_ms>(topic_count_ms, survey_ms_)) return;
  counted_ms_ = now();
  survey_ms_ = 0;
  for (const auto& domain : in_)
    for (const auto& topic : machine().topics_of(domain)) {
      survey_ms_ += topic_survey_ms;
      const auto info = machine().info(topic);
      if (!info || !info->here) {
        if (const auto n = notes_.find(topic); n != notes_.end()) n->second.counted = {};
        continue;
      }
      const auto& is = info->multicast;
      auto& was = notes_[topic].counted;
      const auto report = [&](std::uint64_t before, std::uint64_t after, errc code, const char* reason) {
        const auto count = after < before ? after : after - before;
        if (count == 0) return;
        core_->services->counters.drop(code, count);
        core_->services->log(log_level::debug, "topic_drops",
                             {{"topic", to_short_string(topic)},
                              {"count", std::to_string(count)},
                              {"reason", to_string(error{code, reason})}});
      };
      report(was.unauthorised, is.unauthorised, errc::permission_denied, "events of a publisher that may not publish");
      report(was.invalid, is.invalid, errc::bad_signature, "malformed or forged events");
      report(was.forked, is.forked, errc::untrusted, "events of a publisher that has forked");
      was = is;
    }
}

void topic_shell::look_at_trees_later() {
  if (blocks_ && !std::exchange(trees_scheduled_, true))
    compat::delayed_send_to_self(self_, std::chrono::milliseconds{std::max<time_ms>(topic_trees_ms, survey_ms_)},
                                 report_trees_atom_v);
}

/// Passes the trees of topics to the blocks. Searches follow them, because neighbours often have the same blocks.
void topic_shell::tell_trees() {
  trees_scheduled_ = false;
  std::map<identity, topic_tree> trees;
  for (const auto& domain : in_)
    for (const auto& topic : machine().topics_of(domain)) {
      const auto info = machine().info(topic);
      if (info && info->here && !info->eager.empty()) trees[topic] = {carrier_of(domain), topic, info->eager};
    }
  for (auto& [topic, told] : told_trees_)
    if (!trees.contains(topic)) compat::send(self_, blocks_, set_tree_atom_v, topic_tree{told.domain, topic, {}});
  for (const auto& [topic, tree] : trees) {
    const auto told = told_trees_.find(topic);
    if (told == told_trees_.end() || told->second.neighbours != tree.neighbours)
      compat::send(self_, blocks_, set_tree_atom_v, tree);
  }
  told_trees_ = std::move(trees);
}

void topic_shell::write(std::string_view table, bytes key, bytes value) {
  std::vector<record> records;
  records.push_back({std::string{table}, std::move(key), std::move(value)});
  write(std::move(records));
}

void topic_shell::write(std::vector<record> records) {
  if (records.empty()) return;
  compat::request(self_, core_->store, caf::infinite, write_atom_v, std::move(records))
      .then([] {}, [](const caf::error&) {}); // the store stops the node
}

/// The next start continues topic_epochs_max after the stored epoch. So that one moves on when half of them are used.
std::uint64_t topic_shell::next_epoch() {
  if (epochs_ == topic_epochs_max / 2) {
    memory_.life += std::exchange(epochs_, 0);
    write({life_record(memory_.life, memory_.began_us)});
  }
  return memory_.life + epochs_++;
}

/// The store answers writes in their order.
caf::result<void> topic_shell::once_stored(const expected<unit>& done) {
  if (!done) return answer_of(done);
  auto promise = self_->make_response_promise<void>();
  compat::request(self_, core_->store, caf::infinite, write_atom_v, std::vector<record>{})
      .then([promise]() mutable { promise.deliver(); },
            [promise](const caf::error& why) mutable { promise.deliver(why); });
  return promise;
}

/// Fetches the domain's secrets into `settings_`. A later put ends after that, because the blocks need one, too.
/// A get may end sooner, so a caller that verifies content must request it in `then`.
void topic_shell::ask_for_secret(const identity& domain, const std::function<void(const expected<unit>&)>& then) {
  compat::request(self_, domains_, caf::infinite, get_secret_atom_v, carrier_of(domain))
      .then(
          [this, domain, then](const std::vector<bytes>& answer) {
            std::vector<eris_key> secrets(answer.size());
            for (std::size_t i = 0; i < answer.size(); ++i)
              if (answer[i].size() == secrets[i].size()) std::ranges::copy(answer[i], secrets[i].begin());
            const auto s = settings_.find(domain);
            if (s != settings_.end()) s->second.secrets = std::move(secrets);
            if (then)
              then(s != settings_.end() ? ok() : error{errc::not_found, "this node has left the topic's domain"});
          },
          [then](const caf::error& why) { // a put fails, too
            if (then) then(to_hanse(why));
          });
}

/// Claims a topic, so that messages to it from this node are published.
void topic_shell::known(const signed_topic_advert& advert) {
  compat::request(self_, core_->router, caf::infinite, claim_atom_v, advert.value.topic, std::string{},
                  caf::actor_cast<caf::strong_actor_ptr>(topic_actor{self_}))
      .then([] {}, [this, topic = advert.value.topic](
                       const caf::error& why) { refuse("topic_not_claimed", topic, to_hanse(why)); });
}

/// Gives back all that this node has for a topic that the machine has forgotten.
void topic_shell::forget(const topic_advert& advert) {
  const auto& topic = advert.topic;
  compat::anon_send(core_->router, claim_atom_v, topic, std::string{}, caf::strong_actor_ptr{});
  write({{std::string{topic_advert_table}, to_bytes(topic.wire()), {}},
         {std::string{topic_ruling_table}, ruling_key(advert), {}}});
  logs().erase_later(topic);
  notes_.erase(topic);
}

/// Unlike `learn`, it undoes no removal.
void topic_shell::renew(const std::vector<bytes>& adverts) {
  for (const auto& wire : adverts)
    run([&](auto& out) {
      if (const auto done = machine().add_advert(wire, now(), out); !done)
        refuse("topic_not_renewed", {}, done.error());
    });
}

caf::result<void> topic_shell::learn(const std::vector<bytes>& adverts) {
  topics_effects out;
  error first;
  for (const auto& wire : adverts)
    if (auto done = machine().create(wire, *core_->key, now(), out); !done && first.code == errc::none)
      first = done.error();
  perform(std::move(out));
  finish_burst();
  if (first.code != errc::none) return to_caf(first);
  return caf::unit;
}

/// Answers when the removal is durable.
caf::result<void> topic_shell::remove(const identity& topic, bool force) {
  if (!force && !machine().is_removed(topic) && std::ranges::any_of(machine().keepings(topic), &topic_keeping::keeps))
    return to_caf(error{errc::permission_denied,
                        "the topic has a log replica, and nobody can read its events after the "
                        "removal; to remove it all the same, use `hanse topic remove --force`"});
  topics_effects out;
  if (const auto done = machine().remove(topic, *core_->key, now(), out); !done) return to_caf(done.error());
  perform(std::move(out));
  finish_burst();
  return once_stored(ok());
}

expected<unit> topic_shell::erase(const std::vector<bytes>& removals) {
  for (const auto& removal : removals) {
    topics_effects out;
    HANSE_CHECK(machine().erase(removal, now(), out));
    perform(std::move(out));
  }
  return ok();
}

void topic_shell::take_ruling(topic_ruled ruled) {
  const auto& r = ruled.ruling;
  write(topic_ruling_table, ruling_key(r), std::move(ruled.stored));
  core_->changes->raise();
  logs().review_later(r.topic);
  if (r.verdict != topic_verdict::removed) return;
  core_->services->log(log_level::warning, "topic_removed",
                       {{"topic", to_short_string(r.topic)}, {"by", to_short_string(r.by)}});
}

void topic_shell::take_keeping(const signed_topic_keeping& keeping) {
  const auto& k = keeping.value;
  write(topic_keeping_table, statement_key(k), keeping.wire);
  core_->changes->raise();
  logs().review_later(k.topic);
  if (!k.keeps) logs().automatic().sweep_later(now());
}

void topic_shell::erase_keeping(const topic_keeping& keeping) {
  write(topic_keeping_table, statement_key(keeping), {});
}

std::vector<topic_report> topic_shell::reports(const std::vector<identity>& topics) const {
  std::vector<topic_report> all;
  for (const auto& topic : topics) {
    auto info = machine_->node.info(topic);
    if (!info || info->standing.is_removed) continue;
    topic_report r;
    r.in_domain = in_.contains(info->advert.value.domain);
    if (const auto s = settings_.find(info->advert.value.domain); s != settings_.end()) {
      r.dissemination = s->second.dissemination;
      r.why = s->second.refusal;
    }
    r.info = *std::move(info);
    if (const auto n = notes_.find(topic); n != notes_.end()) {
      r.forked.assign(n->second.forked.begin(), n->second.forked.end());
      r.lost = n->second.lost;
    }
    describe_log(topic, r);
    all.push_back(std::move(r));
  }
  return all;
}

/// Errors: `not_found` (it was removed), or the reason why this node takes part in no topic of that domain.
expected<unit> topic_shell::available(const identity& topic) const {
  const auto* advert = machine_->node.find(topic);
  if (!advert) return ok(); // it may become known
  if (machine_->node.is_removed(topic)) return error{errc::not_found, "the topic was removed from its domain"};
  const auto s = settings_.find(advert->value.domain);
  if (s != settings_.end() && s->second.refusal.code != errc::none) return s->second.refusal;
  return ok();
}

void topic_shell::domains_changed() {
  if (std::exchange(look_scheduled_, true)) return;
  const auto wait_ms = std::max<time_ms>(topic_domains_ms, look_at_ - std::min(look_at_, now()));
  self_->run_delayed(std::chrono::milliseconds{wait_ms}, [this] { look_at_domains(); });
}

void topic_shell::look_at_domains() {
  look_scheduled_ = false;
  internal::look_at_member_domains(
      self_, domains_, [this] { return in_; },
      [this](const domain_report& r, const std::vector<domain_member>& members) {
        if (r.heir) return;
        take_domain(r.domain, r, members);
        for (const auto& predecessor : r.predecessors) take_domain(predecessor, r, members);
      },
      [this](const std::set<identity>& left) { leave_domains(left); });
}

/// The topics of a predecessor go on among the members of its heir, with their identities and logs.
identity topic_shell::carrier_of(const identity& domain) const {
  const auto known = settings_.find(domain);
  return known != settings_.end() && known->second.carrier ? known->second.carrier : domain;
}

void topic_shell::leave_domains(const std::set<identity>& left) {
  for (const auto& domain : left) {
    if (!left.contains(carrier_of(domain))) continue;
    logs().review_domain_later(domain);
    machine().domain_left(domain);
    for (auto* observer : core_->services->observers()) observer->topics_follow(domain, false);
    in_.erase(domain);
    settings_.erase(domain);
  }
}

void topic_shell::take_domain(const identity& domain, const domain_report& carrier,
                              const std::vector<domain_member>& members) {
  auto view = members;
  if (domain != carrier.domain) // a bulletin has room for one roster, so these go to each member directly
    for (auto& m : view) m.overlay.reset();
  auto d = topic_view(carrier, view);
  if (!d.overlay.empty()) look_at_ = now() + internal::pause_between_looks_ms(members.size());
  auto& settings = settings_[domain];
  settings.carrier = carrier.domain;
  settings.members = members.size();
  settings.dissemination = d.dissemination;
  topics_effects out;
  auto done = machine().domain_changed(domain, std::move(d), now(), out);
  core_->changes->raise();
  if (done) {
    for (auto* observer : core_->services->observers()) observer->topics_follow(domain, true);
    in_.insert(domain);
    settings.refusal = {};
    logs().review_domain_later(domain);
  } else if (auto& why = settings.refusal; why.code != done.code() || why.detail != done.error().detail) {
    why = done.error();
    core_->services->log(log_level::error, "topics_unavailable",
                         {{"domain", to_short_string(domain)}, {"reason", to_string(why)}});
  }
  perform(std::move(out));
  finish_burst();
}

} // namespace hanse
