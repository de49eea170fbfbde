// Storing, fetching and copying content for programs. See block_shell.hpp.
#include "hanse/actors/blocks/block_shell.hpp"

#include "hanse/actors/base/errors.hpp"
#include "hanse/crypto/encryption/mac.hpp"

#include <algorithm>
#include <format>

namespace hanse {

namespace {

time_ms end_of(const put_request& wish, time_ms now) {
  return wish.lease_ms == 0 ? lease_forever : now + wish.lease_ms;
}

constexpr std::size_t ready_step = 1024 * 1024; // how much the buffer for fetched content grows at once

error no_such(std::uint64_t token) {
  return {errc::not_found, "no transfer has the token " + std::to_string(token)};
}

} // namespace

// --- storing ---

expected<eris_key> secret_for(const put_request& wish, const node_core& core, const std::vector<bytes>& of_domain) {
  if (wish.is_private && wish.is_shared)
    return error{errc::bad_value, "content is either private or shared; choose one of them"};
  eris_key secret{};
  if (wish.is_private) {
    core.services->random().fill(secret);
  } else if (wish.is_shared || wish.is_event) {
    const std::size_t wanted = wish.is_event ? 0 : 1; // see domain_node::secrets
    if (of_domain.size() <= wanted || of_domain[wanted].size() != secret.size()) return errc::internal;
    std::ranges::copy(of_domain[wanted], secret.begin());
  } else {
    // The node's key outlasts restarts and restores. Each domain gets another secret, so that a member of two domains
    // cannot see that the node has put the same file into both.
    const auto key = core.key->with_seed([](auto seed) { return mac_key::derive("hanse-node-convergence-v1", seed); });
    secret = mac(key, {wish.domain.wire()});
  }
  return secret;
}

/// The content stays, because an earlier put may have been confirmed with the same blocks. So the error names it.
expected<content_kept> with_all_replicas(content_kept kept, const put_request& wish, spread_state copies) {
  kept.replicas = std::move(copies.replicas);
  std::erase_if(kept.replicas, [](const content_replica& replica) { return !replica.complete; });
  if (kept.replicas.size() >= copies.awaited) return kept;
  const auto* nobody = wish.replicas ? "no more members are known" : "no member that could take it is reachable";
  const auto why = copies.last_refusal == errc::none ? nobody : to_string(copies.last_refusal);
  return error{errc::threshold_not_met,
               std::format("{}the content is stored here and at {} of {} other members: {}. Put it again when more "
                           "members can store it, ask for fewer replicas, or remove {}",
                           wish.replicas ? "" : "this node has no lasting disk, so a put needs a replica, but ",
                           kept.replicas.size(), copies.awaited, why, to_urn(kept.content))};
}

/// A lasting node makes the default replica in the background. Any other node would lose the content when it stops.
std::uint32_t block_shell::awaited_replicas(const replicate_request& wish) const {
  const auto e = entries_.find(wish.domain);
  return wish.replicas.value_or(!setup_->is_lasting && e != entries_.end() && !e->second.members.empty() ? 1 : 0);
}

std::uint64_t block_shell::quota_of(const identity& domain) const {
  const auto own = setup_->quotas.find(domain);
  return own == setup_->quotas.end() ? setup_->quota_bytes : own->second;
}

error block_shell::explain_refusal(const identity& domain, const error& why) const {
  if (why != errc::table_full || why.detail.find("quota") == why.detail.npos) return why;
  return {why.code, "the domain's quota at this node is " + std::to_string(quota_of(domain)) +
                        " bytes; remove content, or raise blocks.quota_bytes in the configuration"};
}

expected<std::uint64_t> block_shell::begin_put(const identity& domain, time_ms until) {
  HANSE_CHECK(open(domain));
  HANSE_TRY(const auto begun, checked(disk_->own->begin(domain, until, now())));
  puts_.emplace(++last_token_, begun);
  return own(last_token_);
}

caf::result<void> block_shell::put(const block_batch& b) {
  if (auto e = open(b.domain); !e) return to_caf(e.error());
  const auto size = bytes_of(b.size);
  if (b.bytes.size() != b.names.size() * size) return to_caf(error{errc::bad_value, "blocks of another size"});
  const auto begun = puts_.find(b.put);
  if (b.put != 0 && (begun == puts_.end() || begun->second.domain != b.domain)) return to_caf(no_such(b.put));
  const auto keep = [&]() -> expected<unit> {
    for (std::size_t i = 0; i < b.names.size(); ++i) {
      HANSE_CHECK(b.put == 0 ? disk_->own->claim_unrecorded(b.domain, b.names[i], b.until)
                             : disk_->own->claim(begun->second, b.names[i]));
      HANSE_CHECK(store().put(b.domain, b.names[i], byte_view{b.bytes}.subspan(i * size, size), b.until, now(),
                              block_check::trusted));
    }
    if (!store().commit_due(now())) return ok();
    HANSE_CHECK(disk_->own->commit());
    return store().commit();
  };
  if (auto kept = checked(keep()); !kept) return to_caf(explain_refusal(b.domain, kept.error()));
  settle_commits();
  return caf::unit;
}

expected<unit> block_shell::finish_put(std::uint64_t token, const digest& root) {
  if (failed_) return *failed_;
  const auto begun = puts_.extract(token);
  if (!begun) return no_such(token);
  HANSE_CHECK(checked(disk_->own->finish(begun.mapped(), root)));
  settle_commits();
  return ok();
}

expected<eris_capability> block_shell::encode_whole(const put_request& wish, const bytes& content,
                                                    const eris_key& secret, time_ms until) {
  HANSE_CHECK(open(wish.domain));
  auto& own = *disk_->own;
  HANSE_TRY(const auto begun, own.begin(wish.domain, until, now()));
  const auto claim = [&](const digest& name) { return own.claim(begun, name); };
  content_put put{store(), wish.domain, recommended_block_size(content.size()), secret, until, claim};
  const auto fed = put.feed(content, now());
  auto made = fed ? put.finish(now()) : fed.error();
  if (made) HANSE_CHECK(wish.is_event ? own.finish_unlisted(begun) : own.finish(begun, made->root.reference));
  if (made || made.error() == errc::io_error) return made;
  HANSE_CHECK(own.abandon(begun, now()));
  return explain_refusal(wish.domain, made.error());
}

caf::result<content_kept> block_shell::put_whole(put_request wish, bytes content) {
  if (content.size() > content_whole_max)
    return to_caf(error{errc::too_long, "content of over 16 MiB goes in pieces: node_blocks::put"});
  auto promise = self_->make_response_promise<content_kept>();
  auto with_secret = [this, wish, bytes = std::move(content), promise](const eris_key& secret) mutable {
    content_kept kept;
    kept.bytes = bytes.size();
    kept.until = end_of(wish, now());
    auto made = checked(encode_whole(wish, bytes, secret, kept.until));
    settle_commits(); // encode_whole has committed
    if (!made) return promise.deliver(to_caf(made.error()));
    kept.content = *made;
    const auto answer_with = [this, promise](const expected<content_kept>& whole) {
      after_mirror([promise = promise, whole]() mutable {
        if (!whole) return promise.deliver(to_caf(whole.error()));
        promise.deliver(*whole);
      });
    };
    if (wish.is_event || wish.replicas == 0U) return answer_with(kept);
    const auto finish = [answer_with, kept, wish](const spread_state& s) {
      answer_with(with_all_replicas(kept, wish, s));
    };
    const replicate_request copies{wish.domain, kept.content, wish.replicas, kept.until};
    const auto token = spread(copies);
    if (!token) return finish({true, awaited_replicas(copies), {}, token.error()});
    spreads_.at(*token).then = finish;
    answer_spread(*token, false);
  };
  compat::request(self_, domains_, caf::infinite, get_secret_atom_v, wish.domain)
      .then(
          [this, wish, with_secret, promise](const std::vector<bytes>& answer) mutable {
            const auto secret = secret_for(wish, *core_, answer);
            if (!secret) return promise.deliver(to_caf(secret.error()));
            with_secret(*secret);
          },
          [promise](const caf::error& why) mutable { promise.deliver(why); });
  return promise;
}

// --- fetching ---

expected<std::uint64_t> block_shell::add_get(const get_request& wish) {
  HANSE_TRY(auto* const e, open(wish.domain));
  if (gets_.size() >= block_gets_max) return error{errc::table_full, "contents that are got at once"};
  const auto token = ++last_token_;
  auto& g = gets_[token];
  g.domain = wish.domain;
  if (wish.is_kept) g.kept = wish.content;
  g.taken_from = wish.taken_from;
  using machine = decltype(g.get)::element_type;
  g.get = wish.is_folder
              ? std::make_unique<machine>(std::in_place_type<folder_get>, *e->machine, wish.content, wish.providers,
                                          wish.size_max)
              : std::make_unique<machine>(std::in_place_type<content_get>, *e->machine, wish.content, wish.providers,
                                          content_get_config{.offset = wish.offset, .size_max = wish.size_max});
  return token;
}

caf::result<std::uint64_t> block_shell::begin_get(const get_request& wish) {
  auto token = add_get(wish);
  if (!token) return to_caf(token.error());
  own(*token);
  go_on(wish.domain, {});
  return *token;
}

caf::result<std::vector<bytes>> block_shell::get_whole(get_request wish) {
  wish.size_max = std::min<std::uint64_t>(wish.size_max, content_whole_max);
  wish.is_folder = false;
  auto token = add_get(wish);
  if (!token) return to_caf(token.error());
  auto promise = self_->make_response_promise<std::vector<bytes>>();
  gets_.at(*token).whole = promise;
  go_on(wish.domain, {});
  return promise;
}

void block_shell::pump(get_under_way& g, block_effects& out) {
  const auto room_of = g.whole ? content_whole_max : content_ahead_max;
  if (g.failed || !g.get || g.is_done() || g.ready.size() >= room_of) return;
  const eris_content_sink sink = [&g](byte_view part) {
    const auto size = g.ready.size();
    if (g.ready.capacity() < size + part.size()) // avoids copying it several times while it grows
      g.ready.reserve(size + std::max({part.size(), size, std::min(ready_step, 32 * part.size())}));
    g.ready.insert(g.ready.end(), part.begin(), part.end());
  };
  auto pumped =
      checked(std::visit([&](auto& get) { return get.pump(now(), room_of - g.ready.size(), sink, out); }, *g.get));
  if (pumped && g.kept && g.is_done()) pumped = checked(keep(g, out));
  if (!pumped) g.failed = explain_refusal(g.domain, pumped.error());
}

/// Only a node that has a put stores blocks of it at others. So the root block alone tells the member of this copy, in
/// a message that every release knows, and a removal of the put takes that news back.
expected<unit> block_shell::keep(const get_under_way& g, block_effects& out) {
  HANSE_CHECK(disk_->own->keep(g.domain, *g.kept, now()));
  if (!g.taken_from) return ok();
  HANSE_TRY(auto* const e, open(g.domain));
  const auto told =
      e->machine->push(g.taken_from, e->machine->new_token(), {g.kept->root.reference}, lease_forever, now(), out);
  if (told || told.error() == errc::io_error) return told;
  return error{told.code(), "this node keeps the content, but cannot tell " + to_short_string(g.taken_from) +
                                " of that (" + told.error().detail + ")"};
}

caf::result<content_part> block_shell::fetch(std::uint64_t token, std::uint32_t wait_ms) {
  const auto i = gets_.find(token);
  if (i == gets_.end() || i->second.whole) return to_caf(no_such(token));
  auto& g = i->second;
  if (g.waiting) g.waiting->deliver(content_part{}); // the new request replaces the earlier one
  auto promise = self_->make_response_promise<content_part>();
  g.waiting = promise;
  const auto domain = g.domain;
  compat::delayed_send_to_self(self_, std::chrono::milliseconds{wait_ms}, wait_over_atom_v, token, ++g.round);
  answer(token, false);
  go_on(domain, {}); // decodes the next part while the caller writes this one
  return promise;
}

/// Answers the waiting caller if there is something new, or if it has waited long enough.
void block_shell::answer(std::uint64_t token, bool waited_enough) {
  const auto i = gets_.find(token);
  if (i == gets_.end()) return;
  auto& g = i->second;
  const auto done = !g.failed && g.is_done();
  if (g.whole) {
    if (!done && !g.failed) return;
    if (done)
      g.whole->deliver(std::vector<bytes>{std::move(g.ready)});
    else
      g.whole->deliver(to_caf(*g.failed));
    return remove(token);
  }
  if (!g.waiting || (g.ready.empty() && !done && !g.failed && !waited_enough)) return;
  auto waiting = std::exchange(g.waiting, std::nullopt);
  if (g.failed && g.ready.empty()) {
    waiting->deliver(to_caf(*g.failed));
    return remove(token);
  }
  content_part part;
  part.bytes = std::exchange(g.ready, {});
  part.done = done;
  if (g.get) part.progress = std::visit([](const auto& get) { return get.progress(); }, *g.get);
  waiting->deliver(std::move(part));
  if (done) remove(token);
}

// --- copying to other members ---

content_replication::block_list block_shell::blocks_of(const own_content::put& put) {
  return [this, put](const digest& after, std::size_t count) { return disk_->own->claims_after(put, after, count); };
}

/// A folder is copied by the ledger's list of its blocks, so that its files share messages, commits and receipts.
expected<std::uint64_t> block_shell::spread(const replicate_request& wish) {
  HANSE_TRY(auto* const e, open(wish.domain));
  const auto awaited = awaited_replicas(wish);
  if (awaited != 0 && spreads_.size() >= block_spreads_max)
    return error{errc::table_full, "contents that are put elsewhere at once"};
  const auto& root = wish.content.root.reference;
  HANSE_CHECK(
      checked(disk_->own->want_replicas(wish.domain, root, wish.replicas.value_or(put_ledger::default_replica))));
  HANSE_TRY(const auto folder, checked(disk_->own->put_of_folder(wish.domain, wish.content)));
  const auto token = ++last_token_;
  auto& s = spreads_[token];
  s.domain = s.put_domain = wish.domain;
  s.root = root;
  s.request = wish;
  s.awaited = awaited;
  s.machine = folder ? std::make_unique<content_replication>(*e->machine, root, blocks_of(*folder), awaited, wish.until)
                     : std::make_unique<content_replication>(*e->machine, wish.content, awaited, wish.until);
  s.machine->choose_among([this, wish] { return candidates_of(wish.domain, !wish.replicas); });
  go_on(wish.domain, {});
  return token;
}

caf::result<spread_state> block_shell::spread_progress(std::uint64_t token, std::uint32_t wait_ms) {
  const auto i = spreads_.find(token);
  if (i == spreads_.end() || i->second.then) return to_caf(no_such(token));
  auto& s = i->second;
  if (s.waiting) s.waiting->deliver(spread_state{});
  auto promise = self_->make_response_promise<spread_state>();
  s.waiting = promise;
  compat::delayed_send_to_self(self_, std::chrono::milliseconds{wait_ms}, wait_over_atom_v, token, ++s.round);
  answer_spread(token, false);
  return promise;
}

void block_shell::note_holders(const replicate_request& wish, const spread_state& state) {
  std::vector<identity> holders;
  for (const auto& r : state.replicas)
    if (r.complete) holders.push_back(r.node);
  if (failed_ || !checked(disk_->own->add_holders(wish.domain, wish.content.root.reference, holders))) return;
  if (const auto e = entries_.find(wish.domain); e != entries_.end() && holders.size() < wish.replicas.value_or(1))
    repair_soon(wish.domain, e->second);
}

void block_shell::answer_spread(std::uint64_t token, bool waited_enough) {
  const auto i = spreads_.find(token);
  if (i == spreads_.end()) return;
  auto& s = i->second;
  const auto done = s.failed || s.machine->done();
  if ((!s.waiting && !s.then) || (!done && !waited_enough)) return;
  spread_state state;
  state.done = done;
  state.awaited = s.awaited;
  state.replicas = s.machine->replicas();
  if (s.machine->last_refusal()) state.last_refusal = *s.machine->last_refusal();
  if (s.failed) state.last_refusal = *s.failed;
  if (done) end_copies(s);
  if (done && s.request) note_holders(*s.request, state);
  if (auto waiting = std::exchange(s.waiting, std::nullopt); waiting && done)
    after_mirror([promise = *waiting, state]() mutable { promise.deliver(state); });
  else if (waiting)
    waiting->deliver(state);
  if (!done) return;
  auto then = std::move(s.then);
  spreads_.erase(i);
  if (then) then(state);
}

// --- owners of operations ---

/// Makes an operation end with the actor that has sent the present request.
std::uint64_t block_shell::own(std::uint64_t token) {
  const auto sender = caf::actor_cast<caf::strong_actor_ptr>(self_->current_sender());
  if (!sender) return token;
  const auto [at, fresh] = owners_.try_emplace(caf::actor_cast<caf::actor_addr>(sender), 0);
  if (fresh) {
    at->second = ++last_token_;
    compat::on_termination(sender, [blocks = block_actor{self_}, owner = at->second](const caf::error&) {
      compat::anon_send(blocks, remove_atom_v, owner);
    });
  }
  owned_[at->second].insert(token);
  return token;
}

void block_shell::remove(std::uint64_t token) {
  if (auto owner = owned_.extract(token)) {
    std::erase_if(owners_, [token](const auto& o) { return o.second == token; });
    for (const auto t : owner.mapped()) remove(t);
    return;
  }
  for (auto& [owner, tokens] : owned_) tokens.erase(token);
  if (auto g = gets_.extract(token); g && g.mapped().get && !g.mapped().failed)
    std::visit([](auto& get) { get.cancel(); }, *g.mapped().get);
  if (const auto s = spreads_.extract(token)) end_copies(s.mapped());
  if (const auto begun = puts_.extract(token); begun && !failed_ && checked(disk_->own->abandon(begun.mapped(), now())))
    settle_commits();
}

// --- reports ---

block_report block_shell::report() {
  block_report r;
  if (failed_) return r;
  r.store = store().stats();
  r.gets = gets_.size();
  r.spreads = spreads_.size();
  auto usage = r.store.usage;
  const auto add = [&](const identity& domain, const entry* e) {
    block_domain_report d;
    d.domain = domain;
    if (e) {
      d.protocol = e->protocol.id.name + "/" + std::to_string(e->protocol.id.major);
      d.why = e->why;
      d.members = e->members.size() + 1;
      if (e->machine) d.stats = e->machine->stats();
      d.shortfalls = e->repairs.found;
      if (const auto trees = trees_.find(domain); trees != trees_.end()) d.trees = trees->second.size();
    }
    constexpr std::size_t unreplicated_max = 8;
    const auto is_member = [e](const identity& node) { return !e || e->members.contains(node); };
    if (auto roots = checked(disk_->own->unreplicated(domain, unreplicated_max, now(), is_member)))
      d.unreplicated = *roots;
    for (const auto& member : store().holders(domain)) d.replicas[member] = store().usage_of({domain, member});
    if (const auto u = usage.find(domain); u != usage.end()) d.usage = u->second;
    d.quota_bytes = quota_of(domain);
    r.domains.push_back(std::move(d));
    usage.erase(domain);
  };
  for (const auto& [domain, e] : entries_) add(domain, &e);
  while (!usage.empty()) add(usage.begin()->first, nullptr); // of domains that this node has left
  return r;
}

caf::result<std::vector<block_entry>> block_shell::list(const digest& after, std::uint32_t count) {
  if (failed_) return to_caf(*failed_);
  const auto first = after == digest{} ? std::nullopt : std::optional{after};
  auto infos = checked(store().list(first, std::min<std::size_t>(count, block_list_max)));
  if (!infos) return to_caf(infos.error());
  std::vector<block_entry> entries;
  for (const auto& info : *infos) {
    auto leases = checked(store().leases_of(info.name));
    if (!leases) return to_caf(leases.error());
    const auto position = checked(disk_->table->position_of(info.name));
    if (!position) return to_caf(position.error());
    entries.push_back({info, *std::move(leases), *position});
  }
  return entries;
}

/// The ledger and the blocks up to the returned position are what a crash at this moment would leave.
expected<std::uint64_t> block_shell::begin_backup(const std::string& ledger_copy) {
  if (failed_) return *failed_;
  HANSE_CHECK(checked(disk_->own->commit()));
  HANSE_CHECK(disk_->own->copy_ledger(ledger_copy)); // a lack of room for the copy does not harm the store
  return checked(disk_->table->last_position());
}

/// Reads blocks. Damaged ones go into quarantine, and are fetched from other members at the next tick.
caf::result<verify_result> block_shell::verify(const digest& after, std::uint32_t count) {
  if (failed_) return to_caf(*failed_);
  const auto first = after == digest{} ? std::nullopt : std::optional{after};
  const auto wanted = std::min(std::max(count, 1u), block_verify_max);
  auto infos = checked(store().list(first, wanted));
  if (!infos) return to_caf(infos.error());
  verify_result r;
  r.last = after;
  for (const auto& info : *infos) {
    r.last = info.name;
    ++r.checked;
    auto good = checked(store().get(info.name));
    if (!good) return to_caf(good.error());
    if (!*good) ++r.corrupt;
  }
  r.complete = infos->size() < wanted;
  schedule();
  return r;
}

} // namespace hanse
