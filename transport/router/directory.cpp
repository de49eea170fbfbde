#include "hanse/transport/router/directory.hpp"

#include "hanse/protocols/routing/gate.hpp"
#include "hanse/protocols/routing/internal/fenced_copies.hpp"
#include "hanse/protocols/wire/internal/plain_answers.hpp"

#include "hanse/protocols/unicast/unicast_control.hpp"
#include "hanse/transport/carriers/spool.hpp"
#include "hanse/transport/router/internal/advert_flood.hpp"
#include "hanse/transport/router/internal/identity_lookup.hpp"
#include "hanse/transport/router/release.hpp"

namespace hanse {

namespace {

constexpr std::size_t forgotten_adverts_max = 4096;

/// Whether the engine's last advert says that it has ended.
bool has_ended(const advert_store& adverts, const identity& engine) {
  const auto* known = adverts.engine(engine);
  return known && known->value.protocols.empty();
}

/// Whether the engine has a protocol with this name and major version, or any if `wanted` has no name.
bool speaks(const engine_advert& advert, const protocol_id& wanted) {
  return std::ranges::any_of(advert.protocols, [&wanted](const protocol_id& p) {
    return wanted.name.empty() || (p.name == wanted.name && p.major == wanted.major);
  });
}

/// Whether the message answers or acknowledges something.
bool is_answer(const envelope& e) {
  return e.kind == message_kind::reply || e.kind == message_kind::fault || e.protocol.name == unicast_protocol().name;
}

std::uint64_t version_of(const any_signed_advert& advert) {
  return std::visit([](const auto& a) { return a.value.version; }, advert);
}

/// Returns an advert that contradicts this one, or null. It shows a newer copy, or that the key was retired.
const signed_engine_advert* objection_to(const advert_store& store, const engine_advert& advert) {
  const auto* newest = store.newest_copy(advert.engine);
  const bool is_plain = !advert.protocols.empty() && generation_of(advert) == 0;
  return is_plain && newest && internal::is_retired(newest->value) ? newest : store.winner_against(advert);
}

/// Ends the pauses that an engine and its node have earned before this start of the engine.
void allow_trials(member_history& history, const engine_advert& started) {
  for (const auto& protocol : started.protocols) {
    history.allow_trial(started.engine);
    history.allow_trial(started.node, protocol.name);
  }
}

} // namespace

expected<any_signed_advert> decode_any_advert(byte_view wire) {
  auto node = decode_node_advert(wire);
  if (node) return any_signed_advert{std::move(*node)};
  if (node.code() != errc::bad_type) return node.error();
  HANSE_TRY(auto engine, decode_engine_advert(wire));
  return any_signed_advert{std::move(engine)};
}

const bytes& wire_of(const any_signed_advert& advert) {
  return std::visit([](const auto& a) -> const bytes& { return a.wire; }, advert);
}

directory::directory(router_scope& scope, directory_options options)
    : scope_(scope), options_(std::move(options)), store_(scope.limits) {
  flood_ = std::make_unique<internal::advert_flood>(
      scope_, *this, internal::known_peers{connected_, pinned_, domains_},
      [this](const std::vector<identity>& subjects) { forget_unused(subjects); });
  if (scope_.limits.nodes) scope_.limits.nodes->set_default(trust_default >= options_.established_trust);
  publish_standing(scope_.self);
  routing_.set_policies(options_.policies);
}

directory::~directory() = default;

expected<unit> directory::restore(const record& r) {
  return store_.restore(r.key, r.value);
}

void directory::restored() {
  std::vector<identity> ahead; // signed while a clock was wrong: no newer advert could replace them for years
  const auto is_ahead = [latest = scope_.now() + advert_ahead_max_ms](const auto* a) {
    return a && a->value.version > latest;
  };
  for (const auto& n : store_.nodes(scope_.now())) {
    if (n.origin == advert_origin::pinned)
      pinned_.insert(n.node);
    else if (is_ahead(n.advert))
      ahead.push_back(n.node);
  }
  for (const auto& e : store_.engines())
    if (is_ahead(e.advert)) ahead.push_back(e.advert->value.engine);
  run([&](auto& fx) {
    for (const auto& id : ahead) store_.remove(id, fx);
  });
  advert_effects ignored; // not stored, because the configuration is read at every start
  for (const auto& [id, trust] : options_.trust) (void)store_.set_trust(id, trust, ignored);
  for (const auto& [id, trust] : options_.trust) publish_standing(id);
  for (const auto& n : store_.nodes(scope_.now())) publish_standing(n.node);
}

// --- routes ---

expected<route> directory::decide_and_explain(route_request request, route_explanation* why) const {
  request.now = scope_.now();
  const bool is_domain = domains_.contains(request.destination);
  if (is_domain || request.destination.kind() == identity_kind::composite)
    request.tie = history_.next_tie(service_of(request.destination, request.protocol));
  auto decided = routing_.decide(request, *this, why);
  const auto may_serve = [&](const route& member) {
    return has_engine({member.destination, member.destination}, request);
  };
  if (!decided || !is_domain || std::ranges::any_of(decided->members, may_serve)) return decided;
  // A member without a known engine is worth a try, because its advert may be late. But if there is a server that the
  // sender has ruled out, the sender needs to hear that.
  if (auto excluded = exclusion_of_server(request); excluded != errc::none) return excluded;
  return decided;
}

expected<route> directory::decide(route_request request) {
  consult(request.destination);
  auto decided = decide_and_explain(std::move(request), nullptr);
  if (!decided) return decided;
  store_.note_use(decided->destination);
  for (const auto& member : decided->members) flood_->note_use(member.destination);
  return decided;
}

expected<route> directory::route_of(const envelope& message) {
  const auto& to = message.destination;
  const auto& wanted = message.routing;
  const transport_preferences no_preferences{.patient = message.transport.patient}; // patience changes no route
  const bool usual = wanted.scope != scope_kind::local && wanted.trust_min == 0 && wanted.rtt_max_ms == 0 &&
                     message.transport == no_preferences && !routing_.policy_of(destination_kind::engine);
  const auto is_too_slow = [&](const route& r) { // for a stream, whose retransmissions would pile up
    return message.stream && !r.by.carrier.empty() && traits_of(r.by.carrier)->delay_ms > 0;
  };
  const auto fits = [&](const route& r) {
    return r.by.carrier.empty() || (message.body.size() <= traits_of(r.by.carrier)->payload_max && !is_too_slow(r));
  };
  consult(to);
  flood_->note_use(to);
  const route_key key{to, wanted.domain};
  if (const auto i = usual ? routes_.find(key) : routes_.end(); i != routes_.end() && fits(i->second)) return i->second;
  // An engine that has ended may still get answers. A program that only calls looks like such an engine.
  if (!is_answer(message) && message.protocol != internal::plain_answers_protocol() && has_ended(store_, to))
    return error{errc::engine_down, "the engine is not running"};
  if (usual) {
    auto decided = decide({to, wanted, {}});
    if (decided && !scope_.limits.cached_routes.is_reached_by(routes_.size()) && !has_ended(store_, to))
      routes_.emplace(key, *decided);
    if (!decided || fits(*decided)) return decided;
  }
  route_request request{to, wanted, message.transport, message.id, 0, message.ttl_ms, message.body.size()};
  auto decided = decide(request);
  if (!decided || !is_too_slow(*decided)) return decided;
  request.ttl_ms = 0; // rules out the slow ways, so that the message waits for a link if there can be one
  auto quick = decide(request);
  return quick ? quick : decided;
}

/// A group's engine that hangs does so for all protocols. A domain's member may have an engine for each.
member_history::service directory::service_of(const identity& destination, const protocol_id& protocol) const {
  return {destination, domains_.contains(destination) ? protocol.name : std::string{}};
}

/// This node knows whether it serves a domain. Of other nodes, it knows only the protocols of their engines.
bool directory::has_engine(const route_candidate& member, const route_request& request) const {
  if (!domains_.contains(request.destination)) {
    const auto* advert = shown_advert(member.destination);
    return !advert || speaks(*advert, request.protocol); // a node, or an engine that is not advertised
  }
  if (member.node == scope_.self && is_served_here_) return is_served_here_(request.destination, request.protocol);
  return !servers_at(member.node, request.protocol).empty();
}

member_status directory::status_of(const route_candidate& member, const route_request& request) const {
  const bool has_server = has_engine(member, request);
  const bool is_served_here = has_server && member.node == scope_.self && domains_.contains(request.destination);
  // Messages without a key usually skip the group table on their way to this node's own server.
  auto status = is_served_here && request.routing.key == 0
                    ? member_status{}
                    : history_.status_of(service_of(request.destination, request.protocol), member.destination);
  status.has_engine = has_server;
  status.is_older = has_server && domains_.contains(request.destination) && is_older(member.node, request.protocol);
  status.is_served_here = is_served_here;
  status.is_unreachable = undialable(member.node);
  return status;
}

std::vector<identity> directory::servers_at(const identity& node, const protocol_id& protocol) const {
  auto engines = store_.engines_of(node);
  std::erase_if(engines, [&](const identity& engine) {
    const auto* advert = shown_advert(engine);
    return !advert || !speaks(*advert, protocol);
  });
  return engines;
}

bool directory::is_older(const identity& node, const protocol_id& protocol) const {
  const auto is_as_new = [&](const identity& engine) {
    const auto common = negotiate(shown_advert(engine)->protocols, protocol);
    return common && common->minor == protocol.minor;
  };
  return protocol.minor != 0 && std::ranges::none_of(servers_at(node, protocol), is_as_new);
}

std::uint8_t directory::trust_in_member(const identity& node, const protocol_id& protocol) const {
  if (!store_.has_trust_levels() || protocol.name.empty()) return store_.trust(node);
  std::optional<std::uint8_t> least;
  for (const auto& engine : servers_at(node, protocol))
    least = std::min(least.value_or(UINT8_MAX), store_.trust_in_engine(engine, node));
  return least.value_or(store_.trust(node));
}

error directory::exclusion_of_server(const route_request& request) const {
  route_explanation why;
  static_cast<void>(routing_.decide(request, *this, &why)); // the candidates are there in any case
  for (const auto& c : why.candidates)
    if (is_refusal_by_sender(c.verdict) && !servers_at(c.node, request.protocol).empty())
      return {c.verdict, "the server at the node " + to_short_string(c.node) + " is excluded: " + c.reason};
  return {};
}

route_explanation directory::explain(route_request request) const {
  std::vector<identity> neighbours; // the router does not know which of them take part in the topic
  if (options_.policies.topic.order && routing_.kind_of(request.destination, *this) == destination_kind::topic) {
    for (const auto& [node, load] : connected_)
      if (std::ranges::any_of(domains_, [&id = node](const auto& d) { return d.second.contains(id); }))
        neighbours.push_back(node);
    request.topic_nodes = neighbours;
  }
  route_explanation why;
  if (auto decided = decide_and_explain(request, &why); !decided) {
    why.outcome = decided.error();
    for (auto& c : why.candidates) c.chosen = false;
  }
  if (why.kind == destination_kind::unknown && why.outcome == errc::no_route && flood_->publishes())
    why.outcome.detail += "; a message looks it up, because the network is large";
  for (auto& c : why.candidates) {
    if (c.verdict != errc::none || c.by.empty()) continue;
    const auto link = connected_.find(c.node);
    const auto about_way =
        c.chosen && link != connected_.end() && link->second.is_relayed
            ? "the link goes through a relay, because a NAT or a firewall has allowed no direct one so far"
            : excluded_ways(c.node, request.transport, request.ttl_ms, *this, options_.addresses);
    c.reason += (c.reason.empty() || about_way.empty() ? "" : "; ") + about_way;
  }
  mark_dead_ends(why);
  return why;
}

/// A candidate is chosen if there is no better one, even if the message cannot reach it now.
void directory::mark_dead_ends(route_explanation& why) const {
  for (auto& c : why.candidates) {
    if (!c.chosen) continue;
    const auto* failed =
        !c.local && !c.connected && c.by == to_string(way{}) ? failed_lately(undialable_, c.node) : nullptr;
    if (has_ended(store_, c.destination)) {
      why.outcome = {errc::engine_down, "the engine is not running"};
    } else if (why.kind == destination_kind::domain && c.local && !c.status.is_served_here) {
      why.outcome = {errc::engine_down, "no engine of this node serves the domain"};
    } else if (failed) {
      why.outcome = {errc::unreachable, "a message waits until its node can be reached, or it expires"};
    } else {
      continue;
    }
    c.chosen = false;
    c.verdict = why.outcome.code;
    c.reason = c.verdict == errc::unreachable ? to_string(failed->why) : why.outcome.detail;
  }
}

expected<way> directory::way_to(const identity& node, const route_request& request) const {
  HANSE_CHECK(check_clock(node));
  HANSE_CHECK(check_link_release(node));
  if (const auto* failed = failed_lately(undialable_, node); failed && failed->why.code == errc::untrusted)
    return error{errc::untrusted, "that node has banned this one"};
  auto chosen = choose_way(node, request.transport, request.ttl_ms, *this, options_.addresses, request.size_bytes);
  if (!chosen && is_distant(node) && has_only_private_addresses(node)) return way{}; // it is asked to dial this node
  if (chosen.code() == errc::permission_denied && with_given_address_.contains(node) &&
      has_only_private_addresses(node))
    return way{};
  return chosen;
}

address_origin directory::origin_of(const identity& node) const {
  return pinned_.contains(node) ? address_origin::configured : address_origin::advertised;
}

/// Nodes refuse each other's messages if their clocks differ by more than clock_skew_max_ms.
expected<unit> directory::check_clock(const identity& node) const {
  const auto i = connected_.find(node);
  const auto ahead_ms = i == connected_.end() ? 0 : i->second.clock_ahead_ms.value_or(0);
  if (std::abs(ahead_ms) <= static_cast<std::int64_t>(clock_skew_max_ms)) return ok();
  return error{errc::clock_skew, "its clock is " + std::to_string((std::abs(ahead_ms) + 500) / 1000) + " s " +
                                     (ahead_ms > 0 ? "ahead of" : "behind") + " this node's; set the wrong one"};
}

const directory::failure* directory::failed_lately(const failures& table, const identity& node) const {
  const auto i = table.find(node);
  return i != table.end() && scope_.now() < i->second.at_ms + dial_again_ms ? &i->second : nullptr;
}

/// When the table is full, failures of new nodes are not recorded.
void directory::note_failure(failures& table, const identity& node, const error& why) {
  if (table.size() >= undialable_max && !table.contains(node)) return;
  auto& noted = table.try_emplace(node, failure{scope_.now(), 0, {}}).first->second;
  noted.at_ms = scope_.now();
  noted.why = why;
}

bool directory::undialable(const identity& node) const {
  return failed_lately(undialable_, node);
}

bool directory::is_away(const identity& node) const {
  const auto* failed = failed_lately(undialable_, node);
  return failed && failed->at_ms >= failed->since_ms + slow_way_after_ms;
}

bool directory::has_slow_way(const identity& node, const envelope& message) const {
  const auto left_ms = message.expires_ms() - std::min(message.expires_ms(), scope_.now());
  return has_slow_carrier(node, message.transport, static_cast<std::uint32_t>(left_ms), message.body.size(), *this,
                          options_.addresses);
}

bool directory::datagrams_failed(const identity& node) const {
  return failed_lately(without_datagrams_, node);
}

bool directory::takes_bundles(const identity& node) const {
  const auto* known = store_.node(node);
  return known && std::ranges::any_of(options_.addresses.transports, [&](const transport_traits& t) {
           return t.reach == transport_reach::courier && options_.addresses.schemes.contains(t.scheme) &&
                  std::ranges::count(known->value.protocols, t.protocol, &protocol_id::name) > 0;
         });
}

const composite_descriptor* directory::group(const identity& id) const {
  const auto i = options_.groups.find(id);
  return i == options_.groups.end() ? nullptr : &i->second;
}

const domain_members* directory::domain(const identity& id) const {
  const auto i = domains_.find(id);
  return i == domains_.end() ? nullptr : &i->second;
}

account directory::account_of(const identity& node) const {
  if (last_account_.node == node) return last_account_;
  const auto trust = store_.trust(node);
  const auto shares_domain = [&](const auto& d) { return d.second.contains(scope_.self) && d.second.contains(node); };
  const bool is_known = node == scope_.self || pinned_.contains(node) || trust >= options_.established_trust ||
                        std::ranges::any_of(domains_, shares_domain);
  last_account_ = {node, is_known && trust >= trust_default}; // low trust outweighs a ticket
  return last_account_;
}

/// Tells the limits of the node's other parts whether `node` may use their reserves.
void directory::publish_standing(const identity& node) {
  last_account_ = {};
  if (scope_.limits.nodes) scope_.limits.nodes->set(node, account_of(node).established);
}

bool directory::is_distant(const identity& node) const {
  bool is_member = false;
  for (const auto& [id, d] : domains_) {
    if (!d.contains(node)) continue;
    if (!std::ranges::binary_search(d.distant, node)) return false;
    is_member = true;
  }
  return is_member;
}

bool directory::is_overlay_neighbour(const identity& node) const {
  return std::ranges::any_of(domains_, [&](const auto& entry) {
    const auto& d = entry.second;
    return !d.distant.empty() && d.contains(node) && !std::ranges::binary_search(d.distant, node);
  });
}

bool directory::has_only_private_addresses(const identity& node) const {
  const auto can_dial = [&](const address_policy& policy) {
    return !select_addresses(node, addresses_of(node), origin_of(node), {}, policy, {}, 0).candidates.empty();
  };
  auto lenient = options_.addresses;
  lenient.private_ranges = true;
  return !connected(node) && !can_dial(options_.addresses) && can_dial(lenient);
}

void directory::change() {
  changed_ = true;
  ++changes_;
  routes_.clear();
  last_account_ = {};
}

// --- adverts ---

std::size_t directory::learn(const std::vector<bytes>& wires, const identity& from) {
  const auto first = wires.empty() || !connected(from) ? std::nullopt : read_claim(wires.front());
  if (!first || first->subject != from) {
    if (connected(from)) flood_->adverts_received(from, false, false);
    return ingest(wires, from);
  }
  const auto count = ingest({wires.front()}, from); // the peer's own advert says how to answer the rest
  note_release(from, wires.front());
  flood_->adverts_received(from, true, wires.size() == 1);
  return count + ingest({wires.begin() + 1, wires.end()}, from);
}

/// The link stays, so that both nodes can tell their callers at once why no message passes.
void directory::note_release(const identity& peer, const bytes& own_advert) {
  const auto* stored = store_.node(peer);
  const auto checked = stored && stored->wire == own_advert ? internal::check_release(stored->value) : ok();
  if (checked ? too_old_.erase(peer) == 0 : !too_old_.try_emplace(peer, checked.error()).second) return;
  if (!checked) scope_.observer.refused_peer(peer, checked.error());
  change();
}

expected<unit> directory::check_link_release(const identity& node) const {
  const auto refused = too_old_.find(node);
  if (refused != too_old_.end()) return refused->second;
  return ok();
}

std::size_t directory::ingest(const std::vector<bytes>& wires, const identity& from) {
  std::size_t count = 0;
  for (const auto& wire : wires) {
    if (from && is_known(wire)) {
      if (host_of(read_claim(wire)->subject) == from) learn_hidden(wire, from);
    } else if (const auto theirs = advert_summary::decode(wire)) {
      complete(*theirs, from);
    } else if (flood_->take_note(wire, from) || take_member_note(wire, from)) {
      continue;
    } else if (!is_stranger(from) || shared_.take(from, scope_.now()) == 0) {
      const auto earlier = evicted_;
      if (!admit(wire, from)) continue;
      ++count;
      if (evicted_.count != earlier.count && may_have_had(wire, from, earlier.latest_version)) continue;
      if (options_.share_adverts && flood_->passes_on(wire)) pass_on(wire, from);
    } else if (unchecked_bytes_.take(from, wire.size())) {
      if (unchecked_.empty()) check_at_ = scope_.now() + check_waiting_ms;
      unchecked_[from].push_back(wire);
    } else {
      scope_.drop({errc::rate_limited, "too many adverts"});
    }
  }
  tick();
  return count;
}

/// Whether this advert, or a newer one of its generation, is in the store, or a newer one was forgotten. A false claim
/// gains its sender nothing: it is not stored.
bool directory::is_known(byte_view advert) const {
  const auto claim = read_claim(advert);
  if (!claim) return false;
  if (const auto last = forgotten_.find(claim->subject); last != forgotten_.end())
    if (claim->version < last->second.version && claim->generation <= last->second.generation) return true;
  const auto is_there = [&](const auto* known) { return known && known->value.version >= claim->version; };
  if (const auto* own = claim->subject == scope_.self ? store_.node(scope_.self) : nullptr)
    return equal(own->wire, advert);
  if (!claim->is_engine) return is_there(store_.node(claim->subject));
  const auto* engine = store_.engine(claim->subject);
  if (!is_there(engine)) return false;
  const bool may_retire_plain_engine =
      claim->generation != 0 && generation_of(engine->value) == 0 && local_.contains(claim->subject);
  if (may_retire_plain_engine) return false;
  const engine_advert claimed{claim->subject, claim->node, claim->version, {durable_protocol(claim->generation)}, {}};
  return std::is_eq(compare_copies(claimed, engine->value)) && !store_.winner_against(claimed);
}

/// Whether this node may have had the advert before, and evicted it. Nodes with full tables would pass such adverts
/// around for ever. An advert is always news if it comes from its own node.
bool directory::may_have_had(byte_view advert, const identity& from, std::uint64_t latest_evicted) const {
  const auto claim = *read_claim(advert);
  if (!from || from == (claim.is_engine ? claim.node : claim.subject)) return false;
  return claim.version <= latest_evicted || claim.version > scope_.now() + clock_skew_max_ms;
}

/// Keeps an advert if it is the whole one of a hidden engine in the store. Returns whether it is.
bool directory::learn_hidden(const bytes& wire, const identity& from) {
  const auto claim = *read_claim(wire);
  const auto* known = store_.engine(claim.subject);
  if (!known || !is_hidden(known->value) || known->value.version != claim.version || known->wire == wire) return false;
  if (is_stranger(from) && shared_.take(from, scope_.now()) != 0) {
    scope_.drop({errc::rate_limited, "too many adverts"});
    return false;
  }
  auto whole = decode_engine_advert(wire);
  if (!whole) scope_.drop(whole.error());
  if (!whole || public_part_of(whole->value) != known->value) return false;
  if (!shown_.contains(claim.subject)) allow_trials(history_, whole->value);
  shown_[claim.subject].advert = std::move(whole->value);
  change();
  return true;
}

const engine_advert* directory::shown_advert(const identity& engine) const {
  if (const auto shown = shown_.find(engine); shown != shown_.end()) return &shown->second.advert;
  const auto* known = store_.engine(engine);
  return known ? &known->value : nullptr;
}

/// Looks only at what may have changed, because a node can have thousands of hidden engines.
void directory::show_hidden() {
  const auto show = [this](hidden_engine& hidden, const identity& node) {
    if (hidden.shown_to.contains(node) ||
        !hidden.rules.admits_node(internal::purpose::see, node, [this](const identity& id) { return host_of(id); }))
      return;
    hidden.shown_to.insert(node);
    scope_.out.adverts.push_back({hidden.adverts, {}, node});
  };
  for (const auto& node : std::exchange(nodes_to_show_, {})) {
    if (!connected(node)) continue;
    for (auto& [engine, hidden] : hidden_) show(hidden, node);
    for (auto& [engine, shown] : shown_) pass_to_member(shown, node);
  }
  const auto lists_parties = [](const auto& access) { return access && !access->individuals().empty(); };
  for (auto next = engines_to_show_.begin(); next != engines_to_show_.end();) {
    const auto found = hidden_.find(*next);
    bool follows_adverts = false; // a listed engine may appear at any node
    if (found != hidden_.end()) {
      for (const auto& [node, load] : connected_) show(found->second, node);
      const auto& rules = found->second.rules;
      follows_adverts = lists_parties(rules.access) || !rules.supervisors.empty();
    }
    next = follows_adverts ? std::next(next) : engines_to_show_.erase(next);
  }
}

void directory::show_hidden_to(const identity& node) {
  if (!connected(node)) return;
  nodes_to_show_.insert(node);
  if (flood_->hears_all(node)) send_withheld(node);
  change();
}

void directory::send_withheld(const identity& peer) {
  if (flood_->take_withheld(peer)) complete({}, peer);
}

void directory::set_domains_loading(bool are_loading) {
  flood_->are_domains_loading = are_loading;
  for (const auto& [node, load] : connected_) send_withheld(node);
}

void directory::unpin(const identity& node) {
  const auto is_introducer = [&node](const auto& d) { return std::ranges::count(d.second.introducers, node) > 0; };
  if (std::ranges::any_of(domains_, is_introducer) || pinned_.erase(node) == 0) return;
  run([&](auto& fx) { store_.unpin(node, fx); });
  publish_standing(node);
  change();
}

bool directory::take_change() {
  if (changed_) {
    show_hidden();
    flood_->update();
  }
  return std::exchange(changed_, false);
}

/// Verifies and stores an advert. True if it was new.
bool directory::admit(const bytes& wire, const identity& from) {
  auto advert = options_.read_advert(wire);
  if (advert && from && version_of(*advert) > scope_.now() + advert_ahead_max_ms)
    advert = error{errc::clock_skew, "the version of an advert"};
  if (!advert) scope_.drop(advert.error());
  return advert && put(*std::move(advert), from ? advert_origin::learned : advert_origin::pinned, from);
}

/// The end of a known engine is left to its node to tell. Otherwise, that news would pass through a partition.
void directory::take_found(const identity& subject) {
  if (subject == scope_.self || local_.contains(subject)) return;
  if (const auto* descriptor = group(subject))
    for (const auto& entry : descriptor->members) take_found(entry.member);
  const auto* found = options_.find_advert(subject);
  if (!found) return;
  const auto is_newer_than = [found](const auto* known) { return !known || known->value.version < version_of(*found); };
  const auto* engine = std::get_if<signed_engine_advert>(found);
  if (engine) take_found(engine->value.node);
  if (engine && engine->value.protocols.empty() && store_.engine(subject)) return;
  if (engine ? is_newer_than(store_.engine(subject)) : is_newer_than(store_.node(subject)))
    (void)put(*found, advert_origin::pinned);
}

/// Checks the next adverts that wait, of each stranger in turn.
void directory::check_waiting() {
  if (unchecked_.empty() || scope_.now() < check_at_) return;
  check_at_ = scope_.now() + check_waiting_ms;
  for (std::size_t i = 0; i < checked_at_once && !unchecked_.empty(); ++i) {
    auto next = unchecked_.upper_bound(checked_last_);
    if (next == unchecked_.end()) next = unchecked_.begin();
    auto& [from, wires] = *next;
    checked_last_ = from;
    unchecked_bytes_.give_back(from, wires.front().size());
    if (!is_known(wires.front())) admit(wires.front(), from);
    wires.pop_front();
    if (wires.empty()) unchecked_.erase(next);
  }
}

void directory::pass_on(const bytes& wire, const identity& from) {
  if (news_.empty()) news_at_ = std::max(scope_.now() + gather_news_ms, news_rounds_.next());
  auto of_peer = std::ranges::find(news_, from, &advert_news::except);
  if (of_peer == news_.end()) of_peer = news_.insert(of_peer, {{}, from});
  of_peer->wires.push_back(wire);
  if (!from || of_peer->wires.size() >= gathered_news_max) news_at_ = scope_.now(); // the operator waits for its own
}

std::optional<time_ms> directory::next_timer() const {
  const auto next = std::min(
      {unchecked_.empty() ? UINT64_MAX : check_at_, news_.empty() ? UINT64_MAX : news_at_, flood_->next_timer()});
  return next == UINT64_MAX ? std::nullopt : std::optional{next};
}

void directory::tick() {
  check_waiting();
  if (flood_->next_timer() <= scope_.now()) flood_->update();
  if (news_.empty() || scope_.now() < news_at_) return;
  news_rounds_.note_round(scope_.now());
  std::ranges::move(std::exchange(news_, {}), std::back_inserter(scope_.out.adverts));
}

/// Sends a peer the adverts that it lacks. Our own come first, because our greeting may arrive later than this.
void directory::complete(const advert_summary& theirs, const identity& peer) {
  if (!peer || !options_.share_adverts) return;
  auto others = flood_->adverts_missing_in(theirs, peer);
  if (others.empty()) return;
  auto wires = store_.own(scope_.self);
  std::ranges::move(others, std::back_inserter(wires));
  if (wires.size() > shared_adverts_max) wires.resize(shared_adverts_max);
  scope_.out.adverts.push_back({std::move(wires), {}, peer});
}

void directory::add_hidden(signed_engine_advert public_part, signed_engine_advert whole, internal::gate rules) {
  const auto engine = whole.value.engine;
  const bool is_for_members = rules.access->names_domain();
  hidden_engine hidden{{public_part.wire, whole.wire}, std::move(rules)};
  add_own(std::move(public_part));
  hidden_.emplace(engine, std::move(hidden));
  engines_to_show_.insert(engine);
  shown_.insert_or_assign(engine, shown_engine{std::move(whole.value)});
  if (is_for_members) share_with_members(engine, whole.wire);
}

void directory::add_own(any_signed_advert advert) {
  if (const auto* engine = std::get_if<signed_engine_advert>(&advert)) {
    local_.insert(engine->value.engine);
    hidden_.erase(engine->value.engine);
  }
  scope_.out.adverts.push_back({{wire_of(advert)}, scope_.self});
  const auto wire = wire_of(advert);
  (void)put(std::move(advert), advert_origin::own);
  change();
  if (scope_.lookup) scope_.lookup->advertised(wire);
}

void directory::remove_own(const identity& engine) {
  local_.erase(engine);
  hidden_.erase(engine);
  // An engine that has moved away is known here until its next advert comes.
  if (has_ended(store_, engine)) run([&](auto& fx) { store_.disown(engine, fx); });
  if (!store_.engine(engine)) shown_.erase(engine);
  change();
}

/// Returns whether the advert was new. Bad adverts are counted. A peer that tells of a stale copy of an engine gets the
/// advert of the newer one.
bool directory::put(any_signed_advert advert, advert_origin origin, const identity& from) {
  advert_effects effects;
  identity subject;
  std::uint64_t version = 0;
  bool was_known = false;
  expected<unit> done = ok();
  if (auto* node = std::get_if<signed_node_advert>(&advert)) {
    subject = node->value.node;
    version = node->value.version;
    if (origin == advert_origin::learned && subject == scope_.self) {
      scope_.namesakes.push_back(std::move(node->value));
      return false;
    }
    if (origin == advert_origin::pinned) {
      pinned_.insert(subject);
      publish_standing(subject);
    }
    if (from != subject && !connected(subject)) former_.erase(subject); // another node vouches for it
    const auto* known = store_.node(subject);
    // Only a link that the router has accepted shows that an earlier incarnation is the node again.
    if (known && origin != advert_origin::own && (from != subject || !connected(subject)) &&
        internal::incarnation::in(node->value.protocols).id < internal::incarnation::in(known->value.protocols).id)
      *node = *known;
    was_known = known != nullptr;
    done = store_.put(std::move(*node), origin, effects, from);
  } else {
    auto& engine = std::get<signed_engine_advert>(advert);
    subject = engine.value.engine;
    version = engine.value.version;
    const auto* known = store_.engine(subject);
    const auto order = known ? compare_copies(engine.value, known->value) : std::strong_ordering::equal;
    if (const auto* objection = objection_to(store_, engine.value); objection && from && from != scope_.self)
      scope_.out.adverts.push_back({{objection->wire}, {}, from});
    if (origin != advert_origin::own && local_.contains(subject) && known &&
        (std::is_gt(order) || (std::is_eq(order) && internal::is_retired(engine.value)) ||
         version > known->value.version || (std::is_lt(order) && version == known->value.version)))
      scope_.rivals.push_back(engine.value);
    // A new key and a move each raise the generation to the next hundred.
    const bool may_be_from_here =
        engine.value.node == scope_.self || generation_of(engine.value) >= 3 * first_generation;
    if (options_.incarnation.is_new && !known && origin == advert_origin::learned && may_be_from_here)
      scope_.forgotten.push_back(engine.value);
    was_known = known != nullptr;
    // The end of a hidden engine has no name. A node that was shown the name keeps it, to report it as down.
    const auto shown = shown_.find(subject);
    const bool keeps_name = shown != shown_.end() && engine.value.protocols.empty() && engine.value.name.empty();
    const bool was_running = known && !known->value.protocols.empty();
    done = store_.put(std::move(engine), origin, effects, from);
    if (const auto* started = done && !was_running ? store_.engine(subject) : nullptr)
      allow_trials(history_, started->value);
    const auto* stored = done && keeps_name ? store_.engine(subject) : nullptr;
    if (stored) {
      auto name = std::move(shown->second.advert.name);
      shown->second = {stored->value};
      shown->second.advert.name = std::move(name);
    } else if (done) {
      shown_.erase(subject);
    }
  }
  if (done && !was_known && flood_->is_crowded()) recall_former_host(subject, effects);
  if (done) flood_->stored(subject, origin, was_known, effects);
  perform(std::move(effects));
  if (done) {
    if (scope_.lookup && !was_known) scope_.lookup->stored(subject);
    change(); // an engine's protocols may have changed, or it has ended
    scope_.observer.learned(subject, version);
  } else if (done.code() != errc::stale && done.code() != errc::already_exists)
    scope_.observer.dropped(nullptr, done.error());
  return done.has_value();
}

/// A crowded node forgets unused adverts. The streams to an engine must learn of its move all the same.
void directory::recall_former_host(const identity& engine, advert_effects& effects) const {
  const auto last = forgotten_.find(engine);
  if (last == forgotten_.end()) return;
  for (auto& effect : effects)
    if (auto* moved = std::get_if<engine_moved>(&effect); moved && moved->to != last->second.node)
      moved->from = last->second.node;
}

void directory::perform(advert_effects effects) {
  for (auto& effect : effects) {
    if (auto* write = std::get_if<advert_persist>(&effect)) {
      scope_.write(
          {std::string{advert_table}, std::move(write->write.key), std::move(write->write.value).value_or(bytes{})});
    } else if (const auto* moved = std::get_if<engine_moved>(&effect)) {
      if (moved->from) moves_.push_back(*moved);
    } else if (const auto* evicted = std::get_if<advert_evicted>(&effect)) {
      shown_.erase(evicted->subject);
      flood_->removed(evicted->subject);
      if (!evicted->last) continue;
      note_forgotten(*evicted->last);
      const auto version = std::min(evicted->last->version, scope_.now() + clock_skew_max_ms);
      evicted_ = {evicted_.count + 1, std::max(evicted_.latest_version, version)};
    } else if (const auto* node = std::get_if<node_changed>(&effect)) {
      undialable_.erase(node->node);
      without_datagrams_.erase(node->node);
      scope_.readdressed.push_back(node->node);
    }
  }
}

std::vector<bytes> directory::greeting() const {
  auto wires = store_.own(scope_.self);
  wires.push_back(store_.summary().encode());
  return wires;
}

/// Adds this node's advert first, then those of its engines.
std::vector<bytes> directory::introduction() const {
  std::vector<bytes> all;
  std::size_t total = 0;
  const auto add = [&](const bytes& wire) {
    if (all.size() >= bundle_adverts_max || total + wire.size() > bundle_adverts_bytes_max) return;
    total += wire.size();
    all.push_back(wire);
  };
  if (const auto* own = store_.node(scope_.self)) add(own->wire);
  for (const auto& engine : local_)
    if (const auto* known = store_.engine(engine)) add(known->wire);
  return all;
}

// --- reports from other parts of the node ---

void directory::set_connected(const identity& node, bool up) {
  for (auto& [engine, hidden] : hidden_) hidden.shown_to.erase(node);
  for (auto& [engine, shown] : shown_) shown.passed_to.erase(node);
  if (up) {
    if (!connected(node)) former_.erase(node); // it lives on
    connected_[node];
    nodes_to_show_.insert(node);
    undialable_.erase(node);
    store_.note_use(node);
    history_.allow_trial(node);
    for (const auto& engine : store_.engines_of(node)) history_.allow_trial(engine);
  } else {
    connected_.erase(node);
    too_old_.erase(node);
    flood_->link_down(node);
    if (former_.erase(node) > 0) forget_if_gone(node);
  }
  change();
}

void directory::set_relayed(const identity& node, bool is_relayed) {
  const auto i = connected_.find(node);
  if (i == connected_.end()) return;
  if (!check_clock(node)) change();
  i->second.is_relayed = is_relayed;
  i->second.clock_ahead_ms.reset();
}

/// Forgets a node that has left a domain, with its engines, as soon as it has no link. The operator's tickets and trust
/// stay. If the node lives on, its adverts come again with its next link, or from peers that have them.
void directory::forget_if_gone(const identity& node) {
  const auto has_it = [&](const auto& d) {
    return d.second.contains(node) || std::ranges::count(d.second.introducers, node) > 0;
  };
  if (pinned_.contains(node) || std::ranges::any_of(domains_, has_it)) return;
  if (former_.size() >= forgotten_adverts_max && !former_.contains(node)) former_.erase(former_.begin());
  former_.insert(node);
  if (connected(node)) return;
  run([&](auto& fx) {
    for (const auto& engine : store_.engines_of(node)) {
      shown_.erase(engine);
      if (!local_.contains(engine)) forget_advert(engine, fx);
    }
    forget_advert(node, fx);
  });
  undialable_.erase(node);
  without_datagrams_.erase(node);
}

/// Keeps the version, because other nodes may still pass on an older advert with addresses that are out of date.
void directory::note_forgotten(const advert_claim& last) {
  if (forgotten_.size() >= forgotten_adverts_max) forgotten_.erase(forgotten_.begin());
  forgotten_[last.subject] = last;
}

void directory::forget_advert(const identity& subject, advert_effects& out) {
  const auto* node = store_.node(subject);
  const auto* engine = store_.engine(subject);
  if (const auto last = node ? read_claim(node->wire) : engine ? read_claim(engine->wire) : std::nullopt)
    note_forgotten(*last);
  store_.remove(subject, out);
  flood_->removed(subject);
}

void directory::forget_unused(const std::vector<identity>& subjects) {
  run([&](auto& fx) {
    for (const auto& subject : subjects) {
      shown_.erase(subject);
      undialable_.erase(subject);
      without_datagrams_.erase(subject);
      forget_advert(subject, fx);
    }
  });
  change();
}

std::vector<identity> directory::linked() const {
  std::vector<identity> nodes;
  for (const auto& [node, load] : connected_) nodes.push_back(node);
  return nodes;
}

void directory::measured(const identity& node, const link_metrics& metrics, const link_load& load) {
  link_sample sample;
  if (metrics.rtt_samples > 0) sample.rtt_us = metrics.rtt_us;
  sample.loss_ppm = metrics.loss_permille * 1000;
  sample.bytes_per_second = metrics.rate_out;
  run([&](auto& fx) { store_.measure(node, sample, scope_.now(), fx); });
  const auto i = connected_.find(node);
  if (i == connected_.end()) return;
  const auto had_right_clock = check_clock(node).has_value();
  i->second.is_relayed = std::exchange(i->second, load).is_relayed;
  i->second.clock_ahead_ms = metrics.clock_ahead_ms;
  if (check_clock(node).has_value() == had_right_clock) return;
  change();
  if (!had_right_clock) flood_->ask_again(node); // the node that was behind may have refused adverts
}

void directory::note(const identity& node, reputation_event event) {
  if (node != scope_.self) run([&](auto& fx) { store_.note(node, event, scope_.now(), fx); });
}

void directory::not_dialled(const identity& node, const error& why) {
  if (!connected(node)) note_failure(undialable_, node, why);
  if (former_.contains(node)) forget_if_gone(node); // a search that had it as a contact has brought its advert back
  change();
}

expected<unit> directory::set_trust(const identity& id, std::uint8_t trust) {
  advert_effects effects;
  HANSE_CHECK(store_.set_trust(id, trust, effects));
  publish_standing(id);
  perform(std::move(effects));
  change();
  return ok();
}

void directory::set_carrier(const std::string& scheme, bool there) {
  change();
  if (const auto at = scheme.find("://"); at != std::string::npos) {
    const auto node = identity::parse(scheme.substr(at + 3));
    if (node && there) {
      datagram_links_.insert(*node);
      without_datagrams_.erase(*node);
    } else if (node && datagram_links_.erase(*node) == 0) {
      note_failure(without_datagrams_, *node, errc::unreachable);
    }
  } else if (there && options_.schemes.contains(scheme)) {
    options_.addresses.schemes.insert(scheme);
  } else {
    options_.addresses.schemes.erase(scheme);
  }
}

void directory::set_claimed(const identity& destination, bool claimed) {
  if (!domains_.contains(destination))
    (void)routing_.set_kind(destination, claimed ? destination_kind::topic : destination_kind::unknown);
  change();
}

expected<unit> directory::set_domain(domain_members d) {
  if (!d.domain || d.domain == scope_.self || local_.contains(d.domain))
    return error{errc::bad_value, "engines and nodes are no domains"};
  if (d.members.size() > domain_view_members_max || d.introducers.size() > domain_view_introducers_max)
    return errc::too_long;
  if (d.members.empty() && d.introducers.empty()) {
    if (const auto gone = domains_.extract(d.domain)) {
      (void)routing_.set_kind(d.domain, destination_kind::unknown);
      for (const auto& node : gone.mapped().members) publish_standing(node);
    }
    change();
    return ok();
  }
  if (domains_.size() >= domains_max && !domains_.contains(d.domain)) return errc::table_full;
  std::ranges::sort(d.members);
  d.members.erase(std::unique(d.members.begin(), d.members.end()), d.members.end());
  HANSE_CHECK(routing_.set_kind(d.domain, destination_kind::domain));
  auto& known = domains_[d.domain];
  std::vector<identity> removed;
  if (d.contains(scope_.self)) std::ranges::set_difference(known.members, d.members, std::back_inserter(removed));
  std::vector<identity> affected;
  if (known.contains(scope_.self) == d.contains(scope_.self))
    std::ranges::set_symmetric_difference(known.members, d.members, std::back_inserter(affected));
  else
    std::ranges::set_union(known.members, d.members, std::back_inserter(affected));
  known = std::move(d);
  for (const auto& node : affected) publish_standing(node);
  for (const auto& [node, load] : connected_) nodes_to_show_.insert(node);
  flood_->introduce(affected, known);
  for (const auto& node : affected)
    if (known.contains(node)) send_withheld(node);
  for (const auto& news : flood_->members_changed(known))
    for (const auto& wire : news.wires) pass_on(wire, news.except);
  for (const auto& node : removed) forget_if_gone(node);
  change();
  return ok();
}

// --- listings ---

std::vector<peer_info> directory::peers() const {
  std::vector<peer_info> result;
  for (const auto& n : store_.nodes(scope_.now())) {
    if (n.node == scope_.self) continue;
    peer_info p;
    p.id = n.node;
    if (n.advert) {
      p.name = n.advert->value.name;
      p.addresses = n.advert->value.addresses;
      p.protocols = n.advert->value.protocols;
    }
    p.pinned = n.origin == advert_origin::pinned;
    p.trust = n.trust;
    p.reputation = n.reputation;
    p.measured = n.measured;
    if (const auto i = connected_.find(n.node); i != connected_.end()) {
      p.connected = true;
      p.load = i->second;
      if (const auto fits = check_link_release(n.node); !fits) p.trouble = fits.error();
    } else if (const auto* failed = failed_lately(undialable_, n.node)) {
      p.trouble = failed->why;
    }
    result.push_back(std::move(p));
  }
  return result;
}

std::vector<engine_info> directory::engines() const {
  std::vector<engine_info> result;
  for (const auto& e : store_.engines()) {
    const auto& a = *shown_advert(e.advert->value.engine);
    if (is_hidden(a)) continue;
    const bool is_local = local_.contains(a.engine);
    const auto is_online = [&](const auto& d) { return std::ranges::binary_search(d.second.distant_online, a.node); };
    const bool is_present =
        !a.protocols.empty() && (is_local || connected_.contains(a.node) || std::ranges::any_of(domains_, is_online));
    result.push_back(
        {a.engine, a.name, {}, a.node, is_local, a.protocols, a.version, is_present, generation_of(a) != 0});
    std::erase_if(result.back().protocols,
                  [](const auto& p) { return p.name == durable_protocol().name || p.name == "hanse.description"; });
  }
  return result;
}

} // namespace hanse
