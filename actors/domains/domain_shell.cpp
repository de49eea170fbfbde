#include "hanse/actors/domains/domain_shell.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/internal/change_signal.hpp"
#include "hanse/actors/base/internal/supervision.hpp"
#include "hanse/actors/base/node_observer.hpp"
#include "hanse/actors/domains/internal/kept_keys.hpp"
#include "hanse/crypto/keys/private_file.hpp"
#include "hanse/domains/domain_message.hpp"
#include "hanse/protocols/routing/internal/value_write.hpp"
#include "hanse/protocols/wire/internal/wire_fields.hpp"

namespace hanse {

namespace {

constexpr time_ms unready_patience_ms = 3'000; // for a node that has just started, or is joining
constexpr std::chrono::milliseconds unready_pause{50};

/// Changes a member in the successor that has inherited from `domain`, because only that one decides who is trusted.
/// The predecessor follows where it can. It decides alone about a node that the successor does not have.
expected<unit> change_member(const domain_node& node, const identity& domain, const identity& member,
                             domain_effects& out, const std::function<expected<unit>(const identity&)>& change) {
  const auto present = node.present_of(domain);
  if (present != domain) {
    const auto done = change(present);
    if (!done && done.code() != errc::not_found) return done;
    const auto in_predecessor = change(domain);
    return done ? done : in_predecessor;
  }
  const auto report = node.report(domain);
  if (report && report->heir)
    return error{errc::in_doubt, "this node is still fetching the domain's successor; try again"};
  HANSE_CHECK(change(domain));
  if (report && report->successor)
    out.push_back(domain_event{"successor_unchanged",
                               domain,
                               member,
                               {errc::stale, "if the successor has inherited already, repeat this change in " +
                                                 to_string(report->successor)}});
  return ok();
}

/// Joins the rows of values, which the machine writes one by one, so that the store gets few requests.
void join_plain_writes(domain_effects& effects) {
  constexpr std::size_t joined_rows_max = 1024;
  domain_write* open = nullptr;
  for (auto& effect : effects) {
    auto* next = std::get_if<domain_write>(&effect);
    if (next == nullptr) continue;
    if (open && next->token == 0 && next->table == open->table &&
        open->writes.size() + next->writes.size() <= joined_rows_max)
      std::ranges::move(std::exchange(next->writes, {}), std::back_inserter(open->writes));
    else
      open = next->token == 0 ? next : nullptr;
  }
}

} // namespace

domain_shell::domain_shell(pointer self, std::shared_ptr<node_core> core, std::shared_ptr<domain_node> restored)
    : self_(self), core_(std::move(core)), machine_(std::move(restored)) {
  compat::ignore_stray_errors(self_);
  internal::supervise(core_->services, self_, "the domains");
}

template <class Act>
caf::result<void> domain_shell::act(Act&& act) {
  domain_effects out;
  const expected<unit> done = act(out);
  perform(std::move(out));
  return answer_of(done);
}

/// Repeats `attempt` while the machine is not ready for it, and passes the last result to `then`. The machine says so
/// with `in_doubt`, like its refusals of a join. Nothing has happened then, so a caller never gets that code.
template <class Attempt, class Then>
void domain_shell::try_until(time_ms deadline, Attempt attempt, Then then) {
  auto done = attempt();
  if (done.code() == errc::in_doubt && now() >= deadline)
    done = error{errc::timed_out, "nothing has happened: " + done.error().detail};
  if (done.code() != errc::in_doubt) return then(std::move(done));
  self_->run_delayed(unready_pause, [this, deadline, attempt, then] { try_until(deadline, attempt, then); });
}

/// Answers a request with the result of `attempt`, for which it waits up to unready_patience_ms.
template <class Result, class Attempt>
caf::result<Result> domain_shell::when_ready(Attempt attempt) {
  using outcome = decltype(attempt());
  if (outcome done = attempt(); done.code() != errc::in_doubt) return answer_of(std::move(done));
  auto promise = self_->make_response_promise<Result>();
  try_until(now() + unready_patience_ms, std::move(attempt), [promise](outcome&& done) mutable {
    if (!done)
      promise.deliver(to_caf(done.error()));
    else if constexpr (std::is_void_v<Result>)
      promise.deliver();
    else
      promise.deliver(*std::move(done));
  });
  return promise;
}

/// Answers only after the commit, so that a power cut does not undo what the caller has seen confirmed.
template <class Act>
caf::result<void> domain_shell::act_when_ready(Act act) {
  const auto attempt = [this, act = std::move(act)] {
    domain_effects out;
    expected<unit> done = act(out);
    perform(std::move(out));
    return done;
  };
  auto promise = self_->make_response_promise<void>();
  try_until(now() + unready_patience_ms, attempt, [this, promise](const expected<unit>& done) mutable {
    if (!done) return promise.deliver(to_caf(done.error()));
    after_commit([promise]() mutable { promise.deliver(); });
  });
  return promise;
}

/// A read that has waited for this node's admission also waits for the values, which come a moment later.
template <class Result, class Read>
caf::result<Result> domain_shell::read_when_ready(const identity& domain, Read read) {
  const auto membership = readable(domain);
  if (membership.code() != errc::in_doubt) return answer_of(read());
  return when_ready<Result>([this, domain, read = std::move(read), joining = membership.error()] {
    return node().is_entering(domain) ? expected<Result>{joining} : read();
  });
}

domain_actor::behavior_type domain_shell::make_behavior() {
  compat::send(self_, domain_actor{self_}, tick_atom_v);
  return {
      [this](std::vector<inbound>& messages) {
        domain_effects out;
        for (auto& in : messages) receive(in, out);
        perform(std::move(out));
      },
      [this](link_up_atom, const identity& peer) { link_up(peer); },
      [this](link_down_atom, const identity& peer) {
        node().link_down(peer, now());
        schedule();
      },
      [this](set_roster_atom, const identity& domain, std::vector<bytes>& roster) {
        set_roster(domain, std::move(roster));
      },
      [this](ask_to_dial_atom, const identity& member) {
        node().ask_to_dial(member);
        schedule();
      },
      [this](stop_atom) {
        perform_gathered();
        self_->quit();
      },
      [this](enter_atom, enrolment& e) {
        return act([&, domain = e.advert.value.domain](auto& out) {
          reread_keys(domain); // `enter` compares the node's keys with the given ones
          auto entered = node().enter(std::move(e), now(), out);
          if (entered) keep_keys(domain, true);
          return entered;
        });
      },
      [this](leave_atom, const identity& domain) {
        // If an introducer has to write the Remove, others cannot tell it from a removal for silence.
        return act_when_ready([this, domain, until = now() + unready_patience_ms](auto& out) -> expected<unit> {
          const auto* membership = node().membership(domain);
          const bool is_unready = membership && membership->is_member(node().self()) && !membership->may_write();
          if (is_unready && now() < until) return errc::in_doubt;
          return node().leave(domain, now(), out);
        });
      },
      [this](publish_atom, const std::vector<bytes>& adverts) {
        return act([&](auto& out) -> expected<unit> {
          for (auto& wire : adverts) {
            HANSE_TRY(auto advert, decode_domain_advert(wire));
            HANSE_CHECK(node().publish(std::move(advert), now(), out));
          }
          return ok();
        });
      },
      [this](expel_atom, const identity& domain, const identity& member, bool erases) {
        return act_when_ready([this, domain, member, erases](auto& out) {
          return change_member(node(), domain, member, out, [&](const identity& in) {
            reread_keys(in); // the expulsion must end a key that is new in the file, too
            return node().expel(in, member, now(), out, erases);
          });
        });
      },
      [this](expel_atom, const identity& domain, const identity& member, const identity& successor) {
        return act_when_ready([this, domain, member, successor](auto& out) {
          return change_member(node(), domain, member, out, [&](const identity& in) {
            reread_keys(in);
            return node().replace(in, member, successor, now(), out);
          });
        });
      },
      [this](promote_atom, const identity& domain, const identity& member, std::uint8_t level) {
        return act_when_ready([this, domain, member, level](auto& out) {
          return change_member(node(), domain, member, out,
                               [&](const identity& in) { return node().promote(in, member, level, now(), out); });
        });
      },
      [this](put_atom, const identity& domain, const std::string& key, const std::vector<bytes>& values) {
        return act_when_ready([this, domain, key, values](auto& out) -> expected<unit> {
          if (values.size() != 1) return error{errc::bad_value, "one value"};
          return node().put(domain, key, values.front(), now(), out);
        });
      },
      [this](assume_complete_atom, const identity& domain) {
        return act([&](auto& out) { return node().assume_current(domain, now(), out); });
      },
      [this](get_secret_atom, const identity& domain) -> caf::result<std::vector<bytes>> {
        reread_keys(domain);
        const auto secrets = node().secrets(domain);
        if (!secrets) return to_caf(secrets.error());
        std::vector<bytes> answer;
        for (const auto& secret : *secrets) answer.push_back(to_bytes(byte_view{secret}));
        return answer;
      },
      [this](get_enrolment_atom, const identity& domain) -> caf::result<enrolment> {
        const auto* advert = node().advert(domain);
        if (advert == nullptr || node().membership(domain) == nullptr)
          return to_caf(error{errc::not_found, "this node is not in that domain"});
        reread_keys(domain);
        return enrolment{.advert = *advert,
                         .keys = node().keys(domain),
                         .key_file = node().key_file(domain),
                         .moved_introducers = node().moved_introducers(domain, core_->advert.wire)};
      },
      [this](find_domain_atom, const identity& domain) { return find(domain); },
      [this](find_atom, const identity& destination) {
        domain_effects out;
        node().find_secretly(destination, now(), out);
        perform(std::move(out));
      },
      [this](list_atom) { return node().reports(); },
      [this](list_members_atom, const identity& domain) { return node().members(domain); },
      [this](list_summaries_atom) { return node().summaries(); },
      [this](get_advert_atom, const identity& domain) {
        const auto* advert = node().advert(domain);
        return advert ? std::vector<bytes>{advert->wire} : std::vector<bytes>{};
      },
      [this](resolve_atom, const identity& domain) { return node().present_of(domain); },
      [this](load_atom, const identity& domain, const identity& engine) {
        return when_ready<std::uint64_t>([this, domain, engine] { return last_turn_write(domain, engine); });
      },
      [this](write_value_atom, const identity& domain, value_change& change, std::uint32_t wait_ms) {
        return write_value(node().present_of(domain), std::move(change), wait_ms);
      },
      [this](get_value_atom, const identity& domain, std::string& key) {
        const auto present = node().present_of(domain);
        return read_when_ready<std::string>(present,
                                            [this, present, key = std::move(key)] { return get_value(present, key); });
      },
      [this](list_keys_atom, key_query& query) {
        query.domain = node().present_of(query.domain);
        return read_when_ready<key_page>(query.domain, [this, query] { return list_keys(query); });
      },
      [this](watch_values_atom, change_query& query) {
        query.domain = node().present_of(query.domain);
        return watch_values(std::move(query));
      },
      [this](draw_lace_atom, const identity& domain, std::uint64_t blocks) -> caf::result<lace_drawing> {
        const auto* membership = node().membership(domain);
        if (!membership) return to_caf(error{errc::not_found, "this node is not in that domain"});
        return membership->drawing(blocks);
      },
      [this](watch_domains_atom, const caf::strong_actor_ptr& listener) {
        std::erase_if(listeners_, [](auto& l) { return !l.lock(); });
        if (listener && listeners_.size() < domain_listeners_max)
          listeners_.push_back(caf::actor_cast<caf::weak_actor_ptr>(listener));
      },
      [this](find_timeout_atom, const identity& domain) { // a find has timed out
        auto i = finds_.find(domain);
        if (i == finds_.end()) return;
        auto waiting = std::move(i->second);
        finds_.erase(i);
        for (auto& p : waiting) p.deliver(to_caf(error{errc::not_found, "no node that was asked knows the domain"}));
      },
      [this](propose_checkpoint_atom, const identity& domain) {
        return when_ready<checkpoint_proposal>([this, domain] { return node().propose_checkpoint(domain); });
      },
      [this](make_checkpoint_atom, const identity& domain, const std::vector<bytes>& signed_request,
             std::uint32_t replicas) {
        return when_ready<void>(
            [this, domain, signed_request, replicas] { return checkpoint(domain, signed_request, replicas); });
      },
      [this](load_atom, const identity& domain) {
        return when_ready<std::vector<bytes>>([this, domain]() -> expected<std::vector<bytes>> {
          HANSE_TRY(auto holdings, node().holdings(domain));
          auto items = node().lineage(domain);
          items.insert(items.begin(), std::move(holdings));
          return items;
        });
      },
      [this](load_atom, const identity& domain, const std::vector<bytes>& holdings) {
        return when_ready<std::vector<bytes>>([this, domain, holdings] {
          return node().news_for(domain, holdings.empty() ? byte_view{} : holdings.front());
        });
      },
      [this](learn_atom, const identity& domain, const identity& author, const std::vector<bytes>& items) {
        return take_news(domain, author, items);
      },
      [this](enter_atom, const std::vector<bytes>& lineage) {
        return act([&](auto& out) { return node().follow_by_file(lineage, now(), out); });
      },
      [this](use_blocks_atom, const caf::strong_actor_ptr& blocks) {
        blocks_ = caf::actor_cast<caf::weak_actor_ptr>(blocks);
        node().take_archives(blocks != nullptr);
      },
      [this](fetch_archive_atom, const identity& domain) { fetch_archive(domain); },
      [this](tick_atom) {
        domain_effects out;
        const bool is_first = !std::exchange(started_, true);
        if (is_first) node().start(now(), out);
        node().tick(now(), out);
        perform(std::move(out));
        if (is_first) compat::anon_send(core_->router, domains_loaded_atom_v);
      },
  };
}

void domain_shell::receive(const inbound& in, domain_effects& out) {
  if (in.message.protocol == internal::value_write_protocol()) {
    perform(std::exchange(out, {})); // the write performs its own effects, which must come after these
    return take_turn_write(in);
  }
  const auto which = channel_of(in.message.protocol);
  if (!which || !in.peer || in.message.source != in.peer)
    return core_->services->refuse("domain_body_refused", in.peer, errc::bad_type);
  if (*which != domain_channel::join) return handle(in, *which, out);
  if (!in.channel) return core_->services->refuse("domain_body_refused", in.peer, errc::link_closed);
  look_up_advert(in.peer, [this, in] { // a newcomer's advert goes into the map, and may have come after its link
    const auto body = decode_join_body(in.message.body.view());
    const auto* proof = body ? std::get_if<join_answer>(&*body) : nullptr;
    if (proof != nullptr && !reread_keys(proof->domain)) return; // the newcomer repeats it
    domain_effects later;
    handle(in, domain_channel::join, later);
    perform(std::move(later));
  });
}

void domain_shell::handle(const inbound& in, domain_channel which, domain_effects& out) {
  static const join_channel none{};
  const auto& channel = in.channel ? *in.channel : none;
  const auto done = node().receive(in.peer, which, channel, in.message.body.view(), now(), out);
  if (!done) core_->services->refuse("domain_body_refused", in.peer, done.error());
}

/// Reports the link to the machine, then the peer's advert, which the router looks up. A peer that has dialled sends
/// its advert after the link is up, and searches can only lead to nodes whose advert the machine has.
void domain_shell::link_up(const identity& peer) {
  domain_effects out;
  node().link_up(peer, now(), out);
  perform(std::move(out));
  look_up_advert(peer, [this] { schedule(); });
  constexpr std::chrono::seconds greeting_time{1};
  self_->run_delayed(greeting_time, [this, peer] { look_up_advert(peer, [this] { schedule(); }); });
}

void domain_shell::look_up_advert(const identity& peer, std::function<void()> then) {
  compat::request(self_, core_->router, caf::infinite, get_advert_atom_v, peer)
      .then(
          [this, peer, then = std::move(then)](std::vector<bytes>& adverts) {
            if (!adverts.empty()) node().node_advert(peer, std::move(adverts.front()));
            then();
          },
          [](const caf::error&) {});
}

void domain_shell::set_roster(const identity& domain, std::vector<bytes> roster) {
  if (!std::exchange(topics_, caf::actor_cast<caf::weak_actor_ptr>(self_->current_sender()))) tell_topics();
  if (roster.size() != 1) return;
  if (const auto done = node().set_roster(domain, std::move(roster.front())); !done)
    log({"roster_refused", domain, node().self(), done.error()});
  schedule();
}

/// Lets engines and their rules know the members' levels and names.
void domain_shell::share_members(const domain_members& view) {
  if (node().present_of(view.domain) != view.domain) return; // rules that name a predecessor mean its heir
  node_core::member_list list;
  if (const auto* membership = node().membership(view.domain))
    for (const auto& m : membership->members())
      if (view.contains(m.view.member))
        list.members.try_emplace(list.members.end(), m.view.member, m.view.level, claimed_name(m.view.value));
  if (const auto* advert = node().advert(view.domain)) // the founder's advert is only there
    for (const auto& i : introducers_of(advert->value))
      if (const auto member = list.members.find(i.node); member != list.members.end() && member->second.second.empty())
        member->second.second = claimed_name(i.advert);
  const auto all = node().summaries();
  if (const auto own = std::ranges::find(all, view.domain, &domain_report::domain); own != all.end()) {
    for (const auto& old : own->predecessors)
      if (node().present_of(old) == view.domain || list.members.empty()) core_->set_members(old, list);
    list.name = own->name;
  }
  core_->set_members(view.domain, std::move(list));
}

/// A member's value is its advert, which may come after its admission.
void domain_shell::share_name(const domain_change& c) {
  const auto* changed = std::get_if<value_changed>(&c.what);
  const auto* member = changed ? std::get_if<identity>(&changed->key) : nullptr;
  if (member && changed->value) core_->rename_member(c.domain, *member, claimed_name(*changed->value));
}

void domain_shell::set_view(domain_members view) {
  share_members(view);
  compat::anon_send(core_->router, set_members_atom_v, std::move(view));
  tell_topics();
  core_->changes->raise();
}

/// Neighbours, rosters and presence are no changes of the map, so listeners do not hear of them.
void domain_shell::tell_topics() {
  if (const auto topics = topics_.lock())
    compat::send(self_, caf::actor_cast<topic_actor>(topics), check_domains_atom_v);
}

caf::result<std::vector<bytes>> domain_shell::find(const identity& domain) {
  domain_effects out;
  auto promise = self_->make_response_promise<std::vector<bytes>>();
  finds_[domain].push_back(promise);
  auto asked = node().find(domain, now(), out);
  perform(std::move(out)); // may answer at once
  if (!asked && finds_.erase(domain) != 0) promise.deliver(to_caf(asked.error()));
  compat::delayed_send_to_self(self_, std::chrono::milliseconds{domain_find_ms}, find_timeout_atom_v, domain);
  return promise;
}

caf::result<std::vector<bytes>> domain_shell::take_news(const identity& domain, const identity& author,
                                                        const std::vector<bytes>& items) {
  if (items.size() != 1) return to_caf(error{errc::bad_value, "one item"});
  const auto take = [this, domain, author, item = items.front()] {
    domain_effects out;
    auto count = node().take_news(domain, author, item, now(), out);
    perform(std::move(out));
    return count;
  };
  auto promise = self_->make_response_promise<std::vector<bytes>>();
  try_until(now() + unready_patience_ms, take, [this, promise](const expected<news_count>& count) mutable {
    if (!count) return promise.deliver(to_caf(count.error()));
    const std::vector<bytes> answer{internal::encode_array(count->taken, count->left, count->ahead_ms)};
    after_commit([promise, answer]() mutable { promise.deliver(answer); });
  });
  return promise;
}

void domain_shell::found(const identity& domain) {
  auto i = finds_.find(domain);
  const auto* advert = node().advert(domain);
  if (i == finds_.end() || !advert) return;
  auto waiting = std::move(i->second);
  finds_.erase(i);
  for (auto& p : waiting) p.deliver(std::vector<bytes>{advert->wire});
}

void domain_shell::write(domain_write w) {
  if (w.writes.empty() && w.token == 0) return; // its rows have joined an earlier write
  std::vector<record> records;
  for (auto& kv : w.writes)
    records.push_back({std::string{w.table}, std::move(kv.key), kv.value ? std::move(*kv.value) : bytes{}});
  compat::request(self_, core_->store, caf::infinite, write_atom_v, std::move(records))
      .then(
          [this, domain = w.domain, token = w.token] {
            if (token == 0) return;
            domain_effects out;
            node().persisted(domain, token, now(), out);
            perform(std::move(out));
          },
          [](const caf::error&) {}); // the store stops the node
}

void domain_shell::after_commit(std::function<void()> then) {
  compat::request(self_, core_->store, caf::infinite, write_atom_v, std::vector<record>{})
      .then([then = std::move(then)] { then(); }, [](const caf::error&) {}); // the store stops the node
}

void domain_shell::keep_keys(const identity& domain, bool is_inside) {
  compat::anon_send(core_->store, write_atom_v,
                    std::vector<record>{internal::kept_keys_record(*core_, node(), domain, is_inside)});
}

/// Takes the keys that the domain's key file has now, so that a rotation needs neither a restart nor a command.
/// Returns false if the file is there but unreadable. It may revoke a key, so the node must then admit nobody.
bool domain_shell::reread_keys(const identity& domain) {
  const auto file = node().key_file(domain);
  const auto* membership = node().membership(domain);
  if (file.empty() || membership == nullptr || !membership->is_member(node().self())) return true;
  auto keys = load_psk_file(file);
  if (!keys && keys.code() != errc::not_found) {
    if (unreadable_keys_.insert(domain).second)
      core_->services->log(log_level::error, "psk_file_unreadable",
                           {{"reason", file + ": " + to_string(keys.error())}, {"effect", "the node admits nobody"}});
    return false;
  }
  unreadable_keys_.erase(domain);
  if (!keys) return true; // as at a start, the node uses the keys that it last read
  const auto before = to_psk_text(node().keys(domain));
  if (node().set_keys(domain, *std::move(keys)).code() == errc::stale) update_key_file(domain, file);
  if (equal(before, to_psk_text(node().keys(domain)))) return true;
  schedule(); // the machine passes a rotation on
  keep_keys(domain, true);
  core_->services->log(log_level::info, "psk_file_changed", {{"domain", to_short_string(domain)}, {"file", file}});
  return true;
}

/// Newcomers get a copy of the file, and an introducer that loses its disk starts from it. So the file follows a
/// rotation. If it cannot, the node ignores the ended keys in it.
void domain_shell::update_key_file(const identity& domain, const std::string& file) {
  const auto written = replace_private_file(file, to_psk_text(node().keys(domain)), core_->services->random());
  if (written)
    outdated_keys_.erase(domain);
  else if (outdated_keys_.insert(domain).second)
    core_->services->log(log_level::warning, "psk_outdated",
                         {{"reason", "cannot write the rotated key to " + file + ": " + to_string(written.error())},
                          {"effect", "the key in that file admits nobody; `hanse domain invite` has the new one"}});
}

void domain_shell::perform(domain_effects effects) {
  effects.insert(effects.begin(), std::make_move_iterator(gathered_effects_.begin()),
                 std::make_move_iterator(gathered_effects_.end()));
  gathered_effects_.clear();
  node().end_gathering(now(), effects);
  auto writers = std::exchange(gathered_writers_, {});
  if (!writers.empty()) ++unstored_changes_;
  for (auto* observer : core_->services->observers()) observer->performs(node(), effects);
  join_plain_writes(effects);
  std::vector<post> posts;
  for (auto& effect : effects) {
    if (auto* m = std::get_if<domain_message>(&effect)) {
      posts.push_back(note_to(core_->services->self, m->to, protocol_of_channel(m->which),
                              shared_bytes{std::move(m->body)}, domain_ttl_ms));
    } else if (auto* w = std::get_if<domain_write>(&effect)) {
      write(std::move(*w));
    } else if (auto* r = std::get_if<peer_reach>(&effect)) {
      // Counts as told by that node, because nobody else vouches for the address.
      compat::anon_send(core_->router, learn_atom_v, r->node, std::vector<bytes>{std::move(r->advert)});
    } else if (auto* v = std::get_if<domain_view>(&effect)) {
      set_view(std::move(v->members));
    } else if (auto* c = std::get_if<domain_change>(&effect)) {
      note_value(*c);
      share_name(*c);
      tell([&](const auto& l) { compat::send(self_, l, *c); });
    } else if (auto* role = std::get_if<domain_role_changed>(&effect)) {
      core_->services->log(log_level::info, "domain_role",
                           {{"domain", to_short_string(role->domain)},
                            {"role", std::string{to_string(role->role)}},
                            {"why", role->why.code == errc::none ? "" : to_string(role->why)}});
      if (role->role == domain_role::joining || role->role == domain_role::outside) // also for a successor
        keep_keys(role->domain, role->role == domain_role::joining);
      tell([&](const auto& l) { compat::send(self_, l, *role); });
    } else if (auto* f = std::get_if<domain_found>(&effect)) {
      found(f->domain);
    } else if (auto* a = std::get_if<domain_archive>(&effect)) {
      want_archive(*a);
    } else {
      const auto& event = std::get<domain_event>(effect);
      log(event);
      if (event.name != keys_rotated_event) continue;
      keep_keys(event.domain, true);
      reread_keys(event.domain);
    }
  }
  if (!posts.empty() && unstored_changes_ > 0) // or others would see a value that a crash takes back
    after_commit([this, posts = std::move(posts)] { compat::send(self_, core_->router, posts); });
  else if (!posts.empty())
    compat::send(self_, core_->router, std::move(posts));
  if (!writers.empty()) answer_after_commit(std::move(writers)); // so a writer that stops the node finds its posts sent
  serve_values();
  schedule();
}

void domain_shell::tell(const std::function<void(const domain_listener_actor&)>& say) {
  for (auto& weak : listeners_)
    if (auto strong = weak.lock()) say(caf::actor_cast<domain_listener_actor>(strong));
  core_->changes->raise();
}

void domain_shell::log(const domain_event& e) {
  if (e.why.code != errc::none) core_->services->counters.drop(e.why.code);
  const bool warns = e.name == "forked" || e.name == "domain_started_late" || e.name == "domain_awaits_history" ||
                     e.name == "successor_unchanged" || e.name == "psk_outdated";
  core_->services->log(warns ? log_level::warning : log_level::info, e.name,
                       {{"domain", to_short_string(e.domain)},
                        {"node", to_short_string(e.node)},
                        {"reason", e.why.code == errc::none ? "" : to_string(e.why)}});
}

void domain_shell::schedule() {
  const auto next = node().next_timer();
  timer_.set(self_, core_->services->jumps, next, now(),
             [this] { compat::send(self_, domain_actor{self_}, tick_atom_v); });
}

} // namespace hanse
