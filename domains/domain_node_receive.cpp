// domain_node: input from other nodes, and the effects of its parts.
#include "hanse/domains/domain_node.hpp"
#include "hanse/domains/membership/internal/domain_entry.hpp"

#include <algorithm>

namespace hanse {

namespace {

constexpr time_ms carry_pause_ms = 1000; // before a write goes on to a successor, so that several go together
/// The pause between two comparisons of adverts with one node. Shorter: they use up domain_store_config::bodies there.
constexpr time_ms compare_pause_ms = 10'000;

error forked_error(bool is_own) {
  const std::string who = is_own ? "this node's" : "its";
  return {errc::in_doubt, who + " key writes at two places: a copy of its data directory runs, or an old backup was "
                                "restored. Stop the copy; `hanse domain promote` then clears the mark"};
}

error late_start_error() {
  return {errc::in_doubt, "its history begins long after its advert was signed. If an introducer has lost its disk, "
                          "start an older member before anybody writes, or the write replaces that member's value"};
}

domain_event event(std::string_view name, const identity& domain, const identity& node, error why) {
  return {name, domain, node, std::move(why)};
}

domain_message wrapped(const identity& domain, peer_message&& m) {
  return {m.to, domain_channel::domain, encode(lattice_body{domain, std::move(m.body)})};
}

/// Whether this node is a member only because an Add is concurrent with its own Remove. An Add after the Remove is
/// deliberate, for example so that the node can be expelled.
bool is_departure_overruled(const domain_lattice& lattice, const identity& self) {
  const auto grant = lattice.map().last_grant(self);
  if (!lattice.is_member(self) || grant == no_block) return false;
  const auto& g = lattice.lace().graph();
  return std::ranges::any_of(lattice.lace().accepted(), [&](block_index b) {
    if (g[b].bare || g.creator(b) != self || g.in_past(b, grant)) return false;
    const auto op = decode_map_op(g.payload(b));
    return op && op->kind == map_op_kind::remove && op->key == map_key{self};
  });
}

} // namespace

// --- the network ---

expected<unit> domain_node::receive(const identity& from, domain_channel which, const join_channel& channel,
                                    byte_view body, time_ms now, domain_effects& out) {
  if (which == domain_channel::overlay) return receive_overlay(from, body, now);
  if (which == domain_channel::advert && domain_search::takes(body))
    return search_.receive(from, body, now, taking<search_effects>{*this, now, out});
  if (which == domain_channel::advert) {
    const auto keeps = [this](const identity& domain) { return searches_.contains(domain) || search_.is_near(domain); };
    return adverts_.receive(from, body, now, taking<domain_store_effects>{*this, now, out}, keeps);
  }
  if (which == domain_channel::join) {
    HANSE_TRY(const auto decoded, decode_join_body(body));
    const bool is_ours = std::holds_alternative<join_request>(decoded) ||
                         std::holds_alternative<join_answer>(decoded) || std::holds_alternative<leave_request>(decoded);
    if (is_ours) return introducer_.receive(from, channel, body, now, taking<introducer_effects>{*this, now, out});
    if (const auto* yes = std::get_if<join_accept>(&decoded)) decline(*yes, from, now, out);
    return requester_.receive(from, channel, body, now, taking<requester_effects>{*this, now, out});
  }
  const auto of_lattice = decode_lattice_body(body);
  if (!of_lattice) {
    auto keys = decode_keys_body(body);
    return keys ? receive_keys(from, *std::move(keys), now, out) : of_lattice.error();
  }
  const auto& decoded = *of_lattice;
  compare_adverts(decoded.domain, from, now, out);
  auto* e = find_active(decoded.domain);
  if (!e) {
    if (links_.contains(from) && spoken_of_[from].size() < config_.domains_max) spoken_of_[from].insert(decoded.domain);
    return error{errc::not_found, "this node is not in that domain"};
  }
  e->silent_since.erase(from);
  if (links_.contains(from)) e->reminds_at[from].reset();
  membership_effects effects;
  auto result = e->membership->receive(from, decoded.body, now, effects);
  const auto wants_archive = [](const membership_effect& x) { return std::holds_alternative<archive_wanted>(x); };
  // An introducer that has lost its disk may find every present member's admission only in the archive.
  if (std::ranges::any_of(effects, wants_archive) && e->lattice() && e->membership->is_member(self_) &&
      !e->membership->is_member(from) && !e->membership->was_member(from)) {
    e->witness = from;
    effects.emplace_back(config_changed{e->membership->advert_version(), e->lattice()->map().newest_advert()});
    view(*e, out);
  }
  take(*e, std::move(effects), now, out);
  // Former members get answers, too. This node is one if it came back before its introducer knew that it had left.
  if (result && e->role == domain_role::member && e->membership->is_member(self_)) heard(*e, now);
  return result;
}

/// If `from` speaks as a member although this node does not take it for one, or has left, one of the two may have been
/// away while the owner named new introducers or a successor. Comparing versions brings that node the newer advert.
/// It reveals nothing, because `from` has named the domain, and could ask for the advert itself.
void domain_node::compare_adverts(const identity& domain, const identity& from, time_ms now, domain_effects& out) {
  auto* e = find_entry(domain);
  const auto* advert = adverts_.find(domain);
  if (e == nullptr || advert == nullptr || !links_.contains(from)) return;
  if (e->is_active() && (e->membership->is_member(from) || is_introducer(advert->value, from))) return;
  auto& due = e->compares_at[from];
  if (now < due) return;
  due = now + compare_pause_ms;
  adverts_.ask(from, domain, taking<domain_store_effects>{*this, now, out});
}

void domain_node::link_up(const identity& node, time_ms now, domain_effects& out) {
  links_.insert(node);
  if (seen_.size() < config_.seen_max || seen_.contains(node)) seen_[node] = now;
  for (auto& [domain, e] : entries_) {
    e->silent_since.erase(node);
    if (e->history.generation != 0 && may_admit(*e, node)) { // it may have been restored from a backup
      e->key_holders.erase(node);
      e->shares_keys_at = now;
    }
    if (e->overlay) e->overlay->link_up(node, now);
    if (e->is_active() && may_hear_of(*e, node))
      e->membership->peer_up(node, now, taking<membership_effects>{*this, now, out, e.get()});
  }
  search_.add(node, {}, now);
  requester_.link_up(node, now);
}

void domain_node::link_down(const identity& node, time_ms now) {
  links_.erase(node);
  spoken_of_.erase(node);
  node_adverts_.erase(node);
  if (seen_.contains(node)) seen_[node] = now;
  for (auto& [domain, e] : entries_) {
    e->compares_at.erase(node);
    e->reminds_at.erase(node);
    if (e->overlay) e->overlay->link_down(node, now);
  }
  forget_unless_member(node);
}

void domain_node::forget_unless_member(const identity& node) {
  const auto has_it = [&](const auto& e) { return e.second->membership && e.second->membership->is_member(node); };
  if (!links_.contains(node) && std::ranges::none_of(entries_, has_it)) seen_.erase(node);
}

void domain_node::node_advert(const identity& node, bytes advert) {
  if (!links_.contains(node)) return;
  search_.add(node, advert, seen_[node]);
  if (node_adverts_[node] == advert) return;
  note_advert_in_overlays(node, advert);
  node_adverts_[node] = std::move(advert);
}

// --- what the parts ask for ---

void domain_node::take(entry& e, membership_effects effects, time_ms now, domain_effects& out) {
  bool is_other_view = false;
  bytes newer;
  for (auto& effect : effects)
    std::visit(
        overloaded{
            [&](peer_message& m) { out.push_back(wrapped(e.domain, std::move(m))); },
            [&](lace_persist& p) {
              e.token = std::max(e.token, p.token); // the rows of values have none
              e.carries_at = e.carries_at.value_or(now + carry_pause_ms);
              out.push_back(domain_write{lace_table, std::move(p.writes), e.domain, p.token});
            },
            [&](archive_wanted& a) {
              out.push_back(domain_archive{e.domain, std::move(a.content), a.is_kept, std::move(a.replaces)});
            },
            [&](lace_forked& f) { out.push_back(event("forked", e.domain, f.who, forked_error(f.who == self_))); },
            [&](lace_refused& r) { out.push_back(event("block_refused", e.domain, r.from, std::move(r.why))); },
            [&](config_changed& c) {
              newer = c.signed_advert;
              out.push_back(domain_change{e.domain, std::move(c)});
            },
            [&](value_changed& c) {
              const auto* member = std::get_if<identity>(&c.key);
              if (member && *member != self_ && c.value && !c.value->empty() && as_text(*c.value) != replaced_mark &&
                  as_text(*c.value) != erased_mark)
                out.push_back(peer_reach{*member, *c.value});
              out.push_back(domain_change{e.domain, std::move(c)});
            },
            [&](member_removed& r) {
              is_other_view = true;
              forget_unless_member(r.member);
              out.push_back(domain_change{e.domain, r});
            },
            [&](auto& change) {
              is_other_view = true;
              out.push_back(domain_change{e.domain, std::move(change)});
            },
        },
        effect);
  if (!newer.empty()) {
    if (auto advert = decode_domain_advert(newer))
      (void)adverts_.put(*std::move(advert), domain_origin::kept, taking<domain_store_effects>{*this, now, out});
  }
  if (e.awaits_history && has_history(e)) {
    await_history(e, false, out);
    is_other_view = true;
  }
  const bool is_complete = e.membership->lacks().empty();
  const bool was_complete = std::exchange(e.is_complete, is_complete), is_other_lineage = trace_lineage(e);
  if (is_other_lineage)
    out.push_back(
        domain_change{e.domain, config_changed{e.membership->advert_version(), e.lattice()->map().newest_advert()}});
  if (is_complete && !was_complete && !e.awaits_history)
    if (const auto r = summary(e.domain); r && r->has_started_late(now))
      out.push_back(event("domain_started_late", e.domain, self_, late_start_error()));
  if (is_other_lineage || was_complete != is_complete) {
    is_other_view = true;
    for (const auto& domain : e.predecessors) // programs move here now, and must find what they have written
      if (auto* old = find_entry(domain)) old->carries_at = 0;
    if (!e.predecessors.empty()) inherit(e, now, out);
  }
  if (is_other_view) {
    if (is_other_lineage && was_complete) e.history.expelled.reset(); // inherited expulsions end no key
    check_keys(e, now);
    serve(e);
    update_overlay(e, now, out);
    view(e, out);
    if (e.role == domain_role::member && e.membership->was_member(self_) && !e.membership->is_member(self_))
      lose_membership(e, now, out);
  }
}

void domain_node::take(domain_store_effects effects, time_ms now, domain_effects& out) {
  for (auto& effect : effects)
    std::visit(overloaded{
                   [&](peer_message& m) {
                     out.push_back(domain_message{m.to, domain_channel::advert, std::move(m.body)});
                   },
                   [&](domain_persist& p) {
                     out.push_back(domain_write{domain_table, {std::move(p.write)}, {}, 0});
                   },
                   [&](domain_changed& c) {
                     out.push_back(domain_found{c.domain, c.version});
                     new_advert(c.domain, now, out);
                   },
               },
               effect);
}

void domain_node::take(search_effects effects, time_ms now, domain_effects& out) {
  domain_store_effects tells;
  search_effects answers;
  for (auto& effect : effects)
    std::visit(overloaded{
                   [&](peer_message& m) {
                     out.push_back(domain_message{m.to, domain_channel::advert, std::move(m.body)});
                   },
                   [&](peer_reach& r) {
                     if (!links_.contains(r.node)) out.push_back(std::move(r));
                   },
                   [&](search_asked& a) {
                     const auto* known = sought_advert(a);
                     if (known && known->value.version > a.version)
                       adverts_.tell(a.from, known->value.domain, tells);
                     else
                       search_.answer(a.from, a.domain, answers);
                   },
                   [&](search_ended& s) {
                     if (const auto* e = find_entry(s.domain); e && announces(*e)) announce_to(s, now, out);
                   },
               },
               effect);
  if (!tells.empty()) take(std::move(tells), now, out);
  if (!answers.empty()) take(std::move(answers), now, out); // messages only
}

void domain_node::new_advert(const identity& domain, time_ms now, domain_effects& out) {
  searches_.erase(domain);
  search_.stop(domain);
  auto* e = find_entry(domain);
  if (!e || !e->is_active()) {
    // Anycast messages from outside of the domain go to its introducers.
    if (!e)
      for (auto& i : introducers_of(adverts_.find(domain)->value))
        if (i.node != self_) out.push_back(peer_reach{i.node, std::move(i.advert)});
    if (e) return view(*e, out);
    entry outside;
    outside.domain = domain;
    return view(outside, out);
  }
  for (const auto& i : introducers_of(adverts_.find(domain)->value))
    if (i.node != self_) e->membership->add_contact(i.node);
  reach_introducers(*e, out);
  e->announces_at = now + random_.below(4 * config_.announce_min_ms);
  e->announces_ms = 0;
  if (has_only_new_introducers(*e)) e->asks_again_at = now + 1 + random_.below(config_.announce_min_ms);
  e->removes_at = now;
  serve(*e);
  configure(*e, now, out);
  update_overlay(*e, now, out);
  view(*e, out);
}

void domain_node::take(introducer_effects effects, time_ms now, domain_effects& out) {
  introducer_effects answers;
  for (auto& effect : effects)
    std::visit(overloaded{
                   [&](peer_message& m) {
                     out.push_back(domain_message{m.to, domain_channel::join, std::move(m.body)});
                   },
                   [&](join_approve& a) { approve(a, now, answers, out); },
                   [&](join_withdraw& w) { withdraw(w, now, answers, out); },
                   [&](join_refusal& r) { out.push_back(event("join_refused", r.domain, r.node, std::move(r.why))); },
                   [&](join_behind& b) {
                     adverts_.ask(b.node, b.domain, taking<domain_store_effects>{*this, now, out});
                   },
               },
               effect);
  if (!answers.empty()) take(std::move(answers), now, out); // messages and refusals only
}

void domain_node::approve(const join_approve& a, time_ms now, introducer_effects& answers, domain_effects& out) {
  auto* e = find_active(a.domain);
  if (!e) return introducer_.refuse(a.domain, a.node, {errc::not_found, "this node has left the domain"}, answers);
  if (const auto known = check_history(a.domain); !known)
    return introducer_.refuse(a.domain, a.node, known.error(), answers);
  if (e->membership->is_expelled(a.node))
    return introducer_.refuse(a.domain, a.node,
                              {errc::permission_denied, "expelled: a member that may admit can add it again"}, answers);
  inherit(*e, now, out); // before a member of the predecessor gets in, with the wrong level or in spite of an expulsion
  if (!e->membership->is_member(a.node) && !e->membership->is_expelled(a.node)) {
    const auto known = node_adverts_.find(a.node);
    const auto written = e->membership->admit(a.node, a.level, known == node_adverts_.end() ? bytes{} : known->second,
                                              now, taking<membership_effects>{*this, now, out, e});
    if (!written) return introducer_.refuse(a.domain, a.node, written.error(), answers);
  }
  e->waiting.push_back({e->token, a.node, false});
  answer(*e, now, out);
}

void domain_node::withdraw(const join_withdraw& w, time_ms now, introducer_effects& answers, domain_effects& out) {
  auto* e = find_active(w.domain);
  if (!e) return introducer_.refuse(w.domain, w.node, {errc::not_found, "this node has left the domain"}, answers);
  if (e->membership->is_member(w.node)) {
    const auto written = e->membership->withdraw(w.node, now, taking<membership_effects>{*this, now, out, e});
    if (!written) return introducer_.refuse(w.domain, w.node, written.error(), answers);
  }
  e->waiting.push_back({e->token, w.node, true});
  answer(*e, now, out);
}

/// Answers the requests whose change to the membership is durable.
void domain_node::answer(entry& e, time_ms now, domain_effects& out) {
  std::vector<entry::waiting_answer> ready;
  std::erase_if(e.waiting, [&](const auto& w) {
    if (w.token > e.durable) return false;
    ready.push_back(w);
    return true;
  });
  introducer_effects answers;
  const auto adverts = ready.empty() ? std::vector<bytes>{} : adverts_of(e);
  for (const auto& w : ready) {
    const auto level = e.membership->level_of(w.node);
    if (w.leaves) {
      introducer_.withdrawn(e.domain, w.node, answers);
    } else if (level == level_none) {
      introducer_.refuse(e.domain, w.node, {errc::permission_denied, "removed meanwhile"}, answers);
    } else {
      introducer_.approved(e.domain, w.node, level, adverts, now, answers);
      if (links_.contains(w.node)) e.membership->peer_up(w.node, now, taking<membership_effects>{*this, now, out, &e});
    }
  }
  if (!answers.empty()) take(std::move(answers), now, out);
}

void domain_node::persisted(const identity& domain, std::uint64_t token, time_ms now, domain_effects& out) {
  auto* e = find_entry(domain);
  if (!e || !e->membership) return;
  e->durable = std::max(e->durable, token);
  e->membership->persisted(token, now, taking<membership_effects>{*this, now, out, e});
  answer(*e, now, out);
}

void domain_node::take(requester_effects effects, time_ms now, domain_effects& out) {
  const auto end = [&](const identity& domain, error why) {
    if (auto* e = find_entry(domain)) {
      // A member stays one. A node that leaves does so at `leaves_at`.
      if (e->role != domain_role::joining && why.code != errc::none) return;
      set_role(*e, domain_role::outside, std::move(why), out);
    }
  };
  for (auto& effect : effects)
    std::visit(overloaded{
                   [&](peer_message& m) {
                     out.push_back(domain_message{m.to, domain_channel::join, std::move(m.body)});
                   },
                   [&](peer_reach& r) { out.push_back(std::move(r)); },
                   [&](join_done& d) { on_joined(d, now, out); },
                   [&](join_left& l) { end(l.domain, {}); },
                   [&](join_passed_over& p) {
                     out.push_back(
                         event("introducer_passed_over", p.domain, p.attempt.introducer, std::move(p.attempt.why)));
                   },
                   [&](join_failed& f) {
                     auto* e = find_entry(f.domain);
                     const auto is_final = [](const join_try& t) {
                       return t.why.code == errc::bad_proof || t.why.code == errc::permission_denied;
                     };
                     if (!e || e->role != domain_role::joining || f.why.code != errc::not_found ||
                         std::ranges::any_of(f.tries, is_final))
                       return end(f.domain, std::move(f.why));
                     // When many nodes start together, the introducers may not be ready yet. Ask again soon.
                     e->why = std::move(f.why);
                     e->asks_again_ms = std::clamp(e->asks_again_ms * 2, ask_again_min_ms, ask_again_max_ms);
                     e->asks_again_at = now + e->asks_again_ms / 2 + random_.below(e->asks_again_ms);
                   },
                   [&](join_advert& a) {
                     (void)adverts_.put(std::move(a.advert), domain_origin::kept,
                                        taking<domain_store_effects>{*this, now, out});
                   },
               },
               effect);
}

void domain_node::on_joined(join_done& done, time_ms now, domain_effects& out) {
  auto* e = find_entry(done.domain);
  if (!e) return;
  (void)adverts_.put(std::move(done.advert), domain_origin::kept, taking<domain_store_effects>{*this, now, out});
  if (auto opened = open_membership(*e, true); !opened) return set_role(*e, domain_role::outside, opened.error(), out);
  e->membership->add_contact(done.introducer);
  for (auto& a : done.adverts)
    if (auto node = decode_node_advert(a); node && node->value.node != self_)
      out.push_back(peer_reach{node->value.node, std::move(a)});
  if (e->role != domain_role::member) {
    set_role(*e, domain_role::member, {}, out);
    activate(*e, now, out);
  }
  e->membership->peer_up(done.introducer, now, taking<membership_effects>{*this, now, out, e});
}

// --- time ---

void domain_node::tick(time_ms now, domain_effects& out) {
  introducer_.tick(now, taking<introducer_effects>{*this, now, out});
  requester_.tick(now, taking<requester_effects>{*this, now, out});
  for (auto& [domain, e] : entries_) {
    if (e->role == domain_role::joining && e->asks_again_at != 0 && now >= e->asks_again_at) {
      if (auto asked = ask_in(*e, false, now, out); !asked) set_role(*e, domain_role::outside, asked.error(), out);
    }
    if (!e->is_active()) continue;
    if (flush_overlay(*e, now, out)) view(*e, out);
    e->membership->tick(now, taking<membership_effects>{*this, now, out, e.get()});
    if (e->role == domain_role::leaving && e->lattice() != nullptr && is_departure_overruled(*e->lattice(), self_) &&
        e->membership->withdraw(self_, now, taking<membership_effects>{*this, now, out, e.get()}))
      e->leaves_at = now + config_.leave_ms;
    if (e->role == domain_role::leaving && now >= e->leaves_at) depart(*e, {}, out);
    if (e->role == domain_role::member && now >= e->asks_again_at) end_silence(*e, now, out);
    if (e->expels_at && now >= *e->expels_at && e->membership->may_write()) complete_expulsions(*e, now, out);
    if (e->rotates_at && now >= *e->rotates_at) rotate_keys(*e, false, now, out);
    if (e->shares_keys_at && now >= *e->shares_keys_at) share_keys(*e, now, out);
    if (e->removes_at && now >= *e->removes_at) remove_silent(*e, now, out);
    configure(*e, now, out);
    if (announces(*e) && now >= e->announces_at) announce(*e, now, out);
  }
  std::vector<entry*> members; // a copy, as `follow` may add an entry
  for (auto& [domain, e] : entries_)
    if (e->is_active()) members.push_back(e.get());
  for (auto* e : members) {
    follow(*e, now, out);
    inherit(*e, now, out);
    remind_of_succession(*e, now, out);
  }
  search_.tick(now, taking<search_effects>{*this, now, out});
  search_on(now, out);
}

std::optional<time_ms> domain_node::next_timer() const {
  std::optional<time_ms> next;
  const auto sooner = [&](std::optional<time_ms> t) {
    if (t && (!next || *t < *next)) next = t;
  };
  sooner(introducer_.next_timer());
  sooner(requester_.next_timer());
  for (const auto& [domain, e] : entries_) {
    if (e->role == domain_role::joining && e->asks_again_at != 0) sooner(e->asks_again_at);
    if (!e->is_active()) continue;
    sooner(e->membership->next_timer());
    if (e->overlay) sooner(e->overlay->next_timer());
    if (e->role == domain_role::leaving) sooner(e->leaves_at);
    if (e->role == domain_role::member) sooner(e->asks_again_at);
    if (announces(*e)) sooner(e->announces_at);
    sooner(e->removes_at);
    sooner(e->shares_keys_at);
    if (e->membership->may_write()) sooner(e->expels_at);
    if (e->rotates_at && !e->keys.empty() && may_admit(*e, self_)) sooner(e->rotates_at);
  }
  for (const auto& [domain, s] : searches_)
    sooner(search_.is_searching(domain) ? s.until : std::min(s.until, s.again_at));
  sooner(search_.next_timer());
  return next;
}

} // namespace hanse
