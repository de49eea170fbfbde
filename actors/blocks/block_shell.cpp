#include "hanse/actors/blocks/block_shell.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/actors/base/internal/supervision.hpp"
#include "hanse/actors/domains/internal/member_domains.hpp"
#include "hanse/domains/storage/block_message.hpp"
#include "hanse/domains/storage/bridged_storage.hpp"

#include <algorithm>

namespace hanse {

block_shell::block_shell(pointer self, std::shared_ptr<node_core> core, domain_actor domains,
                         std::shared_ptr<block_disk> disk, std::shared_ptr<const block_setup> setup)
    : self_(self), core_(std::move(core)), domains_(std::move(domains)), disk_(std::move(disk)),
      setup_(std::move(setup)) {
  compat::ignore_stray_errors(self_);
  internal::supervise(core_->services, self_, "the blocks");
  store().make_room = [this](const identity& domain, time_ms at) {
    return disk_->own->drop_downloads(domain, end_of_downloads(domain), at);
  };
}

block_shell::~block_shell() {
  gets_.clear(); // before the machines that they refer to
  spreads_.clear();
  entries_.clear();
}

block_actor::behavior_type block_shell::make_behavior() {
  domains_changed();
  schedule();
  return {
      [this](std::vector<inbound>& messages) {
        for (auto& in : messages) receive(in);
        go_on_all();
      },
      [this](link_up_atom, const identity& peer) {
        for (auto& [domain, e] : entries_)
          if (e.machine) e.machine->peer_up(peer);
        const auto ask = [this, peer] {
          const auto has_peer = [&peer](const auto& e) { return e.second.members.contains(peer); };
          if (std::ranges::none_of(entries_, has_peer)) return;
          const auto knows_it_lasts = [&peer](const auto& e) { return e.second.lasting.contains(peer); };
          if (std::ranges::none_of(entries_, knows_it_lasts)) domains_changed(); // its advert may be new
          const auto is_peer = [&peer](const identity& member) { return member == peer; };
          ask_holders_for_removals(is_peer);
          check_replicas(is_peer);
        };
        ask();
        constexpr std::chrono::seconds starting_time{3}; // a node links before it has loaded its domains
        self_->run_delayed(starting_time, ask);
        if (disk_->own->has_ledger()) // after a quick restart, a node refuses messages for some more seconds
          for (const auto wait : {4 * starting_time, 16 * starting_time}) self_->run_delayed(wait, ask);
      },
      [this](link_down_atom, const identity& peer) {
        check_ban(peer, [this, peer] { peer_down(peer); }); // a ban is the better reason for what fails now
      },
      [this](stop_atom) { stop(); },
      [this](const domain_change& change) {
        if (!internal::is_about_value(change)) domains_changed();
      },
      [this](const domain_role_changed&) { domains_changed(); },
      [this](put_atom, put_request& wish, std::vector<bytes>& content) -> caf::result<content_kept> {
        if (content.size() != 1) return to_caf(error{errc::bad_value, "one content"});
        return put_whole(std::move(wish), std::move(content.front()));
      },
      [this](load_atom, get_request& wish) { return get_whole(std::move(wish)); },
      [this](load_atom, const digest& name) -> caf::result<std::vector<bytes>> {
        if (failed_) return to_caf(*failed_);
        auto block = checked(store().get(name));
        if (!block) return to_caf(block.error());
        std::vector<bytes> found;
        if (*block) found.push_back(std::move(**block));
        return found;
      },
      [this](put_atom, const block_batch& b) { return put(b); },
      [this](put_atom, const identity& domain, std::uint64_t until) { return answer_of(begin_put(domain, until)); },
      [this](flush_atom, std::uint64_t token, const digest& root) {
        return answer_after_mirror(finish_put(token, root));
      },
      [this](remove_atom, const get_request& wish, bool force) {
        return answer_after_mirror(remove_content(wish, force));
      },
      [this](remove_atom, const identity& domain, const identity& member) {
        return answer_after_mirror(erase(domain, member));
      },
      [this](load_atom, const std::string& ledger_copy) { return answer_of(begin_backup(ledger_copy)); },
      [this](flush_atom, std::uint32_t wait_ms) -> caf::result<void> {
        auto promise = self_->make_response_promise<void>();
        await_repairs(promise, now() + wait_ms);
        return promise;
      },
      [this](flush_atom) -> caf::result<void> {
        auto promise = self_->make_response_promise<void>();
        flush([promise](const expected<unit>& done) mutable {
          if (done) return promise.deliver();
          promise.deliver(to_caf(done.error()));
        });
        return promise;
      },
      [this](keep_atom, const replicate_request& wish) -> caf::result<std::uint64_t> {
        auto token = spread(wish);
        if (!token) return to_caf(token.error());
        return own(*token);
      },
      [this](keep_atom, std::uint64_t token, std::uint32_t wait_ms) { return spread_progress(token, wait_ms); },
      [this](find_atom, const get_request& wish) { return begin_get(wish); },
      [this](find_atom, std::uint64_t token, std::uint32_t wait_ms) { return fetch(token, wait_ms); },
      [this](remove_atom, std::uint64_t token) { remove(token); },
      [this](list_atom) { return report(); },
      [this](list_atom, const digest& after, std::uint32_t count) { return list(after, count); },
      [this](collect_atom) -> caf::result<std::uint64_t> {
        if (failed_) return to_caf(*failed_);
        auto ended = checked(store().collect(now()));
        settle_commits();
        return answer_of(std::move(ended));
      },
      [this](verify_atom, const digest& after, std::uint32_t count) { return verify(after, count); },
      [this](set_tree_atom, const topic_tree& tree) { learn(tree); },
      [this](check_domains_atom) { look_at_domains(); },
      [this](wait_over_atom, std::uint64_t token, std::uint64_t round) {
        if (const auto g = gets_.find(token); g != gets_.end() && g->second.round == round) answer(token, true);
        if (const auto s = spreads_.find(token); s != spreads_.end() && s->second.round == round)
          answer_spread(token, true);
      },
  };
}

void block_shell::peer_down(const identity& peer) {
  for (auto& [domain, e] : entries_) {
    if (!e.machine) continue;
    block_effects out;
    e.machine->peer_down(peer, now(), out);
    if (core_->services->path_to(peer).is_linked) e.machine->peer_up(peer); // a new link has come up meanwhile
    go_on(domain, std::move(out));
  }
}

/// Tells the machines if `peer` has banned this node, and then calls `then`. Such a peer cannot refuse a request
/// itself, because the router drops all messages to it.
void block_shell::check_ban(const identity& peer, const std::function<void()>& then) {
  if (std::ranges::none_of(entries_, [&peer](const auto& e) { return e.second.members.contains(peer); })) return then();
  const auto on_failure = [this, peer, then](const caf::error& failure) {
    const auto why = to_hanse(failure);
    for (auto& [domain, e] : entries_) {
      if (why != errc::untrusted || !e.machine) continue;
      block_effects out;
      e.machine->member_refuses(peer, {why.code, "the member " + to_short_string(peer) + " is cut off: " + why.detail},
                                now(), out);
      go_on(domain, std::move(out));
    }
    then();
  };
  route_request request;
  request.destination = peer;
  compat::request(self_, core_->router, caf::infinite, resolve_atom_v, std::move(request))
      .then([then](const route&) { then(); }, on_failure);
}

/// The entry of a domain whose members exchange blocks here. Errors: why they do not.
expected<block_shell::entry*> block_shell::open(const identity& domain) {
  if (failed_) return *failed_;
  const auto found = entries_.find(domain);
  if (found == entries_.end()) return error{errc::not_found, "this node is not in that domain"};
  if (!found->second.machine) return found->second.why;
  return &found->second;
}

/// Handles a message from another node. The router has checked that both nodes are members of the domain.
void block_shell::receive(inbound& in) {
  const auto& m = in.message;
  if (!in.peer || m.source != in.peer) return refuse("blocks_refused", in.peer, errc::wrong_signer);
  if (m.routing.scope != scope_kind::domain)
    return refuse("blocks_refused", in.peer, {errc::permission_denied, "blocks are exchanged within a domain"});
  auto e = open(m.routing.domain);
  if (!e) return refuse("blocks_refused", in.peer, e.error());
  if (negotiate({removal_protocol()}, m.protocol)) {
    if (const auto done = receive_removal(m.routing.domain, in.peer, m.body.view()); !done)
      refuse("blocks_refused", in.peer, done.error());
    return send_posts();
  }
  const auto& speaks = (*e)->protocol.id;
  auto& machine = *(*e)->machine;
  const bool is_common = (*e)->is_bridged && negotiate({blocks_protocol()}, m.protocol);
  if (!is_common && (m.protocol.name != speaks.name || m.protocol.major != speaks.major))
    return refuse("blocks_refused", in.peer, {errc::unsupported_version, "the domain uses " + to_string(speaks)});
  if (!is_common && take_presence(m.routing.domain, **e, in.peer, m.body.view())) return;
  block_effects out;
  const auto offered = [this] { return store().stats().puts + store().stats().refused; };
  const auto before = offered();
  const auto done = is_common
                        ? static_cast<bridged_storage&>(machine).receive_common(in.peer, m.body.view(), now(), out)
                        : machine.receive(in.peer, m.body.view(), now(), out);
  const auto is_offence = [](const auto& effect) { return std::holds_alternative<block_misbehaviour>(effect); };
  if (!done && std::ranges::none_of(out, is_offence)) // `perform` counts and logs those
    refuse_blocks(in.peer, done.error());
  if (in.credit) in.credit->add_cost(tiny_blocks_cost_ms(offered() - before, m.body.size()));
  go_on(m.routing.domain, std::move(out));
}

/// A refusal for trust follows from a setting of the operator, who needs to see it.
void block_shell::refuse_blocks(const identity& peer, const error& why) {
  if (why != errc::untrusted) return refuse("blocks_refused", peer, why);
  core_->services->counters.drop(why.code);
  core_->services->log(log_level::info, "blocks_refused", {{"who", to_short_string(peer)}, {"reason", to_string(why)}});
}

/// Performs effects, and continues the domain's operations, until nothing more happens.
void block_shell::go_on(const identity& domain, block_effects effects) {
  const auto e = entries_.find(domain);
  if (e == entries_.end() || !e->second.machine) return;
  std::vector<std::uint64_t> gets, spreads;
  for (const auto& [token, g] : gets_)
    if (g.domain == domain) gets.push_back(token);
  for (const auto& [token, s] : spreads_)
    if (s.domain == domain) spreads.push_back(token);
  do {
    perform(domain, e->second, std::exchange(effects, {}));
    if (failed_) break;
    go_on_returning(domain, e->second, effects);
    for (const auto token : gets) pump(gets_.at(token), effects);
    for (const auto token : spreads) {
      auto& s = spreads_.at(token);
      if (s.failed || s.machine->done()) continue;
      if (auto pumped = checked(s.machine->pump(now(), effects)); !pumped) s.failed = pumped.error();
      if (!failed_) begin_copies(s);
    }
  } while (!effects.empty());
  if (e->second.is_bridged && !failed_)
    for (auto& m : static_cast<bridged_storage&>(*e->second.machine).take_common_messages())
      send(domain, blocks_protocol(), std::move(m));
  for (const auto token : gets) answer(token, false);
  for (const auto token : spreads) answer_spread(token, false);
  send_posts();
  schedule();
}

void block_shell::perform(const identity& domain, entry& e, block_effects effects) {
  for (auto& effect : effects) {
    if (auto* m = std::get_if<peer_message>(&effect)) {
      send(domain, e.protocol.id, std::move(*m));
    } else if (auto* a = std::get_if<block_arrived>(&effect)) {
      take_returned(e, a->name, {});
      for (auto& [token, g] : gets_)
        if (g.domain == domain) std::visit([a](auto& get) { get.on(*a); }, *g.get);
    } else if (auto* gone = std::get_if<block_missing>(&effect)) {
      take_returned(e, gone->name, gone->refusal == errc::none ? error{errc::not_found, "a block"} : gone->refusal);
      for (auto& [token, g] : gets_)
        if (g.domain == domain) std::visit([gone](auto& get) { get.on(*gone); }, *g.get);
    } else if (auto* p = std::get_if<block_pushed>(&effect)) {
      for (auto& [token, s] : spreads_) {
        if (s.domain != domain || !s.machine->on(*p)) continue;
        auto& target = s.targets[p->to];
        target.has_blocks |= p->receipt.has_value();
        if (p->why != errc::none && p->why != errc::queue_full) target.failure = p->why.code;
        break;
      }
    } else if (auto* liar = std::get_if<block_misbehaviour>(&effect)) {
      core_->services->counters.drop(liar->why.code);
      core_->services->log(log_level::info, "blocks_peer_faulted",
                           {{"who", to_short_string(liar->node)}, {"reason", to_string(liar->why)}});
      compat::send(self_, core_->router, misbehaved_atom_v, liar->node);
    } else {
      fail(std::get<block_store_failed>(effect).why);
    }
  }
}

/// Called after a burst and by timers. The store comes first, because answers wait for its commit.
void block_shell::go_on_all() {
  if (failed_) return;
  if (!gets_.empty() && now() >= saved_ms_ + block_save_ms) { // limits what a long get loses in a crash
    saved_ms_ = now();
    store().await_commit(saved_ms_);
  }
  if (auto ticked = checked(store().tick(now())); !ticked) return;
  if (now() >= asks_for_removals_at_) {
    asks_for_removals_at_ = now() + block_removals_ms;
    const auto is_any = [](const identity&) { return true; };
    ask_holders_for_removals(is_any);
    check_replicas(is_any);
  }
  for (auto& [domain, e] : entries_) {
    if (!e.machine) continue;
    block_effects out;
    e.machine->tick(now(), out);
    go_on(domain, std::move(out));
  }
  settle_commits();
  schedule();
}

void block_shell::schedule() {
  if (failed_) return;
  auto next = store().next_timer();
  for (const auto& [domain, e] : entries_)
    if (e.machine)
      if (const auto at = e.machine->next_timer()) next = next ? std::min(*next, *at) : *at;
  timer_.set(self_, core_->services->jumps, next, now(), [this] { go_on_all(); });
}

void block_shell::send(const identity& domain, const protocol_id& protocol, peer_message m) {
  auto p = note_to(core_->services->self, m.to, protocol, shared_bytes{std::move(m.body)}, block_ttl_ms);
  p.message.routing.scope = scope_kind::domain;
  p.message.routing.domain = domain;
  p.message.transport.patient = true;
  posts_.push_back(std::move(p));
  const bool may_be_awaited = !gets_.empty() || !spreads_.empty();
  if (may_be_awaited && !core_->services->path_to(m.to).is_linked) check_ban(m.to, [] {});
}

void block_shell::send_posts() {
  if (!posts_.empty()) compat::send(self_, core_->router, std::exchange(posts_, {}));
}

// --- durability ---

/// Calls `done` after the commit that contains everything written so far. Several requests share a commit.
void block_shell::flush(done_function done) {
  if (failed_) return done(*failed_);
  if (commits_.size() >= block_commits_max) return done(error{errc::queue_full, "requests that wait for the disk"});
  if (const auto claimed = checked(disk_->own->commit()); !claimed) return done(claimed);
  commits_.emplace_back(store().batch(), std::move(done));
  store().await_commit(now());
  if (store().commit_due(now()) && !checked(store().commit())) return;
  settle_commits();
  schedule();
}

void block_shell::settle_commits() {
  while (!failed_ && !commits_.empty() && commits_.front().first <= store().committed()) {
    const auto done = std::move(commits_.front().second);
    commits_.pop_front();
    done(ok());
  }
}

/// Calls `then` when the mirror has the copies of all puts so far. If the store fails instead, it stops the node.
void block_shell::after_mirror(std::function<void()> then) {
  if (!core_->has_mirror) return then();
  compat::request(self_, core_->store, caf::infinite, write_atom_v, std::vector<record>{})
      .then([then = std::move(then)] { then(); }, [](const caf::error&) {});
}

/// After an I/O error, it is unknown which data is durable. So the node serves nothing more, and stops.
void block_shell::fail(const error& why) {
  if (failed_) return;
  failed_ = error{errc::io_error, "the block store: " + (why.detail.empty() ? to_string(why) : why.detail)};
  core_->services->log(log_level::error, "block_store_failed", {{"reason", to_string(*failed_)}});
  for (auto& [batch, done] : std::exchange(commits_, {})) done(*failed_);
  std::vector<std::uint64_t> tokens;
  for (auto& [token, g] : gets_) g.failed = *failed_, tokens.push_back(token);
  for (auto& [token, s] : spreads_) s.failed = *failed_, tokens.push_back(token);
  posts_.clear();
  if (core_->services->on_fatal) core_->services->on_fatal(*failed_);
  // In a later message, because this function may be called while the operations are being continued.
  for (const auto token : tokens)
    compat::send(self_, block_actor{self_}, wait_over_atom_v, token,
                 gets_.contains(token) ? gets_.at(token).round : spreads_.at(token).round);
}

void block_shell::stop() {
  if (!failed_ && checked(disk_->own->commit())) {
    if (auto written = checked(store().commit()); written) settle_commits();
  }
  for (auto& [token, g] : gets_) {
    if (g.waiting) g.waiting->deliver(to_caf(error{errc::cancelled, "the node stops"}));
    if (g.whole) g.whole->deliver(to_caf(error{errc::cancelled, "the node stops"}));
  }
  for (auto& [token, s] : spreads_)
    if (s.waiting) s.waiting->deliver(to_caf(error{errc::cancelled, "the node stops"}));
  gets_.clear();
  spreads_.clear();
  entries_.clear();
  failed_ = error{errc::cancelled, "the node stops"};
  disk_->own.reset();
  disk_->store.reset();
  disk_->table.reset(); // closes the database
  self_->quit();
}

} // namespace hanse
